//! Rules 11: an operator's decision reaches all that it must, and leaves everything else as it is.

use exchange_messages::InstrumentId;
use exchange_messages::command::{SetAccountStatus, SetPhase};
use exchange_messages::operators::{KeepHalts, Unchanged};
use exchange_messages::terms::{AccountStatus, Overdraft, Phase, Side, Transfer};
use test_exchange::support::{
    ACME, ALICE, BOB, LIMITS, SAVINGS, TestVenue, VAULT, act, define, for_account, funds, lines, order,
    venue_under, venue_with,
};
use wire::Rules;
use wire::command::RulesVersion;

fn set_status(status: AccountStatus, overdraft: Overdraft) -> SetAccountStatus {
    SetAccountStatus { account: SAVINGS, status, overdraft, reserved: [0; 2], act: act() }
}

fn with_two_bids(rules: Rules) -> TestVenue {
    let mut venue = venue_under(rules, LIMITS, funds);
    for (session, account, name) in [(ALICE, SAVINGS, "a"), (BOB, VAULT, "b")] {
        venue.money(account, Transfer::Deposit, 1_000_000_000);
        assert_eq!(
            venue.run(&for_account(account, order(session, name, Side::Buy, 10, 100))),
            [format!("{name} accepted")]
        );
    }
    venue
}

#[test]
fn an_account_that_may_not_pay_loses_its_orders() {
    for status in [AccountStatus::Frozen, AccountStatus::ReceiveOnly] {
        let mut venue = with_two_bids(exchange::RULES);
        assert_eq!(venue.run(&set_status(status, Overdraft::Refused))[0], "a Cancelled: Operator");
        assert_eq!((venue.cash(SAVINGS), venue.queue(Side::Buy).len()), ((1_000_000_000, 0), 1));
        venue.audit();
    }
}

#[test]
fn an_account_that_was_frozen_before_loses_them_at_the_activation() {
    let mut venue = with_two_bids(Rules(10));
    venue.send(&set_status(AccountStatus::Frozen, Overdraft::Refused));
    assert_eq!(venue.queue(Side::Buy).len(), 2);
    let events = lines(&venue.send(&RulesVersion { rules: Rules(11), reserved: [0; 4] }));
    assert_eq!((events[0].as_str(), venue.queue(Side::Buy).len()), ("a Cancelled: Operator", 1));
}

#[test]
fn an_overdraft_that_is_not_named_stays() {
    let mut venue = venue_with(funds);
    venue.send(&set_status(AccountStatus::Open, Overdraft::Allowed));
    venue.send_with(&set_status(AccountStatus::Frozen, Overdraft::Refused), &Unchanged(1));
    assert_eq!(
        venue.replica.machine().account_status(SAVINGS),
        Some((AccountStatus::Frozen, Overdraft::Allowed))
    );
}

#[test]
fn the_end_of_a_general_halt_lifts_no_other_halt() {
    const ALL: InstrumentId = InstrumentId::ALL;
    let [news, meanwhile, listed] = [5, 6, 7].map(InstrumentId);
    let set = |instrument, phase| SetPhase { instrument, phase, reserved: [0; 3], act: act() };
    let halted = |venue: &TestVenue| {
        [ACME, news, meanwhile, listed]
            .map(|id| venue.replica.machine().instrument(id).unwrap().terms.phase == Phase::Halted)
    };
    let mut venue = venue_with(|_| {});
    venue.send(&define(news, b"NEWS"));
    venue.send(&define(meanwhile, b"MEANWHILE"));
    venue.send(&set(news, Phase::Halted));
    venue.send(&set(ALL, Phase::Halted));
    venue.send(&set(meanwhile, Phase::Halted));
    venue.send(&define(listed, b"LISTED"));
    venue.send_with(&set(ALL, Phase::Continuous), &KeepHalts(1));
    assert_eq!(halted(&venue), [true; 4]);
    for phase in [Phase::Continuous, Phase::Closed, Phase::Continuous] {
        venue.send(&set(ALL, phase));
        assert_eq!(halted(&venue), [false, true, true, false]);
    }
    venue.send(&set(news, Phase::Continuous));
    assert_eq!(halted(&venue), [false, false, true, false]);
}
