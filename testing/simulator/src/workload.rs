//! What the simulator needs of an application: its parts of the nodes, its clients, and its checks.

use crate::history::{HistoryChecker, Verdict};
use crate::simulation::Simulation;
use app::{Agenda, Divergence, Machine, NoAgenda, Replica};
use cluster::AdminCommand;
use gateway::Frontend;
use node::{Configuration, NodeEntry};
use std::fmt::Debug;
use std::rc::Rc;
use wire::operators::OperatorAction;
use wire::{Event, Frame, Nanos};

/// A connection between a client and a gateway. Numbers are not used again.
pub type Connection = u64;

/// An action of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientAction {
    /// Connect to the nth gateway.
    Connect(Connection, usize),
    /// Send bytes.
    Send(Connection, Vec<u8>),
    /// Close the connection.
    Disconnect(Connection),
}

/// An application in a simulated cluster. A value of this type is all its clients.
pub trait Workload: Sized {
    /// What engines execute.
    type Machine: Machine;
    /// What gateways serve clients with.
    type Frontend: Frontend;
    /// What its checks remember of the committed history.
    type Record: Debug + Default;

    /// The configuration of its machine.
    fn config(configuration: &Configuration) -> <Self::Machine as Machine>::Config;

    /// The agenda of a sequencer that starts.
    fn agenda(_configuration: &Configuration) -> Box<dyn Agenda> {
        Box::new(NoAgenda)
    }

    /// The frontend of a gateway that starts.
    fn frontend(&self, configuration: &Configuration, node: &NodeEntry) -> Self::Frontend;

    /// A harmless command for the operator to give.
    fn operator_command(act: OperatorAction) -> AdminCommand;

    /// Runs before the rest of a simulation.
    fn prepare(_simulation: &mut Simulation<Self>) -> Verdict {
        Ok(())
    }

    /// Gives the application's own instructions, each time that the operator looks at the cluster.
    fn operate(_simulation: &mut Simulation<Self>) {}

    /// Executes a committed frame for the checks.
    fn execute(replica: &mut Replica<Self::Machine>, frame: &Frame<'_>) -> Result<(), Divergence> {
        replica.apply(frame)
    }

    /// Takes the next committed command of a gateway or operator.
    fn record_command(_record: &mut Self::Record, _frame: &Frame<'_>) {}

    /// Takes the next committed event.
    fn record_event(record: &mut Self::Record, event: &Event<'_>) -> Verdict;

    /// Whether the event reports something that a closed cluster must not do.
    fn trades_or_pays(_event: &Event<'_>) -> bool {
        false
    }

    /// Checks the longest log after a run. Its violation replaces that of the run, whose cause it may be.
    fn check_log(&self, _frames: &[Rc<[u8]>]) -> Verdict {
        Ok(())
    }

    /// Whether a planted fault makes this machine execute wrongly.
    fn is_diverged(_machine: &Self::Machine) -> bool {
        false
    }

    /// The number of clients.
    fn count(&self) -> usize;

    /// Reports that all clients have received.
    fn reports(&self) -> u64;

    /// Requests that all clients have made.
    fn requests(&self) -> u64;

    /// When the exchange last answered a request of this FIX client.
    fn answered_at(&self, client: usize) -> Nanos;

    /// Makes the clients send no new requests.
    fn stop_requests(&mut self);

    /// Whether all requests are made and answered.
    fn all_answered(&self) -> bool;

    /// A client that lacks a report, as text.
    fn missing_report(&self, checker: &HistoryChecker<Self>) -> Option<String>;

    /// The state of every client, as text.
    fn describe_pending(&self) -> String;

    /// The client that has this connection.
    fn client_of(&self, connection: Connection) -> Option<usize>;

    /// Runs a client. `gateways` has the process of each gateway that listens.
    fn run(
        &mut self,
        client: usize,
        now: Nanos,
        gateways: &[Option<u64>],
        checker: &HistoryChecker<Self>,
        actions: &mut Vec<ClientAction>,
    ) -> Verdict;

    /// A gateway has sent bytes.
    fn handle_bytes(&mut self, connection: Connection, now: Nanos, bytes: &[u8]) -> Verdict;

    /// A gateway has closed a connection, or its process has ended.
    fn handle_closed(&mut self, connection: Connection, now: Nanos);

    /// When a client runs next if no message arrives.
    fn next_deadline(&self, client: usize, now: Nanos) -> Nanos;

    /// Acknowledged history may be lost: the outcomes so far are not checked.
    fn forget_history(&mut self);

    /// Checks at the end that the history agrees with what each client was told of its requests.
    fn check_outcomes(&self, checker: &HistoryChecker<Self>) -> Verdict;
}
