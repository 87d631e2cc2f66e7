//! What the forms of the dashboard and of the buyers' bank share.
//!
//! Each rendered form has an id in its URL's query, and acts once however often it is sent. It leads to a confirmation
//! without forms, so that the second half of a slow double click cannot press a new button. A request without an id,
//! such as a test's, is carried out each time.

use super::{escape, page, status_of};
use crate::Sandbox;
use crate::provider::{Answer, ApiError, Params, Provider};
use axum::extract::{FromRequest, Request};
use axum::http::header::ACCEPT;
use axum::response::{IntoResponse, Redirect, Response};
use serde_json::Value;
use std::cell::Cell;
use std::fmt::Write as _;

/// The query parameter with a form's id.
const FORM_ID: &str = "form";
/// The query parameter that asks for the confirmation.
const DONE: &str = "done";

/// A request for a page with forms, or one of its submitted forms.
#[derive(Debug)]
pub(super) struct FormRequest {
    sandbox: Sandbox,
    path: String,
    query: Params,
    fields: Params,
    wants_json: bool,
}

impl FromRequest<Sandbox> for FormRequest {
    type Rejection = Response;

    async fn from_request(request: Request, sandbox: &Sandbox) -> Result<Self, Response> {
        let path = request.uri().path().to_owned();
        let query = Params::parse(request.uri().query().unwrap_or_default());
        let wants_json = request.headers().get(ACCEPT).is_some_and(|value| value == "application/json");
        let body = String::from_request(request, sandbox).await.map_err(IntoResponse::into_response)?;
        Ok(Self { sandbox: sandbox.clone(), path, query, fields: Params::parse(&body), wants_json })
    }
}

/// Renders the forms of one page.
#[derive(Default)]
pub(super) struct Forms<'a> {
    /// The form that was just rejected.
    rejected: Option<&'a FormRequest>,
    /// The reason for the rejection, as HTML, until that form has shown it.
    alert: Cell<String>,
}

impl Forms<'_> {
    /// Renders an HTML form. `fields` holds the name and initial value of each text field. `buttons` holds the
    /// value and label of each submit button; the pressed button's value is posted as the parameter `result`.
    pub(super) fn render(
        &self,
        action: &str,
        label: &str,
        fields: &[(&str, &str)],
        buttons: &[(&str, &str)],
    ) -> String {
        let rejected = self.rejected.filter(|rejected| rejected.path == action);
        let (alert, focus) =
            if rejected.is_some() { (self.alert.take(), " autofocus") } else { (String::new(), "") };
        let id = rand::random::<u128>();
        let mut html =
            format!("<form method=post action=\"{action}?{FORM_ID}={id:032x}\">{alert}{} ", escape(label));
        for (name, value) in fields {
            let value =
                escape(rejected.map_or(value, |rejected| rejected.fields.get(name).unwrap_or_default()));
            let _ = write!(html, "<label>{name}<input name={name} value=\"{value}\" size=12{focus}></label>");
        }
        for (result, label) in buttons {
            let _ = write!(html, "<button name=result value={result}>{label}</button>");
        }
        html + "</form>"
    }
}

/// A page with forms.
pub(super) struct FormPage {
    pub(super) path: &'static str,
    pub(super) title: &'static str,
    pub(super) render: fn(&Provider, &Forms<'_>) -> String,
}

impl FormPage {
    pub(super) fn show(&self, request: &FormRequest) -> Response {
        if request.query.get(DONE).is_some() {
            return page(
                self.title,
                &format!("<p role=status>Done.</p><p><a href={}>Continue</a></p>", self.path),
            );
        }
        self.show_with(&request.sandbox, &Forms::default())
    }

    fn show_with(&self, sandbox: &Sandbox, forms: &Forms<'_>) -> Response {
        let (content, now) =
            (sandbox.with_provider(|provider| (self.render)(provider, forms)), sandbox.now());
        // The alert is left over if the page no longer has the rejected form.
        let alert = forms.alert.take();
        page(self.title, &format!("<p>As of {now}. <a href={}>Reload</a></p>{alert}{content}", self.path))
    }

    /// Carries out a form. A browser is redirected, or gets the page with the rejected form. A client that accepts JSON
    /// gets the object or error in the API's format.
    pub(super) fn submit(
        &self,
        request: &FormRequest,
        work: impl FnOnce(&mut Provider, &Params) -> Result<Value, ApiError>,
    ) -> Response {
        let FormRequest { sandbox, path, query, fields, wants_json } = request;
        let result = sandbox.with_provider(|provider| match query.get(FORM_ID) {
            Some(id) => provider.submit_once(id, path, fields, |provider| work(provider, fields)),
            None => work(provider, fields).map(|object| Answer::from(Ok(object))),
        });
        match result {
            _ if *wants_json => result.unwrap_or_else(Answer::from).into_response(),
            Ok(_) => Redirect::to(&format!("{}?{DONE}=1", self.path)).into_response(),
            Err(error) => {
                let field = error.param.as_deref().filter(|name| fields.get(name).is_some());
                let field = field.map_or(String::new(), |name| format!("{name}: "));
                let alert = format!("<p role=alert>Not done. {}</p>", escape(&(field + &error.message)));
                let forms = Forms { rejected: Some(request), alert: Cell::new(alert) };
                (status_of(&error), self.show_with(sandbox, &forms)).into_response()
            }
        }
    }
}
