//! Debts and their write-offs, and the forms by which finance decides about a dispute or releases held money.

use super::access::Role;
use super::html::{hidden, money, table};
use super::payments::moment;
use super::{Failure, Form, Pages, Visitor, encode, field, reason, redirect, statements};
use crate::bookings::Author;
use crate::database::{Connection, debtors};
use crate::decisions::{self, DisputeDecision, ReleaseRequest};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::pay_in::{Order, OrderStatus};
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use std::collections::BTreeSet;

fn form(visitor: &Visitor, action: &str, fields: &Html, button: &str) -> Html {
    html! {
        form.act method="post" action=(action) {
            (visitor.token())
            (fields)
            label.wide { "Reason" input name="reason" required maxlength="400"; }
            button { (button) }
        }
    }
}

/// Authorizes a finance form, stores its decision through `work`, and redirects to `next`.
async fn decide(
    pages: &Pages,
    visitor: &Visitor,
    body: &[u8],
    next: &str,
    work: impl FnOnce(&mut Connection, &Form, &Author) -> anyhow::Result<()> + Send + 'static,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/debts")?;
    let form = visitor.form(body)?;
    let author = Author { name: visitor.member.name.clone(), reason: reason(&form)? };
    let done = pages.0.app.database.run(move |connection| work(connection, &form, &author)).await;
    done.map_err(|error| Failure::new(StatusCode::CONFLICT, &format!("{error:#}")))?;
    pages.0.app.wake.notify_one();
    Ok(redirect(next))
}

pub(super) async fn debts(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/debts")?;
    let row = |debt: &Debtor| {
        let currency = debt.currency;
        let fields = html! {
            (hidden("account", &debt.account))
            (hidden("currency", currency))
            label { "Amount" input name="amount" value=(debt.owed.to_text(currency)) required inputmode="decimal"; }
        };
        let action = match &debt.write_off {
            Some((amount, _)) => html! { (money(*amount, currency)) " are being written off" },
            None => form(&visitor, "/debts/write-off", &fields, "Write off"),
        };
        vec![
            moment(debt.since),
            statements::link_to(&debt.account, currency),
            money(debt.owed, currency),
            action,
        ]
    };
    let rows: Vec<_> = pages.0.reader.run(debtors::list).await?.iter().map(row).collect();
    let content = html! {
        @if rows.is_empty() {
            p.good { "Nobody owes money." }
        } @else {
            (table(&["Since (UTC)", "Seller", "Debt", ""], &rows))
        }
    };
    Ok(visitor.page("Debts", "/debts", &content))
}

pub(super) async fn write_off(
    State(pages): State<Pages>,
    visitor: Visitor,
    body: Bytes,
) -> Result<Response, Failure> {
    let now = pages.0.app.now();
    decide(&pages, &visitor, &body, "/debts", move |connection, form, author| {
        let wanted = ["currency", "amount"].map(|name| Some(field(form, name)));
        decisions::write_off(connection, field(form, "account"), wanted, author, now).map(drop)
    })
    .await
}

/// The forms that apply to a dispute.
pub(super) fn dispute_forms(visitor: &Visitor, dispute: &Dispute) -> Html {
    if visitor.require(Role::Finance, "/debts").is_err() {
        return Html::default();
    }
    let action = format!("/disputes/{}/decide", encode(&dispute.id));
    let orders: BTreeSet<_> =
        dispute.parts.iter().filter(|part| !part.is_unowned()).map(|part| &part.order).collect();
    let returned = html! {
        label { "Returned in all, in " (dispute.currency) input name="returned" required inputmode="decimal"; }
    };
    let order =
        html! { label { "Order" select name="order" { @for order in &orders { option { (order) } } } } };
    html! {
        @if dispute.needs_returned_amount() { (form(visitor, &action, &returned, "Give back")) }
        @if orders.len() > 1 { (form(visitor, &action, &order, "Assign to this order")) }
    }
}

pub(super) async fn dispute(
    State(pages): State<Pages>,
    visitor: Visitor,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Failure> {
    let app = &pages.0.app;
    let (clearing, keeps_commission, now) = (app.clearing(), app.policies.keeps_commission(), app.now());
    decide(&pages, &visitor, &body, &format!("/disputes/{}", encode(&id)), move |connection, form, author| {
        let decision = match form.get("order") {
            Some(order) => DisputeDecision::Order(order.clone()),
            None => DisputeDecision::Returned(field(form, "returned").to_owned()),
        };
        decisions::dispute(connection, &id, &decision, author, &clearing, keeps_commission, now)
    })
    .await
}

/// The form that releases an order's held money, if the visitor may use it.
pub(super) fn release_form(visitor: &Visitor, checkout: &str, order: &Order) -> Html {
    let is_refused = order.release_refusal().is_some();
    let is_possible = order.status == OrderStatus::Success
        && !order.held_amount().is_zero()
        && (order.hold.is_some() || is_refused);
    if !is_possible || visitor.require(Role::Finance, "/debts").is_err() {
        return Html::default();
    }
    // An order whose money the policy holds back has no releases yet.
    let name = order.hold.clone().unwrap_or_default().next_name("staff");
    let fields = html! {
        (hidden("order", &order.id))
        (hidden("release", name))
        label { "Amount of " (order.id) input name="amount" placeholder="the rest" inputmode="decimal"; }
        @if is_refused { label { "To the account" input name="recipient" required maxlength="128"; } }
    };
    let button = if is_refused { "Book elsewhere" } else { "Release to the seller" };
    form(visitor, &format!("/payments/{}/release", encode(checkout)), &fields, button)
}

pub(super) async fn release(
    State(pages): State<Pages>,
    visitor: Visitor,
    Path(id): Path<String>,
    body: Bytes,
) -> Result<Response, Failure> {
    let (clearing, now) = (pages.0.app.clearing(), pages.0.app.now());
    decide(&pages, &visitor, &body, &format!("/payments/{}", encode(&id)), move |connection, form, author| {
        // The name is stored in the wallet's log, which must not hold free text.
        let number: u32 = field(form, "release").trim_start_matches("staff/").parse()?;
        let [amount, recipient] =
            ["amount", "recipient"].map(|name| Some(field(form, name)).filter(|text| !text.is_empty()));
        let name = format!("staff/{number}");
        let wanted = ReleaseRequest { order: field(form, "order"), name: Some(&name), amount, recipient };
        decisions::release(connection, wanted, author, &clearing, now)
    })
    .await
}
