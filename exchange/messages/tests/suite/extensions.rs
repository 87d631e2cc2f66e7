//! Extensions behind a body: they survive a round trip, a reader that knows only the body is not affected,
//! and nothing else is allowed there.

use exchange_messages::command::{CancelOrder, NewOrder, ReplaceOrder, StatusRequest};
use exchange_messages::event::{
    CancelRejected, DoneReported, OrderStatus, OrderView, RejectReason, Rejected, ResponseTo, StatusRejected,
    StatusReported, TradeBusted, TradeCorrected, TradeSide,
};
use exchange_messages::extension::{
    ChangeIdCheck, CommandExtension, EndedOrder, EventExtension, ExecutionChange, Extended, GatewayRefusal,
    IdCheck, LastReport, OrderState, PossibleResend, Resent,
};
use exchange_messages::terms::{Side, Terms};
use exchange_messages::*;
use exchange_messages::{ExchangeEvent, ExchangeFrame};
use wire::event;
use wire::event::{EventBody, EventMetadata, PublishingEngine};
use wire::frame::{self, FRAME_HEADER_LEN, Origin};
use wire::*;

fn terms() -> Terms {
    Terms::limit(InstrumentId(3), Side::Buy, Price(10), Qty(20))
}

fn name(text: &[u8]) -> ClOrdId {
    ClOrdId::new(text).unwrap()
}

fn new_order() -> NewOrder {
    let (session, account) = (SessionId(5), AccountId(7));
    NewOrder { session, client_seq: 9, terms: terms(), cl_ord_id: name(b"a"), account }
}

fn cancel() -> CancelOrder {
    CancelOrder {
        session: SessionId(5),
        client_seq: 9,
        instrument: InstrumentId(3),
        side: Side::Buy,
        reserved: [0; 3],
        cl_ord_id: name(b"b"),
        orig_cl_ord_id: name(b"a"),
    }
}

fn replace() -> ReplaceOrder {
    let (cl_ord_id, orig_cl_ord_id) = (name(b"b"), name(b"a"));
    ReplaceOrder { session: SessionId(5), client_seq: 9, terms: terms(), cl_ord_id, orig_cl_ord_id }
}

fn refusal() -> GatewayRefusal {
    let text = RefusalText::new(&[b'x'; RefusalText::MAX]).unwrap();
    GatewayRefusal { reason: RejectReason::OffTick, reserved: [0; 3], text }
}

fn view() -> OrderView {
    OrderView {
        order: OrderId(4),
        terms: terms(),
        status: OrderStatus::New,
        reserved: [0; 3],
        cum: Qty(0),
        leaves: Qty(20),
        notional: Notional(0),
        cl_ord_id: name(b"a"),
        account: AccountId(7),
    }
}

fn state() -> OrderState {
    let (cum, leaves, notional) = (Qty(5), Qty(15), Notional(50));
    OrderState { cum, leaves, notional, status: OrderStatus::PartiallyFilled, reserved: [0; 7] }
}

fn trade() -> TradeSide {
    TradeSide {
        trade: TradeId(8),
        order: OrderId(4),
        instrument: InstrumentId(3),
        account: AccountId(7),
        cl_ord_id: name(b"a"),
        side: Side::Buy,
        reserved: [0; 3],
        price: Price(10),
        qty: Qty(5),
        fee: Money(1),
    }
}

fn framed<B: CommandBody>(body: &B) -> Vec<u8> {
    let (source, incarnation, source_seq) = (NodeId(1), Incarnation(1), SourceSeq(1));
    let mut to = [0; MAX_FRAME_LEN];
    let length = frame::write(&mut to, Origin { source, incarnation, source_seq, received: Nanos(5) }, body);
    to[..length].to_vec()
}

fn published<B: EventBody>(body: &B) -> Vec<u8> {
    let address = EventMetadata {
        outbound: Outbound(1),
        cause: Position::GENESIS,
        timestamp: Nanos(5),
        session: SessionId(1),
        report: ReportSeq(1),
    };
    let mut to = [0; MAX_FRAME_LEN];
    let length = event::write(&mut to, address, body);
    event::set_publisher(&mut to[..length], PublishingEngine::default());
    to[..length].to_vec()
}

/// Checks body and extension of a frame.
fn check(bytes: &[u8], body: Command<'_>, extension: CommandExtension<'_>) {
    let frame = Frame::read(bytes).unwrap();
    assert_eq!((frame.command(), frame.extension()), (Ok(body), Some(extension)));
}

/// Checks body and extension of an event.
fn check_event(bytes: &[u8], body: EventData<'_>, extension: EventExtension<'_>) {
    let event = Event::read(bytes).unwrap();
    assert_eq!((event.stored(), event.extension()), (Ok(body), Some(extension)));
}

#[test]
fn the_extension_of_a_command_is_read_beside_its_body() {
    let (order, cancel, replace, refusal) = (new_order(), cancel(), replace(), refusal());
    let resent = CommandExtension::PossibleResend;
    let extension = PossibleResend::Yes;
    check(&framed(&Extended { body: order, extension }), Command::NewOrder(&order), resent);
    check(&framed(&Extended { body: cancel, extension }), Command::CancelOrder(&cancel), resent);
    check(&framed(&Extended { body: replace, extension }), Command::ReplaceOrder(&replace), resent);
    let refused = CommandExtension::Refused(&refusal);
    let extension = refusal;
    check(&framed(&Extended { body: cancel, extension }), Command::CancelOrder(&cancel), refused);
    check(&framed(&Extended { body: replace, extension }), Command::ReplaceOrder(&replace), refused);
    assert_eq!(Frame::read(&framed(&order)).unwrap().extension(), None);
}

#[test]
fn checked_ids_are_read_with_and_without_a_possible_resend() {
    let own = IdCheck { checked: Seq(77), known: OrderId(5) };
    let alone = ChangeIdCheck { own, original: OrderId(0) };
    let both = ChangeIdCheck { own, original: OrderId(6) };
    let found = |ids, possible_resend| CommandExtension::Checked { ids, possible_resend };
    let resend = PossibleResend::Yes;
    let (order, cancel, replace) = (new_order(), cancel(), replace());
    check(&framed(&Extended { body: order, extension: own }), Command::NewOrder(&order), found(alone, false));
    let extension = Resent { check: own, possible_resend: resend };
    check(&framed(&Extended { body: order, extension }), Command::NewOrder(&order), found(alone, true));
    let extension = both;
    check(&framed(&Extended { body: cancel, extension }), Command::CancelOrder(&cancel), found(both, false));
    let extension = Resent { check: both, possible_resend: resend };
    let bytes = framed(&Extended { body: replace, extension });
    check(&bytes, Command::ReplaceOrder(&replace), found(both, true));
    let extension = Frame::read(&bytes).unwrap().extension().unwrap();
    assert_eq!((extension.ids(), extension.is_possible_resend()), (Some(both), true));

    let status = StatusRequest {
        session: SessionId(5),
        client_seq: 9,
        instrument: InstrumentId(3),
        side: Side::Buy,
        reserved: [0; 3],
        cl_ord_id: name(b"a"),
        request: name(b"r"),
    };
    let extension = own;
    let bytes = framed(&Extended { body: status, extension });
    check(&bytes, Command::StatusRequest(&status), found(alone, false));
}

#[test]
fn the_extension_of_an_event_is_read_beside_its_body() {
    let (order, state, trade, act) = (view(), state(), trade(), Default::default());
    let rejected =
        Rejected { order, original: OrderId(4), reason: RejectReason::DuplicateClOrdId, reserved: [0; 7] };
    let order_state = EventExtension::Order(&state);
    check_event(
        &published(&Extended { body: rejected, extension: state }),
        EventData::Rejected(&rejected),
        order_state,
    );
    let refused = CancelRejected {
        order: OrderId(4),
        instrument: InstrumentId(3),
        status: OrderStatus::New,
        response_to: ResponseTo::Cancel,
        reason: RejectReason::OffTick,
        reserved: 0,
        request: name(b"b"),
        orig_cl_ord_id: name(b"a"),
    };
    let text = refusal().text;
    let both = Extended { body: refused, extension: text };
    check_event(&published(&both), EventData::CancelRejected(&refused), EventExtension::Text(&text));
    let (asked, request) = (name(b"a"), ClOrdId::default());
    let status = StatusReported { order, asked, request };
    let both = Extended { body: status, extension: PossibleResend::Yes };
    check_event(&published(&both), EventData::StatusReported(&status), EventExtension::PossibleResend);
    let done = DoneReported {
        order: OrderId(4),
        instrument: InstrumentId(3),
        side: Side::Sell,
        status: OrderStatus::Filled,
        reserved: [0; 2],
        cum: Qty(20),
        notional: Notional(200),
        cl_ord_id: name(b"a"),
        asked,
        request,
    };
    let both = Extended { body: done, extension: PossibleResend::Yes };
    check_event(&published(&both), EventData::DoneReported(&done), EventExtension::PossibleResend);
    let (execution, told_by) = (Outbound(77), LastReport::Correction);
    let change = ExecutionChange { execution, told_by, reserved: [0; 7], order: state };
    let busted = TradeBusted { trade, act };
    let both = Extended { body: busted, extension: change };
    check_event(&published(&both), EventData::TradeBusted(&busted), EventExtension::Execution(&change));
    let corrected = TradeCorrected { trade, act };
    let both = Extended { body: corrected, extension: change };
    check_event(&published(&both), EventData::TradeCorrected(&corrected), EventExtension::Execution(&change));
    let (instrument, side, reason) = (InstrumentId(3), Side::Buy, RejectReason::TooLate);
    let refused = StatusRejected { instrument, side, reason, reserved: [0; 2], asked, request };
    let ended = EndedOrder { order: OrderId(4) };
    let both = Extended { body: refused, extension: ended };
    check_event(&published(&both), EventData::StatusRejected(&refused), EventExtension::Ended(&ended));
}

#[test]
fn any_other_bytes_behind_a_body_are_refused() {
    let order = framed(&new_order())[FRAME_HEADER_LEN..].to_vec();
    for behind in [&[0][..], &[2], &[1, 1], &[1; 15], &[2; 17], &[1; 18], &[1; 24], &[1; 92]] {
        let bytes = [&order[..], behind].concat();
        assert!(Command::read(CommandKind::NewOrder as u8, &bytes).is_err(), "{behind:?}");
    }
    let cancel = framed(&cancel())[FRAME_HEADER_LEN..].to_vec();
    for behind in [&[0; 92][..], &[200; 92], &[7; 91], &[7; 93], &[1; 16], &[1; 23], &[2; 25], &[1; 26]] {
        let bytes = [&cancel[..], behind].concat();
        assert!(Command::read(CommandKind::CancelOrder as u8, &bytes).is_err(), "{behind:?}");
    }
}
