//! Checks, before a command is sent, that the cluster's rules version and nodes can execute it.

use super::ExchangeClient as _;
use super::InstructionClient;
use super::limits::RaiseLimitArgs;
use anyhow::{Context, bail, ensure};
use cluster::AdminCommand;
use exchange_messages::Command;
use exchange_messages::operators::Unchanged;
use exchange_schema::ExchangeAdminCommand;
use std::io::Write;
use wire::{Nanos, Rules};

/// How long to collect status reports before checking which rules versions the nodes support. Each node
/// reports that at least once a second.
const STATUS_TIME: Nanos = Nanos::from_millis(2_500);

/// Fails if the cluster cannot execute one of `commands`.
pub(super) fn check(
    commands: &[AdminCommand],
    client: &mut InstructionClient,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    let (mut needed, mut activated, mut needs_all_reports) = (Rules(1), Rules(1), false);
    for order in commands {
        needed = needed.max(exchange_schema::rules_of(order)?);
        match order.command()? {
            Command::RulesVersion(body) => {
                (activated, needs_all_reports) = (body.rules, true);
            }
            Command::RaiseLimit(_) | Command::ResetTime(_) => {
                needs_all_reports = true;
            }
            _ => {}
        }
    }
    let rules = needed.max(activated);
    if rules > Rules(1) || needs_all_reports {
        let until = client.monitor.now().saturating_add(STATUS_TIME);
        let is_enough =
            |client: &InstructionClient| !needs_all_reports && client.active_rules() >= Some(needed);
        while client.monitor.now() < until && !is_enough(client) {
            client.receive("the nodes to say which rules they know", &mut |_| {})?;
        }
        if !is_enough(client) {
            client.check_nodes(rules, out)?;
        }
        if let Some(active) = client.active_rules().filter(|active| *active < needed) {
            let needed = needed.max(Rules::FLOOR);
            let is_partial = commands.iter().any(|order| order.attachments().value::<Unchanged>().is_some());
            let other = if is_partial { ", or name the overdraft or every right (see --help)" } else { "" };
            bail!(
                "this needs rules {needed}, and the cluster runs rules {active}. Nothing was changed: run `lockstep rules {needed}` first{other}"
            );
        }
    }
    commands.iter().try_for_each(|order| check_command(order, client))
}

/// Runs the command-specific checks that depend on the nodes' status reports.
fn check_command(order: &AdminCommand, client: &InstructionClient) -> anyhow::Result<()> {
    match order.command()? {
        Command::RulesVersion(body) => {
            let active = client.active_rules().unwrap_or(body.rules);
            ensure!(
                { body.rules } >= active,
                "rules {active} are active, and cannot be lowered. Nothing was changed"
            );
            Ok(())
        }
        Command::RaiseLimit(body) => RaiseLimitArgs::of(body).check(client),
        Command::ResetTime(_) => {
            let board = &client.monitor.board;
            let ahead = client
                .configuration()
                .nodes
                .iter()
                .filter_map(|node| board.supplement(node.id))
                .map(|found| found.log_ahead_s)
                .max();
            let ahead = ahead.filter(|ahead| *ahead > 0);
            let ahead = ahead.context("no leading sequencer reports that the log is ahead of its clock: correct the hosts' clocks first")?;
            let effect = "What has expired stays so, and instruments keep their phases until the next step of the calendar.";
            Ok(writeln!(launcher::stdout(), "The time of the log goes back by {ahead} s. {effect}")?)
        }
        _ => Ok(()),
    }
}
