//! The cluster's streams over the loopback interface: which node receives which messages.

use bus::{DatagramSocket, Delivery, Outbox, Publication as _, StreamKind, Subscription as _};
use cluster::{Message, NodeHeartbeat, Role};
use exchange_config::ExchangeConfiguration as _;
use node::configuration::{Durability, ProcessEntry, Streams};
use node::{Clock, Configuration, ControlGroup, NodeEntry};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::time::Duration;
use test_support::ports::free_port;
use wire::{Ack, Epoch, Incarnation, Nanos, NodeId, Position, Seq, Term};

/// Polls until an expected message must have arrived, and the pause between two.
const MAX_POLLS: u128 = test_support::wait::PATIENCE.as_millis() / PAUSE.as_millis();
const PAUSE: Duration = Duration::from_millis(2);

/// The default cluster with more text, on groups and ports of its own.
fn cluster(more: &str) -> Configuration {
    let text = std::fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/examples/one-machine.toml"),
    )
    .unwrap();
    let mut cluster = Configuration::parse(Path::new("cluster.toml"), &format!("{text}\n{more}")).unwrap();
    for node in &mut cluster.nodes {
        node.address.set_port(free_port());
        if let Some(commands) = &mut node.commands {
            commands.set_port(free_port());
        }
    }
    let group = |last| SocketAddrV4::new(Ipv4Addr::new(239, 255, 77, last), free_port());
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

/// The first node of each of these roles in one thread, which is the calling one.
fn share_thread<const N: usize>(cluster: &mut Configuration, roles: [Role; N]) -> ([NodeEntry; N], Outbox) {
    let nodes = roles.map(|role| cluster.nodes_of(role).next().unwrap().clone());
    let threads = vec![nodes.iter().map(|node| node.name.clone()).collect()];
    cluster.processes = vec![ProcessEntry { name: "host".into(), threads }];
    let outbox = Outbox::default();
    outbox.serve_this_thread();
    (nodes, outbox)
}

fn ack(seq: u64) -> Ack {
    let position = Position { seq: Seq(seq), ..Position::GENESIS };
    Ack { cluster: 1, logger: NodeId(1), incarnation: Incarnation(1), position }
}

#[test]
fn frames_take_the_acknowledgement_of_their_thread_along() {
    let mut cluster = cluster("");
    cluster.network.key = Some(seal::Key::new([7; 32]));
    // A synced acknowledgement would keep the frames waiting for the disk.
    cluster.log.durability = node::configuration::Durability::Written;
    let ([sequencer, logger], outbox) = share_thread(&mut cluster, [Role::Sequencer, Role::Logger]);
    let gateway = cluster.nodes_of(Role::Gateway).next().unwrap();
    let session = cluster.session_names().of(StreamKind::Sequenced, Epoch(1));
    let (mut stream, mut acks) =
        (cluster.follow_sequenced(gateway).unwrap(), cluster.follow_acks(gateway).unwrap());
    stream.begin_session(session, 1);
    let (mut frames, mut sender) =
        (cluster.publish_sequenced(&sequencer).unwrap(), cluster.publish_acks(&logger).unwrap());
    frames.begin_session(session, 1);
    frames.set_muted(false);
    // Any message with a checksum does as a frame. Nothing is repaired, since the sequencer works only here.
    let mut publish = |count| {
        (0..count).for_each(|_| _ = frames.publish(&ack(0).to_bytes()));
        frames.do_work(Nanos(0)).unwrap();
    };
    let mut receive_up_to = |last| {
        let has_come = (0..MAX_POLLS).any(|_| {
            std::thread::park_timeout(PAUSE);
            stream.poll(Nanos(0), &mut |_, _| Delivery::Accepted).unwrap();
            stream.expected() > last
        });
        assert!(has_come, "frame {last}");
        stream.take_ack()
    };

    // An acknowledgement that no frames wait for goes alone.
    sender.send(&ack(1).to_bytes()).unwrap();
    publish(1);
    sender.send(&ack(2).to_bytes()).unwrap();
    assert_eq!(receive_up_to(1), Some(ack(2)));
    // The logger acknowledges nothing in this cycle.
    publish(1);
    outbox.flush();
    sender.send(&ack(3).to_bytes()).unwrap();
    assert_eq!(receive_up_to(2), None);
    // Several datagrams do not wait, and take the waiting one with them.
    publish(1);
    publish(1_000);
    assert_eq!(receive_up_to(1_003), None);
    assert_eq!(receive(&mut acks, 2), [1, 3].map(|seq| ack(seq).to_bytes()));

    cluster.log.durability = Durability::Synced;
    assert_eq!(cluster.bundling_of_frames(&sequencer), None, "that acknowledgement comes cycles later");
}

#[test]
fn the_heartbeats_of_a_thread_leave_in_one_datagram_and_other_messages_at_once() {
    let mut cluster = cluster("");
    let (nodes, outbox) = share_thread(&mut cluster, [Role::Gateway, Role::Logger, Role::Engine]);
    let mut listener = cluster.control_group(cluster.sequencer()).unwrap();
    let mut groups = nodes.each_ref().map(|node| cluster.control_group(node).unwrap());
    for (group, node) in groups.iter_mut().zip(&nodes) {
        let (role, incarnation, epoch, position) = (node.role, Incarnation(1), Epoch(1), Position::GENESIS);
        let heartbeat = NodeHeartbeat {
            role,
            token: 1,
            incarnation,
            epoch,
            position,
            ready: true,
            term: Term(0),
            digest: None,
        };
        group.send(Message::Heartbeat(heartbeat));
    }
    groups[2].send(Message::TakeSnapshot);
    outbox.flush();
    let (mut senders, mut datagrams) = (Vec::new(), 0);
    for _ in 0..MAX_POLLS {
        datagrams += listener.poll(Nanos(0), &mut |from, _| senders.push(from)).unwrap();
        if senders.len() >= 4 {
            break;
        }
        std::thread::park_timeout(PAUSE);
    }
    assert_eq!((senders, datagrams), ([2, 0, 1, 2].map(|at| nodes[at].id).to_vec(), 2));
}
