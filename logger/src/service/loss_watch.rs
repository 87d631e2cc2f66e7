//! Persists the log's commit position across restarts, and raises an alarm if the cluster has lost committed
//! frames.

use crate::set_aside::loss_marker;
use node::metrics::Gauge;
use node::{Shutdown, Started, health};
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use wire::{Chain, Epoch, Position, Seq};

/// The file that stores the commit position. It needs neither a sync nor a checksum, because the position is
/// used only if the log contains it.
const FILE: &str = "committed";
const INTERVAL: Duration = Duration::from_millis(500);

const RIVAL: &str = "ACKNOWLEDGED ORDERS MAY BE LOST: the other loggers commit in an epoch that this one cannot follow, so their disks have \
    gone back in time. Keep this logger's data directory, and see \"Acknowledged orders were lost\" in the runbook";

/// What the writer thread reports to the [`LossWatch`], which detects that the cluster has lost committed
/// frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WatchedState {
    /// The log's last committed position.
    pub(super) committed: Position,
    /// Whether a leader that this logger has promised to reject is still committing, which implies that other
    /// loggers have lost their promises.
    pub(super) has_rival: bool,
}

impl WatchedState {
    pub(super) const INITIAL: Self = Self { committed: Position::GENESIS, has_rival: false };
}

/// Receives the commit position from the writer thread, and stores it and reports losses on a background
/// thread.
#[derive(Clone, Debug)]
pub(super) struct LossWatch {
    data: PathBuf,
    state: Arc<Mutex<WatchedState>>,
    is_lost: Gauge,
}

impl LossWatch {
    pub(super) fn new(started: &Started) -> Self {
        let is_lost = Gauge::default();
        started.metrics.add(
            "lockstep_logger_lost_history",
            "1 while this logger holds committed frames that the cluster has lost without an operator's consent",
            is_lost.clone(),
        );
        let state = Arc::new(Mutex::new(WatchedState::INITIAL));
        Self { data: started.description.data_of(&started.node), state, is_lost }
    }

    /// Reads the commit position that the previous process stored.
    pub(super) fn stored(&self) -> Option<Position> {
        let bytes = std::fs::read(self.data.join(FILE)).ok()?;
        let (epoch, rest) = bytes.split_first_chunk()?;
        let (seq, rest) = rest.split_first_chunk()?;
        let chain = Chain(u64::from_le_bytes(*rest.first_chunk()?));
        Some(Position { epoch: Epoch(u32::from_le_bytes(*epoch)), seq: Seq(u64::from_le_bytes(*seq)), chain })
    }

    /// Passes new state to the background thread without blocking. Returns false if the lock was busy and the
    /// caller must retry.
    pub(super) fn set(&self, state: WatchedState) -> bool {
        self.state.try_lock().map(|mut shared| *shared = state).is_ok()
    }

    pub(super) fn run(&self, done: &Shutdown) {
        let (mut stored, mut reported) = (Position::GENESIS, None);
        loop {
            let is_last = done.requested();
            let WatchedState { committed, has_rival } =
                *self.state.lock().unwrap_or_else(PoisonError::into_inner);
            // Ignore write errors here. Writes to the log will report a failing disk.
            if committed != stored && self.store(committed).is_ok() {
                stored = committed;
            }
            let problem = self.problem(has_rival);
            if problem != reported {
                problem.iter().for_each(|problem| tracing::error!("{problem}"));
                self.is_lost.set(problem.is_some().into());
                health::current().set_problem("acknowledged", problem.clone());
                reported = problem;
            }
            if is_last {
                return;
            }
            std::thread::park_timeout(INTERVAL);
        }
    }

    fn store(&self, Position { epoch, seq, chain }: Position) -> std::io::Result<()> {
        let bytes = [&epoch.0.to_le_bytes()[..], &seq.0.to_le_bytes(), &chain.0.to_le_bytes()].concat();
        File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(self.data.join(FILE))?
            .write_all_at(&bytes, 0)
    }

    fn problem(&self, has_rival: bool) -> Option<String> {
        let marker = loss_marker(&self.data);
        let is_set_aside = marker.exists().then(|| {
            format!(
                "ACKNOWLEDGED ORDERS WERE LOST: the cluster has continued without committed frames that this logger had. It has set them \
                 aside: see \"Acknowledged orders were lost\" in the runbook, then delete {}",
                marker.display()
            )
        });
        is_set_aside.or_else(|| has_rival.then(|| RIVAL.to_owned()))
    }
}
