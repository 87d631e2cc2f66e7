//! A triggered stop-loss without a limit, which trades exactly as a plain stop does, under rules version 10 only.
//!
//! Followers of 0.6.0 reject an order whose type changes, so in continuous trading the order stays a limit order,
//! priced at the last level that it needs. It must not join an auction that way: its limit would be displayed, could
//! set the price, and could miss it. The order is cancelled instead, and a *successor* takes its place: a stop order
//! that is triggered at once. The successor's ClOrdID names the order that it continues.

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::MatchingTerms;
use crate::orders::matching::SweepEnd;
use crate::orders::new_order::{Admission, new_view};
use crate::orders::{LadderKind, Order, checks};
use exchange_messages::event::{Accepted, CancelReason, OrderStatus};
use exchange_messages::stops::Continued;
use exchange_messages::terms::{Phase, Side, Terms};
use exchange_messages::{AttachmentKind, ClOrdId, OrderId, Price, Qty};
use ledger::{Market, required_funds};

impl Exchange {
    /// Executes the order, whose trigger has been reported. `stop` has the terms of the equivalent plain stop.
    /// `can_trade` is false if the book has no level within the protection price.
    pub(crate) fn execute_at_market(
        &mut self,
        mut order: Order,
        stop: Terms,
        can_trade: bool,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) {
        if self.instruments.existing(market.id).market.phase != Phase::Continuous {
            return self.continue_in_auction(order, stop, stop.stop_price, market, context);
        }
        if order.side() == Side::Buy {
            // Like any market buy, the order pays for each fill from the available balance.
            order.fund_at(Price(0), market, &mut self.ledger.accounts);
        }
        let end = match order.side() {
            _ if !can_trade => SweepEnd::Done,
            Side::Buy => self.sweep::<true>(&mut order, market, context),
            Side::Sell => self.sweep::<false>(&mut order, market, context),
        };
        match end {
            SweepEnd::SelfTrade => self.cancel_incoming(&mut order, market, CancelReason::SelfTrade, context),
            SweepEnd::Corridor => {
                self.continue_in_auction(order, stop, Price(0), market, context);
                self.interrupt(market.id, context);
            }
            SweepEnd::Done if order.leaves() == Qty(0) => {
                self.echoes.release(order.echo);
                self.cl_ord_ids.close(order.cl_ord_id_ref, OrderStatus::Filled, &order.view);
            }
            SweepEnd::Done => self.cancel_incoming(&mut order, market, CancelReason::NoLiquidity, context),
        }
    }

    /// Cancels the order, and queues its successor for the auction. A buy reserves funds at `estimate`, which is
    /// never more than the cancellation frees.
    fn continue_in_auction(
        &mut self,
        mut order: Order,
        stop: Terms,
        estimate: Price,
        market: &MatchingTerms,
        context: &mut CommandContext<'_>,
    ) {
        let cl_ord_id = ClOrdId::of_successor(order.id());
        let key = self.cl_ord_ids.key(order.session, cl_ord_id);
        if self.cl_ord_ids.find(&key).is_some() {
            // The client has given that ClOrdID to an order of its own.
            return self.cancel_incoming(&mut order, market, CancelReason::NoLiquidity, context);
        }
        let terms = Terms { qty: order.leaves(), ..stop };
        let echo = self.echoes.without(order.echo, [AttachmentKind::Amount, AttachmentKind::StopLoss]);
        order.echo = self.echoes.replace_value(order.echo, &Continued(1));
        self.cancel_incoming(&mut order, market, CancelReason::NoLiquidity, context);

        // One trade can trigger more stop-losses than there are free ClOrdID slots. The cancelled order's own ClOrdID can
        // be evicted now, so the loop ends.
        self.evict_cl_ord_ids();
        while self.cl_ord_ids.remaining() == 0 {
            self.evict_cl_ord_ids();
        }
        let limit = checks::worst_price(self.instruments.existing(market.id), &terms);
        let (funded_at, money) = match terms.side {
            Side::Buy => (estimate, required_funds(market, order.fees, estimate, terms.qty)),
            Side::Sell if market.has_base() => (limit, market.base_amount(terms.qty)),
            Side::Sell => (limit, 0),
        };
        let Order { participant, holding, fees, .. } = order;
        let money = if market.is_funded() { money } else { 0 };
        let ladder = LadderKind::Stop;
        let admission =
            Admission { market: *market, limit, funded_at, ladder, participant, holding, fees, money };
        // Followers accept only two kinds of order id, and the command's sequence number is taken.
        let view =
            new_view(OrderId::of_quote(context.events.outbound()), terms, cl_ord_id, order.view.account);
        let mut successor = self.open_order(&key, view, echo, &admission, context.seq);
        self.report_change(context, successor.addressee(), successor.subject(), &Accepted { order: view });
        self.trigger(&mut successor, market, false, context);
        self.rest_order(&successor, market);
    }
}
