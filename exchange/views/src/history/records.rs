//! The record types of the history logs. They may be the only copy of old events, so their layout must not change.

use super::LogKey;
use crate::contracts::{ClosedPosition, PositionRecord};
use crate::journal::{DatedJournalEntry, JournalEntry};
use crate::order_ids::EnteredId;
use crate::wallet::{FurtherEntry, Posting, ShortPosting};
use exchange_messages::event::{Liquidity, OrderView};
use exchange_messages::terms::{OrderType, Side};
use exchange_messages::{AccountId, ClOrdId, CurrencyId, InstrumentId, Money, OrderId, Price, Qty, TradeId};
use market::Candle;
use std::mem::offset_of;
use wire::{Nanos, Outbound, Seq};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// A record of fixed length. The records of a log are in the order of the events.
pub trait Record: TryFromBytes + IntoBytes + KnownLayout + Immutable + Copy {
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
pub enum Retention {
    /// `history`: trades, orders and movements.
    History,
    /// `postings`: the ledger.
    Postings,
}

/// What retention needs to know about a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimedRecords {
    pub(crate) retention: Retention,
    /// The offset within a record of its timestamp, a little-endian `u64` in nanoseconds.
    pub(super) time_at: usize,
}

impl LogKey {
    /// The retention setting and record layout for a stream's name, or `None` if retention does not apply to it.
    pub(crate) fn records_of(name: &str) -> Option<TimedRecords> {
        let (kind, owner) = name.split_once('-').unwrap_or((name, ""));
        let time_at = match kind {
            "trades" => offset_of!(HistoricTrade, at),
            "candles" => offset_of!(Candle, begin),
            "orders" => offset_of!(FinishedOrder, ended),
            "executions" => offset_of!(HistoricExecution, at),
            "updates" => offset_of!(OrderUpdate, at),
            // The other `ids-*` streams belong to the transfer index and must not be trimmed.
            "ids" if owner == "orders" => offset_of!(EnteredId, at),
            "movements" => offset_of!(AccountMovement, at),
            "positions" => offset_of!(PositionRecord, at),
            "closed" => offset_of!(ClosedPosition, at),
            "entries" => offset_of!(FurtherEntry, movement.at),
            "ledger" => offset_of!(Posting, at),
            "journal" if owner == "dated" => offset_of!(DatedJournalEntry, entry.at),
            "journal" => offset_of!(JournalEntry, at),
            _ => return None,
        };
        let retention =
            if matches!(kind, "ledger" | "journal") { Retention::Postings } else { Retention::History };
        Some(TimedRecords { retention, time_at })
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
            Self::ClosedPositions(_) => size_of::<ClosedPosition>(),
            Self::Postings(_) => size_of::<Posting>(),
            Self::FurtherEntries(_) => size_of::<FurtherEntry>(),
            Self::ShortPostings(_) => size_of::<ShortPosting>(),
            Self::AccountChanges(_) => size_of::<crate::account_changes::ChangeRecord>(),
            Self::Details | Self::AccountMetadata(_) => 1,
            Self::Journal => size_of::<JournalEntry>(),
            Self::DatedJournal => size_of::<DatedJournalEntry>(),
            Self::OrderIds => size_of::<EnteredId>(),
            Self::Audit => size_of::<crate::audit::AuditRecord>(),
        };
        len as u64
    }
}

/// The aggressor side of a trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub enum Taker {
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
pub struct HistoricTrade {
    /// The trade id.
    pub trade: TradeId,
    /// The log time of the trade.
    pub at: Nanos,
    /// The price as executed.
    pub price: Price,
    /// The quantity as executed.
    pub qty: Qty,
    /// The side of the incoming order.
    pub taker: Taker,
    /// Zero.
    pub(crate) reserved: [u8; 7],
}

/// One side of a trade as originally executed, without later corrections.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct HistoricExecution {
    /// The trade id.
    pub trade: TradeId,
    /// The log time of the trade.
    pub at: Nanos,
    /// The order that was filled.
    pub order: OrderId,
    /// The traded instrument.
    pub instrument: InstrumentId,
    /// The order's side.
    pub side: Side,
    /// The order's type.
    pub order_type: OrderType,
    /// Whether the order was maker or taker.
    pub liquidity: Liquidity,
    /// Zero.
    pub reserved: u8,
    /// The price as executed.
    pub price: Price,
    /// The quantity as executed.
    pub qty: Qty,
    /// The fee, which is negative for a rebate.
    pub fee: Money,
}

/// An order's state at the time when it finished.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct FinishedOrder {
    /// The command that ended it.
    pub ended_by: Seq,
    /// The log time at which it finished.
    pub ended: Nanos,
    /// The log time at which it was entered.
    pub since: Nanos,
    /// The ClOrdID with which it was entered.
    pub entered_as: ClOrdId,
    /// Its terms and filled quantity.
    pub view: OrderView,
}

/// Stores why an order was cancelled in a reserved byte of its record. Earlier releases wrote 0 there.
pub(crate) fn with_cancel_reason(view: OrderView, outcome: &orders::Outcome) -> OrderView {
    match outcome {
        orders::Outcome::Done { reason, .. } => OrderView { reserved: [*reason as u8, 0, 0], ..view },
        _ => view,
    }
}

/// Why the order in a record was cancelled, if the record says so.
pub fn cancel_reason_of(view: &OrderView) -> Option<exchange_messages::event::CancelReason> {
    TryFromBytes::try_read_from_bytes(&view.reserved[..1]).ok()
}

/// One event's effect on an order.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct OrderUpdate {
    /// The event that changed the order.
    pub event: Outbound,
    /// The log time of that event.
    pub at: Nanos,
    /// When the order was entered, and with which ClOrdID.
    pub since: Nanos,
    /// The ClOrdID with which the order was entered.
    pub entered_as: ClOrdId,
    /// The order after the event. Its id is 0 if the event corrects a trade whose order has been evicted from
    /// memory.
    pub view: OrderView,
    /// The order's side of the trade that was executed, corrected or busted. The trade id is 0 for other
    /// events.
    pub execution: HistoricExecution,
}

impl OrderUpdate {
    /// Whether `view` describes an order.
    pub fn has_order(&self) -> bool {
        OrderId(0) != { self.view.order }
    }

    /// Whether `execution` describes one side of a trade.
    pub fn has_execution(&self) -> bool {
        TradeId(0) != { self.execution.trade }
    }
}

/// Why money or shares moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
pub enum MovementKind {
    /// An operator paid in.
    Deposit = 1,
    /// An operator paid out.
    Withdrawal = 2,
    /// A trade was settled.
    Trade = 3,
    /// A trade's fee was charged, or its rebate paid.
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
pub struct AccountMovement {
    /// The log time of the change.
    pub at: Nanos,
    /// The account that has changed.
    pub account: AccountId,
    /// The instrument whose shares moved; 0 for money.
    pub instrument: InstrumentId,
    /// The currency; 0 for shares.
    pub currency: CurrencyId,
    /// Why it has changed.
    pub kind: MovementKind,
    /// The contract that was settled; 0 for other kinds.
    pub settled: InstrumentId,
    /// Zero.
    pub(crate) reserved: u8,
    /// The change, which is negative for a debit.
    pub amount: i128,
    /// The resulting balance, including reserved amounts.
    pub balance: i128,
    /// The trade; 0 for none.
    pub trade: TradeId,
}
