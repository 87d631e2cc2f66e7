//! Detects whether the previous process's unsynced writes may have been lost. The page cache is dropped when
//! the host reboots or a file system is unmounted, for example after an I/O error.

use anyhow::Context;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Holds an id that Linux regenerates at each boot.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// Tests change this environment variable to simulate a reboot. Its value is appended to the real boot id, so
/// it cannot hide a real reboot. If it is left set by mistake, a logger may needlessly give up its
/// incarnation (voting identity), but never loses a frame.
const PRETENDED_BOOT: &str = "LOCKSTEP_PRETENDED_BOOT";
/// The directories of a logger. Each may be on its own disk.
const DIRECTORIES: [&str; 3] = [".", "log", "events"];
/// The placeholder for a mount whose identity cannot be determined.
const UNKNOWN_MOUNT: &str = "unknown";

/// Compares the current boot and mount ids with those recorded at the previous startup. The marker files are
/// deliberately never synced, so that they are lost along with other unsynced data.
pub(super) struct PageCache {
    data: PathBuf,
    boot: MarkerFile,
    mounts: MarkerFile,
    /// Whether `log/SYNCED` was in the page cache at startup. Only the logger reads that file, so this
    /// indicates that the cache has survived.
    is_watermark_cached: bool,
}

/// A marker file, with its content from the previous startup and its current value.
struct MarkerFile {
    path: PathBuf,
    before: Option<String>,
    now: String,
}

impl PageCache {
    /// Reads the boot and mount ids recorded at the previous startup, and checks whether the file
    /// `log/SYNCED` is still in the page cache. Call this before opening the journals, which would load that
    /// file into the cache.
    pub(super) fn read(data: &Path) -> anyhow::Result<Self> {
        let pretended = std::env::var_os(PRETENDED_BOOT).map(|text| text.to_string_lossy().into_owned());
        if let Some(text) = &pretended {
            tracing::warn!(
                "{PRETENDED_BOOT} is \"{text}\": this logger takes a change of it for a restart of its host"
            );
        }
        Self::read_with(data, pretended.as_deref())
    }

    fn read_with(data: &Path, pretended: Option<&str>) -> anyhow::Result<Self> {
        let mut boot = std::fs::read_to_string(BOOT_ID).with_context(|| format!("cannot read {BOOT_ID}"))?;
        boot.push_str(pretended.unwrap_or_default());
        Ok(Self {
            data: data.to_owned(),
            boot: MarkerFile::read(data.join("boot-id"), boot)?,
            mounts: MarkerFile::read(data.join("mounts"), mounts(data))?,
            is_watermark_cached: journal::is_cached(&data.join("log/SYNCED")),
        })
    }

    /// Whether unsynced data may be lost.
    pub(super) fn may_have_lost_unsynced(&self) -> bool {
        if self.boot.before.as_ref() != Some(&self.boot.now) {
            return true;
        }
        match &self.mounts.before {
            Some(before) if !before.contains(UNKNOWN_MOUNT) => *before != self.mounts.now,
            // There are no mount ids to compare, because the previous process was an older release or the
            // file system provides none. Instead, check whether the file `log/SYNCED` was still in the page
            // cache, which is possible only if the file system was not unmounted.
            _ => !self.is_watermark_cached,
        }
    }

    /// Records the current boot and mount ids. Call this only after verifying the journals and updating the
    /// promise store; otherwise a crash in between would hide the data loss from the next startup.
    pub(super) fn note(&self) -> anyhow::Result<()> {
        // Read the mounts again, because the journal directories may have been created since `read`.
        self.mounts.write(&mounts(&self.data))?;
        self.boot.write(&self.boot.now)
    }
}

impl MarkerFile {
    fn read(path: PathBuf, now: String) -> anyhow::Result<Self> {
        let before = match std::fs::read(&path) {
            Ok(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error).with_context(|| format!("cannot read {}", path.display())),
        };
        Ok(Self { path, before, now })
    }

    fn write(&self, text: &str) -> anyhow::Result<()> {
        std::fs::write(&self.path, text).with_context(|| format!("cannot write {}", self.path.display()))
    }
}

/// Describes each directory on one line: its mount id and its inode number. The inode distinguishes a copy
/// from the original.
fn mounts(data: &Path) -> String {
    let line = |name: &&str| {
        let path = data.join(name);
        let (identity, found) = (journal::mount_identity(&path), std::fs::metadata(&path));
        // A logger may have no event journal. Report it as absent, because "unknown" would disable the
        // comparison for the other directories too.
        let Ok(found) = found else { return format!("{name} absent\n") };
        format!("{name} {} inode {}\n", identity.as_deref().unwrap_or(UNKNOWN_MOUNT), found.ino())
    };
    DIRECTORIES.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    /// Creates a directory that looks as if a logger has run in it.
    fn directory() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        ["log", "events"].iter().for_each(|name| fs::create_dir(dir.path().join(name)).unwrap());
        fs::write(dir.path().join("log/SYNCED"), "1").unwrap();
        dir
    }

    #[test]
    fn only_a_note_of_the_same_boot_keeps_the_cache_valid() {
        let dir = directory();
        let read = || PageCache::read(dir.path()).unwrap();
        assert!(read().may_have_lost_unsynced(), "nothing is noted");
        read().note().unwrap();
        assert!(!read().may_have_lost_unsynced());
        let note = dir.path().join("boot-id");
        let whole = fs::read(&note).unwrap();
        for other in [&whole[..whole.len() / 2], b"", b"\xFF\xFE", b"another"] {
            fs::write(&note, other).unwrap();
            assert!(read().may_have_lost_unsynced());
        }
    }

    #[test]
    fn a_pretended_boot_drops_the_cache_and_never_hides_a_real_one() {
        let dir = directory();
        let read = |pretended| PageCache::read_with(dir.path(), pretended).unwrap();
        read(None).note().unwrap();
        assert!(read(Some("2")).may_have_lost_unsynced());
        read(Some("2")).note().unwrap();
        assert!(!read(Some("2")).may_have_lost_unsynced());
        assert!(read(Some("3")).may_have_lost_unsynced() && read(None).may_have_lost_unsynced());
        // A changed boot id is detected even though the simulated suffix is the same.
        let note = dir.path().join("boot-id");
        fs::write(&note, "00000000-0000-4000-8000-000000000000\n2").unwrap();
        assert!(read(Some("2")).may_have_lost_unsynced());
    }

    #[test]
    fn a_new_mount_of_any_directory_drops_the_cache() {
        let dir = directory();
        let read = || PageCache::read(dir.path()).unwrap();
        read().note().unwrap();
        let note = dir.path().join("mounts");
        let whole = fs::read_to_string(&note).unwrap();
        if whole.contains(UNKNOWN_MOUNT) {
            return; // this file system has no identity
        }
        let lines: Vec<_> = whole.lines().collect();
        assert_eq!(lines.len(), 3, "{whole}");
        for line in lines {
            fs::write(&note, whole.replacen(line, &format!("{line}0"), 1)).unwrap();
            assert!(read().may_have_lost_unsynced(), "{line}");
        }
        fs::write(&note, &whole).unwrap();
        assert!(!read().may_have_lost_unsynced());
    }

    #[test]
    fn a_copied_directory_has_no_valid_cache() {
        let dir = directory();
        PageCache::read(dir.path()).unwrap().note().unwrap();
        let copy = directory();
        for note in ["boot-id", "mounts"] {
            fs::copy(dir.path().join(note), copy.path().join(note)).unwrap();
        }
        assert!(
            PageCache::read(copy.path()).unwrap().may_have_lost_unsynced()
                || mounts(dir.path()).contains(UNKNOWN_MOUNT)
        );
    }

    #[test]
    fn without_a_note_of_the_mounts_the_cached_watermark_decides() {
        let dir = directory();
        let read = || PageCache::read(dir.path()).unwrap();
        read().note().unwrap();
        for unknown in [None, Some(". unknown\nlog unknown\nevents unknown\n")] {
            let note = dir.path().join("mounts");
            match unknown {
                None => fs::remove_file(&note).unwrap(),
                Some(text) => fs::write(&note, text).unwrap(),
            }
            let cache = read();
            assert_eq!(cache.may_have_lost_unsynced(), !cache.is_watermark_cached);
        }
        fs::remove_file(dir.path().join("log/SYNCED")).unwrap();
        assert!(read().may_have_lost_unsynced());
    }
}
