//! Several runs become one, a little at a time.

use crate::days::OpenOrders;
use crate::hash::UsedId;
use crate::run::{BLOCKS_PER_READ, Block, Run, RunWriter};
use crate::storage::IdFile;
use std::hint::select_unpredictable;
use std::io;
use std::sync::Arc;
use zerocopy::FromZeros;

/// Why a merge ended early.
pub(crate) enum MergeError {
    /// A run cannot be read.
    Read(io::Error),
    /// The new one cannot be written.
    Write(io::Error),
}

/// The next ids of a run.
struct Cursor<F> {
    run: Arc<Run<F>>,
    blocks: Vec<Block>,
    /// The number of the first block that was not read.
    next_block: usize,
    /// The ids of the blocks that were read last, and the place of the next one.
    ids: Vec<UsedId>,
    at: usize,
}

impl<F: IdFile> Cursor<F> {
    fn new(run: Arc<Run<F>>) -> io::Result<Self> {
        let blocks = (0..BLOCKS_PER_READ.min(run.blocks())).map(|_| Block::new_zeroed()).collect();
        let mut cursor = Self { run, blocks, next_block: 0, ids: Vec::new(), at: 0 };
        cursor.read()?;
        Ok(cursor)
    }

    /// Reads the next blocks, if there are any.
    fn read(&mut self) -> io::Result<()> {
        self.blocks.truncate(self.run.blocks() - self.next_block);
        self.ids.clear();
        self.run.read_blocks(self.next_block, &mut self.blocks, &mut self.ids)?;
        self.next_block += self.blocks.len();
        self.at = 0;
        Ok(())
    }

    #[inline]
    fn peek(&self) -> Option<UsedId> {
        self.ids.get(self.at).copied()
    }

    /// The first half of the next hash; behind the last id, more than any.
    #[inline]
    fn key(&self) -> u128 {
        self.ids.get(self.at).map_or(u128::MAX, |id| id.hash.high.into())
    }

    #[inline]
    fn advance(&mut self) -> io::Result<()> {
        self.at += 1;
        if self.at == self.ids.len() && self.next_block < self.run.blocks() { self.read() } else { Ok(()) }
    }
}

/// Who has the least hash. No run has a hash twice.
enum Least {
    /// The input in this place.
    Only(usize),
    /// Several inputs have hashes that begin alike.
    Several,
}

fn is_kept(kept: Option<&OpenOrders>, id: &UsedId) -> bool {
    kept.is_none_or(|orders| orders.contains(id.command))
}

/// A merge under way.
pub(crate) struct Merge<F> {
    inputs: Vec<Cursor<F>>,
    /// Only the ids of these orders are kept; `None`: all.
    kept: Option<Arc<OpenOrders>>,
    writer: RunWriter<F>,
}

impl<F: IdFile> Merge<F> {
    /// Begins to merge runs, none of which is empty.
    pub(crate) fn new(
        runs: Vec<Arc<Run<F>>>,
        kept: Option<Arc<OpenOrders>>,
        writer: RunWriter<F>,
    ) -> io::Result<Self> {
        Ok(Self { inputs: runs.into_iter().map(Cursor::new).collect::<io::Result<_>>()?, kept, writer })
    }

    /// What the new run takes in memory so far, in bytes.
    pub(crate) fn memory(&self) -> u64 {
        self.writer.memory()
    }

    /// Reads so many different ids. Returns whether there are more.
    pub(crate) fn step(&mut self, ids: usize) -> Result<bool, MergeError> {
        for _ in 0..ids {
            let Some(next) = self.least() else { return Ok(false) };
            let found = match next {
                Least::Only(input) => {
                    let id = self.inputs[input].peek();
                    self.inputs[input].advance().map_err(MergeError::Read)?;
                    id.filter(|id| is_kept(self.kept.as_deref(), id))
                }
                Least::Several => self.take_from_several().map_err(MergeError::Read)?,
            };
            if let Some(id) = found {
                self.writer.push(id).map_err(MergeError::Write)?;
            }
        }
        Ok(true)
    }

    /// Which input has the least hash, by its first half. The order of hashes is random, so this has no branch that depends on it.
    #[inline]
    fn least(&self) -> Option<Least> {
        let (mut least, mut input, mut is_tied) = (u128::MAX, 0, false);
        for (at, key) in self.inputs.iter().map(Cursor::key).enumerate() {
            let is_less = key < least;
            is_tied = !is_less & (is_tied | (key == least));
            (least, input) = select_unpredictable(is_less, (key, at), (least, input));
        }
        (least != u128::MAX).then_some(if is_tied { Least::Several } else { Least::Only(input) })
    }

    /// Takes the least id from all inputs that have it. Several runs have the same id if it was used on several days, or if events were
    /// applied again after a crash.
    #[cold]
    fn take_from_several(&mut self) -> io::Result<Option<UsedId>> {
        let Some(next) = self.inputs.iter().filter_map(Cursor::peek).min() else { return Ok(None) };
        let mut found: Option<UsedId> = None;
        for input in &mut self.inputs {
            if let Some(id) = input.peek().filter(|id| id.hash == next.hash) {
                if is_kept(self.kept.as_deref(), &id) && found.is_none_or(|found| found.answer <= id.answer) {
                    found = Some(id);
                }
                input.advance()?;
            }
        }
        Ok(found)
    }

    /// The numbers of the merged runs, and the new one.
    pub(crate) fn finish(self) -> io::Result<(Vec<u32>, Run<F>)> {
        let numbers = self.inputs.iter().map(|input| input.run.number()).collect();
        Ok((numbers, self.writer.finish()?))
    }
}
