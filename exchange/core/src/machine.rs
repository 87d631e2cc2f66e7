//! The interface of a deterministic service that runs on the cluster.

use crate::sink::EventSink;
use crate::snapshot::SnapshotError;
pub use app::UnknownRules;
use std::io::{self, Read, Write};
use wire::{
    Attachments, Command, CommandExtension, Digest, Frame, FrameError, Incarnation, Nanos, NodeId, Position,
    Seq,
};

/// A sequenced command, with everything that a state machine may know about it. The outcome must not depend
/// on anything else, such as a clock, an address, or the epoch in which the command is replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequenced<'a> {
    /// The command's log position.
    pub at: Position,
    /// The sequencer's timestamp in nanoseconds, which is the state machine's only clock. It goes backwards
    /// only at a `ResetTime`.
    pub timestamp: Nanos,
    /// The node that sent the command: a gateway, or the sequencer itself.
    pub source: NodeId,
    /// The incarnation of the sending gateway.
    pub incarnation: Incarnation,
    /// The command itself.
    pub command: Command<'a>,
}

impl<'a> Sequenced<'a> {
    /// Decodes the command in a frame. Fails if the body does not match the frame's kind.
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

/// A deterministic service on the cluster: the same commands in the same order give the same events, in every
/// process and at every time. It reads no clock, draws no random numbers and does no I/O.
///
/// [`crate::Replica`] drives it and keeps the running digest.
pub trait StateMachine: Sized {
    /// The version of what [`StateMachine::snapshot`] writes. Every change of its layout needs a new one.
    const SNAPSHOT_VERSION: u32;

    /// Checks that this build can execute the command. It cannot if the command activates a newer rules
    /// version. The replica then stops before the command, because continuing would make it diverge from the
    /// other engines.
    fn knows(&self, input: &Sequenced<'_>) -> Result<(), UnknownRules> {
        let _ = input;
        Ok(())
    }

    /// Applies one command and writes its events into `events`. Their order is part of the outcome.
    fn apply(&mut self, input: &Sequenced<'_>, events: &mut EventSink);

    /// Applies a command together with the extension that follows its body ([`Frame::extension`]). The
    /// default implementation ignores the extension.
    fn apply_extended(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        events: &mut EventSink,
    ) {
        let _ = extension;
        self.apply(input, events);
    }

    /// Applies a command together with its attachments ([`Frame::attachments`]). The default implementation
    /// ignores the attachments.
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

    /// The [age](wire::FrameHeader::age) above which a request is passed to [`StateMachine::apply_too_old`].
    /// By default there is no limit.
    fn max_request_age(&self) -> Nanos {
        Nanos(u64::MAX)
    }

    /// Called instead of [`StateMachine::apply_attached`] for a request that is older than
    /// [`StateMachine::max_request_age`]. The default implementation applies it regardless.
    fn apply_too_old(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        self.apply_attached(input, extension, attachments, events);
    }

    /// Applies an `ExtraCommand`, a kind added in rules version 6 or later. `input` carries its position and
    /// timestamp, with a placeholder `Tick` as the command. The default implementation applies only that
    /// tick.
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

    /// Skips a quarantined `ExtraCommand`; see [`StateMachine::skip`].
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

    /// Hints that a command will be applied soon, after those announced earlier. The machine may prefetch the
    /// memory that the command needs, but must not change its state.
    fn announce(&mut self, seq: Seq, command: &Command<'_>) {
        let _ = (seq, command);
    }

    /// Skips a quarantined command, one that made an engine panic, and responds to its sender. The command's
    /// content must not be acted on or affect the state.
    fn skip(&mut self, input: &Sequenced<'_>, events: &mut EventSink);

    /// Like [`StateMachine::skip`], for a command with attachments.
    fn skip_attached(&mut self, input: &Sequenced<'_>, attachments: Attachments<'_>, events: &mut EventSink) {
        let _ = attachments;
        self.skip(input, events);
    }

    /// Writes the whole state, in an order that depends on the state alone.
    fn snapshot(&self, to: &mut impl Write) -> io::Result<()>;

    /// Restores the state from a snapshot. `self` must be a fresh machine, and supplies the limits and
    /// preallocated memory. Fails if the snapshot is incompatible with those limits.
    fn restore(self, from: &mut impl Read) -> Result<Self, SnapshotError>;

    /// XXH3-64 of the snapshot: equal states have equal digests.
    fn digest(&self) -> Digest {
        app::digest_of(|to| self.snapshot(to)).expect("hashing does not fail")
    }
}
