//! The body of the fuzz target. `shared/sbe/tests/suite/fuzz.rs` runs it on the stable compiler.

use sbe::{ClientMessage, Connection, Frame, FramingError, GatewayMessage, MAX_MESSAGE_LEN};
use wire::Nanos;

/// Reads the bytes as a stream, in one piece and in small ones. Both must give the same messages, and each must survive a round trip.
pub fn run(bytes: &[u8]) {
    let piece = 1 + usize::from(bytes.last().copied().unwrap_or(0) % 40);
    assert_eq!(read(bytes, bytes.len().max(1)), read(bytes, piece));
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
