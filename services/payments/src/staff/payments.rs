//! The payment search page, and the page of unusually slow payments.

use super::access::Member;
use super::html::{alert, table, text};
use super::{Failure, Form, Pages, Visitor, encode, form_of, movements};
use crate::database::search::{self, Found, Search, WaitsFor};
use crate::money::Amount;
use crate::time::Time;
use axum::extract::{RawQuery, State};
use axum::response::Response;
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
fn state(found: &Found) -> &'static str {
    let all = |status: &str| found.orders.iter().all(|order| order.status == status);
    if found.stopped.is_some() {
        "<span class=bad>stopped</span>"
    } else if all("SUCCESS") {
        "<span class=good>paid</span>"
    } else if found.is_paid {
        "<span class=wait>paid, seller not credited yet</span>"
    } else if all("FAILED") {
        "<span class=muted>not paid</span>"
    } else {
        "waits for the buyer"
    }
}

/// The buyer's name or e-mail address, or else the start of the shop's raw buyer details.
pub(super) fn buyer(info: &str) -> String {
    let value: serde_json::Value = serde_json::from_str(info).unwrap_or_default();
    let field = |name: &str| value.get(name).and_then(serde_json::Value::as_str);
    let known = field("name").or_else(|| field("email")).or(value.as_str());
    let shown =
        known.map_or_else(|| if value.is_null() { String::new() } else { info.to_owned() }, str::to_owned);
    shown.chars().take(80).collect()
}

/// Renders a timestamp to the second, with the full value as a tooltip.
pub(super) fn moment(time: Time) -> String {
    let full = time.to_string();
    format!("<span class=number title=\"{full}\">{} {}</span>", &full[..10], &full[11..19])
}

pub(super) fn link(id: &str) -> String {
    // Only short ids are kept on one line. Long ones may wrap.
    let class = if id.len() <= 24 { " class=id" } else { "" };
    format!("<a{class} href=\"/payments/{}\">{}</a>", encode(id), text(id))
}

fn row(found: &Found, member: &Member) -> Vec<String> {
    let visible = || found.orders.iter().filter(|order| member.sees(&order.seller));
    let amount: Amount = visible().map(|order| order.amount).sum();
    let mut sellers: Vec<&str> = visible().map(|order| order.seller.as_str()).collect();
    sellers.dedup();
    vec![
        moment(found.created_at),
        link(&found.id),
        format!("<span class=number>{} {}</span>", amount.to_text(found.currency), found.currency),
        text(buyer(&found.buyer)).to_string(),
        text(sellers.join(", ")).to_string(),
        state(found).to_owned(),
    ]
}

/// Renders a search form. `label` labels the text field, and `states` lists the state filter's (value, label)
/// pairs.
pub(super) fn search_form(query: &Form, label: &str, states: &[(&str, &str)]) -> String {
    let field = |name: &str| text(query.get(name).map(String::as_str).unwrap_or_default());
    let option = |(value, name): &(&str, &str)| {
        let is_chosen = query.get("state").map(String::as_str).unwrap_or_default() == *value;
        format!("<option value=\"{value}\"{}>{name}</option>", if is_chosen { " selected" } else { "" })
    };
    format!(
        "<form class=search role=search><label class=wide>{label}<input type=search name=q value=\"{}\"></label>\
         <label>Amount<input name=amount value=\"{}\" size=10 inputmode=decimal></label>\
         <label>From<input type=date name=from value=\"{}\"></label><label>Until<input type=date name=until value=\"{}\"></label>\
         <label>State<select name=state>{}</select></label><button class=main>Search</button></form>",
        field("q"),
        field("amount"),
        field("from"),
        field("until"),
        states.iter().map(option).collect::<String>()
    )
}

/// A link to `path` with the same query, and with another value for one field.
pub(super) fn query_link(path: &str, query: &Form, changed: &str, value: &str, name: &str) -> String {
    let mut link = form_urlencoded::Serializer::new(String::new());
    let kept = query
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .filter(|(name, _)| *name != changed);
    link.extend_pairs(kept.chain([(changed, value)]).filter(|(_, value)| !value.is_empty()));
    format!("<a href=\"{path}?{}\">{name}</a>", text(link.finish()))
}

/// Renders the pagination links for a page of `count` rows, and a CSV link if the visitor may export.
pub(super) fn list_links(
    visitor: &Visitor,
    [path, file]: [&str; 2],
    query: &Form,
    skip: u32,
    count: usize,
) -> String {
    let page = skip / PAGE;
    let link = |page: u32, name: &str| query_link(path, query, "page", &page.to_string(), name);
    let newer = if page > 0 { link(page - 1, "Newer") } else { String::new() };
    let older = if count == PAGE as usize { link(page + 1, "Older") } else { String::new() };
    let mut html = format!("<p>{newer} {older}</p>");
    if visitor.require(super::Role::Finance, file).is_ok() {
        html += &format!("<p>{}</p>", query_link(file, query, "page", "", "Download as CSV"));
    }
    html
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
        Err(reason) => {
            let content = form + &alert(reason);
            return Ok(visitor.page("Payments", "/", &content));
        }
    };
    let (skip, is_recent) = (search.skip, search.from.is_some() && !query.contains_key("from"));
    let look = move |connection: &mut crate::database::Connection| {
        let found = search::search(connection, &search)?;
        let others = if found.is_empty() { movements::with_id(connection, &search)? } else { Vec::new() };
        Ok((found, others))
    };
    let (found, others) = pages.0.reader.run(look).await?;
    let rows: Vec<Vec<String>> = found.iter().map(|found| row(found, member)).collect();
    let mut content = form;
    if rows.is_empty() {
        let hint = if is_recent { " in the last 90 days. Set From to look further back" } else { "" };
        content += &format!("<p>No payment was found{hint}.</p>");
        content += &movements::tables(&others, member);
    } else {
        content += &table(&["Time (UTC)", "Payment", "Amount", "Buyer", "Seller", "State"], &rows);
    }
    content += &list_links(&visitor, ["/", "/payments.csv"], &query, skip, rows.len());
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
        vec![link(id), moment(*since), duration(now.since(*since)), what.to_owned()]
    };
    let rows: Vec<Vec<String>> = waiting.iter().map(row).collect();
    let usual = format!(
        "<p>Usually 95 of 100 sellers have their money {} after the buyer has paid. A payment page opens within {}, and banks pay within {}.</p>",
        duration(usual),
        duration(PAGE_TIME),
        duration(BANK_TIME)
    );
    let content = if rows.is_empty() {
        format!("{usual}<p class=good>No payment takes longer.</p>")
    } else {
        format!("{usual}{}", table(&["Payment", "Waits since (UTC)", "For", "What"], &rows))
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
