//! Differences between files and ledger.

use jiff::civil::Date;
use payments_values::ids::uuid_of;
use payments_values::money::{Amount, Currency};

/// The kind of discrepancy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// The file has money that the ledger lacks.
    MissingInLedger,
    /// The ledger has money that no file contains.
    MissingInFile,
    /// The amounts differ.
    Amount,
    /// The fees differ.
    Fee,
    /// The currencies differ.
    Currency,
    /// One is a credit and the other a debit.
    Direction,
    /// The file contains a movement twice.
    DuplicateLine,
    /// A refund that the ledger does not know.
    UnknownRefund,
    /// A chargeback that the ledger does not know.
    UnknownChargeback,
    /// The bank received a different amount than the provider paid out, or received nothing.
    PayOutDiffers,
    /// Statements are missing between two files.
    Gap,
    /// The wallet and the payment database differ.
    WalletDiffers,
}

impl Class {
    /// Every class with its machine-readable name.
    pub const NAMES: [(Self, &'static str); 12] = [
        (Self::MissingInLedger, "missing_in_ledger"),
        (Self::MissingInFile, "missing_in_file"),
        (Self::Amount, "amount"),
        (Self::Fee, "fee"),
        (Self::Currency, "currency"),
        (Self::Direction, "direction"),
        (Self::DuplicateLine, "duplicate_line"),
        (Self::UnknownRefund, "unknown_refund"),
        (Self::UnknownChargeback, "unknown_chargeback"),
        (Self::PayOutDiffers, "pay_out_differs"),
        (Self::Gap, "gap"),
        (Self::WalletDiffers, "wallet_differs"),
    ];

    /// The class's machine-readable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(class, _)| *class == self).map_or("", |(_, name)| name)
    }
}

/// How a mismatch is to be handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disposition {
    /// Corrected automatically.
    Corrected,
    /// Resolved by querying the provider for the outcome of the payment in `Mismatch::known`.
    AskProvider,
    /// The finance team must review the diagnosis and decide.
    Finance,
    /// No related ledger entry was found, so a person must investigate.
    Unexplained,
}

impl Disposition {
    /// Every disposition with its machine-readable name.
    pub const NAMES: [(Self, &'static str); 4] = [
        (Self::Corrected, "corrected"),
        (Self::AskProvider, "ask_provider"),
        (Self::Finance, "finance"),
        (Self::Unexplained, "unexplained"),
    ];

    /// The disposition's machine-readable name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(disposition, _)| *disposition == self).map_or("", |(_, name)| name)
    }

    /// Whether the mismatch needs manual review.
    #[must_use]
    pub fn is_open(self) -> bool {
        matches!(self, Self::Finance | Self::Unexplained)
    }
}

/// A difference between files and ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The kind of discrepancy.
    pub class: Class,
    /// How the mismatch is to be handled.
    pub disposition: Disposition,
    /// The statement in which the mismatch was found, identified by its account and its name.
    pub statement: String,
    /// The line of the file.
    pub line: Option<usize>,
    /// The day.
    pub date: Date,
    /// The reference that identifies the movement, usually taken from the statement line.
    pub reference: String,
    /// The id of the related ledger entry, if one was found.
    pub known: Option<String>,
    /// The currency of the amounts.
    pub currency: Currency,
    /// The amount in the ledger.
    pub in_ledger: Option<Amount>,
    /// The amount in the file.
    pub in_file: Option<Amount>,
    /// A human-readable diagnosis and the suggested action.
    pub explanation: String,
}

impl Mismatch {
    /// A deterministic id, so that every reconciliation gives the same mismatch the same id.
    #[must_use]
    pub fn id(&self) -> String {
        let date = self.date.to_string();
        let amount = self.in_file.or(self.in_ledger).unwrap_or_default().to_text(self.currency);
        let known = self.known.as_deref().unwrap_or_default();
        uuid_of(&[
            "mismatch",
            self.class.name(),
            &self.reference,
            known,
            &date,
            self.currency.code(),
            &amount,
        ])
    }
}
