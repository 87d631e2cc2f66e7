//! The traits of a replicated state machine.

use crate::{Divergence, EventSink};
use std::error::Error;
use std::fmt::Debug;
use std::io::{self, Read, Write};
use std::ops::RangeInclusive;
use wire::{Frame, Nanos, Outbound, Position, Rules};

/// Executes commands. The outcome depends on the frames alone: it reads no clock, draws no random numbers and does no I/O.
///
/// A command is executed before it is committed, and is undone by restoring a snapshot. So it has no effect but its events.
pub trait Executor: Sized {
    /// What is read of a frame once, to be announced and applied.
    type Command<'a>;

    /// If the frame cannot be read, [`Executor::apply`] says why.
    fn decode<'a>(frame: &Frame<'a>) -> Self::Command<'a>;

    /// A command will be applied soon, after those that were announced before it. The machine may load the memory that this will need.
    /// It must not change its state.
    #[inline]
    fn announce(&mut self, _next: &Decoded<'_, Self::Command<'_>>) {}

    /// Applies one frame, which may be one of the cluster's own, and writes its events. Their order is part of the outcome.
    ///
    /// # Errors
    /// This build cannot execute the command as it was meant, and has changed nothing.
    fn apply(
        &mut self,
        decoded: &Decoded<'_, Self::Command<'_>>,
        events: &mut EventSink,
    ) -> Result<(), Divergence>;

    /// Skips a command that made an engine panic, and answers its sender. Its content may change nothing in the state.
    ///
    /// # Errors
    /// As [`Executor::apply`].
    fn skip(&mut self, frame: &Frame<'_>, events: &mut EventSink) -> Result<(), Divergence>;
}

/// A frame with its command.
#[derive(Clone, Copy, Debug)]
pub struct Decoded<'a, C> {
    /// The frame.
    pub frame: Frame<'a>,
    /// What [`Executor::decode`] has made of it.
    pub command: C,
}

/// An [`Executor`] that an engine can create, store and restore.
pub trait Machine: Executor + Debug + Send + 'static {
    /// What an engine's configuration says about it, such as the memory to reserve.
    type Config: Clone + Debug + Send + Sync + 'static;
    /// Why no machine can have a configuration.
    type ConfigError: Error + Send + Sync + 'static;
    /// Why bytes are no state.
    type StateError: Error + Send + Sync + 'static;

    /// The newest version of its behaviour that this build has.
    const NEWEST_RULES: Rules;
    /// The versions of snapshots that [`Machine::restore`] reads.
    const SNAPSHOT_VERSIONS: RangeInclusive<u32>;

    /// A machine before the first frame.
    ///
    /// # Errors
    /// The configuration asks for too much.
    fn new(config: &Self::Config) -> Result<Self, Self::ConfigError>;

    /// The version of its behaviour that the log has activated.
    fn rules(&self) -> Rules;

    /// Writes the whole state, in an order that depends on the state alone. This runs in a forked child, so it must use no lock and
    /// no other thread.
    ///
    /// # Errors
    /// Those of `to`.
    fn snapshot(&self, to: &mut impl Write) -> io::Result<()>;

    /// The machine that wrote these bytes. `self` is a new one.
    ///
    /// # Errors
    /// They cannot be read, or do not fit its configuration.
    fn restore(self, from: &mut impl Read) -> Result<Self, RestoreError<Self::StateError>>;

    /// The version of what [`Machine::snapshot`] writes now.
    fn snapshot_version(&self) -> u32 {
        *Self::SNAPSHOT_VERSIONS.end()
    }

    /// Events for nodes that begin with a snapshot, and do not restore the machine. They have this cause and time, and `next` is
    /// the number of the first event after the snapshot.
    fn definitions(&self, _cause: Position, _timestamp: Nanos, _next: Outbound) -> Vec<u8> {
        Vec::new()
    }

    /// The events of one command for which memory is reserved. More take a moment longer.
    fn reserved_events(_config: &Self::Config) -> usize {
        64
    }

    /// Touches the memory that it has reserved, so that no command waits for the kernel.
    fn prefault(&mut self) {}

    /// The values of a configuration that change outcomes, if [`Machine::depends_on_config`]. An engine stops if the hot one has others.
    fn deciding_values(_config: &Self::Config) -> Vec<(String, u64)> {
        Vec::new()
    }

    /// Whether they do under these rules. Whatever the log can say is better said there.
    fn depends_on_config(_rules: Rules) -> bool {
        false
    }

    /// For the engine's status and metrics.
    fn gauges(&self) -> Gauges {
        Gauges::default()
    }

    /// A planted fault: it executes commands wrongly from now on.
    #[cfg(lockstep_planted)]
    fn misread(&mut self, _misreading: Misreading) {}
}

/// Why a machine is not restored.
#[derive(Debug)]
pub enum RestoreError<E> {
    /// An error of the reader.
    Io(io::Error),
    /// The bytes are no state. An older snapshot may be.
    Invalid(E),
    /// It was written under other [deciding values](Machine::deciding_values), so the log would have other outcomes here. The engine stops.
    OtherConfig(E),
}

/// How large a state is.
#[derive(Clone, Debug, Default)]
pub struct Gauges {
    /// The entries of its main table.
    pub entries: u64,
    /// The ids that it remembers to recognise repeated requests.
    pub remembered_ids: u64,
    /// What waits for an operator.
    pub open_problems: u64,
    /// The tables whose size an operator can raise.
    pub limits: Vec<Usage>,
    /// The other tables.
    pub tables: Vec<Usage>,
}

/// How full a table is.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// Its name.
    pub name: &'static str,
    /// Its rows.
    pub used: u32,
    /// The most that it holds.
    pub limit: u32,
}

/// A version of a machine's behaviour that is newer than this build.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("rules {asked} are asked for, but this build knows them up to {known} only")]
pub struct UnknownRules {
    /// The version that the log activates.
    pub asked: Rules,
    /// The latest version that this build knows.
    pub known: Rules,
}

/// How many commands ahead a driver announces them.
pub const LOOKAHEAD: usize = 24;

/// The commands to announce before the one at `at` is executed, if all of these are executed in their order.
#[inline]
#[must_use]
pub fn to_announce<T>(commands: &[T], at: usize) -> &[T] {
    if at == 0 {
        commands.get(1..commands.len().min(LOOKAHEAD + 1)).unwrap_or_default()
    } else {
        commands.get(at + LOOKAHEAD).map_or(&[], std::slice::from_ref)
    }
}

/// Which commands a machine misreads. It is not part of the state: a restored machine, or a replay of the log, reads correctly.
#[cfg(lockstep_planted)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Misreading {
    /// None.
    #[default]
    None,
    /// Those whose id begins with [`cluster::planted::DOUBLE_QTY`].
    ById,
    /// All.
    All,
}

/// When an engine's process misreads orders by their ClOrdID.
#[cfg(lockstep_planted)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PlantedMisreading {
    /// Never.
    #[default]
    Never,
    /// Until it is found wrong and begins again.
    Once,
    /// Always.
    Always,
}

#[cfg(lockstep_planted)]
impl PlantedMisreading {
    /// From `once` or `always`; anything else is never.
    #[must_use]
    pub fn of(word: &str) -> Self {
        match word {
            "once" => Self::Once,
            "always" => Self::Always,
            _ => Self::Never,
        }
    }
}
