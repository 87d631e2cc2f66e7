//! Applying the file to a running exchange changes only what the file names, and a market needs certain choices.

use crate::common::{default_text, parse, with_market};
use exchange_config::{Definitions, ExchangeConfiguration as _, Venue};
use exchange_messages::auction::PriceControls;
use exchange_messages::event::InstrumentDefined;
use exchange_messages::terms::SelfTrade;
use exchange_messages::{EventData, InstrumentId};

const REQUIRED: &str = "[[participant]]\nid = 1\nname = \"Alfa\"\nself_trade = \"allow\"\n\
    [[participant]]\nid = 2\nname = \"Bravo\"\nself_trade = \"allow\"\n\
    [[instrument]]\nid = 1\nsymbol = \"ABC\"\nprice_decimals = 2\ntick = 1\nchecks = \"none\"\n";

/// Each key that `lockstep market` or `lockstep bands` applies, with its value in the log and another one.
const KEYS: [[&str; 3]; 16] = [
    ["lot", "10", "20"],
    ["ticks", "[{ from = \"100\", tick = 5 }]", "[]"],
    ["maker_fee_ppm", "-10", "0"],
    ["taker_fee_ppm", "30", "40"],
    ["fee_tiers", "[{ maker_fee_ppm = 1, taker_fee_ppm = 2 }]", "[]"],
    ["band_low", "\"1\"", "\"0\""],
    ["band_high", "\"500\"", "\"600\""],
    ["collar", "\"20\"", "\"0\""],
    ["lead", "1", "2"],
    ["static_corridor", "\"10%\"", "\"none\""],
    ["dynamic_corridor", "\"5%\"", "\"6%\""],
    ["interruption", "\"1min\"", "\"3min\""],
    ["auction_corridor", "\"15%\"", "\"16%\""],
    ["extension", "\"1min\"", "\"2min\""],
    ["extensions", "2", "3"],
    ["random_end", "\"30s\"", "\"10s\""],
];

fn venue(keys: &str) -> Venue {
    with_market(&format!("{REQUIRED}{keys}")).unwrap().venue().clone()
}

fn log_of(venue: &Venue) -> Definitions {
    let (terms, mut attached) = (venue.instruments[0], wire::AttachmentBuffer::default());
    venue.price_controls.values().for_each(|controls| attached.add(controls));
    venue.market_terms(&terms).write(&mut attached);
    let mut log = Definitions::default();
    log.handle_attached(&EventData::InstrumentDefined(&InstrumentDefined { terms }), attached.get());
    log
}

#[test]
fn a_key_changes_only_its_own_term_and_a_missing_one_nothing() {
    let line = |key: &str, value: &str| format!("{key} = {value}\n");
    let all_with = |changed: &str| -> String {
        KEYS.iter()
            .map(|[key, logged, other]| line(key, if *key == changed { other } else { logged }))
            .collect()
    };
    let log = log_of(&venue(&all_with("")));
    let applied = |keys: &str| {
        let venue = venue(keys);
        let terms = &venue.instruments[0];
        (venue.market_over(terms, &log).unwrap(), venue.protection_over(terms, &log))
    };
    let before = applied(&all_with(""));
    assert_eq!(applied(""), before);
    for [key, _, other] in KEYS {
        let needed =
            if matches!(key, "auction_corridor" | "extensions") { "extension = \"1min\"\n" } else { "" };
        let after = applied(&(line(key, other) + needed));
        assert_ne!(after, before, "{key}");
        assert_eq!(after, applied(&all_with(key)), "{key}");
    }
}

#[test]
fn an_instrument_without_protection_gets_a_corridor_unless_the_file_rules_it_out() {
    let controls = |keys| venue(keys).price_controls.get(&InstrumentId(1)).copied();
    assert_eq!(controls(""), Some(PriceControls::FALLBACK));
    assert_eq!([controls("collar = \"5\""), controls("dynamic_corridor = \"none\"")], [None; 2]);

    let (file, unprotected) = (venue(""), log_of(&venue("dynamic_corridor = \"none\"")));
    assert_eq!(file.protection_over(&file.instruments[0], &unprotected).controls, PriceControls::FALLBACK);
    let differences: Vec<_> = file.compare_protection(&unprotected).collect();
    assert!(differences[0].remedy.ends_with("lockstep bands ABC"), "{differences:?}");
    assert_eq!(file.customer_self_trade, SelfTrade::CancelOldest);
}

#[test]
fn a_market_must_choose_its_days_its_self_trades_and_a_feed_that_fits() {
    let text = default_text();
    let publisher = "[[node]]\nname = \"feed\"\nid = 90\nrole = \"publisher\"\naddress = \"127.0.0.1:32090\"\n\
        feed = \"239.255.42.7:31007\"\ndepth = \"239.255.42.8:31008\"\n";
    let with_itch = |keys: &str| {
        format!(
            "{}\n{publisher}feed_format = \"itch\"\n",
            text.replace("checks =", &format!("{keys}\nchecks ="))
        )
    };
    let without_zone = text.replace("zone = \"UTC\"", "");
    for (text, expected) in [
        (without_zone.replace("[calendar]", ""), "by_hand = true"),
        (text.replace("zone = \"UTC\"", "zone = \"UTC\"\nby_hand = true"), "no other key"),
        (text.replacen("self_trade =", "#", 1), "\"Client One\": add self_trade"),
        (format!("{text}\n{publisher}"), "add feed_format"),
        (with_itch(""), "above 429496.7295: set band_high"),
        (with_itch("band_high = \"429496.73\""), "set band_high"),
        (
            with_itch("band_high = \"9\"\nquantity_decimals = 5")
                .replace("price_decimals = 4", "price_decimals = 1")
                .replace("price_decimals = 2", "price_decimals = 1"),
            "quantities above",
        ),
    ] {
        let error = parse(&text.replace("qty = 1000000000000", "qty = 1")).unwrap_err();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    let lacking = ["[calendar]", "self_trade =", "checks ="];
    let old = lacking.iter().fold(format!("{without_zone}\n{publisher}"), |text, key| text.replace(key, "#"));
    let without_shares: Vec<_> = old.lines().filter(|line| !line.starts_with("shares")).collect();
    let error = parse(&without_shares.join("\n")).unwrap_err();
    for step in ["add feed_format", "add checks", "add [calendar]", "set band_high", "Two\": add self_trade"]
    {
        assert!(error.contains(step), "{step}: {error}");
    }
    parse(&with_itch("band_high = \"429496.72\"")).unwrap();
    assert!(parse(&text.replace("zone = \"UTC\"", "by_hand = true")).unwrap().venue().calendar.is_none());
}
