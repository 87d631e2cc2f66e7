//! Every host loses its power at once, one cluster a round. What the disks had not confirmed is kept, torn or lost; then the cluster starts
//! again by itself (`synced`), or when an operator accepts the loss (`written`).

use super::fault::{Expectation, Fault, FaultKind, Target};
use super::health::{self, EndedProcesses};
use super::measure::{ClientImpact, Records};
use super::report::{table_head, table_row};
use super::rounds::{self, Round};
use super::run::{BackgroundLoad, ENDLESS, PROGRESS_INTERVAL};
use super::series::ScenarioResult;
use super::{decisions, journal_damage};
use crate::cluster::checker_inputs;
use crate::goals::{Goals, Weight};
use crate::load::{Files, Pace, Plan, RunLength, plan_for_cluster};
use anyhow::{Context, ensure};
use checker::{Promise, Verdict};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan};
use node::configuration::Durability;
use node::{Clock, Configuration, Shutdown};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::fmt::Write as _;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use wire::Nanos;

/// The shortest and the longest time of load before the power is cut; the shortest also after it is back.
const LOAD_TIME: (Nanos, Nanos) = (Nanos::from_millis(800), Nanos::from_millis(2_500));
/// So small that a round fills several segments.
const SEGMENT: &str = "64KiB";
/// With `written`, a power cut may lose what was written in this time.
const SYNC_EVERY: &str = "150ms";
/// Tells a logger that its host was booted between two starts.
const BOOT_VARIABLE: &str = "LOCKSTEP_PRETENDED_BOOT";
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// No answer comes so long after all processes were killed.
const ANSWER_TIMEOUT: Nanos = Nanos::SECOND;

/// Power cuts, each on a cluster of its own.
#[derive(Clone, Debug)]
pub struct PowerCuts {
    /// The clusters, without their durability.
    pub plan: LocalPlan,
    /// Rounds with each durability.
    pub times: u64,
    /// Seed of the times, the order flow, and what the disks lose.
    pub seed: u64,
    /// Requests a second.
    pub rate: u64,
    /// How long the cluster may take for anything before the round has failed.
    pub patience: Nanos,
    /// The directory of the binaries, `lockstep` among them.
    pub binaries: PathBuf,
}

impl PowerCuts {
    /// Runs all rounds, `synced` and `written` in turn, each in a directory of its own below this one.
    pub fn run(
        &self,
        directory: &Path,
        shutdown: &Shutdown,
        out: &mut dyn Write,
    ) -> anyhow::Result<PowerCutReport> {
        let planned = self.times * 2;
        let sessions = self.plan.sessions;
        let (rate, seed) = (self.rate, self.seed);
        writeln!(
            out,
            "power cuts: {planned} clusters, {rate} requests a second over {sessions} sessions, seed {seed}"
        )?;
        let mut report = PowerCutReport { cuts: Vec::new(), planned, failover: Nanos(0), failure: None };
        for number in 1..=planned {
            let durability = if number % 2 == 1 { Durability::Synced } else { Durability::Written };
            let directory = directory.join(format!("round-{number}"));
            std::fs::create_dir_all(&directory)
                .with_context(|| format!("cannot create {}", directory.display()))?;
            let configuration = self.configure(durability, &directory)?;
            report.failover = configuration.timing.failover;
            match self.round(number, durability, &configuration, &directory, shutdown) {
                Ok(cut) => {
                    write!(out, "round {number:>3}/{planned}  {}", cut.words())?;
                    report.cuts.push(cut);
                }
                Err(error) => {
                    report.failure = Some(format!("round {number}, {}: {error:#}", name_of(durability)));
                    break;
                }
            }
        }
        Ok(report)
    }

    fn configure(&self, durability: Durability, directory: &Path) -> anyhow::Result<Configuration> {
        let log = format!(
            "[log]\ndurability = \"{}\"\nsegment = \"{SEGMENT}\"\nsync_every = \"{SYNC_EVERY}\"",
            name_of(durability)
        );
        let plan = LocalPlan { more: format!("{}\n{log}", self.plan.more), ..self.plan.clone() };
        let configuration = Configuration::load(&plan.write(directory)?)?;
        let fresh = !configuration.data.exists();
        ensure!(fresh, "{} holds the data of an earlier run", configuration.data.display());
        Ok(configuration)
    }

    fn round(
        &self,
        number: u64,
        durability: Durability,
        configuration: &Configuration,
        directory: &Path,
        shutdown: &Shutdown,
    ) -> anyhow::Result<PowerCut> {
        let mut rng = SmallRng::seed_from_u64(self.seed.wrapping_mul(1_000_003).wrapping_add(number));
        let clock = Clock::start();
        let [before, after] = ["before", "after"].map(|name| directory.join(name));
        let start = |boot| {
            LocalCluster::start_with(configuration.clone(), &self.binaries, move |_| {
                vec![(BOOT_VARIABLE, boot)]
            })
        };
        let mut notes = String::new();

        let mut cluster = start("before")?;
        cluster.wait_until_ready(shutdown)?;
        let mut load = BackgroundLoad::start(self.load_plan(configuration, &before, number)?)?;
        let load_time = Nanos(rng.random_range(LOAD_TIME.0.0..=LOAD_TIME.1.0));
        self.wait(clock, "requests to be executed", shutdown, || {
            poll(&mut cluster, &mut load)?;
            Ok(load.newest_executed() > Nanos(0))
        })?;
        poll_for(clock, load_time, &mut cluster, &mut load)?;
        let began = clock.now();
        cluster.kill_all();
        let injected = clock.now();
        // The clients lose their connections. The answers that they have by now are those that count.
        let first = load.finish()?;
        let persisted_percent = journal_damage::draw_persisted_percent(&mut rng);
        for logger in configuration.nodes_of(Role::Logger) {
            for journal in
                std::iter::once("log").chain(configuration.keeps_events(logger).then_some("events"))
            {
                let path = configuration.data_of(logger).join(journal);
                let damage = journal_damage::cut_power(&path, persisted_percent, &mut rng)?;
                let _ = writeln!(notes, "    {}/{journal}: {damage}", logger.name);
            }
        }

        let undone = clock.now();
        let mut cluster = start("after")?;
        let waited_for_operator =
            durability == Durability::Synced || self.accept_loss(&mut cluster, &mut notes)?;
        cluster.wait_until_ready(shutdown)?;
        let mut load =
            BackgroundLoad::start(self.load_plan(configuration, &after, number + self.times * 2)?)?;
        let resumed = self.wait(clock, "requests to be executed again", shutdown, || {
            poll(&mut cluster, &mut load)?;
            Ok(load.newest_executed() > undone)
        })?;
        let sessions = configuration.venue().sessions.len();
        let missing = |cluster: &LocalCluster| {
            health::missing(configuration, cluster.board(), &EndedProcesses::new(), sessions, clock.now())
        };
        let healthy = self
            .wait(clock, "the cluster to be healthy", shutdown, || {
                poll(&mut cluster, &mut load)?;
                Ok(missing(&cluster).is_empty())
            })
            .with_context(|| missing(&cluster).join("; "))?;
        poll_for(clock, LOAD_TIME.0, &mut cluster, &mut load)?;
        let second = load.finish()?;
        rounds::settle(&mut cluster, self.patience, shutdown)?;
        let engines_agree = cluster.board().disagreement().is_none() && cluster.board().agreed().is_some();
        cluster.stop().context("the cluster did not shut down cleanly")?;

        let round = Round {
            number,
            fault: Fault::kill_everything(),
            targets: configuration.nodes.iter().map(|node| Target::new(node, FaultKind::Kill)).collect(),
            expectation: Expectation::Stall,
            began,
            injected,
            undone,
            resumed,
            healthy,
            unexpected_progress: false,
        };
        let records = Records::read_all([before.as_path(), after.as_path()])?;
        // Clients send nothing during the outage, and requests from before it are not answered later.
        let gap = records.next_executed(undone).map(|executed| executed.since(began));
        let impact = records.impact_of(&round, &decisions::read(configuration)?, &[]);
        let impact = ClientImpact { gap, return_gap: None, ..impact };
        let verdict = checker::check(&checker_inputs(configuration, vec![before, after]), &mut |_| {})?;
        let loads = [first, second];
        let client_violations =
            loads.iter().map(|load| load.violation_count + load.duplicates_of_exec_id).sum();
        for violation in loads.iter().flat_map(|load| &load.violations) {
            writeln!(notes, "    | a client has an invalid report: {violation}")?;
        }
        Ok(PowerCut {
            durability,
            round: (round, impact),
            verdict,
            client_violations,
            engines_agree,
            waited_for_operator,
            notes,
        })
    }

    /// Accepts the loss as an operator does. False if the cluster continued before that, or did not continue after it.
    fn accept_loss(&self, cluster: &mut LocalCluster, notes: &mut String) -> anyhow::Result<bool> {
        let patience = (self.patience.0 / Nanos::SECOND.0).to_string();
        let recover = ["recover", "--patience", &patience];
        let shown = cluster.console(&recover)?;
        cluster.poll()?;
        let has_waited =
            shown.contains("Nothing was changed. To continue") && cluster.board().leader().is_none();
        let accept = ["--accept-loss", "--by", "chaos", "--why", "the power was cut on purpose"];
        let accepted = cluster.console(&[&recover[..], &accept].concat())?;
        cluster.console(&[&super::OPEN[..], &["--patience", &patience]].concat())?;
        let last = accepted.lines().last().unwrap_or_default();
        for line in shown.lines().chain([last]) {
            writeln!(notes, "    | {line}")?;
        }
        Ok(has_waited && accepted.contains("The loss is accepted"))
    }

    fn load_plan(&self, configuration: &Configuration, directory: &Path, seed: u64) -> anyhow::Result<Plan> {
        std::fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        Ok(Plan {
            pace: Pace::Rate(self.rate),
            amount: RunLength::Time(ENDLESS),
            seed: self.seed.wrapping_add(seed << 32),
            progress_every: PROGRESS_INTERVAL,
            answer_timeout: ANSWER_TIMEOUT,
            files: Files::in_directory(directory),
            ..plan_for_cluster(configuration)
        })
    }

    /// Waits until a condition holds, and returns that time.
    fn wait(
        &self,
        clock: Clock,
        what: &str,
        shutdown: &Shutdown,
        mut condition: impl FnMut() -> anyhow::Result<bool>,
    ) -> anyhow::Result<Nanos> {
        let until = clock.now().saturating_add(self.patience);
        while !condition()? {
            ensure!(!shutdown.requested(), "stopped");
            let seconds = self.patience.0 / Nanos::SECOND.0;
            ensure!(clock.now() < until, "waited {seconds} s for {what}");
            std::thread::park_timeout(POLL_INTERVAL);
        }
        Ok(clock.now())
    }
}

fn poll(cluster: &mut LocalCluster, load: &mut BackgroundLoad) -> anyhow::Result<()> {
    cluster.poll()?;
    load.check()
}

fn poll_for(
    clock: Clock,
    time: Nanos,
    cluster: &mut LocalCluster,
    load: &mut BackgroundLoad,
) -> anyhow::Result<()> {
    let until = clock.now().saturating_add(time);
    while clock.now() < until {
        poll(cluster, load)?;
        std::thread::park_timeout(POLL_INTERVAL);
    }
    Ok(())
}

/// A power cut, and what came of it.
#[derive(Debug)]
pub struct PowerCut {
    /// What the loggers had confirmed their acknowledgements by.
    pub durability: Durability,
    /// The round, and what clients noticed of it.
    pub round: (Round, ClientImpact),
    /// What the checker found in the clients' records from before and after.
    pub verdict: Verdict,
    /// Contradictions that the clients themselves found.
    pub client_violations: u64,
    /// Whether the engines' digests were compared and never differed.
    pub engines_agree: bool,
    /// With `written`: whether the cluster waited until an operator accepted the loss, and then went on. True with `synced`.
    pub waited_for_operator: bool,
    /// The damage to the disks, and what `lockstep recover` printed.
    pub notes: String,
}

/// All power cuts of a run.
#[derive(Debug)]
pub struct PowerCutReport {
    /// Those that were completed.
    pub cuts: Vec<PowerCut>,
    /// How many there should have been.
    pub planned: u64,
    /// The clusters' failover timeout.
    pub failover: Nanos,
    /// Why the run did not complete.
    pub failure: Option<String>,
}

/// The name in the configuration.
const fn name_of(durability: Durability) -> &'static str {
    match durability {
        Durability::Written => "written",
        Durability::Synced => "synced",
    }
}

impl PowerCut {
    /// As in `power-cut written`.
    fn name(durability: Durability) -> String {
        format!("power-cut {}", name_of(durability))
    }

    /// A summary for people.
    #[must_use]
    pub fn words(&self) -> String {
        let (round, _) = &self.round;
        let ms = |from: Nanos, to: Nanos| to.since(from).0 / Nanos::MILLI.0;
        let counts = &self.verdict.counts;
        format!(
            "{:<18} serving again after {:>5} ms, healthy after {:>5} ms; of {} acknowledged orders {} lost, of {} reports {}\n{}",
            Self::name(self.durability),
            ms(round.began, round.resumed),
            ms(round.began, round.healthy),
            counts.acknowledged,
            self.lost(),
            counts.reports,
            counts.reports_given_up,
            self.notes
        )
    }

    /// Acknowledged orders that are lost, whether an operator accepted that or not.
    #[must_use]
    pub fn lost(&self) -> u64 {
        self.verdict.counts.acknowledged_given_up + self.verdict.count(Promise::NothingLost)
    }
}

impl PowerCutReport {
    fn with(&self, durability: Durability) -> impl Iterator<Item = &PowerCut> + Clone {
        self.cuts.iter().filter(move |cut| cut.durability == durability)
    }

    /// The goals over all rounds.
    #[must_use]
    pub fn goals(&self) -> Goals {
        let mut goals = Goals::default();
        let verdicts: Vec<&Verdict> = self.cuts.iter().map(|cut| &cut.verdict).collect();
        goals.add_promises(&verdicts);
        let none = |goals: &mut Goals, name: &str, count: u64| {
            goals.add(Weight::Safety, name, count, 0, count == 0);
        };
        let synced = || self.with(Durability::Synced);
        let lost = synced().map(|cut| cut.lost() + cut.verdict.counts.reports_given_up).sum();
        none(&mut goals, "acknowledged_lost_with_synced", lost);
        let losses = synced().map(|cut| cut.verdict.losses.len() as u64).sum();
        none(&mut goals, "epochs_that_needed_an_operator_with_synced", losses);
        let written = || self.with(Durability::Written);
        let without = written().filter(|cut| !cut.waited_for_operator || cut.verdict.losses.len() != 1);
        none(&mut goals, "cold_starts_without_an_operator", without.count() as u64);
        let lost: u64 = written().map(|cut| cut.verdict.counts.acknowledged_given_up).sum();
        goals.add(Weight::Speed, "acknowledged_lost_with_written", lost, "any", true);
        none(&mut goals, "client_violations", self.cuts.iter().map(|cut| cut.client_violations).sum());
        let agree = self.cuts.iter().all(|cut| cut.engines_agree);
        let yes_or_no = if agree { "yes" } else { "no" };
        goals.add(Weight::Safety, "engine_digests_agree", yes_or_no, "yes", agree);
        let acknowledged = || self.cuts.iter().map(|cut| cut.verdict.counts.acknowledged);
        let judged = acknowledged().all(|count| count > 0);
        let count: u64 = acknowledged().sum();
        goals.add(Weight::Safety, "acknowledged_orders_judged", count, ">0", judged);
        let done = self.cuts.len() as u64;
        let complete = done == self.planned && self.failure.is_none();
        goals.add(Weight::Safety, "rounds_after_which_all_was_well", done, self.planned, complete);
        goals
    }

    /// The row of the scenario in the table of all.
    #[must_use]
    pub fn result(&self) -> ScenarioResult {
        let rounds: Vec<_> = self.cuts.iter().map(|cut| cut.round.clone()).collect();
        ScenarioResult::new(&rounds, self.planned, &self.goals(), self.failure.as_deref())
    }

    /// Everything, for people.
    #[must_use]
    pub fn words(&self) -> String {
        let mut words = String::new();
        // Writing to a string does not fail.
        for cut in self.cuts.iter().filter(|cut| !cut.verdict.is_clean()) {
            let _ = writeln!(words, "round {}:\n{}\n", cut.round.0.number, cut.verdict);
        }
        words.push_str(&table_head(self.failover));
        for durability in [Durability::Synced, Durability::Written] {
            let rounds: Vec<_> = self.with(durability).map(|cut| cut.round.clone()).collect();
            if !rounds.is_empty() {
                words.push_str(&table_row(&PowerCut::name(durability), rounds.iter()));
            }
        }
        if let Some(failure) = &self.failure {
            let _ = writeln!(words, "THE RUN DID NOT COME TO ITS END: {failure}\n");
        }
        for line in self.goals().lines() {
            let _ = writeln!(words, "{line}");
        }
        words
    }
}
