//! A sync writes the records appended since the last one, and not the pages around them again and again.

use crate::support::*;
use journal::{Options, Stream};
use test_support::own_process;

/// Pages written again by each sync because they were not full: in the segment and in the watermark file.
const PAGES_PER_SYNC: u64 = 4;
const PAGE: u64 = 4096;

/// Bytes that this process has written to the disk, or that are queued for it.
fn written() -> u64 {
    let counters = std::fs::read_to_string("/proc/self/io").unwrap();
    let line = counters.lines().find_map(|line| line.strip_prefix("write_bytes: ")).unwrap();
    line.parse().unwrap()
}

/// Appends `each` records before each of `rounds` syncs. Returns the bytes written and the bytes appended.
fn write(rounds: u64, each: u64) -> (u64, u64) {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { segment_len: 16 << 20, ..options(Stream::Frames) };
    let (mut stamper, mut total) = (Stamper::new(), (0, 0));
    // The second opening reads the whole segment before it writes to it.
    for _ in 0..2 {
        let (mut journal, _) = try_open(dir.path(), options).unwrap();
        let mut syncer = journal.syncer();
        let (before, bytes) = (written(), journal.stats().bytes);
        for _ in 0..rounds {
            append_all(&mut journal, &stamper.many(each));
            syncer.sync_once().unwrap();
        }
        total = (total.0 + written() - before, total.1 + journal.stats().bytes - bytes);
    }
    total
}

#[test]
fn a_sync_of_few_records_does_not_rewrite_large_parts_of_the_segment() {
    if !own_process::is_this() {
        let test = "a_sync_of_few_records_does_not_rewrite_large_parts_of_the_segment";
        return own_process::run(&[], module_path!(), test);
    }
    const ROUNDS: u64 = 400;
    let (written, appended) = write(ROUNDS, 100);
    let most = appended + 2 * ROUNDS * PAGES_PER_SYNC * PAGE;
    assert!(written <= most, "{written} bytes written for {appended} in {ROUNDS} syncs");
    // With many records between two syncs, pages are prepared in advance, which adds little.
    let (written, appended) = write(6, 10_000);
    assert!(written <= appended * 5 / 4, "{written} bytes written for {appended}");
}
