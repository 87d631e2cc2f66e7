//! The ledger's side of a reconciliation: the charges, refunds, pay-outs and disputes that the provider's
//! files should contain.

use super::for_each_row;
use crate::database::values::amount;
use crate::database::{Connection, DatabaseError, Row};
use crate::money::Amount;
use crate::pay_out::ProviderState;
use crate::reconciliation::{Entry, EntryState};
use crate::statement::LineKind;
use crate::time::Time;

/// The checkout, pay-out or dispute that a reconciliation entry belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject<'a> {
    /// The checkout with this id.
    Checkout(&'a str),
    /// The pay-out with this id.
    PayOut(&'a str),
    /// The dispute with this id.
    Dispute(&'a str),
}

impl<'a> Subject<'a> {
    /// The subject of the entry with this id.
    #[must_use]
    pub fn of(entry: &'a str) -> Self {
        let mut parts = entry.split('/');
        match (parts.next().unwrap_or_default(), parts.next()) {
            ("pay-out" | "returned-pay-out" | "reversed-pay-out", Some(id)) => Self::PayOut(id),
            ("dispute" | "reversed-dispute", Some(id)) => Self::Dispute(id),
            (checkout, _) => Self::Checkout(checkout),
        }
    }
}

fn state(is_settled: bool, is_booked: bool) -> EntryState {
    match (is_settled, is_booked) {
        (true, _) => EntryState::Settled,
        (false, true) => EntryState::Booked,
        (false, false) => EntryState::Pending,
    }
}

fn is_set(row: &Row, column: &str) -> Result<bool, DatabaseError> {
    Ok(row.get::<Option<String>>(column)?.is_some())
}

fn sent_on(row: &Row) -> Result<Option<jiff::civil::Date>, DatabaseError> {
    Ok(row.get::<Option<Time>>("sent_at")?.map(Time::date))
}

/// Collects the space-separated ids in `columns`.
fn ids_in(row: &Row, columns: &[&str]) -> Result<Vec<String>, DatabaseError> {
    let mut ids = Vec::new();
    for column in columns {
        let text = row.get::<Option<String>>(column)?.unwrap_or_default();
        ids.extend(text.split_whitespace().map(str::to_owned));
    }
    Ok(ids)
}

/// Sums the space-separated amounts in `column`.
fn sum_in(row: &Row, column: &str) -> Result<Amount, DatabaseError> {
    row.get::<Option<String>>(column)?.unwrap_or_default().split_whitespace().map(amount).sum()
}

/// All entries from `since` on, plus older booked entries that no statement has matched yet.
///
/// # Errors
/// A database operation failed.
pub fn entries(connection: &mut Connection, since: Time) -> Result<Vec<Entry>, DatabaseError> {
    let mut entries = Vec::new();
    let first_day = since.date();
    let mut add = |entry: Entry| {
        if entry.state == EntryState::Booked || entry.date >= first_day {
            entries.push(entry);
        }
    };
    charges(connection, since, &mut add)?;
    refunds(connection, &mut add)?;
    pay_outs(connection, &mut add)?;
    reversals(connection, &mut add)?;
    disputes(connection, &mut add)?;
    Ok(entries)
}

/// Adds one entry per checkout session, because the provider charges once for all orders. Charges stored
/// before version 5 of the database schema lack the provider's payment id, so they are linked to sessions by
/// their checkout id.
fn charges(
    connection: &mut Connection,
    since: Time,
    add: &mut dyn FnMut(Entry),
) -> Result<(), DatabaseError> {
    let sql = "SELECT s.checkout_id, s.session_number, s.session_state, s.provider_token, s.provider_payment, s.requested_at,
               (SELECT currency FROM payment_event p WHERE p.checkout_id = s.checkout_id) AS currency,
               (SELECT string_agg(amount, ' ') FROM payment_order o WHERE o.checkout_id = s.checkout_id) AS amounts,
               (SELECT string_agg(charge_id, ' ') FROM charge_attempt c WHERE c.provider_payment = s.provider_payment AND c.is_accepted) AS charges,
               (SELECT string_agg(charge_id, ' ') FROM charge_attempt c WHERE c.checkout_id = s.checkout_id AND c.is_accepted
                AND COALESCE(c.provider_payment, '') <> COALESCE(s.provider_payment, '-') AND (c.provider_payment IS NULL OR s.provider_payment IS NULL)) AS older_charges,
               (SELECT settled_at FROM settled_entry WHERE entry_id = s.checkout_id || '/' || CAST(s.session_number AS TEXT)) AS settled_at
               FROM hosted_session s WHERE (s.checkout_id, s.session_number) > ($1, $2) AND s.provider_token IS NOT NULL
               AND (s.requested_at >= $4 OR (s.session_state = 'PAID'
                AND (SELECT settled_at FROM settled_entry WHERE entry_id = s.checkout_id || '/' || CAST(s.session_number AS TEXT)) IS NULL))
               ORDER BY s.checkout_id, s.session_number LIMIT $3";
    for_each_row(
        connection,
        sql,
        &[("checkout_id", "".into()), ("session_number", 0_i64.into())],
        &[since.into()],
        |row| {
            add(Entry {
                id: format!("{}/{}", row.get::<String>("checkout_id")?, row.get::<u32>("session_number")?),
                kind: LineKind::Payment,
                amount: sum_in(row, "amounts")?,
                currency: row.get("currency")?,
                fee: None,
                in_balance: None,
                date: row.get::<Time>("requested_at")?.date(),
                sent_on: None,
                references: ids_in(
                    row,
                    &["checkout_id", "provider_token", "provider_payment", "charges", "older_charges"],
                )?,
                state: state(is_set(row, "settled_at")?, row.get::<String>("session_state")? == "PAID"),
            });
            Ok(())
        },
    )
}

/// Adds two entries per refund: the refund, and the return of its money in case it fails. A refund made in
/// the provider's dashboard is stored as one row per order. Those rows are summed and treated as one refund,
/// with the first row's number.
fn refunds(connection: &mut Connection, add: &mut dyn FnMut(Entry)) -> Result<(), DatabaseError> {
    let sql = "SELECT r.checkout_id, r.refund_number, r.refund_state, r.provider_token, r.created_at, r.sent_at, s.provider_payment,
               (SELECT string_agg(charge_id, ' ') FROM charge_attempt c WHERE c.provider_payment = s.provider_payment AND c.is_accepted) AS charges,
               (SELECT currency FROM payment_event p WHERE p.checkout_id = r.checkout_id) AS currency,
               COALESCE((SELECT string_agg(amount, ' ') FROM refund x WHERE x.checkout_id = r.checkout_id AND x.provider_token = r.provider_token),
                r.amount, (SELECT string_agg(amount, ' ') FROM payment_order o WHERE o.checkout_id = r.checkout_id)) AS amounts,
               (SELECT settled_at FROM settled_entry WHERE entry_id = r.checkout_id || '/refund/' || CAST(r.refund_number AS TEXT)) AS settled_at,
               (SELECT settled_at FROM settled_entry WHERE entry_id = r.checkout_id || '/refund/' || CAST(r.refund_number AS TEXT) || '/returned') AS return_settled_at
               FROM refund r LEFT JOIN hosted_session s ON s.checkout_id = r.checkout_id AND s.session_number = r.session_number
               WHERE (r.checkout_id, r.refund_number) > ($1, $2) AND (r.provider_token IS NOT NULL OR r.refund_state NOT IN ('REFUSED', 'FAILED'))
               AND NOT EXISTS (SELECT 1 FROM refund x
                WHERE x.checkout_id = r.checkout_id AND x.provider_token = r.provider_token AND x.refund_number < r.refund_number)
               ORDER BY r.checkout_id, r.refund_number LIMIT $3";
    for_each_row(
        connection,
        sql,
        &[("checkout_id", "".into()), ("refund_number", 0_i64.into())],
        &[],
        |row| {
            let refund = Entry {
                id: format!(
                    "{}/refund/{}",
                    row.get::<String>("checkout_id")?,
                    row.get::<u32>("refund_number")?
                ),
                kind: LineKind::Refund,
                amount: -sum_in(row, "amounts")?,
                currency: row.get("currency")?,
                fee: None,
                in_balance: None,
                date: row.get::<Time>("created_at")?.date(),
                sent_on: sent_on(row)?,
                references: ids_in(row, &["checkout_id", "provider_token", "provider_payment", "charges"])?,
                // Expect the refund in the statements as soon as it has the provider's id, because the
                // provider takes the money when it accepts the refund.
                state: state(is_set(row, "settled_at")?, is_set(row, "provider_token")?),
            };
            let returned = Entry {
                id: format!("{}/returned", refund.id),
                kind: LineKind::ReturnedRefund,
                amount: -refund.amount,
                state: state(
                    is_set(row, "return_settled_at")?,
                    row.get::<String>("refund_state")? == "FAILED",
                ),
                ..refund.clone()
            };
            [refund, returned].into_iter().for_each(&mut *add);
            Ok(())
        },
    )
}

fn pay_outs(connection: &mut Connection, add: &mut dyn FnMut(Entry)) -> Result<(), DatabaseError> {
    let sql = "SELECT pay_out_id, amount, currency, created_at, sent_at, provider_token, provider_state,
               (SELECT settled_at FROM settled_entry WHERE entry_id = 'pay-out/' || pay_out_id) AS settled_at,
               (SELECT settled_at FROM settled_entry WHERE entry_id = 'returned-pay-out/' || pay_out_id) AS return_settled_at
               FROM pay_out WHERE pay_out_id > $1 AND provider_token IS NOT NULL ORDER BY pay_out_id LIMIT $2";
    for_each_row(connection, sql, &[("pay_out_id", "".into())], &[], |row| {
        let (id, has_failed) = (
            row.get::<String>("pay_out_id")?,
            row.get::<ProviderState>("provider_state")? == ProviderState::Failed,
        );
        let out = Entry {
            id: format!("pay-out/{id}"),
            kind: LineKind::PayOut,
            amount: -row.get::<Amount>("amount")?,
            currency: row.get("currency")?,
            fee: None,
            in_balance: None,
            date: row.get::<Time>("created_at")?.date(),
            sent_on: sent_on(row)?,
            references: ids_in(row, &["pay_out_id", "provider_token"])?,
            state: state(is_set(row, "settled_at")?, true),
        };
        add(out.clone());
        // A transfer to a connected account (`tr_`) is returned through reversals, which have their own
        // entries.
        if has_failed || !row.get::<String>("provider_token")?.starts_with("tr_") {
            let (id, state) =
                (format!("returned-pay-out/{id}"), state(is_set(row, "return_settled_at")?, has_failed));
            add(Entry { id, kind: LineKind::ReturnedPayOut, amount: -out.amount, state, ..out });
        }
        Ok(())
    })
}

fn reversals(connection: &mut Connection, add: &mut dyn FnMut(Entry)) -> Result<(), DatabaseError> {
    let sql = "SELECT r.pay_out_id, r.reversal_name, r.amount, p.currency, r.created_at, r.sent_at, r.provider_token, p.provider_token AS transfer,
               (SELECT settled_at FROM settled_entry WHERE entry_id = 'reversed-pay-out/' || r.pay_out_id || '/' || r.reversal_name) AS settled_at
               FROM reversal r JOIN pay_out p ON p.pay_out_id = r.pay_out_id
               WHERE (r.pay_out_id, r.reversal_name) > ($1, $2) AND (r.provider_token IS NOT NULL OR r.reversal_state <> 'FAILED')
               ORDER BY r.pay_out_id, r.reversal_name LIMIT $3";
    for_each_row(connection, sql, &[("pay_out_id", "".into()), ("reversal_name", "".into())], &[], |row| {
        add(Entry {
            id: format!(
                "reversed-pay-out/{}/{}",
                row.get::<String>("pay_out_id")?,
                row.get::<String>("reversal_name")?
            ),
            kind: LineKind::ReturnedPayOut,
            amount: row.get("amount")?,
            currency: row.get("currency")?,
            fee: None,
            in_balance: None,
            date: row.get::<Time>("created_at")?.date(),
            sent_on: sent_on(row)?,
            references: ids_in(row, &["pay_out_id", "provider_token", "transfer"])?,
            state: state(is_set(row, "settled_at")?, is_set(row, "provider_token")?),
        });
        Ok(())
    })
}

/// The id of the entry for a dispute's transaction.
fn dispute_entry(dispute: &str, position: u32) -> String {
    match position {
        0 => format!("dispute/{dispute}"),
        1 => format!("reversed-dispute/{dispute}"),
        _ => format!("reversed-dispute/{dispute}/{position}"),
    }
}

/// Adds an entry for each known balance transaction of a dispute. Also adds a pending entry without an
/// amount, which stands for a further transaction that a statement may show before we learn of it.
fn disputes(connection: &mut Connection, add: &mut dyn FnMut(Entry)) -> Result<(), DatabaseError> {
    let sql = "SELECT d.dispute_id, COALESCE(t.position, 0) AS number, d.amount, d.currency, d.created_at, d.provider_payment, d.checkout_id, d.fee,
               t.balance_amount, t.balance_currency, t.returned,
               (SELECT returned FROM dispute_transaction e WHERE e.dispute_id = d.dispute_id AND e.position = t.position - 1) AS returned_before,
               (SELECT returned FROM dispute_transaction n WHERE n.dispute_id = d.dispute_id AND n.position = t.position + 1) AS returned_next,
               (SELECT string_agg(charge_id, ' ') FROM charge_attempt c WHERE c.provider_payment = d.provider_payment AND c.is_accepted) AS charges,
               (SELECT settled_at FROM settled_entry WHERE entry_id = CASE COALESCE(t.position, 0) WHEN 0 THEN 'dispute/' || d.dispute_id
                WHEN 1 THEN 'reversed-dispute/' || d.dispute_id ELSE 'reversed-dispute/' || d.dispute_id || '/' || CAST(t.position AS TEXT) END) AS settled_at
               FROM dispute d LEFT JOIN dispute_transaction t ON t.dispute_id = d.dispute_id AND t.returned IS NOT NULL
               WHERE d.dispute_id >= $1 AND (d.dispute_id, COALESCE(t.position, 0)) > ($1, $2) AND d.checkout_id IS NOT NULL ORDER BY 1, 2 LIMIT $3";
    for_each_row(connection, sql, &[("dispute_id", "".into()), ("number", 0_i64.into())], &[], |row| {
        let (dispute, position): (String, u32) = (row.get("dispute_id")?, row.get("number")?);
        let amount = match row.get::<Option<Amount>>("returned_before")? {
            Some(before) => row.get::<Amount>("returned")? - before,
            None => -row.get::<Amount>("amount")?,
        };
        let entry = Entry {
            id: dispute_entry(&dispute, position),
            kind: if amount.is_negative() { LineKind::Chargeback } else { LineKind::ReversedChargeback },
            amount,
            currency: row.get("currency")?,
            // Expect a fee only on the initial withdrawal. The provider may keep it even if the dispute is
            // won.
            fee: row.get::<Option<Amount>>("fee")?.filter(|_| position == 0),
            in_balance: row.get::<Option<Amount>>("balance_amount")?.zip(row.get("balance_currency")?),
            date: row.get::<Time>("created_at")?.date(),
            sent_on: None,
            references: ids_in(row, &["dispute_id", "provider_payment", "checkout_id", "charges"])?,
            state: state(is_set(row, "settled_at")?, is_set(row, "returned")?),
        };
        add(entry.clone());
        if !is_set(row, "returned_next")? {
            let (id, kind) = (dispute_entry(&dispute, position + 1), LineKind::ReversedChargeback);
            add(Entry {
                id,
                kind,
                amount: Amount::ZERO,
                fee: None,
                in_balance: None,
                state: EntryState::Pending,
                ..entry
            });
        }
        Ok(())
    })
}
