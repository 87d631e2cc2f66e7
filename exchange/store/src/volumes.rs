//! The address space that all streams of a store share.
//!
//! It is divided into volumes, each a sparse file `blocks-N`. The file `sums-N` has one checksum for each of its blocks.
//! The archive has files of the same name as the volumes, with the same offsets.

use crate::archived::{ARCHIVE, punch_hole};
use crate::{BLOCK_LEN, lock};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// Far below the largest file of any common file system, which a single volume would reach in a few years.
const VOLUME_LEN: u64 = 256 << 30;
/// The size of one checksum in bytes.
pub(crate) const SUM_LEN: u64 = 4;

/// The two files of one volume.
#[derive(Debug)]
pub(crate) struct Volume {
    pub(crate) blocks: File,
    pub(crate) sums: File,
}

/// The offset of an address in its volume's file of blocks.
pub(crate) const fn block_offset(address: u64) -> u64 {
    address % VOLUME_LEN
}

/// The offset of the checksum that covers an address in its volume's file of checksums.
pub(crate) const fn sum_offset(address: u64) -> u64 {
    block_offset(address) / BLOCK_LEN * SUM_LEN
}

/// Addresses that no stream needs any more.
#[derive(Debug)]
pub(crate) struct Garbage {
    pub(crate) addresses: Range<u64>,
    /// Whether the archive's copy is no longer needed either.
    pub(crate) includes_archive: bool,
}

#[derive(Debug)]
pub(crate) struct Volumes {
    pub(crate) directory: PathBuf,
    open: Mutex<BTreeMap<u64, Arc<Volume>>>,
    /// The first address that was never allocated.
    pub(crate) next: Mutex<u64>,
    /// Freed by the next sync, once the catalog on disk no longer refers to it.
    pub(crate) garbage: Mutex<Vec<Garbage>>,
    /// Files of the archive that were written since the last sync, by volume.
    unsynced_archive: Mutex<BTreeMap<u64, File>>,
}

fn open_or_create(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)
}

impl Volumes {
    pub(crate) fn open(directory: &Path, next: u64) -> io::Result<Self> {
        let volumes = Self {
            directory: directory.to_owned(),
            open: Mutex::default(),
            next: Mutex::new(next),
            garbage: Mutex::default(),
            unsynced_archive: Mutex::default(),
        };
        // A killed process may have left unsynced data in any of them, which the next sync must cover.
        (0..=next / VOLUME_LEN).try_for_each(|number| volumes.at(number * VOLUME_LEN).map(drop))?;
        Ok(volumes)
    }

    /// Allocates `len` addresses within one volume, and returns the first.
    pub(crate) fn allocate(&self, len: u64) -> u64 {
        let mut next = lock(&self.next);
        let fits = block_offset(*next) + len <= VOLUME_LEN;
        let address = if fits { *next } else { next.next_multiple_of(VOLUME_LEN) };
        *next = address + len;
        address
    }

    /// The volume with this address.
    pub(crate) fn at(&self, address: u64) -> io::Result<Arc<Volume>> {
        let (number, mut open) = (address / VOLUME_LEN, lock(&self.open));
        if let Some(volume) = open.get(&number) {
            return Ok(Arc::clone(volume));
        }
        let file = |kind| open_or_create(&self.directory.join(format!("{kind}-{number}")));
        let volume = Arc::new(Volume { blocks: file("blocks")?, sums: file("sums")? });
        open.insert(number, Arc::clone(&volume));
        Ok(volume)
    }

    /// The archive's file for an address. It is not kept open, so that its disk can be unmounted.
    pub(crate) fn archive_path(&self, address: u64) -> PathBuf {
        self.directory.join(ARCHIVE).join(format!("blocks-{}", address / VOLUME_LEN))
    }

    /// Whether an archive is linked but absent, probably because its disk is not mounted.
    pub(crate) fn is_archive_missing(&self) -> bool {
        let archive = self.directory.join(ARCHIVE);
        archive.is_symlink() && !archive.is_dir()
    }

    /// Whether removed bytes go to an archive.
    ///
    /// # Errors
    /// The archive is linked but absent.
    pub(crate) fn has_archive(&self) -> io::Result<bool> {
        let archive = self.directory.join(ARCHIVE);
        if self.is_archive_missing() {
            let text = format!("the archive {} is not there: is its disk mounted?", archive.display());
            return Err(io::Error::new(ErrorKind::NotFound, text));
        }
        Ok(archive.is_dir())
    }

    /// Writes bytes of one volume to the archive. The next sync covers them.
    pub(crate) fn write_to_archive(&self, address: u64, bytes: &[u8]) -> io::Result<()> {
        let file = open_or_create(&self.archive_path(address))?;
        file.write_all_at(bytes, block_offset(address))?;
        lock(&self.unsynced_archive).insert(address / VOLUME_LEN, file);
        Ok(())
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        let open: Vec<_> = lock(&self.open).values().cloned().collect();
        open.iter()
            .try_for_each(|volume| volume.blocks.sync_data().and_then(|()| volume.sums.sync_data()))?;
        let mut unsynced = lock(&self.unsynced_archive);
        if !unsynced.is_empty() {
            unsynced.values().try_for_each(File::sync_data)?;
            File::open(self.directory.join(ARCHIVE))?.sync_all()?;
            unsynced.clear();
        }
        Ok(())
    }

    /// Returns disk space to the file system. The addresses then read as zeros.
    pub(crate) fn free(&self, Garbage { addresses, includes_archive }: &Garbage) -> io::Result<()> {
        let mut address = addresses.start;
        while address < addresses.end {
            let (offset, end) =
                (block_offset(address), addresses.end.min((address + 1).next_multiple_of(VOLUME_LEN)));
            punch_hole(&self.at(address)?.blocks, offset, end - address)?;
            if *includes_archive
                && let Ok(file) = OpenOptions::new().write(true).open(self.archive_path(address))
            {
                punch_hole(&file, offset, end - address)?;
            }
            address = end;
        }
        Ok(())
    }

    /// The address after the last byte of the last volume that the catalog knows.
    pub(crate) fn end_on_disk(&self) -> io::Result<u64> {
        let next = *lock(&self.next);
        Ok(next - block_offset(next) + self.at(next)?.blocks.metadata()?.len())
    }
}
