//! What clusters have around them: a lab in which each node is a host, another site, and the checker's inputs once they have stopped.

pub mod lab;
pub mod lab_secrets;
pub mod other_site;

use checker::{Inputs, Logger, Sessions};
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use std::path::PathBuf;

/// What the checker judges after a cluster has stopped: the journals of its loggers, and the records of these clients' directories.
#[must_use]
pub fn checker_inputs(configuration: &Configuration, clients: Vec<PathBuf>) -> Inputs {
    let logger = |node| Logger::at(configuration.data_of(node));
    let loggers = configuration
        .nodes_of(Role::Logger)
        .map(|node| Logger { name: node.name.clone(), node: Some(node.id), ..logger(node) })
        .collect();
    let sessions: Sessions =
        configuration.venue().sessions.iter().map(|session| (session.comp_id.clone(), session.id)).collect();
    Inputs { clients, loggers, engines: Vec::new(), sessions: Some(sessions) }
}
