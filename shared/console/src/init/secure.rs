//! Generates what `init --secure` adds for every application: a unique cluster name, a cluster key, a first
//! operator, and a password for each client.

use crate::operator::write_new_key;
use anyhow::{Context, ensure};
use authentication::credentials::{self, HashingCost};
use std::fs::Permissions;
use std::io::Write;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use wire::OperatorName;
use zeroize::Zeroizing;

/// The options of `init` that concern security.
#[derive(Clone, Debug, clap::Args)]
pub struct SecureArgs {
    /// Also write a cluster key, a first operator and passwords, and give the cluster a name of its own.
    #[arg(long)]
    secure: bool,
    /// The name of that operator.
    #[arg(long, value_name = "NAME", default_value = "admin", value_parser = crate::operator::name, requires = "secure")]
    operator: OperatorName,
}

/// The paths of the generated secret files, and the configuration snippets that refer to them.
#[derive(Debug)]
pub struct Secrets {
    /// The cluster's name.
    pub name: String,
    /// The TOML line that sets `network.key`.
    pub network_key: String,
    /// The sections for the operator and the passwords.
    pub sections: String,
    cluster_key: PathBuf,
    operator_key: PathBuf,
    credentials: PathBuf,
}

impl SecureArgs {
    /// With `--secure`, writes the cluster key and the operator key, which must exist before the configuration
    /// is generated. It fails first if any file would be overwritten, including those that the application
    /// will write `later`.
    pub fn begin(
        &self,
        config: &Path,
        application: Option<&str>,
        later: &[PathBuf],
    ) -> anyhow::Result<Option<Secrets>> {
        if !self.secure {
            return Ok(None);
        }
        let own = ["key", "operator.key", "credentials"].map(|ending| config.with_extension(ending));
        for path in std::iter::once(config).chain(own.iter().chain(later).map(PathBuf::as_path)) {
            ensure!(
                path.symlink_metadata().is_err(),
                "{} exists already: move it away, or name a file in another folder with --config",
                path.display()
            );
        }
        let [cluster_key, operator_key, credentials] = own;
        let quoted =
            |path: &Path| toml::Value::from(&*path.file_name().unwrap_or_default().to_string_lossy());
        let entry = write_new_key(self.operator, &operator_key)?;
        write_for_nodes(
            &cluster_key,
            &format!("{:032x}{:032x}\n", rand::random::<u128>(), rand::random::<u128>()),
        )?;
        let (kind, may) = match application {
            Some(_) => ("cluster", vec!["nodes", "recovery"]),
            None => ("exchange", vec!["market", "money", "members", "nodes", "recovery"]),
        };
        Ok(Some(Secrets {
            name: format!("{kind}-{:08x}", rand::random::<u32>()),
            network_key: format!("key = {}   # authenticates the nodes", quoted(&cluster_key)),
            sections: format!(
                "\n[fix]\ncredentials = {} # `lockstep credential` makes a line for it\n\n\
                 # `lockstep operator` makes further ones. docs/guides/security.md says how to require two of them.\n\
                 {entry}may = {may:?}\n",
                quoted(&credentials)
            ),
            cluster_key,
            operator_key,
            credentials,
        }))
    }
}

impl Secrets {
    /// Removes the keys after writing the configuration has failed, so that the command can be retried.
    pub fn discard(&self) {
        // Ignore cleanup errors, so that the original error is the one reported.
        let _ = [&self.cluster_key, &self.operator_key].map(std::fs::remove_file);
    }

    /// Generates a password for each client, and writes their hashes for the gateways. `store` gets each name
    /// and its password, which consists of hexadecimal digits.
    pub fn write_credentials<'a>(
        &self,
        clients: impl IntoIterator<Item = &'a String>,
        mut store: impl FnMut(&str, &str) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let mut hashes = String::new();
        for name in clients {
            let secret = credentials::random_password();
            hashes += &credentials::line(name, &secret, HashingCost::LIGHT)?;
            store(name, &Zeroizing::new(secret.expose().escape_ascii().to_string()))?;
        }
        write_for_nodes(&self.credentials, &hashes)
    }

    /// Prints who needs each of the files. `passwords` is where the application has stored the passwords.
    pub fn report(&self, passwords: &Path, out: &mut impl Write) -> anyhow::Result<()> {
        for (path, what) in [
            (self.cluster_key.as_path(), "the cluster key, for every host"),
            (self.credentials.as_path(), "the hashes of the passwords, for every host"),
            (passwords, "a password for each client, and for no host"),
            (self.operator_key.as_path(), "the first operator's --key, for that person, and for no host"),
        ] {
            writeln!(out, "wrote {}: {what}", path.display())?;
        }
        Ok(())
    }
}

/// Writes a secret that only the file's owner may read.
pub fn write_private(path: &Path, text: &str) -> anyhow::Result<()> {
    secrets::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Writes a secret that the nodes read.
pub fn write_for_nodes(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = secrets::write(path, text).and_then(|()| share_with_directory_group(path));
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// Makes a file group-readable if its directory is setgid. This lets the service read the files that
/// root writes into `/etc/lockstep`.
pub fn share_with_directory_group(file: &Path) -> std::io::Result<()> {
    const SET_GROUP_ID: u32 = 0o2000;
    const GROUP_MAY_READ: u32 = 0o040;
    let directory = std::path::absolute(file)?.with_file_name(".");
    if directory.metadata()?.permissions().mode() & SET_GROUP_ID != 0 {
        let mode = file.metadata()?.permissions().mode();
        std::fs::set_permissions(file, Permissions::from_mode(mode | GROUP_MAY_READ))?;
    }
    Ok(())
}
