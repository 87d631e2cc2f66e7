//! Generates the secrets that `init` writes for every application: a cluster key, a first operator, a password for
//! each client, and certificates.

use super::LayoutArgs;
use super::certificates::{self, AuthorityArgs};
use crate::operator::write_new_key;
use anyhow::{Context, ensure};
use authentication::credentials::{self, HashingCost};
use node::Configuration;
use std::fs::Permissions;
use std::io::Write;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use wire::OperatorName;
use zeroize::Zeroizing;

/// The options of `init` that concern security.
#[derive(Clone, Debug, clap::Args)]
pub struct SecureArgs {
    /// Write a cluster key, a first operator and passwords also for a cluster on this machine. With --hosts they
    /// are always written, as are certificates.
    #[arg(long)]
    secure: bool,
    /// The name of that operator, by default admin. It implies --secure.
    #[arg(long, value_name = "NAME", value_parser = crate::operator::name)]
    operator: Option<OperatorName>,
}

/// The paths of the generated secret files, and the configuration snippets that refer to them.
#[derive(Debug)]
pub struct Secrets {
    /// The TOML line that sets `network.key`. Aeron cannot use one.
    pub(super) network_key: Option<String>,
    /// Whether clients connect with TLS.
    pub(super) has_tls: bool,
    /// The sections for the operator and the passwords.
    pub(super) sections: String,
    cluster_key: PathBuf,
    operator_key: PathBuf,
    credentials: PathBuf,
}

impl SecureArgs {
    /// Acts as if `--secure` had been given.
    #[must_use]
    pub fn required(&self) -> Self {
        Self { secure: true, ..self.clone() }
    }

    /// If the cluster is to have secrets, writes the cluster key and the operator key, which must exist before the
    /// configuration is generated. It fails first if any file would be overwritten, including the `passwords` that
    /// the application will write later.
    pub fn begin(
        &self,
        layout: &LayoutArgs,
        config: &Path,
        application: Option<&str>,
        passwords: &Path,
    ) -> anyhow::Result<Option<Secrets>> {
        let is_on_network = !layout.hosts.is_empty();
        if !self.secure && self.operator.is_none() && !is_on_network {
            return Ok(None);
        }
        let has_tls = is_on_network || application.is_some();
        let own = ["key", "operator.key", "credentials"].map(|ending| config.with_extension(ending));
        let certificates: Vec<_> =
            certificates::files(config).filter(|_| has_tls).map(|(path, _)| path).collect();
        for path in
            [config, passwords].into_iter().chain(own.iter().chain(&certificates).map(PathBuf::as_path))
        {
            ensure!(
                path.symlink_metadata().is_err(),
                "{} exists already: move it away, or name a file in another folder with --config",
                path.display()
            );
        }
        let [cluster_key, operator_key, credentials] = own;
        let quoted =
            |path: &Path| toml::Value::from(&*path.file_name().unwrap_or_default().to_string_lossy());
        let operator = self.operator.map_or_else(|| crate::operator::name("admin"), Ok)?;
        let entry = write_new_key(operator, &operator_key)?;
        let has_key = !layout.transport.is_aeron();
        if has_key {
            write_for_nodes(
                &cluster_key,
                &format!("{:032x}{:032x}\n", rand::random::<u128>(), rand::random::<u128>()),
            )?;
        }
        let may: &[&str] = match application {
            Some(_) => &["nodes", "recovery"],
            None => &["market", "money", "members", "nodes", "recovery"],
        };
        Ok(Some(Secrets {
            network_key: has_key
                .then(|| format!("key = {}   # authenticates the nodes", quoted(&cluster_key))),
            has_tls,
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
        let mut hashes = "# A line for each client, made by `lockstep credential`.\n".to_owned();
        for name in clients {
            let secret = credentials::random_password();
            hashes += &credentials::line(name, &secret, HashingCost::LIGHT)?;
            store(name, &Zeroizing::new(secret.expose().escape_ascii().to_string()))?;
        }
        write_for_nodes(&self.credentials, &node::console_name::apply(hashes))
    }

    /// Writes the certificates, and prints who needs each of the files. `passwords` is where the application has
    /// stored the passwords.
    pub fn finish(
        &self,
        configuration: &Configuration,
        passwords: &Path,
        out: &mut impl Write,
    ) -> anyhow::Result<()> {
        if self.has_tls {
            certificates::create(configuration, &AuthorityArgs::default(), Vec::new())?;
        }
        let key =
            self.network_key.as_ref().map(|_| (self.cluster_key.clone(), "the cluster key, for every host"));
        let others = [
            (self.credentials.clone(), "the hashes of the passwords, for every host"),
            (passwords.to_owned(), "a password for each client, and for no host"),
            (self.operator_key.clone(), "the first operator's --key, for that person, and for no host"),
        ];
        let certificates = certificates::files(&configuration.path).filter(|_| self.has_tls);
        for (path, what) in key.into_iter().chain(others).chain(certificates) {
            writeln!(out, "wrote {}: {what}", path.display())?;
        }
        for refusal in configuration.refusals(&configuration.nodes) {
            writeln!(out, "nodes will refuse to start: {refusal}")?;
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
