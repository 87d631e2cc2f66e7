//! The receive side of shared memory. Each thread polls the other processes' rings and copies the datagrams
//! addressed to its sockets into their mailboxes.

use super::peers::Peer;
use super::segment::Next;
use super::{HostLink, OwnMailboxes, ReaderSlot, link};
use crate::datagrams::DatagramPool;
use crate::verdict::Verdict;
use crate::{Reader, in_process};
use std::io::{self, Read};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// One thread's receiver for shared-memory traffic from other processes on the host.
#[derive(Debug)]
pub struct Inbox {
    link: &'static HostLink,
    reader: Arc<Reader>,
    /// The thread's slot and wake-up pipe. Always `Some` until `drop` takes it.
    slot: Option<ReaderSlot>,
    sources: Vec<Source>,
    /// The peer list version from which `sources` was built.
    version: u64,
    mailboxes: OwnMailboxes,
    /// The socket registry generation from which `mailboxes` was built.
    changes: u64,
    buffer: Vec<u8>,
    pool: DatagramPool,
    /// How many times a peer overwrote data that this thread had not read yet.
    overruns: u64,
}

/// A peer process, and this thread's read position in its ring.
#[derive(Debug)]
struct Source {
    peer: Arc<Peer>,
    cursor: u64,
}

impl Inbox {
    /// Opens an inbox for `reader`'s thread, or returns `None` if shared memory is disabled. Call it before
    /// [`in_process::set_waker`].
    ///
    /// # Errors
    /// Fails if the wake-up pipe cannot be created. The thread's sockets then receive through the network.
    pub fn open(reader: &Arc<Reader>) -> io::Result<Option<Self>> {
        let Some(link) = link() else { return Ok(None) };
        let slot = link.take_reader()?;
        reader.set_slot(Some(slot.at));
        Ok(Some(Self {
            link,
            reader: Arc::clone(reader),
            slot: Some(slot),
            sources: Vec::new(),
            version: 0,
            mailboxes: Vec::new(),
            changes: 0,
            buffer: Vec::new(),
            pool: DatagramPool::default(),
            overruns: 0,
        }))
    }

    fn slot(&self) -> &ReaderSlot {
        self.slot.as_ref().expect("it is there until the drop")
    }

    /// Becomes readable when another process wakes the thread. It may be watched edge-triggered.
    #[must_use]
    pub fn descriptor(&self) -> RawFd {
        self.slot().pipe.as_raw_fd()
    }

    /// Empties the pipe after a wake-up.
    pub fn clear_wakeups(&self) {
        let mut bytes = [0; 64];
        while matches!((&self.slot().pipe).read(&mut bytes), Ok(read) if read == bytes.len()) {}
    }

    /// Moves new datagrams into the mailboxes of this thread's sockets. Returns whether any went to a socket
    /// with wake-ups enabled, which should be read immediately.
    pub fn receive(&mut self) -> bool {
        self.update_sources();
        let mut is_urgent = false;
        for at in 0..self.sources.len() {
            if self.sources[at].has_data() {
                self.update_mailboxes();
                is_urgent |= self.read(at);
            }
        }
        is_urgent
    }

    fn read(&mut self, at: usize) -> bool {
        let Self { sources, mailboxes, buffer, pool, overruns, .. } = self;
        let Source { peer, cursor } = &mut sources[at];
        let mut is_urgent = false;
        loop {
            match peer.segment.read(cursor, buffer) {
                Next::Empty => return is_urgent,
                Next::Batch(header) => {
                    let mut receivers =
                        mailboxes.iter().filter(|(address, _)| *address == header.to).peekable();
                    if receivers.peek().is_none() {
                        continue;
                    }
                    let batch = pool.write(|batch| {
                        for datagram in buffer.chunks(header.segment_len.max(1)) {
                            batch.push(header.from.into(), datagram, Verdict::default());
                        }
                    });
                    for (_, mailbox) in receivers {
                        is_urgent |= mailbox.deliver(batch);
                    }
                }
                Next::Overrun => {
                    *overruns += 1;
                    if overruns.is_power_of_two() {
                        tracing::warn!(
                            times = *overruns,
                            "this thread was too slow for what another process sent; it requests it again"
                        );
                    }
                }
                Next::Invalid => {
                    peer.is_invalid.store(true, Ordering::Relaxed);
                    return is_urgent;
                }
            }
        }
    }

    fn update_sources(&mut self) {
        let version = self.link.peers.version();
        if version == self.version {
            return;
        }
        self.version = version;
        let mut before = std::mem::take(&mut self.sources);
        for peer in self.link.peers.all().iter() {
            let known = before.iter().position(|source| Arc::ptr_eq(&source.peer, peer));
            let source = known.map(|at| before.swap_remove(at));
            self.sources
                .push(source.unwrap_or_else(|| Source { peer: Arc::clone(peer), cursor: peer.begins_at }));
        }
    }

    fn update_mailboxes(&mut self) {
        let changes = in_process::changes();
        if changes != self.changes {
            self.changes = changes;
            self.mailboxes = in_process::mailboxes_of(&self.reader);
        }
    }

    /// Call this before the thread sleeps. Returns `false` if new datagrams may have arrived, in which case
    /// the thread must receive again instead.
    #[must_use]
    pub fn may_sleep(&self) -> bool {
        self.link.own.begin_sleep(self.slot().at);
        let is_current = self.version == self.link.peers.version();
        let may_sleep = is_current && !self.sources.iter().any(Source::has_data);
        if !may_sleep {
            self.awake();
        }
        may_sleep
    }

    /// Call this when the thread resumes, if [`Inbox::may_sleep`] returned `true`.
    pub fn awake(&self) {
        self.link.own.end_sleep(self.slot().at);
    }
}

impl Source {
    fn has_data(&self) -> bool {
        !self.peer.is_invalid.load(Ordering::Relaxed) && self.peer.segment.tail() != self.cursor
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        self.reader.set_slot(None);
        self.slot.take().into_iter().for_each(|slot| self.link.release_reader(slot));
    }
}
