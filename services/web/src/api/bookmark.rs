//! Ties the cursors and ids of a response to one history of the log.
//!
//! A restored cluster uses ids and record numbers again, so an old cursor would silently skip or repeat
//! records. Every successful read therefore carries a bookmark, which names the log that the node had when
//! it answered. A client sends the bookmark back with its cursor, and gets `historyLost` if a restore has
//! undone any part of that log.
//!
//! The bookmark is a header because released clients may parse cursors as numbers, released servers reject
//! unknown parameters, and a CSV table has no place for another field.

use super::fields::whole;
use super::problem::{Code, Problem};
use crate::answered::wait_for;
use crate::app::App;
use crate::state::ExchangeState;
use axum::http::header::VARY;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::Response;
use transit::{Position, Token};
use wire::Nanos;

const HEADER: HeaderName = HeaderName::from_static("lockstep-bookmark");
/// The header as errors spell it.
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

    /// Returns `None` while this node may merely lag behind the node that wrote the bookmark. The timestamp
    /// tells lag from loss, because a reader of public trades has no key with which to probe the log.
    fn has_survived(self, state: &ExchangeState) -> Option<bool> {
        // A node without API keys tracks no histories, but still knows whether there ever was a restore.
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
        // Histories have no identity before rules version 6.
        if history != Token(0) {
            let text = format!("{}-{seq}-{}", String::from(history), state.history.time.0);
            let value = HeaderValue::try_from(text).expect("hexadecimal digits and hyphens are valid");
            response.headers_mut().insert(HEADER, value);
        }
    }
}
