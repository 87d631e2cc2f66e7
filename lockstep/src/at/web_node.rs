//! Asks a web node about the present, which it holds in memory. Replaying the log for the same answer takes seconds,
//! but also works in a cluster without web nodes, and without an operator's key.

use anyhow::{Context, ensure};
use cluster_console::operator::sign_in_token;
use exchange_config::ExchangeConfiguration as _;
use http_common::client::{ClientLimits, HttpClient};
use node::Configuration;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// A web node that is down or frozen must not cost more time than the replay would.
const LIMITS: ClientLimits = ClientLimits {
    connect_timeout: Duration::from_millis(300),
    timeout: Duration::from_secs(2),
    max_response_bytes: 1 << 30,
};

/// The options of a command that a web node can answer.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct WebNodeArgs {
    /// An operator's key, which lets a web node answer at once. If the cluster lists operators and no key is given, or if
    /// no web node answers, the log is replayed.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
}

impl WebNodeArgs {
    /// The document at `/admin/v1/documents/NAME` of the first web node that has it.
    ///
    /// # Errors
    /// Fails if the configuration or the key file cannot be read, or if a web node rejects the key.
    pub(super) fn ask(
        &self,
        config: &Path,
        name: &str,
        query: &[(&str, &str)],
    ) -> anyhow::Result<Option<Value>> {
        let configuration = Configuration::load(config)?;
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let scheme = if configuration.web.tls.is_some() { "https" } else { "http" };
        for node in &configuration.nodes {
            let Some(address) = node.listeners.admin.map(|admin| node.reachable(admin)) else { continue };
            let url = format!(
                "{scheme}://{}:{}/admin/v1",
                configuration.host_at(node, address.ip()),
                address.port()
            );
            // A sign-in can read everything for hours, so it must not cross the network unencrypted.
            if !http_common::cleartext::is_safe_for_secrets(&url) {
                continue;
            }
            let Some(http) = client(config) else { break };
            let found = runtime.block_on(self.get(&http, &url, &format!("documents/{name}?{query}")))?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    async fn get(&self, http: &HttpClient, url: &str, path: &str) -> anyhow::Result<Option<Value>> {
        let get = async |path: &str, token: &str| {
            let authorization = format!("Bearer {token}");
            let response = http
                .send("GET", &format!("{url}/{path}"), &[("authorization", &authorization)], String::new())
                .await;
            response.inspect_err(|error| tracing::debug!(url, "the web node does not answer: {error}")).ok()
        };
        let document = |body: &[u8]| serde_json::from_slice::<Value>(body).ok();
        let sign_in = get("signIn", "").await.filter(|response| response.status == 200);
        let Some(sign_in) = sign_in.and_then(|response| document(&response.body)) else { return Ok(None) };
        let token = match (sign_in["challenge"].as_str(), &self.key) {
            (Some(challenge), Some(key)) => sign_in_token(key, challenge).context("--key")?,
            (Some(_), None) => return Ok(None),
            // The cluster lists no operators, so any name will do.
            (None, _) => "console".to_owned(),
        };
        let Some(response) = get(path, &token).await else { return Ok(None) };
        ensure!(
            self.key.is_none() || !matches!(response.status, 401 | 403),
            "--key: this is not the key of an [[operator]] who may read accounts: give another, or none to replay the log"
        );
        Ok(document(&response.body).filter(|_| response.status == 200))
    }
}

/// A client that trusts the cluster's own authority, if that is beside its configuration.
fn client(config: &Path) -> Option<HttpClient> {
    match secrets::client_config(&config.with_file_name(secrets::AUTHORITY_FILE), None) {
        Ok(trust) => Some(HttpClient::trusting(Arc::unwrap_or_clone(trust), LIMITS)),
        Err(_) => HttpClient::with_limits(LIMITS).ok(),
    }
}
