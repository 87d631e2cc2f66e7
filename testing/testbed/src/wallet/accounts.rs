//! All accounts at once: they are opened and filled in bulks, and their balances are compared page by page.

use super::client::{DECIMALS, MOVED, RETRY_PAUSE, WalletClient, must_repeat};
use super::{PATIENCE, STARTING_CENTS, Wallets, dollars};
use anyhow::{Context, ensure};
use node::Shutdown;
use serde_json::{Value, json};
use std::sync::atomic::Ordering;

/// Units of the currency in a cent.
const UNITS_PER_CENT: i128 = 10_000;
/// The most requests of a bulk, and accounts of a page.
const PAGE_LEN: usize = 1_000;
const NAME_PREFIX: &str = "customer-";

/// The name of the account with this index.
pub(crate) fn account_name(at: usize) -> String {
    format!("{NAME_PREFIX}{at}")
}

impl Wallets {
    /// Opens all accounts and gives them money, in all clusters at the same time.
    pub(crate) fn open_accounts(&self, shutdown: &Shutdown) -> anyhow::Result<()> {
        std::thread::scope(|scope| {
            let open =
                |cluster| scope.spawn(move || WalletClient::new(self, 0, 0).open_all(cluster, shutdown));
            let threads: Vec<_> = (0..self.addresses.len()).map(open).collect();
            threads.into_iter().try_for_each(|thread| thread.join().ok().context("a client has panicked")?)
        })
    }

    /// Waits until the coordinators have carried all money that was sent from this cluster.
    pub(crate) fn wait_until_carried(&self, cluster: usize) -> anyhow::Result<()> {
        let (mut client, until) =
            (WalletClient::for_coordinators(self), self.clock.now().saturating_add(PATIENCE));
        loop {
            let (_, open) = client.request(cluster, "GET", "/v1/wallet/sent?limit=1", &Value::Null)?;
            if open["sent"].as_array().is_some_and(Vec::is_empty) {
                return Ok(());
            }
            ensure!(self.clock.now() < until, "money does not arrive: {open}");
            std::thread::park_timeout(RETRY_PAUSE);
        }
    }
}

impl WalletClient<'_> {
    fn open_all(&mut self, cluster: usize, shutdown: &Shutdown) -> anyhow::Result<()> {
        let wallets = self.wallets;
        let own: Vec<usize> = (cluster..wallets.expected.len()).step_by(wallets.addresses.len()).collect();
        let open = |at: &usize| json!({ "open": { "account": account_name(*at) } });
        let fund = |at: &usize| {
            json!({ "transfer": {
                "from_account": wallets.treasuries[cluster], "to_account": account_name(*at),
                "amount": dollars(STARTING_CENTS), "currency": "USD", "transaction_id": format!("fund-{at}"),
            } })
        };
        for accounts in own.chunks(PAGE_LEN) {
            ensure!(!shutdown.requested(), "stopped");
            // In bulks of their own: money for an account whose opening a busy gateway has refused would be refused for good.
            self.execute_all(cluster, accounts.iter().map(open).collect())?;
            self.execute_all(cluster, accounts.iter().map(fund).collect())?;
        }
        Ok(())
    }

    /// Sends requests in a bulk, and again those without an outcome, until all are executed.
    fn execute_all(&mut self, cluster: usize, mut requests: Vec<Value>) -> anyhow::Result<()> {
        let until = self.wallets.clock.now().saturating_add(PATIENCE);
        loop {
            let bulk = Value::from_iter([("requests", Value::Array(requests))]);
            let (_, answer) = self.request(cluster, "POST", "/v1/wallet/bulk", &bulk)?;
            let results =
                answer["results"].as_array().with_context(|| format!("a batch is rejected: {answer}"))?;
            requests = Vec::new();
            for (at, result) in results.iter().enumerate() {
                let status = result["status"].as_u64().and_then(|status| u16::try_from(status).ok());
                let (status, request) = (status.unwrap_or(0), &bulk["requests"][at]);
                if must_repeat(status, &result["error"]) && self.wallets.clock.now() < until {
                    requests.push(request.clone());
                } else {
                    ensure!(matches!(status, 200 | 201), "{request} is answered with {result}");
                }
            }
            if requests.is_empty() {
                return Ok(());
            }
            std::thread::park_timeout(RETRY_PAUSE);
        }
    }

    /// The accounts with a wrong balance, and the sum of all balances beside what it must be, in cents.
    pub(super) fn compare_balances(&mut self) -> anyhow::Result<(Vec<String>, (i128, i128))> {
        let wallets = self.wallets;
        let (mut wrong, mut sum) = (Vec::new(), 0);
        let mut is_listed = vec![false; wallets.expected.len()];
        for cluster in 0..wallets.addresses.len() {
            let mut query = Some(String::new());
            while let Some(before) = query {
                let path = format!("/v1/wallet/accounts?limit={PAGE_LEN}{before}");
                let (_, page) = self.request(cluster, "GET", &path, &Value::Null)?;
                for account in page["accounts"].as_array().with_context(|| format!("no accounts: {page}"))? {
                    let index = account["account"].as_str().and_then(|name| name.strip_prefix(NAME_PREFIX));
                    let Some(at) = index.and_then(|digits| digits.parse::<usize>().ok()) else { continue };
                    let home = if at == MOVED && wallets.names.len() > 1 { 1 } else { self.cluster_of(at) };
                    // A moved account leaves nothing behind.
                    let expected =
                        if cluster == home { wallets.expected[at].load(Ordering::Acquire) } else { 0 };
                    is_listed[at] |= cluster == home;
                    let (available, withheld) = (units(account, "available")?, units(account, "withheld")?);
                    if available != i128::from(expected) * UNITS_PER_CENT || withheld != 0 {
                        wrong.push(format!("{account} should have {expected} cents"));
                    }
                    sum += (available + withheld) / UNITS_PER_CENT;
                }
                query = page["next"].as_str().map(|next| format!("&before={next}"));
            }
        }
        let missing = (0..is_listed.len()).filter(|at| !is_listed[*at]);
        wrong.extend(missing.map(|at| format!("{} is missing", account_name(at))));
        Ok((wrong, (sum, is_listed.len() as i128 * i128::from(STARTING_CENTS))))
    }
}

/// A balance of an account in the smallest unit. One that never had money has none.
fn units(account: &Value, field: &str) -> anyhow::Result<i128> {
    let text = account["balances"][0][field].as_str().unwrap_or("0");
    fix::amount::parse(text.as_bytes(), DECIMALS).with_context(|| text.to_owned())
}
