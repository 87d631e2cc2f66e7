//! The receiving side of a thread: it reads the rings of other processes, and puts what is for its sockets into their mailboxes.

use super::peers::Peer;
use super::segment::Next;
use super::{HostLink, OwnMailboxes, ReaderSlot, link};
use crate::datagrams::DatagramPool;
use crate::in_process::{self, Reader};
use crate::verdict::Verdict;
use std::io::{self, Read};
use std::os::fd::{AsRawFd, RawFd};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// What a thread receives from other processes of its host.
#[derive(Debug)]
pub struct Inbox {
    link: &'static HostLink,
    reader: Arc<Reader>,
    /// `Some` until the drop.
    slot: Option<ReaderSlot>,
    sources: Vec<Source>,
    /// The version of the list of processes that `sources` has.
    version: u64,
    mailboxes: OwnMailboxes,
    /// The state of the registry that `mailboxes` has.
    changes: u64,
    buffer: Vec<u8>,
    pool: DatagramPool,
    /// Batches that were lost since this thread was too slow.
    overruns: u64,
}

/// A process that is read.
#[derive(Debug)]
struct Source {
    peer: Arc<Peer>,
    cursor: u64,
}

impl Inbox {
    /// Opens the inbox of the thread behind `reader`; `None` if this process shares no memory. Call it before
    /// [`in_process::set_reader`].
    ///
    /// # Errors
    /// The thread's pipe cannot be created. Its sockets then receive through the network.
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

    /// Puts new datagrams into the mailboxes of this thread's sockets. Returns whether one of them is to be read at once.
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

    /// Called by the thread before it sleeps. False if there may be new datagrams: then it must receive again.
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

    /// Called by the thread when it goes on after [`Inbox::may_sleep`] was true.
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
