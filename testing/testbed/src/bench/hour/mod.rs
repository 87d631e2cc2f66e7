//! `lockstep bench hour`: a cluster under a constant rate for a long time, and whether anything grows unexpectedly.
//!
//! | module | what it holds |
//! |---|---|
//! | [`usage`] | what a process takes: memory, descriptors, threads, files |
//! | [`verdict`] | what has grown more than the work explains |
//!
//! The load comes in intervals, each with logons of its own, so that the load generator keeps the requests of one interval only. The
//! orders that are open at the end of an interval are cancelled when their sessions log out.

mod usage;
mod verdict;

use super::{from_seconds, micros, temporary_directory};
use crate::load::{self, Pace, Plan, Report, RunLength, plan_for_cluster};
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, RunDirectory, Shape, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use serde_json::{Value, json};
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;
use usage::{ProcessUsage, UsageReader};
use verdict::Verdict;
use wire::Nanos;

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct HourArgs {
    /// Minutes under load.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=10_080))]
    minutes: u64,
    /// Requests per second.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    rate: u64,
    /// Minutes between two rows of the table.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=60))]
    every: u64,
    /// Which nodes share a process. `one-role-a-host` has eleven processes.
    #[arg(long, value_enum, default_value_t = Shape::ThreeHosts)]
    shape: Shape,
    /// Run a publisher, a reporter and a web node as well.
    #[arg(long)]
    followers: bool,
    /// Keep logs and files in this directory. By default they are removed: they take some GiB.
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
    /// `text`: a table for people, while it is measured; `json`: one document at the end.
    #[arg(long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// The format of the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Output {
    Text,
    Json,
}

/// Log and events from before the oldest of so many snapshots are archived, and a snapshot is taken after this many seconds of load: so
/// the files of the loggers soon stop growing.
const SNAPSHOTS: u64 = 2;
const SNAPSHOT_SECONDS: u64 = 120;
/// Other programs may need the processors meanwhile. Takeovers for want of them would hide what grows by itself.
const TIMING: &str = "[timing]\ntakeover = \"200ms\"\nfailover = \"2s\"\nelection = \"2s\"\n";
/// The fewest frames between two snapshots: at low rates they are taken less often.
const MIN_SNAPSHOT_FRAMES: u64 = 20_000;
/// The processes are measured so long before the end of an interval, while requests arrive.
const BEFORE_END: Nanos = Nanos(2 * Nanos::SECOND.0);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// One row of the table: the state near the end of an interval, and the load in it.
struct Row {
    /// Minutes since the load began.
    minute: u64,
    processes: Vec<ProcessUsage>,
    /// Answered requests a second.
    throughput: f64,
    /// Requests of the interval. Each has a ClOrdID of its own.
    requests: u64,
    /// Microseconds from order to report: p50 and p99.
    latency: [f64; 2],
}

pub(super) fn run(args: &HourArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let HourArgs { minutes, rate, every, shape, followers, output, .. } = *args;
    let directory = match &args.keep {
        Some(keep) => RunDirectory::create(Some(keep), "")?,
        None => RunDirectory::Temporary(temporary_directory()?),
    };
    let frames = (rate * SNAPSHOT_SECONDS).max(MIN_SNAPSHOT_FRAMES);
    let count = usize::from(followers);
    let plan = LocalPlan {
        publishers: count,
        reporters: count,
        webs: count,
        cancel_when_gone: true,
        more: format!(
            "{TIMING}\n[log]\nretain = \"since-snapshot\"\n\n[snapshot]\ncommands = {frames}\nkeep = {SNAPSHOTS}\n"
        ),
        ..LocalPlan::of(shape)
    };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    let mut reader = UsageReader::new(&configuration);
    let text = output == Output::Text;
    if text {
        let processes = configuration.process_names().len();
        writeln!(out, "{minutes} minutes at {rate} requests a second, {processes} processes")?;
    }

    let load = Plan { clients: plan.comp_ids(), pace: Pace::Rate(rate), ..plan_for_cluster(&configuration) };
    let load = Plan { answer_timeout: Nanos(60 * Nanos::SECOND.0), ..load.with_accounts(&configuration) };
    let mut rows = Vec::new();
    let mut minute = 0;
    while minute < minutes {
        let length = every.min(minutes - minute);
        minute += length;
        let interval =
            Plan { amount: RunLength::Time(from_seconds(60 * length)), seed: minute, ..load.clone() };
        let (report, processes) = measure(&interval, &mut cluster, &mut reader, shutdown)?;
        ensure!(!shutdown.requested(), "stopped");
        ensure!(report.is_clean(), "the load had errors in minute {minute}:\n{report}");
        let row = Row {
            minute,
            processes,
            throughput: report.throughput(),
            requests: report.sent.total(),
            latency: [0.5, 0.99].map(|quantile| micros(report.latency.value_at_quantile(quantile))),
        };
        if text {
            write_row(out, &row)?;
        }
        rows.push(row);
    }
    let verdict = Verdict::of(&rows);
    cluster.stop().context("the cluster did not shut down cleanly")?;
    match output {
        Output::Text => writeln!(out, "\n{verdict}")?,
        Output::Json => writeln!(out, "{:#}", document(args, &rows, &verdict))?,
    }
    ensure!(verdict.grown.is_empty(), "something grows unexpectedly");
    Ok(())
}

/// Drives the load of an interval, and measures the processes before it ends.
fn measure(
    plan: &Plan,
    cluster: &mut LocalCluster,
    reader: &mut UsageReader,
    shutdown: &Shutdown,
) -> anyhow::Result<(Report, Vec<ProcessUsage>)> {
    let RunLength::Time(length) = plan.amount else { anyhow::bail!("an interval has a length") };
    let measured_at = cluster.clock().now().saturating_add(Nanos(length.0.saturating_sub(BEFORE_END.0)));
    std::thread::scope(|scope| {
        let driving = scope.spawn(|| load::run(plan, shutdown, &mut |_| {}));
        let mut usage = None;
        while !driving.is_finished() {
            cluster.poll()?;
            if usage.is_none() && cluster.clock().now() >= measured_at {
                usage = Some(reader.read(cluster)?);
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
        let report =
            driving.join().map_err(|_| anyhow::anyhow!("the thread that drives the load panicked"))??;
        // The load ended early if it was stopped.
        let usage = usage.map_or_else(|| reader.read(cluster), Ok)?;
        Ok((report, usage))
    })
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

fn write_row(out: &mut dyn Write, row: &Row) -> anyhow::Result<()> {
    let Row { minute, processes, throughput, latency: [p50, p99], .. } = row;
    writeln!(out, "\nminute {minute}: {throughput:.0} answers a second, p50 {p50:.0} us, p99 {p99:.0} us")?;
    writeln!(
        out,
        "{:<14}{:>12}{:>13}{:>9}{:>12}{:>14}",
        "PROCESS", "MEMORY MIB", "DESCRIPTORS", "THREADS", "FILES MIB", "ARCHIVED MIB"
    )?;
    for process in processes {
        let ProcessUsage { name, memory, descriptors, threads, files, archived, .. } = process;
        writeln!(
            out,
            "{name:<14}{:>12.1}{descriptors:>13}{threads:>9}{:>12.1}{:>14.1}",
            mib(*memory),
            mib(*files),
            mib(*archived)
        )?;
    }
    out.flush().context("the table cannot be written")
}

fn document(args: &HourArgs, rows: &[Row], verdict: &Verdict) -> Value {
    let process = |usage: &ProcessUsage| {
        json!({
            "name": usage.name,
            "memory_bytes": usage.memory,
            "resident_bytes": usage.resident,
            "descriptors": usage.descriptors,
            "threads": usage.threads,
            "files_bytes": usage.files,
            "archived_bytes": usage.archived,
            "growth_bytes_per_day": usage.per_day,
        })
    };
    let row = |row: &Row| {
        json!({
            "minute": row.minute,
            "answers_per_second": row.throughput,
            "requests": row.requests,
            "p50_us": row.latency[0],
            "p99_us": row.latency[1],
            "processes": row.processes.iter().map(process).collect::<Vec<_>>(),
        })
    };
    json!({
        "minutes": args.minutes,
        "rate": args.rate,
        "shape": args.shape.name(),
        "rows": rows.iter().map(row).collect::<Vec<_>>(),
        "verdict": verdict.document(),
    })
}
