//! `lockstep init` writes a commented `cluster.toml` of one of the three shapes, for this machine or for hosts of its own.

use anyhow::{Context, ensure};
use launcher::{CORE_ROLES, DEVELOPMENT_SECTIONS, Shape, host_name, stdout};
use node::Configuration;
use rand::Rng as _;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

/// The default cluster. Its market is that of every new configuration.
const EXAMPLE: &str = include_str!("../../../cluster.toml");
/// Where its market begins.
const MARKET: &str = "[[currency]]";

/// How many nodes of each role have hosts of their own.
const SINGLE_NODES: [(&str, usize); 5] =
    [("sequencer", 2), ("engine", 2), ("logger", 3), ("gateway", 2), ("supervisor", 3)];

/// The first ports of a node's addresses, to which its id is added: nodes of one machine have different ones.
const ADDRESS_PORT: usize = 31_100;
const COMMANDS_PORT: usize = 31_200;
const METRICS_PORT: usize = 31_300;
/// Where the first gateway of a host listens for FIX.
const FIX_PORT: usize = 9_878;

/// The options of `lockstep init`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct InitArgs {
    /// The shape of the cluster.
    #[arg(long, value_enum, default_value_t = Shape::Development)]
    shape: Shape,
    /// The addresses of the hosts, as in 10.0.0.1,10.0.0.2,10.0.0.3: one for each process. By default all run on this machine.
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    hosts: Vec<Ipv4Addr>,
    /// The file to write. An existing one is not changed.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

/// Writes the configuration, and says how it is started.
pub(crate) fn init(args: &InitArgs) -> anyhow::Result<()> {
    let configuration = write(&args.config, args.shape, &args.hosts)?;
    let (mut out, file) = (stdout(), args.config.display());
    let nodes = configuration.nodes.len();
    let processes = configuration.process_names();
    writeln!(out, "wrote {file}: {nodes} nodes in {}", count(processes.len(), "process"))?;
    let option =
        if args.config == Path::new("cluster.toml") { String::new() } else { format!(" --config {file}") };
    if args.hosts.is_empty() {
        writeln!(out, "start them with: lockstep up{option}")?;
    } else {
        writeln!(out, "copy it to every host, and start there:")?;
        for (process, host) in processes.iter().zip(&args.hosts) {
            writeln!(out, "{host}: lockstep node{option} --node {process}")?;
        }
    }
    Ok(())
}

/// As in `1 process` and `3 processes`.
pub(crate) fn count(number: usize, one: &str) -> String {
    let plural = if one.ends_with('s') { "es" } else { "s" };
    format!("{number} {one}{}", if number == 1 { "" } else { plural })
}

/// Writes a configuration, unless the file exists.
pub(crate) fn write(path: &Path, shape: Shape, hosts: &[Ipv4Addr]) -> anyhow::Result<Configuration> {
    let text = text(shape, hosts)?;
    let configuration = Configuration::parse(path, &text)?;
    let shown = path.display();
    let mut file = match File::create_new(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            anyhow::bail!("{shown} exists already: move it away, or name another file with --config")
        }
        created => created.with_context(|| format!("cannot create {shown}"))?,
    };
    file.write_all(text.as_bytes()).with_context(|| format!("cannot write {shown}"))?;
    Ok(configuration)
}

/// A node of the new configuration.
struct PlannedNode {
    role: &'static str,
    /// From 1, among the nodes of the role.
    number: usize,
    id: usize,
    address: Ipv4Addr,
    /// The number of the gateways of the same address before this one.
    earlier_gateways: usize,
}

impl PlannedNode {
    fn name(&self) -> String {
        format!("{}-{}", self.role, self.number)
    }
}

/// The nodes of a shape, and the number of its processes.
fn nodes(shape: Shape, hosts: &[Ipv4Addr]) -> anyhow::Result<Vec<PlannedNode>> {
    // Role, number, id and process of each.
    let plan: Vec<(&'static str, usize, usize, usize)> = match shape.hosts() {
        0 => {
            let of_role =
                |(role, count): (&'static str, usize)| (1..=count).map(move |number| (role, number));
            let all = SINGLE_NODES.into_iter().flat_map(of_role).enumerate();
            all.map(|(at, (role, number))| (role, number, at + 1, at)).collect()
        }
        processes => {
            let of_host = |host: usize| {
                let roles = CORE_ROLES.into_iter().enumerate();
                roles.map(move |(at, role)| (role, host + 1, 10 * (host + 1) + at + 1, host))
            };
            (0..processes).flat_map(of_host).collect()
        }
    };
    let processes = plan.iter().map(|(.., process)| process + 1).max().unwrap_or(0);
    ensure!(
        hosts.is_empty() || hosts.len() == processes,
        "--hosts names {}: the shape {} has {}",
        count(hosts.len(), "address"),
        shape.name(),
        count(processes, "process")
    );
    let address = |process: usize| hosts.get(process).copied().unwrap_or(Ipv4Addr::LOCALHOST);
    let with_address = |&(role, number, id, process): &(&'static str, usize, usize, usize)| {
        let gateways = plan.iter().filter(|(other, ..)| *other == "gateway");
        let earlier =
            gateways.filter(|(_, other, _, at)| *other < number && address(*at) == address(process));
        PlannedNode { role, number, id, address: address(process), earlier_gateways: earlier.count() }
    };
    Ok(plan.iter().map(with_address).collect())
}

fn text(shape: Shape, hosts: &[Ipv4Addr]) -> anyhow::Result<String> {
    let nodes = nodes(shape, hosts)?;
    let guarantee = match shape {
        Shape::Development => {
            "# A cluster for development: one process, in which each role has one node. When the process ends, the exchange stops;\n\
             # what it had acknowledged is in its log, and is there again after a restart."
        }
        Shape::ThreeHosts => {
            "# A cluster of three processes, best on a host each. Any one of them may die: nothing acknowledged is lost, the others go on,\n\
             # and its clients log on at another gateway."
        }
        Shape::OneRoleAHost => {
            "# A cluster whose nodes have a process each. Any one of them may die: nothing acknowledged is lost, and the others go on."
        }
    };
    let mut text = format!("{guarantee}\n# docs/CONFIGURATION.md has every key.\n\n");
    // Other clusters of the same network have other groups.
    let mut random = rand::rng();
    let group: [u8; 2] = [random.random(), random.random_range(0..=30)];
    let group = |last: u8| format!("239.255.{}.{}", group[0], group[1] * 8 + last);
    writeln!(
        text,
        "[cluster]\nname = \"exchange\"    # logs of a cluster with another name are refused; fixed once there is a log\n\
         tag = \"EXC\"          # three upper-case letters or digits: begins every MoldUDP64 session\n\
         data = \"data\"        # each node keeps its files in data/NAME, beside this file"
    )?;
    if !hosts.is_empty() {
        writeln!(
            text,
            "\n[network]\nttl = 1               # routers between the hosts, plus 1\n\
             # key = \"cluster.key\" # authenticates the nodes: docs/SECURITY.md"
        )?;
    }
    writeln!(
        text,
        "\n[streams]            # multicast groups, chosen at random: nothing else in your network may use them"
    )?;
    for (last, stream) in (1..).zip(["sequenced", "status", "events", "acks", "control", "engines"]) {
        writeln!(text, "{stream} = \"{}:{}\"", group(last), 31_000 + u16::from(last))?;
    }
    for (section, keys) in DEVELOPMENT_SECTIONS.iter().filter(|_| shape == Shape::Development) {
        write!(text, "\n{section}\n{keys}")?;
    }
    for node in &nodes {
        let PlannedNode { role, id, address, .. } = node;
        writeln!(text, "\n[[node]]\nname = \"{}\"\nid = {id}\nrole = \"{role}\"", node.name())?;
        writeln!(text, "address = \"{address}:{}\"", ADDRESS_PORT + id)?;
        match *role {
            "sequencer" => writeln!(text, "commands = \"{address}:{}\"", COMMANDS_PORT + id)?,
            "engine" if node.number == 1 => {
                writeln!(text, "mode = \"hot\"         # exactly one engine; the others are warm")?;
            }
            "engine" => writeln!(text, "mode = \"warm\"")?,
            "gateway" => {
                let port = FIX_PORT + node.earlier_gateways;
                writeln!(text, "fix = \"{address}:{port}\" # where clients connect")?;
            }
            _ => {}
        }
        writeln!(text, "metrics = \"{address}:{}\"", METRICS_PORT + id)?;
    }
    for host in 1..=shape.hosts() {
        let names: Vec<_> = nodes.iter().filter(|node| node.number == host).map(PlannedNode::name).collect();
        if host == 1 {
            writeln!(
                text,
                "\n# Nodes that run in one process, here in one thread. With threads = [[..], [..]] each list has a thread of its own."
            )?;
        } else {
            writeln!(text)?;
        }
        writeln!(text, "[[process]]\nname = \"{}\"\nnodes = {names:?}", host_name(host))?;
    }
    let market = EXAMPLE.find(MARKET).context("the example has a market")?;
    writeln!(text, "\n{}", EXAMPLE[market..].trim_end())?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(shape: Shape, hosts: &[Ipv4Addr]) -> Configuration {
        Configuration::parse(Path::new("cluster.toml"), &text(shape, hosts).unwrap()).unwrap()
    }

    #[test]
    fn every_shape_is_a_valid_configuration_without_warnings() {
        for (shape, processes, nodes) in
            [(Shape::Development, 1, 5), (Shape::ThreeHosts, 3, 15), (Shape::OneRoleAHost, 12, 12)]
        {
            let configuration = parse(shape, &[]);
            assert_eq!(
                (configuration.process_names().len(), configuration.nodes.len()),
                (processes, nodes),
                "{shape:?}"
            );
            assert_eq!(configuration.process_warnings(), [""; 0], "{shape:?}");
            let first = configuration.nodes.iter().find_map(|node| node.fix).unwrap();
            assert_eq!(first.to_string(), "127.0.0.1:9878", "`lockstep load` and the manual use this port");
        }
    }

    #[test]
    fn hosts_of_their_own_get_their_addresses_and_reach_each_other() {
        let hosts = [1, 2, 3].map(|last| Ipv4Addr::new(10, 0, 0, last));
        let configuration = parse(Shape::ThreeHosts, &hosts);
        for (process, host) in configuration.processes.iter().zip(hosts) {
            for name in process.nodes() {
                assert_eq!(*configuration.node(name).unwrap().address.ip(), host);
            }
        }
        assert_eq!(configuration.network.ttl, 1);
        assert!(configuration.nodes.iter().filter_map(|node| node.fix).all(|fix| fix.port() == 9_878));
        let refusal = text(Shape::ThreeHosts, &hosts[..2]).unwrap_err().to_string();
        assert!(refusal.contains("2 addresses: the shape three-hosts has 3 processes"), "{refusal}");
    }

    #[test]
    fn an_existing_file_is_not_overwritten() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster.toml");
        std::fs::write(&path, "mine").unwrap();
        let refusal = write(&path, Shape::Development, &[]).unwrap_err().to_string();
        assert!(refusal.contains("exists already"), "{refusal}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "mine");
    }
}
