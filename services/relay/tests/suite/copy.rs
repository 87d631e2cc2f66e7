//! The report about a copy before a site takes over with it.

use journal::{Journal, Options, Stream};
use relay::takeover::CopyExtent;
use wire::command::Tick;
use wire::frame::{self, Origin};
use wire::*;

#[test]
fn a_damaged_record_of_the_first_site_is_reported_and_stops_no_takeover() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = wire::cluster_id("test");
    let open = |name: &str, stream| {
        let options = Options { cluster, stream, segment_len: 1 << 16, create: true, power_cut: false };
        Journal::open(&dir.path().join(name), &options, &mut |_| {}).unwrap().0
    };
    let (mut frames, _) = (open("log", Stream::Frames), open("events", Stream::Events));
    let mut last = Position::GENESIS;
    for number in 1..=7 {
        let mut bytes = [0; MAX_FRAME_LEN];
        let source_seq = SourceSeq(number);
        let origin =
            Origin { source: NodeId(3), incarnation: Incarnation(1), source_seq, received: Nanos(5) };
        let length = frame::write(&mut bytes, origin, &Tick {});
        last = frame::stamp(&mut bytes[..length], last, Epoch(1), Nanos::SECOND);
        frames.append(&bytes[..length]).unwrap();
    }
    // Older releases, which did not sync the file, could leave an empty one after a power cut.
    for (note, missing, says) in [
        (Some(r#"{"committed":9,"at":1000}"#), 2, "LOST: frames 8 to 9 (2)"),
        (Some(""), 0, "the position of the first site is unknown: everything after frame 7 is lost"),
        (Some("{"), 0, "the position of the first site is unknown: everything after frame 7 is lost"),
        (None, 0, "the position of the first site is unknown: everything after frame 7 is lost"),
    ] {
        let path = dir.path().join("home.json");
        match note {
            Some(text) => std::fs::write(&path, text).unwrap(),
            None => std::fs::remove_file(&path).unwrap(),
        }
        let extent = CopyExtent::of(dir.path(), cluster).unwrap();
        assert_eq!((extent.last, extent.missing()), (last, missing), "{note:?}");
        assert!(extent.to_string().contains(says), "{note:?}: {extent}");
    }
}
