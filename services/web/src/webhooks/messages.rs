//! The bodies of the webhooks, and their description in the OpenAPI document.

use crate::account_changes::AccountChange;
use crate::api::wallet::answers::PostingView;
use serde::Serialize;
use serde_json::{Value, json};
use utoipa::ToSchema;

/// What a webhook reports.
#[derive(Clone, Copy, Serialize, ToSchema)]
pub(super) enum WebhookType {
    /// The changes of accounts at one position of the log.
    #[serde(rename = "wallet.accounts")]
    Accounts,
    /// The postings at one position of the log.
    #[serde(rename = "wallet.postings")]
    Postings,
    /// Retention has removed undelivered postings up to this position.
    #[serde(rename = "wallet.history_removed")]
    HistoryRemoved,
}

/// The body of a webhook.
#[derive(Serialize, ToSchema)]
pub(crate) struct Webhook<'a> {
    /// What it reports.
    #[serde(rename = "type")]
    pub(super) kind: WebhookType,
    /// The log's time, in RFC 3339.
    #[schema(format = DateTime)]
    pub(super) timestamp: String,
    /// What has happened.
    pub(super) data: WebhookData<'a>,
}

/// What has happened at one position of the log.
#[derive(Serialize, ToSchema)]
pub(super) struct WebhookData<'a> {
    /// The name of the cluster.
    pub(super) cluster: &'a str,
    /// The owner of the accounts.
    pub(super) participant: u32,
    /// The position in the log.
    pub(super) seq: u64,
    /// The postings. Empty unless the type is `wallet.postings`.
    pub(super) postings: &'a [PostingView],
    /// The changes of accounts. Present only with the type `wallet.accounts`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) changes: Option<&'a [AccountChange]>,
}

/// The body for a receiver with `batches = true`.
#[derive(Serialize, ToSchema)]
pub(crate) struct WebhookBatch<'a> {
    /// Always `wallet.batch`.
    #[serde(rename = "type")]
    pub(super) kind: &'static str,
    /// The time of the last message, in RFC 3339.
    #[schema(format = DateTime)]
    pub(super) timestamp: &'a str,
    /// Consecutive messages, in the order of the log.
    pub(super) data: &'a [BatchedWebhook<'a>],
}

/// One message of a batch.
#[derive(Serialize, ToSchema)]
pub(super) struct BatchedWebhook<'a> {
    /// The `webhook-id` that the message would have alone. It is the same at every web node, so deduplicate by it.
    pub(super) id: String,
    /// The body that the message would have alone.
    pub(super) message: Webhook<'a>,
}

pub(super) const BATCH: &str = "wallet.batch";

/// The section `webhooks` of the OpenAPI document.
pub(crate) fn describe() -> Value {
    let webhook = |(kind, id, summary): (Value, &str, &str)| {
        let schema =
            format!("#/components/schemas/{}", if kind == BATCH { "WebhookBatch" } else { "Webhook" });
        let operation = json!({
            "operationId": id,
            "tags": ["webhooks"],
            "summary": summary,
            "parameters": http_common::webhooks::header_parameters(),
            "requestBody": {
                "required": true,
                "content": { "application/json": { "schema": { "$ref": schema } } },
            },
            "responses": {
                "2XX": { "description": "the message is delivered, and the next one follows" },
                "default": { "description": "the message is retried forever, and all later ones wait" },
            },
        });
        (kind.as_str().expect("each type is a string").to_owned(), json!({ "post": operation }))
    };
    [
        (json!(WebhookType::Postings), "receivePostings", "The postings at one position of the log."),
        (
            json!(WebhookType::Accounts),
            "receiveAccountChanges",
            "The changes of accounts at one position, for a receiver with `accounts = true`.",
        ),
        (
            json!(WebhookType::HistoryRemoved),
            "receiveHistoryRemoved",
            "Retention has removed undelivered postings up to `seq`.",
        ),
        (json!(BATCH), "receiveBatch", "Consecutive messages, for a receiver with `batches = true`."),
    ]
    .into_iter()
    .map(webhook)
    .collect()
}
