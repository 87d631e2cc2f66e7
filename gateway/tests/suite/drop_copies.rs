//! Drop copy sessions get the execution reports of other sessions, each once, also when gateways die.

use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use exchange_messages::TradeId;
use exchange_messages::command::{BustTrade, SetDropCopy};
use exchange_messages::terms::{DropCopy, MassScope};
use fix::Version;

/// The client that gets copies of client 0's reports.
const READER: usize = 3;

fn with_drop_copies(version: Version) -> Harness {
    let mut harness = Harness::with(HarnessConfig { gateways: 2, version, ..HarnessConfig::default() });
    let (session, subject) = (wire::SessionId(READER as u32 + 1), 1);
    let (scope, copies, reserved) = (MassScope::Session, DropCopy::Given, [0; 2]);
    harness.core.submit(harness.now, &SetDropCopy { session, scope, copies, reserved, subject, act: act() });
    harness.log_on([0, 1, READER]);
    harness
}

fn trade(harness: &mut Harness, name: &str) {
    harness.send(0, "D", &format!("11={name}|55=ABC|54=1|38=5|40=2|44=10.00"));
    harness.settle();
    harness.send(1, "D", &format!("11=s{name}|55=ABC|54=2|38=5|40=2|44=10.00"));
    harness.settle();
}

/// Fields of header and trailer, and those that mark a copy.
const BESIDE: [u32; 10] = [8, 9, 10, 34, 49, 56, 52, 97, 115, 797];

#[test]
fn each_report_is_copied_with_all_its_fields_and_marked_in_both_versions() {
    for (version, mark) in [(Version::Fix42, "115=CLIENT1|797="), (Version::Fix44, "115=CLIENT1|797=Y")] {
        let mut harness = with_drop_copies(version);
        trade(&mut harness, "a");
        harness.core.submit(harness.now, &BustTrade { trade: TradeId(1), act: act() });
        harness.settle();
        let (originals, copies) = (harness.take_messages(0), harness.take_messages(READER));
        assert_eq!(originals.len(), 3, "taken, filled, undone: {originals:?}");
        assert_eq!(copies.len(), 3, "{copies:?}");
        for (original, copy) in originals.iter().zip(&copies) {
            assert!(copy.has(mark) && original.has("115=|797="), "{copy}");
            assert_eq!(copy.without(&BESIDE), original.without(&BESIDE));
        }
    }
}

#[test]
fn missed_copies_are_sent_once_through_any_gateway_also_after_one_died() {
    let mut harness = with_drop_copies(Version::Fix44);
    trade(&mut harness, "a");
    harness.expect_message(READER, "150=0|11=a|797=Y");
    harness.expect_message(READER, "150=F|11=a|797=Y");
    harness.disconnect(READER);
    harness.settle();
    trade(&mut harness, "b");
    harness.connect(READER, 1);
    harness.settle();
    harness.expect_message(READER, "35=A");
    harness.expect_message(READER, "150=0|11=b|115=CLIENT1|797=Y");
    harness.expect_message(READER, "150=F|11=b|115=CLIENT1|797=Y");
    harness.expect_nothing(READER);
    harness.restart(1, false);
    harness.settle();
    trade(&mut harness, "c");
    harness.connect(READER, 0);
    harness.settle();
    let names: Vec<_> = harness.received(READER).iter().map(|message| message.get(11).to_owned()).collect();
    assert_eq!(names, ["a", "a", "b", "b", "c", "c"], "each once, and in order");
}

#[test]
fn a_copy_that_was_not_received_is_resent_as_a_copy() {
    let mut harness = with_drop_copies(Version::Fix44);
    harness.stop_reading(READER);
    trade(&mut harness, "a");
    harness.disconnect(READER);
    harness.settle();
    harness.connect(READER, 1);
    harness.settle();
    let copies = harness.received(READER);
    assert_eq!(copies.len(), 2, "{copies:?}");
    assert!(copies.iter().all(|message| message.has("11=a|115=CLIENT1|797=Y")), "{copies:?}");
}

#[test]
fn a_drop_copy_session_cannot_enter_orders_and_is_told_why() {
    let mut harness = with_drop_copies(Version::Fix44);
    harness.order(READER, "mine", 1, 1, "1.00");
    harness.settle();
    harness.expect_message(
        READER,
        "150=8|11=mine|103=0|58=this session gets drop copies: it cannot enter orders|797=",
    );
}
