//! Replaces files atomically and durably: after a crash, a file has either its old content or all of the new.
//!
//! Callers choose the name of the temporary file, because their clean-up after a crash looks for it, and must
//! also find those that earlier releases have left. Errors keep their [`io::ErrorKind`], and name the step and
//! the file.

#![forbid(unsafe_code)]

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// Gives `path` the content `bytes`; see [`replace_with`].
pub fn replace(path: &Path, temporary: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_with(path, temporary, |file| file.write_all(bytes))
}

/// Lets `write` fill `temporary`, syncs it, renames it to `path`, and syncs the directory.
///
/// # Errors
/// A step has failed. The temporary file is then removed, and `path` is unchanged unless only the last sync
/// has failed.
pub fn replace_with<T>(
    path: &Path,
    temporary: &Path,
    write: impl FnOnce(&mut File) -> io::Result<T>,
) -> io::Result<T> {
    let mut file = File::create(temporary).map_err(failed("create", temporary))?;
    let written = write(&mut file).and_then(|value| file.sync_all().map(|()| value));
    let replaced =
        written.map_err(failed("write", temporary)).and_then(|value| rename(temporary, path).map(|()| value));
    // If the removal fails too, the first error is the more useful one.
    replaced.inspect_err(|_| _ = fs::remove_file(temporary))
}

/// Renames a file that is already synced, and syncs its new directory so that the name survives a power cut.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to).map_err(failed("rename", from))?;
    let directory = to.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    File::open(directory).and_then(|directory| directory.sync_all()).map_err(failed("sync", directory))
}

fn failed<'a>(step: &'a str, path: &'a Path) -> impl FnOnce(io::Error) -> io::Error + 'a {
    move |error| io::Error::new(error.kind(), format!("cannot {step} {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_write_leaves_the_old_content_and_no_temporary_file() {
        let directory = tempfile::tempdir().unwrap();
        let [path, temporary] = ["state", "state.new"].map(|name| directory.path().join(name));
        fs::write(&temporary, "left by a crash").unwrap();
        replace(&path, &temporary, b"old").unwrap();
        let fill_disk = |file: &mut File| -> io::Result<()> {
            file.write_all(b"ne")?;
            Err(io::ErrorKind::StorageFull.into())
        };
        let error = replace_with(&path, &temporary, fill_disk).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert!(error.to_string().contains("state.new"), "{error}");
        assert_eq!((fs::read(&path).unwrap(), temporary.exists()), (b"old".to_vec(), false));
    }
}
