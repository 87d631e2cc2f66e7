//! Delivers datagrams between processes on one host through shared memory instead of the network.
//!
//! Each process writes outgoing datagrams to a ring in its own mapped file ([`segment`]), which other
//! processes' threads read ([`Inbox`]). A reader is signalled through a pipe only if it is asleep. Received
//! datagrams go into the [`in_process`](crate::in_process) mailboxes, so the stream layer sees no difference.
//!
//! - A group uses shared memory only while every member's socket is known on this host, in a process that
//!   reads our ring. Otherwise the kernel delivers to all members, as it does for remote hosts and for
//!   programs without shared memory.
//! - The files are in a directory that only the owning user can open, which takes the place of datagram
//!   authentication.
//! - Each process holds a lock on its file. A free lock means that the process has exited, and the others
//!   remove its files.

mod inbox;
mod peers;
mod segment;

use crate::in_process::Mailbox;
pub use inbox::Inbox;
use peers::{Peer, Peers};
use rustix::fs::{FallocateFlags, Mode, fallocate, mkfifoat};
use segment::{MAX_READERS, OwnSegment, PeerSocket, SEGMENT_LEN};
use std::fs::{self, DirBuilder, File};
use std::io;
use std::net::SocketAddrV4;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The parent of the directories in which processes discover each other.
const ROOT: &str = "/dev/shm";
/// The name prefix of every cluster's directory.
const PREFIX: &str = "lockstep-";

/// How the processes of a cluster find each other on a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedMemoryConfig {
    /// Processes exchange datagrams only if they use the same name. It becomes part of the directory name.
    pub name: String,
    /// The groups that may use shared memory, each with its cluster-wide number of receiving sockets.
    pub groups: Vec<(SocketAddrV4, usize)>,
}

/// This process's shared-memory state: its own segment and the peers that it reads.
#[derive(Debug)]
struct HostLink {
    config: SharedMemoryConfig,
    directory: PathBuf,
    token: u64,
    own: OwnSegment,
    /// Holds the file lock that tells peers that this process is alive.
    _lock: File,
    peers: Peers,
    /// The slots and pipes of exited threads, available for reuse.
    free_readers: Mutex<Vec<ReaderSlot>>,
    is_closed: AtomicBool,
}

static LINK: OnceLock<HostLink> = OnceLock::new();

/// This process's shared-memory state. `None` before [`enable`] has set it up, and after it is closed.
fn link() -> Option<&'static HostLink> {
    LINK.get().filter(|link| !link.is_closed.load(Ordering::Relaxed))
}

/// A receiving thread's slot in this process's segment, and the pipe that wakes it.
#[derive(Debug)]
struct ReaderSlot {
    at: usize,
    pipe: File,
}

/// Enables shared-memory delivery for sockets opened from now on. Call it once, and also call
/// [`in_process::enable`](crate::in_process::enable).
///
/// # Errors
/// Fails if the directory or segment cannot be set up. All datagrams then use the network.
pub fn enable(config: SharedMemoryConfig) -> io::Result<()> {
    if LINK.get().is_some() {
        return Ok(());
    }
    remove_abandoned(Path::new(ROOT));
    let user = rustix::process::geteuid().as_raw();
    let directory = Path::new(ROOT).join(format!("{PREFIX}{user}-{}", config.name));
    let opened = HostLink::open(config, directory)?;
    if LINK.set(opened).is_ok() {
        std::thread::Builder::new().name("shared memory".to_owned()).spawn(|| {
            while let Some(link) = link() {
                link.peers.update(link);
                std::thread::park_timeout(peers::CHECK_INTERVAL);
            }
        })?;
    }
    Ok(())
}

/// Removes this process's shared-memory files. Call it on exit; otherwise peers clean them up later.
pub fn close() {
    if let Some(link) = link() {
        link.is_closed.store(true, Ordering::Relaxed);
        remove_files(&link.directory, link.token);
        // Ignore failure: the directory may still hold other processes' files.
        let _ = fs::remove_dir(&link.directory);
    }
}

impl HostLink {
    fn open(config: SharedMemoryConfig, directory: PathBuf) -> io::Result<Self> {
        // Retry, because another process may remove the empty directory before our segment is created in it.
        for _ in 0..10 {
            open_directory(&directory)?;
            let token = rand::random::<u64>().max(1);
            match create_segment(&directory, token) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                other => {
                    let (lock, own) = other?;
                    let (peers, free_readers) = (Peers::default(), Mutex::default());
                    let is_closed = AtomicBool::new(false);
                    return Ok(Self {
                        config,
                        directory,
                        token,
                        own,
                        _lock: lock,
                        peers,
                        free_readers,
                        is_closed,
                    });
                }
            }
        }
        Err(io::Error::other("its directory is removed again and again"))
    }

    /// Allocates a slot and a wake-up pipe for a receiving thread.
    fn take_reader(&self) -> io::Result<ReaderSlot> {
        let mut free = self.free_readers.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(slot) = free.pop() {
            return Ok(slot);
        }
        for at in 0..MAX_READERS {
            let path = pipe_path(&self.directory, self.token, at);
            match mkfifoat(rustix::fs::CWD, &path, Mode::RUSR | Mode::WUSR) {
                Err(rustix::io::Errno::EXIST) => continue,
                other => other?,
            }
            // Open the pipe for writing as well, so that reads never see EOF.
            let options = &mut File::options();
            let nonblocking = i32::try_from(rustix::fs::OFlags::NONBLOCK.bits()).unwrap_or_default();
            let pipe = options.read(true).write(true).custom_flags(nonblocking).open(path)?;
            return Ok(ReaderSlot { at, pipe });
        }
        Err(io::Error::other("too many threads of this process receive"))
    }

    fn release_reader(&self, slot: ReaderSlot) {
        self.free_readers.lock().unwrap_or_else(PoisonError::into_inner).push(slot);
    }
}

/// The path of a process's segment. Its pipes use the same path with a numeric suffix.
fn segment_path(directory: &Path, token: u64) -> PathBuf {
    directory.join(format!("{token:016x}"))
}

fn pipe_path(directory: &Path, token: u64, reader: usize) -> PathBuf {
    directory.join(format!("{token:016x}.{reader}"))
}

/// Parses a segment's file name, which is its process's random id (token) in hex. Returns `None` for other
/// files.
fn token_of(name: &std::ffi::OsStr) -> Option<u64> {
    let name = name.to_str().filter(|name| name.len() == 16)?;
    u64::from_str_radix(name, 16).ok()
}

/// Creates the directory, or checks that no other user can open it.
fn open_directory(directory: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let metadata = fs::symlink_metadata(directory)?;
    let is_own = metadata.uid() == rustix::process::geteuid().as_raw();
    if !metadata.is_dir() || !is_own || metadata.mode() & 0o077 != 0 {
        let message = format!("{} is not a directory that only this user can open", directory.display());
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, message));
    }
    Ok(())
}

/// Creates and locks this process's segment. It is renamed into place only when initialised, so peers never
/// map a partial one.
fn create_segment(directory: &Path, token: u64) -> io::Result<(File, OwnSegment)> {
    let path = segment_path(directory, token);
    let unfinished = path.with_extension("new");
    let options = &mut File::options();
    let file = options.read(true).write(true).create_new(true).mode(0o600).open(&unfinished)?;
    // Use a blocking lock: another process's liveness probe may hold it briefly.
    file.lock()?;
    let created = fallocate(&file, FallocateFlags::empty(), 0, SEGMENT_LEN)
        .map_err(io::Error::from)
        .and_then(|()| OwnSegment::create(&file, token))
        .and_then(|own| fs::rename(&unfinished, &path).map(|()| own));
    match created {
        Ok(own) => Ok((file, own)),
        Err(error) => {
            let _ = fs::remove_file(&unfinished);
            Err(error)
        }
    }
}

/// Removes the files left by exited processes in all of this user's cluster directories.
fn remove_abandoned(root: &Path) {
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(root).into_iter().flatten().flatten() {
        let is_ours = entry.file_name().to_str().is_some_and(|name| name.starts_with(PREFIX))
            && entry.metadata().is_ok_and(|metadata| metadata.is_dir() && metadata.uid() == user);
        if !is_ours {
            continue;
        }
        let directory = entry.path();
        for file in fs::read_dir(&directory).into_iter().flatten().flatten() {
            // Look only at segments. `remove_files` deletes their pipes too.
            let is_segment = token_of(&file.file_name()).is_some()
                || file.path().extension().is_some_and(|extension| extension == "new");
            if is_segment && File::open(file.path()).is_ok_and(|file| is_abandoned(&file)) {
                let token = file.path().file_stem().and_then(token_of);
                token.into_iter().for_each(|token| remove_files(&directory, token));
            }
        }
        // This fails harmlessly if running processes still have files in the directory.
        let _ = fs::remove_dir(&directory);
    }
}

/// Whether the process that owns this shared-memory file has exited.
fn is_abandoned(file: &File) -> bool {
    // The owner holds an exclusive lock while it runs. If our probe gets the lock, release it immediately.
    file.try_lock_shared().is_ok() && file.unlock().is_ok()
}

fn remove_files(directory: &Path, token: u64) {
    let segment = segment_path(directory, token);
    let pipes = (0..MAX_READERS).map(|reader| pipe_path(directory, token, reader));
    // Remove the segment last, so that if we are interrupted, another process can find it and finish the
    // cleanup.
    for path in pipes.chain([segment.with_extension("new"), segment]) {
        let _ = fs::remove_file(path);
    }
}

/// Advertises to peers that thread `reader` receives datagrams for `address`. Returns the socket's slot.
pub(crate) fn add_socket(address: SocketAddrV4, reader: usize, wakes: bool) -> Option<usize> {
    link()?.own.add_socket(address, reader, wakes)
}

pub(crate) fn remove_socket(at: usize) {
    link().into_iter().for_each(|link| link.own.remove_socket(at));
}

pub(crate) fn set_wakes(at: usize, wakes: bool) {
    link().into_iter().for_each(|link| link.own.set_wakes(at, wakes));
}

/// The sockets in other processes that receive one address through shared memory.
#[derive(Clone, Debug)]
pub(crate) struct PeerSockets(Vec<(Arc<Peer>, PeerSocket)>);

impl PeerSockets {
    /// Finds the peer sockets for `to`. Returns `None` unless shared memory reaches every receiver; the
    /// kernel must then deliver instead. `own` is the number of receiving sockets in this process.
    pub(crate) fn find(to: SocketAddrV4, own: usize) -> Option<Self> {
        let link = link()?;
        let mut sockets = Vec::new();
        for peer in link.peers.all().iter() {
            let found: Vec<_> = peer.segment.sockets(to).map(|socket| (Arc::clone(peer), socket)).collect();
            if !found.is_empty() && !peer.segment.reads(link.token) {
                return None;
            }
            sockets.extend(found);
        }
        let is_complete = if to.ip().is_multicast() {
            let members =
                link.config.groups.iter().find(|(group, _)| *group == to).map(|(_, members)| *members);
            members.is_some_and(|members| own + sockets.len() >= members)
        } else {
            own == 0 && !sockets.is_empty()
        };
        is_complete.then_some(Self(sockets))
    }

    /// Sends datagrams of `segment_len` bytes; the last one may be shorter.
    pub(crate) fn send(&self, from: SocketAddrV4, to: SocketAddrV4, bytes: &[u8], segment_len: usize) {
        let (Some(link), false) = (link(), self.0.is_empty()) else { return };
        link.own.write(from, to, bytes, segment_len);
        // Pairs with the fence in `OwnSegment::begin_sleep`: either the reader sees this write, or we see
        // that it is asleep.
        std::sync::atomic::fence(Ordering::SeqCst);
        for (peer, socket) in &self.0 {
            if let Some((reader, sleep)) = peer.segment.sleeper(*socket) {
                peer.wake(&link.directory, reader, sleep);
            }
        }
    }
}

/// The mailboxes that a thread reads.
type OwnMailboxes = Vec<(SocketAddrV4, Arc<Mailbox>)>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_killed_process_left_is_removed_and_a_living_one_keeps_its_files() {
        let root = tempfile::tempdir().unwrap();
        let directories =
            ["lockstep-one", "lockstep-two", "another-program"].map(|name| root.path().join(name));
        for directory in &directories {
            open_directory(directory).unwrap();
        }
        let living = create_segment(&directories[0], 1).unwrap();
        for directory in &directories {
            // Dropping the segment releases its lock, just as a process exit would.
            drop(create_segment(directory, 2).unwrap());
            fs::write(pipe_path(directory, 2, 5), "").unwrap();
            fs::write(segment_path(directory, 3).with_extension("new"), "").unwrap();
        }
        remove_abandoned(root.path());
        let names = |directory: &Path| -> Vec<_> {
            fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name()).collect()
        };
        assert_eq!(names(&directories[0]), ["0000000000000001"]);
        assert!(!directories[1].exists());
        assert_eq!(names(&directories[2]).len(), 3);
        drop(living);
    }

    #[test]
    fn a_directory_that_others_can_open_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let open = root.path().join("open");
        DirBuilder::new().mode(0o755).create(&open).unwrap();
        assert!(open_directory(&open).unwrap_err().to_string().contains("only this user"));
        let elsewhere = root.path().join("link");
        std::os::unix::fs::symlink(root.path(), &elsewhere).unwrap();
        assert!(open_directory(&elsewhere).is_err());
    }
}
