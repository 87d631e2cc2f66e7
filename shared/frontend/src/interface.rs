//! The interface between a gateway and its application.
//!
//! The gateway passes in client events and committed cluster events. The application responds with
//! [`SessionOutput`] values instead of doing I/O, so the same code runs in production and in the simulator.

use crate::{CommandSender, ShedOrders};
use archive::{FetchedReports, ReportRange, SnapshotMetadata};
use cluster::{Message, StreamState};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use wire::{Event, FrameError, Incarnation, Nanos, NodeId, Outbound, Rules, SessionId};

/// An application's client sessions, as driven by a gateway. Implementations do no I/O, so that the simulator
/// can run them too.
pub trait Frontend: Send + 'static {
    /// The range of command kinds for which the gateway measures latency and publishes it as a metric.
    const TIMED_KINDS: RangeInclusive<u8>;

    /// What clients and operators are told while the cluster's rules are below [`Rules::FLOOR`].
    const BELOW_FLOOR: &'static str;

    /// The sender through which the frontend submits all commands. The gateway updates it with its own
    /// incarnation number, with the commands that have committed, and with the cluster's overload state.
    fn commands(&self) -> &CommandSender;

    /// Mutable access to the sender returned by [`Frontend::commands`].
    fn commands_mut(&mut self) -> &mut CommandSender;

    /// Handles an event on a client connection.
    fn handle_client(&mut self, now: Nanos, connection: ConnectionId, event: ClientEvent<'_>, out: Out<'_>);

    /// Whether the frontend can accept more input from this connection. If not, the gateway pauses reading
    /// and asks again in each duty cycle.
    fn may_read(&mut self, _now: Nanos, _connection: ConnectionId) -> bool {
        true
    }

    /// Handles the next event whose originating command has committed. Responses are sent later, by
    /// [`Frontend::do_work`].
    fn handle_event(&mut self, now: Nanos, event: &Event<'_>) -> Result<(), FrameError>;

    /// Handles the events requested by a [`SessionOutput::Fetch`].
    fn handle_fetched(&mut self, now: Nanos, fetched: &FetchedReports) -> Result<(), FrameError>;

    /// Handles a cluster control message, such as a heartbeat.
    fn handle_control(&mut self, _now: Nanos, _from: NodeId, _message: &Message) {}

    /// Sets whether the gateway is halted, closed or draining. Called in each duty cycle, before events are
    /// delivered.
    fn set_restrictions(&mut self, now: Nanos, restrictions: Restrictions, out: Out<'_>);

    /// Does the pending work at the end of a duty cycle, and returns the number of work items. `answered` is
    /// the number of this gateway's last command that an engine has executed.
    fn do_work(&mut self, now: Nanos, answered: u64, out: Out<'_>) -> usize;

    /// Whether the gateway may skip a duty cycle if nothing has arrived from the cluster.
    fn is_idle(&self, now: Nanos) -> bool;

    /// Whether a client of this gateway may be waiting for events that are addressed to `session`. If this
    /// returns false, the gateway does not wake up for the commit of such events, and may deliver them up to
    /// two leader heartbeats late.
    fn awaits_events_of(&self, _session: SessionId) -> bool {
        true
    }

    /// When the frontend's next timer expires, if one is set.
    fn next_deadline(&self) -> Option<Nanos>;

    /// Returns a summary of the frontend's state.
    fn status(&self) -> FrontendStatus<'_>;

    /// Checks that [`Frontend::restore`] can read the snapshot. The error is a human-readable reason.
    fn check_snapshot(snapshot: &SnapshotMetadata) -> Result<(), String>;

    /// Initializes the frontend from a snapshot, instead of replaying the events before it.
    fn restore(&mut self, snapshot: &SnapshotMetadata) -> anyhow::Result<()>;

    /// Called when the gateway has fallen further behind than any log retains. Ends all sessions, and
    /// discards the incarnation and all state derived from the log.
    fn restart(&mut self, now: Nanos, out: Out<'_>);

    /// Stops accepting requests. The gateway calls [`Frontend::handle_shutdown`] once the outstanding ones
    /// are answered.
    fn begin_shutdown(&mut self, now: Nanos);

    /// Ends all sessions.
    fn handle_shutdown(&mut self, now: Nanos, out: Out<'_>);

    /// Called when the gateway's thread starts, with the waker through which helper threads request a cycle.
    fn on_start(&mut self, _waker: &node::Waker) {}

    /// Called when the gateway exits, after all client connections are closed.
    fn close(&mut self) {}
}

/// Conditions other than overload that restrict what a gateway accepts.
#[derive(Clone, Copy, Debug, Default)]
pub struct Restrictions {
    /// The engines have diverged, and the faulty one has not been identified yet.
    pub is_halted: bool,
    /// An operator is draining this gateway, so its clients should move to other gateways.
    pub is_drained: bool,
    /// The cluster waits for an operator to open it, so nothing that could trade or pay may be admitted.
    pub closure: Option<cluster::Closure>,
}

/// The state of a frontend.
#[derive(Clone, Copy, Debug)]
pub struct FrontendStatus<'a> {
    /// Whether the `GatewayOpen` command that announces this start of the gateway has committed, so that
    /// clients can be served.
    pub is_open: bool,
    /// The number of active client sessions.
    pub sessions: usize,
    /// The number of client requests that await a response.
    pub unanswered: usize,
    /// The number of the last event handled.
    pub last_event: Outbound,
    /// The rules version that governs cluster-level behaviour, such as digests and the datagram format; see
    /// [`StreamState::cluster_rules`].
    pub cluster_rules: Rules,
    /// Counts of the requests that the frontend rejected because of overload or a halt.
    pub shed: &'a ShedOrders,
}

/// Identifies a client's TCP connection. A process never reuses an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConnectionId(pub u64);

/// What happened on a client's connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientEvent<'a> {
    /// A client has connected from this address.
    Connected(IpAddr),
    /// The client's certificate was verified. It names these CompIDs, and the client can log on as no other.
    Certified(Vec<String>),
    /// There are more connections than allowed. The frontend may close one that has not logged on. If it
    /// closes none, the new connection is dropped and reported as [`Self::Disconnected`].
    ConnectionLimitExceeded,
    /// The client has sent these bytes.
    Received(&'a [u8]),
    /// The connection accepts no more bytes until the client reads (true), or accepts them again (false).
    /// True is repeated whenever the client has read only a part of what waits.
    SendBlocked(bool),
    /// The output buffered for this client has exceeded its limit.
    SendBufferExceeded,
    /// The connection is lost.
    Disconnected,
}

/// An action that the frontend asks the gateway to perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionOutput<'a> {
    /// Send this command to the sequencer. It already carries this gateway instance's next command number.
    Command(&'a [u8]),
    /// Send these bytes to a client.
    Transmit(ConnectionId, &'a [u8]),
    /// Flush the buffered output, then close the connection. No further events are reported for it.
    Close(ConnectionId),
    /// Fetch this range of a session's events from the log, and pass them to [`Frontend::handle_fetched`].
    /// The second field is an upper bound on their event numbers.
    Fetch(ReportRange, Outbound),
}

/// Identifies a command of a gateway in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CommandId {
    /// The gateway incarnation that sent the command.
    pub incarnation: Incarnation,
    /// The command's number within that incarnation.
    pub number: u64,
}

/// The callback through which a frontend emits its outputs.
pub type Out<'o> = &'o mut dyn FnMut(SessionOutput<'_>);

impl CommandId {
    /// Returns the id of the last command from `gateway` in the sequenced log, as summarized by `stream`.
    #[must_use]
    pub fn last_of(gateway: NodeId, stream: &StreamState) -> Option<Self> {
        let (_, progress) = stream.gateways().find(|(node, _)| *node == gateway)?;
        Some(Self { incarnation: progress.incarnation, number: progress.last })
    }
}
