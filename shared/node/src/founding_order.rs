//! An operator's order to found a cluster, that is, to begin its log.
//!
//! A cluster whose disks are lost or not mounted looks like a new one, and would serve the opening balances a
//! second time. So supervisors begin a log only on this order. `lockstep found` and `lockstep up` give it by
//! writing a file into `cluster.data`. A supervisor that finds the file tells the others, and removes it as soon
//! as the cluster has a log.

use crate::Configuration;
use anyhow::Context;
use cluster::Role;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::PathBuf;

/// The name has a dot, so that it cannot be that of a node's directory.
const FILE: &str = "founding.order";

/// The place of the order on this host.
#[derive(Clone, Debug)]
pub struct FoundingOrder {
    data: PathBuf,
}

impl FoundingOrder {
    /// Names the place, without looking at it.
    #[must_use]
    pub fn of(configuration: &Configuration) -> Self {
        Self { data: configuration.data.clone() }
    }

    /// Gives the order. The caller has made sure that the cluster is new.
    ///
    /// # Errors
    /// `cluster.data` cannot be written.
    pub fn give(&self) -> anyhow::Result<()> {
        let write = || {
            std::fs::create_dir_all(&self.data)?;
            File::create(self.data.join(FILE))?;
            self.sync()
        };
        write().with_context(|| format!("cannot write into {}, which is cluster.data", self.data.display()))
    }

    /// Whether the order has been given, and not yet carried out.
    #[must_use]
    pub fn is_given(&self) -> bool {
        self.data.join(FILE).exists()
    }

    /// Removes the order, so that it cannot found the cluster again after a later loss.
    ///
    /// # Errors
    /// `cluster.data` cannot be written.
    pub fn remove(&self) -> anyhow::Result<()> {
        let path = self.data.join(FILE);
        match std::fs::remove_file(&path) {
            // Another supervisor of this host has removed it.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed
                .and_then(|()| self.sync())
                .with_context(|| format!("the cluster has been founded: delete {}", path.display())),
        }
    }

    fn sync(&self) -> io::Result<()> {
        File::open(&self.data)?.sync_all()
    }
}

impl Configuration {
    /// Whether a logger or a supervisor has ever run with this host's `cluster.data`.
    #[must_use]
    pub fn has_run_here(&self) -> bool {
        let has = |role, folder| self.nodes_of(role).any(|node| self.data_of(node).join(folder).exists());
        has(Role::Logger, "log") || has(Role::Supervisor, "control")
    }
}
