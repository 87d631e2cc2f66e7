//! Handles the `Idempotency-Key` header. A request is executed once, and a repeat gets the first successful
//! response. That response is stored in the same transaction as the request's effects.

use super::in_progress::InProgress;
use super::problem::Problem;
use super::requests::reject_card_numbers;
use crate::database::stories::{self, KnownAnswer};
use crate::database::{Connection, Database};
use crate::ids::uuid_of;
use crate::time::Time;
use axum::http::HeaderMap;
use idempotency_key::{HEADER, Rejection, Rules, repeated};
use serde_json::Value;
use utoipa::IntoParams;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::{ObjectBuilder, Type};

/// A duplicate of an in-flight request gets 429, because shops retry on that status.
const RULES: Rules = Rules { longest: 255, in_progress: 429 };
/// The only endpoint whose idempotency keys are stored without a prefix. Keys sent to any other endpoint are
/// prefixed with that endpoint's path, because a caller may use the same key for a payment and its refund.
const FIRST_ADDRESS: &str = "/v1/payments";

/// Describes the response to a repeated request.
pub(super) const REPEATED: &str =
    "An identical request already created the resource. This is its current state.";

/// Describes the header with the idempotency key.
pub(super) struct IdempotencyKey;

impl IntoParams for IdempotencyKey {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let about = "A request that repeats a key of this caller and URL within 48 hours gets the first successful response again. \
            Without a key, the ids in the request still prevent a second execution.";
        let text = ObjectBuilder::new().schema_type(Type::String).pattern(Some("^[!-~]+$"));
        let schema = text.min_length(Some(1)).max_length(Some(RULES.longest));
        let header = ParameterBuilder::new().name(idempotency_key::HEADER).parameter_in(ParameterIn::Header);
        vec![header.description(Some(about)).schema(Some(schema)).build()]
    }
}

/// The parts of a request by which a repeat is recognized.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) caller: String,
    /// The idempotency key, scoped to its endpoint. `None` if the header is absent.
    key: Option<String>,
    /// The fingerprint of the body.
    pub(super) digest: String,
    pub(super) at: Time,
}

impl Request {
    /// Reads the idempotency key of a request to the endpoint `address`, and fingerprints its already
    /// validated JSON body.
    pub(super) fn new(
        caller: String,
        address: &str,
        headers: &HeaderMap,
        body: &[u8],
        at: Time,
    ) -> Result<Self, Problem> {
        let key = headers.get(HEADER).map(|value| RULES.read(value.as_bytes())).transpose()?;
        reject_card_numbers(key.as_deref().unwrap_or_default())?;
        let key = key.map(|key| if address == FIRST_ADDRESS { key } else { format!("{address} {key}") });
        let value: Value = serde_json::from_slice(body).unwrap_or_default();
        // Hash the reserialized JSON, so that field order and whitespace do not matter.
        Ok(Self { caller, key, digest: uuid_of(&["request", &value.to_string()]), at })
    }

    /// Executes `work`, or replays the response stored under the request's idempotency key. Returns the
    /// status and body.
    pub(super) async fn carry_out(
        self,
        database: &Database,
        in_progress: &InProgress,
        work: impl FnOnce(&mut Connection) -> Result<(u32, String), Problem> + Send + 'static,
    ) -> Result<(u32, String), Problem> {
        // This guard marks the key as in flight until the function returns.
        let _begun = match &self.key {
            Some(key) => {
                Some(in_progress.begin(&self.caller, key).ok_or_else(|| Problem::from(RULES.in_progress()))?)
            }
            None => None,
        };
        database.run(move |connection| self.answer(connection, work)).await
    }

    fn answer(
        self,
        connection: &mut Connection,
        work: impl FnOnce(&mut Connection) -> Result<(u32, String), Problem>,
    ) -> Result<(u32, String), Problem> {
        let Self { caller, key, digest, at } = self;
        let Some(key) = key else { return work(connection) };
        // Also lock the key in the database, because another instance may be handling the same request.
        if !stories::lock_key(connection, &caller, &key)? {
            return Err(RULES.in_progress().into());
        }
        let known = stories::answer_of(connection, &caller, &key)?;
        if let Some(known) = repeated(known, |known| known.request_digest == digest)? {
            return Ok((known.status, known.body));
        }
        let (status, body) = work(connection)?;
        let answer = KnownAnswer { request_digest: digest, status, body };
        stories::keep_answer(connection, &caller, &key, &answer, at)?;
        Ok((answer.status, answer.body))
    }
}

impl From<Rejection> for Problem {
    fn from(rejection: Rejection) -> Self {
        let status = axum::http::StatusCode::from_u16(rejection.status()).unwrap_or_default();
        let problem = Self::new(status, rejection.code(), rejection.to_string());
        Self { field: rejection.retry_after().is_none().then(|| HEADER.to_owned()), ..problem }
    }
}
