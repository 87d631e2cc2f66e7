//! `lockstep demo`: a whole cluster with order flow, of which one process is killed, and a report on the result.

mod outage;
mod payments;
mod playground;
mod wallet;

use crate::cluster::checker_inputs;
use crate::goals::{Goals, Weight};
use crate::load::command::FlowArgs;
use crate::load::{Files, Plan};
use anyhow::Context;
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, Transport, binaries_beside_this_one};
use node::{Configuration, Shutdown, quantity};
use outage::Outage;
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};
use wire::Nanos;

/// How long the nodes may take to receive everything after the load has stopped.
const SETTLE_TIMEOUT: Nanos = Nanos(60_000_000_000);

/// The options of the demo.
#[derive(Clone, Debug, clap::Args)]
pub struct DemoArgs {
    #[command(flatten)]
    drive: FlowArgs,
    /// FIX sessions.
    #[arg(long, default_value_t = 4)]
    sessions: usize,
    /// Which nodes share a process; by default three-hosts, and with --keep or Aeron one-role-a-host. The process with the
    /// leading sequencer is killed under load, if there are others.
    #[arg(long, value_enum)]
    shape: Option<Shape>,
    /// Gateways; by default one in each process of the topology.
    #[arg(long)]
    gateways: Option<usize>,
    /// Share of datagrams that every receiver drops, as in 5%.
    #[arg(long, value_name = "SHARE")]
    loss: Option<String>,
    /// The transport between nodes.
    #[arg(long, value_enum, default_value_t)]
    transport: Transport,
    /// Transfer money between accounts over HTTP instead of trading, and kill a sequencer, an engine and a gateway meanwhile.
    #[arg(long, conflicts_with_all = ["keep", "transport"])]
    wallet: bool,
    /// With --wallet: the number of clusters, and transfers between them.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=3), requires = "wallet")]
    clusters: u8,
    /// With --wallet: the number of accounts in all clusters together.
    #[arg(long, default_value_t = 1_000_000, requires = "wallet")]
    accounts: usize,
    /// Let buyers pay through the payment service and the sandbox, while the service, its database, the provider and nodes are
    /// killed at random. Without a number, 80 of them.
    #[arg(long, value_name = "NUMBER", num_args = 0..=1, default_missing_value = "80", conflicts_with_all = ["keep", "transport", "wallet"])]
    payments: Option<usize>,
    /// Run until Ctrl-C, with a web page to watch the cluster and trade on; its address is printed.
    #[arg(long)]
    keep: bool,
    /// Keep configuration, logs and records in this directory instead of removing them.
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// Print a GOAL line for each check. Without this flag, the lines appear only if a check fails or the output is piped.
    #[arg(long)]
    goals: bool,
}

impl DemoArgs {
    /// Scripts parse the `GOAL` lines. A person at a terminal gets the same result in sentences.
    fn wants_goals(&self) -> bool {
        self.goals || !std::io::stdout().is_terminal()
    }

    /// The services that the program needs for this demo, beside the core.
    #[must_use]
    pub fn services(&self) -> &'static [&'static str] {
        match (self.payments, self.wallet, self.keep) {
            (Some(_), ..) => &["web", "payments"],
            (_, true, _) => &["web", "coordinator"],
            (.., true) => &["web"],
            _ => &[],
        }
    }
}

/// Runs the demo.
///
/// # Errors
/// A promise was broken.
pub fn run(args: &DemoArgs) -> anyhow::Result<()> {
    let mut out = launcher::stdout();
    if let Some(loss) = &args.loss {
        quantity::parse_share(loss).map_err(|error| anyhow::anyhow!("--loss: {error}"))?;
    }
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let temporary;
    let directory: &Path = match &args.directory {
        Some(directory) => {
            std::fs::create_dir_all(directory)
                .with_context(|| format!("cannot create {}", directory.display()))?;
            directory
        }
        None => {
            temporary = tempfile::Builder::new()
                .prefix("lockstep-demo-")
                .tempdir()
                .context("cannot create a directory")?;
            temporary.path()
        }
    };
    let transport = args.transport.start()?;
    let usual = if args.keep || args.transport.is_aeron() { Shape::OneRoleAHost } else { Shape::ThreeHosts };
    let preset = LocalPlan::of(args.shape.unwrap_or(usual));
    let preset = match (args.keep, args.wallet || args.payments.is_some()) {
        (true, _) => playground::plan(preset),
        (false, true) => wallet::plan(preset),
        (false, false) => preset,
    };
    let plan = LocalPlan {
        transport: args.transport,
        aeron: transport.driver_directory(),
        sessions: args.sessions,
        gateways: args.gateways.unwrap_or(preset.gateways),
        drop: args.loss.clone(),
        fault_seed: args.drive.seed,
        has_euros: args.payments.is_some(),
        ..preset
    };
    if args.wallet {
        return wallet::run(args, &plan, directory, &shutdown);
    }
    let configuration = Configuration::load(&plan.write(directory)?)?;
    anyhow::ensure!(
        !configuration.data.exists(),
        "{} holds the data of an earlier run: name another directory, or move it away",
        configuration.data.display()
    );
    args.drive.check(&configuration)?;
    writeln!(out, "starting {}", words(&configuration))?;
    let mut cluster = LocalCluster::start(configuration.clone(), &binaries_beside_this_one()?)?;
    cluster.wait_until_ready(&shutdown)?;
    if args.keep {
        return playground::run(cluster, &plan, &args.drive, &shutdown);
    }
    if let Some(count) = args.payments {
        return payments::run(args, cluster, directory, count, &shutdown);
    }

    let records = Files::in_directory(directory);
    let loss = args.loss.as_ref().map(|loss| format!(", while every receiver drops {loss} of its datagrams"));
    writeln!(
        out,
        "up; driving {}, {} sessions{}",
        args.drive.words(),
        args.sessions,
        loss.unwrap_or_default()
    )?;
    let flow = Plan { files: records, ..args.drive.plan(&configuration, plan.comp_ids()) };
    let (report, outage) = outage::drive(&mut cluster, &args.drive, &flow, &shutdown, &mut out)?;
    cluster.wait_until_settled(SETTLE_TIMEOUT, &shutdown)?;
    let clock = cluster.clock();
    let table = cluster.board().table(clock.now());
    let (agreed, disagreement) = (cluster.board().agreed(), cluster.board().disagreement());
    let compared = cluster.board().compared();
    cluster.stop().context("the cluster did not shut down cleanly")?;

    writeln!(out, "\n{report}")?;
    if args.loss.is_some() {
        writeln!(out, "{table}")?;
    }
    for logger in configuration.nodes_of(Role::Logger) {
        let directory = configuration.data_of(logger);
        for journal in std::iter::once("log").chain(configuration.keeps_events(logger).then_some("events")) {
            logger::verify(&directory.join(journal), &mut |_| {})
                .with_context(|| format!("the {journal} of {} is damaged", logger.name))?;
        }
    }
    let verdict = checker::check(&checker_inputs(&configuration, vec![directory.to_owned()]), &mut |_| {})?;
    if !verdict.is_clean() {
        writeln!(out, "{verdict}\n")?;
    }
    let sessions_lost = match &outage {
        None => report.lost_sessions.len() as u64,
        Some(outage) => outage.dropped_sessions(&report),
    };
    let unanswered = match &outage {
        None => report.unanswered,
        Some(_) => Outage::unexplained(directory, &report)?,
    };

    let mut goals = Goals::default();
    let safety =
        |goals: &mut Goals, name: &str, count: u64| goals.add(Weight::Safety, name, count, 0, count == 0);
    goals.add_promises(&[&verdict]);
    safety(&mut goals, "requests_unanswered", unanswered);
    safety(&mut goals, "client_violations", report.violation_count + report.duplicates_of_exec_id);
    safety(&mut goals, "sessions_lost", sessions_lost);
    let upto = verdict.last.seq;
    let agree = disagreement.is_none() && agreed.is_some();
    let words = match (disagreement, agreed) {
        (Some(found), _) => format!("no({found})").replace(' ', "_"),
        (None, Some(at)) => format!("up_to_{}_of_{upto}_in_{compared}_comparisons", at.seq),
        (None, None) => "never_compared".to_owned(),
    };
    goals.add(Weight::Safety, "engine_digests_agree", words, "yes", agree);
    let sent = report.sent.total();
    goals.add(
        Weight::Safety,
        "requests_answered",
        sent - report.unanswered,
        sent - report.unanswered.saturating_sub(unanswered),
        sent > 0 && unanswered == 0,
    );
    goals.write_if_missed_or(args.wants_goals(), &mut out)?;
    if let Some(directory) = &args.directory {
        writeln!(out, "kept in {}", directory.display())?;
    }
    goals.check()?;

    let (sent, fills) = (grouped(sent), grouped(report.fills));
    writeln!(
        out,
        "\n{} clients sent {sent} orders, cancels and replaces, and received {fills} fills.",
        args.sessions
    )?;
    if let Some(outage) = &outage {
        writeln!(out, "{}", outage.words(directory, &report)?)?;
    }
    let acknowledged = grouped(verdict.counts.acknowledged);
    writeln!(
        out,
        "All {acknowledged} acknowledged orders are in the log, none was executed twice, and every report matches the log."
    )?;
    writeln!(out, "Every guarantee held.")?;
    Ok(())
}

/// A number with a comma before each group of three digits.
fn grouped(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{},{:03}", grouped(number / 1_000), number % 1_000),
    }
}

/// The processes and nodes of a cluster.
fn words(configuration: &Configuration) -> String {
    if configuration.processes.is_empty() {
        let names: Vec<_> = configuration.nodes.iter().map(|node| node.name.as_str()).collect();
        return format!("{} nodes: {}", names.len(), names.join(", "));
    }
    let nodes = |name: &&str| match configuration.process(name) {
        Some(process) => format!("\n  {name}: {}", process.nodes().collect::<Vec<_>>().join(", ")),
        None => format!("\n  {name}"),
    };
    let names = configuration.process_names();
    let plural = if names.len() == 1 { "" } else { "es" };
    format!("{} process{plural}{}", names.len(), names.iter().map(nodes).collect::<String>())
}
