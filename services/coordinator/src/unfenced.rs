//! Executes the steps of a transfer (credit, cancel, post and void) between clusters that do not track each
//! other's log position, using only endpoints that every release's web nodes provide
//! (docs/reference/wallet.md). These steps are idempotent, but are not fenced against lost history.

use crate::http::{HttpRequest, Response};
use serde_json::{Value, json};
use transit::{
    Amount, Entry, EntryKind, Instruction, Listed, Listing, Outcome, PAGE_LEN, PartnerListing, Poll,
    Remittance, Step,
};
use wire::{AccountName, ClOrdId, CurrencyCode, ParticipantId};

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
/// individually: older web nodes have no bulk endpoint, and an API key with a low rate limit may send only
/// small batches.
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
/// (docs/internals/ledger.md, section 7).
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

/// The lowest pagination cursor among the partner clusters in a poll. Older web nodes keep a single list of
/// open transfers for all partners, so reading must start at the lowest cursor.
fn first_listed(poll: &Poll) -> Option<u64> {
    poll.partners.iter().filter_map(|partner| partner.after).min()
}

/// Builds the request that replaces a poll on older web nodes, which lack the poll endpoint.
pub(crate) fn list_request(poll: &Poll) -> HttpRequest {
    let (after, limit) = first_listed(poll).map_or((0, 1), |after| (after, PAGE_LEN));
    HttpRequest {
        method: "GET",
        path: format!("/v1/wallet/sent?after={after}&limit={limit}"),
        body: Value::Null,
    }
}

/// Removes the backslashes with which older web nodes escape quotes and backslashes.
fn unescaped(value: &Value) -> Option<Vec<u8>> {
    let mut bytes = value.as_str()?.bytes();
    Some(
        std::iter::from_fn(|| {
            bytes.next().and_then(|byte| if byte == b'\\' { bytes.next() } else { Some(byte) })
        })
        .collect(),
    )
}

fn listed(sent: &Value) -> Option<Listed> {
    let request = Remittance {
        participant: ParticipantId(sent["participant"].as_u64()?.try_into().ok()?),
        id: ClOrdId::encode(&unescaped(&sent["transaction_id"])?).ok()?,
        to_account: AccountName::encode(&unescaped(&sent["to_account"])?).ok()?,
        amount: amount(sent)?,
        currency: CurrencyCode::new(&unescaped(&sent["currency"])?).ok()?,
        ..Remittance::default()
    };
    let credit_id = ClOrdId::encode(sent["credit_id"].as_str()?.as_bytes()).ok()?;
    Some(Listed { credit_id, seq: sent["seq"].as_u64()?, amount: request.amount, request, is_repair: false })
}

/// Converts an older web node's response to `list_request` into the listing that a poll would have returned.
pub(crate) fn listing(poll: &Poll, body: &Value) -> Option<Listing> {
    let page = body["sent"].as_array()?;
    let last = page.iter().filter_map(|sent| sent["seq"].as_u64()).max().unwrap_or(0);
    let mut listing = Listing { cluster: body["cluster"].as_str()?.to_owned(), ..Listing::default() };
    for partner in &poll.partners {
        let mut part = PartnerListing::default();
        if let Some(after) = partner.after {
            (part.listed, part.has_more) = (after.max(last), page.len() >= PAGE_LEN);
            for sent in page.iter().filter(|sent| sent["to_cluster"] == *partner.cluster) {
                match listed(sent) {
                    Some(transfer) => part.sent.push(transfer),
                    None => part.unreadable += 1,
                }
            }
        }
        listing.partners.push(part);
    }
    let names: std::collections::BTreeSet<_> =
        page.iter().filter_map(|sent| sent["to_cluster"].as_str()).collect();
    let others =
        names.into_iter().filter(|name| poll.partners.iter().all(|partner| partner.cluster != *name));
    listing.other_clusters = others.map(str::to_owned).collect();
    Some(listing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use transit::{Link, PartnerPoll};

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

    #[test]
    fn a_list_of_an_earlier_release_is_read_without_its_escapes_and_unreadable_entries() {
        let sent = |seq: u64, id: &str, to_account: &str| {
            json!({
                "credit_id": "00ff", "to_cluster": "paris", "to_account": to_account, "amount": "1.50", "currency": "USD",
                "participant": 1, "transaction_id": id, "seq": seq,
            })
        };
        let page = [sent(4, &"?".repeat(99), "bob"), sent(5, r"O\'Neil\'s rent 122026", r"o\'brien")];
        let paris = PartnerPoll { cluster: "paris".into(), after: Some(0), ..PartnerPoll::default() };
        let body = json!({ "cluster": "london", "sent": page });
        let listing = listing(&Poll { partners: vec![paris] }, &body).expect("a list");
        let [Listed { request, .. }] = &listing.partners[0].sent[..] else { panic!("{listing:?}") };
        assert_eq!(
            (request.id.as_bytes(), request.to_account.as_bytes()),
            (&b"O'Neil's rent 122026"[..], &b"o'brien"[..])
        );
        assert_eq!((listing.partners[0].unreadable, listing.partners[0].listed), (1, 5));
    }
}
