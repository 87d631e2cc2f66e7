//! `lockstep chaos wallet`: nodes of every role are killed in two clusters that exchange money.

use super::report::SortedTimes;
use super::series::ScenarioResult;
use crate::goals::Goals;
use crate::wallet::{self, CLUSTER_NAMES, Kill, NO_RATE_LIMITS, WalletTrial};
use cluster::Role;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::Shutdown;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use std::io::Write;
use std::path::Path;
use wire::Nanos;

const ACCOUNTS: usize = 1_000;
const CLIENTS: usize = 4;
/// The roles on the way of a transfer.
const ROLES: [Role; 6] =
    [Role::Web, Role::Gateway, Role::Sequencer, Role::Engine, Role::Logger, Role::Supervisor];

/// Kills the active node of each role so many times, in a random order.
pub(super) fn run(
    plan: LocalPlan,
    (times, seed): (u64, u64),
    directory: &Path,
    shutdown: &Shutdown,
    out: &mut dyn Write,
) -> anyhow::Result<(ScenarioResult, Goals)> {
    let mut kills: Vec<Role> = (0..times).flat_map(|_| ROLES).collect();
    kills.shuffle(&mut SmallRng::seed_from_u64(seed));
    writeln!(out, "wallet: two clusters, {} rounds, {CLIENTS} clients over HTTP, seed {seed}", kills.len())?;
    let more = format!("{}\n[log]\n{NO_RATE_LIMITS}", plan.more);
    let (plan, binaries) = (LocalPlan { webs: 1, more, ..plan }, binaries_beside_this_one()?);
    let mut clusters = wallet::start_clusters(&plan, &CLUSTER_NAMES[..2], (&binaries, directory), shutdown)?;
    let trial = WalletTrial { accounts: ACCOUNTS, clients: CLIENTS, seed, kills };
    let report = wallet::run(&mut clusters, (&binaries.join("lockstep"), directory), &trial, shutdown, out)?;
    clusters.into_iter().try_for_each(LocalCluster::stop)?;
    let goals = report.write(&trial, out)?;
    goals.write(out)?;
    let times = |time: fn(&Kill) -> Nanos| {
        let times = SortedTimes::new(report.killed.iter().map(|kill| Some(time(kill))));
        [50, 100].map(|percent| times.percentile_ms(percent))
    };
    let result = ScenarioResult {
        done: report.killed.len() as u64,
        planned: trial.kills.len() as u64,
        gap: times(|kill| kill.longest),
        well: times(|kill| kill.recovery),
        broken: goals.broken().to_vec(),
        failure: None,
    };
    Ok((result, goals))
}
