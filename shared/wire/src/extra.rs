//! Commands added in rules version 6 and later.
//!
//! [`Command`] and [`CommandKind`] are exhaustive enums, so a new variant would break downstream code that
//! matches on them. New kinds go into this table instead, and [`Frame::command`](crate::Frame::command)
//! reports them as unknown. [`AnyCommand`] decodes both tables.

use crate::bodies::bodies;
use crate::operators::OperatorAction;
#[cfg(feature = "exchange")]
use crate::{
    AccountId, AccountName, ClOrdId, CompId, CurrencyId, InstrumentId, ParticipantId, ParticipantName, Price,
    Qty, SessionId, Symbol,
    batch::LedgerRights,
    customers::{CustomerTerms, SessionLogin},
    keys::{Scopes, TokenHash},
    quotes::{Protection, QuoteAction},
    terms::{PostOnly, RiskLimits, SelfTrade, Verification},
};
use crate::{Command, CommandKind, FrameError, Nanos, Rules};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The fixed-layout body of an [`ExtraCommand`].
pub trait ExtraCommandBody: IntoBytes + Immutable {
    /// The kind byte that identifies this body type on the wire.
    const KIND: ExtraCommandKind;
}

bodies! {
    /// The kind byte of an [`ExtraCommand`]. Gateways and operators use the same ranges as in
    /// [`CommandKind`].
    #[non_exhaustive]
    kinds ExtraCommandKind;
    /// A zero-copy view of a command added in rules version 6 or later.
    #[non_exhaustive]
    views ExtraCommand;
    carried by ExtraCommandBody;

    /// A batch of [attached](crate::batch::Operations) ledger operations. Each operation gets its own
    /// response.
    0x36 LedgerBatch for "exchange" {
        /// The client session that sent the request.
        session: SessionId,
        /// The sequence number of the client's message.
        client_seq: u32,
        /// A correlation id chosen by the client and echoed in the batch's events.
        token: u64,
    }

    /// Enters, changes or cancels quotes. The entries are [attached](crate::quotes::QuoteEntry).
    0x37 MassQuote for "exchange" {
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
    /// evicted them, so that it can deduplicate the request that follows. Produces no event. Since rules
    /// version 7.
    0x38 RecallIds for "exchange" {
        /// The session that sent the request to be deduplicated.
        session: SessionId,
    }

    /// Asks for the next slice of the pending mass cancels or settlements. Every gateway sends it when it has handled a slice,
    /// and only the first has an effect. Since rules version 9.
    0x39 NextSlice for "exchange" {
        /// The command that produced the previous slice.
        after: crate::Seq,
    }

    /// Rewinds log time to the current time after a faulty clock pushed it into the future. This is the only
    /// frame whose timestamp may precede the previous frame's. Produces no event.
    0x59 ResetTime {
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Sets an instrument's reference price, until the next trade. The event is a `BandsChanged`.
    0x5A SetReference for "exchange" {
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
    0x5B SetLedgerRights for "exchange" {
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
    0x5C CreateKey for "exchange" {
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
    0x5D RevokeKey for "exchange" {
        /// The key.
        key: SessionId,
        /// Reserved; written as zero.
        reserved: [u8; 4],
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Grants or revokes a session's right to act on behalf of any API key. Produces a `SessionAssigned`.
    0x5E TrustSession for "exchange" {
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
    0x70 CreateCustomer for "exchange" {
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
    0x71 OpenAccountFor for "exchange" {
        /// The owning participant.
        participant: ParticipantId,
        /// Its name.
        account: AccountName,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Creates a session with the next free id, or updates the logon settings of a session created this way.
    /// The last event produced is a `SessionNamed`.
    0x72 SetSession for "exchange" {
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
    0x73 SetMarket for "exchange" {
        /// The instrument.
        instrument: InstrumentId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Sets the fee tier that applies to a participant's new orders in all instruments. Produces a
    /// `VerificationChanged`.
    0x74 SetFeeTier for "exchange" {
        /// The participant.
        participant: ParticipantId,
        /// The tier.
        tier: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Records in the log an operator's signed instruction (attached) that needs a second operator's
    /// approval. Once approved, the command in the instruction is logged with an
    /// [`Approval`](crate::operators::Approval).
    ///
    /// This command and the later ones in this table need at least rules version 7. Their events carry a
    /// copy of the command in an `Executed` attachment.
    0x75 Propose {
        /// The id of the instruction.
        id: u64,
        /// When the proposal expires.
        until: Nanos,
        /// The kind byte of the proposed command.
        proposed: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Withdraws a proposal: its command is rejected if it is approved later.
    0x76 WithdrawProposal {
        /// The id of the instruction.
        id: u64,
        /// The kind byte of the proposed command, which determines who may withdraw the proposal.
        proposed: u8,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Replaces one customer's quotas and self-trade setting, or the defaults for all customers.
    0x77 SetCustomerTerms for "exchange" {
        /// The customer; 0 for the defaults.
        participant: ParticipantId,
        /// The new quotas and self-trade setting.
        terms: CustomerTerms,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Replaces the default risk limits, which apply to customer accounts without limits of their own.
    0x78 SetCustomerLimits for "exchange" {
        /// The instrument, or [`InstrumentId::ALL`] to cover every instrument without specific defaults.
        instrument: InstrumentId,
        /// The limits.
        limits: RiskLimits,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Lets an operator void a hold that a customer placed. Produces a `HoldResolved`, followed by the event
    /// that confirms this command.
    ///
    /// This command and the later ones in this table exist since rules version 8.
    0x79 VoidHold for "exchange" {
        /// The customer's account in which the money is reserved.
        account: AccountName,
        /// The customer's id of the hold.
        hold: ClOrdId,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Sets the [age](crate::FrameHeader::age) above which a new order, or a replace that adds risk, is
    /// rejected. Only the sequencer issues this command, from its configuration. Produces no event. Since
    /// rules version 10.
    0x7A SetMaxOrderAge for "exchange" {
        /// The limit.
        limit: Nanos,
    }

    /// Lists a [contract](crate::contracts) under an id that the engine chooses. Its description is attached, and so may be
    /// a tick table, a fee schedule and a minimum value. Produces an `InstrumentDefined` and a `ContractChanged`.
    ///
    /// This command and the next two exist since rules version 10. Their last event confirms the command.
    0x7B ListContract for "exchange" {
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
    0x7C EndContract for "exchange" {
        /// The contract.
        instrument: InstrumentId,
        /// When trading is to stop. A future time replaces the contract's expiry. Any earlier time, including 0,
        /// stops trading immediately.
        at: Nanos,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Names the final price of a contract that has ended, and begins to pay its positions. A repetition with the same
    /// price succeeds and changes nothing.
    0x7D SettleContract for "exchange" {
        /// The contract.
        instrument: InstrumentId,
        /// The final price, from 0 to the cap. It need not be a multiple of the tick.
        price: Price,
        /// The operator who issued the command, and the reason they gave.
        act: OperatorAction,
    }

    /// Adds to the audit trail an operator's instruction that the supervisors carried out without the engine,
    /// such as draining a node. Only supervisors issue this command, and it changes no state. Since rules
    /// version 8.
    0x7F AuditNote {
        /// What the operator requested.
        request: crate::operators::ClusterRequest,
        /// What `request` applies to, as text: the node's name, the sequence number of the quarantined
        /// command, or the last epoch before a recovery. For a changed operator, it is the name, a blank, and
        /// the permissions as a decimal number with one bit for each.
        subject: crate::ReasonText,
        /// When the supervisors accepted the instruction. This can be well before the frame's timestamp,
        /// because the note cannot be logged while there is no leading sequencer.
        accepted: Nanos,
        /// The operator who issued the instruction, and the reason they gave.
        act: OperatorAction,
    }
}

/// The kind byte of the first operator command of rules version 8.
const FIRST_OF_RULES_8: u8 = 0x79;

impl ExtraCommandKind {
    /// Whether a gateway may send this command.
    #[must_use]
    pub const fn from_gateway(self) -> bool {
        (self as u8) < 0x40
    }

    /// Whether operators issue this command, or supervisors on their behalf.
    #[must_use]
    pub const fn from_operator(self) -> bool {
        #[cfg(feature = "exchange")]
        if matches!(self, Self::SetMaxOrderAge) {
            return false;
        }
        !self.from_gateway()
    }
}

/// A command from any rules version: either a [`Command`] or an [`ExtraCommand`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnyCommand<'a> {
    /// A command from rules versions 1 to 5.
    Base(Command<'a>),
    /// A command added in rules version 6 or later.
    Extra(ExtraCommand<'a>),
}

impl<'a> AnyCommand<'a> {
    /// Reads the body of a command of this kind in place.
    pub fn read(kind: u8, body: &'a [u8]) -> Result<Self, FrameError> {
        match CommandKind::of(kind) {
            Some(_) => Command::read(kind, body).map(Self::Base),
            None => ExtraCommand::read(kind, body).map(Self::Extra),
        }
    }

    /// The rules version that introduced this command.
    #[must_use]
    pub const fn since(&self) -> Rules {
        match self {
            Self::Base(command) => command.kind().since(),
            #[cfg(feature = "exchange")]
            Self::Extra(ExtraCommand::RecallIds(_)) => Rules(7),
            #[cfg(feature = "exchange")]
            Self::Extra(ExtraCommand::NextSlice(_)) => Rules(9),
            #[cfg(feature = "exchange")]
            Self::Extra(
                ExtraCommand::SetMaxOrderAge(_)
                | ExtraCommand::ListContract(_)
                | ExtraCommand::EndContract(_)
                | ExtraCommand::SettleContract(_),
            ) => Rules(10),
            Self::Extra(ExtraCommand::AuditNote(note))
                if note.request as u8 >= crate::operators::ClusterRequest::SetOperator as u8 =>
            {
                Rules(9)
            }
            Self::Extra(command) if command.kind() as u8 >= FIRST_OF_RULES_8 => Rules(8),
            Self::Extra(command) if command.kind() as u8 >= ExtraCommandKind::Propose as u8 => Rules(7),
            Self::Extra(_) => Rules(6),
        }
    }

    /// Whether an operator may issue this command.
    #[must_use]
    pub const fn from_operator(&self) -> bool {
        match self {
            Self::Base(command) => command.kind().from_operator(),
            Self::Extra(_) => self.act().is_some(),
        }
    }

    /// Whether a gateway may send this command.
    #[must_use]
    pub const fn from_gateway(&self) -> bool {
        match self {
            Self::Base(command) => command.kind().from_gateway(),
            Self::Extra(command) => command.kind().from_gateway(),
        }
    }

    /// The operator and the reason, if the command has them.
    #[must_use]
    pub const fn act(&self) -> Option<OperatorAction> {
        match self {
            Self::Base(command) => command.act(),
            Self::Extra(ExtraCommand::ResetTime(body)) => Some(body.act),
            Self::Extra(ExtraCommand::AuditNote(body)) => Some(body.act),
            Self::Extra(ExtraCommand::Propose(body)) => Some(body.act),
            Self::Extra(ExtraCommand::WithdrawProposal(body)) => Some(body.act),
            #[cfg(feature = "exchange")]
            Self::Extra(
                ExtraCommand::SetReference(SetReference { act, .. })
                | ExtraCommand::SetLedgerRights(SetLedgerRights { act, .. })
                | ExtraCommand::CreateKey(CreateKey { act, .. })
                | ExtraCommand::RevokeKey(RevokeKey { act, .. })
                | ExtraCommand::TrustSession(TrustSession { act, .. })
                | ExtraCommand::CreateCustomer(CreateCustomer { act, .. })
                | ExtraCommand::OpenAccountFor(OpenAccountFor { act, .. })
                | ExtraCommand::SetSession(SetSession { act, .. })
                | ExtraCommand::SetMarket(SetMarket { act, .. })
                | ExtraCommand::SetFeeTier(SetFeeTier { act, .. })
                | ExtraCommand::SetCustomerTerms(SetCustomerTerms { act, .. })
                | ExtraCommand::SetCustomerLimits(SetCustomerLimits { act, .. })
                | ExtraCommand::VoidHold(VoidHold { act, .. })
                | ExtraCommand::ListContract(ListContract { act, .. })
                | ExtraCommand::EndContract(EndContract { act, .. })
                | ExtraCommand::SettleContract(SettleContract { act, .. }),
            ) => Some(*act),
            #[cfg(feature = "exchange")]
            Self::Extra(
                ExtraCommand::LedgerBatch(_)
                | ExtraCommand::MassQuote(_)
                | ExtraCommand::RecallIds(_)
                | ExtraCommand::NextSlice(_)
                | ExtraCommand::SetMaxOrderAge(_),
            ) => None,
        }
    }

    /// The name of the command's kind, such as `NewOrder`.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Base(command) => format!("{:?}", command.kind()),
            Self::Extra(command) => format!("{:?}", command.kind()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_kind_is_in_both_tables() {
        for kind in ExtraCommandKind::ALL {
            assert_eq!(CommandKind::of(*kind as u8), None);
        }
    }

    #[test]
    fn the_released_reader_reports_a_later_kind_as_unknown() {
        let (kind, body) = (ExtraCommandKind::ResetTime as u8, ResetTime { act: OperatorAction::default() });
        assert_eq!(Command::read(kind, body.as_bytes()), Err(FrameError::UnknownKind { kind }));
        assert_eq!(
            AnyCommand::read(kind, body.as_bytes()),
            Ok(AnyCommand::Extra(ExtraCommand::ResetTime(&body)))
        );
    }
}
