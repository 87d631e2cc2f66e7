//! Discovers peer processes by scanning the shared-memory directory, and drops them when they exit.

use super::segment::{MAX_PEERS, MAX_READERS, PeerSegment, SEGMENT_LEN};
use super::{HostLink, is_abandoned, pipe_path, remove_files, token_of};
use crate::in_process;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// How often a process scans the shared-memory directory for other processes.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Another process.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) token: u64,
    pub(super) segment: PeerSegment,
    /// The ring's tail when the peer was discovered. Reading starts here, since earlier data was not meant
    /// for this process.
    pub(super) begins_at: u64,
    /// Set when the peer's ring contains invalid data, after which it is no longer read.
    pub(super) is_invalid: AtomicBool,
    file: File,
    readers: [PeerReader; MAX_READERS],
}

/// A thread of another process.
#[derive(Debug, Default)]
struct PeerReader {
    /// The wake-up pipe, opened on first use. Holds `None` if opening failed.
    pipe: OnceLock<Option<File>>,
    /// The thread's sleep counter when we last woke it, used to suppress duplicate wake-ups.
    woken_from: AtomicU64,
}

impl Peer {
    fn open(directory: &Path, token: u64) -> io::Result<Self> {
        let file = File::open(super::segment_path(directory, token))?;
        if file.metadata()?.len() != SEGMENT_LEN {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it has another length"));
        }
        let segment = PeerSegment::open(&file, token)?;
        let (begins_at, is_invalid) = (segment.tail(), AtomicBool::new(false));
        Ok(Self {
            token,
            segment,
            begins_at,
            is_invalid,
            file,
            readers: <[PeerReader; MAX_READERS]>::default(),
        })
    }

    /// Wakes the peer's thread `reader` by writing to its pipe. `sleep` is the thread's sleep counter, which
    /// identifies its current sleep, so that the thread is signalled only once per sleep.
    pub(super) fn wake(&self, directory: &Path, reader: usize, sleep: u64) {
        let PeerReader { pipe, woken_from } = &self.readers[reader];
        if woken_from.swap(sleep, Ordering::Relaxed) == sleep {
            return;
        }
        let pipe = pipe.get_or_init(|| {
            let nonblocking = i32::try_from(rustix::fs::OFlags::NONBLOCK.bits()).unwrap_or_default();
            let path = pipe_path(directory, self.token, reader);
            File::options().write(true).custom_flags(nonblocking).open(path).ok()
        });
        // Ignore errors: either the peer has exited, or the pipe is full and the thread is already awake.
        pipe.iter().for_each(|pipe| drop((&*pipe).write(&[1])));
    }
}

/// The peer processes whose rings this process reads.
#[derive(Debug, Default)]
pub(super) struct Peers {
    all: Mutex<Arc<Vec<Arc<Peer>>>>,
    /// Incremented whenever the peer list changes.
    version: AtomicU64,
    state: Mutex<SeenState>,
}

/// State carried from one directory scan to the next.
#[derive(Debug, Default)]
struct SeenState {
    /// The sum of the peers' change counters.
    changes: u64,
    /// The tokens of peers whose segments are unusable. They are skipped, so each problem is logged only
    /// once.
    rejected: BTreeSet<u64>,
}

impl Peers {
    pub(super) fn all(&self) -> Arc<Vec<Arc<Peer>>> {
        Arc::clone(&self.all.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(super) fn version(&self) -> u64 {
        self.version.load(Ordering::SeqCst)
    }

    /// Scans for peers that have started, exited or changed their sockets.
    pub(super) fn update(&self, link: &HostLink) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let before = self.all();
        let mut now: Vec<_> =
            before.iter().filter(|peer| !has_ended(link, peer, &mut state)).cloned().collect();
        for entry in fs::read_dir(&link.directory).into_iter().flatten().flatten() {
            let Some(token) = token_of(&entry.file_name()) else { continue };
            let is_known = token == link.token || now.iter().any(|peer| peer.token == token);
            if is_known || state.rejected.contains(&token) || now.len() == MAX_PEERS {
                continue;
            }
            match Peer::open(&link.directory, token) {
                Ok(peer) if is_abandoned(&peer.file) => remove_files(&link.directory, token),
                Ok(peer) => now.push(Arc::new(peer)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(file = ?entry.path(), %error, "datagrams of another process come through the network: its shared memory cannot be read");
                    state.rejected.insert(token);
                }
            }
        }
        let has_other_peers = now.len() != before.len()
            || now.iter().zip(before.iter()).any(|(now, before)| now.token != before.token);
        if has_other_peers {
            tracing::info!(
                processes = now.len(),
                "other processes of this host are reached through shared memory"
            );
            // Give this process's threads the new peer list before advertising it in our segment. A peer may
            // switch from the network to shared memory as soon as it finds itself in that list.
            *self.all.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(now.clone());
            self.version.fetch_add(1, Ordering::SeqCst);
            link.own.set_peers(now.iter().map(|peer| peer.token));
        }
        let changes = now.iter().fold(0_u64, |sum, peer| sum.wrapping_add(peer.segment.changes()));
        if has_other_peers || changes != state.changes {
            state.changes = changes;
            in_process::count_change();
        }
    }
}

/// Whether to drop a peer because it has exited or written invalid data. Also removes an exited peer's files.
fn has_ended(link: &HostLink, peer: &Peer, state: &mut SeenState) -> bool {
    if peer.is_invalid.load(Ordering::Relaxed) {
        tracing::error!(
            process = format!("{:016x}", peer.token),
            "another process has written invalid datagrams into its shared memory: it is reached through the network from now on"
        );
        state.rejected.insert(peer.token);
        return true;
    }
    let has_ended = is_abandoned(&peer.file);
    if has_ended {
        remove_files(&link.directory, peer.token);
    }
    has_ended
}
