//! Runs an engine in a real process: opens its sockets and files, and starts its threads.

use crate::{
    DisputeReplayThread, EngineNode, EnginePorts, EngineSettings, FetchPurpose, ForkSnapshotWriter,
    LocalPorts, MatchingThread, PoisonFile, ReceivingThread, SharedMatcher, SnapshotUploader, StateFetcher,
};
use ::node::process::StopOnDrop;
use ::node::{Duty, Service, Shutdown, Started, StatusPublisher, StreamPosition, Waker, health};
use anyhow::Context;
use app::Machine;
use archive::SnapshotStore;
use bus::Multicast;
use memory::MemoryKeeper;
use std::os::fd::RawFd;
use wire::Nanos;

/// Runs an engine with a receiving and a matching thread until shutdown is requested.
///
/// # Errors
/// The engine fails to start or hits a fatal error.
pub fn run_machine<M: Machine>(started: &Started, config: M::Config) -> anyhow::Result<()> {
    let mut engine = open_node::<M>(started, config)?;
    let _keeper = start_keeper(started);
    let ended = run_threads(&mut engine, started);
    // Log the final position and digest only after a clean stop. After an error the state may be corrupt.
    if ended.is_ok() {
        log_end(&engine);
    }
    ended
}

/// Leaves the freeing of a killed engine's memory to a process that yields to all others. The kernel would otherwise do
/// that at normal priority, and the nodes on the same cores would deliver the successor's events milliseconds late.
fn start_keeper(started: &Started) -> Option<MemoryKeeper> {
    started.description.nodes_of(cluster::Role::Engine).nth(1)?;
    let keeper = MemoryKeeper::start().and_then(|keeper| keeper.yield_to_others().map(|()| keeper));
    let keeper = keeper.inspect_err(|error| {
        tracing::info!(%error, "cannot start the memory keeper: if this process is killed, the other nodes on its host pause for some milliseconds");
    });
    keeper.ok()
}

/// Opens an engine that receives and matches on a single thread, which it may share with other nodes.
///
/// # Errors
/// One of its sockets, files or threads cannot be opened.
pub fn open_machine<M: Machine>(started: &Started, config: M::Config) -> anyhow::Result<Box<dyn Service>> {
    Ok(Box::new(EngineService(open_node::<M>(started, config)?)))
}

struct EngineService<M: Machine>(EngineNode<Multicast, M>);

impl<M: Machine> Duty for EngineService<M> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        self.0.do_work(now)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.0.next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.0.descriptors(out);
    }

    fn position(&self) -> Option<StreamPosition> {
        Duty::position(&self.0)
    }

    fn on_start(&mut self, waker: &Waker) {
        self.0.on_start(waker);
    }
}

impl<M: Machine> Service for EngineService<M> {
    fn finish(&mut self, now: Nanos) -> anyhow::Result<bool> {
        Ok(self.0.receiver.hand_over(now))
    }

    fn close(self: Box<Self>) -> anyhow::Result<()> {
        log_end(&self.0);
        Ok(())
    }
}

fn log_end<M: Machine>(engine: &EngineNode<Multicast, M>) {
    let matcher = &engine.matcher;
    tracing::info!(position = %matcher.position(), digest = format!("{:016x}", matcher.digest().0), "stopped");
}

fn open_node<M: Machine>(started: &Started, config: M::Config) -> anyhow::Result<EngineNode<Multicast, M>> {
    let ports = ports(started, config.clone())?;
    let settings = EngineSettings::of(&started.description, &started.node, started.token(), config);
    #[cfg(lockstep_planted)]
    let settings = EngineSettings { misreading: planted_misreading(), ..settings };
    let mut engine = EngineNode::new(settings, ports)?;
    if started.description.prefault {
        engine.matcher.prefault();
    }
    engine.matcher.register_metrics(&started.metrics);
    tracing::info!(
        ring = started.description.rings.engine,
        "engine up: muted until it is named as the hot one"
    );
    Ok(engine)
}

/// Wraps the receiving thread's duty cycle for graceful shutdown. After a stop request, it stops both threads
/// once the engine has handed over to its successor.
struct UntilHandedOver<'a, M: Machine> {
    duty: ReceivingThread<'a, Multicast, M>,
    asked: &'a Shutdown,
    done: &'a Shutdown,
}

impl<M: Machine> Duty for UntilHandedOver<'_, M> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        if self.asked.requested() && self.duty.receiver.hand_over(now) {
            self.done.request();
        }
        self.duty.do_work(now)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.duty.next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.duty.descriptors(out);
    }
}

/// Runs the matcher on the calling thread and the receiver on a new one. They use the node's first and second
/// configured core respectively.
fn run_threads<M: Machine>(engine: &mut EngineNode<Multicast, M>, started: &Started) -> anyhow::Result<()> {
    let Started { node, clock, .. } = started;
    let shutdown = &Shutdown::default();
    let EngineNode { receiver, matcher } = engine;
    let matching = &SharedMatcher::new(matcher);
    std::thread::scope(|scope| {
        let receive = health::inherit(|| {
            let _stop = StopOnDrop(shutdown.clone());
            let mut duty = UntilHandedOver {
                duty: ReceivingThread { receiver, matching },
                asked: &started.shutdown,
                done: shutdown,
            };
            ::node::run(&mut duty, *clock, node.thread(1), shutdown)
        });
        let receiving = std::thread::Builder::new()
            .name("receive".to_owned())
            .spawn_scoped(scope, receive)
            .context("cannot start the receiving thread")?;
        let matched = {
            let _stop = StopOnDrop(shutdown.clone());
            ::node::run(&mut MatchingThread(matching), *clock, node.thread(0), shutdown)
        };
        let received = receiving.join().map_err(|_| anyhow::anyhow!("the receiving thread panicked"))?;
        started.shutdown.request();
        matched.and(received)
    })
}

/// Fault injection: setting `LOCKSTEP_ASTRAY` to `once` or `always` makes the engine misread orders.
#[cfg(lockstep_planted)]
fn planted_misreading() -> app::PlantedMisreading {
    app::PlantedMisreading::of(&std::env::var("LOCKSTEP_ASTRAY").unwrap_or_default())
}

fn ports<M: Machine>(started: &Started, config: M::Config) -> anyhow::Result<EnginePorts<Multicast, M>> {
    let Started { description: configuration, node, .. } = started;
    let (cluster, keep) = (configuration.cluster_id(), configuration.snapshot.keep);
    let loggers = configuration.loggers();
    let store = SnapshotStore::open(&configuration.data_of(node).join("snapshots"))?;
    let fetcher = {
        let (store, loggers, config) = (store.clone(), loggers.clone(), config.clone());
        move |purpose| {
            StateFetcher::<M>::start(store.clone(), cluster, config.clone(), loggers.clone(), keep, purpose)
        }
    };
    let history = fetcher(FetchPurpose::Restore).context("cannot start the thread that fetches history")?;
    let dispute_replayer = DisputeReplayThread::start(move || fetcher(FetchPurpose::DisputeReplay), config)
        .context("cannot start the thread that replays the log")?;
    let snapshot_writer =
        SnapshotUploader::start(ForkSnapshotWriter::new(store.clone(), cluster), store, loggers, keep)
            .context("cannot start the thread that uploads snapshots")?;
    let acks = configuration.is_local_engine(node).then(|| configuration.follow_acks(node)).transpose()?;
    Ok(EnginePorts {
        control: started.control_group()?,
        sequenced: configuration.follow_sequenced(node)?,
        heartbeats_in: configuration.follow_heartbeats(node)?,
        heartbeats_out: configuration.publish_heartbeats(node)?,
        events: configuration.publish_events(node)?,
        status_publisher: StatusPublisher::open(configuration, node)?,
        poison_store: Box::new(PoisonFile::open(&configuration.data_of(node))?),
        history: Box::new(history),
        snapshot_writer: Box::new(snapshot_writer),
        dispute_replayer: Box::new(dispute_replayer),
        local: acks.map(|acks| LocalPorts { events: started.local_events.clone(), acks }),
    })
}
