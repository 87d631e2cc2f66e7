//! Webhooks for postings: one request for each log position at which a participant's balances changed.
//!
//! - `receivers`: the file with URLs and secrets
//! - `cursor`: each receiver's acknowledged position, stored on this node's disk
//! - `delivery`: reads the postings, and retries each position until it is acknowledged
//!
//! The participant's postings log serves as the queue, so a receiver that is down costs neither memory nor
//! disk.

mod cursor;
mod delivery;
mod receivers;

use crate::app::App;
use anyhow::Context;
use http_common::client::HttpClient;
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::Runtime;

/// Starts a task for each receiver in the file. `data` is the node's directory.
///
/// # Errors
/// The file is not valid, or the directory or the host's certificates cannot be used.
pub(crate) fn start(file: &Path, data: &Path, app: &Arc<App>, runtime: &Runtime) -> anyhow::Result<()> {
    let text = secrets::read(file)?;
    let receivers =
        receivers::parse(&text, &app.configuration).with_context(|| file.display().to_string())?;
    let directory = data.join("webhooks");
    std::fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
    let client = HttpClient::new().context("webhooks need the certificate authorities of this host")?;
    for receiver in receivers {
        let path = directory.join(format!("{}-{}", receiver.name, receiver.participant));
        runtime
            .spawn(delivery::Delivery { app: Arc::clone(app), client: client.clone(), receiver, path }.run());
    }
    Ok(())
}
