//! Generates what `lockstep init --secure` adds: a unique cluster name, a cluster key, a first operator, and
//! a password for each session.

use super::share_with_directory_group;
use crate::commands::operator::write_new_key;
use anyhow::{Context, ensure};
use gateway::credentials::{self, HashingCost};
use node::Configuration;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use wire::OperatorName;

/// The paths of the generated secret files, and the configuration snippets that refer to them.
#[derive(Debug)]
pub(crate) struct Secrets {
    /// The cluster's name.
    pub(super) name: String,
    /// The TOML line that sets `network.key`.
    pub(super) network_key: String,
    /// The sections for the operator and the passwords.
    pub(super) sections: String,
    cluster_key: PathBuf,
    operator_key: PathBuf,
    credentials: PathBuf,
    passwords: PathBuf,
}

fn write_for_nodes(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = secrets::write(path, text).and_then(|()| share_with_directory_group(path));
    written.with_context(|| format!("cannot write {}", path.display()))
}

impl Secrets {
    /// Writes the cluster key and the operator key, which must exist before the configuration is generated.
    /// Existing files are never overwritten.
    pub(super) fn begin(config: &Path, operator: OperatorName) -> anyhow::Result<Self> {
        let [cluster_key, operator_key, credentials, passwords] =
            ["key", "operator.key", "credentials", "passwords"].map(|ending| config.with_extension(ending));
        for path in [config, &cluster_key, &operator_key, &credentials, &passwords] {
            ensure!(
                path.symlink_metadata().is_err(),
                "{} exists already: move it away, or name another file with --config",
                path.display()
            );
        }
        let quoted =
            |path: &Path| toml::Value::from(&*path.file_name().unwrap_or_default().to_string_lossy());
        let entry = write_new_key(operator, &operator_key)?;
        write_for_nodes(
            &cluster_key,
            &format!("{:032x}{:032x}\n", rand::random::<u128>(), rand::random::<u128>()),
        )?;
        Ok(Self {
            name: format!("exchange-{:08x}", rand::random::<u32>()),
            network_key: format!("key = {}   # authenticates the nodes", quoted(&cluster_key)),
            sections: format!(
                "\n[fix]\ncredentials = {} # `lockstep credential` makes a line for it\n\n\
                 # `lockstep operator` makes further ones. docs/guides/security.md says how to require two of them.\n\
                 {entry}may = [\"market\", \"money\", \"members\", \"nodes\", \"recovery\"]\n",
                quoted(&credentials)
            ),
            cluster_key,
            operator_key,
            credentials,
            passwords,
        })
    }

    /// Removes the keys after writing the configuration has failed, so that the command can be retried.
    pub(super) fn discard(&self) {
        // Ignore cleanup errors, so that the original error is the one reported.
        let _ = [&self.cluster_key, &self.operator_key].map(std::fs::remove_file);
    }

    /// Generates a password for each session. It goes into the web node's key file if a web node uses the
    /// session, and otherwise into a separate file for the client.
    pub(super) fn finish(&self, configuration: &Configuration, out: &mut impl Write) -> anyhow::Result<()> {
        let created = std::fs::DirBuilder::new().mode(0o700).create(&self.passwords);
        created.with_context(|| format!("cannot create {}", self.passwords.display()))?;
        let keys_file = configuration.nodes.iter().find_map(|node| node.keys.as_deref());
        let mut keys = keys_file.map(secrets::read).transpose()?.unwrap_or_default();
        let mut hashes = String::new();
        for comp_id in configuration.sessions.iter().map(|session| &session.comp_id) {
            let secret = credentials::random_password();
            hashes += &credentials::line(comp_id, &secret, HashingCost::LIGHT)?;
            let (password, line) = (secret.expose().escape_ascii(), format!("comp_id = \"{comp_id}\"\n"));
            if keys.contains(&line) {
                *keys = keys.replace(&line, &format!("{line}password = \"{password}\"\n"));
            } else {
                let path = self.passwords.join(comp_id);
                let written = secrets::write(&path, &format!("{password}\n"));
                written.with_context(|| format!("cannot write {}", path.display()))?;
            }
        }
        keys_file.map(|path| write_for_nodes(path, &keys)).transpose()?;
        write_for_nodes(&self.credentials, &hashes)?;
        for (path, what) in [
            (&self.cluster_key, "the cluster key, for every host"),
            (&self.credentials, "the hashes of the passwords, for every host"),
            (&self.passwords, "a password for each client, and for no host"),
            (&self.operator_key, "the first operator's --key, for that person, and for no host"),
        ] {
            writeln!(out, "wrote {}: {what}", path.display())?;
        }
        Ok(())
    }
}
