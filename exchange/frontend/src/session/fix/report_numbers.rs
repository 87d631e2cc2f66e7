//! Remembers which MsgSeqNum carried which report, so that a [recall](super::recall) knows where to continue
//! in the log when a client asks for messages older than the outbox.

use crate::session::delivery::DeliveryMark;
use std::collections::VecDeque;
use wire::ReportSeq;

/// Consecutive reports that were sent under consecutive sequence numbers.
#[derive(Debug)]
struct Run {
    first_seq: u64,
    last: DeliveryMark,
}

/// The sequence numbers of the reports in the outbox, and of the last report before them. They are
/// run-length encoded, so most reports only update the last entry.
#[derive(Debug, Default)]
pub(super) struct ReportNumbers(VecDeque<Run>);

impl ReportNumbers {
    /// Records a sent report. `evicted_below` returns the number at which the outbox begins.
    #[inline]
    pub(super) fn push(&mut self, sent: DeliveryMark, evicted_below: impl FnOnce() -> Option<u64>) {
        match self.0.back_mut() {
            Some(Run { last, .. }) if last.seq + 1 == sent.seq && last.report.next() == sent.report => {
                *last = sent;
            }
            _ => {
                let evicted_below = evicted_below();
                while self.0.get(1).is_some_and(|run| Some(run.first_seq) < evicted_below) {
                    self.0.pop_front();
                }
                self.0.push_back(Run { first_seq: sent.seq, last: sent });
            }
        }
    }

    /// Returns the report number and MsgSeqNum of the last report sent with a MsgSeqNum below `seq`. Both are
    /// 0 if there is none.
    pub(super) fn last_below(&self, seq: u64) -> DeliveryMark {
        let Some(Run { last, .. }) = self.0.iter().take_while(|run| run.first_seq < seq).last() else {
            return DeliveryMark::default();
        };
        let later = (last.seq + 1).saturating_sub(seq);
        // Within a `Run`, report numbers and MsgSeqNums advance together, so this subtraction cannot
        // underflow.
        DeliveryMark { report: ReportSeq(last.report.0 - later as u32), seq: last.seq - later }
    }
}
