//! The simulated clients of a service: some send requests, and others follow the publications.

use super::epilogue::Epilogue;
use super::readers::{AnyPassword, Committed, Reader};
use super::{Call, History, Random, Requests};
use authentication::PendingLogonLimits;
use cluster::AdminCommand;
use node::{Configuration, NodeEntry};
use sessions::client::{ClientCore, Error, Requester};
use sessions::protocol::{self, Kind};
use sessions::{Service, ServiceFrontend, ServiceMachine};
use simulator::history::{HistoryChecker, Verdict, broken};
use simulator::plan::Plan;
use simulator::workload::{ClientAction, Connection, Workload};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;
use wire::command::ResetTime;
use wire::operators::OperatorAction;
use wire::{Event, Nanos};

const POLL_INTERVAL: Nanos = Nanos::from_millis(5);
/// The chance, per mille, that a client drops its connection right after sending a request.
const DROPPED_PER_MILLE: u32 = 15;

type Outcome = Result<Vec<u8>, Error>;

/// The replies and publications in the committed log, against which the clients are checked.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// The committed outcome of each request, keyed by session token and request number.
    outcomes: BTreeMap<(u64, u64), Outcome>,
    publications: Vec<Committed>,
    /// A long reply or publication is split over several events. This collects the payloads until the last
    /// one arrives.
    parts: Vec<u8>,
}

#[derive(Default)]
struct Link {
    connection: Option<Connection>,
    gateway: usize,
    connect_at: Nanos,
}

#[derive(Default)]
struct Caller {
    core: Requester,
    token: u64,
    /// The request number that `core` gave the last finished request. Oversized requests get no number.
    numbered: u64,
    left: u32,
    /// The index in `History::calls` of this caller's outstanding request.
    call: Option<usize>,
    send_at: Nanos,
    answered_at: Nanos,
}

impl Caller {
    fn new(left: u32, random: &mut Random) -> Self {
        let token = random.next();
        let patience = random.time(Nanos::from_millis(30), Nanos::from_millis(600));
        Self { core: Requester::new(token, patience), token, left, ..Self::default() }
    }
}

pub(super) struct Clients<'a, S> {
    callers: Vec<Caller>,
    readers: Vec<Reader<'a>>,
    /// One link per caller, then one per reader.
    links: Vec<Link>,
    connections: Connection,
    /// If set, a client reconnects to the same gateway instead of failing over to the next. Runs with network
    /// faults need this, because they check the service as seen from each host.
    stay_with_host: bool,
    think_time: Nanos,
    sent: usize,
    received: u64,
    /// Whether a fault may have lost committed requests. No more history is recorded after that.
    is_after_loss: bool,
    random: Random,
    requests: &'a Requests,
    history: &'a RefCell<History>,
    service: PhantomData<S>,
}

impl<'a, S: Service> Clients<'a, S> {
    pub(super) fn new(
        plan: &Plan,
        mut random: Random,
        requests: &'a Requests,
        names: &'a [String],
        history: &'a RefCell<History>,
    ) -> Self {
        let readers = Reader::all(names);
        let mut links: Vec<_> =
            (0..plan.clients + readers.len()).map(|gateway| Link { gateway, ..Link::default() }).collect();
        // Connect one follower late, to test fetching publications that gateways no longer hold.
        links[plan.clients].connect_at = random.time(Nanos(0), plan.fault_period);
        Self {
            callers: (0..plan.clients).map(|_| Caller::new(plan.requests, &mut random)).collect(),
            readers,
            links,
            connections: 0,
            stay_with_host: plan.has_network_faults,
            think_time: plan.think_time,
            sent: 0,
            received: 0,
            is_after_loss: false,
            random,
            requests,
            history,
            service: PhantomData,
        }
    }

    fn core(&mut self, client: usize) -> &mut dyn ClientCore {
        match client.checked_sub(self.callers.len()) {
            Some(reader) => &mut self.readers[reader].core,
            None => &mut self.callers[client].core,
        }
    }

    /// Starts a client's new connection, with a Logon if the clients have names.
    fn handle_connected(&mut self, client: usize, now: Nanos) {
        let reader = client.checked_sub(self.callers.len()).unwrap_or(client % self.readers.len());
        let name = self.readers[reader].caller;
        let core = self.core(client);
        core.handle_connected(now);
        if let Some(name) = name {
            let later = std::mem::take(core.unsent());
            protocol::write_logon(name, &[], core.unsent());
            core.unsent().extend(later);
        }
    }

    fn move_on(&mut self, client: usize, now: Nanos) {
        self.core(client).handle_disconnected();
        let gateway = self.links[client].gateway + usize::from(!self.stay_with_host);
        self.links[client] = Link { connection: None, gateway, connect_at: now.saturating_add(Nanos::MILLI) };
    }

    fn check_reply(&mut self, client: usize, now: Nanos, record: &Record) -> Verdict {
        let caller = &mut self.callers[client];
        let Some((_, outcome)) = caller.core.poll() else { return Ok(()) };
        if !matches!(outcome, Err(Error::TooLarge(_))) {
            caller.numbered += 1;
            let committed = record.outcomes.get(&(caller.token, caller.numbered));
            // A closed cluster rejects a request before it reaches the log.
            let is_rejected = self.is_after_loss && matches!(outcome, Err(Error::Refused(_)));
            if committed != (!is_rejected).then_some(&outcome) {
                return Err(broken(
                    "reply",
                    format_args!(
                        "client {client} has received {outcome:?}, and the committed log has {committed:?}"
                    ),
                ));
            }
        }
        if let Some(call) = caller.call.take().filter(|_| !self.is_after_loss) {
            let call = &mut self.history.borrow_mut().calls[call];
            (call.reply, call.ended) = (outcome, Duration::from_nanos(now.0));
        }
        self.received += 1;
        (caller.answered_at, caller.send_at) =
            (now, now.saturating_add(self.random.time(Nanos(1), Nanos(2 * self.think_time.0))));
        Ok(())
    }

    /// Returns whether a request was due.
    fn send_request(&mut self, client: usize, now: Nanos) -> bool {
        let caller = &mut self.callers[client];
        if caller.call.is_some() || caller.left == 0 || now < caller.send_at {
            return false;
        }
        let request = (self.requests)(&mut self.random, self.sent, client);
        caller.core.submit(now, &request, Nanos(u64::MAX));
        (caller.call, caller.left, self.sent) = (Some(self.sent), caller.left - 1, self.sent + 1);
        if !self.is_after_loss {
            let began = Duration::from_nanos(now.0);
            self.history.borrow_mut().calls.push(Call {
                client,
                request,
                reply: Err(Error::Unknown),
                began,
                ended: Duration::MAX,
            });
        }
        true
    }
}

impl<S: Service> Workload for Clients<'_, S> {
    type Machine = ServiceMachine<S>;
    type Frontend = ServiceFrontend;
    type Record = Record;

    fn config(_: &Configuration) {}

    fn frontend(&self, configuration: &Configuration, node: &NodeEntry) -> ServiceFrontend {
        let frontend = ServiceFrontend::of(configuration, node);
        if self.readers.iter().all(|reader| reader.caller.is_none()) {
            return frontend;
        }
        frontend
            .with_logons(PendingLogonLimits::of(&configuration.fix), Some(Box::new(AnyPassword::default())))
    }

    fn operator_command(act: OperatorAction) -> AdminCommand {
        AdminCommand::of(&ResetTime { act })
    }

    fn record_event(record: &mut Record, event: &Event<'_>) -> Verdict {
        let (body, payload) =
            protocol::read_event(event).map_err(|error| broken("event", format_args!("{error}")))?;
        record.parts.extend_from_slice(payload);
        if matches!(body.head.kind, Kind::ReplyPart | Kind::PublicationPart) {
            return Ok(());
        }
        let whole = std::mem::take(&mut record.parts);
        let outcome = match body.head.kind {
            Kind::Reply => Ok(whole),
            Kind::Failed => Err(Error::Panicked),
            Kind::Publication => {
                let recipient = protocol::caller_in(event.attachments()).to_vec();
                record.publications.push(Committed { recipient, body: whole });
                return Ok(());
            }
            _ => return Ok(()),
        };
        if *record.outcomes.entry((body.head.token, body.head.number)).or_insert_with(|| outcome.clone())
            != outcome
        {
            return Err(broken(
                "exactly once",
                format_args!("the repeated request at {} has another reply", event.cause()),
            ));
        }
        Ok(())
    }

    fn check_log(&self, frames: &[Rc<[u8]>]) -> Verdict {
        let epilogue = Epilogue::of::<S>(frames);
        super::determinism::check::<S>(&epilogue.log)?;
        let history = &mut *self.history.borrow_mut();
        history.panics = epilogue.panics;
        if self.is_after_loss {
            return Ok(());
        }
        // The epilogue fires the service's remaining timers after the simulated cluster has stopped. No
        // client is connected by then, so add those timers' publications directly to the history.
        let mut late = Record::default();
        for event in epilogue.events.iter().filter_map(|bytes| Event::read_verified(bytes).ok()) {
            Self::record_event(&mut late, &event)?;
        }
        for publication in &late.publications {
            for reader in self.readers.iter().filter(|reader| reader.may_read(publication)) {
                reader.record(publication, history);
            }
        }
        Ok(())
    }

    fn count(&self) -> usize {
        self.links.len()
    }

    fn reports(&self) -> u64 {
        self.received
    }

    fn requests(&self) -> u64 {
        self.sent as u64
    }

    fn answered_at(&self, client: usize) -> Nanos {
        self.callers[client].answered_at
    }

    fn stop_requests(&mut self) {
        self.callers.iter_mut().for_each(|caller| caller.left = 0);
    }

    fn all_answered(&self) -> bool {
        self.callers.iter().all(|caller| caller.left == 0 && caller.call.is_none())
    }

    fn missing_report(&self, checker: &HistoryChecker<Self>) -> Option<String> {
        let committed = &checker.record.publications;
        let seen = self.readers.iter().find_map(|reader| reader.expected(committed))?;
        (!self.is_after_loss).then(|| format!("a follower has {seen} of {} publications", committed.len()))
    }

    fn describe_pending(&self) -> String {
        format!(
            "the requests without a reply are {:?}",
            self.callers.iter().filter_map(|caller| caller.call).collect::<Vec<_>>()
        )
    }

    fn client_of(&self, connection: Connection) -> Option<usize> {
        self.links.iter().position(|link| link.connection == Some(connection))
    }

    fn run(
        &mut self,
        client: usize,
        now: Nanos,
        gateways: &[Option<u64>],
        checker: &HistoryChecker<Self>,
        actions: &mut Vec<ClientAction>,
    ) -> Verdict {
        let mut drops = false;
        if client < self.callers.len() {
            self.check_reply(client, now, &checker.record)?;
            drops = self.send_request(client, now) && self.random.per_mille(DROPPED_PER_MILLE);
        } else if self.is_after_loss {
            self.readers[client - self.callers.len()].discard();
        } else {
            let reader = &mut self.readers[client - self.callers.len()];
            reader.check(&checker.record.publications, &mut self.history.borrow_mut())?;
        }
        let Link { connection, gateway, connect_at } = self.links[client];
        if connection.is_none() && now >= connect_at {
            let gateway = gateway % gateways.len();
            if gateways[gateway].is_some() {
                self.connections += 1;
                self.links[client].connection = Some(self.connections);
                actions.push(ClientAction::Connect(self.connections, gateway));
                self.handle_connected(client, now);
            } else {
                self.move_on(client, now);
            }
        }
        let Some(connection) = self.links[client].connection else { return Ok(()) };
        let core = self.core(client);
        drops |= core.handle_time(now);
        if !core.unsent().is_empty() {
            actions.push(ClientAction::Send(connection, std::mem::take(core.unsent())));
        }
        if drops {
            actions.push(ClientAction::Disconnect(connection));
            self.move_on(client, now);
        }
        Ok(())
    }

    fn handle_bytes(&mut self, connection: Connection, now: Nanos, bytes: &[u8]) -> Verdict {
        if let Some(client) = self.client_of(connection) {
            self.core(client).handle_bytes(now, bytes);
        }
        Ok(())
    }

    fn handle_closed(&mut self, connection: Connection, now: Nanos) {
        if let Some(client) = self.client_of(connection) {
            self.move_on(client, now);
        }
    }

    fn next_deadline(&self, client: usize, now: Nanos) -> Nanos {
        let idle = self.callers.get(client).filter(|caller| caller.call.is_none() && caller.left > 0);
        idle.map_or(now.saturating_add(POLL_INTERVAL), |caller| caller.send_at)
    }

    fn forget_history(&mut self) {
        self.is_after_loss = true;
        self.callers.iter_mut().for_each(|caller| *caller = Caller::new(caller.left, &mut self.random));
    }

    fn check_outcomes(&self, _: &HistoryChecker<Self>) -> Verdict {
        // Each outcome was checked when it arrived.
        Ok(())
    }
}
