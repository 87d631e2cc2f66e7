//! Which nodes are active, and what is missing until the cluster is healthy, from the status that the nodes send.

use cluster::status::{Detail, Status};
use cluster::{Disputes, EngineMode, Role};
use launcher::LocalCluster;
use node::{Configuration, NodeEntry};
use std::collections::BTreeMap;
use watch::board::StatusBoard;
use wire::{Incarnation, Nanos, NodeId, Seq};

/// A status older than this counts as none.
const STATUS_VALID_FOR: Nanos = Nanos(2 * Nanos::SECOND.0);
/// A logger may lag so many frames behind the commit position: under load it is never at the very end.
const ALLOWED_LAG_FRAMES: u64 = 2_000;

/// Processes that have ended, by node. Their last status does not count any more.
pub type EndedProcesses = BTreeMap<NodeId, u32>;

/// The last status of a node, unless its process has ended or the status is too old.
fn current_status<'a>(
    board: &'a StatusBoard,
    node: &NodeEntry,
    ended: &EndedProcesses,
    now: Nanos,
) -> Option<&'a Status> {
    let status = board.status(node.id)?;
    let has_ended = ended.get(&node.id) == Some(&status.process);
    (!has_ended && now.since(status.at) < STATUS_VALID_FOR).then_some(status)
}

/// How active a node is in its role: 0 unless it leads, is hot, or has sessions; otherwise its epoch, its term, or the number of sessions.
fn activity(status: &Status) -> u64 {
    match &status.detail {
        Detail::Sequencer { leads, .. } => u64::from(*leads) * u64::from(status.epoch.0),
        Detail::Engine { mode, term, .. } => u64::from(*mode == EngineMode::Hot) * u64::from(term.0),
        Detail::Supervisor { leads, .. } => u64::from(*leads),
        Detail::Gateway { sessions, .. } => u64::from(*sessions),
        Detail::Logger { .. } | Detail::Follower { .. } | Detail::Relay { .. } => 0,
    }
}

/// The running nodes of a role, the active one first.
#[must_use]
pub fn by_activity<'a>(
    configuration: &'a Configuration,
    board: &StatusBoard,
    role: Role,
    ended: &EndedProcesses,
    now: Nanos,
) -> Vec<&'a NodeEntry> {
    let mut nodes: Vec<(u64, &NodeEntry)> = configuration
        .nodes_of(role)
        .filter_map(|node| Some((activity(current_status(board, node, ended, now)?), node)))
        .collect();
    nodes.sort_by_key(|(activity, _)| std::cmp::Reverse(*activity));
    nodes.into_iter().map(|(_, node)| node).collect()
}

/// The active node of a role and its process, if there is one.
#[must_use]
pub fn active(
    configuration: &Configuration,
    board: &StatusBoard,
    role: Role,
    ended: &EndedProcesses,
    now: Nanos,
) -> Option<(NodeId, u32)> {
    let first = *by_activity(configuration, board, role, ended, now).first()?;
    let status = board.status(first.id)?;
    (activity(status) > 0).then_some((first.id, status.process))
}

/// Kills the process of a node, with all nodes in it, and returns its name.
///
/// # Errors
/// It does not run.
pub fn kill_process_of(
    cluster: &mut LocalCluster,
    node: &NodeEntry,
    ended: &mut EndedProcesses,
) -> anyhow::Result<String> {
    let configuration = cluster.configuration();
    let process = configuration.process_name(node).to_owned();
    for node in configuration.nodes.iter().filter(|node| configuration.process_name(node) == process) {
        if let Some(status) = cluster.board().status(node.id) {
            ended.insert(node.id, status.process);
        }
    }
    cluster.kill_process(&process)?;
    Ok(process)
}

/// What is missing until every node runs, follows the same epoch and can do its work; empty if the cluster is healthy.
#[must_use]
pub fn missing(
    configuration: &Configuration,
    board: &StatusBoard,
    ended: &EndedProcesses,
    sessions: usize,
    now: Nanos,
) -> Vec<String> {
    let mut missing = Vec::new();
    let statuses: Vec<_> =
        configuration.nodes.iter().map(|node| (node, current_status(board, node, ended, now))).collect();
    let leads = |status: &&Status| matches!(status.detail, Detail::Sequencer { leads: true, .. });
    let current = statuses.iter().filter_map(|(_, status)| *status);
    let leaders: Vec<&Status> = current.clone().filter(leads).collect();
    let epoch = leaders.iter().map(|status| status.epoch).max();
    let committed = leaders.iter().map(|status| committed(status)).max().unwrap_or(Seq(0));
    if leaders.len() != 1 {
        missing.push(format!("{} sequencers say that they lead", leaders.len()));
    }
    let hot = |status: &&Status| matches!(status.detail, Detail::Engine { mode: EngineMode::Hot, .. });
    if current.clone().filter(hot).count() != 1 {
        missing.push(format!("{} engines say that they are hot", current.clone().filter(hot).count()));
    }
    let recorded = current.clone().find_map(|status| match status.detail {
        Detail::Supervisor { leads: true, hot, .. } => Some(hot),
        _ => None,
    });
    match recorded {
        None => missing.push("no supervisor leads".to_owned()),
        // A successor takes over by itself, and the supervisors record that later.
        Some(engine) if engine != current.clone().find(hot).map(|status| status.node) => {
            missing.push("the supervisors know another engine as the hot one".to_owned());
        }
        Some(_) => {}
    }
    if let Some(Disputes { number, open: Some(_), .. }) = board.disputes() {
        missing.push(format!("engines differ, and dispute {number} is not decided"));
    }
    let mut logged_on = 0;
    for (node, status) in &statuses {
        let name = &node.name;
        let Some(status) = status else {
            missing.push(format!("{name} is silent"));
            continue;
        };
        if !node.role.follows() && epoch.is_some_and(|epoch| status.epoch != epoch) {
            missing.push(format!("{name} is in epoch {}, not {}", status.epoch, epoch.unwrap_or_default()));
        }
        if board.supplement(node.id).is_some_and(|told| told.votes == Some(false)) {
            missing.push(format!("{name} does not vote"));
        }
        match &status.detail {
            Detail::Engine { ready: false, .. } => missing.push(format!("{name} has not caught up")),
            Detail::Logger { incarnation, .. } if *incarnation == Incarnation(0) => {
                missing.push(format!("{name} has no incarnation"));
            }
            Detail::Logger { acknowledged, .. }
                if acknowledged.seq.0.saturating_add(ALLOWED_LAG_FRAMES) < committed.0 =>
            {
                missing.push(format!("{name} has acknowledged {} of {committed}", acknowledged.seq));
            }
            Detail::Relay { connected: false, .. } => {
                missing.push(format!("{name} does not reach the other site"));
            }
            Detail::Gateway { open, sessions, .. } => {
                logged_on += *sessions as usize;
                if !open {
                    missing.push(format!("{name} is not open"));
                }
            }
            _ => {}
        }
    }
    if logged_on < sessions {
        missing.push(format!("{logged_on} of {sessions} sessions are logged on"));
    }
    missing
}

fn committed(status: &Status) -> Seq {
    match status.detail {
        Detail::Sequencer { committed, .. } => committed,
        _ => Seq(0),
    }
}
