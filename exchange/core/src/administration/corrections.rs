//! Trade busts and corrections. Since rules version 2, they also update the filled quantity and status of
//! both orders.

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::orders::cl_ord_ids::{ClOrdIdState, ClosedOrder, FilledAmount};
use crate::orders::eviction::KnownOrder;
use crate::orders::trades::{Trade, TradeParty};
use crate::orders::{Addressee, Subject};
use exchange_messages::command::{BustTrade, CorrectTrade};
use exchange_messages::event::{
    OrderStatus, OrderView, RejectReason, TradeBusted, TradeCorrected, TradeSide,
};
use exchange_messages::extension::{ExecutionChange, Extended, LastReport, OrderState};
use exchange_messages::operators::{Debt, UnlessDebt};
use exchange_messages::terms::{MAX_PRICE, MAX_QTY, Side};
use exchange_messages::{AttachmentKind, ClOrdId, CommandKind, ExchangeRules, Notional, Price, Qty};
use ledger::HoldingId;
use wire::operators::OperatorAction;
use zerocopy::IntoBytes;

/// Price and quantity of an execution; both 0 after a bust.
pub(crate) type PriceQty = (Price, Qty);

/// The filled amount after replacing the execution `was` with `is`.
fn amended(filled: FilledAmount, was: PriceQty, is: PriceQty) -> FilledAmount {
    let value = |(price, qty): PriceQty| u128::from(qty.0) * u128::from(price.0.unsigned_abs());
    // Saturate, because a correction under rules version 1 did not update the order, so `was` can exceed the
    // order's recorded fills.
    let cum = filled.cum.0.saturating_sub(was.1.0) + is.1.0;
    let notional = filled.notional.0.saturating_sub(value(was)) + value(is);
    FilledAmount { cum: Qty(cum), notional: Notional(notional) }
}

impl Exchange {
    /// Reverses a trade.
    pub(crate) fn bust_trade(&mut self, command: &BustTrade, context: &mut CommandContext<'_>) {
        let BustTrade { trade, act } = *command;
        let Some(kept) = self.trades.get_mut(trade) else {
            return reject_command(CommandKind::BustTrade, RejectReason::UnknownTrade, context);
        };
        if kept.instrument.is_contract() {
            return reject_command(CommandKind::BustTrade, RejectReason::UnsupportedOrder, context);
        }
        let was = *kept;
        let Some((is, debts)) = self.settle_again(&was, None, CommandKind::BustTrade, context) else {
            return;
        };
        self.trades.find(trade).expect("it was found").busted = is.busted;
        for side in [Side::Buy, Side::Sell] {
            let addressee = Addressee { session: was.party(side).session, echo: was.party(side).echo };
            let mut trade = was.report_of(side);
            if self.rules.corrections_change_the_orders() {
                let extension = self.change_execution(&was, &mut trade, (Price(0), Qty(0)));
                self.report_change(
                    context,
                    addressee,
                    Subject { account: trade.account, instrument: trade.instrument },
                    &Extended { body: TradeBusted { trade, act }, extension },
                );
            } else {
                self.report_change(
                    context,
                    addressee,
                    Subject { account: trade.account, instrument: trade.instrument },
                    &TradeBusted { trade, act },
                );
            }
        }
        self.restore_prices(was.instrument, was.price, act, context);
        self.record_debts(&debts, act, context);
    }

    /// Reverses a trade, and settles it again with the right price and quantity.
    pub(crate) fn correct_trade(&mut self, command: &CorrectTrade, context: &mut CommandContext<'_>) {
        let CorrectTrade { trade, price, qty, act } = *command;
        let Some(kept) = self.trades.get_mut(trade) else {
            return reject_command(CommandKind::CorrectTrade, RejectReason::UnknownTrade, context);
        };
        if kept.instrument.is_contract() {
            return reject_command(CommandKind::CorrectTrade, RejectReason::UnsupportedOrder, context);
        }
        let was = *kept;
        let market = self.instruments.existing(was.instrument).market;
        let priced = (Price(1)..=MAX_PRICE).contains(&price) && market.tick.divides(price);
        let sized = (Qty(1)..=MAX_QTY).contains(&qty) && qty.0.is_multiple_of(market.lot);
        if !priced || !sized || qty > was.qty && self.rules.corrections_never_raise_quantity() {
            return reject_command(CommandKind::CorrectTrade, RejectReason::OutOfRange, context);
        }
        let Some((mut is, debts)) =
            self.settle_again(&was, Some((price, qty)), CommandKind::CorrectTrade, context)
        else {
            return;
        };
        for side in [Side::Buy, Side::Sell] {
            let addressee = Addressee { session: is.party(side).session, echo: is.party(side).echo };
            let mut trade = is.report_of(side);
            if self.rules.corrections_change_the_orders() {
                let extension = self.change_execution(&was, &mut trade, (price, qty));
                let party = is.party_mut(side);
                (party.execution, party.told_by) = (context.events.outbound(), LastReport::Correction);
                self.report_change(
                    context,
                    addressee,
                    Subject { account: trade.account, instrument: trade.instrument },
                    &Extended { body: TradeCorrected { trade, act }, extension },
                );
            } else {
                self.report_change(
                    context,
                    addressee,
                    Subject { account: trade.account, instrument: trade.instrument },
                    &TradeCorrected { trade, act },
                );
            }
        }
        if let Some(kept) = self.trades.get_mut(trade) {
            *kept = is;
        }
        self.restore_prices(was.instrument, was.price, act, context);
        self.record_debts(&debts, act, context);
    }

    /// Reverses a trade and, for a correction, settles it again on the new terms. Returns the updated trade
    /// and any resulting debts. If there are debts and the command carries `UnlessDebt`, rolls back, rejects
    /// the command and returns `None`.
    fn settle_again(
        &mut self,
        was: &Trade,
        corrected: Option<PriceQty>,
        kind: CommandKind,
        context: &mut CommandContext<'_>,
    ) -> Option<(Trade, Vec<Debt>)> {
        let was = &mut { *was };
        if let Err(reason) = self.find_holdings_of(was) {
            reject_command(kind, reason, context);
            return None;
        }
        let market = self.instruments.existing(was.instrument).market;
        let before = self.ledger.available_around(&market, was.buyer.account, was.seller.account);
        let mut is = Trade { busted: corrected.is_none(), ..*was };
        self.rebook(was, true);
        if let Some(terms) = corrected {
            (is.price, is.qty) = terms;
            (is.buyer.fee, is.seller.fee) = self.rebook(&is, false);
        }
        let debts = self.ledger.debts_since(&before);
        if debts.is_empty() || context.attachments.value::<UnlessDebt>().is_none() {
            return Some((is, debts));
        }
        if !is.busted {
            self.rebook(&is, true);
        }
        self.rebook(was, false);
        reject_command(kind, RejectReason::InsufficientFunds, context);
        report_debts(&debts, context);
        None
    }

    /// Records and reports the debts from a bust or correction.
    fn record_debts(&mut self, debts: &[Debt], act: OperatorAction, context: &mut CommandContext<'_>) {
        self.ledger.record_debts(debts);
        if !debts.is_empty() {
            // Report debts in a separate event. The other events go to the buyer and the seller, who must not
            // see each other's balances.
            self.announce_unchanged_limit(act, context);
            report_debts(debts, context);
        }
    }

    /// Points both sides of a stored trade at their accounts' current holdings, and creates any that have
    /// been freed since the trade.
    fn find_holdings_of(&mut self, trade: &mut Trade) -> Result<(), RejectReason> {
        for party in [&mut trade.buyer, &mut trade.seller] {
            if party.holding != HoldingId::NONE {
                party.holding = self.ledger.accounts.borrow_holding(party.account, trade.instrument)?;
            }
        }
        Ok(())
    }

    /// Amends the order on one side of the trade, and puts its current ClOrdID into the report.
    fn change_execution(&mut self, was: &Trade, report: &mut TradeSide, is: PriceQty) -> ExecutionChange {
        let party = *was.party(report.side);
        let (order, cl_ord_id) = self.amend_order(&party, (was.price, was.qty), is);
        report.cl_ord_id = cl_ord_id;
        ExecutionChange { execution: party.execution, told_by: party.told_by, reserved: [0; 7], order }
    }

    /// Reverses both sides of a trade (`undo`) or settles them again. Returns the fees of buyer and seller.
    fn rebook(&mut self, trade: &Trade, undo: bool) -> (exchange_messages::Money, exchange_messages::Money) {
        let market = self.instruments.existing(trade.instrument).market;
        let Trade { buyer, seller, .. } = trade;
        let bought = self.ledger.accounts.rebook_fill(
            &market,
            (buyer.holding, buyer.rate),
            Side::Buy,
            trade.price,
            trade.qty,
            undo,
        );
        let sold = self.ledger.accounts.rebook_fill(
            &market,
            (seller.holding, seller.rate),
            Side::Sell,
            trade.price,
            trade.qty,
            undo,
        );
        (bought, sold)
    }

    /// The state of an order.
    pub(crate) fn order_state(&self, order: KnownOrder) -> OrderState {
        match order {
            KnownOrder::Open(slot) => open_order_state(&self.orders.order(slot).view),
            KnownOrder::Closed(id) => {
                let closed = self.cl_ord_ids.get(id);
                let ClOrdIdState::Closed(ClosedOrder { status, .. }) = closed.state else {
                    unreachable!("the ClOrdID of a closed order says how it ended")
                };
                closed_order_state(status, closed.filled())
            }
        }
    }

    /// Finds the order on one side of a trade. Returns `None` if the order has ended and been evicted.
    fn find_order_of(&mut self, party: &TradeParty) -> Option<KnownOrder> {
        let key = self.cl_ord_ids.key(party.session, party.cl_ord_id);
        // Check the order id too: if the ClOrdID was evicted, another order may have reused it.
        let id = self.cl_ord_ids.find(&key).filter(|id| self.cl_ord_ids.get(*id).order == party.order);
        match id {
            Some(id) => self.known_order(id),
            None => self.session_orders.find_by_number(party.order, &self.orders).map(KnownOrder::Open),
        }
    }

    /// Changes one of an order's executions from `was` to `is`. The open quantity stays the same, so the
    /// total quantity follows the filled quantity. Returns the order's new state and current ClOrdID. For an
    /// evicted order, that state reflects only this execution.
    pub(crate) fn amend_order(
        &mut self,
        party: &TradeParty,
        was: PriceQty,
        is: PriceQty,
    ) -> (OrderState, ClOrdId) {
        match self.find_order_of(party) {
            Some(KnownOrder::Open(slot)) => self.orders.change(slot, |order| {
                let view = &mut order.view;
                let before = FilledAmount { cum: view.cum, notional: view.notional };
                let FilledAmount { cum, notional } = amended(before, was, is);
                (view.cum, view.notional) = (cum, notional);
                view.terms.qty = Qty(cum.0 + { view.leaves }.0);
                view.status = if cum == Qty(0) { OrderStatus::New } else { OrderStatus::PartiallyFilled };
                (open_order_state(view), view.cl_ord_id)
            }),
            Some(order @ KnownOrder::Closed(id)) => {
                let closed = *self.cl_ord_ids.get(id);
                let filled = amended(closed.filled(), was, is);
                let status = self.order_state(order).status;
                // An order that is no longer completely filled, but has nothing open, counts as cancelled.
                let short = status == OrderStatus::Filled && is.1 < was.1;
                let status = if short { OrderStatus::Cancelled } else { status };
                self.cl_ord_ids.amend_closed(id, status, filled);
                (closed_order_state(status, filled), closed.cl_ord_id())
            }
            None => {
                let filled = amended(FilledAmount::default(), (Price(0), Qty(0)), is);
                (closed_order_state(OrderStatus::Cancelled, filled), party.cl_ord_id)
            }
        }
    }
}

fn open_order_state(view: &OrderView) -> OrderState {
    OrderState {
        cum: view.cum,
        leaves: view.leaves,
        notional: view.notional,
        status: view.status,
        reserved: [0; 7],
    }
}

fn closed_order_state(status: OrderStatus, filled: FilledAmount) -> OrderState {
    let FilledAmount { cum, notional } = filled;
    OrderState { cum, leaves: Qty(0), notional, status, reserved: [0; 7] }
}

/// Attaches the debts to the last event.
fn report_debts(debts: &[Debt], context: &mut CommandContext<'_>) {
    context.events.change_last(|attached| attached.add_bytes(AttachmentKind::Debts, debts.as_bytes()));
}
