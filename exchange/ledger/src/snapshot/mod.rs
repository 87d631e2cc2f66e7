//! The ledger's part of a snapshot. Two ledgers with the same state write the same bytes, whatever their memory
//! layout and capacity.
//!
//! The part is not contiguous, because each version of the snapshot has appended sections to the previous one.
//! The caller therefore writes and reads one [`Section`] at a time, between its own.

mod accounts;
mod customers;
mod settings;
mod transfers;

use crate::Ledger;
use collections::records;
use collections::sections::SectionError;
use exchange_messages::{AccountId, CurrencyId, Money};
use std::io::{self, Read, Write};

records! {
    CashRecord { account: AccountId, currency: CurrencyId, available: Money, withheld: Money, }
}

/// A contiguous piece of the ledger's snapshot. Sections refer to earlier ones, so they must be read in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Section {
    /// Currencies, participants, and configured accounts with their balances. Since version 1.
    Accounts,
    /// The rows of all holdings. Since version 1.
    Holdings,
    /// Participants' verification and accounts' permissions. Since version 3.
    Permissions,
    /// Opened accounts with their balances, idempotency keys and holds. Since version 8.
    Transfers,
    /// Cross-cluster transfers in flight. Since version 9.
    SentMoney,
    /// Accounts that have moved to other clusters. Since version 10.
    MovedAccounts,
    /// Participants that have stopped themselves. Since version 11.
    KillSwitches,
    /// Bounds, rights, links and long strings. Since version 11.
    Settings,
    /// Participants' fee tiers, and the risk limits of opened accounts. Since version 11.
    TiersAndRights,
    /// Customers with their terms, and name prefixes. Since version 12.
    Customers,
    /// The order of batches, and debts. Since version 12.
    BatchesAndDebts,
    /// Contracts and their positions. Since version 14.
    Contracts,
}

impl Ledger {
    /// Writes one section.
    pub fn write(&self, section: Section, to: &mut dyn Write) -> io::Result<()> {
        match section {
            Section::Accounts => self.write_accounts(to),
            Section::Holdings => self.write_holdings(to),
            Section::Permissions => self.write_permissions(to),
            Section::Transfers => self.write_transfers(to),
            Section::SentMoney => self.write_sent_money(to),
            Section::MovedAccounts => self.write_moved_accounts(to),
            Section::KillSwitches => self.write_kill_switches(to),
            Section::Settings => self.write_settings(to),
            Section::TiersAndRights => self.write_tiers(to),
            Section::Customers => self.write_customers(to),
            Section::BatchesAndDebts => self.write_batches_and_debts(to),
            Section::Contracts => self.write_contracts(to),
        }
    }

    /// Reads one section into a new ledger that has the snapshot's rules and seed. Call
    /// [`Ledger::finish_restoring`] after the last section.
    pub fn read(&mut self, section: Section, from: &mut dyn Read) -> Result<(), SectionError> {
        match section {
            Section::Accounts => self.read_accounts(from),
            Section::Holdings => self.read_holdings(from),
            Section::Permissions => self.read_permissions(from),
            Section::Transfers => self.read_transfers(from),
            Section::SentMoney => self.read_sent_money(from),
            Section::MovedAccounts => self.read_moved_accounts(from),
            Section::KillSwitches => self.read_kill_switches(from),
            Section::Settings => self.read_settings(from),
            Section::TiersAndRights => self.read_tiers(from),
            Section::Customers => self.read_customers(from),
            Section::BatchesAndDebts => self.read_batches_and_debts(from),
            Section::Contracts => self.read_contracts(from),
        }
    }

    /// Rebuilds the state that snapshots do not store.
    pub fn finish_restoring(&mut self) {
        self.accounts.count_holdings();
    }
}
