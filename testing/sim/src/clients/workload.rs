//! The exchange and its clients, as the simulator drives them.

use super::*;
use crate::ExchangeRun as _;
use crate::contracts::ContractOperator as _;
use crate::{Simulation, contracts, reports::Record};
use app::{Agenda, Divergence, Replica};
use cluster::AdminCommand;
use cluster::planted::is_poison;
use exchange::{Exchange, Limits};
use exchange_frontend::{ExchangeFrontend, SessionsConfig};
use exchange_messages::command::MoveMoney;
use exchange_messages::terms::Transfer;
use exchange_messages::{AccountId, Command, CurrencyId, ExchangeEvent, ExchangeFrame, Money};
use node::{Configuration, NodeEntry};
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::operators::OperatorAction;
use wire::{Event, Frame};

impl Workload for Clients {
    type Machine = Exchange;
    type Frontend = ExchangeFrontend;
    type Record = Record;

    fn config(configuration: &Configuration) -> Limits {
        Limits { events_reserved: 64, ..exchange_state::limits_of(configuration) }
    }

    fn agenda(configuration: &Configuration) -> Box<dyn Agenda> {
        Box::new(exchange_control::ExchangeAgenda::new(configuration))
    }

    fn frontend(&self, configuration: &Configuration, node: &NodeEntry) -> ExchangeFrontend {
        // The cache is small, so that some missed reports come from it and others from the loggers.
        let frontend =
            ExchangeFrontend::new(&SessionsConfig::of(configuration, node)).with_recent_events(16 << 10);
        match &self.used_ids {
            Some(index) => frontend.with_used_ids(index()),
            None => frontend,
        }
    }

    fn operator_command(act: OperatorAction) -> AdminCommand {
        AdminCommand::of(&MoveMoney {
            account: AccountId(1),
            currency: CurrencyId(1),
            direction: Transfer::Deposit,
            reserved: 0,
            amount: Money(1),
            act,
        })
    }

    fn prepare(simulation: &mut Simulation) -> Verdict {
        if simulation.plan.has_greedy_member {
            return overload::check_progress(simulation);
        }
        if binary::acts_for_key(&simulation.plan) { simulation.create_api_key() } else { Ok(()) }
    }

    fn operate(simulation: &mut Simulation) {
        if simulation.plan.has_contracts {
            simulation.operate_contracts();
        }
        if simulation.plan.lookups.is_some() {
            crate::lookups::operate(simulation);
        }
    }

    /// Executes a frame. A command that makes engines panic is left out, as it is once the operator has
    /// quarantined it.
    fn execute(replica: &mut Replica<Exchange>, frame: &Frame<'_>) -> Result<(), Divergence> {
        if matches!(frame.command(), Ok(Command::SetPhase(_))) && { frame.header().source } != wire::OPERATORS
        {
            simulator::trace::count("step of the calendar");
        }
        let poisonous = matches!(frame.command(), Ok(Command::NewOrder(order)) if is_poison({ order.cl_ord_id }.as_bytes()));
        if poisonous {
            let mut try_out = replica.clone();
            let panics = catch_unwind(AssertUnwindSafe(|| try_out.apply(frame))).is_err();
            if panics {
                return replica.skip(frame);
            }
        }
        replica.apply(frame)
    }

    fn record_command(record: &mut Record, frame: &Frame<'_>) {
        record.handle_command(frame);
    }

    fn trades_or_pays(event: &Event<'_>) -> bool {
        use exchange_messages::EventKind::{Accepted, Filled, LegPosted, MoneyTransferred, Replaced};
        let kinds = [Accepted, Filled, LegPosted, MoneyTransferred, Replaced].map(|kind| kind as u8);
        kinds.contains(&event.header().kind) || event.header().kind == exchange_messages::event::compact::KIND
    }

    fn record_event(record: &mut Record, event: &Event<'_>) -> Verdict {
        let attached = event.attachments();
        contracts::count(event);
        match event.stored() {
            Ok(
                exchange_messages::EventData::ContractChanged(_)
                | exchange_messages::EventData::PositionSettled(_),
            ) => {}
            Ok(_) if attached.value::<exchange_messages::attachment::EndOfSlice>().is_some() => {
                simulator::trace::count("mass cancel sliced");
            }
            Ok(exchange_messages::EventData::Replaced(body)) if body.is_trigger() => {
                simulator::trace::count("stop-loss triggered");
            }
            Ok(exchange_messages::EventData::Triggered(_))
                if attached.value::<exchange_messages::stops::StopLoss>().is_some() =>
            {
                simulator::trace::count("stop-loss triggered");
            }
            Ok(exchange_messages::EventData::Triggered(_))
                if attached.value::<exchange_messages::stops::Trail>().is_some() =>
            {
                simulator::trace::count("trailing stop triggered");
            }
            _ => {}
        }
        record.symbols.handle_event(event)?;
        record.handle_event(event)
    }

    #[cfg(lockstep_planted)]
    fn is_diverged(exchange: &Exchange) -> bool {
        exchange.misreading() != app::Misreading::None
    }

    fn count(&self) -> usize {
        self.clients.len() + self.binary.iter().len() + self.makers.len()
    }

    fn reports(&self) -> u64 {
        self.clients
            .iter()
            .map(|client| client.reports)
            .chain(self.binary.iter().map(|client| client.reports))
            .chain(self.makers.iter().map(|maker| maker.reports))
            .sum()
    }

    fn requests(&self) -> u64 {
        let binary = self.binary.iter().map(|client| client.requests);
        let makers = self.makers.iter().map(|maker| maker.requests);
        self.clients.iter().map(|client| client.requests).chain(binary).chain(makers).map(u64::from).sum()
    }

    fn answered_at(&self, client: usize) -> Nanos {
        self.clients[client].answered_at
    }

    fn stop_requests(&mut self) {
        self.clients.iter_mut().for_each(|client| client.requests_left = 0);
    }

    fn all_answered(&self) -> bool {
        self.clients.iter().all(|client| client.requests_left == 0 && client.pending.is_empty())
            && self.binary.iter().all(BinaryClient::all_answered)
            && self.makers.iter().all(Maker::all_answered)
    }

    fn missing_report(&self, checker: &HistoryChecker) -> Option<String> {
        let must_have_all = self.clients.iter().filter(|client| client.must_have_all);
        must_have_all
            .filter_map(|client| {
                let missing = checker
                    .reports_of(client.session)
                    .find(|number| !client.received_events.contains(number))?;
                Some(format!("{} was not told of event {missing}", client.comp_id))
            })
            .next()
            .or_else(|| self.binary.as_ref()?.missing_report(checker))
            .or_else(|| self.makers.iter().find_map(|maker| maker.missing_report(checker)))
            .or_else(|| self.has_contracts.then(|| checker.unsettled_contract())?)
    }

    fn describe_pending(&self) -> String {
        let waits = |client: &Client| {
            let Client { comp_id, requests_left, pending, connection, fix, .. } = client;
            let first = pending.keys().next().map_or("nothing", String::as_str);
            format!(
                "{comp_id}: {requests_left} requests left, {} unanswered (first {first}), connected {}, logged on {}",
                pending.len(),
                connection.is_some(),
                fix.is_logged_on()
            )
        };
        self.clients
            .iter()
            .map(waits)
            .chain(self.binary.iter().map(|client| format!("{client:?}")))
            .chain(self.makers.iter().map(Maker::describe))
            .collect::<Vec<_>>()
            .join("; ")
    }

    fn client_of(&self, connection: Connection) -> Option<usize> {
        let binary = self.binary.iter().map(|client| client.connection);
        self.clients
            .iter()
            .map(|client| client.connection)
            .chain(binary)
            .chain(self.makers.iter().map(|maker| maker.connection))
            .position(|own| own == Some(connection))
    }

    fn run(
        &mut self,
        client: usize,
        now: Nanos,
        gateways: &[Option<u64>],
        checker: &HistoryChecker,
        actions: &mut Vec<ClientAction>,
    ) -> Verdict {
        if let Some(at) = self.maker_of(client) {
            return self.makers[at].run(now, (gateways, &mut self.next_connection), actions);
        }
        let Self { clients, binary, next_connection, .. } = self;
        let Some(client) = clients.get_mut(client) else {
            return binary
                .iter_mut()
                .try_for_each(|client| client.run(now, (gateways, next_connection), checker, actions));
        };
        client.connect(now, gateways, next_connection, actions);
        client.fix.handle_timeout(local_time(now));
        client.handle_outputs(now, checker, actions)?;
        client.send_requests(now);
        client.handle_outputs(now, checker, actions)
    }

    fn handle_bytes(&mut self, connection: Connection, now: Nanos, bytes: &[u8]) -> Verdict {
        if let Some(maker) = self.makers.iter_mut().find(|maker| maker.connection == Some(connection)) {
            return maker.handle_bytes(now, bytes);
        } else if let Some(binary) =
            self.binary.as_mut().filter(|binary| binary.connection == Some(connection))
        {
            binary.handle_bytes(now, bytes);
        } else if let Some(at) = self.client_of(connection) {
            self.clients[at].fix.handle_bytes(local_time(now), bytes);
        }
        Ok(())
    }

    fn handle_closed(&mut self, connection: Connection, now: Nanos) {
        if let Some(maker) = self.makers.iter_mut().find(|maker| maker.connection == Some(connection)) {
            maker.handle_closed(now);
        } else if let Some(binary) =
            self.binary.as_mut().filter(|binary| binary.connection == Some(connection))
        {
            binary.handle_closed(now);
        } else if let Some(at) = self.client_of(connection) {
            let client = &mut self.clients[at];
            client.fix.disconnected(local_time(now));
            client.schedule_reconnect(now);
        }
    }

    fn next_deadline(&self, client: usize, now: Nanos) -> Nanos {
        match (self.maker_of(client), &self.binary) {
            (Some(at), _) => self.makers[at].next_deadline(now),
            (_, Some(binary)) if client == self.clients.len() => binary.next_deadline(now),
            _ => self.clients[client].next_deadline(now),
        }
    }

    fn forget_history(&mut self) {
        self.binary.iter_mut().for_each(BinaryClient::forget_history);
        for client in &mut self.clients {
            client.outcomes.clear();
            client.status_requests.clear();
            client.resting.clear();
            client.received_events.clear();
            (client.must_have_all, client.history_lost) = (false, true);
        }
    }

    fn check_outcomes(&self, checker: &HistoryChecker) -> Verdict {
        for client in &self.clients {
            for (name, outcome) in &client.outcomes {
                let id = ClOrdId::new(name.as_bytes());
                let id = id.map_err(|error| broken("outcome", format_args!("{name}: {error}")))?;
                let times = checker.times_requested(client.session, id);
                let agrees = match outcome {
                    RequestOutcome::Answered => times >= 1,
                    // The next gateway rejects what was in flight, and so does the engine if it arrives after all.
                    RequestOutcome::Refused => times == checker.times_late(client.session, id),
                    RequestOutcome::Unknown => !checker.is_accepted(client.session, id),
                };
                if !agrees {
                    let text = format_args!(
                        "{}'s {name} was {outcome:?}, the history holds it {times} times",
                        client.comp_id
                    );
                    return Err(broken("outcome", text));
                }
            }
        }
        if self.has_contracts {
            checker.machine().audit().map_err(|violation| broken("audit", format_args!("{violation}")))?;
        }
        self.makers.iter().try_for_each(|maker| maker.check_outcomes(checker))?;
        self.binary.iter().try_for_each(|client| client.check_outcomes(checker))
    }
}
