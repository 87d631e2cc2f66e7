//! The messages between a service's clients and its gateways (`docs/reference/services.md`). Each is a
//! [`Head`] followed by a payload.

use wire::Nanos;
use zerocopy::{Immutable, IntoBytes, TryFromBytes};

/// The maximum size of a request. It also limits replies and publications in a cluster that release 0.3.0
/// created, until an operator runs `activate`.
pub const MAX_BODY_BYTES: usize = 8_000;
/// The maximum size of a reply or publication.
pub const MAX_REPLY_BYTES: usize = 1 << 20;
/// The maximum length of a caller's name, in bytes.
pub const MAX_CALLER_BYTES: usize = 64;
/// The maximum number of unanswered messages per connection.
pub const MAX_IN_FLIGHT: usize = 1_024;
/// A gateway closes a connection without a subscription after this long without a message.
pub const IDLE_TIMEOUT: Nanos = Nanos(60 * Nanos::SECOND.0);
/// A client sends this as the payload of its `Open` message to declare that it accepts replies longer than
/// [`MAX_BODY_BYTES`].
pub const READS_LONG_REPLIES: &[u8] = &[1];
/// The first bytes of every message head. The digit is the protocol version.
const MAGIC: [u8; 3] = *b"LS1";

/// The message type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, Immutable)]
#[repr(u8)]
pub enum Kind {
    /// A client asks for a session.
    Open = 1,
    /// A request to the service.
    Request = 2,
    /// A client closes a session.
    Close = 3,
    /// A client subscribes from publication `number`, or to new publications if `number` is 0. The optional
    /// payload is the [`history`](crate::Cursor::history) of the client's cursor. The gateway checks
    /// that hash against the log, and sends the updated hash in the `token` of its messages.
    Follow = 4,
    /// A client identifies itself in its first message. The payload is the caller's name, a zero byte and the
    /// password.
    Logon = 5,
    /// The session is open.
    Opened = 16,
    /// The service's reply to a request. A retry gets the original reply.
    Reply = 17,
    /// The request made the service panic, and had no effect.
    Failed = 18,
    /// With an empty payload: the request's session does not exist, so this transmission of the request was
    /// not executed. With a non-empty payload: the session exists and an earlier transmission was executed,
    /// but its reply was too long to keep for retries, or for this client to read. The payload is a text that
    /// explains this.
    Expired = 19,
    /// An acknowledgement without a reply: the session was closed, or has already executed a later request.
    Done = 20,
    /// The gateway did not forward this copy of the message. The client should retry.
    Busy = 21,
    /// The message cannot be served. The payload says why, and the connection is closed. If the log does not
    /// contain a follower's position, `number` echoes that position. Otherwise it is 0.
    Error = 22,
    /// A publication, whose sequence number is in `number`.
    Publication = 23,
    /// Confirms a subscription and serves as its heartbeat. `number` is the next publication to be sent. It
    /// jumps ahead over numbers that are not for this follower.
    Following = 24,
    /// The gateway has accepted a Logon.
    LoggedOn = 25,
    /// One of the parts into which a long reply is split, other than the last. Used only in the log, never
    /// sent to clients.
    ReplyPart = 32,
    /// One of the parts into which a long publication is split, other than the last. Each part consumes a
    /// publication number. Used only in the log, never sent to clients.
    PublicationPart = 33,
    /// Records that revision 1 of Lockstep's features has been activated. `number` is the number of the next
    /// publication. Used only in the log, never sent to clients.
    Activated = 34,
}

/// The fixed-size header of a message. A response echoes the request's `session`, `token` and `number`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, TryFromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub struct Head {
    magic: [u8; 3],
    /// The message type.
    pub kind: Kind,
    /// The payload length in bytes. It is used only over TCP.
    length: u32,
    /// The session; 0 for none.
    pub session: u64,
    /// A random value chosen by the client. Session ids can be reused after the log is restored from a
    /// backup, and the token tells such sessions apart.
    pub token: u64,
    /// A request's sequence number within its session, or a publication's sequence number. Both start at 1.
    pub number: u64,
}

impl Head {
    /// A head without a session.
    #[must_use]
    pub const fn new(kind: Kind, number: u64) -> Self {
        Self { magic: MAGIC, kind, length: 0, session: 0, token: 0, number }
    }

    /// Returns this head with the given session id and token.
    #[must_use]
    pub const fn in_session(self, session: u64, token: u64) -> Self {
        Self { session, token, ..self }
    }

    /// Returns the head for a response to this message.
    #[must_use]
    pub const fn answer(self, kind: Kind) -> Self {
        Self { kind, length: 0, ..self }
    }

    /// Appends this head and `payload` to `to`, in the format used over TCP.
    #[inline]
    pub fn write(self, payload: &[u8], to: &mut Vec<u8>) {
        to.extend_from_slice(
            Self { length: u32::try_from(payload.len()).unwrap_or(u32::MAX), ..self }.as_bytes(),
        );
        to.extend_from_slice(payload);
    }

    /// Whether a client's message of this kind goes into the log.
    #[must_use]
    pub fn is_command(self) -> bool {
        matches!(self.kind, Kind::Open | Kind::Request | Kind::Close)
    }
}

/// Appends a Logon to `to`. A client with a certificate passes an empty password.
pub fn write_logon(caller: &str, password: &[u8], to: &mut Vec<u8>) {
    Head::new(Kind::Logon, 0).write(&[caller.as_bytes(), &[0], password].concat(), to);
}

/// Why received bytes are not a valid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The bytes do not start with a valid head.
    #[error("the message is not in the protocol of a Lockstep service: check the address")]
    OtherProtocol,
    /// The payload exceeds the size limit. The value is its length in bytes.
    #[error("a message of {0} bytes is too large: the limit is {MAX_BODY_BYTES}")]
    TooLarge(usize),
    /// A client has sent a second Logon, or one to a gateway that authenticates nobody.
    #[error(
        "this connection takes no logon: connect without a name, or give the gateway fix.credentials or fix.tls.client_ca"
    )]
    UnexpectedLogon,
}

/// Divides the bytes of a connection into messages.
#[derive(Debug, Default)]
pub struct MessageReader {
    bytes: Vec<u8>,
    read: usize,
}

impl MessageReader {
    /// Appends received bytes to the buffer.
    pub fn extend(&mut self, bytes: &[u8]) {
        self.bytes.drain(..std::mem::take(&mut self.read));
        self.bytes.extend_from_slice(bytes);
    }

    /// The next message, if it is complete.
    #[inline]
    pub fn poll(&mut self) -> Result<Option<(Head, &[u8])>, Malformed> {
        self.poll_up_to(MAX_REPLY_BYTES)
    }

    /// Like [`MessageReader::poll`], but rejects a payload of more than `limit` bytes without waiting for it.
    #[inline]
    pub fn poll_up_to(&mut self, limit: usize) -> Result<Option<(Head, &[u8])>, Malformed> {
        let message = first_message(&self.bytes[self.read..], limit)?;
        self.read += message.map_or(0, |(_, payload)| size_of::<Head>() + payload.len());
        Ok(message)
    }

    /// Whether the next message's head and at least part of its payload have arrived, but the message has not
    /// been returned by `poll` yet.
    pub(crate) fn is_within_payload(&self) -> bool {
        self.bytes.len() - self.read > size_of::<Head>()
    }
}

/// The message at the start of `bytes`, if it is complete. Its payload may have at most `limit` bytes.
#[inline]
pub fn first_message(bytes: &[u8], limit: usize) -> Result<Option<(Head, &[u8])>, Malformed> {
    if bytes.iter().zip(MAGIC).any(|(byte, magic)| *byte != magic) {
        return Err(Malformed::OtherProtocol);
    }
    let Some((head, rest)) = bytes.split_at_checked(size_of::<Head>()) else { return Ok(None) };
    let head = Head::try_read_from_bytes(head).map_err(|_| Malformed::OtherProtocol)?;
    let length = head.length as usize;
    if length > limit || (length > MAX_BODY_BYTES && !matches!(head.kind, Kind::Reply | Kind::Publication)) {
        return Err(Malformed::TooLarge(length));
    }
    Ok(rest.get(..length).map(|payload| (head, payload)))
}
