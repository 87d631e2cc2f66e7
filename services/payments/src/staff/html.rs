//! HTML helpers, without a template engine. All untrusted text must pass through [`text`], which escapes it.

use super::access::{Member, Role};
use crate::money::{Amount, Currency};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use std::fmt::{self, Display};

/// Security headers that forbid scripts, third-party resources and framing.
const SECURITY: [(HeaderName, &str); 4] = [
    (
        CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (REFERRER_POLICY, "no-referrer"),
    (CACHE_CONTROL, "no-store"),
];

/// The navigation entries: path, label and minimum role.
const PAGES: [(&str, &str, Role); 12] = [
    ("/", "Payments", Role::Support),
    ("/refunds", "Refunds", Role::Support),
    ("/disputes", "Disputes", Role::Support),
    ("/pay-outs", "Pay-outs", Role::Support),
    ("/statement", "Statements", Role::Support),
    ("/slow", "Slow", Role::Support),
    ("/stopped", "Stopped", Role::Support),
    ("/webhooks", "Webhooks", Role::Support),
    ("/debts", "Debts", Role::Finance),
    ("/mismatches", "Mismatches", Role::Finance),
    ("/bookings", "Bookings", Role::Finance),
    ("/acceptance", "Acceptance", Role::Support),
];

/// The opening tag of a rendered amount. `table` looks for it to right-align amount columns.
const AMOUNT: &str = "<span class=\"number amount\">";

/// Displays a value HTML-escaped, which is safe between tags and in quoted attributes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Text<T>(T);

/// Wraps a value so that it is HTML-escaped when formatted.
pub(super) fn text<T: Display>(value: T) -> Text<T> {
    Text(value)
}

impl<T: Display> Display for Text<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        struct Escape<'a, 'b>(&'a mut fmt::Formatter<'b>);
        impl fmt::Write for Escape<'_, '_> {
            fn write_str(&mut self, text: &str) -> fmt::Result {
                for character in text.chars() {
                    match character {
                        '&' => self.0.write_str("&amp;")?,
                        '<' => self.0.write_str("&lt;")?,
                        '>' => self.0.write_str("&gt;")?,
                        '"' => self.0.write_str("&quot;")?,
                        '\'' => self.0.write_str("&#39;")?,
                        // Bidirectional control characters could reorder the surrounding text.
                        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => self.0.write_str("\u{fffd}")?,
                        other => fmt::Write::write_char(self.0, other)?,
                    }
                }
                Ok(())
            }
        }
        fmt::write(&mut Escape(f), format_args!("{}", self.0))
    }
}

/// A page with this title and content. The navigation shows where `member` may go.
pub(super) fn page(title: &str, member: Option<&Member>, here: &str, form: &str, content: &str) -> Response {
    page_with(StatusCode::OK, title, member, here, form, content)
}

/// Renders a full page, including the navigation, with the given HTTP status.
pub(super) fn page_with(
    status: StatusCode,
    title: &str,
    member: Option<&Member>,
    here: &str,
    form: &str,
    content: &str,
) -> Response {
    let mut navigation = String::new();
    if let Some(member) = member {
        let links = PAGES.iter().filter(|(path, _, role)| member.role >= *role && may_open(member, path));
        for (path, name, _) in links {
            let current = if *path == here { " aria-current=page" } else { "" };
            navigation += &format!("<a href=\"{path}\"{current}>{name}</a>");
        }
        navigation = format!(
            "<nav>{navigation}<form method=post action=\"/logout\">{form}<button>Log out {}</button></form></nav>",
            text(&member.name)
        );
    }
    let html = format!(
        "<!doctype html><html lang=en><head><meta charset=utf-8><meta name=viewport content=\"width=device-width,initial-scale=1\">\
         <title>{0}</title><link rel=stylesheet href=\"/style.css\"></head><body>{navigation}<main><h1>{0}</h1>{content}</main></body></html>",
        text(title)
    );
    (status, SECURITY, [(CONTENT_TYPE, "text/html; charset=utf-8")], html).into_response()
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

/// Renders a table from cells that are already HTML. On narrow screens each row becomes a block, labelled
/// with the column names.
pub(super) fn table(columns: &[&str], rows: &[Vec<String>]) -> String {
    let heading = |(column, name): (usize, &&str)| {
        let is_amount = rows.iter().any(|row| row.get(column).is_some_and(|cell| cell.starts_with(AMOUNT)));
        format!("<th scope=col{}>{}</th>", if is_amount { " class=amounts" } else { "" }, text(name))
    };
    let head: String = columns.iter().enumerate().map(heading).collect();
    let row = |row: &Vec<String>| {
        let cell = |(name, cell): (&&str, &String)| format!("<td data-label=\"{}\">{cell}</td>", text(name));
        format!("<tr>{}</tr>", columns.iter().zip(row).map(cell).collect::<String>())
    };
    format!(
        "<table><thead><tr>{head}</tr></thead><tbody>{}</tbody></table>",
        rows.iter().map(row).collect::<String>()
    )
}

/// An amount with its currency.
pub(super) fn money(amount: Amount, currency: Currency) -> String {
    format!("{AMOUNT}{} {currency}</span>", amount.to_text(currency))
}

/// The name of a state or kind, such as `EVIDENCE_DUE`, in words.
pub(super) fn words_of(name: &str) -> String {
    text(name.to_lowercase().replace('_', " ").replace("pay out", "pay-out")).to_string()
}

/// A message that something went wrong.
pub(super) fn alert(message: impl Display) -> String {
    format!("<p class=\"note bad\" role=alert>{}</p>", text(message))
}

/// Renders a definition list from labels and HTML values, skipping labels without a value.
pub(super) fn facts(facts: &[(&str, Option<String>)]) -> String {
    let fact = |(name, value): &(&str, Option<String>)| {
        Some(format!("<dt>{}</dt><dd>{}</dd>", text(name), value.as_ref()?))
    };
    format!("<dl>{}</dl>", facts.iter().filter_map(fact).collect::<String>())
}

/// Serves the stylesheet. Its colours have a contrast ratio of at least 4.5 in both light and dark mode.
pub(super) async fn style() -> Response {
    ([(CONTENT_TYPE, "text/css; charset=utf-8"), (CACHE_CONTROL, "max-age=3600")], STYLE).into_response()
}

const STYLE: &str = include_str!("style.css");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_never_becomes_a_tag_or_leaves_an_attribute() {
        let hostile = "<script>alert('1')</script>\" onload=\"x & y\u{202e}";
        let escaped = text(hostile).to_string();
        assert!(!escaped.contains(['<', '>', '"', '\'', '\u{202e}']), "{escaped}");
        assert!(escaped.starts_with("&lt;script&gt;alert(&#39;1&#39;)") && escaped.contains("x &amp; y"));
        assert_eq!(text(12).to_string(), "12");
    }
}
