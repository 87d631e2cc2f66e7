//! The endpoint for refund requests. It only validates and stores the refund; the executor moves the money.

use super::Api;
use super::checkouts::{find_by_order, unknown};
use super::once::{IdempotencyKey, REPEATED, Request};
use super::problem::Problem;
use super::requests::{self, NewRefund, check_amount, payable};
use super::responses::{Refund, json};
use super::values::Id;
use crate::database::{Connection, checkouts, disputes};
use crate::pay_in::RefundError;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::Response;
use std::sync::Arc;

/// Refund a payment order
///
/// The id in the path is the order's. The seller is debited first, then the provider refunds the buyer.
#[utoipa::path(
    post, path = "/v1/payments/{id}/refunds", tag = "Payments", operation_id = "createRefund",
    params(("id" = Id, Path, example = "o-1"), IdempotencyKey),
    request_body(content = NewRefund, example = json!({"refund_id": "r-1", "amount": "2.50"})),
    responses(
        (status = 201, description = "The refund is stored.", body = Refund, example = json!({
            "refund_id": "r-1", "payment_order_id": "o-1", "amount": "2.50", "currency": "EUR", "refund_status": "REQUESTED", "failure_reason": null,
        })),
        (status = 200, description = REPEATED, body = Refund),
    ),
)]
pub(super) async fn create(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(order): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let (caller, app) = (api.caller(&headers)?, Arc::clone(&api.app));
    let (NewRefund { refund_id: Id(id), amount, allow_debt }, now) = (requests::read(&body)?, app.now());
    let request =
        Request::new(caller.name.clone(), &format!("/v1/payments/{order}/refunds"), &headers, &body, now)?;
    let work = move |connection: &mut Connection| {
        let before = find_by_order(connection, &caller, &order)?.ok_or_else(|| unknown("payment order"))?;
        let (mut checkout, currency) = (before.clone(), before.currency);
        let is_new = before.refunds.iter().all(|refund| refund.name != id);
        if is_new && disputes::is_disputed(connection, &before.id)? {
            let detail = "the buyer's bank has taken the money back: a refund would return it twice";
            return Err(Problem::rejected("disputed", "payment_order_id", detail));
        }
        // Reject an empty amount instead of treating it as absent, so that a blank form field cannot trigger
        // a full refund.
        let amount = amount.map(|amount| payable(&amount.0, currency)).transpose()?;
        let refund =
            checkout.request_refund(&id, &order, amount, now).cloned().map_err(|error| match error {
                RefundError::NotPaid => Problem::rejected("notPaid", "payment_order_id", error.to_string()),
                RefundError::NameUsed => Problem::rejected("refundExists", "refund_id", error.to_string()),
                RefundError::TooMuch { left } => Problem::rejected(
                    "refundTooLarge",
                    "amount",
                    format!("{error}: {} {currency}", left.to_text(currency)),
                ),
            })?;
        if is_new {
            check_amount(&*app.provider, checkout.amount_of(&refund), currency)?;
            let redirected = checkout.order(&order).map(|order| checkout.refunded_but_redirected(order));
            if let Some(redirected) = redirected.filter(|amount| !amount.is_zero()) {
                let detail = format!(
                    "the seller never got {} {currency} of it, because staff have sent that money to another account: refund less, or ask staff to refund it",
                    redirected.to_text(currency)
                );
                return Err(Problem::rejected("refundTooLarge", "amount", detail));
            }
            if allow_debt == Some(true) {
                checkout.allow_debt(&id);
            }
            checkouts::store(connection, &before, &checkout, &app.clearing(), now)?;
        }
        Ok((if is_new { 201 } else { 200 }, json(Refund::new(&checkout, &refund)).to_string()))
    };
    api.answer(request, work).await
}
