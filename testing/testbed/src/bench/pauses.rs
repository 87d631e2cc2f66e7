//! `lockstep bench pauses`: how long another member waits while one command closes, ends the day of, or cancels a large book,
//! or while a contract with many positions settles.

use super::positions::Holders;
use super::{median, resting, temporary_directory};
use crate::clients::fix_client::{EXCHANGE, FixClient, connect};
use anyhow::{Context, bail, ensure};
use exchange_config::ExchangeConfiguration as _;
use fix::tags::{self, msg_type};
use fix::{Config, Fields, timestamp};
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one, log_of};
use node::{Clock, Configuration, Shutdown};
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use wire::Nanos;

/// The operator's commands, and whether each cancels the orders. They are good till cancelled.
const COMMANDS: [(&str, bool); 4] = [
    ("phase closed --all", false),
    ("end-day", false),
    ("phase continuous --all", false),
    ("cancel --all", true),
];
const IN_FLIGHT: u64 = 2_000;
const PROBE_INTERVAL: Duration = Duration::from_millis(2);
/// How long the other member continues to send requests after a command is confirmed.
const AFTERMATH: Nanos = Nanos::SECOND;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(100);
/// How long the nodes may take to catch up before a measurement.
const CATCH_UP_TIMEOUT: Nanos = Nanos(100 * Nanos::SECOND.0);

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct PausesArgs {
    /// Orders that rest in the book. Their owner stays connected, and reads every report.
    #[arg(long, default_value_t = 1_000_000)]
    resting: u64,
    /// Measure only the settlement of a contract with this even number of positions, while the other member places orders.
    #[arg(long, default_value_t = 0, conflicts_with = "resting")]
    positions: usize,
    /// Runs, each with a new cluster; the result is the median.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Which nodes share a process.
    #[arg(long, value_enum, default_value = "three-hosts")]
    shape: Shape,
    /// Alternate runs with the binaries in this directory, for comparison.
    #[arg(long, value_name = "DIRECTORY")]
    binaries: Option<PathBuf>,
}

/// A member of the exchange.
struct Member {
    client: FixClient,
    clock: Clock,
    buffer: Vec<u8>,
}

impl Member {
    fn log_on(gateway: SocketAddr, comp_id: &str, clock: Clock) -> anyhow::Result<Self> {
        let SocketAddr::V4(gateway) = gateway else { bail!("{gateway} is not an IPv4 address") };
        let stream = connect(gateway, Ipv4Addr::LOCALHOST, None)?;
        stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        // No heartbeat comes between the answers.
        let config =
            Config { reset_on_logon: true, heartbeat_secs: 120, ..Config::initiator(comp_id, EXCHANGE) };
        let mut member =
            Self { client: FixClient::new(clock.now(), stream, config)?, clock, buffer: vec![0; 1 << 16] };
        member.receive(1)?;
        Ok(member)
    }

    /// Sends a message about the bid with this number.
    fn send(&mut self, kind: &str, order: u64, more: impl FnOnce(&mut Fields<'_>)) -> anyhow::Result<()> {
        Ok(self.client.send(self.clock.now(), kind, |fields| {
            fields.u64(tags::CL_ORD_ID, order);
            fields.raw(b"55=AMZN\x0154=1\x01");
            more(fields);
        })?)
    }

    fn bid(&mut self, order: u64) -> anyhow::Result<()> {
        let time = timestamp::to_text(self.clock.now());
        self.send(msg_type::NEW_ORDER_SINGLE, order, |fields| {
            fields.bytes(tags::TRANSACT_TIME, &time);
            fields.raw(b"38=1\x0140=2\x0159=1\x01");
            fields.decimal(tags::PRICE, 20_000 + order % 100, 2);
        })
    }

    /// Waits until it has received so many messages since it connected.
    fn receive(&mut self, messages: u64) -> anyhow::Result<()> {
        while self.client.received() < messages {
            let read = self.client.receive(self.clock.now(), &mut self.buffer)?;
            ensure!(read > 0, "no answer came within {ANSWER_TIMEOUT:?}");
        }
        Ok(())
    }

    fn ask_for_status(&mut self, _number: u64) -> anyhow::Result<()> {
        self.send(msg_type::ORDER_STATUS_REQUEST, 0, |_| {})
    }

    /// Sends one request after another until `is_done`, and returns the longest wait. `probe` sends a request that has
    /// exactly one response, and gets a new number each time.
    fn longest_wait(
        &mut self,
        probe: fn(&mut Self, u64) -> anyhow::Result<()>,
        is_done: impl Fn() -> bool,
    ) -> anyhow::Result<Nanos> {
        let (mut longest, mut busy_at) = (Nanos(0), self.clock.now());
        while self.clock.now().since(busy_at) < AFTERMATH {
            let (began, received) = (self.clock.now(), self.client.received());
            probe(self, received)?;
            self.receive(received + 1)?;
            longest = longest.max(self.clock.now().since(began));
            std::thread::park_timeout(PROBE_INTERVAL);
            busy_at = if is_done() { busy_at } else { self.clock.now() };
        }
        Ok(longest)
    }
}

/// How often a sequencer or an engine has been replaced.
fn takeovers(configuration: &Configuration) -> anyhow::Result<usize> {
    let (mut epochs, mut promotions) = (0, 0);
    for node in &configuration.nodes {
        let log = log_of(configuration, node)?;
        // Every supervisor logs each epoch.
        epochs = log.matches("epoch granted").count().max(epochs);
        promotions += log.matches("promoted:").count();
    }
    Ok(epochs + promotions)
}

/// Starts a cluster without snapshots, whose sessions are `CLIENT1` and `CLIENT2`. `limits` is its section `[engine]`.
fn start(
    shape: Shape,
    limits: &str,
    directory: &Path,
    binaries: &Path,
    shutdown: &Shutdown,
) -> anyhow::Result<LocalCluster> {
    let more = format!("[snapshot]\ncommands = 0\n{limits}");
    let local_events = super::build_rules::of(binaries)?.has_local_events();
    let plan = LocalPlan { sessions: 2, event_journals: 2, local_events, more, ..LocalPlan::of(shape) };
    let configuration = Configuration::load(&super::build_rules::write_plan(&plan, directory, binaries)?)?;
    let mut cluster = LocalCluster::start(configuration, binaries)?;
    cluster.wait_until_ready(shutdown)?;
    Ok(cluster)
}

/// The longest wait during a settlement, the takeovers, and the time from the first payment until the owner has the last
/// report. Times are in milliseconds.
fn measure_settlement(args: &PausesArgs, binaries: &Path, shutdown: &Shutdown) -> anyhow::Result<[f64; 3]> {
    let directory = temporary_directory()?;
    // The margin is for the holdings of the configured accounts.
    let limits = format!("[engine]\nholdings = {}\n", args.positions.saturating_add(1 << 16));
    let mut cluster = start(args.shape, &limits, directory.path(), binaries, shutdown)?;
    let mut holders = Holders::prepare(&cluster, args.positions)?;
    cluster.wait_until_settled(CATCH_UP_TIMEOUT, shutdown)?;
    let (clock, gateway) = (cluster.clock(), crate::load::fix_addresses(cluster.configuration())[0]);
    let mut other = Member::log_on(gateway, "CLIENT2", clock)?;
    let before = takeovers(cluster.configuration())?;
    let is_done = AtomicBool::new(false);
    let (longest, took) = std::thread::scope(|scope| {
        let waiting = scope.spawn(|| other.longest_wait(Member::bid, || is_done.load(Ordering::Relaxed)));
        let settled = holders.settle(&cluster, || {});
        is_done.store(true, Ordering::Relaxed);
        let Ok(longest) = waiting.join() else { bail!("a member's thread panicked") };
        let (_, took) = settled?;
        Ok((longest.context("the other member is not served")?, took))
    })?;
    let takeovers = takeovers(cluster.configuration())? - before;
    // The client would log warnings if it outlived the gateways.
    drop(holders);
    cluster.kill_all();
    Ok([longest.0 as f64 / 1e6, takeovers as f64, took.0 as f64 / 1e6])
}

/// For each command, the longest wait in milliseconds and the takeovers.
fn measure(args: &PausesArgs, binaries: &Path, shutdown: &Shutdown) -> anyhow::Result<Vec<[f64; 2]>> {
    let directory = temporary_directory()?;
    let mut cluster =
        start(args.shape, &resting::limits(args.resting), directory.path(), binaries, shutdown)?;
    let configuration = cluster.configuration().clone();
    let gateway = crate::load::fix_addresses(&configuration)[0];
    let mut owner = Member::log_on(gateway, "CLIENT1", cluster.clock())?;
    let mut other = Member::log_on(gateway, "CLIENT2", cluster.clock())?;
    for order in 0..args.resting {
        owner.bid(order)?;
        owner.receive(order.saturating_sub(IN_FLIGHT))?;
    }
    owner.receive(1 + args.resting)?;
    let mut figures = Vec::new();
    for (command, cancels) in COMMANDS {
        cluster.wait_until_settled(CATCH_UP_TIMEOUT, shutdown)?;
        let before = takeovers(&configuration)?;
        let reports = owner.client.received() + if cancels { args.resting } else { 0 };
        let words = command.split(' ').chain("--by bench --why bench --yes --patience 100".split(' '));
        let words: Vec<_> = words.collect();
        let is_confirmed = AtomicBool::new(false);
        let longest = std::thread::scope(|scope| {
            let waiting = scope.spawn(|| {
                let longest =
                    other.longest_wait(Member::ask_for_status, || is_confirmed.load(Ordering::Relaxed));
                longest.context("the other member is not served")
            });
            let reading = scope.spawn(|| owner.receive(reports).context("the owner lacks reports"));
            let confirmed = cluster.console(&words);
            let read = reading.join();
            is_confirmed.store(true, Ordering::Relaxed);
            let (Ok(read), Ok(longest)) = (read, waiting.join()) else { bail!("a member's thread panicked") };
            confirmed.and(read).and(longest)
        })?;
        figures.push([longest.0 as f64 / 1e6, (takeovers(&configuration)? - before) as f64]);
    }
    cluster.kill_all();
    Ok(figures)
}

fn run_settlements(
    args: &PausesArgs,
    builds: &[PathBuf],
    out: &mut dyn Write,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    let mut runs = Vec::new();
    for run in 1..=args.runs {
        let each = builds.iter().map(|binaries| measure_settlement(args, binaries, shutdown));
        runs.push(each.collect::<anyhow::Result<Vec<_>>>()?);
        writeln!(out, "run {run}: {:.0?}", runs[run - 1])?;
    }
    let heading = "  longest wait, ms   takeovers  settlement, ms".repeat(builds.len());
    write!(out, "\n{:<28}{heading}\n{:<28}", "medians", "contract settle")?;
    for build in 0..builds.len() {
        let [wait, takeovers, took] = [0, 1, 2].map(|at| median(runs.iter().map(|run| run[build][at])));
        write!(out, "{wait:>18.1}{takeovers:>12}{took:>16.0}")?;
    }
    Ok(writeln!(out)?)
}

pub(super) fn run(args: &PausesArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(args.resting > 0 && args.runs > 0, "every number must be above zero");
    let builds: Vec<_> = [binaries_beside_this_one()?].into_iter().chain(args.binaries.clone()).collect();
    if args.positions > 0 {
        return run_settlements(args, &builds, out, shutdown);
    }
    let mut runs = Vec::new();
    for run in 1..=args.runs {
        let each = builds.iter().map(|binaries| measure(args, binaries, shutdown));
        runs.push(each.collect::<anyhow::Result<Vec<_>>>()?);
        writeln!(out, "run {run}: {:.0?}", runs[run - 1])?;
    }
    writeln!(out, "\n{:<28}{}", "medians", "  longest wait, ms   takeovers".repeat(builds.len()))?;
    for (row, (command, _)) in COMMANDS.into_iter().enumerate() {
        write!(out, "{command:<28}")?;
        for build in 0..builds.len() {
            let [wait, takeovers] = [0, 1].map(|at| median(runs.iter().map(|run| run[build][row][at])));
            write!(out, "{wait:>18.1}{takeovers:>12}")?;
        }
        writeln!(out)?;
    }
    Ok(())
}
