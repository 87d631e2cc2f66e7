//! The checkpoint file format. A checkpoint is the state of an event consumer (publisher, reporter or web
//! node) after a given event. `docs/internals/snapshot.md` has the layout.
//!
//! The state is opaque to this module. The header identifies the cluster, role and event, and a hash covers
//! every byte.

use cluster::Role;
use std::io;
use std::path::{Path, PathBuf};
use wire::{Outbound, Position};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

const MAGIC: [u8; 8] = *b"LSCHECK\n";
/// The version of the header format.
const FORMAT: u32 = 1;
/// Checkpoints change often, and are written in the background: speed counts more than size.
const COMPRESSION_LEVEL: i32 = 1;
const HASH_LEN: usize = 32;
/// A checkpoint that declares a larger state is rejected before any memory is allocated for it.
const MAX_STATE_LEN: u64 = 64 << 30;

/// Identifies the cluster, role and log position of a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointInfo {
    /// The cluster, by [`wire::cluster_id`].
    pub cluster: u64,
    /// The role of the node.
    pub role: Role,
    /// The format version of the serialised state. Each role defines its own versions.
    pub version: u32,
    /// The last event that the state includes.
    pub event: Outbound,
    /// The position of the frame that caused this event.
    pub cause: Position,
}

#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Head {
    magic: [u8; 8],
    format: u32,
    version: u32,
    cluster: u64,
    /// The role's name, padded with zeros.
    role: [u8; 16],
    event: u64,
    seq: u64,
    chain: u64,
    epoch: u32,
    zero: u32,
    /// Bytes of the state, uncompressed.
    length: u64,
    /// BLAKE3 of the preceding header fields and the compressed body.
    hash: [u8; HASH_LEN],
}

const HEAD_LEN: usize = size_of::<Head>();
const _: () = assert!(HEAD_LEN == 112);

/// Why a checkpoint cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    /// The file is corrupt, truncated or not a checkpoint.
    #[error("it is damaged or incomplete")]
    Damaged,
    /// The file uses a header format that this release cannot read.
    #[error("its format has version {found}, and this release reads {FORMAT}")]
    Format {
        /// The version of the file.
        found: u32,
    },
    /// The checkpoint belongs to another cluster or role.
    #[error("it is of cluster {found:016x} and a {role}, not of this cluster and role")]
    Foreign {
        /// The cluster of the file.
        found: u64,
        /// The role of the file.
        role: String,
    },
    /// The file cannot be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
}

fn role_field(role: Role) -> [u8; 16] {
    let mut field = [0; 16];
    let name = role.name().as_bytes();
    field[..name.len()].copy_from_slice(name);
    field
}

fn hash(head: &Head, body: &[u8]) -> [u8; HASH_LEN] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&head.as_bytes()[..HEAD_LEN - HASH_LEN]);
    hasher.update(body);
    *hasher.finalize().as_bytes()
}

/// Compresses `state` and returns the complete checkpoint file.
///
/// # Errors
/// The state cannot be compressed.
pub fn encode_checkpoint(info: &CheckpointInfo, state: &[u8]) -> io::Result<Vec<u8>> {
    let CheckpointInfo { cluster, role, version, event, cause } = *info;
    let mut head = Head {
        magic: MAGIC,
        format: FORMAT,
        version,
        cluster,
        role: role_field(role),
        event: event.0,
        seq: cause.seq.0,
        chain: cause.chain.0,
        epoch: cause.epoch.0,
        zero: 0,
        length: state.len() as u64,
        hash: [0; HASH_LEN],
    };
    let body = zstd::bulk::compress(state, COMPRESSION_LEVEL)?;
    head.hash = hash(&head, &body);
    let mut file = Vec::with_capacity(HEAD_LEN + body.len());
    file.extend_from_slice(head.as_bytes());
    file.extend_from_slice(&body);
    Ok(file)
}

/// Verifies a checkpoint file and returns its header fields and uncompressed state.
///
/// # Errors
/// [`CheckpointError`]: the file is damaged, or has another cluster, role or format.
pub fn decode_checkpoint(
    cluster: u64,
    role: Role,
    file: &[u8],
) -> Result<(CheckpointInfo, Vec<u8>), CheckpointError> {
    let (head, body) = Head::read_from_prefix(file).map_err(|_| CheckpointError::Damaged)?;
    if head.magic != MAGIC {
        return Err(CheckpointError::Damaged);
    }
    if head.format != FORMAT {
        return Err(CheckpointError::Format { found: head.format });
    }
    if hash(&head, body) != head.hash || head.length > MAX_STATE_LEN {
        return Err(CheckpointError::Damaged);
    }
    if head.cluster != cluster || head.role != role_field(role) {
        let role = head.role.trim_ascii_end().escape_ascii().to_string().replace("\\x00", "");
        return Err(CheckpointError::Foreign { found: head.cluster, role });
    }
    let length = usize::try_from(head.length).map_err(io::Error::other)?;
    let state = zstd::bulk::decompress(body, length)?;
    if state.len() != length {
        return Err(CheckpointError::Damaged);
    }
    let cause =
        Position { epoch: wire::Epoch(head.epoch), seq: wire::Seq(head.seq), chain: wire::Chain(head.chain) };
    let info = CheckpointInfo { cluster, role, version: head.version, event: Outbound(head.event), cause };
    Ok((info, state))
}

/// Creates or replaces a file atomically and durably, by syncing a temporary file and renaming it.
///
/// # Errors
/// The directory or the file cannot be written.
pub fn write_whole(directory: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    let aside = directory.join(format!("{name}.partial"));
    atomic_file::replace(&directory.join(name), &aside, bytes)
}

/// The directory and file name where a logger stores the latest checkpoint of `role`. The directory is a
/// sibling of `snapshots`.
pub(crate) fn kept_path(snapshots: &Path, role: Role) -> (PathBuf, String) {
    (snapshots.with_file_name("checkpoints"), format!("{}.checkpoint", role.name()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::{Chain, Epoch, Seq};

    fn info() -> CheckpointInfo {
        let cause = Position { epoch: Epoch(2), seq: Seq(700), chain: Chain(0xABCD) };
        CheckpointInfo { cluster: 7, role: Role::Publisher, version: 3, event: Outbound(900), cause }
    }

    #[test]
    fn a_checkpoint_is_read_as_it_was_written() {
        let state: Vec<u8> = (0..100_000_u32).flat_map(|number| (number / 7).to_le_bytes()).collect();
        let file = encode_checkpoint(&info(), &state).unwrap();
        assert!(file.len() < state.len() / 2);
        assert_eq!(decode_checkpoint(7, Role::Publisher, &file).unwrap(), (info(), state));
    }

    #[test]
    fn damaged_and_foreign_checkpoints_are_refused() {
        let file = encode_checkpoint(&info(), b"the state").unwrap();
        for at in 0..file.len() {
            let mut damaged = file.clone();
            damaged[at] ^= 4;
            assert!(decode_checkpoint(7, Role::Publisher, &damaged).is_err(), "byte {at}");
            assert!(decode_checkpoint(7, Role::Publisher, &file[..at]).is_err(), "cut at {at}");
        }
        for (cluster, role) in [(8, Role::Publisher), (7, Role::Web)] {
            let refused = decode_checkpoint(cluster, role, &file).unwrap_err().to_string();
            assert!(refused.contains("0000000000000007 and a publisher"), "{refused}");
        }
    }

    #[test]
    fn a_file_appears_with_all_its_bytes_or_not_at_all() {
        let directory = tempfile::tempdir().unwrap();
        let inside = directory.path().join("new");
        write_whole(&inside, "one", b"first").unwrap();
        write_whole(&inside, "one", b"second").unwrap();
        assert_eq!(std::fs::read(inside.join("one")).unwrap(), b"second");
        assert_eq!(std::fs::read_dir(&inside).unwrap().count(), 1);
        assert!(write_whole(&inside.join("one"), "two", b"").is_err());
    }
}
