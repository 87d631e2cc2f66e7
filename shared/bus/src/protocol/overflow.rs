//! Spill storage for frames evicted from a publisher's ring during and after a burst. Receivers drop most of
//! a burst, so the frames must stay available while they catch up at their own pace.

use std::collections::VecDeque;

/// The number of frames per chunk. Memory is allocated and freed a chunk at a time. A chunk spans several huge
/// pages, because faulting in small ones would take longer than producing the burst.
const CHUNK_FRAMES: usize = 32_768;

/// Consecutive frames, end to end.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Chunk {
    bytes: Vec<u8>,
    /// Where each frame begins, and where the last one ends.
    bounds: Vec<u32>,
}

impl Chunk {
    fn frames(&self) -> usize {
        self.bounds.len() - 1
    }

    fn range(&self, at: usize) -> Option<std::ops::Range<usize>> {
        Some(*self.bounds.get(at)? as usize..*self.bounds.get(at + 1)? as usize)
    }
}

/// Holds the frames that directly precede a ring's oldest frame. It allocates only while open.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Overflow {
    /// The stored frames, oldest first. Every chunk but the last is full.
    chunks: VecDeque<Chunk>,
    /// The number of the first frame, if there is one.
    first: u64,
    /// The minimum number of most recent frames to retain; 0 while closed.
    limit: u64,
    /// Chunks waiting to be freed incrementally. Freeing them all at once would stall the thread.
    dropped: Vec<Chunk>,
}

impl Overflow {
    #[inline]
    pub(crate) const fn is_open(&self) -> bool {
        self.limit > 0
    }

    /// Opens the buffer, or raises its limit, so that it retains at least `frames` frames.
    pub(crate) fn open(&mut self, frames: u64) {
        self.limit = self.limit.max(frames);
    }

    /// Drops all frames, and keeps no further ones.
    pub(crate) fn close(&mut self) {
        self.limit = 0;
        self.dropped.extend(self.chunks.drain(..));
    }

    /// Frees one discarded chunk, if any.
    pub(crate) fn free_some(&mut self) {
        self.dropped.pop();
    }

    pub(crate) fn first(&self) -> Option<u64> {
        (!self.chunks.is_empty()).then_some(self.first)
    }

    /// Appends a frame. `number` must directly follow the previous frame's.
    #[inline(never)]
    pub(crate) fn push(&mut self, number: u64, frame: &[u8]) {
        if self.chunks.is_empty() {
            self.first = number;
        }
        if self.chunks.back().is_none_or(|chunk| chunk.frames() == CHUNK_FRAMES) {
            if number - self.first >= self.limit + CHUNK_FRAMES as u64 {
                self.chunks.pop_front();
                self.first += CHUNK_FRAMES as u64;
            }
            let bytes = memory::with_huge_pages(Vec::with_capacity(CHUNK_FRAMES * wire::MAX_FRAME_LEN));
            self.chunks.push_back(Chunk { bytes, bounds: vec![0] });
        }
        let chunk = self.chunks.back_mut().expect("one with room was just added");
        chunk.bytes.extend_from_slice(frame);
        chunk.bounds.push(u32::try_from(chunk.bytes.len()).expect("a frame has at most 64 KiB"));
    }

    /// Returns the index of a frame's chunk, and the frame's index within that chunk.
    fn place(&self, number: u64) -> Option<(usize, usize)> {
        let at = usize::try_from(number.checked_sub(self.first)?).ok()?;
        Some((at / CHUNK_FRAMES, at % CHUNK_FRAMES))
    }

    pub(crate) fn get(&self, number: u64) -> Option<&[u8]> {
        let (chunk, at) = self.place(number)?;
        let chunk = self.chunks.get(chunk)?;
        Some(&chunk.bytes[chunk.range(at)?])
    }

    pub(crate) fn get_mut(&mut self, number: u64) -> Option<&mut [u8]> {
        let (chunk, at) = self.place(number)?;
        let chunk = self.chunks.get_mut(chunk)?;
        let range = chunk.range(at)?;
        Some(&mut chunk.bytes[range])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(number: u64) -> Vec<u8> {
        number.to_le_bytes().repeat(1 + number as usize % 40)
    }

    #[test]
    fn the_newest_frames_are_kept_up_to_the_limit_and_two_chunks_more() {
        let mut overflow = Overflow::default();
        overflow.open(40_000);
        for number in 7..240_000 {
            overflow.push(number, &frame(number));
            let kept = number + 1 - overflow.first().unwrap();
            assert!(kept >= (number - 6).min(40_000) && kept <= 40_000 + 2 * CHUNK_FRAMES as u64, "{kept}");
        }
        let first = overflow.first().unwrap();
        for number in 0..241_000 {
            let expected = (first..240_000).contains(&number).then(|| frame(number));
            assert_eq!(overflow.get(number), expected.as_deref(), "{number}");
        }
        overflow.close();
        assert_eq!((overflow.first(), overflow.get(239_999)), (None, None));
        (0..4).for_each(|_| overflow.free_some());
        assert!(overflow.dropped.is_empty());
    }
}
