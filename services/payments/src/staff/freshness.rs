//! Warns on an open page that its data may be out of date. The page's only script asks [`check`] every second.

use super::{Pages, Visitor};
use crate::executor::HELD;
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::IntoResponse;
use maud::{Html, html};
use std::time::Duration;

pub(super) const SCRIPT_PATH: &str = "/freshness.js";
/// Shorter than the script's own time limit, so that the warning can name the wallet.
const WALLET_TIME_LIMIT: Duration = Duration::from_secs(2);

/// The place of the warning, and the script that fills it.
pub(super) fn warning() -> Html {
    html! { p #stale .note.bad role="alert" hidden {} script type="module" src=(SCRIPT_PATH) {} }
}

pub(super) async fn script() -> impl IntoResponse {
    (
        [(CONTENT_TYPE, "text/javascript; charset=utf-8"), (CACHE_CONTROL, "no-cache")],
        include_str!("freshness.js"),
    )
}

/// Responds with the reason why the page may be stale, or with an empty body if all is well. The database needs no
/// probe of its own, because authenticating the visitor has just queried it.
pub(super) async fn check(State(pages): State<Pages>, _: Visitor) -> impl IntoResponse {
    let answer = tokio::time::timeout(WALLET_TIME_LIMIT, pages.0.app.wallet.account(HELD)).await;
    let reason =
        if matches!(answer, Ok(Ok(_))) { "" } else { "the wallet does not answer, so no money moves" };
    ([(CACHE_CONTROL, "no-store")], reason)
}
