//! Executes the steps of a transfer (credit, cancel, post and void) between clusters that do not track each
//! other's log position, using the wallet's ordinary endpoints (docs/reference/wallet.md). These steps are
//! idempotent, but are not fenced against lost history.

use crate::http::{HttpRequest, Response};
use exchange_messages::{AccountName, ClOrdId};
use serde_json::{Value, json};
use transit::{Amount, Entry, EntryKind, Instruction, Outcome, Step};

/// Builds the HTTP request for a credit, cancel, post or void. Returns `None` for any other step, since those
/// exist only with fencing.
pub(crate) fn request(instruction: &Instruction) -> Option<HttpRequest> {
    let request = |method, path, body| Some(HttpRequest { method, path, body });
    // The ids of credits are hexadecimal digits, so they need no escaping in a path.
    match &instruction.step {
        Step::Credit { id, amount, request: sent } => {
            let mut body = json!({
                "from_account": instruction.via()?.text().as_str(), "to_account": sent.to_account.text().as_str(),
                "amount": amount, "currency": sent.currency.to_string(), "transaction_id": id.to_string(),
            });
            if sent.id.is_forwarded() {
                body["code"] = FORWARDED_CODE.into();
            }
            request("POST", "/v1/wallet/balance_transfer".to_owned(), body)
        }
        Step::Cancel { id } => request("DELETE", format!("/v1/wallet/transfers/{id}"), Value::Null),
        Step::Post { id } => request("POST", format!("/v1/wallet/sent/{id}/post"), Value::Null),
        Step::Void { id, refusal } => {
            let body = refusal.as_ref().map_or(Value::Null, |refusal| json!({ "refusal": refusal }));
            request("POST", format!("/v1/wallet/sent/{id}/void"), body)
        }
        _ => None,
    }
}

/// Encodes a step as an entry of a bulk request. Only credits and posts, which every successful transfer
/// needs, are batched.
pub(crate) fn bulk_entry(instruction: &Instruction) -> Option<Value> {
    match &instruction.step {
        Step::Credit { .. } => Some(json!({ "transfer": request(instruction)?.body })),
        Step::Post { id } => Some(json!({ "post_sent": { "credit_id": id.to_string() } })),
        _ => None,
    }
}

/// Combines entries from `bulk_entry` into one HTTP request.
pub(crate) fn bulk_request(entries: Vec<Value>) -> HttpRequest {
    let body = Value::from_iter([("requests", Value::Array(entries))]);
    HttpRequest { method: "POST", path: "/v1/wallet/bulk".to_owned(), body }
}

/// Splits a bulk response into one response per request. Returns `None` if the requests must be resent
/// individually, as when the batch is too large for the API key's rate limit.
pub(crate) fn split_bulk(mut response: Response, requests: usize) -> Option<Vec<Response>> {
    if matches!(response.status, 401 | 429 | 500..) {
        return Some(vec![response; requests]);
    }
    let results = response.body.get_mut("results")?.as_array_mut()?;
    let alone = |result: &mut Value| {
        let status = u16::try_from(result["status"].as_u64()?).ok()?;
        let body = result.get_mut(if status < 400 { "executed" } else { "error" })?.take();
        Some(Response { status, retry_after: None, body })
    };
    let responses: Vec<_> = results.iter_mut().map(alone).collect::<Option<_>>()?;
    (response.status == 200 && responses.len() == requests).then_some(responses)
}

/// The transfer `code` of credits that forward money for an account that has moved between clusters
/// (docs/reference/ledger.md, section 7).
const FORWARDED_CODE: u16 = 1;

/// The error codes that reject the credit itself, so retrying is pointless. Any other error is retried: the
/// cluster is busy, lagging or stopped, or needs an operator.
const REJECTION_CODES: [&str; 14] = [
    "accountStatus",
    "insufficientFunds",
    "invalidField",
    "missingField",
    "notPermitted",
    "rejected",
    "tooManyDecimals",
    "transactionIdReused",
    "unbalanced",
    "unknownAccount",
    "unknownCurrency",
    "accountExists",
    "maxBalanceExceeded",
    "transitAccount",
];

/// Maps a response to the step's outcome. Returns `None` if it is inconclusive and the step must be retried.
pub(crate) fn outcome(instruction: &Instruction, response: &Response) -> Option<Outcome> {
    let Response { status, body, .. } = response;
    let code = body["code"].as_str().unwrap_or_default();
    match (&instruction.step, status) {
        (Step::Credit { .. }, 200) if body["Status"] == "success" => Some(Outcome::Done),
        (Step::Credit { .. }, 400 | 403 | 409 | 422) if REJECTION_CODES.contains(&code) => {
            Some(Outcome::Refused(code.to_owned()))
        }
        (Step::Cancel { id }, 200) => cancelled(instruction.via()?, *id, body),
        (Step::Post { .. } | Step::Void { .. }, 200) => Some(Outcome::Done),
        (Step::Post { .. } | Step::Void { .. }, 409) if code == "holdFinished" => Some(Outcome::Finished),
        _ => None,
    }
}

fn amount(value: &Value) -> Option<Amount> {
    Amount::try_from(value["amount"].as_str()?.to_owned()).ok()
}

/// Interprets the response to a cancel, which describes the request that consumed the credit's id.
fn cancelled(via: AccountName, credit_id: ClOrdId, body: &Value) -> Option<Outcome> {
    match body["status"].as_str()? {
        // `holdFinished` means that the cancel itself consumed the id, so there is no earlier rejection to
        // report.
        "refused" => Some(Outcome::Cancelled(
            body["refusal"].as_str().filter(|code| *code != "holdFinished").map(str::to_owned),
        )),
        "done" => {
            let [debit, credit] = body["legs"].as_array()?.as_slice() else { return None };
            if debit["account"] != via.text().as_str() {
                return Some(Outcome::IdTaken);
            }
            Some(Outcome::Executed(Box::new(Entry {
                kind: EntryKind::Credited,
                credit_id,
                to_account: AccountName::encode(credit["account"].as_str()?.as_bytes()).ok()?,
                amount: amount(credit)?,
                currency: body["currency"].as_str()?.to_owned(),
                request: None,
            })))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use transit::{Link, Remittance};

    fn answer(step: &Step, status: u16, body: Value) -> Option<Outcome> {
        let instruction =
            Instruction { cluster: "london".into(), relies_on: Link::default(), step: step.clone() };
        outcome(&instruction, &Response { status, retry_after: Some(2), body })
    }

    #[test]
    fn only_a_refusal_of_the_credit_itself_ends_the_attempts() {
        let credit = Step::Credit {
            id: ClOrdId::default(),
            amount: Amount::default(),
            request: Remittance::default(),
        };
        assert_eq!(answer(&credit, 200, json!({"Status": "success"})), Some(Outcome::Done));
        let refused = answer(&credit, 422, json!({"code": "unknownAccount"}));
        assert_eq!(refused, Some(Outcome::Refused("unknownAccount".into())));
        for (status, body) in [
            (200, json!({"Status": "pending"})),
            (200, json!("<html>")),
            (401, json!({"code": "unauthorized"})),
            (403, json!({"code": "tradingStopped"})),
            (403, Value::Null),
            (404, json!({"code": "notFound"})),
            (409, json!({"code": "requestInProgress"})),
            (422, json!({"code": "somethingNew"})),
            (503, json!({"code": "notCurrent"})),
            (504, json!({"code": "outcomeUnknown"})),
        ] {
            assert_eq!(answer(&credit, status, body.clone()), None, "{status} {body}");
        }
    }

    #[test]
    fn a_refused_bulk_is_never_taken_for_refusals_of_its_credits() {
        let split = |status, body| split_bulk(Response { status, retry_after: Some(2), body }, 2);
        for (status, code) in [(404, "notFound"), (413, "bodyTooLarge"), (422, "invalidField")] {
            assert_eq!(split(status, json!({ "status": status, "code": code })), None, "{status}");
        }
        let done = json!({ "status": 200, "executed": { "Status": "success" } });
        assert_eq!(split(200, json!({ "results": [done] })), None, "an answer is missing");
        let busy = split(429, json!({ "code": "tooManyRequests" })).expect("each has to wait");
        assert_eq!(busy.iter().map(|one| one.retry_after).collect::<Vec<_>>(), [Some(2); 2]);
        let refused = json!({ "status": 422, "error": { "code": "unknownAccount" } });
        let alone = split(200, json!({ "results": [done, refused] })).expect("both are answered");
        assert_eq!((alone[0].status, &alone[0].body["Status"]), (200, &json!("success")));
        assert_eq!((alone[1].status, &alone[1].body["code"]), (422, &json!("unknownAccount")));
    }

    #[test]
    fn a_cancel_says_whether_the_credit_was_executed() {
        let cancel = Step::Cancel { id: ClOrdId::default() };
        let refused = |refusal: &str| answer(&cancel, 200, json!({"status": "refused", "refusal": refusal}));
        assert_eq!(refused("holdFinished"), Some(Outcome::Cancelled(None)));
        assert_eq!(refused("accountStatus"), Some(Outcome::Cancelled(Some("accountStatus".into()))));
        let legs = json!([{"account": "to-london", "amount": "-1.50"}, {"account": "bob", "amount": "1.50"}]);
        let done = answer(&cancel, 200, json!({"status": "done", "currency": "USD", "legs": legs}));
        assert!(matches!(done, Some(Outcome::Executed(entry)) if entry.to_account.as_bytes() == b"bob"));
        assert_eq!(answer(&cancel, 200, json!({"status": "held"})), None);
    }
}
