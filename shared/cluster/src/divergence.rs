//! Types for detecting and resolving divergence between engines.
//!
//! Engines with different limits would diverge, so they compare their limits at startup. If two engines
//! execute the same commands and still reach different states, they are in *dispute*. A replay of the log
//! shows which one is wrong, and that process is fenced.

use serde::{Deserialize, Serialize};
use std::fmt;
use wire::{Digest, NodeId, Position, Seq};

/// One side of a dispute (two engines with different states): an engine process and its running digest at the
/// log position where the two were compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DisputedDigest {
    /// The engine.
    pub engine: NodeId,
    /// Identifies its process.
    pub token: u64,
    /// Its running digest.
    pub digest: Digest,
}

/// Two engines that executed the same commands and have different states. At least one of them is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Dispute {
    /// A committed position at which the engines differ. They may have diverged earlier; only a replay can
    /// tell.
    pub at: Position,
    /// The digests of both engines, the one with the lower id first.
    pub between: [DisputedDigest; 2],
}

impl Dispute {
    /// Whether it is well-formed: two engines in the order of their ids, with different digests.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        let [one, other] = &self.between;
        one.engine < other.engine && one.digest != other.digest
    }

    /// The digest that the given engine process reported, if it is a party to the dispute.
    #[must_use]
    pub fn digest_of(&self, engine: NodeId, token: u64) -> Option<DisputedDigest> {
        self.between.into_iter().find(|said| (said.engine, said.token) == (engine, token))
    }
}

/// The result of an engine's replay of the log, which shows which of two diverged engines is wrong. The
/// engine replays into a separate copy of the state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReplayFinding {
    /// The number of the dispute.
    pub number: u64,
    /// Identifies the engine's process.
    pub token: u64,
    /// The sequence number of the snapshot from which the replay started; 0 if it started with the first
    /// frame.
    pub from: Seq,
    /// The digest of the replay at the position of the dispute.
    pub replayed: Digest,
    /// Where the engine's own state differs from the replay.
    pub differs: DivergencePoint,
}

/// Where an engine's state differs from a replay of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DivergencePoint {
    /// The engine matches the replay up to the disputed position.
    Nowhere,
    /// The engine first differs from the replay at this position.
    From(Position),
    /// The engine diverged at or before this position. Its earlier digests are no longer available.
    Before(Position),
}

impl fmt::Display for DivergencePoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nowhere => f.write_str("nowhere"),
            Self::From(first) => write!(f, "from {first} on"),
            Self::Before(place) => write!(f, "at {place} already"),
        }
    }
}

/// An engine process whose state was found to differ from a replay of the log. Its events are permanently
/// ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FencedEngine {
    /// The engine.
    pub engine: NodeId,
    /// Identifies its process.
    pub token: u64,
    /// The number of the dispute.
    pub number: u64,
    /// Where its state became wrong.
    pub differs: DivergencePoint,
}

/// The state of all disputes. A dispute arises when two engines compute different states from the same log.
/// Disputes are numbered from 1, and only one can be open at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Disputes {
    /// The number of the last dispute; 0 before the first.
    pub number: u64,
    /// The last dispute, while it is open.
    pub open: Option<Dispute>,
    /// The last fenced process of each engine.
    pub fenced: Vec<FencedEngine>,
}

impl Disputes {
    /// A sort key that increases each time a dispute is opened or settled.
    #[must_use]
    pub fn rank(&self) -> (u64, bool) {
        (self.number, self.open.is_none())
    }

    /// The entry that fences this process, if it is fenced.
    #[must_use]
    pub fn fence_of(&self, engine: NodeId, token: u64) -> Option<FencedEngine> {
        self.fenced.iter().copied().find(|fenced| (fenced.engine, fenced.token) == (engine, token))
    }
}

/// An engine's limits, keyed by their names in the `[engine]` configuration section. The set of keys can
/// differ between releases.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EngineLimits {
    /// Identifies the engine's process.
    pub token: u64,
    /// The names and values.
    pub limits: Vec<(String, u64)>,
}

/// A limit that has different values at two engines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LimitDifference {
    /// The name of the limit.
    pub name: String,
    /// The value at this engine.
    pub here: u64,
    /// The value at the other one.
    pub there: u64,
}

impl fmt::Display for LimitDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is {} here and {} there", self.name, self.here, self.there)
    }
}

impl EngineLimits {
    /// The limits that both engines know and that have different values.
    #[must_use]
    pub fn differences(&self, other: &Self) -> Vec<LimitDifference> {
        let there =
            |name: &str| other.limits.iter().find(|(known, _)| known == name).map(|(_, there)| *there);
        let both = self.limits.iter().filter_map(|(name, here)| Some((name, *here, there(name)?)));
        both.filter(|(_, here, there)| here != there)
            .map(|(name, here, there)| LimitDifference { name: name.clone(), here, there })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::{decode, encode};
    use crate::message::{Envelope, Message};
    use wire::{Chain, Epoch};

    /// More engines than any cluster has.
    const ENGINES: u16 = 16;

    #[test]
    fn the_longest_message_about_disputes_fits_in_a_datagram() {
        let at = Position { epoch: Epoch(u32::MAX), seq: Seq(u64::MAX), chain: Chain(u64::MAX) };
        let testimony =
            |engine| DisputedDigest { engine: NodeId(engine), token: u64::MAX, digest: Digest(u64::MAX) };
        let fenced = |n| FencedEngine {
            engine: NodeId(u16::MAX - n),
            token: u64::MAX,
            number: u64::MAX,
            differs: DivergencePoint::Before(at),
        };
        let disputes = Disputes {
            number: u64::MAX,
            open: Some(Dispute { at, between: [testimony(u16::MAX - 1), testimony(u16::MAX)] }),
            fenced: (0..ENGINES).map(fenced).collect(),
        };
        let message = Message::Disputes(disputes);
        let envelope = Envelope { cluster: u64::MAX, from: NodeId(u16::MAX), message };
        let bytes = encode(&envelope).expect("it fits a datagram");
        assert_eq!(decode::<Envelope>(&bytes), Ok(envelope));
    }

    #[test]
    fn a_later_state_has_a_greater_rank() {
        let at = Position::GENESIS;
        let testimony =
            |engine| DisputedDigest { engine: NodeId(engine), token: 1, digest: Digest(u64::from(engine)) };
        let dispute = Dispute { at, between: [testimony(2), testimony(3)] };
        let disputes = |number, open| Disputes { number, open, fenced: Vec::new() };
        let story =
            [disputes(0, None), disputes(1, Some(dispute)), disputes(1, None), disputes(2, Some(dispute))];
        assert!(story.is_sorted_by(|one, next| one.rank() < next.rank()));
    }

    #[test]
    fn limits_are_compared_by_name_if_both_engines_know_them() {
        let limits = |limits: &[(&str, u64)]| EngineLimits {
            token: 1,
            limits: limits.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect(),
        };
        let here = limits(&[("names", 1_000), ("sessions", 7), ("later", 3)]);
        let there = limits(&[("sessions", 7), ("trades", 5), ("names", 2_000)]);
        let differences: Vec<_> = here.differences(&there).iter().map(ToString::to_string).collect();
        assert_eq!(differences, ["`names` is 1000 here and 2000 there"]);
        assert_eq!(here.differences(&here), []);
    }
}
