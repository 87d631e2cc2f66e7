//! Reads the service's own operations back from the wallet's postings.

use super::{CODE, HttpWallet, OperationKind};
use crate::time::Time;
use serde_json::Value;

/// The number of postings fetched per request.
const PAGE: usize = 1000;

/// Where reading continues.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// The last log position that was read.
    pub(crate) position: i64,
    /// The history to which `position` belongs. Clusters name none before rules version 6.
    pub(crate) history: Option<String>,
    /// While `position` is 0, the time before which no postings are wanted.
    pub(crate) since: Option<Time>,
}

/// An operation that the participant of the service's API key has sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PostedOperation {
    /// The id of the transfer or hold.
    pub(crate) id: String,
    pub(crate) kind: OperationKind,
    pub(crate) position: i64,
    pub(crate) at: Time,
    pub(crate) metadata: Value,
}

/// The result of a request for postings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Postings {
    Page {
        operations: Vec<PostedOperation>,
        next: Cursor,
        has_more: bool,
    },
    /// The cluster was restored, and has lost the cursor's position.
    HistoryLost,
    /// Retention has removed some of the postings. Those from this time on are available.
    RemovedBefore(Time),
}

/// Reads the earliest available time from the message of a `historyRemoved` error, which is its only place.
pub(crate) fn earliest_available(message: &str) -> Option<Time> {
    let (_, rest) = message.split_once("the earliest time available is ")?;
    Time::parse(rest.split(' ').next()?.trim_end_matches('.'))
}

/// Returns `None` unless the posting has metadata. The wallet shows metadata only to the participant that
/// has sent the request, so no customer can make a posting pass for one of the service's own.
fn own_operation(posting: &Value) -> Option<PostedOperation> {
    let metadata = posting.get("metadata").filter(|metadata| metadata.is_object())?.clone();
    let (kind, id) = match posting["type"].as_str()? {
        "transfer" => (OperationKind::Transfer, "transaction_id"),
        "hold" => (OperationKind::Hold, "transaction_id"),
        "post" => (OperationKind::Post, "hold_id"),
        "void" => (OperationKind::Void, "hold_id"),
        _ => return None,
    };
    // The end of a hold inherits the hold's value date, which is not its own date.
    let value_date = posting["value_date"].as_i64().filter(|_| !kind.ends_hold());
    let at = Time(value_date.or(posting["time"].as_i64())?);
    let (id, position) = (posting[id].as_str()?.to_owned(), posting["seq"].as_i64()?);
    Some(PostedOperation { id, kind, position, at, metadata })
}

impl HttpWallet {
    /// Reads the next page of operations. With `is_consistent`, the last page includes everything that any
    /// web node had answered before.
    pub(crate) async fn postings(&self, cursor: &Cursor, is_consistent: bool) -> Result<Postings, String> {
        let mut path = format!("/v1/wallet/postings?after={}&code={CODE}&limit={PAGE}", cursor.position);
        if let Some(history) = &cursor.history {
            path += &format!("&history={history}");
        }
        if let Some(since) = cursor.since.filter(|_| cursor.position == 0) {
            path += &format!("&startTime={}", since.0);
        }
        let consistent = format!("{path}&consistent=true");
        let (mut response, mut headers) =
            self.exchange("GET", if is_consistent { &consistent } else { &path }, String::new()).await?;
        if is_consistent && response.status == 422 {
            // Before rules version 6, a cluster may be unable to confirm its position.
            (response, headers) = self.exchange("GET", &path, String::new()).await?;
        }
        let body = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
        let (code, detail) = (body["code"].as_str().unwrap_or_default(), body["detail"].as_str());
        let postings =
            match (response.status, body["postings"].as_array(), detail.and_then(earliest_available)) {
                (200, Some(postings), _) => postings,
                (409, ..) if code == "historyLost" => return Ok(Postings::HistoryLost),
                (410, _, Some(earliest)) => return Ok(Postings::RemovedBefore(earliest)),
                (status, ..) => {
                    let detail = detail.unwrap_or_default();
                    return Err(format!("the wallet answers {path} with {status} {code} {detail}"));
                }
            };
        let number = |text: &str| text.parse::<i64>().ok();
        let more = body["next"].as_str().and_then(number).filter(|next| *next > cursor.position);
        let end = headers.get("lockstep-seq").and_then(|seq| number(seq.to_str().ok()?));
        let position = more.or(end).ok_or("the wallet's postings lack the header Lockstep-Seq")?;
        let next = Cursor { position, history: body["history"].as_str().map(str::to_owned), ..*cursor };
        let mut operations: Vec<_> = postings.iter().filter_map(own_operation).collect();
        operations.dedup();
        Ok(Postings::Page { operations, next, has_more: more.is_some() })
    }
}
