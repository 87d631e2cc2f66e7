//! The table of the exchange's commands. Each body has a fixed, packed layout and is read in place.

use super::{LogoutReason, ResetSeqNums, SequenceNumberRequest};
use crate::batch::LedgerRights;
use crate::customers::{CustomerTerms, SessionLogin};
use crate::drafts::DraftId;
use crate::keys::{Scopes, TokenHash};
use crate::quotes::{Protection, QuoteAction};
use crate::terms::{
    AccountStatus, AmountRule, Bands, CancelOnDisconnect, DropCopy, EngineLimit, HoldAction, InstrumentTerms,
    LeadMarketMaker, MAX_LEGS, MassScope, Overdraft, Permission, Phase, PostOnly, RiskLimits, SelfTrade,
    Side, Terms, Trading, Transfer, TransferMode, Verification,
};
use crate::{
    AccountId, AccountName, ClOrdId, CompId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId,
    ParticipantName, Price, Qty, Symbol, TradeId, ZoneName,
};
use wire::command::{
    AuditNote, EpochOpen, EpochStart, GatewayOpen, GatewayPresence, Propose, Quarantine, ResetTime,
    RulesVersion, Snapshot, Tick, WithdrawProposal,
};
use wire::operators::OperatorAction;
use wire::{CommandBody, Nanos, ReportSeq, Seq, SessionId, bodies};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

bodies! {
    /// The kind byte of every command in the exchange's log.
    kinds CommandKind;
    /// A command in the exchange's log, read in place.
    views Command;
    carried by CommandBody;
    trimmed by crate::extension::body_of;
    including { EpochStart, Tick, RulesVersion, EpochOpen, Snapshot, Quarantine, GatewayPresence, GatewayOpen, ResetTime, Propose, WithdrawProposal, AuditNote }

    /// A client logs on.
    0x11 SessionLogon {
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
    0x12 SessionLogout {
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
    0x13 SessionMark {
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
    /// request a reset.
    0x14 BeginNumbers since 2 {
        /// The session.
        session: SessionId,
        /// MsgSeqNum (34) of the client's Logon.
        client_seq: u32,
        /// When the current FIX session day (the period between daily resets) began; 0 means the start of the
        /// exchange's trading day.
        since: Nanos,
    }
    /// A new order (FIX 35=D).
    0x20 NewOrder {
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
    0x21 CancelOrder {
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
    0x22 ReplaceOrder {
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
    0x23 MassCancel {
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
    0x24 StatusRequest {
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
    0x25 MassStatusRequest {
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
    /// Opens a ledger account for the session's participant.
    0x30 OpenAccount since 3 {
        /// The client session that sent the request.
        session: SessionId,
        /// MsgSeqNum (34) of the client's message.
        client_seq: u32,
        /// The new account's name, unique in the exchange.
        name: AccountName,
        /// Id of this request.
        request: ClOrdId,
    }
    /// Transfers money between two accounts, or reserves it with a hold.
    0x31 TransferMoney since 3 {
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
    /// Posts or voids a hold.
    0x32 ResolveHold since 3 {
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
    /// An atomic multi-leg transfer whose amounts sum to zero.
    0x33 TransferLegs since 3 {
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
    /// the owner of `via`, the local transit account that represents the destination cluster.
    0x34 SendMoney since 4 {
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
    /// Posts or voids a cross-cluster transfer, according to the destination cluster's response.
    0x35 ResolveSent since 4 {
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
    /// A batch of [attached](crate::batch::Operations) ledger operations. Each operation gets its own
    /// response.
    0x36 LedgerBatch since 6 {
        /// The client session that sent the request.
        session: SessionId,
        /// The sequence number of the client's message.
        client_seq: u32,
        /// A correlation id chosen by the client and echoed in the batch's events.
        token: u64,
    }
    /// Enters, changes or cancels quotes. The entries are [attached](crate::quotes::QuoteEntry).
    0x37 MassQuote since 6 {
        /// The client session that sent the request.
        session: SessionId,
        /// The sequence number of the client's message.
        client_seq: u32,
        /// The request's id, echoed in the response.
        id: ClOrdId,
        /// The account of the quotes.
        account: AccountId,
        /// Sets the participant's market-maker protection.
        protection: Protection,
        /// Whether to enter quotes, cancel them or only configure protection.
        action: QuoteAction,
        /// Self-trade prevention of the quotes.
        self_trade: SelfTrade,
        /// Whether a quote that would trade at once is rejected.
        post_only: PostOnly,
        /// Whether to reset market-maker protection, which clears the fill count and lets the participant
        /// quote again after its quotes were pulled.
        resets_protection: bool,
        /// Whether the client wants a response only if something is rejected.
        is_quiet: bool,
        /// Reserved; written as zero.
        reserved: [u8; 3],
    }
    /// Reloads the [attached](crate::batch::RecalledId) idempotency keys into the engine, which may have
    /// evicted them, so that it can deduplicate the request that follows. Produces no event.
    0x38 RecallIds since 7 {
        /// The session that sent the request to be deduplicated.
        session: SessionId,
    }
    /// Asks for the next slice of the pending mass cancels or settlements. Every gateway sends it when it has handled a slice,
    /// and only the first has an effect.
    0x39 NextSlice since 9 {
        /// The command that produced the previous slice.
        after: Seq,
    }
    /// Defines an instrument.
    0x40 DefineInstrument {
        /// The instrument's definition.
        terms: InstrumentTerms,
    }
    /// Changes the trading phase of an instrument, or of all.
    0x41 SetPhase {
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
    0x42 SetBands {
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
    0x43 SetLead {
        /// The instrument.
        instrument: InstrumentId,
        /// The new lead market maker.
        lead: LeadMarketMaker,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Defines a currency.
    0x44 DefineCurrency {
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
    0x45 DefineParticipant {
        /// The participant's numeric id.
        participant: ParticipantId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// Its name.
        name: ParticipantName,
    }
    /// Defines an account of a participant.
    0x46 DefineAccount {
        /// The account's numeric id.
        account: AccountId,
        /// The owning participant.
        participant: ParticipantId,
    }
    /// Assigns a session to a participant.
    0x47 AssignSession {
        /// The session.
        session: SessionId,
        /// The owning participant.
        participant: ParticipantId,
    }
    /// Deposits or withdraws money.
    0x48 MoveMoney {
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
    0x49 MoveShares {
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
    0x4A SetLimits {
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
    0x4B SetTrading {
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
    0x4C BustTrade {
        /// The trade.
        trade: TradeId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Corrects a trade.
    0x4D CorrectTrade {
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
    0x4E CancelFor {
        /// The session of the order's owner.
        session: SessionId,
        /// Client order id of the order.
        cl_ord_id: ClOrdId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Cancels many orders on behalf of their owners.
    0x4F MassCancelFor {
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
    0x50 EndDay {
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the verification status (KYC) of a participant.
    0x51 SetVerification {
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
    0x52 SetPermission {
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
    0x53 SetDropCopy {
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
    /// Resets both FIX sequence numbers of a session to 1, and logs the client out.
    0x54 ResetSession since 2 {
        /// The session.
        session: SessionId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes the CompID of a session.
    0x55 NameSession since 2 {
        /// The session.
        session: SessionId,
        /// The CompID (FIX 49); empty to remove it.
        comp_id: CompId,
    }
    /// Changes whether an account may send, receive and overdraw.
    0x56 SetAccountStatus since 3 {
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
    /// Raises one of the engines' capacity limits.
    0x57 RaiseLimit since 4 {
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
    /// destination returns any of that money, repeating the command sends it again.
    0x58 MoveAccount since 5 {
        /// The account.
        account: AccountId,
        /// The local transit account that represents the destination cluster.
        via: AccountName,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Sets an instrument's reference price, until the next trade. The event is a `BandsChanged`.
    0x5A SetReference since 6 {
        /// The instrument.
        instrument: InstrumentId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The price, a multiple of the tick.
        price: Price,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Sets a participant's ledger privileges, such as granting credit or debiting others' accounts. Produces
    /// a `VerificationChanged`.
    0x5B SetLedgerRights since 6 {
        /// The participant.
        participant: ParticipantId,
        /// The complete new set of rights.
        rights: LedgerRights,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Creates an API key with the next free id. Produces a `SessionAssigned`.
    0x5C CreateKey since 6 {
        /// The owning participant.
        participant: ParticipantId,
        /// The key's permissions.
        scopes: Scopes,
        /// Reserved; written as zero.
        reserved: [u8; 3],
        /// When the key expires; 0 if it never does.
        expires: Nanos,
        /// The hash of the key's token, which no other key may ever have used.
        token: TokenHash,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Permanently revokes an API key, leaving its orders open. Produces a `SessionAssigned`.
    0x5D RevokeKey since 6 {
        /// The key.
        key: SessionId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Grants or revokes a session's right to act on behalf of any API key. Produces a `SessionAssigned`.
    0x5E TrustSession since 6 {
        /// The session.
        session: SessionId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The hash of a secret token. The session has this right only if it proves at logon that it knows
        /// the token. [`TokenHash::NONE`] revokes the right.
        token: TokenHash,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Creates a participant with the next free id, its first account and, unless `token` is
    /// [`TokenHash::NONE`], an API key. Account names are unique, so a retry cannot create a duplicate.
    0x70 CreateCustomer since 6 {
        /// The participant's name; may be empty.
        name: ParticipantName,
        /// The account's name.
        account: AccountName,
        /// The participant's KYC status, which determines whether it may trade.
        verification: Verification,
        /// What the key may do.
        scopes: Scopes,
        /// When the key expires; 0 if it never does.
        expires: Nanos,
        /// The hash of the API key's secret token.
        token: TokenHash,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Opens a ledger account on behalf of a participant. Produces an `AccountOpened`.
    0x71 OpenAccountFor since 6 {
        /// The owning participant.
        participant: ParticipantId,
        /// Its name.
        account: AccountName,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Creates a session with the next free id, or updates the logon settings of a session created this way.
    /// The last event produced is a `SessionNamed`.
    0x72 SetSession since 6 {
        /// The owning participant.
        participant: ParticipantId,
        /// Its CompID.
        comp_id: CompId,
        /// The session's FIX version, password hash and default account.
        login: SessionLogin,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes an instrument's market terms, such as tick sizes, lot size or fees. The new values are
    /// [attached](crate::market). The last event produced is a `BandsChanged`.
    0x73 SetMarket since 6 {
        /// The instrument.
        instrument: InstrumentId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Sets the fee tier that applies to a participant's new orders in all instruments. Produces a
    /// `VerificationChanged`.
    0x74 SetFeeTier since 6 {
        /// The participant.
        participant: ParticipantId,
        /// The tier.
        tier: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Replaces one customer's quotas and self-trade setting, or the defaults for all customers.
    0x77 SetCustomerTerms since 7 {
        /// The customer; 0 for the defaults.
        participant: ParticipantId,
        /// The new quotas and self-trade setting.
        terms: CustomerTerms,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Replaces the default risk limits, which apply to customer accounts without limits of their own.
    0x78 SetCustomerLimits since 7 {
        /// The instrument, or [`InstrumentId::ALL`] to cover every instrument without specific defaults.
        instrument: InstrumentId,
        /// The limits.
        limits: RiskLimits,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Lets an operator void a hold that a customer placed. Produces a `HoldResolved`, followed by the event
    /// that confirms this command.
    0x79 VoidHold since 8 {
        /// The customer's account in which the money is reserved.
        account: AccountName,
        /// The customer's id of the hold.
        hold: ClOrdId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Sets the [age](wire::FrameHeader::age) above which a new order, or a replace that adds risk, is
    /// rejected. Only the sequencer issues this command, from its configuration. Produces no event.
    0x7A SetMaxOrderAge since 10 {
        /// The limit.
        limit: Nanos,
    }
    /// Lists a [contract](crate::contracts) under an id that the engine chooses. Its description is attached, and so may be
    /// a tick table, a fee schedule and a minimum value. Produces an `InstrumentDefined` and a `ContractChanged`.
    ///
    /// The last event of each command about a contract confirms the command.
    0x7B ListContract since 10 {
        /// Its symbol.
        symbol: Symbol,
        /// The currency in which it is paid.
        currency: CurrencyId,
        /// The number of decimal places in a price.
        price_decimals: u8,
        /// The number of decimal places in a quantity.
        quantity_decimals: u8,
        /// The smallest price step.
        tick: Price,
        /// Quantities are multiples of this.
        lot: Qty,
        /// The highest final price.
        cap: Price,
        /// When trading stops.
        expiry: Nanos,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Changes when trading in a contract stops.
    0x7C EndContract since 10 {
        /// The contract.
        instrument: InstrumentId,
        /// When trading is to stop. A future time replaces the contract's expiry. Any earlier time, including 0,
        /// stops trading immediately.
        at: Nanos,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Announces the final price of a contract that has ended. Its positions are paid after its
    /// [waiting time](crate::contracts::QuestionTerms::wait). A repetition with the same price succeeds and changes nothing.
    0x7D SettleContract since 10 {
        /// The contract.
        instrument: InstrumentId,
        /// The final price, from 0 to the cap. It need not be a multiple of the tick.
        price: Price,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Uploads a part of a [draft](crate::drafts), which is attached.
    0x6C AddToDraft since 11 {
        /// The draft.
        draft: DraftId,
        /// The place of the part in it.
        offset: u32,
        /// The kind of the draft's commands, which decides who may upload it.
        purpose: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Executes all commands of a [draft](crate::drafts), or none. They list contracts, settle them, or clarify one.
    0x6D ExecuteDraft since 11 {
        /// The draft.
        draft: DraftId,
        /// The kind of its commands.
        purpose: u8,
        /// 1 if they may set fees, which needs the permission for money.
        has_fees: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Withdraws an announced result before it pays, with those of the other outcomes of its event.
    0x6E StopResult since 11 {
        /// The contract.
        instrument: InstrumentId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Adds a [clarification](crate::contracts::Text::Clarification), which is attached, to the rules of a contract that
    /// has not been paid. Produces a `ContractChanged` with that text.
    0x6F Clarify since 11 {
        /// The contract.
        instrument: InstrumentId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Closes the [books](crate::books) up to a past instant.
    0x69 CloseBooks since 11 {
        /// The first instant that stays open.
        before: Nanos,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Opens a closed period of the [books](crate::books) again, with all that follow it.
    0x6A ReopenBooks since 11 {
        /// The first instant that is open afterwards.
        from: Nanos,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
    /// Sets the time zone of the [books](crate::books). The engine only stores it, and no instant changes.
    0x6B SetBooksZone since 11 {
        /// The zone.
        zone: ZoneName,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }
}
