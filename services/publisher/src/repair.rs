//! Checks the publisher's files in the background, and computes damaged blocks again from the events.

use crate::Feed;
use crate::checksums::{Block, Checksums};
use follower::View;
use market::{CandleStore, archived};
use node::Started;
use orders::Inconsistent;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wire::{Event, Nanos};
use zerocopy::IntoBytes;

/// A repair reads all events, so during a long pass it waits this long for further damage.
const COLLECT_FOR: Nanos = Nanos(60 * Nanos::SECOND.0);

/// Checks and repairs the files of one publisher.
pub(crate) struct Scrubber {
    pub(crate) started: Started,
    pub(crate) checksums: Checksums,
    pub(crate) feed_file: PathBuf,
    pub(crate) candles: PathBuf,
    /// Makes a feed before the first event.
    pub(crate) new_feed: Box<dyn Fn() -> Feed + Send>,
}

impl Scrubber {
    /// One pass; see [`follower::start_scrubber`].
    pub(crate) fn pass(&self, pace: &mut dyn FnMut(u64) -> bool) {
        let (checksums, clock) = (&self.checksums, self.started.clock);
        let mut repaired_at = clock.now();
        for path in checksums.paths() {
            if let Err(error) = checksums.adopt(&path, pace) {
                tracing::warn!(file = %path.display(), %error, "the beginning of a file cannot be read");
            }
            let mut at = archived::first_readable(&path).unwrap_or(0);
            while let Some(block) =
                checksums.block_from(&path, at).filter(|block| pace(block.end() - block.begin))
            {
                // The read itself records damage.
                let _ = checksums.read_block(&path, block);
                // The last block grows, and is not read again for that.
                at = block.end().max(checksums.block_from(&path, block.begin).map_or(0, Block::end));
                if checksums.has_damage() && clock.now().since(repaired_at) >= COLLECT_FOR {
                    self.repair();
                    repaired_at = clock.now();
                }
            }
        }
        self.repair();
    }

    fn repair(&self) {
        let mut files = BTreeMap::<PathBuf, DamagedFile>::new();
        for (path, block) in self.checksums.take_damaged() {
            // The last block may have been found twice, before and after it grew. The longer one comes later.
            files.entry(path).or_default().blocks.insert(block.begin, block);
        }
        if files.is_empty() {
            return;
        }
        let mut replay = Replay { scrubber: self, feed: (self.new_feed)(), files };
        match follower::replay(&self.started, &mut replay, Replay::write) {
            Ok(()) => tracing::info!("the damaged files are repaired"),
            Err(error) => tracing::error!(
                "damaged files cannot be repaired now, and their damaged messages are not retransmitted; bring an archive back, or copy the data directory of another publisher: {error:#}"
            ),
        }
    }
}

/// A file whose bytes are computed again.
#[derive(Default)]
struct DamagedFile {
    /// Those that are not repaired yet, by their beginning.
    blocks: BTreeMap<u64, Block>,
    /// The computed bytes that may be needed, and the offset of the first one.
    bytes: Vec<u8>,
    offset: u64,
}

impl DamagedFile {
    /// Writes the blocks that are complete. Only the very bytes that were there before are written.
    fn write(&mut self, path: &Path) -> anyhow::Result<()> {
        let end = self.offset + self.bytes.len() as u64;
        while let Some(first) = self.blocks.first_entry().filter(|first| first.get().end() <= end) {
            let block = first.remove();
            let bytes =
                &self.bytes[(block.begin - self.offset) as usize..(block.end() - self.offset) as usize];
            if block.is(bytes) {
                archived::overwrite(path, bytes, block.begin)?;
            } else {
                tracing::error!(file = %path.display(), from = block.begin, "a damaged part stays as it is, since the events yield other bytes than an earlier release has written");
            }
        }
        let needed = self.blocks.keys().next().map_or(end, |begin| end.min(*begin));
        self.bytes.drain(..(needed - self.offset) as usize);
        self.offset = needed;
        Ok(())
    }
}

struct Replay<'a> {
    scrubber: &'a Scrubber,
    feed: Feed,
    files: BTreeMap<PathBuf, DamagedFile>,
}

impl Replay<'_> {
    /// Returns whether all files are done.
    fn write(&mut self) -> anyhow::Result<bool> {
        if let Some(file) = self.files.get_mut(&self.scrubber.feed_file) {
            file.bytes.extend_from_slice(self.feed.pending_messages().bytes());
        }
        self.feed.clear_pending();
        self.files.iter_mut().try_for_each(|(path, file)| file.write(path))?;
        Ok(self.files.values().all(|file| file.blocks.is_empty()))
    }
}

impl View for Replay<'_> {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        let Self { scrubber, feed, files } = self;
        feed.apply(event, &mut |closed| {
            let path = scrubber.candles.join(CandleStore::file_name(closed.instrument, closed.resolution));
            files
                .get_mut(&path)
                .into_iter()
                .for_each(|file| file.bytes.extend_from_slice(closed.candle.as_bytes()));
        })
        .map(drop)
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use market::{Candle, ClosedCandle, Resolution};
    use wire::InstrumentId;
    use zerocopy::FromZeros;

    #[test]
    fn a_damaged_file_of_candles_gets_only_the_bytes_that_it_had() {
        let (directory, checksums) = (tempfile::tempdir().unwrap(), Checksums::default());
        let (instrument, resolution) = (InstrumentId(1), Resolution::ALL[0]);
        let candles: Vec<_> = (1..=6_400).map(|trades| Candle { trades, ..Candle::new_zeroed() }).collect();
        let mut store = CandleStore::open(directory.path()).unwrap();
        for &candle in &candles {
            store
                .keep_and(ClosedCandle { instrument, resolution, candle }, |path, at, bytes| {
                    checksums.append(path, at, bytes);
                })
                .unwrap();
        }
        let (path, intact) =
            (directory.path().join(CandleStore::file_name(instrument, resolution)), candles.as_bytes());
        let places = [48, 200_000, intact.len() - 1];
        places.iter().for_each(|at| archived::overwrite(&path, &[!intact[*at]], *at as u64).unwrap());
        let damaged = std::fs::read(&path).unwrap();
        for (computed, expected) in [(&vec![7; intact.len()][..], &damaged[..]), (intact, intact)] {
            assert!(places.iter().all(|at| checksums.read(&path, *at as u64..*at as u64 + 1).is_err()));
            let blocks =
                checksums.take_damaged().into_iter().map(|(_, block)| (block.begin, block)).collect();
            let mut file = DamagedFile { blocks, ..DamagedFile::default() };
            for piece in computed.chunks(10_000) {
                file.bytes.extend_from_slice(piece);
                file.write(&path).unwrap();
            }
            assert!(file.blocks.is_empty() && std::fs::read(&path).unwrap() == expected);
        }
    }
}
