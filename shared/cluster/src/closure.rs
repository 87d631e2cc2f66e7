//! The *closed* state, in which a cluster that may have lost decisions waits for its operator.
//!
//! After a restore, a cancelled order may be open again, and a revoked key valid. Until an operator has repeated such
//! decisions and opens the cluster, two things keep it from acting:
//!
//! - The leader stops the log's time. Engines have no other clock, so no timer fires under any rules version.
//! - Gateways reject the requests that could trade or pay. The leader fences the gateway incarnations from before the
//!   closure, whose requests in flight were admitted without that check.
//!
//! The state is derived from the log. A marked `EpochStart` begins a closure, and the first frame with a later timestamp
//! ends it. Releases up to 0.6.0 neither write the mark nor stop the time, so a log in which they have traded is open.
//!
//! A cluster whose rules are below [`Rules::FLOOR`] waits for its operator too. Its leader stops the time in the same
//! way, and its gateways accept no logon. That needs no mark in the log, because the active rules show it, and it ends
//! with the command that activates newer ones.

use crate::AdminCommand;
use crate::text::Utc;
use serde::{Deserialize, Serialize};
use std::fmt;
use wire::command::{EpochStart, Tick};
use wire::operators::{OpenCluster, OperatorAction};
use wire::{ClusterCommand, ClusterCommandKind, Epoch, Frame, Nanos, Rules, Seq};

/// What an operator is told about a closed cluster.
pub const NEXT_STEP: &str = "Nothing trades or pays until you have repeated the lost decisions, and opened the cluster with `lockstep open`.";

/// What the clients and operators of an exchange are told while its rules are below the floor.
pub const EXCHANGE_BELOW_FLOOR: &str =
    "the cluster is closed under old rules, until an operator runs `lockstep rules 10`";
const _: () = assert!(Rules::FLOOR.0 == 10, "the text above must name the floor");

/// What the clients and operators of a service are told while its revision is below the floor.
pub const SERVICE_BELOW_FLOOR: &str =
    "the cluster is closed under an old revision, until an operator runs `activate`";

/// Why a cluster is closed. The numbers are stored in logs and snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(u8)]
pub enum ClosureReason {
    /// Its log was restored from a backup, an archive or a second site's copy.
    Restored = 1,
    /// An operator has continued without a majority of the loggers.
    LossAccepted = 2,
}

impl ClosureReason {
    const ALL: [Self; 2] = [Self::Restored, Self::LossAccepted];

    /// The reason with this stored number.
    #[must_use]
    pub fn of(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| *reason as u8 == number)
    }

    /// The reason for which this epoch closes the cluster, if it does.
    #[must_use]
    pub fn of_epoch(start: &EpochStart) -> Option<Self> {
        Self::of(start.reserved[0])
    }

    /// The reserved bytes of an `EpochStart` that closes the cluster for this reason.
    #[must_use]
    pub const fn mark(self) -> [u8; 6] {
        [self as u8, 0, 0, 0, 0, 0]
    }

    /// The text with which a client's request is rejected. It is short enough to fit into a command.
    #[must_use]
    pub const fn rejection(self) -> &'static str {
        match self {
            Self::Restored => {
                "the cluster is closed after a restore; send this again once an operator opens it"
            }
            Self::LossAccepted => {
                "the cluster is closed after a data loss; send this again once an operator opens it"
            }
        }
    }

    /// Whether a gateway's text is the [rejection](Self::rejection) of a closed cluster.
    #[must_use]
    pub fn is_rejection(text: &str) -> bool {
        Self::ALL.iter().any(|reason| reason.rejection() == text)
    }
}

impl fmt::Display for ClosureReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Restored => "a restore",
            Self::LossAccepted => "an accepted loss",
        })
    }
}

/// The state of a closed cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Closure {
    /// Why it is closed.
    pub reason: ClosureReason,
    /// The epoch that closed it, which identifies the closure.
    pub epoch: Epoch,
    /// The last frame before the closure.
    pub after: Seq,
    /// The time at which the log stands. Decisions from then on may be missing.
    pub since: Nanos,
}

impl Closure {
    /// The closure that this frame begins, if any.
    #[inline]
    #[must_use]
    pub fn begun_by(frame: &Frame<'_>) -> Option<Self> {
        if frame.header().kind != ClusterCommandKind::EpochStart as u8 {
            return None;
        }
        let Ok(ClusterCommand::EpochStart(start)) = frame.cluster_command() else { return None };
        let (epoch, since) = (frame.position().epoch, frame.header().timestamp);
        Some(Self { reason: ClosureReason::of_epoch(start)?, epoch, after: start.parent_seq, since })
    }

    /// The closure after a frame with this timestamp, or `None` if that frame ends it. An operator's `ResetTime` moves
    /// the time backwards, and leaves the cluster closed.
    #[inline]
    #[must_use]
    pub fn at(self, timestamp: Nanos) -> Option<Self> {
        (timestamp <= self.since).then_some(Self { since: timestamp, ..self })
    }

    /// The state of a cluster after `frame`, if it was `before` until then.
    #[inline]
    #[must_use]
    pub fn after_frame(before: Option<Self>, frame: &Frame<'_>) -> Option<Self> {
        Self::begun_by(frame).or_else(|| before?.at(frame.header().timestamp))
    }

    /// The operator's command that ends this closure.
    #[must_use]
    pub fn opening(&self, act: OperatorAction) -> AdminCommand {
        AdminCommand::of_with(&Tick {}, &OpenCluster { closed_in: self.epoch, act })
    }
}

impl fmt::Display for Closure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { reason, after, since, .. } = self;
        write!(
            f,
            "closed after {reason}: decisions from {} on, after frame {after}, may be missing",
            Utc(*since)
        )
    }
}

impl AdminCommand {
    /// The decision to open the cluster, if this command carries one.
    #[must_use]
    pub fn opening(&self) -> Option<OpenCluster> {
        let Ok((ClusterCommand::Tick(_), attached)) = self.cluster_command() else { return None };
        attached.value()
    }
}
