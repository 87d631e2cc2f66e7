//! The end of the day in an exchange that never closes, and mass cancels with an idempotency key.

use exchange_messages::InstrumentId;
use exchange_messages::attachment::{IdempotentCancel, KeepPhases};
use exchange_messages::command::{EndDay, MassCancel};
use exchange_messages::terms::{MassScope, Phase, Side, TimeInForce, Transfer};
use test_exchange::support::{
    ACME, ALICE, BOB, SAVINGS, TestVenue, VAULT, act, for_account, funds, lines, mass_cancel, order,
    venue_with, with_terms,
};

fn end_day(venue: &mut TestVenue) -> Vec<String> {
    lines(&venue.send_with(&EndDay { act: act() }, &KeepPhases(1)))
}

#[test]
fn day_orders_expire_and_the_phase_stays() {
    for phase in [Phase::Continuous, Phase::Halted] {
        let mut venue = venue_with(|_| {});
        venue.send(&order(ALICE, "day", Side::Buy, 10, 90));
        venue.send(&with_terms(order(ALICE, "lasting", Side::Buy, 10, 90), |terms| {
            terms.time_in_force = TimeInForce::GoodTillCancel;
        }));
        venue.phase(phase);
        let events = end_day(&mut venue);
        assert!(events.contains(&"day Expired: Expired".to_owned()), "{events:?}");
        assert_eq!(venue.depth(Side::Buy), [(90, 10, 0)]);
        assert_eq!({ venue.replica.machine().instrument(ACME).unwrap().terms.phase }, phase);
    }
}

#[test]
fn a_trade_can_be_busted_after_the_day_has_ended_and_its_holding_was_freed() {
    let mut venue = venue_with(funds);
    venue.shares(VAULT, Transfer::Deposit, 10);
    venue.money(SAVINGS, Transfer::Deposit, 1_000_000);
    let (cash, shares) = (venue.cash(VAULT), venue.position(VAULT));
    venue.send(&for_account(VAULT, order(BOB, "s", Side::Sell, 10, 5)));
    venue.send(&for_account(SAVINGS, order(ALICE, "b", Side::Buy, 10, 5)));
    assert_eq!(venue.position(VAULT), 0);
    end_day(&mut venue);
    assert_eq!(venue.replica.machine().holding(SAVINGS, ACME).day_volume, 0);
    let events = venue.bust(1);
    assert!(events.iter().any(|event| event.contains("busted")), "{events:?}");
    assert_eq!((venue.cash(VAULT), venue.position(VAULT)), (cash, shares));
    venue.audit();
}

#[test]
fn a_retried_mass_cancel_spares_newer_orders_and_its_key_has_one_scope() {
    let mut venue = venue_with(|_| {});
    let cancel_all = |venue: &mut TestVenue, key: &str| {
        let request =
            MassCancel { instrument: InstrumentId(0), ..mass_cancel(ALICE, key, MassScope::Session) };
        lines(&venue.send_with(&request, &IdempotentCancel(InstrumentId(0))))
    };
    venue.send(&order(ALICE, "old", Side::Buy, 10, 90));
    let first = cancel_all(&mut venue, "key");
    venue.send(&order(ALICE, "new", Side::Buy, 10, 90));
    assert_eq!(cancel_all(&mut venue, "key"), first[1..]);
    let other =
        lines(&venue.send_with(&mass_cancel(ALICE, "key", MassScope::Instrument), &IdempotentCancel(ACME)));
    assert!(other[0].contains("DuplicateClOrdId"), "{other:?}");
    assert_eq!(venue.queue(Side::Buy).len(), 1);
    for round in 0..200 {
        venue.send(&order(ALICE, &format!("o{round}"), Side::Buy, 10, 90));
        cancel_all(&mut venue, &format!("k{round}"));
        assert!(venue.queue(Side::Buy).is_empty(), "a new key always finds room");
    }
}
