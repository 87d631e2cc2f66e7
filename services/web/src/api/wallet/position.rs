//! Read consistency for the ledger API.
//!
//! A web node's state lags behind the log. Responses therefore report the log position that they reflect, and
//! a client can demand a minimum position (`min_seq`). Where the loggers' word is not enough (see
//! [`crate::api::consistency`]), the node sends a probe (a request without effect) through the log, and waits until it
//! has applied the probe's event.

use super::probes::Probe;
use super::reads::{PastPoint, own_account};
use super::submit;
use crate::api::guard::{Trader, check_rules};
use crate::api::problem::{Code, Problem};
use crate::api::query::{matching, query, values};
use crate::app::App;
use crate::router::OwnedOperation;
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use exchange_messages::batch::Resolve;
use exchange_messages::terms::HoldAction;
use exchange_messages::{ClOrdId, Money};
use std::sync::RwLockReadGuard;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use transit::{Position, Token};
use views::ExchangeState;
use wire::{Nanos, Outbound};

/// The response header with the log position that the response reflects.
const SEQ: HeaderName = HeaderName::from_static("lockstep-seq");
/// The timeout for each wait for a probe or a log position.
const MAX_WAIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const NOTHING_READ: &str = "retry later, or ask another web node";

query! {
    /// What a read must include.
    #[derive(Clone, Copy, Debug)]
    Freshness {
        /// Include everything up to this position of the log, such as the `seq` of a write. Waits for up to 5 seconds.
        min_seq: Option<Outbound>,
    }
}

impl Freshness {
    /// Also asks for a position that the request names elsewhere.
    pub(crate) fn at_least(self, position: Option<Outbound>) -> Wanted<'static> {
        Wanted { position: self.min_seq.max(position).unwrap_or_default(), ..Wanted::default() }
    }
}

/// What the state must include before a read may be answered.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Wanted<'a> {
    pub(crate) position: Outbound,
    /// A moment whose balances must be final.
    pub(crate) moment: Option<PastPoint>,
    /// Accounts that another web node may just have opened.
    pub(crate) accounts: &'a [Option<&'a str>],
    /// The position from which the client resumes, with its `history`. It must not have been lost in a restore.
    pub(crate) resumed: Option<(u64, Option<Token>)>,
}

impl From<Freshness> for Wanted<'_> {
    fn from(freshness: Freshness) -> Self {
        freshness.at_least(None)
    }
}

impl App {
    /// Waits until the state includes what a read wants, and locks it. Release the guard quickly.
    pub(crate) async fn read(
        &self,
        trader: Trader,
        wanted: Wanted<'_>,
    ) -> Result<RwLockReadGuard<'_, ExchangeState>, Problem> {
        wait_for_position(self, wanted.position).await?;
        if wanted.accounts.iter().flatten().any(|name| own_account(&self.state(), trader, name).is_err()) {
            catch_up(self, trader).await?;
        }
        if let Some(moment) = wanted.moment {
            moment.wait(self, trader).await?;
        }
        if let Some((seq, history)) = wanted.resumed {
            check_not_lost(self, trader, seq, history).await?;
        }
        Ok(self.state())
    }
}

/// The `history` token for this node's current log position. A cluster that was restored from a backup reuses
/// positions, so a client stores this token with its position to tell the old log from the new one. Returns
/// `None` before rules version 6.
pub(crate) fn history_of(state: &ExchangeState) -> Option<String> {
    let history = state.wallet.sent.links.position(state.place.outbound).history;
    (history != Token(0)).then(|| history.into())
}

values! {
    // A client receives this token with a log position, and sends it back when it resumes reading from there.
    Token: matching("^[0-9a-fA-F]{16}$"), |fields, name| {
        let invalid = |_| Problem::field(name, format!("{name} must be the 16 digits that came with the position"));
        fields.text(name)?.map(|text| Self::try_from(text).map_err(invalid)).transpose()
    };
}

/// Fails if a restore of the cluster has discarded the log position `seq`, from which a client wants to
/// resume reading. `history` is the token that the client received with that position. Without it, the loss
/// is detectable only until the restored log has grown past `seq` again.
pub(crate) async fn check_not_lost(
    app: &App,
    trader: Trader,
    seq: u64,
    history: Option<Token>,
) -> Result<(), Problem> {
    let is_known = || {
        let state = app.state();
        let last = state.place.outbound;
        history.map_or(seq <= last.0, |history| state.wallet.sent.links.has(Position { history, seq }, last))
    };
    if !is_known() {
        // The client may have got its position from a web node that is ahead of this one, so catch up first.
        catch_up(app, trader).await?;
    }
    let detail = "the exchange's log does not have this position. If the exchange was restored, some of what you have read is lost: \
        read again from an earlier position without history, and compare";
    if is_known() {
        Ok(())
    } else {
        Err(Problem::new(StatusCode::CONFLICT, Code::HistoryLost, detail).of("after"))
    }
}

/// Adds the `Lockstep-Seq` header with the log position that the response reflects.
pub(crate) fn with_position(answer: impl IntoResponse, position: Outbound) -> Response {
    ([(SEQ, position.0)], answer).into_response()
}

/// Waits until the state has this event, and so all events of its command.
pub(crate) async fn wait_for_position(app: &App, position: Outbound) -> Result<(), Problem> {
    let until = Instant::now() + MAX_WAIT;
    while app.state().place.outbound < position {
        if Instant::now() >= until {
            let then = format!("it has not reached event {position} in time; {NOTHING_READ}");
            return Err(Problem::not_current(&app.progress, app.clock.now(), &then));
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Waits until the log's time has reached `end`, so that balances before that time are final. `field` names
/// the request's time parameter in errors.
pub(crate) async fn wait_for_time(
    app: &App,
    trader: Trader,
    field: &'static str,
    end: Nanos,
) -> Result<(), Problem> {
    let has_passed = || app.state().history.time >= end;
    if has_passed() {
        return Ok(());
    }
    let ahead = Duration::from_nanos(end.0.saturating_sub(app.clock.now().0));
    if ahead > MAX_WAIT {
        let detail = format!("{field} is in the future: leave it out for the present balances");
        return Err(Problem::rule(field, Code::InvalidTime, detail));
    }
    sleep(ahead).await;
    // The log's time advances only with events. In case the cluster is idle, `catch_up` creates an event by
    // sending a request without effect.
    catch_up(app, trader).await?;
    let then = format!("the log has not passed the time of {field} yet; retry later");
    if has_passed() { Ok(()) } else { Err(Problem::not_current(&app.progress, app.clock.now(), &then)) }
}

/// A read barrier: waits until the state includes everything that any node had acknowledged before this call.
///
/// It sends a probe, a request without effect. A probe sent now is sequenced after all those writes,
/// whichever sequencer leads and however far the loggers lag. Waiting for the probe's event is therefore
/// sufficient, and does not rely on clocks.
pub(crate) async fn catch_up(app: &App, trader: Trader) -> Result<(), Problem> {
    // Box the rare case, or its state would enlarge the future of every order.
    Box::pin(wait_for_probe(app, trader)).await
}

async fn wait_for_probe(app: &App, trader: Trader) -> Result<(), Problem> {
    check_rules(app)?;
    let began = Instant::now();
    let last = app.probes.last_of(trader.session);
    let probed = async {
        let mut last = last.lock().await;
        if let Some(probe) = last.as_ref().filter(|probe| probe.sent > began) {
            return Ok(probe.clone());
        }
        Ok::<_, Problem>(last.insert(probe(app, trader).await?).clone())
    };
    match timeout(MAX_WAIT, probed).await {
        Ok(Ok(Probe { event, is_applied, .. })) => {
            wait_for_position(app, event).await?;
            if is_applied.load(Ordering::Acquire) {
                return Ok(());
            }
            let then = format!("its event {event} is not the one that the exchange has; {NOTHING_READ}");
            Err(Problem::not_current(&app.progress, app.clock.now(), &then))
        }
        // `OutcomeUnknown` makes no sense for a read, so it is reported below as `NotCurrent`.
        Ok(Err(problem)) if problem.code != Code::OutcomeUnknown => Err(problem),
        _ => {
            let then = format!("the exchange has not confirmed its position in time; {NOTHING_READ}");
            Err(Problem::not_current(&app.progress, app.clock.now(), &then))
        }
    }
}

/// Sends a request that the engine always rejects. Its id is from a reserved range, so it cannot collide with a
/// client's.
async fn probe(app: &App, trader: Trader) -> Result<Probe, Problem> {
    let id = ClOrdId::of_repair(zerocopy::IntoBytes::as_bytes(&app.cl_ord_ids.next()));
    let void = Resolve { id, hold: id, amount: Money(0), action: HoldAction::Void, reserved: [0; 7] };
    let (sent, is_applied) = (Instant::now(), app.probes.await_event(id));
    let event = submit::send(app, trader, &OwnedOperation::new(&void)).await?.event;
    Ok(Probe { sent, event, is_applied })
}
