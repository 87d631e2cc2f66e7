//! `lockstep bench throughput`: what a cluster answers and what that costs, under a load that takes little of the machine. Each run has a
//! new cluster, in turns with a baseline that does only the work of an order, and with the same cluster of another build.

use super::baseline::Baseline;
use super::bystanders::{self, Bystanders};
use super::machine::{thread_times, with_stalls, written_bytes};
use super::{Pairs, from_seconds, micros, temporary_directory};
use crate::load::lean::Protocol;
use crate::load::{Pace, Plan, RunLength, fix_addresses, lean};
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::{CORE_ROLES, LocalCluster, LocalPlan, Shape, Transport, binaries_beside_this_one};
use node::{Clock, Configuration, IdleStrategy, Shutdown, ThreadConfig};
use rustix::process::{Pid, getpid};
use std::collections::BTreeMap;
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use wire::Nanos;

/// How long a cluster is watched before the load begins.
const IDLE_TIME: Duration = Duration::from_secs(1);

const ROWS: [&str; 12] = [
    "answers a second",
    "rejected, %",
    "latency p50, us",
    "latency p99, us",
    "longest latency, us",
    "longest stall of the machine, us",
    "time in such stalls, %",
    "core time of a request in the cluster, us",
    "in its busiest thread, us",
    "and in the load, us",
    "bytes written for a request",
    "idle cluster, % of a core",
];

/// The further figures of a run under overload, each with its goal.
const OVERLOAD_ROWS: [(&str, &str); 5] = [
    ("polite member: accepted, %", ">=99"),
    ("polite member: p99, ms", "<=100"),
    ("accepted from the socket on: p99, ms", "<=250"),
    ("executed, as a share of the peak", ">=0.85"),
    ("slowest halt until its commit, ms", "<=250"),
];

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct ThroughputArgs {
    /// Pairs of runs; the result is the median.
    #[arg(long, default_value_t = 5)]
    pairs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// Requests per second; by default as many as the window allows.
    #[arg(long)]
    rate: Option<u64>,
    /// Measure peak throughput, then offer 150% of it, and compare the two.
    #[arg(long, requires = "no_baseline", conflicts_with_all = ["rate", "binaries", "binary_protocol", "transport"])]
    overload: bool,
    /// Unanswered requests per session if there is no rate.
    #[arg(long, default_value_t = 256)]
    window: u32,
    /// FIX sessions.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// Which nodes share a process.
    #[arg(long, value_enum, default_value = "three-hosts")]
    shape: Shape,
    /// With a cluster key and datagrams of 1,472 bytes, as between real hosts.
    #[arg(long)]
    keyed: bool,
    /// Has no effect: loggers always sync before they acknowledge. The baseline does not sync.
    #[arg(long)]
    synced: bool,
    /// Leave out the baseline. It repairs no lost datagram, so it does not survive an overload.
    #[arg(long)]
    no_baseline: bool,
    /// Take a snapshot after this many commands, instead of the default.
    #[arg(long, value_name = "COMMANDS")]
    snapshots: Option<u64>,
    /// Give the gateway and the engine of each process a thread of their own, as a host with many cores does.
    #[arg(long)]
    threads: bool,
    /// Pin the nodes to core 1 and the load to core 0.
    #[arg(long, requires = "shape", conflicts_with = "threads")]
    pinned: bool,
    /// Let them spin instead of sleeping.
    #[arg(long, requires = "pinned")]
    spin: bool,
    /// Compare with an identical cluster that runs the binaries in this directory.
    #[arg(long, value_name = "DIRECTORY")]
    binaries: Option<PathBuf>,
    /// Send the orders in the binary protocol, and compare with FIX in the same build.
    #[arg(long, conflicts_with = "binaries")]
    binary_protocol: bool,
    /// Use this transport, and compare with multicast in the same build.
    #[arg(long, value_enum, default_value_t, conflicts_with_all = ["binaries", "binary_protocol"])]
    transport: Transport,
}

impl ThroughputArgs {
    fn load(&self, gateways: Vec<SocketAddr>, plan: &LocalPlan) -> Plan {
        Plan {
            pace: self.rate.map_or(Pace::Window(self.window), Pace::Rate),
            amount: RunLength::Time(from_seconds(self.seconds)),
            thread: ThreadConfig {
                idle: if self.spin { IdleStrategy::Spin } else { IdleStrategy::Block },
                core: self.pinned.then_some(0),
                priority: 0,
            },
            ..Plan::new(gateways, plan.comp_ids(), plan.instruments.clone())
        }
    }
}

type Figures = [f64; ROWS.len()];

/// Nanoseconds of CPU time of these processes since their start.
fn cpu_time(processes: &[Pid]) -> anyhow::Result<f64> {
    processes.iter().map(|process| Ok(thread_times(*process)?.values().sum::<u64>() as f64)).sum()
}

/// Starts a cluster, and returns the values of [`ROWS`].
fn measure(
    args: &ThroughputArgs,
    (binaries, protocol, transport): (&Path, Protocol, Transport),
    shutdown: &Shutdown,
) -> anyhow::Result<Figures> {
    with_cluster(args, (binaries, transport), shutdown, |_, processes, load| {
        Ok(observe(processes, (load, protocol), shutdown)?.0)
    })
}

/// Offers a new cluster 1.5 times the `peak` rate, and returns the values of [`ROWS`] and of [`OVERLOAD_ROWS`].
fn measure_overload(
    args: &ThroughputArgs,
    binaries: &Path,
    peak: f64,
    shutdown: &Shutdown,
) -> anyhow::Result<(Figures, [f64; OVERLOAD_ROWS.len()])> {
    // The additional session belongs to the polite member.
    let args =
        ThroughputArgs { rate: Some((1.5 * peak) as u64), sessions: args.sessions + 1, ..args.clone() };
    with_cluster(&args, (binaries, args.transport), shutdown, |configuration, processes, load| {
        let plan_of = |clients: &[String]| {
            Plan { clients: clients.to_vec(), ..load.clone() }.with_accounts(configuration)
        };
        let (greedy, polite) = load.clients.split_at(args.sessions - 1);
        let (greedy, polite) = (plan_of(greedy), plan_of(polite));
        let (observed, bystanders) = std::thread::scope(|scope| {
            let bystanders = scope.spawn(|| {
                std::thread::park_timeout(IDLE_TIME);
                bystanders::observe(configuration, &polite, from_seconds(args.seconds), shutdown)
            });
            (observe(processes, (&greedy, Protocol::Fix), shutdown), bystanders.join())
        });
        let (figures, outcome) = observed?;
        let Bystanders { polite, slowest_halt } =
            bystanders.ok().context("the operator's thread panicked")??;
        let millis = |nanos: u64| micros(nanos) / 1e3;
        let further = [
            100.0 * (polite.answered - polite.refused) as f64 / polite.answered as f64,
            millis(polite.latency.value_at_quantile(0.99)),
            millis(outcome.latency_from_socket.value_at_quantile(0.99)),
            outcome.throughput() / peak,
            millis(slowest_halt.0),
        ];
        Ok((figures, further))
    })
}

/// Starts a cluster, calls `measure` with its configuration, its processes and the load, and kills it.
fn with_cluster<R>(
    args: &ThroughputArgs,
    (binaries, transport): (&Path, Transport),
    shutdown: &Shutdown,
    measure: impl FnOnce(&Configuration, &[Pid], &Plan) -> anyhow::Result<R>,
) -> anyhow::Result<R> {
    let directory = temporary_directory()?;
    let running = transport.start()?;
    let aeron = running.driver_directory();
    let rules = super::build_rules::of(binaries)?;
    let is_before_rules_6 = rules.0 < 6;
    let mut plan = LocalPlan {
        sessions: args.sessions,
        event_journals: if is_before_rules_6 { usize::MAX } else { 2 },
        compact_events: !is_before_rules_6,
        local_events: rules.has_local_events(),
        transport,
        aeron,
        ..LocalPlan::of(args.shape)
    };
    if args.keyed {
        let path = directory.path().join("cluster.key");
        let mut file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(path)?;
        write!(file, "{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>())?;
        plan.network = "key = \"cluster.key\"\nmax_datagram = \"1472B\"\n".to_owned();
    }
    // Without the section, a cluster for development would have short segments. The key is for `--binaries`,
    // since release 0.6.0 has another default.
    plan.more += "[log]\ndurability = \"synced\"\n";
    if args.pinned {
        ensure!(args.shape == Shape::Development, "--pinned needs --shape development");
        plan.pins = CORE_ROLES.map(|role| (format!("{role}-1"), 1)).into();
    }
    if args.spin {
        plan.more += "[threads]\nidle = \"spin\"\n";
    }
    plan.more.extend(args.snapshots.map(|commands| format!("[snapshot]\ncommands = {commands}\n")));
    let path = super::build_rules::write_plan(&plan, directory.path(), binaries)?;
    if args.threads {
        set_threads(&path)?;
    }
    let configuration = Configuration::load(&path)?;
    let load = args.load(fix_addresses(&configuration), &plan).with_accounts(&configuration);
    let mut cluster = LocalCluster::start(configuration, binaries)?;
    cluster.wait_until_ready(shutdown)?;
    cluster.wait_until_settled(Nanos(60 * Nanos::SECOND.0), shutdown)?;
    let mut processes: Vec<Pid> = cluster.processes().into_iter().map(|(_, process)| process).collect();
    processes.sort_by_key(|process| process.as_raw_nonzero());
    processes.dedup();
    let figures = measure(cluster.configuration(), &processes, &load);
    cluster.kill_all();
    figures
}

/// Writes the threads that a large host would choose into a configuration.
fn set_threads(path: &Path) -> anyhow::Result<()> {
    let (configuration, mut text) = (Configuration::load(path)?, std::fs::read_to_string(path)?);
    for process in &configuration.processes {
        let threads = configuration.threads_of(process, usize::MAX);
        text = text.replace(&format!("nodes = {:?}", process.threads[0]), &format!("threads = {threads:?}"));
    }
    ensure!(text.contains("threads = "), "--threads needs a shape whose nodes share processes");
    Ok(std::fs::write(path, text)?)
}

/// The same for the baseline.
fn measure_baseline(args: &ThroughputArgs, shutdown: &Shutdown) -> anyhow::Result<Figures> {
    let directory = temporary_directory()?;
    let (baseline, fronts) = Baseline::order_path(&std::env::current_exe()?, directory.path())?;
    let plan = LocalPlan { sessions: args.sessions, ..LocalPlan::default() };
    let load = args.load(fronts.into_iter().map(Into::into).collect(), &plan);
    Ok(observe(&baseline.processes(), (&load, Protocol::Fix), shutdown)?.0)
}

/// Watches processes without load, and then under it.
fn observe(
    processes: &[Pid],
    (load, protocol): (&Plan, Protocol),
    shutdown: &Shutdown,
) -> anyhow::Result<(Figures, lean::Outcome)> {
    let clock = Clock::start();
    let counters = || -> anyhow::Result<[f64; 3]> {
        let written: anyhow::Result<u64> = processes.iter().map(|process| written_bytes(*process)).sum();
        Ok([cpu_time(processes)?, cpu_time(&[getpid()])?, written? as f64])
    };

    let (idle_since, idle_before) = (clock.now(), cpu_time(processes)?);
    std::thread::park_timeout(IDLE_TIME);
    let before = counters()?;
    let idle = (before[0] - idle_before) / clock.now().since(idle_since).0 as f64;
    let threads = || -> anyhow::Result<BTreeMap<_, _>> {
        let each = processes.iter().map(|process| thread_times(*process));
        Ok(each.collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().collect())
    };
    let threads_before = threads()?;
    let (outcome, stalls) = with_stalls(|| {
        // In a thread of its own, since the next cluster would inherit the core of this one.
        let drive = || {
            load.thread.apply();
            anyhow::Ok((lean::run(load, protocol, shutdown)?, counters()?))
        };
        std::thread::scope(|scope| scope.spawn(drive).join())
    });
    let (outcome, after) = outcome.ok().context("the thread that drives the load panicked")??;
    let spent = |(thread, time)| time - threads_before.get(&thread).unwrap_or(&0);
    let busiest = threads()?.into_iter().map(spent).max().unwrap_or(0);

    let each = |counter: usize| (after[counter] - before[counter]) / outcome.answered as f64;
    let figures = [
        outcome.throughput(),
        100.0 * outcome.refused as f64 / outcome.answered as f64,
        micros(outcome.latency.value_at_quantile(0.5)),
        micros(outcome.latency.value_at_quantile(0.99)),
        micros(outcome.latency.max()),
        micros(stalls.longest.0),
        100.0 * stalls.total.0 as f64 / outcome.elapsed.0 as f64,
        each(0) / 1e3,
        micros(busiest) / outcome.answered as f64,
        each(1) / 1e3,
        each(2),
        100.0 * idle,
    ];
    Ok((figures, outcome))
}

pub(super) fn run(args: &ThroughputArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(args.pairs > 0 && args.seconds > 0 && args.sessions > 0, "every number must be above zero");
    let own = binaries_beside_this_one()?;
    let mut rows = <[[Pairs; 2]; ROWS.len()]>::default();
    let mut overload_rows = <[Pairs; OVERLOAD_ROWS.len()]>::default();
    for pair in 1..=args.pairs {
        let protocol = if args.binary_protocol { Protocol::Binary } else { Protocol::Fix };
        let mut measured = measure(args, (&own, protocol, args.transport), shutdown)?;
        let baseline = if args.no_baseline {
            [f64::NAN; ROWS.len()]
        } else {
            measure_baseline(args, shutdown)
                .context("the baseline has failed; --no-baseline leaves it out")?
        };
        let other = match &args.binaries {
            Some(other) => measure(args, (other, Protocol::Fix, Transport::Multicast), shutdown)?,
            None if args.binary_protocol || args.transport != Transport::Multicast => {
                measure(args, (&own, Protocol::Fix, Transport::Multicast), shutdown)?
            }
            None if args.overload => {
                let (overloaded, further) = measure_overload(args, &own, measured[0], shutdown)?;
                overload_rows.iter_mut().zip(further).for_each(|(row, value)| row.0.push((value, f64::NAN)));
                std::mem::replace(&mut measured, overloaded)
            }
            None => [f64::NAN; ROWS.len()],
        };
        let rates = [measured, baseline, other].map(|figures| text(figures[0], 0));
        writeln!(out, "pair {pair}: {} answers a second", rates.join(", "))?;
        for (row, [with_baseline, with_other]) in rows.iter_mut().enumerate() {
            with_baseline.0.push((measured[row], baseline[row]));
            with_other.0.push((measured[row], other[row]));
        }
    }
    writeln!(
        out,
        "\n{:<44}{:>12}{:>12}{:>8}{:>12}{:>8}",
        "medians",
        "this build",
        "baseline",
        "ratio",
        match args.transport {
            Transport::Multicast if args.binary_protocol => "over FIX",
            Transport::Multicast if args.overload => "peak",
            Transport::Multicast => "other",
            _ => "multicast",
        },
        "ratio"
    )?;
    for (name, rivals) in ROWS.iter().zip(&rows) {
        write!(out, "{name:<44}{:>12}", text(rivals[0].measured(), 1))?;
        for rival in rivals {
            // Start each column with a space, because `scripts/bench all` splits these rows at spaces. A ratio
            // can be wider than its column, for example if the other run rejected almost no requests. Without
            // the space, it would merge with the previous number.
            write!(out, " {:>11} {:>7}", text(rival.baseline(), 1), text(rival.ratio(), 2))?;
        }
        writeln!(out)?;
    }
    if args.overload {
        writeln!(out, "\n{:<44}{:>12}{:>12}", "medians at 1.5 times the peak", "this build", "goal")?;
        for ((name, goal), row) in OVERLOAD_ROWS.iter().zip(&overload_rows) {
            writeln!(out, "{name:<44}{:>12}{goal:>12}", text(row.measured(), 2))?;
        }
    }
    Ok(())
}

fn text(value: f64, decimals: usize) -> String {
    if value.is_finite() { format!("{value:.decimals$}") } else { "-".to_owned() }
}
