//! Stores each payment's story (the append-only history of its requests and responses), the provider's
//! webhooks, and the responses cached under idempotency keys.

use super::{Connection, DatabaseError, Row, Value};
use crate::time::Time;
use std::time::Duration;

/// A note's text is truncated to this many characters.
const KEPT_TEXT: usize = 2000;

/// The type of a history entry. Code must branch on this, never on the entry's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact {
    /// An internal step that contacts no other party. Rows written by older releases use this for every
    /// request.
    Request,
    /// A shop sent a request.
    ShopAsked,
    /// A request was sent to the provider.
    AskedProvider,
    /// A request was sent to the wallet.
    AskedWallet,
    /// A result that is neither a success nor a failure, such as the outcome of a lookup. Rows written by
    /// older releases use this for every response except the provider's.
    Answer,
    /// The wallet executed the request.
    Done,
    /// The request was rejected permanently.
    Rejected,
    /// The request got no response.
    Unanswered,
    /// The provider responded. The text holds the status and body.
    Replied,
    /// The provider reported an event. The text holds its JSON.
    Webhook,
    /// An operator or staff member took an action.
    Operator,
}

impl Fact {
    /// All facts with their names in the database.
    pub const NAMES: [(Self, &'static str); 11] = [
        (Self::Request, "request"),
        (Self::ShopAsked, "shop_asked"),
        (Self::AskedProvider, "asked_provider"),
        (Self::AskedWallet, "asked_wallet"),
        (Self::Answer, "answer"),
        (Self::Done, "done"),
        (Self::Rejected, "rejected"),
        (Self::Unanswered, "unanswered"),
        (Self::Replied, "replied"),
        (Self::Webhook, "webhook"),
        (Self::Operator, "operator"),
    ];

    /// The broader category that is stored in the `kind` column.
    #[must_use]
    pub fn kind(self) -> Self {
        match self {
            Self::Request | Self::ShopAsked | Self::AskedProvider | Self::AskedWallet => Self::Request,
            Self::Answer | Self::Done | Self::Rejected | Self::Unanswered | Self::Replied => Self::Answer,
            Self::Webhook | Self::Operator => self,
        }
    }

    /// Creates a history entry of this type with a human-readable text.
    #[must_use]
    pub fn note(self, text: impl AsRef<str>) -> Note {
        Note { fact: self, refund: None, text: text.as_ref().chars().take(KEPT_TEXT).collect() }
    }
}

/// An entry in a payment's history.
#[derive(Clone, Debug)]
pub struct Note {
    /// What happened.
    pub fact: Fact,
    /// The number of the refund that a request is about.
    pub refund: Option<u32>,
    /// The details.
    pub text: String,
}

/// Appends an entry to the history of a checkout, pay-out, dispute or debt.
///
/// # Errors
/// A database operation failed.
pub fn record(connection: &mut Connection, story: &str, now: Time, note: &Note) -> Result<(), DatabaseError> {
    connection.execute(
        "INSERT INTO attempt (checkout_id, happened_at, kind, fact, refund_number, content) VALUES ($1, $2, $3, $4, $5, $6)",
        &[story.into(), now.into(), note.fact.kind().into(), note.fact.into(), note.refund.into(), (&note.text).into()],
    )?;
    Ok(())
}

/// The history stored under the key `story`, with timestamps, oldest first.
///
/// # Errors
/// A database operation failed.
pub fn story(connection: &mut Connection, story: &str) -> Result<Vec<(Time, Note)>, DatabaseError> {
    let rows = connection.query(
        "SELECT happened_at, COALESCE(fact, kind) AS fact, refund_number, content FROM attempt WHERE checkout_id = $1 ORDER BY attempt_id",
        &[story.into()],
    )?;
    let step = |row: &Row| {
        let note =
            Note { fact: row.get("fact")?, refund: row.get("refund_number")?, text: row.get("content")? };
        Ok((row.get("happened_at")?, note))
    };
    rows.iter().map(step).collect()
}

/// A webhook that waits to be handled.
#[derive(Clone, Debug)]
pub struct Webhook {
    /// The provider's id of the event.
    pub id: String,
    /// The event's JSON.
    pub content: String,
}

/// Stores a webhook. Returns `false` for a duplicate.
///
/// # Errors
/// A database operation failed.
pub fn keep_webhook(
    connection: &mut Connection,
    provider: &str,
    id: &str,
    checkout: Option<&str>,
    content: &str,
    now: Time,
) -> Result<bool, DatabaseError> {
    let added = connection.execute(
        "INSERT INTO webhook (webhook_id, provider, received_at, checkout_id, content) VALUES ($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING",
        &[id.into(), provider.into(), now.into(), checkout.into(), content.into()],
    )?;
    Ok(added > 0)
}

/// Loads the webhooks that could not be applied yet and were stored under the key `checkout`. An event about
/// a checkout session is stored under its checkout id, and waits until that checkout exists. An event about a
/// refund is stored under the provider's payment id, and waits until the checkout's orders are final.
///
/// # Errors
/// A database operation failed.
pub fn open_webhooks(connection: &mut Connection, checkout: &str) -> Result<Vec<Webhook>, DatabaseError> {
    let rows = connection.query(
        "SELECT webhook_id, content FROM webhook WHERE checkout_id = $1 AND handled_at IS NULL ORDER BY received_at",
        &[checkout.into()],
    )?;
    rows.iter().map(|row| Ok(Webhook { id: row.get("webhook_id")?, content: row.get("content")? })).collect()
}

/// Marks a webhook as handled.
///
/// # Errors
/// A database operation failed.
pub fn finish_webhook(connection: &mut Connection, id: &str, now: Time) -> Result<(), DatabaseError> {
    connection
        .execute("UPDATE webhook SET handled_at = $2 WHERE webhook_id = $1", &[id.into(), now.into()])?;
    Ok(())
}

/// A response cached under an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownAnswer {
    /// The hash of the original request.
    pub request_digest: String,
    /// The HTTP status.
    pub status: u32,
    /// The body.
    pub body: String,
}

/// The response cached under a caller's idempotency key, if any.
///
/// # Errors
/// A database operation failed.
pub fn answer_of(
    connection: &mut Connection,
    caller: &str,
    key: &str,
) -> Result<Option<KnownAnswer>, DatabaseError> {
    let row = connection.query_one(
        "SELECT request_digest, status, body FROM idempotency_key WHERE caller = $1 AND idempotency_key = $2",
        &[caller.into(), key.into()],
    )?;
    row.map(|row: Row| {
        Ok(KnownAnswer {
            request_digest: row.get("request_digest")?,
            status: row.get("status")?,
            body: row.get("body")?,
        })
    })
    .transpose()
}

/// Tries to lock an idempotency key until the transaction ends. Returns `false` if another transaction holds
/// it.
///
/// # Errors
/// A database operation failed.
pub fn lock_key(connection: &mut Connection, caller: &str, key: &str) -> Result<bool, DatabaseError> {
    // SQLite needs no lock, because it allows only one writer at a time.
    if connection.is_sqlite() {
        return Ok(true);
    }
    let name = format!("{caller}\n{key}");
    let is_taken = connection
        .value("SELECT pg_try_advisory_xact_lock(hashtextextended($1, 7061796))", &[name.into()])?;
    Ok(is_taken.unwrap_or(true))
}

/// Caches a response under a caller's idempotency key.
///
/// # Errors
/// A database operation failed.
pub fn keep_answer(
    connection: &mut Connection,
    caller: &str,
    key: &str,
    answer: &KnownAnswer,
    now: Time,
) -> Result<(), DatabaseError> {
    connection.execute(
        "INSERT INTO idempotency_key (caller, idempotency_key, request_digest, status, body, created_at) VALUES ($1, $2, $3, $4, $5, $6)",
        &[caller.into(), key.into(), (&answer.request_digest).into(), answer.status.into(), (&answer.body).into(), now.into()],
    )?;
    Ok(())
}

/// Evicts cached responses older than `age`.
///
/// # Errors
/// A database operation failed.
pub fn evict_responses(connection: &mut Connection, now: Time, age: Duration) -> Result<u64, DatabaseError> {
    connection.execute("DELETE FROM idempotency_key WHERE created_at < $1", &[Value::from(now.before(age))])
}
