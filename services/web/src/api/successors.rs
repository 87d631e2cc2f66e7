//! Under rules version 10, an order whose stop-loss triggers into an auction is cancelled, and a
//! [successor](ClOrdId::of_successor) takes its place. A client that polls the first order must not conclude that nothing will be sold, so requests about that
//! order follow the link.

use super::guard::Trader;
use super::problem::Problem;
use super::trading::{MAX_SEARCHED, find_finished};
use crate::app::App;
use crate::json::{CancelReason, Order};
use exchange_messages::event::{OrderStatus, OrderView};
use exchange_messages::{ClOrdId, Notional, OrderId, Price, Qty};
use views::ExchangeState;
use views::history::{FinishedOrder, LogKey, Owner};
use wire::SessionId;

/// Whether the order ended in the way that an order with a successor does.
pub(super) fn may_have_one(order: &Order) -> bool {
    let stop_loss = order.attributes.values.stop_loss();
    order.cancel_reason == Some(CancelReason::NoLiquidity)
        && stop_loss.is_some_and(|stop_loss| { stop_loss.limit } == Price(0))
}

/// The successor of a key's order, if it is still in memory.
pub(super) fn in_memory(state: &ExchangeState, key: SessionId, id: OrderId) -> Option<OrderView> {
    let mut named =
        state.sessions_of(key).filter_map(|owner| state.orders.named(owner, ClOrdId::of_successor(id)));
    named.find(|order| order.view.predecessor() == Some(id)).map(|order| order.view)
}

/// The order with the fills and the state of its successor, if it has one.
pub(super) fn joined(app: &App, trader: Trader, id: OrderId) -> Result<Option<Order>, Problem> {
    let Some(first) = find_finished(app, trader, id)? else { return Ok(None) };
    let (mut successor, log) = {
        let state = app.state();
        let log = state.history.log::<FinishedOrder>(LogKey::Orders(Owner::Key(trader.session)));
        (in_memory(&state, trader.session, id), log)
    };
    if successor.is_none() {
        let found =
            log.partition_point(&|finished| { finished.ended_by } >= { first.ended_by }).and_then(|from| {
                log.find_from(from, MAX_SEARCHED, &|finished| finished.view.predecessor() == Some(id))
            });
        let found = found.map_err(|error| super::history_unavailable(&error))?;
        successor = found.map(|finished| app.state().amendments.order(finished.view));
    }
    let Some(successor) = successor else { return Ok(None) };
    let state = app.state();
    let own = state.amendments.order(first.view);
    let cum = Qty({ own.cum }.0 + { successor.cum }.0);
    let view = OrderView {
        cum,
        notional: Notional({ own.notional }.0 + { successor.notional }.0),
        leaves: successor.leaves,
        status: match successor.status {
            OrderStatus::New if cum > Qty(0) => OrderStatus::PartiallyFilled,
            status => status,
        },
        // These bytes hold the reason of a cancellation.
        reserved: successor.reserved,
        ..own
    };
    let order = Order::of_record(&view, first.entered_as, first.since, &state);
    Ok(Some(Order { successor_id: Some({ successor.order }.to_string()), ..order }))
}
