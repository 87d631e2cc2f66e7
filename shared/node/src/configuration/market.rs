//! Currencies, participants, accounts and sessions, as a new exchange begins with them.

use super::Configuration;
use ::calendar::SessionSchedule;
use wire::terms::{CancelOnDisconnect, MassScope, Permission, RiskLimits};
use wire::{
    AccountId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, ParticipantName, Qty, SessionId,
};

/// One currency.
#[derive(Clone, Copy, Debug)]
pub struct CurrencyEntry {
    /// Its number, unique, not 0.
    pub id: CurrencyId,
    /// Its code, unique.
    pub code: CurrencyCode,
    /// Its decimals.
    pub decimals: u8,
}

/// One participant.
#[derive(Clone, Copy, Debug)]
pub struct ParticipantEntry {
    /// Its number, unique, not 0.
    pub id: ParticipantId,
    /// Its name, unique.
    pub name: ParticipantName,
    /// Whether it is verified and can trade from the beginning.
    pub verified: bool,
}

/// One account.
#[derive(Clone, Debug)]
pub struct AccountEntry {
    /// Its number, unique, not 0.
    pub id: AccountId,
    /// Its owner.
    pub participant: ParticipantId,
    /// The money that it begins with.
    pub money: Vec<MoneyDeposit>,
    /// The shares that it begins with.
    pub shares: Vec<ShareDeposit>,
    /// The limits that it begins with.
    pub limits: Vec<LimitsEntry>,
    /// Restrictions that it begins with.
    pub permissions: Vec<PermissionEntry>,
}

/// Money that an account begins with.
#[derive(Clone, Copy, Debug)]
pub struct MoneyDeposit {
    /// The currency.
    pub currency: CurrencyId,
    /// The amount, above zero.
    pub amount: Money,
}

/// Shares that an account begins with.
#[derive(Clone, Copy, Debug)]
pub struct ShareDeposit {
    /// The instrument.
    pub instrument: InstrumentId,
    /// The number of shares, above zero.
    pub qty: Qty,
}

/// Limits that an account begins with.
#[derive(Clone, Copy, Debug)]
pub struct LimitsEntry {
    /// The instrument; [`InstrumentId::ALL`] for each that has no limits of its own.
    pub instrument: InstrumentId,
    /// The limits.
    pub limits: RiskLimits,
}

/// A permission that an account begins with.
#[derive(Clone, Copy, Debug)]
pub struct PermissionEntry {
    /// The instrument; [`InstrumentId::ALL`] for each that has no permission of its own.
    pub instrument: InstrumentId,
    /// What the account may do there.
    pub permission: Permission,
}

/// One session that may log on.
#[derive(Clone, Debug)]
pub struct SessionEntry {
    /// Its number, unique, not 0.
    pub id: SessionId,
    /// The client's CompID: SenderCompID (49) of what it sends.
    pub comp_id: String,
    /// Its version of FIX.
    pub version: fix_dictionary::Version,
    /// Its participant; 0 for none.
    pub participant: ParticipantId,
    /// Its limits at a gateway.
    pub limits: SessionLimits,
    /// Whether its orders are cancelled when its client is gone. The client's Logon can say otherwise.
    pub cancel: CancelOnDisconnect,
    /// Whose execution reports are copied to it from the beginning. A session with copies cannot trade.
    pub copies: Vec<DropCopyEntry>,
    /// When its client may be logged on, and when its sequence numbers are reset.
    pub schedule: SessionSchedule,
}

/// Whose execution reports are copied.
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
    /// Application messages a second. Beyond it, everything but cancels is refused. The messages of one
    /// second may arrive at once.
    pub rate: u32,
    /// Messages of any type a second. Beyond it, the session is logged out. Bytes that are no message count
    /// too.
    pub hard_rate: u32,
    /// Unanswered requests. Beyond it, new orders are refused.
    pub in_flight: u32,
}

impl Configuration {
    /// The account for a session's orders that name none: the one of its participant with the lowest id.
    #[must_use]
    pub fn account_of(&self, session: &SessionEntry) -> Option<AccountId> {
        let theirs = self.accounts.iter().filter(|account| account.participant == session.participant);
        theirs.map(|account| account.id).min()
    }
}
