//! The entries of nodes and processes in a new configuration.

use super::ports::PortChooser;
use launcher::{CORE_ROLES, host_name};
use std::fmt::{self, Write as _};

/// The base ports. A node adds its id to each, so that nodes on the same machine do not collide.
const ADDRESS_PORT: u16 = 31_100;
const COMMANDS_PORT: u16 = 31_200;
const METRICS_PORT: u16 = 31_300;
/// Where the first gateway of a host listens for clients.
const CLIENTS_PORT: u16 = 9_878;
/// Where the web node serves the page and HTTP.
const HTTP_PORT: u16 = 8_080;
/// The port of the web node's admin listener.
const ADMIN_PORT: u16 = 8_090;

/// A node of the new configuration.
pub(super) struct PlannedNode<'a> {
    pub(super) role: &'static str,
    /// The node's number within its role, starting at 1.
    pub(super) number: usize,
    pub(super) id: usize,
    pub(super) host: &'a str,
}

impl PlannedNode<'_> {
    fn name(&self) -> String {
        format!("{}-{}", self.role, self.number)
    }

    /// Appends the node's `[[node]]` entry. `keys_file` is used only for a web node's API keys.
    pub(super) fn write(
        &self,
        text: &mut String,
        clients_key: &str,
        keys_file: &str,
        ports: &mut PortChooser,
    ) -> anyhow::Result<()> {
        let Self { role, id, host, .. } = self;
        writeln!(text, "\n[[node]]\nname = \"{}\"\nid = {id}\nrole = \"{role}\"", self.name())?;
        let (offset, mut port) = (u16::try_from(*id)?, |usual| ports.choose(host, usual));
        writeln!(text, "address = \"{host}:{}\"", port(ADDRESS_PORT + offset))?;
        match *role {
            "sequencer" => writeln!(text, "commands = \"{host}:{}\"", port(COMMANDS_PORT + offset))?,
            "engine" if self.number == 1 => {
                writeln!(text, "mode = \"hot\"         # exactly one engine; the others are warm")?;
            }
            "engine" => writeln!(text, "mode = \"warm\"")?,
            // Keep event journals on two of three loggers, or three of five, so that every majority includes
            // at least one.
            "logger" if self.number > 2 && !self.number.is_multiple_of(2) => {
                writeln!(
                    text,
                    "events = false       # a majority of the loggers keeps the events: they follow from the log"
                )?;
            }
            "gateway" => {
                writeln!(text, "{clients_key} = \"{host}:{}\" # where clients connect", port(CLIENTS_PORT))?;
            }
            "web" => {
                writeln!(text, "api = \"{host}:{}\" # the page, HTTP and WebSocket", port(HTTP_PORT))?;
                writeln!(
                    text,
                    "admin = \"127.0.0.1:{}\" # the operators' page and API: docs/guides/administration.md",
                    port(ADMIN_PORT)
                )?;
                writeln!(text, "keys = {}", toml::Value::from(keys_file))?;
            }
            _ => {}
        }
        writeln!(text, "metrics = \"{host}:{}\"", port(METRICS_PORT + offset))?;
        Ok(())
    }
}

/// Plans one node of each core role for the process `number`.
pub(super) fn nodes_of_host(number: usize, host: &str) -> impl Iterator<Item = PlannedNode<'_>> {
    (1..).zip(CORE_ROLES).map(move |(at, role)| PlannedNode { role, number, id: 10 * number + at, host })
}

/// Appends the `[[process]]` entry for all nodes whose per-role number is `number`.
pub(super) fn write_process(text: &mut String, number: usize, nodes: &[PlannedNode<'_>]) -> fmt::Result {
    let names: Vec<_> = nodes.iter().filter(|node| node.number == number).map(PlannedNode::name).collect();
    writeln!(text, "[[process]]\nname = \"{}\"\nnodes = {names:?}", host_name(number))
}
