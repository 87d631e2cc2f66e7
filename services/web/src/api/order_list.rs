//! Pagination over the orders of an API key or a participant. The list consists of the finished orders sorted
//! by end time, followed by the open orders sorted by id. It can be read in either direction.

use super::guard::Trader;
use super::query::{named, values};
use super::reads::charge_search;
use crate::app::App;
use crate::json::{Order, OrderCopy};
use exchange_messages::InstrumentId;
use exchange_messages::event::OrderView;
use orders::TrackedOrder;
use serde::Serialize;
use std::io;
use std::ops::Range;
use utoipa::ToSchema;
use views::history::{FinishedOrder, LogKey, Owner};
use wire::Nanos;

/// Distinguishes the two kinds of pagination cursor. A cursor into the open orders is an order id, which is
/// always below this value. A cursor into the finished orders is this value plus a record index.
pub(super) const FINISHED: u64 = 1 << 62;

/// Which orders are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum OrderFilter {
    /// Open orders, sorted by creation time.
    Open,
    /// Filled, cancelled and expired orders, sorted by the time they ended.
    Closed,
    /// Open orders, then closed orders. With `after`, closed orders come first.
    All,
}

values! {
    OrderFilter: named::<Self>(), |fields, name| fields.word(name, &[("open", Self::Open), ("closed", Self::Closed), ("all", Self::All)]);
}

/// The orders that a client asks for.
pub(super) struct OrderQuery {
    /// The trader whose rate limit is charged for the search, or `None` for an operator.
    pub(super) trader: Option<Trader>,
    pub(super) owner: Owner,
    pub(super) filter: OrderFilter,
    pub(super) instrument: Option<InstrumentId>,
    /// Selects orders by the time at which they were placed.
    pub(super) period: Range<Nanos>,
    pub(super) limit: usize,
}

/// Orders, and where the next page begins.
pub(super) type OrderPage = (Vec<Order>, Option<u64>);

impl OrderQuery {
    /// The page before this cursor, the newest order first.
    pub(super) fn newest(&self, app: &App, before: u64) -> io::Result<OrderPage> {
        let ((open, mut next), log) = {
            let state = app.state();
            let has_open = self.filter != OrderFilter::Closed && (before < FINISHED || before == u64::MAX);
            let open = state.open_orders_of(self.owner).filter(|order| { order.view.order }.0 < before);
            let page = if has_open { self.open(open, self.limit) } else { Default::default() };
            (page, state.history.log::<FinishedOrder>(LogKey::Orders(self.owner)))
        };
        let mut orders = app.show(&open, OrderCopy::show);
        if self.filter != OrderFilter::Open && next.is_none() {
            let below = before.checked_sub(FINISHED).unwrap_or(u64::MAX);
            let is_asked = |finished: &FinishedOrder| self.is_asked(finished.view, finished.since);
            let page =
                log.page(below, self.limit - orders.len(), self.period.start, &is_asked, &|_, _| false)?;
            next = page.next.map(|number| FINISHED + number);
            charge_search(app, self.trader, log.records_read());
            orders
                .extend(app.show(&page.records, |(_, finished), state| Order::of_finished(finished, state)));
        }
        Ok((orders, next))
    }

    /// The page after this cursor, the oldest order first.
    pub(super) fn oldest(&self, app: &App, after: u64) -> io::Result<OrderPage> {
        let (mut orders, mut end) = (Vec::new(), None);
        let is_among_open = (1..FINISHED).contains(&after);
        if self.filter != OrderFilter::Open && !is_among_open {
            let log = app.state().history.log::<FinishedOrder>(LogKey::Orders(self.owner));
            let first = log.partition_point(&|finished| { finished.ended } >= self.period.start)?;
            let from = first.max(after.saturating_sub(FINISHED));
            let is_asked = |finished: &FinishedOrder| self.is_asked(finished.view, finished.since);
            let page = log.page_forward(from, self.limit, Nanos(u64::MAX), &is_asked, &|_, _| false)?;
            charge_search(app, self.trader, log.records_read());
            orders
                .extend(app.show(&page.records, |(_, finished), state| Order::of_finished(finished, state)));
            if let Some(next) = page.next {
                return Ok((orders, Some(FINISHED + next)));
            }
            end = Some(FINISHED + log.end());
        }
        if self.filter == OrderFilter::Closed {
            return Ok((orders, None));
        }
        let (state, last_id) = (app.state(), if is_among_open { after } else { 0 });
        let mut open =
            state.open_orders_of(self.owner).rev().filter(|order| { order.view.order }.0 > last_id);
        if orders.len() == self.limit {
            let has_more = open.any(|order| self.is_asked(order.view, order.since));
            return Ok((orders, end.filter(|_| has_more)));
        }
        let (open, next) = self.open(open, self.limit - orders.len());
        drop(state);
        orders.extend(app.show(&open, OrderCopy::show));
        Ok((orders, next))
    }

    /// The first `limit` open orders that match the query, and a cursor if more follow. `limit` must be at
    /// least 1.
    fn open<'a>(
        &self,
        orders: impl Iterator<Item = &'a TrackedOrder>,
        limit: usize,
    ) -> (Vec<OrderCopy>, Option<u64>) {
        let mut asked = orders.filter(|order| self.is_asked(order.view, order.since));
        let found: Vec<_> = asked.by_ref().take(limit).collect();
        let next = asked.next().and(found.last()).map(|last| { last.view.order }.0);
        (found.into_iter().map(OrderCopy::of).collect(), next)
    }

    fn is_asked(&self, order: OrderView, since: Nanos) -> bool {
        self.period.contains(&since) && self.instrument.is_none_or(|id| { order.terms.instrument } == id)
    }
}
