//! The logger's process over the loopback interface, from its first heartbeat to a clean end.

use crate::process_support::{CONNECT, OtherNodes, Sequencer, configuration, start_logger};
use crate::support;
use crate::support::History;
use archive::HistoryClient;
use logger::{DurableState, PromiseFile, PromiseStore};
use rustix::process::{Signal, kill_process};
use wire::{Incarnation, Position};

fn check_process_with(durability: &str) {
    let dir = tempfile::tempdir().unwrap();
    let configuration = configuration(dir.path(), durability);
    let mut other_nodes = OtherNodes::new(&configuration, configuration.node("sequencer-1").unwrap());
    let mut running = start_logger(dir.path());
    let first = other_nodes.receive_from_new_process(&[]);
    assert_eq!(first.incarnation, Incarnation(0));
    other_nodes.admit(first.token, 3);

    let history = History::first(50);
    let mut sequencer = Sequencer::begin(&configuration, &history);
    // Each frame is acknowledged at once, without a later frame or an interval.
    for nth in [1, 2, 51] {
        let ack = sequencer.publish_up_to(&mut other_nodes, nth);
        assert_eq!((ack.incarnation, ack.logger), (Incarnation(3), support::LOGGER));
    }

    // The history is served over TCP at the same address.
    let peer = configuration.peer(configuration.node("logger-1").unwrap());
    let mut client = HistoryClient::connect(peer, CONNECT).unwrap();
    let mut handed_on = client.fetch_log(Position::GENESIS, history.last()).unwrap();
    for frame in &history.frames {
        assert_eq!(handed_on.next_frame().unwrap(), Some(&frame[..]));
    }
    assert_eq!(handed_on.next_frame().unwrap(), None);
    drop(handed_on);
    assert!(client.list_snapshots().unwrap().is_empty());

    kill_process(running.id(), Signal::TERM).unwrap();
    assert!(running.wait().unwrap().success());
    assert!(HistoryClient::connect(peer, CONNECT).is_err(), "it stops with the process");
    let data = dir.path().join("data/logger-1");
    let promise = cluster::Promise { epoch: history.epoch(), nonce: history.nonce() };
    let kept = DurableState { promise, incarnation: Incarnation(3), began: true, clean: true };
    assert_eq!(PromiseFile::new(&data).load().unwrap(), kept);
    let verified = logger::verify(&data.join("log"), &mut |_| {}).unwrap();
    assert_eq!((verified.last, verified.synced), (history.last(), Some(51)));
    assert_ne!(verified.last, Position::GENESIS);
}

#[test]
fn with_written_durability_a_process_acknowledges_each_written_frame_and_ends_cleanly() {
    check_process_with("written");
}

#[test]
fn with_synced_durability_a_process_syncs_after_each_write() {
    check_process_with("synced");
}
