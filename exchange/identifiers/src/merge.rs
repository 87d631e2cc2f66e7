//! An incremental k-way merge of sorted runs into one.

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
    /// An input run cannot be read.
    Read(io::Error),
    /// The output run cannot be written.
    Write(io::Error),
}

/// A buffered sequential reader of one input run.
struct Cursor<F> {
    run: Arc<Run<F>>,
    blocks: Vec<Block>,
    /// The number of the first block that was not read.
    next_block: usize,
    /// The ids decoded from the last read. `at` is the index of the next one.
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

    /// The high word of the next id's hash, or `u128::MAX` once the run is exhausted.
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

/// Which input has the smallest next hash. Hashes are unique within a run.
enum Least {
    /// Only the input with this index.
    Only(usize),
    /// Several inputs tie on the hash's high word.
    Several,
}

fn is_kept(kept: Option<&OpenOrders>, id: &UsedId) -> bool {
    kept.is_none_or(|orders| orders.contains(id.command))
}

/// A merge in progress.
pub(crate) struct Merge<F> {
    inputs: Vec<Cursor<F>>,
    /// If set, the merge drops all ids that do not belong to these orders.
    kept: Option<Arc<OpenOrders>>,
    writer: RunWriter<F>,
}

impl<F: IdFile> Merge<F> {
    /// Starts a merge. None of the runs may be empty.
    pub(crate) fn new(
        runs: Vec<Arc<Run<F>>>,
        kept: Option<Arc<OpenOrders>>,
        writer: RunWriter<F>,
    ) -> io::Result<Self> {
        Ok(Self { inputs: runs.into_iter().map(Cursor::new).collect::<io::Result<_>>()?, kept, writer })
    }

    /// The bytes of memory that the output run uses so far.
    pub(crate) fn memory(&self) -> u64 {
        self.writer.memory()
    }

    /// Processes up to `ids` distinct ids. Returns `false` once the inputs are exhausted.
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

    /// Finds the input whose next hash has the smallest high word. The loop is branch-free, because
    /// comparisons of random hashes would mispredict.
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

    /// Consumes the smallest id from every input that has it, and returns at most one copy. Runs share an id
    /// if it was reused on different days, or if events were replayed after a crash.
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

    /// Completes the output file. Returns the numbers of the input runs, and the new run.
    pub(crate) fn finish(self) -> io::Result<(Vec<u32>, Run<F>)> {
        let numbers = self.inputs.iter().map(|input| input.run.number()).collect();
        Ok((numbers, self.writer.finish()?))
    }
}
