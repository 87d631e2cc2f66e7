//! The CPU time of the machine, the time that its host withheld or stopped it, and the memory of a process. A throughput depends on the host as
//! much as on the system under test; the CPU time per answer does not.

use anyhow::Context;
use node::process::MAX_PRIORITY;
use node::{Clock, Shutdown, ThreadConfig};
use rustix::process::Pid;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::time::Duration;
use wire::Nanos;

/// Counters of Linux, summed over all cores.
const COUNTERS: &str = "/proc/stat";

/// CPU time in ticks, since the start of the machine or between two readings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CpuTime {
    /// Time in which the cores worked.
    pub(super) busy: u64,
    /// Time in which they could have worked, but the host gave them to other machines (steal).
    pub(super) withheld: u64,
}

impl CpuTime {
    /// Reads the counters.
    pub(super) fn now() -> anyhow::Result<Self> {
        let text = std::fs::read_to_string(COUNTERS).with_context(|| format!("cannot read {COUNTERS}"))?;
        Self::of(&text).with_context(|| format!("{COUNTERS} has no line with the CPU times"))
    }

    /// Parses the first line: `cpu`, then user, nice, system, idle, iowait, interrupts, soft interrupts, steal.
    fn of(text: &str) -> Option<Self> {
        let mut words = text.lines().next()?.split_ascii_whitespace();
        words.next().filter(|word| *word == "cpu")?;
        let ticks: Vec<u64> = words.map_while(|word| word.parse().ok()).collect();
        let [user, nice, system, _, _, interrupts, soft, withheld, ..] = ticks[..] else { return None };
        Some(Self { busy: user + nice + system + interrupts + soft, withheld })
    }

    /// The difference to an earlier reading.
    pub(super) fn since(self, before: Self) -> Self {
        Self { busy: self.busy - before.busy, withheld: self.withheld - before.withheld }
    }

    /// Microseconds of CPU time per item.
    pub(super) fn micros_each(self, count: f64) -> f64 {
        let ticks = rustix::param::clock_ticks_per_second() as f64;
        self.busy as f64 / ticks * 1e6 / count
    }

    /// The share of the CPU time that the host withheld, in percent.
    pub(super) fn withheld_percent(self) -> f64 {
        100.0 * self.withheld as f64 / (self.busy + self.withheld).max(1) as f64
    }
}

/// The times at which the machine itself stood still.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Stalls {
    pub(super) longest: Nanos,
    pub(super) total: Nanos,
}

/// Runs `work` beside a thread that sleeps a millisecond at a time, and notes when it wakes more than one late. It has the highest
/// priority, so no thread delays it. Where the system refuses that, a warning says so, and waiting for a core counts as a stall.
pub(super) fn with_stalls<R>(work: impl FnOnce() -> R) -> (R, Stalls) {
    let (done, clock, mut stalls) = (Shutdown::default(), Clock::start(), Stalls::default());
    let result = std::thread::scope(|scope| {
        scope.spawn(|| {
            ThreadConfig { priority: MAX_PRIORITY, ..ThreadConfig::ORDINARY }.apply();
            while !done.requested() {
                let due = clock.now().saturating_add(Nanos::MILLI);
                std::thread::park_timeout(Duration::from_millis(1));
                let late = clock.now().since(due);
                if late > Nanos::MILLI {
                    stalls = Stalls {
                        longest: stalls.longest.max(late),
                        total: stalls.total.saturating_add(late),
                    };
                }
            }
        });
        let _stop = node::process::StopOnDrop(done.clone());
        work()
    });
    (result, stalls)
}

/// The CPU time of each thread of a process since its start, in nanoseconds, by the thread's id.
pub(super) fn thread_times(process: Pid) -> anyhow::Result<BTreeMap<OsString, u64>> {
    let path = format!("/proc/{}/task", process.as_raw_nonzero());
    let threads = std::fs::read_dir(&path).with_context(|| format!("cannot read {path}"))?;
    // A thread may have ended meanwhile.
    let time = |thread: std::fs::DirEntry| {
        let text = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
        Some((thread.file_name(), text.split(' ').next()?.parse().ok()?))
    };
    Ok(threads.flatten().filter_map(time).collect())
}

/// Bytes of resident memory of a process.
pub(super) fn resident_bytes(process: Pid) -> anyhow::Result<u64> {
    Ok(counter(process, "status", "VmRSS:")? << 10)
}

/// Bytes that a process has written to files on a disk.
pub(super) fn written_bytes(process: Pid) -> anyhow::Result<u64> {
    counter(process, "io", "write_bytes:")
}

fn counter(process: Pid, file: &str, name: &str) -> anyhow::Result<u64> {
    let path = format!("/proc/{}/{file}", process.as_raw_nonzero());
    let text = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    number.with_context(|| format!("{path} has no line {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_and_withheld_time_are_read_from_the_counters_of_the_kernel() {
        let text = "cpu  100 20 30 4000 500 0 7 60 0 0\ncpu0 50 10 15 2000 250 0 3 30 0 0\n";
        let time = CpuTime::of(text).expect("it is all there");
        assert_eq!(time, CpuTime { busy: 157, withheld: 60 });
        assert_eq!(CpuTime::of("cpu  1 2 3"), None);
        assert_eq!(CpuTime::of("intr 1 2 3 4 5 6 7 8 9"), None);
    }

    #[test]
    fn busy_time_grows_while_a_core_works() {
        let before = CpuTime::now().expect("this is Linux");
        let mut sum = 0_u64;
        while CpuTime::now().expect("as before").since(before).busy == 0 {
            sum = std::hint::black_box(sum + 1);
        }
    }
}
