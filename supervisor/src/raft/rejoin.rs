//! Keeps a supervisor with a new store from voting until it has made up for what it may have forgotten.
//!
//! Raft relies on each voter to remember its votes and the entries that it acknowledged. A supervisor whose
//! disk was replaced remembers neither, and could help a stale peer to overwrite committed decisions. So a new
//! store passes through three stages, much like a recovering replica in Viewstamped Replication:
//!
//! 1. *Surveying.* The supervisor answers no Raft request, and asks its peers for their votes and the ends of
//!    their logs. It needs an answer from a member of every majority that it may have been part of.
//! 2. *Catching up.* It adopts the highest vote, so that Raft rejects deposed leaders. It accepts entries, but
//!    votes only for a log that is as complete as the best one it has heard of, and does not stand for election.
//! 3. *Joined.* Its own log is that complete, and Raft's rules suffice again. Only this stage is stored, so a
//!    restart before it begins with a new survey.

use super::client::{Client, Peers};
use super::config::Timing;
use super::disk::{Disk, DiskError, Durability, META, meta};
use super::leadership::LeadershipView;
use super::lineage::Lineage;
use super::types::{LogId, Raft, Vote};
use backup::Waiver;
use openraft::raft::VoteRequest;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// This file distinguishes a directory that has lost its store from one that a restore has just prepared. Both
/// have a lineage and no store, but only in the second has the supervisor never voted in that lineage.
const USED_FILE: &str = "used";

/// How far this supervisor takes part in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Surveying,
    /// A log that ends at `floor` or later has every entry that was committed before the survey.
    CatchingUp {
        floor: Option<LogId>,
    },
    Joined,
}

impl Stage {
    /// The stage in which a supervisor with this store starts.
    pub(super) fn stored(disk: &Disk) -> Result<Self, DiskError> {
        let is_new = disk.meta::<bool>(meta::IS_NEW)?.is_some();
        Ok(if is_new { Self::Surveying } else { Self::Joined })
    }

    pub(super) fn accepts_entries(&self) -> bool {
        *self != Self::Surveying
    }

    pub(super) fn may_vote_for(&self, candidates_log: Option<LogId>) -> bool {
        match self {
            Self::Surveying => false,
            Self::CatchingUp { floor } => candidates_log >= *floor,
            Self::Joined => true,
        }
    }
}

/// A supervisor's answer to a survey.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Standing {
    pub(super) lineage: Option<Lineage>,
    pub(super) vote: Vote,
    pub(super) last: Option<LogId>,
    /// The voters according to its log: two sets during joint consensus, and none if they are unknown.
    pub(super) voters: Vec<BTreeSet<u64>>,
    pub(super) has_joined: bool,
}

impl Standing {
    /// A vote request in term 0. It changes nothing, but its response has the vote and the end of the log.
    pub(super) fn probe() -> VoteRequest<u64> {
        VoteRequest::new(Vote::default(), None)
    }

    /// This supervisor's standing, or `None` if Raft has stopped.
    pub(super) async fn own(raft: &Raft, peers: &Peers, view: &LeadershipView) -> Option<Self> {
        let (has_joined, lineage) = (view.has_joined(), peers.lineage.get());
        let response = raft.vote(Self::probe()).await.ok()?;
        let voters = raft.with_raft_state(|state| {
            state.membership_state.effective().membership().get_joint_config().clone()
        });
        Some(Self {
            lineage,
            vote: response.vote,
            last: response.last_log_id,
            voters: voters.await.ok()?,
            has_joined,
        })
    }
}

/// The answers of one round, including this supervisor's own.
struct Survey {
    configured: BTreeSet<u64>,
    responses: BTreeMap<u64, Standing>,
}

impl Survey {
    fn best(&self) -> Option<&Standing> {
        self.responses.values().max_by_key(|standing| standing.last)
    }

    fn floor(&self) -> Option<LogId> {
        self.best()?.last
    }

    /// The term and the candidate of the highest vote.
    fn highest_vote(&self) -> (u64, u64) {
        self.responses.values().map(|standing| rank(standing.vote)).max().unwrap_or_default()
    }

    fn voters(&self) -> &[BTreeSet<u64>] {
        let known = self.best().map(|best| &best.voters[..]).filter(|voters| !voters.is_empty());
        known.unwrap_or(std::slice::from_ref(&self.configured))
    }

    fn silent_voters(&self) -> BTreeSet<u64> {
        self.voters().iter().flatten().copied().filter(|id| !self.responses.contains_key(id)).collect()
    }

    /// Whether the silent voters can know nothing that matters. The latest leader or candidate must have
    /// answered, because it may still count an acknowledgement that this supervisor has forgotten.
    fn is_conclusive(&self) -> bool {
        let may_have_forgotten =
            |id: &&u64| self.responses.get(id).is_none_or(|standing| !standing.has_joined);
        let meets_every_majority =
            |voters: &BTreeSet<u64>| voters.iter().filter(may_have_forgotten).count() <= voters.len() / 2;
        let (_, candidate) = self.highest_vote();
        self.silent_voters().is_empty()
            || self.responses.contains_key(&candidate) && self.voters().iter().all(meets_every_majority)
    }

    fn has_majority(&self) -> bool {
        let answered =
            |voters: &BTreeSet<u64>| voters.iter().filter(|id| self.responses.contains_key(id)).count();
        self.voters().iter().all(|voters| answered(voters) > voters.len() / 2)
    }
}

fn rank(vote: Vote) -> (u64, u64) {
    (vote.leader_id.term, vote.leader_id.node_id)
}

/// Removes any earlier waiver when the supervisor starts. Returns true if the directory comes straight from a
/// restore, which means that this supervisor has never voted in the restored cluster.
pub(super) fn prepare(directory: &Path, stage: &Stage, lineage: Option<Lineage>) -> io::Result<bool> {
    Waiver::remove(directory)?;
    if lineage.is_none() || *stage == Stage::Joined {
        mark_used(directory)?;
    }
    Ok(!directory.join(USED_FILE).try_exists()?)
}

fn mark_used(directory: &Path) -> io::Result<()> {
    if !directory.join(USED_FILE).try_exists()? {
        File::create(directory.join(USED_FILE))?;
        File::open(directory)?.sync_all()?;
    }
    Ok(())
}

/// The task that takes a new store through the stages.
pub(super) struct Rejoin {
    pub(super) raft: Raft,
    pub(super) peers: Arc<Peers>,
    pub(super) view: Arc<LeadershipView>,
    pub(super) disk: Disk,
    pub(super) directory: PathBuf,
    /// A restore has prepared the directory, so there is nothing that this supervisor could have forgotten.
    pub(super) is_restored: bool,
}

impl Rejoin {
    pub(super) async fn run(self, timing: Timing) {
        // The connections last for all rounds, since each new one costs both sides a handshake.
        let others = self.peers.ids().filter(|id| *id != self.peers.node);
        let mut clients = others.map(|id| (id, Client::new(Arc::clone(&self.peers), id))).collect();
        while !self.view.has_joined() {
            let Some(survey) = self.survey(&mut clients).await else { return };
            if let Err(error) = self.advance(&survey).await {
                return self.view.fail(format!("it cannot join the other supervisors: {error}"));
            }
            tokio::time::sleep(timing.heartbeat).await;
        }
    }

    async fn survey(&self, clients: &mut BTreeMap<u64, Client>) -> Option<Survey> {
        let mut responses = BTreeMap::new();
        for (id, client) in clients {
            responses.extend(client.standing().await.map(|standing| (*id, standing)));
        }
        let own = Standing::own(&self.raft, &self.peers, &self.view).await?;
        responses.retain(|_, theirs: &mut Standing| theirs.lineage == own.lineage);
        responses.insert(self.peers.node, own);
        Some(Survey { configured: self.peers.ids().collect(), responses })
    }

    async fn advance(&self, survey: &Survey) -> anyhow::Result<()> {
        let waiver = Waiver::read(&self.directory);
        let is_sufficient =
            survey.is_conclusive() || (self.is_restored || waiver.is_some()) && survey.has_majority();
        // While a new cluster starts, there is no log yet, and silent peers are no cause for alarm.
        let is_blocked = !is_sufficient && survey.floor().is_some();
        *self.view.awaited() = if is_blocked { survey.silent_voters() } else { BTreeSet::new() };
        let stage = *self.view.stage.borrow();
        let floor = match stage {
            // Each survey gives a valid floor. A later one is lower if the best log has been lost meanwhile.
            Stage::CatchingUp { floor } if is_sufficient => floor.min(survey.floor()),
            Stage::CatchingUp { floor } => floor,
            _ if is_sufficient && self.adopt_highest_vote(survey).await => {
                mark_used(&self.directory)?;
                survey.floor()
            }
            _ => return Ok(()),
        };
        self.view.stage.send_replace(Stage::CatchingUp { floor });
        if survey.responses[&self.peers.node].last >= floor {
            if let Some(Waiver { reason }) = waiver {
                tracing::warn!(
                    "this supervisor votes without having heard from all others; the loss was accepted by {reason}"
                );
            }
            let stored = self.disk.write(Durability::Immediate, |transaction| {
                transaction.open_table(META)?.remove(meta::IS_NEW)?;
                Ok(())
            });
            stored.await?;
            self.view.awaited().clear();
            self.view.stage.send_replace(Stage::Joined);
        }
        Ok(())
    }

    /// Raises this supervisor's vote to the highest one that it may have cast, and returns whether that
    /// succeeded. The candidate is not told, so this elects nobody.
    async fn adopt_highest_vote(&self, survey: &Survey) -> bool {
        let vote = match survey.highest_vote() {
            // Without any log there is no leader to reject, and Raft cannot found a log after it has voted.
            _ if survey.floor().is_none() => return true,
            // This supervisor must not continue a term that it led before it lost its store. No node has id 0.
            (term, candidate) if candidate == self.peers.node => Vote::new(term + 1, 0),
            (term, candidate) => Vote::new(term, candidate),
        };
        let response = self.raft.vote(VoteRequest::new(vote, survey.floor())).await;
        response.is_ok_and(|response| rank(response.vote) >= rank(vote))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A survey by supervisor 1 among `count` voters, whose latest leader is supervisor 2.
    fn is_conclusive(count: u64, joined: &[u64], new: &[u64]) -> bool {
        let old = Standing { vote: Vote::new(3, 2), has_joined: true, ..Standing::default() };
        let new = new.iter().chain(&[1]).map(|id| (*id, Standing::default()));
        let responses = joined.iter().map(|id| (*id, old.clone())).chain(new).collect();
        Survey { configured: (1..=count).collect(), responses }.is_conclusive()
    }

    #[test]
    fn a_survey_needs_all_voters_or_the_leader_and_a_member_of_every_majority() {
        assert!(is_conclusive(1, &[], &[]) && is_conclusive(3, &[], &[2, 3]) && is_conclusive(3, &[2], &[3]));
        assert!(!is_conclusive(3, &[2], &[]) && !is_conclusive(3, &[], &[2]));
        assert!(is_conclusive(5, &[2, 3, 4], &[]));
        assert!(!is_conclusive(5, &[3, 4, 5], &[]) && !is_conclusive(5, &[2, 3], &[4]));
    }
}
