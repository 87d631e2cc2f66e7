//! The text of ledger batches and their events.

use exchange_messages::batch::*;
use exchange_messages::event::AccountStatusChanged;
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::*;
use exchange_schema::{format_event, format_frame};
use wire::event;
use wire::event::{EventMetadata, PublishingEngine};
use wire::operators::OperatorAction;
use wire::*;
use zerocopy::IntoBytes;

fn id(text: &str) -> ClOrdId {
    ClOrdId::new(text.as_bytes()).unwrap()
}

fn name(text: &str) -> AccountName {
    AccountName::new(text.as_bytes()).unwrap()
}

fn batch_line(operations: &[u8]) -> String {
    let origin = frame::Origin {
        source: NodeId(4),
        incarnation: Incarnation(2),
        source_seq: SourceSeq(1),
        received: Nanos(0),
    };
    let (mut to, body) = (
        [0; MAX_FRAME_LEN],
        exchange_messages::command::LedgerBatch { session: SessionId(5), client_seq: 9, token: 77 },
    );
    let length = frame::write_body(&mut to, origin, CommandKind::LedgerBatch as u8, body.as_bytes());
    let (mut bytes, mut attached) = (to[..length].to_vec(), AttachmentBuffer::default());
    attached.add_bytes(AttachmentKind::Operations, operations);
    frame::attach(&mut bytes, attached.get());
    frame::stamp(&mut bytes, Position::GENESIS, Epoch(1), Nanos(0));
    format_frame(&bytes)
}

#[test]
fn a_batch_is_one_line_whose_strings_cannot_end_their_quotes() {
    let open = Open { name: name(r#"o'b" to "x\"#), id: id("open") };
    let legs =
        Legs { id: id("split"), currency: CurrencyId(1), code: 7, reference: 0xabc_u128.to_be_bytes() };
    let mut details = AttachmentBuffer::of(&Reverses { original: id("first") });
    details.add_bytes(AttachmentKind::Metadata, b"{\"a\":\n1}");
    details.add_bytes(
        AttachmentKind::Legs,
        [("a", -5), ("b", 5)].map(|(to, amount)| Leg { account: name(to), amount: Money(amount) }).as_bytes(),
    );
    let mut bytes = Vec::new();
    Operation { is_linked: true, ..Operation::new(Action::Open(&open), Attachments::NONE) }.write(&mut bytes);
    Operation::new(Action::Legs(&legs), details.get()).write(&mut bytes);
    let line = batch_line(&bytes);
    assert_eq!(
        line.split_once("Z ").unwrap().1,
        concat!(
            "gateway 4 life 2 number 1: ledger batch: session 5 message 9, token 77; operations",
            r#" [1: "open" open account "o'b\" to \"x\\", unused up to command 0; linked to the next]"#,
            r#" [2: "split" transfer legs of currency 1, code 7, reference 00000000000000000000000000000abc, "a" -5, "b" +5,"#,
            r#" unused up to command 0; reverses "first"; metadata "{\"a\":\n1}"]"#
        )
    );
    assert!(batch_line(&bytes[..bytes.len() - 1]).ends_with("unreadable operations: operation 2 is cut off"));
    for at in 0..bytes.len() {
        for byte in [0, b'\n', 0xff] {
            let mut damaged = bytes.clone();
            damaged[at] = byte;
            assert!(!batch_line(&damaged).contains(char::is_control), "byte {at}");
        }
    }
}

#[test]
fn a_participants_change_of_an_account_names_no_operator() {
    let (status, act) = (AccountStatus::Open, OperatorAction::default());
    let changed = AccountStatusChanged {
        account: AccountId(7),
        status,
        overdraft: Overdraft::Refused,
        reserved: [0; 2],
        act,
    };
    let bounds = SetBounds {
        id: id("limit"),
        account: name("alice"),
        currency: CurrencyId(1),
        lowest: Money(-500),
        highest: NO_HIGHEST,
    };
    let mut attached =
        AttachmentBuffer::of(&Step { fingerprint: 0xf, token: 77, number: 2, flags: Step::USES_ID, back: 0 });
    attached.add_bytes(AttachmentKind::Change, &[&[ActionKind::SetBounds as u8], bounds.as_bytes()].concat());
    let metadata = EventMetadata {
        outbound: Outbound(1),
        cause: Position::GENESIS,
        timestamp: Nanos(0),
        session: SessionId(5),
        report: ReportSeq(1),
    };
    let mut to = [0; MAX_FRAME_LEN];
    let length = event::write(&mut to, metadata, &changed);
    let mut bytes = [&to[..length], &vec![0; attached.get().added_len()]].concat();
    attached.get().append_to(&mut bytes, length);
    event::set_publisher(&mut bytes, PublishingEngine::default());
    assert_eq!(
        format_event(&bytes).split_once(": ").unwrap().1,
        "account changed: account 7 open; by its participant: \"limit\" set bounds of \"alice\" in currency 1: lowest -500, highest none; \
         operation 2, token 77, fingerprint 000000000000000f, uses its id"
    );
}
