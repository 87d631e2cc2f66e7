//! Attachments: their layout as docs/internals/wire.md gives it, and that readers which know none still read the body.

use exchange_messages::attachment::{CancelAfter, ShortSale};
use exchange_messages::{Command, ExchangeFrame};
use proptest::prelude::*;
use wire::command::Tick;
use wire::frame::{self, FRAME_HEADER_LEN, Origin};
use wire::{AttachmentBuffer, Attachments, Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, SourceSeq};

fn tick(attached: Attachments<'_>) -> Vec<u8> {
    let origin = Origin {
        source: NodeId(1),
        incarnation: Incarnation(1),
        source_seq: SourceSeq(1),
        received: Nanos(1),
    };
    let mut buffer = [0; MAX_FRAME_LEN];
    let length = frame::write(&mut buffer, origin, &Tick {});
    let mut bytes = buffer[..length].to_vec();
    frame::attach(&mut bytes, attached);
    bytes
}

#[test]
fn attachments_follow_the_body_by_kind_and_end_with_their_length() {
    let mut attached = AttachmentBuffer::of(&CancelAfter(0x0102));
    attached.add(&ShortSale(b'5'));
    let bytes = tick(attached.get());
    assert_eq!(
        (bytes[7], &bytes[FRAME_HEADER_LEN..]),
        (3, &[2, 1, 0, b'5', 0x81, 4, 0, 2, 1, 0, 0, 11, 0][..])
    );
    let frame = Frame::read(&bytes).unwrap();
    assert_eq!(
        (frame.command(), frame.attachments().value()),
        (Ok(Command::Tick(&Tick {})), Some(CancelAfter(0x0102)))
    );
    assert_eq!(frame.attachments().returned(), AttachmentBuffer::of(&ShortSale(b'5')).get());
    assert_eq!(frame.without_attachments(), tick(Attachments::NONE));
    assert_eq!(tick(Attachments::NONE)[7], 2, "a message without attachments is as in earlier releases");
}

proptest! {
    #[test]
    fn any_bytes_are_refused_or_read_completely(bytes in prop::collection::vec(0..4_u8, 0..24)) {
        if let Some((body, attached)) = Attachments::split(&bytes) {
            let values: usize = attached.iter().map(|(_, value)| 3 + value.len()).sum();
            prop_assert_eq!(body.len() + values + 2, bytes.len());
            prop_assert!(attached.iter().map(|(kind, _)| kind).is_sorted_by(|one, next| one < next));
        }
    }
}
