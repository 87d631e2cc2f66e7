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

    let harness = &mut Harness::under(wire::Rules(5));
    harness.log_on([0]);
    quote(harness, "117=early", &[entry]);
    harness.expect_message(0, "35=j|58=quotes are not supported before the exchange's rules 6");
}
