//! Checks of stored files that need no running node.

use super::facts::{Facts, LogEnd, SnapshotFormat, compare, compare_state};
use super::installation::Installation;
use archive::{SnapshotHead, SnapshotReader, SnapshotStore};
use engine_state::snapshots;
use exchange_config::ExchangeConfiguration as _;
use exchange_state::limits_of;
use node::Configuration;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use wire::Seq;

/// The log that all facts are about.
pub(super) const LOG: &str = "data/logger-1/log";

/// Compares the log, the backups and the snapshots with the facts.
pub(super) fn check(installation: &Installation, facts: &Facts) {
    check_log(installation, LOG, &facts.log);
    for (backup, end) in &facts.backups {
        check_log(installation, &format!("{backup}/log"), end);
    }
    let nodes = installation.path("data").read_dir().unwrap().map(|entry| entry.unwrap().path());
    let owners = nodes.chain(facts.backups.keys().map(|backup| installation.path(backup)));
    let snapshots: BTreeMap<_, _> = owners.flat_map(|owner| snapshots_of(&owner)).collect();
    let mut formats = BTreeSet::new();
    for (seq, (head, file)) in &snapshots {
        formats.insert(SnapshotFormat { state: head.info.machine, rules: head.info.rules.0 });
        installation.expect(&format!("the replay up to snapshot {seq}"), replay_reaches(installation, head));
        // A service's state can be loaded only by its own program.
        if facts.is_exchange() {
            installation.expect(&format!("loading snapshot {seq}"), load(installation, file));
        }
    }
    assert_eq!(formats, facts.snapshots);
}

/// Compares the digests of a replay from the first frame, and the books and balances at the log's end.
pub(super) fn check_log(installation: &Installation, log: &str, end: &LogEnd) {
    // A restore appends a frame that marks the loss, so the replay stops at the recorded one.
    installation.expect(&format!("the replay of {log}"), replay_gives(installation, log, &end.replay));
    if let Some(recorded) = &end.state {
        let state = installation.document(&format!("at now {log} --config cluster.toml"));
        let result = state.and_then(|found| compare_state(recorded, &found));
        installation.expect(&format!("the state of {log}"), result);
    }
}

/// Replays `log` up to the `seq` in `expected`, and compares the position and the digests.
fn replay_gives(installation: &Installation, log: &str, expected: &Value) -> Result<(), String> {
    let line = format!("replay {log} --config cluster.toml --state-digest --until {}", expected["seq"]);
    compare(expected, &installation.document(&line)?)
}

/// The snapshots in the directory of a node or a backup, each with its file.
fn snapshots_of(owner: &Path) -> BTreeMap<Seq, (SnapshotHead, PathBuf)> {
    let store = SnapshotStore::open_read_only(&owner.join("snapshots"));
    let listed = if store.dir().exists() { store.list().unwrap() } else { Vec::new() };
    listed.into_iter().map(|seq| (seq, (store.verify(seq).unwrap(), store.path(seq)))).collect()
}

/// Checks that a replay from the first frame reaches the digests that an engine wrote into a snapshot.
pub(super) fn replay_reaches(installation: &Installation, head: &SnapshotHead) -> Result<(), String> {
    let written = json!({
        "seq": head.info.position.seq.0,
        "digest": format!("{:016x}", head.info.digest.0),
        "state_digest": format!("{:016x}", head.state_digest.0),
    });
    replay_gives(installation, LOG, &written)
}

/// Loads an exchange's snapshot as an engine does, which verifies its state digest. No command can show that
/// this works: they all pass over an unusable snapshot and replay the log instead.
fn load(installation: &Installation, file: &Path) -> Result<(), String> {
    let configuration = Configuration::load(&installation.path("cluster.toml")).unwrap();
    let snapshot = SnapshotReader::open(File::open(file).unwrap()).unwrap();
    let loaded = snapshots::read::<exchange::Exchange>(
        snapshot,
        &limits_of(&configuration),
        configuration.cluster_id(),
    );
    loaded.map(drop).map_err(|error| error.to_string())
}
