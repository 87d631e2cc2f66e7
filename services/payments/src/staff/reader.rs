//! A separate connection pool for reads. With SQLite, all payments share one database thread, which a long
//! search must not block.

use crate::database::{Connection, DatabaseError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The maximum number of concurrent searches. Further ones wait.
const CONCURRENCY: usize = 4;
const TIME_LIMIT: Duration = Duration::from_secs(15);

/// A pool of database connections for long reads.
#[derive(Clone, Debug)]
pub(crate) struct Reader {
    address: Arc<str>,
    idle: Arc<Mutex<Vec<Connection>>>,
    places: Arc<Semaphore>,
}

impl Reader {
    pub(crate) fn new(address: &str) -> Self {
        Self { address: address.into(), idle: Arc::default(), places: Arc::new(Semaphore::new(CONCURRENCY)) }
    }

    /// Runs `work` on a pooled connection. There is no enclosing transaction, so each query runs in its own.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Connection) -> Result<T, DatabaseError> + Send + 'static,
    ) -> Result<T, DatabaseError> {
        let _place = self.places.acquire().await.map_err(|_| DatabaseError::Overloaded)?;
        let (address, idle) = (Arc::clone(&self.address), Arc::clone(&self.idle));
        let search = move || {
            let lock = || idle.lock().unwrap_or_else(PoisonError::into_inner);
            let kept = lock().pop().filter(|connection| !connection.is_closed());
            let mut connection = match kept {
                Some(connection) => connection,
                None => open(&address)?,
            };
            let result = work(&mut connection)?;
            lock().push(connection);
            Ok(result)
        };
        tokio::task::spawn_blocking(search).await.map_err(|_| DatabaseError::Overloaded)?
    }

    /// Runs one step of a long job, and returns the closure for the next step. Other searches can run between
    /// steps.
    pub(super) async fn step<T: Send + 'static, W>(&self, mut work: W) -> Result<(T, W), DatabaseError>
    where
        W: FnMut(&mut Connection) -> Result<T, DatabaseError> + Send + 'static,
    {
        self.run(move |connection| Ok((work(connection)?, work))).await
    }
}

fn open(address: &str) -> Result<Connection, DatabaseError> {
    let mut connection = Connection::open(address)?;
    connection.set_time_limit(TIME_LIMIT)?;
    Ok(connection)
}
