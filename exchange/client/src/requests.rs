//! Tracks outstanding requests: queues them, packs ledger operations into batches, matches responses, and
//! resends after a reconnect.
//!
//! Requests are sent in submission order, and each gets exactly one final result. Requests and sent messages
//! are tracked separately, because a batch can carry several requests and a request can span several batches.

use crate::operations::{Operations, Size};
use crate::{Answer, Config, Error, OperationResult, Output, Request};
use exchange_messages::event::RejectReason;
use sbe::ledger::LedgerResults;
use sbe::orders::ExecutionReport;
use sbe::session::{Reject, RejectCode};
use sbe::{Connection, MAX_MESSAGE_LEN, Text};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use wire::Nanos;

/// Once this many batches are in flight, a partly filled batch waits for more operations.
const EAGER_BATCHES: usize = 4;

/// The client's local sequence number for a request, starting at 1.
type RequestNumber = u64;

struct Pending<T> {
    ticket: T,
    deadline: Nanos,
    work: Work,
}

enum Work {
    /// A request that is not a ledger operation. It becomes `None` once the request is sent.
    Single(Option<Box<Request>>),
    Ledger(LedgerWork),
}

struct LedgerWork {
    operations: Operations,
    /// How many of the request's chains (groups of linked operations) have been sent. `sent` is their total
    /// size.
    sent_chains: usize,
    sent: Size,
    unanswered_batches: usize,
    /// One entry per sent operation, which is [`Error::Unknown`] until its result arrives.
    results: Vec<Result<OperationResult, Error>>,
}

/// A sent message that awaits a response. It is kept after its request times out, so that a late response is
/// not matched to a different request.
struct Sent {
    /// The message's number on the current connection, or 0 if it was sent on an earlier connection.
    number: u64,
    at: Nanos,
    content: Content,
}

enum Content {
    Single { request: RequestNumber, message: Box<Request>, orders: Vec<ExecutionReport> },
    Batch(Batch),
}

struct Batch {
    token: u64,
    message: Vec<u8>,
    parts: Vec<Part>,
    /// Whether an earlier copy of this batch may have been executed. If so, a rejection of the resent copy
    /// leaves the outcome unknown.
    is_in_doubt: bool,
}

/// The slice of a batch that belongs to one request.
#[derive(Clone, Copy)]
struct Part {
    request: RequestNumber,
    /// The index of the part's first operation within its request. `in_batch` is its index within the batch.
    in_request: usize,
    in_batch: usize,
    count: usize,
}

pub(crate) struct Requests<T> {
    /// Requests without a final result. All have the same timeout, so the first has the earliest deadline.
    pending: BTreeMap<RequestNumber, Pending<T>>,
    last_request: RequestNumber,
    /// All requests with a lower number have been sent in full.
    next_to_send: RequestNumber,
    sent: VecDeque<Sent>,
    batches: usize,
    last_token: u64,
    scratch: Vec<u8>,
    pub(crate) outputs: VecDeque<Output<T>>,
}

impl<T> Requests<T> {
    pub(crate) fn new(last_token: u64) -> Self {
        Self {
            pending: BTreeMap::new(),
            last_request: 0,
            next_to_send: 1,
            sent: VecDeque::new(),
            batches: 0,
            last_token,
            scratch: Vec::new(),
            outputs: VecDeque::new(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.pending.len()
    }

    /// When the oldest message without an answer was sent.
    pub(crate) fn oldest_sent(&self) -> Option<Nanos> {
        self.sent.front().map(|sent| sent.at)
    }

    pub(crate) fn next_deadline(&self) -> Option<Nanos> {
        self.pending.first_key_value().map(|(_, pending)| pending.deadline)
    }

    pub(crate) fn add(&mut self, ticket: T, deadline: Nanos, request: Request) {
        self.insert(Pending { ticket, deadline, work: Work::Single(Some(Box::new(request))) });
    }

    pub(crate) fn add_operations(&mut self, ticket: T, deadline: Nanos, operations: Operations) {
        let len = operations.len();
        if let Some(problem) = operations.problem() {
            let error = Error::Refused { code: RejectCode::Invalid, text: problem.into() };
            return self.outputs.push_back(Output::Results(ticket, vec![Err(error); len]));
        }
        if len == 0 {
            return self.outputs.push_back(Output::Results(ticket, Vec::new()));
        }
        let results = Vec::with_capacity(len);
        let work =
            LedgerWork { operations, sent_chains: 0, sent: Size::default(), unanswered_batches: 0, results };
        self.insert(Pending { ticket, deadline, work: Work::Ledger(work) });
    }

    fn insert(&mut self, pending: Pending<T>) {
        self.last_request += 1;
        self.pending.insert(self.last_request, pending);
    }

    // -- sending --------------------------------------------------------------------------------------------

    /// Sends queued requests as far as the in-flight window allows.
    pub(crate) fn send(&mut self, now: Nanos, connection: &mut Connection, config: &Config) {
        while self.sent.len() < config.max_in_flight
            && let Some((&request, pending)) = self.pending.range_mut(self.next_to_send..).next()
        {
            let content = match &mut pending.work {
                Work::Single(message) => {
                    self.next_to_send = request + 1;
                    let Some(message) = message.take() else { continue };
                    Content::Single { request, message, orders: Vec::new() }
                }
                Work::Ledger(_) if self.batches >= config.max_batches => return,
                Work::Ledger(_) => match self.next_batch() {
                    Some(batch) => Content::Batch(batch),
                    None => return,
                },
            };
            self.transmit(now, content, connection);
        }
    }

    fn transmit(&mut self, now: Nanos, content: Content, connection: &mut Connection) {
        let number = match &content {
            Content::Single { request, message, .. } => {
                self.scratch.clear();
                message.encode(&mut self.scratch);
                if self.scratch.len() > MAX_MESSAGE_LEN {
                    let text = format!("a message may have {MAX_MESSAGE_LEN} bytes").into();
                    return self.answer(*request, Err(Error::Refused { code: RejectCode::TooLong, text }));
                }
                connection.send_encoded(now, &self.scratch)
            }
            Content::Batch(batch) => {
                self.batches += 1;
                connection.send_encoded(now, &batch.message)
            }
        };
        self.sent.push_back(Sent { number, at: now, content });
    }

    /// Returns how many of the queued chains (groups of linked operations) fit into the next batch, and
    /// whether operations submitted later could still be added to it.
    fn measure_batch(&self) -> (usize, bool) {
        let (mut size, mut chains, mut form) = (Size::default(), 0, None);
        for (_, pending) in self.pending.range(self.next_to_send..) {
            let Work::Ledger(work) = &pending.work else { return (chains, false) };
            if *form.get_or_insert(work.operations.form) != work.operations.form {
                return (chains, false);
            }
            for chain in &work.operations.chains[work.sent_chains..] {
                size = size.plus(*chain);
                if !size.fits_batch() {
                    return (chains, false);
                }
                chains += 1;
            }
        }
        (chains, true)
    }

    /// Builds the next batch from as many queued chains (groups of linked operations) as fit, possibly from
    /// several requests. Returns `None` if the batch is not full and enough batches are in flight that it
    /// should wait for more operations.
    fn next_batch(&mut self) -> Option<Batch> {
        let (mut chains, has_capacity) = self.measure_batch();
        if has_capacity && self.batches >= EAGER_BATCHES {
            return None;
        }
        let (mut parts, mut count, mut form) = (Vec::new(), 0, None);
        self.scratch.clear();
        for (&request, pending) in self.pending.range_mut(self.next_to_send..) {
            let (Work::Ledger(work), 1..) = (&mut pending.work, chains) else { break };
            let unsent = &work.operations.chains[work.sent_chains..];
            let taken = &unsent[..chains.min(unsent.len())];
            let size = taken.iter().fold(Size::default(), |size, chain| size.plus(*chain));
            self.scratch.extend_from_slice(&work.operations.bytes[work.sent.bytes..][..size.bytes]);
            parts.push(Part {
                request,
                in_request: work.sent.operations,
                in_batch: count,
                count: size.operations,
            });
            self.next_to_send = request + u64::from(taken.len() == unsent.len());
            (chains, count, form) =
                (chains - taken.len(), count + size.operations, Some(work.operations.form));
            (work.sent_chains, work.sent) = (work.sent_chains + taken.len(), work.sent.plus(size));
            work.unanswered_batches += 1;
            work.results.resize(work.sent.operations, Err(Error::Unknown));
        }
        self.last_token += 1;
        let message = form?.message(self.last_token, count, &self.scratch);
        Some(Batch { token: self.last_token, message, parts, is_in_doubt: false })
    }

    // -- connections ----------------------------------------------------------------------------------------

    pub(crate) fn handle_disconnected(&mut self) {
        self.sent.iter_mut().for_each(|sent| sent.number = 0);
    }

    /// Resends unanswered messages once the gateway has replayed the missed reports after a logon.
    ///
    /// If the replay `is_complete`, an unanswered message was not executed and is safe to resend. Otherwise
    /// it may have been executed, so only queries and ledger batches, which are idempotent, are resent. Other
    /// requests fail with `Error::Unknown`.
    pub(crate) fn handle_synchronized(&mut self, now: Nanos, is_complete: bool, connection: &mut Connection) {
        self.batches = 0;
        for Sent { mut content, .. } in std::mem::take(&mut self.sent) {
            let is_wanted = match &mut content {
                Content::Single { request, message, .. } if !is_complete && !message.is_query() => {
                    self.answer(*request, Err(Error::Unknown));
                    false
                }
                Content::Single { request, orders, .. } => {
                    orders.clear();
                    self.pending.contains_key(request)
                }
                Content::Batch(batch) => {
                    batch.is_in_doubt |= !is_complete;
                    batch.parts.iter().any(|part| self.pending.contains_key(&part.request))
                }
            };
            if is_wanted {
                self.transmit(now, content, connection);
            }
        }
    }

    /// Fails the requests whose deadline has passed. `why` is the reason given for those never sent.
    pub(crate) fn expire(&mut self, now: Nanos, why: &Arc<str>) {
        while let Some(first) = self.pending.first_entry().filter(|first| first.get().deadline <= now) {
            let Pending { ticket, work, .. } = first.remove();
            let not_sent = Error::NotSent(Arc::clone(why));
            self.outputs.push_back(match work {
                Work::Single(Some(_)) => Output::Answer(ticket, Err(not_sent)),
                Work::Single(None) => Output::Answer(ticket, Err(Error::Unknown)),
                Work::Ledger(LedgerWork { operations, mut results, .. }) => {
                    results.resize(operations.len(), Err(not_sent));
                    Output::Results(ticket, results)
                }
            });
        }
    }

    // -- answers --------------------------------------------------------------------------------------------

    fn answer(&mut self, request: RequestNumber, answer: Result<Answer, Error>) {
        if let Some(pending) = self.pending.remove(&request) {
            self.outputs.push_back(Output::Answer(pending.ticket, answer));
        }
    }

    /// Matches a report to the request with this id. If several requests share the id, the oldest one
    /// matches, because the engine responds in order.
    pub(crate) fn handle_answer(&mut self, id: &Text, answer: impl FnOnce() -> Answer) {
        let has_id = |sent: &Sent| matches!(&sent.content, Content::Single { message, .. } if message.id() == Some(id));
        let Some(at) = self.sent.iter().position(has_id) else { return };
        let Content::Single { request, message, orders } = &mut self.sent[at].content else { return };
        let (request, lists_orders) = (*request, matches!(**message, Request::OpenOrdersRequest(_)));
        let answer = match answer() {
            Answer::Order(order) if lists_orders => {
                let is_last = order.remaining == 0;
                orders.push(order);
                if !is_last {
                    return;
                }
                Answer::OpenOrders(std::mem::take(orders))
            }
            Answer::Rejected(rejected) if lists_orders && rejected.reason == RejectReason::UnknownOrder => {
                Answer::OpenOrders(Vec::new())
            }
            answer => answer,
        };
        self.sent.remove(at);
        self.answer(request, Ok(answer));
    }

    /// Handles a response that the gateway produced itself, which identifies the request by message number.
    pub(crate) fn handle_direct_answer(&mut self, number: u64, answer: Result<Answer, Error>) {
        let at = self.sent.iter().position(|sent| sent.number == number);
        match at.and_then(|at| self.sent.remove(at)).map(|sent| sent.content) {
            Some(Content::Single { request, .. }) => self.answer(request, answer),
            Some(Content::Batch(batch)) => {
                self.end_batch(&batch, answer.err().filter(|_| !batch.is_in_doubt).as_ref());
            }
            None => {}
        }
    }

    pub(crate) fn handle_reject(&mut self, reject: &Reject) {
        let error = Error::Refused { code: reject.code, text: reject.text.to_string().into() };
        self.handle_direct_answer(reject.message_number, Err(error));
    }

    pub(crate) fn handle_results(&mut self, message: &LedgerResults) {
        let has_token =
            |sent: &Sent| matches!(&sent.content, Content::Batch(batch) if batch.token == message.token);
        let Some(at) = self.sent.iter().position(has_token) else { return };
        let Content::Batch(batch) = &self.sent[at].content else { return };
        let mut results = message.results.iter().peekable();
        for part in &batch.parts {
            let mut work = self.pending.get_mut(&part.request).map(|pending| &mut pending.work);
            while let Some(result) =
                results.next_if(|result| usize::from(result.number) <= part.in_batch + part.count)
            {
                let Some(Work::Ledger(work)) = &mut work else { continue };
                let Some(place) = usize::from(result.number).checked_sub(part.in_batch + 1) else { continue };
                match &mut work.results[part.in_request + place] {
                    Ok(known) if result.leg > 1 && result.reason.is_none() => known.further.push(*result),
                    slot => *slot = Ok(OperationResult { first: *result, further: Vec::new() }),
                }
            }
        }
        let count = batch.parts.last().map_or(0, |part| part.in_batch + part.count);
        if message.results.last().is_some_and(|last| usize::from(last.number) == count && last.remaining == 0)
            && let Some(Sent { content: Content::Batch(batch), .. }) = self.sent.remove(at)
        {
            self.end_batch(&batch, None);
        }
    }

    /// Completes a batch that has all its results or was rejected, and emits any requests that this finishes.
    fn end_batch(&mut self, batch: &Batch, rejection: Option<&Error>) {
        self.batches -= 1;
        for part in &batch.parts {
            let Some(Pending { work: Work::Ledger(work), .. }) = self.pending.get_mut(&part.request) else {
                continue;
            };
            if let Some(error) = rejection {
                work.results[part.in_request..][..part.count].fill(Err(error.clone()));
            }
            work.unanswered_batches -= 1;
            if work.unanswered_batches == 0
                && work.sent_chains == work.operations.chains.len()
                && let Some(Pending { ticket, work: Work::Ledger(work), .. }) =
                    self.pending.remove(&part.request)
            {
                self.outputs.push_back(Output::Results(ticket, work.results));
            }
        }
    }
}
