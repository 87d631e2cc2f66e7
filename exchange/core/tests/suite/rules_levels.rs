//! Allocation among the orders of one price: lead market maker and pro rata.

use exchange_messages::command::SetLead;
use exchange_messages::terms::{Algorithm, LeadMarketMaker, SelfTrade, Side};
use exchange_messages::{ParticipantId, Qty};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, CAROL, HOUSE, SAVINGS, TestVenue, VAULT, cl_ord_id, for_account, order, venue_with,
    with_terms,
};

use Side::{Buy, Sell};

fn lead(share: u8) -> TestVenue {
    venue_with(|t| {
        t.algorithm = Algorithm::LeadMarketMaker;
        t.lead = LeadMarketMaker { participant: HOUSE, share, reserved: [0; 3] };
    })
}

fn pro_rata() -> TestVenue {
    venue_with(|t| t.algorithm = Algorithm::ProRata)
}

/// ClOrdID and quantity of the resting orders' fills.
fn shares(events: &[String]) -> Vec<String> {
    let makers = events.iter().filter(|line| line.ends_with("(Maker)"));
    makers.map(|line| line.replace(" at 100 (Maker)", "").replace("filled ", "")).collect()
}

#[test]
fn the_lead_market_maker_gets_its_share_first_and_the_rest_goes_by_time() {
    let mut venue = lead(50);
    venue.send(&for_account(VAULT, order(BOB, "b", Sell, 50, 100)));
    venue.send(&for_account(SAVINGS, order(ALICE, "lead1", Sell, 20, 100)));
    venue.send(&for_account(SAVINGS, order(CAROL, "lead2", Sell, 60, 100)));
    let events = venue.run(&for_account(VAULT, order(BOB, "x", Buy, 70, 100)));
    assert_eq!(
        shares(&events),
        ["b 40", "lead1 20", "lead2 10"],
        "30 for the lead: half of 70, down to a lot"
    );
    venue.audit();
}

#[test]
fn the_lead_market_makers_unused_share_goes_to_the_others() {
    let mut venue = lead(100);
    venue.send(&for_account(VAULT, order(BOB, "b", Sell, 50, 100)));
    venue.send(&for_account(SAVINGS, order(ALICE, "lead", Sell, 10, 100)));
    let events = venue.run(&for_account(VAULT, order(BOB, "x", Buy, 40, 100)));
    assert_eq!(shares(&events), ["b 30", "lead 10"]);
}

#[test]
fn without_a_lead_market_maker_the_level_is_filled_by_time() {
    let mut venue = lead(50);
    let no_lead = LeadMarketMaker { participant: ParticipantId(0), share: 50, reserved: [0; 3] };
    assert_eq!(
        venue.run(&SetLead { instrument: support::ACME, lead: no_lead, act: support::act() }),
        ["LeadChanged"]
    );
    venue.send(&for_account(VAULT, order(BOB, "b", Sell, 50, 100)));
    venue.send(&for_account(SAVINGS, order(ALICE, "a", Sell, 50, 100)));
    assert_eq!(shares(&venue.run(&for_account(VAULT, order(BOB, "x", Buy, 60, 100)))), ["b 50", "a 10"]);
}

#[test]
fn pro_rata_allocates_by_size_in_whole_lots_and_the_rest_by_time() {
    let mut venue = pro_rata();
    for (text, qty) in [("small", 10), ("middle", 30), ("large", 60)] {
        venue.send(&for_account(VAULT, order(BOB, text, Sell, qty, 100)));
    }
    let events = venue.run(&for_account(SAVINGS, order(ALICE, "a", Buy, 50, 100)));
    assert_eq!(
        shares(&events),
        ["small 10", "middle 10", "large 30"],
        "0, 10 and 30, then the odd lot to the first"
    );
    assert_eq!(venue.queue(Sell), ["middle", "large"].map(cl_ord_id));
    venue.audit();
}

#[test]
fn an_iceberg_takes_part_with_its_shown_quantity_and_is_replenished_afterwards() {
    let mut venue = pro_rata();
    venue.send(&with_terms(for_account(VAULT, order(BOB, "ice", Sell, 60, 100)), |t| t.display = Qty(20)));
    venue.send(&for_account(VAULT, order(BOB, "b", Sell, 20, 100)));
    let events = venue.run(&for_account(SAVINGS, order(ALICE, "a", Buy, 60, 100)));
    assert_eq!(shares(&events), ["ice 20", "b 20", "ice 20"], "one round of 40, then one of 20");
    assert_eq!(venue.depth(Sell), [(100, 20, 0)]);
}

#[test]
fn self_trade_prevention_covers_the_whole_level_before_allocation() {
    let mut venue = pro_rata();
    venue.send(&for_account(VAULT, order(BOB, "b", Sell, 20, 100)));
    venue.send(&for_account(SAVINGS, order(CAROL, "own1", Sell, 20, 100)));
    venue.send(&for_account(SAVINGS, order(CAROL, "own2", Sell, 20, 100)));
    let command = with_terms(for_account(SAVINGS, order(ALICE, "a", Buy, 20, 100)), |t| {
        t.self_trade = SelfTrade::CancelOldest;
    });
    assert_eq!(
        venue.run(&command)[1..],
        [
            "own1 Cancelled: SelfTrade",
            "own2 Cancelled: SelfTrade",
            "b filled 20 at 100 (Maker)",
            "a filled 20 at 100 (Taker)"
        ]
    );
    venue.audit();
}
