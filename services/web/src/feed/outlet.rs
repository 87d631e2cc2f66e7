//! The sending half of a WebSocket, shared by trading responses and channel updates.

use crate::api::Problem;
use axum::extract::ws::{Message, WebSocket};
use futures_util::SinkExt;
use futures_util::stream::SplitSink;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// The time limit for sending a message.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// The client has disconnected or does not read.
pub(super) struct Disconnected;

#[derive(Clone)]
pub(super) struct Outlet(Arc<Mutex<SplitSink<WebSocket, Message>>>);

impl Outlet {
    pub(super) fn new(sink: SplitSink<WebSocket, Message>) -> Self {
        Self(Arc::new(Mutex::new(sink)))
    }

    pub(super) async fn send(&self, message: Message) -> Result<(), Disconnected> {
        match timeout(SEND_TIMEOUT, async { self.0.lock().await.send(message).await }).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(Disconnected),
        }
    }

    pub(super) async fn send_error(&self, problem: &Problem) -> Result<(), Disconnected> {
        self.send(Message::Text(json!({ "error": error_json(problem) }).to_string().into())).await
    }

    /// Sends an error for a client's message. If the message is valid JSON, its identifying fields are echoed
    /// so that the client can match the error.
    pub(super) async fn reject(&self, text: &str, problem: &Problem) -> Result<(), Disconnected> {
        let mut answer: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
        answer.retain(|name, _| {
            ["request", "subscribe", "unsubscribe", "symbol", "resolution"].contains(&name.as_str())
        });
        answer.insert("status".to_owned(), problem.status.into());
        answer.insert("error".to_owned(), error_json(problem));
        self.send(Message::Text(Value::Object(answer).to_string().into())).await
    }
}

fn error_json(problem: &Problem) -> Value {
    let Problem { status, code, detail, field, .. } = problem;
    let mut error = json!({ "status": status, "code": code, "detail": detail, "field": field });
    if let Some(seconds) = problem.retry_after() {
        error["retryAfter"] = seconds.into();
    }
    error
}
