//! The commands: one table of their bodies. The sequencer itself sends kinds 0x01-0x0F, gateways 0x10-0x3F,
//! and operators 0x40-0x5F and 0x70-0x7F.

use crate::bodies::{bodies, choice};
#[cfg(feature = "exchange")]
pub use crate::exchange::commands::*;
pub use crate::operators::OperatorAction;
#[cfg(feature = "exchange")]
use crate::{
    AccountId, AccountName, ClOrdId, CompId, CurrencyCode, CurrencyId, InstrumentId, Money, Nanos,
    ParticipantId, ParticipantName, Price, Qty, ReportSeq, SessionId, TradeId,
};
use crate::{Chain, Epoch, FrameError, Incarnation, NodeId, Rules, Seq};
use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The most loggers of one epoch.
pub const MAX_LOGGERS: usize = 7;

choice!(
    /// Whether a gateway is reachable.
    Presence {
        /// It has become unreachable.
        Silent = 1,
        /// It is reachable again.
        Heard = 2,
    }
);

/// From which frame on an epoch's frames can be committed.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    Serialize,
    Deserialize,
    PartialEq,
    Eq,
    Hash,
    TryFromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(u8)]
pub enum CommitStart {
    /// From its `EpochStart`: its loggers are those of the last epoch that was recorded as started.
    #[default]
    AtStart = 0,
    /// From its `EpochOpen`, which is stamped once the control log has recorded the epoch as started. Such an
    /// epoch has new loggers. Before that record, the candidate of the next epoch would ask only the old
    /// loggers, and could miss frames that the new ones had committed.
    AtOpen = 1,
}

/// Whether an epoch's adopted history is complete.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    Serialize,
    Deserialize,
    PartialEq,
    Eq,
    Hash,
    TryFromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(u8)]
pub enum AdoptedHistory {
    /// It holds all acknowledged frames.
    #[default]
    Whole = 0,
    /// Too few votes were left, and an operator ordered to continue: acknowledged frames after the parent may
    /// be lost, and their numbers, and those of their events, are used again.
    MayLack = 1,
}

/// Why a snapshot is taken.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum SnapshotReason {
    /// Enough frames or time since the last one.
    Schedule = 1,
    /// An operator requested it.
    Asked = 2,
}

/// A fixed-layout body that a command frame can carry.
pub trait CommandBody: IntoBytes + Immutable {
    /// Its kind byte.
    const KIND: CommandKind;
}

/// One voting logger of an epoch.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct LoggerMember {
    /// The logger's node; 0 for an unused entry.
    pub node: NodeId,
    /// Zero.
    pub reserved: [u8; 2],
    /// The incarnation of its log whose votes count.
    pub incarnation: Incarnation,
}

bodies! {
    /// The kind byte of every command.
    kinds CommandKind;
    /// A command, read in place.
    views Command;
    carried by CommandBody;

    /// The first frame of an epoch: its sequencer, its voting loggers, and the history that it continues.
    0x01 EpochStart {
        /// The last position of the adopted history; [`crate::Position::GENESIS`] for the first epoch.
        parent_epoch: Epoch,
        /// The sequencer of this epoch.
        sequencer: NodeId,
        /// Number of entries used in `loggers`.
        logger_count: u16,
        /// See `parent_epoch`.
        parent_seq: Seq,
        /// See `parent_epoch`.
        parent_chain: Chain,
        /// Distinguishes processes of the same sequencer.
        nonce: u64,
        /// XXH3-64 of the cluster's name, so that a log of another cluster is recognised.
        cluster: u64,
        /// The voting loggers.
        loggers: [LoggerMember; MAX_LOGGERS],
        /// From which frame on the epoch's frames can be committed.
        opening: CommitStart,
        /// Whether the adopted history holds all acknowledged frames.
        adopted: AdoptedHistory,
        /// Zero.
        reserved: [u8; 6],
    }
    /// Advances the exchange's time while there are no other commands.
    0x02 Tick {}
    /// Activates a release of the engine's rules.
    0x03 RulesVersion {
        /// The release of the rules.
        rules: Rules,
        /// Zero.
        reserved: [u8; 4],
    }
    /// The control log has recorded the epoch as started: frames from here on can be committed.
    0x04 EpochOpen {}
    /// Engines write a snapshot of their state after this command. It causes no event.
    0x05 Snapshot {
        /// The reason.
        why: SnapshotReason,
        /// Zero.
        reserved: [u8; 7],
    }
    /// Engines skip the command at this position, before or after this one, because it made one of them
    /// panic. It causes no event.
    0x06 Quarantine {
        /// Number of the skipped command.
        seq: Seq,
        /// Its chain.
        chain: Chain,
        /// Its epoch.
        epoch: Epoch,
        /// Zero.
        reserved: [u8; 4],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// A gateway has become unreachable, or is reachable again. The only effect is on its clients' orders
    /// (cancel on disconnect).
    0x07 GatewayPresence {
        /// The gateway.
        gateway: NodeId,
        /// Whether the gateway is reachable.
        presence: Presence,
        /// Zero.
        reserved: u8,
        /// Its incarnation. Earlier ones have ended.
        incarnation: Incarnation,
    }
    /// The first command of a gateway's incarnation. All commands of its earlier incarnations precede it.
    0x10 GatewayOpen {
        /// The wire version that the gateway speaks.
        version: u32,
        /// Zero.
        reserved: [u8; 4],
    }
    /// A client logs on.
    0x11 SessionLogon for "exchange" {
        /// The session.
        session: SessionId,
        /// MsgSeqNum (34) of the client's Logon.
        client_seq: u32,
        /// Whether both sides start over at 1.
        reset: ResetSeqNums,
        /// Whether the gateway needs the session's sequence numbers.
        numbers: SequenceNumberRequest,
        /// What happens to its open orders when the client disconnects.
        cancel: CancelOnDisconnect,
    }
    /// A client has disconnected. The gateway's [`SessionMark`] precedes this command.
    0x12 SessionLogout for "exchange" {
        /// The session.
        session: SessionId,
        /// MsgSeqNum (34) that the gateway expects next from the client.
        client_seq: u32,
        /// The reason.
        reason: LogoutReason,
        /// Zero.
        reserved: [u8; 7],
    }
    /// The FIX sequence numbers that a gateway has used for a session. The next gateway of the session
    /// continues from there. It causes no event.
    0x13 SessionMark for "exchange" {
        /// The session.
        session: SessionId,
        /// The last of the session's events that was reported to the client, or skipped because it needs no
        /// report.
        told: ReportSeq,
        /// MsgSeqNum (34) of the last message to the client; 0 if there was none.
        numbered: u64,
    }
    /// A client restarts its sequence numbers, once in its session day. A logon without a reset follows.
    /// Rules 2.
    0x14 BeginNumbers for "exchange" {
        /// The session.
        session: SessionId,
        /// MsgSeqNum (34) of the client's Logon.
        client_seq: u32,
        /// When the session day began; 0 for the exchange's trading day.
        since: Nanos,
    }
    /// A new order (FIX 35=D).
    0x20 NewOrder for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The order.
        terms: Terms,
        /// Its client order id.
        cl_ord_id: ClOrdId,
        /// The account to trade for.
        account: AccountId,
    }
    /// Cancel an open order (FIX 35=F).
    0x21 CancelOrder for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The instrument that the client named.
        instrument: InstrumentId,
        /// The side that the client named.
        side: Side,
        /// Zero.
        reserved: [u8; 3],
        /// Client order id of this request.
        cl_ord_id: ClOrdId,
        /// Client order id of the order.
        orig_cl_ord_id: ClOrdId,
    }
    /// Change an open order (FIX 35=G).
    0x22 ReplaceOrder for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The new terms; `qty` is the new total, including what is already filled (FIX 38).
        terms: Terms,
        /// The new client order id of the order.
        cl_ord_id: ClOrdId,
        /// The present client order id of the order.
        orig_cl_ord_id: ClOrdId,
    }
    /// Cancel many orders of the session at once (FIX 35=q).
    0x23 MassCancel for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Which orders of the session.
        scope: MassScope,
        /// Zero.
        reserved: [u8; 3],
        /// The instrument, if the scope is one.
        instrument: InstrumentId,
        /// The account, if the scope is one.
        account: AccountId,
        /// Client order id of this request.
        cl_ord_id: ClOrdId,
    }
    /// Requests the status of an order (FIX 35=H).
    0x24 StatusRequest for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The instrument that the client named; [`InstrumentId::ALL`] if it named none that is traded here.
        instrument: InstrumentId,
        /// The side that the client named.
        side: Side,
        /// Zero.
        reserved: [u8; 3],
        /// Client order id of the order: the present one, an earlier one, or that of a request to change it.
        cl_ord_id: ClOrdId,
        /// Id of this request (FIX 790); empty if there is none.
        request: ClOrdId,
    }
    /// Requests the status of all open orders of the session, or of some of them (FIX 35=AF).
    0x25 MassStatusRequest for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Which orders of the session.
        scope: MassScope,
        /// Zero.
        reserved: [u8; 3],
        /// The instrument, if the scope is one.
        instrument: InstrumentId,
        /// The account, if the scope is one.
        account: AccountId,
        /// Id of this request (FIX 584).
        request: ClOrdId,
    }
    /// Opens an account of the ledger for the session's participant. Rules 3.
    0x30 OpenAccount for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The new account's name, unique in the exchange.
        name: AccountName,
        /// Id of this request.
        request: ClOrdId,
    }
    /// Transfers money from one account to another, or withholds it for that. Rules 3.
    0x31 TransferMoney for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Id of this transfer, unique among the requests of the participant.
        id: ClOrdId,
        /// The account that pays: one of the session's participant.
        debit: AccountName,
        /// The account that receives.
        credit: AccountName,
        /// The amount, above zero.
        amount: Money,
        /// Its currency.
        currency: CurrencyId,
        /// A number for the caller's own use.
        code: u16,
        /// Whether the money moves at once.
        mode: TransferMode,
        /// Whether a smaller amount will do.
        rule: AmountRule,
        /// Zero.
        reserved: [u8; 2],
        /// Seconds after which a hold expires; 0 for never.
        timeout: u32,
        /// For the caller's own use.
        reference: [u8; 16],
    }
    /// Ends a hold. Rules 3.
    0x32 ResolveHold for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Id of this request, unique among the requests of the participant.
        id: ClOrdId,
        /// Id of the transfer that withheld the money.
        hold: ClOrdId,
        /// The amount to post; 0 for all. Zero if the hold is voided.
        amount: Money,
        /// Whether the hold is posted or voided.
        action: HoldAction,
        /// Zero.
        reserved: [u8; 7],
    }
    /// Transfers money between several accounts at once. The amounts add up to zero. Rules 3.
    0x33 TransferLegs for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Id of this transfer, unique among the requests of the participant.
        id: ClOrdId,
        /// The currency.
        currency: CurrencyId,
        /// Number of accounts, 2 to [`MAX_LEGS`].
        count: u8,
        /// Zero.
        reserved: u8,
        /// The accounts, each once. Those that pay are of the session's participant.
        accounts: [AccountName; MAX_LEGS],
        /// What each account but the last one receives, in units of the currency; below zero: what it pays. The
        /// last one receives or pays what makes the sum zero. So an extension still fits into the frame.
        amounts: [i64; MAX_LEGS - 1],
    }
    /// Withholds money for an account of another cluster, until the participant that owns the account `via` posts or
    /// voids it. Rules 4.
    0x34 SendMoney for "exchange" {
        /// The session that sent it.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Id of this transfer, unique among the requests of the participant.
        id: ClOrdId,
        /// The account that pays: one of the session's participant.
        debit: AccountName,
        /// The account of this cluster that receives the money and stands for the other cluster.
        via: AccountName,
        /// The account that receives it there.
        credit: AccountName,
        /// The amount, above zero.
        amount: Money,
        /// Its currency.
        currency: CurrencyId,
        /// A number for the caller's own use.
        code: u16,
        /// Zero.
        reserved: [u8; 4],
        /// For the caller's own use.
        reference: [u8; 16],
    }
    /// Posts or voids money that was sent to another cluster, as that cluster has answered. Rules 4.
    0x35 ResolveSent for "exchange" {
        /// The session that sent it. Its participant owns the account that stands for the other cluster.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Id of this request, unique among the requests of the participant.
        id: ClOrdId,
        /// The participant that has sent the money.
        participant: ParticipantId,
        /// Id of its transfer.
        sent: ClOrdId,
        /// Whether the money is posted or voided.
        action: HoldAction,
        /// Why the other cluster has refused the money, as [`crate::event::RejectReason`]; 0 if it has not, or if
        /// that is not known.
        reason: u8,
        /// Zero.
        reserved: [u8; 2],
    }
    /// Defines an instrument.
    0x40 DefineInstrument for "exchange" {
        /// Its definition.
        terms: InstrumentTerms,
    }
    /// Changes the trading phase of an instrument, or of all.
    0x41 SetPhase for "exchange" {
        /// The instrument; [`InstrumentId::ALL`] for all.
        instrument: InstrumentId,
        /// The new phase.
        phase: Phase,
        /// Zero.
        reserved: [u8; 3],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Changes the price bands, collar and reference price of an instrument.
    0x42 SetBands for "exchange" {
        /// The instrument.
        instrument: InstrumentId,
        /// Zero.
        reserved: [u8; 4],
        /// The new values.
        bands: Bands,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Changes the lead market maker of an instrument.
    0x43 SetLead for "exchange" {
        /// The instrument.
        instrument: InstrumentId,
        /// The new lead market maker.
        lead: LeadMarketMaker,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Defines a currency.
    0x44 DefineCurrency for "exchange" {
        /// Its number.
        currency: CurrencyId,
        /// Digits behind the point of its unit.
        decimals: u8,
        /// Zero.
        reserved: [u8; 5],
        /// Its code.
        code: CurrencyCode,
    }
    /// Defines a participant.
    0x45 DefineParticipant for "exchange" {
        /// Its number.
        participant: ParticipantId,
        /// Zero.
        reserved: [u8; 4],
        /// Its name.
        name: ParticipantName,
    }
    /// Defines an account of a participant.
    0x46 DefineAccount for "exchange" {
        /// Its number.
        account: AccountId,
        /// Its participant.
        participant: ParticipantId,
    }
    /// Assigns a session to a participant.
    0x47 AssignSession for "exchange" {
        /// The session.
        session: SessionId,
        /// Its participant.
        participant: ParticipantId,
    }
    /// Deposits or withdraws money.
    0x48 MoveMoney for "exchange" {
        /// The account.
        account: AccountId,
        /// The currency.
        currency: CurrencyId,
        /// Deposit or withdrawal.
        direction: Transfer,
        /// Zero.
        reserved: u8,
        /// The amount, above zero.
        amount: Money,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Deposits or withdraws shares.
    0x49 MoveShares for "exchange" {
        /// The account.
        account: AccountId,
        /// The instrument.
        instrument: InstrumentId,
        /// Deposit or withdrawal.
        direction: Transfer,
        /// Zero.
        reserved: [u8; 7],
        /// The quantity, above zero.
        qty: Qty,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Changes the risk limits of an account.
    0x4A SetLimits for "exchange" {
        /// The account.
        account: AccountId,
        /// The instrument; [`InstrumentId::ALL`] for all without limits of their own.
        instrument: InstrumentId,
        /// The new values.
        limits: RiskLimits,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Stops or allows the trading of a participant (kill switch).
    0x4B SetTrading for "exchange" {
        /// The participant.
        participant: ParticipantId,
        /// Whether the participant may trade.
        trading: Trading,
        /// Zero.
        reserved: [u8; 3],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Busts a trade.
    0x4C BustTrade for "exchange" {
        /// The trade.
        trade: TradeId,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Corrects a trade.
    0x4D CorrectTrade for "exchange" {
        /// The trade.
        trade: TradeId,
        /// The corrected price.
        price: Price,
        /// The corrected quantity.
        qty: Qty,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Cancels an order on behalf of its owner.
    0x4E CancelFor for "exchange" {
        /// The session of the order's owner.
        session: SessionId,
        /// Client order id of the order.
        cl_ord_id: ClOrdId,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Cancels many orders on behalf of their owners.
    0x4F MassCancelFor for "exchange" {
        /// Which orders.
        scope: MassScope,
        /// Zero.
        reserved: [u8; 3],
        /// The session, account, instrument or participant of the scope; 0 if it needs none.
        subject: u32,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Ends the trading day: day volumes restart, and the client order ids of finished orders may be used
    /// again.
    0x50 EndDay for "exchange" {
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Changes the verification status (KYC) of a participant.
    0x51 SetVerification for "exchange" {
        /// The participant.
        participant: ParticipantId,
        /// The new status.
        verification: Verification,
        /// Zero.
        reserved: [u8; 3],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Changes the trading permission of an account.
    0x52 SetPermission for "exchange" {
        /// The account.
        account: AccountId,
        /// The instrument; [`InstrumentId::ALL`] for all without a permission of their own.
        instrument: InstrumentId,
        /// The new permission.
        permission: Permission,
        /// Zero.
        reserved: [u8; 7],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Starts or ends drop copies: a session receives the execution reports of others.
    0x53 SetDropCopy for "exchange" {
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
    /// Resets both FIX sequence numbers of a session to 1, and logs the client out. Rules 2.
    0x54 ResetSession for "exchange" {
        /// The session.
        session: SessionId,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Changes the CompID of a session. Rules 2.
    0x55 NameSession for "exchange" {
        /// The session.
        session: SessionId,
        /// The CompID (FIX 49); empty to remove it.
        comp_id: CompId,
    }
    /// Changes what an account may do with its money. Rules 3.
    0x56 SetAccountStatus for "exchange" {
        /// The account.
        account: AccountId,
        /// Its new status.
        status: AccountStatus,
        /// Whether transfers may take it below zero.
        overdraft: Overdraft,
        /// Zero.
        reserved: [u8; 2],
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Raises a limit of the engines. Rules 4.
    0x57 RaiseLimit for "exchange" {
        /// The limit.
        limit: EngineLimit,
        /// Zero.
        reserved: [u8; 3],
        /// Its new value, above the present one.
        value: u32,
        /// The operator, and the reason.
        act: OperatorAction,
    }
    /// Moves an account of the ledger to another cluster, or sends on what has come back since. Rules 5.
    0x58 MoveAccount for "exchange" {
        /// The account.
        account: AccountId,
        /// The account that stands for the other cluster here.
        via: AccountName,
        /// The operator, and the reason.
        act: OperatorAction,
    }
}

impl CommandKind {
    /// The first rules under which engines execute it. Under earlier rules they refuse it, and releases that
    /// know only those cannot read it.
    #[must_use]
    pub const fn since(self) -> Rules {
        match self {
            #[cfg(feature = "exchange")]
            Self::BeginNumbers | Self::ResetSession | Self::NameSession => Rules(2),
            #[cfg(feature = "exchange")]
            Self::OpenAccount
            | Self::TransferMoney
            | Self::ResolveHold
            | Self::TransferLegs
            | Self::SetAccountStatus => Rules(3),
            #[cfg(feature = "exchange")]
            Self::SendMoney | Self::ResolveSent | Self::RaiseLimit => Rules(4),
            #[cfg(feature = "exchange")]
            Self::MoveAccount => Rules(5),
            _ => Rules(1),
        }
    }

    /// Whether a gateway may send this command.
    #[must_use]
    pub const fn from_gateway(self) -> bool {
        (self as u8) >= 0x10 && (self as u8) < 0x40
    }

    /// Whether an operator may order this command.
    #[must_use]
    pub const fn from_operator(self) -> bool {
        (self as u8) >= 0x40 || matches!(self, Self::RulesVersion)
    }

    /// Whether engines write a snapshot after this command.
    #[must_use]
    pub const fn takes_snapshot(self) -> bool {
        match self {
            Self::Snapshot => true,
            #[cfg(feature = "exchange")]
            Self::EndDay => true,
            _ => false,
        }
    }
}

impl Command<'_> {
    /// The operator and the reason, if the command has them.
    #[must_use]
    pub const fn act(&self) -> Option<OperatorAction> {
        Some(match self {
            Self::Quarantine(body) => body.act,
            #[cfg(feature = "exchange")]
            Self::SetPhase(SetPhase { act, .. })
            | Self::SetBands(SetBands { act, .. })
            | Self::SetLead(SetLead { act, .. })
            | Self::MoveMoney(MoveMoney { act, .. })
            | Self::MoveShares(MoveShares { act, .. })
            | Self::SetLimits(SetLimits { act, .. })
            | Self::SetTrading(SetTrading { act, .. })
            | Self::BustTrade(BustTrade { act, .. })
            | Self::CorrectTrade(CorrectTrade { act, .. })
            | Self::CancelFor(CancelFor { act, .. })
            | Self::MassCancelFor(MassCancelFor { act, .. })
            | Self::EndDay(EndDay { act, .. })
            | Self::SetVerification(SetVerification { act, .. })
            | Self::SetPermission(SetPermission { act, .. })
            | Self::SetDropCopy(SetDropCopy { act, .. })
            | Self::ResetSession(ResetSession { act, .. })
            | Self::SetAccountStatus(SetAccountStatus { act, .. })
            | Self::RaiseLimit(RaiseLimit { act, .. })
            | Self::MoveAccount(MoveAccount { act, .. }) => *act,
            _ => return None,
        })
    }
}

/// The former name of [`CommitStart`].
#[deprecated(note = "renamed to `CommitStart`")]
pub type Opening = CommitStart;

/// The former name of [`AdoptedHistory`].
#[deprecated(note = "renamed to `AdoptedHistory`")]
pub type Adopted = AdoptedHistory;
