//! Files for the candles that no longer fit in memory: one for each instrument and resolution, 56 bytes a
//! candle, oldest first.

use crate::archived::{TimedRecords, first_readable, remove_records};
use crate::{Candle, Candles, ClosedCandle, DerivedFile, Resolution};
use exchange_messages::InstrumentId;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use wire::Nanos;
use zerocopy::{FromZeros, IntoBytes};

/// Candles are written in batches of this size, so that files are opened less often.
const BATCH: usize = 64;
const CANDLE_LEN: u64 = size_of::<Candle>() as u64;
const RECORDS: TimedRecords =
    TimedRecords { len: CANDLE_LEN, time_at: std::mem::offset_of!(Candle, begin) as u64 };

/// A directory of candle files. Writes are idempotent: when events are replayed after a restart,
/// [`crate::Market`] yields the same candles, and those already on disk are not written again.
#[derive(Debug)]
pub struct CandleStore {
    dir: PathBuf,
    pub(crate) files: HashMap<(InstrumentId, Resolution), CandleFile, FxBuildHasher>,
}

/// The write position and buffer of one candle file.
#[derive(Debug, Default)]
pub(crate) struct CandleFile {
    /// The number of candles written so far, which is the index of the first one in `waiting`.
    pub(crate) written: u64,
    /// The index of the first candle in the local file. If this node started from another node's checkpoint,
    /// only that node has the earlier candles.
    pub(crate) first: u64,
    /// Candles buffered for the next batch.
    pub(crate) waiting: Vec<Candle>,
}

impl CandleStore {
    /// Opens the directory, and creates it if necessary.
    ///
    /// # Errors
    /// The directory cannot be created.
    pub fn open(dir: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(dir)?;
        Ok(Self { dir: dir.into(), files: HashMap::default() })
    }

    /// Removes the candles older than `time` from all files in `dir`, first copying them to the
    /// [archive](crate::archived) if there is one.
    ///
    /// # Errors
    /// A file cannot be read or changed, or the linked archive is missing.
    pub fn remove_before(dir: &Path, time: Nanos) -> io::Result<()> {
        for entry in std::fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                remove_records(&entry.path(), RECORDS, time)?;
            }
        }
        Ok(())
    }

    /// Called after restoring a checkpoint, which may come from another node. If a local candle file is
    /// shorter than the checkpoint expects, all candles written before the checkpoint are treated as absent.
    /// New candles are written after a hole in the file, so they keep their usual offsets.
    pub(crate) fn leave_out_missing(&mut self) {
        for ((instrument, resolution), file) in &mut self.files {
            let length =
                std::fs::metadata(path(&self.dir, *instrument, *resolution)).map_or(0, |found| found.len());
            if length < file.written * CANDLE_LEN {
                file.first = file.written;
            }
        }
    }

    /// Appends the next candle of its instrument and resolution.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn keep(&mut self, closed: ClosedCandle) -> io::Result<()> {
        self.keep_and(closed, |_, _, _| {})
    }

    /// Evicts the write positions of a removed contract, and its candles that fill no batch. Its files stay until
    /// retention empties them, but [`Self::read`] no longer finds them.
    pub fn evict(&mut self, instrument: InstrumentId) {
        for resolution in Resolution::ALL {
            self.files.remove(&(instrument, resolution));
        }
    }

    /// The name of the file of an instrument and resolution.
    #[must_use]
    pub fn file_name(instrument: InstrumentId, resolution: Resolution) -> String {
        format!("{instrument}.{}", resolution.name())
    }

    /// Appends a candle like [`Self::keep`]. If that flushes a batch, calls `written` with the file's path,
    /// the offset and the bytes.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn keep_and(
        &mut self,
        closed: ClosedCandle,
        written: impl FnOnce(&Path, u64, &[u8]),
    ) -> io::Result<()> {
        let ClosedCandle { instrument, resolution, candle } = closed;
        let file = self.files.entry((instrument, resolution)).or_default();
        file.waiting.push(candle);
        if file.waiting.len() < BATCH {
            return Ok(());
        }
        let path = path(&self.dir, instrument, resolution);
        let mut derived = DerivedFile::open_with_gap(&path, file.written * CANDLE_LEN)?;
        derived.append(file.waiting.as_bytes())?;
        written(&path, file.written * CANDLE_LEN, file.waiting.as_bytes());
        file.written += file.waiting.len() as u64;
        file.waiting.clear();
        Ok(())
    }

    /// The candles that begin within a time range, oldest first, and at most the last `limit` of them. They
    /// come from the files and from memory.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn read(
        &self,
        recent: &Candles,
        instrument: InstrumentId,
        resolution: Resolution,
        within: &Range<Nanos>,
        limit: usize,
    ) -> io::Result<Vec<Candle>> {
        let file = self.files.get(&(instrument, resolution));
        let waiting = file.map_or(&[][..], |file| &file.waiting);
        let in_memory = recent.of(instrument, resolution).rev().chain(waiting.iter().rev());
        let mut found: Vec<Candle> =
            in_memory.filter(|candle| within.contains(&candle.begin)).take(limit).copied().collect();
        found.reverse();
        let (written, kept) = file.map_or((0, 0), |file| (file.written, file.first));
        if found.len() == limit || written == kept {
            return Ok(found);
        }
        let path = path(&self.dir, instrument, resolution);
        let file = DerivedFile::open(&path, written * CANDLE_LEN)?;
        let first = first_readable(&path)?.div_ceil(CANDLE_LEN).max(kept);
        let end = first_from(&file, first..written, within.end)?;
        let begin = first_from(&file, first..end, within.start)?
            .max(end.saturating_sub((limit - found.len()) as u64));
        let count = usize::try_from(end - begin).map_err(io::Error::other)?;
        let mut all = vec![Candle::new_zeroed(); count];
        file.read(all.as_mut_bytes(), begin * CANDLE_LEN)?;
        all.append(&mut found);
        Ok(all)
    }
}

fn path(dir: &Path, instrument: InstrumentId, resolution: Resolution) -> PathBuf {
    dir.join(CandleStore::file_name(instrument, resolution))
}

/// Binary-searches `candles` for the index of the first one that begins at or after `at`.
fn first_from(file: &DerivedFile, candles: Range<u64>, at: Nanos) -> io::Result<u64> {
    let (mut low, mut high) = (candles.start, candles.end);
    while low < high {
        let middle = low + (high - low) / 2;
        let mut begin = Nanos(0);
        file.read(begin.as_mut_bytes(), middle * CANDLE_LEN)?;
        if begin < at { low = middle + 1 } else { high = middle }
    }
    Ok(low)
}
