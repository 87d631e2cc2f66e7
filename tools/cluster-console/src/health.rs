//! `lockstep health` queries a process's readiness, for container images that have no other HTTP client.

use anyhow::{anyhow, ensure};
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(3);

/// The options of `lockstep health`.
#[derive(Clone, Debug, clap::Args)]
pub struct HealthArgs {
    /// The address that `lockstep node --health` was given, or a node's `metrics`.
    #[arg(value_name = "ADDRESS", env = "LOCKSTEP_HEALTH")]
    address: SocketAddr,
}

/// Prints the response of `/readyz`.
///
/// # Errors
/// The process is not ready or does not respond.
pub fn health(args: &HealthArgs) -> anyhow::Result<()> {
    let mut address = args.address;
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    let (status, body) = http_common::client::get_blocking(address, "/readyz", TIMEOUT)
        .map_err(|error| anyhow!("no process answers at {address}: {error}"))?;
    let body = body.trim_end();
    ensure!(status == 200, "not ready: {body}");
    Ok(writeln!(launcher::stdout(), "{body}")?)
}
