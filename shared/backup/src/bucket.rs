//! The S3 storage backend for backups.

use super::place::{Place, StoredFile};
use anyhow::{Context, anyhow};
use object_store::{ObjectStore, ObjectStoreExt as _, PutMode, PutPayload};
use std::cell::Cell;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

/// Larger files are transferred in parts of this size, so that no request times out. S3 allows 10,000 parts.
const PART_LEN: u64 = 16 << 20;
/// The retry backoff in seconds. It applies after the `object_store` client has used up its own few quick
/// retries.
const PAUSES: [u64; 10] = [1, 2, 4, 8, 15, 15, 15, 15, 30, 30];

pub(super) struct Bucket {
    url: String,
    store: Arc<dyn ObjectStore>,
    root: object_store::path::Path,
    runtime: Runtime,
    /// Whether any request has succeeded. Until one has, connection errors are not retried, because a wrong
    /// address is more likely than an outage.
    has_answered: Cell<bool>,
}

impl Bucket {
    pub(super) fn open(url: &str) -> anyhow::Result<Self> {
        let (store, root) = ::bucket::open(url).map_err(|error| anyhow!("cannot use {url}: {error}"))?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Self {
            url: url.trim_end_matches('/').to_owned(),
            store,
            root,
            runtime,
            has_answered: Cell::new(false),
        })
    }

    fn path(&self, within: &str) -> object_store::path::Path {
        within.split('/').fold(self.root.clone(), |path, part| path.join(part))
    }

    /// Sends a request, retrying for about two minutes if the store is overloaded or unreachable.
    fn request<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        request: impl Fn() -> F,
    ) -> object_store::Result<T> {
        let mut pauses = PAUSES.into_iter();
        loop {
            let error = match self.runtime.block_on(request()) {
                Err(error) => error,
                answer => {
                    self.has_answered.set(true);
                    return answer;
                }
            };
            let is_temporary = match status(&error) {
                Some(status) => matches!(status, 408 | 429 | 500 | 502..=504),
                None => {
                    self.has_answered.get()
                        && !is_denied(&error)
                        && matches!(error, object_store::Error::Generic { .. })
                }
            };
            let Some(pause) = pauses.next().filter(|_| is_temporary) else { return Err(error) };
            tracing::warn!("{} has failed, and is retried in {pause} s: {error}", self.url);
            std::thread::park_timeout(Duration::from_secs(pause));
        }
    }

    fn get(&self, path: &object_store::path::Path, to: &Path) -> anyhow::Result<()> {
        let length = self.request(|| self.store.head(path))?.size;
        let mut file = File::create(to)?;
        if length <= PART_LEN {
            // Read a small file in one request, without a range, because it may have been replaced since its
            // size was read.
            return Ok(
                file.write_all(&self.request(|| async { self.store.get(path).await?.bytes().await })?)?
            );
        }
        for start in (0..length).step_by(PART_LEN as usize) {
            file.write_all(
                &self.request(|| self.store.get_range(path, start..length.min(start + PART_LEN)))?,
            )?;
        }
        Ok(())
    }

    fn put(&self, path: &object_store::path::Path, from: &Path) -> anyhow::Result<()> {
        let length = std::fs::metadata(from)?.len();
        if length <= PART_LEN {
            let bytes = PutPayload::from(std::fs::read(from)?);
            return Ok(self.request(|| self.store.put(path, bytes.clone())).map(drop)?);
        }
        let file = File::open(from)?;
        let mut upload = self.request(|| self.store.put_multipart(path))?;
        let sent = self.runtime.block_on(async {
            for _ in 0..length.div_ceil(PART_LEN) {
                let mut part = Vec::new();
                (&file).take(PART_LEN).read_to_end(&mut part)?;
                upload.put_part(part.into()).await?;
            }
            anyhow::Ok(upload.complete().await.map(drop)?)
        });
        if sent.is_err() {
            // Abort the upload, because the store charges for orphaned parts. Report the original error even
            // if the abort fails.
            let _ = self.runtime.block_on(upload.abort());
        }
        sent
    }

    fn put_new(&self, path: &object_store::path::Path, from: &Path) -> anyhow::Result<bool> {
        let bytes = PutPayload::from(std::fs::read(from)?);
        match self.request(|| self.store.put_opts(path, bytes.clone(), PutMode::Create.into())) {
            Ok(_) => Ok(true),
            Err(object_store::Error::AlreadyExists { .. }) => Ok(false),
            Err(error) if status(&error) == Some(501) => {
                tracing::warn!("{} has no conditional writes: let only one backup run at a time", self.url);
                self.put(path, from).map(|()| true)
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Extracts the HTTP status from an error. `object_store` exposes it only in the message text.
fn status(error: &object_store::Error) -> Option<u16> {
    error.to_string().split_once("status code: ")?.1.get(..3)?.parse().ok()
}

fn is_denied(error: &(dyn std::error::Error + 'static)) -> bool {
    error.is::<::bucket::AccessDenied>() || error.source().is_some_and(is_denied)
}

impl Place for Bucket {
    fn files(&self, folder: &str) -> anyhow::Result<Vec<StoredFile>> {
        let path = self.path(folder);
        let listed = self.request(|| self.store.list_with_delimiter(Some(&path)));
        let objects = listed.with_context(|| format!("cannot list {}/{folder}", self.url))?.objects;
        let file = |object: &object_store::ObjectMeta| {
            let version =
                format!("{} {} {:?}", object.size, object.last_modified.timestamp_millis(), object.e_tag);
            Some(StoredFile { name: object.location.filename()?.to_owned(), version })
        };
        let mut files: Vec<_> = objects.iter().filter_map(file).collect();
        files.sort_unstable();
        Ok(files)
    }

    fn download(&self, folder: &str, name: &str, to: &Path) -> anyhow::Result<()> {
        let within = format!("{folder}/{name}");
        self.get(&self.path(&within), to)
            .with_context(|| format!("cannot copy {}/{within} to {}", self.url, to.display()))
    }

    fn upload(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<()> {
        let within = format!("{folder}/{name}");
        self.put(&self.path(&within), from).with_context(|| format!("cannot write {}/{within}", self.url))
    }

    fn create(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<bool> {
        let within = format!("{folder}/{name}");
        self.put_new(&self.path(&within), from).with_context(|| format!("cannot write {}/{within}", self.url))
    }
}
