//! Supervisors that are added to a running cluster.

use crate::support::{Cluster, Member};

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
        members[0].log().refused_connections() >= 8
    });
    configure(&mut cluster, 1, 3);
    cluster.until("the new ones vote", all_vote);
    assert!(cluster.members.iter().all(|member| member.has("member 0 knows of 1")));
    cluster.stop_all();
}
