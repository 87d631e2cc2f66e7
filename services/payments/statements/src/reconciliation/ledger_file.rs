//! Reads ledger entries from a CSV file, for reconciling a ledger that is kept outside Lockstep.
//!
//! ```csv
//! id,kind,amount,currency,date,references,fee
//! order-1,payment,100.00,USD,2026-12-24,pi_1 ch_1,3.20
//! refund-1,refund,-20.00,USD,2026-12-25,re_1,
//! ```

use super::{Entry, EntryState};
use crate::statement::spelling::Spelling;
use crate::statement::table::{Names, Row, Table};
use crate::statement::text::{Source, Text};
use crate::statement::{LineKind, StatementError};

const ID: Names = &["id"];
const KIND: Names = &["kind", "type"];
const AMOUNT: Names = &["amount"];
const CURRENCY: Names = &["currency"];
const DATE: Names = &["date"];
const REFERENCES: Names = &["references", "reference"];
const FEE: Names = &["fee"];

const KINDS: [(&str, LineKind); 9] = [
    ("payment", LineKind::Payment),
    ("refund", LineKind::Refund),
    ("returned_refund", LineKind::ReturnedRefund),
    ("chargeback", LineKind::Chargeback),
    ("reversed_chargeback", LineKind::ReversedChargeback),
    ("pay_out", LineKind::PayOut),
    ("returned_pay_out", LineKind::ReturnedPayOut),
    ("transfer", LineKind::Transfer),
    ("other", LineKind::Other),
];

/// Reads the entries of a ledger.
///
/// # Errors
/// A column is missing, or a value is malformed.
pub fn read(source: &mut dyn Source, spelling: Spelling) -> Result<Vec<Entry>, StatementError> {
    let mut text = Text::open(source, spelling)?;
    let table = Table::find(&text, &[ID, KIND, AMOUNT, CURRENCY, DATE]).ok_or_else(|| {
        StatementError::new("the ledger needs the columns id, kind, amount, currency and date; references and fee are optional")
    })?;
    let [id, kind, amount, currency, date, references, fee] =
        [ID, KIND, AMOUNT, CURRENCY, DATE, REFERENCES, FEE].map(|names| table.column(names));
    let read = |row: &Row| {
        let error = |cause| StatementError::at(row.line, cause);
        let name = row.text(kind).to_lowercase();
        let known = KINDS.iter().find(|(known, _)| *known == name).map(|(_, kind)| *kind);
        let kind = known.ok_or_else(|| {
            let names: Vec<&str> = KINDS.iter().map(|(name, _)| *name).collect();
            error(format!("{name:?} is none of {}", names.join(", ")))
        })?;
        let currency = row.currency(currency)?;
        let has_fee = !row.text(fee).is_empty();
        Ok::<_, StatementError>(Entry {
            in_balance: None,
            id: row.reference(id)?.to_owned(),
            kind,
            amount: row.required_amount(amount, currency)?,
            currency,
            fee: if has_fee { Some(row.amount(fee, currency)?) } else { None },
            date: row.date(date)?,
            sent_on: None,
            references: row.reference(references)?.split_whitespace().map(str::to_owned).collect(),
            state: EntryState::Booked,
        })
    };
    let mut entries = Vec::new();
    table.for_each_row(&mut text, |row| read(row).map(|entry| entries.push(entry)))?;
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_amount_is_an_error_and_not_zero() {
        let with_amount = |amount: &str| {
            let text =
                format!("id,kind,amount,currency,date,fee\norder-1,payment,{amount},USD,2026-12-24,\n");
            read(&mut std::io::Cursor::new(text), Spelling::default())
        };
        for amount in ["", " ", "-", "\"\""] {
            let error = with_amount(amount).expect_err(amount).to_string();
            assert!(error.starts_with("line 2: this row has no amount"), "{error}");
        }
        assert!(with_amount("0").is_ok_and(|entries| entries[0].amount.is_zero()));
    }
}
