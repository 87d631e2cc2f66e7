//! Compares this supervisor's lineage and applied records with those of the other voters.
//!
//! Raft cannot detect that two supervisors have different committed histories. That can happen if a
//! supervisor's store is restored from an old copy.
//! Without this comparison, the cluster would keep trading and fail only at a
//! later change of leader.

use super::client::{Client, Peers};
use super::config::Timing;
use super::leadership::LeadershipView;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use twox_hash::XxHash3_64;
use wire::NodeId;

/// The digest of a supervisor's first `count` applied records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Digest {
    count: usize,
    hash: u64,
}

/// This supervisor's digests, and the result of comparing them.
#[derive(Debug, Default)]
pub(super) struct Agreement {
    /// The running hash after each applied record.
    hashes: Vec<u64>,
    /// The voters whose records differed at the last comparison.
    pub(super) differing: BTreeSet<NodeId>,
    /// Whether a majority of the supervisors has continued without this one, after a restore or a recovery.
    pub(super) is_shut_out: bool,
}

impl Agreement {
    pub(super) fn push(&mut self, index: u64, record: &[u8]) {
        self.hashes.push(XxHash3_64::oneshot_with_seed(self.digest(usize::MAX).hash ^ index, record));
    }

    /// The digest of the first `count` records, or of all records if there are fewer.
    pub(super) fn digest(&self, count: usize) -> Digest {
        let count = count.min(self.hashes.len());
        Digest { count, hash: self.hashes[..count].last().copied().unwrap_or(0) }
    }
}

/// Asks each other supervisor for its lineage, and each voter of the same lineage for the digest of the records
/// that both have applied, until the runtime ends.
pub(super) async fn compare(peers: Arc<Peers>, view: Arc<LeadershipView>, timing: Timing) {
    let others = peers.ids().filter(|id| *id != peers.node);
    let mut clients: Vec<_> = others.map(|id| (id, Client::new(Arc::clone(&peers), id))).collect();
    loop {
        tokio::time::sleep(timing.election_max).await;
        let (voters, mut differing, mut of_other_lineage) = (view.voters().clone(), BTreeSet::new(), 0);
        for (id, client) in &mut clients {
            if let Some(log) = client.log().await.filter(|log| log.lineage != peers.lineage.get()) {
                of_other_lineage += usize::from(!log.is_empty);
            } else if let Some(voter) = voters.iter().find(|voter| u64::from(voter.0) == *id) {
                let count = view.agreement().hashes.len();
                let theirs = client.digest(count).await;
                if theirs.is_some_and(|theirs| view.agreement().digest(theirs.count) != theirs) {
                    differing.insert(*voter);
                }
            }
        }
        // Only a majority counts, so that one abandoned peer cannot make a survivor advise its own removal.
        let is_shut_out = of_other_lineage > peers.ids().count() / 2;
        let mut agreement = view.agreement();
        (agreement.differing, agreement.is_shut_out) = (differing, is_shut_out);
    }
}
