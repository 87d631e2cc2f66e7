//! The client for operator instructions. It retransmits an instruction until the supervisors accept or reject
//! it. For a command, it then waits for the commit and fetches the frame and its events from a logger.

use anyhow::{Context, bail, ensure};
use archive::HistoryClient;
use cluster::InstructionRefusal;
use cluster::status::Detail;
use cluster::{EngineMode, LeaderHeartbeat, Message, Role, SignedInstruction};
use node::{Configuration, Dialect, Shutdown};
use std::cmp::Ordering;
use std::io::Write;
use std::time::Duration;
use watch::monitor::ClusterMonitor;
use wire::{Epoch, Event, Frame, Nanos, OPERATORS, Outbound, Position, Rules, Seq, prelude};

/// The retransmit interval for an instruction that has had no response.
const REPEAT_INTERVAL: Nanos = Nanos::from_millis(100);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// To show the result of a command that was already executed, the client searches backwards through the
/// events. This is the number of events that it goes back in the first step. The distance doubles with each
/// step.
const FIRST_SEARCH_STEP: u64 = 1_024;

/// Sends instructions to a cluster, and waits for their results.
pub struct InstructionClient {
    /// The connection to the cluster's control and status groups.
    pub monitor: ClusterMonitor,
    shutdown: Shutdown,
    patience: Nanos,
    until: Nanos,
    leading: Option<LeaderHeartbeat>,
    /// Reports from earlier epochs than this one are outdated.
    epoch: Epoch,
    send_at: Nanos,
}

/// A committed operator command and its results.
pub struct ExecutedCommand {
    /// The command's frame in the log.
    pub frame: Vec<u8>,
    /// The events that the command produced.
    pub events: Vec<Vec<u8>>,
    /// The number of an event that precedes them.
    after: u64,
}

impl InstructionClient {
    /// Connects to the cluster.
    pub fn open(dialect: Dialect, target: &super::ClusterArgs) -> anyhow::Result<Self> {
        let configuration = Configuration::load_for(dialect, &target.config)?;
        let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
        let monitor = ClusterMonitor::open(configuration, target.interface)?;
        let patience = Nanos(target.patience.saturating_mul(Nanos::SECOND.0));
        let until = monitor.now().saturating_add(patience);
        Ok(Self { monitor, shutdown, patience, until, leading: None, epoch: Epoch(0), send_at: Nanos(0) })
    }

    /// Restarts the timeout, so that the next instruction gets the full `--patience` regardless of the time
    /// spent on the confirmation prompt or on earlier instructions.
    pub fn restart_timers(&mut self) {
        (self.until, self.send_at) = (self.monitor.now().saturating_add(self.patience), Nanos(0));
    }

    /// The cluster's configuration.
    pub fn configuration(&self) -> &Configuration {
        &self.monitor.configuration
    }

    /// Polls the cluster once. Fails on timeout or interruption, with `waiting_for` in the error message.
    pub fn receive(&mut self, waiting_for: &str, on_message: &mut dyn FnMut(&Message)) -> anyhow::Result<()> {
        let Self { monitor, leading, .. } = self;
        monitor.poll(&mut |_, message| {
            if let Message::Leader(newer) = &message
                && leading.is_none_or(|known| known.epoch <= newer.epoch)
            {
                *leading = Some(*newer);
            }
            on_message(&message);
        })?;
        ensure!(!self.shutdown.requested(), "stopped while waiting for {waiting_for}");
        ensure!(
            self.monitor.now() < self.until,
            "timed out waiting for {waiting_for}: see `lockstep status`"
        );
        Ok(())
    }

    /// Retransmits the instruction if that is due, then polls once. Fails if the supervisors reject it.
    pub fn repeat(
        &mut self,
        signed: &SignedInstruction,
        waiting_for: &str,
        on_message: &mut dyn FnMut(&Message),
    ) -> anyhow::Result<()> {
        let own = signed.instruction().context("the instruction cannot be read")?.id;
        if self.monitor.now() >= self.send_at {
            self.send_at = self.monitor.now().saturating_add(REPEAT_INTERVAL);
            let message = Message::Instruction(signed.clone());
            ensure!(
                cluster::control::encode(&message).is_ok(),
                "the instruction is too long for a datagram, so nothing was changed: shorten its texts"
            );
            self.monitor.send(message);
        }
        let mut rejection = None;
        self.receive(waiting_for, &mut |message| {
            if let Message::InstructionRefused { id, why } = message
                && (*id == own || *id == 0)
            {
                rejection = Some(why.clone());
            }
            on_message(message);
        })?;
        match rejection {
            // The supervisors' queue of pending instructions is full. Keep retrying while time remains,
            // because a burst of commands from the admin API may have filled it only briefly.
            Some(InstructionRefusal::TooManyPending)
                if self.monitor.now().saturating_add(Nanos::SECOND) < self.until =>
            {
                Ok(())
            }
            Some(InstructionRefusal::NotAnOperatorCommand(kind))
                if kind == wire::ClusterCommandKind::Tick as u8 =>
            {
                bail!(
                    "the leading supervisor's release cannot open a cluster: upgrade the supervisors; nothing was changed"
                )
            }
            Some(why) => bail!("the supervisors reject it: {why}; nothing was changed"),
            None => Ok(()),
        }
    }

    /// Retransmits an instruction until the supervisors decide on it. If it is a command for the log, returns
    /// its sequence number among the operator commands.
    pub fn send(&mut self, signed: &SignedInstruction) -> anyhow::Result<Option<u64>> {
        let own = signed.instruction().context("the instruction cannot be read")?.id;
        loop {
            let mut accepted = None;
            self.repeat(signed, "the supervisors' answer", &mut |message| {
                if let Message::InstructionAccepted { id, number } = message
                    && *id == own
                {
                    accepted = Some(*number);
                }
            })?;
            if let Some(number) = accepted {
                return Ok(number);
            }
        }
    }

    /// Fails if a running node does not support this rules version, because that node would halt on reaching
    /// the command that activates it.
    pub fn check_nodes(&self, rules: Rules, out: &mut impl Write) -> anyhow::Result<()> {
        let (without, silent) = self.monitor.board.without_rules(rules, self.monitor.now());
        ensure!(
            without.is_empty(),
            "some nodes do not know rules {rules}, and would stop at them: {}. Nothing was changed: upgrade these nodes first, then run `{} rules {rules}`",
            without.join("; "),
            crate::program_name()
        );
        if !silent.is_empty() {
            writeln!(
                out,
                "No report from: {}. Start them with a release that knows rules {rules}.",
                silent.join(", ")
            )?;
        }
        Ok(())
    }

    /// Waits for a leader that commits, in the epoch of the loggers' majority or a later one. A host that is cut off from
    /// the others still reports the leader and the hot engine of its own epoch, and the console may hear it first. With
    /// `needs_majority` off, the loggers that answer decide, so that a halt does not depend on TCP.
    pub(super) fn wait_for_leader(&mut self, needs_majority: bool) -> anyhow::Result<LeaderHeartbeat> {
        self.epoch = loop {
            match archive::latest_epoch(&self.configuration().loggers()) {
                (epoch, has_majority) if has_majority || !needs_majority => break epoch,
                _ => self.receive("a majority of the loggers", &mut |_| {})?,
            }
        };
        loop {
            match self.leading.filter(|leading| leading.open && leading.epoch >= self.epoch) {
                Some(leading) => return Ok(leading),
                None => self.receive("a sequencer that leads", &mut |_| {})?,
            }
        }
    }

    /// Sends a command, and waits for its events. A repeated instruction is not executed again, and gets the
    /// events of its first execution.
    pub fn execute(&mut self, signed: &SignedInstruction) -> anyhow::Result<ExecutedCommand> {
        self.wait_for_leader(false)?;
        while self.leading.is_none_or(|leading| !leading.open) || self.hot().is_none() {
            self.receive("a sequencer that leads and an engine that is hot", &mut |_| {})?;
        }
        let before = self.leading.context("a leader is known")?;
        let (_, after) = self.hot().context("no engine is hot")?;
        let number =
            self.send(signed)?.context("the supervisors sent an unexpected response to the command")?;
        while self.leading.is_none_or(|leading| leading.operator_commands < number) {
            self.receive("the command to be committed", &mut |_| {})?;
        }
        let upto = self.leading.context("a leader is known")?.committed;
        let found = if number <= before.operator_commands {
            writeln!(launcher::stdout(), "This was sent before, and is not executed again. Its result was:")?;
            self.find_earlier(upto, after, number)?
        } else {
            self.find(before.committed, upto, number).map(|frame| (frame, after))
        };
        let Some((frame, after)) = found else {
            bail!(
                "it is committed, as number {number} of the operators' commands, but no logger answers over TCP, so it is not known \
                 whether the cluster has accepted it: look at its effect before you repeat it"
            );
        };
        let seq = Frame::read(&frame).context("a logger's frame cannot be read")?.position().seq;
        // A command can produce millions of events. Lower our priority so that reading and printing them does
        // not slow down the nodes on this host, which must process them too.
        node::process::lower_priority(node::process::BACKGROUND_NICE);
        let events = loop {
            self.receive("its events", &mut |_| {})?;
            // Once the hot engine has executed the command, its latest event number is an upper bound for the
            // command's events.
            let upto = self.hot().filter(|(at, _)| *at >= seq).map(|(_, outbound)| outbound);
            if let Some(events) =
                upto.and_then(|upto| self.find_events(after, upto, |event| event.cause().seq.cmp(&seq)))
            {
                break events;
            }
        };
        Ok(ExecutedCommand { frame, events, after })
    }

    /// Collects the remaining events of a command that the engine executes in slices, such as a large mass cancel.
    /// Adds the events that satisfy `is_progress` to `command`, and ends with the first that satisfies
    /// `is_result`.
    pub fn add_later_events(
        &mut self,
        command: &mut ExecutedCommand,
        is_progress: impl Fn(&Event<'_>) -> bool,
        is_result: impl Fn(&Event<'_>) -> bool,
    ) -> anyhow::Result<()> {
        let (seq, mut after) = (Frame::read(&command.frame)?.position().seq, command.after);
        let select = |event: &Event<'_>| {
            let is_wanted = event.cause().seq > seq && (is_progress(event) || is_result(event));
            if is_wanted { Ordering::Equal } else { Ordering::Less }
        };
        loop {
            // The command has taken effect, so a script must not take this for a failure and repeat it.
            if let Err(error) = self.receive("its end", &mut |_| {}) {
                return Ok(writeln!(
                    launcher::stdout(),
                    "The command is accepted, and is still being carried out ({error:#}). So far:"
                )?);
            }
            let Some((_, upto)) = self.hot().filter(|(_, upto)| *upto > after) else { continue };
            // If no logger has these events yet, ask for the same range again.
            let Some(found) = self.find_events(after, upto, select) else { continue };
            after = upto;
            for bytes in found {
                let event = Event::read_verified(&bytes)?;
                // A logger may send events beyond `upto`. Do not fetch them a second time.
                after = after.max(event.header().outbound.0);
                let is_last = is_result(&event);
                command.events.push(bytes);
                if is_last {
                    return Ok(());
                }
            }
        }
    }

    /// The hot engine's last executed position and last event number.
    fn hot(&self) -> Option<(Seq, u64)> {
        let engines = self.monitor.configuration.nodes_of(Role::Engine);
        let hot =
            engines.filter_map(|node| self.monitor.board.status(node.id)).filter_map(|status| match &status
                .detail
            {
                Detail::Engine { mode: EngineMode::Hot, term, outbound, .. }
                    if status.position.epoch >= self.epoch =>
                {
                    Some((*term, status.position.seq, outbound.0))
                }
                _ => None,
            });
        hot.max().map(|(_, seq, outbound)| (seq, outbound))
    }

    /// Finds operator command `number` in the log before `upto`. Returns the command's frame, and an event
    /// number from which the caller can read forwards to reach the command's events.
    ///
    /// A logger serves frames only between two positions whose chain hashes the client knows. Every event
    /// carries the position of its originating command, so the search steps back from event number `event` to
    /// obtain ever earlier positions.
    fn find_earlier(
        &mut self,
        mut upto: Position,
        mut event: u64,
        number: u64,
    ) -> anyhow::Result<Option<(Vec<u8>, u64)>> {
        let mut step = FIRST_SEARCH_STEP;
        while event > 0 {
            self.receive("the loggers to find that result (a longer --patience may help)", &mut |_| {})?;
            event = event.saturating_sub(step);
            step = step.saturating_mul(2);
            let after = if event == 0 { Some(Position::GENESIS) } else { self.cause_of(event) };
            // If this step yields no earlier position, go further back. That can happen under load, when the
            // loggers do not have the most recent events yet.
            let Some(after) = after.filter(|after| after.seq < upto.seq) else { continue };
            if let Some(frame) = self.find(after, upto, number) {
                return Ok(Some((frame, event)));
            }
            upto = after;
        }
        Ok(None)
    }

    /// Connections to the loggers that have the events of the present history. In another history, the same numbers
    /// stand for the results of other commands.
    fn journals(&self) -> impl Iterator<Item = HistoryClient> {
        let current = archive::current_loggers(&self.monitor.configuration.loggers()).unwrap_or_default();
        current.into_iter().filter_map(|logger| HistoryClient::connect(logger, CONNECT_TIMEOUT).ok())
    }

    /// The position of the command that caused this event.
    fn cause_of(&self, event: u64) -> Option<Position> {
        self.journals().find_map(|client| {
            let mut stream = client.follow_events(Outbound(event)).ok()?;
            let piece = stream.next_piece().ok()?;
            let length = usize::from(prelude::peek(piece).ok()?.length);
            Some(Event::read(piece.get(..length)?).ok()?.cause())
        })
    }

    /// Searches a logger's log between `after` and `upto` for the frame of operator command `number`.
    fn find(&self, after: Position, upto: Position, number: u64) -> Option<Vec<u8>> {
        self.monitor.configuration.nodes_of(Role::Logger).find_map(|logger| {
            let mut client =
                HistoryClient::connect(self.monitor.configuration.peer(logger), CONNECT_TIMEOUT).ok()?;
            let mut frames = client.fetch_log(after, upto).ok()?;
            while let Some(bytes) = frames.next_frame().ok()? {
                let header = Frame::read(bytes).ok()?.header();
                if ({ header.source }, { header.source_seq }.0) == (OPERATORS, number) {
                    return Some(bytes.to_vec());
                }
            }
            None
        })
    }

    /// Fetches events from a logger that has all events in `(after, upto]`. `select` says whether an event comes
    /// before the wanted ones, is one of them, or comes after them. The
    /// console cannot rely on the live event stream, because nodes on one host may exchange it through
    /// memory.
    fn find_events(
        &self,
        after: u64,
        upto: u64,
        select: impl Fn(&Event<'_>) -> Ordering,
    ) -> Option<Vec<Vec<u8>>> {
        self.journals().find_map(|client| {
            let mut stream = client.follow_events(Outbound(after + 1)).ok()?;
            let (mut last, mut found) = (after, Vec::new());
            while last < upto {
                let mut rest = stream.next_piece().ok()?;
                if rest.is_empty() {
                    return None;
                }
                while let Ok(prelude) = prelude::peek(rest) {
                    let length = usize::from(prelude.length);
                    let event = Event::read(rest.get(..length)?).ok()?;
                    last = event.header().outbound.0;
                    match select(&event) {
                        Ordering::Less => {}
                        Ordering::Equal => found.push(rest[..length].to_vec()),
                        Ordering::Greater => return Some(found),
                    }
                    rest = rest.get(length.next_multiple_of(8)..).unwrap_or_default();
                }
            }
            Some(found)
        })
    }
}
