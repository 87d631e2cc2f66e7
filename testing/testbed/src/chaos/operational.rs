//! Faults that are more than a signal or a cut link: mistakes of operators, and busy or reconfigured hosts.

use super::fault::{FaultKind, Target};
use super::rounds::Rounds;
use super::small_disk::copy_directory;
use anyhow::{Context, ensure};
use cluster::status::Detail;
use exchange_config::ExchangeConfiguration as _;
use launcher::metrics;
use node::NodeEntry;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use toml::{Table, Value};
use wire::{Nanos, NodeId, Term};

/// A web node is down for longer than its answers may be old.
const WEB_DOWNTIME: Nanos = Nanos(3 * Nanos::SECOND.0);
/// How long a host has more work than cores, or a node runs twice.
const FAULT_TIME: Nanos = Nanos(5 * Nanos::SECOND.0);
/// The log message of a process that ends because another one runs under its name.
const ENDS_AS_DUPLICATE: &str = "so this one exits";
/// Processes that only compute, for each core.
const CPU_HOGS_PER_CORE: usize = 3;
/// A healthy engine may take over so often until it has adapted to the busy host.
const MAX_TAKEOVERS: u32 = 20;

/// Processes that take processor time from the nodes. They end when this is dropped.
struct CpuHogs(Vec<Child>);

impl CpuHogs {
    fn start() -> anyhow::Result<Self> {
        let cores = std::thread::available_parallelism().context("cannot count the cores")?.get();
        let mut hogs = Self(Vec::new());
        for _ in 0..cores * CPU_HOGS_PER_CORE {
            let mut command = Command::new("sh");
            // It ends by itself if this program is killed.
            command.args(["-c", "end=$(($(date +%s) + 60)); while [ $(date +%s) -lt $end ]; do for i in 1 2 3 4 5 6 7 8 9; do :; done; done"]);
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
            hogs.0.push(command.spawn().context("cannot start a process that only computes")?);
        }
        Ok(hogs)
    }
}

impl Drop for CpuHogs {
    fn drop(&mut self) {
        for child in &mut self.0 {
            // It may have ended by itself.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Rounds<'_> {
    /// Injects such a fault. Returns once other nodes should have taken over the work of the targets.
    pub(super) fn inject_operational(&mut self, kind: FaultKind, targets: &[Target]) -> anyhow::Result<()> {
        match kind {
            FaultKind::AbandonLoggers => self.abandon_loggers(targets),
            FaultKind::Overload => self.overload(),
            _ => {
                for target in targets {
                    match kind {
                        FaultKind::RestoreOldData => self.restore_old_data(target)?,
                        FaultKind::OtherLimits => self.start_with_other_limits(target)?,
                        FaultKind::RemoveData => self.remove_data(target)?,
                        FaultKind::StartTwice => self.start_twice(target)?,
                        FaultKind::Drain => self.drain(target)?,
                        FaultKind::RestartWeb => self.restart_web(target)?,
                        FaultKind::ActivateRules => self.activate_rules()?,
                        _ => anyhow::bail!("{} is injected by a signal or the lab", kind.word()),
                    }
                }
                Ok(())
            }
        }
    }

    fn node(&self, target: &Target) -> anyhow::Result<NodeEntry> {
        Ok(self.cluster.configuration().node(&target.name)?.clone())
    }

    fn data_of(&self, target: &Target) -> anyhow::Result<PathBuf> {
        Ok(self.cluster.configuration().data_of(&self.node(target)?))
    }

    /// A logger starts once with an empty directory, and votes with that. Then its first directory is restored.
    fn restore_old_data(&mut self, target: &Target) -> anyhow::Result<()> {
        let data = self.data_of(target)?;
        let (first, second) = (data.with_extension("first"), data.with_extension("second"));
        self.mark_ended(target.id);
        self.cluster.stop_node(&target.name)?;
        rename(&data, &first)?;
        self.cluster.start(&target.name, None)?;
        self.wait("the logger to vote with its empty directory", |rounds| {
            let supplement = rounds.cluster.board().supplement(target.id);
            // The former process's status counts until the new one has sent its own.
            let current =
                supplement.filter(|supplement| rounds.ended.get(&target.id) != Some(&supplement.process));
            let votes = current.is_some_and(|supplement| supplement.votes == Some(true));
            if votes { Vec::new() } else { vec![format!("{} does not vote", target.name)] }
        })?;
        self.mark_ended(target.id);
        self.cluster.stop_node(&target.name)?;
        // An earlier round may have struck the same logger.
        if second.exists() {
            fs::remove_dir_all(&second).with_context(|| format!("cannot remove {}", second.display()))?;
        }
        rename(&data, &second)?;
        rename(&first, &data)
    }

    /// A majority of the loggers is lost, one after the other, while the sequencer runs; an operator continues without them. The last
    /// logger holds everything that was committed without the first, so nothing may be lost.
    fn abandon_loggers(&mut self, targets: &[Target]) -> anyhow::Result<()> {
        for target in targets {
            self.mark_ended(target.id);
            self.cluster.kill(&target.name)?;
            let killed = self.clock.now();
            if targets.last().is_some_and(|last| last.id != target.id) {
                self.wait_for_request(killed, |_| Vec::new())?;
            }
        }
        let patience = (self.settings.patience.0 / Nanos::SECOND.0).to_string();
        self.cluster.console(&["recover", "--patience", &patience])?;
        // The gateways would exit when the cluster closes, and nothing would start them again.
        let gateways: Vec<_> =
            self.cluster.configuration().nodes_of(cluster::Role::Gateway).cloned().collect();
        for gateway in &gateways {
            self.mark_ended(gateway.id);
            self.cluster.kill(&gateway.name)?;
        }
        let accept = ["--accept-loss", "--by", "chaos", "--why", "gone on purpose"];
        let output = self.cluster.console(&[&["recover", "--patience", &patience], &accept[..]].concat())?;
        ensure!(output.contains("The loss is accepted"), "lockstep recover says: {output}");
        self.cluster.console(&[&super::OPEN[..], &["--patience", &patience]].concat())?;
        gateways.iter().try_for_each(|gateway| self.cluster.start(&gateway.name, None))
    }

    /// An operator switches to the latest rules, and raises a limit.
    fn activate_rules(&mut self) -> anyhow::Result<()> {
        let act = ["--by", "chaos", "--why", "an upgrade", "--yes"];
        let order = |words: &[&str]| self.cluster.console(&[words, &act].concat());
        order(&["rules", &exchange_schema::KNOWN_RULES.to_string()])?;
        let names = self.cluster.configuration().venue().engine.names;
        order(&["raise-limit", "names", &(2 * names).to_string()])?;
        let limits = self.cluster.console(&["limits"])?;
        ensure!(limits.contains(&(2 * names).to_string()), "lockstep limits says: {limits}");
        Ok(())
    }

    /// An engine starts with another limit in its section `[engine]`: it has to go on with that of the exchange.
    fn start_with_other_limits(&mut self, target: &Target) -> anyhow::Result<()> {
        self.mark_ended(target.id);
        self.cluster.stop_node(&target.name)?;
        let config = self.write_configuration("limits", |file, _| {
            let engine = file.entry("engine").or_insert(Value::Table(Table::new()));
            if let Value::Table(engine) = engine {
                engine.insert("names".to_owned(), Value::Integer(54_321));
            }
            Ok(())
        })?;
        let names = self.cluster.configuration().venue().engine.names;
        self.cluster.start_duplicate(&target.name, &config)?;
        self.wait("the engine with another limit to continue with that of the exchange", |rounds| {
            let board = rounds.cluster.board();
            let supplement = board.supplement(target.id);
            let current =
                supplement.filter(|supplement| rounds.ended.get(&target.id) != Some(&supplement.process));
            let limits = current.map_or(&[][..], |supplement| &supplement.limits);
            let ready = board.status(target.id).is_some_and(|status| status.unready().is_none());
            let follows = limits.iter().any(|limit| limit.name == "names" && limit.value == names);
            if ready && follows { Vec::new() } else { vec![format!("{} has {limits:?}", target.name)] }
        })?;
        self.mark_ended(target.id);
        self.cluster.kill_duplicates();
        Ok(())
    }

    /// A running logger's directory is removed: the logger has to end or to report a problem.
    fn remove_data(&mut self, target: &Target) -> anyhow::Result<()> {
        let data = self.data_of(target)?;
        let removed = data.with_extension("removed");
        self.cluster.allow_end(&target.name);
        rename(&data, &removed)?;
        fs::remove_dir_all(&removed).with_context(|| format!("cannot remove {}", removed.display()))?;
        self.wait("the logger to notice that its directory is gone", |rounds| {
            let cluster = &rounds.cluster;
            let says = cluster
                .board()
                .supplement(target.id)
                .is_some_and(|supplement| !supplement.problems.is_empty());
            let noticed = says || !cluster.is_running(&target.name);
            if noticed { Vec::new() } else { vec![format!("{} continues", target.name)] }
        })?;
        self.mark_ended(target.id);
        if self.cluster.is_running(&target.name) { self.cluster.kill(&target.name) } else { Ok(()) }
    }

    /// A second process of the same node starts, as on another host: with other ports, and a copy of its directory.
    fn start_twice(&mut self, target: &Target) -> anyhow::Result<()> {
        let (data, name) = (self.data_of(target)?, target.name.clone());
        let copies = data.with_file_name("copies");
        copy_directory(&data, &copies.join(&name))?;
        // The second process begins a log of its own, which says why it ends.
        let log = copies.join(&name).join("node.log");
        fs::remove_file(&log).with_context(|| format!("cannot remove {}", log.display()))?;
        let mut ports = launcher::Ports::default();
        // Without multicast a node has its discovery port to itself, so the copy needs another host.
        let host = if self.cluster.configuration().uses_multicast() { "127.0.0.1" } else { "127.0.0.2" };
        let config = self.write_configuration("copy", |file, _| {
            if let Some(Value::Table(cluster)) = file.get_mut("cluster") {
                cluster.insert("data".to_owned(), Value::String(copies.to_string_lossy().into_owned()));
            }
            let nodes = file.get_mut("node").and_then(Value::as_array_mut).context("there are no nodes")?;
            let same = |node: &&mut Value| node.get("name").and_then(Value::as_str) == Some(&name);
            let node = nodes
                .iter_mut()
                .find(same)
                .and_then(Value::as_table_mut)
                .context("it is in the configuration")?;
            for key in ["address", "fix", "metrics", "commands"] {
                if node.contains_key(key) {
                    node.insert(key.to_owned(), Value::String(format!("{host}:{}", ports.both()?)));
                }
            }
            Ok(())
        })?;
        self.cluster.allow_end(&target.name);
        self.cluster.start_duplicate(&target.name, &config)?;
        self.poll_for(FAULT_TIME)?;
        self.cluster.kill_duplicates();
        let output = fs::read_to_string(&log).with_context(|| format!("cannot read {}", log.display()))?;
        ensure!(
            !self.cluster.is_running(&name) || output.contains(ENDS_AS_DUPLICATE),
            "{name} ran twice for {} s, and neither process has ended",
            FAULT_TIME.0 / Nanos::SECOND.0
        );
        fs::remove_dir_all(&copies).with_context(|| format!("cannot remove {}", copies.display()))?;
        // Either process may have ended. The first one has to run afterwards.
        if !self.cluster.is_running(&target.name) {
            self.mark_ended(target.id);
            self.cluster.start(&target.name, None)?;
        }
        Ok(())
    }

    fn overload(&mut self) -> anyhow::Result<()> {
        let before = self.term();
        let hogs = CpuHogs::start()?;
        self.poll_for(FAULT_TIME)?;
        drop(hogs);
        let takeovers = self.term().0.saturating_sub(before.0);
        ensure!(
            takeovers <= MAX_TAKEOVERS,
            "healthy engines took over from each other {takeovers} times in {} s",
            FAULT_TIME.0 / Nanos::SECOND.0
        );
        Ok(())
    }

    /// The highest term of any engine: it grows with each takeover.
    fn term(&self) -> Term {
        let (configuration, board) = (self.cluster.configuration(), self.cluster.board());
        let term = |id: NodeId| match board.status(id)?.detail {
            Detail::Engine { term, .. } => Some(term),
            _ => None,
        };
        configuration.nodes.iter().filter_map(|node| term(node.id)).max().unwrap_or_default()
    }

    /// An operator drains a gateway under load, and stops it once it has no sessions.
    fn drain(&mut self, target: &Target) -> anyhow::Result<()> {
        self.cluster.console(&["drain", &target.name, "--by", "chaos", "--why", "a restart", "--yes"])?;
        self.wait("the gateway to have no clients", |rounds| {
            let sessions = match rounds.cluster.board().status(target.id).map(|status| &status.detail) {
                Some(Detail::Gateway { sessions, .. }) => *sessions,
                _ => 1,
            };
            if sessions == 0 {
                Vec::new()
            } else {
                vec![format!("{sessions} are logged on at {}", target.name)]
            }
        })?;
        self.mark_ended(target.id);
        self.cluster.stop_node(&target.name)
    }

    /// Starts a drained gateway, and has it accept clients again.
    pub(super) fn return_to_service(&mut self, target: &Target) -> anyhow::Result<()> {
        self.cluster.start(&target.name, None)?;
        let output =
            self.cluster.console(&["return", &target.name, "--by", "chaos", "--why", "restarted", "--yes"]);
        output.map(|_| ())
    }

    /// A web node is down for longer than its answers may be old. Its first order book must include every event from before; until it has
    /// them, it must answer 503.
    fn restart_web(&mut self, target: &Target) -> anyhow::Result<()> {
        let address = self.node(target)?.http.context("a web node has a public address")?;
        let before = self.cluster.board().engine_outbound();
        self.mark_ended(target.id);
        self.cluster.stop_node(&target.name)?;
        self.poll_for(WEB_DOWNTIME)?;
        self.cluster.start(&target.name, None)?;
        let mut wrong = None;
        self.wait("the web node to answer", |_| {
            match metrics::get(address, "/v1/marketdata/orderBook/L2?symbol=AMZN") {
                Ok((200, body)) => {
                    let book: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
                    let seq = book["seq"].as_u64().unwrap_or(0);
                    wrong = (seq < before).then(|| {
                        format!("it shows the book after event {seq}, {before} had happened before")
                    });
                    Vec::new()
                }
                Err(_) => vec!["it does not listen".to_owned()],
                Ok((503, _)) => vec!["it catches up".to_owned()],
                Ok((status, body)) => {
                    wrong = Some(format!("it answers {status}: {body}"));
                    Vec::new()
                }
            }
        })?;
        match wrong {
            Some(wrong) => anyhow::bail!("{} was restarted, and {wrong}", target.name),
            None => Ok(()),
        }
    }

    /// Writes a changed copy of the cluster's configuration beside it.
    fn write_configuration(
        &self,
        name: &str,
        change: impl FnOnce(&mut Table, &Path) -> anyhow::Result<()>,
    ) -> anyhow::Result<PathBuf> {
        let path = &self.cluster.configuration().path;
        let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let mut file: Table = text.parse().context("the configuration is not valid TOML")?;
        change(&mut file, path)?;
        let other = path.with_file_name(format!("cluster-{name}.toml"));
        let text = toml::to_string(&file).context("the configuration cannot be written")?;
        fs::write(&other, text).with_context(|| format!("cannot write {}", other.display()))?;
        Ok(other)
    }
}

fn rename(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::rename(from, to).with_context(|| format!("cannot rename {} to {}", from.display(), to.display()))
}
