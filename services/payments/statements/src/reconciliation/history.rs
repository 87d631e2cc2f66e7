//! The state that persists between reconciliations. The caller loads and stores it.

use super::{Entry, Mismatch};
use crate::statement::continuity::Summary;
use crate::statement::{Format, Line};
use jiff::civil::Date;
use payments_values::money::{Amount, Currency};
use ring::digest::{SHA256, digest};
use std::borrow::Cow;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The state left by all earlier reconciliations. Use the default for the first one.
#[derive(Debug, Default)]
pub struct History {
    /// All statements, in the order in which they were read.
    pub statements: Vec<Summary>,
    /// The stored line records for the ids in [`super::Files::line_ids`] and the days in
    /// [`super::Files::corrected_days`].
    pub lines: Vec<(LineId, LineRecord)>,
    /// Lines that are not explained yet.
    pub open_lines: Vec<OpenLine<'static>>,
    /// The provider's pay-outs to the platform's bank account.
    pub pay_outs: Vec<PayOut>,
    /// The mismatches.
    pub mismatches: StoredMismatches,
    /// The manual bookings that are in effect.
    pub bookings: Vec<Booking>,
    /// The days that were fetched from the provider's API, in all currencies.
    pub fetched: Option<RangeInclusive<Date>>,
}

/// What a reconciliation changes in the [`History`], apart from its mismatches and postings.
#[derive(Debug, Default)]
pub struct Changes<'a> {
    /// New statements.
    pub statements: Vec<Summary>,
    /// The new and changed deduplication records of statement lines.
    pub lines: Vec<(LineId, LineRecord)>,
    /// New and changed open lines.
    pub open_lines: Vec<OpenLine<'a>>,
    /// Lines that are no longer open.
    pub finished_lines: Vec<LineKey>,
    /// New and changed pay-outs.
    pub pay_outs: Vec<PayOut>,
    /// The ledger entries that this reconciliation matched to a statement line.
    pub settled: Vec<&'a Entry>,
    /// The ids of resolved mismatches, each with the reason.
    pub resolutions: Vec<(String, Resolution)>,
}

/// The hash of a statement line's identifying fields. Identical lines have the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LineId(pub u128);

impl LineId {
    /// Hashes a line's identity string.
    #[must_use]
    pub fn of(identity: &str) -> Self {
        let hash = digest(&SHA256, identity.as_bytes());
        Self(u128::from_be_bytes(*hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes")))
    }

    /// Reads what [`fmt::Display`] writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        u128::from_str_radix(text, 16).ok().map(Self)
    }
}

impl fmt::Display for LineId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// Identifies one statement line among those that share a [`LineId`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LineKey {
    /// The id shared by all identical lines.
    pub id: LineId,
    /// This line's ordinal among the identical lines, starting at 1.
    pub occurrence: u32,
}

impl LineKey {
    /// Reads what [`fmt::Display`] writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (id, occurrence) = text.split_once('/')?;
        Some(Self { id: LineId::parse(id)?, occurrence: occurrence.parse().ok()? })
    }
}

impl fmt::Display for LineKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.id, self.occurrence)
    }
}

/// The deduplication record for the lines that share one id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LineRecord {
    /// How many identical lines have been counted as separate movements.
    pub count: u32,
    /// Whether this line's amount has already been added to the total of the pay-out that settled it. Some
    /// provider reports name that pay-out for each line, and this flag keeps the amount from being added
    /// twice.
    pub is_itemized: bool,
    /// The data needed to undo the line. Present only if the statement's format lets the bank retract lines
    /// in a later correction.
    pub revisable: Option<Box<Revisable>>,
}

/// The data needed to undo a statement line if the bank later retracts it in a corrected statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revisable {
    /// The hash of the line's account and day, by which a correction for that day finds the line.
    pub day: LineId,
    /// For each identical line, the creation time of the newest file that contains it.
    pub created: Vec<String>,
    /// The fee that was booked for it.
    pub fee: Amount,
}

/// The statement that a line is from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The format.
    pub format: Format,
    /// The account.
    pub account: String,
    /// The currency.
    pub currency: Currency,
    /// The statement's name.
    pub name: String,
    /// The statement's number.
    pub number: Option<u32>,
}

/// An unmatched statement line. Every reconciliation retries it, since a later file or ledger entry may
/// explain it.
#[derive(Clone, Debug)]
pub struct OpenLine<'a> {
    /// The line's unique key.
    pub key: LineKey,
    /// Its statement.
    pub origin: Arc<Origin>,
    /// Its content.
    pub line: Cow<'a, Line>,
    /// The mismatch raised for this line. A line that carries a balance between two settlement batches has
    /// none until the other batch has been imported.
    pub mismatch: Option<MismatchName>,
    /// Whether this bank line has been booked as the arrival of one of the provider's pay-outs.
    pub is_booked: bool,
    /// Whether a person had closed the line's mismatch when a reconciliation last processed the line.
    pub is_closed: bool,
}

/// A reference to a stored mismatch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MismatchName {
    /// Its id.
    pub id: String,
    /// Distinguishes otherwise identical mismatches, starting at 1.
    pub ordinal: u32,
}

/// Money that the provider sends to the platform's bank account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOut {
    /// The provider's id. It is unique within a currency.
    pub id: String,
    /// The currency.
    pub currency: Currency,
    /// Strings to look for in the bank's line: the pay-out's ids, followed by the provider's name.
    pub references: Vec<String>,
    /// The day on which the provider sent the pay-out.
    pub date: Date,
    /// The amount of the pay-out's own line in the provider's report, if that line has been imported.
    pub stated: Option<Amount>,
    /// The net total of the lines that reports attribute to this pay-out.
    pub itemized: Amount,
    /// Whether the pay-out has reached the bank or been returned to the provider.
    pub is_finished: bool,
    /// The bank statement line matched as this pay-out's arrival, and its amount.
    pub arrival: Option<(LineKey, Amount)>,
    /// Whether the bank received a different amount than the provider paid out, and a person has accepted
    /// that by closing the mismatch.
    pub is_accepted: bool,
    /// Whether the ledger has already booked this pay-out from one of its accounts. If so, its arrival needs
    /// no posting.
    pub is_in_ledger: bool,
    /// How many times a bank's correction has retracted the statement line that was matched as this pay-out's
    /// arrival.
    pub withdrawals: u32,
    /// The id of the mismatch raised for this pay-out, if any.
    pub mismatch: Option<String>,
}

impl PayOut {
    /// The amount that the bank should receive. This is the amount on the pay-out's own report line, if that
    /// has been imported. The sum of the lines attributed to the pay-out is only a fallback, because the
    /// imported reports may lack some of them.
    #[must_use]
    pub fn amount(&self) -> Amount {
        self.stated.unwrap_or(self.itemized)
    }
}

/// The mismatches of earlier reconciliations, by their ids.
#[derive(Debug, Default)]
pub struct StoredMismatches {
    /// Mismatches awaiting manual review.
    pub open: Vec<(String, Mismatch)>,
    /// Mismatches closed by a person, which a reconciliation must never reopen.
    pub closed_by_people: Vec<String>,
    /// Mismatches handled automatically, without review.
    pub automatic: Vec<String>,
    /// The mismatches in `open` or `closed_by_people` that a later file has explained.
    pub explained: Vec<String>,
    /// The mismatches in `open` or `closed_by_people` that are known only from a manual booking, because a
    /// restored database has forgotten their lines. A line that is imported again takes its mismatch over.
    pub stand_ins: Vec<String>,
}

/// How a mismatch was resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// A later file or entry explains it, or the bank has withdrawn its line.
    Explained,
    /// Another mismatch with a more accurate diagnosis has replaced it.
    Superseded,
}

/// A transfer with which a person has closed a mismatch.
#[derive(Clone, Debug)]
pub struct Booking {
    /// Its id.
    pub id: String,
    /// The id of the mismatch.
    pub mismatch_id: String,
    /// The mismatch.
    pub mismatch: Mismatch,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
}
