//! Read-your-writes consistency for orders.
//!
//! The web node responds to an order request as soon as the gateway reports the result. Reads, however, are
//! served from a state built from the log's events, which arrive up to `timing.lead` (a configured delay)
//! later. This module bridges that gap. Reads wait until the state has applied those events. The reported
//! orders are cached meanwhile, so that a client can replace or cancel one without waiting.

use crate::app::App;
use crate::json::{Decimals, Order, Status, average_price, names};
use crate::pending::OrderReport;
use exchange_messages::{ClOrdId, OrderId, Qty};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use views::order_attributes::AttributedTerms;
use views::state::{ExchangeState, entered_as};
use wire::{Nanos, Outbound, SessionId};

/// How long a request waits for expected events to reach the state.
const EVENT_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// Reads wait for the events behind earlier responses to reach this node. If those events are still missing
/// after this long, they are considered lost, and reads stop waiting for them. Shorter delays can occur while
/// the node looks for a logger or the host is busy.
const LOST_AFTER: Nanos = Nanos(15 * Nanos::SECOND.0);

/// An order as last reported to its owner, which may be ahead of this node's state.
#[derive(Clone, Debug)]
pub(crate) struct KnownOrder {
    /// The session or API key that owns the order in the engine.
    pub(crate) owner: SessionId,
    /// The order's current ClOrdID, by which the engine looks it up.
    pub(crate) cl_ord_id: ClOrdId,
    /// The ClOrdID with which it was entered.
    pub(crate) entered_as: ClOrdId,
    pub(crate) order: AttributedTerms,
    /// The price and quantity decimals of the order's instrument.
    pub(crate) decimals: Decimals,
    pub(crate) json: Order,
}

impl KnownOrder {
    /// Updates the order from the reports of a request.
    pub(crate) fn update(&mut self, report: &OrderReport) {
        if report.qty > Qty(0) {
            self.order.terms.qty = report.qty;
        }
        self.json.quantity = self.decimals.qty_text(self.order.terms.qty);
        self.json.filled_quantity = self.decimals.qty_text(report.filled);
        self.json.remaining_quantity = self.decimals.qty_text(report.open);
        self.json.average_price = (report.filled > Qty(0))
            .then(|| average_price(report.notional, report.filled, self.decimals.price));
        self.json.status = Status::from(report.status);
        self.json.set_cancel_reason(report.cancel_reason);
    }
}

/// Orders that were acknowledged to clients, but whose events have not reached this node's state yet.
#[derive(Debug, Default)]
pub(crate) struct AnsweredOrders {
    /// The highest event number that any response has reflected. Reads wait until the state reaches it.
    last: AtomicU64,
    /// The event number that reads have timed out waiting for, and the time of the first timeout.
    timed_out: Mutex<Option<(u64, Nanos)>>,
    orders: Mutex<Orders>,
}

#[derive(Debug, Default)]
struct Orders {
    /// Each order with the number of its last event. The orders are boxed because a B-tree moves its values
    /// on insertion and removal.
    by_id: BTreeMap<(SessionId, OrderId), (Outbound, Box<KnownOrder>)>,
    /// The eviction queue of `by_id`: one entry per response, removed once the node's state has applied its
    /// event. Responses are queued as they are sent, so the event numbers are only nearly sorted.
    answers: VecDeque<(Outbound, SessionId, OrderId)>,
}

impl Orders {
    fn remove_up_to(&mut self, position: Outbound) {
        while let Some(&(event, session, id)) = self.answers.front().filter(|(event, ..)| *event <= position)
        {
            self.answers.pop_front();
            // Keep the entry if a later response for the same order has replaced it.
            if self.by_id.get(&(session, id)).is_some_and(|(last, _)| *last == event) {
                self.by_id.remove(&(session, id));
            }
        }
    }
}

impl AnsweredOrders {
    /// Caches an acknowledged order, and evicts those that the state has caught up with. `position` is the
    /// last event that the state has applied.
    pub(crate) fn record(
        &self,
        position: Outbound,
        session: SessionId,
        report: &OrderReport,
        order: Box<KnownOrder>,
    ) {
        self.record_event(report.event);
        let mut orders = self.orders.lock().unwrap_or_else(PoisonError::into_inner);
        orders.remove_up_to(position);
        orders.by_id.insert((session, report.order), (report.event, order));
        orders.answers.push_back((report.event, session, report.order));
    }

    /// Records that a response reflects this event, so that later reads wait for it.
    pub(crate) fn record_event(&self, event: Outbound) {
        self.last.fetch_max(event.0, Ordering::AcqRel);
    }

    /// The latest known version of a session's order: from the cache if that is ahead of the state, otherwise
    /// from the state.
    pub(crate) fn find(&self, state: &ExchangeState, session: SessionId, id: OrderId) -> Option<KnownOrder> {
        let orders = self.orders.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, order)) =
            orders.by_id.get(&(session, id)).filter(|(event, _)| *event > state.place.outbound)
        {
            return Some(KnownOrder::clone(order));
        }
        drop(orders);
        let order = state.order_of(session, id)?;
        let (cl_ord_id, terms) = (order.view.cl_ord_id, state.attributes.terms_of(&order.view));
        let (_, decimals) = names(state, terms.terms.instrument);
        Some(KnownOrder {
            owner: order.session,
            cl_ord_id,
            entered_as: entered_as(order),
            order: terms,
            decimals,
            json: Order::of(order, state),
        })
    }

    /// Waits until the state includes the effects of all responses so far. Returns false on timeout.
    pub(crate) async fn wait_until_reflected(app: &App) -> bool {
        let last = app.answered.last.load(Ordering::Acquire);
        if app.state().place.outbound.0 >= last {
            return true;
        }
        let has_arrived =
            wait_for(app, |state| (state.place.outbound.0 >= last).then_some(())).await.is_some();
        if !has_arrived {
            let now = app.clock.now();
            let mut timed_out = app.answered.timed_out.lock().unwrap_or_else(PoisonError::into_inner);
            match *timed_out {
                // Reads have waited `LOST_AFTER` for the same event. Assume that the loggers lost it and the
                // cluster was restarted with `lockstep recover`, which reuses the lost event numbers. Clear
                // the target so that reads stop waiting.
                Some((event, since)) if event == last && now.since(since) >= LOST_AFTER => {
                    let _ = app.answered.last.compare_exchange(last, 0, Ordering::AcqRel, Ordering::Acquire);
                }
                Some((event, _)) if event == last => {}
                _ => *timed_out = Some((last, now)),
            }
        }
        has_arrived
    }
}

/// Polls the state until `search` finds something. Returns `None` after `EVENT_TIMEOUT`.
pub(crate) async fn wait_for<T>(app: &App, mut search: impl FnMut(&ExchangeState) -> Option<T>) -> Option<T> {
    let until = Instant::now() + EVENT_TIMEOUT;
    loop {
        let found = search(&app.state());
        if found.is_some() || Instant::now() >= until {
            return found;
        }
        sleep(POLL_INTERVAL).await;
    }
}
