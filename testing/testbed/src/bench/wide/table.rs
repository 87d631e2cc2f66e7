//! Times the rows of the benchmark, and prints them.

use crate::bench::machine::{resident_bytes, thread_times};
use anyhow::ensure;
use cluster::Role;
use launcher::LocalCluster;
use node::{Clock, Shutdown};
use rustix::process::Pid;
use std::io::Write;
use std::time::Duration;
use wire::Nanos;

/// The columns of CPU time. The engines stand for their hosts' processes, which run all five core roles.
const ROLES: [Role; 3] = [Role::Engine, Role::Web, Role::Reporter];

/// Nanoseconds for each of [`ROLES`].
type CpuTimes = [f64; ROLES.len()];

/// What one operation has cost, in nanoseconds.
#[derive(Clone, Copy)]
struct Cost {
    elapsed: f64,
    cpu: CpuTimes,
}

pub(super) struct Table<'a> {
    clock: Clock,
    shutdown: &'a Shutdown,
    processes: [Vec<Pid>; ROLES.len()],
    /// The share of a core that the cluster takes without any load.
    idle: CpuTimes,
    customers: Vec<usize>,
    /// A name, and the result at each size.
    rows: Vec<(String, Vec<anyhow::Result<Cost>>)>,
    memory: Vec<String>,
}

impl<'a> Table<'a> {
    pub(super) fn new(cluster: &LocalCluster, shutdown: &'a Shutdown) -> anyhow::Result<Self> {
        let mut table = Self {
            clock: cluster.clock(),
            shutdown,
            processes: ROLES.map(|role| cluster.processes_of(role)),
            idle: CpuTimes::default(),
            customers: Vec::new(),
            rows: Vec::new(),
            memory: Vec::new(),
        };
        let second = table.cost(|| {
            std::thread::park_timeout(Duration::from_secs(1));
            Ok(1)
        })?;
        table.idle = second.cpu.map(|time| time / second.elapsed);
        Ok(table)
    }

    pub(super) fn begin_size(&mut self, cluster: &LocalCluster, customers: usize) {
        self.processes = ROLES.map(|role| cluster.processes_of(role));
        self.customers.push(customers);
    }

    /// A process that has ended counts as no time.
    fn cpu_times(&self) -> CpuTimes {
        let of = |process: &Pid| thread_times(*process).map_or(0, |threads| threads.values().sum());
        self.processes.each_ref().map(|processes| processes.iter().map(of).sum::<u64>() as f64)
    }

    fn cost(&self, work: impl FnOnce() -> anyhow::Result<usize>) -> anyhow::Result<Cost> {
        let (before, began) = (self.cpu_times(), self.clock.now());
        let operations = work()? as f64;
        let (elapsed, after) = (self.clock.now().since(began).0 as f64, self.cpu_times());
        let cpu = std::array::from_fn(|at| {
            (after[at] - before[at] - self.idle[at] * elapsed).max(0.0) / operations
        });
        Ok(Cost { elapsed: elapsed / operations, cpu })
    }

    /// Times `work`, which returns the number of its operations. A failure is shown in its row, so that one
    /// feature does not hide the others.
    pub(super) fn time(
        &mut self,
        name: &str,
        work: impl FnOnce() -> anyhow::Result<usize>,
    ) -> anyhow::Result<()> {
        ensure!(!self.shutdown.requested(), "stopped");
        let cost = self.cost(work);
        match &cost {
            Ok(cost) => tracing::info!("{name}: {}", duration(cost.elapsed)),
            Err(error) => tracing::warn!("{name}: {error:#}"),
        }
        match self.rows.iter_mut().find(|(known, _)| known == name) {
            Some((_, costs)) => costs.push(cost),
            None => self.rows.push((name.to_owned(), vec![cost])),
        }
        Ok(())
    }

    /// Times repetitions of `work` for about a tenth of a second. It gets the number of the repetition.
    pub(super) fn repeat(
        &mut self,
        name: &str,
        mut work: impl FnMut(usize) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        const REPETITIONS: usize = 40;
        let clock = self.clock;
        self.time(name, || {
            let (until, mut done) = (clock.now().saturating_add(Nanos(Nanos::SECOND.0 / 10)), 0);
            while done < REPETITIONS && (done == 0 || clock.now() < until) {
                work(done)?;
                done += 1;
            }
            Ok(done)
        })
    }

    pub(super) fn note_memory(&mut self) -> anyhow::Result<()> {
        let [host, web, reporter] = self.processes.each_ref().map(|processes| {
            processes
                .iter()
                .try_fold(0, |most, process| anyhow::Ok(most.max(resident_bytes(*process)? >> 20)))
        });
        self.memory.push(format!("a host {}, the web node {}, the reporter {}", host?, web?, reporter?));
        Ok(())
    }

    /// Fails if a row has failed.
    pub(super) fn print(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let sizes = &self.customers;
        writeln!(
            out,
            "Elapsed time for each operation with {sizes:?} customers, and its CPU time at the large size"
        )?;
        let mut line = |cells: [&str; 6], name: &str| {
            cells.iter().try_for_each(|cell| write!(out, "{cell:>10}"))?;
            writeln!(out, "  {name}")
        };
        line(["small", "large", "growth", "3 hosts", "web node", "reporter"], "")?;
        let mut failed = 0;
        for (name, costs) in &self.rows {
            if let [Ok(small), Ok(large)] = costs[..] {
                let (growth, [hosts, web, reporter]) =
                    (large.elapsed / small.elapsed, large.cpu.map(duration));
                let [small, large] = [small.elapsed, large.elapsed].map(duration);
                line([&small, &large, &format!("{growth:.1}"), &hosts, &web, &reporter], name)?;
            }
            for error in costs.iter().filter_map(|cost| cost.as_ref().err()) {
                failed += 1;
                line(["failed", "", "", "", "", ""], &format!("{name}: {error:#}"))?;
            }
        }
        for (customers, memory) in sizes.iter().zip(&self.memory) {
            writeln!(out, "MiB of memory with {customers} customers: {memory}")?;
        }
        ensure!(failed == 0, "{failed} measurements have failed");
        Ok(())
    }
}

fn duration(nanos: f64) -> String {
    match nanos {
        ..1e6 => format!("{:.1} us", nanos / 1e3),
        ..1e9 => format!("{:.1} ms", nanos / 1e6),
        _ => format!("{:.2} s", nanos / 1e9),
    }
}
