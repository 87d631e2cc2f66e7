//! Atomic groups of ledger operations.
//!
//! A group is sent to the engine as one chain of linked operations, which succeeds or fails as a whole.
//! Operations without a `transaction_id` get one derived from the group's first explicit id, so retrying a
//! group is idempotent.

use super::executed::ExecutedGroup;
use super::requests::{KINDS, Kind, PartlyParsed, Request};
use super::schemas::Group;
use super::writes::{self, Answer, Write};
use crate::api::errors;
use crate::api::fields::Fields;
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::app::App;
use crate::idempotency::{self, IDEMPOTENCY_KEY, IdempotencyKey};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::HeaderMap;
use exchange_messages::ClOrdId;
use exchange_messages::batch::{Action, MAX_OPERATIONS};
use std::collections::BTreeSet;
use std::sync::Arc;

const OPERATIONS: &str = "operations";

/// Executes operations atomically.
#[utoipa::path(
    post, path = "/v1/wallet/groups", tag = "wallet", operation_id = "executeGroup", request_body = Group,
    responses(
        (status = 200, description = "the group was executed, by this attempt or an earlier one", body = ExecutedGroup),
        (status = 404, description = "an operation refers to a request that this key's owner has not sent"),
        errors::OfLedgerWrite,
    ),
)]
pub(in crate::api) async fn execute(
    State(app): State<Arc<App>>,
    trader: Trader,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Answer, Problem> {
    reject_key(&headers)?;
    let group = read(&app, trader, Fields::of_body(&body)?)?;
    count(&app, trader, OPERATIONS, group.requests().len())?;
    writes::execute_one(&app, trader, group).await
}

/// Rejects an Idempotency-Key header on a batch or group, whose items carry their own ids.
pub(super) fn reject_key(headers: &HeaderMap) -> Result<(), Problem> {
    let detail = "the requests of a batch or group have ids of their own: transaction_id";
    match IdempotencyKey::of_header(headers)? {
        Some(_) => Err(Problem::rule(IDEMPOTENCY_KEY, Code::UnknownField, detail)),
        None => Ok(()),
    }
}

/// Charges the items of a batch or group to the API key's rate limit.
pub(super) fn count(app: &App, trader: Trader, list: &'static str, items: usize) -> Result<(), Problem> {
    let (count, most) = (u32::try_from(items).unwrap_or(u32::MAX), app.settings().max_key_rate);
    if count > most {
        let detail = format!("a key may send {most} requests a second, and so at once: split these {count}");
        return Err(Problem::rule(list, Code::InvalidField, detail));
    }
    // Charge one item less, because the HTTP request itself was charged on arrival.
    trader.count(app, count - 1)
}

/// Reads a group.
pub(super) fn read(app: &App, trader: Trader, mut fields: Fields) -> Result<Write, Problem> {
    let items = fields.objects(OPERATIONS, &(1..=MAX_OPERATIONS))?;
    fields.finish()?;
    let kinds: Vec<_> = KINDS.into_iter().filter(|(_, kind)| *kind != Kind::PostSent).collect();
    let items = numbered(items, |_, item| PartlyParsed::of_item(OPERATIONS, &kinds, item))?;
    let first_id = items.iter().find_map(|item| item.id);
    let mut ids = BTreeSet::new();
    let read = |number: usize, item: PartlyParsed| {
        if first_id.is_none() && item.kind != Kind::Reverse {
            let detail =
                "give at least one operation a transaction_id of its own, so that the group is executed once";
            return Err(Problem::field("transaction_id", detail).coded(Code::MissingField));
        }
        let request = item.read(app, trader, derived_id(first_id.unwrap_or_default(), number))?;
        let id = match &request {
            Request::Ready(operation) if matches!(operation.get().action, Action::Remit(_)) => {
                let detail = "a transfer to another cluster cannot be part of a group: send it alone";
                return Err(Problem::rule("to_cluster", Code::InvalidGroup, detail));
            }
            Request::EndHold(end) => end.id,
            _ => request.shown_id(),
        };
        if !ids.insert(id) {
            let detail = "an earlier operation of the group has this transaction_id";
            return Err(Problem::rule("transaction_id", Code::InvalidGroup, detail));
        }
        Ok(request)
    };
    numbered(items, read).map(Write::Group)
}

/// Calls `read` with each operation and its 1-based index, and adds that index to any error.
fn numbered<T, R>(
    items: Vec<T>,
    mut read: impl FnMut(usize, T) -> Result<R, Problem>,
) -> Result<Vec<R>, Problem> {
    let numbered = (1..).zip(items);
    numbered
        .map(|(number, item)| read(number, item).map_err(|problem| problem.in_operation(number)))
        .collect()
}

/// Derives an id for a group's operation that has none. It is deterministic, so the engine recognises a
/// resent group as a retry.
fn derived_id(first: ClOrdId, number: usize) -> ClOrdId {
    idempotency::cl_ord_id_of(blake3::hash(
        &[b"group ", first.text().as_bytes(), format!(" {number}").as_bytes()].concat(),
    ))
}
