//! The bank test: clients move money between a few accounts through two web nodes, while web nodes and the cluster's processes are killed.
//! Reads that ask for it are strictly serializable, and money is conserved at every position.

mod checker;
mod client;

use crate::support::Cluster;
use crate::support::wallet::{self, TREASURY, WalletKey, dollars, terms};
use checker::{Balance, Demand, History, Read};
use client::{ACCOUNTS, Bank, Client, STARTING_BALANCE, index, name};
use cluster::Role;
use launcher::{LocalCluster, LocalPlan};
use serde_json::json;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use test_support::wait;
use testbed::chaos::health::{self, EndedProcesses};

const CLIENTS: u64 = 4;
/// Invocations and answers between a kill and the restart, and after the restart.
const TICKS_PER_PHASE: u64 = 120;

/// Stops the clients, also when the test fails.
struct StopOnDrop<'a>(&'a Bank);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.stop.store(true, Ordering::SeqCst);
    }
}

/// Kills the active node of each role, and each web node. The second one also loses its data, so it begins with the loggers' checkpoint.
fn kill_in_turn(Cluster { cluster, .. }: &mut Cluster, bank: &Bank) {
    let (configuration, clock) = (cluster.configuration().clone(), cluster.clock());
    let mut ended = EndedProcesses::new();
    let let_clients_work = |cluster: &mut LocalCluster| {
        let enough = bank.ticks.load(Ordering::SeqCst) + TICKS_PER_PHASE;
        wait::until("the clients get answers", || {
            cluster.poll().unwrap();
            bank.ticks.load(Ordering::SeqCst) >= enough
        });
    };
    let victims = [
        (Role::Web, Some("web-1")),
        (Role::Sequencer, None),
        (Role::Gateway, None),
        (Role::Web, Some("web-2")),
        (Role::Engine, None),
        (Role::Logger, None),
    ];
    for (role, name) in victims {
        let_clients_work(cluster);
        wait::until("every node works", || {
            cluster.poll().unwrap();
            health::missing(&configuration, cluster.board(), &ended, 2, clock.now()).is_empty()
        });
        let running = health::by_activity(&configuration, cluster.board(), role, &ended, clock.now());
        let victim = name.map_or_else(|| running[0], |name| configuration.node(name).unwrap());
        let process = health::kill_process_of(cluster, victim, &mut ended).unwrap();
        if name == Some("web-2") {
            std::fs::remove_dir_all(configuration.data_of(victim)).unwrap();
        }
        let_clients_work(cluster);
        cluster.start_process(&process, None).unwrap();
    }
    let_clients_work(cluster);
}

/// The accounts after each position, according to the postings of a web node.
fn replay_postings(bank: &Bank, key: &WalletKey, after: u64) -> Vec<Read> {
    let postings = key.all_pages("/postings?consistent=true&limit=50", "postings", "after");
    let (mut balances, mut reads) = (vec![Balance::default(); ACCOUNTS], Vec::new());
    for postings in postings.chunk_by(|one, next| one["seq"] == next["seq"]) {
        for posting in postings.iter().filter(|posting| posting["account"] != TREASURY) {
            let balance = &mut balances[index(&posting["account"])];
            let (available, withheld) = (dollars(&posting["available"]), dollars(&posting["withheld"]));
            balance.add(available - balance.available, withheld - balance.withheld);
        }
        let position = postings[0]["seq"].as_u64().unwrap();
        if position > after {
            reads.push(Read {
                time: bank.tick()..bank.tick(),
                demand: Demand::Any,
                position,
                balances: balances.clone(),
            });
        }
    }
    reads
}

#[test]
fn consistent_reads_are_strictly_serializable_and_money_is_conserved_under_kills() {
    let more = "[snapshot]\nfollowers = \"1s\"\n".to_owned();
    let (mut cluster, keys) = wallet::start(LocalPlan { gateways: 2, more, ..LocalPlan::default() });
    for name in (0..ACCOUNTS).map(name) {
        keys[0].write("/accounts", &json!({ "account": name }));
        keys[0].write("/balance_transfer", &terms(&name, TREASURY, &name, STARTING_BALANCE));
    }
    let funded = wallet::position(&keys[1].get("/accounts?consistent=true"));
    keys[0].read(&format!("/accounts?min_seq={funded}"));
    let bank =
        Bank { keys, ticks: AtomicU64::new(0), last_write: funded.into(), stop: AtomicBool::new(false) };
    let initial = Balance { available: STARTING_BALANCE, credits: STARTING_BALANCE, ..Balance::default() };
    let mut history = History { initial: vec![initial; ACCOUNTS], ..History::default() };
    std::thread::scope(|scope| {
        let (bank, stop) = (&bank, StopOnDrop(&bank));
        let start = |number| scope.spawn(move || Client::new(bank, number).run());
        let clients: Vec<_> = (0..CLIENTS).map(start).collect();
        kill_in_turn(&mut cluster, bank);
        drop(stop);
        for client in clients {
            let recorded = client.join().unwrap();
            history.writes.extend(recorded.writes);
            history.reads.extend(recorded.reads);
        }
    });
    let executed = history.writes.iter().filter(|write| write.position.is_some()).count();
    let consistent = history.reads.iter().filter(|read| read.demand == Demand::Consistent).count();
    let (writes, reads) = (history.writes.len(), history.reads.len());
    let summary =
        format!("{executed} of {writes} writes were executed; {consistent} of {reads} reads were consistent");
    println!("{summary}");
    assert!(executed > 50 && writes > executed && consistent > 20, "{summary}");
    for key in &bank.keys {
        let replayed = replay_postings(&bank, key, funded);
        assert_eq!(replayed.len(), executed, "each write has one position in the postings");
        history.reads.extend(replayed);
    }
    assert_eq!(history.check(), Ok(()), "{history:?}");
    cluster.stop();
}
