//! The text of every command and every event.

use super::{FrameBuilder, dumped, write};
use exchange_messages::command::*;
use exchange_messages::event::*;
use exchange_messages::extension::{Extended, GatewayRefusal, PossibleResend};
use exchange_messages::terms::*;
use exchange_messages::*;
use journal::Stream;
use wire::command::*;
use wire::event;
use wire::event::*;
use wire::operators::OperatorAction;
use wire::*;

fn id(text: &str) -> ClOrdId {
    ClOrdId::new(text.as_bytes()).unwrap()
}

fn act() -> OperatorAction {
    OperatorAction { by: OperatorName::new(b"desk").unwrap(), why: ReasonText::new(b"because").unwrap() }
}

fn bands() -> Bands {
    Bands { low: Price(5), high: Price(0), collar: Price(50), reference: Price(100) }
}

fn limits() -> RiskLimits {
    RiskLimits { order_value: Money(500), open_orders: 2, ..RiskLimits::default() }
}

fn instrument() -> InstrumentTerms {
    InstrumentTerms {
        currency: CurrencyId(1),
        checks: Checks::Funds,
        algorithm: Algorithm::LeadMarketMaker,
        lead: LeadMarketMaker { participant: ParticipantId(3), share: 40, reserved: [0; 3] },
        bands: bands(),
        maker_fee: 20,
        taker_fee: 50,
        ..InstrumentTerms::plain(InstrumentId(1), Symbol::new(b"ACME").unwrap(), 2, Price(5), Qty(10))
    }
}

fn every_command() -> Vec<Vec<u8>> {
    let mut frames = FrameBuilder::new();
    let mut loggers = [LoggerMember::default(); MAX_LOGGERS];
    loggers[0] = LoggerMember { node: NodeId(11), reserved: [0; 2], incarnation: Incarnation(1) };
    loggers[1] = LoggerMember { node: NodeId(12), reserved: [0; 2], incarnation: Incarnation(3) };
    frames.add(&EpochStart {
        parent_epoch: Epoch(0),
        sequencer: NodeId(4),
        logger_count: 2,
        parent_seq: Seq(0),
        parent_chain: Chain(0),
        nonce: 0xabc,
        cluster: wire::cluster_id("test"),
        loggers,
        opening: wire::command::CommitStart::AtOpen,
        adopted: Default::default(),
        reserved: [0; 6],
    });
    frames.add(&Tick {});
    frames.add(&RulesVersion { rules: Rules(6), reserved: [0; 4] });
    frames.add(&EpochOpen {});
    frames.add(&Snapshot { why: SnapshotReason::Asked, reserved: [0; 7] });
    frames.add(&Quarantine {
        seq: Seq(3),
        chain: Chain(0xdef),
        epoch: Epoch(1),
        reserved: [0; 4],
        act: OperatorAction {
            by: OperatorName::new(b"nora").unwrap(),
            why: ReasonText::new(b"it panics").unwrap(),
        },
    });
    let (gateway, incarnation) = (NodeId(4), Incarnation(2));
    frames.add(&GatewayPresence { gateway, presence: Presence::Silent, reserved: 0, incarnation });
    frames.add(&GatewayOpen { version: 1, reserved: [0; 4] });
    let reset = ResetSeqNums::Yes;
    frames.add(&SessionLogon {
        session: SessionId(5),
        client_seq: 1,
        reset,
        numbers: SequenceNumberRequest::Unasked,
        cancel: CancelOnDisconnect { when: CancelWhen::Gone, reserved: 0, after_ms: 500 },
    });
    let reason = LogoutReason::Disconnected;
    frames.add(&SessionLogout { session: SessionId(5), client_seq: 8, reason, reserved: [0; 7] });
    frames.add(&SessionMark { session: SessionId(5), told: ReportSeq(70), numbered: 81 });
    frames.add(&NewOrder {
        session: SessionId(5),
        client_seq: 9,
        terms: Terms {
            order_type: OrderType::StopLimit,
            time_in_force: TimeInForce::GoodTillDate,
            expire: Nanos(1_700_000_000_000_000_000),
            stop_price: Price(10_000),
            display: Qty(10),
            min_qty: Qty(20),
            post_only: PostOnly::Yes,
            self_trade: SelfTrade::CancelOldest,
            ..Terms::limit(InstrumentId(1), Side::Buy, Price(10_050), Qty(100))
        },
        cl_ord_id: id("order-1"),
        account: AccountId(7),
    });
    frames.add(&CancelOrder {
        session: SessionId(5),
        client_seq: 10,
        instrument: InstrumentId(1),
        side: Side::Sell,
        reserved: [0; 3],
        cl_ord_id: id("cancel-1"),
        orig_cl_ord_id: id("order-1"),
    });
    frames.add(&ReplaceOrder {
        session: SessionId(5),
        client_seq: 11,
        terms: Terms {
            order_type: OrderType::Market,
            time_in_force: TimeInForce::ImmediateOrCancel,
            ..Terms::limit(InstrumentId(1), Side::Sell, Price(0), Qty(50))
        },
        cl_ord_id: id("order-2"),
        orig_cl_ord_id: id("order-1"),
    });
    frames.add(&MassCancel {
        session: SessionId(5),
        client_seq: 12,
        scope: MassScope::Account,
        reserved: [0; 3],
        instrument: InstrumentId(1),
        account: AccountId(7),
        cl_ord_id: id("mass-1"),
    });
    frames.add(&StatusRequest {
        session: SessionId(5),
        client_seq: 13,
        instrument: InstrumentId(1),
        side: Side::Buy,
        reserved: [0; 3],
        cl_ord_id: id("order-1"),
        request: id("status-1"),
    });
    frames.add(&MassStatusRequest {
        session: SessionId(5),
        client_seq: 14,
        scope: MassScope::Instrument,
        reserved: [0; 3],
        instrument: InstrumentId(1),
        account: AccountId(0),
        request: id("status-2"),
    });
    frames.add(&DefineInstrument { terms: instrument() });
    let (all, one) = (InstrumentId::ALL, InstrumentId(1));
    frames.add(&SetPhase { instrument: all, phase: Phase::Halted, reserved: [0; 3], act: act() });
    frames.add(&SetBands { instrument: one, reserved: [0; 4], bands: bands(), act: act() });
    frames.add(&SetLead { instrument: one, lead: LeadMarketMaker::default(), act: act() });
    let code = CurrencyCode::new(b"USD").unwrap();
    frames.add(&DefineCurrency { currency: CurrencyId(1), decimals: 6, reserved: [0; 5], code });
    let name = ParticipantName::new(b"Client One").unwrap();
    frames.add(&DefineParticipant { participant: ParticipantId(3), reserved: [0; 4], name });
    frames.add(&DefineAccount { account: AccountId(7), participant: ParticipantId(3) });
    frames.add(&AssignSession { session: SessionId(5), participant: ParticipantId(3) });
    frames.add(&MoveMoney {
        account: AccountId(7),
        currency: CurrencyId(1),
        direction: Transfer::Deposit,
        reserved: 0,
        amount: Money(1_000),
        act: act(),
    });
    frames.add(&MoveShares {
        account: AccountId(7),
        instrument: one,
        direction: Transfer::Withdrawal,
        reserved: [0; 7],
        qty: Qty(9),
        act: act(),
    });
    frames.add(&SetLimits { account: AccountId(7), instrument: all, limits: limits(), act: act() });
    let (participant, trading) = (ParticipantId(3), Trading::Stopped);
    frames.add(&SetTrading { participant, trading, reserved: [0; 3], act: act() });
    frames.add(&BustTrade { trade: TradeId(8), act: act() });
    frames.add(&CorrectTrade { trade: TradeId(8), price: Price(10_000), qty: Qty(30), act: act() });
    frames.add(&CancelFor { session: SessionId(5), cl_ord_id: id("order-1"), act: act() });
    let scope = MassScope::Everything;
    frames.add(&MassCancelFor { scope, reserved: [0; 3], subject: 0, act: act() });
    frames.add(&EndDay { act: act() });
    let verification = Verification::Suspended;
    frames.add(&SetVerification { participant, verification, reserved: [0; 3], act: act() });
    let (account, permission) = (AccountId(7), Permission::CloseOnly);
    frames.add(&SetPermission { account, instrument: all, permission, reserved: [0; 7], act: act() });
    let (session, scope, copies) = (SessionId(9), MassScope::Account, DropCopy::Given);
    frames.add(&SetDropCopy { session, scope, copies, reserved: [0; 2], subject: 7, act: act() });
    frames.add(&BeginNumbers { session: SessionId(5), client_seq: 1, since: Nanos(0) });
    frames.add(&ResetSession { session: SessionId(5), act: act() });
    frames.add(&NameSession { session: SessionId(5), comp_id: CompId::new(b"ALFA").unwrap() });
    let session = SessionId(5);
    let name = |text: &str| AccountName::new(text.as_bytes()).unwrap();
    frames.add(&OpenAccount { session, client_seq: 15, name: name("alice"), request: id("open-1") });
    frames.add(&TransferMoney {
        session,
        client_seq: 16,
        id: id("pay-1"),
        debit: name("alice"),
        credit: name("7"),
        amount: Money(1_250),
        currency: CurrencyId(1),
        code: 0,
        mode: TransferMode::Hold,
        rule: AmountRule::UpToAvailable,
        reserved: [0; 2],
        timeout: 60,
        reference: [0; 16],
    });
    frames.add(&ResolveHold {
        session,
        client_seq: 17,
        id: id("post-1"),
        hold: id("pay-1"),
        amount: Money(500),
        action: HoldAction::Post,
        reserved: [0; 7],
    });
    let legs = [("alice", -100), ("bob", 70), ("7", 30)];
    let legs = legs.map(|(account, amount)| TransferLeg { account: name(account), amount });
    frames.add(&TransferLegs::new(session, 18, id("split-1"), CurrencyId(1), &legs).unwrap());
    frames.add(&SendMoney {
        session,
        client_seq: 19,
        id: id("send-1"),
        debit: name("alice"),
        via: name("to-paris"),
        credit: name("pierre"),
        amount: Money(1_250),
        currency: CurrencyId(1),
        code: 0,
        reserved: [0; 4],
        reference: [0; 16],
    });
    frames.add(&ResolveSent {
        session,
        client_seq: 20,
        id: id("end-1"),
        participant: ParticipantId(2),
        sent: id("send-1"),
        action: HoldAction::Post,
        reason: 0,
        reserved: [0; 2],
    });
    let (status, overdraft) = (AccountStatus::Frozen, Overdraft::Allowed);
    frames.add(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() });
    frames.add(&RaiseLimit { limit: EngineLimit::Names, reserved: [0; 3], value: 5_000_000, act: act() });
    let via = AccountName::new(b"to-paris").unwrap();
    frames.add(&MoveAccount { account, via, act: act() });
    assert_eq!(
        frames.all.len(),
        CommandKind::ALL.iter().filter(|kind| kind.since().0 <= 5).count(),
        "each command up to rules 5 has a line"
    );
    frames.all
}

fn every_event() -> Vec<Vec<u8>> {
    struct Events(Vec<Vec<u8>>);
    impl Events {
        fn add<B: EventBody>(&mut self, session: u32, body: &B) {
            let mut to = [0; MAX_FRAME_LEN];
            let number = self.0.len() as u64 + 1;
            let address = EventMetadata {
                outbound: Outbound(number),
                cause: Position { epoch: Epoch(1), seq: Seq(number + 20), chain: Chain(0xfeed) },
                timestamp: Nanos(1_700_000_000_000_000_000),
                session: SessionId(session),
                report: ReportSeq(session * 3),
            };
            let length = event::write(&mut to, address, body);
            event::set_publisher(
                &mut to[..length],
                PublishingEngine { epoch: Epoch(2), term: Term(3), node: NodeId(9) },
            );
            self.0.push(to[..length].to_vec());
        }
    }
    let order = OrderView {
        order: OrderId(77),
        terms: Terms {
            time_in_force: TimeInForce::GoodTillCancel,
            ..Terms::limit(InstrumentId(1), Side::Buy, Price(10_050), Qty(100))
        },
        status: OrderStatus::PartiallyFilled,
        reserved: [0; 3],
        cum: Qty(40),
        leaves: Qty(60),
        notional: Notional(402_000),
        cl_ord_id: id("order-1"),
        account: AccountId(7),
    };
    let mut events = Events(Vec::new());
    events.add(0, &EpochStarted { sequencer: NodeId(4), adopted: Default::default(), reserved: [0; 5] });
    events.add(0, &RulesActivated { rules: Rules(6), reserved: [0; 4] });
    events.add(0, &GatewayOpened { gateway: NodeId(4), reserved: [0; 2], incarnation: Incarnation(2) });
    let (gateway, incarnation, reset) = (NodeId(4), Incarnation(2), ResetSeqNums::No);
    events.add(5, &SessionOpened { gateway, reset, reserved: 0, incarnation });
    events.add(5, &SessionClosed { gateway, reason: LogoutReason::Gateway, reserved: [0; 5] });
    events.add(
        5,
        &SessionNumbers {
            next_client_seq: 9,
            told: ReportSeq(70),
            marked: 81,
            numbered: 4_180,
            doubtful: ReportSeq(73),
            orphaned_below: 9,
        },
    );
    events.add(5, &Accepted { order });
    let reason = RejectReason::DuplicateClOrdId;
    events.add(5, &Rejected { order, original: OrderId(70), reason, reserved: [0; 7] });
    events.add(
        5,
        &Filled {
            order,
            last_price: Price(10_045),
            last_qty: Qty(40),
            trade: TradeId(8),
            contra: OrderId(66),
            fee: Money(201),
            liquidity: Liquidity::Taker,
            reserved: [0; 7],
        },
    );
    let reason = CancelReason::Requested;
    events.add(5, &Cancelled { order, request: id("cancel-1"), reason, reserved: [0; 3] });
    events.add(5, &Replaced { order, orig_cl_ord_id: id("order-0"), reserved: [0; 4] });
    events.add(
        5,
        &CancelRejected {
            order: OrderId(77),
            instrument: InstrumentId(1),
            status: OrderStatus::Filled,
            response_to: ResponseTo::Replace,
            reason: RejectReason::TooLate,
            reserved: 0,
            request: id("replace-1"),
            orig_cl_ord_id: id("order-1"),
        },
    );
    events.add(5, &Triggered { order });
    events.add(5, &Restated { order });
    let (asked, request) = (id("order-0"), id("status-1"));
    events.add(5, &StatusReported { order, asked, request: ClOrdId::default() });
    let (instrument, side) = (InstrumentId(1), Side::Buy);
    events.add(
        5,
        &DoneReported {
            order: OrderId(77),
            instrument,
            side,
            status: OrderStatus::Cancelled,
            reserved: [0; 2],
            cum: Qty(30),
            notional: Notional(3_000),
            cl_ord_id: id("order-1"),
            asked,
            request,
        },
    );
    let reason = RejectReason::UnknownOrder;
    events.add(5, &StatusRejected { instrument, side, reason, reserved: [0; 2], asked, request });
    events.add(5, &MassStatusReported { order, request, total: 3, nth: 2 });
    let trade = TradeSide {
        trade: TradeId(8),
        order: OrderId(77),
        instrument: InstrumentId(1),
        account: AccountId(7),
        cl_ord_id: id("order-1"),
        side: Side::Sell,
        reserved: [0; 3],
        price: Price(10_045),
        qty: Qty(40),
        fee: Money(201),
    };
    events.add(5, &TradeBusted { trade, act: act() });
    events.add(5, &TradeCorrected { trade, act: act() });
    let scope = MassScope::Instrument;
    events.add(5, &MassCancelled { request: id("mass-1"), count: 4, scope, reserved: [0; 7] });
    let reason = RejectReason::UnknownInstrument;
    events.add(5, &MassCancelRejected { request: id("mass-1"), scope, reason, reserved: [0; 2] });
    let reason = RejectReason::UnknownOrder;
    events.add(5, &MassStatusRejected { request, instrument, scope, reason, reserved: [0; 2] });
    events.add(0, &InstrumentDefined { terms: self::instrument() });
    events.add(
        0,
        &AdministrationRefused { kind: 0x40, reason: RejectReason::InstrumentRefused, reserved: [0; 6] },
    );
    let (one, phase) = (InstrumentId(1), Phase::Continuous);
    let before = Phase::OpeningAuction;
    events.add(0, &PhaseChanged { instrument: one, phase, before, reserved: [0; 2], act: act() });
    events.add(0, &BandsChanged { instrument: one, reserved: [0; 4], bands: bands(), act: act() });
    let lead = LeadMarketMaker { participant: ParticipantId(3), share: 40, reserved: [0; 3] };
    events.add(0, &LeadChanged { instrument: one, lead, act: act() });
    let code = CurrencyCode::new(b"USD").unwrap();
    events.add(0, &CurrencyDefined { currency: CurrencyId(1), decimals: 6, reserved: [0; 5], code });
    let name = ParticipantName::new(b"Client One").unwrap();
    events.add(0, &ParticipantDefined { participant: ParticipantId(3), reserved: [0; 4], name });
    events.add(0, &AccountDefined { account: AccountId(7), participant: ParticipantId(3) });
    events.add(0, &SessionAssigned { session: SessionId(5), participant: ParticipantId(3) });
    events.add(
        0,
        &MoneyMoved {
            account: AccountId(7),
            currency: CurrencyId(1),
            direction: Transfer::Withdrawal,
            reserved: 0,
            amount: Money(1_000),
            available: Money(-1),
            withheld: Money(2),
            act: act(),
        },
    );
    events.add(
        0,
        &SharesMoved {
            account: AccountId(7),
            instrument: one,
            direction: Transfer::Deposit,
            reserved: [0; 7],
            qty: Qty(9),
            position: -3,
            withheld: Qty(4),
            act: act(),
        },
    );
    events.add(
        0,
        &LimitsChanged { account: AccountId(7), instrument: one, limits: RiskLimits::default(), act: act() },
    );
    let (participant, trading) = (ParticipantId(3), Trading::Allowed);
    events.add(0, &TradingChanged { participant, trading, reserved: [0; 3], act: act() });
    let scope = MassScope::Participant;
    events.add(
        0,
        &MassCancelledFor { scope, reserved: [0; 3], subject: 3, count: 5, reserved2: [0; 4], act: act() },
    );
    events.add(0, &DayEnded { act: act() });
    let (price, qty) = (Price(10_050), Qty(70));
    events.add(0, &AuctionUncrossed { instrument: one, reserved: [0; 4], price, qty });
    let verification = Verification::Verified;
    events.add(0, &VerificationChanged { participant, verification, reserved: [0; 3], act: act() });
    let (account, permission) = (AccountId(7), Permission::Nothing);
    events.add(0, &PermissionChanged { account, instrument: one, permission, reserved: [0; 7], act: act() });
    let (session, scope, copies) = (SessionId(9), MassScope::Session, DropCopy::Ended);
    events.add(0, &DropCopyChanged { session, scope, copies, reserved: [0; 2], subject: 5, act: act() });
    events.add(5, &SessionReset { session: SessionId(5), act: act() });
    events.add(0, &SessionNamed { session: SessionId(5), comp_id: CompId::new(b"ALFA").unwrap() });
    events.add(0, &TradingDayBegan { since: Nanos(1_700_000_000_000_000_000) });
    let (alice, currency, total) = (AccountId(1 << 20), CurrencyId(1), 3);
    let name = AccountName::new(b"alice").unwrap();
    events.add(5, &AccountOpened { account: alice, participant, name, request: id("open-1") });
    events.add(
        5,
        &MoneyTransferred {
            id: id("pay-1"),
            debit: alice,
            credit: account,
            currency,
            code: 0,
            mode: TransferMode::Hold,
            reserved: [0; 3],
            amount: Money(1_250),
            debit_available: Money(50),
            debit_withheld: Money(1_250),
            credit_available: Money(9),
            expires: Nanos(1_700_000_000_000_000_000),
            reference: [0; 16],
        },
    );
    events.add(
        5,
        &HoldResolved {
            id: id("post-1"),
            hold: id("pay-1"),
            debit: alice,
            credit: account,
            currency,
            action: HoldAction::Post,
            reserved: [0; 5],
            posted: Money(500),
            released: Money(750),
            debit_available: Money(800),
            debit_withheld: Money(0),
            credit_available: Money(509),
        },
    );
    let (amount, available, withheld) = (Money(30), Money(539), Money(0));
    events.add(
        5,
        &LegPosted { id: id("split-1"), account, currency, nth: 3, total, amount, available, withheld },
    );
    let (kind, first) = (CommandKind::TransferMoney as u8, Seq(44));
    let reason = RejectReason::InsufficientFunds;
    events.add(5, &TransferRejected { id: id("pay-2"), kind, reason, leg: 1, reserved: 0, first });
    let amount = Money(1_250);
    events.add(5, &TransferRepeated { id: id("pay-1"), kind, reserved: [0; 3], amount, first });
    let participant = ParticipantId(2);
    events.add(
        5,
        &MoneySent {
            id: id("send-1"),
            debit: alice,
            via: account,
            participant,
            credit: AccountName::new(b"pierre").unwrap(),
            currency,
            code: 0,
            amount,
            debit_available: Money(50),
            debit_withheld: Money(1_250),
            reference: [0; 16],
        },
    );
    let (sent, action) = (id("send-1"), HoldAction::Post);
    events
        .add(5, &SentResolved { id: id("end-1"), sent, participant, action, reserved: 0, currency, amount });
    let (status, overdraft) = (AccountStatus::Frozen, Overdraft::Allowed);
    events.add(0, &AccountStatusChanged { account, status, overdraft, reserved: [0; 2], act: act() });
    events.add(0, &LimitRaised { limit: EngineLimit::Names, reserved: [0; 3], value: 5_000_000, act: act() });
    events.add(
        0,
        &AccountMoved {
            account,
            via: AccountId(8),
            currency,
            reserved: [0; 2],
            available: Money(0),
            withheld: Money(1_250),
            act: act(),
        },
    );
    assert_eq!(
        events.0.len(),
        EventKind::ALL.iter().filter(|kind| kind.since().0 <= 5).count(),
        "each event up to rules 5 has a line"
    );
    events.0
}

const ACT: &str = ", by \"desk\": \"because\"";
const INSTRUMENT: &str = "instrument 1 \"ACME\", 2 price decimals, tick 5, lot 10, lead market maker, continuous, funds checked, \
                          currency 1, low 5, high none, collar 50, reference 100, participant 3 leads with 40 %, fees 20 and \
                          50 ppm";

#[test]
fn every_command_is_told_in_words() {
    let dir = tempfile::tempdir().unwrap();
    let frames = every_command();
    write(dir.path(), Stream::Frames, &frames);
    let lines = dumped(dir.path(), 0, u64::MAX);
    let told: Vec<&str> = lines.iter().map(|line| line.split_once(": ").unwrap().1).collect();
    let cluster = wire::cluster_id("test");
    assert_eq!(
        told,
        [
            &format!(
                "epoch start: sequencer 4 (nonce 0000000000000abc) of cluster {cluster:016x} on parent \
                 0:0:0000000000000000, loggers 11 life 1, 12 life 3; nothing is committed before its epoch open"
            ),
            "tick",
            "rules version: 6 from here on",
            "epoch open",
            "snapshot: asked for",
            "quarantine: what stands at 1:3:0000000000000def is not executed, by \"nora\": \"it panics\"",
            "gateway presence: gateway 4 life 2 is silent: its clients are cut off",
            "gateway open: a new life begins, wire version 1",
            "session logon: session 5 message 1, numbers start over, its orders are cancelled 500 ms after it is gone",
            "session logout: session 5, next expected message 8, disconnected",
            "session mark: session 5 was told up to report 70 and message 81",
            "new order: session 5 message 9 buy 100 of instrument 1 at limit 10050 once 10000 trades, good till \
             2023-11-14T22:13:20.000000000Z, showing 10, at least 20, post only, self-trade: cancel oldest, as \
             \"order-1\", account 7",
            "cancel order: session 5 message 10 asks as \"cancel-1\" to cancel \"order-1\" (sell instrument 1)",
            "replace order: session 5 message 11 makes \"order-1\" into \"order-2\": sell 50 of instrument 1 at market, \
             immediate or cancel",
            "mass cancel: session 5 message 12 asks as \"mass-1\" to cancel account 7",
            "status request: session 5 message 13 asks for \"order-1\" (buy instrument 1), as \"status-1\"",
            "mass status request: session 5 message 14 asks as \"status-2\" for instrument 1",
            &format!("define instrument: {INSTRUMENT}"),
            &format!("set phase: all instruments into halted{ACT}"),
            &format!("set bands: instrument 1 low 5, high none, collar 50, reference 100{ACT}"),
            &format!("set lead: instrument 1 nobody leads{ACT}"),
            "define currency: 1 \"USD\", 6 decimals",
            "define participant: 3 \"Client One\"",
            "define account: 7 of participant 3",
            "assign session: 5 to participant 3",
            &format!("move money: deposit 1000 of currency 1 into account 7{ACT}"),
            &format!("move shares: withdrawal 9 of instrument 1 from account 7{ACT}"),
            &format!("set limits: account 7 in all instruments: order value 500, open orders 2{ACT}"),
            &format!("set trading: participant 3 is stopped{ACT}"),
            &format!("bust trade: 8{ACT}"),
            &format!("correct trade: 8 to 30 at 10000{ACT}"),
            &format!("cancel for session 5: \"order-1\"{ACT}"),
            &format!("mass cancel for owners: everything{ACT}"),
            &format!("end day{ACT}"),
            &format!("set verification: participant 3 is suspended{ACT}"),
            &format!("set permission: account 7 may close its position in all instruments{ACT}"),
            &format!("set drop copy: session 9 gets copies of reports to account 7{ACT}"),
            "begin numbers: session 5 message 1, once in the trading day",
            &format!("reset session: 5{ACT}"),
            "name session: 5 \"ALFA\"",
            "open account: session 5 \"alice\", request \"open-1\"",
            "hold: session 5 \"pay-1\", 1250 of currency 1 from \"alice\" to \"7\", or what is available, expires after 60 s",
            "resolve hold: session 5 \"post-1\", \"pay-1\" is posted, 500 of it",
            "transfer legs: session 5 \"split-1\", currency 1: \"alice\" -100 \"bob\" +70 \"7\" +30",
            "send money: session 5 \"send-1\", 1250 of currency 1 from \"alice\" by \"to-paris\" to \"pierre\" of another cluster",
            "resolve sent money: session 5 \"end-1\", \"send-1\" of participant 2 is posted",
            &format!("set account status: account 7 frozen, may go below zero{ACT}"),
            &format!("raise limit: names to 5000000{ACT}"),
            &format!("move account: account 7 by \"to-paris\" to another cluster{ACT}"),
        ]
    );
    let chain = Frame::read(&frames[7]).unwrap().position().chain.0;
    let head = format!("1:8:{chain:016x} 2023-11-14T22:13:20.000000007Z gateway 4 life 2 number 7: ");
    assert!(lines[7].starts_with(&head), "{}", lines[7]);
}

#[test]
fn every_event_is_told_in_words() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), Stream::Events, &every_event());
    let lines = dumped(dir.path(), 0, u64::MAX);
    let told: Vec<&str> = lines.iter().map(|line| line.split_once(": ").unwrap().1).collect();
    let order = "order 77 \"order-1\" buy 100 of instrument 1 at limit 10050, good till cancel, account 7; \
                 partially filled, filled 40, open 60, notional 402000";
    let trade = "trade 8 of order 77 \"order-1\" sell 40 of instrument 1 at 10045, account 7, fee 201";
    assert_eq!(
        told,
        [
            "epoch started: sequencer 4",
            "rules activated: 6",
            "gateway opened: gateway 4 life 2",
            "session opened: on gateway 4 life 2",
            "session closed: on gateway 4, ended by the gateway",
            "session numbers: message 9 is expected of the client, which was told up to report 70 by message 81 (perhaps up to 73 \
             by 4180), and what the client sent below 9 went to a gateway that died",
            &format!("accepted: {order}"),
            &format!("rejected, duplicate client order id (first seen as order 70): {order}"),
            &format!("filled 40 at 10045 as taker in trade 8 against order 66, fee 201: {order}"),
            &format!("cancelled, as requested by \"cancel-1\": {order}"),
            &format!("replaced \"order-0\": {order}"),
            "replace rejected, too late: request \"replace-1\" for \"order-1\" on instrument 1, order 77 is filled",
            &format!("triggered: {order}"),
            &format!("restated: {order}"),
            &format!("status, asked for \"order-0\": {order}"),
            "status, asked for \"order-0\": order 77 \"order-1\" is cancelled, 30 filled, as \"status-1\"",
            "status rejected, unknown order: asked for \"order-0\", as \"status-1\"",
            &format!("mass status, 2 of 3 for \"status-1\": {order}"),
            &format!("trade busted: {trade}{ACT}"),
            &format!("trade corrected: {trade}{ACT}"),
            "mass cancelled: 4 orders (instrument) by \"mass-1\"",
            "mass cancel rejected, unknown instrument: request \"mass-1\" (instrument)",
            "mass status rejected, unknown order: request \"status-1\" (instrument)",
            &format!("instrument defined: {INSTRUMENT}"),
            "administration refused, instrument exists or is out of range: command kind 0x40",
            &format!("phase changed: instrument 1 from opening auction into continuous{ACT}"),
            &format!("bands changed: instrument 1 low 5, high none, collar 50, reference 100{ACT}"),
            &format!("lead changed: instrument 1 participant 3 leads with 40 %{ACT}"),
            "currency defined: 1 \"USD\", 6 decimals",
            "participant defined: 3 \"Client One\"",
            "account defined: 7 of participant 3",
            "session assigned: 5 to participant 3",
            &format!(
                "money moved: withdrawal 1000 of currency 1 from account 7, available -1, withheld 2{ACT}"
            ),
            &format!("shares moved: deposit 9 of instrument 1 into account 7, position -3, withheld 4{ACT}"),
            &format!("limits changed: account 7 in instrument 1: none{ACT}"),
            &format!("trading changed: participant 3 may trade{ACT}"),
            &format!("mass cancelled for owners: 5 orders (participant 3){ACT}"),
            &format!("day ended{ACT}"),
            "auction uncrossed: instrument 1, 70 at 10050",
            &format!("verification changed: participant 3 is verified{ACT}"),
            &format!("permission changed: account 7 may do nothing in instrument 1{ACT}"),
            &format!("drop copy changed: session 9 gets no more copies of reports to session 5{ACT}"),
            &format!("session reset: numbers start over{ACT}"),
            "session named: 5 \"ALFA\"",
            "trading day began: 2023-11-14T22:13:20.000000000Z",
            "account opened: 1048576 \"alice\" of participant 3",
            "money withheld: \"pay-1\", 1250 of currency 1 from account 1048576 (available 50, withheld 1250) to account 7 \
             (available 9), expires 2023-11-14T22:13:20.000000000Z",
            "hold posted: \"pay-1\", 500 moved, 750 released, from account 1048576 (available 800, withheld 0) to account 7 \
             (available 509)",
            "leg posted: \"split-1\" 3 of 3, account 7 +30 of currency 1 (available 539, withheld 0)",
            "transfer rejected, the account cannot pay: \"pay-2\", leg 1, first command 44",
            "transfer repeated: \"pay-1\" was executed as command 44, amount 1250",
            "money sent: \"send-1\" of participant 2, 1250 of currency 1 from account 1048576 (available 50, withheld 1250) by \
             account 7 to \"pierre\" of another cluster",
            "sent money posted: \"send-1\" of participant 2, 1250, as \"end-1\" asked",
            &format!("account status changed: account 7 frozen, may go below zero{ACT}"),
            &format!("limit raised: names to 5000000{ACT}"),
            &format!(
                "account moved: account 7 by account 8 to another cluster; of currency 1 it still has 0 here, and 1250 withheld{ACT}"
            ),
        ]
    );
    assert!(lines[5].starts_with(
        "6 2023-11-14T22:13:20.000000000Z engine 9 term 3 epoch 2 caused by 1:26:000000000000feed for session 5 report 15: "
    ));
}

#[test]
fn what_stands_behind_a_command_is_told_at_the_end_of_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let mut frames = FrameBuilder::new();
    let cancel = CancelOrder {
        session: SessionId(5),
        client_seq: 10,
        instrument: InstrumentId(1),
        side: Side::Sell,
        reserved: [0; 3],
        cl_ord_id: id("cancel-1"),
        orig_cl_ord_id: id("order-1"),
    };
    let text = RefusalText::new(b"Symbol(55)=ACMF is not traded here").unwrap();
    let refusal = GatewayRefusal { reason: RejectReason::UnknownInstrument, reserved: [0; 3], text };
    frames.add(&Extended { body: cancel, extension: PossibleResend::Yes });
    frames.add(&Extended { body: cancel, extension: refusal });
    write(dir.path(), Stream::Frames, &frames.all);
    let lines = dumped(dir.path(), 0, u64::MAX);
    let ends = [
        "\"order-1\" (sell instrument 1), may have been sent before",
        "\"order-1\" (sell instrument 1), refused by the gateway, unknown instrument: \"Symbol(55)=ACMF is not traded here\"",
    ];
    for (line, end) in lines.iter().zip(ends) {
        assert!(line.ends_with(end), "{line}");
    }
}
