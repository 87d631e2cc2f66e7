//! What the nodes that execute nothing need to know of an application's messages.

use crate::permissions::Requirement;
use crate::{AdminCommand, InstructionRefusal, OperatorPermission, Priority};
use std::fmt::{self, Debug};
use std::panic::RefUnwindSafe;
use wire::{CommandKind, Event, ExtraCommandKind, Frame, FrameError, Rules};

/// The version of the cluster's own behaviour (digests, datagrams, seals) with which a new log begins, unless it is an exchange's.
/// The numbers are those of the exchange's rules, which decide both there.
pub const LEVEL: u8 = 7;

/// The messages of an application. The defaults are for one whose operators have only the cluster's own commands.
pub trait Schema: Debug + Send + Sync + RefUnwindSafe {
    /// It is part of a cluster's id, so that no other application opens its files or hears its nodes. The exchange has none.
    fn name(&self) -> Option<&'static str>;

    /// The newest version of its behaviour that this build has. A new log begins with it.
    fn newest_rules(&self) -> Rules;

    /// Whether gateways may send this command.
    ///
    /// # Errors
    /// An engine could not read it.
    fn check_request(&self, frame: &Frame<'_>) -> Result<bool, FrameError>;

    /// The first rules under which engines execute an operator's command; `None` if this build does not know it as one.
    fn required_rules(&self, command: &AdminCommand) -> Option<Rules> {
        let is_known = match command.any_command().ok()? {
            wire::AnyCommand::Base(wire::Command::RulesVersion(body)) => {
                self.newest_rules() >= { body.rules }
            }
            _ => command.kind == ExtraCommandKind::ResetTime as u8,
        };
        is_known.then_some(Rules(1))
    }

    /// What a command needs of the operators who sign it.
    ///
    /// # Errors
    /// Operators cannot give it.
    fn requirement(&self, command: &AdminCommand) -> Result<Requirement, InstructionRefusal> {
        self.required_rules(command).ok_or(InstructionRefusal::NotAnOperatorCommand(command.kind))?;
        let activates = command.kind == CommandKind::RulesVersion as u8;
        Ok(Requirement::of(if activates { OperatorPermission::Nodes } else { OperatorPermission::Recovery }))
    }

    /// Which of the waiting commands go first.
    fn priority(&self, _command: &AdminCommand) -> Priority {
        Priority::Normal
    }

    /// Writes a frame without its header, for `log dump`. [`crate::text::cluster_command`] writes those of the cluster.
    fn describe_command(&self, to: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result;

    /// Writes an event without its header.
    fn describe_event(&self, to: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result;
}
