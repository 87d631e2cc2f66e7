//! Keeps the service from moving money while its database and the wallet disagree, because one of them was
//! restored.
//!
//! The database records each operation before it is sent, and the wallet stores its [cause](Cause). Before
//! money leaves, `check` reads the wallet's new postings, and finds two kinds of difference:
//!
//! - An operation is *lost* if the database relies on it, but the wallet no longer has it.
//! - An operation is *forgotten* if the wallet has it, but the database does not.
//!
//! While there is a difference, the executor credits sales, and *replays* operations that the wallet already
//! has, which moves no money. Everything else waits. Replays alone repair a restored database wherever the
//! provider's records explain its operations.
//!
//! | file | job |
//! |---|---|
//! | `cause` | the metadata of an operation |
//! | `check` | finds the differences |
//! | `difference` | describes one for staff |
//! | `repair` | the command that resolves them |
//! | `resend`, `adopt` | its steps for lost operations, and for forgotten decisions |

mod adopt;
pub(crate) mod cause;
mod check;
mod difference;
pub mod repair;
mod resend;

use crate::comparison::{self, Summary};
use crate::database::wallet_operations::Differences;
use crate::executor::App;
use crate::wallet::{HoldState, OperationKind};
pub(crate) use cause::Cause;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// A request to the wallet that moves or reserves money.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Operation {
    /// The id of the transfer or hold.
    pub(crate) id: String,
    pub(crate) kind: OperationKind,
    pub(crate) cause: Cause,
}

impl Operation {
    pub(crate) fn transfer(id: String, cause: Cause) -> Self {
        Self { id, kind: OperationKind::Transfer, cause }
    }
}

/// What an action of the executor does with money, which decides whether it must wait.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Effect {
    /// It moves no money.
    #[default]
    None,
    /// It credits a sale, which never waits.
    Credit(Operation),
    /// It sends any other operation to the wallet.
    Wallet(Operation),
    /// It makes the provider pay.
    Provider,
    /// It splits a dispute, and must first know whether the wallet has recorded a split.
    Split,
}

impl Effect {
    pub(crate) fn operation(&self) -> Option<&Operation> {
        match self {
            Self::Credit(operation) | Self::Wallet(operation) => Some(operation),
            Self::None | Self::Provider | Self::Split => None,
        }
    }

    /// Whether [`admit`] must be asked first.
    pub(crate) fn is_guarded(&self) -> bool {
        !matches!(self, Self::None | Self::Credit(_))
    }
}

/// This process's knowledge of whether the database and the wallet agree.
#[derive(Debug)]
pub struct Books {
    /// The id of this installation.
    mark: String,
    /// The number of requests for a consistent check so far.
    requests: AtomicU64,
    /// The last consistent check, and how many requests had been made when it began. The lock is held during
    /// a check.
    last_check: tokio::sync::Mutex<(u64, Result<Differences, String>)>,
    /// Why money waits, according to the last check.
    obstacle: Mutex<Option<String>>,
    /// In the process of a repair, the last position in the wallet's log up to which operations may be
    /// replayed. It is 0 in the service.
    replay_until: AtomicI64,
}

impl Books {
    /// Creates the state for the installation with the id `mark`.
    #[must_use]
    pub fn new(mark: String) -> Self {
        Self {
            mark,
            requests: 0.into(),
            last_check: tokio::sync::Mutex::new((0, Ok(Differences::default()))),
            obstacle: Mutex::default(),
            replay_until: 0.into(),
        }
    }

    pub(crate) fn mark(&self) -> &str {
        &self.mark
    }

    /// Why pay-outs, refunds and the like wait, if they do.
    pub(crate) fn obstacle(&self) -> Option<String> {
        self.obstacle.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn note(&self, result: &Result<Differences, String>) {
        let obstacle = match result {
            Ok(differences) => differences.describe(),
            Err(reason) => Some(format!("the database cannot be compared with the wallet: {reason}")),
        };
        let mut known = self.obstacle.lock().unwrap_or_else(PoisonError::into_inner);
        match &obstacle {
            _ if *known == obstacle || self.replay_until.load(Ordering::Relaxed) > 0 => {}
            Some(obstacle) => tracing::warn!("money waits, because {obstacle}"),
            None => tracing::info!("the database and the wallet agree"),
        }
        *known = obstacle;
    }
}

/// Returns the differences as of some moment after this call. Concurrent callers share one check.
pub(crate) async fn differences(app: &App) -> Result<Differences, String> {
    let request = app.books.requests.fetch_add(1, Ordering::SeqCst) + 1;
    let mut last = app.books.last_check.lock().await;
    if last.0 < request {
        let requests = app.books.requests.load(Ordering::SeqCst);
        *last = (requests, check::run(app, true).await);
        app.books.note(&last.1);
    }
    last.1.clone()
}

/// Looks for differences, so that an alert fires even if no money wants to leave. Unlike [`differences`], it
/// adds nothing to the log of an idle cluster.
pub(crate) async fn watch(app: &App) {
    let _turn = app.books.last_check.lock().await;
    app.books.note(&check::run(app, false).await);
}

/// Whether an action with this effect may be performed now.
pub(crate) async fn admit(app: &App, effect: &Effect) -> bool {
    let mut replay_until = app.books.replay_until.load(Ordering::Relaxed);
    if replay_until == 0 {
        let Ok(differences) = differences(app).await else { return false };
        // If both stores were restored, they agree, and only the provider knows what was paid since.
        let spends = *effect == Effect::Provider
            || effect.operation().is_some_and(|operation| operation.kind == OperationKind::Hold);
        if differences.is_empty() && (!spends || app.catch_up.knows_payments_made()) {
            return true;
        }
        // The operations around a forgotten decision must be replayed in order, which only a repair does.
        replay_until = if differences.has_decision { 0 } else { i64::MAX };
    }
    match effect {
        Effect::None | Effect::Credit(_) | Effect::Split => true,
        Effect::Provider => false,
        Effect::Wallet(_) if replay_until == 0 => false,
        Effect::Wallet(operation) => {
            app.wallet.find(&operation.id).await.ok().flatten().is_some_and(|known| {
                let is_open = operation.kind.ends_hold() && known.state == Some(HoldState::Held);
                known.position <= replay_until && !is_open
            })
        }
    }
}

/// Lists the differences that a restore has left. If there are none, compares all transfers and balances.
pub(crate) async fn compare(app: &App) -> Result<Summary, String> {
    if !differences(app).await?.needs_repair() {
        return comparison::run(&app.database, &app.wallet, &app.clearing(), app.now()).await;
    }
    let found = difference::list(app).await?;
    let differences = found.iter().map(|found| format!("{found}: run `payments repair`")).collect();
    Ok(Summary { postings: 0, differences })
}
