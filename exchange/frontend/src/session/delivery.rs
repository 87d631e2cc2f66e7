//! Which reports a client has got: each event of its session once and in order, though the session may have
//! been at another gateway before.
//!
//! The events of a session are numbered without gaps. So a gateway that knows the last delivered one also
//! knows which are missing: those from the time when the client was away, or connected to another gateway.
//! They are fetched from the log, and later events wait.
//!
//! With the [`DeliveryMark`]s in the log, which say how far a client was served, another gateway can take over
//! the session of one that died.

use archive::ReportRange;
use wire::command::{MOST_UNMARKED, SessionMark};
use wire::event::SessionNumbers;
use wire::{Event, FrameError, ReportSeq, Seq, SessionId, prelude};

/// Bytes of events that wait during a fetch. Events beyond are fetched later.
const MAX_HELD_BYTES: usize = 1 << 20;

/// Events that are fetched at a time: a client that has missed more gets them piece by piece, as fast as it
/// reads.
const EVENTS_PER_FETCH: u32 = 512;

/// What to do with an event of the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryDecision {
    /// Report it now.
    Deliver,
    /// Nothing: it waits, was reported before, or the client is away.
    Skip,
    /// Fetch these events, which come before it. It waits.
    Fetch(ReportRange),
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum DeliveryState {
    /// The client is away.
    Paused,
    /// Events are reported as they come.
    Live,
    /// The events up to `upto` are being fetched; `held` are events after them.
    Fetching { upto: ReportSeq, held: Vec<u8> },
}

/// The delivery of one session's events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReportDelivery {
    session: SessionId,
    state: DeliveryState,
    /// The last event that was reported, or that needs no report.
    delivered: ReportSeq,
    /// Another gateway may have reported the events up to this one.
    uncertain_upto: ReportSeq,
    /// The last event that has come.
    latest: ReportSeq,
    /// The highest cause of an event that has come.
    latest_cause: Seq,
}

impl ReportDelivery {
    pub(crate) fn new(session: SessionId) -> Self {
        Self {
            session,
            state: DeliveryState::Paused,
            delivered: ReportSeq(0),
            uncertain_upto: ReportSeq(0),
            latest: ReportSeq(0),
            latest_cause: Seq(0),
        }
    }

    /// The session was logged on here, and the log knows these numbers. They count if another gateway had the
    /// session before. Otherwise this gateway may know more than the log.
    pub(crate) fn resume(&mut self, numbers: &SessionNumbers, had_other_gateway: bool) {
        if had_other_gateway {
            (self.delivered, self.uncertain_upto) = (numbers.told, numbers.doubtful);
        } else {
            self.delivered = self.delivered.max(numbers.told);
        }
    }

    /// The client has said itself which report it has got last.
    pub(crate) fn continue_after(&mut self, report: ReportSeq) {
        self.delivered = report;
    }

    /// The client is logged on.
    pub(crate) fn start(&mut self) {
        self.state = DeliveryState::Live;
    }

    /// The client is gone, or the session went to another gateway.
    pub(crate) fn pause(&mut self) {
        self.state = DeliveryState::Paused;
    }

    pub(crate) fn delivered(&self) -> ReportSeq {
        self.delivered
    }

    /// The number of the session's last event.
    pub(crate) fn latest(&self) -> ReportSeq {
        self.latest
    }

    /// Whether another gateway may have reported the last delivered event too.
    pub(crate) fn is_uncertain(&self) -> bool {
        self.delivered <= self.uncertain_upto
    }

    /// Notes an event that has just come, before it is handled.
    ///
    /// A later command's event has a higher number, unless a logon has let the numbers begin again, or an engine that was wrong has
    /// numbered the earlier ones. Then they continue from here: otherwise the client would miss as many right reports as that engine has
    /// sent too many, however much later.
    pub(crate) fn note_event(&mut self, cause: Seq, report: ReportSeq) {
        if cause > self.latest_cause && (1..=self.latest.0).contains(&report.0) {
            self.delivered = self.delivered.min(ReportSeq(report.0 - 1));
            (self.latest, self.uncertain_upto) = (report, self.uncertain_upto.min(self.delivered));
            if self.state != DeliveryState::Paused {
                self.state = DeliveryState::Live;
            }
        }
        (self.latest, self.latest_cause) = (self.latest.max(report), self.latest_cause.max(cause));
    }

    /// Takes an event of the session, which has just come or was fetched.
    pub(crate) fn handle_event(&mut self, report: ReportSeq, event: &[u8]) -> DeliveryDecision {
        self.latest = self.latest.max(report);
        match &mut self.state {
            _ if report <= self.delivered => DeliveryDecision::Skip,
            DeliveryState::Paused => DeliveryDecision::Skip,
            DeliveryState::Live if report == self.delivered.next() => {
                self.delivered = report;
                DeliveryDecision::Deliver
            }
            DeliveryState::Live => DeliveryDecision::Fetch(self.fetch(ReportSeq(report.0 - 1), event)),
            DeliveryState::Fetching { held, .. } => {
                if held.len() + event.len() <= MAX_HELD_BYTES {
                    held.extend_from_slice(event);
                }
                DeliveryDecision::Skip
            }
        }
    }

    /// Notes an event that cannot be reported now. [`ReportDelivery::fetch_missing`] brings it back.
    pub(crate) fn defer(&mut self, report: ReportSeq) {
        self.latest = self.latest.max(report);
    }

    /// The events that were asked for have come. Returns the held events: the caller hands in the fetched
    /// ones first, then these. `None` if the fetched events are not wanted any more.
    pub(crate) fn end_fetch(&mut self, wanted: &ReportRange) -> Option<Vec<u8>> {
        let DeliveryState::Fetching { upto, held } = &mut self.state else { return None };
        if (wanted.behind, wanted.upto) != (self.delivered, *upto) {
            return None;
        }
        let held = std::mem::take(held);
        self.state = DeliveryState::Live;
        Some(held)
    }

    /// Begins to fetch the missing events up to `upto`, a piece at a time. `event` waits.
    fn fetch(&mut self, upto: ReportSeq, event: &[u8]) -> ReportRange {
        let upto = upto.min(ReportSeq(self.delivered.0.saturating_add(EVENTS_PER_FETCH)));
        self.state = DeliveryState::Fetching { upto, held: event.to_vec() };
        ReportRange { session: self.session, behind: self.delivered, upto }
    }

    /// Returns what is still missing after all fetched and held events were handed in: there was no room to
    /// hold it.
    pub(crate) fn fetch_missing(&mut self) -> Option<ReportRange> {
        (self.state == DeliveryState::Live && self.delivered < self.latest)
            .then(|| self.fetch(self.latest, &[]))
    }

    /// No log holds the events up to this one any more.
    pub(crate) fn skip_to(&mut self, upto: ReportSeq) {
        self.delivered = self.delivered.max(upto);
    }
}

/// Splits bytes into events, which stand back to back.
pub(super) fn events(mut bytes: &[u8]) -> impl Iterator<Item = Result<Event<'_>, FrameError>> {
    std::iter::from_fn(move || {
        if bytes.is_empty() {
            return None;
        }
        let length = match prelude::peek(bytes) {
            Ok(prelude) => usize::from(prelude.length).min(bytes.len()),
            Err(error) => {
                bytes = &[];
                return Some(Err(error));
            }
        };
        let (event, rest) = bytes.split_at(length);
        bytes = rest;
        Some(Event::read(event))
    })
}

/// One step of a session writes fewer messages than this: 16 KiB of them.
const MAX_MESSAGES_AT_ONCE: u64 = 1_024;
/// Events after which a mark is due. Events after the last mark are reported again if this gateway dies.
const EVENTS_PER_MARK: u32 = 256;
/// Messages without an event after which a mark is due, long before the limit.
const OTHER_MESSAGES_PER_MARK: u64 = MOST_UNMARKED / 4;

/// How far a client was served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DeliveryMark {
    /// The last reported event.
    pub(crate) report: ReportSeq,
    /// MsgSeqNum (34) of the last message; 0 before the first.
    pub(crate) seq: u64,
}

impl DeliveryMark {
    /// The command that writes the mark into the log.
    pub(crate) fn to_command(self, session: SessionId) -> SessionMark {
        SessionMark { session, told: self.report, numbered: self.seq }
    }

    /// Messages since an earlier mark that do not report an event.
    fn other_messages_since(self, earlier: Self) -> u64 {
        let events = self.report.0.saturating_sub(earlier.report.0);
        self.seq.saturating_sub(earlier.seq).saturating_sub(u64::from(events))
    }
}

/// The marks of one session. A gateway that takes over the session of a dead one skips [`MOST_UNMARKED`]
/// numbers after the last committed mark, so no gateway may number messages further than that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DeliveryMarks {
    committed: DeliveryMark,
    /// The oldest and the newest tracked mark that is not committed yet, with the numbers of their commands. Under load
    /// the next mark is always sent before the latest one is committed.
    in_flight: Option<[(u64, DeliveryMark); 2]>,
}

impl DeliveryMarks {
    /// The session was logged on, and the log knows these numbers.
    pub(crate) fn reset(&mut self, numbers: &SessionNumbers) {
        let committed = DeliveryMark { report: numbers.told, seq: numbers.numbered };
        *self = Self { committed, in_flight: None };
    }

    /// The mark was sent as the command of this number.
    pub(crate) fn handle_sent(&mut self, number: u64, mark: DeliveryMark) {
        let earliest = self.in_flight.map_or((number, mark), |[earliest, _]| earliest);
        self.in_flight = Some([earliest, (number, mark)]);
    }

    fn handle_committed(&mut self, committed: u64) {
        while let Some([(number, mark), latest]) = self.in_flight
            && number <= committed
        {
            *self = Self { committed: mark, in_flight: (latest.0 > number).then_some([latest; 2]) };
        }
    }

    /// Whether a client that was served up to `mark` may get more. `committed` is the last committed command
    /// of this gateway.
    pub(crate) fn allow_more(&mut self, mark: DeliveryMark, committed: u64) -> bool {
        self.handle_committed(committed);
        mark.other_messages_since(self.committed) <= MOST_UNMARKED - MAX_MESSAGES_AT_ONCE
    }

    /// Whether another mark is due.
    pub(crate) fn is_due(&mut self, mark: DeliveryMark, committed: u64) -> bool {
        self.handle_committed(committed);
        let last = self.in_flight.map_or(self.committed, |[_, (_, mark)]| mark);
        mark.report.0.saturating_sub(last.report.0) >= EVENTS_PER_MARK
            || mark.other_messages_since(last) >= OTHER_MESSAGES_PER_MARK
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SESSION: SessionId = SessionId(7);

    #[test]
    fn a_busy_session_may_be_refused_any_number_of_orders_while_its_marks_are_committed_late() {
        let mut marks = DeliveryMarks::default();
        for number in 1..=1_000_u32 {
            let mark = DeliveryMark { report: ReportSeq(300 * number), seq: 1_000 * u64::from(number) };
            let committed = u64::from(number).saturating_sub(5);
            assert!(marks.allow_more(mark, committed) && marks.is_due(mark, committed), "{number}");
            assert!(marks.committed.seq <= 1_000 * committed, "only a committed mark counts");
            marks.handle_sent(number.into(), mark);
        }
    }

    /// A session whose client comes and goes, and whose missing events are found at any time.
    #[derive(Debug)]
    struct Story {
        delivery: ReportDelivery,
        last: u32,
        reported: Vec<u32>,
        wanted: Vec<ReportRange>,
    }

    impl Story {
        fn handle_event(&mut self, report: u32) {
            let bytes = report.to_le_bytes();
            match self.delivery.handle_event(ReportSeq(report), &bytes) {
                DeliveryDecision::Deliver => self.reported.push(report),
                DeliveryDecision::Skip => {}
                DeliveryDecision::Fetch(reports) => self.wanted.push(reports),
            }
        }

        fn finish_fetch(&mut self) {
            let Some(reports) = self.wanted.pop() else { return };
            let Some(held) = self.delivery.end_fetch(&reports) else { return };
            (reports.behind.0 + 1..=reports.upto.0).for_each(|report| self.handle_event(report));
            let held: Vec<u32> =
                held.chunks(4).map(|bytes| u32::from_le_bytes(bytes.try_into().expect("four"))).collect();
            held.into_iter().for_each(|report| self.handle_event(report));
            self.wanted.extend(self.delivery.fetch_missing());
        }
    }

    #[test]
    fn an_event_that_could_not_be_held_is_fetched_though_no_other_event_follows() {
        let mut delivery = ReportDelivery::new(SESSION);
        delivery.start();
        let piece = ReportRange { session: SESSION, behind: ReportSeq(0), upto: ReportSeq(1) };
        assert_eq!(delivery.handle_event(ReportSeq(2), &[0]), DeliveryDecision::Fetch(piece));
        assert_eq!(delivery.handle_event(ReportSeq(3), &vec![0; MAX_HELD_BYTES]), DeliveryDecision::Skip);
        assert_eq!(delivery.end_fetch(&piece), Some(vec![0]));
        assert_eq!(delivery.handle_event(ReportSeq(1), &[0]), DeliveryDecision::Deliver);
        assert_eq!(delivery.handle_event(ReportSeq(2), &[0]), DeliveryDecision::Deliver);
        let rest = ReportRange { session: SESSION, behind: ReportSeq(2), upto: ReportSeq(3) };
        assert_eq!(delivery.fetch_missing(), Some(rest));
    }

    #[test]
    fn reports_that_a_wrong_engine_has_sent_too_many_hide_no_later_one() {
        let mut delivery = ReportDelivery::new(SESSION);
        delivery.start();
        let mut is_delivered = |(cause, report)| {
            delivery.note_event(Seq(cause), ReportSeq(report));
            delivery.handle_event(ReportSeq(report), &[0]) == DeliveryDecision::Deliver
        };
        // Command 5 has one event, and the wrong engine has sent three.
        let events = [(5, 1), (5, 2), (5, 3), (5, 1), (9, 2), (9, 3), (9, 3)];
        assert_eq!(events.map(&mut is_delivered), [true, true, true, false, true, true, false]);
    }

    proptest! {
        #[test]
        fn every_event_is_reported_once_and_in_order(steps in prop::collection::vec(0..5_u8, 0..300), left in 0..40_u32) {
            let mut delivery = ReportDelivery::new(SESSION);
            delivery.resume(&SessionNumbers {
                next_client_seq: 1,
                told: ReportSeq(left),
                marked: 0,
                numbered: 0,
                doubtful: ReportSeq(left),
                orphaned_below: 0,
            }, true);
            let mut story = Story { delivery, last: left + 5, reported: Vec::new(), wanted: Vec::new() };
            for step in steps {
                match step {
                    0 => story.delivery.pause(),
                    1 => {
                        story.delivery.pause();
                        story.delivery.start();
                    }
                    2 => story.finish_fetch(),
                    _ => {
                        story.last += 1;
                        story.handle_event(story.last);
                    }
                }
            }
            story.delivery.pause();
            story.delivery.start();
            while story.reported.last() != Some(&story.last) {
                story.last += 1;
                story.handle_event(story.last);
                story.finish_fetch();
            }
            prop_assert_eq!(story.reported, (left + 1..=story.last).collect::<Vec<_>>());
        }
    }

    fn mark(report: u32, seq: u64) -> DeliveryMark {
        DeliveryMark { report: ReportSeq(report), seq }
    }

    #[test]
    fn only_a_committed_mark_allows_more_messages() {
        let mut marks = DeliveryMarks::default();
        let most = mark(10, 10 + MOST_UNMARKED - MAX_MESSAGES_AT_ONCE);
        assert!(marks.allow_more(most, 0));
        assert!(!marks.allow_more(mark(10, most.seq + 1), 0));
        marks.handle_sent(3, most);
        assert!(!marks.allow_more(mark(10, most.seq + 1), 2));
        assert!(marks.allow_more(mark(10, most.seq + 1), 3));
        assert!(marks.allow_more(mark(10, most.seq + MOST_UNMARKED - MAX_MESSAGES_AT_ONCE), 3));
    }

    #[test]
    fn a_mark_is_due_after_many_events_or_many_other_messages_and_only_once() {
        let mut marks = DeliveryMarks::default();
        assert!(!marks.is_due(mark(EVENTS_PER_MARK - 1, 1_000), 0));
        assert!(marks.is_due(mark(EVENTS_PER_MARK, 256), 0));
        assert!(marks.is_due(mark(0, OTHER_MESSAGES_PER_MARK), 0));
        marks.handle_sent(1, mark(0, OTHER_MESSAGES_PER_MARK));
        assert!(!marks.is_due(mark(0, OTHER_MESSAGES_PER_MARK + 5), 0), "one is on its way");
    }
}
