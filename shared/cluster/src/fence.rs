//! Fences off the hosts that missed a restore or a recovery.
//!
//! Such an *abandoned* host knows epochs, terms and decisions that the survivors do not. The survivors
//! therefore skip to an epoch that the old cluster cannot have reached ([`fencing_epoch`]). Loggers then
//! reject the abandoned sequencers, and no abandoned log outranks theirs. An abandoned supervisor that was
//! only cut off keeps announcing its decisions, so every node ignores those too ([`AnnouncedEpochs`]). Neither
//! step needs the abandoned host's cooperation, so both work whichever release it runs.

use crate::message::Message;
use std::collections::BTreeMap;
use wire::{Epoch, Nanos, NodeId};

/// 2026-01-01, in seconds since 1970. The fencing epoch is the number of seconds elapsed since then.
const ORIGIN: u64 = 1_767_225_600;
/// The highest epoch that is derived from the clock. It leaves room for a billion more epochs below the
/// highest number that fits in a stream's MoldUDP64 session name.
const MAX_FROM_CLOCK: u64 = 1 << 30;

/// Chooses an epoch above all those of the old cluster, which may have gone through an unknown number of
/// epochs after `last`. Epochs are granted far less often than once a second, so the number of seconds since
/// 2026 exceeds them all, even after an earlier restore or recovery.
#[must_use]
pub fn fencing_epoch(last: Epoch, now: Nanos) -> Epoch {
    // The cast is lossless because of the limit.
    let seconds = (now.0 / Nanos::SECOND.0).saturating_sub(ORIGIN).min(MAX_FROM_CLOCK) as u32;
    // If this host's clock is too far behind to exceed `last`, skip 2^16 epochs instead.
    Epoch(seconds.max(last.0.saturating_add(if seconds > last.0 { 1 } else { 1 << 16 })))
}

/// The latest grant that each supervisor has announced. A supervisor whose grant is older than another one's
/// is abandoned or lags. In both cases, its other decisions are outdated too.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AnnouncedEpochs {
    by_supervisor: BTreeMap<NodeId, Epoch>,
    highest: Option<Epoch>,
}

impl AnnouncedEpochs {
    /// Handles a message of the control group, and returns false if it is an outdated decision.
    ///
    /// Incarnations and reports of a lost quorum always pass. A recovery needs them before its first grant,
    /// while the survivors' epoch may still be the lower one.
    pub fn admit(&mut self, from: NodeId, message: &Message) -> bool {
        if let Message::Granted(grant) = message {
            self.by_supervisor.insert(from, grant.epoch);
            self.highest = self.highest.max(Some(grant.epoch));
        }
        let announced = self.by_supervisor.get(&from).copied();
        match message {
            // Engines send this message too, and they announce no grants.
            Message::HotEngine(_) => announced.is_none() || announced == self.highest,
            Message::Granted(_)
            | Message::Reserved(_)
            | Message::OperatorCommands(_)
            | Message::LaterOperatorCommands(_)
            | Message::Drained { .. }
            | Message::Quarantined(_)
            | Message::Disputes(_) => announced == self.highest,
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Electorate, Grant, HotEngine, Quorum};
    use wire::Term;
    use wire::command::{AdoptedHistory, CommitStart};

    #[test]
    fn the_fencing_epoch_is_far_above_the_last_one_whatever_the_clock_says() {
        let year = 365 * 86_400;
        for seconds in [0, ORIGIN + year, ORIGIN + 200 * year] {
            let first = fencing_epoch(Epoch(7), Nanos(seconds * Nanos::SECOND.0));
            assert!(first.0 > 1 << 16 && first.0 < 36_u32.pow(6) / 2, "{first}");
            let second = fencing_epoch(Epoch(first.0 + 3), Nanos((seconds + 60) * Nanos::SECOND.0));
            assert!(second.0 > first.0 + 50);
        }
    }

    fn granted(epoch: u32) -> Message {
        Message::Granted(Grant {
            epoch: Epoch(epoch),
            sequencer: NodeId(9),
            nonce: 1,
            loggers: Electorate::default(),
            quorum: Quorum::All(Electorate::default()),
            opening: CommitStart::AtStart,
            adopted: AdoptedHistory::Whole,
            started: true,
        })
    }

    #[test]
    fn decisions_count_only_from_supervisors_that_know_the_latest_grant() {
        let [survivor, abandoned, engine] = [1, 2, 3].map(NodeId);
        let hot = HotEngine { term: Term(90), engine, token: 1, successor: None, snapshot_writer: None };
        let decisions = [
            Message::OperatorCommands(Vec::new()),
            Message::LaterOperatorCommands(Vec::new()),
            Message::Drained { moves: 90, nodes: Vec::new() },
            Message::Quarantined(Vec::new()),
            Message::Disputes(crate::Disputes::default()),
            Message::HotEngine(hot),
        ];
        let mut epochs = AnnouncedEpochs::default();
        assert!(epochs.admit(survivor, &granted(1_000)));
        assert!(!epochs.admit(abandoned, &decisions[0]), "its grant was lost on the way");
        assert!(!epochs.admit(abandoned, &granted(7)));
        for decision in &decisions {
            assert!(epochs.admit(survivor, decision) && !epochs.admit(abandoned, decision), "{decision:?}");
        }
        assert!(epochs.admit(engine, &Message::HotEngine(hot)));
        // The operator has emptied its directory, and it has caught up.
        assert!(epochs.admit(abandoned, &granted(1_000)));
        assert!(decisions.iter().all(|decision| epochs.admit(abandoned, decision)));
    }
}
