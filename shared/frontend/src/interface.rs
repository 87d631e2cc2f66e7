//! What a gateway asks of its application.

use crate::{CommandSender, ShedOrders};
use archive::{FetchedReports, ReportRange, SnapshotMetadata};
use cluster::{Message, StreamState};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use wire::{Event, FrameError, Incarnation, Nanos, NodeId, Outbound, Rules};

/// The sessions of a gateway's clients. It does no I/O, so the simulator runs it too.
pub trait Frontend: Send + 'static {
    /// The kinds of commands whose latency the metrics show.
    const TIMED_KINDS: RangeInclusive<u8>;

    /// It sends all commands through this. The gateway tells it of incarnations, commits and overload.
    fn commands(&self) -> &CommandSender;

    /// See [`Frontend::commands`].
    fn commands_mut(&mut self) -> &mut CommandSender;

    /// Takes an event of a client's connection.
    fn handle_client(&mut self, now: Nanos, connection: ConnectionId, event: ClientEvent<'_>, out: Out<'_>);

    /// Whether it can take more of a client's bytes. If not, it is asked again in each cycle.
    fn may_read(&mut self, _now: Nanos, _connection: ConnectionId) -> bool {
        true
    }

    /// Takes the next event whose cause is committed. Answers are sent by [`Frontend::do_work`].
    fn handle_event(&mut self, now: Nanos, event: &Event<'_>) -> Result<(), FrameError>;

    /// Takes the answer to a [`SessionOutput::Fetch`].
    fn handle_fetched(&mut self, now: Nanos, fetched: &FetchedReports) -> Result<(), FrameError>;

    /// Takes a message of the control group.
    fn handle_control(&mut self, _now: Nanos, _from: NodeId, _message: &Message) {}

    /// Called in each cycle, before its events.
    fn set_restrictions(&mut self, now: Nanos, restrictions: Restrictions, out: Out<'_>);

    /// Ends a cycle, and returns how much was done. Engines have executed its commands up to the number `answered`.
    fn do_work(&mut self, now: Nanos, answered: u64, out: Out<'_>) -> usize;

    /// Whether a cycle can be left out if nothing has come from the cluster.
    fn is_idle(&self, now: Nanos) -> bool;

    /// When it has work though nothing comes.
    fn next_deadline(&self) -> Option<Nanos>;

    /// Its state, for the gateway.
    fn status(&self) -> FrontendStatus<'_>;

    /// Whether [`Frontend::restore`] can read a snapshot. The error is a reason for people.
    fn check_snapshot(snapshot: &SnapshotMetadata) -> Result<(), String>;

    /// Begins with a snapshot instead of the events before it.
    fn restore(&mut self, snapshot: &SnapshotMetadata) -> anyhow::Result<()>;

    /// The gateway was away for longer than every log reaches. Ends all sessions, and forgets the log and its incarnation.
    fn restart(&mut self, now: Nanos, out: Out<'_>);

    /// Accepts no more requests. [`Frontend::handle_shutdown`] follows once the others are answered.
    fn begin_shutdown(&mut self, now: Nanos);

    /// Ends all sessions.
    fn handle_shutdown(&mut self, now: Nanos, out: Out<'_>);

    /// The gateway's thread has started, and waits with this.
    fn on_start(&mut self, _idle: &node::Idle) {}

    /// The clients' connections are closed, and the gateway ends.
    fn close(&mut self) {}
}

/// Why a gateway accepts less than it could.
#[derive(Clone, Copy, Debug, Default)]
pub struct Restrictions {
    /// Engines differ, and it is not decided which one is right.
    pub is_halted: bool,
    /// An operator wants its clients at other gateways.
    pub is_drained: bool,
}

/// The state of a frontend.
#[derive(Clone, Copy, Debug)]
pub struct FrontendStatus<'a> {
    /// The log has opened this incarnation, so clients can be served.
    pub is_open: bool,
    /// The clients that it serves.
    pub sessions: usize,
    /// Their requests without an answer.
    pub unanswered: usize,
    /// The last event that it has taken.
    pub last_event: Outbound,
    /// See [`StreamState::cluster_rules`].
    pub cluster_rules: Rules,
    /// The requests that it has rejected by itself.
    pub shed: &'a ShedOrders,
}

/// The number of a client's TCP connection. It is never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConnectionId(pub u64);

/// What happened on a client's connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientEvent<'a> {
    /// A client has connected from this address.
    Connected(IpAddr),
    /// The client's certificate was verified. It names these CompIDs, and the client can log on as no other.
    Certified(Vec<String>),
    /// There are more connections than allowed: one that has not logged on is to be closed.
    ConnectionLimitExceeded,
    /// The client has sent these bytes.
    Received(&'a [u8]),
    /// The connection accepts no more bytes until the client reads (true), or accepts them again (false).
    SendBlocked(bool),
    /// More bytes wait for the client than allowed.
    SendBufferExceeded,
    /// The connection is lost.
    Disconnected,
}

/// What the sessions want done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionOutput<'a> {
    /// Send this command to the sequencer. It has the next number of this gateway instance.
    Command(&'a [u8]),
    /// Send these bytes to a client.
    Transmit(ConnectionId, &'a [u8]),
    /// Send what still waits, then close the connection. No more events of it are reported.
    Close(ConnectionId),
    /// Fetch these events from the log, which stand at this event at the latest, and hand them to
    /// [`ClientSessions::handle_fetched`].
    Fetch(ReportRange, Outbound),
}

/// Identifies a command of a gateway in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CommandId {
    /// The incarnation that sent it.
    pub incarnation: Incarnation,
    /// Its number in that incarnation.
    pub number: u64,
}

/// Takes the outputs of a call.
pub type Out<'o> = &'o mut dyn FnMut(SessionOutput<'_>);

impl CommandId {
    /// The last command of a gateway in the stream.
    #[must_use]
    pub fn last_of(gateway: NodeId, stream: &StreamState) -> Option<Self> {
        let (_, progress) = stream.gateways().find(|(node, _)| *node == gateway)?;
        Some(Self { incarnation: progress.incarnation, number: progress.last })
    }
}
