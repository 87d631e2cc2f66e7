//! Compares the recorded operations with the wallet.
//!
//! A check continues at the stored bookmark. If the wallet no longer has that position, the check first walks
//! back through the recorded operations to the newest one that has survived. Each step is stored, so a check
//! can be interrupted, and several processes can run one at a time.

use super::Cause;
use crate::database::wallet_bookmark::{self, Bookmark};
use crate::database::wallet_operations::{self as operations, Differences, Recorded, State};
use crate::database::{Connection, DatabaseError, earlier_operations};
use crate::executor::App;
use crate::time::Time;
use crate::wallet::postings::Postings;
use crate::wallet::{HoldState, KnownTransfer, Lookup, OperationKind};
use std::collections::BTreeSet;

/// The number of operations that one query loads.
const BATCH: u32 = 100;
/// How often a check starts over, because it or another process has moved the bookmark back.
const MOST_RESTARTS: u32 = 8;

/// Runs work in a transaction, and turns its error into a message.
pub(super) async fn in_database<T: Send + 'static>(
    app: &App,
    work: impl FnOnce(&mut Connection) -> Result<T, DatabaseError> + Send + 'static,
) -> Result<T, String> {
    app.database.run(work).await.map_err(|error| error.to_string())
}

pub(super) async fn look_up(app: &App, id: &str) -> Result<Lookup, String> {
    app.wallet
        .look_up_transfer(id)
        .await
        .map_err(|answer| format!("the wallet does not answer: {}", answer.reason))
}

/// Whether the wallet's record of a transfer or hold shows that an operation of this kind was executed.
pub(super) fn shows(known: &KnownTransfer, kind: OperationKind) -> bool {
    match kind {
        OperationKind::Transfer | OperationKind::Hold => known.state.is_some(),
        OperationKind::Post => known.state == Some(HoldState::Posted),
        OperationKind::Void => known.state == Some(HoldState::Released),
    }
}

/// Brings the recorded operations up to date with the wallet, and counts the differences.
pub(super) async fn run(app: &App, is_consistent: bool) -> Result<Differences, String> {
    for _ in 0..MOST_RESTARTS {
        // Load the answered operations before reading the postings, which then cover all of them.
        let load = |connection: &mut Connection| {
            Ok((wallet_bookmark::load(connection)?, operations::in_state(connection, State::Answered)?))
        };
        let (bookmark, mut answered) = in_database(app, load).await?;
        if app.books.is_behind_last_check(&bookmark) {
            let now = app.now();
            in_database(app, move |connection| wallet_bookmark::suspect_restore(connection, now)).await?;
        }
        // Without a history, only a lookup can tell whether the position is still valid.
        if bookmark.cursor.history.is_none() && walk_back(app, &bookmark, false).await? {
            continue;
        }
        let is_consistent = is_consistent || !answered.is_empty();
        let Some(position) = follow(app, bookmark, is_consistent, &mut answered).await? else { continue };
        for recorded in answered {
            verify(app, recorded, position).await?;
        }
        let now = app.now();
        while in_database(app, move |connection| operations::resolve_forgotten(connection, now)).await? {}
        let finish = |connection: &mut Connection| {
            Ok((operations::differences(connection)?, wallet_bookmark::restore_suspected_at(connection)?))
        };
        let (differences, suspected_at) = in_database(app, finish).await?;
        app.catch_up.start_over_after(suspected_at, app.now());
        return Ok(differences);
    }
    Err("the wallet's history keeps changing: do all web nodes behind wallet.url belong to one cluster?"
        .to_owned())
}

/// Reads and records the new postings, and removes their operations from `answered`. Returns the position
/// that it has reached, or `None` if the bookmark was moved back.
async fn follow(
    app: &App,
    mut bookmark: Bookmark,
    is_consistent: bool,
    answered: &mut Vec<Recorded>,
) -> Result<Option<i64>, String> {
    loop {
        let now = app.now();
        let (posted, next, has_more) = match app.wallet.postings(&bookmark.cursor, is_consistent).await? {
            Postings::Page { operations, next, has_more } => (operations, next, has_more),
            Postings::HistoryLost => return walk_back(app, &bookmark, true).await.map(|_| None),
            Postings::RemovedBefore(earliest) => {
                let skip = move |connection: &mut Connection| {
                    wallet_bookmark::skip_to(connection, &bookmark, earliest, now)
                };
                return in_database(app, skip).await.map(|()| None);
            }
        };
        let own: Vec<_> = posted
            .into_iter()
            .filter_map(|posted| Some((Cause::of_metadata(&posted.metadata, app.books.mark())?, posted)))
            .collect();
        let seen: BTreeSet<_> = own.iter().map(|(_, posted)| (&posted.id, posted.kind)).collect();
        answered.retain(|recorded| !seen.contains(&(&recorded.operation.id, recorded.operation.kind)));
        if next != bookmark.cursor {
            // A restored cluster begins a new history. If the database has gone back too, that is the only sign.
            // A failover also begins one, and then merely costs a reading of the provider's lists.
            let is_new_history = next.history != bookmark.cursor.history;
            bookmark.cursor = next;
            let reached = bookmark.clone();
            let record = move |connection: &mut Connection| {
                if !wallet_bookmark::advance(connection, &reached)? {
                    return Ok(false);
                }
                if is_new_history {
                    wallet_bookmark::suspect_restore(connection, now)?;
                }
                operations::record_posted(connection, &own, now).map(|()| true)
            };
            if !in_database(app, record).await? {
                return Ok(None);
            }
        }
        if !has_more {
            return Ok(Some(bookmark.cursor.position));
        }
    }
}

/// The state of an operation that the wallet does not have.
fn when_missing(recorded: &Recorded) -> State {
    // No ledger entry relies on a marker, but a later restore of the database would need it.
    let was_marker =
        matches!(recorded.operation.cause, Cause::EndOfHold { .. }) && recorded.state == State::Executed;
    if recorded.is_relied_on || recorded.movement.is_some() || was_marker {
        State::Lost
    } else {
        State::Planned
    }
}

async fn set_state(
    app: &App,
    recorded: Recorded,
    state: State,
    at: Option<(i64, Time)>,
) -> Result<(), String> {
    in_database(app, move |connection| operations::set_state(connection, &recorded, state, at)).await
}

/// Looks up an answered operation that the postings up to `position` have not shown. It may have been
/// rejected, have touched no account of the service's participant, or have no cause.
async fn verify(app: &App, recorded: Recorded, position: i64) -> Result<(), String> {
    let kind = recorded.operation.kind;
    let (state, at) = match look_up(app, &recorded.operation.id).await? {
        // The bookmark does not cover the operation yet, so its loss would go unnoticed.
        Lookup::Known(known) if known.position > position => return Ok(()),
        // The wallet does not say where a hold has ended, so take the latest position that is possible.
        Lookup::Known(known) if kind.ends_hold() && shows(&known, kind) => {
            (State::Executed, Some((position, recorded.executed_at)))
        }
        Lookup::Known(known) if shows(&known, kind) => (State::Executed, Some((known.position, known.at))),
        Lookup::Known(known) if !kind.ends_hold() && !recorded.is_relied_on => {
            (State::Rejected, Some((known.position, known.at)))
        }
        Lookup::Removed => (State::Executed, Some((0, recorded.executed_at))),
        Lookup::Known(_) | Lookup::Unknown => (when_missing(&recorded), None),
    };
    set_state(app, recorded, state, at).await
}

/// Looks the recorded operations up, newest first, until one is still at its position. A restore removes the
/// end of the log, so all older ones have survived too. Then moves the bookmark back to that position.
/// Returns `false` if there was no reason to move it.
async fn walk_back(app: &App, bookmark: &Bookmark, mut has_lost: bool) -> Result<bool, String> {
    let mut skipped = 0;
    let survivor = 'search: loop {
        let newest =
            in_database(app, move |connection| operations::newest(connection, skipped, BATCH)).await?;
        if newest.is_empty() {
            break None;
        }
        for recorded in newest {
            let (kind, place) = (recorded.operation.kind, (recorded.position, recorded.executed_at));
            let state = match look_up(app, &recorded.operation.id).await? {
                Lookup::Removed => break 'search Some(recorded.position),
                Lookup::Known(known) if !kind.ends_hold() && (known.position, known.at) == place => {
                    break 'search Some(recorded.position);
                }
                Lookup::Known(known) if kind.ends_hold() && shows(&known, kind) => {
                    skipped += 1;
                    continue;
                }
                // It was sent again after the restore.
                Lookup::Known(_) if !kind.ends_hold() => State::Answered,
                _ if recorded.state == State::Rejected => {
                    // The service has moved on to another id, so this one must never be executed.
                    app.wallet.block(&recorded.operation.id).await.map_err(|answer| answer.reason)?;
                    State::Answered
                }
                _ => when_missing(&recorded),
            };
            has_lost = true;
            set_state(app, recorded, state, None).await?;
        }
    };
    if !has_lost && bookmark.generation > 0 {
        return Ok(false);
    }
    if survivor.is_none() {
        has_lost |= walk_back_through_earlier_release(app).await?;
    }
    let (bookmark, position, now) = (bookmark.clone(), survivor.unwrap_or_default(), app.now());
    in_database(app, move |connection| {
        wallet_bookmark::rewind(connection, &bookmark, position, has_lost, now)
    })
    .await?;
    Ok(true)
}

/// Continues the walk through the operations of earlier releases, which only ledger entries and pay-outs
/// record. Their order in the log is known only roughly, so the walk ends once the wallet has a whole batch.
/// Returns whether any were lost.
async fn walk_back_through_earlier_release(app: &App) -> Result<bool, String> {
    let (mut before, mut has_lost) = (None, false);
    loop {
        let batch =
            in_database(app, move |connection| earlier_operations::before(connection, before, BATCH)).await?;
        before = batch.last().map(|(_, at)| *at);
        let mut lost = Vec::new();
        for (operation, at) in batch {
            let is_lost = match look_up(app, &operation.id).await? {
                Lookup::Known(known) => !shows(&known, operation.kind),
                Lookup::Unknown => true,
                Lookup::Removed => false,
            };
            lost.extend(is_lost.then_some((operation, at)));
        }
        if lost.is_empty() {
            return Ok(has_lost);
        }
        has_lost = true;
        let record = move |connection: &mut Connection| {
            lost.iter().try_for_each(|(operation, at)| operations::record_lost(connection, operation, *at))
        };
        in_database(app, record).await?;
    }
}
