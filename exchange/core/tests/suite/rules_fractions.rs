//! Fractional quantities: what an order and a fill are worth, under rules 3.

use Side::{Buy, Sell};
use exchange::Exchange;
use exchange_messages::command::{MoveShares, NewOrder};
use exchange_messages::terms::{InstrumentTerms, Side, Transfer};
use exchange_messages::{CurrencyId, Qty};
use test_exchange::support::venue_under;
use test_exchange::support::{
    ALICE, BOB, EUR, LIMITS, OTHER, SAVINGS, TestVenue, VAULT, act, define, for_account, funds, lines, order,
    venue_with,
};
use wire::Rules;
use wire::command::RulesVersion;

fn rules(venue: &mut TestVenue, rules: u32) {
    assert_eq!(venue.run(&RulesVersion { rules: Rules(rules), reserved: [0; 4] }), ["RulesActivated"]);
}

/// The answer to the definition of an instrument with prices in cents and these decimals of its quantities.
fn define_with(
    venue: &mut TestVenue,
    decimals: u8,
    change: impl FnOnce(&mut InstrumentTerms),
) -> Vec<String> {
    let mut command = define(OTHER, b"BTC");
    let mut terms = command.terms.with_quantity_decimals(decimals);
    funds(&mut terms);
    terms.lot = Qty(1);
    change(&mut terms);
    command.terms = terms;
    venue.run(&command)
}

/// A venue with an instrument whose quantities have two decimals. Alice's account has 100 euros, Bob's 5.00
/// of the instrument.
fn fractional() -> TestVenue {
    let mut venue = venue_with(funds);
    assert_eq!(define_with(&mut venue, 2, |_| {}), ["InstrumentDefined"]);
    venue.money(SAVINGS, Transfer::Deposit, 1_000_000);
    let (instrument, direction) = (OTHER, Transfer::Deposit);
    let deposit =
        MoveShares { account: VAULT, instrument, direction, reserved: [0; 7], qty: Qty(500), act: act() };
    assert_eq!(lines(&venue.send(&deposit)).len(), 1);
    venue
}

fn in_btc(mut order: NewOrder) -> NewOrder {
    order.terms.instrument = OTHER;
    order
}

#[test]
fn a_fraction_is_worth_a_fraction_of_the_price() {
    let mut venue = fractional();
    // 0.50 at 10.00 is 5.0000; the higher fee is 2 %.
    venue.run(&in_btc(for_account(SAVINGS, order(ALICE, "b", Buy, 50, 1_000))));
    assert_eq!(venue.cash(SAVINGS), (1_000_000 - 51_000, 51_000));
    // 0.01 at 10.00 is 0.1000, with fees of 1 % and 2 %.
    venue.run(&in_btc(for_account(VAULT, order(BOB, "s", Sell, 1, 1_000))));
    assert_eq!(venue.cash(VAULT), (1_000 - 20, 0));
    assert_eq!(venue.cash(SAVINGS), (1_000_000 - 51_000 + 10, 51_000 - 1_020));
    venue.replica.machine().audit().expect("nothing was created or lost");
}

#[test]
fn a_currency_must_be_as_fine_as_the_value() {
    let mut venue = venue_with(funds);
    assert_eq!(define_with(&mut venue, 3, |_| {}), ["refused: InstrumentRefused"]);
    assert_eq!(define_with(&mut venue, 13, no_currency), ["refused: InstrumentRefused"]);
    assert_eq!(define_with(&mut venue, 12, no_currency), ["InstrumentDefined"]);
}

fn no_currency(terms: &mut InstrumentTerms) {
    (terms.currency, terms.checks) = (CurrencyId(0), exchange_messages::terms::Checks::None);
}

/// The byte that has the decimals was free before, and an instrument keeps what it was then.
#[test]
fn quantities_of_instruments_from_rules_2_stay_whole_numbers() {
    let mut venue = venue_under(Rules(2), LIMITS, funds);
    assert_eq!(define_with(&mut venue, 99, |_| {}), ["InstrumentDefined"]);
    rules(&mut venue, 3);
    venue.money(SAVINGS, Transfer::Deposit, 1_000_000);
    let mut bytes = Vec::new();
    venue.replica.machine().snapshot(&mut bytes).expect("a vector takes everything");
    let restored =
        Exchange::new(LIMITS).expect("small").restore(&mut bytes.as_slice()).expect("just written");
    let terms = restored.instrument(OTHER).expect("it was defined").terms;
    assert_eq!(terms.quantity_decimals(), 0);
    venue.run(&in_btc(for_account(SAVINGS, order(ALICE, "b", Buy, 1, 1_000))));
    let cash = venue.replica.machine().cash(SAVINGS, EUR);
    assert_eq!(cash.withheld.0, 102_000, "one at 10.00, and the fee");
}
