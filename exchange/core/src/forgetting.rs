//! Under rules 3 the exchange forgets the oldest ClOrdIDs of the day when its room for them is used up. A gateway keeps all of them in an
//! index on disk, looks there first, and sends what it has found with the request. This is needed for forgotten ClOrdIDs only.
//!
//! The present ClOrdID of an open order is never forgotten, so a cancel that uses it needs no index. An earlier one can be: an order that
//! is replaced all day would otherwise take the room of all others. Such an order is found by its number too, which the index gives.

use crate::cl_ord_ids::{ClOrdIdKey, ClOrdIdRef, ClOrdIdState, Forgotten, MOST_FORGOTTEN};
use crate::exchange::Exchange;
use crate::index::Vacancy;
use book::Slot;
use wire::extension::IdCheck;
use wire::{ClOrdId, OrderId, Seq, SessionId};

/// How many places for ClOrdIDs are kept free. While the oldest ones are all of open orders, nothing is forgotten and each command uses
/// one: this lasts at the most until every open order was looked at.
pub(crate) fn reserve(most_open_orders: u32) -> u32 {
    most_open_orders / MOST_FORGOTTEN as u32 + 2
}

/// An order that the exchange remembers.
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
    /// For this order, or a request for it.
    Order(KnownOrder),
    /// The same, for an order that has ended. How it ended is forgotten.
    Ended(OrderId),
    /// ClOrdIDs were forgotten, and the gateway has not compared this one with them.
    Unchecked,
}

impl Exchange {
    /// Forgets a few of the oldest ClOrdIDs if there is little room.
    #[inline]
    pub(crate) fn forget_cl_ord_ids(&mut self) {
        if self.cl_ord_ids.is_short() && self.rules.forgets_old_ids() {
            let Self { cl_ord_ids, session_orders, orders, .. } = self;
            cl_ord_ids.forget_oldest(MOST_FORGOTTEN, |slot| session_orders.lose_cl_ord_id(slot, orders));
        }
    }

    /// Rules 3 or a trading day begin with this command: nothing is forgotten yet.
    pub(crate) fn begin_forgetting(&mut self, now: Seq) {
        self.cl_ord_ids.forgotten = Forgotten { up_to: now, any: false };
    }

    /// Whether the session has not used this ClOrdID: the short way to [`Exchange::look_up`], for nearly all requests.
    #[inline(always)]
    pub(crate) fn is_unused_id(&self, key: &ClOrdIdKey, check: IdCheck) -> bool {
        self.is_none_forgotten(check) && self.cl_ord_ids.find(key).is_none()
    }

    /// The same, and where the ClOrdID goes.
    #[inline(always)]
    pub(crate) fn vacancy_for(
        &self,
        session: SessionId,
        cl_ord_id: &ClOrdId,
        check: IdCheck,
    ) -> Option<Vacancy> {
        if self.is_none_forgotten(check) { self.cl_ord_ids.vacancy(session, cl_ord_id) } else { None }
    }

    /// Whether the ClOrdID of this check is certainly not among the forgotten ones.
    #[inline(always)]
    fn is_none_forgotten(&self, IdCheck { checked, known }: IdCheck) -> bool {
        let Forgotten { up_to, any } = self.cl_ord_ids.forgotten;
        known == OrderId(0) && (!any || checked >= up_to)
    }

    /// What the session has used this ClOrdID for. `check` is what its gateway has found in its index.
    pub(crate) fn look_up(&mut self, key: &ClOrdIdKey, check: IdCheck) -> ClOrdIdUse {
        if let Some(id) = self.cl_ord_ids.find(key) {
            return self.use_of(id);
        }
        let IdCheck { checked, known } = check;
        // An open order keeps all its ClOrdIDs, also from earlier days.
        if known != OrderId(0)
            && let Some(slot) = self.session_orders.find_by_number(known, &self.orders)
            && self.orders.record(slot).session == key.session()
        {
            return ClOrdIdUse::Order(KnownOrder::Open(slot));
        }
        let Forgotten { up_to, any } = self.cl_ord_ids.forgotten;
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

    /// What a remembered ClOrdID was used for.
    pub(crate) fn use_of(&mut self, id: ClOrdIdRef) -> ClOrdIdUse {
        let order = self.cl_ord_ids.get(id).order;
        self.known_order(id).map_or(ClOrdIdUse::Ended(order), ClOrdIdUse::Order)
    }

    /// The order of a remembered ClOrdID; `None` if it has ended and how is forgotten.
    pub(crate) fn known_order(&mut self, id: ClOrdIdRef) -> Option<KnownOrder> {
        let present = self.cl_ord_ids.resolve(id)?;
        Some(match self.cl_ord_ids.get(present).state {
            ClOrdIdState::Open(slot) => KnownOrder::Open(slot),
            ClOrdIdState::Closed(_) => KnownOrder::Closed(present),
            ClOrdIdState::Redirect(_) => unreachable!("a resolved ClOrdID is no redirect"),
        })
    }

    /// The number of an order.
    pub(crate) fn number_of(&self, order: KnownOrder) -> OrderId {
        match order {
            KnownOrder::Open(slot) => self.orders.record(slot).id(),
            KnownOrder::Closed(id) => self.cl_ord_ids.get(id).order,
        }
    }
}
