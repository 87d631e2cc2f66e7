//! A greedy member sends more than the log can take. Meanwhile a polite member, who has one request at a time, and the
//! operator must make progress.

use super::{Client, Clients, RequestOutcome};
use crate::{ExchangeRun as _, Simulation};
use cluster::OperatorRequest;
use simulator::history::{Verdict, broken};
use simulator::trace;
use simulator::workload::Workload;
use wire::operators::OperatorAction;
use wire::{Nanos, ReasonText};

/// The indexes of the two members among the clients.
const GREEDY: usize = 0;
const POLITE: usize = 1;
/// The greedy member's pause between requests averages twice this value, so it sends about 3,000 a second. That must be
/// well above what the log can commit, or the gateway detects the overload only after [`CHECKED_FROM`].
const GREEDY_THINK_TIME: Nanos = Nanos::from_micros(165);
const MAX_GREEDY_IN_FLIGHT: usize = 1_500;

/// When the checks of fairness begin. The gateway reacts to overload only after a second of long delays, and its backlog
/// then needs time to drain.
const CHECKED_FROM: Nanos = Nanos::from_millis(3_500);
/// No fault may begin before this time.
pub(crate) const CHECKED_UNTIL: Nanos = Nanos::from_millis(5_500);
/// The operator gives a command at the start of each such period, which must be committed by its end. The period has room
/// for the sync in progress, for the command's own, and for a lost announcement.
const OPERATOR_PERIOD: Nanos = Nanos::from_millis(250);
/// How often the operator repeats its instruction.
const RESEND_INTERVAL: Nanos = Nanos::from_millis(25);
/// The fewest answers that the polite member must get during the checks.
const MIN_POLITE_ANSWERS: usize = 5;

/// Makes the first client greedy, and the second polite.
pub(super) fn assign_manners(clients: &mut [Client]) {
    (clients[GREEDY].think_time, clients[GREEDY].max_in_flight) = (GREEDY_THINK_TIME, MAX_GREEDY_IN_FLIGHT);
    clients[POLITE].max_in_flight = 1;
}

/// Runs until [`CHECKED_UNTIL`], and checks that only the greedy member bears the overload.
pub(super) fn check_progress(simulation: &mut Simulation) -> Verdict {
    let tally = |simulation: &Simulation| {
        let count = |client: usize, wanted| {
            simulation.clients.clients[client].outcomes.values().filter(|outcome| **outcome == wanted).count()
        };
        [
            count(GREEDY, RequestOutcome::Refused),
            count(POLITE, RequestOutcome::Refused),
            count(POLITE, RequestOutcome::Answered),
        ]
    };
    simulation.run_until(CHECKED_FROM)?;
    let before = tally(simulation);
    for id in 1..=CHECKED_UNTIL.since(CHECKED_FROM).0 / OPERATOR_PERIOD.0 {
        check_operator(simulation, id)?;
    }
    let after = tally(simulation);
    let [greedy_rejected, rejected, answered] =
        std::array::from_fn(|at| after[at].saturating_sub(before[at]));
    (0..greedy_rejected).for_each(|_| trace::count("greedy member's request rejected"));
    (0..answered).for_each(|_| trace::count("polite member's request answered"));
    if rejected > 0 || answered < MIN_POLITE_ANSWERS {
        let text = format_args!(
            "the polite member got {answered} answers and {rejected} rejections, and the greedy one {greedy_rejected} rejections"
        );
        return Err(broken("fairness", text));
    }
    Ok(())
}

/// Gives a command, runs for one [`OPERATOR_PERIOD`], and checks that the command is committed.
fn check_operator(simulation: &mut Simulation, id: u64) -> Verdict {
    let why = ReasonText::new(format!("overload {id}").as_bytes()).expect("short");
    let command = Clients::operator_command(OperatorAction { by: simulator::operator::operator(), why });
    for _ in 0..OPERATOR_PERIOD.0 / RESEND_INTERVAL.0 {
        simulation.send_instruction(0, id, OperatorRequest::Command(command.clone()));
        simulation.run_until(simulation.now().saturating_add(RESEND_INTERVAL))?;
    }
    if simulation.checker.operator_commands().contains(&why) {
        return Ok(());
    }
    let millis = OPERATOR_PERIOD.0 / Nanos::MILLI.0;
    Err(broken(
        "operator first",
        format_args!("the operator's command {id} is not committed after {millis} ms"),
    ))
}
