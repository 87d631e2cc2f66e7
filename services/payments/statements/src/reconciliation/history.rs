//! What one reconciliation leaves to the next.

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

/// The state after all earlier reconciliations. The default is that of the first one.
#[derive(Debug, Default)]
pub struct History {
    /// All statements, in the order in which they were read.
    pub statements: Vec<Summary>,
    /// The records of [`super::Files::line_ids`] and of [`super::Files::corrected_days`].
    pub lines: Vec<(LineId, LineRecord)>,
    /// Lines that are not explained yet.
    pub open_lines: Vec<OpenLine<'static>>,
    /// The provider's pay-outs to the platform's bank account.
    pub pay_outs: Vec<PayOut>,
    /// The mismatches.
    pub mismatches: StoredMismatches,
    /// Bookings by hand that are in effect.
    pub bookings: Vec<Booking>,
    /// The days that were fetched from the provider's API, in all currencies.
    pub fetched: Option<RangeInclusive<Date>>,
}

/// What a reconciliation changes in the [`History`], apart from its mismatches and postings.
#[derive(Debug, Default)]
pub struct Changes<'a> {
    /// New statements.
    pub statements: Vec<Summary>,
    /// New and changed records.
    pub lines: Vec<(LineId, LineRecord)>,
    /// New and changed open lines.
    pub open_lines: Vec<OpenLine<'a>>,
    /// Lines that are no longer open.
    pub finished_lines: Vec<LineKey>,
    /// New and changed pay-outs.
    pub pay_outs: Vec<PayOut>,
    /// Entries that a line has settled.
    pub settled: Vec<&'a Entry>,
    /// Mismatches that no longer stand.
    pub resolutions: Vec<(String, Resolution)>,
}

/// The hash of what identifies a line. Equal lines share it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LineId(pub u128);

impl LineId {
    /// The id of this identity.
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

/// One of the equal lines of a [`LineId`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LineKey {
    /// What they share.
    pub id: LineId,
    /// Which one it is, from 1.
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

/// How often equal lines were counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LineRecord {
    /// The number of lines.
    pub count: u32,
    /// Whether the line was added to the pay-out that contains it.
    pub is_itemized: bool,
    /// What is needed to undo it, if the bank can withdraw it.
    pub revisable: Option<Box<Revisable>>,
}

/// A line that a later correction can withdraw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revisable {
    /// The hash of its account and day.
    pub day: LineId,
    /// For each of the equal lines, the creation of the latest file that has it.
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

/// A line that each reconciliation tries again, since a later file or entry may explain it.
#[derive(Clone, Debug)]
pub struct OpenLine<'a> {
    /// Which line it is.
    pub key: LineKey,
    /// Its statement.
    pub origin: Arc<Origin>,
    /// Its content.
    pub line: Cow<'a, Line>,
    /// Its mismatch. A carried balance has none while the other batch is still to come.
    pub mismatch: Option<MismatchName>,
    /// Whether it was booked as the arrival of a pay-out.
    pub is_booked: bool,
    /// Whether a reconciliation has seen that a person closed the mismatch.
    pub is_closed: bool,
}

/// Names a stored mismatch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MismatchName {
    /// Its id.
    pub id: String,
    /// Tells equal mismatches apart, from 1.
    pub ordinal: u32,
}

/// Money that the provider sends to the platform's bank account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOut {
    /// The provider's id. It is unique within a currency.
    pub id: String,
    /// The currency.
    pub currency: Currency,
    /// Words that the bank's line may contain: the ids, and last the provider's name.
    pub references: Vec<String>,
    /// The day on which it left.
    pub date: Date,
    /// The amount of its own line, if one was read.
    pub stated: Option<Amount>,
    /// The sum of the lines that name it in a column.
    pub itemized: Amount,
    /// Whether it has arrived or come back.
    pub is_finished: bool,
    /// The bank's line and its amount.
    pub arrival: Option<(LineKey, Amount)>,
    /// Whether a person has accepted that the bank received another amount.
    pub is_accepted: bool,
    /// It left an account of the ledger, which has booked it. Its arrival needs no posting.
    pub is_in_ledger: bool,
    /// How often the bank has withdrawn a line that was its arrival.
    pub withdrawals: u32,
    /// The id of the mismatch about it.
    pub mismatch: Option<String>,
}

impl PayOut {
    /// What the bank should receive. Reports may hold only some of the lines that name it, so its own line counts first.
    #[must_use]
    pub fn amount(&self) -> Amount {
        self.stated.unwrap_or(self.itemized)
    }
}

/// The mismatches of earlier reconciliations, by their ids.
#[derive(Debug, Default)]
pub struct StoredMismatches {
    /// Those that wait for people.
    pub open: Vec<(String, Mismatch)>,
    /// Those that people have closed, and that must never open again.
    pub closed_by_people: Vec<String>,
    /// Those that never needed people.
    pub automatic: Vec<String>,
    /// Those of `open` and `closed_by_people` that a later file has explained.
    pub explained: Vec<String>,
}

/// Why a mismatch no longer stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// A later file or entry explains it, or the bank has withdrawn its line.
    Explained,
    /// More is known now, and another mismatch says it.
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
