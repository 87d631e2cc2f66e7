//! Detects a directory's file system type, and whether the file system has been remounted.
//!
//! Unsynced writes survive a process crash in the page cache, but only while the file system stays mounted.
//! If it shuts down after an I/O error and is mounted again, only synced data remains, even though the host
//! never rebooted.

use rustix::fs::{AtFlags, CWD, StatxFlags, major, minor, statfs, statvfs, statx};
use rustix::io::{ReadWriteFlags, preadv2};
use std::fmt;
use std::fs::File;
use std::io::{self, IoSliceMut};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// `STATX_MNT_ID_UNIQUE`, since Linux 6.8: a mount id that is never reused.
const UNIQUE_MOUNT_ID: u32 = 0x4000;

/// File system types that a journal distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    /// ext4 (and ext3, ext2 under its driver).
    Ext4,
    /// XFS.
    Xfs,
    /// btrfs: journals disable copy-on-write for their segments, but once the disk is full each new page
    /// still waits for free space.
    Btrfs,
    /// tmpfs: in memory only, and lost when it is unmounted.
    Tmpfs,
    /// Any other type, by the magic number of `statfs`.
    Other(u64),
}

impl FileSystem {
    /// Detects the type of the file system that holds an existing path.
    ///
    /// # Errors
    /// `statfs` fails.
    pub fn of(path: &Path) -> io::Result<Self> {
        // The magic number has 32 bits but is sign-extended on some platforms.
        let magic = statfs(path)?.f_type as u64 & 0xFFFF_FFFF;
        Ok(match magic {
            0xEF53 => Self::Ext4,
            0x5846_5342 => Self::Xfs,
            0x9123_683E => Self::Btrfs,
            0x0102_1994 => Self::Tmpfs,
            other => Self::Other(other),
        })
    }

    /// Returns a warning if this file system is a poor choice for a journal.
    #[must_use]
    pub fn drawback(self) -> Option<&'static str> {
        match self {
            Self::Ext4 | Self::Xfs | Self::Tmpfs => None,
            Self::Btrfs => Some("where every write waits for seconds once the disk is full"),
            Self::Other(_) => Some(
                "on which journals are not tested: a full disk may end this process, and a sync may confirm what is not on the disk",
            ),
        }
    }
}

impl fmt::Display for FileSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ext4 => "ext4",
            Self::Xfs => "XFS",
            Self::Btrfs => "btrfs",
            Self::Tmpfs => "tmpfs",
            Self::Other(0x794C_7630) => "overlayfs",
            Self::Other(0x6969) => "NFS",
            Self::Other(0xFF53_4D42 | 0xFE53_4D42) => "SMB",
            Self::Other(0x6573_5546) => "FUSE",
            Self::Other(0x0102_1997) => "9p",
            Self::Other(0x2FC1_2FC1) => "ZFS",
            Self::Other(0xF2F5_2010) => "F2FS",
            Self::Other(magic) => return write!(f, "an unknown file system ({magic:#x})"),
        })
    }
}

/// Returns an id for the current mount of the file system that holds `path`, or `None` if the kernel provides
/// none. The id is not reused until the host reboots, even if the same disk is mounted again.
///
/// For ext4, XFS and btrfs, the id is the inode number of the sysfs directory that the kernel creates on
/// mount and removes on the last unmount. Containers and bind mounts all see the same id. Other file systems
/// use the mount id, which also changes when a container restarts.
#[must_use]
pub fn mount_identity(path: &Path) -> Option<String> {
    let directory = match FileSystem::of(path).ok()? {
        FileSystem::Ext4 => of_device("/sys/fs/ext4", path),
        FileSystem::Xfs => of_device("/sys/fs/xfs", path),
        FileSystem::Btrfs => of_btrfs(path),
        // The path exists, so its tmpfs was never unmounted.
        FileSystem::Tmpfs => return Some("tmpfs".to_owned()),
        FileSystem::Other(_) => None,
    };
    let inode = directory.and_then(|directory| Some((std::fs::metadata(&directory).ok()?.ino(), directory)));
    if let Some((inode, directory)) = inode {
        return Some(format!("{} {inode}", directory.display()));
    }
    let found = statx(CWD, path, AtFlags::empty(), StatxFlags::from_bits_retain(UNIQUE_MOUNT_ID)).ok()?;
    (found.stx_mask & UNIQUE_MOUNT_ID != 0).then(|| format!("mount {}", found.stx_mnt_id))
}

/// Returns the subdirectory of the sysfs directory `all` that is named after the path's block device.
fn of_device(all: &str, path: &Path) -> Option<PathBuf> {
    let device = std::fs::metadata(path).ok()?.dev();
    let link = std::fs::read_link(format!("/sys/dev/block/{}:{}", major(device), minor(device))).ok()?;
    Some(Path::new(all).join(link.file_name()?))
}

/// Finds the sysfs directory of a btrfs file system. Since btrfs can span several devices, the directory is
/// named by UUID; it is matched against the folded UUID that `statvfs` reports.
fn of_btrfs(path: &Path) -> Option<PathBuf> {
    let wanted = statvfs(path).ok()?.f_fsid as u32; // the lower half: the upper one differs between subvolumes
    let mut found = std::fs::read_dir("/sys/fs/btrfs").ok()?.filter_map(|entry| {
        let path = entry.ok()?.path();
        (folded(path.file_name()?.to_str()?)? == wanted).then_some(path)
    });
    let only = found.next()?;
    found.next().is_none().then_some(only)
}

/// XORs the first and third 32-bit words of a UUID, as btrfs does to compute `f_fsid`.
fn folded(uuid: &str) -> Option<u32> {
    let digits: String = uuid.chars().filter(|letter| *letter != '-').collect();
    let word = |at: usize| u32::from_str_radix(digits.get(at * 8..at * 8 + 8)?, 16).ok();
    (digits.len() == 32).then_some(word(0)? ^ word(2)?)
}

/// Whether the beginning of this file is in the kernel's page cache. The disk is not read.
#[must_use]
pub fn is_cached(path: &Path) -> bool {
    let mut byte = [0];
    File::open(path).is_ok_and(|file| {
        preadv2(&file, &mut [IoSliceMut::new(&mut byte)], 0, ReadWriteFlags::NOWAIT) == Ok(1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_uuid_is_folded_as_the_kernel_does() {
        // btrfs reports f_fsid 9c0146a0d16083e7 for this UUID.
        assert_eq!(folded("45318534-8389-4f16-9451-06d31f8809b3"), Some(0xD160_83E7));
        assert_eq!(folded("features"), None);
        assert_eq!(folded("45318534-8389-4f16-9451-06d31f8809"), None);
    }

    #[test]
    fn the_identity_of_a_file_system_is_stable_while_it_is_mounted() {
        let dir = tempfile::tempdir().unwrap();
        let inner = dir.path().join("inner");
        std::fs::create_dir(&inner).unwrap();
        let identity = mount_identity(dir.path());
        assert_eq!(mount_identity(&inner), identity);
        assert_eq!(mount_identity(&dir.path().join("missing")), None);
        assert_ne!(mount_identity(Path::new("/proc")), identity);
    }

    #[test]
    fn a_file_that_was_just_written_is_cached() {
        let dir = tempfile::tempdir().unwrap();
        if !matches!(FileSystem::of(dir.path()), Ok(FileSystem::Ext4 | FileSystem::Xfs | FileSystem::Btrfs)) {
            return; // others may not answer without waiting
        }
        let path = dir.path().join("file");
        assert!(!is_cached(&path));
        std::fs::write(&path, b"").unwrap();
        assert!(!is_cached(&path), "there is nothing");
        std::fs::write(&path, b"1").unwrap();
        assert!(is_cached(&path));
    }
}
