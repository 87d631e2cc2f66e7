//! `lockstep approve`: a second operator approves the instruction of another one.

use super::{ClusterArgs, InstructionClient, confirm, key, parts};
use anyhow::{Context, ensure};
use cluster::{AdminCommand, Instruction, OperatorRequest, SignedInstruction};
use node::Dialect;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use wire::OperatorName;

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct ApproveArgs {
    /// The file that another operator wrote with `--hand-over`.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The operator who approves.
    #[arg(long, value_name = "NAME", value_parser = super::name)]
    by: OperatorName,
    /// That operator's key.
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// Do not ask for a confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    target: ClusterArgs,
}

/// Writes the instructions that make up one console command to a new file, for a second operator to approve.
pub(super) fn hand_over(signed: &[SignedInstruction], path: &Path) -> anyhow::Result<()> {
    let bytes = parts::encode(signed)?;
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
        .with_context(|| format!("cannot write the new file {}", path.display()))?;
    file.write_all(&bytes).with_context(|| format!("cannot write {}", path.display()))
}

type Describe = fn(&AdminCommand, &node::Configuration) -> anyhow::Result<String>;

impl ApproveArgs {
    /// Shows the instructions, adds this operator's signature, and sends them. `describe` and `send` handle
    /// application-specific commands.
    pub fn run(
        &self,
        dialect: Dialect,
        describe: Describe,
        send: fn(&mut InstructionClient, &AdminCommand, &SignedInstruction) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let shown = self.file.display();
        let bytes = fs::read(&self.file).with_context(|| format!("cannot read {shown}"))?;
        let invalid = || format!("{shown} was not written by `--hand-over`, or is damaged");
        let mut all = parts::decode(&bytes).with_context(invalid)?;
        let mut client = InstructionClient::open(dialect, &self.target)?;
        let mut out = launcher::stdout();
        for signed in &all {
            let Instruction { by, why, request, .. } = signed.instruction().with_context(invalid)?;
            ensure!(by != self.by, "{by} has written this: another operator must approve it");
            writeln!(out, "{by} wants this ({why}):\n\n  {}\n", in_words(&request, &client, describe)?)?;
        }
        if !self.yes {
            confirm("Do you approve it?", "yes")?;
        }
        all.iter_mut().try_for_each(|signed| key::sign(signed, self.by, &self.key))?;
        parts::send_parts(&mut client, &all, |client, signed| match signed.instruction()?.request {
            OperatorRequest::Command(order) => send(client, &order, signed),
            OperatorRequest::Node(staffing) => super::nodes::submit(client, staffing, signed, &mut out),
            OperatorRequest::Recover(short) => crate::recover::submit(client, &short, signed, &mut out),
            OperatorRequest::Quarantine(position) => {
                crate::quarantine::submit(client, position, signed, &mut out)
            }
        })
    }
}

/// Describes an instruction.
fn in_words(
    what: &OperatorRequest,
    client: &InstructionClient,
    describe: Describe,
) -> anyhow::Result<String> {
    Ok(match what {
        OperatorRequest::Command(order) => {
            describe(order, client.configuration()).context("this console cannot show the command")?
        }
        OperatorRequest::Node(staffing) => super::nodes::in_words(*staffing, &client.monitor),
        OperatorRequest::Recover(recovery) => {
            let logger = |survivor: &cluster::SurvivingLogger| {
                format!(
                    "{} (its log ends with frame {})",
                    client.monitor.name(survivor.voter.node),
                    survivor.last.seq
                )
            };
            let loggers: Vec<_> = recovery.loggers.iter().map(logger).collect();
            format!(
                "continue with the logs of {}, and accept the loss of all that they lack",
                loggers.join(", ")
            )
        }
        OperatorRequest::Quarantine(position) => format!("no engine ever executes the command at {position}"),
    })
}
