//! Web pages for payment staff, served on a separate listener. They are rendered on the server, and work
//! without JavaScript.
//!
//! | file | job |
//! |---|---|
//! | `access` | roles, passwords, sessions and login throttling |
//! | `html`, `style.css`, `words` | layout, and plain-language descriptions of a payment's steps |
//! | `freshness` | the warning that a page may be out of date, which is the only script |
//! | `action`, `submission`, `rejection` | what all forms share: rendering, acting once, and keeping a failed form |
//! | `payments`, `story`, `summary` | search, slow payments, and one payment's history and state |
//! | `orders`, `held` | refunding an order, and releasing and listing held money |
//! | `movements`, `movement_story` | lists and histories of pay-outs, refunds and disputes |
//! | `queues`, `webhooks` | dead-lettered work; webhooks to shops |
//! | `decisions` | debts and write-offs; assigning a dispute |
//! | `mismatches` | mismatches, and the bookings that close them |
//! | `statements` | account statements |
//! | `reports` | acceptance rates, and the CSV export of payments |
//!
//! # Invariants
//! - User-supplied text is always escaped, because no page marks a string as HTML.
//! - Every action requires the CSRF token of the member's session, and is recorded with the member's name.
//! - A form acts at most once, however often it is sent.

pub mod access;
mod action;
mod decisions;
mod freshness;
mod held;
mod html;
mod mismatches;
mod movement_story;
mod movements;
mod orders;
mod payments;
mod queues;
pub(crate) mod reader;
mod rejection;
mod reports;
mod statements;
mod story;
mod submission;
mod summary;
mod webhooks;
mod words;

use crate::database::staff_forms::{self, Key};
use crate::database::{Connection, DatabaseError};
use crate::executor::App;
use crate::exports::Part;
use crate::links::encode;
use crate::logins::LiveLogins;
use crate::spreadsheet::BYTE_ORDER_MARK;
use crate::time::Time;
use access::{LoginThrottle, Member, Role, SESSION};
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{FromRequestParts, RawQuery, State};
use axum::http::header::{COOKIE, LOCATION, REFRESH, RETRY_AFTER, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use futures_util::{StreamExt, stream};
use html::{alert, hidden, page};
use http_common::server::Peer;
use maud::{Html, html};
use reader::Reader;
use rejection::Rejected;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use submission::Submission;
use tokio::sync::Semaphore;

const COOKIE_NAME: &str = "payments_staff";
/// The maximum size of a form body, which holds only a reason and some ids.
const MAX_BODY: usize = 16 << 10;
/// The maximum number of concurrent password checks. Each needs 19 MiB.
const CHECKS: usize = 2;
/// While the database is unavailable, a page reloads itself after this many seconds.
const RELOAD_SECONDS: u32 = 3;

type Form = BTreeMap<String, String>;

fn form_of(text: &[u8]) -> Form {
    form_urlencoded::parse(text).map(|(name, value)| (name.into_owned(), value.trim().to_owned())).collect()
}

/// A field of a form or query; empty if it is missing.
fn field<'a>(form: &'a Form, name: &str) -> &'a str {
    form.get(name).map_or("", String::as_str)
}

/// The state shared by the staff pages' handlers.
#[derive(Clone, Debug)]
pub(crate) struct Pages(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    app: Arc<App>,
    logins: LiveLogins,
    reader: Reader,
    throttle: Mutex<LoginThrottle>,
    checks: Semaphore,
    is_tls: bool,
}

impl Pages {
    pub(crate) fn new(app: Arc<App>, logins: LiveLogins, database: &str, is_tls: bool) -> Self {
        let reader = Reader::new(database);
        let (throttle, checks) = (Mutex::default(), Semaphore::new(CHECKS));
        Self(Arc::new(Shared { app, logins, reader, throttle, checks, is_tls }))
    }

    /// Streams a CSV download as `next_part` produces it. A failure after the first chunk aborts the
    /// connection, so that browsers do not treat the download as complete.
    async fn stream(
        &self,
        name: &str,
        next_part: impl FnMut(&mut Connection) -> Part + Send + 'static,
    ) -> Result<Response, Failure> {
        let (first, next_part) = self.0.reader.step(next_part).await?;
        let rest = stream::try_unfold((self.0.reader.clone(), next_part), async |(reader, next_part)| {
            let (part, next_part) = reader.step(next_part).await?;
            Ok::<_, DatabaseError>(part.map(|part| (part, (reader, next_part))))
        });
        let first = [BYTE_ORDER_MARK, &first.unwrap_or_default()].concat();
        Ok(html::file(name, Body::from_stream(stream::iter([Ok(first)]).chain(rest))))
    }

    fn throttle(&self) -> MutexGuard<'_, LoginThrottle> {
        self.0.throttle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The routes of the pages.
pub(crate) fn router(pages: Pages) -> Router {
    let routes = Router::new()
        .route("/", get(payments::list))
        .route("/payments.csv", get(reports::payments_file))
        .route("/payments/{id}", get(story::show))
        .route("/payments/{id}/resend", post(queues::resend))
        .route("/payments/{id}/give-up", post(queues::give_up))
        .route("/payments/{id}/release", post(orders::release))
        .route("/payments/{id}/refund", post(orders::refund))
        .route("/slow", get(payments::slow))
        .route("/stopped", get(queues::stopped))
        .route("/webhooks", get(webhooks::list))
        .route("/webhooks/resend", post(webhooks::resend))
        .merge(movements::router())
        .route("/disputes/{id}/decide", post(decisions::dispute))
        .route("/held", get(held::list))
        .route("/held.csv", get(held::file))
        .route("/debts", get(decisions::debts))
        .route("/debts/write-off", post(decisions::write_off))
        .route("/debts/resend", post(queues::resend_debt))
        .route("/statement", get(statements::show))
        .route("/statement.csv", get(statements::file))
        .route("/mismatches", get(mismatches::list))
        .route("/mismatches.csv", get(mismatches::file))
        .route("/mismatches/book", post(mismatches::book))
        .route("/mismatches/close", post(mismatches::close))
        .route("/compare", post(mismatches::compare))
        .route("/bookings", get(mismatches::bookings))
        .route("/bookings.csv", get(mismatches::bookings_file))
        .route("/bookings/reverse", post(mismatches::reverse))
        .route("/acceptance", get(reports::acceptance))
        .route("/acceptance.csv", get(reports::acceptance_file))
        .route("/login", get(login_page).post(log_in))
        .route("/logout", post(log_out))
        .route("/freshness", get(freshness::check))
        .route(freshness::SCRIPT_PATH, get(freshness::script))
        .route("/style.css", get(html::style))
        .fallback(|| async { error_page(StatusCode::NOT_FOUND, "Not found", "There is no such page.") })
        .with_state(pages);
    routes.clone().layer(from_fn_with_state(routes, rejection::keep_form))
}

/// Renders an error page.
fn error_page(status: StatusCode, title: &str, reason: &str) -> Response {
    page(status, title, &Html::default(), &html! { p { (reason) } p { a href="/" { "All payments" } } })
}

/// Redirects with 303 See Other, as after a form submission.
fn redirect(path: &str) -> Response {
    let location = HeaderValue::from_str(path).unwrap_or(HeaderValue::from_static("/"));
    (StatusCode::SEE_OTHER, [(LOCATION, location)]).into_response()
}

/// An error response from a staff page.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    status: StatusCode,
    reason: String,
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let title = match self.status {
            StatusCode::NOT_FOUND => "Not found",
            StatusCode::SERVICE_UNAVAILABLE => "No current data",
            _ => "Not done",
        };
        let mut response = error_page(self.status, title, &self.reason);
        // `rejection::keep_form` looks for it.
        response.extensions_mut().insert(self);
        response
    }
}

impl Failure {
    fn new(status: StatusCode, reason: &str) -> Self {
        Self { status, reason: reason.to_owned() }
    }
}

impl From<DatabaseError> for Failure {
    fn from(error: DatabaseError) -> Self {
        tracing::warn!("a staff page has failed: {error}");
        Self::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "The database does not answer in time. If this was a search, try a shorter period.",
        )
    }
}

/// The reason for rejecting a decision, in the words that the command line shows too.
impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        match error.downcast::<DatabaseError>() {
            Ok(error) => error.into(),
            Err(error) => Self::new(StatusCode::CONFLICT, &words::sentence(&error.to_string())),
        }
    }
}

/// A member of the staff who is logged in, and their request.
#[derive(Clone, Debug)]
pub(crate) struct Visitor {
    member: Member,
    /// The id of the login session.
    session: String,
    form_token: String,
    /// The requested path and query.
    path: String,
    arrived_at: Time,
    /// Why money waits, if it does. Every page says so.
    obstacle: Option<String>,
    /// The form whose rejection this page shows.
    rejected: Option<Arc<Rejected>>,
}

impl Visitor {
    /// The hidden input with the CSRF token, which every form must include.
    fn token(&self) -> Html {
        hidden("token", &self.form_token)
    }

    fn page(&self, title: &str, here: &str, content: &Html) -> Response {
        let content = html! {
            p.muted.age { "As of " (payments::moment(self.arrived_at)) ". " a href=(self.path) { "Reload" } }
            (freshness::warning())
            @if let Some(reason) = self.rejected.as_deref().and_then(Rejected::take_reason) { (alert(reason)) }
            @if let Some(obstacle) = &self.obstacle {
                (alert(format!("Pay-outs, refunds, disputes, debts and fees wait, because {obstacle}.")))
            }
            (content)
        };
        page(StatusCode::OK, title, &html::navigation(&self.member, here, &self.token()), &content)
    }

    fn may(&self, role: Role) -> bool {
        self.member.role >= role
    }

    /// Whether the member may decide about money: finance, for all sellers.
    fn may_decide(&self) -> bool {
        self.require_decider().is_ok()
    }

    fn require_decider(&self) -> Result<(), Failure> {
        self.require(Role::Finance, "/debts")
    }

    /// Checks that the member has at least `role`, and is not barred from `path` by a restriction to certain
    /// sellers.
    fn require(&self, role: Role, path: &str) -> Result<(), Failure> {
        if self.may(role) && html::may_open(&self.member, path) {
            return Ok(());
        }
        Err(Failure::new(
            StatusCode::FORBIDDEN,
            &format!("This needs the role {}, for all sellers.", role.name()),
        ))
    }
}

impl FromRequestParts<Pages> for Visitor {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, pages: &Pages) -> Result<Self, Response> {
        let cookies = parts.headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
        let mut cookies =
            cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
        let cookie = cookies.find(|(name, _)| *name == COOKIE_NAME);
        let (logins, now) = (pages.0.logins.current(), pages.0.app.now());
        let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
        if let Some((member, session)) = cookie.and_then(|(_, value)| logins.staff.session(value, now))
            && !has_logged_out(pages, member, session).await.map_err(unavailable)?
        {
            return Ok(Self {
                member: member.clone(),
                session: session.to_owned(),
                form_token: member.form_token(session),
                path: path.to_owned(),
                arrived_at: now,
                obstacle: pages.0.app.books.obstacle(),
                rejected: parts.extensions.get().cloned(),
            });
        }
        let next = if parts.method == Method::GET { path } else { "/" };
        Err(redirect(&format!("/login?next={}", encode(next))))
    }
}

async fn has_logged_out(pages: &Pages, member: &Member, session: &str) -> Result<bool, DatabaseError> {
    let (name, session) = (member.name.clone(), session.to_owned());
    let logout =
        pages.0.reader.run(move |connection| staff_forms::find(connection, &name, Key::Logout(&session)));
    Ok(logout.await?.is_some())
}

/// The page for a database that cannot even check the session. It reloads itself until the database is back.
fn unavailable(error: DatabaseError) -> Response {
    let failure = Failure { reason: "The database does not answer.".to_owned(), ..error.into() };
    ([(REFRESH, HeaderValue::from(RELOAD_SECONDS))], failure).into_response()
}

/// Returns `path` if it is local to this site, and `/` otherwise. This prevents open redirects after login.
fn local_path(path: Option<&String>) -> &str {
    let is_local = |path: &&str| {
        path.starts_with('/')
            && !path.starts_with("//")
            && !path.contains('\\')
            && !path.contains(char::is_control)
    };
    path.map(String::as_str).filter(is_local).unwrap_or("/")
}

async fn login_page(RawQuery(query): RawQuery) -> Response {
    let query = form_of(query.unwrap_or_default().as_bytes());
    login_form(StatusCode::OK, local_path(query.get("next")), "")
}

fn login_form(status: StatusCode, next: &str, note: &str) -> Response {
    let content = html! {
        @if !note.is_empty() { (alert(note)) }
        form.login method="post" action="/login" {
            (hidden("next", next))
            label { "Name" input name="name" autocomplete="username" required autofocus; }
            label { "Password" input name="password" type="password" autocomplete="current-password" required; }
            button.main { "Log in" }
        }
    };
    page(status, "Payments", &Html::default(), &content)
}

async fn log_in(
    State(pages): State<Pages>,
    extensions: Extensions,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let form = form_urlencoded::parse(&body).into_owned().collect::<Form>();
    let next = local_path(form.get("next")).to_owned();
    let field = |name: &str| form.get(name).cloned().unwrap_or_default();
    let (name, password) = (field("name").trim().to_owned(), field("password"));
    let host = extensions.get::<Peer>().map_or_else(String::new, |peer| peer.address.to_string());
    let keys = [format!("name {}", name.chars().take(64).collect::<String>()), format!("host {host}")];
    let now = pages.0.app.now();
    {
        let mut throttle = pages.throttle();
        if let Some(wait) = keys.iter().filter_map(|key| throttle.wait(key, now)).max() {
            let mut response = login_form(
                StatusCode::TOO_MANY_REQUESTS,
                &next,
                "Too many attempts. Wait a little, then try again.",
            );
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(wait.as_secs()));
            return response;
        }
        keys.iter().for_each(|key| throttle.attempt(key, now));
    }
    let Ok(place) = pages.0.checks.acquire().await else {
        return login_form(StatusCode::SERVICE_UNAVAILABLE, &next, "The service ends.");
    };
    let logins = pages.0.logins.current();
    // Hashing the password takes tens of milliseconds of CPU, so keep it off the async threads.
    let checked = tokio::task::spawn_blocking(move || logins.staff.verify(&name, &password).cloned()).await;
    drop(place);
    let Ok(Some(member)) = checked else {
        tracing::warn!(host, "a login as staff was refused");
        return login_form(StatusCode::UNAUTHORIZED, &next, "Name or password is wrong.");
    };
    let mut throttle = pages.throttle();
    throttle.succeeded(&keys[0]);
    throttle.undo(&keys[1]);
    drop(throttle);
    tracing::info!(member = member.name, role = member.role.name(), "logged in");
    // Behind a proxy that ends TLS, the browser must not send the session over plain HTTP either. The header
    // needs no trust, because it only restricts the sender's own cookie.
    let is_tls = pages.0.is_tls || headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
    with_cookie(redirect(&next), is_tls, &member.cookie(now), SESSION.as_secs())
}

async fn log_out(Submission { pages, visitor, .. }: Submission) -> Result<Response, Failure> {
    let now = pages.0.app.now();
    let end = move |connection: &mut Connection| {
        staff_forms::claim(connection, &visitor.member.name, Key::Logout(&visitor.session), "", now)
    };
    pages.0.app.database.run(end).await?;
    Ok(with_cookie(redirect("/login"), pages.0.is_tls, "", 0))
}

fn with_cookie(mut response: Response, is_tls: bool, value: &str, seconds: u64) -> Response {
    let secure = if is_tls { "; Secure" } else { "" };
    let cookie = format!("{COOKIE_NAME}={value}; Path=/; HttpOnly; SameSite=Lax; Max-Age={seconds}{secure}");
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().insert(SET_COOKIE, cookie);
    }
    response
}
