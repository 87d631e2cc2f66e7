//! Damage to a logger's journals: it is found at the next start, set aside, and repaired from other loggers in another
//! incarnation. A cluster's only logger refuses to start.

use crate::support::{History, Process, Start, cluster};
use journal::{Journal, JournalError, Options, Stream};
use logger::{PromiseFile, PromiseStore};
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::{TempDir, tempdir};
use wire::{Incarnation, Nanos};

const TICKS: usize = 299; // over several segments

/// The directory of a stopped logger that acknowledged this history. Everything is synced and sealed.
fn stopped_logger(history: &History) -> TempDir {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let events: Vec<_> = (1..=200).map(|number| history.event(number, number)).collect();
    process.publish_events(1, &events);
    process.follow(history, 300);
    assert_eq!(process.acks().last(), Some(&history.last()));
    assert_eq!(process.events().len(), 200);
    for mut syncer in [process.node.log().syncer(), process.node.event_journal().unwrap().syncer()] {
        syncer.sync_once().unwrap();
        while syncer.seal_once().unwrap().is_some() {}
    }
    process.kill();
    dir
}

fn segments(dir: &Path) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    found.retain(|path| path.extension().is_some_and(|extension| extension == "seg"));
    found.sort();
    found
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

/// A log of another cluster, or with later timestamps, whose segments have the same names.
fn another(cluster: u64, later: u64) -> TempDir {
    let dir = tempdir().unwrap();
    let options =
        Options { cluster, stream: Stream::Frames, segment_len: 4096, create: true, power_cut: false };
    let (mut journal, _) = Journal::open(&dir.path().join("log"), &options, &mut |_| {}).unwrap();
    for frame in &mut History::first(TICKS).frames {
        let (epoch, stamped) = {
            let header = *wire::Frame::read(frame).unwrap().header();
            (header.epoch, header.timestamp)
        };
        wire::frame::stamp(frame, journal.last_position(), epoch, stamped.saturating_add(Nanos(later)));
        journal.append(frame).unwrap();
    }
    dir
}

/// Damage to the segments of a log: its name, its function, and the number of first segments that remain.
type Damage = (&'static str, fn(&[PathBuf]), usize);

const DAMAGES: &[Damage] = &[
    ("a flipped bit in the middle", |s| edit(&s[2], |bytes| bytes[700] ^= 8), 2),
    ("a flipped bit in the first segment", |s| edit(&s[0], |bytes| bytes[700] ^= 8), 0),
    (
        "a flipped bit in the last record",
        |s| {
            edit(s.last().unwrap(), |bytes| {
                let last = bytes.iter().rposition(|byte| *byte != 0).unwrap();
                bytes[last] ^= 8;
            });
        },
        usize::MAX,
    ),
    ("a page of zeros", |s| edit(&s[1], |bytes| bytes[1024..2048].fill(0)), 1),
    ("a header's flipped bit", |s| edit(&s[2], |bytes| bytes[20] ^= 1), 2),
    ("an empty header", |s| edit(&s[2], |bytes| bytes[..64].fill(0)), 2),
    ("the first segment missing", |s| fs::remove_file(&s[0]).unwrap(), 0),
    ("a segment missing in the middle", |s| fs::remove_file(&s[2]).unwrap(), 2),
    // The segment before a missing last one looks like the end of the log.
    ("the last segment missing", |s| fs::remove_file(s.last().unwrap()).unwrap(), usize::MAX - 1),
    ("all segments missing", |s| s.iter().for_each(|file| fs::remove_file(file).unwrap()), 0),
    ("a short segment", |s| edit(&s[1], |bytes| bytes.truncate(3_000)), 1),
    ("an empty file", |s| edit(&s[3], |bytes| bytes.clear()), 3),
    ("a lost end", |s| edit(s.last().unwrap(), |bytes| bytes[64..].fill(0)), usize::MAX),
    (
        "a segment of another cluster",
        |s| {
            let other = another(wire::cluster_id("elsewhere"), 0);
            fs::copy(other.path().join("log").join(s[1].file_name().unwrap()), &s[1]).unwrap();
        },
        1,
    ),
    (
        "a segment of another history",
        |s| {
            let other = another(cluster(), 1);
            fs::copy(other.path().join("log").join(s[1].file_name().unwrap()), &s[1]).unwrap();
        },
        1,
    ),
];

#[test]
fn each_damage_without_a_repair_is_set_aside_and_fetched_in_another_incarnation() {
    let history = History::first(TICKS);
    for (name, damage, survive) in DAMAGES {
        let dir = stopped_logger(&history);
        let log = dir.path().join("log");
        let before = segments(&log);
        let survive = match *survive {
            usize::MAX => before.len() - 1,
            least if least > 1_000 => before.len() - 2,
            survive => survive,
        };
        damage(&before);
        let left: Vec<_> =
            segments(&log).iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect();

        let mut process =
            Process::start_among(dir.path(), Start { token: 2, ..Start::default() }, 2).unwrap();
        let kept = process.node.durable_state();
        assert_eq!((kept.incarnation, kept.promise.epoch.0), (Incarnation(0), 1), "{name}");
        let held = process.frames();
        assert_eq!(held, history.frames[..held.len()], "{name}");
        let expected = if survive == 0 { 1 } else { survive };
        // One more may hold the frames before the damage.
        assert!((expected..=expected + 1).contains(&segments(&log).len()), "{name}");
        // Every file was moved aside, or is in the journal.
        for (path, bytes) in &left {
            let aside = log.join("damaged/1").join(path.file_name().unwrap());
            let there = if aside.exists() { aside } else { path.clone() };
            assert!(&fs::read(there).unwrap() == bytes, "{name}: {}", path.display());
        }

        // It neither promises nor acknowledges, and fetches the history again.
        process.prepare(1, history.nonce());
        process.prepare(2, 77);
        assert!(process.promises().is_empty(), "{name}");
        let events: Vec<_> = (1..=200).map(|number| history.event(number, number)).collect();
        process.publish_events(1, &events);
        process.follow(&history, 300);
        assert_eq!(process.frames(), history.frames, "{name}");
        assert_eq!(process.events(), events, "{name}");
        assert_eq!(process.acks(), [], "{name}");
        assert!(process.heartbeats().iter().all(|present| !present.ready), "{name}");
        process.admit(2, 2);
        assert_eq!(process.acks(), [history.last()], "{name}");
        process.kill();
        let process = Process::start_among(dir.path(), Start { token: 3, ..Start::default() }, 2).unwrap();
        assert_eq!(process.frames(), history.frames, "{name}");
        assert_eq!(process.node.durable_state().incarnation, Incarnation(2), "{name}");
        assert!(!log.join("damaged/2").exists(), "{name}");
    }
}

#[test]
fn the_only_logger_reports_each_damage_and_changes_nothing() {
    let history = History::first(TICKS);
    for (name, damage, _) in DAMAGES {
        let dir = stopped_logger(&history);
        let log = dir.path().join("log");
        damage(&segments(&log));
        let state = || -> Vec<_> {
            let promise = fs::read(dir.path().join("promise")).unwrap();
            segments(&log).iter().map(|path| fs::read(path).unwrap()).chain([promise]).collect()
        };
        let before = state();
        let error = Process::start_among(dir.path(), Start::default(), 0).map(|_| ()).unwrap_err();
        let words = format!("{error:#}");
        assert!(words.contains("the cluster's only logger") && words.contains("backup"), "{name}: {words}");
        assert_eq!(state(), before, "{name}");
        assert!(!log.join("damaged").exists(), "{name}");
    }
}

#[test]
fn damaged_events_are_fetched_again_in_the_same_incarnation() {
    let history = History::first(TICKS);
    let dir = stopped_logger(&history);
    let journal = dir.path().join("events");
    edit(&segments(&journal)[1], |bytes| bytes[700] ^= 8);
    let mut process = Process::start_among(dir.path(), Start::default(), 2).unwrap();
    assert_eq!(
        process.node.durable_state().incarnation,
        Incarnation(1),
        "of events nothing was acknowledged"
    );
    assert_eq!(segments(&journal).len(), 1);
    assert!(journal.join("damaged/1").is_dir());
    let events: Vec<_> = (1..=200).map(|number| history.event(number, number)).collect();
    process.publish_events(1, &events);
    process.follow(&history, 300);
    assert_eq!((process.events(), process.acks()), (events, vec![history.last()]));
}

#[test]
fn events_wait_while_the_frames_that_caused_them_are_fetched_again() {
    let history = History::first(TICKS);
    let dir = stopped_logger(&history);
    edit(&segments(&dir.path().join("log"))[0], |bytes| bytes[700] ^= 8);
    let mut process = Process::start_among(dir.path(), Start::default(), 2).unwrap();
    assert_eq!((process.frames(), process.events().len()), (history.frames[..9].to_vec(), 200));
    process.publish_in(1, &history.frames[..100]);
    process.receive(cluster::Message::Leader(history.leading(300)));
    assert_eq!((process.frames().len(), process.events().len()), (100, 200), "none is dropped");
    process.request_repair(bus::StreamKind::Events, 1, 1, 10);
    assert_eq!(process.repaired().len(), 0, "nothing shows yet that they are of this history");
    process.publish(&history);
    process.run();
    process.request_repair(bus::StreamKind::Events, 1, 1, 10);
    assert_eq!((process.repaired().len(), process.events().len()), (10, 200));
}

#[test]
fn a_second_damage_is_set_aside_beside_the_first() {
    let history = History::first(TICKS);
    let dir = stopped_logger(&history);
    for nth in 1..=2 {
        edit(&segments(&dir.path().join("log"))[1], |bytes| bytes[700] ^= 8);
        let mut process = Process::start_among(dir.path(), Start::default(), 2).unwrap();
        assert!(dir.path().join(format!("log/damaged/{nth}")).is_dir());
        process.follow(&history, 1);
        assert_eq!(process.frames(), history.frames);
        process.node.close().unwrap();
    }
}

#[test]
fn a_log_of_another_cluster_or_format_is_refused_and_the_incarnation_continues() {
    let history = History::first(TICKS);
    // The whole directory of another cluster.
    let dir = stopped_logger(&history);
    fs::remove_dir_all(dir.path().join("log")).unwrap();
    let other = another(wire::cluster_id("elsewhere"), 0);
    fs::rename(other.path().join("log"), dir.path().join("log")).unwrap();
    let error = Process::start_among(dir.path(), Start::default(), 2).map(|_| ()).unwrap_err();
    assert!(matches!(error.downcast_ref(), Some(JournalError::OtherCluster { .. })), "{error:#}");
    assert!(!dir.path().join("log/damaged").exists());
    assert_eq!(PromiseFile::new(dir.path()).load().unwrap().incarnation, Incarnation(1));

    // An unknown format.
    let dir = stopped_logger(&history);
    edit(&segments(&dir.path().join("log"))[0], |bytes| {
        bytes[8] = 9;
        let crc = crc32fast::hash(&bytes[..60]);
        bytes[60..64].copy_from_slice(&crc.to_le_bytes());
    });
    let error = Process::start_among(dir.path(), Start::default(), 2).map(|_| ()).unwrap_err();
    assert!(format!("{error:#}").contains("use the build that wrote it"), "{error:#}");
    assert_eq!(PromiseFile::new(dir.path()).load().unwrap().incarnation, Incarnation(1));
}

#[test]
fn without_its_promise_a_logger_moves_no_segment_and_reports_an_error() {
    let history = History::first(TICKS);
    let dir = stopped_logger(&history);
    edit(&segments(&dir.path().join("log"))[1], |bytes| bytes[700] ^= 8);
    // The file has two slots of a page each, and either one would do.
    edit(&dir.path().join("promise"), |bytes| bytes.chunks_mut(4_096).for_each(|slot| slot[5] ^= 1));
    let error = Process::start_among(dir.path(), Start::default(), 2).map(|_| ()).unwrap_err();
    assert!(format!("{error:#}").contains("set the node's whole directory aside"), "{error:#}");
    assert!(!dir.path().join("log/damaged").exists());
}

#[test]
fn the_end_of_the_incarnation_is_stored_before_a_segment_is_moved() {
    let history = History::first(TICKS);
    let dir = stopped_logger(&history);
    let log = dir.path().join("log");
    edit(&segments(&log)[1], |bytes| bytes[700] ^= 8);
    // A file blocks the directory for damaged segments, so nothing can be moved.
    fs::write(log.join("damaged"), b"").unwrap();
    Process::start_among(dir.path(), Start::default(), 2).map(|_| ()).unwrap_err();
    assert_eq!(PromiseFile::new(dir.path()).load().unwrap().incarnation, Incarnation(0));
    fs::remove_file(log.join("damaged")).unwrap();
    let process = Process::start_among(dir.path(), Start::default(), 2).unwrap();
    assert_eq!(process.node.durable_state().incarnation, Incarnation(0), "who died in between goes on there");
}

#[test]
fn after_a_failed_sync_nothing_is_promised_or_acknowledged() {
    let dir = tempdir().unwrap();
    let mut process = Process::with_incarnation(dir.path(), Start::default());
    let mut history = History::first(3);
    process.follow(&history, 1);
    process.outputs();
    process.fail_disk();
    history.ticks(1);
    process.publish(&history);
    let error = process.try_advance(wire::Nanos::SECOND).unwrap_err();
    assert!(format!("{error:#}").contains("accepts no more"), "{error:#}");
    let error =
        process.try_receive(wire::NodeId(1), cluster::Message::Prepare { epoch: wire::Epoch(2), nonce: 7 });
    assert!(error.is_err());
    assert_eq!(process.outputs(), [], "nothing was said");
}
