//! Admission control: numbers a gateway's commands and limits how many are in flight.
//!
//! Once a command has a number, the gateway keeps it and retransmits it until it commits. Excess load must
//! therefore be rejected before numbering. The numbered but uncommitted commands form the *command window*,
//! whose size is bounded, in commands and [in bytes](wire::slots).
//!
//! That bound only limits memory: [`FairWindow`] decides whose requests are admitted. From when the command
//! window is 90% full until it drops below 70%, only members below their share are. The last 5% are reserved for
//! logouts, and for one cancel, mass cancel and query of each member.

use crate::{CommandId, FairWindow, Member, Out, RequestClass, SessionOutput};
use cluster::GatewayInstance;
use cluster::status::Overload;
use std::fmt;
use wire::command::GatewayOpen;
use wire::frame::{self, Origin};
use wire::slots::{ExtraSlots, extra_slots};
use wire::{AttachmentBuffer, CommandBody, Incarnation, MAX_FRAME_LEN, Nanos, SourceSeq};

/// One in this many places of the command window is reserved; see the module's documentation.
const RESERVE_DIVISOR: u64 = 20;

/// The backpressure level, which determines the commands that the gateway accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pressure {
    /// Everything is accepted.
    Normal,
    /// New orders may be rejected. Cancels and logouts are still accepted, because they reduce risk.
    Shedding(Overload),
    /// The command window is full, so no command can be sent.
    Full(Overload),
}

/// This gateway process has been fenced. Each start of a gateway gets a higher incarnation number, and the
/// log shows either a later incarnation or another process using the same one. The sequencer accepts no
/// further commands from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Superseded {
    /// The incarnation of this process.
    pub own: Incarnation,
    /// The incarnation that the log shows.
    pub later: Incarnation,
}

impl fmt::Display for Superseded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { own, later } = self;
        write!(
            f,
            "this is incarnation {own} of the gateway, but another process has begun incarnation {later}: if another process is \
             this gateway now, leave it to that; if not, the supervisors have lost what they had decided, and issue incarnations \
             again that were used before (see `lockstep log dump`)"
        )
    }
}

impl std::error::Error for Superseded {}

/// Tracks the command window: the commands that are numbered but not yet committed. A sequenced command
/// counts until it commits, because a sequencer failover can roll it back.
#[derive(Clone, Debug)]
pub struct Admission {
    /// The clients' requests that await an answer, whether committed or not.
    pub window: FairWindow,
    /// The last command number assigned.
    numbered: u64,
    /// The number of the last committed command.
    committed: u64,
    in_flight: WatermarkGauge,
    /// The extra ring slots charged for uncommitted commands above 1 KiB. `extra_in_flight` is their sum.
    long: ExtraSlots,
    extra_in_flight: u64,
    /// The reason why the cluster is overloaded, if it is.
    exchange: Option<Overload>,
}

impl Admission {
    /// Creates an empty window for at most `limit` commands in flight.
    #[must_use]
    pub fn new(limit: u64) -> Self {
        Self {
            window: FairWindow::default(),
            numbered: 0,
            committed: 0,
            in_flight: WatermarkGauge::new(limit),
            long: ExtraSlots::default(),
            extra_in_flight: 0,
            exchange: None,
        }
    }

    /// Sets or clears the reason why the cluster cannot accept new orders.
    #[inline]
    pub fn set_exchange_overload(&mut self, overload: Option<Overload>) {
        self.exchange = overload;
    }

    /// The reason to reject everyone's new orders, if any.
    #[must_use]
    #[inline]
    pub fn outage(&self) -> Option<Overload> {
        let culprit = |oldest| if oldest <= self.committed { Overload::Engine } else { Overload::Loggers };
        self.exchange.or_else(|| self.window.stalled_at().map(culprit))
    }

    /// Whether only the reserved part of the command window is free.
    #[must_use]
    #[inline]
    pub fn is_in_reserve(&self) -> bool {
        self.limit().saturating_sub(self.used_slots()) <= self.limit() / RESERVE_DIVISOR
    }

    /// Whether a member's request is within its share, and the command window has capacity for it.
    #[must_use]
    #[inline]
    pub fn has_room(&self, member: Member, class: RequestClass) -> bool {
        if !self.is_in_reserve() {
            return self.window.admits(member, class, self.in_flight.is_high());
        }
        self.in_flight() < self.limit()
            && class != RequestClass::Order
            && self.window.unanswered(member, class) == 0
    }

    /// The reason not to admit a member's request now, if any.
    #[must_use]
    #[inline]
    pub fn obstacle(&self, member: Member, class: RequestClass) -> Option<Overload> {
        let outage = self.outage().filter(|_| class == RequestClass::Order);
        outage.or_else(|| (!self.has_room(member, class)).then_some(Overload::Gateway))
    }

    /// Records that the last command carries a member's request.
    #[inline]
    pub fn add_request(&mut self, now: Nanos, member: Member, class: RequestClass) {
        self.window.add(now, self.numbered, member, class);
    }

    /// The reason why the cluster or the command window is short of capacity, if any. Cluster overload takes precedence over this gateway's own.
    #[must_use]
    #[inline]
    pub fn overload(&self) -> Option<Overload> {
        self.outage().or_else(|| self.in_flight.is_high().then_some(Overload::Gateway))
    }

    /// The current backpressure level.
    #[must_use]
    #[inline]
    pub fn pressure(&self) -> Pressure {
        match self.overload() {
            Some(why) if self.in_flight() >= self.limit() => Pressure::Full(why),
            Some(why) => Pressure::Shedding(why),
            None => Pressure::Normal,
        }
    }

    /// Assigns the next command number. Panics if the command window is full.
    #[inline]
    pub fn next_number(&mut self) -> u64 {
        assert!(self.in_flight() < self.limit(), "a command was numbered though nothing could be accepted");
        self.numbered += 1;
        self.in_flight.update(self.used_slots());
        self.numbered
    }

    /// Records that the last numbered command has `len` bytes, which may take more than one slot.
    fn handle_length(&mut self, len: usize) {
        let extra = extra_slots(len, 1);
        self.long.add(self.numbered, extra);
        self.extra_in_flight += extra;
        self.in_flight.update(self.used_slots());
    }

    #[inline]
    fn used_slots(&self) -> u64 {
        self.in_flight() + self.extra_in_flight
    }

    /// Records that the commands up to `number` have committed.
    #[inline]
    pub fn handle_committed(&mut self, number: u64) {
        assert!(
            number <= self.numbered,
            "command {number} was committed, but {} was the last one given",
            self.numbered
        );
        self.committed = self.committed.max(number);
        if self.extra_in_flight > 0 {
            self.long.discard_upto(self.committed);
            self.extra_in_flight = self.long.after(self.committed);
        }
        self.in_flight.update(self.used_slots());
    }

    /// The last command number assigned.
    #[must_use]
    pub fn numbered(&self) -> u64 {
        self.numbered
    }

    /// How many commands are numbered but not yet committed.
    #[must_use]
    pub fn in_flight(&self) -> u64 {
        self.numbered - self.committed
    }

    /// The number of the last committed command. Commands up to it need no retransmission.
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.committed
    }

    /// How many commands may be in flight.
    #[must_use]
    pub fn limit(&self) -> u64 {
        self.in_flight.capacity()
    }
}

/// Numbers and encodes commands, and passes them to the gateway's cluster link.
pub struct CommandSender {
    /// This gateway's id and incarnation. The incarnation is 0 until one has been assigned.
    pub instance: GatewayInstance,
    /// The commands in flight.
    pub admission: Admission,
    /// The latest incarnation of this gateway in the committed log.
    latest_incarnation: Incarnation,
    /// The attachments (optional fields after the body) to send with the next command. Sending a command
    /// clears them.
    pub attached: AttachmentBuffer,
    /// When the request that is being handled was read, if it has waited since. Commands carry this
    /// time, so that the engine can reject an order that is too old.
    pub arrived: Option<Nanos>,
    /// A reusable buffer for frames with attachments.
    long_frame: Vec<u8>,
}

impl CommandSender {
    /// Creates a sender that has no incarnation yet and allows `limit` commands in flight.
    #[must_use]
    pub fn new(gateway: wire::NodeId, limit: u64) -> Self {
        Self {
            instance: GatewayInstance { gateway, incarnation: Incarnation(0) },
            admission: Admission::new(limit),
            latest_incarnation: Incarnation(0),
            attached: AttachmentBuffer::default(),
            arrived: None,
            long_frame: Vec::new(),
        }
    }

    /// Adopts the incarnation number that the cluster has assigned to this start of the gateway, and
    /// announces it by sending the first command, `GatewayOpen`.
    ///
    /// # Errors
    /// The log already shows this incarnation or a later one, so the sequencer would not accept this
    /// process's commands.
    pub fn begin(&mut self, now: Nanos, incarnation: Incarnation, out: Out<'_>) -> Result<(), Superseded> {
        assert!(
            self.instance.incarnation == Incarnation(0),
            "a process has one incarnation, and this one's is {}",
            self.instance.incarnation
        );
        if incarnation <= self.latest_incarnation {
            return Err(Superseded { own: incarnation, later: self.latest_incarnation });
        }
        self.instance.incarnation = incarnation;
        let version = u32::from(wire::prelude::VERSION);
        self.send(now, &GatewayOpen { version, reserved: [0; 4] }, out);
        Ok(())
    }

    /// Records a committed command from any incarnation of this gateway.
    ///
    /// # Errors
    /// A later incarnation has started, or another process is using this one. The sequencer accepts no
    /// further commands from this process.
    #[inline]
    pub fn handle_committed(&mut self, command: CommandId) -> Result<(), Superseded> {
        let own = self.instance.incarnation;
        let CommandId { incarnation, number } = command;
        self.latest_incarnation = self.latest_incarnation.max(incarnation);
        if self.instance.incarnation == Incarnation(0) || incarnation < own {
            return Ok(());
        }
        // A command number that this process never assigned must come from another process with the same
        // incarnation.
        if incarnation > own || number > self.admission.numbered() {
            return Err(Superseded { own, later: incarnation });
        }
        self.admission.handle_committed(number);
        Ok(())
    }

    /// Numbers and sends a command. The caller must have checked that the pressure is not [`Pressure::Full`].
    pub fn send<B: CommandBody>(&mut self, now: Nanos, body: &B, out: Out<'_>) {
        self.send_with(now, |to, origin| frame::write(to, origin, body), out);
    }

    /// Numbers and sends a command like [`CommandSender::send`], but for an `CommandBody`: one of the
    /// command kinds added in rules version 6 or later.
    pub fn send_extra<B: CommandBody>(&mut self, now: Nanos, body: &B, out: Out<'_>) {
        self.send_encoded(now, B::KIND, body.as_bytes(), out);
    }

    /// Like [`CommandSender::send`], for an already encoded body of any kind.
    #[inline]
    pub fn send_encoded(&mut self, now: Nanos, kind: u8, body: &[u8], out: Out<'_>) {
        self.send_with(now, |to, origin| frame::write_body(to, origin, kind, body), out);
    }

    #[inline]
    fn send_with(
        &mut self,
        now: Nanos,
        write: impl FnOnce(&mut [u8; MAX_FRAME_LEN], Origin) -> usize,
        out: Out<'_>,
    ) {
        let GatewayInstance { gateway, incarnation } = self.instance;
        let source_seq = SourceSeq(self.admission.next_number());
        let mut buffer = [0; MAX_FRAME_LEN];
        let received = self.arrived.unwrap_or(now);
        let length = write(&mut buffer, Origin { source: gateway, incarnation, source_seq, received });
        if self.attached.get().is_empty() {
            return out(SessionOutput::Command(&buffer[..length]));
        }
        self.long_frame.clear();
        self.long_frame.extend_from_slice(&buffer[..length]);
        frame::attach(&mut self.long_frame, self.attached.get());
        self.attached.clear();
        self.admission.handle_length(self.long_frame.len());
        out(SessionOutput::Command(&self.long_frame));
    }

    /// Sends a command unless the pressure is [`Pressure::Full`]. Returns whether it was sent.
    pub fn try_send<B: CommandBody>(&mut self, now: Nanos, body: &B, out: Out<'_>) -> bool {
        let is_accepted = !matches!(self.admission.pressure(), Pressure::Full(_));
        if is_accepted {
            self.send(now, body, out);
        }
        is_accepted
    }
}

/// The gauge turns high when the level reaches this percentage of its capacity.
const HIGH_WATERMARK_PERCENT: u64 = 90;
/// The gauge stays high until the level falls below this percentage. The hysteresis keeps a gateway from
/// flapping between accepting and shedding.
const LOW_WATERMARK_PERCENT: u64 = 70;

/// A fill-level gauge with hysteresis. It turns high at 90% of its capacity, and stays high until the level
/// falls below 70%.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct WatermarkGauge {
    capacity: u64,
    is_high: bool,
}

impl WatermarkGauge {
    /// Creates a gauge whose level is zero.
    pub const fn new(capacity: u64) -> Self {
        Self { capacity, is_high: false }
    }

    /// Updates the gauge with the current level, and returns whether it is high.
    #[inline]
    pub fn update(&mut self, level: u64) -> bool {
        let reaches = |percent: u64| level.saturating_mul(100) >= self.capacity.saturating_mul(percent);
        self.is_high = reaches(HIGH_WATERMARK_PERCENT) || self.is_high && reaches(LOW_WATERMARK_PERCENT);
        self.is_high
    }

    /// Whether the level has reached the high watermark and not yet fallen below the low one.
    pub const fn is_high(&self) -> bool {
        self.is_high
    }

    /// The level that corresponds to 100%.
    pub const fn capacity(&self) -> u64 {
        self.capacity
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn new_orders_are_refused_at_ninety_and_accepted_again_below_seventy_per_cent() {
        let mut admission = Admission::new(100);
        let mut seen = Vec::new();
        for _ in 0..100 {
            seen.push(admission.pressure());
            admission.next_number();
        }
        assert_eq!(seen.iter().position(|p| *p == Pressure::Shedding(Overload::Gateway)), Some(90));
        assert_eq!(admission.pressure(), Pressure::Full(Overload::Gateway));
        admission.handle_committed(30);
        assert_eq!(
            (admission.in_flight(), admission.pressure()),
            (70, Pressure::Shedding(Overload::Gateway))
        );
        admission.handle_committed(31);
        assert_eq!(admission.pressure(), Pressure::Normal);
    }

    #[test]
    fn the_exchanges_overload_is_reported_before_the_gateways_own() {
        let mut admission = Admission::new(2);
        admission.set_exchange_overload(Some(Overload::Engine));
        assert_eq!(admission.pressure(), Pressure::Shedding(Overload::Engine));
        admission.next_number();
        admission.next_number();
        assert_eq!(admission.pressure(), Pressure::Full(Overload::Engine));
        admission.set_exchange_overload(None);
        assert_eq!(admission.pressure(), Pressure::Full(Overload::Gateway));
        admission.handle_committed(2);
        assert_eq!(admission.pressure(), Pressure::Normal);
    }

    #[test]
    fn a_nearly_full_command_window_admits_small_members_and_at_last_only_one_cancel_of_each() {
        let mut admission = Admission::new(100);
        let mut fill = |member, class| {
            let before = admission.numbered();
            while admission.obstacle(Member(member), class).is_none() {
                admission.next_number();
                admission.add_request(Nanos(0), Member(member), class);
            }
            admission.numbered() - before
        };
        assert_eq!([1, 2, 3].map(|member| fill(member, RequestClass::Order)), [90, 5, 0]);
        assert_eq!([RequestClass::Cancel, RequestClass::MassCancel].map(|class| fill(1, class)), [1, 1]);
    }

    #[test]
    #[should_panic(expected = "was the last one given")]
    fn a_command_that_was_never_numbered_cannot_be_committed() {
        Admission::new(10).handle_committed(1);
    }

    proptest! {
        #[test]
        fn a_level_is_high_while_the_last_level_outside_seventy_to_ninety_per_cent_was_above(
            capacity in 1u64..300, levels in prop::collection::vec(0u64..400, 1..60),
        ) {
            let mut gauge = WatermarkGauge::new(capacity);
            for (nth, level) in levels.iter().enumerate() {
                let outside = levels[..=nth].iter().rev().find_map(|level| match level * 100 {
                    level if level >= capacity * 90 => Some(true),
                    level if level < capacity * 70 => Some(false),
                    _ => None,
                });
                prop_assert_eq!(gauge.update(*level), outside.unwrap_or(false));
            }
        }
    }
}
