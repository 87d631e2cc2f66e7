//! Bootstraps the log of a logger that starts without an incarnation (voting identity), because it is new or
//! may have lost frames. The log is copied from its peers over TCP. The transfer runs at disk speed and
//! includes archived frames.
//!
//! Frames are copied up to the peer's newest snapshot. A snapshot's position is committed and therefore part
//! of every later history, so conflicting local frames can be truncated.
//!
//! If no logger has the earliest frames any more, an empty log starts after a snapshot, which is fetched too.
//! An empty event journal then starts at the earliest event that a peer has or that can be regenerated from
//! that snapshot.

use crate::log::Log;
use archive::{ClientError, HistoryClient, SnapshotEntry, SnapshotStore};
use journal::{Journal, JournalError};
use seal::Peer;
use std::time::Duration;
use wire::{ClusterCommand, Frame, Outbound, Position};

/// The timeout for connecting to another logger.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How many frames to copy between checks for a shutdown request.
const FRAMES_PER_CHECK: u64 = 1 << 12;
/// How many times to ask a peer where its event journal starts. A peer refuses to answer until it has checked
/// that journal against the current epoch's log.
const EVENT_ATTEMPTS: usize = 10;
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The initial step, in frames, of the backward search for a position that both logs share. It doubles on
/// each miss.
const FIRST_STEP: u64 = 1 << 6;

/// Why a transfer has ended early.
#[derive(Debug, thiserror::Error)]
enum TransferError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Journal(#[from] JournalError),
}

/// Fetches missing committed frames from each peer in turn, stopping early if `stop` returns true. Any frames
/// still missing are requested from the live stream later.
///
/// # Errors
/// The local log cannot be written.
pub fn catch_up(log: &mut Journal, others: &[Peer], stop: &dyn Fn() -> bool) -> Result<(), JournalError> {
    for other in others {
        let from = log.last_position();
        match fetch(log, *other, stop) {
            Ok(()) => {}
            Err(TransferError::Journal(error)) if !matches!(error, JournalError::NoSpace { .. }) => {
                return Err(error);
            }
            Err(error) => {
                tracing::info!(logger = %other, %error, "this logger sends nothing more over TCP");
            }
        }
        let last = log.last_position();
        if last != from {
            Log::sync_now(log)?;
            tracing::info!(logger = %other, from = %from, last = %last, "caught up with a snapshot's position");
        }
        if stop() {
            break;
        }
    }
    Ok(())
}

/// Downloads a snapshot from which an empty log can start, for when the peers no longer have the log from
/// frame 1. It takes a peer's oldest snapshot for which that peer still has all later frames, and returns the
/// snapshot's position. Peers that still have frame 1, or have no snapshot, are skipped. Returns `None` if no
/// peer supplies one.
#[must_use]
pub fn fetch_log_base(others: &[Peer], store: &SnapshotStore) -> Option<Position> {
    others.iter().find_map(|other| match fetch_base_from(*other, store) {
        Ok(position) => position,
        Err(error) => {
            tracing::info!(logger = %other, %error, "this logger has no snapshot for an empty log");
            None
        }
    })
}

/// Decides at which event an empty event journal should start. That is the earlier of the first event that
/// any peer has, and `computable`, the first that can be regenerated from the local log. Returns `None` if
/// the journal should start at event 1, because that event is available or may yet become so.
#[must_use]
pub fn fetch_first_event(others: &[Peer], computable: Option<Outbound>) -> Option<Outbound> {
    if computable == Some(Outbound(1)) {
        return None;
    }
    let (mut elsewhere, mut have_all_answered) = (None, true);
    for other in others {
        match first_event_of(*other) {
            Ok(begins) => elsewhere = elsewhere.into_iter().chain(begins).min(),
            Err(error) => {
                tracing::info!(logger = %other, %error, "this logger has not said with which event it begins");
                have_all_answered = false;
            }
        }
    }
    // The journal can never get the events before its starting point. So if no peer has reported any events
    // and some peer did not respond, start at event 1: the silent peer may have them all.
    let first = elsewhere.into_iter().chain(computable).min();
    first.filter(|first| *first > Outbound(1) && (elsewhere.is_some() || have_all_answered))
}

/// The first event of another logger; `None` if its journal is empty.
fn first_event_of(other: Peer) -> Result<Option<Outbound>, ClientError> {
    let connect = || HistoryClient::connect(other, CONNECT_TIMEOUT);
    if connect()?.last_synced_event()? == Outbound(0) {
        return Ok(None);
    }
    let mut attempts = 1;
    loop {
        match connect()?.follow_events(Outbound(1)) {
            Ok(_) => return Ok(Some(Outbound(1))),
            Err(ClientError::EventsBegin { first, .. }) => return Ok(Some(first)),
            Err(ClientError::Refused { .. }) if attempts < EVENT_ATTEMPTS => attempts += 1,
            Err(error) => return Err(error),
        }
        std::thread::park_timeout(RETRY_INTERVAL);
    }
}

fn fetch_base_from(other: Peer, store: &SnapshotStore) -> Result<Option<Position>, ClientError> {
    let connect = || HistoryClient::connect(other, CONNECT_TIMEOUT);
    let listed = connect()?.list_snapshots()?;
    let Some(newest) = listed.last().map(|newest| newest.position) else { return Ok(None) };
    match connect()?.fetch_log(Position::GENESIS, newest) {
        Err(ClientError::NotHeld { position: Position::GENESIS, .. }) => {}
        Err(error) => return Err(error),
        Ok(_) => return Ok(None),
    }
    for SnapshotEntry { seq, position, .. } in listed {
        // Use a new connection for each probe, because the frames in the response are left unread.
        if connect()?.fetch_log(position, newest).is_ok() {
            connect()?.fetch_snapshot(seq, store)?;
            return Ok(Some(position));
        }
    }
    Ok(None)
}

fn fetch(log: &mut Journal, other: Peer, stop: &dyn Fn() -> bool) -> Result<(), TransferError> {
    let mut client = HistoryClient::connect(other, CONNECT_TIMEOUT)?;
    let Some(upto) = client.list_snapshots()?.last().map(|newest| newest.position) else { return Ok(()) };
    // Do not overwrite a freshly restored log from a peer that still has the history from before the restore.
    let is_replaced = is_restored(log) && log.last_position().epoch > upto.epoch;
    if log.position_of(upto.seq.0) == Some(upto) || is_replaced {
        return Ok(());
    }
    let mut back = FIRST_STEP;
    let mut after = log.last_position();
    if after.seq >= upto.seq {
        after = log.position_of(upto.seq.0.saturating_sub(1)).unwrap_or(Position::GENESIS);
    }
    loop {
        match copy(log, &mut client, after, upto, stop) {
            // The peer does not have our position `after`, so the logs diverge earlier. Step further back.
            Err(TransferError::Client(ClientError::NotHeld { position, .. }))
                if position == after && after.seq.0 + 1 > log.first() =>
            {
                let earlier = after.seq.0.saturating_sub(back).max(log.first() - 1);
                let Some(position) = log.position_of(earlier) else { return Ok(()) };
                (after, back) = (position, back * 2);
            }
            other => return other,
        }
    }
}

fn copy(
    log: &mut Journal,
    client: &mut HistoryClient,
    after: Position,
    upto: Position,
    stop: &dyn Fn() -> bool,
) -> Result<(), TransferError> {
    let mut frames = client.fetch_log(after, upto)?;
    let mut copied = 0_u64;
    while let Some(frame) = frames.next_frame()? {
        let number = wire::Frame::read(frame).map_or(0, |frame| frame.header().first_seq().0);
        if log.next() > number {
            // The local log already has this sequence number, and both logs agree up to the previous frame.
            // Keep an identical frame; otherwise truncate from here.
            let is_same = log.get(number).is_some_and(|own| own == frame);
            if is_same {
                continue;
            }
            let last = log.next() - 1;
            tracing::warn!(
                from = number,
                to = last,
                "log cut: these frames are not those that were committed"
            );
            log.truncate_after(number - 1)?;
        }
        log.append(frame)?;
        copied += 1;
        if copied.is_multiple_of(FRAMES_PER_CHECK) && stop() {
            break;
        }
    }
    Ok(())
}

/// Whether the log ends with the frame that `lockstep restore` appends: the start of an epoch without voters.
fn is_restored(log: &Journal) -> bool {
    let last = log.get(log.last_position().seq.0).and_then(|bytes| Frame::read(bytes).ok());
    last.is_some_and(
        |frame| matches!(frame.cluster_command(), Ok(ClusterCommand::EpochStart(start)) if { start.logger_count } == 0),
    )
}
