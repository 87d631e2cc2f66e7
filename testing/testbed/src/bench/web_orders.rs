//! `lockstep bench web-orders`: how many orders a web node answers, and its CPU time for each: singly over HTTP, in batches, and over
//! WebSockets. One more case sends the batches as customers, whose API keys and named accounts cost extra checks.

use super::machine::thread_times;
use super::venue::{Venue, instruct};
use super::{from_seconds, median, micros};
use crate::clients::web::{HttpConnection, WebSocketListeners};
use anyhow::{Context, ensure};
use cluster::Role;
use launcher::{LocalPlan, Shape, binaries_beside_this_one, token_of};
use node::{Clock, Shutdown};
use serde_json::json;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use wire::Nanos;

const ORDER: &str =
    r#"{"symbol":"AMZN","side":"buy","price":"1.00","quantity":"1","clientOrderId":"$unique"}"#;
/// Orders without an answer, however they are sent.
const IN_FLIGHT: usize = 100;
const BATCH: usize = 20;
/// The orders rest, so the engines need room for this many a second.
const MAX_RATE: u64 = 200_000;
/// The orders are spread over this many customers, so that none reaches its limit on open orders.
const CUSTOMERS: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Channel {
    Single,
    Batch,
    WebSocket,
    Customers,
}

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct WebOrdersArgs {
    /// Runs, each with a new cluster; the result is the median.
    #[arg(long, default_value_t = 3)]
    runs: usize,
    /// Seconds of each run.
    #[arg(long, default_value_t = 5)]
    seconds: u64,
    /// The cases to measure. In `customers`, customers with API keys send batches. In the others, one member sends all orders.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "single,batch,web-socket,customers")]
    only: Vec<Channel>,
    /// Alternate runs with the binaries in this directory, for comparison.
    #[arg(long, value_name = "DIRECTORY")]
    binaries: Option<PathBuf>,
}

/// Posts `body`, which contains `orders` orders, repeatedly over several connections until the time `until`. Each connection
/// rotates through the bearer `tokens`. Returns the total number of orders accepted.
fn post(
    api: SocketAddrV4,
    tokens: &[String],
    (path, body, orders): (&str, &str, usize),
    clock: Clock,
    until: Nanos,
) -> anyhow::Result<usize> {
    let send = || {
        let (mut connection, mut sent) = (HttpConnection::open(api, None)?, 0);
        for token in tokens.iter().cycle().take_while(|_| clock.now() < until) {
            connection.use_token(token);
            let answer = connection.request("POST", path, body)?;
            ensure!(answer.status < 300 && !answer.body.contains("\"error\""), "rejected: {}", answer.body);
            sent += orders;
        }
        Ok(sent)
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..IN_FLIGHT / orders).map(|_| scope.spawn(send)).collect();
        threads.into_iter().map(|thread| thread.join().ok().context("a client's thread panicked")?).sum()
    })
}

fn stream(api: SocketAddrV4, clock: Clock, until: Nanos) -> anyhow::Result<usize> {
    let first = format!(r#"{{"token":"{}","place":{ORDER}}}"#, token_of(1));
    let mut sockets =
        WebSocketListeners::connect_each(api, Ipv4Addr::LOCALHOST, std::iter::repeat_n(first, IN_FLIGHT))?;
    let (next, mut sent) = (format!(r#"{{"place":{ORDER}}}"#), 0);
    loop {
        sockets.wait_for_all(clock, &mut |_| sent += 1)?;
        ensure!(!sockets.has_error(), "an order was rejected");
        if clock.now() >= until {
            return Ok(sent);
        }
        (0..IN_FLIGHT).try_for_each(|socket| sockets.send(socket, &next))?;
    }
}

/// Orders a second, and the microseconds for each in the web node and in its busiest thread.
fn measure(channel: Channel, seconds: u64, binaries: &Path, shutdown: &Shutdown) -> anyhow::Result<[f64; 3]> {
    // Release 0.6.0 does not sync by default.
    let more = "[log]\ndurability = \"synced\"\n[web]\nmax_rate = 4000000000\nmax_key_rate = 4000000000\n"
        .to_owned()
        + &super::resting::limits(seconds * MAX_RATE);
    let local_events = super::build_rules::of(binaries)?.has_local_events();
    let plan = LocalPlan { event_journals: 2, local_events, more, ..LocalPlan::of(Shape::ThreeHosts) };
    let venue = Venue::start_with(plan, binaries, shutdown)?;
    let tokens = if channel == Channel::Customers {
        instruct(&mut venue.operator()?, "trust", json!({}))?;
        let add = |number| venue.add_customer(&format!("users:{number}"), &["trade"], &["USD"]);
        (0..CUSTOMERS).map(add).collect::<anyhow::Result<_>>()?
    } else {
        vec![token_of(1)]
    };
    let (api, cluster) = (venue.api, &venue.cluster);
    let web = cluster.processes_of(Role::Web).into_iter().next().context("the web node runs")?;
    let (clock, before) = (cluster.clock(), thread_times(web)?);
    let until = clock.now().saturating_add(from_seconds(seconds));
    let batch = format!(r#"{{"requests":[{}]}}"#, vec![format!(r#"{{"place":{ORDER}}}"#); BATCH].join(","));
    let orders = match channel {
        Channel::Single => post(api, &tokens, ("/v1/order", ORDER, 1), clock, until),
        Channel::Batch | Channel::Customers => {
            post(api, &tokens, ("/v1/order/batch", &batch, BATCH), clock, until)
        }
        Channel::WebSocket => stream(api, clock, until),
    }? as f64;
    let spent = |(thread, time)| time - before.get(&thread).unwrap_or(&0);
    let spent: Vec<u64> = thread_times(web)?.into_iter().map(spent).collect();
    venue.cluster.kill_all();
    let [all, busiest] = [spent.iter().sum(), spent.iter().copied().max().unwrap_or(0)].map(micros);
    Ok([orders / seconds as f64, all / orders, busiest / orders])
}

pub(super) fn run(args: &WebOrdersArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(args.runs > 0 && args.seconds > 0, "every number must be above zero");
    let builds: Vec<_> = [binaries_beside_this_one()?].into_iter().chain(args.binaries.clone()).collect();
    writeln!(
        out,
        "{:<12}{}",
        "medians",
        "  orders a second  CPU time, us  busiest thread".repeat(builds.len())
    )?;
    for &channel in &args.only {
        let run =
            |_| builds.iter().map(|binaries| measure(channel, args.seconds, binaries, shutdown)).collect();
        let runs: Vec<Vec<_>> = (0..args.runs).map(run).collect::<anyhow::Result<_>>()?;
        write!(out, "{:<12}", format!("{channel:?}"))?;
        for build in 0..builds.len() {
            let [rate, all, busiest] = [0, 1, 2].map(|at| median(runs.iter().map(|run| run[build][at])));
            write!(out, "{rate:>17.0}{all:>14.1}{busiest:>16.1}")?;
        }
        writeln!(out)?;
    }
    Ok(())
}
