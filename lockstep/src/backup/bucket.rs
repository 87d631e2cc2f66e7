//! A backup in a bucket.

use super::place::Place;
use anyhow::{Context, anyhow};
use object_store::{ObjectStore, ObjectStoreExt as _};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::{Builder, Runtime};

/// Longer files travel in parts of this length, so that no request runs into its time limit. S3 allows 10,000 parts.
const PART_LEN: u64 = 16 << 20;

pub(super) struct Bucket {
    url: String,
    store: Arc<dyn ObjectStore>,
    root: object_store::path::Path,
    runtime: Runtime,
}

impl Bucket {
    pub(super) fn open(url: &str) -> anyhow::Result<Self> {
        let (store, root) = ::bucket::open(url).map_err(|error| anyhow!("cannot use {url}: {error}"))?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Self { url: url.trim_end_matches('/').to_owned(), store, root, runtime })
    }

    fn path(&self, within: &str) -> object_store::path::Path {
        within.split('/').fold(self.root.clone(), |path, part| path.join(part))
    }

    async fn get(&self, path: object_store::path::Path, to: &Path) -> anyhow::Result<()> {
        let length = self.store.head(&path).await?.size;
        let mut file = File::create(to)?;
        for start in (0..length).step_by(PART_LEN as usize) {
            file.write_all(&self.store.get_range(&path, start..length.min(start + PART_LEN)).await?)?;
        }
        Ok(())
    }

    async fn put(&self, path: object_store::path::Path, from: &Path) -> anyhow::Result<()> {
        let file = File::open(from)?;
        let length = file.metadata()?.len();
        let next_part = || {
            let mut part = Vec::new();
            (&file).take(PART_LEN).read_to_end(&mut part).map(|_| part.into())
        };
        if length <= PART_LEN {
            self.store.put(&path, next_part()?).await?;
            return Ok(());
        }
        let mut upload = self.store.put_multipart(&path).await?;
        let sent = async {
            for _ in 0..length.div_ceil(PART_LEN) {
                upload.put_part(next_part()?).await?;
            }
            anyhow::Ok(upload.complete().await.map(drop)?)
        };
        let sent = sent.await;
        if sent.is_err() {
            // The store charges for parts that are left. The first error is the one to report.
            let _ = upload.abort().await;
        }
        sent
    }
}

impl Place for Bucket {
    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        let listed = self.runtime.block_on(self.store.list_with_delimiter(Some(&self.path(folder))));
        let objects = listed.with_context(|| format!("cannot list {}/{folder}", self.url))?.objects;
        let mut names: Vec<_> =
            objects.iter().filter_map(|object| object.location.filename()).map(str::to_owned).collect();
        names.sort_unstable();
        Ok(names)
    }

    fn download(&self, folder: &str, name: &str, to: &Path) -> anyhow::Result<()> {
        let within = format!("{folder}/{name}");
        let copied = self.runtime.block_on(self.get(self.path(&within), to));
        copied.with_context(|| format!("cannot copy {}/{within} to {}", self.url, to.display()))
    }

    fn upload(&self, folder: &str, name: &str, from: &Path) -> anyhow::Result<()> {
        let within = format!("{folder}/{name}");
        let copied = self.runtime.block_on(self.put(self.path(&within), from));
        copied.with_context(|| format!("cannot write {}/{within}", self.url))
    }
}
