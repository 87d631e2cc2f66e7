//! `lockstep bench neighbours`: one customer does the most that the default limits allow, at each endpoint and channel in turn, while
//! another one trades.
//!
//! Both, and the cluster, share this machine's cores. So a case that misses the goal is repeated with the busy customer at a second
//! cluster: what the trader loses then, it loses to the machine.

mod busy;
mod cases;
mod customer;

use super::venue::{Venue, insist, wait_until};
use super::{Pairs, micros};
use crate::goals::{Goals, Weight};
use anyhow::{Context, ensure};
use busy::{BusyCustomer, CONNECTIONS};
use cases::{Case, SYMBOL};
use customer::Customer;
use node::{Clock, Shutdown, process};
use serde_json::{Value, json};
use std::io::Write;
use wire::Nanos;

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct NeighboursArgs {
    /// Pairs of runs for each case; the result is the median.
    #[arg(long, default_value_t = 3)]
    pairs: usize,
    /// Milliseconds of each run.
    #[arg(long, default_value_t = 1_000)]
    millis: u64,
    /// Requests a second of the customer that trades.
    #[arg(long, default_value_t = 200)]
    rate: u64,
    /// Open orders, holds and executions of the busy customer: 200 to 10,000.
    #[arg(long, default_value_t = 10_000)]
    history: usize,
    /// Its WebSockets for each channel.
    #[arg(long, default_value_t = 1_000)]
    sockets: usize,
    /// Only the cases whose name has one of these words.
    #[arg(long, value_name = "WORDS", value_delimiter = ',')]
    only: Vec<String>,
    /// Start no second cluster.
    #[arg(long)]
    no_control: bool,
}

/// The trader's p99 is at most so many times that of a quiet run.
const GOAL: f64 = 2.0;

/// A cluster, and its customer with a long history.
struct Site {
    venue: Venue,
    regular: Customer,
}

impl Site {
    fn start(args: &NeighboursArgs, shutdown: &Shutdown) -> anyhow::Result<Self> {
        let venue = Venue::trusted(String::new(), shutdown)?;
        customer::open_market(&venue)?;
        // Two keys have the whole rate of a customer.
        let regular = Customer::create(&venue, 2)?;
        regular.make_history(args.history)?;
        Ok(Self { venue, regular })
    }
}

/// The customer that trades.
struct Trader<'a> {
    customer: Customer,
    args: &'a NeighboursArgs,
    clock: Clock,
    rejections: u64,
}

impl Trader<'_> {
    /// Places and cancels orders for one run. Returns the p99 in microseconds.
    fn trade(&mut self) -> anyhow::Result<f64> {
        let (clock, mut connection) = (self.clock, self.customer.connect(0)?);
        let order =
            json!({ "symbol": SYMBOL, "side": "buy", "price": "100.00", "quantity": "0.0001", "clientOrderId": "$unique" }).to_string();
        let (began, mut open, mut took) = (clock.now(), None, Vec::new());
        for number in 0..(self.args.rate * self.args.millis / 1_000).max(1).next_multiple_of(2) {
            let due = began.saturating_add(Nanos(number * Nanos::SECOND.0 / self.args.rate));
            let was_held_up = clock.now() > due;
            wait_until(clock, due, || false);
            // A request that had to wait for the one before it counts from when it was due.
            let since = if was_held_up { due } else { clock.now() };
            let answer = match open.take() {
                Some(id) => connection.request("DELETE", &format!("/v1/order/{id}"), "")?,
                None => connection.request("POST", "/v1/order", &order)?,
            };
            took.push(clock.now().since(since).0);
            self.rejections += u64::from(answer.status >= 300);
            if answer.status == 201 {
                open = serde_json::from_str::<Value>(&answer.body)?["id"].as_str().map(str::to_owned);
            }
        }
        took.sort_unstable();
        Ok(micros(took[took.len() * 99 / 100]))
    }

    /// The p99 beside a busy customer of this site and without it, and the requests a second that were accepted from that one.
    fn compare(&mut self, site: &Site, case: &Case, shutdown: &Shutdown) -> anyhow::Result<(Pairs, f64)> {
        let (mut p99, mut rates) = (Pairs::default(), 0.0);
        for _ in 0..self.args.pairs {
            ensure!(!shutdown.requested(), "stopped");
            let new = (!case.has_history).then(|| Customer::create(&site.venue, CONNECTIONS)).transpose()?;
            let busy = BusyCustomer {
                customer: new.as_ref().unwrap_or(&site.regular),
                case,
                configuration: site.venue.cluster.configuration(),
                sockets: self.args.sockets,
                clock: self.clock,
            };
            let quiet = self.trade()?;
            let (beside, rate) =
                busy.beside(|| self.trade()).with_context(|| format!("in the case \"{}\"", case.name))?;
            p99.0.push((beside, quiet));
            rates += rate;
        }
        Ok((p99, rates / self.args.pairs as f64))
    }
}

pub(super) fn run(args: &NeighboursArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(args.pairs > 0 && args.rate > 0 && args.sockets > 0, "every number must be above zero");
    ensure!((200..=10_000).contains(&args.history), "--history must be 200 to 10000");
    process::raise_file_limit(2 * args.sockets as u64 + 256);
    let site = Site::start(args, shutdown)?;
    let elsewhere = (!args.no_control).then(|| Site::start(args, shutdown)).transpose()?;
    let mut cases = cases::all();
    cases::check_coverage(&cases, &insist(&mut site.regular.connect(0)?, "GET", "/v1/openapi.json", "")?)?;
    cases.retain(|case| args.only.is_empty() || args.only.iter().any(|word| case.name.contains(word)));
    ensure!(!cases.is_empty(), "--only matches no case");

    let (customer, clock) = (Customer::create(&site.venue, 1)?, site.venue.cluster.clock());
    let mut trader = Trader { customer, args, clock, rejections: 0 };
    writeln!(
        out,
        "{:<40}{:>10}{:>10}{:>10}{:>8}{:>11}",
        "the trader's p99, us", "done/s", "beside", "quiet", "ratio", "elsewhere"
    )?;
    let mut ratios = Vec::new();
    for case in &cases {
        let (p99, rate) = trader.compare(&site, case, shutdown)?;
        let (beside, quiet, ratio) = (p99.measured(), p99.baseline(), p99.ratio());
        write!(out, "{:<40.39}{rate:>10.0}{beside:>10.0}{quiet:>10.0}{ratio:>8.2}", case.name)?;
        if let Some(elsewhere) = elsewhere.as_ref().filter(|_| ratio > GOAL) {
            write!(out, "{:>11.2}", trader.compare(elsewhere, case, shutdown)?.0.ratio())?;
        }
        writeln!(out)?;
        out.flush()?;
        ratios.push(ratio);
    }
    let (rejections, worst) = (trader.rejections, ratios.iter().copied().fold(0.0, f64::max));
    [Some(site), elsewhere].into_iter().flatten().try_for_each(|site| site.venue.stop())?;

    writeln!(
        out,
        "{} of {} cases are within the goal",
        ratios.iter().filter(|ratio| **ratio <= GOAL).count(),
        ratios.len()
    )?;
    let mut goals = Goals::default();
    // A machine that stalls causes rejections too.
    goals.add(Weight::Speed, "neighbour_rejections", rejections, 0, rejections == 0);
    goals.add(Weight::Speed, "neighbour_p99_ratio", format!("{worst:.2}"), GOAL, worst <= GOAL);
    Ok(goals.write(out)?)
}
