//! Reads committed events from the loggers' journals and applies them to a view.

use archive::{ClientError, EventStream, HistoryClient};
use seal::Peer;
use serde::{Deserialize, Serialize};
use std::error::Error;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;
use wire::event::compact::CompactTransfers;
use wire::{Event, FrameError, MAX_MESSAGE_LEN, Outbound, Position, prelude};

/// The time to connect to a logger.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The pause after all loggers have failed.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// A warning is logged after the first failed round, and then after each so many.
const ROUNDS_PER_WARNING: u32 = 100;
/// Events are aligned to this number of bytes, as in the journal.
const EVENT_ALIGNMENT: usize = 8;
/// The longest pieces that a logger sends. The second applies after a piece that filled no more than half of the first.
const MAX_PIECE_LENS: [usize; 2] = [1 << 20, 16 << 10];

/// A state that is a function of the committed events.
pub trait View {
    /// Why an event cannot be applied.
    type Error: Error + Send + Sync + 'static;

    /// Applies the next event.
    ///
    /// # Errors
    /// The event contradicts the earlier ones. The follower ends; it does not request the event again.
    fn handle(&mut self, event: &Event<'_>) -> Result<(), Self::Error>;

    /// Whether it takes [compact events](wire::event::compact) as they are. Otherwise it gets their
    /// [parts](Event::try_for_each_part): a `MoneyTransferred` for each transfer, all with the same number.
    fn reads_compact_events(&self) -> bool {
        false
    }
}

/// The result of a poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Received {
    /// Events of this number were applied. There may be more.
    Events(u64),
    /// There was no event for some hundredths of a second: the view is complete.
    Quiet,
    /// No logger is reachable at the moment. The next poll tries again.
    Nobody,
}

/// Why a follower must end.
#[derive(Debug, thiserror::Error)]
pub enum FollowError<E: Error + 'static> {
    /// The exchange has another history than the followed one.
    #[error(
        "the exchange does not know {known}, up to which this follower has applied all events: {logger} has another event of \
         that number (of frame {found}). Committed frames were given up after a power cut (`lockstep recover`), or the log is \
         another cluster's: set this follower's data aside and start it again, so that it starts from the beginning"
    )]
    Lost {
        /// The last applied event.
        known: EventPosition,
        /// The cause of the exchange's event of that number.
        found: wire::Position,
        /// The logger that sent it.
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
        /// The first event of any logger.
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

/// Follows the exchange, by any reachable logger.
#[derive(Debug)]
pub struct Follower {
    loggers: Vec<Peer>,
    /// The index of the followed logger, or of the next one.
    next_logger: usize,
    position: EventPosition,
    events: Option<EventStream>,
    /// Whether this connection's first event, which is the last applied one, has shown that the histories are equal.
    is_verified: bool,
    /// The number of failed loggers in a row.
    failures: u32,
    /// The number of loggers that do not have the next event any more, and the first event of any of them.
    gone: (usize, Outbound),
    end: JournalEnd,
}

impl Follower {
    /// A follower that has applied all events up to this one.
    ///
    /// # Panics
    /// There is no logger.
    #[must_use]
    pub fn new(loggers: Vec<Peer>, position: EventPosition) -> Self {
        assert!(!loggers.is_empty(), "a cluster has loggers");
        Self {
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

    /// The follower of a node. Nodes begin with different loggers.
    #[must_use]
    pub fn of_node(started: &node::Started, position: EventPosition) -> Self {
        Self::new(started.description.event_peers(), position).beginning_with(started.node.id.0.into())
    }

    /// Begins with another logger, so that several followers do not all use one.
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

    /// The former name of [`Follower::position`].
    #[deprecated(note = "renamed to `position`")]
    #[must_use]
    pub fn place(&self) -> EventPosition {
        self.position
    }

    /// Whether all events of the logger were applied. Under steady flow [`Received::Quiet`] is never returned, and this
    /// shows that the follower has caught up.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.end.is_reached()
    }

    /// Changes to the next logger, since this one is behind the others.
    pub fn change_logger(&mut self) {
        if let Some(events) = &self.events {
            tracing::info!(logger = %seal::names::display(events.peer()), at = %self.position.outbound, "this logger is behind the others: following another one");
            self.disconnect();
        }
    }

    /// Waits for the next events and applies them. It returns after some tenths of a second at the latest, unless a logger
    /// does not answer.
    ///
    /// # Errors
    /// The follower must end. Temporary errors are tried again.
    pub fn receive<V: View>(&mut self, view: &mut V) -> Result<Received, FollowError<V::Error>> {
        if self.events.is_none() {
            self.connect()?;
        }
        let Self { events: Some(events), position, is_verified, .. } = self else {
            return Ok(Received::Nobody);
        };
        let logger = events.peer();
        let mut rest = match events.next_piece() {
            Ok(piece) => piece,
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
                    // Another logger has the event without damage, or this one sends it without damage the next time.
                    tracing::warn!(logger = %seal::names::display(logger), behind = %position.outbound, %fault, "a received event is damaged; requesting it again");
                    events.report_damage(position.outbound.next());
                    self.disconnect();
                    return Ok(Received::Nobody);
                }
            };
            let found = EventPosition::of(&event);
            if !*is_verified && position.outbound.0 > 0 {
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

    /// The former name of [`Follower::receive`].
    ///
    /// # Errors
    /// As of [`Follower::receive`].
    #[deprecated(note = "renamed to `receive`")]
    pub fn hear<V: View>(&mut self, view: &mut V) -> Result<Received, FollowError<V::Error>> {
        self.receive(view)
    }

    /// Connects to the next logger. After a failure of all loggers it pauses.
    fn connect<E: Error>(&mut self) -> Result<(), FollowError<E>> {
        let logger = self.loggers[self.next_logger];
        let from = Outbound(self.position.outbound.0.max(1));
        let error = match HistoryClient::connect(logger, CONNECT_TIMEOUT)
            .and_then(|client| client.follow_events(from))
        {
            Ok(events) => {
                tracing::info!(%logger, behind = %self.position.outbound, "following the events");
                self.events = Some(events);
                (self.is_verified, self.failures, self.gone) = (false, 0, (0, Outbound(u64::MAX)));
                return Ok(());
            }
            Err(error) => error,
        };
        if let ClientError::EventsBegin { first, .. } = error {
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

    fn disconnect(&mut self) {
        self.events = None;
        self.end = JournalEnd::default();
        self.next_logger = (self.next_logger + 1) % self.loggers.len();
    }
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

/// Detects from the lengths of the pieces whether a logger has sent all events of its journal.
#[derive(Clone, Copy, Debug, Default)]
struct JournalEnd {
    /// Whether the last piece filled no more than half of the longest one, so the next one is short.
    is_short: bool,
    /// The number of pieces with room for another event since the last full one. A single one can be the end of a file.
    unfilled: u32,
}

impl JournalEnd {
    fn handle_piece(&mut self, length: usize) {
        if length == 0 {
            // An empty piece means that there is no event.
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

/// The first event, checked, and the remaining bytes.
pub(crate) fn split_first(bytes: &[u8]) -> Result<(Event<'_>, &[u8]), FrameError> {
    let length = usize::from(prelude::peek(bytes)?.length);
    let cut = FrameError::Truncated { have: bytes.len(), need: length };
    let (event, _) = bytes.split_at_checked(length).ok_or(cut)?;
    let behind = bytes.get(length.next_multiple_of(EVENT_ALIGNMENT)..).unwrap_or_default();
    Ok((Event::read(event)?, behind))
}

/// An event's number and its cause. The number alone would not distinguish two histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EventPosition {
    /// The event's number; 0 before the first event.
    pub outbound: Outbound,
    /// The position of the frame that caused it.
    pub cause: Position,
}

impl EventPosition {
    /// The position of an event. That of a part of a compact event has the number of the remaining parts in its chain, by XOR: a program
    /// that stores a position with each event then continues with the next part, in the released layout.
    #[must_use]
    pub fn of(event: &Event<'_>) -> Self {
        let (header, mut cause) = (event.header(), event.cause());
        cause.chain.0 ^= u64::from(header.remaining_parts());
        Self { outbound: header.outbound, cause }
    }

    /// How many parts of this event come after the position; `None` if it is not one of this event.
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
