//! The `init` command, which writes the configuration for a service's cluster.

use cluster_console::init::ports::PortChooser;
use cluster_console::init::secure::{Secrets, SecureArgs};
use cluster_console::init::{self, Layout, LayoutArgs, callers, count};
use cluster_console::{credential, program_name};
use node::{Configuration, Dialect};
use std::io::Write;
use std::path::{Path, PathBuf};

#[derive(clap::Args)]
pub(crate) struct InitArgs {
    #[command(flatten)]
    layout: LayoutArgs,
    #[command(flatten)]
    secure: SecureArgs,
    /// The callers that get a password, as in alice,bob; by default one called client. They connect over TLS.
    /// It implies --secure.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = credential::caller_name)]
    callers: Vec<String>,
    /// The file to write. It must not exist.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

impl InitArgs {
    pub(crate) fn run(&self, dialect: Dialect) -> anyhow::Result<()> {
        let (secure, callers) = if self.callers.is_empty() {
            (self.secure.clone(), vec!["client".to_owned()])
        } else {
            (self.secure.required(), self.callers.clone())
        };
        let secrets =
            secure.begin(&self.layout, &self.config, dialect.schema.name(), &callers::file(&self.config))?;
        let configuration = write(dialect, &self.layout, self.layout.data(), &self.config, secrets.as_ref())
            .inspect_err(|_| secrets.iter().for_each(Secrets::discard))?;
        let (mut out, file, program) = (launcher::stdout(), self.config.display(), program_name());
        let processes = configuration.process_names();
        writeln!(
            out,
            "wrote {file}: {} nodes in {}",
            configuration.nodes.len(),
            count(processes.len(), "process")
        )?;
        if let Some(secrets) = &secrets {
            callers::write(secrets, &configuration, &callers, &mut out)?;
        }
        if self.layout.hosts.is_empty() {
            return Ok(writeln!(out, "start them with: {program} up --config {file}")?);
        }
        init::print_next_steps(&configuration, &self.layout.hosts, &mut out)
    }
}

pub(crate) fn write(
    dialect: Dialect,
    args: &LayoutArgs,
    data: &str,
    path: &Path,
    secrets: Option<&Secrets>,
) -> anyhow::Result<Configuration> {
    let &LayoutArgs { shape, ref hosts, transport } = args;
    let layout =
        Layout { application: dialect.schema.name(), shape, hosts, transport, data, secrets, web_keys: None };
    let text = init::text(layout, PortChooser::of(hosts))?;
    let configuration = Configuration::parse_for(dialect, path, &text)?;
    init::create(path, &text)?;
    Ok(configuration)
}
