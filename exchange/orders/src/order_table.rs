//! The open orders, and the last finished ones of the day.

use crate::{Fault, Limits};
use hashbrown::HashMap;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use std::collections::VecDeque;
use wire::event::{OrderStatus, OrderView};
use wire::{ClOrdId, Nanos, Notional, OrderId, Qty, SessionId};

/// The state of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// In the book, or being matched on its way into it.
    InBook,
    /// A stop order that waits for its trigger price.
    WaitingStop,
    /// It waits for the closing auction.
    WaitingClose,
    /// Filled, cancelled or expired.
    Done(OrderStatus),
}

/// An order with its history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackedOrder {
    /// The session that owns it.
    pub session: SessionId,
    /// The time stamp of the command that entered it.
    pub since: Nanos,
    /// The order as the last event showed it.
    pub view: OrderView,
    /// Whether it is filled, cancelled or expired.
    pub done: bool,
    /// Whether it was a stop order and has been triggered.
    pub triggered: bool,
    /// The number of its fills.
    pub fills: u32,
    /// The sum of the quantities of its fills; equals the one in `view`.
    pub filled: Qty,
    /// The sum of price times quantity of its fills; equals the one in `view`.
    pub notional: Notional,
    /// Its earlier ClOrdIDs, oldest first. The present one is in `view`.
    pub former_names: Vec<ClOrdId>,
}

type Map<K, V> = HashMap<K, V, FxBuildHasher>;

/// All orders, by order id and by ClOrdID.
#[derive(Clone, Debug)]
pub(crate) struct OrderTable {
    /// They lie end to end. Spread over a table with room for the limit, each would take a page of memory.
    pub(crate) all: IndexMap<OrderId, TrackedOrder, FxBuildHasher>,
    pub(crate) names: Map<(SessionId, ClOrdId), OrderId>,
    /// The finished orders, oldest first.
    pub(crate) done: VecDeque<OrderId>,
    limits: Limits,
    /// The room for open orders that the log has asked for last; 0 if it has not.
    pub(crate) raised_to: u32,
}

impl OrderTable {
    pub(crate) fn new(limits: &Limits) -> Self {
        // One more, because an order finishes before the oldest finished one is dropped.
        let room = limits.open_orders as usize + limits.done_orders as usize + 1;
        Self {
            all: IndexMap::with_capacity_and_hasher(room, FxBuildHasher),
            names: Map::with_capacity_and_hasher(room, FxBuildHasher),
            done: VecDeque::with_capacity(limits.done_orders as usize + 1),
            limits: *limits,
            raised_to: 0,
        }
    }

    /// Raises the number of open orders that there is room for.
    pub(crate) fn raise_limit(&mut self, open_orders: u32) {
        self.limits.open_orders = self.limits.open_orders.max(open_orders);
        self.raised_to = open_orders;
    }

    pub(crate) fn open_count(&self) -> usize {
        self.all.len() - self.done.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &TrackedOrder> {
        self.all.values()
    }

    pub(crate) fn get(&self, id: OrderId) -> Option<&TrackedOrder> {
        self.all.get(&id)
    }

    pub(crate) fn named(&self, session: SessionId, name: ClOrdId) -> Option<&TrackedOrder> {
        self.get(*self.names.get(&(session, name))?)
    }

    /// The open order of an event.
    pub(crate) fn open(&self, id: OrderId) -> Result<&TrackedOrder, Fault> {
        self.get(id).filter(|order| !order.done).ok_or(Fault::UnknownOrder(id))
    }

    /// Checks that no order of the session has this ClOrdID.
    pub(crate) fn check_cl_ord_id(&self, session: SessionId, name: ClOrdId) -> Result<(), Fault> {
        match self.names.get(&(session, name)) {
            None => Ok(()),
            Some(order) => Err(Fault::NameTaken { order: *order, name }),
        }
    }

    /// Checks that a new order fits: its id and ClOrdID are new, and there is capacity.
    pub(crate) fn check_new(&self, session: SessionId, view: &OrderView) -> Result<(), Fault> {
        if self.get(view.order).is_some() {
            return Err(Fault::KnownOrder(view.order));
        }
        if self.open_count() >= self.limits.open_orders as usize {
            return Err(Fault::NoRoom);
        }
        self.check_cl_ord_id(session, view.cl_ord_id)
    }

    /// Takes in a new order.
    pub(crate) fn insert(&mut self, session: SessionId, since: Nanos, view: OrderView) {
        self.names.insert((session, view.cl_ord_id), view.order);
        let order = TrackedOrder {
            session,
            since,
            view,
            done: false,
            triggered: false,
            fills: 0,
            filled: Qty(0),
            notional: Notional(0),
            former_names: Vec::new(),
        };
        self.all.insert(view.order, order);
    }

    /// Updates an open order, and its ClOrdID if that has changed.
    pub(crate) fn update(&mut self, view: &OrderView, change: impl FnOnce(&mut TrackedOrder)) {
        let Some(order) = self.all.get_mut(&{ view.order }) else { return };
        let (old, new) = (order.view.cl_ord_id, view.cl_ord_id);
        order.view = *view;
        if old != new {
            order.former_names.push(old);
            self.names.remove(&(order.session, old));
            self.names.insert((order.session, new), view.order);
        }
        change(order);
    }

    /// Marks an order as finished, and drops the oldest finished one if there are too many.
    pub(crate) fn end(&mut self, id: OrderId) {
        let Some(order) = self.all.get_mut(&id) else { return };
        order.done = true;
        self.done.push_back(id);
        if self.done.len() > self.limits.done_orders as usize
            && let Some(oldest) = self.done.pop_front()
        {
            self.forget(oldest);
        }
    }

    /// Drops all finished orders.
    pub(crate) fn forget_done(&mut self) {
        while let Some(id) = self.done.pop_front() {
            self.forget(id);
        }
    }

    fn forget(&mut self, id: OrderId) {
        if let Some(order) = self.all.swap_remove(&id) {
            self.names.remove(&(order.session, order.view.cl_ord_id));
        }
    }
}
