//! Parses bank and provider statements of every supported format into one type, and validates them.
//!
//! ```text
//!   bytes ─▶ text: encoding, line ends ─▶ camt053, mt940, bai2          ─▶ Statement ─▶ check
//!                                       └▶ table ─▶ stripe, adyen       ─▶
//!                                            └ spelling: numbers and dates as people's spreadsheets write them
//! ```
//!
//! A file is either parsed completely or rejected with a line number and a reason. Malformed data is never
//! silently skipped.

mod adyen;
mod bai2;
mod camt053;
pub mod continuity;
mod mt940;
pub mod spelling;
mod stripe;
pub mod stripe_api;
pub mod table;
pub mod text;
mod xml;

use jiff::civil::Date;
use payments_values::money::{Amount, Currency};
use ring::digest::{Context, SHA256};
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};
use std::io;
use text::{Source, Text};

pub use spelling::{DateOrder, DecimalSign, Spelling, SpellingArgs};

/// The maximum file size in bytes, enough for about six million camt.053 entries.
pub const MAX_FILE_LEN: u64 = 4 << 30;

/// Why a statement file was rejected.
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

impl From<&io::Error> for StatementError {
    fn from(error: &io::Error) -> Self {
        let own = error.get_ref().and_then(|inner| inner.downcast_ref::<Self>());
        own.cloned().unwrap_or_else(|| Self::new(format!("the file cannot be read: {error}")))
    }
}

impl From<io::Error> for StatementError {
    fn from(error: io::Error) -> Self {
        Self::from(&error)
    }
}

impl StatementError {
    /// An error of the whole file.
    pub fn new(cause: impl Into<String>) -> Self {
        Self { line: None, cause: cause.into() }
    }

    /// An error in this line.
    pub(crate) fn at(line: usize, cause: impl Into<String>) -> Self {
        let mut cause = cause.into();
        // A cause quotes a cell, which can be huge. The remedy is at its end.
        if cause.len() > 600 {
            cause.replace_range(
                cause.floor_char_boundary(200)..cause.floor_char_boundary(cause.len() - 300),
                "…",
            );
        }
        Self { line: Some(line), cause }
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
    /// All formats.
    pub const ALL: [Self; 5] = [Self::Camt053, Self::Mt940, Self::Bai2, Self::Stripe, Self::Adyen];

    /// The format's display name.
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

    /// Whether this is a payment provider's format, as opposed to a bank's.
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

/// A statement's sequence number, used to detect missing statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatementNumber {
    /// The number. Many banks begin with 1 each year.
    pub number: u32,
    /// The page, if a statement has several.
    pub page: Option<u32>,
}

/// The kind of movement that a statement line records.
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
    /// A delayed payment that the provider had credited, and that has failed.
    FailedPayment,
    /// A transfer to a seller's connected account. It never reaches the platform's bank.
    SellerTransfer,
    /// A transfer to a seller's connected account was fully or partly reversed.
    ReversedSellerTransfer,
    /// A balance that one of Adyen's batches carries to the next.
    CarriedBalance,
    /// Money that the provider holds back, or releases.
    Reserve,
    /// Any other change.
    Other,
}

impl LineKind {
    /// All kinds with their names in the database.
    pub const NAMES: [(Self, &'static str); 15] = [
        (Self::Payment, "payment"),
        (Self::Refund, "refund"),
        (Self::ReturnedRefund, "returned_refund"),
        (Self::Chargeback, "chargeback"),
        (Self::ReversedChargeback, "reversed_chargeback"),
        (Self::PayOut, "pay_out"),
        (Self::ReturnedPayOut, "returned_pay_out"),
        (Self::Fee, "fee"),
        (Self::Transfer, "transfer"),
        (Self::FailedPayment, "failed_payment"),
        (Self::SellerTransfer, "seller_transfer"),
        (Self::ReversedSellerTransfer, "reversed_seller_transfer"),
        (Self::CarriedBalance, "carried_balance"),
        (Self::Reserve, "reserve"),
        (Self::Other, "other"),
    ];

    /// Maps this kind to the coarser one that goes into a statement's content hash (`Statement::digest`).
    /// Those hashes are stored, and posting ids are derived from them, so this mapping must not change.
    fn in_digest(self) -> Self {
        match self {
            Self::FailedPayment => Self::Refund,
            Self::SellerTransfer | Self::ReversedSellerTransfer | Self::CarriedBalance | Self::Reserve => {
                Self::Other
            }
            kind => kind,
        }
    }
}

/// The automatic pay-out that a provider's report attributes a line to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOutName {
    /// The provider's id.
    pub id: String,
    /// The day on which it is expected at the bank.
    pub date: Option<Date>,
}

/// The version of one account's data for one day, in formats that let banks correct earlier reports (BAI2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revision {
    /// The day.
    pub day: Date,
    /// The file's creation time, as a string that sorts chronologically.
    pub created: String,
    /// Whether it replaces all that was reported earlier for this account and day. A deletion has no lines.
    pub replaces: bool,
}

/// One movement of money.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The line number at which this movement starts in the file.
    pub position: usize,
    /// The day on which it was booked.
    pub date: Date,
    /// The kind of movement.
    pub kind: LineKind,
    /// The change in the balance, after fees.
    pub net: Amount,
    /// The provider's fee. Negative if it is returned.
    pub fee: Amount,
    /// The amount in the customer's currency, if that differs from the statement's.
    pub original: Option<(Amount, Currency)>,
    /// The id that the bank or provider gave this movement.
    pub id: Option<String>,
    /// All references that may name a payment.
    pub references: Vec<String>,
    /// The free-text description.
    pub description: String,
    /// The provider's automatic pay-out to our bank that includes this line, if the report names one.
    pub pay_out: Option<Box<PayOutName>>,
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
    /// Which version of the day's data this statement is, if its format lets banks correct earlier reports.
    pub revision: Option<Revision>,
    /// The movements in the file's order.
    pub lines: Vec<Line>,
}

impl Statement {
    /// The last day that it covers.
    #[must_use]
    pub fn last_day(&self) -> Option<Date> {
        let booked = self.lines.iter().map(|line| line.date).max();
        self.closing
            .map(|balance| balance.date)
            .max(booked)
            .or(self.revision.as_ref().map(|revision| revision.day))
    }

    /// The first day that it covers.
    #[must_use]
    pub fn first_day(&self) -> Option<Date> {
        self.lines.iter().map(|line| line.date).min().or_else(|| self.last_day())
    }

    /// A hash of the parsed content, so it does not depend on the file's encoding or formatting.
    #[must_use]
    pub fn digest(&self) -> String {
        let mut text = format!(
            "{:?}\n{}\n{}\n{}\n{:?}\n{:?}\n{:?}\n",
            self.format, self.account, self.currency, self.name, self.number, self.opening, self.closing
        );
        let mut hash = Context::new(&SHA256);
        hash.update(text.as_bytes());
        for Line { date, kind, net, fee, original, id, references, description, .. } in &self.lines {
            let kind = kind.in_digest();
            text.clear();
            let _ = writeln!(
                text,
                "{date} {kind:?} {net:?} {fee:?} {original:?} {id:?} {references:?} {description:?}"
            );
            hash.update(text.as_bytes());
        }
        hex::encode(hash.finish())
    }

    /// Whether the opening balance plus the lines equals the closing balance. `None` if either balance is
    /// missing.
    #[must_use]
    pub fn adds_up(&self) -> Option<bool> {
        let (opening, closing) = (self.opening?, self.closing?);
        let movements: Amount = self.lines.iter().map(|line| line.net).sum();
        Some(opening.amount + movements == closing.amount)
    }

    /// Rejects a statement whose opening balance and lines do not add up to its closing balance.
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

/// Detects a file's format and parses all its statements. The file is streamed, and only the parsed lines are
/// kept in memory.
///
/// # Errors
/// The file has an unknown format, is truncated, or does not add up. The error gives the line and the remedy.
pub fn read(source: &mut dyn Source, spelling: Spelling) -> Result<Vec<Statement>, StatementError> {
    let text = &mut Text::open(source, spelling)?;
    let statements = if text.head().starts_with('<') {
        camt053::read(text)?
    } else if bai2::is_bai2(text.head()) {
        bai2::read(text.allow_windows_1252()?)?
    } else if mt940::is_mt940(text.head()) {
        mt940::read(text.allow_windows_1252()?)?
    } else if let Some(table) = stripe::table(text) {
        stripe::read(text, &table.of_provider())?
    } else if let Some(table) = adyen::table(text) {
        adyen::read(text, &table.of_provider())?
    } else {
        return Err(unknown_format(text.head()));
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
        "this is not a statement in a known format: camt.053, MT940, BAI2, Stripe's itemized balance transactions or Adyen's \
         settlement details as CSV. If a spreadsheet has saved it, take the file as it was downloaded"
    };
    StatementError::new(cause)
}

/// Collects trimmed, unique references, skipping placeholders such as `NONREF`.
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

    fn finish(mut self) -> Vec<String> {
        self.list.shrink_to_fit();
        self.list
    }
}
