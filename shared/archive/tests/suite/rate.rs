//! The throughput of the history protocol. Run it by hand: `cargo test --profile dist -p archive --test suite rate:: -- --ignored
//! --nocapture`.

use crate::serving_support;
use crate::serving_support::{Logger, frames, position_of};
use std::io::{Read, Write};
use std::time::Instant;
use wire::Position;

#[test]
#[ignore = "a measurement: cargo test --profile dist -p archive --test suite rate:: -- --ignored --nocapture"]
#[expect(clippy::disallowed_methods, reason = "it measures")]
fn frames_per_second() {
    let frames = frames(4_000_000);
    let bytes: usize = frames.iter().map(|frame| frame.len().next_multiple_of(8)).sum();
    let (count, last) = (frames.len() as f64, position_of(&frames, frames.len() as u64));
    let logger = |key| Logger::start_with(&frames, journal::DEFAULT_SEGMENT_LEN, key);
    let (logger, sealing) = (logger(None), logger(Some(serving_support::KEY)));
    drop(frames);
    for (name, logger) in [("", &logger), (" and sealed", &sealing)].into_iter().cycle().take(6) {
        let start = Instant::now();
        let mut client = logger.connect();
        let mut taken = client.fetch_log(Position::GENESIS, last).unwrap();
        let mut fetch_all = 0;
        while let Some(frame) = taken.next_frame().unwrap() {
            fetch_all += frame.len();
        }
        let seconds = start.elapsed().as_secs_f64();
        println!(
            "checked{name}: {:.2} M frames/s, {:.0} MB/s ({fetch_all} bytes)",
            count / seconds / 1e6,
            bytes as f64 / seconds / 1e6
        );
        let start = Instant::now();
        let mut history = journal::History::open(&logger.log, Position::GENESIS, last).unwrap();
        let mut read = 0;
        while let Some(piece) = history.next_piece().unwrap() {
            read += piece.len();
        }
        let seconds = start.elapsed().as_secs_f64();
        println!(
            "read from the files alone: {:.2} M frames/s, {:.0} MB/s",
            count / seconds / 1e6,
            read as f64 / seconds / 1e6
        );
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let start = Instant::now();
        let sink = std::thread::spawn(move || {
            let mut stream = std::net::TcpStream::connect(address).unwrap();
            let (mut block, mut all) = (vec![0; 1 << 20], 0);
            loop {
                match stream.read(&mut block).unwrap() {
                    0 => return all,
                    read => all += read,
                }
            }
        });
        let (mut stream, _) = listener.accept().unwrap();
        let mut history = journal::History::open(&logger.log, Position::GENESIS, last).unwrap();
        while let Some(piece) = history.next_piece().unwrap() {
            stream.write_all(piece).unwrap();
        }
        drop(stream);
        let all = sink.join().unwrap();
        let seconds = start.elapsed().as_secs_f64();
        println!(
            "served to one who checks nothing: {:.2} M frames/s, {:.0} MB/s",
            count / seconds / 1e6,
            all as f64 / seconds / 1e6
        );
    }
}
