//! Finds the records that a node lacks after it has begun with a checkpoint, and fills them in from a history that was rebuilt. Files that
//! are damaged, or have no checksums, are replaced in the same way.

use super::{BATCH_LEN, CheckedFile, Checksums, History, LogKey, RecordLog, move_file};
use market::archived;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use twox_hash::XxHash3_64;
use wire::Outbound;

/// The bytes at the end of a file of release 0.2 whose hash its checkpoint has.
const TAIL_LEN: usize = 256;

/// The number of lacking records where that is not known.
pub(super) const UNKNOWN_GAP: u64 = 1;

/// Whether a file has the records from this offset on that the checkpoint counts on. Damage in them is found when they are read.
fn is_present(file: &CheckedFile, begin: u64, tail: Option<u64>) -> bool {
    let (path, end) = (&file.path, file.checksums.end);
    let read = |from: u64| {
        let mut bytes = [0; TAIL_LEN];
        archived::read(path, &mut bytes, from).ok().map(|()| bytes)
    };
    // The file of a node that has begun with a later checkpoint has zeros there. So has one that retention has shortened.
    let has_beginning = file.has_retention
        || file.checksums.begin <= begin
        || read(begin).is_some_and(|bytes| bytes[..8] != [0; 8]);
    let has_end = file.is_recognized().unwrap_or_else(|| match tail {
        Some(tail) => {
            read(end.saturating_sub(TAIL_LEN as u64)).is_some_and(|bytes| XxHash3_64::oneshot(&bytes) == tail)
        }
        None => std::fs::metadata(path).is_ok_and(|file| file.len() >= end),
    });
    has_beginning && has_end
}

fn is_unchecked(key: LogKey, log: &RecordLog) -> bool {
    log.checksums.begin > log.first * key.record_len()
}

impl History {
    /// Those of the logs that have a file.
    pub(crate) fn checksums(&self) -> BTreeMap<LogKey, Checksums> {
        self.logs.iter().filter(|(_, log)| log.written > 0).map(|(key, log)| (*key, log.checksums)).collect()
    }

    /// Takes those of a checkpoint. Released ones have none.
    pub(crate) fn set_checksums(&mut self, all: &BTreeMap<LogKey, Checksums>) {
        for (key, log) in &mut self.logs {
            log.checksums =
                all.get(key).copied().unwrap_or(Checksums::starting_at(log.written * key.record_len()));
        }
    }

    /// After a start with the checkpoint of this event: leaves out the records that a file does not have, so that all others keep their
    /// numbers.
    pub(crate) fn leave_out_missing(&mut self, checkpoint: Outbound) {
        for key in self.logs.keys().copied().collect::<Vec<_>>() {
            let (file, tail) = (self.file(key), self.tails.get(&key).copied());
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
            if log.recent.len() >= BATCH_LEN && self.directory.is_some() {
                self.due.insert(key);
            }
        }
    }

    /// A log is kept only from the checkpoint of this event on, and may lack earlier records.
    pub(crate) fn begin_late(&mut self, key: LogKey, checkpoint: Outbound) {
        self.logs.entry(key).or_insert_with(|| RecordLog::starting_at(key, UNKNOWN_GAP));
        self.missing_until = checkpoint;
    }

    pub(crate) fn is_damaged(&self) -> bool {
        !self.damaged.is_empty()
    }

    /// Whether it has records that an earlier release has written.
    pub(crate) fn has_unchecked_files(&self) -> bool {
        self.logs.iter().any(|(key, log)| is_unchecked(*key, log))
    }

    /// Whether records are lacking. Updates of orders do not count: their channel sends a snapshot instead.
    pub(crate) fn has_gaps(&self) -> bool {
        self.logs.iter().any(|(key, log)| log.first > 0 && !matches!(key, LogKey::OrderUpdates(_)))
    }

    /// Replaces the ledger's logs, and all that are in doubt, by those of a history that has applied the same events from the first one on.
    ///
    /// # Errors
    /// A file cannot be moved. Then the files of this history must not be used any more.
    pub(crate) fn fill_from(&mut self, mut rebuilt: Self, position: Outbound) -> io::Result<()> {
        let (Some(from), Some(to)) = (rebuilt.directory.clone(), self.directory.clone()) else {
            return Err(io::Error::other("the history cannot be written"));
        };
        // Readers of the former files go on reporting to the former list.
        let damaged = std::mem::take(&mut self.damaged);
        for key in self.logs.keys().chain(rebuilt.logs.keys()).copied().collect::<BTreeSet<_>>() {
            let path = to.join(key.file_name());
            let is_in_doubt = damaged.contains(&path)
                || self.logs.get(&key).is_some_and(|log| log.first > 0 || is_unchecked(key, log));
            if !is_in_doubt && !matches!(key, LogKey::Postings(_) | LogKey::Details) {
                continue;
            }
            // Subscriptions continue by the number of a record. Without the records they get a snapshot.
            if matches!(key, LogKey::OrderUpdates(_)) && self.end(key) != rebuilt.end(key) {
                let log = self.logs.entry(key).or_default();
                if damaged.contains(&path) || is_unchecked(key, log) {
                    *log = RecordLog {
                        recent: std::mem::take(&mut log.recent),
                        ..RecordLog::starting_at(key, log.written)
                    };
                    self.missing_until = position;
                }
                continue;
            }
            let log = rebuilt.logs.remove(&key).unwrap_or_default();
            if log.written > 0 {
                move_file(&from.join(key.file_name()), &path)?;
            }
            self.logs.insert(key, log);
            self.resets.insert(key, rebuilt.resets.remove(&key).unwrap_or_default());
            self.tails.remove(&key);
            self.due.remove(&key);
            self.due.extend(rebuilt.due.take(&key));
        }
        Ok(())
    }
}
