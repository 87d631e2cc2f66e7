//! Compact events against their description in `docs/internals/wire.md`, and their parts against events that are written one by one.

use exchange_messages::ExchangeEvent;
use exchange_messages::batch::Step;
use exchange_messages::event::{MoneyTransferred, compact};
use exchange_messages::terms::TransferMode;
use exchange_messages::*;
use proptest::prelude::*;
use wire::event;
use wire::event::{EventMetadata, PublishingEngine};
use wire::*;

const METADATA: EventMetadata = EventMetadata {
    outbound: Outbound(9),
    cause: Position { epoch: Epoch(1), seq: Seq(5), chain: Chain(77) },
    timestamp: Nanos(3),
    session: SessionId(2),
    report: ReportSeq(4),
};
const TOKEN: u64 = 0x0102;

fn transfer(number: u8, amounts: [i128; 4], reference: u128) -> (MoneyTransferred, Step) {
    let [amount, debit_available, debit_withheld, credit_available] = amounts.map(Money);
    let body = MoneyTransferred {
        id: ClOrdId::new(format!("t{number}").as_bytes()).unwrap(),
        debit: AccountId(0x11),
        credit: AccountId(0x12),
        currency: CurrencyId(7),
        code: 8,
        mode: TransferMode::Immediate,
        reserved: [0; 3],
        amount,
        debit_available,
        debit_withheld,
        credit_available,
        expires: Nanos(0),
        reference: reference.to_le_bytes(),
    };
    let flags = Step::USES_ID | if number % 2 == 1 { Step::OWN_CREDIT } else { 0 };
    (body, Step { fingerprint: 0xF1, token: TOKEN, number, flags, back: 0 })
}

fn compact_event(transfers: &[(MoneyTransferred, Step)]) -> Vec<u8> {
    let mut bytes = vec![0xAA; MAX_MESSAGE_LEN];
    compact::begin(bytes.first_chunk_mut().unwrap(), METADATA, TOKEN);
    let length = transfers.iter().fold(0, |_, (body, step)| compact::append(&mut bytes, body, *step));
    bytes.truncate(length);
    event::mark_last_report(&mut bytes);
    event::set_publisher(&mut bytes, PublishingEngine::default());
    bytes
}

#[test]
fn its_bytes_are_those_of_the_manual() {
    let bytes = compact_event(&[transfer(1, [1, -1, 0, 2], 0)]);
    let mut expected = vec![2, 1, 0, 0, 0, 0, 0, 0, 0xAF, 74, 0];
    expected.extend([2, 1, 7, 0, 8, 0, 0x11, 0, 0, 0, 0x12, 0, 0, 0, 0xF1, 0, 0, 0, 0, 0, 0, 0]);
    expected.extend(b"t1".iter().chain(&[0; 18]));
    expected.extend([1_i64, -1, 0, 2].iter().flat_map(|amount| amount.to_le_bytes()));
    expected.extend([77, 0]);
    assert_eq!((&bytes[4..8], &bytes[72..]), (&[159, 0, 0xE0, 3][..], &expected[..]));
}

#[test]
fn a_reader_that_does_not_know_them_gets_an_error_and_so_does_any_reader_of_a_malformed_one() {
    let bytes = compact_event(&[transfer(1, [1; 4], 0)]);
    let unknown = FrameError::UnknownKind { kind: compact::KIND };
    assert_eq!(Event::read(&bytes).unwrap().stored(), Err(unknown));
    // An unknown flag, and flags that make the transfer longer than the event.
    for flag in [4, 0x40, 0x80] {
        let mut bytes = bytes.clone();
        bytes[83] |= flag;
        event::set_publisher(&mut bytes, PublishingEngine::default());
        assert_eq!(
            Event::read(&bytes).unwrap().try_for_each_part(|part| part.stored().map(|_| ())),
            Err(unknown)
        );
    }
}

fn amount() -> impl Strategy<Value = i128> {
    let edges = [i64::MIN, i64::MAX].map(i128::from);
    prop_oneof![20 => -9_i128..9, 1 => any::<i128>(), 2 => (0..2_usize, -1_i128..=1).prop_map(move |(at, by)| edges[at] + by)]
}

proptest! {
    #[test]
    fn its_parts_are_the_events_of_its_transfers(
        values in prop::collection::vec(([amount(), amount(), amount(), amount()], prop_oneof![Just(0), any::<u128>()]), 1..=65),
    ) {
        let transfers: Vec<_> = (1..).zip(values).map(|(number, (amounts, reference))| transfer(number, amounts, reference)).collect();
        let (bytes, mut rest) = (compact_event(&transfers), transfers.iter());
        Event::read(&bytes).unwrap().try_for_each_part(|part| {
            let ((body, step), mut alone) = (rest.next().unwrap(), [0; MAX_FRAME_LEN]);
            let length = event::write(&mut alone, METADATA, body);
            let length = AttachmentBuffer::of(step).get().append_to(&mut alone, length);
            prop_assert_eq!(event::content(part.bytes()), event::content(&alone[..length]));
            let (header, is_last) = (Event::read(part.bytes()).unwrap().header(), rest.len() == 0);
            prop_assert_eq!(usize::from(header.remaining_parts()), rest.len());
            prop_assert_eq!((header.is_last_report(), header.is_continued()), (is_last, !is_last));
            Ok(())
        })?;
        prop_assert_eq!(rest.len(), 0);
    }
}
