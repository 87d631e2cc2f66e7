//! The interface through which the generic console commands use an application, such as the exchange.

use crate::up::Welcome;
use app::Agenda;
use engine_state::Replayer;
use node::{Configuration, Dialect, Service, Started};
use std::path::{Path, PathBuf};

/// Supplies the application-specific part of each role.
pub trait Application: Sync {
    /// The application's schema, and the reader of its configuration.
    fn dialect(&self) -> Dialect;

    /// The source of the commands that sequencers generate on their own.
    fn agenda(&self, configuration: &Configuration) -> Box<dyn Agenda>;

    /// Creates a replayer that recomputes the application's events from a log.
    fn replayer(&self, configuration: &Configuration) -> Replayer;

    /// Calls `gateway::open` with the application's frontend.
    fn open_gateway(&self, started: &Started) -> anyhow::Result<Box<dyn Service>>;

    /// Calls `engine::open_machine` with the application's state machine.
    fn open_engine(&self, started: &Started) -> anyhow::Result<Box<dyn Service>>;

    /// Calls `engine::run_machine` with the application's state machine.
    fn run_engine(&self, started: &Started) -> anyhow::Result<()>;

    /// Runs a node that only follows the cluster's output, such as a web node, publisher or reporter, until
    /// it is asked to stop.
    fn run_follower(&self, started: &Started) -> anyhow::Result<()>;

    /// The executable that runs the application's nodes or, for the exchange, the directory of its binaries.
    fn binaries(&self) -> anyhow::Result<PathBuf>;

    /// Writes the configuration of a development cluster, whose files are in `data`.
    fn write_development(&self, path: &Path, data: &str) -> anyhow::Result<Configuration>;

    /// The getting-started suggestions that `up` prints.
    fn welcome(&self, configuration: &Configuration, path: &Path) -> Option<Welcome>;

    /// The warning that tells the operator what is lost when a restore discards the frames after the backup.
    fn restore_warning(&self) -> &'static str;
}
