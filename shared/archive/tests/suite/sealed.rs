//! Loggers of a cluster with a key serve only clients that have it, and detect every change on the way.

use crate::serving_support::{KEY, Logger, TIMEOUT, frames, position_of, request_upload};
use crate::support;
use crate::support::small;
use archive::{ClientError, HistoryClient};
use seal::{Key, Peer};
use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread::JoinHandle;
use wire::{Position, Seq};

#[test]
fn a_client_with_the_key_is_served() {
    let frames = frames(3_000);
    let logger = Logger::with_key(&frames);
    let (mine, theirs) = (logger.other_store(), logger.other_store());
    // The content fills many records, and cannot be compressed.
    let mut noise = blake3::Hasher::new().finalize_xof();
    let mut state = vec![0; 900_000];
    noise.fill(&mut state);
    let (_, file) = support::file(support::info(7), [b"ledger", b"definitions"], &state);
    fs::write(mine.path(Seq(7)), &file).unwrap();
    let mut client = logger.connect();
    client.upload_snapshot(&mine, Seq(7)).unwrap();
    client.fetch_snapshot(Seq(7), &theirs).unwrap();
    assert_eq!(fs::read(theirs.path(Seq(7))).unwrap(), file);
    let mut log = client.fetch_log(Position::GENESIS, position_of(&frames, 3_000)).unwrap();
    for frame in &frames {
        assert_eq!(log.next_frame().unwrap(), Some(&frame[..]));
    }
    assert_eq!(log.next_frame().unwrap(), None);
    drop(log);
    assert_eq!(client.list_snapshots().unwrap().len(), 1);
}

#[test]
fn a_client_without_the_key_is_refused() {
    let logger = Logger::with_key(&frames(10));
    let Peer { address, .. } = logger.peer;
    let mut clear = HistoryClient::connect(Peer { address, key: None }, TIMEOUT).unwrap();
    let refused = clear.list_snapshots().unwrap_err();
    assert!(
        matches!(&refused, ClientError::Refused { reason, .. } if reason.contains("network.key")),
        "{refused}"
    );
    let other = HistoryClient::connect(Peer { address, key: Some(Key::new([8; 32])) }, TIMEOUT).unwrap_err();
    assert!(other.to_string().contains("network.key"), "{other}");
    // The client does not wait for the server.
    let (_, snapshot) = small(7);
    let mut stream = TcpStream::connect(address).unwrap();
    request_upload(&mut stream, 7, snapshot.len() as u64);
    let _ = stream.write_all(&snapshot).and_then(|()| stream.shutdown(Shutdown::Write));
    let _ = stream.read_to_end(&mut Vec::new());
    assert!(logger.connect().list_snapshots().unwrap().is_empty());
    assert!(logger.stored().is_empty());
}

#[test]
fn a_client_with_a_key_is_refused_by_a_logger_without_one() {
    let logger = Logger::start(&frames(10));
    let error = HistoryClient::connect(Peer { key: Some(KEY), ..logger.peer }, TIMEOUT).unwrap_err();
    assert!(error.to_string().contains("network.key"), "{error}");
}

/// A proxy that changes one byte of the logger's answers.
fn meddler(logger: SocketAddr, at: usize) -> (SocketAddr, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let thread = std::thread::spawn(move || {
        let (client, _) = listener.accept().unwrap();
        let there = TcpStream::connect(logger).unwrap();
        let (mut from, mut to) = (client.try_clone().unwrap(), there.try_clone().unwrap());
        let asks = std::thread::spawn(move || {
            let _ = std::io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Both);
        });
        let (mut from, mut to, mut said) = (there, client, 0);
        let mut block = [0; 1 << 12];
        while let Ok(read @ 1..) = from.read(&mut block) {
            if (said..said + read).contains(&at) {
                block[at - said] ^= 1;
            }
            said += read;
            if to.write_all(&block[..read]).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
        asks.join().unwrap();
    });
    (address, thread)
}

#[test]
fn every_changed_byte_on_the_way_is_detected() {
    let frames = frames(3_000);
    let logger = Logger::with_key(&frames);
    // Bytes in the handshake, in the first record's head and body, and far behind.
    for at in [5, 48, 52, 70, 100_000] {
        let (between, thread) = meddler(logger.peer.address, at);
        let mut fetch_all = 0;
        let ended = HistoryClient::connect(Peer { address: between, ..logger.peer }, TIMEOUT).and_then(
            |mut client| {
                let mut log = client.fetch_log(Position::GENESIS, position_of(&frames, 3_000))?;
                while let Some(frame) = log.next_frame()? {
                    assert_eq!(frame, frames[fetch_all]);
                    fetch_all += 1;
                }
                Ok(())
            },
        );
        let error = ended.unwrap_err();
        assert!(matches!(error, ClientError::Io { .. }), "at {at}: {error}");
        assert!(fetch_all < 3_000 && (fetch_all > 0) == (at == 100_000), "at {at}: {fetch_all} frames");
        thread.join().unwrap();
    }
}
