//! What an overload costs those who do not cause it: a polite member, and an operator who halts an instrument.

use crate::load::Plan;
use crate::load::lean::{Outcome, polite};
use anyhow::{Context, ensure};
use cluster::{AdminCommand, Instruction, Message, OperatorRequest, SignedInstruction};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::command::SetPhase;
use exchange_messages::terms::Phase;
use node::{Configuration, Shutdown};
use watch::monitor::ClusterMonitor;
use wire::operators::OperatorAction;
use wire::{Nanos, OperatorName, ReasonText};

/// The operator halts this many times in a run, at even intervals.
const HALTS: u64 = 8;
/// The benchmark fails if a halt takes longer.
const MAX_HALT_TIME: Nanos = Nanos(60 * Nanos::SECOND.0);
/// How often an instruction is repeated until the supervisors accept it.
const RESEND_INTERVAL: Nanos = Nanos::from_millis(50);

/// What the polite member and the operator have seen.
pub(super) struct Bystanders {
    pub(super) polite: Outcome,
    /// The longest time from sending a halt until it was committed. No later order in the log can trade.
    pub(super) slowest_halt: Nanos,
}

/// Runs the polite member of the plan and the operator for `duration`.
pub(super) fn observe(
    configuration: &Configuration,
    polite: &Plan,
    duration: Nanos,
    shutdown: &Shutdown,
) -> anyhow::Result<Bystanders> {
    std::thread::scope(|scope| {
        let member = scope.spawn(|| polite::run(polite, duration, shutdown));
        let slowest_halt = slowest_halt(configuration, duration, shutdown)?;
        let polite = member.join().ok().context("the polite member's thread panicked")??;
        Ok(Bystanders { polite, slowest_halt })
    })
}

fn slowest_halt(
    configuration: &Configuration,
    duration: Nanos,
    shutdown: &Shutdown,
) -> anyhow::Result<Nanos> {
    // The load trades only the first instrument, so halting the last one does not end the overload.
    let instrument =
        configuration.venue().instruments.last().context("the cluster has no instrument")?.instrument;
    let act = OperatorAction { by: OperatorName::new(b"bench")?, why: ReasonText::new(b"a benchmark")? };
    let halt = AdminCommand::of(&SetPhase { instrument, phase: Phase::Halted, reserved: [0; 3], act });
    let mut monitor = ClusterMonitor::open(configuration.clone(), None)?;
    let (began, mut slowest) = (monitor.now(), Nanos(0));
    for id in 1..=HALTS {
        while monitor.now().since(began).0 < duration.0 / (HALTS + 1) * id {
            ensure!(!shutdown.requested(), "stopped");
            monitor.poll(&mut |_, _| {})?;
        }
        let instruction = Instruction {
            cluster: configuration.cluster_id(),
            id,
            until: monitor.now().saturating_add(MAX_HALT_TIME),
            by: act.by,
            why: act.why,
            request: OperatorRequest::Command(halt.clone()),
        };
        slowest = slowest.max(time_until_committed(&mut monitor, &instruction, shutdown)?);
    }
    Ok(slowest)
}

/// Sends the instruction directly, because the console's run time also includes its start and its search for events.
fn time_until_committed(
    monitor: &mut ClusterMonitor,
    instruction: &Instruction,
    shutdown: &Shutdown,
) -> anyhow::Result<Nanos> {
    let signed = SignedInstruction::new(instruction).context("the instruction is too long")?;
    let began = monitor.now();
    let (mut send_at, mut assigned, mut committed) = (began, None, 0);
    loop {
        let now = monitor.now();
        ensure!(!shutdown.requested(), "stopped");
        ensure!(
            now < instruction.until,
            "a halt was not committed within {} s",
            MAX_HALT_TIME.0 / Nanos::SECOND.0
        );
        if assigned.is_none() && now >= send_at {
            monitor.send(Message::Instruction(signed.clone()));
            send_at = now.saturating_add(RESEND_INTERVAL);
        }
        monitor.poll(&mut |_, message| match message {
            Message::InstructionAccepted { id, number } if id == instruction.id => assigned = number,
            Message::Leader(leading) => committed = committed.max(leading.operator_commands),
            _ => {}
        })?;
        if assigned.is_some_and(|number| number <= committed) {
            // A poll sleeps after it has read, so the time before it is when the commit became known.
            return Ok(now.since(began));
        }
    }
}
