//! Persists a logger's consensus state, its promise and its incarnation, in one small file.
//!
//! The promise must survive a crash, or the logger could accept frames from a leader that it has promised to
//! reject. The incarnation is the identity under which the logger votes. It is given up whenever acknowledged
//! frames may have been lost.

use crate::promise_slots;
use cluster::planted::{Fault, planted};
use cluster::{Promise, control};
use node::configuration::Durability;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use wire::Incarnation;

/// The state that a logger persists in addition to its journals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DurableState {
    /// The promised epoch and sequencer process.
    pub promise: Promise,
    /// The incarnation under which the logger votes, or 0 if it has none.
    pub incarnation: Incarnation,
    /// Whether the log has ever held a frame. If so, an empty log at startup means that acknowledged frames
    /// were lost.
    pub began: bool,
    /// Whether the logger shut down cleanly, with everything synced. Cleared at each startup.
    pub clean: bool,
}

/// What happened to the previous process's unsynced writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Unsynced {
    /// The writes survived in the page cache, because only the process restarted.
    #[default]
    Intact,
    /// The page cache was dropped: the host has restarted, or the file system was mounted again.
    Dropped,
    /// A sync has failed.
    Failed,
}

/// Why a logger gives up its incarnation, the identity under which it votes. In each case, its earlier
/// acknowledgements can no longer be relied on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IncarnationEnd {
    /// The page cache was lost without a clean shutdown, and the logger acknowledges frames before syncing
    /// them.
    PageCache,
    /// A sync has failed.
    Sync,
    /// The log was not written by this incarnation: another directory or disk is in its place.
    OtherLog,
    /// A newer incarnation took over this logger's vote while this one was offline.
    Replaced,
    /// The log held frames, and is empty now.
    Log,
    /// A part of the log is damaged.
    Damage,
}

impl fmt::Display for IncarnationEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::PageCache => {
                "the host has restarted, or the file system was mounted again, and durability is \"written\": what was acknowledged may have been in memory only"
            }
            Self::Sync => "a sync of its disk has failed: what was acknowledged may be missing",
            Self::OtherLog => "the log in its directory is not the one that it wrote last: another one was put or mounted there",
            Self::Replaced => "another incarnation of this logger votes since it was away",
            Self::Log => "the log's directory is empty, and was not before",
            Self::Damage => "a part of its log is damaged",
        })
    }
}

impl DurableState {
    /// Decides at startup whether the logger must give up its incarnation (voting identity) because it may
    /// have lost acknowledged frames, and returns the reason. With durability `synced`, a power cut does not
    /// force that, because all acknowledged frames are on disk.
    #[must_use]
    pub fn incarnation_end(
        &self,
        durability: Durability,
        unsynced: Unsynced,
        log_is_empty: bool,
    ) -> Option<IncarnationEnd> {
        match unsynced {
            _ if self.incarnation == Incarnation(0) => None,
            _ if self.began && log_is_empty => Some(IncarnationEnd::Log),
            // After a failed sync the logger must always give up its incarnation (voting identity), because
            // the kernel does not report which data was lost.
            Unsynced::Failed if !planted(Fault::TrustFailedSync) => Some(IncarnationEnd::Sync),
            Unsynced::Dropped if self.clean || durability == Durability::Synced => None,
            Unsynced::Dropped if !planted(Fault::TrustDroppedCache) => Some(IncarnationEnd::PageCache),
            _ => None,
        }
    }
}

/// Durably clears the stored incarnation (voting identity), if there is one, so that the logger cannot vote
/// until it is issued a new one. The promise is kept.
///
/// # Errors
/// The promise store cannot be read or written.
pub fn end_incarnation(promise_store: &mut impl PromiseStore, end: IncarnationEnd) -> io::Result<()> {
    let mut state = promise_store.load()?;
    if state.incarnation != Incarnation(0) {
        let incarnation = std::mem::take(&mut state.incarnation);
        promise_store.save(&state)?;
        tracing::warn!(life = %incarnation, "this logger's incarnation has ended and it requests another one: {end}");
    }
    Ok(())
}

/// Stores a logger's promise and incarnation.
pub trait PromiseStore {
    /// Loads the last saved state, or the default if none has been saved.
    ///
    /// # Errors
    /// A saved state exists but cannot be read. Continuing without it could break a promise.
    fn load(&mut self) -> io::Result<DurableState>;

    /// Saves the state atomically. It is durable when this returns.
    ///
    /// # Errors
    /// Either the old or the new state may be on disk, so the logger must exit.
    fn save(&mut self, state: &DurableState) -> io::Result<()>;
}

/// A [`PromiseStore`] backed by the file `promise` in the logger's directory.
///
/// The log can be swapped independently of this file, since it may be on another disk or restored from a
/// backup. To detect that, each incarnation writes the same unique id to `log-id`, next to the promise, and
/// to `log/ID`. If the two differ, this incarnation did not write the log.
#[derive(Clone, Debug)]
pub struct PromiseFile {
    dir: PathBuf,
    /// The number of the last save in the file's [two slots](promise_slots). It is `None` if the file is missing,
    /// or holds a single control message, as up to rules version 9. The next save then replaces it as a whole.
    generation: Option<u64>,
}

/// Each read of this file returns a new random UUID.
const UUID: &str = "/proc/sys/kernel/random/uuid";

impl PromiseFile {
    /// Creates a store in the existing directory `dir`.
    #[must_use]
    pub fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), generation: None }
    }

    /// The path of the file.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.dir.join("promise")
    }

    /// Whether the log is the one that this logger wrote under its stored incarnation (voting identity), and
    /// has not been swapped for another. It compares an id stored next to the promise with its copy in the
    /// log's directory.
    ///
    /// # Errors
    /// One of the files cannot be read.
    pub fn holds_own_log(&self) -> io::Result<bool> {
        Ok(read_if_there(&self.dir.join("log-id"))? == read_if_there(&self.dir.join("log/ID"))?)
    }

    /// Writes the same random id into the log's directory (`log/ID`) and next to the promise (`log-id`), so
    /// that a swapped log can be detected later. Does nothing if both files already hold the same id for
    /// `incarnation`.
    fn mark_log(&self, incarnation: Incarnation) -> io::Result<()> {
        let (here, there) = (self.dir.join("log-id"), self.dir.join("log/ID"));
        let mark = read_if_there(&here)?;
        let of = format!("{incarnation} ");
        let is_marked = mark.as_ref().is_some_and(|mark| mark.starts_with(of.as_bytes()));
        if incarnation == Incarnation(0)
            || !self.dir.join("log").is_dir()
            || is_marked && self.holds_own_log()?
        {
            return Ok(());
        }
        let text = of + &std::fs::read_to_string(UUID).map_err(at("read", Path::new(UUID)))?;
        write_whole(&there, text.as_bytes())?;
        write_whole(&here, text.as_bytes())
    }
}

/// The content of a file; `None` if there is no file.
fn read_if_there(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(at("read", path)(error)),
    }
}

/// Replaces a file atomically: writes and syncs a temporary file, renames it, and syncs the directory.
fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    atomic_file::replace(path, &path.with_extension("new"), bytes)
}

impl PromiseStore for PromiseFile {
    fn load(&mut self) -> io::Result<DurableState> {
        let path = self.path();
        let Some(bytes) = read_if_there(&path)? else { return Ok(DurableState::default()) };
        let state = if bytes.len() == promise_slots::FILE_LEN {
            // The last process may have been killed before its sync. The next save relies on that slot.
            std::fs::File::open(&path).and_then(|file| file.sync_data()).map_err(at("sync", &path))?;
            let newest = promise_slots::read(&bytes);
            self.generation = newest.as_ref().ok().map(|(generation, _)| *generation);
            newest.map(|(_, state)| state)
        } else {
            control::decode(&bytes)
        };
        state.map_err(|error| {
            io::Error::other(format!(
                "{}: {error}. It held this logger's promise: set the node's whole directory aside and start with an empty one",
                path.display()
            ))
        })
    }

    fn save(&mut self, state: &DurableState) -> io::Result<()> {
        self.mark_log(state.incarnation)?;
        let path = self.path();
        if let Some(generation) = &mut self.generation {
            *generation += 1;
            return promise_slots::overwrite(&path, *generation, state).map_err(at("write", &path));
        }
        write_whole(&path, &promise_slots::new_file(state))?;
        self.generation = Some(0);
        Ok(())
    }
}

/// Adds the operation and the path to an error.
fn at<'a>(doing: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> io::Error + 'a {
    move |error| io::Error::new(error.kind(), format!("cannot {doing} {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::Epoch;

    fn state() -> DurableState {
        let promise = Promise { epoch: Epoch(7), nonce: 42 };
        DurableState { promise, incarnation: Incarnation(3), began: true, clean: false }
    }

    #[test]
    fn a_saved_state_is_loaded_and_an_empty_directory_holds_the_default() {
        let dir = tempfile::tempdir().unwrap();
        let mut promise_store = PromiseFile::new(dir.path());
        assert_eq!(promise_store.load().unwrap(), DurableState::default());
        promise_store.save(&state()).unwrap();
        promise_store.save(&DurableState { clean: true, ..state() }).unwrap();
        assert_eq!(PromiseFile::new(dir.path()).load().unwrap(), DurableState { clean: true, ..state() });
    }

    #[test]
    fn a_damaged_file_is_an_error_and_not_an_empty_state() {
        let dir = tempfile::tempdir().unwrap();
        let mut promise_store = PromiseFile::new(dir.path());
        promise_store.save(&state()).unwrap();
        let bytes = std::fs::read(promise_store.path()).unwrap();
        for cut in (0..64).chain([bytes.len() / 2, bytes.len() - 1]) {
            std::fs::write(promise_store.path(), &bytes[..cut]).unwrap();
            let error = promise_store.load().unwrap_err().to_string();
            assert!(error.contains("set the node's whole directory aside"), "cut at {cut}: {error}");
        }
    }

    #[test]
    fn the_file_of_release_0_5_0_is_read_and_then_overwritten_in_place() {
        let dir = tempfile::tempdir().unwrap();
        let mut promise_store = PromiseFile::new(dir.path());
        let released =
            b"\xb9\x2f\x3f\xd2\x01\x00\xfc\x27\xfe\xe1\x01\xfd\x8b\x5d\x45\xb0\x4f\xae\xa9\x18\x02\x01\x01";
        std::fs::write(promise_store.path(), released).unwrap();
        let promise = Promise { epoch: Epoch(0x01e1_fe27), nonce: 0x18a9_ae4f_b045_5d8b };
        let stored = DurableState { promise, incarnation: Incarnation(2), began: true, clean: true };
        assert_eq!(promise_store.load().unwrap(), stored);

        promise_store.save(&state()).unwrap();
        let inode = || std::os::unix::fs::MetadataExt::ino(&dir.path().join("promise").metadata().unwrap());
        let first = inode();
        for epoch in 8..12 {
            let mut restarted = PromiseFile::new(dir.path());
            assert_eq!(restarted.load().unwrap().promise.epoch, Epoch(epoch - 1));
            restarted
                .save(&DurableState { promise: Promise { epoch: Epoch(epoch), nonce: 1 }, ..state() })
                .unwrap();
            assert_eq!(inode(), first);
        }
    }

    #[test]
    fn a_file_that_was_never_renamed_does_not_count() {
        let dir = tempfile::tempdir().unwrap();
        let mut promise_store = PromiseFile::new(dir.path());
        promise_store.save(&state()).unwrap();
        std::fs::write(dir.path().join("promise.new"), b"half").unwrap();
        assert_eq!(promise_store.load().unwrap(), state());
    }

    #[test]
    fn an_incarnation_ends_only_if_acknowledged_frames_may_be_lost() {
        use Durability::{Synced, Written};
        use Unsynced::{Dropped, Failed, Intact};
        let clean = DurableState { clean: true, ..state() };
        assert_eq!(state().incarnation_end(Written, Intact, false), None, "only the process was restarted");
        assert_eq!(state().incarnation_end(Written, Dropped, false), Some(IncarnationEnd::PageCache));
        assert_eq!(clean.incarnation_end(Written, Dropped, false), None, "a clean end was synced");
        assert_eq!(
            state().incarnation_end(Synced, Dropped, false),
            None,
            "it acknowledged only what was synced"
        );
        for (state, durability) in [(state(), Written), (state(), Synced), (clean, Written), (clean, Synced)]
        {
            assert_eq!(state.incarnation_end(durability, Failed, false), Some(IncarnationEnd::Sync));
        }
        assert_eq!(state().incarnation_end(Synced, Intact, true), Some(IncarnationEnd::Log));
        assert_eq!(
            DurableState { began: false, ..state() }.incarnation_end(Written, Intact, true),
            None,
            "it never held anything"
        );
        assert_eq!(
            DurableState { incarnation: Incarnation(0), ..state() }.incarnation_end(Written, Failed, true),
            None
        );
    }

    #[test]
    fn a_log_that_another_incarnation_wrote_is_not_taken_for_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let (log, aside) = (dir.path().join("log"), dir.path().join("aside"));
        std::fs::create_dir(&log).unwrap();
        let save = |incarnation| {
            let mut promise_store = PromiseFile::new(dir.path());
            promise_store.save(&DurableState { incarnation: Incarnation(incarnation), ..state() }).unwrap();
            promise_store
        };
        assert!(
            PromiseFile::new(dir.path()).holds_own_log().unwrap(),
            "a release before this wrote nothing there"
        );
        assert!(save(1).holds_own_log().unwrap());
        // Simulate an unmounted log disk: the logger finds an empty directory and starts a new incarnation.
        std::fs::rename(&log, &aside).unwrap();
        std::fs::create_dir(&log).unwrap();
        assert!(!PromiseFile::new(dir.path()).holds_own_log().unwrap());
        assert!(save(2).holds_own_log().unwrap());
        // The disk is mounted again.
        std::fs::remove_dir_all(&log).unwrap();
        std::fs::rename(&aside, &log).unwrap();
        assert!(!PromiseFile::new(dir.path()).holds_own_log().unwrap());
        assert!(save(3).holds_own_log().unwrap());
        // Ending the incarnation leaves the log's id unchanged.
        assert!(save(0).holds_own_log().unwrap());
    }
}
