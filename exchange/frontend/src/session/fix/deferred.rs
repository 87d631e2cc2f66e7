//! Cancels between rejected orders. The [record of the rejections](super::refusal_log) must go before each later command, and a record
//! for each cancel would cost more than the rejections save. So the cancels that arrive together follow one record.
//!
//! They are sent before the session's next other command or output, and before another session has its turn.

use crate::exchange::used_ids::{RequestIds, send_checked};
use crate::fix::requests::Request;
use crate::session::{ClientSessions, Out};
use wire::Nanos;

/// Room for what one more request may add: a cancel or a record.
const SPARE_COMMANDS: usize = 2;

impl ClientSessions {
    /// Keeps an accepted request for [`ClientSessions::send_deferred`], if it is such a cancel.
    #[inline]
    pub(in crate::session) fn defer(&mut self, index: usize, request: &Request, ids: RequestIds) -> bool {
        let (Request::Cancel(cancel), client) = (request, &self.clients[index]) else { return false };
        let is_deferred = client.fix.session.outbox().waiting_records() > 0
            && !client.is_binary()
            && !client.fix.has_questions()
            && self.has_room_to_defer(index);
        if is_deferred {
            self.work.deferred.push((*cancel, ids, client.core.attached.clone()));
            self.clients[index].fix.handle_forwarded();
        }
        is_deferred
    }

    /// Whether all that waits could still be sent after the next request. A deferred cancel can no longer be rejected.
    pub(super) fn has_room_to_defer(&self, index: usize) -> bool {
        let waiting = self.work.deferred.len() + self.clients[index].fix.session.outbox().waiting_records();
        let admission = &self.commands.admission;
        admission.in_flight() + (waiting + SPARE_COMMANDS) as u64 <= admission.limit()
    }

    #[inline]
    pub(in crate::session) fn send_deferred(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        if self.work.deferred.is_empty() {
            return;
        }
        self.record_answers(now, index, false, out);
        for (cancel, ids, attached) in self.work.deferred.drain(..) {
            self.commands.attached.set(attached.get());
            send_checked(&mut self.commands, now, cancel, ids, out);
            self.quotas.handle_sent(self.commands.admission.numbered(), index, false);
        }
        let fix = &mut self.clients[index].fix;
        if fix.last_request > fix.last_forwarded {
            // The requests after the last cancel count as received with the next record, even if that stays empty.
            fix.session.outbox_mut().begin_record(now);
        }
    }
}
