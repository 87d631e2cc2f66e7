//! A log that a test writes, frame by frame.

use cluster::AdminCommand;
use journal::{Journal, Options, Stream};
use std::path::{Path, PathBuf};
use wire::frame::{self, Origin};
use wire::{CommandBody, Epoch, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, Position, SourceSeq};

pub(crate) struct Log {
    pub(crate) journal: Journal,
    pub(crate) last: Position,
    pub(crate) places: Vec<Position>,
}

impl Log {
    /// An empty log in the directory `log` below this one.
    pub(crate) fn create(directory: &Path) -> (Self, PathBuf) {
        let log = directory.join("log");
        let options = Options {
            cluster: 7,
            stream: Stream::Frames,
            segment_len: 64 << 10,
            create: true,
            power_cut: false,
        };
        let (journal, _) = Journal::open(&log, &options, &mut |_| {}).unwrap();
        (Self { journal, last: Position::GENESIS, places: Vec::new() }, log)
    }

    /// Appends a frame, whose stamp is its number in nanoseconds.
    pub(crate) fn push<B: CommandBody>(&mut self, body: &B) {
        self.push_command(&AdminCommand::of(body));
    }

    /// The same for an encoded command of any kind, with its attachments.
    pub(crate) fn push_command(&mut self, command: &AdminCommand) {
        self.push_at(Nanos(self.last.seq.0 + 1), command);
    }

    /// Appends an encoded command with this timestamp.
    pub(crate) fn push_at(&mut self, stamp: Nanos, command: &AdminCommand) {
        let mut to = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(1),
            incarnation: Incarnation(1),
            source_seq: SourceSeq(0),
            received: Nanos(0),
        };
        let (body, attachments) = command.parts(&exchange_schema::ExchangeSchema);
        let length = frame::write_body(&mut to, origin, command.kind, body);
        let mut bytes = to[..length].to_vec();
        frame::attach(&mut bytes, attachments);
        self.last = frame::stamp(&mut bytes, self.last, Epoch(1), stamp);
        self.places.push(self.last);
        self.journal.append(&bytes).unwrap();
    }
}
