//! The commands of rules 6 and later.
//!
//! [`Command`] and [`CommandKind`] are exhaustive, so a new variant would break programs that match them. New kinds go into this
//! table instead, and [`Frame::command`](crate::Frame::command) reports them as unknown. [`AnyCommand`] reads both tables.

use crate::bodies::bodies;
use crate::operators::OperatorAction;
#[cfg(feature = "exchange")]
use crate::{
    AccountId, AccountName, ClOrdId, CompId, InstrumentId, ParticipantId, ParticipantName, Price, SessionId,
    batch::LedgerRights,
    customers::{CustomerTerms, SessionLogin},
    keys::{Scopes, TokenHash},
    quotes::{Protection, QuoteAction},
    terms::{PostOnly, RiskLimits, SelfTrade, Verification},
};
use crate::{Command, CommandKind, FrameError, Nanos, Rules};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// A fixed-layout body of this table.
pub trait ExtraCommandBody: IntoBytes + Immutable {
    /// Its kind byte.
    const KIND: ExtraCommandKind;
}

bodies! {
    /// The kind byte of these commands. The ranges are those of [`CommandKind`].
    #[non_exhaustive]
    kinds ExtraCommandKind;
    /// One of these commands, read in place.
    #[non_exhaustive]
    views ExtraCommand;
    carried by ExtraCommandBody;

    /// Operations on the ledger, which are [attached](crate::batch::Operations). Each is answered like a request of its own.
    0x36 LedgerBatch for "exchange" {
        /// The session that sends it.
        session: SessionId,
        /// The client's message number.
        client_seq: u32,
        /// A number of the client's choice, which comes back in the events.
        token: u64,
    }

    /// Enters, changes or cancels quotes. The entries are [attached](crate::quotes::QuoteEntry).
    0x37 MassQuote for "exchange" {
        /// The session that sends it.
        session: SessionId,
        /// The client's message number.
        client_seq: u32,
        /// Comes back in the answer.
        id: ClOrdId,
        /// The account of the quotes.
        account: AccountId,
        /// Sets the participant's protection.
        protection: Protection,
        /// What it does.
        action: QuoteAction,
        /// Self-trade prevention of the quotes.
        self_trade: SelfTrade,
        /// Whether a quote that would trade at once is rejected.
        post_only: PostOnly,
        /// The participant may quote again after its quotes were pulled, and its fills are counted from 0.
        resets_protection: bool,
        /// The client wants an answer only if something is rejected.
        is_quiet: bool,
        /// Zero.
        reserved: [u8; 3],
    }

    /// Has the engine remember the [attached](crate::batch::RecalledId) ids again, for the request that follows. It causes no event.
    /// Rules 7.
    0x38 RecallIds for "exchange" {
        /// The session of that request.
        session: SessionId,
    }

    /// Takes the time of the log back to the present, after a wrong clock has taken it ahead. It is the only frame whose time stamp
    /// can be before that of the previous one. It causes no event.
    0x59 ResetTime {
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Sets an instrument's reference price, until the next trade. The event is a `BandsChanged`.
    0x5A SetReference for "exchange" {
        /// The instrument.
        instrument: InstrumentId,
        /// Zero.
        reserved: [u8; 4],
        /// The price, a multiple of the tick.
        price: Price,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Sets what a participant may do in the ledger beyond its own money. The event is a `VerificationChanged`.
    0x5B SetLedgerRights for "exchange" {
        /// The participant.
        participant: ParticipantId,
        /// All its rights.
        rights: LedgerRights,
        /// Zero.
        reserved: [u8; 3],
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Creates an API key with the next free number. The event is a `SessionAssigned`, as for the next two commands.
    0x5C CreateKey for "exchange" {
        /// Its owner.
        participant: ParticipantId,
        /// What it may do.
        scopes: Scopes,
        /// Zero.
        reserved: [u8; 3],
        /// It is valid before this time; 0 for ever.
        expires: Nanos,
        /// Its token, which no other key has or had.
        token: TokenHash,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Revokes an API key for good. Its open orders stay.
    0x5D RevokeKey for "exchange" {
        /// The key.
        key: SessionId,
        /// Zero.
        reserved: [u8; 4],
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Lets a session act for all API keys, or ends that.
    0x5E TrustSession for "exchange" {
        /// The session.
        session: SessionId,
        /// Zero.
        reserved: [u8; 4],
        /// The token that its logon must show; [`TokenHash::NONE`] ends the trust.
        token: TokenHash,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Creates a participant with the next free number, its first account, and an API key unless `token` is [`TokenHash::NONE`]. The
    /// account's name is unique, so a repetition creates nothing.
    0x70 CreateCustomer for "exchange" {
        /// The participant's name; may be empty.
        name: ParticipantName,
        /// The account's name.
        account: AccountName,
        /// Whether it may trade.
        verification: Verification,
        /// What the key may do.
        scopes: Scopes,
        /// The key is valid before this time; 0 for ever.
        expires: Nanos,
        /// The key's token.
        token: TokenHash,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Opens an account of the ledger for a participant. The event is an `AccountOpened`.
    0x71 OpenAccountFor for "exchange" {
        /// Its owner.
        participant: ParticipantId,
        /// Its name.
        account: AccountName,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Creates a session with the next free number, or changes how such a session logs on. The last event is a `SessionNamed`.
    0x72 SetSession for "exchange" {
        /// Its owner.
        participant: ParticipantId,
        /// Its CompID.
        comp_id: CompId,
        /// How it logs on.
        login: SessionLogin,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Sets the [attached](crate::market) terms of an instrument. The last event is a `BandsChanged`.
    0x73 SetMarket for "exchange" {
        /// The instrument.
        instrument: InstrumentId,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Sets the tier of a participant's new orders in every fee schedule. The event is a `VerificationChanged`.
    0x74 SetFeeTier for "exchange" {
        /// The participant.
        participant: ParticipantId,
        /// The tier.
        tier: u8,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// An instruction, which is attached, waits for a second operator. Its command comes with an [`Approval`](crate::operators::Approval)
    /// then. The events of this command and the following ones [hold the command](crate::Event::executed). Rules 7.
    0x75 Propose {
        /// The id of the instruction.
        id: u64,
        /// When it expires.
        until: Nanos,
        /// The kind of its command.
        proposed: u8,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Withdraws a proposal: its command is rejected if it is approved later.
    0x76 WithdrawProposal {
        /// The id of the instruction.
        id: u64,
        /// The kind of its command, which decides who may withdraw it.
        proposed: u8,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Replaces the terms of a customer, or the defaults of all.
    0x77 SetCustomerTerms for "exchange" {
        /// The customer; 0 for the defaults.
        participant: ParticipantId,
        /// Its terms.
        terms: CustomerTerms,
        /// The operator, and the reason.
        act: OperatorAction,
    }

    /// Replaces the risk limits of those accounts of customers that have none of their own.
    0x78 SetCustomerLimits for "exchange" {
        /// The instrument; [`InstrumentId::ALL`] for each one that has no such limits.
        instrument: InstrumentId,
        /// The limits.
        limits: RiskLimits,
        /// The operator, and the reason.
        act: OperatorAction,
    }
}

impl ExtraCommandKind {
    /// Whether a gateway may send it.
    #[must_use]
    pub const fn from_gateway(self) -> bool {
        (self as u8) < 0x40
    }
}

/// A command of either table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnyCommand<'a> {
    /// Of rules 1 to 5.
    Base(Command<'a>),
    /// Of later rules.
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

    /// The first rules under which engines execute it.
    #[must_use]
    pub const fn since(&self) -> Rules {
        match self {
            Self::Base(command) => command.kind().since(),
            #[cfg(feature = "exchange")]
            Self::Extra(ExtraCommand::RecallIds(_)) => Rules(7),
            Self::Extra(command) if command.kind() as u8 >= ExtraCommandKind::Propose as u8 => Rules(7),
            Self::Extra(_) => Rules(6),
        }
    }

    /// Whether an operator may order it.
    #[must_use]
    pub const fn from_operator(&self) -> bool {
        match self {
            Self::Base(command) => command.kind().from_operator(),
            Self::Extra(_) => self.act().is_some(),
        }
    }

    /// Whether a gateway may send it.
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
                | ExtraCommand::SetCustomerLimits(SetCustomerLimits { act, .. }),
            ) => Some(*act),
            #[cfg(feature = "exchange")]
            Self::Extra(
                ExtraCommand::LedgerBatch(_) | ExtraCommand::MassQuote(_) | ExtraCommand::RecallIds(_),
            ) => None,
        }
    }

    /// The name of its kind.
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
