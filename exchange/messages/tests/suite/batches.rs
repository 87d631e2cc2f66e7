//! The encoding of ledger batches.

use exchange_messages::batch::*;
use exchange_messages::{AccountName, AttachmentKind, ClOrdId};
use proptest::prelude::*;
use wire::{AttachmentBuffer, Attachments, Nanos};

fn open() -> Open {
    Open { name: AccountName::new(b"alice").unwrap(), id: ClOrdId::new(b"1").unwrap() }
}

fn written(links: &[bool], attachments: Attachments<'_>) -> Vec<u8> {
    let (body, mut bytes) = (open(), Vec::new());
    for &is_linked in links {
        Operation { is_linked, ..Operation::new(Action::Open(&body), attachments) }.write(&mut bytes);
    }
    bytes
}

#[test]
fn each_operation_says_whether_it_is_linked() {
    let bytes = written(&[false, true, true, false, true], Attachments::NONE);
    let links = Operations::read(&bytes).unwrap().iter().map(|operation| operation.is_linked);
    assert!(links.eq([false, true, true, false, true]));
}

#[test]
fn what_exceeds_a_limit_or_would_be_ignored_is_refused() {
    assert!(Operations::read(&written(&[false; MAX_OPERATIONS], Attachments::NONE)).is_ok());
    for count in [0, MAX_OPERATIONS + 1] {
        assert_eq!(Operations::read(&written(&vec![false; count], Attachments::NONE)), Err(BatchError::Size));
    }
    let mut long = AttachmentBuffer::default();
    long.add_bytes(AttachmentKind::Metadata, &[b'x'; MAX_METADATA_LEN + 1]);
    for attached in [long, AttachmentBuffer::of(&ValueDate { at: Nanos(1) })] {
        let error = Operations::read(&written(&[false], attached.get())).unwrap_err();
        assert!(error.to_string().starts_with("operation 1 has an attachment"), "{error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn damaged_bytes_are_refused_or_read_exactly(changes in prop::collection::vec((0..190_usize, any::<u8>()), 1..4), cut in 0..400_usize) {
        let mut attached = AttachmentBuffer::default();
        attached.add_bytes(AttachmentKind::Metadata, b"{\"a\":\"b\"}");
        let mut bytes = written(&[true, false, false], attached.get());
        changes.into_iter().for_each(|(at, byte)| bytes[at] = byte);
        bytes.truncate(cut);
        if let Ok(operations) = Operations::read(&bytes) {
            let mut again = Vec::new();
            let in_order = operations.in_order().map_or(0, |marks| marks.places);
            for (place, operation) in operations.iter().enumerate() {
                if in_order >> place & 1 == 1 { operation.write_in_order(&mut again) } else { operation.write(&mut again) }
            }
            prop_assert_eq!(again, bytes);
        }
    }
}
