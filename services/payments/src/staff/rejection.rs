//! Keeps a form that has failed, so that the member need not fill it in again.
//!
//! A rejected form is shown on its own page, which is rendered again with the current state. A form whose outcome is
//! unknown can be sent again with its id.

use super::html::{alert, hidden, page};
use super::submission::PAGE;
use super::{Failure, Form, MAX_BODY, form_of, local_path};
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::handler::Handler;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::any_service;
use maud::{Html, html};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A form that was just rejected.
#[derive(Debug)]
pub(super) struct Rejected {
    /// The path to which it was posted.
    pub(super) path: String,
    pub(super) fields: Form,
    reason: String,
    is_reason_shown: AtomicBool,
}

impl Rejected {
    /// The message, for the first caller only. It appears in the form, or above the content if the page no longer has
    /// that form.
    pub(super) fn take_reason(&self) -> Option<String> {
        (!self.is_reason_shown.swap(true, Ordering::Relaxed)).then(|| format!("Not done. {}", self.reason))
    }
}

/// Middleware that replaces the error page of a failed form. `pages` renders the form's page.
pub(super) async fn keep_form(State(pages): State<Router>, request: Request, next: Next) -> Response {
    if request.method() != Method::POST {
        return next.run(request).await;
    }
    let (parts, body) = request.into_parts();
    let Ok(body) = to_bytes(body, MAX_BODY).await else {
        return Failure::new(StatusCode::PAYLOAD_TOO_LARGE, "The form is too long.").into_response();
    };
    let (path, headers, fields) = (parts.uri.path().to_owned(), parts.headers.clone(), form_of(&body));
    let response = next.run(Request::from_parts(parts, Body::from(body))).await;
    let Some(Failure { status, reason }) = response.extensions().get().cloned() else { return response };
    match status {
        StatusCode::SERVICE_UNAVAILABLE => offer_retry(&path, &fields, &reason),
        StatusCode::BAD_REQUEST | StatusCode::CONFLICT => {
            let rejected = Rejected { path, fields, reason, is_reason_shown: AtomicBool::new(false) };
            let shown = show_again(pages, headers, rejected).await;
            shown.map_or(response, |page| (status, page).into_response())
        }
        _ => response,
    }
}

async fn show_again(pages: Router, headers: HeaderMap, rejected: Rejected) -> Option<Response> {
    let mut request = Request::get(local_path(rejected.fields.get(PAGE))).body(Body::empty()).ok()?;
    *request.headers_mut() = headers;
    request.extensions_mut().insert(Arc::new(rejected));
    let page = Handler::call(any_service(pages), request, ()).await;
    page.status().is_success().then_some(page)
}

fn offer_retry(path: &str, fields: &Form, reason: &str) -> Response {
    let content = html! {
        (alert(reason))
        p { "The form may or may not have been carried out. Send it again: it counts only once." }
        form method="post" action=(path) {
            @for (name, value) in fields { (hidden(name, value)) }
            button.main { "Send again" }
        }
    };
    page(StatusCode::SERVICE_UNAVAILABLE, "Outcome unknown", &Html::default(), &content)
}
