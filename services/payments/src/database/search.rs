//! Read-only queries for the staff pages: payment search by id, amount, buyer or time; slow payments; and
//! acceptance rates.

use super::{Connection, DatabaseError, Row, Value};
use crate::money::{Amount, Currency};
use crate::time::Time;

/// The filters of a payment search. An empty or `None` filter matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Search {
    /// Any id from the shop, the provider or the wallet; a substring of the buyer's details or e-mail
    /// address; or an account name. Only the ids of the provider and the wallet are case-sensitive.
    pub text: String,
    /// The amount of one order, or the total that the buyer paid.
    pub amount: Option<Amount>,
    /// The earliest creation time, inclusive.
    pub from: Option<Time>,
    /// The latest creation time, exclusive.
    pub until: Option<Time>,
    /// `paid`, `open`, `failed` or `stopped`.
    pub state: String,
    /// Only payments to one of these accounts.
    pub sellers: Vec<String>,
    /// The number of results to skip.
    pub skip: u32,
    /// The maximum number of results.
    pub limit: u32,
}

/// A payment order in a search result.
#[derive(Clone, Debug)]
pub struct FoundOrder {
    /// The order id.
    pub id: String,
    /// The seller's account.
    pub seller: String,
    /// The amount.
    pub amount: Amount,
    /// The name of the order's status.
    pub status: String,
}

/// A checkout in a search result.
#[derive(Clone, Debug)]
pub struct Found {
    /// The checkout.
    pub id: String,
    /// When the checkout was created.
    pub created_at: Time,
    /// Its currency.
    pub currency: Currency,
    /// The buyer's details, as supplied by the shop.
    pub buyer: String,
    /// The checkout's `buyer_email`.
    pub buyer_email: Option<String>,
    /// The provider.
    pub provider: String,
    /// Why the checkout is dead-lettered, if it is.
    pub stopped: Option<String>,
    /// Whether the buyer has paid.
    pub is_paid: bool,
    /// The checkout's payment orders.
    pub orders: Vec<FoundOrder>,
}

/// Finds the checkouts associated with any id from the shop, the provider or the wallet.
///
/// # Errors
/// A database operation failed.
pub fn by_id(connection: &mut Connection, id: &str) -> Result<Vec<String>, DatabaseError> {
    connection.column(
        "SELECT checkout_id FROM payment_order WHERE payment_order_id = $1
         UNION SELECT checkout_id FROM payment_event WHERE checkout_id = $1
         UNION SELECT checkout_id FROM hosted_session WHERE provider_token = $1
         UNION SELECT checkout_id FROM hosted_session WHERE provider_payment = $1
         UNION SELECT checkout_id FROM refund WHERE provider_token = $1
         UNION SELECT checkout_id FROM ledger_entry WHERE transaction_id = $1 AND checkout_id IS NOT NULL
         UNION SELECT checkout_id FROM charge_attempt WHERE charge_id = $1 AND checkout_id IS NOT NULL
         UNION SELECT checkout_id FROM webhook WHERE webhook_id = $1 AND checkout_id IS NOT NULL
         UNION SELECT checkout_id FROM shop_event WHERE event_id = $1
         LIMIT 100",
        &[id.into()],
    )
}

/// The forms in which an amount may be stored: with zero, two and three decimal places. All are empty for
/// `None`.
pub(super) fn amount_texts(amount: Option<Amount>) -> [Value; 3] {
    ["JPY", "EUR", "KWD"].map(|code| {
        let both = amount.zip(Currency::from_code(code));
        both.map_or(String::new(), |(amount, currency)| amount.to_text(currency)).into()
    })
}

/// Packs account names into one SQL parameter. Each is enclosed in newlines, which account names cannot
/// contain.
pub(super) fn seller_list(sellers: &[String]) -> String {
    sellers.iter().map(|seller| format!("\n{seller}\n")).collect()
}

/// Finds payments, newest first.
///
/// # Errors
/// A database operation failed.
pub fn search(connection: &mut Connection, search: &Search) -> Result<Vec<Found>, DatabaseError> {
    if !search.text.is_empty() {
        let ids = by_id(connection, &search.text)?;
        if !ids.is_empty() {
            let mut found = Vec::new();
            for id in ids {
                found.extend(one(connection, &id)?);
            }
            found.retain(|found| {
                search.sellers.is_empty()
                    || found.orders.iter().any(|order| search.sellers.contains(&order.seller))
            });
            return Ok(found);
        }
    }
    let pattern = if search.text.is_empty() {
        String::new()
    } else {
        let escaped = search.text.replace('!', "!!").replace('%', "!%").replace('_', "!_");
        format!("%{escaped}%")
    };
    let [whole, two, three] = amount_texts(search.amount);
    let rows = connection.query(
        "SELECT e.checkout_id, e.created_at, e.currency, e.buyer_info, e.buyer_email, e.provider, e.accepted_session,
         COALESCE(e.stopped, e.refused_release) AS stopped
         FROM payment_event e WHERE e.created_at >= $1 AND e.created_at < $2
         AND (CAST($3 AS TEXT) = '' OR lower(e.buyer_info) LIKE lower(CAST($3 AS TEXT)) ESCAPE '!'
              OR lower(e.buyer_email) LIKE lower(CAST($3 AS TEXT)) ESCAPE '!'
              OR EXISTS (SELECT 1 FROM payment_order o WHERE o.checkout_id = e.checkout_id AND lower(CAST($4 AS TEXT))
                  IN (lower(o.seller_account), lower(o.buyer_account), lower(o.payment_order_id), lower(o.checkout_id))))
         AND (CAST($6 AS TEXT) = ''
              OR EXISTS (SELECT 1 FROM payment_order o WHERE o.checkout_id = e.checkout_id AND o.amount IN ($5, $6, $7))
              OR EXISTS (SELECT 1 FROM hosted_session h WHERE h.checkout_id = e.checkout_id AND h.paid_amount IN ($5, $6, $7)))
         AND (CAST($8 AS TEXT) = '' OR ($8 = 'stopped' AND COALESCE(e.stopped, e.refused_release) IS NOT NULL)
         OR ($8 = 'paid' AND e.accepted_session IS NOT NULL)
              OR ($8 = 'failed' AND EXISTS (SELECT 1 FROM payment_order o WHERE o.checkout_id = e.checkout_id AND o.payment_order_status = 'FAILED'))
              OR ($8 = 'open' AND EXISTS (SELECT 1 FROM payment_order o WHERE o.checkout_id = e.checkout_id
                  AND o.payment_order_status IN ('NOT_STARTED', 'EXECUTING'))))
         AND (CAST($9 AS TEXT) = '' OR EXISTS (SELECT 1 FROM payment_order o WHERE o.checkout_id = e.checkout_id
              AND replace(CAST($9 AS TEXT), $10 || o.seller_account || $10, '') <> $9))
         ORDER BY e.created_at DESC, e.checkout_id LIMIT $11 OFFSET $12",
        &[
            search.from.unwrap_or(Time(0)).into(),
            search.until.map_or_else(|| "9999".into(), Value::from),
            pattern.into(),
            (&search.text).into(),
            whole,
            two,
            three,
            (&search.state).into(),
            seller_list(&search.sellers).into(),
            "\n".into(),
            search.limit.into(),
            search.skip.into(),
        ],
    )?;
    rows.iter().map(|row| found_of(connection, row)).collect()
}

/// The payment with this id.
fn one(connection: &mut Connection, id: &str) -> Result<Option<Found>, DatabaseError> {
    let row = connection.query_one(
        "SELECT checkout_id, created_at, currency, buyer_info, buyer_email, provider, COALESCE(stopped, refused_release) AS stopped, accepted_session
         FROM payment_event
         WHERE checkout_id = $1",
        &[id.into()],
    )?;
    row.map(|row| found_of(connection, &row)).transpose()
}

fn found_of(connection: &mut Connection, row: &Row) -> Result<Found, DatabaseError> {
    let id: String = row.get("checkout_id")?;
    let orders = connection.query(
        "SELECT payment_order_id, seller_account, amount, payment_order_status FROM payment_order WHERE checkout_id = $1 ORDER BY position",
        &[(&id).into()],
    )?;
    let order = |row: &Row| {
        Ok::<_, DatabaseError>(FoundOrder {
            id: row.get("payment_order_id")?,
            seller: row.get("seller_account")?,
            amount: row.get("amount")?,
            status: row.get("payment_order_status")?,
        })
    };
    Ok(Found {
        created_at: row.get("created_at")?,
        currency: row.get("currency")?,
        buyer: row.get("buyer_info")?,
        buyer_email: row.get("buyer_email")?,
        provider: row.get("provider")?,
        stopped: row.get("stopped")?,
        is_paid: row.get::<Option<u32>>("accepted_session")?.is_some(),
        orders: orders.iter().map(order).collect::<Result<_, _>>()?,
        id,
    })
}

/// A row of the `ledger_entry` table, for display.
#[derive(Clone, Debug)]
pub struct LedgerEntry {
    /// The entry id.
    pub id: String,
    /// The debit account.
    pub from: String,
    /// The credit account.
    pub to: String,
    /// The amount with its currency.
    pub amount: String,
    /// The reason for the transfer.
    pub reason: String,
    /// When the entry was recorded in the database.
    pub booked_at: Time,
    /// The transfer's id in the wallet.
    pub transaction_id: Option<String>,
    /// When the wallet confirmed the transfer.
    pub confirmed_at: Option<Time>,
}

fn entry_of(row: &Row) -> Result<LedgerEntry, DatabaseError> {
    Ok(LedgerEntry {
        from: row.get("debit_account")?,
        to: row.get("credit_account")?,
        amount: format!("{} {}", row.get::<String>("amount")?, row.get::<String>("currency")?),
        reason: row.get("reason")?,
        booked_at: row.get("booked_at")?,
        transaction_id: row.get("transaction_id")?,
        confirmed_at: row.get("confirmed_at")?,
        id: row.get("entry_id")?,
    })
}

/// The transfers of a checkout.
///
/// # Errors
/// The query fails.
pub fn ledger_entries(connection: &mut Connection, id: &str) -> Result<Vec<LedgerEntry>, DatabaseError> {
    let rows = connection.query(
        "SELECT debit_account, credit_account, amount, currency, reason, booked_at, transaction_id, confirmed_at, entry_id FROM ledger_entry
         WHERE checkout_id = $1 ORDER BY booked_at, entry_id",
        &[id.into()],
    )?;
    rows.iter().map(entry_of).collect()
}

/// Finds the ledger entries of `account` whose entry id contains `id`, such as those of one pay-out. Entries
/// that belong to a checkout are left out, as are debits and credits booked before `since`.
///
/// # Errors
/// The query fails.
pub fn ledger_entries_of_account(
    connection: &mut Connection,
    account: &str,
    id: &str,
    since: Time,
) -> Result<Vec<LedgerEntry>, DatabaseError> {
    let rows = connection.query(
        "SELECT debit_account, credit_account, amount, currency, reason, booked_at, transaction_id, confirmed_at, entry_id FROM ledger_entry
         WHERE ((debit_account = $1 AND booked_at >= $3) OR (credit_account = $1 AND booked_at >= $3) OR on_behalf_of = $1)
         AND COALESCE(checkout_id, '') = '' AND replace(entry_id, CAST($2 AS TEXT), '') <> entry_id ORDER BY booked_at, entry_id",
        &[account.into(), id.into(), since.into()],
    )?;
    rows.iter().map(entry_of).collect()
}

/// A checkout's buyer details, as supplied by the shop, and its provider's name.
///
/// # Errors
/// A database operation failed.
pub fn buyer_and_provider(connection: &mut Connection, id: &str) -> Result<(String, String), DatabaseError> {
    let row = connection
        .query_one("SELECT buyer_info, provider FROM payment_event WHERE checkout_id = $1", &[id.into()])?;
    row.map_or_else(
        || Ok((String::new(), String::new())),
        |row| Ok((row.get("buyer_info")?, row.get("provider")?)),
    )
}

/// The delays from booking to wallet confirmation for the latest `most` checkout entries, in milliseconds and
/// sorted.
///
/// # Errors
/// A database operation failed.
pub fn usual_times(connection: &mut Connection, most: u32) -> Result<Vec<i64>, DatabaseError> {
    let rows = connection.query(
        "SELECT booked_at, confirmed_at FROM ledger_entry WHERE confirmed_at IS NOT NULL AND checkout_id IS NOT NULL
         ORDER BY booked_at DESC LIMIT $1",
        &[most.into()],
    )?;
    let mut times = rows
        .iter()
        .map(|row| Ok(row.get::<Time>("confirmed_at")?.0 - row.get::<Time>("booked_at")?.0))
        .collect::<Result<Vec<i64>, DatabaseError>>()?;
    times.sort_unstable();
    Ok(times)
}

/// What a slow payment waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitsFor {
    /// The wallet has to pay the seller.
    Wallet,
    /// The provider has to open a checkout session.
    Page,
    /// The buyer's bank has to send the money.
    Bank,
}

/// A slow payment: its checkout id, when it began waiting, and what it waits for.
pub type Waiting = (String, Time, WaitsFor);

/// Finds payments that have been waiting too long. The three times are cutoffs for payments that wait for the
/// wallet, for the provider to open a checkout session, and for the buyer's bank. A payment is listed if it
/// began waiting before its cutoff.
///
/// # Errors
/// A database operation failed.
pub fn slow(
    connection: &mut Connection,
    [wallet, page, bank]: [Time; 3],
    most: u32,
) -> Result<Vec<Waiting>, DatabaseError> {
    let mut found = Vec::new();
    let rows = connection.query(
        "SELECT checkout_id, MIN(booked_at) AS since FROM ledger_entry WHERE confirmed_at IS NULL AND checkout_id IS NOT NULL AND booked_at < $1
         GROUP BY checkout_id ORDER BY 2 LIMIT $2",
        &[wallet.into(), most.into()],
    )?;
    for row in &rows {
        found.push((row.get("checkout_id")?, row.get("since")?, WaitsFor::Wallet));
    }
    let rows = connection.query(
        "SELECT checkout_id, requested_at, session_state FROM hosted_session WHERE session_state IN ('REQUESTED', 'PROCESSING')
         AND ((session_state = 'REQUESTED' AND requested_at < $1) OR requested_at < $2) ORDER BY requested_at LIMIT $3",
        &[page.into(), bank.into(), most.into()],
    )?;
    for row in &rows {
        let is_page = row.get::<String>("session_state")? == "REQUESTED";
        found.push((
            row.get("checkout_id")?,
            row.get("requested_at")?,
            if is_page { WaitsFor::Page } else { WaitsFor::Bank },
        ));
    }
    found.sort_by_key(|(_, since, _)| *since);
    Ok(found)
}

/// Counts of payment attempts for one day, provider and payment method.
#[derive(Clone, Debug)]
pub struct Acceptance {
    /// The day in UTC.
    pub day: String,
    /// The provider.
    pub provider: String,
    /// The provider's name for the payment method.
    pub method: String,
    /// The number of attempts.
    pub tried: i64,
    /// The number of accepted attempts.
    pub accepted: i64,
}

/// Acceptance counts by day, provider and method from `since` on, newest first.
///
/// # Errors
/// A database operation failed.
pub fn acceptance(connection: &mut Connection, since: Time) -> Result<Vec<Acceptance>, DatabaseError> {
    let rows = connection.query(
        "SELECT substr(happened_at, 1, 10) AS tried_on, provider, payment_method, COUNT(*) AS tried, COUNT(CASE WHEN is_accepted THEN 1 END) AS accepted
         FROM charge_attempt WHERE happened_at >= $1 GROUP BY 1, 2, 3 ORDER BY 1 DESC, 2, 3",
        &[since.into()],
    )?;
    let acceptance = |row: &Row| {
        Ok(Acceptance {
            day: row.get("tried_on")?,
            provider: row.get("provider")?,
            method: row.get("payment_method")?,
            tried: row.get("tried")?,
            accepted: row.get("accepted")?,
        })
    };
    rows.iter().map(acceptance).collect()
}

/// The 20 most frequent decline reasons from `since` on, as (method, reason, count).
///
/// # Errors
/// A database operation failed.
pub fn declines(
    connection: &mut Connection,
    since: Time,
) -> Result<Vec<(String, String, i64)>, DatabaseError> {
    let rows = connection.query(
        "SELECT payment_method, reason, COUNT(*) AS declined FROM charge_attempt WHERE happened_at >= $1 AND reason <> ''
         GROUP BY 1, 2 ORDER BY 3 DESC LIMIT 20",
        &[since.into()],
    )?;
    rows.iter()
        .map(|row| Ok((row.get("payment_method")?, row.get("reason")?, row.get("declined")?)))
        .collect()
}
