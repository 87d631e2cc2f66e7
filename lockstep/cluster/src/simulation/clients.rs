//! The simulated clients of a service: some send requests, and one follows the publications.

use super::{Call, History, Random, Requests};
use cluster::AdminCommand;
use node::{Configuration, NodeEntry};
use sessions::client::{ClientCore, Error, Follower, Requester};
use sessions::protocol::{self, Kind};
use sessions::{Service, ServiceFrontend, ServiceMachine};
use sim::history::{HistoryChecker, Verdict, broken};
use sim::plan::Plan;
use sim::workload::{ClientAction, Connection, Workload};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;
use wire::extra::ResetTime;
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
    publications: Vec<Vec<u8>>,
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
    follower: Follower,
    /// One link per caller, then one for the follower.
    links: Vec<Link>,
    connections: Connection,
    /// Pins each client to its gateway. Runs with network faults are judged by what the client of each host
    /// observes.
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
        history: &'a RefCell<History>,
    ) -> Self {
        let mut links: Vec<_> =
            (0..=plan.clients).map(|gateway| Link { gateway, ..Link::default() }).collect();
        // Connect the follower late, to test fetching publications that gateways no longer hold.
        links[plan.clients].connect_at = random.time(Nanos(0), plan.fault_period);
        Self {
            callers: (0..plan.clients).map(|_| Caller::new(plan.requests, &mut random)).collect(),
            follower: Follower::new(1),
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
        match self.callers.get_mut(client) {
            Some(caller) => &mut caller.core,
            None => &mut self.follower,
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
            if committed != Some(&outcome) {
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
        let request = (self.requests)(&mut self.random, self.sent);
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

    fn check_publications(&mut self, record: &Record) -> Verdict {
        while let Some(received) = self.follower.poll() {
            if self.is_after_loss {
                // A follower that kept a lost position would reconnect for ever, so it starts again as a program would.
                if matches!(received, Err(Error::HistoryLost(_))) {
                    self.follower = Follower::new(0);
                }
                continue;
            }
            let seen = &mut self.history.borrow_mut().publications;
            match (received, record.publications.get(seen.len())) {
                (Ok(publication), Some(committed)) if publication.body == *committed => {
                    seen.push(publication.body);
                }
                (received, committed) => {
                    return Err(broken(
                        "publication",
                        format_args!(
                            "the follower has received {received:?}, and the committed log has {committed:?}"
                        ),
                    ));
                }
            }
        }
        Ok(())
    }
}

impl<S: Service> Workload for Clients<'_, S> {
    type Machine = ServiceMachine<S>;
    type Frontend = ServiceFrontend;
    type Record = Record;

    fn config(_: &Configuration) {}

    fn frontend(&self, configuration: &Configuration, node: &NodeEntry) -> ServiceFrontend {
        ServiceFrontend::of(configuration, node)
    }

    fn operator_command(act: OperatorAction) -> AdminCommand {
        AdminCommand::of_extra(&ResetTime { act })
    }

    fn record_event(record: &mut Record, event: &Event<'_>) -> Verdict {
        let (body, payload) =
            protocol::read_event(event).map_err(|error| broken("event", format_args!("{error}")))?;
        let outcome = match body.head.kind {
            Kind::Reply => Ok(payload.to_vec()),
            Kind::Failed => Err(Error::Panicked),
            kind => {
                record.publications.extend((kind == Kind::Publication).then(|| payload.to_vec()));
                return Ok(());
            }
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

    fn check_log(frames: &[Rc<[u8]>]) -> Verdict {
        super::determinism::check::<S>(frames)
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
        let (seen, all) = (self.history.borrow().publications.len(), checker.record.publications.len());
        (seen < all && !self.is_after_loss).then(|| format!("the follower has {seen} of {all} publications"))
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
        } else {
            self.check_publications(&checker.record)?;
        }
        let Link { connection, gateway, connect_at } = self.links[client];
        if connection.is_none() && now >= connect_at {
            let gateway = gateway % gateways.len();
            if gateways[gateway].is_some() {
                self.connections += 1;
                self.links[client].connection = Some(self.connections);
                actions.push(ClientAction::Connect(self.connections, gateway));
                self.core(client).handle_connected(now);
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
