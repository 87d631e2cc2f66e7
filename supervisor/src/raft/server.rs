//! Receives the requests of the other supervisors and passes them to openraft.

use super::client::Peers;
use super::connection::{Connection, Hello, Refusal, Reply, Request};
use super::leadership::LeadershipView;
use super::lineage::{Lineage, PeerLog};
use super::membership::is_empty;
use super::rejoin::{RaftState, Stage};
use super::state_machine::MAX_SNAPSHOT_LEN;
use super::types::Raft;
use cluster::Hearing;
use openraft::error::{InstallSnapshotError, RaftError, SnapshotMismatch};
use openraft::raft::{InstallSnapshotRequest, VoteResponse};
use seal::ChannelError;
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The maximum number of connections. Each other supervisor needs up to four: for entries, snapshots, votes
/// and digests.
const MAX_CONNECTIONS: usize = 64;
/// The time limit for the hello of a new connection.
const HELLO_LIMIT: Duration = Duration::from_secs(2);
/// The time limit for the next request, and for sending a reply. A leader sends a request every heartbeat.
const IDLE_LIMIT: Duration = Duration::from_secs(30);
/// The pause after the system failed to accept a connection, usually since too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The state that all connections share.
pub(super) struct Server {
    pub(super) peers: Arc<Peers>,
    pub(super) raft: Raft,
    pub(super) view: Arc<LeadershipView>,
    /// The number of refused connections.
    pub(super) rejected: Arc<AtomicU64>,
}

impl Server {
    /// Accepts connections until the runtime ends.
    pub(super) async fn run(self: Arc<Self>, listener: TcpListener) {
        let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        loop {
            let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { return };
            match listener.accept().await {
                Ok((connection, from)) => {
                    let server = Arc::clone(&self);
                    tokio::spawn(async move {
                        match server.serve(connection, from).await {
                            Err(error) if ChannelError::from_io(&error).is_some() => {
                                server.reject(from, &error);
                            }
                            Err(error) => tracing::debug!("the connection from {from} ended: {error}"),
                            Ok(()) => {}
                        }
                        drop(permit);
                    });
                }
                Err(error) => {
                    tracing::warn!("no connection of another supervisor can be accepted: {error}");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    async fn serve(&self, connection: TcpStream, from: SocketAddr) -> io::Result<()> {
        let key = self.peers.key.as_ref();
        let mut connection = timeout(HELLO_LIMIT, Connection::accept(connection, key)).await??;
        let hello: Hello = timeout(HELLO_LIMIT, connection.receive()).await??;
        if let Err(rejection) = self.peers.admit(hello) {
            self.reject(from, &rejection);
            // Closing a connection with unread data would reset it, and the refusal could be lost. So the
            // request is read first.
            let _ = timeout(HELLO_LIMIT, connection.receive::<Request>()).await?;
            return timeout(HELLO_LIMIT, connection.send_message(&Reply::Refused(rejection))).await?;
        }
        let mut lineage = None;
        loop {
            let request = timeout(IDLE_LIMIT, connection.receive()).await??;
            if let Request::Lineage(theirs) = request {
                lineage = theirs;
            }
            let is_inquiry = matches!(
                request,
                Request::IsEmpty | Request::Lineage(_) | Request::RaftState | Request::Fence(_)
            );
            if !is_inquiry && !self.admits(lineage).await? {
                self.reject(from, &Refusal::Lineage);
                return timeout(IDLE_LIMIT, connection.send_message(&Reply::Refused(Refusal::Lineage)))
                    .await?;
            }
            let Some(reply) = self.respond(request).await else { return Ok(()) };
            timeout(IDLE_LIMIT, connection.send_message(&reply)).await??;
        }
    }

    /// Whether to answer a Raft request from a peer with this lineage. Both control logs must stem from the
    /// same restore or recovery of the cluster, or from none.
    async fn admits(&self, theirs: Option<Lineage>) -> io::Result<bool> {
        let own = &self.peers.lineage;
        // A supervisor without a log joins the newest lineage that it meets, so an abandoned peer cannot
        // capture it. One that was just restored keeps the lineage that fits its logger's history.
        if let Some(theirs) = theirs.filter(|theirs| theirs.is_newer_than(own.get()))
            && !self.peers.is_restored
            && is_empty(&self.raft).await
        {
            own.advance_to(theirs);
        }
        if own.get() == theirs {
            // A supervisor with a newly created store may not answer Raft requests until it has queried its
            // peers. Wait briefly for that instead of failing the request. When a new cluster starts, this
            // saves an election timeout if a vote request arrives slightly too early.
            let mut stage = self.view.stage.subscribe();
            let accepts = timeout(self.peers.limit, stage.wait_for(Stage::accepts_entries)).await?;
            accepts.map(drop).map_err(io::Error::other)?;
        }
        // A recovery may have changed the lineage during the wait.
        Ok(own.get() == theirs)
    }

    /// Starts an election if this supervisor would make a good leader, and returns whether it has.
    async fn take_lead(&self) -> bool {
        self.view.hearing() == Hearing::Majority
            && self.view.has_joined()
            && self.raft.trigger().elect().await.is_ok()
    }

    /// Counts a rejected connection. Logs only when the count is a power of two, because a rejected
    /// supervisor keeps retrying.
    fn reject(&self, from: SocketAddr, why: &dyn Display) {
        let times = self.rejected.fetch_add(1, Ordering::Relaxed) + 1;
        if times.is_power_of_two() {
            tracing::warn!(times, "a supervisor at {from} is refused: {why}");
        }
    }

    /// Returns `None` if Raft has stopped.
    async fn respond(&self, request: Request) -> Option<Reply> {
        Some(match request {
            Request::Append(request) => {
                self.view.handle_append();
                Reply::Append(self.raft.append_entries(request).await)
            }
            // A supervisor that took part in a restore (and so has a lineage) never reports an empty log
            // here. Otherwise the peer could conclude that the cluster is brand new, and bootstrap a log that
            // is not tied to that restore.
            Request::IsEmpty => {
                Reply::IsEmpty(self.peers.lineage.get().is_none() && is_empty(&self.raft).await)
            }
            Request::Lineage(_) => {
                let is_empty = is_empty(&self.raft).await;
                Reply::Lineage(PeerLog { lineage: self.peers.lineage.get(), is_empty })
            }
            Request::TakeLead => Reply::TakeLead(self.take_lead().await),
            Request::TakeLeadIfApart(last) => {
                let can_win = self.raft.metrics().borrow().last_log_index >= last;
                Reply::TakeLead(can_win && !self.view.is_beside_sequencer() && self.take_lead().await)
            }
            Request::Fence(lineage) => Reply::Fenced(self.peers.lineage.advance_to(lineage)),
            Request::RaftState => {
                Reply::RaftState(RaftState::own(&self.raft, &self.peers, &self.view).await?)
            }
            Request::Digest(count) => Reply::Digest(self.view.agreement().digest(count)),
            Request::Vote(request) if self.view.stage.borrow().may_vote_for(request.last_log_id) => {
                Reply::Vote(self.raft.vote(request).await)
            }
            Request::Vote(_) => {
                let response = self.raft.vote(RaftState::probe()).await;
                Reply::Vote(response.map(|response| VoteResponse { vote_granted: false, ..response }))
            }
            Request::Install(request) => Reply::Install(match beyond_limit(&request) {
                Some(error) => Err(RaftError::APIError(error)),
                None => self.raft.install_snapshot(request).await,
            }),
        })
    }
}

/// Rejects a snapshot chunk that ends beyond `MAX_SNAPSHOT_LEN`. Otherwise openraft would allocate memory up
/// to the chunk's end.
fn beyond_limit(request: &InstallSnapshotRequest<super::types::Types>) -> Option<InstallSnapshotError> {
    let end = request.offset.saturating_add(request.data.len() as u64);
    let segment = |offset| openraft::SnapshotSegmentId { id: request.meta.snapshot_id.clone(), offset };
    (end > MAX_SNAPSHOT_LEN as u64).then(|| {
        InstallSnapshotError::SnapshotMismatch(SnapshotMismatch {
            expect: segment(0),
            got: segment(request.offset),
        })
    })
}
