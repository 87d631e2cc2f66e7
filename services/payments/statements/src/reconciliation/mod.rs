//! Reconciliation: the movements in the files of providers and banks against the ledger.
//!
//! Every line is explained or becomes a [`Mismatch`]. Corrections are new postings; nothing that was booked is ever
//! changed. This module does no I/O: the ledger's entries, the statements and the [`History`] are inputs.
//!
//! ```text
//!   the customer pays 100          clearing −100   seller +100
//!   the provider's fee is 3        clearing   +3   fees     −3
//!   the bank receives 97           clearing  +97   bank    −97     clearing is zero: every cent is explained
//! ```
//!
//! | file | job |
//! |---|---|
//! | `counting` | which lines are new, and which ones a bank has withdrawn |
//! | `matching` | explains lines, by the ledger (`entries`), by pay-outs (`pay_outs`) or by each other (`offsets`) |
//! | `findings` | which mismatches appear, stay and close |
//! | `history` | what one reconciliation leaves to the next |
//!
//! # Invariant
//! When everything is explained, the ledger's entries and the postings together change the clearing and bank accounts
//! by exactly what the files show, in each currency, however the lines were split into files and in whatever order
//! those were read.

mod counting;
mod entries;
mod findings;
pub mod history;
pub mod ledger_file;
mod matching;
mod mismatch;
mod offsets;
mod pay_outs;
pub mod report;

pub use counting::Files;
pub use history::History;
pub use mismatch::{Class, Disposition, Mismatch};

use crate::statement::LineKind;
use crate::statement::continuity;
use history::Changes;
use jiff::civil::Date;
use payments_values::money::{Amount, Currency};

/// Days after which an entry should be in a file, and a pay-out at the bank, unless the caller says otherwise.
pub const DEFAULT_GRACE_DAYS: i32 = 5;

type Map<K, V> = hashbrown::HashMap<K, V, rustc_hash::FxBuildHasher>;

/// A movement of money at a provider or bank that the ledger knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its id in the ledger.
    pub id: String,
    /// What it is.
    pub kind: LineKind,
    /// The amount before fees: above zero if money came in.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The fee, if it is known.
    pub fee: Option<Amount>,
    /// The amount in the provider's balance, if the provider has reported it with the entry.
    pub in_balance: Option<(Amount, Currency)>,
    /// The day.
    pub date: Date,
    /// Ids that a file may name it by, besides its own.
    pub references: Vec<String>,
    /// Where it stands.
    pub state: EntryState,
}

/// Where an entry stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryState {
    /// The outcome is not known yet, or nothing was paid as far as the ledger knows.
    Pending,
    /// It is booked, and a file should contain it.
    Booked,
    /// An earlier file contained it.
    Settled,
}

/// A transaction of the ledger: amounts by account, which sum to zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Posting {
    /// The id, computed from the cause: a repeated posting is the same transaction.
    pub transaction_id: String,
    /// The accounts and their changes.
    pub legs: [(String, Amount); 2],
    /// The currency.
    pub currency: Currency,
    /// Why.
    pub reason: String,
}

impl Posting {
    /// Adds `amount` to the first account, and takes it from the second.
    fn new(
        transaction_id: String,
        [to, from]: [&str; 2],
        (amount, currency): (Amount, Currency),
        reason: String,
    ) -> Self {
        Self { transaction_id, legs: [(to.to_owned(), amount), (from.to_owned(), -amount)], currency, reason }
    }
}

/// Settings of a reconciliation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Days after which an entry should be in a file, and a pay-out at the bank.
    pub grace_days: i32,
    /// Whether lines of banks can settle entries. The service's own ledger has movements at the provider only.
    pub has_bank_entries: bool,
    /// The account for the provider's money.
    pub clearing: String,
    /// The account for fees.
    pub fees: String,
    /// The account for money at the bank.
    pub bank: String,
    /// The account that takes one currency and gives another when the provider converts a payment.
    pub conversions: String,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            grace_days: DEFAULT_GRACE_DAYS,
            has_bank_entries: true,
            clearing: "clearing".to_owned(),
            fees: "fees".to_owned(),
            bank: "bank".to_owned(),
            conversions: "conversions".to_owned(),
        }
    }
}

/// What became of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// It was read for the first time.
    Fresh,
    /// It was read before, and is not counted again.
    Repeated,
    /// The bank has corrected or deleted it.
    Replaced,
}

/// A statement of a reconciliation.
#[derive(Clone, Debug)]
pub struct ReadStatement {
    /// What it is.
    pub summary: continuity::Summary,
    /// How many lines it has.
    pub lines: usize,
    /// What became of it.
    pub reading: Reading,
}

/// What a reconciliation found.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The statements, the oldest first.
    pub statements: Vec<ReadStatement>,
    /// Lines of the fresh ones.
    pub lines: usize,
    /// Lines that agree with the ledger.
    pub explained: usize,
    /// Lines that earlier files contained too.
    pub repeated: usize,
    /// Earlier mismatches that are closed now.
    pub resolved: usize,
    /// Differences: those of earlier reconciliations that are still open, then the new ones.
    pub mismatches: Vec<Mismatch>,
    /// How many of them are unchanged since earlier reconciliations.
    pub earlier_mismatches: usize,
    /// Fees, pay-outs and conversions to book.
    pub postings: Vec<Posting>,
}

impl Outcome {
    /// Whether people have nothing to do.
    #[must_use]
    pub fn is_explained(&self) -> bool {
        !self.mismatches.iter().any(|mismatch| mismatch.disposition.is_open())
    }

    /// This reconciliation and the next one, as one.
    #[must_use]
    pub fn followed_by(mut self, mut next: Self) -> Self {
        self.statements.append(&mut next.statements);
        self.postings.append(&mut next.postings);
        // The next one lists again what is still open, and which outcomes it still asks for.
        self.mismatches.retain(|mismatch| mismatch.disposition == Disposition::Corrected);
        Self {
            lines: self.lines + next.lines,
            explained: self.explained + next.explained,
            repeated: self.repeated + next.repeated,
            resolved: self.resolved + next.resolved,
            earlier_mismatches: self.mismatches.len() + next.earlier_mismatches,
            mismatches: self.mismatches.into_iter().chain(next.mismatches).collect(),
            ..self
        }
    }
}

/// Compares statements, and the lines that earlier reconciliations left open, with the ledger.
#[must_use]
pub fn reconcile<'a>(
    entries: &'a [Entry],
    files: &'a Files,
    history: History,
    settings: &Settings,
) -> (Outcome, Changes<'a>) {
    let History { statements, lines, open_lines, pay_outs, mismatches, bookings, fetched } = history;
    let mut findings = findings::Findings::new(mismatches);
    let mut counted = counting::count(files, statements, lines, settings);
    let mut outcome = std::mem::take(&mut counted.outcome);
    let mut changes = Changes::default();
    findings.of_files(&counted);
    let ledger = entries::Ledger::new(entries);
    let pay_outs = pay_outs::PayOuts::new(pay_outs);
    let coverage = counting::Coverage::of(&counted.statements, fetched);
    matching::Matcher {
        ledger,
        pay_outs,
        coverage,
        settings,
        findings: &mut findings,
        outcome: &mut outcome,
        changes: &mut changes,
    }
    .run(&mut counted, open_lines);
    findings.of_bookings(&bookings);
    changes.resolutions = findings.finish(&mut outcome);
    changes.statements = counted.statements.split_off(counted.earlier_statements);
    changes.lines = counted.records;
    (outcome, changes)
}

/// Finds what the files alone show: statements that are missing, and lines that are there twice.
#[must_use]
pub fn check_files(files: &Files) -> Outcome {
    let mut findings = findings::Findings::new(history::StoredMismatches::default());
    let counted = counting::count(files, Vec::new(), Vec::new(), &Settings::default());
    findings.of_files(&counted);
    let mut outcome = Outcome { explained: counted.fresh.len(), postings: Vec::new(), ..counted.outcome };
    findings.finish(&mut outcome);
    outcome
}
