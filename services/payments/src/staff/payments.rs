//! The payment search page, and the page of unusually slow payments.

use super::access::Member;
use super::html::{alert, table, text};
use super::{Failure, Form, Pages, Visitor, encode, field, form_of, movements};
use crate::database::search::{self, Found, Search, WaitsFor};
use crate::money::Amount;
use crate::time::Time;
use axum::extract::{RawQuery, State};
use axum::response::Response;
use maud::{Html, html};
use std::time::Duration;

pub(super) const PAGE: u32 = 50;
/// How far back a search by text or amount looks if no start date is given.
const RECENT: Duration = Duration::from_secs(90 * 24 * 3600);
/// The number of recent payments sampled to estimate the usual time to credit a seller.
const SAMPLE: u32 = 1000;
/// A payment is listed as slow if crediting its seller takes longer than usual. This is the minimum for that
/// threshold, so a shorter wait is never listed.
const LEAST_USUAL: Duration = Duration::from_secs(5);
/// A payment is slow if its checkout session has not opened within `PAGE_TIME`, or the buyer's bank has not
/// paid within `BANK_TIME`.
const PAGE_TIME: Duration = Duration::from_secs(60);
const BANK_TIME: Duration = Duration::from_secs(24 * 3600);
const STATES: [(&str, &str); 5] =
    [("", "all"), ("paid", "paid"), ("open", "open"), ("failed", "not paid"), ("stopped", "stopped")];

/// Reads an amount as people type it: `12.50`, `12,50`, `1,234.50 EUR`.
pub(super) fn typed_amount(typed: &str) -> Option<Amount> {
    let kept: String = typed.chars().filter(|c| c.is_ascii_digit() || matches!(c, '.' | ',')).collect();
    let is_amount = |c: char| {
        c.is_ascii_digit() || matches!(c, '.' | ',' | ' ' | '\u{a0}' | '\'' | '$' | '€' | '£' | '¥')
    };
    if !typed.chars().all(|c| is_amount(c) || c.is_ascii_uppercase()) {
        return None;
    }
    let last = kept.rfind(['.', ',']);
    let point = last.filter(|at| {
        let sign = &kept[*at..=*at];
        // In `1,234` and `1.234.567` the separators group thousands. `12.500` is read as having three decimal
        // places.
        let is_group = kept.len() - at == 4 && (sign == "," || kept.matches(sign).count() > 1);
        !is_group || kept[..*at].contains(if sign == "," { '.' } else { ',' })
    });
    let digits = |part: &str| part.chars().filter(char::is_ascii_digit).collect::<String>();
    let plain = match point {
        Some(at) => format!("{}.{}", digits(&kept[..at]), digits(&kept[at..])),
        None => digits(&kept),
    };
    Amount::parse(&plain).ok()
}

/// The beginning of a day such as `2026-12-24`.
fn day(typed: &str) -> Option<Time> {
    Time::parse(&format!("{typed}T00:00:00Z"))
}

/// Builds a search from the query parameters, restricted to the sellers that `member` may see.
pub(super) fn search_of(query: &Form, member: &Member, now: Time) -> Result<Search, String> {
    let field = |name: &str| query.get(name).map(String::as_str).unwrap_or_default();
    let date = |name: &str| match field(name) {
        "" => Ok(None),
        typed => day(typed).map(Some).ok_or_else(|| format!("{typed:?} is not a day such as 2026-12-24.")),
    };
    let amount = match field("amount") {
        "" => None,
        typed => {
            Some(typed_amount(typed).ok_or_else(|| format!("{typed:?} is not an amount such as 12.50."))?)
        }
    };
    let is_filtered = amount.is_some() || !field("q").is_empty();
    let recent = now.before(RECENT);
    let page: u32 = field("page").parse().unwrap_or(0);
    Ok(Search {
        text: field("q").to_owned(),
        amount,
        from: date("from")?.or(is_filtered.then_some(recent)),
        // Add a day, because the `until` date is inclusive.
        until: date("until")?.map(|day| day.after(Duration::from_secs(24 * 3600))),
        state: field("state").to_owned(),
        sellers: member.sellers.clone(),
        skip: page.min(1000) * PAGE,
        limit: PAGE,
    })
}

/// The state of a payment in a word or two.
fn state(found: &Found) -> Html {
    let all = |status: &str| found.orders.iter().all(|order| order.status == status);
    html! {
        @if found.stopped.is_some() {
            span.bad { "stopped" }
        } @else if all("SUCCESS") {
            span.good { "paid" }
        } @else if found.is_paid {
            span.wait { "paid, seller not credited yet" }
        } @else if all("FAILED") {
            span.muted { "not paid" }
        } @else {
            "waits for the buyer"
        }
    }
}

/// The buyer's name or e-mail address, or else the start of the shop's raw buyer details. `email` is the checkout's
/// `buyer_email`.
pub(super) fn buyer(info: &str, email: Option<&str>) -> String {
    let value: serde_json::Value = serde_json::from_str(info).unwrap_or_default();
    let field = |name: &str| value.get(name).and_then(serde_json::Value::as_str);
    let known = field("name").or_else(|| field("email")).or(value.as_str()).or(email);
    let shown =
        known.map_or_else(|| if value.is_null() { String::new() } else { info.to_owned() }, str::to_owned);
    let shown: String = shown.chars().take(80).collect();
    match email {
        Some(email) if known != Some(email) => format!("{shown} ({email})"),
        _ => shown,
    }
}

/// Renders a timestamp to the second, with the full value as a tooltip.
pub(super) fn moment(time: Time) -> Html {
    let full = time.to_string();
    html! { span.number title=(full) { (&full[..10]) " " (&full[11..19]) " UTC" } }
}

pub(super) fn link(id: &str) -> Html {
    // Only short ids are kept on one line. Long ones may wrap.
    html! { a class=[(id.len() <= 24).then_some("id")] href={ "/payments/" (encode(id)) } { (id) } }
}

fn row(found: &Found, member: &Member) -> Vec<Html> {
    let visible = || found.orders.iter().filter(|order| member.sees(&order.seller));
    let amount: Amount = visible().map(|order| order.amount).sum();
    let mut sellers: Vec<&str> = visible().map(|order| order.seller.as_str()).collect();
    sellers.dedup();
    vec![
        moment(found.created_at),
        link(&found.id),
        html! { span.number { (amount.to_text(found.currency)) " " (found.currency) } },
        text(buyer(&found.buyer, found.buyer_email.as_deref())),
        text(sellers.join(", ")),
        state(found),
    ]
}

/// Renders a search form. `label` labels the text field, and `states` lists the state filter's (value, label)
/// pairs.
pub(super) fn search_form(query: &Form, label: &str, states: &[(&str, &str)]) -> Html {
    html! {
        form.search role="search" {
            label.wide { (label) input type="search" name="q" value=(field(query, "q")); }
            label { "Amount" input name="amount" value=(field(query, "amount")) size="10" inputmode="decimal"; }
            (period_fields(query))
            label { "State" select name="state" {
                @for (value, name) in states {
                    option value=(value) selected[field(query, "state") == *value] { (name) }
                }
            } }
            button.main { "Search" }
        }
    }
}

/// The fields for the first and the last day of a period.
pub(super) fn period_fields(query: &Form) -> Html {
    html! {
        label { "From" input type="date" name="from" value=(field(query, "from")); }
        label { "Until" input type="date" name="until" value=(field(query, "until")); }
    }
}

/// A link to `path` with the same query, and with another value for one field.
pub(super) fn query_link(path: &str, query: &Form, changed: &str, value: &str, name: &str) -> Html {
    let mut link = form_urlencoded::Serializer::new(String::new());
    let kept = query
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .filter(|(name, _)| *name != changed);
    link.extend_pairs(kept.chain([(changed, value)]).filter(|(_, value)| !value.is_empty()));
    html! { a href={ (path) "?" (link.finish()) } { (name) } }
}

/// Renders the pagination links for a page of `count` rows, and a CSV link if the visitor may export.
pub(super) fn list_links(
    visitor: &Visitor,
    [path, file]: [&str; 2],
    query: &Form,
    skip: u32,
    count: usize,
) -> Html {
    let page = skip / PAGE;
    let link = |page: u32, name: &str| query_link(path, query, "page", &page.to_string(), name);
    html! {
        p {
            @if page > 0 { (link(page - 1, "Newer")) }
            " "
            @if count == PAGE as usize { (link(page + 1, "Older")) }
        }
        @if visitor.require(super::Role::Finance, file).is_ok() {
            p { (query_link(file, query, "page", "", "Download as CSV")) }
        }
    }
}

pub(super) async fn list(
    State(pages): State<Pages>,
    visitor: Visitor,
    RawQuery(query): RawQuery,
) -> Result<Response, Failure> {
    let query = form_of(query.unwrap_or_default().as_bytes());
    let member = &visitor.member;
    let form = search_form(&query, "Any id, buyer or seller", &STATES);
    let search = match search_of(&query, member, pages.0.app.now()) {
        Ok(search) => search,
        Err(reason) => return Ok(visitor.page("Payments", "/", &html! { (form) (alert(reason)) })),
    };
    let (skip, is_recent) = (search.skip, search.from.is_some() && !query.contains_key("from"));
    let look = move |connection: &mut crate::database::Connection| {
        let found = search::search(connection, &search)?;
        let others = if found.is_empty() { movements::with_id(connection, &search)? } else { Vec::new() };
        Ok((found, others))
    };
    let (found, others) = pages.0.reader.run(look).await?;
    let rows: Vec<_> = found.iter().map(|found| row(found, member)).collect();
    let content = html! {
        (form)
        @if rows.is_empty() {
            p {
                "No payment was found"
                @if is_recent { " in the last 90 days. Set From to look further back" }
                "."
            }
            (movements::tables(&others, member))
        } @else {
            (table(&["Time", "Payment", "Amount", "Buyer", "Seller", "State"], &rows))
        }
        (list_links(&visitor, ["/", "/payments.csv"], &query, skip, rows.len()))
    };
    Ok(visitor.page("Payments", "/", &content))
}

fn duration(time: Duration) -> String {
    match time.as_secs() {
        0 => format!("{} ms", time.as_millis()),
        seconds @ 1..=119 => format!("{seconds} s"),
        seconds @ 120..=7199 => format!("{} minutes", seconds / 60),
        seconds @ 7200..=172_799 => format!("{} hours", seconds / 3600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

pub(super) async fn slow(State(pages): State<Pages>, visitor: Visitor) -> Result<Response, Failure> {
    visitor.require(super::Role::Support, "/slow")?;
    let now = pages.0.app.now();
    let look = move |connection: &mut crate::database::Connection| {
        let times = search::usual_times(connection, SAMPLE)?;
        let usual = times.get(times.len() * 95 / 100).copied().unwrap_or_default();
        let usual = Duration::from_millis(u64::try_from(usual).unwrap_or_default()).max(LEAST_USUAL);
        let before = |time: Duration| now.before(time);
        Ok((usual, search::slow(connection, [before(usual), before(PAGE_TIME), before(BANK_TIME)], 200)?))
    };
    let (usual, waiting) = pages.0.reader.run(look).await?;
    let row = |(id, since, what): &search::Waiting| {
        let what = match what {
            WaitsFor::Wallet => "The buyer has paid, and the seller waits for the money",
            WaitsFor::Page => "The provider has not opened a payment page",
            WaitsFor::Bank => "The buyer's bank has not sent the money",
        };
        vec![link(id), moment(*since), text(duration(now.since(*since))), text(what)]
    };
    let rows: Vec<_> = waiting.iter().map(row).collect();
    let content = html! {
        p {
            "Usually 95 of 100 sellers have their money " (duration(usual)) " after the buyer has paid. "
            "A payment page opens within " (duration(PAGE_TIME)) ", and banks pay within " (duration(BANK_TIME)) "."
        }
        @if rows.is_empty() {
            p.good { "No payment takes longer." }
        } @else {
            (table(&["Payment", "Waits since", "For", "What"], &rows))
        }
    };
    Ok(visitor.page("Slow payments", "/slow", &content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_read_as_people_type_them() {
        for (typed, expected) in [
            ("12.50", "12.5"),
            ("12,50", "12.5"),
            ("12", "12"),
            ("1,234.50 EUR", "1234.5"),
            ("1.234,50 €", "1234.5"),
            ("1,234", "1234"),
            ("1.234.567", "1234567"),
            ("12.500", "12.5"),
            ("$ 1'234.5", "1234.5"),
        ] {
            assert_eq!(typed_amount(typed), Amount::parse(expected).ok(), "{typed}");
        }
        for typed in ["", "EUR", "twelve", "-5", "12.50; DROP"] {
            assert_eq!(typed_amount(typed), None, "{typed}");
        }
    }
}
