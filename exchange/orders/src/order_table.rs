//! Stores all open orders and the day's most recently finished ones.

use crate::{Fault, Limits};
use exchange_messages::event::{OrderStatus, OrderView};
use exchange_messages::{ClOrdId, Notional, OrderId, Qty};
use hashbrown::HashMap;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use std::collections::VecDeque;
use wire::{Nanos, SessionId};

/// The state of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// In the book, or being matched on its way into it.
    InBook,
    /// A stop order that waits for its trigger price.
    WaitingStop,
    /// An at-the-close order that is waiting for the closing auction.
    WaitingClose,
    /// Filled, cancelled or expired.
    Done(OrderStatus),
}

/// An order with its history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackedOrder {
    /// The session that owns it.
    pub session: SessionId,
    /// The timestamp of the command that created the order.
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
    /// The order's previous ClOrdIDs, oldest first. The current one is in `view`.
    pub former_names: Vec<ClOrdId>,
}

type Map<K, V> = HashMap<K, V, FxBuildHasher>;

/// All orders, by order id and by ClOrdID.
#[derive(Clone, Debug)]
pub(crate) struct OrderTable {
    /// An `IndexMap` stores the orders contiguously. In a sparse hash table sized for the limit, each order
    /// would touch its own memory page.
    pub(crate) all: IndexMap<OrderId, TrackedOrder, FxBuildHasher>,
    pub(crate) names: Map<(SessionId, ClOrdId), OrderId>,
    /// The finished orders, oldest first.
    pub(crate) done: VecDeque<OrderId>,
    limits: Limits,
    /// The open-order capacity required by the last `LimitRaised` event, or 0 if there was none.
    pub(crate) raised_to: u32,
}

impl OrderTable {
    pub(crate) fn new(limits: &Limits) -> Self {
        // Add one slot, because an order is marked finished before the oldest finished order is evicted.
        let capacity = limits.open_orders as usize + limits.done_orders as usize + 1;
        Self {
            all: IndexMap::with_capacity_and_hasher(capacity, FxBuildHasher),
            names: Map::with_capacity_and_hasher(capacity, FxBuildHasher),
            done: VecDeque::with_capacity(limits.done_orders as usize + 1),
            limits: *limits,
            raised_to: 0,
        }
    }

    /// Raises the limit on open orders. It is never lowered.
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

    /// Looks up an open order. An unknown or finished order is a fault.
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

    /// Inserts an order that has passed `check_new`.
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

    /// Stores an order's new state, reindexes it if its ClOrdID changed, and then applies `change`.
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
            self.evict(oldest);
        }
    }

    /// Drops all finished orders.
    pub(crate) fn forget_done(&mut self) {
        while let Some(id) = self.done.pop_front() {
            self.evict(id);
        }
    }

    fn evict(&mut self, id: OrderId) {
        if let Some(order) = self.all.swap_remove(&id) {
            self.names.remove(&(order.session, order.view.cl_ord_id));
        }
    }
}
