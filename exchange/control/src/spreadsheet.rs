//! Writes text into CSV (RFC 4180) so that it stays text.

/// Quotes a cell. A cell that a spreadsheet would evaluate as a formula is prefixed with an apostrophe.
#[must_use]
pub fn cell(text: &str) -> String {
    let is_number = {
        let digits = text.strip_prefix('-').unwrap_or(text);
        digits.starts_with(|c: char| c.is_ascii_digit())
            && digits.chars().all(|c| c.is_ascii_digit() || c == '.')
    };
    let mark = if !is_number && text.starts_with(['=', '+', '-', '@', '\t', '\r', '\n', '|', '%', '\'']) {
        "'"
    } else {
        ""
    };
    if text.contains([',', '"', '\r', '\n', ';', '\t']) {
        format!("\"{mark}{}\"", text.replace('"', "\"\""))
    } else {
        format!("{mark}{text}")
    }
}
