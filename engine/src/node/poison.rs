//! Records a poison command, one that made the engine panic. After a restart, the engine stops before that
//! command instead of crash-looping.

use std::fmt;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use twox_hash::XxHash3_64;
use wire::{Chain, Epoch, Frame, Position, Seq};

/// A command that made an engine panic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PoisonCommand {
    /// The command's position in the log.
    pub at: Position,
    /// The panic message.
    pub words: String,
    /// The encoded frame that carries the command.
    pub frame: Vec<u8>,
}

/// Persists the command that made an engine panic across a restart.
pub trait PoisonStore: fmt::Debug + Send {
    /// The recorded command, unless an operator has removed it.
    fn load(&self) -> Option<PoisonCommand>;

    /// Records a command, replacing any earlier record. The record is durable once this returns.
    fn note(&mut self, command: &PoisonCommand) -> io::Result<()>;

    /// Describes where the record is stored, so that an operator can remove it to retry the command.
    fn place(&self) -> String;
}

/// An in-memory [`PoisonStore`] for tests and simulations. Clones share the same record.
#[derive(Clone, Debug, Default)]
pub struct PoisonInMemory(Arc<Mutex<Option<PoisonCommand>>>);

impl PoisonStore for PoisonInMemory {
    fn load(&self) -> Option<PoisonCommand> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn note(&mut self, command: &PoisonCommand) -> io::Result<()> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(command.clone());
        Ok(())
    }

    fn place(&self) -> String {
        "the record in memory".to_owned()
    }
}

/// Fatal error: a command made the engine panic.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the command at {at} ({kind}) made this engine panic: {words}. It is recorded in {place}: after a restart, this engine stops \
     before it. Then run: lockstep quarantine {seq} --config cluster.toml --by NAME --why TEXT; or run a build that can execute it, \
     and remove {place}",
    seq = at.seq
)]
pub struct Poisoned {
    /// The command's position in the log.
    pub at: Position,
    /// The name of the command's kind.
    pub kind: String,
    /// The panic message.
    pub words: String,
    /// Where the command is recorded.
    pub place: String,
}

/// Records the command that caused a panic, and returns the error that the engine exits with.
pub(super) fn record_panic<M: app::Machine>(
    store: &mut dyn PoisonStore,
    frame: &Frame<'_>,
    words: String,
) -> anyhow::Error {
    let at = frame.position();
    let kind = frame.header().kind;
    let kind = M::command_name(kind).map_or_else(|| format!("kind {kind:#04x}"), str::to_owned);
    let place = store.place();
    let command = PoisonCommand { at, words: words.clone(), frame: frame.to_checksummed() };
    let error = anyhow::Error::new(Poisoned { at, kind, words, place });
    match store.note(&command) {
        Ok(()) => error,
        Err(failed) => error.context(format!(
            "cannot record the command that made this engine panic ({failed}): it will panic again after a restart"
        )),
    }
}

const NAME: &str = "poison";
const MAGIC: &[u8; 8] = b"lkstpois";
const HEADER_BYTES: usize = 32;
const HASH_BYTES: usize = 8;

/// Why the poison file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum PoisonFileError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The file is damaged.
    #[error(
        "{} is damaged: it should name the command that made this engine panic. Remove it: if that command is still there, this \
         engine will panic and record it again",
        path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
    },
}

/// A [`PoisonStore`] backed by a file in the engine's data directory.
///
/// ```text
/// "lkstpois" | epoch u32 | sequence u64 | chain u64 | frame length u16 | words length u16 | frame | words | XXH3-64 u64
/// ```
///
/// Integers are little-endian, `words` is the panic message, and the hash covers all preceding bytes.
#[derive(Debug)]
pub struct PoisonFile {
    path: PathBuf,
    command: Option<PoisonCommand>,
}

impl PoisonFile {
    /// Opens the store in `directory` and loads the record left by an earlier run, if any.
    ///
    /// # Errors
    /// See [`PoisonFileError`].
    pub fn open(directory: &Path) -> Result<Self, PoisonFileError> {
        let path = directory.join(NAME);
        let command = match fs::read(&path) {
            Ok(bytes) => Some(decode(&bytes).ok_or_else(|| PoisonFileError::Damaged { path: path.clone() })?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(source) => return Err(PoisonFileError::Io { path, source }),
        };
        Ok(Self { path, command })
    }
}

impl PoisonStore for PoisonFile {
    fn load(&self) -> Option<PoisonCommand> {
        self.command.clone()
    }

    fn note(&mut self, command: &PoisonCommand) -> io::Result<()> {
        atomic_file::replace(&self.path, &self.path.with_extension("new"), &encode(command))?;
        self.command = Some(command.clone());
        Ok(())
    }

    fn place(&self) -> String {
        self.path.display().to_string()
    }
}

fn encode(command: &PoisonCommand) -> Vec<u8> {
    let PoisonCommand { at, words, frame } = command;
    let length =
        |bytes: usize| u16::try_from(bytes).expect("a frame and a panic's words are short").to_le_bytes();
    let mut bytes = MAGIC.to_vec();
    bytes.extend(at.epoch.0.to_le_bytes());
    bytes.extend(at.seq.0.to_le_bytes());
    bytes.extend(at.chain.0.to_le_bytes());
    bytes.extend(length(frame.len()));
    bytes.extend(length(words.len()));
    bytes.extend(frame);
    bytes.extend(words.as_bytes());
    bytes.extend(XxHash3_64::oneshot(&bytes).to_le_bytes());
    bytes
}

fn decode(bytes: &[u8]) -> Option<PoisonCommand> {
    let (body, hash) = bytes.split_last_chunk::<HASH_BYTES>()?;
    let (head, rest) = body.split_first_chunk::<HEADER_BYTES>()?;
    if head[..8] != *MAGIC || XxHash3_64::oneshot(body) != u64::from_le_bytes(*hash) {
        return None;
    }
    let u64_at = |at: usize| u64::from_le_bytes(std::array::from_fn(|n| head[at + n]));
    let u16_at = |at: usize| usize::from(u16::from_le_bytes([head[at], head[at + 1]]));
    let epoch = u32::from_le_bytes(std::array::from_fn(|n| head[8 + n]));
    let at = Position { epoch: Epoch(epoch), seq: Seq(u64_at(12)), chain: Chain(u64_at(20)) };
    let (frame, words) = rest.split_at_checked(u16_at(28))?;
    let words = String::from_utf8(words.to_vec()).ok().filter(|words| words.len() == u16_at(30))?;
    Some(PoisonCommand { at, words, frame: frame.to_vec() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(words: &str) -> PoisonCommand {
        let at = Position { epoch: Epoch(7), seq: Seq(1 << 40), chain: Chain(u64::MAX) };
        PoisonCommand { at, words: words.to_owned(), frame: vec![5; 200] }
    }

    #[test]
    fn the_next_process_reads_the_last_recorded_command() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut file = PoisonFile::open(directory.path()).expect("no file is fine");
        assert_eq!(file.load(), None);
        for words in ["index 7 out of bounds", "", "ein Umlaut: ä"] {
            file.note(&command(words)).expect("it can be written");
            let again = PoisonFile::open(directory.path()).expect("a whole file");
            assert_eq!((again.load(), file.load()), (Some(command(words)), Some(command(words))));
        }
        fs::remove_file(file.place()).expect("its place is its path");
        assert_eq!(PoisonFile::open(directory.path()).expect("no file").load(), None);
    }

    #[test]
    fn a_damaged_file_is_refused_with_advice() {
        let directory = tempfile::tempdir().expect("a directory");
        let good = encode(&command("words"));
        assert_eq!(decode(&good), Some(command("words")));
        for cut in 0..good.len() {
            assert_eq!(decode(&good[..cut]), None, "cut at {cut}");
        }
        for at in 0..good.len() {
            let mut bytes = good.clone();
            bytes[at] ^= 4;
            assert_eq!(decode(&bytes), None, "byte {at}");
        }
        fs::write(directory.path().join(NAME), &good[1..]).expect("written");
        let error = PoisonFile::open(directory.path()).expect_err("damaged").to_string();
        assert!(error.contains("poison is damaged") && error.contains("Remove it"), "{error}");
    }
}
