//! The reasons for rejecting a connection, and their logging. The log gets at most one line a second for each
//! reason, so a flood of connections does not flood the log.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use wire::Nanos;
use wire::text::Printable;

/// The minimum interval between two log lines for the same reason.
const LOG_INTERVAL: Nanos = Nanos::SECOND;

/// Why a connection was closed before it had a session. The text is for the operator; only an authenticated
/// client is told the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConnectionRejection {
    /// The first message is not a Logon.
    NotLogon,
    /// The first message is longer than a Logon may be.
    LogonTooLong,
    /// A connection from a load balancer did not start with a PROXY protocol header.
    NoProxyHeader,
    /// TLS failed.
    TlsFailed,
    /// The certificate does not name the CompID.
    CertificateMismatch,
    /// No complete Logon came in time.
    LogonTimeout,
    /// The password could not be checked in time.
    PasswordCheckTimeout,
    /// Too many bytes came before the Logon was answered.
    TooMuchData,
    /// The password was wrong.
    WrongPassword,
    /// There is no password for the CompID.
    NoPassword,
    /// Too many Logons have failed before.
    Throttled,
    /// Too many connections have not logged on.
    TooManyPending,
    /// There are too many connections.
    TooManyConnections,
    /// The process is short of file descriptors, and the remaining ones are reserved for the cluster nodes
    /// that run in it.
    TooFewFiles,
    /// There are too many connections from the address.
    TooManyFromAddress,
    /// No session has the CompID.
    UnknownCompId,
    /// The session already has a live connection.
    AlreadyConnected,
}

impl fmt::Display for ConnectionRejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotLogon => "its first message is not a Logon",
            Self::LogonTooLong => "its first message is longer than a Logon may be (fix.max_logon)",
            Self::NoProxyHeader => "it comes from fix.proxies, and does not begin with a header of the PROXY protocol: turn that on at the load balancer",
            Self::TlsFailed => "its TLS has failed",
            Self::CertificateMismatch => "its certificate does not name this client",
            Self::LogonTimeout => "no Logon came in time",
            Self::PasswordCheckTimeout => "its password could not be checked in time, too many log on at once",
            Self::TooMuchData => "it sent too much before its Logon was answered",
            Self::WrongPassword => "wrong name or password",
            Self::NoPassword => "no credential for this client",
            Self::Throttled => "too many of its Logons have failed (fix.failed_logons)",
            Self::TooManyPending => "too many connections have not logged on (fix.max_strangers)",
            Self::TooManyConnections => "too many connections (fix.max_connections)",
            Self::TooFewFiles => "the remaining open files are kept for the nodes: raise their limit (`ulimit -Hn`, LimitNOFILE=)",
            Self::TooManyFromAddress => "too many connections from this address (fix.max_per_address)",
            Self::UnknownCompId => "no [[session]] has this SenderCompID(49)",
            Self::AlreadyConnected => "its session is connected already, and that client answers: one client at a time uses a session",
        })
    }
}

/// Logs rejected connections, writing at most one line per second for each reason.
#[derive(Debug, Default)]
pub struct RejectedConnections(BTreeMap<ConnectionRejection, LoggedRejection>);

#[derive(Debug, Default)]
struct LoggedRejection {
    /// When the next line may be written.
    next: Nanos,
    unlogged: u64,
}

impl RejectedConnections {
    /// Applies the rate limit. If this rejection may be logged, returns how many with the same reason were
    /// suppressed since the last log line. Otherwise counts it as suppressed and returns `None`.
    fn due(&mut self, now: Nanos, rejection: ConnectionRejection) -> Option<u64> {
        let logged = self.0.entry(rejection).or_default();
        if now < logged.next {
            logged.unlogged += 1;
            return None;
        }
        logged.next = now.saturating_add(LOG_INTERVAL);
        Some(std::mem::take(&mut logged.unlogged))
    }

    /// Logs a rejected connection. `client` is the CompID that it gave, if any.
    pub fn log_rejection(&mut self, now: Nanos, rejection: ConnectionRejection, from: IpAddr, client: &[u8]) {
        if let Some(unlogged) = self.due(now, rejection) {
            let client = Printable(client);
            tracing::warn!(%from, %client, unsaid = unlogged, "rejected a connection: {rejection}");
        }
    }

    /// Logs a connection whose TLS failed.
    pub fn log_tls_error(&mut self, now: Nanos, from: IpAddr, error: &dyn fmt::Display) {
        if let Some(unlogged) = self.due(now, ConnectionRejection::TlsFailed) {
            tracing::warn!(%from, unsaid = unlogged, "rejected a connection: {}: {error}", ConnectionRejection::TlsFailed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_refusal_of_a_reason_is_logged_at_once_and_later_ones_once_a_second_with_their_number() {
        let mut log = RejectedConnections::default();
        let mut lines = Vec::new();
        for at in 0..2_500_u64 {
            let now = Nanos(Nanos::SECOND.0 + at * Nanos::MILLI.0);
            lines.extend(log.due(now, ConnectionRejection::WrongPassword).map(|unlogged| (at, unlogged)));
        }
        assert_eq!(lines, [(0, 0), (1_000, 999), (2_000, 999)]);
        assert_eq!(
            log.due(Nanos(Nanos::SECOND.0 + 1), ConnectionRejection::LogonTimeout),
            Some(0),
            "another kind"
        );
    }
}
