//! The history server: log, snapshots, refusals and the limit of connections.

use crate::serving_support;
use crate::serving_support::{Logger, TIMEOUT, frames, position_of};
use crate::support;
use crate::support::{info, put_snapshot, small};
use archive::{ClientError, HistoryClient, MAX_CONNECTIONS, SnapshotError, SnapshotStore};
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use wire::{Chain, Position, Seq};

fn all(client: &mut HistoryClient, after: Position, upto: Position) -> Result<Vec<Vec<u8>>, ClientError> {
    let mut frames = client.fetch_log(after, upto)?;
    let mut taken = Vec::new();
    while let Some(frame) = frames.next_frame()? {
        taken.push(frame.to_vec());
    }
    assert_eq!(frames.last(), upto);
    Ok(taken)
}

#[test]
fn any_range_of_frames_is_served_as_stored() {
    let frames = frames(20_000);
    let logger = Logger::start(&frames);
    let mut client = logger.connect();
    for (after, upto) in
        [(0, 20_000), (0, 1), (19_999, 20_000), (77, 77), (0, 0), (5_000, 15_000), (20_000, 20_000)]
    {
        let taken = all(&mut client, position_of(&frames, after), position_of(&frames, upto)).unwrap();
        assert_eq!(taken, frames[after as usize..upto as usize], "{after} to {upto}");
    }
}

#[test]
fn a_request_for_missing_history_is_refused_and_the_next_one_is_answered() {
    let frames = frames(500);
    let logger = Logger::start(&frames);
    let mut client = logger.connect();
    let right = position_of(&frames, 300);
    let other = Position { chain: Chain(1), ..right };
    let beyond = Position { seq: Seq(501), ..position_of(&frames, 500) };
    for (after, upto, missing) in [
        (other, position_of(&frames, 500), other),
        (Position::GENESIS, other, other),
        (right, beyond, beyond),
    ] {
        let refused = all(&mut client, after, upto).unwrap_err();
        let stored = matches!(&refused, ClientError::NotHeld { position, reason, .. } if *position == missing && !reason.is_empty());
        assert!(stored, "{refused}");
    }
    let refused = all(&mut client, right, position_of(&frames, 2)).unwrap_err();
    assert!(matches!(&refused, ClientError::Refused { reason, .. } if !reason.is_empty()), "{refused}");
    let refused = client.fetch_snapshot(Seq(9), &logger.other_store()).unwrap_err();
    assert!(matches!(refused, ClientError::Refused { .. }), "{refused}");
    assert_eq!(all(&mut client, right, position_of(&frames, 301)).unwrap(), frames[300..301]);
}

#[test]
fn the_client_detects_a_changed_byte_of_the_log() {
    let frames = frames(500);
    let logger = Logger::start(&frames);
    let segment = logger.segments()[0].clone();
    let mut bytes = fs::read(&segment).unwrap();
    bytes[64 + 5 * 56 + 30] ^= 1;
    fs::write(&segment, bytes).unwrap();
    let mut client = logger.connect();
    let mut taken = client.fetch_log(Position::GENESIS, position_of(&frames, 500)).unwrap();
    let mut good = 0;
    let error = loop {
        match taken.next_frame() {
            Ok(frame) => assert_eq!(frame, Some(&frames[good][..])),
            Err(error) => break error,
        }
        good += 1;
    };
    assert!(
        matches!(&error, ClientError::BrokenChain { last, .. } if *last == position_of(&frames, good as u64)),
        "{error}"
    );
}

#[test]
fn unread_frames_are_never_taken_for_the_next_reply() {
    let frames = frames(20_000);
    let logger = Logger::start(&frames);
    let mut client = logger.connect();
    let mut taken = client.fetch_log(Position::GENESIS, position_of(&frames, 20_000)).unwrap();
    taken.next_frame().unwrap();
    drop(taken);
    assert!(matches!(client.list_snapshots(), Err(ClientError::Io { .. })));
    assert!(logger.connect().list_snapshots().unwrap().is_empty());
}

#[test]
fn a_snapshot_is_uploaded_listed_and_fetched_and_older_ones_retire() {
    let logger = Logger::start(&frames(10));
    let (mine, theirs) = (logger.other_store(), logger.other_store());
    let mut client = logger.connect();
    for seq in [100, 200, 300, 400] {
        put_snapshot(&mine, seq).unwrap();
        client.upload_snapshot(&mine, Seq(seq)).unwrap();
        assert_eq!(logger.stored(), [seq]);
    }
    let listed = client.list_snapshots().unwrap();
    assert_eq!(listed.iter().map(|one| one.seq.0).collect::<Vec<_>>(), [200, 300, 400], "three are kept");
    assert_eq!(listed[2].position, info(400).position);
    assert_eq!(listed[2].length, fs::metadata(mine.path(Seq(400))).unwrap().len());
    let head = client.fetch_snapshot(Seq(300), &theirs).unwrap();
    assert_eq!(head.info, info(300));
    assert_eq!(fs::read(theirs.path(Seq(300))).unwrap(), fs::read(mine.path(Seq(300))).unwrap());
    let gone = client.fetch_snapshot(Seq(100), &theirs).unwrap_err();
    assert!(matches!(gone, ClientError::Refused { .. }), "{gone}");
    client.upload_snapshot(&mine, Seq(400)).unwrap();
    assert_eq!(client.list_snapshots().unwrap(), listed, "the same again changes nothing");
}

#[test]
fn a_damaged_short_or_foreign_snapshot_is_refused_and_the_connection_continues() {
    let logger = Logger::start(&frames(10));
    let mine = logger.other_store();
    let mut client = logger.connect();
    let (_, whole) = small(7);
    let mut flipped = whole.clone();
    let middle = whole.len() - 5;
    flipped[middle] ^= 1;
    let (_, foreign) = support::file(archive::SnapshotInfo { cluster: 1, ..info(7) }, [b"", b""], b"state");
    for (bytes, reason) in [(&flipped, "It is ignored"), (&foreign, "it is of cluster")] {
        fs::write(mine.path(Seq(7)), bytes).unwrap();
        match client.upload_snapshot(&mine, Seq(7)).unwrap_err() {
            ClientError::Refused { reason: said, .. } => assert!(said.contains(reason), "{said}"),
            other => panic!("{other}"),
        }
        assert!(client.list_snapshots().unwrap().is_empty());
    }
    fs::write(mine.path(Seq(7)), &whole[..middle]).unwrap();
    assert!(matches!(
        client.upload_snapshot(&mine, Seq(7)),
        Err(ClientError::Snapshot(SnapshotError::Bad { .. }))
    ));
    fs::write(mine.path(Seq(7)), &whole).unwrap();
    client.upload_snapshot(&mine, Seq(7)).unwrap();
    assert_eq!(logger.stored(), [7]);
}

#[test]
fn an_interrupted_upload_leaves_no_file() {
    let logger = Logger::start(&frames(10));
    let (_, whole) = small(7);
    for sent in [0, 100, whole.len() - 1] {
        let mut stream = TcpStream::connect(logger.peer.address).unwrap();
        serving_support::request_upload(&mut stream, 7, whole.len() as u64);
        stream.write_all(&whole[..sent]).unwrap();
        stream.shutdown(std::net::Shutdown::Write).unwrap();
        // The server has handled the end of the connection.
        let _ = stream.read_to_end(&mut Vec::new());
    }
    assert!(logger.connect().list_snapshots().unwrap().is_empty());
    assert!(logger.stored().is_empty());
    assert_eq!(fs::read_dir(logger.store.dir()).unwrap().count(), 0);
}

#[test]
fn the_client_detects_a_changed_byte_of_a_snapshot() {
    let logger = Logger::start(&frames(10));
    put_snapshot(&logger.store, 5).unwrap();
    let path = logger.store.path(Seq(5));
    let mut bytes = fs::read(&path).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&path, bytes).unwrap();
    let mine = logger.other_store();
    let error = logger.connect().fetch_snapshot(Seq(5), &mine).unwrap_err();
    assert!(matches!(error, ClientError::Snapshot(SnapshotError::Bad { .. })), "{error}");
    assert!(mine.list().unwrap().is_empty());
}

#[test]
fn the_number_of_connections_is_limited() {
    let logger = Logger::start(&frames(10));
    let mut open: Vec<HistoryClient> = (0..MAX_CONNECTIONS).map(|_| logger.connect()).collect();
    for client in &mut open {
        client.list_snapshots().unwrap();
    }
    let refused = logger.connect().list_snapshots().unwrap_err();
    let is_reported = matches!(&refused, ClientError::Refused { reason, .. } if reason.contains(&format!("{MAX_CONNECTIONS} connections")));
    // The connection may be closed before the refusal is read.
    assert!(is_reported || matches!(refused, ClientError::Io { .. }), "{refused}");
    open.pop();
    serving_support::wait_until(|| logger.connect().list_snapshots().is_ok());
}

#[test]
fn an_invalid_request_only_ends_its_connection() {
    let logger = Logger::start(&frames(10));
    for bytes in [&[0xFF; 8][..], &[3, 0, 0, 0, 1, 2, 3], &[8, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8]] {
        let mut stream = TcpStream::connect(logger.peer.address).unwrap();
        stream.write_all(bytes).unwrap();
        let mut said = Vec::new();
        let _ = stream.read_to_end(&mut said);
        assert!(said.is_empty());
    }
    assert!(logger.connect().list_snapshots().unwrap().is_empty());
}

#[test]
fn a_server_that_stops_closes_its_connections() {
    let logger = Logger::start(&frames(10));
    let mut client = logger.connect();
    client.list_snapshots().unwrap();
    let peer = logger.peer;
    drop(logger); // joins its threads
    assert!(client.list_snapshots().is_err());
    assert!(HistoryClient::connect(peer, TIMEOUT).is_err());
}

#[test]
fn an_address_in_use_is_an_error() {
    let logger = Logger::start(&frames(10));
    let store = SnapshotStore::open_read_only(logger.store.dir());
    assert!(serving_support::try_open(logger.peer, &logger.log, store).is_err());
}
