//! A gateway session over the binary protocol, available since rules version 6.
//!
//! The `client` crate does the transport: it batches the ledger operations of concurrent HTTP requests, and
//! fails over between gateways. This module translates requests and reports. An order request is resolved by
//! its last report, so that the response includes any immediate fills.

use super::ledger::LedgerOutcome;
use super::report::{LedgerReport, LedgerResult, ReportedBalance};
use super::request::{CancelScope, ExchangeRequest, RequestKind};
use super::{OwnedOperation, REQUEST_TIMEOUT, RequestError, SessionConfig};
use crate::pending::{AveragePrice, OrderReport, PendingRequests, RequestOutcome};
use client::{
    Answer, AttributeValue, AttributedOrder, AttributedReplace, CancelOrder, Client, ConditionalOrder,
    ConditionalReplace, Config, Connector, Error, ExecutionKind, ExecutionReport, IdempotentMassCancel,
    MassCancel, NewOrder, OperationResult, Operations, Outcome, RejectCode, ReplaceOrder, Report, Request,
    Stream,
};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use wire::attachment::TooOld;
use wire::batch::{HistoryId, Operation};
use wire::event::RejectReason;
use wire::keys::ActsFor;
use wire::stops::{StopLoss, Trail};
use wire::terms::MassScope;
use wire::{ClOrdId, CurrencyCode, CurrencyId, Money, OrderId, Seq, SessionId};

/// The timeout for one gateway. It leaves time to try another within [`REQUEST_TIMEOUT`].
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(2);

/// The most messages in flight on the node's trusted session, which carries the requests of all API keys
/// stored in the log. Gateways also limit these requests per participant.
const TRUSTED_IN_FLIGHT: usize = 4_096;

/// The most ledger batches in flight. That is enough for eight HTTP batch requests of maximum size, so the
/// node can keep accepting requests while earlier ones wait for the loggers to sync to disk.
const MAX_BATCHES: usize = 128;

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
        let (owner, id, event, outcome) = match report {
            Report::Execution(report) => return self.handle_execution(&report),
            Report::Rejected(report) if *report.text == *TooOld::TEXT.as_bytes() => {
                (report.on_behalf_of, report.request_id, report.event, RequestOutcome::TooOld)
            }
            Report::Rejected(report) => (
                report.on_behalf_of,
                report.request_id,
                report.event,
                RequestOutcome::EngineRejected { reason: report.reason, order: report.order_id },
            ),
            Report::MassCancelled(report) => (
                report.on_behalf_of,
                report.request_id,
                report.event,
                RequestOutcome::CancelledAll { orders: report.cancelled, event: report.event },
            ),
            _ => return,
        };
        if let Ok(id) = ClOrdId::key_of(&id) {
            self.pending.resolve_reported(self.owner(owner), id, Some(event), outcome);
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
            average: AveragePrice::Of(report.notional),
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
                Some(order.event),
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
    request: &ExchangeRequest,
) -> Result<RequestOutcome, RequestError> {
    let mut waiting = pending.register(owner, request.cl_ord_id).ok_or(RequestError::Duplicate)?;
    let message = message(owner, request).ok_or(RequestError::Unreachable)?;
    let answer = client.request(match request.first_attempt {
        Some(first_attempt) => Request::Dated { first_attempt, request: Box::new(message) },
        None => message,
    });
    let failure = async {
        let error = match answer.await {
            // This session is not allowed to act for `owner`, so the rejection is addressed to the session
            // itself. The request is registered under `owner`, so no report or event will match it. Return
            // the rejection here instead.
            Ok(Answer::Rejected(report))
                if report.on_behalf_of == SessionId(0)
                    && matches!(
                        report.reason,
                        RejectReason::NotPermitted | RejectReason::DropCopyOnly | RejectReason::Quarantined
                    ) =>
            {
                return Ok(RequestOutcome::EngineRejected { reason: report.reason, order: OrderId(0) });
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
        rejection(error).map(|(reason, retryable)| RequestOutcome::GatewayRejected { reason, retryable })
    };
    tokio::select! {
        biased;
        outcome = waiting.outcome() => outcome.ok_or(RequestError::Unknown),
        outcome = failure => outcome,
    }
}

/// Converts a gateway's rejection into its reason and whether it is retryable. Other failures become a
/// `RequestError`.
fn rejection(error: Error) -> Result<(String, bool), RequestError> {
    match error {
        Error::Refused { code, text } => Ok((text.to_string(), code == RejectCode::Busy)),
        Error::NotSent(_) => Err(RequestError::Unreachable),
        _ => Err(RequestError::Unknown),
    }
}

/// Converts a request to the binary protocol. Returns `None` for the kinds that only FIX sessions send.
fn message(
    on_behalf_of: SessionId,
    &ExchangeRequest { cl_ord_id, string, instrument, side, account, kind, .. }: &ExchangeRequest,
) -> Option<Request> {
    let text = |id: ClOrdId| id.text().as_bytes().into();
    let (request_id, order_id) =
        (string.map_or_else(|| text(cl_ord_id), |string| string.bytes().into()), OrderId(0));
    // Only gateways of rules 10 and later know the messages with a list of attributes, and no order has a newer
    // attribute before those rules are active.
    if let RequestKind::New(order, _)
    | RequestKind::NewForAmount(order, ..)
    | RequestKind::Replace(_, order, ..) = kind
        && order.attributes.iter().any(|(attribute, _)| attribute.since.has_contracts())
    {
        let named = order.attributes.restated().iter();
        let attributes = named.map(|(attribute, value)| AttributeValue::new(attribute, value)).collect();
        let new = AttributedOrder {
            account,
            on_behalf_of,
            ..AttributedOrder::new(request_id, order.requested().into(), attributes)
        };
        return Some(match kind {
            RequestKind::Replace(original, ..) => {
                let AttributedOrder { terms, short_sale, attributes, parties, request_id, .. } = new;
                let original_id = text(original);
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
            RequestKind::NewForAmount(.., (amount, _)) => AttributedOrder { amount, ..new }.into(),
            _ => new.into(),
        });
    }
    // Gateways of release 0.5.0 lack the messages with a list of attributes, so these conditions use their own.
    if let RequestKind::New(order, _) | RequestKind::Replace(_, order, ..) = kind
        && let named = order.attributes.restated()
        && !named.is_empty()
    {
        let terms = order.requested().into();
        let StopLoss { stop_price: stop_loss_price, limit: stop_loss_limit, .. } =
            named.stop_loss().unwrap_or_default();
        let Trail { ticks: trail_ticks, basis_points: trail_basis_points, .. } =
            named.trail().unwrap_or_default();
        return Some(match kind {
            RequestKind::Replace(order, ..) => ConditionalReplace {
                terms,
                order_id,
                on_behalf_of,
                stop_loss_price,
                stop_loss_limit,
                trail_ticks,
                trail_basis_points,
                request_id,
                original_id: text(order),
            }
            .into(),
            _ => ConditionalOrder {
                terms,
                account,
                on_behalf_of,
                stop_loss_price,
                stop_loss_limit,
                trail_ticks,
                trail_basis_points,
                request_id,
            }
            .into(),
        });
    }
    Some(match kind {
        RequestKind::New(order, _) => {
            NewOrder { account, on_behalf_of, ..NewOrder::new(request_id, order.terms.into()) }.into()
        }
        RequestKind::NewForAmount(order, _, (amount, _)) => {
            let terms = client::OrderTerms { quantity: wire::Qty(0), ..order.terms.into() };
            NewOrder { account, amount, on_behalf_of, ..NewOrder::new(request_id, terms) }.into()
        }
        RequestKind::Cancel(order) => {
            CancelOrder { instrument, side, order_id, on_behalf_of, request_id, original_id: text(order) }
                .into()
        }
        RequestKind::Replace(order, terms, ..) => ReplaceOrder {
            terms: terms.terms.into(),
            order_id,
            on_behalf_of,
            request_id,
            original_id: text(order),
        }
        .into(),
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
                CancelScope::Symbol => {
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
        RequestKind::Status | RequestKind::Ledger(_) => return None,
    })
}

/// Sends ledger operations and returns the outcome of each. They are sent on behalf of `key`, an API key
/// stored in the log, or else of the session itself. `code_of` looks up currency codes. For `in_order`, see
/// [`Operations::in_order`].
pub(crate) async fn request_operations(
    client: &Client,
    key: Option<SessionId>,
    operations: &[OwnedOperation],
    in_order: bool,
    code_of: impl Fn(CurrencyId) -> Option<CurrencyCode>,
) -> Vec<Result<LedgerOutcome, RequestError>> {
    let for_key =
        |key| operations.iter().map(move |it| it.clone().with(&ActsFor { key, is_over_quota: 0 })).collect();
    let acted: Option<Vec<_>> = key.map(for_key);
    let sent = acted.as_deref().unwrap_or(operations).iter().enumerate();
    let sent = sent.map(|(at, operation)| Operation { begins_request: at == 0, ..operation.get() });
    let results =
        client.send_operations(if in_order { Operations::in_order(sent) } else { sent.collect() }).await;
    // Cache the last currency lookup, since most operations of a request share a currency.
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
            rejection(error).map(|(reason, retryable)| LedgerOutcome::GatewayRejected { reason, retryable })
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
