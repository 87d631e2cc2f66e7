//! `lockstep init` writes a commented `cluster.toml` in one of the three topologies, either for this machine
//! or for dedicated hosts.

mod passwords;

use anyhow::{Context, ensure};
use cluster_console::init::secure::{Secrets, SecureArgs, share_with_directory_group};
use cluster_console::init::{DATA_DIRECTORY, Layout, LayoutArgs, count, create, ports, print_next_steps};
use exchange_config::ExchangeConfiguration as _;
use launcher::{ApiKey, Shape, Transport, stdout};
use node::Configuration;
use ports::PortChooser;
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// The name of the API key that `init` generates. It is the only key whose token `lockstep up` may print.
pub(crate) const KEY_NAME: &str = "first-steps";
/// The CompID of the generated API key's session, as defined in `web_customer.toml` and `wallet.toml`.
const KEY_COMP_ID: &str = "WEB1";
/// The CompID of the trusted session through which the web node serves the API keys stored in the log. It is
/// defined in `web_node.toml`.
const NODE_COMP_ID: &str = "NODE1";

/// The options of `lockstep init`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct InitArgs {
    #[command(flatten)]
    layout: LayoutArgs,
    /// Write a ledger without instruments: accounts and transfers over HTTP and FIX.
    #[arg(long)]
    wallet: bool,
    /// With --hosts, also write the example market, whose members have money that stays in the log for good. A
    /// cluster on this machine always gets it.
    #[arg(long)]
    example: bool,
    #[command(flatten)]
    secure: SecureArgs,
    /// The file to write. An existing one is not changed.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

/// The parameters of a generated configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewCluster<'a> {
    pub(crate) shape: Shape,
    /// One host per process. If empty, everything runs on this machine.
    pub(crate) hosts: &'a [String],
    pub(crate) transport: Transport,
    /// Whether to configure only a ledger, without instruments.
    pub(crate) is_wallet: bool,
    /// Whether to write example members with money, and an API key for one of them.
    pub(crate) has_example: bool,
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
        has_example: true,
        data: DATA_DIRECTORY,
        secrets: None,
    };

    fn has_web_node(&self) -> bool {
        self.shape == Shape::Development || self.is_wallet
    }
}

/// Writes the configuration and prints how to start the cluster.
pub(crate) fn init(args: &InitArgs) -> anyhow::Result<()> {
    let InitArgs { layout: LayoutArgs { shape, transport, .. }, wallet: is_wallet, .. } = *args;
    let data = args.layout.data();
    let secrets = args.secure.begin(&args.layout, &args.config, None, &passwords::directory(&args.config))?;
    let cluster = NewCluster {
        shape,
        hosts: &args.layout.hosts,
        transport,
        is_wallet,
        has_example: args.example || args.layout.hosts.is_empty(),
        data,
        secrets: secrets.as_ref(),
    };
    let configuration =
        write(&args.config, cluster).inspect_err(|_| secrets.iter().for_each(Secrets::discard))?;
    let (mut out, file) = (stdout(), args.config.display());
    let nodes = configuration.nodes.len();
    let processes = configuration.process_names();
    writeln!(out, "wrote {file}: {nodes} nodes in {}", count(processes.len(), "process"))?;
    for node in &configuration.nodes {
        if let Some(keys) = &node.keys {
            writeln!(
                out,
                "wrote {}: the web node's tokens, for the host of {} only",
                keys.display(),
                node.name
            )?;
        }
    }
    secrets.as_ref().map(|secrets| passwords::write(secrets, &configuration, &mut out)).transpose()?;
    if !cluster.has_example {
        writeln!(out, "{file} has no market yet: docs/reference/configuration.md says how to add one")?;
    }
    if !args.layout.hosts.is_empty() {
        return print_next_steps(&configuration, &args.layout.hosts, &mut out);
    }
    let option =
        if args.config == Path::new("cluster.toml") { String::new() } else { format!(" --config {file}") };
    Ok(writeln!(out, "start them with: lockstep up{option}")?)
}

/// Writes a configuration and its web node's API keys. Fails if either file already exists.
pub(crate) fn write(path: &Path, cluster: NewCluster<'_>) -> anyhow::Result<Configuration> {
    let keys = path.with_extension("api-keys");
    let keys_name = keys.file_name().and_then(|name| name.to_str());
    let keys_name = keys_name.with_context(|| format!("the file name {} is not UTF-8", path.display()))?;
    let ports = PortChooser::of(cluster.hosts);
    let text = text(cluster, keys_name, ports)?;
    let configuration = Configuration::parse(path, &text)?;
    ensure!(
        !cluster.has_web_node() || path.exists() || keys.symlink_metadata().is_err(),
        "{} exists already, and would be overwritten with a new API key: move it away",
        keys.display()
    );
    create(path, &text)?;
    if cluster.has_web_node() {
        let key = |comp_id: &str| ApiKey {
            comp_id: comp_id.to_owned(),
            token: format!("{:032x}", rand::random::<u128>()),
        };
        let client = cluster.has_example.then(|| key(KEY_COMP_ID));
        ApiKey::write_file(client.as_ref().map(|key| (KEY_NAME, key)), Some(&key(NODE_COMP_ID)), &keys)?;
        share_with_directory_group(&keys).with_context(|| format!("cannot write {}", keys.display()))?;
    }
    Ok(configuration)
}

fn text(cluster: NewCluster<'_>, keys_file: &str, ports: PortChooser) -> anyhow::Result<String> {
    let NewCluster { shape, hosts, transport, data, secrets, .. } = cluster;
    let web_keys = cluster.has_web_node().then_some(keys_file);
    let layout = Layout { application: None, shape, hosts, transport, data, secrets, web_keys };
    let (is_exchange, has_example, has_web) =
        (!cluster.is_wallet, cluster.has_example, cluster.has_web_node());
    let parts = [
        (is_exchange, include_str!("exchange.toml")),
        (is_exchange && has_example, include_str!("example_market.toml")),
        (is_exchange && has_example && has_web, include_str!("web_customer.toml")),
        (!is_exchange && has_example, include_str!("wallet.toml")),
        (has_web, include_str!("web_node.toml")),
    ];
    let market: Vec<_> =
        parts.into_iter().filter_map(|(is_wanted, part)| is_wanted.then_some(part)).collect();
    Ok(format!("{}\n{}", cluster_console::init::text(layout, ports)?, market.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_console::init::{AuthorityArgs, add_hosts, remove_nodes};
    use node::NodeEntry;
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
                wallet.venue().instruments.is_empty() && wallet.node("web-1").unwrap().api.is_some(),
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
        let rejection = parse_cluster(too_few).unwrap_err().to_string();
        assert!(rejection.contains("2 hosts: the topology three-hosts has 3 processes"), "{rejection}");
    }

    #[test]
    fn one_host_becomes_three_and_five_and_a_refused_change_leaves_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let config = directory.path().join("cluster.toml");
        let hosts = |numbers: &[u8]| numbers.iter().map(|last| format!("10.0.0.{last}")).collect::<Vec<_>>();
        write(&config, NewCluster { hosts: &hosts(&[1]), ..NewCluster::DEVELOPMENT }).unwrap();
        let add = |numbers: &[u8]| {
            add_hosts(&Configuration::load(&config).unwrap(), &hosts(numbers), &AuthorityArgs::default())
        };
        let first = std::fs::read_to_string(&config).unwrap();
        for (numbers, reason) in [(&[2][..], "an even number of loggers"), (&[1, 2], "10.0.0.1 is in")] {
            let rejection = format!("{:#}", add(numbers).unwrap_err());
            assert!(rejection.contains(reason), "{rejection}");
            assert_eq!(std::fs::read_to_string(&config).unwrap(), first);
        }
        add(&[2, 3]).unwrap();
        add(&[4, 5]).unwrap();
        let grown = Configuration::load(&config).unwrap();
        assert_eq!((grown.processes.len(), grown.loggers().len(), grown.process_warnings().len()), (5, 5, 0));
        let targets = std::fs::read_to_string(directory.path().join("prometheus.yml")).unwrap();
        assert!(targets.contains("- 10.0.0.5:31355   # supervisor-5\n"), "{targets}");
    }

    #[test]
    fn any_two_of_five_hosts_leave_a_configuration_without_warnings() {
        for (pair, line_end) in [([4, 5], "\n"), ([1, 2], "\n"), ([2, 4], "\r\n")] {
            let directory = tempfile::tempdir().unwrap();
            let config = directory.path().join("cluster.toml");
            let hosts = [1, 2, 3, 4, 5].map(|last| format!("10.0.0.{last}"));
            write(
                &config,
                NewCluster { shape: Shape::ThreeHosts, hosts: &hosts[..3], ..NewCluster::DEVELOPMENT },
            )
            .unwrap();
            add_hosts(&Configuration::load(&config).unwrap(), &hosts[3..], &AuthorityArgs::default())
                .unwrap();
            std::fs::write(&config, std::fs::read_to_string(&config).unwrap().replace('\n', line_end))
                .unwrap();
            let five = Configuration::load(&config).unwrap();
            let is_gone = |node: &&NodeEntry| pair.contains(&node.address.ip().octets()[3]);
            remove_nodes(&five, &five.nodes.iter().filter(is_gone).collect::<Vec<_>>()).unwrap();
            let three = Configuration::load(&config).unwrap();
            assert_eq!(
                (three.processes.len(), three.nodes.len(), three.event_loggers().count()),
                (3, 15, 2),
                "{pair:?}"
            );
            assert_eq!(three.process_warnings(), [""; 0], "{pair:?}");
            assert_eq!(three.venue().instruments, five.venue().instruments);
        }
    }

    #[test]
    fn an_existing_file_is_not_overwritten() {
        for name in ["cluster.toml", "cluster.api-keys"] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join(name);
            std::fs::write(&path, "mine").unwrap();
            let rejection = write(&directory.path().join("cluster.toml"), NewCluster::DEVELOPMENT)
                .unwrap_err()
                .to_string();
            assert!(rejection.contains(&format!("{name} exists already")), "{rejection}");
            assert_eq!(std::fs::read_to_string(&path).unwrap(), "mine");
            assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1, "nothing else is written");
        }
    }
}
