//! Makes private reads linearizable: they include every write that any node has acknowledged.
//!
//! The loggers say how far this node's state must have come ([`ReadBarrier`]). If they do not, or if their last
//! request has no event, a probe through the log settles it.

use super::fields::Fields;
use super::guard::Trader;
use super::problem::Problem;
use super::wallet::position::catch_up;
use crate::app::App;
use archive::{ReadBarrier, Verdict};
use node::Configuration;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// The query parameter with which a caller opts out.
pub(super) const PARAMETER: &str = "consistent";
/// How long a read waits for the loggers' answers, and then for the events, before it sends a probe.
const PATIENCE: Duration = Duration::from_millis(50);

/// What the reads of a node share.
#[derive(Debug)]
pub(crate) struct ConsistentReads {
    barrier: ReadBarrier,
    verdicts: watch::Receiver<Verdict>,
    /// Signals that the state has applied more events.
    applied: watch::Sender<()>,
}

impl ConsistentReads {
    pub(crate) fn start(configuration: &Configuration) -> std::io::Result<Self> {
        let (sender, verdicts) = watch::channel(Verdict::default());
        let barrier = ReadBarrier::start(&configuration.loggers(), move |verdict| _ = sender.send(verdict))?;
        Ok(Self { barrier, verdicts, applied: watch::Sender::new(()) })
    }

    /// Wakes the reads that wait for events.
    pub(crate) fn handle_applied(&self) {
        _ = self.applied.send(());
    }

    /// Like [`Self::wait`], for callers that have no session to send a probe through.
    pub(crate) async fn wait_repeatedly(&self, app: &App) -> bool {
        /// On a busy host, a single attempt often takes longer than [`PATIENCE`].
        const ATTEMPTS: usize = 10;
        for _ in 0..ATTEMPTS {
            if self.wait(app).await {
                return true;
            }
        }
        false
    }

    /// Returns whether the state is now known to be current.
    async fn wait(&self, app: &App) -> bool {
        let (round, mut verdicts) = (self.barrier.request(), self.verdicts.clone());
        let decided = async { verdicts.wait_for(|verdict| verdict.round >= round).await.ok()?.target };
        let Ok(Some(target)) = timeout(PATIENCE, decided).await else { return false };
        let is_reached = |(): &()| {
            let cause = app.state().place.cause;
            (cause.epoch, cause.seq) >= target
        };
        let mut applied = self.applied.subscribe();
        is_reached(&())
            || timeout(PATIENCE, async { applied.wait_for(is_reached).await.is_ok() }).await == Ok(true)
    }
}

/// Waits until a read with this query may be served.
pub(super) async fn wait(app: &App, trader: Trader, query: Option<&str>) -> Result<(), Problem> {
    let mut fields = Fields::of_query_where(query, |name| name == PARAMETER)?;
    // While the rules are too old to serve clients, no client can write, and the fallback probe would be refused.
    let is_wanted = fields.word(PARAMETER, &[("true", true), ("false", false)])? != Some(false)
        && app.state().rules.serves_clients();
    if !is_wanted || app.consistent_reads.wait(app).await { Ok(()) } else { catch_up(app, trader).await }
}
