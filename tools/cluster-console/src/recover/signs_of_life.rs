//! Keeps a recovery from discarding the log of a voter that is missing but still alive.

use anyhow::bail;
use archive::{ClientError, HistoryClient};
use cluster::status::Detail;
use cluster::{QuorumLoss, Voter};
use std::io::ErrorKind;
use std::net::TcpStream;
use std::time::Duration;
use watch::monitor::ClusterMonitor;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Fails while a missing voter that may have a better log than the present loggers shows a sign of life. It
/// may be opening its log, or only its datagrams may be lost.
pub(super) fn check_that_votes_are_gone(monitor: &ClusterMonitor, short: &QuorumLoss) -> anyhow::Result<()> {
    let is_missing = |voter: &Voter| short.missing.contains(&voter.node) && !short.replaced.contains(voter);
    let describe =
        |voter: Voter| Some(format!("{} {}", monitor.name(voter.node), sign_of_life(monitor, voter)?));
    let alive: Vec<_> = short.voters.iter().filter(is_missing).filter_map(describe).collect();
    if alive.is_empty() {
        return Ok(());
    }
    bail!(
        "no loss is offered while a voting logger that may have a better log is alive: {}. Wait if it is starting, remove the cause \
         if it has ended, or let UDP pass (`lockstep status --network`). If it will never be of use, stop its process or its host, or \
         start it with an empty directory, and run this again; nothing was changed",
        alive.join("; ")
    )
}

/// Describes how a voter shows that it is alive. A logger with another incarnation or without any history is
/// not that voter any more.
fn sign_of_life(monitor: &ClusterMonitor, voter: Voter) -> Option<String> {
    if let Some(Detail::Logger { incarnation, .. }) =
        monitor.board.status(voter.node).map(|status| &status.detail)
    {
        return (*incarnation == voter.incarnation)
            .then(|| "reports its status, but no supervisor hears it".to_owned());
    }
    if let Some(failure) = monitor.board.failure(voter.node) {
        return Some(format!("keeps being restarted ({failure})"));
    }
    let peer = monitor.configuration.peer(monitor.configuration.node_by_id(voter.node)?);
    // A host that is down can make a connection time out, and a frozen process can make a request time out.
    // Connecting without a request tells the two apart.
    TcpStream::connect_timeout(&seal::names::resolve_to_connect(peer.address).ok()?, CONNECT_TIMEOUT).ok()?;
    match HistoryClient::connect(peer, CONNECT_TIMEOUT).and_then(HistoryClient::has_history) {
        Ok(has_history) => has_history.then(|| "can be reached over TCP, but sends no datagram".to_owned()),
        // A proxy accepts connections on behalf of a process that has ended, and closes them at once.
        Err(ClientError::Io { source, .. })
            if !matches!(source.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock) =>
        {
            None
        }
        Err(error) => Some(format!("accepts connections ({error})")),
    }
}
