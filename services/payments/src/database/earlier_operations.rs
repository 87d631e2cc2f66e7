//! Reconstructs the wallet operations of releases up to 0.4.0, which have no rows in `wallet_operation`.

use super::{Connection, DatabaseError, Row};
use crate::books::{Cause, Operation};
use crate::ids::uuid_of;
use crate::time::Time;
use crate::wallet::{HoldState, OperationKind};

fn transfer_of(entry: &Row) -> Result<(Operation, Time), DatabaseError> {
    let (id, checkout): (String, Option<String>) = (entry.get("entry_id")?, entry.get("checkout_id")?);
    let (kind, cause) = match (id.split_once('/'), checkout) {
        (Some(("pay-out", id)), _) => (OperationKind::Post, Cause::PayOut { pay_out: id.to_owned() }),
        (Some(("order" | "commission" | "held", order)), Some(checkout)) => {
            (OperationKind::Transfer, Cause::Sale { checkout, order: order.to_owned() })
        }
        _ => (OperationKind::Transfer, Cause::Unknown),
    };
    Ok((Operation { id: entry.get("transaction_id")?, kind, cause }, entry.get("confirmed_at")?))
}

/// Returns about `count` of the newest such operations with their times, newest first. With `time`, it returns
/// only those up to that time.
pub(crate) fn before(
    connection: &mut Connection,
    time: Option<Time>,
    count: u32,
) -> Result<Vec<(Operation, Time)>, DatabaseError> {
    let time = time.map_or_else(|| "end".to_owned(), |time| time.to_string());
    let parameters = [time.into(), count.into()];
    let entries = connection.query(
        "SELECT entry_id, checkout_id, transaction_id, confirmed_at FROM ledger_entry e
         WHERE confirmed_at <= $1 AND transaction_id IS NOT NULL
         AND NOT EXISTS (SELECT 1 FROM wallet_operation o WHERE o.transaction_id = e.transaction_id AND o.kind IN ('TRANSFER', 'POST'))
         ORDER BY confirmed_at DESC LIMIT $2",
        &parameters,
    )?;
    let mut found = entries.iter().map(transfer_of).collect::<Result<Vec<_>, _>>()?;
    // Take the holds of the same period, so that the next batch can continue at one time.
    let since = found.last().filter(|_| found.len() == count as usize).map_or(Time(0), |(_, at)| *at);
    let pay_outs = connection.query(
        "SELECT pay_out_id, hold_state, created_at FROM pay_out p WHERE hold_state IS NOT NULL AND NOT is_owed AND created_at <= $1
         AND (created_at >= $2 OR hold_state = 'HELD')",
        &[parameters[0].clone(), since.into()],
    )?;
    for row in &pay_outs {
        let (pay_out, at): (String, Time) = (row.get("pay_out_id")?, row.get("created_at")?);
        let id = uuid_of(&["pay-out", &pay_out]);
        let is_voided = row.get::<HoldState>("hold_state")? == HoldState::Released;
        for kind in [OperationKind::Hold].into_iter().chain(is_voided.then_some(OperationKind::Void)) {
            let sql = "SELECT COUNT(*) FROM wallet_operation WHERE transaction_id = $1 AND kind = $2";
            if connection.count(sql, &[(&id).into(), kind.into()])? == 0 {
                let cause = Cause::PayOut { pay_out: pay_out.clone() };
                found.push((Operation { id: id.clone(), kind, cause }, at.max(since)));
            }
        }
    }
    found.sort_by_key(|(_, at)| std::cmp::Reverse(*at));
    Ok(found)
}
