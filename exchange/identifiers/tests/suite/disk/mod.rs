//! A disk in memory. After a power cut it has what was synced, and any beginning of the rest.

use identifiers::{IdFile, IdStorage};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

#[derive(Default)]
struct Content {
    bytes: Vec<u8>,
    synced: usize,
    /// Offsets that were asked for once: the system has them in memory by the next time.
    cached: BTreeSet<u64>,
}

/// A change of the directory that may not be on the disk yet.
enum Change {
    Create(String, Arc<Mutex<Content>>),
    Rename(String, String),
    Remove(String),
}

#[derive(Default)]
struct State {
    files: BTreeMap<String, Arc<Mutex<Content>>>,
    /// The directory on the disk, and the changes since.
    synced: BTreeMap<String, Arc<Mutex<Content>>>,
    changes: Vec<Change>,
    is_full: bool,
    /// Calls until everything fails.
    calls_left: Option<usize>,
}

impl State {
    fn use_call(&mut self) -> io::Result<()> {
        match &mut self.calls_left {
            Some(0) => Err(io::ErrorKind::BrokenPipe.into()),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    fn use_room(&mut self) -> io::Result<()> {
        self.use_call()?;
        if self.is_full { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }
}

fn apply(change: &Change, files: &mut BTreeMap<String, Arc<Mutex<Content>>>) {
    match change {
        Change::Create(name, content) => _ = files.insert(name.clone(), Arc::clone(content)),
        Change::Rename(from, to) => {
            let content = files.remove(from).unwrap();
            files.insert(to.clone(), content);
        }
        Change::Remove(name) => _ = files.remove(name),
    }
}

#[derive(Clone, Default)]
pub(crate) struct Disk(Arc<Mutex<State>>);

impl Disk {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    pub(crate) fn set_full(&self, is_full: bool) {
        self.state().is_full = is_full;
    }

    pub(crate) fn fail_after(&self, calls: usize) {
        self.state().calls_left = Some(calls);
    }

    pub(crate) fn calls_left(&self) -> usize {
        self.state().calls_left.unwrap_or(usize::MAX)
    }

    /// The host loses its power and starts again.
    pub(crate) fn lose_power(&self, seed: u64) {
        let mut state = self.state();
        let State { synced, changes, .. } = &mut *state;
        // File systems with a journal keep the order of changes to a directory.
        let kept = seed as usize % (changes.len() + 1);
        changes.drain(..).take(kept).for_each(|change| apply(&change, synced));
        for (at, content) in synced.values().enumerate() {
            let mut content = content.lock().unwrap();
            let unsynced = content.bytes.len() - content.synced;
            let length = content.synced + (seed >> 8) as usize % (unsynced + 1);
            content.bytes.truncate(length);
            // A page can have its length and not its bytes.
            if (seed >> at) & 1 == 1 {
                let from = content.synced;
                content.bytes[from..].fill(0);
            }
            content.synced = length;
            content.cached.clear();
        }
        let files = synced.clone();
        *state = State { files: files.clone(), synced: files, ..State::default() };
    }

    pub(crate) fn damage(&self, name: &str, at: usize) {
        self.state().files[name].lock().unwrap().bytes[at] ^= 4;
    }

    pub(crate) fn bytes(&self, name: &str) -> Vec<u8> {
        self.state().files[name].lock().unwrap().bytes.clone()
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.state().files.keys().cloned().collect()
    }

    pub(crate) fn file_count(&self) -> usize {
        self.state().files.len()
    }
}

impl IdStorage for Disk {
    type File = File;

    fn names(&self) -> io::Result<Vec<String>> {
        Ok(Disk::names(self))
    }

    fn create(&mut self, name: &str) -> io::Result<File> {
        let mut state = self.state();
        state.use_room()?;
        let content = Arc::<Mutex<Content>>::default();
        let change = Change::Create(name.to_owned(), Arc::clone(&content));
        apply(&change, &mut state.files);
        state.changes.push(change);
        Ok(File { disk: self.clone(), content })
    }

    fn open(&self, name: &str) -> io::Result<File> {
        let content = self.state().files.get(name).cloned().ok_or(io::ErrorKind::NotFound)?;
        Ok(File { disk: self.clone(), content })
    }

    fn open_for_append(&mut self, name: &str, length: u64) -> io::Result<File> {
        if length == 0 && !self.state().files.contains_key(name) {
            return self.create(name);
        }
        self.state().use_call()?;
        let file = self.open(name)?;
        let mut content = file.content.lock().unwrap();
        if content.bytes.len() < length as usize {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        content.bytes.truncate(length as usize);
        content.synced = content.synced.min(length as usize);
        drop(content);
        Ok(file)
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.state();
        let change = Change::Rename(from.to_owned(), to.to_owned());
        apply(&change, &mut state.files);
        state.changes.push(change);
        // It can be done though the call does not return.
        state.use_call()?;
        state.synced = state.files.clone();
        state.changes.clear();
        Ok(())
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        let mut state = self.state();
        state.use_call()?;
        let change = Change::Remove(name.to_owned());
        apply(&change, &mut state.files);
        state.changes.push(change);
        Ok(())
    }
}

pub(crate) struct File {
    disk: Disk,
    content: Arc<Mutex<Content>>,
}

impl IdFile for File {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.disk.state().use_room()?;
        self.content.lock().unwrap().bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.disk.state().use_call()?;
        let mut content = self.content.lock().unwrap();
        content.synced = content.bytes.len();
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.content.lock().unwrap().bytes.len() as u64)
    }

    fn read(&self, to: &mut [u8], from: u64) -> io::Result<()> {
        let content = self.content.lock().unwrap();
        let bytes = content.bytes.get(from as usize..from as usize + to.len());
        to.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn read_cached(&self, to: &mut [u8], from: u64) -> io::Result<()> {
        if self.content.lock().unwrap().cached.insert(from) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.read(to, from)
    }
}
