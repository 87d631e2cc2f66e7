//! `lockstep demo --keep`: a cluster that runs until Ctrl-C, with order flow and a web page. A node that is killed on the page starts
//! again after a while.

use crate::load::command::FlowArgs;
use crate::load::{self, FlowShape, Pace, Plan, RunLength};
use anyhow::Context;
use cluster::Role;
use launcher::{EndedNode, LocalCluster, LocalPlan, stdout, token_of};
use node::{NodeEntry, Shutdown};
use std::io::Write;
use std::time::Duration;
use wire::Nanos;

/// Default requests per second: enough for steady trades, and slow enough that the ClOrdIDs last for hours.
const RATE: u64 = 200;
/// How long a killed node stays down.
const RESTART_DELAY: Nanos = Nanos(4 * Nanos::SECOND.0);
/// How often the nodes are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What a visitor can spend, in USD.
const VISITOR_MONEY: u64 = 1_000_000;
/// How far from the market an order may be priced, in percent.
const COLLAR_PERCENT: u8 = 20;

/// The same cluster with a web node whose page may kill other nodes. Bitcoin is traded in fractions.
pub(super) fn plan(mut preset: LocalPlan) -> LocalPlan {
    for instrument in preset.instruments.iter_mut().filter(|instrument| instrument.symbol == "BTC-USD") {
        (instrument.qty_decimals, instrument.lot) = (4, 100);
    }
    LocalPlan {
        webs: 1,
        guests: 1,
        visitor_money: Some(VISITOR_MONEY),
        collar_percent: Some(COLLAR_PERCENT),
        more: "[web]\ndemo = true\n".to_owned(),
        ..preset
    }
}

/// Runs until a shutdown is requested.
pub(super) fn run(
    mut cluster: LocalCluster,
    plan: &LocalPlan,
    drive: &FlowArgs,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    let configuration = cluster.configuration().clone();
    let page =
        configuration.nodes_of(Role::Web).find_map(|node| node.api).context("a web node is planned")?;
    let fix = *load::fix_addresses(&configuration).first().context("a gateway is planned")?;
    let (token, target) = (token_of(1), &configuration.fix.comp_id);
    writeln!(stdout(), "\nwatch and trade at http://{page}/#token={token}")?;
    writeln!(
        stdout(),
        "for clients of your own:\nexport FIX_PORT={} API=http://{page} TOKEN={token}",
        fix.port()
    )?;
    writeln!(stdout(), "FIX 4.4 at {fix}: SenderCompID GUEST1, TargetCompID {target}, no password")?;
    writeln!(stdout(), "Ctrl-C stops it")?;
    let flow = Plan {
        instruments: plan.instruments.clone(),
        pace: Pace::Rate(drive.rate.unwrap_or(RATE)),
        amount: RunLength::Time(Nanos(u64::MAX)),
        shape: FlowShape::Deep,
        ..drive.plan(&configuration, plan.comp_ids())
    };
    let stop = shutdown.clone();
    let driving = std::thread::Builder::new()
        .name("flow".to_owned())
        .spawn(move || load::run(&flow, &stop, &mut |_| {}))
        .context("cannot start the thread that sends orders")?;
    let mut ended: Vec<(Nanos, NodeEntry)> = Vec::new();
    while !shutdown.requested() {
        std::thread::park_timeout(POLL_INTERVAL);
        let now = cluster.clock().now();
        for EndedNode { node, .. } in cluster.take_ended()? {
            writeln!(
                stdout(),
                "{} has exited; it is restarted in {} s",
                node.name,
                RESTART_DELAY.0 / Nanos::SECOND.0
            )?;
            ended.push((now.saturating_add(RESTART_DELAY), node));
        }
        for (_, node) in ended.extract_if(.., |(due, _)| *due <= now) {
            cluster.start_node(&node)?;
        }
    }
    writeln!(stdout(), "stopping")?;
    if let Ok(Err(error)) = driving.join() {
        tracing::warn!("the order flow had errors: {error:#}");
    }
    cluster.stop().context("the cluster did not shut down cleanly")
}
