//! The forms by which finance refunds an order, releases its held money, or books that money elsewhere.

use super::action::{Action, Input};
use super::submission::{FORM_ID, Submission};
use super::{Failure, Visitor, encode, redirect};
use crate::database::{Connection, checkouts};
use crate::decisions::{self, RefundRequest, ReleaseRequest};
use crate::executor::App;
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::pay_in::{Checkout, Hold, Order, OrderStatus};
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use std::sync::Arc;

/// The value of a choice that the member has made explicitly.
const YES: &str = "yes";

/// Changes with every release and refund of the order.
fn state(checkout: &Checkout, order: &Order) -> String {
    let releases = order.hold.as_ref().map_or(0, |hold| hold.releases.len());
    let [held, refunded] = [order.held_amount(), checkout.refunded(&order.id)].map(Amount::to_plain_text);
    format!("{releases} {held} {refunded}")
}

fn action(checkout: &Checkout, order: &Order, path: &str, button: &'static str) -> Action {
    Action::new(format!("/payments/{}/{path}", encode(&checkout.id)), button)
        .title(format!("{button}: {}", order.id))
        .about("order", &order.id)
        .seen(state(checkout, order))
}

fn release_form(checkout: &Checkout, order: &Order) -> Option<Action> {
    let (currency, seller) = (checkout.currency, &order.seller);
    let held = Some(order.held_amount()).filter(|held| !held.is_zero())?;
    let amount = Input::amount("amount", format!("Amount ({currency})")).if_empty("all that is held");
    let is_held = format!("{} {currency} are held for {seller}.", held.to_text(currency));
    let form = if order.release_refusal().is_some() {
        let rejected = order.hold.as_ref().map_or(held, Hold::rejected_amount);
        action(checkout, order, "release", "Book elsewhere")
            .effect(format!(
                "{is_held} The amount goes to another account in place of the rejected release. This cannot be undone."
            ))
            .input(amount.value(rejected.to_text(currency)))
            .input(Input::account("recipient", "To the account"))
    } else {
        // Money that the policy holds back is released only at its time.
        order.hold.as_ref()?;
        action(checkout, order, "release", "Release to the seller")
            .effect(format!("{is_held} A release cannot be undone."))
            .input(amount)
    };
    Some(form.input(Input::reason("Reason")))
}

fn refund_form(checkout: &Checkout, order: &Order) -> Option<Action> {
    let (currency, seller) = (checkout.currency, &order.seller);
    let left = Some(order.amount - checkout.refunded(&order.id)).filter(|left| *left > Amount::ZERO)?;
    let mut form = action(checkout, order, "refund", "Refund")
        .effect(format!(
            "Up to {} {currency} can go back to the buyer. Held money pays first, and then {seller}. This cannot be undone.",
            left.to_text(currency)
        ))
        .input(Input::amount("amount", format!("Amount ({currency})")))
        .input(Input::choice("debt", "If the seller lacks the money", [("", "do not refund"), (YES, "book a debt")]));
    if order.redirections().next().is_some() {
        let options = [("", "is not refunded"), (YES, "is charged to the seller")];
        form = form.input(Input::choice("redirected", "Money that was booked elsewhere", options));
    }
    Some(form.input(Input::reason("Reason")))
}

/// The forms that the visitor may use on a checkout's orders. A disputed payment cannot be refunded.
pub(super) fn forms(visitor: &Visitor, checkout: &Checkout, is_disputed: bool) -> Html {
    let paid = checkout.orders.iter().filter(|order| order.status == OrderStatus::Success);
    html! {
        @for order in paid.filter(|_| visitor.may_decide()) {
            @let forms = [release_form(checkout, order), refund_form(checkout, order).filter(|_| !is_disputed)];
            @for form in forms.iter().flatten() { (form.render(visitor)) }
        }
    }
}

/// Checks that the form's order belongs to the checkout `id`, and is as its page has shown it.
fn require_unchanged(connection: &mut Connection, id: &str, form: &Submission) -> Result<(), Failure> {
    let checkout = checkouts::load(connection, id)?;
    let state = checkout.and_then(|checkout| Some(state(&checkout, checkout.order(form.field("order"))?)));
    form.require_unchanged(
        &state.ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "There is no such order."))?,
    )
}

/// Catches a mistyped recipient while the member can still correct it.
async fn require_account(app: &App, account: &str) -> Result<(), Failure> {
    match app.wallet.account(account).await {
        Ok(Some(_)) => Ok(()),
        Ok(None) => Err(Failure::new(
            StatusCode::BAD_REQUEST,
            &format!("To the account: the wallet shows no account \"{account}\". Check the spelling."),
        )),
        Err(answer) => Err(Failure::new(
            StatusCode::SERVICE_UNAVAILABLE,
            &format!("The wallet does not answer: {}.", answer.reason),
        )),
    }
}

pub(super) async fn release(Path(id): Path<String>, form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let app = Arc::clone(&form.pages.0.app);
    if let Some(recipient) = form.filled("recipient") {
        require_account(&app, recipient).await?;
    }
    let next = form.once(move |connection, form| {
        require_unchanged(connection, &id, form)?;
        let amount = form.amount("amount");
        let wanted = ReleaseRequest {
            order: form.field("order"),
            amount: amount.as_deref(),
            recipient: form.filled("recipient"),
        };
        decisions::release(connection, wanted, &form.author()?, &app.clearing(), app.now())?;
        Ok(format!("/payments/{}", encode(&id)))
    });
    Ok(redirect(&next.await?))
}

pub(super) async fn refund(Path(id): Path<String>, form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let next = form.once(move |connection, form| {
        require_unchanged(connection, &id, form)?;
        // The refund's id follows from the form's, so the provider's records identify a repeat even after a restore.
        let name = format!("staff-{}", &uuid_of(&["staff-refund", form.field(FORM_ID)])[..8]);
        let wanted = RefundRequest {
            order: form.field("order"),
            name: &name,
            // A missing amount is rejected as malformed. It must not mean the whole order.
            amount: &form.amount("amount").unwrap_or_default(),
            may_owe: form.field("debt") == YES,
            may_charge_redirected: form.field("redirected") == YES,
        };
        decisions::refund(connection, &form.pages.0.app, wanted, &form.author()?)?;
        Ok(format!("/payments/{}", encode(&id)))
    });
    Ok(redirect(&next.await?))
}
