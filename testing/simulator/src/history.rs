//! Checks the run against one history. It is built from what nodes claim to be committed, and executed by an
//! engine of its own. Every claim, acknowledgement, stored event and client report is checked against it at
//! once.

use crate::disk::{Disk, StoredLog};
use crate::workload::Workload;
use app::{Machine, Replica};
use cluster::Closure;
use commit::CommitChecker;
use node::Configuration;
use node::configuration::Durability;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use wire::command::{AdoptedHistory, AuditNote};
use wire::event;
use wire::operators::{ClusterRequest, OpenCluster};
use wire::{Ack, Digest, Event, Frame, Incarnation, NodeId, OPERATORS, Outbound, Position, ReasonText, Seq};

mod commit;

/// A broken guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The check that found it.
    pub check: &'static str,
    /// What was found.
    pub text: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}] {}", self.check, self.text)
    }
}

/// The result of a check.
pub type Verdict = Result<(), Violation>;

/// The violation that a check has found.
pub fn broken(check: &'static str, text: fmt::Arguments<'_>) -> Violation {
    Violation { check, text: text.to_string() }
}

/// The one history of a run, and what nodes have claimed of it.
#[derive(Debug)]
pub struct HistoryChecker<W: Workload> {
    /// What the application's checks remember.
    pub record: W::Record,
    configuration: Rc<Configuration>,
    /// No frame may be stamped later: orders and holds would expire early.
    pub(crate) latest_time: wire::Nanos,
    /// The history, as far as a node has claimed it to be committed.
    /// A shared frame is here once for each of its commands.
    frames: Vec<Rc<[u8]>>,
    positions: Vec<Position>,
    /// An engine that executes only this history.
    reference: Replica<W::Machine>,
    digests: Vec<Digest>,
    events: Vec<Box<[u8]>>,
    /// The last command of each gateway, in its present incarnation.
    gateway_progress: BTreeMap<NodeId, (Incarnation, u64)>,
    audit_notes: Vec<AuditNote>,
    /// The closure at the end of the history.
    pub(crate) closure: Option<Closure>,
    /// Whether an operator has decided to end that closure.
    may_open: bool,
    commits: CommitChecker,
    /// The last claim of each node.
    claims: Vec<Position>,
    /// How many events of each logger's journal were compared.
    compared: Vec<usize>,
    /// Whether a loss was allowed, so that earlier events may be void.
    is_after_loss: bool,
    /// The events that a diverged engine has published, each range from its first number to the one behind it. Clients may hold them,
    /// because no number is taken twice. Nothing else is excused.
    excused: Vec<(u64, u64)>,
    /// The first numbers of those ranges whose engine was hot. Only these may be in journals.
    excused_as_hot: Vec<u64>,
}

impl<W: Workload> HistoryChecker<W> {
    /// The checker of a cluster with so many nodes, before anything is committed.
    #[must_use]
    pub fn new(configuration: Rc<Configuration>, nodes: usize) -> Self {
        Self {
            reference: Replica::empty(&W::config(&configuration)).expect("the configured limits are small"),
            record: W::Record::default(),
            configuration,
            latest_time: wire::Nanos(u64::MAX),
            frames: Vec::new(),
            positions: Vec::new(),
            digests: Vec::new(),
            events: Vec::new(),
            gateway_progress: BTreeMap::new(),
            audit_notes: Vec::new(),
            closure: None,
            may_open: false,
            commits: CommitChecker::default(),
            claims: vec![Position::GENESIS; nodes],
            compared: vec![0; nodes],
            is_after_loss: false,
            excused: Vec::new(),
            excused_as_hot: Vec::new(),
        }
    }

    /// Excuses the events that a diverged engine has published: from `first` to the one before `next`.
    pub fn excuse(&mut self, first: Outbound, next: Outbound, is_hot: bool) {
        if is_hot && !self.excused_as_hot.contains(&first.0) {
            self.excused_as_hot.push(first.0);
        }
        match self.excused.last_mut().filter(|(known, _)| *known == first.0) {
            Some((_, end)) => *end = (*end).max(next.0),
            None => self.excused.push((first.0, next.0)),
        }
    }

    /// Whether a diverged engine has published an event of this number.
    pub fn is_excused(&self, number: u64) -> bool {
        self.excused.iter().any(|(first, next)| (*first..*next).contains(&number))
    }

    /// Whether a diverged engine has published this event or a later one. Until the right engines have passed its last number, gateways
    /// drop their events.
    pub fn is_excused_from(&self, number: u64) -> bool {
        self.excused.iter().any(|(_, next)| number < *next)
    }

    /// Whether this many events are all there are. A diverged engine may have published more than the history
    /// has.
    #[must_use]
    pub fn has_all(&self, events: u64) -> bool {
        let all = self.events.len() as u64;
        events == all || events > all && (all + 1..=events).all(|number| self.is_excused(number))
    }

    /// The checker after a loss that the configuration allows. Events that loggers hold by then may be void,
    /// so they are checked at the end only.
    #[must_use]
    pub fn after_loss(configuration: Rc<Configuration>, disks: &[Option<Disk>]) -> Self {
        let kept = |disk: &Option<Disk>| disk.as_ref().map_or(0, |disk| disk.events.borrow().written().len());
        let compared = disks.iter().map(kept).collect();
        Self { compared, is_after_loss: true, ..Self::new(configuration, disks.len()) }
    }

    /// Like [`HistoryChecker::after_loss`], for a loss that a logger with the whole log may still undo. The
    /// earlier acknowledgements then keep counting.
    pub(crate) fn restart_after_loss(&mut self, disks: &[Option<Disk>]) {
        let commits = std::mem::take(&mut self.commits);
        *self = Self { commits, ..Self::after_loss(Rc::clone(&self.configuration), disks) };
    }

    /// A logger has mounted an older disk. After a loss its events are checked at the end only.
    pub fn handle_remount(&mut self, node: usize, disk: &Disk) {
        if self.is_after_loss {
            self.compared[node] = disk.events.borrow().written().len();
        }
    }

    /// The last committed position.
    #[must_use]
    pub fn last(&self) -> Position {
        self.positions.last().copied().unwrap_or(Position::GENESIS)
    }

    /// How many events the history has.
    #[must_use]
    pub fn events(&self) -> usize {
        self.events.len()
    }

    /// The most events of one command.
    pub(crate) fn longest_command(&self) -> usize {
        let cause = |event: &[u8]| wire::Event::read_verified(event).ok().map(|event| event.cause());
        self.all_events().chunk_by(|one, next| cause(one) == cause(next)).map(<[_]>::len).max().unwrap_or(0)
    }

    /// The events of the history.
    pub fn all_events(&self) -> &[Box<[u8]>] {
        &self.events
    }

    /// Whether history was lost that had been committed.
    pub fn is_after_loss(&self) -> bool {
        self.is_after_loss
    }

    /// Whether an engine has published events that are not those of the history.
    pub fn has_diverged(&self) -> bool {
        !self.excused.is_empty()
    }

    /// The position of a committed frame.
    pub(crate) fn position_at(&self, seq: Seq) -> Option<Position> {
        match seq.0 {
            0 => Some(Position::GENESIS),
            number => self.positions.get(usize::try_from(number).ok()? - 1).copied(),
        }
    }

    /// Checks a node's claim that everything up to this position is committed.
    pub fn claim(&mut self, node: usize, who: &str, claim: Position, disks: &[Option<Disk>]) -> Verdict {
        if self.claims[node] == claim {
            return Ok(());
        }
        self.claims[node] = claim;
        if claim.seq > self.last().seq {
            let counted = self.commits.committed();
            if claim.seq > counted {
                let text =
                    format_args!("{who} holds {claim} for committed, a majority has acknowledged {counted}");
                return Err(broken("commit rule", text));
            }
            self.extend(who, claim, disks)?;
        }
        match self.position_at(claim.seq) {
            Some(position) if position == claim => Ok(()),
            position => {
                let position = position.unwrap_or(Position::GENESIS);
                Err(broken(
                    "one history",
                    format_args!("{who} holds {claim} for committed, the history has {position}"),
                ))
            }
        }
    }

    /// The process has ended, and its claims with it.
    pub fn forget(&mut self, node: usize) {
        self.claims[node] = Position::GENESIS;
    }

    /// Appends the frames up to the claimed position, from a logger that holds it.
    fn extend(&mut self, who: &str, claim: Position, disks: &[Option<Disk>]) -> Verdict {
        let holder =
            disks.iter().flatten().find(|disk| disk.frames.borrow().position_of(claim.seq) == Some(claim));
        let Some(holder) = holder else {
            return Err(broken(
                "durable",
                format_args!("{who} holds {claim} for committed, and it is in no logger's log"),
            ));
        };
        let frames = holder.frames.borrow().records(self.frames.len()..claim.seq.0 as usize);
        frames.iter().try_for_each(|frame| self.append(frame))
    }

    fn append(&mut self, bytes: &Rc<[u8]>) -> Verdict {
        let frame = Frame::read(bytes).map_err(|error| broken("frame", format_args!("{error}")))?;
        let (here, last) = (frame.position(), self.last());
        if !frame.follows(last) {
            return Err(broken(
                "one history",
                format_args!("{here} was committed behind {last} and does not follow it"),
            ));
        }
        let ahead = { frame.header().timestamp }.since(self.latest_time);
        if ahead.0 > 0 {
            return Err(broken(
                "early expiry",
                format_args!("{here} is stamped {} ms too late", ahead.0 / 1_000_000),
            ));
        }
        if frame.header().command_count() > 1 {
            crate::trace::count("shared frame committed");
        }
        let commands = frame.commands().map_err(|error| broken("frame", format_args!("{error}")))?;
        let mut commands = commands.after(last);
        while let Some(command) = commands.next_command() {
            self.execute(&command)?;
            self.frames.push(Rc::clone(bytes));
        }
        Ok(())
    }

    fn execute(&mut self, command: &Frame<'_>) -> Verdict {
        self.check_fifo(command)?;
        self.check_audit_note(command)?;
        self.check_closure(command)?;
        self.check_floor(command)?;
        W::execute(&mut self.reference, command)
            .map_err(|error| broken("execution", format_args!("{error}")))?;
        let Self { reference, events, record, closure, .. } = self;
        for bytes in reference.events_mut() {
            event::set_publisher(bytes, event::PublishingEngine::default());
            let event = Event::read(bytes).map_err(|error| broken("event", format_args!("{error}")))?;
            let header = event.header();
            W::record_event(record, &event)?;
            if closure.is_some() && { command.header().source } != OPERATORS && W::trades_or_pays(&event) {
                return Err(broken(
                    "closed",
                    format_args!("{} trades or pays in a closed cluster", command.position()),
                ));
            }
            if { header.outbound }.0 != events.len() as u64 + 1 {
                return Err(broken(
                    "outbound",
                    format_args!("event {} is number {}", { header.outbound }, events.len() + 1),
                ));
            }
            events.push(bytes.to_vec().into_boxed_slice());
        }
        self.digests.push(self.reference.digest());
        self.positions.push(command.position());
        Ok(())
    }

    /// The state after the committed history.
    #[must_use]
    pub fn machine(&self) -> &W::Machine {
        self.reference.machine()
    }

    /// The reasons of all operators' commands in the history, in order, without the supervisors' audit notes.
    #[must_use]
    pub fn operator_commands(&self) -> Vec<ReasonText> {
        let frames = self.frames.iter().filter_map(|bytes| Frame::read(bytes).ok());
        let orders = frames.filter(|frame| { frame.header().source } == OPERATORS);
        let orders = orders.filter(|frame| frame.header().kind != wire::ClusterCommandKind::AuditNote as u8);
        orders
            .filter_map(|frame| {
                Some(
                    self.configuration
                        .schema()
                        .summarize(frame.header().kind, frame.parts().0)
                        .ok()?
                        .act?
                        .why,
                )
            })
            .collect()
    }

    /// Whether the history ends under rules that serve no clients.
    pub(crate) fn is_below_floor(&self) -> bool {
        let stream = self.reference.stream_state();
        stream.has_rules() && !stream.cluster_rules().serves_clients()
    }

    /// Below the floor, the time stands still, no client logs on, and the agenda issues nothing.
    fn check_floor(&self, frame: &Frame<'_>) -> Verdict {
        use wire::ClusterCommandKind::{EpochStart, GatewayOpen};
        let (header, before) = (frame.header(), self.reference.stream_state().timestamp());
        if !self.is_below_floor() {
            return Ok(());
        }
        if header.kind == EpochStart as u8 {
            crate::trace::count("epoch begun below the floor");
        }
        // Every kind above `GatewayOpen` is either a client's or administrative.
        let is_served = header.kind > GatewayOpen as u8 && { header.source } != OPERATORS;
        // Nodes recognise the opening of a closed cluster by a timestamp that is one nanosecond later.
        let step = wire::Nanos(frame.attachments().value::<OpenCluster>().is_some().into());
        if is_served || { header.timestamp } > before.saturating_add(step) {
            return Err(broken(
                "floor",
                format_args!("{} acts under rules below the floor", frame.position()),
            ));
        }
        Ok(())
    }

    /// An accepted loss closes the cluster, nothing else does, and only an operator ends the closure.
    fn check_closure(&mut self, frame: &Frame<'_>) -> Verdict {
        let here = frame.position();
        let is_loss = matches!(frame.cluster_command(), Ok(wire::ClusterCommand::EpochStart(start)) if start.adopted == AdoptedHistory::MayLack);
        if is_loss != Closure::begun_by(frame).is_some() {
            return Err(broken(
                "closed",
                format_args!("{here} accepts a loss or closes the cluster, but not both"),
            ));
        }
        if self.closure.is_some() && frame.header().kind == wire::ClusterCommandKind::EpochStart as u8 {
            crate::trace::count("epoch begun in a closed cluster");
        }
        let opening = frame.attachments().value::<OpenCluster>().map(|opening| opening.closed_in);
        self.may_open = !is_loss
            && (self.may_open || opening.is_some() && opening == self.closure.map(|closure| closure.epoch));
        let after = Closure::after_frame(self.closure, frame);
        if std::mem::replace(&mut self.closure, after).is_some() && after.is_none() {
            crate::trace::count("cluster opened");
            if !self.may_open {
                return Err(broken(
                    "closed",
                    format_args!("the time advances at {here}, before the opening"),
                ));
            }
        }
        Ok(())
    }

    /// Every supervisor submits the note of an instruction, but the log must hold it only once.
    fn check_audit_note(&mut self, frame: &Frame<'_>) -> Verdict {
        let Ok(wire::ClusterCommand::AuditNote(note)) = frame.cluster_command() else {
            return Ok(());
        };
        let identity = |note: &AuditNote| (note.request, note.subject, note.act);
        let is_repeated = self.audit_notes.iter().any(|known| identity(known) == identity(note));
        // Two quarantines look alike if their commands had the same sequence number in different epochs.
        if is_repeated && note.request != ClusterRequest::Quarantine {
            return Err(broken("audit note", format_args!("{} repeats {note:?}", frame.position())));
        }
        crate::trace::count("audit note logged");
        self.audit_notes.push(*note);
        Ok(())
    }

    /// Each gateway's commands are numbered in order and without gaps, and no earlier incarnation follows a
    /// later one.
    fn check_fifo(&mut self, frame: &Frame<'_>) -> Verdict {
        let header = frame.header();
        let (gateway, incarnation, number) =
            ({ header.source }, { header.incarnation }, { header.source_seq }.0);
        if number == 0 {
            return Ok(());
        }
        W::record_command(&mut self.record, frame);
        let progress = self.gateway_progress.entry(gateway).or_default();
        let next = if incarnation > progress.0 { 1 } else { progress.1 + 1 };
        if incarnation < progress.0 || number != next {
            let text = format_args!(
                "frame {} is gateway {gateway}'s command {number} of incarnation {incarnation}, expected was {next} of incarnation {}",
                frame.position(),
                progress.0
            );
            return Err(broken("fifo", text));
        }
        *progress = (incarnation, number);
        Ok(())
    }

    /// Checks the digest of an engine that has executed everything up to this position.
    pub fn check_digest(&self, who: &str, at: Position, digest: Digest) -> Verdict {
        if at.seq.0 == 0 || self.position_at(at.seq) != Some(at) {
            return Ok(()); // not committed, or not yet
        }
        let own = self.digests[at.seq.0 as usize - 1]; // a known position has a digest
        if own == digest {
            return Ok(());
        }
        let text = format_args!("{who} has {:016x} at {at}, the history gives {:016x}", digest.0, own.0);
        Err(broken("digest", text))
    }

    /// Checks a state that an engine was restored to. It must equal the history's, byte for byte.
    pub fn check_restored(&self, who: &str, replica: &Replica<W::Machine>) -> Verdict {
        let (at, digest) = (replica.position(), replica.digest());
        if self.position_at(at.seq) != Some(at) {
            return Err(broken("snapshot", format_args!("{who} begins at {at}, which is not committed")));
        }
        self.check_digest(who, at, digest)?;
        let replayed = if at == self.last() { None } else { Some(self.replay(at)?) };
        let own = replayed.as_ref().unwrap_or(&self.reference);
        let state = |of: &Replica<W::Machine>| {
            let mut bytes = Vec::new();
            of.machine().snapshot(&mut bytes).map(|()| bytes)
        };
        let stream_state = |of: &Replica<W::Machine>| {
            let mut bytes = Vec::new();
            of.stream_state().write(&mut bytes);
            bytes
        };
        let same = match (state(own), state(replica)) {
            (Ok(own), Ok(other)) => own == other,
            _ => false,
        };
        if same && stream_state(own) == stream_state(replica) && own.outbound() == replica.outbound() {
            return Ok(());
        }
        Err(broken("snapshot", format_args!("{who} holds another state at {at} than the history gives")))
    }

    /// Executes the history once more, up to this position.
    fn replay(&self, upto: Position) -> Result<Replica<W::Machine>, Violation> {
        let mut replica =
            Replica::empty(&W::config(&self.configuration)).expect("the configured limits are small");
        for copies in self.frames[..upto.seq.0 as usize].chunk_by(Rc::ptr_eq) {
            let commands = Frame::read(&copies[0]).and_then(|frame| frame.commands());
            let commands = commands.map_err(|error| broken("frame", format_args!("{error}")))?;
            let mut commands = commands.after(replica.position());
            while let Some(command) = commands.next_command().filter(|it| it.position().seq <= upto.seq) {
                W::execute(&mut replica, &command)
                    .map_err(|error| broken("execution", format_args!("{error}")))?;
            }
        }
        Ok(replica)
    }

    /// Checks an acknowledgement: the logger holds the position, as durably as configured, and has promised
    /// no later epoch.
    pub fn check_ack(&mut self, who: &str, ack: &Ack, disk: &Disk) -> Verdict {
        let stored = disk.frames.borrow();
        let position = ack.position;
        if stored.position_of(position.seq) != Some(position) {
            return Err(broken(
                "acknowledgement",
                format_args!("{who} acknowledges {position} and does not hold it"),
            ));
        }
        if self.configuration.log.durability == Durability::Synced
            && (stored.synced() as u64) < position.seq.0
        {
            return Err(broken(
                "acknowledgement",
                format_args!("{who} acknowledges {position}, synced is {}", stored.synced()),
            ));
        }
        let kept = disk.durable_state();
        if kept.promise.epoch > position.epoch {
            let promised = kept.promise.epoch;
            return Err(broken(
                "promise",
                format_args!("{who} acknowledges {position} though it has promised epoch {promised}"),
            ));
        }
        if kept.incarnation != ack.incarnation {
            return Err(broken(
                "incarnation",
                format_args!(
                    "{who} acknowledges in incarnation {}, its own is {}",
                    ack.incarnation, kept.incarnation
                ),
            ));
        }
        self.commits.handle_ack(ack, &stored);
        Ok(())
    }

    /// Checks a logger's journal of events against the history.
    pub fn check_journal(&mut self, node: usize, who: &str, stored: &StoredLog) -> Verdict {
        let kept = stored.written();
        let from = self.compared[node].min(kept.len());
        for (at, bytes) in kept.iter().enumerate().skip(from) {
            let same = self.events.get(at).map(|own| event::content(own) == event::content(bytes));
            let mut of_hot = self.excused.iter().filter(|(first, _)| self.excused_as_hot.contains(first));
            if same != Some(true) && !of_hot.any(|(first, next)| (*first..*next).contains(&(at as u64 + 1))) {
                let why = if same.is_none() { "was not committed" } else { "is not what the history causes" };
                return Err(broken(
                    "event journal",
                    format_args!("{who} keeps event {}, which {why}", at + 1),
                ));
            }
        }
        self.compared[node] = kept.len();
        Ok(())
    }

    /// Checks a logger once the cluster has converged: its log is the history, and its journal has every
    /// event.
    pub fn check_final_logs(&mut self, node: usize, who: &str, disk: &Disk) -> Verdict {
        let frames = disk.frames.borrow();
        if frames.written().len() < self.frames.len() {
            return Err(broken(
                "converged",
                format_args!("{who} ends at {}, the history at {}", frames.last(), self.last()),
            ));
        }
        for (own, other) in self.frames.iter().zip(frames.written()) {
            if own != other {
                let position = Frame::read(other).map(|frame| frame.position());
                return Err(broken(
                    "one history",
                    format_args!("{who}'s log has {position:?}, which is not the history"),
                ));
            }
        }
        self.compared[node] = 0;
        self.check_journal(node, who, &disk.events.borrow())
    }
}
