//! `lockstep bench transfers`: transfers between accounts of the ledger in a cluster with three loggers, whose frames are synced to the disk.
//! Over FIX with many unanswered requests, one at a time, and one at a time over many connections; and over HTTP beside requests that the
//! same server refuses at once.

use super::{Pairs, QUANTILES, from_seconds, micros, temporary_directory};
use crate::clients::fix_client::EXCHANGE;
use crate::clients::web::HttpConnection;
use crate::load::fix_addresses;
use anyhow::{Context, bail, ensure};
use cluster::Role;
use fix::{Config, MemoryOutbox, Output, Session, tags};
use hdrhistogram::Histogram;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one, token_of};
use node::{Clock, Configuration, Shutdown};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::{SocketAddr, SocketAddrV4, TcpStream};
use std::time::Duration;
use tempfile::TempDir;
use wire::Nanos;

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
    /// Choose few accounts much more often than the others (Zipf), instead of all alike.
    #[arg(long)]
    zipf: bool,
    /// FIX sessions with many unanswered requests.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// Unanswered requests of each of them. Those that a busy gateway refuses do not count.
    #[arg(long, default_value_t = 2_048)]
    window: usize,
    /// FIX sessions that send one transfer after the other.
    #[arg(long, default_value_t = 64)]
    connections: usize,
    /// The shape of the cluster.
    #[arg(long, value_enum, default_value_t = Shape::ThreeHosts)]
    shape: Shape,
    /// When loggers acknowledge a frame (`log.durability`).
    #[arg(long, default_value = "synced", value_parser = ["synced", "written"])]
    durability: String,
}

/// How long the exchange may take for an answer.
const PATIENCE: Duration = Duration::from_secs(30);
/// Unanswered requests of all sessions while accounts are opened and filled.
const OPENING_WINDOW: usize = 1_024;
/// Disks take long to sync and much at a time, so many frames wait for them.
pub(super) const RINGS: &str = "[rings]\nuncommitted = 16384\nreorder = 32768\n";
/// Limits of the messages that are kept for resends. None is needed again.
const OUTBOX_BYTES: usize = 4 << 10;
const OUTBOX_MESSAGES: usize = 16;

/// A FIX session that transfers money from its own accounts to all.
struct Payer {
    clock: Clock,
    stream: TcpStream,
    session: Session<MemoryOutbox>,
    buffer: Vec<u8>,
    unsent: Vec<u8>,
    number: usize,
    /// The number of the next request.
    next: u64,
    /// When the unanswered requests were sent, the oldest first. Answers have the same order.
    sent: VecDeque<Nanos>,
    took: Histogram<u64>,
    random: SmallRng,
    /// Whether the requests are load, of which a busy gateway may refuse some.
    may_be_refused: bool,
}

impl Payer {
    /// Logs on as `CLIENT{number}`.
    fn log_on(clock: Clock, gateway: SocketAddr, number: usize) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(gateway).context("cannot connect to the gateway")?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let config = Config::initiator(&format!("CLIENT{number}"), EXCHANGE);
        let mut payer = Self {
            clock,
            stream,
            session: Session::new(config, MemoryOutbox::new(OUTBOX_BYTES, OUTBOX_MESSAGES)),
            buffer: vec![0; 256 << 10],
            unsent: Vec::new(),
            number,
            next: 0,
            sent: VecDeque::new(),
            took: histogram()?,
            random: SmallRng::seed_from_u64(number as u64),
            may_be_refused: false,
        };
        payer.session.connected(clock.now());
        payer.process_outputs()?;
        while !payer.session.is_logged_on() {
            payer.receive()?;
        }
        Ok(payer)
    }

    fn send(&mut self, msg_type: &str, body: impl FnOnce(&mut fix::Fields<'_>)) {
        let (now, id) = (self.clock.now(), format!("{}-{}", self.number, self.next));
        self.next += 1;
        self.sent.push_back(now);
        self.session.send(now, msg_type, |fields| {
            fields.str(tags::LEDGER_REQ_ID, &id);
            body(fields);
        });
    }

    fn transfer(&mut self, from: &str, to: &str, amount: &str) {
        self.send("UT", |fields| {
            fields.str(tags::DEBIT_ACCOUNT, from);
            fields.str(tags::CREDIT_ACCOUNT, to);
            fields.str(tags::TRANSFER_AMOUNT, amount);
            fields.str(tags::CURRENCY, "USD");
        });
    }

    /// Writes what was sent, and reads answers until fewer than `window` requests are unanswered.
    fn wait(&mut self, window: usize) -> anyhow::Result<()> {
        self.process_outputs()?;
        while self.sent.len() >= window.max(1) {
            self.receive()?;
        }
        Ok(())
    }

    fn receive(&mut self) -> anyhow::Result<()> {
        let count = self.stream.read(&mut self.buffer).context("the exchange does not answer")?;
        ensure!(count > 0, "the gateway closed the connection");
        self.session.handle_bytes(self.clock.now(), &self.buffer[..count]);
        self.process_outputs()
    }

    fn process_outputs(&mut self) -> anyhow::Result<()> {
        let now = self.clock.now();
        while let Some(output) = self.session.poll_output() {
            match output {
                Output::Transmit(bytes) => self.unsent.extend_from_slice(bytes),
                // A busy gateway refuses at once, before the answers to earlier requests. That is no transfer.
                Output::Application(message)
                    if self.may_be_refused && message.get(tags::BUSINESS_REJECT_REASON) == Some(b"4") =>
                {
                    self.sent.pop_back();
                }
                Output::Application(message) => {
                    let is_done = message.get(tags::LEDGER_RESULT) == Some(b"0");
                    ensure!(is_done, "a request is refused: {}", message.bytes().escape_ascii());
                    let sent = self.sent.pop_front().context("an answer without a request")?;
                    self.took.saturating_record(now.since(sent).0);
                }
                Output::Disconnect(reason) => bail!("the session has ended: {reason}"),
                _ => {}
            }
        }
        if !self.unsent.is_empty() {
            self.stream.write_all(&self.unsent)?;
            self.unsent.clear();
        }
        Ok(())
    }

    /// Opens the session's part of the accounts, and gives them money of its trading account.
    fn open_accounts(&mut self, accounts: Accounts) -> anyhow::Result<()> {
        let own = (self.number - 1..accounts.count).step_by(accounts.owners);
        let window = OPENING_WINDOW / accounts.owners;
        for at in own.clone() {
            let name = account_name(at);
            self.send("UA", |fields| fields.str(tags::LEDGER_ACCOUNT, &name));
            self.wait(window)?;
        }
        let treasury = self.number.to_string();
        for at in own {
            self.transfer(&treasury, &account_name(at), "1000000");
            self.wait(window)?;
        }
        self.wait(1)
    }

    /// Transfers money with so many unanswered requests, and returns how long each took.
    fn transfer_until(
        &mut self,
        end: Nanos,
        window: usize,
        accounts: Accounts,
    ) -> anyhow::Result<Histogram<u64>> {
        self.took.clear();
        self.may_be_refused = true;
        while self.clock.now() < end {
            // Requests that become due together are written together.
            while self.sent.len() < window {
                let (from, to) = accounts.draw(&mut self.random, self.number - 1);
                self.transfer(&account_name(from), &account_name(to), "0.01");
            }
            self.process_outputs()?;
            self.receive()?;
        }
        self.wait(1)?;
        Ok(self.took.clone())
    }
}

/// The accounts, which the owners' sessions have opened in turns.
#[derive(Clone, Copy)]
struct Accounts {
    count: usize,
    owners: usize,
    is_zipf: bool,
}

fn account_name(at: usize) -> String {
    format!("account-{at}")
}

impl Accounts {
    /// Any account: all alike, or few of them much more often than the others.
    fn draw_one(self, random: &mut SmallRng) -> usize {
        if !self.is_zipf {
            return random.random_range(0..self.count);
        }
        // The density of N^u falls as 1/x.
        (self.count as f64).powf(random.random::<f64>()) as usize % self.count
    }

    /// One of the owner's accounts, and another one of any owner.
    fn draw(self, random: &mut SmallRng, owner: usize) -> (usize, usize) {
        let from = self.draw_one(random) / self.owners * self.owners + owner % self.owners;
        let from = if from < self.count { from } else { owner % self.owners };
        let to = self.draw_one(random);
        (from, if to == from { (to + 1) % self.count } else { to })
    }
}

fn histogram() -> anyhow::Result<Histogram<u64>> {
    Histogram::new_with_bounds(1, 60 * Nanos::SECOND.0, 3).context("the bounds are in order")
}

/// A running cluster.
struct Measured {
    cluster: LocalCluster,
    configuration: Configuration,
    _directory: TempDir,
}

impl Measured {
    fn start(plan: LocalPlan, durability: &str, shutdown: &Shutdown) -> anyhow::Result<Self> {
        let directory = temporary_directory()?;
        let limits = if plan.webs > 0 { crate::wallet::NO_RATE_LIMITS } else { "" };
        let plan =
            LocalPlan { more: format!("[log]\ndurability = \"{durability}\"\n{RINGS}{limits}"), ..plan };
        let configuration = Configuration::load(&plan.write(directory.path())?)?;
        let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
        cluster.wait_until_ready(shutdown)?;
        Ok(Self { cluster, configuration, _directory: directory })
    }
}

/// Runs all payers at the same time, and returns how long their transfers took.
fn run_together(
    payers: &mut [Payer],
    work: impl Fn(&mut Payer) -> anyhow::Result<Histogram<u64>> + Sync,
) -> anyhow::Result<Histogram<u64>> {
    std::thread::scope(|scope| {
        let work = &work;
        let threads: Vec<_> = payers.iter_mut().map(|payer| scope.spawn(move || work(payer))).collect();
        let mut all = histogram()?;
        for thread in threads {
            all.add(thread.join().map_err(|_| anyhow::anyhow!("a client has panicked"))??)?;
        }
        Ok(all)
    })
}

pub(super) fn run(args: &TransfersArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let TransfersArgs { runs, seconds, accounts, zipf, sessions, window, connections, shape, ref durability } =
        *args;
    ensure!(runs > 0 && seconds > 0 && window > 0, "every number must be above zero");
    ensure!(sessions > 0 && connections > 0, "every number must be above zero");
    let most = sessions.max(connections);
    ensure!(accounts >= 2 * most, "--accounts: at least two for each session, {} here", 2 * most);
    let distribution = if zipf { "Zipf" } else { "uniform" };
    writeln!(
        out,
        "{runs} runs of {seconds} s; {accounts} accounts, {distribution}; {}, {durability}",
        shape.name()
    )?;
    let measured =
        Measured::start(LocalPlan { sessions: most, ..LocalPlan::of(shape) }, durability, shutdown)?;
    let (gateways, clock) = (fix_addresses(&measured.configuration), measured.cluster.clock());
    let mut payers = (1..=most)
        .map(|number| Payer::log_on(clock, gateways[number % gateways.len()], number))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let accounts = Accounts { count: accounts, owners: most, is_zipf: zipf };
    run_together(&mut payers, |payer| payer.open_accounts(accounts).and_then(|()| histogram()))?;
    writeln!(out, "\n{:<42}{:>14}{:>12}{:>12}", "medians, over FIX", "transfers/s", "p50, us", "p99, us")?;
    let kinds = [
        (format!("{sessions} sessions, {window} unanswered each"), sessions, window),
        ("one at a time".to_owned(), 1, 1),
        (format!("one at a time over {connections} connections"), connections, 1),
    ];
    for (name, count, window) in kinds {
        let mut figures = Vec::new();
        for _ in 0..runs {
            ensure!(!shutdown.requested(), "stopped");
            let began = clock.now();
            let end = began.saturating_add(from_seconds(seconds));
            let took =
                run_together(&mut payers[..count], |payer| payer.transfer_until(end, window, accounts))?;
            let rate = took.len() as f64 / (clock.now().since(began).0 as f64 / 1e9);
            let [p50, p99] = [0.5, 0.99].map(|quantile| micros(took.value_at_quantile(quantile)));
            figures.push([rate, p50, p99]);
        }
        let [rate, p50, p99] = [0, 1, 2].map(|column| {
            let mut values: Vec<f64> = figures.iter().map(|figures| figures[column]).collect();
            values.sort_by(f64::total_cmp);
            values[values.len() / 2]
        });
        writeln!(out, "{name:<42}{rate:>14.0}{p50:>12.0}{p99:>12.0}")?;
    }
    drop(payers);
    measured.cluster.stop().context("the cluster did not stop well")?;
    over_http(args, out, shutdown)
}

/// Transfers over HTTP, one after the other over one connection, in pairs with requests that the server refuses by itself.
fn over_http(args: &TransfersArgs, out: &mut dyn Write, shutdown: &Shutdown) -> anyhow::Result<()> {
    let plan = LocalPlan { webs: 1, sessions: 1, ..LocalPlan::of(args.shape) };
    let mut measured = Measured::start(plan, &args.durability, shutdown)?;
    measured.cluster.wait_until_settled(Nanos(PATIENCE.as_nanos() as u64), shutdown)?;
    let api = measured.configuration.nodes_of(Role::Web).find_map(|node| node.api);
    let (api, clock) = (api.context("a web node is planned")?, measured.cluster.clock());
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
    measured.cluster.stop().context("the cluster did not stop well")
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
