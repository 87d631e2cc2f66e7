//! Read-only queries on pay-outs, refunds and disputes (collectively, movements) for the staff pages. States
//! are returned as their stored names, and no rows are locked.

use super::search::{Search, amount_texts, seller_list};
use super::{Connection, DatabaseError, Row, Value};
use crate::account_statement::subject_of;
use crate::money::{Amount, Currency};
use crate::time::Time;

/// The type of an outgoing movement of money.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A pay-out to a bank or a connected account.
    PayOut,
    /// A refund to the buyer.
    Refund,
    /// A chargeback by the buyer's bank.
    Dispute,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::PayOut, Self::Refund, Self::Dispute];
}

/// One account's share of a dispute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Share {
    /// The account.
    pub account: String,
    /// The order.
    pub order: String,
    /// The account's share of the disputed amount.
    pub amount: Amount,
    /// The account's share of the fee.
    pub fee: Amount,
    /// The stored name of the share's state.
    pub state: String,
}

/// A pay-out, a refund or a dispute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Movement {
    /// Whether this is a pay-out, a refund or a dispute.
    pub kind: Kind,
    /// A key that is unique within the kind. For a refund it is `CHECKOUT/NUMBER`.
    pub key: String,
    /// The id assigned by the shop or the provider.
    pub id: String,
    /// When the movement was created.
    pub created_at: Time,
    /// The amount. `None` for a refund of a whole payment whose amount the provider has not reported.
    pub amount: Option<Amount>,
    /// The currency.
    pub currency: Currency,
    /// The stored name of the movement's status.
    pub status: String,
    /// The sellers' accounts involved. Empty for a refund of money that no seller received, or a dispute of
    /// an unknown payment.
    pub accounts: Vec<String>,
    /// The checkout.
    pub checkout: Option<String>,
    /// The order of a refund.
    pub order: Option<String>,
    /// The provider's id of the pay-out or refund, or of the disputed payment.
    pub provider_id: Option<String>,
    /// The reason for the refund or dispute, or why the pay-out is waiting or failed.
    pub reason: Option<String>,
    /// Why the movement is dead-lettered, if it is.
    pub stopped: Option<String>,
    /// Where a pay-out goes.
    pub destination: Option<String>,
    /// The fee of a dispute.
    pub fee: Option<Amount>,
    /// The deadline for submitting evidence in a dispute.
    pub evidence_due: Option<Time>,
    /// Who pays a dispute.
    pub shares: Vec<Share>,
    /// Why a refund has failed.
    pub failure: Option<String>,
    /// How much of a pay-out to a connected account was reversed.
    pub reversed: Option<Amount>,
}

/// A reversal of a pay-out: money that is taken back from a seller's connected account at the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reversal {
    /// The id assigned by the shop or the provider.
    pub id: String,
    /// When the reversal was requested or first reported.
    pub created_at: Time,
    /// The amount.
    pub amount: Amount,
    /// The stored name of the reversal's state.
    pub status: String,
    /// The provider's id.
    pub provider_id: Option<String>,
    /// Why it has failed.
    pub failure: Option<String>,
}

/// Builds the search query for pay-outs, refunds or disputes. `$rows` is the SQL that selects them, and must
/// yield the same columns for all three. `$accounts` is a subquery for the sellers' accounts of one such row,
/// which it can refer to as `m`.
macro_rules! query {
    ($rows:literal, $accounts:literal) => {
        concat!(
            "SELECT * FROM (", $rows, ") m WHERE m.created_at >= $1 AND m.created_at <= $2 AND (m.created_at < $2 OR m.row_key < $3)
             AND (CAST($4 AS TEXT) = '' OR EXISTS (", $accounts, " AND lower(a.account) = lower($4))
                  OR lower($4) IN (lower(m.id), lower(m.checkout_id), lower(m.order_id), lower(m.provider_id), lower(m.destination)))
             AND (CAST($6 AS TEXT) = '' OR m.amount IN ($5, $6, $7))
             AND (CAST($8 AS TEXT) = '' OR m.status = $8 OR ($8 = 'stopped' AND m.stopped IS NOT NULL))
             AND (CAST($9 AS TEXT) = '' OR EXISTS (", $accounts, " AND replace(CAST($9 AS TEXT), $10 || a.account || $10, '') <> $9))
             ORDER BY m.created_at DESC, m.row_key DESC LIMIT $11 OFFSET $12"
        )
    };
}

/// Builds the two queries for pay-outs, refunds or disputes: the search, and a lookup by key. `$by_key` is
/// the lookup's `WHERE` condition, with the key as `$1`.
macro_rules! queries {
    ($rows:literal, $accounts:literal, $by_key:literal) => {
        (query!($rows, $accounts), concat!($rows, " WHERE ", $by_key))
    };
}

fn queries(kind: Kind) -> (&'static str, &'static str) {
    match kind {
        Kind::PayOut => queries!(
            "SELECT pay_out_id AS row_key, pay_out_id AS id, created_at, amount, currency, pay_out_status AS status, account,
             CAST(NULL AS TEXT) AS checkout_id, CAST(NULL AS TEXT) AS order_id, provider_token AS provider_id, stopped, destination,
             COALESCE(CASE WHEN pay_out_status IN ('REQUESTED', 'PENDING') THEN obstacle END, reason) AS reason,
             NULL AS fee, NULL AS evidence_due, NULL AS failure, reversed FROM pay_out",
            "SELECT a.account FROM pay_out a WHERE a.pay_out_id = m.id",
            "pay_out_id = $1"
        ),
        Kind::Refund => queries!(
            "SELECT r.checkout_id || '/' || CAST(r.refund_number AS TEXT) AS row_key, r.refund_name AS id, r.created_at,
             COALESCE(r.amount, s.paid_amount) AS amount, CASE WHEN r.amount IS NULL THEN COALESCE(s.paid_currency, e.currency) ELSE e.currency END
             AS currency, r.refund_state AS status, o.seller_account AS account, r.checkout_id, r.payment_order_id AS order_id,
             r.provider_token AS provider_id, r.reason,
             CASE WHEN r.refund_state IN ('REQUESTED', 'PENDING', 'FAILED') AND r.repayment IS NULL THEN e.stopped END AS stopped,
             CAST(NULL AS TEXT) AS destination, NULL AS fee, NULL AS evidence_due, r.failure, NULL AS reversed
             FROM refund r JOIN payment_event e ON e.checkout_id = r.checkout_id
             LEFT JOIN payment_order o ON o.payment_order_id = r.payment_order_id
             LEFT JOIN hosted_session s ON s.checkout_id = r.checkout_id AND s.session_number = r.session_number",
            "SELECT a.account FROM (SELECT payment_order_id, seller_account AS account FROM payment_order) a WHERE a.payment_order_id = m.order_id",
            "r.checkout_id = $1"
        ),
        Kind::Dispute => queries!(
            "SELECT dispute_id AS row_key, dispute_id AS id, created_at, amount, currency, dispute_status AS status, NULL AS account, checkout_id,
             CAST(NULL AS TEXT) AS order_id, provider_payment AS provider_id, reason, stopped, CAST(NULL AS TEXT) AS destination, fee, evidence_due,
             NULL AS failure, NULL AS reversed FROM dispute",
            "SELECT a.account FROM (SELECT checkout_id, seller_account AS account FROM payment_order) a WHERE a.checkout_id = m.checkout_id",
            "dispute_id = $1"
        ),
    }
}

fn movement_of(connection: &mut Connection, kind: Kind, row: &Row) -> Result<Movement, DatabaseError> {
    let mut movement = Movement {
        kind,
        key: row.get("row_key")?,
        id: row.get("id")?,
        created_at: row.get("created_at")?,
        amount: row.get::<Option<Amount>>("amount")?,
        currency: row.get("currency")?,
        status: row.get("status")?,
        accounts: row.get::<Option<String>>("account")?.into_iter().collect(),
        checkout: row.get("checkout_id")?,
        order: row.get("order_id")?,
        provider_id: row.get("provider_id")?,
        reason: row.get::<Option<String>>("reason")?.filter(|reason| !reason.is_empty()),
        stopped: row.get("stopped")?,
        destination: row.get("destination")?,
        fee: row.get::<Option<Amount>>("fee")?,
        evidence_due: row.get("evidence_due")?,
        shares: Vec::new(),
        failure: row.get("failure")?,
        reversed: row.get::<Option<Amount>>("reversed")?.filter(|reversed| !reversed.is_zero()),
    };
    if kind == Kind::Dispute {
        movement.accounts = connection.column(
            "SELECT DISTINCT seller_account FROM payment_order WHERE checkout_id = $1 ORDER BY 1",
            &[movement.checkout.clone().into()],
        )?;
        let shares = connection.query(
            "SELECT account, payment_order_id, amount, fee, part_state FROM dispute_part WHERE dispute_id = $1
             AND assignment = (SELECT MAX(assignment) FROM dispute_part WHERE dispute_id = $1) ORDER BY position",
            &[(&movement.key).into()],
        )?;
        let share = |row: &Row| {
            Ok(Share {
                account: row.get("account")?,
                order: row.get("payment_order_id")?,
                amount: row.get("amount")?,
                fee: row.get("fee")?,
                state: row.get("part_state")?,
            })
        };
        movement.shares = shares.iter().map(share).collect::<Result<_, DatabaseError>>()?;
        movement.shares.retain(|share| !(share.amount + share.fee).is_zero());
    }
    Ok(movement)
}

/// Maps a wallet transfer id or a provider's reversal id to the id of the pay-out, refund or dispute that it
/// belongs to. Any other search text is returned unchanged.
fn main_id(connection: &mut Connection, text: &str) -> Result<String, DatabaseError> {
    if let Some(entry) = connection
        .value::<String>("SELECT entry_id FROM ledger_entry WHERE transaction_id = $1", &[text.into()])?
    {
        return Ok(subject_of(&entry).1.to_owned());
    }
    let pay_out =
        connection.value("SELECT pay_out_id FROM reversal WHERE provider_token = $1", &[text.into()])?;
    Ok(pay_out.unwrap_or_else(|| text.to_owned()))
}

/// The reversals of a pay-out, the oldest first.
///
/// # Errors
/// The query fails.
pub fn reversals(connection: &mut Connection, pay_out: &str) -> Result<Vec<Reversal>, DatabaseError> {
    let rows = connection.query(
        "SELECT reversal_name, created_at, amount, reversal_state, provider_token, failure FROM reversal WHERE pay_out_id = $1 ORDER BY position",
        &[pay_out.into()],
    )?;
    let reversal = |row: &Row| {
        Ok(Reversal {
            id: row.get("reversal_name")?,
            created_at: row.get("created_at")?,
            amount: row.get("amount")?,
            status: row.get("reversal_state")?,
            provider_id: row.get("provider_token")?,
            failure: row.get("failure")?,
        })
    };
    rows.iter().map(reversal).collect()
}

/// Searches pay-outs, refunds or disputes, newest first. `search.state` is the name of a state, or `stopped`
/// for dead-lettered ones. `search.text` is an id or an account. `after` is the pagination cursor: the
/// creation time and key of the previous page's last result.
///
/// # Errors
/// A query fails.
pub fn search(
    connection: &mut Connection,
    kind: Kind,
    search: &Search,
    after: Option<(Time, String)>,
) -> Result<Vec<Movement>, DatabaseError> {
    let text = main_id(connection, &search.text)?;
    // Without a cursor, use the empty key. No key sorts before it, which makes `until` exclusive.
    let (until, key) = after.map_or((search.until, String::new()), |(at, key)| (Some(at), key));
    let [whole, two, three] = amount_texts(search.amount);
    let rows = connection.query(
        queries(kind).0,
        &[
            search.from.unwrap_or_default().into(),
            until.map_or_else(|| "9999".into(), Value::from),
            key.into(),
            text.into(),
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
    rows.iter().map(|row| movement_of(connection, kind, row)).collect()
}

/// Loads the pay-out, refund or dispute with this key.
///
/// # Errors
/// A query fails.
pub fn load(connection: &mut Connection, kind: Kind, key: &str) -> Result<Option<Movement>, DatabaseError> {
    let indexed = if kind == Kind::Refund { key.split('/').next().unwrap_or_default() } else { key };
    let rows = connection.query(queries(kind).1, &[indexed.into()])?;
    let row = rows.iter().find(|row| row.get::<String>("row_key").is_ok_and(|found| found == key));
    row.map(|row| movement_of(connection, kind, row)).transpose()
}

/// The refunds or disputes of a checkout, the oldest first.
///
/// # Errors
/// A query fails.
pub fn of_checkout(
    connection: &mut Connection,
    kind: Kind,
    checkout: &str,
) -> Result<Vec<Movement>, DatabaseError> {
    let keys = match kind {
        Kind::PayOut => return Ok(Vec::new()),
        Kind::Refund => {
            "SELECT checkout_id || '/' || CAST(refund_number AS TEXT) FROM refund WHERE checkout_id = $1 ORDER BY refund_number"
        }
        Kind::Dispute => "SELECT dispute_id FROM dispute WHERE checkout_id = $1 ORDER BY created_at",
    };
    let mut found = Vec::new();
    for key in connection.column::<String>(keys, &[checkout.into()])? {
        found.extend(load(connection, kind, &key)?);
    }
    Ok(found)
}
