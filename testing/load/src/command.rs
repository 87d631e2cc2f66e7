//! The command `lockstep load`, and the load options that the demo shares with it.

use crate::connection::GatewayTls;
use crate::flow::MIN_MID_TICKS;
use crate::{
    Files, FlowShape, Instrument, Pace, Plan, Progress, Recording, Report, RunLength, fix_addresses, lobster,
};
use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use fix::Secret;
use launcher::ApiKey;
use node::{Configuration, Shutdown};
use secrets::GatewayRoute;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use wire::Nanos;

/// The load to send.
#[derive(Clone, Debug, clap::Args)]
pub struct FlowArgs {
    /// Replay a LOBSTER message file (CSV, plain or compressed by zstd or gzip) instead of generated flow. It trades the first instrument.
    #[arg(long, value_name = "FILE")]
    pub input: Option<PathBuf>,
    /// Seconds of generated flow.
    #[arg(long, default_value_t = 5)]
    pub seconds: u64,
    /// Total requests per second. By default, as many as the window allows.
    #[arg(long)]
    pub rate: Option<u64>,
    /// Unanswered requests per session if there is no rate.
    #[arg(long, default_value_t = 32)]
    pub window: u32,
    /// Seed of the generated flow.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

/// `lockstep load`.
#[derive(Clone, Debug, clap::Args)]
pub struct LoadArgs {
    /// The configuration of the running cluster.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// The CompIDs to log on with, as in CLIENT1,CLIENT2; required beyond loopback. On loopback, the default is all
    /// sessions of the configuration but those of API keys.
    #[arg(long, value_delimiter = ',')]
    clients: Vec<String>,
    /// A file of lines COMPID = "PASSWORD" to log on with. No other user of this host may be able to read it.
    #[arg(long, value_name = "FILE")]
    passwords: Option<PathBuf>,
    /// Connect with TLS, and trust this authority. Where TLS is needed, the default is `web.gateway_ca`, or ca.pem beside the
    /// configuration.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Send passwords without TLS beyond loopback, where anybody on the path can read them.
    #[arg(long, conflicts_with = "ca")]
    allow_unencrypted: bool,
    /// Fill the books: each session keeps dozens of orders at many prices, for people who trade against them by hand.
    #[arg(long, conflicts_with = "input")]
    deep: bool,
    /// Write requests.csv and executions.csv into this directory.
    #[arg(long, value_name = "DIRECTORY")]
    records: Option<PathBuf>,
    #[command(flatten)]
    drive: FlowArgs,
}

/// Drives load through a running cluster.
pub fn load(args: &LoadArgs) -> anyhow::Result<()> {
    let configuration = Configuration::load(&args.config)?;
    args.drive.check(&configuration)?;
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let clients = match args.clients.as_slice() {
        [] if configuration.is_on_loopback() => fix_clients(&configuration),
        [] => anyhow::bail!(
            "this cluster is on a network, so its sessions may be those of real members, whose money the load would trade. \
             Name the sessions to trade on, as in --clients TEST1,TEST2"
        ),
        named => named.to_vec(),
    };
    let passwords = args.passwords.as_deref().map_or_else(|| Ok(BTreeMap::new()), passwords)?;
    let has_password = clients.iter().any(|client| passwords.contains_key(client));
    let route =
        GatewayRoute::choose(&configuration, args.ca.as_deref(), has_password && !args.allow_unencrypted)?;
    let tls = route.trust.map(|trust| GatewayTls::new(&trust, &route.addresses)).transpose()?;
    let gateways = route.addresses.iter().map(|address| address.socket).collect();
    let files = match &args.records {
        None => Files::default(),
        Some(directory) => {
            std::fs::create_dir_all(directory)
                .with_context(|| format!("cannot create {}", directory.display()))?;
            Files::in_directory(directory)
        }
    };
    writeln!(launcher::stdout(), "driving {}, {} sessions", args.drive.words(), clients.len())?;
    let shape = if args.deep { FlowShape::Deep } else { FlowShape::Market };
    let plan = Plan { gateways, tls, passwords, files, shape, ..args.drive.plan(&configuration, clients) };
    let report = args.drive.run_plan(&plan, &shutdown)?;
    writeln!(launcher::stdout(), "\n{report}")?;
    anyhow::ensure!(report.is_clean(), "the run had errors: see the report");
    Ok(())
}

/// The sessions that no web node logs on, for an API key or for itself.
fn fix_clients(configuration: &Configuration) -> Vec<String> {
    let of_node = |node| ApiKey::of_node(node).into_values().chain(ApiKey::own_of_node(node));
    let keys = configuration.nodes.iter().flat_map(of_node);
    let of_keys: Vec<_> = keys.map(|key| key.comp_id).collect();
    let all = configuration.venue().sessions.iter().map(|session| session.comp_id.clone());
    all.filter(|comp_id| !of_keys.contains(comp_id)).collect()
}

/// Reads the clients' passwords, by CompID.
pub fn passwords(path: &Path) -> anyhow::Result<BTreeMap<String, Secret>> {
    let lines = secrets::read_credentials(path, &secrets::read(path)?)?;
    Ok(lines.into_iter().map(|(comp_id, (_, password))| (comp_id, password)).collect())
}

impl FlowArgs {
    /// A description of the load.
    pub fn words(&self) -> String {
        let flow = match &self.input {
            Some(path) => format!("the recorded day {}", path.display()),
            None => format!("generated order flow (seed {}) for {} s", self.seed, self.seconds),
        };
        match self.rate {
            Some(rate) => format!("{flow}, {rate} requests a second"),
            None => format!("{flow}, {} requests unanswered a session", self.window),
        }
    }

    /// Reads the recording to its end, if there is one, so that an error in it is reported before anything is started.
    pub fn check(&self, configuration: &Configuration) -> anyhow::Result<()> {
        let Some(path) = &self.input else { return Ok(()) };
        let decimals =
            configuration.venue().instruments.first().map_or(0, |instrument| instrument.price_decimals);
        let messages = lobster::check(path, decimals)?;
        tracing::debug!(messages, "the recording can be replayed");
        Ok(())
    }

    /// Runs a plan that was made from [`FlowArgs::plan`]. Progress is written to standard error.
    pub fn run_plan(&self, plan: &Plan, shutdown: &Shutdown) -> anyhow::Result<Report> {
        let mut show = |progress: Progress| {
            let Progress { phase, elapsed, sent, answered, fills, sessions, .. } = progress;
            let seconds = elapsed.0 as f64 / 1e9;
            // A progress line that cannot be written does not stop the run.
            let _ = writeln!(
                std::io::stderr(),
                "  {seconds:>5.1} s  {phase:?}: {sessions} sessions, {sent} sent, {answered} answered, {fills} fills"
            );
        };
        match &self.input {
            Some(path) => crate::replay(plan, &Recording { path: path.clone() }, shutdown, &mut show),
            None => crate::run(plan, shutdown, &mut show),
        }
    }

    /// The plan for this cluster and these clients.
    pub fn plan(&self, configuration: &Configuration, clients: Vec<String>) -> Plan {
        let gateways = fix_addresses(configuration);
        let mut instruments: Vec<Instrument> = configuration
            .venue()
            .instruments
            .iter()
            .map(|listed| Instrument {
                symbol: { listed.symbol }.to_string(),
                price_decimals: listed.price_decimals,
                tick: { listed.tick }.0,
                qty_decimals: listed.quantity_decimals(),
                lot: { listed.lot }.0,
                // Flow far from the reference price would be outside the collar.
                start_price: Some({ listed.bands.reference }.0)
                    .filter(|price| price / { listed.tick }.0 >= MIN_MID_TICKS),
            })
            .collect();
        let amount = match &self.input {
            Some(_) => {
                instruments.truncate(1);
                RunLength::All
            }
            None => RunLength::Time(Nanos(self.seconds.saturating_mul(Nanos::SECOND.0))),
        };
        Plan {
            exchange: configuration.fix.comp_id.clone(),
            pace: self.rate.map_or(Pace::Window(self.window), Pace::Rate),
            amount,
            seed: self.seed,
            ..Plan::new(gateways, clients, instruments).with_accounts(configuration)
        }
    }
}
