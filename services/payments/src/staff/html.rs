//! The layout of a page, and the elements that several pages share. Pages are built with `maud`, which escapes
//! everything that is not already [`Html`].

use super::access::{Member, Role};
use crate::money::{Amount, Currency};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};
use std::fmt::Display;

/// Security headers that forbid inline scripts, third-party resources and framing.
const SECURITY: [(HeaderName, &str); 4] = [
    (
        CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (REFERRER_POLICY, "no-referrer"),
    (CACHE_CONTROL, "no-store"),
];

/// The navigation entries: path, label and minimum role.
const PAGES: [(&str, &str, Role); 13] = [
    ("/", "Payments", Role::Support),
    ("/refunds", "Refunds", Role::Support),
    ("/disputes", "Disputes", Role::Support),
    ("/pay-outs", "Pay-outs", Role::Support),
    ("/statement", "Statements", Role::Support),
    ("/slow", "Slow", Role::Support),
    ("/stopped", "Stopped", Role::Support),
    ("/webhooks", "Webhooks", Role::Support),
    ("/held", "Held", Role::Finance),
    ("/debts", "Debts", Role::Finance),
    ("/mismatches", "Mismatches", Role::Finance),
    ("/bookings", "Bookings", Role::Finance),
    ("/acceptance", "Acceptance", Role::Support),
];

/// The opening tag of a rendered amount. `table` looks for it to right-align amount columns.
const AMOUNT: &str = "<span class=\"number amount\">";

/// A value as plain text, such as the content of a table's cell.
pub(super) fn text(value: impl Display) -> Html {
    html! { (value) }
}

/// The navigation of a logged-in member. `here` is the current page's path, and `token` the hidden input with
/// the CSRF token.
pub(super) fn navigation(member: &Member, here: &str, token: &Html) -> Html {
    html! {
        nav {
            @for (path, name, role) in PAGES {
                @if member.role >= role && may_open(member, path) {
                    a href=(path) aria-current=[(path == here).then_some("page")] { (name) }
                }
            }
            form method="post" action="/logout" { (token) button { "Log out " (member.name) } }
        }
    }
}

/// Renders a full page with the given HTTP status.
pub(super) fn page(status: StatusCode, title: &str, navigation: &Html, content: &Html) -> Response {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width,initial-scale=1";
                title { (title) }
                link rel="stylesheet" href="/style.css";
            }
            body { (navigation) main { h1 { (title) } (content) } }
        }
    };
    let page = without_direction_controls(&page.into_string());
    (status, SECURITY, [(CONTENT_TYPE, "text/html; charset=utf-8")], page).into_response()
}

/// Replaces bidirectional control characters, with which a customer's text could reorder the text around it.
fn without_direction_controls(page: &str) -> String {
    page.replace(|it| matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'), "\u{fffd}")
}

/// Whether `member` may open `path`. Members restricted to certain sellers cannot open pages that cover all
/// sellers.
pub(super) fn may_open(member: &Member, path: &str) -> bool {
    member.sellers.is_empty()
        || matches!(path, "/" | "/refunds" | "/disputes" | "/pay-outs" | "/statement" | "/stopped")
}

/// Builds a CSV download response.
pub(super) fn file(name: &str, content: impl Into<axum::body::Body>) -> Response {
    let disposition = format!("attachment; filename=\"{name}\"");
    let headers = [
        (CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
        (axum::http::header::CONTENT_DISPOSITION, disposition),
    ];
    (SECURITY, headers, content.into()).into_response()
}

/// Renders a table. On narrow screens each row becomes a block, labelled with the column names.
pub(super) fn table(columns: &[&str], rows: &[Vec<Html>]) -> Html {
    let has_amounts = |column: usize| {
        rows.iter()
            .any(|row| row.get(column).is_some_and(|cell| cell.clone().into_string().starts_with(AMOUNT)))
    };
    html! {
        table {
            thead { tr {
                @for (column, name) in columns.iter().enumerate() {
                    th scope="col" class=[has_amounts(column).then_some("amounts")] { (name) }
                }
            } }
            tbody {
                @for row in rows {
                    tr { @for (name, content) in columns.iter().zip(row) { (cell(name, content)) } }
                }
            }
        }
    }
}

/// On narrow screens a cell is a flex container. Its content is wrapped in one element, because each word and amount
/// would otherwise become a column of its own.
fn cell(column: &str, content: &Html) -> Html {
    let markup = content.clone().into_string();
    html! {
        td data-label=(column) class=[markup.starts_with(AMOUNT).then_some("amounts")] {
            @if !markup.is_empty() { div { (content) } }
        }
    }
}

/// An amount with its currency.
pub(super) fn money(amount: Amount, currency: Currency) -> Html {
    html! { span.number.amount { (amount.to_text(currency)) " " (currency) } }
}

/// The name of a state or kind, such as `EVIDENCE_DUE`, in words.
pub(super) fn words_of(name: &str) -> String {
    name.to_lowercase().replace('_', " ").replace("pay out", "pay-out")
}

/// A message that something went wrong.
pub(super) fn alert(message: impl Display) -> Html {
    html! { p.note.bad role="alert" { (message) } }
}

/// Renders a definition list, skipping labels without a value.
pub(super) fn facts(facts: &[(&str, Option<Html>)]) -> Html {
    html! { dl { @for (name, value) in facts { @if let Some(value) = value { dt { (name) } dd { (value) } } } } }
}

/// A hidden field of a form.
pub(super) fn hidden(name: &str, value: impl Display) -> Html {
    html! { input type="hidden" name=(name) value=(value); }
}

/// Serves the stylesheet. Its colours have a contrast ratio of at least 4.5 in both light and dark mode.
pub(super) async fn style() -> Response {
    ([(CONTENT_TYPE, "text/css; charset=utf-8"), (CACHE_CONTROL, "no-cache")], STYLE).into_response()
}

const STYLE: &str = include_str!("style.css");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_of_amounts_is_aligned_as_such() {
        let row = vec![text("a"), money(Amount::default(), Currency::from_code("EUR").expect("a currency"))];
        let table = table(&["Seller", "Amount"], &[row]).into_string();
        assert!(table.contains("<th scope=\"col\">Seller") && table.contains("\"amounts\""), "{table}");
    }

    #[test]
    fn text_cannot_reorder_its_surroundings() {
        assert_eq!(without_direction_controls("a\u{202e}b\u{2066}"), "a\u{fffd}b\u{fffd}");
    }
}
