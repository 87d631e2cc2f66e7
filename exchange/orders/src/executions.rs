//! The executions of the day, each with both sides and its later corrections.

use crate::Fault;
use exchange_messages::event::{Filled, Liquidity, TradeSide};
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Money, OrderId, Price, Qty, TradeId};
use std::collections::VecDeque;
use wire::event::EventHeader;
use wire::{Nanos, SessionId};

/// One side of an execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Party {
    /// The order on this side.
    pub order: OrderId,
    /// The session that owns the order.
    pub session: SessionId,
    /// The account that trades.
    pub account: AccountId,
    /// The ClOrdID that the order had at the time.
    pub cl_ord_id: ClOrdId,
    /// The fee, including later corrections.
    pub fee: Money,
    /// Whether this side was maker or taker, or matched in an auction.
    pub liquidity: Liquidity,
}

/// The state of an execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ExecutionState {
    /// As executed.
    Done,
    /// Price or quantity were corrected.
    Corrected,
    /// The trade was cancelled. Price, quantity and fees keep their values from before the bust.
    Busted,
}

/// An execution with its later corrections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Execution {
    /// The trade id.
    pub trade: TradeId,
    /// The timestamp of the command that caused the trade.
    pub at: Nanos,
    /// The traded instrument.
    pub instrument: InstrumentId,
    /// The price, including a later correction.
    pub price: Price,
    /// The quantity, including a later correction.
    pub qty: Qty,
    /// The buying side; `None` until its event has come.
    pub buyer: Option<Party>,
    /// The selling side; `None` until its event has come.
    pub seller: Option<Party>,
    /// Whether the trade was corrected or busted.
    pub standing: ExecutionState,
}

impl Execution {
    /// The buyer or seller, or `None` until that side's fill event arrives.
    #[must_use]
    pub fn party(&self, side: Side) -> Option<&Party> {
        match side {
            Side::Buy => self.buyer.as_ref(),
            Side::Sell => self.seller.as_ref(),
        }
    }

    fn party_mut(&mut self, side: Side) -> &mut Option<Party> {
        match side {
            Side::Buy => &mut self.buyer,
            Side::Sell => &mut self.seller,
        }
    }
}

/// A bounded window of the day's most recent executions, with consecutive trade ids.
#[derive(Clone, Debug)]
pub(crate) struct Executions {
    pub(crate) kept: VecDeque<Execution>,
    pub(crate) limit: usize,
    /// The number of the next trade.
    pub(crate) next: TradeId,
    /// The first trade of the day.
    pub(crate) today: TradeId,
    /// The order whose fill must come next, as the other side of the last trade.
    pub(crate) counterpart: Option<OrderId>,
}

impl Executions {
    pub(crate) fn new(limit: u32) -> Self {
        let limit = limit.max(1) as usize;
        Self {
            kept: VecDeque::with_capacity(limit + 1),
            limit,
            next: TradeId(1),
            today: TradeId(1),
            counterpart: None,
        }
    }

    pub(crate) fn raise_limit(&mut self, limit: u32) {
        self.limit = self.limit.max(limit as usize);
    }

    pub(crate) fn get(&self, trade: TradeId) -> Option<&Execution> {
        self.index(trade).map(|index| &self.kept[index])
    }

    /// The executions that are kept, by trade id.
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Execution> {
        self.kept.iter()
    }

    fn index(&self, trade: TradeId) -> Option<usize> {
        let first = self.kept.front()?.trade;
        let index = usize::try_from(trade.0.checked_sub(first.0)?).ok()?;
        (index < self.kept.len()).then_some(index)
    }

    /// Checks that the fill events for both sides of the last trade have arrived.
    pub(crate) fn check_complete(&self) -> Result<(), Fault> {
        if self.counterpart.is_none() { Ok(()) } else { Err(Fault::HalfTrade(TradeId(self.next.0 - 1))) }
    }

    /// Checks that the fill is the first side of the next trade, or the other side of the last one.
    pub(crate) fn check(&self, body: &Filled) -> Result<(), Fault> {
        let (found, view) = (body.trade, body.order);
        let Some(counterpart) = self.counterpart else {
            let expected = self.next;
            return if found == expected { Ok(()) } else { Err(Fault::TradeGap { expected, found }) };
        };
        self.check_complete().or_else(|half| {
            let last = self.kept.back().filter(|last| last.trade == found).ok_or(half)?;
            let first = last.party(view.terms.side.opposite());
            let agree = { view.order } == counterpart
                && first.is_some_and(|first| first.order == { body.contra })
                && (last.instrument, last.price, last.qty)
                    == (view.terms.instrument, body.last_price, body.last_qty);
            if agree { Ok(()) } else { Err(Fault::TradeDiffers(found)) }
        })
    }

    /// Records one side's fill of a trade. The fill must have passed [`Executions::check`].
    pub(crate) fn record(&mut self, header: &EventHeader, body: &Filled) {
        let view = body.order;
        let party = Party {
            order: view.order,
            session: header.session,
            account: view.account,
            cl_ord_id: view.cl_ord_id,
            fee: body.fee,
            liquidity: body.liquidity,
        };
        let side = view.terms.side;
        if self.counterpart.take().is_some() {
            if let Some(last) = self.kept.back_mut() {
                *last.party_mut(side) = Some(party);
            }
            return;
        }
        let mut execution = Execution {
            trade: body.trade,
            at: header.timestamp,
            instrument: view.terms.instrument,
            price: body.last_price,
            qty: body.last_qty,
            buyer: None,
            seller: None,
            standing: ExecutionState::Done,
        };
        *execution.party_mut(side) = Some(party);
        if self.kept.len() == self.limit {
            self.kept.pop_front();
        }
        self.kept.push_back(execution);
        self.next.0 += 1;
        self.counterpart = Some(body.contra);
    }

    /// Checks a bust or correction against the original trade, if that is still kept. `renamed` skips the
    /// ClOrdID comparison, for events that carry the order's current ClOrdID rather than the one that it
    /// traded under.
    pub(crate) fn check_change(
        &self,
        session: SessionId,
        reported: &TradeSide,
        new_state: ExecutionState,
        renamed: bool,
    ) -> Result<(), Fault> {
        let trade = reported.trade;
        if trade < self.today || trade >= self.next {
            return Err(Fault::UnknownTrade(trade));
        }
        let Some(kept) = self.get(trade) else { return Ok(()) };
        // Each side gets its own event, the buyer's first. By the seller's event, the stored trade has
        // already been updated.
        let second = reported.side == Side::Sell;
        if kept.standing == ExecutionState::Busted && !(second && new_state == ExecutionState::Busted) {
            return Err(Fault::UnknownTrade(trade));
        }
        let settled = new_state == ExecutionState::Busted || second;
        let terms = (kept.price, kept.qty) == (reported.price, reported.qty) || !settled;
        let party = kept.party(reported.side).is_some_and(|party| {
            (party.order, party.session, party.account) == (reported.order, session, reported.account)
                && (renamed || party.cl_ord_id == { reported.cl_ord_id })
        });
        if terms && party && kept.instrument == { reported.instrument } {
            Ok(())
        } else {
            Err(Fault::TradeDiffers(trade))
        }
    }

    /// Records a bust or correction, which must have passed [`Executions::check_change`].
    pub(crate) fn change(&mut self, reported: &TradeSide, new_state: ExecutionState) {
        let Some(index) = self.index(reported.trade) else { return };
        let kept = &mut self.kept[index];
        kept.standing = new_state;
        if new_state == ExecutionState::Corrected {
            (kept.price, kept.qty) = (reported.price, reported.qty);
            if let Some(party) = kept.party_mut(reported.side) {
                party.fee = reported.fee;
            }
        }
    }

    /// Ends the trading day and drops its executions, which cannot be busted or corrected after that.
    pub(crate) fn end_day(&mut self) {
        self.kept.clear();
        self.today = self.next;
    }
}
