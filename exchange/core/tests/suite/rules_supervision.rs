//! Operators' commands: mass cancels, the kill switch, busts and corrections, the end of the day, and invalid definitions.

use exchange_messages::command::*;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::*;
use exchange_messages::{
    AccountId, CurrencyCode, CurrencyId, InstrumentId, OrderId, ParticipantId, ParticipantName, Price, Qty,
    Symbol,
};
use test_exchange::support;
use test_exchange::support::{
    ACME, ALICE, BOB, CAROL, EUR, HOUSE, LIMITS, SAVINGS, TestVenue, VAULT, act, cancel, cl_ord_id,
    for_account, funds, lines, mass_cancel, mass_cancel_for, order, reason, rejected, replace, venue_with,
    venue_with_limits, with_terms,
};
use wire::SessionId;

use Side::{Buy, Sell};

/// Two orders of Alice, one of Carol, one of Bob.
fn busy() -> TestVenue {
    let mut venue = venue_with(|_| {});
    venue.send(&support::define(support::OTHER, b"BOLT"));
    venue.send(&for_account(SAVINGS, order(ALICE, "a1", Buy, 10, 90)));
    venue.send(&for_account(SAVINGS, order(CAROL, "c", Sell, 10, 200)));
    venue.send(&for_account(VAULT, order(BOB, "b", Buy, 10, 95)));
    venue.send(&for_account(
        AccountId(9),
        with_terms(order(ALICE, "a2", Buy, 10, 90), |t| t.instrument = support::OTHER),
    ));
    venue
}

// Mass cancels.

#[test]
fn a_clients_mass_cancel_cancels_the_orders_of_its_session_and_reports_their_count() {
    for (scope, expected) in [
        (MassScope::Session, &["a1 Cancelled: MassCancel", "a2 Cancelled: MassCancel", "x: 2 cancelled"][..]),
        (MassScope::Instrument, &["a1 Cancelled: MassCancel", "x: 1 cancelled"]),
        (MassScope::Account, &["a1 Cancelled: MassCancel", "x: 1 cancelled"]),
        (
            MassScope::Participant,
            &[
                "a1 Cancelled: MassCancel",
                "c Cancelled: MassCancel",
                "a2 Cancelled: MassCancel",
                "x: 3 cancelled",
            ],
        ),
        (MassScope::Everything, &["x refused: UnsupportedOrder"]),
    ] {
        let mut venue = busy();
        assert_eq!(venue.run(&mass_cancel(ALICE, "x", scope)), expected);
        venue.audit();
    }
    let mut venue = busy();
    let unknown =
        MassCancel { instrument: InstrumentId(7), ..mass_cancel(ALICE, "x", MassScope::Instrument) };
    assert_eq!(venue.run(&unknown), ["x refused: UnknownInstrument"]);
    assert_eq!(venue.run(&mass_cancel(SessionId(4), "x", MassScope::Session)), ["x refused: NotLoggedOn"]);
}

#[test]
fn an_operators_mass_cancel_covers_all_sessions() {
    for (scope, subject, count) in [
        (MassScope::Session, ALICE.0, 2),
        (MassScope::Instrument, ACME.0, 3),
        (MassScope::Account, SAVINGS.0, 2),
        (MassScope::Participant, HOUSE.0, 3),
        (MassScope::Everything, 0, 4),
        (MassScope::Session, 77, 0),
    ] {
        let mut venue = busy();
        let events = venue.run(&mass_cancel_for(scope, subject));
        assert_eq!(events.len(), count + 1, "{events:?}");
        assert!(events[..count].iter().all(|line| line.ends_with("Cancelled: Operator")), "{events:?}");
        assert_eq!(events[count], format!("{count} cancelled for others"));
    }
}

#[test]
fn an_operator_cancels_one_order_by_its_cl_ord_id() {
    let mut venue = busy();
    let one = |session, text: &str| CancelFor { session, cl_ord_id: cl_ord_id(text), act: act() };
    assert_eq!(venue.run(&one(ALICE, "a1")), ["a1 Cancelled: Operator", "1 cancelled for others"]);
    assert_eq!(venue.run(&one(ALICE, "a1")), ["refused: TooLate"]);
    assert_eq!(venue.run(&one(BOB, "a2")), ["refused: UnknownOrder"]);
}

// The kill switch.

#[test]
fn the_kill_switch_cancels_a_participants_orders_and_stops_new_ones() {
    let mut venue = busy();
    assert_eq!(
        venue.kill_switch(HOUSE, Trading::Stopped),
        [
            "a1 Cancelled: ParticipantStopped",
            "c Cancelled: ParticipantStopped",
            "a2 Cancelled: ParticipantStopped",
            "TradingChanged"
        ]
    );
    let again = for_account(SAVINGS, order(CAROL, "d", Buy, 10, 90));
    assert_eq!(reason(&venue.send(&again)), RejectReason::ParticipantStopped);
    assert_eq!(venue.run(&replace(BOB, "b2", "b", Buy, 20, 95)), ["b2 replaces b"], "others trade on");
    assert_eq!(venue.kill_switch(HOUSE, Trading::Allowed), ["TradingChanged"]);
    assert_eq!(venue.run(&again), ["d accepted"]);
    assert_eq!(venue.kill_switch(ParticipantId(7), Trading::Stopped), ["refused: UnknownParticipant"]);
}

// Verification.

#[test]
fn only_a_verified_participant_can_enter_orders_and_a_suspended_one_keeps_none() {
    let mut venue = busy();
    assert_eq!(venue.verify(HOUSE, Verification::Pending), ["VerificationChanged"], "its orders stay");
    let new = for_account(SAVINGS, order(CAROL, "d", Buy, 10, 90));
    assert_eq!(reason(&venue.send(&new)), RejectReason::NotVerified);
    assert_eq!(venue.run(&replace(ALICE, "a3", "a1", Buy, 20, 95)), ["a3 refused: NotVerified"]);
    assert_eq!(venue.run(&replace(BOB, "b2", "b", Buy, 20, 95)), ["b2 replaces b"], "others trade on");
    assert_eq!(
        venue.verify(HOUSE, Verification::Suspended),
        [
            "a1 Cancelled: ParticipantStopped",
            "c Cancelled: ParticipantStopped",
            "a2 Cancelled: ParticipantStopped",
            "VerificationChanged"
        ]
    );
    assert_eq!(reason(&venue.send(&new)), RejectReason::NotVerified);
    venue.kill_switch(HOUSE, Trading::Stopped);
    assert_eq!(
        reason(&venue.send(&new)),
        RejectReason::ParticipantStopped,
        "the kill switch is reported first"
    );
    venue.kill_switch(HOUSE, Trading::Allowed);
    assert_eq!(venue.verify(HOUSE, Verification::Verified), ["VerificationChanged"]);
    assert_eq!(venue.run(&new), ["d accepted"]);
    assert_eq!(venue.verify(ParticipantId(7), Verification::Verified), ["refused: UnknownParticipant"]);
}

// Busts and corrections.

/// A trade of 40 at 90: number 1.
fn traded() -> TestVenue {
    let mut venue = venue_with_limits(exchange::Limits { trades: 2, ..LIMITS }, funds);
    venue.money(SAVINGS, Transfer::Deposit, 1_000_000);
    venue.shares(VAULT, Transfer::Deposit, 100);
    venue.send(&for_account(VAULT, order(BOB, "s", Sell, 40, 90)));
    venue.send(&for_account(SAVINGS, order(ALICE, "b", Buy, 40, 90)));
    assert_eq!((venue.cash(SAVINGS).0, venue.cash(VAULT).0), (1_000_000 - 367_200, 356_400));
    venue
}

#[test]
fn a_bust_returns_money_shares_and_fees_and_is_reported_to_the_buyer_first() {
    let mut venue = traded();
    let events = venue.send(&BustTrade { trade: exchange_messages::TradeId(1), act: act() });
    assert_eq!(lines(&events), ["b busted, fee 7200", "s busted, fee 3600", "BandsChanged"]);
    assert_eq!((events[0].session, events[1].session), (ALICE, BOB));
    assert_eq!((venue.cash(SAVINGS), venue.cash(VAULT)), ((1_000_000, 0), (0, 0)));
    assert_eq!((venue.position(SAVINGS), venue.position(VAULT)), (0, 100));
    let machine = venue.replica.machine();
    assert_eq!(machine.collected(EUR).0, 0);
    assert_eq!(machine.holding(SAVINGS, ACME).day_volume, 40, "volumes stay as they are");
    assert_eq!(venue.bust(1), ["refused: UnknownTrade"], "it is undone");
    assert_eq!(venue.correct(1, 10, 100), ["refused: UnknownTrade"]);
    venue.audit();
}

#[test]
fn an_account_can_be_in_debt_after_a_bust() {
    let mut venue = traded();
    venue.money(VAULT, Transfer::Withdrawal, 356_400);
    let (bust, before) =
        (BustTrade { trade: exchange_messages::TradeId(1), act: act() }, venue.cash(SAVINGS));
    assert_eq!(
        lines(&venue.send_with(&bust, &exchange_messages::operators::UnlessDebt(1))),
        ["refused: InsufficientFunds"]
    );
    assert_eq!((venue.cash(SAVINGS), venue.cash(VAULT), venue.position(SAVINGS)), (before, (0, 0), 40));
    venue.send(&bust);
    assert_eq!((venue.cash(VAULT).0, venue.replica.machine().unpaid_debts()), (-356_400, 1));
    let command = for_account(VAULT, order(BOB, "x", Buy, 10, 50));
    assert_eq!(reason(&venue.send(&command)), RejectReason::InsufficientFunds);
    venue.money(VAULT, Transfer::Deposit, 1_000_000);
    assert_eq!(venue.run(&command), ["x accepted"]);
    assert_eq!(venue.replica.machine().unpaid_debts(), 0);
    venue.audit();
}

#[test]
fn a_corrected_trade_is_settled_anew_and_can_be_corrected_again() {
    let mut venue = traded();
    assert_eq!(
        venue.correct(1, 20, 100),
        ["b corrected to 20 at 100, fee 4000", "s corrected to 20 at 100, fee 2000", "BandsChanged"]
    );
    assert_eq!((venue.cash(SAVINGS).0, venue.cash(VAULT).0), (1_000_000 - 204_000, 198_000));
    assert_eq!((venue.position(SAVINGS), venue.position(VAULT)), (20, 80));
    for (qty, price) in [(0, 100), (15, 100), (20, 0), (20, 101), (10 << 40, 100), (10, 5 << 40)] {
        assert_eq!(venue.correct(1, qty, price), ["refused: OutOfRange"]);
    }
    assert_eq!(venue.correct(1, 30, 90), ["refused: OutOfRange"], "the quantity never rises");
    assert_eq!(venue.correct(1, 20, 90).len(), 3);
    assert_eq!(venue.bust(1).len(), 3);
    assert_eq!((venue.cash(SAVINGS).0, venue.cash(VAULT).0), (1_000_000, 0));
}

#[test]
fn only_the_last_trades_of_the_day_can_be_changed() {
    let mut venue = traded();
    for n in 2..=3 {
        venue.send(&for_account(VAULT, order(BOB, &format!("s{n}"), Sell, 10, 90)));
        venue.send(&for_account(SAVINGS, order(ALICE, &format!("b{n}"), Buy, 10, 90)));
    }
    assert_eq!(venue.bust(1), ["refused: UnknownTrade"], "two are kept");
    assert_eq!(venue.bust(2).len(), 2);
    assert_eq!(venue.bust(4), ["refused: UnknownTrade"]);
    venue.phase(Phase::Closed);
    venue.end_day();
    assert_eq!(venue.bust(3), ["refused: UnknownTrade"], "its day is over");
}

// The end of the day.

#[test]
fn the_day_ends_when_all_instruments_are_closed_and_frees_the_cl_ord_ids_of_closed_orders() {
    let mut venue = busy();
    let keeps = with_terms(for_account(SAVINGS, order(ALICE, "keeps", Buy, 20, 80)), |t| {
        t.time_in_force = TimeInForce::GoodTillCancel;
    });
    venue.send(&keeps);
    let command = support::replace_with_terms(replace(ALICE, "kept", "keeps", Buy, 10, 80), |t| {
        t.time_in_force = TimeInForce::GoodTillCancel;
    });
    venue.send(&command);
    assert_eq!(venue.end_day(), ["refused: MarketNotClosed"]);
    venue.phase(Phase::Closed);
    assert_eq!(venue.end_day(), ["refused: MarketNotClosed"], "there is another instrument");
    venue.run(&SetPhase { instrument: support::OTHER, phase: Phase::Closed, reserved: [0; 3], act: act() });
    assert_eq!(venue.end_day(), ["DayEnded", "TradingDayBegan"]);
    venue.phase(Phase::Continuous);
    assert_eq!(venue.run(&for_account(SAVINGS, order(ALICE, "a1", Buy, 10, 90))), ["a1 accepted"]);
    for text in ["kept", "keeps"] {
        let events = rejected(&venue.send(&for_account(SAVINGS, order(ALICE, text, Buy, 10, 90))));
        assert_eq!(events.0, RejectReason::DuplicateClOrdId, "{text}: its order lives");
        assert_ne!(events.1, OrderId(0));
    }
    assert!(venue.run(&cancel(ALICE, "x", "kept", Buy))[0].ends_with("Cancelled: Requested"));
    venue.audit();
}

// Invalid commands.

#[test]
fn a_definition_that_breaks_a_rule_is_refused_with_its_reason() {
    let mut venue = venue_with(|_| {});
    let code = |text: &[u8]| CurrencyCode::new(text).expect("short");
    let currency = |number, decimals, code| DefineCurrency {
        currency: CurrencyId(number),
        decimals,
        reserved: [0; 5],
        code,
    };
    for (command, why) in [
        (currency(0, 2, code(b"USD")), "OutOfRange"),
        (currency(4, 2, code(b"USD")), "OutOfRange"),
        (currency(2, 19, code(b"USD")), "OutOfRange"),
        (currency(2, 2, CurrencyCode::default()), "OutOfRange"),
        (currency(1, 2, code(b"USD")), "AlreadyDefined"),
        (currency(2, 2, code(b"EUR")), "AlreadyDefined"),
    ] {
        assert_eq!(venue.run(&command), [format!("refused: {why}")]);
    }
    let text = ParticipantName::new(b"X").expect("short");
    for (number, name, why) in [
        (0, text, "OutOfRange"),
        (8, text, "OutOfRange"),
        (3, ParticipantName::default(), "OutOfRange"),
        (1, text, "AlreadyDefined"),
    ] {
        let command = DefineParticipant { participant: ParticipantId(number), reserved: [0; 4], name };
        assert_eq!(venue.run(&command), [format!("refused: {why}")]);
    }
    for (account, participant, why) in
        [(0, 1, "OutOfRange"), (16, 1, "OutOfRange"), (5, 7, "UnknownParticipant"), (1, 1, "AlreadyDefined")]
    {
        let command = DefineAccount { account: AccountId(account), participant: ParticipantId(participant) };
        assert_eq!(venue.run(&command), [format!("refused: {why}")]);
    }
    for (session, participant, why) in
        [(0, 1, "OutOfRange"), (LIMITS.sessions, 1, "OutOfRange"), (1, 7, "UnknownParticipant")]
    {
        let command = AssignSession { session: SessionId(session), participant: ParticipantId(participant) };
        assert_eq!(venue.run(&command), [format!("refused: {why}")]);
    }
}

#[test]
fn an_instrument_that_breaks_a_rule_is_refused_as_a_whole() {
    let wrong: [fn(&mut InstrumentTerms); 18] = [
        |t| t.instrument = ACME,
        |t| t.instrument = InstrumentId(LIMITS.instruments),
        |t| t.symbol = Symbol::new(b"ACME").expect("short"),
        |t| t.symbol = Symbol::default(),
        |t| t.price_decimals = 13,
        |t| t.tick = Price(0),
        |t| t.tick = Price((1 << 40) + 1),
        |t| t.lot = Qty(0),
        |t| t.lot = Qty((1 << 40) + 1),
        |t| (t.bands.low, t.bands.high) = (Price(20), Price(10)),
        |t| t.bands.collar = Price(-1),
        |t| t.bands.reference = Price((1 << 40) + 1),
        |t| t.lead.participant = ParticipantId(7),
        |t| t.lead.share = 101,
        |t| t.maker_fee = 1_000_001,
        |t| t.taker_fee = 1_000_001,
        |t| t.currency = CurrencyId(3),
        |t| t.checks = Checks::Funds,
    ];
    let mut venue = venue_with(|_| {});
    let good = support::define(support::OTHER, b"BOLT");
    for (at, change) in wrong.into_iter().enumerate() {
        let mut terms = good.terms;
        change(&mut terms);
        assert_eq!(venue.run(&DefineInstrument { terms }), ["refused: InstrumentRefused"], "{at}");
    }
    let mut fine = good.terms;
    (fine.currency, fine.price_decimals) = (EUR, 5);
    assert_eq!(
        venue.run(&DefineInstrument { terms: fine }),
        ["refused: InstrumentRefused"],
        "finer than its money"
    );
    assert_eq!(venue.run(&good), ["InstrumentDefined"]);
}

#[test]
fn bands_lead_and_limits_are_refused_with_their_reasons() {
    let mut venue = venue_with(|_| {});
    for (low, high, collar) in [(-1, 0, 0), (0, (1 << 40) + 1, 0), (20, 10, 0), (0, 0, -5)] {
        assert_eq!(venue.bands(low, high, collar, 0), ["refused: OutOfRange"]);
    }
    let bands =
        SetBands { instrument: InstrumentId(7), reserved: [0; 4], bands: Bands::default(), act: act() };
    assert_eq!(venue.run(&bands), ["refused: UnknownInstrument"]);
    for (instrument, participant, share, why) in
        [(7, 1, 1, "UnknownInstrument"), (1, 7, 1, "UnknownParticipant"), (1, 1, 101, "OutOfRange")]
    {
        let lead = LeadMarketMaker { participant: ParticipantId(participant), share, reserved: [0; 3] };
        let command = SetLead { instrument: InstrumentId(instrument), lead, act: act() };
        assert_eq!(venue.run(&command), [format!("refused: {why}")]);
    }
    assert_eq!(venue.limits(AccountId(9), |_| {}), ["refused: UnknownAccount"]);
    assert_eq!(
        venue.limits(SAVINGS, |l| l.order_value = exchange_messages::Money(-1)),
        ["refused: OutOfRange"]
    );
    let limits = SetLimits {
        account: SAVINGS,
        instrument: InstrumentId(7),
        limits: RiskLimits::default(),
        act: act(),
    };
    assert_eq!(venue.run(&limits), ["refused: UnknownInstrument"]);
}

#[test]
fn reported_bands_contain_the_reference_price_in_force() {
    let mut venue = venue_with(|_| {});
    venue.bands(0, 0, 0, 100);
    let bands = Bands { low: Price(50), ..Bands::default() };
    let events = venue.send(&SetBands { instrument: ACME, reserved: [0; 4], bands, act: act() });
    let [support::SentEvent { body: support::OwnedEvent::BandsChanged(body), .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!(({ body.bands.low }, { body.bands.reference }), (Price(50), Price(100)));
}

#[test]
fn money_in_a_currency_that_does_not_exist_is_refused() {
    let mut venue = venue_with(|_| {});
    let command = MoveMoney {
        account: SAVINGS,
        currency: CurrencyId(3),
        direction: Transfer::Deposit,
        reserved: 0,
        amount: exchange_messages::Money(5),
        act: act(),
    };
    assert_eq!(venue.run(&command), ["refused: UnknownCurrency"]);
}
