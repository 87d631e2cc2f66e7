//! The sans-I/O MoldUDP64 receiver. It validates datagrams, filters out other sessions, and passes frames to
//! [`GapRepair`] for in-order, exactly-once delivery.
//!
//! A corrupt packet is treated as lost, so ordinary retransmission recovers it.

use crate::frame_batch::{FrameBatch, TakeBatch, singly};
use crate::gap::{Delivery, GapConfig, GapRepair, GapStats};
use crate::mold::{self, Blocks, HEADER_LEN, MAX_COUNT, Packet, PacketKind, RequestPacket};
use crate::session::{SESSION_LEN, Session};
use crate::verdict::Verdict;
use wire::Nanos;

/// What a datagram contained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatagramKind {
    /// Frames of the session.
    Frames,
    /// A heartbeat of the session.
    Heartbeat,
    /// The end of the session.
    EndOfSession {
        /// One past the number of its last frame.
        next: u64,
    },
    /// A packet of another session; dropped and counted.
    Foreign,
    /// Not a valid packet; dropped and counted.
    Malformed,
}

/// Counters of a receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReceiverStats {
    /// Datagrams of the session.
    pub datagrams: u64,
    /// Datagrams of other sessions.
    pub foreign: u64,
    /// Datagrams that are not a valid packet, or contain a damaged frame.
    pub malformed: u64,
    /// Delivery and gap repair.
    pub gap: GapStats,
}

/// The receiver of one stream.
///
/// Equality ignores the statistics, which do not affect future behaviour.
#[derive(Clone, Debug)]
pub struct Receiver {
    session: [u8; SESSION_LEN],
    gap: GapRepair,
    session_end: Option<u64>,
    last_received: Option<Nanos>,
    /// The sender's next sequence number, according to the most recent packet.
    announced_next: Option<u64>,
    is_damaged: Option<fn(&[u8]) -> bool>,
    stats: ReceiverStats,
}

impl Receiver {
    /// Creates a receiver that starts delivering `session` at frame `expected`.
    #[must_use]
    pub fn new(session: Session, expected: u64, config: GapConfig) -> Self {
        Self {
            session: session.to_bytes(),
            gap: GapRepair::new(expected, config),
            session_end: None,
            last_received: None,
            announced_next: None,
            is_damaged: None,
            stats: ReceiverStats::default(),
        }
    }

    /// Installs a corruption check. If `is_damaged` returns true for any frame, its whole packet is dropped
    /// as malformed and requested again. Without a check, the receiver trusts the UDP checksum.
    pub fn set_damage_check(&mut self, is_damaged: fn(&[u8]) -> bool) {
        self.is_damaged = Some(is_damaged);
    }

    /// Handles a datagram and delivers the frames that are in order now.
    pub fn handle_datagram(
        &mut self,
        now: Nanos,
        bytes: &[u8],
        deliver: &mut dyn FnMut(u64, &[u8]) -> Delivery,
    ) -> DatagramKind {
        self.handle_shared(now, bytes, &Verdict::default(), &mut |batch| batch.take_each(&mut *deliver))
    }

    /// Like [`Receiver::handle_datagram`], but delivers frames in batches, and shares validation results with
    /// this process's other receivers through `verdict`.
    pub fn handle_shared(
        &mut self,
        now: Nanos,
        bytes: &[u8],
        verdict: &Verdict,
        take: TakeBatch<'_>,
    ) -> DatagramKind {
        // Discard foreign and duplicate packets by their header alone. Duplicates are common: two engines
        // publish each event, and a leader receives its own frames.
        match mold::peek(bytes) {
            Some((session, ..)) if session != &self.session => {
                self.stats.foreign += 1;
                return DatagramKind::Foreign;
            }
            Some((_, first, count @ 1..=MAX_COUNT)) => {
                let next = first.saturating_add(count.into());
                if self.gap.skip_duplicates(first, next) {
                    self.note_packet(now, next);
                    return DatagramKind::Frames;
                }
            }
            _ => {}
        }
        let packed = mold::packed_blocks(bytes).map(Blocks::of);
        // A packet that cannot be unpacked is rejected below, like one without a header.
        let bytes = verdict.unpacked(bytes).unwrap_or_default();
        let is_damaged = self.is_damaged;
        let is_unusable = || {
            Packet::parse(bytes)
                .ok()
                .is_none_or(|packet| is_damaged.is_some_and(|check| packet.blocks().any(check)))
        };
        // `verdict` caches the validation result for all receivers in this process. A receiver without a
        // corruption check must bypass the cache, or it could mark a corrupt datagram as valid for the
        // others.
        let is_unusable = if is_damaged.is_some() { verdict.is_damaged(is_unusable) } else { is_unusable() };
        let Some(packet) = Packet::parse_verified(bytes).ok().filter(|_| !is_unusable) else {
            self.stats.malformed += 1;
            return DatagramKind::Malformed;
        };
        let count = match packet.kind() {
            PacketKind::Blocks(count) => u64::from(count),
            PacketKind::Fragment => 1,
            PacketKind::Heartbeat | PacketKind::EndOfSession => 0,
        };
        self.note_packet(now, packet.first() + count); // a packet whose numbers overflow is not parsed
        match packet.kind() {
            PacketKind::Blocks(_) | PacketKind::Fragment => {
                match packet.fragment() {
                    Some(part) => {
                        let is_damaged = self.is_damaged.unwrap_or(|_| false);
                        self.gap.handle_fragment(now, (packet.first(), &part), is_damaged, &mut singly(take));
                    }
                    None => {
                        let batch = FrameBatch::of(packet.first(), count as usize, packet.blocks(), verdict);
                        self.gap.handle_batch(now, batch.unpacked_from(packed.unwrap_or(Blocks::NONE)), take);
                    }
                }
                DatagramKind::Frames
            }
            PacketKind::Heartbeat => {
                self.gap.handle_heartbeat(now, packet.first());
                DatagramKind::Heartbeat
            }
            PacketKind::EndOfSession => {
                self.gap.handle_heartbeat(now, packet.first());
                self.session_end = Some(packet.first());
                DatagramKind::EndOfSession { next: packet.first() }
            }
        }
    }

    fn note_packet(&mut self, now: Nanos, next: u64) {
        self.stats.datagrams += 1;
        (self.last_received, self.announced_next) = (Some(now), Some(next));
    }

    /// Delivers frames of the window that the consumer refused before, and returns how many it accepted.
    pub fn drain(&mut self, now: Nanos, deliver: &mut dyn FnMut(u64, &[u8]) -> Delivery) -> usize {
        self.gap.drain(now, deliver)
    }

    /// Returns the next retransmit request packet, and the attempt counter that selects its destination (see
    /// [`crate::gap::GapRequest::attempt`]).
    pub fn poll_request(&mut self, now: Nanos) -> Option<([u8; HEADER_LEN], u32)> {
        let request = self.gap.poll_request(now)?;
        let packet = RequestPacket { session: self.session, first: request.first, count: request.count };
        Some((packet.to_bytes(), request.attempt))
    }

    /// Records that all frames below `next` exist: missing ones may be requested.
    pub fn expect_below(&mut self, now: Nanos, next: u64) {
        self.gap.handle_heartbeat(now, next);
    }

    /// Switches to another session, from frame `expected` on.
    pub fn begin_session(&mut self, session: Session, expected: u64) {
        self.session = session.to_bytes();
        self.gap.reset(expected);
        self.session_end = None;
        self.last_received = None;
        self.announced_next = None;
    }

    /// See [`GapRepair::next_deadline`].
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.gap.next_deadline()
    }

    /// The sequence number of the next frame to deliver.
    #[must_use]
    pub const fn expected(&self) -> u64 {
        self.gap.expected()
    }

    /// See [`GapRepair::is_beyond_window`].
    #[must_use]
    pub const fn is_beyond_window(&self) -> bool {
        self.gap.is_beyond_window()
    }

    /// The number of frames that are known to exist but have not been delivered yet.
    #[must_use]
    pub const fn lag(&self) -> u64 {
        self.gap.lag()
    }

    /// Frame `number`, if it has arrived and is waiting to be delivered.
    pub(crate) fn peek(&self, number: u64) -> Option<&[u8]> {
        self.gap.peek(number)
    }

    /// One past the session's last frame, once the publisher has ended the session.
    #[must_use]
    pub const fn session_end(&self) -> Option<u64> {
        self.session_end
    }

    /// When the session's latest packet arrived, including heartbeats and retransmissions.
    #[must_use]
    pub const fn last_received(&self) -> Option<Nanos> {
        self.last_received
    }

    /// The sender's next sequence number, according to the session's most recent packet. If it is below the
    /// number at which this receiver started, either the publisher has a different history from the receiver,
    /// or the packet is an old one that was delayed.
    #[must_use]
    pub const fn announced_next(&self) -> Option<u64> {
        self.announced_next
    }

    /// The MoldUDP64 session name in its wire encoding.
    #[must_use]
    pub const fn session(&self) -> &[u8; SESSION_LEN] {
        &self.session
    }

    /// The counters.
    #[must_use]
    pub const fn stats(&self) -> ReceiverStats {
        ReceiverStats { gap: self.gap.stats(), ..self.stats }
    }

    fn identity(&self) -> (&[u8; SESSION_LEN], &GapRepair, Option<u64>, Option<Nanos>) {
        (&self.session, &self.gap, self.session_end, self.last_received)
    }
}

impl PartialEq for Receiver {
    fn eq(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for Receiver {}

impl std::hash::Hash for Receiver {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.identity().hash(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mold::{END_OF_SESSION, header};
    use crate::session::StreamKind;

    fn session(number: u32) -> Session {
        Session::new(*b"DEM", StreamKind::Events, number).unwrap()
    }

    #[test]
    fn a_packet_with_a_damaged_frame_counts_as_lost_and_is_requested_again() {
        let mut r = Receiver::new(session(1), 1, GapConfig::default());
        r.set_damage_check(|frame| frame == b"bad");
        let mut delivered = Vec::new();
        for (first, frame) in [(1, b"bad"), (2, b"two")] {
            let mut bytes = header(&session(1).to_bytes(), first, 1).to_vec();
            bytes.extend_from_slice(&[0, 3]);
            bytes.extend_from_slice(frame);
            r.handle_datagram(Nanos(0), &bytes, &mut |number, _| {
                delivered.push(number);
                Delivery::Accepted
            });
        }
        assert_eq!((delivered.as_slice(), r.stats().malformed), (&[][..], 1));
        let (request, _) = r.poll_request(Nanos::SECOND).unwrap();
        assert_eq!(RequestPacket::parse(&request).unwrap().first, 1);
    }

    #[test]
    fn each_frame_comes_with_its_own_packed_form_after_duplicates_are_skipped() {
        let mut bytes = [&header(&session(1).to_bytes(), 1, 4)[..], &mold::PACKED_MARK].concat();
        let mut sent = Vec::new();
        for number in 1..=4 {
            let (mut frame, mut packed) = (vec![0; 64], Vec::new());
            (frame[4], frame[40]) = (64, number);
            packing::pack(&frame, &mut packed);
            bytes.extend([0, packed.len() as u8].iter().chain(&packed));
            sent.push((frame, Some(packed)));
        }
        for first in 1..=4 {
            let (mut r, mut received) = (Receiver::new(session(1), first, GapConfig::default()), Vec::new());
            r.handle_shared(Nanos(0), &bytes, &Verdict::default(), &mut |batch| {
                let both = batch.iter().zip(batch.packed());
                received.extend(both.map(|(frame, packed)| (frame.to_vec(), packed.map(<[u8]>::to_vec))));
                batch.iter().count()
            });
            assert_eq!(received, sent[first as usize - 1..]);
        }
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_after_the_mark_of_packed_messages_are_rejected(
            count in 0..4_u16,
            blocks in proptest::collection::vec(proptest::sample::select(&[0, 0, 1, 24, 40, 0x82, 0xFF][..]), 0..200),
        ) {
            let mut r = Receiver::new(session(1), 1, GapConfig::default());
            r.set_damage_check(wire::prelude::is_damaged);
            let bytes = [&header(&session(1).to_bytes(), 1, count)[..], &mold::PACKED_MARK, &blocks].concat();
            r.handle_datagram(Nanos(0), &bytes, &mut |_, frame| {
                assert!(wire::prelude::check(frame).is_err(), "no checksum is right by chance");
                Delivery::Accepted
            });
        }
    }

    #[test]
    fn packets_of_other_sessions_are_ignored_and_counted() {
        let mut r = Receiver::new(session(1), 1, GapConfig::default());
        let mut none = |_: u64, _: &[u8]| panic!("there is nothing to deliver");
        assert_eq!(
            r.handle_datagram(Nanos(1), &header(&session(2).to_bytes(), 9, 0), &mut none),
            DatagramKind::Foreign
        );
        assert_eq!(r.handle_datagram(Nanos(2), b"noise", &mut none), DatagramKind::Malformed);
        assert_eq!((r.lag(), r.last_received()), (0, None));
        assert_eq!(
            r.handle_datagram(Nanos(3), &header(&session(1).to_bytes(), 9, 0), &mut none),
            DatagramKind::Heartbeat
        );
        assert_eq!((r.lag(), r.last_received()), (8, Some(Nanos(3))));
        assert_eq!((r.stats().foreign, r.stats().malformed, r.stats().datagrams), (1, 1, 1));
    }

    #[test]
    fn a_publisher_behind_its_receiver_shows_in_the_announced_number() {
        let mut r = Receiver::new(session(1), 10, GapConfig::default());
        assert_eq!(r.announced_next(), None);
        let mut bytes = header(&session(1).to_bytes(), 4, 1).to_vec();
        bytes.extend_from_slice(b"\0\x01x");
        let mut none = |_: u64, _: &[u8]| panic!("there is nothing to deliver");
        r.handle_datagram(Nanos(1), &bytes, &mut none);
        assert_eq!((r.announced_next(), r.lag()), (Some(5), 0));
        r.handle_datagram(Nanos(2), &header(&session(1).to_bytes(), 7, 0), &mut none);
        assert_eq!(r.announced_next(), Some(7));
    }

    #[test]
    fn the_end_of_a_session_reveals_missing_frames() {
        let mut r = Receiver::new(session(1), 5, GapConfig::default());
        let end = header(&session(1).to_bytes(), 9, END_OF_SESSION);
        let kind = r.handle_datagram(Nanos(1), &end, &mut |_, _| Delivery::Accepted);
        assert_eq!((kind, r.session_end(), r.lag()), (DatagramKind::EndOfSession { next: 9 }, Some(9), 4));
        r.begin_session(session(2), 7);
        assert_eq!((r.session_end(), r.expected(), r.lag()), (None, 7, 0));
    }
}
