//! `lockstep init` writes a commented `cluster.toml` of one of the three shapes, for this machine or for hosts of its own.

pub(crate) mod add_hosts;
mod nodes;
mod ports;
mod prometheus;
pub(crate) mod remove_nodes;
mod secure;

use anyhow::{Context, ensure};
use launcher::{ApiKey, DEVELOPMENT_SECTIONS, Shape, Transport, stdout};
use node::Configuration;
use nodes::{PlannedNode, nodes_of_host, write_process};
use ports::PortChooser;
use rand::Rng as _;
use secure::Secrets;
use std::fmt::Write as _;
use std::fs::{File, Permissions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The name of the API key that is made here. `lockstep up` prints the token of no other key.
pub(crate) const KEY_NAME: &str = "first-steps";
/// The session of that key, in `web_customer.toml` and `wallet.toml`.
const KEY_COMP_ID: &str = "WEB1";
/// The session with which the web node serves the API keys of the log, in `web_node.toml`.
const NODE_COMP_ID: &str = "NODE1";
/// Where the nodes keep their files, beside the configuration.
pub(crate) const DATA_DIRECTORY: &str = "data";
/// The same on hosts of their own: where the systemd unit and the image let them write.
const SERVICE_DATA_DIRECTORY: &str = "/var/lib/lockstep";

/// How many nodes of each role have hosts of their own.
const SINGLE_NODES: [(&str, usize); 5] =
    [("sequencer", 2), ("engine", 2), ("logger", 3), ("gateway", 2), ("supervisor", 3)];

/// The options of `lockstep init`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct InitArgs {
    /// The topology of the cluster.
    #[arg(long, value_enum, default_value_t = Shape::Development)]
    shape: Shape,
    /// The names or addresses of the hosts, as in host-1,host-2,host-3: one for each process. By default all run on this machine.
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', value_parser = parse_host)]
    hosts: Vec<String>,
    /// What carries the groups. Most clouds and container networks need unicast: `lockstep check --network` finds out.
    #[arg(long, value_enum, default_value_t)]
    transport: Transport,
    /// Write a ledger without instruments: accounts and transfers over HTTP and FIX.
    #[arg(long)]
    wallet: bool,
    /// Also write a cluster key, a first operator and passwords, and give the cluster a name of its own.
    #[arg(long)]
    secure: bool,
    /// The name of that operator.
    #[arg(long, value_name = "NAME", default_value = "admin", value_parser = super::operator::name, requires = "secure")]
    operator: wire::OperatorName,
    /// The file to write. An existing one is not changed.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

fn parse_host(text: &str) -> Result<String, String> {
    let host = text.trim();
    let fits = |letter: u8| letter.is_ascii_alphanumeric() || b"-._".contains(&letter);
    let is_host = !host.is_empty() && host.bytes().all(fits);
    is_host
        .then(|| host.to_owned())
        .ok_or_else(|| "write a name or an IPv4 address, without a port".to_owned())
}

/// What a new configuration describes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewCluster<'a> {
    pub(crate) shape: Shape,
    /// One for each process; none for this machine.
    pub(crate) hosts: &'a [String],
    pub(crate) transport: Transport,
    /// A ledger without instruments.
    pub(crate) is_wallet: bool,
    /// The directory of the nodes' files.
    pub(crate) data: &'a str,
    pub(crate) secrets: Option<&'a Secrets>,
}

impl NewCluster<'_> {
    /// An exchange for development on this machine.
    pub(crate) const DEVELOPMENT: Self = Self {
        shape: Shape::Development,
        hosts: &[],
        transport: Transport::Multicast,
        is_wallet: false,
        data: DATA_DIRECTORY,
        secrets: None,
    };

    fn has_web_node(&self) -> bool {
        self.shape == Shape::Development || self.is_wallet
    }
}

/// Writes the configuration, and says how it is started.
pub(crate) fn init(args: &InitArgs) -> anyhow::Result<()> {
    let InitArgs { shape, transport, wallet: is_wallet, .. } = *args;
    let data = if args.hosts.is_empty() { DATA_DIRECTORY } else { SERVICE_DATA_DIRECTORY };
    let secrets = args.secure.then(|| Secrets::begin(&args.config, args.operator)).transpose()?;
    let cluster =
        NewCluster { shape, hosts: &args.hosts, transport, is_wallet, data, secrets: secrets.as_ref() };
    let configuration =
        write(&args.config, cluster).inspect_err(|_| secrets.iter().for_each(Secrets::discard))?;
    let (mut out, file) = (stdout(), args.config.display());
    let nodes = configuration.nodes.len();
    let processes = configuration.process_names();
    writeln!(out, "wrote {file}: {nodes} nodes in {}", count(processes.len(), "process"))?;
    for node in &configuration.nodes {
        if let Some(keys) = &node.keys {
            writeln!(out, "wrote {}: an API key, for the host of {} only", keys.display(), node.name)?;
        }
    }
    secrets.map(|secrets| secrets.finish(&configuration, &mut out)).transpose()?;
    super::exposure::print(&configuration, &mut out)?;
    let option =
        if args.config == Path::new("cluster.toml") { String::new() } else { format!(" --config {file}") };
    if args.hosts.is_empty() {
        writeln!(out, "start them with: lockstep up{option}")?;
    } else {
        writeln!(out, "{}", prometheus::write(&configuration, None)?)?;
        writeln!(out, "copy {file} to /etc/lockstep/cluster.toml on every host, and start there:")?;
        // A web node with a process of its own is the last one, on the first host.
        for (process, host) in processes.iter().zip(args.hosts.iter().chain(args.hosts.first())) {
            writeln!(out, "{host}: systemctl enable --now lockstep@{process}")?;
        }
    }
    Ok(())
}

/// As in `1 process` and `3 processes`.
pub(crate) fn count(number: usize, one: &str) -> String {
    let plural = if one.ends_with('s') { "es" } else { "s" };
    format!("{number} {one}{}", if number == 1 { "" } else { plural })
}

/// Writes a configuration and the API key of its web node, unless one of the files exists.
pub(crate) fn write(path: &Path, cluster: NewCluster<'_>) -> anyhow::Result<Configuration> {
    let keys = path.with_extension("api-keys");
    let keys_name = keys.file_name().and_then(|name| name.to_str());
    let keys_name = keys_name.with_context(|| format!("{} is no name of a file in UTF-8", path.display()))?;
    let ports = if cluster.hosts.is_empty() { PortChooser::free_here() } else { PortChooser::usual() };
    let text = text(cluster, keys_name, ports)?;
    let configuration = Configuration::parse(path, &text)?;
    let shown = path.display();
    ensure!(
        !cluster.has_web_node() || path.exists() || keys.symlink_metadata().is_err(),
        "{} exists already, and would be overwritten with a new API key: move it away",
        keys.display()
    );
    let mut file = match File::create_new(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            anyhow::bail!("{shown} exists already: move it away, or name another file with --config")
        }
        created => created.with_context(|| format!("cannot create {shown}"))?,
    };
    file.write_all(text.as_bytes()).with_context(|| format!("cannot write {shown}"))?;
    if cluster.has_web_node() {
        let key = |comp_id: &str| ApiKey {
            comp_id: comp_id.to_owned(),
            token: format!("{:032x}", rand::rng().random::<u128>()),
        };
        key(KEY_COMP_ID).write(KEY_NAME, Some(&key(NODE_COMP_ID)), &keys)?;
        share_with_directory_group(&keys).with_context(|| format!("cannot write {}", keys.display()))?;
    }
    Ok(configuration)
}

/// Lets the group read a secret, if its directory gives all files that group: root writes into `/etc/lockstep`, and the service reads.
fn share_with_directory_group(file: &Path) -> std::io::Result<()> {
    const SET_GROUP_ID: u32 = 0o2000;
    let directory = std::path::absolute(file)?.with_file_name(".");
    if directory.metadata()?.permissions().mode() & SET_GROUP_ID != 0 {
        std::fs::set_permissions(file, Permissions::from_mode(0o640))?;
    }
    Ok(())
}

/// The nodes of a cluster.
fn nodes(cluster: NewCluster<'_>) -> anyhow::Result<Vec<PlannedNode<'_>>> {
    let NewCluster { shape, hosts, .. } = cluster;
    let host = |process: usize| hosts.get(process).map_or("127.0.0.1", String::as_str);
    let mut nodes: Vec<_> = match shape.hosts() {
        0 => {
            let of_role =
                |(role, count): (&'static str, usize)| (1..=count).map(move |number| (role, number));
            let all = SINGLE_NODES.into_iter().flat_map(of_role).enumerate();
            all.map(|(at, (role, number))| PlannedNode { role, number, id: at + 1, host: host(at) }).collect()
        }
        processes => (1..=processes).flat_map(|number| nodes_of_host(number, host(number - 1))).collect(),
    };
    let processes = if shape.hosts() == 0 { nodes.len() } else { shape.hosts() };
    ensure!(
        hosts.is_empty() || hosts.len() == processes,
        "--hosts names {}: the topology {} has {}",
        count(hosts.len(), "host"),
        shape.name(),
        count(processes, "process")
    );
    if cluster.has_web_node() {
        let last_id = nodes.iter().map(|node| node.id).max().unwrap_or(0);
        nodes.push(PlannedNode { role: "web", number: 1, id: last_id + 1, host: host(0) });
    }
    Ok(nodes)
}

/// The section `[network]`, unless it would have only defaults.
fn network_section(cluster: NewCluster<'_>) -> String {
    let NewCluster { hosts, transport, .. } = cluster;
    let mut keys = Vec::new();
    let chosen = format!("transport = \"{}\" # docs/reference/network.md", transport.name());
    if transport != Transport::Multicast {
        keys.push(&*chosen);
    }
    if !hosts.is_empty() {
        keys.push(if transport.uses_multicast() {
            "ttl = 1               # routers between the hosts, plus 1"
        } else {
            "max_datagram = \"1372B\" # fits the tunnels of cloud and container networks; 1472B on plain Ethernet"
        });
        keys.push("# listen = \"0.0.0.0\"  # if a host's address is translated, or changes");
    }
    let without = (!hosts.is_empty())
        .then_some("# key = \"cluster.key\" # authenticates the nodes: docs/guides/security.md");
    keys.extend(cluster.secrets.map(|secrets| &*secrets.network_key).or(without));
    if keys.is_empty() { String::new() } else { format!("\n[network]\n{}\n", keys.join("\n")) }
}

fn text(cluster: NewCluster<'_>, keys_file: &str, mut ports: PortChooser) -> anyhow::Result<String> {
    let NewCluster { shape, hosts, data, .. } = cluster;
    let nodes = nodes(cluster)?;
    let guarantee = match shape {
        Shape::Development => {
            "# A cluster for development: one process, in which each role has one node. When the process ends, the exchange stops;\n\
             # what it had acknowledged is in its log, and is there again after a restart."
        }
        Shape::ThreeHosts => {
            "# A cluster of three processes, best on a host each. Any one of them may die: nothing acknowledged is lost, the others continue,\n\
             # and its clients log on at another gateway."
        }
        Shape::OneRoleAHost => {
            "# A cluster whose nodes have a process each. Any one of them may die: nothing acknowledged is lost, and the others continue."
        }
    };
    let mut text = format!("{guarantee}\n# docs/reference/configuration.md has every key.\n\n");
    let name = cluster.secrets.map_or("exchange", |secrets| &secrets.name);
    // Other clusters of the same network have other groups.
    let mut random = rand::rng();
    let group: [u8; 2] = [random.random(), random.random_range(0..=30)];
    let group = |last: u8| format!("239.255.{}.{}", group[0], group[1] * 8 + last);
    writeln!(
        text,
        "[cluster]\nname = \"{name}\"    # logs of a cluster with another name are refused; fixed once there is a log\n\
         tag = \"EXC\"          # three upper-case letters or digits: begins every MoldUDP64 session\n\
         data = \"{data}\"        # each node keeps its files in {data}/NAME\n\
         compact_events = true    # the transfers of a batch share one event, and its number"
    )?;
    text += &network_section(cluster);
    let groups = if cluster.transport.uses_multicast() {
        "multicast groups, chosen at random: nothing else in your network may use them"
    } else {
        "the groups: without multicast their addresses are only names"
    };
    writeln!(text, "\n[streams]            # {groups}")?;
    for (last, stream) in (1..).zip(["sequenced", "status", "events", "acks", "control", "engines"]) {
        writeln!(text, "{stream} = \"{}:{}\"", group(last), 31_000 + u16::from(last))?;
    }
    // A host of its own may get others beside it.
    let is_for_development = shape == Shape::Development && hosts.is_empty();
    for (section, keys) in DEVELOPMENT_SECTIONS.iter().filter(|_| is_for_development) {
        write!(text, "\n{section}\n{keys}")?;
        if *section == "[log]" {
            writeln!(
                text,
                "durability = \"synced\" # survives a crash of the machine; \"written\" is faster, and then needs `lockstep recover`"
            )?;
        }
    }
    if !is_for_development {
        writeln!(
            text,
            "\n[log]\n# \"synced\": each order waits for a disk sync on a majority of the loggers, and survives a power cut of all hosts.\n\
             # \"written\" is faster by that sync, but unclean reboots of a majority stop trading until an operator accepts a possible loss.\n\
             durability = \"synced\""
        )?;
    }
    text.extend(cluster.secrets.map(|secrets| &*secrets.sections));
    for node in &nodes {
        node.write(&mut text, keys_file, &mut ports)?;
    }
    for host in 1..=shape.hosts() {
        if host == 1 {
            writeln!(
                text,
                "\n# Nodes that run in one process, here in one thread. With threads = [[..], [..]] each list has a thread of its own."
            )?;
        } else {
            writeln!(text)?;
        }
        write_process(&mut text, host, &nodes)?;
    }
    let market: &[&str] = match (cluster.is_wallet, cluster.has_web_node()) {
        (true, _) => &[include_str!("wallet.toml"), include_str!("web_node.toml")],
        (false, true) => {
            &[include_str!("exchange.toml"), include_str!("web_customer.toml"), include_str!("web_node.toml")]
        }
        (false, false) => &[include_str!("exchange.toml")],
    };
    write!(text, "\n{}", market.join("\n"))?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    fn parse_cluster(cluster: NewCluster<'_>) -> anyhow::Result<Configuration> {
        Ok(Configuration::parse(Path::new("cluster.toml"), &text(cluster, "keys", PortChooser::usual())?)?)
    }

    fn parse(shape: Shape, hosts: &[String]) -> Configuration {
        parse_cluster(NewCluster { shape, hosts, ..NewCluster::DEVELOPMENT }).unwrap()
    }

    #[test]
    fn a_wallet_of_every_shape_has_a_web_node_and_no_instrument() {
        for shape in [Shape::Development, Shape::ThreeHosts, Shape::OneRoleAHost] {
            let wallet =
                parse_cluster(NewCluster { shape, is_wallet: true, ..NewCluster::DEVELOPMENT }).unwrap();
            assert!(
                wallet.instruments.is_empty() && wallet.node("web-1").unwrap().api.is_some(),
                "{shape:?}"
            );
            assert_eq!(wallet.process_warnings(), [""; 0], "{shape:?}");
        }
    }

    #[test]
    fn a_port_that_another_program_has_is_skipped() {
        let port = launcher::Ports::default().both().unwrap();
        let _other = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        assert!(PortChooser::free_here().choose("127.0.0.1", port) > port);
    }

    #[test]
    fn every_shape_is_a_valid_configuration_without_warnings() {
        for (shape, processes, nodes) in
            [(Shape::Development, 1, 6), (Shape::ThreeHosts, 3, 15), (Shape::OneRoleAHost, 12, 12)]
        {
            let configuration = parse(shape, &[]);
            assert_eq!(
                (configuration.process_names().len(), configuration.nodes.len()),
                (processes, nodes),
                "{shape:?}"
            );
            assert_eq!(configuration.process_warnings(), [""; 0], "{shape:?}");
            assert_eq!(configuration.log.durability, node::configuration::Durability::Synced);
            assert_eq!(configuration.event_loggers().count(), processes.min(2), "{shape:?}");
            let first = configuration.nodes.iter().find_map(|node| node.fix).unwrap();
            assert_eq!(first.to_string(), "127.0.0.1:9878", "`lockstep load` and the manual use this port");
        }
    }

    #[test]
    fn hosts_of_their_own_get_their_addresses_and_reach_each_other() {
        let hosts = [1, 2, 3].map(|last| format!("10.0.0.{last}"));
        let configuration = parse(Shape::ThreeHosts, &hosts);
        for (process, host) in configuration.processes.iter().zip(&hosts) {
            for name in process.nodes() {
                assert_eq!(&configuration.host_of(configuration.node(name).unwrap()), host);
            }
        }
        assert_eq!(configuration.network.ttl, 1);
        assert!(configuration.nodes.iter().filter_map(|node| node.fix).all(|fix| fix.port() == 9_878));
        let too_few = NewCluster { shape: Shape::ThreeHosts, hosts: &hosts[..2], ..NewCluster::DEVELOPMENT };
        let refusal = parse_cluster(too_few).unwrap_err().to_string();
        assert!(refusal.contains("2 hosts: the topology three-hosts has 3 processes"), "{refusal}");
    }

    #[test]
    fn an_existing_file_is_not_overwritten() {
        for name in ["cluster.toml", "cluster.api-keys"] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join(name);
            std::fs::write(&path, "mine").unwrap();
            let refusal = write(&directory.path().join("cluster.toml"), NewCluster::DEVELOPMENT)
                .unwrap_err()
                .to_string();
            assert!(refusal.contains(&format!("{name} exists already")), "{refusal}");
            assert_eq!(std::fs::read_to_string(&path).unwrap(), "mine");
            assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1, "nothing else is written");
        }
    }
}
