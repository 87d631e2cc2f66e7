//! Retains the running digest after each recent frame, for comparison with other engines.

use std::sync::atomic::{AtomicU64, Ordering};
use wire::{Digest, Seq};

/// A ring buffer of digests indexed by sequence number, with one writer thread and one reader thread. The
/// ring does not track which slots are valid; the writer publishes that range separately.
#[derive(Debug)]
pub(crate) struct DigestHistory {
    slots: Box<[AtomicU64]>,
}

/// The range of frames whose digests the writer has published. The writer may already be past `last`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DigestRange {
    /// The first frame with a known digest since the last state rebuild.
    pub first: Seq,
    /// The last frame that the writer has reported as executed.
    pub last: Seq,
}

/// The maximum number of frames that the writer may execute beyond its published `DigestRange`. Readers
/// assume that this many of the oldest slots have already been overwritten.
pub(crate) const MAX_UNREPORTED_FRAMES: u64 = 128;

impl DigestHistory {
    /// Creates a ring for at least `len` digests. The capacity is rounded up to a power of two.
    pub(crate) fn new(len: usize) -> Self {
        let len = len.next_power_of_two().max(MAX_UNREPORTED_FRAMES as usize * 2); // 128 fits
        // Write every slot now, so that the page faults happen at startup.
        Self { slots: (0..len).map(|_| AtomicU64::new(0)).collect() }
    }

    /// Records the running digest after executing frame `seq`.
    #[inline]
    pub(crate) fn set(&self, seq: Seq, digest: Digest) {
        self.slots[self.slot(seq)].store(digest.0, Ordering::Relaxed);
    }

    /// Returns the digest after frame `seq`, if the ring still holds it.
    ///
    /// `range` must read the writer's latest published range under the lock that the writer uses to publish
    /// it. The writer must not start a state rebuild during this call.
    #[inline]
    pub(crate) fn get(&self, seq: Seq, range: &dyn Fn() -> DigestRange) -> Option<Digest> {
        let DigestRange { first, last } = range();
        if seq < first || seq > last {
            return None;
        }
        let digest = Digest(self.slots[self.slot(seq)].load(Ordering::Relaxed));
        // Read the range again, because the writer may have overwritten the slot meanwhile. It is at most
        // `MAX_UNREPORTED_FRAMES` ahead of what it has published.
        self.is_retained(seq, range().last).then_some(digest)
    }

    /// Copies the retained digests up to and including frame `upto`.
    pub(crate) fn copy(&self, upto: Seq, range: &dyn Fn() -> DigestRange) -> RememberedDigests {
        let DigestRange { first, last } = range();
        let end = last.min(upto);
        let oldest = Seq(last.0.saturating_sub(self.slots.len() as u64 - 1)).max(first);
        let digest = |seq| Digest(self.slots[self.slot(Seq(seq))].load(Ordering::Relaxed));
        let mut digests: Vec<_> = (oldest.0..=end.0).map(digest).collect();
        let last = range().last;
        let lost = (oldest.0..=end.0).take_while(|seq| !self.is_retained(Seq(*seq), last)).count();
        digests.drain(..lost);
        RememberedDigests { first: Seq(oldest.0 + lost as u64), digests, snapshot_digests: Vec::new() }
    }

    /// Whether the slot of frame `seq` is certainly not yet overwritten, given that the writer has published
    /// frames up to `last`.
    #[inline]
    fn is_retained(&self, seq: Seq, last: Seq) -> bool {
        seq.0 + self.slots.len() as u64 > last.0 + MAX_UNREPORTED_FRAMES
    }

    #[inline]
    fn slot(&self, seq: Seq) -> usize {
        // The cast may truncate, but the power-of-two mask discards those high bits anyway.
        seq.0 as usize & (self.slots.len() - 1)
    }
}

/// A copy of an engine's digests: one per frame for a contiguous range, plus those at some earlier snapshot
/// commands. A dispute replay uses them to locate the divergence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RememberedDigests {
    first: Seq,
    digests: Vec<Digest>,
    snapshot_digests: Vec<(Seq, Digest)>,
}

impl RememberedDigests {
    /// Returns the running digest after frame `seq`, if it is known.
    #[must_use]
    pub fn at(&self, seq: Seq) -> Option<Digest> {
        let at = seq.0.checked_sub(self.first.0).and_then(|at| usize::try_from(at).ok());
        let snapshot_digest =
            || self.snapshot_digests.iter().find(|(at, _)| *at == seq).map(|(_, digest)| *digest);
        at.and_then(|at| self.digests.get(at).copied()).or_else(snapshot_digest)
    }

    /// Adds the digests recorded at earlier snapshot commands.
    #[must_use]
    pub fn with_landmarks(self, snapshot_digests: impl IntoIterator<Item = (Seq, Digest)>) -> Self {
        Self { snapshot_digests: snapshot_digests.into_iter().collect(), ..self }
    }

    /// The number of digests in the contiguous range. Snapshot digests are not counted.
    #[must_use]
    pub fn len(&self) -> usize {
        self.digests.len()
    }

    /// Whether the contiguous range is empty. Snapshot digests are not counted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.digests.is_empty()
    }
}

impl FromIterator<(Seq, Digest)> for RememberedDigests {
    /// Collects digests whose sequence numbers must be consecutive.
    fn from_iter<I: IntoIterator<Item = (Seq, Digest)>>(digests: I) -> Self {
        let mut digests = digests.into_iter().peekable();
        let first = digests.peek().map_or(Seq(0), |(seq, _)| *seq);
        Self { first, digests: digests.map(|(_, digest)| digest).collect(), snapshot_digests: Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;
    use std::sync::atomic::AtomicBool;

    const LEN: u64 = 1_024;

    fn digest(seq: u64) -> Digest {
        Digest(seq.wrapping_mul(0x9E37_79B9_7F4A_7C15))
    }

    fn written(first: u64, last: u64) -> (DigestHistory, DigestRange) {
        let history = DigestHistory::new(LEN as usize);
        (first..=last).for_each(|seq| history.set(Seq(seq), digest(seq)));
        (history, DigestRange { first: Seq(first), last: Seq(last) })
    }

    #[test]
    fn the_digests_of_the_last_frames_are_held_and_older_ones_are_not() {
        for (first, last) in [(1, 10), (1, LEN), (700, 700), (5, 3 * LEN + 17)] {
            let (history, range) = written(first, last);
            let copy = history.copy(Seq(last), &|| range);
            for seq in 0..last + 10 {
                let held = seq >= first && seq <= last && seq + LEN > last + MAX_UNREPORTED_FRAMES;
                let expected = held.then(|| digest(seq));
                assert_eq!(history.get(Seq(seq), &|| range), expected, "{seq} of {first} to {last}");
                assert_eq!(copy.at(Seq(seq)), expected, "{seq} of {first} to {last}");
            }
        }
    }

    #[test]
    fn a_copy_ends_at_the_given_frame_and_is_empty_before_the_first_one() {
        let (history, range) = written(10, 100);
        let copy = history.copy(Seq(50), &|| range);
        assert_eq!((copy.len(), copy.at(Seq(50)), copy.at(Seq(51))), (41, Some(digest(50)), None));
        assert!(history.copy(Seq(9), &|| range).is_empty());
        assert_eq!(copy, (10..=50).map(|seq| (Seq(seq), digest(seq))).collect());
    }

    #[test]
    fn snapshot_digests_are_held_however_old_they_are() {
        let (history, range) = written(1, 3 * LEN);
        let copy = history.copy(range.last, &|| range).with_landmarks([(Seq(7), digest(7))]);
        assert_eq!((copy.at(Seq(6)), copy.at(Seq(7)), copy.at(Seq(8))), (None, Some(digest(7)), None));
        assert_eq!(copy.at(range.last), Some(digest(3 * LEN)));
    }

    #[test]
    fn a_reader_never_gets_the_digest_of_another_frame_while_the_writer_continues() {
        let history = DigestHistory::new(LEN as usize);
        let (reported, done) =
            (Mutex::new(DigestRange { first: Seq(1), last: Seq(0) }), AtomicBool::new(false));
        let range = || *reported.lock().expect("no thread panics");
        let mut read = 0;
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for batch in 0..4_000 {
                    let before = batch * MAX_UNREPORTED_FRAMES;
                    (before + 1..=before + MAX_UNREPORTED_FRAMES)
                        .for_each(|seq| history.set(Seq(seq), digest(seq)));
                    reported.lock().expect("no thread panics").last = Seq(before + MAX_UNREPORTED_FRAMES);
                }
                done.store(true, Ordering::Release);
            });
            loop {
                let is_over = done.load(Ordering::Acquire);
                let oldest = range().last.0.saturating_sub(LEN).max(1);
                for seq in oldest..oldest + LEN {
                    if let Some(held) = history.get(Seq(seq), &range) {
                        assert_eq!(held, digest(seq));
                        read += 1;
                    }
                }
                let copy = history.copy(range().last, &range);
                (oldest..oldest + LEN)
                    .filter_map(|seq| Some((seq, copy.at(Seq(seq))?)))
                    .for_each(|(seq, held)| assert_eq!(held, digest(seq)));
                if is_over {
                    break;
                }
            }
        });
        assert!(read > 0, "nothing was read");
    }
}
