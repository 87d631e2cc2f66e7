//! Tracks the price at which funds are reserved for each open market or stop buy, since rules version 6.
//!
//! No event carries this price, so this module repeats the engine's rule (docs/reference/matching.md). An
//! order that waits for its trigger or for an auction reserves funds at its stop price or, if it has none, at
//! the reference price. An order that matches immediately reserves nothing.

use exchange_messages::event::EventData;
use exchange_messages::terms::{OrderType, Phase, Side, Terms, TimeInForce};
use exchange_messages::{ExchangeRules, OrderId, Price};
use orders::{Books, OrderManager, OrderQueue, Outcome, keeps_priority};
use std::collections::BTreeMap;

/// The reservation price of each open market or stop buy.
#[derive(Clone, Debug, Default)]
pub(crate) struct MarketBuys(pub BTreeMap<OrderId, Price>);

fn is_market_buy(terms: &Terms) -> bool {
    terms.side == Side::Buy && matches!(terms.order_type, OrderType::Market | OrderType::Stop)
}

impl MarketBuys {
    /// Applies an event. Call this after `orders` has applied it and before `books` does.
    pub(crate) fn apply(
        &mut self,
        data: &EventData<'_>,
        outcome: &Outcome,
        orders: &OrderManager,
        books: &Books,
    ) {
        if !books.market_orders_name_no_price() {
            if matches!(data, EventData::RulesActivated(body) if { body.rules }.market_buys_pay_their_cost())
            {
                // This event activates rules version 6. Market buys entered before it keep their funds
                // reserved at their protection price, the worst price at which they may trade. Save that
                // price now, because `books` hides it after applying the event.
                let open = orders.open().filter(|order| is_market_buy(&{ order.view.terms }));
                let priced = |id| Some((id, books.order(id)?.1.price));
                self.0.extend(open.filter_map(|order| priced(order.view.order)));
            }
            return;
        }
        let (Outcome::Opened { order, .. } | Outcome::Changed { after: order, .. }) = outcome else { return };
        let (id, terms) = (order.order, order.terms);
        if !is_market_buy(&terms) {
            return;
        }
        let Some(instrument) = orders.instrument(terms.instrument) else { return };
        let is_stop = terms.order_type == OrderType::Stop;
        let estimate = if is_stop { terms.stop_price } else { instrument.reference };
        let price = match (data, outcome) {
            (EventData::Accepted(_), _) => {
                let waits = is_stop || terms.time_in_force == TimeInForce::AtTheClose;
                if waits || instrument.phase() != Phase::Continuous { estimate } else { Price(0) }
            }
            // In continuous trading, a triggered stop order matches at once and needs no reservation. During
            // a volatility interruption it must wait for the auction, so its funds stay reserved.
            (EventData::Triggered(_), _) if instrument.phase() == Phase::Continuous => Price(0),
            // A stop-loss has turned a limit order into a stop order.
            (EventData::Triggered(_), Outcome::Changed { before, .. })
                if before.terms.order_type == OrderType::Limit =>
            {
                estimate
            }
            (EventData::Replaced(_), Outcome::Changed { before, .. }) => {
                let is_waiting_stop = is_stop && orders.order(id).is_some_and(|order| !order.triggered);
                let queue = if is_waiting_stop { OrderQueue::Stop } else { OrderQueue::Book };
                if keeps_priority(queue, &{ before.terms }, &terms) {
                    return;
                }
                estimate
            }
            _ => return,
        };
        self.0.insert(id, price);
    }
}
