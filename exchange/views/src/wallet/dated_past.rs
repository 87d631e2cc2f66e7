//! Past balances and an account's history by value date.
//!
//! A balance by value date is the balance by log time, less the dated postings that were booked by then, plus those
//! that are dated before then. Reservations have no value date, so the reserved amount is that of the log time.

use super::value_dates::{Changes, DatedPosting, Run};
use super::{AccountPast, Posting, Wallet};
use crate::history::{History, LogKey, LogView, Page, RemovedHistory};
use exchange_control::period_report::Basis;
use exchange_messages::{AccountId, Money, ParticipantId};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use wire::{Nanos, Outbound};

/// A posting's place in the order by value date: the time at which it counts, and its record number.
type Key = (Nanos, u64);

/// A posting in an account's history by value date.
#[derive(Clone, Copy, Debug)]
pub struct DatedEntry {
    /// The posting.
    pub posting: Posting,
    /// `None` if the posting counts at its log time.
    pub value_date: Option<Nanos>,
    /// The total balance by value date after this posting.
    pub balance: Money,
}

/// The past of some accounts of one owner, which can be read without the state lock.
#[derive(Debug)]
pub struct DatedPast {
    past: AccountPast,
    /// The runs of each of the chains in `past`. They are empty if postings count at their log time.
    runs: Vec<Vec<Run>>,
    details: LogView<u8>,
}

/// The newest postings found so far for a page, with whether each is dated.
struct Candidates {
    found: BTreeSet<(Key, bool)>,
    /// One more than fits the page, to tell whether another page follows.
    wanted: usize,
}

impl Candidates {
    fn is_too_old(&self, key: Key) -> bool {
        self.found.len() == self.wanted && self.found.first().is_some_and(|(oldest, _)| key < *oldest)
    }

    fn add(&mut self, key: Key, is_dated: bool) {
        self.found.insert((key, is_dated));
        if self.found.len() > self.wanted {
            self.found.pop_first();
        }
    }
}

impl DatedPast {
    /// Begins without accounts.
    pub fn new(history: &History, owner: ParticipantId) -> Self {
        let past = AccountPast { log: history.log(LogKey::Postings(owner)), chains: Vec::new() };
        Self { past, runs: Vec::new(), details: history.log(LogKey::Details) }
    }

    /// Adds the balances of one of the owner's accounts, and returns their indices.
    pub fn add(&mut self, wallet: &Wallet, account: AccountId, basis: Basis) -> Range<usize> {
        let first = self.runs.len();
        for chain in wallet.accounts.chains(account) {
            self.runs.push(match basis {
                Basis::LogTime => Vec::new(),
                Basis::ValueDate => wallet.value_dates.runs(account, chain.currency).to_vec(),
            });
            self.past.chains.push(chain);
        }
        first..self.runs.len()
    }

    /// The indices of all balances.
    pub fn all(&self) -> Range<usize> {
        0..self.runs.len()
    }

    /// The cost of all reads so far, measured in records.
    pub fn records_read(&self) -> u64 {
        self.past.log.records_read() + self.details.records_read()
    }

    /// These balances after the postings up to `position` that count before `end`. Each has the form of its last
    /// posting. A balance without such postings is omitted.
    ///
    /// # Errors
    /// The postings of that time are missing or removed, or a file cannot be read.
    pub fn balances(
        &self,
        indices: Range<usize>,
        end: Nanos,
        position: Outbound,
    ) -> io::Result<Vec<Posting>> {
        indices.filter_map(|index| self.balance(index, (end, 0), position).transpose()).collect()
    }

    fn balance(&self, index: usize, end: Key, position: Outbound) -> io::Result<Option<Posting>> {
        let (chain, runs) = (&self.past.chains[index], &self.runs[index]);
        let last = self.last_booked(index, end, position)?;
        let booked_below = last.map_or(0, |(number, _)| number + 1);
        let booked = self.sum(
            runs,
            |run| run.numbers.map(|number| number < booked_below),
            |dated| dated.number < booked_below,
        )?;
        let due = self.sum(
            runs,
            |run| {
                [0, 1].map(|side| run.events[side] <= position && (run.dates[side], run.numbers[side]) < end)
            },
            |dated| position >= { dated.event } && (dated.value_date, dated.number) < end,
        )?;
        let last = match last {
            Some((_, posting)) => posting,
            None if due == Changes::default() => return Ok(None),
            None => Posting { currency: chain.currency, ..Posting::blank(end.0, position) },
        };
        Ok(Some(Posting {
            available: Money(last.available.0.wrapping_sub(booked.net).wrapping_add(due.net)),
            credits: last.credits.wrapping_sub(booked.credits).wrapping_add(due.credits),
            ..last
        }))
    }

    /// A balance's last posting up to `position` whose log time is before `end`.
    fn last_booked(&self, index: usize, end: Key, position: Outbound) -> io::Result<Option<(u64, Posting)>> {
        let is_behind =
            |number, posting: &Posting| position < { posting.event } || (posting.at, number) >= end;
        // Imported history is older than the whole log, which its first posting shows without a search. If that
        // posting cannot be read, the search may still succeed.
        let precedes_log =
            || self.past.log.get(0).is_ok_and(|first| first.is_some_and(|first| is_behind(0, &first)));
        if !self.runs[index].is_empty() && precedes_log() {
            return Ok(None);
        }
        self.past.last_before(&self.past.chains[index], &is_behind)
    }

    /// Sums the dated postings that `counts` selects. `bounds_count` applies the same test to the lower and to the
    /// upper bounds of a run, so that only a run on which they disagree is read.
    fn sum(
        &self,
        runs: &[Run],
        bounds_count: impl Fn(&Run) -> [bool; 2],
        counts: impl Fn(&DatedPosting) -> bool,
    ) -> io::Result<Changes> {
        let mut sum = Changes::default();
        for run in runs {
            sum = match bounds_count(run) {
                [_, true] => sum.plus(run.sums),
                [false, _] => sum,
                _ => {
                    let counted = run.read(&self.details)?.into_iter().filter(&counts);
                    counted.fold(sum, |sum, dated| sum.plus(Changes::of(dated.change)))
                }
            };
        }
        Ok(sum)
    }

    /// A page of the postings up to `position` that count within `period`, the latest first. `cursor` is the record
    /// number of the previous page's last posting. A page that reaches removed postings has a cursor, so that the
    /// next request gets the error.
    ///
    /// # Errors
    /// Postings of the page may be missing or removed, or a file cannot be read.
    pub fn newest(
        &self,
        cursor: u64,
        period: &Range<Nanos>,
        position: Outbound,
        limit: usize,
    ) -> io::Result<Page<DatedEntry>> {
        let log = &self.past.log;
        let cursor = if cursor < log.end() { self.key_of(cursor)? } else { (period.end, 0) };
        let keys = (period.start, 0)..cursor.min((period.end, 0));
        let (mut candidates, mut removed_until) =
            (Candidates { found: BTreeSet::new(), wanted: limit + 1 }, None);
        for index in self.all() {
            self.find_dated(index, &keys, position, &mut candidates)?;
            match self.find_undated(index, &keys, position, &mut candidates) {
                Err(error) if RemovedHistory::is_cause_of(&error) => {
                    removed_until =
                        log.oldest_after_removal()?.map(|oldest| oldest.at).filter(|at| *at >= period.start);
                }
                found => found?,
            }
        }
        candidates.found.retain(|((time, _), _)| Some(*time) > removed_until);
        let mut balances = BTreeMap::new();
        for index in self.all() {
            balances
                .extend(self.balance(index, keys.end, position)?.map(|last| (last.currency, last.total())));
        }
        let mut records = Vec::new();
        for &((time, number), is_dated) in candidates.found.iter().rev().take(limit) {
            let posting = log.require(number)?;
            let balance = balances.entry(posting.currency).or_default();
            records.push((
                number,
                DatedEntry { posting, value_date: is_dated.then_some(time), balance: Money(*balance) },
            ));
            *balance -= posting.change();
        }
        if removed_until.is_some() && records.is_empty() {
            return Err(log.error_before_begin());
        }
        let has_more = candidates.found.len() > limit || removed_until.is_some();
        Ok(Page { next: records.last().map(|(number, _)| *number).filter(|_| has_more), records })
    }

    fn key_of(&self, number: u64) -> io::Result<Key> {
        for run in self.runs.iter().filter_map(|runs| run_around(runs, number)) {
            if let Some(dated) = find(&run.read(&self.details)?, number) {
                return Ok((dated.value_date, number));
            }
        }
        Ok((self.past.log.require(number)?.at, number))
    }

    fn find_dated(
        &self,
        index: usize,
        keys: &Range<Key>,
        position: Outbound,
        candidates: &mut Candidates,
    ) -> io::Result<()> {
        let bound = |run: &Run, side: usize| (run.dates[side], run.numbers[side]);
        let overlaps =
            |run: &&Run| run.events[0] <= position && bound(run, 0) < keys.end && bound(run, 1) >= keys.start;
        let mut runs: Vec<_> = self.runs[index].iter().filter(overlaps).collect();
        runs.sort_by_key(|run| bound(run, 1));
        while let Some(run) = runs.pop().filter(|run| !candidates.is_too_old(bound(run, 1))) {
            for DatedPosting { value_date, number, event, .. } in run.read(&self.details)? {
                if event <= position && keys.contains(&(value_date, number)) {
                    candidates.add((value_date, number), true);
                }
            }
        }
        Ok(())
    }

    /// Walks back through the postings that count at their log time, jumping over the dated ones.
    fn find_undated(
        &self,
        index: usize,
        keys: &Range<Key>,
        position: Outbound,
        candidates: &mut Candidates,
    ) -> io::Result<()> {
        let mut next = self.last_booked(index, keys.end, position)?.map(|(number, _)| number);
        let (mut read_run, mut records) = (None, Vec::new());
        while let Some(number) = next {
            if let Some(run) =
                run_around(&self.runs[index], number).filter(|run| read_run != Some(run.numbers))
            {
                (read_run, records) = (Some(run.numbers), run.read(&self.details)?);
            }
            if let Some(dated) = find(&records, number) {
                next = { dated.last_undated }.checked_sub(1);
                continue;
            }
            let Posting { at, previous, .. } = self.past.log.require(number)?;
            if (at, number) < keys.start || candidates.is_too_old((at, number)) {
                break;
            }
            candidates.add((at, number), false);
            next = previous.checked_sub(1);
        }
        Ok(())
    }
}

/// The run that has the posting with this record number, if that posting is dated.
fn run_around(runs: &[Run], number: u64) -> Option<&Run> {
    runs.get(runs.partition_point(|run| run.numbers[1] < number)).filter(|run| run.numbers[0] <= number)
}

fn find(records: &[DatedPosting], number: u64) -> Option<DatedPosting> {
    records.iter().copied().find(|dated| number == { dated.number })
}
