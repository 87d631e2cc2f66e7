//! Records that survive when retention removes the start of a log, because queries about the retained period
//! still need them.
//!
//! They are stored in a second stream, the *sidecar*, sorted by record number. An entry consists of the record's number, the
//! reasons for keeping it, the record and a CRC-32. The last entry is the *anchor*: a copy of the first
//! record that remained in the log. The sidecar is valid only while the log contains that same record, so a
//! sidecar from a different history is ignored.

use super::{LogView, Record, view};
use std::io;
use std::marker::PhantomData;
use store::{CheckedStream, Stream, archived};

/// New entries are written in pieces of this size.
const WRITTEN_LEN: usize = 1 << 20;
/// The prefix of the sidecar's name. The digit is the format version.
const PREFIX: &str = "kept1-";
/// The flag that marks the sidecar's last entry, called the anchor. Without it, a file truncated at an
/// entry boundary would look complete.
const ANCHOR: u8 = 0x80;
/// A flag on the sidecar's last entry (the anchor). It states that retention checked every record that
/// it ever removed, and kept all that are still needed. That is not so for a log that release 0.3 or earlier
/// has trimmed, because those releases kept none.
const COMPLETE: u8 = 1;

/// A record that was kept from the removed part of a log.
#[derive(Clone, Copy, Debug)]
pub struct Kept<R> {
    pub(crate) number: u64,
    /// Why the record was kept: up to seven flags, defined by the code that trims the log.
    pub(crate) reasons: u8,
    pub(crate) record: R,
}

impl<R: Record> Kept<R> {
    const LEN: usize = 8 + 1 + size_of::<R>() + 4;

    fn encode(&self) -> Vec<u8> {
        let mut bytes = [&self.number.to_le_bytes()[..], &[self.reasons], self.record.as_bytes()].concat();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (content, _) = bytes
            .split_last_chunk()
            .filter(|(content, sum)| crc32fast::hash(content).to_le_bytes() == **sum)?;
        let (number, rest) = content.split_first_chunk()?;
        let (&reasons, record) = rest.split_first()?;
        Some(Self { number: u64::from_le_bytes(*number), reasons, record: view::read(record)? })
    }
}

/// The name of a log's sidecar.
pub(super) fn sidecar_of(log: &str) -> String {
    format!("{PREFIX}{log}")
}

/// One log's kept records.
#[derive(Debug)]
pub(crate) struct KeptRecords<'a, R> {
    log: &'a CheckedStream,
    file: Stream,
    /// The number of kept records. The file has one more entry, the anchor.
    pub(crate) count: u64,
    /// The record number of the anchor: the first record that stayed in the log when it was last trimmed.
    pub(crate) anchor: u64,
    /// Whether the file has every removed record that is still needed. False if an earlier release removed
    /// records without keeping any.
    pub(crate) is_complete: bool,
    record: PhantomData<R>,
}

impl<'a, R: Record> KeptRecords<'a, R> {
    /// Opens the file with the records that retention has kept from the removed part of this log. Returns
    /// `None` if retention has removed nothing, or has kept nothing.
    pub(crate) fn of(view: &'a LogView<R>) -> io::Result<Option<Self>> {
        let Some(log) = view.file.as_ref().filter(|_| view.begin() > view.first) else { return Ok(None) };
        let Some(file) = view.store.as_ref().and_then(|store| store.find(&sidecar_of(&log.name))) else {
            return Ok(None);
        };
        let count = (file.written().end / Kept::<R>::LEN as u64).saturating_sub(1);
        let kept = Self { log, file, count, anchor: 0, is_complete: false, record: PhantomData };
        let Kept { number: anchor, reasons, record } = kept.entry(count)?;
        let belongs_to_log = view.get(anchor)?.is_some_and(|own| own.as_bytes() == record.as_bytes());
        Ok(belongs_to_log.then_some(Self { anchor, is_complete: reasons & COMPLETE != 0, ..kept }))
    }

    /// Reads an entry. Corruption triggers a rebuild of the whole log, after which retention rewrites this
    /// file.
    pub(crate) fn entry(&self, index: u64) -> io::Result<Kept<R>> {
        let (mut bytes, offset) = (vec![0; Kept::<R>::LEN], index * Kept::<R>::LEN as u64);
        let entry = self.file.read(&mut bytes, offset).ok().and_then(|()| Kept::decode(&bytes));
        let entry = entry.filter(|entry| (entry.reasons & ANCHOR != 0) == (index == self.count));
        entry.ok_or_else(|| self.log.report_damage(offset, &"an entry of its kept records cannot be read"))
    }

    /// The index of the first entry for which `is_reached` is true. It must be true for all later ones.
    pub(crate) fn partition_point(&self, is_reached: impl Fn(&Kept<R>) -> bool) -> io::Result<u64> {
        let (mut low, mut high) = (0, self.count);
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if is_reached(&self.entry(middle)?) { (low, middle) } else { (middle + 1, high) };
        }
        Ok(low)
    }

    pub(super) fn find(&self, number: u64) -> io::Result<Option<R>> {
        let entry = self.entry(self.partition_point(|entry| entry.number >= number)?)?;
        Ok((entry.number == number).then_some(entry.record))
    }
}

impl<R: Record> LogView<R> {
    /// The highest record number up to `number` at which the trimmed file can start, given that only whole
    /// blocks can be removed.
    pub(crate) fn possible_beginning(&self, number: u64) -> u64 {
        let len = size_of::<R>() as u64;
        (number.min(self.written.saturating_sub(1)) * len / archived::BLOCK_LEN * archived::BLOCK_LEN)
            .div_ceil(len)
    }

    /// Replaces the kept records with `entries`, and only then removes the log's records before `anchor`.
    pub(crate) fn remove_all_but(
        &self,
        entries: impl Iterator<Item = io::Result<Kept<R>>>,
        anchor: u64,
        is_complete: bool,
    ) -> io::Result<()> {
        let (Some(log), Some(store)) = (&self.file, &self.store) else { return Ok(()) };
        let (name, reasons) = (sidecar_of(&log.name), ANCHOR | if is_complete { COMPLETE } else { 0 });
        let last = self.require(anchor).map(|record| Kept { number: anchor, reasons, record });
        let (draft, mut bytes) = (store.draft(), Vec::new());
        let sidecar = draft.stream(&name);
        for entry in entries.chain([last]) {
            if bytes.len() >= WRITTEN_LEN {
                sidecar.write(&std::mem::take(&mut bytes), sidecar.written().end)?;
            }
            bytes.extend(entry?.encode());
        }
        sidecar.write(&bytes, sidecar.written().end)?;
        store.adopt(&draft, &name);
        log.stream.remove_before(anchor * size_of::<R>() as u64)
    }
}
