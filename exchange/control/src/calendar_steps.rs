//! Tracks the trading calendar's steps (phase changes and ends of day) that the leader still has to sequence.
//!
//! A step's frame carries the scheduled time as its timestamp, and no frame with that time or a later one may
//! precede it. The log's last timestamp therefore shows which steps are done. A new leader can tell which
//! were missed, and never repeats one.

use calendar::{ScheduledStep, TradingCalendar};
use std::collections::VecDeque;
use wire::Nanos;

/// The scheduled phase changes and ends of day that have not been sequenced yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CalendarSteps {
    calendar: Option<TradingCalendar>,
    /// All steps up to this time are done, or no longer matter.
    done: Nanos,
    /// The steps that are due.
    due: VecDeque<ScheduledStep>,
    /// The time of the next calendar step that is not yet in `due`; `u64::MAX` if there is none.
    next: Nanos,
}

impl CalendarSteps {
    /// Creates the schedule for a leader whose log ends with the timestamp `since`.
    pub(crate) fn new(calendar: Option<TradingCalendar>, since: Nanos, now: Nanos) -> Self {
        let mut steps = Self { calendar, done: since, due: VecDeque::new(), next: Nanos(0) };
        steps.refresh(now);
        steps
    }

    /// The time of the first step that is not done.
    pub(crate) fn next(&self) -> Nanos {
        self.due.front().map_or(self.next, |step| step.at)
    }

    /// Returns the next step if it is due, and marks it as done.
    pub(crate) fn poll(&mut self, now: Nanos) -> Option<ScheduledStep> {
        if self.due.is_empty() && self.next <= now {
            self.refresh(now);
        }
        let step = self.due.pop_front()?;
        self.done = step.at;
        if self.due.is_empty() {
            self.refresh(now);
        }
        Some(step)
    }

    fn refresh(&mut self, now: Nanos) {
        let Some(calendar) = &self.calendar else {
            self.next = Nanos(u64::MAX);
            return;
        };
        self.due = calendar.due_steps(self.done, now).into();
        self.next = calendar.next_step(self.done.max(now)).map_or(Nanos(u64::MAX), |step| step.at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use calendar::{CalendarStep, TradingHours, Weekdays, Zone, parse_time};
    use exchange_messages::terms::Phase;
    use proptest::prelude::*;
    use sequencer::Stamper;
    use wire::command::Tick;
    use wire::{Epoch, Frame, NodeId, Position, Seq};

    const HOUR: u64 = 3_600 * Nanos::SECOND.0;
    /// A midnight in UTC.
    const DAY: u64 = 20_000 * 24 * HOUR;

    fn trading() -> Option<TradingCalendar> {
        let time = |text| parse_time(text).expect("a time");
        let hours = TradingHours {
            pre_open: None,
            opening_auction: None,
            open: time("09:00"),
            closing_auction: None,
            close: time("17:00"),
            end_of_day: time("18:00"),
        };
        TradingCalendar::new(Zone::UTC, Weekdays::ALL, hours, Default::default(), Default::default()).ok()
    }

    #[test]
    fn each_step_is_given_once_when_its_time_has_come() {
        let at = |hour: u64| Nanos(DAY + hour * HOUR);
        let mut steps = CalendarSteps::new(trading(), at(8), at(8));
        assert!(steps.next() > at(8) && steps.poll(at(8)).is_none());
        let open = steps.next();
        assert!(steps.next() <= open && open >= at(9) && open < at(10));
        assert_eq!(steps.poll(open).map(|step| step.step), Some(CalendarStep::Phase(Phase::Continuous)));
        assert_eq!(steps.poll(at(10)), None);
        // After stalling overnight, the leader ends the missed day and opens the next one.
        let done: Vec<CalendarStep> =
            std::iter::from_fn(|| steps.poll(at(24 + 10))).map(|step| step.step).collect();
        assert_eq!(
            done,
            [
                CalendarStep::Phase(Phase::Closed),
                CalendarStep::EndDay,
                CalendarStep::Phase(Phase::Continuous)
            ]
        );
        assert!(steps.next() > at(24 + 10));
    }

    /// A simplified log: each frame's timestamp, and its calendar step if it is one.
    type Log = Vec<(Nanos, Option<CalendarStep>)>;

    /// Simulates a leader that sequences one tick a minute until `until`, then fails and loses its last
    /// `lost` frames.
    fn lead(log: &mut Log, epoch: u32, (from, until): (Nanos, Nanos), lost: usize) {
        let since = log.last().map_or(from, |(at, _)| *at);
        let mut steps = CalendarSteps::new(trading(), since, from);
        let parent = Position { epoch: Epoch(epoch - 1), seq: Seq(log.len() as u64), ..Position::GENESIS };
        let mut stamper = Stamper::new(NodeId(1), Epoch(epoch), parent, since);
        stamper.set_time_limit(steps.next());
        let committed = log.len();
        let (mut now, mut stamped) = (from, Vec::new());
        while now <= until {
            let mut out =
                |bytes: &[u8]| stamped.push(Frame::read(bytes).expect("just stamped").header().timestamp);
            // The first frame of an epoch comes before any step.
            stamper.stamp_command(now, &Tick {}, &mut out);
            log.push((stamped[stamped.len() - 1], None));
            while let Some(step) = steps.poll(now) {
                let mut out = |bytes: &[u8]| {
                    stamped.push(Frame::read(bytes).expect("just stamped").header().timestamp);
                };
                stamper.set_time_limit(steps.next());
                stamper.stamp_command(step.at, &Tick {}, &mut out);
                assert_eq!(stamped.last(), Some(&step.at), "a step has its own time");
                log.push((step.at, Some(step.step)));
            }
            now = now.saturating_add(Nanos(HOUR / 60));
        }
        // The rest was not committed, and is lost with its leader.
        log.truncate(committed.max(log.len().saturating_sub(lost)));
    }

    proptest! {
        /// Leaders fail and lose their log tails, and their clocks are skewed. Each calendar step must still
        /// appear in the log exactly once, before every frame with a later timestamp.
        #[test]
        fn each_step_stands_in_the_log_once_whichever_sequencer_leads(
            reigns in prop::collection::vec((1..600_u64, 0..6_usize, 0..120_u64), 1..30),
        ) {
            let mut log = Log::new();
            let mut now = Nanos(DAY);
            for (nth, (minutes, lost, ahead)) in reigns.into_iter().enumerate() {
                let until = now.saturating_add(Nanos(minutes * HOUR / 60));
                // The clocks of hosts differ by up to two seconds.
                let from = now.saturating_add(Nanos(ahead * Nanos::SECOND.0 / 60));
                lead(&mut log, nth as u32 + 1, (from, until), lost);
                now = until;
            }
            prop_assert!(log.is_sorted_by_key(|(at, _)| *at));
            let Some((last, _)) = log.last() else { return Ok(()) };
            let found: Vec<(Nanos, CalendarStep)> = log.iter().filter_map(|(at, step)| Some((*at, (*step)?))).collect();
            let calendar = trading().expect("a good day");
            let begin = log[0].0;
            let expected: Vec<(Nanos, CalendarStep)> =
                calendar.upcoming(begin).take_while(|step| step.at <= *last).map(|step| (step.at, step.step)).collect();
            prop_assert_eq!(found, expected);
        }
    }

    #[test]
    fn without_a_calendar_nothing_is_ever_due() {
        let mut steps = CalendarSteps::new(None, Nanos(0), Nanos(DAY));
        assert!(steps.next() > Nanos(u64::MAX - 1) && steps.poll(Nanos(DAY)).is_none());
    }
}
