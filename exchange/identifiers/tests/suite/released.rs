//! The index of a gateway of release 0.5.0: a state file of version 2, and only runs.

use crate::disk::Disk;
use identifiers::{IdFile, IdStorage, IndexLimits, OrderIds, PublishedIds};
use std::path::Path;
use wire::{Outbound, Seq};

#[test]
fn the_index_of_release_0_5_0_is_opened_without_a_rebuild_and_keeps_its_runs() {
    let mut disk = Disk::default();
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/0.5.0").read_dir().unwrap() {
        let entry = entry.unwrap();
        let mut file = disk.create(entry.file_name().to_str().unwrap()).unwrap();
        file.append(&std::fs::read(entry.path()).unwrap()).unwrap();
    }
    let (names, cluster) = (disk.names(), wire::cluster_id("released-8f8ecb67"));
    let open =
        || OrderIds::open(disk.clone(), cluster, [1, 2], IndexLimits::default(), PublishedIds::default());
    let mut ids = open().unwrap();
    let size = ids.size();
    assert_eq!((ids.applied().last, ids.complete_to(), size.files), (Outbound(3_153), Seq(1_796), 6));

    ids.write_state().unwrap();
    let reopened = open().unwrap();
    assert_eq!((reopened.applied(), reopened.size().ids), (ids.applied(), size.ids));
    assert_eq!(disk.names(), names);
}
