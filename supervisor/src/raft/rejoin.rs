//! Keeps a supervisor with a newly created store from voting until it has recovered any Raft state that it
//! may have lost.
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

use super::abandon::Abandonment;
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

/// The name of a marker file which records that this supervisor has taken part in Raft with this directory. A
/// directory that has lost its Raft store otherwise looks like one that a restore has just prepared: both
/// contain a restore id (lineage) and no store. Only in the restored one is it certain that the supervisor
/// has not lost any votes.
const USED_FILE: &str = "used";

/// How fully this supervisor takes part in Raft. One with a newly created store may have lost votes and
/// entries, so it first queries its peers, then catches up, and only then joins without restrictions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Surveying,
    /// The supervisor accepts entries, but votes only for a candidate whose log ends at `floor` or later.
    /// `floor` is the end of the best log that its peers reported, so such a log has every entry that was
    /// committed before they were queried.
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

/// A supervisor's Raft state, as it reports it to a peer that has a newly created store and is finding out
/// what it may have lost.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct RaftState {
    pub(super) lineage: Option<Lineage>,
    pub(super) vote: Vote,
    pub(super) last: Option<LogId>,
    /// The voters according to its log: two sets during joint consensus, and none if they are unknown.
    pub(super) voters: Vec<BTreeSet<u64>>,
    pub(super) has_joined: bool,
}

impl RaftState {
    /// A vote request in term 0, used only as a query. It changes nothing at the receiver, but the response
    /// contains the receiver's current vote and the end of its log.
    pub(super) fn probe() -> VoteRequest<u64> {
        VoteRequest::new(Vote::default(), None)
    }

    /// Reads this supervisor's own vote, log end and voters. Returns `None` if Raft has stopped.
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

/// The Raft state that each supervisor, including this one, reported in one round of queries.
struct Survey {
    configured: BTreeSet<u64>,
    responses: BTreeMap<u64, RaftState>,
}

impl Survey {
    fn best(&self) -> Option<&RaftState> {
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

    /// Whether enough voters have responded to reveal every vote and committed entry that this supervisor may
    /// have lost. That is so if all have responded. Otherwise, every possible majority must include a voter
    /// that has responded and has fully joined. The latest leader or candidate must also have responded,
    /// because it may still be counting an acknowledgement that this supervisor sent before it lost its
    /// store.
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

/// Called at startup. Removes any earlier waiver, which is an operator's permission for this supervisor to
/// vote without having heard from enough of its peers. Returns true if the directory comes straight from a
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

/// The task that lets a supervisor with a newly created store join Raft safely: it queries the peers, waits
/// until the log has caught up, and then lifts the restrictions on voting.
pub(super) struct Rejoin {
    pub(super) raft: Raft,
    pub(super) peers: Arc<Peers>,
    pub(super) view: Arc<LeadershipView>,
    pub(super) disk: Disk,
    pub(super) directory: PathBuf,
    /// Set once an operator has accepted the loss of the supervisors that do not respond.
    pub(super) abandonment: Option<Abandonment>,
}

impl Rejoin {
    pub(super) async fn run(mut self, timing: Timing) {
        // The connections last for all rounds, since each new one costs both sides a handshake.
        let others = self.peers.ids().filter(|id| *id != self.peers.node);
        let mut clients = others.map(|id| (id, Client::new(Arc::clone(&self.peers), id))).collect();
        while !self.view.has_joined() {
            let Some(survey) = self.survey(&mut clients).await else { return };
            if let Err(error) = self.advance(&survey).await {
                return self.view.fail(format!("it cannot join the other supervisors: {error}"));
            }
            // This comes last, so that the survey on which this supervisor joins is taken after the fence.
            let obstacle = self.follow_waiver(&survey, &mut clients).await.err();
            *self.view.obstacle() =
                obstacle.filter(|_| !self.view.has_joined()).map(|error| error.to_string());
            tokio::time::sleep(timing.heartbeat).await;
        }
    }

    /// Takes an operator's waiver, and fences off the silent supervisors once a majority has responded.
    async fn follow_waiver(
        &mut self,
        survey: &Survey,
        clients: &mut BTreeMap<u64, Client>,
    ) -> anyhow::Result<()> {
        let silent = survey.silent_voters();
        if let Some(waiver) = Waiver::read(&self.directory)? {
            Waiver::remove(&self.directory)?;
            self.abandonment = Some(Abandonment::new(waiver, silent.clone()));
        }
        let is_needed = !survey.is_conclusive() && !self.view.has_joined();
        let Some(abandonment) = self.abandonment.as_mut().filter(|_| is_needed) else { return Ok(()) };
        if survey.has_majority() && abandonment.covers(&silent) {
            abandonment.begin(survey.responses.keys().copied(), &self.peers, &self.view);
        }
        abandonment.advance(&self.peers, clients).await;
        match abandonment.unconfirmed().next() {
            Some(node) => anyhow::bail!(
                "the supervisor with id {node} has not confirmed that it shuts out the missing ones"
            ),
            None => Ok(()),
        }
    }

    async fn survey(&self, clients: &mut BTreeMap<u64, Client>) -> Option<Survey> {
        let mut responses = BTreeMap::new();
        for (id, client) in clients {
            responses.extend(client.standing().await.map(|standing| (*id, standing)));
        }
        let own = RaftState::own(&self.raft, &self.peers, &self.view).await?;
        responses.retain(|_, theirs: &mut RaftState| theirs.lineage == own.lineage);
        responses.insert(self.peers.node, own);
        Some(Survey { configured: self.peers.ids().collect(), responses })
    }

    async fn advance(&self, survey: &Survey) -> anyhow::Result<()> {
        let is_waived = self.abandonment.as_ref().is_some_and(|abandonment| {
            abandonment.is_complete() && abandonment.covers(&survey.silent_voters())
        });
        let is_sufficient =
            survey.is_conclusive() || (self.peers.is_restored || is_waived) && survey.has_majority();
        // Report unresponsive peers as blocking this supervisor only if some supervisor has a log. If none
        // has, a new cluster is starting, and it is normal that not all peers are up yet.
        let is_blocked = !is_sufficient && survey.floor().is_some();
        *self.view.awaited() = if is_blocked { survey.silent_voters() } else { BTreeSet::new() };
        let stage = *self.view.stage.borrow();
        let floor = match stage {
            // `floor` is the log position that this supervisor must reach before it joins. Every sufficient
            // round of responses yields a safe value, so use the lowest. A later round yields a lower one if
            // the best log has been lost in the meantime.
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

    /// Sets this supervisor's Raft vote to the highest one that any peer reported, since it may have cast
    /// that vote before it lost its store. Returns whether that succeeded. The vote is recorded only locally
    /// and not sent to the candidate, so it cannot elect anyone.
    async fn adopt_highest_vote(&self, survey: &Survey) -> bool {
        let vote = match survey.highest_vote() {
            // No supervisor has a log yet, so there is no deposed leader to guard against. Do not vote,
            // because openraft cannot initialise a new log on a node that has voted.
            _ if survey.floor().is_none() => return true,
            // The highest vote is for this supervisor itself, which must not resume a term that it led before
            // it lost its store. Move to the next term instead, with a vote for id 0, which no node has.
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
        let old = RaftState { vote: Vote::new(3, 2), has_joined: true, ..RaftState::default() };
        let new = new.iter().chain(&[1]).map(|id| (*id, RaftState::default()));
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
