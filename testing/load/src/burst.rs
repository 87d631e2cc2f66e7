//! A burst of load: engines are slowed, clients offer several times what these can execute, and one more session measures its latency.

use crate::baseline::thread_with_priority;
use crate::{AnswerTimes, Files, Instrument, Pace, Plan, Report, RunLength, fix_addresses};
use anyhow::{Context, anyhow, ensure};
use cluster::Role;
use cluster::status::Detail;
use launcher::LocalCluster;
use node::{Shutdown, ThreadConfig};
use rustix::process::{Pid, Signal, kill_process};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;
use wire::Nanos;

/// Each accepted request is answered within this time, however slow the engines are.
const ANSWER_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);

/// Engines get their full speed back this long after the burst. On a slow machine they would otherwise miss `ANSWER_TIMEOUT`.
const SLOWED_AFTER_BURST: Duration = Duration::from_secs(10);

/// The offered load, and how much of the time the engines run.
#[derive(Clone, Copy, Debug)]
pub struct Burst {
    /// Requests per second of all sessions but the measured one.
    pub rate: u64,
    /// Requests per second of the measured session. It has a thread of its own, since the other one is too busy to measure latency.
    pub measured_rate: u64,
    /// How long the burst lasts.
    pub duration: Nanos,
    /// Priority of the thread of the measured session; 0 is the ordinary priority.
    pub priority: u8,
    /// The engines' share of the time.
    pub engines: DutyCycle,
}

/// The result of a burst.
#[derive(Debug)]
pub struct BurstReport {
    /// The report of the sessions that sent the burst.
    pub burst: Report,
    /// The report of the measured session.
    pub measured: Report,
    /// The latency of the measured session's requests, by outcome.
    pub answer_times: AnswerTimes,
    /// New orders that gateways refused because of overload.
    pub refused_by_gateways: u64,
    /// How often a sequencer had to wait.
    pub sequencer_waits: u64,
    /// The directories of the clients' records.
    pub records: Vec<PathBuf>,
}

impl Burst {
    /// Sends the burst, and waits until all nodes have everything. The last one of the clients is measured.
    pub fn run(
        &self,
        cluster: &mut LocalCluster,
        clients: &[String],
        instruments: &[Instrument],
        directory: &Path,
        shutdown: &Shutdown,
    ) -> anyhow::Result<BurstReport> {
        let (measured, others) = clients.split_last().context("a burst needs clients")?;
        let gateways = fix_addresses(cluster.configuration());
        let records = ["burst", "timed"].map(|name| directory.join(name));
        let drive = |clients: &[String], rate: u64, priority: u8, records: &Path| {
            std::fs::create_dir_all(records)
                .with_context(|| format!("cannot create {}", records.display()))?;
            let new = Plan::new(gateways.clone(), clients.to_vec(), instruments.to_vec());
            let plan = Plan {
                thread: ThreadConfig { priority, ..new.thread },
                pace: Pace::Rate(rate),
                amount: RunLength::Time(self.duration),
                answer_timeout: ANSWER_TIMEOUT,
                files: Files::in_directory(records),
                ..new
            };
            let report = crate::run(&plan, shutdown, &mut |_| {})?;
            ensure!(report.is_clean(), "the load run had errors:\n{report}");
            Ok(report)
        };
        // The thread that stops the engines must not wait for them.
        let priority = if self.priority == 0 { 0 } else { self.priority + 1 };
        let (engines, longest) =
            (cluster.processes_of(Role::Engine), Duration::from_nanos(self.duration.0) + SLOWED_AFTER_BURST);
        let throttled = ThrottledProcesses::start(engines, self.engines, longest, priority)?;
        let (burst, measured) = std::thread::scope(|scope| {
            let burst = scope.spawn(|| drive(others, self.rate, 0, &records[0]));
            let measured =
                drive(std::slice::from_ref(measured), self.measured_rate, self.priority, &records[1]);
            (burst.join().map_err(|_| anyhow!("the thread that drives the burst panicked")), measured)
        });
        drop(throttled);
        let (burst, measured) = (burst??, measured?);
        cluster.wait_until_settled(ANSWER_TIMEOUT, shutdown)?;
        let (mut refused_by_gateways, mut sequencer_waits) = (0, 0);
        for node in &cluster.configuration().nodes {
            match cluster.board().status(node.id).map(|status| &status.detail) {
                Some(Detail::Gateway { shed, .. }) => refused_by_gateways += shed,
                Some(Detail::Sequencer { waits, .. }) => sequencer_waits += waits,
                _ => {}
            }
        }
        let answer_times = AnswerTimes::read(&records[1].join("requests.csv"))?;
        Ok(BurstReport {
            burst,
            measured,
            answer_times,
            refused_by_gateways,
            sequencer_waits,
            records: records.to_vec(),
        })
    }
}

impl BurstReport {
    /// Requests per second that engines have executed.
    #[must_use]
    pub fn executed_per_second(&self) -> f64 {
        let executed = |report: &Report| report.acknowledged.total() + report.cancel_rejected;
        let executed = executed(&self.burst) + executed(&self.measured);
        executed as f64 * 1e9 / self.burst.duration.max(self.measured.duration).0 as f64
    }
}

/// The configuration sections for a burst: rings of this length before engines, and timeouts that tolerate engines that stand still.
#[must_use]
pub fn settings(ring: usize) -> String {
    format!(
        "[rings]\nengine = {ring}\nreorder = {ring}\nuncommitted = {}\n\n[timing]\ntakeover = \"10s\"\nfailover = \"2s\"\n",
        ring / 2
    )
}

/// Processes run for a time, and stand still for a time, by turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DutyCycle {
    /// The time in which they run.
    pub on: Duration,
    /// The time in which they stand still.
    pub off: Duration,
}

impl DutyCycle {
    /// Running for so many thousandths of each period.
    ///
    /// # Panics
    /// If there are more than a thousand.
    #[must_use]
    pub const fn new(thousandths: u32, period: Duration) -> Self {
        assert!(thousandths <= 1_000, "more than all of the time");
        let on = period.saturating_mul(thousandths).checked_div(1_000).expect("not zero");
        Self { on, off: period.saturating_sub(on) }
    }
}

/// Processes that are slowed for a time, or until this is dropped.
#[derive(Debug)]
pub struct ThrottledProcesses {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl ThrottledProcesses {
    /// All of them run, and stand still, at the same time. The thread that stops them needs a higher priority than theirs.
    pub fn start(
        processes: Vec<Pid>,
        cycle: DutyCycle,
        longest: Duration,
        priority: u8,
    ) -> anyhow::Result<Self> {
        let cycles = longest.as_nanos() / (cycle.on + cycle.off).as_nanos().max(1);
        let stop = Arc::new(AtomicBool::new(false));
        let signal = move |processes: &[Pid], signal| {
            for process in processes {
                // A process that has ended needs no signal; the cluster reports it.
                let _ = kill_process(*process, signal);
            }
        };
        let throttle = {
            let stop = Arc::clone(&stop);
            move || {
                thread_with_priority(priority).apply();
                for _ in (0..=cycles).take_while(|_| !stop.load(Ordering::Relaxed)) {
                    signal(&processes, Signal::STOP);
                    std::thread::park_timeout(cycle.off);
                    signal(&processes, Signal::CONT);
                    std::thread::park_timeout(cycle.on);
                }
            }
        };
        let thread = std::thread::Builder::new().name("throttle".to_owned()).spawn(throttle);
        Ok(Self { stop, thread: Some(thread.context("cannot start a thread")?) })
    }
}

impl Drop for ThrottledProcesses {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            // It cannot panic, and leaves the processes running.
            let _ = thread.join();
        }
    }
}
