//! Mass quotes and market-maker protection.

use exchange::Exchange;
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::command::MassQuote;
use exchange_messages::command::*;
use exchange_messages::event::RejectReason;
use exchange_messages::quotes::{
    EntryName, Protection, PullAtHalt, PullOnDisconnect, QuantityProtection, QuoteAction, QuoteAnswer,
    QuoteEntry, QuoteSide, QuoteStatus, RejectedEntry, reported_id,
};
use exchange_messages::terms::*;
use exchange_messages::{
    AccountId, AttachmentKind, CommandKind, EventData, ExchangeEvent, InstrumentId, Price, Qty,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use test_exchange::support::*;
use wire::attachment::Attachment;
use wire::{AttachmentBuffer, Event, MAX_FRAME_LEN, Nanos, Rules, SessionId};
use zerocopy::IntoBytes;

const OTHER: InstrumentId = InstrumentId(2);

/// Two instruments with tick 5 and lot 10.
fn start(change: impl Fn(&mut InstrumentTerms)) -> TestVenue {
    let mut venue = venue_with(&change);
    let mut terms = define(OTHER, b"OTHER").terms;
    change(&mut terms);
    venue.send(&DefineInstrument { terms });
    venue
}

fn account(session: SessionId) -> AccountId {
    if session == BOB { VAULT } else { SAVINGS }
}

fn request(session: SessionId) -> MassQuote {
    MassQuote {
        session,
        client_seq: 2,
        id: cl_ord_id("q"),
        account: account(session),
        protection: Protection::default(),
        action: QuoteAction::Quote,
        self_trade: SelfTrade::Allow,
        post_only: PostOnly::No,
        resets_protection: false,
        is_quiet: false,
        reserved: [0; 3],
    }
}

fn protected(session: SessionId, fills: u32, window_ms: u32) -> MassQuote {
    MassQuote { protection: Protection { fills, window_ms }, ..request(session) }
}

/// Each side is a quantity and a price.
fn entry(id: &str, instrument: InstrumentId, bid: (u64, i64), offer: (u64, i64)) -> QuoteEntry {
    let side = |(qty, price)| QuoteSide { price: Price(price), qty: Qty(qty) };
    QuoteEntry {
        name: EntryName { id: cl_ord_id(id), instrument, ..EntryName::default() },
        bid: side(bid),
        offer: side(offer),
        refusal: 0,
    }
}

fn stamp(venue: &mut TestVenue, command: &MassQuote, entries: &[QuoteEntry]) -> Vec<u8> {
    stamp_with(venue, command, entries, AttachmentBuffer::default())
}

fn stamp_with(
    venue: &mut TestVenue,
    command: &MassQuote,
    entries: &[QuoteEntry],
    mut attached: AttachmentBuffer,
) -> Vec<u8> {
    let mut bytes = [0; MAX_FRAME_LEN];
    let length = wire::frame::write_body(
        &mut bytes,
        Log::origin(GATEWAY, INCARNATION),
        CommandKind::MassQuote as u8,
        command.as_bytes(),
    );
    let mut bytes = bytes[..length].to_vec();
    attached.add_bytes(AttachmentKind::QuoteEntries, entries.as_bytes());
    wire::frame::attach(&mut bytes, attached.get());
    venue.log.stamp_frame(bytes)
}

fn quote(venue: &mut TestVenue, command: &MassQuote, entries: &[QuoteEntry]) -> Vec<String> {
    let frame = stamp(venue, command, entries);
    venue.apply(&frame);
    venue.audit();
    last_events(venue)
}

/// The same for a mass quote of Alice with a setting.
fn quote_with(venue: &mut TestVenue, setting: &impl Attachment, entries: &[QuoteEntry]) {
    let frame = stamp_with(venue, &request(ALICE), entries, AttachmentBuffer::of(setting));
    venue.apply(&frame);
}

fn take(
    venue: &mut TestVenue,
    id: &str,
    instrument: InstrumentId,
    side: Side,
    qty: u64,
    price: i64,
) -> Vec<String> {
    venue.send(&for_account(
        VAULT,
        with_terms(order(BOB, id, side, qty, price), |terms| terms.instrument = instrument),
    ));
    venue.audit();
    last_events(venue)
}

/// The events of the last command as lines. Those without a report are in brackets.
fn last_events(venue: &TestVenue) -> Vec<String> {
    let line = |bytes: &[u8]| {
        let mut bytes = bytes.to_vec();
        wire::event::set_publisher(&mut bytes, wire::event::PublishingEngine::default());
        let event = Event::read(&bytes).unwrap();
        let attached = event.attachments();
        let (order, what) = match event.stored().unwrap() {
            EventData::Accepted(body) => (body.order, "accepted".to_owned()),
            EventData::Restated(body) => (body.order, "reduced".to_owned()),
            EventData::Cancelled(body) => (body.order, "cancelled".to_owned()),
            EventData::Filled(body) => (body.order, format!("filled {}", { body.last_qty })),
            EventData::MassCancelled(body) => {
                let answer: QuoteAnswer = attached.value().unwrap();
                let rejected = RejectedEntry::all_of(attached)
                    .iter()
                    .map(|entry| format!(", {} {:?}", entry.name.id, entry.reasons()));
                return format!(
                    "{}: {:?} {}{}",
                    { event.header().session },
                    answer.status,
                    { body.count },
                    rejected.collect::<String>()
                );
            }
            other => return format!("{:?}", other.kind()),
        };
        let line = format!("{} {:?} {what}", reported_id(order.cl_ord_id, attached), order.terms.side);
        if attached.get(AttachmentKind::Requoted).is_some() { format!("[{line}]") } else { line }
    };
    venue.replica.events().map(line).collect()
}

fn sides(venue: &TestVenue) -> [Vec<(i64, u64, u32)>; 2] {
    [book(venue, Side::Buy), book(venue, Side::Sell)]
}

#[test]
fn new_quotes_replace_both_old_ones_before_they_can_trade_with_them() {
    let venue = &mut start(|_| {});
    assert_eq!(
        quote(venue, &request(ALICE), &[entry("a", ACME, (10, 95), (20, 100))]),
        ["[a Buy accepted]", "[a Sell accepted]", "1: Accepted 0"]
    );
    let moved = quote(venue, &request(ALICE), &[entry("b", ACME, (10, 105), (20, 110))]);
    assert_eq!(
        moved,
        ["[a Buy cancelled]", "[a Sell cancelled]", "[b Buy accepted]", "[b Sell accepted]", "1: Accepted 2"]
    );
    quote(venue, &request(CAROL), &[entry("c", ACME, (10, 105), (0, 0))]);
    quote(venue, &request(ALICE), &[entry("d", ACME, (10, 105), (0, 0))]);
    assert_eq!(sides(venue), [vec![(105, 20, 2)], vec![]], "each session has its own");
}

#[test]
fn a_quote_keeps_its_place_unless_its_price_changes_or_it_grows() {
    for (qty, first) in [(20, "b Buy filled 10"), (10, "b Buy filled 10"), (30, "c Buy filled 10")] {
        let venue = &mut start(|_| {});
        quote(venue, &request(ALICE), &[entry("a", ACME, (20, 95), (0, 0))]);
        quote(venue, &request(CAROL), &[entry("c", ACME, (20, 95), (0, 0))]);
        quote(venue, &request(ALICE), &[entry("b", ACME, (qty, 95), (0, 0))]);
        assert_eq!(book(venue, Side::Buy), [(95, 20 + qty, 2)]);
        assert_eq!(take(venue, "t", ACME, Side::Sell, 10, 95)[1], first);
    }
}

#[test]
fn a_rejected_side_leaves_no_old_quote() {
    let refused =
        QuoteEntry { refusal: RejectReason::OffTick as u8, ..entry("b", ACME, (10, 95), (10, 100)) };
    let cases = [
        (entry("b", ACME, (10, 96), (10, 100)), "1: Accepted 1, b [Some(OffTick), None]", 1),
        (entry("b", ACME, (5, 95), (10, 100)), "1: Accepted 1, b [Some(OffLot), None]", 1),
        (
            entry("b", ACME, (10, 100), (10, 100)),
            "1: Accepted 2, b [Some(UnsupportedOrder), Some(UnsupportedOrder)]",
            0,
        ),
        (refused, "1: Accepted 2, b [Some(OffTick), Some(OffTick)]", 0),
    ];
    for (new, answer, offers) in cases {
        let venue = &mut start(|_| {});
        quote(venue, &request(ALICE), &[entry("a", ACME, (10, 95), (10, 100))]);
        assert_eq!(quote(venue, &request(ALICE), &[new]).last().unwrap(), answer);
        assert_eq!(sides(venue).map(|levels| levels.len()), [0, offers]);
    }
}

#[test]
fn quotes_end_as_orders_do_and_only_a_mass_quote_changes_them() {
    let endings: [fn(&mut TestVenue); 5] = [
        |venue| _ = quote(venue, &MassQuote { action: QuoteAction::CancelAll, ..request(ALICE) }, &[]),
        |venue| {
            _ = quote(
                venue,
                &MassQuote { action: QuoteAction::Cancel, ..request(ALICE) },
                &[entry("x", ACME, (10, 95), (0, 0))],
            );
        },
        |venue| _ = venue.send(&mass_cancel(ALICE, "all", MassScope::Session)),
        |venue| _ = venue.kill_switch(HOUSE, Trading::Stopped),
        |venue| _ = venue.go_through(&[Phase::ClosingAuction, Phase::Closed]),
    ];
    for end in endings {
        let venue = &mut start(|_| {});
        quote(venue, &request(ALICE), &[entry("a", ACME, (10, 95), (10, 100))]);
        let id = venue.queue(Side::Buy)[0].to_string();
        assert_eq!(venue.run(&replace(ALICE, "r", &id, Side::Buy, 20, 95)), ["r refused: OrderMismatch"]);
        end(venue);
        venue.audit();
        assert_eq!(sides(venue), [[]; 2]);
    }
}

#[test]
fn too_many_fills_pull_the_quotes_of_all_sessions_of_the_participant_until_it_resets() {
    let venue = &mut start(|_| {});
    let both = [entry("a", ACME, (50, 95), (0, 0)), entry("b", OTHER, (50, 95), (0, 0))];
    quote(venue, &protected(ALICE, 2, 100), &both);
    quote(venue, &request(CAROL), &[entry("c", ACME, (0, 0), (50, 200))]);
    venue.send(&for_account(SAVINGS, order(ALICE, "order", Side::Buy, 10, 50)));
    take(venue, "1", ACME, Side::Sell, 10, 95);
    // The window has passed.
    venue.log.now.0 += Nanos::from_millis(100).0;
    assert_eq!(take(venue, "2", ACME, Side::Sell, 10, 95).len(), 3);
    quote(venue, &protected(ALICE, 2, 100), &both);
    let events = take(venue, "3", OTHER, Side::Sell, 10, 95);
    assert_eq!(
        events[3..],
        ["a Buy cancelled", "b Buy cancelled", "1: Pulled 2", "c Sell cancelled", "3: Pulled 1"]
    );
    // This one was sent before the notice arrived.
    assert_eq!(quote(venue, &request(CAROL), &both), ["3: Suspended 0"]);
    assert_eq!(sides(venue), [vec![(50, 10, 1)], vec![]], "orders stay");
    assert_eq!(quote(venue, &MassQuote { resets_protection: true, ..request(ALICE) }, &both).len(), 3);
    assert_eq!(take(venue, "4", ACME, Side::Sell, 10, 95).len(), 3);
    assert_eq!(take(venue, "5", ACME, Side::Sell, 10, 95).last().unwrap(), "1: Pulled 2");
}

#[test]
fn the_protection_acts_between_the_entries_of_one_mass_quote() {
    let bids = [entry("a", ACME, (50, 95), (0, 0)), entry("b", OTHER, (50, 95), (0, 0))];
    let offers = [entry("x", ACME, (0, 0), (10, 95)), entry("y", OTHER, (0, 0), (10, 95))];
    for (maker, taker) in [(1, 0), (0, 1)] {
        let venue = &mut start(|_| {});
        quote(venue, &protected(ALICE, maker, 100), &bids);
        let events = quote(venue, &protected(BOB, taker, 100), &offers);
        assert_eq!(events.iter().filter(|line| line.contains("filled")).count(), 2, "{events:?}");
    }
}

#[test]
fn a_limit_on_quantity_or_net_quantity_pulls_the_quotes_of_its_instrument_or_group() {
    let both = [entry("a", ACME, (2_000, 95), (2_000, 105)), entry("b", OTHER, (2_000, 95), (0, 0))];
    let (sell, buy, other) = ((ACME, Side::Sell, 95), (ACME, Side::Buy, 105), (OTHER, Side::Sell, 95));
    for ((group, qty, net_qty), trades, pulled) in [
        ((0, 1_500, 0), [sell, other, buy], Some("1: Pulled 2")),
        ((7, 2_500, 0), [sell, other, buy], Some("1: Pulled 3")),
        ((0, 2_500, 0), [sell, other, buy], None),
        ((7, 0, 1_500), [sell, buy, other], None),
        ((0, 0, 1_500), [sell, other, sell], Some("1: Pulled 1")),
    ] {
        let venue = &mut start(|_| {});
        let limit =
            QuantityProtection { group, window_ms: 100, decimals: 0, qty: Qty(qty), net_qty: Qty(net_qty) };
        quote_with(venue, &limit, &both);
        let mut notices = Vec::new();
        for (nth, (instrument, side, price)) in trades.into_iter().enumerate() {
            notices.push(
                take(venue, &nth.to_string(), instrument, side, 1_000, price)
                    .into_iter()
                    .find(|line| line.contains("Pulled")),
            );
        }
        assert_eq!(notices, [None, None, pulled.map(str::to_owned)], "{limit:?}");
        let is_suspended =
            |venue: &mut TestVenue, entries| quote(venue, &request(ALICE), entries) == ["1: Suspended 0"];
        assert_eq!(is_suspended(venue, &both[..1]), pulled.is_some(), "{limit:?}");
        assert_eq!(is_suspended(venue, &both[1..]), pulled.is_some() && group != 0, "{limit:?}");
        quote(venue, &MassQuote { resets_protection: true, ..request(ALICE) }, &both);
        assert!(!is_suspended(venue, &both));
    }
}

#[test]
fn a_halt_or_a_disconnect_pulls_the_quotes_of_those_who_ask_for_it_and_no_order() {
    let logout =
        SessionLogout { session: ALICE, client_seq: 3, reason: LogoutReason::Gateway, reserved: [0; 7] };
    for (halts, asks) in [(true, 1), (true, 0), (false, 1), (false, 0)] {
        let venue = &mut start(|_| {});
        let entries = [entry("a", ACME, (10, 95), (0, 0))];
        venue.send(&for_account(SAVINGS, order(ALICE, "order", Side::Buy, 10, 50)));
        if halts {
            quote_with(venue, &PullAtHalt(asks), &entries);
            venue.phase(Phase::Halted);
        } else {
            quote_with(venue, &PullOnDisconnect(asks), &entries);
            venue.send(&logout);
        }
        assert_eq!(book(venue, Side::Buy).len(), 2 - usize::from(asks), "halt: {halts}");
    }
}

fn with_corridor() -> TestVenue {
    let mut venue = start(|_| {});
    let controls =
        PriceControls { dynamic_corridor: Corridor(200), interruption_ms: 1_000, ..PriceControls::default() };
    let bands = Bands { reference: Price(1_000), ..Bands::default() };
    venue.send_with(&SetBands { instrument: ACME, reserved: [0; 4], bands, act: act() }, &controls);
    venue
}

#[test]
fn the_entries_of_one_mass_quote_do_not_walk_the_price_through_the_corridor() {
    let venue = &mut with_corridor();
    let prices = [1_015, 1_030, 1_045];
    prices.iter().for_each(|price| _ = take(venue, &price.to_string(), ACME, Side::Sell, 10, *price));
    let events = quote(venue, &request(ALICE), &prices.map(|price| entry("e", ACME, (10, price), (0, 0))));
    assert_eq!(events.iter().filter(|line| line.contains("filled")).count(), 2, "{events:?}");
    assert!(events.contains(&"PhaseChanged".to_owned()), "{events:?}");
}

#[test]
fn an_order_that_would_only_meet_its_owners_does_not_interrupt_trading() {
    for (self_trade, interrupts) in
        [(SelfTrade::CancelNewest, false), (SelfTrade::CancelOldest, false), (SelfTrade::Allow, true)]
    {
        let venue = &mut with_corridor();
        take(venue, "far", ACME, Side::Sell, 10, 1_100);
        let own = with_terms(order(BOB, "own", Side::Buy, 10, 1_100), |terms| terms.self_trade = self_trade);
        venue.send(&for_account(VAULT, own));
        assert_eq!(last_events(venue).contains(&"PhaseChanged".to_owned()), interrupts, "{self_trade:?}");
    }
}

#[test]
fn a_mass_quote_of_another_gateway_changes_nothing() {
    let venue = &mut start(|_| {});
    venue.send_from(wire::NodeId(11), INCARNATION, &logon(ALICE));
    assert_eq!(
        quote(venue, &request(ALICE), &[entry("a", ACME, (10, 95), (0, 0))]),
        [format!("1: {:?} 0", QuoteStatus::Rejected)]
    );
}

fn restored(exchange: &Exchange, limits: exchange::Limits) -> Exchange {
    let mut bytes = Vec::new();
    exchange.snapshot(&mut bytes).unwrap();
    Exchange::new(limits).unwrap().restore(&mut &bytes[..]).unwrap()
}

/// The properties: the audit holds, so exactly the money of open orders is withheld; no session has a quote that its last entry has not
/// stated; and an engine that starts from a snapshot has the same events.
#[test]
fn random_quotes_keep_the_invariants_also_after_a_restart() {
    // So few ClOrdIDs that quotes make the engine forget them.
    let limits = exchange::Limits { names: 300, resting_orders: 64, ..LIMITS };
    let mut seen = BTreeMap::<&str, u32>::new();
    for seed in 0..8 {
        let mut random = SmallRng::seed_from_u64(seed);
        let venue = &mut venue_with_limits(limits, funds);
        for account in [SAVINGS, VAULT] {
            venue.money(account, Transfer::Deposit, 3_000_000);
            venue.shares(account, Transfer::Deposit, 150);
        }
        let mut stated = BTreeMap::new();
        for _ in 0..400 {
            venue.log.now.0 += random.random_range(0..2_000_000);
            let session = [ALICE, BOB, CAROL][random.random_range(0..3)];
            let mut side = |low: i64| (10 * random.random_range(0..6), low + 5 * random.random_range(0..4));
            let entries: Vec<_> = (0..3).map(|_| entry("e", ACME, side(90), side(100))).collect();
            let entries = &entries[random.random_range(0..3)..];
            let self_trade = SelfTrade::ALL[random.random_range(0..SelfTrade::ALL.len())];
            let command = MassQuote {
                self_trade,
                resets_protection: random.random_ratio(1, 3),
                ..protected(session, 3, 10)
            };
            let frame = stamp(venue, &command, entries);
            let mut copy = restored(venue.replica.machine(), limits);
            let mut sink = exchange::EventSink::with_capacity(8);
            // The numbers of quotes follow from those of events.
            (1..venue.replica.outbound().0).for_each(|_| {
                sink.announce(&exchange_messages::event::RulesActivated {
                    rules: Rules(6),
                    reserved: [0; 4],
                });
            });
            execute(&mut copy, &wire::Frame::read(&frame).unwrap(), &mut sink);
            venue.apply(&frame);
            venue.audit();
            assert!(sink.iter().eq(venue.replica.events()), "seed {seed}");
            let events = last_events(venue);
            for word in ["filled", "Pulled", "Suspended", "reduced", "Insufficient"] {
                *seen.entry(word).or_default() += u32::from(events.iter().any(|line| line.contains(word)));
            }
            stated.insert(session, *entries.last().unwrap());
            for side in [Side::Buy, Side::Sell] {
                for (price, qty, _) in book(venue, side) {
                    let quotes = stated
                        .values()
                        .map(|entry| entry.side(side))
                        .filter(|quote| { quote.price } == Price(price));
                    assert!(qty <= quotes.map(|quote| { quote.qty }.0).sum(), "seed {seed}: {events:?}");
                }
            }
        }
    }
    assert!(seen.values().all(|count| *count > 10), "{seen:?}");
}
