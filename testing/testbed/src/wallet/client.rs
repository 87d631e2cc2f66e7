//! A client that transfers money over HTTP, and counts what each account must have.

use super::coordinators::TOKEN;
use super::{PATIENCE, STARTING_CENTS, Wallets, account_name, dollars};
use crate::clients::web::{HttpConnection, HttpResponse};
use anyhow::{Context, bail, ensure};
use exchange_messages::AccountName;
use launcher::token_of;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Decimals of a cluster's currency, as [`launcher::LocalPlan`] defines it.
pub(super) const DECIMALS: u8 = 6;
/// The accounts of each cluster that half of all requests concern.
const BUSY_ACCOUNTS: usize = 10;
/// The pause before a request is sent again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// The account that moves from the first cluster to the second one, if there are several.
pub(super) const MOVED: usize = 0;
/// The path of transfers between two accounts.
const TRANSFER: &str = "/v1/wallet/balance_transfer";

/// The account that stands for a cluster in the others.
pub(super) fn account_of(cluster: &str) -> String {
    AccountName::of_cluster(cluster).map_or_else(|_| cluster.to_owned(), |name| name.to_string())
}

/// Whether a refusal is expected. The one of a moved account must name its cluster.
fn is_refused(wallets: &Wallets, refusal: &Value) -> bool {
    let names_cluster =
        || wallets.names.get(1).is_some_and(|name| refusal["detail"].to_string().contains(name.as_str()));
    refusal["code"] == "insufficientFunds" || refusal["code"] == "accountMoved" && names_cluster()
}

/// Whether a request with this answer has no outcome yet.
pub(super) fn must_repeat(status: u16, problem: &Value) -> bool {
    matches!(status, 429 | 503 | 504) || problem["code"] == "requestInProgress"
}

/// What one client has seen.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) executed: u64,
    pub(super) refused: u64,
    pub(super) repeated: u64,
    pub(super) arrived: u64,
    pub(super) returned: u64,
    pub(super) retried: u64,
}

/// Money on its way to another cluster: the request, and the accounts. Without a second one the other cluster does not have it.
type Sent = (Value, usize, Option<usize>);

/// A client that sends one request after the other, each until it is answered.
pub(super) struct WalletClient<'a> {
    pub(super) wallets: &'a Wallets,
    number: usize,
    token: String,
    /// To the web node of each cluster.
    connections: Vec<Option<HttpConnection>>,
    sent: Vec<Sent>,
    random: SmallRng,
    next_id: u64,
    counts: Counts,
}

impl<'a> WalletClient<'a> {
    pub(super) fn new(wallets: &'a Wallets, number: usize, seed: u64) -> Self {
        Self {
            wallets,
            number,
            token: token_of(1),
            connections: wallets.addresses.iter().map(|_| None).collect(),
            sent: Vec::new(),
            random: SmallRng::seed_from_u64(seed ^ number as u64),
            next_id: 0,
            counts: Counts::default(),
        }
    }

    /// A client with the key of the coordinators.
    pub(super) fn for_coordinators(wallets: &'a Wallets) -> Self {
        Self { token: TOKEN.to_owned(), ..Self::new(wallets, 0, 0) }
    }

    /// The cluster of an account.
    pub(super) fn cluster_of(&self, account: usize) -> usize {
        account % self.wallets.addresses.len()
    }

    fn try_request(
        &mut self,
        cluster: usize,
        method: &str,
        path: &str,
        body: &str,
    ) -> anyhow::Result<HttpResponse> {
        let connection = match &mut self.connections[cluster] {
            Some(connection) => connection,
            none => none.insert(HttpConnection::open(self.wallets.addresses[cluster], Some(&self.token))?),
        };
        connection.request(method, path, body)
    }

    /// Sends a request until its outcome is known.
    pub(super) fn request(
        &mut self,
        cluster: usize,
        method: &str,
        path: &str,
        body: &Value,
    ) -> anyhow::Result<(u16, Value)> {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        let began = self.wallets.clock.now();
        loop {
            let answer = self.try_request(cluster, method, path, &text);
            let waited = self.wallets.clock.now().since(began);
            if let Ok(HttpResponse { status, body }) = &answer {
                let body: Value = serde_json::from_str(body).unwrap_or_default();
                if !must_repeat(*status, &body) {
                    self.wallets.longest.fetch_max(waited.0, Ordering::AcqRel);
                    self.wallets.answered.fetch_add(1, Ordering::AcqRel);
                    return Ok((*status, body));
                }
            } else {
                self.connections[cluster] = None;
            }
            ensure!(waited < PATIENCE, "{method} {path} {text} gets no answer: {answer:?}");
            self.counts.retried += 1;
            std::thread::park_timeout(RETRY_PAUSE);
        }
    }

    /// Opens an account in a cluster, and returns its number there.
    fn open_account_in(&mut self, cluster: usize, at: usize) -> anyhow::Result<String> {
        let body = json!({ "account": account_name(at) });
        let (status, answer) = self.request(cluster, "POST", "/v1/wallet/accounts", &body)?;
        ensure!(matches!(status, 200 | 201), "an account is not opened: {answer}");
        Ok(answer["number"].to_string())
    }

    /// Opens the first account in the second cluster too, where it is to move. Returns its present number.
    pub(super) fn prepare_move(&mut self) -> anyhow::Result<String> {
        self.open_account_in(1, MOVED)?;
        self.open_account_in(0, MOVED)
    }

    /// Waits until all money of the moved account has followed it. The old cluster says where it is.
    pub(super) fn wait_for_move(&mut self) -> anyhow::Result<()> {
        let path = format!("/v1/wallet/accounts/{}", account_name(MOVED));
        let until = self.wallets.clock.now().saturating_add(PATIENCE);
        loop {
            let (_, account) = self.request(0, "GET", &path, &Value::Null)?;
            ensure!(account["moved_to"] == self.wallets.names[1].as_str(), "it has not moved: {account}");
            let withheld = account["balances"][0]["withheld"].as_str().context("it had money")?;
            if fix::amount::parse(withheld.as_bytes(), DECIMALS) == Ok(0) {
                break;
            }
            ensure!(self.wallets.clock.now() < until, "its money does not arrive: {account}");
            std::thread::park_timeout(RETRY_PAUSE);
        }
        let (_, history) = self.request(0, "GET", &format!("{path}/history?limit=1"), &Value::Null)?;
        ensure!(history["moved_to"] == self.wallets.names[1].as_str(), "{history}");
        Ok(())
    }

    /// The next id: UUIDs and short texts in turns.
    fn id(&mut self) -> String {
        self.next_id += 1;
        if self.next_id.is_multiple_of(2) {
            return format!("c{}-{}", self.number, self.next_id);
        }
        let bits: u128 = self.random.random();
        let digits = format!("{bits:032x}");
        let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]);
        parts.join("-")
    }

    pub(super) fn transfer_until_stopped(mut self) -> anyhow::Result<Counts> {
        let has_others = self.wallets.addresses.len() > 1;
        while !self.wallets.stop.load(Ordering::Acquire) {
            match self.random.random_range(0..10) {
                0 => self.transfer_legs()?,
                1 | 2 => self.hold()?,
                3..6 if has_others => self.send_to_cluster()?,
                _ => self.transfer()?,
            }
        }
        self.wait_for_sent()?;
        Ok(self.counts)
    }

    /// An account of a cluster, but none of these. Half of the time it is one of its first few, so that some run out of money.
    fn account_in(&mut self, cluster: usize, other_than: &[usize]) -> usize {
        let clusters = self.wallets.addresses.len();
        let count = (self.wallets.expected.len() - cluster).div_ceil(clusters);
        let count = if self.random.random() { count.min(BUSY_ACCOUNTS) } else { count };
        let first = self.random.random_range(0..count);
        let mut candidates = (first..first + count).map(|nth| cluster + nth % count * clusters);
        candidates.find(|at| !other_than.contains(at)).expect("each cluster has three accounts")
    }

    fn any_account(&mut self) -> usize {
        let cluster = self.random.random_range(0..self.wallets.addresses.len());
        self.account_in(cluster, &[])
    }

    /// Two different accounts of one cluster.
    fn two_accounts(&mut self) -> (usize, usize) {
        let from = self.any_account();
        (from, self.account_in(self.cluster_of(from), &[from]))
    }

    /// Sends money to an account of another cluster, or to one that it does not have.
    fn send_to_cluster(&mut self) -> anyhow::Result<()> {
        let (from, clusters) = (self.any_account(), self.wallets.addresses.len());
        let other = (from + self.random.random_range(1..clusters)) % clusters;
        let to = self.account_in(other, &[]);
        let cents = self.random.random_range(2..STARTING_CENTS / 4);
        let mut body = self.body(from, to, cents);
        body["to_cluster"] = self.wallets.names[self.cluster_of(to)].as_str().into();
        let is_known = self.random.random_range(0..8) > 0;
        if !is_known {
            body["to_account"] = "nobody".into();
        }
        match self.request(self.cluster_of(from), "POST", TRANSFER, &body)? {
            (200 | 202, _) => self.sent.push((body, from, is_known.then_some(to))),
            (422, refusal) if is_refused(self.wallets, &refusal) => self.counts.refused += 1,
            other => bail!("{body} is answered with {other:?}"),
        }
        Ok(())
    }

    /// Waits until all that was sent has arrived, or has come back.
    fn wait_for_sent(&mut self) -> anyhow::Result<()> {
        for (body, from, to) in std::mem::take(&mut self.sent) {
            let cluster = self.cluster_of(from);
            let until = self.wallets.clock.now().saturating_add(PATIENCE);
            let answer = loop {
                let (status, answer) = self.request(cluster, "POST", TRANSFER, &body)?;
                ensure!(matches!(status, 200 | 202), "{body} is answered with {status} {answer}");
                if answer["Status"] != "pending" {
                    break answer;
                }
                ensure!(self.wallets.clock.now() < until, "{body} does not arrive");
                std::thread::park_timeout(RETRY_PAUSE);
            };
            match (answer["Status"].as_str(), to) {
                (Some("success"), Some(to)) => {
                    let text = body["amount"].as_str().unwrap_or_default();
                    let cents = fix::amount::parse(text.as_bytes(), 2).context("the amount was made here")?;
                    let cents = i64::try_from(cents).context("it was small")?;
                    self.expect(from, -cents);
                    self.expect(to, cents);
                    self.counts.arrived += 1;
                }
                (Some("failed"), None) => self.counts.returned += 1,
                _ => bail!("{body} ended with {answer}"),
            }
        }
        Ok(())
    }

    fn expect(&self, at: usize, more: i64) {
        self.wallets.expected[at].fetch_add(more, Ordering::AcqRel);
    }

    /// Sends a request that is executed or rejected for insufficient funds. Some are repeated, and must get the same answer; then
    /// another request with the same id is refused.
    fn execute(&mut self, cluster: usize, path: &str, body: &Value) -> anyhow::Result<bool> {
        let answer = self.request(cluster, "POST", path, body)?;
        let is_done = match &answer {
            (200, answer) => {
                ensure!(answer["Transaction_id"] == body["transaction_id"], "another id: {answer}");
                true
            }
            (422, refusal) if is_refused(self.wallets, refusal) => false,
            other => bail!("{path} {body} is answered with {other:?}"),
        };
        if is_done {
            self.counts.executed += 1;
        } else {
            self.counts.refused += 1;
        }
        if self.random.random_range(0..8) == 0 {
            self.counts.repeated += 1;
            let again = self.request(cluster, "POST", path, body)?;
            ensure!(!is_done || again.1["repeated"] == true, "{path} {body} is not marked: {again:?}");
            let [answer, again] = [answer, again].map(|(status, body)| {
                (
                    status,
                    ["Status", "Transaction_id", "amount", "code", "detail"].map(|name| body[name].clone()),
                )
            });
            ensure!(again == answer, "{path} {body} is answered with {answer:?}, and then with {again:?}");
            if body["amount"].is_string() {
                let mut other = body.clone();
                other["amount"] = "0.01".into();
                let (status, refusal) = self.request(cluster, "POST", path, &other)?;
                let is_refused = (status, &refusal["code"]) == (422, &json!("transactionIdReused"));
                ensure!(is_refused || other == *body, "an id is used twice: {status} {refusal}");
            }
        }
        Ok(is_done)
    }

    fn body(&mut self, from: usize, to: usize, cents: i64) -> Value {
        json!({
            "from_account": account_name(from), "to_account": account_name(to), "amount": dollars(cents),
            "currency": "USD", "transaction_id": self.id(),
        })
    }

    fn transfer(&mut self) -> anyhow::Result<()> {
        let ((from, to), cents) = (self.two_accounts(), self.random.random_range(2..STARTING_CENTS / 2));
        let body = self.body(from, to, cents);
        if self.execute(self.cluster_of(from), TRANSFER, &body)? {
            self.expect(from, -cents);
            self.expect(to, cents);
        }
        Ok(())
    }

    fn transfer_legs(&mut self) -> anyhow::Result<()> {
        let (from, to) = self.two_accounts();
        let fee = self.account_in(self.cluster_of(from), &[from, to]);
        let cents = self.random.random_range(2..STARTING_CENTS / 4);
        let leg = |at, amount: String| json!({ "account": account_name(at), "amount": amount });
        let legs =
            [leg(from, format!("-{}", dollars(cents + 1))), leg(to, dollars(cents)), leg(fee, dollars(1))];
        let body = json!({ "legs": legs, "currency": "USD", "transaction_id": self.id() });
        if self.execute(self.cluster_of(from), "/v1/wallet/transfers", &body)? {
            self.expect(from, -cents - 1);
            self.expect(to, cents);
            self.expect(fee, 1);
        }
        Ok(())
    }

    /// Withholds money, and then transfers a part of it, or releases it.
    fn hold(&mut self) -> anyhow::Result<()> {
        let ((from, to), cents) = (self.two_accounts(), self.random.random_range(2..STARTING_CENTS / 4));
        let body = self.body(from, to, cents);
        if !self.execute(self.cluster_of(from), "/v1/wallet/holds", &body)? {
            return Ok(());
        }
        let hold = body["transaction_id"].as_str().unwrap_or_default();
        let posted = self.random.random_range(0..=cents);
        let (path, request) = match posted {
            0 => (format!("/v1/wallet/holds/{hold}/void"), Value::Null),
            _ => (format!("/v1/wallet/holds/{hold}/post"), json!({ "amount": dollars(posted) })),
        };
        for _ in 0..2 {
            let (status, answer) = self.request(self.cluster_of(from), "POST", &path, &request)?;
            ensure!(status == 200, "{path} {request} is answered with {status} {answer}");
        }
        self.expect(from, -posted);
        self.expect(to, posted);
        Ok(())
    }
}
