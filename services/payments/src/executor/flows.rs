//! The shared driver for pay-outs, disputes and debts. They differ only in their state machine, their table,
//! and how an action is performed.
//!
//! A worker leases a due row, and then runs its [steps](super::steps). If the process dies, another continues
//! when the lease expires.

use super::leases::LEASE;
use super::steps::{self, Next, Turn};
use super::{App, CONCURRENCY};
use crate::books::{Effect, Waiting};
use crate::database::stories::{self, Fact, Note};
use crate::database::{Connection, DatabaseError};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::pay_out::PayOut;
use crate::provider::Listing;
use crate::time::Time;
use crate::wallet::HttpWallet;
use std::fmt::Debug;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The service's own wallet accounts that flows book against.
#[derive(Clone, Debug)]
pub(crate) struct House {
    pub(crate) clearing: String,
}

/// A persisted state machine that the executor drives: a pay-out, a dispute or a debtor.
pub(crate) trait Flow: Clone + Send + Sync + 'static {
    type Action: Clone + Debug + Send + Sync + 'static;
    type Input: Clone + Send + Sync + 'static;
    /// The prefix of the keys under which histories of this type are stored, such as `pay-out` in
    /// `pay-out/ID`.
    const KIND: &'static str;
    /// SQL that leases up to `$3` rows due at time `$1` until time `$2`, and returns their ids.
    const CLAIM: &'static str;
    /// SQL that sets the lease expiry of row `$1` to `$2`.
    const LEASE: &'static str;

    fn load(connection: &mut Connection, id: &str) -> Result<Option<Self>, DatabaseError>;
    fn store(
        &self,
        before: &Self,
        connection: &mut Connection,
        house: &House,
        now: Time,
    ) -> Result<(), DatabaseError>;
    /// The next action. It is one of those in `waiting` only if no other can come first.
    fn plan(&mut self, now: Time, waiting: &Waiting) -> Option<Self::Action>;
    /// Records why the next action is delayed, or that it is being performed.
    fn set_obstacle(&mut self, _: Option<String>) {}
    fn handle(&mut self, now: Time, input: Self::Input);
    fn stopped(&self) -> Option<&str>;
    /// Describes an action for the flow's history.
    fn describe(&self, action: &Self::Action) -> Note;
    /// What an action does with money.
    fn effect(&self, action: &Self::Action, house: &House) -> Effect;
    /// Performs an action. `wallet` records the action's cause. Returns the resulting input and a note for the
    /// flow's history.
    fn carry_out(
        &self,
        app: &App,
        wallet: &HttpWallet,
        action: &Self::Action,
    ) -> impl Future<Output = (Self::Input, Note)> + Send;
}

/// The key under which the history of a pay-out, dispute or debtor is stored.
#[must_use]
pub(crate) fn story_of<F: Flow>(id: &str) -> String {
    format!("{}/{id}", F::KIND)
}

/// Loads a pay-out, dispute or debtor, applies `change` and stores the result. Any follow-up action is left
/// to the executor. Returns `false` if `id` is unknown.
pub(crate) fn apply<F: Flow>(
    connection: &mut Connection,
    id: &str,
    house: &House,
    now: Time,
    change: impl FnOnce(&mut F),
) -> Result<bool, DatabaseError> {
    let Some(before) = F::load(connection, id)? else { return Ok(false) };
    let mut after = before.clone();
    change(&mut after);
    after.store(&before, connection, house, now)?;
    Ok(true)
}

/// Leases due pay-outs, disputes and debts, and spawns a worker for each.
pub(super) async fn start_due(app: &Arc<App>, places: &Arc<Semaphore>) -> Result<(), DatabaseError> {
    claim::<PayOut>(app, places).await?;
    // Process disputes only after the provider's lists of checkout sessions and refunds have been read.
    // Payments and refunds determine who pays for a dispute, and a restored database may lack some of them.
    if [Listing::Pages, Listing::Refunds].into_iter().all(|listing| app.catch_up.has_read(listing)) {
        claim::<Dispute>(app, places).await?;
    }
    claim::<Debtor>(app, places).await
}

async fn claim<F: Flow>(app: &Arc<App>, places: &Arc<Semaphore>) -> Result<(), DatabaseError> {
    let free = u32::try_from(places.available_permits().min(CONCURRENCY)).unwrap_or_default();
    if free == 0 {
        return Ok(());
    }
    let now = app.now();
    let claim = move |connection: &mut Connection| {
        connection.column::<String>(F::CLAIM, &[now.into(), now.after(LEASE).into(), free.into()])
    };
    for id in app.database.run(claim).await? {
        let Ok(place) = Arc::clone(places).acquire_owned().await else { return Ok(()) };
        let app = Arc::clone(app);
        tokio::spawn(async move {
            if let Err(error) = work::<F>(&app, &id).await {
                tracing::warn!(kind = F::KIND, id, "it is retried when its lease expires: {error}");
            }
            drop(place);
            app.wake.notify_one();
        });
    }
    Ok(())
}

/// Drives one pay-out, dispute or debtor until it has no action due.
pub(super) async fn work<F: Flow>(app: &App, id: &str) -> Result<(), DatabaseError> {
    let (own_id, house) = (id.to_owned(), app.house());
    let step = move |connection: &mut Connection, turn| advance::<F>(connection, &own_id, &house, turn);
    let perform = |(state, action): (F, F::Action), effect| async move {
        state.carry_out(app, &app.wallet_of(&effect), &action).await
    };
    steps::run(app, (F::LEASE, id), step, perform).await
}

/// Applies the last response, plans the next action, and persists the new state.
fn advance<F: Flow>(
    connection: &mut Connection,
    id: &str,
    house: &House,
    mut turn: Turn<F::Input>,
) -> Result<Next<(F, F::Action)>, DatabaseError> {
    let Some(before) = F::load(connection, id)? else { return Ok(Next::Nothing) };
    let (story, mut after, now) = (story_of::<F>(id), before.clone(), turn.now);
    if let Some((input, note)) = turn.answered.take() {
        stories::record(connection, &story, now, &note)?;
        after.handle(now, input);
    }
    let unplanned = after.clone();
    let action = after.plan(now, &turn.waiting);
    let effect = action.as_ref().map(|action| after.effect(action, house)).unwrap_or_default();
    if !turn.admits(&effect) {
        // Planning counts a request as sent, and uses up the lookup at the provider that must precede it.
        after = unplanned;
    }
    let must_wait = turn.waiting.has(&effect);
    if must_wait || (action.is_some() && turn.admits(&effect)) {
        after.set_obstacle(turn.waiting.reason.clone().filter(|_| must_wait));
    }
    after.store(&before, connection, house, now)?;
    let until = if action.is_some() { now.after(LEASE) } else { Time(0) };
    connection.execute(F::LEASE, &[id.into(), until.into()])?;
    if let Some(reason) = after.stopped().filter(|_| before.stopped().is_none()) {
        tracing::error!(kind = F::KIND, id, "it is stopped: {reason}");
    }
    let Some(action) = action.filter(|_| !must_wait) else { return Ok(Next::Nothing) };
    if !turn.admits(&effect) {
        return Ok(Next::Admit(effect));
    }
    stories::record(connection, &story, now, &after.describe(&action))?;
    Ok(Next::Perform((after, action), effect))
}

/// The history note for a wallet request that got no response.
pub(super) fn unanswered(reason: &str) -> Note {
    Fact::Unanswered.note(format!("no answer of the wallet: {reason}"))
}
