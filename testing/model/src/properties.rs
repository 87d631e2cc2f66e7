//! The invariants that the exploration checks, and the cases that it must cover for the checks to mean
//! anything.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

/// An invariant of the protocol. It must hold in every state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Invariant {
    /// A released frame is final: every follower releases the same frame, and every later epoch's history has
    /// it.
    ReleasedIsFinal,
    /// A frame with the same epoch and number is the same frame in every log.
    OneHistory,
    /// An epoch has one `EpochStart`.
    OneStart,
    /// What a logger acknowledges in an epoch is in its log, with the epoch's `EpochStart` and everything
    /// before.
    AcknowledgedIsHeld,
    /// A logger serves only frames that the session's leader has sent.
    ServedWasSent,
    /// No assertion of a core fails, and no follower finds a history mismatch.
    NoFailedAssertion,
    /// Frames of a session extend a logger's log: the logger neither rejects them nor rewinds for ever.
    SessionExtendsLog,
}

impl Invariant {
    /// All invariants.
    pub const ALL: [Self; 7] = [
        Self::ReleasedIsFinal,
        Self::OneHistory,
        Self::OneStart,
        Self::AcknowledgedIsHeld,
        Self::ServedWasSent,
        Self::NoFailedAssertion,
        Self::SessionExtendsLog,
    ];

    /// The invariant as a sentence.
    #[must_use]
    pub const fn sentence(self) -> &'static str {
        match self {
            Self::ReleasedIsFinal => "a released frame is final",
            Self::OneHistory => "a frame with the same epoch and number is the same everywhere",
            Self::OneStart => "an epoch has one EpochStart",
            Self::AcknowledgedIsHeld => "what is acknowledged in an epoch is in the log, from its start on",
            Self::ServedWasSent => "a logger serves only what was sent",
            Self::NoFailedAssertion => "no assertion fails, and no follower finds a history mismatch",
            Self::SessionExtendsLog => "a session's frames extend a logger's log",
        }
    }
}

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    /// The invariant.
    pub invariant: Invariant,
    /// What was found.
    pub how: String,
}

impl Violation {
    /// A violation of this invariant.
    pub fn new(invariant: Invariant, how: impl Into<String>) -> Self {
        Self { invariant, how: how.into() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant.sentence(), self.how)
    }
}

/// A case that the exploration must cover. Each occurs only on the way to a possible violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(usize)]
pub enum CoveragePoint {
    /// An epoch began without frames that a logger held uncommitted.
    TailDropped,
    /// An epoch began with uncommitted frames.
    TailAdopted,
    /// A logger truncated its log.
    Truncation,
    /// A logger rewound to find where its log leaves the history.
    Rewind,
    /// An epoch began although the one before was granted and never began.
    SkippedEpoch,
    /// A frame was released in epoch 1.
    ReleasedIn1,
    /// A frame was released in epoch 2.
    ReleasedIn2,
    /// A frame was released in epoch 3.
    ReleasedIn3,
    /// A logger appended a deposed leader's frame after the next epoch had begun.
    DeposedLeaderAppended,
    /// A logger restarted during a session.
    Restarted,
    /// A logger crashed between a truncation and the append.
    CrashedInTruncation,
    /// The holder of the best log timed out while it was fetched.
    HolderSilent,
    /// The holder had served a part of its log by then.
    HolderSilentHalfway,
    /// The candidate then chose another log, and its epoch began.
    BegunAfterSilence,
    /// A logger that had lost its disk was promoted to a voter.
    LearnerPromoted,
    /// An epoch with this voter was recorded as started.
    LearnerStarted,
    /// An epoch without a removed voter was recorded as started.
    StartedWithFewerVoters,
    /// A logger repaired its log while another one was damaged too.
    RepairedBesideDamage,
    /// A logger could not repair its log, and gave up its incarnation.
    DamageGivenUp,
    /// The observer learned of a later epoch while it held uncommitted frames.
    ObserverVoided,
    /// The observer released a frame.
    ObserverReleased,
    /// The observer received an acknowledgement of an epoch that it does not follow.
    ObserverReceivedOtherEpoch,
    /// A frame was released in a reserved epoch that the supervisors had not granted.
    ReleasedBeforeActivation,
    /// A reserved epoch was granted while a change of voters was pending.
    ActivatedBeforeChange,
    /// The holder of a reserved epoch began it although a later one had been granted.
    ReservedBegunLate,
    /// An epoch began with a frame that only its candidate held.
    TailKept,
}

impl CoveragePoint {
    /// All cases.
    pub const ALL: [Self; 26] = [
        Self::TailDropped,
        Self::TailAdopted,
        Self::Truncation,
        Self::Rewind,
        Self::SkippedEpoch,
        Self::ReleasedIn1,
        Self::ReleasedIn2,
        Self::ReleasedIn3,
        Self::DeposedLeaderAppended,
        Self::Restarted,
        Self::CrashedInTruncation,
        Self::HolderSilent,
        Self::HolderSilentHalfway,
        Self::BegunAfterSilence,
        Self::LearnerPromoted,
        Self::LearnerStarted,
        Self::StartedWithFewerVoters,
        Self::RepairedBesideDamage,
        Self::DamageGivenUp,
        Self::ObserverVoided,
        Self::ObserverReleased,
        Self::ObserverReceivedOtherEpoch,
        Self::ReleasedBeforeActivation,
        Self::ActivatedBeforeChange,
        Self::ReservedBegunLate,
        Self::TailKept,
    ];
}

/// How often each case has occurred, over all explored steps.
#[derive(Debug, Default)]
pub struct Coverage([AtomicU64; CoveragePoint::ALL.len()]);

impl Coverage {
    /// Counts a case.
    pub fn record(&self, point: CoveragePoint) {
        self.0[point as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// How often a case has occurred.
    #[must_use]
    pub fn count(&self, point: CoveragePoint) -> u64 {
        self.0[point as usize].load(Ordering::Relaxed)
    }
}
