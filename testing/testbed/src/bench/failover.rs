//! `lockstep bench failover`: how long clients receive no reports when the hot engine or the leading sequencer is killed, beside the same measurement at moments at
//! which nothing is killed.

use super::failover_steps::FailoverSteps;
use super::moving_client::MovingClient;
use super::{from_seconds, resting};
use crate::chaos::command::STATUS_INTERVAL;
use crate::chaos::decisions::snapshot_spans;
use crate::chaos::measure::Records;
use crate::chaos::{self, Fault, FaultKind, Round, Settings};
use crate::goals::{Goals, Weight};
use crate::load::fix_addresses;
use anyhow::{Context, ensure};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, RunDirectory, Shape, binaries_beside_this_one};
use node::{Configuration, Shutdown, quantity};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use wire::Nanos;

/// The load between the recovery of the cluster and the next kill. The shortest time has room for the control moment.
const PAUSE: (Nanos, Nanos) = (Nanos::from_millis(600), Nanos::from_millis(1_000));
/// From the first executed request after a kill until the killed engine is started: the gap is over by then.
const OUTAGE: (Nanos, Nanos) = (Nanos::from_millis(50), Nanos::from_millis(100));
/// The time from the control moment, at which nothing is killed, to the kill.
const CONTROL: (Nanos, Nanos) = (Nanos::from_millis(50), Nanos::from_millis(500));
/// Kills between two lines of progress.
const REPORT_EVERY: u64 = 10;
/// The goals for the gaps beyond what is usual: a percentile and its limit. A missed one fails nothing.
const ENGINE_GOAL: (usize, Nanos) = (99, Nanos::MILLI);
const SEQUENCER_GOAL: (usize, Nanos) = (50, Nanos::from_millis(8));

/// What to measure.
#[derive(Clone, Debug, clap::Args)]
pub struct FailoverArgs {
    /// Whose process is killed.
    #[arg(long, value_enum, default_value_t = Victim::Engine)]
    kill: Victim,
    /// Which nodes share a process. All of them die with it.
    #[arg(long, value_enum, default_value_t = Shape::OneRoleAHost)]
    shape: Shape,
    /// Kills for each pair of timeouts.
    #[arg(long, default_value_t = 200)]
    kills: u64,
    /// Requests per second over all sessions, sent on a constant schedule that does not wait for answers.
    #[arg(long, default_value_t = 2_000)]
    rate: u64,
    /// FIX sessions.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// Orders that rest in the books before anything is killed.
    #[arg(long, default_value_t = 0)]
    resting: u64,
    /// The timeouts to measure: `default`; `priority` (the defaults with `--priority`); `given` (`--beat` and
    /// `--takeover`); or `both` (`default` and `given` in turn).
    #[arg(long, value_enum, default_value_t = TimeoutsChoice::Both)]
    timeouts: TimeoutsChoice,
    /// Time between two heartbeats of the hot engine (`timing.beat`).
    #[arg(long, value_name = "TIME", default_value = "100us", value_parser = duration)]
    beat: String,
    /// Silence after which the successor takes over (`timing.takeover`).
    #[arg(long, value_name = "TIME", default_value = "400us", value_parser = duration)]
    takeover: String,
    /// The largest factor by which needless takeovers lengthen the timeout (`timing.takeover_backoff`).
    /// Defaults to that setting's default.
    #[arg(long, value_name = "FACTOR")]
    backoff: Option<u32>,
    /// Priority of the nodes' threads (`threads.priority`) with these; 0 is the ordinary priority.
    #[arg(long, default_value_t = 10)]
    priority: u8,
    /// Pin the matching threads of the two engines to these cores, as in 2,3.
    #[arg(long, value_name = "CORES", value_delimiter = ',')]
    pin: Vec<usize>,
    /// Time between two snapshots (`snapshot.every`, 1s or more). Kills during a snapshot are also reported separately.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    snapshots: Option<String>,
    /// Further lines of the cluster's configuration, such as '[engine]' and its keys.
    #[arg(long, value_name = "TEXT", default_value = "")]
    more: String,
    /// Kills per cluster. A fresh cluster then replaces it, to keep the history short.
    #[arg(long, default_value_t = 50)]
    block: u64,
    /// The seed of the times and of the order flow.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Seconds that a cluster may take to recover before the run fails.
    #[arg(long, default_value_t = 60)]
    patience: u64,
    /// Keep configuration, logs, records and `gaps.csv` in this directory instead of removing them.
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum TimeoutsChoice {
    Default,
    Priority,
    Given,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Victim {
    /// The hot engine.
    Engine,
    /// The leading sequencer.
    Sequencer,
}

impl Victim {
    fn role_and_name(self) -> (Role, &'static str) {
        match self {
            Self::Engine => (Role::Engine, "the hot engine"),
            Self::Sequencer => (Role::Sequencer, "the leading sequencer"),
        }
    }
}

fn duration(text: &str) -> Result<String, String> {
    quantity::parse_duration(text).map(|_| text.to_owned())
}

/// Runs the benchmark.
///
/// # Errors
/// A promise was broken, or a cluster did not recover.
pub(super) fn run(args: &FailoverArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(
        args.kills > 0 && args.rate > 0 && args.sessions > 0 && args.block > 0,
        "every number must be above zero"
    );
    ensure!(
        args.shape != Shape::Development,
        "one process has no other to fail over to: choose another --shape"
    );
    let directory = RunDirectory::create(args.keep.as_deref(), "lockstep-bench-")?;
    let mut results = timeouts(args);
    let names = results.iter().map(|result| result.name.as_str()).collect::<Vec<_>>().join("; ");
    writeln!(
        out,
        "{} kills of {} each with {names}; {} clusters after each other, {} requests a second over {} sessions, \
         {} orders resting, seed {}",
        args.kills,
        args.kill.role_and_name().1,
        args.kills.div_ceil(args.block) * results.len() as u64,
        args.rate,
        args.sessions,
        args.resting,
        args.seed
    )?;
    let measured = measure(args, &mut results, directory.path(), out, shutdown);
    write_gaps(directory.path(), &results)?;
    write_table(&results, args.kill, out)?;
    directory.finish(measured, out)
}

/// The timeouts to measure, without results.
fn timeouts(args: &FailoverArgs) -> Vec<TimeoutsResult> {
    let threads = format!("[threads]\npriority = {}", args.priority);
    let default = TimeoutsResult::new("default timeouts", String::new());
    let with_priority =
        TimeoutsResult::new(&format!("default timeouts, priority {}", args.priority), threads.clone());
    let backoff = args.backoff.map_or_else(String::new, |factor| format!("takeover_backoff = {factor}"));
    let mut name = format!("beat {}, takeover {}, priority {}", args.beat, args.takeover, args.priority);
    name.extend(args.backoff.map(|factor| format!(", back-off {factor}")));
    let timing = format!("beat = \"{}\"\ntakeover = \"{}\"\n{backoff}\n{threads}", args.beat, args.takeover);
    let given = TimeoutsResult::new(&name, timing);
    match args.timeouts {
        TimeoutsChoice::Default => vec![default],
        TimeoutsChoice::Priority => vec![with_priority],
        TimeoutsChoice::Given => vec![given],
        TimeoutsChoice::Both => vec![default, given],
    }
}

/// The clusters of the timeouts take turns, so that a disturbance of the machine affects all of them.
fn measure(
    args: &FailoverArgs,
    results: &mut [TimeoutsResult],
    directory: &Path,
    out: &mut dyn Write,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    for number in 0..args.kills.div_ceil(args.block) {
        for (index, result) in results.iter_mut().enumerate() {
            let directory = directory.join(format!("{}-{}", number + 1, index + 1));
            let run = ClusterRun {
                args,
                kills: args.block.min(args.kills - number * args.block),
                timing: &result.timing,
                seed: args.seed.wrapping_add(number),
            };
            let (gaps, acknowledged) = run
                .run(&directory, &mut result.steps, out, shutdown)
                .with_context(|| format!("cluster {} with {}", number + 1, result.name))?;
            result.add(gaps, acknowledged);
            let kills = result.gaps.len();
            writeln!(out, "{}: {kills} of {} kills; {}", result.name, args.kills, result.summary())?;
            if args.keep.is_none() {
                std::fs::remove_dir_all(&directory)
                    .with_context(|| format!("cannot remove {}", directory.display()))?;
            }
        }
    }
    Ok(())
}

/// Writes a line of `gaps.csv` for each kill.
fn write_gaps(directory: &Path, results: &[TimeoutsResult]) -> anyhow::Result<()> {
    let mut text =
        String::from("timeouts,began_ns,gap_ns,usual_ns,control_ns,control_usual_ns,during_snapshot\n");
    for result in results {
        for KillGap { began, gap, usual, control, control_usual, during_snapshot } in &result.gaps {
            let numbers = [began, gap, usual, control, control_usual].map(|nanos| nanos.0.to_string());
            text += &format!("\"{}\",{},{during_snapshot}\n", result.name, numbers.join(","));
        }
    }
    let path = directory.join("gaps.csv");
    std::fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// One cluster and its kills.
struct ClusterRun<'a> {
    args: &'a FailoverArgs,
    kills: u64,
    /// Lines of the section `[timing]`, and further sections.
    timing: &'a str,
    seed: u64,
}

impl ClusterRun<'_> {
    /// Runs the cluster in a directory of its own. Returns the gaps, and the number of acknowledged orders that were checked.
    ///
    /// # Errors
    /// A promise was broken, or the cluster did not recover.
    fn run(
        &self,
        directory: &Path,
        steps: &mut FailoverSteps,
        out: &mut dyn Write,
        shutdown: &Shutdown,
    ) -> anyhow::Result<(Vec<KillGap>, u64)> {
        std::fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let configuration = Configuration::load(&self.plan().write(directory)?)?;
        ensure!(
            !configuration.data.exists(),
            "{} holds the data of an earlier run",
            configuration.data.display()
        );
        let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
        cluster.wait_until_ready(shutdown)?;
        let earlier_records = match self.args.resting {
            0 => Vec::new(),
            resting => {
                let sizes = (resting, self.args.sessions, self.seed);
                vec![resting::fill(&configuration, sizes, directory, out, shutdown)?]
            }
        };
        let kind =
            if self.args.shape == Shape::OneRoleAHost { FaultKind::Kill } else { FaultKind::KillProcess };
        let faults = vec![Fault::of(kind, &[self.args.kill.role_and_name().0])];
        let settings = Settings {
            seed: self.seed,
            patience: from_seconds(self.args.patience),
            sessions: self.args.sessions,
            earlier_records,
            pause: PAUSE,
            outage: OUTAGE,
            report_every: REPORT_EVERY,
            ..Settings::new(&configuration, faults, self.kills)
        };
        let mut gateways = fix_addresses(&configuration);
        let mut moving_clients = Vec::new();
        for session in configuration.venue().sessions.iter().rev().take(self.moving_clients()) {
            moving_clients.push(MovingClient::start(session.comp_id.clone(), gateways.clone())?);
            gateways.rotate_left(1);
        }
        let report = chaos::run::run(Box::new(cluster), &settings, self.args.rate, directory, shutdown, out)?;
        if let Err(error) = report.goals().check() {
            write!(out, "\n{}", report.words())?;
            return Err(error);
        }
        let records = Records::read(directory)?;
        if self.args.kill == Victim::Sequencer {
            let moves =
                moving_clients.into_iter().map(MovingClient::finish).collect::<anyhow::Result<Vec<_>>>()?;
            let rounds: Vec<_> = report.rounds.iter().map(|(round, _)| round).collect();
            let interruptions = report.load.as_ref().map_or(&[][..], |load| &load.interruptions);
            steps.add(&configuration, &rounds, &records, (interruptions, &moves.concat()))?;
        }
        let snapshots = snapshot_spans(&configuration)?;
        let mut rng = SmallRng::seed_from_u64(self.seed);
        let gaps = report.rounds.iter().map(|(round, _)| {
            let before = Nanos(rng.random_range(CONTROL.0.0..=CONTROL.1.0));
            let during_snapshot = snapshots.iter().any(|(from, to)| (*from..*to).contains(&round.began));
            gap_of(&records, round, Nanos(round.began.0.saturating_sub(before.0)))
                .map(|gap| KillGap { during_snapshot, ..gap })
                .with_context(|| format!("no reports about kill {}", round.number))
        });
        Ok((gaps.collect::<anyhow::Result<_>>()?, report.verdict.counts.acknowledged))
    }

    /// How many clients use our library beside the load: one at each gateway, if a gateway dies with the sequencer.
    fn moving_clients(&self) -> usize {
        if (self.args.kill, self.args.shape) == (Victim::Sequencer, Shape::ThreeHosts) { 3 } else { 0 }
    }

    fn plan(&self) -> LocalPlan {
        let FailoverArgs { sessions, resting, .. } = *self.args;
        let mut more =
            format!("[timing]\nstatus = \"{STATUS_INTERVAL}\"\n{}\n\n{}", self.timing, self.args.more);
        if let Some(interval) = &self.args.snapshots {
            more += &format!("\n[snapshot]\nevery = \"{interval}\"\n");
        }
        if resting > 0 {
            more += &resting::limits(resting);
        }
        let fillers = if resting > 0 { resting::FILLERS } else { 0 };
        let pins = (1..).zip(&self.args.pin).map(|(n, core)| (format!("engine-{n}"), *core)).collect();
        LocalPlan {
            sessions: sessions + fillers + self.moving_clients(),
            pins,
            more,
            ..LocalPlan::of(self.args.shape)
        }
    }
}

/// The gap of a kill, and that of the control moment.
fn gap_of(records: &Records, round: &Round, control: Nanos) -> Option<KillGap> {
    Some(KillGap {
        began: round.began,
        gap: records.gap(round.began, round.injected)?,
        usual: records.usual_gap(round.began)?,
        control: records.gap(control, control)?,
        control_usual: records.usual_gap(control)?,
        during_snapshot: false,
    })
}

/// What clients noticed of a kill, and of a control moment before it.
#[derive(Clone, Copy, Debug)]
struct KillGap {
    began: Nanos,
    /// The longest time without a report around the kill.
    gap: Nanos,
    /// The median time between two reports in the second before.
    usual: Nanos,
    /// The same two for the control moment.
    control: Nanos,
    control_usual: Nanos,
    /// An engine was writing a snapshot.
    during_snapshot: bool,
}

/// The result of one pair of timeouts.
#[derive(Clone, Debug)]
struct TimeoutsResult {
    name: String,
    /// Lines of the section `[timing]`, and further sections.
    timing: String,
    gaps: Vec<KillGap>,
    steps: FailoverSteps,
    /// Acknowledged orders that were checked, and found in order.
    acknowledged: u64,
}

/// The gaps beyond what is usual, in order.
#[derive(Clone, Debug)]
struct SortedGaps(Vec<Nanos>);

impl SortedGaps {
    fn new(gaps: impl Iterator<Item = Nanos>) -> Self {
        let mut sorted: Vec<Nanos> = gaps.collect();
        sorted.sort();
        Self(sorted)
    }

    fn percentile(&self, percent: usize) -> Option<Nanos> {
        let rank = (self.0.len() * percent).div_ceil(100).max(1);
        self.0.get(rank - 1).copied()
    }

    fn count_above(&self, limit: Nanos) -> usize {
        self.0.len() - self.0.partition_point(|gap| *gap <= limit)
    }

    /// The columns of the table.
    fn columns(&self) -> String {
        let micros = |percent| {
            self.percentile(percent).map_or("-".to_owned(), |gap| format!("{:.0}", gap.0 as f64 / 1e3))
        };
        format!("{:>9}{:>9}{:>10}{:>8}", micros(50), micros(99), micros(100), self.count_above(Nanos::MILLI))
    }
}

impl TimeoutsResult {
    fn new(name: &str, timing: String) -> Self {
        Self {
            name: name.to_owned(),
            timing,
            gaps: Vec::new(),
            steps: FailoverSteps::default(),
            acknowledged: 0,
        }
    }

    fn add(&mut self, gaps: Vec<KillGap>, acknowledged: u64) {
        self.gaps.extend(gaps);
        self.acknowledged += acknowledged;
    }

    fn kills(&self) -> SortedGaps {
        SortedGaps::new(self.gaps.iter().map(|gap| gap.gap.since(gap.usual)))
    }

    fn kills_during_snapshots(&self) -> SortedGaps {
        SortedGaps::new(
            self.gaps.iter().filter(|gap| gap.during_snapshot).map(|gap| gap.gap.since(gap.usual)),
        )
    }

    fn controls(&self) -> SortedGaps {
        SortedGaps::new(self.gaps.iter().map(|gap| gap.control.since(gap.control_usual)))
    }

    /// The percentiles so far.
    fn summary(&self) -> String {
        let micros =
            |gaps: &SortedGaps, percent| gaps.percentile(percent).map_or(f64::NAN, |gap| gap.0 as f64 / 1e3);
        let (kills, controls) = (self.kills(), self.controls());
        format!(
            "gap p50 {:.0} us, p99 {:.0} us; nothing killed: p50 {:.0} us, p99 {:.0} us",
            micros(&kills, 50),
            micros(&kills, 99),
            micros(&controls, 50),
            micros(&controls, 99)
        )
    }
}

/// Writes the table and the goals.
fn write_table(results: &[TimeoutsResult], victim: Victim, out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "\nmicroseconds without a report, over all sessions, less the median time between two reports in the second before"
    )?;
    let (killed, goal, (percent, limit)) = match victim {
        Victim::Engine => ("hot engine killed", "engine_failover_us", ENGINE_GOAL),
        Victim::Sequencer => ("leading sequencer killed", "sequencer_exit_us", SEQUENCER_GOAL),
    };
    let heads = [killed, "nothing killed"];
    writeln!(out, "{:<34}{:>6}{:>36}{:>36}", "", "", heads[0], heads[1])?;
    write!(out, "{:<34}{:>6}", "timeouts", "kills")?;
    for _ in heads {
        write!(out, "{:>9}{:>9}{:>10}{:>8}", "p50", "p99", "max", "> 1 ms")?;
    }
    writeln!(out)?;
    let mut goals = Goals::default();
    for result in results {
        let (kills, controls) = (result.kills(), result.controls());
        writeln!(
            out,
            "{:<34}{:>6}{}{}",
            result.name,
            result.gaps.len(),
            kills.columns(),
            controls.columns()
        )?;
        let during = result.kills_during_snapshots();
        if !during.0.is_empty() {
            writeln!(
                out,
                "{:<34}{:>6}{}",
                "  of these, during a snapshot",
                during.0.len(),
                during.columns()
            )?;
        }
        if let Some(gap) = kills.percentile(percent) {
            let name = format!("{goal}_p{percent}({})", result.name.replace(", ", ",").replace(' ', "_"));
            goals.add(Weight::Speed, &name, gap.0 / 1_000, format!("<{}", limit.0 / 1_000), gap < limit);
        }
    }
    results.iter().try_for_each(|result| result.steps.write(&result.name, out))?;
    let acknowledged: u64 = results.iter().map(|result| result.acknowledged).sum();
    writeln!(
        out,
        "\n{acknowledged} acknowledged orders checked: none lost, none executed twice, no false report"
    )?;
    goals.write(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_time_between_reports_is_subtracted_from_each_gap() {
        let mut result = TimeoutsResult::new("x", String::new());
        let gap = |gap, control| KillGap {
            began: Nanos(0),
            gap: Nanos(gap),
            usual: Nanos(500_000),
            control: Nanos(control),
            control_usual: Nanos(400_000),
            during_snapshot: false,
        };
        result.add(vec![gap(1_500_001, 300_000), gap(900_000, 500_000)], 3);
        assert_eq!(
            (result.kills().percentile(50), result.kills().percentile(99)),
            (Some(Nanos(400_000)), Some(Nanos(1_000_001)))
        );
        assert_eq!(result.kills().count_above(Nanos::MILLI), 1, "one is above a millisecond by a nanosecond");
        assert_eq!(result.controls().percentile(50), Some(Nanos(0)), "a shorter time than usual is no gap");
        assert_eq!(result.controls().percentile(100), Some(Nanos(100_000)));
    }
}
