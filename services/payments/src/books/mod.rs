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
//! | `resend`, `shortfall` | its steps for lost operations |
//! | `adopt` | its step for forgotten decisions |

mod adopt;
pub(crate) mod cause;
mod check;
mod difference;
pub mod repair;
mod resend;
mod shortfall;

use crate::comparison::{self, Summary};
use crate::database::wallet_bookmark::Bookmark;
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

/// The actions of one checkout, pay-out, dispute or debtor that [`admit`] has just delayed. Planning goes around them,
/// because a replay that comes after them may be the very step that ends the delay.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waiting {
    effects: Vec<Effect>,
    /// Why the last of them waits. `None` if there is none.
    pub(crate) reason: Option<String>,
}

impl Waiting {
    pub(crate) fn add(&mut self, effect: Effect, reason: String) {
        self.effects.push(effect);
        self.reason = Some(reason);
    }

    pub(crate) fn has(&self, effect: &Effect) -> bool {
        self.effects.contains(effect)
    }

    /// Whether the operation with this id waits.
    pub(crate) fn has_id(&self, id: &str) -> bool {
        self.effects.iter().filter_map(Effect::operation).any(|operation| operation.id == id)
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
    /// The generation and position of the bookmark at which the last check began.
    last_bookmark: Mutex<(i64, i64)>,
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
            last_bookmark: Mutex::default(),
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

    /// Remembers the stored bookmark, and returns whether it precedes the one of the last check. Processes only ever
    /// increase its generation and position, so the database must then have been restored.
    fn is_behind_last_check(&self, stored: &Bookmark) -> bool {
        let place = (stored.generation, stored.cursor.position);
        let mut last = self.last_bookmark.lock().unwrap_or_else(PoisonError::into_inner);
        place < std::mem::replace(&mut *last, place)
    }

    fn note(&self, result: &Result<Differences, String>) {
        let obstacle = obstacle_of(result);
        let mut known = self.obstacle.lock().unwrap_or_else(PoisonError::into_inner);
        match &obstacle {
            _ if *known == obstacle || self.replay_until.load(Ordering::Relaxed) > 0 => {}
            Some(obstacle) => tracing::warn!("money waits, because {obstacle}"),
            None => tracing::info!("the database and the wallet agree"),
        }
        *known = obstacle;
    }
}

/// Why money must wait after a check with this result, if it must.
fn obstacle_of(result: &Result<Differences, String>) -> Option<String> {
    match result {
        Ok(differences) => differences.describe(),
        Err(reason) => Some(format!("the database cannot be compared with the wallet: {reason}")),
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

/// Decides whether an action with this effect may be performed now.
///
/// # Errors
/// Why it must wait, as the second half of a sentence.
pub(crate) async fn admit(app: &App, effect: &Effect) -> Result<(), String> {
    let mut replay_until = app.books.replay_until.load(Ordering::Relaxed);
    let mut obstacle = "a repair is running".to_owned();
    if replay_until == 0 {
        let checked = differences(app).await;
        // If both stores were restored, they agree, and only the provider knows what was paid since.
        let spends = *effect == Effect::Provider
            || effect.operation().is_some_and(|operation| operation.kind == OperationKind::Hold);
        obstacle = match obstacle_of(&checked) {
            Some(obstacle) => obstacle,
            None if spends && !app.catch_up.knows_payments_made() => {
                "the provider's lists of pay-outs and refunds are not read yet".to_owned()
            }
            None => return Ok(()),
        };
        let Ok(differences) = checked else { return Err(obstacle) };
        // The operations around a forgotten decision must be replayed in order, which only a repair does.
        replay_until = if differences.has_decision { 0 } else { i64::MAX };
    }
    let is_harmless = match effect {
        Effect::None | Effect::Credit(_) | Effect::Split => true,
        Effect::Provider => false,
        Effect::Wallet(_) if replay_until == 0 => false,
        Effect::Wallet(operation) => {
            app.wallet.find(&operation.id).await.ok().flatten().is_some_and(|known| {
                let is_open = operation.kind.ends_hold() && known.state == Some(HoldState::Held);
                known.position <= replay_until && !is_open
            })
        }
    };
    if is_harmless { Ok(()) } else { Err(obstacle) }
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
