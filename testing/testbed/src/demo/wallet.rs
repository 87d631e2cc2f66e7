//! `lockstep demo --wallet`: transfers in and between clusters while nodes are killed, and balances that add up.

use super::DemoArgs;
use crate::wallet::{self, CLUSTER_NAMES, NO_RATE_LIMITS, WalletTrial};
use cluster::Role;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::Shutdown;
use std::io::Write;
use std::path::Path;

const CLIENTS: usize = 4;

/// The same cluster with a web node.
pub(super) fn plan(preset: LocalPlan) -> LocalPlan {
    LocalPlan { webs: 1, ..preset }
}

/// Starts the clusters, runs the transfers, and reports.
pub(super) fn run(
    args: &DemoArgs,
    plan: &LocalPlan,
    directory: &Path,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    let mut out = launcher::stdout();
    let (binaries, names) = (binaries_beside_this_one()?, &CLUSTER_NAMES[..usize::from(args.clusters)]);
    let plan = LocalPlan { more: format!("{}\n{NO_RATE_LIMITS}", plan.more), ..plan.clone() };
    let mut clusters = wallet::start_clusters(&plan, names, (&binaries, directory), shutdown)?;
    writeln!(out, "started {}, each with {}", names.join(", "), super::words(clusters[0].configuration()))?;
    let kills = vec![Role::Sequencer, Role::Engine, Role::Gateway];
    let trial = WalletTrial { accounts: args.accounts, clients: CLIENTS, seed: args.drive.seed, kills };
    let program = binaries.join("lockstep");
    let report = wallet::run(&mut clusters, (&program, directory), &trial, shutdown, &mut out)?;
    clusters.into_iter().try_for_each(LocalCluster::stop)?;
    let goals = report.write(&trial, &mut out)?;
    goals.write_if_missed_or(args.wants_goals(), &mut out)?;
    goals.check()?;
    let (executed, accounts) = (super::grouped(report.executed), super::grouped(args.accounts as u64));
    writeln!(
        out,
        "\n{executed} requests were executed on {accounts} accounts while {} processes were killed.",
        report.killed.len()
    )?;
    writeln!(
        out,
        "Every balance is what the clients counted: no money was lost or created.\nEvery guarantee held."
    )?;
    Ok(())
}
