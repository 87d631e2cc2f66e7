//! The index beside a `BTreeMap`, over a disk that fails, is full, and loses what was not synced.

use crate::history;
use crate::history::Step;
use crate::subject::{CLUSTER, Subject};
use identifiers::{IdIndexError, IdLookup, IndexLimits, OrderIds, PublishedIds};
use proptest::prelude::*;
use wire::{Outbound, Seq};

/// So small that everything happens all the time.
const LIMITS: IndexLimits = IndexLimits { recent_ids: 6, waiting_tables: 3, filter_bytes: 256 };

#[derive(Clone, Debug)]
enum Act {
    Step(Step),
    /// The index writes and merges.
    Write {
        merged_ids: usize,
    },
    /// The process ends after so many more calls to the disk, or now, and the host loses its power.
    Crash {
        after: usize,
        seed: u64,
    },
    /// The disk takes nothing any more, or again.
    SetFull(bool),
}

fn act() -> impl Strategy<Value = Act> {
    prop_oneof![
        12 => history::step().prop_map(Act::Step),
        4 => (1_usize..40).prop_map(|merged_ids| Act::Write { merged_ids }),
        1 => (0_usize..30, any::<u64>()).prop_map(|(after, seed)| Act::Crash { after, seed }),
        1 => any::<bool>().prop_map(Act::SetFull),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, ..ProptestConfig::default() })]

    #[test]
    fn the_index_knows_every_used_id_whatever_happens_to_its_disk(
        acts in prop::collection::vec(act(), 1..150),
        // The smaller limit leaves memory for only one chunk of appended ids.
        filter_bytes in prop::sample::select(vec![LIMITS.filter_bytes, 1 << 16, 1 << 16]),
    ) {
        let mut subject = Subject::new(IndexLimits { filter_bytes, ..LIMITS });
        for act in acts {
            match act {
                Act::Step(step) => {
                    subject.history.apply(&step);
                    subject.apply_missing();
                }
                Act::Write { merged_ids } => _ = subject.write(merged_ids),
                Act::Crash { after, seed } => {
                    subject.disk.fail_after(after);
                    while subject.write(5) && subject.disk.calls_left() > 0 {
                        subject.history.apply(&Step::NewOrder { session: 0, id: 0 });
                        subject.apply_missing();
                        if subject.ids.write_state().is_err() {
                            break;
                        }
                    }
                    subject.disk.lose_power(seed);
                    subject.restart();
                }
                Act::SetFull(is_full) => subject.disk.set_full(is_full),
            }
            subject.check();
        }
        // With room on the disk, few files of each kind are left, and no others lie beside them.
        subject.disk.set_full(false);
        while subject.ids.write(50).unwrap() {}
        subject.ids.write_state().unwrap();
        subject.check();
        let size = subject.ids.size();
        prop_assert_eq!(size.unwritten, 0);
        prop_assert!(size.files < 2 * 4 * 5, "{:?}", size);
        prop_assert_eq!(subject.disk.file_count() as u64, size.files + 2);
        subject.restart();
        subject.check();
        prop_assert_eq!(subject.ids.size().ids, size.ids);
    }
}

#[test]
fn an_index_with_a_damaged_file_is_set_up_again_from_the_events() {
    let mut subject = Subject::new(LIMITS);
    let add = |subject: &mut Subject, from: u8| {
        // Descending ids are hashed into runs.
        for id in (from..from + 20).rev() {
            subject.history.apply(&Step::NewOrder { session: 0, id });
        }
        subject.apply_missing();
        subject.ids.write_state().unwrap();
    };
    add(&mut subject, 0);
    // At the start.
    for (is_state, at) in [(true, 20), (false, 4_100)] {
        let name = if is_state { "STATE".to_owned() } else { subject.runs().remove(0) };
        subject.disk.damage(&name, at);
        subject.restart();
        subject.check();
        subject.ids.handle_caught_up();
        subject.ids.write_state().unwrap();
    }
    // While it runs: a reader meets a damaged block.
    let run = subject.runs().remove(0);
    subject.disk.damage(&run, 100);
    subject.reader.refresh();
    let found = history::all_ids().map(|(owner, id)| subject.reader.find(owner, id));
    assert!(found.into_iter().any(|found| found == IdLookup::Unreadable));
    assert!(matches!(subject.ids.write(1), Err(IdIndexError::Damaged(_))));
    subject.ids.clear();
    assert_eq!((subject.reader.refresh(), subject.ids.applied().last), (Some(Seq(0)), Outbound(0)));
    subject.apply_missing();
    subject.check();
    add(&mut subject, 20);
    subject.check();
}

#[test]
fn ids_stay_in_memory_up_to_a_limit_while_the_disk_is_full() {
    let mut subject = Subject::new(LIMITS);
    subject.disk.set_full(true);
    let mut id = 0;
    while !subject.ids.is_full() {
        assert!(id < 100, "there is a limit");
        subject.history.apply(&Step::NewOrder { session: 1, id });
        subject.apply_missing();
        let is_due = subject.ids.size().unwritten >= LIMITS.recent_ids as u64;
        assert!(subject.write(9) != is_due, "the disk is used only when there is something to write");
        subject.check();
        id += 1;
    }
    subject.disk.set_full(false);
    assert!(subject.write(9) && !subject.ids.is_full());
    subject.check();
}

#[test]
fn the_index_of_another_cluster_is_refused() {
    let mut subject = Subject::new(LIMITS);
    subject.ids.write_state().unwrap();
    let opened = OrderIds::open(subject.disk, CLUSTER + 1, [1, 2], LIMITS, PublishedIds::default());
    assert!(opened.is_err_and(|error| error.to_string().contains("cluster")));
}
