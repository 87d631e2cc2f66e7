//! Compares this supervisor's applied records with those of the other voters.
//!
//! Raft cannot detect that two supervisors have different committed histories. That can happen if a
//! supervisor's store is restored from an old copy, or if a supervisor returns after an operator chose to
//! continue without its data. Without this comparison, the cluster would keep trading and fail only at a
//! later change of leader.

use super::client::{Client, Peers};
use super::config::Timing;
use super::leadership::LeadershipView;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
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

/// Asks each other voter for the digest of the records that both have applied, until the runtime ends.
pub(super) async fn compare(peers: Arc<Peers>, view: Arc<LeadershipView>, timing: Timing) {
    let mut clients = BTreeMap::new();
    loop {
        tokio::time::sleep(timing.election_max).await;
        let (voters, mut differing) = (view.voters().clone(), BTreeSet::new());
        for voter in voters.into_iter().filter(|voter| u64::from(voter.0) != peers.node) {
            let client =
                clients.entry(voter).or_insert_with(|| Client::new(Arc::clone(&peers), voter.0.into()));
            let count = view.agreement().hashes.len();
            if client
                .digest(count)
                .await
                .is_some_and(|theirs| view.agreement().digest(theirs.count) != theirs)
            {
                differing.insert(voter);
            }
        }
        view.agreement().differing = differing;
    }
}
