//! `lockstep status`, `lockstep events` and `lockstep hops`: what a running cluster reports.

use anyhow::Context;
use cluster::text::Utc;
use launcher::metrics::OrderLatency;
use launcher::stdout;
use node::{Clock, Configuration, Dialect, NodeEntry, Shutdown, console_name};
use serde_json::{Value, json};
use std::io::{IsTerminal, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::MissedTickBehavior;
use watch::board::{Settling, StatusBoard};
use watch::events::{ClusterEvent, EventDetector, event_json, event_text};
use watch::monitor::ClusterMonitor;
use wire::Nanos;

/// How often the table is drawn on a terminal.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(500);
/// How often the table is printed without a terminal.
const PRINT_INTERVAL: Duration = Duration::from_secs(5);
/// How long `status --once` listens, which is enough for several reports from each node.
const RECEIVE_TIME: Duration = Duration::from_millis(600);
/// How often `status --until` checks the status.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often `status --until` prints what it still waits for.
const PROGRESS_INTERVAL: Nanos = Nanos(5 * Nanos::SECOND.0);

/// What `status --until` waits for.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum TargetState {
    /// All nodes are up, and the gateways accept clients.
    Up,
    /// All nodes work and have received everything so far, all loggers vote, and the engines agree.
    Settled,
}

/// The format of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OutputFormat {
    /// A table, for people.
    Table,
    /// A table of the links between the hosts.
    Network,
    /// One JSON document.
    Json,
}

impl OutputFormat {
    fn of(json: bool) -> Self {
        if json { Self::Json } else { Self::Table }
    }

    fn render(self, board: &StatusBoard, now: Nanos) -> String {
        match self {
            Self::Table => console_name::apply(board.table(now)),
            Self::Network => board.network_table(now),
            Self::Json => format!("{:#}", board.document(now)),
        }
    }
}

/// The options of `status`.
#[derive(Clone, Debug, clap::Args)]
pub struct StatusArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// This host's address on the network that carries the status stream, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    interface: Option<Ipv4Addr>,
    /// Show it once instead of live.
    #[arg(long)]
    once: bool,
    /// Show it once as a JSON document, for machines.
    #[arg(long)]
    json: bool,
    /// Show once which hosts reach each other, by UDP and TCP, with loss, the longest datagram and the round
    /// trip.
    #[arg(long, conflicts_with = "until")]
    network: bool,
    /// Wait until the cluster has this state, show it once, and exit; fails if it takes too long.
    #[arg(long, value_enum, conflicts_with = "once")]
    until: Option<TargetState>,
    /// Seconds that `--until` waits.
    #[arg(long, default_value_t = 30, requires = "until")]
    patience: u64,
    /// Hosts that `--until settled` does not wait for, as in host-4,host-5: those that are configured, but
    /// have not been started yet.
    #[arg(long, value_name = "PROCESSES", value_delimiter = ',', requires = "until")]
    without: Vec<String>,
}

impl StatusArgs {
    /// Prints the status.
    pub fn run(&self, dialect: Dialect) -> anyhow::Result<()> {
        let &Self { ref config, interface, once, json, network, until, patience, ref without } = self;
        let format = if network && !json { OutputFormat::Network } else { OutputFormat::of(json) };
        match until {
            Some(until) => status_until(dialect, config, interface, until, without, patience, format),
            None => status(dialect, config, interface, once || json || network, format),
        }
    }
}

/// Loads the configuration, and keeps resolving its host names. A host may get its name or a new address
/// while the console waits for it, as a container does.
fn load_for_watching(dialect: Dialect, path: &Path) -> anyhow::Result<Configuration> {
    let configuration = Configuration::load_for(dialect, path)?;
    configuration.follow_names(&[])?;
    Ok(configuration)
}

fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the console's runtime")
}

/// Shows the status of a running cluster, once or live.
fn status(
    dialect: Dialect,
    config: &Path,
    interface: Option<Ipv4Addr>,
    once: bool,
    format: OutputFormat,
) -> anyhow::Result<()> {
    let configuration = load_for_watching(dialect, config)?;
    let mut board = StatusBoard::open(&configuration, interface)?;
    let clock = Clock::start();
    let update = |board: &mut StatusBoard| {
        board.poll(clock.now())?;
        Ok(format.render(board, clock.now()))
    };
    if !once {
        let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
        return runtime()?.block_on(refresh(&shutdown, &mut board, update));
    }
    runtime()?.block_on(async { tokio::time::sleep(RECEIVE_TIME).await });
    writeln!(stdout(), "{}", update(&mut board)?)?;
    Ok(())
}

/// Waits until a running cluster has reached this state, for at most `patience` seconds, and shows its
/// status.
fn status_until(
    dialect: Dialect,
    config: &Path,
    interface: Option<Ipv4Addr>,
    until: TargetState,
    without: &[String],
    patience: u64,
    format: OutputFormat,
) -> anyhow::Result<()> {
    let configuration = load_for_watching(dialect, config)?;
    let is_settled = matches!(until, TargetState::Settled);
    anyhow::ensure!(is_settled || without.is_empty(), "--without needs --until settled");
    // `--without` may name a process that the configuration lacks. While a cluster grows, the file with the
    // new hosts may not have reached this host yet.
    let is_ignored = |node: &&NodeEntry| without.iter().any(|name| name == configuration.process_name(node));
    let mut settling =
        Settling::without(configuration.nodes.iter().filter(is_ignored).map(|node| node.id).collect());
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let mut board = StatusBoard::open(&configuration, interface)?;
    let clock = Clock::start();
    let deadline = clock.now().saturating_add(Nanos(patience.saturating_mul(Nanos::SECOND.0)));
    let mut report_at = clock.now().saturating_add(PROGRESS_INTERVAL);
    loop {
        board.poll(clock.now())?;
        if let Some(found) = board.disagreement() {
            anyhow::bail!("engines differ: {found}");
        }
        let missing = match until {
            TargetState::Up => board.not_ready(),
            TargetState::Settled => settling.missing(&board),
        };
        if missing.is_empty() {
            let is_named = format == OutputFormat::Table && is_settled;
            let result = if is_named { "the cluster has settled" } else { "" };
            writeln!(stdout(), "{}{result}", format.render(&board, clock.now()))?;
            return Ok(());
        }
        anyhow::ensure!(!shutdown.requested(), "stopped while waiting");
        anyhow::ensure!(clock.now() < deadline, "waited {patience} s; still missing: {}", missing.join("; "));
        if clock.now() >= report_at {
            report_at = clock.now().saturating_add(PROGRESS_INTERVAL);
            // Standard output is only for the final status.
            let _ = writeln!(std::io::stderr(), "waiting: {}", console_name::apply(missing.join("; ")));
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
}

/// Redraws a table periodically until Ctrl-C.
async fn refresh<T>(
    shutdown: &Shutdown,
    state: &mut T,
    mut table: impl FnMut(&mut T) -> anyhow::Result<String>,
) -> anyhow::Result<()> {
    let terminal = std::io::stdout().is_terminal();
    let mut redraw = tokio::time::interval(if terminal { TERMINAL_INTERVAL } else { PRINT_INTERVAL });
    redraw.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    // Also check the shutdown flag, which catches a signal that arrived before these two handlers were
    // registered.
    while !shutdown.requested() {
        tokio::select! {
            _ = interrupt.recv() => return Ok(()),
            _ = terminate.recv() => return Ok(()),
            _ = redraw.tick() => {
                let drawn = table(state)?;
                // Cursor to the top left, and clear the screen.
                let clear = if terminal { "\x1b[H\x1b[2J" } else { "" };
                writeln!(stdout(), "{clear}{drawn}{}", if terminal { "Ctrl-C stops" } else { "" })?;
            }
        }
    }
    Ok(())
}

/// The options of `lockstep events`.
#[derive(Clone, Debug, clap::Args)]
pub struct EventsArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// This host's address on the cluster's network, if the configuration names none.
    #[arg(long, value_name = "ADDRESS")]
    interface: Option<Ipv4Addr>,
    /// Print each event as a JSON object.
    #[arg(long)]
    json: bool,
    /// Exit after this many seconds; by default, run until Ctrl-C.
    #[arg(long, value_name = "SECONDS")]
    seconds: Option<u64>,
}

/// Prints the past decisions (such as elections) that the supervisors still remember, and then each cluster
/// event as it happens.
pub fn events(dialect: Dialect, args: &EventsArgs) -> anyhow::Result<()> {
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let mut monitor = ClusterMonitor::open(load_for_watching(dialect, &args.config)?, args.interface)?;
    let mut detector = EventDetector::default();
    let seconds = args.seconds.unwrap_or(u64::MAX);
    let until = monitor.now().saturating_add(Nanos(seconds.saturating_mul(Nanos::SECOND.0)));
    let mut out = launcher::stdout();
    while !shutdown.requested() && monitor.now() < until {
        let now = monitor.now();
        monitor.board.poll_each(now, &mut |status| detector.handle_status(now, status))?;
        monitor.poll(&mut |from, message| detector.handle_message(now, from, &message))?;
        detector.handle_time(now);
        for ClusterEvent { at, kind } in detector.take_events() {
            let text = console_name::apply(event_text(&kind, &|node| monitor.name(node)));
            if args.json {
                let mut object = event_json(&kind, &text, &|node| monitor.name(node));
                object.insert("time".to_owned(), json!(Utc(at).to_string()));
                writeln!(out, "{}", Value::Object(object))?;
            } else {
                writeln!(out, "{}  {text}", Utc(at))?;
            }
        }
        out.flush()?;
    }
    Ok(())
}

/// The options of `lockstep hops`.
#[derive(Clone, Debug, clap::Args)]
pub struct HopsArgs {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
}

/// Prints the latency of requests, stage by stage, since the start of the gateways.
pub fn hops(dialect: Dialect, args: &HopsArgs) -> anyhow::Result<()> {
    let latency = OrderLatency::read(&Configuration::load_for(dialect, &args.config)?)?;
    writeln!(launcher::stdout(), "{latency}")?;
    Ok(())
}
