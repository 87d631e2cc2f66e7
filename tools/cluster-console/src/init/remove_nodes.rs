//! Removes nodes from a configuration. The rest of the file stays as it is.

use super::prometheus;
use anyhow::Context;
use cluster::{EngineMode, Role};
use node::{Configuration, NodeEntry};
use std::io::Write as _;

/// Removes the nodes in `gone` from the configuration file. Returns a message that says whether
/// `prometheus.yml` was updated too.
pub fn remove_nodes(before: &Configuration, gone: &[&NodeEntry]) -> anyhow::Result<String> {
    let (path, file) = (&before.path, before.path.display());
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {file}"))?;
    let text = without(&text, before, gone);
    let after = Configuration::parse_for(before.dialect(), path, &text)?;
    // Overwrite the file in place, so that it keeps its owner and its links.
    let write = || {
        let mut to = std::fs::File::options().write(true).open(path)?;
        to.write_all(text.as_bytes()).and_then(|()| to.set_len(text.len() as u64))
    };
    write().with_context(|| format!("cannot write {file}"))?;
    prometheus::write(&after, Some(before))
}

/// Returns `text` without the nodes in `gone` and their processes. If necessary, it marks another engine as
/// hot and enables the event journal on other loggers.
fn without(text: &str, before: &Configuration, gone: &[&NodeEntry]) -> String {
    let staying = |role| before.nodes_of(role).filter(|node| gone.iter().all(|other| other.id != node.id));
    let is_hot = |engine: &NodeEntry| engine.mode == EngineMode::Hot;
    let new_hot = staying(Role::Engine).next().filter(|_| !staying(Role::Engine).any(is_hot));
    let (journals, others): (Vec<_>, Vec<_>) =
        staying(Role::Logger).partition(|logger| before.keeps_events(logger));
    let missing = ((journals.len() + others.len()) / 2 + 1).saturating_sub(journals.len());
    let mut kept = String::new();
    for table in tables(text) {
        let name = entry_name(table).unwrap_or_default();
        let without_key = |key: &'static str| {
            let is_other = move |line: &&str| line.split('=').next().is_none_or(|own| own.trim() != key);
            table.split_inclusive('\n').filter(is_other)
        };
        if gone.iter().any(|node| node.name == name || before.process_name(node) == name) {
            // Keep the removed table's trailing comments, since they describe the next table.
            let comments: Vec<_> = table
                .split_inclusive('\n')
                .rev()
                .take_while(|line| line.trim_start().starts_with('#'))
                .collect();
            kept.extend(comments.into_iter().rev());
        } else if new_hot.is_some_and(|engine| engine.name == name) {
            let mut lines = without_key("mode");
            kept.extend(lines.next().into_iter().chain(["mode = \"hot\"\n"]).chain(lines));
        } else if others.iter().take(missing).any(|logger| logger.name == name) {
            kept.extend(without_key("events"));
        } else {
            kept += table;
        }
    }
    kept
}

/// Splits TOML text before each table header.
fn tables(text: &str) -> Vec<&str> {
    let (mut starts, mut offset) = (vec![0], 0);
    for line in text.split_inclusive('\n') {
        // A line inside an array can also start with `[`, but unlike a header it does not parse as a TOML
        // document by itself.
        if line.trim_start().starts_with('[')
            && !line.contains(['"', '\''])
            && line.parse::<toml::Table>().is_ok()
        {
            starts.push(offset);
        }
        offset += line.len();
    }
    starts.push(text.len());
    starts.windows(2).map(|ends| &text[ends[0]..ends[1]]).collect()
}

/// The name in a `[[node]]` or a `[[process]]`.
fn entry_name(table: &str) -> Option<String> {
    let table: toml::Table = table.parse().ok()?;
    let entry = table.get("node").or(table.get("process"))?.get(0)?;
    Some(entry.get("name")?.as_str()?.to_owned())
}
