//! Does the part of an import that needs an operator: it opens the accounts of other participants, and sets their statuses.

use super::encryption::EncryptionArgs;
use super::messages::Problem;
use super::note;
use super::rows::AccountRow;
use super::web_node::{RETRY_PAUSE, is_temporary};
use anyhow::{Context, bail, ensure};
use http_common::client::{ClientLimits, HttpClient};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::JoinSet;

/// The requests that are in flight at a time. Each waits for the supervisors' consensus.
const AT_ONCE: usize = 32;
/// How often a request is sent, which takes a minute.
const ATTEMPTS: usize = 120;

#[derive(Clone, clap::Args)]
pub(super) struct OperatorArgs {
    /// The URL of the administration API. It is needed to open accounts of other participants, or to set their statuses.
    #[arg(long, env = "ADMIN", value_name = "URL", hide_env_values = true)]
    admin_url: Option<String>,
    /// The last line of an operator's key file, or a name if the cluster lists no operators. Prefer the variable.
    #[arg(long, env = "ADMIN_KEY", value_name = "KEY", hide_env_values = true)]
    admin_key: Option<String>,
}

/// A client of the administration API.
pub(super) struct Operator {
    http: HttpClient,
    url: String,
    authorization: String,
}

/// A request about one line of the accounts' file. It is a POST if it has a body.
struct Request {
    line: usize,
    path: String,
    body: Option<Value>,
}

impl Operator {
    pub(super) fn new(args: &OperatorArgs, encryption: &EncryptionArgs) -> anyhow::Result<Arc<Self>> {
        let (url, key) = args.admin_url.as_ref().zip(args.admin_key.as_ref()).context(
            "nothing was sent, because only an operator opens the accounts of other participants and sets their \
             statuses: give --admin-url and --admin-key",
        )?;
        Ok(Arc::new(Self {
            http: encryption.client(url, ClientLimits::default())?,
            url: format!("{}/admin/v1", url.trim_end_matches('/')),
            authorization: format!("Bearer {}", key.trim()),
        }))
    }

    /// Fails unless the operator's key is accepted, and the owners of these accounts exist.
    pub(super) fn check_owners(self: &Arc<Self>, rows: &[&AccountRow]) -> anyhow::Result<()> {
        let owners: BTreeMap<_, _> =
            rows.iter().filter_map(|row| Some((row.participant?, row.line))).collect();
        let request = |(owner, line)| Request { line, path: format!("participants/{owner}"), body: None };
        self.send_all("owners checked", owners.into_iter().map(request)).context("nothing was sent")
    }

    pub(super) fn open(self: &Arc<Self>, rows: &[&AccountRow]) -> anyhow::Result<()> {
        let request = |row: &&AccountRow| {
            let body = json!({ "participant": row.participant, "account": row.name, "reason": "import" });
            Request { line: row.line, path: "accounts".to_owned(), body: Some(body) }
        };
        self.send_all("accounts of others opened", rows.iter().map(request))
    }

    pub(super) fn set_statuses(self: &Arc<Self>, rows: &[&AccountRow]) -> anyhow::Result<()> {
        let request = |row: &&AccountRow| {
            let status = row.status.map(|status| status.replace("_o", "O"));
            let body = json!({ "account": row.name, "status": status, "reason": "import" });
            Request { line: row.line, path: "accounts/status".to_owned(), body: Some(body) }
        };
        self.send_all("statuses of others set", rows.iter().map(request))
    }

    fn send_all(
        self: &Arc<Self>,
        what: &str,
        mut requests: impl ExactSizeIterator<Item = Request>,
    ) -> anyhow::Result<()> {
        let (count, mut running, mut unapproved) = (requests.len(), JoinSet::new(), 0);
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            for done in 1..=count {
                for request in requests.by_ref().take(AT_ONCE - running.len()) {
                    running.spawn(Arc::clone(self).send(request));
                }
                let is_done = running.join_next().await.context("a request was lost")???;
                unapproved += usize::from(!is_done);
                if done % 1_000 == 0 || done == count {
                    note(&format!("{done} of {count} {what}"));
                }
            }
            anyhow::Ok(())
        })?;
        ensure!(
            unapproved == 0,
            "{unapproved} requests wait for a second operator: have them approved, and repeat the command"
        );
        Ok(())
    }

    /// Returns false if the request needs an approval.
    async fn send(self: Arc<Self>, Request { line, path, body }: Request) -> anyhow::Result<bool> {
        let (url, method) = (format!("{}/{path}", self.url), if body.is_some() { "POST" } else { "GET" });
        let headers = [("authorization", &*self.authorization), ("content-type", "application/json")];
        let (body, mut cause) = (body.map_or_else(String::new, |body| body.to_string()), String::new());
        for _ in 0..ATTEMPTS {
            match self.http.send(method, &url, &headers, body.clone()).await {
                // 409 means that this owner has the account already, from an attempt whose answer was lost.
                Ok(response) if matches!(response.status, 200 | 202 | 409) => {
                    return Ok(response.status != 202);
                }
                Ok(response) => {
                    // A proxy's error has no such body, and is described by its status alone.
                    let problem: Problem = serde_json::from_slice(&response.body).unwrap_or_default();
                    cause = format!("{url} answers {} {}", response.status, problem.detail);
                    ensure!(is_temporary(response.status, &problem), "accounts, line {line}: {cause}");
                }
                Err(error) if method == "GET" => bail!("{url} does not answer: {error}. Check --admin-url"),
                Err(error) => cause = format!("{url} does not answer: {error}"),
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        bail!("no progress for a minute: {cause}. Repeat the command to continue")
    }
}
