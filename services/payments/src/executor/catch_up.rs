//! Catches up on provider activity that the database lacks because webhooks were lost or a backup was
//! restored.
//!
//! It reads the provider's list endpoints, such as those of checkout sessions and refunds. Each list is read
//! independently, while payments continue. Only steps that could charge a buyer twice, or charge the wrong
//! seller, wait for the lists they depend on.

use super::{App, lists, onboarding, set_up};
use crate::database::{Connection, DatabaseError, readings};
use crate::progress::doubling;
use crate::provider::Listing;
use crate::time::Time;
use futures_util::future::{join_all, select_all};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;

/// When catch-up begins, the executor pauses all work for up to this long while the provider's lists of
/// refunds, disputes and so on are read. Reading them usually takes a fraction of this time. The first
/// attempt to read the checkout sessions is awaited without this limit.
const HEAD_START: Duration = Duration::from_secs(5);
/// The initial and maximum backoff after a failure.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// How often a list's watermark (the time up to which it is known) is persisted.
const NOTE_INTERVAL: Duration = Duration::from_secs(60);
/// How often the lists are read again, in case webhooks are lost.
const LISTING_INTERVAL: Duration = Duration::from_secs(3600);

/// The progress of reading the provider's list endpoints to find activity that the database has missed.
#[derive(Debug)]
pub struct CatchUp {
    state: Mutex<State>,
    /// Wakes the task that reads the lists when a new round begins.
    new_round: Notify,
}

#[derive(Debug)]
struct State {
    /// It counts how often catch-up has started over. A reading that began in an earlier round may precede a restore,
    /// and does not count.
    round: u64,
    /// The stored time of the last sign of a restore, as of the beginning of this round.
    restore_suspected_at: Option<Time>,
    began: Time,
    /// The error from the setup that precedes reading the provider's lists, such as a failure to open the
    /// service's wallet accounts.
    obstacle: Option<String>,
    /// The lists that are not read yet, each with its last failure.
    unread: Vec<(Listing, Option<String>)>,
}

impl State {
    fn new(began: Time) -> Self {
        let unread = Listing::ALL.map(|listing| (listing, None)).to_vec();
        Self { round: 0, restore_suspected_at: None, began, obstacle: None, unread }
    }

    fn start_over(&mut self, restore_suspected_at: Option<Time>, now: Time) {
        *self = Self { round: self.round + 1, restore_suspected_at, ..Self::new(now) };
    }
}

impl CatchUp {
    /// Creates the initial state, in which no list has been read.
    #[must_use]
    pub fn new(now: Time) -> Self {
        Self { state: Mutex::new(State::new(now)), new_round: Notify::new() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts all lists as unread again, unless this round already began after the sign of a restore that was stored at
    /// `suspected_at`. An earlier time counts as a new sign too, since only a restored database can have one.
    pub(crate) fn start_over_after(&self, suspected_at: Option<Time>, now: Time) {
        let mut state = self.state();
        if state.restore_suspected_at != suspected_at {
            // The first sign that a process sees is normally older than the process. Checkouts that it has created itself
            // need not wait for that.
            let began = if state.round == 0 && !state.unread.is_empty() { state.began } else { now };
            state.start_over(suspected_at, began);
            self.new_round.notify_one();
        }
    }

    async fn end_of(&self, round: u64) {
        while self.state().round == round {
            self.new_round.notified().await;
        }
    }

    pub(super) fn has_read(&self, listing: Listing) -> bool {
        self.state().unread.iter().all(|(unread, _)| *unread != listing)
    }

    /// Whether the database has all pay-outs, reversals and refunds that the provider has made.
    pub(crate) fn knows_payments_made(&self) -> bool {
        [Listing::Refunds, Listing::PayOuts, Listing::Transfers]
            .into_iter()
            .all(|listing| self.has_read(listing))
    }

    /// Tells the executor which work must wait until the provider's lists have been read. `None` means all
    /// work. Otherwise, only unpaid checkouts created before the returned time must wait, because their
    /// buyers may have paid in a checkout session that the database lacks.
    pub(super) fn unpaid_wait_before(&self, now: Time) -> Option<Time> {
        let state = self.state();
        let is_late = now.since(state.began) > HEAD_START;
        let mut before = Time(0);
        for (listing, failure) in &state.unread {
            if failure.is_none() && (*listing == Listing::Pages || !is_late) {
                return None;
            }
            if *listing == Listing::Pages {
                before = state.began;
            }
        }
        Some(before)
    }

    /// When catch-up began, and a description of what is still missing. `None` once all lists have been read.
    #[must_use]
    pub fn report(&self) -> Option<(Time, String)> {
        let state = self.state();
        let describe = |(listing, failure): &(Listing, Option<String>)| {
            format!("the list of {}: {}", listing.name(), failure.as_deref().unwrap_or("not read yet"))
        };
        let missing = state
            .obstacle
            .clone()
            .unwrap_or_else(|| state.unread.iter().map(describe).collect::<Vec<_>>().join("; "));
        (!state.unread.is_empty()).then_some((state.began, missing))
    }
}

/// Runs catch-up, and restarts it whenever the wallet or the database may have been restored.
pub(super) async fn run(app: Arc<App>) {
    loop {
        while let Err(reason) = prepare(&app).await {
            tracing::warn!("payments wait: {reason}");
            app.catch_up.state().obstacle = Some(reason);
            tokio::time::sleep(FIRST_PAUSE).await;
        }
        app.catch_up.state().obstacle = None;
        // Learn which operations a restored database has forgotten before any is replayed, or its date would be
        // lost. A failure does not hold sales up.
        crate::books::watch(&app).await;
        let round = app.catch_up.state().round;
        tokio::select! {
            () = follow_all(&app, round) => {
                let mut state = app.catch_up.state();
                let suspected_at = state.restore_suspected_at;
                state.start_over(suspected_at, app.now());
            }
            () = app.catch_up.end_of(round) => {}
        }
    }
}

/// Reads and then follows all lists. Returns only when a stored watermark shows that the database was restored.
async fn follow_all(app: &App, round: u64) {
    // Read the checkout sessions first, because refunds and disputes are matched to their payments.
    let pages = attempt(app, round, Listing::Pages).await;
    let others = join_all(Listing::ALL[1..].iter().map(|listing| attempt(app, round, *listing))).await;
    let first = Listing::ALL.into_iter().zip([pages].into_iter().chain(others));
    let followers = select_all(first.map(|(listing, until)| Box::pin(follow(app, round, listing, until))));
    tokio::select! { _ = followers => {}, () = check_hourly(app) => {} }
}

/// Reads what the database lacks of each of the provider's lists, once. It serves a repair, which must not
/// depend on a running service.
pub(crate) async fn read_provider_lists(app: &App) -> Result<(), String> {
    prepare_readings(app).await?;
    for listing in Listing::ALL {
        let read = lists::read_missing(app, listing).await;
        read.map_err(|reason| format!("the provider's list of {} cannot be read: {reason}", listing.name()))?;
    }
    Ok(())
}

/// A closed cluster rejects the opening of the service's accounts, so after a restore no work begins until an operator
/// has opened the cluster. A repair runs before that, and skips this step.
async fn prepare(app: &App) -> Result<(), String> {
    set_up::open_accounts(app).await?;
    prepare_readings(app).await
}

async fn prepare_readings(app: &App) -> Result<(), String> {
    let (provider, now) = (app.provider_name.clone(), app.now());
    app.database
        .run(move |connection| readings::prepare(connection, &provider, now))
        .await
        .map_err(|error| error.to_string())
}

async fn check_hourly(app: &App) {
    loop {
        set_up::check(app).await;
        if let Err(error) = onboarding::check(app).await {
            tracing::warn!("unfinished sellers are checked again in an hour: {error}");
        }
        tokio::time::sleep(LISTING_INTERVAL).await;
    }
}

/// Makes one attempt to read the unread part of a list. On success, returns the time up to which the list is
/// now known.
async fn attempt(app: &App, round: u64, listing: Listing) -> Option<Time> {
    let result = lists::read_missing(app, listing).await;
    let mut state = app.catch_up.state();
    if state.round != round {
        return None;
    }
    let unread = &mut state.unread;
    unread.retain(|(other, _)| *other != listing);
    match &result {
        Ok(_) if unread.is_empty() => tracing::info!("the provider's lists are read"),
        Ok(_) => {}
        Err(reason) => {
            tracing::warn!("the provider's list of {} is read again later: {reason}", listing.name());
            unread.push((listing, Some(reason.clone())));
        }
    }
    app.wake.notify_one();
    result.ok()
}

/// Keeps the database up to date with one of the provider's lists. Retries the initial read until it
/// succeeds, then periodically advances the list's stored watermark and, except for checkout sessions,
/// rereads the list. Returns only on detecting a database restore.
async fn follow(app: &App, round: u64, listing: Listing, mut first: Option<Time>) {
    let mut retries = 0;
    let mut noted = loop {
        if let Some(until) = first {
            break until;
        }
        tokio::time::sleep(doubling(FIRST_PAUSE, LONGEST_PAUSE, retries)).await;
        retries += 1;
        first = attempt(app, round, listing).await;
    };
    // The first periodic reread looks back two intervals, because the previous process may have exited just
    // before its own next reread was due.
    let (mut since, mut due) = (app.now().before(2 * LISTING_INTERVAL), Time(0));
    loop {
        // Checkout sessions need no periodic pass, because each open one is polled individually.
        if listing != Listing::Pages && app.now() >= due {
            due = app.now().after(LISTING_INTERVAL);
            match lists::read_again(app, listing, since).await {
                Ok(began) => since = began,
                Err(reason) => tracing::warn!(
                    "the provider's list of {} is read again in an hour: {reason}",
                    listing.name()
                ),
            }
        }
        tokio::time::sleep(FIRST_PAUSE).await;
        let (key, now) = (readings::key(&app.provider_name, listing), app.now());
        if now.since(noted) > NOTE_INTERVAL {
            let note = move |connection: &mut Connection| readings::advance(connection, &key, noted, now);
            match app.database.run::<_, DatabaseError>(note).await {
                Ok(true) => noted = now,
                Ok(false) => return,
                Err(error) => tracing::debug!("the next start reads more of the provider's lists: {error}"),
            }
        }
    }
}
