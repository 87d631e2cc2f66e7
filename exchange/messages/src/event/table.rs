//! The exchange's event bodies and their field types.
//!
//! Each body has a fixed, packed layout and is read in place. Order events carry the order's full state, so
//! gateways can build execution reports without storing orders.

use crate::Command;
use crate::batch::LedgerRights;
use crate::contracts::Contract;
use crate::customers::SessionLogin;
use crate::keys::{ApiKey, TokenHash};
use crate::operators::Debt;
use crate::terms::{
    AccountStatus, Bands, DropCopy, EngineLimit, HoldAction, InstrumentTerms, LeadMarketMaker, MassScope,
    Overdraft, Permission, Phase, RiskLimits, Side, Terms, Trading, Transfer, TransferMode, Verification,
};
use crate::{
    AccountId, AccountName, ClOrdId, CompId, CurrencyCode, CurrencyId, InstrumentId, Money, Notional,
    OrderId, ParticipantId, ParticipantName, Price, Qty, TradeId,
};
use wire::command::AdoptedHistory;
use wire::event::EventBody;
use wire::operators::OperatorAction;
use wire::{Nanos, NodeId, ReportSeq, Rules, Seq, SessionId, bodies};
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

/// Why the engine rejected a command.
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
    /// The order was resting and provided liquidity.
    Maker = 1,
    /// The order was the aggressor and took liquidity.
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
    /// The unfilled remainder of an immediate-or-cancel order was cancelled.
    ImmediateRemainder = 2,
    /// A market order found no more counterparties.
    NoLiquidity = 3,
    /// A fill-or-kill order could not be filled completely.
    FillOrKill = 4,
    /// Its minimum quantity could not be filled on entry.
    MinimumQuantity = 5,
    /// It would have matched another order of its participant (self-trade prevention).
    SelfTrade = 6,
    /// The order reached the end of its trading day or its expiry time.
    Expired = 7,
    /// An auction-only order was not completely filled in its auction.
    AuctionRemainder = 8,
    /// The order's owner sent a mass cancel.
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
    /// The exchange's order id; 0 if the order was not accepted.
    pub order: OrderId,
    /// The order's current terms.
    pub terms: Terms,
    /// The current status.
    pub status: OrderStatus,
    /// Reserved; written as zero.
    pub reserved: [u8; 3],
    /// Filled so far (FIX 14).
    pub cum: Qty,
    /// Still open (FIX 151).
    pub leaves: Qty,
    /// The sum of price times quantity over the order's fills. Dividing by `cum` gives AvgPx (FIX 6).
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
    /// The trade's id.
    pub trade: TradeId,
    /// The order on this side.
    pub order: OrderId,
    /// The instrument.
    pub instrument: InstrumentId,
    /// The account to trade for.
    pub account: AccountId,
    /// The order's current client order id. Before rules version 2, the id it had at the time of the trade.
    pub cl_ord_id: ClOrdId,
    /// Its side.
    pub side: Side,
    /// Reserved; written as zero.
    pub reserved: [u8; 3],
    /// The price.
    pub price: Price,
    /// The quantity.
    pub qty: Qty,
    /// The fee charged or refunded to this side's account.
    pub fee: Money,
}

bodies! {
    /// The kind byte of every event.
    kinds EventKind;
    /// The body of an event, read in place.
    views EventData;
    carried by EventBody;
    trimmed by crate::extension::body_of;
    including {}
    decoded {
        /// An API key was created for a participant, or revoked. The body's `session` is the key's id.
        KeyChanged(SessionAssigned, &'a ApiKey),
        /// The session may act for any API key when logged on with this token. [`TokenHash::NONE`] revokes that
        /// right.
        TrustChanged(SessionAssigned, &'a TokenHash),
        /// A session logged on with a different token than last time.
        LogonTokenChanged(SessionAssigned, &'a TokenHash),
        /// An operator has created a session, or changed how it logs on.
        LoginChanged(SessionNamed, &'a SessionLogin),
        /// A participant's fee tier, which applies in all instruments, changed.
        FeeTierChanged(VerificationChanged, u8),
        /// A participant's ledger privileges changed.
        LedgerRightsChanged(VerificationChanged, LedgerRights),
        /// An instrument's [terms](crate::market::MarketTerms) changed. The body has its current bands.
        MarketChanged(BandsChanged),
        /// Updates the quantity of market buys that an instrument's auction would exclude for lack of funds. The
        /// body has the instrument's current bands.
        UnfundedBuysChanged(BandsChanged, Qty),
        /// A bust or correction has left these balances below zero. Of the body, only `act` has a meaning.
        DebtsReported(LimitRaised, &'a [Debt]),
        /// Confirms that a command which only changes settings was executed. Of the body, only `act` has a meaning.
        Executed(LimitRaised, Command<'a>),
        /// Changes nothing. The next event is the [`Triggered`] of this order's stop-loss.
        TriggerFollows(Replaced),
    }

    /// A new epoch has begun.
    0x81 EpochStarted {
        /// The sequencer that leads the new epoch.
        sequencer: NodeId,
        /// Whether the inherited log is known to contain every acknowledged frame.
        adopted: AdoptedHistory,
        /// Reserved; written as zero.
        reserved: [u8; 5],
    }
    /// A new rules version has taken effect.
    0x83 RulesActivated {
        /// The rules version that takes effect.
        rules: Rules,
        /// Reserved; written as zero.
        reserved: [u8; 4],
    }
    /// A gateway has started or restarted, as a new incarnation.
    0x90 GatewayOpened {
        /// The gateway.
        gateway: NodeId,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// The gateway's incarnation number, which increases with each restart.
        incarnation: wire::Incarnation,
    }
    /// A client session has logged on. The gateway that it logged on through is its only owner.
    0x91 SessionOpened {
        /// The gateway that now owns the session.
        gateway: NodeId,
        /// Whether both FIX sequence numbers are reset to 1.
        reset: crate::command::ResetSeqNums,
        /// Reserved; written as zero.
        reserved: u8,
        /// The owning gateway's incarnation number, which increases with each restart.
        incarnation: wire::Incarnation,
    }
    /// A session has ended.
    0x92 SessionClosed {
        /// The gateway that owned it.
        gateway: NodeId,
        /// The reason.
        reason: crate::command::LogoutReason,
        /// Reserved; written as zero.
        reserved: [u8; 5],
    }
    /// Gives a session's stored FIX sequence numbers to the gateway through which the client is logging on.
    /// Precedes [`SessionOpened`].
    0x93 SessionNumbers {
        /// The next MsgSeqNum (34) expected from the client. No message with this or a higher number has
        /// reached the exchange.
        next_client_seq: u32,
        /// The delivery watermark: the last report known to have been sent to the client.
        told: ReportSeq,
        /// An upper bound on the MsgSeqNum (34) of the last report known to have been sent to the client
        /// (`told`); 0 if there has been no such report since the last sequence reset.
        marked: u64,
        /// The highest MsgSeqNum (34) that a gateway may have used for a message to the client; 0 if none.
        numbered: u64,
        /// The last report that may have been sent. Reports after `told` up to this one are in doubt: a
        /// gateway may have sent them and failed before recording it.
        doubtful: ReportSeq,
        /// Client messages with a MsgSeqNum (34) below this value may have an unknown outcome, usually
        /// because they were sent to a gateway that failed or was partitioned. That gateway may have answered
        /// some of them itself, and the new gateway cannot know those responses.
        orphaned_below: u32,
    }
    /// A session's inbound and outbound FIX sequence numbers were reset to 1, and the session is not logged
    /// on at any gateway. Sent to all gateways.
    0x94 SessionReset since 2 {
        /// The session.
        session: SessionId,
        /// The operator who ordered the reset, and their reason. Empty for the automatic daily reset.
        act: OperatorAction,
    }
    /// An order was accepted.
    0xA0 Accepted {
        /// The order.
        order: OrderView,
    }
    /// An order was rejected.
    0xA1 Rejected {
        /// The rejected order. Its order id is 0.
        order: OrderView,
        /// For a duplicate client order id, the order that first used it; otherwise 0.
        original: OrderId,
        /// The reason.
        reason: RejectReason,
        /// Reserved; written as zero.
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
        /// The trade's id, which is the same in both sides' fills.
        trade: TradeId,
        /// The order on the other side.
        contra: OrderId,
        /// The fee of this fill, which its account paid.
        fee: Money,
        /// Whether it provided or took liquidity.
        liquidity: Liquidity,
        /// Reserved; written as zero.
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
        /// Reserved; written as zero.
        reserved: [u8; 3],
    }
    /// An order was changed.
    0xA4 Replaced {
        /// The order after the change, with its new client order id.
        order: OrderView,
        /// Its previous client order id.
        orig_cl_ord_id: ClOrdId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
    }
    /// A cancel or replace was rejected.
    0xA5 CancelRejected {
        /// Order id of the order that the request names; 0 if there is none.
        order: OrderId,
        /// The instrument given in the client's request.
        instrument: InstrumentId,
        /// The target order's status, or `Rejected` if no order was found.
        status: OrderStatus,
        /// The kind of request.
        response_to: ResponseTo,
        /// The reason.
        reason: RejectReason,
        /// Reserved; written as zero.
        reserved: u8,
        /// Client order id of the request.
        request: ClOrdId,
        /// The target order's current client order id. If no order was found, or before rules version 2, the
        /// id given in the request.
        orig_cl_ord_id: ClOrdId,
    }
    /// A stop order was triggered. Or the stop-loss of a limit order was, and the order has its new price.
    0xA6 Triggered {
        /// The order, as it stands before it is matched.
        order: OrderView,
    }
    /// Self-trade prevention reduced an order's quantity.
    0xA7 Restated {
        /// The order after the event.
        order: OrderView,
    }
    /// The status of an open order, in response to a request.
    0xA8 StatusReported {
        /// The order's current state.
        order: OrderView,
        /// The ClOrdID that the client queried: the order's current one, an earlier one, or that of a cancel
        /// or replace request for it.
        asked: ClOrdId,
        /// Client order id of the request; empty if there is none.
        request: ClOrdId,
    }
    /// The final status of a finished order, in response to a request.
    0xA9 DoneReported {
        /// Its order id.
        order: OrderId,
        /// Its instrument.
        instrument: InstrumentId,
        /// Its side.
        side: Side,
        /// Its final status.
        status: OrderStatus,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// Filled quantity (FIX 14).
        cum: Qty,
        /// The sum of price times quantity over the order's fills, as in [`OrderView`].
        notional: Notional,
        /// Its last client order id.
        cl_ord_id: ClOrdId,
        /// The client order id in the request, as in [`StatusReported`].
        asked: ClOrdId,
        /// Client order id of the request; empty if there is none.
        request: ClOrdId,
    }
    /// A status request was rejected.
    0xAA StatusRejected {
        /// The instrument given in the client's request.
        instrument: InstrumentId,
        /// The side given in the client's request.
        side: Side,
        /// The reason; [`RejectReason::UnknownOrder`] if the session has not used the client order id in this
        /// trading day.
        reason: RejectReason,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// The client order id in the request.
        asked: ClOrdId,
        /// Client order id of the request; empty if there is none.
        request: ClOrdId,
    }
    /// The status of one open order, in response to a mass status request.
    0xAB MassStatusReported {
        /// The order's current state.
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
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// A trade was corrected. Each side has its own event.
    0xB1 TradeCorrected {
        /// This side of the trade as it is now.
        trade: TradeSide,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// A mass cancel is complete. The events of the cancelled orders precede it.
    0xB2 MassCancelled {
        /// Client order id of the request.
        request: ClOrdId,
        /// How many orders it cancelled.
        count: u32,
        /// The scope given in the request.
        scope: MassScope,
        /// Reserved; written as zero.
        reserved: [u8; 7],
    }
    /// A mass cancel was rejected.
    0xB3 MassCancelRejected {
        /// Client order id of the request.
        request: ClOrdId,
        /// The scope given in the request.
        scope: MassScope,
        /// The reason.
        reason: RejectReason,
        /// Reserved; written as zero.
        reserved: [u8; 2],
    }
    /// A mass status request was rejected.
    0xB4 MassStatusRejected {
        /// Client order id of the request.
        request: ClOrdId,
        /// The requested instrument, when `scope` is `Instrument`.
        instrument: InstrumentId,
        /// The scope given in the request.
        scope: MassScope,
        /// The reason; [`RejectReason::UnknownOrder`] if there is no order.
        reason: RejectReason,
        /// Reserved; written as zero.
        reserved: [u8; 2],
    }
    /// A ledger account was opened.
    0xB8 AccountOpened since 3 {
        /// The account's numeric id.
        account: AccountId,
        /// The owning participant.
        participant: ParticipantId,
        /// Its name.
        name: AccountName,
        /// Id of the request.
        request: ClOrdId,
    }
    /// Money was transferred, or reserved by a hold.
    0xB9 MoneyTransferred since 3 {
        /// Id of the transfer.
        id: ClOrdId,
        /// The account to debit (the payer).
        debit: AccountId,
        /// The account to credit (the payee).
        credit: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// Client-defined data, echoed from the request.
        code: u16,
        /// Whether the money was transferred immediately or placed on hold.
        mode: TransferMode,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The amount transferred or placed on hold.
        amount: Money,
        /// The debit account's available balance after this event.
        debit_available: Money,
        /// The debit account's reserved balance after this event.
        debit_withheld: Money,
        /// The credit account's available balance after this event.
        credit_available: Money,
        /// When the hold expires; 0 for never.
        expires: Nanos,
        /// Client-defined data, echoed from the request.
        reference: [u8; 16],
    }
    /// A hold was posted, was voided or expired.
    0xBA HoldResolved since 3 {
        /// Id of the request; empty if the hold has expired.
        id: ClOrdId,
        /// The id of the transfer that placed the hold.
        hold: ClOrdId,
        /// The account to debit (the payer).
        debit: AccountId,
        /// The account to credit (the payee).
        credit: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// Whether the hold was posted, was voided or expired.
        action: HoldAction,
        /// Since rules version 4, the first byte holds the destination cluster's reason for rejecting a
        /// cross-cluster transfer (see [`HoldResolved::refusal`]). The rest is zero.
        reserved: [u8; 5],
        /// The amount that was moved.
        posted: Money,
        /// The amount released back to the debit account's available balance.
        released: Money,
        /// The debit account's available balance after this event.
        debit_available: Money,
        /// The debit account's reserved balance after this event.
        debit_withheld: Money,
        /// The credit account's available balance after this event.
        credit_available: Money,
    }
    /// One leg of a multi-leg transfer was posted.
    0xBB LegPosted since 3 {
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
        /// The leg's amount: positive for a credit, negative for a debit.
        amount: Money,
        /// The account's available balance after this leg.
        available: Money,
        /// The account's reserved balance after this leg.
        withheld: Money,
    }
    /// A request to the ledger was rejected, and has changed nothing.
    0xBC TransferRejected since 3 {
        /// Id of the request.
        id: ClOrdId,
        /// The kind of the command.
        kind: u8,
        /// The reason.
        reason: RejectReason,
        /// Index of the leg that is rejected, from 1; 0 for the whole request.
        leg: u8,
        /// Since rules version 6, holds [`TransferRejected::detail`]; 0 if there is none.
        reserved: u8,
        /// The sequence number of the command that first used this id; 0 if this is the first use.
        first: Seq,
    }
    /// The response to an idempotent retry: the request had already succeeded and was not executed again.

    0xBD TransferRepeated since 3 {
        /// Id of the request.
        id: ClOrdId,
        /// The kind of the command.
        kind: u8,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The amount that the original request transferred or placed on hold.
        amount: Money,
        /// The sequence number of the command that first used this id.
        first: Seq,
    }
    /// Money was reserved for a cross-cluster transfer.
    0xBE MoneySent since 4 {
        /// Id of the transfer.
        id: ClOrdId,
        /// The account to debit (the payer).
        debit: AccountId,
        /// The local transit account, which represents the destination cluster and is credited on posting.
        via: AccountId,
        /// The participant that has sent it.
        participant: ParticipantId,
        /// The account to credit in the destination cluster.
        credit: AccountName,
        /// The currency.
        currency: CurrencyId,
        /// Client-defined data, echoed from the request.
        code: u16,
        /// The amount.
        amount: Money,
        /// The debit account's available balance after this event.
        debit_available: Money,
        /// The debit account's reserved balance after this event.
        debit_withheld: Money,
        /// Client-defined data, echoed from the request.
        reference: [u8; 16],
    }
    /// A cross-cluster transfer was posted or voided. Follows the [`HoldResolved`] addressed to the payer.

    0xBF SentResolved since 4 {
        /// Id of the request.
        id: ClOrdId,
        /// Id of the transfer.
        sent: ClOrdId,
        /// The participant that had sent the money.
        participant: ParticipantId,
        /// Whether it was posted or voided.
        action: HoldAction,
        /// Reserved; written as zero.
        reserved: u8,
        /// The currency.
        currency: CurrencyId,
        /// The amount.
        amount: Money,
    }
    /// An instrument was defined.
    0xC0 InstrumentDefined {
        /// The instrument's definition.
        terms: InstrumentTerms,
    }
    /// An administrative command was rejected.
    0xC1 AdministrationRefused {
        /// The kind of the command.
        kind: u8,
        /// The reason.
        reason: RejectReason,
        /// Reserved; written as zero.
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
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// An instrument's bands changed.
    0xC3 BandsChanged {
        /// The instrument.
        instrument: InstrumentId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The current values.
        bands: Bands,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// An instrument's lead market maker changed.
    0xC4 LeadChanged {
        /// The instrument.
        instrument: InstrumentId,
        /// The current lead market maker.
        lead: LeadMarketMaker,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// A currency was defined.
    0xC5 CurrencyDefined {
        /// The currency's numeric id.
        currency: CurrencyId,
        /// The number of decimal places in the currency's amounts.
        decimals: u8,
        /// Reserved; written as zero.
        reserved: [u8; 5],
        /// The currency code, such as `USD`.
        code: CurrencyCode,
    }
    /// A participant was defined.
    0xC6 ParticipantDefined {
        /// The participant's numeric id.
        participant: ParticipantId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// Its name.
        name: ParticipantName,
    }
    /// An account was defined.
    0xC7 AccountDefined {
        /// The account's numeric id.
        account: AccountId,
        /// The owning participant.
        participant: ParticipantId,
    }
    /// A session was assigned to a participant.
    0xC8 SessionAssigned {
        /// The session.
        session: SessionId,
        /// The owning participant.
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
        /// Reserved; written as zero.
        reserved: u8,
        /// The amount.
        amount: Money,
        /// The available balance after the deposit or withdrawal.
        available: Money,
        /// The account's reserved balance.
        withheld: Money,
        /// The operator who issued the command, and the reason they gave.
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
        /// Reserved; written as zero.
        reserved: [u8; 7],
        /// The quantity.
        qty: Qty,
        /// The account's resulting position, including reserved shares.
        position: i64,
        /// The quantity reserved for the account's open orders.
        withheld: Qty,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// The limits of an account changed.
    0xCB LimitsChanged {
        /// The account.
        account: AccountId,
        /// The instrument, or [`InstrumentId::ALL`] for the default that covers instruments without specific
        /// limits.
        instrument: InstrumentId,
        /// The current values.
        limits: RiskLimits,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// A participant was stopped or allowed to trade again. The events of the cancelled orders precede it.
    0xCC TradingChanged {
        /// The participant.
        participant: ParticipantId,
        /// Whether the participant may trade.
        trading: Trading,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// An operator's mass cancel is complete. The events of the cancelled orders precede it.
    0xCD MassCancelledFor {
        /// The scope given in the request.
        scope: MassScope,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The id of the session, account, instrument or participant that `scope` selected.
        subject: u32,
        /// How many orders it cancelled.
        count: u32,
        /// Reserved; written as zero.
        reserved2: [u8; 4],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// The trading day has ended.
    0xCE DayEnded {
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// An auction has uncrossed at the given price. The events for its fills follow this one.
    0xCF AuctionUncrossed {
        /// The instrument.
        instrument: InstrumentId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The auction price.
        price: Price,
        /// The traded quantity.
        qty: Qty,
    }
    /// A participant's KYC status changed. The events for any resulting order cancellations precede this one.
    0xD0 VerificationChanged {
        /// The participant.
        participant: ParticipantId,
        /// The current status.
        verification: Verification,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// The trading permission of an account has changed.
    0xD1 PermissionChanged {
        /// The account.
        account: AccountId,
        /// The instrument, or [`InstrumentId::ALL`] for the default that covers instruments without a
        /// specific permission.
        instrument: InstrumentId,
        /// The current permission.
        permission: Permission,
        /// Reserved; written as zero.
        reserved: [u8; 7],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Drop copies of a session were started or ended.
    0xD2 DropCopyChanged {
        /// The session that receives the drop copies.
        session: SessionId,
        /// Whether `subject` is a session, an account or a participant.
        scope: MassScope,
        /// Whether copies are sent.
        copies: DropCopy,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// The id of the session, account or participant whose execution reports are copied.
        subject: u32,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// The CompID of a session has changed.
    0xD3 SessionNamed since 2 {
        /// The session.
        session: SessionId,
        /// The CompID (FIX 49); empty if it was removed.
        comp_id: CompId,
    }
    /// A new trading day has begun.
    0xD4 TradingDayBegan since 2 {
        /// When the day began: the timestamp of the command that ended the previous day.
        since: Nanos,
    }
    /// An account's permission to send, receive or overdraw changed.
    0xD5 AccountStatusChanged since 3 {
        /// The account.
        account: AccountId,
        /// The current status.
        status: AccountStatus,
        /// Whether transfers may overdraw the account.
        overdraft: Overdraft,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// One of the engines' capacity limits was raised.
    0xD6 LimitRaised since 4 {
        /// The limit.
        limit: EngineLimit,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The new value of the limit.
        value: u32,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// An account has moved to another cluster. A `MoveAccount` command produces one of these events per
    /// currency, even if the account had already moved, to report the balance that remains in this cluster.

    0xD7 AccountMoved since 5 {
        /// The account.
        account: AccountId,
        /// The local transit account that represents the destination cluster.
        via: AccountId,
        /// The currency; 0 for an account that never had money.
        currency: CurrencyId,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// The money that could not be forwarded, or that the destination cluster returned.
        available: Money,
        /// The money that is in flight to the destination cluster or reserved by holds.
        withheld: Money,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// A contract was listed, its expiry or state has changed, or a slice of its settlement has ended.
    0xE1 ContractChanged since 10 {
        /// The contract's id.
        instrument: InstrumentId,
        /// Its terms and state now.
        contract: Contract,
        /// The money in its pool.
        pool: Money,
        /// The operator who issued the command, or `exchange` for a step that the engine takes by itself.
        act: OperatorAction,
    }
    /// One account's position was closed at the contract's final price, and paid from the contract's pool. The event
    /// is addressed to the session that last traded the position, unless that session has since been reassigned to
    /// another participant. Drop-copy sessions get it in either case. For a ledger account, the event also carries
    /// the account's new [balances](crate::market::Balances).
    0xE2 PositionSettled since 10 {
        /// The account.
        account: AccountId,
        /// The contract.
        instrument: InstrumentId,
        /// The size that the position had.
        size: i64,
        /// The final price.
        price: Price,
        /// What the pool paid to the account.
        paid: Money,
        /// The result of the settled quantity.
        realized: Money,
        /// The contract's pool after the payment.
        pool: Money,
    }
}

impl EventData<'_> {
    /// Returns the account if this event is an execution report about an order or trade, and `None` for other
    /// events, including status responses. A rejected order yields account 0, because its sender could have
    /// specified anyone's account.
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
