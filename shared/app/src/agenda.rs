//! An application's *agenda*: the commands that the leading sequencer originates on its behalf, such as the
//! initial definitions and the scheduled steps of a trading calendar.

use cluster::stream_state::FIRST_ADMINISTRATIVE_KIND;
use std::fmt::Debug;
use wire::{AttachmentBuffer, ClusterCommandKind, CommandBody, Frame, Nanos, Rules, SourceSeq};

/// A command that the sequencer itself originates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnCommand {
    /// The command kind, which must be in the administrative range.
    pub kind: u8,
    /// The encoded body.
    pub body: Vec<u8>,
    /// Its attachments.
    pub attachments: AttachmentBuffer,
}

impl OwnCommand {
    /// Encodes `body` as a command without attachments.
    pub fn of<B: CommandBody>(body: &B) -> Self {
        Self { kind: B::KIND, body: body.as_bytes().to_vec(), attachments: AttachmentBuffer::default() }
    }
}

/// A summary of a log frame, limited to what an `Agenda` needs to decide which commands the sequencer should
/// originate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Logged {
    /// The start of an epoch, or the activation of rules.
    Beginning,
    /// An administrative command.
    Administration {
        /// The command kind.
        kind: u8,
        /// The encoded body.
        body: Box<[u8]>,
        /// Whether a sequencer originated the command, as opposed to an operator.
        is_own: bool,
    },
    /// Any other frame, or several consecutive ones.
    Other,
}

impl Logged {
    /// Summarises a frame.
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
        } else if kind == ClusterCommandKind::EpochStart as u8
            || kind == ClusterCommandKind::RulesVersion as u8
        {
            Self::Beginning
        } else {
            Self::Other
        }
    }
}

/// Describes the log that a new leader inherits.
#[derive(Clone, Copy, Debug)]
pub struct Takeover<'a> {
    /// The inherited frames that are not yet known to be committed. A later leader may still truncate them.
    pub adopted: &'a [Logged],
    /// The active rules.
    pub rules: Rules,
    /// How many of the commands that write the initial configuration are already in the log. See
    /// [`cluster::StreamState::founding_commands`].
    pub founded: usize,
    /// The log's last timestamp, or the current time if the log is new.
    pub since: Nanos,
}

/// Supplies the commands that the leader originates for an application. Every sequencer, including a standby,
/// keeps its agenda up to date from the committed log. The default methods produce no commands.
pub trait Agenda: Debug + Send {
    /// Resets the agenda's state from the reference data stored in a snapshot (its
    /// [definitions](crate::Machine::definitions)), which may be empty.
    fn restore(&mut self, _definitions: &[u8]) {}

    /// Applies the next committed frame.
    fn handle_committed(&mut self, _frame: &Logged) {}

    /// Called when the sequencer becomes the leader. Returns the founding commands (the initial
    /// configuration) that the log still lacks.
    fn begin(&mut self, _time: Nanos, _log: Takeover<'_>) -> Vec<OwnCommand> {
        Vec::new()
    }

    /// The time at which the next scheduled command, such as a market open, is due. Until that command is
    /// sequenced, the sequencer keeps the timestamps of all other frames below this time.
    fn barrier(&self) -> Nanos {
        Nanos(u64::MAX)
    }

    /// Removes and returns the next scheduled command that is due, with its scheduled time. The caller must
    /// sequence it.
    fn poll_step(&mut self, _time: Nanos) -> Option<(Nanos, OwnCommand)> {
        None
    }

    /// The next group of commands that must be sequenced consecutively, if the log has capacity for the whole
    /// group. `uncommitted` is the current number of uncommitted frames, and `limit` the maximum.
    fn poll_commands(&mut self, _time: Nanos, _uncommitted: usize, _limit: usize) -> Option<Vec<OwnCommand>> {
        None
    }

    /// Called when the leader activates a newer rules version.
    fn handle_rules(&mut self, _rules: Rules) {}

    /// Called when an operator resets the log's time backwards to the given time.
    fn handle_time_reset(&mut self, _time: Nanos) {}
}

/// The agenda of an application whose commands all come from clients and operators.
#[derive(Clone, Copy, Debug)]
pub struct NoAgenda;

impl Agenda for NoAgenda {}
