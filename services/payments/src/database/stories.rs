//! What happened to a payment: attempts and webhooks, only ever added to. And the answers that repeated requests get.

use super::{Connection, DatabaseError, Row, Value};
use crate::time::Time;
use std::time::Duration;

/// The longest text of a note that is kept.
const KEPT_TEXT: usize = 2000;

/// What a row of a story records. Programs go by this, and never by the row's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact {
    /// A step that has no other party. In older rows: any request.
    Request,
    /// A shop asked for something.
    ShopAsked,
    /// The provider is asked.
    AskedProvider,
    /// The wallet is asked.
    AskedWallet,
    /// A result that is neither good nor bad. In older rows: any answer but the provider's.
    Answer,
    /// The wallet has done it.
    Done,
    /// It is rejected for good.
    Rejected,
    /// There was no answer.
    Unanswered,
    /// The text is the status and the body of the provider's response.
    Replied,
    /// The text is an event of the provider.
    Webhook,
    /// A person did something.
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

    /// Its group, in the column `kind`.
    #[must_use]
    pub fn kind(self) -> Self {
        match self {
            Self::Request | Self::ShopAsked | Self::AskedProvider | Self::AskedWallet => Self::Request,
            Self::Answer | Self::Done | Self::Rejected | Self::Unanswered | Self::Replied => Self::Answer,
            Self::Webhook | Self::Operator => self,
        }
    }

    /// This fact with its text for people.
    #[must_use]
    pub fn note(self, text: impl AsRef<str>) -> Note {
        Note { fact: self, refund: None, text: text.as_ref().chars().take(KEPT_TEXT).collect() }
    }
}

/// A step of a story.
#[derive(Clone, Debug)]
pub struct Note {
    /// What happened.
    pub fact: Fact,
    /// The number of the refund that a request is about.
    pub refund: Option<u32>,
    /// The details.
    pub text: String,
}

/// Adds to the story of a checkout, a pay-out, a dispute or a debt.
///
/// # Errors
/// The database rejects it.
pub fn record(connection: &mut Connection, story: &str, now: Time, note: &Note) -> Result<(), DatabaseError> {
    connection.execute(
        "INSERT INTO attempt (checkout_id, happened_at, kind, fact, refund_number, content) VALUES ($1, $2, $3, $4, $5, $6)",
        &[story.into(), now.into(), note.fact.kind().into(), note.fact.into(), note.refund.into(), (&note.text).into()],
    )?;
    Ok(())
}

/// The steps of a story, with their times.
///
/// # Errors
/// The database rejects it.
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
    /// The event.
    pub content: String,
}

/// Keeps a webhook. `false` if it came before.
///
/// # Errors
/// The database refuses it.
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

/// Webhooks that wait: those of a checkout until it is known, and the refunds of a payment until it is decided.
///
/// # Errors
/// The database refuses it.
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
/// The database refuses it.
pub fn finish_webhook(connection: &mut Connection, id: &str, now: Time) -> Result<(), DatabaseError> {
    connection
        .execute("UPDATE webhook SET handled_at = $2 WHERE webhook_id = $1", &[id.into(), now.into()])?;
    Ok(())
}

/// The answer to an earlier request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownAnswer {
    /// The hash of that request.
    pub request_digest: String,
    /// The HTTP status.
    pub status: u32,
    /// The body.
    pub body: String,
}

/// The answer that was given under an idempotency key.
///
/// # Errors
/// The database refuses it.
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

/// Takes an idempotency key until the transaction ends. `false` if another transaction has it.
///
/// # Errors
/// The database refuses it.
pub fn lock_key(connection: &mut Connection, caller: &str, key: &str) -> Result<bool, DatabaseError> {
    // A SQLite file has one writer at a time.
    if connection.is_sqlite() {
        return Ok(true);
    }
    let name = format!("{caller}\n{key}");
    let is_taken = connection
        .value("SELECT pg_try_advisory_xact_lock(hashtextextended($1, 7061796))", &[name.into()])?;
    Ok(is_taken.unwrap_or(true))
}

/// Keeps an answer for repeated requests.
///
/// # Errors
/// The database refuses it.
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

/// Forgets answers that are older than this.
///
/// # Errors
/// The database refuses it.
pub fn forget_answers(connection: &mut Connection, now: Time, age: Duration) -> Result<u64, DatabaseError> {
    connection.execute("DELETE FROM idempotency_key WHERE created_at < $1", &[Value::from(now.before(age))])
}
