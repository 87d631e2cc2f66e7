//! Batches cancels that are interleaved with rejected orders.
//!
//! The [record of the rejections](super::rejection_log) must precede any later command of the session.
//! Writing one record per cancel would cost more than rejecting the orders saves, so cancels that arrive
//! together are deferred and sent after a single record.
//!
//! Deferred cancels are sent before the session's next other command or output, and before any other session
//! is processed.

use crate::exchange::used_ids::{RequestIds, send_checked};
use crate::fix::requests::Request;
use crate::session::shares::member_of;
use crate::session::{ClientSessions, Out};
use frontend::RequestClass;
use wire::Nanos;

/// The number of slots kept free in the window of in-flight commands while cancels are deferred. The client's
/// next request may need them, for another cancel or for a record of its rejection.
const SPARE_COMMANDS: usize = 2;

impl ClientSessions {
    /// Queues the request for [`ClientSessions::send_deferred`] if it is a FIX cancel that follows unrecorded
    /// rejections. Returns whether it was queued.
    #[inline]
    pub(in crate::session) fn defer(&mut self, index: usize, request: &Request, ids: RequestIds) -> bool {
        let (Request::Cancel(cancel), client) = (request, &self.clients[index]) else { return false };
        let is_deferred = client.fix.session.outbox().waiting_records() > 0
            && !client.is_binary()
            && !client.fix.has_questions()
            && self.has_capacity_to_defer(index);
        if is_deferred {
            self.work.deferred.push((*cancel, ids, client.core.attached.clone()));
            self.clients[index].fix.handle_forwarded();
        }
        is_deferred
    }

    /// Whether all deferred cancels and rejection records would still fit into the command window after one
    /// more request. They must fit, because a deferred cancel can no longer be rejected.
    pub(super) fn has_capacity_to_defer(&self, index: usize) -> bool {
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
        let member = member_of(&self.exchange.accounts, self.clients[index].core.id);
        for (cancel, ids, attached) in self.work.deferred.drain(..) {
            self.commands.attached.set(attached.get());
            send_checked(&mut self.commands, now, cancel, ids, out);
            self.quotas.handle_sent(self.commands.admission.numbered(), index, false);
            self.commands.admission.add_request(now, member, RequestClass::Cancel);
        }
        let fix = &mut self.clients[index].fix;
        if fix.last_request > fix.last_forwarded {
            // Requests rejected after the last cancel are not yet marked as received in the log. Start
            // another record to do that, even if it stays empty.
            fix.session.outbox_mut().begin_record(now);
        }
    }
}
