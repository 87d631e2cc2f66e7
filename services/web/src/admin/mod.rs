//! The operators' API and page, served on a separate address (docs/guides/administration.md).
//!
//! The web node has no authority of its own. Each instruction is signed with the operator's key, either here
//! or by the operator. The supervisors then check its permissions and whether it needs a second operator,
//! just as for the console.
//!
//! | file | job |
//! |---|---|
//! | `access` | decides who may call an endpoint, and reports denials |
//! | `operator`, `sessions` | authenticate operators, sign their instructions, and end their sessions |
//! | `actions`, `market`, `contracts`, `customers`, `customer_terms`, `money`, `holds` | turn requests into commands |
//! | `submit`, `rejections`, `approvals` | submit commands, report results, and handle approvals |
//! | `recent` | the results of recent commands |
//! | `control` | the thread that talks to the supervisors |
//! | `effects` | what a settlement or a bust would do, for those who sign it |
//! | `reads`, `search`, `trades`, `debts`, `audit` | the data that the page shows |
//! | `documents` | answers for the command line |
//! | `description` | the table of endpoints, and OpenAPI |

mod access;
mod actions;
mod approvals;
mod audit;
mod books;
mod contract_results;
mod contracts;
mod control;
mod customer_terms;
mod customers;
mod debts;
mod description;
mod documents;
mod effects;
pub(crate) mod finances;
mod holds;
mod market;
mod money;
mod operator;
mod positions;
mod reads;
mod recent;
mod rejections;
mod search;
mod sessions;
mod submit;
mod trades;

pub(crate) use control::Control;
pub use description::admin_openapi;
pub(crate) use submit::Results;

use crate::api::{Code, Problem, bodies, guard, page};
use crate::app::App;
use access::Denials;
use approvals::Approvals;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST};
use axum::http::uri::Authority;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use description::Endpoint;
use exchange_messages::keys::TokenHash;
use http_common::openapi::for_generators;
use node::Started;
use secrets::LiveOperators;
use std::net::IpAddr;
use std::sync::Arc;
use wire::SessionId;

const SIGN_IN: &str = "/admin/v1/signIn";

/// The state shared by the admin API's handlers.
#[derive(Debug)]
pub(crate) struct Admin {
    app: Arc<App>,
    control: Control,
    results: Arc<Results>,
    approvals: Approvals,
    operators: LiveOperators,
    sessions: sessions::Sessions,
    denials: Denials,
    own_session: TrustedSession,
}

/// This web node's own gateway session, which the exchange trusts to send requests on behalf of the API keys
/// stored in the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TrustedSession {
    pub(crate) session: SessionId,
    pub(crate) token: TokenHash,
}

pub(crate) fn router(
    app: &Arc<App>,
    control: Control,
    results: Arc<Results>,
    own_session: TrustedSession,
    started: &Started,
) -> anyhow::Result<Router> {
    let admin = Arc::new(Admin {
        app: Arc::clone(app),
        control,
        results,
        approvals: Approvals::default(),
        operators: LiveOperators::watch(&app.configuration, &started.node)?,
        sessions: sessions::Sessions::new(),
        denials: Denials::register(&started.metrics),
        own_session,
    });
    let mut endpoints = Router::new();
    for Endpoint { path, access, handler, .. } in description::endpoints() {
        let mut handler =
            handler.route_layer(from_fn_with_state((Arc::clone(&admin), access), access::check));
        // Signing in and the overview work even if this node's state is stale: cluster health matters most
        // when the exchange is down.
        if ![reads::OVERVIEW, SIGN_IN].contains(&path) {
            handler = handler.route_layer(from_fn_with_state(Arc::clone(app), require_current));
        }
        endpoints = endpoints.route(path, handler);
    }
    // The routes after `with_state` cannot extract the state, so they can only serve static files.
    Ok(endpoints
        .with_state::<()>(Arc::clone(&admin))
        .route("/admin/v1/openapi.json", get(|| async { crate::api::json(&for_generators(admin_openapi())) }))
        .route("/", get(index))
        .route("/assets/{name}", get(page::asset))
        .fallback(|| async {
            Problem::not_found(Code::NotFound, "no such endpoint; see /admin/v1/openapi.json")
        })
        .layer(axum::middleware::from_fn(bodies::read_of_operator))
        .layer(from_fn_with_state(admin, pass)))
}

/// Rejects requests while this node's state is stale. A read then waits for all that has been acknowledged, at this node
/// or another, so that an operator sees what she or a customer has just done.
async fn require_current(
    State(app): State<Arc<App>>,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    guard::check_current(&app, request.method()).await?;
    if request.method() == Method::GET && app.state().rules.serves_clients() {
        // If the loggers confirm nothing, the read is served anyway: the state is at most moments old.
        app.consistent_reads.wait_repeatedly(&app).await;
    }
    Ok(next.run(request).await)
}

async fn index() -> Response {
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "no-cache"),
        (CONTENT_SECURITY_POLICY, page::POLICY),
    ];
    (headers, include_str!("../../assets/operator.html")).into_response()
}

/// Guards against DNS rebinding, and adds the security headers. Without operator keys, only the bind address
/// protects this API, so the `Host` header must then name the loopback interface.
async fn pass(State(admin): State<Arc<Admin>>, request: Request, next: Next) -> Response {
    let host = request.headers().get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let is_local = host.is_some_and(|host| {
        host.host() == "localhost"
            || host.host().trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
    });
    let mut response = if is_local || admin.has_operators() {
        next.run(request).await
    } else {
        let detail = "a cluster without [[operator]] entries is administered at localhost only";
        Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, detail).of("Host").into_response()
    };
    for (name, value) in guard::SECURITY_HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

impl Admin {
    fn has_operators(&self) -> bool {
        !self.operators.current().is_open()
    }
}
