//! `lockstep check --network` is run on all hosts at once. They exchange unicast and multicast probes, and
//! each reports what arrived and which transport to choose. The probes use separate ports, so they do not
//! disturb a running cluster.

mod findings;

use anyhow::{Context, ensure};
use bus::{DatagramSocket, SocketOptions};
use findings::{Findings, MAX_HOSTS, Verdict, Way};
use node::{Clock, Configuration, NodeEntry};
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::time::Duration;
use wire::Nanos;

const INTERVAL: Duration = Duration::from_millis(100);
/// How long probes are sent after all hosts have answered, so that the others finish too.
const LINGER: Nanos = Nanos(2 * Nanos::SECOND.0);
/// The datagram sizes to probe in addition to `max_datagram`: those for Ethernet and common tunnels, and the
/// allowed minimum.
const LENGTHS: [usize; 5] = [1_472, 1_422, 1_372, 1_232, 512];
/// The maximum number of reads per socket between rounds of probes.
const MAX_READS: usize = 1_000;

/// Probes the network for at most `patience` and prints the result.
///
/// # Errors
/// A host did not respond, or the network does not support the configured transport or datagram size.
pub(super) fn check(configuration: &Configuration, patience: Nanos) -> anyhow::Result<()> {
    let mut hosts: Vec<&NodeEntry> = Vec::new();
    for node in &configuration.nodes {
        if hosts.iter().all(|known| known.address.ip() != node.address.ip()) {
            hosts.push(node);
        }
    }
    ensure!(hosts.len() <= MAX_HOSTS, "the network of at most {MAX_HOSTS} hosts can be checked");
    if let Some(reason) = configuration.unresolved_names(&hosts).into_iter().next() {
        anyhow::bail!(reason);
    }
    let seal = configuration.network.key.map_or(0, |_| seal::SEAL_LEN);
    let configured = configuration.network.max_datagram + seal;
    let lengths = LENGTHS.into_iter().filter(|length| *length < configured).chain([configured]);
    let lengths: Vec<_> = lengths.map(|length| length - seal).collect();
    let findings = probe(configuration, &hosts, &lengths, patience)?;

    let mut out = launcher::stdout();
    writeln!(out, "{}", findings.table())?;
    let (silent, port) = (findings.silent(), configuration.discovery_port());
    ensure!(
        silent.is_empty(),
        "nothing was exchanged with {}: run this command on all hosts at the same time with the same file, and let UDP port {port} \
         pass between them",
        silent.join(", ")
    );
    let Verdict { has_multicast, longest } = findings.verdict();
    let longest = longest + seal;
    let unicast = if configuration.network.carrier == bus::GroupTransport::Multicast {
        "unicast"
    } else {
        "aeron-unicast"
    };
    ensure!(
        has_multicast || !configuration.uses_multicast(),
        "multicast does not pass between all hosts: set network.transport = \"{unicast}\", or check network.ttl and the switches"
    );
    ensure!(
        longest >= configured,
        "datagrams of {configured} bytes do not pass between all hosts: set network.max_datagram = \"{longest}B\""
    );
    let advice = match (has_multicast, configuration.uses_multicast()) {
        (true, true) => "multicast works",
        (true, false) => "multicast works too, and would cost less with many hosts",
        (false, _) => "there is no multicast",
    };
    Ok(writeln!(out, "{advice}; {} suits this network", configuration.path.display())?)
}

fn probe(
    configuration: &Configuration,
    hosts: &[&NodeEntry],
    lengths: &[usize],
    patience: Nanos,
) -> anyhow::Result<Findings> {
    let is_local = |host: &Ipv4Addr| UdpSocket::bind((*host, 0)).is_ok();
    let own = hosts.iter().map(|node| *node.address.ip()).find(is_local).unwrap_or(Ipv4Addr::UNSPECIFIED);
    let mut options = SocketOptions { unicast: None, loopback: true, ..configuration.console_options(None) };
    options.interface = configuration.network.interface.unwrap_or(own);
    if !configuration.uses_multicast() {
        options.ttl = options.ttl.max(u32::from(hosts.len() > 1));
    }
    let port = configuration.discovery_port();
    let group = SocketAddrV4::new(*configuration.streams.status.ip(), port - 1);
    let mut socket =
        DatagramSocket::bind(SocketAddrV4::new(own, port), &options).context("cannot receive probes")?;
    // Failing to join the group is not an error. It just means that this host has no multicast.
    let mut member = DatagramSocket::join(group, &options).ok();

    let mut findings = Findings::new(hosts.iter().map(|node| configuration.host_of(node)).collect());
    let clock = Clock::start();
    let (mut until, mut have_answered) = (clock.now().saturating_add(patience), false);
    while clock.now() < until {
        let each = hosts
            .iter()
            .enumerate()
            .map(|(at, node)| (Some(at), SocketAddrV4::new(*node.address.ip(), port)));
        for (host, address) in each.chain([(None, group)]) {
            for length in lengths {
                // Ignore send errors: a probe that is too large for the interface simply counts as lost.
                let _ = socket.send_to(&findings.probe(host, *length), SocketAddr::V4(address));
            }
        }
        std::thread::park_timeout(INTERVAL);
        for (way, socket) in [(Way::Unicast, Some(&mut socket)), (Way::Multicast, member.as_mut())] {
            let Some(socket) = socket else { continue };
            for _ in 0..MAX_READS {
                if socket.recv(|_, bytes| findings.handle_probe(way, bytes))? == 0 {
                    break;
                }
            }
        }
        if !have_answered && findings.silent().is_empty() {
            (until, have_answered) = (clock.now().saturating_add(LINGER), true);
        }
    }
    Ok(findings)
}
