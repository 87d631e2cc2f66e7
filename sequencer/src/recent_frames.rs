//! The bytes of the frames that a standby has received and that may not be committed yet. If it becomes the
//! leader, it can continue with them instead of fetching them from a logger, or dropping them.

use wire::{Frame, Seq, prelude};

/// Two buffers that take turns, so that committed frames are discarded without looking at each one.
#[derive(Debug, Default)]
pub(crate) struct RecentFrames {
    older: Vec<u8>,
    /// No frame in `older` is later than this.
    older_end: Seq,
    newer: Vec<u8>,
}

impl RecentFrames {
    #[inline]
    pub(crate) fn push(&mut self, frame: &Frame<'_>) {
        self.newer.extend_from_slice(frame.bytes());
    }

    /// Discards the older buffer once all its frames are committed. `last` is the last frame received.
    pub(crate) fn trim(&mut self, committed: Seq, last: Seq) {
        if committed >= self.older_end {
            std::mem::swap(&mut self.older, &mut self.newer);
            self.newer.clear();
            self.older_end = last;
        }
    }

    /// The retained frames after `committed`, oldest first. Frames that were fetched in bulk are missing.
    pub(crate) fn after(&self, committed: Seq) -> impl Iterator<Item = Frame<'_>> {
        let messages = prelude::messages(&self.older).chain(prelude::messages(&self.newer));
        let frames = messages.filter_map(|bytes| Frame::read(bytes).ok());
        frames.filter(move |frame| frame.position().seq > committed)
    }
}
