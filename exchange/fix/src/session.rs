//! The FIX session protocol: logon, heartbeats, sequence numbers, gaps and resends. It has no I/O and no
//! clock: time and bytes are inputs, and the session answers with an [`Output`] for everything that its
//! driver has to do.
//!
//! One [`Session`] belongs to one pair of CompIDs and outlives its connections: its sequence numbers
//! continue. The canonical loop of a driver, for either role:
//!
//! 1. The connection is up: [`Session::connected`]. An initiator's Logon is now ready to be transmitted.
//! 2. Poll: call [`Session::poll_output`] until it returns `None`, and carry out each [`Output`] before the
//!    next call: write the bytes of `Transmit`, decide on `LogonRequested` (now or later), handle
//!    `Application`, close the connection on `Disconnect`. Outputs borrow from the session, so copy what you
//!    keep.
//! 3. Wait until bytes arrive, until [`Session::next_deadline`], or until the application has a message to
//!    send.
//! 4. Bytes: [`Session::handle_bytes`]. Deadline: [`Session::handle_timeout`]. Application:
//!    [`Session::send`].
//! 5. Return to step 2. Messages are handled and transmitted only while you poll.
//! 6. The connection is lost: [`Session::disconnected`], and return to step 1 with the next connection. After
//!    [`Output::Disconnect`] this call is not needed.
//!
//! **Sequence numbers.** A number counts as received when [`Session::poll_output`] returns its message. A
//! message that the application sends without a connection gets a number and is kept in the [`Outbox`]; the
//! peer requests it after the next Logon. Out-of-order messages wait in a bounded queue, so the application
//! gets each message once and in order. A driver that keeps the numbers elsewhere calls [`Session::resume`]
//! before it accepts a Logon.
//!
//! **Texts.** Every Reject, and every Logout that the session initiates, names the error, the tag and the
//! value in Text(58). Only a Logout right after a Reject, and one that answers a Logout, have no text.
//!
//! ```
//! use fix::{Config, MemoryOutbox, Output, Session, tags};
//! let now = wire::Nanos(1_800_000_000_000_000_000);
//! let mut exchange = Session::new(Config::acceptor("EXCHANGE", "CLIENT"), MemoryOutbox::new(1 << 20, 10_000));
//! let mut client = Session::new(Config::initiator("CLIENT", "EXCHANGE"), MemoryOutbox::new(1 << 20, 10_000));
//! exchange.connected(now);
//! client.connected(now);
//! client.send(now, "U1", |body| body.str(tags::CL_ORD_ID, "first"));
//! let mut received = Vec::new();
//! for _ in 0..3 {
//!     while let Some(output) = client.poll_output() {
//!         if let Output::Transmit(bytes) = output {
//!             exchange.handle_bytes(now, bytes);
//!         }
//!     }
//!     while let Some(output) = exchange.poll_output() {
//!         match output {
//!             Output::Transmit(bytes) => client.handle_bytes(now, bytes),
//!             Output::LogonRequested(_) => exchange.accept_logon(now)?,
//!             Output::Application(message) => received.push(message.str(tags::CL_ORD_ID)?.to_owned()),
//!             Output::Disconnect(why) => panic!("{why}"),
//!             _ => {}
//!         }
//!     }
//! }
//! assert_eq!(received, ["first"]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod config;
mod core;
mod heartbeat;
mod logon;
mod outbound;
mod output;
mod receive_buffer;
mod resend;

pub use config::{Config, Role};
pub use logon::NoLogonPending;
pub use output::{Counters, DisconnectReason, LogonRequest, Output};

use self::core::{Core, MessageOutcome, State};
use crate::error::{FieldError, RejectReason};
use crate::message::Message;
use crate::tags;
use crate::{Fields, Outbox, PlainOrder};
use receive_buffer::{ReceiveBuffer, Scratch};
use resend::Gap;
use std::fmt;
use wire::Nanos;

/// Once this much output is pending, it is transmitted before more input is handled, so that a peer cannot
/// make responses pile up.
const TRANSMIT_BATCH_BYTES: usize = 16 << 10;
/// The capacity to which an idle session's buffers shrink, enough for heartbeats.
const IDLE_BUFFER_BYTES: usize = 256;

/// One FIX session. See the [module documentation](self) for how to drive it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Session<O> {
    core: Core<O>,
    receive_buffer: ReceiveBuffer,
    /// Holds the bytes that the most recent `Output::Transmit` borrows.
    transmitted: Scratch<Vec<u8>>,
    /// Whether the last poll returned an application message, which the caller may still reject.
    has_application_message: bool,
}

impl<O: Outbox> Session<O> {
    /// A session without a connection, with both sequence numbers at 1.
    ///
    /// # Panics
    /// If our CompID is missing, an initiator has no CompID of its peer, or `max_message` is above
    /// `max_inbox`.
    pub fn new(config: Config, outbox: O) -> Session<O> {
        assert!(!config.sender.is_empty(), "our CompID is set");
        assert!(
            config.role == Role::Acceptor || !config.target.is_empty(),
            "an initiator knows its peer's CompID"
        );
        assert!(config.max_message <= config.max_inbox, "the inbox holds the largest message");
        let target = config.target.clone().into_bytes();
        Session {
            core: Core {
                config,
                state: State::Disconnected,
                now: Nanos(0),
                next_in: 1,
                next_out: 1,
                target,
                heartbeat_interval: Nanos(0),
                last_sent_at: Nanos(0),
                last_received_at: Nanos(0),
                test_request_sent_at: None,
                read_below: 0,
                confirm_below: 0,
                gap: Gap::default(),
                outbox,
                first_own_seq: 1,
                recall_range: None,
                awaits_recall: false,
                recall_due: false,
                recalled_numbers: 0..0,
                recalled_messages: O::default(),
                resending: None,
                resend_begin: 0,
                logon_seq: 0,
                unanswered_logon: None,
                resend_request_seqs: Default::default(),
                explains_rejections: false,
                foreign_begin_string: None,
                possible_resend: false,
                out: Vec::new(),
                unreported_logon: None,
                counters: Counters::default(),
            },
            receive_buffer: ReceiveBuffer::new(),
            transmitted: Scratch::default(),
            has_application_message: false,
        }
    }

    /// Sets both sequence numbers: the one expected next and the one to be sent next. Call it without a
    /// connection, or while a Logon waits for the decision. The outbox does not change.
    ///
    /// # Panics
    /// If the session is logged on, or a number is 0: sequence numbers begin at 1.
    pub fn resume(&mut self, next_in: u64, next_out: u64) {
        assert!(
            matches!(
                self.core.state,
                State::Disconnected | State::AwaitingLogon { .. } | State::LogonPending(_)
            ),
            "numbers are set before the Logon is answered, not in {:?}",
            self.core.state
        );
        assert!(next_in > 0 && next_out > 0, "sequence numbers begin at 1");
        self.core.next_in = next_in;
        self.core.next_out = next_out;
        self.core.gap.clear();
    }

    /// Resets both sequence numbers to 1 and empties the outbox. The peer must do the same. Call it without a
    /// connection.
    ///
    /// # Panics
    /// If there is a connection.
    pub fn reset(&mut self) {
        assert!(
            self.core.state == State::Disconnected,
            "reset without a connection; while up, log on with a reset"
        );
        self.core.reset_numbers();
    }

    /// Like [`Session::resume`], for a session that another process has served. That process's messages are
    /// not in the outbox, so if the peer requests them, [`Output::RecallRequested`] asks the driver to supply
    /// them.
    ///
    /// # Panics
    /// As [`Session::resume`].
    pub fn take_over(&mut self, next_in: u64, next_out: u64) {
        self.resume(next_in, next_out);
        self.core.outbox.clear();
        self.core.read_below = 0;
        self.core.confirm_below = 0;
        self.core.first_own_seq = next_out;
    }

    /// Sets whether subsequent messages carry PossResend(97)=Y, which warns the peer that their content may
    /// have been sent before under other sequence numbers.
    pub fn set_possible_resend(&mut self, possible: bool) {
        self.core.possible_resend = possible;
    }

    /// Answers [`Output::RecallRequested`] with the messages, kept under their sequence numbers. Numbers
    /// without a message are gap-filled. Nothing happens if the peer has disconnected meanwhile.
    pub fn answer_recall(&mut self, now: Nanos, messages: O) {
        if let Some(numbers) = self.core.numbers_to_recall() {
            self.answer_recall_in_part(now, messages, numbers);
        }
    }

    /// Answers [`Output::RecallRequested`] with the messages for `numbers` only, which should include the
    /// first requested number. The session asks for the rest once it has resent these, so a resend of any
    /// length needs only bounded memory.
    pub fn answer_recall_in_part(&mut self, now: Nanos, messages: O, numbers: std::ops::Range<u64>) {
        self.set_now(now);
        self.core.on_recalled(messages, numbers);
    }

    /// Whether the resend in progress cannot continue until [`Output::RecallRequested`] is answered.
    pub fn awaits_recall(&self) -> bool {
        self.core.awaits_recall
    }

    /// Whether a resend is being sent in chunks and has not finished. [`Session::go_on_resending`] sends the
    /// next chunk. Until the resend is complete, new application messages wait in the outbox.
    pub fn is_resending(&self) -> bool {
        self.core.resending.is_some()
    }

    /// The number of outbound sequence numbers from the position of the resend in progress to the newest
    /// message, or 0 if no resend is in progress.
    pub fn resend_backlog(&self) -> usize {
        let next = self.core.resending.map_or(self.core.next_out, |range| range.from);
        usize::try_from(self.core.next_out.saturating_sub(next)).unwrap_or(usize::MAX)
    }

    /// The length of the written messages that [`Self::poll_output`] has not returned yet.
    pub fn pending_output_len(&self) -> usize {
        self.core.out.len()
    }

    /// For an acceptor: sets whether a Logon with the wrong CompID, version or SendingTime gets a Logout that
    /// explains the problem. Enable this for authenticated peers. By default, the peer is disconnected
    /// silently.
    pub fn set_explains_refusals(&mut self, explains: bool) {
        self.core.explains_rejections = explains;
    }

    /// Sends the next chunk of the resend in progress (see [`Config::resends_in_pieces`]).
    pub fn go_on_resending(&mut self, now: Nanos) {
        self.set_now(now);
        self.core.resend_piece(resend::RESEND_PIECE_BYTES);
    }

    fn set_now(&mut self, now: Nanos) {
        self.core.now = self.core.now.max(now);
    }

    /// Starts a new connection. An initiator sends its Logon, with a reset if `reset_on_logon` is configured.
    pub fn connected(&mut self, now: Nanos) {
        let reset = self.core.config.reset_on_logon;
        self.connect(now, reset);
    }

    /// Starts a new connection like [`Session::connected`], but an initiator always resets both sequence
    /// numbers with its Logon (ResetSeqNumFlag(141)=Y).
    pub fn connected_with_reset(&mut self, now: Nanos) {
        self.connect(now, true);
    }

    fn connect(&mut self, now: Nanos, reset: bool) {
        self.set_now(now);
        self.reset_connection();
        self.core.on_connected(reset);
    }

    /// Handles the loss of the connection. The sequence numbers are kept. Queued out-of-order messages are
    /// dropped and will be requested again.
    pub fn disconnected(&mut self, now: Nanos) {
        self.set_now(now);
        self.reset_connection();
    }

    fn reset_connection(&mut self) {
        self.core.state = State::Disconnected;
        self.core.gap.clear();
        self.core.out.clear();
        self.core.unreported_logon = None;
        self.core.test_request_sent_at = None;
        self.core.recall_range = None;
        self.core.recall_due = false;
        self.core.stop_resending();
        self.receive_buffer.clear();
        self.has_application_message = false;
        self.shrink_buffers(0);
        if self.core.config.target.is_empty() {
            self.core.target.clear();
        }
    }

    /// Buffers received bytes, to be processed by the next poll.
    pub fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        self.set_now(now);
        if matches!(self.core.state, State::Disconnected | State::Closing(_)) {
            return;
        }
        if self.receive_buffer.unread() + bytes.len() > self.core.config.max_inbox {
            return self.core.close(DisconnectReason::InboxOverflow);
        }
        self.receive_buffer.push(bytes);
    }

    /// Handles expired timers, such as the heartbeat. Calling it early is harmless.
    pub fn handle_timeout(&mut self, now: Nanos) {
        self.set_now(now);
        if self.core.on_timeout() {
            self.shrink_buffers(IDLE_BUFFER_BYTES);
        }
        if self.core.test_request_sent_at.is_some() {
            // The peer appears silent, but a wrong BodyLength(9) may be making us skip its messages as part
            // of one oversized message. Stop skipping.
            self.receive_buffer.stop_skipping();
        }
    }

    /// Shrinks each buffer to `keep_bytes`, so that idle sessions use little memory.
    fn shrink_buffers(&mut self, keep_bytes: usize) {
        self.core.out.shrink_to(keep_bytes);
        self.transmitted.0.clear();
        self.transmitted.0.shrink_to(keep_bytes);
        self.receive_buffer.shrink_to(keep_bytes);
    }

    /// The latest time for the next call of [`Session::handle_timeout`]; `None`: no timeout is pending.
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.core.next_deadline()
    }

    /// Sends an application message: `body` writes the fields after the header. Returns its MsgSeqNum(34). If
    /// the session is not logged on, the message is stored in the outbox but not transmitted. The peer
    /// receives it after the next Logon, unless that Logon resets the sequence numbers.
    pub fn send(&mut self, now: Nanos, msg_type: &str, body: impl FnOnce(&mut Fields<'_>)) -> u64 {
        self.set_now(now);
        self.core.send_application(msg_type, body)
    }

    /// Acceptor: accepts the Logon of [`Output::LogonRequested`]. Its sequence number is checked now.
    pub fn accept_logon(&mut self, now: Nanos) -> Result<(), NoLogonPending> {
        self.set_now(now);
        self.core.on_accepted()
    }

    /// For an acceptor: rejects the pending Logon. If `text` is given, the peer receives it in a Logout.
    /// Otherwise the peer is disconnected without a message.
    pub fn refuse_logon(
        &mut self,
        now: Nanos,
        text: Option<fmt::Arguments<'_>>,
    ) -> Result<(), NoLogonPending> {
        self.set_now(now);
        self.core.on_rejected(text)
    }

    /// Like [`Session::refuse_logon`], for when another process may have served the peer and our sequence
    /// numbers may be stale.
    ///
    /// If the Logon's sequence number is unexpected, the Logout is sent with number 1. Any other number might
    /// be that of a message which the peer has missed, and the peer would then never request that message.
    pub fn refuse_roaming_logon(
        &mut self,
        now: Nanos,
        text: fmt::Arguments<'_>,
    ) -> Result<(), NoLogonPending> {
        let State::LogonPending(pending) = self.core.state else { return Err(NoLogonPending) };
        let number = self.core.next_out;
        if pending.seq != self.core.next_in {
            self.core.next_out = 1;
        }
        let rejected = self.refuse_logon(now, Some(text));
        // Consume a sequence number anyway, because some peers count a Logout regardless of its number.
        self.core.next_out = number + 1;
        rejected
    }

    /// Sends a Logout. [`Output::Disconnect`] follows once it is answered. Nothing happens unless the session
    /// is logged on. During a resend, the connection is closed without a Logout.
    pub fn logout(&mut self, now: Nanos, text: fmt::Arguments<'_>) {
        self.set_now(now);
        if self.core.state == State::Active {
            self.core.logout(DisconnectReason::LogoutComplete, Some(text));
        }
    }

    /// Sends a TestRequest(1), if the session is logged on and none is outstanding.
    pub fn send_test_request(&mut self, now: Nanos) {
        self.set_now(now);
        if self.core.state == State::Active && self.core.test_request_sent_at.is_none() {
            self.core.send_test_request();
        }
    }

    /// Asks the peer to confirm that it has read all messages so far, if the session is logged on. This sends
    /// a TestRequest(1), and the peer's answer raises [`Session::read_below`]. A missing answer is no error.
    pub fn request_receipt(&mut self, now: Nanos) {
        self.set_now(now);
        if self.core.state == State::Active {
            self.core.request_receipt();
        }
    }

    /// Marks all messages sent so far as needing a receipt, which is the peer's Heartbeat in response to the
    /// TestRequest of [`Session::request_receipt`]. If the peer sends a Logout while that receipt is missing,
    /// the session sends such a TestRequest, and delays its Logout reply by up to a second.
    #[inline]
    pub fn confirm_before_logout(&mut self) {
        self.core.confirm_below = self.core.next_out;
    }

    /// Whether the peer has sent a Logout whose reply is waiting for a receipt.
    pub fn is_peer_logging_out(&self) -> bool {
        matches!(self.core.state, State::LogoutReceived { .. })
    }

    /// The peer is known to have read our messages with a MsgSeqNum(34) below this one.
    pub fn read_below(&self) -> u64 {
        self.core.read_below
    }

    /// Rejects the application message that was just polled with a session-level Reject(3). Returns false if
    /// there is no such message.
    pub fn reject_current(&mut self, now: Nanos, error: &FieldError) -> bool {
        self.set_now(now);
        self.reject_current_with(|core, message| core.reject_field(message, error))
    }

    /// Like [`Session::reject_current`], but appends `why` to the error's text.
    pub fn reject_current_because(
        &mut self,
        now: Nanos,
        error: &FieldError,
        why: fmt::Arguments<'_>,
    ) -> bool {
        self.set_now(now);
        self.reject_current_with(|core, message| {
            core.reject(message, error.reason, error.tag, format_args!("{error}: {why}"));
        })
    }

    /// Rejects the application message that was just polled with a BusinessMessageReject(j). `reason` becomes
    /// BusinessRejectReason(380), and a non-empty `ref_id` becomes BusinessRejectRefID(379). Returns false if
    /// there is no such message.
    pub fn business_reject_current(
        &mut self,
        now: Nanos,
        reason: u64,
        ref_id: &str,
        text: fmt::Arguments<'_>,
    ) -> bool {
        self.set_now(now);
        self.reject_current_with(|core, message| {
            core.business_reject(message, reason, ref_id.as_bytes(), text);
        })
    }

    /// Rejects the application message that was just polled as an unsupported message type, using a
    /// BusinessMessageReject(j) with 380=3. Returns false if there is no such message.
    pub fn unsupported_current(&mut self, now: Nanos) -> bool {
        self.set_now(now);
        self.reject_current_with(|core, message| {
            let kind = crate::error::Excerpt::new(message.msg_type());
            core.business_reject(
                message,
                3,
                b"",
                format_args!("Unsupported Message Type: MsgType(35)={kind}"),
            );
        })
    }

    fn reject_current_with(&mut self, reject: impl FnOnce(&mut Core<O>, &Message<'_>)) -> bool {
        self.receive_buffer.parse_current();
        match self.receive_buffer.message() {
            Some(message) if self.has_application_message && self.core.state == State::Active => {
                reject(&mut self.core, &message);
                true
            }
            _ => false,
        }
    }

    /// The sequence number expected of the peer's next message.
    pub fn next_in(&self) -> u64 {
        self.core.next_in
    }

    /// The sequence number of our next message.
    pub fn next_out(&self) -> u64 {
        self.core.next_out
    }

    /// Whether the session is logged on, so that application messages are sent at once.
    pub fn is_logged_on(&self) -> bool {
        self.core.state == State::Active
    }

    /// How long a peer that is logged on may stay silent before it is disconnected. `None` without heartbeats.
    pub fn silence_timeout(&self) -> Option<Nanos> {
        // One timeout passes before the TestRequest, and one after it.
        let timeout = Nanos(self.core.heartbeat_timeout().0.saturating_mul(2));
        (self.is_logged_on() && timeout != Nanos(0)).then_some(timeout)
    }

    /// Whether the session has a connection, as far as it knows.
    pub fn is_connected(&self) -> bool {
        self.core.state != State::Disconnected
    }

    /// The number of bytes that the session has buffered: unread input, messages queued after a sequence gap,
    /// and output not yet transmitted. Messages kept for resends are in the [`Outbox`] and do not count.
    pub fn buffered_bytes(&self) -> usize {
        self.receive_buffer.unread() + self.core.gap.bytes() + self.core.out.len()
    }

    /// The counters since the session was created.
    pub fn counters(&self) -> Counters {
        self.core.counters
    }

    /// The messages kept for resends.
    pub fn outbox(&self) -> &O {
        &self.core.outbox
    }

    /// The messages kept for resends, for a driver that adds messages itself.
    pub fn outbox_mut(&mut self) -> &mut O {
        &mut self.core.outbox
    }

    /// The configuration.
    pub fn config(&self) -> &Config {
        &self.core.config
    }

    fn transmit(&mut self) -> Output<'_> {
        std::mem::swap(&mut self.core.out, &mut self.transmitted.0);
        self.core.out.clear();
        Output::Transmit(&self.transmitted.0)
    }

    /// Returns the bytes that wait to be sent, without processing any input. The current message stays current.
    pub fn poll_transmit(&mut self) -> Option<Output<'_>> {
        if self.core.out.is_empty() { None } else { Some(self.transmit()) }
    }

    /// Processes buffered input and returns the next thing for the caller to do, or `None` if there is
    /// nothing. Each call invalidates the previous output, which borrows from the session.
    pub fn poll_output(&mut self) -> Option<Output<'_>> {
        self.receive_buffer.release();
        self.has_application_message = false;
        loop {
            if self.core.out.len() >= TRANSMIT_BATCH_BYTES {
                return Some(self.transmit());
            }
            if let Some(reset) = self.core.unreported_logon.take() {
                let heartbeat_secs = self.core.heartbeat_interval.0 / 1_000_000_000;
                return Some(Output::LoggedOn { heartbeat_secs, reset });
            }
            if let Some(numbers) = self.core.take_recall() {
                return Some(Output::RecallRequested {
                    below: numbers.end,
                    count: numbers.end - numbers.start,
                });
            }
            match self.core.state {
                State::Closing(why) if self.core.out.is_empty() => {
                    self.reset_connection();
                    return Some(Output::Disconnect(why));
                }
                State::Disconnected | State::LogonPending(_) | State::Closing(_) => break,
                State::AwaitingLogon { .. }
                | State::LogonSent { .. }
                | State::Active
                | State::LogoutSent { .. }
                | State::LogoutReceived { .. } => {}
            }
            let outcome = if let Some(bytes) = self.core.take_queued() {
                self.receive_buffer.replay(bytes);
                match self.receive_buffer.message() {
                    Some(message) => self.core.handle_in_sequence(&message),
                    None => continue,
                }
            } else {
                // An oversized message is normally skipped to its end and then rejected. A connection's first
                // message is not worth skipping, because no valid Logon is that long.
                let skips = !matches!(self.core.state, State::AwaitingLogon { .. });
                match self.receive_buffer.next(self.core.config.max_message, skips) {
                    None => break,
                    Some(Err(_)) => {
                        if let Some(message) = self.receive_buffer.message() {
                            self.core.on_oversized_message(&message);
                            self.receive_buffer.release();
                            continue;
                        }
                        self.core.counters.garbled += 1;
                        // Before a Logon there is no session that could recover from garbled bytes.
                        if matches!(self.core.state, State::AwaitingLogon { .. }) {
                            self.core.close(DisconnectReason::GarbledLogon);
                        }
                        continue;
                    }
                    Some(Ok(())) => match self.receive_buffer.message() {
                        Some(message) => self.core.on_message(&message),
                        None => continue,
                    },
                }
            };
            if outcome == MessageOutcome::None {
                self.receive_buffer.release();
                continue;
            }
            return self.output_of(outcome);
        }
        if self.core.out.is_empty() { None } else { Some(self.transmit()) }
    }

    /// The fast path for an [`Output::Application`] message that is a [`PlainOrder`].
    ///
    /// If the next message qualifies and `read` returns `Some`, the message counts as received and becomes
    /// the current one. Otherwise nothing is consumed, and the caller must fall back to
    /// [`Session::poll_output`].
    #[inline]
    pub fn poll_plain_order<R>(&mut self, read: impl FnOnce(&PlainOrder<'_>) -> Option<R>) -> Option<R> {
        self.receive_buffer.release();
        self.has_application_message = false;
        let Self { core, receive_buffer, .. } = self;
        if core.out.len() >= TRANSMIT_BATCH_BYTES || !core.awaits_only_messages() {
            return None;
        }
        let bytes = receive_buffer.peek(core.config.max_message)?;
        let order = PlainOrder::read(bytes, core.config.begin_string(), core.config.dictionary())?;
        let result = core.is_next(&order).then(|| read(&order))??;
        core.count_plain_order();
        receive_buffer.take_unparsed(bytes.len());
        self.has_application_message = true;
        Some(result)
    }

    /// Converts the result of handling the current inbound message into the `Output` for the caller.
    fn output_of(&mut self, outcome: MessageOutcome) -> Option<Output<'_>> {
        self.has_application_message = outcome == MessageOutcome::Application;
        let message = self.receive_buffer.message()?;
        Some(match outcome {
            MessageOutcome::None => return None,
            MessageOutcome::LogonRequested => {
                let State::LogonPending(pending) = self.core.state else { return None };
                Output::LogonRequested(LogonRequest {
                    comp_id: message.get(tags::SENDER_COMP_ID).unwrap_or_default(),
                    seq: pending.seq,
                    heartbeat_secs: pending.heartbeat_secs,
                    reset: pending.reset_requested || self.core.config.reset_on_logon,
                    in_session: pending.in_session,
                    message,
                })
            }
            MessageOutcome::Application => Output::Application(message),
            MessageOutcome::PeerRejected => Output::PeerRejected(message),
            MessageOutcome::LoggedOut => Output::LoggedOut { text: message.get(tags::TEXT) },
        })
    }
}

/// Builds the error for a value that passes the dictionary but that the application rejects:
/// SessionRejectReason(373)=5.
pub fn out_of_range(message: &Message<'_>, tag: u32) -> FieldError {
    FieldError::wrong(RejectReason::ValueOutOfRange, tag, message.get(tag).unwrap_or_default())
}
