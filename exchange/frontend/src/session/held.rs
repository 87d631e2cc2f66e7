//! Requests that wait for a moment, since the index of used ids reads an answer from its disk, or catches up. The client's later
//! requests wait too, so their order stays.

use crate::exchange::used_ids::RequestIds;
use crate::fix::requests::{LedgerRequest, Request};
use crate::session::{ClientSessions, Out};
use wire::Nanos;

/// Time between two look-ups. A disk needs about as long for a block.
const RETRY_INTERVAL: Nanos = Nanos::from_micros(100);

/// After this time a request goes on unchecked: the disk may have failed.
const HOLD_TIMEOUT: Nanos = Nanos::from_millis(50);
/// The same for a ledger batch. An unchecked transfer is rejected, and a disk that takes many batches can be slow to read. Clients give
/// up a gateway that is silent for a second.
const BATCH_HOLD_TIMEOUT: Nanos = Nanos::from_millis(400);

/// A client's request that waits.
pub(crate) struct HeldRequest {
    request: Request,
    until: Nanos,
}

/// The sessions with such a request.
#[derive(Debug, Default)]
pub(crate) struct HeldSessions {
    indexes: Vec<usize>,
    retry_at: Nanos,
}

impl HeldSessions {
    /// When the next look-up is due, if one is.
    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        (!self.indexes.is_empty()).then_some(self.retry_at)
    }
}

impl ClientSessions {
    /// Keeps the session's present request, and reads no later one until it goes on.
    pub(super) fn hold(&mut self, now: Nanos, index: usize, request: Request) {
        let is_batch = matches!(request, Request::Ledger(LedgerRequest::Batch(_)));
        let until = now.saturating_add(if is_batch { BATCH_HOLD_TIMEOUT } else { HOLD_TIMEOUT });
        self.clients[index].core.held = Some(HeldRequest { request, until });
        self.work.held.indexes.push(index);
        self.work.held.retry_at = now.saturating_add(RETRY_INTERVAL);
    }

    /// Looks the ids of held requests up again. Returns how many of these went on.
    pub(super) fn continue_held(&mut self, now: Nanos, out: Out<'_>) -> usize {
        if self.work.held.next_deadline().is_none_or(|due| now < due) {
            return 0;
        }
        let mut work = 0;
        for index in std::mem::take(&mut self.work.held.indexes) {
            let client = &mut self.clients[index];
            let Some(HeldRequest { request, until }) = &client.core.held else { continue };
            let ids = if now < *until && self.used_ids.must_wait(request) {
                RequestIds::Loading
            } else {
                self.used_ids.check(
                    request,
                    self.exchange.instruments.rules,
                    &self.exchange.accounts,
                    &mut client.core.attached,
                )
            };
            if ids == RequestIds::Loading && now < *until {
                self.work.held.indexes.push(index);
                continue;
            }
            self.release_held(now, index, ids, out);
            self.process_outputs(now, index, out);
            work += 1;
        }
        self.work.held.retry_at = now.saturating_add(RETRY_INTERVAL);
        work
    }

    /// Has the session's held request go on, if there is one.
    pub(super) fn release_held(&mut self, now: Nanos, index: usize, ids: RequestIds, out: Out<'_>) {
        if let Some(HeldRequest { request, .. }) = self.clients[index].core.held.take() {
            self.handle_request(now, index, &Ok(request), ids, out);
            self.send_deferred(now, index, out);
        }
    }
}
