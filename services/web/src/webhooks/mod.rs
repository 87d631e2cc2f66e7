//! Webhooks: one request for each log position at which a participant's balances changed and, for receivers
//! that ask for it, one for each position at which its accounts changed otherwise.
//!
//! - `receivers`: the file with URLs and secrets
//! - `cursor`: each receiver's acknowledged position, stored on this node's disk
//! - `delivery`: reads the postings, and retries each position until it is acknowledged
//! - `messages`: the bodies
//! - `backlog`: the metrics
//!
//! The participant's postings log serves as the queue, so a receiver that is down costs neither memory nor
//! disk.

mod backlog;
mod cursor;
mod delivery;
mod messages;
mod receivers;

pub(crate) use messages::{Webhook, WebhookBatch, describe};

use crate::app::App;
use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::ParticipantId;
use http_common::client::HttpClient;
use node::Configuration;
use node::metrics::Metrics;
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::Runtime;

/// The participants with a webhook, whose history the node must keep even if it has none of their keys. It is [`start`]
/// that reports an invalid file.
pub(crate) fn participants(configuration: &Configuration) -> Vec<ParticipantId> {
    let file = configuration.venue().web.webhooks.as_ref();
    let receivers = file.and_then(|file| receivers::parse(&secrets::read(file).ok()?, configuration).ok());
    receivers.into_iter().flatten().map(|receiver| receiver.participant).collect()
}

/// Starts a task for each receiver in the file. `data` is the node's directory.
///
/// # Errors
/// The file is not valid, or the directory or the host's certificates cannot be used.
pub(crate) fn start(
    file: &Path,
    data: &Path,
    app: &Arc<App>,
    metrics: &Metrics,
    runtime: &Runtime,
) -> anyhow::Result<()> {
    let text = secrets::read(file)?;
    let receivers =
        receivers::parse(&text, &app.configuration).with_context(|| file.display().to_string())?;
    let directory = data.join("webhooks");
    std::fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
    let client = HttpClient::new().context("webhooks need the certificate authorities of this host")?;
    let all_metrics = backlog::WebhookMetrics::register(metrics);
    for receiver in receivers {
        let path = directory.join(format!("{}-{}", receiver.name, receiver.participant));
        let (metrics, acknowledged) = (all_metrics.of(&receiver.name), Default::default());
        let (app, client) = (Arc::clone(app), client.clone());
        runtime.spawn(delivery::Delivery { app, client, receiver, path, metrics, acknowledged }.run());
    }
    Ok(())
}
