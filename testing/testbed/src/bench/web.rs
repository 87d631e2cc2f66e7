//! `lockstep bench web`: the latency of an order over HTTP beside a request that the same server answers at once; FIX beside a flood of
//! HTTP requests; and the time until thousands of WebSocket clients receive a trade.

use super::machine::resident_bytes;
use super::{Pairs, QUANTILES, drive, from_seconds, micros, temporary_directory};
use crate::clients::web::{HttpConnection, WebSocketListeners};
use crate::load::{Pace, Plan, RunLength, fix_addresses};
use anyhow::{Context, ensure};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use hdrhistogram::Histogram;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one, token_of};
use node::{Clock, Configuration, Shutdown, process};
use std::io::Write;
use std::net::SocketAddrV4;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use wire::Nanos;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct WebArgs {
    /// Pairs of runs; the result is the median.
    #[arg(long, default_value_t = 5)]
    pairs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// FIX requests per second, with and without the flood.
    #[arg(long, default_value_t = 1_000)]
    rate: u64,
    /// Connections of the flood.
    #[arg(long, default_value_t = 8)]
    flood: usize,
    /// WebSocket clients that subscribe to the trades.
    #[arg(long, default_value_t = 10_000)]
    listeners: usize,
    /// The topology of the cluster. The web node has a process of its own in each.
    #[arg(long, value_enum, default_value_t = Shape::OneRoleAHost)]
    shape: Shape,
}

/// Descriptors that this process needs beside those of the WebSocket clients.
const OWN_DESCRIPTORS: u64 = node::client_files::NODE_FILES;
/// How long the web node may take to receive the instruments.
const PATIENCE: Nanos = Nanos(30 * Nanos::SECOND.0);
/// Trades that are measured.
const TRADES: usize = 40;

pub(super) fn run(args: WebArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let WebArgs { pairs, seconds, rate, flood, listeners, shape } = args;
    ensure!(pairs > 0 && seconds > 0 && rate > 0 && flood > 0, "every number must be above zero");
    let limit = process::raise_file_limit(listeners as u64 + OWN_DESCRIPTORS);
    let room = usize::try_from(limit.saturating_sub(OWN_DESCRIPTORS)).unwrap_or(listeners).min(listeners);
    let directory = temporary_directory()?;
    let many = room + 1_000;
    // The limits per address are raised, since all clients come from one.
    let more = format!(
        "[web]\nmax_rate = 4000000000\nmax_key_rate = 4000000000\nmax_connections = {many}\nmax_per_address = {many}\n"
    );
    let plan = LocalPlan { webs: 1, sessions: 2 * pairs, more, ..LocalPlan::of(shape) };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let web = configuration.nodes_of(Role::Web).next().context("a web node is planned")?.clone();
    let (http, api) = web.http.zip(web.api).context("it has both addresses")?;
    let gateways = fix_addresses(&configuration);
    let mut cluster = LocalCluster::start(configuration, &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    // The web node follows the exchange, and has the instruments a little later.
    cluster.wait_until_settled(PATIENCE, shutdown)?;
    let clock = cluster.clock();
    let duration = from_seconds(seconds);

    writeln!(out, "{pairs} pairs of {seconds} s")?;
    let (mut order, mut fix) = (<[Pairs; 2]>::default(), <[Pairs; 3]>::default());
    let mut rates = Pairs::default();
    let mut clients = plan.comp_ids().into_iter();
    for pair in 1..=pairs {
        ensure!(!shutdown.requested(), "stopped");
        let (placed, at_once) =
            (ask(clock, api, ORDER, 201, duration)?, ask(clock, api, MALFORMED, 400, duration)?);
        for (figure, (_, quantile)) in order.iter_mut().zip(QUANTILES) {
            figure.0.push([&placed, &at_once].map(|one| micros(one.value_at_quantile(quantile))).into());
        }
        rates.0.push([&placed, &at_once].map(|one| one.len() as f64 / seconds as f64).into());
        let mut timed = || {
            let client = clients.next().context("every run has a session")?;
            let new = Plan::new(gateways.clone(), vec![client], plan.instruments.clone());
            drive(
                &Plan { amount: RunLength::Time(duration), pace: Pace::Rate(rate), seed: pair as u64, ..new },
                shutdown,
            )
        };
        let quiet = timed()?.latency;
        let (beside, bad) = under_flood(http, flood, &mut timed)?;
        for (figure, (_, quantile)) in fix.iter_mut().zip(QUANTILES) {
            figure
                .0
                .push([&beside.latency, &quiet].map(|one| micros(one.value_at_quantile(quantile))).into());
        }
        writeln!(
            out,
            "pair {pair}: an order in {:.0} us; {bad} bad requests beside FIX",
            micros(placed.value_at_quantile(0.5))
        )?;
    }
    let names = |what: &str, quantile: &str| format!("{what} {quantile}, us");
    writeln!(out, "\n{:<30}{:>12}{:>12}{:>12}", "medians, over one connection", "order", "at once", "ratio")?;
    for ((name, _), pairs) in QUANTILES.iter().zip(&order) {
        let name = names("POST /v1/order", name);
        writeln!(
            out,
            "{name:<30}{:>12.1}{:>12.1}{:>12.2}",
            pairs.measured(),
            pairs.baseline(),
            pairs.ratio()
        )?;
    }
    writeln!(
        out,
        "{:<30}{:>12.0}{:>12.0}{:>12.2}",
        "answers a second",
        rates.measured(),
        rates.baseline(),
        rates.ratio()
    )?;
    writeln!(out, "\n{:<30}{:>12}{:>12}{:>12}", "medians", "flooded", "quiet", "ratio")?;
    for ((name, _), pairs) in QUANTILES.iter().zip(&fix) {
        let name = names("FIX", name);
        writeln!(
            out,
            "{name:<30}{:>12.1}{:>12.1}{:>12.2}",
            pairs.measured(),
            pairs.baseline(),
            pairs.ratio()
        )?;
    }
    if room > 0 {
        listen(out, clock, (http, api), room, &cluster)?;
    }
    cluster.stop().context("the cluster did not shut down cleanly")
}

const ORDER: &str =
    r#"{"symbol":"AMZN","side":"buy","price":"1.00","quantity":"1","clientOrderId":"$unique"}"#;
const MALFORMED: &str = r#"{"symbol":"AMZN","side":"buy","price":"one","quantity":"1"}"#;

fn histogram() -> anyhow::Result<Histogram<u64>> {
    Histogram::new_with_bounds(1, 60 * Nanos::SECOND.0, 3).context("the bounds are in order")
}

/// Sends the same request again and again over one connection, each after the response to the last one.
fn ask(
    clock: Clock,
    api: SocketAddrV4,
    body: &str,
    status: u16,
    duration: Nanos,
) -> anyhow::Result<Histogram<u64>> {
    let mut connection = HttpConnection::open(api, Some(&token_of(1)))?;
    let mut took = histogram()?;
    let until = clock.now().saturating_add(duration);
    while clock.now() < until {
        let began = clock.now();
        let answer = connection.request("POST", "/v1/order", body)?;
        ensure!(answer.status == status, "answered with {}: {}", answer.status, answer.body);
        took.saturating_record(clock.now().since(began).0);
    }
    Ok(took)
}

/// Runs `act` while this number of connections request an unknown symbol, as fast as they are answered. Returns the number of requests as
/// well.
fn under_flood<T>(
    http: SocketAddrV4,
    connections: usize,
    act: &mut dyn FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<(T, u64)> {
    let (over, asked) = (AtomicBool::new(false), AtomicU64::new(0));
    std::thread::scope(|scope| {
        for _ in 0..connections {
            scope.spawn(|| -> anyhow::Result<()> {
                let mut connection = HttpConnection::open(http, None)?;
                while !over.load(Ordering::Relaxed) {
                    connection.request("GET", "/v1/marketdata/orderBook/L2?symbol=NONE", "")?;
                    asked.fetch_add(1, Ordering::Relaxed);
                }
                Ok(())
            });
        }
        let done = act();
        over.store(true, Ordering::Relaxed);
        Ok((done?, asked.load(Ordering::Relaxed)))
    })
}

/// Measures the time until all WebSocket clients have received a trade, from the response to the order that caused it.
fn listen(
    out: &mut dyn Write,
    clock: Clock,
    (http, api): (SocketAddrV4, SocketAddrV4),
    count: usize,
    cluster: &LocalCluster,
) -> anyhow::Result<()> {
    let memory = || -> anyhow::Result<u64> {
        let pid = cluster.processes_of(Role::Web).into_iter().next().context("the web node runs")?;
        resident_bytes(pid)
    };
    let mut taker = HttpConnection::open(api, Some(&token_of(1)))?;
    let mut place = |side: &str| {
        let body = format!(
            r#"{{"symbol":"EUR-USD","side":"{side}","price":"1.00000","quantity":"1000","clientOrderId":"$unique"}}"#
        );
        let answer = taker.request("POST", "/v1/order", &body)?;
        ensure!(answer.status == 201, "answered with {}: {}", answer.status, answer.body);
        anyhow::Ok(clock.now())
    };
    // A new subscription begins with the last trades.
    place("sell")?;
    place("buy")?;
    let before = memory()?;
    let mut listeners =
        WebSocketListeners::connect(http, count, r#"{"subscribe":"trades","symbol":"EUR-USD"}"#)?;
    let each = memory()?.saturating_sub(before) / count as u64;
    listeners.wait_for_all(clock, &mut |_| {})?;
    let mut took = histogram()?;
    for _ in 0..TRADES {
        place("sell")?;
        let known = place("buy")?;
        listeners.wait_for_all(clock, &mut |at| took.saturating_record(at.since(known).0))?;
    }
    writeln!(
        out,
        "\n{count} WebSockets, {each} bytes of memory each in the web node; they receive a trade after its taker's answer:"
    )?;
    for (name, quantile) in QUANTILES {
        writeln!(out, "{name:<30}{:>12.1} ms", micros(took.value_at_quantile(quantile)) / 1_000.0)?;
    }
    Ok(())
}
