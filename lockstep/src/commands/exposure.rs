//! Security warnings about a configuration, printed by `lockstep init` and `lockstep check`.

use cluster::OperatorPermission::{Market, Members, Money};
use node::Configuration;
use node::configuration::Operators;
use std::io::{self, Write};
use std::net::SocketAddr;

/// Prints one line for each security gap in the configuration.
pub(crate) fn print(configuration: &Configuration, out: &mut impl Write) -> io::Result<()> {
    let open = [to_the_network(configuration), to_operators(&configuration.operators)].concat();
    open.iter().try_for_each(|what| writeln!(out, "open: {what}"))?;
    if open.is_empty() { Ok(()) } else { writeln!(out, "docs/guides/security.md closes these") }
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
    let open = [
        (
            has_nodes && operators.entries.is_empty(),
            "everyone who reaches the nodes can deposit, bust and halt, since there is no [[operator]]",
        ),
        (
            has_nodes && network.key.is_none(),
            "everyone who reaches the nodes can read the whole log and act as a node, since there is no network.key",
        ),
        (
            (has_cleartext_fix || has_anonymous_tls) && fix.credentials.is_none(),
            "everyone who reaches a gateway can log on as any session, since there is no fix.credentials",
        ),
        (
            has_cleartext_fix,
            "orders and passwords cross the network unencrypted, since gateways have `fix` and not only `fix_tls`",
        ),
        (
            is_reached(&|node| node.listeners.api) && web.tls.is_none(),
            "API keys cross the network unencrypted, since there is no [web.tls]",
        ),
    ];
    open.into_iter().filter(|(is_open, _)| *is_open).map(|(_, what)| what.to_owned()).collect()
}

fn to_operators(Operators { entries, two }: &Operators) -> Vec<String> {
    let mut found = Vec::new();
    for (at, entry) in entries.iter().enumerate() {
        let twin = entries[..at].iter().find(|other| other.key == entry.key);
        found.extend(twin.map(|twin| {
            format!(
                "\"{}\" and \"{}\" have the same key, so they count as one operator",
                twin.name, entry.name
            )
        }));
    }
    for (permission, what) in [(Market, "bust and correct trades"), (Members, "create keys and sessions")] {
        let holders = || entries.iter().filter(|entry| entry.may.contains(&permission));
        if !two.contains(&Money) {
            found.extend(holders().find(|entry| !entry.may.contains(&Money)).map(|entry| {
                format!(
                    "\"{}\" may {what}, and so move money, since operators.two lacks \"money\"",
                    entry.name
                )
            }));
        } else if holders().count() > 0 && holders().filter(|entry| entry.may.contains(&Money)).count() < 2 {
            found.push(format!(
                "no one can {what} before two operators have both \"{permission}\" and \"money\""
            ));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::OperatorPermission;
    use node::configuration::OperatorEntry;

    #[test]
    fn a_shared_key_and_a_way_around_the_permission_for_money_are_named() {
        let entry = |name: &str, key, may: &[OperatorPermission]| OperatorEntry {
            name: wire::OperatorName::new(name.as_bytes()).unwrap(),
            key: [key; 32],
            may: may.to_vec(),
        };
        let entries =
            vec![entry("anna", 1, &[Market, Money]), entry("ben", 1, &[Money]), entry("cleo", 2, &[Members])];
        let one = to_operators(&Operators { entries: entries.clone(), two: Vec::new() });
        assert!(
            one.len() == 2 && one[0].contains("same key") && one[1].contains("\"cleo\" may create"),
            "{one:?}"
        );
        let two = to_operators(&Operators { entries, two: vec![Money] });
        assert!(two.len() == 3 && two[1].contains("no one can bust"), "{two:?}");
    }
}
