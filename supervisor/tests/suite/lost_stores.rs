//! Supervisors that lose their stores. These tests run the real Raft, for which the simulator has a stand-in.

use crate::support::{Cluster, Member};
use backup::Waiver;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

fn wipe(member: &mut Member) {
    member.stop();
    std::fs::remove_dir_all(&member.config.directory).unwrap();
}

/// Starts the stopped supervisors, and waits until all vote and have applied a new record.
fn heal(cluster: &mut Cluster, record: &str) {
    cluster.members.iter_mut().filter(|member| member.log.is_none()).for_each(Member::start);
    cluster.commit(record);
    cluster.until("all vote", |members| members.iter().all(|member| member.log().is_voter()));
}

/// Waits until the new supervisor either holds back or, if it is faulty, has let a leader commit.
fn wait_for_verdict(cluster: &mut Cluster, new: usize) {
    let leads = |member: &Member| member.log.as_ref().is_some_and(|log| log.is_leader());
    cluster.until("it waits, or follows a leader", |members| {
        !members[new].log().awaited_peers().is_empty() || members.iter().any(leads)
    });
}

/// In each round one supervisor misses a record, and then all stop and start in a random order. Any of them may
/// lose their stores, except one that has every record.
fn run_seed(seed: u64) {
    let (mut random, mut cluster) = (SmallRng::seed_from_u64(seed), Cluster::new(3));
    // Handshakes would take most of the time of many seeds.
    cluster.members.iter_mut().for_each(|member| member.config.key = None);
    heal(&mut cluster, "founded");
    let election = 3 * cluster.members[0].config.timing.election_max;
    for round in 0..2 {
        let mut order = [0, 1, 2];
        order.shuffle(&mut random);
        let [stale, replaced, complete] = order;
        cluster.members[stale].stop();
        cluster.commit(&format!("missed in round {round}"));
        let committed = cluster.members[complete].seen.clone();
        if random.random_bool(0.8) {
            cluster.stop_all();
        }
        wipe(&mut cluster.members[replaced]);
        if random.random_bool(0.2) {
            wipe(&mut cluster.members[stale]);
        }
        if random.random_bool(0.5) {
            order.shuffle(&mut random);
        }
        // The last restart can interrupt a supervisor that is catching up. No pause needs to be of any length:
        // they only vary what has happened before the next step.
        let pauses = [Duration::ZERO, 2 * election, election / 8, Duration::ZERO];
        for (at, longest) in order.into_iter().chain([random.random_range(0..3)]).zip(pauses) {
            cluster.members[at].stop();
            cluster.members[at].start();
            std::thread::park_timeout(longest.mul_f64(random.random()));
        }
        heal(&mut cluster, &format!("seed {seed} is healed in round {round}"));
        for member in &cluster.members {
            assert!(
                member.seen.starts_with(&committed),
                "seed {seed}: {:?} lacks {committed:?}",
                member.seen
            );
            assert_eq!(member.log().differing_peers(), [], "seed {seed}");
        }
    }
    cluster.stop_all();
}

/// `LOCKSTEP_SEEDS=100..150` runs other seeds. They run side by side, since they mostly wait.
#[test]
fn no_order_of_stops_wipes_and_starts_loses_a_record() {
    let seeds = std::env::var("LOCKSTEP_SEEDS").unwrap_or_else(|_| "0..4".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    std::thread::scope(|scope| {
        for seed in first.parse().unwrap()..end.parse::<u64>().unwrap() {
            scope.spawn(move || run_seed(seed));
        }
    });
}

#[test]
fn an_operator_ends_the_wait_for_a_supervisor_that_is_gone() {
    let mut cluster = Cluster::new(3);
    heal(&mut cluster, "known to all");
    cluster.members[0].stop();
    cluster.commit("lost with two stores");
    cluster.stop_all();
    wipe(&mut cluster.members[1]);
    cluster.members[..2].iter_mut().for_each(Member::start);
    wait_for_verdict(&mut cluster, 1);
    assert_eq!(cluster.members[1].log().awaited_peers(), [cluster.members[2].config.node]);

    Waiver { reason: "anna: the host has burnt".to_owned() }
        .write(&cluster.members[1].config.directory)
        .unwrap();
    cluster.commit("two of three");
    assert!(cluster.members[1].has("known to all"));

    // The waiver does not apply to the next loss.
    cluster.stop_all();
    std::fs::remove_file(cluster.members[1].file()).unwrap();
    cluster.members[..2].iter_mut().for_each(Member::start);
    wait_for_verdict(&mut cluster, 1);
    assert!(!cluster.members[1].log().awaited_peers().is_empty());
    cluster.stop_all();
}

#[test]
fn an_abandoned_supervisor_with_a_higher_term_is_shut_out_until_it_is_emptied() {
    let mut cluster = Cluster::new(3);
    heal(&mut cluster, "known to all");
    // The second round gives up a supervisor that has the lineage of the first recovery.
    for round in 0..2 {
        cluster.members[0].stop();
        for election in 0..2 {
            let leader = cluster.leader();
            cluster.members[leader].stop();
            cluster.members[leader].start();
            cluster.commit(&format!("lost in round {round} after election {election}"));
        }
        cluster.stop_all();
        wipe(&mut cluster.members[1]);
        cluster.members[..2].iter_mut().for_each(Member::start);
        wait_for_verdict(&mut cluster, 1);
        Waiver { reason: "anna: fire".to_owned() }.write(&cluster.members[1].config.directory).unwrap();
        let recovered = format!("recovered in round {round}");
        cluster.commit(&recovered);
        cluster.until("the replaced one votes", |members| members[1].log().is_voter());

        cluster.stop_all();
        cluster.start_all();
        cluster.until("it is shut out", |members| members[2].log().is_shut_out());
        let leader = cluster.leader();
        assert_ne!(leader, 2);
        assert!(cluster.members[..2].iter().all(|member| !member.log().is_shut_out()));
        wipe(&mut cluster.members[2]);
        heal(&mut cluster, &format!("all three in round {round}"));
        for member in &cluster.members {
            assert!(member.has("known to all") && member.has(&recovered), "{:?}", member.texts());
            assert!(member.texts().iter().all(|text| !text.starts_with("lost")), "{:?}", member.texts());
        }
    }
    cluster.stop_all();
}

#[test]
fn a_waiver_that_cannot_be_read_is_reported() {
    let mut cluster = Cluster::new(3);
    heal(&mut cluster, "known to all");
    cluster.stop_all();
    wipe(&mut cluster.members[1]);
    cluster.members[..2].iter_mut().for_each(Member::start);
    // Permissions would not stop a test that runs as root.
    std::fs::create_dir(cluster.members[1].config.directory.join("accepted-loss")).unwrap();
    cluster.until("it names the file", |members| {
        members[1].log().waiver_obstacle().is_some_and(|obstacle| obstacle.contains("accepted-loss"))
    });
    cluster.stop_all();
}

#[test]
fn supervisors_that_have_all_lost_their_stores_found_a_new_log() {
    let mut cluster = Cluster::new(3);
    heal(&mut cluster, "first log");
    cluster.stop_all();
    cluster.members.iter_mut().for_each(wipe);
    heal(&mut cluster, "second log");
    assert!(cluster.members.iter().all(|member| !member.has("first log")));
    cluster.stop_all();
}

#[test]
fn a_supervisor_with_other_records_is_noticed() {
    let mut cluster = Cluster::new(3);
    heal(&mut cluster, "agreed");
    let (index, _) = cluster.members[2].seen[0];
    // The sync of a later entry makes the applied record durable.
    cluster.commit("later");
    cluster.members[2].stop();
    let database = redb::Database::open(cluster.members[2].file()).unwrap();
    let transaction = database.begin_write().unwrap();
    let record = cluster::control::encode(&"different".to_owned()).unwrap();
    transaction
        .open_table(redb::TableDefinition::<u64, &[u8]>::new("applied"))
        .unwrap()
        .insert(index, &*record)
        .unwrap();
    transaction.commit().unwrap();
    drop(database);
    cluster.members[2].start();
    cluster.until("both sides report it", |members| {
        members[0].log().differing_peers() == [members[2].config.node]
            && members[2].log().differing_peers().len() == 2
    });
    cluster.stop_all();
}
