//! What a leading sequencer stamps by itself for an application, such as its first definitions and the steps of a calendar.

use cluster::stream_state::FIRST_ADMINISTRATIVE_KIND;
use std::fmt::Debug;
use wire::{AttachmentBuffer, CommandBody, CommandKind, Frame, Nanos, Rules, SourceSeq};

/// A command that the sequencer stamps in its own name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnCommand {
    /// An administrative kind.
    pub kind: u8,
    /// Its body.
    pub body: Vec<u8>,
    /// Its attachments.
    pub attachments: AttachmentBuffer,
}

impl OwnCommand {
    /// This command, without attachments.
    pub fn of<B: CommandBody>(body: &B) -> Self {
        Self { kind: B::KIND as u8, body: body.as_bytes().to_vec(), attachments: AttachmentBuffer::default() }
    }
}

/// What an agenda learns of a frame.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Logged {
    /// The start of an epoch, or the activation of rules.
    Beginning,
    /// An administrative command.
    Administration {
        /// Its kind.
        kind: u8,
        /// Its body.
        body: Box<[u8]>,
        /// A sequencer stamped it by itself; no operator has ordered it.
        is_own: bool,
    },
    /// Any other frame, or several.
    Other,
}

impl Logged {
    /// What this frame is.
    #[inline]
    #[must_use]
    pub fn of(frame: &Frame<'_>) -> Self {
        let kind = frame.header().kind;
        if kind >= FIRST_ADMINISTRATIVE_KIND {
            Self::Administration {
                kind,
                body: frame.parts().0.into(),
                is_own: { frame.header().source_seq } == SourceSeq(0),
            }
        } else if kind == CommandKind::EpochStart as u8 || kind == CommandKind::RulesVersion as u8 {
            Self::Beginning
        } else {
            Self::Other
        }
    }
}

/// The log on which a leader begins its epoch.
#[derive(Clone, Copy, Debug)]
pub struct Takeover<'a> {
    /// The frames after the committed ones. They may still become void.
    pub adopted: &'a [Logged],
    /// The active rules.
    pub rules: Rules,
    /// See [`cluster::StreamState::founding_commands`].
    pub founded: usize,
    /// The time of its last stamp; the present time for a new log.
    pub since: Nanos,
}

/// Every sequencer has one, which follows the committed log. The defaults stamp nothing.
pub trait Agenda: Debug + Send {
    /// Forgets the log, and begins with the [definitions](crate::Machine::definitions) of a snapshot, which may be empty.
    fn restore(&mut self, _definitions: &[u8]) {}

    /// Takes the next committed frame.
    fn handle_committed(&mut self, _frame: &Logged) {}

    /// Its sequencer leads from now on. Returns the founding commands that the log lacks.
    fn begin(&mut self, _time: Nanos, _log: Takeover<'_>) -> Vec<OwnCommand> {
        Vec::new()
    }

    /// The time of the next step. No frame is stamped with this time or a later one before that step is.
    fn barrier(&self) -> Nanos {
        Nanos(u64::MAX)
    }

    /// The next step that is due, and its time. It counts as stamped.
    fn poll_step(&mut self, _time: Nanos) -> Option<(Nanos, OwnCommand)> {
        None
    }

    /// Commands to stamp together, if they fit: `uncommitted` frames are not committed, and at most `limit` may be.
    fn poll_commands(&mut self, _time: Nanos, _uncommitted: usize, _limit: usize) -> Option<Vec<OwnCommand>> {
        None
    }

    /// The leader activates newer rules.
    fn handle_rules(&mut self, _rules: Rules) {}

    /// An operator has taken the time of the log back to this one.
    fn handle_time_reset(&mut self, _time: Nanos) {}
}

/// The agenda of an application whose commands all come from clients and operators.
#[derive(Clone, Copy, Debug)]
pub struct NoAgenda;

impl Agenda for NoAgenda {}
