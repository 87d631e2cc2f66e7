//! Engines forget the ids of old requests to the ledger. The gateway finds them in its index, so each is executed once for good.

use crate::disk::{Disk, File};
use crate::exchange::act;
use crate::harness::{Harness, HarnessConfig};
use crate::message::FixMessage;
use ::exchange::Limits;
use exchange_messages::InstrumentId;
use exchange_messages::command::{EndDay, SetPhase};
use exchange_messages::terms::Phase;
use identifiers::{IdReader, IndexLimits, OrderIds, PublishedIds};
use std::fmt;

/// So small that files are written and merged.
const LIMITS: IndexLimits = IndexLimits { recent_ids: 32, waiting_tables: 8, filter_bytes: 1 << 12 };
/// Ids that the engine remembers.
const REMEMBERED: u32 = 128;

/// The gateway's index, and its disk.
#[derive(Clone, Default)]
pub(crate) struct FollowedIndex {
    disk: Disk,
    published: PublishedIds<File>,
}

impl fmt::Debug for FollowedIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FollowedIndex")
    }
}

impl FollowedIndex {
    pub(crate) fn reader(&self) -> IdReader<File> {
        IdReader::new(self.published.clone())
    }

    pub(crate) fn open(&self) -> OrderIds<Disk> {
        OrderIds::open(self.disk.clone(), 1, [5, 6], LIMITS, self.published.clone()).unwrap()
    }
}

/// Applies the events that the index lacks.
pub(crate) fn follow(ids: &mut OrderIds<Disk>, harness: &Harness) {
    let applied = usize::try_from(ids.applied().last.0).unwrap();
    harness.events().skip(applied).for_each(|event| ids.handle_event(&event).unwrap());
    while ids.write(1_000).unwrap() {}
}

/// Sends a request, which must get this report first.
#[track_caller]
fn expect(harness: &mut Harness, client: usize, (msg_type, line): (&str, &str), report: &str) -> FixMessage {
    harness.take_messages(client);
    harness.send(client, msg_type, line);
    harness.settle();
    harness.expect_message(client, report)
}

fn transfer(id: &str) -> String {
    format!("5001={id}|5003=alice|5004=11|5005=0.01|15=USD")
}

#[test]
fn an_evicted_transfer_gets_its_first_answer_after_a_restart_although_its_events_are_deleted() {
    let index = FollowedIndex::default();
    let mut ids = index.open();
    let engine = Limits { resting_orders: 64, names: REMEMBERED, ..Limits::default() };
    let followed_ids = Some(index.clone());
    let mut harness = Harness::with(HarnessConfig { followed_ids, engine, ..HarnessConfig::default() });
    harness.log_on([0]);
    expect(&mut harness, 0, ("UA", "5001=open|5002=alice"), "5015=0");
    expect(&mut harness, 0, ("UT", "5001=fund|5003=11|5004=alice|5005=100|15=USD"), "5015=0");
    let send = |harness: &mut Harness, id: u32, report| {
        expect(harness, 0, ("UT", &transfer(&id.to_string())), report)
    };
    let send_new = |harness: &mut Harness, ids: &mut OrderIds<Disk>, first: u32| {
        for id in first..first + 2 * REMEMBERED {
            send(harness, id, "5015=0");
            follow(ids, harness);
        }
    };
    // `follow` never goes back to an event that the index has applied, as if the loggers had deleted it.
    let restart = |mut ids: OrderIds<Disk>| {
        ids.write_state().unwrap();
        let applied = ids.applied();
        drop(ids);
        index.disk.lose_power(7);
        let ids = index.open();
        assert_eq!(ids.applied(), applied, "the index must not be rebuilt from the events");
        ids
    };
    send_new(&mut harness, &mut ids, 90_000);
    let mut ids = restart(ids);

    // These ids lie below the first ones.
    send_new(&mut harness, &mut ids, 10_000);
    let is_appended = |name: &String| index.disk.bytes(name).starts_with(b"LSIDAPP");
    assert!(index.disk.names().iter().any(is_appended));
    let mut ids = restart(ids);
    for id in [90_000, 90_100, 10_000, 10_020] {
        send(&mut harness, id, "5015=1");
        let other = transfer(&(id + 1).to_string()).replace("0.01", "0.02");
        expect(&mut harness, 0, ("UT", &other), "5015=8|5024=47");
        follow(&mut ids, &harness);
    }
    // Only 513 transfers of 0.01 have left the account, with this one.
    send(&mut harness, 50_000, "5015=0|5019=94.8700");
}

#[test]
fn a_request_to_the_ledger_gets_its_first_answer_for_good_although_the_engine_forgets_its_id() {
    let again = |first: &'static str| match first {
        "5015=0" => "5015=1",
        refusal => refusal,
    };
    let index = FollowedIndex::default();
    let mut ids = index.open();
    let engine = Limits { resting_orders: 64, names: REMEMBERED, ..Limits::default() };
    let config =
        HarnessConfig { followed_ids: Some(index.clone()), engine, gateways: 2, ..HarnessConfig::default() };
    let mut harness = Harness::with(config);
    harness.log_on([0, 1]);

    let first = [
        ("UA", "5001=open|5002=alice", "5015=0"),
        ("UT", "5001=fund|5003=11|5004=alice|5005=100|15=USD", "5015=0"),
        ("UT", "5001=hold|5003=alice|5004=11|5005=1|15=USD|5006=2", "5015=0"),
        ("UR", "5001=void|5011=hold|5012=2", "5015=0"),
        ("UL", "5001=legs|15=USD|5013=2|5002=alice|5014=-1|5002=11|5014=1", "5015=0"),
        ("UT", "5001=refused|5003=alice|5004=11|5005=1000|15=USD", "5015=8|5024=33"),
    ];
    for (msg_type, line, report) in first {
        expect(&mut harness, 0, (msg_type, line), report);
    }
    // It moves nothing in all. Its sender's word that the ids are unused must not count.
    let mut chain = Vec::new();
    crate::ledger::push_transfer(&mut chain, "there", ("alice", "11"), 5, true);
    crate::ledger::push_transfer(&mut chain, "back", ("11", "alice"), 5, false);
    let send_chain = |harness: &mut Harness, reports: [&str; 2]| {
        harness.take_messages(0);
        harness.send_batch(0, 1, &chain);
        harness.settle();
        reports.map(|report| harness.expect_message(0, report).number(5033))
    };
    let hashes = send_chain(&mut harness, ["5015=0"; 2]);
    for n in 0..2 * REMEMBERED {
        expect(&mut harness, 0, ("UT", &transfer(&format!("t{n}"))), "5015=0");
        if n % 20 == 0 {
            follow(&mut ids, &harness);
        }
    }
    follow(&mut ids, &harness);

    // Each answer has the number of the first request, through any session of the participant.
    let check_first = |harness: &mut Harness| {
        for (msg_type, line, report) in first {
            for client in [0, 1] {
                let answer = expect(harness, client, (msg_type, line), again(report));
                assert!(answer.number(5025) > 0, "{answer}");
            }
        }
        expect(harness, 0, ("UT", &transfer("t0")), again("5015=0"));
        expect(harness, 0, ("UT", &transfer("t1").replace("0.01", "0.02")), "5015=8|5024=47");
        assert_eq!(send_chain(harness, [again("5015=0"); 2]), hashes);
    };
    check_first(&mut harness);
    // 256 transfers of 0.01 and the one of 1 have left the account, and this one.
    expect(&mut harness, 0, ("UT", &transfer("new")), "5015=0|5019=96.4300|5020=0.0000");

    let phase = |phase| SetPhase { instrument: InstrumentId::ALL, phase, reserved: [0; 3], act: act() };
    harness.core.submit(harness.now, &phase(Phase::Closed));
    harness.core.submit(harness.now, &EndDay { act: act() });
    harness.core.submit(harness.now, &phase(Phase::Continuous));
    harness.settle();
    follow(&mut ids, &harness);
    check_first(&mut harness);

    // Gateway and index start again.
    ids.write_state().unwrap();
    drop(ids);
    index.disk.lose_power(7);
    let mut ids = index.open();
    assert!(ids.applied().last.0 > 0);
    harness.restart(0, false);
    harness.settle();
    for client in [0, 1] {
        harness.connect(client, 0);
    }
    harness.settle();
    follow(&mut ids, &harness);
    check_first(&mut harness);
    expect(&mut harness, 0, ("UT", &transfer("newer")), "5015=0|5019=96.4200");

    // While the index is behind, new ids wait for it.
    let last = (0..2 * REMEMBERED).map(|n| format!("u{n}")).find(|id| {
        harness.take_messages(0);
        harness.send(0, "UT", &transfer(id));
        harness.settle();
        harness.received(0).last().unwrap().has("5015=8|5024=46")
    });
    let last = last.expect("the engine has forgotten ids that the index lacks");
    follow(&mut ids, &harness);
    expect(&mut harness, 0, ("UT", &transfer(&last)), "5015=0");
}
