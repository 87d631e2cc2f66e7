//! The control log with one and with three supervisors: all apply the same records in the same order, also
//! after losing leaders, members and stores.

use crate::support::{CLUSTER, Cluster, GIVE_UP_AFTER, Member};
use node::Clock;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};
use seal::Key;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use supervisor::raft::RaftLog;
use wire::NodeId;

/// Asserts that these members applied the same records, and returns their number.
fn assert_same_records(members: &[Member]) -> usize {
    for member in members {
        assert_eq!(member.seen, members[0].seen, "supervisor {} applied other records", member.config.node);
    }
    members[0].seen.len()
}

#[test]
fn three_members_elect_a_leader_and_apply_the_same_records_in_the_same_order() {
    let mut cluster = Cluster::started(3);
    let leader = cluster.leader();
    let leader_id = cluster.members[leader].config.node;
    for number in 0..200 {
        cluster.commit(&format!("record {number}"));
    }
    assert!(assert_same_records(&cluster.members) >= 200);
    cluster.until("all know the leader", |members| {
        let leads = members.iter().find(|member| member.log().is_leader()).map(|member| member.config.node);
        leads.is_some() && members.iter().all(|member| member.log().leader() == leads)
    });
    assert!(cluster.members.iter().all(|member| member.log().term() > 0), "{leader_id} leads without a term");
    cluster.stop_all();
}

#[test]
fn a_leader_that_stops_is_replaced_and_nothing_applied_is_lost() {
    let mut cluster = Cluster::started(3);
    cluster.commit_many("before", 20);
    let old = cluster.leader();
    let term = cluster.members[old].log().term();
    let before = cluster.members[old].seen.clone();
    cluster.members[old].stop();

    let new = cluster.leader();
    assert_ne!(new, old);
    assert!(cluster.members[new].log().term() > term);
    cluster.commit_many("after", 20);
    for (index, member) in cluster.members.iter().enumerate() {
        if index != old {
            assert!(member.seen.starts_with(&before), "the beginning changed");
        }
    }
    cluster.members[old].start();
    cluster.commit("all three again");
    cluster.until("the old leader has everything", |members| members[old].seen == members[new].seen);
    cluster.stop_all();
}

#[test]
fn members_that_defer_their_candidacy_wait_for_others_and_then_elect_a_leader() {
    let mut cluster = Cluster::started(3);
    cluster.commit("first");
    let (clock, timing) = (Clock::start(), cluster.members[0].config.timing);
    cluster.members.iter().for_each(|member| member.log().set_beside_sequencer(true));
    // Longer than the others would wait, so that all have noticed it.
    std::thread::park_timeout(2 * timing.election_max);
    let began = clock.now();
    cluster.commit("last");
    cluster.until("all have it", |members| members.iter().all(|member| member.has("last")));
    let old = cluster.leader();
    cluster.members[old].stop();
    assert_ne!(cluster.leader(), old);
    let waited = Duration::from_nanos(clock.now().since(began).0);
    assert!(waited >= 2 * timing.election_max + timing.election_min, "only {waited:?}");
    cluster.stop_all();
}

#[test]
fn a_restarted_member_catches_up() {
    let mut cluster = Cluster::started(3);
    cluster.commit_many("before", 5);
    cluster.members[2].stop();
    cluster.commit_many("meanwhile", 30);
    cluster.members[2].start();
    cluster.commit("back");
    assert!(assert_same_records(&cluster.members) >= 36);
    cluster.stop_all();
}

/// The lowest index in the log of a stopped member.
fn first_log_index(member: &Member) -> u64 {
    let log: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
    let database = Database::open(member.file()).unwrap();
    let table = database.begin_read().unwrap().open_table(log).unwrap();
    table.first().unwrap().unwrap().0.value()
}

#[test]
fn a_member_that_missed_truncated_entries_gets_a_snapshot() {
    let mut cluster = Cluster::new(3);
    for member in &mut cluster.members {
        member.config.snapshot_after = 10;
    }
    cluster.start_all();
    cluster.commit_many("before", 5);
    let last_seen = cluster.members[2].seen.last().unwrap().0;
    cluster.members[2].stop();
    cluster.commit_many("meanwhile", 60);
    cluster.stop_all();
    for member in &cluster.members[..2] {
        assert!(
            first_log_index(member) > last_seen + 1,
            "the log still has the missed entries, so no snapshot is needed"
        );
    }
    cluster.start_all();
    cluster.commit("back");
    assert!(assert_same_records(&cluster.members) >= 66);

    // The records of the snapshot are still there after a restart.
    let before = cluster.members[2].seen.clone();
    cluster.stop_all();
    cluster.start_all();
    cluster.commit("again");
    assert!(cluster.members[2].seen.starts_with(&before));
    assert!(assert_same_records(&cluster.members) >= 67);
    cluster.stop_all();
}

#[test]
fn a_restart_of_all_three_replays_everything_in_order() {
    let mut cluster = Cluster::started(3);
    cluster.commit_many("record", 50);
    let before = cluster.members[0].seen.clone();
    cluster.stop_all();
    cluster.start_all();
    cluster.until("everything is replayed", |members| {
        members.iter().all(|member| member.seen.len() >= before.len())
    });
    for member in &cluster.members {
        assert!(member.seen.starts_with(&before));
    }
    cluster.commit("one more");
    assert!(assert_same_records(&cluster.members) > before.len());
    cluster.stop_all();
}

#[test]
fn a_minority_applies_nothing_and_has_no_leader() {
    let mut cluster = Cluster::started(3);
    cluster.commit_many("before", 3);
    let leader = cluster.leader();
    for index in (0..3).filter(|&index| index != leader) {
        cluster.members[index].stop();
    }
    // The leader may not have noticed yet that it lost the majority.
    cluster.members[leader].log().propose("in the minority".into());
    cluster.until("the leader notices", |members| !members[leader].log().is_leader());
    let applied = cluster.members[leader].seen.clone();
    let dropped = cluster.members[leader].log().dropped_proposals();
    cluster.members[leader].log().propose("without a leader".into());
    assert_eq!(cluster.members[leader].log().dropped_proposals(), dropped + 1);
    let mut polls = 0;
    cluster.until("some time passes", |members| {
        assert!(!members[leader].log().is_leader());
        assert_eq!(members[leader].seen, applied);
        polls += 1;
        polls == 300
    });
    for index in (0..3).filter(|&index| index != leader) {
        cluster.members[index].start();
    }
    cluster.commit("a majority again");
    assert!(cluster.members[leader].seen.starts_with(&applied));
    assert!(cluster.members.iter().all(|member| !member.has("without a leader")));
    cluster.stop_all();
}

#[test]
fn a_proposal_on_a_follower_is_dropped_and_counted() {
    let mut cluster = Cluster::started(3);
    cluster.commit("first");
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.members[follower].log().propose("from a follower".into());
    assert_eq!(cluster.members[follower].log().dropped_proposals(), 1);
    cluster.commit("last");
    assert!(cluster.members.iter().all(|member| !member.has("from a follower")));
    cluster.stop_all();
}

#[test]
fn a_record_that_is_too_long_is_dropped_and_counted() {
    let mut cluster = Cluster::started(1);
    let leader = cluster.leader();
    cluster.members[leader].log().propose("x".repeat(cluster::control::MAX_RECORD_LEN));
    assert_eq!(cluster.members[leader].log().dropped_proposals(), 1);
    cluster.commit("short");
    assert_eq!(cluster.members[leader].texts(), ["short"]);
    cluster.stop_all();
}

#[test]
fn a_single_supervisor_leads_and_keeps_its_records_after_a_restart() {
    let mut cluster = Cluster::started(1);
    cluster.commit_many("first run", 3);
    cluster.members[0].stop();
    cluster.members[0].start();
    cluster.commit_many("second run", 3);
    // Applying a record is not synced, so the store may not know that the last one was applied.
    assert!((1..=3).contains(&cluster.members[0].replayed), "past decisions are not logged again");
    let expected =
        ["first run", "second run"].iter().flat_map(|run| (0..3).map(move |n| format!("{run} {n}")));
    assert_eq!(cluster.members[0].texts(), expected.collect::<Vec<_>>());
    assert_eq!(cluster.members[0].log().leader(), Some(NodeId(1)));
    cluster.stop_all();
}

#[test]
fn a_supervisor_of_another_cluster_is_refused() {
    let mut cluster = Cluster::new(2);
    cluster.members[1].config.cluster = CLUSTER + 1;
    cluster.start_all();
    cluster.until("both refuse each other", |members| {
        assert!(members.iter().all(|member| !member.log().is_leader()), "a vote crossed clusters");
        members.iter().all(|member| member.log().rejected_connections() > 2)
    });
    assert!(cluster.members.iter().all(|member| member.seen.is_empty()));
    cluster.stop_all();
}

#[test]
fn supervisors_without_a_key_replicate_records() {
    let mut cluster = Cluster::new(3);
    cluster.members.iter_mut().for_each(|member| member.config.key = None);
    cluster.start_all();
    cluster.commit_many("in the clear", 10);
    cluster.until("all have it", |members| members.iter().all(|member| member.has("in the clear 9")));
    cluster.stop_all();
}

#[test]
fn a_supervisor_without_the_right_key_is_refused_and_the_others_go_on() {
    for key in [None, Some(Key::new([8; 32]))] {
        let mut cluster = Cluster::started(3);
        cluster.commit("founded by three");
        cluster.stop_all();
        std::fs::remove_file(cluster.members[2].file()).unwrap();
        cluster.members[2].config.key = key;
        cluster.start_all();
        cluster.until("the others have a leader, and refusals happen on both sides", |members| {
            assert!(!members[2].log().is_leader(), "{key:?}");
            members.iter().any(|member| member.log().is_leader())
                && [0, 2].iter().all(|at| members[*at].log().rejected_connections() > 2)
        });
        assert!(cluster.members[2].seen.is_empty(), "{key:?}");
        cluster.members[2].stop();
        cluster.commit("committed by two");
        cluster.stop_all();
    }
}

#[test]
fn a_lost_store_gets_all_records_from_the_others() {
    let mut cluster = Cluster::started(3);
    cluster.commit_many("before", 10);
    let follower = (cluster.leader() + 1) % 3;
    cluster.members[follower].stop();
    std::fs::remove_file(cluster.members[follower].file()).unwrap();
    cluster.members[follower].start();
    cluster.commit("restored");
    assert!(assert_same_records(&cluster.members) >= 11);
    cluster.stop_all();
}

#[test]
fn the_duty_cycle_is_woken_when_something_was_applied() {
    let cluster = Cluster::new(1);
    let wakes = Arc::new(AtomicU64::new(0));
    let (count, test) = (Arc::clone(&wakes), std::thread::current());
    let wake = Arc::new(move || {
        count.fetch_add(1, Ordering::Release);
        test.unpark();
    });
    let mut log = RaftLog::<String>::start(cluster.members[0].config.clone(), wake).unwrap();
    let clock = Clock::start();
    let began = clock.now().0;
    // Polls only after a wake; without one the time limit fails the test.
    let mut until = |done: &mut dyn FnMut(&mut RaftLog<String>) -> bool| {
        while !done(&mut log) {
            std::thread::park_timeout(Duration::from_nanos(GIVE_UP_AFTER));
            assert!(clock.now().0 - began < GIVE_UP_AFTER, "the duty cycle was not woken");
        }
    };
    until(&mut |log| log.is_leader());
    let before = wakes.load(Ordering::Acquire);
    until(&mut |log| {
        if log.is_leader() && log.dropped_proposals() == 0 && wakes.load(Ordering::Acquire) == before {
            log.propose("wake".into());
        }
        log.poll_applied().is_some()
    });
    assert!(wakes.load(Ordering::Acquire) > before);
    log.stop();
}
