//! Lets the thread that syncs the log send the acknowledgement itself, instead of waking the logger's thread.
//!
//! The logger still decides what may be acknowledged. It offers the acknowledgement of its last written frame,
//! and withdraws all offers before it promises or enters an epoch or gives up its incarnation. The log is
//! truncated only after entering an epoch, and before anything in that epoch is offered.
//!
//! ```text
//!   logger's thread    write, offer ────────── (withdraw, then promise) ─────────────►
//!   syncing thread            take ── fdatasync ── confirm ── send, unless withdrawn
//! ```
//!
//! No lock is held while sending. An acknowledgement that was valid when it was confirmed, but leaves later, is
//! indistinguishable from one that the network has delayed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::{Ack, Seq};

/// Hands an acknowledgement from the logger's thread to the syncing thread, which sends it after its next
/// sync. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct PendingAck(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    offered: Option<Ack>,
    withdrawals: u64,
}

/// An acknowledgement whose sync is in progress. Only [`PendingAck::confirm`] releases it.
#[derive(Clone, Copy, Debug)]
pub struct UnsyncedAck {
    ack: Ack,
    withdrawals: u64,
}

impl PendingAck {
    fn state(&self) -> MutexGuard<'_, State> {
        // Poisoning is safe to ignore, because no update of the state can panic halfway.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Hands the syncing thread an acknowledgement to send once the frame is on disk. It replaces any earlier
    /// one that is still waiting, since acknowledgements are cumulative.
    pub(crate) fn offer(&self, ack: Ack) {
        self.state().offered = Some(ack);
    }

    /// Cancels every acknowledgement that was handed to the syncing thread and not yet confirmed, including
    /// one whose sync is in progress.
    pub(crate) fn withdraw(&self) {
        let mut state = self.state();
        *state = State { offered: None, withdrawals: state.withdrawals + 1 };
    }

    /// Takes the latest acknowledgement that is waiting for a sync. Call it before the sync begins, so that
    /// the sync is certain to cover the acknowledged frame.
    #[must_use]
    pub fn take(&self) -> Option<UnsyncedAck> {
        let mut state = self.state();
        Some(UnsyncedAck { ack: state.offered.take()?, withdrawals: state.withdrawals })
    }

    /// Call this after syncing the log up to `synced`. Returns the acknowledgement to send, or `None` if the
    /// sync did not cover it or the logger has withdrawn it in the meantime.
    #[must_use]
    pub fn confirm(&self, UnsyncedAck { ack, withdrawals }: UnsyncedAck, synced: Seq) -> Option<Ack> {
        (ack.position.seq <= synced && withdrawals == self.state().withdrawals).then_some(ack)
    }
}
