//! Operator instructions. Each carries the operator's name and reason, and optionally a signature.
//!
//! | module | what it holds |
//! |---|---|
//! | `key` | operator keys and signing |
//! | `client` | retransmits an instruction until the supervisors decide, and fetches the result |
//! | `nodes` | promoting, draining and returning nodes |
//! | `opening` | opening a closed cluster |
//! | `approve` | approval of an instruction by a second operator |
//! | `parts` | commands that consist of several instructions |

mod approve;
mod client;
mod key;
pub mod nodes;
mod opening;
mod parts;

pub use approve::ApproveArgs;
pub use client::{ExecutedCommand, InstructionClient};
pub use key::{KeyArgs, make, sign_in_token, write_new_key};
pub use nodes::NodeCommand;
pub use parts::send_parts;

use anyhow::Context;
use cluster::{Instruction, OperatorRequest, SignedInstruction, instruction};
use std::io::{BufRead, Write};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use watch::monitor::ClusterMonitor;
use wire::operators::OperatorAction;
use wire::{Nanos, OperatorName, ReasonText, TextError};

/// How long an instruction stays valid: longer than the console waits for a result, but short enough to
/// prevent a later replay.
const VALID_FOR: Nanos = Nanos(60 * Nanos::SECOND.0);

/// How long to wait for the cluster's instance id, which tells it apart from other clusters of the same name.
/// This allows for a supervisor election and the new leader's first report.
const INSTANCE_TIMEOUT: Nanos = Nanos(5 * Nanos::SECOND.0);

/// Parses `--by`.
pub fn name(text: &str) -> Result<OperatorName, TextError> {
    OperatorName::new(text.as_bytes())
}

/// Parses `--why`.
pub fn why(text: &str) -> Result<ReasonText, TextError> {
    ReasonText::new(text.as_bytes())
}

/// The cluster, and how to reach it.
#[derive(Clone, Debug, clap::Args)]
pub struct ClusterArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    pub config: PathBuf,
    /// This host's address on the cluster's network, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    pub interface: Option<Ipv4Addr>,
    /// Seconds to wait for the result.
    #[arg(long, default_value_t = 10, env = "LOCKSTEP_PATIENCE")]
    pub patience: u64,
}

/// The operator who gives the instruction.
#[derive(Clone, Debug, clap::Args)]
pub struct Identity {
    /// The operator's name: 16 ASCII characters at most. It is recorded in the log.
    #[arg(long, value_name = "NAME", value_parser = name)]
    pub by: OperatorName,
    /// The reason: 32 ASCII characters at most. It is recorded in the log.
    #[arg(long, value_name = "TEXT", value_parser = why)]
    pub why: ReasonText,
    /// The operator's key, made by `lockstep operator`. Required if the configuration lists operators.
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// Write the instruction into this file instead of sending it. A second operator can `lockstep approve`
    /// it within a day.
    #[arg(long, value_name = "FILE")]
    pub hand_over: Option<PathBuf>,
    /// Do not ask for a confirmation.
    #[arg(long)]
    pub yes: bool,
}

impl Identity {
    /// The same operator, for an instruction that is sent at once.
    #[must_use]
    pub fn without_hand_over(&self) -> Self {
        Self { hand_over: None, ..self.clone() }
    }

    /// The operator's name and reason, as recorded in a command.
    pub fn act(&self) -> OperatorAction {
        OperatorAction { by: self.by, why: self.why }
    }

    /// Builds an instruction and signs it if a key was given. Returns `None` if `--hand-over` wrote it to a
    /// file for a second operator instead.
    pub fn sign(
        &self,
        monitor: &mut ClusterMonitor,
        what: OperatorRequest,
    ) -> anyhow::Result<Option<SignedInstruction>> {
        Ok(self.sign_parts(monitor, vec![what])?.pop())
    }

    /// Builds one instruction for each of the `requests` that make up a console command, and signs them if a
    /// key was given. With `--hand-over`, writes them to a file for a second operator and returns an empty
    /// list.
    pub fn sign_parts(
        &self,
        monitor: &mut ClusterMonitor,
        requests: Vec<OperatorRequest>,
    ) -> anyhow::Result<Vec<SignedInstruction>> {
        let (cluster, now) = (self.cluster_to_sign_for(monitor)?, monitor.now());
        // Stay one minute below the maximum validity, so that clock skew cannot push an instruction over it.
        let longest = instruction::MAX_VALIDITY.0 - VALID_FOR.0;
        let mut parts = Vec::new();
        for (number, request) in (1_u64..).zip(requests) {
            // The instructions are sent one after another, so give each a later expiry than the one before
            // it. Instructions handed over to a second operator all get the longest validity.
            let valid_for =
                if self.hand_over.is_some() { longest } else { longest.min(number * VALID_FOR.0) };
            let until = Nanos(now.0 + valid_for);
            let instruction =
                Instruction { cluster, id: rand::random(), until, by: self.by, why: self.why, request };
            let mut signed = SignedInstruction::new(&instruction).context("the instruction is too long")?;
            if let Some(key) = &self.key {
                key::sign(&mut signed, self.by, key)?;
            }
            parts.push(signed);
        }
        let Some(path) = &self.hand_over else { return Ok(parts) };
        approve::hand_over(&parts, path)?;
        let path = path.display();
        writeln!(
            launcher::stdout(),
            "Nothing was sent yet. The instruction is in {path}: have another operator `{} approve {path}`.",
            crate::program_name()
        )?;
        Ok(Vec::new())
    }

    /// The cluster id to put in the instruction. By default it is derived from the cluster's name. A signed
    /// instruction uses the instance id that the supervisors report instead, if available, so that it is not
    /// also valid in another cluster with the same name and operators, such as one used for rehearsals.
    fn cluster_to_sign_for(&self, monitor: &mut ClusterMonitor) -> anyhow::Result<u64> {
        let name = monitor.configuration.cluster_id();
        if self.key.is_none() {
            return Ok(name);
        }
        let until = monitor.now().saturating_add(INSTANCE_TIMEOUT);
        while monitor.board.instance().is_none() && monitor.now() < until {
            monitor.poll(&mut |_, _| {})?;
        }
        if monitor.board.instance().is_none() {
            writeln!(
                std::io::stderr(),
                "warning: no leading supervisor is heard, so this instruction is valid for every cluster with this name and these operators"
            )?;
        }
        Ok(monitor.board.instance().unwrap_or(name))
    }

    /// Asks for a confirmation, unless `--yes` is given.
    pub fn confirm(&self, question: &str) -> anyhow::Result<()> {
        if self.yes { Ok(()) } else { confirm(question, "yes") }
    }
}

/// Asks a question, and returns the answer. Returns `None` if the input has ended.
pub fn ask(question: &str) -> anyhow::Result<Option<String>> {
    let mut out = launcher::stdout();
    write!(out, "{question}")?;
    out.flush()?;
    let mut line = String::new();
    std::io::stdin().lock().read_line(&mut line).context("cannot read the answer")?;
    if line.is_empty() {
        writeln!(out)?;
        return Ok(None);
    }
    Ok(Some(line.trim().to_owned()))
}

/// Prompts the user to confirm by typing exactly `words`. Any other input is an error, so that a script fails
/// visibly.
pub fn confirm(question: &str, words: &str) -> anyhow::Result<()> {
    let answer = ask(&format!("{question} Type \"{words}\" to confirm: "))?
        .context("there was no answer, so nothing was changed: add --yes where no person can confirm it")?;
    anyhow::ensure!(answer == words, "the answer was not \"{words}\", so nothing was changed");
    Ok(())
}
