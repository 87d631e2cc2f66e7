//! How orders' idempotency keys are stored as ClOrdIDs, and what the requests with those keys have done.

use exchange_messages::ClOrdId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, PoisonError};
use wire::{Nanos, SessionId};

/// How an idempotency key becomes a ClOrdID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyEncoding {
    /// A key that does not fit is hashed, and its text travels with the request.
    Any = 0,
    /// Common long forms are packed, and other keys that do not fit are hashed.
    Long = 1,
    /// Only 20 printable characters are allowed.
    Printable = 2,
}

impl KeyEncoding {
    pub(crate) const fn best(allows_long_ids: bool, allows_any_id: bool) -> Self {
        match (allows_long_ids, allows_any_id) {
            (_, true) => Self::Any,
            (true, false) => Self::Long,
            (false, false) => Self::Printable,
        }
    }
}

/// The first character of a ClOrdID that encodes a UUID, indexed by the UUID's version minus one.
const UUID_MARKS: &[u8; 8] = b"\"',~;=|\\";
/// The base-86 alphabet for UUIDs: the printable ASCII characters except `UUID_MARKS`.
const UUID_DIGITS: &[u8; 86] =
    b"!#$%&()*+-./0123456789:<>?@ABCDEFGHIJKLMNOPQRSTUVWXYZ[]^_`abcdefghijklmnopqrstuvwxyz{}";
const UUID_BASE: u128 = UUID_DIGITS.len() as u128;

/// Whether a ClOrdID could be mistaken for an encoded UUID.
pub fn looks_like_uuid(cl_ord_id: &[u8]) -> bool {
    cl_ord_id.len() == ClOrdId::MAX && UUID_MARKS.contains(&cl_ord_id[0])
}

/// Losslessly encodes a UUID as a 20-character ClOrdID. The first character gives the version. The other 19
/// hold the 122 bits that remain without the six version and variant bits.
pub fn encode_uuid(text: &str) -> Option<ClOrdId> {
    let digits: String = text.split('-').collect();
    let value = u128::from_str_radix(&digits, 16).ok().filter(|value| format_uuid(*value) == text)?;
    let version = usize::try_from(value >> 76 & 0xF).ok()?;
    let mark = *UUID_MARKS.get(version.checked_sub(1)?)?;
    if value >> 62 & 3 != 2 {
        return None;
    }
    let mut rest = value >> 80 << 74 | (value >> 64 & 0xFFF) << 62 | value & ((1 << 62) - 1);
    let mut name = [mark; ClOrdId::MAX];
    for digit in name[1..].iter_mut().rev() {
        *digit = UUID_DIGITS[usize::try_from(rest % UUID_BASE).ok()?];
        rest /= UUID_BASE;
    }
    ClOrdId::new(&name).ok()
}

fn decode_uuid(cl_ord_id: &[u8]) -> Option<String> {
    let (mark, digits) = cl_ord_id.split_first().filter(|_| looks_like_uuid(cl_ord_id))?;
    let version = 1 + UUID_MARKS.iter().position(|known| known == mark)? as u128;
    let rest = digits.iter().try_fold(0_u128, |value, digit| {
        let digit = UUID_DIGITS.iter().position(|known| known == digit)?;
        value.checked_mul(UUID_BASE)?.checked_add(digit as u128)
    })?;
    let value =
        rest >> 74 << 80 | version << 76 | (rest >> 62 & 0xFFF) << 64 | 2 << 62 | rest & ((1 << 62) - 1);
    (rest >> 122 == 0).then(|| format_uuid(value))
}

fn format_uuid(value: u128) -> String {
    let digits = format!("{value:032x}");
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]);
    parts.join("-")
}

/// A cache from hashed ClOrdIDs back to the most recent idempotency keys. It saves a search of the history
/// files for each order that is shown. It is also the only source of the keys whose text the log lacks: those that
/// look like an encoded UUID, and all hashed ones while the encoding is not [`KeyEncoding::Any`].
#[derive(Debug, Default)]
pub struct HashedKeys(Mutex<(BTreeMap<ClOrdId, String>, VecDeque<ClOrdId>)>);

/// The capacity of `HashedKeys`. The oldest entry is evicted first.
const MAX_HASHED_KEYS: usize = 1 << 16;

impl HashedKeys {
    /// Caches a key's string, unless it can be decoded from the ClOrdID.
    pub fn remember(&self, cl_ord_id: ClOrdId, text: &str) {
        if text_of(cl_ord_id) == text {
            return;
        }
        let mut keys = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (texts, order) = &mut *keys;
        if texts.insert(cl_ord_id, text.to_owned()).is_none() {
            order.push_back(cl_ord_id);
        }
        if order.len() > MAX_HASHED_KEYS
            && let Some(oldest) = order.pop_front()
        {
            texts.remove(&oldest);
        }
    }

    /// The idempotency key for a ClOrdID, if it is cached.
    pub fn get(&self, cl_ord_id: ClOrdId) -> Option<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).0.get(&cl_ord_id).cloned()
    }
}

/// Decodes a ClOrdID to its idempotency key without any lookup. A hashed key comes out as its hash.
pub fn text_of(cl_ord_id: ClOrdId) -> String {
    decode_uuid(cl_ord_id.as_bytes()).unwrap_or_else(|| cl_ord_id.text().to_string())
}

/// How long the requests of a trading day are remembered after its end.
pub const GRACE: Nanos = Nanos(24 * 3_600 * Nanos::SECOND.0);

type ByKey<T> = BTreeMap<(SessionId, ClOrdId), T>;

/// The executed requests, by session and ClOrdID. `T` describes a request well enough to distinguish a retry from a
/// different request with the same key.
#[derive(Clone, Debug)]
pub struct ExecutedRequests<T> {
    /// Those of this trading day, and of open orders. The engine knows their keys too.
    pub(crate) current: ByKey<T>,
    /// Those of the trading days that have ended lately, oldest first, each with its end.
    pub(crate) earlier: Vec<(Nanos, ByKey<T>)>,
}

impl<T> Default for ExecutedRequests<T> {
    fn default() -> Self {
        Self { current: BTreeMap::new(), earlier: Vec::new() }
    }
}

impl<T> ExecutedRequests<T> {
    /// Remembers what a request has done.
    pub fn insert(&mut self, session: SessionId, cl_ord_id: ClOrdId, request: T) {
        self.current.insert((session, cl_ord_id), request);
    }

    /// What the request with this key has done, if it is still remembered.
    pub fn get(&self, session: SessionId, cl_ord_id: ClOrdId) -> Option<&T> {
        let earlier = self.earlier.iter().rev().map(|(_, requests)| requests);
        [&self.current].into_iter().chain(earlier).find_map(|requests| requests.get(&(session, cl_ord_id)))
    }

    /// Begins the last 24 hours of the requests that `keep` does not select.
    pub fn end_day(&mut self, now: Nanos, keep: impl Fn(&T) -> bool) {
        let mut ended = std::mem::take(&mut self.current);
        self.current = ended.extract_if(.., |_, request| keep(request)).collect();
        self.earlier.extend((!ended.is_empty()).then_some((now, ended)));
    }

    /// Frees the keys of the days that have ended 24 hours ago.
    pub fn handle_time(&mut self, now: Nanos) {
        while self.earlier.first().is_some_and(|(ended, _)| now.since(*ended) >= GRACE) {
            self.earlier.remove(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uuids_keep_their_identity() {
        let mut state = 1_u128;
        for _ in 0..10_000 {
            state = state.wrapping_mul(0x2360_ED05_1FC6_5DA4_4385_DF64_9FCC_F645).wrapping_add(11);
            let value = state & !(0xF << 76) & !(3 << 62) | 4 << 76 | 2 << 62;
            let text = format_uuid(value);
            assert_eq!(encode_uuid(&text).and_then(|id| decode_uuid(id.as_bytes())), Some(text));
        }
    }
}
