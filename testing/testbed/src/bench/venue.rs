//! A cluster of three hosts with a web node that serves the keys of the log, for benchmarks that create customers.

use super::temporary_directory;
use crate::clients::web::HttpConnection;
use anyhow::{Context, ensure};
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, binaries_beside_this_one};
use node::{Clock, Configuration, Shutdown};
use serde_json::{Value, json};
use std::net::SocketAddrV4;
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;
use wire::Nanos;

pub(super) const PATIENCE: Nanos = Nanos(60 * Nanos::SECOND.0);
/// The pause before a request is repeated.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Venue {
    pub(super) cluster: LocalCluster,
    pub(super) admin: SocketAddrV4,
    pub(super) api: SocketAddrV4,
    _directory: TempDir,
}

impl Venue {
    /// `more` ends the configuration. The web node is not trusted yet.
    pub(super) fn start(more: String, shutdown: &Shutdown) -> anyhow::Result<Self> {
        Self::start_with(
            LocalPlan { more, ..LocalPlan::of(Shape::ThreeHosts) },
            &binaries_beside_this_one()?,
            shutdown,
        )
    }

    /// Adds the web node to `plan`.
    pub(super) fn start_with(plan: LocalPlan, binaries: &Path, shutdown: &Shutdown) -> anyhow::Result<Self> {
        let directory = temporary_directory()?;
        let plan = LocalPlan { webs: 1, admin: true, ..plan };
        let configuration =
            Configuration::load(&super::build_rules::write_plan(&plan, directory.path(), binaries)?)?;
        let web = configuration.node("web-1").context("a web node is planned")?;
        let admin = web.listeners.admin.context("the web node has no `admin`")?.to_string().parse()?;
        let api = web.api.context("it has that address")?;
        let mut cluster = LocalCluster::start(configuration, binaries)?;
        cluster.wait_until_ready(shutdown)?;
        cluster.wait_until_settled(PATIENCE, shutdown)?;
        Ok(Self { cluster, admin, api, _directory: directory })
    }

    /// One without operators, which serves customers.
    pub(super) fn trusted(more: String, shutdown: &Shutdown) -> anyhow::Result<Self> {
        let venue = Self::start(more, shutdown)?;
        instruct(&mut venue.operator()?, "trust", json!({}))?;
        Ok(venue)
    }

    /// A connection to the administration API of a cluster without operators.
    pub(super) fn operator(&self) -> anyhow::Result<HttpConnection> {
        HttpConnection::open(self.admin, Some("bench"))
    }

    /// Creates a verified customer who owns `account`, and deposits ten million units of each asset there.
    /// Returns the bearer token of the customer's API key.
    pub(super) fn add_customer(
        &self,
        account: &str,
        scopes: &[&str],
        assets: &[&str],
    ) -> anyhow::Result<String> {
        let operator = &mut self.operator()?;
        let body = json!({ "account": account, "verification": "verified", "scopes": scopes });
        let created = instruct(operator, "participants", body)?;
        for asset in assets {
            let id = format!("{account} {asset}");
            let body = json!({ "type": "deposit", "account": account, "asset": asset, "amount": "10000000", "id": id });
            instruct(operator, "movements", body)?;
        }
        created["secret"].as_str().map(str::to_owned).context("the answer has no token")
    }

    pub(super) fn stop(self) -> anyhow::Result<()> {
        self.cluster.stop().context("the cluster did not shut down cleanly")
    }
}

/// Sends a request that must succeed, and repeats it while the answer says that nothing was done.
pub(super) fn insist(
    connection: &mut HttpConnection,
    method: &str,
    path: &str,
    body: &str,
) -> anyhow::Result<Value> {
    Ok(serde_json::from_str(&insist_on_text(connection, method, path, body)?)?)
}

/// As [`insist`], for an answer that need not be JSON.
pub(super) fn insist_on_text(
    connection: &mut HttpConnection,
    method: &str,
    path: &str,
    body: &str,
) -> anyhow::Result<String> {
    let mut answer = connection.request(method, path, body)?;
    for _ in 0..u128::from(PATIENCE.0) / PAUSE.as_nanos() {
        if ![429, 503].contains(&answer.status) {
            break;
        }
        std::thread::park_timeout(PAUSE);
        answer = connection.request(method, path, body)?;
    }
    ensure!(answer.status < 300, "{method} {path} is answered with {}: {}", answer.status, answer.body);
    Ok(answer.body)
}

/// Sends an instruction of an operator.
pub(super) fn instruct(
    connection: &mut HttpConnection,
    path: &str,
    mut body: Value,
) -> anyhow::Result<Value> {
    body["reason"] = json!("a benchmark");
    insist(connection, "POST", &format!("/admin/v1/{path}"), &body.to_string())
}

/// Returns at `due`, or earlier if `is_over` says so.
pub(super) fn wait_until(clock: Clock, due: Nanos, is_over: impl Fn() -> bool) {
    while clock.now() < due && !is_over() {
        std::thread::park_timeout(Duration::from_nanos(due.since(clock.now()).0).min(PAUSE));
    }
}
