//! `lockstep bench pauses`: how long another member waits while one command closes, ends the day of, or cancels a large book.

use super::{median, resting, temporary_directory};
use crate::clients::fix_client::{EXCHANGE, FixClient, connect};
use anyhow::{Context, bail, ensure};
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
/// How long the other member continues to send status requests after a command is confirmed.
const AFTERMATH: Nanos = Nanos::SECOND;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(100);

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct PausesArgs {
    /// Orders that rest in the book. Their owner stays connected, and reads every report.
    #[arg(long, default_value_t = 1_000_000)]
    resting: u64,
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

    /// Asks for the state of an order again and again until `is_done`, and returns the longest wait.
    fn longest_wait(&mut self, is_done: impl Fn() -> bool) -> anyhow::Result<Nanos> {
        let (mut longest, mut busy_at) = (Nanos(0), self.clock.now());
        while self.clock.now().since(busy_at) < AFTERMATH {
            let (began, received) = (self.clock.now(), self.client.received());
            self.send(msg_type::ORDER_STATUS_REQUEST, 0, |_| {})?;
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

/// For each command, the longest wait in milliseconds and the takeovers.
fn measure(args: &PausesArgs, binaries: &Path, shutdown: &Shutdown) -> anyhow::Result<Vec<[f64; 2]>> {
    let directory = temporary_directory()?;
    let more = format!("[snapshot]\ncommands = 0\n{}", resting::limits(args.resting));
    let local_events = super::build_rules::of(binaries)?.has_local_events();
    let plan = LocalPlan { sessions: 2, event_journals: 2, local_events, more, ..LocalPlan::of(args.shape) };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let mut cluster = LocalCluster::start(configuration.clone(), binaries)?;
    cluster.wait_until_ready(shutdown)?;
    let (gateway, clients) = (crate::load::fix_addresses(&configuration)[0], plan.comp_ids());
    let mut owner = Member::log_on(gateway, &clients[0], cluster.clock())?;
    let mut other = Member::log_on(gateway, &clients[1], cluster.clock())?;
    for order in 0..args.resting {
        owner.bid(order)?;
        owner.receive(order.saturating_sub(IN_FLIGHT))?;
    }
    owner.receive(1 + args.resting)?;
    let mut figures = Vec::new();
    for (command, cancels) in COMMANDS {
        cluster.wait_until_settled(Nanos(100 * Nanos::SECOND.0), shutdown)?;
        let before = takeovers(&configuration)?;
        let reports = owner.client.received() + if cancels { args.resting } else { 0 };
        let words = command.split(' ').chain("--by bench --why bench --yes --patience 100".split(' '));
        let words: Vec<_> = words.collect();
        let is_confirmed = AtomicBool::new(false);
        let longest = std::thread::scope(|scope| {
            let waiting = scope.spawn(|| {
                let longest = other.longest_wait(|| is_confirmed.load(Ordering::Relaxed));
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

pub(super) fn run(args: &PausesArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(args.resting > 0 && args.runs > 0, "every number must be above zero");
    let builds: Vec<_> = [binaries_beside_this_one()?].into_iter().chain(args.binaries.clone()).collect();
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
