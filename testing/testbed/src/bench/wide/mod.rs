//! `lockstep bench wide`: times each feature once, through each interface, in a cluster that grows from a small
//! size to a large one. It finds what is slow or grows with the data. Other benchmarks measure one path precisely.

mod commands;
mod reads;
mod services;
mod table;
mod writes;

use super::venue::{PATIENCE, Venue, insist, instruct};
use super::{build_rules, temporary_directory};
use crate::clients::web::HttpConnection;
use crate::wallet::NO_RATE_LIMITS;
use anyhow::{Context, ensure};
use launcher::{LocalPlan, Shape, binaries_beside_this_one, token_of};
use node::Shutdown;
use serde_json::{Value, json};
use services::{Payments, WebhookReceiver};
use std::io::Write;
use std::net::SocketAddrV4;
use std::path::PathBuf;
use table::Table;

/// The options of the benchmark.
#[derive(Clone, Debug, clap::Args)]
pub struct WideArgs {
    /// Customers at the small size. For each there are 10 accounts, 100 transfers and 30 orders, and for five
    /// of them two contracts.
    #[arg(long, default_value_t = 1_000)]
    small: usize,
    /// Customers at the large size.
    #[arg(long, default_value_t = 10_000)]
    large: usize,
    /// Measure the binaries in this directory.
    #[arg(long, value_name = "DIRECTORY")]
    binaries: Option<PathBuf>,
}

/// The participant and the account of the web node's configured key. It owns the ledger's accounts, and makes markets.
const MEMBER: &str = "2";
/// What a command needs to act as an operator.
const AS_OPERATOR: [&str; 5] = ["--by", "bench", "--why", "a benchmark", "--yes"];
/// Requests that are under way at once.
const CONNECTIONS: usize = 32;

/// An HTTP request.
struct Request {
    method: &'static str,
    path: String,
    body: String,
    token: String,
}

impl Request {
    fn post(path: &str, body: &Value, token: &str) -> Self {
        Self { method: "POST", path: path.to_owned(), body: body.to_string(), token: token.to_owned() }
    }
}

/// Sends requests that must succeed over several connections, and returns the answers in no particular order.
fn send(address: SocketAddrV4, connections: usize, requests: &[Request]) -> anyhow::Result<Vec<Value>> {
    let send_share = |share: &[Request]| {
        let mut connection = HttpConnection::open(address, None)?;
        let one = |request: &Request| {
            connection.use_token(&request.token);
            insist(&mut connection, request.method, &request.path, &request.body)
        };
        share.iter().map(one).collect::<anyhow::Result<Vec<_>>>()
    };
    std::thread::scope(|scope| {
        let shares = requests.chunks(requests.len().div_ceil(connections).max(1));
        let threads: Vec<_> = shares.map(|share| scope.spawn(|| send_share(share))).collect();
        let answers = threads.into_iter().map(|thread| thread.join().ok().context("a client panicked")?);
        Ok(answers.collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().collect())
    })
}

/// The cluster, and what it has been filled with.
struct Filled {
    venue: Venue,
    program: PathBuf,
    /// The token of each customer.
    customers: Vec<String>,
    /// A time before the latest tenth of the last transfers.
    recently: jiff::Timestamp,
    /// The newest rules that the measured build knows.
    rules: wire::Rules,
}

impl Filled {
    fn contracts(&self) -> usize {
        self.customers.len() * 2 / 5
    }

    /// Lifts the limits that the large size would reach, and funds the account that pays all transfers.
    fn prepare(&self) -> anyhow::Result<()> {
        let mut operator = self.venue.operator()?;
        instruct(&mut operator, "trust", json!({}))?;
        let terms = json!({ "openOrders": 1_000_000, "holdings": 100_000, "accounts": 100_000 });
        instruct(&mut operator, "customers/terms", terms)?;
        for command in [
            &["ledger-rights", MEMBER, "--value-dates", "--credit"][..],
            &["raise-limit", "holdings", "1048576"],
            &["raise-limit", "instruments", "8192"],
        ] {
            self.venue.cluster.console(&[command, &AS_OPERATOR].concat())?;
        }
        let funding = json!({
            "transaction_id": "funding", "from_account": MEMBER, "to_account": "treasury",
            "amount": "500000000", "currency": "USD",
        });
        let requests = [("accounts", json!({ "account": "treasury" })), ("balance_transfer", funding)]
            .map(|(path, body)| Request::post(&format!("/v1/wallet/{path}"), &body, &token_of(1)));
        send(self.venue.api, 1, &requests).map(drop)
    }
}

pub(super) fn run(args: &WideArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    ensure!(
        100 <= args.small && args.small < args.large,
        "--small must be at least 100, and less than --large"
    );
    let binaries = args.binaries.clone().map_or_else(binaries_beside_this_one, Ok)?;
    let directory = temporary_directory()?;
    let rules = build_rules::of(&binaries)?;
    let receiver = WebhookReceiver::start(directory.path(), rules)?;
    let more = format!(
        "[fix]\nmax_rate = 0\nhard_rate = 0\n{NO_RATE_LIMITS}max_per_address = 4000\n{}",
        receiver.setting()
    );
    let plan = LocalPlan { sessions: 1, reporters: 1, more, ..LocalPlan::of(Shape::ThreeHosts) };
    let venue = Venue::start_with(plan, &binaries, shutdown)?;
    let (program, recently) = (binaries.join("lockstep"), jiff::Timestamp::UNIX_EPOCH);
    let mut filled = Filled { venue, program, customers: Vec::new(), recently, rules };
    filled.prepare()?;
    let payments = Payments::start(&binaries, directory.path(), &mut filled.venue)?;

    let mut table = Table::new(&filled.venue.cluster, shutdown)?;
    for customers in [args.small, args.large] {
        table.begin_size(&filled.venue.cluster, customers);
        writes::grow(&mut filled, customers, &mut table)?;
        writes::orders(&filled, &mut table)?;
        writes::subscribers(&filled, &mut table)?;
        filled.venue.cluster.wait_until_settled(PATIENCE, shutdown)?;
        reads::all(&filled, &mut table)?;
        payments.measure(&mut table)?;
        receiver.measure(&filled, &mut table)?;
        services::reporter(&filled, &mut table)?;
        commands::all(&filled, &mut table)?;
        commands::restart_web_node(&mut filled, &mut table, shutdown)?;
    }
    filled.venue.cluster.kill_all();
    table.print(out)
}
