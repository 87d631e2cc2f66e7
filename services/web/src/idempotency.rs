//! Idempotency keys for orders: a request that is retried with the same key executes only once. Header
//! parsing and the responses to reused keys are in the `idempotency_key` crate, which the payment service
//! shares.
//!
//! The key becomes the request's ClOrdID, so it is stored in the log. Any web node therefore recognises a
//! retry, even after a restart. [`ExecutedRequests`] records the outcome of every kind of request.

use crate::api::{Code, Problem};
use axum::http::{HeaderMap, StatusCode};
use exchange_messages::ClOrdId;
use idempotency_key::{Rejection, Rules, repeated};
use std::sync::atomic::{AtomicU64, Ordering};
use views::idempotency::{ExecutedRequests, KeyEncoding, encode_uuid, looks_like_uuid};
use views::order_ids::LongId;
use wire::{Nanos, SessionId};

/// The name of the Idempotency-Key header.
pub(crate) use idempotency_key::HEADER as IDEMPOTENCY_KEY;

const RULES: Rules = Rules { longest: 128, in_progress: 409 };

/// An idempotency key and its encodings as a ClOrdID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct IdempotencyKey {
    /// The key without quotes.
    pub(crate) text: String,
    /// The key in each [`KeyEncoding`], and last as the first web nodes encoded it. A stored order may have any of
    /// them. All four are equal for a short key.
    pub(crate) cl_ord_ids: [ClOrdId; 4],
}

impl IdempotencyKey {
    /// Parses the Idempotency-Key header, if present. The quoted and unquoted forms of a key are equivalent.
    pub(crate) fn of_header(headers: &HeaderMap) -> Result<Option<Self>, Problem> {
        let Some(value) = headers.get(IDEMPOTENCY_KEY) else { return Ok(None) };
        Ok(Self::new(&RULES.read(value.as_bytes())?))
    }

    /// Parses a key given in the request body's field `name`.
    pub(crate) fn of_field(name: &'static str, text: &str) -> Result<Self, Problem> {
        Self::new(text).ok_or_else(|| Problem::of_id(name, text))
    }

    /// The key with this text; `None` if it has invalid characters.
    pub(crate) fn new(text: &str) -> Option<Self> {
        ClOrdId::key_of(text.as_bytes()).ok().map(|key| {
            let verbatim = ClOrdId::new(text.as_bytes()).ok();
            let hashed = cl_ord_id_of(blake3::hash(text.as_bytes()));
            let unmarked = verbatim.filter(|_| !looks_like_uuid(text.as_bytes()));
            let printable = encode_uuid(text).or(unmarked).unwrap_or(hashed);
            let long = ClOrdId::encode(text.as_bytes()).ok().filter(ClOrdId::is_encoded);
            let is_attached = exchange_messages::strings::is_attached(text.as_bytes());
            let long = long.unwrap_or(printable);
            let cl_ord_ids =
                [if is_attached { key } else { long }, long, printable, verbatim.unwrap_or(hashed)];
            Self { text: text.to_owned(), cl_ord_ids }
        })
    }

    /// A key that stands for this one together with `request`. The log's record of a mass cancel does not say what
    /// else it did, so only the key can tell a retry from a different request.
    pub(crate) fn for_request(&self, request: &str) -> Self {
        let cl_ord_id = cl_ord_id_of(blake3::hash(format!("{request}\n{}", self.text).as_bytes()));
        Self { text: self.text.clone(), cl_ord_ids: [cl_ord_id; 4] }
    }

    /// The key's full text, if it must be sent along with the request because `cl_ord_id` holds only its
    /// hash.
    pub(crate) fn full_text_if_needed(&self, cl_ord_id: ClOrdId) -> Option<LongId> {
        (cl_ord_id.is_hashed() && cl_ord_id == self.cl_ord_ids[0]).then(|| LongId::new(&self.text))
    }

    /// The ClOrdID for a new request with this key.
    pub(crate) const fn cl_ord_id(&self, encoding: KeyEncoding) -> ClOrdId {
        self.cl_ord_ids[encoding as usize]
    }
}

/// Returns the earlier request that this one retries, or `None` if the key is unused.
///
/// # Errors
/// The key was used for a different request, according to `is_same`.
pub(crate) fn find_repeated<T>(
    executed: &ExecutedRequests<T>,
    session: SessionId,
    cl_ord_id: ClOrdId,
    is_same: impl FnOnce(&T) -> bool,
) -> Result<Option<&T>, Problem> {
    Ok(repeated(executed.get(session, cl_ord_id), |first| is_same(first))?)
}

impl From<Rejection> for Problem {
    fn from(rejection: Rejection) -> Self {
        let code = match rejection {
            Rejection::Malformed { .. } => Code::InvalidField,
            Rejection::Reused => Code::IdempotencyKeyReused,
            Rejection::InProgress { .. } => Code::RequestInProgress,
        };
        let status = StatusCode::from_u16(rejection.status()).unwrap_or(StatusCode::CONFLICT);
        let problem = Self::new(status, code, rejection.to_string());
        match rejection.retry_after() {
            Some(seconds) => problem.with_retry_after(Nanos(seconds * Nanos::SECOND.0)),
            None => problem.of(IDEMPOTENCY_KEY),
        }
    }
}

/// The error for an idempotency key that was already used for a different request.
pub(crate) fn reused() -> Problem {
    Rejection::Reused.into()
}

/// The error for a retry that arrives while the first request is still in progress.
pub(crate) fn in_progress() -> Problem {
    RULES.in_progress().into()
}

/// Generates ClOrdIDs for requests without an idempotency key. They are unique across web node processes.
#[derive(Debug)]
pub(crate) struct ClOrdIdGenerator {
    process_key: [u8; blake3::OUT_LEN],
    next: AtomicU64,
}

/// Crockford's base-32 alphabet, which omits easily confused letters.
const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

impl ClOrdIdGenerator {
    /// Creates a generator. `process_key` must be unique to this process.
    #[must_use]
    pub(crate) fn new(process_key: u64) -> Self {
        Self { process_key: blake3::hash(&process_key.to_le_bytes()).into(), next: AtomicU64::new(0) }
    }

    /// The next ClOrdID.
    pub(crate) fn next(&self) -> ClOrdId {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        cl_ord_id_of(blake3::keyed_hash(&self.process_key, &number.to_le_bytes()))
    }
}

pub(crate) fn cl_ord_id_of(hash: blake3::Hash) -> ClOrdId {
    let digits: Vec<u8> =
        hash.as_bytes()[..ClOrdId::MAX].iter().map(|byte| DIGITS[usize::from(byte % 32)]).collect();
    ClOrdId::new(&digits).expect("as many printable characters as it has")
}

#[cfg(test)]
mod tests {
    use super::*;
    use views::idempotency::{GRACE, HashedKeys, text_of};

    fn cl_ord_id(key: &str) -> Option<ClOrdId> {
        IdempotencyKey::new(key).map(|key| key.cl_ord_ids[1])
    }

    #[test]
    fn a_short_key_is_the_cl_ord_id_itself() {
        assert_eq!(cl_ord_id("order-1").map(|id| id.to_string()).as_deref(), Some("order-1"));
        assert_eq!([cl_ord_id(""), cl_ord_id("a\tb"), cl_ord_id(&"x".repeat(129))], [None; 3]);
    }

    #[test]
    fn every_key_is_shown_as_it_was_sent() {
        let keys = [
            "7f9c2ba4-e88f-4f4e-8d3b-2f1c0a9d6e55",
            "00000000-0000-1000-8000-000000000000",
            "ffffffff-ffff-7fff-bfff-ffffffffffff",
            "FFFFFFFF-FFFF-7FFF-BFFF-FFFFFFFFFFFF",
            "ffffffff-ffff-7fff-ffff-ffffffffffff",
            "\"quoted\"\\and=more",
            "~2345678901234567890",
            "a-key-with-more-than-twenty-characters",
        ];
        let known = HashedKeys::default();
        for (at, text) in keys.iter().enumerate() {
            let key = IdempotencyKey::new(text).expect("valid");
            if at < 3 {
                assert_eq!(text_of(key.cl_ord_ids[2]), *text, "without any memory");
            }
            for cl_ord_id in key.cl_ord_ids {
                known.remember(cl_ord_id, text);
                assert_eq!(known.get(cl_ord_id).unwrap_or_else(|| text_of(cl_ord_id)), *text);
            }
        }
        let shown = |key| text_of(cl_ord_id(key).expect("valid"));
        assert_eq!([3, 4].map(|at| shown(keys[at])), [3, 4].map(|at| keys[at].to_owned()), "long ids");
        assert!(shown(keys[7]).len() == ClOrdId::MAX);
    }

    #[test]
    fn a_quoted_key_is_the_key() {
        for (value, key) in [("\"a\\\"b\"", "a\"b"), ("a", "a"), ("\"a", "\"a")] {
            let value = axum::http::HeaderValue::from_str(value).expect("printable");
            let headers =
                HeaderMap::from_iter([(axum::http::HeaderName::from_static("idempotency-key"), value)]);
            let read = IdempotencyKey::of_header(&headers).expect("a key");
            assert_eq!(read.map(|read| read.text).as_deref(), Some(key));
        }
    }

    #[test]
    fn generated_ids_differ_between_processes() {
        let (one, other) = (ClOrdIdGenerator::new(1), ClOrdIdGenerator::new(2));
        assert!(one.next() != one.next() && one.next() != other.next());
    }

    #[test]
    fn another_request_with_the_same_key_is_refused() {
        let (session, key) = (SessionId(1), cl_ord_id("k").expect("valid"));
        let mut executed = ExecutedRequests::default();
        assert!(matches!(find_repeated(&executed, session, key, |_| false), Ok(None)));
        executed.insert(session, key, 7);
        assert!(matches!(find_repeated(&executed, session, key, |first| *first == 7), Ok(Some(7))));
        assert_eq!(find_repeated(&executed, session, key, |_| false).expect_err("other").status, 422);
        assert!(matches!(find_repeated(&executed, SessionId(2), key, |_| false), Ok(None)));
        executed.end_day(Nanos::SECOND, |_| false);
        executed.end_day(Nanos(2 * Nanos::SECOND.0), |_| false);
        executed.handle_time(GRACE);
        assert_eq!(executed.get(session, key), Some(&7), "24 hours have not passed");
        executed.handle_time(GRACE.saturating_add(Nanos::SECOND));
        assert!(matches!(find_repeated(&executed, session, key, |_| false), Ok(None)));
    }
}
