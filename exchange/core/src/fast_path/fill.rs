//! Executes and settles one match on the fast path, with the same result as [`crate::orders::matching`] and
//! [`Accounts::settle_fill`]. Amounts are computed in 64 bits before anything changes, so an overflow
//! simply falls back to the general path.

use super::finish_report;
use crate::exchange::Exchange;
use crate::instruments::MatchingTerms;
use crate::orders::Order;
use crate::orders::echoes::EchoId;
use crate::orders::trades::{Trade, TradeParty};
use crate::sessions::Sessions;
use app::EventSink;
use book::Slot;
use exchange_messages::event::{Filled, Liquidity, OrderStatus};
use exchange_messages::extension::LastReport;
use exchange_messages::market::small_fee;
use exchange_messages::terms::Side;
use exchange_messages::{Money, OrderId, Price, Qty, TradeId};
use ledger::{Accounts, BalanceId, FastFill, Ledger, Market, require, small_funds, small_value};
use wire::Outbound;

/// What both sides of a match have in common.
#[derive(Clone, Copy)]
struct Common {
    trade: TradeId,
    price: Price,
    qty: Qty,
    value: i64,
    /// The part of the buyer's reservation that this fill releases.
    released: i64,
}

/// The details of a match that differ between its two sides.
#[derive(Clone, Copy)]
struct Own {
    contra: OrderId,
    liquidity: Liquidity,
    rate: i32,
    fee: i64,
    balance: BalanceId,
}

impl Exchange {
    /// Whether an incoming order's matches may take the fast path.
    #[inline(always)]
    pub(crate) fn may_match_fast(&self, taker: &Order, market: &MatchingTerms) -> bool {
        self.uses_fast_path() && market.is_funded() && may_fill_fast(taker)
    }

    /// Executes one match on the fast path, and returns whether the maker is still open. Returns `None` with
    /// nothing changed if the general matching code must handle it. `BUYS` says whether the taker is the
    /// buyer.
    #[inline(always)]
    pub(crate) fn match_fast<const BUYS: bool>(
        &mut self,
        taker: &mut Order,
        slot: Slot,
        price: Price,
        qty: Qty,
        market: &MatchingTerms,
        events: &mut EventSink,
    ) -> Option<bool> {
        match self.match_within::<BUYS, false>(taker, slot, price, qty, market, events) {
            None => self.match_any::<BUYS>(taker, slot, price, qty, market, events),
            stays => stays,
        }
    }

    #[inline(never)]
    fn match_any<const BUYS: bool>(
        &mut self,
        taker: &mut Order,
        slot: Slot,
        price: Price,
        qty: Qty,
        market: &MatchingTerms,
        events: &mut EventSink,
    ) -> Option<bool> {
        self.match_within::<BUYS, true>(taker, slot, price, qty, market, events)
    }

    #[inline(always)]
    fn match_within<const BUYS: bool, const ANY: bool>(
        &mut self,
        taker: &mut Order,
        slot: Slot,
        price: Price,
        qty: Qty,
        market: &MatchingTerms,
        events: &mut EventSink,
    ) -> Option<bool> {
        require!(ANY || self.sessions.acts_for_none() && self.sessions.is_near(taker.session));
        let maker = &mut self.orders.order(slot);
        require!(may_fill_fast(maker) && (ANY || self.sessions.is_near(maker.session)));
        let value = small_value(market, price, qty)?;
        let own = |order: &Order, contra: &Order, liquidity, rate| {
            let balance = self.ledger.accounts.find_balance::<ANY>(order.view.account, market.currency)?;
            Some(Own { contra: contra.id(), liquidity, rate, fee: small_fee(value, rate)?, balance })
        };
        let made = own(maker, taker, Liquidity::Maker, maker.fees.maker_against(taker.fees))?;
        let taken = own(taker, maker, Liquidity::Taker, taker.fees.taker)?;
        let (buyer, fee) = if BUYS { (&*taker, taken.fee) } else { (&*maker, made.fee) };
        let withheld = |qty| small_funds(market, buyer.fees, buyer.funded_at, qty);
        let released = withheld(buyer.leaves())? - withheld(Qty(buyer.leaves().0 - qty.0))?;
        // The reservation must cover the fill. An incoming market buy reserves nothing, so it falls back to
        // the general path, which checks its balance.
        require!(released >= value.checked_add(fee)?);

        let common = Common { trade: self.trades.next(), price, qty, value, released };
        self.settle_oldest_trade();
        let Self { ledger: Ledger { accounts, .. }, sessions, orders, trades, .. } = self;
        let made_by = fill::<BUYS, false, ANY>(maker, common, made, market, accounts, sessions, events);
        let taken_by = fill::<BUYS, true, ANY>(taker, common, taken, market, accounts, sessions, events);
        accounts.collect_fee(market, i128::from(made.fee) + i128::from(taken.fee));
        let sides = [(&*maker, made.rate, made.fee, made_by), (&*taker, taken.rate, taken.fee, taken_by)];
        let party = |is_taker: bool| {
            let (order, rate, fee, execution) = sides[usize::from(is_taker)];
            TradeParty {
                order: order.id(),
                session: order.session,
                account: order.view.account,
                holding: order.holding,
                cl_ord_id: order.view.cl_ord_id,
                echo: EchoId::NONE,
                rate,
                fee: Money(fee.into()),
                execution,
                told_by: LastReport::Fill,
            }
        };
        trades.record(|trade| Trade {
            trade,
            instrument: market.id,
            busted: false,
            price,
            qty,
            buyer: party(BUYS),
            seller: party(!BUYS),
        });
        if maker.leaves() > Qty(0) {
            orders.record_mut(slot).set_filled(&maker.view);
            orders.fill(slot, qty);
            return Some(true);
        }
        self.cl_ord_ids.close(maker.cl_ord_id_ref, OrderStatus::Filled, &maker.view);
        self.discard_order(slot);
        Some(false)
    }
}

#[inline(always)]
fn may_fill_fast(order: &Order) -> bool {
    order.echo == EchoId::NONE && !order.id().is_quote()
}

/// Fills, settles and reports one side of a match. Returns the event number of the fill report.
#[inline(always)]
fn fill<const TAKER_BUYS: bool, const IS_TAKER: bool, const ANY: bool>(
    order: &mut Order,
    Common { trade, price, qty, value, released }: Common,
    own: Own,
    market: &MatchingTerms,
    accounts: &mut Accounts,
    sessions: &mut Sessions,
    events: &mut EventSink,
) -> Outbound {
    order.fill(price, qty);
    let side = if TAKER_BUYS == IS_TAKER { Side::Buy } else { Side::Sell };
    let (account, holding, is_complete) = (order.view.account, order.holding, order.leaves() == Qty(0));
    let Own { balance, fee, .. } = own;
    accounts.settle_fast(
        market,
        FastFill { side, account, holding, balance, qty, is_complete, value, released, fee },
    );
    let execution = events.outbound();
    let session = order.session;
    let report = if ANY { sessions.next_report_of_any(session) } else { sessions.next_report(session) };
    crate::sink::emit_about(events, session, report, &order.view, |order| Filled {
        order,
        last_price: price,
        last_qty: qty,
        trade,
        contra: own.contra,
        fee: Money(own.fee.into()),
        liquidity: own.liquidity,
        reserved: [0; 7],
    });
    finish_report::<ANY, Filled>(
        (session, account),
        (market.currency, market.base),
        accounts,
        sessions,
        events,
    );
    execution
}
