//! Where the datagrams of a thread's nodes wait for each other during a cycle ([`Bundling`]), so that they cost one system call here and
//! one wake-up at each receiver.
//!
//! A bundle leaves through the socket of its first datagram. It can be lost like any datagram, and no sender learns of that.

use crate::batch::{Destination, Transmit};
use crate::bundle::{Bundle, Bundling};
use crate::in_process::lock;
use crate::kernel_writer::KernelWriter;
use std::cell::OnceCell;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

type Writer = Arc<Mutex<KernelWriter>>;

thread_local! {
    static OF_THREAD: OnceCell<Outbox> = const { OnceCell::new() };
}

/// The waiting datagrams of the nodes that share a thread. Clones are the same outbox.
#[derive(Clone, Debug, Default)]
pub struct Outbox(Arc<Mutex<Content>>);

#[derive(Debug, Default)]
struct Content {
    /// Whether all receivers can read bundles.
    is_allowed: bool,
    groups: Vec<Waiting>,
}

/// The datagrams for one group.
#[derive(Debug)]
struct Waiting {
    group: SocketAddr,
    max_len: usize,
    bundle: Bundle,
    /// `None` while the bundle is empty.
    writer: Option<Writer>,
}

impl Waiting {
    fn flush(&mut self) {
        let Some(writer) = self.writer.take() else { return };
        let bytes = self.bundle.bytes();
        let transmit = Transmit { to: Destination::Group, bytes, segment_len: bytes.len() };
        if let Err(error) = lock(&writer).send(&transmit, self.group) {
            tracing::error!(%error, "a datagram was not sent");
        }
        self.bundle.clear();
    }
}

impl Outbox {
    /// Lets datagrams of the calling thread wait here. It must call [`Outbox::flush`] after each cycle.
    pub fn serve_this_thread(&self) {
        OF_THREAD.with(|outbox| _ = outbox.set(self.clone()));
    }

    /// Sends everything that waits.
    pub fn flush(&self) {
        lock(&self.0).groups.iter_mut().for_each(Waiting::flush);
    }
}

fn with_content<R>(change: impl FnOnce(&mut Content) -> R) -> Option<R> {
    OF_THREAD.with(|outbox| outbox.get().map(|outbox| change(&mut lock(&outbox.0))))
}

/// No receiver is of a release that cannot read bundles.
pub(crate) fn allow_bundles() {
    with_content(|content| content.is_allowed = true);
}

/// Takes a datagram. False: the caller has to send it.
pub(crate) fn add(writer: &Writer, datagram: &[u8], group: SocketAddr, bundling: Bundling) -> bool {
    let added = with_content(|Content { is_allowed, groups }| match bundling {
        _ if !*is_allowed => false,
        Bundling::Wait { max_len } => {
            let at = groups.iter().position(|waiting| waiting.group == group).unwrap_or_else(|| {
                groups.push(Waiting { group, max_len, bundle: Bundle::default(), writer: None });
                groups.len() - 1
            });
            let waiting = &mut groups[at];
            let is_added = waiting.bundle.try_add(datagram, waiting.max_len);
            if is_added {
                waiting.writer.get_or_insert_with(|| Arc::clone(writer));
            }
            is_added
        }
        Bundling::Join(carrier) => {
            let waiting =
                groups.iter_mut().find(|waiting| waiting.group == carrier && waiting.writer.is_some());
            waiting.is_some_and(|waiting| {
                let is_added = waiting.bundle.try_add(datagram, waiting.max_len);
                waiting.flush();
                is_added
            })
        }
    });
    added.unwrap_or(false)
}

/// Sends what waits to leave through this socket.
pub(crate) fn flush_from(writer: &Writer) {
    let is_own =
        |waiting: &&mut Waiting| waiting.writer.as_ref().is_some_and(|other| Arc::ptr_eq(other, writer));
    with_content(|content| content.groups.iter_mut().filter(is_own).for_each(Waiting::flush));
}
