//! What the provider's files should contain of pay-outs and disputes.

use super::values::{amount_in, currency_in, optional_amount};
use super::{Connection, DatabaseError, Row};
use crate::money::Amount;
use crate::reconciliation::{Entry, EntryState};
use crate::statement::LineKind;
use crate::time::Time;

/// The ids of entries begin with these words.
pub const PAY_OUT: &str = "pay-out";
const RETURNED_PAY_OUT: &str = "returned-pay-out";
/// The ids of disputes begin with this one.
pub const DISPUTE: &str = "dispute";
const REVERSED_DISPUTE: &str = "reversed-dispute";

/// The object that an entry is about: `PAY_OUT` or `DISPUTE`, and its id.
#[must_use]
pub fn subject(entry: &str) -> Option<(&'static str, &str)> {
    let (kind, id) = entry.split_once('/')?;
    match kind {
        PAY_OUT | RETURNED_PAY_OUT => Some((PAY_OUT, id)),
        DISPUTE | REVERSED_DISPUTE => Some((DISPUTE, id)),
        _ => None,
    }
}

fn state(is_settled: bool, is_booked: bool) -> EntryState {
    match (is_settled, is_booked) {
        (true, _) => EntryState::Settled,
        (false, true) => EntryState::Booked,
        (false, false) => EntryState::Pending,
    }
}

/// Pay-outs that the provider has taken, disputes, and what came back of both.
pub(super) fn entries(connection: &mut Connection) -> Result<Vec<Entry>, DatabaseError> {
    let settled = connection.query(
        "SELECT entry_id FROM settled_entry WHERE entry_id LIKE '%pay-out/%' OR entry_id LIKE '%dispute/%'",
        &[],
    )?;
    let settled: std::collections::BTreeSet<String> =
        settled.iter().map(|row| row.get(0)).collect::<Result<_, _>>()?;
    let mut entries = Vec::new();
    let mut add = |row: &Row, kinds: [(&str, LineKind, bool); 2], date: Time, references: Vec<String>| {
        let (id, amount, currency): (String, Amount, _) =
            (row.get(0)?, amount_in(row, 1)?, currency_in(row, 2)?);
        let fee = optional_amount(row, 3)?;
        for (index, (name, kind, is_booked)) in kinds.into_iter().enumerate() {
            let id = format!("{name}/{id}");
            let is_back = index == 1;
            entries.push(Entry {
                state: state(settled.contains(&id), is_booked),
                id,
                kind,
                amount: if is_back { amount } else { -amount },
                currency,
                // The provider may keep the fee of a dispute that was won.
                fee: fee.filter(|_| !is_back),
                date: date.date(),
                references: references.clone(),
            });
        }
        Ok::<_, DatabaseError>(())
    };
    let pay_outs = connection.query(
        "SELECT pay_out_id, amount, currency, NULL, provider_state, provider_token, created_at FROM pay_out WHERE provider_token IS NOT NULL",
        &[],
    )?;
    for row in &pay_outs {
        let provider: String = row.get(4)?;
        let kinds = [
            (PAY_OUT, LineKind::PayOut, true),
            (RETURNED_PAY_OUT, LineKind::ReturnedPayOut, provider == "FAILED"),
        ];
        add(row, kinds, row.get(6)?, vec![row.get(0)?, row.get(5)?])?;
    }
    let disputes = connection.query(
        "SELECT dispute_id, amount, currency, fee, dispute_status, provider_payment, checkout_id, created_at FROM dispute",
        &[],
    )?;
    for row in &disputes {
        let status: String = row.get(4)?;
        let has_fee = row.get::<Option<String>>(3)?.is_some();
        let kinds = [
            (DISPUTE, LineKind::Chargeback, has_fee),
            (REVERSED_DISPUTE, LineKind::ReversedChargeback, status == "WON"),
        ];
        let references =
            [row.get::<Option<String>>(0)?, row.get(5)?, row.get(6)?].into_iter().flatten().collect();
        add(row, kinds, row.get(7)?, references)?;
    }
    Ok(entries)
}
