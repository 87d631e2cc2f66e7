//! The sans-I/O MoldUDP64 publisher. It numbers frames, retains the newest in a ring for retransmission, and
//! fills datagrams with them.
//!
//! The publisher never waits for receivers, so a slow one cannot stall the stream. Live frames take priority
//! over retransmissions. When idle, it sends heartbeats with the next sequence number, so that receivers
//! notice if the last frames were lost.

use crate::batch::{
    BatchLimits, DEFAULT_MAX_DATAGRAM, DatagramBatch, DatagramForm, Destination, MAX_BATCH_SEGMENTS, Transmit,
};
use crate::buffers::FrameRing;
use crate::mold::{END_OF_SESSION, MAX_COUNT, RequestPacket};
use crate::repair::{RepairResponder, RepairStats};
use crate::session::{SESSION_LEN, Session, StreamKind};
use std::net::SocketAddr;
use wire::Nanos;

/// The frames published in one duty cycle count as a burst only if they fill more than `1 / BURST_PARTS` of
/// the retransmission ring. A burst is retained even if it overflows the ring.
const BURST_PARTS: u64 = 8;
/// Publishing up to this many frames in one duty cycle does not count as a burst, unless they overflow the
/// whole retransmission ring.
const ORDINARY_CYCLE: u64 = 1_024;
/// How many of the frames published after a burst are retained along with it, in multiples of the ring's
/// size. A receiver that is still recovering the burst drops these later frames, and will request them too.
const RINGS_BEHIND_BURST: u64 = 8;
/// How long frames evicted from the ring are retained after the last burst, or after the last request for one
/// of them.
const KEEP_BURST_FOR: Nanos = Nanos(10 * Nanos::SECOND.0);

/// Which frames a publisher retains for retransmission. Its ring bounds their number, and [their
/// bytes](wire::slots).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Retention {
    /// The newest frames. The bound on bytes evicts only those that the owner has released.
    Newest,
    /// The newest frames, and bursts that overflow the ring. For a stream whose publisher cannot wait.
    Bursts,
    /// Only the frames that the owner has not released. Requests for released ones are ignored.
    Unreleased,
}

impl Retention {
    /// The retention of a stream between the nodes of a cluster.
    #[must_use]
    pub fn between_nodes(stream: StreamKind) -> Self {
        match stream {
            StreamKind::Commands => Self::Unreleased,
            StreamKind::Events => Self::Bursts,
            _ => Self::Newest,
        }
    }
}

/// Configuration of a publisher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PublisherConfig {
    /// The session to publish in.
    pub session: Session,
    /// The number of the first frame, 1 or more.
    pub first: u64,
    /// The number of frames retained for retransmission. Each slot takes 256 bytes; longer frames are
    /// allocated in addition.
    pub ring: usize,
    /// Which frames are retained apart from the limit of `ring`.
    pub retention: Retention,
    /// The longest datagram in bytes, 278 to 63,000.
    pub max_datagram: usize,
    /// Whether datagrams are padded and packed.
    pub form: DatagramForm,
    /// Time without traffic after which a heartbeat is sent, in ns.
    pub heartbeat_ns: u64,
}

impl PublisherConfig {
    /// The defaults: start at frame 1, retain 65,536 frames (16 MiB), use standard 1,472-byte datagrams, and send a
    /// heartbeat after 10 ms of silence.
    #[must_use]
    pub const fn new(session: Session) -> Self {
        Self {
            session,
            first: 1,
            ring: 65_536,
            retention: Retention::Newest,
            max_datagram: DEFAULT_MAX_DATAGRAM,
            form: DatagramForm::Standard,
            heartbeat_ns: 10_000_000,
        }
    }
}

/// Counters of the publishing side.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PublisherStats {
    /// Frames published.
    pub published: u64,
    /// Datagrams sent to the group, without heartbeats.
    pub datagrams: u64,
    /// Heartbeats sent.
    pub heartbeats: u64,
    /// Frames overwritten before their first transmission, because more than a full ring was published
    /// between two polls.
    pub overrun: u64,
    /// Retransmit requests and responses.
    pub repair: RepairStats,
}

/// Which batch [`Publisher::poll_transmit`] returned last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum LastBatch {
    Live,
    Repair,
}

/// The publisher of one stream. Live traffic and repairs are both read from the ring.
///
/// Equality ignores the statistics, which do not affect future behaviour.
#[derive(Clone, Debug)]
pub struct Publisher {
    session: [u8; SESSION_LEN],
    ring: FrameRing,
    retention: Retention,
    /// The next frame to send. Invariant: `sent <= flushed <= ring.next_number()`.
    sent: u64,
    /// Frames below this number have been flushed and may be sent.
    flushed: u64,
    /// Frames below this number may still need a checksum before they are sent. A muted publisher rarely
    /// sends the frames that it stores, so it defers that work to `add_checksums`.
    unchecked_below: u64,
    /// Frames that were published since the last tick; `None` if bursts are not kept.
    in_cycle: Option<u64>,
    /// When to discard the frames that overflowed the ring during a burst. Setting this to the maximum value
    /// makes the next tick restart the retention period.
    burst_kept_until: Nanos,
    muted: bool,
    ended: bool,
    limits: BatchLimits,
    heartbeat_ns: u64,
    /// When the next heartbeat is due if nothing else is sent.
    heartbeat_at: Nanos,
    heartbeat_due: bool,
    /// The time of the last tick.
    now: Nanos,
    live: DatagramBatch,
    repairs: RepairResponder,
    last: LastBatch,
    stats: PublisherStats,
}

impl Publisher {
    /// A publisher with an empty ring.
    ///
    /// # Panics
    /// If `first` or `ring` is 0, or `max_datagram` out of its range.
    #[must_use]
    pub fn new(config: &PublisherConfig) -> Self {
        let retention = config.retention;
        let max_long_bytes =
            if retention == Retention::Unreleased { 0 } else { config.ring * wire::slots::SLOT_BYTES };
        Self {
            retention,
            session: config.session.to_bytes(),
            ring: FrameRing::new(config.ring, config.first)
                .with_max_long_bytes(max_long_bytes)
                .keeping_unreleased(retention != Retention::Bursts),
            sent: config.first,
            flushed: config.first,
            unchecked_below: 0,
            in_cycle: (retention == Retention::Bursts).then_some(0),
            burst_kept_until: Nanos(0),
            muted: false,
            ended: false,
            limits: BatchLimits {
                form: config.form,
                ..BatchLimits::new(config.max_datagram, MAX_BATCH_SEGMENTS)
            },
            heartbeat_ns: config.heartbeat_ns,
            heartbeat_at: Nanos(0),
            heartbeat_due: false,
            now: Nanos(0),
            live: DatagramBatch::new(),
            repairs: RepairResponder::new(config.max_datagram),
            last: LastBatch::Live,
            stats: PublisherStats::default(),
        }
    }

    /// Appends a frame and returns its number. It is sent after the next [`Publisher::flush`], so that
    /// datagrams are filled as far as possible.
    ///
    /// # Panics
    /// If the frame is empty or longer than [`wire::MAX_MESSAGE_LEN`], or the session has ended.
    pub fn publish(&mut self, frame: &[u8]) -> u64 {
        assert!(!self.ended, "nothing is published after the end of a session");
        self.stats.published += 1;
        if let Some(count) = &mut self.in_cycle {
            *count += 1;
        }
        if let Some(count) = self.burst_len() {
            self.ring.overflow.open(count + RINGS_BEHIND_BURST * self.ring.slots() as u64);
        }
        let number = self.ring.push(frame);
        if self.muted {
            self.sent = self.ring.next_number();
            self.flushed = self.sent;
        }
        number
    }

    /// The number of frames published in this cycle, if it is high enough to count as a burst.
    #[inline]
    fn burst_len(&self) -> Option<u64> {
        let slots = self.ring.slots() as u64;
        self.in_cycle.filter(|count| *count > (slots / BURST_PARTS).max(ORDINARY_CYCLE).min(slots))
    }

    /// Like [`Publisher::publish`], but also computes the message's checksum. A muted publisher defers that
    /// until the message has to be sent.
    #[inline]
    pub fn publish_with_checksum(&mut self, message: &mut [u8]) -> u64 {
        // A muted publisher normally computes a checksum only when a request for the message arrives. A
        // request that is already queued could cover this message too, so in that case compute it now.
        if self.muted && self.repairs.is_idle() {
            self.unchecked_below = self.unchecked_below.max(self.ring.next_number() + 1);
        } else {
            wire::prelude::seal(message);
        }
        self.publish(message)
    }

    fn add_checksums(&mut self, from: u64, until: u64) {
        self.ring.change_each(from..until.min(self.unchecked_below), wire::prelude::seal);
    }

    /// Makes all published frames eligible for sending, even if the last datagram is not full.
    pub fn flush(&mut self) {
        self.flushed = self.ring.next_number();
    }

    /// Starts a duty cycle: checks whether a heartbeat is due and resets the retransmission budget.
    pub fn handle_tick(&mut self, now: Nanos) {
        self.now = now;
        if self.burst_len().is_some() {
            // This cycle published a burst. `now` was read before the burst was produced, which may have
            // taken longer than the whole retention period. Let the next cycle set the deadline, from a fresh
            // time.
            self.burst_kept_until = Nanos(u64::MAX);
        } else if self.ring.overflow.is_open() {
            self.burst_kept_until = self.burst_kept_until.min(now.saturating_add(KEEP_BURST_FOR));
            if now >= self.burst_kept_until {
                self.ring.overflow.close();
            }
        }
        self.ring.overflow.free_some();
        self.in_cycle = self.in_cycle.and(Some(0));
        self.repairs.begin_cycle();
        self.heartbeat_due = !self.muted && self.sent == self.ring.next_number() && now >= self.heartbeat_at;
    }

    /// Handles a peer's retransmit request. The caller has checked the session.
    pub fn handle_request(&mut self, peer: SocketAddr, first: u64, count: u16) {
        // A gateway releases its commands once they are committed. A sequencer that lacks one of them has continued
        // after a loss of history, and must not get it: the client may since have been told that it never executed.
        let released =
            if self.retention == Retention::Unreleased { self.ring.released_from(first) } else { 0 };
        let released = u16::try_from(released).unwrap_or(u16::MAX);
        if count > released && count <= MAX_COUNT {
            let (first, count) = (first + u64::from(released), count - released);
            if self.ring.overflow.get(first).is_some() {
                self.burst_kept_until = Nanos(u64::MAX);
            }
            self.add_checksums(first, first.saturating_add(count.into()));
            self.repairs.handle_request(peer, &RequestPacket { session: self.session, first, count });
        }
    }

    /// The next datagrams to send: live frames first, then a heartbeat if it is due, then repairs.
    pub fn poll_transmit(&mut self) -> Option<Transmit<'_>> {
        if self.live.pending || self.fill_live() {
            self.live.pending = false;
            self.last = LastBatch::Live;
            return Some(self.live.transmit(Destination::Group));
        }
        self.last = LastBatch::Repair;
        let ring = &self.ring;
        self.repairs.poll_transmit(|number| ring.get(number))
    }

    /// Makes the next `poll_transmit` return the same batch again. Call it when the send would have blocked.
    pub fn requeue(&mut self) {
        match self.last {
            LastBatch::Live => self.live.pending = true,
            LastBatch::Repair => self.repairs.requeue(),
        }
    }

    /// Whether something waits to be sent, in this cycle or the next.
    #[must_use]
    pub fn has_transmit(&self) -> bool {
        self.live.pending || self.sent < self.flushed || self.heartbeat_due || !self.repairs.is_idle()
    }

    /// Number of frames that were published and not sent yet.
    #[must_use]
    pub const fn unsent(&self) -> u64 {
        self.ring.next_number() - self.sent
    }

    /// The time by which [`Publisher::handle_tick`] must be called, even if nothing is published or
    /// requested.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        if self.has_transmit() {
            Some(self.now)
        } else if self.muted {
            None
        } else {
            Some(self.heartbeat_at)
        }
    }

    /// Ends the session. Once all frames are sent, end-of-session packets replace the heartbeats; repair
    /// requests are still answered.
    pub fn end_session(&mut self) {
        self.ended = true;
        self.flush();
        self.heartbeat_at = self.now;
    }

    /// Starts a new MoldUDP64 session at sequence number `next`. Earlier frames stay in the ring and can be
    /// retransmitted in the new session; numbers from `next` on are reused. Any unsent live batch from the
    /// old session is dropped.
    pub fn begin_session(&mut self, session: Session, next: u64) {
        self.ring.restart_at(next);
        self.live.clear_fragments();
        self.session = session.to_bytes();
        (self.sent, self.flushed) = (next, next);
        (self.ended, self.live.pending) = (false, false);
        self.heartbeat_at = self.now;
    }

    /// Resends all frames from `number` on that are still in the ring.
    pub fn resend_from(&mut self, number: u64) {
        self.sent = number.clamp(self.ring.oldest(), self.ring.next_number());
        self.add_checksums(self.sent, u64::MAX);
        self.flush();
        self.live.pending = false;
        self.live.clear_fragments();
    }

    /// Mutes or unmutes the publisher. A muted publisher still numbers and retains frames and serves
    /// retransmit requests, but sends no live frames or heartbeats. After unmuting it resumes with the next
    /// new frame; use [`Publisher::resend_from`] for earlier ones.
    pub fn set_muted(&mut self, muted: bool) {
        self.muted = muted;
        if muted {
            self.sent = self.ring.next_number();
            self.flush();
            (self.live.pending, self.heartbeat_due) = (false, false);
        } else {
            self.heartbeat_at = self.now;
        }
    }

    /// Whether live frames and heartbeats are suppressed.
    #[must_use]
    pub const fn is_muted(&self) -> bool {
        self.muted
    }

    /// Sets whether live frames that need several datagrams are packed before they are fragmented.
    pub fn set_packs_fragments(&mut self, packs_fragments: bool) {
        self.limits.packs_fragments = packs_fragments;
    }

    /// Limits the number of datagrams per batch. Pass 1 if the kernel does not support GSO.
    pub fn set_max_segments(&mut self, max_segments: usize) {
        self.limits.max_segments = max_segments.clamp(1, MAX_BATCH_SEGMENTS);
        self.repairs.set_max_segments(max_segments);
    }

    /// The MoldUDP64 session name in its wire encoding.
    #[must_use]
    pub const fn session(&self) -> &[u8; SESSION_LEN] {
        &self.session
    }

    /// The frames kept for retransmission.
    #[must_use]
    pub const fn ring(&self) -> &FrameRing {
        &self.ring
    }

    /// See [`FrameRing::release_below`].
    pub fn release_below(&mut self, number: u64) {
        self.ring.release_below(number);
    }

    /// The sequence number that the next frame will get.
    #[must_use]
    pub const fn next_number(&self) -> u64 {
        self.ring.next_number()
    }

    /// The counters.
    #[must_use]
    pub const fn stats(&self) -> PublisherStats {
        PublisherStats { repair: self.repairs.stats(), ..self.stats }
    }

    /// Fills the batch with the next live frames or a heartbeat. Returns whether there was anything to send.
    fn fill_live(&mut self) -> bool {
        if self.sent < self.ring.oldest() {
            self.stats.overrun += self.ring.oldest() - self.sent;
            self.sent = self.ring.oldest();
            self.flushed = self.flushed.max(self.sent);
        }
        if self.sent < self.flushed {
            let ring = &self.ring;
            let filled = self.live.fill(&self.session, self.sent, self.flushed, self.limits, |n| ring.get(n));
            assert!(filled.datagrams > 0, "frame {} is not in the ring", self.sent);
            self.sent = filled.next;
            self.stats.datagrams += filled.datagrams as u64;
        } else if self.heartbeat_due {
            let count = if self.ended { END_OF_SESSION } else { 0 };
            self.live.fill_empty(&self.session, self.sent, count);
            self.stats.heartbeats += 1;
        } else {
            return false;
        }
        self.heartbeat_due = false;
        self.heartbeat_at = self.now.next_period(Nanos(self.heartbeat_ns));
        true
    }

    /// The state that `Eq` and `Hash` compare: everything that affects future behaviour.
    fn identity(&self) -> impl Eq + std::hash::Hash + '_ {
        let position = (self.session, &self.ring, self.sent, self.flushed, self.unchecked_below);
        let flags = (self.muted, self.ended, self.heartbeat_due, self.last);
        let time = (self.heartbeat_ns, self.heartbeat_at, self.now);
        (
            position,
            flags,
            time,
            (self.in_cycle, self.burst_kept_until),
            self.limits,
            &self.live,
            &self.repairs,
        )
    }
}

impl PartialEq for Publisher {
    fn eq(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for Publisher {}

impl std::hash::Hash for Publisher {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.identity().hash(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mold::{Packet, PacketKind};

    fn session(number: u32) -> Session {
        Session::new(*b"DEM", StreamKind::Sequenced, number).unwrap()
    }

    fn publisher(ring: usize) -> Publisher {
        Publisher::new(&PublisherConfig { ring, heartbeat_ns: 100, ..PublisherConfig::new(session(1)) })
    }

    /// Everything sent in one cycle: destination, first number, kind.
    fn cycle(publisher: &mut Publisher, now: u64) -> Vec<(Destination, u64, PacketKind)> {
        publisher.flush();
        publisher.handle_tick(Nanos(now));
        let mut sent = Vec::new();
        while let Some(transmit) = publisher.poll_transmit() {
            for datagram in transmit.datagrams() {
                let packet = Packet::parse(datagram).unwrap();
                sent.push((transmit.to, packet.first(), packet.kind()));
            }
        }
        sent
    }

    fn publish_all(publisher: &mut Publisher, frames: usize, frame: &[u8]) {
        for _ in 0..frames {
            publisher.publish(frame);
        }
    }

    use Destination::{Group, Peer};
    use PacketKind::{Blocks, EndOfSession, Heartbeat};

    #[test]
    fn many_frames_share_a_datagram_and_only_flushed_ones_go_out() {
        let mut p = publisher(64);
        assert_eq!((p.publish(b"a"), p.publish(b"b")), (1, 2));
        assert!(p.poll_transmit().is_none());
        assert_eq!(cycle(&mut p, 0), [(Group, 1, Blocks(2))]);
    }

    #[test]
    fn an_idle_publisher_sends_heartbeats_with_the_next_number() {
        let mut p = publisher(64);
        assert_eq!(cycle(&mut p, 5), [(Group, 1, Heartbeat)], "the first heartbeat announces the stream");
        p.publish(b"a");
        assert_eq!(cycle(&mut p, 50), [(Group, 1, Blocks(1))]);
        assert_eq!(p.next_deadline(), Some(Nanos(100)));
        assert_eq!(cycle(&mut p, 99), []);
        assert_eq!(cycle(&mut p, 130), [(Group, 2, Heartbeat)]);
        assert_eq!(p.next_deadline(), Some(Nanos(200)));
    }

    #[test]
    fn an_ended_session_repeats_its_end_and_still_answers_requests() {
        let mut p = publisher(64);
        p.publish(b"a");
        p.end_session();
        assert_eq!(cycle(&mut p, 0), [(Group, 1, Blocks(1))]);
        assert_eq!(cycle(&mut p, 100), [(Group, 2, EndOfSession)]);
        let peer = SocketAddr::from(([127, 0, 0, 1], 9));
        p.handle_request(peer, 1, 1);
        assert_eq!(cycle(&mut p, 110), [(Peer(peer), 1, Blocks(1))]);
        assert_eq!(cycle(&mut p, 200), [(Group, 2, EndOfSession)]);
    }

    #[test]
    fn live_frames_are_sent_before_repairs() {
        let mut p = publisher(64);
        p.publish(b"a");
        cycle(&mut p, 0);
        let peer = SocketAddr::from(([127, 0, 0, 1], 9));
        p.handle_request(peer, 1, 1);
        p.publish(b"b");
        assert_eq!(cycle(&mut p, 1), [(Group, 2, Blocks(1)), (Peer(peer), 1, Blocks(1))]);
    }

    #[test]
    fn frames_overwritten_before_they_were_sent_are_counted_and_skipped() {
        let mut p = publisher(4);
        publish_all(&mut p, 10, b"x");
        assert_eq!(cycle(&mut p, 0), [(Group, 7, Blocks(4))]);
        assert_eq!(p.stats().overrun, 6);
    }

    fn keeping_bursts() -> Publisher {
        Publisher::new(&PublisherConfig {
            ring: 64,
            retention: Retention::Bursts,
            ..PublisherConfig::new(session(1))
        })
    }

    #[test]
    fn a_burst_is_repaired_whole_until_nobody_has_asked_for_it_for_a_while() {
        let (mut p, peer) = (keeping_bursts(), SocketAddr::from(([127, 0, 0, 1], 9)));
        p.set_muted(true);
        publish_all(&mut p, 10_000, b"x");
        cycle(&mut p, 0);
        let kept_for = KEEP_BURST_FOR.0;
        for now in [kept_for - 1, 2 * kept_for - 2] {
            cycle(&mut p, now);
            p.handle_request(peer, 1, 5);
            assert_eq!(cycle(&mut p, now), [(Peer(peer), 1, Blocks(5))]);
        }
        cycle(&mut p, 3 * kept_for);
        assert_eq!(p.ring().oldest(), 10_001 - 64);
    }

    #[test]
    fn a_burst_is_kept_however_long_it_took_to_compute() {
        let mut p = keeping_bursts();
        p.set_muted(true);
        publish_all(&mut p, 10_000, b"x");
        cycle(&mut p, 0);
        cycle(&mut p, 5 * KEEP_BURST_FOR.0);
        assert_eq!(p.ring().oldest(), 1);
        cycle(&mut p, 6 * KEEP_BURST_FOR.0);
        assert_eq!(p.ring().oldest(), 10_001 - 64);
    }

    #[test]
    fn a_receiver_that_never_catches_up_holds_a_limited_number_of_frames() {
        let (mut p, peer) = (keeping_bursts(), SocketAddr::from(([127, 0, 0, 1], 9)));
        for now in 0..100 {
            publish_all(&mut p, 64, b"x");
            cycle(&mut p, now);
        }
        assert_eq!(p.next_number() - p.ring().oldest(), 64, "that was no burst");
        publish_all(&mut p, 1_000, b"x");
        for now in 100..80_000 {
            publish_all(&mut p, 8, b"x");
            p.handle_request(peer, p.ring().oldest(), 1);
            cycle(&mut p, now);
        }
        assert!(p.next_number() - p.ring().oldest() < 70_000, "more than the limit and two chunks");
        assert_eq!(p.stats().overrun, 0);
    }

    #[test]
    fn a_batch_that_the_socket_refused_is_returned_once_more() {
        let mut p = publisher(64);
        p.publish(b"a");
        p.flush();
        let first = p.poll_transmit().map(|t| t.bytes.to_vec());
        p.requeue();
        assert!(p.has_transmit());
        assert_eq!(p.poll_transmit().map(|t| t.bytes.to_vec()), first);
        assert!(p.poll_transmit().is_none());
    }

    #[test]
    fn a_new_session_reuses_numbers_and_keeps_the_frames_below_them() {
        let mut p = publisher(64);
        publish_all(&mut p, 5, b"old");
        cycle(&mut p, 0);
        p.begin_session(session(2), 4);
        assert_eq!(p.publish(b"new"), 4);
        p.flush();
        let sent = p.poll_transmit().unwrap().bytes;
        let packet = Packet::parse(sent).unwrap();
        assert_eq!((packet.session(), packet.first()), (&session(2).to_bytes(), 4));
        assert_eq!(packet.blocks().collect::<Vec<_>>(), [b"new"]);
        assert_eq!((p.ring().get(3), p.ring().get(5)), (Some(&b"old"[..]), None));
    }

    #[test]
    fn a_muted_publisher_computes_checksums_only_for_what_it_sends() {
        let publish = |p: &mut Publisher| {
            let (logger, incarnation, position) =
                (wire::NodeId(1), wire::Incarnation(1), wire::Position::GENESIS);
            let mut message = wire::Ack { cluster: 1, logger, incarnation, position }.to_bytes();
            message[..4].fill(0);
            p.publish_with_checksum(&mut message)
        };
        let mut p = publisher(64);
        p.set_muted(true);
        assert_eq!([(); 5].map(|()| publish(&mut p)), [1, 2, 3, 4, 5]);
        let intact = |p: &Publisher| {
            let is_intact =
                |number: &u64| p.ring().get(*number).is_some_and(|it| !wire::prelude::is_damaged(it));
            (1..10).filter(is_intact).collect::<Vec<_>>()
        };
        assert!(intact(&p).is_empty());
        let peer = SocketAddr::from(([127, 0, 0, 1], 9));
        p.handle_request(peer, 2, 1);
        p.handle_request(peer, 5, 2);
        publish(&mut p);
        assert_eq!(cycle(&mut p, 0), [(Peer(peer), 2, Blocks(1)), (Peer(peer), 5, Blocks(2))]);
        publish(&mut p);
        assert_eq!(intact(&p), [2, 5, 6]);
        p.set_muted(false);
        p.resend_from(4);
        publish(&mut p);
        assert_eq!(intact(&p), [2, 4, 5, 6, 7, 8]);
    }

    #[test]
    fn a_muted_publisher_sends_nothing_until_it_is_unmuted_and_resends() {
        let mut p = publisher(64);
        p.set_muted(true);
        publish_all(&mut p, 5, b"x");
        assert_eq!((cycle(&mut p, 1000), p.next_deadline()), (vec![], None));
        p.set_muted(false);
        p.resend_from(3);
        assert_eq!(cycle(&mut p, 2000), [(Group, 3, Blocks(3))]);
    }
}
