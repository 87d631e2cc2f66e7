//! Debts and their write-offs, and the forms by which finance decides about a dispute.

use super::action::{Action, Input};
use super::html::{money, table};
use super::payments::moment;
use super::submission::Submission;
use super::{Failure, Pages, Visitor, encode, redirect, statements};
use crate::database::debtors;
use crate::decisions::{self, DisputeDecision};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::money::{Amount, Currency};
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use std::collections::BTreeSet;

/// Changes with every write-off, from the moment it is requested.
fn write_offs(debt: &Debtor) -> String {
    let requested = debt.write_off.as_ref().map_or(Amount::ZERO, |(amount, _)| *amount);
    (debt.written_off + requested).to_plain_text()
}

pub(super) async fn debts(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require_decider()?;
    let row = |debt: &Debtor| {
        let currency = debt.currency;
        let action = match &debt.write_off {
            Some((amount, _)) => html! { span.wait { (money(*amount, currency)) " are being written off" } },
            None => Action::new("/debts/write-off", "Write off")
                .effect(format!("{} no longer owes the amount, and the marketplace bears it.", debt.account))
                .about("account", &debt.account)
                .about("currency", currency)
                .seen(write_offs(debt))
                .input(
                    Input::amount("amount", format!("Amount ({currency})"))
                        .value(debt.owed.to_text(currency)),
                )
                .input(Input::reason("Reason"))
                .render(&visitor),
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
            (table(&["Since", "Seller", "Debt", ""], &rows))
        }
    };
    Ok(visitor.page("Debts", "/debts", &content))
}

pub(super) async fn write_off(form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let next = form.once(|connection, form| {
        let (account, code) = (form.field("account"), form.field("currency"));
        let debt = Currency::from_code(code).map(|currency| debtors::load(connection, account, currency));
        let debt = debt.transpose()?.flatten().filter(Debtor::is_in_debt).ok_or_else(|| {
            Failure::new(StatusCode::CONFLICT, &format!("The seller {account} no longer owes any {code}."))
        })?;
        form.require_unchanged(&write_offs(&debt))?;
        // A missing amount is rejected as malformed. It must not mean the whole debt.
        let amount = form.amount("amount").unwrap_or_default();
        let wanted = [Some(code), Some(amount.as_str())];
        decisions::write_off(connection, account, wanted, &form.author()?, form.pages.0.app.now())?;
        Ok("/debts".to_owned())
    });
    Ok(redirect(&next.await?))
}

/// The forms that apply to a dispute.
pub(super) fn dispute_forms(visitor: &Visitor, dispute: &Dispute) -> Html {
    if !visitor.may_decide() {
        return Html::default();
    }
    let path = format!("/disputes/{}/decide", encode(&dispute.id));
    let orders: BTreeSet<&str> =
        dispute.parts.iter().filter(|part| !part.is_unowned()).map(|part| part.order.as_str()).collect();
    let give_back = Action::new(&path, "Give back")
        .effect("The sellers get back what the provider has returned.")
        .input(Input::amount("returned", format!("Returned amount, in all ({})", dispute.currency)));
    let assign = Action::new(&path, "Assign to this order")
        .title("Assign to one order")
        .effect("That order's seller pays the fee, and the dispute up to the order's value.")
        .input(Input::choice("order", "Order", orders.iter().map(|order| (*order, *order))));
    let render = |form: Action| form.input(Input::reason("Reason")).render(visitor);
    html! {
        @if dispute.needs_returned_amount() { (render(give_back)) }
        @if orders.len() > 1 { (render(assign)) }
    }
}

pub(super) async fn dispute(Path(id): Path<String>, form: Submission) -> Result<Response, Failure> {
    form.visitor.require_decider()?;
    let next = form.once(move |connection, form| {
        let decision = match form.filled("order") {
            Some(order) => DisputeDecision::Order(order.to_owned()),
            // A missing amount is rejected as malformed.
            None => DisputeDecision::Returned(form.amount("returned").unwrap_or_default()),
        };
        let app = &form.pages.0.app;
        let (clearing, keeps_commission) = (app.clearing(), app.policies.keeps_commission());
        decisions::dispute(
            connection,
            &id,
            &decision,
            &form.author()?,
            &clearing,
            keeps_commission,
            app.now(),
        )?;
        Ok(format!("/disputes/{}", encode(&id)))
    });
    Ok(redirect(&next.await?))
}
