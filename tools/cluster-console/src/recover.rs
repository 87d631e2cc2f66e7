//! `lockstep recover`: after the quorum of loggers is lost, shows which logs survive and what may be lost,
//! and submits the operator's decision to continue with them.

mod shown;
mod signs_of_life;
mod supervisors;

use crate::operator::{self, ClusterArgs, Identity, InstructionClient};
use anyhow::{Context, bail, ensure};
use cluster::status::Detail;
use cluster::{
    Grant, LeaderHeartbeat, Message, OperatorRequest, QuorumLoss, RecoveryOrder, Role, SignedInstruction,
    SurvivingLogger,
};
use node::configuration::Durability;
use node::{Configuration, Dialect, NodeEntry, Shutdown};
use shown::{Loss, ShownLoss};
use signs_of_life::check_that_votes_are_gone;
use std::fmt::Write as _;
use std::io::{IsTerminal as _, Write as _};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use watch::monitor::ClusterMonitor;
use wire::command::AdoptedHistory;
use wire::{Incarnation, Nanos, NodeId, OperatorName, Position, ReasonText};

/// How long the reported set of loggers must stay unchanged before it is shown, since restarting nodes appear
/// one at a time.
const STABLE_TIME: Nanos = Nanos(1_500 * Nanos::MILLI.0);

/// How long a run waits beyond `--patience` while the cluster is on its way to reporting a loss.
const EXTRA_PATIENCE: Nanos = Nanos(30 * Nanos::SECOND.0);

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct RecoverArgs {
    /// Resume from the remaining logs, and accept losing whatever they lack. At a terminal, this asks once for each
    /// loss. Elsewhere, it accepts only a loss that an earlier run has shown. Without this flag, nothing is changed.
    #[arg(long, requires_all = ["by", "why"])]
    accept_loss: bool,
    /// The operator who accepts the loss: 16 ASCII characters at most.
    #[arg(long, value_name = "NAME", value_parser = operator::name, requires = "accept_loss")]
    by: Option<OperatorName>,
    /// The reason: 32 ASCII characters at most.
    #[arg(long, value_name = "TEXT", value_parser = operator::why, requires = "accept_loss")]
    why: Option<ReasonText>,
    /// The operator's key. Required if the configuration lists operators.
    #[arg(long, value_name = "FILE", requires = "accept_loss")]
    key: Option<PathBuf>,
    /// Write the instruction into this file instead of sending it, for a second operator to
    /// `lockstep approve`.
    #[arg(long, value_name = "FILE", requires = "accept_loss")]
    hand_over: Option<PathBuf>,
    #[command(flatten)]
    target: ClusterArgs,
}

impl RecoverArgs {
    /// The operator's identity, or `None` without `--accept-loss`.
    fn identity(&self) -> Option<Identity> {
        let (key, hand_over) = (self.key.clone(), self.hand_over.clone());
        // `--accept-loss` is the confirmation.
        let identity = Identity { by: self.by?, why: self.why?, key, hand_over, yes: true };
        self.accept_loss.then_some(identity)
    }
}

/// Tracks the control messages that show whether the cluster has lost its quorum.
struct RecoveryMonitor {
    monitor: ClusterMonitor,
    /// The leading supervisor's latest quorum loss report, and the first and last times that it reported this
    /// set of loggers.
    short: Option<(QuorumLoss, Nanos, Nanos)>,
    grant: Option<Grant>,
    leading: Option<LeaderHeartbeat>,
    /// Whether the leading sequencer has been seen to advance its commit index, or to have nothing left to
    /// commit.
    commits: bool,
}

impl RecoveryMonitor {
    fn open(configuration: Configuration, interface: Option<Ipv4Addr>) -> anyhow::Result<Self> {
        let monitor = ClusterMonitor::open(configuration, interface)?;
        Ok(Self { monitor, short: None, grant: None, leading: None, commits: false })
    }

    fn poll(&mut self) -> anyhow::Result<()> {
        let Self { monitor, short, grant, leading, commits } = self;
        let now = monitor.now();
        monitor.poll(&mut |_, message| match message {
            Message::QuorumLost(shortage) => {
                let same = short.take().filter(|(before, ..)| before.names_same_loggers(&shortage));
                let since = same.map_or(now, |(_, since, _)| since);
                *short = Some((shortage, since, now));
            }
            Message::Granted(newer) if grant.as_ref().is_none_or(|known| known.epoch <= newer.epoch) => {
                *grant = Some(newer);
            }
            Message::Leader(newer) if leading.is_none_or(|known| known.epoch <= newer.epoch) => {
                let has_committed = leading.is_some_and(|known| known.committed.seq < newer.committed.seq);
                *commits |= newer.open && (has_committed || newer.committed == newer.last);
                *leading = Some(newer);
            }
            _ => {}
        })?;
        // The supervisors repeat their report for as long as it holds.
        self.short.take_if(|(_, _, at)| now.since(*at) > STABLE_TIME);
        Ok(())
    }

    /// Waits until the supervisors report the same loggers for a while, and returns that report. `expects_more` says that
    /// the cluster has just been given a reason to change.
    fn wait_for_loss(
        &mut self,
        patience: u64,
        expects_more: bool,
        shutdown: &Shutdown,
    ) -> anyhow::Result<Option<QuorumLoss>> {
        let until = self.monitor.now().saturating_add(Nanos(patience.saturating_mul(Nanos::SECOND.0)));
        let mut told = None;
        loop {
            self.poll()?;
            ensure!(!shutdown.requested(), "stopped while waiting for the supervisors' report");
            let now = self.monitor.now();
            let awaited = match &self.short {
                Some((short, since, at)) if at.since(*since) >= STABLE_TIME => {
                    return Ok(Some(short.clone()));
                }
                Some(_) => Some("the set of running loggers to settle"),
                None if self.commits || !supervisors::waiting(&self.monitor).is_empty() => None,
                None if expects_more || now >= until && self.lacks_voters() => {
                    Some("the supervisors to count the loggers")
                }
                None => None,
            };
            if now >= until && (awaited.is_none() || now.since(until) >= EXTRA_PATIENCE) {
                return Ok(None);
            }
            if let Some(what) = awaited.filter(|what| told.replace(*what) != Some(*what)) {
                writeln!(launcher::stdout(), "Waiting for {what}.")?;
            }
        }
    }

    /// Whether a supervisor leads without a majority of the voting loggers, which it is then going to report.
    fn lacks_voters(&self) -> bool {
        let lacks_majority =
            |grant: &Grant| grant.loggers.len() - self.missing_voters(grant).len() < grant.loggers.majority();
        self.has_leading_supervisor() && self.grant.as_ref().is_some_and(lacks_majority)
    }

    fn missing_voters(&self, grant: &Grant) -> Vec<NodeId> {
        let missing = grant
            .loggers
            .iter()
            .filter(|voter| self.running_incarnation(voter.node) != Some(voter.incarnation));
        missing.map(|voter| voter.node).collect()
    }

    fn has_leading_supervisor(&self) -> bool {
        let statuses = self
            .monitor
            .configuration
            .nodes_of(Role::Supervisor)
            .filter_map(|node| self.monitor.board.status(node.id));
        statuses
            .map(|status| &status.detail)
            .any(|detail| matches!(detail, Detail::Supervisor { leads: true, .. }))
    }

    /// The incarnation that a logger reports in its status, if it has sent one. A logger starts a new
    /// incarnation when it may have lost frames that it had acknowledged.
    fn running_incarnation(&self, logger: NodeId) -> Option<Incarnation> {
        match self.monitor.board.status(logger)?.detail {
            Detail::Logger { incarnation, .. } => Some(incarnation),
            _ => None,
        }
    }

    /// Detects a logger that was started on an outdated data directory. Such a logger reports an older
    /// incarnation number than the one under which it is registered as a voter. Returns that older number, or
    /// `None` if this is not the case.
    fn earlier_incarnation(&self, logger: NodeId, short: &QuorumLoss) -> Option<Incarnation> {
        let votes = short.voters.incarnation_of(logger)?;
        self.running_incarnation(logger).filter(|runs| *runs != Incarnation(0) && *runs < votes)
    }

    /// Explains why the cluster cannot commit, for cases where the supervisors report no quorum loss. Returns
    /// `None` if it can commit.
    fn blocked_reason(&self, grant: &Grant) -> Option<String> {
        let configuration = &self.monitor.configuration;
        let status = |node: &NodeEntry| self.monitor.board.status(node.id).map(|status| &status.detail);
        if !self.has_leading_supervisor() {
            let silent = configuration.nodes_of(Role::Supervisor).filter(|node| status(node).is_none());
            let silent: Vec<_> = silent.map(|node| &*node.name).collect();
            let silent = if silent.is_empty() { "none".to_owned() } else { silent.join(", ") };
            return Some(format!(
                "no supervisor leads, so nothing can be decided: a majority of them must run and reach each other (no report from: {silent})"
            ));
        }
        let missing = self.missing_voters(grant);
        if grant.loggers.len() - missing.len() < grant.loggers.majority() {
            let names: Vec<_> = missing.iter().map(|node| self.monitor.name(*node)).collect();
            return Some(format!(
                "of the {} loggers that vote in epoch {}, {} do not run, or run in another incarnation than the one that votes: the supervisors \
                 wait for an operator once the sequencer has made no progress for a while; look again then",
                grant.loggers.len(),
                grant.epoch,
                names.join(", ")
            ));
        }
        match &self.leading {
            None => Some("no sequencer leads: see `lockstep status`".to_owned()),
            Some(leading) if !self.commits => Some(format!(
                "epoch {} commits nothing: frame {} is committed, and frame {} was stamped last; see `lockstep status`",
                leading.epoch, leading.committed.seq, leading.last.seq
            )),
            Some(_) => None,
        }
    }

    /// A table of the loggers.
    fn table(&self, short: &QuorumLoss) -> String {
        let mut rows = vec!["LOGGER\tINCARNATION\tITS LOG ENDS AT\tSYNCED\tVOTE".to_owned()];
        for SurvivingLogger { voter, last } in &short.present {
            let synced = match self.monitor.board.status(voter.node).map(|status| &status.detail) {
                Some(Detail::Logger { synced, .. }) => synced.to_string(),
                _ => "?".to_owned(),
            };
            let voting = short.voters.iter().find(|voting| voting.node == voter.node);
            let words = match voting {
                Some(voting) if voting == *voter => "votes, and has all that it ever acknowledged".to_owned(),
                Some(voting) => {
                    format!(
                        "voted in incarnation {}, and may have lost what it acknowledged then",
                        voting.incarnation
                    )
                }
                None => "did not vote".to_owned(),
            };
            let (name, incarnation) = (self.monitor.name(voter.node), voter.incarnation);
            let ends = format!("{} (epoch {})", last.seq, last.epoch);
            rows.push(format!("{name}\t{incarnation}\t{ends}\t{synced}\t{words}"));
        }
        for missing in &short.missing {
            let name = self.monitor.name(*missing);
            let votes = short.voters.incarnation_of(*missing);
            rows.push(match (self.earlier_incarnation(*missing, short), votes) {
                (Some(runs), Some(votes)) => {
                    format!("{name}\t{runs}\t\t\truns without its vote, which belongs to incarnation {votes}")
                }
                (_, Some(_)) => {
                    let failure = self.monitor.board.failure(*missing).map(|failure| format!("; {failure}"));
                    format!("{name}\t\t\t\tnot here; voted{}", failure.unwrap_or_default())
                }
                (_, None) => format!("{name}\t\t\t\tunreachable; did not vote"),
            });
        }
        watch::columns::align(rows)
    }

    /// Explains what may be lost, and what the operator can do instead.
    fn explanation(&self, short: &QuorumLoss) -> String {
        let mut words = String::new();
        let names =
            |ids: &[NodeId]| ids.iter().map(|id| self.monitor.name(*id)).collect::<Vec<_>>().join(", ");
        let (earlier, away): (Vec<_>, Vec<_>) =
            short.missing.iter().copied().partition(|node| self.earlier_incarnation(*node, short).is_some());
        if !earlier.is_empty() {
            let _ = writeln!(
                words,
                "{}: runs with an earlier data directory than the one with which it votes, and does not hold what it has acknowledged \
                 since. If the later directory still exists, stop the logger, put that one back and start it: nothing is lost then.",
                names(&earlier)
            );
        }
        if short.may_end_by_itself() && away.is_empty() {
            words.push_str("No majority of the loggers that vote is here. Continue without them only if their later directories are gone permanently.\n");
        } else if short.may_end_by_itself() {
            let away = names(&away);
            let _ = writeln!(
                words,
                "No majority of the loggers that vote is here. Start {away}: nothing is lost then, and the cluster recovers by \
                 itself. Continue without them only if they are gone permanently, and make sure that they are: if they run \
                 somewhere, cut off from here, together with a sequencer, then requests are still acknowledged there, and there are \
                 two histories."
            );
        } else {
            let why = match self.monitor.configuration.log.durability {
                Durability::Written => {
                    "acknowledged requests that were in its memory only are gone (durability is \"written\")"
                }
                Durability::Synced => {
                    "its log was taken away or is damaged, or lost power before durability was changed to \"synced\""
                }
            };
            let _ = writeln!(
                words,
                "A majority of the loggers that voted has begun a new incarnation: the host of each has restarted, and {why}."
            );
            if !away.is_empty() {
                let away = names(&away);
                let _ = writeln!(
                    words,
                    "{away}: not here, and may hold more than those that are. Start what can be started first."
                );
            }
        }
        match best_log_end(short) {
            None => words.push_str("No logger is here: there is nothing to continue with.\n"),
            Some(last) => {
                let _ = writeln!(
                    words,
                    "Continuing adopts the best of the logs that are here, which ends with frame {} of epoch {}. All that was \
                     acknowledged after it is lost: clients may hold responses to requests that the cluster does not \
                     know, and the numbers and ids in those responses will be used again for others. The stream will say so: the \
                     next EpochStart, and its event, are marked. Everything before it is intact.",
                    last.seq, last.epoch
                );
            }
        }
        words
    }
}

/// The last position of the most up-to-date surviving log. A recovery would continue from there.
fn best_log_end(short: &QuorumLoss) -> Option<Position> {
    short.present.iter().map(|survivor| survivor.last).max_by_key(|last| (last.epoch, last.seq))
}

/// Shows the remaining logs. With `--accept-loss`, makes the cluster continue with them.
pub fn recover(dialect: Dialect, args: &RecoverArgs) -> anyhow::Result<()> {
    let ClusterArgs { config, interface, patience } = &args.target;
    let configuration = Configuration::load_for(dialect, config)?;
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let mut out = launcher::stdout();
    let mut state = RecoveryMonitor::open(configuration, *interface)?;
    let mut identity = args.identity();
    let mut short = state.wait_for_loss(*patience, false, &shutdown)?;
    if short.is_none() && !supervisors::waiting(&state.monitor).is_empty() {
        if !supervisors::recover(&mut state.monitor, identity.as_ref(), &mut out)? {
            return Ok(());
        }
        short = state.wait_for_loss(*patience, true, &shutdown)?;
        if short.is_none() {
            return report_no_recovery(&state, *patience, &mut out)
                .or_else(|error| Ok(writeln!(out, "Now {error}")?));
        }
        writeln!(out, "The loggers are next.\n")?;
        // The next loss is new, and a script cannot be asked. What this run has done is no failure.
        identity = identity.filter(|_| std::io::stdin().is_terminal());
    }
    let Some(short) = short else { return report_no_recovery(&state, *patience, &mut out) };
    writeln!(out, "Epoch {} was granted last; {} loggers vote.\n", short.after, short.voters.len())?;
    writeln!(out, "{}\n{}", state.table(&short), state.explanation(&short))?;
    let shown = ShownLoss::of(&state.monitor.configuration);
    let was_shown = shown.record(&loss_of(&short))?;
    check_that_votes_are_gone(&state.monitor, &short)?;
    let Some(identity) = identity else {
        let (program, config) = (crate::program_name(), config.display());
        writeln!(
            out,
            "Nothing was changed. To continue and accept the loss: {program} recover --config {config} --accept-loss --by NAME --why TEXT"
        )?;
        return Ok(());
    };
    ensure!(!short.present.is_empty(), "no logger is here: there is nothing to continue with");
    confirm_loss(was_shown)?;
    let recovery = short.accept_loss();
    let Some(signed) = identity.sign(&mut state.monitor, OperatorRequest::Recover(recovery.clone()))? else {
        return Ok(());
    };
    submit(&mut InstructionClient::open(dialect, &args.target)?, &recovery, &signed, &mut out)?;
    shown.clear();
    Ok(())
}

/// Fails unless the operator has seen the loss that was just printed: in an earlier run, or now at a terminal.
fn confirm_loss(was_shown: bool) -> anyhow::Result<()> {
    if was_shown {
        return Ok(());
    }
    ensure!(
        std::io::stdin().is_terminal(),
        "this loss had not been shown before, so nothing was changed. Read it, and repeat the command to accept it"
    );
    operator::confirm("Accept this loss?", "yes")
}

fn loss_of(short: &QuorumLoss) -> Loss {
    let last = best_log_end(short).unwrap_or(Position::GENESIS);
    Loss {
        incident: format!("loggers {} after epoch {}", short.voters, short.after),
        kept: (last.epoch, last.seq),
    }
}

fn report_no_recovery(
    state: &RecoveryMonitor,
    patience: u64,
    out: &mut impl std::io::Write,
) -> anyhow::Result<()> {
    if state.short.is_some() {
        bail!("loggers keep starting and stopping: read their logs, then try again; nothing was changed");
    }
    let Some(grant) = &state.grant else {
        bail!(
            "listened for {patience} s, and no supervisor reports an epoch: is a majority of them running? nothing was changed"
        );
    };
    if let Some(reason) = state.blocked_reason(grant) {
        bail!(
            "no supervisor waits for an operator, but the cluster does not continue: {reason}. Nothing was changed"
        );
    }
    writeln!(
        out,
        "No supervisor waits for an operator; epoch {} was granted last. Nothing was changed.",
        grant.epoch
    )?;
    Ok(())
}

/// Retransmits the operator's instruction to accept the loss until the supervisors have started a new epoch.
pub fn submit(
    client: &mut InstructionClient,
    recovery: &RecoveryOrder,
    signed: &SignedInstruction,
    out: &mut impl std::io::Write,
) -> anyhow::Result<()> {
    // Check again that the quorum is really lost. This function also runs when a second operator approves the
    // instruction, which can be up to a day after it was written.
    let (mut short, until) = (None, client.monitor.now().saturating_add(Nanos::SECOND));
    while short.is_none() && client.monitor.now() < until {
        client.receive("the supervisors", &mut |message| {
            if let Message::QuorumLost(reported) = message {
                short = Some(reported.clone());
            }
        })?;
    }
    short.iter().try_for_each(|short| check_that_votes_are_gone(&client.monitor, short))?;
    let mut grant: Option<Grant> = None;
    let mut leading: Option<LeaderHeartbeat> = None;
    loop {
        let mut changed = false;
        let waiting_for = "the new epoch to start: see the supervisors' logs";
        client.repeat(signed, waiting_for, &mut |message| match message {
            Message::Granted(newer) if newer.epoch > recovery.after => grant = Some(newer.clone()),
            Message::Leader(newer) => leading = Some(*newer),
            Message::QuorumLost(short) => changed |= !short.is_covered_by(recovery),
            _ => {}
        })?;
        match &grant {
            Some(grant) if grant.started && grant.adopted == AdoptedHistory::MayLack => {
                let parent =
                    leading.filter(|leading| leading.epoch == grant.epoch).map(|leading| leading.parent);
                let parent = parent.map_or_else(String::new, |parent| format!(" after frame {}", parent.seq));
                let sequencer = client.monitor.name(grant.sequencer);
                writeln!(
                    out,
                    "The loss is accepted: epoch {} of {sequencer} has started{parent}. {}",
                    grant.epoch,
                    node::console_name::apply(cluster::closure::NEXT_STEP.to_owned())
                )?;
                return Ok(());
            }
            Some(grant) if grant.started => {
                bail!("epoch {} has started without a loss: enough loggers are back", grant.epoch)
            }
            Some(_) => {}
            None => ensure!(
                !changed,
                "the set of running loggers has changed: run the command again; nothing was changed"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{Electorate, Voter};
    use exchange_config::ExchangeConfiguration as _;
    use launcher::LocalPlan;
    use std::path::Path;
    use wire::{Epoch, Incarnation, Seq};

    fn short(state: &RecoveryMonitor, incarnations: [Option<(u32, u64)>; 3]) -> QuorumLoss {
        let loggers: Vec<_> =
            state.monitor.configuration.nodes_of(cluster::Role::Logger).map(|node| node.id).collect();
        let first = |node: &NodeId| Voter { node: *node, incarnation: Incarnation(1) };
        let mut short = QuorumLoss {
            after: Epoch(3),
            voters: Electorate::new(loggers.iter().map(first)),
            replaced: Vec::new(),
            present: Vec::new(),
            missing: Vec::new(),
        };
        for (node, incarnation) in loggers.into_iter().zip(incarnations) {
            let Some((incarnation, seq)) = incarnation else {
                short.missing.push(node);
                continue;
            };
            let voter = Voter { node, incarnation: Incarnation(incarnation) };
            let last = Position { epoch: Epoch(3), seq: Seq(seq), ..Position::GENESIS };
            short.present.push(SurvivingLogger { voter, last });
            if incarnation > 1 {
                short.replaced.push(first(&node));
            }
        }
        short
    }

    #[test]
    fn the_explanation_names_the_missing_loggers_and_the_frame_at_which_the_best_log_ends() {
        let text = LocalPlan::default().text().unwrap();
        let configuration = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let state = RecoveryMonitor::open(configuration, None).unwrap();
        let cut = short(&state, [Some((2, 70)), Some((2, 90)), Some((2, 80))]);
        let (table, words) = (state.table(&cut), state.explanation(&cut));
        assert!(table.contains("logger-2") && table.contains("90 (epoch 3)"), "{table}");
        assert!(
            words.contains("ends with frame 90 of epoch 3") && words.contains("a new incarnation"),
            "{words}"
        );
        let away = short(&state, [Some((1, 70)), None, None]);
        let words = state.explanation(&away);
        assert!(words.contains("Start logger-2, logger-3") && words.contains("two histories"), "{words}");
        let table = state.table(&away);
        assert!(
            table.lines().any(|row| row.starts_with("logger-3 ") && row.contains("not here; voted")),
            "{table}"
        );
        let half = short(&state, [Some((2, 70)), Some((2, 60)), None]);
        assert!(
            state.explanation(&half).contains("logger-3: not here, and may hold more"),
            "{}",
            state.explanation(&half)
        );
    }
}
