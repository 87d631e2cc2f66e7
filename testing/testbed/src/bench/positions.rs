//! Prepares a contract with many positions for its settlement, and reads the settlement's reports.

use anyhow::{Context, anyhow, bail, ensure};
use client::{
    AccountRequest, Answer, Client, Config, Error, Gateways, NewOrder, Operation, OrderTerms, Outcome,
    RejectCode, Report, Settlement,
};
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, CurrencyId, Money, Price};
use futures_util::future::try_join_all;
use launcher::LocalCluster;
use std::collections::BTreeSet;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;
use tokio::runtime::Runtime;
use wire::Nanos;

/// The symbol of the contract.
pub const SYMBOL: &str = "RAIN";
/// Accounts whose requests are in flight together. This also bounds the number of resting orders.
const ACCOUNTS_AT_ONCE: usize = 128;
/// How long the exchange may take for a response, or for the next report.
const PATIENCE: Duration = Duration::from_secs(120);
const BUSY_PAUSE: Duration = Duration::from_millis(20);
/// What each account starts with: one USD.
const FUNDS: Money = Money(1_000_000);
/// The price of every trade: 0.60.
const ENTRY_PRICE: Price = Price(60);

/// The session `CLIENT1`, whose accounts each have a position of one unit in [`SYMBOL`].
#[derive(Debug)]
pub struct Holders {
    client: Client,
    /// Runs the client on a thread of its own, so that it reads reports while the caller blocks.
    runtime: Runtime,
    settlements: Receiver<Settlement>,
    accounts: Vec<AccountId>,
}

impl Holders {
    /// Lists the contract, and opens `count` ledger accounts with one USD each. The first account buys at 0.60, the
    /// second sells, and so on. Then it ends the contract.
    pub fn prepare(cluster: &LocalCluster, count: usize) -> anyhow::Result<Self> {
        ensure!(count.is_multiple_of(2), "the number of positions must be even: each trade opens two");
        operate(
            cluster,
            &format!("contract list {SYMBOL} --currency USD --expiry 7d --wait 0s --description Rain?"),
        )?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let (sender, settlements) = mpsc::channel();
        let on_report = move |report| {
            if let Report::Settlement(settlement) = report {
                // Sending fails only after the owner has stopped reading.
                let _ = sender.send(settlement);
            }
        };
        let mut config = Config::new("CLIENT1");
        config.timeout = PATIENCE;
        let gateways = Gateways::new(crate::load::fix_addresses(cluster.configuration()));
        let client = runtime.block_on(async { Client::start(config, gateways, on_report) });
        let accounts = runtime.block_on(open_positions(&client, count))?;
        operate(cluster, &format!("contract end {SYMBOL}"))?;
        Ok(Self { client, runtime, settlements, accounts })
    }

    /// Settles the contract at 0.75 through the console. Returns one report for each account, and the time from the first
    /// payment until the last report has arrived. `on_first` runs when the first report arrives.
    pub fn settle(
        &mut self,
        cluster: &LocalCluster,
        on_first: impl FnOnce() + Send,
    ) -> anyhow::Result<(Vec<Settlement>, Nanos)> {
        let clock = cluster.clock();
        // The console returns only after the last slice, so another thread reads the reports.
        std::thread::scope(|scope| {
            let reading = scope.spawn(move || {
                let reports = self.read_settlements(on_first)?;
                let took =
                    clock.now().since(reports.first().context("there are no positions")?.transact_time);
                Ok((reports, took))
            });
            operate(cluster, &format!("contract settle {SYMBOL} --price 0.75"))?;
            reading.join().map_err(|_| anyhow!("the thread that reads the reports panicked"))?
        })
    }

    fn read_settlements(&self, on_first: impl FnOnce()) -> anyhow::Result<Vec<Settlement>> {
        let mut on_first = Some(on_first);
        let mut unpaid: BTreeSet<_> = self.accounts.iter().copied().collect();
        let mut reports = Vec::new();
        while !unpaid.is_empty() {
            let report = self.settlements.recv_timeout(PATIENCE);
            let report = report.with_context(|| format!("{} settlements are not reported", unpaid.len()))?;
            ensure!(unpaid.remove(&report.account), "a repeated or foreign settlement: {report:?}");
            if let Some(on_first) = on_first.take() {
                on_first();
            }
            reports.push(report);
        }
        Ok(reports)
    }

    /// Asks the engine for the available money of each account, in the order of opening. Call it after
    /// [`Self::settle`]: it fails if a further settlement was reported.
    pub fn final_balances(&self) -> anyhow::Result<Vec<Money>> {
        let balance = async |&account: &AccountId| {
            let request = AccountRequest { account, first_entry: 0, request_id: account.to_string().into() };
            match retry_while_busy(async || self.client.request(request.clone()).await).await? {
                Answer::Account(report) => {
                    Ok(report.balances.first().map_or(Money(0), |cash| cash.available))
                }
                other => bail!("account {account} has the response {other:?}"),
            }
        };
        let mut balances = Vec::new();
        for accounts in self.accounts.chunks(ACCOUNTS_AT_ONCE) {
            balances.extend(self.runtime.block_on(try_join_all(accounts.iter().map(balance)))?);
        }
        ensure!(self.settlements.try_recv().is_err(), "there are more settlements than positions");
        Ok(balances)
    }
}

fn operate(cluster: &LocalCluster, command: &str) -> anyhow::Result<()> {
    let words = command.split(' ').chain("--by bench --why bench --yes".split(' '));
    cluster.console(&words.collect::<Vec<_>>()).map(drop)
}

/// Repeats a request that a busy gateway has rejected, which means that it was not executed.
async fn retry_while_busy<T>(send: impl AsyncFn() -> Result<T, Error>) -> anyhow::Result<T> {
    for _ in 0..PATIENCE.as_millis() / BUSY_PAUSE.as_millis() {
        match send().await {
            Err(Error::Refused { code: RejectCode::Busy, .. }) => tokio::time::sleep(BUSY_PAUSE).await,
            response => return Ok(response?),
        }
    }
    bail!("the exchange has been busy for {PATIENCE:?}")
}

async fn open_positions(client: &Client, count: usize) -> anyhow::Result<Vec<AccountId>> {
    // The gateway may learn of the listing after the console does. A request that the engine answers is ordered after
    // the listing, so the gateway knows the contract once it has delivered the response.
    let barrier = AccountRequest { request_id: "barrier".into(), ..AccountRequest::default() };
    retry_while_busy(async || client.request(barrier.clone()).await).await?;
    let definitions = client.reference_data().await?;
    let currency = definitions.currencies.first().context("the exchange has no currency")?.currency;
    let contract = definitions.instruments.iter().find(|found| found.instrument.is_contract());
    let contract = contract.context("the gateway does not know the contract")?;
    let mut accounts = Vec::new();
    for first in (0..count).step_by(ACCOUNTS_AT_ONCE) {
        let each = (first..count.min(first + ACCOUNTS_AT_ONCE)).map(|number| {
            let side = if number.is_multiple_of(2) { Side::Buy } else { Side::Sell };
            let terms = OrderTerms::limit(contract.instrument, side, ENTRY_PRICE, contract.lot);
            open_position(client, format!("holder-{number}"), currency, terms)
        });
        accounts.extend(try_join_all(each).await?);
    }
    Ok(accounts)
}

/// Opens an account, funds it from the participant's trading account, and places its order.
async fn open_position(
    client: &Client,
    name: String,
    currency: CurrencyId,
    terms: OrderTerms,
) -> anyhow::Result<AccountId> {
    let execute = async |operation: Operation| {
        let result =
            retry_while_busy(async || client.ledger([operation.clone()]).await.swap_remove(0)).await?;
        ensure!(result.first.outcome != Outcome::Rejected, "{name} has the result {result:?}");
        Ok(result.first.account)
    };
    let account = execute(Operation::open(format!("open-{name}"), name.as_str())).await?;
    execute(Operation::transfer(format!("fund-{name}"), "1", name.as_str(), FUNDS, currency)).await?;
    let order = NewOrder { account, ..NewOrder::new(name.as_str(), terms) };
    match retry_while_busy(async || client.request(order.clone()).await).await? {
        Answer::Order(_) => Ok(account),
        other => bail!("the order of {name} has the response {other:?}"),
    }
}
