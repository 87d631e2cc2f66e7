//! Serves a ResendRequest for messages that are not in the outbox, because another gateway sent them or they
//! were evicted. This is called a *recall*. Reports are rebuilt from the events in the log, and a gateway's
//! own rejections come from [its records](super::rejection_log).
//!
//! The log does not store the MsgSeqNum of each report. Counting back from a report whose number is known, a
//! recall gives every report the highest number that it could have had. The client may therefore receive
//! reports that it already has, marked with PossResend (97), but it never misses one.
//!
//! Numbers are assigned backwards and messages are sent forwards, so a recall has two passes. The first reads
//! the events from the newest to the oldest, and notes only which numbers each chunk gets. The second fetches
//! each chunk again when the client is ready for it. Only one chunk of events is in memory at a time, and a
//! recall that fits into one chunk needs a single fetch.

use super::poss_dup::is_never_reported;
use super::rejection_log::{self, RecordedAnswer};
use super::{FixSession, is_for_fix};
use crate::fix::reports::{self, ReportContext};
use crate::session::core::SessionCore;
use crate::session::delivery::{DeliveryMark, events};
use archive::ReportRange;
use exchange_messages::event::RejectReason;
use exchange_messages::{EventData, ExchangeEvent};
use fix::{MemoryOutbox, Outbox, Session};
use std::collections::BTreeMap;
use std::ops::Range;
use wire::{Event, FrameError, Nanos, ReportSeq};

/// The number of events in one fetch. Other sessions wait while these are encoded.
const EVENTS_PER_CHUNK: u32 = 1_024;

/// The maximum number of gateway rejections to recover for a resend. Unlike reports, they all stay in memory
/// during the recall. The client is told if older ones are left out.
const MAX_RECALLED_REJECTIONS: usize = 1 << 18;

/// A range of events that is fetched from the log in one request, and the MsgSeqNums under which their
/// reports are resent.
#[derive(Clone)]
struct Chunk {
    events: ReportRange,
    numbers: Range<u64>,
}

/// The state of a recall: rebuilding from the log the messages that a client's ResendRequest asks for and the
/// outbox lacks.
pub(crate) struct MessageRecall {
    /// The sequence numbers to rebuild.
    numbers: Range<u64>,
    /// The newest report to rebuild, and the highest MsgSeqNum under which it can have been sent.
    newest: DeliveryMark,
    /// Reports up to this one were delivered before the sequence numbers were last reset.
    before_reset: ReportSeq,
    /// Whether the backward search through the log has reached the last sequence number reset. Rejections
    /// recorded before that reset have obsolete MsgSeqNums and are ignored.
    has_all_rejections: bool,
    /// The gateway rejections found in the log so far, by the MsgSeqNum under which each was sent.
    answers: BTreeMap<u64, RecordedAnswer>,
    /// The chunks that the backward search through the log has found so far, newest first. Their MsgSeqNum
    /// ranges are contiguous.
    chunks: Vec<Chunk>,
    /// The events that have been requested from a logger.
    fetching: Option<ReportRange>,
    /// The highest MsgSeqNum whose message may be lost, in that it cannot be rebuilt from the log.
    lost_upto: Option<u64>,
    /// The value of `lost_upto` that the client was last told about.
    announced_loss: Option<u64>,
}

/// Encodes reports into an outbox instead of a connection.
struct Encoder<'a> {
    session: Session<MemoryOutbox>,
    context: ReportContext<'a>,
}

impl Encoder<'_> {
    /// Encodes the report for `event`, and returns whether there is one.
    fn encode(&mut self, event: &Event<'_>) -> Result<bool, FrameError> {
        Ok(is_for_fix(event)
            && !event.known_data()?.is_some_and(|data| is_never_reported(&data))
            && reports::report(&mut self.session, event.header().timestamp, event, self.context)?)
    }
}

impl MessageRecall {
    pub(crate) fn is_fetching(&self, events: &ReportRange) -> bool {
        self.fetching == Some(*events)
    }

    /// Whether the backward search through the log has needed more than one fetch, and is still running.
    pub(super) fn is_long_search(&self) -> bool {
        !self.chunks.is_empty() && !self.unassigned().is_empty()
    }

    /// The requested MsgSeqNums that are not yet assigned to a chunk of events. The backward search through
    /// the log ends when there are none.
    fn unassigned(&self) -> Range<u64> {
        self.numbers.start..self.chunks.last().map_or(self.numbers.end, |chunk| chunk.numbers.start)
    }

    /// The MsgSeqNums in `numbers` that are available for reports, in descending order. Excludes those of
    /// recorded rejections, and those above the newest report's.
    fn free(&self, numbers: &Range<u64>) -> impl Iterator<Item = u64> {
        let numbers = numbers.start..numbers.end.min(self.newest.seq + 1);
        numbers.rev().filter(|seq| !self.answers.contains_key(seq))
    }

    /// Collects the gateway rejections and the sequence number resets recorded in `events`. A rejection is
    /// written to the log after it is sent. Searching backwards therefore finds it before any older report
    /// could be assigned its MsgSeqNum.
    fn collect_answers(&mut self, events: &[Event<'_>]) -> Result<(), FrameError> {
        let unassigned = self.unassigned();
        for event in events.iter().rev().filter(|event| is_for_fix(event)) {
            let Some(data) = event.known_data()? else { continue };
            match data {
                EventData::SessionNumbers(numbers) => {
                    self.has_all_rejections |= numbers.next_client_seq == 1;
                    // The sequence numbers were reset here, so the search need not go further back than
                    // `told`, the last report delivered before the reset. The reset's own event is not the
                    // boundary, because reports that were still undelivered were sent under the new numbers.
                    if numbers.marked == 0 {
                        self.before_reset = self.before_reset.max(numbers.told);
                    }
                }
                // Ignore a record from a gateway that had already lost the session. The new owner asked the
                // client to resend those requests.
                EventData::StatusRejected(rejected) if rejected.reason == RejectReason::NotLoggedOn => {}
                _ if self.has_all_rejections => {}
                _ => {
                    let answers = rejection_log::recorded(event.attachments());
                    for answer in answers.filter(|answer| unassigned.contains(&answer.seq)) {
                        self.answers.entry(answer.seq).or_insert(answer);
                    }
                    while self.answers.len() > MAX_RECALLED_REJECTIONS {
                        self.lost_upto = self.lost_upto.max(self.answers.pop_first().map(|(seq, _)| seq));
                    }
                }
            }
        }
        Ok(())
    }

    /// Assigns MsgSeqNums to a chunk's reports, counting down from the highest available one, and returns the
    /// reports newest first. If the loggers did not supply an event for which a number is still available,
    /// records the loss in `lost_upto`.
    fn assign_numbers<'e>(
        &mut self,
        chunk: &Chunk,
        events: &'e [Event<'e>],
        encoder: &mut Encoder<'_>,
    ) -> Result<Vec<(u64, &'e Event<'e>)>, FrameError> {
        let oldest = chunk.events.behind.max(self.before_reset).0 + 1;
        let newest = chunk.events.upto.min(self.newest.report).0;
        let report_of = |event: &Event<'_>| { event.header().report }.0;
        let (mut numbered, mut lost_upto) = (Vec::new(), self.lost_upto);
        let mut free = self.free(&chunk.numbers).peekable();
        for report in (oldest..=newest).rev() {
            let Some(&seq) = free.peek() else { break };
            let Ok(at) = events.binary_search_by_key(&report, report_of) else {
                lost_upto = lost_upto.max(Some(seq));
                continue;
            };
            // Some events produce no FIX message. They must not use up a MsgSeqNum, or an older report would
            // be left without one.
            if encoder.encode(&events[at])? {
                numbered.push((seq, &events[at]));
                free.next();
            }
        }
        drop(free);
        self.lost_upto = lost_upto;
        Ok(numbered)
    }

    /// Records a chunk that the backward search has read. Returns the next older range of events to fetch, or
    /// `None` if the search is complete. `lowest_used` is the MsgSeqNum assigned to the chunk's oldest
    /// report.
    fn add_chunk(&mut self, chunk: Chunk, lowest_used: Option<u64>, is_removed: bool) -> Option<ReportRange> {
        let Chunk { events, numbers } = chunk;
        let rest = numbers.start..lowest_used.unwrap_or(numbers.end);
        let needs_records = events.behind > self.newest.report;
        // Loggers delete their oldest events first. If none of this chunk's events is left, older ones are
        // gone too, so stop searching.
        let is_exhausted = is_removed && self.lost_upto.is_some();
        let needs_reports = !is_exhausted && self.free(&rest).next().is_some();
        if events.behind <= self.before_reset || !(needs_records || needs_reports) {
            self.chunks.push(Chunk { events, numbers });
            return None;
        }
        self.chunks.push(Chunk { events, numbers: rest.end..numbers.end });
        let behind = ReportSeq(events.behind.0.saturating_sub(EVENTS_PER_CHUNK));
        Some(ReportRange { behind, upto: events.behind, ..events })
    }

    /// Builds the messages to resend for the MsgSeqNums in `numbers`. Encodes the reports in `numbered`, and
    /// interleaves the recorded gateway rejections in sequence order.
    fn messages(
        &self,
        numbers: Range<u64>,
        numbered: &[(u64, &Event<'_>)],
        mut encoder: Encoder<'_>,
    ) -> Result<MemoryOutbox, FrameError> {
        *encoder.session.outbox_mut() = MemoryOutbox::new(usize::MAX, usize::MAX);
        encoder.session.set_possible_resend(true);
        let mut answers = self.answers.range(numbers).map(|(_, answer)| answer).peekable();
        for &(seq, event) in numbered.iter().rev() {
            while let Some(answer) = answers.next_if(|answer| answer.seq < seq) {
                answer.put(encoder.session.outbox_mut());
            }
            encoder.session.resume(1, seq);
            encoder.encode(event)?;
        }
        answers.for_each(|answer| answer.put(encoder.session.outbox_mut()));
        Ok(std::mem::take(encoder.session.outbox_mut()))
    }
}

impl FixSession {
    /// Starts or continues rebuilding the messages with these sequence numbers. Returns the events to fetch,
    /// unless none are needed or a fetch is already under way.
    pub(super) fn recall_messages(
        &mut self,
        now: Nanos,
        core: &SessionCore,
        numbers: Range<u64>,
    ) -> Option<ReportRange> {
        // If a recall already covers these numbers, continue it. Otherwise a client that repeats its
        // ResendRequest while waiting would keep restarting the search through the log.
        if let Some(recall) = self.recall.as_mut().filter(|recall| recall.numbers.contains(&numbers.start)) {
            if recall.fetching.is_some() {
                return None;
            }
            let chunk = recall.chunks.iter().find(|chunk| chunk.numbers.contains(&numbers.start));
            recall.fetching = chunk.map(|chunk| chunk.events);
            return recall.fetching;
        }
        let outbox = self.session.outbox();
        let newest = outbox.reports.last_below(numbers.end);
        // Start the backward search at a later event than the newest report to resend. Rejections are written
        // to the log after they are sent, so those in the requested range may be recorded in later events.
        let last =
            if outbox.evicted_below().is_some() { core.delivery.latest() } else { self.last_inherited };
        let most_reports = u32::try_from((newest.seq + 1).saturating_sub(numbers.start)).unwrap_or(u32::MAX);
        let behind =
            newest.report.0.saturating_sub(most_reports).max(last.0.saturating_sub(EVENTS_PER_CHUNK));
        if behind >= last.0 || numbers.is_empty() {
            self.recall = None;
            self.session.answer_recall(now, Default::default());
            return None;
        }
        let fetching = Some(ReportRange { session: core.id, behind: ReportSeq(behind), upto: last });
        self.recall = Some(Box::new(MessageRecall {
            numbers,
            newest,
            before_reset: ReportSeq(0),
            has_all_rejections: false,
            answers: BTreeMap::new(),
            chunks: Vec::new(),
            fetching,
            lost_upto: None,
            announced_loss: None,
        }));
        fetching
    }

    /// Handles the events in the range `wanted`, fetched from the log to serve a ResendRequest. While the
    /// backward search is running, returns the next range to fetch. Once it is complete, rebuilds this
    /// range's messages and hands them to the FIX session to resend.
    pub(in crate::session) fn handle_recalled_events(
        &mut self,
        now: Nanos,
        wanted: ReportRange,
        fetched: &[u8],
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        let Some(recall) = &mut self.recall else { return Ok(None) };
        let events = events(fetched).collect::<Result<Vec<_>, _>>()?;
        let session = Session::new(self.session.config().clone(), MemoryOutbox::default());
        let mut encoder = Encoder { session, context };

        let known = recall.chunks.iter().find(|chunk| chunk.events == wanted).cloned();
        let is_first_pass = known.is_none();
        let chunk = known.unwrap_or_else(|| Chunk { events: wanted, numbers: recall.unassigned() });
        if is_first_pass {
            recall.collect_answers(&events)?;
        }
        let numbered = recall.assign_numbers(&chunk, &events, &mut encoder)?;
        let lowest_used = numbered.last().map(|(seq, _)| *seq);
        recall.fetching =
            is_first_pass.then(|| recall.add_chunk(chunk.clone(), lowest_used, events.is_empty())).flatten();
        if recall.fetching.is_some() {
            return Ok(recall.fetching);
        }

        let messages = recall.messages(chunk.numbers.clone(), &numbered, encoder)?;
        let (first, lost_upto) = (recall.numbers.start, recall.lost_upto);
        let is_new_loss = std::mem::replace(&mut recall.announced_loss, lost_upto) != lost_upto;
        if chunk.numbers.end == recall.numbers.end {
            self.recall = None;
        }
        self.session.answer_recall_in_part(now, messages.into(), chunk.numbers);
        if let Some(last) = lost_upto.filter(|_| is_new_loss) {
            self.announce_loss(
                now,
                format_args!("reports that were sent with MsgSeqNum(34) {first} to {last}"),
            );
        }
        Ok(None)
    }
}
