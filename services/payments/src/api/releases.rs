//! The endpoint that releases held money. It only validates and stores the release; the executor moves the money.

use super::Api;
use super::checkouts::{find_by_order, unknown};
use super::once::{IdempotencyKey, REPEATED, Request};
use super::problem::Problem;
use super::requests::{self, NewRelease, payable};
use super::responses::{PaymentOrder, json};
use super::values::Id;
use crate::database::{Connection, checkouts};
use crate::pay_in::ReleaseError;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::Response;

/// Release the held money of a payment order
///
/// The id in the path is that of an order that was created with `hold`.
#[utoipa::path(
    post, path = "/v1/payments/{id}/releases", tag = "Payments", operation_id = "createRelease",
    params(("id" = Id, Path, example = "o-1"), IdempotencyKey),
    request_body(content = NewRelease, example = json!({"release_id": "delivered"})),
    responses(
        (status = 201, description = "The release is stored.", body = PaymentOrder),
        (status = 200, description = REPEATED, body = PaymentOrder),
    ),
)]
pub(super) async fn create(
    State(api): State<Api>,
    headers: HeaderMap,
    Path(order): Path<String>,
    body: Bytes,
) -> Result<Response, Problem> {
    let (caller, clearing, now) = (api.caller(&headers)?, api.app.clearing(), api.app.now());
    let NewRelease { release_id: Id(id), amount } = requests::read(&body)?;
    let request =
        Request::new(caller.name.clone(), &format!("/v1/payments/{order}/releases"), &headers, &body, now)?;
    let work = move |connection: &mut Connection| {
        let before = find_by_order(connection, &caller, &order)?.ok_or_else(|| unknown("payment order"))?;
        let (mut checkout, currency) = (before.clone(), before.currency);
        let amount = amount.map(|amount| payable(&amount.0, currency)).transpose()?;
        let is_new = checkout.request_release(&id, &order, amount, now).map_err(|error| match error {
            ReleaseError::NotHeld | ReleaseError::NotRefused => {
                Problem::rejected("notHeld", "payment_order_id", error.to_string())
            }
            ReleaseError::NotPaid => Problem::rejected("notPaid", "payment_order_id", error.to_string()),
            ReleaseError::NameUsed => Problem::rejected("releaseExists", "release_id", error.to_string()),
            ReleaseError::TooMuch { left } => Problem::rejected(
                "releaseTooLarge",
                "amount",
                format!("{error}: {} {currency}", left.to_text(currency)),
            ),
        })?;
        checkouts::store(connection, &before, &checkout, &clearing, now)?;
        let shown = checkout.order(&order).map(|order| PaymentOrder::new(&checkout, order));
        Ok((if is_new { 201 } else { 200 }, json(shown).to_string()))
    };
    api.answer(request, work).await
}
