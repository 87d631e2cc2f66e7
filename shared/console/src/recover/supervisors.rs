//! The part of `lockstep recover` for supervisors that started with an empty store and will not vote until
//! they hear from a missing peer.

use crate::operator::Identity;
use anyhow::{Context, ensure};
use backup::{Lineage, Waiver};
use cluster::Role;
use node::NodeEntry;
use std::io::Write;
use watch::monitor::ClusterMonitor;

const RISK: &str = "The missing supervisors may have decisions that no other one has. Start them if you can: nothing is lost then. \
    Continuing without them loses no order that a logger has, but may lose operators' latest drains, quarantines and removals of \
    hosts. They must then never start with their old data.";

/// The supervisors that wait for a peer, each with the problem that it reports.
pub(super) fn waiting(monitor: &ClusterMonitor) -> Vec<(&NodeEntry, String)> {
    let problem = |node: &NodeEntry| {
        monitor.board.problems(node.id).into_iter().find(|text| text.contains(Waiver::PROBLEM))
    };
    monitor.configuration.nodes_of(Role::Supervisor).filter_map(|node| Some((node, problem(node)?))).collect()
}

/// Explains why the supervisors are waiting. If the operator accepts the loss, writes a waiver file for each
/// waiting supervisor on this host, which lets it vote without hearing from the missing peers.
pub(super) fn recover(
    monitor: &ClusterMonitor,
    identity: Option<&Identity>,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    let waiting = waiting(monitor);
    for (node, problem) in &waiting {
        writeln!(out, "{}: {problem}", node.name)?;
    }
    writeln!(out, "\n{RISK}")?;
    let Some(Identity { by, why, hand_over, .. }) = identity else {
        writeln!(
            out,
            "Nothing was changed. To continue, repeat this on the host of each waiting supervisor with --accept-loss --by NAME --why TEXT"
        )?;
        return Ok(());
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
    for (node, directory) in local {
        let waiver = Waiver { reason: format!("{by}: {why}") };
        waiver.write(&directory).with_context(|| format!("cannot write into {}", directory.display()))?;
        writeln!(
            out,
            "{} votes as soon as a majority of the supervisors runs. Run `{} recover` again to check the loggers.",
            node.name,
            crate::program_name()
        )?;
    }
    Ok(())
}
