//! Serves retransmit requests from a publisher's ring, a log, or any other store indexed by sequence number.
//!
//! The queue, each response and the work per cycle are all bounded, so lagging receivers cannot starve live
//! traffic. Dropping or truncating a response is safe because receivers retry.

use crate::batch::{
    BatchLimits, DEFAULT_MAX_DATAGRAM, DatagramBatch, Destination, MAX_BATCH_SEGMENTS, Transmit,
};
use crate::gap::DEFAULT_MAX_REQUEST;
use crate::mold::{BLOCK_HEADER_LEN, HEADER_LEN, RequestPacket};
use crate::session::SESSION_LEN;
use std::collections::VecDeque;
use std::net::SocketAddr;
use wire::MAX_FRAME_LEN;

/// The maximum number of datagrams sent in response to one request.
pub const MAX_DATAGRAMS_PER_REPAIR: usize = 64;
/// The maximum number of repair datagrams in one duty cycle, so that a burst of requests cannot starve live
/// traffic.
pub const MAX_REPAIR_DATAGRAMS_PER_CYCLE: usize = 128;
/// The maximum number of requests that are queued. Further ones are dropped; their receivers ask again.
pub const MAX_QUEUED_REQUESTS: usize = 64;

const LONGEST_FRAMES_PER_DATAGRAM: usize =
    (DEFAULT_MAX_DATAGRAM - HEADER_LEN) / (BLOCK_HEADER_LEN + MAX_FRAME_LEN);
const _: () = assert!(DEFAULT_MAX_REQUEST as usize <= MAX_DATAGRAMS_PER_REPAIR * LONGEST_FRAMES_PER_DATAGRAM);
// A response must have space for all fragments of the longest frame, so that it always completes at least one
// frame.
const _: () = assert!(crate::batch::MAX_FRAGMENTS <= MAX_DATAGRAMS_PER_REPAIR);
const _: () = assert!(MAX_DATAGRAMS_PER_REPAIR <= MAX_REPAIR_DATAGRAMS_PER_CYCLE);

/// Counters of a repair responder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct RepairStats {
    /// Requests received.
    pub requests: u64,
    /// Requests dropped because the queue was full.
    pub requests_shed: u64,
    /// Frames sent again.
    pub repaired_frames: u64,
    /// Requested frames that are no longer, or not yet, available.
    pub repair_missed: u64,
}

/// A request that is being answered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingAnswer {
    peer: SocketAddr,
    session: [u8; SESSION_LEN],
    next: u64,
    end: u64,
    datagrams_left: usize,
}

/// Serves retransmit requests without doing I/O. Responses use the session named in the request, so the
/// caller must check that `lookup` serves that session.
///
/// In each cycle, call [`RepairResponder::handle_request`] for each request received, then
/// [`RepairResponder::begin_cycle`], then [`RepairResponder::poll_transmit`] until it returns `None`. Keep
/// cycling until [`RepairResponder::is_idle`] is true.
#[derive(Clone, Debug)]
pub struct RepairResponder {
    limits: BatchLimits,
    queue: VecDeque<PendingAnswer>,
    batch: DatagramBatch,
    batch_to: Option<SocketAddr>,
    /// How many datagrams may still be sent in this cycle.
    budget: usize,
    stats: RepairStats,
}

impl RepairResponder {
    /// A responder whose datagrams have at most `max_datagram` bytes.
    ///
    /// # Panics
    /// If `max_datagram` is not 278 to 63,000.
    #[must_use]
    pub fn new(max_datagram: usize) -> Self {
        Self {
            limits: BatchLimits::new(max_datagram, MAX_BATCH_SEGMENTS),
            queue: VecDeque::with_capacity(MAX_QUEUED_REQUESTS),
            batch: DatagramBatch::new(),
            batch_to: None,
            budget: MAX_REPAIR_DATAGRAMS_PER_CYCLE,
            stats: RepairStats::default(),
        }
    }

    /// Queues a request. It is ignored as a retry if a queued request from the same peer already covers its
    /// range.
    pub fn handle_request(&mut self, peer: SocketAddr, request: &RequestPacket) {
        self.stats.requests += 1;
        let end = request.first.saturating_add(u64::from(request.count));
        let covered = |a: &PendingAnswer| {
            a.peer == peer && a.session == request.session && a.next <= request.first && end <= a.end
        };
        if self.queue.iter().any(covered) {
            return;
        }
        if self.queue.len() == MAX_QUEUED_REQUESTS {
            self.stats.requests_shed += 1;
            return;
        }
        self.queue.push_back(PendingAnswer {
            peer,
            session: request.session,
            next: request.first,
            end,
            datagrams_left: MAX_DATAGRAMS_PER_REPAIR,
        });
    }

    /// Renews the budget of [`MAX_REPAIR_DATAGRAMS_PER_CYCLE`] datagrams.
    pub fn begin_cycle(&mut self) {
        self.budget = MAX_REPAIR_DATAGRAMS_PER_CYCLE;
    }

    /// Whether all requests are answered.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.queue.is_empty() && !self.batch.pending
    }

    /// The counters.
    #[must_use]
    pub const fn stats(&self) -> RepairStats {
        self.stats
    }

    /// The next datagrams to send, with frames from `lookup`; `None` when all requests are answered or the
    /// cycle's budget is spent.
    pub fn poll_transmit<'f>(&mut self, lookup: impl Fn(u64) -> Option<&'f [u8]>) -> Option<Transmit<'_>> {
        if !self.batch.pending && !self.fill(lookup) {
            return None;
        }
        self.batch.pending = false;
        self.batch_to.map(|peer| self.batch.transmit(Destination::Peer(peer)))
    }

    /// Makes the next `poll_transmit` return the same batch again. Call it when the send would have blocked.
    pub fn requeue(&mut self) {
        self.batch.pending = true;
    }

    /// Limits a batch to this many datagrams.
    pub(crate) fn set_max_segments(&mut self, max_segments: usize) {
        self.limits = BatchLimits::new(self.limits.max_datagram, max_segments);
    }

    /// Fills the next batch of the first request that still has frames.
    fn fill<'f>(&mut self, lookup: impl Fn(u64) -> Option<&'f [u8]>) -> bool {
        while self.budget > 0
            && let Some(answer) = self.queue.front_mut()
        {
            while answer.next < answer.end && lookup(answer.next).is_none() {
                answer.next += 1;
                self.stats.repair_missed += 1;
            }
            let max_segments = self.limits.max_segments.min(answer.datagrams_left).min(self.budget);
            let limits = BatchLimits { max_segments, ..self.limits };
            let filled = self.batch.fill(&answer.session, answer.next, answer.end, limits, &lookup);
            self.stats.repaired_frames += filled.next - answer.next;
            self.batch_to = Some(answer.peer);
            self.budget -= filled.datagrams;
            answer.next = filled.next;
            answer.datagrams_left -= filled.datagrams;
            if answer.next == answer.end || answer.datagrams_left == 0 {
                self.queue.pop_front();
                self.batch.clear_fragments();
            }
            if filled.datagrams > 0 {
                return true;
            }
        }
        false
    }
}

impl PartialEq for RepairResponder {
    fn eq(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for RepairResponder {}

impl std::hash::Hash for RepairResponder {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.identity().hash(state);
    }
}

impl RepairResponder {
    /// The state that `Eq` and `Hash` compare: everything that affects future behaviour, which excludes the
    /// statistics.
    fn identity(&self) -> (BatchLimits, &VecDeque<PendingAnswer>, &DatagramBatch, Option<SocketAddr>, usize) {
        (self.limits, &self.queue, &self.batch, self.batch_to.filter(|_| self.batch.pending), self.budget)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mold::Packet;

    const SESSION: [u8; SESSION_LEN] = *b"DEMS000001";

    fn peer(port: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], port))
    }

    fn ask(first: u64, count: u16) -> RequestPacket {
        RequestPacket { session: SESSION, first, count }
    }

    /// All answers of one cycle: the peer's port, the first number, and one past the last.
    fn cycle<'f>(
        responder: &mut RepairResponder,
        lookup: impl Fn(u64) -> Option<&'f [u8]>,
    ) -> Vec<(u16, u64, u64)> {
        responder.begin_cycle();
        let mut sent = Vec::new();
        while let Some(transmit) = responder.poll_transmit(&lookup) {
            let Destination::Peer(peer) = transmit.to else { panic!("answers go to the requesting peer") };
            for datagram in transmit.datagrams() {
                let packet = Packet::parse(datagram).unwrap();
                sent.push((peer.port(), packet.first(), packet.first() + packet.blocks().count() as u64));
            }
        }
        sent
    }

    #[test]
    fn unavailable_frames_are_counted_and_the_others_are_sent() {
        let mut responder = RepairResponder::new(DEFAULT_MAX_DATAGRAM);
        responder.handle_request(peer(1), &ask(1, 10));
        let sent = cycle(&mut responder, |n| (n >= 4 && n != 8).then_some(&b"abc"[..]));
        assert_eq!(sent, [(1, 4, 8), (1, 9, 11)]);
        assert_eq!((responder.stats().repair_missed, responder.stats().repaired_frames), (4, 6));
        assert!(responder.is_idle());
    }

    #[test]
    fn a_request_is_answered_with_a_bounded_number_of_datagrams() {
        let mut responder = RepairResponder::new(DEFAULT_MAX_DATAGRAM);
        let frame = [0; MAX_FRAME_LEN];
        responder.handle_request(peer(1), &ask(1, 60_000));
        let sent = cycle(&mut responder, |_| Some(&frame[..]));
        assert_eq!(sent.len(), MAX_DATAGRAMS_PER_REPAIR);
        assert!(responder.is_idle());
    }

    #[test]
    fn a_burst_of_requests_is_spread_over_cycles_and_dropped_beyond_the_queue() {
        let mut responder = RepairResponder::new(DEFAULT_MAX_DATAGRAM);
        let frame = [0; MAX_FRAME_LEN];
        for port in 1..=70 {
            responder.handle_request(peer(port), &ask(1, DEFAULT_MAX_REQUEST));
        }
        assert_eq!(responder.stats().requests_shed, 6);
        let mut cycles = 0;
        while !responder.is_idle() {
            assert!(cycle(&mut responder, |_| Some(&frame[..])).len() <= MAX_REPAIR_DATAGRAMS_PER_CYCLE);
            cycles += 1;
        }
        assert_eq!(cycles, 64 * MAX_DATAGRAMS_PER_REPAIR / MAX_REPAIR_DATAGRAMS_PER_CYCLE);
    }

    #[test]
    fn a_request_that_is_being_answered_is_not_answered_twice() {
        let mut responder = RepairResponder::new(DEFAULT_MAX_DATAGRAM);
        responder.handle_request(peer(1), &ask(1, 10));
        responder.handle_request(peer(1), &ask(3, 4));
        responder.handle_request(peer(2), &ask(3, 4));
        assert_eq!(cycle(&mut responder, |_| Some(&b"x"[..])), [(1, 1, 11), (2, 3, 7)]);
    }

    #[test]
    fn a_batch_that_the_socket_refused_is_returned_again() {
        let mut responder = RepairResponder::new(DEFAULT_MAX_DATAGRAM);
        responder.handle_request(peer(1), &ask(1, 3));
        let once = responder.poll_transmit(|_| Some(&b"x"[..])).map(|t| t.bytes.to_vec());
        responder.requeue();
        assert!(!responder.is_idle());
        let again = responder.poll_transmit(|_| None).map(|t| t.bytes.to_vec());
        assert!(once.is_some() && once == again);
    }
}
