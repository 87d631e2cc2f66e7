//! Measures each order's latency from its arrival until it is sequenced, executed, committed and reported.
//!
//! The clock is read once per duty cycle, so work done within a cycle is counted as finished when the next
//! one starts. Measurements can be slightly too high, but never too low.

use node::Metrics;
use node::metrics::{ByLabel, Histogram};
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use wire::frame::FrameHeader;
use wire::{Nanos, Seq};

/// A milestone in the processing of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LatencyStage {
    /// The order was sequenced. This time comes from the sequencer's clock.
    Stamped,
    /// The order's first event reached the gateway.
    Event,
    /// The gateway learned that a majority of the loggers holds the order. It checks when an event arrives,
    /// so this stage is later than `Event` only if the loggers are slower than the engine.
    Committed,
    /// The report was sent to the client.
    Reported,
}

/// All stages, in their usual order.
const STAGES: [LatencyStage; 4] =
    [LatencyStage::Stamped, LatencyStage::Event, LatencyStage::Committed, LatencyStage::Reported];

/// The metric's name. Its label `until` names the stage.
const METRIC: &str = "lockstep_gateway_order_seconds";

impl LatencyStage {
    /// The value of the metric's label.
    #[must_use]
    const fn label(self) -> &'static str {
        match self {
            Self::Stamped => "stamped",
            Self::Committed => "committed",
            Self::Event => "event",
            Self::Reported => "told",
        }
    }
}

/// Histograms of the time until each stage. Clones share their histograms.
#[derive(Clone, Debug, Default)]
pub(crate) struct LatencyHistograms([Histogram; STAGES.len()]);

impl LatencyHistograms {
    /// Registers the histograms.
    #[must_use]
    pub(crate) fn registered_in(metrics: &Metrics) -> Self {
        let all = ByLabel::<Histogram>::default();
        metrics.add(
            METRIC,
            "Time from the arrival of a request until it was stamped by the sequencer (by that host's clock), \
             until its first event was there, until it was known to be committed, and until the report was sent",
            all.clone(),
        );
        Self(STAGES.map(|stage| all.get_or_create_owned(&[("until", stage.label())])))
    }

    /// The histogram of a stage.
    #[must_use]
    fn of(&self, stage: LatencyStage) -> &Histogram {
        &self.0[stage as usize]
    }
}

/// An order that is in the sequenced stream and not reported yet.
#[derive(Clone, Copy, Debug)]
struct SequencedOrder {
    seq: Seq,
    arrived: Nanos,
    /// Whether the latency to the order's first event has been recorded.
    answered: bool,
}

/// Measures the orders of this gateway that are in flight.
#[derive(Debug)]
pub(crate) struct LatencyTracker {
    /// The kinds of commands that are measured.
    measured_kinds: RangeInclusive<u8>,
    histograms: LatencyHistograms,
    /// A ring of arrival times, indexed by command number. Commands that are not measured have 0.
    arrived: Box<[Nanos]>,
    /// The highest command number whose sequencing latency has been recorded.
    sequenced: u64,
    orders: VecDeque<SequencedOrder>,
    /// Arrival times of the orders that were reported in this cycle.
    reported: Vec<Nanos>,
}

impl LatencyTracker {
    /// Creates a tracker with capacity for `in_flight` uncommitted commands.
    pub(crate) fn new(
        in_flight: u64,
        measured_kinds: RangeInclusive<u8>,
        histograms: LatencyHistograms,
    ) -> Self {
        let slots = usize::try_from(in_flight).expect("a ring in memory").next_power_of_two();
        Self {
            measured_kinds,
            histograms,
            arrived: vec![Nanos(0); slots].into_boxed_slice(),
            sequenced: 0,
            orders: VecDeque::with_capacity(slots.min(1_024)),
            reported: Vec::with_capacity(64),
        }
    }

    /// Replaces the histograms.
    pub(crate) fn set_histograms(&mut self, histograms: LatencyHistograms) {
        self.histograms = histograms;
    }

    #[inline]
    fn slot(&self, number: u64) -> usize {
        // The length is a power of two that fits a usize.
        (number & (self.arrived.len() as u64 - 1)) as usize
    }

    #[inline]
    fn record(&self, stage: LatencyStage, arrived: Nanos, now: Nanos) {
        if arrived != Nanos(0) {
            self.histograms.of(stage).record_alone(now.since(arrived));
        }
    }

    /// Records the latency of the reports from the previous cycle, which have been sent by now.
    #[inline]
    pub(crate) fn begin_cycle(&mut self, now: Nanos) {
        while let Some(arrived) = self.reported.pop() {
            self.record(LatencyStage::Reported, arrived, now);
        }
    }

    /// Stores the arrival time of a command, if its kind is measured.
    #[inline]
    pub(crate) fn handle_sent(&mut self, header: &FrameHeader) {
        let is_order = self.measured_kinds.contains(&header.kind);
        let slot = self.slot({ header.source_seq }.0);
        self.arrived[slot] = if is_order { header.timestamp } else { Nanos(0) };
    }

    /// Records that a frame of this gateway's commands has appeared in the sequenced log.
    #[inline]
    pub(crate) fn handle_sequenced(&mut self, header: &FrameHeader) {
        let numbers = header.first_source_seq().0..{ header.source_seq }.0 + 1;
        for (number, seq) in numbers.zip(header.first_seq().0..) {
            let arrived = self.arrived[self.slot(number)];
            if arrived == Nanos(0) {
                continue;
            }
            // A command can be sequenced again after a failover. Count only the first time.
            if number > self.sequenced {
                self.sequenced = number;
                self.record(LatencyStage::Stamped, arrived, header.timestamp);
            }
            self.orders.push_back(SequencedOrder { seq: Seq(seq), arrived, answered: false });
        }
    }

    /// Records the commit latency of the command that this gateway sent as `number`.
    #[inline]
    pub(crate) fn handle_committed(&mut self, now: Nanos, number: u64) {
        self.record(LatencyStage::Committed, self.arrived[self.slot(number)], now);
    }

    /// Records the arrival of an event for the command at `cause`. `is_released` is false while the event
    /// still waits for the commit.
    #[inline]
    pub(crate) fn handle_event(&mut self, now: Nanos, cause: Seq, is_released: bool) {
        while let Some(order) = self.orders.front_mut().filter(|order| order.seq <= cause) {
            if order.seq == cause {
                let (arrived, answered) = (order.arrived, std::mem::replace(&mut order.answered, true));
                if !answered {
                    self.record(LatencyStage::Event, arrived, now);
                }
                if !is_released {
                    return;
                }
                self.reported.push(arrived);
            }
            self.orders.pop_front();
        }
    }

    /// Discards the tracked positions after a failover, because commands may be sequenced again at different
    /// ones.
    pub(crate) fn handle_new_epoch(&mut self) {
        self.orders.clear();
    }

    /// Resets the tracker when the gateway restarts as a new incarnation, because its command numbers then
    /// start at 1 again.
    pub(crate) fn handle_restart(&mut self) {
        self.arrived.fill(Nanos(0));
        self.sequenced = 0;
        self.orders.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::CommandKind;
    use wire::command::EpochOpen;
    use wire::frame::{self, Origin};
    use wire::{Incarnation, MAX_FRAME_LEN, NodeId, SourceSeq};

    /// Builds the header of command `number`, which arrived at `received`, and got sequence number `place` after
    /// another `later` nanoseconds.
    fn header(number: u64, order: bool, received: u64, later: u64, place: u64) -> FrameHeader {
        let mut bytes = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(5),
            incarnation: Incarnation(1),
            source_seq: SourceSeq(number),
            received: Nanos(received),
        };
        frame::write(&mut bytes, origin, &EpochOpen {});
        let mut header = *frame::header_of(&bytes).unwrap();
        if order {
            header.kind = CommandKind::CancelOrder as u8;
        }
        header.timestamp = Nanos(received + later);
        header.sequence = Seq(place);
        header
    }

    fn counts(tracker: &LatencyTracker) -> [u64; STAGES.len()] {
        STAGES.map(|stage| tracker.histograms.of(stage).count())
    }

    #[test]
    fn an_order_is_counted_once_at_each_stage_and_other_commands_are_not() {
        let mut tracker = LatencyTracker::new(8, 0x20..=0x22, LatencyHistograms::default());
        tracker.handle_sent(&header(1, false, 100, 0, 0));
        tracker.handle_sent(&header(2, true, 100, 0, 0));
        tracker.begin_cycle(Nanos(200));
        assert_eq!(counts(&tracker), [0; 4]);
        tracker.handle_sequenced(&header(1, false, 100, 50, 70));
        tracker.handle_sequenced(&header(2, true, 100, 50, 71));
        assert_eq!(counts(&tracker), [1, 0, 0, 0]);
        // The event comes before the commit, and waits for it.
        tracker.handle_event(Nanos(400), Seq(71), false);
        tracker.handle_event(Nanos(500), Seq(71), false);
        assert_eq!(counts(&tracker), [1, 1, 0, 0]);
        tracker.handle_committed(Nanos(600), 1);
        tracker.handle_committed(Nanos(600), 2);
        tracker.handle_event(Nanos(600), Seq(71), true);
        tracker.handle_event(Nanos(600), Seq(71), true);
        assert_eq!(counts(&tracker), [1, 1, 1, 0]);
        tracker.begin_cycle(Nanos(700));
        assert_eq!(counts(&tracker), [1; 4]);
    }

    #[test]
    fn an_order_that_another_sequencer_stamps_again_is_not_counted_twice() {
        let mut tracker = LatencyTracker::new(8, 0x20..=0x22, LatencyHistograms::default());
        tracker.handle_sent(&header(1, true, 100, 0, 0));
        tracker.begin_cycle(Nanos(200));
        tracker.handle_sequenced(&header(1, true, 100, 50, 70));
        tracker.handle_new_epoch();
        tracker.handle_sequenced(&header(1, true, 100, 600, 64));
        tracker.handle_event(Nanos(1_000), Seq(64), true);
        tracker.begin_cycle(Nanos(1_100));
        assert_eq!(counts(&tracker), [1, 1, 0, 1]);
    }
}
