//! The logger's node: it writes the log, gives promises and acknowledgements, and repairs the streams of others.
//!
//! It reads no clock, starts no thread and opens no file: streams, logs and the promise store are handed to it. One thread
//! orders promises, truncations and appends.

use crate::event_journal::EventJournal;
use crate::event_sources::EventSources;
use crate::frame_log::FrameLog;
use crate::log::{Extent, Log};
use crate::promise_store::{DurableState, IncarnationEnd, PromiseStore, Unsynced};
use crate::repair::RepairServer;
use crate::rival::RivalLeader;
use anyhow::Context;
use archive::{CatchUp, EventSource};
use bus::{Subscription, Transport};
use cluster::acceptor::{PrepareOutcome, SessionStart};
use cluster::planted::{Fault, planted};
use cluster::status::Detail;
use cluster::{
    Grant, IssuedIncarnation, LeaderHeartbeat, Message, NodeHeartbeat, PrepareResponse, Promise, Role, Voter,
};
use node::configuration::Durability;
use node::status::{StatusReport, traffic_of};
use node::{
    Configuration, ControlGroup, Duty, MulticastSender, NodeEntry, SessionNames, StatusPublisher,
    StreamPosition,
};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use wire::{Ack, Epoch, Incarnation, Nanos, NodeId, Outbound, Position, Seq, Term};

/// Before it takes part, a process listens for so many heartbeats of a duplicate. Each may be lost.
const STARTUP_HEARTBEATS: u64 = 4;
/// Heartbeats by which a process reports that it ends in favour of a duplicate. Each may be lost.
const FAREWELL_HEARTBEATS: usize = 3;
/// A duplicate is gone after so long without a heartbeat.
const DUPLICATE_GONE_AFTER: Nanos = Nanos(5 * Nanos::SECOND.0);

/// The settings of a logger.
#[derive(Clone, Debug)]
pub struct LoggerSettings {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The number of this node.
    pub node: NodeId,
    /// Tells this process from earlier ones of the node.
    pub token: u64,
    /// The names of the cluster's sessions.
    pub names: SessionNames,
    /// What a frame must have reached before it is acknowledged.
    pub durability: Durability,
    /// The longest datagram, in bytes.
    pub max_datagram: usize,
    /// Interval in which an unchanged acknowledgement is repeated.
    pub ack_interval: Nanos,
    /// Interval of the node's heartbeats.
    pub heartbeat_interval: Nanos,
    /// Time in which a process listens for a duplicate before it takes part, unless it is certainly the only one.
    pub startup_listen_time: Nanos,
    /// Where the sequencers take requests for frames.
    pub sequencers: BTreeMap<NodeId, SocketAddr>,
    /// Where the engines take requests for events.
    pub engines: BTreeMap<NodeId, SocketAddr>,
    /// Where the other loggers take requests for frames.
    pub loggers: Vec<SocketAddr>,
    /// Those of them that keep a journal of events.
    pub event_loggers: Vec<SocketAddr>,
}

impl LoggerSettings {
    /// The settings of a node of this cluster.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry, token: u64) -> Self {
        let address = |node: &NodeEntry| configuration.route(node, node.address);
        let sequencers = configuration.nodes_of(Role::Sequencer).map(|other| (other.id, address(other)));
        let others = configuration.nodes_of(Role::Logger).filter(|other| other.id != node.id);
        Self {
            cluster: configuration.cluster_id(),
            node: node.id,
            token,
            names: configuration.session_names(),
            durability: configuration.log.durability,
            max_datagram: configuration.network.max_datagram,
            ack_interval: configuration.timing.heartbeat,
            heartbeat_interval: configuration.timing.present(),
            startup_listen_time: Nanos(configuration.timing.present().0 * STARTUP_HEARTBEATS),
            sequencers: sequencers.collect(),
            engines: configuration.nodes_of(Role::Engine).map(|other| (other.id, address(other))).collect(),
            loggers: others.map(address).collect(),
            event_loggers: configuration
                .event_loggers()
                .filter(|other| other.id != node.id)
                .map(address)
                .collect(),
        }
    }
}

/// The logger's sockets and streams. It is subscribed to no session yet.
#[derive(Debug)]
pub struct LoggerPorts<T: Transport> {
    /// The control group.
    pub control: ControlGroup<T::Socket>,
    /// Sends its acknowledgements.
    pub acks: MulticastSender<T::Socket>,
    /// The sequenced stream.
    pub sequenced: T::Subscription,
    /// Decides when frames are taken from the other loggers' logs instead of the stream.
    pub catch_up: CatchUp,
    /// The events, for a logger with a journal of them.
    pub events: Option<T::Subscription>,
    /// The events that the other loggers have archived.
    pub archived_events: Box<dyn EventSource>,
    /// Receives requests for frames and events.
    pub requests: T::Socket,
    /// Reports its status.
    pub status_publisher: StatusPublisher<T::Socket>,
}

/// The logger's files.
#[derive(Debug)]
pub struct LoggerDisk<L, V> {
    /// The write-ahead log.
    pub frames: L,
    /// The journal of events, if this logger keeps one.
    pub events: Option<L>,
    /// The promise and the incarnation.
    pub promise_store: V,
    /// What has become of unsynced data of the last process.
    pub unsynced: Unsynced,
}

/// A logger, generic over the transport, its logs and the promise store.
#[derive(Debug)]
pub struct LoggerNode<T: Transport, L, V> {
    settings: LoggerSettings,
    control: ControlGroup<T::Socket>,
    acks: MulticastSender<T::Socket>,
    status_publisher: StatusPublisher<T::Socket>,
    frames: FrameLog<T::Subscription, L>,
    events: Option<EventJournal<T::Subscription, L>>,
    repair: RepairServer<T::Socket>,
    promise_store: V,
    state: DurableState,
    inbox: Vec<(NodeId, Message)>,
    /// The last acknowledged position.
    acknowledged: Position,
    next_ack_at: Nanos,
    last_heartbeat: Option<NodeHeartbeat>,
    next_heartbeat_at: Nanos,
    listening: StartupListening,
    /// A disk that was away may have gone back in time. The supervisors see that in the first heartbeats, and get until then to take
    /// the vote.
    promises_from: Nanos,
    duplicate: Option<DuplicateProcess>,
    rival: RivalLeader,
}

/// Another process that runs as this logger.
#[derive(Clone, Copy, Debug)]
struct DuplicateProcess {
    address: SocketAddr,
    token: u64,
    /// Time of its first and its last heartbeat. A single one may be a late heartbeat of this node's former process.
    since: Nanos,
    last_heartbeat_at: Nanos,
}

/// Whether a process still listens for a duplicate before it takes part.
///
/// Where this host has used the directory without interruption, this process is the only one of its incarnation, since the
/// directory is locked. With a new directory, or after an outage of the host, another host may have taken the logger's
/// place, or this directory may be a copy. If such a process sent heartbeats at once, the supervisors would take it for the
/// one that works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StartupListening {
    /// The process takes part.
    Done,
    /// It begins to listen with the next cycle.
    Pending,
    Until(Nanos),
}

impl StartupListening {
    fn first(listen: Nanos) -> Self {
        if listen == Nanos(0) { Self::Done } else { Self::Pending }
    }
}

impl<T: Transport, L: Log, V: PromiseStore> LoggerNode<T, L, V> {
    /// Loads the promise, and decides whether the former incarnation goes on. Both are on the disk when this returns.
    ///
    /// # Errors
    /// The promise store cannot be read or written.
    pub fn open(
        settings: LoggerSettings,
        ports: LoggerPorts<T>,
        disk: LoggerDisk<L, V>,
    ) -> anyhow::Result<Self> {
        let LoggerDisk { frames, events, mut promise_store, unsynced } = disk;
        let mut state = promise_store.load().context("cannot read the promise")?;
        let is_empty = frames.next() == 1;
        if let Some(end) = state.incarnation_end(settings.durability, unsynced, is_empty) {
            let incarnation = std::mem::take(&mut state.incarnation);
            tracing::warn!(life = %incarnation, last = %frames.last_position(), "this logger's incarnation has ended and it requests another one: {end}");
        }
        let is_known = unsynced == Unsynced::Intact && state.incarnation != Incarnation(0);
        let listening = if is_known {
            StartupListening::Done
        } else {
            StartupListening::first(settings.startup_listen_time)
        };
        state.began = !is_empty;
        state.clean = false;
        promise_store.save(&state).context("cannot store the promise")?;
        let promise = if planted(Fault::ForgetPromise) { Promise::default() } else { state.promise };
        tracing::info!(
            life = %state.incarnation,
            promised = %promise.epoch,
            last = %frames.last_position(),
            events = events.as_ref().map(|events| events.next() - 1),
            "logger open"
        );
        let LoggerPorts {
            control,
            acks,
            sequenced,
            catch_up,
            events: event_stream,
            archived_events,
            requests,
            status_publisher: beacon,
        } = ports;
        let names = settings.names;
        let sources = EventSources::new(settings.engines.clone(), settings.event_loggers.clone());
        Ok(Self {
            repair: RepairServer::new(requests, names, settings.max_datagram),
            frames: FrameLog::new(frames, sequenced, catch_up, promise, names),
            events: events
                .zip(event_stream)
                .map(|(events, stream)| EventJournal::new(events, (stream, sources), archived_events, names)),
            settings,
            control,
            acks,
            status_publisher: beacon,
            promise_store,
            state,
            inbox: Vec::new(),
            acknowledged: Position::GENESIS,
            next_ack_at: Nanos(0),
            last_heartbeat: None,
            next_heartbeat_at: Nanos(0),
            listening,
            promises_from: Nanos(0),
            duplicate: None,
            rival: RivalLeader::default(),
        })
    }

    /// The write-ahead log.
    pub fn log(&self) -> &L {
        self.frames.log()
    }

    /// The journal of events, if this logger keeps one.
    pub fn event_journal(&self) -> Option<&L> {
        self.events.as_ref().map(EventJournal::journal)
    }

    /// The epoch whose history is known to hold the causes of all stored events.
    pub fn event_epoch(&self) -> Option<Epoch> {
        self.events.as_ref()?.verified_epoch()
    }

    /// The content of the promise store.
    pub fn durable_state(&self) -> DurableState {
        self.state
    }

    /// The last acknowledged position; [`Position::GENESIS`] before the first one in this epoch.
    pub fn acknowledged(&self) -> Position {
        self.acknowledged
    }

    /// The highest position of the log that is known to be committed.
    pub fn committed(&self) -> Position {
        self.frames.held_committed()
    }

    /// Takes over [`LoggerNode::committed`] of the last process.
    pub fn set_committed(&mut self, position: Position) {
        self.frames.set_held_committed(position);
    }

    /// Whether the other loggers keep committing in an epoch that this one's promise forbids.
    pub fn has_rival(&self, now: Nanos) -> bool {
        self.rival.commits(now)
    }

    /// The address of another process that runs as this logger, if there is one.
    pub fn duplicate(&self) -> Option<SocketAddr> {
        self.duplicate.map(|duplicate| duplicate.address)
    }

    /// The number of frames and events that exist and were not received.
    pub fn lag(&self) -> u64 {
        self.frames.stream().lag() + self.events.as_ref().map_or(0, |events| events.stream().lag())
    }

    /// A record that was found damaged since the last call.
    pub fn take_damaged(&mut self) -> Option<(journal::Stream, u64)> {
        self.repair.damaged.take()
    }

    /// Requests that were not answered.
    pub fn refused(&self) -> u64 {
        self.repair.refused()
    }

    /// Syncs everything and notes it, so that the next process can continue this incarnation even after a restart of the
    /// host.
    ///
    /// # Errors
    /// A sync has failed.
    pub fn close(mut self) -> anyhow::Result<()> {
        let synced = self.frames.log_mut().sync_now()?;
        let events = self.events.as_mut().map(|events| events.journal_mut().sync_now()).transpose()?;
        self.save(|state| state.clean = true)?;
        tracing::info!(last = %self.frames.last(), synced, events, "stopped; everything is on the disk");
        Ok(())
    }

    fn save(&mut self, change: impl FnOnce(&mut DurableState)) -> anyhow::Result<()> {
        change(&mut self.state);
        self.promise_store.save(&self.state).context("cannot store the promise")
    }

    fn receive_control(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut inbox = std::mem::take(&mut self.inbox);
        let work = self.control.poll(now, &mut |from, message| match message {
            Message::Prepare { .. }
            | Message::Leader(_)
            | Message::IncarnationIssued(_)
            | Message::Granted(_) => {
                inbox.push((from, message));
            }
            Message::HotEngine(_) | Message::Disputes(_) => inbox.push((from, message)),
            _ => {}
        })?;
        for (from, message) in inbox.drain(..) {
            match message {
                Message::Prepare { .. } if now < self.promises_from => {}
                Message::Prepare { epoch, nonce } => self.handle_prepare(from, epoch, nonce)?,
                Message::Leader(leading) => self.handle_leading(now, from, &leading)?,
                Message::IncarnationIssued(issued) => self.handle_incarnation(issued)?,
                Message::Granted(grant) => self.handle_granted(&grant)?,
                other => self.events.iter_mut().for_each(|events| events.handle_message(&other)),
            }
        }
        self.inbox = inbox;
        Ok(work)
    }

    /// A candidate requests a promise. Without an incarnation the logger has no vote, and no promise would count.
    fn handle_prepare(&mut self, from: NodeId, epoch: Epoch, nonce: u64) -> anyhow::Result<()> {
        let incarnation = self.state.incarnation;
        if incarnation == Incarnation(0) || self.listening != StartupListening::Done {
            return Ok(());
        }
        let last = match self.frames.handle_prepare(epoch, nonce) {
            PrepareOutcome::Promised(promise) => {
                self.save(|state| state.promise = promise)?;
                self.repair.reset();
                self.acknowledged = Position::GENESIS;
                let last = self.frames.last();
                tracing::info!(%epoch, sequencer = %from, %last, "promised: frames of earlier epochs are rejected from now on");
                last
            }
            PrepareOutcome::AlreadyPromised => self.frames.last(),
            PrepareOutcome::Refused => return Ok(()),
        };
        let member = Voter { node: self.settings.node, incarnation };
        self.control.send(Message::PrepareResponse(PrepareResponse { epoch, nonce, member, last }));
        Ok(())
    }

    fn handle_leading(&mut self, now: Nanos, from: NodeId, leading: &LeaderHeartbeat) -> anyhow::Result<()> {
        self.events.iter_mut().for_each(EventJournal::schedule_read);
        let listen = self.frames.handle_leading(leading);
        if self.frames.promise() != (Promise { epoch: leading.epoch, nonce: leading.nonce }) {
            self.rival.handle_heartbeat(now, leading);
        }
        let Some(listen) = listen else { return Ok(()) };
        let SessionStart { epoch, from: first, promise } = listen;
        if let Some(promise) = promise {
            self.save(|state| state.promise = promise)?;
        }
        tracing::info!(
            %epoch,
            sequencer = %from,
            parent = %leading.parent,
            last = %self.frames.last(),
            from = %first,
            "epoch entered: listening to its session"
        );
        let sequencer = self.settings.sequencers.get(&from).copied();
        let repair = sequencer.into_iter().chain(self.settings.loggers.iter().copied()).collect();
        self.frames.subscribe(now, repair);
        self.events.iter_mut().for_each(|events| events.begin_epoch(epoch));
        self.repair.reset();
        self.acknowledged = Position::GENESIS;
        Ok(())
    }

    /// The supervisors have issued an incarnation to this process.
    fn handle_incarnation(&mut self, issued: IssuedIncarnation) -> anyhow::Result<()> {
        let is_own = issued.node == self.settings.node && issued.token == self.settings.token;
        if !is_own || issued.incarnation <= self.state.incarnation {
            return Ok(());
        }
        self.end_incarnation(IncarnationEnd::Replaced)?;
        self.save(|state| state.incarnation = issued.incarnation)?;
        tracing::info!(life = %issued.incarnation, last = %self.frames.last(), "a new incarnation was issued to this logger");
        Ok(())
    }

    /// An epoch was granted. If it names a later incarnation of this logger, this process was replaced while it was away:
    /// its disk was not mounted, its directory set aside, or its host replaced. Its votes do not count any more, so it
    /// requests another incarnation and catches up.
    ///
    /// That holds only once the epoch is recorded as started: until then candidates ask the loggers of the epoch before, and
    /// this incarnation may be one of them.
    fn handle_granted(&mut self, grant: &Grant) -> anyhow::Result<()> {
        let voting = grant.loggers.incarnation_of(self.settings.node);
        let voting = voting.filter(|_| grant.started && !planted(Fault::KeepReplacedIncarnation));
        if voting.is_some_and(|voting| voting > self.state.incarnation) {
            self.end_incarnation(IncarnationEnd::Replaced)?;
        }
        Ok(())
    }

    /// The acknowledgements of this incarnation do not count any more. That is on the disk before another one is requested.
    fn end_incarnation(&mut self, why: IncarnationEnd) -> anyhow::Result<()> {
        let incarnation = self.state.incarnation;
        if incarnation != Incarnation(0) {
            self.save(|state| state.incarnation = Incarnation(0))?;
            self.acknowledged = Position::GENESIS;
            // The process that has replaced it may be alive.
            self.listening = StartupListening::first(self.settings.startup_listen_time);
            tracing::warn!(life = %incarnation, last = %self.frames.last(), "this logger's incarnation has ended and it requests another one: {why}");
        }
        Ok(())
    }

    /// Checks for another process that runs as this logger, on another host. Only one may take part: the later one ends, or
    /// the one with the earlier incarnation.
    fn check_for_duplicate(&mut self, now: Nanos) -> anyhow::Result<()> {
        self.listening = match self.listening {
            StartupListening::Pending => {
                StartupListening::Until(now.saturating_add(self.settings.startup_listen_time))
            }
            StartupListening::Until(until) if now >= until => {
                if self.state.incarnation != Incarnation(0) {
                    self.promises_from = now.saturating_add(Nanos(2 * self.settings.startup_listen_time.0));
                }
                StartupListening::Done
            }
            listening => listening,
        };
        let Some((address, other)) = self.control.take_duplicate_process() else {
            self.duplicate = self
                .duplicate
                .filter(|duplicate| now.since(duplicate.last_heartbeat_at) < DUPLICATE_GONE_AFTER);
            return Ok(());
        };
        let known = self.duplicate.filter(|known| known.token == other.token);
        if known.is_none() {
            tracing::error!(%address, life = %other.incarnation, "another process runs as this logger: stop one of them, or give it a name and an id of its own");
        }
        let since = known.map_or(now, |known| known.since);
        self.duplicate =
            Some(DuplicateProcess { address, token: other.token, since, last_heartbeat_at: now });
        let own = (self.state.incarnation, Reverse(self.settings.token));
        let takes_precedence = other.ready && (other.incarnation, Reverse(other.token)) > own;
        let is_confirmed = now.since(since).0 >= self.settings.heartbeat_interval.0 / 2;
        if !is_confirmed || self.listening == StartupListening::Done && !takes_precedence {
            return Ok(());
        }
        // This reports the other process to the supervisors, which know it, and this one to the other.
        let farewell = NodeHeartbeat { token: self.settings.token, ready: false, ..other };
        (0..FAREWELL_HEARTBEATS).for_each(|_| self.control.send(Message::Heartbeat(farewell)));
        anyhow::bail!(
            "another process runs as this logger at {address}, so this one exits. If this host is to have that logger, stop the other one first; if both are wanted, \
             give this one a `[[node]]` with a name and an id of its own"
        )
    }

    /// Acknowledges the log's end, when it has moved and at an interval.
    fn acknowledge(&mut self, now: Nanos) -> anyhow::Result<usize> {
        if self.state.incarnation == Incarnation(0) || self.listening != StartupListening::Done {
            return Ok(0);
        }
        let Some(position) = self.frames.acknowledgement(self.settings.durability) else { return Ok(0) };
        if position == self.acknowledged && now < self.next_ack_at {
            return Ok(0);
        }
        if position.epoch != self.acknowledged.epoch {
            tracing::info!(epoch = %position.epoch, %position, life = %self.state.incarnation, "the epoch's start is held: acknowledging");
        }
        self.acknowledged = position;
        self.next_ack_at = now.next_period(self.settings.ack_interval);
        let LoggerSettings { cluster, node: logger, .. } = self.settings;
        let ack = Ack { cluster, logger, incarnation: self.state.incarnation, position };
        self.acks.send(&ack.to_bytes()).context("cannot acknowledge")?;
        Ok(1)
    }

    /// Sends a heartbeat, at once if other nodes wait for a change.
    fn send_heartbeat(&mut self, now: Nanos) -> usize {
        if self.listening != StartupListening::Done {
            return 0;
        }
        let present = NodeHeartbeat {
            role: Role::Logger,
            token: self.settings.token,
            incarnation: self.state.incarnation,
            epoch: self.frames.promise().epoch,
            position: self.frames.last(),
            ready: self.state.incarnation != Incarnation(0) && self.frames.is_ready(),
            term: Term(0),
            digest: None,
        };
        let announced = |present: NodeHeartbeat| (present.incarnation, present.epoch, present.ready);
        if self.last_heartbeat.map(announced) == Some(announced(present)) && now < self.next_heartbeat_at {
            return 0;
        }
        self.last_heartbeat = Some(present);
        self.next_heartbeat_at = now.next_period(self.settings.heartbeat_interval);
        self.control.send_with_clock(now, present.with_acknowledged(self.acknowledged));
        1
    }

    fn status(&self) -> StatusReport {
        let frames = &self.frames;
        let mut traffic = traffic_of(&frames.stream().stats());
        traffic.unusable += self.repair.refused() + self.control.unusable();
        if let Some(events) = &self.events {
            traffic = traffic.plus(traffic_of(&events.stream().stats()));
            traffic.unusable += events.void_count();
        }
        let position = frames.last();
        let Extent { segments, bytes } = frames.log().extent();
        StatusReport {
            epoch: frames.session().unwrap_or(position.epoch),
            position,
            lag: self.lag(),
            traffic,
            detail: Detail::Logger {
                incarnation: self.state.incarnation,
                promised: frames.promise().epoch,
                acknowledged: self.acknowledged,
                synced: Seq(frames.log().synced()),
                events: Outbound(self.event_journal().map_or(0, |journal| journal.next() - 1)),
                segments: u32::try_from(segments).unwrap_or(u32::MAX),
                bytes,
            },
        }
    }
}

impl<T: Transport, L: Log, V: PromiseStore> Duty for LoggerNode<T, L, V> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        // After a failed sync nothing may be promised or acknowledged.
        self.frames.log().healthy().context("the log")?;
        let mut work = self.receive_control(now).context("the control group")?;
        self.check_for_duplicate(now)?;
        let Self { frames, promise_store, state, .. } = self;
        let before_first = &mut || {
            if !state.began {
                state.began = true;
                promise_store.save(state)?;
            }
            Ok(())
        };
        work += frames.poll(now, before_first).context("the log")?;
        frames.log().healthy().context("the log")?;
        work += self.acknowledge(now)?;
        // Clients wait for the acknowledgement, and for nothing else of this cycle.
        let Self { frames, events, repair, .. } = self;
        if let Some(events) = events {
            work += events.poll(now, &|cause| frames.cause_status(cause)).context("the journal of events")?;
        }
        work += repair.poll(frames, events.as_ref())?;
        work += self.send_heartbeat(now);
        if self.status_publisher.is_due(now) {
            self.status_publisher.publish(now, self.status());
            work += 1;
        }
        Ok(work)
    }

    fn position(&self) -> Option<StreamPosition> {
        let last = self.frames.last();
        Some(StreamPosition { epoch: self.frames.session().unwrap_or(last.epoch), seq: last.seq })
    }

    fn next_deadline(&self) -> Option<Nanos> {
        let streams = [
            self.control.next_deadline(),
            self.frames.next_deadline(),
            self.events.as_ref().and_then(EventJournal::next_deadline),
        ];
        let ack = (self.acknowledged != Position::GENESIS).then_some(self.next_ack_at);
        let next_heartbeat_at =
            if let StartupListening::Until(until) = self.listening { until } else { self.next_heartbeat_at };
        let own = [Some(self.status_publisher.next_deadline()), Some(next_heartbeat_at), ack];
        streams.into_iter().chain(own).flatten().min()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.control.descriptors(out);
        self.frames.stream().descriptors(out);
        self.events.iter().for_each(|events| events.stream().descriptors(out));
        self.repair.descriptors(out);
    }
}
