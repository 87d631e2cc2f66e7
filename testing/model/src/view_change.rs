//! The exploration: the model as `stateright` explores it, and its outcome.

use crate::action::{Action, DescribedAction, catch, possible_actions};
use crate::bounds::Bounds;
use crate::properties::{Coverage, CoveragePoint, Invariant, Violation};
use crate::state::State;
use stateright::{Checker, HasDiscoveries, Model, Property};
use std::fmt;
use std::sync::Arc;

/// The model of the view change, within some bounds.
#[derive(Clone, Debug)]
pub struct ViewChange {
    bounds: Bounds,
    coverage: Arc<Coverage>,
}

impl ViewChange {
    /// The model within these bounds.
    #[must_use]
    pub fn new(bounds: Bounds) -> Self {
        Self { bounds, coverage: Arc::default() }
    }

    /// The cases that were covered so far.
    #[must_use]
    pub fn coverage(&self) -> Arc<Coverage> {
        Arc::clone(&self.coverage)
    }

    /// The state in which epoch 1 is open on all loggers. It is reached by always taking the first possible
    /// action.
    ///
    /// # Panics
    /// If the protocol does not get there without faults.
    #[must_use]
    pub fn established(&self) -> State {
        let bounds = Bounds {
            epochs: 1,
            commands: 0,
            crashes: 0,
            losses: 0,
            removals: 0,
            damages: 0,
            silences: 0,
            ..self.bounds
        };
        let without_faults = Self { bounds: Bounds { observer: false, ..bounds }, coverage: Arc::default() };
        let mut state = State::empty(&self.bounds);
        let mut actions = Vec::new();
        loop {
            actions.clear();
            possible_actions(&without_faults.bounds, &state, &mut actions);
            let Some(action) = actions.first() else { break };
            state = without_faults.step(&state, *action);
        }
        assert_eq!(state.violation, None, "no invariant is violated without faults");
        let everywhere = state.loggers.iter().all(|logger| logger.log == *state.released.log());
        assert!(
            everywhere && state.released.log().frames().len() == 2,
            "epoch 1 opens on all loggers: {state:?}"
        );
        state
    }

    /// The state after an action, with the violation if there is one.
    #[must_use]
    pub fn step(&self, state: &State, action: Action) -> State {
        let mut next = state.clone();
        next.violation = catch(|| action.apply(&self.bounds, &mut next, &self.coverage)).err();
        next
    }
}

impl Model for ViewChange {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![if self.bounds.from_nothing { State::empty(&self.bounds) } else { self.established() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        possible_actions(&self.bounds, state, actions);
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        Some(self.step(state, action))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        fn keeps(invariant: Invariant, state: &State) -> bool {
            state.violation.as_ref().is_none_or(|violation| violation.invariant != invariant)
        }
        let always = Property::<Self>::always;
        vec![
            always(Invariant::ReleasedIsFinal.sentence(), |_, state| {
                keeps(Invariant::ReleasedIsFinal, state)
            }),
            always(Invariant::OneHistory.sentence(), |_, state| keeps(Invariant::OneHistory, state)),
            always(Invariant::OneStart.sentence(), |_, state| keeps(Invariant::OneStart, state)),
            always(Invariant::AcknowledgedIsHeld.sentence(), |_, state| {
                keeps(Invariant::AcknowledgedIsHeld, state)
            }),
            always(Invariant::ServedWasSent.sentence(), |_, state| keeps(Invariant::ServedWasSent, state)),
            always(Invariant::NoFailedAssertion.sentence(), |_, state| {
                keeps(Invariant::NoFailedAssertion, state)
            }),
            always(Invariant::SessionExtendsLog.sentence(), |_, state| {
                keeps(Invariant::SessionExtendsLog, state)
            }),
        ]
    }
}

/// The outcome of an exploration.
#[derive(Debug)]
pub struct Outcome {
    /// The bounds.
    pub bounds: Bounds,
    /// Distinct states.
    pub states: usize,
    /// Explored steps between them.
    pub steps: usize,
    /// The greatest distance of a state from the first one.
    pub depth: usize,
    /// Whether the exploration ended at the limit of steps. It is not exhaustive then.
    pub cut: bool,
    /// The violation, and the actions that lead to it.
    pub violation: Option<(Violation, Vec<String>)>,
    /// The covered cases.
    pub coverage: Arc<Coverage>,
}

/// Explores the model within these bounds: completely, or until a violation, or for about `max_steps` steps.
///
/// # Panics
/// If a thread of the exploration panics.
#[must_use]
pub fn check(bounds: Bounds, max_steps: usize, threads: usize) -> Outcome {
    let model = ViewChange::new(bounds);
    let coverage = model.coverage();
    let checker = model
        .checker()
        .threads(threads)
        .target_state_count(max_steps)
        .finish_when(HasDiscoveries::AnyFailures)
        .spawn_bfs()
        .join();
    let violation = checker.discoveries().into_values().next().map(|path| {
        let path = path.into_vec();
        let actions = path.iter().filter_map(|(state, action)| {
            let action = action.as_ref()?;
            Some(DescribedAction(action, state).to_string())
        });
        let actions = actions.collect();
        let violation = path.last().and_then(|(state, _)| state.violation.clone());
        (violation.expect("the last state has the violation"), actions)
    });
    let steps = checker.state_count();
    Outcome {
        bounds,
        states: checker.unique_state_count(),
        steps,
        depth: checker.max_depth(),
        cut: violation.is_none() && steps >= max_steps,
        violation,
        coverage,
    }
}

impl Outcome {
    /// Those of these cases that were not covered.
    #[must_use]
    pub fn uncovered(&self, wanted: &[CoveragePoint]) -> Vec<CoveragePoint> {
        wanted.iter().copied().filter(|point| self.coverage.count(*point) == 0).collect()
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?}", self.bounds)?;
        writeln!(f, "{} states, {} steps, depth {}", self.states, self.steps, self.depth)?;
        for point in CoveragePoint::ALL {
            let count = self.coverage.count(point);
            if count > 0 {
                writeln!(f, "  covered {point:?}: {count}")?;
            }
        }
        if let Some((violation, actions)) = &self.violation {
            writeln!(f, "VIOLATION: {violation}")?;
            for (number, action) in actions.iter().enumerate() {
                writeln!(f, "{:4}. {action}", number + 1)?;
            }
        } else if self.cut {
            writeln!(f, "CUT at the most steps allowed: NOT exhaustive; nothing was found so far")?;
        } else {
            writeln!(f, "exhaustive within these bounds; every invariant holds")?;
        }
        Ok(())
    }
}
