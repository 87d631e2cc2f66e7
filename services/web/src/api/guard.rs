//! Admission checks that run before a request handler: API key authentication and scopes, rate limits, CORS,
//! whether this node's state is current, and whether the exchange's rules are recent enough to serve clients. A
//! request that fails here never reaches a gateway.
//!
//! Requests with a valid key count against that key's rate limit, and all others against their IP address.

use super::problem::{Code, Problem};
use super::trading_day;
use super::wallet::position::catch_up;
use crate::answered::AnsweredOrders;
use crate::app::App;
use crate::rate_limit::{Client, Exceeded, Quota};
use axum::extract::{FromRef, FromRequestParts, Request};
use axum::http::header::{self, HeaderName, HeaderValue};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use exchange_messages::ParticipantId;
use exchange_messages::keys::{KeyId, Scopes, TokenHash};
use http_common::server::Peer;
pub(crate) use http_common::server::bearer_token as token;
use std::sync::Arc;
use views::ExchangeState;
use wire::{Nanos, Rules, SessionId};

/// Security headers of every response.
pub(crate) const SECURITY_HEADERS: [(HeaderName, &str); 3] = [
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "no-referrer"),
    (header::X_FRAME_OPTIONS, "DENY"),
];

/// The headers that report a client's rate limit. Unused allowance does not accumulate beyond one second's
/// worth.
const QUOTA_HEADERS: [HeaderName; 3] = [
    HeaderName::from_static("ratelimit-limit"),
    HeaderName::from_static("ratelimit-remaining"),
    HeaderName::from_static("ratelimit-reset"),
];

const NOTHING_DONE: &str = "nothing was done; try again later, or ask another web node";

/// The result of the checks that run before a request's handler.
pub(super) struct Admission {
    /// The response to send instead of running the handler.
    pub(super) rejection: Option<Box<Response>>,
    arrived: Nanos,
    client: Option<Client>,
    /// The request's origin, if CORS allows it to read the response.
    origin: Option<HeaderValue>,
}

impl Admission {
    /// Charges a request to the rate limit, and stores its [`Client`] in the request's extensions.
    pub(super) fn of(app: &App, request: &mut Request) -> Self {
        let (arrived, peer) = (app.clock.now(), request.extensions().get::<Peer>());
        let trader = token(request.headers()).and_then(|token| Trader::authenticate(app, token).ok());
        let client = trader.map(Trader::client).or(peer.map(|peer| Client::Address(peer.network)));
        // The server already drops direct connections from blocked addresses. This catches their requests
        // that arrive through a proxy.
        let allowed = match client {
            _ if peer.is_some_and(|peer| app.settings().blocked.contains(&peer.address)) => {
                Err(Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, "this address is blocked"))
            }
            Some(client) => count(app, client, 1),
            None => Ok(()),
        };
        if let Some(client) = client {
            request.extensions_mut().insert(client);
        }
        let is_known = |origin: &&HeaderValue| {
            app.settings().origins.iter().any(|known| known.as_bytes() == origin.as_bytes())
        };
        let origin = request.headers().get(header::ORIGIN).filter(is_known).cloned();
        let rejection = match allowed {
            Err(problem) => Some(problem.into_response()),
            // A CORS preflight request of an allowed origin.
            Ok(()) if request.method() == Method::OPTIONS && origin.is_some() => {
                Some(StatusCode::NO_CONTENT.into_response())
            }
            Ok(()) => None,
        };
        Self { rejection: rejection.map(Box::new), arrived, client, origin }
    }

    pub(super) fn add_headers(self, app: &App, mut response: Response) -> Response {
        let headers = response.headers_mut();
        headers.reserve(SECURITY_HEADERS.len() + QUOTA_HEADERS.len() + 2);
        headers.insert(trading_day::RESPONSE_HEADER, app.state().day_began.0.into());
        for (name, value) in SECURITY_HEADERS {
            headers.insert(name, HeaderValue::from_static(value));
        }
        if let Some(client) = self.client {
            // Report the quota as of the request's arrival, so that it includes this request however long the
            // response took.
            let Quota { limit, remaining, reset } = app.requests.quota(self.arrived, client);
            for (name, value) in QUOTA_HEADERS.into_iter().zip([limit, remaining, reset]) {
                headers.insert(name, value.into());
            }
        }
        if let Some(origin) = self.origin {
            add_cors_headers(headers, origin);
        }
        response
    }
}

/// Fails while this node has not caught up with the cluster, so that clients do not mistake stale data for
/// current data. A read also waits until the state reflects all earlier responses (read your writes), and a write
/// must pass [`check_rules`].
pub(crate) async fn check_current(app: &App, method: &Method) -> Result<(), Problem> {
    let now = app.clock.now();
    if !app.progress.is_current(now)
        || method == Method::GET && !AnsweredOrders::wait_until_reflected(app).await
    {
        return Err(Problem::not_current(&app.progress, now, NOTHING_DONE));
    }
    if method.is_safe() { Ok(()) } else { check_rules(app) }
}

/// Fails while the active rules are below [`Rules::FLOOR`]. Everything that this node sends through the log passes
/// this check first, so no other code asks whether those rules are active.
pub(crate) fn check_rules(app: &App) -> Result<(), Problem> {
    if app.state().rules.serves_clients() {
        return Ok(());
    }
    let now = app.clock.now();
    // The state is read again afterwards, so that it is at least as recent as the verdict on it.
    let is_current = app.progress.is_current(now);
    match Service::of(&app.state(), is_current) {
        Service::Open => Ok(()),
        Service::Unknown => Err(Problem::not_current(&app.progress, now, NOTHING_DONE)),
        Service::BelowFloor => {
            let detail = format!(
                "the exchange is closed until an operator finishes its upgrade with `lockstep rules {}`: nothing was done",
                Rules::FLOOR
            );
            Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
                .with_retry_after(Nanos::SECOND))
        }
    }
}

/// Whether the exchange's rules let it serve clients, as far as this node can tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Service {
    Open,
    BelowFloor,
    /// An event that this node has not applied yet may activate newer rules.
    Unknown,
}

impl Service {
    fn of(state: &ExchangeState, is_current: bool) -> Self {
        // A new exchange activates its rules with its second event.
        let is_being_founded = state.place.outbound.0 <= 1;
        if state.rules.serves_clients() {
            Self::Open
        } else if is_current && !is_being_founded {
            Self::BelowFloor
        } else {
            Self::Unknown
        }
    }
}

fn count(app: &App, client: Client, requests: u32) -> Result<(), Problem> {
    let counted = app.requests.acquire(app.clock.now(), client, requests);
    counted.map_err(|Exceeded { client, wait }| {
        too_many(format!("{client} may send {} requests a second", app.requests.rate_of(client)), wait)
    })
}

pub(super) fn too_many(detail: String, wait: Nanos) -> Problem {
    Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::TooManyRequests, detail).with_retry_after(wait)
}

/// Adds the CORS headers that let this origin read the response.
fn add_cors_headers(headers: &mut HeaderMap, origin: HeaderValue) {
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.append(header::VARY, HeaderValue::from_static("origin"));
    let allowed = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PUT, DELETE"),
        (
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            "authorization, content-type, idempotency-key, first-attempt-day, lockstep-bookmark, traceparent, tracestate, x-request-id",
        ),
        (
            header::ACCESS_CONTROL_EXPOSE_HEADERS,
            "location, retry-after, ratelimit-limit, ratelimit-remaining, ratelimit-reset, lockstep-seq, lockstep-next, trading-day, lockstep-bookmark, x-request-id",
        ),
        (header::ACCESS_CONTROL_MAX_AGE, "600"),
    ];
    for (name, value) in allowed {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

/// A client with a valid token that is within its rate limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trader {
    /// Identifies the API key. For a key stored in the replicated log, this is the key's id. For a key in
    /// this node's key file, it is the id of the key's gateway session.
    pub(crate) session: SessionId,
    pub(crate) token: TokenHash,
    pub(crate) scopes: Scopes,
    customer: Option<ParticipantId>,
    /// The trading day in which the client first tried this request, if it sent the `First-Attempt-Day`
    /// header.
    pub(super) first_attempt: Option<Nanos>,
}

fn unauthorized(detail: &str) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, Code::Unauthorized, detail).of("Authorization")
}

impl Trader {
    /// Checks a token, its scope and its rate limit.
    pub(crate) fn of(app: &App, token: &str, needed: Scopes) -> Result<Self, Problem> {
        let trader = Self::authenticate(app, token)?;
        trader.count(app, 1)?;
        trader.require(needed).map(|()| trader)
    }

    /// Authenticates a token without charging the rate limit, which is left to the caller.
    pub(crate) fn authenticate(app: &App, token: &str) -> Result<Self, Problem> {
        let token = TokenHash::of_token(token.as_bytes());
        if let Some(key) = app.keys.find(token)
            && let Some(scopes) = app.keys.scopes_of(key.session.id)
        {
            return Ok(Self { session: key.session.id, token, scopes, customer: None, first_attempt: None });
        }
        let found = app.keys.trusted.as_ref().and_then(|_| app.state().keyring.find(token));
        let session = found.ok_or_else(|| unauthorized("no key has this token"))?;
        let customer = app.state().customer_of(session);
        Self { session, token, scopes: Scopes(0), customer, first_attempt: None }.revalidated(app)
    }

    /// The identity under which this trader is rate-limited.
    pub(crate) const fn client(self) -> Client {
        Client::Key(self.session, self.customer)
    }

    /// Checks that the key has not been revoked or expired since the connection authenticated, and refreshes
    /// its scopes.
    pub(crate) fn revalidated(self, app: &App) -> Result<Self, Problem> {
        let revoked = || unauthorized("this key is revoked: ask the exchange for a new one");
        if !self.session.is_key() {
            return app
                .keys
                .scopes_of(self.session)
                .map(|scopes| Self { scopes, ..self })
                .ok_or_else(revoked);
        }
        if !app.keys.serves_keys_of_log() {
            return Err(unauthorized("this web node no longer serves this key: use another one"));
        }
        match app.state().keyring.key(self.session) {
            None => Ok(self),
            Some(key) if key.is_valid_at(app.clock.now()) => Ok(Self { scopes: key.scopes, ..self }),
            Some(key) if key.is_revoked != 0 => Err(revoked()),
            Some(_) => Err(unauthorized("this key has expired: ask the exchange for a new one")),
        }
    }

    /// Fails if this key's requests travel over the node's own session, and no operator has trusted that session.
    /// The engine would reject them as if the key or its account were at fault.
    pub(crate) async fn require_trusted_node(self, app: &App) -> Result<(), Problem> {
        let Some(own) = app.keys.trusted.as_ref().filter(|_| self.session.is_key()) else { return Ok(()) };
        let is_trusted = || app.state().directory.trusted.get(&own.session.id) == Some(&own.hash());
        if is_trusted() {
            return Ok(());
        }
        // An operator may have trusted the session a moment ago.
        catch_up(app, self).await?;
        if is_trusted() {
            return Ok(());
        }
        let detail = format!(
            "this web node may not act for API keys, so nothing was done. Your key and account are not at fault: the exchange's \
             operators must run `lockstep trust {}`",
            own.session.comp_id
        );
        Err(Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, detail))
    }

    /// Fails unless the key has these scopes.
    pub(crate) fn require(self, needed: Scopes) -> Result<(), Problem> {
        if self.scopes.includes(needed) {
            return Ok(());
        }
        let detail = format!("this needs a key with the scope {needed}, and this one has {}", self.scopes);
        Err(Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, detail).of("Authorization"))
    }

    /// The error for a request without a token. `field` is the header or field that should have held it.
    pub(crate) fn missing_token(field: &'static str) -> Problem {
        let detail = "send your token in the header Authorization: Bearer TOKEN, or `token` over a WebSocket";
        Problem::new(StatusCode::UNAUTHORIZED, Code::Unauthorized, detail).of(field)
    }

    /// Charges this many requests to the trader's rate limit.
    ///
    /// # Errors
    /// The limit would be exceeded.
    pub(crate) fn count(self, app: &App, requests: u32) -> Result<(), Problem> {
        count(app, self.client(), requests)
    }
}

/// Who may call a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Permission {
    /// No key is needed. The public listener serves only these routes.
    Anyone,
    Read,
    Trade,
    ManageKeys,
    Withdraw,
    /// This is only a coarse check, which admits the scopes `transfer` and `manage`. The engine checks the
    /// exact scope, which depends on the operation and on who owns the credit account.
    WriteLedger,
    /// Like `Read`, but only for a key in this node's key file, such as a coordinator's.
    ReadLinks,
    /// Like `WriteLedger`, but only for a key in this node's key file.
    WriteLinks,
}

impl Permission {
    fn check(self, trader: Trader) -> Result<(), Problem> {
        match self {
            Self::Anyone => {}
            Self::Read | Self::ReadLinks => trader.require(Scopes::READ)?,
            Self::Trade => trader.require(Scopes::TRADE)?,
            Self::ManageKeys => trader.require(Scopes::KEYS)?,
            Self::Withdraw => trader.require(Scopes::WITHDRAW)?,
            Self::WriteLedger | Self::WriteLinks if trader.scopes.includes(Scopes::MANAGE) => {}
            Self::WriteLedger | Self::WriteLinks => trader.require(Scopes::TRANSFER)?,
        }
        if trader.session.is_key() && matches!(self, Self::ReadLinks | Self::WriteLinks) {
            let detail = "a coordinator needs a key in the web node's key file";
            return Err(Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, detail));
        }
        Ok(())
    }
}

/// The state of one route's handler.
#[derive(Clone)]
pub(crate) struct RouteState {
    pub(super) app: Arc<App>,
    pub(super) permission: Permission,
}

impl FromRef<RouteState> for Arc<App> {
    fn from_ref(state: &RouteState) -> Self {
        Arc::clone(&state.app)
    }
}

impl FromRequestParts<RouteState> for Trader {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &RouteState) -> Result<Self, Problem> {
        let token = token(&parts.headers).ok_or_else(|| Self::missing_token("Authorization"))?;
        let trader = Self::authenticate(&state.app, token)?;
        state.permission.check(trader)?;
        if parts.method == Method::GET {
            Box::pin(super::consistency::wait(&state.app, trader, parts.uri.query())).await?;
        } else {
            trader.require_trusted_node(&state.app).await?;
        }
        Ok(Self { first_attempt: trading_day::of_first_attempt(&parts.headers)?, ..trader })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::Outbound;

    #[test]
    fn only_a_node_that_has_caught_up_says_that_the_rules_are_too_old() {
        let service = |rules, events, is_current| {
            let mut state = ExchangeState::new(&market::Limits::default());
            (state.rules, state.place.outbound) = (rules, Outbound(events));
            Service::of(&state, is_current)
        };
        let old = Rules(Rules::FLOOR.0 - 1);
        assert_eq!(service(old, 500, true), Service::BelowFloor);
        assert_eq!(service(Rules(0), 500, true), Service::BelowFloor, "an old checkpoint has no version");
        assert_eq!(service(old, 500, false), Service::Unknown);
        assert_eq!(service(Rules(0), 1, true), Service::Unknown, "a new exchange");
        assert_eq!(service(Rules::FLOOR, 500, false), Service::Open);
    }
}
