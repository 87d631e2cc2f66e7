//! `lockstep coordinate`.

use crate::{Configuration, comparison, service};
use anyhow::ensure;
use std::io::Write;
use std::path::PathBuf;

/// The arguments of `lockstep coordinate`.
#[derive(Clone, Debug, clap::Args)]
pub struct CoordinateArgs {
    /// The clusters, and how their web nodes are reached. The file holds tokens.
    #[arg(long, value_name = "FILE", default_value = "coordinator.toml")]
    config: PathBuf,
    /// Compare the books of all clusters once, transfer by transfer, instead of carrying money. It can be done at any time.
    #[arg(long)]
    compare: bool,
    /// End when the process that has started this one ends.
    #[arg(long, hide = true)]
    with_parent: bool,
}

impl CoordinateArgs {
    /// Carries money until the process is told to stop, or compares the books.
    ///
    /// # Errors
    /// The configuration is not valid, or the books differ.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        if self.with_parent {
            node::args::end_with_parent()?;
        }
        let configuration = Configuration::read(&self.config)?;
        if !self.compare {
            let shutdown = node::args::become_service()?;
            return service::run(configuration, &shutdown);
        }
        let found = comparison::run(&configuration)?;
        found.differences.iter().try_for_each(|difference| writeln!(out, "{difference}"))?;
        let differences = found.differences.len();
        writeln!(
            out,
            "{} transfers are in the books of both sides, {} have arrived and are not posted yet, {} wait for a coordinator, {differences} differ",
            found.agreed, found.in_flight, found.waiting
        )?;
        ensure!(differences == 0, "the books of the clusters differ");
        Ok(())
    }
}
