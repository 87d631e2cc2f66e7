//! `lockstep bench`: measurements in pairs, each beside a baseline of this machine in the same run.

mod abuse;
mod approvals;
mod burst;
mod commit;
mod customers;
mod failover;
mod followers;
mod gateway;
mod history;
mod hour;
mod latency;
mod machine;
mod neighbours;
mod outages;
mod pauses;
mod payers;
mod payments;
mod rate;
mod resting;
mod sessions;
mod shapes;
mod snapshot;
mod stream;
mod throughput;
mod transfers;
mod venue;
mod wallet;
mod web;
mod web_orders;

use crate::load::{self, Plan, Report, baseline};
use anyhow::Context;
use node::Shutdown;
use tempfile::TempDir;
use wire::Nanos;

/// What to measure.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Bench {
    /// Latency from order to report through FIX, and the highest throughput, beside a minimal program with the same hops.
    Latency(latency::LatencyArgs),
    /// Latency and throughput of clusters whose nodes share processes, beside plain echoes.
    Shapes(shapes::ShapesArgs),
    /// Answers a second, and the core time and disk bytes of each, under a load that costs little; beside another build.
    Throughput(throughput::ThroughputArgs),
    /// The highest rate at which orders are still answered in time.
    Rate(rate::RateArgs),
    /// Latency from order to report through FIX, beside the same processes without the wait for the commit.
    Commit(commit::CommitArgs),
    /// How long clients receive no reports when the hot engine is killed, beside moments at which nothing is killed.
    Failover(failover::FailoverArgs),
    /// How long transfers get no answer when a process is killed, and the availability over a year that follows.
    Outages(outages::OutagesArgs),
    /// How fast gateways reject the excess of a burst, and how long the accepted orders take, while engines are slowed.
    Burst(burst::BurstArgs),
    /// Latency of orders that the gateway rejects by itself, beside a plain TCP echo.
    Gateway(gateway::GatewayArgs),
    /// What slow readers, idle sessions and garbage cost a well-behaved client.
    Abuse(abuse::AbuseArgs),
    /// As many sessions on one gateway as the machine allows: the time to log on, the memory of each, and the latency of one that trades.
    Sessions(sessions::SessionsArgs),
    /// What a snapshot of full books costs the clients that trade meanwhile, beside the same time without one.
    Snapshot(snapshot::SnapshotArgs),
    /// How long another member waits while one command closes, ends the day of, or cancels a large book.
    Pauses(pauses::PausesArgs),
    /// Orders over HTTP, FIX beside a flood of HTTP requests, and thousands of WebSockets.
    Web(web::WebArgs),
    /// Orders a second at a web node, and its CPU time for each.
    WebOrders(web_orders::WebOrdersArgs),
    /// Customers that are created through the administration API, the memory of each, and many of them connected at once.
    Customers(customers::CustomersArgs),
    /// What a customer at its limits costs another one that trades, at each endpoint and channel.
    Neighbours(neighbours::NeighboursArgs),
    /// A search by reference among few and many postings, and repeated transfers beside new ones.
    History(history::HistoryArgs),
    /// Deposits that a second operator approves, and how long a halt takes meanwhile.
    Approvals(approvals::ApprovalsArgs),
    /// New payments over HTTP, beside requests that the same server rejects at once; and again with ten times as many payments stored.
    Payments(payments::PaymentsArgs),
    /// Transfers between accounts of the ledger: many at once and one at a time over FIX, and over HTTP.
    Transfers(transfers::TransfersArgs),
    /// Batches of transfers over HTTP in one, two and three clusters, of which some go to another cluster; and balances of the past.
    Wallet(wallet::WalletArgs),
    /// Latency from order to report with nodes that follow the exchange, one of them frozen, and without any; and the delay at another
    /// site.
    Followers(Runs),
    /// Memory, descriptors, threads and files of each process under a constant rate for an hour, and whether any of them grows unexpectedly.
    Hour(hour::HourArgs),
    /// Frames per second of the sequenced stream alone, over multicast and over Aeron, beside plain datagrams.
    Stream(stream::StreamArgs),
}

/// The number and length of the runs, and their load.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Runs {
    /// Pairs of runs; the result is the median.
    #[arg(long, default_value_t = 5)]
    pairs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// Requests per second.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
}

/// The section of a configuration for `--shared-memory`.
const SHARED_MEMORY: &str = "[network]\nshared_memory = true\n";

/// The quantiles of each table.
const QUANTILES: [(&str, f64); 3] = [("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999)];

fn micros(nanos: u64) -> f64 {
    nanos as f64 / 1_000.0
}

/// One value of every pair of runs: of the system under test, and of the baseline.
#[derive(Default)]
struct Pairs(Vec<(f64, f64)>);

fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

impl Pairs {
    fn median_of(&self, value: impl Fn(&(f64, f64)) -> f64) -> f64 {
        median(self.0.iter().map(value))
    }

    fn measured(&self) -> f64 {
        self.median_of(|pair| pair.0)
    }

    fn baseline(&self) -> f64 {
        self.median_of(|pair| pair.1)
    }

    fn ratio(&self) -> f64 {
        self.median_of(|pair| pair.0 / pair.1)
    }
}

fn temporary_directory() -> anyhow::Result<TempDir> {
    tempfile::Builder::new().prefix("lockstep-bench-").tempdir().context("cannot create a directory")
}

const fn from_seconds(seconds: u64) -> Nanos {
    Nanos(seconds.saturating_mul(Nanos::SECOND.0))
}

/// Drives load in a thread of its own, so that the thread's priority ends with it.
fn drive(plan: &Plan, shutdown: &Shutdown) -> anyhow::Result<Report> {
    let driven = std::thread::scope(|scope| scope.spawn(|| load::run(plan, shutdown, &mut |_| {})).join());
    let report = driven.map_err(|_| anyhow::anyhow!("the thread that drives the load panicked"))??;
    anyhow::ensure!(report.is_clean(), "the load run had errors:\n{report}");
    Ok(report)
}

/// Runs a benchmark.
pub fn run(bench: &Bench) -> anyhow::Result<()> {
    let mut out = launcher::stdout();
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    match *bench {
        Bench::Latency(args) => latency::run(args, &mut out, &shutdown),
        Bench::Shapes(ref args) => shapes::run(args, &mut out, &shutdown),
        Bench::Throughput(ref args) => throughput::run(args, &mut out, &shutdown),
        Bench::Rate(ref args) => rate::run(args, &mut out, &shutdown),
        Bench::Commit(args) => commit::run(args, &mut out, &shutdown),
        Bench::Snapshot(args) => snapshot::run(args, &mut out, &shutdown),
        Bench::Pauses(ref args) => pauses::run(args, &mut out, &shutdown),
        Bench::Stream(args) => stream::run(args, &mut out, &shutdown),
        Bench::Followers(runs) => followers::run(runs, &mut out, &shutdown),
        Bench::Hour(ref args) => hour::run(args, &mut out, &shutdown),
        Bench::Web(args) => web::run(args, &mut out, &shutdown),
        Bench::WebOrders(ref args) => web_orders::run(args, &mut out, &shutdown),
        Bench::Customers(args) => customers::run(args, &mut out, &shutdown),
        Bench::Neighbours(ref args) => neighbours::run(args, &mut out, &shutdown),
        Bench::History(args) => history::run(args, &mut out, &shutdown),
        Bench::Approvals(args) => approvals::run(args, &mut out, &shutdown),
        Bench::Payments(args) => payments::run(args, &mut out, &shutdown),
        Bench::Transfers(ref args) => transfers::run(args, &mut out, &shutdown),
        Bench::Gateway(args) => gateway::run(args, &mut out, &shutdown),
        Bench::Abuse(args) => abuse::run(args, &mut out, &shutdown),
        Bench::Sessions(args) => sessions::run(args, &mut out, &shutdown),
        Bench::Burst(args) => burst::run(args, &mut out, &shutdown),
        Bench::Outages(args) => outages::run(args, &mut out, &shutdown),
        Bench::Wallet(args) => wallet::run(args, &mut out, &shutdown),
        Bench::Failover(ref args) => failover::run(args, &mut out, &shutdown),
    }
}
