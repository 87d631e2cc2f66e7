//! `lockstep gateway`: the address of the least busy gateway, for scripts that start a client.

use anyhow::Context;
use cluster::Role;
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use launcher::stdout;
use node::{Clock, Configuration, Shutdown};
use secrets::GatewayAddress;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;
use watch::board::StatusBoard;
use wire::Nanos;

/// How long to listen for status reports. It exceeds their interval, so that every gateway is heard.
const RECEIVE_TIME: Nanos = Nanos(600_000_000);
/// How often the status messages are read.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The options of the command.
#[derive(clap::Args)]
pub(crate) struct GatewayArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// This host's address on the network that carries the status stream, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    interface: Option<Ipv4Addr>,
    /// Print the address for TLS. That is the default if the gateways have no other.
    #[arg(long)]
    tls: bool,
}

/// Prints the address of the least busy gateway, and nothing else.
pub(crate) fn gateway(args: &GatewayArgs) -> anyhow::Result<()> {
    let configuration = Configuration::load(&args.config)?;
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let mut board = StatusBoard::open(&configuration, args.interface)?;
    let clock = Clock::start();
    let until = clock.now().saturating_add(RECEIVE_TIME);
    while clock.now() < until && !shutdown.requested() {
        board.poll(clock.now())?;
        std::thread::park_timeout(POLL_INTERVAL);
    }
    let has_tls = args.tls || GatewayAddress::all(&configuration, false).is_empty();
    let address = least_busy(&configuration, &board, has_tls).context(
        "no gateway accepts such clients: is the cluster up, and does its status stream reach this host (--interface)?",
    )?;
    writeln!(stdout(), "{address}")?;
    Ok(())
}

/// A sort key that orders gateways from least to most loaded. `None` if the gateway does not accept clients.
fn load_of(detail: &Detail) -> Option<(bool, u32, u32)> {
    match detail {
        // Overloaded gateways sort last. Otherwise prefer fewer outstanding requests, then fewer sessions.
        Detail::Gateway { open: true, overload, unanswered, sessions, .. } => {
            Some((overload.is_some(), *unanswered, *sessions))
        }
        _ => None,
    }
}

/// The least loaded gateway among those that have reported and have the requested kind of listener (TLS or
/// plain).
fn least_busy(configuration: &Configuration, board: &StatusBoard, has_tls: bool) -> Option<GatewayAddress> {
    let loads = configuration.nodes_of(Role::Gateway).filter_map(|node| {
        let load = load_of(&board.status(node.id)?.detail)?;
        Some(((load, node.id), GatewayAddress::of(configuration, node, has_tls)?))
    });
    loads.min_by_key(|(rank, _)| *rank).map(|(_, address)| address)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::status::Overload;
    use wire::{Incarnation, Outbound, Seq};

    fn load(
        open: bool,
        unanswered: u32,
        sessions: u32,
        overload: Option<Overload>,
    ) -> Option<(bool, u32, u32)> {
        load_of(&Detail::Gateway {
            incarnation: Incarnation(1),
            open,
            connections: sessions,
            sessions,
            in_flight: 0,
            in_flight_limit: 1_000,
            unanswered,
            halted: false,
            overload,
            shed: 0,
            outbound: Outbound(0),
            committed: Seq(0),
            void: 0,
        })
    }

    #[test]
    fn fewer_requests_come_before_fewer_sessions_and_a_gateway_that_refuses_orders_comes_last() {
        let best_first = [
            load(true, 0, 1, None),
            load(true, 0, 900, None),
            load(true, 1, 0, None),
            load(true, 0, 0, Some(Overload::Engine)),
        ];
        assert!(best_first.is_sorted() && best_first[0].is_some(), "{best_first:?}");
        assert_eq!(load(false, 0, 0, None), None, "it accepts no clients yet");
    }
}
