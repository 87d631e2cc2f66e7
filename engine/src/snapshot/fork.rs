//! Writes snapshots in a forked child process, so that the engine keeps running.
//!
//! The child gets a copy-on-write view of memory as it was at the fork. The parent pauses only while the
//! kernel copies its page tables, and a page is duplicated only when the parent modifies it.
//!
//! Only the forking thread exists in the child, so a lock that another thread held at the fork is never
//! released there. The child therefore must not use `tracing`, print, or run destructors of the parent's
//! objects. It may allocate, because glibc takes its allocator locks around a fork and leaves them consistent
//! in the child. Errors are returned as text through a pipe.

use super::SnapshotOutcome;
use crate::node::SnapshotTaker;
use app::{Machine, ReplicaCheckpoint};
use archive::{HEAD_LEN, SnapshotHead, SnapshotStore};
use engine_state::snapshots;
use rustix::process::{self, Pid, Signal, WaitOptions};
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::fd::{AsRawFd, RawFd};
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::Position;

/// `PUBLISHED` and `FAILED` are the status bytes with which the child's report starts.
const PUBLISHED: u8 = 1;
const FAILED: u8 = 2;

/// The child is killed if reading its snapshot back takes this long. The check runs a custom service's
/// `restore`, which would hang in the forked child if it waited for a lock or a thread of the parent. Without
/// this timeout, that would silently block all later snapshots.
const CHECK_TIMEOUT_SECONDS: u32 = 3_600;

/// Writes snapshots to a store from a forked child, which publishes the file only when told to. The thread
/// that starts a snapshot must outlive it, because the child is killed when that thread exits.
#[derive(Debug)]
pub struct ForkSnapshotWriter {
    store: SnapshotStore,
    cluster: u64,
    child: Option<Child>,
}

/// The parent's handle to the child process that writes a snapshot.
#[derive(Debug)]
struct Child {
    pid: Pid,
    at: Position,
    /// The non-blocking pipe on which the child reports its result.
    report: PipeReader,
    /// The received part of the report.
    received: Vec<u8>,
    /// Writing to this pipe tells the child to publish the file. Closing it without a write makes the child
    /// discard the file.
    publish: Option<PipeWriter>,
}

/// The child's ends of the pipes.
struct ChildPipes {
    report: PipeWriter,
    publish: PipeReader,
}

/// Why the child process failed to publish a snapshot.
#[derive(Debug, thiserror::Error)]
enum ChildError {
    #[error("the process that writes snapshots cannot {doing}: {source}")]
    Process { doing: &'static str, source: io::Error },
    #[error("the engine ended while its snapshot was being written")]
    Orphan,
    #[error("it was given up")]
    GivenUp,
    #[error("it cannot be restored: {0}")]
    Unreadable(io::Error),
    #[error(transparent)]
    File(#[from] archive::SnapshotError),
}

impl ForkSnapshotWriter {
    /// Creates a writer that saves snapshots of `cluster` in `store`.
    #[must_use]
    pub fn new(store: SnapshotStore, cluster: u64) -> Self {
        Self { store, cluster, child: None }
    }

    fn kill_child(&mut self) {
        if let Some(child) = &mut self.child {
            child.publish = None;
            // The child has not been reaped yet, so its pid cannot have been reused.
            let _ = process::kill_process(child.pid, Signal::KILL);
        }
    }
}

impl<M: Machine> SnapshotTaker<M> for ForkSnapshotWriter {
    fn begin(&mut self, machine: &M, at: &ReplicaCheckpoint) -> io::Result<()> {
        if let Some(child) = &self.child {
            let why = format!("the snapshot at {} is still being written", child.at);
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, why));
        }
        let (report_reader, report_writer) = io::pipe()?;
        let (publish_reader, publish_writer) = io::pipe()?;
        rustix::io::ioctl_fionbio(&report_reader, true)?;
        let pipes = ChildPipes { report: report_writer, publish: publish_reader };
        let parent = process::getpid();
        // SAFETY: the child only calls `run_child`, which never returns and keeps to the rules in the module
        // docs: it makes system calls, allocates, and computes on its own copy of memory. The child's only
        // thread is this one, so the reference to the machine remains valid there.
        let pid = unsafe { libc::fork() };
        match pid {
            -1 => Err(io::Error::last_os_error()),
            0 => run_child(pipes, parent, machine, at, self.cluster, &self.store),
            pid => {
                let pid = Pid::from_raw(pid).expect("neither an error nor the child");
                self.child = Some(Child {
                    pid,
                    at: at.position,
                    report: report_reader,
                    received: Vec::new(),
                    publish: Some(publish_writer),
                });
                Ok(())
            }
        }
    }

    fn at(&self) -> Option<Position> {
        self.child.as_ref().map(|child| child.at)
    }

    fn show(&mut self) {
        if let Some(mut publish) = self.child.as_mut().and_then(|child| child.publish.take()) {
            // The write fails only if the child has already failed, which `poll` will report.
            let _ = publish.write_all(&[PUBLISHED]);
        }
    }

    fn give_up(&mut self) {
        self.kill_child();
    }

    fn poll(&mut self) -> Option<SnapshotOutcome> {
        let child = self.child.as_mut()?;
        if !child.has_ended() {
            return None;
        }
        let status = match process::waitpid(Some(child.pid), WaitOptions::NOHANG) {
            Ok(None) => return None,
            Ok(Some((_, status))) => format!("{status:?}"),
            Err(error) => error.to_string(),
        };
        let Child { at, received, .. } = self.child.take()?;
        let kept = match received.split_first() {
            Some((&PUBLISHED, head)) => <&[u8; HEAD_LEN]>::try_from(head)
                .map_err(|error| error.to_string())
                .and_then(|head| SnapshotHead::parse(head).map_err(|fault| fault.to_string())),
            Some((_, words)) => Err(String::from_utf8_lossy(words).into_owned()),
            None => {
                // The child died without reporting, so remove its partial file here.
                let swept = self.store.remove_partial(at.seq);
                let swept = swept.map_or_else(|error| format!("; {error}"), |()| String::new());
                Err(format!("the process that wrote it was stopped ({status}){swept}"))
            }
        };
        Some(SnapshotOutcome { at, kept })
    }
}

impl Drop for ForkSnapshotWriter {
    /// Kills the child and removes its partial file instead of waiting for the snapshot to finish.
    fn drop(&mut self) {
        self.kill_child();
        if let Some(child) = self.child.take() {
            // This blocks only briefly, because the child has just been killed.
            let _ = process::waitpid(Some(child.pid), WaitOptions::empty());
            let _ = self.store.remove_partial(child.at.seq);
        }
    }
}

impl Child {
    /// Reads the available part of the child's report. Returns true once the pipe is closed or has failed.
    fn has_ended(&mut self) -> bool {
        let mut piece = [0; 512];
        loop {
            match self.report.read(&mut piece) {
                Ok(0) => return true,
                Ok(read) => self.received.extend_from_slice(&piece[..read]),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return error.kind() != io::ErrorKind::WouldBlock,
            }
        }
    }
}

/// The child's entry point: writes the snapshot, reports the result and exits.
fn run_child(
    pipes: ChildPipes,
    parent: Pid,
    machine: &impl Machine,
    checkpoint: &ReplicaCheckpoint,
    cluster: u64,
    store: &SnapshotStore,
) -> ! {
    let ChildPipes { mut report, publish } = pipes;
    // Silence the panic hook. The default one prints, which would deadlock if another thread held the output
    // lock at the fork.
    std::panic::set_hook(Box::new(|_| {}));
    let kept = [report.as_raw_fd(), publish.as_raw_fd()];
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        isolate(parent, kept)?;
        write_snapshot(publish, machine, checkpoint, cluster, store)
    }));
    let (word, content) = match outcome {
        Ok(Ok(head)) => (PUBLISHED, head.to_bytes().to_vec()),
        Ok(Err(trouble)) => (FAILED, trouble.to_string().into_bytes()),
        Err(panic) => {
            let words = panic.downcast_ref::<&str>().copied().map(str::to_owned);
            let words = words.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_default();
            (FAILED, format!("the process that writes snapshots panicked: {words}").into_bytes())
        }
    };
    // If the parent has closed the pipe, it needs no report.
    let _ = report.write_all(&[&[word][..], &content].concat());
    // SAFETY: `_exit` terminates the child immediately, without running any of the parent's destructors or
    // exit handlers.
    unsafe { libc::_exit(i32::from(word != PUBLISHED)) }
}

/// Keeps the child from interfering with the engine: arranges to die with the parent, closes inherited
/// descriptors, lowers its priority and moves off the parent's cores.
fn isolate(parent: Pid, kept: [RawFd; 2]) -> Result<(), ChildError> {
    let trouble = |doing: &'static str| move |source: io::Error| ChildError::Process { doing, source };
    process::set_parent_process_death_signal(Some(Signal::KILL))
        .map_err(|error| trouble("arrange to exit with its engine")(error.into()))?;
    // The parent may have died before the death signal was set, in which case it would never fire.
    if process::getppid() != Some(parent) {
        return Err(ChildError::Orphan);
    }
    close_all_except(kept).map_err(trouble("close inherited files"))?;
    drop_realtime_priority().map_err(trouble("give up its engine's priority"))?;
    // Lower the priority, but not to the minimum: on a busy host, a snapshot would then not finish before the
    // next is due.
    process::nice(node::process::BACKGROUND_NICE)
        .map_err(|error| trouble("lower its priority")(error.into()))?;
    avoid_parent_cores();
    Ok(())
}

/// Switches to normal scheduling, because the child may have inherited real-time priority from the engine.
fn drop_realtime_priority() -> io::Result<()> {
    let none = libc::sched_param { sched_priority: 0 };
    // SAFETY: pid 0 means the calling thread, and `none` outlives the call.
    match unsafe { libc::sched_setscheduler(0, libc::SCHED_OTHER, &raw const none) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Closes all file descriptors except the standard streams and the two in `kept`.
fn close_all_except(mut kept: [RawFd; 2]) -> io::Result<()> {
    kept.sort_unstable();
    let [low, high] = kept.map(|fd| u32::try_from(fd).expect("an open descriptor is not negative"));
    for (first, last) in [(3, low - 1), (low + 1, high - 1), (high + 1, u32::MAX)] {
        // SAFETY: these descriptors are owned by objects inherited from the parent, which the child never
        // uses or drops. The child opens its own file only after this call, and terminates with `_exit`.
        if first <= last && unsafe { libc::close_range(first, last, 0) } != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

/// Moves the child off the cores that its parent is pinned to. Does nothing if there are no other cores.
fn avoid_parent_cores() {
    let size = size_of::<libc::cpu_set_t>();
    // SAFETY: `cpu_set_t` is an array of integers, so all zeros is a valid value.
    let mut cores: libc::cpu_set_t = unsafe { std::mem::zeroed() };
    // SAFETY: `cores` is a local variable of exactly `size` bytes.
    if unsafe { libc::sched_getaffinity(0, size, &raw mut cores) } != 0 {
        return;
    }
    for core in 0..8 * size {
        // SAFETY: `core` is less than the number of bits in the set.
        unsafe {
            if libc::CPU_ISSET(core, &cores) {
                libc::CPU_CLR(core, &mut cores);
            } else {
                libc::CPU_SET(core, &mut cores);
            }
        }
    }
    // SAFETY: `cores` is a local variable of exactly `size` bytes. If the set contains no existing core, the
    // call fails and the affinity is unchanged.
    let _ = unsafe { libc::sched_setaffinity(0, size, &raw const cores) };
}

/// Makes the kernel kill this process after `seconds`, or cancels that if `seconds` is 0.
fn set_alarm(seconds: u32) {
    // SAFETY: `alarm` only sets a timer of this process, and accesses no memory.
    unsafe { libc::alarm(seconds) };
}

/// Writes the file, reads it back, waits until it may be published, and publishes it. Only a published
/// snapshot replaces older ones and lets the loggers archive their log.
fn write_snapshot<M: Machine>(
    mut publish: PipeReader,
    machine: &M,
    checkpoint: &ReplicaCheckpoint,
    cluster: u64,
    store: &SnapshotStore,
) -> Result<SnapshotHead, ChildError> {
    let (head, file) = snapshots::write(machine, checkpoint, cluster, store)?;
    set_alarm(CHECK_TIMEOUT_SECONDS);
    snapshots::check::<M>(file.path()).map_err(ChildError::Unreadable)?;
    set_alarm(0);
    let mut word = [0; 1];
    match publish.read_exact(&mut word) {
        Ok(()) => file.publish()?,
        Err(_) => return Err(ChildError::GivenUp),
    }
    Ok(head)
}
