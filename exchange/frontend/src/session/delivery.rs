//! Delivers each event of a session to its client once and in order, even across gateways.
//!
//! The engine gives each session's events consecutive report numbers. From the last delivered number, a
//! gateway can therefore tell which events the client missed while it was disconnected or at another gateway.
//! The gateway fetches those from the log, and holds back newer events until the gap is filled.
//!
//! The gateway periodically writes a delivery watermark ([`DeliveryMark`]) to the log. If that gateway dies,
//! the next one resumes from the last committed watermark. Reports after the watermark may already have been
//! sent, so FIX clients receive them with PossResend (97).

use super::waiting_events::WaitingEvents;
use archive::ReportRange;
use exchange_messages::command::{MOST_UNMARKED, SessionMark};
use exchange_messages::event::SessionNumbers;
use wire::{Event, FrameError, ReportSeq, Seq, SessionId, prelude};

/// The maximum number of events per fetch. A client that has missed more receives them in chunks, at the pace
/// at which it reads.
const EVENTS_PER_FETCH: u32 = 512;

/// What to do with an event of the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryDecision {
    /// Report it now.
    Deliver,
    /// Send nothing: the event must wait for earlier ones, was already reported, or the client is disconnected.
    Skip,
    /// Fetch this range of earlier events first. The new event is buffered meanwhile.
    Fetch(ReportRange),
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum DeliveryState {
    /// The client is not logged on at this gateway.
    Paused,
    /// Events are reported as they come.
    Live,
    /// The events up to `upto` are being fetched.
    Fetching { upto: ReportSeq },
}

/// Tracks which of a session's events have been reported, and detects gaps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReportDelivery {
    session: SessionId,
    state: DeliveryState,
    waiting: WaitingEvents,
    /// The last event that was reported, or that needs no report.
    delivered: ReportSeq,
    /// Set during a read-only logon (`Logon::ONLY_LOOKS`): the real delivery watermark. `delivered` is reset to it
    /// when that connection ends, so the session's own client still gets the reports.
    borrowed_at: Option<ReportSeq>,
    /// Another gateway may have reported the events up to this one.
    uncertain_upto: ReportSeq,
    /// The highest report number seen for this session.
    latest: ReportSeq,
    /// The highest log sequence number among the commands that produced this session's events.
    latest_cause: Seq,
}

impl ReportDelivery {
    pub(crate) fn new(session: SessionId) -> Self {
        Self {
            session,
            state: DeliveryState::Paused,
            waiting: WaitingEvents::default(),
            delivered: ReportSeq(0),
            borrowed_at: None,
            uncertain_upto: ReportSeq(0),
            latest: ReportSeq(0),
            latest_cause: Seq(0),
        }
    }

    /// Resumes delivery after a logon at this gateway. The log's `numbers` are authoritative if another
    /// gateway owned the session before. Otherwise this gateway may have delivered more than the log records.
    pub(crate) fn resume(&mut self, numbers: &SessionNumbers, had_other_gateway: bool) {
        self.end_borrowing();
        if had_other_gateway {
            (self.delivered, self.uncertain_upto) = (numbers.told, numbers.doubtful);
        } else if numbers.numbered == 0 && { numbers.told } < { numbers.doubtful } {
            // The sequence numbers were reset, and the client may not have read the reports after `told`.
            (self.delivered, self.uncertain_upto) = (numbers.told, numbers.doubtful.max(self.delivered));
        } else {
            self.delivered = self.delivered.max(numbers.told);
        }
    }

    /// Resumes after `report`, the last report that a binary client says it has received. If it `only_looks`, what
    /// it gets does not count once it has gone.
    pub(crate) fn continue_after(&mut self, report: ReportSeq, only_looks: bool) {
        self.borrowed_at = only_looks.then_some(self.watermark());
        self.delivered = report;
    }

    pub(crate) fn is_borrowed(&self) -> bool {
        self.borrowed_at.is_some()
    }

    fn end_borrowing(&mut self) {
        self.delivered = self.borrowed_at.take().unwrap_or(self.delivered);
    }

    /// The last event that counts as delivered to the session's own client.
    pub(crate) fn watermark(&self) -> ReportSeq {
        self.borrowed_at.unwrap_or(self.delivered)
    }

    /// Starts delivery once the client is logged on.
    pub(crate) fn start(&mut self) {
        self.state = DeliveryState::Live;
    }

    /// Stops delivery, for example when the client disconnects or the session moves to another gateway.
    pub(crate) fn pause(&mut self) {
        self.state = DeliveryState::Paused;
        self.waiting.clear();
        self.end_borrowing();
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

    /// Records a newly arrived event before it is handled. `cause` is the sequence number of its originating
    /// command.
    ///
    /// A session's report numbers normally only rise. They go backwards if a logon has reset them, or if a
    /// faulty engine produced too many reports before a correct one took over. In both cases, this function
    /// rewinds delivery to the new event. Without that, new reports would be dropped as duplicates because
    /// their numbers had already been used.
    pub(crate) fn note_event(&mut self, cause: Seq, report: ReportSeq) {
        if cause > self.latest_cause && (1..=self.latest.0).contains(&report.0) {
            self.delivered = self.delivered.min(ReportSeq(report.0 - 1));
            self.borrowed_at = self.borrowed_at.map(|at| at.min(ReportSeq(report.0 - 1)));
            (self.latest, self.uncertain_upto) = (report, self.uncertain_upto.min(self.delivered));
            self.waiting.clear();
            if self.state != DeliveryState::Paused {
                self.state = DeliveryState::Live;
            }
        }
        (self.latest, self.latest_cause) = (self.latest.max(report), self.latest_cause.max(cause));
    }

    /// Decides what to do with a live or fetched event, and advances the delivery state.
    pub(crate) fn handle_event(&mut self, report: ReportSeq, event: &[u8]) -> DeliveryDecision {
        self.latest = self.latest.max(report);
        if self.state == DeliveryState::Live && report == self.delivered.next() {
            self.delivered = report;
            return DeliveryDecision::Deliver;
        }
        if report <= self.delivered {
            return DeliveryDecision::Skip;
        }
        self.defer(report, event);
        self.fetch_missing().map_or(DeliveryDecision::Skip, DeliveryDecision::Fetch)
    }

    /// Records an event that cannot be reported now. [`ReportDelivery::take_waiting`] returns it later, or
    /// [`ReportDelivery::fetch_missing`] fetches it.
    pub(crate) fn defer(&mut self, report: ReportSeq, event: &[u8]) {
        self.latest = self.latest.max(report);
        if self.state != DeliveryState::Paused && report > self.delivered {
            self.waiting.push(report, event);
        }
    }

    /// Whether the next event to report is waiting in memory.
    #[inline]
    pub(crate) fn is_next_waiting(&mut self) -> bool {
        self.state == DeliveryState::Live
            && self.waiting.first_after(self.delivered) == Some(self.delivered.next())
    }

    /// Removes the event that follows the last delivered one from the buffer, if it is there. It counts as
    /// delivered only once the caller passes it to [`ReportDelivery::handle_event`].
    pub(crate) fn take_waiting(&mut self) -> Option<Box<[u8]>> {
        if self.is_next_waiting() { self.waiting.pop() } else { None }
    }

    /// Completes the fetch of `wanted`, whose events the caller must then handle. Returns false if the fetch
    /// is stale.
    pub(crate) fn end_fetch(&mut self, wanted: &ReportRange) -> bool {
        let is_current =
            self.state == DeliveryState::Fetching { upto: wanted.upto } && wanted.behind == self.delivered;
        if is_current {
            self.state = DeliveryState::Live;
        }
        is_current
    }

    /// Starts fetching the next chunk of events if delivery lags and they are not waiting in memory. Returns
    /// the range to fetch.
    pub(crate) fn fetch_missing(&mut self) -> Option<ReportRange> {
        if self.state != DeliveryState::Live || self.delivered >= self.latest || self.is_next_waiting() {
            return None;
        }
        let last_missing =
            self.waiting.first_after(self.delivered).map_or(self.latest.0, |first| first.0 - 1);
        let upto = ReportSeq(last_missing.min(self.delivered.0.saturating_add(EVENTS_PER_FETCH)));
        self.state = DeliveryState::Fetching { upto };
        Some(ReportRange { session: self.session, behind: self.delivered, upto })
    }

    /// Treats the events up to `upto` as delivered, because no log retains them.
    pub(crate) fn skip_to(&mut self, upto: ReportSeq) {
        self.delivered = self.delivered.max(upto);
    }
}

/// Iterates over the events concatenated in `bytes`.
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

/// An upper bound on the messages that a FIX session writes between two checks of the watermark limit. It
/// writes about 16 KiB at a time.
const MAX_MESSAGES_AT_ONCE: u64 = 1_024;
/// A delivery watermark is due after this many events. If the gateway fails, the events after the last
/// watermark are reported again.
const EVENTS_PER_MARK: u32 = 256;
/// A delivery watermark is also due after this many messages that report no event, such as heartbeats. This
/// is well below `MOST_UNMARKED`, the limit at which the client would have to be disconnected.
const OTHER_MESSAGES_PER_MARK: u64 = MOST_UNMARKED / 4;

/// A delivery watermark: how much the gateway has sent to a client.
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

    /// The number of messages sent since `earlier` that report no event, such as heartbeats and gateway
    /// rejections.
    fn other_messages_since(self, earlier: Self) -> u64 {
        let events = self.report.0.saturating_sub(earlier.report.0);
        self.seq.saturating_sub(earlier.seq).saturating_sub(u64::from(events))
    }
}

/// The committed and in-flight delivery watermarks of one session.
///
/// A watermark records in the log how much a client has been sent. Messages that report no event, such as
/// heartbeats, leave no other trace there. After a failover, the new gateway therefore skips
/// [`MOST_UNMARKED`] sequence numbers to cover them. No gateway may send more such messages than that after
/// the last committed watermark, or a number could be reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DeliveryMarks {
    committed: DeliveryMark,
    /// The oldest and the newest tracked watermark that have not committed, each with its command number.
    /// Tracking only the newest would never see a commit under load, where each watermark is sent before the
    /// previous one commits.
    in_flight: Option<[(u64, DeliveryMark); 2]>,
}

impl DeliveryMarks {
    /// Restarts from the watermark that the log reports at logon.
    pub(crate) fn reset(&mut self, numbers: &SessionNumbers) {
        let committed = DeliveryMark { report: numbers.told, seq: numbers.numbered };
        *self = Self { committed, in_flight: None };
    }

    /// Records that `mark` was sent as command `number`.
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

    /// Whether more messages may be sent after `mark` without running too far ahead of the committed
    /// watermark. `committed` is the number of this gateway's last committed command.
    pub(crate) fn allow_more(&mut self, mark: DeliveryMark, committed: u64) -> bool {
        self.handle_committed(committed);
        mark.other_messages_since(self.committed) <= MOST_UNMARKED - MAX_MESSAGES_AT_ONCE
    }

    /// Whether enough has been sent since the last watermark that `mark` should be written to the log.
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
    use crate::session::waiting_events::MAX_WAITING_BYTES;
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

    /// Models a session whose client connects and disconnects, and whose fetches complete at arbitrary times.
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
            if self.delivery.end_fetch(&reports) {
                (reports.behind.0 + 1..=reports.upto.0).for_each(|report| self.handle_event(report));
                self.report_waiting();
            }
        }

        fn report_waiting(&mut self) {
            while let Some(event) = self.delivery.take_waiting() {
                self.handle_event(u32::from_le_bytes((*event).try_into().expect("four bytes")));
            }
            self.wanted.extend(self.delivery.fetch_missing());
        }
    }

    #[test]
    fn an_event_that_could_not_be_held_is_fetched_though_no_other_event_follows() {
        let mut delivery = ReportDelivery::new(SESSION);
        delivery.start();
        let piece = ReportRange { session: SESSION, behind: ReportSeq(0), upto: ReportSeq(1) };
        assert_eq!(delivery.handle_event(ReportSeq(2), &[0]), DeliveryDecision::Fetch(piece));
        assert_eq!(delivery.handle_event(ReportSeq(3), &vec![0; MAX_WAITING_BYTES]), DeliveryDecision::Skip);
        assert!(delivery.end_fetch(&piece));
        assert_eq!(delivery.handle_event(ReportSeq(1), &[0]), DeliveryDecision::Deliver);
        assert_eq!(delivery.take_waiting().as_deref(), Some(&[0][..]));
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
        // Command 5 should produce one event, but the diverged engine sent three.
        let events = [(5, 1), (5, 2), (5, 3), (5, 1), (9, 2), (9, 3), (9, 3)];
        assert_eq!(events.map(&mut is_delivered), [true, true, true, false, true, true, false]);
    }

    proptest! {
        #[test]
        fn every_event_is_reported_once_and_in_order(steps in prop::collection::vec(0..7_u8, 0..300), left in 0..40_u32) {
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
                    3 => story.report_waiting(),
                    4 => {
                        story.last += 1;
                        story.delivery.defer(ReportSeq(story.last), &story.last.to_le_bytes());
                    }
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
