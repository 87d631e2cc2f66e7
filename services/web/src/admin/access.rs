//! Decides who may call an endpoint. Each row of the table in `description` declares its [`Access`], and the
//! router puts [`check`] in front of every row, so a handler cannot forget the check.

use super::Admin;
use super::operator::Operator;
use crate::api::{Code, Problem};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use cluster::OperatorPermission::{self, Market, Members, Money, Nodes, Recovery, Signup};
use http_common::server::Peer;
use node::metrics::{Counter, Metrics};
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use wire::Nanos;

/// Who may call an endpoint. A request that becomes a command also needs that command's permission, which
/// depends on its content and which the supervisors enforce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Access {
    /// No token is needed: the endpoint reveals nothing, or its body carries signatures.
    Public,
    /// Every authenticated operator, including a sign-up service, whose only permission is to create
    /// customers.
    AnyOperator,
    /// Operators with a permission other than `signup`. A sign-up service faces the internet, so its key must
    /// not reveal other customers' data.
    Staff,
}

impl Access {
    /// Whether an operator with these permissions may call the endpoint.
    pub(super) fn admits(self, may: &[OperatorPermission]) -> bool {
        let is_staff = |permission: &OperatorPermission| match permission {
            Market | Money | Members | Nodes | Recovery => true,
            Signup => false,
        };
        self != Self::Staff || may.iter().any(is_staff)
    }
}

/// Counts the requests that lacked a valid key or a permission.
#[derive(Debug, Default)]
pub(super) struct Denials {
    total: Counter,
    /// The last second in which a request without a valid key was logged.
    logged_second: AtomicU64,
}

impl Denials {
    pub(super) fn register(metrics: &Metrics) -> Self {
        let denials = Self::default();
        metrics.add(
            "lockstep_admin_denied_requests",
            "Requests to the administration API that lacked a valid key or a permission",
            denials.total.clone(),
        );
        denials
    }

    /// Counts a denial, and returns whether to log it. Anyone can send requests without a key, so only one of
    /// those is logged per second, or they could fill the disk.
    fn count(&self, now: Nanos, has_key: bool) -> bool {
        self.total.inc();
        let second = now.0 / Nanos::SECOND.0;
        has_key || self.logged_second.swap(second, Ordering::Relaxed) != second
    }
}

/// Middleware that authenticates the operator and enforces `access`. It reports every denial, including those
/// of the handler and the supervisors.
pub(super) async fn check(
    State((admin, access)): State<(Arc<Admin>, Access)>,
    mut request: Request,
    next: Next,
) -> Response {
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    let address = request.extensions().get::<Peer>().map(|peer| peer.address.to_string());
    let found = Operator::authenticate(&admin, request.headers());
    let operator = found.as_ref().ok().map(|operator| operator.name.to_string());
    let response = match found {
        Ok(found) if access.admits(&found.may) => {
            request.extensions_mut().insert(found);
            next.run(request).await
        }
        Ok(Operator { name, .. }) => {
            let detail = format!(
                "\"{name}\" may only create customers: this needs an operator whose `may` contains more than \"signup\""
            );
            Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, detail).into_response()
        }
        Err(_) if access == Access::Public => next.run(request).await,
        Err(problem) => problem.into_response(),
    };
    let status = response.status();
    let is_denied = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&status);
    if is_denied && admin.denials.count(admin.app.clock.now(), operator.is_some()) {
        tracing::warn!(operator, address, %method, path, %status, "a request to the administration API is denied");
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_denial_is_counted_and_strangers_cannot_flood_the_log() {
        let denials = Denials::default();
        let logged = [false, false, true, true].map(|has_key| denials.count(Nanos::SECOND, has_key));
        assert_eq!((logged, denials.total.get()), ([true, false, true, true], 4));
    }
}
