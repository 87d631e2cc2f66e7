//! A simulated payment provider and wallet, for testing without real money.
//!
//! The provider follows Stripe's published rules (API version 2024-11-20.acacia) and shares no code with the
//! service's client, so that it does not share the client's assumptions. Every change is written to a
//! journal, so the process can be killed at any time.

#![forbid(unsafe_code)]

mod api;
mod faults;
mod pages;
mod provider;
mod wallet;
mod webhooks;

pub use faults::Faults;
pub use provider::PayOutSchedule;

use anyhow::Context;
use axum::Router;
use faults::Dice;
use http_common::client::HttpClient;
use payments_values::time::{Time, TimeSource};
use provider::{Change, Provider};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How often the sandbox looks for work that is due, such as sessions and holds that expire.
const TICK: Duration = Duration::from_millis(200);

/// Settings of a sandbox.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The secret key that requests must have.
    pub key: String,
    /// Where webhooks go.
    pub webhook_url: String,
    /// The secret that signs webhooks.
    pub webhook_secret: String,
    /// The provider's rate limit; 0 for none.
    pub requests_per_second: u32,
    /// When the provider pays out the balance automatically.
    pub pay_out_schedule: PayOutSchedule,
    /// The faults to inject.
    pub faults: Faults,
}

/// A line of the journal. On replay, the latest version of each object wins.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    Account(String),
    /// An account's new status.
    Status(String, wallet::Status),
    Transfer(Box<wallet::Transfer>),
    /// The wallet has lost everything after this position of its log.
    WalletRestored(usize),
    /// Everything that one request changed at the provider. A single line makes it atomic, so a crash cannot
    /// separate a refund from its idempotency key.
    Provider(Vec<Change>),
    /// A single change at the provider. Journals written by version 0.2 have one such line per change.
    #[serde(untagged)]
    Single(Box<Change>),
}

#[derive(Debug)]
struct State {
    provider: Provider,
    ledger: wallet::Ledger,
    rate_limit: api::RateLimit,
    journal: Option<File>,
}

impl State {
    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Account(account) => self.ledger.open(account),
            Entry::Status(account, status) => self.ledger.set_status(account, status),
            Entry::Transfer(transfer) => self.ledger.apply(*transfer),
            Entry::WalletRestored(position) => self.ledger.restore(position),
            Entry::Provider(changes) => changes.into_iter().for_each(|change| self.provider.apply(change)),
            Entry::Single(change) => self.provider.apply_old(&change),
        }
    }

    fn write(&mut self, entry: &Entry) {
        if let Some(journal) = &mut self.journal {
            let line = serde_json::to_string(entry).expect("entries are strings and numbers") + "\n";
            if let Err(error) = journal.write_all(line.as_bytes()) {
                tracing::error!("the sandbox cannot write its journal: {error}");
            }
        }
    }

    /// Writes an entry, then applies it.
    fn record(&mut self, entry: Entry) {
        self.write(&entry);
        self.apply(entry);
    }

    fn open_journal(&mut self, path: &Path) -> anyhow::Result<()> {
        if let Ok(file) = File::open(path) {
            // Skip lines truncated by a crash. This is safe because their requests never got a response.
            for line in BufReader::new(file).split(b'\n').map_while(Result::ok) {
                if let Ok(entry) = serde_json::from_slice(&line) {
                    self.apply(entry);
                }
            }
        }
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(path)
            .with_context(|| format!("cannot write {}", path.display()))?;
        file.write_all(b"\n")?;
        self.journal = Some(file);
        Ok(())
    }
}

/// What the handlers share.
#[derive(Clone, Debug)]
struct Sandbox {
    state: Arc<Mutex<State>>,
    settings: Arc<Settings>,
    dice: Dice,
    http: HttpClient,
    clock: TimeSource,
}

impl Sandbox {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Time {
        self.clock.now()
    }

    /// Runs work on the provider at the current time, journals its changes, and sends its events.
    fn with_provider<T>(&self, work: impl FnOnce(&mut Provider) -> T) -> T {
        let mut state = self.lock();
        state.provider.advance(self.now());
        let result = work(&mut state.provider);
        let changes = state.provider.take_changes();
        let events: Vec<String> = changes.iter().filter_map(Change::webhook_body).collect();
        if !changes.is_empty() {
            state.write(&Entry::Provider(changes));
        }
        drop(state);
        for event in events {
            tokio::spawn(webhooks::deliver(self.clone(), event));
        }
        result
    }

    async fn run_timers(self) {
        loop {
            tokio::time::sleep(TICK).await;
            self.with_provider(|_| ());
            let mut state = self.lock();
            while let Some(expired) = state.ledger.next_expiry(self.now()) {
                state.record(Entry::Transfer(expired.into()));
            }
        }
    }
}

/// Creates a sandbox to be served at `address`. Returns its routes and its timer task, which the caller must
/// spawn.
///
/// # Errors
/// The journal cannot be used.
pub fn open(
    address: SocketAddr,
    journal: Option<&Path>,
    settings: Settings,
    clock: TimeSource,
) -> anyhow::Result<(Router, impl Future<Output = ()> + Send + use<>)> {
    let mut state = State {
        provider: Provider::new(format!("http://{address}"), settings.pay_out_schedule),
        ledger: wallet::Ledger::default(),
        rate_limit: api::RateLimit::new(settings.requests_per_second),
        journal: None,
    };
    if let Some(path) = journal {
        state.open_journal(path)?;
    }
    let sandbox = Sandbox {
        state: Arc::new(Mutex::new(state)),
        dice: Dice::new(settings.faults.seed),
        settings: Arc::new(settings),
        http: HttpClient::new()?,
        clock,
    };
    let router = pages::router().merge(wallet::router()).fallback(api::handle).with_state(sandbox.clone());
    Ok((router, sandbox.run_timers()))
}
