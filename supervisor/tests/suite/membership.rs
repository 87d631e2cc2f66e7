//! Supervisors that are added to a running cluster, are removed from it, or have missed a restore.

use crate::support::{Cluster, Member};
use backup::Lineage;
use wire::{Epoch, Position};

/// Restarts the first members one at a time, with a configuration that has `count` supervisors.
fn configure(cluster: &mut Cluster, running: usize, count: usize) {
    let all = cluster.members[cluster.members.len() - 1].config.peers.clone();
    for member in &mut cluster.members[..count] {
        member.config.peers = all.clone().into_iter().take(count).collect();
    }
    for at in 0..running {
        cluster.members[at].stop();
        cluster.members[at].start();
        cluster.commit(&format!("member {at} knows of {count}"));
    }
}

fn all_vote(members: &[Member]) -> bool {
    members.iter().filter_map(|member| member.log.as_ref()).all(|log| log.is_voter())
}

#[test]
fn one_supervisor_becomes_three_and_then_five_of_which_any_three_decide() {
    let mut cluster = Cluster::new(5);
    configure(&mut cluster, 1, 1);
    for (running, count) in [(1, 3), (3, 5)] {
        configure(&mut cluster, running, count);
        cluster.members[running..count].iter_mut().for_each(Member::start);
        cluster.until("the new ones vote", all_vote);
        cluster.commit(&format!("there are {count}"));
    }
    cluster.members[..2].iter_mut().for_each(Member::stop);
    cluster.commit("without the first two");
    assert!(cluster.members[4].has("member 0 knows of 1"));
    assert_eq!(cluster.members[2].seen, cluster.members[4].seen);
    cluster.stop_all();
}

/// Two of three are a majority, and must not begin a log of their own.
#[test]
fn new_supervisors_that_start_before_the_old_one_knows_them_wait_for_its_log() {
    let mut cluster = Cluster::new(3);
    configure(&mut cluster, 1, 1);
    cluster.members[1..].iter_mut().for_each(Member::start);
    cluster.until("they have asked for longer than an election takes", |members| {
        assert!(members[1..].iter().all(|member| member.log().leader().is_none()));
        members[0].log().rejected_connections() >= 8
    });
    configure(&mut cluster, 1, 3);
    cluster.until("the new ones vote", all_vote);
    assert!(cluster.members.iter().all(|member| member.has("member 0 knows of 1")));
    cluster.stop_all();
}

#[test]
fn five_supervisors_become_three_also_if_the_leader_is_removed_and_then_two_decide() {
    let mut cluster = Cluster::started(5);
    cluster.commit("five");
    let leader = cluster.leader();
    let (dead, third) = ((leader + 1) % 5, (leader + 2) % 5);
    cluster.members[dead].stop();
    let removed = [leader, dead].map(|at| cluster.members[at].config.node).into();
    let logs = cluster.members.iter().filter_map(|member| member.log.as_ref());
    logs.for_each(|log| log.set_removed(Some(&removed)));
    cluster.until("three vote", |members| {
        let mut staying = members.iter().filter(|member| !removed.contains(&member.config.node));
        staying.all(|member| member.log().voters().len() == 3 && member.log().is_voter())
    });
    assert!(cluster.members[third].log().voters().iter().all(|voter| !removed.contains(voter)));
    [leader, third].into_iter().for_each(|at| cluster.members[at].stop());
    cluster.commit("two of three");
    cluster.stop_all();
}

/// Leaves a supervisor as `lockstep restore` does.
fn restore(member: &Member, epoch: u32) {
    let directory = &member.config.directory;
    std::fs::remove_dir_all(directory).unwrap();
    Lineage { restored: Position::GENESIS, founder: member.config.node, epoch: Epoch(epoch) }
        .write(directory)
        .unwrap();
}

#[test]
fn a_restored_majority_begins_a_new_log_and_shuts_out_the_third_until_it_is_restored_or_emptied() {
    let mut cluster = Cluster::started(3);
    // The second round restores the same history again.
    for round in 1..=2 {
        cluster.commit("before the restore");
        let missed = cluster.leader();
        cluster.stop_all();
        (0..3)
            .filter(|at| *at != missed)
            .for_each(|at| restore(&cluster.members[at], 10 * round + at as u32));
        cluster.start_all();
        cluster.until("it is shut out", |members| members[missed].log().is_shut_out());
        cluster.members[missed].stop();
        cluster.commit("after the restore");
        match round {
            1 => restore(&cluster.members[missed], 19),
            _ => std::fs::remove_dir_all(&cluster.members[missed].config.directory).unwrap(),
        }
        cluster.members[missed].start();
        cluster.commit("all three");
        assert!(
            cluster
                .members
                .iter()
                .all(|member| member.has("after the restore") && !member.has("before the restore"))
        );
    }
    cluster.stop_all();
}
