//! Measures where the time of an order goes: from its arrival until it is stamped, answered, committed and
//! reported.
//!
//! The times are those of the duty cycle, one reading of the clock each. So what happens within a cycle
//! counts as done when the next one begins: a little late, never early.

use node::Metrics;
use node::metrics::{ByLabel, Histogram};
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use wire::frame::FrameHeader;
use wire::{Nanos, Seq};

/// A stage on an order's way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LatencyStage {
    /// The sequencer has stamped the order, by its own clock.
    Stamped,
    /// The first event of the order is there.
    Event,
    /// The gateway knows that a majority of the loggers holds the order. It checks when an event is there, so
    /// this takes longer than the event only where loggers are slower.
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
            "Time from the arrival of an order, replace or cancel until it was stamped by the sequencer (by that host's clock), \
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
    /// Whether its first event was counted.
    answered: bool,
}

/// Measures the orders of this gateway that are in flight.
#[derive(Debug)]
pub(crate) struct LatencyTracker {
    /// The kinds of commands that are measured.
    timed: RangeInclusive<u8>,
    histograms: LatencyHistograms,
    /// Arrival time of each order in flight, by command number modulo the length; 0 for other commands.
    arrived: Box<[Nanos]>,
    /// The last command number that was seen in the stream.
    sequenced: u64,
    orders: VecDeque<SequencedOrder>,
    /// Arrival times of the orders that were reported in this cycle.
    reported: Vec<Nanos>,
}

impl LatencyTracker {
    /// At most `in_flight` commands are in flight.
    pub(crate) fn new(in_flight: u64, timed: RangeInclusive<u8>, histograms: LatencyHistograms) -> Self {
        let slots = usize::try_from(in_flight).expect("a ring in memory").next_power_of_two();
        Self {
            timed,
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

    fn slot(&self, number: u64) -> usize {
        // The length is a power of two that fits a usize.
        (number & (self.arrived.len() as u64 - 1)) as usize
    }

    fn record(&self, stage: LatencyStage, arrived: Nanos, now: Nanos) {
        if arrived != Nanos(0) {
            self.histograms.of(stage).record_alone(now.since(arrived));
        }
    }

    /// Begins a cycle: the reports of the last one are sent.
    pub(crate) fn begin_cycle(&mut self, now: Nanos) {
        while let Some(arrived) = self.reported.pop() {
            self.record(LatencyStage::Reported, arrived, now);
        }
    }

    /// A command was sent under this number.
    pub(crate) fn handle_sent(&mut self, number: u64, header: &FrameHeader) {
        let is_order = self.timed.contains(&header.kind);
        let slot = self.slot(number);
        self.arrived[slot] = if is_order { header.timestamp } else { Nanos(0) };
    }

    /// A command of this incarnation is in the stream.
    pub(crate) fn handle_sequenced(&mut self, number: u64, header: &FrameHeader) {
        let arrived = self.arrived[self.slot(number)];
        if arrived == Nanos(0) {
            return;
        }
        // After a change of sequencers some commands are stamped again.
        if number > self.sequenced {
            self.sequenced = number;
            self.record(LatencyStage::Stamped, arrived, header.timestamp);
        }
        self.orders.push_back(SequencedOrder { seq: header.sequence, arrived, answered: false });
    }

    /// A command of this incarnation is committed.
    pub(crate) fn handle_committed(&mut self, now: Nanos, number: u64) {
        self.record(LatencyStage::Committed, self.arrived[self.slot(number)], now);
    }

    /// An event of this cause is there. `is_released` says whether its client is told now or later.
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

    /// Another sequencer leads: commands may be stamped again, at other positions.
    pub(crate) fn handle_new_epoch(&mut self) {
        self.orders.clear();
    }

    /// Another incarnation begins: commands are numbered from 1 again.
    pub(crate) fn handle_restart(&mut self) {
        self.arrived.fill(Nanos(0));
        self.sequenced = 0;
        self.orders.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::command::EpochOpen;
    use wire::frame::{self, Origin};
    use wire::{CommandKind, Incarnation, MAX_FRAME_LEN, NodeId, SourceSeq};

    /// The header of a command that arrived at `received` and was stamped at `place`, `later` nanoseconds
    /// after.
    fn header(order: bool, received: u64, later: u64, place: u64) -> FrameHeader {
        let mut bytes = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(5),
            incarnation: Incarnation(1),
            source_seq: SourceSeq(1),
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
        tracker.handle_sent(1, &header(false, 100, 0, 0));
        tracker.handle_sent(2, &header(true, 100, 0, 0));
        tracker.begin_cycle(Nanos(200));
        assert_eq!(counts(&tracker), [0; 4]);
        tracker.handle_sequenced(1, &header(false, 100, 50, 70));
        tracker.handle_sequenced(2, &header(true, 100, 50, 71));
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
        tracker.handle_sent(1, &header(true, 100, 0, 0));
        tracker.begin_cycle(Nanos(200));
        tracker.handle_sequenced(1, &header(true, 100, 50, 70));
        tracker.handle_new_epoch();
        tracker.handle_sequenced(1, &header(true, 100, 600, 64));
        tracker.handle_event(Nanos(1_000), Seq(64), true);
        tracker.begin_cycle(Nanos(1_100));
        assert_eq!(counts(&tracker), [1, 1, 0, 1]);
    }
}
