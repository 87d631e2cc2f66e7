//! The loop that drives a checkout, pay-out, dispute or debtor.
//!
//! One database transaction applies the last response, and plans the next action. The action is performed only
//! after the commit, so a crash at any point leaves a state from which another process can continue. An action
//! that moves money is first shown to [`books::admit`]. If it must wait, the other actions are tried. It is
//! planned again when the lease has expired, without counting as a failure.
//!
//! After a lease has expired, two workers can send the same operation to the wallet. Only the first response is
//! applied. The second would be taken for that of the next operation, or count one rejection twice.

use super::App;
use super::leases::{self, LEASE};
use crate::books::{self, Effect, Waiting};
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
    pub(super) waiting: Waiting,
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
    /// No action is due, or all that are due must wait.
    Nothing,
    /// The next action has an effect that must be admitted first.
    Admit(Effect),
    /// The action is stored, and must be performed.
    Perform(T, Effect),
}

/// Runs steps until no action is due that may be performed. `lease` is the SQL that renews the lease on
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
    let (mut answered, mut attempt, mut admitted) = (None, None, Effect::None);
    let mut waiting = Waiting::default();
    loop {
        let transaction = |now: Time| {
            let (answered, admitted, waiting) = (answered.clone(), admitted.clone(), waiting.clone());
            let mut turn = Turn { answered, admitted, waiting, now };
            let (step, attempt, id) = (step.clone(), attempt.clone(), id.to_owned());
            move |connection: &mut Connection| {
                if let Some(attempt) = &attempt {
                    // Lock the subject's row before the operation's, as planning does, so that the two cannot deadlock.
                    connection.execute(lease, &[id.into(), now.after(LEASE).into()])?;
                    if !wallet_operations::answer(connection, attempt, now)? {
                        turn.answered = None;
                    }
                }
                let next = step(connection, turn)?;
                let operation = match &next {
                    Next::Perform(_, effect) => effect.operation(),
                    Next::Nothing | Next::Admit(_) => None,
                };
                let attempt = operation.map(|operation| wallet_operations::plan(connection, operation, now));
                Ok((attempt.transpose()?, next))
            }
        };
        let (planned, next) = leases::store(app, transaction).await?;
        (answered, attempt, admitted) = (None, planned, Effect::None);
        match next {
            Next::Nothing => return Ok(()),
            Next::Admit(effect) => match leases::renewed(app, lease, id, books::admit(app, &effect)).await {
                Ok(()) => admitted = effect,
                Err(reason) => waiting.add(effect, reason),
            },
            Next::Perform(action, effect) => {
                answered = Some(leases::renewed(app, lease, id, perform(action, effect)).await);
            }
        }
    }
}
