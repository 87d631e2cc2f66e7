//! Drives checkouts, pay-outs, disputes and debts. Each step persists the planned action, calls the provider
//! or the wallet, and persists the response, so the process can be killed at any point.
//!
//! Any number of instances can share one database. A lease keeps two of them from working on the same item.
//! Correctness does not depend on it: if a lease expires mid-step, the requests' derived ids still make them
//! idempotent.

mod catch_up;
mod disputes;
mod events;
pub(crate) mod flows;
mod held;
mod leases;
mod lists;
mod onboarding;
mod pay_ins;
pub(crate) mod pay_outs;
pub mod provider_calls;
mod replay;
pub mod seller_checks;
mod set_up;
mod steps;

use crate::availability::Availability;
use crate::books::{self, Books, Cause, Effect};
use crate::database::{Database, DatabaseError, checkouts, recovery};
use crate::links::Links;
use crate::policies::Policies;
use crate::provider::Provider;
use crate::time::{Time, TimeSource};
use crate::wallet::HttpWallet;
pub use catch_up::CatchUp;
pub(crate) use catch_up::read_provider_lists;
pub(crate) use events::replay_pages;
pub use events::{apply, receive};
use flows::House;
pub use held::HELD;
pub(crate) use held::{marker, place_marker};
use http_common::client::HttpClient;
use leases::LEASE;
use node::Shutdown;
use provider_calls::Pacer;
pub(crate) use provider_calls::send;
pub(crate) use replay::replay;
use seller_checks::CheckedSellers;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};

/// The account for the provider's fees.
pub const FEES: &str = "payments-fees";
/// The account for money that has reached the bank.
pub const BANK: &str = "payments-bank";
/// The foreign exchange account. When the provider converts a payment to another currency, this account is
/// the counterparty in both currencies.
pub const CONVERSIONS: &str = "payments-fx";
/// The account for what sellers owe after disputes.
pub const DEBTS: &str = "payments-debts";
/// The maximum number of checkouts, pay-outs, disputes and debts processed concurrently.
const CONCURRENCY: usize = 64;
/// The interval for polling the database for due work.
const PAUSE: Duration = Duration::from_millis(250);
/// How often the database is compared with the wallet while no money leaves.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Whether a name is reserved for the service's own accounts, including the clearing accounts of all
/// providers.
#[must_use]
pub fn is_own_account(name: &str) -> bool {
    let name = name.trim();
    name.starts_with("clearing-") || [FEES, BANK, DEBTS, HELD, CONVERSIONS].contains(&name)
}

/// The state shared by the API, the executor and the background tasks.
#[derive(Debug)]
pub struct App {
    /// The database.
    pub database: Database,
    /// The provider's protocol.
    pub provider: Box<dyn Provider>,
    /// The provider's name.
    pub provider_name: String,
    /// The provider's base URL, without a trailing slash.
    pub provider_url: String,
    /// The provider's secret key.
    pub provider_key: String,
    /// Tracks outages of the provider.
    pub provider_availability: Availability,
    /// Keeps requests below the provider's rate limit.
    pub pacer: Pacer,
    /// Whether the provider automatically sweeps the whole balance, including the sellers' money, to the
    /// operator's bank.
    pub provider_sweeps: AtomicBool,
    /// A cache of the sellers that recently passed the check that the wallet can credit them.
    pub checked_sellers: CheckedSellers,
    /// The wallet.
    pub wallet: HttpWallet,
    /// Whether the database and the wallet agree.
    pub books: Books,
    /// Tracks outages of the wallet.
    pub wallet_availability: Arc<Availability>,
    /// The HTTP client for outgoing requests.
    pub http: HttpClient,
    /// Builds and verifies the payment and return URLs that buyers are sent to.
    pub links: Links,
    /// The progress of reading the provider's list endpoints to find activity that the database has missed.
    pub catch_up: CatchUp,
    /// The number of webhooks ignored because their `livemode` did not match the API key.
    pub events_of_other_mode: AtomicU64,
    /// How long a buyer has to pay.
    pub pay_within: Duration,
    /// Pay-outs, commissions and identity checks.
    pub policies: Policies,
    /// The source of the current time.
    pub clock: TimeSource,
    /// Wakes the executor.
    pub wake: Notify,
}

impl App {
    /// The time now.
    #[must_use]
    pub fn now(&self) -> Time {
        self.clock.now()
    }

    /// The name of the clearing account. Its negative balance is what the provider owes us.
    #[must_use]
    pub fn clearing(&self) -> String {
        format!("clearing-{}", self.provider_name)
    }

    /// A client for the wallet that records `cause` with its transfers and holds.
    pub(crate) fn wallet_for(&self, cause: &Cause) -> HttpWallet {
        self.wallet.with_metadata(cause.to_metadata(self.books.mark()))
    }

    /// The client for the wallet with which an action with this effect is performed.
    fn wallet_of(&self, effect: &Effect) -> HttpWallet {
        effect.operation().map_or_else(|| self.wallet.clone(), |operation| self.wallet_for(&operation.cause))
    }

    fn house(&self) -> House {
        House { clearing: self.clearing() }
    }
}

/// Runs the executor loop until shutdown.
pub async fn run(app: Arc<App>, shutdown: Shutdown) {
    tokio::spawn(catch_up::run(Arc::clone(&app)));
    tokio::spawn(watch_books(Arc::clone(&app)));
    let places = Arc::new(Semaphore::new(CONCURRENCY));
    let mut last_postings = Time(0);
    while !shutdown.requested() {
        let Some(unpaid_since) = app.catch_up.unpaid_wait_before(app.now()) else {
            let _ = tokio::time::timeout(PAUSE, app.wake.notified()).await;
            continue;
        };
        end_outages(&app).await;
        let free = u32::try_from(places.available_permits()).unwrap_or_default();
        let now = app.now();
        let claimed = match free {
            0 => Ok(Vec::new()),
            _ => {
                app.database
                    .run(move |connection| checkouts::claim(connection, now, LEASE, free, unpaid_since))
                    .await
            }
        };
        match claimed {
            Ok(ids) => {
                for id in ids {
                    let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
                    let app = Arc::clone(&app);
                    tokio::spawn(async move {
                        if let Err(error) = pay_ins::work(&app, &id).await {
                            tracing::warn!(checkout = id, "it is retried when its lease expires: {error}");
                        }
                        drop(place);
                        app.wake.notify_one();
                    });
                }
            }
            Err(error) => tracing::warn!("payments wait: {error}"),
        }
        if let Err(error) = flows::start_due(&app, &places).await {
            tracing::warn!("pay-outs and disputes wait: {error}");
        }
        if now.since(last_postings) > Duration::from_secs(5) {
            last_postings = now;
            if let Err(error) = crate::bookings::sending::send_open(&app).await {
                tracing::warn!("corrections wait: {error}");
            }
        }
        let _ = tokio::time::timeout(PAUSE, app.wake.notified()).await;
    }
}

async fn watch_books(app: Arc<App>) {
    loop {
        tokio::time::sleep(WATCH_INTERVAL).await;
        books::watch(&app).await;
    }
}

/// Cuts all backoff delays short if the provider or the wallet has recovered from an outage.
async fn end_outages(app: &App) {
    // Do not short-circuit: `take_recovery` clears its flag, and both flags must be cleared.
    let have_recovered =
        [&app.provider_availability, &*app.wallet_availability].map(Availability::take_recovery);
    if have_recovered == [false; 2] {
        return;
    }
    let now = app.now();
    match app.database.run::<_, DatabaseError>(move |connection| recovery::go_on(connection, now)).await {
        Ok(0) => {}
        Ok(count) => tracing::info!(count, "an outage is over: retrying pending payments"),
        Err(error) => tracing::warn!("payments continue at their next attempts: {error}"),
    }
}
