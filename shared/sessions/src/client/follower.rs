//! Receives each publication exactly once and in order, across gateway failovers.

use super::{ClientCore, Error};
use crate::protocol::{Head, Kind, MessageReader};
use std::collections::VecDeque;
use wire::Nanos;

/// Switch gateways after this much silence, which is four missed heartbeats.
const PATIENCE: Nanos = Nanos::SECOND;

/// A message that the service has published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publication {
    /// The publication's sequence number. Numbers start at 1 and have no gaps.
    pub number: u64,
    /// The published bytes.
    pub body: Vec<u8>,
}

/// The state of one subscription to a service's publications. It does no I/O.
#[derive(Debug, Default)]
pub struct Follower {
    /// The next expected publication number, or 0 until a gateway has reported where to start.
    next: u64,
    /// `None` without a usable connection.
    reader: Option<MessageReader>,
    received: VecDeque<Result<Publication, Error>>,
    unsent: Vec<u8>,
    heard_at: Nanos,
}

impl Follower {
    /// Subscribes from publication number `from`. With 0, the subscription starts at the first publication
    /// after connecting.
    #[must_use]
    pub fn new(from: u64) -> Self {
        Self { next: from, ..Self::default() }
    }

    /// Whether the publication number at which the subscription starts is known yet.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.next > 0
    }

    /// The next publication.
    pub fn poll(&mut self) -> Option<Result<Publication, Error>> {
        self.received.pop_front()
    }
}

impl ClientCore for Follower {
    fn handle_connected(&mut self, now: Nanos) {
        (self.reader, self.heard_at) = (Some(MessageReader::default()), now);
        self.unsent.clear();
        Head::new(Kind::Follow, self.next).write(&[], &mut self.unsent);
    }

    fn handle_disconnected(&mut self) {
        self.reader = None;
    }

    fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        let Some(reader) = &mut self.reader else { return };
        self.heard_at = now;
        reader.extend(bytes);
        let error = loop {
            match reader.poll() {
                Ok(None) => return,
                Ok(Some((head, body))) => match head.kind {
                    Kind::Following if self.next == 0 || self.next == head.number => self.next = head.number,
                    Kind::Publication if head.number == self.next => {
                        self.received.push_back(Ok(Publication { number: self.next, body: body.to_vec() }));
                        self.next += 1;
                    }
                    Kind::Error => break String::from_utf8_lossy(body).into_owned(),
                    kind => {
                        break format!(
                            "the gateway has sent {kind:?} {} instead of publication {}",
                            head.number, self.next
                        );
                    }
                },
                Err(error) => break error.to_string(),
            }
        };
        self.received.push_back(Err(Error::Refused(error)));
        self.reader = None;
    }

    fn handle_time(&mut self, now: Nanos) -> bool {
        self.reader.is_none() || now.since(self.heard_at) >= PATIENCE
    }

    fn unsent(&mut self) -> &mut Vec<u8> {
        &mut self.unsent
    }
}
