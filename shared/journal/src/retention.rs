//! Moves segments out of the journal's directory. Old sealed segments go to `archive/` and from there to
//! another disk; damaged ones go to `damaged/`. No data is deleted.

use crate::error::{HeaderFault, JournalError, io_at};
use crate::files::{self, ARCHIVE, Lock, STORE, list, segment_path, sync_dir};
use crate::header::{HEADER_LEN, Header};
use crate::opening::Options;
use crate::repair::{self, RecordSource, RepairError};
use crate::seals::{self, SealFile};
use crate::watermark;
use crate::watermark::{ARCHIVED, Watermark, read_kind};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// Checks that the journal starts at record 1, or that the records before its start were archived.
///
/// `before` is the sequence number that precedes the first record in the directory.
///
/// # Errors
/// [`JournalError::MissingSegment`].
pub fn check_front(dir: &Path, before: u64) -> Result<(), JournalError> {
    let archived = archived(dir);
    if before <= archived {
        return Ok(());
    }
    let (expected, found) = (archived + 1, before + 1);
    Err(JournalError::MissingSegment { file: segment_path(dir, found), expected, found })
}

/// Reads the `ARCHIVED` watermark: the last record that may have been archived, or 0.
pub(crate) fn archived(dir: &Path) -> u64 {
    read_kind(dir, ARCHIVED).unwrap_or(0)
}

/// Moves the segment with records `first` to `last` into the archive. The `ARCHIVED` watermark is raised
/// first, so that a crash cannot make the segment look lost; at worst it stays in the live directory.
pub(crate) fn archive(dir: &Path, first: u64, last: u64) -> Result<PathBuf, JournalError> {
    let archive = dir.join(ARCHIVE);
    if !archive.is_dir() {
        std::fs::create_dir(&archive).map_err(io_at("create", &archive))?;
    }
    note(dir, last)?;
    let (from, to) = (segment_path(dir, first), segment_path(&archive, first));
    if to.exists() {
        return Err(io_at("archive, since it is there,", &to)(ErrorKind::AlreadyExists.into()));
    }
    std::fs::rename(&from, &to).map_err(io_at("move into the archive", &from))?;
    sync_dir(&archive)?;
    sync_dir(dir)?;
    Ok(to)
}

/// Durably sets the `ARCHIVED` watermark to `last`.
pub(crate) fn note(dir: &Path, last: u64) -> Result<(), JournalError> {
    let mark = Watermark::open(dir, ARCHIVED)?;
    mark.write(last).and_then(|()| mark.sync()).map_err(io_at("write", mark.path()))?;
    sync_dir(dir)
}

/// Lists the archived segments as (first sequence number, path), in ascending order.
pub(crate) fn list_archived(dir: &Path) -> Result<Vec<(u64, PathBuf)>, JournalError> {
    let [_, archive, store] = files::places(dir);
    let mut archived = Vec::new();
    for place in [archive, store].iter().filter(|place| place.is_dir()) {
        archived.extend(list(place)?);
    }
    archived.sort_unstable();
    // A segment that is being moved from `archive/` to long-term storage appears in both directories.
    archived.dedup_by_key(|(first, _)| *first);
    Ok(archived)
}

/// The chunk size for comparing a copy with its original, in bytes.
const COMPARED_LEN: usize = 1 << 20;
/// If an earlier journal has left an archive directory with the wanted name, a numeric suffix is added to the
/// name. This limits how many suffixes are tried.
const MAX_EARLIER_STORES: u32 = 10_000;

/// Moves the oldest segment in `archive/` to the directory `root/name`, usually on another disk. Readers find
/// it there through a symlink in the archive. Returns the new path, or `None` if there is nothing to move.
/// Blocks on I/O.
///
/// # Errors
/// `root` is missing (its disk may not be mounted) or full, or the copy differs from the original. The
/// segment then stays in the archive, and the call may be retried.
pub fn move_archived(dir: &Path, root: &Path, name: &Path) -> Result<Option<PathBuf>, JournalError> {
    let archive = dir.join(ARCHIVE);
    let oldest = if archive.is_dir() { list(&archive)?.into_iter().next() } else { None };
    let Some((first, from)) = oldest else { return Ok(None) };
    let to = segment_path(&link_archive(&archive.join(STORE), root, name, EarlierArchive::Leave)?, first);
    if !to.exists() {
        let partial = to.with_extension("partial");
        match std::fs::remove_file(&partial) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(io_at("remove", &partial)(error));
            }
            _ => {}
        }
        files::copy_allocated(&from, &partial).map_err(io_at("copy a segment to", &partial))?;
        std::fs::rename(&partial, &to).map_err(io_at("rename a copied segment to", &to))?;
        sync_dir(to.parent().unwrap_or(root))?;
    }
    if !is_same(&from, &to).map_err(io_at("compare a segment with", &to))? {
        let source = io::Error::new(
            ErrorKind::InvalidData,
            "it differs from the segment in the archive: move it away",
        );
        return Err(io_at("use the copied segment", &to)(source));
    }
    std::fs::remove_file(&from).map_err(io_at("remove", &from))?;
    sync_dir(&archive)?;
    Ok(Some(to))
}

/// What to do if an earlier archive already occupies the target directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlierArchive {
    /// Leave the directory untouched and pick a new name, because it belongs to another history.
    Leave,
    /// Reuse the directory, because the new archive would contain the same files.
    Continue,
}

/// Returns the directory that the archive symlink `link` points to. The first call creates the directory
/// `root/name`, usually on another disk, and the symlink.
///
/// # Errors
/// `root` or the directory is missing (its disk may not be mounted), or the symlink points outside `root`.
pub fn link_archive(
    link: &Path,
    root: &Path,
    name: &Path,
    earlier: EarlierArchive,
) -> Result<PathBuf, JournalError> {
    let fail =
        |kind, text: String, path: &Path| Err(io_at("use the archive", path)(io::Error::new(kind, text)));
    if !root.is_dir() {
        return fail(
            ErrorKind::NotFound,
            "there is no such directory: is its disk mounted?".to_owned(),
            root,
        );
    }
    let root = &root.canonicalize().map_err(io_at("look at", root))?;
    let wanted = root.join(name);
    match std::fs::read_link(link) {
        Ok(store) if !store.starts_with(root) => {
            let text = format!(
                "{} points there, and {} is configured: move the files to it and let the link point to them",
                link.display(),
                root.display()
            );
            fail(ErrorKind::InvalidInput, text, &store)
        }
        Ok(store) if store.is_dir() => Ok(store),
        Ok(store) => fail(
            ErrorKind::NotFound,
            "this archive is not there any more: is its disk mounted?".to_owned(),
            &store,
        ),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let numbered = |nth: u32| match nth {
                1 => wanted.clone(),
                _ => PathBuf::from(format!("{}-{nth}", wanted.display())),
            };
            let is_free = |path: &PathBuf| earlier == EarlierArchive::Continue || !path.exists();
            let Some(store) = (1..MAX_EARLIER_STORES).map(numbered).find(is_free) else {
                return fail(ErrorKind::AlreadyExists, "too many archives are there".to_owned(), &wanted);
            };
            std::fs::create_dir_all(&store).map_err(io_at("create", &store))?;
            for above in store.ancestors().skip(1).take_while(|above| above.starts_with(root)) {
                sync_dir(above)?;
            }
            std::os::unix::fs::symlink(&store, link).map_err(io_at("create the link", link))?;
            sync_dir(link.parent().unwrap_or(Path::new(".")))?;
            Ok(store)
        }
        Err(error) => Err(io_at("read the link", link)(error)),
    }
}

/// Compares a synced copy with its original. The copy is read from the disk and not from memory, if the
/// system can do that.
fn is_same(from: &Path, copy: &Path) -> io::Result<bool> {
    let (from, copy) = (File::open(from)?, File::open(copy)?);
    // Best effort: evict the copy from the page cache so that it is read from disk.
    let _ = rustix::fs::fadvise(&copy, 0, None, rustix::fs::Advice::DontNeed);
    let len = from.metadata()?.len();
    if copy.metadata()?.len() != len {
        return Ok(false);
    }
    let (mut one, mut other) = (vec![0; COMPARED_LEN], vec![0; COMPARED_LEN]);
    let mut at = 0;
    while at < len {
        let part = usize::try_from(len - at).unwrap_or(COMPARED_LEN).min(COMPARED_LEN);
        from.read_exact_at(&mut one[..part], at)?;
        copy.read_exact_at(&mut other[..part], at)?;
        if one[..part] != other[..part] {
            return Ok(false);
        }
        at += part as u64;
    }
    Ok(true)
}

/// The journal's subdirectory for damaged segments.
pub(crate) const DAMAGED: &str = "damaged";
/// Linux `EIO`: the disk cannot read a sector.
const EIO: i32 = 5;

/// Result of [`Damage::set_aside`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAside {
    /// The directory that the segments were moved to.
    pub into: PathBuf,
    /// File names of the moved segments, ascending.
    pub files: Vec<String>,
    /// The sequence number of the last record that remains in the journal.
    pub kept: u64,
}

/// Describes missing or corrupt records, which another replica of the journal can supply.
///
/// [`Damage::set_aside`] moves the damaged segment and all later ones away, so that the rest can be opened
/// and the missing records fetched from another logger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Segments that start at or after this sequence number cannot be trusted.
    first: u64,
    /// The last record that remains if those segments are set aside.
    kept: u64,
    /// The sequence number of the first record known to be damaged.
    number: u64,
}

impl Damage {
    /// Classifies an error from [`crate::Journal::open`]. Returns `None` if the error is not damage: the
    /// directory belongs to another cluster, is locked by another process or was written by another build, or
    /// a system call failed.
    pub fn of(dir: &Path, options: &Options, error: &JournalError) -> Result<Option<Self>, JournalError> {
        let at = |file: &Path| {
            let first = files::first_number(file)?;
            Some(Self { first, kept: first.saturating_sub(1), number: first })
        };
        Ok(match error {
            JournalError::Header { fault: HeaderFault::Version { .. }, .. } => None,
            JournalError::Header { file, .. } | JournalError::Short { file, .. } => at(file),
            JournalError::Damaged { file, fault, number, .. } if !fault.is_of_another_version() => {
                at(file).map(|damage| Self { number: *number, ..damage })
            }
            JournalError::MissingSegment { expected, found, .. } => {
                Some(Self { first: *found, kept: expected - 1, number: *expected })
            }
            JournalError::Unsealed { first, .. } => {
                Some(Self { first: *first, kept: first - 1, number: *first })
            }
            // If all segments are foreign, the wrong directory is configured. A foreign segment among our own
            // is damage.
            JournalError::OtherCluster { file, .. } | JournalError::OtherStream { file, .. } => {
                if holds_ours(dir, options)? { at(file) } else { None }
            }
            // Synced records are missing: the end of the last segment, some later segments, or all segments.
            JournalError::LostTail { file, last, .. } => {
                Some(Self { number: last + 1, ..at(file).unwrap_or(Self { first: 0, kept: 0, number: 0 }) })
            }
            JournalError::Io { doing: "read", path, source } if source.raw_os_error() == Some(EIO) => {
                at(path)
            }
            _ => None,
        })
    }

    /// Repairs one segment from other copies without losing any records, and returns its path. Reopening the
    /// journal may reveal more damage.
    ///
    /// # Errors
    /// The segment cannot be repaired, possibly only because a source is unavailable.
    pub fn repair(
        self,
        dir: &Path,
        options: &Options,
        sources: &mut [Box<dyn RecordSource + '_>],
    ) -> Result<PathBuf, RepairError> {
        let _lock = Lock::take(dir)?;
        // The error may have blamed the wrong segment: if two adjacent segments do not match up, either could
        // be the damaged one. So try to repair the following and the preceding segment too.
        let follower =
            seals::read(dir)?.seals.iter().map(|seal| seal.first).find(|first| *first == self.number);
        let previous = list(dir)?.into_iter().map(|(first, _)| first).rfind(|first| *first <= self.kept);
        let mut failure = RepairError::NoProof;
        for first in [Some(self.kept + 1), follower.filter(|first| *first != self.kept + 1), previous]
            .into_iter()
            .flatten()
        {
            match repair::plan(dir, options, first, self.number, sources) {
                Ok(Some(patch)) => return Ok(patch.apply(dir)?),
                Err(error) if matches!(failure, RepairError::NoProof) => failure = error,
                Ok(None) | Err(_) => {}
            }
        }
        Err(failure)
    }

    /// Moves the damaged segment and all later ones to a new directory within `damaged/`.
    ///
    /// # Errors
    /// A segment cannot be moved. Those moved before stay there; the next opening finds the rest.
    pub fn set_aside(self, dir: &Path) -> Result<SetAside, JournalError> {
        set_aside(dir, self)
    }
}

fn set_aside(dir: &Path, Damage { first, mut kept, .. }: Damage) -> Result<SetAside, JournalError> {
    let _lock = Lock::take(dir)?;
    let into = create_damage_folder(dir)?;
    let seals = dir.join(seals::NAME);
    if seals.is_file() {
        files::copy_allocated(&seals, &into.join(seals::NAME)).map_err(io_at("copy", &seals))?;
    }
    let segments = files::list(dir)?;
    let mut moved: Vec<_> = segments.iter().filter(|(number, _)| *number >= first).collect();
    let mut archived = Vec::new();
    if moved.len() == segments.len() {
        // Every unarchived segment is being set aside, so nothing would be left to continue from the archived
        // ones. Set the archive aside too, so that the whole history is fetched again.
        let archive = dir.join(ARCHIVE);
        if archive.is_dir() {
            archived = list(&archive)?;
            let link = archive.join(STORE);
            if link.is_symlink() {
                std::fs::rename(&link, into.join(STORE)).map_err(io_at("set aside", &link))?;
            }
        }
        kept = 0;
    }
    moved.extend(&archived);
    // Move the newest segment first, so that after a crash the damaged one is still there to be detected.
    moved.sort_unstable();
    for (_, path) in moved.iter().rev() {
        let to = into.join(path.file_name().unwrap_or_default());
        std::fs::rename(path, &to).map_err(io_at("set aside", path))?;
    }
    sync_dir(&into)?;
    if kept == 0 && dir.join(ARCHIVE).is_dir() {
        sync_dir(&dir.join(ARCHIVE))?;
    }
    if kept == 0 {
        note(dir, 0)?;
    }
    sync_dir(dir)?;
    let mut sealed = SealFile::open(dir, seals::read(dir)?.seals)?;
    sealed.cut(kept).map_err(io_at("cut", sealed.path()))?;
    let synced = watermark::read(dir).unwrap_or(0).min(kept);
    let mark = watermark::Watermark::open(dir, watermark::SYNCED)?;
    mark.write(synced).and_then(|()| mark.sync()).map_err(io_at("write", mark.path()))?;
    let name = |path: &PathBuf| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    Ok(SetAside { into, files: moved.into_iter().map(|(_, path)| name(path)).collect(), kept })
}

/// Creates a new directory within `damaged/`.
fn create_damage_folder(dir: &Path) -> Result<PathBuf, JournalError> {
    let damaged = dir.join(DAMAGED);
    std::fs::create_dir_all(&damaged).map_err(io_at("create", &damaged))?;
    let into = (1..).map(|nth: u64| damaged.join(nth.to_string())).find(|path| !path.exists());
    let into = into.expect("there are more numbers than directories");
    std::fs::create_dir(&into).map_err(io_at("create", &into))?;
    sync_dir(&damaged)?;
    sync_dir(dir)?;
    Ok(into)
}

/// Whether the header of any segment names this journal's cluster and stream.
fn holds_ours(dir: &Path, options: &Options) -> Result<bool, JournalError> {
    let is_ours = |path: &Path| {
        let mut bytes = [0; HEADER_LEN];
        File::open(path).and_then(|file| file.read_exact_at(&mut bytes, 0)).is_ok()
            && Header::of(&bytes)
                .is_ok_and(|header| header.cluster == options.cluster && header.stream == options.stream)
    };
    Ok(files::list(dir)?.iter().any(|(_, path)| is_ours(path)))
}
