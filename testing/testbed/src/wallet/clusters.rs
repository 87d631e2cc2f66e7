//! Clusters of this machine that have wallets, and what their clients share.

use super::STARTING_CENTS;
use super::coordinators::add_key;
use anyhow::Context;
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan};
use node::{Clock, Configuration, Shutdown};
use std::net::SocketAddrV4;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};

/// The names of the clusters of demos and benchmarks.
pub const CLUSTER_NAMES: [&str; 3] = ["london", "frankfurt", "tokyo"];
/// A web node's limits are for many clients. Here all come from one address and have one key.
pub const NO_RATE_LIMITS: &str = "[web]\nmax_rate = 4000000000\nmax_key_rate = 4000000000\n";

/// Starts a cluster of this plan under each name, with these binaries, in a directory of its own within this one. The plan has a web node.
///
/// # Errors
/// One does not come up.
pub fn start_clusters(
    plan: &LocalPlan,
    names: &[impl AsRef<str>],
    (binaries, directory): (&Path, &Path),
    shutdown: &Shutdown,
) -> anyhow::Result<Vec<LocalCluster>> {
    let start = |name: &str| {
        let directory = directory.join(name);
        std::fs::create_dir_all(&directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let plan = LocalPlan { name: Some(name.to_owned()), ..plan.clone() };
        let configuration = Configuration::load(&plan.write(&directory)?)?;
        let data = configuration.data.display();
        anyhow::ensure!(
            !configuration.data.exists(),
            "{data} holds the data of an earlier run: move it away"
        );
        add_key(&directory)?;
        let mut cluster = LocalCluster::start(configuration, binaries)?;
        cluster.wait_until_ready(shutdown)?;
        Ok(cluster)
    };
    names.iter().map(|name| start(name.as_ref())).collect()
}

/// The accounts of some clusters. They take turns: the first account is in the first cluster, the next one in the second.
pub(crate) struct Wallets {
    pub(crate) clock: Clock,
    /// The web node of each cluster.
    pub(crate) addresses: Vec<SocketAddrV4>,
    /// The names of the clusters.
    pub(crate) names: Vec<String>,
    /// The account of each cluster from which the others get their money.
    pub(super) treasuries: Vec<String>,
    /// What each account must have, in cents.
    pub(super) expected: Vec<AtomicI64>,
    /// The clients are to stop.
    pub(super) stop: AtomicBool,
    /// The number of answered requests.
    pub(super) answered: AtomicU64,
    /// The longest time until a request was answered, in nanoseconds, since it was last set to 0.
    pub(super) longest: AtomicU64,
}

impl Wallets {
    /// So many accounts in these clusters. They are not opened yet.
    pub(crate) fn of(clusters: &[LocalCluster], accounts: usize) -> anyhow::Result<Self> {
        let configurations = || clusters.iter().map(LocalCluster::configuration);
        let address = |cluster: &Configuration| cluster.nodes_of(Role::Web).find_map(|node| node.api);
        let treasury = |cluster: &Configuration| {
            let session = cluster.venue().sessions.iter().find(|session| session.comp_id == "WEB1")?;
            Some(cluster.venue().account_of(session)?.to_string())
        };
        Ok(Self {
            clock: clusters.first().context("there is a cluster")?.clock(),
            addresses: configurations()
                .map(address)
                .collect::<Option<_>>()
                .context("a web node is planned")?,
            names: configurations().map(|cluster| cluster.name.clone()).collect(),
            treasuries: configurations()
                .map(treasury)
                .collect::<Option<_>>()
                .context("WEB1 has an account")?,
            expected: (0..accounts).map(|_| AtomicI64::new(STARTING_CENTS)).collect(),
            stop: AtomicBool::new(false),
            answered: AtomicU64::new(0),
            longest: AtomicU64::new(0),
        })
    }
}
