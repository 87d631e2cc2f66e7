//! The record types of the history logs. Their layout is not a stable format: files with a different layout
//! are rewritten.

use super::LogKey;
use crate::contracts::PositionRecord;
use crate::order_ids::EnteredId;
use crate::wallet::{FurtherEntry, Posting, ShortPosting};
use exchange_messages::event::{Liquidity, OrderView};
use exchange_messages::terms::{OrderType, Side};
use exchange_messages::{AccountId, ClOrdId, CurrencyId, InstrumentId, Money, OrderId, Price, Qty, TradeId};
use market::Candle;
use market::archived::TimedRecords;
use std::mem::offset_of;
use wire::{Nanos, Outbound, Seq};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// A record of fixed length. The records of a log are in the order of the events.
pub(crate) trait Record: TryFromBytes + IntoBytes + KnownLayout + Immutable + Copy {
    /// The record's timestamp, by which its log is sorted.
    fn at(&self) -> Nanos;

    /// Overwrites the record's timestamp.
    fn set_at(&mut self, at: Nanos);
}

impl Record for Candle {
    fn at(&self) -> Nanos {
        self.begin
    }

    fn set_at(&mut self, at: Nanos) {
        self.begin = at;
    }
}

impl Record for HistoricTrade {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl Record for HistoricExecution {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl Record for FinishedOrder {
    fn at(&self) -> Nanos {
        self.ended
    }

    fn set_at(&mut self, at: Nanos) {
        self.ended = at;
    }
}

impl Record for OrderUpdate {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl Record for AccountMovement {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

/// The logs [`LogKey::Details`] and [`LogKey::AccountMetadata`] hold variable-length data, so their records
/// are single bytes without a timestamp.
impl Record for u8 {
    fn at(&self) -> Nanos {
        Nanos(0)
    }

    fn set_at(&mut self, _: Nanos) {}
}

/// Which `[archive]` setting limits how long a log's records are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retention {
    History,
    Postings,
}

impl LogKey {
    /// The retention setting and record layout for a file name, or `None` if retention does not apply to that
    /// file.
    pub(super) fn records_of(name: &str) -> Option<(Retention, TimedRecords)> {
        let (kind, owner) = name.split_once('-')?;
        let (len, time_at) = match kind {
            "trades" => (size_of::<HistoricTrade>(), offset_of!(HistoricTrade, at)),
            "candles" => (size_of::<Candle>(), offset_of!(Candle, begin)),
            "orders" => (size_of::<FinishedOrder>(), offset_of!(FinishedOrder, ended)),
            "executions" => (size_of::<HistoricExecution>(), offset_of!(HistoricExecution, at)),
            "updates" => (size_of::<OrderUpdate>(), offset_of!(OrderUpdate, at)),
            // The other `ids-*` files belong to the transfer index and must not be trimmed.
            "ids" if owner == "orders" => (size_of::<EnteredId>(), offset_of!(EnteredId, at)),
            "movements" => (size_of::<AccountMovement>(), offset_of!(AccountMovement, at)),
            "positions" => (size_of::<PositionRecord>(), offset_of!(PositionRecord, at)),
            "entries" => (size_of::<FurtherEntry>(), offset_of!(FurtherEntry, movement.at)),
            "ledger" => (size_of::<Posting>(), offset_of!(Posting, at)),
            _ => return None,
        };
        let retention = if kind == "ledger" { Retention::Postings } else { Retention::History };
        Some((retention, TimedRecords { len: len as u64, time_at: time_at as u64 }))
    }

    /// The size of this log's records in bytes.
    pub(super) const fn record_len(self) -> u64 {
        let len = match self {
            Self::Trades(_) => size_of::<HistoricTrade>(),
            Self::Candles(..) => size_of::<Candle>(),
            Self::Orders(_) => size_of::<FinishedOrder>(),
            Self::Executions(_) => size_of::<HistoricExecution>(),
            Self::OrderUpdates(_) => size_of::<OrderUpdate>(),
            Self::Movements(_) => size_of::<AccountMovement>(),
            Self::Positions(_) => size_of::<PositionRecord>(),
            Self::Postings(_) => size_of::<Posting>(),
            Self::FurtherEntries(_) => size_of::<FurtherEntry>(),
            Self::ShortPostings(_) => size_of::<ShortPosting>(),
            Self::AccountChanges(_) => size_of::<crate::account_changes::ChangeRecord>(),
            Self::Details | Self::AccountMetadata(_) => 1,
            Self::OrderIds => size_of::<EnteredId>(),
            Self::Audit => size_of::<crate::audit::AuditRecord>(),
        };
        len as u64
    }
}

/// The aggressor side of a trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub(crate) enum Taker {
    /// Matched in an auction.
    None = 0,
    Buy = 1,
    Sell = 2,
}

impl From<Option<Side>> for Taker {
    fn from(side: Option<Side>) -> Self {
        match side {
            None => Self::None,
            Some(Side::Buy) => Self::Buy,
            Some(Side::Sell) => Self::Sell,
        }
    }
}

impl From<Taker> for Option<Side> {
    fn from(taker: Taker) -> Self {
        match taker {
            Taker::None => None,
            Taker::Buy => Some(Side::Buy),
            Taker::Sell => Some(Side::Sell),
        }
    }
}

/// A public trade as originally executed, without later corrections.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct HistoricTrade {
    pub(crate) trade: TradeId,
    pub(crate) at: Nanos,
    pub(crate) price: Price,
    pub(crate) qty: Qty,
    pub(crate) taker: Taker,
    /// Zero.
    pub(crate) reserved: [u8; 7],
}

/// One side of a trade as originally executed, without later corrections.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct HistoricExecution {
    pub(crate) trade: TradeId,
    pub(crate) at: Nanos,
    pub(crate) order: OrderId,
    pub(crate) instrument: InstrumentId,
    pub(crate) side: Side,
    pub(crate) order_type: OrderType,
    pub(crate) liquidity: Liquidity,
    /// Zero.
    pub(crate) reserved: u8,
    pub(crate) price: Price,
    pub(crate) qty: Qty,
    pub(crate) fee: Money,
}

/// An order's state at the time when it finished.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct FinishedOrder {
    /// The command that ended it.
    pub(crate) ended_by: Seq,
    pub(crate) ended: Nanos,
    pub(crate) since: Nanos,
    /// The ClOrdID with which it was entered.
    pub(crate) entered_as: ClOrdId,
    pub(crate) view: OrderView,
}

/// Stores why an order was cancelled in a reserved byte of its record. Earlier releases wrote 0 there.
pub(crate) fn with_cancel_reason(view: OrderView, outcome: &orders::Outcome) -> OrderView {
    match outcome {
        orders::Outcome::Done { reason, .. } => OrderView { reserved: [*reason as u8, 0, 0], ..view },
        _ => view,
    }
}

/// Why the order in a record was cancelled, if the record says so.
pub(crate) fn cancel_reason_of(view: &OrderView) -> Option<exchange_messages::event::CancelReason> {
    TryFromBytes::try_read_from_bytes(&view.reserved[..1]).ok()
}

/// One event's effect on an order.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct OrderUpdate {
    pub(crate) event: Outbound,
    pub(crate) at: Nanos,
    /// When the order was entered, and with which ClOrdID.
    pub(crate) since: Nanos,
    pub(crate) entered_as: ClOrdId,
    /// The order after the event. Its id is 0 if the event corrects a trade whose order has been evicted from
    /// memory.
    pub(crate) view: OrderView,
    /// The order's side of the trade that was executed, corrected or busted. The trade id is 0 for other
    /// events.
    pub(crate) execution: HistoricExecution,
}

impl OrderUpdate {
    pub(crate) fn has_order(&self) -> bool {
        OrderId(0) != { self.view.order }
    }

    pub(crate) fn has_execution(&self) -> bool {
        TradeId(0) != { self.execution.trade }
    }
}

/// Why money or shares moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub(crate) enum MovementKind {
    Deposit = 1,
    Withdrawal = 2,
    Trade = 3,
    Fee = 4,
    /// A trade was corrected or busted.
    Correction = 5,
    /// Money was transferred from or to another account.
    Transfer = 6,
    /// A contract's pool paid a position at the final price.
    Settlement = 7,
}

/// A change of an account's money or shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct AccountMovement {
    pub(crate) at: Nanos,
    pub(crate) account: AccountId,
    /// The instrument whose shares moved; 0 for money.
    pub(crate) instrument: InstrumentId,
    /// The currency; 0 for shares.
    pub(crate) currency: CurrencyId,
    pub(crate) kind: MovementKind,
    /// The contract that was settled; 0 for other kinds.
    pub(crate) settled: InstrumentId,
    /// Zero.
    pub(crate) reserved: u8,
    /// The change, which is negative for a debit.
    pub(crate) amount: i128,
    /// The resulting balance, including reserved amounts.
    pub(crate) balance: i128,
    /// The trade; 0 for none.
    pub(crate) trade: TradeId,
}
