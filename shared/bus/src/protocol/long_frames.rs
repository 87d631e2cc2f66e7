//! Storage for the frames that are too long for a slot of a ring or window.
//!
//! Frames are appended to large chunks, and a chunk is reused once all its frames are removed. Streams remove
//! their frames roughly in order, so the chunks behave like a ring of bytes that grows on demand.

use wire::MAX_MESSAGE_LEN;

const CHUNK_LEN: usize = 64 << 10;
/// How many empty chunks keep their memory, so that a window that fills and drains does not allocate.
const MAX_SPARE_CHUNKS: usize = 32;

const _: () = assert!(MAX_MESSAGE_LEN <= CHUNK_LEN && CHUNK_LEN <= u32::MAX as usize);

/// The long frames of a ring or window, by slot. The owner knows which slots have one, and how long it is.
#[derive(Clone, Default)]
pub(super) struct LongFrames {
    /// The chunk and offset of each slot's frame. It grows to the highest slot that has had one.
    places: Vec<(u32, u32)>,
    chunks: Vec<Chunk>,
    /// The chunk to which frames are appended.
    active: usize,
    /// The other chunks that have no frames. The last ones still have their memory.
    empty: Vec<usize>,
    /// The total length of the frames.
    bytes: usize,
}

#[derive(Clone, Default)]
struct Chunk {
    bytes: Vec<u8>,
    frames: usize,
}

impl LongFrames {
    /// The total length of the frames.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    // `insert`, `remove` and `get` are not inlined, so that the callers' code for ordinary frames stays short.

    /// Stores the frame of a slot that has none.
    #[inline(never)]
    pub(super) fn insert(&mut self, slot: usize, frame: &[u8]) {
        if self.chunks.get(self.active).is_none_or(|chunk| chunk.bytes.len() + frame.len() > CHUNK_LEN) {
            self.active = self.empty.pop().unwrap_or_else(|| {
                self.chunks.push(Chunk::default());
                self.chunks.len() - 1
            });
            self.chunks[self.active].bytes.reserve_exact(CHUNK_LEN);
        }
        if slot >= self.places.len() {
            self.places.resize(slot + 1, (0, 0));
        }
        let chunk = &mut self.chunks[self.active];
        self.places[slot] = (self.active as u32, chunk.bytes.len() as u32);
        chunk.bytes.extend_from_slice(frame);
        chunk.frames += 1;
        self.bytes += frame.len();
    }

    #[inline(never)]
    pub(super) fn remove(&mut self, slot: usize, len: usize) {
        let at = self.places[slot].0 as usize;
        let chunk = &mut self.chunks[at];
        chunk.frames -= 1;
        self.bytes -= len;
        if chunk.frames > 0 {
            return;
        }
        chunk.bytes.clear();
        if at != self.active {
            self.empty.push(at);
            if let Some(surplus) = self.empty.iter().rev().nth(MAX_SPARE_CHUNKS) {
                self.chunks[*surplus].bytes = Vec::new();
            }
        }
    }

    #[inline(never)]
    pub(super) fn get(&self, slot: usize, len: usize) -> &[u8] {
        let (chunk, offset) = self.places[slot];
        &self.chunks[chunk as usize].bytes[offset as usize..][..len]
    }

    pub(super) fn get_mut(&mut self, slot: usize, len: usize) -> &mut [u8] {
        let (chunk, offset) = self.places[slot];
        &mut self.chunks[chunk as usize].bytes[offset as usize..][..len]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allocated_chunks(frames: &LongFrames) -> usize {
        frames.chunks.iter().filter(|chunk| chunk.bytes.capacity() > 0).count()
    }

    #[test]
    fn a_ring_reuses_its_chunks_and_a_burst_leaves_only_spare_ones() {
        let mut frames = LongFrames::default();
        for number in 0..10_000_usize {
            let slot = number % 100;
            if let Some(oldest) = number.checked_sub(100) {
                assert_eq!(frames.get(slot, 1_000), [oldest as u8; 1_000]);
                frames.remove(slot, 1_000);
            }
            frames.insert(slot, &[number as u8; 1_000]);
        }
        assert_eq!((frames.bytes(), allocated_chunks(&frames)), (100_000, 3));
        (100..10_000).for_each(|slot| frames.insert(slot, &[1; 1_000]));
        (0..10_000).for_each(|slot| frames.remove(slot, 1_000));
        assert_eq!((frames.bytes(), allocated_chunks(&frames)), (0, MAX_SPARE_CHUNKS + 1));
    }
}
