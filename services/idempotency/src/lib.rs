//! The header Idempotency-Key, the same for orders, transfers and payments: how a key is read, and what the answer is if it
//! was used before.
//!
//! | the key comes again | answer |
//! |---|---|
//! | with the same request | as the first time |
//! | with another request | 422 |
//! | while the first request is in progress | 409 or 429, with `Retry-After` |
//!
//! Each service remembers its requests in its own way: the exchange in the log, payments in their database.

#![forbid(unsafe_code)]

/// The name of the header.
pub const HEADER: &str = "Idempotency-Key";

/// What differs between services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The longest key.
    pub longest: usize,
    /// The HTTP status while the first request with a key is in progress.
    pub in_progress: u16,
}

/// Why a request with a key is not carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The header's value is no key.
    #[error("an Idempotency-Key has 1 to {longest} ASCII characters and no spaces; it may be quoted")]
    Malformed {
        /// The longest key.
        longest: usize,
    },
    /// The key was used for another request.
    #[error("this Idempotency-Key was used before, for another request: give each request its own")]
    Reused,
    /// The first request with the key has no answer yet.
    #[error("a request with this Idempotency-Key is in progress: repeat it in a second to get its answer")]
    InProgress {
        /// The HTTP status.
        status: u16,
    },
}

impl Refusal {
    /// The HTTP status.
    #[must_use]
    pub fn status(self) -> u16 {
        match self {
            Self::Malformed { .. } => 400,
            Self::Reused => 422,
            Self::InProgress { status } => status,
        }
    }

    /// What is wrong, for programs.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::Malformed { .. } => "invalidField",
            Self::Reused => "idempotencyKeyReused",
            Self::InProgress { .. } => "requestInProgress",
        }
    }

    /// Seconds after which the same request gets its answer.
    #[must_use]
    pub fn retry_after(self) -> Option<u64> {
        matches!(self, Self::InProgress { .. }).then_some(1)
    }
}

impl Rules {
    /// Reads the header's value. A quoted key is the same as the key alone.
    ///
    /// # Errors
    /// It is no key.
    pub fn read(self, value: &[u8]) -> Result<String, Refusal> {
        let text = std::str::from_utf8(value).map_err(|_| self.malformed())?.trim();
        let key = unquote(text).unwrap_or_else(|| text.to_owned());
        if self.allow(&key) { Ok(key) } else { Err(self.malformed()) }
    }

    /// Whether a text without quotes is a key.
    #[must_use]
    pub fn allow(self, key: &str) -> bool {
        (1..=self.longest).contains(&key.len()) && key.bytes().all(|b| b.is_ascii_graphic())
    }

    fn malformed(self) -> Refusal {
        Refusal::Malformed { longest: self.longest }
    }

    /// The refusal while the first request is in progress.
    #[must_use]
    pub fn in_progress(self) -> Refusal {
        Refusal::InProgress { status: self.in_progress }
    }
}

/// The earlier request with a key if it was the same one; `None` if this is the first.
///
/// # Errors
/// The key was used for another request.
pub fn repeated<T>(earlier: Option<T>, is_same: impl FnOnce(&T) -> bool) -> Result<Option<T>, Refusal> {
    match earlier {
        Some(earlier) if !is_same(&earlier) => Err(Refusal::Reused),
        earlier => Ok(earlier),
    }
}

/// The text of a value in quotes, as structured fields have it (RFC 8941); `None` if it is no such value.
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
        // No structured field: then the key itself has quotes.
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
        assert_eq!(repeated(Some(1), |first| *first == 2).map_err(Refusal::status), Err(422));
        let refusal = RULES.in_progress();
        assert_eq!(
            (refusal.status(), refusal.code(), refusal.retry_after()),
            (409, "requestInProgress", Some(1))
        );
    }
}
