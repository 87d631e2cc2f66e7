//! Sends ledger operations to the exchange and interprets the reports.
//!
//! A successful transfer's response normally needs only its report, so it does not wait for this node's state.
//! For retries, account openings and some rejections, `Checker` waits for the events and completes the report
//! from the state.

use super::lookup::{RetryLookup, find_transfer};
use super::{problems, repeats};
use crate::answered::AnsweredOrders;
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::api::trading::unanswered;
use crate::app::App;
use crate::router::{Currency, LedgerOutcome, LedgerReport, LedgerResult, OwnedOperation, RequestError};
use axum::http::StatusCode;
use cluster::ClosureReason;
use exchange_messages::CurrencyId;
use exchange_messages::batch::{
    Action, Operation, PAYMENT_CODE, POSTS_PAY_OUT, RefusalDetail, Resolve, is_of_payments,
};
use exchange_messages::event::RejectReason;
use std::cell::OnceCell;
use std::slice;
use views::ExchangeState;
use wire::Nanos;

/// When one operation of a batch is rejected as retryable, this decides what happens to the operations after
/// it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    /// The later operations are executed regardless.
    Independent,
    /// The later operations are rejected as retryable too, which preserves their order.
    Kept,
}

/// Sends operations in order and returns a report for each. An engine rejection is an `Ok` report; `Err`
/// means that there is no report.
pub(super) async fn submit(
    app: &App,
    trader: Trader,
    operations: &[OwnedOperation],
    order: Order,
) -> Vec<Result<LedgerReport, Problem>> {
    let results = submit_once(app, trader, operations, order).await;
    // A closed cluster accepts the post of a pay-out, but only this node can tell that a hold is one.
    if let ([operation], [Err(problem)]) = (operations, &results[..])
        && ClosureReason::is_rejection(&problem.detail)
        && let Some(marked) = marked_pay_out(app, trader, operation)
    {
        return Box::pin(submit_once(app, trader, &[marked], order)).await;
    }
    results
}

async fn submit_once(
    app: &App,
    trader: Trader,
    operations: &[OwnedOperation],
    order: Order,
) -> Vec<Result<LedgerReport, Problem>> {
    let Some(router) = &app.router else {
        let detail = "this listener accepts no transfers";
        let problem = Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail);
        return vec![Err(problem); operations.len()];
    };
    let in_order = order == Order::Kept && operations.len() > 1;
    let code_of = |id| currency(&app.state(), id).map(|found| found.code);
    let outcomes = router.request_operations(trader.session, operations, in_order, code_of).await;
    outcomes.into_iter().map(|outcome| report_of(app, outcome)).collect()
}

/// The currency that an operation names.
fn named_currency(operation: &OwnedOperation) -> Option<CurrencyId> {
    match operation.get().action {
        Action::Transfer(body) => Some(body.currency),
        Action::Legs(body) => Some(body.currency),
        Action::Remit(body) => Some(body.currency),
        _ => None,
    }
}

pub(super) fn currency(state: &ExchangeState, id: CurrencyId) -> Option<Currency> {
    state.ledger.currency(id).map(|known| Currency { id, code: known.code, decimals: known.decimals })
}

/// Extracts the engine's report from an outcome, or converts the failure into an HTTP error.
fn report_of(app: &App, outcome: Result<LedgerOutcome, RequestError>) -> Result<LedgerReport, Problem> {
    let outcome = outcome.map_err(|error| match error {
        RequestError::Unknown => unanswered(error).saying(
            "the exchange has not answered in time, and may have executed the request: retry with the same transaction_id",
        ),
        _ => unanswered(error),
    })?;
    let report = match outcome {
        LedgerOutcome::Reported(report) => *report,
        LedgerOutcome::GatewayRejected { reason, retryable: true } => {
            let problem = Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::ExchangeBusy, reason);
            return Err(problem.with_retry_after(Nanos::SECOND));
        }
        LedgerOutcome::GatewayRejected { reason, retryable: false } => {
            return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, reason));
        }
    };
    // Reads after this answer include its effect (read your writes).
    app.answered.record_event(report.event);
    Ok(report)
}

/// Sends one operation.
pub(in crate::api) async fn send(
    app: &App,
    trader: Trader,
    operation: &OwnedOperation,
) -> Result<LedgerReport, Problem> {
    submit(app, trader, slice::from_ref(operation), Order::Independent)
        .await
        .pop()
        .expect("one result for each operation")
}

/// If the operation posts a hold that the payment service has placed in favour of one of its own accounts, returns it
/// with the mark that says so.
fn marked_pay_out(app: &App, trader: Trader, operation: &OwnedOperation) -> Option<OwnedOperation> {
    let Operation { action: Action::Resolve(&post), attachments, .. } = operation.get() else { return None };
    let (held, _) = super::prepare::find_hold(app, trader, post.hold).ok()?;
    let payee = app.state().wallet.accounts.name(held.other)?;
    let marked = Resolve { reserved: POSTS_PAY_OUT, ..post };
    (held.code == PAYMENT_CODE && is_of_payments(payee))
        .then(|| OwnedOperation::of(&Operation::new(Action::Resolve(&marked), attachments)))
}

/// Executes one operation, and turns a rejection into an error.
pub(super) async fn execute(
    app: &App,
    trader: Trader,
    operation: &OwnedOperation,
) -> Result<LedgerReport, Problem> {
    check(app, trader, operation, send(app, trader, operation).await?).await
}

/// Interprets the report of a single operation outside any group, turning a rejection into an error. If the
/// operation was a retry, the returned report has the original outcome filled in.
pub(in crate::api) async fn check(
    app: &App,
    trader: Trader,
    operation: &OwnedOperation,
    mut report: LedgerReport,
) -> Result<LedgerReport, Problem> {
    let checker = Checker::after(app, trader, [(operation, &report)]).await;
    checker.check(slice::from_ref(operation), slice::from_mut(&mut report)).map_err(|fault| fault.problem)?;
    Ok(report)
}

/// Why a chain of linked operations was not executed.
pub(super) struct Fault {
    /// The 0-based index of the operation at fault, if one can be identified.
    pub(super) place: Option<usize>,
    pub(super) problem: Problem,
}

impl From<Problem> for Fault {
    fn from(problem: Problem) -> Self {
        Self { place: None, problem }
    }
}

/// Completes reports with data from this node's state, such as the original outcome of a retried request.
pub(super) struct Checker<'a> {
    pub(super) app: &'a App,
    pub(super) trader: Trader,
    /// Whether the state is known to include the reports' events.
    has_events: bool,
    repetitions: OnceCell<RetryLookup>,
}

impl<'a> Checker<'a> {
    /// Creates a checker for these reports. If interpreting any of them requires a lookup in this node's
    /// state, first waits until the state has applied the reports' events.
    pub(super) async fn after<'r>(
        app: &'a App,
        trader: Trader,
        reports: impl IntoIterator<Item = (&'r OwnedOperation, &'r LedgerReport)>,
    ) -> Self {
        let reads_state = {
            let state = app.state();
            reports.into_iter().any(|(operation, report)| reads_state(&state, operation, report))
        };
        let has_events = reads_state && AnsweredOrders::wait_until_reflected(app).await;
        Self { app, trader, has_events, repetitions: OnceCell::new() }
    }

    /// Fails unless the state has caught up with the reports. Until then, a failed lookup does not prove that
    /// a request was never made.
    pub(super) fn require_events(&self) -> Result<(), Problem> {
        if self.has_events {
            return Ok(());
        }
        let then = "this web node does not know the earlier outcome; retry later";
        Err(Problem::not_current(&self.app.progress, self.app.clock.now(), then))
    }

    /// Completes the reports of a chain of linked operations. Fails unless this attempt or an earlier one
    /// executed the chain.
    pub(super) fn check(&self, chain: &[OwnedOperation], reports: &mut [LedgerReport]) -> Result<(), Fault> {
        for (operation, report) in chain.iter().zip(&mut *reports) {
            self.recall(operation, report)?;
        }
        let rejections = reports.iter().enumerate().filter_map(|(place, report)| match report.result {
            LedgerResult::Rejected { reason, leg } => Some((place, reason, leg, report.detail)),
            _ => None,
        });
        let at_fault = rejections.min_by_key(|(.., detail)| *detail == Some(RefusalDetail::LinkedFailed));
        let Some((place, reason, leg, detail)) = at_fault else { return Ok(()) };
        let problem = problems::rejected(&self.app.state(), &chain[place].get(), reason, leg, detail);
        Err(Fault { place: (detail != Some(RefusalDetail::LinkedFailed)).then_some(place), problem })
    }

    /// If the operation's id was already used, replaces the report with the original outcome from the
    /// postings.
    fn recall(&self, operation: &OwnedOperation, report: &mut LedgerReport) -> Result<(), Problem> {
        match report.result {
            // The engine has confirmed that this is a retry. Add the original amounts and balances if their
            // postings can be found. If retention has removed them, the report is still correct without them.
            LedgerResult::Repeated => {
                let currency = named_currency(operation).and_then(|id| currency(&self.app.state(), id));
                report.currency = currency.map(|currency| currency.code);
                let repetitions = self.repetitions.get_or_init(|| RetryLookup::new(self.app, self.trader));
                if let Some(known) = repetitions.find(self.app, operation.id(), report.fingerprint)? {
                    repeats::fill(self.app, &known, report);
                }
            }
            // The engine knows that the id was used, but has evicted the original request, and no gateway can
            // supply it. Use this node's postings to tell a retry from a different request with the same id.
            // This happens only for ids first used before rules version 7.
            LedgerResult::Rejected { reason: RejectReason::DuplicateClOrdId, .. } => {
                self.require_events()?;
                let known = find_transfer(self.app, self.trader, operation.id())?;
                if known.is_none() && report.detail == Some(RefusalDetail::LinkedFailed) {
                    // This operation's own id is unused. It failed only because another operation of its
                    // atomic group has a duplicate id, so leave its report unchanged.
                } else if !repeats::is_same(
                    &self.app.state(),
                    &operation.get(),
                    report.fingerprint,
                    known.as_ref(),
                ) {
                    report.result = LedgerResult::Rejected { reason: RejectReason::IdReused, leg: 0 };
                    report.detail = None;
                } else if let Some(known) = known {
                    repeats::fill(self.app, &known, report);
                } else {
                    (report.result, report.detail) = (LedgerResult::Repeated, None);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Whether building the response needs this node's state in addition to the report.
fn reads_state(state: &ExchangeState, operation: &OwnedOperation, report: &LedgerReport) -> bool {
    use RejectReason::{AccountMoved, AlreadyDefined, DuplicateClOrdId, UnknownHold};
    match report.result {
        LedgerResult::Done => {
            let mut accounts = report.balances.iter().map(|balance| balance.account);
            matches!(operation.get().action, Action::Open(_))
                || accounts.any(|account| state.wallet.owner_of(&state.ledger, account).is_none())
        }
        LedgerResult::Repeated => true,
        LedgerResult::Rejected { reason, .. } => {
            matches!(reason, AccountMoved | AlreadyDefined | DuplicateClOrdId | UnknownHold)
        }
    }
}
