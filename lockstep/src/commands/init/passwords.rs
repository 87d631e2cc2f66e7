//! The passwords that `lockstep init` gives to the exchange's sessions.

use anyhow::Context;
use cluster_console::init::secure::{Secrets, write_for_nodes, write_private};
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// The directory that has a file for each client.
pub(super) fn directory(config: &Path) -> PathBuf {
    config.with_extension("passwords")
}

/// Generates a password for each session. It goes into the web node's key file if a web node uses the
/// session, and otherwise into a separate file for the client.
pub(super) fn write(
    begun: &Secrets,
    configuration: &Configuration,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    let passwords = directory(&configuration.path);
    let created = std::fs::DirBuilder::new().mode(0o700).create(&passwords);
    created.with_context(|| format!("cannot create {}", passwords.display()))?;
    let keys_file = configuration.nodes.iter().find_map(|node| node.keys.as_deref());
    // A cluster without a web node has no keys.
    let mut keys = keys_file.map(secrets::read).transpose()?.unwrap_or_default();
    let comp_ids = configuration.venue().sessions.iter().map(|session| &session.comp_id);
    begun.write_credentials(comp_ids, |comp_id, password| {
        let line = format!("comp_id = \"{comp_id}\"\n");
        if !keys.contains(&line) {
            return write_private(&passwords.join(comp_id), &format!("{password}\n"));
        }
        *keys = keys.replace(&line, &format!("{line}password = \"{password}\"\n"));
        Ok(())
    })?;
    keys_file.map(|path| write_for_nodes(path, &keys)).transpose()?;
    begun.finish(configuration, &passwords, out)
}
