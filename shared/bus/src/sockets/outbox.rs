//! Coalesces the short datagrams that a thread's nodes send during one cycle ([`Bundling`]), so that they
//! cost one system call and one wake-up per receiver.
//!
//! A bundle is sent through the socket of its first datagram. Like any datagram, it can be lost without the
//! senders being told.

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

/// The pending bundles of the nodes that share a thread. Clones refer to the same outbox.
#[derive(Clone, Debug, Default)]
pub struct Outbox(Arc<Mutex<Vec<Waiting>>>);

/// The datagrams for one group.
#[derive(Debug)]
struct Waiting {
    group: SocketAddr,
    max_len: usize,
    bundle: Bundle,
    /// The socket through which to send the bundle; `None` while the bundle is empty.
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
    /// Installs this outbox for the calling thread, which must then call [`Outbox::flush`] after every cycle.
    pub fn serve_this_thread(&self) {
        OF_THREAD.with(|outbox| _ = outbox.set(self.clone()));
    }

    /// Sends all pending bundles.
    pub fn flush(&self) {
        lock(&self.0).iter_mut().for_each(Waiting::flush);
    }
}

fn with_groups<R>(change: impl FnOnce(&mut Vec<Waiting>) -> R) -> Option<R> {
    OF_THREAD.with(|outbox| outbox.get().map(|outbox| change(&mut lock(&outbox.0))))
}

/// Tries to add a datagram to a bundle. If this returns `false`, the caller must send the datagram itself.
pub(crate) fn add(writer: &Writer, datagram: &[u8], group: SocketAddr, bundling: Bundling) -> bool {
    let added = with_groups(|groups| match bundling {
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

/// Sends those of this thread's pending bundles that go out through `writer`'s socket.
pub(crate) fn flush_from(writer: &Writer) {
    let is_own =
        |waiting: &&mut Waiting| waiting.writer.as_ref().is_some_and(|other| Arc::ptr_eq(other, writer));
    with_groups(|groups| groups.iter_mut().filter(is_own).for_each(Waiting::flush));
}
