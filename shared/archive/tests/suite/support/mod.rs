//! Small snapshots and their bytes.

#![allow(dead_code)]

use archive::{SnapshotError, SnapshotFileWriter, SnapshotHead, SnapshotInfo, SnapshotStore};
use std::io::{Cursor, Write};
use wire::{Chain, Digest, Epoch, Nanos, Outbound, Position, Rules, Seq};

pub(crate) fn info(seq: u64) -> SnapshotInfo {
    SnapshotInfo {
        cluster: wire::cluster_id("test"),
        machine: 1,
        position: Position { epoch: Epoch(2), seq: Seq(seq), chain: Chain(seq * 31) },
        rules: Rules(1),
        timestamp: Nanos(seq * 1_000),
        outbound: Outbound(seq * 2),
        digest: Digest(seq * 7),
    }
}

/// The bytes of a file.
pub(crate) fn file(
    info: SnapshotInfo,
    [ledger, definitions]: [&[u8]; 2],
    state: &[u8],
) -> (SnapshotHead, Vec<u8>) {
    let mut to =
        SnapshotFileWriter::begin(Cursor::new(Vec::new()), info, ledger, definitions).expect("memory");
    // A state machine writes uneven pieces, too.
    for piece in state.chunks(77) {
        to.write_all(piece).expect("memory");
    }
    let (head, bytes) = to.finish().expect("memory");
    (head, bytes.into_inner())
}

/// A small file, so that every byte can be changed in a test.
pub(crate) fn small(seq: u64) -> (SnapshotHead, Vec<u8>) {
    let state: Vec<u8> = (0..900_u32).flat_map(|n| (n * n % 97).to_le_bytes()).collect();
    file(info(seq), [&[5; 48], &[6; 100]], &state)
}

/// Writes a small snapshot into a store.
pub(crate) fn put_snapshot(store: &SnapshotStore, seq: u64) -> Result<SnapshotHead, SnapshotError> {
    let mut to = store.begin(info(seq), b"ledger", b"definitions")?;
    to.write_all(format!("the state behind {seq}").as_bytes()).map_err(|error| to.failed(error))?;
    to.commit()
}
