//! Console commands that consist of several instructions, such as an account with its risk limits.
//!
//! The supervisors accept or reject each instruction (each *part* of the command) separately. To avoid a
//! half-applied command, the console checks the permissions for all parts before it sends the first. With
//! `--hand-over`, it writes all parts to one file, so that a second operator approves them together.

use super::InstructionClient;
use anyhow::{Context, anyhow};
use cluster::{InstructionRefusal, SignedInstruction, control};
use node::Configuration;

/// The maximum size of a `--hand-over` file, enough for an account's limits in every possible instrument.
const MAX_FILE_LEN: usize = 256 << 20;

/// Encodes instructions for the `--hand-over` file, which a second operator approves. A single instruction is
/// written on its own rather than as a list, because that is the form that web nodes and older consoles can
/// read.
pub(super) fn encode(parts: &[SignedInstruction]) -> anyhow::Result<Vec<u8>> {
    let encoded = match parts {
        [single] => control::encode(single),
        _ => control::encode_within::<MAX_FILE_LEN, _>(&parts),
    };
    encoded.context("the instruction is too long")
}

/// Decodes the file of `--hand-over`, which holds at least one instruction.
pub(super) fn decode(bytes: &[u8]) -> Option<Vec<SignedInstruction>> {
    match control::decode::<SignedInstruction>(bytes) {
        Ok(single) if single.instruction().is_ok() => Some(vec![single]),
        _ => control::decode_within::<MAX_FILE_LEN, Vec<SignedInstruction>>(bytes)
            .ok()
            .filter(|parts| !parts.is_empty()),
    }
}

/// Sends the instructions (`parts`) of one console command in order, using `send`, and stops at the first
/// that fails. If there are several, it first checks that the signers have permission for every one, and
/// sends nothing otherwise.
pub fn send_parts(
    client: &mut InstructionClient,
    parts: &[SignedInstruction],
    mut send: impl FnMut(&mut InstructionClient, &SignedInstruction) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    if let [single] = parts {
        client.restart_timers();
        return send(client, single);
    }
    let count = parts.len();
    for (number, part) in (1..).zip(parts) {
        check_permission(client.configuration(), part).map_err(|why| {
            anyhow!("part {number} of {count} is not permitted: {why}; nothing was changed")
        })?;
    }
    for (done, part) in parts.iter().enumerate() {
        client.restart_timers();
        send(client, part).map_err(|error| {
            let reason = format!("{error:#}");
            // Each part reports its failure as if it were the whole command.
            let reason = if done == 0 { reason } else { reason.replace("; nothing was changed", "") };
            anyhow!("{done} of {count} parts are done, and the next one has failed: {reason}. Repeat the command to finish it")
        })?;
    }
    Ok(())
}

/// Checks whether the signers of an instruction are permitted to give it. This predicts the supervisors'
/// decision, using the console's copy of the configuration.
fn check_permission(
    configuration: &Configuration,
    part: &SignedInstruction,
) -> Result<(), InstructionRefusal> {
    let operators = &configuration.operators;
    if operators.is_open() {
        return Ok(());
    }
    if part.signatures.is_empty() {
        return Err(InstructionRefusal::Unsigned);
    }
    let mut signers = Vec::new();
    for signature in &part.signatures {
        let entry = operators.entries.iter().find(|entry| entry.name == signature.by);
        signers.push(entry.ok_or(InstructionRefusal::UnknownOperator(signature.by))?.signer());
    }
    let request = part.instruction().map_err(|_| InstructionRefusal::Unreadable)?.request;
    request.requirement(configuration.schema())?.check(&operators.two, &signers)
}
