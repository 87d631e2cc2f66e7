//! Eviction of old ClOrdIDs, so that a whole day's duplicates can be detected with bounded memory.
//!
//! Since rules version 3, the engine evicts the day's oldest ClOrdIDs when its table is nearly full. Each
//! gateway keeps all of them in an on-disk index, and sends the result of its lookup with the request. The
//! engine needs that result only for evicted ClOrdIDs. If the gateway's index does not cover all of those,
//! the ClOrdID counts as unchecked, not as unused.
//!
//! An open order's current ClOrdID is never evicted, so a cancel that uses it does not depend on the
//! gateway's index. The order's former ClOrdIDs can be evicted; otherwise one order that is replaced all day
//! would fill the table. Such an order is then also indexed by its order id, which the gateway's lookup
//! supplies.

use crate::exchange::{CommandContext, Exchange};
use crate::orders::cl_ord_ids::{ClOrdIdKey, ClOrdIdRef, ClOrdIdState, Evicted, MOST_EVICTED};
use crate::sessions::rejections::sender_of;
use book::Slot;
use collections::Vacancy;
use exchange_messages::attachment::FirstAttempt;
use exchange_messages::event::RejectReason;
use exchange_messages::extension::IdCheck;
use exchange_messages::{ClOrdId, Command, ExchangeRules, OrderId};
use wire::{Seq, SessionId};

/// The number of ClOrdID slots to keep free. While the oldest ClOrdIDs all belong to open orders, eviction
/// frees nothing, yet each command consumes a slot. The headroom must last until eviction has scanned past
/// every open order.
pub(crate) fn reserve(most_open_orders: u32) -> u32 {
    most_open_orders / MOST_EVICTED as u32 + 2
}

/// An order whose state is still in the engine's memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KnownOrder {
    Open(Slot),
    /// The last ClOrdID of an order that is filled, cancelled or expired.
    Closed(ClOrdIdRef),
}

/// What a session has used a ClOrdID for in the trading day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClOrdIdUse {
    Unused,
    /// The ClOrdID identified this order, or a cancel or replace request for it.
    Order(KnownOrder),
    /// The ClOrdID was used for this order, which has ended and whose final state has been evicted.
    Ended(OrderId),
    /// Unknown: the engine has evicted ClOrdIDs, and the gateway has not checked this one against all of
    /// them.
    Unchecked,
}

impl Exchange {
    /// Evicts a few of the oldest ClOrdIDs if the table is nearly full.
    #[inline]
    pub(crate) fn evict_cl_ord_ids(&mut self) {
        if self.cl_ord_ids.is_short() && self.rules.forgets_old_ids() {
            let Self { cl_ord_ids, session_orders, orders, .. } = self;
            cl_ord_ids.evict_oldest(MOST_EVICTED, |slot| session_orders.lose_cl_ord_id(slot, orders));
        }
    }

    /// Resets the eviction watermark to the command `now`, which starts a trading day or activates rules
    /// version 3.
    pub(crate) fn begin_eviction(&mut self, now: Seq) {
        self.cl_ord_ids.evicted = Evicted { up_to: now, any: false };
    }

    /// Rejects a request that was first attempted on an earlier trading day, and returns whether it did. That
    /// day's ClOrdIDs are free again, so the request would otherwise be executed a second time.
    #[inline(never)]
    pub(crate) fn reject_late_retry(
        &mut self,
        FirstAttempt(first): FirstAttempt,
        command: &Command<'_>,
        context: &mut CommandContext<'_>,
    ) -> bool {
        let is_late = self.rules.rejects_late_retries() && first < self.day_began;
        let Some((session, client_seq)) = sender_of(command).filter(|_| is_late) else { return false };
        let is_logged_on = self.sessions.accept_message(session, context.sender, client_seq);
        let reason = if is_logged_on { RejectReason::IdUnchecked } else { RejectReason::NotLoggedOn };
        self.reject_unread(command, session, reason, context.attachments, context.events);
        true
    }

    /// Whether the ClOrdID is certainly unused. This shortcut settles nearly all requests; if it returns
    /// false, call [`Exchange::look_up`].
    #[inline(always)]
    pub(crate) fn is_unused_id(&self, key: &ClOrdIdKey, check: IdCheck) -> bool {
        self.is_none_evicted(check) && self.cl_ord_ids.find(key).is_none()
    }

    /// If the ClOrdID is certainly unused and the table has a free slot, returns the index position at which
    /// to insert it. `check` is the gateway's lookup, which must rule out that the ClOrdID was used and then
    /// evicted.
    #[inline(always)]
    pub(crate) fn vacancy_for(
        &self,
        session: SessionId,
        cl_ord_id: &ClOrdId,
        check: IdCheck,
    ) -> Option<Vacancy> {
        if self.is_none_evicted(check) { self.cl_ord_ids.vacancy(session, cl_ord_id) } else { None }
    }

    /// Whether the ClOrdID that the gateway looked up is certainly not among the evicted ones.
    #[inline(always)]
    fn is_none_evicted(&self, IdCheck { checked, known }: IdCheck) -> bool {
        let Evicted { up_to, any } = self.cl_ord_ids.evicted;
        known == OrderId(0) && (!any || checked >= up_to)
    }

    /// Determines what the session has used this ClOrdID for. `check` is the result of the gateway's index
    /// lookup.
    pub(crate) fn look_up(&mut self, key: &ClOrdIdKey, check: IdCheck) -> ClOrdIdUse {
        if let Some(id) = self.cl_ord_ids.find(key) {
            return self.use_of(id);
        }
        let IdCheck { checked, known } = check;
        // The ClOrdID is not in memory, but the gateway's on-disk index may have mapped it to an order
        // (`known`). If that order is still open, the ClOrdID still refers to it, even if it dates from an
        // earlier day.
        if known != OrderId(0)
            && let Some(slot) = self.session_orders.find_by_number(known, &self.orders)
            && self.orders.record(slot).session == key.session()
        {
            return ClOrdIdUse::Order(KnownOrder::Open(slot));
        }
        let Evicted { up_to, any } = self.cl_ord_ids.evicted;
        if !any {
            ClOrdIdUse::Unused
        } else if checked < up_to {
            ClOrdIdUse::Unchecked
        } else if known == OrderId(0) {
            ClOrdIdUse::Unused
        } else {
            ClOrdIdUse::Ended(known)
        }
    }

    /// Determines what a ClOrdID that is still in the table was used for.
    pub(crate) fn use_of(&mut self, id: ClOrdIdRef) -> ClOrdIdUse {
        let order = self.cl_ord_ids.get(id).order;
        self.known_order(id).map_or(ClOrdIdUse::Ended(order), ClOrdIdUse::Order)
    }

    /// Resolves a ClOrdID to its order. Returns `None` if the order has ended and its final state has been
    /// evicted.
    pub(crate) fn known_order(&mut self, id: ClOrdIdRef) -> Option<KnownOrder> {
        let current = self.cl_ord_ids.resolve(id)?;
        Some(match self.cl_ord_ids.get(current).state {
            ClOrdIdState::Open(slot) => KnownOrder::Open(slot),
            ClOrdIdState::Closed(_) => KnownOrder::Closed(current),
            ClOrdIdState::Redirect(_) => unreachable!("a resolved ClOrdID is no redirect"),
        })
    }

    /// The exchange-assigned id of the order.
    pub(crate) fn number_of(&self, order: KnownOrder) -> OrderId {
        match order {
            KnownOrder::Open(slot) => self.orders.record(slot).id(),
            KnownOrder::Closed(id) => self.cl_ord_ids.get(id).order,
        }
    }
}
