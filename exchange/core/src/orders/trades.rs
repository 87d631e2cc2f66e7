//! The last trades of the day, kept for busts and corrections.

use crate::orders::echoes::EchoId;
use collections::BlockQueue;
use exchange_messages::event::TradeSide;
use exchange_messages::extension::LastReport;
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, ClOrdId, InstrumentId, Money, OrderId, Price, Qty, TradeId};
use ledger::HoldingId;
use wire::{Outbound, SessionId};

/// One side of a trade.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TradeParty {
    pub(crate) order: OrderId,
    pub(crate) session: SessionId,
    pub(crate) account: AccountId,
    pub(crate) holding: HoldingId,
    pub(crate) cl_ord_id: ClOrdId,
    pub(crate) echo: EchoId,
    /// The fee rate, in millionths.
    pub(crate) rate: i32,
    pub(crate) fee: Money,
    /// The sequence number of the event that last reported this side of the trade. `told_by` says whether it
    /// was a fill or a correction. Not recorded under rules version 1.
    pub(crate) execution: Outbound,
    pub(crate) told_by: LastReport,
}

/// A trade, as amended by any bust or correction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trade {
    pub(crate) trade: TradeId,
    pub(crate) instrument: InstrumentId,
    pub(crate) busted: bool,
    pub(crate) price: Price,
    pub(crate) qty: Qty,
    pub(crate) buyer: TradeParty,
    pub(crate) seller: TradeParty,
}

const _: () = assert!(size_of::<Trade>() == 192);

impl Trade {
    pub(crate) fn party(&self, side: Side) -> &TradeParty {
        match side {
            Side::Buy => &self.buyer,
            Side::Sell => &self.seller,
        }
    }

    pub(crate) fn party_mut(&mut self, side: Side) -> &mut TradeParty {
        match side {
            Side::Buy => &mut self.buyer,
            Side::Sell => &mut self.seller,
        }
    }

    /// The trade as reported to one side.
    pub(crate) fn report_of(&self, side: Side) -> TradeSide {
        let party = self.party(side);
        TradeSide {
            trade: self.trade,
            order: party.order,
            instrument: self.instrument,
            account: party.account,
            cl_ord_id: party.cl_ord_id,
            side,
            reserved: [0; 3],
            price: self.price,
            qty: self.qty,
            fee: party.fee,
        }
    }
}

/// A bounded queue of the day's most recent trades. When it is full, each new trade evicts the oldest.
#[derive(Clone, Debug)]
pub(crate) struct Trades {
    /// The stored trades, with consecutive ids.
    kept: BlockQueue<Trade>,
    limit: usize,
    /// The id of the latest trade, even if it is no longer stored.
    pub(crate) last: TradeId,
    /// Trades up to this one belong to earlier days.
    pub(crate) before_today: TradeId,
}

impl Trades {
    /// Allocates room for `limit` trades.
    pub(crate) fn new(limit: u32) -> Self {
        let limit = limit as usize;
        Self { kept: BlockQueue::new(limit), limit, last: TradeId(0), before_today: TradeId(0) }
    }

    /// Raises the number of trades that are kept.
    pub(crate) fn raise(&mut self, limit: u32) {
        self.limit = limit as usize;
    }

    /// Touches all allocated memory, so that no command waits for a page fault.
    pub(crate) fn prefault(&mut self) {
        let party = TradeParty {
            order: OrderId(0),
            session: SessionId(0),
            account: AccountId(0),
            holding: HoldingId::NONE,
            cl_ord_id: ClOrdId::default(),
            echo: EchoId::NONE,
            rate: 0,
            fee: Money(0),
            execution: Outbound(0),
            told_by: LastReport::Unknown,
        };
        self.kept.prefault(Trade {
            trade: TradeId(0),
            instrument: InstrumentId(0),
            busted: true,
            price: Price(0),
            qty: Qty(0),
            buyer: party,
            seller: party,
        });
    }

    pub(crate) fn next(&self) -> TradeId {
        TradeId(self.last.0 + 1)
    }

    /// Assigns the [next](Trades::next) trade id and stores the trade, constructing it in place.
    #[inline(always)]
    pub(crate) fn record(&mut self, trade: impl FnOnce(TradeId) -> Trade) {
        let number = self.next();
        self.last = number;
        self.keep(|| trade(number));
    }

    /// The trade that the next one will evict, if the queue is full.
    #[inline]
    pub(crate) fn next_to_drop(&self) -> Option<&Trade> {
        if self.kept.len() >= self.limit { self.kept.get(0) } else { None }
    }

    pub(crate) fn newest_first(&self) -> impl Iterator<Item = &Trade> {
        (0..self.kept.len()).rev().filter_map(|index| self.kept.get(index))
    }

    #[inline(always)]
    fn keep(&mut self, trade: impl FnOnce() -> Trade) {
        if self.kept.len() >= self.limit {
            self.kept.pop_front();
            memory::prefetch(self.kept.front(1), 1);
        }
        self.kept.push_with(trade);
    }

    /// How many trades are kept.
    pub(crate) fn len(&self) -> usize {
        self.kept.len()
    }

    /// The day's trades that are still stored, oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Trade> + Clone {
        self.kept.iter()
    }

    /// Appends a trade from a snapshot. Returns `None` if it is out of sequence or outside the range of
    /// trades that the queue could hold.
    pub(crate) fn restore(&mut self, trade: Trade) -> Option<()> {
        let of_today = trade.trade > self.before_today && trade.trade <= self.last;
        let follows = self.kept.last().is_none_or(|before| before.trade.0 + 1 == trade.trade.0);
        if !of_today || !follows || self.last.0 - trade.trade.0 >= self.limit as u64 {
            return None;
        }
        self.keep(|| trade);
        Some(())
    }

    /// Whether the restored trades, if any, end with the latest trade.
    pub(crate) fn is_complete(&self) -> bool {
        self.kept.last().is_none_or(|last| last.trade == self.last)
    }

    /// Restores the numbers of the events that reported a trade. Returns `None` if the trade itself was not
    /// restored.
    pub(crate) fn restore_executions(
        &mut self,
        trade: TradeId,
        executions: [Outbound; 2],
        told_by: LastReport,
    ) -> Option<()> {
        let kept = self.find(trade)?;
        for (side, execution) in [Side::Buy, Side::Sell].into_iter().zip(executions) {
            let party = kept.party_mut(side);
            (party.execution, party.told_by) = (execution, told_by);
        }
        Some(())
    }

    /// A kept trade, even if it was busted.
    pub(crate) fn find(&mut self, trade: TradeId) -> Option<&mut Trade> {
        let oldest = self.kept.get(0)?.trade;
        self.kept.get_mut(usize::try_from(trade.0.checked_sub(oldest.0)?).ok()?)
    }

    /// Finds one of today's trades. Returns `None` if it was busted or has been evicted.
    pub(crate) fn get_mut(&mut self, trade: TradeId) -> Option<&mut Trade> {
        self.find(trade).filter(|kept| !kept.busted)
    }

    /// Discards the day's trades, which can then no longer be busted or corrected.
    pub(crate) fn end_day(&mut self) {
        self.before_today = self.last;
        self.kept.clear();
    }
}
