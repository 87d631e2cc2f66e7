//! Manual bookings: transfers by which the finance team resolves a reconciliation mismatch. Each records who
//! decided it and why.
//!
//! This file holds the rules and does no I/O. `database::bookings` stores bookings, and [`sending`] sends
//! them to the wallet.
//!
//! ```text
//!   an open mismatch ──▶ PENDING: the mismatch is closed ──▶ DONE ──▶ a reversal is DONE: the mismatch is open again
//!                            └─▶ REJECTED by the wallet: the mismatch is open again, with the reason
//! ```
//!
//! # Invariants
//! - A mismatch has at most one booking in effect.
//! - A booking's id is derived from the mismatch and its booking count, so the wallet deduplicates retries.

pub mod sending;

use crate::database::DatabaseError;
use crate::database::mismatches::StoredMismatch;
use crate::executor::{BANK, CONVERSIONS, DEBTS, FEES, HELD};
use crate::money::{Amount, Currency};
use crate::reconciliation::Class;
use crate::time::Time;
use crate::wallet::Transfer;

/// The value of a mismatch's `statement` field when the mismatch does not come from a statement file. The
/// service raises such mismatches itself, when it cannot account for money at the provider.
pub const OWN_STATEMENT: &str = "payments";
const MAX_NAME_CHARS: usize = 64;
const MAX_REASON_CHARS: usize = 500;

/// The status of a manual booking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BookingStatus {
    /// The wallet has not answered yet.
    Pending,
    /// The wallet has moved the money.
    Done,
    /// The wallet has rejected it. No money moved.
    Rejected,
}

impl BookingStatus {
    /// All states with their names in the database and in exports.
    pub const NAMES: [(Self, &'static str); 3] =
        [(Self::Pending, "PENDING"), (Self::Done, "DONE"), (Self::Rejected, "REJECTED")];
}

/// The person who made a manual decision, and their reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Author {
    /// The person's name.
    pub name: String,
    /// The reason.
    pub reason: String,
}

impl Author {
    /// Trims and validates the name and the reason.
    ///
    /// # Errors
    /// Either is empty, too long, or more than one line.
    pub fn new(name: &str, reason: &str) -> Result<Self, BookingError> {
        Ok(Self {
            name: line("the name", name, MAX_NAME_CHARS)?,
            reason: line("the reason", reason, MAX_REASON_CHARS)?,
        })
    }
}

fn line(field: &str, text: &str, max_chars: usize) -> Result<String, BookingError> {
    let text = text.trim();
    if !(1..=max_chars).contains(&text.chars().count()) || text.contains(char::is_control) {
        return Err(BookingError::Invalid(format!(
            "{field} must be one line of 1 to {max_chars} characters"
        )));
    }
    Ok(text.to_owned())
}

/// A manual transfer that the finance team entered for a mismatch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Booking {
    /// The transfer. Its `transaction_id` is the booking's id.
    pub transfer: Transfer,
    /// The id of the mismatch.
    pub mismatch: String,
    /// The id of the booking that this one reverses.
    pub reverses: Option<String>,
    /// Who decided it, and why.
    pub author: Author,
    /// When the booking was entered.
    pub booked_at: Time,
    /// The booking's status.
    pub status: BookingStatus,
    /// Why the wallet rejected it.
    pub rejection: Option<String>,
}

impl Booking {
    /// The booking's id, which is also its transaction id in the wallet.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.transfer.transaction_id
    }

    /// Describes the booking's outcome for the person who entered it.
    #[must_use]
    pub fn outcome(&self) -> String {
        let Transfer { from, to, amount, currency, .. } = &self.transfer;
        let what = format!("{} {currency} from {from} to {to}", amount.to_text(*currency));
        let [before, after] =
            if self.reverses.is_some() { ["closed", "open again"] } else { ["open", "closed"] };
        match self.status {
            BookingStatus::Done => format!("{what} is booked, and the mismatch is {after}"),
            BookingStatus::Pending => format!(
                "{what} is recorded, but the wallet has not answered: the service keeps sending it. If the wallet rejects it, the mismatch is {before}"
            ),
            BookingStatus::Rejected => format!(
                "the wallet rejected {what} ({}). Nothing was booked, and the mismatch stays {before}",
                self.rejection.as_deref().unwrap_or_default()
            ),
        }
    }
}

/// Why nothing was booked.
#[derive(Debug, thiserror::Error)]
pub enum BookingError {
    /// A field is missing or wrong.
    #[error("{0}")]
    Invalid(String),
    /// The id is unknown.
    #[error("{0}")]
    NotFound(String),
    /// A concurrent request changed the mismatch or booking, or the booking is in the wrong state.
    #[error("{0}")]
    Conflict(String),
    /// The database has failed.
    #[error(transparent)]
    Database(#[from] DatabaseError),
}

/// The accounts and amount of a booking, any of which may still be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Draft {
    /// The debit account.
    pub from: Option<String>,
    /// The credit account.
    pub to: Option<String>,
    /// The amount, as a decimal string.
    pub amount: Option<String>,
}

/// How much more the provider or bank has than the ledger says. `None` if the mismatch does not show it.
fn surplus(mismatch: &StoredMismatch) -> Option<Amount> {
    let StoredMismatch { in_file, in_ledger, .. } = *mismatch;
    let surplus = match mismatch.class {
        // For these classes, `in_ledger` is the amount of a related payment, so it must not be subtracted.
        Class::MissingInLedger | Class::DuplicateLine | Class::UnknownRefund | Class::UnknownChargeback => {
            in_file?
        }
        Class::MissingInFile | Class::Amount | Class::Direction | Class::PayOutDiffers => {
            in_file.unwrap_or_default() - in_ledger?
        }
        _ => return None,
    };
    Some(surplus).filter(|surplus| !surplus.is_zero())
}

/// Whether the mismatch is about a failed refund whose money is parked in `payments-held`.
fn is_parked(mismatch: &StoredMismatch) -> bool {
    mismatch.statement == OWN_STATEMENT && mismatch.class == Class::MissingInFile
}

impl Draft {
    /// Prefills the fields that follow from the mismatch: the amount and the service's side of the transfer.
    /// `is_of_bank` says whether the statement came from a bank or from the provider, if known.
    #[must_use]
    pub fn suggested(mismatch: &StoredMismatch, is_of_bank: Option<bool>, clearing: &str) -> Self {
        let Some(surplus) = surplus(mismatch) else { return Self::default() };
        let amount = Some(surplus.abs().to_text(mismatch.currency));
        if is_parked(mismatch) {
            return Self { from: Some(HELD.to_owned()), to: None, amount };
        }
        let account = match is_of_bank {
            // The provider's pay-out and the bank's receipt differ. The amount that the bank received is
            // already booked, so the difference is left in the provider's clearing account.
            _ if mismatch.class == Class::PayOutDiffers => Some(clearing),
            _ if mismatch.statement == OWN_STATEMENT => Some(clearing),
            Some(is_of_bank) => Some(if is_of_bank { BANK } else { clearing }),
            None => None,
        };
        let account = account.map(str::to_owned);
        // The clearing and bank accounts mirror the balances at the provider and the bank, with the sign
        // reversed. If the provider or bank has more than the ledger says, its account is therefore debited.
        if surplus.is_negative() {
            Self { from: None, to: account, amount }
        } else {
            Self { from: account, to: None, amount }
        }
    }

    /// Builds the transfer, taking missing fields from `suggested`.
    ///
    /// # Errors
    /// A field is still missing, or the accounts or amount are not allowed in a manual booking.
    pub fn transfer(
        self,
        suggested: Self,
        mismatch: &StoredMismatch,
        clearing: &str,
        transaction_id: String,
    ) -> Result<Transfer, BookingError> {
        let invalid = |text: String| Err(BookingError::Invalid(text));
        let account =
            |given: Option<String>, suggested: Option<String>, field: &str| match given.or(suggested) {
                Some(account) => line(field, &account, MAX_NAME_CHARS),
                None => Err(BookingError::Invalid(format!("{field} is missing"))),
            };
        let from = account(self.from, suggested.from, "the debit account (from)")?;
        let to = account(self.to, suggested.to, "the credit account (to)")?;
        if from == to {
            return invalid(format!("from and to are both {from}: name two different accounts"));
        }
        let is_named = |account: &&str| *account == from || *account == to;
        let is_internal = is_parked(mismatch) || mismatch.class == Class::WalletDiffers;
        if let Some(account) = [HELD, DEBTS].into_iter().find(is_named).filter(|_| !is_internal) {
            return invalid(format!(
                "{account} is the sum of amounts that the service keeps for each seller: book on the seller's account or on {FEES}"
            ));
        }
        if ![clearing, BANK, FEES, HELD, DEBTS, CONVERSIONS].iter().any(is_named) {
            return invalid(format!("from or to must be {clearing}, {BANK} or {FEES}"));
        }
        let currency = mismatch.currency;
        let Some(text) = self.amount.or(suggested.amount) else {
            return invalid("the amount is missing, and this mismatch does not show it".to_owned());
        };
        let amount = amount_of(&text, currency)?;
        // Cap the booking at the mismatch's amounts. This catches a missing decimal point, and stops a
        // mismatch from authorizing an arbitrary transfer.
        let limit: Amount =
            [mismatch.in_file, mismatch.in_ledger].into_iter().flatten().map(Amount::abs).sum();
        if amount > limit {
            let limit = limit.to_text(currency);
            return invalid(format!(
                "the amount is above the {limit} {currency} that this mismatch is about"
            ));
        }
        Ok(Transfer { transaction_id, from, to, amount, currency })
    }
}

fn amount_of(text: &str, currency: Currency) -> Result<Amount, BookingError> {
    let amount = Amount::parse_payable(text.trim(), currency).ok().filter(|amount| !amount.is_zero());
    amount.ok_or_else(|| {
        let example = Amount::from_minor(1250, currency).to_text(currency);
        BookingError::Invalid(format!("the amount must be above zero and in {currency}, such as {example}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mismatch(class: Class, in_ledger: &str, in_file: &str) -> StoredMismatch {
        StoredMismatch {
            id: "m".to_owned(),
            class,
            disposition: "finance".to_owned(),
            date: "2026-12-24".to_owned(),
            reference: "r".to_owned(),
            known: None,
            currency: Currency::from_code("EUR").unwrap(),
            in_ledger: Amount::parse(in_ledger).ok(),
            in_file: Amount::parse(in_file).ok(),
            statement: String::new(),
            explanation: String::new(),
            found_at: Time(0),
            closed_because: None,
        }
    }

    fn draft(fields: [&str; 3]) -> Draft {
        let [from, to, amount] = fields.map(|text| Some(text.to_owned()).filter(|text| !text.is_empty()));
        Draft { from, to, amount }
    }

    #[test]
    fn the_suggestion_makes_the_account_of_the_provider_or_bank_agree_with_its_file() {
        for (class, in_ledger, in_file, is_of_bank, expected) in [
            (Class::MissingInLedger, "", "500", Some(false), ["clearing", "", "500.00"]),
            (Class::MissingInLedger, "", "-30", Some(true), ["", BANK, "30.00"]),
            (Class::MissingInLedger, "", "-30", None, ["", "", "30.00"]),
            (Class::UnknownRefund, "100", "-30", Some(false), ["", "clearing", "30.00"]),
            (Class::DuplicateLine, "100", "100", Some(false), ["clearing", "", "100.00"]),
            (Class::MissingInFile, "100", "", Some(false), ["", "clearing", "100.00"]),
            (Class::Amount, "39", "40", Some(false), ["clearing", "", "1.00"]),
            (Class::Direction, "10", "-10", Some(false), ["", "clearing", "20.00"]),
            (Class::PayOutDiffers, "100", "97", Some(true), ["", "clearing", "3.00"]),
            (Class::PayOutDiffers, "", "97", Some(false), ["", "", ""]),
            (Class::Currency, "100", "90", Some(false), ["", "", ""]),
        ] {
            let suggested = Draft::suggested(&mismatch(class, in_ledger, in_file), is_of_bank, "clearing");
            assert_eq!(suggested, draft(expected), "{class:?} {in_ledger} {in_file}");
        }
    }

    #[test]
    fn the_money_of_a_failed_refund_is_booked_from_where_it_waits() {
        let parked = StoredMismatch {
            statement: OWN_STATEMENT.to_owned(),
            ..mismatch(Class::MissingInFile, "20", "")
        };
        let suggested = Draft::suggested(&parked, None, "clearing");
        let transfer =
            draft(["", BANK, ""]).transfer(suggested, &parked, "clearing", "t".to_owned()).unwrap();
        assert_eq!((&*transfer.from, &*transfer.amount.to_plain_text()), (HELD, "20"));
    }

    #[test]
    fn a_wrong_booking_is_rejected_with_its_field() {
        let mismatch = mismatch(Class::MissingInLedger, "", "50");
        let transfer = |fields| {
            let suggested = Draft::suggested(&mismatch, Some(false), "clearing");
            draft(fields).transfer(suggested, &mismatch, "clearing", "t".to_owned())
        };
        let good = transfer(["", " alice ", ""]).unwrap();
        assert_eq!((&*good.from, &*good.to, &*good.amount.to_plain_text()), ("clearing", "alice", "50"));
        for (fields, expected) in [
            (["alice", "", ""], "(to) is missing"),
            (["", "clearing", ""], "two different accounts"),
            (["alice", "bob", ""], "from or to must be"),
            (["", HELD, ""], "for each seller"),
            (["", "a\nb", ""], "one line"),
            (["", "alice", "5000"], "above the 50.00 EUR"),
            (["", "alice", "0"], "above zero"),
            (["", "alice", "-5"], "above zero"),
            (["", "alice", "1.005"], "such as 12.50"),
        ] {
            let error = transfer(fields).unwrap_err().to_string();
            assert!(error.contains(expected), "{fields:?}: {error}");
        }
        assert!(Author::new("anna", " ").is_err() && Author::new("", "why").is_err());
    }
}
