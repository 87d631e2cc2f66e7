//! Reports in a bucket of S3 or of a compatible store.
//!
//! Endpoint, region and keys come from the usual environment variables: `AWS_ENDPOINT`, `AWS_REGION`,
//! `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`; `AWS_ALLOW_HTTP=true` permits a store without TLS;
//! `AWS_TIMEOUT` and `AWS_CONNECT_TIMEOUT` change the time limits.

use crate::parts::File;
use crate::store::{PROBLEM, Storage, StoreError};
use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{TryStreamExt as _, stream};
use http_body_util::{BodyExt, StreamBody};
use http_common::client::{Connector, connector};
use hyper_util::client::legacy::{Client, Error};
use hyper_util::rt::TokioExecutor;
use node::quantity::parse_duration;
use node::{Shutdown, health};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::path::Path;
use object_store::{
    BackoffConfig, ClientConfigKey, ClientOptions, ObjectStore, ObjectStoreExt as _, PutPayload, RetryConfig,
};
use std::error::Error as StdError;
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::task::{JoinError, JoinSet};
use tokio::time::timeout;

/// The scheme of a bucket's URL.
const SCHEME: &str = "s3://";
/// Files that are written concurrently. With a distant store this takes about as long as one file.
const CONCURRENT_WRITES: usize = 16;
/// The interval at which a pending request is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const POLLS_PER_SECOND: u32 = 10;
/// Checks until the operator is told of a pending request, and until a process that is to stop abandons it.
const REPORT_AFTER_POLLS: u32 = 10 * POLLS_PER_SECOND;
const ABANDON_AFTER_POLLS: u32 = 3 * POLLS_PER_SECOND;

/// Retries of a single request. They are few, since the reporter itself retries and logs it.
fn retries() -> RetryConfig {
    let backoff = BackoffConfig {
        init_backoff: Duration::from_millis(200),
        max_backoff: Duration::from_secs(5),
        base: 2.0,
    };
    RetryConfig { backoff, max_retries: 3, retry_timeout: Duration::from_secs(20) }
}

/// A folder of a bucket.
#[derive(Debug)]
pub(crate) struct Bucket {
    files: Arc<dyn ObjectStore>,
    folder: Path,
    runtime: Runtime,
    /// Whether the process is to stop.
    shutdown: Shutdown,
}

/// The process is to stop, and the store does not answer.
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
        let place = url.strip_prefix(SCHEME).filter(|place| !place.is_empty());
        let place =
            place.ok_or_else(|| wrong(format!("write a directory, or \"{SCHEME}bucket/folder\"").into()))?;
        let (name, folder) = place.split_once('/').unwrap_or((place, ""));
        let builder = AmazonS3Builder::from_env().with_bucket_name(name).with_http_connector(HyperConnector);
        let endpoints = [AmazonS3ConfigKey::Endpoint, AmazonS3ConfigKey::S3Endpoint];
        let mut endpoints = endpoints.iter().filter_map(|key| builder.get_config_value(key));
        let allow_http = builder.get_config_value(&AmazonS3ConfigKey::Client(ClientConfigKey::AllowHttp));
        // The words that object_store takes for true.
        let is_allowed = allow_http
            .is_some_and(|word| ["1", "true", "on", "yes", "y"].contains(&&*word.to_ascii_lowercase()));
        if !is_allowed
            && let Some(plain) = endpoints.find(|url| !url.to_ascii_lowercase().starts_with("https://"))
        {
            let remedy = "write https://, or set AWS_ALLOW_HTTP=true to send the reports unencrypted";
            return Err(wrong(format!("the endpoint {plain} has no TLS: {remedy}").into()));
        }
        let builder = builder.with_retry(retries());
        let files = builder.build().map_err(|error| wrong(error.into()))?;
        let folder = Path::parse(folder).map_err(|error| wrong(error.into()))?;
        Ok(Self { folder, ..Self::of(Arc::new(files))? })
    }

    /// Uses a whole object store.
    pub(crate) fn of(files: Arc<dyn ObjectStore>) -> Result<Self, StoreError> {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(StoreError::refused("a connection", "made ready"))?;
        Ok(Self { files, folder: Path::default(), runtime, shutdown: Shutdown::default() })
    }

    /// Waits for requests, and reports it when they take long.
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
                        "no answer of the store of the reports for {} s: {what} is to be {done}",
                        polls / POLLS_PER_SECOND
                    );
                    tracing::warn!(store = %self, "{detail}");
                    health::current().set_problem(PROBLEM, Some(format!("{detail} ({self})")));
                }
                polls_stopping += u32::from(self.shutdown.requested());
                if polls_stopping == ABANDON_AFTER_POLLS {
                    return Err(StoreError::refused(what, done)(Abandoned));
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
    StoreError::refused("a file", "written")(io::Error::other(error))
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
                    put.map(|_| ()).map_err(StoreError::refused(what, "written"))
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
        self.wait(path, "read", async { read.await.map_err(StoreError::refused(path, "read")) })
    }

    fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let within = self.at(folder);
        let listed = self.wait(folder, "listed", async {
            let listed = self.files.list_with_delimiter(Some(&within)).await;
            listed.map_err(StoreError::refused(folder, "listed"))
        })?;
        Ok(listed.common_prefixes.iter().filter_map(|path| path.filename().map(str::to_owned)).collect())
    }

    fn files(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let files = self.wait(folder, "listed", async {
            let files = self.files.list(Some(&self.at(folder))).try_collect::<Vec<_>>().await;
            files.map_err(StoreError::refused(folder, "listed"))
        })?;
        Ok(files.iter().map(|file| self.within(&file.location)).collect())
    }
}

/// The lowest transfer rate in bytes per second that is accepted. Long files get more time than short ones.
const MIN_BYTES_PER_SECOND: u64 = 64 << 10;

/// Makes `object_store` use hyper.
#[derive(Debug)]
pub(crate) struct HyperConnector;

impl HttpConnector for HyperConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let failed = |source| object_store::Error::Generic { store: "S3", source };
        let limit = |key, name| time_limit(options, key, name).map_err(|detail| failed(detail.into()));
        let connect_timeout = limit(ClientConfigKey::ConnectTimeout, "AWS_CONNECT_TIMEOUT")?;
        // `Bucket::open` has checked `AWS_ALLOW_HTTP`. The source of temporary keys may have no TLS in any case.
        let connector = connector(connect_timeout).map_err(|error| failed(error.into()))?;
        let client = Client::builder(TokioExecutor::new()).build(connector);
        Ok(HttpClient::new(HyperClient {
            client,
            timeout_limit: limit(ClientConfigKey::Timeout, "AWS_TIMEOUT")?,
        }))
    }
}

/// A time limit of the environment, or its default.
fn time_limit(options: &ClientOptions, key: ClientConfigKey, name: &str) -> Result<Duration, String> {
    let text = options.get_config_value(&key).unwrap_or_else(|| "30s".to_owned());
    let limit = parse_duration(&text).map_err(|error| format!("{name}: {error}"))?;
    Ok(Duration::from_nanos(limit.0))
}

/// The store did not answer in time.
#[derive(Debug, thiserror::Error)]
#[error("it has not answered for {0:?}")]
struct NoAnswer(Duration);

impl NoAnswer {
    fn after(limit: Duration) -> HttpError {
        HttpError::new(HttpErrorKind::Timeout, Self(limit))
    }
}

/// The bucket does not exist, or the keys are not valid for it. Retrying does not help.
#[derive(Debug, thiserror::Error)]
#[error(
    "it refuses the request with status {status}{detail}. Do the bucket's name, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY fit?"
)]
pub(crate) struct AccessDenied {
    status: u16,
    /// The store's own message, behind a colon.
    detail: String,
}

impl AccessDenied {
    /// Takes the text for people from the answer's `<Message>`.
    fn with(status: u16, body: &[u8]) -> Self {
        let text = String::from_utf8_lossy(body);
        let message = text.split_once("<Message>").and_then(|(_, rest)| rest.split_once("</Message>"));
        Self { status, detail: message.map(|(message, _)| format!(": {message}")).unwrap_or_default() }
    }
}

#[derive(Debug)]
struct HyperClient {
    client: Client<Connector, HttpRequestBody>,
    /// The time limit for the beginning of an answer, and for each further part; sending the request comes on
    /// top.
    timeout_limit: Duration,
}

/// The time that a request of this size may take to send.
fn send_time(body: &impl BodyExt) -> Duration {
    Duration::from_secs(body.size_hint().exact().unwrap_or_default() / MIN_BYTES_PER_SECOND)
}

#[async_trait]
impl HttpService for HyperClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (timeout_limit, limit) = (self.timeout_limit, self.timeout_limit + send_time(request.body()));
        let kind =
            |error: &Error| if error.is_connect() { HttpErrorKind::Connect } else { HttpErrorKind::Request };
        let answer =
            timeout(limit, self.client.request(request)).await.map_err(|_| NoAnswer::after(limit))?;
        let answer = answer.map_err(|error| HttpError::new(kind(&error), error))?;
        let answer = answer.map(|body| read_within(body, timeout_limit));
        let status = answer.status().as_u16();
        if matches!(status, 401 | 403 | 404) {
            let body = answer.into_body().bytes().await?;
            return Err(HttpError::new(HttpErrorKind::Unknown, AccessDenied::with(status, &body)));
        }
        Ok(answer)
    }
}

/// Limits the time for each part of an answer's body.
fn read_within<B>(body: B, timeout_limit: Duration) -> HttpResponseBody
where
    B: BodyExt<Data = Bytes, Error: StdError + Send + Sync> + Send + Sync + Unpin + 'static,
{
    let parts = stream::unfold(body, move |mut body| async move {
        let part = match timeout(timeout_limit, body.frame()).await {
            Ok(part) => part?.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error)),
            Err(_) => Err(NoAnswer::after(timeout_limit)),
        };
        Some((part, body))
    });
    HttpResponseBody::new(StreamBody::new(parts))
}
