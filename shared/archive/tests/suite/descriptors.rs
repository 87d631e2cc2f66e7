//! A server in a process without free descriptors.

use crate::serving_support::{Logger, frames};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::fs::File;
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use testing::own_process;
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
    setrlimit(Resource::Nofile, Rlimit { current: Some(64), ..limit }).unwrap();
    let mut held = Vec::new();
    while let Ok(file) = File::open("/dev/null") {
        held.push(file);
    }
    // One descriptor is left for the client's end of a connection, and none for the server's.
    held.pop();
    let waiting = TcpStream::connect(logger.peer.address).unwrap();
    testing::wait::until("the server fails to accept it", || HAS_WARNED.load(Ordering::Acquire));
    drop(held);
    assert!(logger.connect().list_snapshots().unwrap().is_empty());
    drop(waiting);
}
