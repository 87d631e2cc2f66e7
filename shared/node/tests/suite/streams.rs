//! The cluster's streams over the loopback interface: which node receives which messages.

use bus::{DatagramSocket, Delivery, Publication as _, StreamKind, Subscription as _};
use cluster::Message;
use node::configuration::Streams;
use node::{Clock, Configuration, ControlGroup, NodeEntry};
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::path::Path;
use std::time::Duration;
use wire::{Epoch, Nanos, NodeId};

/// Polls until an expected message must have arrived, and the pause between two.
const MAX_POLLS: usize = 2_000;
const PAUSE: Duration = Duration::from_millis(2);

/// The default cluster with more text, on groups and ports of its own. The ports are held until all are
/// chosen.
fn cluster(more: &str) -> Configuration {
    let text =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../cluster.toml")).unwrap();
    let mut cluster = Configuration::parse(Path::new("cluster.toml"), &format!("{text}\n{more}")).unwrap();
    let mut held = Vec::new();
    let mut port = || {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = socket.local_addr().unwrap().port();
        held.push(socket);
        port
    };
    for node in &mut cluster.nodes {
        node.address.set_port(port());
        if let Some(commands) = &mut node.commands {
            commands.set_port(port());
        }
    }
    let mut group = |last| SocketAddrV4::new(Ipv4Addr::new(239, 255, 77, last), port());
    cluster.streams = Streams {
        sequenced: group(1),
        events: group(2),
        status: group(3),
        acks: group(4),
        control: group(5),
        engines: group(6),
    };
    cluster
}

fn node(cluster: &Configuration, name: &str) -> NodeEntry {
    cluster.node(name).unwrap().clone()
}

/// Waits for this many datagrams.
fn receive(socket: &mut DatagramSocket, count: usize) -> Vec<Vec<u8>> {
    let mut received = Vec::new();
    for _ in 0..MAX_POLLS {
        socket.recv(|_, bytes| received.push(bytes.to_vec())).unwrap();
        if received.len() >= count {
            return received;
        }
        std::thread::park_timeout(PAUSE);
    }
    panic!("only {received:?} arrived, not {count}");
}

/// Waits for messages of the control group.
fn receive_control(group: &mut ControlGroup) -> Vec<(NodeId, Message)> {
    let mut received = Vec::new();
    for _ in 0..MAX_POLLS {
        group.poll(Nanos(0), &mut |from, message| received.push((from, message))).unwrap();
        if !received.is_empty() {
            return received;
        }
        std::thread::park_timeout(PAUSE);
    }
    panic!("no message arrived");
}

fn prepare(epoch: u32) -> Message {
    Message::Prepare { epoch: Epoch(epoch), nonce: 7 }
}

#[test]
fn a_control_message_reaches_all_other_nodes_and_not_its_sender() {
    let cluster = cluster("");
    let [mut sequencer, mut logger, mut gateway] = ["sequencer-1", "logger-1", "gateway-1"]
        .map(|name| cluster.control_group(&node(&cluster, name)).unwrap());
    sequencer.send(prepare(3));
    let from = node(&cluster, "sequencer-1").id;
    assert_eq!(receive_control(&mut logger), [(from, prepare(3))]);
    assert_eq!(receive_control(&mut gateway), [(from, prepare(3))]);
    logger.send(prepare(4));
    assert_eq!(
        receive_control(&mut sequencer),
        [(node(&cluster, "logger-1").id, prepare(4))],
        "its own message is not passed on"
    );
}

#[test]
fn control_messages_of_another_cluster_are_dropped() {
    let mut cluster = cluster("");
    let mut receiver = cluster.control_group(&node(&cluster, "logger-1")).unwrap();
    let mut own = cluster.control_group(&node(&cluster, "sequencer-1")).unwrap();
    cluster.name = "another".to_owned();
    let mut foreign = cluster.control_group(&node(&cluster, "sequencer-1")).unwrap();
    foreign.send(prepare(9));
    own.send(prepare(3));
    // They are sent through two sockets, so either may arrive first.
    assert_eq!(receive_control(&mut receiver).first().map(|(_, message)| message), Some(&prepare(3)));
}

#[test]
fn acknowledgements_arrive_on_their_own_stream_and_not_in_the_control_group() {
    let cluster = cluster("");
    let (gateway, logger) = (node(&cluster, "gateway-1"), node(&cluster, "logger-1"));
    let mut acks = cluster.follow_acks(&gateway).unwrap();
    let mut control = cluster.control_group(&gateway).unwrap();
    cluster.publish_acks(&logger).unwrap().send(b"written").unwrap();
    cluster.control_group(&logger).unwrap().send(prepare(1));
    assert_eq!(receive(&mut acks, 1), [b"written"]);
    assert_eq!(receive_control(&mut control), [(logger.id, prepare(1))]);
}

#[test]
fn configured_faults_apply_to_acknowledgements_and_each_stream_has_its_own_seed() {
    let cluster = cluster("[faults]\nduplicate = \"100%\"\n");
    let gateway = node(&cluster, "gateway-1");
    let mut acks = cluster.follow_acks(&gateway).unwrap();
    cluster.publish_acks(&node(&cluster, "logger-1")).unwrap().send(b"once").unwrap();
    assert_eq!(receive(&mut acks, 2), [b"once", b"once"]);
    let seeds: std::collections::BTreeSet<_> =
        [0, 2, 4, 6, 8, 10].map(|salt| cluster.faults_of(&gateway, salt).seed).into();
    assert_eq!(seeds.len(), 6);
}

#[test]
fn a_stream_carries_nothing_until_it_begins_a_session_and_then_continues_from_its_number() {
    let cluster = cluster("");
    let clock = Clock::start();
    let (sequencer, engine) = (node(&cluster, "sequencer-1"), node(&cluster, "engine-1"));
    let gateway = node(&cluster, "gateway-1");
    let names = cluster.session_names();
    let pairs = [
        (
            StreamKind::Sequenced,
            cluster.publish_sequenced(&sequencer).unwrap(),
            cluster.follow_sequenced(&gateway).unwrap(),
        ),
        (
            StreamKind::Events,
            cluster.publish_events(&engine).unwrap(),
            cluster.follow_events(&gateway).unwrap(),
        ),
    ];
    for (kind, mut publication, mut subscription) in pairs {
        subscription.set_damage_check(|_| false); // these messages are no frames
        let session = names.of(kind, Epoch(3));
        subscription.begin_session(session, 41);
        publication.do_work(clock.now()).unwrap();
        assert_eq!(publication.stats().publisher.datagrams, 0, "it is muted");
        publication.begin_session(session, 41);
        publication.set_muted(false);
        assert_eq!(publication.publish(b"a"), 41);
        assert_eq!(publication.publish(b"b"), 42);
        let mut received = Vec::new();
        for _ in 0..MAX_POLLS {
            publication.do_work(clock.now()).unwrap();
            let deliver = &mut |number, bytes: &[u8]| {
                received.push((number, bytes.to_vec()));
                Delivery::Accepted
            };
            subscription.poll(clock.now(), deliver).unwrap();
            if received.len() >= 2 {
                break;
            }
            std::thread::park_timeout(PAUSE);
        }
        assert_eq!(received, [(41, b"a".to_vec()), (42, b"b".to_vec())]);
    }
}
