//! The clock of a process, and what the process does when the system's clock is stepped.
//!
//! Timers and times of day come from one monotonic clock, which cannot follow a step. Sequencers add confirmed steps to their
//! stamps. After a large one a process ends, and its service manager starts it again.

use cluster::ClockOffset;
use std::fmt::Debug;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use wire::Nanos;

/// A process ends once its clock is wrong by more than this. A leap second is far below, and the limits of FIX (120 s) and of
/// operators' instructions (60 s) are far above.
pub const RESTART_AFTER_STEP: Nanos = Nanos(10 * Nanos::SECOND.0);
/// How often a process that cannot ask other hosts compares its clock with the system's.
const STEP_CHECK_INTERVAL: Duration = Duration::from_secs(1);

static IS_RESTARTING: AtomicBool = AtomicBool::new(false);

/// The one clock of a process: nanoseconds since the Unix epoch, which never go back while the process runs.
///
/// A duty cycle reads it once and passes the reading to the cores.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    started: Instant,
    offset_ns: u64,
}

impl Clock {
    /// A clock set by the system's clock at this moment.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "this is the edge where the clock is read")]
    pub fn start() -> Self {
        // The thread may be suspended between two readings, which would look like a step: the quickest attempt counts.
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

    /// Restarts the process after a large step of the system's clock, without a confirmation. For processes that write no time into
    /// the log, and do not receive the control group.
    ///
    /// # Errors
    /// The system starts no thread.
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

/// The system's clock as a node uses it. The simulator has another one.
pub trait SystemClock: Debug {
    /// By how much it is ahead of the process's clock: the sum of its steps since the process began.
    fn step(&self) -> ClockOffset;

    /// Ends the process in an orderly way, so that the next one begins with the system's time.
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

/// Whether the process ends because the system's clock was stepped.
#[must_use]
pub fn is_restarting() -> bool {
    IS_RESTARTING.load(Ordering::Acquire)
}

/// How long the threads of this process have run.
pub(crate) fn cpu_time() -> Nanos {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Nanos(time.tv_sec.unsigned_abs() * Nanos::SECOND.0 + time.tv_nsec.unsigned_abs())
}
