//! A *lineage* distinguishes the control log of a restored or recovered cluster from all earlier control logs,
//! so that a host that missed the restore or the recovery is fenced out. A cluster that has had neither has no
//! lineage.
//!
//! A restore runs on each host separately, so each supervisor starts with its own lineage for the same
//! restored position. Supervisors with empty logs converge on the lowest one. That lineage's founder
//! bootstraps the log once a majority has adopted it.

use super::config::RaftLogError;
pub(super) use backup::Lineage;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// This supervisor's lineage, if it has one. It changes while the log is empty, and in a recovery.
#[derive(Debug)]
pub(super) struct OwnLineage {
    directory: PathBuf,
    lineage: Mutex<Option<Lineage>>,
}

impl OwnLineage {
    pub(super) fn read(directory: &Path) -> Result<Self, RaftLogError> {
        let path = directory.to_owned();
        let lineage = Lineage::read(directory).map_err(|source| match source.kind() {
            ErrorKind::InvalidData => RaftLogError::Damaged { path, reason: source.to_string() },
            _ => RaftLogError::Io { path, source },
        })?;
        Ok(Self { directory: directory.to_owned(), lineage: Mutex::new(lineage) })
    }

    fn lock(&self) -> MutexGuard<'_, Option<Lineage>> {
        self.lineage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn get(&self) -> Option<Lineage> {
        *self.lock()
    }

    /// Adopts another supervisor's lineage. It is persisted first, so it is on disk before any log entry of
    /// that lineage.
    pub(super) fn adopt(&self, lineage: Lineage) {
        match lineage.write(&self.directory) {
            Ok(()) => *self.lock() = Some(lineage),
            Err(error) => tracing::error!(%error, "cannot write into {}", self.directory.display()),
        }
    }

    /// Adopts `lineage` unless this supervisor's is at least as new. Returns false if it cannot be stored.
    pub(super) fn advance_to(&self, lineage: Lineage) -> bool {
        if lineage.is_newer_than(self.get()) {
            self.adopt(lineage);
        }
        !lineage.is_newer_than(self.get())
    }
}

/// A peer's report of its lineage and whether its control log is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PeerLog {
    pub(super) lineage: Option<Lineage>,
    pub(super) is_empty: bool,
}

/// Chooses the lineage (the id of a restored cluster's control log) that a supervisor with an empty log
/// should adopt. Also returns whether a majority of all `count` supervisors will then have that lineage.
/// `peers` holds the responses received.
pub(super) fn choose(own: Option<Lineage>, peers: &[PeerLog], count: usize) -> Option<(Lineage, bool)> {
    let fits = |lineage: &Lineage| own.is_none_or(|own| own.restored == lineage.restored);
    let among_peers = |lineage: &Lineage| peers.iter().filter(|peer| peer.lineage == Some(*lineage)).count();
    let has_majority =
        |lineage: &Lineage| among_peers(lineage) + usize::from(own == Some(*lineage)) > count / 2;
    let all = peers.iter().filter_map(|peer| peer.lineage).chain(own);
    // Adopt the lineage of a peer whose log is not empty only if a majority has that lineage. Otherwise the
    // peer may be a host that missed this restore and still has the log from an earlier one.
    let unused = peers.iter().filter(|peer| peer.is_empty).filter_map(|peer| peer.lineage).chain(own);
    let agreed = all.filter(fits).find(has_majority);
    let chosen =
        agreed.or_else(|| unused.filter(fits).min_by_key(|lineage| (lineage.founder, lineage.epoch)))?;
    Some((chosen, among_peers(&chosen) + 1 > count / 2))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::{Epoch, NodeId, Position, Seq};

    fn lineage(restored: u64, founder: u16, epoch: u32) -> Lineage {
        let restored = Position { seq: Seq(restored), ..Position::GENESIS };
        Lineage { restored, founder: NodeId(founder), epoch: Epoch(epoch) }
    }

    fn peer(lineage: Lineage, is_empty: bool) -> PeerLog {
        PeerLog { lineage: Some(lineage), is_empty }
    }

    #[test]
    fn two_restored_supervisors_agree_and_ignore_the_log_of_an_earlier_restore_of_the_same_history() {
        let (earlier, second, third) = (peer(lineage(9, 1, 50), false), lineage(9, 2, 70), lineage(9, 3, 71));
        assert_eq!(choose(Some(second), &[earlier, peer(third, true)], 3), Some((second, false)));
        assert_eq!(choose(Some(third), &[earlier, peer(second, true)], 3), Some((second, true)));
        assert_eq!(choose(Some(second), &[earlier, peer(second, true)], 3), Some((second, true)));
    }

    #[test]
    fn a_host_that_is_restored_later_joins_only_with_the_same_history() {
        let running = [peer(lineage(9, 2, 70), false); 2];
        assert_eq!(choose(Some(lineage(9, 1, 90)), &running, 3), Some((lineage(9, 2, 70), true)));
        assert_eq!(choose(Some(lineage(8, 1, 90)), &running, 3), Some((lineage(8, 1, 90), false)));
        assert_eq!(choose(None, &running, 3), Some((lineage(9, 2, 70), true)));
    }

    #[test]
    fn a_cluster_that_was_never_restored_has_none() {
        assert_eq!(choose(None, &[PeerLog { lineage: None, is_empty: true }], 3), None);
    }
}
