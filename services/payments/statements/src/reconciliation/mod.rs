//! Reconciles the statements of payment providers and banks against the ledger.
//!
//! Every statement line is either explained or reported as a [`Mismatch`]. Corrections are new postings, so
//! existing bookings are never modified. This module does no I/O: the ledger's entries, the statements and
//! the [`History`] are inputs.
//!
//! ```text
//!   the customer pays 100          clearing −100   seller +100
//!   the provider's fee is 3        clearing   +3   fees     −3
//!   the bank receives 97           clearing  +97   bank    −97     clearing is zero: every cent is explained
//! ```
//!
//! | file | job |
//! |---|---|
//! | `counting` | deduplicates lines, and finds those that a bank has withdrawn |
//! | `matching` | matches lines to the ledger (`entries`), to pay-outs (`pay_outs`) or to each other (`offsets`) |
//! | `findings` | raises, updates and closes mismatches |
//! | `history` | the state that persists between reconciliations |
//!
//! # Invariant
//!
//! Once every line is explained, the ledger's entries plus the postings change the clearing and bank accounts
//! by exactly what the statements show, in each currency. This holds regardless of how the lines were split
//! into files, or the order in which those were imported.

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

/// The default number of days allowed for a ledger entry to appear in a statement, or for a pay-out to reach
/// the bank.
pub const DEFAULT_GRACE_DAYS: i32 = 5;

type Map<K, V> = hashbrown::HashMap<K, V, rustc_hash::FxBuildHasher>;

/// The ledger's record of a movement of money at a provider or bank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its id in the ledger.
    pub id: String,
    /// The kind of movement.
    pub kind: LineKind,
    /// The amount before fees: above zero if money came in.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The fee, if it is known.
    pub fee: Option<Amount>,
    /// The amount and currency by which our balance at the provider changed, if the provider reported them.
    /// They differ from `amount` and `currency` if the provider converted the money.
    pub in_balance: Option<(Amount, Currency)>,
    /// The day.
    pub date: Date,
    /// The day of the latest request to the provider, if there was one. A request can wait long for funds.
    pub sent_on: Option<Date>,
    /// Ids other than `id` by which a statement may refer to this entry.
    pub references: Vec<String>,
    /// The entry's reconciliation status.
    pub state: EntryState,
}

/// The reconciliation status of a ledger entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryState {
    /// The outcome is not known yet, or nothing was paid as far as the ledger knows.
    Pending,
    /// The entry is booked and should appear in a statement.
    Booked,
    /// The entry has already been matched to a line of an earlier statement.
    Settled,
}

/// A transaction of the ledger: amounts by account, which sum to zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Posting {
    /// The idempotency key. It is derived from the posting's cause, so repeating the posting books nothing
    /// twice.
    pub transaction_id: String,
    /// The accounts and their changes.
    pub legs: [(String, Amount); 2],
    /// The currency.
    pub currency: Currency,
    /// A human-readable description of the posting's cause.
    pub reason: String,
}

impl Posting {
    /// Adds `amount` to the first account, and takes it from the second.
    fn new(
        transaction_id: String,
        [to, from]: [&str; 2],
        amount: Amount,
        currency: Currency,
        reason: String,
    ) -> Self {
        Self { transaction_id, legs: [(to.to_owned(), amount), (from.to_owned(), -amount)], currency, reason }
    }
}

/// Settings of a reconciliation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The number of days allowed for a ledger entry to appear in a statement, or for a pay-out to reach the
    /// bank.
    pub grace_days: i32,
    /// Whether bank statement lines may match ledger entries. The payment service's own ledger records only
    /// movements at the provider.
    pub has_bank_entries: bool,
    /// The clearing account, which tracks the money held at the provider.
    pub clearing: String,
    /// The account for fees.
    pub fees: String,
    /// The account for money at the bank.
    pub bank: String,
    /// The foreign exchange account. When the provider converts a payment to another currency, this account
    /// is the counterparty in both currencies.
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

/// How a reconciliation treated an imported statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// It was read for the first time.
    Fresh,
    /// It was read before, and is not counted again.
    Repeated,
    /// The bank has corrected or deleted it.
    Replaced,
}

/// A statement passed to a reconciliation, and how it was treated.
#[derive(Clone, Debug)]
pub struct ReadStatement {
    /// The statement's identity, period and balances.
    pub summary: continuity::Summary,
    /// How many lines it has.
    pub lines: usize,
    /// Whether the statement was new, repeated or replaced.
    pub reading: Reading,
}

/// What a reconciliation found.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The statements, the oldest first.
    pub statements: Vec<ReadStatement>,
    /// The number of lines in the statements imported for the first time.
    pub lines: usize,
    /// The number of new lines that were explained.
    pub explained: usize,
    /// The number of lines skipped because earlier files contained them.
    pub repeated: usize,
    /// The number of earlier mismatches that this reconciliation closed.
    pub resolved: usize,
    /// Differences: those of earlier reconciliations that are still open, then the new ones.
    pub mismatches: Vec<Mismatch>,
    /// How many leading elements of `mismatches` are unchanged from earlier reconciliations.
    pub earlier_mismatches: usize,
    /// Fees, pay-outs and conversions to book.
    pub postings: Vec<Posting>,
}

impl Outcome {
    /// Whether no mismatch needs manual review.
    #[must_use]
    pub fn is_explained(&self) -> bool {
        !self.mismatches.iter().any(|mismatch| mismatch.disposition.is_open())
    }

    /// Merges this outcome with that of the reconciliation that followed it.
    #[must_use]
    pub fn followed_by(mut self, mut next: Self) -> Self {
        self.statements.append(&mut next.statements);
        self.postings.append(&mut next.postings);
        // Of the earlier outcome's mismatches, keep only those that were corrected automatically. Any that
        // are still open or awaiting the provider also appear in `next`.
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

/// Checks statements without a ledger, reporting gaps between them and duplicate lines.
#[must_use]
pub fn check_files(files: &Files) -> Outcome {
    let mut findings = findings::Findings::new(history::StoredMismatches::default());
    let counted = counting::count(files, Vec::new(), Vec::new(), &Settings::default());
    findings.of_files(&counted);
    let mut outcome = Outcome { explained: counted.fresh.len(), postings: Vec::new(), ..counted.outcome };
    findings.finish(&mut outcome);
    outcome
}
