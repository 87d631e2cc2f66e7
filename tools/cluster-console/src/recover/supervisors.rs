//! The part of `lockstep recover` for supervisors that started with an empty store and will not vote until
//! they hear from a missing peer.

use super::confirm_loss;
use super::shown::{Loss, ShownLoss};
use crate::operator::Identity;
use anyhow::{Context, ensure};
use backup::{Lineage, Waiver};
use cluster::Role;
use node::NodeEntry;
use std::io::Write;
use watch::monitor::ClusterMonitor;
use wire::Nanos;

const RISK: &str = "The missing supervisors may have decisions that no other one has. Start them if you can: nothing is lost then. \
    Continuing without them loses no order that a logger has, but may lose operators' latest drains, quarantines and removals of \
    hosts. They are then shut out, and can return only with an empty data directory. If a majority of the old supervisors \
    still reaches one another somewhere, it cannot be stopped from here: make sure that they are down.";
/// How long a supervisor may take to act on a waiver.
const WAIVER_TIMEOUT: Nanos = Nanos(10 * Nanos::SECOND.0);

/// The supervisors that wait for a peer, each with the problem that it reports.
pub(super) fn waiting(monitor: &ClusterMonitor) -> Vec<(NodeEntry, String)> {
    let problem = |node: &NodeEntry| {
        monitor.board.problems(node.id).into_iter().find(|text| text.contains(Waiver::PROBLEM))
    };
    monitor
        .configuration
        .nodes_of(Role::Supervisor)
        .filter_map(|node| Some((node.clone(), problem(node)?)))
        .collect()
}

/// Explains why the supervisors are waiting. If the operator accepts the loss, writes a waiver file for each
/// waiting supervisor on this host, which lets it vote without hearing from the missing peers. Returns whether
/// no supervisor waits any more.
pub(super) fn recover(
    monitor: &mut ClusterMonitor,
    identity: Option<&Identity>,
    out: &mut impl Write,
) -> anyhow::Result<bool> {
    let waiting = waiting(monitor);
    for (node, problem) in &waiting {
        writeln!(out, "{}: {problem}", node.name)?;
    }
    writeln!(out, "\n{RISK}")?;
    let shown = ShownLoss::of(&monitor.configuration);
    let was_shown = shown.record(&loss_of(monitor, &waiting))?;
    let Some(Identity { by, why, hand_over, .. }) = identity else {
        writeln!(
            out,
            "Nothing was changed. To continue, repeat this on the host of each waiting supervisor with --accept-loss --by NAME --why TEXT"
        )?;
        return Ok(false);
    };
    ensure!(
        hand_over.is_none(),
        "no supervisor could check an approval, so leave out --hand-over; nothing was changed"
    );
    let directories = waiting
        .iter()
        .map(|(node, _)| (node, monitor.configuration.data_of(node).join(Lineage::CONTROL_FOLDER)));
    let local: Vec<_> = directories.filter(|(_, directory)| directory.is_dir()).collect();
    ensure!(
        !local.is_empty(),
        "run this on the host of a waiting supervisor, as the user that owns its data; nothing was changed"
    );
    check_that_awaited_are_gone(monitor, &waiting)?;
    confirm_loss(was_shown)?;
    for (node, directory) in local {
        let waiver = Waiver { reason: format!("{by}: {why}") };
        waiver.write(&directory).with_context(|| format!("cannot write into {}", directory.display()))?;
        match wait_for_vote(monitor, node)? {
            None => writeln!(out, "{} votes now.", node.name)?,
            Some(problem) => {
                ensure!(
                    Waiver::read(&directory)?.is_none(),
                    "{} has not taken the decision from {}: is that its directory? It reports: {problem}",
                    node.name,
                    directory.display()
                );
                let name = &node.name;
                writeln!(
                    out,
                    "{name} votes as soon as a majority of the supervisors runs. So far: {problem}"
                )?;
            }
        }
    }
    shown.clear();
    let rest = self::waiting(monitor);
    if !rest.is_empty() {
        let names: Vec<_> = rest.iter().map(|(node, _)| &*node.name).collect();
        writeln!(out, "Still waiting: {}. Repeat this on their hosts.", names.join(", "))?;
    }
    Ok(rest.is_empty())
}

/// The problems name the awaited supervisors, and the process ids tell this incident from an earlier one.
fn loss_of(monitor: &ClusterMonitor, waiting: &[(NodeEntry, String)]) -> Loss {
    let describe = |(node, problem): &(NodeEntry, String)| {
        let process = monitor.board.status(node.id).map_or(0, |status| status.process);
        format!("{} in process {process}: {problem}\n", node.name)
    };
    Loss { incident: waiting.iter().map(describe).collect(), kept: Default::default() }
}

/// Fails if an awaited supervisor reports its status, in which case only its TCP connections are blocked.
fn check_that_awaited_are_gone(
    monitor: &ClusterMonitor,
    waiting: &[(NodeEntry, String)],
) -> anyhow::Result<()> {
    let is_awaited = |name: &str| {
        waiting
            .iter()
            .any(|(_, problem)| problem.split(' ').any(|word| word.trim_end_matches([',', '.']) == name))
    };
    let is_alive = |node: &&NodeEntry| is_awaited(&node.name) && monitor.board.status(node.id).is_some();
    let alive: Vec<_> =
        monitor.configuration.nodes_of(Role::Supervisor).filter(is_alive).map(|node| &*node.name).collect();
    ensure!(
        alive.is_empty(),
        "no loss is offered while a missing supervisor is alive: {}. Let TCP pass (`lockstep status --network`). If it will never be \
         of use, stop it and run this again; nothing was changed",
        alive.join(", ")
    );
    Ok(())
}

/// Waits until a supervisor no longer waits for its peers. Returns its problem if it still does.
fn wait_for_vote(monitor: &mut ClusterMonitor, node: &NodeEntry) -> anyhow::Result<Option<String>> {
    let until = monitor.now().saturating_add(WAIVER_TIMEOUT);
    loop {
        monitor.poll(&mut |_, _| {})?;
        let problem = waiting(monitor).into_iter().find(|(waiting, _)| waiting.id == node.id);
        if problem.is_none() || monitor.now() >= until {
            return Ok(problem.map(|(_, problem)| problem));
        }
    }
}
