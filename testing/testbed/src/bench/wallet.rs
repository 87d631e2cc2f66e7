//! `lockstep bench wallet`: bulks of transfers over HTTP in one, two and three clusters, batches of the binary protocol, and balances of
//! the past.
//!
//! The clusters share this machine, so together they do no more than one. What clusters with hosts of their own can do follows from the CPU
//! time that the busiest thread needs for a transfer.

use super::machine::thread_times;
use super::payers::{Accounts, Demand, Payers, Usage};
use super::{from_seconds, median, temporary_directory};
use crate::clients::web::HttpConnection;
use crate::wallet::{self, CLUSTER_NAMES, Coordinators, NO_RATE_LIMITS, Wallets, account_name};
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one, token_of};
use node::{Configuration, Shutdown};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use rustix::process::Pid;
use serde_json::Value;
use std::io::Write;
use wire::Nanos;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct WalletArgs {
    /// Runs with each number of clusters, in turns; the result is the median.
    #[arg(long, default_value_t = 5)]
    runs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// Accounts of each cluster.
    #[arg(long, default_value_t = 10_000)]
    accounts: usize,
    /// The maximum number of clusters.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=3))]
    clusters: u8,
    /// The percentage of transfers that go to another cluster, if there is one.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(0..=100))]
    between: u32,
    /// Connections to each cluster, each with one batch at a time.
    #[arg(long, default_value_t = 8)]
    connections: usize,
}

/// Transfers in a batch.
const BULK_LEN: usize = 1_000;
/// Balances of the past that are asked for.
const PAST_BALANCES: usize = 200;
/// Unanswered transfers over the binary protocol.
const BINARY_WINDOW: usize = 8_192;
/// The rate for which the clusters are counted.
const GOAL: f64 = 1e6;

/// What a run has measured. Times are CPU times in microseconds for each transfer that a cluster was asked for.
#[derive(Clone, Copy, Default)]
struct Figures {
    /// Transfers a second, until those between clusters have arrived.
    rate: f64,
    /// The time of all processes of a cluster, and of the coordinator.
    all: f64,
    /// The time of the busiest thread of a cluster.
    busiest: f64,
    /// The time of the coordinator.
    coordinator: f64,
    /// The longest time for a balance of the past, in milliseconds on the clock.
    past_balance: f64,
}

/// Sends bulks to one cluster until `end`, and returns the number of transfers.
fn send_bulks(
    wallets: &Wallets,
    args: WalletArgs,
    (cluster, client): (usize, usize),
    end: Nanos,
) -> anyhow::Result<usize> {
    let clusters = wallets.addresses.len();
    let mut connection = HttpConnection::open(wallets.addresses[cluster], Some(&token_of(1)))?;
    let (mut random, mut body, mut sent) = (SmallRng::seed_from_u64(client as u64), String::new(), 0);
    let names: Vec<_> = (0..args.accounts * clusters).map(account_name).collect();
    let prefix = format!("{client}-");
    while wallets.clock.now() < end {
        body.clear();
        for id in sent..sent + BULK_LEN {
            let leaves = clusters > 1 && random.random_ratio(args.between, 100);
            let other =
                if leaves { (cluster + random.random_range(1..clusters)) % clusters } else { cluster };
            let from = random.random_range(0..args.accounts);
            let to = (from + random.random_range(1..args.accounts)) % args.accounts;
            body += if body.is_empty() { r#"{"requests":["# } else { "," };
            let (from, to) = (&names[from * clusters + cluster], &names[to * clusters + other]);
            body.extend([
                r#"{"transfer":{"from_account":""#,
                from,
                r#"","to_account":""#,
                to,
                r#"","amount":"0.01","#,
            ]);
            if leaves {
                body.extend([r#""to_cluster":""#, &wallets.names[other], r#"","#]);
            }
            let mut digits = itoa::Buffer::new();
            body.extend([r#""currency":"USD","transaction_id":""#, &prefix, digits.format(id), r#""}}"#]);
        }
        body += "]}";
        let answer = connection.request("POST", "/v1/wallet/bulk", &body)?;
        let executed = memchr::memmem::find_iter(answer.body.as_bytes(), "\"executed\"").count();
        let refusal = || answer.body.find("\"error\"").map_or(&answer.body[..], |at| &answer.body[at..]);
        ensure!(executed == BULK_LEN, "a transfer is rejected: {:.300}", refusal());
        sent += BULK_LEN;
    }
    Ok(sent)
}

/// The longest time for the balance of an account at a random position of the log, in milliseconds. Every other time it is the first
/// account, which has a posting of each transfer of a further second.
fn past_balances(wallets: &Wallets, args: WalletArgs) -> anyhow::Result<f64> {
    let (two_accounts, end) = (WalletArgs { accounts: 2, between: 0, ..args }, wallets.clock.now());
    let unused_client = wallets.addresses.len() * args.connections;
    send_bulks(wallets, two_accounts, (0, unused_client), end.saturating_add(Nanos::SECOND))?;
    let mut connection = HttpConnection::open(wallets.addresses[0], Some(&token_of(1)))?;
    let mut get = |path: &str| {
        let answer = connection.request("GET", &format!("/v1/wallet/accounts/{path}"), "")?;
        ensure!(answer.status == 200, "{path} is answered with {}: {}", answer.status, answer.body);
        Ok(serde_json::from_str::<Value>(&answer.body)?)
    };
    let newest = get(&format!("{}/history?limit=1", account_name(0)))?;
    let last = newest["postings"][0]["seq"].as_u64().with_context(|| format!("no posting in {newest}"))?;
    let (mut random, mut longest) = (SmallRng::seed_from_u64(last), Nanos(0));
    for nth in 0..PAST_BALANCES {
        let at = if nth % 2 == 0 { 0 } else { random.random_range(0..args.accounts) };
        let account = account_name(at * wallets.addresses.len());
        let began = wallets.clock.now();
        get(&format!("{account}?seq={}", random.random_range(1..=last)))?;
        longest = longest.max(wallets.clock.now().since(began));
    }
    Ok(longest.0 as f64 / 1e6)
}

fn plan() -> LocalPlan {
    let more = format!("[log]\n{NO_RATE_LIMITS}");
    LocalPlan { webs: 1, sessions: 1, more, ..LocalPlan::of(Shape::ThreeHosts) }
}

/// One run over the binary protocol, on a new cluster whose web node only follows.
fn measure_binary(args: WalletArgs, shutdown: &Shutdown) -> anyhow::Result<Figures> {
    let directory = temporary_directory()?;
    let configuration = Configuration::load(&plan().write(directory.path())?)?;
    let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    let payers = Payers::start(&configuration, 1, Accounts { count: args.accounts, is_zipf: false })?;
    let (before, began) = (Usage::of(&cluster)?, cluster.clock().now());
    let transfers =
        payers.transfer(Demand::batches(1, BINARY_WINDOW), from_seconds(args.seconds), &|_, _| {})?.len();
    let rate = transfers as f64 * 1e9 / cluster.clock().now().since(began).0 as f64;
    let cost = Usage::of(&cluster)?.since(&before, transfers);
    drop(payers);
    cluster.stop()?;
    Ok(Figures { rate, all: cost.cluster, busiest: cost.busiest_thread, ..Figures::default() })
}

/// One run on so many new clusters.
fn measure(args: WalletArgs, count: usize, shutdown: &Shutdown) -> anyhow::Result<Figures> {
    let (directory, binaries) = (temporary_directory()?, binaries_beside_this_one()?);
    let files = (binaries.as_path(), directory.path());
    let clusters = wallet::start_clusters(&plan(), &CLUSTER_NAMES[..count], files, shutdown)?;
    let wallets = Wallets::of(&clusters, args.accounts * count)?;
    wallets.open_accounts(shutdown)?;
    let start = || Coordinators::start(&binaries.join("lockstep"), directory.path(), &clusters, &wallets, 1);
    let coordinators = (count > 1).then(start).transpose()?;
    let nodes: Vec<Pid> = clusters.iter().flat_map(LocalCluster::processes).map(|(_, pid)| pid).collect();
    let processes: Vec<Pid> =
        nodes.iter().copied().chain(coordinators.iter().flat_map(Coordinators::processes)).collect();
    let times = || processes.iter().map(|pid| thread_times(*pid)).collect::<anyhow::Result<Vec<_>>>();

    let (before, began) = (times()?, wallets.clock.now());
    let end = began.saturating_add(from_seconds(args.seconds));
    let transfers = std::thread::scope(|scope| {
        let wallets = &wallets;
        let start = |client| scope.spawn(move || send_bulks(wallets, args, (client % count, client), end));
        let threads: Vec<_> = (0..count * args.connections).map(start).collect();
        let counts = threads.into_iter().map(|thread| thread.join().ok().context("a client has panicked")?);
        counts.sum::<anyhow::Result<usize>>()
    })? as f64;
    if coordinators.is_some() {
        (0..count).try_for_each(|cluster| wallets.wait_until_carried(cluster))?;
    }
    let seconds = wallets.clock.now().since(began).0 as f64 / 1e9;

    let mut figures = Figures { rate: transfers / seconds, ..Figures::default() };
    for (nth, (after, before)) in times()?.iter().zip(&before).enumerate() {
        for (thread, time) in after {
            let each = (time - before.get(thread).unwrap_or(&0)) as f64 / 1e3 / transfers;
            figures.all += each;
            if nth < nodes.len() {
                figures.busiest = figures.busiest.max(each * count as f64);
            } else {
                figures.coordinator += each;
            }
        }
    }
    figures.past_balance = past_balances(&wallets, args)?;
    coordinators.as_ref().map(Coordinators::compare).transpose()?;
    drop(coordinators);
    clusters.into_iter().try_for_each(LocalCluster::stop)?;
    Ok(figures)
}

pub(super) fn run(args: WalletArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let WalletArgs { runs, seconds, accounts, between, connections, .. } = args;
    ensure!(runs > 0 && seconds > 0 && connections > 0, "every number must be above zero");
    ensure!(accounts >= 2, "--accounts: a transfer needs two");
    writeln!(
        out,
        "{runs} runs of {seconds} s; each cluster has three hosts and a web node, is synced, has {accounts} accounts, and gets batches of \
         {BULK_LEN} over {connections} connections; {between} % go to another cluster"
    )?;
    let mut measured = vec![Vec::new(); usize::from(args.clusters)];
    let mut binary = Vec::new();
    for _ in 0..runs {
        binary.push(measure_binary(args, shutdown).context("over the binary protocol")?);
        for (count, figures) in (1..).zip(&mut measured) {
            figures.push(measure(args, count, shutdown).with_context(|| format!("with {count} clusters"))?);
        }
    }
    writeln!(out, "\n{:<38}{:-^42}", "", " CPU time of a transfer, us ")?;
    writeln!(
        out,
        "{:<10}{:>14}{:>14}{:>10}{:>18}{:>14}{:>24}{:>28}",
        "clusters",
        "transfers/s",
        "to one",
        "in all",
        "busiest thread",
        "coordinator",
        "clusters for a million",
        "longest past balance, ms"
    )?;
    let median = |figures: &[Figures], value: fn(&Figures) -> f64| median(figures.iter().map(value));
    let rows = (1..).zip(&measured).map(|(count, figures): (u8, _)| (count.to_string(), figures));
    for (count, figures) in rows.chain([("1, binary".to_owned(), &binary)]) {
        let (rate, busiest) = (median(figures, |run| run.rate), median(figures, |run| run.busiest));
        let ratio = rate / median(&measured[0], |run| run.rate);
        let (all, coordinator) = (median(figures, |run| run.all), median(figures, |run| run.coordinator));
        let clusters = (GOAL * busiest / 1e6).ceil();
        let past = figures.iter().map(|run| run.past_balance).fold(0.0, f64::max);
        writeln!(
            out,
            "{count:<10}{rate:>14.0}{ratio:>14.2}{all:>10.1}{busiest:>18.1}{coordinator:>14.1}{clusters:>24.0}{past:>28.1}"
        )?;
    }
    writeln!(
        out,
        "\nThe clusters for a million transfers a second are computed from the busiest thread, not measured: each has three hosts, with a core for each busy thread."
    )?;
    Ok(())
}
