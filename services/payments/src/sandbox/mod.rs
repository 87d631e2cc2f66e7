//! A provider and a wallet for trying and testing: no money moves.
//!
//! The provider speaks Stripe's protocol and has a hosted page where the tester chooses what happens. It can decline,
//! delay, repeat and lose. Everything stands in a journal, so that it can be killed.

mod faults;
mod ledger;
mod money_out;
mod provider;

pub use faults::Faults;

use crate::server;
use crate::time::Time;
use anyhow::Context;
use axum::Router;
use faults::Dice;
use http_common::client::HttpClient;
use node::Clock;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::net::TcpListener;

/// Settings of a sandbox.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The secret key that requests must have.
    pub key: String,
    /// Where webhooks go.
    pub webhook_url: String,
    /// The secret that signs them.
    pub webhook_secret: String,
    /// What goes wrong.
    pub faults: Faults,
}

/// An entry of the journal: the newest one of each id counts.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    Session(provider::Session),
    Refund(provider::Refund),
    Account(String),
    Transfer(ledger::Transfer),
    PayOut(money_out::PayOut),
    Dispute(money_out::Dispute),
}

#[derive(Debug, Default)]
struct State {
    sessions: BTreeMap<String, provider::Session>,
    refunds: BTreeMap<String, provider::Refund>,
    pay_outs: BTreeMap<String, money_out::PayOut>,
    disputes: BTreeMap<String, money_out::Dispute>,
    ledger: ledger::Ledger,
    journal: Option<File>,
}

impl State {
    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Session(session) => drop(self.sessions.insert(session.id.clone(), session)),
            Entry::Refund(refund) => drop(self.refunds.insert(refund.id.clone(), refund)),
            Entry::Account(account) => self.ledger.open(account),
            Entry::Transfer(transfer) => self.ledger.apply(transfer),
            Entry::PayOut(pay_out) => drop(self.pay_outs.insert(pay_out.id.clone(), pay_out)),
            Entry::Dispute(dispute) => drop(self.disputes.insert(dispute.id.clone(), dispute)),
        }
    }

    /// Writes an entry, then applies it.
    fn record(&mut self, entry: Entry) {
        if let Some(journal) = &mut self.journal {
            let line = serde_json::to_string(&entry).expect("texts and numbers") + "\n";
            if let Err(error) = journal.write_all(line.as_bytes()) {
                tracing::error!("the sandbox cannot write its journal: {error}");
            }
        }
        self.apply(entry);
    }
}

/// What the handlers share.
#[derive(Clone, Debug)]
struct Sandbox {
    state: Arc<Mutex<State>>,
    settings: Arc<Settings>,
    dice: Dice,
    http: HttpClient,
    clock: Clock,
    url: String,
}

impl Sandbox {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Time {
        Time(i64::try_from(self.clock.now().0 / 1_000_000).unwrap_or(i64::MAX))
    }
}

/// Listens, and returns the address and the work to do.
///
/// # Errors
/// The address or the journal cannot be used.
pub async fn start(
    listen: SocketAddr,
    journal: Option<&Path>,
    settings: Settings,
) -> anyhow::Result<(SocketAddr, impl Future<Output = ()> + Send + 'static)> {
    let mut state = State::default();
    if let Some(path) = journal {
        if let Ok(file) = File::open(path) {
            // The last line may be cut off by a kill: then nobody had an answer.
            for line in BufReader::new(file).lines().map_while(Result::ok) {
                if let Ok(entry) = serde_json::from_str(&line) {
                    state.apply(entry);
                }
            }
        }
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(path)
            .with_context(|| format!("cannot write {}", path.display()))?;
        file.write_all(b"\n")?;
        state.journal = Some(file);
    }
    let listener = TcpListener::bind(listen).await.with_context(|| format!("cannot listen at {listen}"))?;
    let address = listener.local_addr()?;
    let sandbox = Sandbox {
        state: Arc::new(Mutex::new(state)),
        dice: Dice::new(settings.faults.seed),
        settings: Arc::new(settings),
        http: HttpClient::new()?,
        clock: Clock::start(),
        url: format!("http://{address}"),
    };
    let router: Router =
        provider::router().merge(money_out::router()).merge(ledger::router()).with_state(sandbox);
    Ok((address, server::serve(listener, router, None)))
}
