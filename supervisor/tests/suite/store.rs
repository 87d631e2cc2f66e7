//! Opening a damaged, foreign or busy store: the error names the file and what to do.

use crate::support::{CLUSTER, Cluster, Member};
use std::path::Path;
use supervisor::raft::RaftLogError;
use wire::NodeId;

/// A stopped cluster of one supervisor with some records in its store.
fn stopped_with_records() -> Cluster {
    let mut cluster = Cluster::started(1);
    cluster.commit_many("record", 20);
    cluster.stop_all();
    cluster
}

fn refusal(member: &Member) -> RaftLogError {
    match member.try_start() {
        Ok(_) => panic!("the store should have been refused"),
        Err(error) => error,
    }
}

fn assert_error_names(error: &RaftLogError, file: &Path, advice: &str) {
    let text = error.to_string();
    assert!(text.contains(&*file.to_string_lossy()), "{text:?} does not name the file");
    assert!(text.contains(advice), "{text:?} does not contain {advice:?}");
}

#[test]
fn a_file_that_is_no_store_is_reported_as_damaged() {
    for bytes in [&b""[..], b"x", &[0; 100_000], &[0xa5; 100_000]] {
        let cluster = Cluster::new(1);
        let member = &cluster.members[0];
        std::fs::create_dir_all(&member.config.directory).unwrap();
        std::fs::write(member.file(), bytes).unwrap();
        let error = refusal(member);
        assert!(matches!(error, RaftLogError::Damaged { .. }), "{error}");
        assert_error_names(&error, &member.file(), "Move it away");
        assert_eq!(std::fs::read(member.file()).unwrap(), bytes, "the damaged file was changed");
    }
}

#[test]
fn a_truncated_store_is_reported_as_damaged() {
    let cluster = stopped_with_records();
    let member = &cluster.members[0];
    let whole = std::fs::read(member.file()).unwrap();
    std::fs::write(member.file(), &whole[..whole.len() / 2]).unwrap();
    let error = refusal(member);
    assert!(matches!(error, RaftLogError::Damaged { .. }), "{error}");
    assert_error_names(&error, &member.file(), "Move it away");
}

/// A flipped bit in a free page is harmless; one in a used page must be detected.
#[test]
fn a_flipped_bit_is_detected_or_harmless() {
    let mut cluster = stopped_with_records();
    let whole = std::fs::read(cluster.members[0].file()).unwrap();
    let used: Vec<usize> = (0..whole.len()).filter(|&at| whole[at] != 0).collect();
    let mut found = 0;
    for at in used.iter().step_by(used.len() / 60) {
        let mut bytes = whole.clone();
        bytes[*at] ^= 0x10;
        std::fs::write(cluster.members[0].file(), &bytes).unwrap();
        match cluster.members[0].try_start() {
            Err(error) => {
                assert!(
                    matches!(error, RaftLogError::Damaged { .. } | RaftLogError::Format { .. }),
                    "{error}"
                );
                found += 1;
            }
            Ok(log) => {
                log.stop();
                std::fs::write(cluster.members[0].file(), &bytes).unwrap();
                cluster.members[0].start();
                cluster.commit("after");
                assert_eq!(cluster.members[0].seen.len(), 21, "byte {at}: a record was lost");
                cluster.members[0].stop();
            }
        }
    }
    assert!(found > 0, "no damage was detected");
}

#[test]
fn a_store_of_another_supervisor_or_cluster_is_refused() {
    let mut cluster = stopped_with_records();
    cluster.members[0].config.cluster = CLUSTER + 1;
    let error = refusal(&cluster.members[0]);
    assert!(matches!(error, RaftLogError::Foreign { found_cluster: CLUSTER, .. }), "{error}");
    assert_error_names(&error, &cluster.members[0].file(), "data directory of its own");

    let config = &mut cluster.members[0].config;
    config.cluster = CLUSTER;
    let address = config.peers[&NodeId(1)];
    config.peers = [(NodeId(9), address)].into();
    config.node = NodeId(9);
    let error = refusal(&cluster.members[0]);
    assert!(matches!(error, RaftLogError::Foreign { found_node: 1, node: 9, .. }), "{error}");
}

#[test]
fn a_busy_store_and_a_busy_address_are_different_errors() {
    let mut cluster = Cluster::started(1);
    let error = refusal(&cluster.members[0]);
    assert!(matches!(error, RaftLogError::Listen { .. }), "{error}");
    let mut address = cluster.members[0].config.peers[&NodeId(1)];
    address.set_port(address.port() + 100);
    cluster.members[0].config.peers = [(NodeId(1), address)].into();
    let error = refusal(&cluster.members[0]);
    assert!(matches!(error, RaftLogError::InUse { .. }), "{error}");
    assert_error_names(&error, &cluster.members[0].file(), "already running");
    cluster.stop_all();
}

#[test]
fn an_invalid_configuration_is_refused_with_the_reason() {
    let mut cluster = Cluster::new(2);
    let member = &mut cluster.members[0];
    member.config.node = NodeId(7);
    assert!(refusal(member).to_string().contains("7 is not among the peers"));
    member.config.node = NodeId(1);
    member.config.timing.election_min = member.config.timing.heartbeat;
    assert!(refusal(member).to_string().contains("three heartbeats"));
    assert!(!member.config.directory.exists(), "a refused configuration created the directory");
}
