//! Checks the continuity of an account's statements, detecting overlaps and gaps.
//!
//! The result depends only on the set of statements, not on the order in which they were imported.

use super::{Format, Statement, StatementNumber};
use jiff::civil::Date;
use payments_values::money::{Amount, Currency};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A statement's metadata, which is stored for later reconciliations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// A content-based key, independent of the file's encoding and formatting.
    pub key: String,
    /// The format of its file.
    pub format: Format,
    /// The account.
    pub account: String,
    /// The currency.
    pub currency: Currency,
    /// Its name.
    pub name: String,
    /// Its number.
    pub number: Option<StatementNumber>,
    /// Its first day.
    pub first: Date,
    /// Its last day.
    pub last: Date,
    /// Its opening balance.
    pub opening: Option<Amount>,
    /// Its closing balance.
    pub closing: Option<Amount>,
    /// The net total of this statement's lines, excluding those that an earlier import already contained.
    /// `None` if the statement was stored before version 5 of the database schema.
    pub counted: Option<Amount>,
    /// The file's creation time, if the format lets banks send corrections. See [`super::Revision::created`].
    pub created: Option<String>,
    /// Whether this statement corrects or deletes what the bank reported earlier for its account and day. See
    /// [`super::Revision::replaces`].
    pub replaces: bool,
    /// The currencies that its lines were converted from.
    pub converted_from: BTreeSet<Currency>,
}

/// One account's business day in one currency, the unit that a bank's correction replaces.
pub type AccountDay = (String, Currency, Date);

impl Summary {
    /// Summarises a statement whose content hash is `digest`. `counted` starts at zero, and is set once the
    /// statement's lines have been deduplicated.
    #[must_use]
    pub fn of(statement: &Statement, digest: &str) -> Self {
        let revision = statement.revision.as_ref();
        let mut first = statement.first_day().unwrap_or_default();
        let mut last = statement.last_day().unwrap_or_default();
        // Prefer the balances' dates, because a bank's lines may have value dates outside the statement's
        // period.
        if let Some((opening, closing)) = statement.opening.zip(statement.closing)
            && !statement.format.is_of_provider()
        {
            last = closing.date;
            first = first.max(opening.date).min(last);
        }
        let originals = statement.lines.iter().filter_map(|line| line.original);
        Self {
            key: revision.map_or(digest.to_owned(), |revision| {
                format!("{digest} {} {}", revision.created, revision.replaces)
            }),
            format: statement.format,
            account: statement.account.clone(),
            currency: statement.currency,
            name: statement.name.clone(),
            number: statement.number,
            first,
            last,
            opening: statement.opening.map(|balance| balance.amount),
            closing: statement.closing.map(|balance| balance.amount),
            counted: Some(Amount::ZERO),
            created: revision.map(|revision| revision.created.clone()),
            replaces: revision.is_some_and(|revision| revision.replaces),
            converted_from: originals.map(|(_, currency)| currency).collect(),
        }
    }

    /// The account and the name, as mismatches show them.
    #[must_use]
    pub fn title(&self) -> String {
        format!("{} {}", self.account, self.name)
    }

    /// The account and day that this statement covers, if its format supports corrections (BAI2).
    #[must_use]
    pub fn account_day(&self) -> Option<AccountDay> {
        (self.format == Format::Bai2).then(|| (self.account.clone(), self.currency, self.last))
    }

    /// Whether the two statements' periods have at least one day in common.
    #[must_use]
    pub fn shares_a_day(&self, other: &Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }

    /// Whether both are different pages of one statement.
    #[must_use]
    pub fn is_other_page(&self, other: &Self) -> bool {
        let are_pages = self.number.zip(other.number).is_some_and(|(one, other)| {
            one.number == other.number && one.page.zip(other.page).is_some_and(|(one, other)| one != other)
        });
        are_pages && (self.last == other.last || self.last <= other.first || other.last <= self.first)
    }

    /// Whether `next` continues this statement: it begins on this statement's last day, and opens with this
    /// statement's closing balance.
    fn leads_to(&self, next: &Self) -> bool {
        self.last == next.first && self.closing.is_some() && self.closing == next.opening
    }

    /// Whether two statements of one bank account may report the same movements.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        let page = |summary: &Self| summary.number.and_then(|number| number.page).unwrap_or(1);
        // Same-day statements with different opening balances cover different parts of the day. Two downloads
        // of the same day would open with the same balance.
        let are_parts_of_a_day = self.first == self.last
            && (other.first, other.last, page(other)) == (self.first, self.last, page(self))
            && self.opening.zip(other.opening).is_some_and(|(one, other)| one != other);
        self.shares_a_day(other)
            && !(self.is_other_page(other)
                || are_parts_of_a_day
                || self.leads_to(other)
                || other.leads_to(self))
    }
}

/// For each account and day, the latest statement by which the bank corrected or deleted its earlier data.
#[derive(Debug)]
pub struct Corrections(BTreeMap<AccountDay, Summary>);

impl Corrections {
    /// Finds the latest correction of each account and day. If two have the same creation time, the later one
    /// in `statements` wins.
    pub fn of<'a>(statements: impl Iterator<Item = &'a Summary>) -> Self {
        let mut latest = BTreeMap::<AccountDay, Summary>::new();
        for statement in statements.filter(|statement| statement.replaces) {
            if let Some(day) = statement.account_day()
                && latest.get(&day).is_none_or(|known| known.created <= statement.created)
            {
                latest.insert(day, statement.clone());
            }
        }
        Self(latest)
    }

    /// The latest correction of this statement's day.
    #[must_use]
    pub fn of_day(&self, statement: &Summary) -> Option<&Summary> {
        self.0.get(&statement.account_day()?)
    }

    /// Whether the bank has corrected or deleted this statement.
    #[must_use]
    pub fn replace(&self, statement: &Summary) -> bool {
        self.of_day(statement)
            .is_some_and(|latest| latest.key != statement.key && statement.created <= latest.created)
    }
}

/// A discontinuity in an account's statements.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap<'a> {
    /// Statements are missing between these two.
    Missing {
        /// The statement before the gap.
        before: &'a Summary,
        /// The statement after it.
        next: &'a Summary,
        /// By how much the balance changed in between.
        difference: Option<Amount>,
    },
    /// The deduplicated lines of overlapping statements do not add up to the final closing balance.
    Miscounted {
        /// The last of the overlapping statements.
        last: &'a Summary,
        /// The reported closing balance minus the one computed from the lines.
        difference: Amount,
    },
}

/// Finds all gaps.
#[must_use]
pub fn gaps(statements: &[Summary]) -> Vec<Gap<'_>> {
    let corrections = Corrections::of(statements.iter());
    let mut banks = BTreeMap::<(&str, Currency), Vec<&Summary>>::new();
    let mut batches = BTreeMap::<&str, BTreeMap<u32, &Summary>>::new();
    for statement in statements.iter().filter(|statement| !corrections.replace(statement)) {
        let is_deletion = statement.replaces && statement.closing.is_none();
        if !statement.format.is_of_provider() && !is_deletion {
            banks.entry((&statement.account, statement.currency)).or_default().push(statement);
        } else if let Some(number) = statement.number {
            batches.entry(&statement.account).or_default().entry(number.number).or_insert(statement);
        }
    }
    let mut gaps = Vec::new();
    for account in banks.into_values() {
        find_at_bank(&in_sequence(account), &corrections, &mut gaps);
    }
    for account in batches.values() {
        let neighbours = account.iter().zip(account.iter().skip(1));
        let apart = neighbours.filter(|((before, _), (next, _))| **next - **before > 1);
        gaps.extend(apart.map(|((_, before), (_, next))| Gap::Missing { before, next, difference: None }));
    }
    // Ignore a gap if the statement after it was stored before version 5 of the database schema. Such a
    // statement has no stored opening balance, and the release that imported it has already reported the gap.
    gaps.retain(|gap| !matches!(gap, Gap::Missing { next, .. } if next.counted.is_none()));
    gaps
}

/// Orders statements by date and number. Ties are chained by balance, so that each statement opens with the
/// previous one's closing balance.
fn in_sequence(mut statements: Vec<&Summary>) -> Vec<&Summary> {
    let place = |summary: &Summary| {
        (summary.first, summary.last, summary.number.map(|number| (number.number, number.page)))
    };
    statements.sort_by(|one, other| (place(one), &one.key).cmp(&(place(other), &other.key)));
    let mut sequence: Vec<&Summary> = Vec::with_capacity(statements.len());
    for equals in statements.chunk_by(|one, other| place(one) == place(other)) {
        let mut by_opening = BTreeMap::<Option<Amount>, VecDeque<&Summary>>::new();
        for statement in equals {
            let queue = by_opening.entry(statement.opening).or_default();
            // Among statements with the same opening balance, put those that leave the balance unchanged
            // first. Once another statement has changed the balance, they would not fit into the chain.
            if statement.opening == statement.closing {
                queue.push_front(statement);
            } else {
                queue.push_back(statement);
            }
        }
        let changing = equals.iter().filter(|statement| statement.opening != statement.closing);
        let closings: BTreeSet<Option<Amount>> = changing.map(|statement| statement.closing).collect();
        let mut starts = equals.iter().map(|statement| statement.opening).filter(|at| !closings.contains(at));
        while let Some(lowest) = by_opening.keys().next().copied() {
            let balance = sequence.last().map(|last| last.closing).filter(|at| by_opening.contains_key(at));
            let opening = balance.or_else(|| starts.find(|at| by_opening.contains_key(at))).unwrap_or(lowest);
            sequence.extend(by_opening.get_mut(&opening).and_then(VecDeque::pop_front));
            if by_opening.get(&opening).is_some_and(VecDeque::is_empty) {
                by_opening.remove(&opening);
            }
        }
    }
    sequence
}

/// Splits ordered bank statements into consecutive groups, keeping overlapping statements together. If A
/// overlaps B, B overlaps C and D overlaps none, the groups are `[A, B, C]` and `[D]`.
fn overlapping_groups<'s, 'a>(sequence: &'s [&'a Summary]) -> Vec<&'s [&'a Summary]> {
    let mut groups = Vec::new();
    let (mut start, mut end, mut chain_end) = (0, 0, 0);
    for (index, statement) in sequence.iter().enumerate() {
        // Skip the statements that continue this one in an unbroken chain of balances. A day may have
        // thousands of pages, too many to compare pairwise.
        chain_end = chain_end.max(index + 1);
        while sequence.get(chain_end).is_some_and(|next| sequence[chain_end - 1].leads_to(next)) {
            chain_end += 1;
        }
        end = end.max(index + 1);
        let later = sequence.iter().enumerate().skip(chain_end.max(end));
        let near = later.take_while(|(_, next)| next.first <= statement.last);
        end = near.filter(|(_, next)| statement.overlaps(next)).last().map_or(end, |(last, _)| last + 1);
        if end == index + 1 {
            groups.push(&sequence[start..end]);
            start = end;
        }
    }
    groups
}

/// Finds the gaps in one bank account's statements. It also verifies deduplication: within a group of
/// overlapping statements, the counted lines must lead from the first opening balance to the last closing
/// balance.
fn find_at_bank<'a>(sequence: &[&'a Summary], corrections: &Corrections, gaps: &mut Vec<Gap<'a>>) {
    let mut before: Option<(&Summary, &[&Summary])> = None;
    for group in overlapping_groups(sequence) {
        let first = group[0];
        gaps.extend(before.and_then(|(last, earlier)| missing_between(last, earlier, group)));
        let latest = group.iter().max_by_key(|statement| (statement.last, statement.closing.is_some()));
        let mut last = latest.copied().unwrap_or(first);
        let counted: Option<Amount> = group.iter().map(|statement| statement.counted).sum();
        let reached = first.opening.zip(counted).map(|(opening, counted)| opening + counted);
        // Several overlapping statements may end on the same day. The most recent of them is the one whose
        // closing balance equals the group's opening balance plus all its deduplicated lines.
        let ends_there = |statement: &&&Summary| statement.last == last.last && statement.closing == reached;
        let is_corrected = group.iter().any(|statement| corrections.of_day(statement).is_some());
        if let Some(statement) = group.iter().find(ends_there).filter(|_| reached.is_some()) {
            last = statement;
        } else if let Some((closing, reached)) = last.closing.zip(reached).filter(|_| !is_corrected) {
            gaps.push(Gap::Miscounted { last, difference: closing - reached });
        }
        before = Some((last, group));
    }
}

/// Returns the gap, if any, between two consecutive groups of overlapping statements. `before` is the
/// statement that ends the `earlier` group.
fn missing_between<'a>(before: &'a Summary, earlier: &[&Summary], later: &[&'a Summary]) -> Option<Gap<'a>> {
    let next = later[0];
    let difference = next.opening.zip(before.closing).map(|(opening, closing)| opening - closing);
    // A bank numbers its daily statements and its multi-day downloads separately. It is therefore enough for
    // a statement's number to follow that of any statement in the earlier group.
    let continues = |next: &&Summary| {
        earlier.iter().rev().any(|before| before.format != next.format || has_next_number(before, next))
    };
    let has_gap = match difference {
        Some(difference) if !difference.is_zero() => true,
        // Check the statement numbers even if the balances agree. Missing statements can sum to zero, as on
        // accounts that are swept daily.
        _ => !later.iter().take_while(|other| other.opening == next.opening).any(continues),
    };
    has_gap.then_some(Gap::Missing { before, next, difference })
}

/// Whether `later`'s statement number plausibly follows `earlier`'s. Banks may increment it per statement or
/// per calendar day, and may restart each year.
fn has_next_number(earlier: &Summary, later: &Summary) -> bool {
    let Some((before, next)) = earlier.number.zip(later.number) else { return true };
    if next.number == before.number {
        // Some banks give every statement the same number, and begin each with page 1.
        let is_next = |(next, before): (u32, u32)| next <= 1 || next - 1 == before;
        return next.page.zip(before.page).is_none_or(is_next);
    }
    let days = earlier.last.until(later.last).map_or(0, |span| span.get_days());
    let step = i64::from(next.number) - i64::from(before.number);
    let restarts = later.last.year() > earlier.last.year() && step < 0 && next.number <= 31;
    step == 1 || step == i64::from(days) || restarts
}
