//! Lets a client detect that a restore of the cluster has invalidated its pagination cursors and ids.
//!
//! A restored cluster uses ids and record numbers again, so an old cursor would silently skip or repeat
//! records. Every successful read therefore carries a bookmark, which identifies the last event that the node
//! had applied when it answered. A client sends the bookmark back with its cursor, and gets `historyLost` if
//! a restore has discarded that event.
//!
//! The bookmark is a header because clients of earlier releases may parse cursors as numbers, servers of
//! earlier releases reject unknown parameters, and a CSV table has no place for another field.

use super::fields::whole;
use super::problem::{Code, Problem};
use crate::answered::wait_for;
use crate::app::App;
use axum::http::header::VARY;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::Response;
use transit::{Position, Token};
use views::ExchangeState;
use wire::Nanos;

const HEADER: HeaderName = HeaderName::from_static("lockstep-bookmark");
/// The header's name as it is spelled in error responses.
const FIELD: &str = "Lockstep-Bookmark";

/// The last event that a node had applied, with its timestamp.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bookmark {
    position: Position,
    at: Nanos,
}

impl Bookmark {
    /// Reads the header of a request.
    pub(super) fn of_request(headers: &HeaderMap) -> Result<Option<Self>, Problem> {
        let Some(value) = headers.get(HEADER) else { return Ok(None) };
        let detail = "Lockstep-Bookmark must repeat that header of an earlier response";
        value.to_str().ok().and_then(Self::parse).map(Some).ok_or_else(|| Problem::field(FIELD, detail))
    }

    fn parse(text: &str) -> Option<Self> {
        let (history, rest) = text.split_once('-')?;
        let (seq, at) = rest.split_once('-')?;
        let position = Position { history: Token::try_from(history.to_owned()).ok()?, seq: whole(seq)? };
        Some(Self { position, at: Nanos(whole(at)?) })
    }

    /// Fails unless this node's log contains the bookmarked event.
    pub(super) async fn check(self, app: &App) -> Result<(), Problem> {
        match wait_for(app, |state| self.has_survived(state)).await {
            Some(true) => Ok(()),
            Some(false) => {
                let detail = "the exchange was restored to a point before this bookmark, so your cursors and ids \
                    may mean other records now: read the list again without them, and compare";
                Err(Problem::new(StatusCode::CONFLICT, Code::HistoryLost, detail).of(FIELD))
            }
            None => {
                let then = "it has not reached your bookmark; retry later, or ask another web node";
                Err(Problem::not_current(&app.progress, app.clock.now(), then))
            }
        }
    }

    /// Whether the bookmarked event is in this node's log, or was lost in a restore. Returns `None` while
    /// this node may simply not have received it yet. The event counts as lost once this node has applied
    /// events with a later timestamp. Sending a probe request through the log would also rule out lag, but
    /// that needs an API key, which readers of public data lack.
    fn has_survived(self, state: &ExchangeState) -> Option<bool> {
        // If there has never been a restore, comparing event numbers is enough. This also works on a node
        // without API keys, which does not maintain the wallet state that is consulted below.
        if state.last_restore == Token(0) && state.place.outbound.0 >= self.position.seq {
            return Some(true);
        }
        let is_in_log = state.wallet.sent.links.has(self.position, state.place.outbound);
        (is_in_log || state.history.time > self.at).then_some(is_in_log)
    }

    /// Adds the node's bookmark to a finished response, so that it covers every record in the response.
    pub(super) fn add_to(response: &mut Response, state: &ExchangeState) {
        let Position { history, seq } = state.wallet.sent.links.position(state.place.outbound);
        // A cache must not answer a request whose bookmark no node has checked.
        response.headers_mut().append(VARY, HeaderValue::from_name(HEADER));
        // `history` identifies the log in the current epoch, which tells a position before a restore from the
        // same position after it. Before rules version 6 there is no such id, so no bookmark is sent.
        if history != Token(0) {
            let text = format!("{}-{seq}-{}", String::from(history), state.history.time.0);
            let value = HeaderValue::try_from(text).expect("hexadecimal digits and hyphens are valid");
            response.headers_mut().insert(HEADER, value);
        }
    }
}
