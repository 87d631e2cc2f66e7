//! The clients: FIX sessions that trade, reconnect after every break, resend or query what has no answer, and
//! record every outcome.

use crate::contracts::ContractHistory as _;
use crate::reports::ReportHistory as _;
use crate::{ClientReport, HistoryChecker};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::ClOrdId;
use fix::{Config, DisconnectReason, MemoryOutbox, Output, Session, tags};
use simulator::clock::START;
use simulator::history::{Verdict, broken};
use simulator::plan::Plan;
use simulator::random::Random;
use simulator::trace;
use simulator::workload::{ClientAction, Connection, Workload};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Nanos, SessionId};

pub(crate) mod binary;
pub(crate) mod makers;
mod messages;
pub(crate) mod overload;
mod requests;
mod workload;

use binary::BinaryClient;
use makers::Maker;
use messages::ClientMessage;

/// The most requests of an ordinary client that wait for an answer.
const MAX_IN_FLIGHT: usize = 24;
/// A client without an answer for so long logs out and on again, in case the connection is dead.
const ANSWER_TIMEOUT: Nanos = Nanos::from_millis(1_500);

/// Longer pauses between requests could add up to more than the time that a run allows after the repair.
const MAX_PAUSE: Nanos = Nanos(2 * Nanos::SECOND.0);
/// How soon a refused request is tried again.
const RETRY_DELAY: Nanos = Nanos::from_millis(20);

/// A client that fails to connect so often tries the next gateway.
const FAILURES_BEFORE_NEXT_GATEWAY: u32 = 3;

/// Prefix of the ClOrdIDs of new orders that make engines panic.
const POISON: &str = match str::from_utf8(cluster::planted::POISON) {
    Ok(text) => text,
    Err(_) => panic!("it is text"),
};

/// A request without an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
struct PendingRequest {
    msg_type: &'static str,
    fields: Vec<(u32, String)>,
    times: u32,
    /// Its MsgSeqNum (34) on the present connection; 0 if it was not sent there.
    seq: u64,
    /// The highest event that the client had received then.
    after_event: u64,
    /// When it was sent last.
    at: Nanos,
    /// When it is to be sent again, if it is.
    again: Option<Nanos>,
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestOutcome {
    /// The exchange has answered.
    Answered,
    /// The gateway has refused it, so it never reached the exchange.
    Refused,
    /// The exchange did not know the order when the client asked for its status after a break.
    Unknown,
}

/// A resting order, as far as the client knows.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Resting {
    name: String,
    symbol: &'static str,
    side: u8,
    qty: u64,
}

/// The answer to a request to the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerAnswer {
    /// LedgerReqID (5001).
    pub id: String,
    /// The event with the answer.
    pub event: u64,
    /// LedgerResult (5015).
    pub result: char,
    /// LedgerRejReason (5024); 0 without one.
    pub reason: u64,
}

/// One client.
#[derive(Debug)]
struct Client {
    session: SessionId,
    comp_id: String,
    random: Random,
    fix: Session<MemoryOutbox>,
    /// The nth gateway, to which the client connects.
    gateway: usize,
    /// Whether it ever tries another one.
    moves: bool,
    /// When the exchange last answered one of its requests.
    answered_at: Nanos,
    /// The next Logon resets both sequence numbers.
    reset_next_logon: bool,
    /// The events that its reports have told.
    received_events: BTreeSet<u64>,
    /// Whether it must have received every event. A client that resets its numbers gives up those in flight.
    must_have_all: bool,
    /// Acknowledged history was lost, and with it the exchange's side of the sequence numbers.
    history_lost: bool,
    connection: Option<Connection>,
    failures: u32,
    connect_at: Nanos,
    next_request_at: Nanos,
    think_time: Nanos,
    /// The most requests that may wait for an answer.
    max_in_flight: usize,
    requests_left: u32,
    /// New orders that will make engines panic. The first one is sent when `requests_left` falls below
    /// `poison_below`.
    poison: u32,
    poison_below: u32,
    trades_contracts: bool,
    requests: u32,
    pending: BTreeMap<String, PendingRequest>,
    outcomes: BTreeMap<String, RequestOutcome>,
    /// Status requests without an answer: by OrdStatusReqID, with the ClOrdID of the order.
    status_requests: BTreeMap<String, String>,
    status_request_count: u32,
    resting: Vec<Resting>,
    ledger_answers: Vec<LedgerAnswer>,
    reports: u64,
}

/// All clients of a run.
pub struct Clients {
    /// Makes the index of used ids for a gateway that starts. Without it, gateways have none.
    pub(crate) used_ids: Option<Box<dyn Fn() -> Box<dyn exchange_frontend::UsedIdIndex>>>,
    clients: Vec<Client>,
    /// Its index follows those of the others.
    binary: Option<BinaryClient>,
    /// They come last.
    makers: Vec<Maker>,
    next_connection: Connection,
    has_contracts: bool,
}

impl Clients {
    /// The planned clients, with so many gateways.
    #[must_use]
    pub fn new(plan: &Plan, gateways: usize, random: &mut Random) -> Self {
        let client = |n: usize, random: Random| {
            let comp_id = format!("CLIENT{}", n + 1);
            let session = SessionId(n as u32 + 1); // a handful
            Client {
                session,
                fix: new_session(session, &comp_id),
                comp_id,
                random,
                gateway: n % gateways,
                moves: !plan.has_network_faults,
                answered_at: Nanos(0),
                reset_next_logon: false,
                received_events: BTreeSet::new(),
                must_have_all: true,
                history_lost: false,
                connection: None,
                failures: 0,
                connect_at: Nanos::from_millis(20),
                next_request_at: Nanos(0),
                think_time: plan.think_time,
                max_in_flight: MAX_IN_FLIGHT,
                requests_left: plan.requests,
                poison: if n == 0 { plan.poison } else { 0 },
                poison_below: plan.requests / 3 * 2,
                trades_contracts: plan.has_contracts,
                requests: 0,
                pending: BTreeMap::new(),
                outcomes: BTreeMap::new(),
                status_requests: BTreeMap::new(),
                status_request_count: 0,
                resting: Vec::new(),
                ledger_answers: Vec::new(),
                reports: 0,
            }
        };
        let mut clients: Vec<_> = (0..plan.clients).map(|n| client(n, random.fork())).collect();
        if plan.has_greedy_member {
            overload::assign_manners(&mut clients);
        }
        let makers = makers::NUMBERS.into_iter().filter(|_| plan.has_makers);
        let has_binary =
            plan.configuration.venue().sessions.iter().any(|session| session.comp_id == binary::COMP_ID);
        Self {
            used_ids: None,
            clients,
            binary: has_binary.then(|| BinaryClient::new(plan, random.fork())),
            makers: makers.map(|number| Maker::new(number, plan, random.fork())).collect(),
            next_connection: 0,
            has_contracts: plan.has_contracts,
        }
    }

    /// The index among the makers, if the client is one.
    fn maker_of(&self, client: usize) -> Option<usize> {
        client.checked_sub(self.count() - self.makers.len())
    }

    /// Has a client send a request to the ledger until it is answered. Returns false if one with this id waits.
    pub(crate) fn request_ledger(
        &mut self,
        client: usize,
        now: Nanos,
        msg_type: &'static str,
        id: &str,
        mut fields: Vec<(u32, String)>,
    ) -> bool {
        let pending = &mut self.clients[client].pending;
        if pending.contains_key(id) {
            return false;
        }
        fields.insert(0, (tags::LEDGER_REQ_ID, id.to_owned()));
        let request =
            PendingRequest { msg_type, fields, times: 0, seq: 0, after_event: 0, at: now, again: Some(now) };
        pending.insert(id.to_owned(), request);
        true
    }

    /// The answers of the ledger to a client since the last call.
    pub(crate) fn take_ledger_answers(&mut self, client: usize) -> Vec<LedgerAnswer> {
        std::mem::take(&mut self.clients[client].ledger_answers)
    }
}

/// The accounts that a client has besides its first, in a plan with contracts.
pub(crate) fn further_accounts(client: u32) -> [u32; 3] {
    [10, 11, 12].map(|first| first + 3 * client)
}

/// Clients have the true time.
fn local_time(now: Nanos) -> Nanos {
    START.saturating_add(now)
}

/// Every second client keeps no messages, and so answers a ResendRequest with a gap fill, as most brokers' engines do.
fn new_session(session: SessionId, comp_id: &str) -> Session<MemoryOutbox> {
    let outbox =
        if session.0.is_multiple_of(2) { MemoryOutbox::default() } else { MemoryOutbox::new(1 << 18, 4_096) };
    Session::new(Config::initiator(comp_id, "EXCHANGE"), outbox)
}

impl Client {
    fn next_deadline(&self, now: Nanos) -> Nanos {
        let Some(_) = self.connection else { return self.connect_at };
        let fix = self.fix.next_deadline().map(|at| Nanos(at.0.saturating_sub(START.0)));
        let again = self.pending.values().filter_map(|request| request.again).min();
        let busy =
            self.requests_left > 0 && self.pending.len() < self.max_in_flight && self.fix.is_logged_on();
        let next = busy.then_some(self.next_request_at);
        let timeout = self.pending.values().map(|request| request.at.saturating_add(ANSWER_TIMEOUT)).min();
        let own = [fix, again, next, timeout].into_iter().flatten().min();
        own.unwrap_or(now.saturating_add(Nanos::SECOND))
    }

    /// Connects to the client's gateway if it is time and the gateway listens.
    fn connect(
        &mut self,
        now: Nanos,
        gateways: &[Option<u64>],
        next: &mut Connection,
        actions: &mut Vec<ClientAction>,
    ) {
        if self.connection.is_some() || now < self.connect_at {
            return;
        }
        if self.moves && gateways.len() > 1 && self.random.per_mille(100) {
            trace::count("client moved to another gateway");
            self.gateway = (self.gateway + 1) % gateways.len();
        }
        if gateways[self.gateway].is_none() {
            self.failures += 1;
            if self.moves && self.failures.is_multiple_of(FAILURES_BEFORE_NEXT_GATEWAY) {
                self.gateway = (self.gateway + 1) % gateways.len();
            }
            self.schedule_reconnect(now);
            return;
        }
        *next += 1;
        self.connection = Some(*next);
        actions.push(ClientAction::Connect(*next, self.gateway));
        // Sequence numbers go on at whichever gateway. Now and then a client has lost its own.
        if std::mem::take(&mut self.reset_next_logon) || self.random.per_mille(30) {
            self.must_have_all = false;
            self.fix = new_session(self.session, &self.comp_id);
            self.fix.connected_with_reset(local_time(now));
        } else {
            self.fix.connected(local_time(now));
        }
    }

    fn schedule_reconnect(&mut self, now: Nanos) {
        self.connection = None;
        self.connect_at = now.saturating_add(self.random.time(Nanos::from_millis(2), Nanos::from_millis(30)));
    }

    /// Sends what is due: requests without an answer again, and new ones.
    fn send_requests(&mut self, now: Nanos) {
        if self.connection.is_none() || !self.fix.is_logged_on() {
            return;
        }
        let is_late =
            |request: &PendingRequest| now.since(request.at) >= ANSWER_TIMEOUT && request.again.is_none();
        if self.pending.values().any(is_late) {
            for request in self.pending.values_mut() {
                request.at = now;
            }
            self.fix.logout(local_time(now), format_args!("no answer"));
            return;
        }
        let due = |request: &PendingRequest| request.again.is_some_and(|again| again <= now);
        let again = self.pending.iter().filter(|(_, request)| due(request));
        let again: Vec<_> = again.map(|(name, _)| name.clone()).collect();
        for name in again {
            // A client may resend an order or ask for its status. Both must work.
            let queries = self.pending[&name].msg_type == "D" && name.ends_with(['1', '4', '7']);
            if queries { self.send_status_request(now, &name) } else { self.send_request(now, &name) }
        }
        while self.requests_left > 0 && now >= self.next_request_at && self.pending.len() < self.max_in_flight
        {
            self.requests_left -= 1;
            let earliest = self.next_request_at.0.max(now.0.saturating_sub(self.think_time.0 * 4));
            self.next_request_at = Nanos(earliest + self.random.tailed(self.think_time).min(MAX_PAUSE).0);
            let name = self.new_request(now);
            self.send_request(now, &name);
        }
    }

    fn send_request(&mut self, now: Nanos, name: &str) {
        let Self { fix, pending, received_events, .. } = self;
        let Some(request) = pending.get_mut(name) else { return };
        request.after_event = received_events.last().copied().unwrap_or(0);
        request.times += 1;
        (request.at, request.again) = (now, None);
        request.seq = fix.send(local_time(now), request.msg_type, |f| {
            for (tag, value) in &request.fields {
                f.str(*tag, value);
            }
            f.timestamp(tags::TRANSACT_TIME, local_time(now));
        });
    }

    /// Asks for the status of an order without an answer.
    fn send_status_request(&mut self, now: Nanos, name: &str) {
        let Some(request) = self.pending.get_mut(name) else { return };
        (request.at, request.again, request.seq) = (now, None, 0);
        self.status_request_count += 1;
        let question = format!("?{}-{}", self.session, self.status_request_count);
        self.fix.send(local_time(now), "H", |f| {
            f.str(tags::CL_ORD_ID, name);
            for (tag, value) in
                request.fields.iter().filter(|(tag, _)| matches!(*tag, tags::SYMBOL | tags::SIDE))
            {
                f.str(*tag, value);
            }
            f.str(tags::ORD_STATUS_REQ_ID, &question);
        });
        self.status_requests.insert(question, name.to_owned());
    }

    /// Handles what the FIX session has received, and sends what it wants to send.
    fn handle_outputs(
        &mut self,
        now: Nanos,
        checker: &HistoryChecker,
        actions: &mut Vec<ClientAction>,
    ) -> Verdict {
        loop {
            let Some(output) = self.fix.poll_output() else { return Ok(()) };
            match output {
                Output::Transmit(bytes) => {
                    if let Some(connection) = self.connection {
                        actions.push(ClientAction::Send(connection, bytes.to_vec()));
                    }
                }
                Output::LoggedOn { .. } => {
                    self.failures = 0;
                    self.status_requests.clear();
                    // Either the request or its answer may be lost.
                    self.pending
                        .values_mut()
                        .for_each(|request| (request.again, request.seq) = (Some(now), 0));
                }
                Output::Application(message) => {
                    let party =
                        message.get(tags::PARTY_ID).map(|id| String::from_utf8_lossy(id).into_owned());
                    let message = ClientMessage::of(&message, self.session);
                    self.reports += 1;
                    if let ClientMessage::Report(report @ ClientReport { exec_type: '0', .. }) = &message {
                        self.check_acceptance(&report.cl_ord_id, party.as_ref(), checker)?;
                    }
                    self.handle_message(now, message, checker)?;
                }
                Output::PeerRejected(message) => {
                    let text = message.bytes().escape_ascii();
                    return Err(broken(
                        "client",
                        format_args!("{}'s message was rejected: {text}", self.comp_id),
                    ));
                }
                Output::Disconnect(why) => {
                    if let Some(connection) = self.connection {
                        actions.push(ClientAction::Disconnect(connection));
                    }
                    trace::log(format_args!("{} disconnects: {why}", self.comp_id));
                    if why == DisconnectReason::SeqTooLow && !self.history_lost {
                        let text =
                            format_args!("{} received a sequence number for the second time", self.comp_id);
                        return Err(broken("numbers", text));
                    }
                    if why != DisconnectReason::LogoutComplete {
                        self.failures += 1;
                        self.reset_next_logon |= self.history_lost;
                    }
                    self.schedule_reconnect(now);
                }
                // Only the gateway that refused a Logon knows that its Logout took a sequence number.
                Output::LoggedOut { text } => {
                    self.reset_next_logon |= text == Some(cluster::closure::EXCHANGE_BELOW_FLOOR.as_bytes());
                }
                Output::LogonRequested(_) | Output::RecallRequested { .. } => {}
            }
        }
    }

    fn handle_message(&mut self, now: Nanos, message: ClientMessage, checker: &HistoryChecker) -> Verdict {
        match message {
            ClientMessage::Report(report) if report.exec_id.starts_with('G') => {
                self.handle_refusal(now, &report.cl_ord_id);
            }
            ClientMessage::Refused(name) => self.handle_refusal(now, &name),
            ClientMessage::Ledger(answer) => {
                self.received_events.insert(answer.event);
                // The end of a hold, or of money for another cluster, is no answer.
                if self.pending.remove(&answer.id).is_some() {
                    self.ledger_answers.push(answer);
                }
            }
            ClientMessage::Settlement { event, paid, possible_resend } => {
                checker.check_settlement(self.session, event, paid)?;
                self.receive(event, possible_resend, checker)?;
            }
            ClientMessage::Unanswered(order) => {
                self.status_requests.retain(|_, queried| *queried != order);
                if let Some(request) = self.pending.get_mut(&order) {
                    request.again = Some(now.saturating_add(RETRY_DELAY));
                }
            }
            ClientMessage::Status { report, question, known } => {
                checker.check_report(&report)?;
                self.check_duplicate(&report, checker)?;
                self.handle_status(&question, known);
            }
            ClientMessage::Report(report) => {
                checker.check_report(&report)?;
                self.check_duplicate(&report, checker)?;
                let request = self.pending.get(&report.cl_ord_id);
                let answers = request.is_some_and(|request| match report.exec_type {
                    '0' => request.msg_type == "D",
                    '4' => request.msg_type == "F" || request.msg_type == "D",
                    '5' => request.msg_type == "G",
                    '9' => request.msg_type != "D",
                    'r' => request.msg_type == "q",
                    '8' | 'F' => true,
                    _ => false,
                });
                if report.leaves == 0 {
                    self.resting.retain(|order| order.name != report.cl_ord_id);
                }
                if answers {
                    self.answered_at = now;
                    self.pending.remove(&report.cl_ord_id);
                    self.outcomes.insert(report.cl_ord_id, RequestOutcome::Answered);
                }
            }
            ClientMessage::Other(what) => {
                return Err(broken("client", format_args!("{} received {what}", self.comp_id)));
            }
        }
        Ok(())
    }

    /// Checks that an accepted order has its party, and has overtaken no request: that would have been lost on a working connection.
    fn check_acceptance(&self, name: &str, party: Option<&String>, checker: &HistoryChecker) -> Verdict {
        let Some(order) = self.pending.get(name).filter(|order| order.times == 1 && !self.history_lost)
        else {
            return Ok(());
        };
        if party != order.fields.iter().find(|(tag, _)| *tag == tags::PARTY_ID).map(|(_, id)| id) {
            return Err(broken(
                "client",
                format_args!("{}'s {name} came back with the party {party:?}", self.comp_id),
            ));
        }
        let is_overtaken = |request: &PendingRequest| {
            // The result of a large mass cancel follows its last slice, which later orders may precede.
            (1..order.seq).contains(&request.seq)
                && request.msg_type != "q"
                && request.again.is_none()
                && !checker.is_excused_from(request.after_event)
        };
        match self
            .pending
            .iter()
            .find(|(_, request)| is_overtaken(request) && !request.msg_type.starts_with('U'))
        {
            Some((lost, _)) => Err(broken(
                "answered",
                format_args!("{}'s {lost} has no answer, but the later {name} has", self.comp_id),
            )),
            None => Ok(()),
        }
    }

    /// Checks that each event is reported once. A gateway may repeat what one that died may have sent, if it
    /// says so.
    fn check_duplicate(&mut self, report: &ClientReport, checker: &HistoryChecker) -> Verdict {
        let Ok(number) = report.exec_id.parse() else { return Ok(()) };
        self.receive(number, report.possible_resend, checker)
    }

    fn receive(&mut self, number: u64, possible_resend: bool, checker: &HistoryChecker) -> Verdict {
        // A diverged engine gives its numbers to other events.
        if self.received_events.insert(number) || checker.is_excused(number) {
            return Ok(());
        }
        if possible_resend {
            trace::count("client told again what it may have heard");
            return Ok(());
        }
        let text = format_args!("{} received event {number} twice, without PossResend", self.comp_id);
        Err(broken("reported once", text))
    }

    /// Handles the answer to a status request. An order that the exchange does not know will not arrive any
    /// more, so it is not sent again.
    fn handle_status(&mut self, question: &str, known: bool) {
        let Some(name) = self.status_requests.remove(question) else { return };
        if self.pending.remove(&name).is_none() {
            return;
        }
        // A known order has been reported already: missed reports come before this answer.
        if !known {
            trace::count("client learnt that an order was lost");
            self.resting.retain(|order| order.name != name);
        }
        self.outcomes.insert(name, if known { RequestOutcome::Answered } else { RequestOutcome::Unknown });
    }

    /// Handles a refusal by the gateway. A request that was sent once never reached the exchange. One that
    /// was sent before is sent again, because the answer to the first message may still come.
    fn handle_refusal(&mut self, now: Nanos, name: &str) {
        let Some(request) = self.pending.get_mut(name) else { return };
        // The ledger executes an id once, so its requests are simply sent again.
        if request.times > 1 || request.msg_type.starts_with('U') {
            request.again = Some(now.saturating_add(RETRY_DELAY));
        } else {
            self.pending.remove(name);
            self.resting.retain(|order| order.name != name);
            self.outcomes.insert(name.to_owned(), RequestOutcome::Refused);
        }
    }
}
