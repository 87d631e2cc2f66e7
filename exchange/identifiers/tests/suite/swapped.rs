//! Intact files that belong to another index.

use crate::history::Step;
use crate::subject::{CLUSTER, Subject};
use identifiers::{IdEvent, IdFile, IdStorage, IndexLimits, OrderIds, PublishedIds};
use wire::{Event, Outbound};

const LIMITS: IndexLimits = IndexLimits { recent_ids: 6, waiting_tables: 8, filter_bytes: 1 << 16 };

/// An index with ids that ascend and ids that are hashed.
fn index_with(seeds: [u64; 2], session: u8) -> Subject {
    let mut subject = Subject::with_seeds(LIMITS, seeds);
    for id in (10..20).chain((0..10).rev()) {
        subject.history.apply(&Step::NewOrder { session, id });
    }
    subject.apply_missing();
    subject.ids.write_state().unwrap();
    subject
}

fn copy(name: &str, from: &Subject, to: &mut Subject) {
    let mut file = to.disk.create(name).unwrap();
    file.append(&from.disk.bytes(name)).unwrap();
}

#[test]
fn no_single_file_of_another_gateway_or_another_history_gives_a_wrong_answer() {
    for other in [index_with([5, 6], 0), index_with([1, 2], 1)] {
        assert!(other.disk.names().len() > 3);
        for name in other.disk.names() {
            let mut subject = index_with([1, 2], 0);
            copy(&name, &other, &mut subject);
            subject.restart();
            subject.check();
        }
    }
}

#[test]
fn files_stay_until_the_rebuilt_index_has_all_their_events() {
    let (mut subject, other) = (index_with([1, 2], 0), index_with([5, 6], 0));
    copy(&other.runs()[0], &other, &mut subject);
    let contents = |subject: &Subject| {
        subject.disk.names().iter().map(|name| subject.disk.bytes(name)).collect::<Vec<_>>()
    };
    let (before, names) = (contents(&subject), subject.disk.names());
    // The loggers have lost the events, so the rebuild never gets any.
    let mut ids =
        OrderIds::open(subject.disk.clone(), CLUSTER, [3, 4], LIMITS, PublishedIds::default()).unwrap();
    assert_eq!(ids.applied().last, Outbound(0));
    ids.write_state().unwrap();
    assert_eq!(contents(&subject), before);

    subject.restart();
    subject.ids.write_state().unwrap();
    assert!(subject.disk.names().iter().all(|name| !name.ends_with(".ids") || !names.contains(name)));
    assert_ne!(subject.restart().last, Outbound(0));
    subject.check();
}

#[test]
fn an_index_without_a_binding_is_audited_once() {
    for is_swapped in [false, true] {
        let (mut subject, other) = (index_with([1, 2], 0), index_with([5, 6], 0));
        subject.history.apply(&Step::NewOrder { session: 1, id: 1 });
        subject.disk.remove("BINDING").unwrap();
        if is_swapped {
            copy(&other.runs()[0], &other, &mut subject);
        }
        subject.restart();
        let mut audit = subject.ids.due_audit().unwrap();
        for bytes in &subject.history.events {
            IdEvent::read(&Event::read(bytes).unwrap(), |event| audit.handle_event(&event, || {})).unwrap();
        }
        assert_eq!(audit.has_passed(), !is_swapped);
        subject.ids.handle_audit(audit.has_passed());
        assert_eq!(subject.restart().last == Outbound(0), is_swapped);
        assert!(subject.ids.due_audit().is_none());
        subject.check();
    }
}
