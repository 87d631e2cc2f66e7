//! What a power cut does to a journal. SIGKILL leaves the page cache whole, so pages that the disk had not confirmed are kept, torn or
//! zeroed here.

use anyhow::{Context, ensure};
use journal::{Expected, HEADER_LEN, scan};
use rand::RngExt;
use rand::rngs::SmallRng;
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::ops::{ControlFlow, Range};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// What the kernel writes back as a whole.
const PAGE_BYTES: usize = 4_096;
/// What a disk writes whole or not at all.
const SECTOR_BYTES: usize = 512;
/// Share of the unsynced pages that reached the disk: one of these for each power cut, since hosts that lose their power together have
/// written back alike.
const PERSISTED_PERCENT: [u32; 5] = [0, 20, 50, 90, 100];
/// Share of the segments without any synced byte whose directory entry is lost.
const NAME_LOST_PERCENT: u32 = 30;
/// Share of the journals whose watermark on the disk is older than the last one written.
const OLD_WATERMARK_PERCENT: u32 = 50;

/// What a power cut did to a journal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalDamage {
    /// The last synced message.
    pub synced: u64,
    /// The last written message.
    pub written: u64,
    /// Unsynced pages that reached the disk.
    pub kept_pages: u64,
    /// Unsynced pages of which some sectors reached the disk.
    pub torn_pages: u64,
    /// Unsynced pages of which nothing reached the disk.
    pub lost_pages: u64,
    /// Segments whose directory entry is lost.
    pub lost_segments: u64,
}

impl fmt::Display for JournalDamage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { synced, written, kept_pages, torn_pages, lost_pages, lost_segments } = self;
        write!(f, "synced {synced} of {written}; ")?;
        write!(f, "later pages: {kept_pages} kept, {torn_pages} torn, {lost_pages} gone")?;
        if *lost_segments > 0 { write!(f, "; {lost_segments} segments gone") } else { Ok(()) }
    }
}

/// Draws the share of unsynced pages that reach the disks in one power cut.
pub fn draw_persisted_percent(rng: &mut SmallRng) -> u32 {
    PERSISTED_PERCENT[rng.random_range(0..PERSISTED_PERCENT.len())]
}

/// Damages a journal that no process writes: everything behind its last completed sync is kept, torn or lost.
pub fn cut_power(
    journal: &Path,
    persisted_percent: u32,
    rng: &mut SmallRng,
) -> anyhow::Result<JournalDamage> {
    let synced =
        journal::read_watermark(journal).with_context(|| format!("no watermark in {}", journal.display()))?;
    let mut damage = JournalDamage { synced, ..JournalDamage::default() };
    // Where the synced bytes of each segment end.
    let mut synced_ends: BTreeMap<PathBuf, usize> = BTreeMap::new();
    scan(journal, Expected::default(), 0, &mut |seen| {
        let number = seen.position.seq.0;
        damage.written = number;
        // The first segment's header is synced before anything else; the header of any other is synced with its first message.
        let header = if seen.header.first() == 1 { HEADER_LEN } else { 0 };
        let end = synced_ends.entry(seen.file.to_owned()).or_insert(header);
        // The synced bytes end where the first unsynced record begins, or else with the segment.
        if number <= synced {
            *end = usize::MAX;
        } else if *end == usize::MAX {
            *end = usize::try_from(seen.offset).unwrap_or(usize::MAX);
        }
        ControlFlow::Continue(())
    })?;
    ensure!(
        damage.written >= synced,
        "{}: {synced} was confirmed, {} is there",
        journal.display(),
        damage.written
    );
    for entry in std::fs::read_dir(journal)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "seg") {
            // A segment without a message: it was just begun, or is a new journal's first.
            let is_first =
                path.file_stem().is_some_and(|name| name.to_string_lossy().trim_start_matches('0') == "1");
            synced_ends.entry(path).or_insert(if is_first { HEADER_LEN } else { 0 });
        }
    }
    for (path, end) in synced_ends {
        if end == 0 && rng.random_range(0..100) < NAME_LOST_PERCENT {
            std::fs::remove_file(&path)?;
            damage.lost_segments += 1;
        } else {
            damage_segment(&path, end, persisted_percent, rng, &mut damage)
                .with_context(|| format!("cannot tear {}", path.display()))?;
        }
    }
    if rng.random_range(0..100) < OLD_WATERMARK_PERCENT {
        write_watermark(journal, rng.random_range(0..=synced))?;
    }
    Ok(damage)
}

/// Keeps, tears or zeroes each page of a segment behind its synced bytes.
fn damage_segment(
    path: &Path,
    synced_end: usize,
    persisted_percent: u32,
    rng: &mut SmallRng,
    damage: &mut JournalDamage,
) -> anyhow::Result<()> {
    let bytes = std::fs::read(path)?;
    let file = File::options().write(true).open(path)?;
    let written_end = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |at| at + 1);
    let zero = |range: Range<usize>| file.write_all_at(&vec![0; range.len()], range.start as u64);
    for page in (synced_end / PAGE_BYTES * PAGE_BYTES..written_end).step_by(PAGE_BYTES) {
        // The first page may begin with synced bytes, which stay.
        let unsynced = page.max(synced_end)..(page + PAGE_BYTES).min(bytes.len());
        if unsynced.start >= written_end {
            continue;
        }
        if rng.random_range(0..100) < persisted_percent {
            damage.kept_pages += 1;
        } else if rng.random() {
            damage.lost_pages += 1;
            zero(unsynced)?;
        } else {
            damage.torn_pages += 1;
            for sector in (page..page + PAGE_BYTES).step_by(SECTOR_BYTES) {
                let range = sector.max(unsynced.start)..(sector + SECTOR_BYTES).min(unsynced.end);
                if !range.is_empty() && rng.random() {
                    zero(range)?;
                }
            }
        }
    }
    Ok(())
}

/// Writes the watermark in the journal's own format.
fn write_watermark(journal: &Path, number: u64) -> anyhow::Result<()> {
    let mut bytes = b"LOCKSYNC".to_vec();
    bytes.extend_from_slice(&number.to_le_bytes());
    bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
    std::fs::write(journal.join("SYNCED"), bytes).context("cannot write the watermark")
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::event::GatewayOpened;
    use journal::{Journal, Options, Stream};
    use rand::SeedableRng;
    use wire::event::EventMetadata;
    use wire::{Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Outbound, Position, ReportSeq, SessionId, event};

    fn event(number: u64) -> Vec<u8> {
        let address = EventMetadata {
            outbound: Outbound(number),
            cause: Position::GENESIS,
            session: SessionId(0),
            timestamp: Nanos(number),
            report: ReportSeq(0),
        };
        let body = GatewayOpened { gateway: NodeId(1), reserved: [0; 2], incarnation: Incarnation(1) };
        let mut buffer = [0; MAX_FRAME_LEN];
        let length = event::write(&mut buffer, address, &body);
        event::set_publisher(&mut buffer[..length], event::PublishingEngine::default());
        buffer[..length].to_vec()
    }

    #[test]
    fn synced_messages_survive_every_power_cut_and_the_first_of_the_others_may() {
        let (mut all, mut none, mut some) = (0, 0, 0);
        for seed in 0..60 {
            let dir = tempfile::tempdir().unwrap();
            let options = Options {
                cluster: 1,
                stream: Stream::Events,
                segment_len: 8_192,
                create: true,
                power_cut: true,
            };
            let (mut journal, _) = Journal::open(dir.path(), &options, &mut |_| {}).unwrap();
            for number in 1..=500 {
                journal.append(&event(number)).unwrap();
                if number == 200 {
                    journal.syncer().sync_once().unwrap();
                }
            }
            drop(journal);
            let rng = &mut SmallRng::seed_from_u64(seed);
            let persisted_percent = draw_persisted_percent(rng);
            let damage = cut_power(dir.path(), persisted_percent, rng).unwrap();
            assert_eq!((damage.synced, damage.written), (200, 500));
            let (journal, opened) = Journal::open(dir.path(), &options, &mut |_| {}).unwrap();
            let kept = opened.next - 1;
            assert!((200..=500).contains(&kept), "{kept}");
            (1..=kept).for_each(|number| assert_eq!(journal.get(number), Some(&event(number)[..])));
            match kept {
                500 => all += 1,
                200 => none += 1,
                _ => some += 1,
            }
        }
        assert!(all > 0 && none > 0 && some > 0, "{all} kept all, {none} nothing, {some} some");
    }
}
