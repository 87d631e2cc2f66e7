//! Reads committed events from the loggers' journals and applies them to a view.

use crate::surveyor::Surveyor;
use archive::{ClientError, Contradiction, EventStream, Evidence, HistoryClient};
use exchange_messages::ExchangeEvent;
use exchange_messages::event::compact::CompactTransfers;
use node::Configuration;
use seal::Peer;
use serde::{Deserialize, Serialize};
use std::error::Error;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;
use wire::{Epoch, Event, FrameError, MAX_MESSAGE_LEN, Outbound, Position, prelude};

/// The timeout for connecting to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The pause after all loggers have failed.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Warn the first time that all loggers fail, and then once per this many failed rounds.
const ROUNDS_PER_WARNING: u32 = 100;
/// Events are aligned to this number of bytes, as in the journal.
const EVENT_ALIGNMENT: usize = 8;
/// The size limits for a piece, the chunk in which a logger sends events. The logger uses the smaller limit
/// after a piece that was at most half full.
const MAX_PIECE_LENS: [usize; 2] = [1 << 20, 16 << 10];

/// State that is derived from the committed events.
pub trait View {
    /// Why an event cannot be applied.
    type Error: Error + Send + Sync + 'static;

    /// Applies the next event.
    ///
    /// # Errors
    /// The event contradicts earlier ones. This is fatal: the follower stops and does not retry the event.
    fn handle(&mut self, event: &Event<'_>) -> Result<(), Self::Error>;

    /// Whether the view handles [compact events](exchange_messages::event::compact) itself. If not, the follower expands
    /// them into [parts](Event::try_for_each_part): one `MoneyTransferred` per transfer, all with the same
    /// event number.
    fn reads_compact_events(&self) -> bool {
        false
    }
}

/// The result of a poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Received {
    /// This many events were applied. More may be waiting.
    Events(u64),
    /// No event arrived for some tens of milliseconds, so the view has caught up with the logger.
    Quiet,
    /// No logger is reachable at the moment. The next poll tries again.
    Nobody,
}

/// A fatal error that stops a follower.
#[derive(Debug, thiserror::Error)]
pub enum FollowError<E: Error + 'static> {
    /// The exchange's history has diverged from the events that this follower applied.
    #[error(
        "the exchange does not know {known}, up to which this follower has applied all events: {logger} has frame {found} in \
         its place. Committed frames were given up by `lockstep recover` or a restore, or the log is \
         another cluster's: set this follower's data aside and start it again, so that it starts from the beginning"
    )]
    Lost {
        /// The last applied event.
        known: EventPosition,
        /// The originating command of the logger's event with the same number. If the logger has fewer events,
        /// the command with which its history ends.
        found: wire::Position,
        /// The logger that sent the conflicting event.
        logger: SocketAddr,
    },
    /// No logger has the next event any more.
    #[error(
        "event {next} is needed next, and no logger has it any more, archives included: the first one left is {first}. Bring an \
         archive back (docs/internals/log.md), or set this follower's data aside and restart it"
    )]
    Gone {
        /// The next event.
        next: Outbound,
        /// The oldest event that any logger still has.
        first: Outbound,
    },
    /// The view returned an error.
    #[error("event {} cannot be applied", at.outbound)]
    View {
        /// The event.
        at: EventPosition,
        /// The error.
        source: E,
    },
}

/// Streams committed events from one logger at a time, failing over to the next after an error.
#[derive(Debug)]
pub struct Follower {
    loggers: Vec<Peer>,
    /// The index of the connected logger, or of the next one to try.
    next_logger: usize,
    position: EventPosition,
    events: Option<EventStream>,
    /// Whether this connection's history is known to match ours. Each connection starts by re-reading the
    /// last applied event and comparing its position.
    is_verified: bool,
    surveyor: Surveyor,
    /// The epoch in which the survey admitted the connected logger.
    admitted_in: Epoch,
    /// The value of `admitted_in` for the last connection that was verified.
    verified_in: Epoch,
    /// The number of consecutive failed connection attempts.
    failures: u32,
    /// How many loggers, in the current pass over all of them, have said that they already deleted the next
    /// event needed. Also holds the oldest event that any of them still has.
    gone: (usize, Outbound),
    end: JournalEnd,
}

impl Follower {
    /// Creates a follower that resumes after `position`. It reads none of `loggers` that is behind another one,
    /// but needs no majority, so it can read what is left of a cluster. If it reaches only a logger that an
    /// operator has given up, it reads that one's history; [`Follower::of_cluster`] does not.
    ///
    /// # Panics
    /// If `loggers` is empty.
    #[must_use]
    pub fn new(loggers: Vec<Peer>, position: EventPosition) -> Self {
        assert!(!loggers.is_empty(), "a cluster has loggers");
        Self {
            surveyor: Surveyor::new(&loggers, Evidence::NoLaterEpoch),
            admitted_in: Epoch(0),
            verified_in: Epoch(0),
            loggers,
            next_logger: 0,
            position,
            events: None,
            is_verified: false,
            failures: 0,
            gone: (0, Outbound(u64::MAX)),
            end: JournalEnd::default(),
        }
    }

    /// Creates a follower that resumes after `position`, and reads only while a majority of the voting loggers
    /// answers.
    #[must_use]
    pub fn of_cluster(configuration: &Configuration, position: EventPosition) -> Self {
        let mut follower = Self::new(configuration.event_peers(), position);
        follower.require_majority(configuration);
        follower
    }

    /// Makes the follower ask all loggers of the cluster, and not only those that it reads.
    pub(crate) fn require_majority(&mut self, configuration: &Configuration) {
        let loggers = [configuration.loggers(), self.loggers.clone()].concat();
        (self.surveyor, self.events) = (Surveyor::new(&loggers, Evidence::Majority), None);
    }

    /// Creates the follower for a cluster node. The node id selects the first logger, which spreads the load.
    #[must_use]
    pub fn of_node(started: &node::Started, position: EventPosition) -> Self {
        Self::of_cluster(&started.description, position).beginning_with(started.node.id.0.into())
    }

    /// Selects the logger to try first, so that followers do not all use the same one.
    #[must_use]
    pub fn beginning_with(mut self, logger: usize) -> Self {
        self.next_logger = logger % self.loggers.len();
        self
    }

    /// The last applied event.
    #[must_use]
    pub fn position(&self) -> EventPosition {
        self.position
    }

    /// Whether the follower has applied all of the connected logger's events. Use this to detect catching up
    /// under steady load, when [`Received::Quiet`] is never returned.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.end.is_reached()
    }

    /// Whether the follower has more events than the cluster, and no logger can prove yet that they were
    /// given up. With such proof, [`Follower::receive`] returns [`FollowError::Lost`].
    #[must_use]
    pub fn is_ahead(&self) -> bool {
        self.surveyor.is_ahead()
    }

    /// Whether the last logger that the follower connected to has its last event.
    #[must_use]
    pub fn is_verified(&self) -> bool {
        self.is_verified
    }

    pub(crate) fn surveyor(&self) -> &Surveyor {
        &self.surveyor
    }

    /// Switches to the next logger. Call this when the current one lags behind the others.
    pub fn change_logger(&mut self) {
        if let Some(events) = &self.events {
            tracing::info!(logger = %seal::names::display(events.peer()), at = %self.position.outbound, "this logger is behind the others: following another one");
            self.disconnect();
        }
    }

    /// Waits for the next events and applies them to `view`. Returns within a few hundred milliseconds unless
    /// a logger hangs.
    ///
    /// # Errors
    /// Every error is fatal. Transient failures are not errors, and are retried by the next call.
    pub fn receive<V: View>(&mut self, view: &mut V) -> Result<Received, FollowError<V::Error>> {
        // Report the previous call's progress only now, when the caller has applied any events that it buffered.
        self.surveyor.handle_applied(self.position, self.verified_in);
        if self.events.is_none() {
            self.connect()?;
        }
        if (self.events.is_none() || !self.is_verified)
            && let Some(Contradiction { logger, found }) = self.surveyor.contradiction()
        {
            return Err(FollowError::Lost { known: self.position, found, logger });
        }
        let received = self.receive_piece(view)?;
        if self.events.is_some() && self.is_verified {
            self.verified_in = self.admitted_in;
        }
        Ok(received)
    }

    fn receive_piece<V: View>(&mut self, view: &mut V) -> Result<Received, FollowError<V::Error>> {
        let Self { events: Some(events), position, is_verified, surveyor, .. } = self else {
            return Ok(Received::Nobody);
        };
        let logger = events.peer();
        let mut rest = match events.next_piece() {
            Ok(piece) if surveyor.keeps_source() => piece,
            Ok(_) => {
                self.change_logger();
                return Ok(Received::Nobody);
            }
            Err(error) => {
                tracing::info!(%error, at = %position.outbound, "looking for another logger to follow");
                self.disconnect();
                return Ok(Received::Nobody);
            }
        };
        self.end.handle_piece(rest.len());
        if rest.is_empty() {
            return Ok(Received::Quiet);
        }
        let before = position.outbound.0;
        while !rest.is_empty() {
            let (event, behind) = match split_first(rest) {
                Ok(first) => first,
                Err(fault) => {
                    // Reconnect and request the event again. Another logger may have an intact copy, or this
                    // one may send it intact next time.
                    tracing::warn!(logger = %seal::names::display(logger), behind = %position.outbound, %fault, "a received event is damaged; requesting it again");
                    events.report_damage(position.outbound.next());
                    self.disconnect();
                    return Ok(Received::Nobody);
                }
            };
            let found = EventPosition::of(&event);
            if !*is_verified {
                let lost = FollowError::Lost { known: *position, found: found.cause, logger };
                let remaining = position.remaining_parts_of(&event).ok_or(lost)?;
                event.try_for_each_part(|part| {
                    if part.header().remaining_parts() < remaining {
                        apply(view, part, position)
                    } else {
                        Ok(())
                    }
                })?;
            } else {
                assert!(found.outbound == position.outbound.next(), "loggers send events without gaps");
                if view.reads_compact_events() {
                    apply(view, &event, position)?;
                } else {
                    event.try_for_each_part(|part| apply(view, part, position))?;
                }
            }
            *is_verified = true;
            rest = behind;
        }
        Ok(Received::Events(position.outbound.0 - before))
    }

    /// Tries to connect to the next logger, and backs off once all loggers have failed.
    fn connect<E: Error>(&mut self) -> Result<(), FollowError<E>> {
        let logger = self.loggers[self.next_logger];
        let error = match self.open(logger) {
            Ok(events) => {
                tracing::info!(%logger, behind = %self.position.outbound, "following the events");
                self.events = Some(events);
                self.is_verified = self.position.outbound.0 == 0;
                (self.failures, self.gone) = (0, (0, Outbound(u64::MAX)));
                return Ok(());
            }
            Err(error) => error,
        };
        if let ConnectError::Client(ClientError::EventsBegin { first, .. }) = error {
            self.gone = (self.gone.0 + 1, self.gone.1.min(first));
            if self.gone.0 == self.loggers.len() {
                return Err(FollowError::Gone { next: self.position.outbound.next(), first: self.gone.1 });
            }
        }
        self.disconnect();
        self.failures += 1;
        let loggers = u32::try_from(self.loggers.len()).expect("a few");
        if self.failures.is_multiple_of(loggers) {
            let rounds = self.failures / loggers;
            if rounds % ROUNDS_PER_WARNING == 1 {
                tracing::warn!(%error, behind = %self.position.outbound, "no logger sends events at the moment; trying again");
            }
            self.gone = (0, Outbound(u64::MAX));
            std::thread::park_timeout(RETRY_PAUSE);
        }
        Ok(())
    }

    /// Requests a logger's events from the last applied one on, if the survey admits that logger.
    fn open(&mut self, logger: Peer) -> Result<EventStream, ConnectError> {
        let admitted = self.surveyor.admit(logger.address);
        self.admitted_in = admitted.map_err(|objection| ConnectError::NotAdmitted(logger, objection))?;
        let client = HistoryClient::connect(logger, CONNECT_TIMEOUT)?;
        self.surveyor.set_source(Some((logger.address, self.admitted_in, client.hangup()?)));
        Ok(client.follow_events(Outbound(self.position.outbound.0.max(1)))?)
    }

    fn disconnect(&mut self) {
        self.surveyor.set_source(None);
        self.events = None;
        self.end = JournalEnd::default();
        self.next_logger = (self.next_logger + 1) % self.loggers.len();
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        // The survey holds a copy of the connection, and a node's `Progress` may keep the survey alive.
        self.surveyor.set_source(None);
    }
}

/// Why a follower has not connected to a logger.
#[derive(Debug, thiserror::Error)]
enum ConnectError {
    #[error("{0} is not read: {1}")]
    NotAdmitted(Peer, archive::Objection),
    #[error(transparent)]
    Client(#[from] ClientError),
}

fn apply<V: View>(
    view: &mut V,
    event: &Event<'_>,
    position: &mut EventPosition,
) -> Result<(), FollowError<V::Error>> {
    let at = EventPosition::of(event);
    view.handle(event).map_err(|source| FollowError::View { at, source })?;
    *position = at;
    Ok(())
}

/// Infers whether the follower has read to the end of a logger's journal. A logger sends events in chunks of
/// limited size, called pieces, and fills each piece as long as it has more events.
#[derive(Clone, Copy, Debug, Default)]
struct JournalEnd {
    /// Whether the last chunk of events from the logger was at most half full. If so, the logger applies the
    /// smaller of its two size limits to the next chunk.
    is_short: bool,
    /// How many chunks of events have arrived with space to spare since the last one that filled the larger
    /// size limit. Two such chunks indicate the end of the journal. A single one may only mean that the
    /// logger reached the end of one of its files.
    unfilled: u32,
}

impl JournalEnd {
    fn handle_piece(&mut self, length: usize) {
        if length == 0 {
            // The logger sends an empty chunk to say explicitly that it has no more events.
            self.unfilled = 2;
            return;
        }
        let longest = MAX_PIECE_LENS[usize::from(self.is_short)];
        if length + MAX_MESSAGE_LEN <= longest {
            self.unfilled = self.unfilled.saturating_add(1);
        } else if !self.is_short {
            self.unfilled = 0;
        }
        self.is_short = length <= longest / 2;
    }

    fn is_reached(self) -> bool {
        self.unfilled >= 2
    }
}

/// Validates the first event in `bytes`, and returns it with the remaining bytes.
fn split_first(bytes: &[u8]) -> Result<(Event<'_>, &[u8]), FrameError> {
    let length = usize::from(prelude::peek(bytes)?.length);
    let cut = FrameError::Truncated { have: bytes.len(), need: length };
    let (event, _) = bytes.split_at_checked(length).ok_or(cut)?;
    let behind = bytes.get(length.next_multiple_of(EVENT_ALIGNMENT)..).unwrap_or_default();
    Ok((Event::read(event)?, behind))
}

/// A position in the event stream: an event's number and its originating command. The number alone could not
/// distinguish two diverged histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EventPosition {
    /// The event's number; 0 before the first event.
    pub outbound: Outbound,
    /// The log position of the command that produced the event.
    pub cause: Position,
}

impl EventPosition {
    /// Returns the position of an event.
    ///
    /// A compact event holds several transfers, and may be applied as one part per transfer, all with the
    /// same event number. To give each part its own position, the number of parts still to come is XORed into
    /// the position's hash. A program can then resume between two parts, and this type, whose layout is
    /// stored, needs no extra field.
    #[must_use]
    pub fn of(event: &Event<'_>) -> Self {
        let (header, mut cause) = (event.header(), event.cause());
        cause.chain.0 ^= u64::from(header.remaining_parts());
        Self { outbound: header.outbound, cause }
    }

    /// Returns how many parts of `event` have yet to be applied at this position. Only a compact event has
    /// several parts, one per transfer. Returns `None` if the position does not belong to `event`.
    fn remaining_parts_of(mut self, event: &Event<'_>) -> Option<u8> {
        let whole = Self::of(event);
        let remaining = std::mem::replace(&mut self.cause.chain, whole.cause.chain).0 ^ whole.cause.chain.0;
        let parts = event.compact_transfers().map_or(1, CompactTransfers::count);
        u8::try_from(remaining).ok().filter(|remaining| *remaining < parts && self == whole)
    }
}

persist::persist!(EventPosition { outbound, cause });

impl Default for EventPosition {
    /// The position before the first event.
    fn default() -> Self {
        Self { outbound: Outbound(0), cause: Position::GENESIS }
    }
}

impl fmt::Display for EventPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "event {} (of frame {})", self.outbound, self.cause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_the_journal_is_detected_under_steady_flow_but_not_at_each_file() {
        let [long, short] = MAX_PIECE_LENS;
        let mut end = JournalEnd::default();
        let mut reaches = |lengths: &[usize]| {
            lengths.iter().for_each(|length| end.handle_piece(*length));
            end.is_reached()
        };
        assert!(!reaches(&[long, long - 40, long]));
        // The last piece of a file is followed by a small piece of the next one, and then by long ones.
        assert!(!reaches(&[3_000]));
        assert!(!reaches(&[short - 40]));
        assert!(!reaches(&[long]));
        // The journal grows between two pieces.
        assert!(reaches(&[12_000, 6_000, 12_000]));
        assert!(!reaches(&[long]));
        assert!(!reaches(&[long - 5_000, long - 5_000]), "the next event may be a long one");
        assert!(reaches(&[24_000, short - 8, 24_000]));
        assert!(!reaches(&[short - 8, long - 8]));
        assert!(reaches(&[0]), "an empty piece means that there are no more events");
    }
}
