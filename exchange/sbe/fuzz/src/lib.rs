//! The body of the fuzz target. `exchange/sbe/tests/suite/fuzz.rs` runs it on the stable compiler.

use sbe::session::Heartbeat;
use sbe::{ClientMessage, Connection, Frame, FramingError, GatewayMessage, MAX_MESSAGE_LEN, Message};
use wire::Nanos;

/// Bytes of the framing header and the message header.
const HEADERS_LEN: usize = 14;

/// Reads the bytes as a stream, in one piece and in small ones. Both must give the same messages, and each must survive a round trip.
pub fn run(bytes: &[u8]) {
    let piece = 1 + usize::from(bytes.last().copied().unwrap_or(0) % 40);
    for bytes in [bytes, &framed(bytes)] {
        assert_eq!(read(bytes, bytes.len().max(1)), read(bytes, piece));
    }
}

/// A message with valid headers, which a fuzzer does not find by itself. The first two bytes are its block length and its template.
fn framed(bytes: &[u8]) -> Vec<u8> {
    let [block_len, template, body @ ..] = bytes else { return Vec::new() };
    let mut message = Vec::new();
    Heartbeat { reply: false }.encode(&mut message);
    message.splice(HEADERS_LEN.., body.iter().copied());
    let len = u32::try_from(message.len()).unwrap_or(u32::MAX);
    message[..4].copy_from_slice(&len.to_be_bytes());
    (message[6], message[8]) = (*block_len, *template);
    message
}

fn read(bytes: &[u8], piece: usize) -> Vec<Result<Vec<u8>, FramingError>> {
    let (mut connection, mut found) = (Connection::new(Nanos(0)), Vec::new());
    for piece in bytes.chunks(piece) {
        connection.handle_bytes(Nanos(0), piece);
        while let Some(next) = connection.next_frame().transpose() {
            found.push(next.map(encode_again));
            if next.is_err_and(|error| !matches!(error, FramingError::TooLong(_))) {
                return found;
            }
        }
        assert!(connection.unread() < MAX_MESSAGE_LEN, "no more than a message waits");
    }
    found
}

fn encode_again(frame: Frame<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let whole = |bytes| sbe::scan(bytes).ok().flatten().expect("what was read can be written");
    match (ClientMessage::decode(frame), GatewayMessage::decode(frame)) {
        (Ok(message), _) => {
            message.encode(&mut bytes);
            assert_eq!(ClientMessage::decode(whole(&bytes)), Ok(message));
        }
        (_, Ok(message)) => {
            message.encode(&mut bytes);
            assert_eq!(GatewayMessage::decode(whole(&bytes)), Ok(message));
        }
        (Err(one), Err(other)) => return format!("{one}, {other}").into_bytes(),
    }
    assert!(bytes.len() <= frame.header.len, "nothing is made up");
    bytes
}
