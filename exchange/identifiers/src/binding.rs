//! The binding file, which proves that the data files of a directory are those that its state file was written for.
//!
//! A data file copied from another gateway's index passes its own checksums. But it may hold other ids, or have
//! hashed them with other seeds, so lookups would miss used ids and retries would execute twice. The binding holds
//! a digest of the state file and of a fingerprint of each data file. The state file in turn names the cluster and
//! a position in its log. Nothing names a node, so a copy of the whole directory is valid at any gateway.
//!
//! It is a file of its own because release 0.6.0 must be able to read the state file. That release deletes the binding.
//! The binding is replaced before the state file, and so has the digests of both the new state and the previous one.

use crate::storage::{IdStorage, read_whole, replace};
use std::hash::Hasher;
use std::io;
use twox_hash::XxHash3_64;
use zerocopy::IntoBytes;

pub(crate) const BINDING: &str = "BINDING";

/// Identifies a state file together with the contents of its data files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digest([u8; 8]);

impl Digest {
    /// `fingerprints` are those of the data files, in the order in which `state` lists them.
    pub(crate) fn of(state: &[u8], fingerprints: impl IntoIterator<Item = u64>) -> Self {
        let mut digest = XxHash3_64::new();
        digest.write(state);
        fingerprints.into_iter().for_each(|fingerprint| digest.write(fingerprint.as_bytes()));
        Self(digest.finish().to_le_bytes())
    }

    /// Fails unless `binding`, the contents of a binding file, has this digest.
    pub(crate) fn check(self, binding: &[u8]) -> io::Result<()> {
        if binding.as_chunks().0.contains(&self.0) {
            return Ok(());
        }
        Err(crate::storage::damaged(
            "its files do not belong together: one is of another gateway, or of another time",
        ))
    }
}

/// Returns the contents of the binding file, if there is one.
pub(crate) fn read(storage: &impl IdStorage) -> io::Result<Option<Vec<u8>>> {
    match read_whole(storage, BINDING) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// Replaces the binding file. An empty list of digests matches no state, which forces a rebuild at the next start.
pub(crate) fn write(
    storage: &mut impl IdStorage,
    digests: impl IntoIterator<Item = Digest>,
) -> io::Result<()> {
    replace(storage, BINDING, &digests.into_iter().flat_map(|Digest(bytes)| bytes).collect::<Vec<_>>())
}
