//! The names of a store's streams, and the file that says where each stream lies.
//!
//! The catalog is written whole at each sync. Whatever was allocated after the last sync is forgotten in a crash. That
//! loses nothing, because no checkpoint refers to it yet.

use crate::lock;
use crate::stream::{Layout, Stream};
use crate::volumes::{Garbage, Volumes};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Arc, Mutex};

/// Without its catalog, all of a store is unreadable, so it is written twice. The digit is the format version.
pub(crate) const COPIES: [&str; 2] = ["catalog1-a", "catalog1-b"];

/// The content of a catalog file, which ends with a CRC-32 of it.
#[derive(Default, Serialize, Deserialize)]
struct Catalog {
    next_address: u64,
    streams: Vec<(String, Layout)>,
}

impl Catalog {
    /// Reads the first intact copy. Without one, the store is empty, and its owner fetches the history again.
    fn read(directory: &Path) -> io::Result<Self> {
        let mut failure = None;
        for path in COPIES.map(|name| directory.join(name)) {
            match std::fs::read(&path).map(|bytes| Self::decode(&bytes)) {
                Ok(Some(catalog)) => return Ok(catalog),
                Ok(None) => tracing::warn!(file = %path.display(), "a catalog of the history is damaged"),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or_else(|| Ok(Self::default()), Err)
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (content, _) = bytes
            .split_last_chunk()
            .filter(|(content, sum)| crc32fast::hash(content).to_le_bytes() == **sum)?;
        Some(bincode::serde::decode_from_slice(content, bincode::config::standard()).ok()?.0)
    }

    fn write(&self, directory: &Path) -> io::Result<()> {
        let mut bytes =
            bincode::serde::encode_to_vec(self, bincode::config::standard()).map_err(io::Error::other)?;
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        let temporary = directory.join("catalog1-new");
        COPIES.iter().try_for_each(|name| atomic_file::replace(&directory.join(name), &temporary, &bytes))
    }
}

/// Named streams in one directory. Clones share them.
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) volumes: Arc<Volumes>,
    streams: Arc<Mutex<BTreeMap<String, Stream>>>,
    /// Serializes syncs, so that an older catalog never replaces a newer one. `None` in a draft.
    syncing: Option<Arc<Mutex<()>>>,
}

impl Store {
    /// Opens the store in a directory, which is created if necessary.
    ///
    /// # Errors
    /// The directory or its files cannot be read or written.
    pub fn open(directory: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(directory)?;
        let Catalog { next_address, streams } = Catalog::read(directory)?;
        let volumes = Arc::new(Volumes::open(directory, next_address)?);
        // Free what a killed process has left: its drafts, its garbage, and what it allocated after its last sync.
        let mut used: Vec<_> = streams.iter().flat_map(|(_, layout)| layout.used_addresses()).collect();
        used.sort_unstable_by_key(|addresses| addresses.start);
        let (mut start, end) = (0, volumes.end_on_disk()?);
        for addresses in used.into_iter().chain(Some(end..end)) {
            // A file system without holes only wastes that space.
            _ = volumes.free(&Garbage { addresses: start..addresses.start, includes_archive: false });
            start = addresses.end;
        }
        let streams =
            streams.into_iter().map(|(name, layout)| (name, Stream::new(&volumes, layout))).collect();
        Ok(Self { volumes, streams: Arc::new(Mutex::new(streams)), syncing: Some(Arc::default()) })
    }

    /// The directory with the store's files.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.volumes.directory
    }

    /// An empty set of streams in the same files, which no sync records. Its streams outlive the process only if they are
    /// [adopted](Self::adopt), so a replacement can be built beside the stream that it will replace.
    #[must_use]
    pub fn draft(&self) -> Self {
        Self { volumes: Arc::clone(&self.volumes), streams: Arc::default(), syncing: None }
    }

    /// Replaces a stream with the one of that name in a [draft](Self::draft), if the draft has one.
    pub fn adopt(&self, draft: &Self, name: &str) {
        if let Some(stream) = draft.find(name) {
            lock(&self.streams).insert(name.to_owned(), stream);
        }
    }

    /// The stream with this name, if there is one.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<Stream> {
        lock(&self.streams).get(name).cloned()
    }

    /// The stream with this name, which is created if necessary.
    #[must_use]
    pub fn stream(&self, name: &str) -> Stream {
        self.find(name).unwrap_or_else(|| {
            let create = || Stream::new(&self.volumes, Layout::default());
            lock(&self.streams).entry(name.to_owned()).or_insert_with(create).clone()
        })
    }

    /// Makes all streams durable, and frees the space of removed bytes. Does nothing in a draft.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn sync(&self) -> io::Result<()> {
        let Some(_turn) = self.syncing.as_deref().map(lock) else { return Ok(()) };
        // The order matters. The catalog is copied after the garbage, so it refers to none of that. It is copied before the
        // volumes are synced, so all data that it describes is durable.
        let garbage = std::mem::take(&mut *lock(&self.volumes.garbage));
        let streams = lock(&self.streams).clone();
        let streams =
            streams.into_iter().map(|(name, stream)| (name, lock(&stream.0.layout).clone())).collect();
        let catalog = Catalog { streams, next_address: *lock(&self.volumes.next) };
        if let Err(error) = self.volumes.sync().and_then(|()| catalog.write(self.directory())) {
            lock(&self.volumes.garbage).extend(garbage);
            return Err(error);
        }
        if let Err(error) = garbage.iter().try_for_each(|garbage| self.volumes.free(garbage)) {
            tracing::warn!(directory = %self.directory().display(), %error, "removed history keeps its disk space: use a file system that can punch holes");
        }
        Ok(())
    }

    /// Whether there is garbage for a sync to free.
    #[must_use]
    pub fn has_garbage(&self) -> bool {
        !lock(&self.volumes.garbage).is_empty()
    }
}
