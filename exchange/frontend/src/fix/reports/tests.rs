//! Checks that every report, in each FIX version, passes validation against a stock data dictionary.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use super::*;
use crate::fix::requests::{RejectedMassCancel, RejectedOrder, RejectionReason};
use exchange_messages::attachment::TooOld;
use exchange_messages::event::*;
use exchange_messages::extension::{ExecutionChange, Extended, LastReport, OrderState, PossibleResend};
use exchange_messages::terms::{InstrumentTerms, MassScope, Side, TimeInForce};
use exchange_messages::*;
use fix::reject_texts::reject_reason;
use fix::{Config, FieldTable, MemoryOutbox, Output, Scan, Version, scan};
use wire::event::*;
use wire::*;
use zerocopy::{Immutable, KnownLayout, TryFromBytes};

#[path = "../../../../fix/tests/suite/support/stock.rs"]
mod stock;

const NOW: Nanos = Nanos(1_800_000_000 * Nanos::SECOND.0);
const FUND: InstrumentId = InstrumentId(1);

/// Every value of a type that has one byte.
fn every<T: TryFromBytes + KnownLayout + Immutable>() -> Vec<T> {
    (0..=u8::MAX).filter_map(|byte| T::try_read_from_bytes(&[byte]).ok()).collect()
}

fn name(text: &str) -> ClOrdId {
    ClOrdId::new(text.as_bytes()).unwrap()
}

fn act() -> OperatorAction {
    OperatorAction { by: OperatorName::new(b"desk").unwrap(), why: ReasonText::new(b"because").unwrap() }
}

/// A session that is logged on, and its reports.
struct TestSession {
    version: Version,
    fix: Session<MemoryOutbox>,
    instruments: Instruments,
    count: usize,
}

impl TestSession {
    fn new(version: Version) -> Self {
        let mut instruments = Instruments::default();
        let (decimals, reserved) = (4, [0; 5]);
        let code = CurrencyCode::new(b"USD").unwrap();
        instruments.define_currency(&CurrencyDefined { currency: CurrencyId(1), decimals, reserved, code });
        let symbol = Symbol::new(b"FND").unwrap();
        let plain = InstrumentTerms::plain(FUND, symbol, 2, Price(1), Qty(1));
        instruments.define(
            &InstrumentDefined { terms: InstrumentTerms { currency: CurrencyId(1), ..plain } },
            wire::Attachments::NONE,
        );
        let outbox = || MemoryOutbox::new(1 << 12, 10);
        let config = |config| Config { version, ..config };
        let mut client = Session::new(config(Config::initiator("C", "X")), outbox());
        let mut fix = Session::new(config(Config::acceptor("X", "C")), outbox());
        fix.connected(NOW);
        client.connected(NOW);
        while let Some(output) = client.poll_output() {
            if let Output::Transmit(bytes) = output {
                fix.handle_bytes(NOW, bytes);
            }
        }
        assert!(matches!(fix.poll_output(), Some(Output::LogonRequested(_))));
        fix.accept_logon(NOW).unwrap();
        let mut session = Self { version, fix, instruments, count: 0 };
        assert_eq!(session.take_messages().len(), 1);
        session
    }

    /// The messages that the session has sent. The stock dictionary accepts each.
    fn take_messages(&mut self) -> Vec<String> {
        let mut messages = Vec::new();
        let mut table = FieldTable::new();
        while let Some(output) = self.fix.poll_output() {
            let Output::Transmit(mut bytes) = output else { continue };
            while let Scan::Message { len } = scan(bytes, 1 << 16) {
                let message = table.parse(&bytes[..len]);
                let fields: Vec<_> =
                    message.fields().map(|(tag, value)| (tag, std::str::from_utf8(value).unwrap())).collect();
                if let Err(why) = stock::judge(self.version, &fields) {
                    panic!("{why}: {message:?}");
                }
                messages.push(format!("{message:?}"));
                bytes = &bytes[len..];
            }
        }
        self.count += messages.len();
        messages
    }

    /// The report of an event; empty if there is none.
    fn report<B: EventBody>(&mut self, body: &B) -> String {
        self.report_marked(body, false)
    }

    /// Returns the report for an event. `is_last` marks the event as its command's last report.
    fn report_marked<B: EventBody>(&mut self, body: &B, is_last: bool) -> String {
        self.report_with(body, is_last, Attachments::NONE)
    }

    fn report_with<B: EventBody>(&mut self, body: &B, is_last: bool, attached: Attachments<'_>) -> String {
        let address = EventMetadata {
            outbound: Outbound(77),
            cause: Position { epoch: Epoch(1), seq: Seq(9), chain: Chain(1) },
            timestamp: NOW,
            session: SessionId(1),
            report: ReportSeq(1),
        };
        let mut buffer = [0; MAX_FRAME_LEN];
        let length = write(&mut buffer, address, body);
        let length = attached.append_to(&mut buffer, length);
        if is_last {
            mark_last_report(&mut buffer[..length]);
        }
        set_publisher(&mut buffer[..length], PublishingEngine::default());
        let event = Event::read(&buffer[..length]).unwrap();
        let context =
            ReportContext { instruments: &self.instruments, comp_ids: &HashMap::default(), zone: None };
        let has_report = report(&mut self.fix, NOW, &event, context).unwrap();
        let messages = self.take_messages();
        assert_eq!(messages.len(), usize::from(has_report));
        messages.into_iter().next().unwrap_or_default()
    }
}

fn order(terms: Terms, status: OrderStatus) -> OrderView {
    OrderView {
        order: OrderId(5),
        terms,
        status,
        reserved: [0; 3],
        cum: Qty(4),
        leaves: Qty(6),
        notional: Notional(4_936),
        cl_ord_id: name("mine"),
        account: AccountId(11),
    }
}

fn plain() -> OrderView {
    order(Terms::limit(FUND, Side::Buy, Price(1_234), Qty(10)), OrderStatus::New)
}

fn trade(side: Side) -> TradeSide {
    TradeSide {
        trade: TradeId(3),
        order: OrderId(5),
        instrument: FUND,
        account: AccountId(11),
        cl_ord_id: name("mine"),
        side,
        reserved: [0; 3],
        price: Price(1_234),
        qty: Qty(4),
        fee: Money(-12),
    }
}

fn filled(order: OrderView, liquidity: Liquidity) -> Filled {
    Filled {
        order,
        last_price: Price(1_234),
        last_qty: Qty(4),
        trade: TradeId(3),
        contra: OrderId(6),
        fee: Money(12),
        liquidity,
        reserved: [0; 7],
    }
}

#[test]
fn every_kind_of_order_in_every_state_has_a_valid_report() {
    for version in Version::ALL {
        let mut session = TestSession::new(version);
        for order_type in every::<OrderType>() {
            for time_in_force in every::<TimeInForce>() {
                for status in every::<OrderStatus>() {
                    let terms = Terms {
                        order_type,
                        time_in_force,
                        post_only: PostOnly::Yes,
                        stop_price: Price(1_200),
                        display: Qty(2),
                        min_qty: Qty(1),
                        expire: NOW,
                        ..plain().terms
                    };
                    let order = order(terms, status);
                    session.report(&Accepted { order });
                    session.report(&Triggered { order });
                    session.report(&Restated { order });
                    session.report(&Replaced { order, orig_cl_ord_id: name("former"), reserved: [0; 4] });
                    for liquidity in every::<Liquidity>() {
                        session.report(&filled(order, liquidity));
                    }
                }
            }
        }
        assert!(session.count > 1_000, "{}", session.count);
    }
}

#[test]
fn the_last_report_of_a_request_says_so() {
    for (version, expected) in [(Version::Fix42, 0), (Version::Fix44, 1)] {
        let mut session = TestSession::new(version);
        let accepted = Accepted { order: plain() };
        assert!(!session.report(&accepted).contains("|912="));
        assert_eq!(session.report_marked(&accepted, true).matches("|912=Y|").count(), expected);
    }
    // A mass status report always has LastRptRequested (912), and must not get it twice.
    let listed = MassStatusReported { order: plain(), request: name("all"), total: 1, nth: 1 };
    let text = TestSession::new(Version::Fix44).report_marked(&listed, true);
    assert_eq!(text.matches("|912=Y|").count(), 1, "{text}");
}

#[test]
fn a_reject_reason_is_found_by_its_text() {
    for reason in every::<RejectReason>() {
        let text = codes::reject_text(reason);
        assert_eq!(reject_reason(text), Some(reason), "{text}");
        assert_eq!(reject_reason(&format!("{text}: it names order 7")), Some(reason));
    }
    assert_eq!(reject_reason("unknown symbols"), None);
}

#[test]
fn every_reject_reason_has_a_code_of_the_version() {
    for version in Version::ALL {
        let mut session = TestSession::new(version);
        let order = plain();
        let reasons = every::<RejectReason>();
        assert!(reasons.len() > 40, "{reasons:?}");
        for reason in reasons {
            for original in [OrderId(0), OrderId(4)] {
                session.report(&Rejected { order, original, reason, reserved: [0; 7] });
            }
            for response_to in every::<ResponseTo>() {
                session.report(&CancelRejected {
                    order: OrderId(0),
                    instrument: FUND,
                    status: OrderStatus::Rejected,
                    response_to,
                    reason,
                    reserved: 0,
                    request: name("c"),
                    orig_cl_ord_id: name("mine"),
                });
            }
            let rejected = RejectedOrder {
                cl_ord_id: name("x"),
                symbol: b"NIX".as_slice().into(),
                side: '5',
                qty: b"1.5".as_slice().into(),
                reason: RejectionReason::Invalid(reason),
                text: "no".into(),
            };
            let lane = cluster::GatewayInstance { gateway: NodeId(10), incarnation: Incarnation(2) };
            reject_order(
                &mut session.fix,
                NOW,
                &GatewayReportId { instance: lane, count: 1 },
                &rejected,
                wire::Attachments::NONE,
            );
            session.take_messages();
            let scope = MassScope::Session;
            let rejected =
                session.report(&MassCancelRejected { request: name("m"), scope, reason, reserved: [0; 2] });
            assert_eq!(rejected.is_empty(), version == Version::Fix42, "{rejected}");
        }
        for reason in every::<CancelReason>() {
            for request in [ClOrdId::default(), name("c")] {
                session.report(&Cancelled { order, request, reason, reserved: [0; 3] });
            }
        }
    }
}

#[test]
fn status_requests_are_answered_with_the_state_or_a_reason() {
    for version in Version::ALL {
        let mut session = TestSession::new(version);
        let (asked, instrument, reserved) = (name("former"), FUND, [0; 2]);
        for status in every::<OrderStatus>() {
            let order = order(plain().terms, status);
            let request = if version == Version::Fix42 { ClOrdId::default() } else { name("please") };
            assert!(session.report(&StatusReported { order, asked, request }).contains("|41=former|"));
            for side in every::<Side>() {
                let (order, cl_ord_id) = (OrderId(5), name("mine"));
                let (cum, notional) = (Qty(4), Notional(4_936));
                let done = DoneReported {
                    order,
                    instrument,
                    side,
                    status,
                    reserved,
                    cum,
                    notional,
                    cl_ord_id,
                    asked,
                    request,
                };
                let report = session.report(&done);
                assert!(report.contains("|37=5|11=mine|") && report.contains("|151=0|14=4|6="), "{report}");
                for reason in every::<RejectReason>() {
                    let rejected = StatusRejected { instrument, side, reason, reserved, asked, request };
                    let report = session.report(&rejected);
                    assert_eq!(report.contains("|35=8|"), reason == RejectReason::UnknownOrder, "{report}");
                }
            }
        }
    }
    let mut session = TestSession::new(Version::Fix44);
    let (order, request, instrument) = (plain(), name("all"), InstrumentId(7));
    assert!(
        session.report(&MassStatusReported { order, request, total: 2, nth: 1 }).contains("|911=2|912=N|")
    );
    for scope in every::<MassScope>() {
        for reason in every::<RejectReason>() {
            let rejected = MassStatusRejected { request, instrument, scope, reason, reserved: [0; 2] };
            let report = session.report(&rejected);
            assert_eq!(report.contains("|911=0|912=Y|"), reason == RejectReason::UnknownOrder, "{report}");
        }
    }
}

#[test]
fn a_mass_cancel_has_a_summary_in_versions_that_have_mass_cancels() {
    for scope in every::<MassScope>() {
        let done = MassCancelled { request: name("m"), count: 3, scope, reserved: [0; 7] };
        assert!(TestSession::new(Version::Fix44).report(&done).contains("|35=r|"));
        assert_eq!(TestSession::new(Version::Fix42).report(&done), "");
    }
    let (request_type, text) = (b"7".as_slice().into(), "no".to_owned());
    let mut session = TestSession::new(Version::Fix44);
    reject_mass_cancel(
        &mut session.fix,
        NOW,
        &RejectedMassCancel { cl_ord_id: name("m"), request_type, reason: 0, text },
        wire::Attachments::NONE,
    );
    assert_eq!(session.take_messages().len(), 1);
}

#[test]
fn a_bust_or_correction_refers_to_the_fill_by_the_ids_of_the_version() {
    for (version, fill, corrected, busted) in [
        (Version::Fix42, "|17=T3-1|", "|19=T3-1|20=2|150=2|39=2|", "|19=T3-1|20=1|150=4|39=4|"),
        (Version::Fix44, "|17=77|527=3|", "|19=T3|527=3|150=G|39=2|", "|19=T3|527=3|150=H|39=4|"),
    ] {
        let mut session = TestSession::new(version);
        let report = session.report(&filled(plain(), Liquidity::Taker));
        assert!(report.contains(fill), "{report}");
        let report = session.report(&TradeCorrected { trade: trade(Side::Buy), act: act() });
        assert!(report.contains(corrected), "{report}");
        let report = session.report(&TradeBusted { trade: trade(Side::Buy), act: act() });
        assert!(report.contains(busted), "{report}");
        session.report(&TradeBusted { trade: trade(Side::Sell), act: act() });
    }
}

/// The state of an order: 4 filled, `leaves` open.
fn state(status: OrderStatus, leaves: u64) -> OrderState {
    OrderState { cum: Qty(4), leaves: Qty(leaves), notional: Notional(4_936), status, reserved: [0; 7] }
}

#[test]
fn a_bust_or_correction_refers_to_the_last_report_of_its_execution_and_has_the_orders_state() {
    let live = state(OrderStatus::PartiallyFilled, 6);
    for (version, told_by, reference) in [
        (Version::Fix42, LastReport::Fill, "|19=T3-1|20=1|150=1|39=1|"),
        (Version::Fix42, LastReport::Correction, "|19=70|20=1|150=1|39=1|"),
        (Version::Fix44, LastReport::Fill, "|19=70|527=3|150=H|39=1|"),
        (Version::Fix44, LastReport::Correction, "|19=70|527=3|150=H|39=1|"),
        (Version::Fix44, LastReport::Unknown, "|19=T3|527=3|150=H|39=1|"),
    ] {
        let mut session = TestSession::new(version);
        let body = TradeBusted { trade: trade(Side::Buy), act: act() };
        let execution = Outbound(70);
        let extension = ExecutionChange { execution, told_by, reserved: [0; 7], order: live };
        let report = session.report(&Extended { body, extension });
        assert!(report.contains(reference) && report.contains("|38=10|151=6|14=4|6=12.3400|"), "{report}");
        let order = state(OrderStatus::Cancelled, 0);
        let body = TradeCorrected { trade: trade(Side::Buy), act: act() };
        let extension = ExecutionChange { execution, told_by, reserved: [0; 7], order };
        let report = session.report(&Extended { body, extension });
        assert!(report.contains("|39=4|") && report.contains("|151=0|14=4|6=12.3400|"), "{report}");
    }
}

#[test]
fn the_refusal_of_a_duplicate_order_has_the_state_of_the_live_one() {
    for version in Version::ALL {
        let mut session = TestSession::new(version);
        let (order, original) = (order(plain().terms, OrderStatus::Rejected), OrderId(5));
        let body = Rejected { order, original, reason: RejectReason::DuplicateClOrdId, reserved: [0; 7] };
        let report = session.report(&Extended { body, extension: state(OrderStatus::PartiallyFilled, 6) });
        assert!(report.contains("|37=5|11=mine|") && report.contains("|150=8|39=1|"), "{report}");
        assert!(report.contains("|38=10|151=6|14=4|") && report.contains("|103=6|"), "{report}");
    }
}

#[test]
fn the_rejection_of_an_old_order_or_replace_says_that_it_did_not_execute() {
    let (reason, mark) = (TooOld::REASON, AttachmentBuffer::of(&TooOld(1)));
    let order = order(plain().terms, OrderStatus::Rejected);
    let rejected = Rejected { order, original: OrderId(0), reason, reserved: [0; 7] };
    let not_replaced = CancelRejected {
        order: OrderId(5),
        instrument: FUND,
        status: OrderStatus::New,
        response_to: ResponseTo::Replace,
        reason,
        reserved: 0,
        request: name("r"),
        orig_cl_ord_id: name("mine"),
    };
    for version in Version::ALL {
        let mut session = TestSession::new(version);
        let report = session.report_with(&rejected, false, mark.get());
        assert!(report.contains("|103=0|58=too old: ") && report.contains("did not execute"), "{report}");
        let report = session.report_with(&not_replaced, false, mark.get());
        assert!(report.contains("|39=0|") && report.contains("|102=2|58=too old: "), "{report}");
    }
}

#[test]
fn a_request_that_was_sent_again_is_answered_under_its_own_id() {
    for version in Version::ALL {
        let mut session = TestSession::new(version);
        let (order, asked, request) = (plain(), name("cancel"), ClOrdId::default());
        let body = StatusReported { order, asked, request };
        let report = session.report(&Extended { body, extension: PossibleResend::Yes });
        assert!(report.contains("|37=5|11=cancel|") && report.contains("|41=mine"), "{report}");
    }
}

#[test]
fn the_gateways_text_is_reported_when_it_found_a_request_invalid() {
    let body = CancelRejected {
        order: OrderId(5),
        instrument: FUND,
        status: OrderStatus::New,
        response_to: ResponseTo::Cancel,
        reason: RejectReason::UnknownInstrument,
        reserved: 0,
        request: name("c"),
        orig_cl_ord_id: name("mine"),
    };
    let text = RefusalText::new(b"Symbol(55)=FNB is not traded here").unwrap();
    for version in Version::ALL {
        let report = TestSession::new(version).report(&Extended { body, extension: text });
        assert!(report.contains("|37=5|11=c|41=mine|39=0|"), "{report}");
        assert!(report.contains("|58=Symbol(55)=FNB is not traded here|"), "{report}");
    }
}
