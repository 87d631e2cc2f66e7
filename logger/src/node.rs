//! The logger as a cluster node: it appends frames, grants promises, sends acknowledgements and serves
//! retransmit requests.
//!
//! A single thread handles promises, truncations and appends, which puts them in one order: after promising a
//! new epoch, the logger cannot append or acknowledge a frame from an earlier leader. Each cycle sends its
//! acknowledgement before doing any work on events or retransmissions, because clients are waiting for the
//! commit. With durability `synced`, the syncing thread sends it instead; see [`PendingAck`].
//!
//! The node reads no clock, starts no thread and opens no file. Streams, logs and the promise store are
//! injected, so that the simulator can run the same code.

use crate::event_journal::EventJournal;
use crate::event_sources::EventSources;
use crate::frame_log::FrameLog;
use crate::log::{Extent, Log};
use crate::pending_ack::PendingAck;
use crate::promise_store::{DurableState, IncarnationEnd, PromiseStore, Unsynced};
use crate::repair::RepairServer;
use crate::rival::RivalLeader;
use anyhow::Context;
use archive::{CatchUp, EventSource, JournalState, LoggerState};
use bus::{EventReader, Subscription, Transport, Waker};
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
use wire::command::AdoptedHistory;
use wire::{Ack, Epoch, Incarnation, Nanos, NodeId, Outbound, Position, Seq, Term};

/// For how many heartbeat intervals a starting logger listens for another process with its node id. Several
/// are needed because heartbeats can be lost.
const STARTUP_HEARTBEATS: u64 = 4;
/// When a logger exits because another process is running with the same node id, it first sends this many
/// heartbeats, so that the other process learns of the conflict. Several are sent in case some are lost.
const FAREWELL_HEARTBEATS: usize = 3;
/// Another process that was seen running with this logger's node id is presumed gone after this long without
/// a heartbeat.
const DUPLICATE_GONE_AFTER: Nanos = Nanos(5 * Nanos::SECOND.0);

/// How often the logger polls for waiting frames before it promises a new epoch. The limit keeps a leader that is
/// still sending from delaying its successor.
const MAX_POLLS_BEFORE_PROMISE: usize = 8;

/// The settings of a logger.
#[derive(Clone, Debug)]
pub struct LoggerSettings {
    /// The cluster id, as computed by [`wire::cluster_id`].
    pub cluster: u64,
    /// This logger's node id.
    pub node: NodeId,
    /// Distinguishes this process from other runs of the same node.
    pub token: u64,
    /// The MoldUDP64 session names of the cluster's streams.
    pub names: SessionNames,
    /// Whether a frame is acknowledged once it is written, or only once it is synced.
    pub durability: Durability,
    /// The maximum datagram size, in bytes.
    pub max_datagram: usize,
    /// How often an unchanged acknowledgement is resent.
    pub ack_interval: Nanos,
    /// Interval of the node's heartbeats.
    pub heartbeat_interval: Nanos,
    /// How long a starting logger listens for another process with its node id before joining. The wait is
    /// skipped if no such process can exist.
    pub startup_listen_time: Nanos,
    /// The sequencers' addresses for frame retransmit requests.
    pub sequencers: BTreeMap<NodeId, SocketAddr>,
    /// The engines' addresses for event retransmit requests.
    pub engines: BTreeMap<NodeId, SocketAddr>,
    /// The other loggers' addresses for frame retransmit requests.
    pub loggers: Vec<SocketAddr>,
    /// The addresses of the other loggers that keep an event journal.
    pub event_loggers: Vec<SocketAddr>,
}

impl LoggerSettings {
    /// Derives the settings for `node` from the cluster's configuration.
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

/// The logger's sockets and streams. The subscriptions have not joined a stream session yet.
#[derive(Debug)]
pub struct LoggerPorts<T: Transport> {
    /// The control group.
    pub control: ControlGroup<T::Socket>,
    /// Sends the logger's acknowledgements.
    pub acks: MulticastSender<T::Socket>,
    /// The sequenced stream.
    pub sequenced: T::Subscription,
    /// Decides when frames are taken from the other loggers' logs instead of the stream.
    pub catch_up: CatchUp,
    /// The source of events, if this logger keeps an event journal.
    pub events: Option<EventReader<T::Subscription>>,
    /// Fetches events that are too old for retransmission, such as those that other loggers have archived.
    pub archived_events: Box<dyn EventSource>,
    /// Receives retransmit requests for frames and events.
    pub requests: T::Socket,
    /// Publishes the logger's status reports.
    pub status_publisher: StatusPublisher<T::Socket>,
}

/// The logger's files.
#[derive(Debug)]
pub struct LoggerDisk<L, V> {
    /// The write-ahead log.
    pub frames: L,
    /// The journal of events, if this logger keeps one.
    pub events: Option<L>,
    /// Durable storage for the logger's promise (its vote for an epoch) and its incarnation (the identity
    /// under which it votes).
    pub promise_store: V,
    /// Whether the previous process's unsynced writes have survived.
    pub unsynced: Unsynced,
    /// The durability under which earlier processes have acknowledged frames.
    pub durability: Durability,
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
    /// Set if the syncing thread sends new acknowledgements. This thread then only repeats them.
    pending_ack: Option<PendingAck>,
    /// The last written position that was handed to the syncing thread, which acknowledges it once it is on
    /// disk.
    offered: Position,
    next_ack_at: Nanos,
    last_heartbeat: Option<NodeHeartbeat>,
    next_heartbeat_at: Nanos,
    listening: StartupListening,
    /// Candidates' requests for a promise (vote) are ignored until this time. After a host outage, this
    /// logger's disk may have reverted to an older state. The delay gives the supervisors time to detect that
    /// from the logger's first heartbeats and to revoke its vote.
    promises_from: Nanos,
    duplicate: Option<DuplicateProcess>,
    rival: RivalLeader,
    /// See [`LoggerState`] for these three fields, which the logger only passes on to followers.
    grant: Option<Grant>,
    fence: Epoch,
    executed: Position,
    /// The latest reservation that the supervisors have announced.
    reserved: Option<Grant>,
    /// The commit index in the last state for followers, and since when it has had that value.
    commit_seen: (Seq, Nanos),
}

/// Another process that is running with this logger's node id.
#[derive(Clone, Copy, Debug)]
struct DuplicateProcess {
    address: SocketAddr,
    token: u64,
    /// When the duplicate's first heartbeat arrived. One heartbeat alone proves nothing, because it could be
    /// a delayed one from this node's previous process.
    since: Nanos,
    last_heartbeat_at: Nanos,
}

/// The startup phase in which a logger stays silent and listens for another process with its node id.
///
/// The phase is skipped if this host has used the directory without interruption, because the directory lock
/// then guarantees that no other process has the same incarnation (voting identity). With a new directory or
/// after a host outage, however, another host may have replaced this logger, or the directory may be a copy.
/// Sending heartbeats immediately would make the supervisors mistake this process for the active one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StartupListening {
    /// The logger has finished listening and participates in the cluster.
    Done,
    /// Listening starts in the next duty cycle.
    Pending,
    Until(Nanos),
}

impl StartupListening {
    fn first(listen: Nanos) -> Self {
        if listen == Nanos(0) { Self::Done } else { Self::Pending }
    }
}

impl<T: Transport, L: Log, V: PromiseStore> LoggerNode<T, L, V> {
    /// Loads the stored promise, and decides whether the logger can keep its incarnation (voting identity).
    /// It cannot if it may have lost frames that it acknowledged. The resulting state is durable when this
    /// returns.
    ///
    /// # Errors
    /// The promise store cannot be read or written.
    pub fn open(
        settings: LoggerSettings,
        ports: LoggerPorts<T>,
        disk: LoggerDisk<L, V>,
    ) -> anyhow::Result<Self> {
        let LoggerDisk { frames, events, mut promise_store, unsynced, durability } = disk;
        let mut state = promise_store.load().context("cannot read the promise")?;
        let is_empty = frames.next() == 1;
        if let Some(end) = state.incarnation_end(durability, unsynced, is_empty) {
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
                .map(|(events, stream)| EventJournal::new(events, stream, sources, archived_events, names)),
            settings,
            control,
            acks,
            status_publisher: beacon,
            promise_store,
            state,
            inbox: Vec::new(),
            acknowledged: Position::GENESIS,
            pending_ack: None,
            offered: Position::GENESIS,
            next_ack_at: Nanos(0),
            last_heartbeat: None,
            next_heartbeat_at: Nanos(0),
            listening,
            promises_from: Nanos(0),
            duplicate: None,
            rival: RivalLeader::default(),
            grant: None,
            reserved: None,
            fence: Epoch(0),
            executed: Position::GENESIS,
            commit_seen: (Seq(0), Nanos(0)),
        })
    }

    /// The last frame other than a tick, for consistent reads.
    pub fn last_request(&self) -> std::sync::Arc<archive::LastRequest> {
        self.frames.last_request()
    }

    /// The write-ahead log.
    pub fn log(&self) -> &L {
        self.frames.log()
    }

    /// The journal of events, if this logger keeps one.
    pub fn event_journal(&self) -> Option<&L> {
        self.events.as_ref().map(EventJournal::journal)
    }

    /// The current epoch, once the logger has checked that all stored events come from commands in that
    /// epoch's log. `None` before that, or if it keeps no event journal.
    pub fn event_epoch(&self) -> Option<Epoch> {
        self.events.as_ref()?.verified_epoch()
    }

    /// The state from which followers decide whether this logger speaks for the cluster.
    pub fn state_for_followers(&mut self, now: Nanos) -> LoggerState {
        let (interval, executed) = (self.settings.heartbeat_interval, self.executed);
        let (committed, last) = (self.committed().seq, self.frames.last());
        let journal = self.events.as_mut().map(|events| events.state(now, interval, executed, committed));
        // An engine may have counted the commit of the log's end, served its gateway, and died before its next
        // heartbeat. The other engines wait for a leader before they execute those frames.
        // While commits advance, the heartbeats must do, because an engine confirms the log's end only with its
        // next one, which can be seconds away.
        if committed != self.commit_seen.0 {
            self.commit_seen = (committed, now);
        }
        let is_stalled =
            now.since(self.commit_seen.1) >= interval.min(crate::coverage::MAX_ANNOUNCEMENT_DELAY);
        let executed = match committed < last.seq && is_stalled {
            true => std::cmp::max_by_key(executed, last, |it| (it.epoch, it.seq)),
            false => executed,
        };
        // A reserved epoch can lead for long without being granted, if the supervisors have lost their majority.
        let promised = self.frames.promise().epoch;
        let reserved = self.reserved.as_ref().filter(|reserved| reserved.epoch == promised);
        let grant = reserved.into_iter().chain(&self.grant).max_by_key(|grant| grant.epoch).cloned();
        LoggerState {
            voter: Voter { node: self.settings.node, incarnation: self.state.incarnation },
            promised,
            grant,
            fence: self.fence,
            last,
            executed,
            journal: journal.unwrap_or(JournalState::Absent),
        }
    }

    /// The content of the promise store.
    pub fn durable_state(&self) -> DurableState {
        self.state
    }

    /// The last acknowledged position; [`Position::GENESIS`] before the first one in this epoch.
    pub fn acknowledged(&self) -> Position {
        self.acknowledged
    }

    /// Makes the thread that syncs the log responsible for sending new acknowledgements, and returns the
    /// handle from which that thread takes them.
    pub fn delegate_acks(&mut self) -> PendingAck {
        self.pending_ack.get_or_insert_default().clone()
    }

    /// Makes the next cycle read the event stream. Arriving events do not wake the logger, so they are read
    /// only on request.
    pub(crate) fn schedule_event_read(&mut self) {
        self.events.iter_mut().for_each(EventJournal::schedule_read);
    }

    /// The last written position that was handed to the syncing thread, to be acknowledged once it is on
    /// disk.
    pub(crate) fn offered(&self) -> Position {
        self.offered
    }

    /// The highest position of the log that is known to be committed.
    pub fn committed(&self) -> Position {
        self.frames.held_committed()
    }

    /// Restores the value of [`LoggerNode::committed`] that the previous process saved.
    pub fn set_committed(&mut self, position: Position) {
        self.frames.set_held_committed(position);
    }

    /// Whether a leader that this logger has promised to reject keeps committing, which implies that other
    /// loggers have lost their promises.
    pub fn has_rival(&self, now: Nanos) -> bool {
        self.rival.commits(now)
    }

    /// The address of another process that runs as this logger, if there is one.
    pub fn duplicate(&self) -> Option<SocketAddr> {
        self.duplicate.map(|duplicate| duplicate.address)
    }

    /// The number of frames and events known to exist but not yet received.
    pub fn lag(&self) -> u64 {
        self.frames.stream().lag() + self.events.as_ref().map_or(0, |events| events.stream().lag())
    }

    /// Takes the stream and sequence number of the last record found corrupt during retransmission, if any.
    pub fn take_damaged(&mut self) -> Option<(journal::Stream, u64)> {
        self.repair.damaged.take()
    }

    /// The number of retransmit requests that were ignored.
    pub fn rejected_requests(&self) -> u64 {
        self.repair.rejected_requests()
    }

    /// Syncs both journals and records a clean shutdown. The logger can then keep its incarnation (voting
    /// identity) even if the host reboots, because no acknowledged frame can have been lost.
    ///
    /// # Errors
    /// A sync fails.
    pub fn close(mut self) -> anyhow::Result<()> {
        let synced = self.frames.log_mut().sync_now()?;
        let events = self.events.as_mut().map(|events| events.journal_mut().sync_now()).transpose()?;
        self.save(|state| state.clean = true)?;
        tracing::info!(last = %self.frames.last(), synced, events, "stopped; everything is on the disk");
        Ok(())
    }

    fn save(&mut self, change: impl FnOnce(&mut DurableState)) -> anyhow::Result<()> {
        let before = self.state;
        change(&mut self.state);
        let DurableState { promise, incarnation, .. } = self.state;
        cluster::invariant!(
            promise == before.promise || promise.epoch > before.promise.epoch,
            "{promise:?} would break {:?} at {}",
            before.promise,
            self.frames.last()
        );
        cluster::invariant!(
            (promise, incarnation) == (before.promise, before.incarnation)
                || (self.acknowledged, self.offered) == (Position::GENESIS, Position::GENESIS),
            "the promise or incarnation changes at {} before acknowledgements are withdrawn",
            self.frames.last()
        );
        self.promise_store.save(&self.state).context("cannot store the promise")
    }

    fn receive_control(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut inbox = std::mem::take(&mut self.inbox);
        let work = self.control.poll(now, &mut |from, message| match message {
            Message::Prepare { .. }
            | Message::Leader(_)
            | Message::IncarnationIssued(_)
            | Message::Granted(_)
            | Message::Reserved(_) => {
                inbox.push((from, message));
            }
            Message::HotEngine(_) | Message::Disputes(_) | Message::MulticastsOnRequest => {
                inbox.push((from, message));
            }
            Message::Heartbeat(heartbeat) if heartbeat.role == Role::Engine => inbox.push((from, message)),
            _ => {}
        })?;
        for (from, message) in inbox.drain(..) {
            match message {
                Message::Prepare { .. } if now < self.promises_from => {}
                Message::Prepare { epoch, nonce } => self.handle_prepare(now, from, epoch, nonce)?,
                Message::Leader(leading) => self.handle_leading(now, from, &leading)?,
                Message::IncarnationIssued(issued) => self.handle_incarnation(issued)?,
                Message::Granted(grant) => self.handle_granted(grant)?,
                Message::Reserved(reserved) => self.reserved = Some(reserved),
                Message::Heartbeat(heartbeat) => self.handle_engine_heartbeat(now, from, &heartbeat),
                other => self.events.iter_mut().for_each(|events| events.handle_message(&other)),
            }
        }
        self.inbox = inbox;
        Ok(work)
    }

    fn receive_frames(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let work = self.frames.poll(now).context("the log")?;
        self.frames.log().healthy().context("the log")?;
        // This must be stored before the first frame is acknowledged, but only once the log has it. A logger whose
        // disk had no room for that frame would otherwise give up its vote at the next start.
        if !self.state.began && self.frames.log().next() > 1 {
            self.state.began = true;
            self.promise_store.save(&self.state).context("cannot store the promise")?;
        }
        Ok(work)
    }

    /// Handles a candidate's request for a promise, persisting the promise before responding. A logger that
    /// has no incarnation (voting identity) cannot vote, so it ignores the request.
    fn handle_prepare(&mut self, now: Nanos, from: NodeId, epoch: Epoch, nonce: u64) -> anyhow::Result<()> {
        let incarnation = self.state.incarnation;
        if incarnation == Incarnation(0) || self.listening != StartupListening::Done {
            return Ok(());
        }
        if epoch > self.frames.promise().epoch {
            // Engines may have executed the frames that are waiting in the socket. They would have to rebuild
            // their state if the new epoch lacked them.
            self.frames.schedule_read();
            for _ in 0..MAX_POLLS_BEFORE_PROMISE {
                if self.receive_frames(now)? == 0 {
                    break;
                }
            }
        }
        let last = match self.frames.handle_prepare(epoch, nonce) {
            PrepareOutcome::Promised(promise) => {
                self.withdraw_acks();
                self.save(|state| state.promise = promise)?;
                self.repair.reset();
                let last = self.frames.last();
                tracing::info!(%epoch, sequencer = %from, %last, "promised: frames of earlier epochs are rejected from now on");
                last
            }
            PrepareOutcome::AlreadyPromised => self.frames.last(),
            PrepareOutcome::Refused => return Ok(()),
        };
        let promised = Promise { epoch, nonce };
        cluster::invariant!(self.state.promise == promised, "{promised:?} is sent at {last}, but not stored");
        let member = Voter { node: self.settings.node, incarnation };
        self.control.send(Message::PrepareResponse(PrepareResponse { epoch, nonce, member, last }));
        Ok(())
    }

    fn handle_leading(&mut self, now: Nanos, from: NodeId, leading: &LeaderHeartbeat) -> anyhow::Result<()> {
        self.schedule_event_read();
        let listen = self.frames.handle_leading(leading);
        if self.frames.promise() != (Promise { epoch: leading.epoch, nonce: leading.nonce }) {
            self.rival.handle_heartbeat(now, leading);
        }
        let Some(listen) = listen else { return Ok(()) };
        let SessionStart { epoch, from: first, promise } = listen;
        self.withdraw_acks();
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
        Ok(())
    }

    /// Adopts and persists a new incarnation (voting identity), if the supervisors issued it to this process
    /// and it is newer than the current one.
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

    /// Gives up this logger's incarnation (voting identity) if the supervisors have granted an epoch in which
    /// a newer incarnation of the same node is the voter. That means the logger was replaced while offline:
    /// its disk was unmounted, its directory moved or its host swapped. Its votes no longer count, so it must
    /// request a new incarnation and catch up.
    ///
    /// The grant is ignored until the epoch is recorded as started. Before that, candidates still ask the
    /// previous epoch's voters, which may include this incarnation.
    fn handle_granted(&mut self, grant: Grant) -> anyhow::Result<()> {
        let voting = grant.loggers.incarnation_of(self.settings.node);
        let voting = voting.filter(|_| grant.started && !planted(Fault::KeepReplacedIncarnation));
        if voting.is_some_and(|voting| voting > self.state.incarnation) {
            self.end_incarnation(IncarnationEnd::Replaced)?;
        }
        if grant.adopted == AdoptedHistory::MayLack {
            self.fence = self.fence.max(grant.epoch);
        }
        if self.grant.as_ref().is_none_or(|known| (known.epoch, known.started) < (grant.epoch, grant.started))
        {
            self.grant = Some(grant);
        }
        Ok(())
    }

    fn handle_engine_heartbeat(&mut self, now: Nanos, engine: NodeId, heartbeat: &NodeHeartbeat) {
        self.executed = std::cmp::max_by_key(self.executed, heartbeat.position, |it| (it.epoch, it.seq));
        self.events.iter_mut().for_each(|events| events.handle_engine_heartbeat(now, engine, heartbeat));
    }

    /// Gives up the current incarnation (voting identity), so that the logger stops promising and
    /// acknowledging. The change is persisted before a new incarnation is requested.
    fn end_incarnation(&mut self, why: IncarnationEnd) -> anyhow::Result<()> {
        let incarnation = self.state.incarnation;
        if incarnation != Incarnation(0) {
            self.withdraw_acks();
            self.save(|state| state.incarnation = Incarnation(0))?;
            // Go back to listening silently for another process with this node id, because the process that
            // replaced this one may still be running.
            self.listening = StartupListening::first(self.settings.startup_listen_time);
            tracing::warn!(life = %incarnation, last = %self.frames.last(), "this logger's incarnation has ended and it requests another one: {why}");
        }
        Ok(())
    }

    /// Detects another process running with this logger's node id, and fails if this one must exit. A process
    /// still in its startup listening phase always yields. If both are active, the one with the older
    /// incarnation yields.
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
        // Before exiting, tell the other process that its node id was started twice. Send a copy of its own
        // heartbeat, but with our process token. The supervisors then see only the incarnation and log
        // position that they already know, and not those of this process.
        let farewell = NodeHeartbeat { token: self.settings.token, ready: false, ..other };
        (0..FAREWELL_HEARTBEATS).for_each(|_| self.control.send(Message::Heartbeat(farewell)));
        anyhow::bail!(
            "another process runs as this logger at {address}, so this one exits. If this host is to have that logger, stop the other one first; if both are wanted, \
             give this one a `[[node]]` with a name and an id of its own"
        )
    }

    /// Stops acknowledging the frames written so far. Call it before storing a new promise or incarnation.
    fn withdraw_acks(&mut self) {
        (self.acknowledged, self.offered) = (Position::GENESIS, Position::GENESIS);
        self.pending_ack.iter().for_each(PendingAck::withdraw);
    }

    fn ack_of(&self, position: Position) -> Ack {
        cluster::invariant!(
            self.state.promise == self.frames.promise() && position.epoch == self.state.promise.epoch,
            "{position} is acknowledged, but the stored promise is {:?}",
            self.state.promise
        );
        cluster::invariant!(
            self.state.incarnation != Incarnation(0),
            "{position} is acknowledged without an incarnation"
        );
        let LoggerSettings { cluster, node: logger, .. } = self.settings;
        Ack { cluster, logger, incarnation: self.state.incarnation, position }
    }

    /// Sends an acknowledgement when the log has advanced, and repeats it periodically in case it was lost.
    fn acknowledge(&mut self, now: Nanos) -> anyhow::Result<usize> {
        if self.state.incarnation == Incarnation(0) || self.listening != StartupListening::Done {
            return Ok(0);
        }
        if let Some(pending) = &self.pending_ack
            && let Some(written) = self.frames.acknowledgement(Durability::Written)
            && written != self.offered
        {
            self.offered = written;
            pending.offer(self.ack_of(written));
        }
        let Some(position) = self.frames.acknowledgement(self.settings.durability) else { return Ok(0) };
        if position.epoch != self.acknowledged.epoch {
            tracing::info!(epoch = %position.epoch, %position, life = %self.state.incarnation, "the epoch's start is held: acknowledging");
        }
        let is_sent = position == self.acknowledged || self.pending_ack.is_some();
        self.acknowledged = position;
        if is_sent && now < self.next_ack_at {
            return Ok(0);
        }
        self.next_ack_at = now.next_period(self.settings.ack_interval);
        self.acks.send(&self.ack_of(position).to_bytes()).context("cannot acknowledge")?;
        Ok(1)
    }

    /// Sends a heartbeat periodically, or immediately if the incarnation, promised epoch or readiness has
    /// changed.
    fn send_heartbeat(&mut self, now: Nanos) -> usize {
        if self.listening != StartupListening::Done {
            return 0;
        }
        let heartbeat = NodeHeartbeat {
            role: Role::Logger,
            token: self.settings.token,
            incarnation: self.state.incarnation,
            epoch: self.frames.promise().epoch,
            position: self.frames.last(),
            ready: self.state.incarnation != Incarnation(0) && self.frames.is_ready(),
            term: Term(0),
            digest: None,
        };
        let announced = |heartbeat: NodeHeartbeat| (heartbeat.incarnation, heartbeat.epoch, heartbeat.ready);
        if self.last_heartbeat.map(announced) == Some(announced(heartbeat)) && now < self.next_heartbeat_at {
            return 0;
        }
        self.last_heartbeat = Some(heartbeat);
        self.next_heartbeat_at = now.next_period(self.settings.heartbeat_interval);
        self.control.send_with_clock(now, heartbeat.with_acknowledged(self.acknowledged));
        1
    }

    fn status(&self) -> StatusReport {
        let frames = &self.frames;
        let mut traffic = traffic_of(&frames.stream().stats());
        traffic.unusable += self.repair.rejected_requests() + self.control.unusable();
        if let Some(events) = &self.events {
            traffic = traffic.plus(traffic_of(&events.stream().stats()));
            traffic.unusable += events.dropped_count();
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
    fn on_start(&mut self, waker: &Waker) {
        self.events.iter_mut().for_each(|events| events.set_waker(waker));
    }

    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        // After a failed sync nothing may be promised or acknowledged.
        self.frames.log().healthy().context("the log")?;
        let mut work = self.receive_control(now).context("the control group")?;
        self.check_for_duplicate(now)?;
        work += self.receive_frames(now)?;
        work += self.acknowledge(now)?;
        // The remaining work comes after the acknowledgement, because only the acknowledgement affects client
        // latency.
        let Self { frames, events, repair, .. } = self;
        if let Some(events) = events {
            let committed = frames.held_committed().seq;
            work += events
                .poll(now, committed, &|cause| frames.cause_status(cause))
                .context("the journal of events")?;
        }
        work += repair.poll(frames, events.as_ref())?;
        work += self.send_heartbeat(now);
        if self.status_publisher.is_due(now) {
            self.status_publisher.publish(now, self.status());
            // The event stream is normally read when a leader's heartbeat arrives. Read it on this timer too,
            // because a lagging engine can publish the events of committed commands while there is no leader.
            self.schedule_event_read();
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
        self.events.iter().for_each(|events| events.stream().network().descriptors(out));
        self.repair.descriptors(out);
    }
}
