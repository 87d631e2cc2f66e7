//! `lockstep add-hosts` appends hosts with a node of each role to a configuration. The rest of the file stays
//! as it is.

use super::certificates::AuthorityArgs;
use super::nodes::{nodes_of_host, write_process};
use super::ports::PortChooser;
use super::{certificates, clients_key, next_steps_in_container, parse_host, prometheus, start_command};
use anyhow::{Context, ensure};
use launcher::{host_name, stdout};
use node::{Configuration, Dialect};
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

/// The options of `lockstep add-hosts`.
#[derive(Clone, Debug, clap::Args)]
pub struct AddHostsArgs {
    /// The names or addresses of the new hosts, as in host-4,host-5. The cluster must have three or five
    /// afterwards.
    #[arg(value_name = "HOSTS", required = true, value_delimiter = ',', value_parser = parse_host)]
    hosts: Vec<String>,
    #[command(flatten)]
    authority: AuthorityArgs,
    /// The configuration to change.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

impl AddHostsArgs {
    /// Loads the configuration, and calls [`add_hosts`].
    pub fn run(&self, dialect: Dialect) -> anyhow::Result<()> {
        add_hosts(&Configuration::load_for(dialect, &self.config)?, &self.hosts, &self.authority)
    }
}

/// Appends the hosts to the configuration's file, and prints the next steps.
pub fn add_hosts(before: &Configuration, hosts: &[String], authority: &AuthorityArgs) -> anyhow::Result<()> {
    let file = before.path.display();
    let number_of = |name: &str| name.strip_prefix("host-")?.parse::<usize>().ok();
    let present = before.processes.iter().filter_map(|process| number_of(&process.name)).max().unwrap_or(0);
    ensure!(
        present > 0,
        "{file} has no [[process]] called host-1: add the [[node]] entries by hand (docs/guides/add-and-replace-hosts.md)"
    );
    for node in &before.nodes {
        let host = before.host_of(node);
        ensure!(!hosts.contains(&host), "{host} is in {file} already: it runs {}", node.name);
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
    // A cluster that serves its clients only over TLS must not get gateways without it.
    let has_only_tls =
        before.fix.tls.is_some() && before.nodes.iter().all(|node| node.listeners.fix.is_none());
    let key = clients_key(before.schema().name(), has_only_tls);
    let (mut addition, mut ports) = (String::new(), PortChooser::usual());
    let new: Vec<_> = (present + 1..).zip(hosts).collect();
    for &(number, host) in &new {
        let nodes: Vec<_> = nodes_of_host(number, host).collect();
        nodes.iter().try_for_each(|node| node.write(&mut addition, key, "", &mut ports))?;
        addition.push('\n');
        write_process(&mut addition, number, &nodes)?;
    }
    let text = std::fs::read_to_string(&before.path).with_context(|| format!("cannot read {file}"))?;
    let after = Configuration::parse_for(before.dialect(), &before.path, &(text + &addition))
        .context("the file was not changed, since this would be wrong")?;
    // The certificate comes first, so that a wrong key leaves the configuration unchanged.
    let certificate = has_only_tls.then(|| certificates::extend(&after, authority)).transpose()?;
    let appending = File::options().append(true).open(&before.path);
    appending
        .and_then(|mut to| to.write_all(addition.as_bytes()))
        .with_context(|| format!("cannot write {file}"))?;

    let mut out = stdout();
    writeln!(out, "added {} nodes to {file}", after.nodes.len() - before.nodes.len())?;
    writeln!(out, "{}", prometheus::write(&after, Some(before))?)?;
    if let Some(certificate) = certificate {
        writeln!(out, "{certificate}")?;
    }
    if let Some(next_steps) = next_steps_in_container() {
        return Ok(writeln!(out, "{next_steps}")?);
    }
    writeln!(out, "copy {file} to every host, restart the running processes one at a time, and then start:")?;
    for (number, host) in new {
        writeln!(out, "{host}: {}", start_command(&after, &host_name(number)))?;
    }
    Ok(())
}
