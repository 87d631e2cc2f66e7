//! The outputs of a session: everything that its driver has to do or to know.

use crate::Message;

/// The next thing for the driver to do. It borrows from the session until the next call.
#[derive(Debug)]
pub enum Output<'a> {
    /// Send these bytes, completely and in this order. They may hold several messages.
    Transmit(&'a [u8]),
    /// Acceptor: a well-formed Logon has arrived. Answer, now or later, with [`crate::Session::accept_logon`]
    /// or [`crate::Session::refuse_logon`]; until then no further message is read.
    LogonRequested(LogonRequest<'a>),
    /// The session is logged on.
    LoggedOn {
        /// HeartBtInt(108) agreed upon.
        heartbeat_secs: u64,
        /// Whether this Logon has reset both sequence numbers.
        reset: bool,
    },
    /// An application message, in sequence and valid by the dictionary. Reject it with
    /// [`crate::Session::reject_current`] or [`crate::Session::business_reject_current`] before polling
    /// again.
    Application(Message<'a>),
    /// The peer has requested messages that are not in the outbox, because another process sent them
    /// ([`crate::Session::take_over`]) or they were evicted ([`crate::Outbox::evicted_below`]). The driver
    /// should rebuild up to `count` messages, ending at sequence number `below - 1`, and supply them now or
    /// later through [`crate::Session::answer_recall`] or [`crate::Session::answer_recall_in_part`].
    RecallRequested {
        /// The sequence number from which the outbox is complete.
        below: u64,
        /// How many sequence numbers before `below` are requested.
        count: u64,
    },
    /// The peer sent a session Reject(3). Log it.
    PeerRejected(Message<'a>),
    /// The peer sent a Logout, of its own accord or in answer to ours.
    LoggedOut {
        /// Text(58) of the Logout.
        text: Option<&'a [u8]>,
    },
    /// Close the connection. All pending bytes have already been returned for transmission. Do not call
    /// [`crate::Session::disconnected`] afterwards.
    Disconnect(DisconnectReason),
}

/// A Logon that waits for the driver's decision.
#[derive(Clone, Copy, Debug)]
pub struct LogonRequest<'a> {
    /// SenderCompID(49): the client that logs on.
    pub comp_id: &'a [u8],
    /// MsgSeqNum(34). It is compared with the expected number when the Logon is accepted, so the caller can
    /// first set both sequence numbers with [`crate::Session::resume`].
    pub seq: u64,
    /// HeartBtInt(108).
    pub heartbeat_secs: u64,
    /// Whether accepting it resets both sequence numbers (ResetSeqNumFlag(141), or the configuration).
    pub reset: bool,
    /// Whether this is an in-session Logon, sent to reset the sequence numbers.
    pub in_session: bool,
    /// The whole Logon, for Username(553) and Password(554).
    pub message: Message<'a>,
}

/// Why a connection has to be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum DisconnectReason {
    /// The peer logged out, and got our answer.
    #[error("the peer logged out")]
    PeerLogout,
    /// The peer answered our Logout.
    #[error("logged out")]
    LogoutComplete,
    /// The peer did not answer our Logout in time.
    #[error("the peer did not answer our Logout in time")]
    LogoutTimeout,
    /// No Logon arrived in time, or no answer to ours.
    #[error("no Logon from the peer in time")]
    LogonTimeout,
    /// The peer was silent, and did not answer a TestRequest.
    #[error("the peer is silent and does not answer a TestRequest")]
    HeartbeatTimeout,
    /// The first message is not a Logon.
    #[error("the first message is not a Logon")]
    NotLogon,
    /// The first bytes are not a message.
    #[error("the first bytes are not a FIX message")]
    GarbledLogon,
    /// The Logon lacks a field or has a wrong one.
    #[error("the Logon has a missing or wrong field")]
    BadLogon,
    /// BeginString(8) is not the one of this session.
    #[error("BeginString(8) is not the one of this session")]
    BeginString,
    /// SenderCompID(49) or TargetCompID(56) is not the one of this session.
    #[error("SenderCompID(49) or TargetCompID(56) is not the one of this session")]
    CompId,
    /// SendingTime(52) is too far from our clock, or before OrigSendingTime(122).
    #[error("SendingTime(52) is too far from our clock; compare the clocks of both sides")]
    SendingTime,
    /// MsgSeqNum(34) is lower than expected and the message is not marked as a possible duplicate.
    #[error("MsgSeqNum(34) is lower than expected; both sides must agree on the numbers or reset them")]
    SeqTooLow,
    /// A message without a readable MsgSeqNum(34).
    #[error("a message has no readable MsgSeqNum(34)")]
    NoSeqNum,
    /// The driver refused the Logon.
    #[error("the Logon was refused")]
    Refused,
    /// The peer refused our Logon.
    #[error("the peer refused our Logon")]
    PeerRefused,
    /// More bytes wait unread than the configuration allows.
    #[error("the peer has overflowed the receive buffer")]
    InboxOverflow,
}

/// The counters of a session since it was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Counters {
    /// Well-formed messages received.
    pub received: u64,
    /// Messages sent, including resends.
    pub sent: u64,
    /// The number of times that a stretch of input was discarded as garbled.
    pub garbled: u64,
    /// Messages ignored as duplicates (PossDupFlag(43)=Y).
    pub duplicates: u64,
    /// Out-of-order messages dropped because the gap queue was full.
    pub queue_overflows: u64,
    /// ResendRequests sent.
    pub gaps_asked: u64,
    /// Application messages resent.
    pub resent: u64,
    /// Requested numbers that were gap-filled.
    pub gap_filled: u64,
    /// Session rejects sent.
    pub rejects: u64,
}
