//! Hands the files that root has written for a node to the user who runs that node.

use anyhow::Context;
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::Path;

/// The user id of root.
const ROOT: u32 = 0;

/// Gives `path` and everything below it that root owns to the owner and the group of `reference`. Otherwise a
/// node that runs as another user could neither read nor replace these files.
///
/// Does nothing unless root runs this process and another user owns `reference`. Symbolic links below `path`
/// are not followed, and missing paths are ignored.
///
/// # Errors
/// A directory cannot be listed, or an owner cannot be changed.
pub fn give_to_owner_of(reference: &Path, path: &Path) -> anyhow::Result<()> {
    let owner = reference.metadata().ok().filter(|owner| owner.uid() != ROOT);
    let Some(owner) = owner.filter(|_| rustix::process::geteuid().is_root() && path.exists()) else {
        return Ok(());
    };
    path.canonicalize().and_then(|path| give(&path, owner.uid(), owner.gid())).with_context(|| {
        let (path, reference) = (path.display(), reference.display());
        format!(
            "cannot give {path} to the owner of {reference}: run `chown -R --reference={reference} {path}`"
        )
    })
}

fn give(path: &Path, user: u32, group: u32) -> io::Result<()> {
    let found = path.symlink_metadata()?;
    if found.is_dir() {
        std::fs::read_dir(path)?.try_for_each(|entry| give(&entry?.path(), user, group))?;
    }
    if found.uid() == ROOT { lchown(path, Some(user), Some(group)) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_root_has_written_goes_to_the_directorys_owner_but_not_the_target_of_a_link() {
        const SERVICE: u32 = 4_711;
        let directory = tempfile::tempdir().unwrap();
        let [data, outside] = ["data", "outside"].map(|name| directory.path().join(name));
        std::fs::create_dir_all(data.join("log")).unwrap();
        if !rustix::process::geteuid().is_root() || lchown(&data, Some(SERVICE), Some(SERVICE)).is_err() {
            return test_support::skip::skip(test_support::skip::needs::ROOT);
        }
        [&outside, &data.join("log/segment")].iter().for_each(|file| std::fs::write(file, "").unwrap());
        std::os::unix::fs::symlink(&outside, data.join("link")).unwrap();
        give_to_owner_of(&data, &data).unwrap();
        let owner = |path: &Path| path.metadata().map(|found| (found.uid(), found.gid())).unwrap();
        assert_eq!(
            [data.join("log"), data.join("log/segment")].map(|path| owner(&path)),
            [(SERVICE, SERVICE); 2]
        );
        assert_eq!(owner(&outside).0, ROOT);
    }
}
