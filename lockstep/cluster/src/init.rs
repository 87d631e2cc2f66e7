//! The `init` command, which writes the configuration for a service's cluster.

use cluster::Schema;
use cluster_console::init::ports::PortChooser;
use cluster_console::init::{self, Layout, LayoutArgs, count, prometheus};
use cluster_console::program_name;
use node::Configuration;
use std::io::Write;
use std::path::{Path, PathBuf};

#[derive(clap::Args)]
pub(crate) struct InitArgs {
    #[command(flatten)]
    layout: LayoutArgs,
    /// The file to write. It must not exist.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

impl InitArgs {
    pub(crate) fn run(&self, schema: &'static dyn Schema) -> anyhow::Result<()> {
        let configuration = write(schema, &self.layout, self.layout.data(), &self.config)?;
        let (mut out, file, program) = (launcher::stdout(), self.config.display(), program_name());
        let processes = configuration.process_names();
        writeln!(
            out,
            "wrote {file}: {} nodes in {}",
            configuration.nodes.len(),
            count(processes.len(), "process")
        )?;
        if self.layout.hosts.is_empty() {
            return Ok(writeln!(out, "start them with: {program} up --config {file}")?);
        }
        writeln!(out, "{}", prometheus::write(&configuration, None)?)?;
        writeln!(
            out,
            "warning: this cluster trusts its network. See \"Security\" in docs/reference/services.md"
        )?;
        writeln!(out, "copy {file} to every host, and start there:")?;
        for (process, host) in processes.iter().zip(&self.layout.hosts) {
            writeln!(out, "  {host}: {program} node --config {file} --node {process}")?;
        }
        Ok(())
    }
}

pub(crate) fn write(
    schema: &'static dyn Schema,
    args: &LayoutArgs,
    data: &str,
    path: &Path,
) -> anyhow::Result<Configuration> {
    let &LayoutArgs { shape, ref hosts, transport } = args;
    let name = format!("cluster-{:08x}", rand::random::<u32>());
    let layout = Layout {
        application: schema.name(),
        name: &name,
        shape,
        hosts,
        transport,
        data,
        network_key: None,
        sections: "",
        web_keys: None,
    };
    let text = init::text(layout, PortChooser::of(hosts))?;
    let configuration = Configuration::parse_for(schema, path, &text)?;
    init::create(path, &text)?;
    Ok(configuration)
}
