//! Reassembles frames that were fragmented across datagrams.

use crate::mold::Fragment;

/// The maximum number of frames being reassembled at once. Beyond that, a partial frame is evicted and later
/// requested again as if lost.
const MAX_PARTIAL_FRAMES: usize = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct PartialFrame {
    number: u64,
    bytes: Vec<u8>,
    /// The sorted byte ranges received so far. Incoming ranges may overlap, because senders with different
    /// `max_datagram` split a frame differently.
    parts: Vec<(usize, usize)>,
}

/// The reassembly buffer for partly received frames.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PartialFrames {
    frames: Vec<PartialFrame>,
}

impl PartialFrames {
    /// Adds a fragment of frame `number`. If the frame is now complete, writes it to `whole`, unpacked, and returns
    /// true. Also discards partial frames below `expected`.
    ///
    /// A packed frame is shorter than its unpacked form, so the fragments of both forms are never mixed.
    pub(crate) fn add(
        &mut self,
        number: u64,
        fragment: &Fragment<'_>,
        expected: u64,
        whole: &mut Vec<u8>,
    ) -> bool {
        self.frames.retain(|frame| {
            frame.number >= expected && (frame.number != number || frame.bytes.len() == fragment.frame_len)
        });
        let at = match self.frames.binary_search_by_key(&number, |frame| frame.number) {
            Ok(at) => at,
            Err(at) => {
                // If the buffer is full, evict the highest-numbered frame: in-order delivery needs the lowest
                // ones first.
                self.frames.truncate(MAX_PARTIAL_FRAMES - 1);
                let at = at.min(self.frames.len());
                self.frames.insert(
                    at,
                    PartialFrame { number, bytes: vec![0; fragment.frame_len], parts: Vec::new() },
                );
                at
            }
        };
        let frame = &mut self.frames[at];
        let part = (fragment.offset, fragment.offset + fragment.bytes.len());
        frame.bytes[part.0..part.1].copy_from_slice(fragment.bytes);
        frame.parts.push(part);
        frame.parts.sort_unstable();
        frame.parts.dedup_by(|next, joined| {
            let touches = next.0 <= joined.1;
            if touches {
                joined.1 = joined.1.max(next.1);
            }
            touches
        });
        if frame.parts != [(0, frame.bytes.len())] {
            return false;
        }
        let bytes = self.frames.remove(at).bytes;
        if fragment.is_packed {
            whole.clear();
            return packing::unpack(&bytes, whole).is_ok();
        }
        *whole = bytes;
        true
    }

    pub(crate) fn clear(&mut self) {
        self.frames.clear();
    }
}
