//! Reports in a bucket of S3 or of a compatible store.

use crate::parts::File;
use crate::store::{PROBLEM, Storage, StoreError};
use bytes::Bytes;
use futures_util::TryStreamExt as _;
use node::{Shutdown, health};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload};
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::task::{JoinError, JoinSet};
use tokio::time::timeout;

/// The number of concurrent uploads. With a distant store, latency dominates, so a group of concurrent
/// uploads takes about as long as a single upload.
const CONCURRENT_WRITES: usize = 16;
/// The interval at which a pending request is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const POLLS_PER_SECOND: u32 = 10;
/// The number of polls after which a slow request is reported to the operator. During shutdown, it is
/// abandoned after `ABANDON_AFTER_POLLS`.
const REPORT_AFTER_POLLS: u32 = 10 * POLLS_PER_SECOND;
const ABANDON_AFTER_POLLS: u32 = 3 * POLLS_PER_SECOND;

/// A folder of a bucket.
#[derive(Debug)]
pub(crate) struct Bucket {
    files: Arc<dyn ObjectStore>,
    folder: Path,
    runtime: Runtime,
    /// Signals shutdown, after which slow requests are abandoned.
    shutdown: Shutdown,
}

/// A request was abandoned because the store did not respond during shutdown.
#[derive(Debug, thiserror::Error)]
#[error("it does not answer, and this process is to stop")]
struct Abandoned;

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.files, self.folder)
    }
}

impl Bucket {
    /// Opens the bucket of a URL.
    pub(crate) fn open(url: &str) -> Result<Self, StoreError> {
        let wrong = |source| StoreError::Place { place: url.to_owned(), source };
        let (files, folder) = ::bucket::open(url).map_err(wrong)?;
        Ok(Self { folder, ..Self::of(files)? })
    }

    /// Wraps an open object store, using its root as the folder.
    pub(crate) fn of(files: Arc<dyn ObjectStore>) -> Result<Self, StoreError> {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(StoreError::failed("a connection", "made ready"))?;
        Ok(Self { files, folder: Path::default(), runtime, shutdown: Shutdown::default() })
    }

    /// Blocks until `requests` completes, raising a health problem if it is slow. During shutdown, gives up
    /// after three seconds.
    fn wait<T>(
        &self,
        what: &str,
        done: &'static str,
        requests: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        self.runtime.block_on(async {
            let mut requests = std::pin::pin!(requests);
            let (mut polls, mut polls_stopping) = (0, 0);
            loop {
                if let Ok(result) = timeout(POLL_INTERVAL, &mut requests).await {
                    if polls >= REPORT_AFTER_POLLS {
                        health::current().set_problem(PROBLEM, None);
                    }
                    return result;
                }
                polls += 1;
                if polls % REPORT_AFTER_POLLS == 0 {
                    let detail = format!(
                        "no answer of the report store for {} s: {what} is to be {done}",
                        polls / POLLS_PER_SECOND
                    );
                    tracing::warn!(store = %self, "{detail}");
                    health::current().set_problem(PROBLEM, Some(format!("{detail} ({self})")));
                }
                polls_stopping += u32::from(self.shutdown.requested());
                if polls_stopping == ABANDON_AFTER_POLLS {
                    return Err(StoreError::failed(what, done)(Abandoned));
                }
            }
        })
    }

    fn at(&self, path: &str) -> Path {
        Path::parse(format!("{}/{path}", self.folder))
            .expect("names of reports, and what was listed, are good ones")
    }

    /// The path relative to the folder.
    fn within(&self, path: &Path) -> String {
        let text = path.as_ref().strip_prefix(self.folder.as_ref()).unwrap_or(path.as_ref());
        text.trim_start_matches('/').to_owned()
    }
}

/// The error of a task that panicked or was cancelled.
fn broken(error: JoinError) -> StoreError {
    StoreError::failed("a file", "written")(io::Error::other(error))
}

impl Storage for Bucket {
    fn set_shutdown(&mut self, shutdown: Shutdown) {
        self.shutdown = shutdown;
    }

    fn write(&self, files: &[File]) -> Result<(), StoreError> {
        let what = files.first().map_or("nothing", |file| &file.path);
        self.wait(what, "written", async {
            let mut tasks = JoinSet::new();
            for File { path, bytes } in files {
                if tasks.len() == CONCURRENT_WRITES
                    && let Some(written) = tasks.join_next().await
                {
                    written.map_err(broken)??;
                }
                let (to, what, bytes) =
                    (Arc::clone(&self.files), self.at(path), PutPayload::from(bytes.clone()));
                tasks.spawn(async move {
                    let put = to.put(&what, bytes).await;
                    put.map(|_| ()).map_err(StoreError::failed(what, "written"))
                });
            }
            while let Some(written) = tasks.join_next().await {
                written.map_err(broken)??;
            }
            Ok(())
        })
    }

    fn read(&self, path: &str) -> Result<Bytes, StoreError> {
        let read = async { self.files.get(&self.at(path)).await?.bytes().await };
        self.wait(path, "read", async { read.await.map_err(StoreError::failed(path, "read")) })
    }

    fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let within = self.at(folder);
        let listed = self.wait(folder, "listed", async {
            let listed = self.files.list_with_delimiter(Some(&within)).await;
            listed.map_err(StoreError::failed(folder, "listed"))
        })?;
        Ok(listed.common_prefixes.iter().filter_map(|path| path.filename().map(str::to_owned)).collect())
    }

    fn files(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let files = self.wait(folder, "listed", async {
            let files = self.files.list(Some(&self.at(folder))).try_collect::<Vec<_>>().await;
            files.map_err(StoreError::failed(folder, "listed"))
        })?;
        Ok(files.iter().map(|file| self.within(&file.location)).collect())
    }
}
