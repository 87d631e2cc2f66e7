//! `lockstep order` and `lockstep transfer`: a client of the binary protocol, for shells and scripts.

mod order;
mod transfer;

pub(crate) use order::OrderArgs;
pub(crate) use transfer::TransferArgs;

use anyhow::{Context, anyhow, bail, ensure};
use client::{Client, Config, Connector, Error, Gateways};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::terms::CancelWhen;
use node::Configuration;
use secrets::{GatewayRoute, GatewayTrust};
use serde_json::Value;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

/// Which session is used, and how it reaches the exchange.
#[derive(clap::Args)]
struct SessionArgs {
    /// The CompID to log on with. This logon ends the connection of the session's own client, if it has one.
    #[arg(long, global = true, value_name = "COMPID")]
    session: Option<String>,
    /// The cluster's configuration, for the gateways' addresses.
    #[arg(long, global = true, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// A gateway's address, in place of a configuration. With TLS, add --ca. Can be repeated.
    #[arg(long, global = true, value_name = "HOST:PORT")]
    gateway: Vec<String>,
    /// A file with the session's password.
    #[arg(long, global = true, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Connect with TLS, and trust this authority. Where TLS is needed, the default is `web.gateway_ca`, or ca.pem
    /// beside the configuration.
    #[arg(long, global = true, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Send the password without TLS beyond loopback, where anybody on the path can read it.
    #[arg(long, global = true, conflicts_with_all = ["ca", "certificate"])]
    allow_unencrypted: bool,
    /// The client's own certificate for TLS.
    #[arg(long, global = true, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// The key of that certificate.
    #[arg(long, global = true, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// The request's idempotency key: a retry with the same id is not executed again. By default a new id is
    /// generated.
    #[arg(long, global = true)]
    id: Option<String>,
    /// Seconds to wait for each answer.
    #[arg(long, global = true, default_value_t = 10)]
    patience: u64,
    /// Print JSON, an object a line.
    #[arg(long, global = true)]
    json: bool,
}

impl SessionArgs {
    fn gateways(&self) -> anyhow::Result<Gateways> {
        let protects_password = self.password_file.is_some() && !self.allow_unencrypted;
        let (addresses, trust) = if self.gateway.is_empty() {
            let configuration = Configuration::load(&self.config)
                .context("name a gateway with --gateway, or a configuration with --config")?;
            let route = if self.certificate.is_some() {
                GatewayRoute::encrypted(&configuration, self.ca.as_deref())?
            } else {
                GatewayRoute::choose(&configuration, self.ca.as_deref(), protects_password)?
            };
            (route.addresses.iter().map(ToString::to_string).collect(), route.trust)
        } else {
            (self.gateway.clone(), self.ca.clone().map(|authority| GatewayTrust { authority, name: None }))
        };
        let gateways = Gateways::new(addresses);
        if let Some(GatewayTrust { authority, name }) = trust {
            let own = self.certificate.as_deref().zip(self.key.as_deref());
            let name = name.map(TryInto::try_into).transpose();
            let name = name.context("web.gateway_name is not a name that a certificate can have")?;
            return Ok(gateways.with_tls(secrets::client_config(&authority, own)?.into(), name));
        }
        ensure!(
            self.certificate.is_none(),
            "--certificate needs TLS: name the gateways' authority with --ca"
        );
        if protects_password && let Some(address) = gateways.exposed_address() {
            bail!(
                "the password would cross the network to {address} unencrypted, so nothing was sent: name a gateway's \
                 fix_tls address, and its authority with --ca. On a private link, --allow-unencrypted sends it anyway"
            );
        }
        Ok(if self.allow_unencrypted { gateways.allow_unencrypted() } else { gateways })
    }

    /// Logs on, runs `work` with the id of the request, and logs out.
    fn run(&self, work: impl AsyncFnOnce(&Client, &str) -> anyhow::Result<()>) -> anyhow::Result<()> {
        let mut config =
            Config::new(self.session.as_ref().context("name the session to log on with: --session COMPID")?);
        if let Some(file) = &self.password_file {
            config.password.extend(secrets::read(file)?.trim_end_matches(['\n', '\r']).bytes());
        }
        // Disable cancel on disconnect, so that orders stay in the book after this command exits.
        (config.timeout, config.cancel_on_disconnect) =
            (Duration::from_secs(self.patience), Some((CancelWhen::Never, 0)));
        // The session's own client must still get the reports that it has missed.
        config.only_looks = true;
        let (id, gateways) = (self.id.clone().unwrap_or_else(new_id), self.gateways()?);
        // Suppress the client's log lines about each logon. The returned error tells the user all that
        // matters.
        let _quiet = tracing::subscriber::set_default(tracing::subscriber::NoSubscriber::default());
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let client = Client::start(config, gateways, |_| {});
            let result = work(&client, &id).await;
            client.close().await;
            result.map_err(|error| match error.downcast_ref() {
                Some(Error::Unknown) => anyhow!("the exchange has not answered in time, and may have done it: repeat this command with --id {id}"),
                _ => error,
            })
        })
    }

    /// Prints the non-null fields on one line, as JSON or as `name=value` pairs.
    fn print(&self, fields: &[(&str, Value)]) -> anyhow::Result<()> {
        let fields = fields.iter().filter(|(_, value)| !value.is_null());
        let line = if self.json {
            Value::Object(fields.map(|(name, value)| ((*name).to_owned(), value.clone())).collect())
                .to_string()
        } else {
            let shown = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            fields.map(|(name, value)| format!("{name}={}", shown(value))).collect::<Vec<_>>().join(" ")
        };
        Ok(writeln!(launcher::stdout(), "{line}")?)
    }
}

fn new_id() -> String {
    format!("{:016x}", rand::random::<u64>())
}

/// Parses a positive decimal string into an integer scaled by 10^`decimals`.
fn units<T: TryFrom<i128>>(what: &str, text: &str, decimals: u8) -> anyhow::Result<T> {
    let units = fix::amount::parse(text.as_bytes(), decimals)
        .ok()
        .filter(|units| *units > 0)
        .and_then(|units| units.try_into().ok());
    units.with_context(|| format!("the {what} \"{text}\" must be a number above 0 with at most {decimals} decimals, and within the limits"))
}

/// Formats the name of an enum variant in kebab case.
fn words(value: impl std::fmt::Debug) -> String {
    let mut words = String::new();
    for letter in format!("{value:?}").chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push('-');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
