//! `lockstep bench abuse`: what misbehaving clients cost a well-behaved one. The latency of the same session is measured with and without
//! them, by turns.

use super::{Pairs, drive, from_seconds, micros, temporary_directory};
use crate::bench::baseline;
use crate::clients::abusive::{self, AbusiveClient, Behaviour, Counters};
use crate::clients::idle::{self, IdleClients, IdleStatus};
use crate::load::{Pace, Plan, RunLength};
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, binaries_beside_this_one};
use node::{Configuration, Shutdown};
use std::fmt;
use std::io::Write;
use std::net::{SocketAddr, SocketAddrV4};
use std::time::Duration;
use wire::Nanos;

/// How long idle clients may take to log on, and the cluster to end their sessions.
const PATIENCE: Nanos = Nanos(60 * Nanos::SECOND.0);
/// Seconds between heartbeats of idle clients.
const HEARTBEAT: u64 = 30;
/// The time from the start of a misbehaving client to the measurement, so that its effect has set in.
const HEAD_START: Duration = Duration::from_millis(500);

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct AbuseArgs {
    /// The number of rounds. Each runs with and without each kind of abusive client; the result is the
    /// median.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=20))]
    rounds: u32,
    /// Seconds of each run.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Requests per second of the well-behaved client.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
    /// Idle sessions.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    idle: u32,
    /// Priority of the threads of the nodes and of the well-behaved client. The other clients and other programs take the remaining time,
    /// as if they had a host of their own. 0 is the ordinary priority.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u8).range(0..=98))]
    priority: u8,
}

/// The clients beside the well-behaved one.
#[derive(Clone, Copy, Debug)]
enum Others {
    One(Behaviour),
    Idle(u32),
}

impl fmt::Display for Others {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::One(Behaviour::Reads) => f.write_str("asks much, reads all"),
            Self::One(Behaviour::ReadsSlowly) => f.write_str("asks much, reads slowly"),
            Self::One(Behaviour::NeverReads) => f.write_str("asks much, never reads"),
            Self::One(Behaviour::Garbage) => f.write_str("logs on, sends garbage"),
            Self::One(Behaviour::GarbageFirst) => f.write_str("sends garbage, no logon"),
            Self::Idle(count) => write!(f, "{count} idle sessions"),
        }
    }
}

/// The latency of the well-behaved client beside one kind of others, in microseconds, and what the others did in the last run.
struct Case {
    others: Others,
    p50: Pairs,
    p99: Pairs,
    counters: Counters,
}

pub(super) fn run(args: AbuseArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let AbuseArgs { rounds, seconds, rate, idle, priority } = args;
    ensure!(seconds > 0 && rate > 0, "every number must be above zero");
    let room = idle::max_sessions(idle);
    if room < idle {
        writeln!(out, "{}", idle::limit_warning(idle, room))?;
    }
    let one = [
        Behaviour::Reads,
        Behaviour::ReadsSlowly,
        Behaviour::NeverReads,
        Behaviour::Garbage,
        Behaviour::GarbageFirst,
    ];
    let others = one.map(Others::One).into_iter().chain([Others::Idle(room)]);
    let new =
        |others| Case { others, p50: Pairs::default(), p99: Pairs::default(), counters: Counters::default() };
    let mut cases: Vec<_> = others.map(new).collect();

    let directory = temporary_directory()?;
    let runs = rounds as usize * cases.len();
    let more = format!(
        "[threads]\npriority = {priority}\n{}{}",
        abusive::settings(runs as u32),
        idle::settings(room)
    );
    // Every run has new sessions, which receive no reports about resting orders of earlier runs.
    let plan = LocalPlan { sessions: 2 * runs, more, ..LocalPlan::default() };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let gateway = configuration.nodes.iter().find_map(|node| node.fix).context("there is a gateway")?;
    let mut cluster = LocalCluster::start(configuration, &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;

    writeln!(
        out,
        "{rounds} rounds of {seconds} s with and without each; {rate} requests a second through one session are timed"
    )?;
    let duration = from_seconds(seconds);
    let mut clients = plan.comp_ids().into_iter();
    let mut measure = |seed: u32| {
        let client = clients.next().context("every run has a session")?;
        let new = Plan::new(vec![SocketAddr::V4(gateway)], vec![client], plan.instruments.clone());
        let (thread, amount) = (baseline::thread_with_priority(priority), RunLength::Time(duration));
        drive(&Plan { thread, amount, pace: Pace::Rate(rate), seed: seed.into(), ..new }, shutdown)
    };
    let mut names = abusive::comp_ids();
    for round in 1..=rounds {
        for case in &mut cases {
            ensure!(!shutdown.requested(), "stopped");
            let quiet = measure(round)?.latency;
            let running = RunningClients::start(case.others, gateway, &mut names, shutdown)?;
            std::thread::park_timeout(HEAD_START);
            let before = running.counters()?;
            let beside = measure(round)?.latency;
            case.counters = running.counters()?.since(&before);
            drop(running);
            cluster.wait_until_settled(PATIENCE, shutdown)?;
            for (pairs, quantile) in [(&mut case.p50, 0.5), (&mut case.p99, 0.99)] {
                pairs.0.push([&beside, &quiet].map(|one| micros(one.value_at_quantile(quantile))).into());
            }
            let ((p50, _), (p99, without)) =
                (case.p50.0[case.p50.0.len() - 1], case.p99.0[case.p99.0.len() - 1]);
            writeln!(
                out,
                "round {round}, {}: p50 {p50:.0} us, p99 {p99:.0} us ({without:.0} without)",
                case.others
            )?;
        }
    }
    cluster.stop().context("the cluster did not shut down cleanly")?;

    writeln!(
        out,
        "\n{:<26}{:>9}{:>9}{:>7}{:>10}{:>9}{:>7}",
        "medians, us", "p50 with", "without", "ratio", "p99 with", "without", "ratio"
    )?;
    for Case { others, p50, p99, counters } in &cases {
        write!(out, "{:<26}", others.to_string())?;
        write!(out, "{:>9.0}{:>9.0}{:>7.2}", p50.measured(), p50.baseline(), p50.ratio())?;
        write!(out, "{:>10.0}{:>9.0}{:>7.2}", p99.measured(), p99.baseline(), p99.ratio())?;
        match others {
            Others::One(_) => writeln!(out, "   {counters}")?,
            Others::Idle(_) => writeln!(out)?,
        }
    }
    Ok(())
}

/// The running clients. They stop on drop.
enum RunningClients {
    One(AbusiveClient),
    Idle(IdleClients),
}

impl RunningClients {
    fn start(
        others: Others,
        gateway: SocketAddrV4,
        names: &mut impl Iterator<Item = String>,
        shutdown: &Shutdown,
    ) -> anyhow::Result<Self> {
        match others {
            Others::One(behaviour) => {
                let name = names.next().context("there are names for all")?;
                Ok(Self::One(AbusiveClient::start(behaviour, gateway, &name)?))
            }
            Others::Idle(count) => {
                let this_program = std::env::current_exe().context("cannot find the path of this program")?;
                let mut idle_clients = IdleClients::start(&this_program, gateway, count, HEARTBEAT)?;
                idle_clients.wait_until_all(|IdleStatus { logged_on, .. }| *logged_on, PATIENCE, shutdown)?;
                Ok(Self::Idle(idle_clients))
            }
        }
    }

    /// The counters so far. An error if an idle client has lost its connection.
    fn counters(&self) -> anyhow::Result<Counters> {
        match self {
            Self::One(abuser) => Ok(abuser.counters()),
            Self::Idle(idle_clients) => {
                let lost = idle_clients.status().lost;
                ensure!(lost == 0, "{lost} idle clients have lost their connections");
                Ok(Counters::default())
            }
        }
    }
}
