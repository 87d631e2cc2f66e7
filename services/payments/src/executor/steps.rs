//! The loop that drives a checkout, pay-out, dispute or debtor.
//!
//! One database transaction applies the last response, and plans the next action. The action is performed only
//! after the commit, so a crash at any point leaves a state from which another process can continue. An action
//! that moves money is first shown to [`books::admit`]. If it must wait, the lease expires, and it is planned
//! again then, without counting as a failure.

use super::{App, leases};
use crate::books::{self, Effect};
use crate::database::stories::Note;
use crate::database::{Connection, DatabaseError, wallet_operations};
use crate::time::Time;

/// What the transaction of one step is given.
#[derive(Clone, Debug)]
pub(super) struct Turn<I> {
    /// The response to the last action, with its note for the history.
    pub(super) answered: Option<(I, Note)>,
    /// The effect that has just been admitted.
    admitted: Effect,
    pub(super) now: Time,
}

impl<I> Turn<I> {
    /// Whether an action with this effect may be performed right after the transaction.
    pub(super) fn admits(&self, effect: &Effect) -> bool {
        !effect.is_guarded() || *effect == self.admitted
    }
}

/// The result of one step's transaction.
pub(super) enum Next<T> {
    /// No action is due.
    Nothing,
    /// The next action has an effect that must be admitted first.
    Admit(Effect),
    /// The action is stored, and must be performed.
    Perform(T, Effect),
}

/// Runs steps until no action is due, or the next one must wait. `lease` is the SQL that renews the lease on
/// the row `id`.
pub(super) async fn run<T, I, P>(
    app: &App,
    (lease, id): (&'static str, &str),
    step: impl Fn(&mut Connection, Turn<I>) -> Result<Next<T>, DatabaseError> + Clone + Send + 'static,
    perform: impl Fn(T, Effect) -> P,
) -> Result<(), DatabaseError>
where
    T: Send + 'static,
    I: Clone + Send + 'static,
    P: Future<Output = (I, Note)>,
{
    let (mut answered, mut performed, mut admitted) = (None, Effect::None, Effect::None);
    loop {
        let transaction = |now| {
            let turn = Turn { answered: answered.clone(), admitted: admitted.clone(), now };
            let (step, performed) = (step.clone(), performed.clone());
            move |connection: &mut Connection| {
                let next = step(connection, turn)?;
                if let Some(operation) = performed.operation() {
                    wallet_operations::answer(connection, operation, now)?;
                }
                if let Next::Perform(_, effect) = &next
                    && let Some(operation) = effect.operation()
                {
                    wallet_operations::plan(connection, operation, now)?;
                }
                Ok(next)
            }
        };
        (answered, performed, admitted) = match leases::store(app, transaction).await? {
            Next::Nothing => return Ok(()),
            Next::Admit(effect) => {
                if !leases::renewed(app, lease, id, books::admit(app, &effect)).await {
                    return Ok(());
                }
                (None, Effect::None, effect)
            }
            Next::Perform(planned, effect) => {
                let answer = leases::renewed(app, lease, id, perform(planned, effect.clone())).await;
                (Some(answer), effect, Effect::None)
            }
        };
    }
}
