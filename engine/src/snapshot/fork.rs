//! Writes snapshots in a child process while the parent continues. The kernel copies memory on write.
//!
//! After a fork the child has one thread, and all memory as it was at that moment. That is the snapshot: memory is
//! copied only where the parent changes it, and the parent waits only while the kernel copies its page tables.
//!
//! Another thread may have held a lock at that moment, which no thread of the child will release. So the child does
//! not use `tracing`, prints nothing, and runs no destructor of the parent's. It may allocate: glibc takes the locks
//! of its allocator around a fork and passes them to the child in order. Errors return as text over a pipe.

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

/// The first byte of a child's report.
const PUBLISHED: u8 = 1;
const FAILED: u8 = 2;

/// Writes snapshots into a store by forking. The thread that begins one must outlive it: the child dies with that
/// thread. It publishes nothing before it is told to.
#[derive(Debug)]
pub struct ForkSnapshotWriter {
    store: SnapshotStore,
    cluster: u64,
    child: Option<Child>,
}

/// A child process, as its parent knows it.
#[derive(Debug)]
struct Child {
    pid: Pid,
    at: Position,
    /// The child's report. Reads do not block.
    report: PipeReader,
    /// The received part of the report.
    received: Vec<u8>,
    /// Tells the child to publish the file. If this is closed first, the child discards it.
    publish: Option<PipeWriter>,
}

/// The child's ends of the pipes.
struct ChildPipes {
    report: PipeWriter,
    publish: PipeReader,
}

/// Why a child has published no snapshot.
#[derive(Debug, thiserror::Error)]
enum ChildError {
    #[error("the process that writes snapshots cannot {doing}: {source}")]
    Process { doing: &'static str, source: io::Error },
    #[error("the engine ended while its snapshot was being written")]
    Orphan,
    #[error("it was given up")]
    GivenUp,
    #[error(transparent)]
    File(#[from] archive::SnapshotError),
}

impl ForkSnapshotWriter {
    /// For snapshots of this cluster in this store.
    #[must_use]
    pub fn new(store: SnapshotStore, cluster: u64) -> Self {
        Self { store, cluster, child: None }
    }

    fn kill_child(&mut self) {
        if let Some(child) = &mut self.child {
            child.publish = None;
            // The child has not been waited for, so the number is still its own.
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
        // SAFETY: the child calls `run_child`, which does not return and does nothing but what the module's first lines allow: system
        // calls, allocation, and arithmetic on memory that is its own copy from here on. The one thread that is left in it is
        // this one, whose reference to the machine is as valid there as here.
        let pid = unsafe { libc::fork() };
        match pid {
            -1 => Err(io::Error::last_os_error()),
            0 => run_child(pipes, parent, (machine, at), self.cluster, &self.store),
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
            // A child that cannot receive it has failed, and reports that itself.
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
                // The child could not remove its file.
                let swept = self.store.remove_partial(at.seq);
                let swept = swept.map_or_else(|error| format!("; {error}"), |()| String::new());
                Err(format!("the process that wrote it was stopped ({status}){swept}"))
            }
        };
        Some(SnapshotOutcome { at, kept })
    }
}

impl Drop for ForkSnapshotWriter {
    /// An unpublished file is not worth waiting for.
    fn drop(&mut self) {
        self.kill_child();
        if let Some(child) = self.child.take() {
            // The child was just killed: this takes no longer than the kernel needs for that.
            let _ = process::waitpid(Some(child.pid), WaitOptions::empty());
            let _ = self.store.remove_partial(child.at.seq);
        }
    }
}

impl Child {
    /// Receives the report. Returns true once it is complete.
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

/// The main function of a child.
fn run_child(
    pipes: ChildPipes,
    parent: Pid,
    replica: (&impl Machine, &ReplicaCheckpoint),
    cluster: u64,
    store: &SnapshotStore,
) -> ! {
    let ChildPipes { mut report, publish } = pipes;
    // The default hook prints, and another thread may have held the lock for that.
    std::panic::set_hook(Box::new(|_| {}));
    let kept = [report.as_raw_fd(), publish.as_raw_fd()];
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        isolate(parent, kept)?;
        write_snapshot(publish, replica, cluster, store)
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
    // SAFETY: `_exit` ends the process as it stands: no destructor and no exit handler of the parent's runs here.
    unsafe { libc::_exit(i32::from(word != PUBLISHED)) }
}

/// Separates the child from its parent's resources: it dies with the parent, keeps none of its sockets open, and
/// leaves its core free.
fn isolate(parent: Pid, kept: [RawFd; 2]) -> Result<(), ChildError> {
    let trouble = |doing: &'static str| move |source: io::Error| ChildError::Process { doing, source };
    process::set_parent_process_death_signal(Some(Signal::KILL))
        .map_err(|error| trouble("arrange to exit with its engine")(error.into()))?;
    // The parent may have died before that.
    if process::getppid() != Some(parent) {
        return Err(ChildError::Orphan);
    }
    close_all_except(kept).map_err(trouble("close inherited files"))?;
    drop_realtime_priority().map_err(trouble("give up its engine's priority"))?;
    // At the lowest priority, a busy host would not finish one snapshot before the next is due.
    process::nice(node::process::BACKGROUND_NICE)
        .map_err(|error| trouble("lower its priority")(error.into()))?;
    avoid_parent_cores();
    Ok(())
}

/// The parent may have real-time priority, which the child must not inherit.
fn drop_realtime_priority() -> io::Result<()> {
    let none = libc::sched_param { sched_priority: 0 };
    // SAFETY: 0 is the calling thread, and the parameters live across the call.
    match unsafe { libc::sched_setscheduler(0, libc::SCHED_OTHER, &raw const none) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Closes all descriptors from 3 on except these.
fn close_all_except(mut kept: [RawFd; 2]) -> io::Result<()> {
    kept.sort_unstable();
    let [low, high] = kept.map(|fd| u32::try_from(fd).expect("an open descriptor is not negative"));
    for (first, last) in [(3, low - 1), (low + 1, high - 1), (high + 1, u32::MAX)] {
        // SAFETY: the owners of these descriptors are objects of the parent's, none of which is used or dropped in this process any
        // more: it opens its own file after this and ends with `_exit`.
        if first <= last && unsafe { libc::close_range(first, last, 0) } != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

/// Moves the child away from the cores that its parent is pinned to. Without other cores it stays.
fn avoid_parent_cores() {
    let size = size_of::<libc::cpu_set_t>();
    // SAFETY: a set of cores is an array of integers, for which zeros are a value.
    let mut cores: libc::cpu_set_t = unsafe { std::mem::zeroed() };
    // SAFETY: the set is this function's own, and as long as `size` says.
    if unsafe { libc::sched_getaffinity(0, size, &raw mut cores) } != 0 {
        return;
    }
    for core in 0..8 * size {
        // SAFETY: the number is below the number of bits in the set.
        unsafe {
            if libc::CPU_ISSET(core, &cores) {
                libc::CPU_CLR(core, &mut cores);
            } else {
                libc::CPU_SET(core, &mut cores);
            }
        }
    }
    // SAFETY: as above. It is refused, and nothing changes, if there is no such core.
    let _ = unsafe { libc::sched_setaffinity(0, size, &raw const cores) };
}

/// Writes the file, waits until it may be published, and publishes it.
fn write_snapshot(
    mut publish: PipeReader,
    replica: (&impl Machine, &ReplicaCheckpoint),
    cluster: u64,
    store: &SnapshotStore,
) -> Result<SnapshotHead, ChildError> {
    let (head, file) = snapshots::write(replica.0, replica.1, cluster, store)?;
    let mut word = [0; 1];
    match publish.read_exact(&mut word) {
        Ok(()) => file.publish()?,
        Err(_) => return Err(ChildError::GivenUp),
    }
    Ok(head)
}
