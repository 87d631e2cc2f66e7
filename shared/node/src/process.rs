//! Operating system support for a process: shutdown signals, thread scheduling and the open file limit.

use crate::IdleStrategy;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use signal_hook::consts::{SIGINT, SIGTERM};
use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use thread_priority::unix::{
    RealtimeThreadSchedulePolicy, ThreadSchedulePolicy, set_thread_priority_and_policy, thread_native_id,
};
use thread_priority::{ThreadPriority, ThreadPriorityValue};

pub use crate::clock::Clock;

/// A shutdown flag shared by all threads of a process. It is set by SIGTERM, by SIGINT, or by a thread that
/// cannot continue.
#[derive(Clone, Debug, Default)]
pub struct Shutdown(Arc<AtomicBool>);

impl Shutdown {
    /// Creates a shutdown flag that SIGTERM and SIGINT set.
    pub fn on_signals() -> io::Result<Self> {
        let flag = Arc::new(AtomicBool::new(false));
        signal_hook::flag::register(SIGTERM, Arc::clone(&flag))?;
        signal_hook::flag::register(SIGINT, Arc::clone(&flag))?;
        Ok(Self(flag))
    }

    /// Asks every thread to stop.
    pub fn request(&self) {
        self.0.store(true, Ordering::Release);
    }

    /// Whether the process was asked to stop.
    #[must_use]
    #[inline]
    pub fn requested(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

/// Calls `notify` on another thread after each SIGTERM or SIGINT, so that the caller need not poll a
/// [`Shutdown`]. Call [`Shutdown::on_signals`] first: handlers run in the order of their registration.
///
/// # Errors
/// The socket pair or the thread cannot be created.
pub fn notify_on_stop_signals(notify: impl Fn() + Send + 'static) -> io::Result<()> {
    let (mut signals, handler) = UnixStream::pair()?;
    signal_hook::low_level::pipe::register(SIGTERM, handler.try_clone()?)?;
    signal_hook::low_level::pipe::register(SIGINT, handler)?;
    let wait = move || {
        while signals.read_exact(&mut [0]).is_ok() {
            notify();
        }
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(wait).map(drop)
}

/// Asks every thread to stop when it is dropped. A thread holds this guard so that, if it panics, the whole
/// process shuts down instead of running on without it.
#[derive(Debug)]
pub struct StopOnDrop(pub Shutdown);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.request();
    }
}

/// Spawns a thread that the node cannot run without. If the thread returns or panics, the node shuts down.
///
/// # Errors
/// The thread cannot be started.
pub fn spawn_essential<T: Send + 'static>(
    name: &str,
    shutdown: &Shutdown,
    work: impl FnOnce(&Shutdown) -> T + Send + 'static,
) -> anyhow::Result<std::thread::JoinHandle<T>> {
    let shutdown = shutdown.clone();
    let work = crate::health::inherit(move || {
        let stop = StopOnDrop(shutdown);
        work(&stop.0)
    });
    let spawned = std::thread::Builder::new().name(name.to_owned()).spawn(work);
    anyhow::Context::with_context(spawned, || format!("cannot start the thread \"{name}\""))
}

/// The highest real-time priority of the system.
pub const MAX_PRIORITY: u8 = 99;

/// A thread's idle strategy, CPU affinity and scheduling priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThreadConfig {
    /// How the thread waits when idle.
    pub idle: IdleStrategy,
    /// The CPU core to pin the thread to.
    pub core: Option<usize>,
    /// The `SCHED_FIFO` real-time priority, from 1 to [`MAX_PRIORITY`], or 0 for normal scheduling. A
    /// real-time thread preempts all normal threads and those of lower priority.
    pub priority: u8,
}

impl ThreadConfig {
    /// An ordinary thread, which sleeps while there is nothing to do.
    pub const ORDINARY: Self = Self { idle: IdleStrategy::Block, core: None, priority: 0 };

    /// Applies the affinity and priority to the calling thread. A setting that the system rejects is logged
    /// and skipped.
    pub fn apply(self) {
        if let Some(core) = self.core
            && !core_affinity::set_for_current(core_affinity::CoreId { id: core })
        {
            tracing::warn!(
                core,
                "cannot pin a thread to this core (does the machine have it?); it runs unpinned"
            );
        }
        if self.priority > 0
            && let Err(reason) = set_priority(self.priority)
        {
            tracing::warn!(
                priority = self.priority,
                "a thread runs as an ordinary one, since the system refuses it this priority ({reason}): give the process CAP_SYS_NICE \
                 or a limit of real-time priority (LimitRTPRIO, ulimit -r), or configure priority = 0"
            );
        }
    }
}

fn set_priority(priority: u8) -> Result<(), String> {
    let priority = ThreadPriorityValue::try_from(priority)?;
    let fifo = ThreadSchedulePolicy::Realtime(RealtimeThreadSchedulePolicy::Fifo);
    set_thread_priority_and_policy(thread_native_id(), ThreadPriority::Crossplatform(priority), fifo)
        .map_err(|error| format!("{error:?}"))
}

/// The `nice` value for threads that must keep up with the order flow but are not on an order's critical
/// path. On a busy core, such a thread gets a tenth of the CPU time of a normal one.
pub const BACKGROUND_NICE: i32 = 10;

/// Lowers the calling thread's priority to `nice`, from 1 to 19.
pub fn lower_priority(nice: i32) {
    // On Linux this affects only the calling thread. It is just an optimisation, so errors are ignored.
    let _ = rustix::process::setpriority_process(None, nice);
}

/// Raises the limit on open file descriptors to `wanted`, or as far as the system allows. Returns the
/// resulting limit.
pub fn raise_file_limit(wanted: u64) -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let current = current.unwrap_or(u64::MAX);
    if current >= wanted {
        return current;
    }
    let hard = maximum.unwrap_or(u64::MAX);
    // First try to raise the hard limit too, which needs privileges. Otherwise settle for the existing hard
    // limit.
    for hard in [hard.max(wanted), hard] {
        let raised = wanted.min(hard);
        if setrlimit(Resource::Nofile, Rlimit { current: Some(raised), maximum: Some(hard) }).is_ok() {
            return raised;
        }
    }
    current
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_on_open_files_is_raised_and_never_lowered() {
        let before = raise_file_limit(0);
        assert!(raise_file_limit(before) >= before);
        let highest = raise_file_limit(u64::MAX);
        assert!(highest >= before);
        assert_eq!(raise_file_limit(0), highest);
    }
}
