//! A gateway session over the binary protocol.
//!
//! The `client` crate does the transport: it batches the ledger operations of concurrent HTTP requests, and
//! fails over between gateways. This module translates requests and reports. An order request is resolved by
//! its last report, so that the response includes any immediate fills.

use super::doubts::{Attempt, Doubts};
use super::report::{LedgerOutcome, LedgerReport, LedgerResult, ReportedBalance};
use super::request::{CancelScope, ExchangeRequest, RequestKind};
use super::{OwnedOperation, REQUEST_TIMEOUT, RequestError, SessionConfig};
use crate::pending::{OrderReport, PendingRequests, RequestOutcome};
use client::{
    Answer, AttributeValue, AttributedOrder, AttributedReplace, CancelOrder, Client, Config, Error,
    ExecutionKind, ExecutionReport, IdempotentMassCancel, MassCancel, NewOrder, OperationResult, Operations,
    OrderTerms, Outcome, RejectCode, ReplaceOrder, Report, Request,
};
use exchange_messages::batch::{HistoryId, Operation};
use exchange_messages::keys::{ActsFor, KeyId as _};
use exchange_messages::terms::MassScope;
use exchange_messages::{ClOrdId, CurrencyCode, CurrencyId, Money, OrderId, Qty};
use std::sync::Arc;
use std::time::Duration;
use views::order_attributes::AttributedTerms;
use wire::{Seq, SessionId};

/// The timeout for one gateway. It leaves time to try another within [`REQUEST_TIMEOUT`].
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(2);

/// The most messages in flight on the node's trusted session, which carries the requests of all API keys
/// stored in the log. Gateways also limit these requests per participant.
const TRUSTED_IN_FLIGHT: usize = 4_096;

/// The most ledger batches in flight. That is enough for eight HTTP batch requests of maximum size, so the
/// node can keep accepting requests while earlier ones wait for the loggers to sync to disk.
const MAX_BATCHES: usize = 128;

/// Starts the session. Its reports resolve the `pending` requests about orders.
pub(super) fn start(session: SessionConfig, pending: Arc<PendingRequests>) -> Client {
    let mut config = Config::new(&session.comp_id);
    config.password =
        session.password.as_ref().map(|password| password.expose().to_vec()).unwrap_or_default().into();
    config.token = session.token.expose().to_vec().into();
    if session.is_trusted {
        config.max_in_flight = TRUSTED_IN_FLIGHT;
    }
    config.max_batches = MAX_BATCHES;
    (config.timeout, config.gateway_timeout) = (REQUEST_TIMEOUT, GATEWAY_TIMEOUT);
    let mut reports = OrderReports { session: session.session, pending, reporting: None };
    Client::start(config, session, move |report| reports.handle(report))
}

/// Collects the reports of each order request, and resolves the request on its last one.
struct OrderReports {
    session: SessionId,
    pending: Arc<PendingRequests>,
    /// The request whose reports are arriving, and its order's state so far.
    reporting: Option<(ClOrdId, OrderReport)>,
}

impl OrderReports {
    fn handle(&mut self, report: Report) {
        match report {
            Report::Execution(report) => self.handle_execution(&report),
            Report::MassCancelled(report) if let Ok(id) = ClOrdId::key_of(&report.request_id) => {
                let outcome = RequestOutcome::CancelledAll { orders: report.cancelled, event: report.event };
                self.pending.resolve_reported(self.owner(report.on_behalf_of), id, report.event, outcome);
            }
            _ => {}
        }
    }

    /// The session or API key whose request a report belongs to.
    fn owner(&self, on_behalf_of: SessionId) -> SessionId {
        if on_behalf_of == SessionId(0) { self.session } else { on_behalf_of }
    }

    fn handle_execution(&mut self, report: &ExecutionReport) {
        let order = OrderReport {
            order: report.order_id,
            event: report.event,
            at: report.transact_time,
            status: report.status,
            cancel_reason: report.cancel_reason,
            qty: report.terms.quantity,
            filled: report.filled_quantity,
            open: report.open_quantity,
            notional: report.notional,
        };
        match (ClOrdId::key_of(&report.request_id), &mut self.reporting) {
            (Ok(id), _) if report.kind != ExecutionKind::Status => self.reporting = Some((id, order)),
            (_, Some((_, known))) if known.order == order.order => {
                *known = OrderReport { at: known.at, ..order }
            }
            _ => {}
        }
        if report.last
            && let Some((id, order)) = self.reporting.take()
        {
            self.pending.resolve_reported(
                self.owner(report.on_behalf_of),
                id,
                order.event,
                RequestOutcome::Reported(order),
            );
        }
    }
}

/// Sends an order request on behalf of `owner`. The outcome comes from the gateway's reports, or from the
/// log's events if the gateway dies.
pub(super) async fn request(
    client: &Client,
    owner: SessionId,
    pending: &PendingRequests,
    doubts: &Doubts,
    request: &ExchangeRequest,
) -> Result<RequestOutcome, RequestError> {
    let mut waiting = pending.register(owner, request.cl_ord_id).ok_or(RequestError::Duplicate)?;
    let (message, attempt) = (message(owner, request), doubts.attempt(owner, request.cl_ord_id));
    let answer = client.request(match request.first_attempt {
        Some(first_attempt) => Request::Dated { first_attempt, request: Box::new(message) },
        None => message,
    });
    let failure = async {
        let error = match answer.await {
            Ok(Answer::Rejected(report)) if report.is_too_old() => return Ok(RequestOutcome::TooOld),
            Ok(Answer::Rejected(report)) => {
                return Ok(RequestOutcome::EngineRejected { reason: report.reason, order: report.order_id });
            }
            Ok(_) => {
                // The request's first report has arrived. Its last report should follow at once and resolve
                // `waiting`, which wins the `select!` below. If that does not happen in time, the outcome is
                // unknown.
                tokio::time::sleep(REQUEST_TIMEOUT).await;
                Error::Unknown
            }
            Err(error) => error,
        };
        Err(error)
    };
    let outcome = tokio::select! {
        biased;
        outcome = waiting.outcome() => outcome.ok_or(Error::Unknown),
        outcome = failure => outcome,
    };
    match outcome {
        Ok(outcome) => {
            attempt.answered();
            Ok(outcome)
        }
        Err(error) => rejection(error, attempt)
            .map(|(reason, retryable)| RequestOutcome::GatewayRejected { reason, retryable }),
    }
}

/// Converts a gateway's rejection into its reason and whether it is retryable. Other failures become a
/// `RequestError`.
fn rejection(error: Error, attempt: Attempt<'_>) -> Result<(String, bool), RequestError> {
    let turned_away = match error {
        Error::Refused { code, text } => Ok((text.to_string(), code == RejectCode::Busy)),
        Error::NotSent(_) => Err(RequestError::Unreachable),
        _ => return Err(RequestError::Unknown),
    };
    if attempt.turned_away() { Err(RequestError::Unknown) } else { turned_away }
}

/// Converts a request to the binary protocol.
fn message(
    on_behalf_of: SessionId,
    &ExchangeRequest { cl_ord_id, string, instrument, side, account, kind, .. }: &ExchangeRequest,
) -> Request {
    let text = |id: ClOrdId| id.text().as_bytes().into();
    let (request_id, order_id) =
        (string.map_or_else(|| text(cl_ord_id), |string| string.bytes().into()), OrderId(0));
    let listed = |order: &AttributedTerms| {
        let named = order.attributes.restated();
        named.iter().map(|(attribute, value)| AttributeValue::new(attribute, value)).collect()
    };
    match kind {
        RequestKind::New(order, amount) => {
            let mut terms = OrderTerms::from(order.requested());
            if amount.is_some() {
                terms.quantity = Qty(0);
            }
            let amount = amount.unwrap_or(Money(0));
            if order.attributes.is_empty() {
                return NewOrder { account, amount, on_behalf_of, ..NewOrder::new(request_id, terms) }.into();
            }
            let new = AttributedOrder::new(request_id, terms, listed(&order));
            AttributedOrder { account, amount, on_behalf_of, ..new }.into()
        }
        RequestKind::Cancel(order) => {
            CancelOrder { instrument, side, order_id, on_behalf_of, request_id, original_id: text(order) }
                .into()
        }
        RequestKind::Replace(original, order) => {
            let (terms, original_id) = (order.requested().into(), text(original));
            if order.attributes.restated().is_empty() {
                return ReplaceOrder { terms, order_id, on_behalf_of, request_id, original_id }.into();
            }
            let AttributedOrder { terms, short_sale, attributes, parties, request_id, .. } =
                AttributedOrder::new(request_id, terms, listed(&order));
            AttributedReplace {
                terms,
                order_id,
                on_behalf_of,
                short_sale,
                attributes,
                parties,
                request_id,
                original_id,
            }
            .into()
        }
        RequestKind::CancelAll(CancelScope::Idempotent) => {
            IdempotentMassCancel { instrument, on_behalf_of, request_id }.into()
        }
        RequestKind::CancelAll(scope) => {
            let all = MassCancel { on_behalf_of, ..MassCancel::new(request_id, MassScope::Session) };
            match scope {
                CancelScope::Session | CancelScope::Idempotent => all,
                CancelScope::Participant { only, trading } => MassCancel {
                    scope: MassScope::Participant,
                    order_id: only.unwrap_or(OrderId(0)),
                    trading,
                    ..all
                },
                CancelScope::Instrument => {
                    MassCancel { scope: MassScope::Instrument, subject: instrument.0, ..all }
                }
                CancelScope::SessionAfter { ms, is_of_node } => MassCancel {
                    delayed: true,
                    own_switch: is_of_node,
                    delay_ms: u32::try_from(ms).unwrap_or(u32::MAX),
                    ..all
                },
            }
            .into()
        }
    }
}

/// Sends ledger operations and returns the outcome of each. They are sent on behalf of `owner`, which is an API key
/// stored in the log or the session itself. `code_of` looks up currency codes. For `in_order`, see
/// [`Operations::in_order`].
pub(super) async fn request_operations(
    client: &Client,
    owner: SessionId,
    doubts: &Doubts,
    operations: &[OwnedOperation],
    in_order: bool,
    code_of: impl Fn(CurrencyId) -> Option<CurrencyCode>,
) -> Vec<Result<LedgerOutcome, RequestError>> {
    let for_key =
        |key| operations.iter().map(move |it| it.clone().with(&ActsFor { key, is_over_quota: 0 })).collect();
    let acted: Option<Vec<_>> = Some(owner).filter(|owner| owner.is_key()).map(for_key);
    let attempts: Vec<_> =
        operations.iter().map(|operation| doubts.attempt(owner, operation.get().id())).collect();
    let sent = acted.as_deref().unwrap_or(operations).iter().enumerate();
    let sent = sent.map(|(at, operation)| Operation { begins_request: at == 0, ..operation.get() });
    let results =
        client.send_operations(if in_order { Operations::in_order(sent) } else { sent.collect() }).await;
    // Cache the last currency lookup, since most operations of a request share a currency.
    let mut last = (CurrencyId(0), None);
    let outcome = |(result, attempt): (Result<OperationResult, Error>, Attempt<'_>)| match result {
        Ok(result) => {
            attempt.answered();
            let currency = result.first.currency;
            if last.0 != currency {
                last = (currency, code_of(currency));
            }
            Ok(LedgerOutcome::Reported(Box::new(LedgerReport { currency: last.1, ..ledger_report(&result) })))
        }
        Err(error) => rejection(error, attempt)
            .map(|(reason, retryable)| LedgerOutcome::GatewayRejected { reason, retryable }),
    };
    results.into_iter().zip(attempts).map(outcome).collect()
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
        currency: None,
        balances: balances.flatten().collect(),
    }
}
