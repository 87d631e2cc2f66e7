//! Binds and runs the service's HTTP servers, with their connection limits and timeouts.

use anyhow::Context;
use axum::Router;
use http_common::server::ServerLimits;
use secrets::TlsIdentity;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpListener;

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
