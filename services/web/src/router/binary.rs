//! A key's session in the binary protocol, which gateways offer from rules 6 on. The client puts the operations of HTTP requests that
//! arrive together into one batch, and continues at another gateway by itself.

use super::ledger::LedgerOutcome;
use super::report::{LedgerReport, LedgerResult, ReportedBalance};
use super::request::{CancelScope, ExchangeRequest, RequestKind};
use super::{OwnedOperation, REQUEST_TIMEOUT, RequestError, SessionConfig};
use crate::pending::{AveragePrice, OrderReport, PendingRequests, RequestOutcome};
use client::{
    CancelOrder, Client, Config, Connector, Error, ExecutionKind, ExecutionReport, MassCancel, NewOrder,
    OperationResult, Outcome, RejectCode, ReplaceOrder, Report, Request, Stream,
};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use wire::batch::HistoryId;
use wire::terms::MassScope;
use wire::{ClOrdId, CurrencyCode, CurrencyId, Money, OrderId, Seq, SessionId};

/// Leaves time for another gateway within [`REQUEST_TIMEOUT`].
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(2);

impl Connector for SessionConfig {
    async fn connect(&self, attempt: usize) -> io::Result<Box<dyn Stream>> {
        let at = attempt
            .checked_rem(self.gateways.len())
            .ok_or_else(|| io::Error::other("no gateway is configured"))?;
        self.open_stream(self.gateways[at]).await
    }
}

/// Starts the session. Its reports resolve the `pending` requests about orders.
pub(super) fn start(session: SessionConfig, pending: Arc<PendingRequests>) -> Client {
    let mut config = Config::new(&session.comp_id);
    config.password =
        session.password.as_ref().map(|password| password.expose().to_vec()).unwrap_or_default().into();
    (config.timeout, config.gateway_timeout) = (REQUEST_TIMEOUT, GATEWAY_TIMEOUT);
    let mut reports = OrderReports { session: session.session, pending, reporting: None };
    Client::start(config, session, move |report| reports.handle(report))
}

/// Answers each request about orders with its last report.
struct OrderReports {
    session: SessionId,
    pending: Arc<PendingRequests>,
    /// The request whose reports are arriving, and its order so far.
    reporting: Option<(ClOrdId, OrderReport)>,
}

impl OrderReports {
    fn handle(&mut self, report: Report) {
        let (id, outcome) = match report {
            Report::Execution(report) => return self.handle_execution(&report),
            Report::Rejected(report) => (
                report.request_id,
                RequestOutcome::EngineRejected { reason: report.reason, order: report.order_id },
            ),
            Report::MassCancelled(report) => (
                report.request_id,
                RequestOutcome::CancelledAll { orders: report.cancelled, event: report.event },
            ),
            _ => return,
        };
        if let Ok(id) = ClOrdId::encode(&id) {
            self.pending.resolve_reported(self.session, id, outcome);
        }
    }

    fn handle_execution(&mut self, report: &ExecutionReport) {
        let order = OrderReport {
            order: report.order_id,
            event: report.event,
            at: report.transact_time,
            status: report.status,
            qty: report.terms.quantity,
            filled: report.filled_quantity,
            open: report.open_quantity,
            average: AveragePrice::Of(report.notional),
        };
        match (ClOrdId::encode(&report.request_id), &mut self.reporting) {
            (Ok(id), _) if report.kind != ExecutionKind::Status => self.reporting = Some((id, order)),
            (_, Some((_, known))) if known.order == order.order => {
                *known = OrderReport { at: known.at, ..order }
            }
            _ => {}
        }
        if report.last
            && let Some((id, order)) = self.reporting.take()
        {
            self.pending.resolve_reported(self.session, id, RequestOutcome::Reported(order));
        }
    }
}

/// Sends a request about orders. Its outcome comes with its reports, or with its events if the gateway is gone.
pub(super) async fn request(
    client: &Client,
    (session, pending): (SessionId, &PendingRequests),
    request: &ExchangeRequest,
) -> Result<RequestOutcome, RequestError> {
    let mut waiting = pending.register(session, request.cl_ord_id).ok_or(RequestError::Duplicate)?;
    let answer = client.request(message(request).ok_or(RequestError::Unreachable)?);
    let failure = async {
        let error = answer.await.err();
        if error.is_none() {
            // Its last report follows the first one at once.
            tokio::time::sleep(REQUEST_TIMEOUT).await;
        }
        error.unwrap_or(Error::Unknown)
    };
    tokio::select! {
        biased;
        outcome = waiting.outcome() => outcome.ok_or(RequestError::Unknown),
        error = failure => refusal(error).map(|(reason, retryable)| RequestOutcome::GatewayRejected { reason, retryable }),
    }
}

/// A gateway's reason, and whether a retry may succeed.
fn refusal(error: Error) -> Result<(String, bool), RequestError> {
    match error {
        Error::Refused { code, text } => Ok((text.to_string(), code == RejectCode::Busy)),
        Error::NotSent(_) => Err(RequestError::Unreachable),
        _ => Err(RequestError::Unknown),
    }
}

/// `None` for what only a FIX session sends.
fn message(&ExchangeRequest { cl_ord_id, instrument, side, kind, .. }: &ExchangeRequest) -> Option<Request> {
    let text = |id: ClOrdId| id.text().as_bytes().into();
    let (request_id, order_id) = (text(cl_ord_id), OrderId(0));
    Some(match kind {
        RequestKind::New(terms, _) => NewOrder::new(request_id, terms.into()).into(),
        RequestKind::NewForAmount(terms, _, (amount, _)) => {
            let terms = client::OrderTerms { quantity: wire::Qty(0), ..terms.into() };
            NewOrder { amount, ..NewOrder::new(request_id, terms) }.into()
        }
        RequestKind::Cancel(order) => {
            CancelOrder { instrument, side, order_id, request_id, original_id: text(order) }.into()
        }
        RequestKind::Replace(order, terms, _) => {
            ReplaceOrder { terms: terms.into(), order_id, request_id, original_id: text(order) }.into()
        }
        RequestKind::CancelAll(scope) => {
            let all =
                MassCancel { scope: MassScope::Session, subject: 0, delayed: false, delay_ms: 0, request_id };
            match scope {
                CancelScope::Session => all,
                CancelScope::Symbol => {
                    MassCancel { scope: MassScope::Instrument, subject: instrument.0, ..all }
                }
                CancelScope::SessionAfter(ms) => {
                    MassCancel { delayed: true, delay_ms: u32::try_from(ms).unwrap_or(u32::MAX), ..all }
                }
            }
            .into()
        }
        RequestKind::Status | RequestKind::Ledger(_) => return None,
    })
}

/// Sends operations in their order, and returns the outcome of each. `code_of` gives the codes of currencies.
pub(crate) async fn request_operations(
    client: &Client,
    operations: &[OwnedOperation],
    code_of: impl Fn(CurrencyId) -> Option<CurrencyCode>,
) -> Vec<Result<LedgerOutcome, RequestError>> {
    let results = client.send_operations(operations.iter().map(OwnedOperation::get).collect()).await;
    // Most operations of a request have the same currency.
    let mut last = (CurrencyId(0), None);
    let outcome = |result: Result<OperationResult, Error>| match result {
        Ok(result) => {
            let currency = result.first.currency;
            if last.0 != currency {
                last = (currency, code_of(currency));
            }
            Ok(LedgerOutcome::Reported(Box::new(LedgerReport { currency: last.1, ..ledger_report(&result) })))
        }
        Err(error) => {
            refusal(error).map(|(reason, retryable)| LedgerOutcome::GatewayRejected { reason, retryable })
        }
    };
    results.into_iter().map(outcome).collect()
}

fn ledger_report(OperationResult { first, further }: &OperationResult) -> LedgerReport {
    let legs = std::iter::once(first).chain(further);
    let balances = legs.clone().flat_map(|leg| {
        let payer =
            ReportedBalance { account: leg.account, available: leg.available, withheld: Some(leg.withheld) };
        let receiver =
            ReportedBalance { account: leg.to_account, available: leg.to_available, withheld: None };
        [leg.has_balance.then_some(payer), leg.has_to_balance.then_some(receiver)]
    });
    let received = legs.fold(0_i128, |sum, leg| sum.saturating_add(leg.amount.0.max(0)));
    LedgerReport {
        event: further.last().unwrap_or(first).event,
        position: first.position,
        result: match first.reason {
            Some(reason) => LedgerResult::Rejected { reason, leg: first.leg },
            None if first.outcome == Outcome::Repeated => LedgerResult::Repeated,
            None => LedgerResult::Done,
        },
        detail: first.detail,
        fingerprint: Some(first.request_hash),
        history: (first.history != 0).then_some(HistoryId { chain: first.history }),
        first: Some(first.first_request).filter(|first| *first != Seq(0)),
        amount: (first.currency != CurrencyId(0) || first.outcome == Outcome::Repeated)
            .then_some(Money(received)),
        balances: balances.flatten().collect(),
        ..LedgerReport::default()
    }
}
