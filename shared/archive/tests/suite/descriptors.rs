//! A server in a process without free descriptors.

use crate::serving_support::{Logger, frames};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};
use std::sync::atomic::{AtomicBool, Ordering};
use test_support::own_process;
use tracing::{Event, Level, Metadata, span};

static HAS_WARNED: AtomicBool = AtomicBool::new(false);

/// Notices the server's warning, which is its only sign of a failed `accept`.
struct Warnings;

impl tracing::Subscriber for Warnings {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() == Level::WARN
    }
    fn event(&self, _: &Event<'_>) {
        HAS_WARNED.store(true, Ordering::Release);
    }
    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }
    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

#[test]
fn a_server_without_free_descriptors_continues_when_some_are_free_again() {
    if !own_process::is_this() {
        let test = "a_server_without_free_descriptors_continues_when_some_are_free_again";
        return own_process::run(&[], module_path!(), test);
    }
    tracing::subscriber::set_global_default(Warnings).unwrap();
    let logger = Logger::start(&frames(4));
    let limit = getrlimit(Resource::Nofile);
    let waiting = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    // The standard streams use up this limit. Opening files until none is left would race with the server, whose
    // `accept` holds a descriptor while it waits.
    setrlimit(Resource::Nofile, Rlimit { current: Some(3), ..limit }).unwrap();
    waiting.connect(&logger.peer.address.into()).unwrap();
    test_support::wait::until("the server fails to accept", || HAS_WARNED.load(Ordering::Acquire));
    setrlimit(Resource::Nofile, limit).unwrap();
    assert!(logger.connect().list_snapshots().unwrap().is_empty());
    drop(waiting);
}
