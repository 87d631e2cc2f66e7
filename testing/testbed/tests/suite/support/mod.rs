//! A cluster of real processes for a test, and waits that suit a slow machine.
#![allow(dead_code, reason = "each test file uses its part")]
#![allow(clippy::unwrap_used, reason = "what goes wrong here shall fail the test")]

pub(crate) mod browser;
pub(crate) mod client;
pub(crate) mod exchange;
pub(crate) mod hosts;
pub(crate) mod market;
pub(crate) mod marketplace;
pub(crate) mod monitoring;
pub(crate) mod wallet;
pub(crate) mod web;

use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan};
use node::{Configuration, Shutdown};
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// The limit of every wait, for the product's interfaces.
pub(crate) const PATIENCE: wire::Nanos = wire::Nanos(test_support::wait::PATIENCE.as_nanos() as u64);

/// A running cluster. It is killed on drop. It must live in the thread of its test, since the nodes end with the thread that started them.
pub(crate) struct Cluster {
    pub(crate) cluster: LocalCluster,
    pub(crate) directory: tempfile::TempDir,
}

/// The directory of the binaries.
pub(crate) fn binaries() -> &'static Path {
    static CONSOLE: LazyLock<PathBuf> = LazyLock::new(|| test_support::binaries::path_of("lockstep"));
    CONSOLE.parent().expect("a program is in a directory")
}

/// The binary of the operators' console.
pub(crate) fn lockstep() -> PathBuf {
    binaries().join("lockstep")
}

impl Cluster {
    /// Starts all nodes and waits until clients can log on.
    pub(crate) fn start(plan: &LocalPlan) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = plan.write(directory.path()).unwrap_or_else(|error| panic!("{error:#}"));
        let configuration = Configuration::load(&path).unwrap_or_else(|error| panic!("{error}"));
        let mut cluster =
            LocalCluster::start(configuration, binaries()).unwrap_or_else(|error| panic!("{error:#}"));
        cluster.wait_until_ready(&Shutdown::default()).unwrap_or_else(|error| panic!("{error:#}"));
        Self { cluster, directory }
    }

    /// The FIX addresses of all gateways.
    pub(crate) fn fix_addresses(&self) -> Vec<SocketAddrV4> {
        self.cluster.configuration().nodes.iter().filter_map(|node| node.fix).collect()
    }

    /// Stops the cluster. All nodes must still run, and must stop by themselves.
    pub(crate) fn stop(self) {
        drop(self.stop_and_leave());
    }

    /// Stops the cluster, and keeps its files as long as the returned directory exists.
    pub(crate) fn stop_and_leave(mut self) -> tempfile::TempDir {
        self.cluster.poll().unwrap_or_else(|error| panic!("{error:#}"));
        self.cluster.stop().unwrap_or_else(|error| panic!("{error:#}"));
        self.directory
    }
}

/// Whether the programs that the commands of the manual use are installed. Skips the test if not.
pub(crate) fn has_tools_of_manual() -> bool {
    use test_support::skip::{has, has_python, needs};
    has(needs::CURL, "curl", &["--version"]) && has_python()
}

/// The command that opens a closed cluster, and keeps its orders.
pub(crate) const OPEN: [&str; 9] =
    ["open", "--keep-orders", "--by", "test", "--why", "test", "--yes", "--patience", "60"];
