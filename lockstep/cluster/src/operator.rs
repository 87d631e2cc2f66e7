//! The commands that operators put into a service's log.

use anyhow::{Context, ensure};
use cluster::text::{FormatWith, cluster_command, frame_line};
use cluster::{AdminCommand, OperatorRequest, Schema, SignedInstruction};
use cluster_console::operator::{ClusterArgs, Identity, InstructionClient};
use node::Configuration;
use std::io::Write;
use wire::{Command, Nanos};

/// Every running node reports its versions within this time.
const STATUS_TIME: Nanos = Nanos::from_millis(2_500);

#[derive(clap::Args)]
pub(crate) struct OperatorArgs {
    #[command(flatten)]
    pub(crate) identity: Identity,
    #[command(flatten)]
    target: ClusterArgs,
}

impl OperatorArgs {
    pub(crate) fn give(&self, schema: &'static dyn Schema, command: &AdminCommand) -> anyhow::Result<()> {
        let text = describe(command, &Configuration::load_for(schema, &self.target.config)?)?;
        self.identity.confirm(&format!("{text}\nSend it?"))?;
        let mut client = InstructionClient::open(schema, &self.target)?;
        match self.identity.sign(&mut client.monitor, OperatorRequest::Command(command.clone()))? {
            Some(signed) => send(&mut client, command, &signed),
            None => Ok(()),
        }
    }
}

pub(crate) fn describe(command: &AdminCommand, _: &Configuration) -> anyhow::Result<String> {
    let command = command.any_command()?;
    Ok(FormatWith(|f| cluster_command(f, &command)).to_string())
}

pub(crate) fn send(
    client: &mut InstructionClient,
    command: &AdminCommand,
    signed: &SignedInstruction,
) -> anyhow::Result<()> {
    let mut out = launcher::stdout();
    if let Ok(Command::RulesVersion(body)) = command.command() {
        let (version, until) = (body.rules, client.monitor.now().saturating_add(STATUS_TIME));
        while client.monitor.now() < until {
            client.receive("the nodes to report their versions", &mut |_| {})?;
        }
        client.check_nodes(version, &mut out)?;
        let nodes = client.configuration().nodes.iter();
        let active = nodes.filter_map(|node| client.monitor.board.supplement(node.id)?.active_rules).max();
        let active = active
            .context("no engine reports its version, so nothing was changed: start the cluster first")?;
        ensure!(version >= active, "version {active} is active, and cannot be lowered. Nothing was changed");
    }
    let executed = client.execute(signed)?;
    Ok(writeln!(out, "{}", frame_line(client.configuration().schema(), &executed.frame))?)
}
