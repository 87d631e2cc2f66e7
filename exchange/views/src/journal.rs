//! The journal: every change of every balance in the order of the log, including house accounts and pools.
//!
//! Past balances of many accounts are the present ones less the entries that count later. That is one sequential read,
//! whose length does not depend on how much older history there is.
//!
//! Entries that count at a value date have a log of their own, so that the others can stay short. The journal begins
//! with rules version 11, because release 0.6.0 cannot read a checkpoint that has these logs.

use crate::history::{History, LogKey, LogView, Record};
use crate::state::ExchangeState;
use crate::wallet::{DetailsLog, DetailsRange};
use exchange_control::period_report::{Basis, Entry, Holder, PeriodSums, Question};
use exchange_control::trial_balance::Asset;
use exchange_messages::{AccountId, ClOrdId, CurrencyId, EventData, ExchangeEvent, InstrumentId};
use std::io;
use std::ops::Range;
use wire::{Event, Nanos, Outbound};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Entries that are read at once.
const ENTRIES_PER_READ: u64 = 4_096;

#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
enum HolderKind {
    Account = 1,
    Pool = 2,
    Fees = 3,
    Bank = 4,
}

/// A change of one balance.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct JournalEntry {
    pub(crate) at: Nanos,
    amount: i128,
    /// The id of the account, or of the pool's contract.
    holder: u32,
    /// The id of the currency, or of the instrument whose shares have moved.
    asset: u32,
    kind: HolderKind,
    is_shares: bool,
}

/// A change of one balance that counts at a value date.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct DatedJournalEntry {
    pub(crate) entry: JournalEntry,
    value_date: Nanos,
    /// The latest value date up to this entry. Unlike the dates themselves, it is sorted, so a binary search finds the
    /// first entry that may count at or after a given time.
    latest_date: Nanos,
    event: Outbound,
    id: ClOrdId,
    /// The request's attachments, which have the text of a hashed `id`.
    details: DetailsRange,
}

impl JournalEntry {
    fn new(at: Nanos, (holder, asset, amount): (Holder, Asset, i128)) -> Self {
        let (kind, holder) = match holder {
            Holder::Account(id) => (HolderKind::Account, id.0),
            Holder::Pool(id) => (HolderKind::Pool, id.0),
            Holder::Fees => (HolderKind::Fees, 0),
            Holder::Bank => (HolderKind::Bank, 0),
        };
        let (is_shares, asset) = match asset {
            Asset::Currency(id) => (false, id.0.into()),
            Asset::Shares(id) => (true, id.0),
        };
        Self { at, amount, holder, asset, kind, is_shares }
    }

    fn to_entry(self) -> Entry {
        let holder = match self.kind {
            HolderKind::Account => Holder::Account(AccountId(self.holder)),
            HolderKind::Pool => Holder::Pool(InstrumentId(self.holder)),
            HolderKind::Fees => Holder::Fees,
            HolderKind::Bank => Holder::Bank,
        };
        let asset = if self.is_shares {
            Asset::Shares(InstrumentId(self.asset))
        } else {
            Asset::Currency(CurrencyId(self.asset as u16))
        };
        Entry { holder, asset, amount: self.amount, seq: Outbound(0), booked: self.at, value_date: None }
    }
}

impl Record for JournalEntry {
    fn at(&self) -> Nanos {
        self.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.at = at;
    }
}

impl Record for DatedJournalEntry {
    fn at(&self) -> Nanos {
        self.entry.at
    }

    fn set_at(&mut self, at: Nanos) {
        self.entry.at = at;
    }
}

/// The id of the transfer or hold whose money an event moves.
pub(crate) fn transaction_id(event: &Event<'_>) -> ClOrdId {
    match event.data() {
        Ok(EventData::MoneyTransferred(body)) => body.id,
        Ok(EventData::LegPosted(body)) => body.id,
        Ok(EventData::HoldResolved(body)) => body.hold,
        _ => ClOrdId::default(),
    }
}

/// What the state knows about its journal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Journal {
    /// The journal has every entry that was booked at or after this time.
    since: Nanos,
    /// It also has every entry whose value date is at or after this time.
    dates_since: Nanos,
    latest_date: Nanos,
}

persist::persist!(Journal { since, dates_since, latest_date });

impl Journal {
    /// The journal of a node that has not begun one.
    pub(crate) const NONE: Self =
        Self { since: Nanos(u64::MAX), dates_since: Nanos(u64::MAX), latest_date: Nanos(0) };
}

impl ExchangeState {
    /// Begins the journal, unless it has begun. Entries of the past stay unknown to it.
    pub(crate) fn begin_journal(&mut self) {
        if self.journal.since != Journal::NONE.since || self.traders.is_empty() {
            return;
        }
        // Any money has come from a deposit, or from a transfer between client-opened accounts.
        let has_past = self.ledger.balances().next().is_some() || self.wallet.accounts.len() > 0;
        let since = if has_past { self.history.time.saturating_add(Nanos(1)) } else { Nanos(0) };
        let (dates, latest) = (&self.wallet.value_dates, self.wallet.value_dates.latest());
        // The value dates of configured accounts were not recorded, and could be any.
        let has_unknown_dates =
            !self.ledger.money.is_empty() && (dates.tracker.is_in_use() || latest.is_some());
        let latest = if has_unknown_dates { Some(Nanos(u64::MAX)) } else { latest };
        let dates_since = latest.map_or(since, |latest| since.max(latest.saturating_add(Nanos(1))));
        self.journal = Journal { since, dates_since, latest_date: Nanos(0) };
    }

    /// Appends the entries of an event that the ledger and the wallet have applied.
    pub(crate) fn record_entries(&mut self, event: &Event<'_>) {
        if self.ledger.entries.is_empty() || self.journal.since == Journal::NONE.since {
            return;
        }
        let header = event.header();
        let entries = self.ledger.entries.iter().map(|entry| JournalEntry::new(header.timestamp, *entry));
        let Some((value_date, details)) = self.wallet.last_value_date() else {
            return self.history.push_bytes(LogKey::Journal, entries.collect::<Vec<_>>().as_bytes());
        };
        self.journal.latest_date = self.journal.latest_date.max(value_date);
        let (latest_date, id, event) = (self.journal.latest_date, transaction_id(event), header.outbound);
        for entry in entries {
            self.history.push(
                LogKey::DatedJournal,
                &DatedJournalEntry { entry, value_date, latest_date, event, id, details },
            );
        }
    }
}

/// The journal as of one position of the log. Reading it needs no lock.
#[derive(Debug)]
pub(crate) struct JournalView {
    journal: Journal,
    entries: LogView<JournalEntry>,
    dated: LogView<DatedJournalEntry>,
    details: DetailsLog,
}

/// The record numbers of the entries that can make the answer to a question differ from the present balances.
#[derive(Debug)]
pub(crate) struct LaterEntries([Range<u64>; 2]);

impl LaterEntries {
    pub(crate) fn count(&self) -> u64 {
        self.0.iter().map(|numbers| numbers.end - numbers.start).sum()
    }
}

impl JournalView {
    pub(crate) fn of(journal: Journal, history: &History) -> Self {
        let (entries, dated) = (history.log(LogKey::Journal), history.log(LogKey::DatedJournal));
        Self { journal, entries, dated, details: DetailsLog::of(history) }
    }

    /// Returns `None` if the journal does not reach back far enough, or cannot be read.
    pub(crate) fn later_entries(&self, question: &Question) -> Option<LaterEntries> {
        let (start, by_date) = (question.from.or(question.before)?, question.basis == Basis::ValueDate);
        if question.seq.is_some()
            || start < if by_date { self.journal.dates_since } else { self.journal.since }
        {
            return None;
        }
        let first = self.entries.partition_point(&|entry| entry.at() >= start).ok()?;
        let is_later =
            |dated: &DatedJournalEntry| dated.at() >= start || by_date && start <= { dated.latest_date };
        Some(LaterEntries([
            first..self.entries.end(),
            self.dated.partition_point(&is_later).ok()?..self.dated.end(),
        ]))
    }

    /// Turns `sums`, which has present balances as its opening balances, into the answer to its question.
    ///
    /// # Errors
    /// Some of the entries are missing, removed or damaged.
    pub(crate) fn rewind(
        &self,
        LaterEntries([plain, dated]): LaterEntries,
        sums: &mut PeriodSums<u64>,
    ) -> io::Result<()> {
        for from in plain.step_by(ENTRIES_PER_READ as usize) {
            for entry in self.entries.range(from, ENTRIES_PER_READ)? {
                sums.reconsider(entry.to_entry(), 0);
            }
        }
        for from in dated.step_by(ENTRIES_PER_READ as usize) {
            for (number, dated) in (from..).zip(self.dated.range(from, ENTRIES_PER_READ)?) {
                sums.reconsider(
                    Entry { seq: dated.event, value_date: Some(dated.value_date), ..dated.entry.to_entry() },
                    number,
                );
            }
        }
        Ok(())
    }

    /// The id of the transfer or hold of a dated entry, as its sender wrote it.
    pub(crate) fn transaction_id(&self, number: u64) -> io::Result<String> {
        let dated = self.dated.require(number)?;
        let mut id = { dated.id }.text().to_string();
        self.details.at(dated.details)?.expand(&mut id);
        Ok(id)
    }
}
