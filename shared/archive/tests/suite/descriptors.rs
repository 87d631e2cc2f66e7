//! A server in a process without free descriptors.

use crate::serving_support::{Logger, frames};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::fs::File;
use std::net::TcpStream;
use std::time::Duration;
use testing::own_process;

#[test]
fn a_server_without_free_descriptors_continues_when_some_are_free_again() {
    if !own_process::is_this() {
        let test = "a_server_without_free_descriptors_continues_when_some_are_free_again";
        return own_process::run(&[], module_path!(), test);
    }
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
    std::thread::park_timeout(Duration::from_millis(300));
    drop(held);
    assert!(logger.connect().list_snapshots().unwrap().is_empty());
    drop(waiting);
}
