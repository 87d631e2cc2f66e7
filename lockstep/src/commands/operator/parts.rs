//! Prepares a command of several parts, such as an account with its limits. The exchange executes or rejects
//! each part on its own, so an account could otherwise be left open without its limits.

use super::{InstructionClient, describe};
use anyhow::{Context, bail};
use cluster::AdminCommand;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::Command;
use exchange_messages::terms::{DropCopy, Permission};
use exchange_schema::ExchangeAdminCommand;
use std::io::Write;

/// The order in which parts are sent: definitions, then restrictions, then what allows something. An
/// interrupted command then allows no more than the finished one.
fn rank(command: &Command<'_>) -> u8 {
    match command {
        Command::SetPermission(body) if body.permission != Permission::Trade => 1,
        Command::SetDropCopy(body) if body.copies == DropCopy::Ended => 1,
        Command::SetVerification(_) => 1,
        Command::SetLimits(_) => 2,
        Command::SetPermission(_) | Command::SetDropCopy(_) => 3,
        _ => 0,
    }
}

/// Checks all parts against the definitions in the log, and puts them in a safe order. Leaves out a definition
/// that the log already has, so that a repetition finishes an interrupted command.
pub(super) fn prepare(
    parts: Vec<AdminCommand>,
    client: &InstructionClient,
    out: &mut impl Write,
) -> anyhow::Result<Vec<AdminCommand>> {
    let is_ranked = |part: &AdminCommand| matches!(part.command(), Ok(command) if rank(&command) > 0);
    let is_drop_copy = |part: &AdminCommand| matches!(part.command(), Ok(Command::SetDropCopy(_)));
    if !(parts.len() > 1 && parts.iter().any(is_ranked) || parts.iter().any(is_drop_copy)) {
        return Ok(parts);
    }
    let configuration = client.configuration();
    let (log, _) = crate::commands::configuration::definitions(configuration)
        .context("the parts of this command cannot be checked, so nothing was changed")?;
    let mut ranked = Vec::new();
    for part in &parts {
        let command = part.command()?;
        if let Some(instrument) = log.missing_instrument(&command) {
            let terms =
                configuration.venue().instruments.iter().find(|terms| { terms.instrument } == instrument);
            let symbol = terms.map_or_else(|| instrument.to_string(), |terms| { terms.symbol }.to_string());
            bail!(
                "the entry names the instrument {symbol}, which is not listed yet: run `lockstep define --instrument {symbol}` first; nothing was changed"
            );
        }
        if log.has_definition(&command) {
            writeln!(out, "already done: {}", describe::command(part, configuration)?)?;
        } else {
            ranked.push((rank(&command), part.clone()));
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    Ok(ranked.into_iter().map(|(_, part)| part).collect())
}
