//! The bytes of messages, and the schema in the manual.

use exchange_messages::{CurrencyId, Money};
use sbe::ledger::{LedgerBatch, Operation};
use sbe::session::{Heartbeat, Logon};
use sbe::{ClientMessage, Connection, FramingError, MAX_MESSAGE_LEN, Message};
use wire::Nanos;

fn encoded(message: &impl Message) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.encode(&mut bytes);
    bytes
}

fn decoded(bytes: &[u8]) -> Result<ClientMessage, String> {
    ClientMessage::decode(sbe::scan(bytes).unwrap().unwrap()).map_err(|error| error.to_string())
}

fn with_length(mut bytes: Vec<u8>) -> Vec<u8> {
    let len = u32::try_from(bytes.len()).unwrap();
    bytes[..4].copy_from_slice(&len.to_be_bytes());
    bytes
}

#[test]
fn the_manual_has_the_schema() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/binary-kit/lockstep.xml");
    if std::env::var_os("LOCKSTEP_WRITE").is_some() {
        std::fs::write(path, sbe::schema()).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap() == sbe::schema(),
        "run scripts/generate, and review the difference"
    );
}

#[test]
fn a_message_has_the_framing_header_of_the_standard() {
    // Length and encoding are big endian; blockLength, templateId, schemaId and version are little endian.
    assert_eq!(
        encoded(&Heartbeat { reply: true }),
        [0, 0, 0, 15, 0xEB, 0x50, 1, 0, 4, 0, 0x53, 0x4C, 0, 0, 1]
    );
}

#[test]
fn what_a_later_version_appends_is_skipped() {
    let logon = Logon { heartbeat_seconds: 30, comp_id: "CLIENT1".into(), ..Logon::default() };
    let mut bytes = encoded(&logon);
    let block_end = 14 + usize::from(bytes[6]);
    bytes.splice(block_end..block_end, [7; 3]);
    bytes[6] += 3;
    bytes.extend([2, 0, b'h', b'i']);
    assert_eq!(decoded(&with_length(bytes)), Ok(ClientMessage::Logon(logon)));
}

#[test]
fn an_error_names_the_entry_and_the_field() {
    let transfer = Operation::transfer("t", "alice", "bob", Money(1), CurrencyId(1));
    let mut bytes = encoded(&LedgerBatch { token: 1, operations: vec![transfer.clone(), transfer] });
    let cut = with_length(bytes[..bytes.len() - 6].to_vec());
    assert!(decoded(&cut).unwrap_err().starts_with("entry 2: toAccount is cut off"));
    bytes[14 + 8 + 4] = 99;
    assert!(decoded(&bytes).unwrap_err().starts_with("entry 1: kind is 99"));
}

#[test]
fn a_message_above_the_limit_is_skipped_without_being_kept() {
    let mut long = encoded(&Heartbeat { reply: true });
    long.resize(4 * MAX_MESSAGE_LEN, 0);
    let stream = [with_length(long), encoded(&Heartbeat { reply: false })].concat();
    let (mut connection, mut found) = (Connection::new(Nanos(0)), Vec::new());
    for piece in stream.chunks(1_000) {
        connection.handle_bytes(Nanos(0), piece);
        while let Some(next) = connection.next_frame().transpose() {
            found.push(next.map(|frame| frame.body.to_vec()));
        }
        assert_eq!(connection.unread(), 0);
    }
    assert!(matches!(&found[..], [Err(FramingError::TooLong(_)), Ok(body)] if body == &[0]), "{found:?}");
    assert_eq!(connection.received(), 2);
}
