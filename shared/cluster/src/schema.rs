//! Describes an application's messages to the nodes that handle them without executing them.

use crate::permissions::Requirement;
use crate::{AdminCommand, InstructionRefusal, OperatorPermission, Priority};
use std::fmt::{self, Debug};
use std::panic::RefUnwindSafe;
use wire::ClusterCommand;
use wire::command::RulesVersion;
use wire::operators::OperatorAction;
use wire::{ClusterCommandKind, Event, Frame, FrameError, Rules};

/// The version of the cluster's own behaviour (digests, datagram format, authentication) with which a custom
/// service starts a new log. The exchange does not use this constant, because its rules version governs both
/// the application and the cluster. Level N means the cluster behaviour of the exchange's rules version N.
pub const LEVEL: u8 = 11;

/// The first [revision](REVISION) whose activation also raises the [level](LEVEL) of an existing log.
pub const RAISES_LEVEL_SINCE: u8 = 2;

/// The newest *revision* of the library that hosts a custom service on the cluster. A new log starts at this
/// revision. A library change that alters the outcome of commands gets a new revision, and takes effect only
/// when a command in the log activates it, independently of the service's own version. Release 0.3.0 has
/// revision 0.
pub const REVISION: u8 = 4;

/// The oldest [revision](REVISION) under which a service's clients are served. Its [level](LEVEL) is [`Rules::FLOOR`].
pub const FLOOR_REVISION: u8 = 3;

/// Builds the command that activates `version` of a custom service, together with the newest library revision
/// ([`REVISION`]). The command never lowers a version or revision that is already active.
#[must_use]
pub const fn service_activation(version: Rules) -> RulesVersion {
    RulesVersion { rules: version, reserved: [LEVEL, REVISION, 0, 0] }
}

/// The [revision](REVISION) that a command activates, or 0 for none.
#[must_use]
pub const fn revision_of(command: &RulesVersion) -> u8 {
    command.reserved[1]
}

/// The [level](LEVEL) that a command in a service's log activates, or 0 for none.
#[must_use]
pub const fn level_of(command: &RulesVersion) -> Rules {
    Rules(command.reserved[0] as u32)
}

/// What the cluster needs to know of a command whose meaning only the application knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommandSummary {
    /// The name of its kind.
    pub name: &'static str,
    /// The operator that its body names, and the reason.
    pub act: Option<OperatorAction>,
}

/// Validates, authorises and formats an application's messages. The default methods suit an application that
/// defines no operator commands of its own.
pub trait Schema: Debug + Send + Sync + RefUnwindSafe {
    /// The application's name, or `None` for the exchange. The name is part of the cluster id, so that other
    /// applications reject this cluster's files and messages.
    fn name(&self) -> Option<&'static str>;

    /// The application's newest rules version in this build. A new log starts with this version.
    fn newest_rules(&self) -> Rules;

    /// How many operations a gateway's command carries, or `None` if gateways may not send it. A batch has several, and
    /// takes that much longer to replay.
    ///
    /// # Errors
    /// The command is malformed, so an engine could not decode it.
    fn check_request(&self, frame: &Frame<'_>) -> Result<Option<usize>, FrameError>;

    /// Whether a gateway passes on a custom service's request with this body while the cluster is
    /// [closed](crate::closure).
    fn accepts_while_closed(&self, _request: &[u8]) -> bool {
        false
    }

    /// Decodes the body of a command, without attachments.
    ///
    /// # Errors
    /// This build does not know the kind, or the body is malformed.
    fn summarize(&self, kind: u8, body: &[u8]) -> Result<CommandSummary, FrameError> {
        let command = ClusterCommand::read(kind, body)?;
        Ok(CommandSummary { name: command.kind().name(), act: command.act() })
    }

    /// The minimum rules version for an operator command, or `None` if this build does not recognise it as an
    /// operator command.
    fn required_rules(&self, command: &AdminCommand) -> Option<Rules> {
        let is_known = match command.cluster_command().ok()?.0 {
            ClusterCommand::RulesVersion(body) => self.newest_rules() >= { body.rules },
            other => matches!(other, ClusterCommand::ResetTime(_)),
        };
        is_known.then_some(Rules(1))
    }

    /// The authorisation that an operator command requires.
    ///
    /// # Errors
    /// The command is not one that operators can issue.
    fn requirement(&self, command: &AdminCommand) -> Result<Requirement, InstructionRefusal> {
        self.required_rules(command).ok_or(InstructionRefusal::NotAnOperatorCommand(command.kind))?;
        let activates = command.kind == ClusterCommandKind::RulesVersion as u8;
        Ok(Requirement::of(if activates { OperatorPermission::Nodes } else { OperatorPermission::Recovery }))
    }

    /// The kind under which a command is proposed, which decides who may withdraw the proposal.
    fn proposed_kind(&self, command: &AdminCommand) -> u8 {
        command.kind
    }

    /// The command's priority when several instructions are waiting for the supervisors.
    fn priority(&self, _command: &AdminCommand) -> Priority {
        Priority::Normal
    }

    /// Formats a frame's body for `log dump`. Use [`crate::text::cluster_command`] for the cluster's own
    /// commands.
    fn describe_command(&self, to: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result;

    /// Formats an event's body as text.
    fn describe_event(&self, to: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result;
}
