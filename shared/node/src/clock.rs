//! The process clock, and how a process handles steps of the system clock.
//!
//! Timers and wall-clock times both come from one monotonic clock, which does not follow a step. Sequencers
//! instead add confirmed steps to their timestamps. After a large step the process exits, and its service
//! manager restarts it with the new time.

use cluster::ClockOffset;
use std::fmt::Debug;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use wire::Nanos;

/// A process restarts once its clock is off by more than this. The value is well above a leap second, and
/// well below the clock skew allowed for FIX messages (120 s) and operator instructions (60 s).
pub const RESTART_AFTER_STEP: Nanos = Nanos(10 * Nanos::SECOND.0);
/// How often to check for a system clock step in a process that cannot compare clocks with other hosts.
const STEP_CHECK_INTERVAL: Duration = Duration::from_secs(1);

static IS_RESTARTING: AtomicBool = AtomicBool::new(false);

/// The process's single time source, in nanoseconds since the Unix epoch. It is monotonic while the process
/// runs.
///
/// A duty cycle reads the clock once and passes that time to the node's state machines (its cores).
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    started: Instant,
    offset_ns: u64,
}

impl Clock {
    /// Creates a clock that starts at the current system time.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "this is the edge where the clock is read")]
    pub fn start() -> Self {
        // If the thread is preempted between reading the two clocks, the delay would look like a clock step.
        // Sample three times and keep the fastest sample.
        let attempt = || {
            let started = Instant::now();
            let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            (started.elapsed(), started, since_epoch)
        };
        let (_, started, since_epoch) = attempt().min(attempt()).min(attempt());
        let offset_ns =
            u64::try_from(since_epoch.as_nanos()).expect("64 bits of nanoseconds last until the year 2554");
        Self { started, offset_ns }
    }

    /// The time now.
    #[must_use]
    #[inline]
    pub fn now(&self) -> Nanos {
        self.after(self.started.elapsed())
    }

    fn after(&self, elapsed: Duration) -> Nanos {
        Nanos(
            self.offset_ns + u64::try_from(elapsed.as_nanos()).expect("a process does not run for centuries"),
        )
    }

    /// Starts a thread that restarts the process after a large step of the system clock, without waiting for
    /// other hosts to confirm the step. This is for processes that write no timestamps to the log and do not
    /// listen to the control group.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn restart_after_step(self) -> io::Result<()> {
        let watch = move || {
            while self.step().size() <= RESTART_AFTER_STEP {
                std::thread::park_timeout(STEP_CHECK_INTERVAL);
            }
            self.restart_process();
        };
        std::thread::Builder::new().name("clock".to_owned()).spawn(watch).map(drop)
    }
}

/// A node's interface to the system clock. The simulator provides its own implementation.
pub trait SystemClock: Debug {
    /// How far the system clock is ahead of the process clock, which is the sum of all steps since the
    /// process started.
    fn step(&self) -> ClockOffset;

    /// Shuts the process down gracefully, so that the restarted process picks up the system time.
    fn restart_process(&self);
}

impl SystemClock for Clock {
    fn step(&self) -> ClockOffset {
        let system = Self::start();
        ClockOffset::between(Nanos(system.offset_ns), self.after(system.started.duration_since(self.started)))
    }

    fn restart_process(&self) {
        if !IS_RESTARTING.swap(true, Ordering::AcqRel) {
            tracing::warn!(
                "the clock of this host was set and is {} now: this process ends, to be started again",
                self.step()
            );
            // A process can always signal itself.
            let _ = signal_hook::low_level::raise(signal_hook::consts::SIGTERM);
        }
    }
}

/// Whether the process is exiting because the system clock was stepped.
#[must_use]
pub fn is_restarting() -> bool {
    IS_RESTARTING.load(Ordering::Acquire)
}

/// The CPU time used by all threads of this process.
pub(crate) fn cpu_time() -> Nanos {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Nanos(time.tv_sec.unsigned_abs() * Nanos::SECOND.0 + time.tv_nsec.unsigned_abs())
}
