//! The provider's pages for people: buyers, sellers, the buyers' banks, and the platform's staff.
//!
//! They need no key, and neither faults nor the rate limit apply to them.

mod dashboard;
mod forms;
mod hosted;

use super::Sandbox;
use super::provider::ApiError;
use axum::Router;
use axum::http::StatusCode;
use axum::http::header::CACHE_CONTROL;
use axum::response::{Html, IntoResponse, Response};

pub(super) fn router() -> Router<Sandbox> {
    hosted::router().merge(dashboard::router())
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn page(title: &str, content: &str) -> Response {
    let page = Html(format!(
        "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content=\"width=device-width\"><title>{title}</title>\
         <style>body{{font:1.1rem system-ui;max-width:50rem;margin:10vh auto;padding:0 1rem}}\
         button,input{{font:inherit;margin:.3rem}}td{{padding-right:2rem}}form,p{{overflow-wrap:anywhere}}label{{display:inline-block}}\
         [role=alert]{{color:#b42318}}</style>\
         <main><h1>{title}</h1>{content}</main></html>"
    ));
    // A cached page would show an old state, and forms whose ids are used up.
    ([(CACHE_CONTROL, "no-store")], page).into_response()
}

/// 404 for an unknown id, and 409 for a conflicting or malformed request.
fn status_of(error: &ApiError) -> StatusCode {
    if error.status == 404 { StatusCode::NOT_FOUND } else { StatusCode::CONFLICT }
}

fn error_page(error: &ApiError) -> Response {
    (status_of(error), page("Sandbox", &format!("<p>{}</p>", escape(&error.message)))).into_response()
}
