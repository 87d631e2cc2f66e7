//! The traits that an application implements to run as a replicated state machine.
//!
//! [`Executor`] turns commands into events, and [`Machine`] adds construction and snapshots. Implementations
//! must be deterministic. Every engine executes the same log independently, and failover, recovery by replay
//! and divergence detection all rely on the results being identical.
//!
//! Changes in behaviour are tied to a *rules version* that is activated in the log, so a newer build replays
//! old frames with their original results.

use crate::{Divergence, EventSink};
use std::error::Error;
use std::fmt::Debug;
use std::io::{self, Read, Write};
use std::ops::RangeInclusive;
use wire::{ClusterCommandKind, Frame, Nanos, Outbound, Position, Rules};

/// Executes commands deterministically. The outcome must depend only on the frames, so an implementation must
/// not read a clock, draw random numbers or do I/O.
///
/// Commands are executed speculatively, before they commit, and are rolled back by restoring a snapshot. A
/// command must therefore have no external effect other than its events.
pub trait Executor: Sized {
    /// A decoded command. A frame is decoded once, and the result is used for both `announce` and `apply`.
    type Command<'a>;

    /// Decodes a frame's command. Any decoding error is deferred and reported by [`Executor::apply`].
    fn decode<'a>(frame: &Frame<'a>) -> Self::Command<'a>;

    /// A prefetch hint: this command will be applied soon, after those announced before it. The machine may
    /// prefetch the memory that it will need, but must not change its state.
    #[inline]
    fn announce(&mut self, _next: &Decoded<'_, Self::Command<'_>>) {}

    /// Applies one frame and emits its events, in a deterministic order. The frame may be one of the
    /// cluster's own commands.
    ///
    /// # Errors
    /// This build cannot execute the command correctly. The state is unchanged.
    fn apply(
        &mut self,
        decoded: &Decoded<'_, Self::Command<'_>>,
        events: &mut EventSink,
    ) -> Result<(), Divergence>;

    /// Skips a quarantined command (one that made an engine panic) and responds to its sender. The command's
    /// content must not affect the state.
    ///
    /// # Errors
    /// As [`Executor::apply`].
    fn skip(&mut self, frame: &Frame<'_>, events: &mut EventSink) -> Result<(), Divergence>;
}

/// A frame together with its decoded command.
#[derive(Clone, Copy, Debug)]
pub struct Decoded<'a, C> {
    /// The frame.
    pub frame: Frame<'a>,
    /// The result of [`Executor::decode`] for the frame.
    pub command: C,
}

/// An [`Executor`] that an engine can create, store and restore.
pub trait Machine: Executor + Debug + Send + 'static {
    /// The machine's settings from the engine's configuration, such as how much memory to reserve.
    type Config: Clone + Debug + Send + Sync + 'static;
    /// The error for a configuration from which no machine can be created.
    type ConfigError: Error + Send + Sync + 'static;
    /// The error for snapshot data that cannot be restored.
    type StateError: Error + Send + Sync + 'static;

    /// The newest rules version that this build implements.
    const NEWEST_RULES: Rules;
    /// The versions of snapshots that [`Machine::restore`] reads.
    const SNAPSHOT_VERSIONS: RangeInclusive<u32>;

    /// Creates a machine in its initial state, before the first frame.
    ///
    /// # Errors
    /// The configuration exceeds what the machine supports.
    fn new(config: &Self::Config) -> Result<Self, Self::ConfigError>;

    /// The name of a kind of command, for messages to operators.
    #[must_use]
    fn command_name(kind: u8) -> Option<&'static str> {
        ClusterCommandKind::of(kind).map(ClusterCommandKind::name)
    }

    /// The rules version that the log has activated.
    fn rules(&self) -> Rules;

    /// Serialises the whole state canonically, so that equal states produce equal bytes. This runs in a
    /// forked child process, so it must not take locks or rely on other threads.
    ///
    /// # Errors
    /// Writing to `to` failed.
    fn snapshot(&self, to: &mut impl Write) -> io::Result<()>;

    /// Loads a snapshot into `self`, which must be newly created.
    ///
    /// # Errors
    /// The snapshot cannot be read, or is incompatible with the machine's configuration.
    fn restore(self, from: &mut impl Read) -> Result<Self, RestoreError<Self::StateError>>;

    /// Checks that a new snapshot can be restored, before it replaces an older one. This runs in the child
    /// process that wrote the snapshot. The default implementation checks nothing and relies on the file's
    /// checksums, which avoids the memory for a second copy of the state.
    ///
    /// # Errors
    /// [`Machine::restore`] would fail.
    fn check_snapshot(_from: &mut impl Read) -> io::Result<()> {
        Ok(())
    }

    /// The format version that [`Machine::snapshot`] would write for the current state.
    fn snapshot_version(&self) -> u32 {
        *Self::SNAPSHOT_VERSIONS.end()
    }

    /// Encodes the state that other nodes need, such as the exchange's reference data, as a list of events to
    /// be stored in a snapshot. Gateways, sequencers and followers that start from the snapshot read these
    /// events instead of restoring the whole machine. The events carry the given originating position
    /// (`cause`) and timestamp. `next` is the number of the first event after the snapshot.
    fn definitions(&self, _cause: Position, _timestamp: Nanos, _next: Outbound) -> Vec<u8> {
        Vec::new()
    }

    /// How many events per command to preallocate memory for. A command that emits more pays for growing the
    /// buffer.
    fn reserved_events(_config: &Self::Config) -> usize {
        64
    }

    /// Touches all reserved memory up front, so that no command incurs a page fault.
    fn prefault(&mut self) {}

    /// The configuration values that affect outcomes when [`Machine::depends_on_config`] is true. An engine
    /// stops if its values differ from the hot engine's.
    fn deciding_values(_config: &Self::Config) -> Vec<(String, u64)> {
        Vec::new()
    }

    /// Whether outcomes depend on the local configuration under this rules version. Prefer recording such
    /// settings in the log.
    fn depends_on_config(_rules: Rules) -> bool {
        false
    }

    /// The size of the state, for the engine's status and metrics.
    fn gauges(&self) -> Gauges {
        Gauges::default()
    }

    /// The number of requests and timers that have panicked and were rolled back since the machine was created
    /// or restored.
    fn panics(&self) -> u64 {
        0
    }

    /// The number of timers that have panicked or were quarantined since the machine was created or restored.
    fn lost_timers(&self) -> u64 {
        0
    }

    /// Fault injection for tests: makes the machine execute commands incorrectly from now on.
    #[cfg(lockstep_planted)]
    fn misread(&mut self, _misreading: Misreading) {}
}

/// Why restoring a machine from a snapshot failed.
#[derive(Debug)]
pub enum RestoreError<E> {
    /// Reading the snapshot failed.
    Io(io::Error),
    /// The snapshot does not contain a valid state. An older snapshot may still work.
    Invalid(E),
    /// The snapshot was written with different values for the [settings that affect
    /// outcomes](Machine::deciding_values), so this engine would compute different outcomes from the log. The
    /// engine stops.
    OtherConfig(E),
}

/// Measurements of the size of a machine's state.
#[derive(Clone, Debug, Default)]
pub struct Gauges {
    /// The number of entries in the machine's main table.
    pub entries: u64,
    /// The number of idempotency keys retained to detect duplicate requests.
    pub remembered_ids: u64,
    /// The number of problems that need an operator's attention.
    pub open_problems: u64,
    /// The usage of the tables whose capacity an operator can raise.
    pub limits: Vec<Usage>,
    /// The usage of the tables whose capacity an operator cannot raise.
    pub tables: Vec<Usage>,
}

/// How full a table is.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// The table's name.
    pub name: &'static str,
    /// The number of rows in use.
    pub used: u32,
    /// The table's capacity in rows.
    pub limit: u32,
}

/// The log activates a rules version that is newer than this build supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("rules {asked} are asked for, but this build knows them up to {known} only")]
pub struct UnknownRules {
    /// The version that the log activates.
    pub asked: Rules,
    /// The latest version that this build knows.
    pub known: Rules,
}

/// The prefetch distance: how many commands ahead of execution a driver calls `announce`.
pub const LOOKAHEAD: usize = 24;

/// The commands to announce (prefetch) just before executing `commands[at]`, when the batch is executed in
/// order. The first call fills the lookahead window, and each later call adds one command.
#[inline]
#[must_use]
pub fn to_announce<T>(commands: &[T], at: usize) -> &[T] {
    if at == 0 {
        commands.get(1..commands.len().min(LOOKAHEAD + 1)).unwrap_or_default()
    } else {
        commands.get(at + LOOKAHEAD).map_or(&[], std::slice::from_ref)
    }
}

/// Fault injection: which commands a machine executes incorrectly. The setting is not part of the state, so a
/// restored machine or a replay of the log behaves correctly.
#[cfg(lockstep_planted)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Misreading {
    /// Execute all commands correctly.
    #[default]
    None,
    /// Misread commands whose id begins with [`cluster::planted::DOUBLE_QTY`].
    ById,
    /// Misread commands regardless of their id.
    All,
}

/// Fault injection: for how long an engine process deliberately executes orders incorrectly if their ClOrdID
/// has a special prefix.
#[cfg(lockstep_planted)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PlantedMisreading {
    /// Never.
    #[default]
    Never,
    /// Until the engine is found to have diverged and rebuilds its state.
    Once,
    /// Even after the engine rebuilds its state.
    Always,
}

#[cfg(lockstep_planted)]
impl PlantedMisreading {
    /// Parses `once` or `always`. Any other string means `Never`.
    #[must_use]
    pub fn of(word: &str) -> Self {
        match word {
            "once" => Self::Once,
            "always" => Self::Always,
            _ => Self::Never,
        }
    }
}
