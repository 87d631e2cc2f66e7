//! Which supervisors vote: those that have founded the log and those that the configuration has added since, unless an operator
//! has removed them.

use super::client::{Client, Peers};
use super::config::Timing;
use super::leadership::LeadershipView;
use super::lineage;
use super::types::Raft;
use openraft::{ChangeMembers, EmptyNode, RaftMetrics, ServerState};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A new supervisor has caught up if it lacks at most so many entries.
const MAX_LAG: u64 = 100;

/// Whether this supervisor has no entry of any log.
pub(super) async fn is_empty(raft: &Raft) -> bool {
    let last = raft.with_raft_state(|state| state.membership_state.effective().log_id().is_none());
    last.await.unwrap_or(false)
}

/// Begins a new log if all configured supervisors say that they have none. A majority is not enough: those that are added to a running
/// cluster can be one, and would begin a second log. After a restore it is enough, since the lineage shuts out every other log.
pub(super) async fn found(raft: Raft, peers: Arc<Peers>, timing: Timing) {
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
        if may_begin {
            // It is refused if this supervisor has voted meanwhile: then another one has begun the log.
            let _ = raft.initialize(peers.ids().collect::<BTreeSet<_>>()).await;
        } else if !std::mem::replace(&mut has_logged, true) {
            tracing::info!(
                "this supervisor has no log yet: it gets that of the others, or begins one when all of them run without one, or a majority after a restore"
            );
        }
        tokio::time::sleep(timing.heartbeat).await;
    }
}

/// While this supervisor leads, it sends the log to configured supervisors that do not vote, and makes them voters once all of them
/// have caught up. It removes only those that an operator has removed, since its configuration may be the older one.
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
        // An earlier leader has ended between the two steps of a change.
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
        // A change that the remaining voters cannot commit would block the log until they can.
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
