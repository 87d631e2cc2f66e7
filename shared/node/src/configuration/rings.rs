//! The section `[rings]`: the lengths of the queues between nodes, and the defaults for those that a file omits.

use super::source::SourceFile;
use super::{ConfigurationError, raw};
use wire::Rules;

const DEFAULT_SEQUENCED: usize = 65_536;
const DEFAULT_EVENTS: usize = 131_072;
const DEFAULT_ENGINE: usize = 65_536;
const DEFAULT_REORDER: usize = 65_536;
const DEFAULT_UNCOMMITTED: usize = 32_768;
/// The most uncommitted commands that the default rings of release 0.6.0 hold.
const SHALLOW_UNCOMMITTED: usize = 4_096;

/// Queue capacities, in [slots](wire::slots). Ring buffer sizes are powers of two.
#[derive(Clone, Copy, Debug)]
pub struct Rings {
    /// Frames that the sequencer retains for retransmission.
    pub sequenced: usize,
    /// Events that an engine retains for retransmission.
    pub events: usize,
    /// The maximum number of uncommitted commands that a gateway may have in flight.
    pub commands: usize,
    /// Frames in the ring between an engine's receiving and its matching thread.
    pub engine: usize,
    /// Out-of-order messages that a receiver buffers while it waits for a gap to be filled.
    pub reorder: usize,
    /// The limit on frames that are sequenced but not yet committed. Every ring of frames or events is larger.
    pub uncommitted: UncommittedLimit,
}

/// The limit on uncommitted frames. Its default rises with rules 11, because until then the cluster may have hosts
/// of the previous release, with shorter rings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct UncommittedLimit {
    /// The limit since rules version 11, for which all rings are sized.
    pub deep: usize,
    /// The limit under earlier rules.
    pub shallow: usize,
}

impl UncommittedLimit {
    /// The same limit under all rules.
    #[must_use]
    pub const fn fixed(limit: usize) -> Self {
        Self { deep: limit, shallow: limit }
    }

    /// The limit while `rules` are active.
    #[inline]
    #[must_use]
    pub const fn under(self, rules: Rules) -> usize {
        if rules.has_deep_window() { self.deep } else { self.shallow }
    }
}

pub(super) fn validate(source: &SourceFile<'_>, given: &raw::Rings) -> Result<Rings, ConfigurationError> {
    let of_frames = [
        ("sequenced", given.sequenced),
        ("events", given.events),
        ("engine", given.engine),
        ("reorder", given.reorder),
    ];
    let of_frames = of_frames.into_iter().filter_map(|(name, len)| Some((name, len?)));
    for (name, len) in of_frames.clone().chain([("commands", given.commands)]) {
        if !len.is_power_of_two() || !(64..=1 << 24).contains(&len) {
            let reason = format!("ring \"{name}\" must be a power of two between 64 and 16777216, not {len}");
            return Err(source.error_in("rings", name, reason));
        }
    }
    let fitting = of_frames.clone().map(|(_, len)| len / 2).fold(DEFAULT_UNCOMMITTED, usize::min);
    let by_default = UncommittedLimit { deep: fitting, shallow: fitting.min(SHALLOW_UNCOMMITTED) };
    let uncommitted = given.uncommitted.map_or(by_default, UncommittedLimit::fixed);
    let deep = uncommitted.deep;
    if !(1..=1 << 20).contains(&deep) {
        let reason = format!("uncommitted must be between 1 and 1048576, not {deep}");
        return Err(source.error_in("rings", "uncommitted", reason));
    }
    // A new epoch may replace all uncommitted frames, and a receiver that missed them must still be able to get them
    // retransmitted.
    if let Some((name, len)) = of_frames.clone().find(|(_, len)| *len <= deep) {
        let reason =
            format!("ring \"{name}\" ({len}) must be longer than the {deep} frames that may be uncommitted");
        return Err(source.error_in("rings", name, reason));
    }
    let least = (deep + 1).next_power_of_two();
    let filling =
        |len: Option<usize>, default: usize| len.unwrap_or(default.max(given.reorder.unwrap_or(least)));
    let (sequenced, events) =
        (filling(given.sequenced, DEFAULT_SEQUENCED), filling(given.events, DEFAULT_EVENTS));
    let reorder = given.reorder.unwrap_or(DEFAULT_REORDER.max(least).min(sequenced).min(events));
    if reorder > sequenced.min(events) {
        let reason = "the reorder window must not be longer than the rings that fill it";
        return Err(source.error_in("rings", "reorder", reason));
    }
    let engine = given.engine.unwrap_or(DEFAULT_ENGINE.max(least));
    Ok(Rings { sequenced, events, commands: given.commands, engine, reorder, uncommitted })
}
