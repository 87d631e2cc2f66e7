//! Binds and runs the service's HTTP servers, with their connection limits and timeouts, and decides whom
//! they serve without TLS.

use anyhow::Context;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use http_common::problem::ProblemDetails;
use http_common::server::{Peer, ServerLimits};
use node::listener::Proxies;
use secrets::TlsIdentity;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::TcpListener;

/// The variable that lists the addresses and networks, separated by commas, that may send tokens and
/// passwords unencrypted. It is not a key of `payments.toml`, which the previous release must still accept.
pub(crate) const ACCEPT_UNENCRYPTED_FROM: &str = "LOCKSTEP_ACCEPT_UNENCRYPTED_FROM";

/// The other hosts that a listener without TLS serves: proxies that end TLS, and clients on a private link.
#[derive(Clone, Debug)]
pub(crate) struct UnencryptedPeers(Proxies);

fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

impl UnencryptedPeers {
    /// Reads [`ACCEPT_UNENCRYPTED_FROM`]. Without the variable, there are none.
    pub(crate) fn from_environment() -> anyhow::Result<Self> {
        let list = std::env::var(ACCEPT_UNENCRYPTED_FROM).unwrap_or_default();
        let entries: Vec<&str> = list.split(',').filter(|entry| !entry.trim().is_empty()).collect();
        Proxies::parse(&entries)
            .map(Self)
            .map_err(|reason| anyhow::anyhow!("{ACCEPT_UNENCRYPTED_FROM}: {reason}"))
    }

    /// Checks that `address`, which is the setting `field`, may be served without TLS.
    pub(crate) fn check(&self, field: &str, address: SocketAddr, remedy: &str) -> anyhow::Result<()> {
        anyhow::ensure!(
            is_loopback(address.ip()) || self.0 != Proxies::default(),
            "{field}: {address} would accept tokens and passwords unencrypted from the network: {remedy}. \
             Behind a proxy that ends TLS, or on a private link, list the addresses that connect in the \
             environment variable {ACCEPT_UNENCRYPTED_FROM} instead"
        );
        Ok(())
    }

    /// Makes the routes of a listener without TLS at `address` reject all other hosts.
    pub(crate) fn guard(&self, address: SocketAddr, router: Router) -> Router {
        if is_loopback(address.ip()) {
            return router;
        }
        router.layer(from_fn_with_state(self.clone(), Self::admit))
    }

    async fn admit(State(peers): State<Self>, request: Request, next: Next) -> Response {
        // `serve` trusts no `X-Forwarded-For`, so this is the address of the connection.
        let address = request.extensions().get::<Peer>().map(|peer| peer.address);
        if address.is_some_and(|address| is_loopback(address) || peers.0.contains(address)) {
            return next.run(request).await;
        }
        let detail = format!(
            "this connection is not encrypted: use the service's https:// address. Only the addresses in its {ACCEPT_UNENCRYPTED_FROM} may connect here"
        );
        ProblemDetails::new(StatusCode::FORBIDDEN, "notPermitted", &detail).into_response()
    }
}

/// Binds to `address`. `setting` names its configuration key for the error message.
pub(crate) async fn listen(address: SocketAddr, setting: &str) -> anyhow::Result<TcpListener> {
    TcpListener::bind(address).await.with_context(|| format!("cannot listen at {address} ({setting})"))
}

/// Serves forever.
pub(crate) async fn serve(listener: TcpListener, router: Router, tls: Option<TlsIdentity>) {
    let limits = ServerLimits {
        max_connections: 4096,
        // No limit per IP address, because all of a shop's or proxy's connections come from one address.
        max_per_address: usize::MAX,
        blocked: Vec::new(),
        proxies: Default::default(),
        stall_timeout: Duration::from_secs(30),
        head_timeout: Duration::from_secs(10),
        // Room for the cookies that a single sign-on proxy adds to requests for the staff pages.
        max_head_bytes: 408 << 10,
        max_headers: 100,
    };
    http_common::server::serve(listener, router, limits, tls).await;
}
