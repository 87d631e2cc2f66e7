//! The exchange as a workload of the [`simulator`]: clients that trade, and the checks of their reports.

#![forbid(unsafe_code)]

pub mod clients;
mod contracts;
mod ledger;
mod lookups;
pub mod plans;
mod reports;

pub use ledger::LedgerRequests;
pub use reports::ClientReport;

use clients::Clients;
use cluster::{AdminCommand, OperatorRequest};
use simulator::history::Verdict;
use simulator::plan::Plan;
use simulator::run::{Outcome, run_workload};
use wire::operators::OperatorAction;
use wire::{Nanos, ReasonText};

/// A simulated exchange.
pub type Simulation = simulator::simulation::Simulation<Clients>;
type HistoryChecker = simulator::history::HistoryChecker<Clients>;

/// Runs a seed. `traced` prints everything that happens.
#[must_use]
pub fn run(seed: u64, traced: bool) -> Outcome {
    run_plan(plans::of(seed), traced)
}

/// [`run_workload`] with the exchange.
#[must_use]
pub fn run_plan(plan: Plan, traced: bool) -> Outcome {
    run_workload(plan, traced, Clients::new)
}

/// Starts and advances a simulated exchange.
pub trait ExchangeRun {
    /// A cluster in which nothing has started yet.
    #[must_use]
    fn new(plan: Plan) -> Self;

    /// [`Simulation::advance_to`], which tests need not compile again.
    fn run_until(&mut self, end: Nanos) -> Verdict;

    /// Creates the API key of the binary client's participant, and trusts its session. Runs the first part of the faults meanwhile.
    fn create_api_key(&mut self) -> Verdict;
}

impl ExchangeRun for Simulation {
    fn new(plan: Plan) -> Self {
        Self::with(plan, Clients::new)
    }

    #[inline(never)]
    fn run_until(&mut self, end: Nanos) -> Verdict {
        self.advance_to(end)
    }

    fn create_api_key(&mut self) -> Verdict {
        use crate::clients::binary::{NUMBER, TOKEN};
        use exchange_messages::command::{CreateKey, TrustSession};
        use exchange_messages::keys::{Scopes, TokenHash};
        const ATTEMPTS: u64 = 16;
        let act = OperatorAction {
            by: simulator::operator::operator(),
            why: ReasonText::new(b"API key").expect("short"),
        };
        let (participant, token) = (exchange_messages::ParticipantId(NUMBER), TokenHash::of_token(b"key"));
        let key =
            CreateKey { participant, scopes: Scopes::ALL, reserved: [0; 3], expires: Nanos(0), token, act };
        let trust = TrustSession {
            session: wire::SessionId(NUMBER),
            reserved: [0; 4],
            token: TokenHash::of_token(TOKEN),
            act,
        };
        for attempt in 1..=ATTEMPTS {
            self.run_until(Nanos(self.plan.fault_period.0 / 2 / ATTEMPTS * attempt))?;
            let at = attempt as usize % self.host_count();
            self.send_instruction(at, u64::MAX, OperatorRequest::Command(AdminCommand::of(&key)));
            self.send_instruction(at, u64::MAX - 1, OperatorRequest::Command(AdminCommand::of(&trust)));
        }
        Ok(())
    }
}
