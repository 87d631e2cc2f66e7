//! The trial balance for a period or by value date, summed from postings. [`Report`] is also the form in which the
//! command and the API show a trial balance of present balances.

use crate::trial_balance::{Asset, COLUMNS, Group, Row, TrialBalance};
use decimals::amount::format;
use exchange_messages::{AccountId, InstrumentId};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::{BTreeMap, VecDeque};
use wire::{Nanos, Outbound};

/// A report lists at most this many late postings, the most recently booked ones. It counts all of them.
pub const MAX_LATE_POSTINGS: usize = 1_000;

/// The time at which a posting counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Basis {
    /// The time at which it was booked.
    #[default]
    LogTime,
    /// Its value date, if its sender had the right to set one, and otherwise its log time.
    ValueDate,
}

impl Basis {
    /// Both values with their names in the API.
    pub const NAMED: [(&str, Self); 2] =
        [(Self::LogTime.name(), Self::LogTime), (Self::ValueDate.name(), Self::ValueDate)];

    /// The name in the API and in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::LogTime => "log_time",
            Self::ValueDate => "value_date",
        }
    }
}

/// What a report is asked for.
#[derive(Clone, Debug, Default)]
pub struct Question {
    /// The prefixes of account names that each make a group.
    pub groups: Vec<String>,
    /// The time at which postings count.
    pub basis: Basis,
    /// The start of the period. Without it, the report has only closing balances.
    pub from: Option<Nanos>,
    /// The exclusive end of the period; by default the end of the log.
    pub before: Option<Nanos>,
    /// Only the commands up to the one with this event count; by default all.
    pub seq: Option<Outbound>,
}

/// Whose balance a posting changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Holder {
    /// An account of a participant.
    Account(AccountId),
    /// The pool of a contract.
    Pool(InstrumentId),
    /// The house account that collects trading fees.
    Fees,
    /// The house account that is debited for deposits.
    Bank,
}

impl Holder {
    /// The group of a trial balance to which this holder belongs. `name_of` gives an account's name, which a numbered
    /// account lacks.
    pub fn group(self, report: &mut TrialBalance, name_of: impl Fn(AccountId) -> Option<String>) -> Group {
        match self {
            Self::Account(account) => name_of(account).map_or(Group::Numbered, |name| report.group_of(&name)),
            Self::Pool(_) => Group::Pools,
            Self::Fees => Group::Fees,
            Self::Bank => Group::Bank,
        }
    }
}

/// A change of one balance.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Whose balance it is.
    pub holder: Holder,
    /// What is counted.
    pub asset: Asset,
    /// The change in the asset's smallest unit, which is negative for a debit.
    pub amount: i128,
    /// The event that reports the change.
    pub seq: Outbound,
    /// The log time.
    pub booked: Nanos,
    /// The value date, if there is one that counts.
    pub value_date: Option<Nanos>,
}

/// The figures of one balance, or of a group of them.
#[derive(Clone, Copy, Debug, Default)]
struct Figures {
    opening: i128,
    debits: i128,
    credits: i128,
    late_postings: u64,
}

impl Figures {
    fn closing(self) -> i128 {
        self.opening - self.debits + self.credits
    }

    fn add(&mut self, other: Self) {
        self.opening += other.opening;
        self.debits += other.debits;
        self.credits += other.credits;
        self.late_postings += other.late_postings;
    }
}

/// Sums postings for one [`Question`]. Its memory grows with the number of balances, and not of postings.
///
/// `Id` is whatever the caller needs to find a late posting's transaction id.
#[derive(Debug)]
pub struct PeriodSums<Id> {
    question: Question,
    balances: HashMap<(Holder, Asset), Figures, FxBuildHasher>,
    /// The latest late postings.
    late: VecDeque<(Entry, Id)>,
    /// Whether [`Self::reconsider`] skips the balances that were not given.
    is_limited: bool,
}

impl<Id> PeriodSums<Id> {
    /// Begins with all balances at zero.
    #[must_use]
    pub fn new(question: Question) -> Self {
        Self { question, balances: HashMap::default(), late: VecDeque::new(), is_limited: false }
    }

    /// Adds to a balance as if that amount had been there before the period.
    pub fn add_opening(&mut self, holder: Holder, asset: Asset, amount: i128) {
        self.balances.entry((holder, asset)).or_default().opening += amount;
    }

    /// Ignores all balances from now on except those given so far, and returns the number of those.
    pub fn limit_to_known(&mut self) -> usize {
        self.is_limited = true;
        self.balances.len()
    }

    /// Takes a posting out of the opening balance that includes it, and counts it at its proper time.
    pub fn reconsider(&mut self, entry: Entry, id: Id) {
        match self.balances.get_mut(&(entry.holder, entry.asset)) {
            Some(figures) => figures.opening -= entry.amount,
            None if self.is_limited => return,
            None => self.add_opening(entry.holder, entry.asset, -entry.amount),
        }
        self.add(entry, || id);
    }

    /// The balances at the end of the period, in no particular order.
    pub fn closing_balances(&self) -> impl Iterator<Item = (Asset, i128)> {
        self.balances.iter().map(|((_, asset), figures)| (*asset, figures.closing()))
    }

    /// The ids of the late postings that the report will list.
    pub fn late_ids(&self) -> impl Iterator<Item = &Id> {
        self.late.iter().map(|(_, id)| id)
    }

    /// Adds the next posting of the log.
    pub fn add(&mut self, entry: Entry, transaction_id: impl FnOnce() -> Id) {
        let period = self.question.from.unwrap_or(Nanos(0))..self.question.before.unwrap_or(Nanos(u64::MAX));
        let counts_at =
            entry.value_date.filter(|_| self.question.basis == Basis::ValueDate).unwrap_or(entry.booked);
        let figures = self.balances.entry((entry.holder, entry.asset)).or_default();
        if counts_at < period.start {
            figures.opening += entry.amount;
        } else if counts_at < period.end {
            figures.debits -= entry.amount.min(0);
            figures.credits += entry.amount.max(0);
        }
        if entry.booked >= period.end && entry.value_date.is_some_and(|date| period.contains(&date)) {
            figures.late_postings += 1;
            self.late.truncate(MAX_LATE_POSTINGS - 1);
            self.late.push_front((entry, transaction_id()));
        }
    }

    /// Makes the report. `name_of` gives an account's name, which a numbered account lacks. `describe` gives an
    /// asset's name and decimals.
    pub fn finish(
        self,
        subject: Subject,
        name_of: impl Fn(AccountId) -> Option<String>,
        describe: impl Fn(Asset) -> (String, u8),
        transaction_id: impl Fn(&Id) -> String,
    ) -> Report {
        let mut closing = TrialBalance::with_groups(self.question.groups);
        let mut assets = BTreeMap::<Asset, BTreeMap<Group, Figures>>::new();
        // The order decides which groups are left out if there are too many.
        let mut balances: Vec<_> = self.balances.into_iter().collect();
        balances.sort_unstable_by_key(|(key, _)| *key);
        for ((holder, asset), figures) in balances {
            let group = holder.group(&mut closing, &name_of);
            closing.add(asset, group.clone(), figures.closing());
            if (figures.opening, figures.debits, figures.credits, figures.late_postings) != (0, 0, 0, 0) {
                assets.entry(asset).or_default().entry(group).or_default().add(figures);
            }
        }
        let mut report = Report::of_balances(subject, &closing, &describe);
        let mut rows = Vec::new();
        for (asset, groups) in assets {
            let ((name, decimals), mut total) = (describe(asset), Figures::default());
            groups.values().for_each(|figures| total.add(*figures));
            report.is_balanced &= total.opening == 0 && total.debits == total.credits;
            report.late_count += total.late_postings;
            let named = groups.into_iter().map(|(group, figures)| (group.name(), figures));
            rows.extend(named.chain([("total".to_owned(), total)]).map(|(group, figures)| {
                PeriodRow {
                    asset: name.clone(),
                    group,
                    amounts: [figures.opening, figures.debits, figures.credits, figures.closing()]
                        .map(|units| format(units, decimals)),
                    late_postings: figures.late_postings,
                }
            }));
        }
        report.period = self.question.from.map(|_| rows);
        for (entry, id) in self.late {
            let (Holder::Account(account), Some(value_date)) = (entry.holder, entry.value_date) else {
                continue;
            };
            let (asset, decimals) = describe(entry.asset);
            report.late.push(LatePosting {
                seq: entry.seq,
                booked: iso(entry.booked),
                value_date: iso(value_date),
                transaction_id: transaction_id(&id),
                account: name_of(account).unwrap_or_else(|| account.to_string()),
                asset,
                amount: format(entry.amount, decimals),
            });
        }
        report
    }
}

/// What a report is of.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The cluster's name.
    pub cluster: String,
    /// The time at which postings count.
    pub basis: Basis,
    /// The start of the period, if there is one.
    pub from: Option<Nanos>,
    /// The postings before this time count.
    pub before: Nanos,
    /// The last event that the report reflects.
    pub seq: Outbound,
}

/// A group of accounts in one asset over a period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeriodRow {
    /// The currency's code or the instrument's symbol.
    pub asset: String,
    /// The group's name, or `total`.
    pub group: String,
    /// The opening balance, the debits, the credits and the closing balance.
    pub amounts: [String; 4],
    /// The number of postings that were dated into the period after its end.
    pub late_postings: u64,
}

/// A posting that was dated into a period after its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LatePosting {
    /// Its position in the log.
    pub seq: Outbound,
    /// Its log time.
    pub booked: String,
    /// Its value date.
    pub value_date: String,
    /// The id of its transfer or hold.
    pub transaction_id: String,
    /// The account's name or number.
    pub account: String,
    /// The currency's code.
    pub asset: String,
    /// The amount, which is negative for a debit.
    pub amount: String,
}

/// A finished trial balance.
#[derive(Clone, Debug)]
pub struct Report {
    /// What it is of.
    pub subject: Subject,
    /// Whether every total is zero.
    pub is_balanced: bool,
    /// The balances at the end.
    pub rows: Vec<Row>,
    /// The figures of the period, if it has a start.
    pub period: Option<Vec<PeriodRow>>,
    /// Up to [`MAX_LATE_POSTINGS`] late postings, the newest first.
    pub late: Vec<LatePosting>,
    /// The number of all late postings.
    pub late_count: u64,
}

impl Report {
    /// A report of balances alone. `describe` gives an asset's name and decimals.
    pub fn of_balances(
        subject: Subject,
        balances: &TrialBalance,
        describe: impl Fn(Asset) -> (String, u8),
    ) -> Self {
        let (is_balanced, rows) = (balances.is_balanced(), balances.rows(describe));
        Self { subject, is_balanced, rows, period: None, late: Vec::new(), late_count: 0 }
    }

    /// The titles and the rows of the period's figures, or of the balances if there is no period.
    #[must_use]
    pub fn table(&self) -> (Vec<&'static str>, Vec<Vec<String>>) {
        let Some(period) = &self.period else {
            let line = |row: &Row| {
                [&[row.asset.clone(), row.group.clone(), row.accounts.to_string()][..], &row.amounts].concat()
            };
            return (COLUMNS.to_vec(), self.rows.iter().map(line).collect());
        };
        let line = |row: &PeriodRow| {
            [&[row.asset.clone(), row.group.clone()][..], &row.amounts, &[row.late_postings.to_string()]]
                .concat()
        };
        let titles = vec!["asset", "group", "opening", "debits", "credits", "closing", "late_postings"];
        (titles, period.iter().map(line).collect())
    }

    /// The table for a CSV file. Each row ends with the report's subject, because a title above the header would
    /// break programs that read the file.
    #[must_use]
    pub fn table_with_subject(&self) -> (Vec<&'static str>, Vec<Vec<String>>) {
        let ((mut titles, mut lines), Subject { cluster, basis, from, before, seq }) =
            (self.table(), &self.subject);
        titles.extend(["cluster", "basis", "from", "before", "seq"]);
        let subject = [
            cluster.clone(),
            basis.name().to_owned(),
            from.map_or_else(String::new, iso),
            iso(*before),
            seq.to_string(),
        ];
        lines.iter_mut().for_each(|line| line.extend_from_slice(&subject));
        (titles, lines)
    }
}

/// A time in ISO 8601, in UTC.
#[must_use]
pub fn iso(time: Nanos) -> String {
    let time = jiff::Timestamp::from_nanosecond(time.0.into());
    time.expect("64 bits of nanoseconds end before the year 9999").to_string()
}
