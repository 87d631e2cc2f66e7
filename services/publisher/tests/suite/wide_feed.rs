//! The wide feed has every order and trade in full, whatever ITCH's fields hold.

use crate::support::{each_event, limits, run_randomly};
use exchange_messages::command::DefineInstrument;
use exchange_messages::terms::{InstrumentTerms, Side};
use exchange_messages::{Price, Qty, Symbol};
use node::configuration::FeedFormat;
use persist::Reader;
use publisher::Feed;
use publisher::blocks::Blocks;
use std::collections::BTreeMap;
use test_exchange::support::{ACME, ALICE, BOB, LIMITS, TestVenue, logon, order};
use wire::Rules;
use wire::command::RulesVersion;

/// The widths of each message's fields after its head, as the specification has them: `None` for a price or a quantity, 0 for a symbol.
fn layout(kind: u8) -> &'static [Option<usize>] {
    const NUMBER: Option<usize> = None;
    const STOCK: Option<usize> = Some(0);
    match kind {
        b'S' => &[Some(1)],
        b'R' => &[STOCK, Some(2), NUMBER, Some(9), Some(4), Some(1)],
        b'H' => &[STOCK, Some(6)],
        b'A' => &[Some(8), Some(1), NUMBER, STOCK, NUMBER],
        b'E' => &[Some(8), NUMBER, Some(8)],
        b'C' => &[Some(8), NUMBER, Some(8), Some(1), NUMBER],
        b'X' => &[Some(8), NUMBER],
        b'D' | b'B' => &[Some(8)],
        b'U' => &[Some(8), Some(8), NUMBER, NUMBER],
        b'P' => &[Some(8), Some(1), NUMBER, STOCK, NUMBER, Some(8)],
        b'Q' => &[Some(8), STOCK, NUMBER, Some(8), Some(1)],
        b'I' => &[Some(8), Some(8), Some(1), STOCK, NUMBER, NUMBER, NUMBER, Some(2)],
        other => panic!("no such message is specified: {}", char::from(other)),
    }
}

/// The type and the fields of each wide message.
fn read(blocks: &Blocks) -> Vec<(u8, Vec<&[u8]>)> {
    let messages = blocks.iter().map(|message| {
        let mut rest = &message[11..];
        let widths = layout(message[0])
            .iter()
            .map(|width| width.map_or(8, |width| if width == 0 { 16 } else { width }));
        let fields = widths.map(|width| rest.split_off(..width).unwrap()).collect();
        assert!(rest.is_empty(), "{message:?}");
        (message[0], fields)
    });
    messages.collect()
}

fn number(field: &[u8]) -> u64 {
    field.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

#[test]
fn a_hundred_bitcoins_at_a_million_are_in_the_wide_feed_and_the_operator_of_itch_is_referred_to_it() {
    let (mut venue, mut itch, mut wide) =
        (TestVenue::blank(LIMITS), Feed::new(&limits()), Feed::with_format(&limits(), FeedFormat::Wide));
    let mut apply = |venue: &TestVenue| {
        each_event(venue, |event| {
            [&mut itch, &mut wide].into_iter().for_each(|feed| _ = feed.apply(event, &mut |_| {}).unwrap());
        });
    };
    venue.send(&RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
    apply(&venue);
    let terms = InstrumentTerms::plain(ACME, Symbol::new(b"BTC-USD-PERP").unwrap(), 2, Price(1), Qty(1));
    venue.send(&DefineInstrument { terms: terms.with_quantity_decimals(8) });
    apply(&venue);
    for session in [ALICE, BOB] {
        venue.send(&logon(session));
        apply(&venue);
    }
    for order in [
        order(ALICE, "large", Side::Buy, 10_000_000_000, 6_000_000),
        order(ALICE, "dear", Side::Sell, 10_000_000_000, 100_000_000),
        order(BOB, "taker", Side::Buy, 5_000_000_001, 100_000_000),
    ] {
        venue.send(&order);
        apply(&venue);
    }
    let messages = read(wide.pending_messages());
    assert_eq!(messages.iter().map(|(kind, _)| *kind).collect::<Vec<_>>(), b"SRHAAE");
    assert_eq!((messages[1].1[0], number(messages[1].1[4])), (&b"BTC-USD-PERP    "[..], 802));
    assert_eq!([2, 4].map(|at| number(messages[3].1[at])), [10_000_000_000, 6_000_000]);
    assert_eq!([2, 4].map(|at| number(messages[4].1[at])), [10_000_000_000, 100_000_000]);
    assert_eq!(number(messages[5].1[1]), 5_000_000_001);
    assert_eq!(wide.take_limitations(), []);
    let warnings: Vec<_> = itch.take_limitations().iter().map(ToString::to_string).collect();
    assert!(
        warnings.len() == 3 && warnings.iter().all(|warning| warning.contains("feed_format = \"wide\"")),
        "{warnings:?}"
    );

    let mut state = Vec::new();
    wide.save(&mut state);
    let mut restored = Feed::with_format(&limits(), FeedFormat::Wide);
    restored.restore(&mut Reader::new(&state)).unwrap();
    assert_eq!(restored.snapshot(), wide.snapshot());
    assert_eq!(number(read(&restored.snapshot())[3].1[2]), 4_999_999_999);
}

#[test]
fn after_every_command_a_consumer_of_the_wide_feed_has_what_each_order_displays() {
    let mut feed = Feed::with_format(&limits(), FeedFormat::Wide);
    // Quantity and price by reference.
    let mut orders = BTreeMap::<u64, (u64, u64)>::new();
    let mut most_orders = 0;
    run_randomly(20_261_226, 20_000, &[Rules(2), Rules(4), exchange::RULES], |venue| {
        each_event(venue, |event| _ = feed.apply(event, &mut |_| {}).unwrap());
        for (kind, fields) in read(feed.pending_messages()) {
            let field = |at: usize| number(fields[at]);
            match kind {
                b'A' => assert_eq!(orders.insert(field(0), (field(2), field(4))), None),
                b'E' | b'C' | b'X' => orders.get_mut(&field(0)).unwrap().0 -= field(1),
                b'D' => _ = orders.remove(&field(0)).unwrap(),
                b'U' => {
                    _ = orders
                        .remove(&field(0))
                        .and(Some(orders.insert(field(1), (field(2), field(3)))))
                        .unwrap();
                }
                _ => {}
            }
            orders.retain(|_, (shares, _)| *shares > 0);
        }
        feed.clear_pending();
        let books = feed.market().books();
        let queues = books
            .instruments()
            .flat_map(|it| [Side::Buy, Side::Sell].map(|side| books.queue(it.terms.instrument, side)));
        let priced = queues.flatten().filter(|order| { order.view.terms.price } != Price(0));
        let mut expected: Vec<_> =
            priced.map(|order| (order.shown.0, order.price.0.unsigned_abs())).collect();
        let mut received: Vec<_> = orders.values().copied().collect();
        expected.sort_unstable();
        received.sort_unstable();
        assert_eq!(received, expected);
        most_orders = most_orders.max(received.len());
    });
    assert!(most_orders > 20, "{most_orders} orders are too few to show anything");
}
