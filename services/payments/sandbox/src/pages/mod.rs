//! The provider's pages for people: buyers, sellers, the buyers' banks, and the platform's staff.
//!
//! They need no key, and neither faults nor the rate limit apply to them.

mod dashboard;
mod hosted;

use super::Sandbox;
use super::provider::ApiError;
use axum::Router;
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Response};

pub(super) fn router() -> Router<Sandbox> {
    hosted::router().merge(dashboard::router())
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn page(title: &str, content: &str) -> Response {
    Html(format!(
        "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content=\"width=device-width\"><title>{title}</title>\
         <style>body{{font:1.1rem system-ui;max-width:50rem;margin:10vh auto;padding:0 1rem}}\
         button,input{{font:inherit;margin:.3rem}}td{{padding-right:2rem}}</style>\
         <main><h1>{title}</h1>{content}</main></html>"
    ))
    .into_response()
}

/// Renders an error page, with status 404 for an unknown id and 409 for a conflicting or malformed request.
fn error_page(error: &ApiError) -> Response {
    let status = if error.status == 404 { StatusCode::NOT_FOUND } else { StatusCode::CONFLICT };
    (status, page("Sandbox", &format!("<p>{}</p>", escape(&error.message)))).into_response()
}
