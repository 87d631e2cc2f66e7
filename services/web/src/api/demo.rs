//! For demonstrations only (`web.demo`): visitors of the page can kill the hot engine or the leading
//! sequencer and watch the failover.

use super::fields::Fields;
use super::problem::{Code, Problem};
use crate::app::App;
use axum::Extension;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use cluster::status::Detail;
use cluster::{EngineMode, Status};
use http_common::server::Peer;
use node::health::system_process;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use std::sync::Arc;

/// The node to kill.
#[derive(Clone, Copy, Debug)]
enum KillTarget {
    HotEngine,
    Sequencer,
}

const KILL_TARGETS: [(&str, KillTarget); 2] =
    [("hotEngine", KillTarget::HotEngine), ("sequencer", KillTarget::Sequencer)];

impl KillTarget {
    /// The node's term or epoch if it claims the target role. If several nodes claim the role, the highest
    /// value wins.
    fn rank(self, status: &Status) -> Option<u32> {
        match (self, &status.detail) {
            (Self::HotEngine, Detail::Engine { mode: EngineMode::Hot, term, .. }) => Some(term.0),
            (Self::Sequencer, Detail::Sequencer { leads: true, .. }) => Some(status.epoch.0),
            _ => None,
        }
    }
}

pub(super) async fn kill(
    State(app): State<Arc<App>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    // Require JSON to prevent CSRF: another site's page can post a form here, but not JSON.
    let is_json = headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    // Require a loopback peer. `network.listen` can expose the page to other hosts, but must not expose this
    // endpoint.
    if !app.configuration.web.demo || !is_json || !peer.address.is_loopback() {
        return Err(Problem::not_found(Code::NotFound, "this is only available in a demo cluster"));
    }
    let mut fields = Fields::of_body(&body)?;
    let target = Fields::required("node", fields.word("node", &KILL_TARGETS)?)?;
    fields.finish()?;
    let nodes = app.nodes();
    let found = nodes
        .values()
        .filter_map(|status| Some((target.rank(status)?, status)))
        .max_by_key(|(rank, _)| *rank);
    let none =
        || Problem::new(StatusCode::CONFLICT, Code::NothingToDo, "no node has this role at the moment");
    let (_, status) = found.ok_or_else(none)?;
    let node = app.configuration.node_by_id(status.node);
    // This kills the whole process, including any other nodes that share it.
    let name = node.map_or("", |node| app.configuration.process_name(node));
    let pid = i32::try_from(system_process(status.process)).ok().and_then(Pid::from_raw);
    let pid = pid.filter(|pid| is_node(*pid, name));
    let killed = pid.is_some_and(|pid| kill_process(pid, Signal::KILL).is_ok());
    if !killed {
        return Err(Problem::new(
            StatusCode::CONFLICT,
            Code::NothingToDo,
            format!("{name} has already stopped"),
        ));
    }
    tracing::warn!(node = name, "killed on request from the web page");
    Ok(super::json(&json!({ "killed": name })))
}

/// Whether the process was started with `--node NAME`. This guards against a reused PID.
fn is_node(pid: Pid, name: &str) -> bool {
    let line = std::fs::read(format!("/proc/{}/cmdline", pid.as_raw_nonzero())).unwrap_or_default();
    let words: Vec<_> = line.split(|byte| *byte == 0).collect();
    words.windows(2).any(|pair| pair == [b"--node".as_slice(), name.as_bytes()])
}
