//! Reads secret files into memory that is zeroed on drop, writes them with owner-only permissions, and
//! detects when an operator replaces them at run time.

use anyhow::Context;
use signal_hook::consts::SIGHUP;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use zeroize::Zeroizing;

/// Permission bits of users that are neither the owner nor in the group.
const OTHERS: u32 = 0o007;
/// Some editors put this character at the start of a file. It is not part of the secret.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// Why a secret file was rejected.
#[derive(Debug, thiserror::Error)]
pub enum SecretsError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Other users of the host can read or modify the file.
    #[error("{}: every user of this host may read or change it: `chmod o= {}`", path.display(), path.display())]
    Exposed {
        /// The file.
        path: PathBuf,
    },
    /// A file that had several entries has become empty.
    #[error("{}: the file is empty, as after a failed copy. To revoke all that it had, leave a comment in it", path.display())]
    Emptied {
        /// The file.
        path: PathBuf,
    },
    /// The file is not valid UTF-8.
    #[error("{}: this is not text in UTF-8; save it as UTF-8", path.display())]
    Encoding {
        /// The file.
        path: PathBuf,
    },
}

/// Reads a secret file and strips any byte order mark.
///
/// # Errors
/// The file is unreadable, not UTF-8, or accessible to other users.
pub fn read(path: &Path) -> Result<Zeroizing<String>, SecretsError> {
    let read = || -> io::Result<Option<Zeroizing<String>>> {
        let mut file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.permissions().mode() & OTHERS != 0 {
            return Ok(None);
        }
        let capacity = usize::try_from(metadata.len()).unwrap_or_default() + 1;
        let mut text = Zeroizing::new(String::with_capacity(capacity));
        file.read_to_string(&mut text)?;
        if text.starts_with(BYTE_ORDER_MARK) {
            text.drain(..BYTE_ORDER_MARK.len_utf8());
        }
        Ok(Some(text))
    };
    match read() {
        Ok(Some(text)) => Ok(text),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            Err(SecretsError::Encoding { path: path.to_owned() })
        }
        Ok(None) => Err(SecretsError::Exposed { path: path.to_owned() }),
        Err(source) => Err(SecretsError::Unreadable { path: path.to_owned(), source }),
    }
}

/// Reads a new version of a file of which this many `entries` are in force.
///
/// # Errors
/// As [`read`], or all of several entries have vanished at once. A full disk or a failed command leaves such a
/// file, and it must not end everybody's access.
pub fn read_again(path: &Path, entries: usize) -> Result<Zeroizing<String>, SecretsError> {
    let text = read(path)?;
    if entries > 1 && text.trim().is_empty() {
        return Err(SecretsError::Emptied { path: path.to_owned() });
    }
    Ok(text)
}

/// Writes a file that only its owner can read. The permissions are set before the secret is written.
///
/// # Errors
/// The file cannot be written, or its permissions cannot be set.
pub fn write(path: &Path, text: &str) -> io::Result<()> {
    fs::write(path, "")?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    fs::write(path, text)
}

/// Interval between two checks for changes.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long files must stay unchanged before they count as completely written.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// A set of files and their versions at the last check.
#[derive(Debug)]
pub struct WatchedFiles {
    paths: Vec<PathBuf>,
    versions: Vec<Option<FileVersion>>,
    /// Set by SIGHUP: read the files again even if they have not changed.
    reload_requested: Arc<AtomicBool>,
    /// When the last change was noticed, until it is reported as settled.
    changed_at: Option<Instant>,
}

/// Identifies one version of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FileVersion {
    inode: u64,
    length: u64,
    changed_at: (i64, i64),
}

impl FileVersion {
    fn of(metadata: &Metadata) -> Self {
        // The change time covers content, permissions and renames.
        let changed_at = (metadata.ctime(), metadata.ctime_nsec());
        Self { inode: metadata.ino(), length: metadata.len(), changed_at }
    }
}

impl WatchedFiles {
    /// Takes the present versions as the baseline. Read the files after this call, so that no change is
    /// missed.
    pub fn new(paths: Vec<PathBuf>) -> Self {
        let mut files =
            Self { paths, versions: Vec::new(), reload_requested: Arc::default(), changed_at: None };
        files.versions = files.read_versions();
        files
    }

    /// Makes SIGHUP report a change, whether the files differ or not.
    ///
    /// # Errors
    /// The signal handler cannot be installed.
    pub fn reload_on_sighup(self) -> anyhow::Result<Self> {
        signal_hook::flag::register(SIGHUP, Arc::clone(&self.reload_requested))
            .context("cannot listen for signals")?;
        Ok(self)
    }

    /// Whether the files should be read again.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "this measures how long real files stay unchanged")]
    pub fn have_changed(&mut self) -> bool {
        // Record the versions before the caller rereads the files, so that a write in between is detected at
        // the next check.
        let versions = self.read_versions();
        let requested = self.reload_requested.swap(false, Ordering::AcqRel);
        let changed = requested || versions != self.versions;
        self.versions = versions;
        if changed {
            self.changed_at = Some(Instant::now());
        }
        changed
    }

    /// True once after each change that [`Self::have_changed`] has reported, when the files have stayed the same
    /// for a while. A file that is being written in place can be valid and still lack entries, so sessions are
    /// ended only then.
    #[must_use]
    pub fn have_settled(&mut self) -> bool {
        self.changed_at.is_some_and(|at| at.elapsed() >= SETTLE_TIME)
            && self.read_versions() == self.versions
            && self.changed_at.take().is_some()
    }

    fn read_versions(&self) -> Vec<Option<FileVersion>> {
        self.paths.iter().map(|path| std::fs::metadata(path).ok().as_ref().map(FileVersion::of)).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;

    #[test]
    fn a_byte_order_mark_is_not_part_of_the_secret_and_utf_16_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("secrets");
        write(&path, "\u{feff}token = 1\r\n").unwrap();
        assert_eq!(&**read(&path).unwrap(), "token = 1\r\n");
        let utf16: Vec<u8> = "\u{feff}token".encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(&path, utf16).unwrap();
        let error = read(&path).unwrap_err().to_string();
        assert!(error.contains("secrets") && error.contains("UTF-8"), "{error}");
    }

    #[test]
    fn a_change_settles_once_and_not_while_the_file_is_still_written() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        let mut files = WatchedFiles::new(vec![path.clone()]);
        let wait =
            |files: &mut WatchedFiles| files.changed_at = files.changed_at.unwrap().checked_sub(SETTLE_TIME);
        assert!(!files.have_settled());
        write(&path, "the first half").unwrap();
        assert!(files.have_changed());
        wait(&mut files);
        write(&path, "the first half, and the second").unwrap();
        assert!(!files.have_settled() && files.have_changed());
        wait(&mut files);
        assert!(files.have_settled() && !files.have_settled());
    }

    #[test]
    fn an_empty_file_may_replace_one_entry_but_not_several() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        write(&path, "\n").unwrap();
        assert!(read_again(&path, 1).is_ok());
        assert!(matches!(read_again(&path, 2), Err(SecretsError::Emptied { .. })));
        write(&path, "# nobody\n").unwrap();
        assert!(read_again(&path, 2).is_ok());
    }

    #[test]
    fn a_change_is_reported_once_for_a_written_or_removed_file_and_for_sighup() {
        let directory = tempfile::tempdir().unwrap();
        let paths = ["one", "other"].map(|name| directory.path().join(name));
        std::fs::write(&paths[0], "1").unwrap();
        let mut files = WatchedFiles::new(paths.to_vec());
        assert!(!files.have_changed());
        std::fs::write(&paths[1], "2").unwrap();
        assert!(files.have_changed());
        assert!(!files.have_changed());
        std::fs::remove_file(&paths[0]).unwrap();
        assert!(files.have_changed());
        files.reload_requested.store(true, Ordering::Release);
        assert!(files.have_changed());
        assert!(!files.have_changed());
    }
}
