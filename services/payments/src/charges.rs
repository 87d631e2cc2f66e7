//! Records buyers' payment attempts as the provider reports them. Acceptance rates are computed from these
//! records.

use crate::database::{Connection, DatabaseError};
use crate::time::Time;
use serde_json::Value;
use std::time::Duration;

/// If a charge's event arrives within this time of the charge's creation, the charge is timestamped with the
/// arrival time, which is more precise than the provider's whole seconds.
const PROMPT: Duration = Duration::from_secs(10);

/// One payment attempt by a buyer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charge {
    /// The provider's id of the charge.
    pub id: String,
    /// The id of the checkout being paid.
    pub checkout: Option<String>,
    /// The provider's id of the payment that this attempt belongs to.
    pub payment: Option<String>,
    /// The provider's name for the payment method, such as `card`.
    pub method: String,
    /// Whether the bank has accepted it.
    pub is_accepted: bool,
    /// The decline reason. Empty if the charge was accepted.
    pub reason: String,
    /// When the attempt was made.
    pub at: Time,
}

impl Charge {
    /// Parses a Stripe `charge.succeeded` or `charge.failed` event. Returns `None` for any other event.
    #[must_use]
    pub fn read(event: &str, now: Time) -> Option<Self> {
        // Fast path: most events are not about charges and need not be parsed.
        if !event.contains("\"charge.") {
            return None;
        }
        let event: Value = serde_json::from_str(event).ok()?;
        let is_accepted = match event.get("type")?.as_str()? {
            "charge.succeeded" => true,
            "charge.failed" => false,
            _ => return None,
        };
        let charge = event.get("data")?.get("object")?;
        let text = |value: &Value, name: &str| Some(value.get(name)?.as_str()?.to_owned());
        let inner = |outer: &str, name: &str| text(charge.get(outer)?, name);
        let reason = inner("outcome", "reason").or_else(|| text(charge, "failure_code"));
        let created = charge.get("created").and_then(Value::as_i64);
        let created = created.map_or(now, |seconds| Time(seconds.saturating_mul(1000)));
        Some(Self {
            id: text(charge, "id")?,
            checkout: inner("metadata", "checkout_id"),
            payment: text(charge, "payment_intent"),
            method: inner("payment_method_details", "type").unwrap_or_else(|| "unknown".to_owned()),
            is_accepted,
            reason: reason.filter(|_| !is_accepted).unwrap_or_default(),
            // Prefer the arrival time. The provider truncates to whole seconds, which could sort the charge
            // before the step that caused it.
            at: if now.since(created) < PROMPT { now } else { created },
        })
    }
}

/// Stores the charge that an event reports, if any.
///
/// # Errors
/// A database operation failed.
pub fn keep(
    connection: &mut Connection,
    provider: &str,
    event: &str,
    now: Time,
) -> Result<(), DatabaseError> {
    let Some(charge) = Charge::read(event, now) else { return Ok(()) };
    connection.execute(
        "INSERT INTO charge_attempt (charge_id, checkout_id, provider, payment_method, is_accepted, reason, happened_at, provider_payment)
         VALUES ($1, $2, $3, $4, $5, $6, $7, $8) ON CONFLICT DO NOTHING",
        &[
            charge.id.into(),
            charge.checkout.into(),
            provider.into(),
            charge.method.into(),
            charge.is_accepted.into(),
            charge.reason.into(),
            charge.at.into(),
            charge.payment.into(),
        ],
    )?;
    Ok(())
}

/// A checkout's payment attempts, oldest first.
///
/// # Errors
/// A database operation failed.
pub fn of_checkout(connection: &mut Connection, checkout: &str) -> Result<Vec<Charge>, DatabaseError> {
    let rows = connection.query(
        "SELECT charge_id, checkout_id, payment_method, is_accepted, reason, happened_at, provider_payment FROM charge_attempt
         WHERE checkout_id = $1 ORDER BY happened_at",
        &[checkout.into()],
    )?;
    let charge = |row: &crate::database::Row| {
        Ok(Charge {
            id: row.get("charge_id")?,
            checkout: row.get("checkout_id")?,
            method: row.get("payment_method")?,
            is_accepted: row.get("is_accepted")?,
            reason: row.get("reason")?,
            at: row.get("happened_at")?,
            payment: row.get("provider_payment")?,
        })
    };
    rows.iter().map(charge).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_declined_card_is_read_with_its_reason() {
        let event = r#"{"type": "charge.failed", "data": {"object": {"id": "ch_1", "created": 5, "failure_code": "card_declined",
            "outcome": {"reason": "insufficient_funds"}, "payment_method_details": {"type": "card"}, "metadata": {"checkout_id": "c-1"}}}}"#;
        let charge = Charge::read(event, Time(60_000)).expect("a charge");
        assert_eq!(
            (charge.is_accepted, &*charge.reason, &*charge.method),
            (false, "insufficient_funds", "card")
        );
        assert_eq!((charge.checkout.as_deref(), charge.at), (Some("c-1"), Time(5000)));
        let accepted = Charge::read(&event.replace("failed\"", "succeeded\""), Time(0)).expect("a charge");
        assert_eq!((accepted.is_accepted, &*accepted.reason), (true, ""));
        for other in ["", "{}", r#"{"type": "charge.refunded", "data": {}}"#, r#"{"type": "refund.created"}"#]
        {
            assert_eq!(Charge::read(other, Time(0)), None);
        }
    }
}
