//! The index of *dated postings*: those whose value date counts, because an operator has named their sender.
//!
//! Each has a small record in the details log, which links to the previous one of the same balance. Memory has a
//! summary of each *run* of 64 such records. A question reads only the runs that its time or position divides, which
//! is one or two for history that was imported in the order of its dates. It never reads another account's records.
//!
//! Retention does not trim the details log. A balance in the retained period can therefore be corrected for value
//! dates even if the dated postings themselves have been removed.

use super::Posting;
use crate::history::{History, LogKey, LogView};
use exchange_messages::{AccountId, CurrencyId};
use orders::ValueDateTracker;
use std::collections::BTreeMap;
use std::io;
use wire::{Nanos, Outbound};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

const RUN_LEN: u8 = 64;

/// The record of a dated posting.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(super) struct DatedPosting {
    pub(super) value_date: Nanos,
    pub(super) event: Outbound,
    /// The posting's record number in its owner's log.
    pub(super) number: u64,
    /// The change of the total balance.
    pub(super) change: i128,
    /// The record number of the balance's last earlier posting that is not dated, plus one. 0 means none.
    pub(super) last_undated: u64,
    /// The offset of the run's previous record in the details log. The first record of a run has 0.
    previous: u64,
}

/// The summary of consecutive dated postings of one balance.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    /// The offset of the last record in the details log.
    offset: u64,
    count: u8,
    /// The last record's [`DatedPosting::last_undated`].
    last_undated: u64,
    /// The lowest and the highest record number, log position and value date.
    pub(super) numbers: [u64; 2],
    pub(super) events: [Outbound; 2],
    pub(super) dates: [Nanos; 2],
    pub(super) sums: Changes,
}

/// The sums of some changes of a balance. They wrap around, like the total credits in a posting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Changes {
    pub(super) net: i128,
    pub(super) credits: u128,
}

impl Changes {
    pub(super) fn of(change: i128) -> Self {
        Self { net: change, credits: change.max(0).cast_unsigned() }
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self { net: self.net.wrapping_add(other.net), credits: self.credits.wrapping_add(other.credits) }
    }
}

impl Run {
    /// Reads the run's records, the newest first.
    pub(super) fn read(&self, details: &LogView<u8>) -> io::Result<Vec<DatedPosting>> {
        let mut offset = self.offset;
        let next = |_| details.value_at::<DatedPosting>(offset).inspect(|record| offset = record.previous);
        (0..self.count).map(next).collect()
    }
}

/// Whose value dates count, and the runs of each balance that has dated postings.
#[derive(Clone, Debug, Default)]
pub struct ValueDates {
    pub tracker: ValueDateTracker,
    runs: BTreeMap<(AccountId, CurrencyId), Vec<Run>>,
}

persist::persist!(Changes { net, credits });
persist::persist!(Run { offset, count, last_undated, numbers, events, dates, sums });
persist::persist!(ValueDates { tracker, runs });

impl ValueDates {
    /// Indexes a posting that counts at `value_date`, if it changes the total of a client-opened account. `number`
    /// is its record number.
    pub(super) fn add(&mut self, history: &mut History, number: u64, posting: &Posting, value_date: Nanos) {
        let (event, change) = (posting.event, posting.change());
        if posting.nth == 0 || change == 0 {
            return;
        }
        // Most balances have one run, and the first `push` on an empty `Vec` would reserve four.
        let runs =
            self.runs.entry((posting.account, posting.currency)).or_insert_with(|| Vec::with_capacity(1));
        let follows_dated = runs.last().filter(|run| run.numbers[1] + 1 == posting.previous);
        let last_undated = follows_dated.map_or(posting.previous, |run| run.last_undated);
        let offset = history.end(LogKey::Details);
        let (numbers, events, dates) = ([number; 2], [event; 2], [value_date; 2]);
        let mut run =
            Run { offset, count: 1, last_undated, numbers, events, dates, sums: Changes::of(change) };
        let mut record = DatedPosting { value_date, event, number, change, last_undated, previous: 0 };
        if let Some(open) = runs.pop_if(|last| last.count < RUN_LEN) {
            record.previous = open.offset;
            (run.count, run.sums) = (open.count + 1, open.sums.plus(run.sums));
            (run.numbers[0], run.events[0]) = (open.numbers[0], open.events[0]);
            run.dates = [open.dates[0].min(value_date), open.dates[1].max(value_date)];
        }
        runs.push(run);
        history.push_bytes(LogKey::Details, record.as_bytes());
    }

    /// The latest value date of any posting of a client-opened account.
    pub(crate) fn latest(&self) -> Option<Nanos> {
        self.runs.values().flatten().map(|run| run.dates[1]).max()
    }

    pub(super) fn runs(&self, account: AccountId, currency: CurrencyId) -> &[Run] {
        self.runs.get(&(account, currency)).map_or(&[], Vec::as_slice)
    }
}
