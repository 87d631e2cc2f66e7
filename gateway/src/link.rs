//! Connects the gateway's core with the cluster: leader, commits, events and the gateway's commands.

mod waking;

use crate::backpressure::Backpressure;
use crate::commit::{CommitGate, Release};
use crate::halt::TradingHalt;
use crate::latency::{LatencyHistograms, LatencyTracker};
use crate::quorum::LoggerQuorum;
use crate::settings::GatewaySettings;
use anyhow::Context;
use archive::{
    Action, CatchUp, FetchedReports, MAX_ACTIONS_PER_CYCLE, Progress, ReportRange, ReportSource,
    SnapshotMetadata,
};
use bus::{Delivery, Publication, Socket, StreamKind, Subscription, Transport};
use cluster::planted::{Fault, planted};
use cluster::status::{Detail, Overload, Traffic};
use cluster::{CommittedStream, GatewayInstance, HotEngine, LeaderHeartbeat, Message, NodeHeartbeat, Role};
use frontend::CommandId;
use frontend::Superseded;
use node::status::{StatusReport, traffic_of};
use node::{ControlGroup, StatusPublisher};
use std::collections::VecDeque;
use wire::{
    Ack, Epoch, Event, Frame, FrameError, Incarnation, Nanos, NodeId, Outbound, Position, Rules, Seq, Term,
};

/// The interval in which fetched reports are polled.
const REPORT_POLL_INTERVAL: Nanos = Nanos::from_micros(500);
/// The highest number of batches of acknowledgements in one cycle.
const MAX_ACK_BATCHES_PER_CYCLE: usize = 4;

/// The context of an error in fetched history.
const INVALID_HISTORY: &str = "the loggers' logs hold invalid frames";

/// The gateway's sockets and streams, except those of its clients.
#[derive(Debug)]
pub struct GatewayPorts<T: Transport> {
    /// The control group.
    pub control: ControlGroup<T::Socket>,
    /// The loggers' acknowledgements.
    pub acks: T::Socket,
    /// The sequenced stream.
    pub sequenced: T::Subscription,
    /// The events stream.
    pub events: T::Subscription,
    /// Decides from where committed frames are taken.
    pub catch_up: CatchUp,
    /// Fetches missed reports of clients from the loggers.
    pub missed_reports: Box<dyn ReportSource>,
    /// The gateway's commands.
    pub commands: T::Publication,
    /// Publishes the gateway's status.
    pub status_publisher: StatusPublisher<T::Socket>,
}

/// Called with each committed command of this gateway.
pub(crate) type Tell<'t> = &'t mut dyn FnMut(CommandId);

/// The result of a restored snapshot.
pub(crate) struct Restored {
    /// The snapshot.
    pub(crate) snapshot: Box<SnapshotMetadata>,
    /// Whether the gateway was away for so long that no log has its next frame. It then begins again like a
    /// new process, since the reports that were sent to its clients' sessions since are unknown.
    pub(crate) is_restart: bool,
}

/// The content of the last heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SentHeartbeat {
    incarnation: Incarnation,
    ready: bool,
    at: Nanos,
}

/// The connection between a gateway and the cluster.
#[derive(Debug)]
pub(crate) struct GatewayLink<T: Transport> {
    settings: GatewaySettings,
    ports: GatewayPorts<T>,
    /// The received frames, with the gateway's own commands among them.
    following: CommittedStream<Option<CommandId>>,
    commit_gate: CommitGate,
    /// The last heartbeat of the followed leader.
    leader: Option<LeaderHeartbeat>,
    /// The engine that is asked for missing events.
    hot: Option<HotEngine>,
    /// The epoch whose events are subscribed to.
    event_epoch: Epoch,
    /// The incarnation of this process; `None` until the supervisors have issued one.
    incarnation: Option<Incarnation>,
    last_heartbeat: Option<SentHeartbeat>,
    /// The latest epoch whose sequencer is not configured.
    unconfigured_epoch: Epoch,
    halt: TradingHalt,
    /// Whether an operator has drained this gateway.
    drained: bool,
    /// The highest known number of node moves. Messages with a lower one are old.
    known_moves: u64,
    /// The number of pending requests for reports, and when they are polled next.
    pending_reports: usize,
    report_poll_at: Nanos,
    backpressure: Backpressure,
    quorum: LoggerQuorum,
    /// Whether a majority of the loggers was silent at the last check.
    lacks_quorum: bool,
    /// Committed commands of this incarnation without an answer: frame number and command number.
    unanswered: VecDeque<(Seq, u64)>,
    /// The last answered command.
    answered: u64,
    /// Whether an event waits for the commit of its cause.
    is_event_waiting: bool,
    latency: LatencyTracker,
}

impl<T: Transport> GatewayLink<T> {
    pub(crate) fn new(
        settings: GatewaySettings,
        ports: GatewayPorts<T>,
        in_flight: u64,
        timed: std::ops::RangeInclusive<u8>,
    ) -> Self {
        Self {
            latency: LatencyTracker::new(in_flight, timed, LatencyHistograms::default()),
            following: CommittedStream::new(Position::GENESIS, settings.remembered),
            commit_gate: CommitGate::new(settings.commit_gate),
            halt: TradingHalt::new(settings.divergence),
            drained: false,
            known_moves: 0,
            backpressure: Backpressure::new(settings.backpressure),
            // Longer than a leader may be silent: a logger can be held up by its disk.
            quorum: LoggerQuorum::new(Nanos(4 * settings.backpressure.leader_timeout.0)),
            lacks_quorum: false,
            unanswered: VecDeque::new(),
            answered: 0,
            is_event_waiting: false,
            settings,
            ports,
            leader: None,
            hot: None,
            event_epoch: Epoch(0),
            incarnation: None,
            last_heartbeat: None,
            unconfigured_epoch: Epoch(0),
            pending_reports: 0,
            report_poll_at: Nanos(0),
        }
    }

    /// Sets the histograms of order latencies.
    pub(crate) fn set_histograms(&mut self, histograms: LatencyHistograms) {
        self.latency.set_histograms(histograms);
    }

    /// Marks the beginning of a cycle: the messages of the last one were sent.
    pub(crate) fn begin_cycle(&mut self, now: Nanos) {
        self.latency.begin_cycle(now);
    }

    /// Receives control messages, and shows each. Returns the incarnation of this process when it is issued.
    pub(crate) fn receive_control(
        &mut self,
        now: Nanos,
        show: &mut dyn FnMut(NodeId, &Message),
    ) -> anyhow::Result<(usize, Option<Incarnation>)> {
        let mut heard = Vec::new();
        let work = self
            .ports
            .control
            .poll(now, &mut |from, message| heard.push((from, message)))
            .context("cannot receive from the control group")?;
        let mut begun = None;
        for (from, message) in heard {
            show(from, &message);
            match message {
                Message::Leader(leading) => self.handle_leading(now, from, &leading),
                Message::IncarnationIssued(issued)
                    if (issued.node, issued.token) == (self.settings.node, self.settings.token)
                        && self.incarnation.is_none() =>
                {
                    self.incarnation = Some(issued.incarnation);
                    begun = self.incarnation;
                }
                Message::Disputes(disputes) => self.halt.handle_disputed(disputes),
                Message::Drained { moves, nodes } if moves > self.known_moves => {
                    (self.known_moves, self.drained) = (moves, nodes.contains(&self.settings.node));
                }
                Message::HotEngine(hot) => self.handle_hot(hot),
                Message::Heartbeat(present) if present.role == Role::Logger => {
                    self.quorum.handle_heartbeat(now, from);
                }
                Message::Heartbeat(present) if present.role == Role::Engine => {
                    let committed = self.following.committed().seq;
                    self.backpressure.handle_engine_heartbeat(now, from, &present, committed);
                }
                _ => {}
            }
        }
        self.follow_events();
        Ok((work, begun))
    }

    /// Requests missing events from the hot engine and the journals only. Any other engine may be wrong, and answers even when it has
    /// stopped publishing for that reason.
    fn handle_hot(&mut self, hot: HotEngine) {
        self.backpressure.handle_hot(hot);
        if self.hot.is_none_or(|known| hot.rank() > known.rank())
            && let Some(engine) = self.settings.engines.get(&hot.engine)
        {
            self.hot = Some(hot);
            let sources = [engine].into_iter().chain(&self.settings.event_loggers);
            self.ports.events.set_repair_sources(sources.copied().collect());
        }
    }

    /// Handles a leader's heartbeat. In a later epoch, uncommitted frames are void.
    fn handle_leading(&mut self, now: Nanos, from: NodeId, leading: &LeaderHeartbeat) {
        self.schedule_reads();
        let &LeaderHeartbeat { epoch, parent, committed, .. } = leading;
        let Some(leader) = self.settings.sequencers.get(&from) else {
            if epoch > self.unconfigured_epoch {
                self.unconfigured_epoch = epoch;
                tracing::error!(%epoch, node = %from, "a node that is not a sequencer in this gateway's configuration claims to lead; it is not followed. Give all nodes the same configuration");
            }
            return;
        };
        let held = self.following.uncommitted();
        let news = self.following.handle_epoch(epoch, parent);
        if self.following.epoch() == epoch {
            self.leader = Some(*leading);
            self.backpressure.handle_leader_heartbeat(now, leading);
        }
        let void = held - self.following.uncommitted();
        self.following.handle_leader_commit(epoch, committed);
        if let Some(first) = news {
            self.latency.handle_new_epoch();
            // If the supervisors began with an empty control log, terms begin at 1 again.
            self.hot = None;
            tracing::info!(%epoch, sequencer = %from, from = %first, void, "following a sequencer");
            let GatewayPorts { sequenced, commands, .. } = &mut self.ports;
            sequenced.set_repair_sources(
                [leader.repair].into_iter().chain(self.settings.loggers.iter().copied()).collect(),
            );
            commands.set_destination(leader.commands);
            if self.incarnation.is_some() {
                // The publication announces its last number at once, so that the sequencer requests missing
                // commands.
                commands.set_muted(false);
            }
            let progress = self.progress(leading);
            self.ports.catch_up.follow(now, &progress);
        }
    }

    fn progress(&self, leading: &LeaderHeartbeat) -> Progress<'static> {
        Progress::behind(self.following.last(), leading.committed, self.ports.sequenced.missing_since())
    }

    /// Takes committed frames from the stream, the loggers' logs or a snapshot, as [`CatchUp`] decides.
    /// `tell` is called with each fetched command of this gateway.
    pub(crate) fn catch_up(
        &mut self,
        now: Nanos,
        tell: &mut dyn FnMut(CommandId) -> Result<(), Superseded>,
    ) -> anyhow::Result<(usize, Option<Restored>)> {
        let Some(leading) = self.leader else { return Ok((0, None)) };
        let mut work = 0;
        while work < MAX_ACTIONS_PER_CYCLE {
            let progress = self.progress(&leading);
            let Self { ports, following, settings, .. } = self;
            let Some(action) = ports.catch_up.poll(now, &progress) else { break };
            match action {
                Action::Subscribe => {
                    let session = settings.names.of(StreamKind::Sequenced, leading.epoch);
                    ports.sequenced.begin_session(session, following.last().seq.next().0);
                    ports.sequenced.expect_below(now, leading.last.seq.next().0);
                }
                Action::Unsubscribe => {
                    ports.sequenced.begin_session(settings.names.of(StreamKind::Sequenced, Epoch(0)), 1);
                }
                Action::Restore(snapshot) => {
                    let restored = self.restore(snapshot, &leading).context(INVALID_HISTORY)?;
                    return Ok((work + 1, Some(restored)));
                }
                // The next frames are taken after the commit of these.
                Action::Apply(_) if following.uncommitted() >= settings.remembered => break,
                Action::Apply(bytes) => {
                    let frame = Frame::read(bytes).context(INVALID_HISTORY)?;
                    following
                        .handle_frame(&frame, numbered(&frame, settings.node))
                        .context(INVALID_HISTORY)?;
                    ports.catch_up.handle_applied(now);
                }
            }
            work += 1;
        }
        while let Some(commands) = poll_committed(&mut self.following) {
            for (seq, own) in commands {
                if Some(own.incarnation) == self.incarnation {
                    self.unanswered.push_back((seq, own.number));
                }
                tell(own)?;
            }
        }
        Ok((work, None))
    }

    /// Restores a snapshot.
    fn restore(
        &mut self,
        snapshot: Box<SnapshotMetadata>,
        leading: &LeaderHeartbeat,
    ) -> anyhow::Result<Restored> {
        let (info, stream) = (snapshot.info(), cluster::StreamState::read(snapshot.ledger())?);
        let is_restart = self.following.last() != Position::GENESIS;
        if is_restart {
            tracing::warn!(last = %self.following.last(), snapshot = %info.position, "this gateway was disconnected for too long: its clients are logged out, and it restarts from a snapshot");
            self.restart();
        }
        self.following =
            CommittedStream::resume(info.position, self.settings.remembered, stream.epoch_info().cloned());
        self.following.handle_epoch(leading.epoch, leading.parent);
        self.following.handle_leader_commit(leading.epoch, leading.committed);
        self.commit_gate.skip_to(Outbound(info.outbound.0.saturating_sub(1)));
        self.begin_events();
        Ok(Restored { snapshot, is_restart })
    }

    /// Begins again like a new process. It gets a new incarnation, and the cluster closes the sessions of
    /// the former one.
    fn restart(&mut self) {
        self.settings.token = self.settings.token.wrapping_add(1);
        (self.incarnation, self.last_heartbeat, self.answered) = (None, None, 0);
        self.unanswered.clear();
        self.latency.handle_restart();
        self.ports.commands.set_muted(true);
    }

    /// Begins to publish the commands of an incarnation.
    pub(crate) fn begin_commands(&mut self, incarnation: Incarnation) {
        let lane = GatewayInstance { gateway: self.settings.node, incarnation };
        self.ports.commands.begin_session(self.settings.names.of_gateway(lane), 1);
        self.ports.commands.set_muted(false);
    }

    pub(crate) fn receive_acks(&mut self) -> anyhow::Result<usize> {
        let Self { following, ports, settings, .. } = self;
        let mut work = 0;
        for _ in 0..MAX_ACK_BATCHES_PER_CYCLE {
            let received = ports
                .acks
                .recv(&mut |_, bytes| {
                    if let Ok(ack) = Ack::read(bytes)
                        && ack.cluster == settings.cluster
                    {
                        following.handle_ack(&ack);
                    }
                })
                .context("cannot receive acknowledgements")?;
            work += received;
            if received == 0 {
                break;
            }
        }
        Ok(work)
    }

    /// Receives the sequenced stream, and calls `tell` with each committed command of this gateway.
    pub(crate) fn receive_sequenced(&mut self, now: Nanos, tell: Tell<'_>) -> anyhow::Result<usize> {
        let Self { following, ports, settings, unanswered, incarnation, latency, .. } = self;
        let mut trouble = None;
        let work = ports
            .sequenced
            .poll_batches(now, &mut |batch| {
                if trouble.is_some() {
                    return 0;
                }
                // The sequencer limits uncommitted frames. More than that are older frames before the epoch's
                // first one, which its leader reports as committed.
                let (room, mut taken) = (settings.remembered.saturating_sub(following.uncommitted()), 0);
                let readable = batch
                    .sequenced()
                    .take(room)
                    .map_while(|frame| frame.map_err(|error| trouble = Some(error.into())).ok());
                let frames = readable.inspect(|frame| {
                    taken += 1;
                    let Some(own) = numbered(frame, settings.node) else { return };
                    if Some(own.incarnation) == *incarnation {
                        latency.handle_sequenced(own.number, frame.header());
                    }
                    if planted(Fault::ReleaseWhenSequenced) {
                        tell(own);
                    }
                });
                if let Err(mismatch) = following.handle_frames(frames, |frame| numbered(frame, settings.node))
                {
                    trouble = Some(anyhow::Error::from(mismatch));
                }
                taken
            })
            .context("cannot receive the sequenced stream")?;
        if let Some(error) = trouble {
            return Err(error.context("the sequenced stream holds an invalid frame"));
        }
        if let Some(ack) = ports.sequenced.take_ack().filter(|ack| ack.cluster == settings.cluster) {
            following.handle_ack(&ack);
        }
        while let Some(commands) = poll_committed(following) {
            for (seq, own) in commands {
                if Some(own.incarnation) == *incarnation {
                    latency.handle_committed(now, own.number);
                    unanswered.push_back((seq, own.number));
                }
                tell(own);
            }
        }
        Ok(work)
    }

    /// Receives events, and calls `tell` with each committed one.
    pub(crate) fn receive_events(
        &mut self,
        now: Nanos,
        mut tell: impl FnMut(&Event<'_>) -> Result<(), FrameError>,
    ) -> anyhow::Result<usize> {
        let Self { following, ports, commit_gate, latency, .. } = self;
        let (mut unreadable, mut void, mut delivered, mut is_waiting) = (None, false, None, false);
        let mut deliver = |_: u64, bytes: &[u8]| {
            let event = match Event::read_verified(bytes) {
                Ok(event) => event,
                Err(error) => {
                    unreadable = Some(error);
                    return Delivery::Refused;
                }
            };
            let release = commit_gate.check(&event, following);
            if release != Release::Void {
                latency.handle_event(now, event.cause().seq, release == Release::Deliver);
            }
            match release {
                Release::Deliver => {}
                Release::Wait => {
                    is_waiting = true;
                    return Delivery::Refused;
                }
                Release::Void => {
                    void = true;
                    return Delivery::Refused;
                }
            }
            delivered = Some((event.header().speaker, event.cause().seq));
            match tell(&event) {
                Ok(()) => Delivery::Accepted,
                Err(error) => {
                    unreadable = Some(error);
                    Delivery::Refused
                }
            }
        };
        let work = ports
            .events
            .poll_batches(now, &mut |batch| batch.take_each(&mut deliver))
            .context("cannot receive events")?;
        self.set_awaiting(is_waiting);
        let Self { following, backpressure, .. } = self;
        if let Some((engine, cause)) = delivered {
            backpressure.handle_event(now, engine, cause, following.committed().seq);
            while let Some(&(_, number)) = self.unanswered.front().filter(|(position, _)| *position <= cause)
            {
                self.answered = number;
                self.unanswered.pop_front();
            }
        }
        if let Some(error) = unreadable {
            return Err(error).context("the events stream holds an unreadable event");
        }
        if void {
            // The subscription holds the void event, and would not accept the right one of that number.
            self.begin_events();
        }
        Ok(work)
    }

    /// Requests missed reports of a client.
    pub(crate) fn request_reports(&mut self, reports: ReportRange, upto: Outbound) {
        self.pending_reports += 1;
        self.ports.missed_reports.request(reports, upto);
    }

    /// Calls `tell` with fetched reports.
    pub(crate) fn receive_reports(
        &mut self,
        now: Nanos,
        tell: &mut dyn FnMut(&FetchedReports) -> Result<(), FrameError>,
    ) -> anyhow::Result<usize> {
        if self.pending_reports == 0 {
            return Ok(0);
        }
        self.report_poll_at = now.saturating_add(REPORT_POLL_INTERVAL);
        let mut found = 0;
        while let Some(recalled) = self.ports.missed_reports.poll() {
            tell(&recalled).context("a logger's journal of events holds an unreadable event")?;
            found += 1;
        }
        self.pending_reports = self.pending_reports.saturating_sub(found);
        Ok(found)
    }

    /// Subscribes to the events of a new epoch, behind the last delivered one.
    fn follow_events(&mut self) {
        let stale = self.event_epoch < self.following.epoch();
        // The planted fault: a waiting event of the old history is delivered when the new one reaches its
        // number.
        let by_number = planted(Fault::JudgeEventByNumber) && !self.following.commit_tracker().is_open();
        // An empty gateway learns its first event only from the snapshot.
        let is_empty = self.ports.catch_up.is_fetching() && self.following.last() == Position::GENESIS;
        if stale && !by_number && !is_empty {
            self.event_epoch = self.following.epoch();
            self.begin_events();
        }
    }

    fn begin_events(&mut self) {
        let session = self.settings.names.of(StreamKind::Events, self.event_epoch);
        self.ports.events.begin_session(session, self.commit_gate.released().next().0);
    }

    /// Numbers and stores a command. It is sent by the next [`GatewayLink::send_commands`].
    pub(crate) fn publish(&mut self, frame: &[u8]) {
        let number = self.ports.commands.publish(frame);
        if let Some(header) = wire::frame::header_of(frame) {
            self.latency.handle_sent(number, header);
        }
    }

    /// Releases committed commands, which are not requested again.
    pub(crate) fn release_commands(&mut self, committed: u64) {
        self.ports.commands.release_below(committed + 1);
    }

    /// Sets the active rules of the cluster.
    pub(crate) fn set_rules(&mut self, rules: Rules) {
        self.ports.commands.set_rules(rules);
    }

    pub(crate) fn send_commands(&mut self, now: Nanos) -> anyhow::Result<usize> {
        self.ports.commands.do_work(now).context("cannot send commands")
    }

    /// Sends a heartbeat at an interval, and at once after a change.
    pub(crate) fn send_heartbeat(&mut self, now: Nanos, incarnation: Incarnation, ready: bool) -> usize {
        let is_due = |last: SentHeartbeat| now >= last.at.next_period(self.settings.present);
        let has_changed = |last: SentHeartbeat| (last.incarnation, last.ready) != (incarnation, ready);
        if self.last_heartbeat.is_some_and(|last| !is_due(last) && !has_changed(last)) {
            return 0;
        }
        self.last_heartbeat = Some(SentHeartbeat { incarnation, ready, at: now });
        self.ports.control.send(Message::Heartbeat(NodeHeartbeat {
            role: Role::Gateway,
            token: self.settings.token,
            incarnation,
            epoch: self.following.epoch(),
            position: self.following.committed(),
            ready,
            term: Term(0),
            digest: None,
        }));
        1
    }

    /// Publishes the status at an interval. `detail` is only called then.
    pub(crate) fn publish_status(&mut self, now: Nanos, detail: impl FnOnce(&Self) -> Detail) -> usize {
        if !self.ports.status_publisher.is_due(now) {
            return 0;
        }
        let account = StatusReport {
            epoch: self.following.epoch(),
            position: self.following.last(),
            lag: self.ports.sequenced.lag() + self.ports.events.lag(),
            traffic: self.traffic(),
            detail: detail(self),
        };
        self.ports.status_publisher.publish(now, account);
        1
    }

    fn traffic(&self) -> Traffic {
        traffic_of(&self.ports.sequenced.stats()).plus(traffic_of(&self.ports.events.stats()))
    }

    /// The last known committed position.
    pub(crate) fn committed(&self) -> Position {
        self.following.committed()
    }

    pub(crate) fn following(&self) -> &CommittedStream<Option<CommandId>> {
        &self.following
    }

    /// Why the cluster accepts no new orders; `None` if it does.
    pub(crate) fn overload(&mut self, now: Nanos) -> Option<Overload> {
        let committed = self.following.committed().seq;
        self.lacks_quorum = self.quorum.is_lost(now, self.following.commit_tracker().electorate(), committed);
        self.backpressure.overload(now, committed).or(self.lacks_quorum.then_some(Overload::Loggers))
    }

    /// Whether a majority of the loggers was silent at the last call of [`GatewayLink::overload`].
    pub(crate) fn lacks_quorum(&self) -> bool {
        self.lacks_quorum
    }

    /// The last answered command of this incarnation.
    pub(crate) fn answered(&self) -> u64 {
        self.answered
    }

    /// Whether new orders are refused because engines differ.
    pub(crate) fn is_halted(&self) -> bool {
        self.halt.is_active()
    }

    /// Whether an operator has drained this gateway.
    pub(crate) fn is_drained(&self) -> bool {
        self.drained
    }

    pub(crate) fn commit_gate(&self) -> &CommitGate {
        &self.commit_gate
    }
}

/// The gateway's own commands among the next frames that are committed together, each with the number of its frame.
fn poll_committed(
    following: &mut CommittedStream<Option<CommandId>>,
) -> Option<impl Iterator<Item = (Seq, CommandId)> + use<>> {
    let before = following.committed().seq;
    let (last, own) = following.poll_committed()?;
    // They have consecutive numbers, and the item is that of the last one.
    Some(own.into_iter().flat_map(move |own| {
        let earlier = move |back| (Seq(last.seq.0 - back), CommandId { number: own.number - back, ..own });
        (0..last.seq.0 - before.0).rev().map(earlier)
    }))
}

/// The number of a frame's command, if it belongs to this gateway.
fn numbered(frame: &Frame<'_>, gateway: NodeId) -> Option<CommandId> {
    let header = frame.header();
    let own = { header.source } == gateway;
    own.then_some(CommandId { incarnation: header.incarnation, number: { header.source_seq }.0 })
}
