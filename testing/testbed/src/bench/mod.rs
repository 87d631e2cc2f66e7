//! `lockstep bench`: measurements in pairs, each beside a baseline of this machine in the same run.

mod abuse;
mod approvals;
pub(crate) mod build_rules;
mod burst;
mod bystanders;
mod commit;
mod customers;
mod failover;
mod failover_steps;
mod followers;
mod gateway;
mod history;
mod hour;
mod latency;
mod machine;
mod moving_client;
mod neighbours;
mod outages;
mod pauses;
mod payers;
mod payments;
pub mod positions;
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
mod wide;

use crate::load::{self, Plan, Report, baseline};
use anyhow::Context;
use node::Shutdown;
use tempfile::TempDir;
use wire::Nanos;

/// What to measure.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Bench {
    /// FIX order-to-report latency and peak throughput, compared with a minimal program that has the same
    /// hops.
    Latency(latency::LatencyArgs),
    /// Latency and throughput of clusters whose nodes share processes, compared with echo servers.
    Shapes(shapes::ShapesArgs),
    /// Responses per second, and CPU time and disk bytes per response, using a lightweight load generator.
    /// Can compare two builds.
    Throughput(throughput::ThroughputArgs),
    /// The highest rate at which orders are still answered in time.
    Rate(rate::RateArgs),
    /// FIX order-to-report latency, with and without waiting for the commit.
    Commit(commit::CommitArgs),
    /// The gap in clients' reports when the hot engine is killed, compared with gaps in normal operation.
    Failover(failover::FailoverArgs),
    /// How long transfers go unanswered when a process is killed, and the yearly availability that this
    /// implies.
    Outages(outages::OutagesArgs),
    /// How fast gateways reject the excess of a burst, and how long the accepted orders take, while engines are slowed.
    Burst(burst::BurstArgs),
    /// Latency of orders that the gateway itself rejects, compared with a TCP echo server.
    Gateway(gateway::GatewayArgs),
    /// What slow readers, idle sessions and garbage cost a well-behaved client.
    Abuse(abuse::AbuseArgs),
    /// Logon time, memory per session and trading latency, with as many sessions on one gateway as the
    /// machine allows.
    Sessions(sessions::SessionsArgs),
    /// How much a snapshot of full books slows trading, compared with an equal period without one.
    Snapshot(snapshot::SnapshotArgs),
    /// How long one command on a large book (close, end of day or mass cancel) delays another member.
    Pauses(pauses::PausesArgs),
    /// Orders over HTTP, FIX during a flood of HTTP requests, and thousands of WebSockets.
    Web(web::WebArgs),
    /// Orders a second at a web node, and its CPU time for each.
    WebOrders(web_orders::WebOrdersArgs),
    /// Customers that are created through the administration API, the memory of each, and many of them connected at once.
    Customers(customers::CustomersArgs),
    /// How much a customer at its limits slows another customer's trading, for each endpoint and channel.
    Neighbours(neighbours::NeighboursArgs),
    /// Searches by reference in short and long histories, and retried transfers compared with new ones.
    History(history::HistoryArgs),
    /// Deposits that a second operator approves, and how long a halt takes meanwhile.
    Approvals(approvals::ApprovalsArgs),
    /// New payments over HTTP, compared with requests that are rejected immediately. Repeated with ten times
    /// as many payments stored.
    Payments(payments::PaymentsArgs),
    /// Transfers between accounts of the ledger: many at once and one at a time over FIX, and over HTTP.
    Transfers(transfers::TransfersArgs),
    /// Batched HTTP transfers within and between up to three clusters, and queries for historical balances.
    Wallet(wallet::WalletArgs),
    /// Order-to-report latency with followers (one of them frozen) and without, and the replication lag to
    /// another site.
    Followers(Runs),
    /// Memory, descriptors, threads and files of each process under a constant rate for an hour, and whether any of them grows unexpectedly.
    Hour(hour::HourArgs),
    /// Each feature once, through each interface, at a small and a large size, and the growth between them.
    Wide(wide::WideArgs),
    /// Frames per second of the sequenced stream alone, over multicast and Aeron, compared with raw
    /// datagrams.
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
        Bench::Wide(ref args) => wide::run(args, &mut out, &shutdown),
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
