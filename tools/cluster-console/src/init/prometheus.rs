//! The `prometheus.yml` that belongs to a configuration.

use anyhow::Context;
use node::Configuration;
use std::io::ErrorKind;

const TEMPLATE: &str = include_str!("../../../../deploy/prometheus/prometheus.yml");
/// The template line that starts the list of scrape targets. The list ends at the next blank line.
const TARGETS: &str = "      - targets:\n";

fn targets(configuration: &Configuration) -> String {
    let line = |node: &node::NodeEntry| {
        let port = node.listeners.metrics?.port();
        Some(format!("          - {}:{port}   # {}\n", configuration.host_of(node), node.name))
    };
    configuration.nodes.iter().filter_map(line).collect()
}

fn text(configuration: &Configuration) -> anyhow::Result<String> {
    let parts =
        TEMPLATE.split_once(TARGETS).and_then(|(head, rest)| Some((head, rest.split_once("\n\n")?.1)));
    let (head, tail) = parts.context("the template of prometheus.yml has no targets")?;
    Ok(format!("{head}{TARGETS}{}\n{tail}", targets(configuration)))
}

/// Writes `prometheus.yml` next to the configuration and returns a message for the user. To preserve manual
/// edits, an existing file is replaced only if it matches what would be generated for the configuration
/// `before`.
pub fn write(configuration: &Configuration, before: Option<&Configuration>) -> anyhow::Result<String> {
    let path = configuration.path.with_file_name("prometheus.yml");
    let shown = path.display();
    let is_replaceable = match std::fs::read_to_string(&path) {
        Ok(present) => Some(present) == before.map(text).transpose()?,
        Err(error) => error.kind() == ErrorKind::NotFound,
    };
    if !is_replaceable {
        return Ok(format!("{shown} was left as it is. It needs these targets:\n{}", targets(configuration)));
    }
    std::fs::write(&path, text(configuration)?).with_context(|| format!("cannot write {shown}"))?;
    Ok(format!("wrote {shown}: Prometheus finds the nodes with it"))
}
