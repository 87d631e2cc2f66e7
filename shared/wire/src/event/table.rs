//! The events: one table of their bodies, and the types of their fields.

use crate::bodies::bodies;
use crate::command::AdoptedHistory;
use crate::terms::{
    AccountStatus, Bands, DropCopy, EngineLimit, HoldAction, InstrumentTerms, LeadMarketMaker, MassScope,
    OperatorAction, Overdraft, Permission, Phase, RiskLimits, Side, Terms, Trading, Transfer, TransferMode,
    Verification,
};
use crate::{
    AccountId, AccountName, ClOrdId, CompId, CurrencyCode, CurrencyId, FrameError, InstrumentId, Money,
    Nanos, NodeId, Notional, OrderId, ParticipantId, ParticipantName, Price, Qty, ReportSeq, Rules, Seq,
    SessionId, TradeId,
};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The status of an order (FIX 39).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum OrderStatus {
    /// FIX 39=0.
    New = 1,
    /// FIX 39=1.
    PartiallyFilled = 2,
    /// FIX 39=2.
    Filled = 3,
    /// FIX 39=4.
    Cancelled = 4,
    /// FIX 39=8.
    Rejected = 5,
    /// FIX 39=C.
    Expired = 6,
}

/// Why the engine refused a command.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum RejectReason {
    /// No instrument has this number.
    UnknownInstrument = 1,
    /// The session used this client order id before (FIX 103=6, 102=6).
    DuplicateClOrdId = 2,
    /// A quantity of zero.
    ZeroQuantity = 3,
    /// The quantity is no multiple of the lot.
    OffLot = 4,
    /// The quantity is above the instrument's limit.
    QuantityTooLarge = 5,
    /// A limit price of zero or below.
    PriceNotPositive = 6,
    /// The price is no multiple of the tick.
    OffTick = 7,
    /// The price is above the instrument's limit.
    PriceTooLarge = 8,
    /// No order of this session has the client order id (FIX 102=1).
    UnknownOrder = 9,
    /// The order is filled or cancelled already (FIX 102=0).
    TooLate = 10,
    /// Instrument, side or type differ from the order's.
    OrderMismatch = 11,
    /// The new quantity is not above what is already filled.
    QuantityBelowFilled = 12,
    /// No room for another resting order; an operator must raise the engine's limit.
    BookFull = 13,
    /// The session is not logged on through this gateway.
    NotLoggedOn = 14,
    /// The instrument exists already, or its tick, lot or number are out of range.
    InstrumentRefused = 15,
    /// The combination of order type, time in force and instructions is not supported.
    UnsupportedOrder = 16,
    /// The instrument's phase does not allow it (FIX 103=2).
    NotInThisPhase = 17,
    /// The price lies outside of the instrument's bands.
    OutsideBands = 18,
    /// The price lies too far from the reference price.
    OutsideCollar = 19,
    /// A post-only order would match on entry.
    WouldTake = 20,
    /// The stop price is not valid for this instrument.
    StopPriceRefused = 21,
    /// The quantity to show is no multiple of the lot or above the order's.
    DisplayRefused = 22,
    /// The minimum quantity is no multiple of the lot or above the order's.
    MinimumRefused = 23,
    /// The expiry is not in the future.
    ExpiryRefused = 24,
    /// No account has this number.
    UnknownAccount = 25,
    /// The account does not belong to the session's participant.
    AccountNotPermitted = 26,
    /// The participant is stopped (kill switch).
    ParticipantStopped = 27,
    /// The quantity is above the account's limit.
    OrderQtyLimit = 28,
    /// The value is above the account's limit, or below the instrument's minimum.
    OrderValueLimit = 29,
    /// The position could go above the account's limit.
    PositionLimit = 30,
    /// The day's volume could go above the account's limit.
    DayVolumeLimit = 31,
    /// As many orders are open as the account may have.
    OpenOrdersLimit = 32,
    /// The account cannot pay.
    InsufficientFunds = 33,
    /// The account cannot deliver.
    InsufficientShares = 34,
    /// There is no such trade, it is too old to be changed, or it was busted.
    UnknownTrade = 35,
    /// No participant has this number.
    UnknownParticipant = 36,
    /// No currency has this number.
    UnknownCurrency = 37,
    /// The number or the name is taken.
    AlreadyDefined = 38,
    /// A number is out of its range.
    OutOfRange = 39,
    /// The instrument cannot go into that phase from the one it is in.
    PhaseNotReachable = 40,
    /// Not every instrument is closed.
    MarketNotClosed = 41,
    /// The command made an engine panic, and is quarantined.
    Quarantined = 42,
    /// The participant is not verified.
    NotVerified = 43,
    /// The account may not do this in the instrument.
    NotPermitted = 44,
    /// The session is for drop copies only.
    DropCopyOnly = 45,
    /// The engine has forgotten the oldest client order ids, and the gateway has not checked this one against
    /// them. The request may be sent again.
    IdUnchecked = 46,
    /// The participant has used the id for a different request.
    IdReused = 47,
    /// The account's status does not allow it.
    AccountStatus = 48,
    /// The participant has no open hold with this id.
    UnknownHold = 49,
    /// The account still has money, holds or open orders.
    AccountInUse = 50,
    /// The legs do not add up to zero, or name an account twice.
    Unbalanced = 51,
    /// The account that pays is in another cluster now.
    AccountMoved = 52,
}

/// Whether an order provided or took liquidity (FIX 851).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum Liquidity {
    /// It was resting and provided liquidity.
    Maker = 1,
    /// It arrived and took liquidity.
    Taker = 2,
    /// It was matched in an auction.
    Auction = 3,
}

/// Why an order was cancelled.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum CancelReason {
    /// Its owner requested it.
    Requested = 1,
    /// Immediate or cancel: nothing more to match.
    ImmediateRemainder = 2,
    /// A market order found no more counterparties.
    NoLiquidity = 3,
    /// Fill or kill: it could not be filled in whole.
    FillOrKill = 4,
    /// Its minimum quantity could not be filled on entry.
    MinimumQuantity = 5,
    /// It would have matched another order of its participant (self-trade prevention).
    SelfTrade = 6,
    /// Its day or its expiry date has ended.
    Expired = 7,
    /// It was for an auction that did not fill it.
    AuctionRemainder = 8,
    /// A mass cancel of its owner.
    MassCancel = 9,
    /// An operator cancelled it.
    Operator = 10,
    /// Its participant was stopped (kill switch).
    ParticipantStopped = 11,
    /// Its client has disconnected, and had requested cancel on disconnect.
    ClientGone = 12,
}

/// Which request a [`CancelRejected`] answers (FIX 434).
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum ResponseTo {
    /// FIX 434=1.
    Cancel = 1,
    /// FIX 434=2.
    Replace = 2,
}

/// A complete order as it is after the event, so that a report needs no other data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct OrderView {
    /// Its order id; 0 if it was not accepted.
    pub order: OrderId,
    /// Its present terms.
    pub terms: Terms,
    /// Its status.
    pub status: OrderStatus,
    /// Zero.
    pub reserved: [u8; 3],
    /// Filled so far (FIX 14).
    pub cum: Qty,
    /// Still open (FIX 151).
    pub leaves: Qty,
    /// Sum of price times quantity over its fills; divided by `cum` it is FIX 6.
    pub notional: Notional,
    /// Its client order id.
    pub cl_ord_id: ClOrdId,
    /// The account to trade for.
    pub account: AccountId,
}

/// One side of a trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct TradeSide {
    /// The match.
    pub trade: TradeId,
    /// The order on this side.
    pub order: OrderId,
    /// The instrument.
    pub instrument: InstrumentId,
    /// The account to trade for.
    pub account: AccountId,
    /// The order's client order id: the one at the time of the trade, under rules 2 the present one.
    pub cl_ord_id: ClOrdId,
    /// Its side.
    pub side: Side,
    /// Zero.
    pub reserved: [u8; 3],
    /// The price.
    pub price: Price,
    /// The quantity.
    pub qty: Qty,
    /// The fee that its account paid, or received back.
    pub fee: Money,
}

/// A fixed-layout body that an event can carry.
pub trait EventBody: IntoBytes + Immutable {
    /// Its kind byte.
    const KIND: EventKind;
}

bodies! {
    /// The kind byte of every event.
    kinds EventKind;
    /// The body of an event, read in place.
    views EventData;
    carried by EventBody;

    /// A new epoch has begun.
    0x81 EpochStarted {
        /// Its sequencer.
        sequencer: NodeId,
        /// Whether the history before it holds all acknowledged frames.
        adopted: AdoptedHistory,
        /// Zero.
        reserved: [u8; 5],
    }
    /// A release of the engine's rules is active.
    0x83 RulesActivated {
        /// The release of the rules.
        rules: Rules,
        /// Zero.
        reserved: [u8; 4],
    }
    /// A gateway's incarnation has begun.
    0x90 GatewayOpened {
        /// The gateway.
        gateway: NodeId,
        /// Zero.
        reserved: [u8; 2],
        /// Its incarnation.
        incarnation: crate::Incarnation,
    }
    /// A session is logged on. One gateway owns it.
    0x91 SessionOpened {
        /// The gateway that owns it from here on.
        gateway: NodeId,
        /// Whether both sides start over at 1.
        reset: crate::command::ResetSeqNums,
        /// Zero.
        reserved: u8,
        /// The incarnation of that gateway.
        incarnation: crate::Incarnation,
    }
    /// A session has ended.
    0x92 SessionClosed {
        /// The gateway that owned it.
        gateway: NodeId,
        /// The reason.
        reason: crate::command::LogoutReason,
        /// Zero.
        reserved: [u8; 5],
    }
    /// The FIX sequence numbers of a session, for the gateway that logs it on. Precedes [`SessionOpened`].
    0x93 SessionNumbers {
        /// MsgSeqNum (34) expected next from the client. Its messages from there on have not reached the
        /// exchange.
        next_client_seq: u32,
        /// The last of the session's events that was certainly reported to the client.
        told: ReportSeq,
        /// That report had this MsgSeqNum (34) or a lower one; 0 if there was none since the numbers began at
        /// 1.
        marked: u64,
        /// The highest MsgSeqNum (34) that a gateway may have used for a message to the client; 0 if none.
        numbered: u64,
        /// Events after `told` up to here may have been reported too, by a gateway that failed before it
        /// could record that.
        doubtful: ReportSeq,
        /// Messages of the client below this MsgSeqNum (34) went to a gateway that failed or was cut off.
        /// What that gateway answered by itself is not known.
        orphaned_below: u32,
    }
    /// Both FIX sequence numbers of a session are 1 again, and no gateway owns it. Sent to all gateways.
    /// Rules 2.
    0x94 SessionReset {
        /// The session.
        session: SessionId,
        /// The operator, and the reason; empty for the start of a session day.
        act: OperatorAction,
    }
    /// An order was accepted.
    0xA0 Accepted {
        /// The order.
        order: OrderView,
    }
    /// An order was refused.
    0xA1 Rejected {
        /// The refused order; its `order` is 0.
        order: OrderView,
        /// The earlier order with this client order id if it is a duplicate, else 0.
        original: OrderId,
        /// The reason.
        reason: RejectReason,
        /// Zero.
        reserved: [u8; 7],
    }
    /// An order was filled, partly or completely. Each side of a match has its own event.
    0xA2 Filled {
        /// The order after the fill.
        order: OrderView,
        /// The price of this fill.
        last_price: Price,
        /// The quantity of this fill.
        last_qty: Qty,
        /// The match; both sides have the same.
        trade: TradeId,
        /// The order on the other side.
        contra: OrderId,
        /// The fee of this fill, which its account paid.
        fee: Money,
        /// Whether it provided or took liquidity.
        liquidity: Liquidity,
        /// Zero.
        reserved: [u8; 7],
    }
    /// An order was cancelled.
    0xA3 Cancelled {
        /// The order after the event.
        order: OrderView,
        /// Client order id of the request; empty if the order was not cancelled on request.
        request: ClOrdId,
        /// The reason.
        reason: CancelReason,
        /// Zero.
        reserved: [u8; 3],
    }
    /// An order was changed.
    0xA4 Replaced {
        /// The order after the change, with its new client order id.
        order: OrderView,
        /// Its previous client order id.
        orig_cl_ord_id: ClOrdId,
        /// Zero.
        reserved: [u8; 4],
    }
    /// A cancel or replace was refused.
    0xA5 CancelRejected {
        /// Order id of the order that the request names; 0 if there is none.
        order: OrderId,
        /// The instrument that the client named.
        instrument: InstrumentId,
        /// That order's status; `Rejected` if there is no order.
        status: OrderStatus,
        /// The kind of request.
        response_to: ResponseTo,
        /// The reason.
        reason: RejectReason,
        /// Zero.
        reserved: u8,
        /// Client order id of the request.
        request: ClOrdId,
        /// Client order id of the order: the present one under rules 2 if there is such an order, else the
        /// one in the request.
        orig_cl_ord_id: ClOrdId,
    }
    /// A stop order was triggered.
    0xA6 Triggered {
        /// The order, as it stands before it is matched.
        order: OrderView,
    }
    /// The exchange reduced an order without a request, by self-trade prevention.
    0xA7 Restated {
        /// The order after the event.
        order: OrderView,
    }
    /// The status of an open order, in answer to a request.
    0xA8 StatusReported {
        /// The present order.
        order: OrderView,
        /// The client order id in the request: the order's present one, an earlier one, or that of a request
        /// to change it.
        asked: ClOrdId,
        /// Client order id of the request; empty if there is none.
        request: ClOrdId,
    }
    /// The final status of a finished order, in answer to a request.
    0xA9 DoneReported {
        /// Its order id.
        order: OrderId,
        /// Its instrument.
        instrument: InstrumentId,
        /// Its side.
        side: Side,
        /// Its final status.
        status: OrderStatus,
        /// Zero.
        reserved: [u8; 2],
        /// Filled quantity (FIX 14).
        cum: Qty,
        /// As in [`OrderView`].
        notional: Notional,
        /// Its last client order id.
        cl_ord_id: ClOrdId,
        /// The client order id in the request, as in [`StatusReported`].
        asked: ClOrdId,
        /// Client order id of the request; empty if there is none.
        request: ClOrdId,
    }
    /// A status request was refused.
    0xAA StatusRejected {
        /// The instrument that the client named.
        instrument: InstrumentId,
        /// The side that the client named.
        side: Side,
        /// The reason; [`RejectReason::UnknownOrder`] if the session has not used the client order id in this
        /// trading day.
        reason: RejectReason,
        /// Zero.
        reserved: [u8; 2],
        /// The client order id in the request.
        asked: ClOrdId,
        /// Client order id of the request; empty if there is none.
        request: ClOrdId,
    }
    /// The status of one open order, in answer to a mass status request.
    0xAB MassStatusReported {
        /// The present order.
        order: OrderView,
        /// Client order id of the request.
        request: ClOrdId,
        /// Number of orders in the whole answer (FIX 911).
        total: u32,
        /// Index of this order in the answer, from 1.
        nth: u32,
    }
    /// A trade was busted. Each side has its own event.
    0xB0 TradeBusted {
        /// This side of the trade as it was.
        trade: TradeSide,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// A trade was corrected. Each side has its own event.
    0xB1 TradeCorrected {
        /// This side of the trade as it is now.
        trade: TradeSide,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// A mass cancel is complete. The events of the cancelled orders precede it.
    0xB2 MassCancelled {
        /// Client order id of the request.
        request: ClOrdId,
        /// How many orders it cancelled.
        count: u32,
        /// Which orders it was for.
        scope: MassScope,
        /// Zero.
        reserved: [u8; 7],
    }
    /// A mass cancel was refused.
    0xB3 MassCancelRejected {
        /// Client order id of the request.
        request: ClOrdId,
        /// Which orders it was for.
        scope: MassScope,
        /// The reason.
        reason: RejectReason,
        /// Zero.
        reserved: [u8; 2],
    }
    /// A mass status request was refused.
    0xB4 MassStatusRejected {
        /// Client order id of the request.
        request: ClOrdId,
        /// The instrument that the client named, if the scope is one.
        instrument: InstrumentId,
        /// Which orders it was for.
        scope: MassScope,
        /// The reason; [`RejectReason::UnknownOrder`] if there is no order.
        reason: RejectReason,
        /// Zero.
        reserved: [u8; 2],
    }
    /// An account of the ledger was opened. Rules 3.
    0xB8 AccountOpened {
        /// Its number.
        account: AccountId,
        /// Its participant.
        participant: ParticipantId,
        /// Its name.
        name: AccountName,
        /// Id of the request.
        request: ClOrdId,
    }
    /// Money was transferred, or withheld for a transfer. Rules 3.
    0xB9 MoneyTransferred {
        /// Id of the transfer.
        id: ClOrdId,
        /// The account that pays.
        debit: AccountId,
        /// The account that receives.
        credit: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// As in the command.
        code: u16,
        /// Whether the money was moved or withheld.
        mode: TransferMode,
        /// Zero.
        reserved: [u8; 3],
        /// The amount that was moved or withheld.
        amount: Money,
        /// Available balance of the account that pays, after it.
        debit_available: Money,
        /// Withheld balance of the account that pays, after it.
        debit_withheld: Money,
        /// Available balance of the account that receives, after it.
        credit_available: Money,
        /// When the hold expires; 0 for never.
        expires: Nanos,
        /// As in the command.
        reference: [u8; 16],
    }
    /// A hold has ended. Rules 3.
    0xBA HoldResolved {
        /// Id of the request; empty if the hold has expired.
        id: ClOrdId,
        /// Id of the transfer that withheld the money.
        hold: ClOrdId,
        /// The account that pays.
        debit: AccountId,
        /// The account that receives.
        credit: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// How it has ended.
        action: HoldAction,
        /// Zero, but for the first byte under rules 4: [`HoldResolved::refusal`].
        reserved: [u8; 5],
        /// The amount that was moved.
        posted: Money,
        /// The amount that is available again.
        released: Money,
        /// Available balance of the account that pays, after it.
        debit_available: Money,
        /// Withheld balance of the account that pays, after it.
        debit_withheld: Money,
        /// Available balance of the account that receives, after it.
        credit_available: Money,
    }
    /// One leg of a transfer with several. Rules 3.
    0xBB LegPosted {
        /// Id of the transfer.
        id: ClOrdId,
        /// The account.
        account: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// Index of this leg, from 1.
        nth: u8,
        /// Number of legs.
        total: u8,
        /// What the account has received; below zero: what it has paid.
        amount: Money,
        /// Available balance of the account after it.
        available: Money,
        /// Withheld balance of the account after it.
        withheld: Money,
    }
    /// A request to the ledger was refused, and has changed nothing. Rules 3.
    0xBC TransferRejected {
        /// Id of the request.
        id: ClOrdId,
        /// The kind of the command.
        kind: u8,
        /// The reason.
        reason: RejectReason,
        /// Index of the leg that is refused, from 1; 0 for the whole request.
        leg: u8,
        /// Zero.
        reserved: u8,
        /// Number of the first command with this id; 0 if this is the first.
        first: Seq,
    }
    /// The participant has sent a request again that was executed before. It was not executed again. Rules 3.
    0xBD TransferRepeated {
        /// Id of the request.
        id: ClOrdId,
        /// The kind of the command.
        kind: u8,
        /// Zero.
        reserved: [u8; 3],
        /// The amount that the first request has moved or withheld.
        amount: Money,
        /// Number of the first command with this id.
        first: Seq,
    }
    /// Money was withheld for an account of another cluster. Rules 4.
    0xBE MoneySent {
        /// Id of the transfer.
        id: ClOrdId,
        /// The account that pays.
        debit: AccountId,
        /// The account that receives the money here and stands for the other cluster.
        via: AccountId,
        /// The participant that has sent it.
        participant: ParticipantId,
        /// The account that receives it there.
        credit: AccountName,
        /// The currency.
        currency: CurrencyId,
        /// As in the command.
        code: u16,
        /// The amount.
        amount: Money,
        /// Available balance of the account that pays, after it.
        debit_available: Money,
        /// Withheld balance of the account that pays, after it.
        debit_withheld: Money,
        /// As in the command.
        reference: [u8; 16],
    }
    /// Money that was sent to another cluster is posted or voided. The sender's [`HoldResolved`] precedes it.
    /// Rules 4.
    0xBF SentResolved {
        /// Id of the request.
        id: ClOrdId,
        /// Id of the transfer.
        sent: ClOrdId,
        /// The participant that had sent the money.
        participant: ParticipantId,
        /// Whether it was posted or voided.
        action: HoldAction,
        /// Zero.
        reserved: u8,
        /// The currency.
        currency: CurrencyId,
        /// The amount.
        amount: Money,
    }
    /// An instrument was defined.
    0xC0 InstrumentDefined {
        /// Its definition.
        terms: InstrumentTerms,
    }
    /// An administrative command was refused.
    0xC1 AdministrationRefused {
        /// The kind of the command.
        kind: u8,
        /// The reason.
        reason: RejectReason,
        /// Zero.
        reserved: [u8; 6],
    }
    /// An instrument has changed its trading phase.
    0xC2 PhaseChanged {
        /// The instrument.
        instrument: InstrumentId,
        /// The new phase.
        phase: Phase,
        /// The previous phase.
        before: Phase,
        /// Zero.
        reserved: [u8; 2],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// An instrument's bands changed.
    0xC3 BandsChanged {
        /// The instrument.
        instrument: InstrumentId,
        /// Zero.
        reserved: [u8; 4],
        /// The present values.
        bands: Bands,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// An instrument's lead market maker changed.
    0xC4 LeadChanged {
        /// The instrument.
        instrument: InstrumentId,
        /// The present lead market maker.
        lead: LeadMarketMaker,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// A currency was defined.
    0xC5 CurrencyDefined {
        /// Its number.
        currency: CurrencyId,
        /// Digits behind the point of its unit.
        decimals: u8,
        /// Zero.
        reserved: [u8; 5],
        /// Its code.
        code: CurrencyCode,
    }
    /// A participant was defined.
    0xC6 ParticipantDefined {
        /// Its number.
        participant: ParticipantId,
        /// Zero.
        reserved: [u8; 4],
        /// Its name.
        name: ParticipantName,
    }
    /// An account was defined.
    0xC7 AccountDefined {
        /// Its number.
        account: AccountId,
        /// Its participant.
        participant: ParticipantId,
    }
    /// A session was assigned to a participant.
    0xC8 SessionAssigned {
        /// The session.
        session: SessionId,
        /// Its participant.
        participant: ParticipantId,
    }
    /// Money was deposited or withdrawn.
    0xC9 MoneyMoved {
        /// The account.
        account: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// Deposit or withdrawal.
        direction: Transfer,
        /// Zero.
        reserved: u8,
        /// The amount.
        amount: Money,
        /// Available balance after it.
        available: Money,
        /// Amount withheld for its open orders.
        withheld: Money,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Shares were deposited or withdrawn.
    0xCA SharesMoved {
        /// The account.
        account: AccountId,
        /// The instrument.
        instrument: InstrumentId,
        /// Deposit or withdrawal.
        direction: Transfer,
        /// Zero.
        reserved: [u8; 7],
        /// The quantity.
        qty: Qty,
        /// The account's position after it, including what is withheld.
        position: i64,
        /// Amount withheld for its open orders.
        withheld: Qty,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// The limits of an account changed.
    0xCB LimitsChanged {
        /// The account.
        account: AccountId,
        /// The instrument; [`InstrumentId::ALL`] for all without limits of their own.
        instrument: InstrumentId,
        /// The present values.
        limits: RiskLimits,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// A participant was stopped or allowed to trade again. The events of the cancelled orders precede it.
    0xCC TradingChanged {
        /// The participant.
        participant: ParticipantId,
        /// Whether the participant may trade.
        trading: Trading,
        /// Zero.
        reserved: [u8; 3],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// An operator's mass cancel is complete. The events of the cancelled orders precede it.
    0xCD MassCancelledFor {
        /// Which orders it was for.
        scope: MassScope,
        /// Zero.
        reserved: [u8; 3],
        /// The subject of the command.
        subject: u32,
        /// How many orders it cancelled.
        count: u32,
        /// Zero.
        reserved2: [u8; 4],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// The trading day has ended.
    0xCE DayEnded {
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// An auction has found its price. The fills follow.
    0xCF AuctionUncrossed {
        /// The instrument.
        instrument: InstrumentId,
        /// Zero.
        reserved: [u8; 4],
        /// The auction price.
        price: Price,
        /// The traded quantity.
        qty: Qty,
    }
    /// The verification status of a participant has changed. The events of the orders cancelled for that
    /// precede it.
    0xD0 VerificationChanged {
        /// The participant.
        participant: ParticipantId,
        /// The present status.
        verification: Verification,
        /// Zero.
        reserved: [u8; 3],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// The trading permission of an account has changed.
    0xD1 PermissionChanged {
        /// The account.
        account: AccountId,
        /// The instrument; [`InstrumentId::ALL`] for all without a permission of their own.
        instrument: InstrumentId,
        /// The present permission.
        permission: Permission,
        /// Zero.
        reserved: [u8; 7],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Drop copies of a session were started or ended.
    0xD2 DropCopyChanged {
        /// The session that receives them.
        session: SessionId,
        /// Whose reports: those of a session, an account or a participant.
        scope: MassScope,
        /// Whether copies are sent.
        copies: DropCopy,
        /// Zero.
        reserved: [u8; 2],
        /// That session, account or participant.
        subject: u32,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// The CompID of a session has changed. Rules 2.
    0xD3 SessionNamed {
        /// The session.
        session: SessionId,
        /// The CompID (FIX 49); empty if it was removed.
        comp_id: CompId,
    }
    /// A new trading day has begun. Rules 2.
    0xD4 TradingDayBegan {
        /// Its beginning: the time of the command that ended the previous day.
        since: Nanos,
    }
    /// What an account may do with its money has changed. Rules 3.
    0xD5 AccountStatusChanged {
        /// The account.
        account: AccountId,
        /// Its status.
        status: AccountStatus,
        /// Whether transfers may take it below zero.
        overdraft: Overdraft,
        /// Zero.
        reserved: [u8; 2],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// A limit of the engines was raised. Rules 4.
    0xD6 LimitRaised {
        /// The limit.
        limit: EngineLimit,
        /// Zero.
        reserved: [u8; 3],
        /// Its present value.
        value: u32,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// An account is in another cluster from now on, or was before. There is one such event for each currency of the account, with what
    /// is still here. Rules 5.
    0xD7 AccountMoved {
        /// The account.
        account: AccountId,
        /// The account that stands for the other cluster here.
        via: AccountId,
        /// The currency; 0 for an account that never had money.
        currency: CurrencyId,
        /// Zero.
        reserved: [u8; 2],
        /// What could not be sent, or has come back.
        available: Money,
        /// What is on its way, or held for others.
        withheld: Money,
        /// The operator, and the reason.
        act: OperatorAction,
    }
}

impl EventData<'_> {
    /// The account of an execution report, which is about an order or a trade; `None` for other events,
    /// including answers to status requests. A refused order has no account, since its sender may have named
    /// any.
    #[must_use]
    pub fn execution(&self) -> Option<AccountId> {
        match self {
            Self::Rejected(_) => Some(AccountId(0)),
            Self::Accepted(body) => Some(body.order.account),
            Self::Filled(body) => Some(body.order.account),
            Self::Cancelled(body) => Some(body.order.account),
            Self::Replaced(body) => Some(body.order.account),
            Self::Triggered(body) => Some(body.order.account),
            Self::Restated(body) => Some(body.order.account),
            Self::TradeBusted(body) => Some(body.trade.account),
            Self::TradeCorrected(body) => Some(body.trade.account),
            _ => None,
        }
    }
}
