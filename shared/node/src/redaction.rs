//! Keeps passwords out of error messages about configuration files, which end up in logs and tickets.

/// Substrings that suggest that a configuration line holds a secret. `@` is included because it follows the
/// password in a URL.
const SIGNS: [&str; 8] = ["passw", "pwd", "secret", "token", "_key", "$argon2", "postgres", "@"];

/// Whether a line or value of a configuration must not be printed.
#[must_use]
pub fn may_hold_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    SIGNS.iter().any(|sign| text.contains(sign))
}

/// Formats an error from parsing `text`. The parser quotes the faulty line and value, so both are left out
/// if the line may hold a secret.
#[must_use]
pub fn describe_toml_error(error: &toml::de::Error, text: &str) -> String {
    // The parser quotes the last line for an error at the end of the file.
    let offset = error.span().map_or(0, |span| span.start).min(text.len().saturating_sub(1));
    let index = text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    let Some(line) = text.split('\n').nth(index).filter(|line| may_hold_secret(line)) else {
        return error.to_string().trim_end().to_owned();
    };
    let is_key = |key: &&str| key.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    let key = line.split_once('=').map(|(key, _)| key.trim()).filter(is_key);
    let key = key.map_or(String::new(), |key| format!(" ({key})"));
    let (number, reason) = (index + 1, without_value(error.message()));
    format!("TOML parse error at line {number}{key}, which is not shown as it may hold a secret: {reason}")
}

/// Removes the value from a message such as `invalid type: string "x", expected u32`.
fn without_value(message: &str) -> String {
    let starts = ["invalid type", "invalid value", "unknown variant"];
    if !starts.iter().any(|start| message.starts_with(start)) && !message.contains('@') {
        return message.to_owned();
    }
    match message.rsplit_once(", expected ") {
        Some((_, expected)) => format!("expected {expected}"),
        None => "its value is invalid".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn describe(line: &str) -> String {
        let text = format!("first = 1\n{line}\n");
        describe_toml_error(&toml::from_str::<BTreeMap<String, u8>>(&text).unwrap_err(), &text)
    }

    #[test]
    fn a_faulty_line_is_quoted_unless_it_may_hold_a_secret() {
        for line in [
            "database = \"postgres://anna:hunter2@db/payments",
            "database = \"\"\"postgres://anna:hunter2@db/payments",
            "database = postgres://anna:hunter2@db/payments",
            "first = \"https://anna:hunter2@shop\"",
            "Password = \"hunter2\"",
        ] {
            let message = describe(line);
            assert!(message.contains("line 2") && !message.contains("hunter2"), "{message}");
        }
        assert!(describe("count = many").contains("count = many"));
    }
}
