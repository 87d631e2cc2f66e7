//! Decides whether the gateway halts new orders because the engines have diverged.

use cluster::Disputes;
use node::configuration::Divergence;

/// Stops new orders while two engines differ and it is not known which one is wrong, unless the configuration
/// says to follow the hot one.
#[derive(Clone, Debug)]
pub(crate) struct TradingHalt {
    policy: Divergence,
    /// The newest dispute state from the supervisors, whose messages can be delayed or duplicated.
    disputes: Disputes,
}

impl TradingHalt {
    pub(crate) fn new(policy: Divergence) -> Self {
        Self { policy, disputes: Disputes::default() }
    }

    /// Applies a supervisor's announcement of the dispute state, unless it is stale or a duplicate.
    pub(crate) fn handle_disputed(&mut self, disputes: Disputes) {
        if disputes.rank() <= self.disputes.rank() {
            return;
        }
        let was_open = self.disputes.open.is_some();
        self.disputes = disputes;
        let Disputes { number, open, .. } = &self.disputes;
        match (open, self.policy) {
            (Some(_), Divergence::Halt) => tracing::warn!(
                dispute = number,
                "engines differ: new requests are rejected until it is decided which one is right"
            ),
            (Some(_), Divergence::Follow) => tracing::warn!(
                dispute = number,
                "engines differ: continuing with the hot engine's events, which may be wrong (engine.divergence = \"follow\")"
            ),
            (None, _) if was_open => {
                tracing::info!(dispute = number, "the dispute is decided: requests are accepted again");
            }
            (None, _) => {}
        }
    }

    /// Whether new orders must be rejected because of an open dispute.
    #[inline]
    pub(crate) fn is_active(&self) -> bool {
        self.policy == Divergence::Halt && self.is_disputed()
    }

    /// Whether engines differ, and it is not decided which one is right.
    #[inline]
    pub(crate) fn is_disputed(&self) -> bool {
        self.disputes.open.is_some()
    }
}
