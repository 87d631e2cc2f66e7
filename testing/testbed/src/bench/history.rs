//! `lockstep bench history`: what a long history costs a search by reference, and a transfer that is sent again.

use super::venue::{PATIENCE, insist};
use super::{Pairs, micros, temporary_directory};
use crate::clients::web::HttpConnection;
use crate::goals::{Goals, Weight};
use anyhow::{Context, bail, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one, token_of};
use node::{Clock, Configuration, Shutdown};
use std::io::Write;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct HistoryArgs {
    /// The final number of postings. The first searches run when a tenth of them exist.
    #[arg(long, default_value_t = 10_000_000)]
    postings: u64,
}

/// Transfers in one request.
const BULK: u64 = 1_000;
const SEARCHES: usize = 1_001;
const PAIRS: usize = 21;
/// The most that ten times the postings may slow a search, and that a repetition may cost beside a new transfer.
const SEARCH_GOAL: f64 = 2.0;
const REPEAT_GOAL: f64 = 5.0;

/// A client whose transfers have numbers, and two postings each.
struct Payer {
    connection: HttpConnection,
    clock: Clock,
    sent: u64,
}

impl Payer {
    /// Sends these transfers until all are executed. Returns the microseconds of the last attempt.
    fn send(&mut self, numbers: impl Iterator<Item = u64>) -> anyhow::Result<f64> {
        let transfer = |number| {
            format!(
                r#"{{"transfer":{{"from_account":"2","to_account":"shop","amount":"0.000001","currency":"USD","transaction_id":"t{number}","reference":"INV-{number}"}}}}"#
            )
        };
        let body = format!(r#"{{"requests":[{}]}}"#, numbers.map(transfer).collect::<Vec<_>>().join(","));
        let until = self.clock.now().saturating_add(PATIENCE);
        loop {
            let began = self.clock.now();
            let answer = self.connection.request("POST", "/v1/wallet/bulk", &body)?;
            let ended = self.clock.now();
            if answer.status == 200 && !answer.body.contains(r#""error":{"#) {
                return Ok(micros(ended.since(began).0));
            }
            if ended > until {
                bail!("transfers are answered with {}: {:.500}", answer.status, answer.body);
            }
        }
    }

    /// Also waits until the web node has them, so that it does no work for them later.
    fn send_new(&mut self) -> anyhow::Result<f64> {
        self.sent += BULK;
        let (began, took) = (self.clock.now(), self.send(self.sent - BULK..self.sent));
        took?;
        insist(&mut self.connection, "GET", "/v1/wallet/accounts/shop", "")?;
        Ok(micros(self.clock.now().since(began).0))
    }

    /// Searches for random references twice each. The second time the blocks are in the page cache, whatever the machine keeps there.
    fn search(&mut self) -> anyhow::Result<Pairs> {
        let mut pairs = Pairs::default();
        for _ in 0..SEARCHES {
            let path = format!("/v1/wallet/postings?reference=INV-{}", rand::random_range(0..self.sent));
            let mut search = || {
                let began = self.clock.now();
                let found = insist(&mut self.connection, "GET", &path, "")?;
                let is_whole =
                    found["postings"].as_array().map(Vec::len) == Some(2) && found["next"].is_null();
                ensure!(is_whole, "{path} needs more than one request: {found}");
                Ok(micros(self.clock.now().since(began).0))
            };
            pairs.0.push((search()?, search()?));
        }
        Ok(pairs)
    }
}

pub(super) fn run(args: HistoryArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(args.postings >= 100 * BULK, "--postings must be at least {}", 100 * BULK);
    let (directory, more) = (temporary_directory()?, crate::wallet::NO_RATE_LIMITS.to_owned());
    let plan = LocalPlan { webs: 1, sessions: 1, more, ..LocalPlan::of(Shape::Development) };
    let configuration = Configuration::load(&plan.write(directory.path())?)?;
    let api = configuration.node("web-1")?.api.context("a web node is planned")?;
    let remembered = configuration.venue().engine.names;
    let mut cluster = LocalCluster::start(configuration, &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(shutdown)?;
    cluster.wait_until_settled(PATIENCE, shutdown)?;
    let mut payer =
        Payer { connection: HttpConnection::open(api, Some(&token_of(1)))?, clock: cluster.clock(), sent: 0 };
    insist(&mut payer.connection, "POST", "/v1/wallet/accounts", r#"{"account":"shop"}"#)?;

    let mut searches = Vec::new();
    for postings in [args.postings / 10, args.postings] {
        while 2 * payer.sent < postings {
            ensure!(!shutdown.requested(), "stopped");
            payer.send_new()?;
        }
        let took = payer.search()?;
        let (first, cached) = (took.measured(), took.baseline());
        writeln!(
            out,
            "a search among {postings} postings: {first:.0} us in one request, {cached:.0} us from the page cache"
        )?;
        searches.push([first, cached]);
    }

    let mut goals = Goals::default();
    for (at, name) in ["search_ratio", "cached_search_ratio"].into_iter().enumerate() {
        let ratio = searches[1][at] / searches[0][at];
        goals.add(Weight::Speed, name, format!("{ratio:.2}"), SEARCH_GOAL, ratio <= SEARCH_GOAL);
    }
    writeln!(
        out,
        "batches of {BULK}, repeated from the first half of {} transfers; engines remember {remembered} ids",
        payer.sent
    )?;
    for (name, is_scattered) in [("repeat_ratio", false), ("scattered_repeat_ratio", true)] {
        let mut pairs = Pairs::default();
        for _ in 0..PAIRS {
            let half = payer.sent / 2;
            let (first, step) = if is_scattered {
                (rand::random_range(0..half / BULK), half / BULK)
            } else {
                (rand::random_range(0..half), 1)
            };
            pairs.0.push((payer.send((0..BULK).map(|at| first + at * step))?, payer.send_new()?));
        }
        let (which, ratio) = (if is_scattered { "scattered" } else { "as they were sent" }, pairs.ratio());
        writeln!(out, "{which}: {:.0} us, new ones {:.0} us", pairs.measured(), pairs.baseline())?;
        goals.add(Weight::Speed, name, format!("{ratio:.2}"), REPEAT_GOAL, ratio <= REPEAT_GOAL);
    }
    cluster.stop()?;
    Ok(goals.write(out)?)
}
