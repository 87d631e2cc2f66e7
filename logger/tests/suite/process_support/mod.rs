//! A logger's process over the loopback interface, and the other nodes in the test's process.

#![allow(dead_code, reason = "each test file uses its part")]

use crate::support::{self, History};
use bus::{DatagramSocket, Publication, StreamKind, Transport};
use cluster::{IssuedIncarnation, Message, NodeHeartbeat};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalPlan, NodeProcess};
use node::{Clock, Configuration, ControlGroup, NodeEntry};
use std::path::Path;
use std::time::Duration;
use wire::{Ack, Incarnation, Nanos};

/// The longest wait for an expected message.
const TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);
pub(crate) const CONNECT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_micros(200);

/// Starts the logger of the configuration in this directory. Its log lines are in a file beside the configuration.
pub(crate) fn start_logger(dir: &Path) -> NodeProcess {
    let (binary, config) = (&test_support::binaries::path_of("logger"), dir.join("cluster.toml"));
    NodeProcess::start(binary, &config, "logger-1", &dir.join("logger.log"), &[]).unwrap()
}

/// A cluster with one logger on free ports, which syncs in the background once an hour.
pub(crate) fn configuration(dir: &Path, durability: &str) -> Configuration {
    configuration_with(
        dir,
        &format!("durability = \"{durability}\"\nsync_every = \"3600s\"\nsegment = \"1MiB\""),
    )
}

/// The same with these lines in the section `[log]`.
pub(crate) fn configuration_with(dir: &Path, log: &str) -> Configuration {
    let more = format!("[log]\n{log}");
    let plan = LocalPlan { sequencers: 1, loggers: 1, supervisors: 1, more, ..LocalPlan::default() };
    let path = plan.write(dir).unwrap();
    // The histories of the tests belong to a cluster of this name.
    let name = Configuration::load(&path).unwrap().name;
    std::fs::write(&path, std::fs::read_to_string(&path).unwrap().replace(&name, "test")).unwrap();
    Configuration::load(&path).unwrap()
}

/// The supervisor, sequencer and gateway that the logger communicates with.
pub(crate) struct OtherNodes {
    pub(crate) clock: Clock,
    control: ControlGroup<DatagramSocket>,
    acks: DatagramSocket,
}

impl OtherNodes {
    pub(crate) fn new(configuration: &Configuration, node: &NodeEntry) -> Self {
        Self {
            clock: Clock::start(),
            control: configuration.control_group(node).unwrap(),
            acks: configuration.follow_acks(node).unwrap(),
        }
    }

    /// Sends a message repeatedly until `awaited` accepts a heartbeat or an acknowledgement.
    pub(crate) fn send_until<A>(
        &mut self,
        message: Option<&Message>,
        mut work: impl FnMut(Nanos),
        mut awaited: impl FnMut(Option<NodeHeartbeat>, Option<Ack>) -> Option<A>,
    ) -> A {
        let until = self.clock.now().saturating_add(TIMEOUT);
        loop {
            let now = self.clock.now();
            assert!(now < until, "waited in vain");
            if let Some(message) = &message {
                self.control.send(Message::clone(message));
            }
            work(now);
            let mut heard = None;
            self.control
                .poll(now, &mut |_, message| {
                    if let Message::Heartbeat(present) = message
                        && heard.is_none()
                    {
                        heard = awaited(Some(present), None);
                    }
                })
                .unwrap();
            self.acks
                .recv(|_, bytes| {
                    if heard.is_none() {
                        heard = awaited(None, Some(Ack::read(bytes).unwrap()));
                    }
                })
                .unwrap();
            match heard {
                Some(heard) => return heard,
                None => std::thread::park_timeout(POLL_INTERVAL),
            }
        }
    }

    /// Waits for the first heartbeat of a process with an unknown token.
    pub(crate) fn receive_from_new_process(&mut self, known: &[u64]) -> NodeHeartbeat {
        self.send_until(None, |_| {}, |present, _| present.filter(|present| !known.contains(&present.token)))
    }

    /// Waits.
    pub(crate) fn wait(&mut self, time: Nanos) {
        let until = self.clock.now().saturating_add(time);
        while self.clock.now() < until {
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Issues an incarnation to a process.
    pub(crate) fn admit(&mut self, token: u64, incarnation: u32) {
        let life = IssuedIncarnation { node: support::LOGGER, token, incarnation: Incarnation(incarnation) };
        let admitted = |present: Option<NodeHeartbeat>, _| {
            present.filter(|present| (present.token, present.incarnation) == (token, life.incarnation))
        };
        self.send_until(Some(&Message::IncarnationIssued(life)), |_| {}, admitted);
    }
}

/// A socket's buffer holds this number of frames.
const MAX_FRAMES_IN_FLIGHT: u64 = 500;

/// Publishes a history as the sequencer's stream.
pub(crate) struct Sequencer<'a> {
    stream: <bus::Multicast as Transport>::Publication,
    history: &'a History,
}

impl<'a> Sequencer<'a> {
    pub(crate) fn begin(configuration: &Configuration, history: &'a History) -> Self {
        let mut stream = configuration.publish_sequenced(configuration.node("sequencer-1").unwrap()).unwrap();
        stream.begin_session(configuration.session_names().of(StreamKind::Sequenced, history.epoch()), 1);
        stream.set_muted(false);
        Self { stream, history }
    }

    /// Publishes all frames up to this one in groups, and waits for each acknowledgement. Returns the last one.
    pub(crate) fn publish_up_to(&mut self, other_nodes: &mut OtherNodes, number: u64) -> Ack {
        loop {
            let upto = number.min(self.stream.next_number() - 1 + MAX_FRAMES_IN_FLIGHT);
            let ack = self.publish_some(other_nodes, upto);
            if upto == number {
                return ack;
            }
        }
    }

    /// Publishes all frames up to this one while `goes_on` returns true. Returns false after a timeout.
    pub(crate) fn publish_while(
        &mut self,
        other_nodes: &mut OtherNodes,
        number: u64,
        mut goes_on: impl FnMut() -> bool,
    ) -> bool {
        let Self { stream, history } = self;
        while stream.next_number() <= number {
            stream.publish(&history.frames[stream.next_number() as usize - 1]);
        }
        let until = other_nodes.clock.now().saturating_add(TIMEOUT);
        while goes_on() {
            let now = other_nodes.clock.now();
            if now >= until {
                return false;
            }
            stream.do_work(now).unwrap();
            std::thread::park_timeout(POLL_INTERVAL);
        }
        true
    }

    fn publish_some(&mut self, other_nodes: &mut OtherNodes, upto: u64) -> Ack {
        let Self { stream, history } = self;
        while stream.next_number() <= upto {
            stream.publish(&history.frames[stream.next_number() as usize - 1]);
        }
        let place = history.position(upto);
        let leading = cluster::LeaderHeartbeat { last: place, ..history.leading(0) };
        other_nodes.send_until(
            Some(&Message::Leader(leading)),
            |now| {
                stream.do_work(now).unwrap();
            },
            |_, ack| ack.filter(|ack| ack.position == place),
        )
    }
}
