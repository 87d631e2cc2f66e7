//! `lockstep remove-host`: removes the hosts' loggers and supervisors from the voting membership through the
//! supervisors' Raft log, and then removes the hosts from the configuration file.

use crate::init::remove_nodes;
use crate::operator::{ClusterArgs, Identity, InstructionClient, nodes};
use anyhow::{Context, ensure};
use cluster::{NodeOperation, OperatorRequest, Role};
use node::{Configuration, Dialect, NodeEntry, Voters};
use std::io::Write;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct RemoveHostArgs {
    /// The hosts to remove, by process name or address, as in host-4,host-5. They may already be down. Naming
    /// a logger or supervisor removes only that node.
    #[arg(value_name = "HOSTS", required = true, value_delimiter = ',')]
    hosts: Vec<String>,
    #[command(flatten)]
    identity: Identity,
    #[command(flatten)]
    target: ClusterArgs,
}

fn may_vote(node: &&NodeEntry) -> bool {
    matches!(node.role, Role::Logger | Role::Supervisor)
}

impl RemoveHostArgs {
    /// Asks for confirmation, removes the hosts' loggers and supervisors from the voting membership one at a
    /// time, and then updates the configuration file.
    pub fn run(&self, dialect: Dialect) -> anyhow::Result<()> {
        let mut client = InstructionClient::open(dialect, &self.target)?;
        let (configuration, mut out) = (client.configuration().clone(), launcher::stdout());
        let mut leaving = self.named(&configuration)?;
        let mut voters = known_voters(&mut client)?;
        leaving.retain(|node| voters.contains(node.id) || !voters.removed.contains(&node.id));
        for (role, voting) in [(Role::Logger, &voters.loggers), (Role::Supervisor, &voters.supervisors)] {
            let stays = voting.iter().any(|id| leaving.iter().all(|node| node.id != *id));
            ensure!(stays, "no {role} would be left: name fewer hosts; nothing was changed");
        }
        ensure!(
            leaving.len() <= 1 || self.identity.hand_over.is_none(),
            "these are {} voters: hand them over one at a time, each by its own name",
            leaving.len()
        );
        for node in &leaving {
            writeln!(out, "{}", nodes::in_words(NodeOperation::Remove(node.id), &client.monitor))?;
        }
        if !leaving.is_empty() {
            self.identity.confirm("Do it?")?;
        }
        for node in leaving {
            // Open a new client for each removal, so that each gets the full `--patience` timeout.
            let (mut client, operation) =
                (InstructionClient::open(dialect, &self.target)?, NodeOperation::Remove(node.id));
            let request = OperatorRequest::Node(operation);
            let Some(signed) = self.identity.sign(&mut client.monitor, request)? else {
                return Ok(());
            };
            nodes::submit(&mut client, operation, &signed, &mut out)
                .with_context(|| format!("{} still votes", node.name))?;
            voters = client.monitor.board.voters().cloned().unwrap_or(voters);
        }
        change_file(&configuration, &voters, &mut out)
    }

    /// Resolves the command's arguments to the loggers and supervisors to remove.
    fn named<'a>(&self, configuration: &'a Configuration) -> anyhow::Result<Vec<&'a NodeEntry>> {
        let is_called = |node: &NodeEntry, name: &String| {
            [&*node.name, configuration.process_name(node), &configuration.host_label(node)]
                .contains(&&**name)
        };
        let voters = || configuration.nodes.iter().filter(may_vote);
        for name in &self.hosts {
            ensure!(
                voters().any(|node| is_called(node, name)),
                "{} has no logger and no supervisor on \"{name}\". If you have taken the host out of the file, name the earlier file with --config",
                configuration.path.display()
            );
        }
        Ok(voters().filter(|node| self.hosts.iter().any(|name| is_called(node, name))).collect())
    }
}

/// Waits for the current voters, and for a report from every running node.
fn known_voters(client: &mut InstructionClient) -> anyhow::Result<Voters> {
    let until = client.monitor.now().saturating_add(wire::Nanos::SECOND);
    while client.monitor.now() < until || client.monitor.board.voters().is_none() {
        client.receive("a leading supervisor", &mut |_| {})?;
    }
    client.monitor.board.voters().cloned().context("no supervisor leads")
}

/// Removes from the configuration file those hosts whose voters have all been removed.
fn change_file(configuration: &Configuration, voters: &Voters, out: &mut impl Write) -> anyhow::Result<()> {
    let has_left = |node: &NodeEntry| voters.removed.contains(&node.id) && !voters.contains(node.id);
    let is_gone = |node: &&NodeEntry| {
        let mut beside = configuration
            .nodes
            .iter()
            .filter(may_vote)
            .filter(|other| configuration.share_host(node, other))
            .peekable();
        beside.peek().is_some() && beside.all(has_left)
    };
    let gone: Vec<_> = configuration.nodes.iter().filter(is_gone).collect();
    let file = configuration.path.display();
    let left = |role| configuration.nodes_of(role).filter(|node| !is_gone(node)).count();
    if gone.is_empty()
        || [Role::Logger, Role::Supervisor].into_iter().any(|role| left(role).is_multiple_of(2))
    {
        return Ok(writeln!(
            out,
            "{} loggers and {} supervisors vote. {file} is changed once whole hosts have left and odd numbers remain: remove the next one.",
            voters.loggers.len(),
            voters.supervisors.len()
        )?);
    }
    let note = remove_nodes(configuration, &gone)
        .context("the votes are gone, but the file was not changed: remove the hosts' entries by hand")?;
    writeln!(out, "removed {} nodes from {file}\n{note}", gone.len())?;
    Ok(writeln!(
        out,
        "stop the removed hosts, copy {file} to the others, and restart their processes one at a time"
    )?)
}
