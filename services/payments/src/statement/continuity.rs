//! Whether statements follow each other: none is counted twice, and none is missing between two.

use super::{Format, Statement, StatementNumber};
use crate::money::{Amount, Currency};
use jiff::civil::Date;
use std::collections::{BTreeMap, BTreeSet};

/// The end of the last statement of an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastStatement {
    /// Its name.
    pub name: String,
    /// Its number.
    pub number: Option<StatementNumber>,
    /// Its last day.
    pub date: Date,
    /// Its closing balance.
    pub closing: Option<Amount>,
}

impl LastStatement {
    /// The end of this statement.
    #[must_use]
    pub fn of(statement: &Statement) -> Self {
        Self {
            name: statement.name.clone(),
            number: statement.number,
            date: statement.last_day().unwrap_or_default(),
            closing: statement.closing.map(|balance| balance.amount),
        }
    }
}

/// An account of which statements are read.
pub type AccountKey = (Format, String, Currency);

/// Statements that are missing between two others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The account.
    pub account: String,
    /// The currency.
    pub currency: Currency,
    /// The statement before the gap.
    pub before: LastStatement,
    /// The name of the statement behind it.
    pub next: String,
    /// The first day behind it.
    pub next_day: Date,
    /// By how much the balance changed in between.
    pub difference: Option<Amount>,
}

/// What is known of the statements that were read.
#[derive(Clone, Debug, Default)]
pub struct Continuity {
    /// Digests of all statements.
    pub digests: BTreeSet<String>,
    /// The last statement of each account.
    pub last: BTreeMap<AccountKey, LastStatement>,
}

/// What the statements of some files bring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sorted {
    /// Those that are read for the first time, the oldest of each account first.
    pub fresh: Vec<Statement>,
    /// Those that were read before. They are not counted again.
    pub repeated: Vec<Statement>,
    /// What is missing between them.
    pub gaps: Vec<Gap>,
}

impl Continuity {
    /// Sorts out statements that were read before, and finds those that are missing.
    pub fn accept(&mut self, mut statements: Vec<Statement>) -> Sorted {
        statements.sort_by_key(|statement| {
            (statement.first_day(), statement.last_day(), statement.number.map(|n| (n.number, n.page)))
        });
        let mut sorted = Sorted::default();
        for statement in statements {
            if !self.digests.insert(statement.digest()) {
                sorted.repeated.push(statement);
                continue;
            }
            let key = (statement.format, statement.account.clone(), statement.currency);
            let next = LastStatement::of(&statement);
            match self.last.get(&key) {
                // An older statement comes late. What was missing before it is known already.
                Some(before) if before.date > next.date => {}
                before => {
                    sorted.gaps.extend(before.and_then(|before| find_gap(before, &statement)));
                    self.last.insert(key, next);
                }
            }
            sorted.fresh.push(statement);
        }
        sorted
    }
}

fn find_gap(before: &LastStatement, next: &Statement) -> Option<Gap> {
    let opening = next.opening.map(|balance| balance.amount);
    let difference = opening.zip(before.closing).map(|(opening, closing)| opening - closing);
    let next_day = next.first_day().unwrap_or_default();
    let has_gap = match difference {
        Some(difference) if !difference.is_zero() => true,
        // Balances agree also if what is missing makes zero, as on accounts that are emptied every day.
        _ => before.number.zip(next.number).is_some_and(|numbers| !follows(numbers, before.date, next)),
    };
    has_gap.then(|| Gap {
        account: next.account.clone(),
        currency: next.currency,
        before: before.clone(),
        next: next.name.clone(),
        next_day,
        difference,
    })
}

/// Whether the second number is the next one. Banks count statements, count days, or begin again each year.
fn follows((before, next): (StatementNumber, StatementNumber), date: Date, statement: &Statement) -> bool {
    let last_day = statement.last_day().unwrap_or(date);
    if next.number == before.number {
        return next.page.zip(before.page).is_none_or(|(next, before)| next == before + 1);
    }
    let days = date.until(last_day).map_or(0, |span| span.get_days());
    let is_next = next.number == before.number + 1;
    let counts_days = i64::from(next.number) - i64::from(before.number) == i64::from(days);
    let begins_again = last_day.year() > date.year() && next.number < before.number && next.number <= 31;
    is_next || counts_days || begins_again
}
