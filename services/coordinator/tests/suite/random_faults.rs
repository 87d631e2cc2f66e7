//! Clusters fail over and lose history at random, also during repairs, while clients pay, repeat requests and use ids again, operators
//! deposit money and move accounts, and coordinators run without a pause on a network that loses, repeats and delays their requests.
//!
//! `LOST_HISTORY_SEEDS=10000` runs so many seeds, and `LOST_HISTORY_FIRST_SEED` says from which one.

use crate::clients::{Kind, Payment};
use crate::cluster::{
    COORDINATORS, Cluster, Frames, NAMES, OTHER_SHOP, SHOP, STARTING_MONEY, WALLETS, transit_account,
};
use crate::world::{PAIRS, Planted, World};
use exchange::Limits;
use exchange_messages::command::SetTrading;
use exchange_messages::terms::{AccountStatus, Overdraft, Trading};
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};
use std::collections::BTreeMap;
use test_exchange::support::{LIMITS, account_name, act, cl_ord_id};
use wire::{Nanos, Rules};

/// So few ids are remembered that late repetitions concern forgotten ones.
const FORGETFUL: Limits = Limits { names: 96, resting_orders: 16, levels: 16, ..LIMITS };
/// Things that clients, operators and faults do in a run, and the time between two of them.
const ACTIONS: usize = 200;
const INTERVAL: Nanos = Nanos::from_millis(20);
/// Accounts that are opened during a run, so that their opening can be lost.
const LATE_ACCOUNTS: [&str; 2] = ["erin", "finn"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Plan {
    /// Clusters lose history.
    Losses,
    /// They only fail over.
    Failovers,
    /// They begin with rules 5, and lose history once they are upgraded and linked.
    Upgrade,
}

struct Run {
    world: World,
    plan: Plan,
    /// The log that each cluster has lost last. It can come back, as a later backup.
    abandoned: [Option<Frames>; 3],
    deposits: Vec<(usize, &'static str, i128)>,
}

fn clusters(plan: Plan) -> [Cluster; 3] {
    let rules = if plan == Plan::Upgrade { Rules(5) } else { exchange::RULES };
    [0, 1, 2].map(|at| Cluster::new(at, rules, FORGETFUL))
}

impl Run {
    fn chance(&mut self, one_in: u32) -> bool {
        self.world.random.random_ratio(1, one_in)
    }

    fn account(&mut self) -> &'static str {
        let names = if self.chance(6) { &LATE_ACCOUNTS[..] } else { &WALLETS[..] };
        names.choose(&mut self.world.random).expect("there are some")
    }

    fn other(&mut self, at: usize) -> usize {
        (at + self.world.random.random_range(1..NAMES.len())) % NAMES.len()
    }

    /// One of the last few, since those are lost.
    fn recent(&mut self, count: usize) -> Option<usize> {
        (count.saturating_sub(12)..count).choose(&mut self.world.random)
    }

    fn pay(&mut self, mut at: usize) {
        let mut id = format!("t{}", self.world.payments.len());
        let earlier = self.recent(self.world.payments.len()).filter(|_| self.chance(4));
        let earlier = earlier.map(|number| self.world.payments[number].clone());
        if let Some(earlier) = &earlier {
            self.world.count("an id is used again");
            (at, id) = (earlier.cluster, earlier.id.clone());
        }
        let kinds = [Kind::Transfer, Kind::UpToAvailable, Kind::Hold, Kind::Legs, Kind::Chain];
        let kinds = &kinds[..if self.world.clusters[at].has_batches() { 5 } else { 3 }];
        let kind = *kinds.choose(&mut self.world.random).expect("there are some");
        let kind = if self.chance(2) { Kind::Remit(self.other(at)) } else { kind };
        let (from, to) = (self.account(), self.account());
        let client = if LATE_ACCOUNTS.contains(&from) && self.chance(2) { OTHER_SHOP } else { SHOP };
        let most = if kind == Kind::UpToAvailable { 2 * STARTING_MONEY } else { STARTING_MONEY / 10 };
        let amount = self.world.random.random_range(2..most);
        let payment = Payment { cluster: at, client, id, kind, from, to, amount };
        // Often only the reference and the payer differ.
        let alike = earlier.filter(|_| self.chance(2)).map(|earlier| Payment { from, ..earlier });
        self.world.pay(alike.unwrap_or(payment));
    }

    fn deposit(&mut self, at: usize) {
        let number = self.recent(self.deposits.len()).filter(|_| self.chance(2)).unwrap_or_else(|| {
            let deposit = (at, self.account(), self.world.random.random_range(1..2_000));
            self.deposits.push(deposit);
            self.deposits.len() - 1
        });
        let (at, account, amount) = self.deposits[number];
        let id = self.world.clusters[at].has_batches().then(|| cl_ord_id(&format!("d{number}")));
        self.world.clusters[at].deposit(account_name(account), amount, id);
    }

    fn lose_history(&mut self, at: usize) {
        if self.plan == Plan::Failovers || self.world.accepts_unfenced {
            return;
        }
        self.world.count(if self.world.operators.is_empty() { "a loss" } else { "a loss during a repair" });
        if self.chance(3) {
            self.world.stale[at] = Some(self.world.clusters[at].node.clone());
        }
        let frames = self.world.clusters[at].frames.clone();
        match self.abandoned[at].replace(frames.clone()).filter(|_| self.chance(8)) {
            Some(abandoned) => self.world.clusters[at].restore(&abandoned, self.world.random.random()),
            None => {
                let most = if self.chance(2) { 8 } else { 40 };
                let lost = self.world.random.random_range(1..=most);
                self.world.lose_history(at, frames.len().saturating_sub(lost));
            }
        }
    }

    fn repair(&mut self) {
        if self.plan == Plan::Failovers || self.world.accepts_unfenced {
            return;
        }
        if self.chance(4) && self.world.operators.pop_first().is_some() {
            self.world.count("a repair is interrupted");
        }
        let pair = *PAIRS.choose(&mut self.world.random).expect("there are some");
        self.world.start_operator(pair, true);
    }

    fn act(&mut self) {
        let (at, account) = (self.world.random.random_range(0..NAMES.len()), account_name(self.account()));
        match self.world.random.random_range(0..100) {
            0..42 => self.pay(at),
            42..56 => {
                if let Some(number) = self.recent(self.world.payments.len()) {
                    self.world.repeat(number);
                }
            }
            56..61 => self.deposit(at),
            // Accounts do not leave the last cluster: money would follow them in a circle.
            61..67 => {
                let to = self.other(at % 2);
                self.world.count("an account moves");
                self.world.clusters[at % 2].move_account(account, to);
            }
            67..70 => {
                let status = if self.chance(2) { AccountStatus::Frozen } else { AccountStatus::Open };
                self.world.clusters[at].set_status(account, status, Overdraft::Refused);
            }
            70..75 => {
                let client = if self.chance(3) { OTHER_SHOP } else { SHOP };
                let name = LATE_ACCOUNTS.choose(&mut self.world.random).expect("there are some");
                self.world.clusters[at].open(client, account_name(name));
            }
            75..79 => self.lose_history(at),
            79..87 => self.repair(),
            87..89 => {
                self.world.count("a failover");
                self.world.clusters[at].begin_epoch(self.world.random.random());
            }
            89..91 => {
                self.world.count("a coordinator is killed");
                self.world.coordinators.pop_first();
                self.world.start_coordinator();
            }
            91 => self.world.stale[at] = Some(self.world.clusters[at].node.clone()),
            92 if self.chance(2) => self.world.is_down[at] = true,
            92 => self.switch(at, Trading::Stopped),
            _ => self.recover(at),
        }
    }

    fn switch(&mut self, at: usize, trading: Trading) {
        self.world.clusters[at].command(&SetTrading {
            participant: COORDINATORS.1,
            trading,
            reserved: [0; 3],
            act: act(),
        });
    }

    fn recover(&mut self, at: usize) {
        (self.world.is_down[at], self.world.stale[at]) = (false, None);
        self.switch(at, Trading::Allowed);
    }

    fn upgrade(&mut self) {
        let at = self.world.random.random_range(0..NAMES.len());
        if self.chance(12) && !self.world.clusters[at].has_batches() {
            self.world.clusters[at].activate(exchange::RULES);
        }
        let is_linked = |at: usize, other| {
            self.world.clusters[at].node.links.link(transit_account(other)) != Default::default()
        };
        if PAIRS.iter().all(|&[first, second]| is_linked(first, second) && is_linked(second, first)) {
            // The fence protects what is done from here on.
            self.world.accepts_unfenced = false;
            self.world.clusters.iter_mut().for_each(Cluster::back_up);
        }
    }

    fn run(&mut self) -> Result<(), String> {
        self.world.has_faults = true;
        self.world.accepts_unfenced = self.plan == Plan::Upgrade;
        for _ in 0..2 {
            self.world.start_coordinator();
        }
        for _ in 0..ACTIONS {
            self.world.run_for(INTERVAL)?;
            self.act();
            if self.world.accepts_unfenced {
                self.upgrade();
            }
        }
        self.world.has_faults = false;
        (0..NAMES.len()).for_each(|at| self.recover(at));
        self.world.operators.clear();
        self.world.settle()?;
        // Every client may still repeat every request.
        (0..self.world.payments.len()).for_each(|number| _ = self.world.repeat(number));
        self.world.settle()
    }
}

/// What the lines of repairs say.
const FIXES: [&str; 7] = [
    "is posted, but not credited there",
    "is credited there, but neither posted",
    "another transfer was credited there under its id",
    "was credited",
    "is booked under the client's id",
    "under the id ~>X",
    "is returned to",
];

/// Runs these seeds. Returns how often what has happened, or the first failure.
fn run(
    plan: Plan,
    seeds: std::ops::Range<u64>,
    planted: Option<Planted>,
) -> Result<BTreeMap<&'static str, u32>, String> {
    let (clusters, mut counts) = (clusters(plan), BTreeMap::new());
    for seed in seeds {
        let mut run = Run {
            world: World::new(seed, clusters.clone()),
            plan,
            abandoned: Default::default(),
            deposits: Vec::new(),
        };
        run.world.planted = planted;
        run.run().map_err(|why| format!("seed {seed}: {why}\n{}", run.world.lines.join("\n")))?;
        let lines = &run.world.lines;
        let fixes = FIXES.map(|fix| (fix, lines.iter().filter(|line| line.contains(fix)).count() as u32));
        run.world
            .counts
            .into_iter()
            .chain(fixes)
            .for_each(|(what, count)| *counts.entry(what).or_default() += count);
    }
    Ok(counts)
}

fn seeds(usual: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).ok().map(|text| text.parse().expect("a number"));
    let first = number("LOST_HISTORY_FIRST_SEED").unwrap_or(0);
    first..first + number("LOST_HISTORY_SEEDS").unwrap_or(usual)
}

#[expect(clippy::print_stdout, reason = "a long run shows what it has covered")]
fn check(plan: Plan, seeds: std::ops::Range<u64>, expected: &[&str]) -> BTreeMap<&'static str, u32> {
    let counts = run(plan, seeds.clone(), None).unwrap_or_else(|why| panic!("{why}"));
    println!("seeds {seeds:?}: {counts:#?}");
    for what in
        expected.iter().chain(&["posted", "voided", "a request comes again, late", "an account moves"])
    {
        assert!(seeds.start > 0 || counts.get(what).is_some_and(|count| *count > 0), "{what}: {counts:?}");
    }
    counts
}

#[test]
fn no_money_is_made_or_lost_when_clusters_lose_history() {
    let faults = ["a loss", "a loss during a repair", "a repair is interrupted", "the fence rejects a step"];
    check(Plan::Losses, seeds(40), &[&faults[..], &FIXES].concat());
}

#[test]
fn a_post_between_the_reads_of_a_repair_is_not_credited_again() {
    check(Plan::Losses, 1_112..1_113, &[]);
}

#[test]
fn failovers_need_no_repair() {
    let counts = check(Plan::Failovers, seeds(10), &["a failover", "a coordinator is killed"]);
    assert_eq!(counts.get("a stopped pair is repaired"), None);
}

#[test]
fn transfers_continue_through_the_upgrade_to_rules_6() {
    check(Plan::Upgrade, seeds(15), &["a step without the fence", "a loss"]);
}

#[test]
fn without_the_fence_money_is_made_or_lost() {
    // Other seeds fail earlier, with a transfer that is blocked.
    let fails = |seed| run(Plan::Losses, seed..seed + 1, Some(Planted::NoFence));
    assert!((0..40).any(|seed| fails(seed).is_err_and(|why| why.contains("are lost between"))));
}

#[test]
fn without_a_cancel_a_late_credit_makes_money() {
    let why = run(Plan::Failovers, 0..40, Some(Planted::NoCancel)).expect_err("the checks find it");
    assert!(why.contains("are lost between"), "{why}");
}
