//! A load that costs little, for measurements on a machine that it shares with the cluster. It keeps no orders, and checks no more of
//! a report than its length, its checksum and whom it answers.
//!
//! Of ten requests four are bids that rest, four cancel earlier bids, one is an offer, and one buys that offer: twelve reports.

mod binary;
pub mod polite;

use super::messages::{ClientOrderIds, RequestId};
use super::plan::{Pace, Plan, RunLength};
use anyhow::{Context, bail, ensure};
use exchange_messages::AccountId;
use fix::tags::{self, msg_type};
use fix::{Fields, SOH, Scan, timestamp};
use hdrhistogram::Histogram;
use launcher::Instrument;
use memchr::memmem::Finder;
use node::{Clock, Idle, Shutdown};
use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::os::fd::AsRawFd;
use std::time::Duration;
use wire::Nanos;

/// Bids of a session that rest at the same time, and the number of their prices.
const RESTING: usize = 1_000;
const BID_PRICES: u32 = 101;
const READ_BUFFER: usize = 128 << 10;
/// Beyond so many unsent bytes, requests wait without being written, and still count from when they were due. Otherwise the cancels of an
/// overloaded session would come so late that its bids fill the book.
const MAX_UNSENT: usize = 256 << 10;
/// A session's turn must be able to read the reports of all that it can send in one turn, which are about twice as long as the requests.
/// Otherwise a session that is behind its schedule lets reports pile up, until the gateway logs it out as a slow reader.
const READS_PER_TURN: usize = 4 * MAX_UNSENT / READ_BUFFER;
/// A rate is followed in steps of at least this time. A request that is more than two steps late counts from when it was due.
const STEP: Nanos = Nanos(100_000);
/// With so many requests unanswered, a millisecond adds little to their latency, and longer steps leave the cores to the cluster.
const LONG_QUEUE: u64 = 4_096;

/// The protocol of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// FIX 4.4.
    Fix,
    /// The binary protocol.
    Binary,
}

/// What a request does.
#[derive(Clone, Copy)]
enum Step {
    /// A bid so many ticks below the offer.
    Bid(u32),
    Cancel(RequestId),
    Offer,
    Purchase,
}

/// What a session needs to write its requests.
enum Codec {
    Fix(Terms),
    Binary(binary::Terms),
}

/// A message that may be the first report of a request.
struct Reported {
    request: Option<RequestId>,
    is_fill: bool,
    is_refusal: bool,
}

/// The result of a run. Every request was answered.
#[derive(Debug)]
pub struct Outcome {
    /// Answered requests.
    pub answered: u64,
    /// Those of them that were refused.
    pub refused: u64,
    /// Reported fills.
    pub fills: u64,
    /// Nanoseconds from a request to its first report, without the refused ones.
    pub latency: Histogram<u64>,
    /// Like `latency`, but counted from when the socket took the request, so without its wait in this process.
    pub latency_from_socket: Histogram<u64>,
    /// From the first request to the last answer.
    pub elapsed: Nanos,
}

impl Outcome {
    fn new() -> anyhow::Result<Self> {
        let latency = Histogram::new_with_bounds(1, 60 * Nanos::SECOND.0, 3)?;
        let latency_from_socket = latency.clone();
        Ok(Self { answered: 0, refused: 0, fills: 0, latency, latency_from_socket, elapsed: Nanos(0) })
    }

    /// Answers a second that are no refusals.
    #[must_use]
    pub fn throughput(&self) -> f64 {
        (self.answered - self.refused) as f64 * 1e9 / self.elapsed.0 as f64
    }
}

/// The fields of each request that never change, already encoded.
struct Terms {
    bids: Vec<Vec<u8>>,
    offer: Vec<u8>,
    purchase: Vec<u8>,
    cancel: Vec<u8>,
}

impl Terms {
    fn new(instrument: &Instrument, account: AccountId) -> Self {
        let encode = |side: char, order: Option<(i64, char)>| {
            let mut bytes = Vec::new();
            let mut fields = Fields::new(&mut bytes);
            fields.str(tags::SYMBOL, &instrument.symbol);
            fields.char(tags::SIDE, side);
            fields.decimal(tags::ORDER_QTY, 100 * instrument.lot, instrument.qty_decimals);
            if let Some((ticks_below, time_in_force)) = order {
                let start = instrument.start_price.unwrap_or(10_000 * instrument.tick);
                if account != AccountId(0) {
                    fields.u64(tags::ACCOUNT, u64::from(account.0));
                }
                fields.char(tags::ORD_TYPE, '2');
                fields.decimal(tags::PRICE, start - ticks_below * instrument.tick, instrument.price_decimals);
                fields.char(tags::TIME_IN_FORCE, time_in_force);
            }
            bytes
        };
        Self {
            bids: (1..=BID_PRICES).map(|below| encode('1', Some((below.into(), '0')))).collect(),
            offer: encode('2', Some((0, '0'))),
            purchase: encode('1', Some((0, '3'))),
            cancel: encode('1', None),
        }
    }
}

/// Finds the few fields of a report that count here.
struct Finders {
    msg_type: Finder<'static>,
    cl_ord_id: Finder<'static>,
    exec_type: Finder<'static>,
    business_reason: Finder<'static>,
    business_reference: Finder<'static>,
}

impl Finders {
    fn new() -> Self {
        Self {
            msg_type: Finder::new(b"\x0135="),
            cl_ord_id: Finder::new(b"\x0111="),
            exec_type: Finder::new(b"\x01150="),
            business_reason: Finder::new(b"\x01380="),
            business_reference: Finder::new(b"\x01379="),
        }
    }
}

/// The value of a field; empty without one.
fn value<'a>(field: &Finder<'_>, message: &'a [u8]) -> &'a [u8] {
    let rest = field.find(message).map_or(&[][..], |at| &message[at + field.needle().len()..]);
    &rest[..rest.iter().position(|byte| *byte == SOH).unwrap_or(0)]
}

/// A connection, and the bytes in both directions.
struct Connection {
    stream: TcpStream,
    /// SenderCompID and TargetCompID, already encoded.
    parties: Vec<u8>,
    seq: u64,
    output: Vec<u8>,

    input: Vec<u8>,
    filled: usize,
}

impl Connection {
    fn open(plan: &Plan, index: usize) -> anyhow::Result<Self> {
        let (client, gateway) = (&plan.clients[index], plan.gateways[index % plan.gateways.len()]);
        let stream = TcpStream::connect(gateway).with_context(|| format!("cannot connect to {gateway}"))?;
        stream.set_nodelay(true)?;
        socket2::SockRef::from(&stream).set_send_buffer_size(MAX_UNSENT)?;
        stream.set_read_timeout(Some(Duration::from_nanos(plan.logon_timeout.0)))?;
        let parties = format!("49={client}\x0156={}\x01", plan.exchange).into_bytes();
        let input = vec![0; READ_BUFFER];
        Ok(Self { stream, parties, seq: 0, output: Vec::new(), input, filled: 0 })
    }

    fn log_on(&mut self, now: Nanos) -> anyhow::Result<()> {
        let logon = |fields: &mut Fields<'_>| fields.raw(b"98=0\x01108=120\x01141=Y\x01");
        self.send(&timestamp::to_text(now), msg_type::LOGON, logon);
        self.flush()?;
        while fix::scan(&self.input[..self.filled], READ_BUFFER) == Scan::Incomplete {
            ensure!(self.read()? > 0, "the gateway does not answer");
        }
        let answer = &self.input[..self.filled];
        let is_accepted = value(&Finders::new().msg_type, answer) == msg_type::LOGON.as_bytes();
        ensure!(is_accepted, "the gateway has sent {}", answer.escape_ascii());
        Ok(())
    }

    /// Writes a message in place: its BodyLength has three digits, whatever its value.
    fn send(&mut self, time: &[u8], kind: &'static str, body: impl FnOnce(&mut Fields<'_>)) {
        let three_digits = |number: usize| {
            [number / 100 % 10, number / 10 % 10, number % 10].map(|digit| b'0' + digit as u8)
        };
        let start = self.output.len();
        self.output.extend_from_slice(b"8=FIX.4.4\x019=000\x01");
        let body_at = self.output.len();
        self.seq += 1;
        let mut fields = Fields::new(&mut self.output);
        fields.str(tags::MSG_TYPE, kind);
        fields.raw(&self.parties);
        fields.u64(tags::MSG_SEQ_NUM, self.seq);
        fields.bytes(tags::SENDING_TIME, time);
        body(&mut fields);
        let length = three_digits(self.output.len() - body_at);
        self.output[body_at - 4..body_at - 1].copy_from_slice(&length);
        let [a, b, c] = three_digits(fix::frame::check_sum(&self.output[start..]).into());
        self.output.extend_from_slice(&[b'1', b'0', b'=', a, b, c, SOH]);
    }

    /// Writes as much as the socket takes.
    fn flush(&mut self) -> anyhow::Result<()> {
        if !self.output.is_empty() {
            let written = unless_blocked(self.stream.write(&self.output))?.unwrap_or(0);
            self.output.drain(..written);
        }
        Ok(())
    }

    /// Reads once, and returns the number of bytes.
    fn read(&mut self) -> anyhow::Result<usize> {
        let Some(count) = unless_blocked(self.stream.read(&mut self.input[self.filled..]))? else {
            return Ok(0);
        };
        ensure!(count > 0, "the gateway has closed the connection");
        self.filled += count;
        Ok(count)
    }
}

fn unless_blocked(result: std::io::Result<usize>) -> anyhow::Result<Option<usize>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(None),
        other => other.map(Some).context("the connection to the gateway broke"),
    }
}

/// A request without an answer.
#[derive(Clone, Copy, PartialEq)]
struct Waiting {
    counts_from: Nanos,
    /// When the socket took its last byte.
    written_at: Nanos,
    is_bid: bool,
}

struct Session {
    connection: Connection,
    codec: Codec,
    ids: ClientOrderIds,
    sent: u32,
    /// The accepted ones: a client does not cancel what may be rejected.
    bids: VecDeque<RequestId>,
    /// The requests from the oldest unanswered one on; `None` once it is answered. A refusal overtakes other answers.
    waiting: VecDeque<Option<Waiting>>,
    /// For each request that the socket has not taken completely, where it ends among the bytes of all requests.
    unwritten: VecDeque<usize>,
    /// The bytes of requests that the socket has taken.
    written: usize,
}

impl Session {
    /// Logs on the plan's client with this index.
    fn log_on(plan: &Plan, index: usize, protocol: Protocol, clock: Clock) -> anyhow::Result<Self> {
        let (client, mut connection) = (&plan.clients[index], Connection::open(plan, index)?);
        let (instrument, account) =
            (&plan.instruments[0], plan.accounts.get(index).copied().unwrap_or_default());
        let codec = match protocol {
            Protocol::Fix => {
                connection.log_on(clock.now()).map(|()| Codec::Fix(Terms::new(instrument, account)))
            }
            Protocol::Binary => {
                binary::log_on(&mut connection, client, instrument, account).map(Codec::Binary)
            }
        };
        let codec = codec.with_context(|| format!("{client} cannot log on"))?;
        connection.stream.set_nonblocking(true)?;
        Ok(Self {
            connection,
            codec,
            ids: ClientOrderIds::new(clock.now()),
            sent: 0,
            bids: VecDeque::new(),
            waiting: VecDeque::new(),
            unwritten: VecDeque::new(),
            written: 0,
        })
    }

    fn send(&mut self, time: &[u8], counts_from: Nanos) {
        self.encode_next(time, counts_from);
        self.unwritten.push_back(self.written + self.connection.output.len());
    }

    /// Writes as much as the socket takes, and records `now` for each request that it has taken completely.
    fn flush(&mut self, now: Nanos) -> anyhow::Result<()> {
        let before = self.connection.output.len();
        self.connection.flush()?;
        self.written += before - self.connection.output.len();
        let complete = self.unwritten.partition_point(|end| *end <= self.written);
        // Unwritten requests have no answer yet, so they are the last of `waiting`.
        let first = self.waiting.len() - self.unwritten.len();
        self.waiting
            .range_mut(first..first + complete)
            .flatten()
            .for_each(|request| request.written_at = now);
        self.unwritten.drain(..complete);
        Ok(())
    }

    fn encode_next(&mut self, time: &[u8], counts_from: Nanos) {
        let id = RequestId(self.sent);
        let step = match id.0 % 10 {
            8 => Step::Offer,
            9 => Step::Purchase,
            step => match self.bids.front().copied().filter(|_| step % 2 == 1 && self.bids.len() > RESTING) {
                Some(oldest) => {
                    self.bids.pop_front();
                    Step::Cancel(oldest)
                }
                None => Step::Bid(1 + id.0.wrapping_mul(37) % BID_PRICES),
            },
        };
        self.sent += 1;
        let is_bid = matches!(step, Step::Bid(_));
        self.waiting.push_back(Some(Waiting { counts_from, written_at: counts_from, is_bid }));
        let (terms, cancelled) = match (&self.codec, step) {
            (Codec::Binary(terms), _) => {
                return terms.write(step, id, &self.ids, &mut self.connection.output);
            }
            (Codec::Fix(terms), Step::Bid(below)) => (&terms.bids[below as usize - 1], None),
            (Codec::Fix(terms), Step::Cancel(bid)) => (&terms.cancel, Some(bid)),
            (Codec::Fix(terms), Step::Offer) => (&terms.offer, None),
            (Codec::Fix(terms), Step::Purchase) => (&terms.purchase, None),
        };
        let kind =
            if cancelled.is_some() { msg_type::ORDER_CANCEL_REQUEST } else { msg_type::NEW_ORDER_SINGLE };
        self.connection.send(time, kind, |fields| {
            fields.bytes(tags::CL_ORD_ID, self.ids.cl_ord_id(id).as_bytes());
            if let Some(bid) = cancelled {
                fields.bytes(tags::ORIG_CL_ORD_ID, self.ids.cl_ord_id(bid).as_bytes());
            }
            fields.bytes(tags::TRANSACT_TIME, time);
            fields.raw(terms);
        });
    }

    /// Takes the reports that have arrived, and returns whether the socket may have more.
    fn receive(&mut self, clock: Clock, finders: &Finders, outcome: &mut Outcome) -> anyhow::Result<bool> {
        for _ in 0..READS_PER_TURN {
            if !self.read_once(clock, finders, outcome)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns whether the socket may have more.
    fn read_once(&mut self, clock: Clock, finders: &Finders, outcome: &mut Outcome) -> anyhow::Result<bool> {
        self.connection.read()?;
        let (now, Connection { input, filled, .. }) = (clock.now(), &mut self.connection);
        let (has_more, mut at) = (*filled == input.len(), 0);
        let oldest = self.sent as usize - self.waiting.len();
        loop {
            let next = match self.codec {
                Codec::Fix(_) => read_fix(&input[at..*filled], finders, &self.ids)?,
                Codec::Binary(_) => binary::read(&input[at..*filled], &self.ids)?,
            };
            let Some((len, Reported { request, is_fill, is_refusal })) = next else { break };
            at += len;
            outcome.fills += u64::from(is_fill);
            let place = request.and_then(|request| (request.0 as usize).checked_sub(oldest));
            let Some(Waiting { counts_from, written_at, is_bid }) =
                place.and_then(|place| self.waiting.get_mut(place)?.take())
            else {
                continue;
            };
            outcome.answered += 1;
            if is_refusal {
                outcome.refused += 1;
            } else {
                outcome.latency.saturating_record(now.since(counts_from).0);
                outcome.latency_from_socket.saturating_record(now.since(written_at).0);
                self.bids.extend(request.filter(|_| is_bid));
            }
        }
        input.copy_within(at..*filled, 0);
        *filled -= at;
        while self.waiting.front() == Some(&None) {
            self.waiting.pop_front();
        }
        Ok(has_more)
    }
}

/// The length of the first message, and what it reports; `None` if it is not complete.
fn read_fix(
    bytes: &[u8],
    finders: &Finders,
    ids: &ClientOrderIds,
) -> anyhow::Result<Option<(usize, Reported)>> {
    let message = match fix::scan(bytes, READ_BUFFER) {
        Scan::Message { len } => &bytes[..len],
        Scan::Incomplete => return Ok(None),
        Scan::Garbled { reason, .. } => bail!("the gateway sent a garbled message: {reason}"),
    };
    let exec_type = match value(&finders.msg_type, message) {
        b"8" => value(&finders.exec_type, message),
        b"9" => b"8",
        // A full gateway rejects cancels too, as "application not available".
        b"j" if value(&finders.business_reason, message) == b"4" => {
            let request = ids.find(value(&finders.business_reference, message));
            return Ok(Some((message.len(), Reported { request, is_fill: false, is_refusal: true })));
        }
        b"3" | b"5" | b"j" => bail!("the gateway sent {}", message.escape_ascii()),
        _ => b"",
    };
    let request = ids.find(value(&finders.cl_ord_id, message));
    Ok(Some((message.len(), Reported { request, is_fill: exec_type == b"F", is_refusal: exec_type == b"8" })))
}

/// Sends the flow for the first instrument of the plan, at its pace and for its length. Its bids stay in the book.
///
/// # Errors
/// The plan is invalid, a session cannot log on or is lost, or a request is not answered.
pub fn run(plan: &Plan, protocol: Protocol, shutdown: &Shutdown) -> anyhow::Result<Outcome> {
    plan.check_flow()?;
    let (clock, finders) = (Clock::start(), Finders::new());
    let log_on = |index| Session::log_on(plan, index, protocol, clock);
    let mut sessions = (0..plan.clients.len()).map(log_on).collect::<anyhow::Result<Vec<_>>>()?;
    let descriptors: Vec<_> = sessions.iter().map(|session| session.connection.stream.as_raw_fd()).collect();
    let mut idle = Idle::new(plan.thread.idle, &descriptors).context("cannot set up waiting for sockets")?;
    let mut outcome = Outcome::new()?;
    let began = clock.now();
    let (most, until) = match (plan.amount, plan.pace) {
        (RunLength::Requests(count), _) => (count, Nanos(u64::MAX)),
        (RunLength::Time(time), Pace::Rate(rate)) => {
            (rate * (time.0 / Nanos::MILLI.0) / 1_000, Nanos(u64::MAX))
        }
        (RunLength::Time(time), _) => (u64::MAX, began.saturating_add(time)),
        (RunLength::All, _) => unreachable!("the plan is checked"),
    };
    let most = most.min(u32::MAX.into());
    let (mut sent, mut progress_at) = (0, began);
    loop {
        let (mut has_more, answered) = (false, outcome.answered);
        for session in &mut sessions {
            has_more |= session.receive(clock, &finders, &mut outcome)?;
        }
        let now = clock.now();
        if outcome.answered > answered || outcome.answered == sent {
            progress_at = now;
        }
        ensure!(!shutdown.requested(), "stopped");
        let missing = sent - outcome.answered;
        ensure!(now.since(progress_at) < plan.answer_timeout, "{missing} requests were not answered");
        // A full socket wakes no thread when it has room again.
        let mut deadline = now.saturating_add(Nanos::MILLI);
        let time = timestamp::to_text(now);
        match plan.pace {
            _ if now >= until || sent == most => {
                if missing == 0 {
                    return Ok(Outcome { elapsed: now.since(began), ..outcome });
                }
            }
            Pace::Rate(rate) => {
                let due = |request: u64| Nanos(began.0 + request * Nanos::SECOND.0 / rate);
                for (index, session) in (0..).zip(&mut sessions) {
                    while let next = u64::from(session.sent) * plan.clients.len() as u64 + index
                        && next < most
                        && due(next) <= now
                        && session.connection.output.len() < MAX_UNSENT
                    {
                        session
                            .send(&time, if now.since(due(next)).0 > 2 * STEP.0 { due(next) } else { now });
                        sent += 1;
                    }
                }
                deadline = due(sent).max(now.saturating_add(STEP));
            }
            Pace::Window(window) => {
                for session in &mut sessions {
                    while sent < most && session.waiting.len() < window as usize {
                        session.send(&time, now);
                        sent += 1;
                    }
                }
            }
            Pace::Recorded { .. } => unreachable!("the plan is checked"),
        }
        sessions.iter_mut().try_for_each(|session| session.flush(now))?;
        if matches!(plan.pace, Pace::Rate(_)) && missing > LONG_QUEUE && !has_more {
            std::thread::park_timeout(Duration::from_millis(1));
        }
        idle.idle(usize::from(has_more), now, Some(deadline)).context("cannot wait for sockets")?;
    }
}
