//! The operators' API and page, on an address of their own (docs/guides/administration.md).
//!
//! This node has no authority of its own. Each instruction is signed with the operator's key, here or by the operator, and the supervisors
//! check it as they check those of the console: permissions, and whether a second operator is needed.
//!
//! | file | job |
//! |---|---|
//! | `operator` | who asks, and its signature |
//! | `actions`, `market`, `customers`, `customer_terms`, `money` | requests as commands of the log |
//! | `submit`, `rejections`, `approvals` | from a command to its result; those that wait for a second operator |
//! | `control` | the thread that talks to the supervisors |
//! | `reads`, `debts` | what the page shows |
//! | `description` | OpenAPI |

mod actions;
mod approvals;
mod control;
mod customer_terms;
mod customers;
mod debts;
mod description;
mod market;
mod money;
mod operator;
mod reads;
mod rejections;
mod submit;

pub(crate) use control::Control;
pub use description::admin_openapi;
pub(crate) use submit::Results;

use crate::api::{Code, Problem, bodies, guard, page};
use crate::app::App;
use approvals::Approvals;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST};
use axum::http::uri::Authority;
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use secrets::LiveOperators;
use std::net::IpAddr;
use std::sync::Arc;
use wire::SessionId;
use wire::keys::TokenHash;

const SIGN_IN: &str = "/admin/v1/signIn";

/// What the handlers share.
#[derive(Debug)]
pub(crate) struct Admin {
    app: Arc<App>,
    control: Control,
    results: Arc<Results>,
    approvals: Approvals,
    operators: LiveOperators,
    /// This node's session for the keys of the log, and its token.
    own_session: (SessionId, TokenHash),
}

pub(crate) fn router(
    app: &Arc<App>,
    control: Control,
    results: Arc<Results>,
    own_session: (SessionId, TokenHash),
) -> anyhow::Result<Router> {
    let admin = Arc::new(Admin {
        app: Arc::clone(app),
        control,
        results,
        approvals: Approvals::default(),
        operators: LiveOperators::watch(&app.configuration)?,
        own_session,
    });
    let mut current = Router::new();
    for endpoint in description::endpoints()
        .into_iter()
        .filter(|endpoint| ![reads::OVERVIEW, SIGN_IN].contains(&endpoint.path))
    {
        current = current.route(endpoint.path, endpoint.handler);
    }
    Ok(current
        .route_layer(from_fn_with_state(Arc::clone(app), guard::require_current))
        // The health of the cluster matters most while the exchange does not run.
        .route(reads::OVERVIEW, get(reads::overview))
        .route(SIGN_IN, get(operator::sign_in))
        .route("/admin/v1/openapi.json", get(|| async { crate::api::json(&admin_openapi()) }))
        .route("/", get(index))
        .route("/assets/{name}", get(page::asset))
        .fallback(|| async {
            Problem::not_found(Code::NotFound, "no such endpoint; see /admin/v1/openapi.json")
        })
        .layer(from_fn_with_state(Arc::clone(app), bodies::read))
        .layer(from_fn_with_state(Arc::clone(&admin), pass))
        .with_state(admin))
}

async fn index() -> Response {
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "no-cache"),
        (CONTENT_SECURITY_POLICY, page::POLICY),
    ];
    (headers, include_str!("../../assets/operator.html")).into_response()
}

/// Without operators' keys only the address protects this API. So a page of another site must not reach it under a name of that site.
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
        !self.operators.current().entries.is_empty()
    }
}
