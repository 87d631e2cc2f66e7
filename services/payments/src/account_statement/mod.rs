//! The statement of an account: what payments have moved in a period, from the seller's point of view.
//!
//! This is a core without I/O; `database::account_statements` reads the ledger. An entry between two other
//! accounts that was made on the seller's behalf is shown as passing through the seller's account. So a sale
//! appears with its full amount, followed by the commission and by what is held back, although the wallet
//! only ever credited the rest.
//!
//! # Invariants
//! - The opening balance and the lines add up to the closing balance.
//! - Every confirmed entry of the account has a line. If the entry's kind is not one that this module knows,
//!   the line's kind is the first segment of the entry's id.

pub mod output;

use crate::executor::{DEBTS, FEES, HELD};
use crate::money::{Amount, Currency};
use crate::time::Time;
use jiff::civil::Date;
use std::collections::BTreeMap;
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// A parameter that is missing or wrong.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct InvalidField {
    /// The parameter's name.
    pub field: &'static str,
    /// What is wrong, and the remedy.
    pub problem: String,
}

/// The account, currency and period of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The account.
    pub account: String,
    /// The currency.
    pub currency: Currency,
    /// Midnight UTC at the start of the first day.
    pub start: Time,
    /// Midnight UTC at the end of the last day.
    pub end: Time,
}

fn midnight(field: &'static str, day: &str) -> Result<Time, InvalidField> {
    let time =
        Time::parse(&format!("{day}T00:00:00Z")).filter(|time| (1970..9999).contains(&time.date().year()));
    time.filter(|time| time.0 >= 0)
        .ok_or_else(|| InvalidField { field, problem: "write a day such as 2026-12-24".to_owned() })
}

impl Request {
    /// Creates a request for the days `from` to `until`, inclusive. An empty `until` means today, and an
    /// empty `from` means the first day of `until`'s month.
    ///
    /// # Errors
    /// A date is invalid, or `from` is after `until`.
    pub fn new(
        account: &str,
        currency: Currency,
        from: &str,
        until: &str,
        today: Date,
    ) -> Result<Self, InvalidField> {
        let or = |day: &str, default: Date| if day.is_empty() { default.to_string() } else { day.to_owned() };
        let last = midnight("until", &or(until, today))?;
        let start = midnight("from", &or(from, last.date().first_of_month()))?;
        if start > last {
            let problem = format!("the period ends on {}, so it cannot start later", last.date());
            return Err(InvalidField { field: "from", problem });
        }
        Ok(Self { account: account.to_owned(), currency, start, end: last.after(DAY) })
    }

    /// The first and the last day.
    #[must_use]
    pub fn days(&self) -> [Date; 2] {
        [self.start.date(), self.end.before(DAY).date()]
    }
}

/// A confirmed entry of the ledger that involves the account or was made on its behalf.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// The entry id: `KIND/REFERENCE...`, or a bare UUID for a reconciliation's correction.
    pub id: String,
    /// The account that pays.
    pub debit: String,
    /// The account that receives.
    pub credit: String,
    /// The amount.
    pub amount: Amount,
    /// When the wallet confirmed it.
    pub at: Time,
    /// The checkout.
    pub checkout: Option<String>,
    /// The reason for the transfer.
    pub reason: String,
    /// The transfer's id in the wallet.
    pub transaction_id: String,
    /// Whether the entry was made on behalf of a seller other than the statement's account.
    pub is_for_other_seller: bool,
}

/// Whether ledger entries of this kind belong to a refund, as `refund`, `refunded-held` and
/// `returned-commission` do.
#[must_use]
pub fn is_of_refund(kind: &str) -> bool {
    kind.contains("refund") || kind.ends_with("-held") || kind.ends_with("-commission")
}

/// Splits a ledger entry's id into its kind and the user-facing id of its order, refund, dispute, pay-out or
/// booking.
#[must_use]
pub fn subject_of(entry_id: &str) -> (&str, &str) {
    let Some((kind, rest)) = entry_id.split_once('/') else { return ("correction", entry_id) };
    // Refund entries have the form `KIND/CHECKOUT/REFUND`, because refund ids are unique only within a
    // checkout. Skip the checkout.
    let position = usize::from(is_of_refund(kind));
    (kind, rest.split('/').nth(position).unwrap_or(rest))
}

/// A ledger entry as seen from the statement's account: the counterparty and the signed amount. An entry
/// between two other accounts, made on this account's behalf, has two such sides.
struct Side<'a> {
    other: &'a str,
    amount: Amount,
    is_on_behalf: bool,
    is_for_other_seller: bool,
}

impl Side<'_> {
    fn is_with_provider(&self) -> bool {
        self.other.starts_with("clearing-")
    }

    /// The kind of statement line for this side, given the ledger entry's kind.
    fn kind(&self, entry: &str) -> String {
        let is_gross = self.is_on_behalf && self.is_with_provider();
        let kind = match (entry, self.other) {
            ("booking", _) => "manual_booking",
            ("hold-release", _) if self.is_for_other_seller => "manual_booking",
            ("commission" | "held", _) if is_gross => "sale",
            ("refunded-commission" | "refunded-held" | "owed-refund", _) if is_gross => "refund",
            ("owed-pay-out", _) if is_gross => "pay_out",
            ("returned-commission" | "returned-held", _) if is_gross => "returned_refund",
            (_, HELD) if self.amount.is_negative() => "held",
            (_, HELD) => "released",
            ("hold-release", _) => "manual_booking",
            (_, DEBTS) if self.amount.is_negative() => "debt_repayment",
            (_, DEBTS) => "debt",
            _ if entry.ends_with("commission") => "commission",
            ("write-off", FEES) => "write_off",
            (_, FEES) => "fee",
            ("order", _) => "sale",
            _ => entry,
        };
        kind.replace('-', "_")
    }
}

impl Entry {
    fn sides(&self, account: &str) -> Vec<Side<'_>> {
        let is_on_behalf = self.debit != account && self.credit != account;
        let sides = [(&self.debit, self.amount), (&self.credit, -self.amount)].into_iter();
        let others = sides.filter(|(other, _)| *other != account);
        others
            .map(|(other, amount)| Side {
                other,
                amount,
                is_on_behalf,
                is_for_other_seller: self.is_for_other_seller,
            })
            .collect()
    }

    /// The grouping key. Entries with the same key appear as one event on the statement.
    fn event(&self) -> (&str, bool) {
        match subject_of(&self.id) {
            // Group by dispute id, because the debit and the fee are two transfers but one event for the
            // seller.
            ("dispute", id) if !self.id.contains("/give-back") => (id, false),
            (kind, _) => (&self.transaction_id, kind == "dispute"),
        }
    }
}

/// An account's three running balances on a statement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Balances {
    /// What payments have put into the account, less what they have taken.
    pub balance: Amount,
    /// The amount held back for the account.
    pub held: Amount,
    /// The amount that the account owes.
    pub debt: Amount,
}

impl Balances {
    fn of(side: &Side<'_>) -> Self {
        let with = |account: &str| if side.other == account { side.amount } else { Amount::ZERO };
        // Redirected money was held for its seller, and never for the account that receives it.
        let held = if side.is_for_other_seller { Amount::ZERO } else { -with(HELD) };
        Self { balance: side.amount, held, debt: with(DEBTS) }
    }

    fn add(&mut self, change: Self) {
        self.balance += change.balance;
        self.held += change.held;
        self.debt += change.debt;
    }
}

/// The totals of a set of ledger entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// The balances after applying the entries.
    pub balances: Balances,
    /// The sum of each kind of line.
    pub by_kind: BTreeMap<String, Amount>,
}

impl Totals {
    /// Adds entries to these opening balances.
    #[must_use]
    pub fn new(account: &str, opening: Balances, entries: &[Entry]) -> Self {
        let mut totals = Self { balances: opening, by_kind: BTreeMap::new() };
        for entry in entries {
            for side in entry.sides(account) {
                totals.balances.add(Balances::of(&side));
                *totals.by_kind.entry(side.kind(subject_of(&entry.id).0)).or_default() += side.amount;
            }
        }
        totals
    }
}

/// A line of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// When the wallet confirmed it.
    pub at: Time,
    /// `sale`, `commission`, `held`, `released`, `refund`, `dispute`, `fee`, `debt`, `debt_repayment`,
    /// `pay_out`, `manual_booking`...
    pub kind: String,
    /// The id of the order, refund, dispute, pay-out or booking.
    pub reference: String,
    /// The checkout.
    pub checkout: Option<String>,
    /// The reason for the line. May be empty if `kind` is self-explanatory.
    pub description: String,
    /// What the account has received; negative if it has paid.
    pub amount: Amount,
    /// The balances after this line.
    pub after: Balances,
    /// The wallet's id of the transfer.
    pub transaction_id: String,
}

/// The lines for these entries, the oldest first.
#[must_use]
pub fn lines(account: &str, opening: Balances, mut entries: Vec<Entry>) -> Vec<Line> {
    entries.sort_by(|a, b| (a.at, a.event(), &a.id).cmp(&(b.at, b.event(), &b.id)));
    let (mut balances, mut lines) = (opening, Vec::new());
    for event in entries.chunk_by(|a, b| a.event() == b.event()) {
        for (mut line, change) in lines_of_event(account, event) {
            balances.add(change);
            (line.amount, line.after) = (change.balance, balances);
            lines.push(line);
        }
    }
    lines
}

/// Merges one event's entries into one line per kind, each with its effect on the balances. The sale, refund
/// or dispute itself comes first.
fn lines_of_event(account: &str, entries: &[Entry]) -> Vec<(Line, Balances)> {
    let mut lines = BTreeMap::<(bool, bool, String), (Line, Balances)>::new();
    for entry in entries {
        let (entry_kind, reference) = subject_of(&entry.id);
        for side in entry.sides(account) {
            let kind = side.kind(entry_kind);
            let key = (!side.is_with_provider(), side.other == DEBTS, kind.clone());
            let (line, change) = lines.entry(key).or_insert_with(|| {
                let line = Line {
                    at: entries[0].at,
                    kind,
                    reference: reference.to_owned(),
                    checkout: entry.checkout.clone(),
                    description: String::new(),
                    amount: Amount::ZERO,
                    after: Balances::default(),
                    transaction_id: entry.transaction_id.clone(),
                };
                (line, Balances::default())
            });
            change.add(Balances::of(&side));
            // An entry made on the seller's behalf, such as a commission, adds to two lines: the gross sale
            // and its own line. Use its reason as the description of its own line only.
            if !(side.is_on_behalf && side.is_with_provider()) {
                line.description.clone_from(&entry.reason);
            }
        }
    }
    lines.into_values().filter(|(_, change)| !change.balance.is_zero()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEARING: &str = "clearing-x";

    fn entries(rows: &[(i64, &str, &str, &str, &str)]) -> Vec<Entry> {
        let entry = |&(at, id, debit, credit, amount): &(i64, &str, &str, &str, &str)| Entry {
            id: id.to_owned(),
            debit: debit.to_owned(),
            credit: credit.to_owned(),
            amount: Amount::parse(amount).unwrap(),
            at: Time(at),
            transaction_id: at.to_string(),
            ..Entry::default()
        };
        rows.iter().map(entry).collect()
    }

    fn shown(account: &str, entries: &[Entry]) -> Vec<String> {
        let lines = lines(account, Balances::default(), entries.to_vec());
        assert_eq!(lines.last().unwrap().after, Totals::new(account, Balances::default(), entries).balances);
        let show = |line: &Line| {
            let amounts = [line.amount, line.after.balance, line.after.held, line.after.debt];
            format!("{} {} {}", line.kind, line.reference, amounts.map(Amount::to_plain_text).join(" "))
        };
        lines.iter().map(show).collect()
    }

    #[test]
    fn a_seller_sees_full_amounts_and_what_was_deducted() {
        let entries = entries(&[
            (1, "order/o-1", CLEARING, "alice", "30"),
            (1, "commission/o-1", CLEARING, "market", "10"),
            (1, "held/o-1", CLEARING, HELD, "60"),
            (2, "refunded-held/c-1/r-1", HELD, CLEARING, "18"),
            (2, "refunded-commission/c-1/r-1", "market", CLEARING, "2"),
            (3, "dispute/dp_1/o-1/take/0", "alice", CLEARING, "30"),
            (4, "dispute/dp_1/o-1/settle/0", DEBTS, CLEARING, "65"),
            (4, "dispute/dp_1/o-1/settle/1", CLEARING, FEES, "15"),
            (5, "release/o-1/0", HELD, "alice", "42"),
            (6, "debt/t-1", "alice", DEBTS, "42"),
            (7, "booking/b-1", FEES, "alice", "5"),
            (8, "pay-out/p-1", "alice", CLEARING, "4"),
            (9, "new-kind/n-1", CLEARING, "alice", "1"),
            (10, "returned-held/c-1/r-1", CLEARING, HELD, "18"),
            (10, "returned-commission/c-1/r-1", CLEARING, "market", "2"),
            (11, "owed-refund/c-1/re_1", DEBTS, CLEARING, "7"),
        ]);
        let expected = [
            "sale o-1 100 100 0 0",
            "commission o-1 -10 90 0 0",
            "held o-1 -60 30 60 0",
            "refund r-1 -20 10 60 0",
            "commission r-1 2 12 60 0",
            "released r-1 18 30 42 0",
            "dispute dp_1 -80 -50 42 0",
            "fee dp_1 -15 -65 42 0",
            "debt dp_1 65 0 42 65",
            "released o-1 42 42 0 65",
            "debt_repayment t-1 -42 0 0 23",
            "manual_booking b-1 5 5 0 23",
            "pay_out p-1 -4 1 0 23",
            "new_kind n-1 1 2 0 23",
            "returned_refund r-1 20 22 0 23",
            "commission r-1 -2 20 0 23",
            "held r-1 -18 2 18 23",
            "refund re_1 -7 -5 18 23",
            "debt re_1 7 2 18 30",
        ];
        assert_eq!(shown("alice", &entries), expected);
        let own = [entries[1].clone(), entries[4].clone()];
        assert_eq!(shown("market", &own), ["commission o-1 10 10 0 0", "commission r-1 -2 8 0 0"]);
    }

    #[test]
    fn a_period_includes_its_last_day_and_defaults_to_the_month() {
        let euro = Currency::from_code("EUR").unwrap();
        let days = |from, until| {
            let request = Request::new("a", euro, from, until, jiff::civil::date(2026, 12, 24));
            request
                .map(|request| request.days().map(|day| day.to_string()).join(" "))
                .map_err(|error| error.field)
        };
        assert_eq!(days("", "").unwrap(), "2026-12-01 2026-12-24");
        assert_eq!(days("", "2024-02-29").unwrap(), "2024-02-01 2024-02-29");
        assert_eq!(days("2026-12-24", "").unwrap(), "2026-12-24 2026-12-24");
        assert_eq!(days("2026-12-25", ""), Err("from"));
        assert_eq!(days("24.12.2026", ""), Err("from"));
        assert_eq!(days("", "2026-02-30"), Err("until"));
        assert_eq!(days("", "9999-12-30"), Err("until"));
    }
}
