//! One host of the baseline for throughput: the work that an order needs in a cluster of three processes, and nothing else.
//!
//! It checks and writes real FIX, stamps and multicasts batches of records of the exchange's sizes, checks each record's checksum once,
//! writes three logs and two journals of events, and reports once two logs have the order. Matching is a fixed time. It has no ids,
//! snapshots, seals, heartbeats, key, repair or failover: a lost datagram ends it.

use super::baseline::{member, sender};
use anyhow::{Context, bail, ensure};
use fix::tags::{self, msg_type};
use fix::{FieldTable, Fields, Header, Message, Scan, Version, Writer};
use node::{Clock, Idle, IdleStrategy};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddrV4, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::time::Duration;
use wire::Nanos;

pub(super) const HOSTS: u8 = 3;
/// The hosts below this one keep a journal of events.
const JOURNALS: u8 = 2;
/// Bytes of a frame, an event and an acknowledgement. A datagram of another length than the last one has frames.
const FRAME: usize = 160;
const EVENT: usize = 216;
const ACK: usize = 9;
const MAX_DATAGRAM: usize = 400 * FRAME;
/// Where a frame has its number, its host and session, whether it is a cancel and whether it trades, and its ClOrdID with its length.
const SEQ_AT: usize = 4;
const HOST_AT: usize = 12;
const SESSION_AT: usize = 13;
const CANCEL_AT: usize = 14;
const TRADES_AT: usize = 15;
const ID_AT: usize = 16;
/// What each engine spends on a command: an allowance for the book and the ids.
const MATCHING: Nanos = Nanos(600);
/// The sequencer waits for a host that is so many frames behind, so that its socket never overflows.
const MAX_LAG: u64 = 2_048;
const SYNC_INTERVAL: Duration = Duration::from_millis(50);
const READ_BUFFER: usize = 128 << 10;

type Frame = [u8; FRAME];

/// The options of a host.
#[derive(Clone, Debug, clap::Args)]
pub struct HostArgs {
    /// Its number, from 0. The first one is the sequencer.
    pub(super) host: u8,
    /// The address for clients.
    pub(super) listen: SocketAddrV4,
    /// The address of the sequencer.
    pub(super) stamp: SocketAddrV4,
    /// The group of frames and acknowledgements.
    pub(super) group: SocketAddrV4,
    /// The directory for its files.
    pub(super) directory: PathBuf,
}

fn seal(record: &mut [u8]) {
    let checksum = crc32fast::hash(&record[4..]);
    record[..4].copy_from_slice(&checksum.to_le_bytes());
}

fn is_intact(record: &[u8]) -> bool {
    record[..4] == crc32fast::hash(&record[4..]).to_le_bytes()
}

fn number_at(bytes: &[u8], at: usize) -> u64 {
    bytes[at..].first_chunk().map_or(0, |number| u64::from_le_bytes(*number))
}

fn unless_blocked<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
        other => other.map(Some),
    }
}

/// The sending side of a FIX session.
#[derive(Default)]
struct Replies {
    client: Vec<u8>,
    exchange: Vec<u8>,
    seq: u64,
    writer: Writer,
    output: Vec<u8>,
}

impl Replies {
    fn send(&mut self, now: Nanos, kind: &str, body: impl FnOnce(&mut Fields<'_>)) {
        self.seq += 1;
        let header = Header {
            begin_string: "FIX.4.4",
            msg_type: kind.as_bytes(),
            sender: &self.exchange,
            target: &self.client,
            seq: self.seq,
            sending_time: now,
            original_sending_time: None,
            possible_resend: false,
        };
        self.writer.write(&mut self.output, &header, body);
    }

    /// Writes an ExecutionReport with the fields of the exchange's.
    fn report(&mut self, now: Nanos, frame: &Frame, exec_type: char) {
        let seq = number_at(frame, SEQ_AT);
        self.send(now, msg_type::EXECUTION_REPORT, |fields| {
            fields.u64(tags::ORDER_ID, seq);
            fields.bytes(tags::CL_ORD_ID, &frame[ID_AT + 1..][..usize::from(frame[ID_AT])]);
            fields.u64(tags::EXEC_ID, seq);
            fields.char(tags::EXEC_TYPE, exec_type);
            fields.char(tags::ORD_STATUS, if exec_type == 'F' { '2' } else { exec_type });
            fields.u64(tags::ACCOUNT, 1);
            fields.str(tags::SYMBOL, "AMZN");
            for (tag, code) in [(tags::SIDE, '1'), (tags::ORD_TYPE, '2'), (tags::TIME_IN_FORCE, '0')] {
                fields.char(tag, code);
            }
            for tag in [tags::ORDER_QTY, tags::LEAVES_QTY, tags::CUM_QTY] {
                fields.u64(tag, 100);
            }
            for tag in [tags::PRICE, tags::AVG_PX] {
                fields.decimal(tag, 2_239_500, 4);
            }
            fields.timestamp(tags::TRANSACT_TIME, now);
        });
    }
}

struct Session {
    stream: TcpStream,
    input: Vec<u8>,
    filled: usize,
    replies: Replies,
}

/// The command of a request.
fn command(message: &Message<'_>, host: u8, session: u8) -> anyhow::Result<Frame> {
    let mut frame = [0; FRAME];
    let id = message.required(tags::CL_ORD_ID)?;
    ensure!(ID_AT + 1 + id.len() <= FRAME, "a ClOrdID is too long");
    message.decimal(tags::ORDER_QTY, 0)?;
    message.optional(tags::PRICE, |message, tag| message.decimal(tag, 4))?;
    message.timestamp(tags::SENDING_TIME)?;
    (frame[HOST_AT], frame[SESSION_AT]) = (host, session);
    frame[CANCEL_AT] = u8::from(message.msg_type() == msg_type::ORDER_CANCEL_REQUEST.as_bytes());
    frame[TRADES_AT] = u8::from(message.get(tags::TIME_IN_FORCE) == Some(b"3"));
    frame[ID_AT] = u8::try_from(id.len())?;
    frame[ID_AT + 1..][..id.len()].copy_from_slice(id);
    seal(&mut frame);
    Ok(frame)
}

struct Host<'a> {
    args: &'a HostArgs,
    clock: Clock,
    /// Sends, and receives the commands on the first host.
    socket: UdpSocket,
    group: UdpSocket,
    log: File,
    journal: Option<File>,
    /// `None` once the client is gone.
    sessions: Vec<Option<Session>>,
    table: FieldTable,
    stamped: u64,
    logged: u64,
    acknowledged: [u64; HOSTS as usize],
    /// The frames of this host's clients that wait for the commit.
    waiting: VecDeque<Frame>,
    datagram: Vec<u8>,
    batch: Vec<u8>,
}

impl Host<'_> {
    /// Sends the commands of all requests that have arrived to the sequencer.
    fn receive_requests(&mut self, now: Nanos, idle: &mut Idle) -> anyhow::Result<usize> {
        let mut work = 0;
        self.batch.clear();
        for (index, slot) in self.sessions.iter_mut().enumerate() {
            let Some(Session { stream, input, filled, replies }) = slot else { continue };
            match unless_blocked(stream.read(&mut input[*filled..])) {
                Ok(None) => continue,
                Ok(Some(count @ 1..)) => *filled += count,
                _ => {
                    idle.unwatch(&[stream.as_raw_fd()]);
                    *slot = None;
                    continue;
                }
            }
            work += 1;
            let mut at = 0;
            loop {
                let message = match fix::scan(&input[at..*filled], READ_BUFFER) {
                    Scan::Message { len } => self.table.parse(&input[at..at + len]),
                    Scan::Incomplete => break,
                    Scan::Garbled { reason, .. } => bail!("a client sent a garbled message: {reason}"),
                };
                at += message.bytes().len();
                Version::Fix44.dictionary().check(&message)?;
                if message.msg_type() == msg_type::LOGON.as_bytes() {
                    replies.client = message.required(tags::SENDER_COMP_ID)?.to_vec();
                    replies.exchange = message.required(tags::TARGET_COMP_ID)?.to_vec();
                    replies.send(now, msg_type::LOGON, |fields| fields.raw(b"98=0\x01108=120\x01"));
                } else {
                    self.batch.extend_from_slice(&command(&message, self.args.host, u8::try_from(index)?)?);
                }
            }
            input.copy_within(at..*filled, 0);
            *filled -= at;
        }
        for commands in self.batch.chunks(MAX_DATAGRAM) {
            self.socket.send_to(commands, self.args.stamp)?;
        }
        Ok(work)
    }

    /// Numbers one datagram of commands, and multicasts it.
    fn stamp(&mut self) -> anyhow::Result<usize> {
        if self.args.host != 0 || self.acknowledged.iter().any(|last| self.stamped - last > MAX_LAG) {
            return Ok(0);
        }
        let Some(len) = unless_blocked(self.socket.recv(&mut self.datagram))? else { return Ok(0) };
        for frame in self.datagram[..len].as_chunks_mut::<FRAME>().0 {
            ensure!(is_intact(frame), "a command is damaged");
            self.stamped += 1;
            frame[SEQ_AT..HOST_AT].copy_from_slice(&self.stamped.to_le_bytes());
            seal(frame);
        }
        self.socket.send_to(&self.datagram[..len], self.args.group)?;
        Ok(1)
    }

    /// Takes one datagram of the group. Frames are logged, acknowledged and executed.
    fn follow(&mut self) -> anyhow::Result<bool> {
        let Some(len) = unless_blocked(self.group.recv(&mut self.datagram))? else { return Ok(false) };
        let datagram = &self.datagram[..len];
        if len == ACK {
            *self.acknowledged.get_mut(usize::from(datagram[0])).context("an unknown host")? =
                number_at(datagram, 1);
            return Ok(true);
        }
        let frames = datagram.as_chunks::<FRAME>().0;
        for frame in frames {
            self.logged += 1;
            let is_next = is_intact(frame) && number_at(frame, SEQ_AT) == self.logged;
            ensure!(is_next, "the baseline has lost a datagram: raise net.core.rmem_max to 4 MiB");
        }
        self.log.write_all(datagram)?;
        let mut ack = [self.args.host; ACK];
        ack[1..].copy_from_slice(&self.logged.to_le_bytes());
        self.socket.send_to(&ack, self.args.group)?;

        let matched_at = self.clock.now().saturating_add(Nanos(MATCHING.0 * frames.len() as u64));
        while self.clock.now() < matched_at {}
        self.waiting.extend(frames.iter().filter(|frame| frame[HOST_AT] == self.args.host));
        if let Some(journal) = &mut self.journal {
            self.batch.clear();
            for frame in frames {
                for _ in 0..=2 * frame[TRADES_AT] {
                    let mut event = [0; EVENT];
                    event[..FRAME].copy_from_slice(frame);
                    seal(&mut event);
                    self.batch.extend_from_slice(&event);
                }
            }
            journal.write_all(&self.batch)?;
        }
        Ok(true)
    }

    /// Reports what is committed. Returns whether a socket is full.
    fn report(&mut self, now: Nanos) -> bool {
        let mut acknowledged = self.acknowledged;
        acknowledged.sort_unstable();
        let committed = self.waiting.partition_point(|frame| number_at(frame, SEQ_AT) <= acknowledged[1]);
        for frame in self.waiting.drain(..committed) {
            let Some(Session { replies, .. }) = &mut self.sessions[usize::from(frame[SESSION_AT])] else {
                continue;
            };
            replies.report(now, &frame, if frame[CANCEL_AT] == 1 { '4' } else { '0' });
            (0..2 * frame[TRADES_AT]).for_each(|_| replies.report(now, &frame, 'F'));
        }
        let mut is_full = false;
        for Session { stream, replies: Replies { output, .. }, .. } in self.sessions.iter_mut().flatten() {
            if !output.is_empty() {
                // The next read notices a broken connection.
                output.drain(..stream.write(output).unwrap_or(0));
                is_full |= !output.is_empty();
            }
        }
        is_full
    }
}

/// Runs a host until its process is killed.
pub(super) fn run(args: &HostArgs) -> anyhow::Result<()> {
    let create = |name: &str| File::create(args.directory.join(format!("{name}-{}", args.host)));
    let (log, journal) = (create("log")?, (args.host < JOURNALS).then(|| create("events")).transpose()?);
    let files = journal.iter().chain([&log]).map(File::try_clone).collect::<io::Result<Vec<_>>>()?;
    std::thread::spawn(move || {
        while files.iter().all(|file| file.sync_data().is_ok()) {
            std::thread::park_timeout(SYNC_INTERVAL);
        }
    });
    let socket = sender(if args.host == 0 { args.stamp } else { SocketAddrV4::new(*args.stamp.ip(), 0) })?;
    let group = member(args.group)?;
    // This comes last: a host that accepts clients receives every frame.
    let listener = TcpListener::bind(args.listen)?;
    listener.set_nonblocking(true)?;
    socket.set_nonblocking(true)?;
    group.set_nonblocking(true)?;
    let mut idle =
        Idle::new(IdleStrategy::Block, &[listener.as_raw_fd(), socket.as_raw_fd(), group.as_raw_fd()])?;
    let mut host = Host {
        args,
        clock: Clock::start(),
        socket,
        group,
        log,
        journal,
        sessions: Vec::new(),
        table: FieldTable::new(),
        stamped: 0,
        logged: 0,
        acknowledged: [0; HOSTS as usize],
        waiting: VecDeque::new(),
        datagram: vec![0; MAX_DATAGRAM],
        batch: Vec::new(),
    };
    let mut accept_at = Nanos(0);
    loop {
        let now = host.clock.now();
        if now >= accept_at {
            accept_at = now.saturating_add(Nanos::from_millis(50));
            while let Some((stream, _)) = unless_blocked(listener.accept())? {
                stream.set_nodelay(true)?;
                stream.set_nonblocking(true)?;
                idle.watch(&[stream.as_raw_fd()]);
                let (input, replies) = (vec![0; READ_BUFFER], Replies::default());
                host.sessions.push(Some(Session { stream, input, filled: 0, replies }));
            }
        }
        let mut work = host.receive_requests(now, &mut idle)? + host.stamp()?;
        while host.follow()? {
            work += 1;
        }
        let deadline = if host.report(now) { now.saturating_add(Nanos::MILLI) } else { accept_at };
        idle.idle(work, now, Some(deadline))?;
    }
}
