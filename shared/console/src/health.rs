//! `lockstep health` queries a process's readiness, for container images that have no other HTTP client.

use anyhow::{Context, ensure};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(3);
const MAX_RESPONSE_LEN: u64 = 64 << 10;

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
    let ask = || {
        let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(b"GET /readyz HTTP/1.0\r\n\r\n")?;
        std::io::read_to_string(stream.take(MAX_RESPONSE_LEN))
    };
    let response = ask().with_context(|| format!("no process answers at {address}"))?;
    let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body.trim_end());
    ensure!(response.split(' ').nth(1) == Some("200"), "not ready: {body}");
    Ok(writeln!(launcher::stdout(), "{body}")?)
}
