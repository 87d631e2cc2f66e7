//! Carries out an operator's decision to continue without some supervisors.
//!
//! An abandoned supervisor may have a higher term and a longer log than the survivors, so it would win the
//! next election if it returned. Before the survivors count as a majority, they therefore move to a new
//! [lineage](super::lineage), as after a restore. Unlike after a restore, they keep their control log.

use super::client::{Client, Peers};
use super::leadership::LeadershipView;
use super::lineage::Lineage;
use backup::Waiver;
use cluster::fence::fencing_epoch;
use std::collections::{BTreeMap, BTreeSet};
use wire::{NodeId, Position};

/// The progress of one accepted loss.
pub(super) struct Abandonment {
    waiver: Waiver,
    /// The voters that were silent when the operator decided.
    abandoned: BTreeSet<u64>,
    /// The new lineage, and the survivors that have yet to confirm it. `None` until a majority has responded.
    fence: Option<(Lineage, BTreeSet<u64>)>,
    is_complete: bool,
}

impl Abandonment {
    pub(super) fn new(waiver: Waiver, abandoned: BTreeSet<u64>) -> Self {
        Self { waiver, abandoned, fence: None, is_complete: false }
    }

    /// Whether the operator has given up all these voters.
    pub(super) fn covers(&self, silent: &BTreeSet<u64>) -> bool {
        silent.is_subset(&self.abandoned)
    }

    /// Whether all survivors have the new lineage.
    pub(super) fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// The survivors that have not confirmed the new lineage.
    pub(super) fn unconfirmed(&self) -> impl Iterator<Item = u64> {
        self.fence.iter().flat_map(|(_, unconfirmed)| unconfirmed).copied()
    }

    /// Chooses the new lineage for `survivors`, unless one has been chosen.
    pub(super) fn begin(
        &mut self,
        survivors: impl Iterator<Item = u64>,
        peers: &Peers,
        view: &LeadershipView,
    ) {
        self.fence.get_or_insert_with(|| {
            let before = peers.lineage.get();
            let known = view.known_epoch().max(before.map(|lineage| lineage.epoch).unwrap_or_default());
            let lineage = Lineage {
                restored: before.map_or(Position::GENESIS, |lineage| lineage.restored),
                founder: NodeId(u16::try_from(peers.node).expect("it was made from a node id")),
                epoch: fencing_epoch(known, view.now()),
            };
            (lineage, survivors.filter(|id| *id != peers.node).collect())
        });
    }

    /// Asks the remaining survivors to adopt the new lineage, and adopts it once all have. This supervisor
    /// goes last because its log is empty: if it stops midway, it gets the lineage from the others.
    pub(super) async fn advance(&mut self, peers: &Peers, clients: &mut BTreeMap<u64, Client>) {
        let Some((lineage, unconfirmed)) = self.fence.as_mut().filter(|_| !self.is_complete) else { return };
        for (id, client) in clients {
            if unconfirmed.contains(id) && client.fence(*lineage).await {
                unconfirmed.remove(id);
            }
        }
        self.is_complete = unconfirmed.is_empty() && peers.lineage.advance_to(*lineage);
        if self.is_complete {
            let (abandoned, reason) = (&self.abandoned, &self.waiver.reason);
            tracing::warn!(?abandoned, epoch = %lineage.epoch, "the missing supervisors are fenced off; the loss was accepted by {reason}");
        }
    }
}
