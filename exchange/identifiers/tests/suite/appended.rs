//! What the index gains by appending ids, and how it keeps its bounds.

use crate::history::Step;
use crate::subject::Subject;
use exchange_messages::{ClOrdId, ParticipantId};
use identifiers::{IdIndexError, IdLookup, IdOwner, IdStorage, IndexLimits};
use wire::{Outbound, SessionId};

const LIMITS: IndexLimits = IndexLimits { recent_ids: 1_024, waiting_tables: 3, filter_bytes: 1 << 20 };
const SESSION: SessionId = SessionId(1);
const TRADER: IdOwner = IdOwner::Session(SESSION);
const PAYER: IdOwner = IdOwner::Participant(ParticipantId(1));

fn id(number: u64) -> ClOrdId {
    ClOrdId::new(format!("id-{number}").as_bytes()).unwrap()
}

fn ids_of(owner: IdOwner, numbers: impl Iterator<Item = u64>) -> impl Iterator<Item = (IdOwner, ClOrdId)> {
    numbers.map(move |number| (owner, id(number)))
}

fn with_participant(limits: IndexLimits) -> Subject {
    let mut subject = Subject::new(limits);
    subject.history.apply(&Step::Assign { session: 0, participant: 1 });
    subject
}

/// Uses these ids, and lets the index write and merge after each.
fn add(subject: &mut Subject, ids: impl Iterator<Item = (IdOwner, ClOrdId)>) {
    for (owner, id) in ids {
        match owner {
            IdOwner::Session(session) => subject.history.enter(session, id),
            IdOwner::Participant(_) => subject.history.transfer(SESSION, id),
        }
        subject.apply_missing();
        subject.write(1_000);
    }
}

/// How many lookups of these unused ids need the disk. The caller must look at each block only once, because
/// the disk then has it in memory.
fn reads(subject: &mut Subject, ids: impl Iterator<Item = (IdOwner, ClOrdId)>) -> usize {
    subject.reader.refresh();
    ids.filter(|(owner, id)| subject.reader.find(*owner, *id) == IdLookup::Loading).count()
}

#[test]
fn counted_ids_stay_in_one_small_file_of_each_kind_across_restarts() {
    let mut subject = with_participant(LIMITS);
    for first in [0, 4_096, 8_192] {
        for owner in [TRADER, PAYER] {
            add(&mut subject, ids_of(owner, first..first + 4_096));
        }
        subject.ids.write_state().unwrap();
        subject.disk.lose_power(first);
        assert_eq!(subject.ids.applied(), subject.restart());
    }
    let size = subject.ids.size();
    assert_eq!((size.ids, size.ledger_ids, size.files), (2 * 12_288, 12_288, 2));
    assert_eq!(
        subject.disk.names(),
        ["00000001.ids", "00000002.ids", "BINDING", "STATE"],
        "nothing was merged"
    );
    assert!(size.disk_bytes < 16 * size.ids, "{size:?}");
    subject.check_ids([TRADER, PAYER].into_iter().flat_map(|owner| ids_of(owner, 0..13_000)));
}

#[test]
fn new_ids_within_the_range_of_appended_ones_need_no_read() {
    let mut subject = with_participant(LIMITS);
    add(&mut subject, ids_of(PAYER, (10_000..14_096).chain((20_000..28_192).step_by(2))));
    assert_eq!((subject.ids.size().unwritten, subject.ids.size().files), (0, 1));
    // There is one of these ids for each of the 256 blocks that are dense, and for each that is not.
    let with_letter = |number: u64| (PAYER, ClOrdId::new(format!("id-{}x", number / 10).as_bytes()).unwrap());
    assert_eq!(reads(&mut subject, (10_000..14_096).step_by(16).map(with_letter)), 0);
    assert!(reads(&mut subject, ids_of(PAYER, (20_001..28_192).step_by(32))) <= 1);
    assert_eq!(reads(&mut subject, ids_of(PAYER, (20_000..28_192).step_by(32))), 256, "used ids are read");
}

#[test]
fn an_id_is_found_at_once_and_not_only_when_its_chunk_ends() {
    let mut subject = with_participant(LIMITS);
    for number in (100..200).chain(0..100) {
        add(&mut subject, ids_of(TRADER, number..=number));
        subject.check_ids(ids_of(TRADER, 0..200));
    }
    assert_eq!(subject.ids.size().unwritten, 200);
}

#[test]
fn the_ids_of_owners_with_few_are_hashed() {
    let ids =
        || (0..3).flat_map(|number| (1..=3_000).map(move |n| (IdOwner::Session(SessionId(n)), id(number))));
    let mut subject = with_participant(LIMITS);
    add(&mut subject, ids());
    subject.check_ids(ids());
    subject.ids.write_state().unwrap();
    assert_eq!(
        subject.runs().len() + 2,
        subject.disk.file_count(),
        "only the state and its binding are no runs"
    );
}

#[test]
fn ascending_ids_are_hashed_once_blocks_have_used_up_their_memory() {
    let limits = IndexLimits { filter_bytes: 64 << 10, ..LIMITS };
    let mut subject = with_participant(limits);
    add(&mut subject, ids_of(PAYER, (0..20_480).map(|number| 3 * number)));
    subject.ids.write_state().unwrap();
    let size = subject.ids.size();
    assert!(size.files > 1 && size.memory_bytes < limits.filter_bytes as u64, "{size:?}");
    subject.check_ids(ids_of(PAYER, (0..62_000).step_by(7)));
}

#[test]
fn each_day_can_count_from_the_start_and_only_open_orders_keep_their_ids() {
    let mut subject = with_participant(LIMITS);
    for day in 0..4 {
        add(&mut subject, ids_of(TRADER, 0..3_000));
        // More orders stay open than one table holds. On one day, the next ends before they are carried over.
        for _ in 0..=u8::from(day == 2) {
            (0..700).for_each(|at| subject.history.apply(&Step::Fill { at: at as u8 }));
            subject.history.apply(&Step::EndDay);
            subject.apply_missing();
            subject.write(1);
            subject.check_ids(ids_of(TRADER, 0..3_000));
        }
        while subject.ids.write(100).unwrap() {}
        subject.ids.write_state().unwrap();
        subject.check_ids(ids_of(TRADER, 0..3_000));
        assert_eq!(
            (subject.ids.size().ids, subject.disk.file_count()),
            (subject.history.used.len() as u64, 3)
        );
    }
}

#[test]
fn appended_ids_wait_in_memory_up_to_a_limit_while_the_disk_is_full() {
    let mut subject = with_participant(LIMITS);
    add(&mut subject, ids_of(PAYER, 0..1_024));
    subject.disk.set_full(true);
    let full_at = (1_024..10_000).find(|number| {
        add(&mut subject, ids_of(PAYER, *number..=*number));
        subject.ids.is_full()
    });
    assert!(full_at.is_some());
    subject.check_ids(ids_of(PAYER, 0..10_000));
    subject.disk.set_full(false);
    assert!(subject.write(1) && !subject.ids.is_full());
    assert_eq!(subject.ids.applied(), subject.restart());
    subject.check_ids(ids_of(PAYER, 0..10_000));
}

#[test]
fn damage_to_the_appended_file_is_reported_and_never_gives_a_wrong_answer() {
    const FILE: &str = "00000001.ids";
    let with_one_chunk = || {
        let mut subject = with_participant(LIMITS);
        add(&mut subject, ids_of(PAYER, 1_000..2_024));
        subject
    };
    // The directory is checked at the start.
    let mut subject = with_one_chunk();
    subject.disk.damage(FILE, 100);
    assert_eq!(subject.restart().last, Outbound(0));
    subject.check_ids(ids_of(PAYER, 900..2_100));

    // A block is checked when it is read. The first one follows the header and 64 entries.
    let mut subject = with_one_chunk();
    subject.disk.damage(FILE, 32 + 64 * 64);
    subject.check_ids(ids_of(PAYER, 1_016..2_100));
    assert_eq!(subject.find(PAYER, id(1_000)), IdLookup::Unreadable);
    assert!(matches!(subject.ids.write(1), Err(IdIndexError::Damaged(_))));
    subject.ids.clear();
    subject.apply_missing();
    subject.ids.write_state().unwrap();
    subject.check_ids(ids_of(PAYER, 900..2_100));
    assert_eq!(subject.disk.names(), ["00000002.ids", "BINDING", "STATE"]);

    // A truncated file is noticed before anything is appended to it.
    let mut subject = with_one_chunk();
    subject.disk.open_for_append(FILE, 4_096).unwrap();
    add(&mut subject, ids_of(PAYER, 3_000..3_100));
    assert!(matches!(subject.ids.write_state(), Err(IdIndexError::Damaged(_))));
    assert_eq!(subject.restart().last, Outbound(0));
}
