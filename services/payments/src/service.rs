//! Starts the service from its configuration, and runs it until shutdown.

use crate::availability::Availability;
use crate::configuration::{Configuration, Secrets};
use crate::database::{Connection, Database, DatabaseError, installation};
use crate::executor::provider_calls::Pacer;
use crate::executor::seller_checks::CheckedSellers;
use crate::executor::{self, App, CatchUp};
use crate::logins::{LiveLogins, Logins};
use crate::provider::stripe::Stripe;
use crate::server::UnencryptedPeers;
use crate::shop_webhooks::{delivery, events};
use crate::staff::{self, Pages, access};
use crate::time::{Time, TimeSource};
use crate::wallet::HttpWallet;
use crate::{api, books, comparison, erasure, health, reconciler, server};
use anyhow::Context;
use http_common::client::HttpClient;
use http_common::monitoring::RequestMonitor;
use node::Shutdown;
use secrets::TlsIdentity;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// How long responses are cached under their idempotency keys. Clients may rely on 24 hours.
const KEEP_ANSWERS: Duration = Duration::from_secs(48 * 3600);
// The staff's forms and logouts are stored as idempotency keys, and must be remembered until their session expires.
const _: () = assert!(KEEP_ANSWERS.as_secs() > access::SESSION.as_secs());
/// How long events for shops are kept once they are delivered.
const KEEP_EVENTS: Duration = Duration::from_secs(30 * 24 * 3600);
const DAY: Duration = Duration::from_secs(24 * 3600);
/// How often expired data is deleted or erased.
const CLEANING_INTERVAL: Duration = Duration::from_secs(600);
const STOP_INTERVAL: Duration = Duration::from_millis(100);
/// How many times to retry opening the database at startup, and the delay between attempts.
const DATABASE_PATIENCE: u32 = 60;
const DATABASE_PAUSE: Duration = Duration::from_secs(1);
/// How often to check whether the daily comparison with the wallet is due.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(60);

/// Runs the service until shutdown.
///
/// # Errors
/// A setting is invalid, or the database, a listener or a TLS file cannot be opened.
pub fn run(
    settings: &Configuration,
    secrets: &Secrets,
    clock: TimeSource,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    let tls = settings.tls().map(|files| TlsIdentity::watch(&files)).transpose()?;
    let peers = UnencryptedPeers::from_environment()?;
    let guard = |address, routes| if tls.is_some() { routes } else { peers.guard(address, routes) };
    settings.check_references(secrets)?;
    let webhooks = settings.signed_webhooks(secrets)?;
    let logins = LiveLogins::watch(settings, Logins::new(settings, secrets)?)?;
    let comparison_time = settings.comparison_time()?;
    let reconciliation_time = settings.reconciliation_time()?;
    let database = open_database(&settings.database, shutdown).with_context(|| {
        // Keep a database URL out of the message, because it contains a password.
        if settings.database.contains("://") {
            "cannot open the database".to_owned()
        } else {
            format!("cannot open {}", settings.database)
        }
    })?;
    let app = connect(settings, secrets, database, clock)?;
    // Create the staff pages before the Tokio runtime, so that they are dropped after it. Their database
    // connections own runtimes too, and Tokio panics if one runtime is dropped inside another.
    let pages = settings
        .staff
        .map(|_| Pages::new(Arc::clone(&app), logins.clone(), &settings.database, tls.is_some()));
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().build().context("cannot start threads")?;
    runtime.block_on(async {
        let listener = server::listen(settings.listen, "listen").await?;
        let monitor = RequestMonitor::default();
        let routes = guard(settings.listen, api::router(Arc::clone(&app), logins, &settings.database));
        tokio::spawn(server::serve(listener, monitor.observe("listen", routes), tls.clone()));
        if let Some(address) = settings.metrics {
            let listener = server::listen(address, "metrics").await?;
            tokio::spawn(server::serve(listener, health::router(Arc::clone(&app), &monitor), None));
        }
        if let Some((address, pages)) = settings.staff.zip(pages.clone()) {
            let listener = server::listen(address, "staff").await?;
            tokio::spawn(server::serve(
                listener,
                monitor.observe("staff", guard(address, staff::router(pages))),
                tls.clone(),
            ));
        }
        if let Some(time) = comparison_time {
            tokio::spawn(compare_daily(Arc::clone(&app), time));
        }
        tokio::spawn(reconciler::run(Arc::clone(&app), settings.database.clone(), reconciliation_time));
        tokio::spawn(delivery::run(Arc::clone(&app), webhooks));
        tracing::info!(address = %settings.listen, provider = %settings.provider.name, "payments are taken");
        tokio::spawn(evict_responses(Arc::clone(&app)));
        if let Some(days) = settings.erase_after_days {
            tokio::spawn(erase_personal_data(Arc::clone(&app), DAY * days.get()));
        }
        let executor = executor::run(Arc::clone(&app), shutdown.clone());
        // Stop without draining. In-flight work resumes at the next start.
        let stop = async {
            while !shutdown.requested() {
                tokio::time::sleep(STOP_INTERVAL).await;
            }
        };
        tokio::select! { () = executor => {}, () = stop => {} }
        Ok(())
    })
}

/// Builds the shared state with its provider and wallet clients, without starting any task.
pub(crate) fn connect(
    settings: &Configuration,
    secrets: &Secrets,
    database: Database,
    clock: TimeSource,
) -> anyhow::Result<Arc<App>> {
    let (mark, links) = Connection::open(&settings.database)?.transaction(|connection| {
        installation::load(
            connection,
            &settings.provider.name,
            &settings.url,
            &access::random_password(),
            clock.now(),
        )
    })?;
    let http = HttpClient::new().context("cannot read the certificates of this host")?;
    let wallet = HttpWallet::new(http.clone(), settings.wallet.url.clone(), secrets.wallet_token.clone());
    Ok(Arc::new(App {
        database,
        provider: Box::new(Stripe::new(
            &secrets.provider_key,
            secrets.webhook_secrets.clone(),
            mark.clone(),
            links.clone(),
        )),
        provider_name: settings.provider.name.clone(),
        provider_url: settings.provider.url.clone(),
        provider_key: secrets.provider_key.clone(),
        provider_availability: Availability::default(),
        pacer: Pacer::new(settings.provider.requests_per_second),
        provider_sweeps: false.into(),
        checked_sellers: CheckedSellers::default(),
        wallet_availability: wallet.availability(),
        wallet,
        books: books::Books::new(mark),
        http,
        links,
        catch_up: CatchUp::new(clock.now()),
        events_of_other_mode: 0.into(),
        pay_within: settings.pay_within(),
        policies: settings.policies()?,
        clock,
        wake: Notify::new(),
    }))
}

/// Opens the database, retrying transient errors in case it is still starting.
fn open_database(address: &str, shutdown: &Shutdown) -> Result<Database, DatabaseError> {
    for _ in 0..DATABASE_PATIENCE {
        match Database::open(address) {
            Err(error) if error.is_passing() && !shutdown.requested() => {
                tracing::warn!("the database is not reachable yet: {error}");
                std::thread::park_timeout(DATABASE_PAUSE);
            }
            opened => return opened,
        }
    }
    Database::open(address)
}

/// Compares the database with the wallet each day at `time`, or as soon as possible afterwards.
async fn compare_daily(app: Arc<App>, time: jiff::civil::Time) {
    loop {
        tokio::time::sleep(COMPARISON_INTERVAL).await;
        let now = app.now();
        let planned = Time::parse(&format!("{}T{time}Z", now.date()));
        let last = app.database.run(comparison::last_time).await;
        let is_due = |planned: Time| {
            now >= planned && last.as_ref().is_ok_and(|last| last.is_none_or(|last| last < planned))
        };
        if !planned.is_some_and(is_due) || app.books.obstacle().is_some() {
            continue;
        }
        match books::compare(&app).await {
            Ok(summary) if summary.differences.is_empty() => {
                tracing::info!(postings = summary.postings, "payments and wallet agree");
            }
            Ok(summary) => {
                tracing::error!(
                    differences = summary.differences.len(),
                    "payments and wallet differ: payments mismatches"
                );
            }
            Err(reason) => tracing::warn!("payments and wallet are compared later: {reason}"),
        }
    }
}

async fn evict_responses(app: Arc<App>) {
    loop {
        let now = app.now();
        let evict = move |connection: &mut crate::database::Connection| {
            events::evict(connection, now, KEEP_EVENTS)?;
            crate::database::stories::evict_responses(connection, now, KEEP_ANSWERS)
        };
        if let Err(error) = app.database.run::<_, DatabaseError>(evict).await {
            tracing::warn!("old idempotency keys are kept for now: {error}");
        }
        tokio::time::sleep(CLEANING_INTERVAL).await;
    }
}

async fn erase_personal_data(app: Arc<App>, age: Duration) {
    loop {
        let before = app.now().before(age);
        match app.database.run(move |connection| erasure::erase(connection, before)).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(error) => tracing::warn!("personal data is erased later: {error}"),
        }
        tokio::time::sleep(CLEANING_INTERVAL).await;
    }
}
