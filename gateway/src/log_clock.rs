//! Converts the gateway's clock to the log's time, so that engines can reject an order that has waited too
//! long.
//!
//! The gateway's clock may be wrong by any amount, so only its rate is trusted. The offset between the two
//! clocks is learned from the sequenced frames, each of which bounds it:
//!
//! - A frame was stamped before the gateway received it. That is a lower bound, and a frame that is delayed
//!   only gives a weaker one. The estimate is the highest such bound, so a stall does not disturb it.
//! - One of the gateway's own commands was stamped after it arrived here. That is an upper bound, which
//!   corrects the estimate if the log's time runs more slowly than this clock, or stands still.
//!
//! If the log's time goes backwards, as after `reset-time`, the earlier bounds are void.

use wire::shared_frame::FrameBuilder;
use wire::{FrameHeader, Nanos, SourceSeq};

/// Estimates the log's time, and writes the requests' time of arrival into the gateway's frames.
#[derive(Debug, Default)]
pub(crate) struct LogClock {
    /// The log's time minus the gateway's, in nanoseconds; `None` before the first frame.
    offset: Option<i64>,
    last_timestamp: Nanos,
    /// One command that has not been sequenced yet, with its time of arrival by the gateway's clock.
    probe: Option<(SourceSeq, Nanos)>,
    /// How long the requests that are being published have waited in their socket.
    pub(crate) socket_wait: Nanos,
    buffer: Vec<u8>,
}

impl LogClock {
    /// Learns from the next sequenced frame. `is_own` says whether this incarnation of the gateway sent it.
    #[inline]
    pub(crate) fn handle_frame(&mut self, now: Nanos, header: &FrameHeader, is_own: bool) {
        let timestamp = header.timestamp;
        let offset_from = |local: Nanos| timestamp.0.wrapping_sub(local.0).cast_signed();
        if timestamp < std::mem::replace(&mut self.last_timestamp, timestamp) {
            self.offset = None;
        }
        if let Some((_, arrived)) =
            self.probe.take_if(|(number, _)| is_own && *number <= { header.source_seq })
        {
            self.offset = self.offset.min(Some(offset_from(arrived)));
        }
        self.offset = self.offset.max(Some(offset_from(now)));
    }

    /// Forgets the commands of the gateway's previous incarnation, whose numbers will be used again.
    pub(crate) fn handle_restart(&mut self) {
        self.probe = None;
    }

    /// Like [`FrameBuilder::finish`], but also writes the time of arrival into the frame.
    #[inline]
    pub(crate) fn finish<'b>(&mut self, open: &'b mut FrameBuilder) -> Option<&'b [u8]> {
        let frame = open.finish_with_arrival(|received| self.arrival(received))?;
        self.probe = self.probe.or_else(|| probe_of(frame));
        Some(frame)
    }

    /// Copies a command that shares no frame, and writes the time of arrival into the copy.
    #[inline]
    pub(crate) fn with_arrival(&mut self, frame: &[u8]) -> &[u8] {
        let mut copy = std::mem::take(&mut self.buffer);
        frame.clone_into(&mut copy);
        wire::arrival::write(&mut copy, |received| self.arrival(received));
        (self.buffer, self.probe) = (copy, self.probe.or_else(|| probe_of(frame)));
        &self.buffer
    }

    /// The log's time at which a request reached this host, if the gateway read it at `received`. Returns 0,
    /// which engines take for "unknown", before the first frame.
    #[inline]
    fn arrival(&self, received: Nanos) -> Nanos {
        let in_log_time =
            |offset| received.0.saturating_add_signed(offset).saturating_sub(self.socket_wait.0);
        Nanos(self.offset.map_or(0, in_log_time))
    }
}

#[inline]
fn probe_of(unsequenced: &[u8]) -> Option<(SourceSeq, Nanos)> {
    wire::frame::header_of(unsequenced).map(|header| (header.source_seq, header.timestamp))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::frame::{self, Origin};
    use wire::{Epoch, Frame, Incarnation, MAX_FRAME_LEN, NodeId, Position};

    const START_MILLIS: u64 = 1_800_000_000_000;

    /// A gateway and a log, each with a clock in milliseconds.
    struct Clocks {
        log_clock: LogClock,
        gateway: u64,
        log: u64,
        sent: u64,
    }

    impl Clocks {
        /// A gateway whose clock is wrong by `error` milliseconds, and that has received one frame.
        fn new(error: i64) -> Self {
            let gateway = START_MILLIS.saturating_add_signed(error);
            let mut clocks = Self { log_clock: LogClock::default(), gateway, log: START_MILLIS, sent: 0 };
            clocks.receive_other(clocks.log);
            clocks
        }

        fn wait(&mut self, millis: u64) {
            (self.gateway, self.log) = (self.gateway + millis, self.log + millis);
        }

        fn command(&mut self) -> Vec<u8> {
            self.sent += 1;
            let (source_seq, received) = (SourceSeq(self.sent), Nanos::from_millis(self.gateway));
            let origin = Origin { source: NodeId(1), incarnation: Incarnation(1), source_seq, received };
            let mut bytes = [0; MAX_FRAME_LEN];
            let length = frame::write_body(&mut bytes, origin, 0x20, b"order");
            bytes[..length].to_vec()
        }

        fn receive(&mut self, mut bytes: Vec<u8>, timestamp: u64, is_own: bool) -> FrameHeader {
            Frame::read(&bytes).expect("the checksum covers the arrival");
            frame::stamp(&mut bytes, Position::GENESIS, Epoch(1), Nanos::from_millis(timestamp));
            let header = *frame::header_of(&bytes).unwrap();
            self.log_clock.handle_frame(Nanos::from_millis(self.gateway), &header, is_own);
            header
        }

        fn receive_other(&mut self, timestamp: u64) {
            let bytes = self.command();
            self.receive(bytes, timestamp, false);
        }

        /// Sends an order that is sequenced `delay` milliseconds later, and returns its age to the nearest 10
        /// ms.
        fn age_after(&mut self, delay: u64) -> u64 {
            let command = self.command();
            let bytes = self.log_clock.with_arrival(&command).to_vec();
            self.wait(delay);
            rounded(self.receive(bytes, self.log, true).age())
        }
    }

    fn rounded(age: Nanos) -> u64 {
        (age.0 / Nanos::MILLI.0 + 5) / 10 * 10
    }

    #[test]
    fn the_age_does_not_depend_on_a_clock_that_is_30_seconds_wrong_either_way() {
        for error in [-30_000, 0, 30_000] {
            let mut clocks = Clocks::new(error);
            assert_eq!([0, 15_000, 20].map(|delay| clocks.age_after(delay)), [0, 15_000, 20]);
        }
    }

    #[test]
    fn neither_silence_nor_late_frames_make_a_new_order_look_old() {
        let mut clocks = Clocks::new(30_000);
        clocks.wait(60_000);
        clocks.receive_other(START_MILLIS + 1_000);
        assert_eq!(clocks.age_after(0), 0);
    }

    #[test]
    fn the_estimate_follows_a_reset_of_the_logs_time_and_a_step_forwards() {
        let mut clocks = Clocks::new(0);
        clocks.log += 3_600_000;
        clocks.receive_other(clocks.log);
        assert_eq!(clocks.age_after(0), 0);
        clocks.log -= 3_600_000;
        clocks.receive_other(clocks.log);
        assert_eq!([15_000, 0].map(|delay| clocks.age_after(delay)), [15_000, 0]);
    }

    #[test]
    fn one_command_corrects_the_estimate_after_the_logs_time_has_stood_still() {
        let mut clocks = Clocks::new(0);
        clocks.gateway += 30_000;
        assert_eq!([0, 15_000].map(|delay| clocks.age_after(delay)), [0, 15_000]);
    }

    #[test]
    fn every_command_of_a_frame_has_its_age_including_the_wait_in_the_socket() {
        for count in [1, 3] {
            let (mut clocks, mut open) = (Clocks::new(-30_000), FrameBuilder::default());
            (0..count).for_each(|_| assert!(open.add(&Frame::read(&clocks.command()).unwrap())));
            clocks.log_clock.socket_wait = Nanos::from_millis(700);
            let mut bytes = clocks.log_clock.finish(&mut open).unwrap().to_vec();
            Frame::read(&bytes).expect("the checksum covers the arrival");
            frame::stamp(&mut bytes, Position::GENESIS, Epoch(1), Nanos::from_millis(clocks.log + 300));
            let (mut commands, mut ages) = (Frame::read(&bytes).unwrap().commands().unwrap(), Vec::new());
            while let Some(command) = commands.next_command() {
                ages.push(rounded(command.header().age()));
            }
            assert_eq!(ages, vec![1_000; count]);
        }
    }
}
