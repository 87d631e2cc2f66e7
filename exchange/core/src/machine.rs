//! The interface of a deterministic service that runs on the cluster.

use crate::sink::EventSink;
use crate::snapshot::SnapshotError;
pub use app::UnknownRules;
use std::io::{self, Read, Write};
use wire::{
    Attachments, Command, CommandExtension, Digest, Frame, FrameError, Incarnation, Nanos, NodeId, Position,
    Seq,
};

/// One sequenced command with all that a state machine may know of it. Nothing else may change the outcome: no clock, no address,
/// not the epoch in which it is executed again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequenced<'a> {
    /// Its log position.
    pub at: Position,
    /// The sequencer's timestamp, ns: the only clock there is. Only a `ResetTime` takes it back.
    pub timestamp: Nanos,
    /// The gateway that sent it, or the sequencer.
    pub source: NodeId,
    /// The incarnation of that gateway.
    pub incarnation: Incarnation,
    /// The command itself.
    pub command: Command<'a>,
}

impl<'a> Sequenced<'a> {
    /// The command of a frame; an error if its body is not of its kind.
    pub fn of(frame: &Frame<'a>) -> Result<Self, FrameError> {
        let header = frame.header();
        Ok(Self {
            at: frame.position(),
            timestamp: header.timestamp,
            source: header.source,
            incarnation: header.incarnation,
            command: frame.command()?,
        })
    }
}

impl Sequenced<'_> {
    #[inline(always)]
    pub(crate) fn sender(&self) -> crate::Owner {
        crate::Owner { gateway: self.source, incarnation: self.incarnation }
    }
}

/// A deterministic service on the cluster: the same commands in the same order give the same events, in every process and at
/// every time. It reads no clock, draws no random numbers and does no I/O.
///
/// [`crate::Replica`] drives it and keeps the running digest.
pub trait StateMachine: Sized {
    /// The version of what [`StateMachine::snapshot`] writes. Every change of its layout needs a new one.
    const SNAPSHOT_VERSION: u32;

    /// Whether this build can execute the command as it was meant. It cannot if the command activates newer rules: guessing would
    /// make this engine diverge from the others, so the replica stops before it.
    fn knows(&self, input: &Sequenced<'_>) -> Result<(), UnknownRules> {
        let _ = input;
        Ok(())
    }

    /// Applies one command and writes its events into `events`. Their order is part of the outcome.
    fn apply(&mut self, input: &Sequenced<'_>, events: &mut EventSink);

    /// Applies one command with the extension behind its body ([`Frame::extension`]). A machine that knows no extensions applies
    /// the body alone.
    fn apply_extended(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        events: &mut EventSink,
    ) {
        let _ = extension;
        self.apply(input, events);
    }

    /// Applies one command with its attachments ([`Frame::attachments`]). A machine that knows none applies the rest.
    fn apply_attached(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        let _ = attachments;
        self.apply_extended(input, extension, events);
    }

    /// Applies a command of rules 6 or later. `input` has its position and time, and a `Tick` in its place, which is all that a
    /// machine applies that does not know the command.
    fn apply_extra(
        &mut self,
        input: &Sequenced<'_>,
        command: wire::ExtraCommand<'_>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        let _ = (command, attachments);
        self.apply(input, events);
    }

    /// Skips such a command; see [`StateMachine::skip`].
    fn skip_extra(
        &mut self,
        input: &Sequenced<'_>,
        command: wire::ExtraCommand<'_>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        let _ = (command, attachments);
        self.skip(input, events);
    }

    /// A command will be applied soon, behind those that were announced before it. The machine may load the memory that this will
    /// need. It must not change its state.
    fn announce(&mut self, seq: Seq, command: &Command<'_>) {
        let _ = (seq, command);
    }

    /// Skips a command that made an engine panic, and answers its sender. The content of the command must not be used: it may
    /// change nothing in the state.
    fn skip(&mut self, input: &Sequenced<'_>, events: &mut EventSink);

    /// The same for a command with attachments.
    fn skip_attached(&mut self, input: &Sequenced<'_>, attachments: Attachments<'_>, events: &mut EventSink) {
        let _ = attachments;
        self.skip(input, events);
    }

    /// Writes the whole state, in an order that depends on the state alone.
    fn snapshot(&self, to: &mut impl Write) -> io::Result<()>;

    /// The machine that wrote these bytes. `self` is a new one, whose limits and capacity stay. Bytes that do not fit them are
    /// refused.
    fn restore(self, from: &mut impl Read) -> Result<Self, SnapshotError>;

    /// XXH3-64 of the snapshot: equal states have equal digests.
    fn digest(&self) -> Digest {
        app::digest_of(|to| self.snapshot(to)).expect("hashing does not fail")
    }
}
