//! `lockstep quarantine`: shows a command that makes engines panic and the consequences of skipping it, and
//! sends the operator's decision.

use crate::operator::{ClusterArgs, Identity, InstructionClient, confirm};
use anyhow::{Context, bail, ensure};
use cluster::Schema;
use cluster::status::Detail;
use cluster::{Message, OperatorRequest, Quarantine, Role, SignedInstruction, StoppedEngine};
use node::{Configuration, Dialect, Shutdown};
use std::collections::BTreeMap;
use std::io::Write;
use std::net::Ipv4Addr;
use watch::monitor::ClusterMonitor;
use wire::{Nanos, NodeId, Outbound, Position, Seq};

/// How long to collect status reports before showing the operator the command at which the engines have
/// halted, so that every node has reported several times.
const RECEIVE_TIME: Nanos = Nanos(1_500 * Nanos::MILLI.0);

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct QuarantineArgs {
    /// The sequence number of the frame that all engines must skip.
    seq: u64,
    #[command(flatten)]
    identity: Identity,
    #[command(flatten)]
    target: ClusterArgs,
}

/// Tracks the engines that have halted and the commands that are already quarantined.
struct QuarantineMonitor {
    monitor: ClusterMonitor,
    /// The engines that have halted at a command that made them panic.
    stopped: BTreeMap<NodeId, StoppedEngine>,
    /// The quarantined commands, from the supervisors; `None` before one has reported them.
    list: Option<Vec<Quarantine>>,
}

impl QuarantineMonitor {
    fn open(configuration: Configuration, interface: Option<Ipv4Addr>) -> anyhow::Result<Self> {
        let monitor = ClusterMonitor::open(configuration, interface)?;
        Ok(Self { monitor, stopped: BTreeMap::new(), list: None })
    }

    fn poll(&mut self) -> anyhow::Result<()> {
        let Self { monitor, stopped, list } = self;
        monitor.poll(&mut |from, message| match message {
            Message::EngineStopped(engine) => {
                stopped.insert(from, engine);
            }
            Message::Quarantined(quarantined) => *list = Some(quarantined),
            _ => {}
        })
    }

    fn stopped_at(&self, seq: Seq) -> Option<(NodeId, &StoppedEngine)> {
        self.stopped.iter().find(|(_, engine)| engine.at.seq == seq).map(|(node, engine)| (*node, engine))
    }

    fn find_decision(&self, seq: Seq) -> Option<&Quarantine> {
        self.list.iter().flatten().find(|known| known.position.seq == seq)
    }

    /// Looks for a logger that has events beyond the last event of the halted `engine`. If there is one,
    /// another engine has already executed the command at which this engine halted, or a later one, so it is
    /// not safe to skip that command.
    fn find_later_event(&self, engine: NodeId) -> Option<(NodeId, Outbound)> {
        let Some(Detail::Engine { outbound: before, .. }) =
            self.monitor.board.status(engine).map(|status| &status.detail)
        else {
            return None;
        };
        let mut loggers = self.monitor.configuration.nodes_of(Role::Logger).map(|node| node.id);
        loggers.find_map(|logger| match self.monitor.board.status(logger).map(|status| &status.detail) {
            Some(Detail::Logger { events, .. }) if events > before => Some((logger, *events)),
            _ => None,
        })
    }
}

/// Shows the command, asks for a confirmation, and sends the decision.
pub fn quarantine(dialect: Dialect, args: &QuarantineArgs) -> anyhow::Result<()> {
    let ClusterArgs { config, interface, patience } = &args.target;
    let configuration = Configuration::load_for(dialect, config)?;
    let shutdown = Shutdown::on_signals().context("cannot listen for signals")?;
    let mut out = launcher::stdout();
    let mut state = QuarantineMonitor::open(configuration, *interface)?;
    let seq = Seq(args.seq);
    let began = state.monitor.now();
    let until = began.saturating_add(Nanos(patience.saturating_mul(Nanos::SECOND.0)));
    loop {
        state.poll()?;
        ensure!(!shutdown.requested(), "stopped; nothing was changed");
        let now = state.monitor.now();
        if let Some(Quarantine { position, by, why }) = state.find_decision(seq) {
            writeln!(out, "The command at {position} is quarantined already, by {by} ({why}).")?;
            return Ok(());
        }
        if state.stopped_at(seq).is_some() && now.since(began) >= RECEIVE_TIME {
            break;
        }
        if now >= until {
            return Err(no_stopped_engine(&state, args));
        }
    }
    let Some((engine, stopped)) = state.stopped_at(seq) else { return Err(no_stopped_engine(&state, args)) };
    let at = stopped.at;
    writeln!(out, "{}\n", cluster::text::frame_line(dialect.schema, &stopped.frame))?;
    writeln!(out, "{} stops before it: {}", state.monitor.name(engine), stopped.panic_message)?;
    if let Some((logger, events)) = state.find_later_event(engine) {
        bail!(
            "{} has event {events}, which {} has not reached: an engine has executed this command or a later one, and clients may \
             know its result. It is not left out. Find out why {} cannot execute it: another build, another machine?",
            state.monitor.name(logger),
            state.monitor.name(engine),
            state.monitor.name(engine)
        );
    }
    writeln!(out, "\n{}\n", consequences(dialect.schema))?;
    let question = format!("Leave out frame {seq}?");
    if !args.identity.yes {
        confirm(&question, &seq.to_string())?;
    }
    let Some(signed) = args.identity.sign(&mut state.monitor, OperatorRequest::Quarantine(at))? else {
        return Ok(());
    };
    submit(&mut InstructionClient::open(dialect, &args.target)?, at, &signed, &mut out)
}

fn consequences(schema: &dyn Schema) -> &'static str {
    if schema.name().is_some() {
        "If it is quarantined, no engine ever executes it, and its sender gets an error. This cannot be undone. The cause may also \
         be a timer. If the frame is not a request, all timers that are due at it are dropped. If it is a request, they are \
         postponed to the next frame, and dropped if you quarantine that too. A cluster from an earlier release drops timers \
         only if `activate` was run before. To lose nothing, run a build that can execute the frame instead."
    } else {
        "If it is quarantined, no engine ever executes it: its sender gets a reject, and all later commands are executed as if it had \
         not been there. This cannot be undone. A client that sends the same again stops the engines again: stop its participant \
         first, if possible."
    }
}

fn no_stopped_engine(state: &QuarantineMonitor, args: &QuarantineArgs) -> anyhow::Error {
    let other = state.stopped.iter().next();
    let what = match other {
        Some((node, stopped)) => {
            format!(
                "{} stops before frame {}, not before {}",
                state.monitor.name(*node),
                stopped.at.seq,
                args.seq
            )
        }
        None => format!(
            "no engine has reported within {} s that it stops before frame {}",
            args.target.patience, args.seq
        ),
    };
    anyhow::anyhow!("{what}; nothing was changed")
}

/// Retransmits the instruction to skip the command at `position` until the supervisors accept or reject it.
pub fn submit(
    client: &mut InstructionClient,
    position: Position,
    signed: &SignedInstruction,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    loop {
        let (mut done, mut rejection) = (false, None);
        client.repeat(signed, "the supervisors' decision", &mut |message| match message {
            Message::Quarantined(list) => done |= list.iter().any(|known| known.position == position),
            Message::QuarantineRefused { position: other, why } if *other == position => {
                rejection = Some(*why);
            }
            _ => {}
        })?;
        if done {
            writeln!(out, "Quarantined: {position}. The engines that stop before it continue.")?;
            return Ok(());
        }
        if let Some(why) = rejection {
            bail!("the supervisors reject it: {why}; nothing was changed");
        }
    }
}
