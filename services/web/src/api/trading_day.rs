//! Keeps a retry from executing again however late it comes: idempotency keys are freed 24 hours after the end of
//! their trading day.
//!
//! Every response identifies the current day in its `Trading-Day` header. A client sends that value as
//! `First-Attempt-Day` in all attempts of a request, which are rejected once the day has ended. The value is
//! a timestamp of the log, so neither the client's clock nor the delay of a request matters. This node checks
//! first and returns the error to the client. The day can still end while the request is in flight to the
//! engine, so the engine checks again.

use super::fields::whole;
use super::guard::Trader;
use super::problem::{Code, Problem};
use crate::answered::wait_for;
use crate::app::App;
use axum::http::{HeaderMap, HeaderName, StatusCode};
use views::ExchangeState;
use wire::Nanos;

pub(super) const RESPONSE_HEADER: HeaderName = HeaderName::from_static("trading-day");
const REQUEST_HEADER: &str = "First-Attempt-Day";

/// Parses a request's `First-Attempt-Day` header, if present.
pub(super) fn of_first_attempt(headers: &HeaderMap) -> Result<Option<Nanos>, Problem> {
    let Some(value) = headers.get(REQUEST_HEADER) else { return Ok(None) };
    let detail =
        "First-Attempt-Day must repeat the header Trading-Day of a response from before the first attempt";
    let time = value.to_str().ok().and_then(whole).ok_or_else(|| Problem::field(REQUEST_HEADER, detail))?;
    Ok(Some(Nanos(time)))
}

/// Fails if the request was first attempted on another trading day.
pub(super) async fn check(app: &App, trader: Trader) -> Result<(), Problem> {
    let Some(first) = trader.first_attempt else { return Ok(()) };
    // The client may have got its `First-Attempt-Day` from a web node that is ahead of this one. If the value
    // is later than this node's state, wait for the state to catch up before comparing.
    let is_today = |state: &ExchangeState| {
        (first <= state.history.time.max(state.day_began)).then_some(first >= state.day_began)
    };
    if wait_for(app, is_today).await == Some(true) {
        return Ok(());
    }
    let detail = "First-Attempt-Day is not the current trading day, so nothing was done, and the outcome of earlier attempts is unknown: \
        look for them among your orders and executions";
    Err(Problem::new(StatusCode::CONFLICT, Code::TradingDayEnded, detail).of(REQUEST_HEADER))
}
