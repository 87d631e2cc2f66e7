//! CSV responses (RFC 4180). To prevent formula injection, a cell that a spreadsheet would evaluate is
//! prefixed with an apostrophe.

use axum::http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE, HeaderValue};
use axum::response::{IntoResponse, Response};
use exchange_control::spreadsheet;
use serde::Serialize;
use serde_json::Value;

/// Writes a header row and one row per record. All records must have the same fields.
///
/// If more pages follow, the `next` cursor goes in a response header and the file name ends in `-incomplete`.
/// A notice in the CSV itself would be mistaken for a record.
pub(crate) fn response<T: Serialize>(
    name: &'static str,
    columns: &[&str],
    records: &[T],
    next: Option<String>,
) -> Response {
    let row = |record: &T| {
        let record = serde_json::to_value(record).unwrap_or_default();
        columns.iter().map(|column| cell(&record[*column])).collect()
    };
    let mut response = spreadsheet::table(columns, records.iter().map(row)).into_response();
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/csv; charset=utf-8"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let suffix = if next.is_some() { "-incomplete" } else { "" };
    if let Some(next) = next.and_then(|next| HeaderValue::try_from(next).ok()) {
        headers.insert("lockstep-next", next);
    }
    if let Ok(disposition) = HeaderValue::from_str(&format!("attachment; filename=\"{name}{suffix}.csv\"")) {
        headers.insert(CONTENT_DISPOSITION, disposition);
    }
    response
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_stay_texts_and_numbers_stay_numbers() {
        let cell = |value: &Value| {
            let table = spreadsheet::table(&["a", "b"], [vec![cell(value), "1".to_owned()]]);
            let table = String::from_utf8(table).unwrap();
            table.strip_prefix("a,b\r\n").unwrap().strip_suffix(",1\r\n").unwrap().to_owned()
        };
        let cells = [
            ("order-1", "order-1"),
            ("-12.50", "-12.50"),
            ("=HYPERLINK(\"x\")", "\"'=HYPERLINK(\"\"x\"\")\""),
            ("-2+3", "'-2+3"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("+1", "'+1"),
            ("a,b", "\"a,b\""),
            ("a;=1", "\"a;=1\""),
            ("-", "'-"),
        ];
        for (text, expected) in cells {
            assert_eq!(cell(&text.into()), expected);
        }
        assert_eq!([cell(&Value::Null), cell(&7.into()), cell(&true.into())], ["", "7", "true"]);
        assert_eq!(cell(&serde_json::json!({ "a": "=1", "b": "2" })), r#""{""a"":""=1"",""b"":""2""}""#);
    }
}
