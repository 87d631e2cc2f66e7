//! Retries each request until it gets a reply or times out. A session allows only one request in flight, so
//! each concurrent request uses its own session.

use crate::protocol::{Head, Kind, MAX_BODY_BYTES, MAX_IN_FLIGHT, MessageReader, READS_LONG_REPLIES};
use crate::{ClientCore, Error};
use std::collections::VecDeque;
use wire::Nanos;

/// How often to check for timeouts and resend requests that a gateway rejected as `Busy`.
const RETRY_INTERVAL: Nanos = Nanos::from_millis(5);

/// Identifies a request within one client. Tickets count up from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

#[derive(Debug)]
struct Pending {
    ticket: Ticket,
    body: Vec<u8>,
    deadline: Nanos,
    /// How many copies of the request were sent and not rejected. While this is above zero, the request may
    /// have been executed.
    copies: u32,
    needs_retry: bool,
}

#[derive(Debug, Default)]
struct Slot {
    /// The session id, or 0 until the session is open.
    session: u64,
    number: u64,
    pending: Option<Pending>,
}

/// Tracks and retries one client's outstanding requests. It does no I/O.
#[derive(Debug, Default)]
pub struct Requester {
    /// The base session token: slot `i` uses `token + i`.
    token: u64,
    patience: Nanos,
    slots: Vec<Slot>,
    free: Vec<usize>,
    /// Requests that are waiting for a free slot.
    waiting: VecDeque<Pending>,
    finished: VecDeque<(Ticket, Result<Vec<u8>, Error>)>,
    tickets: u64,
    /// `None` without a usable connection.
    reader: Option<MessageReader>,
    unsent: Vec<u8>,
    /// When the current wait for a response other than `Busy` began. A request timing out does not reset
    /// this, so an unresponsive gateway is still detected.
    waits_since: Option<Nanos>,
    retry_at: Nanos,
}

impl Requester {
    /// Creates a requester that switches gateways after waiting `patience` without a response. `token` must
    /// be random.
    #[must_use]
    pub fn new(token: u64, patience: Nanos) -> Self {
        Self { token, patience, ..Self::default() }
    }

    /// Queues a request, which times out at `deadline`.
    pub fn submit(&mut self, now: Nanos, body: &[u8], deadline: Nanos) -> Ticket {
        let ticket = Ticket(self.tickets);
        self.tickets += 1;
        if body.len() > MAX_BODY_BYTES {
            self.finished.push_back((ticket, Err(Error::TooLarge(body.len()))));
            return ticket;
        }
        self.waits_since.get_or_insert(now);
        self.waiting.push_back(Pending {
            ticket,
            body: body.to_vec(),
            deadline,
            copies: 0,
            needs_retry: false,
        });
        if self.free.is_empty() && self.slots.len() < MAX_IN_FLIGHT {
            self.free.push(self.slots.len());
            self.slots.push(Slot::default());
        }
        if let Some(index) = self.free.pop() {
            self.start_next(index);
        }
        ticket
    }

    /// Returns the next finished request and its outcome.
    pub fn poll(&mut self) -> Option<(Ticket, Result<Vec<u8>, Error>)> {
        self.finished.pop_front()
    }

    /// Removes and returns the outcome for `ticket`, if that request has finished.
    pub fn take(&mut self, ticket: Ticket) -> Option<Result<Vec<u8>, Error>> {
        let at = self.finished.iter().rposition(|(other, _)| *other == ticket)?;
        self.finished.remove(at).map(|(_, outcome)| outcome)
    }

    /// Whether any request is still outstanding.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        self.free.len() < self.slots.len()
    }

    /// Closes this client's idle sessions, so that they do not push other clients' sessions out of the
    /// cluster's session table.
    pub fn close_sessions(&mut self) {
        for &index in &self.free {
            let session = std::mem::take(&mut self.slots[index].session);
            if session != 0 {
                Head::new(Kind::Close, 0)
                    .in_session(session, self.token.wrapping_add(index as u64))
                    .write(&[], &mut self.unsent);
            }
        }
    }

    fn start_next(&mut self, index: usize) {
        let Some(pending) = self.waiting.pop_front() else { return self.free.push(index) };
        let slot = &mut self.slots[index];
        (slot.number, slot.pending) = (slot.number + 1, Some(pending));
        self.send(index);
    }

    fn send(&mut self, index: usize) {
        let slot = &mut self.slots[index];
        let Some(pending) = slot.pending.as_mut().filter(|_| self.reader.is_some()) else { return };
        let (kind, body) = if slot.session == 0 {
            (Kind::Open, READS_LONG_REPLIES)
        } else {
            (Kind::Request, &pending.body[..])
        };
        Head::new(kind, slot.number)
            .in_session(slot.session, self.token.wrapping_add(index as u64))
            .write(body, &mut self.unsent);
        pending.copies += u32::from(kind == Kind::Request);
        pending.needs_retry = false;
    }

    fn finish(&mut self, index: usize, outcome: Result<Vec<u8>, Error>) {
        if let Some(pending) = self.slots[index].pending.take() {
            self.finished.push_back((pending.ticket, outcome));
            self.start_next(index);
        }
    }

    fn handle_message(&mut self, head: Head, payload: Vec<u8>) {
        if head.kind == Kind::Error {
            self.handle_disconnected();
            return self.handle_refused(&String::from_utf8_lossy(&payload));
        }
        let index = usize::try_from(head.token.wrapping_sub(self.token)).unwrap_or(usize::MAX);
        let Some(slot) = self.slots.get_mut(index) else { return };
        if head.kind == Kind::Opened && slot.session == 0 {
            slot.session = head.session;
            return self.send(index);
        }
        let is_current = (head.session, head.number) == (slot.session, slot.number);
        let Some(pending) = slot.pending.as_mut().filter(|_| is_current) else { return };
        match head.kind {
            Kind::Reply => self.finish(index, Ok(payload)),
            Kind::Failed => self.finish(index, Err(Error::Panicked)),
            Kind::Busy => (pending.copies, pending.needs_retry) = (pending.copies.saturating_sub(1), true),
            Kind::Expired if !payload.is_empty() => self.finish(index, Err(Error::ReplyLost)),
            Kind::Expired => {
                (slot.session, pending.copies) = (0, pending.copies.saturating_sub(1));
                // An earlier copy may have been executed before the session was evicted.
                if pending.copies > 0 { self.finish(index, Err(Error::Unknown)) } else { self.send(index) }
            }
            _ => {}
        }
    }

    fn retry(&mut self, now: Nanos) {
        self.waiting.retain(|pending| {
            if now >= pending.deadline {
                self.finished.push_back((pending.ticket, Err(Error::Unavailable)));
            }
            now < pending.deadline
        });
        for index in 0..self.slots.len() {
            let Some(pending) = &self.slots[index].pending else { continue };
            if now >= pending.deadline {
                self.finish(index, Err(if pending.copies > 0 { Error::Unknown } else { Error::Unavailable }));
            } else if pending.needs_retry {
                self.send(index);
            }
        }
    }
}

impl ClientCore for Requester {
    fn handle_connected(&mut self, now: Nanos) {
        (self.reader, self.waits_since) = (Some(MessageReader::default()), self.is_waiting().then_some(now));
        self.unsent.clear();
        (0..self.slots.len()).for_each(|index| self.send(index));
    }

    fn handle_disconnected(&mut self) {
        self.reader = None;
    }

    fn handle_refused(&mut self, reason: &str) {
        let refused = || Err(Error::Refused(format!("not executed: {reason}")));
        self.finished.extend(self.waiting.drain(..).map(|pending| (pending.ticket, refused())));
        // Fail only the requests that cannot have been executed. Keep retrying the others, since another
        // gateway may yet return their replies.
        for index in 0..self.slots.len() {
            if self.slots[index].pending.as_ref().is_some_and(|pending| pending.copies == 0) {
                self.finish(index, refused());
            }
        }
    }

    fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        self.reader.iter_mut().for_each(|reader| reader.extend(bytes));
        while let Some(message) = self.reader.as_mut().and_then(|reader| reader.poll().transpose()) {
            let Ok((head, payload)) = message else { return self.handle_disconnected() };
            let payload = payload.to_vec();
            self.handle_message(head, payload);
            if head.kind != Kind::Busy {
                self.waits_since = self.is_waiting().then_some(now);
            }
        }
        // Restart the gateway timeout while a reply is partly received. On a slow link, a long reply can take
        // longer than `patience` to arrive.
        if self.reader.as_ref().is_some_and(MessageReader::is_within_payload) {
            self.waits_since = self.waits_since.and(Some(now));
        }
    }

    fn handle_time(&mut self, now: Nanos) -> bool {
        if now >= self.retry_at {
            self.retry_at = now.saturating_add(RETRY_INTERVAL);
            self.retry(now);
        }
        self.reader.is_none() || self.waits_since.is_some_and(|since| now.since(since) >= self.patience)
    }

    fn unsent(&mut self) -> &mut Vec<u8> {
        &mut self.unsent
    }
}
