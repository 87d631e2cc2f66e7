//! Explains the balance of the account `payments-held`, order by order.

use super::{Connection, DatabaseError};
use crate::executor::HELD;
use crate::money::{Amount, Currency};
use crate::time::Time;
use std::collections::BTreeMap;

/// One part of the account's balance.
#[derive(Clone, Debug)]
pub(crate) struct HeldMoney {
    /// The checkout. For a manual booking that belongs to none, the reference of its mismatch.
    pub(crate) checkout: String,
    /// The order and its seller. `None` for the money of failed refunds, which belongs to no seller.
    pub(crate) order: Option<(String, String)>,
    pub(crate) currency: Currency,
    pub(crate) amount: Amount,
    /// The part of `amount` that a release, refund or dispute is about to take.
    pub(crate) reserved: Amount,
    /// When the money is released without a request.
    pub(crate) until: Option<Time>,
    /// Whether the wallet has rejected a release, which suspends `until`.
    pub(crate) is_rejected: bool,
}

fn of_orders(connection: &mut Connection) -> Result<Vec<HeldMoney>, DatabaseError> {
    let rows = connection.query(
        "SELECT o.checkout_id, o.payment_order_id, o.seller_account, o.currency, o.held_until, p.amount, p.purpose,
         CASE WHEN o.has_hold THEN o.payment_order_id IN (SELECT payment_order_id FROM hold_release WHERE refusal IS NOT NULL)
         ELSE o.refusal IS NOT NULL END AS is_rejected FROM (
         SELECT payment_order_id, held AS amount, 'held' AS purpose FROM payment_order WHERE NOT is_released AND payment_order_status = 'SUCCESS'
         UNION ALL SELECT payment_order_id, amount, 'release' FROM hold_release WHERE NOT is_done AND refusal IS NULL
         UNION ALL SELECT payment_order_id, held, 'refund' FROM refund WHERE NOT is_debited AND held IS NOT NULL
         UNION ALL SELECT payment_order_id, next_from_hold, 'dispute' FROM dispute_part WHERE next_from_hold NOT LIKE '-%'
         ) AS p JOIN payment_order o ON o.payment_order_id = p.payment_order_id",
        &[],
    )?;
    let mut found = BTreeMap::<(String, String), HeldMoney>::new();
    for row in &rows {
        let (order, seller): (String, String) = (row.get("payment_order_id")?, row.get("seller_account")?);
        let held = found.entry((seller.clone(), order.clone())).or_insert(HeldMoney {
            checkout: row.get("checkout_id")?,
            order: Some((order, seller)),
            currency: row.get("currency")?,
            amount: Amount::ZERO,
            reserved: Amount::ZERO,
            until: row.get("held_until")?,
            is_rejected: row.get("is_rejected")?,
        });
        let amount: Amount = row.get("amount")?;
        held.amount += amount;
        if row.get::<String>("purpose")? != "held" {
            held.reserved += amount;
        }
    }
    Ok(found.into_values().collect())
}

/// The money of failed refunds, net of the manual bookings by which the finance team has passed it on.
fn of_nobody(connection: &mut Connection) -> Result<Vec<HeldMoney>, DatabaseError> {
    let rows = connection.query(
        "SELECT e.entry_id, m.reference, e.credit_account, e.amount, e.currency FROM ledger_entry e
         LEFT JOIN booking b ON b.booking_id = e.transaction_id LEFT JOIN mismatch m ON m.mismatch_id = b.mismatch_id
         WHERE (e.debit_account = $1 OR e.credit_account = $1) AND e.confirmed_at IS NOT NULL
         AND (e.entry_id LIKE 'unclaimed/%' OR e.entry_id LIKE 'booking/%')",
        &[HELD.into()],
    )?;
    let mut sums = BTreeMap::<(String, Currency), Amount>::new();
    for row in &rows {
        let (id, amount): (String, Amount) = (row.get("entry_id")?, row.get("amount")?);
        let named = || id.split('/').nth(1).unwrap_or(&id).to_owned();
        let checkout = row.get::<Option<String>>("reference")?.unwrap_or_else(named);
        let is_credit = row.get::<String>("credit_account")? == HELD;
        *sums.entry((checkout, row.get("currency")?)).or_default() +=
            if is_credit { amount } else { -amount };
    }
    let held = |((checkout, currency), amount)| HeldMoney {
        checkout,
        order: None,
        currency,
        amount,
        reserved: Amount::ZERO,
        until: None,
        is_rejected: false,
    };
    Ok(sums.into_iter().map(held).collect())
}

/// All held money: first the orders, sorted by seller, and then what belongs to no seller.
pub(crate) fn list(connection: &mut Connection) -> Result<Vec<HeldMoney>, DatabaseError> {
    let mut all = [of_orders(connection)?, of_nobody(connection)?].concat();
    all.retain(|held| !held.amount.is_zero());
    Ok(all)
}
