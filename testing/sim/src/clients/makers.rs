//! Market makers in FIX. They send orders, mass quotes and transfers faster than their sessions allow, lose connections, log out and
//! change gateways. They never ask and never repeat a request, so each outcome has to reach them by itself.

use super::{ClientAction, Connection, local_time, new_session};
use crate::HistoryChecker;
use crate::reports::ReportHistory as _;
use exchange_messages::quotes::{QuoteAnswer, QuoteStatus};
use exchange_messages::{AttachmentKind, EventData, ExchangeEvent, InstrumentId};
use fix::{DisconnectReason, FieldTable, MemoryOutbox, Message, Output, Scan, Session, tags};
use simulator::history::{Verdict, Violation, broken};
use simulator::plan::Plan;
use simulator::random::Random;
use simulator::trace;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use wire::{Event, Nanos, SessionId};

/// The numbers of their sessions, participants and accounts. The first one answers a ResendRequest with a gap fill, and the second
/// one with its messages.
pub(crate) const NUMBERS: [u32; 2] = [10, 11];

/// A gateway gets a flood in reads of so many bytes, which end within messages.
const FLOOD_READ_BYTES: usize = 4 << 10;
/// LOT, in which makers have no other orders than those of floods.
const FLOODED: InstrumentId = InstrumentId(2);

pub(crate) fn comp_id(number: u32) -> String {
    format!("MAKER{number}")
}

/// What a maker knows of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Executed,
    /// It was rejected, or the exchange has said that it lacks the message.
    NotExecuted,
}

#[derive(Debug)]
pub(super) struct Maker {
    number: u32,
    random: Random,
    fix: Session<MemoryOutbox>,
    pub(super) connection: Option<Connection>,
    /// A connection that it has left without closing it. Its gateway learns that after the next logon.
    abandoned: Option<Connection>,
    gateway: usize,
    connect_at: Nanos,
    /// MsgSeqNum (34) of the present Logon.
    logon_seq: u64,
    /// Nothing arrives any more, and it leaves the connection at this time.
    leaves_at: Option<Nanos>,
    next_request_at: Nanos,
    think_time: Nanos,
    stops_at: Nanos,
    is_stopped: bool,
    floods: bool,
    /// The numbers of the orders of a flood for which it has sent no cancel yet, oldest first.
    uncancelled: VecDeque<u32>,
    pub(super) requests: u32,
    pub(super) reports: u64,
    /// The requests without an outcome, each with its MsgSeqNum (34).
    open: BTreeMap<String, u64>,
    outcomes: BTreeMap<String, Outcome>,
    received_events: BTreeSet<u64>,
}

impl Maker {
    pub(super) fn new(number: u32, plan: &Plan, random: Random) -> Self {
        Self {
            number,
            random,
            fix: new_session(SessionId(number), &comp_id(number)),
            connection: None,
            abandoned: None,
            gateway: number as usize,
            connect_at: Nanos::from_millis(20),
            logon_seq: 0,
            leaves_at: None,
            next_request_at: Nanos(0),
            think_time: plan.think_time,
            stops_at: plan.fault_period,
            is_stopped: false,
            floods: plan.has_floods,
            uncancelled: VecDeque::new(),
            requests: 0,
            reports: 0,
            open: BTreeMap::new(),
            outcomes: BTreeMap::new(),
            received_events: BTreeSet::new(),
        }
    }

    pub(super) fn all_answered(&self) -> bool {
        self.is_stopped && self.open.is_empty()
    }

    pub(super) fn describe(&self) -> String {
        let (name, first, is_logged_on) =
            (comp_id(self.number), self.open.first_key_value(), self.fix.is_logged_on());
        format!("{name}: {} without an outcome (first {first:?}), logged on {is_logged_on}", self.open.len())
    }

    pub(super) fn missing_report(&self, checker: &HistoryChecker) -> Option<String> {
        let missing = checker
            .reports_of(SessionId(self.number))
            .find(|number| !self.received_events.contains(number))?;
        Some(format!("{} has no report of event {missing}", comp_id(self.number)))
    }

    pub(super) fn next_deadline(&self, now: Nanos) -> Nanos {
        let Some(_) = self.connection else { return self.connect_at };
        let next = (!self.is_stopped && self.fix.is_logged_on()).then_some(self.next_request_at);
        [next, self.leaves_at]
            .into_iter()
            .flatten()
            .min()
            .unwrap_or(now.saturating_add(Nanos::from_millis(100)))
    }

    pub(super) fn handle_bytes(&mut self, now: Nanos, mut bytes: &[u8]) -> Verdict {
        if self.leaves_at.is_some() {
            return Ok(());
        }
        trace::log(format_args!("maker {} receives {}", self.number, bytes.escape_ascii()));
        self.fix.handle_bytes(local_time(now), bytes);
        let mut fields = FieldTable::new();
        while let Scan::Message { len } = fix::scan(bytes, bytes.len())
            && self.fix.outbox().capacity() == 0
        {
            let message = fields.parse(&bytes[..len]);
            if let (b"2", Ok(first)) = (message.msg_type(), message.u64(tags::BEGIN_SEQ_NO)) {
                // By its gap fill it gives these up.
                let lost = self.open.iter().filter(|(_, seq)| (first..self.logon_seq).contains(*seq));
                for id in lost.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
                    trace::count("maker gave up a request by a gap fill");
                    self.learn(&id, Outcome::NotExecuted)?;
                }
            }
            bytes = &bytes[len..];
        }
        Ok(())
    }

    pub(super) fn handle_closed(&mut self, now: Nanos) {
        self.fix.disconnected(local_time(now));
        (self.connection, self.leaves_at) = (None, None);
        self.connect_at =
            now.saturating_add(self.random.time(Nanos::from_micros(50), Nanos::from_millis(10)));
    }

    pub(super) fn run(
        &mut self,
        now: Nanos,
        (gateways, last_connection): (&[Option<u64>], &mut Connection),
        actions: &mut Vec<ClientAction>,
    ) -> Verdict {
        self.is_stopped = now >= self.stops_at;
        if self.connection.is_none() && now >= self.connect_at {
            self.gateway = (self.gateway + usize::from(self.random.per_mille(800))) % gateways.len();
            if gateways[self.gateway].is_some() {
                *last_connection += 1;
                (self.connection, self.logon_seq) = (Some(*last_connection), self.fix.next_out());
                actions.push(ClientAction::Connect(*last_connection, self.gateway));
                self.fix.connected(local_time(now));
            } else {
                self.handle_closed(now);
            }
        }
        self.fix.handle_timeout(local_time(now));
        self.handle_outputs(now, actions)?;
        if self.fix.is_logged_on() && !self.is_stopped && now >= self.next_request_at {
            self.act(now);
            self.handle_outputs(now, actions)?;
        }
        if let Some(connection) = self.connection.filter(|_| self.leaves_at.is_some_and(|at| at <= now)) {
            if self.abandoned.is_none() && self.random.per_mille(300) {
                self.abandoned = Some(connection);
            } else {
                actions.push(ClientAction::Disconnect(connection));
            }
            self.handle_closed(now);
        }
        Ok(())
    }

    /// Sends a request or a burst of them, and may begin to leave.
    fn act(&mut self, now: Nanos) {
        self.next_request_at = now.saturating_add(self.random.tailed(self.think_time));
        let is_burst = self.random.per_mille(if self.floods { 300 } else { 60 });
        for _ in 0..if is_burst { self.random.between(20, 200) } else { 1 } {
            self.send_request(now);
        }
        match self.random.below(if is_burst { 4 } else { 60 }) {
            _ if self.leaves_at.is_some() => {}
            0 => self.fix.logout(local_time(now), format_args!("moving")),
            1 | 2 => self.leaves_at = Some(now.saturating_add(self.random.tailed(Nanos::from_millis(5)))),
            _ => {}
        }
    }

    fn send_request(&mut self, now: Nanos) {
        self.requests += 1;
        let (id, account) = (format!("{}-{}", self.number, self.requests), self.number);
        let (cents, side, qty) =
            (self.random.below(10) * 5, self.random.between(1, 2), self.random.between(1, 5));
        let (msg_type, line) = match self.random.below(3) {
            // A few other requests must keep their places among the cancels.
            _ if self.floods && self.random.per_mille(950) => self.order_or_cancel(&id),
            0 => ("D", format!("11={id}|55=ABC|54={side}|38={qty}|40=2|44=100.{cents:02}|59=3")),
            1 => (
                "i",
                format!(
                    "117={id}|296=1|302=s|304=1|295=1|299=e|55=ABC|132=99.{}|133=100.{}|134={qty}|135={qty}",
                    50 + cents,
                    50 + cents
                ),
            ),
            _ => ("UT", format!("5001={id}|5003={account}|5004=1|5005=0.01|15=USD")),
        };
        let seq = self.fix.send(local_time(now), msg_type, |f| {
            for (tag, value) in line.split('|').filter_map(|field| field.split_once('=')) {
                f.str(tag.parse().unwrap_or_default(), value);
            }
            if matches!(msg_type, "D" | "F") {
                f.timestamp(tags::TRANSACT_TIME, local_time(now));
            }
        });
        self.open.insert(id, seq);
    }

    /// A bid below the market, or the cancel of one that is not known to be rejected.
    fn order_or_cancel(&mut self, id: &str) -> (&'static str, String) {
        let cancels = self.random.per_mille(300);
        while cancels && let Some(order) = self.uncancelled.pop_front() {
            if !self.is_rejected(order) {
                return ("F", format!("11={id}|41={}-{order}|55=LOT|54=1", self.number));
            }
        }
        self.uncancelled.push_back(self.requests);
        ("D", format!("11={id}|55=LOT|54=1|38=10|40=2|44=44"))
    }

    fn is_rejected(&self, request: u32) -> bool {
        self.outcomes.get(&format!("{}-{request}", self.number)) == Some(&Outcome::NotExecuted)
    }

    fn handle_outputs(&mut self, now: Nanos, actions: &mut Vec<ClientAction>) -> Verdict {
        while let Some(output) = self.fix.poll_output() {
            match output {
                Output::Transmit(bytes) => {
                    let Some(connection) = self.connection else { continue };
                    trace::log(format_args!("maker {} sends {}", self.number, bytes.escape_ascii()));
                    let mut joined =
                        match actions.pop_if(|last| self.floods && matches!(last, ClientAction::Send(..))) {
                            Some(ClientAction::Send(_, earlier)) => earlier,
                            _ => Vec::new(),
                        };
                    joined.extend_from_slice(bytes);
                    let reads = joined.chunks(if self.floods { FLOOD_READ_BYTES } else { usize::MAX });
                    actions.extend(reads.map(|read| ClientAction::Send(connection, read.to_vec())));
                }
                Output::LoggedOn { .. } => {
                    actions.extend(self.abandoned.take().map(ClientAction::Disconnect));
                }
                Output::Application(message) => {
                    self.reports += 1;
                    self.received_events.extend(message.u64(tags::EXEC_ID));
                    if let Some((id, outcome)) = outcome_of(&message)? {
                        self.learn(&id, outcome)?;
                    }
                }
                Output::PeerRejected(message) => return Err(unexpected(&message)),
                Output::Disconnect(DisconnectReason::SeqTooLow) => {
                    return Err(broken(
                        "numbers",
                        format_args!("{} received a number twice", comp_id(self.number)),
                    ));
                }
                Output::Disconnect(_) => {
                    actions.extend(self.connection.map(ClientAction::Disconnect));
                    self.handle_closed(now);
                }
                Output::LoggedOut { .. } | Output::LogonRequested(_) | Output::RecallRequested { .. } => {}
            }
        }
        Ok(())
    }

    fn learn(&mut self, id: &str, outcome: Outcome) -> Verdict {
        let was_open = self.open.remove(id).is_some();
        match self.outcomes.insert(id.to_owned(), outcome) {
            None if was_open => Ok(()),
            Some(before) if before == outcome => Ok(()),
            before => Err(broken("one outcome", format_args!("{id} is {outcome:?}, and was {before:?}"))),
        }
    }

    /// Checks at the end that the history has executed each request once or never, as the maker has learnt.
    pub(super) fn check_outcomes(&self, checker: &HistoryChecker) -> Verdict {
        let mut executed = BTreeMap::<_, u32>::new();
        let events = checker.all_events().iter().filter_map(|bytes| Event::read(bytes).ok());
        for event in events.filter(|event| event.header().recipient() == SessionId(self.number)) {
            let cancel = cancel_id(&event);
            let number = cancel.as_ref().and_then(|id| id.rsplit('-').next()?.parse::<u32>().ok());
            if number.is_some_and(|number| self.is_rejected(number - 1) && self.is_rejected(number + 1)) {
                trace::count("maker had an order cancelled between two rejections");
            }
            executed_id(&event).or(cancel).into_iter().for_each(|id| *executed.entry(id).or_default() += 1);
        }
        for (id, outcome) in &self.outcomes {
            let times = executed.get(id).copied().unwrap_or(0);
            if times != u32::from(*outcome == Outcome::Executed) {
                return Err(broken(
                    "outcome",
                    format_args!("{id} is {outcome:?}, and was executed {times} times"),
                ));
            }
        }
        Ok(())
    }
}

/// The id of the order, mass quote or transfer whose execution an event shows.
pub(super) fn executed_id(event: &Event<'_>) -> Option<String> {
    let attached = event.attachments();
    let is_quoted =
        attached.value::<QuoteAnswer>().is_some_and(|answer| answer.status == QuoteStatus::Accepted);
    let id = match event.data().ok()? {
        EventData::Accepted(body) if attached.get(AttachmentKind::QuoteId).is_none() => body.order.cl_ord_id,
        EventData::MassCancelled(body) if is_quoted => body.request,
        EventData::MoneyTransferred(body) => body.id,
        _ => return None,
    };
    Some(id.to_string())
}

/// The id of the request that has cancelled an order of a flood.
fn cancel_id(event: &Event<'_>) -> Option<String> {
    match event.data().ok()? {
        EventData::Cancelled(body) if { body.order.terms.instrument } == FLOODED => {
            Some({ body.request }.to_string())
        }
        _ => None,
    }
}

fn unexpected(message: &Message<'_>) -> Violation {
    broken("client", format_args!("a maker received {}", message.bytes().escape_ascii()))
}

/// The request that a message answers, and how.
fn outcome_of(message: &Message<'_>) -> Result<Option<(String, Outcome)>, Violation> {
    let field = |tag| message.get(tag).unwrap_or_default();
    let (tag, is_executed) = match message.msg_type() {
        b"8" if (field(tags::EXEC_TYPE), field(tags::SYMBOL)) == (b"4", b"LOT") => (tags::CL_ORD_ID, true),
        // A gateway has asked the engine about a resent request, and another one reports that it is unknown.
        b"8" if (field(tags::EXEC_TYPE), field(tags::ORD_STATUS)) == (b"I", b"8") => (tags::CL_ORD_ID, false),
        b"9" => (tags::CL_ORD_ID, false),
        // Fills and other cancels follow an answer.
        b"8" if !matches!(field(tags::EXEC_TYPE), b"0" | b"8") => return Ok(None),
        b"8" => (tags::CL_ORD_ID, field(tags::EXEC_TYPE) == b"0"),
        b"b" => (tags::QUOTE_ID, field(tags::QUOTE_STATUS) == b"0"),
        b"UX" if field(tags::LEDGER_RESULT) != b"1" => {
            (tags::LEDGER_REQ_ID, field(tags::LEDGER_RESULT) == b"0")
        }
        b"j" => (tags::BUSINESS_REJECT_REF_ID, false),
        _ => return Err(unexpected(message)),
    };
    if message.is_poss_dup() && (message.msg_type() == b"j" || field(tags::EXEC_ID).starts_with(b"G")) {
        trace::count("maker got a gateway's rejection in a resend");
    }
    let outcome = if is_executed { Outcome::Executed } else { Outcome::NotExecuted };
    Ok(Some((String::from_utf8_lossy(field(tag)).into_owned(), outcome)))
}
