//! Sessions of the binary protocol that transfer money between many accounts, through the client that users get.

use super::machine::{thread_times, written_bytes};
use anyhow::{Context, bail, ensure};
use client::{Client, Config, Error, Gateways, Operation, OperationResult, Outcome, RejectCode};
use exchange_messages::{CurrencyId, Money};
use futures_util::future::try_join_all;
use hdrhistogram::Histogram;
use launcher::LocalCluster;
use node::{Clock, Configuration};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use rustix::process::{Pid, getpid};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::Write;
use std::time::Duration;
use tokio::runtime::Runtime;
use wire::{Nanos, Outbound};

/// How long the exchange may take for an answer.
const PATIENCE: Duration = Duration::from_secs(60);
/// Accounts that are opened in one request.
const OPENED_AT_ONCE: usize = 4_096;
/// The most transfers of one request.
const MAX_REQUEST_LEN: usize = 1_024;

/// The accounts, which the sessions own in turns.
#[derive(Clone, Copy)]
pub(super) struct Accounts {
    pub(super) count: usize,
    pub(super) is_zipf: bool,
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
    fn draw(self, random: &mut SmallRng, owner: usize, owners: usize) -> (usize, usize) {
        let from = self.draw_one(random) / owners * owners + owner;
        let from = if from < self.count { from } else { owner };
        let to = self.draw_one(random);
        (from, if to == from { (to + 1) % self.count } else { to })
    }
}

/// A letter and a number, without an allocation.
fn name(letter: u8, number: usize) -> client::sbe::Text {
    let mut bytes = [letter; 24];
    let mut rest = &mut bytes[1..];
    rest.write_all(itoa::Buffer::new().format(number).as_bytes()).expect("20 digits at most");
    let unused = rest.len();
    bytes[..bytes.len() - unused].into()
}

/// How requests are made.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    pub(super) sessions: usize,
    /// Callers of each session. Each waits for its answer before it makes the next request.
    pub(super) callers: usize,
    /// Transfers of a request.
    pub(super) request_len: usize,
    /// What each transfer carries; may be empty.
    pub(super) metadata: &'static [u8],
}

impl Demand {
    /// Large requests, with about `window` unanswered transfers in each session.
    pub(super) fn batches(sessions: usize, window: usize) -> Self {
        let callers = window.div_ceil(MAX_REQUEST_LEN);
        Self { sessions, callers, request_len: window / callers, metadata: &[] }
    }
}

pub(super) struct Payers {
    runtime: Runtime,
    clients: Vec<Client>,
    clock: Clock,
    accounts: Accounts,
    currency: CurrencyId,
    last_id: Cell<usize>,
}

impl Payers {
    /// Logs on as `CLIENT1` and so on, opens the accounts, and gives them money of the trading accounts.
    pub(super) fn start(
        configuration: &Configuration,
        sessions: usize,
        accounts: Accounts,
    ) -> anyhow::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let gateways = crate::load::fix_addresses(configuration);
        let start = |at: usize| {
            let (_inside, mut config) = (runtime.enter(), Config::new(format!("CLIENT{}", at + 1)));
            (config.timeout, config.gateway_timeout, config.max_batches) =
                (PATIENCE, PATIENCE, config.max_in_flight);
            Client::start(
                config,
                Gateways::new(gateways.iter().cycle().skip(at).take(gateways.len())),
                |_| {},
            )
        };
        let clients: Vec<_> = (0..sessions).map(start).collect();
        let currencies = runtime.block_on(clients[0].reference_data())?.currencies;
        let currency = currencies.first().context("the exchange has no currency")?.currency;
        let payers =
            Self { runtime, clients, clock: Clock::start(), accounts, currency, last_id: Cell::new(0) };
        payers.runtime.block_on(try_join_all((0..sessions).map(|owner| payers.open_accounts(owner))))?;
        Ok(payers)
    }

    fn next_id(&self) -> client::sbe::Text {
        name(b't', self.last_id.replace(self.last_id.get() + 1))
    }

    async fn open_accounts(&self, owner: usize) -> anyhow::Result<()> {
        let own: Vec<usize> = (owner..self.accounts.count).step_by(self.clients.len()).collect();
        let treasury = (owner + 1).to_string();
        for accounts in own.chunks(OPENED_AT_ONCE) {
            let fill = |at| {
                Operation::transfer(
                    self.next_id(),
                    treasury.as_str(),
                    name(b'a', at),
                    Money(10_000_000),
                    self.currency,
                )
            };
            let operations =
                accounts.iter().flat_map(|at| [Operation::open(self.next_id(), name(b'a', *at)), fill(*at)]);
            let (done, _) = count_done(self.clients[owner].ledger(operations).await)?;
            ensure!(done == 2 * accounts.len(), "the exchange is too busy to open accounts");
        }
        Ok(())
    }

    /// Transfers money for so long. `progress` gets the number of transfers so far, and the position of the last one. Returns how
    /// long each transfer took.
    pub(super) fn transfer(
        &self,
        demand: Demand,
        time: Nanos,
        progress: &dyn Fn(u64, Outbound),
    ) -> anyhow::Result<Histogram<u64>> {
        let (took, end) = (RefCell::new(histogram()?), self.clock.now().saturating_add(time));
        let call = async |caller: usize| {
            let (owner, mut random) =
                (caller % demand.sessions, SmallRng::seed_from_u64(end.0 + caller as u64));
            while let began = self.clock.now()
                && began < end
            {
                let transfers = (0..demand.request_len).map(|_| {
                    let (from, to) = self.accounts.draw(&mut random, owner, self.clients.len());
                    let (from, to) = (name(b'a', from), name(b'a', to));
                    let transfer = Operation::transfer(self.next_id(), from, to, Money(1), self.currency);
                    Operation { metadata: demand.metadata.into(), ..transfer }
                });
                let (done, position) = count_done(self.clients[owner].ledger(transfers).await)?;
                took.borrow_mut().saturating_record_n(self.clock.now().since(began).0, done as u64);
                progress(took.borrow().len(), position);
            }
            anyhow::Ok(())
        };
        self.runtime.block_on(try_join_all((0..demand.sessions * demand.callers).map(call)))?;
        Ok(took.into_inner())
    }
}

/// The number of executed operations, and the position of the last one. Those that a busy gateway has refused do not count.
fn count_done(results: Vec<Result<OperationResult, Error>>) -> anyhow::Result<(usize, Outbound)> {
    let (mut done, mut position) = (0, Outbound(0));
    for result in results {
        match result {
            Ok(result) if result.first.outcome == Outcome::Done => {
                (done, position) = (done + 1, result.first.position);
            }
            Err(Error::Refused { code: RejectCode::Busy, .. }) => {}
            other => bail!("an operation is not executed: {other:?}"),
        }
    }
    Ok((done, position))
}

pub(super) fn histogram() -> anyhow::Result<Histogram<u64>> {
    Histogram::new_with_bounds(1, 120 * Nanos::SECOND.0, 3).context("the bounds are in order")
}

/// What a cluster's processes, and this one, have used so far.
pub(super) struct Usage {
    threads: BTreeMap<OsString, u64>,
    own: u64,
    written: u64,
}

/// The cost of a transfer. Times are CPU times in microseconds.
#[derive(Clone, Copy, Default)]
pub(super) struct Cost {
    pub(super) cluster: f64,
    pub(super) busiest_thread: f64,
    pub(super) client: f64,
    pub(super) written_bytes: f64,
}

impl Usage {
    pub(super) fn of(cluster: &LocalCluster) -> anyhow::Result<Self> {
        let mut processes: Vec<Pid> = cluster.processes().into_iter().map(|(_, process)| process).collect();
        processes.sort_by_key(|process| process.as_raw_nonzero());
        processes.dedup();
        let mut usage =
            Self { threads: BTreeMap::new(), own: thread_times(getpid())?.values().sum(), written: 0 };
        for process in processes {
            usage.threads.extend(thread_times(process)?);
            usage.written += written_bytes(process)?;
        }
        Ok(usage)
    }

    pub(super) fn since(&self, before: &Self, transfers: u64) -> Cost {
        let each = |amount: u64| amount as f64 / transfers.max(1) as f64;
        let threads = self
            .threads
            .iter()
            .map(|(thread, time)| time.saturating_sub(*before.threads.get(thread).unwrap_or(&0)));
        Cost {
            cluster: each(threads.clone().sum()) / 1e3,
            busiest_thread: each(threads.max().unwrap_or(0)) / 1e3,
            client: each(self.own.saturating_sub(before.own)) / 1e3,
            written_bytes: each(self.written.saturating_sub(before.written)),
        }
    }
}
