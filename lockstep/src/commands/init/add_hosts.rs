//! `lockstep add-hosts` appends hosts with a node of each role to a configuration. The rest of the file stays
//! as it is.

use super::nodes::{nodes_of_host, write_process};
use super::ports::PortChooser;
use super::{parse_host, prometheus};
use anyhow::{Context, ensure};
use launcher::{host_name, stdout};
use node::Configuration;
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

/// The options of `lockstep add-hosts`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AddHostsArgs {
    /// The names or addresses of the new hosts, as in host-4,host-5. The cluster must have three or five
    /// afterwards.
    #[arg(value_name = "HOSTS", required = true, value_delimiter = ',', value_parser = parse_host)]
    pub(super) hosts: Vec<String>,
    /// The configuration to change.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    pub(super) config: PathBuf,
}

/// Changes the file, and prints the next steps.
pub(crate) fn add_hosts(args: &AddHostsArgs) -> anyhow::Result<()> {
    let (before, file) = (Configuration::load(&args.config)?, args.config.display());
    let number_of = |name: &str| name.strip_prefix("host-")?.parse::<usize>().ok();
    let present = before.processes.iter().filter_map(|process| number_of(&process.name)).max().unwrap_or(0);
    ensure!(
        present > 0,
        "{file} has no [[process]] called host-1: add the [[node]] entries by hand (docs/guides/add-and-replace-hosts.md)"
    );
    for node in &before.nodes {
        let host = before.host_of(node);
        ensure!(!args.hosts.contains(&host), "{host} is in {file} already: it runs {}", node.name);
        ensure!(
            !node.address.ip().is_loopback(),
            "other hosts cannot reach {} at {host}: give the nodes of {file} the name or address of their host first",
            node.name
        );
    }
    ensure!(
        !before.uses_multicast() || before.network.ttl > 0,
        "multicast does not leave a host with network.ttl = 0: set it to 1 in {file} first"
    );
    let (mut addition, mut ports) = (String::new(), PortChooser::usual());
    let new: Vec<_> = (present + 1..).zip(&args.hosts).collect();
    for &(number, host) in &new {
        let nodes: Vec<_> = nodes_of_host(number, host).collect();
        nodes.iter().try_for_each(|node| node.write(&mut addition, "fix", "", &mut ports))?;
        addition.push('\n');
        write_process(&mut addition, number, &nodes)?;
    }
    let text = std::fs::read_to_string(&args.config).with_context(|| format!("cannot read {file}"))?;
    let after = Configuration::parse(&args.config, &(text + &addition))
        .context("the file was not changed, since this would be wrong")?;
    let appending = File::options().append(true).open(&args.config);
    appending
        .and_then(|mut to| to.write_all(addition.as_bytes()))
        .with_context(|| format!("cannot write {file}"))?;

    let mut out = stdout();
    writeln!(out, "added {} nodes to {file}", after.nodes.len() - before.nodes.len())?;
    writeln!(out, "{}", prometheus::write(&after, Some(&before))?)?;
    writeln!(out, "copy {file} to every host, restart the running processes one at a time, and then start:")?;
    for (number, host) in new {
        writeln!(out, "{host}: systemctl enable --now lockstep@{}", host_name(number))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::{NewCluster, write};
    use super::*;

    #[test]
    fn one_host_becomes_three_and_five_and_a_refused_change_leaves_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let config = directory.path().join("cluster.toml");
        let hosts = |numbers: &[u8]| numbers.iter().map(|last| format!("10.0.0.{last}")).collect::<Vec<_>>();
        write(&config, NewCluster { hosts: &hosts(&[1]), ..NewCluster::DEVELOPMENT }).unwrap();
        let add = |numbers: &[u8]| add_hosts(&AddHostsArgs { hosts: hosts(numbers), config: config.clone() });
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
}
