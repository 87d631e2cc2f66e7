//! The page that lists the money in `payments-held` by order.

use super::access::Role;
use super::html::{money, table, text};
use super::payments::{link, moment};
use super::{Failure, Pages, Visitor, statements};
use crate::database::held_money::{self, HeldMoney};
use crate::executor::HELD;
use crate::exports;
use crate::money::{Amount, Currency};
use axum::extract::State;
use axum::response::Response;
use maud::{Html, html};
use std::collections::BTreeMap;

/// The page shows this many rows. The totals and the file cover all.
const MAX_ROWS: usize = 500;

fn row(held: &HeldMoney) -> Vec<Html> {
    let (seller, order) = match &held.order {
        Some((order, seller)) => (statements::link_to(seller, held.currency), text(order)),
        None => (Html::default(), text("a failed refund or a manual booking")),
    };
    let until = html! {
        @if held.is_rejected && held.amount > held.reserved {
            span.bad { "release rejected: needs a decision" }
        } @else if let Some(until) = held.until {
            (moment(until))
        }
    };
    let [amount, reserved] = [held.amount, held.reserved].map(|amount| money(amount, held.currency));
    vec![seller, order, link(&held.checkout), amount, reserved, until]
}

pub(super) async fn list(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/held")?;
    let all = pages.0.reader.run(held_money::list).await?;
    let mut totals = BTreeMap::<Currency, Amount>::new();
    for held in &all {
        *totals.entry(held.currency).or_default() += held.amount;
    }
    let rows: Vec<_> = all.iter().take(MAX_ROWS).map(row).collect();
    let content = html! {
        @if rows.is_empty() {
            p.good { "No money is held." }
        } @else {
            @for (currency, total) in totals { p { (money(total, currency)) " are in " (HELD) "." } }
            p {
                @if all.len() > MAX_ROWS { "These are the first " (MAX_ROWS) " of " (all.len()) " rows. " }
                a href="/held.csv" { "Download all as CSV" }
            }
            (table(&["Seller", "Order", "Payment", "Held", "Of which leaving", "Until"], &rows))
        }
    };
    Ok(visitor.page("Held money", "/held", &content))
}

pub(super) async fn file(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/held.csv")?;
    pages.stream("held.csv", exports::held()).await
}
