//! Comparing the configuration with the log: contradictions are named with a remedy, and new entries are
//! defined.

use crate::common::with_market;
use exchange_config::{
    Comparison, Contradiction, Definitions, Entry, ExchangeConfiguration as _, FoundingCommand, Venue,
};
use exchange_messages::{Command, ExchangeFrame, ParticipantId};
use wire::frame::Origin;
use wire::{Frame, Incarnation, MAX_FRAME_LEN, Nanos, NodeId, SessionId, SourceSeq};

const MARKET: &str = r#"
[[currency]]
id = 1
code = "USD"
decimals = 6

[[participant]]
id = 1
name = "Alfa"
self_trade = "allow"

[[participant]]
id = 2
name = "Bravo"
self_trade = "allow"

[[account]]
id = 1
participant = 1
money = [{ currency = "USD", amount = "100" }]
limits = [{ symbol = "ABC", order_qty = 10 }]

[[account]]
id = 2
participant = 2

[[session]]
id = 1
comp_id = "ALFA"
participant = 1

[[session]]
id = 2
comp_id = "BRAVO"
participant = 2

[[session]]
id = 3
comp_id = "BRAVO-2"
participant = 2

[[session]]
id = 4
comp_id = "GUEST"

[[instrument]]
id = 1
symbol = "ABC"
price_decimals = 2
tick = 5
currency = "USD"
checks = "funds"
algorithm = "pro-rata"
"#;

fn configured(market: &str) -> Venue {
    with_market(market).unwrap().venue().clone()
}

fn apply(log: &mut Definitions, commands: &[FoundingCommand]) {
    for founding in commands {
        let mut bytes = [0; MAX_FRAME_LEN];
        let origin = Origin {
            source: NodeId(1),
            incarnation: Incarnation(0),
            source_seq: SourceSeq(0),
            received: Nanos(0),
        };
        let length = founding.write(&mut bytes, origin);
        log.handle_command(&Frame::read(&bytes[..length]).unwrap().command().unwrap());
    }
}

/// The definitions of a log that was founded with this market.
fn founded(market: &str) -> Definitions {
    let mut log = Definitions::default();
    apply(&mut log, &configured(market).founding());
    log
}

/// The same, with the CompIDs that a log of rules version 2 holds.
fn founded_with_comp_ids(market: &str) -> Definitions {
    let mut log = founded(market);
    set_comp_ids(&mut log, &configured(market));
    log
}

fn set_comp_ids(log: &mut Definitions, venue: &Venue) {
    venue.compare(log).names.iter().for_each(|name| log.handle_command(&Command::NameSession(name)));
}

fn changed(changes: &[(&str, &str)]) -> Venue {
    let mut market = MARKET.to_owned();
    for (from, to) in changes {
        assert!(market.contains(from), "the market no longer holds {from:?}");
        market = market.replacen(from, to, 1);
    }
    configured(&market)
}

fn entries(found: &[Contradiction]) -> Vec<Entry> {
    found.iter().map(|contradiction| contradiction.entry).collect()
}

#[test]
fn the_file_that_founded_the_exchange_agrees_with_its_log() {
    let unnamed = configured(MARKET).compare(&founded(MARKET));
    assert_eq!(
        (unnamed.names.len(), Comparison { names: Vec::new(), ..unnamed }),
        (4, Comparison::default())
    );
    assert_eq!(configured(MARKET).compare(&founded_with_comp_ids(MARKET)), Comparison::default());
    // An entry that is removed from the file stays in the log.
    let guests = &MARKET[MARKET.find("[[instrument]]").unwrap()..];
    let fewer = format!("[[currency]]\nid = 1\ncode = \"USD\"\ndecimals = 6\n{guests}");
    assert_eq!(configured(&fewer).compare(&founded_with_comp_ids(MARKET)), Comparison::default());
}

#[test]
fn two_sessions_with_swapped_ids_are_both_contradictions() {
    let swapped = changed(&[
        ("id = 1\ncomp_id", "id = 9\ncomp_id"),
        ("id = 2\ncomp_id", "id = 1\ncomp_id"),
        ("id = 9\ncomp_id", "id = 2\ncomp_id"),
    ]);
    for log in [founded(MARKET), founded_with_comp_ids(MARKET)] {
        let found = swapped.compare(&log);
        assert_eq!(
            entries(&found.contradictions),
            [Entry::Session(SessionId(2)), Entry::Session(SessionId(1))]
        );
        assert!(found.additions.is_empty() && found.differences.is_empty());
    }
    let found = swapped.compare(&founded(MARKET)).contradictions;
    assert_eq!(
        found[0].to_string(),
        "[[session]] \"ALFA\": id = 2 and participant = 1, but in the log session 2 belongs to participant 2. Write id = 1, or an id \
         that no session had before; if the session is to change hands: lockstep define --session ALFA"
    );
    let found = swapped.compare(&founded_with_comp_ids(MARKET)).contradictions;
    assert_eq!(
        found[0].to_string(),
        "[[session]] \"ALFA\": id = 2, but in the log it is session 1. Write id = 1"
    );
}

#[test]
fn two_sessions_of_one_participant_cannot_swap_their_ids_once_the_log_holds_their_comp_ids() {
    let swapped = changed(&[
        ("\"BRAVO\"\nparticipant", "\"X\"\nparticipant"),
        ("\"BRAVO-2\"", "\"BRAVO\""),
        ("\"X\"", "\"BRAVO-2\""),
    ]);
    let found = swapped.compare(&founded_with_comp_ids(MARKET));
    assert_eq!(entries(&found.contradictions), [Entry::Session(SessionId(2)), Entry::Session(SessionId(3))]);
}

#[test]
fn a_participant_may_rename_its_session_and_no_other_participant_may_take_it_over() {
    let renamed = changed(&[("\"BRAVO-2\"", "\"BRAVO-3\"")]);
    let mut log = founded_with_comp_ids(MARKET);
    let found = renamed.compare(&log);
    assert_eq!((found.names.len(), Comparison { names: Vec::new(), ..found }), (1, Comparison::default()));
    set_comp_ids(&mut log, &renamed);
    assert_eq!(renamed.compare(&log), Comparison::default());
    // Another participant with the same session id would receive the former one's reports.
    for changes in [
        &[("\"BRAVO-2\"\nparticipant = 2", "\"ALFA-2\"\nparticipant = 1")][..],
        &[("\"BRAVO-2\"\nparticipant = 2", "\"ANYONE\"")],
        &[("\"GUEST\"", "\"STRANGER\"")],
    ] {
        let found = changed(changes).compare(&founded_with_comp_ids(MARKET)).contradictions;
        assert_eq!(found.len(), 1, "{changes:?}: {found:?}");
    }
}

#[test]
fn every_contradiction_names_both_values_and_a_remedy() {
    let cases = [
        (
            "code = \"USD\"\ndecimals = 6",
            "code = \"USD\"\ndecimals = 4",
            "[[currency]] \"USD\": decimals = 4, but in the log they are 6",
        ),
        (
            "id = 1\nparticipant = 1",
            "id = 1\nparticipant = 2",
            "[[account]] 1: participant = 2, but in the log it belongs to participant 1",
        ),
        ("price_decimals = 2", "price_decimals = 3", "price_decimals = 3, but in the log it is 2"),
        ("checks = \"funds\"", "checks = \"risk\"", "checks = risk, but in the log it is funds"),
        ("algorithm = \"pro-rata\"", "", "algorithm = price-time, but in the log it is pro-rata"),
        ("id = 1\nsymbol", "id = 7\nsymbol", "id = 7, but in the log it is instrument 1. Write id = 1"),
        ("id = 1\nname = \"Alfa\"", "id = 1\nname = \"Charlie\"", ""),
    ];
    for (from, to, expected) in cases {
        let found = changed(&[(from, to)]).compare(&founded(MARKET));
        assert!(found.additions.is_empty(), "{to}: {:?}", found.additions);
        if expected.is_empty() {
            assert_eq!(entries(&found.differences), [Entry::Participant(ParticipantId(1))]);
            continue;
        }
        let texts: Vec<String> = found.contradictions.iter().map(ToString::to_string).collect();
        assert!(texts.iter().any(|text| text.contains(expected)), "expected {expected:?} in {texts:?}");
        assert!(found.contradictions.iter().all(|contradiction| !contradiction.remedy.is_empty()));
    }
    let symbol = MARKET.replace("\"ABC\"", "\"XYZ\"");
    let found = configured(&symbol).compare(&founded(MARKET)).contradictions;
    assert!(found[0].to_string().contains("symbol = XYZ, but in the log it is ABC"), "{found:?}");
    let currency = MARKET.replace("\"USD\"", "\"EUR\"");
    let found = configured(&currency).compare(&founded(MARKET)).contradictions;
    assert!(found[0].to_string().contains("currency 1 is \"USD\" in the log"), "{found:?}");
}

#[test]
fn limits_that_differ_from_the_log_are_reported_and_those_of_the_log_count() {
    let smaller = changed(&[("order_qty = 10", "order_qty = 3")]).compare(&founded(MARKET));
    assert!(smaller.contradictions.is_empty());
    let [difference] = &smaller.differences[..] else { panic!("one difference: {smaller:?}") };
    assert_eq!(
        difference.to_string(),
        "[[account]] 1: its limits for ABC differ from the log. The log's value applies. To have the exchange follow the file: lockstep limits 1"
    );
}

#[test]
fn a_new_entry_is_defined_with_the_money_shares_and_rights_that_it_begins_with() {
    let more = format!(
        "{MARKET}\n[[currency]]\nid = 2\ncode = \"EUR\"\ndecimals = 2\n[[participant]]\nid = 3\nname = \"Charlie\"\nself_trade = \"allow\"\nverified = false\n\
         [[account]]\nid = 3\nparticipant = 3\nmoney = [{{ currency = \"EUR\", amount = \"5\" }}]\nshares = [{{ symbol = \"NEW\", qty = 7 }}]\n\
         [[session]]\nid = 5\ncomp_id = \"CHARLIE\"\nparticipant = 3\ndrop_copy = {{ accounts = [3] }}\n\
         [[instrument]]\nid = 2\nsymbol = \"NEW\"\nprice_decimals = 0\ntick = 1\nchecks = \"risk\"\n"
    );
    let mut log = founded_with_comp_ids(MARKET);
    let found = configured(&more).compare(&log);
    assert_eq!(found.contradictions, []);
    let defines: Vec<_> =
        found.additions.iter().map(|new| (new.define.as_str(), new.commands.len())).collect();
    let expected = [
        ("--currency EUR", 1),
        ("--participant 3", 2),
        ("--instrument NEW", 1),
        ("--account 3", 3),
        ("--session CHARLIE", 2),
    ];
    assert_eq!(defines, expected);
    found.additions.iter().for_each(|new| apply(&mut log, &new.commands));
    set_comp_ids(&mut log, &configured(&more));
    assert_eq!(configured(&more).compare(&log), Comparison::default());
}

#[test]
fn a_new_account_gets_no_money_of_a_currency_that_is_another_one_in_the_log() {
    let market = MARKET.replace("\"USD\"", "\"EUR\"");
    let more = format!(
        "{market}\n[[account]]\nid = 3\nparticipant = 1\nmoney = [{{ currency = \"EUR\", amount = \"5\" }}]\n"
    );
    let found = configured(&more).compare(&founded(MARKET));
    assert!(found.additions.is_empty(), "{found:?}");
    assert!(
        found.contradictions.iter().any(|contradiction| contradiction.name == "[[account]] 3"),
        "{found:?}"
    );
}

#[test]
fn another_tick_lot_or_fee_is_a_difference_that_an_operator_can_apply() {
    for (from, to, expected) in [
        ("tick = 5", "tick = 1", "[[instrument]] \"ABC\": tick = 1, but in the log it is 5"),
        ("tick = 5", "tick = 5\nlot = 10", "lot = 10, but in the log it is 1"),
        ("tick = 5", "tick = 5\nmaker_fee_ppm = 7", "maker_fee_ppm = 7, but in the log it is 0"),
    ] {
        let found = changed(&[(from, to)]).compare(&founded(MARKET));
        assert_eq!(found.contradictions, [], "{to}");
        let text = found.differences[0].to_string();
        assert!(text.contains(expected) && text.ends_with("lockstep market ABC"), "{text}");
    }
}
