//! The web nodes' files of API keys, as far as the programs that start and drive a cluster need them. The web node validates them.

use node::NodeEntry;
use std::collections::BTreeMap;
use std::path::Path;

/// An API key.
#[derive(Clone, serde::Deserialize)]
pub struct ApiKey {
    /// The FIX session that the web node logs on for it.
    pub comp_id: String,
    /// The bearer token.
    pub token: String,
}

/// An entry of a file.
#[derive(serde::Deserialize)]
struct Entry {
    #[serde(flatten)]
    key: ApiKey,
    /// It is the node's own session, and no key of a client.
    #[serde(default)]
    trusted: bool,
}

fn entries(node: &NodeEntry) -> BTreeMap<String, Entry> {
    let text = node.keys.as_deref().and_then(|path| secrets::read(path).ok());
    text.and_then(|text| toml::from_str(&text).ok()).unwrap_or_default()
}

impl ApiKey {
    /// Writes a file with this key, and with the node's own session if it has one. Only its owner can read it.
    pub fn write(&self, name: &str, own: Option<&Self>, path: &Path) -> anyhow::Result<()> {
        let entry = |name, key: &Self| {
            format!("[{name}]\ncomp_id = \"{}\"\ntoken = \"{}\"\n", key.comp_id, key.token)
        };
        let own = own.map(|own| format!("\n{}trusted = true\n", entry("node", own)));
        let text = entry(name, self) + own.unwrap_or_default().as_str();
        anyhow::Context::with_context(secrets::write(path, &text), || {
            format!("cannot write {}", path.display())
        })
    }

    /// The keys of a node by name. None if it has no file, or if this user on this host cannot read it.
    #[must_use]
    pub fn of_node(node: &NodeEntry) -> BTreeMap<String, Self> {
        entries(node)
            .into_iter()
            .filter(|(_, entry)| !entry.trusted)
            .map(|(name, entry)| (name, entry.key))
            .collect()
    }

    /// The session with which a node acts for the API keys of the log, and its token.
    #[must_use]
    pub fn own_of_node(node: &NodeEntry) -> Option<Self> {
        entries(node).into_values().find(|entry| entry.trusted).map(|entry| entry.key)
    }
}
