//! Holds a request briefly while the used-id index reads from disk or catches up, so that the gateway's
//! thread never blocks on a lookup. The client's later requests wait too, which preserves their order. After
//! a timeout, the request proceeds unchecked.
//!
//! A cancel that [exceeds its budget](super::shares) is held in the same way, before its ids are looked up.

use crate::exchange::used_ids::RequestIds;
use crate::fix::requests::{LedgerRequest, Request};
use crate::session::{ClientSessions, Out};
use wire::Nanos;

/// The interval between lookup attempts, roughly the time to read one block from disk.
const RETRY_INTERVAL: Nanos = Nanos::from_micros(100);

/// After this long, a held request proceeds without an id check, in case the disk has failed.
const HOLD_TIMEOUT: Nanos = Nanos::from_millis(50);
/// The hold timeout for ledger batches. It is longer because an unchecked transfer is rejected, and reads can
/// be slow on a disk that is busy writing batches. It must stay under one second, after which clients abandon
/// a silent gateway.
const BATCH_HOLD_TIMEOUT: Nanos = Nanos::from_millis(400);

/// After this long, a cancel proceeds although it exceeds its budget, or is rejected if the command window is
/// nearly full. A FIX session whose input is not processed at all would time out.
pub(super) const BUDGET_TIMEOUT: Nanos = Nanos::SECOND;
/// The interval at which a waiting cancel is reconsidered.
const BUDGET_RETRY_INTERVAL: Nanos = Nanos::from_millis(1);

/// A request that is waiting for the used-id index, or for its budget.
pub(crate) struct HeldRequest {
    request: Request,
    until: Nanos,
    pub(super) awaits_budget: bool,
}

/// The sessions that have a held request.
#[derive(Debug, Default)]
pub(crate) struct HeldSessions {
    indexes: Vec<usize>,
    retry_at: Nanos,
}

impl HeldSessions {
    fn add(&mut self, index: usize, retry_at: Nanos) {
        self.retry_at = self.next_deadline().map_or(retry_at, |due| due.min(retry_at));
        self.indexes.push(index);
    }

    /// When to retry the lookups, if any request is held.
    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        (!self.indexes.is_empty()).then_some(self.retry_at)
    }
}

impl ClientSessions {
    /// Holds `request`, and pauses the session's later requests until it is released.
    pub(super) fn hold(&mut self, now: Nanos, index: usize, request: Request) {
        let is_batch = matches!(request, Request::Ledger(LedgerRequest::Batch(_)));
        let until = now.saturating_add(if is_batch { BATCH_HOLD_TIMEOUT } else { HOLD_TIMEOUT });
        self.clients[index].core.held = Some(HeldRequest { request, until, awaits_budget: false });
        self.work.held.add(index, now.saturating_add(RETRY_INTERVAL));
    }

    /// Holds a cancel until its member's budget has room for it.
    pub(super) fn hold_cancel(&mut self, now: Nanos, index: usize, request: Request) {
        let until = now.saturating_add(BUDGET_TIMEOUT);
        self.clients[index].core.held = Some(HeldRequest { request, until, awaits_budget: true });
        self.work.held.add(index, now.saturating_add(BUDGET_RETRY_INTERVAL));
    }

    /// Reconsiders the held requests. Returns the number of requests released.
    pub(super) fn continue_held(&mut self, now: Nanos, out: Out<'_>) -> usize {
        if self.work.held.next_deadline().is_none_or(|due| now < due) {
            return 0;
        }
        let mut work = 0;
        for index in std::mem::take(&mut self.work.held.indexes) {
            if let Some(HeldRequest { request, until, awaits_budget: true }) = self.clients[index].core.held {
                if now < until && self.is_beyond_cancel_budget(index, &request) {
                    self.work.held.add(index, now.saturating_add(BUDGET_RETRY_INTERVAL));
                } else {
                    self.clients[index].core.held = None;
                    self.look_up_ids(now, index, request, out);
                    self.send_deferred(now, index, out);
                    self.process_outputs(now, index, out);
                    work += 1;
                }
                continue;
            }
            let client = &mut self.clients[index];
            let Some(HeldRequest { request, until, .. }) = &client.core.held else { continue };
            let ids = if now < *until && self.used_ids.must_wait(request) {
                RequestIds::Loading
            } else {
                self.used_ids.check(request, &self.exchange.accounts, &mut client.core.attached)
            };
            if ids == RequestIds::Loading && now < *until {
                self.work.held.add(index, now.saturating_add(RETRY_INTERVAL));
                continue;
            }
            self.release_held(now, index, ids, out);
            self.process_outputs(now, index, out);
            work += 1;
        }
        work
    }

    /// Resumes processing of the session's held request, if any, with `ids` as the lookup result.
    pub(super) fn release_held(&mut self, now: Nanos, index: usize, ids: RequestIds, out: Out<'_>) {
        if let Some(HeldRequest { request, .. }) = self.clients[index].core.held.take() {
            self.handle_request(now, index, &Ok(request), ids, out);
            self.send_deferred(now, index, out);
        }
    }
}
