//! Opens a bucket of S3 or of a compatible store, for reports and backups.
//!
//! Endpoint, region and keys come from the usual environment variables: `AWS_ENDPOINT`, `AWS_REGION`,
//! `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`; `AWS_ALLOW_HTTP=true` permits a store without TLS;
//! `AWS_TIMEOUT` and `AWS_CONNECT_TIMEOUT` change the time limits; `HTTPS_PROXY` and its relatives name a
//! proxy.

#![forbid(unsafe_code)]

mod client;
mod proxy;

pub use client::AccessDenied;

use client::HyperConnector;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::path::Path;
use object_store::{BackoffConfig, ClientConfigKey, ObjectStore, RetryConfig};
use std::sync::Arc;
use std::time::Duration;

/// Why a bucket cannot be opened, in words for the operator.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// The scheme of a bucket's URL.
const SCHEME: &str = "s3://";

/// The retry policy for a single request. It gives up early because callers do their own retrying and
/// logging.
fn retries() -> RetryConfig {
    let backoff = BackoffConfig {
        init_backoff: Duration::from_millis(200),
        max_backoff: Duration::from_secs(5),
        base: 2.0,
    };
    RetryConfig { backoff, max_retries: 3, retry_timeout: Duration::from_secs(20) }
}

/// Parses `s3://bucket/folder` into a client and a folder path, without contacting the store.
///
/// # Errors
/// The URL or the environment's settings are not valid.
pub fn open(url: &str) -> Result<(Arc<dyn ObjectStore>, Path), Error> {
    let place = url.strip_prefix(SCHEME).filter(|place| !place.is_empty());
    let place = place.ok_or_else(|| format!("write a directory, or \"{SCHEME}bucket/folder\""))?;
    let (name, folder) = place.split_once('/').unwrap_or((place, ""));
    let builder = AmazonS3Builder::from_env().with_bucket_name(name).with_http_connector(HyperConnector);
    let endpoints = [AmazonS3ConfigKey::Endpoint, AmazonS3ConfigKey::S3Endpoint];
    let mut endpoints = endpoints.iter().filter_map(|key| builder.get_config_value(key));
    let allow_http = builder.get_config_value(&AmazonS3ConfigKey::Client(ClientConfigKey::AllowHttp));
    // Accept the same spellings of true as `object_store`.
    let is_allowed =
        allow_http.is_some_and(|word| ["1", "true", "on", "yes", "y"].contains(&&*word.to_ascii_lowercase()));
    if !is_allowed
        && let Some(plain) = endpoints.find(|url| !url.to_ascii_lowercase().starts_with("https://"))
    {
        let remedy = "write https://, or set AWS_ALLOW_HTTP=true to send the data unencrypted";
        return Err(format!("the endpoint {plain} has no TLS: {remedy}").into());
    }
    let builder = builder.with_retry(retries());
    let files = builder.build()?;
    let folder = Path::parse(folder)?;
    Ok((Arc::new(files), folder))
}
