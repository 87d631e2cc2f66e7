//! `lockstep bench transfers`: transfers between accounts of the ledger in a cluster with three loggers, whose frames are synced to the disk.
//! Over the binary protocol in large batches, one at a time, and by many callers; and over HTTP beside requests that the same server refuses
//! at once.

use super::payers::{Accounts, Demand, Payers, Usage, histogram};
use super::{Pairs, QUANTILES, from_seconds, median, micros, temporary_directory};
use crate::clients::web::HttpConnection;
use anyhow::{Context, ensure};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use hdrhistogram::Histogram;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one, token_of};
use node::{Clock, Configuration, Shutdown};
use std::cell::Cell;
use std::io::Write;
use std::net::SocketAddrV4;
use std::sync::mpsc;
use std::time::Duration;
use tempfile::TempDir;
use wire::{Nanos, Outbound};

/// A part of the benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Part {
    /// Large batches.
    Batches,
    /// One transfer after the other.
    Single,
    /// Many callers, whose transfers the client puts into batches.
    Callers,
    /// One transfer after the other over HTTP.
    Http,
}

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct TransfersArgs {
    /// Runs of each kind; the result is the median.
    #[arg(long, default_value_t = 5)]
    runs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// Accounts between which money is transferred.
    #[arg(long, default_value_t = 10_000)]
    accounts: usize,
    /// Choose accounts from a Zipf distribution instead of uniformly.
    #[arg(long)]
    zipf: bool,
    /// Give each transfer over the binary protocol 43 bytes of metadata.
    #[arg(long)]
    metadata: bool,
    /// Sessions that send large batches.
    #[arg(long, default_value_t = 1)]
    sessions: usize,
    /// Transfers in flight per session. Those that a busy gateway rejects do not count.
    #[arg(long, default_value_t = 8_192)]
    window: usize,
    /// Callers that share a session, and send one transfer after the other.
    #[arg(long, default_value_t = 64)]
    connections: usize,
    /// Measure only this part.
    #[arg(long, value_enum)]
    only: Option<Part>,
    /// Add a web node that follows the log, and print the rate and the node's lag every ten seconds.
    #[arg(long)]
    web: bool,
    /// More lines for the section [log] of the configuration, and sections after it.
    #[arg(long, value_name = "TOML", default_value = "")]
    more: String,
    /// The topology of the cluster.
    #[arg(long, value_enum, default_value_t = Shape::ThreeHosts)]
    shape: Shape,
    /// When loggers acknowledge a frame (`log.durability`).
    #[arg(long, default_value = "synced", value_parser = ["synced", "written"])]
    durability: String,
}

/// How long the exchange may take for an answer.
const PATIENCE: Duration = Duration::from_secs(30);
const METADATA: &[u8; 43] = br#"{"order":"A-2041-77","channel":"shop-app1"}"#;

/// A running cluster.
struct Measured {
    cluster: LocalCluster,
    configuration: Configuration,
    _directory: TempDir,
}

impl Measured {
    fn start(
        plan: LocalPlan,
        TransfersArgs { durability, more, .. }: &TransfersArgs,
        shutdown: &Shutdown,
    ) -> anyhow::Result<Self> {
        let directory = temporary_directory()?;
        let limits = if plan.webs > 0 { crate::wallet::NO_RATE_LIMITS } else { "" };
        let plan =
            LocalPlan { more: format!("[log]\ndurability = \"{durability}\"\n{more}\n{limits}"), ..plan };
        let configuration = Configuration::load(&plan.write(directory.path())?)?;
        let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
        cluster.wait_until_ready(shutdown)?;
        cluster.wait_until_settled(Nanos(PATIENCE.as_nanos() as u64), shutdown)?;
        Ok(Self { cluster, configuration, _directory: directory })
    }

    fn api(&self) -> Option<SocketAddrV4> {
        self.configuration.nodes_of(Role::Web).find_map(|node| node.api)
    }
}

pub(super) fn run(args: &TransfersArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let TransfersArgs {
        runs,
        seconds,
        accounts,
        zipf,
        sessions,
        window,
        connections,
        shape,
        only,
        ref durability,
        ..
    } = *args;
    ensure!(runs > 0 && seconds > 0 && window > 0, "every number must be above zero");
    ensure!(sessions > 0 && connections > 0, "every number must be above zero");
    ensure!(accounts >= 2 * sessions, "--accounts: at least two for each session, {} here", 2 * sessions);
    let distribution = if zipf { "Zipf" } else { "uniform" };
    writeln!(
        out,
        "{runs} runs of {seconds} s; {accounts} accounts, {distribution}; {}, {durability}",
        shape.name()
    )?;
    if only != Some(Part::Http) {
        over_binary(args, out, shutdown)?;
    }
    if only.is_none_or(|part| part == Part::Http) {
        over_http(args, out, shutdown)?;
    }
    Ok(())
}

fn over_binary(args: &TransfersArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let TransfersArgs { runs, seconds, accounts, zipf, sessions, window, connections, .. } = *args;
    let measured = Measured::start(
        LocalPlan { sessions, webs: args.web.into(), ..LocalPlan::of(args.shape) },
        args,
        shutdown,
    )?;
    let payers =
        Payers::start(&measured.configuration, sessions, Accounts { count: accounts, is_zipf: zipf })?;
    let columns = ["transfers/s", "p50, us", "p99, us", "cluster, us", "busiest, us", "client, us", "bytes"];
    writeln!(
        out,
        "\n{:<42}{}",
        "medians, over the binary protocol",
        columns.map(|name| format!("{name:>13}")).concat()
    )?;
    let metadata = if args.metadata { &METADATA[..] } else { &[] };
    let single = Demand { sessions: 1, callers: 1, request_len: 1, metadata };
    let parts = [
        (
            Part::Batches,
            format!("{sessions} sessions, {window} unanswered each"),
            Demand { metadata, ..Demand::batches(sessions, window) },
        ),
        (Part::Single, "one at a time".to_owned(), single),
        (
            Part::Callers,
            format!("one at a time by {connections} callers"),
            Demand { callers: connections, ..single },
        ),
    ];
    for (_, name, demand) in parts.into_iter().filter(|(part, ..)| args.only.is_none_or(|only| only == *part))
    {
        let mut figures = Vec::new();
        for _ in 0..runs {
            ensure!(!shutdown.requested(), "stopped");
            let (clock, before) = (measured.cluster.clock(), Usage::of(&measured.cluster)?);
            let began = clock.now();
            let took = match measured.api() {
                Some(api) => beside_web_node(api, clock, out, |progress| {
                    payers.transfer(demand, from_seconds(seconds), progress)
                })?,
                None => payers.transfer(demand, from_seconds(seconds), &|_, _| {})?,
            };
            let rate = took.len() as f64 / (clock.now().since(began).0 as f64 / 1e9);
            let [p50, p99] = [0.5, 0.99].map(|quantile| micros(took.value_at_quantile(quantile)));
            let cost = Usage::of(&measured.cluster)?.since(&before, took.len());
            figures.push([
                rate,
                p50,
                p99,
                cost.cluster,
                cost.busiest_thread,
                cost.client,
                cost.written_bytes,
            ]);
        }
        write!(out, "{name:<42}")?;
        for (column, decimals) in [0, 0, 0, 2, 2, 2, 0].into_iter().enumerate() {
            write!(out, "{:>13.decimals$}", median(figures.iter().map(|figures| figures[column])))?;
        }
        writeln!(out)?;
    }
    writeln!(
        out,
        "\nThe last four are for one transfer: CPU time of the cluster, of its busiest thread and of the client; bytes written."
    )?;
    drop(payers);
    measured.cluster.stop().context("the cluster did not shut down cleanly")
}

/// Runs transfers, and asks a web node ten times a second for the position that was just answered. Writes a line every ten seconds.
fn beside_web_node<T>(
    api: SocketAddrV4,
    clock: Clock,
    out: &mut dyn Write,
    transfer: impl FnOnce(&dyn Fn(u64, Outbound)) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let (samples, sampled) = mpsc::channel::<(Nanos, u64, Outbound)>();
    let began = clock.now();
    let watch = move || {
        let mut connection = HttpConnection::open(api, Some(&token_of(1)))?;
        let (mut lines, mut since, mut longest) = (String::new(), (began, 0), Nanos(0));
        for (at, transfers, position) in sampled {
            // It waits for five seconds, and then answers 503.
            while connection
                .request("GET", &format!("/v1/wallet/accounts?limit=1&min_seq={position}"), "")?
                .status
                != 200
            {
                ensure!(
                    clock.now().since(at).0 < 20 * PATIENCE.as_nanos() as u64,
                    "the web node does not catch up"
                );
            }
            longest = longest.max(clock.now().since(at));
            if at.since(since.0) >= from_seconds(10) {
                let (rate, second) = (
                    (transfers - since.1) as f64 * 1e9 / at.since(since.0).0 as f64,
                    at.since(began).0 / Nanos::SECOND.0,
                );
                lines += &format!(
                    "  until {second:>4} s: {rate:>8.0} a second, the web node at most {} ms behind\n",
                    longest.0 / Nanos::MILLI.0
                );
                (since, longest) = ((at, transfers), Nanos(0));
            }
        }
        Ok(lines)
    };
    let (watcher, next) = (std::thread::spawn(watch), Cell::new(began));
    let result = transfer(&|transfers, position| {
        let now = clock.now();
        if now >= next.get() {
            next.set(now.saturating_add(Nanos::from_millis(100)));
            // The watcher has its own error if it has ended.
            _ = samples.send((now, transfers, position));
        }
    });
    drop(samples);
    write!(out, "{}", watcher.join().ok().context("the watcher of the web node has panicked")??)?;
    result
}

/// Transfers over HTTP, one after the other over one connection, in pairs with requests that the server rejects by itself.
fn over_http(args: &TransfersArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let plan = LocalPlan { webs: 1, sessions: 1, ..LocalPlan::of(args.shape) };
    let measured = Measured::start(plan, args, shutdown)?;
    let (api, clock) = (measured.api().context("a web node is planned")?, measured.cluster.clock());
    let deadline = clock.now().saturating_add(Nanos(PATIENCE.as_nanos() as u64));
    // A web node serves only once a majority of the loggers has confirmed that it is current.
    while HttpConnection::open(api, Some(&token_of(1)))?
        .request("GET", "/v1/wallet/accounts?limit=1", "")?
        .status
        != 200
    {
        ensure!(clock.now() < deadline, "the web node does not become current");
        std::thread::park_timeout(Duration::from_millis(10));
    }
    let open = HttpConnection::open(api, Some(&token_of(1)))?.request(
        "POST",
        "/v1/wallet/accounts",
        r#"{"account":"alice"}"#,
    )?;
    ensure!(open.status == 201, "an account is not opened: {}", open.body);
    // The first account belongs to the only client, the second one to the web node.
    let (mut latency, mut next) = (<[Pairs; 2]>::default(), 0);
    for _ in 0..args.runs {
        ensure!(!shutdown.requested(), "stopped");
        let mut ask =
            |amount, status| transfer_over_http(clock, api, amount, status, args.seconds, &mut next);
        let (done, refused) = (ask("0.01", 200)?, ask("one", 400)?);
        for (figure, (_, quantile)) in latency.iter_mut().zip(QUANTILES) {
            figure.0.push([&done, &refused].map(|one| micros(one.value_at_quantile(quantile))).into());
        }
    }
    writeln!(out, "\n{:<42}{:>14}{:>12}{:>12}", "medians, over HTTP", "transferred", "refused", "ratio")?;
    for ((name, _), pairs) in QUANTILES.iter().zip(&latency) {
        let (measured, baseline, ratio) = (pairs.measured(), pairs.baseline(), pairs.ratio());
        writeln!(out, "{:<42}{measured:>14.0}{baseline:>12.0}{ratio:>12.2}", format!("{name}, us"))?;
    }
    measured.cluster.stop().context("the cluster did not shut down cleanly")
}

fn transfer_over_http(
    clock: Clock,
    api: SocketAddrV4,
    amount: &str,
    status: u16,
    seconds: u64,
    next: &mut u64,
) -> anyhow::Result<Histogram<u64>> {
    let mut connection = HttpConnection::open(api, Some(&token_of(1)))?;
    let (mut took, end) = (histogram()?, clock.now().saturating_add(from_seconds(seconds)));
    while clock.now() < end {
        *next += 1;
        let body = format!(
            r#"{{"from_account":"2","to_account":"alice","amount":"{amount}","currency":"USD","transaction_id":"h-{next}"}}"#
        );
        let began = clock.now();
        let answer = connection.request("POST", "/v1/wallet/balance_transfer", &body)?;
        ensure!(answer.status == status, "answered with {}: {}", answer.status, answer.body);
        took.saturating_record(clock.now().since(began).0);
    }
    Ok(took)
}
