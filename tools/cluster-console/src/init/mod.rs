//! Generates a commented `cluster.toml` in one of the three topologies, either for this machine or for
//! dedicated hosts.

mod add_hosts;
pub mod callers;
mod certificates;
mod nodes;
pub mod ports;
pub mod prometheus;
mod remove_nodes;
pub mod secure;

pub use add_hosts::{AddHostsArgs, add_hosts};
pub use certificates::{AuthorityArgs, CertificatesArgs};
pub use remove_nodes::remove_nodes;

use anyhow::{Context, ensure};
use launcher::{DEVELOPMENT_SECTIONS, Shape, Transport};
use node::{Configuration, console_name};
use nodes::{PlannedNode, nodes_of_host, write_process};
use ports::PortChooser;
use rand::RngExt as _;
use secure::Secrets;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

/// The default data directory of a local cluster, relative to the configuration file.
pub const DATA_DIRECTORY: &str = "data";

/// The default data directory on dedicated hosts. The systemd unit and the container image make it writable.
const SERVICE_DATA_DIRECTORY: &str = "/var/lib/lockstep";

/// The number of nodes per role in the one-role-a-host topology.
const SINGLE_NODES: [(&str, usize); 5] =
    [("sequencer", 2), ("engine", 2), ("logger", 3), ("gateway", 2), ("supervisor", 3)];

/// The options of `init` that every application has.
#[derive(Clone, Debug, clap::Args)]
pub struct LayoutArgs {
    /// The topology of the cluster.
    #[arg(long, value_enum, default_value_t = Shape::Development)]
    pub shape: Shape,
    /// The names or addresses of the hosts, as in host-1,host-2,host-3: one for each process. By default all
    /// run on this machine. With this option, the cluster gets keys, passwords and certificates.
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', value_parser = parse_host)]
    pub hosts: Vec<String>,
    /// The transport between nodes. Most clouds and container networks need unicast:
    /// `lockstep check --network` finds out.
    #[arg(long, value_enum, default_value_t)]
    pub transport: Transport,
}

impl LayoutArgs {
    /// The value of `cluster.data`.
    #[must_use]
    pub fn data(&self) -> &'static str {
        if self.hosts.is_empty() { DATA_DIRECTORY } else { SERVICE_DATA_DIRECTORY }
    }
}

/// The parameters of a generated configuration.
#[derive(Clone, Copy, Debug)]
pub struct Layout<'a> {
    /// See [`cluster::Schema::name`].
    pub application: Option<&'a str>,
    /// Which nodes share a process.
    pub shape: Shape,
    /// One host per process. If empty, everything runs on this machine.
    pub hosts: &'a [String],
    /// How the streams are carried.
    pub transport: Transport,
    /// The value of `cluster.data`.
    pub data: &'a str,
    /// The secrets that the configuration names.
    pub secrets: Option<&'a Secrets>,
    /// The file with API keys, if there is a web node.
    pub web_keys: Option<&'a str>,
}

/// Writes a new file, and fails if it already exists.
pub fn create(path: &Path, text: &str) -> anyhow::Result<()> {
    let shown = path.display();
    let mut file = match File::create_new(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            anyhow::bail!("{shown} exists already: move it away, or name another file with --config")
        }
        created => created.with_context(|| format!("cannot create {shown}"))?,
    };
    let written = file.write_all(text.as_bytes()).and_then(|()| secure::share_with_directory_group(path));
    written.with_context(|| format!("cannot write {shown}"))
}

/// Parses a host name or IPv4 address from the command line.
pub fn parse_host(text: &str) -> Result<String, String> {
    let host = text.trim();
    let fits = |letter: u8| letter.is_ascii_alphanumeric() || b"-._".contains(&letter);
    let is_host = !host.is_empty() && host.bytes().all(fits);
    is_host
        .then(|| host.to_owned())
        .ok_or_else(|| "write a name or an IPv4 address, without a port".to_owned())
}

/// Formats a count with a pluralized noun, as in `1 process` and `3 processes`.
pub fn count(number: usize, one: &str) -> String {
    let plural = if one.ends_with('s') { "es" } else { "s" };
    format!("{number} {one}{}", if number == 1 { "" } else { plural })
}

/// The hint that `init` and `add-hosts` print in a container, where their usual `systemctl` commands would
/// not work. Returns `None` elsewhere. The container image sets `LOCKSTEP_IN_CONTAINER`.
#[must_use]
pub fn next_steps_in_container() -> Option<&'static str> {
    std::env::var_os("LOCKSTEP_IN_CONTAINER").map(|_| "docs/guides/containers.md says how to start the hosts")
}

/// The command that starts a process on its host.
#[must_use]
pub fn start_command(configuration: &Configuration, process: &str) -> String {
    match configuration.schema().name() {
        Some(_) => format!(
            "{} node --config {} --node {process}",
            crate::program_name(),
            configuration.path.display()
        ),
        None => format!("systemctl enable --now lockstep@{process}"),
    }
}

/// Prints the steps from a new configuration for dedicated hosts to a running cluster.
pub fn print_next_steps(
    configuration: &Configuration,
    hosts: &[String],
    out: &mut impl std::io::Write,
) -> anyhow::Result<()> {
    writeln!(out, "{}", prometheus::write(configuration, None)?)?;
    if let Some(next_steps) = next_steps_in_container() {
        return Ok(writeln!(out, "{next_steps}")?);
    }
    let (file, is_exchange) = (configuration.path.display(), configuration.schema().name().is_none());
    let place = if is_exchange { "/etc/lockstep on every host" } else { "every host" };
    writeln!(out, "copy {file} and the files for the hosts to {place}, and start there:")?;
    // A standalone web node is an extra process at the end of the list, and runs on the first host. So append the
    // first host again when pairing processes with hosts.
    for (process, host) in configuration.process_names().iter().zip(hosts.iter().chain(hosts.first())) {
        writeln!(out, "{host}: {}", start_command(configuration, process))?;
    }
    let found = "then found the cluster, once, on the host of a supervisor: lockstep found".to_owned();
    Ok(writeln!(out, "{}", console_name::apply(found))?)
}

/// The name of the TOML key that sets the address at which a gateway listens for clients.
const fn clients_key(application: Option<&str>, has_tls: bool) -> &'static str {
    match (application, has_tls) {
        (Some(_), false) => "clients",
        (Some(_), true) => "clients_tls",
        (None, false) => "fix",
        (None, true) => "fix_tls",
    }
}

/// Plans the cluster's nodes and assigns them to hosts.
fn nodes(cluster: Layout<'_>) -> anyhow::Result<Vec<PlannedNode<'_>>> {
    let Layout { shape, hosts, .. } = cluster;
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
    if cluster.web_keys.is_some() {
        let last_id = nodes.iter().map(|node| node.id).max().unwrap_or(0);
        nodes.push(PlannedNode { role: "web", number: 1, id: last_id + 1, host: host(0) });
    }
    Ok(nodes)
}

/// The section `[network]`, unless it would have only defaults.
fn network_section(cluster: Layout<'_>) -> String {
    let Layout { hosts, transport, .. } = cluster;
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
    keys.extend(cluster.secrets.and_then(|secrets| secrets.network_key.as_deref()));
    if keys.is_empty() { String::new() } else { format!("\n[network]\n{}\n", keys.join("\n")) }
}

/// Renders the contents of `cluster.toml`.
pub fn text(cluster: Layout<'_>, mut ports: PortChooser) -> anyhow::Result<String> {
    let Layout { shape, hosts, data, .. } = cluster;
    let nodes = nodes(cluster)?;
    let guarantee = match shape {
        Shape::Development => {
            "# A cluster for development: one process, in which each role has one node. When the process ends, the cluster stops;\n\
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
    // The name keeps a cluster from restoring another's backup, and from accepting its operators' signatures.
    let name =
        format!("{}-{:08x}", cluster.application.map_or("exchange", |_| "cluster"), rand::random::<u32>());
    let (tag, last_line) = match cluster.application {
        Some(application) => ("APP", format!("application = {}", toml::Value::from(application))),
        None => (
            "EXC",
            "compact_events = true    # the transfers of a batch share one event, and its number".to_owned(),
        ),
    };
    // Choose the multicast groups at random, to avoid colliding with other clusters on the same network.
    let mut random = rand::rng();
    let group: [u8; 2] = [random.random(), random.random_range(0..=30)];
    let group = |last: u8| format!("239.255.{}.{}", group[0], group[1] * 8 + last);
    writeln!(
        text,
        "[cluster]\nname = \"{name}\"    # logs of a cluster with another name are refused; fixed once there is a log\n\
         tag = \"{tag}\"          # three upper-case letters or digits: begins every MoldUDP64 session\n\
         data = \"{data}\"        # each node keeps its files in {data}/NAME\n\
         local_events = true    # an engine serves the nodes of its process, and multicasts events only on request\n\
         {last_line}"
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
    // Do not apply the development settings to a dedicated host, since more hosts may be added later.
    let is_for_development = shape == Shape::Development && hosts.is_empty();
    for (section, keys) in DEVELOPMENT_SECTIONS.iter().filter(|_| is_for_development) {
        write!(text, "\n{section}\n{keys}")?;
    }
    if is_for_development {
        writeln!(
            text,
            "\n[threads]\nprefault = false     # the engine takes memory as it needs it, which delays some orders"
        )?;
    } else {
        writeln!(
            text,
            "\n[log]\n# Each request waits for a disk sync on a majority of the loggers, and survives a power cut of all hosts."
        )?;
    }
    text.extend(cluster.secrets.map(|secrets| &*secrets.sections));
    let has_tls = cluster.secrets.is_some_and(|secrets| secrets.has_tls);
    if has_tls {
        text += &certificates::sections(cluster.web_keys.is_some());
    }
    let clients_key = clients_key(cluster.application, has_tls);
    for node in &nodes {
        node.write(&mut text, clients_key, cluster.web_keys.unwrap_or_default(), &mut ports)?;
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
    Ok(console_name::apply(text))
}
