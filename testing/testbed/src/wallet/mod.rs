//! Transfers over HTTP while nodes are killed, in one cluster or between several. Clients count what each account must have. In the
//! end every balance must be that, so no transfer was lost and none was executed twice.

mod accounts;
mod client;
mod clusters;
mod coordinators;

pub(crate) use accounts::account_name;
pub(crate) use clusters::Wallets;
pub use clusters::{CLUSTER_NAMES, NO_RATE_LIMITS, start_clusters};
pub use coordinators::{Coordinators, TOKEN as COORDINATORS_TOKEN};

use crate::chaos::health::{self, EndedProcesses};
use crate::goals::{Goals, Weight};
use anyhow::{Context, ensure};
use client::WalletClient;
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::LocalCluster;
use node::Shutdown;
use std::io::Write;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;
use wire::Nanos;

/// What each account gets at the beginning, in cents.
const STARTING_CENTS: i64 = 100_000;
/// Accounts that each cluster needs: a transfer has up to three legs.
const MIN_ACCOUNTS: usize = 3;
/// So many wrong balances are printed.
const MAX_WRONG_SHOWN: usize = 100;
/// Requests that must be answered between two outages.
const REQUESTS_BETWEEN: u64 = 50;
/// How long a killed process stays down.
const DOWNTIME: Nanos = Nanos::SECOND;
/// The limit for each wait.
const PATIENCE: Nanos = Nanos(120 * Nanos::SECOND.0);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How much is tried.
#[derive(Clone, Debug)]
pub struct WalletTrial {
    /// Accounts between which money is transferred. Those of several clusters take turns.
    pub accounts: usize,
    /// Clients that send requests at the same time.
    pub clients: usize,
    /// Seed of what they send.
    pub seed: u64,
    /// The roles whose active node is killed, one after the other. The clusters take turns.
    pub kills: Vec<Role>,
}

/// A killed process.
#[derive(Clone, Debug)]
pub struct Kill {
    /// The role of the active node in it.
    pub role: Role,
    /// The longest time until a request was answered meanwhile.
    pub longest: Nanos,
    /// The time until every node worked again.
    pub recovery: Nanos,
}

/// What has happened.
#[derive(Clone, Debug, Default)]
pub struct WalletReport {
    /// Requests that were executed.
    pub executed: u64,
    /// Requests that were refused since an account had not enough money.
    pub refused: u64,
    /// Answered requests that were sent once more.
    pub repeated: u64,
    /// Transfers to other clusters that have arrived.
    pub arrived: u64,
    /// Transfers to accounts that another cluster does not have: their money came back.
    pub returned: u64,
    /// Requests that were sent again since they had got no answer.
    pub retried: u64,
    /// Processes that were killed.
    pub killed: Vec<Kill>,
    /// Accounts whose balance is not what it must be.
    pub wrong: Vec<String>,
    /// The sum of all balances and what it must be, in cents.
    pub sums: (i128, i128),
    /// What `lockstep coordinate --compare` says of several clusters in the end. It has found no difference after any kill.
    pub comparison: String,
    /// Coordinators that were killed.
    pub coordinators_killed: usize,
    /// What `lockstep move-account` says of the account that has moved, once all its money has followed.
    pub moved: String,
}

impl WalletReport {
    /// Writes what has happened, and returns the goals of the trial.
    ///
    /// # Errors
    /// The output is closed.
    pub fn write(&self, trial: &WalletTrial, out: &mut dyn Write) -> std::io::Result<Goals> {
        let has_others = !self.comparison.is_empty();
        writeln!(
            out,
            "\n{} requests executed, {} rejected for insufficient funds, {} repeated with the same answer",
            self.executed, self.refused, self.repeated
        )?;
        if has_others {
            writeln!(
                out,
                "{} transfers have arrived in another cluster, {} came back since it has no such account\n{}",
                self.arrived,
                self.returned,
                self.comparison.trim_end()
            )?;
        }
        let longest = self.killed.iter().map(|kill| kill.longest).max().unwrap_or_default();
        writeln!(
            out,
            "{} requests timed out and were retried; the longest took {} ms\n",
            self.retried,
            longest.0 / Nanos::MILLI.0
        )?;
        self.wrong.iter().take(MAX_WRONG_SHOWN).try_for_each(|wrong| writeln!(out, "{wrong}"))?;
        let ((sum, expected), wrong, kills) = (self.sums, self.wrong.len(), trial.kills.len());
        let mut goals = Goals::default();
        goals.add(Weight::Safety, "balances_wrong", wrong, 0, wrong == 0);
        goals.add(Weight::Safety, "sum_of_balances_in_cents", sum, expected, sum == expected);
        goals.add(Weight::Safety, "processes_killed", self.killed.len(), kills, self.killed.len() == kills);
        if has_others {
            let killed = self.coordinators_killed;
            goals.add(Weight::Safety, "coordinators_killed", killed, kills, killed == kills);
            goals.add(Weight::Safety, "transfers_between_clusters", self.arrived, ">=1", self.arrived > 0);
        }
        Ok(goals)
    }
}

/// Opens accounts, transfers money between them while active nodes are killed one after the other, and compares all balances. Between several
/// clusters, two coordinators carry the money; one of them is killed with each node, and the clusters' books are compared after each kill.
/// `program` is `lockstep`, and `directory` gets the coordinators' files. Before the second kill an account moves from the first cluster to the
/// second one.
///
/// # Errors
/// A cluster does not recover, the books of two differ, or a request gets an answer that it must not get.
pub fn run(
    clusters: &mut [LocalCluster],
    (program, directory): (&Path, &Path),
    trial: &WalletTrial,
    shutdown: &Shutdown,
    out: &mut dyn Write,
) -> anyhow::Result<WalletReport> {
    let least = MIN_ACCOUNTS * clusters.len();
    ensure!(trial.accounts >= least, "{MIN_ACCOUNTS} accounts are needed in each cluster, {least} in all");
    ensure!(trial.kills.len() >= 2, "an account moves before the second kill");
    let wallets = Wallets::of(clusters, trial.accounts)?;
    let began = wallets.clock.now();
    writeln!(out, "opening {} accounts", trial.accounts)?;
    wallets.open_accounts(shutdown)?;
    let seconds = wallets.clock.now().since(began).0 / Nanos::SECOND.0;
    writeln!(
        out,
        "{} accounts have {} USD each, after {seconds} s",
        trial.accounts,
        dollars(STARTING_CENTS)
    )?;
    let mut first = WalletClient::new(&wallets, 0, trial.seed);
    let (mut coordinators, mut moved) = (None, None);
    if clusters.len() > 1 {
        coordinators = Some(Coordinators::start(program, directory, clusters, &wallets, 2)?);
        writeln!(out, "two coordinators carry money between {}", wallets.names.join(", "))?;
        moved = Some(first.prepare_move()?);
    }
    let mut report = WalletReport::default();
    std::thread::scope(|scope| {
        let start = |number: usize| {
            let client = WalletClient::new(&wallets, number, trial.seed);
            let name = format!("wallet-{number}");
            std::thread::Builder::new().name(name).spawn_scoped(scope, || client.transfer_until_stopped())
        };
        let clients = (1..=trial.clients).map(start).collect::<Result<Vec<_>, _>>();
        let killed = kill_one_after_another(
            clusters,
            coordinators.as_mut(),
            (&trial.kills, moved.as_deref()),
            &wallets,
            shutdown,
            out,
        );
        wallets.stop.store(true, Ordering::Release);
        for client in clients.context("cannot start the clients")? {
            let counts = client.join().map_err(|_| anyhow::anyhow!("a client has panicked"))??;
            report.executed += counts.executed;
            report.refused += counts.refused;
            report.repeated += counts.repeated;
            report.arrived += counts.arrived;
            report.returned += counts.returned;
            report.retried += counts.retried;
        }
        report.killed = killed?;
        anyhow::Ok(())
    })?;
    if let Some(account) = &moved {
        first.wait_for_move()?;
        // The web node can be some events behind the log, which the console sees.
        for _ in 0..10 {
            report.moved = move_account(clusters, account, &wallets.names[1])?;
            if report.moved.contains("and 0 withheld") {
                break;
            }
        }
    }
    (report.wrong, report.sums) = first.compare_balances()?;
    if let Some(coordinators) = &coordinators {
        (report.comparison, report.coordinators_killed) = (coordinators.compare()?, coordinators.killed);
    }
    Ok(report)
}

fn dollars(cents: i64) -> String {
    format!("{}.{:02}", cents / 100, cents % 100)
}

/// Moves an account from the first cluster to the second, which is called `to`, and returns what the console says.
fn move_account(clusters: &[LocalCluster], account: &str, to: &str) -> anyhow::Result<String> {
    let sessions = &clusters[1].configuration().venue().sessions;
    let owner =
        sessions.iter().find(|entry| entry.comp_id == "WEB1").context("the cluster has no web node")?;
    let code =
        clusters[1].console(&["confirm-account", account, "--owner", &owner.participant.to_string()])?;
    let why = ["--by", "demo", "--why", "it moves", "--yes", "--patience", "60"];
    clusters[0].console(&[&["move-account", account, to, "--confirmation", code.trim()][..], &why].concat())
}

/// Kills the processes of active nodes, and starts each again. The clusters take turns.
fn kill_one_after_another(
    clusters: &mut [LocalCluster],
    mut coordinators: Option<&mut Coordinators>,
    (roles, moved): (&[Role], Option<&str>),
    wallets: &Wallets,
    shutdown: &Shutdown,
    out: &mut dyn Write,
) -> anyhow::Result<Vec<Kill>> {
    let mut ended = vec![EndedProcesses::new(); clusters.len()];
    let mut killed = Vec::new();
    for (nth, role) in roles.iter().copied().enumerate() {
        let at = nth % clusters.len();
        if let Some(account) = moved.filter(|_| nth == 1) {
            // Money follows it from now on, also while a node there is killed.
            move_account(clusters, account, &wallets.names[1])?;
            writeln!(out, "an account moves from {} to {}", wallets.names[0], wallets.names[1])?;
        }
        // The nodes' reports have grown old while the books were compared.
        wait_for_answers(clusters, wallets, &ended, shutdown)?;
        let cluster = &mut clusters[at];
        let configuration = cluster.configuration().clone();
        let now = cluster.clock().now();
        // The reports were current a moment ago, and count however long this thread has stood still since.
        let running = health::by_activity(&configuration, cluster.board(), role, &ended[at], Nanos(0));
        let victim = running.first().with_context(|| format!("no {role} runs"))?;
        wallets.longest.store(0, Ordering::Release);
        let process = health::kill_process_of(cluster, victim, &mut ended[at])?;
        let of = if wallets.names.len() > 1 { format!(" of {}", wallets.names[at]) } else { String::new() };
        writeln!(out, "{process}{of} is killed, with the active {role}")?;
        if let Some(coordinators) = &mut coordinators {
            coordinators.kill_one()?;
            writeln!(out, "a coordinator is killed")?;
        }
        let until = wallets.clock.now().saturating_add(DOWNTIME);
        while wallets.clock.now() < until {
            cluster.poll()?;
            std::thread::park_timeout(POLL_INTERVAL);
        }
        cluster.start_process(&process, None)?;
        wait_for_answers(clusters, wallets, &ended, shutdown)?;
        let longest = Nanos(wallets.longest.load(Ordering::Acquire));
        killed.push(Kill { role, longest, recovery: clusters[at].clock().now().since(now) });
        if let Some(coordinators) = &coordinators {
            write!(out, "  {}", coordinators.compare().context("the books of the clusters differ")?)?;
        }
    }
    Ok(killed)
}

/// Waits until every node works, and more requests were answered.
fn wait_for_answers(
    clusters: &mut [LocalCluster],
    wallets: &Wallets,
    ended: &[EndedProcesses],
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    let enough = wallets.answered.load(Ordering::Acquire) + REQUESTS_BETWEEN;
    let until = wallets.clock.now().saturating_add(PATIENCE);
    loop {
        let now = wallets.clock.now();
        let mut missing = Vec::new();
        for (cluster, ended) in clusters.iter_mut().zip(ended) {
            cluster.poll()?;
            let now = cluster.clock().now();
            missing.extend(health::missing(cluster.configuration(), cluster.board(), ended, 1, now));
        }
        let answered = wallets.answered.load(Ordering::Acquire);
        if missing.is_empty() && answered >= enough {
            return Ok(());
        }
        ensure!(!shutdown.requested(), "stopped");
        ensure!(
            now < until,
            "the cluster does not recover: {answered} of {enough} requests are answered, {missing:?}"
        );
        std::thread::park_timeout(POLL_INTERVAL);
    }
}
