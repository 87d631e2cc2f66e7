//! Verifies a whole journal, whether or not its logger is running.

use crate::seals::SealChain;
use journal::{Expected, JournalError, Progress, Seal, Stream, scan};
use std::fmt;
use std::ops::ControlFlow;
use std::path::Path;
use wire::Position;

/// The number of records between two progress callbacks.
const RECORDS_PER_REPORT: u64 = 1 << 16;

/// The summary of a journal that passed verification. It may still end with a torn record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedJournal {
    /// Whether the journal holds frames or events.
    pub stream: Stream,
    /// The cluster id, as computed by [`wire::cluster_id`].
    pub cluster: u64,
    /// The number of segments scanned.
    pub segments: usize,
    /// The number of records. Each has a valid checksum and sequence number, and each frame also a valid
    /// epoch and hash chain.
    pub records: u64,
    /// The position before the first record. For events, only `seq` is set.
    pub before: Position,
    /// The position of the last record, or `before` if the journal is empty.
    pub last: Position,
    /// Bytes of an incomplete record at the end. A running logger may be writing it.
    pub torn_bytes: u64,
    /// The sync watermark at the start of the verification.
    pub synced: Option<u64>,
    /// The chain of seals, computed from the segments. For archived segments that are missing, the stored
    /// seals are used.
    pub seals: Vec<Seal>,
    /// The number of missing archived segments.
    pub unseen: usize,
}

/// Verifies every record of a journal, and compares each full segment with its stored hash (seal). A torn
/// record at the end does not count as damage, because the next startup truncates it.
///
/// # Errors
/// The journal is damaged. The error gives the file, offset and sequence number.
pub fn verify(dir: &Path, progress: &mut dyn FnMut(Progress)) -> Result<VerifiedJournal, JournalError> {
    // Read the sync watermark before scanning. A running logger could otherwise raise it past the end that
    // the scan found, which would look like lost records.
    let synced = journal::read_watermark(dir);
    let mut chain = SealChain::begin(dir)?;
    let (mut records, mut segment) = (0, usize::MAX);
    let scanned = scan(dir, Expected::default(), 0, &mut |seen| {
        if records % RECORDS_PER_REPORT == 0 || segment != seen.segment {
            segment = seen.segment;
            progress(Progress { segment, segments: seen.segments, records });
        }
        records += 1;
        chain.add(&seen);
        ControlFlow::Continue(())
    })?;
    journal::check_front(dir, scanned.before.seq.0)?;
    scanned.judge(synced, false)?;
    let (seals, unseen) = chain.end(scanned.before.seq.0)?;
    Ok(VerifiedJournal {
        stream: scanned.stream,
        cluster: scanned.cluster,
        segments: scanned.segments(),
        records: scanned.records,
        before: scanned.before,
        last: scanned.last,
        torn_bytes: scanned.torn_bytes(),
        synced,
        seals,
        unseen,
    })
}

impl fmt::Display for VerifiedJournal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { stream, cluster, segments, records, .. } = self;
        write!(f, "{stream} of cluster {cluster:016x}: {records} records in {segments} segments")?;
        if self.records > 0 {
            write!(f, ", numbers {} to {}", self.before.seq.0 + 1, self.last.seq)?;
            if self.stream == Stream::Frames {
                write!(f, ", last position {}", self.last)?;
            }
        }
        if let Some(synced) = self.synced {
            write!(f, ", synced to {synced}")?;
        }
        match self.torn_bytes {
            0 => write!(f, "; whole")?,
            bytes => write!(f, "; a torn end of {bytes} bytes, which the next start cuts")?,
        }
        if let Some(Seal { last, chain, .. }) = self.seals.last() {
            write!(f, "; sealed up to {last}: chain {chain}")?;
        }
        if self.unseen > 0 {
            write!(
                f,
                " ({} archived segments are not available: their seals were not verified)",
                self.unseen
            )?;
        }
        Ok(())
    }
}
