//! Buyers pay through the real payment service into the wallet of a real cluster, while all of it is killed at random: the
//! service, its database, the provider, and the nodes of the cluster. Refunds, disputes and pay-outs follow. In the end the
//! provider's report is reconciled, and every cent of its balance must be explained.

mod after_sales;
mod audit;
mod buyers;
mod database_server;
mod first_sales;
mod operator;
mod progress;
mod provider_report;
pub(crate) mod services;

use crate::chaos::health::{self, EndedProcesses};
use anyhow::{Context, ensure};
pub(crate) use buyers::seller_name;
use buyers::{Browser, SELLERS, Shop};
use cluster::Role;
use launcher::LocalCluster;
use node::Shutdown;
use operator::Operator;
use progress::Progress;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use services::{Client, Service, Services, Setup};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use wire::Nanos;

/// The service's own accounts.
const CLEARING: &str = "clearing-sandbox";
const FEES: &str = "payments-fees";
const BANK: &str = "payments-bank";
const DEBTS: &str = "payments-debts";
const CONVERSIONS: &str = "payments-fx";
/// They may go below zero.
const HOUSE_ACCOUNTS: [&str; 5] = [CLEARING, FEES, BANK, DEBTS, CONVERSIONS];
/// The account to which finance books the sales of the other program.
const OTHER_PROGRAM: &str = "other-program";
/// Threads that serve buyers.
const BROWSERS: usize = 4;
/// The time between two kills, and how long something stays dead.
const BETWEEN_KILLS: (u64, u64) = (1_500, 4_500);
const DOWNTIME: (u64, u64) = (300, 1_500);
/// How long a recovery may take until the next kill comes all the same.
const RECOVERY: Nanos = Nanos(30 * Nanos::SECOND.0);
/// The limit for each wait.
const PATIENCE: Nanos = Nanos(120 * Nanos::SECOND.0);
/// How long the last buyers may take once nothing is killed any more.
const LAST_BUYERS_PATIENCE: Nanos = Nanos(20 * 60 * Nanos::SECOND.0);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How much is tried.
#[derive(Clone, Copy, Debug)]
pub struct PaymentTrial {
    /// Buyers, each with one checkout.
    pub payments: usize,
    /// Seed of what they buy, and of what is killed.
    pub seed: u64,
}

/// An amount of USD, and how many payments it consists of.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// Payments.
    pub count: usize,
    /// Their sum, in cents.
    pub cents: i64,
}

impl Share {
    fn add(&mut self, cents: i64) {
        self.count += 1;
        self.cents += cents;
    }
}

/// What has changed the provider's balance, by the trial's own count. Only the fees and the other program's sales are the
/// provider's figures.
#[derive(Clone, Copy, Debug, Default)]
pub struct Movements {
    /// What buyers have paid.
    pub charged: Share,
    /// What the provider has given for payments in euros.
    pub converted: Share,
    /// What another program has sold with the same account at the provider.
    pub foreign: Share,
    /// Refunds by the shop.
    pub refunded: Share,
    /// Refunds in the provider's dashboard.
    pub dashboard_refunded: Share,
    /// What the buyers' banks have taken back.
    pub disputed: Share,
    /// What they have returned.
    pub disputes_won: Share,
    /// Pay-outs to the sellers' connected accounts.
    pub paid_out: Share,
    /// What was taken back of those.
    pub reversed: Share,
    /// The provider's fees.
    pub fees: Share,
    /// What the platform has paid to its own bank.
    pub bank: Share,
}

impl Movements {
    /// Each kind with its name and its effect on the balance.
    #[must_use]
    pub fn rows(&self) -> [(&'static str, Share); 11] {
        let out = |share: Share| Share { cents: -share.cents, ..share };
        [
            ("paid by buyers", self.charged),
            ("paid in euros, converted", self.converted),
            ("sales of another program", self.foreign),
            ("refunded by the shop", out(self.refunded)),
            ("refunded in the provider's dashboard", out(self.dashboard_refunded)),
            ("disputed", out(self.disputed)),
            ("disputes won", self.disputes_won),
            ("paid out to connected accounts", out(self.paid_out)),
            ("pay-outs reversed", self.reversed),
            ("the provider's fees", out(self.fees)),
            ("paid to the platform's bank", out(self.bank)),
        ]
    }
}

/// What has happened, and where the money is.
#[derive(Clone, Debug, Default)]
pub struct PaymentReport {
    /// The provider's balance at the end (`/v1/balance`), in cents.
    pub balance: i64,
    /// How it came about.
    pub movements: Movements,
    /// Whose it is: the cents in the cluster's accounts, by owner.
    pub owners: Vec<(&'static str, i64)>,
    /// The balance of the clearing account, in cents: the provider's balance with the opposite sign.
    pub clearing: i64,
    /// Buyers who went away without paying.
    pub left: usize,
    /// Checkouts that failed before their buyer could pay, since a seller is unknown.
    pub turned_away: usize,
    /// Buyers whom the provider has charged more than once, or another amount.
    pub charged_twice: Vec<String>,
    /// Paid checkouts that the provider, the service or a seller does not have; and charges without a buyer.
    pub lost: Vec<String>,
    /// Payments that did not come to an end, and that no alert has named.
    pub stuck: Vec<String>,
    /// Payments that an alert has named, and an operator has resent or given up.
    pub alerts: usize,
    /// Payments that an operator has resent, since the next attempt was minutes away.
    pub hurried: usize,
    /// Accounts with another balance than the buyers' orders make.
    pub wrong: Vec<String>,
    /// Differences that the reconciliation has left to people.
    pub mismatches: Vec<String>,
    /// How often each was killed.
    pub killed: BTreeMap<String, usize>,
    /// The time from the first order until all buyers were done.
    pub took: Nanos,
}

impl PaymentReport {
    /// The cents of the provider's balance that the movements, the owners' accounts and the clearing account do not explain.
    #[must_use]
    pub fn unexplained(&self) -> [i64; 3] {
        let moved = self.movements.rows().iter().map(|(_, share)| share.cents).sum();
        let owned = self.owners.iter().map(|(_, cents)| cents).sum();
        [moved, owned, -self.clearing].map(|cents: i64| self.balance - cents)
    }
}

/// Runs the trial in a directory, with the binaries of another one. The cluster needs [`launcher::LocalPlan::has_euros`].
///
/// # Errors
/// Something does not recover, or gives an answer that it must not give.
pub fn run(
    cluster: &mut LocalCluster,
    binaries: &Path,
    directory: &Path,
    trial: &PaymentTrial,
    shutdown: &Shutdown,
    out: &mut dyn Write,
) -> anyhow::Result<PaymentReport> {
    let web = cluster.configuration().nodes_of(Role::Web).find_map(|node| node.api);
    let web = web.context("a web node is planned")?;
    let mut services = Services::prepare(binaries, directory, Setup { wallet: Some(web), has_faults: true })?;
    let mut wallet = Client::of_wallet(web);
    open_accounts(cluster, &mut wallet)?;
    services.start(Service::Provider)?;
    services.start(Service::Payments)?;
    writeln!(
        out,
        "{} buyers go to the shop; the payments are kept in {}",
        trial.payments,
        services.database_name()
    )?;

    let shop = Shop::new(trial.payments, trial.seed);
    let clock = cluster.clock();
    let (mut progress, mut report) = (Progress::new(out, clock), PaymentReport::default());
    let mut operator = Operator::new(cluster, &mut services, shutdown, &mut progress);
    let has_started = first_sales::run(&mut operator, &mut report.movements)?;
    operator.finish(&mut report);
    ensure!(has_started, "the first sales are stuck: {:?}", report.stuck);
    let (began, is_stopped) = (clock.now(), AtomicBool::new(false));
    let mut chaos = Chaos {
        random: SmallRng::seed_from_u64(trial.seed),
        ended: EndedProcesses::new(),
        killed: BTreeMap::new(),
        progress: &mut progress,
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..BROWSERS)
            .map(|_| {
                let browser = Browser::of(&services);
                let (shop, is_stopped) = (&shop, &is_stopped);
                scope.spawn(move || browser.serve(shop, clock, is_stopped))
            })
            .collect();
        let is_over = || shop.is_done() || threads.iter().all(std::thread::ScopedJoinHandle::is_finished);
        let killed = chaos.run(cluster, &mut services, &shop, &is_over, shutdown);
        is_stopped.store(true, Ordering::Release);
        for thread in threads {
            thread.join().map_err(|_| anyhow::anyhow!("a buyer has panicked"))??;
        }
        killed
    })?;
    (report.took, report.killed) = (clock.now().since(began), chaos.killed);
    progress.line("all buyers are done")?;
    let mut operator = Operator::new(cluster, &mut services, shutdown, &mut progress);
    let claims = after_sales::run(&mut operator, &shop, &mut report)?;
    operator.finish(&mut report);
    progress.line("the provider's report is compared with the database and the wallet")?;
    audit::run(cluster, &services, &shop, &claims, &mut wallet, &mut report)?;
    Ok(report)
}

/// Opens the accounts of sellers and house, and lets those of the house go below zero.
pub(crate) fn open_accounts(cluster: &mut LocalCluster, wallet: &mut Client) -> anyhow::Result<()> {
    let sellers = (0..SELLERS).map(seller_name);
    for account in HOUSE_ACCOUNTS.into_iter().chain([OTHER_PROGRAM]).map(str::to_owned).chain(sellers) {
        let body = json!({ "account": account }).to_string();
        wait_until(cluster, &format!("the wallet opens {account}"), |_| {
            let answer = wallet.ask("POST", "/v1/wallet/accounts", &body);
            answer.is_some_and(|answer| matches!(answer.status, 200 | 201))
        })?;
        if HOUSE_ACCOUNTS.contains(&account.as_str()) {
            let path = format!("/v1/wallet/accounts/{account}");
            let mut number = Value::Null;
            wait_until(cluster, &format!("{account} has a number"), |_| {
                let answer = wallet.ask("GET", &path, "");
                let found = answer.and_then(|answer| serde_json::from_str::<Value>(&answer.body).ok());
                number = found.map_or(Value::Null, |mut found| found["number"].take());
                number.is_number()
            })?;
            let number = number.to_string();
            let why = ["--by", "demo", "--why", "it clears payments", "--yes"];
            cluster.console(&[&["account", &number, "open", "--overdraft"], &why[..]].concat())?;
        }
    }
    Ok(())
}

/// Waits for a condition while the cluster works.
fn wait_until(
    cluster: &mut LocalCluster,
    what: &str,
    mut is_so: impl FnMut(&mut LocalCluster) -> bool,
) -> anyhow::Result<()> {
    let until = cluster.clock().now().saturating_add(PATIENCE);
    while !is_so(cluster) {
        cluster.poll()?;
        ensure!(cluster.clock().now() < until, "timed out waiting until {what}");
        std::thread::park_timeout(POLL_INTERVAL);
    }
    Ok(())
}

/// What is killed at random.
struct Chaos<'a, 'b> {
    random: SmallRng,
    ended: EndedProcesses,
    killed: BTreeMap<String, usize>,
    progress: &'a mut Progress<'b>,
}

impl Chaos<'_, '_> {
    /// Kills until nearly all buyers are done, and waits for the last ones while all of it runs.
    fn run(
        &mut self,
        cluster: &mut LocalCluster,
        services: &mut Services,
        shop: &Shop,
        is_over: &dyn Fn() -> bool,
        shutdown: &Shutdown,
    ) -> anyhow::Result<()> {
        // Each kind once before any chance decides, so that a short run has all of them.
        let mut first: Vec<Option<Service>> = services.all().into_iter().map(Some).chain([None]).collect();
        loop {
            let pause = self.millis(BETWEEN_KILLS);
            let ends = || is_over() && first.is_empty();
            self.wait(cluster, services, shop, pause, &ends, shutdown)?;
            if first.is_empty() && shop.is_nearly_done() {
                self.progress.line(&format!("{}; no more kills for the last ones", shop.words()))?;
                return self.wait(cluster, services, shop, LAST_BUYERS_PATIENCE, is_over, shutdown);
            }
            let victim = if first.is_empty() {
                let all = services.all();
                // Every other time the cluster.
                all.get(self.random.random_range(0..2 * all.len())).copied()
            } else {
                first.swap_remove(self.random.random_range(0..first.len()))
            };
            match victim {
                Some(service) => {
                    services.kill(service)?;
                    self.progress.line(&format!("{}; {} is killed", shop.words(), service.name()))?;
                    *self.killed.entry(service.name().to_owned()).or_default() += 1;
                    let downtime = self.millis(DOWNTIME);
                    self.wait(cluster, services, shop, downtime, &|| false, shutdown)?;
                    services.start(service)?;
                }
                None => self.kill_node(cluster, services, shop, shutdown)?,
            }
            // On a busy machine a recovery takes longer than the pause between two kills, and buyers would never get
            // further. One time in four the next kill may come into it.
            if !self.random.random_ratio(1, 4) {
                let done = shop.done();
                let has_recovered = || is_over() || shop.done() > done;
                self.wait(cluster, services, shop, RECOVERY, &has_recovered, shutdown)?;
            }
        }
    }

    fn millis(&mut self, (least, most): (u64, u64)) -> Nanos {
        Nanos(self.random.random_range(least..most) * Nanos::MILLI.0)
    }

    fn wait(
        &mut self,
        cluster: &mut LocalCluster,
        services: &mut Services,
        shop: &Shop,
        time: Nanos,
        is_over: &dyn Fn() -> bool,
        shutdown: &Shutdown,
    ) -> anyhow::Result<()> {
        let clock = cluster.clock();
        let until = clock.now().saturating_add(time);
        while clock.now() < until && !is_over() {
            ensure!(!shutdown.requested(), "stopped");
            self.progress.now_and_then(|| shop.words())?;
            cluster.poll()?;
            services.check()?;
            std::thread::park_timeout(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Kills a process of the cluster with all its nodes, and waits until the cluster is whole again.
    fn kill_node(
        &mut self,
        cluster: &mut LocalCluster,
        services: &mut Services,
        shop: &Shop,
        shutdown: &Shutdown,
    ) -> anyhow::Result<()> {
        let clock = cluster.clock();
        let configuration = cluster.configuration().clone();
        let names = configuration.process_names();
        let name = names[self.random.random_range(0..names.len())].to_owned();
        for node in configuration.nodes.iter().filter(|node| configuration.process_name(node) == name) {
            if let Some(status) = cluster.board().status(node.id) {
                self.ended.insert(node.id, status.process);
            }
        }
        cluster.kill_process(&name)?;
        self.progress.line(&format!("{}; {name} of the cluster is killed", shop.words()))?;
        *self.killed.entry("cluster".to_owned()).or_default() += 1;
        let downtime = self.millis(DOWNTIME);
        self.wait(cluster, services, shop, downtime, &|| false, shutdown)?;
        cluster.start_process(&name, None)?;
        let ended = &self.ended;
        wait_until(cluster, "the cluster recovers", |cluster| {
            let now = clock.now();
            health::missing(cluster.configuration(), cluster.board(), ended, 1, now).is_empty()
        })
    }
}
