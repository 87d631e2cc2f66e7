//! The demo kills the process with the leading sequencer while clients trade, and starts it again.

use crate::chaos::health::{self, EndedProcesses};
use crate::chaos::measure::Records;
use crate::load::command::FlowArgs;
use crate::load::{Interruption, Plan, Report};
use anyhow::Context;
use cluster::Role;
use launcher::LocalCluster;
use node::Shutdown;
use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use wire::Nanos;

/// The process is killed after so many hundredths of the load's time.
const KILL_PERCENT: u64 = 40;
/// A shorter load is not interrupted: its clients could not come back before it ends.
const MIN_SECONDS: u64 = 4;
/// How long it stays down.
const DOWNTIME: Nanos = Nanos::SECOND;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A process that was killed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Outage {
    process: String,
    /// Just before and after, by the clock of the clients' records.
    began: Nanos,
    killed: Nanos,
    /// Where its gateways accepted clients.
    gateways: Vec<SocketAddr>,
}

/// Runs the load, and meanwhile the outage: none if a recording is replayed, if the load is short, or if there is only one process.
pub(super) fn drive(
    cluster: &mut LocalCluster,
    flow: &FlowArgs,
    plan: &Plan,
    shutdown: &Shutdown,
    out: &mut dyn Write,
) -> anyhow::Result<(Report, Option<Outage>)> {
    let kills = flow.input.is_none()
        && flow.seconds >= MIN_SECONDS
        && cluster.configuration().process_names().len() > 1;
    // Without an outage, no session may lose its connection.
    let plan = &Plan { reconnect: kills, ..plan.clone() };
    let stop = Shutdown::default();
    std::thread::scope(|scope| {
        let load = std::thread::Builder::new()
            .name("load".to_owned())
            .spawn_scoped(scope, || flow.run_plan(plan, &stop))
            .context("cannot start the thread that sends orders")?;
        let clock = cluster.clock();
        let kill_at = clock.now().saturating_add(Nanos(flow.seconds * Nanos::SECOND.0 / 100 * KILL_PERCENT));
        let mut outage = None;
        let mut is_down = false;
        let mut step = || -> anyhow::Result<()> {
            cluster.poll()?;
            let now = clock.now();
            match &outage {
                None if kills && now >= kill_at => {
                    let killed = kill_leader(cluster)?;
                    writeln!(out, "{} is killed, with the sequencer that led", killed.process)?;
                    (outage, is_down) = (Some(killed), true);
                }
                Some(Outage { process, killed, .. }) if is_down && now.since(*killed) >= DOWNTIME => {
                    cluster.start_process(process, None)?;
                    writeln!(out, "{process} is started again")?;
                    is_down = false;
                }
                _ => {}
            }
            Ok(())
        };
        let mut result = Ok(());
        while !load.is_finished() {
            if shutdown.requested() || result.is_err() {
                stop.request();
            } else {
                result = step();
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        let report = load.join().map_err(|_| anyhow::anyhow!("the thread that sends orders panicked"))?;
        result?;
        if let (true, Some(Outage { process, .. })) = (is_down, &outage) {
            cluster.start_process(process, None)?;
        }
        Ok((report?, outage))
    })
}

fn kill_leader(cluster: &mut LocalCluster) -> anyhow::Result<Outage> {
    let (configuration, clock) = (cluster.configuration(), cluster.clock());
    let none_ended = EndedProcesses::new();
    let leader = health::active(configuration, cluster.board(), Role::Sequencer, &none_ended, clock.now());
    let leader = leader.and_then(|(id, _)| configuration.node_by_id(id)).context("no sequencer leads")?;
    let process = configuration.process_name(leader).to_owned();
    let of_process = configuration.nodes.iter().filter(|node| configuration.process_name(node) == process);
    let gateways = of_process.filter_map(|node| node.fix).map(SocketAddr::V4).collect();
    let began = clock.now();
    cluster.kill_process(&process)?;
    Ok(Outage { process, began, killed: clock.now(), gateways })
}

impl Outage {
    /// What clients noticed, from their records in this directory.
    pub(super) fn words(&self, directory: &Path, report: &Report) -> anyhow::Result<String> {
        let ms = |nanos: Nanos| nanos.0 / Nanos::MILLI.0;
        let gap = Records::read(directory)?.gap(self.began, self.killed);
        let waited = match gap {
            Some(gap) => format!("Trading continued after {} ms", ms(gap)),
            None => "No client received a report afterwards".to_owned(),
        };
        let back = report.interruptions.iter().map(|lost| Some(lost.reconnected_at?.since(lost.lost_at)));
        let moved = match back.collect::<Option<Vec<_>>>() {
            Some(times) => times.into_iter().max().map_or_else(String::new, |longest| {
                format!(
                    "; the clients of that process logged on at another gateway within {} ms",
                    ms(longest)
                )
            }),
            None => "; some clients of that process could not log on at another gateway".to_owned(),
        };
        Ok(format!("The leading process, {}, was killed meanwhile. {waited}{moved}.", self.process))
    }

    /// Connections that were lost though their gateway had not been killed.
    pub(super) fn dropped_sessions(&self, report: &Report) -> u64 {
        let is_dropped = |lost: &&Interruption| !self.gateways.contains(&lost.gateway);
        report.interruptions.iter().filter(is_dropped).count() as u64
    }

    /// Requests without an answer that were not on a connection when it was lost. What was with a killed gateway may be lost with it,
    /// and its client knows that.
    pub(super) fn unexplained(directory: &Path, report: &Report) -> anyhow::Result<u64> {
        let path = directory.join("requests.csv");
        let context = || format!("cannot read {}", path.display());
        let mut reader = csv::Reader::from_path(&path).with_context(context)?;
        let header = reader.headers().with_context(context)?.clone();
        let column = |name: &str| {
            let found = header.iter().position(|column| column == name);
            found.with_context(|| format!("{} has no column {name}", path.display()))
        };
        let (client, sent, first) = (column("client")?, column("sent_ns")?, column("first_report_ns")?);
        let mut unexplained = 0;
        for row in reader.records() {
            let row = row.with_context(context)?;
            let sent_at = Nanos(row[sent].parse().with_context(context)?);
            let is_lost = |lost: &Interruption| lost.client == row[client] && lost.lost_at >= sent_at;
            if row[first].is_empty() && !report.interruptions.iter().any(is_lost) {
                unexplained += 1;
            }
        }
        Ok(unexplained)
    }
}
