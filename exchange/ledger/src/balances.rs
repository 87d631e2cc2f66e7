//! Looks up configured and opened accounts by name or id, and executes deposits, withdrawals and fee
//! adjustments.

use super::FIRST_ACCOUNT;
use crate::Ledger;
use crate::accounts::{Cash, Currency};
use crate::limits::MAX_MONEY;
use exchange_messages::event::RejectReason;
use exchange_messages::{AccountId, AccountName, CurrencyId};
use zerocopy::IntoBytes;

/// Parses an all-digit name as an account id. Returns `None` for any other name.
#[inline]
pub(super) fn account_number(name: &AccountName) -> Option<AccountId> {
    // Check the first byte before parsing, because most names do not start with a digit.
    if IntoBytes::as_bytes(name)[0].is_ascii_digit() { parse_number(name.as_bytes()) } else { None }
}

#[inline]
fn parse_number(text: &[u8]) -> Option<AccountId> {
    if !text.iter().all(u8::is_ascii_digit) {
        return None;
    }
    // Clamp oversized numbers to `u32::MAX`, which matches no account.
    let number = text.iter().fold(0_u64, |sum, digit| {
        sum.saturating_mul(10).saturating_add(u64::from(digit - b'0')).min(u64::from(u32::MAX))
    });
    u32::try_from(number).ok().map(AccountId)
}

impl Ledger {
    /// Finds an account by name. An all-digit name is the id of a configured account.
    #[inline]
    pub fn find_account(&self, name: &AccountName) -> Option<AccountId> {
        match account_number(name) {
            Some(number) => self.accounts.account(number).map(|_| number),
            None => self.find_opened(name),
        }
    }

    /// The number of open holds that would credit this account, which must exist.
    #[inline]
    pub(super) fn incoming_holds(&mut self, account: AccountId) -> &mut u32 {
        if account >= FIRST_ACCOUNT {
            self.accounts.opened.incoming(account)
        } else {
            self.accounts.incoming(account)
        }
    }

    /// Iterates over all balances: accounts from the configuration have one in every currency, and accounts
    /// opened by a ledger request have one in each currency that they have used.
    pub fn all_balances(&self) -> impl Iterator<Item = (AccountId, CurrencyId, Cash)> + Clone {
        self.accounts.cash_balances().chain(self.accounts.opened.all_balances())
    }

    /// Deposits a positive amount or withdraws a negative one, and returns the new balance. The account and
    /// currency must exist. If `is_fees`, the counterparty is the house account `fees` instead of the outside
    /// world.
    pub(crate) fn move_money_of(
        &mut self,
        account: AccountId,
        currency: CurrencyId,
        amount: i128,
        is_fees: bool,
    ) -> Result<Cash, RejectReason> {
        let available = self.accounts.cash(account, currency).available.0;
        let lacks_place = self.accounts.opened.lacks_place(account, currency);
        let found = self.accounts.currencies[usize::from(currency.0)].as_mut();
        let Currency { moved, collected, .. } = found.ok_or(RejectReason::UnknownCurrency)?;
        if is_fees && amount > collected.0.max(0) {
            return Err(RejectReason::InsufficientFunds);
        }
        if !is_fees && amount > MAX_MONEY.0 - moved.0 {
            return Err(RejectReason::OutOfRange);
        }
        if amount < 0 && available < -amount {
            return Err(RejectReason::InsufficientFunds);
        }
        if lacks_place {
            return Err(RejectReason::BookFull);
        }
        if is_fees {
            collected.0 -= amount;
        } else {
            moved.0 += amount;
        }
        let cash = self.accounts.cash_mut(account, currency);
        cash.available.0 += amount;
        Ok(*cash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_name_of_digits_is_a_number() {
        let number =
            |text: &str| account_number(&AccountName::new(text.as_bytes()).expect("short")).map(|id| id.0);
        assert_eq!(["7", "007", "4095"].map(number), [Some(7), Some(7), Some(4095)]);
        assert_eq!(["7a", "a7", " 7", "-7", "alice"].map(number), [None; 5]);
        assert_eq!(number("99999999999999999999"), Some(u32::MAX), "no account has it");
        assert_eq!(account_number(&AccountName::default()), None);
    }
}
