//! What this node has answered although its own state does not show it yet: the events of an answered request
//! arrive up to `timing.lead` later. Reads wait for them, and an order can be changed at once.

use crate::app::App;
use crate::json::{Decimals, Order, Status, average_price, names};
use crate::pending::{AveragePrice, OrderReport};
use crate::state::{ExchangeState, entered_as};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use wire::terms::Terms;
use wire::{ClOrdId, Nanos, OrderId, Outbound, Qty, SessionId};

/// The time limit for events that must arrive, and the interval at which the state is read.
const EVENT_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// Events that have not arrived by then are lost. Others are late, while the node looks for a logger or the host is busy.
const LOST_AFTER: Nanos = Nanos(15 * Nanos::SECOND.0);

/// An order as its owner knows it.
#[derive(Clone, Debug)]
pub(crate) struct KnownOrder {
    /// The session or key that has it at the exchange.
    pub(crate) owner: SessionId,
    /// Its present ClOrdID, by which the exchange finds it.
    pub(crate) cl_ord_id: ClOrdId,
    /// The ClOrdID with which it was entered.
    pub(crate) entered_as: ClOrdId,
    pub(crate) terms: Terms,
    /// Those of its instrument.
    pub(crate) decimals: Decimals,
    pub(crate) json: Order,
}

impl KnownOrder {
    /// Updates the order from the reports of a request.
    pub(crate) fn update(&mut self, report: &OrderReport) {
        if report.qty > Qty(0) {
            self.terms.qty = report.qty;
        }
        self.json.quantity = self.decimals.qty_text(self.terms.qty);
        self.json.filled_quantity = self.decimals.qty_text(report.filled);
        self.json.remaining_quantity = self.decimals.qty_text(report.open);
        self.json.average_price = (report.filled > Qty(0)).then(|| match &report.average {
            AveragePrice::Text(text) => text.clone(),
            AveragePrice::Of(notional) => average_price(*notional, report.filled, self.decimals.price),
        });
        self.json.status = Status::from(report.status);
    }
}

/// The answered orders whose events have not arrived.
#[derive(Debug, Default)]
pub(crate) struct AnsweredOrders {
    /// The highest event of any of them.
    last: AtomicU64,
    /// The event that reads have waited for in vain, and since when.
    late: Mutex<Option<(u64, Nanos)>>,
    orders: Mutex<Orders>,
}

#[derive(Debug, Default)]
struct Orders {
    /// With the last event of each. A tree moves its values whenever it changes, so they are boxed.
    by_id: BTreeMap<(SessionId, OrderId), (Outbound, Box<KnownOrder>)>,
    /// In the order of the answers, which is nearly that of their events.
    answers: VecDeque<(Outbound, SessionId, OrderId)>,
}

impl Orders {
    fn remove_up_to(&mut self, position: Outbound) {
        while let Some(&(event, session, id)) = self.answers.front().filter(|(event, ..)| *event <= position)
        {
            self.answers.pop_front();
            // A later answer may have replaced it.
            if self.by_id.get(&(session, id)).is_some_and(|(last, _)| *last == event) {
                self.by_id.remove(&(session, id));
            }
        }
    }
}

impl AnsweredOrders {
    /// Records an answered order. `position` is the last event that the state has.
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

    /// Records that something was answered up to this event.
    pub(crate) fn record_event(&self, event: Outbound) {
        self.last.fetch_max(event.0, Ordering::AcqRel);
    }

    /// An order of this session as it stands, though the state may not show it yet.
    pub(crate) fn find(&self, state: &ExchangeState, session: SessionId, id: OrderId) -> Option<KnownOrder> {
        let orders = self.orders.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, order)) =
            orders.by_id.get(&(session, id)).filter(|(event, _)| *event > state.place.outbound)
        {
            return Some(KnownOrder::clone(order));
        }
        drop(orders);
        let order = state.order_of(session, id)?;
        let (cl_ord_id, terms) = (order.view.cl_ord_id, order.view.terms);
        let (_, decimals) = names(state, terms.instrument);
        Some(KnownOrder {
            owner: order.session,
            cl_ord_id,
            entered_as: entered_as(order),
            terms,
            decimals,
            json: Order::of(order, state),
        })
    }

    /// Waits until the state has everything that was answered. Returns false if it does not get there.
    pub(crate) async fn arrived(app: &App) -> bool {
        let last = app.answered.last.load(Ordering::Acquire);
        if app.state().place.outbound.0 >= last {
            return true;
        }
        let has_arrived =
            wait_for(app, |state| (state.place.outbound.0 >= last).then_some(())).await.is_some();
        if !has_arrived {
            let now = app.clock.now();
            let mut late = app.answered.late.lock().unwrap_or_else(PoisonError::into_inner);
            match *late {
                // They were lost with the loggers (`lockstep recover`), and later ones have their numbers.
                Some((event, since)) if event == last && now.since(since) >= LOST_AFTER => {
                    let _ = app.answered.last.compare_exchange(last, 0, Ordering::AcqRel, Ordering::Acquire);
                }
                Some((event, _)) if event == last => {}
                _ => *late = Some((last, now)),
            }
        }
        has_arrived
    }
}

/// Waits until the state has what is searched.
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
