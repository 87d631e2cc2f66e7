//! Sends Raft's requests to the other supervisors, on connections that are opened when they are needed.

use super::agreement::Digest;
use super::config::RaftLogConfig;
use super::connection::{Connection, Hello, PROTOCOL, Refusal, Reply, Request, encode_frame};
use super::lineage::{Lineage, OwnLineage, PeerLog};
use super::rejoin::RaftState;
use super::types::Types;
use openraft::EmptyNode;
use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Timeout, Unreachable};
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use seal::Key;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

/// The pause before connecting again to a supervisor that refused this one.
const PAUSE_AFTER_REJECTION: Duration = Duration::from_secs(1);

/// A request's timeout grows by one base timeout for each block of this many bytes.
const SLOWEST_BYTES_PER_LIMIT: usize = 256 << 10;

/// The state of another supervisor that all connections to it share.
struct Peer {
    address: SocketAddr,
    /// The result of the last attempt, so that only changes are logged.
    reachable: AtomicBool,
}

/// The identity of this supervisor and the addresses of the others.
pub(super) struct Peers {
    cluster: u64,
    pub(super) key: Option<Key>,
    pub(super) node: u64,
    pub(super) lineage: OwnLineage,
    /// Whether a restore has just prepared the directory. If so, this supervisor has never voted in the
    /// restored cluster, and cannot have lost any Raft state.
    pub(super) is_restored: bool,
    pause: Duration,
    /// The base timeout for a request, including the time to connect.
    pub(super) limit: Duration,
    by_id: BTreeMap<u64, Peer>,
}

impl Peers {
    pub(super) fn new(config: &RaftLogConfig, lineage: OwnLineage, is_restored: bool) -> Self {
        let RaftLogConfig { cluster, key, node, peers, timing, .. } = config;
        let peer = |address: &SocketAddr| Peer { address: *address, reachable: AtomicBool::new(true) };
        let by_id = peers.iter().map(|(id, address)| (u64::from(id.0), peer(address))).collect();
        Self {
            cluster: *cluster,
            key: *key,
            node: u64::from(node.0),
            lineage,
            is_restored,
            pause: timing.heartbeat,
            limit: timing.election_max,
            by_id,
        }
    }

    /// All configured supervisors, this one included.
    pub(super) fn ids(&self) -> impl Iterator<Item = u64> {
        self.by_id.keys().copied()
    }

    /// Validates a peer's `Hello`: protocol version, cluster, target and sender.
    pub(super) fn admit(&self, hello: Hello) -> Result<(), Refusal> {
        if hello.protocol != PROTOCOL {
            return Err(Refusal::Protocol { theirs: hello.protocol, ours: PROTOCOL });
        }
        if hello.cluster != self.cluster {
            return Err(Refusal::Cluster { theirs: hello.cluster, ours: self.cluster });
        }
        if hello.to != self.node {
            return Err(Refusal::Target { wanted: hello.to, this: self.node });
        }
        if hello.from == self.node || !self.by_id.contains_key(&hello.from) {
            return Err(Refusal::Stranger(hello.from));
        }
        Ok(())
    }
}

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
enum CallError {
    #[error("the configuration has no address for supervisor {0}")]
    NoAddress(u64),
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("it refuses this supervisor: {0}")]
    Rejected(#[from] Refusal),
    #[error("it refused this supervisor less than a second ago")]
    RecentlyRejected,
    #[error("no answer within {0:?}")]
    Late(Duration),
    #[error("its reply does not match the request")]
    Mismatch,
}

/// Creates a [`Client`] for each task of openraft that sends requests.
pub(super) struct Clients(pub(super) Arc<Peers>);

impl RaftNetworkFactory<Types> for Clients {
    type Network = Client;

    async fn new_client(&mut self, target: u64, _: &EmptyNode) -> Client {
        Client::new(Arc::clone(&self.0), target)
    }
}

/// Sends requests to one supervisor, one at a time.
pub(super) struct Client {
    peers: Arc<Peers>,
    target: u64,
    /// The idle connection. A request takes it and puts it back after the reply.
    connection: Option<Connection>,
    /// The in-flight request and the task that sends it. openraft waits for only one heartbeat interval,
    /// which is too short to connect to a distant host. The task therefore outlives that wait, and the next
    /// attempt reuses its connection or its reply.
    pending: Option<(Vec<u8>, JoinHandle<Exchanged>)>,
    paused_until: Option<Instant>,
}

type Exchanged = Result<(Connection, Reply), CallError>;
type Failed<E> = RPCError<u64, EmptyNode, RaftError<u64, E>>;

impl Client {
    pub(super) const fn new(peers: Arc<Peers>, target: u64) -> Self {
        Self { peers, target, connection: None, pending: None, paused_until: None }
    }

    /// Asks whether the peer has no log yet. Returns `None` if it does not respond.
    pub(super) async fn is_empty(&mut self) -> Option<bool> {
        match self.call(&Request::IsEmpty, self.peers.limit).await {
            Ok(Reply::IsEmpty(is_empty)) => Some(is_empty),
            _ => None,
        }
    }

    /// Asks for the peer's lineage (which restore of the cluster its log stems from) and whether its log is
    /// empty. Returns `None` if it does not respond.
    pub(super) async fn log(&mut self) -> Option<PeerLog> {
        match self.ask(&Request::Lineage(self.peers.lineage.get())).await? {
            Reply::Lineage(log) => Some(log),
            _ => None,
        }
    }

    /// Asks for the peer's Raft vote and the end of its log.
    pub(super) async fn standing(&mut self) -> Option<RaftState> {
        match self.ask(&Request::RaftState).await? {
            Reply::RaftState(standing) => Some(standing),
            _ => None,
        }
    }

    /// Asks for the digest of the peer's first `count` applied records.
    pub(super) async fn digest(&mut self, count: usize) -> Option<Digest> {
        match self.ask(&Request::Digest(count)).await? {
            Reply::Digest(digest) => Some(digest),
            _ => None,
        }
    }

    /// Sends a request without logging a failure, since the caller polls peers that may be down.
    async fn ask(&mut self, request: &Request) -> Option<Reply> {
        timeout(self.peers.limit, self.exchange(request)).await.ok()?.ok()
    }

    /// Asks the peer to take over as Raft leader. Returns whether it started an election.
    pub(super) async fn offer_lead(&mut self) -> bool {
        matches!(self.call(&Request::TakeLead, self.peers.limit).await, Ok(Reply::TakeLead(true)))
    }

    /// Asks the peer to take over as Raft leader unless it is on the leading sequencer's host, or its log ends
    /// before `last`. Returns whether it started an election.
    pub(super) async fn offer_lead_if_apart(&mut self, last: Option<u64>) -> bool {
        matches!(self.ask(&Request::TakeLeadIfApart(last)).await, Some(Reply::TakeLead(true)))
    }

    /// Asks the peer to adopt the lineage of a recovery. Returns whether it has stored that or a newer one.
    pub(super) async fn fence(&mut self, lineage: Lineage) -> bool {
        matches!(self.ask(&Request::Fence(lineage)).await, Some(Reply::Fenced(true)))
    }

    async fn call(&mut self, request: &Request, limit: Duration) -> Result<Reply, CallError> {
        let result = match timeout(limit, self.exchange(request)).await {
            Ok(result) => result,
            Err(_) => Err(CallError::Late(limit)),
        };
        let Some(peer) = self.peers.by_id.get(&self.target) else { return result };
        match &result {
            Ok(_) if !peer.reachable.swap(true, Ordering::Relaxed) => {
                tracing::info!(
                    "supervisor {} at {} answers again",
                    self.target,
                    seal::names::display(peer.address)
                );
            }
            Err(error) if peer.reachable.swap(false, Ordering::Relaxed) => {
                tracing::warn!(
                    "supervisor {} at {} cannot be reached: {error}",
                    self.target,
                    seal::names::display(peer.address)
                );
            }
            _ => {}
        }
        result
    }

    async fn exchange(&mut self, request: &Request) -> Result<Reply, CallError> {
        if self.paused_until.is_some_and(|until| clock_now() < until) {
            return Err(CallError::RecentlyRejected);
        }
        let bytes = encode_frame(request)?;
        loop {
            let (sent, task) = self.pending.get_or_insert_with(|| {
                let exchange =
                    exchange(Arc::clone(&self.peers), self.target, self.connection.take(), bytes.clone());
                (bytes.clone(), tokio::spawn(exchange))
            });
            // A request from an earlier, timed-out call may still be in flight. If it is identical to this
            // one, use its reply, which Raft cannot tell from a delayed reply. Otherwise wait for it only to
            // get the connection back, and then send this request.
            let is_own = *sent == bytes;
            let exchanged = task.await.unwrap_or_else(|error| Err(io::Error::other(error).into()));
            self.pending = None;
            let (connection, reply) = exchanged?;
            if let Reply::Refused(rejection) = reply {
                self.paused_until = Some(clock_now() + PAUSE_AFTER_REJECTION);
                return Err(rejection.into());
            }
            self.connection = Some(connection);
            if is_own {
                return Ok(reply);
            }
        }
    }

    fn failed<E: std::error::Error>(&self, error: &CallError, action: RPCTypes) -> Failed<E> {
        match *error {
            CallError::Late(timeout) => {
                RPCError::Timeout(Timeout { action, id: self.peers.node, target: self.target, timeout })
            }
            // openraft waits for `backoff` after this error, so an unreachable supervisor costs one attempt
            // per pause.
            _ => RPCError::Unreachable(Unreachable::new(error)),
        }
    }

    #[expect(clippy::result_large_err, reason = "the error is openraft's")]
    fn remote<T, E: std::error::Error>(
        &self,
        response: Result<T, RaftError<u64, E>>,
    ) -> Result<T, Failed<E>> {
        response.map_err(|error| RPCError::RemoteError(RemoteError::new(self.target, error)))
    }
}

/// Sends a request on the idle connection or on a new one, and receives the reply.
async fn exchange(peers: Arc<Peers>, target: u64, idle: Option<Connection>, request: Vec<u8>) -> Exchanged {
    let address = peers.by_id.get(&target).ok_or(CallError::NoAddress(target))?.address;
    let exchange = async {
        // If the connection was closed meanwhile, the request is sent again on a new one: Raft allows
        // duplicates. The same happens if a recovery has outdated the lineage that the connection declared.
        if let Some(connection) = idle
            && let Ok(exchanged) = send_and_receive(connection, &request).await
            && !matches!(exchanged, (_, Reply::Refused(Refusal::Lineage)))
        {
            return Ok(exchanged);
        }
        let mut connection = Connection::connect(address, peers.key.as_ref()).await?;
        let hello = Hello { protocol: PROTOCOL, cluster: peers.cluster, from: peers.node, to: target };
        connection.send_message(&hello).await?;
        let Some(lineage) = peers.lineage.get() else { return send_and_receive(connection, &request).await };
        connection.send_message(&Request::Lineage(Some(lineage))).await?;
        match send_and_receive(connection, &request).await? {
            (mut connection, Reply::Lineage(_)) => {
                connection.receive().await.map(|reply| (connection, reply))
            }
            rejected => Ok(rejected),
        }
    };
    // Scale the timeout with the request's size. In practice only snapshot chunks are large enough to matter.
    let limit = peers.limit * (1 + (request.len() / SLOWEST_BYTES_PER_LIMIT) as u32);
    Ok(timeout(limit, exchange).await.map_err(|_| CallError::Late(limit))?.map_err(explain_early_close)?)
}

/// The clock of tokio's timers.
fn clock_now() -> Instant {
    Instant::now()
}

/// Adds the probable cause to the error of a connection that was closed before the first reply.
fn explain_early_close(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => {
            io::Error::new(
                error.kind(),
                "it closed the connection at once: its log has the reason, which may be a different network.key",
            )
        }
        _ => error,
    }
}

async fn send_and_receive(mut connection: Connection, request: &[u8]) -> io::Result<(Connection, Reply)> {
    connection.send_frame(request).await?;
    let reply = connection.receive().await?;
    Ok((connection, reply))
}

impl RaftNetwork<Types> for Client {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, Failed<openraft::error::Infallible>> {
        match self.call(&Request::Append(request), option.hard_ttl()).await {
            Ok(Reply::Append(response)) => self.remote(response),
            Ok(_) => Err(self.failed(&CallError::Mismatch, RPCTypes::AppendEntries)),
            Err(error) => Err(self.failed(&error, RPCTypes::AppendEntries)),
        }
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, Failed<InstallSnapshotError>> {
        match self.call(&Request::Install(request), option.hard_ttl()).await {
            Ok(Reply::Install(response)) => self.remote(response),
            Ok(_) => Err(self.failed(&CallError::Mismatch, RPCTypes::InstallSnapshot)),
            Err(error) => Err(self.failed(&error, RPCTypes::InstallSnapshot)),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        option: RPCOption,
    ) -> Result<VoteResponse<u64>, Failed<openraft::error::Infallible>> {
        match self.call(&Request::Vote(request), option.hard_ttl()).await {
            Ok(Reply::Vote(response)) => self.remote(response),
            Ok(_) => Err(self.failed(&CallError::Mismatch, RPCTypes::Vote)),
            Err(error) => Err(self.failed(&error, RPCTypes::Vote)),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(self.peers.pause))
    }
}
