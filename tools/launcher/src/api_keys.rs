//! Minimal reading and writing of web nodes' API key files, for tools that start and drive a cluster.
//! Validation is left to the web node.

use node::NodeEntry;
use std::collections::BTreeMap;
use std::path::Path;

/// An API key.
#[derive(Clone, serde::Deserialize)]
pub struct ApiKey {
    /// The CompID of the session that the web node logs on with for this key.
    pub comp_id: String,
    /// The bearer token.
    pub token: String,
}

/// An entry in a web node's API key file.
#[derive(serde::Deserialize)]
struct Entry {
    #[serde(flatten)]
    key: ApiKey,
    /// Whether this entry is the web node's own session rather than a client's key.
    #[serde(default)]
    trusted: bool,
}

fn entries(node: &NodeEntry) -> BTreeMap<String, Entry> {
    let text = node.keys.as_deref().and_then(|path| secrets::read(path).ok());
    text.and_then(|text| toml::from_str(&text).ok()).unwrap_or_default()
}

impl ApiKey {
    /// Writes an owner-only key file with a client's key under its name, and the web node's `own` session.
    pub fn write_file(client: Option<(&str, &Self)>, own: Option<&Self>, path: &Path) -> anyhow::Result<()> {
        let entry = |name, key: &Self| {
            format!("[{name}]\ncomp_id = \"{}\"\ntoken = \"{}\"\n", key.comp_id, key.token)
        };
        let own = own.map(|own| format!("{}trusted = true\n", entry("node", own)));
        let text =
            client.map(|(name, key)| entry(name, key)).into_iter().chain(own).collect::<Vec<_>>().join("\n");
        anyhow::Context::with_context(secrets::write(path, &text), || {
            format!("cannot write {}", path.display())
        })
    }

    /// A web node's client keys, by name. Empty if the node has no key file or the file cannot be read from
    /// here.
    #[must_use]
    pub fn of_node(node: &NodeEntry) -> BTreeMap<String, Self> {
        entries(node)
            .into_iter()
            .filter(|(_, entry)| !entry.trusted)
            .map(|(name, entry)| (name, entry.key))
            .collect()
    }

    /// The web node's own trusted session and token, which it uses on behalf of the API keys that are defined
    /// in the log.
    #[must_use]
    pub fn own_of_node(node: &NodeEntry) -> Option<Self> {
        entries(node).into_values().find(|entry| entry.trusted).map(|entry| entry.key)
    }
}
