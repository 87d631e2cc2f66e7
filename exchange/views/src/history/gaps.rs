//! Detects the history records that a node lacks after starting from a checkpoint, and fills them in from a
//! rebuilt history. Files that are damaged or have no checksums are replaced in the same way.

use super::kept::sidecar_of;
use super::{BATCH_LEN, History, LogKey, RecordLog};
use std::collections::{BTreeMap, BTreeSet};
use store::{CheckedStream, Checksums};
use twox_hash::XxHash3_64;
use wire::Outbound;

/// Checkpoints of release 0.2 identify each file by a hash of this many trailing bytes.
const TAIL_LEN: usize = 256;

/// The placeholder for the number of missing records when that number is unknown.
pub(super) const UNKNOWN_GAP: u64 = 1;

/// Whether a stream holds the records that the checkpoint expects, from offset `begin` on. Only the two ends
/// are checked; corruption in between is found on reading.
fn is_present(file: &CheckedStream, begin: u64, tail: Option<u64>) -> bool {
    let (written, end, mut bytes) = (file.stream.written(), file.checksums.end, [0; TAIL_LEN]);
    let has_tail = |tail| {
        file.stream.read(&mut bytes, end.saturating_sub(TAIL_LEN as u64)).is_ok()
            && XxHash3_64::oneshot(&bytes) == tail
    };
    written.start <= begin
        && end <= written.end
        && file.is_recognized().unwrap_or_else(|| tail.is_none_or(has_tail))
}

fn is_unchecked(key: LogKey, log: &RecordLog) -> bool {
    log.checksums.begin > log.first * key.record_len()
}

impl History {
    /// The checksum state of each log that has a file.
    pub(crate) fn checksums(&self) -> BTreeMap<LogKey, Checksums> {
        self.logs.iter().filter(|(_, log)| log.written > 0).map(|(key, log)| (*key, log.checksums)).collect()
    }

    /// Restores the logs' checksum state from a checkpoint. Checkpoints of earlier releases have none.
    pub(crate) fn set_checksums(&mut self, all: &BTreeMap<LogKey, Checksums>) {
        for (key, log) in &mut self.logs {
            log.checksums =
                all.get(key).copied().unwrap_or(Checksums::starting_at(log.written * key.record_len()));
        }
    }

    /// After loading a checkpoint, marks records as missing if their file is absent or does not match. All
    /// other records keep their numbers. `checkpoint` is the checkpoint's last event.
    pub(crate) fn leave_out_missing(&mut self, checkpoint: Outbound) {
        for key in self.logs.keys().copied().collect::<Vec<_>>() {
            let (file, tail) = (self.stream(key), self.tails.get(&key).copied());
            let Some(log) = self.logs.get_mut(&key) else { continue };
            if log.first < log.written
                && !file.is_some_and(|file| is_present(&file, log.first * key.record_len(), tail))
            {
                *log = RecordLog {
                    recent: std::mem::take(&mut log.recent),
                    ..RecordLog::starting_at(key, log.written)
                };
                self.missing_until = checkpoint;
            }
            if log.recent.len() >= BATCH_LEN && self.store.is_some() {
                self.due.insert(key);
            }
        }
    }

    /// Starts a log that the checkpoint does not cover, and marks its records up to event `checkpoint` as
    /// possibly missing.
    pub fn begin_late(&mut self, key: LogKey, checkpoint: Outbound) {
        self.logs.entry(key).or_insert_with(|| RecordLog::starting_at(key, UNKNOWN_GAP));
        self.missing_until = checkpoint;
    }

    pub(crate) fn is_damaged(&self) -> bool {
        !self.damaged.is_empty()
    }

    /// Whether any log has records that an earlier release wrote without checksums.
    pub(crate) fn has_unchecked_files(&self) -> bool {
        self.logs.iter().any(|(key, log)| is_unchecked(*key, log))
    }

    /// Whether any log is missing records. Order updates do not count, because their channel falls back to a
    /// snapshot.
    pub(crate) fn has_gaps(&self) -> bool {
        self.logs.iter().any(|(key, log)| log.first > 0 && !matches!(key, LogKey::OrderUpdates(_)))
    }

    /// Adopts logs from `rebuilt`, which must have replayed all events up to the same position. The ledger's
    /// logs are always replaced; others only if they are incomplete, damaged or lack checksums.
    pub(crate) fn fill_from(&mut self, mut rebuilt: Self, position: Outbound) {
        let (Some(draft), Some(store)) = (rebuilt.store.clone(), self.store.clone()) else { return };
        // Start a new list of damaged streams. Reads still in progress on the replaced streams report to the old
        // list, so they cannot mark the new ones, which have the same names, as damaged.
        let damaged = std::mem::take(&mut self.damaged);
        for key in self.logs.keys().chain(rebuilt.logs.keys()).copied().collect::<BTreeSet<_>>() {
            let name = key.stream_name();
            let is_in_doubt = damaged.contains(&name)
                || self.logs.get(&key).is_some_and(|log| log.first > 0 || is_unchecked(key, log));
            if !is_in_doubt && !matches!(key, LogKey::Postings(_) | LogKey::Details | LogKey::DatedJournal) {
                continue;
            }
            // Subscribers to order updates remember a record number, so a rebuilt log of another length must not
            // replace the current one. If the current log is damaged or unchecked, discard its records on disk.
            // Subscribers that need them then get a snapshot.
            if matches!(key, LogKey::OrderUpdates(_)) && self.end(key) != rebuilt.end(key) {
                let log = self.logs.entry(key).or_default();
                if damaged.contains(&name) || is_unchecked(key, log) {
                    *log = RecordLog {
                        recent: std::mem::take(&mut log.recent),
                        ..RecordLog::starting_at(key, log.written)
                    };
                    self.missing_until = position;
                }
                continue;
            }
            let log = rebuilt.logs.remove(&key).unwrap_or_default();
            store.adopt(&draft, &sidecar_of(&name));
            store.adopt(&draft, &name);
            self.logs.insert(key, log);
            self.resets.insert(key, rebuilt.resets.remove(&key).unwrap_or_default());
            self.tails.remove(&key);
            self.due.remove(&key);
            self.due.extend(rebuilt.due.take(&key));
        }
    }
}
