//! Deliberate protocol bugs (planted faults) that tests switch on, to prove that the simulator and the model
//! checker detect them.
//!
//! They exist only in builds with `--cfg lockstep_planted`, which release builds refuse. In all other builds
//! [`planted`] is a constant `false`, and the compiler removes its uses.

#[cfg(all(lockstep_planted, not(debug_assertions)))]
compile_error!("lockstep_planted is for tests: no build without debug assertions may have it");

/// A deliberate protocol bug that a test can switch on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u32)]
pub enum Fault {
    /// A logger acknowledges frames before it has written them.
    AcknowledgeBeforeWriting = 1,
    /// A logger forgets its promise when it restarts.
    ForgetPromise,
    /// A sequencer adopts the longest log instead of the one with the highest epoch.
    AdoptLongest,
    /// A logger does not truncate its log where it differs from the history.
    SkipTruncation,
    /// A logger's acknowledgements count towards a commit even if they come from another incarnation (copy of
    /// its log) than the one that has the vote.
    CountStaleIncarnation,
    /// A gateway publishes events of uncommitted frames.
    ReleaseBeforeCommit,
    /// After an epoch change a follower continues after its last sequence number, without comparing the
    /// histories.
    CompareSeqOnly,
    /// A logger acknowledges frames for its promised epoch before it holds the start of that epoch.
    LabelWithPromisedEpoch,
    /// A restarted sequencer continues in the epoch of its former process.
    ContinueEpoch,
    /// Events are matched to frames by the sequence number only, and not by the position.
    JudgeEventByNumber,
    /// Acknowledgements of different epochs are counted together.
    MixEpochs,
    /// A sequencer begins its epoch with one logger's promise instead of a majority's.
    SinglePromiseQuorum,
    /// Frames of an old epoch commit before the new epoch's `EpochStart` does. This plants two bugs, since
    /// either alone is harmless: loggers acknowledge such frames, and the commit rule counts them.
    CommitBeforeStart,
    /// A gateway drops a command from its retransmission buffer once it is sequenced, without waiting for the
    /// commit.
    ReleaseWhenSequenced,
    /// A logger in a new epoch still accepts frames of the old sequencer.
    AcceptOldLeader,
    /// A new sequencer forgets how many commands of each gateway are in the stream.
    ForgetFifo,
    /// A logger keeps its incarnation, and so its vote, after unsynced frames were lost with the page cache.
    TrustDroppedCache,
    /// A logger keeps its incarnation, and so its vote, after a failed sync that may have lost frames.
    TrustFailedSync,
    /// A logger keeps using an incarnation number after the supervisors have issued it a newer one.
    KeepReplacedIncarnation,
    /// A sequencer leads although no majority confirms its clock.
    LeadWithAnyClock,
    /// A sequencer adopts every step of its host's clock.
    AdoptAnyStep,
    /// A logger truncates its log at a corrupt frame, yet keeps its vote.
    DamageAsAbsent,
    /// A logger does not fetch damaged frames from the others.
    SkipRepair,
    /// A supervisor that is cut off from a majority of the loggers stays leader and keeps making decisions.
    LeadWhileDeaf,
    /// Supervisors do not notice that a logger's disk has gone back in time.
    TrustOldDisk,
    /// A gateway does not report that its clients get no answers.
    HideUnserved,
    /// After a recovery, the supervisors continue with the next epoch and term that they know to be unused.
    SkipFence,
    /// The supervisors reserve an epoch before the granted one has started, so its voters may lack the log.
    ReserveBeforeStart,
    /// The supervisors reserve a later epoch than the next one, and grant epochs below it.
    ReserveHighEpoch,
    /// A logger's promise becomes durable only together with the first frame of that epoch.
    PromiseWithFirstFrame,
}

impl Fault {
    /// The faults that only wrong clocks and bit rot reveal.
    pub const OF_HOSTS: [Self; 4] =
        [Self::LeadWithAnyClock, Self::AdoptAnyStep, Self::DamageAsAbsent, Self::SkipRepair];

    /// The faults that show up only under partial network failures or when a disk is rolled back.
    pub const OF_NETWORKS: [Self; 3] = [Self::LeadWhileDeaf, Self::TrustOldDisk, Self::HideUnserved];

    /// The unsafe ways to make a failover faster. Only the model checker reaches the schedules that reveal them.
    pub const OF_MODEL: [Self; 3] =
        [Self::ReserveBeforeStart, Self::ReserveHighEpoch, Self::PromiseWithFirstFrame];

    /// All faults but those of [`Fault::OF_MODEL`].
    pub const ALL: [Self; 27] = [
        Self::AcknowledgeBeforeWriting,
        Self::ForgetPromise,
        Self::AdoptLongest,
        Self::SkipTruncation,
        Self::CountStaleIncarnation,
        Self::ReleaseBeforeCommit,
        Self::CompareSeqOnly,
        Self::LabelWithPromisedEpoch,
        Self::ContinueEpoch,
        Self::JudgeEventByNumber,
        Self::MixEpochs,
        Self::SinglePromiseQuorum,
        Self::CommitBeforeStart,
        Self::ReleaseWhenSequenced,
        Self::AcceptOldLeader,
        Self::ForgetFifo,
        Self::TrustDroppedCache,
        Self::TrustFailedSync,
        Self::KeepReplacedIncarnation,
        Self::LeadWithAnyClock,
        Self::AdoptAnyStep,
        Self::DamageAsAbsent,
        Self::SkipRepair,
        Self::LeadWhileDeaf,
        Self::TrustOldDisk,
        Self::HideUnserved,
        Self::SkipFence,
    ];
}

/// In fault-injection builds, an engine panics on a new order whose client order id has this prefix. Tests
/// use it to check that the cluster survives such a panic. Unlike a `Fault`, it is not a protocol bug that
/// the checkers should report.
pub const POISON: &[u8] = b"POISON";

/// Whether an order with this client order id makes engines panic.
#[cfg(lockstep_planted)]
#[must_use]
pub fn is_poison(name: &[u8]) -> bool {
    name.starts_with(POISON)
}

/// Always false in a build without planted faults.
#[cfg(not(lockstep_planted))]
#[must_use]
#[inline(always)]
pub const fn is_poison(_: &[u8]) -> bool {
    false
}

/// In builds with planted faults, an engine that was told to diverge doubles the quantity of a new order
/// whose client order id has this prefix.
pub const DOUBLE_QTY: &[u8] = b"DOUBLE_QTY";

#[cfg(lockstep_planted)]
static CHOSEN: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);

/// Plants one fault in this process, or none.
#[cfg(lockstep_planted)]
pub fn plant(fault: Option<Fault>) {
    CHOSEN.store(fault.map_or(0, |fault| fault as u32), std::sync::atomic::Ordering::Relaxed);
}

/// Whether this fault is planted.
#[cfg(lockstep_planted)]
#[must_use]
pub fn planted(fault: Fault) -> bool {
    CHOSEN.load(std::sync::atomic::Ordering::Relaxed) == fault as u32
}

/// Always false in a build without planted faults.
#[cfg(not(lockstep_planted))]
#[must_use]
#[inline(always)]
pub const fn planted(_: Fault) -> bool {
    false
}

/// Whether any fault is planted.
#[cfg(lockstep_planted)]
#[must_use]
pub fn is_any_planted() -> bool {
    CHOSEN.load(std::sync::atomic::Ordering::Relaxed) != 0
}

/// Always false in a build without planted faults.
#[cfg(not(lockstep_planted))]
#[must_use]
#[inline(always)]
pub const fn is_any_planted() -> bool {
    false
}
