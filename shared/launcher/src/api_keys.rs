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

impl ApiKey {
    /// Writes a file with this key alone, which only its owner can read.
    pub fn write(&self, name: &str, path: &Path) -> anyhow::Result<()> {
        let text = format!("[{name}]\ncomp_id = \"{}\"\ntoken = \"{}\"\n", self.comp_id, self.token);
        anyhow::Context::with_context(secrets::write(path, &text), || {
            format!("cannot write {}", path.display())
        })
    }

    /// The keys of a node by name. None if it has no file, or if this user on this host cannot read it.
    #[must_use]
    pub fn of_node(node: &NodeEntry) -> BTreeMap<String, Self> {
        let text = node.keys.as_deref().and_then(|path| secrets::read(path).ok());
        text.and_then(|text| toml::from_str(&text).ok()).unwrap_or_default()
    }
}
