//! Rules 4: limits are raised while the exchange runs, and a new exchange has them from its log.

use exchange::{EventSink, Exchange, Limits, Replica};
use exchange_messages::command::*;
use exchange_messages::extension::{Extended, LedgerIdCheck};
use exchange_messages::terms::*;
use exchange_messages::{AccountId, CurrencyCode, CurrencyId, InstrumentId, ParticipantId, ParticipantName};
use test_exchange::support::venue_under;
use test_exchange::support::{
    ACME, ALICE, BANK, BOB, HOUSE, LIMITS, TestVenue, VAULT, account_name, act, define, funds, lines, logon,
    open_account, order, transfer, venue_with_limits,
};
use wire::command::*;
use wire::{Nanos, Rules, Seq, SessionId};

const REFUSED: [&str; 1] = ["refused: OutOfRange"];

fn activate(venue: &mut TestVenue, rules: Rules) {
    venue.run(&RulesVersion { rules, reserved: [0; 4] });
}

fn raise(venue: &mut TestVenue, limit: EngineLimit, value: u32) -> Vec<String> {
    venue.run(&RaiseLimit { limit, reserved: [0; 3], value, act: act() })
}

#[test]
fn a_limit_is_only_raised_and_only_under_rules_4() {
    let mut venue = venue_under(Rules(3), LIMITS, funds);
    assert_eq!(raise(&mut venue, EngineLimit::Names, LIMITS.names + 1), REFUSED);
    activate(&mut venue, Rules(4));
    for value in [0, LIMITS.names - 1, LIMITS.names, exchange::limits::MAX_NAMES + 1] {
        assert_eq!(raise(&mut venue, EngineLimit::Names, value), REFUSED);
    }
    assert_eq!(raise(&mut venue, EngineLimit::Names, LIMITS.names + 1), ["LimitRaised"]);
    assert_eq!(raise(&mut venue, EngineLimit::Names, LIMITS.names + 1), REFUSED);
    assert_eq!(venue.replica.machine().limits().names, LIMITS.names + 1);
}

#[test]
fn each_raised_limit_gives_room_for_more() {
    let limits = Limits { resting_orders: 2, holdings: 2, trades: 1, ..LIMITS };
    let mut venue = venue_with_limits(limits, funds);
    let currency = |number, code| {
        let code = CurrencyCode::new(code).expect("short");
        DefineCurrency { currency: CurrencyId(number), decimals: 2, reserved: [0; 5], code }
    };
    let participant = |number| {
        let name = ParticipantName::new(b"LATE").expect("short");
        DefineParticipant { participant: ParticipantId(number), reserved: [0; 4], name }
    };
    let account = |account, participant| DefineAccount {
        account: AccountId(account),
        participant: ParticipantId(participant),
    };

    assert_eq!(venue.run(&currency(200, b"GBP")), REFUSED);
    assert_eq!(venue.run(&participant(900_000)), REFUSED);
    assert_eq!(venue.run(&account(900_000, 2)), REFUSED);
    assert_eq!(venue.run(&define(InstrumentId(60_000), b"LATE")), ["refused: InstrumentRefused"]);
    let assign = AssignSession { session: SessionId(900_000), participant: BANK };
    assert_eq!(venue.run(&assign), REFUSED);
    for (limit, value) in [
        (EngineLimit::Currencies, 201),
        (EngineLimit::Participants, 1_000_000),
        (EngineLimit::Accounts, 1_000_000),
        (EngineLimit::Instruments, 65_000),
        (EngineLimit::Sessions, 1_000_000),
    ] {
        assert_eq!(raise(&mut venue, limit, value), ["LimitRaised"]);
    }
    assert_eq!(venue.run(&currency(200, b"GBP")), ["CurrencyDefined"]);
    assert_eq!(venue.run(&participant(900_000)), ["ParticipantDefined"]);
    assert_eq!(venue.run(&account(900_000, 900_000)), ["AccountDefined"]);
    assert_eq!(venue.run(&define(InstrumentId(60_000), b"LATE")), ["InstrumentDefined"]);
    let late = SessionId(900_000);
    venue.run(&AssignSession { session: late, participant: ParticipantId(900_000) });
    venue.run(&logon(late));

    // The first holdings are those of savings and vault.
    for account in [VAULT, AccountId(900_000)] {
        venue.money(account, Transfer::Deposit, 1_000_000_000);
    }
    let deposit = MoveMoney {
        account: AccountId(900_000),
        currency: CurrencyId(200),
        direction: Transfer::Deposit,
        reserved: 0,
        amount: exchange_messages::Money(77),
        act: act(),
    };
    venue.run(&deposit);
    assert_eq!(venue.replica.machine().cash(AccountId(900_000), CurrencyId(200)).available.0, 77);
    let buy =
        |session, account, name: &str| NewOrder { account, ..order(session, name, Side::Buy, 10, 1_000) };
    for (number, name) in ["a", "b", "c"].into_iter().enumerate() {
        let expected =
            if number < 1 { "a accepted".to_owned() } else { format!("{name} refused: OpenOrdersLimit") };
        assert_eq!(venue.run(&buy(BOB, VAULT, name)), [expected]);
    }
    assert_eq!(raise(&mut venue, EngineLimit::RestingOrders, 1_000_000), ["LimitRaised"]);
    for number in 0..300 {
        let name = format!("d{number}");
        assert_eq!(venue.run(&buy(BOB, VAULT, &name)), [format!("{name} accepted")]);
    }
    venue.audit();

    assert_eq!(raise(&mut venue, EngineLimit::Holdings, 500_000), ["LimitRaised"]);
    assert_eq!(venue.run(&buy(late, AccountId(900_000), "late")), ["late accepted"]);
    venue.shares(AccountId(1), Transfer::Deposit, 1_000);
    assert_eq!(raise(&mut venue, EngineLimit::Trades, 3), ["LimitRaised"]);
    for number in 0..5 {
        let sell =
            NewOrder { account: AccountId(1), ..order(ALICE, &format!("s{number}"), Side::Sell, 10, 1_000) };
        assert_eq!(venue.run(&sell).len(), 3);
    }
    assert_eq!(venue.bust(2), ["refused: UnknownTrade"]);
    assert_eq!(venue.bust(3).len(), 2);
    venue.audit();
    let used = venue.replica.machine().limit_usage();
    let of = |limit| used.iter().find(|found| found.limit == limit).map(|found| (found.used, found.value));
    assert_eq!(of(EngineLimit::Trades), Some((3, 3)));
    assert_eq!(of(EngineLimit::Sessions), Some((900_001, 1_000_000)));
    assert_eq!(of(EngineLimit::Holdings), Some((3, 500_000)));
}

/// An engine with these limits in its configuration, and the state that the log of a new exchange gives it.
fn founded(rules: Rules, configured: Limits, in_log: Limits) -> Vec<u8> {
    let exchange = Exchange::new(configured).expect("small");
    let mut venue = TestVenue::of(Replica::new(exchange, EventSink::with_capacity(64)));
    activate(&mut venue, rules);
    for limit in EngineLimit::ALL {
        assert_eq!(raise(&mut venue, limit, in_log.get(limit)), ["LimitRaised"]);
    }
    venue.run(&define(ACME, b"ACME"));
    venue.run(&logon(ALICE));
    assert_eq!(raise(&mut venue, EngineLimit::Names, in_log.names - 1), REFUSED, "it is in use");
    venue.run(&order(ALICE, "a", Side::Buy, 10, 1_000));
    venue.audit();
    let mut state = Vec::new();
    venue.replica.machine().snapshot(&mut state).expect("a vector takes everything");
    state
}

#[test]
fn a_new_exchange_has_the_limits_of_its_log_and_not_those_of_each_engines_configuration() {
    let in_log = Limits { names: 500, sessions: 9, ..LIMITS };
    for rules in [Rules(4), exchange::RULES] {
        let expected = founded(rules, in_log, in_log);
        assert_eq!(founded(rules, LIMITS, in_log), expected);
        assert_eq!(founded(rules, Limits { names: 9, sessions: 2, trades: 1, ..LIMITS }, in_log), expected);
    }
}

/// Bob's participant has used an id so long ago that the engine has forgotten it. Alice sends a transfer with the same id, which is new among
/// those of her participant, and her gateway says so. Before it arrives, her session is moved to Bob's participant. Returns the answer.
fn transfer_of_a_moved_session(rules: Rules, later: Nanos, check: fn(Seq) -> LedgerIdCheck) -> Vec<String> {
    let mut venue =
        test_exchange::support::venue_under(rules, Limits { names: 8, resting_orders: 4, ..LIMITS }, funds);
    let complete = |venue: &TestVenue| LedgerIdCheck::unused_up_to(venue.log.last.seq);
    venue.run(&open_account(BOB, "bob", "open"));
    venue.run(&open_account(BOB, "shop", "open-2"));
    let bob = venue.replica.machine().account(&account_name("bob")).expect("it is open");
    venue.money(bob, Transfer::Deposit, 1_000);
    let first = venue.log.last.seq.next();
    assert_eq!(venue.run(&transfer(BOB, "rent", "bob", "shop", 100)), ["rent Immediate: 100, 900 left"]);
    for number in 0..20 {
        let body = transfer(BOB, &format!("t{number}"), "bob", "shop", 1);
        let extension = complete(&venue);
        assert!(lines(&venue.send(&Extended { body, extension }))[0].contains("Immediate"));
    }
    let looked_up = check(if check(Seq(7)).first().is_some() { first } else { venue.log.last.seq });
    venue.run(&AssignSession { session: ALICE, participant: BANK });
    venue.log.now = Nanos(venue.log.now.0 + later.0);
    let body = transfer(ALICE, "rent", "bob", "shop", 100);
    let answer = lines(&venue.send(&Extended { body, extension: looked_up }));
    if rules >= Rules(4) {
        // The gateway learns of the move, and looks among the ids of the other participant.
        let extension = LedgerIdCheck::first_used_by(first);
        venue.log.now = Nanos(venue.log.now.0 + 60 * Nanos::SECOND.0);
        let again = lines(&venue.send(&Extended { body, extension }));
        assert_eq!(again, ["rent refused as before: DuplicateClOrdId"]);
    }
    answer
}

#[test]
fn a_transfer_is_not_executed_twice_if_its_session_is_moved_while_it_is_on_its_way() {
    let unused = LedgerIdCheck::unused_up_to;
    let executed = transfer_of_a_moved_session(Rules(3), Nanos(0), unused);
    assert_eq!(executed, ["rent Immediate: 100, 780 left"], "it is, before rules 4");
    for rules in [Rules(4), exchange::RULES] {
        assert_eq!(transfer_of_a_moved_session(rules, Nanos(0), unused), ["rent refused: IdUnchecked"]);
        let minute = Nanos(60 * Nanos::SECOND.0);
        assert_eq!(transfer_of_a_moved_session(rules, minute, unused), ["rent refused: IdUnchecked"]);
        // A first command that the gateway names may be one of the former participant.
        let used = LedgerIdCheck::first_used_by;
        assert_eq!(transfer_of_a_moved_session(rules, Nanos(0), used), ["rent refused: IdUnchecked"]);
        let settled = transfer_of_a_moved_session(rules, minute, used);
        assert_eq!(settled, ["rent refused as before: DuplicateClOrdId"]);
    }
}

#[test]
fn a_session_that_gets_its_first_participant_counts_as_not_moved() {
    let mut venue = venue_with_limits(LIMITS, funds);
    let late = SessionId(7);
    for participant in [BANK, BANK] {
        venue.run(&AssignSession { session: late, participant });
    }
    let state = |venue: &TestVenue| {
        let mut state = Vec::new();
        venue.replica.machine().snapshot(&mut state).expect("a vector takes everything");
        state
    };
    // The state gets a record when a session first changes hands.
    let before = state(&venue);
    venue.run(&AssignSession { session: late, participant: HOUSE });
    assert_eq!(state(&venue).len(), before.len() + 20);
}
