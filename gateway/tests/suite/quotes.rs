//! MassQuote (i) and QuoteCancel (Z). The harness checks every answer by a stock QuickFIX dictionary.

use crate::harness::{Harness, HarnessConfig};
use fix::Version;

/// The first client quotes, and the third one trades with it.
fn start(version: Version) -> Harness {
    let mut harness = Harness::with(HarnessConfig { version, ..HarnessConfig::default() });
    harness.log_on([0, 2]);
    harness
}

/// Sends one set of entries after these fields.
fn quote(harness: &mut Harness, fields: &str, entries: &[&str]) {
    let count = entries.len();
    harness.send(
        0,
        "i",
        &format!("{fields}|296=1|302=set|311=ABC|304={count}|295={count}|{}", entries.join("|")),
    );
    harness.settle();
}

#[test]
fn a_mass_quote_has_one_answer_and_its_fills_name_the_entry() {
    for version in Version::ALL {
        let harness = &mut start(version);
        quote(harness, "117=q1|294=7", &["299=e1|55=ABC|132=0.95|133=1.05|134=10"]);
        harness.expect_message(0, "35=b|117=q1|297=0");
        quote(harness, "117=q2|301=1|294=7", &["299=e2|55=ABC|132=0.90|133=1.05|134=10"]);
        harness.expect_nothing(0);
        harness.order(2, "x", 1, 9, "1.05");
        harness.settle();
        harness.expect_message(0, "35=8|11=e2|54=2|32=7|31=1.05|151=0");
        harness.send(0, "Z", "117=z|298=1|295=1|55=ABC");
        harness.settle();
        harness.expect_message(0, "35=b|117=z|297=1");
        harness.order(2, "y", 2, 1, "0.90");
        harness.settle();
        harness.expect_nothing(0);
    }
}

#[test]
fn rejected_entries_are_listed_with_their_reasons() {
    for version in Version::ALL {
        let harness = &mut start(version);
        quote(harness, "117=q|301=1", &["299=good|55=ABC|132=0.95|134=1", "299=bad|55=UNKNOWN|132=1|134=1"]);
        harness.expect_message(0, "35=b|117=q|297=0|296=1|302=set|295=1|299=bad|368=1");
        for (entry, reason) in [("132=0.951|134=1", 8), ("132=0.95", 3), ("132=1.00|133=1.00|134=1|135=1", 7)]
        {
            quote(harness, "117=q", &[&format!("299=e|55=ABC|{entry}")]);
            harness.expect_message(0, &format!("35=b|299=e|55=ABC|368={reason}"));
        }
        harness.order(2, "x", 2, 1, "0.95");
        harness.settle();
        harness.expect_nothing(0);
    }
}

#[test]
fn the_protection_pulls_the_quotes_until_it_is_reset() {
    for version in Version::ALL {
        let harness = &mut start(version);
        let entries = ["299=e|55=ABC|132=0.95|134=10"];
        quote(harness, "117=q1|301=0|5037=2|5038=60000", &entries);
        for id in ["x", "y"] {
            harness.order(2, id, 2, 1, "0.95");
            harness.settle();
            harness.expect_message(0, "35=8|11=e|32=1");
        }
        harness.expect_message(0, "35=8|11=e|150=4|14=2");
        harness.expect_message(0, "35=b|297=4");
        quote(harness, "117=q2|301=0", &entries);
        harness.expect_message(0, "35=b|117=q2|297=5|300=3");
        quote(harness, "117=q3|5039=Y", &entries);
        harness.expect_message(0, "35=b|117=q3|297=0");
    }
}

#[test]
fn what_cannot_be_carried_out_is_refused_as_a_whole() {
    let harness = &mut start(Version::Fix44);
    let entry = "299=e|55=ABC|132=0.95|134=10";
    quote(harness, "117=largest", &[entry; 80]);
    harness.expect_message(0, "35=b|117=largest|297=0");
    quote(harness, "117=long", &[entry; 81]);
    harness.expect_message(0, "35=j|379=long|58=the message has 81 entries, and must have 1 to 80");
    quote(harness, "117=timed", &[&format!("{entry}|62=20300101-00:00:00")]);
    harness.expect_message(0, "35=j|379=timed");
    quote(harness, "117=no-window|5037=3", &[entry]);
    harness.expect_message(0, "35=3|371=5038");
}

#[test]
fn a_quote_can_be_asked_for_and_cancelled_by_the_ids_of_its_reports() {
    for order_id in [true, false] {
        let harness = &mut start(Version::Fix44);
        quote(harness, "117=q|301=0", &["299=e|55=ABC|132=0.95|133=1.05|134=10|135=10"]);
        harness.send(0, "H", "11=e|55=ABC|54=2");
        harness.settle();
        let status = harness.expect_message(0, "35=8|150=I|11=e|41=|54=2|151=10");
        let named = if order_id { format!("|37={}", status.get(37)) } else { String::new() };
        harness.send(0, "F", &format!("11=pull|41=e|55=ABC|54=2{named}"));
        harness.settle();
        harness.expect_message(0, "35=8|150=4|11=pull|41=e|54=2");
        assert_eq!(harness.core.engine.machine().resting_orders(), 1);
    }
}

#[test]
fn an_unknown_symbol_in_a_cancel_and_another_currency_or_security_in_a_quote_are_rejected() {
    for version in Version::ALL {
        let harness = &mut start(version);
        harness.send(0, "Z", "117=z|298=1|295=1|55=ABD");
        harness.settle();
        harness.expect_message(0, "35=b|117=z|297=5|300=1");
        for (field, text) in [("15=EUR", "Currency(15)"), ("48=ABC", "unknown")] {
            quote(harness, "117=q", &[&format!("299=e|55=FND|{field}|132=0.95|134=10")]);
            assert!(harness.expect_message(0, "35=b|299=e|368=1").get(58).contains(text));
        }
        assert_eq!(harness.core.engine.machine().resting_orders(), 0);
        quote(harness, "117=q", &["299=e|55=FND|48=FND|132=0.95|134=10|15=USD"]);
        harness.expect_message(0, "35=b|297=0|296=");
    }
}

#[test]
fn a_limit_on_quantity_pulls_the_quotes_of_its_group_and_says_so() {
    for version in Version::ALL {
        let harness = &mut start(version);
        let entries = ["299=e|55=ABC|132=0.95|134=10", "299=f|55=LOT|132=9|134=100"];
        quote(harness, "117=q1|301=0|5038=60000|5043=4.5|5045=3", &entries[..1]);
        harness.order(2, "x", 2, 5, "0.95");
        harness.settle();
        harness.expect_later(0, "35=8|11=e|150=4|58=market-maker protection");
        assert!(
            harness
                .expect_message(0, "35=b|297=1")
                .get(58)
                .contains("protection has pulled the quotes in group 3")
        );
        quote(harness, "117=q2", &entries);
        harness.expect_message(
            0,
            "35=b|297=0|295=1|299=e|368=3|58=rejected; e bid: market-maker protection is in force",
        );
        quote(harness, "117=q3|5043=5", &entries);
        harness.expect_message(0, "35=3|371=5038");
    }
}

#[test]
fn quotes_alone_are_cancelled_on_disconnect() {
    let harness = &mut start(Version::Fix44);
    harness.order(0, "order", 1, 1, "0.50");
    quote(harness, "117=q|5047=Y", &["299=e|55=ABC|132=0.95|134=10"]);
    harness.disconnect(0);
    harness.settle();
    assert_eq!(harness.core.engine.machine().resting_orders(), 1);
}
