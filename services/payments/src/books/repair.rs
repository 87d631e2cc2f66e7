//! Makes the database and the wallet agree again after one of them was restored.
//!
//! Every step is idempotent and is stored at once, so a repair can be interrupted and repeated. The service
//! may run meanwhile.

use super::adopt::{self, Context};
use super::check::in_database;
use super::difference::{self, Difference};
use super::resend::{Obstacle, resend};
use super::shortfall::lend;
use super::{Cause, differences};
use crate::bookings::{Author, sending};
use crate::configuration::{Configuration, Secrets};
use crate::database::wallet_operations::{self as operations, State};
use crate::database::{Connection, Database, pay_outs, statements};
use crate::executor::{self, App};
use crate::service;
use crate::time::TimeSource;
use crate::wallet::OperationKind;
use anyhow::Context as _;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// How often a forgotten operation's checkout, pay-out or dispute is resumed. The replay of each attempt that
/// the wallet once rejected dead-letters it again.
const MOST_RESUMPTIONS: u32 = 4;

/// Receives the lines of a repair's report.
pub type Output<'a> = &'a mut dyn FnMut(String);

/// Lists the differences with what a repair would do about each. With an `author`, repairs them instead, and reports
/// what it has done. Returns whether money flows afterwards.
///
/// # Errors
/// The database, the wallet or the provider failed. What was repaired until then stays stored.
pub fn run(
    settings: &Configuration,
    secrets: &Secrets,
    clock: TimeSource,
    author: Option<Author>,
    out: Output<'_>,
) -> anyhow::Result<bool> {
    let app = service::connect(settings, secrets, Database::open(&settings.database)?, clock)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let repaired = runtime.context("cannot start threads")?.block_on(repair(&app, author, out));
    repaired.map_err(|reason| anyhow::anyhow!("{reason}; run the command again once that is corrected"))
}

/// What a repair would do about a difference, and what it says once it has done that.
fn remedy_for(difference: &Difference) -> [&'static str; 2] {
    match &difference.recorded.operation.cause {
        _ if difference.is_lost() && difference.booked_by_hand.is_some() => {
            ["skip it, because staff have booked it by hand", "skipped, because staff have booked it by hand"]
        }
        _ if difference.is_lost() => ["send it again", "sent again"],
        Cause::Reconciliation => [
            "book it, and deduct it when the statement is imported again",
            "booked, and will be deducted when the statement is imported again",
        ],
        Cause::ManualBooking { .. } => {
            ["take the booking from the wallet", "the booking is taken from the wallet"]
        }
        Cause::Shortfall { .. } => ["book it as a debt", "booked as a debt"],
        cause if cause.is_decision() => {
            ["take the decision from the wallet", "the decision is taken from the wallet"]
        }
        _ => ["book it from the provider's records", "booked from the provider's records"],
    }
}

fn report_done(difference: &Difference, out: Output<'_>) {
    let [_, done] = remedy_for(difference);
    out(format!("{difference}: {done}"));
}

async fn repair(app: &Arc<App>, author: Option<Author>, out: Output<'_>) -> Result<bool, String> {
    differences(app).await?;
    let found = difference::list(app).await?;
    if author.is_none() && !found.is_empty() {
        for difference in &found {
            let [plan, _] = remedy_for(difference);
            out(format!("{difference}: {plan}"));
        }
        let count = found.len();
        out(format!(
            "{count} differences, and nothing was changed. To repair them, add --confirm --by NAME --why REASON. Accounts that the wallet lacks are then opened, what a seller has spent again becomes a debt, and whatever cannot be repaired becomes a mismatch"
        ));
        return Ok(false);
    }
    if let Some(author) = &author {
        tracing::info!(by = author.name, why = author.reason, "a repair begins");
        resend_lost(app, found.into_iter().filter(Difference::is_lost).collect(), out).await?;
        // The check finds the loans of the last step.
        differences(app).await?;
    }
    let forgotten = difference::in_state(app, State::Forgotten).await?;
    // Two stores that agree may both have been restored, and only the provider knows what was paid since.
    executor::read_provider_lists(app).await?;
    if let Some(author) = author {
        book_forgotten(app, forgotten, author, out).await?;
    }
    for pay_out in in_database(app, pay_outs::made_but_not_booked).await? {
        out(format!(
            "the provider has made pay-out {pay_out}, which is not booked yet: the service books it"
        ));
    }
    let obstacle = differences(app).await?.describe();
    out(match &obstacle {
        Some(obstacle) => format!("money still waits, because {obstacle}"),
        None => "the database and the wallet agree".to_owned(),
    });
    Ok(obstacle.is_none())
}

async fn hand_over(app: &App, difference: &Difference, reason: &str, out: Output<'_>) -> Result<(), String> {
    if difference.hand_over(app, reason).await? {
        out(format!("mismatch: {difference}: {reason}"));
    }
    Ok(())
}

/// Sends the lost operations in their original order. That order is known only to the millisecond, and money
/// may have moved since, so an operation that lacks funds is tried again after the others. Only if none of them
/// succeeds does the first one get a loan.
async fn resend_lost(app: &App, mut waiting: Vec<Difference>, out: Output<'_>) -> Result<(), String> {
    let mut loans = BTreeSet::new();
    loop {
        let (count, mut impossible) = (waiting.len(), Vec::new());
        for lost in waiting {
            if lost.booked_by_hand.is_none()
                && let Some(obstacle) = resend(app, &lost).await?
            {
                impossible.push((lost, obstacle));
                continue;
            }
            report_done(&lost, out);
            let now = app.now();
            let store = move |connection: &mut Connection| match &lost.booked_by_hand {
                Some(mismatch) => {
                    operations::hand_over(connection, &lost.recorded.operation, &lost.movement, mismatch)
                }
                None => {
                    operations::close_mismatch(connection, lost.recorded.mismatch.as_deref(), now)?;
                    operations::set_state(connection, &lost.recorded, State::Answered, None)
                }
            };
            in_database(app, store).await?;
        }
        if impossible.len() == count {
            // An account gets one loan for an operation, so that its owner cannot draw more by spending each at once.
            let next_loan = impossible.iter().find_map(|(lost, obstacle)| {
                let Obstacle::Spent(shortfall) = obstacle else { return None };
                loans
                    .insert((lost.recorded.operation.id.clone(), shortfall.account.clone()))
                    .then_some((lost, shortfall))
            });
            let Some((lost, shortfall)) = next_loan else {
                for (lost, obstacle) in &impossible {
                    hand_over(app, lost, &obstacle.advice(lost.movement.currency), out).await?;
                }
                return Ok(());
            };
            lend(app, lost, shortfall).await?;
        }
        waiting = impossible.into_iter().map(|(lost, _)| lost).collect();
    }
}

/// Replays the forgotten operations in the order of the wallet's log, and adopts each decision at its place.
async fn book_forgotten(
    app: &Arc<App>,
    mut forgotten: Vec<Difference>,
    author: Author,
    out: Output<'_>,
) -> Result<(), String> {
    let keeps_commission = app.policies.keeps_commission();
    let context = Context { author, clearing: app.clearing(), keeps_commission, now: app.now() };
    // A debt is added a moment before its transfer is sent, so its collection can precede it in the log. The
    // second pass books what the first could not for such reasons.
    for is_in_order in [true, false] {
        for difference in &forgotten {
            let until = if is_in_order { difference.recorded.position } else { i64::MAX };
            app.books.replay_until.store(until, Ordering::Relaxed);
            replay(app, difference, &context).await?;
        }
        // Entries that belong to no checkout are replayed in batches.
        for _ in 0..forgotten.len() {
            if sending::send_open(app).await? < statements::MOST_OPEN_POSTINGS {
                break;
            }
        }
        differences(app).await?;
        let left = difference::in_state(app, State::Forgotten).await?;
        let ids: BTreeSet<_> = left.iter().map(Difference::key).collect();
        forgotten.iter().filter(|done| !ids.contains(&done.key())).for_each(|done| report_done(done, out));
        forgotten = left;
    }
    for difference in &forgotten {
        let reason = match (&difference.recorded.operation.cause, difference.recorded.operation.kind) {
            (Cause::Sale { .. }, _) => "have the shop send its checkout again, which books it",
            (Cause::PayOut { .. }, OperationKind::Hold) => {
                "the provider does not list the pay-out. Have the shop request it again, or void the hold"
            }
            (Cause::Refund { .. } | Cause::FailedRefund { .. }, _) => {
                "have the shop send its checkout and its refund again, which books it"
            }
            _ => "the provider's records do not explain it. Check the seller's statement and debts",
        };
        hand_over(app, difference, reason, out).await?;
    }
    Ok(())
}

/// Makes the executor derive a forgotten operation again.
async fn replay(app: &Arc<App>, forgotten: &Difference, context: &Context) -> Result<(), String> {
    for _ in 0..MOST_RESUMPTIONS {
        let (difference, context) = (forgotten.clone(), context.clone());
        let is_booked = move |connection: &mut Connection| {
            adopt::adopt(connection, &difference, &context)?;
            let operation = &difference.recorded.operation;
            Ok(operations::load(connection, &operation.id, operation.kind)?
                .is_some_and(|found| found.is_relied_on || found.state != State::Forgotten))
        };
        if in_database(app, is_booked).await? {
            break;
        }
        let (cause, currency) = (&forgotten.recorded.operation.cause, forgotten.movement.currency);
        executor::replay(app, cause, currency).await.map_err(|error| error.to_string())?;
    }
    Ok(())
}
