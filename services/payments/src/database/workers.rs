//! Runs database work for asynchronous callers, in threads that each own a connection.

use super::{Connection, DatabaseError, migrations};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::Duration;
use tokio::sync::oneshot;

/// The number of worker threads for PostgreSQL. SQLite gets one, because it allows only one writer.
const POSTGRES_THREADS: usize = 4;
/// The maximum size of a SQLite group commit: jobs that share one transaction, and so one disk sync.
const GROUP: usize = 64;
/// The capacity of the job queue. When it is full, callers are rejected immediately.
const QUEUE: usize = 4096;
/// How long a job may wait for a thread.
const QUEUE_TIME_LIMIT: Duration = Duration::from_secs(15);
/// How long a statement of a job may take, unless the job sets another limit.
const STATEMENT_TIME_LIMIT: Duration = Duration::from_secs(15);

/// Sends the result to the caller, after the commit.
type Reply = Box<dyn FnOnce(Result<(), DatabaseError>) + Send>;
/// A job's work. It receives the open transaction, or the error that prevented one. It returns whether to
/// commit its changes, and the callback that replies to the caller.
type Work = Box<dyn FnOnce(Result<&mut Connection, DatabaseError>) -> (bool, Reply) + Send>;

struct Job {
    /// Signals that the job has started. The send fails if the caller has stopped waiting, and the job is
    /// then skipped.
    started: oneshot::Sender<()>,
    work: Work,
}

/// A database for asynchronous callers. Clones share it.
#[derive(Clone, Debug)]
pub struct Database {
    jobs: mpsc::SyncSender<Job>,
}

impl Database {
    /// Opens the database, creates or migrates its tables, and starts the worker threads.
    ///
    /// # Errors
    /// The database cannot be opened, or its schema is from a later release.
    pub fn open(address: &str) -> Result<Self, DatabaseError> {
        let mut first = Connection::open(address)?;
        migrations::migrate(&mut first)?;
        let (jobs, queue) = mpsc::sync_channel(QUEUE);
        let queue = Arc::new(Mutex::new(queue));
        let threads = if first.is_sqlite() { 1 } else { POSTGRES_THREADS };
        let mut connections = vec![first];
        while connections.len() < threads {
            connections.push(Connection::open(address)?);
        }
        for connection in connections {
            let queue = Arc::clone(&queue);
            std::thread::Builder::new()
                .name("database".to_owned())
                .spawn(move || serve(connection, &queue))
                .map_err(|_| DatabaseError::Overloaded)?;
        }
        Ok(Self { jobs })
    }

    /// Runs `work` in a transaction, which is rolled back on error. Work that has not started when this
    /// future is dropped never runs.
    ///
    /// # Errors
    /// `work` or the database failed. After [`DatabaseError::Commit`] the outcome is unknown; after any other
    /// error nothing was stored.
    pub async fn run<T, E>(
        &self,
        work: impl FnOnce(&mut Connection) -> Result<T, E> + Send + 'static,
    ) -> Result<T, E>
    where
        T: Send + 'static,
        E: From<DatabaseError> + Send + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        let work: Work = Box::new(move |connection| {
            let result = connection.map_err(E::from).and_then(work);
            let is_good = result.is_ok();
            let reply: Reply = Box::new(move |committed| {
                // Ignore a failed send: the caller may have stopped waiting for the result.
                let _ = sender.send(result.and_then(|value| committed.map(|()| value).map_err(E::from)));
            });
            (is_good, reply)
        });
        let (started, mut start) = oneshot::channel();
        self.jobs.try_send(Job { started, work }).map_err(|_| DatabaseError::Overloaded)?;
        if tokio::time::timeout(QUEUE_TIME_LIMIT, &mut start).await.is_err() {
            // A worker may have started the job just as the timeout fired. Close the channel, then check once
            // more.
            start.close();
            start.try_recv().map_err(|_| DatabaseError::Overloaded)?;
        }
        receiver.await.map_err(|_| DatabaseError::Overloaded)?
    }
}

/// Runs jobs until all senders are gone.
fn serve(mut connection: Connection, queue: &Mutex<mpsc::Receiver<Job>>) {
    let size = if connection.is_sqlite() { GROUP } else { 1 };
    loop {
        let group: Vec<Work> = {
            let queue = queue.lock().unwrap_or_else(PoisonError::into_inner);
            let Ok(first) = queue.recv() else { return };
            let jobs = std::iter::once(first).chain(queue.try_iter()).take(size);
            jobs.filter_map(|job| job.started.send(()).is_ok().then_some(job.work)).collect()
        };
        if !group.is_empty() {
            run_group(&mut connection, group);
        }
    }
}

fn run_group(connection: &mut Connection, group: Vec<Work>) {
    let has_savepoints = group.len() > 1;
    let (mut waiting, mut replies) = (group.into_iter(), Vec::new());
    let run_all = |connection: &mut Connection| {
        for work in &mut waiting {
            if has_savepoints {
                connection.batch("SAVEPOINT job")?;
            }
            // A panic in one job must not stop the others. Its caller gets an error because the reply channel
            // is dropped.
            let done = catch_unwind(AssertUnwindSafe(|| work(Ok(connection))));
            let (is_good, reply) = done.unwrap_or_else(|_| (false, Box::new(|_| {})));
            replies.push(reply);
            if has_savepoints {
                connection.batch(if is_good { "RELEASE job" } else { "ROLLBACK TO job; RELEASE job" })?;
            } else if !is_good {
                // This error only triggers the rollback. The caller receives the job's own error.
                return Err(DatabaseError::Unavailable("the transaction was rolled back".to_owned()));
            }
        }
        Ok(())
    };
    let committed =
        connection.set_time_limit(STATEMENT_TIME_LIMIT).and_then(|()| connection.transaction(run_all));
    let outcome = || match &committed {
        Ok(()) => Ok(()),
        Err(DatabaseError::Commit(reason)) => Err(DatabaseError::Commit(reason.clone())),
        Err(DatabaseError::Unavailable(reason)) => Err(DatabaseError::Unavailable(reason.clone())),
        Err(error) => Err(DatabaseError::Unavailable(error.to_string())),
    };
    replies.extend(waiting.filter_map(|work| outcome().err().map(|error| work(Err(error)).1)));
    for reply in replies {
        reply(outcome());
    }
}
