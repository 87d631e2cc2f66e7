//! The sockets for which a thread waits, and the nodes that they wake.
//!
//! Nodes in one process share the kernel socket of each multicast group. That socket is registered once, for
//! as long as any of them wants wake-ups. A gateway can thus turn wake-ups for the sequenced stream on and off
//! without a system call, because the logger beside it always wants them.

use bus::{Waker, in_process, readiness};
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use std::io;
use std::os::fd::RawFd;

/// One kernel socket or other file that can be polled.
#[derive(Debug, Default)]
struct Source {
    /// Each node's descriptor of the file, and that node's waker.
    readers: Vec<(RawFd, Waker)>,
    /// The descriptor through which the file is registered, if it is.
    registered: Option<RawFd>,
}

impl Source {
    fn deregister(&mut self, registry: &Registry) {
        if let Some(descriptor) = self.registered.take() {
            // This fails if the descriptor was closed, which has already removed it.
            let _ = registry.deregister(&mut SourceFd(&descriptor));
            self.readers.iter().for_each(|(descriptor, _)| readiness::set_polled(*descriptor, false));
        }
    }

    fn update(&mut self, registry: &Registry, token: Token) -> io::Result<()> {
        match self.readers.iter().find(|(descriptor, _)| readiness::wakes_reader(*descriptor)) {
            None => self.deregister(registry),
            Some((descriptor, _)) if self.registered.is_none() => {
                registry.register(&mut SourceFd(descriptor), token, Interest::READABLE)?;
                self.registered = Some(*descriptor);
                self.readers.iter().for_each(|(descriptor, _)| readiness::set_polled(*descriptor, true));
            }
            Some(_) => {}
        }
        Ok(())
    }
}

/// The sockets and other files that one thread polls. Each one's epoll token is its index in `sources`.
#[derive(Debug, Default)]
pub(crate) struct PollSet {
    sources: Vec<Source>,
    /// The value of [`readiness::wakeup_changes`] for which the registrations are correct.
    updated_at: Option<u64>,
}

impl PollSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.sources.is_empty()
    }

    /// Makes these descriptors wake `waker`, from the next [`PollSet::update`] on.
    pub(crate) fn add(&mut self, registry: &Registry, descriptors: &[RawFd], waker: &Waker) {
        in_process::set_waker(descriptors, Some(waker));
        for descriptor in descriptors {
            readiness::watch(*descriptor);
            let source = self.source_for(*descriptor);
            // Deregister the socket so that the next update registers it again. Epoll is edge-triggered, and
            // would otherwise not report data that was already waiting before this reader was added.
            source.deregister(registry);
            source.readers.push((*descriptor, waker.clone()));
        }
        self.updated_at = None;
    }

    /// Returns the entry to which `descriptor` should be added: the one that already has another descriptor
    /// of the same kernel socket, or else an empty one.
    fn source_for(&mut self, descriptor: RawFd) -> &mut Source {
        let shared = readiness::shared_socket(descriptor);
        let is_same = |(other, _): &(RawFd, Waker)| readiness::shared_socket(*other) == shared;
        let known = shared.and_then(|_| self.sources.iter().position(|it| it.readers.iter().any(is_same)));
        let at = known.or_else(|| self.sources.iter().position(|it| it.readers.is_empty()));
        let at = at.unwrap_or_else(|| {
            self.sources.push(Source::default());
            self.sources.len() - 1
        });
        &mut self.sources[at]
    }

    /// Removes the descriptors that `is_removed` selects.
    pub(crate) fn remove(&mut self, registry: &Registry, is_removed: impl Fn(RawFd) -> bool) {
        let mut removed = Vec::new();
        for source in &mut self.sources {
            if source.registered.is_some_and(&is_removed) {
                source.deregister(registry);
            }
            let readers = source.readers.extract_if(.., |(descriptor, _)| is_removed(*descriptor));
            removed.extend(readers.map(|(descriptor, _)| descriptor));
        }
        in_process::set_waker(&removed, None);
        removed.into_iter().for_each(readiness::unwatch);
        self.updated_at = None;
    }

    /// Registers with epoll each socket for which some node currently wants wake-ups, and deregisters the
    /// rest. Call it before each poll.
    pub(crate) fn update(&mut self, registry: &Registry) -> io::Result<()> {
        let changes = Some(readiness::wakeup_changes());
        if self.updated_at != changes {
            for (at, source) in self.sources.iter_mut().enumerate() {
                source.update(registry, Token(at))?;
            }
            self.updated_at = changes;
        }
        Ok(())
    }

    /// Wakes the readers of a source that the poll has reported. Ignores tokens that belong to no source.
    pub(crate) fn handle_event(&self, token: Token) {
        let Some(source) = self.sources.get(token.0) else { return };
        for (descriptor, waker) in &source.readers {
            if readiness::report(*descriptor) {
                waker.wake();
            }
        }
    }
}
