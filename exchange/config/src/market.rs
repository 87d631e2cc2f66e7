//! The initial currencies, participants, accounts and sessions of a new exchange.

use crate::Venue;
use ::calendar::SessionSchedule;
use exchange_messages::terms::{CancelOnDisconnect, MassScope, Permission};
use exchange_messages::{
    AccountId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, ParticipantName, Qty,
};
use wire::SessionId;

/// One currency.
#[derive(Clone, Copy, Debug)]
pub struct CurrencyEntry {
    /// The currency's unique, nonzero id.
    pub id: CurrencyId,
    /// The currency's unique code.
    pub code: CurrencyCode,
    /// The number of decimal places in amounts.
    pub decimals: u8,
}

/// One participant.
#[derive(Clone, Copy, Debug)]
pub struct ParticipantEntry {
    /// The participant's unique, nonzero id.
    pub id: ParticipantId,
    /// The participant's unique name.
    pub name: ParticipantName,
    /// Whether the participant starts out verified and can therefore trade immediately.
    pub verified: bool,
}

/// One account.
#[derive(Clone, Debug)]
pub struct AccountEntry {
    /// The account's unique, nonzero id.
    pub id: AccountId,
    /// The account's owner.
    pub participant: ParticipantId,
    /// The opening cash balances.
    pub money: Vec<MoneyDeposit>,
    /// The opening share positions.
    pub shares: Vec<ShareDeposit>,
    /// The initial risk limits.
    pub limits: Vec<LimitsEntry>,
    /// The initial trading permissions.
    pub permissions: Vec<PermissionEntry>,
}

/// An opening cash balance of an account.
#[derive(Clone, Copy, Debug)]
pub struct MoneyDeposit {
    /// The currency.
    pub currency: CurrencyId,
    /// The amount, above zero.
    pub amount: Money,
}

/// An opening share position of an account.
#[derive(Clone, Copy, Debug)]
pub struct ShareDeposit {
    /// The instrument.
    pub instrument: InstrumentId,
    /// The number of shares, above zero.
    pub qty: Qty,
}

/// The initial risk limits of an account.
#[derive(Clone, Copy, Debug)]
pub struct LimitsEntry {
    /// The instrument, or [`InstrumentId::ALL`] to set the default for instruments without their own limits.
    pub instrument: InstrumentId,
    /// The limits.
    pub limits: crate::NamedLimits,
}

/// An initial trading permission of an account.
#[derive(Clone, Copy, Debug)]
pub struct PermissionEntry {
    /// The instrument, or [`InstrumentId::ALL`] to set the default for instruments without their own
    /// permission.
    pub instrument: InstrumentId,
    /// What the account may do in the instrument.
    pub permission: Permission,
}

/// One session that may log on.
#[derive(Clone, Debug)]
pub struct SessionEntry {
    /// The session's unique, nonzero id.
    pub id: SessionId,
    /// The SenderCompID (49) in the client's messages.
    pub comp_id: String,
    /// The session's FIX version.
    pub version: fix_dictionary::Version,
    /// The participant that owns the session, or 0 for none.
    pub participant: ParticipantId,
    /// The limits that a gateway enforces on the session.
    pub limits: SessionLimits,
    /// The default cancel-on-disconnect policy. The client can override it in its Logon.
    pub cancel: CancelOnDisconnect,
    /// The session's initial drop copy subscriptions. A drop copy session cannot trade.
    pub copies: Vec<DropCopyEntry>,
    /// When the client may be logged on, and when the FIX sequence numbers are reset.
    pub schedule: SessionSchedule,
}

/// A drop copy subscription: the session, account or participant whose execution reports are copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DropCopyEntry {
    /// Whether the subject is a session, an account or a participant.
    pub scope: MassScope,
    /// The id of the subject.
    pub subject: u32,
}

/// The limits of a session at a gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SessionLimits {
    /// The maximum application messages per second, with bursts of up to one second's worth. Above it,
    /// everything but cancels is rejected.
    pub rate: u32,
    /// The maximum messages of any type per second. Above it, the session is logged out. Unparseable bytes
    /// count too.
    pub hard_rate: u32,
    /// The maximum number of requests awaiting a response. Above it, new orders are rejected.
    pub in_flight: u32,
}

impl Venue {
    /// The default account for a session's orders: its participant's account with the lowest id.
    #[must_use]
    pub fn account_of(&self, session: &SessionEntry) -> Option<AccountId> {
        let theirs = self.accounts.iter().filter(|account| account.participant == session.participant);
        theirs.map(|account| account.id).min()
    }
}
