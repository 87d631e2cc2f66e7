//! Serves a ResendRequest for messages that another gateway sent, which is called a *recall*. Those messages
//! are not in this gateway's outbox. Reports are rebuilt from the events in the log, and the other gateway's
//! own rejections come from [its records](super::refusal_log).

use super::poss_dup::is_never_reported;
use super::refusal_log::{self, RecordedAnswer};
use super::{FixSession, is_for_fix};
use crate::fix::reports::{self, ReportContext};
use crate::session::delivery::{DeliveryMark, events};
use archive::ReportRange;
use fix::{MemoryOutbox, Session};
use std::collections::BTreeMap;
use wire::event::RejectReason;
use wire::{Event, EventData, FrameError, Nanos, ReportSeq, SessionId};

/// The maximum number of reports to rebuild for a resend. Older ones are gap-filled.
const MAX_RECALLED: u32 = 16_384;
/// The maximum number of gateway rejections to recover for a resend: four times the default capacity of a
/// gateway's own resend store.
const MAX_RECALLED_ANSWERS: usize = 1 << 18;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MessageRecall {
    /// The events that are being fetched.
    pub(crate) events: ReportRange,
    /// The first MsgSeqNum that the client is missing.
    from: u64,
}

impl FixSession {
    /// Starts rebuilding the messages from MsgSeqNum `from` on, and returns the events to fetch. If there are
    /// none, completes the recall immediately.
    pub(super) fn recall_messages(
        &mut self,
        now: Nanos,
        session: SessionId,
        from: u64,
    ) -> Option<ReportRange> {
        if let Some(recall) = &mut self.recall {
            // Extend the recall in progress to cover this request too.
            recall.from = recall.from.min(from);
            return None;
        }
        let events = self.events_to_recall(session, self.missed_reports(from, 0));
        if events.behind == events.upto {
            self.session.answer_recall(now, Default::default());
            return None;
        }
        self.recall = Some(MessageRecall { events, from });
        Some(events)
    }

    /// An upper bound on the number of trailing reports that the client has missed since MsgSeqNum `from`.
    /// Recorded rejections occupy `answers` sequence numbers, and each remaining number carried at most one
    /// event.
    fn missed_reports(&self, from: u64, answers: usize) -> u32 {
        let numbers = (self.inherited.0.seq + 1).saturating_sub(from + answers as u64);
        u32::try_from(numbers).unwrap_or(u32::MAX).min(MAX_RECALLED)
    }

    /// Returns the range of the last `count` events delivered by the previous owner, plus the later events up
    /// to the takeover. The later ones are needed because rejections are recorded after they are sent.
    fn events_to_recall(&self, session: SessionId, count: u32) -> ReportRange {
        let (DeliveryMark { report, .. }, last) = self.inherited;
        let upto = last.min(ReportSeq(report.0.saturating_add(MAX_RECALLED)));
        ReportRange { session, behind: ReportSeq(report.0.saturating_sub(count)), upto }
    }

    /// Rebuilds the missed messages from the fetched events. Recorded rejections keep their original sequence
    /// numbers, and reports get the highest numbers that they could have had. Returns a wider range to fetch
    /// if too few of the events produce a report.
    pub(in crate::session) fn answer_recall(
        &mut self,
        now: Nanos,
        MessageRecall { events: range, from }: MessageRecall,
        fetched: &[u8],
        context: ReportContext<'_>,
    ) -> Result<Option<ReportRange>, FrameError> {
        let write = |to: &mut Session<MemoryOutbox>, event: &Event<'_>| {
            reports::report(to, event.header().timestamp, event, context)
        };
        let (mark, mut past) =
            (self.inherited.0, Session::new(self.session.config().clone(), MemoryOutbox::default()));
        let (mut reported, mut answers) = (Vec::new(), BTreeMap::new());
        for event in events(fetched).filter(|event| event.as_ref().map_or(true, is_for_fix)) {
            let event = event?;
            collect_answers(&event, from, &mut answers)?;
            // Keep only events that produce a message. Any other event would take up a sequence number and
            // displace a report, which the client would then never get.
            if { event.header().report } <= mark.report
                && !is_never_reported(&event.data()?)
                && write(&mut past, &event)?
            {
                reported.push(event);
            }
        }
        let missed = self.missed_reports(from, answers.range(..=mark.seq).count());
        let examined = mark.report.0 - range.behind.0;
        if reported.len() < missed as usize
            && range.behind.0 > 0
            && !fetched.is_empty()
            && examined <= MAX_RECALLED
        {
            let events = self.events_to_recall(range.session, missed.max(2 * examined));
            self.recall = Some(MessageRecall { events, from });
            return Ok(Some(events));
        }
        let free = (from..=mark.seq).rev().filter(|seq| !answers.contains_key(seq));
        let numbered: Vec<_> = reported.iter().rev().take(missed as usize).zip(free).collect();
        *past.outbox_mut() = MemoryOutbox::new(usize::MAX, usize::MAX);
        past.set_possible_resend(true);
        let mut answers = answers.into_values().peekable();
        for (event, seq) in numbered.into_iter().rev() {
            while let Some(answer) = answers.next_if(|answer| answer.seq < seq) {
                answer.put(past.outbox_mut());
            }
            past.resume(1, seq);
            write(&mut past, event)?;
        }
        answers.for_each(|answer| answer.put(past.outbox_mut()));
        self.session.answer_recall(now, std::mem::take(past.outbox_mut()).into());
        Ok(None)
    }
}

/// Adds the gateway rejections recorded in `event` to `to`, if their MsgSeqNum is at least `from`.
fn collect_answers(
    event: &Event<'_>,
    from: u64,
    to: &mut BTreeMap<u64, RecordedAnswer>,
) -> Result<(), FrameError> {
    match event.data()? {
        // The sequence numbers were reset, so earlier rejections no longer apply.
        EventData::SessionNumbers(numbers) if numbers.next_client_seq == 1 => to.clear(),
        // Ignore a record from a gateway that had already lost the session. The new owner asked the client to
        // resend those requests.
        EventData::StatusRejected(rejected) if rejected.reason == RejectReason::NotLoggedOn => {}
        _ => {
            let answers = refusal_log::recorded(event.attachments()).filter(|answer| answer.seq >= from);
            to.extend(answers.map(|answer| (answer.seq, answer)));
            while to.len() > MAX_RECALLED_ANSWERS {
                to.pop_first();
            }
        }
    }
    Ok(())
}
