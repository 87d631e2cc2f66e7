//! The commands that operators put into a service's log.

use anyhow::{Context, ensure};
use cluster::schema::{revision_of, service_activation};
use cluster::text::{FormatWith, cluster_command, frame_line};
use cluster::{AdminCommand, OperatorRequest, SignedInstruction};
use cluster_console::operator::{ClusterArgs, Identity, InstructionClient};
use node::{Configuration, Dialect};
use std::io::Write;
use wire::{ClusterCommand, Nanos, Rules};

/// How long to collect status reports before checking which versions the nodes support. Every running node
/// reports within this time.
const STATUS_TIME: Nanos = Nanos::from_millis(2_500);

#[derive(clap::Args)]
pub(crate) struct OperatorArgs {
    #[command(flatten)]
    pub(crate) identity: Identity,
    #[command(flatten)]
    target: ClusterArgs,
}

impl OperatorArgs {
    /// Opens the cluster if it is closed.
    pub(crate) fn open(&self, dialect: Dialect) -> anyhow::Result<()> {
        let closure = InstructionClient::open(dialect, &self.target)?.show_closure(&mut launcher::stdout())?;
        closure.map_or(Ok(()), |closure| self.give(dialect, &closure.opening(self.identity.act())))
    }

    pub(crate) fn give(&self, dialect: Dialect, command: &AdminCommand) -> anyhow::Result<()> {
        let text = describe(command, &Configuration::load_for(dialect, &self.target.config)?)?;
        self.identity.confirm(&format!("{text}\nSend it?"))?;
        let mut client = InstructionClient::open(dialect, &self.target)?;
        match self.identity.sign(&mut client.monitor, OperatorRequest::Command(command.clone()))? {
            Some(signed) => send(&mut client, command, &signed),
            None => Ok(()),
        }
    }
}

/// Builds the command behind `activate`, which turns on this Lockstep release's features (its revision). The
/// command also has a field for the service's own version. That is set to 1, the lowest, so that the
/// service's active version does not change.
pub(crate) fn activation() -> AdminCommand {
    AdminCommand::of(&service_activation(Rules(1)))
}

pub(crate) fn describe(command: &AdminCommand, _: &Configuration) -> anyhow::Result<String> {
    let (command, attached) = command.cluster_command()?;
    let opening = cluster::text::opening(attached);
    Ok(format!("{}{opening}", FormatWith(|f| cluster_command(f, &command))))
}

pub(crate) fn send(
    client: &mut InstructionClient,
    command: &AdminCommand,
    signed: &SignedInstruction,
) -> anyhow::Result<()> {
    let mut out = launcher::stdout();
    if let Ok((ClusterCommand::RulesVersion(body), _)) = command.cluster_command() {
        match revision_of(body) {
            0 => check_version(client, body.rules, &mut out)?,
            revision => check_revision(client, revision)?,
        }
    }
    let executed = client.execute(signed)?;
    writeln!(out, "{}", frame_line(client.configuration().schema(), &executed.frame))?;
    client.wait_until_open(command, &mut out)
}

fn check_version(client: &mut InstructionClient, version: Rules, out: &mut impl Write) -> anyhow::Result<()> {
    let until = client.monitor.now().saturating_add(STATUS_TIME);
    while client.monitor.now() < until {
        client.receive("the nodes to report their versions", &mut |_| {})?;
    }
    client.check_nodes(version, out)?;
    let nodes = client.configuration().nodes.iter();
    let active = nodes.filter_map(|node| client.monitor.board.supplement(node.id)?.active_rules).max();
    let active =
        active.context("no engine reports its version, so nothing was changed: start the cluster first")?;
    ensure!(version >= active, "version {active} is active, and cannot be lowered. Nothing was changed");
    Ok(())
}

/// Checks that every configured node supports `revision`, the level of Lockstep features about to be
/// activated. All nodes must be running and report. An engine of release 0.3.0 does not recognise the
/// activation command, so if one were down now and came back later, it would diverge instead of stopping with
/// an explanation.
fn check_revision(client: &mut InstructionClient, revision: u8) -> anyhow::Result<()> {
    for node in client.configuration().nodes.clone() {
        let known = loop {
            if let Some(supplement) = client.monitor.board.supplement(node.id) {
                break supplement.revision;
            }
            client.receive(&format!("{}, since every node must be running", node.name), &mut |_| {})?;
        };
        ensure!(
            known >= Some(revision),
            "{} runs a build without revision {revision}. Nothing was changed: upgrade all nodes first",
            node.name
        );
    }
    Ok(())
}
