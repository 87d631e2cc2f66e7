//! Receives each publication exactly once and in order, across gateway failovers.

use crate::protocol::{Head, Kind, MessageReader};
use crate::{ClientCore, Error};
use std::collections::VecDeque;
use wire::Nanos;

/// Switch gateways after this much silence, which is four missed heartbeats.
const PATIENCE: Nanos = Nanos::SECOND;

/// A message that the service has published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publication {
    /// The publication's sequence number. Numbers start at 1. They have gaps only where the service has
    /// published to another caller, or more than [`MAX_BODY_BYTES`](crate::MAX_BODY_BYTES) at once.
    pub number: u64,
    /// The published bytes.
    pub body: Vec<u8>,
}

/// A position in the stream of publications. Store both fields, because a cluster that is restored from a
/// backup reuses publication numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cursor {
    /// The number of the next publication.
    pub next: u64,
    /// The log's chain hash at the publication before `next`. It is 0 if unknown.
    pub history: u64,
}

/// Tracks one client's subscription and buffers the publications received. It does no I/O.
#[derive(Debug, Default)]
pub struct Follower {
    /// The position after all received publications. When subscribing to new publications only, `end.next` is
    /// 0 until a gateway reports where the subscription starts.
    end: Cursor,
    /// `None` without a usable connection.
    reader: Option<MessageReader>,
    /// The publications and errors that the caller has not polled yet, each with the cursor before it.
    received: VecDeque<(Cursor, Result<Publication, Error>)>,
    unsent: Vec<u8>,
    heard_at: Nanos,
}

impl Follower {
    /// Subscribes from publication number `from`. With 0, the subscription starts at the first publication
    /// after connecting.
    #[must_use]
    pub fn new(from: u64) -> Self {
        Self::resume(Cursor { next: from, history: 0 })
    }

    /// Continues at the cursor of an earlier follower.
    #[must_use]
    pub fn resume(cursor: Cursor) -> Self {
        Self { end: cursor, ..Self::default() }
    }

    /// The position after the last publication that [`Follower::poll`] has returned.
    #[must_use]
    pub fn cursor(&self) -> Cursor {
        self.received.front().map_or(self.end, |(before, _)| *before)
    }

    /// Whether the publication number at which the subscription starts is known yet.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.end.next > 0
    }

    /// The next publication.
    pub fn poll(&mut self) -> Option<Result<Publication, Error>> {
        self.received.pop_front().map(|(_, received)| received)
    }
}

impl ClientCore for Follower {
    fn handle_connected(&mut self, now: Nanos) {
        (self.reader, self.heard_at) = (Some(MessageReader::default()), now);
        self.unsent.clear();
        Head::new(Kind::Follow, self.end.next).write(&self.end.history.to_le_bytes(), &mut self.unsent);
    }

    fn handle_disconnected(&mut self) {
        self.reader = None;
    }

    fn handle_refused(&mut self, reason: &str) {
        self.received.push_back((self.end, Err(Error::Refused(reason.to_owned()))));
    }

    fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        let Some(reader) = &mut self.reader else { return };
        self.heard_at = now;
        reader.extend(bytes);
        let error = loop {
            match reader.poll() {
                Ok(None) => return,
                Ok(Some((head, body))) => match head.kind {
                    Kind::LoggedOn => {}
                    Kind::Following if head.number >= self.end.next => {
                        self.end = Cursor { next: head.number, history: head.token };
                    }
                    Kind::Publication if head.number == self.end.next => {
                        let publication = Publication { number: head.number, body: body.to_vec() };
                        self.received.push_back((self.end, Ok(publication)));
                        self.end = Cursor { next: head.number + 1, history: head.token };
                    }
                    Kind::Error if head.number > 0 => break Error::HistoryLost(head.number - 1),
                    Kind::Error => break Error::Refused(String::from_utf8_lossy(body).into_owned()),
                    kind => {
                        break Error::Refused(format!(
                            "the gateway has sent {kind:?} {} instead of publication {}",
                            head.number, self.end.next
                        ));
                    }
                },
                Err(error) => break Error::Refused(error.to_string()),
            }
        };
        self.received.push_back((self.end, Err(error)));
        self.reader = None;
    }

    fn handle_time(&mut self, now: Nanos) -> bool {
        self.reader.is_none() || now.since(self.heard_at) >= PATIENCE
    }

    fn unsent(&mut self) -> &mut Vec<u8> {
        &mut self.unsent
    }
}
