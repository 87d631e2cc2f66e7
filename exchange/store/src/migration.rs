//! Moves the history of releases up to 0.6.0, which has a file for each stream, into a store in the same directory.
//!
//! The old files are only read. They stay valid for the old release until [`remove_files`] is called. A migration that
//! is killed has written no catalog, or only repeats bytes that the store already has, so it can simply run again.

use crate::stream::COPIED_LEN;
use crate::volumes::SUM_LEN;
use crate::{BLOCK_LEN, Store, archived};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The prefix of the files that have the checksums of another file.
const SUMS_PREFIX: &str = "crc1-";
/// The file that says which state of the old files was imported.
const MARKER: &str = "migrated";
/// Progress is logged after this many bytes.
const PROGRESS_LEN: u64 = 1 << 30;

/// The names of the old files in a directory.
fn old_files(directory: &Path) -> io::Result<Vec<String>> {
    let is_own =
        |name: &str| ["blocks-", "sums-", "catalog1-", MARKER].iter().any(|own| name.starts_with(own));
    let mut names = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        let is_file = entry.file_type()?.is_file();
        names.extend(entry.file_name().into_string().ok().filter(|name| is_file && !is_own(name)));
    }
    Ok(names)
}

/// Imports the old files, and returns whether there are any.
///
/// `state` identifies what the old release has made of them, such as the names of its checkpoints. They are imported again
/// only if it has changed, which happens after a rollback. `has_retention` tells by a stream's name whether a hole at the
/// start of its file is the work of retention. Any other hole is data that the node never had.
///
/// # Errors
/// A file cannot be read, the disk is full, or the archive is not mounted.
pub fn import(store: &Store, state: &str, has_retention: fn(&str) -> bool) -> io::Result<bool> {
    let (directory, names) = (store.directory(), old_files(store.directory())?);
    let marker = directory.join(MARKER);
    let is_empty = !crate::catalog::COPIES.iter().any(|name| directory.join(name).exists());
    if names.is_empty()
        || !is_empty && std::fs::read(&marker).is_ok_and(|imported| imported == state.as_bytes())
    {
        return Ok(!names.is_empty());
    }
    store.volumes.has_archive()?;
    tracing::info!(directory = %directory.display(), files = names.len(), "copying the history into its new store");
    let mut total = 0_u64;
    let mut progress = |bytes| {
        if total / PROGRESS_LEN != (total + bytes) / PROGRESS_LEN {
            tracing::info!("copied {} GiB of history", (total + bytes) / PROGRESS_LEN);
        }
        total += bytes;
    };
    for name in names.iter().filter(|name| !name.starts_with(SUMS_PREFIX) && !name.ends_with(".new")) {
        import_file(store, name, has_retention(name), &mut progress)
            .map_err(|error| io::Error::new(error.kind(), format!("cannot copy {name}: {error}")))?;
    }
    store.sync()?;
    atomic_file::replace(&marker, &marker.with_extension("new"), state.as_bytes())?;
    Ok(true)
}

fn import_file(
    store: &Store,
    name: &str,
    has_retention: bool,
    progress: &mut dyn FnMut(u64),
) -> io::Result<()> {
    let (path, stream) = (store.directory().join(name), store.stream(name));
    let file = File::open(&path)?;
    let (kept, end) = (archived::first_kept(&file)?, file.metadata()?.len());
    // After a rollback, the store may still have what the file lacks.
    let lacks_beginning = has_retention && stream.written().end < kept;
    let first = if lacks_beginning { archived::first_readable(&path)? } else { kept };
    for (range, is_archived) in [(first..kept, true), (kept..end, false)] {
        for from in range.clone().step_by(COPIED_LEN as usize) {
            let mut bytes = vec![0; COPIED_LEN.min(range.end - from) as usize];
            archived::read_open(&file, &path, &mut bytes, from)?;
            if is_archived { stream.write_to_archive(&bytes, from) } else { stream.write(&bytes, from) }?;
            progress(bytes.len() as u64);
        }
    }
    if lacks_beginning {
        stream.set_removed(first..kept);
    }
    // Copy the checksums instead of computing them, so that damage in the old files stays detectable.
    let sums = match std::fs::read(store.directory().join(format!("{SUMS_PREFIX}{name}"))) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        sums => sums?,
    };
    let [from, to] = [first, end].map(|offset| sums.len().min((offset / BLOCK_LEN * SUM_LEN) as usize));
    stream.write_sums(&sums[from..to], first / BLOCK_LEN)
}

/// Deletes the old files and their copies in the archive, once the old release can no longer be started.
///
/// # Errors
/// A file cannot be deleted, or the archive is not mounted.
pub fn remove_files(store: &Store) -> io::Result<()> {
    let directory = store.directory();
    let archive = store.volumes.has_archive()?.then(|| directory.join(archived::ARCHIVE));
    for directory in archive.as_deref().into_iter().chain([directory]) {
        old_files(directory)?.iter().try_for_each(|name| std::fs::remove_file(directory.join(name)))?;
    }
    // The old release builds a replacement of its history there, and may have been stopped while it did.
    match std::fs::remove_dir_all(directory.join("rebuilt")) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
