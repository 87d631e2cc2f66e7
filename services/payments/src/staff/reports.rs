//! The acceptance rate report, and the CSV export of payments.

use super::access::Role;
use super::html::{file, table, text};
use super::payments::{buyer, search_of};
use super::{Failure, Pages, Visitor, form_of};
use crate::database::Connection;
use crate::database::search::{self, Acceptance};
use crate::spreadsheet::{self, BYTE_ORDER_MARK, Cell};
use crate::time::Time;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::Response;
use maud::html;
use std::collections::BTreeMap;

const DAY: i64 = 24 * 3600 * 1000;
const DAYS: i64 = 30;
const MOST_DAYS: i64 = 400;
/// The number of payments read per chunk of a CSV export.
const PART_PAYMENTS: u32 = 1000;

pub(super) async fn payments_file(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/payments.csv")?;
    let query = form_of(query.unwrap_or_default().as_bytes());
    let search = search_of(&query, &visitor.member, pages.0.app.now());
    let mut search = search.map_err(|reason| Failure::new(StatusCode::BAD_REQUEST, &reason))?;
    (search.skip, search.limit) = (0, PART_PAYMENTS);
    let columns = [
        "time",
        "checkout_id",
        "payment_order_id",
        "buyer",
        "seller_account",
        "amount",
        "currency",
        "status",
        "provider",
    ];
    let (mut header, mut is_done) = (spreadsheet::header(&columns), false);
    let next_part = move |connection: &mut Connection| {
        if is_done {
            return Ok(None);
        }
        let found = search::search(connection, &search)?;
        is_done = found.len() < PART_PAYMENTS as usize;
        if let Some(last) = found.last() {
            // Resume from the last payment's timestamp, skipping those already seen in that millisecond. A
            // plain offset would keep growing, and new payments would shift it.
            let until = Some(Time(last.created_at.0 + 1));
            let seen = found.iter().filter(|found| found.created_at == last.created_at).count();
            let earlier = if until == search.until { search.skip } else { 0 };
            (search.until, search.skip) = (until, earlier + u32::try_from(seen).unwrap_or(PART_PAYMENTS));
        }
        let rows = spreadsheet::rows(found.iter().flat_map(payment_rows));
        Ok(Some([std::mem::take(&mut header), rows].concat()))
    };
    pages.stream("payments.csv", next_part).await
}

fn payment_rows(found: &search::Found) -> impl Iterator<Item = Vec<Cell>> {
    found.orders.iter().map(|order| {
        vec![
            Cell::text(found.created_at.to_string()),
            Cell::id(&found.id),
            Cell::id(&order.id),
            Cell::text(buyer(&found.buyer, None)),
            Cell::id(&order.seller),
            Cell::amount(order.amount, found.currency),
            Cell::text(found.currency.code()),
            Cell::text(&order.status),
            Cell::text(&found.provider),
        ]
    })
}

fn since(query: Option<&str>, now: Time) -> (i64, Time) {
    let query = form_of(query.unwrap_or_default().as_bytes());
    let days = query.get("days").and_then(|days| days.parse().ok()).unwrap_or(DAYS).clamp(1, MOST_DAYS);
    // Start at midnight, so that the oldest day is complete.
    (days, Time((now.0 / DAY - days + 1).max(0) * DAY))
}

fn rate(accepted: i64, tried: i64) -> String {
    let tenths = if tried > 0 { accepted * 1000 / tried } else { 0 };
    format!("{}.{} %", tenths / 10, tenths % 10)
}

pub(super) async fn acceptance(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    visitor.require(Role::Support, "/acceptance")?;
    let (days, since) = since(query.as_deref(), pages.0.app.now());
    let look = move |connection: &mut Connection| {
        Ok((search::acceptance(connection, since)?, search::declines(connection, since)?))
    };
    let (rates, declines) = pages.0.reader.run(look).await?;
    let mut totals: BTreeMap<(&str, &str), (i64, i64)> = BTreeMap::new();
    for Acceptance { provider, method, tried, accepted, .. } in &rates {
        let total = totals.entry((provider, method)).or_default();
        *total = (total.0 + tried, total.1 + accepted);
    }
    let cells = |provider: &str, method: &str, tried: i64, accepted: i64| {
        let [rate, tried] =
            [rate(accepted, tried), tried.to_string()].map(|it| html! { span.number { (it) } });
        vec![text(provider), text(method.replace('_', " ")), rate, tried]
    };
    let totals: Vec<_> = totals
        .iter()
        .map(|((provider, method), (tried, accepted))| cells(provider, method, *tried, *accepted))
        .collect();
    let declines: Vec<_> = declines
        .iter()
        .map(|(method, reason, count)| vec![text(reason.replace('_', " ")), text(method), text(count)])
        .collect();
    let of_day = |day: &Acceptance| {
        let mut row = cells(&day.provider, &day.method, day.tried, day.accepted);
        row.insert(0, html! { span.number { (day.day) } });
        row
    };
    let by_day: Vec<_> = rates.iter().map(of_day).collect();
    let content = html! {
        form.search {
            label { "Days" input type="number" name="days" min="1" max=(MOST_DAYS) value=(days); }
            button { "Show" }
        }
        @if rates.is_empty() {
            p {
                "The provider has reported no charge in this time. It must send the events "
                code { "charge.succeeded" } " and " code { "charge.failed" } "."
            }
        } @else {
            (table(&["Provider", "Method", "Accepted", "Tries"], &totals))
            @if !declines.is_empty() {
                h2 { "Why banks declined" }
                (table(&["Reason", "Method", "Times"], &declines))
            }
            h2 { "By day" }
            (table(&["Day (UTC)", "Provider", "Method", "Accepted", "Tries"], &by_day))
            @if visitor.may(Role::Finance) { p { a href={ "/acceptance.csv?days=" (days) } { "Download as CSV" } } }
        }
    };
    Ok(visitor.page("Acceptance", "/acceptance", &content))
}

pub(super) async fn acceptance_file(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/acceptance")?;
    let (_, since) = since(query.as_deref(), pages.0.app.now());
    let rates = pages.0.reader.run(move |connection| search::acceptance(connection, since)).await?;
    let row = |day: &Acceptance| {
        let (tried, accepted) = (day.tried.to_string(), day.accepted.to_string());
        [&day.day, &day.provider, &day.method, &tried, &accepted].map(Cell::text).to_vec()
    };
    let header = spreadsheet::header(&["day", "provider", "method", "tries", "accepted"]);
    Ok(file("acceptance.csv", [BYTE_ORDER_MARK, &header, &spreadsheet::rows(rates.iter().map(row))].concat()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_has_one_digit() {
        assert_eq!(
            [(0, 0), (1, 3), (3, 3)].map(|(accepted, tried)| rate(accepted, tried)),
            ["0.0 %", "33.3 %", "100.0 %"]
        );
    }
}
