//! The log files of the nodes that a [`LocalCluster`](crate::LocalCluster) starts.

use node::{Configuration, NodeEntry};
use std::io;
use std::path::PathBuf;

/// The path of a process's log file: `node.log` in the data subdirectory that is named after the process.
pub(crate) fn log_of_process(configuration: &Configuration, process: &str) -> PathBuf {
    configuration.data.join(process).join("node.log")
}

/// Returns a node's log output. If the node shares a process, its lines are filtered out of the shared file.
///
/// # Errors
/// The file cannot be read.
pub fn log_of(configuration: &Configuration, node: &NodeEntry) -> io::Result<String> {
    let text = std::fs::read_to_string(log_of_process(configuration, configuration.process_name(node)))?;
    Ok(if configuration.process_of(node).is_some() { lines_of(&text, &node.name) } else { text })
}

/// Selects the log lines whose third field, after the time and level, is `node`, along with their
/// continuation lines.
fn lines_of(text: &str, node: &str) -> String {
    let mut is_of_node = false;
    let mut lines = String::new();
    for line in text.split_inclusive('\n') {
        let mut words = line.split_ascii_whitespace();
        let is_first = words.next().is_some_and(|word| word.ends_with('Z') && word.contains('T'));
        if is_first {
            is_of_node = words.nth(1) == Some(node);
        }
        if is_of_node {
            lines.push_str(line);
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_of_one_node_are_found_in_the_log_of_its_process() {
        let text = "2026-11-21T12:45:58.123456Z  INFO engine-1 1:2 engine: one\n\
            2026-11-21T12:45:58.123457Z ERROR logger-1 1:2 logger: panicked\n   at logger.rs\n\
            2026-11-21T12:45:58.123458Z  WARN engine-1 1:3 engine: two\n";
        assert_eq!(lines_of(text, "engine-1").lines().count(), 2);
        let logger = lines_of(text, "logger-1");
        assert!(logger.ends_with("panicked\n   at logger.rs\n"), "{logger}");
    }
}
