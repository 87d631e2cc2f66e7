//! The accounts, transfers and balances that the files describe.

use super::files::{Metadata, Problems};
use exchange_messages::batch::MAX_BATCH_LEGS;
use fix::amount::format;
use jiff::Timestamp;
use std::collections::BTreeMap;
use std::rc::Rc;

/// A row of the accounts' file. An account has one for each currency in which it has limits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct AccountRow {
    pub(super) line: usize,
    pub(super) name: String,
    /// The owner's number, if the row names one.
    pub(super) participant: Option<u32>,
    /// The status that the account gets after the transfers, in the API's spelling.
    pub(super) status: Option<&'static str>,
    pub(super) metadata: Metadata,
    /// Empty if the row sets no limit.
    pub(super) currency: String,
    /// The minimum and the maximum balance.
    pub(super) limits: [Option<i128>; 2],
}

/// A row of the file of expected closing balances.
#[derive(Clone, Debug)]
pub(super) struct BalanceRow {
    pub(super) line: usize,
    pub(super) name: String,
    pub(super) currency: String,
    /// The total, including what is held, in the currency's smallest unit.
    pub(super) balance: i128,
}

/// A transfer. Millions are held in memory, so they share their names, and what few have is boxed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TransferRow {
    /// The line of its first row.
    pub(super) line: usize,
    /// The id in the ledger, the reference and the metadata as JSON, each on a line of its own.
    pub(super) texts: Box<str>,
    pub(super) value_date: Timestamp,
    /// One of the accounts is empty in the row of a leg.
    pub(super) from: Rc<str>,
    pub(super) to: Rc<str>,
    /// In the currency's smallest unit, of which it has `decimals`. For several legs, it is the sum of the credits.
    pub(super) amount: i128,
    pub(super) decimals: u8,
    pub(super) currency: Rc<str>,
    pub(super) code: Option<u16>,
    pub(super) is_hold: bool,
    pub(super) extras: Option<Box<Extras>>,
}

/// What only some transfers have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Extras {
    /// The accounts and signed amounts, in place of `from` and `to`.
    pub(super) legs: Vec<(Rc<str>, i128)>,
    /// The id of the transfer that this one reverses.
    pub(super) reverses: Option<String>,
}

impl TransferRow {
    fn text(&self, nth: usize) -> &str {
        self.texts.split('\n').nth(nth).expect("there are three, and none has a control character")
    }

    pub(super) fn id(&self) -> &str {
        self.text(0)
    }

    pub(super) fn reference(&self) -> Option<&str> {
        Some(self.text(1)).filter(|text| !text.is_empty())
    }

    pub(super) fn metadata(&self) -> Metadata {
        serde_json::from_str(self.text(2)).expect("it was written from such a map")
    }

    pub(super) fn reverses(&self) -> Option<&str> {
        self.extras.as_ref()?.reverses.as_deref()
    }

    pub(super) fn has_own_legs(&self) -> bool {
        self.from.is_empty() || self.to.is_empty()
    }

    /// The accounts with their amounts, which are negative for a debit.
    pub(super) fn legs(&self) -> impl Iterator<Item = (&str, i128)> {
        let pair = [(&*self.from, -self.amount), (&*self.to, self.amount)];
        let own = self.extras.iter().flat_map(|extras| &extras.legs).map(|(name, amount)| (&**name, *amount));
        pair.into_iter().filter(|(name, _)| !name.is_empty()).chain(own)
    }

    /// Adds the leg of a later row with the same id.
    fn add_leg(&mut self, leg: &Self) -> Result<(), String> {
        // Exports often describe a transfer in its first row alone.
        let is_bare = leg.reference().is_none() && leg.code.is_none();
        let agrees = (self.value_date, &self.currency, self.reverses())
            == (leg.value_date, &leg.currency, leg.reverses())
            && (is_bare || (self.code, self.reference()) == (leg.code, leg.reference()))
            && (leg.text(2) == "{}" || self.text(2) == leg.text(2));
        if !agrees {
            return Err(format!(
                "this leg has another date, currency, code, reference or metadata than line {}, which has the same id",
                self.line
            ));
        }
        let signed = if leg.to.is_empty() {
            (Rc::clone(&leg.from), -leg.amount)
        } else {
            (Rc::clone(&leg.to), leg.amount)
        };
        self.amount = self.amount.saturating_add(signed.1.max(0));
        self.extras.get_or_insert_default().legs.push(signed);
        Ok(())
    }

    fn check_legs(&self) -> Result<(), String> {
        match (self.legs().count(), self.legs().fold(0_i128, |sum, (_, amount)| sum.saturating_add(amount))) {
            (1, _) => Err(
                "this row has one account, and no other row has its id: fill in from_account and to_account"
                    .to_owned(),
            ),
            (count, _) if count > MAX_BATCH_LEGS => {
                Err(format!("this transfer has {count} legs: split it into ones of up to {MAX_BATCH_LEGS}"))
            }
            (_, 0) => Ok(()),
            (_, sum) => {
                Err(format!("the legs with this id add up to {}, not to zero", format(sum, self.decimals)))
            }
        }
    }
}

/// Joins the rows that have only one account into a transfer for each id.
pub(super) fn join_legs(rows: &mut Vec<TransferRow>, problems: &mut Problems) {
    let mut joined = BTreeMap::<String, TransferRow>::new();
    for leg in rows.extract_if(.., |row| row.has_own_legs()) {
        let empty = || TransferRow { from: Rc::default(), to: Rc::default(), amount: 0, ..leg.clone() };
        let transfer = joined.entry(leg.id().to_owned()).or_insert_with(empty);
        transfer.add_leg(&leg).unwrap_or_else(|cause| problems.add("transfers", leg.line, &cause));
    }
    for transfer in joined.into_values() {
        transfer.check_legs().unwrap_or_else(|cause| problems.add("transfers", transfer.line, &cause));
        rows.push(transfer);
    }
}
