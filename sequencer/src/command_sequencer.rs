//! Puts the commands of all gateways into one order: each command once, and those of a gateway instance in the order in
//! which it sent them.

use crate::stamp::Stamper;
use app::OwnCommand;
use bus::gap::{Delivery, GapConfig, GapRepair, GapRequest};
use bus::mold::{Packet, PacketKind};
use cluster::planted::{Fault, planted};
use cluster::{GatewayInstance, GatewayProgress, OperatorCommand, Schema, StreamState};
use std::collections::BTreeMap;
use std::fmt;
use wire::{CommandBody, CommandKind, Frame, FrameError, Incarnation, Nanos, NodeId, Position, prelude};

/// The number of an instance's first command, which must be its `GatewayOpen`.
const FIRST_NUMBER: u64 = 1;

/// A gateway instance broke the protocol. Nothing more is accepted from it; the gateway needs a new incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProtocolViolation {
    /// The instance.
    pub instance: GatewayInstance,
    /// The number of the offending command.
    pub number: u64,
    /// What is wrong with it.
    pub kind: ViolationKind,
}

/// How a gateway can break the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ViolationKind {
    /// The bytes are no command.
    Unreadable(FrameError),
    /// Gateways may not send this command.
    NotAllowed(u8),
    /// The header names another gateway, incarnation or number than the packet.
    OtherOrigin,
    /// `GatewayOpen` must be the first command of an instance, and only that.
    MisplacedOpen,
}

impl fmt::Display for ProtocolViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let GatewayInstance { gateway, incarnation } = self.instance;
        write!(f, "gateway {gateway}, incarnation {incarnation}, command {}: ", self.number)?;
        match self.kind {
            ViolationKind::Unreadable(error) => write!(f, "{error}"),
            ViolationKind::NotAllowed(kind) => match CommandKind::of(kind) {
                Some(kind) => write!(f, "gateways may not send {kind:?}"),
                None => write!(f, "gateways may not send commands of kind {kind:#04x}"),
            },
            ViolationKind::OtherOrigin => {
                write!(f, "its header names another gateway, incarnation or number")
            }
            ViolationKind::MisplacedOpen => {
                write!(f, "GatewayOpen must be the first command of an incarnation, and only that")
            }
        }
    }
}

/// Counters since the epoch began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct SequencingCounters {
    /// Commands stamped for gateways.
    pub stamped: u64,
    /// Packets of unknown gateways, and of instances that are over.
    pub refused_packets: u64,
    /// Packets with a damaged command, which is requested again.
    pub damaged_packets: u64,
    /// Instances closed for a violation of the protocol.
    pub closed_instances: u32,
    /// How often commands began to wait since as many frames were uncommitted as allowed.
    pub waits: u64,
}

/// Receives the gateways' commands, and stamps those of each instance in their order.
#[derive(Clone, Debug)]
pub struct CommandSequencer {
    schema: &'static dyn Schema,
    stamper: Stamper,
    streams: CommandStreams,
    counters: SequencingCounters,
    /// Commands wait in the streams for room.
    has_waiting: bool,
}

impl CommandSequencer {
    /// Each gateway's stream goes on behind the last command that the ledger has of it.
    #[must_use]
    pub fn new(
        schema: &'static dyn Schema,
        stamper: Stamper,
        gateways: impl IntoIterator<Item = NodeId>,
        ledger: &StreamState,
        gap: GapConfig,
    ) -> Self {
        let streams = CommandStreams::resume(gateways, ledger, gap);
        Self { schema, stamper, streams, counters: SequencingCounters::default(), has_waiting: false }
    }

    /// Takes a packet, and hands each newly stamped frame to `out`, at most `room` of them. Commands without room wait for
    /// [`CommandSequencer::drain`].
    ///
    /// # Errors
    /// The instance broke the protocol, and is closed.
    pub fn handle_packet(
        &mut self,
        now: Nanos,
        instance: GatewayInstance,
        packet: &Packet<'_>,
        room: usize,
        out: &mut dyn FnMut(&[u8]),
    ) -> Result<(), ProtocolViolation> {
        let Some(stream) = self.streams.get_or_begin(instance).filter(|stream| !stream.is_closed) else {
            self.counters.refused_packets += 1;
            return Ok(());
        };
        match packet.kind() {
            PacketKind::Heartbeat | PacketKind::EndOfSession => {
                stream.repair.handle_heartbeat(now, packet.first());
                return Ok(());
            }
            // A damaged command counts as lost, and is requested again.
            PacketKind::Blocks(_) if packet.blocks().any(prelude::is_damaged) => {
                self.counters.damaged_packets += 1;
                return Ok(());
            }
            PacketKind::Blocks(_) | PacketKind::Fragment => {}
        }
        let mut turn = StampingTurn::new(self.schema, instance, now, room, &mut self.stamper, out);
        let mut deliver = |number: u64, bytes: &[u8]| turn.stamp(number, bytes);
        match packet.fragment() {
            Some(part) => {
                stream.repair.handle_fragment(
                    now,
                    (packet.first(), &part),
                    prelude::is_damaged,
                    &mut deliver,
                );
            }
            None => stream.repair.handle_packet(now, packet.first(), packet.blocks(), &mut deliver),
        }
        let outcome = turn.outcome;
        self.handle_outcome(instance, outcome)
    }

    /// Stamps commands that waited for room, and gives their number.
    ///
    /// # Errors
    /// As for [`CommandSequencer::handle_packet`].
    pub fn drain(
        &mut self,
        now: Nanos,
        room: usize,
        out: &mut dyn FnMut(&[u8]),
    ) -> Result<usize, ProtocolViolation> {
        if !self.has_waiting || room == 0 {
            return Ok(0);
        }
        let (mut left, mut result, waits) = (room, Ok(()), self.counters.waits);
        // Equal shares first, or under overload the gateway with the lowest number would take all the room.
        for share in [room.div_ceil(self.streams.open_mut().count().max(1)), room] {
            // Only what the last round leaves has to wait.
            (self.has_waiting, self.counters.waits) = (false, waits);
            let mut outcomes = Vec::new();
            for (instance, stream) in self.streams.open_mut() {
                let mut turn = StampingTurn::new(
                    self.schema,
                    instance,
                    now,
                    left.min(share),
                    &mut self.stamper,
                    &mut *out,
                );
                stream.repair.drain(now, &mut |number, bytes| turn.stamp(number, bytes));
                left -= turn.outcome.stamped;
                outcomes.push((instance, turn.outcome));
            }
            // An instance whose successor has opened must not have another turn. Within a round it comes before that one.
            for (instance, outcome) in outcomes {
                result = result.and(self.handle_outcome(instance, outcome));
            }
        }
        result.map(|()| room - left)
    }

    /// Stamps a command of the sequencer itself.
    pub fn stamp_command<B: CommandBody>(
        &mut self,
        now: Nanos,
        body: &B,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        self.stamper.stamp_command(now, body, out)
    }

    /// Stamps a command of the application's agenda.
    pub fn stamp_encoded(
        &mut self,
        now: Nanos,
        command: &OwnCommand,
        out: &mut dyn FnMut(&[u8]),
    ) -> Position {
        self.stamper.stamp_encoded(now, command, out)
    }

    /// Stamps an operator's command under its number; `None` if this build does not know the command.
    pub fn stamp_operator_command(
        &mut self,
        now: Nanos,
        command: &OperatorCommand,
        out: &mut dyn FnMut(&[u8]),
    ) -> Option<Position> {
        self.schema.required_rules(&command.command)?;
        if command.command.kind == wire::ExtraCommandKind::ResetTime as u8 {
            self.stamper.reset_time(now);
        }
        Some(self.stamper.stamp_operator_command(now, command.number, &command.command, out))
    }

    /// See [`Stamper::set_clock_step`].
    pub fn set_clock_step(&mut self, step: cluster::ClockOffset) {
        self.stamper.set_clock_step(step);
    }

    /// See [`Stamper::set_time_limit`].
    pub fn set_time_limit(&mut self, before: Nanos) {
        self.stamper.set_time_limit(before);
    }

    /// See [`Stamper::set_time_limit`].
    #[must_use]
    pub fn time_limit(&self) -> Nanos {
        self.stamper.time_limit()
    }

    /// The next request for missing commands.
    pub fn poll_request(&mut self, now: Nanos) -> Option<(GatewayInstance, GapRequest)> {
        self.streams
            .open_mut()
            .find_map(|(instance, stream)| Some((instance, stream.repair.poll_request(now)?)))
    }

    /// When the next request is due.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        let open = self.streams.by_instance.values().filter(|stream| !stream.is_closed);
        open.filter_map(|stream| stream.repair.next_deadline()).min()
    }

    /// The last position that was stamped.
    #[must_use]
    pub fn position(&self) -> Position {
        self.stamper.position()
    }

    /// The time of the last stamp.
    #[must_use]
    pub fn last_time(&self) -> Nanos {
        self.stamper.last_time()
    }

    /// The counters of this epoch.
    #[must_use]
    pub fn counters(&self) -> SequencingCounters {
        self.counters
    }

    /// Gateways that have opened an incarnation.
    #[must_use]
    pub fn open_gateways(&self) -> usize {
        self.streams.gateways.values().filter(|incarnation| incarnation.0 > 0).count()
    }

    /// Commands that were received more than once.
    #[must_use]
    pub fn duplicates(&self) -> u64 {
        self.streams.by_instance.values().map(|stream| stream.repair.stats().duplicates).sum()
    }

    fn handle_outcome(
        &mut self,
        instance: GatewayInstance,
        outcome: TurnOutcome,
    ) -> Result<(), ProtocolViolation> {
        self.counters.stamped += outcome.stamped as u64;
        self.counters.waits += u64::from(outcome.lacked_room && !self.has_waiting);
        self.has_waiting |= outcome.lacked_room;
        if outcome.is_opened {
            self.streams.handle_opened(instance);
        }
        let Some(violation) = outcome.violation else { return Ok(()) };
        if let Some(stream) = self.streams.get_or_begin(instance) {
            stream.is_closed = true;
        }
        self.counters.closed_instances += 1;
        Err(violation)
    }
}

/// The commands that one gateway instance has sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct CommandStream {
    repair: GapRepair,
    /// The instance broke the protocol: nothing more is accepted from it.
    is_closed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct CommandStreams {
    /// Every gateway that may send, with its highest opened incarnation.
    gateways: BTreeMap<NodeId, Incarnation>,
    /// For each gateway its opened instance, and at most one higher that is about to open.
    by_instance: BTreeMap<GatewayInstance, CommandStream>,
    gap: GapConfig,
}

impl CommandStreams {
    fn resume(gateways: impl IntoIterator<Item = NodeId>, ledger: &StreamState, gap: GapConfig) -> Self {
        let gateways = gateways.into_iter().map(|gateway| (gateway, Incarnation(0))).collect();
        let mut streams = Self { gateways, by_instance: BTreeMap::new(), gap };
        for (gateway, GatewayProgress { incarnation, last }) in ledger.gateways() {
            let next = if planted(Fault::ForgetFifo) { FIRST_NUMBER } else { last + 1 };
            streams.gateways.insert(gateway, incarnation);
            streams.begin(GatewayInstance { gateway, incarnation }, next);
        }
        streams
    }

    fn begin(&mut self, instance: GatewayInstance, next: u64) {
        let stream =
            CommandStream { repair: GapRepair::with_unmapped_window(next, self.gap), is_closed: false };
        self.by_instance.insert(instance, stream);
    }

    fn open_mut(&mut self) -> impl Iterator<Item = (GatewayInstance, &mut CommandStream)> {
        let streams = self.by_instance.iter_mut().map(|(instance, stream)| (*instance, stream));
        streams.filter(|(_, stream)| !stream.is_closed)
    }

    /// The stream of an instance. It begins when the instance is first received; unknown gateways and former instances have
    /// none.
    fn get_or_begin(&mut self, instance: GatewayInstance) -> Option<&mut CommandStream> {
        let opened = *self.gateways.get(&instance.gateway)?;
        if instance.incarnation < opened || instance.incarnation == Incarnation(0) {
            return None;
        }
        if !self.by_instance.contains_key(&instance) {
            // A new instance replaces another one that never opened. The opened one stays until the new one opens.
            let is_pending =
                |other: &GatewayInstance| other.gateway == instance.gateway && other.incarnation > opened;
            let later =
                |other: &GatewayInstance| is_pending(other) && other.incarnation > instance.incarnation;
            if self.by_instance.keys().any(later) {
                return None;
            }
            self.by_instance.retain(|other, _| !is_pending(other));
            self.begin(instance, FIRST_NUMBER);
        }
        self.by_instance.get_mut(&instance)
    }

    /// An instance has opened, which ends the former ones of its gateway.
    fn handle_opened(&mut self, instance: GatewayInstance) {
        let GatewayInstance { gateway, incarnation } = instance;
        self.gateways.insert(gateway, incarnation);
        self.by_instance.retain(|other, _| other.gateway != gateway || other.incarnation >= incarnation);
    }
}

/// What has happened to the commands of one instance in one call.
#[derive(Clone, Copy, Default)]
struct TurnOutcome {
    stamped: usize,
    is_opened: bool,
    violation: Option<ProtocolViolation>,
    lacked_room: bool,
}

/// Stamps commands of one instance while there is room.
struct StampingTurn<'s> {
    schema: &'s dyn Schema,
    instance: GatewayInstance,
    now: Nanos,
    room: usize,
    stamper: &'s mut Stamper,
    out: &'s mut dyn FnMut(&[u8]),
    outcome: TurnOutcome,
}

impl<'s> StampingTurn<'s> {
    fn new(
        schema: &'s dyn Schema,
        instance: GatewayInstance,
        now: Nanos,
        room: usize,
        stamper: &'s mut Stamper,
        out: &'s mut dyn FnMut(&[u8]),
    ) -> Self {
        Self { schema, instance, now, room, stamper, out, outcome: TurnOutcome::default() }
    }

    fn stamp(&mut self, number: u64, bytes: &[u8]) -> Delivery {
        if self.outcome.violation.is_some() {
            return Delivery::Refused;
        }
        if self.outcome.stamped == self.room {
            self.outcome.lacked_room = true;
            return Delivery::Refused;
        }
        match check_command(self.schema, self.instance, number, bytes) {
            Ok(opens) => {
                self.outcome.is_opened |= opens;
                self.outcome.stamped += 1;
                (self.out)(self.stamper.stamp_copy(self.now, bytes));
                Delivery::Accepted
            }
            Err(kind) => {
                self.outcome.violation = Some(ProtocolViolation { instance: self.instance, number, kind });
                Delivery::Refused
            }
        }
    }
}

/// Checks that an instance may send this command under this number.
/// Returns whether it opens the instance.
fn check_command(
    schema: &dyn Schema,
    instance: GatewayInstance,
    number: u64,
    bytes: &[u8],
) -> Result<bool, ViolationKind> {
    // The checksum was checked with the packet.
    let frame = Frame::read_verified(bytes).map_err(ViolationKind::Unreadable)?;
    if !schema.check_request(&frame).map_err(ViolationKind::Unreadable)? {
        return Err(ViolationKind::NotAllowed(frame.header().kind));
    }
    let opens = frame.header().kind == CommandKind::GatewayOpen as u8;
    let header = *frame.header();
    let origin = (header.source, header.incarnation, { header.source_seq }.0);
    if origin != (instance.gateway, instance.incarnation, number) {
        return Err(ViolationKind::OtherOrigin);
    }
    if (number == FIRST_NUMBER) != opens {
        return Err(ViolationKind::MisplacedOpen);
    }
    Ok(opens)
}
