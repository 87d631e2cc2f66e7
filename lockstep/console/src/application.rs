//! What the commands need of an application.

use crate::up::Welcome;
use app::Agenda;
use cluster::Schema;
use engine_state::Replayer;
use node::{Configuration, Service, Started};
use std::path::{Path, PathBuf};

/// Gives each role its part of an application.
pub trait Application: Sync {
    /// Its messages.
    fn schema(&self) -> &'static dyn Schema;

    /// What its sequencers stamp by themselves.
    fn agenda(&self, configuration: &Configuration) -> Box<dyn Agenda>;

    /// Computes its events from a log.
    fn replayer(&self, configuration: &Configuration) -> Replayer;

    /// `gateway::open` with its frontend.
    fn open_gateway(&self, started: &Started) -> anyhow::Result<Box<dyn Service>>;

    /// `engine::open_machine` with its machine.
    fn open_engine(&self, started: &Started) -> anyhow::Result<Box<dyn Service>>;

    /// `engine::run_machine` with its machine.
    fn run_engine(&self, started: &Started) -> anyhow::Result<()>;

    /// Runs a node of a role outside the core until it is asked to stop.
    fn run_follower(&self, started: &Started) -> anyhow::Result<()>;

    /// The program that runs its nodes, or the directory of those of the exchange.
    fn binaries(&self) -> anyhow::Result<PathBuf>;

    /// Writes the configuration of a development cluster, whose files are in `data`.
    fn write_development(&self, path: &Path, data: &str) -> anyhow::Result<Configuration>;

    /// What `up` suggests to try.
    fn welcome(&self, configuration: &Configuration, path: &Path) -> Option<Welcome>;

    /// What is lost with the frames after a restored history.
    fn restore_warning(&self) -> &'static str;
}
