//! Stores the durability under which the log's frames were acknowledged.
//!
//! After a power cut, that durability decides whether acknowledged frames may be lost. The configuration does
//! not tell it, because changing to `synced` is just what an operator does after a power cut. The value has a
//! file of its own, so that earlier releases can still read the promise.

use anyhow::Context;
use node::configuration::Durability;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The file `durability` in a logger's directory.
pub(super) struct DurabilityFile {
    path: PathBuf,
    stored: Option<Durability>,
}

impl DurabilityFile {
    pub(super) fn read(data: &Path) -> anyhow::Result<Self> {
        let path = data.join("durability");
        let stored = match std::fs::read(&path) {
            Ok(text) if text == text_of(Durability::Synced) => Some(Durability::Synced),
            // A damaged file counts as the weaker promise.
            Ok(_) => Some(Durability::Written),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(error).with_context(|| format!("cannot read {}", path.display())),
        };
        Ok(Self { path, stored })
    }

    /// The durability that the existing log can be relied on to have. A stored `synced` does not overrule a
    /// configured `written`, because an earlier release may have run since, and does not update the file.
    pub(super) fn of_existing_log(&self, configured: Durability) -> Durability {
        if self.stored == Some(Durability::Written) { Durability::Written } else { configured }
    }

    /// Stores the durability of future acknowledgements. `sync` must sync the whole log. It is called before
    /// `synced` is stored, so that the value holds for earlier frames too.
    pub(super) fn store(
        self,
        durability: Durability,
        sync: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        if self.stored == Some(durability) {
            return Ok(());
        }
        if durability == Durability::Synced {
            sync()?;
        }
        atomic_file::replace(&self.path, &self.path.with_extension("new"), text_of(durability))
            .with_context(|| format!("cannot write {}", self.path.display()))
    }
}

const fn text_of(durability: Durability) -> &'static [u8] {
    match durability {
        Durability::Written => b"written\n",
        Durability::Synced => b"synced\n",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Durability::{Synced, Written};

    #[test]
    fn a_log_counts_as_synced_only_after_a_sync_has_succeeded() {
        let data = tempfile::tempdir().unwrap();
        let file = || DurabilityFile::read(data.path()).unwrap();
        assert_eq!(file().of_existing_log(Synced), Synced, "an earlier release stored nothing");
        file().store(Written, || panic!("no sync is needed")).unwrap();
        assert_eq!(file().of_existing_log(Synced), Written);
        file().store(Synced, || anyhow::bail!("the disk has failed")).unwrap_err();
        assert_eq!(file().of_existing_log(Synced), Written);
        file().store(Synced, || Ok(())).unwrap();
        assert_eq!([Synced, Written].map(|configured| file().of_existing_log(configured)), [Synced, Written]);
    }
}
