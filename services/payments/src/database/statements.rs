//! Reconciliation in the database: what the ledger expects, which statements were read, and which mismatches are open.

use super::{Connection, DatabaseError, Row, Value};
use crate::money::{Amount, Currency};
use crate::reconciliation::{
    Class, Disposition, Entry, EntryState, History, Mismatch, Outcome, PayOut, Posting,
};
use crate::statement::continuity::{Continuity, LastStatement, Sorted};
use crate::statement::{Format, LineKind, StatementNumber};
use crate::time::Time;
use jiff::civil::Date;
use std::collections::BTreeMap;

const FORMATS: [Format; 5] = [Format::Camt053, Format::Mt940, Format::Bai2, Format::Stripe, Format::Adyen];

fn date(text: &str) -> Result<Date, DatabaseError> {
    text.parse().map_err(|_| DatabaseError::Content(format!("{text:?} is no day")))
}

fn money(amount: &str, code: &str) -> Result<(Amount, Currency), DatabaseError> {
    let currency = Currency::from_code(code);
    let both = Amount::parse(amount).ok().zip(currency);
    both.ok_or_else(|| DatabaseError::Content(format!("{amount} {code} is no amount")))
}

/// The charges, refunds, pay-outs and disputes that files should contain.
///
/// # Errors
/// The database refuses it.
pub fn entries(connection: &mut Connection) -> Result<Vec<Entry>, DatabaseError> {
    let charges = connection.query(
        "SELECT s.checkout_id, s.session_number, s.session_state, s.provider_token, s.provider_payment, s.requested_at, o.amount, o.currency,
         e.settled_at FROM hosted_session s JOIN payment_order o ON o.checkout_id = s.checkout_id
         LEFT JOIN settled_entry e ON e.entry_id = s.checkout_id || '/' || CAST(s.session_number AS TEXT)
         ORDER BY s.checkout_id, s.session_number, o.position",
        &[],
    )?;
    let mut entries: BTreeMap<String, Entry> = BTreeMap::new();
    for row in &charges {
        let (checkout, number): (String, u32) = (row.get(0)?, row.get(1)?);
        let (amount, currency) = money(&row.get::<String>(6)?, &row.get::<String>(7)?)?;
        let id = format!("{checkout}/{number}");
        if let Some(entry) = entries.get_mut(&id) {
            // Further sellers of the same checkout: the provider charges once.
            entry.amount += amount;
            continue;
        }
        let ids = [Some(checkout), row.get(3)?, row.get(4)?];
        let state = match (row.get::<Option<String>>(8)?, row.get::<String>(2)?.as_str()) {
            (Some(_), _) => EntryState::Settled,
            (None, "PAID") => EntryState::Booked,
            _ => EntryState::Pending,
        };
        let references = ids.into_iter().flatten().collect();
        let date = row.get::<Time>(5)?.date();
        entries.insert(
            id.clone(),
            Entry { id, kind: LineKind::Payment, amount, currency, fee: None, date, references, state },
        );
    }
    let refunds = connection.query(
        "SELECT r.checkout_id, r.refund_number, r.session_number, r.amount, r.refund_state, r.provider_token, s.provider_payment, p.currency,
         e.settled_at, r.created_at FROM refund r JOIN payment_event p ON p.checkout_id = r.checkout_id
         LEFT JOIN hosted_session s ON s.checkout_id = r.checkout_id AND s.session_number = r.session_number
         LEFT JOIN settled_entry e ON e.entry_id = r.checkout_id || '/refund/' || CAST(r.refund_number AS TEXT)
         WHERE r.refund_state <> 'REFUSED'",
        &[],
    )?;
    let mut all: Vec<Entry> = entries.values().cloned().collect();
    for row in &refunds {
        let (checkout, number, session): (String, u32, u32) = (row.get(0)?, row.get(1)?, row.get(2)?);
        let code: String = row.get(7)?;
        let whole =
            entries.get(&format!("{checkout}/{session}")).map(|entry| entry.amount).unwrap_or_default();
        let (amount, currency) = match row.get::<Option<String>>(3)? {
            Some(amount) => money(&amount, &code)?,
            None => (whole, money("0", &code)?.1),
        };
        let state = match (row.get::<Option<String>>(8)?, row.get::<String>(4)?.as_str()) {
            (Some(_), _) => EntryState::Settled,
            (None, "DONE") => EntryState::Booked,
            _ => EntryState::Pending,
        };
        let ids = [Some(checkout.clone()), row.get(5)?, row.get(6)?];
        all.push(Entry {
            id: format!("{checkout}/refund/{number}"),
            kind: LineKind::Refund,
            amount: -amount,
            currency,
            fee: None,
            date: row.get::<Time>(9)?.date(),
            references: ids.into_iter().flatten().collect(),
            state,
        });
    }
    all.extend(super::money_out::entries(connection)?);
    Ok(all)
}

/// The statements that were read.
///
/// # Errors
/// The database refuses it.
pub fn continuity(connection: &mut Connection) -> Result<Continuity, DatabaseError> {
    let rows = connection.query(
        "SELECT statement_digest, format, account, currency, statement_name, statement_number, page, last_day, closing_balance FROM statement
         ORDER BY last_day, read_at",
        &[],
    )?;
    let mut continuity = Continuity::default();
    for row in &rows {
        continuity.digests.insert(row.get(0)?);
        let name: String = row.get(1)?;
        let format = FORMATS.into_iter().find(|format| format.name() == name);
        let format = format.ok_or_else(|| DatabaseError::Content(format!("unknown format {name:?}")))?;
        let closing = row.get::<Option<String>>(8)?;
        let (closing, currency) = match closing {
            Some(closing) => {
                let (amount, currency) = money(&closing, &row.get::<String>(3)?)?;
                (Some(amount), currency)
            }
            None => (None, money("0", &row.get::<String>(3)?)?.1),
        };
        let page = row.get(6)?;
        let number = row.get::<Option<u32>>(5)?.map(|number| StatementNumber { number, page });
        let last = LastStatement { name: row.get(4)?, number, date: date(&row.get::<String>(7)?)?, closing };
        continuity.last.insert((format, row.get(2)?, currency), last);
    }
    Ok(continuity)
}

/// The first day that any statement covers.
///
/// # Errors
/// The database refuses it.
pub fn first_day(connection: &mut Connection) -> Result<Option<Date>, DatabaseError> {
    let row = connection.query_one("SELECT MIN(first_day) FROM statement", &[])?;
    let first: Option<String> = row.map(|row| row.get(0)).transpose()?.flatten();
    first.map(|first| date(&first)).transpose()
}

/// The lines that were read, and pay-outs on their way.
///
/// # Errors
/// The database refuses it.
pub fn history(connection: &mut Connection) -> Result<History, DatabaseError> {
    let lines = connection.query("SELECT line_identity FROM statement_line", &[])?;
    let pay_outs = connection.query(
        "SELECT pay_out_id, pay_out_references, amount, currency, left_on FROM pay_out_in_transit",
        &[],
    )?;
    let pay_out = |row: &Row| {
        let (amount, currency) = money(&row.get::<String>(2)?, &row.get::<String>(3)?)?;
        let references = row.get::<String>(1)?.split('\n').map(str::to_owned).collect();
        Ok::<_, DatabaseError>(PayOut {
            id: row.get(0)?,
            references,
            amount,
            currency,
            date: date(&row.get::<String>(4)?)?,
        })
    };
    Ok(History {
        lines: lines.iter().map(|row| row.get(0)).collect::<Result<_, _>>()?,
        pay_outs: pay_outs.iter().map(pay_out).collect::<Result<_, _>>()?,
    })
}

/// Keeps the outcome of a reconciliation: together with the statements, or not at all.
///
/// # Errors
/// The database refuses it.
pub fn store(
    connection: &mut Connection,
    sorted: &Sorted,
    outcome: &Outcome,
    now: Time,
) -> Result<(), DatabaseError> {
    for statement in &sorted.fresh {
        let last = LastStatement::of(statement);
        connection.execute(
            "INSERT INTO statement (statement_digest, format, account, currency, statement_name, statement_number, page, first_day, last_day,
             closing_balance, read_at) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11) ON CONFLICT DO NOTHING",
            &[
                statement.digest().into(),
                statement.format.name().into(),
                (&statement.account).into(),
                statement.currency.code().into(),
                (&statement.name).into(),
                statement.number.map(|number| number.number).into(),
                statement.number.and_then(|number| number.page).into(),
                statement.first_day().unwrap_or(last.date).to_string().into(),
                last.date.to_string().into(),
                last.closing.map(|amount| amount.to_text(statement.currency)).into(),
                now.into(),
            ],
        )?;
    }
    for identity in &outcome.identities {
        connection.execute(
            "INSERT INTO statement_line (line_identity, read_at) VALUES ($1, $2) ON CONFLICT DO NOTHING",
            &[identity.into(), now.into()],
        )?;
    }
    for entry in &outcome.settled {
        connection.execute(
            "INSERT INTO settled_entry (entry_id, settled_at) VALUES ($1, $2) ON CONFLICT DO NOTHING",
            &[entry.into(), now.into()],
        )?;
    }
    connection.execute("DELETE FROM pay_out_in_transit", &[])?;
    for PayOut { id, references, amount, currency, date } in &outcome.pay_outs {
        connection.execute(
            "INSERT INTO pay_out_in_transit (pay_out_id, pay_out_references, amount, currency, left_on) VALUES ($1, $2, $3, $4, $5)
             ON CONFLICT DO NOTHING",
            &[id.into(), references.join("\n").into(), amount.to_text(*currency).into(), currency.code().into(), date.to_string().into()],
        )?;
    }
    for mismatch in &outcome.mismatches {
        store_mismatch(connection, mismatch, now)?;
    }
    for posting in &outcome.postings {
        book(connection, posting, now)?;
    }
    Ok(())
}

/// Adds a mismatch, unless it was found before.
pub(crate) fn store_mismatch(
    connection: &mut Connection,
    mismatch: &Mismatch,
    now: Time,
) -> Result<(), DatabaseError> {
    let text = |amount: Option<Amount>| Value::from(amount.map(|amount| amount.to_text(mismatch.currency)));
    connection.execute(
        "INSERT INTO mismatch (mismatch_id, class, disposition, found_at, happened_on, reference, known, currency, in_ledger, in_file,
         statement_name, explanation, closed_at) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13) ON CONFLICT DO NOTHING",
        &[
            mismatch.id().into(),
            mismatch.class.name().into(),
            mismatch.disposition.name().into(),
            now.into(),
            mismatch.date.to_string().into(),
            (&mismatch.reference).into(),
            mismatch.known.clone().into(),
            mismatch.currency.code().into(),
            text(mismatch.in_ledger),
            text(mismatch.in_file),
            (&mismatch.statement).into(),
            (&mismatch.explanation).into(),
            (!mismatch.disposition.is_open()).then_some(now).into(),
        ],
    )?;
    Ok(())
}

/// Mismatches that people have not closed.
///
/// # Errors
/// The database refuses it.
pub fn open_mismatches(connection: &mut Connection) -> Result<Vec<Mismatch>, DatabaseError> {
    let rows = connection.query(
        "SELECT class, disposition, happened_on, reference, known, currency, in_ledger, in_file, statement_name, explanation FROM mismatch
         WHERE closed_at IS NULL ORDER BY found_at, mismatch_id",
        &[],
    )?;
    let unknown = |name: &str| DatabaseError::Content(format!("unknown class {name:?}"));
    let mismatch = |row: &Row| {
        let (class, disposition, code): (String, String, String) = (row.get(0)?, row.get(1)?, row.get(5)?);
        let amount = |column| {
            let text = row.get::<Option<String>>(column)?;
            text.map(|text| Ok::<_, DatabaseError>(money(&text, &code)?.0)).transpose()
        };
        Ok(Mismatch {
            class: Class::NAMES.iter().find(|(_, name)| *name == class).ok_or_else(|| unknown(&class))?.0,
            disposition: Disposition::NAMES
                .iter()
                .find(|(_, name)| *name == disposition)
                .ok_or_else(|| unknown(&disposition))?
                .0,
            statement: row.get(8)?,
            line: None,
            date: date(&row.get::<String>(2)?)?,
            reference: row.get(3)?,
            known: row.get(4)?,
            currency: money("0", &code)?.1,
            in_ledger: amount(6)?,
            in_file: amount(7)?,
            explanation: row.get(9)?,
        })
    };
    rows.iter().map(mismatch).collect()
}

/// How many mismatches wait for people.
///
/// # Errors
/// The database refuses it.
pub fn count_open(connection: &mut Connection) -> Result<i64, DatabaseError> {
    let row = connection.query_one("SELECT COUNT(*) FROM mismatch WHERE closed_at IS NULL", &[])?;
    row.map_or(Ok(0), |row| row.get(0))
}

/// Closes a mismatch. `false` if there is no open one with this id.
///
/// # Errors
/// The database refuses it.
pub fn close_mismatch(
    connection: &mut Connection,
    id: &str,
    because: &str,
    now: Time,
) -> Result<bool, DatabaseError> {
    let closed = connection.execute(
        "UPDATE mismatch SET closed_at = $2, closed_because = $3 WHERE mismatch_id = $1 AND closed_at IS NULL",
        &[id.into(), now.into(), because.into()],
    )?;
    Ok(closed > 0)
}

/// Adds a posting to the ledger table. The executor sends it to the wallet.
fn book(connection: &mut Connection, posting: &Posting, now: Time) -> Result<(), DatabaseError> {
    let [(first, amount), (second, _)] = &posting.legs[..] else {
        return Err(DatabaseError::Content(format!("a posting with {} accounts", posting.legs.len())));
    };
    // Money goes from the debited account to the credited one.
    let (debit, credit) = if amount.is_negative() { (first, second) } else { (second, first) };
    connection.execute(
        "INSERT INTO ledger_entry (entry_id, debit_account, credit_account, amount, currency, reason, booked_at, transaction_id)
         VALUES ($1, $2, $3, $4, $5, $6, $7, $1) ON CONFLICT DO NOTHING",
        &[
            (&posting.transaction_id).into(),
            debit.into(),
            credit.into(),
            amount.abs().to_text(posting.currency).into(),
            posting.currency.code().into(),
            (&posting.reason).into(),
            now.into(),
        ],
    )?;
    Ok(())
}

/// A transfer of the ledger that the wallet has not confirmed.
#[derive(Clone, Debug)]
pub struct OpenPosting {
    /// Its id.
    pub transaction_id: String,
    /// The account that pays.
    pub from: String,
    /// The account that receives.
    pub to: String,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
}

/// Postings of reconciliations that the wallet has not confirmed.
///
/// # Errors
/// The database refuses it.
pub fn open_postings(connection: &mut Connection) -> Result<Vec<OpenPosting>, DatabaseError> {
    let rows = connection.query(
        "SELECT transaction_id, debit_account, credit_account, amount, currency FROM ledger_entry
         WHERE checkout_id IS NULL AND confirmed_at IS NULL ORDER BY booked_at LIMIT 100",
        &[],
    )?;
    let posting = |row: &Row| {
        let (amount, currency) = money(&row.get::<String>(3)?, &row.get::<String>(4)?)?;
        Ok(OpenPosting { transaction_id: row.get(0)?, from: row.get(1)?, to: row.get(2)?, amount, currency })
    };
    rows.iter().map(posting).collect()
}

/// Marks a posting as done by the wallet.
///
/// # Errors
/// The database refuses it.
pub fn confirm_posting(
    connection: &mut Connection,
    transaction_id: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    connection.execute(
        "UPDATE ledger_entry SET confirmed_at = $2 WHERE entry_id = $1",
        &[transaction_id.into(), now.into()],
    )?;
    Ok(())
}
