//! Command bodies: the inputs to the replicated state machine.
//!
//! Each body has a fixed, packed layout, so it can be validated and read without copying. The kind byte tells
//! who sends a command: 0x01-0x0F come from the sequencer itself, 0x10-0x3F from gateways, and 0x40-0x5F and
//! 0x70-0x7F from operators. Commands added since rules version 6 are in [`crate::extra`].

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

/// The maximum number of loggers in one epoch.
pub const MAX_LOGGERS: usize = 7;

choice!(
    /// Whether a gateway is reachable.
    Presence {
        /// The gateway has become unreachable.
        Silent = 1,
        /// The gateway is reachable again.
        Heard = 2,
    }
);

/// The point in an epoch at which its frames can start to commit.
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
    /// Commits can start at `EpochStart`, because the epoch has the same loggers as the last epoch that was
    /// recorded as started.
    #[default]
    AtStart = 0,
    /// The set of loggers has changed, so nothing may commit before the `EpochOpen` frame. The leader
    /// sequences that frame once the supervisors have recorded in their Raft log that the epoch has started.
    /// Until then, a candidate for the next epoch would query only the old set of loggers, and could miss
    /// frames that the new set had committed.
    AtOpen = 1,
}

/// Whether the log that a new epoch inherits is known to contain every acknowledged frame.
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
    /// The inherited log contains every acknowledged frame.
    #[default]
    Whole = 0,
    /// An operator forced the epoch to start without a quorum. Acknowledged frames beyond the end of the
    /// inherited log may be lost, and their sequence numbers and event numbers are reused.
    MayLack = 1,
}

/// Why a snapshot is taken.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(u8)]
pub enum SnapshotReason {
    /// The frame count or time since the previous snapshot reached its threshold.
    Schedule = 1,
    /// An operator requested it.
    Asked = 2,
}

/// A fixed-layout body that a command frame can carry.
pub trait CommandBody: IntoBytes + Immutable {
    /// The kind byte that identifies this body type on the wire.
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
    /// Reserved; written as zero.
    pub reserved: [u8; 2],
    /// Identifies the copy of the log that the logger had when it became a voter. A logger that loses its log
    /// gets a new incarnation number, and its votes then do not count.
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
        /// The epoch of the last frame inherited from earlier epochs (the parent position). The cluster's
        /// first epoch inherits nothing, so its parent is [`crate::Position::GENESIS`].
        parent_epoch: Epoch,
        /// The sequencer of this epoch.
        sequencer: NodeId,
        /// Number of entries used in `loggers`.
        logger_count: u16,
        /// The sequence number of the last frame inherited from earlier epochs.
        parent_seq: Seq,
        /// The chain hash of the last frame inherited from earlier epochs.
        parent_chain: Chain,
        /// Identifies the leading sequencer's process, so that it can be told apart from a restarted process
        /// on the same node.
        nonce: u64,
        /// XXH3-64 of the cluster's name, so that a log of another cluster is recognised.
        cluster: u64,
        /// The voting loggers.
        loggers: [LoggerMember; MAX_LOGGERS],
        /// The point at which this epoch's frames can start to commit.
        opening: CommitStart,
        /// Whether the inherited log is known to contain every acknowledged frame.
        adopted: AdoptedHistory,
        /// If this frame closes the cluster, the first byte holds the reason. The others are zero.
        reserved: [u8; 6],
    }
    /// Advances the exchange's time while there are no other commands.
    0x02 Tick {}
    /// Activates a version of the engine's rules.
    0x03 RulesVersion {
        /// The rules version that takes effect.
        rules: Rules,
        /// Zero in the exchange's log. In the log of a custom service (another application on this cluster),
        /// the first byte holds the version of the cluster's own protocol that is in use.
        reserved: [u8; 4],
    }
    /// Signals that the supervisors' control log has recorded the epoch as started, so frames from here on
    /// can commit.
    0x04 EpochOpen {}
    /// Engines write a snapshot of their state after this command. It causes no event.
    0x05 Snapshot {
        /// The reason.
        why: SnapshotReason,
        /// Reserved; written as zero.
        reserved: [u8; 7],
    }
    /// Tells engines to skip a command that made one of them panic. That command may be earlier or later in
    /// the log than this one. Produces no event.
    0x06 Quarantine {
        /// The sequence number of the command to skip.
        seq: Seq,
        /// The chain hash of the command to skip.
        chain: Chain,
        /// The epoch of the command to skip.
        epoch: Epoch,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// A gateway has become unreachable, or is reachable again. The only effect is on its clients' orders
    /// (cancel on disconnect).
    0x07 GatewayPresence {
        /// The gateway.
        gateway: NodeId,
        /// Whether the gateway is reachable.
        presence: Presence,
        /// Reserved; written as zero.
        reserved: u8,
        /// The gateway's incarnation number, which increases with each restart. All of its earlier
        /// incarnations have ended.
        incarnation: Incarnation,
    }
    /// The first command that a gateway sends after it starts or restarts (a new incarnation). No command
    /// from an earlier incarnation of that gateway can follow it in the log.
    0x10 GatewayOpen {
        /// The wire version that the gateway speaks.
        version: u32,
        /// Reserved; written as zero.
        reserved: [u8; 4],
    }
    /// A client logs on.
    0x11 SessionLogon for "exchange" {
        /// The session.
        session: SessionId,
        /// MsgSeqNum (34) of the client's Logon.
        client_seq: u32,
        /// Whether both FIX sequence numbers are reset to 1.
        reset: ResetSeqNums,
        /// Whether the gateway asks the engine to send it the session's stored FIX sequence numbers.
        numbers: SequenceNumberRequest,
        /// What happens to the session's open orders when the client disconnects.
        cancel: CancelOnDisconnect,
    }
    /// A client has disconnected. The gateway first sends a [`SessionMark`], which records how far it got in
    /// sending reports to the client.
    0x12 SessionLogout for "exchange" {
        /// The session.
        session: SessionId,
        /// MsgSeqNum (34) that the gateway expects next from the client.
        client_seq: u32,
        /// The reason.
        reason: LogoutReason,
        /// Reserved; written as zero.
        reserved: [u8; 7],
    }
    /// A delivery watermark: records how far a gateway has got in sending to a session's client, so that the
    /// next gateway can resume from there. Produces no event.
    0x13 SessionMark for "exchange" {
        /// The session.
        session: SessionId,
        /// The report number of the last event that the gateway has handled for this session, either by
        /// sending it to the client or by skipping it because it needs no report.
        told: ReportSeq,
        /// MsgSeqNum (34) of the last message to the client; 0 if there was none.
        numbered: u64,
    }
    /// Performs the daily reset of a client's FIX sequence numbers, unless they have already been reset since
    /// the start of the current FIX session day. The gateway follows it with a `SessionLogon` that does not
    /// request a reset. Since rules version 2.
    0x14 BeginNumbers for "exchange" {
        /// The session.
        session: SessionId,
        /// MsgSeqNum (34) of the client's Logon.
        client_seq: u32,
        /// When the current FIX session day (the period between daily resets) began; 0 means the start of the
        /// exchange's trading day.
        since: Nanos,
    }
    /// A new order (FIX 35=D).
    0x20 NewOrder for "exchange" {
        /// The client session that sent the request.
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
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The instrument given in the client's request.
        instrument: InstrumentId,
        /// The side given in the client's request.
        side: Side,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// Client order id of this request.
        cl_ord_id: ClOrdId,
        /// Client order id of the order.
        orig_cl_ord_id: ClOrdId,
    }
    /// Change an open order (FIX 35=G).
    0x22 ReplaceOrder for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The new terms; `qty` is the new total, including what is already filled (FIX 38).
        terms: Terms,
        /// The new client order id of the order.
        cl_ord_id: ClOrdId,
        /// The current client order id of the order.
        orig_cl_ord_id: ClOrdId,
    }
    /// Cancel many orders of the session at once (FIX 35=q).
    0x23 MassCancel for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Selects which of the session's orders the request covers.
        scope: MassScope,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The instrument to select when `scope` is `Instrument`.
        instrument: InstrumentId,
        /// The account to select when `scope` is `Account`.
        account: AccountId,
        /// Client order id of this request.
        cl_ord_id: ClOrdId,
    }
    /// Requests the status of an order (FIX 35=H).
    0x24 StatusRequest for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The instrument in the request, or [`InstrumentId::ALL`] if the client gave none or one that is not
        /// traded here.
        instrument: InstrumentId,
        /// The side given in the client's request.
        side: Side,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// Identifies the order by its current ClOrdID, an earlier one, or the ClOrdID of a cancel or replace
        /// request for it.
        cl_ord_id: ClOrdId,
        /// Id of this request (FIX 790); empty if there is none.
        request: ClOrdId,
    }
    /// Requests the status of all open orders of the session, or of some of them (FIX 35=AF).
    0x25 MassStatusRequest for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// Selects which of the session's orders the request covers.
        scope: MassScope,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The instrument to select when `scope` is `Instrument`.
        instrument: InstrumentId,
        /// The account to select when `scope` is `Account`.
        account: AccountId,
        /// Id of this request (FIX 584).
        request: ClOrdId,
    }
    /// Opens a ledger account for the session's participant. Since rules version 3.
    0x30 OpenAccount for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The new account's name, unique in the exchange.
        name: AccountName,
        /// Id of this request.
        request: ClOrdId,
    }
    /// Transfers money between two accounts, or reserves it with a hold. Since rules version 3.
    0x31 TransferMoney for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The transfer's idempotency key, unique among the participant's ledger requests.
        id: ClOrdId,
        /// The account to debit. It must belong to the session's participant.
        debit: AccountName,
        /// The account to credit (the payee).
        credit: AccountName,
        /// The amount, above zero.
        amount: Money,
        /// Its currency.
        currency: CurrencyId,
        /// A client-defined code, echoed in events.
        code: u16,
        /// Whether to transfer immediately or place a hold.
        mode: TransferMode,
        /// Whether a partial amount may be transferred if funds are insufficient.
        rule: AmountRule,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// Seconds after which a hold expires; 0 for never.
        timeout: u32,
        /// An opaque client reference, echoed in events.
        reference: [u8; 16],
    }
    /// Posts or voids a hold. Since rules version 3.
    0x32 ResolveHold for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The idempotency key, unique among the participant's ledger requests.
        id: ClOrdId,
        /// The id of the transfer that placed the hold.
        hold: ClOrdId,
        /// The amount to post, or 0 for the full hold. Must be 0 when voiding.
        amount: Money,
        /// Whether the hold is posted or voided.
        action: HoldAction,
        /// Reserved; written as zero.
        reserved: [u8; 7],
    }
    /// An atomic multi-leg transfer whose amounts sum to zero. Since rules version 3.
    0x33 TransferLegs for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The transfer's idempotency key, unique among the participant's ledger requests.
        id: ClOrdId,
        /// The currency.
        currency: CurrencyId,
        /// Number of accounts, 2 to [`MAX_LEGS`].
        count: u8,
        /// Reserved; written as zero.
        reserved: u8,
        /// The account of each leg, without duplicates. Debited accounts must belong to the session's
        /// participant.
        accounts: [AccountName; MAX_LEGS],
        /// The amount of every leg but the last, in the currency's smallest unit: positive credits, negative
        /// debits. The last leg's amount is whatever makes the sum zero. Omitting it leaves space in the
        /// frame for the result of the gateway's duplicate check.
        amounts: [i64; MAX_LEGS - 1],
    }
    /// Starts a cross-cluster transfer. The money stays reserved until the transfer is posted or voided by
    /// the owner of `via`, the local transit account that represents the destination cluster. Since rules
    /// version 4.
    0x34 SendMoney for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The transfer's idempotency key, unique among the participant's ledger requests.
        id: ClOrdId,
        /// The account to debit. It must belong to the session's participant.
        debit: AccountName,
        /// The local transit account, which represents the destination cluster and is credited on posting.
        via: AccountName,
        /// The account to credit in the destination cluster.
        credit: AccountName,
        /// The amount, above zero.
        amount: Money,
        /// Its currency.
        currency: CurrencyId,
        /// A client-defined code, echoed in events.
        code: u16,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// An opaque client reference, echoed in events.
        reference: [u8; 16],
    }
    /// Posts or voids a cross-cluster transfer, according to the destination cluster's response. Since rules
    /// version 4.
    0x35 ResolveSent for "exchange" {
        /// The sending session. Its participant must own the destination cluster's transit account.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The idempotency key, unique among the participant's ledger requests.
        id: ClOrdId,
        /// The participant that has sent the money.
        participant: ParticipantId,
        /// The id of the cross-cluster transfer to resolve.
        sent: ClOrdId,
        /// Whether the money is posted or voided.
        action: HoldAction,
        /// The destination cluster's [`crate::event::RejectReason`]; 0 if it did not reject the transfer or
        /// the reason is unknown.
        reason: u8,
        /// Reserved; written as zero.
        reserved: [u8; 2],
    }
    /// Defines an instrument.
    0x40 DefineInstrument for "exchange" {
        /// The instrument's definition.
        terms: InstrumentTerms,
    }
    /// Changes the trading phase of an instrument, or of all.
    0x41 SetPhase for "exchange" {
        /// The instrument; [`InstrumentId::ALL`] for all.
        instrument: InstrumentId,
        /// The new phase.
        phase: Phase,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the price bands, collar and reference price of an instrument.
    0x42 SetBands for "exchange" {
        /// The instrument.
        instrument: InstrumentId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The new values.
        bands: Bands,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the lead market maker of an instrument.
    0x43 SetLead for "exchange" {
        /// The instrument.
        instrument: InstrumentId,
        /// The new lead market maker.
        lead: LeadMarketMaker,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Defines a currency.
    0x44 DefineCurrency for "exchange" {
        /// The currency's numeric id.
        currency: CurrencyId,
        /// The number of decimal places in the currency's amounts.
        decimals: u8,
        /// Reserved; written as zero.
        reserved: [u8; 5],
        /// The currency code, such as `USD`.
        code: CurrencyCode,
    }
    /// Defines a participant.
    0x45 DefineParticipant for "exchange" {
        /// The participant's numeric id.
        participant: ParticipantId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// Its name.
        name: ParticipantName,
    }
    /// Defines an account of a participant.
    0x46 DefineAccount for "exchange" {
        /// The account's numeric id.
        account: AccountId,
        /// The owning participant.
        participant: ParticipantId,
    }
    /// Assigns a session to a participant.
    0x47 AssignSession for "exchange" {
        /// The session.
        session: SessionId,
        /// The owning participant.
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
        /// Reserved; written as zero.
        reserved: u8,
        /// The amount, above zero.
        amount: Money,
        /// The operator who issued the command, and the reason they gave.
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
        /// Reserved; written as zero.
        reserved: [u8; 7],
        /// The quantity, above zero.
        qty: Qty,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the risk limits of an account.
    0x4A SetLimits for "exchange" {
        /// The account.
        account: AccountId,
        /// The instrument, or [`InstrumentId::ALL`] for the default that covers instruments without specific
        /// limits.
        instrument: InstrumentId,
        /// The new values.
        limits: RiskLimits,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Stops or allows the trading of a participant (kill switch).
    0x4B SetTrading for "exchange" {
        /// The participant.
        participant: ParticipantId,
        /// Whether the participant may trade.
        trading: Trading,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Busts a trade.
    0x4C BustTrade for "exchange" {
        /// The trade.
        trade: TradeId,
        /// The operator who issued the command, and the reason they gave.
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
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Cancels an order on behalf of its owner.
    0x4E CancelFor for "exchange" {
        /// The session of the order's owner.
        session: SessionId,
        /// Client order id of the order.
        cl_ord_id: ClOrdId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Cancels many orders on behalf of their owners.
    0x4F MassCancelFor for "exchange" {
        /// Selects which orders to cancel.
        scope: MassScope,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The id of the session, account, instrument or participant that `scope` selects; 0 if the scope
        /// needs none.
        subject: u32,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Ends the trading day: day volumes restart, and the client order ids of finished orders may be used
    /// again.
    0x50 EndDay for "exchange" {
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the verification status (KYC) of a participant.
    0x51 SetVerification for "exchange" {
        /// The participant.
        participant: ParticipantId,
        /// The new status.
        verification: Verification,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the trading permission of an account.
    0x52 SetPermission for "exchange" {
        /// The account.
        account: AccountId,
        /// The instrument, or [`InstrumentId::ALL`] for the default that covers instruments without a
        /// specific permission.
        instrument: InstrumentId,
        /// The new permission.
        permission: Permission,
        /// Reserved; written as zero.
        reserved: [u8; 7],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Starts or ends drop copies: a session receives the execution reports of others.
    0x53 SetDropCopy for "exchange" {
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
    /// Resets both FIX sequence numbers of a session to 1, and logs the client out. Since rules version 2.
    0x54 ResetSession for "exchange" {
        /// The session.
        session: SessionId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the CompID of a session. Since rules version 2.
    0x55 NameSession for "exchange" {
        /// The session.
        session: SessionId,
        /// The CompID (FIX 49); empty to remove it.
        comp_id: CompId,
    }
    /// Changes whether an account may send, receive and overdraw. Since rules version 3.
    0x56 SetAccountStatus for "exchange" {
        /// The account.
        account: AccountId,
        /// Its new status.
        status: AccountStatus,
        /// Whether transfers may overdraw the account.
        overdraft: Overdraft,
        /// Reserved; written as zero.
        reserved: [u8; 2],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Raises one of the engines' capacity limits. Since rules version 4.
    0x57 RaiseLimit for "exchange" {
        /// The limit.
        limit: EngineLimit,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The new limit, which must exceed the current one.
        value: u32,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Moves a ledger account to another cluster. Its money is sent there by cross-cluster transfers. If the
    /// destination returns any of that money, repeating the command sends it again. Since rules version 5.
    0x58 MoveAccount for "exchange" {
        /// The account.
        account: AccountId,
        /// The local transit account that represents the destination cluster.
        via: AccountName,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
}

impl CommandKind {
    /// The rules version that introduced this command. Engines reject it while an earlier version is active,
    /// and releases that predate it cannot decode it.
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

    /// Whether an operator may issue this command.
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
