//! The options with which the commands `request`, `follow` and `load` log on to a secured cluster.

use crate::Credentials;
use anyhow::{Context, ensure};
use authentication::Secret;
use node::Configuration;
use secrets::GatewayTrust;
use std::path::{Path, PathBuf};

#[derive(clap::Args)]
pub(crate) struct CallerArgs {
    /// The name to log on with. By default, the only one in the file of passwords.
    #[arg(long, value_name = "NAME")]
    caller: Option<String>,
    /// A file of lines `NAME = "password"`. By default, passwords.toml beside `fix.credentials`.
    #[arg(long, value_name = "FILE")]
    passwords: Option<PathBuf>,
    /// The authority of the gateways' certificates. By default, ca.pem beside the configuration or beside
    /// `fix.tls.certificate`, or else that certificate itself.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Log on with this certificate instead of a password.
    #[arg(long, value_name = "FILE", requires = "caller", requires = "certificate_key")]
    certificate: Option<PathBuf>,
    /// The private key of that certificate.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    certificate_key: Option<PathBuf>,
}

impl CallerArgs {
    /// Returns `None` for a cluster without TLS.
    pub(crate) fn credentials(&self, configuration: &Configuration) -> anyhow::Result<Option<Credentials>> {
        let fix = &configuration.fix;
        if fix.tls.is_none() {
            ensure!(
                self.caller.is_none() && self.passwords.is_none() && fix.credentials.is_none(),
                "a caller logs on over TLS only: add [fix.tls], and give the gateways clients_tls"
            );
            return Ok(None);
        }
        let authority = GatewayTrust::of(configuration, self.ca.as_deref()).authority;
        if let (Some(caller), Some(certificate), Some(key)) =
            (&self.caller, &self.certificate, &self.certificate_key)
        {
            return Ok(Some(Credentials::certificate(authority, caller, certificate, key)?));
        }
        let beside = fix.credentials.as_ref().map(|file| file.with_file_name("passwords.toml"));
        let Some(file) = self.passwords.clone().or(beside) else {
            ensure!(self.caller.is_none(), "--caller needs --certificate or --passwords");
            return Ok(Some(Credentials::anonymous(authority)?));
        };
        let (caller, password) = self.password_in(&file)?;
        Ok(Some(Credentials::password(authority, &caller, password.expose())?))
    }

    fn password_in(&self, file: &Path) -> anyhow::Result<(String, Secret)> {
        let text =
            secrets::read(file).context("this cluster requires a logon: name a file with --passwords")?;
        let mut lines = secrets::read_credentials::<Secret>(file, &text)?;
        lines.retain(|name, _| self.caller.as_ref().is_none_or(|caller| caller == name));
        ensure!(lines.len() <= 1, "{} has several callers: choose one with --caller", file.display());
        let (caller, (_, password)) = lines.pop_first().with_context(|| {
            format!("{} has no password for this caller: add a line NAME = \"password\"", file.display())
        })?;
        Ok((caller, password))
    }
}
