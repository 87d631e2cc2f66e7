//! `lockstep bench approvals`: one operator proposes deposits and another approves them, while a third halts the market at random moments.

use super::venue::{Venue, insist, instruct, wait_until};
use super::{median, micros, temporary_directory};
use crate::clients::web::HttpConnection;
use crate::goals::{Goals, Weight};
use anyhow::{Context, anyhow, ensure};
use node::Shutdown;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::io::Write;
use std::path::Path;
use std::process::Command;
use wire::Nanos;

/// The options of the benchmark.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct ApprovalsArgs {
    /// Deposits, each of which needs two operators.
    #[arg(long, default_value_t = 20_000)]
    deposits: usize,
    /// Deposits in flight.
    #[arg(long, default_value_t = 16)]
    connections: usize,
}

const ACCOUNT: &str = "users:1";
/// A halt takes effect within so many milliseconds.
const GOAL_MS: f64 = 1_000.0;

/// Makes an operator. Returns its entry for the configuration, and its token.
fn new_operator(name: &str, directory: &Path) -> anyhow::Result<(String, String)> {
    let key = directory.join(name);
    let made = Command::new(std::env::current_exe()?).args(["operator", name, "--key"]).arg(&key).output()?;
    ensure!(made.status.success(), "cannot make an operator: {}", String::from_utf8_lossy(&made.stderr));
    let entry = String::from_utf8(made.stdout)?.replace(r#"["market"]"#, r#"["market", "money", "members"]"#);
    Ok((entry, secrets::read(&key)?.lines().last().context("the key file is empty")?.to_owned()))
}

/// The connections of two operators.
struct TwoOperators([HttpConnection; 2]);

impl TwoOperators {
    fn instruct(&mut self, path: &str, body: Value) -> anyhow::Result<Value> {
        let waiting = instruct(&mut self.0[0], path, body)?;
        let id = waiting["approval"].as_str().with_context(|| format!("it needs no approval: {waiting}"))?;
        insist(&mut self.0[1], "POST", &format!("/admin/v1/approvals/{id}"), "{}")
    }
}

pub(super) fn run(args: ApprovalsArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let ApprovalsArgs { deposits, connections } = args;
    ensure!(deposits > 0 && connections > 0, "every number must be above zero");
    let directory = temporary_directory()?;
    let made = ["proposer", "approver", "halter"].map(|name| new_operator(name, directory.path()));
    let (entries, tokens): (Vec<_>, Vec<_>) = made.into_iter().collect::<anyhow::Result<_>>()?;
    let venue = Venue::start(format!("{}\n[operators]\ntwo = [\"money\"]\n", entries.join("\n")), shutdown)?;
    let (clock, admin) = (venue.cluster.clock(), venue.admin);
    let operator = |number: usize| HttpConnection::open(admin, Some(&tokens[number]));
    let both = || anyhow::Ok(TwoOperators([operator(0)?, operator(1)?]));
    both()?.instruct("trust", json!({}))?;
    let customer = json!({ "account": ACCOUNT, "verification": "verified", "scopes": ["read"] });
    let created = instruct(&mut operator(0)?, "participants", customer)?;
    let read = |path: &str| {
        insist(&mut HttpConnection::open(venue.api, created["secret"].as_str())?, "GET", path, "")
    };

    let deposit = |first: usize| {
        let mut both = both()?;
        (first..deposits).step_by(connections).try_for_each(|number| {
            ensure!(!shutdown.requested(), "stopped");
            let id = format!("deposit-{number}");
            let body =
                json!({ "type": "deposit", "account": ACCOUNT, "asset": "USD", "amount": "1", "id": id });
            both.instruct("movements", body).map(drop)
        })
    };
    let (began, mut halts) = (clock.now(), Vec::new());
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..connections).map(|first| scope.spawn(move || deposit(first))).collect();
        let is_over = || threads.iter().all(|thread| thread.is_finished());
        let (mut halter, mut random) = (operator(2)?, SmallRng::seed_from_u64(1));
        while halts.is_empty() || !is_over() {
            wait_until(
                clock,
                clock.now().saturating_add(Nanos(random.random_range(0..Nanos::SECOND.0))),
                is_over,
            );
            let asked = clock.now();
            instruct(&mut halter, "instruments/phase", json!({ "symbol": "AMZN", "phase": "halted" }))?;
            halts.push(micros(clock.now().since(asked).0) / 1_000.0);
            let ticker = read("/v1/marketdata/ticker?symbol=AMZN")?;
            ensure!(ticker["tickers"][0]["phase"] == "halted", "the halt has no effect: {ticker}");
            instruct(&mut halter, "instruments/phase", json!({ "symbol": "AMZN", "phase": "continuous" }))?;
        }
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().map_err(|_| anyhow!("an operator panicked"))?)
    })?;
    let seconds = micros(clock.now().since(began).0) / 1e6;
    let account = read("/v1/account")?;
    let booked: f64 = account["accounts"][0]["balances"][0]["available"].as_str().unwrap_or("0").parse()?;
    venue.stop()?;

    let longest = halts.iter().copied().fold(0.0, f64::max);
    writeln!(out, "{deposits} deposits in {seconds:.0} s, {:.0} a second", deposits as f64 / seconds)?;
    writeln!(
        out,
        "{} halts: {:.0} ms at the median, {longest:.0} at most",
        halts.len(),
        median(halts.iter().copied())
    )?;
    let mut goals = Goals::default();
    goals.add(
        Weight::Safety,
        "deposits_booked",
        booked,
        deposits,
        booked.to_string() == deposits.to_string(),
    );
    goals.add(Weight::Speed, "longest_halt_ms", format!("{longest:.0}"), GOAL_MS, longest <= GOAL_MS);
    goals.write(out)?;
    goals.check()
}
