//! Segments that leave the journal's directory: complete, sealed ones move to `archive/` and from there to another disk, damaged
//! ones to `damaged/`. Nothing is deleted.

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

/// Refuses a journal that does not begin with record 1, unless the records before it were archived.
///
/// `before` is the number before the first record in the directory.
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

/// The last number that may be in the archive.
pub(crate) fn archived(dir: &Path) -> u64 {
    read_kind(dir, ARCHIVED).unwrap_or(0)
}

/// Moves the segment with the records `first` to `last` to the archive. The `ARCHIVED` number is raised
/// first: after a crash in between, the segment is still in the directory, which is valid too.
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

/// Writes the last number that may be in the archive.
pub(crate) fn note(dir: &Path, last: u64) -> Result<(), JournalError> {
    let mark = Watermark::open(dir, ARCHIVED)?;
    mark.write(last).and_then(|()| mark.sync()).map_err(io_at("write", mark.path()))?;
    sync_dir(dir)
}

/// The archived segments by first number, ascending.
pub(crate) fn list_archived(dir: &Path) -> Result<Vec<(u64, PathBuf)>, JournalError> {
    let [_, archive, store] = files::places(dir);
    let mut archived = Vec::new();
    for place in [archive, store].iter().filter(|place| place.is_dir()) {
        archived.extend(list(place)?);
    }
    archived.sort_unstable();
    // One that is being moved is in both places.
    archived.dedup_by_key(|(first, _)| *first);
    Ok(archived)
}

/// Bytes that are compared at once.
const COMPARED_LEN: usize = 1 << 20;
/// The directories that may already hold archives of earlier journals of this name.
const MAX_EARLIER_STORES: u32 = 10_000;

/// Moves the oldest segment of the archive to the directory `name` in `root`, usually on another disk. Readers find it there by a
/// link in the archive. Returns its new path; `None` if the archive has no segment. Call it in a thread that may block.
///
/// # Errors
/// `root` is missing, which may mean that its disk is not mounted, or has no room, or the copy differs. The segment stays in the
/// archive, and the call may be repeated.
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

/// What to do with a directory that an earlier archive of the same name has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlierArchive {
    /// Leave it alone, and take another name: it belongs to another history.
    Leave,
    /// Continue it: the same files would be written again.
    Continue,
}

/// The directory to which the link of an archive leads: `name` in `root`, which is usually another disk. The first call creates
/// both.
///
/// # Errors
/// `root` or the directory is missing, which may mean that its disk is not mounted; or the link leads to another root.
pub fn link_archive(
    link: &Path,
    root: &Path,
    name: &Path,
    earlier: EarlierArchive,
) -> Result<PathBuf, JournalError> {
    let refuse =
        |kind, text: String, path: &Path| Err(io_at("use the archive", path)(io::Error::new(kind, text)));
    if !root.is_dir() {
        return refuse(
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
            refuse(ErrorKind::InvalidInput, text, &store)
        }
        Ok(store) if store.is_dir() => Ok(store),
        Ok(store) => refuse(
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
                return refuse(ErrorKind::AlreadyExists, "too many archives are there".to_owned(), &wanted);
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

/// Compares a synced copy with its original. The copy is read from the disk and not from memory, if the system can do that.
fn is_same(from: &Path, copy: &Path) -> io::Result<bool> {
    let (from, copy) = (File::open(from)?, File::open(copy)?);
    // This is only advice.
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

/// Directory for damaged segments within the journal's.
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
    /// The last number that the journal still holds.
    pub kept: u64,
}

/// Damage that another holder of the same history can repair: records that were once written are missing or
/// changed.
///
/// [`Damage::set_aside`] moves the damaged segment and all later ones away, so that the rest can be opened
/// and the missing records fetched from another logger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Segments from this first number on are not trustworthy.
    first: u64,
    /// The last trustworthy number.
    kept: u64,
    /// The first number that is known to be damaged.
    number: u64,
}

impl Damage {
    /// Tells whether an error of [`crate::Journal::open`] with these options is damage. `None` if it is not:
    /// the directory belongs to another cluster or process, was written by another build, or the system
    /// refused a call.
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
            // A directory full of another cluster's segments is a configuration mistake. One such segment
            // among this journal's is damage.
            JournalError::OtherCluster { file, .. } | JournalError::OtherStream { file, .. } => {
                if holds_ours(dir, options)? { at(file) } else { None }
            }
            // The last segment lacks its end, or later segments are missing, or all are.
            JournalError::LostTail { file, last, .. } => {
                Some(Self { number: last + 1, ..at(file).unwrap_or(Self { first: 0, kept: 0, number: 0 }) })
            }
            JournalError::Io { doing: "read", path, source } if source.raw_os_error() == Some(EIO) => {
                at(path)
            }
            _ => None,
        })
    }

    /// Repairs one segment from other copies, so that the journal keeps all its records. Returns the segment's path. Opening the
    /// journal again may find more damage.
    ///
    /// # Errors
    /// It cannot be repaired, or not now.
    pub fn repair(
        self,
        dir: &Path,
        options: &Options,
        sources: &mut [Box<dyn RecordSource + '_>],
    ) -> Result<PathBuf, RepairError> {
        let _lock = Lock::take(dir)?;
        // Where two segments do not fit together, either may be the damaged one.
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
    let into = make_room(dir)?;
    let seals = dir.join(seals::NAME);
    if seals.is_file() {
        files::copy_allocated(&seals, &into.join(seals::NAME)).map_err(io_at("copy", &seals))?;
    }
    let segments = files::list(dir)?;
    let mut moved: Vec<_> = segments.iter().filter(|(number, _)| *number >= first).collect();
    let mut archived = Vec::new();
    if moved.len() == segments.len() {
        // No segment is left to continue the archive, so the whole history has to be fetched.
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
    // From the last to the first: after a crash in between, the next opening still finds the damage.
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
fn make_room(dir: &Path) -> Result<PathBuf, JournalError> {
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
