//! The files of release 0.5.0, which a cluster needs for as long as it can roll back.

use crate::history::{History, Step};
use crate::subject::Subject;
use identifiers::IndexLimits;
use wire::{ClOrdId, Rules, SessionId};

const LIMITS: IndexLimits = IndexLimits { recent_ids: 64, waiting_tables: 3, filter_bytes: 1 << 16 };

/// The name and the CRC-32 of each file that release 0.5.0 writes in [`index_under_rules_9`].
const RELEASED_FILES: &[(&str, u32)] = &[
    ("00000009.ids", 938465093),
    ("00000020.ids", 4016958774),
    ("00000021.ids", 1255664711),
    ("00000023.ids", 1017532623),
    ("00000025.ids", 2037314695),
    ("00000026.ids", 2169188069),
    ("00000027.ids", 3441504969),
    ("STATE", 137340809),
];

fn count(history: &mut History, number: u32) {
    let id = ClOrdId::new(number.to_string().as_bytes()).unwrap();
    history.enter(SessionId(1), id);
    history.transfer(SessionId(1), id);
}

fn index_under_rules_9() -> Subject {
    let mut subject = Subject::new(LIMITS);
    subject.history.apply(&Step::Activate(Rules(9)));
    subject.history.apply(&Step::Assign { session: 0, participant: 1 });
    for number in 5_000..5_300 {
        count(&mut subject.history, number);
        if number == 5_100 {
            subject.history.apply(&Step::Fill { at: 3 });
            subject.history.apply(&Step::EndDay);
        }
        subject.apply_missing();
        while subject.ids.write(1_000).unwrap() {}
    }
    subject.ids.write_state().unwrap();
    subject
}

#[test]
fn before_rules_10_the_files_are_those_of_the_previous_release_byte_for_byte() {
    let disk = index_under_rules_9().disk;
    let names = disk.names();
    let files: Vec<_> = names.iter().map(|name| (&name[..], crc32fast::hash(&disk.bytes(name)))).collect();
    assert_eq!(files, RELEASED_FILES);
}

#[test]
fn the_ids_of_the_previous_release_are_found_above_and_among_the_appended_ones() {
    let mut subject = index_under_rules_9();
    subject.history.apply(&Step::Activate(Rules(10)));
    for number in (1_000..1_300).chain(5_200..5_400) {
        let used: Vec<_> = subject.history.used.keys().copied().collect();
        count(&mut subject.history, number);
        subject.apply_missing();
        subject.write(50);
        if number % 50 == 0 {
            subject.ids.write_state().unwrap();
            let applied = subject.ids.applied();
            assert_eq!(subject.restart(), applied, "no event may be needed again");
            subject.check_ids(used);
        }
    }
}
