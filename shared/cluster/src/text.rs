//! Frames and events as text, one line each. The application's [`Schema`] writes what follows the header.

mod utc;

pub use utc::Utc;

use crate::Schema;
use std::fmt::{self, Display};
use std::ops::RangeInclusive;
use wire::ClusterCommand;
use wire::command::{CommitStart, Presence, SnapshotReason};
use wire::operators::OperatorAction;
use wire::{Event, Frame, OPERATORS, Position, Seq};

/// What the author of a service should look for when two executions of the same log differ.
pub const DIVERGENCE_HINT: &str = "In a service, the usual causes are the order of a HashMap or HashSet (use BTreeMap or BTreeSet), \
    the system's clock (use `context.now()`), random numbers, static variables, I/O, state that `snapshot` omits, and changed \
    behaviour without a new `Service::VERSION`.";

/// Implements `Display` by calling a closure.
pub struct FormatWith<F: Fn(&mut fmt::Formatter<'_>) -> fmt::Result>(pub F);

impl<F: Fn(&mut fmt::Formatter<'_>) -> fmt::Result> Display for FormatWith<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.0)(f)
    }
}

/// Formats a frame as one line for each of its commands, without a trailing newline.
#[must_use]
pub fn frame_line(schema: &dyn Schema, bytes: &[u8]) -> String {
    frame_lines(schema, bytes, Seq(0)..=Seq(u64::MAX)).join("\n")
}

/// Formats those commands of a frame whose sequence numbers are `wanted`, as one line each.
#[must_use]
pub fn frame_lines(schema: &dyn Schema, bytes: &[u8], wanted: RangeInclusive<Seq>) -> Vec<String> {
    let mut commands = match Frame::read(bytes).and_then(|frame| frame.commands()) {
        Ok(commands) => commands,
        Err(error) => return vec![format!("unreadable: {error}")],
    };
    let mut lines = Vec::new();
    while let Some(command) = commands.next_command() {
        if wanted.contains(&command.position().seq) {
            lines.push(command_line(schema, &command));
        }
    }
    lines
}

/// Formats one of a frame's [commands](Frame::commands) as a line, without a trailing newline.
#[must_use]
pub fn command_line(schema: &dyn Schema, command: &Frame<'_>) -> String {
    FormatWith(|f| frame_header(f, command).and_then(|()| schema.describe_command(f, command))).to_string()
}

fn frame_header(f: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result {
    let header = *frame.header();
    let role = match header.kind {
        _ if { header.source } == OPERATORS => "operators",
        ..0x10 => "sequencer",
        0x10..0x40 => "gateway",
        _ => "node",
    };
    let (stamp, source, incarnation, number) =
        ({ header.timestamp }, { header.source }, { header.incarnation }, { header.source_seq });
    write!(f, "{} {} {role} ", frame.position(), Utc(stamp))?;
    if source != OPERATORS {
        write!(f, "{source} life {incarnation} ")?;
    }
    write!(f, "number {number}: ")
}

/// Formats an event as one line, without a trailing newline.
#[must_use]
pub fn event_line(schema: &dyn Schema, bytes: &[u8]) -> String {
    match Event::read(bytes) {
        Ok(event) => FormatWith(|f| event_header(f, &event).and_then(|()| schema.describe_event(f, &event)))
            .to_string(),
        Err(error) => format!("unreadable: {error}"),
    }
}

fn event_header(f: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result {
    let header = *event.header();
    let (number, stamp) = ({ header.outbound }, { header.timestamp });
    let (engine, term, epoch) = ({ header.speaker }, { header.term }, { header.spoken_in });
    let (session, report) = ({ header.session }, { header.report });
    write!(
        f,
        "{number} {} engine {engine} term {term} epoch {epoch} caused by {}",
        Utc(stamp),
        event.cause()
    )?;
    if session.0 != 0 {
        write!(f, " for session {session} report {report}")?;
    }
    if let Some(agent) = header.agent() {
        write!(f, " of its agent {agent}")?;
    }
    if let Some((original, of)) = header.copied() {
        write!(f, ", copy of {original} for session {of}")?;
    }
    f.write_str(": ")
}

/// Formats the operator's name and reason as a suffix for a command's description.
#[must_use]
pub fn operator(act: OperatorAction) -> impl Display {
    FormatWith(move |f| write!(f, ", by {:?}: {:?}", act.by, act.why))
}

/// Formats an operator's decision to open the cluster as a suffix for its command. It is empty if there is none.
#[must_use]
pub fn opening(attached: wire::Attachments<'_>) -> impl Display + use<> {
    let opening = attached.value::<wire::operators::OpenCluster>();
    FormatWith(move |f| {
        opening.map_or(Ok(()), |opening| {
            write!(
                f,
                "; open the cluster that epoch {} has closed{}",
                { opening.closed_in },
                operator(opening.act)
            )
        })
    })
}

/// Writes one of the cluster's own commands.
pub fn cluster_command(f: &mut fmt::Formatter<'_>, command: &ClusterCommand<'_>) -> fmt::Result {
    match *command {
        ClusterCommand::EpochStart(body) => {
            let body = *body;
            let (sequencer, nonce, cluster) = ({ body.sequencer }, { body.nonce }, { body.cluster });
            let parent =
                Position { epoch: body.parent_epoch, seq: body.parent_seq, chain: body.parent_chain };
            write!(
                f,
                "epoch start: sequencer {sequencer} (nonce {nonce:016x}) of cluster {cluster:016x} on parent {parent}, \
                 loggers"
            )?;
            let (count, loggers) = (usize::from(body.logger_count), { body.loggers });
            for (nth, logger) in loggers.iter().take(count).enumerate() {
                let comma = if nth > 0 { "," } else { "" };
                write!(f, "{comma} {} life {}", { logger.node }, { logger.incarnation })?;
            }
            if body.adopted == wire::command::AdoptedHistory::MayLack {
                f.write_str("; a loss was accepted: the history may lack committed frames after the parent")?;
            }
            if let Some(reason) = crate::ClosureReason::of_epoch(&body) {
                write!(f, "; the cluster is closed after {reason}")?;
            }
            match body.opening {
                CommitStart::AtStart => Ok(()),
                CommitStart::AtOpen => f.write_str("; nothing is committed before its epoch open"),
            }
        }
        ClusterCommand::Tick(_) => f.write_str("tick"),
        ClusterCommand::EpochOpen(_) => f.write_str("epoch open"),
        ClusterCommand::Snapshot(body) => f.write_str(match body.why {
            SnapshotReason::Schedule => "snapshot: by the schedule",
            SnapshotReason::Asked => "snapshot: asked for",
        }),
        ClusterCommand::Quarantine(body) => {
            let position = Position { epoch: body.epoch, seq: body.seq, chain: body.chain };
            write!(f, "quarantine: what stands at {position} is not executed{}", operator(body.act))
        }
        ClusterCommand::RulesVersion(body) => match crate::schema::revision_of(body) {
            0 => write!(f, "rules version: {} from here on", { body.rules }),
            revision => write!(
                f,
                "rules version: {} from here on unless a later one is active, with revision {revision}",
                { body.rules }
            ),
        },
        ClusterCommand::GatewayPresence(body) => {
            let presence = match body.presence {
                Presence::Silent => "silent: its clients are cut off",
                Presence::Heard => "heard again",
            };
            write!(f, "gateway presence: gateway {} life {} is {presence}", { body.gateway }, {
                body.incarnation
            })
        }
        ClusterCommand::GatewayOpen(body) => {
            write!(f, "gateway open: a new life begins, wire version {}", { body.version })
        }
        ClusterCommand::ResetTime(body) => write!(f, "reset time{}", operator(body.act)),
        ClusterCommand::Propose(_) | ClusterCommand::WithdrawProposal(_) | ClusterCommand::AuditNote(_) => {
            write!(f, "{}{}", command.kind().name(), operator(command.act().unwrap_or_default()))
        }
    }
}
