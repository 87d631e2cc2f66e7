//! Statements of banks and providers: one type for all formats, and the checks that any of them must pass.
//!
//! ```text
//!   bytes ─▶ text: encoding, line ends ─▶ camt053, mt940, bai2          ─▶ Statement ─▶ check
//!                                       └▶ table ─▶ stripe, adyen       ─▶
//!                                            └ spelling: numbers and dates as people's spreadsheets write them
//! ```
//!
//! A file is read whole or refused with the line and the cause: nothing of it is skipped silently.

mod adyen;
mod bai2;
mod camt053;
pub mod continuity;
mod mt940;
pub mod spelling;
mod stripe;
pub mod table;
pub mod text;

use crate::money::{Amount, Currency};
use jiff::civil::Date;
use ring::digest::{SHA256, digest};
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

pub use spelling::{DateOrder, DecimalSign, Spelling};

/// The longest file that is read. A year of a busy account is a tenth of it.
pub const MAX_FILE_LEN: usize = 512 << 20;

/// Why a statement is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct StatementError {
    /// The line of the file, from 1.
    pub line: Option<usize>,
    /// What is wrong, and the remedy.
    pub cause: String,
}

impl fmt::Display for StatementError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        f.write_str(&self.cause)
    }
}

impl StatementError {
    /// An error of the whole file.
    pub(crate) fn new(cause: impl Into<String>) -> Self {
        Self { line: None, cause: cause.into() }
    }

    /// An error in this line.
    pub(crate) fn at(line: usize, cause: impl Into<String>) -> Self {
        Self { line: Some(line), cause: cause.into() }
    }
}

/// The format of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    /// ISO 20022, a bank's statement in XML.
    Camt053,
    /// SWIFT's text format.
    Mt940,
    /// The format of banks in the USA and Canada.
    Bai2,
    /// Balance transactions of Stripe as CSV.
    Stripe,
    /// Adyen's settlement details as CSV.
    Adyen,
}

impl Format {
    /// Its name for people.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Camt053 => "camt.053",
            Self::Mt940 => "MT940",
            Self::Bai2 => "BAI2",
            Self::Stripe => "Stripe",
            Self::Adyen => "Adyen",
        }
    }

    /// Whether a payment provider wrote it, and not a bank.
    #[must_use]
    pub fn is_of_provider(self) -> bool {
        matches!(self, Self::Stripe | Self::Adyen)
    }
}

/// A balance at the end or the beginning of a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Balance {
    /// The booked balance.
    pub amount: Amount,
    /// Its day.
    pub date: Date,
}

/// A statement's own number, with which statements follow each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementNumber {
    /// The number. Many banks begin with 1 each year.
    pub number: u32,
    /// The page, if a statement has several.
    pub page: Option<u32>,
}

/// What a line is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineKind {
    /// A customer paid.
    Payment,
    /// A customer got money back.
    Refund,
    /// A refund that came back.
    ReturnedRefund,
    /// The customer's bank took the money back.
    Chargeback,
    /// A chargeback that was won.
    ReversedChargeback,
    /// The provider pays out to the bank account.
    PayOut,
    /// A pay-out that came back.
    ReturnedPayOut,
    /// A fee on a line of its own.
    Fee,
    /// A credit or debit of a bank account.
    Transfer,
    /// Any other change, such as a reserve.
    Other,
}

/// One movement of money.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The line of the file in which it begins.
    pub position: usize,
    /// The day on which it was booked.
    pub date: Date,
    /// What it is about.
    pub kind: LineKind,
    /// The change of the balance: fees are deducted.
    pub net: Amount,
    /// The provider's fee. Negative if it is returned.
    pub fee: Amount,
    /// The amount in the customer's currency, if that is another one.
    pub original: Option<(Amount, Currency)>,
    /// The id that the bank or provider gave this movement.
    pub id: Option<String>,
    /// All references that may name a payment.
    pub references: Vec<String>,
    /// The text for people.
    pub description: String,
}

impl Line {
    /// The amount before fees.
    #[must_use]
    pub fn gross(&self) -> Amount {
        self.net + self.fee
    }
}

/// A statement of an account in one currency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The format of its file.
    pub format: Format,
    /// The account, as the file names it.
    pub account: String,
    /// The currency of all balances and lines.
    pub currency: Currency,
    /// The statement's name in the file.
    pub name: String,
    /// Its number, if it has one.
    pub number: Option<StatementNumber>,
    /// The balance before the first line.
    pub opening: Option<Balance>,
    /// The balance after the last line.
    pub closing: Option<Balance>,
    /// The movements in the file's order.
    pub lines: Vec<Line>,
}

impl Statement {
    /// The last day that it covers.
    #[must_use]
    pub fn last_day(&self) -> Option<Date> {
        let booked = self.lines.iter().map(|line| line.date).max();
        self.closing.map(|balance| balance.date).max(booked)
    }

    /// The first day that it covers.
    #[must_use]
    pub fn first_day(&self) -> Option<Date> {
        self.lines.iter().map(|line| line.date).min().or(self.closing.map(|balance| balance.date))
    }

    /// A hash of the content. The same statement has the same one, however its file was saved.
    #[must_use]
    pub fn digest(&self) -> String {
        let mut text = format!(
            "{:?}\n{}\n{}\n{}\n{:?}\n{:?}\n{:?}\n",
            self.format, self.account, self.currency, self.name, self.number, self.opening, self.closing
        );
        for Line { position: _, date, kind, net, fee, original, id, references, description } in &self.lines {
            let _ = writeln!(
                text,
                "{date} {kind:?} {net:?} {fee:?} {original:?} {id:?} {references:?} {description:?}"
            );
        }
        digest(&SHA256, text.as_bytes()).as_ref().iter().fold(String::new(), |mut hex, byte| {
            let _ = write!(hex, "{byte:02x}");
            hex
        })
    }

    /// Whether the opening balance and the lines make the closing balance. `None` if a balance is missing, so
    /// that it cannot be told.
    #[must_use]
    pub fn adds_up(&self) -> Option<bool> {
        let (opening, closing) = (self.opening?, self.closing?);
        let movements: Amount = self.lines.iter().map(|line| line.net).sum();
        Some(opening.amount + movements == closing.amount)
    }

    /// Refuses a statement whose lines do not lead from its opening to its closing balance.
    fn check(self) -> Result<Self, StatementError> {
        if self.adds_up() != Some(false) {
            return Ok(self);
        }
        let text = |amount: Amount| amount.to_text(self.currency);
        let [opening, closing] = [self.opening, self.closing]
            .map(|balance| balance.map_or(Amount::ZERO, |balance| balance.amount));
        let movements: Amount = self.lines.iter().map(|line| line.net).sum();
        Err(StatementError::new(format!(
            "statement {} of {} does not add up: opening balance {} and {} lines of {} make {}, but the closing balance is {} {}. Lines \
             are missing or were changed: get the file again",
            self.name,
            self.account,
            text(opening),
            self.lines.len(),
            text(movements),
            text(opening + movements),
            text(closing),
            self.currency,
        )))
    }
}

/// Reads all statements of a file.
///
/// # Errors
/// The file is none of the formats, is cut off, or does not add up. The error has the line and the remedy.
pub fn read(bytes: &[u8], spelling: Spelling) -> Result<Vec<Statement>, StatementError> {
    let text = text::decode(bytes)?;
    let beginning = text.trim_start();
    let statements = if beginning.starts_with('<') {
        camt053::read(&text)?
    } else if bai2::is_bai2(beginning) {
        bai2::read(&text)?
    } else if mt940::is_mt940(&text) {
        mt940::read(&text)?
    } else if let Some(table) = stripe::table(&text)? {
        stripe::read(&table, spelling)?
    } else if let Some(table) = adyen::table(&text)? {
        adyen::read(&table, spelling)?
    } else {
        return Err(unknown_format(beginning));
    };
    statements.into_iter().map(Statement::check).collect()
}

fn unknown_format(text: &str) -> StatementError {
    let head = text.lines().take(30).collect::<String>().to_lowercase();
    let cause = if head.contains("starting_balance") || head.contains("reporting_category") {
        "this is a summary of Stripe: download \"Balance change from activity\" or the payout reconciliation as itemized CSV"
    } else if head.contains("psp reference") {
        "this is another report of Adyen: download the \"Settlement details report\""
    } else {
        "this is no statement in a known format: camt.053, MT940, BAI2, Stripe's itemized balance transactions or Adyen's \
         settlement details as CSV. If a spreadsheet has saved it, take the file as it was downloaded"
    };
    StatementError::new(cause)
}

/// Collects references: without blanks around them, each once, and without the words for "none".
#[derive(Default)]
struct References {
    seen: BTreeSet<String>,
    list: Vec<String>,
}

impl References {
    fn add(&mut self, reference: &str) {
        let reference = reference.trim();
        let is_none = matches!(reference, "" | "NOTPROVIDED" | "NONREF" | "NOTAVAILABLE" | "-");
        if !is_none && self.seen.insert(reference.to_owned()) {
            self.list.push(reference.to_owned());
        }
    }

    fn finish(self) -> Vec<String> {
        self.list
    }
}
