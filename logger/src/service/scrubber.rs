//! The scrubber thread. It continually re-reads the log, the event journal, their archives and the snapshots
//! at a limited rate, and repairs damage from other copies. Files that readers have reported as damaged are
//! checked first.

use super::copies::{RepairSources, describe_damage};
use archive::{DamageReports, HistoryClient, SnapshotError, SnapshotReader, SnapshotStore};
use journal::{JournalError, Options, SegmentScrub, Syncer};
use node::metrics::Counter;
use node::process::lower_priority;
use node::{Shutdown, Started};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;
use std::time::Duration;
use wire::Seq;

const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// The pause before each pass. It keeps small logs from being re-read constantly and leaves the disk free
/// during startup.
const PAUSE_BEFORE_PASS: Duration = Duration::from_secs(20);
/// How often to check for damage reports while pausing between passes.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// The minimum read rate, in bytes per second, for a file that is reported or known to be damaged.
const URGENT_RATE: u64 = 64 << 20;
const NICE: i32 = 19;

/// A live journal to scrub, with the handle needed to repair it.
pub(super) struct ScrubbedJournal {
    pub(super) dir: PathBuf,
    pub(super) options: Options,
    pub(super) syncer: Syncer,
}

/// Identifies a file to scrub.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ScrubbedFile {
    /// A segment, identified by its journal's index in `journals` and its own first sequence number.
    Segment(usize, u64),
    Snapshot(Seq),
}

pub(super) struct Scrubber {
    journals: Vec<ScrubbedJournal>,
    snapshots: SnapshotStore,
    copies: RepairSources,
    reports: DamageReports,
    rate: u64,
    /// The files whose repair has failed.
    damaged: BTreeSet<ScrubbedFile>,
    bytes: Counter,
    passes: Counter,
}

impl Scrubber {
    pub(super) fn new(
        started: &Started,
        journals: Vec<ScrubbedJournal>,
        copies: RepairSources,
        reports: DamageReports,
    ) -> Self {
        let Started { description: configuration, node, metrics, .. } = started;
        let (bytes, passes) = (Counter::default(), Counter::default());
        metrics.add(
            "lockstep_logger_scrubbed_bytes",
            "Bytes that were read from the disk again to find damage",
            bytes.clone(),
        );
        metrics.add(
            "lockstep_logger_scrub_passes",
            "How often all files were checked in this way",
            passes.clone(),
        );
        let snapshots = SnapshotStore::open_read_only(&configuration.data_of(node).join("snapshots"));
        let rate = configuration.log.scrub_rate;
        Self { journals, snapshots, copies, reports, rate, damaged: BTreeSet::new(), bytes, passes }
    }

    /// Scrubs until shutdown. Errors are reported but never stop the logger.
    pub(super) fn run(mut self, shutdown: &Shutdown) {
        lower_priority(NICE);
        while !shutdown.requested() {
            for _ in 0..PAUSE_BEFORE_PASS.as_millis() / REPORT_INTERVAL.as_millis() {
                if shutdown.requested() {
                    return;
                }
                self.check_reported(shutdown);
                std::thread::park_timeout(REPORT_INTERVAL);
            }
            // Retry failed repairs first: an intact copy may be available again, and a full pass can take
            // days.
            for file in self.damaged.clone() {
                self.check(file, self.rate.max(URGENT_RATE), shutdown);
            }
            if self.rate > 0 {
                self.pass(shutdown);
            }
        }
    }

    fn pass(&mut self, shutdown: &Shutdown) {
        let segments = self.journals.iter().enumerate().flat_map(|(index, journal)| {
            let firsts = journal::segments_to_scrub(&journal.dir).unwrap_or_default();
            firsts.into_iter().map(move |first| ScrubbedFile::Segment(index, first))
        });
        let snapshots = self.snapshots.list().unwrap_or_default().into_iter().map(ScrubbedFile::Snapshot);
        for file in snapshots.chain(segments).collect::<Vec<_>>() {
            if shutdown.requested() {
                return;
            }
            self.check_reported(shutdown);
            self.check(file, self.rate, shutdown);
        }
        self.passes.inc();
    }

    fn check_reported(&mut self, shutdown: &Shutdown) {
        let files = self.reports.take().into_iter().filter_map(|(stream, number)| {
            let index = self.journals.iter().position(|journal| journal.options.stream == stream)?;
            let firsts = journal::segments_to_scrub(&self.journals[index].dir).ok()?;
            Some(ScrubbedFile::Segment(index, firsts.into_iter().rfind(|first| *first <= number)?))
        });
        for file in files.filter(|file| !self.damaged.contains(file)).collect::<BTreeSet<_>>() {
            self.check(file, self.rate.max(URGENT_RATE), shutdown);
        }
    }

    fn check(&mut self, file: ScrubbedFile, rate: u64, shutdown: &Shutdown) {
        let pace = ReadRateLimiter { rate, bytes: &self.bytes, shutdown };
        let result = match file {
            ScrubbedFile::Segment(index, first) => self.check_segment(&self.journals[index], first, &pace),
            ScrubbedFile::Snapshot(seq) => self.check_snapshot(seq, &pace),
        };
        match result {
            Ok(()) => drop(self.damaged.remove(&file)),
            Err(reason) if self.damaged.insert(file) => {
                tracing::error!("damage cannot be repaired now, and is tried again: {reason}");
            }
            Err(_) => {}
        }
        self.copies.damaged.set(i64::try_from(self.damaged.len()).unwrap_or(i64::MAX));
    }

    /// Scrubs and repairs a segment repeatedly until it is intact or a repair fails.
    fn check_segment(
        &self,
        journal: &ScrubbedJournal,
        first: u64,
        pace: &ReadRateLimiter<'_>,
    ) -> Result<(), String> {
        let mut last_cause = String::new();
        loop {
            let scrubbed = SegmentScrub::begin(&journal.dir, first).and_then(|scrub| {
                let Some(mut scrub) = scrub else { return Ok(()) };
                while pace.wait(SegmentScrub::STEP_LEN) && scrub.step()? {}
                Ok(())
            });
            let Err(found) = scrubbed else { return Ok(()) };
            let cause = describe_damage(&found);
            if cause == last_cause {
                return Err(format!("{cause}. It is still there after a repair: replace the disk"));
            }
            let number = if let JournalError::Damaged { number, .. } = found { number } else { first };
            let sources = &mut self.copies.sources(journal.options.stream);
            match journal.syncer.repair(&journal.options, first, number, sources) {
                Ok(Some(_)) => self.report_repair(&cause),
                Ok(None) => return Ok(()),
                Err(error) => return Err(format!("{cause}: {error}")),
            }
            last_cause = cause;
        }
    }

    fn check_snapshot(&self, seq: Seq, pace: &ReadRateLimiter<'_>) -> Result<(), String> {
        let path = self.snapshots.path(seq);
        // The snapshot may have been pruned since it was listed.
        let Ok(file) = File::open(&path) else { return Ok(()) };
        // Best effort: evict the file from the page cache to force a disk read. This works because snapshots
        // are not memory-mapped.
        let _ = rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed);
        let paced = io::BufReader::with_capacity(SegmentScrub::STEP_LEN, PacedReader { file, pace });
        if SnapshotReader::open(paced).and_then(SnapshotReader::verify).is_ok() || pace.shutdown.requested() {
            return Ok(());
        }
        // Verify again through the store, whose error names the file and distinguishes damage from an
        // unsupported version.
        let Err(found @ (SnapshotError::Bad { .. } | SnapshotError::Io { .. })) = self.snapshots.verify(seq)
        else {
            return Ok(());
        };
        let fetch =
            |peer| HistoryClient::connect(peer, CONNECT_TIMEOUT)?.fetch_snapshot(seq, &self.snapshots);
        if path.exists() && !self.copies.peers.iter().any(|peer| fetch(*peer).is_ok()) {
            return Err(found.to_string());
        }
        self.report_repair(&format!("snapshot {seq}"));
        Ok(())
    }

    fn report_repair(&self, cause: &str) {
        tracing::warn!("damage was repaired from other copies; watch this disk: {cause}");
        self.copies.repairs.inc();
    }
}

/// Limits the rate of reading.
struct ReadRateLimiter<'a> {
    rate: u64,
    bytes: &'a Counter,
    shutdown: &'a Shutdown,
}

impl ReadRateLimiter<'_> {
    /// Counts `bytes` as read and sleeps long enough to stay within the rate limit. Returns false on
    /// shutdown.
    fn wait(&self, bytes: usize) -> bool {
        if !self.shutdown.requested() {
            self.bytes.inc_by(bytes as u64);
            std::thread::park_timeout(Duration::from_secs_f64(bytes as f64 / self.rate as f64));
        }
        !self.shutdown.requested()
    }
}

struct PacedReader<'a> {
    file: File,
    pace: &'a ReadRateLimiter<'a>,
}

impl Read for PacedReader<'_> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read(to)?;
        if self.pace.wait(read) { Ok(read) } else { Err(io::Error::other("the logger stops")) }
    }
}
