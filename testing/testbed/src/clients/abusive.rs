//! Clients that a gateway must withstand: they request much and read little, or send garbage as fast as they can.

use crate::clients::fix_client::{EXCHANGE, FixClient, connect};
use anyhow::Context;
use fix::Config;
use fix::tags::{self, msg_type};
use node::Clock;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::fmt::{self, Write as _};
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// The interval between two batches of list requests.
const TURN: Duration = Duration::from_millis(1);
/// Requests of a batch: below the rate limit of a session. Each is answered with a long list.
const LIST_REQUESTS_PER_TURN: u64 = 4;
/// A [`Behaviour::Reads`] client stops sending while this many requests are in flight. Otherwise, a gateway that resumes after a stall
/// could answer so many at once that it exceeds `fix.max_unsent`, and logs the client out.
const MAX_UNANSWERED: u64 = 64;
/// Bytes that a slow reader reads in a turn: a fraction of the answers.
const SLOW_BYTES_PER_TURN: usize = 2 << 10;
/// The receive buffer of the client's socket. Further unread data waits at the gateway.
const RECEIVE_BUFFER: usize = 16 << 10;
/// Bytes of one write of garbage.
const GARBAGE_BYTES: usize = 64 << 10;
/// A blocked write returns after this time, so that the thread can stop.
const WRITE_TIMEOUT: Duration = Duration::from_millis(100);

/// The first of their session numbers, and the prefix of their CompIDs.
const FIRST_SESSION: u32 = 500;
const COMP_ID_PREFIX: &str = "RUDE-";
/// The ids of instruments that exist only to make each SecurityList large. Keep the total within the 100 that fit into one message,
/// because the client counts one response for each request.
const INSTRUMENTS: std::ops::Range<u32> = 100..190;

/// The configuration sections for this number of clients: instruments that make lists long, and a lower limit for unsent data, so that a
/// short run reaches it.
#[must_use]
pub fn settings(count: u32) -> String {
    let mut text = format!(
        "\n[fix]\nmax_unsent = \"1MiB\"\n\n[[session]]\nid = {FIRST_SESSION}\ncomp_id = \"{COMP_ID_PREFIX}#\"\ncount = {count}\n"
    );
    for id in INSTRUMENTS {
        let _ = write!(
            text,
            "\n[[instrument]]\nid = {id}\nsymbol = \"LISTED-{id}\"\nprice_decimals = 2\ntick = 1\nlot = 1\nchecks = \"none\"\n"
        );
    }
    text
}

/// Their CompIDs, in order.
pub fn comp_ids() -> impl Iterator<Item = String> {
    (FIRST_SESSION..).map(|number| format!("{COMP_ID_PREFIX}{number}"))
}

/// What a client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behaviour {
    /// It requests thousands of lists per second and reads them all. That is no abuse, but the comparison for the next two.
    Reads,
    /// It requests as many, and reads a fraction of them.
    ReadsSlowly,
    /// It requests as many, and reads nothing after the logon.
    NeverReads,
    /// It logs on and sends garbage.
    Garbage,
    /// It sends garbage without a logon.
    GarbageFirst,
}

/// What a client has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Connections that it opened.
    pub connections: u64,
    /// Lists that it requested.
    pub list_requests: u64,
    /// Bytes of lists that it read.
    pub bytes_read: u64,
    /// Bytes of garbage that the gateway's socket accepted.
    pub garbage: u64,
}

impl Counters {
    /// The difference to an earlier reading.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        Self {
            connections: self.connections - before.connections,
            list_requests: self.list_requests - before.list_requests,
            bytes_read: self.bytes_read - before.bytes_read,
            garbage: self.garbage - before.garbage,
        }
    }
}

impl fmt::Display for Counters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { connections, list_requests, bytes_read, garbage } = *self;
        let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
        write!(f, "{connections} new connections")?;
        if list_requests > 0 {
            write!(f, ", {list_requests} list requests, {:.1} MiB read", mib(bytes_read))?;
        }
        if garbage > 0 {
            write!(f, ", {:.0} MiB of garbage", mib(garbage))?;
        }
        Ok(())
    }
}

#[derive(Debug, Default)]
struct Shared {
    stop: AtomicBool,
    connections: AtomicU64,
    list_requests: AtomicU64,
    bytes_read: AtomicU64,
    garbage: AtomicU64,
}

impl Shared {
    fn must_stop(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// A client that misbehaves in a thread of its own until it is dropped. It reconnects at once whenever its connection ends.
#[derive(Debug)]
pub struct AbusiveClient {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl AbusiveClient {
    /// Starts the thread.
    pub fn start(behaviour: Behaviour, gateway: SocketAddrV4, comp_id: &str) -> anyhow::Result<Self> {
        let shared = Arc::<Shared>::default();
        let mut worker = Worker {
            behaviour,
            gateway,
            comp_id: comp_id.to_owned(),
            session: None,
            clock: Clock::start(),
            shared: Arc::clone(&shared),
        };
        let thread = std::thread::Builder::new().name("abuser".to_owned()).spawn(move || worker.run());
        Ok(Self { shared, thread: Some(thread.context("cannot start a thread")?) })
    }

    /// Its counters since the start.
    #[must_use]
    pub fn counters(&self) -> Counters {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let Shared { connections, list_requests, bytes_read, garbage, .. } = &*self.shared;
        Counters {
            connections: count(connections),
            list_requests: count(list_requests),
            bytes_read: count(bytes_read),
            garbage: count(garbage),
        }
    }
}

impl Drop for AbusiveClient {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // A panic of the thread changes nothing: the client has stopped.
            let _ = thread.join();
        }
    }
}

struct Worker {
    behaviour: Behaviour,
    gateway: SocketAddrV4,
    comp_id: String,
    /// The session outlives its connections, and requests the messages that it has missed.
    session: Option<FixClient>,
    clock: Clock,
    shared: Arc<Shared>,
}

impl Worker {
    fn run(&mut self) {
        let garbage = garbage();
        while !self.shared.must_stop() {
            // An error means that the gateway has closed the connection, as it should.
            let _ = match self.behaviour {
                Behaviour::Reads => self.request_lists(usize::MAX),
                Behaviour::ReadsSlowly => self.request_lists(SLOW_BYTES_PER_TURN),
                Behaviour::NeverReads => self.request_lists(0),
                Behaviour::Garbage => self.log_on().and_then(|()| self.send_garbage(&garbage)),
                Behaviour::GarbageFirst => self.send_garbage(&garbage),
            };
        }
    }

    fn log_on(&mut self) -> io::Result<()> {
        let stream = connect(self.gateway, Ipv4Addr::LOCALHOST, Some(RECEIVE_BUFFER))?;
        self.shared.connections.fetch_add(1, Ordering::Relaxed);
        stream.set_read_timeout(Some(TURN))?;
        stream.set_write_timeout(Some(WRITE_TIMEOUT))?;
        let now = self.clock.now();
        let session = match &mut self.session {
            Some(session) => {
                session.reconnect(now, stream)?;
                session
            }
            none => none.insert(FixClient::new(now, stream, Config::initiator(&self.comp_id, EXCHANGE))?),
        };
        let mut buffer = vec![0; 4 << 10];
        while !session.is_logged_on() && !self.shared.must_stop() {
            session.receive(self.clock.now(), &mut buffer)?;
            session.handle_timeouts(self.clock.now())?;
        }
        Ok(())
    }

    /// Requests lists, and reads at most this number of bytes in a turn.
    fn request_lists(&mut self, bytes_per_turn: usize) -> io::Result<()> {
        self.log_on()?;
        let Self { session: Some(session), behaviour, shared, clock, .. } = self else { return Ok(()) };
        session.stream().set_nonblocking(true)?;
        let mut buffer = vec![0; bytes_per_turn.min(GARBAGE_BYTES)];
        // The number of received messages once all requests are answered.
        let mut expected = session.received();
        while !shared.must_stop() {
            let now = clock.now();
            for _ in 0..LIST_REQUESTS_PER_TURN {
                if *behaviour == Behaviour::Reads && expected >= session.received() + MAX_UNANSWERED {
                    break;
                }
                expected += 1;
                session.send(now, msg_type::SECURITY_LIST_REQUEST, |fields| {
                    fields.str(tags::SECURITY_REQ_ID, "all");
                    fields.char(tags::SECURITY_LIST_REQUEST_TYPE, '4');
                })?;
                shared.list_requests.fetch_add(1, Ordering::Relaxed);
            }
            let mut remaining = bytes_per_turn;
            while remaining > 0 {
                let limit = remaining.min(buffer.len());
                let bytes_read = session.receive(now, &mut buffer[..limit])?;
                shared.bytes_read.fetch_add(bytes_read as u64, Ordering::Relaxed);
                remaining = if bytes_read == 0 { 0 } else { remaining - bytes_read };
            }
            std::thread::park_timeout(TURN);
        }
        Ok(())
    }

    /// Sends garbage over the session's connection, or over a new one without a logon, for as long as the gateway accepts it.
    fn send_garbage(&mut self, garbage: &[u8]) -> io::Result<()> {
        let mut unauthenticated;
        let stream = match &mut self.session {
            Some(session) => session.stream(),
            None => {
                unauthenticated = connect(self.gateway, Ipv4Addr::LOCALHOST, Some(RECEIVE_BUFFER))?;
                self.shared.connections.fetch_add(1, Ordering::Relaxed);
                unauthenticated.set_write_timeout(Some(WRITE_TIMEOUT))?;
                &mut unauthenticated
            }
        };
        while !self.shared.must_stop() {
            match stream.write(garbage) {
                Ok(count) => {
                    self.shared.garbage.fetch_add(count as u64, Ordering::Relaxed);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Random bytes with beginnings of messages among them.
fn garbage() -> Vec<u8> {
    let mut random = SmallRng::seed_from_u64(1);
    let mut bytes = Vec::with_capacity(GARBAGE_BYTES);
    while bytes.len() < GARBAGE_BYTES {
        let random_bytes = random.random_range(1..400);
        bytes.extend((0..random_bytes).map(|_| random.random::<u8>()));
        bytes.extend_from_slice(b"8=FIX.4.4\x019=60\x0135=D\x01");
    }
    bytes.truncate(GARBAGE_BYTES);
    bytes
}
