//! Shared by the tests: a log that sequences frames, a test venue, and events as owned values.

mod lines;
mod owned_event;
mod venue;

use app::Executor;
use exchange::{EventSink, Exchange, Limits, Replica};
use exchange_messages::command::{
    CancelOrder, DefineInstrument, NewOrder, ReplaceOrder, ResetSeqNums, SequenceNumberRequest, SessionLogon,
};
use exchange_messages::event::{OrderStatus, RejectReason, ResponseTo};
use exchange_messages::terms::{InstrumentTerms, Side, Terms};
use exchange_messages::{
    AccountId, ClOrdId, ExchangeEvent, ExchangeRules, InstrumentId, OrderId, Price, Qty, Symbol,
};
pub use lines::lines;
pub use owned_event::{OwnedEvent, OwnedExtension, SentEvent};
pub use venue::*;
use wire::attachment::Attachment;
use wire::command::RulesVersion;
use wire::event::PublishingEngine;
use wire::frame::{self, Origin};
use wire::{
    AttachmentBuffer, Attachments, CommandBody, Epoch, Event, Frame, Incarnation, MAX_FRAME_LEN, Nanos,
    NodeId, Position, Rules, SessionId, SourceSeq, event,
};

pub const GATEWAY: NodeId = NodeId(10);
pub const INCARNATION: Incarnation = Incarnation(3);
/// The sender of the calendar's steps: the sequencer.
pub const CALENDAR: (NodeId, Incarnation) = (NodeId(1), Incarnation(0));
pub const ALICE: SessionId = SessionId(1);
pub const BOB: SessionId = SessionId(2);
/// Tick 5, lot 10.
pub const ACME: InstrumentId = InstrumentId(1);

/// Small enough to be reached in a test, large enough for most.
pub const LIMITS: Limits = Limits {
    instruments: 8,
    sessions: 8,
    resting_orders: 1 << 12,
    names: 1 << 18,
    accounts: 16,
    holdings: 64,
    participants: 8,
    currencies: 4,
    trades: 32,
    levels: 1 << 8,
    events_reserved: 64,
};

/// The writing end of a log: it sequences frames like the sequencer.
#[derive(Clone)]
pub struct Log {
    pub last: Position,
    pub epoch: Epoch,
    pub now: Nanos,
}

impl Log {
    pub fn new() -> Self {
        Self { last: Position::GENESIS, epoch: Epoch(1), now: Nanos(1_000) }
    }

    pub fn stamp<B: CommandBody>(&mut self, source: NodeId, incarnation: Incarnation, body: &B) -> Vec<u8> {
        self.stamp_with((source, incarnation), body, Attachments::NONE)
    }

    pub fn stamp_with<B: CommandBody>(
        &mut self,
        (source, incarnation): (NodeId, Incarnation),
        body: &B,
        attached: Attachments<'_>,
    ) -> Vec<u8> {
        let mut bytes = [0; MAX_FRAME_LEN];
        let length = frame::write(&mut bytes, Self::origin(source, incarnation), body);
        let mut bytes = bytes[..length].to_vec();
        frame::attach(&mut bytes, attached);
        self.stamp_frame(bytes)
    }

    pub fn origin(source: NodeId, incarnation: Incarnation) -> Origin {
        Origin { source, incarnation, source_seq: SourceSeq(1), received: Nanos(1) }
    }

    /// Sequences the commands of these frames anew, as a gateway under rules 10 would send them: consecutive
    /// short requests of one sender share a frame.
    pub fn stamp_shared(&mut self, commands: impl IntoIterator<Item = Vec<u8>>) -> Vec<Vec<u8>> {
        let (mut builder, mut frames) = (wire::shared_frame::FrameBuilder::default(), Vec::new());
        for (bytes, number) in commands.into_iter().zip(1..) {
            let mut header = *frame::header_of(&bytes).expect("it is a frame");
            (header.source_seq, header.timestamp) = (SourceSeq(number), Nanos(1));
            let bytes = [zerocopy::IntoBytes::as_bytes(&header), &bytes[frame::FRAME_HEADER_LEN..]].concat();
            let command = Frame::of_bytes(&bytes).expect("it is a frame");
            if !builder.add(&command) {
                frames.extend(builder.finish().map(<[u8]>::to_vec));
                if !builder.add(&command) {
                    frames.push(bytes);
                }
            }
        }
        frames.extend(builder.finish().map(<[u8]>::to_vec));
        frames.into_iter().map(|bytes| self.stamp_frame(bytes)).collect()
    }

    pub fn stamp_frame(&mut self, mut bytes: Vec<u8>) -> Vec<u8> {
        self.now = Nanos(self.now.0 + 1);
        self.last = frame::stamp(&mut bytes, self.last, self.epoch, self.now);
        bytes
    }
}

/// Executes a frame on an exchange without a replica.
pub fn execute(exchange: &mut Exchange, frame: &Frame<'_>, sink: &mut EventSink) {
    sink.begin(frame.position(), frame.header().timestamp);
    exchange.apply(&Replica::<Exchange>::decode(*frame), sink).expect("written by a test");
}

/// Decodes the events of the last frame, as a gateway would. A compact event counts as its parts.
pub fn sent_events(replica: &Replica<Exchange>) -> Vec<SentEvent> {
    let mut sent = Vec::new();
    for bytes in replica.events() {
        let mut bytes = bytes.to_vec();
        event::set_publisher(&mut bytes, PublishingEngine::default());
        let event = Event::read(&bytes).expect("a spoken event is whole");
        assert_eq!(event.cause(), replica.position());
        let decoded = event.try_for_each_part(|event| {
            let header = event.header();
            OwnedEvent::of(event).map(|body| {
                sent.push(SentEvent {
                    outbound: header.outbound,
                    session: header.session,
                    report: header.report,
                    body,
                    copy: header.copied(),
                    agent: header.agent(),
                    more: OwnedExtension::of(event),
                });
            })
        });
        decoded.expect("the engine writes bodies that can be read");
    }
    sent
}

/// An exchange with its log. Most constructors define an instrument, and log on Alice and Bob.
#[derive(Clone)]
pub struct TestVenue {
    pub replica: Replica<Exchange>,
    pub log: Log,
    /// The same exchange without its short path, from the rules on that have one. So every test, the model's too, runs through both.
    general: Option<Box<Replica<Exchange>>>,
}

impl TestVenue {
    /// An exchange under the newest rules, with nothing defined.
    pub fn empty(limits: Limits) -> Self {
        Self::empty_under(exchange::RULES, limits)
    }

    pub fn empty_under(rules: Rules, limits: Limits) -> Self {
        let mut venue = Self::blank(limits);
        venue.send(&RulesVersion { rules, reserved: [0; 4] });
        venue
    }

    /// An exchange whose log is empty, for tests that write all of it. It follows rules 1 until they activate others.
    pub fn blank(limits: Limits) -> Self {
        let exchange = Exchange::new(limits).expect("the test's limits can be granted");
        let sink = EventSink::with_capacity(limits.events_reserved as usize);
        Self::of(Replica::new(exchange, sink))
    }

    pub fn of(replica: Replica<Exchange>) -> Self {
        Self { replica, log: Log::new(), general: None }
    }

    pub fn with_limits(limits: Limits) -> Self {
        Self::under(exchange::RULES, limits)
    }

    /// For tests of earlier rules.
    pub fn under(rules: Rules, limits: Limits) -> Self {
        let mut venue = Self::empty_under(rules, limits);
        venue.send(&define(ACME, b"ACME"));
        venue.send(&logon(ALICE));
        venue.send(&logon(BOB));
        venue
    }

    pub fn new() -> Self {
        Self::with_limits(LIMITS)
    }

    pub fn send<B: CommandBody>(&mut self, body: &B) -> Vec<SentEvent> {
        self.send_from(GATEWAY, INCARNATION, body)
    }

    pub fn send_from<B: CommandBody>(
        &mut self,
        gateway: NodeId,
        incarnation: Incarnation,
        body: &B,
    ) -> Vec<SentEvent> {
        let bytes = self.log.stamp(gateway, incarnation, body);
        self.apply(&bytes)
    }

    /// Sends a command with one attachment.
    pub fn send_with<B: CommandBody>(&mut self, body: &B, attachment: &impl Attachment) -> Vec<SentEvent> {
        let bytes = self.log.stamp_with((GATEWAY, INCARNATION), body, AttachmentBuffer::of(attachment).get());
        self.apply(&bytes)
    }

    /// Executes a sequenced frame.
    pub fn apply(&mut self, bytes: &[u8]) -> Vec<SentEvent> {
        self.apply_command(Frame::read(bytes).expect("just stamped"))
    }

    /// Executes one of the commands of a sequenced frame.
    pub fn apply_command(&mut self, frame: Frame<'_>) -> Vec<SentEvent> {
        // A test may have given the replica frames by itself.
        if self.general().is_none() && self.replica.machine().rules().forgets_old_ids() {
            self.general.insert(Box::new(self.replica.clone())).machine_mut().use_general_path_only();
        }
        self.replica.apply(&frame).expect("the next frame of the same log");
        let events = sent_events(&self.replica);
        if let Some(general) = &mut self.general {
            general.apply(&frame).expect("the next frame of the same log");
            if !general.events().eq(self.replica.events()) {
                assert_eq!(events, sent_events(general), "the short path and the general one");
                panic!("the two paths attach different things to {events:?}");
            }
        }
        events
    }

    fn general(&self) -> Option<&Replica<Exchange>> {
        self.general.as_deref().filter(|general| general.position() == self.replica.position())
    }

    /// Whether the short path and the general one have led to the same state.
    pub fn paths_agree(&self) -> bool {
        self.general().is_none_or(|general| general.machine().digest() == self.replica.machine().digest())
    }

    pub fn audit(&self) {
        self.replica.machine().audit().expect("the state agrees with itself");
    }
}

pub fn cl_ord_id(text: &str) -> ClOrdId {
    ClOrdId::new(text.as_bytes()).expect("the test's names are short and printable")
}

/// An instrument in continuous price-time trading without checks: tick 5, lot 10.
pub fn define(instrument: InstrumentId, symbol: &[u8]) -> DefineInstrument {
    let symbol = Symbol::new(symbol).expect("the test's symbols are short and printable");
    DefineInstrument { terms: InstrumentTerms::plain(instrument, symbol, 2, Price(5), Qty(10)) }
}

pub fn logon(session: SessionId) -> SessionLogon {
    SessionLogon {
        session,
        client_seq: 1,
        reset: ResetSeqNums::No,
        numbers: SequenceNumberRequest::Unasked,
        cancel: Default::default(),
    }
}

/// A day limit order.
pub fn order(session: SessionId, text: &str, side: Side, qty: u64, price: i64) -> NewOrder {
    NewOrder {
        session,
        client_seq: 2,
        terms: Terms::limit(ACME, side, Price(price), Qty(qty)),
        cl_ord_id: cl_ord_id(text),
        account: AccountId(7),
    }
}

/// The same order with other terms.
pub fn with_terms(order: NewOrder, change: impl FnOnce(&mut Terms)) -> NewOrder {
    let mut terms = order.terms;
    change(&mut terms);
    NewOrder { terms, ..order }
}

/// The same replace with other terms.
pub fn replace_with_terms(replace: ReplaceOrder, change: impl FnOnce(&mut Terms)) -> ReplaceOrder {
    let mut terms = replace.terms;
    change(&mut terms);
    ReplaceOrder { terms, ..replace }
}

pub fn cancel(session: SessionId, text: &str, orig: &str, side: Side) -> CancelOrder {
    CancelOrder {
        session,
        client_seq: 3,
        instrument: ACME,
        side,
        reserved: [0; 3],
        cl_ord_id: cl_ord_id(text),
        orig_cl_ord_id: cl_ord_id(orig),
    }
}

pub fn replace(session: SessionId, text: &str, orig: &str, side: Side, qty: u64, price: i64) -> ReplaceOrder {
    ReplaceOrder {
        session,
        client_seq: 4,
        terms: Terms::limit(ACME, side, Price(price), Qty(qty)),
        cl_ord_id: cl_ord_id(text),
        orig_cl_ord_id: cl_ord_id(orig),
    }
}

/// The reason of a rejection, and the earlier order with the same ClOrdID.
pub fn rejected(events: &[SentEvent]) -> (RejectReason, OrderId) {
    match events {
        [SentEvent { body: OwnedEvent::Rejected(body), .. }] => {
            assert_eq!({ body.order.order }, OrderId(0));
            assert_eq!(body.order.status, OrderStatus::Rejected);
            (body.reason, body.original)
        }
        other => panic!("one rejection was expected: {other:#?}"),
    }
}

pub fn reason(events: &[SentEvent]) -> RejectReason {
    rejected(events).0
}

/// Reason, order, status and kind of a rejected request.
pub fn cancel_rejected(events: &[SentEvent]) -> (RejectReason, OrderId, OrderStatus, ResponseTo) {
    match events {
        [SentEvent { body: OwnedEvent::CancelRejected(body), .. }] => {
            (body.reason, body.order, body.status, body.response_to)
        }
        other => panic!("one refused request was expected: {other:#?}"),
    }
}

/// The number of an accepted order.
pub fn accepted(events: &[SentEvent]) -> OrderId {
    match events.first() {
        Some(SentEvent { body: OwnedEvent::Accepted(body), .. }) => body.order.order,
        other => panic!("the order was to be accepted: {other:#?}"),
    }
}

/// Price, quantity and number of orders of every level, best first.
pub fn book(venue: &TestVenue, side: Side) -> Vec<(i64, u64, u32)> {
    let book = venue.replica.machine().book(ACME).expect("defined");
    assert_eq!(book.depth(side), book.levels(side).count());
    assert_eq!(book.best(side), book.levels(side).next());
    book.levels(side).map(|level| (level.price.0, level.qty.0, level.orders)).collect()
}
