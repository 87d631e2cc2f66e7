//! The coordinator's requests as those of a web node (docs/API.md), and what its answers mean.

use crate::core::{Action, Answer, Credit, PAGE_LEN, SentTransfer};
use crate::http::Response;
use serde_json::{Value, json};
use wire::{ClOrdId, Nanos};

/// An HTTP request.
#[derive(Clone, Debug, PartialEq)]
pub struct HttpRequest {
    /// The method.
    pub method: &'static str,
    /// The path, with its query.
    pub path: String,
    /// The body; null for none.
    pub body: Value,
}

impl HttpRequest {
    /// The request for an action.
    #[must_use]
    pub fn of(action: &Action) -> Self {
        let request = |method, path, body| Self { method, path, body };
        match action {
            Action::List { after } => {
                request("GET", format!("/v1/wallet/sent?after={after}&limit={PAGE_LEN}"), Value::Null)
            }
            Action::Credit { id, credit } => {
                let Credit { from_account, to_account, amount, currency, is_forwarded } = credit;
                let mut body = json!({
                    "from_account": from_account, "to_account": to_account, "amount": amount, "currency": currency,
                    "transaction_id": id,
                });
                if *is_forwarded {
                    body["code"] = FORWARDED_CODE.into();
                }
                request("POST", "/v1/wallet/balance_transfer".to_owned(), body)
            }
            Action::Cancel { id } => request("DELETE", format!("/v1/wallet/transfers/{id}"), Value::Null),
            Action::Post { id } => request("POST", format!("/v1/wallet/sent/{id}/post"), Value::Null),
            Action::Void { id, refusal } => {
                let body = refusal.as_ref().map_or(Value::Null, |refusal| json!({ "refusal": refusal }));
                request("POST", format!("/v1/wallet/sent/{id}/void"), body)
            }
        }
    }
}

/// The action as a request of a bulk, if it is one of the two that every transfer needs.
#[must_use]
pub fn bulk_entry(action: &Action) -> Option<Value> {
    match action {
        Action::Credit { .. } => Some(json!({ "transfer": HttpRequest::of(action).body })),
        Action::Post { id } => Some(json!({ "post_sent": { "credit_id": id } })),
        Action::List { .. } | Action::Cancel { .. } | Action::Void { .. } => None,
    }
}

/// The request for several of these.
#[must_use]
pub fn bulk_request(entries: Vec<Value>) -> HttpRequest {
    let body = Value::from_iter([("requests", Value::Array(entries))]);
    HttpRequest { method: "POST", path: "/v1/wallet/bulk".to_owned(), body }
}

/// The responses that the requests of a bulk would have had alone. `None` if they must be sent alone: web nodes of earlier releases
/// take no bulks, and a key with a low rate only small ones.
#[must_use]
pub fn split_bulk(mut response: Response, requests: usize) -> Option<Vec<Response>> {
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

/// The `code` of credits with which the money of a moved account arrives (docs/LEDGER.md, section 7).
const FORWARDED_CODE: u16 = 1;

/// The codes of refusals that concern the credit itself, so that trying again does not help. After any other one the same request is
/// sent again: the exchange is busy, behind or stopped, or a person must mend something.
const REFUSALS: [&str; 12] = [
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
];

/// What an answer means.
#[must_use]
pub fn read_answer(action: &Action, response: &Response) -> Answer {
    let Response { status, retry_after, body } = response;
    let code = body["code"].as_str().unwrap_or_default();
    let wait = Nanos(retry_after.unwrap_or(0).saturating_mul(Nanos::SECOND.0));
    let answer = match (action, status) {
        (Action::List { .. }, 200) => read_list(body),
        (Action::Credit { .. }, 200) if body["Status"] == "success" => Some(Answer::Done),
        (Action::Credit { .. }, 400 | 403 | 409 | 422) if REFUSALS.contains(&code) => {
            Some(Answer::Refused(code.to_owned()))
        }
        (Action::Cancel { .. }, 200) => read_outcome(body),
        (Action::Post { .. } | Action::Void { .. }, 200) => Some(Answer::Done),
        (Action::Post { .. } | Action::Void { .. }, 409) if code == "holdFinished" => Some(Answer::Finished),
        _ => None,
    };
    answer.unwrap_or(Answer::Unanswered { wait })
}

fn text(value: &Value, name: &str) -> Option<String> {
    value[name].as_str().map(str::to_owned)
}

/// The answer to a list.
pub(crate) fn read_list(body: &Value) -> Option<Answer> {
    let transfer = |sent: &Value| {
        Some(SentTransfer {
            credit_id: text(sent, "credit_id")?,
            to_cluster: text(sent, "to_cluster")?,
            to_account: text(sent, "to_account")?,
            amount: text(sent, "amount")?,
            currency: text(sent, "currency")?,
            seq: sent["seq"].as_u64()?,
            is_forwarded: ClOrdId::encode(text(sent, "transaction_id")?.as_bytes()).ok()?.is_forwarded(),
        })
    };
    let transfers = body["sent"].as_array()?.iter().map(transfer).collect::<Option<Vec<_>>>()?;
    Some(Answer::Sent { cluster: text(body, "cluster")?, transfers })
}

/// The answer to a cancel: the request as it stands.
fn read_outcome(body: &Value) -> Option<Answer> {
    match body["status"].as_str()? {
        // An id that was unused until then has no reason of its own.
        "refused" => {
            Some(Answer::Cancelled { refusal: text(body, "refusal").filter(|code| code != "holdFinished") })
        }
        "done" => {
            let legs = body["legs"].as_array()?;
            let [debit, credit] = legs.as_slice() else { return None };
            Some(Answer::Executed(Credit {
                from_account: text(debit, "account")?,
                to_account: text(credit, "account")?,
                amount: text(credit, "amount")?,
                currency: text(body, "currency")?,
                is_forwarded: body["code"] == FORWARDED_CODE,
            }))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(action: &Action, status: u16, body: Value) -> Answer {
        read_answer(action, &Response { status, retry_after: Some(2), body })
    }

    #[test]
    fn only_a_refusal_of_the_credit_itself_ends_the_attempts() {
        let credit = Credit {
            from_account: "to-london".into(),
            to_account: "bob".into(),
            amount: "1".into(),
            currency: "USD".into(),
            is_forwarded: false,
        };
        let credit = Action::Credit { id: "00".into(), credit };
        assert_eq!(answer(&credit, 200, json!({"Status": "success"})), Answer::Done);
        let refused = answer(&credit, 422, json!({"code": "unknownAccount"}));
        assert_eq!(refused, Answer::Refused("unknownAccount".into()));
        let later = Answer::Unanswered { wait: Nanos(2 * Nanos::SECOND.0) };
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
            assert_eq!(answer(&credit, status, body.clone()), later, "{status} {body}");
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
        let cancel = Action::Cancel { id: "00".into() };
        let refused = |refusal: &str| answer(&cancel, 200, json!({"status": "refused", "refusal": refusal}));
        assert_eq!(refused("holdFinished"), Answer::Cancelled { refusal: None });
        assert_eq!(refused("accountStatus"), Answer::Cancelled { refusal: Some("accountStatus".into()) });
        let legs = json!([{"account": "to-london", "amount": "-1.50"}, {"account": "bob", "amount": "1.50"}]);
        let done = answer(&cancel, 200, json!({"status": "done", "currency": "USD", "legs": legs}));
        assert!(matches!(done, Answer::Executed(Credit { to_account, .. }) if to_account == "bob"));
        assert!(matches!(answer(&cancel, 200, json!({"status": "held"})), Answer::Unanswered { .. }));
    }
}
