//! Frees a full disk by moving a stopped logger's sealed segments to another one.
//!
//! Archiving cannot do this: it needs a snapshot, a snapshot needs a commit, and loggers with full disks
//! commit nothing. A relocated segment is not archived. A symbolic link takes its place, so the journal keeps
//! every record, committed or not. When the segment is archived later, the relocated file is deleted.

use anyhow::{Context, ensure};
use journal::Seal;
use node::ownership::give_to_owner_of;
use rustix::fs::{Advice, fadvise};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// The name prefix of the folders on the other disk that hold relocated segments. It is short to keep the
/// symbolic links short: ext4 stores a link of under 60 bytes without allocating a data block, which a full
/// disk may not have.
const FOLDER_PREFIX: &str = "moved-";
/// The temporary name of a new symbolic link, before it is renamed over the segment that it replaces.
const NEW_LINK: &str = "link.partial";

/// Moves the sealed segments of the journal in `directory` into a new folder of `root`, and returns their
/// number. An interrupted run can be repeated.
pub(crate) fn relocate(directory: &Path, root: &Path) -> anyhow::Result<usize> {
    let shown = directory.display();
    let lock = File::open(directory.join("LOCK"))
        .with_context(|| format!("cannot open the journal {shown}: name a logger's `log` or `events`"))?;
    lock.try_lock().with_context(|| format!("cannot lock {shown}: stop its logger first"))?;
    let folder = create_folder(root).with_context(|| {
        format!("cannot write into {}: mount its disk, and give it to the logger's user", root.display())
    })?;
    give_to_owner_of(directory, &folder)?;
    let mut moved = 0;
    for seal in journal::read_seals(directory)?.seals {
        let name = format!("{:020}.seg", seal.first);
        let places = [directory.join(&name), directory.join("archive").join(&name)];
        let Some(segment) = places.iter().find(|path| path.is_file() && !path.is_symlink()) else { continue };
        move_segment(segment, &folder.join(&name), &seal)
            .with_context(|| format!("{moved} segments were moved, but not {}", segment.display()))?;
        give_to_owner_of(directory, &folder.join(name))?;
        moved += 1;
    }
    Ok(moved)
}

/// Creates a new, numbered folder in `root`. Each relocation needs its own, because several loggers may share
/// `root` and their segments can have the same names.
fn create_folder(root: &Path) -> io::Result<PathBuf> {
    let (root, mut number) = (root.canonicalize()?, 1_u64);
    loop {
        let folder = root.join(format!("{FOLDER_PREFIX}{number}"));
        match fs::create_dir(&folder) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            created => return created.and_then(|()| sync_parent(&folder)).map(|()| folder),
        }
    }
}

fn move_segment(segment: &Path, copy: &Path, seal: &Seal) -> anyhow::Result<()> {
    journal::copy_allocated(segment, copy).with_context(|| format!("cannot write {}", copy.display()))?;
    sync_parent(copy)?;
    // Evict the copy from the page cache if possible, so that the check reads what the disk has.
    let _ = fadvise(File::open(copy)?, 0, None, Advice::DontNeed);
    ensure!(
        journal::hash_segment(copy, seal.first)?.hash == seal.hash,
        "its copy does not match the seal: check both disks"
    );
    replace_by_link(segment, copy)?;
    Ok(sync_parent(segment)?)
}

fn replace_by_link(segment: &Path, copy: &Path) -> anyhow::Result<()> {
    let link = segment.with_file_name(NEW_LINK);
    if link.is_symlink() {
        fs::remove_file(&link)?;
    }
    match symlink(copy, &link).and_then(|()| fs::rename(&link, segment)) {
        // XFS needs free blocks even for a short symbolic link. On a completely full disk, delete the segment
        // first to make room for its link. A crash between the two steps loses no record: the copy is
        // durable, and a logger detects and repairs a missing segment.
        Err(error) if error.kind() == ErrorKind::StorageFull => {
            let remedy = format!("ln -s {} {}", copy.display(), segment.display());
            tracing::warn!(
                "the disk has no room for a link. If this command is interrupted now, run `{remedy}`"
            );
            fs::remove_file(segment)?;
            symlink(copy, segment).with_context(|| format!("free some space, and run `{remedy}`"))
        }
        replaced => Ok(replaced?),
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(path.with_file_name("."))?.sync_all()
}

/// Calls [`journal::move_archived`]. The segment that it moves may be a symbolic link to a file that
/// `lockstep log relocate` put on another disk. In that case this also deletes that file, since the archive
/// then has a verified copy.
pub(crate) fn move_archived(directory: &Path, root: &Path, name: &Path) -> anyhow::Result<Option<PathBuf>> {
    let archive = directory.join("archive");
    if !archive.is_dir() {
        return Ok(None);
    }
    let entries = fs::read_dir(&archive).with_context(|| format!("cannot list {}", archive.display()))?;
    let paths = entries.flatten().map(|entry| entry.path());
    let is_segment = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "seg");
    let Some(oldest) = paths.filter(is_segment).min() else { return Ok(None) };
    let relocated = fs::read_link(&oldest).ok().filter(|target| is_relocated(target));
    let moved = journal::move_archived(directory, root, name)?;
    if let Some(file) = relocated.filter(|_| moved.as_deref().and_then(Path::file_name) == oldest.file_name())
        && let Err(error) = fs::remove_file(&file)
    {
        tracing::warn!(%error, "{} is no longer needed: delete it", file.display());
    }
    Ok(moved)
}

fn is_relocated(file: &Path) -> bool {
    let folder = file.parent().and_then(Path::file_name);
    folder.is_some_and(|name| name.to_string_lossy().starts_with(FOLDER_PREFIX))
}
