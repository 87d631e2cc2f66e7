//! The releases of held orders in the database, and the ledger entries that follow from them.

use super::ledger_entries::{self, LedgerEntry};
use super::{Connection, DatabaseError, Row, debtors};
use crate::executor::HELD;
use crate::money::{Amount, Currency};
use crate::pay_in::{Checkout, Order, Release};
use crate::time::Time;

pub(super) fn releases(connection: &mut Connection, order: &str) -> Result<Vec<Release>, DatabaseError> {
    let rows = connection.query(
        "SELECT release_name, amount, is_final, is_done, refusals, refusal, recipient, is_marked FROM hold_release
         WHERE payment_order_id = $1 ORDER BY position",
        &[order.into()],
    )?;
    let release = |row: &Row| {
        Ok(Release {
            name: row.get("release_name")?,
            amount: row.get("amount")?,
            is_final: row.get("is_final")?,
            is_done: row.get("is_done")?,
            refusals: row.get("refusals")?,
            refusal: row.get("refusal")?,
            recipient: row.get("recipient")?,
            is_marked: row.get("is_marked")?,
        })
    };
    rows.iter().map(release).collect()
}

/// Stores the releases that have changed from `former` to `order`, and books those that are done.
pub(super) fn store_releases(
    connection: &mut Connection,
    checkout: &Checkout,
    [former, order]: [&Order; 2],
    now: Time,
) -> Result<(), DatabaseError> {
    let Some(hold) = &order.hold else { return Ok(()) };
    let former = former.hold.as_ref().map_or(&[][..], |hold| &hold.releases);
    for (position, release) in (0_i64..).zip(&hold.releases).filter(|(_, release)| !former.contains(release))
    {
        connection.execute(
            "INSERT INTO hold_release (payment_order_id, release_name, position, amount, is_final, is_done, refusals, refusal, recipient,
             is_marked) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10) ON CONFLICT (payment_order_id, release_name)
             DO UPDATE SET amount = $4, is_final = $5, is_done = $6, refusals = $7, refusal = $8, recipient = $9, is_marked = $10",
            &[
                (&order.id).into(),
                (&release.name).into(),
                position.into(),
                release.amount.to_text(checkout.currency).into(),
                release.is_final.into(),
                release.is_done.into(),
                release.refusals.into(),
                release.refusal.clone().into(),
                release.recipient.clone().into(),
                release.is_marked.into(),
            ],
        )?;
        if release.is_done {
            let (recipient, reason) = match &release.recipient {
                Some(other) => (other, "the seller could not receive it"),
                None => (&order.seller, "the hold was released"),
            };
            let entry = LedgerEntry {
                id: format!("hold-release/{}/{}", order.id, release.name),
                checkout: Some(&checkout.id),
                seller: Some(&order.seller),
                debit: HELD,
                credit: recipient,
                amount: release.amount,
                currency: checkout.currency,
                reason,
                transaction_id: Some(release.transaction_id(&order.id)),
                confirmed_at: Some(now),
            };
            ledger_entries::book(connection, entry, now)?;
            debtors::wake(connection, recipient, now)?;
        }
    }
    Ok(())
}

/// Whether the shop has asked to hold this order.
pub(crate) fn exists(connection: &mut Connection, order: &str) -> Result<bool, DatabaseError> {
    Ok(connection.count(
        "SELECT COUNT(*) FROM payment_order WHERE payment_order_id = $1 AND has_hold",
        &[order.into()],
    )? > 0)
}

/// The proceeds that wait for a seller, by policy or by request, in each currency.
pub(crate) fn pending(
    connection: &mut Connection,
    seller: &str,
) -> Result<Vec<(Currency, Amount)>, DatabaseError> {
    let rows = connection.query(
        "SELECT currency, held FROM payment_order WHERE seller_account = $1 AND NOT is_released AND payment_order_status = 'SUCCESS'",
        &[seller.into()],
    )?;
    let mut sums = std::collections::BTreeMap::<Currency, Amount>::new();
    for row in &rows {
        *sums.entry(row.get("currency")?).or_default() += row.get::<Amount>("held")?;
    }
    Ok(sums.into_iter().filter(|(_, sum)| *sum > Amount::ZERO).collect())
}
