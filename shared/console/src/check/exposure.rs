//! Finds the security gaps in a configuration, such as unauthenticated or unencrypted listeners. `lockstep
//! init` and `lockstep check` print them.

use node::Configuration;
use std::io::{self, Write};
use std::net::SocketAddr;

/// Prints one line for each security gap in the configuration. `others` are those that the application has
/// found itself.
pub fn print_exposure(
    configuration: &Configuration,
    others: Vec<String>,
    out: &mut impl Write,
) -> io::Result<()> {
    let open = [to_the_network(configuration), others].concat();
    let guide = match configuration.schema().name() {
        Some(_) => "docs/reference/services.md",
        None => "docs/guides/security.md",
    };
    open.iter().try_for_each(|what| writeln!(out, "open: {what}"))?;
    if open.is_empty() { Ok(()) } else { writeln!(out, "{guide} closes these") }
}

fn to_the_network(configuration: &Configuration) -> Vec<String> {
    let Configuration { nodes, fix, web, network, operators, .. } = configuration;
    let is_reached = |address_of: &dyn Fn(&node::NodeEntry) -> Option<SocketAddr>| {
        let mut all =
            nodes.iter().filter_map(|node| Some(configuration.listen_address(node, address_of(node)?)));
        all.any(|address| !address.ip().is_loopback())
    };
    let has_nodes = is_reached(&|node| Some(node.address.into()));
    let has_cleartext_fix = is_reached(&|node| node.listeners.fix);
    let has_anonymous_tls = is_reached(&|node| node.listeners.fix_tls)
        && fix.tls.as_ref().is_some_and(|tls| !tls.client_required);
    let is_service = configuration.schema().name().is_some();
    let words = |exchange: &'static str, service: &'static str| if is_service { service } else { exchange };
    // Clients must log on if passwords are configured. A custom service (unlike the exchange) also requires a
    // logon on all of its listeners if a CA for client certificates is configured.
    let requires_logon = fix.credentials.is_some()
        || (is_service && fix.tls.as_ref().is_some_and(|tls| tls.client_ca.is_some()));
    let open = [
        (
            has_nodes && operators.entries.is_empty(),
            words(
                "everyone who reaches the nodes can deposit, bust and halt, since there is no [[operator]]",
                "everyone who reaches the nodes can drain and remove them, since there is no [[operator]]",
            ),
        ),
        (
            has_nodes && network.key.is_none(),
            "everyone who reaches the nodes can read the whole log and act as a node, since there is no network.key",
        ),
        (
            (has_cleartext_fix || has_anonymous_tls) && !requires_logon,
            words(
                "everyone who reaches a gateway can log on as any session, since there is no fix.credentials",
                "everyone who reaches a gateway can send any request, since there is no fix.credentials",
            ),
        ),
        (
            has_cleartext_fix,
            words(
                "orders and passwords cross the network unencrypted, since gateways have `fix` and not only `fix_tls`",
                "requests and passwords cross the network unencrypted, since gateways have `clients` and not only `clients_tls`",
            ),
        ),
        (
            is_reached(&|node| node.listeners.api) && web.tls.is_none(),
            "API keys cross the network unencrypted, since there is no [web.tls]",
        ),
    ];
    open.into_iter().filter(|(is_open, _)| *is_open).map(|(_, what)| what.to_owned()).collect()
}
