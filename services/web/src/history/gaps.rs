//! Finds the records that a node lacks after it has begun with a checkpoint, and fills them in from a history that was rebuilt.

use super::{BATCH_LEN, History, LogKey, RecordLog};
use market::archived;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use twox_hash::XxHash3_64;
use wire::Outbound;

/// The bytes at the end of a file that are compared. Each write has more, and they include the time of a record.
const TAIL_LEN: usize = 256;

pub(super) fn hash_tail(written: &[u8]) -> u64 {
    XxHash3_64::oneshot(&written[written.len().saturating_sub(TAIL_LEN)..])
}

/// Whether a file has the records that the checkpoint counts on. Released checkpoints have no `tail`.
fn is_intact(path: &Path, key: LogKey, log: &RecordLog, tail: Option<u64>) -> bool {
    let (begin, end) = (log.first * key.record_len(), log.written * key.record_len());
    let read = |from: u64| {
        let mut bytes = [0; TAIL_LEN];
        archived::read(path, &mut bytes, from).ok().map(|()| bytes)
    };
    // The file of a node that has begun with a later checkpoint has zeros there. So has one that retention has shortened.
    let has_retention = LogKey::records_of(&key.file_name()).is_some();
    let has_beginning = has_retention || read(begin).is_some_and(|bytes| bytes[..8] != [0; 8]);
    let has_end = match tail {
        Some(tail) => {
            read(end.saturating_sub(TAIL_LEN as u64)).is_some_and(|bytes| hash_tail(&bytes) == tail)
        }
        None => std::fs::metadata(path).is_ok_and(|file| file.len() >= end),
    };
    has_beginning && has_end
}

impl History {
    /// After a start with the checkpoint of this event: leaves out the records that a file does not have, so that all others keep their
    /// numbers.
    pub(crate) fn leave_out_missing(&mut self, checkpoint: Outbound) {
        for (key, log) in &mut self.logs {
            let path = self.directory.as_ref().map(|directory| directory.join(key.file_name()));
            let tail = self.tails.get(key).copied();
            if log.first < log.written && !path.is_some_and(|path| is_intact(&path, *key, log, tail)) {
                log.first = log.written;
                self.missing_until = checkpoint;
            }
            if log.recent.len() >= BATCH_LEN && self.directory.is_some() {
                self.due.insert(*key);
            }
        }
    }

    /// Whether records are lacking. Updates of orders do not count: their channel sends a snapshot instead.
    pub(crate) fn has_gaps(&self) -> bool {
        self.logs.iter().any(|(key, log)| log.first > 0 && !matches!(key, LogKey::OrderUpdates(_)))
    }

    /// Replaces the ledger's logs, and others with a gap, by those of a history that has applied the same events from the first one on.
    ///
    /// # Errors
    /// A file cannot be moved. Then the files of this history must not be used any more.
    pub(crate) fn fill_from(&mut self, mut rebuilt: Self) -> io::Result<()> {
        let (Some(from), Some(to)) = (rebuilt.directory.clone(), self.directory.clone()) else {
            return Err(io::Error::other("the history cannot be written"));
        };
        for key in self.logs.keys().chain(rebuilt.logs.keys()).copied().collect::<BTreeSet<_>>() {
            let has_gap = self.logs.get(&key).is_some_and(|log| log.first > 0);
            let is_replaced = match key {
                LogKey::Postings(_) | LogKey::Details => true,
                // Subscriptions continue by the number of a record.
                LogKey::OrderUpdates(_) => has_gap && self.end(key) == rebuilt.end(key),
                _ => has_gap,
            };
            if !is_replaced {
                continue;
            }
            let log = rebuilt.logs.remove(&key).unwrap_or_default();
            if log.written > 0 {
                std::fs::rename(from.join(key.file_name()), to.join(key.file_name()))?;
            }
            self.logs.insert(key, log);
            self.resets.insert(key, rebuilt.resets.remove(&key).unwrap_or_default());
            self.tails.remove(&key);
            self.tails.extend(rebuilt.tails.remove_entry(&key));
            self.due.remove(&key);
            self.due.extend(rebuilt.due.take(&key));
        }
        Ok(())
    }
}
