//! The Idempotency-Key header. Orders, transfers and payments share this crate, so that they parse keys and
//! respond to reused keys in the same way.
//!
//! | the key is sent again | response |
//! |---|---|
//! | with the same request | the same as the first time |
//! | with a different request | 422 |
//! | while the first request is in progress | 409 or 429, with `Retry-After` |
//!
//! This crate stores nothing. The exchange records used keys in the log, and the payment service in its
//! database.

#![forbid(unsafe_code)]

/// The name of the header.
pub const HEADER: &str = "Idempotency-Key";

/// The service-specific parts of idempotency key handling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The maximum length of a key.
    pub longest: usize,
    /// The HTTP status while the first request with a key is in progress.
    pub in_progress: u16,
}

/// Why a request was rejected because of its idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The header's value is not a valid key.
    #[error("an Idempotency-Key has 1 to {longest} ASCII characters and no spaces; it may be quoted")]
    Malformed {
        /// The maximum length of a key.
        longest: usize,
    },
    /// The key was used for another request.
    #[error("this Idempotency-Key was used before, for another request: give each request its own")]
    Reused,
    /// The first request with this key has not completed yet.
    #[error("a request with this Idempotency-Key is in progress: repeat it in a second to get its answer")]
    InProgress {
        /// The HTTP status.
        status: u16,
    },
}

impl Rejection {
    /// The HTTP status.
    #[must_use]
    pub fn status(self) -> u16 {
        match self {
            Self::Malformed { .. } => 400,
            Self::Reused => 422,
            Self::InProgress { status } => status,
        }
    }

    /// The machine-readable error code.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::Malformed { .. } => "invalidField",
            Self::Reused => "idempotencyKeyReused",
            Self::InProgress { .. } => "requestInProgress",
        }
    }

    /// The value for `Retry-After` in seconds, or `None` if retrying cannot help.
    #[must_use]
    pub fn retry_after(self) -> Option<u64> {
        matches!(self, Self::InProgress { .. }).then_some(1)
    }
}

impl Rules {
    /// Parses the header's value. The quoted and unquoted forms of a key are equivalent.
    ///
    /// # Errors
    /// The value is not a valid key.
    pub fn read(self, value: &[u8]) -> Result<String, Rejection> {
        let text = std::str::from_utf8(value).map_err(|_| self.malformed())?.trim();
        let key = unquote(text).unwrap_or_else(|| text.to_owned());
        if self.allow(&key) { Ok(key) } else { Err(self.malformed()) }
    }

    /// Whether an already unquoted string is a valid key.
    #[must_use]
    pub fn allow(self, key: &str) -> bool {
        (1..=self.longest).contains(&key.len()) && key.bytes().all(|b| b.is_ascii_graphic())
    }

    fn malformed(self) -> Rejection {
        Rejection::Malformed { longest: self.longest }
    }

    /// The error for a retry that arrives while the first request is still in progress.
    #[must_use]
    pub fn in_progress(self) -> Rejection {
        Rejection::InProgress { status: self.in_progress }
    }
}

/// Checks a request against the `earlier` one with the same key. Returns the earlier request if this is a
/// retry of it, or `None` if the key is unused.
///
/// # Errors
/// The key was used for a different request.
pub fn repeated<T>(earlier: Option<T>, is_same: impl FnOnce(&T) -> bool) -> Result<Option<T>, Rejection> {
    match earlier {
        Some(earlier) if !is_same(&earlier) => Err(Rejection::Reused),
        earlier => Ok(earlier),
    }
}

/// Decodes a quoted structured-field string (RFC 8941). Returns `None` if the value is not one.
fn unquote(value: &str) -> Option<String> {
    let quoted = value.strip_prefix('"')?.strip_suffix('"')?;
    let (mut key, mut characters) = (String::with_capacity(quoted.len()), quoted.chars());
    while let Some(character) = characters.next() {
        key.push(match character {
            '"' => return None,
            '\\' => characters.next().filter(|escaped| matches!(escaped, '"' | '\\'))?,
            plain => plain,
        });
    }
    Some(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: Rules = Rules { longest: 8, in_progress: 409 };

    #[test]
    fn a_quoted_key_is_the_key() {
        for (value, key) in [
            ("a-1", "a-1"),
            ("\"a-1\"", "a-1"),
            (" a-1 ", "a-1"),
            ("\"a\\\"b\"", "a\"b"),
            ("\"12345678\"", "12345678"),
        ] {
            assert_eq!(RULES.read(value.as_bytes()).as_deref(), Ok(key), "{value}");
        }
        // These are not valid RFC 8941 strings, so the quotes count as part of the key.
        for value in ["\"a", "\"", "\"a\"b\"", "\"a\\b\""] {
            assert_eq!(RULES.read(value.as_bytes()).as_deref(), Ok(value));
        }
        for value in [&b""[..], b"\"\"", b"a b", b"123456789", "\u{e9}".as_bytes(), b"\xff"] {
            let refusal = RULES.read(value).expect_err("no key");
            assert!(refusal.status() == 400 && refusal.to_string().contains("1 to 8"), "{value:?}");
        }
    }

    #[test]
    fn a_key_stands_for_one_request() {
        assert_eq!(repeated(None::<u8>, |_| false), Ok(None));
        assert_eq!(repeated(Some(1), |first| *first == 1), Ok(Some(1)));
        assert_eq!(repeated(Some(1), |first| *first == 2).map_err(Rejection::status), Err(422));
        let refusal = RULES.in_progress();
        assert_eq!(
            (refusal.status(), refusal.code(), refusal.retry_after()),
            (409, "requestInProgress", Some(1))
        );
    }
}
