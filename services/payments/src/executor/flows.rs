//! Pay-outs, disputes and debts: three kinds of work that go on in the same way. What differs is the state machine, its
//! table, and how an action is carried out.

use super::leases::{self, LEASE};
use super::{App, CONCURRENCY};
use crate::database::stories::{self, Fact, Note};
use crate::database::{Connection, DatabaseError};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::pay_out::PayOut;
use crate::provider::Listing;
use crate::time::Time;
use std::fmt::Debug;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The service's accounts that such work needs.
#[derive(Clone, Debug)]
pub(crate) struct House {
    pub(crate) clearing: String,
}

/// A state machine with its table.
pub(crate) trait Flow: Clone + Send + Sync + 'static {
    type Action: Clone + Debug + Send + Sync + 'static;
    type Input: Clone + Send + Sync + 'static;
    /// What its story is kept under, before the id.
    const KIND: &'static str;
    /// Takes what is due at `$1` until `$2`, at most `$3`, and returns the ids.
    const CLAIM: &'static str;
    /// Changes the end of the lease of `$1` to `$2`.
    const LEASE: &'static str;

    fn load(connection: &mut Connection, id: &str) -> Result<Option<Self>, DatabaseError>;
    fn store(
        &self,
        before: &Self,
        connection: &mut Connection,
        house: &House,
        now: Time,
    ) -> Result<(), DatabaseError>;
    fn plan(&mut self, now: Time) -> Option<Self::Action>;
    fn handle(&mut self, now: Time, input: Self::Input);
    fn stopped(&self) -> Option<&str>;
    /// An action in words, for the story.
    fn describe(&self, action: &Self::Action) -> Note;
    /// Does it, and returns the answer with its text for the story.
    fn carry_out(&self, app: &App, action: &Self::Action)
    -> impl Future<Output = (Self::Input, Note)> + Send;
}

/// The key of a story.
#[must_use]
pub(crate) fn story_of<F: Flow>(id: &str) -> String {
    format!("{}/{id}", F::KIND)
}

/// Applies something, and leaves what follows from it to the executor. `false` if it is not known.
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

/// Begins to work at everything that is due.
pub(super) async fn start_due(app: &Arc<App>, places: &Arc<Semaphore>) -> Result<(), DatabaseError> {
    claim::<PayOut>(app, places).await?;
    // Who pays a dispute depends on the payments and refunds that a restored backup lacks.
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

/// Works at one until it has to wait.
async fn work<F: Flow>(app: &App, id: &str) -> Result<(), DatabaseError> {
    let mut answered: Option<(F::Input, Note)> = None;
    loop {
        let step = |now| {
            let (id, house, answered) = (id.to_owned(), app.house(), answered.clone());
            move |connection: &mut Connection| advance::<F>(connection, &id, answered, &house, now)
        };
        let Some((state, action)) = leases::store(app, step).await? else { return Ok(()) };
        answered = Some(leases::renewed(app, F::LEASE, id, state.carry_out(app, &action)).await);
    }
}

/// Stores an answer, and returns what to do next.
fn advance<F: Flow>(
    connection: &mut Connection,
    id: &str,
    answered: Option<(F::Input, Note)>,
    house: &House,
    now: Time,
) -> Result<Option<(F, F::Action)>, DatabaseError> {
    let Some(before) = F::load(connection, id)? else { return Ok(None) };
    let (story, mut after) = (story_of::<F>(id), before.clone());
    if let Some((input, note)) = answered {
        stories::record(connection, &story, now, &note)?;
        after.handle(now, input);
    }
    let action = after.plan(now);
    after.store(&before, connection, house, now)?;
    let until = if action.is_some() { now.after(LEASE) } else { Time(0) };
    connection.execute(F::LEASE, &[id.into(), until.into()])?;
    if let Some(reason) = after.stopped().filter(|_| before.stopped().is_none()) {
        tracing::error!(kind = F::KIND, id, "it is stopped: {reason}");
    }
    if let Some(action) = &action {
        stories::record(connection, &story, now, &after.describe(action))?;
    }
    Ok(action.map(|action| (after, action)))
}

/// The note for a story when the wallet did not answer.
pub(super) fn unanswered(reason: &str) -> Note {
    Fact::Unanswered.note(format!("no answer of the wallet: {reason}"))
}
