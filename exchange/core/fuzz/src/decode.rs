//! Arbitrary bytes: reading them never panics, and a decoded message is encoded to the same bytes.

use exchange_messages::{ExchangeEvent, ExchangeFrame};
use test_exchange::pair::OwnedCommand;
use test_exchange::support::OwnedEvent;
use wire::event::{self, EventMetadata, PublishingEngine};
use wire::frame::{self, FRAME_HEADER_LEN, Origin};
use wire::{Ack, Epoch, Event, Frame, MAX_FRAME_LEN, Nanos, Position, prelude};

/// Reads the bytes as they are, then as a frame and as an event with valid length, version and checksum.
pub fn run(bytes: &[u8]) {
    read(bytes);
    unpack(bytes);
    let mut sealed = bytes[..bytes.len().min(MAX_FRAME_LEN)].to_vec();
    let length = u16::try_from(sealed.len()).expect("256 at most");
    if sealed.len() >= FRAME_HEADER_LEN {
        sealed[4..6].copy_from_slice(&length.to_le_bytes());
        sealed[7] = prelude::VERSION;
        frame::stamp(&mut sealed, Position::GENESIS, Epoch(1), Nanos(7));
        read(&sealed);
    }
    if sealed.len() >= FRAME_HEADER_LEN {
        let mut attached = sealed.clone();
        attached[7] = prelude::ATTACHED_VERSION;
        frame::stamp(&mut attached, Position::GENESIS, Epoch(1), Nanos(7));
        read(&attached);
    }
    if sealed.len() >= event::EVENT_HEADER_LEN {
        // Reserved bytes are ignored, and written as zero.
        sealed[26..32].fill(0);
        sealed[68..72].fill(0);
        event::set_publisher(&mut sealed, PublishingEngine::default());
        read(&sealed);
    }
}

/// Whatever can be unpacked survives being packed again.
fn unpack(bytes: &[u8]) {
    let (mut message, mut packed, _) = (Vec::new(), Vec::new(), packing::head(bytes));
    if packing::unpack(bytes, &mut message).is_ok()
        && prelude::peek(&message).is_ok_and(|it| usize::from(it.length) == message.len())
    {
        packing::pack(&message, &mut packed);
        assert_eq!(packing::message_of(&packed, &mut Vec::new()), Ok(&message[..]));
    }
}

fn read(bytes: &[u8]) {
    if let Ok(ack) = Ack::read(bytes) {
        assert_eq!(Ack::read(&ack.to_bytes()), Ok(ack));
    }
    if let Ok(frame) = Frame::read(bytes) {
        let _ = (frame.position(), frame.follows(Position::GENESIS), prelude::is_damaged(bytes));
        if let Ok(command) = frame.command() {
            if bytes[7] == prelude::ATTACHED_VERSION {
                return read(&frame.without_attachments());
            }
            frame_writes_back(bytes, &frame, &OwnedCommand::from(command));
        }
    }
    if let Some(event) = Event::read(bytes).ok().filter(|event| event.compact_transfers().is_some()) {
        let read = event.try_for_each_part(|part| Event::read(part.bytes())?.stored().map(|_| ()));
        return read.expect("the parts of a compact event are valid events");
    }
    if let Ok(event) = Event::read(bytes)
        && let Ok(data) = event.stored()
    {
        event_writes_back(bytes, &event, &OwnedEvent::from(data));
    }
}

fn frame_writes_back(bytes: &[u8], frame: &Frame<'_>, command: &OwnedCommand) {
    let header = frame.header();
    let origin = Origin {
        source: header.source,
        incarnation: header.incarnation,
        source_seq: header.source_seq,
        received: header.timestamp,
    };
    let mut written = [0; MAX_FRAME_LEN];
    let encoded = command.encoded();
    let length = wire::frame::write_body(&mut written, origin, encoded.kind(), encoded.body());
    if frame.extension().is_some() {
        // The owned command is the body alone.
        return assert_eq!(written[FRAME_HEADER_LEN..length], bytes[FRAME_HEADER_LEN..length]);
    }
    assert_eq!(written[FRAME_HEADER_LEN..length], bytes[FRAME_HEADER_LEN..]);
    assert_eq!(written[4..8], bytes[4..8], "length, kind, version");
    if frame.follows(Position::GENESIS) {
        let (epoch, timestamp) = (header.epoch, header.timestamp);
        frame::stamp(&mut written[..length], Position::GENESIS, epoch, timestamp);
        let again = Frame::read(&written[..length]).expect("just written");
        assert!(again.follows(Position::GENESIS));
    }
}

fn event_writes_back(bytes: &[u8], event: &Event<'_>, event_body: &OwnedEvent) {
    let header = event.header();
    let metadata = EventMetadata {
        outbound: header.outbound,
        cause: event.cause(),
        timestamp: header.timestamp,
        session: header.session,
        report: header.report,
    };
    let publisher = PublishingEngine { epoch: header.spoken_in, term: header.term, node: header.speaker };
    let mut written = [0; MAX_FRAME_LEN];
    let length = event_body.write(&mut written, metadata);
    event::set_publisher(&mut written[..length], publisher);
    if header.reserved == [0; 6] && header.copy == event::CopyOf::default() {
        assert_eq!(written[..length], *bytes);
    } else {
        assert_eq!(event::content(&written[..length]).1[40..], event::content(bytes).1[40..]);
    }
}
