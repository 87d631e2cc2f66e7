//! The thread of the control log: it starts openraft, passes proposals to it, and delivers applied records in
//! order.

use super::client::{Clients, Peers};
use super::config::{RaftLogConfig, RaftLogError};
use super::disk::{APPLIED, Disk, DiskError, META, from_row, meta};
use super::leadership::{self, LeadershipView};
use super::log::{Applied, Wake};
use super::rejoin::Rejoin;
use super::server::Server;
use super::state_machine::StateMachine;
use super::store::LogStore;
use super::types::{LogId, Payload, Raft};
use super::{agreement, membership};
use cluster::control::{MAX_RECORD_LEN, decode_within};
use redb::ReadableTable;
use serde::de::DeserializeOwned;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, mpsc as std_mpsc};
use std::time::Duration;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot, watch};

/// The timeout for stopping Raft. Disk operations that are still running then get the same time again.
pub(super) const STOP_LIMIT: Duration = Duration::from_secs(2);

/// The capacity of the queue to the duty cycle. Further records wait in the store.
pub(super) const QUEUE_LEN: usize = 1_024;
/// The number of records that are read at a time.
const BATCH_LEN: usize = 256;

/// The thread's ends of the channels of [`RaftLog`](super::RaftLog).
pub(super) struct ThreadPorts<R> {
    pub(super) applied: mpsc::Sender<Applied<R>>,
    pub(super) proposals: mpsc::Receiver<Payload>,
    pub(super) stop: oneshot::Receiver<()>,
    pub(super) started: std_mpsc::Sender<Result<(), RaftLogError>>,
    pub(super) view: Arc<LeadershipView>,
    pub(super) rejected: Arc<AtomicU64>,
    pub(super) wake: Wake,
}

/// The resources that `start` opened before it started the thread.
pub(super) struct OpenedLog {
    pub(super) config: RaftLogConfig,
    pub(super) raft: openraft::Config,
    pub(super) peers: Arc<Peers>,
    pub(super) disk: Disk,
    pub(super) listener: std::net::TcpListener,
}

/// The main function of the thread. When it returns, all tasks have ended and the store is closed.
pub(super) fn run<R: DeserializeOwned + Send + 'static>(opened: OpenedLog, ports: ThreadPorts<R>) {
    let built = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .enable_time()
        .max_blocking_threads(4)
        .thread_name("raft-disk")
        .build();
    match built {
        Ok(runtime) => {
            runtime.block_on(run_raft(opened, ports));
            runtime.shutdown_timeout(STOP_LIMIT);
        }
        // Report the failure to `RaftLog::start`, which is blocked on this channel.
        Err(error) => drop(ports.started.send(Err(RaftLogError::Stopped(error.to_string())))),
    }
}

async fn run_raft<R: DeserializeOwned + Send + 'static>(opened: OpenedLog, ports: ThreadPorts<R>) {
    let OpenedLog { config, raft: raft_config, peers, disk, listener } = opened;
    let ThreadPorts { applied, mut proposals, mut stop, started, view, rejected, wake } = ports;
    let lease = config.timing.election_min;
    let (applied_changed, more_applied) = watch::channel(());
    let start = async {
        let listener = tokio::net::TcpListener::from_std(listener).map_err(|error| error.to_string())?;
        let store = LogStore::new(disk.clone());
        let machine = StateMachine::new(disk.clone(), applied_changed);
        let clients = Clients(Arc::clone(&peers));
        let id = u64::from(config.node.0);
        let raft = Raft::new(id, Arc::new(raft_config), clients, store, machine).await;
        Ok::<_, String>((listener, raft.map_err(|error| error.to_string())?))
    };
    let (listener, raft) = match start.await {
        Ok(running) => running,
        Err(reason) => return drop(started.send(Err(RaftLogError::Stopped(reason)))),
    };
    let rejoin = Rejoin {
        raft: raft.clone(),
        peers: Arc::clone(&peers),
        view: Arc::clone(&view),
        disk: disk.clone(),
        directory: config.directory,
        abandonment: None,
    };
    tokio::spawn(rejoin.run(config.timing));
    tokio::spawn(agreement::compare(Arc::clone(&peers), Arc::clone(&view), config.timing));
    tokio::spawn(membership::bootstrap(raft.clone(), Arc::clone(&peers), Arc::clone(&view), config.timing));
    tokio::spawn(membership::change_voters(
        raft.clone(),
        Arc::clone(&peers),
        Arc::clone(&view),
        config.timing,
    ));
    tokio::spawn(leadership::hand_over_while_deaf(Arc::clone(&peers), Arc::clone(&view), config.timing));
    tokio::spawn(leadership::hand_over_beside_sequencer(
        raft.clone(),
        Arc::clone(&peers),
        Arc::clone(&view),
        config.timing,
    ));
    let server = Arc::new(Server { peers, raft: raft.clone(), view: Arc::clone(&view), rejected });
    tokio::spawn(server.run(listener));
    tokio::spawn(leadership::update_view(raft.clone(), Arc::clone(&view), lease, Arc::clone(&wake)));
    tokio::spawn(leadership::control_candidacy(raft.clone(), Arc::clone(&view), config.timing));
    tokio::spawn(deliver_applied(disk, more_applied, applied, view, wake));
    let _ = started.send(Ok(()));
    loop {
        tokio::select! {
            // This branch also fires when the `RaftLog` is dropped.
            _ = &mut stop => break,
            proposal = proposals.recv() => match proposal {
                // Ignore the result: a successful proposal appears among the applied records, and
                // `update_view` handles failures.
                Some(payload) => drop(raft.client_write_ff(payload).await),
                None => break,
            },
        }
    }
    if tokio::time::timeout(STOP_LIMIT, raft.shutdown()).await.is_err() {
        tracing::warn!("the supervisors' log did not stop within {STOP_LIMIT:?}; it is abandoned");
    }
}

/// Consecutive applied records.
struct Batch {
    rows: Vec<(u64, Vec<u8>)>,
    /// The last applied index if this batch reaches the end of the records, or `None` if more may follow.
    complete: Option<u64>,
}

/// Delivers the applied records to the duty cycle until the queue closes. Stops at a record that cannot be
/// read: to skip it would make this supervisor's state differ from the others'.
async fn deliver_applied<R: DeserializeOwned>(
    disk: Disk,
    mut applied: watch::Receiver<()>,
    queue: mpsc::Sender<Applied<R>>,
    view: Arc<LeadershipView>,
    wake: Wake,
) {
    let mut next = 0;
    loop {
        applied.mark_unchanged();
        let batch = match disk.run_blocking(move |disk| read_batch(disk, next)).await {
            Ok(batch) => batch,
            Err(error) => return fail(&view, &wake, format!("applied records cannot be read: {error}")),
        };
        let delivered = !batch.rows.is_empty();
        for (index, bytes) in batch.rows {
            let record = match decode_within::<MAX_RECORD_LEN, _>(&bytes) {
                Ok(record) => record,
                Err(error) => {
                    let error = RaftLogError::Record { index, reason: error.to_string() };
                    return fail(&view, &wake, error.to_string());
                }
            };
            next = index + 1;
            view.agreement().push(index, &bytes);
            match queue.try_send(Applied { index, record }) {
                Ok(()) => {}
                Err(TrySendError::Closed(_)) => return,
                Err(TrySendError::Full(record)) => {
                    wake();
                    if queue.send(record).await.is_err() {
                        return;
                    }
                }
            }
        }
        if let Some(last) = batch.complete {
            view.set_delivered(last);
        }
        if delivered || batch.complete.is_some() {
            wake();
        }
        if batch.complete.is_some() && applied.changed().await.is_err() {
            return;
        }
    }
}

fn fail(view: &LeadershipView, wake: &Wake, reason: String) {
    view.fail(reason);
    wake();
}

fn read_batch(disk: &Disk, next: u64) -> Result<Batch, DiskError> {
    let transaction = disk.read()?;
    let last = transaction.open_table(META)?.get_owned(meta::LAST_APPLIED)?;
    let last: Option<LogId> = last.map(|row| from_row(row.value())).transpose()?;
    let mut rows = Vec::new();
    for row in transaction.open_table(APPLIED)?.range(next..)?.take(BATCH_LEN) {
        let (index, bytes) = row?;
        rows.push((index.value(), bytes.value().to_vec()));
    }
    let complete = (rows.len() < BATCH_LEN).then_some(last.map_or(0, |last| last.index));
    Ok(Batch { rows, complete })
}
