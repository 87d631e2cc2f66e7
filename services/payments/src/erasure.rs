//! Erases personal data from the provider's stored webhooks and responses.

use crate::database::{Connection, DatabaseError};
use crate::time::Time;
use serde_json::Value;

/// The JSON fields that survive erasure: the ids, amounts and states needed for replay and the staff pages.
/// This is an allowlist because providers can add fields with personal data at any time.
const KEPT: &str = "id object type created data account livemode mode status payment_status amount amount_total amount_reversed \
    currency fee net payment_intent charge destination balance_transactions reason failure_code failure_reason error code \
    client_reference_id metadata checkout_id session payment_order_id refund_key pay_out_id reversal_id lockstep_installation";
/// The number of rows erased per table in one transaction.
const BATCH: u32 = 200;

fn strip(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| KEPT.split(' ').any(|kept| kept == name));
            fields.values_mut().for_each(strip);
        }
        Value::Array(items) => items.iter_mut().for_each(strip),
        _ => {}
    }
}

/// Strips personal data from a stored message. A response keeps its HTTP status. A body that is truncated or
/// not a JSON object becomes `null`.
fn erased(content: &str) -> String {
    let has_status =
        content.split_once(' ').is_some_and(|(status, _)| status.len() == 3 && status.parse::<u16>().is_ok());
    let (status, body) = content.split_at(if has_status { 4 } else { 0 });
    let mut value = serde_json::from_str(body).ok().filter(Value::is_object).unwrap_or_default();
    strip(&mut value);
    format!("{status}{value}")
}

/// Erases personal data from one batch of messages older than `before`. Returns `false` if none were left.
///
/// # Errors
/// A database operation failed.
pub fn erase(connection: &mut Connection, before: Time) -> Result<bool, DatabaseError> {
    let mut has_erased = false;
    for (select, update) in [
        (
            "SELECT webhook_id AS id, content FROM webhook WHERE NOT is_erased AND received_at < $1 LIMIT $2",
            "UPDATE webhook SET content = $2, is_erased = TRUE WHERE webhook_id = $1",
        ),
        (
            "SELECT attempt_id AS id, content FROM attempt WHERE NOT is_erased AND (kind = 'webhook' OR fact = 'replied')
             AND happened_at < $1 LIMIT $2",
            "UPDATE attempt SET content = $2, is_erased = TRUE WHERE attempt_id = $1",
        ),
    ] {
        for row in connection.query(select, &[before.into(), BATCH.into()])? {
            connection.execute(update, &[row.get("id")?, erased(&row.get::<String>("content")?).into()])?;
            has_erased = true;
        }
    }
    Ok(has_erased)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_amounts_and_states_remain() {
        let page = r#"{"id":"cs_1","customer_details":{"name":"Anna"},"metadata":{"note":"Anna","session":"1"},"new_field":"Anna"}"#;
        assert_eq!(erased(page), r#"{"id":"cs_1","metadata":{"session":"1"}}"#);
        assert_eq!(erased(&format!("200 {}", &page[..50])), "200 null");
        assert_eq!(erased("502 <p>Anna</p>"), "502 null");
        assert_eq!(erased("\"Anna\""), "null");
    }
}
