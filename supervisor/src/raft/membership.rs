//! Bootstraps the control log and manages its Raft membership. The voters are the founding supervisors and
//! any added to the configuration since, minus those that an operator has removed.

use super::client::{Client, Peers};
use super::config::Timing;
use super::leadership::LeadershipView;
use super::lineage;
use super::rejoin::Stage;
use super::types::Raft;
use openraft::{ChangeMembers, EmptyNode, RaftMetrics, ServerState};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A supervisor counts as caught up when it is at most this many entries behind.
const MAX_LAG: u64 = 100;

/// Whether this supervisor's Raft log is still uninitialised.
pub(super) async fn is_empty(raft: &Raft) -> bool {
    let last = raft.with_raft_state(|state| state.membership_state.effective().log_id().is_none());
    last.await.unwrap_or(false)
}

/// Bootstraps a new log once all configured supervisors report that they have none.
///
/// A majority is not enough: supervisors newly added to a running cluster could form one, and would start a
/// second log. After a restore a majority does suffice, because the new log then has a unique id (its
/// lineage), and supervisors reject peers whose log has another.
pub(super) async fn bootstrap(raft: Raft, peers: Arc<Peers>, view: Arc<LeadershipView>, timing: Timing) {
    let others = peers.ids().filter(|id| *id != peers.node);
    let mut others: Vec<_> = others.map(|id| Client::new(Arc::clone(&peers), id)).collect();
    let mut has_logged = false;
    while is_empty(&raft).await {
        let mut logs = Vec::new();
        for other in &mut others {
            logs.extend(other.log().await);
        }
        let own = peers.lineage.get();
        let may_begin = match lineage::choose(own, &logs, others.len() + 1) {
            Some((chosen, has_majority)) => {
                if own != Some(chosen) && is_empty(&raft).await {
                    peers.lineage.adopt(chosen);
                }
                let is_in_use = logs.iter().any(|log| log.lineage == Some(chosen) && !log.is_empty);
                has_majority && !is_in_use && own == Some(chosen) && u64::from(chosen.founder.0) == peers.node
            }
            None => {
                let mut all_are_empty = true;
                for other in &mut others {
                    all_are_empty = all_are_empty && other.is_empty().await == Some(true);
                }
                all_are_empty
            }
        };
        if may_begin && view.has_joined() {
            // Ignore the error. Initialisation fails if this supervisor has voted in the meantime, which
            // means that another one has bootstrapped the log.
            let _ = raft.initialize(peers.ids().collect::<BTreeSet<_>>()).await;
        } else if !may_begin && !std::mem::replace(&mut has_logged, true) {
            tracing::info!(
                "this supervisor has no log yet: it gets that of the others, or begins one when all of them run without one, or a majority after a restore"
            );
        }
        let mut stage = view.stage.subscribe();
        let has_joined = view.has_joined();
        let joins = stage.wait_for(|stage| !has_joined && *stage == Stage::Joined);
        drop(tokio::time::timeout(timing.heartbeat, joins).await);
    }
}

/// While this supervisor leads, adds newly configured supervisors as learners and promotes them once all have
/// caught up. A voter is removed only on an operator's instruction, never for being absent from the local
/// configuration, which may be out of date.
pub(super) async fn change_voters(raft: Raft, peers: Arc<Peers>, view: Arc<LeadershipView>, timing: Timing) {
    loop {
        tokio::time::sleep(timing.election_min).await;
        let metrics = raft.metrics().borrow().clone();
        let Some(removed) = view.removed().clone().filter(|_| metrics.state == ServerState::Leader) else {
            continue;
        };
        let removed = removed.into_iter().map(|node| node.0.into()).collect();
        if let Err(error) = change_step(&raft, &peers, &metrics, &removed).await {
            tracing::info!(%error, "the voters were not changed; the leader tries again");
        }
    }
}

async fn change_step(
    raft: &Raft,
    peers: &Arc<Peers>,
    metrics: &RaftMetrics<u64, EmptyNode>,
    removed: &BTreeSet<u64>,
) -> anyhow::Result<()> {
    let membership = metrics.membership_config.membership();
    if membership.get_joint_config().len() > 1 {
        // A previous leader failed during joint consensus. An empty change completes the transition.
        raft.change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), true).await?;
        return Ok(());
    }
    let has_caught_up = |id: &u64| {
        let matched = metrics.replication.as_ref().and_then(|all| *all.get(id)?);
        matched.is_some_and(|matched| Some(matched.index + MAX_LAG) >= metrics.last_log_index)
    };
    let mut voters: BTreeSet<_> = membership.voter_ids().collect();
    if let Some(&leaving) = voters.intersection(removed).next() {
        voters.remove(&leaving);
        // First check that a majority of the remaining voters is running. Otherwise the change could not
        // commit, and would block the log.
        let mut running = 0;
        for &id in &voters {
            let is_running = id == peers.node
                || has_caught_up(&id) && Client::new(Arc::clone(peers), id).is_empty().await.is_some();
            running += usize::from(is_running);
        }
        anyhow::ensure!(
            running > voters.len() / 2,
            "without supervisor {leaving}, no majority of the voters runs"
        );
        raft.change_membership(ChangeMembers::RemoveVoters([leaving].into()), false).await?;
        tracing::warn!(
            supervisor = leaving,
            "an operator has removed this supervisor: it does not vote any more"
        );
        return Ok(());
    }
    let new: BTreeSet<_> = peers.ids().filter(|id| !voters.contains(id) && !removed.contains(id)).collect();
    for &id in new.iter().filter(|id| membership.get_node(id).is_none()) {
        raft.add_learner(id, EmptyNode::new(), false).await?;
    }
    if !new.is_empty() && new.iter().all(has_caught_up) {
        raft.change_membership(ChangeMembers::AddVoterIds(new.clone()), true).await?;
        tracing::warn!(supervisors = ?new, "these supervisors have caught up, and vote from now on");
    }
    Ok(())
}
