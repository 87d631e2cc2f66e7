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
    /// The rank of a node that fits, or `None`. If several fit, the highest rank counts.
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
    // A page of another site can send a form here, but no JSON.
    let is_json = headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    // `network.listen` opens the page to other hosts, and must not open this.
    if !app.settings().demo || !is_json || !peer.address.is_loopback() {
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
    // With the others of its process, if it shares one.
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

/// Whether this process was started as that node or process: numbers of processes are used again.
fn is_node(pid: Pid, name: &str) -> bool {
    let line = std::fs::read(format!("/proc/{}/cmdline", pid.as_raw_nonzero())).unwrap_or_default();
    let words: Vec<_> = line.split(|byte| *byte == 0).collect();
    words.windows(2).any(|pair| pair == [b"--node".as_slice(), name.as_bytes()])
}
