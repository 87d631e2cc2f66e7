//! Messages and directories for the tests.
#![allow(dead_code, reason = "each test file takes what it needs")]

use journal::{Journal, JournalError, Opened, Options, Stream};
use std::fs;
use std::path::{Path, PathBuf};
use wire::command::Tick;
use wire::event::{EVENT_HEADER_LEN, EventHeader, EventMetadata, PublishingEngine, set_publisher};
use wire::frame::{self, Origin, stamp};
use wire::*;
use zerocopy::{FromZeros, IntoBytes};

pub(crate) const SEGMENT: u64 = 4096;
pub(crate) const HEADER: usize = journal::HEADER_LEN;

pub(crate) fn options(stream: Stream) -> Options {
    Options {
        cluster: wire::cluster_id("test"),
        stream,
        segment_len: SEGMENT,
        create: true,
        power_cut: false,
    }
}

pub(crate) fn open(dir: &Path, stream: Stream) -> (Journal, Opened) {
    try_open(dir, options(stream)).unwrap()
}

pub(crate) fn try_open(dir: &Path, options: Options) -> Result<(Journal, Opened), JournalError> {
    Journal::open(dir, &options, &mut |_| {})
}

/// A body of `len` bytes, which are zero but for these fields at their offsets. The journal reads no bodies, but
/// the samples in `tests/data` hold the messages that this file makes.
fn body(len: usize, fields: &[(usize, &[u8])]) -> Vec<u8> {
    let mut body = vec![0; len];
    fields.iter().for_each(|(at, field)| body[*at..][..field.len()].copy_from_slice(field));
    body
}

/// Stamps commands of several lengths as one sequence.
#[derive(Clone, Copy)]
pub(crate) struct Stamper {
    pub(crate) last: Position,
    pub(crate) epoch: Epoch,
}

impl Stamper {
    pub(crate) fn new() -> Self {
        Self { last: Position::GENESIS, epoch: Epoch(1) }
    }

    /// `shape` selects the command, and so its length, and varies the contents.
    pub(crate) fn next(&mut self, shape: u64) -> Vec<u8> {
        let mut to = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(3),
            incarnation: Incarnation(1),
            source_seq: SourceSeq(shape),
            received: Nanos(5),
        };
        let (name, quantity) = (format!("order-{shape}").into_bytes(), (shape + 1).to_le_bytes());
        let start: (usize, &[u8]) = (0, &[1, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 1]);
        let length = match shape % 3 {
            0 => frame::write(&mut to, origin, &Tick {}),
            1 => {
                let fields =
                    [start, (13, &[2, 1]), (20, &[0x42, 0x27]), (28, &quantity), (68, &name), (88, &[1; 4])];
                frame::write_body(&mut to, origin, 0x20, &body(92, &fields))
            }
            _ => {
                frame::write_body(&mut to, origin, 0x21, &body(56, &[start, (16, &name), (36, &[b'x'; 20])]))
            }
        };
        let now = Nanos(1_700_000_000_000_000_000 + self.last.seq.0 * 1_000);
        self.last = stamp(&mut to[..length], self.last, self.epoch, now);
        to[..length].to_vec()
    }

    pub(crate) fn many(&mut self, count: u64) -> Vec<Vec<u8>> {
        (0..count).map(|nth| self.next(nth + 1)).collect()
    }

    /// Frames that one to thirteen commands share.
    pub(crate) fn many_shared(&mut self, count: u64) -> Vec<Vec<u8>> {
        (0..count).map(|nth| self.next_shared(nth * 5 % 13 + 1)).collect()
    }

    fn next_shared(&mut self, commands: u64) -> Vec<u8> {
        let (mut builder, mut to) = (shared_frame::FrameBuilder::default(), [0; MAX_FRAME_LEN]);
        for source_seq in (1..=commands).map(SourceSeq) {
            let origin =
                Origin { source: NodeId(3), incarnation: Incarnation(1), source_seq, received: Nanos(5) };
            let body = [[source_seq.0 as u8; 40], [0; 40]].concat();
            let length = frame::write_body(&mut to, origin, 0x20, &body);
            assert!(builder.add(&Frame::read(&to[..length]).unwrap()));
        }
        let mut bytes = builder.finish().unwrap().to_vec();
        self.last = stamp(&mut bytes, self.last, self.epoch, Nanos(9));
        bytes
    }
}

/// An event of this kind and body, with its checksum.
pub(crate) fn event_with(
    metadata: EventMetadata,
    engine: PublishingEngine,
    kind: u8,
    body: &[u8],
) -> Vec<u8> {
    let EventMetadata { outbound, cause, timestamp, session, report } = metadata;
    let header = EventHeader {
        length: (EVENT_HEADER_LEN + body.len()) as u16,
        kind,
        version: prelude::VERSION,
        outbound,
        cause_seq: cause.seq,
        cause_chain: cause.chain,
        cause_epoch: cause.epoch,
        session,
        timestamp,
        report,
        ..EventHeader::new_zeroed()
    };
    let mut bytes = [header.as_bytes(), body].concat();
    set_publisher(&mut bytes, engine);
    bytes
}

pub(crate) fn event(number: u64) -> Vec<u8> {
    let address = EventMetadata {
        outbound: Outbound(number),
        cause: Position { epoch: Epoch(1), seq: Seq(number), chain: Chain(number * 7) },
        timestamp: Nanos(1_700_000_000_000_000_000 + number),
        session: SessionId(0),
        report: ReportSeq(0),
    };
    let engine = PublishingEngine { epoch: Epoch(1), term: Term(1), node: NodeId(9) };
    if number.is_multiple_of(2) {
        event_with(address, engine, 0x90, &[1, 0, 0, 0, 2, 0, 0, 0])
    } else {
        let fields: [(usize, &[u8]); 4] =
            [(0, &[1, 0, 0, 0, 0, 0, 2, 0, 5]), (16, &[10]), (24, b"ACME"), (80, &[1, 4])];
        event_with(address, engine, 0xC0, &body(92, &fields))
    }
}

pub(crate) fn append_all(journal: &mut Journal, messages: &[Vec<u8>]) {
    for message in messages {
        journal.append(message).unwrap();
    }
}

pub(crate) fn contents(journal: &Journal) -> Vec<Vec<u8>> {
    journal.iter_from(0).map(<[u8]>::to_vec).collect()
}

/// The segments' paths, ascending.
pub(crate) fn segments(dir: &Path) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "seg"))
        .collect();
    found.sort();
    found
}

/// Changes a file behind the journal's back.
pub(crate) fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

/// Offset of each record of a segment, found from the lengths alone.
pub(crate) fn offsets(path: &Path) -> Vec<usize> {
    let bytes = fs::read(path).unwrap();
    let (mut found, mut at) = (Vec::new(), HEADER);
    while at + 8 <= bytes.len() {
        let length = usize::from(u16::from_le_bytes([bytes[at + 4], bytes[at + 5]]));
        if length == 0 {
            break;
        }
        found.push(at);
        at += length.next_multiple_of(8);
    }
    found
}
