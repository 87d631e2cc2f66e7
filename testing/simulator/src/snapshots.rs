//! Snapshot files on a host's disk. They outlive processes, and can be damaged.

use crate::random::Random;
use app::{Machine, Replica};
use archive::{SnapshotFault, SnapshotHead, SnapshotReader};
use engine::snapshot::snapshots;
use std::collections::BTreeMap;
use std::rc::Rc;
use wire::Seq;

/// The snapshot files of one host, by the number of the last frame that each one covers.
#[derive(Debug, Default)]
pub struct SnapshotFiles {
    files: BTreeMap<Seq, Rc<[u8]>>,
}

impl SnapshotFiles {
    /// Stores a file, and keeps only this many of the newest.
    pub fn put(&mut self, seq: Seq, bytes: Rc<[u8]>, keep: usize) {
        self.files.insert(seq, bytes);
        while self.files.len() > keep.max(1) {
            self.files.pop_first();
        }
    }

    /// The bytes of a file, damaged or not.
    #[must_use]
    pub fn get(&self, seq: Seq) -> Option<Rc<[u8]>> {
        self.files.get(&seq).cloned()
    }

    /// The files up to this frame, in ascending order.
    pub fn upto(&self, seq: Seq) -> impl Iterator<Item = Seq> {
        self.files.range(..=seq).map(|(seq, _)| *seq)
    }

    /// Damages a file: flips bits of one byte, or cuts off the end. Returns its number.
    pub fn corrupt_one(&mut self, random: &mut Random) -> Option<Seq> {
        let nth = random.index(self.files.len());
        let (truncates, at, flip) = (random.per_mille(300), random.next(), random.between(1, 255));
        let (seq, file) = self.files.iter_mut().nth(nth)?;
        let mut bytes = file.to_vec();
        if bytes.is_empty() {
            return None; // it was cut to nothing before
        }
        let at = Random::new(at).index(bytes.len());
        if truncates {
            bytes.truncate(at);
        } else {
            bytes[at] ^= flip as u8; // at most 255
        }
        *file = bytes.into();
        Some(*seq)
    }

    /// The power fails. The newest file may be lost.
    pub fn cut_power(&mut self, random: &mut Random) {
        if random.per_mille(500) {
            self.files.pop_last();
        }
    }

    /// Removes all files.
    pub fn wipe(&mut self) {
        self.files.clear();
    }
}

/// Verifies a whole file, as a logger does that receives one.
pub fn verify(bytes: &[u8]) -> Result<SnapshotHead, SnapshotFault> {
    SnapshotReader::open(bytes)?.verify()
}

/// Reads the state of a file.
pub fn read<M: Machine>(
    bytes: &[u8],
    config: &M::Config,
    cluster: u64,
) -> Result<Replica<M>, snapshots::Unusable<M>> {
    snapshots::read(SnapshotReader::open(bytes)?, config, cluster)
}

#[cfg(test)]
mod tests {
    use super::*;
    use app::EventSink;
    use exchange::{Exchange, Limits};
    use std::io::Cursor;

    fn file() -> Rc<[u8]> {
        let replica = Replica::new(Exchange::new(Limits::default()).unwrap(), EventSink::with_capacity(64));
        let (_, to) =
            snapshots::write_to(replica.machine(), &replica.checkpoint(), 7, Cursor::new(Vec::new()))
                .unwrap();
        to.into_inner().into()
    }

    #[test]
    fn a_damaged_file_is_refused_by_verification_and_by_reading() {
        let whole = file();
        assert!(verify(&whole).is_ok() && read::<Exchange>(&whole, &Limits::default(), 7).is_ok());
        let mut random = Random::new(1);
        for _ in 0..200 {
            let mut files = SnapshotFiles::default();
            files.put(Seq(1), Rc::clone(&whole), 3);
            assert_eq!(files.corrupt_one(&mut random), Some(Seq(1)));
            let damaged = files.get(Seq(1)).unwrap();
            assert!(verify(&damaged).is_err() && read::<Exchange>(&damaged, &Limits::default(), 7).is_err());
        }
        assert_eq!(SnapshotFiles::default().corrupt_one(&mut random), None);
    }

    #[test]
    fn only_the_newest_files_are_kept() {
        let mut files = SnapshotFiles::default();
        (1..=5).for_each(|seq| files.put(Seq(seq), Rc::from([]), 3));
        assert_eq!(files.upto(Seq(4)).collect::<Vec<_>>(), [Seq(3), Seq(4)]);
    }
}
