//! The configuration of a lab, in which every node is a host of its own: the same cluster with other addresses. `scripts/lab` gets it from
//! `lockstep lab-plan`.

use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalPlan, Transport};
use node::{Configuration, FoundingOrder};
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use toml::{Table, Value};

/// The network of every lab. Labs are isolated from each other and from the machine's own network, so all can have the same one.
const NETWORK: [u8; 3] = [10, 77, 0];
/// The last octet of the host for clients and the console. Nodes have lower ones.
const CLIENT_OCTET: u8 = 254;
/// The address of that host.
pub const CLIENT_ADDRESS: Ipv4Addr = Ipv4Addr::new(NETWORK[0], NETWORK[1], NETWORK[2], CLIENT_OCTET);
/// The name of that host.
pub const CLIENT_NAME: &str = "client";
/// The host that all links lead to.
const SWITCH_NAME: &str = "switch";
/// The name by which `scripts/lab` means all nodes.
const ALL_NODES_NAME: &str = "every";

/// One host of a lab.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// The node's name, or [`CLIENT_NAME`].
    pub name: String,
    /// The node's role, which is also the name of its binary; [`CLIENT_NAME`] for the client.
    pub role: String,
    /// Its address.
    pub address: Ipv4Addr,
}

fn address(last: u8) -> Ipv4Addr {
    let [a, b, c] = NETWORK;
    Ipv4Addr::new(a, b, c, last)
}

pub(super) fn section<'a>(file: &'a mut Table, name: &str) -> anyhow::Result<&'a mut Table> {
    let section = file.entry(name).or_insert_with(|| Value::Table(Table::new()));
    section.as_table_mut().with_context(|| format!("{name} is not a section"))
}

/// Gives each `[[node]]` of a configuration the address of a host of its own, and keeps its ports. Every value of a node that is
/// `address:port` counts as one of its own addresses, unless it is a multicast group. Multicast uses the interface of that address, so the
/// same text serves every host. The data directory lies beside the configuration.
///
/// Gives the new text and the hosts, in the order of the file, the client's last.
pub fn for_lab(text: &str) -> anyhow::Result<(String, Vec<Host>)> {
    let mut file: Table = text.parse().context("the configuration is not valid TOML")?;
    let mut hosts = Vec::new();
    let nodes = file.get_mut("node").and_then(Value::as_array_mut).context("there is no [[node]]")?;
    for (at, node) in nodes.iter_mut().enumerate() {
        let last = u8::try_from(at + 1).ok().filter(|last| *last < CLIENT_OCTET);
        let host = address(last.with_context(|| format!("a lab has room for {} nodes", CLIENT_OCTET - 1))?);
        let node = node.as_table_mut().context("[[node]] is not a table")?;
        for value in node.iter_mut().map(|(_, value)| value) {
            let address = value.as_str().and_then(|text| text.parse::<SocketAddrV4>().ok());
            // Groups, such as a publisher's, stay the same.
            if let Some(own) = address.filter(|address| !address.ip().is_multicast()) {
                *value = Value::String(SocketAddrV4::new(host, own.port()).to_string());
            }
        }
        let field = |key: &str| {
            let value = node.get(key).and_then(Value::as_str).map(str::to_owned);
            value.with_context(|| format!("node {} has no {key}", at + 1))
        };
        let (name, role) = (field("name")?, field("role")?);
        let reserved = [CLIENT_NAME, SWITCH_NAME, ALL_NODES_NAME].contains(&name.as_str());
        anyhow::ensure!(!reserved, "a lab calls something else \"{name}\": rename the node");
        hosts.push(Host { name, role, address: host });
    }
    hosts.push(Host {
        name: CLIENT_NAME.to_owned(),
        role: CLIENT_NAME.to_owned(),
        address: address(CLIENT_OCTET),
    });
    // Nodes with hosts of their own share no process.
    file.remove("process");
    section(&mut file, "cluster")?.insert("data".to_owned(), "data".into());
    // There is one switch and no router: a time to live of one hop reaches every host.
    let network = section(&mut file, "network")?;
    network.insert("ttl".to_owned(), 1.into());
    // Without one, each node uses the interface of its own address.
    network.remove("interface");
    if network.get("transport").and_then(Value::as_str).is_some_and(|name| name.starts_with("aeron")) {
        // Each host has a driver of its own, and starts its node in that driver's directory.
        section(network, "aeron")?.insert("directory".to_owned(), "/proc/self/cwd".into());
    }
    Ok((toml::to_string(&file).context("the configuration cannot be written")?, hosts))
}

/// What the lab's cluster consists of.
#[derive(Clone, Debug, clap::Args)]
pub struct LabPlanArgs {
    /// Where cluster.toml is written.
    #[arg(long, value_name = "DIRECTORY")]
    directory: PathBuf,
    /// Use the cluster of this file instead of a new one. Only its addresses and secrets change.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["loggers", "gateways", "sequencers", "supervisors", "engines", "sessions", "transport"])]
    config: Option<PathBuf>,
    /// Loggers.
    #[arg(long, default_value_t = 3)]
    loggers: usize,
    /// Gateways.
    #[arg(long, default_value_t = 1)]
    gateways: usize,
    /// Sequencers.
    #[arg(long, default_value_t = 2)]
    sequencers: usize,
    /// Supervisors.
    #[arg(long, default_value_t = 3)]
    supervisors: usize,
    /// Engines; the first is hot.
    #[arg(long, default_value_t = 2)]
    engines: usize,
    /// FIX sessions.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// The transport between nodes.
    #[arg(long, value_enum, default_value_t)]
    transport: Transport,
}

/// Writes the configuration and its secrets, founds the cluster, and prints the hosts: name, role and address, separated by tabs, a line each.
pub fn run(args: &LabPlanArgs) -> anyhow::Result<()> {
    let text = match &args.config {
        Some(path) => {
            let text =
                std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
            // Errors name this file and its lines, not those of the new text. A real cluster's key need not be here.
            Configuration::parse(path, &text.replace("\nkey = \"cluster.key\"", "\n"))?;
            text
        }
        None => LocalPlan {
            loggers: args.loggers,
            gateways: args.gateways,
            sequencers: args.sequencers,
            supervisors: args.supervisors,
            engines: args.engines,
            sessions: args.sessions,
            transport: args.transport,
            ..LocalPlan::default()
        }
        .text()?,
    };
    let (text, hosts) = for_lab(&text)?;
    let path = args.directory.join("cluster.toml");
    let mut file: Table = text.parse()?;
    super::lab_secrets::write(&mut file, &args.directory)?;
    std::fs::write(&path, toml::to_string(&file)?)
        .with_context(|| format!("cannot write {}", path.display()))?;
    FoundingOrder::of(&Configuration::load(&path)?).give()?;
    let mut out = launcher::stdout();
    for host in hosts {
        writeln!(out, "{}\t{}\t{}", host.name, host.role, host.address)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;

    const EXAMPLE: &str = include_str!("../../../../deploy/examples/one-machine.toml");

    #[test]
    fn every_node_gets_an_address_of_its_own_and_keeps_its_ports() {
        let parse = |text| Configuration::parse(Path::new("cluster.toml"), text).unwrap();
        let before = parse(EXAMPLE);
        let (text, hosts) = for_lab(EXAMPLE).unwrap();
        let after = parse(&text);
        assert_eq!(hosts.len(), before.nodes.len() + 1);
        let distinct: BTreeSet<_> = hosts.iter().map(|host| host.address).collect();
        assert_eq!(distinct.len(), hosts.len());
        for ((old, new), host) in before.nodes.iter().zip(&after.nodes).zip(&hosts) {
            assert_eq!((&new.name, new.role.name()), (&host.name, host.role.as_str()));
            let moved = |address: Option<SocketAddrV4>| {
                address.map(|address| SocketAddrV4::new(host.address, address.port()))
            };
            assert_eq!(Some(new.address), moved(Some(old.address)));
            assert_eq!((new.commands, new.fix), (moved(old.commands), moved(old.fix)));
        }
        for (node, host) in after.nodes.iter().zip(&hosts) {
            assert_eq!(after.interface_of(node), host.address);
        }
        assert_eq!(after.network.ttl, 1);
        assert_eq!(after.streams.sequenced, before.streams.sequenced);
        assert_eq!(after.venue().sessions.len(), before.venue().sessions.len());
    }

    #[test]
    fn a_publisher_keeps_its_groups() {
        let text = LocalPlan { publishers: 1, ..LocalPlan::default() }.text().unwrap();
        let groups = |text: &str| -> Vec<String> {
            let lines = text.lines().filter(|line| line.starts_with("feed =") || line.starts_with("depth"));
            lines.map(str::to_owned).collect()
        };
        let (moved, _) = for_lab(&text).unwrap();
        assert_eq!((groups(&moved).len(), groups(&moved)), (2, groups(&text)));
        assert!(Configuration::parse(Path::new("cluster.toml"), &moved).is_ok());
    }

    #[test]
    fn a_node_with_the_name_of_a_host_of_the_lab_itself_is_refused() {
        let text = EXAMPLE.replace("\"gateway-1\"", "\"client\"");
        let refusal = for_lab(&text).unwrap_err().to_string();
        assert!(refusal.contains("\"client\""), "{refusal}");
    }
}
