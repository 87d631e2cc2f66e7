//! Read access to opened accounts and holds.

use crate::Ledger;
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use wire::Nanos;

/// An open hold: money reserved for a pending transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct HoldView {
    /// The participant that placed the hold.
    pub participant: ParticipantId,
    /// The id of the request that placed the hold.
    pub id: ClOrdId,
    /// The account that pays.
    pub debit: AccountId,
    /// The account that receives.
    pub credit: AccountId,
    /// The currency.
    pub currency: CurrencyId,
    /// The reserved amount.
    pub amount: Money,
    /// When it expires; 0 for never.
    pub expires: Nanos,
}

impl Ledger {
    /// For an account that has moved to another cluster, the transit account through which its money is
    /// forwarded there. `None` if it has not moved.
    #[must_use]
    pub fn moved_to(&self, account: AccountId) -> Option<AccountId> {
        self.moved.get(&account).copied()
    }

    /// The name of an account of the ledger.
    #[must_use]
    pub fn account_name(&self, account: AccountId) -> Option<AccountName> {
        self.accounts.opened.name(account)
    }

    /// The full string of an account name, even if it is too long for its 20-byte key.
    #[must_use]
    pub fn account_string(&self, name: AccountName) -> exchange_messages::strings::IdString<'_> {
        use exchange_messages::strings::IdString;
        let kept = self.strings.kept.get(&crate::strings::of_account(name));
        kept.map_or_else(|| IdString::Key(name.text()), |string| IdString::Attached(string))
    }

    /// The accounts that clients have opened, with their names and participants, by number.
    pub fn opened_accounts(&self) -> impl Iterator<Item = (AccountId, AccountName, ParticipantId)> {
        self.accounts.opened.iter().map(|(account, name, terms)| (account, name, terms.participant))
    }

    /// The open holds, in no particular order.
    pub fn holds(&self) -> impl Iterator<Item = HoldView> {
        self.holds.iter().map(|hold| HoldView {
            participant: hold.participant,
            id: hold.id,
            debit: hold.debit,
            credit: hold.credit,
            currency: hold.currency,
            amount: hold.amount,
            expires: self.holds.expires(hold),
        })
    }

    /// An account's status and overdraft setting; `None` if it does not exist.
    #[must_use]
    pub fn account_status(&self, account: AccountId) -> Option<(AccountStatus, Overdraft)> {
        self.accounts.terms(account).map(|terms| (terms.status, terms.overdraft))
    }

    /// The owner of a configured or opened account.
    pub fn owner(&self, account: AccountId) -> Option<ParticipantId> {
        self.accounts.terms(account).map(|terms| terms.participant)
    }

    /// The full strings of the account names and of open holds' ids that do not fit in 20 bytes.
    pub fn long_strings(&self) -> impl Iterator<Item = &str> {
        self.strings.kept.values().map(|string| &**string)
    }

    /// The number of account slots in use; see [`crate::Capacity::account_slots`].
    pub fn used_account_slots(&self) -> u32 {
        self.accounts.opened.places().total()
    }

    /// The number of open holds.
    pub fn open_holds(&self) -> u32 {
        self.holds.shares().total()
    }

    /// Whether [`Ledger::expire_holds`] has work at the time `now`.
    #[inline(always)]
    pub fn has_expired_holds(&self, now: Nanos) -> bool {
        self.holds.due(now).is_some()
    }
}
