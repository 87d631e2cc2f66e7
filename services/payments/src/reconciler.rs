//! Reconciles the service's database against statement files and the balance transactions from the provider's
//! API.

use crate::database::reconciliations::expected::{self, Subject};
use crate::database::reconciliations::{self, Record, Run};
use crate::database::{Connection, DatabaseError};
use crate::dispute::Dispute;
use crate::executor::flows::{self, House};
use crate::executor::{self, App, BANK, CONVERSIONS, FEES, provider_calls};
use crate::pay_in::Input;
use crate::pay_out::PayOut;
use crate::provider::stripe;
use crate::reconciliation::{self, DEFAULT_GRACE_DAYS, Files, Outcome, Reading, Settings};
use crate::statement::stripe_api::Listing;
use crate::statement::{Statement, StatementError};
use crate::time::Time;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// A reconciliation also loads settled ledger entries up to this long before its oldest statement line,
/// because a line for a dispute can refer to a payment made months earlier.
const LOOK_BACK: Duration = Duration::from_secs(200 * DAY.as_secs());
/// The longest period fetched and reconciled in one run. Each run commits, so an interrupted fetch of several
/// years keeps its progress.
const FETCH_PERIOD: Duration = Duration::from_secs(31 * DAY.as_secs());
/// How often the service looks whether a reconciliation is due, and how long it waits after a failure.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(600);

/// Why a reconciliation failed.
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    /// The database failed.
    #[error(transparent)]
    Database(#[from] DatabaseError),
    /// The provider did not answer, or rejected the request.
    #[error("the provider does not list its balance transactions: {0}")]
    Provider(String),
    /// The provider's response is malformed.
    #[error("the provider's balance transactions: {0}")]
    Listing(#[from] StatementError),
    /// The reconciliation thread could not start, or panicked.
    #[error("the reconciliation was interrupted")]
    Interrupted,
}

/// The settings for reconciling against the service's own database, with the names of its accounts.
#[must_use]
pub fn settings(clearing: String, grace_days: i32) -> Settings {
    Settings {
        grace_days,
        has_bank_entries: false,
        clearing,
        fees: FEES.to_owned(),
        bank: BANK.to_owned(),
        conversions: CONVERSIONS.to_owned(),
    }
}

/// Makes the executor query the provider about an entry that appears in a statement but is not paid according
/// to the ledger.
fn ask_provider(
    connection: &mut Connection,
    entry: &str,
    clearing: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let house = House { clearing: clearing.to_owned() };
    match Subject::of(entry) {
        Subject::Checkout(id) => executor::apply(connection, id, Input::FoundInFile, clearing, now).map(drop),
        Subject::PayOut(id) => {
            flows::apply(connection, id, &house, now, |it: &mut PayOut| it.ask_again(now)).map(drop)
        }
        Subject::Dispute(id) => {
            flows::apply(connection, id, &house, now, |it: &mut Dispute| it.ask_again(now)).map(drop)
        }
    }
}

/// Compares statements with the database, and stores the results atomically. `fetched` is the period for
/// which the statements are the provider's complete list.
///
/// # Errors
/// A database operation failed.
pub fn reconcile(
    connection: &mut Connection,
    files: &Files,
    fetched: Option<&Range<Time>>,
    settings: &Settings,
    now: Time,
) -> Result<Outcome, DatabaseError> {
    let ask = &mut |connection: &mut Connection, entry: &str| {
        ask_provider(connection, entry, &settings.clearing, now)
    };
    // Optimistic concurrency: if another reconciliation commits while this one runs, this one's commit fails
    // and it starts over. One of the two therefore always makes progress.
    loop {
        let mut run = Run::begin(connection, format!("{:032x}", rand::random::<u128>()), ask)?;
        let mut history = reconciliations::history(connection, files)?;
        if let Some(period) = fetched {
            let (first, last) = (period.start.date(), period.end.before(Duration::from_millis(1)).date());
            let known = history.fetched.take().unwrap_or(first..=last);
            history.fetched = Some(first.min(*known.start())..=last.max(*known.end()));
        }
        let oldest = history.open_lines.iter().map(|open| open.line.date).chain(files.first_day()).min();
        let oldest = oldest.and_then(|day| Time::parse(&format!("{day}T00:00Z"))).unwrap_or(now);
        let entries = expected::entries(connection, oldest.before(LOOK_BACK))?;
        let (outcome, changes) = reconciliation::reconcile(&entries, files, history, settings);
        reconciliations::steps(&outcome, changes, run.number(), &mut |step| run.add(connection, step))?;
        let mut fresh = outcome.statements.iter().filter(|statement| statement.reading == Reading::Fresh);
        let has_provider_data =
            fetched.is_some() || fresh.any(|statement| statement.summary.format.is_of_provider());
        if run.commit(connection, &Record { at: now, has_provider_data, fetched: fetched.cloned() })? {
            reconciliations::complete(connection, ask)?;
            return Ok(outcome);
        }
    }
}

fn midnight_before(time: Time) -> Time {
    Time(time.0 - time.0.rem_euclid(DAY.as_secs().cast_signed() * 1000))
}

/// Fetches the balance transactions up to `until`, and reconciles them together with `files`. It continues
/// where the last fetch ended, or starts at the first payment.
///
/// The work uses a dedicated connection to the database at `address`, so that it does not block payments.
///
/// # Errors
/// The provider or the database failed. Periods completed before the failure stay stored.
pub async fn fetch(
    app: &App,
    address: &str,
    mut files: Vec<Statement>,
    until: Time,
    grace_days: i32,
) -> Result<Outcome, ReconcileError> {
    let start = |connection: &mut Connection| match reconciliations::fetched(connection)? {
        // Overlap the last fetch by a day, because a transaction may be listed some time after its creation.
        Some((period, _)) => Ok(Some(period.end.before(DAY).max(period.start))),
        None => reconciliations::first_payment(connection),
    };
    let start = app.database.run(start).await?.unwrap_or(until);
    let mut from = midnight_before(start.min(until.before(Duration::from_millis(1))));
    let mut outcome = Outcome::default();
    while from < until {
        let period = from..until.min(from.after(FETCH_PERIOD));
        from = period.end;
        let mut statements = list(app, period.clone()).await?;
        if from == until {
            statements.append(&mut files);
        }
        let (address, settings, now) = (address.to_owned(), settings(app.clearing(), grace_days), app.now());
        let work = move || {
            reconcile(
                &mut Connection::open(&address)?,
                &Files::new(statements),
                Some(&period),
                &settings,
                now,
            )
        };
        outcome = outcome.followed_by(in_thread(work).await?);
    }
    Ok(outcome)
}

/// Runs blocking work in a thread that the runtime does not wait for when the service stops.
async fn in_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DatabaseError> + Send + 'static,
) -> Result<T, ReconcileError> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    // The receiver is gone if the service is stopping.
    let thread =
        std::thread::Builder::new().name("reconciliation".to_owned()).spawn(|| drop(sender.send(work())));
    thread.map_err(|_| ReconcileError::Interrupted)?;
    Ok(receiver.await.map_err(|_| ReconcileError::Interrupted)??)
}

async fn list(app: &App, period: Range<Time>) -> Result<Vec<Statement>, ReconcileError> {
    let mut listing = Listing::new(period);
    while let Some(path) = listing.next_path() {
        let response =
            provider_calls::send(app, &stripe::get(path)).await.map_err(ReconcileError::Provider)?;
        if response.status != 200 {
            let body: String = String::from_utf8_lossy(&response.body).chars().take(300).collect();
            let remedy = match response.status {
                401 | 403 => ". provider_key must be allowed to read balance transactions and their sources",
                _ => "",
            };
            return Err(ReconcileError::Provider(format!("{} {body}{remedy}", response.status)));
        }
        listing.add_page(&response.body)?;
    }
    Ok(listing.into_statements())
}

/// The background task that completes interrupted reconciliations, and runs the daily fetch at `time` or as
/// soon as possible afterwards.
pub(crate) async fn run(app: Arc<App>, address: String, time: Option<jiff::civil::Time>) {
    loop {
        let result = run_if_due(&app, &address, time).await;
        if let Err(error) = &result {
            tracing::warn!("the reconciliation is retried later: {error}");
        }
        tokio::time::sleep(if result.is_ok() { CHECK_INTERVAL } else { RETRY_INTERVAL }).await;
    }
}

async fn run_if_due(app: &App, address: &str, time: Option<jiff::civil::Time>) -> Result<(), ReconcileError> {
    let now = app.now();
    if app.database.run(reconciliations::is_incomplete).await? {
        let (address, clearing) = (address.to_owned(), app.clearing());
        let ask =
            move |connection: &mut Connection, entry: &str| ask_provider(connection, entry, &clearing, now);
        in_thread(move || reconciliations::complete(&mut Connection::open(&address)?, &mut { ask })).await?;
    }
    let planned = time.and_then(|time| Time::parse(&format!("{}T{time}Z", now.date())));
    let Some(planned) = planned.filter(|planned| *planned <= now) else { return Ok(()) };
    // Fetch whole days only. `Listing::into_statements` makes one statement per day, so that a day that is
    // fetched again after a database restore yields fee postings with the same ids.
    let until = midnight_before(now);
    let fetched = app.database.run(reconciliations::fetched).await?;
    if fetched.is_some_and(|(period, at)| at >= planned && period.end >= until) {
        return Ok(());
    }
    let outcome = fetch(app, address, Vec::new(), until, DEFAULT_GRACE_DAYS).await?;
    let open = outcome.mismatches.iter().filter(|mismatch| mismatch.disposition.is_open()).count();
    if open == 0 {
        tracing::info!(lines = outcome.lines, "the provider's balance transactions are explained");
    } else {
        tracing::error!(
            lines = outcome.lines,
            open,
            "the reconciliation has mismatches: payments mismatches"
        );
    }
    Ok(())
}
