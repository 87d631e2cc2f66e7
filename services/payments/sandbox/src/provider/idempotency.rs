//! Idempotency keys: the first result under a key is repeated for a day, whether it was a success or an
//! error.

use super::{ApiError, ApiResult, Change, DAY_SECONDS, Params, Provider};
use serde::{Deserialize, Serialize};

const MAX_KEY_CHARS: usize = 255;

#[derive(Debug)]
pub(crate) struct Request<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    pub(crate) params: Params,
    pub(crate) idempotency_key: Option<String>,
    /// Fault injection: execute the `POST`, but respond with 500 if it succeeds.
    pub(crate) fails_after_work: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: String,
    pub(crate) should_retry: Option<bool>,
    #[serde(skip)]
    pub(crate) is_replayed: bool,
}

impl From<ApiError> for Answer {
    fn from(error: ApiError) -> Self {
        let body = error.json().to_string();
        Self { status: error.status, body, should_retry: error.should_retry, is_replayed: false }
    }
}

impl From<ApiResult> for Answer {
    fn from(result: ApiResult) -> Self {
        match result {
            Ok(body) => Self { status: 200, body: body.to_string(), should_retry: None, is_replayed: false },
            Err(error) => error.into(),
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StoredAnswer {
    pub(super) key: String,
    path: String,
    params: Params,
    created: i64,
    answer: Answer,
}

impl StoredAnswer {
    pub(super) fn new(key: &str, path: &str, params: &Params, created: i64, answer: &Answer) -> Self {
        let (key, path) = (key.to_owned(), path.to_owned());
        Self { key, path, params: params.clone(), created, answer: answer.clone() }
    }
}

/// A 500 error that a tester has scheduled for the next `POST` to `path`.
#[derive(Debug)]
pub(crate) struct PlannedError {
    pub(crate) path: String,
    /// Whether the request takes effect despite the error.
    pub(crate) is_executed: bool,
}

impl Provider {
    pub(crate) fn answer(&mut self, request: &Request<'_>) -> Answer {
        if request.method != "POST" {
            return self.execute(request).into();
        }
        let Some(key) = &request.idempotency_key else { return self.execute_with_faults(request).into() };
        if key.chars().count() > MAX_KEY_CHARS {
            return ApiError::rejected("Idempotency keys are up to 255 characters long.").into();
        }
        if let Some(first) =
            self.answers.get(key).filter(|first| self.seconds() < first.created + DAY_SECONDS)
        {
            if first.path != request.path || first.params != request.params {
                return ApiError::key_reused(key).into();
            }
            return Answer { is_replayed: true, ..first.answer.clone() };
        }
        let result = self.execute_with_faults(request);
        let is_stored = result.as_ref().err().is_none_or(|error| error.is_stored);
        let answer = Answer::from(result);
        if is_stored {
            let stored = StoredAnswer::new(key, request.path, &request.params, self.seconds(), &answer);
            self.record(Change::Answer(stored));
        }
        answer
    }

    /// Carries out the form of a page unless a form with this id has succeeded before, in which case it repeats that
    /// result. A rejected form is not stored, so that it can be corrected.
    pub(crate) fn submit_once(
        &mut self,
        form_id: &str,
        path: &str,
        params: &Params,
        work: impl FnOnce(&mut Self) -> ApiResult,
    ) -> ApiResult<Answer> {
        // A header cannot contain a newline, so this is never the key of an API request.
        let key = format!("form\n{form_id}");
        match self.answers.get(&key) {
            Some(first) if first.path == path && first.params == *params => Ok(first.answer.clone()),
            Some(_) => Err(ApiError::rejected(
                "This form was already carried out with other entries. Send it again if it is still needed.",
            )),
            None => {
                let answer = Answer::from(Ok(work(self)?));
                self.record(Change::Answer(StoredAnswer::new(&key, path, params, self.seconds(), &answer)));
                Ok(answer)
            }
        }
    }

    fn execute_with_faults(&mut self, request: &Request<'_>) -> ApiResult {
        if let Some(index) = self.planned_errors.iter().position(|planned| planned.path == request.path) {
            if self.planned_errors.remove(index).is_executed {
                // Discard the result, since the client gets a 500 either way.
                let _ = self.execute(request);
            }
            return Err(ApiError::internal());
        }
        let object = self.execute(request)?;
        if request.fails_after_work { Err(ApiError::internal()) } else { Ok(object) }
    }
}
