//! Acceptance rates, and files for spreadsheets.

use super::access::Role;
use super::html::{file, table, text};
use super::payments::{buyer, search_of};
use super::{Failure, Pages, Visitor, form_of};
use crate::database::search::{self, Acceptance};
use crate::database::{Connection, statements};
use crate::reconciliation::report;
use crate::time::Time;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::Response;
use std::collections::BTreeMap;

const DAY: i64 = 24 * 3600 * 1000;
const DAYS: i64 = 30;
const MOST_DAYS: i64 = 400;
/// Payments of one file.
const MOST_ROWS: u32 = 50_000;

/// With this mark spreadsheets read a file as UTF-8.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// Writes a table that spreadsheets show as it is: no text becomes a formula, and no id a number.
fn csv_of(rows: impl IntoIterator<Item = Vec<String>>) -> Result<Vec<u8>, Failure> {
    let mut writer = csv::Writer::from_writer(BYTE_ORDER_MARK.to_vec());
    for row in rows {
        let written = writer.write_record(row.iter().map(|cell| report::as_text(cell)));
        written
            .map_err(|_| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "The table cannot be written."))?;
    }
    writer
        .into_inner()
        .map_err(|_| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "The table cannot be written."))
}

/// An id whose digits a spreadsheet would round or shorten is marked as text.
fn id_text(id: &str) -> String {
    let is_number = id.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'e' | b'E' | b'.'));
    if is_number && !id.is_empty() { format!("'{id}") } else { id.to_owned() }
}

fn header(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

pub(super) async fn payments_file(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/payments.csv")?;
    let query = form_of(query.unwrap_or_default().as_bytes());
    let search = search_of(&query, &visitor.member, pages.0.app.now());
    let mut search = search.map_err(|reason| Failure::new(StatusCode::BAD_REQUEST, &reason))?;
    (search.skip, search.limit) = (0, MOST_ROWS);
    let found = pages.0.reader.run(move |connection| search::search(connection, &search)).await?;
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
    let mut rows = vec![header(&columns)];
    for found in &found {
        for order in &found.orders {
            rows.push(vec![
                found.created_at.to_string(),
                id_text(&found.id),
                id_text(&order.id),
                buyer(&found.buyer),
                id_text(&order.seller),
                order.amount.to_text(found.currency),
                found.currency.to_string(),
                order.status.clone(),
                found.provider.clone(),
            ]);
        }
    }
    Ok(file("payments.csv", csv_of(rows)?))
}

pub(super) async fn mismatches_file(
    State(pages): State<Pages>,
    visitor: Visitor,
) -> Result<Response, Failure> {
    visitor.require(Role::Finance, "/mismatches")?;
    let found = pages.0.reader.run(statements::open_mismatches).await?;
    let table = report::csv_of(&found)
        .map_err(|_| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "The table cannot be written."))?;
    Ok(file("mismatches.csv", [BYTE_ORDER_MARK, &table].concat()))
}

fn since(query: Option<&str>, now: Time) -> (i64, Time) {
    let query = form_of(query.unwrap_or_default().as_bytes());
    let days = query.get("days").and_then(|days| days.parse().ok()).unwrap_or(DAYS).clamp(1, MOST_DAYS);
    // Whole days, so that the oldest one is complete.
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
    let mut html = format!(
        "<form class=search><label>Days<input type=number name=days min=1 max={MOST_DAYS} value={days}></label><button>Show</button></form>"
    );
    if rates.is_empty() {
        html += "<p>The provider has reported no charge in this time. It must send the events <code>charge.succeeded</code> and <code>charge.failed</code>.</p>";
        return Ok(visitor.page("Acceptance", "/acceptance", &html));
    }
    let mut totals: BTreeMap<(&str, &str), (i64, i64)> = BTreeMap::new();
    for Acceptance { provider, method, tried, accepted, .. } in &rates {
        let total = totals.entry((provider, method)).or_default();
        *total = (total.0 + tried, total.1 + accepted);
    }
    let cells = |provider: &str, method: &str, tried: i64, accepted: i64| {
        let numbers = [rate(accepted, tried), tried.to_string()]
            .map(|text| format!("<span class=number>{text}</span>"));
        [text(provider).to_string(), text(method.replace('_', " ")).to_string()]
            .into_iter()
            .chain(numbers)
            .collect::<Vec<_>>()
    };
    let rows: Vec<Vec<String>> = totals
        .iter()
        .map(|((provider, method), (tried, accepted))| cells(provider, method, *tried, *accepted))
        .collect();
    html += &table(&["Provider", "Method", "Accepted", "Tries"], &rows);
    if !declines.is_empty() {
        let row = |(method, reason, count): &(String, String, i64)| {
            vec![text(reason.replace('_', " ")).to_string(), text(method).to_string(), count.to_string()]
        };
        let rows: Vec<Vec<String>> = declines.iter().map(row).collect();
        html += &format!("<h2>Why banks declined</h2>{}", table(&["Reason", "Method", "Times"], &rows));
    }
    let row = |day: &Acceptance| {
        let mut row = cells(&day.provider, &day.method, day.tried, day.accepted);
        row.insert(0, format!("<span class=number>{}</span>", text(&day.day)));
        row
    };
    let rows: Vec<Vec<String>> = rates.iter().map(row).collect();
    html += &format!(
        "<h2>By day</h2>{}",
        table(&["Day (UTC)", "Provider", "Method", "Accepted", "Tries"], &rows)
    );
    if visitor.may(Role::Finance) {
        html += &format!("<p><a href=\"/acceptance.csv?days={days}\">Download as a table</a></p>");
    }
    Ok(visitor.page("Acceptance", "/acceptance", &html))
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
        vec![day.day.clone(), day.provider.clone(), day.method.clone(), tried, accepted]
    };
    let rows = std::iter::once(header(&["day", "provider", "method", "tries", "accepted"]));
    Ok(file("acceptance.csv", csv_of(rows.chain(rates.iter().map(row)))?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spreadsheet_gets_texts_and_no_formulas() {
        let row =
            ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "a,b", "a\"b", "12.50"].map(str::to_owned).to_vec();
        let written = String::from_utf8(csv_of([row]).expect("a table")).expect("UTF-8");
        assert_eq!(written, "\u{feff}'=1+1,'+1,'-1,'@SUM(A1),'\t=1,\"a,b\",\"a\"\"b\",12.50\n");
        assert_eq!(["0012", "1e5", "c-1", ""].map(id_text), ["'0012", "'1e5", "c-1", ""]);
    }

    #[test]
    fn a_rate_has_one_digit() {
        assert_eq!(
            [(0, 0), (1, 3), (3, 3)].map(|(accepted, tried)| rate(accepted, tried)),
            ["0.0 %", "33.3 %", "100.0 %"]
        );
    }
}
