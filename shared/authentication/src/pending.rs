//! Connections that have not logged on yet, and the limits that keep them cheap.

use crate::{
    FirstMessage, LoginThrottle, LogonCredentials, LogonProtocol, PasswordCheck, PasswordVerdict,
    ThrottleSettings,
};
use frontend::{ConnectionId, ConnectionRejection, RejectedConnections};
use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use wire::Nanos;
use zeroize::Zeroizing;

/// Limits for connections that have not logged on.
#[derive(Clone, Copy, Debug)]
pub struct PendingLogonLimits {
    /// The time allowed between connecting and having the Logon accepted.
    pub logon_timeout: Nanos,
    /// The longest Logon, in bytes.
    pub max_logon_bytes: usize,
    /// Bytes that a connection may send before its Logon is accepted.
    pub max_received_bytes: usize,
    /// The maximum number of concurrent connections that have not logged on.
    pub max_connections: usize,
    /// Slows down clients that guess passwords.
    pub throttle: ThrottleSettings,
}

impl PendingLogonLimits {
    /// Reads the limits from the `[fix]` section of the configuration.
    #[must_use]
    pub fn of(fix: &node::configuration::Fix) -> Self {
        Self {
            logon_timeout: fix.logon_timeout,
            max_logon_bytes: fix.max_logon,
            max_received_bytes: fix.max_before_logon,
            max_connections: fix.max_strangers,
            throttle: ThrottleSettings {
                max_failures: fix.failed_logons,
                retry_interval: fix.failed_logon_wait,
            },
        }
    }
}

/// All connections of a gateway or publisher that have not logged on. Connection ids must be assigned in
/// increasing order.
pub struct PendingLogons<P: LogonProtocol> {
    limits: PendingLogonLimits,
    /// Whether a Logon needs a password.
    needs_password: bool,
    /// Password hashes from the replicated log, by CompID. These sessions need a password regardless of
    /// `needs_password`.
    logged_passwords: BTreeMap<Vec<u8>, P::LoggedPassword>,
    connections: BTreeMap<ConnectionId, PendingLogon>,
    /// Connections whose password waits to be checked, in the order of their Logons.
    queue: VecDeque<ConnectionId>,
    /// Queued connections whose slow check had to wait.
    passed_over: VecDeque<ConnectionId>,
    /// Password checks in progress. They are tracked apart from `connections`, so that a wrong password
    /// counts towards throttling even if the client has disconnected.
    submitted: BTreeMap<ConnectionId, SubmittedCheck>,
    /// Rejected connections that are still to be closed.
    rejected: Vec<ConnectionId>,
    throttle: LoginThrottle,
    log: RejectedConnections,
    protocol: P,
}

struct PendingLogon {
    address: IpAddr,
    /// The CompIDs named in the client's certificate, if it presented one.
    certified: Option<Vec<String>>,
    received: Zeroizing<Vec<u8>>,
    deadline: Nanos,
    state: LogonState,
}

enum LogonState {
    /// The Logon is not complete.
    AwaitingLogon,
    /// The password waits to be checked.
    Queued(LogonCredentials),
    /// The password is being checked.
    Checking,
}

struct SubmittedCheck {
    address: IpAddr,
    comp_id: Vec<u8>,
}

/// What to do with a connection that has sent something, or whose password was checked.
pub enum LogonDecision {
    /// Nothing yet.
    Wait,
    /// Close it without an answer.
    Close,
    /// Hand it to its session.
    Accept(IdentifiedConnection),
}

/// A connection whose CompID is known and, where that is required, authenticated.
pub struct IdentifiedConnection {
    /// The client's IP address.
    pub address: IpAddr,
    /// Whether the client has proved its CompID with a password or a certificate.
    pub is_authenticated: bool,
    /// SenderCompID (49) of its Logon.
    pub comp_id: Vec<u8>,
    /// The Logon, with the password overwritten, and the bytes that followed it.
    pub received: Zeroizing<Vec<u8>>,
}

impl<P: LogonProtocol> PendingLogons<P> {
    /// Creates an empty set that does not require passwords.
    #[must_use]
    pub fn new(limits: PendingLogonLimits) -> Self {
        Self {
            limits,
            needs_password: false,
            logged_passwords: BTreeMap::new(),
            connections: BTreeMap::new(),
            queue: VecDeque::new(),
            passed_over: VecDeque::new(),
            submitted: BTreeMap::new(),
            rejected: Vec::new(),
            throttle: LoginThrottle::new(limits.throttle),
            log: RejectedConnections::default(),
            protocol: P::default(),
        }
    }

    /// Requires every later Logon to carry a password.
    pub fn require_passwords(&mut self) {
        self.needs_password = true;
    }

    /// Sets or replaces the password hash for `comp_id`.
    pub fn set_password(&mut self, comp_id: Vec<u8>, password: P::LoggedPassword) {
        self.logged_passwords.insert(comp_id, password);
    }

    /// Adds a connection. If that exceeds the limit, returns a connection for the caller to close.
    pub fn handle_connected(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        address: IpAddr,
    ) -> Option<ConnectionId> {
        let deadline = now.saturating_add(self.limits.logon_timeout);
        let (received, state) = (Zeroizing::default(), LogonState::AwaitingLogon);
        self.connections
            .insert(connection, PendingLogon { address, certified: None, received, deadline, state });
        let is_crowded = self.connections.len() > self.limits.max_connections;
        if is_crowded { self.make_room(now, ConnectionRejection::TooManyPending) } else { None }
    }

    /// Evicts the oldest connection of the address that has the most pending connections. An address that
    /// hogs the slots is therefore the first to lose them.
    pub fn make_room(&mut self, now: Nanos, rejection: ConnectionRejection) -> Option<ConnectionId> {
        let mut counts = BTreeMap::<IpAddr, usize>::new();
        for pending in self.connections.values() {
            *counts.entry(pending.address).or_default() += 1;
        }
        let most = counts.values().max()?;
        let (&oldest, _) = self.connections.iter().find(|(_, pending)| counts[&pending.address] == *most)?;
        self.reject(now, oldest, rejection, &[]);
        Some(oldest)
    }

    /// Restricts a connection to the CompIDs named in its verified certificate.
    pub fn handle_certificate(&mut self, connection: ConnectionId, comp_ids: Vec<String>) {
        if let Some(pending) = self.connections.get_mut(&connection) {
            pending.certified = Some(comp_ids);
        }
    }

    /// Forgets a connection that has ended.
    pub fn handle_disconnected(&mut self, connection: ConnectionId) {
        self.connections.remove(&connection);
    }

    /// Buffers bytes from a connection, and starts authentication once its Logon is complete.
    pub fn handle_bytes(&mut self, now: Nanos, connection: ConnectionId, bytes: &[u8]) -> LogonDecision {
        let Some(pending) = self.connections.get_mut(&connection) else { return LogonDecision::Wait };
        let PendingLogon { address, certified, received, state, .. } = pending;
        append(received, bytes);
        if !matches!(state, LogonState::AwaitingLogon) {
            if received.len() <= self.limits.max_received_bytes {
                return LogonDecision::Wait;
            }
            return self.reject(now, connection, ConnectionRejection::TooMuchData, &[]);
        }
        let credentials = match self.protocol.read_first_message(received, self.limits.max_logon_bytes) {
            FirstMessage::Incomplete => return LogonDecision::Wait,
            FirstMessage::NotLogon => {
                return self.reject(now, connection, ConnectionRejection::NotLogon, &[]);
            }
            FirstMessage::TooLong => {
                return self.reject(now, connection, ConnectionRejection::LogonTooLong, &[]);
            }
            FirstMessage::Logon(credentials) => credentials,
        };
        let is_named = |names: &Vec<String>| names.iter().any(|name| name.as_bytes() == credentials.comp_id);
        if !certified.as_ref().is_none_or(is_named) {
            let rejection = ConnectionRejection::CertificateMismatch;
            return self.reject(now, connection, rejection, &credentials.comp_id);
        }
        let logged = self.logged_passwords.get(&credentials.comp_id).copied();
        let is_certified = P::CERTIFICATE_SUFFICES && certified.is_some();
        if is_certified || (!self.needs_password && logged.is_none()) {
            return self.accept(connection, credentials.comp_id);
        }
        if self.throttle.remaining_wait(now, *address, &credentials.comp_id).is_some() {
            return self.reject(now, connection, ConnectionRejection::Throttled, &credentials.comp_id);
        }
        if let Some(logged) = logged {
            // This client's password hash comes from the replicated log. Such passwords are long and random,
            // so a fast hash suffices, and it can be checked here instead of on the password thread.
            let is_right = P::is_hash_of(logged, &credentials.password);
            self.submitted
                .insert(connection, SubmittedCheck { address: *address, comp_id: credentials.comp_id });
            return self.handle_verdict(
                now,
                connection,
                if is_right { PasswordVerdict::Passed } else { PasswordVerdict::Wrong },
            );
        }
        *state = LogonState::Queued(credentials);
        self.queue.push_back(connection);
        LogonDecision::Wait
    }

    /// Returns the next password to be checked.
    pub fn poll_password_check(&mut self, now: Nanos) -> Option<PasswordCheck> {
        self.poll_password_check_if(now, |_| true)
    }

    /// Returns the next password to be checked whose CompID `has_room`. The others keep their order.
    pub fn poll_password_check_if(
        &mut self,
        now: Nanos,
        has_room: impl Fn(&[u8]) -> bool,
    ) -> Option<PasswordCheck> {
        loop {
            let must_wait = |connection: &ConnectionId| {
                let state = self.connections.get(connection).map(|pending| &pending.state);
                matches!(state, Some(LogonState::Queued(credentials)) if !has_room(&credentials.comp_id))
            };
            let has_turn = self.passed_over.front().is_some_and(|connection| !must_wait(connection));
            let connection = if has_turn { self.passed_over.pop_front() } else { self.queue.pop_front() }?;
            if must_wait(&connection) {
                self.passed_over.push_back(connection);
                continue;
            }
            let Some(pending) = self.connections.get_mut(&connection) else { continue };
            let address = pending.address;
            let LogonState::Queued(credentials) = std::mem::replace(&mut pending.state, LogonState::Checking)
            else {
                continue;
            };
            // Check the throttle again: other attempts from this address may have failed while this one was
            // queued.
            if self.throttle.remaining_wait(now, address, &credentials.comp_id).is_some() {
                self.reject(now, connection, ConnectionRejection::Throttled, &credentials.comp_id);
                self.rejected.push(connection);
                continue;
            }
            self.submitted
                .insert(connection, SubmittedCheck { address, comp_id: credentials.comp_id.clone() });
            return Some(PasswordCheck { connection, credentials });
        }
    }

    /// Accepts or rejects a connection according to the result of its password check.
    pub fn handle_verdict(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        verdict: PasswordVerdict,
    ) -> LogonDecision {
        let Some(SubmittedCheck { address, comp_id }) = self.submitted.remove(&connection) else {
            return LogonDecision::Wait;
        };
        let rejection = match verdict {
            PasswordVerdict::Passed => return self.accept(connection, comp_id),
            PasswordVerdict::Wrong => ConnectionRejection::WrongPassword,
            PasswordVerdict::Unknown => ConnectionRejection::NoPassword,
        };
        self.throttle.record_failure(now, address, &comp_id);
        self.reject(now, connection, rejection, &comp_id)
    }

    /// Rejects the connections of a CompID whose password was removed while it was being checked.
    pub fn handle_revoked(&mut self, now: Nanos, comp_id: &[u8]) {
        let checks = self.submitted.iter().filter(|(_, check)| check.comp_id == comp_id);
        for connection in checks.map(|(connection, _)| *connection).collect::<Vec<_>>() {
            if let LogonDecision::Close =
                self.reject(now, connection, ConnectionRejection::NoPassword, comp_id)
            {
                self.rejected.push(connection);
            }
        }
    }

    /// Returns the next connection to close because it was rejected or has timed out.
    pub fn poll_closed(&mut self, now: Nanos) -> Option<ConnectionId> {
        if let Some(connection) = self.rejected.pop() {
            return Some(connection);
        }
        let (&connection, pending) = self.connections.first_key_value()?;
        if pending.deadline > now {
            return None;
        }
        let rejection = match pending.state {
            LogonState::AwaitingLogon => ConnectionRejection::LogonTimeout,
            LogonState::Queued(_) | LogonState::Checking => ConnectionRejection::PasswordCheckTimeout,
        };
        self.reject(now, connection, rejection, &[]);
        Some(connection)
    }

    /// Whether no connection is waiting to log on or to be closed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.connections.is_empty() && self.rejected.is_empty()
    }

    /// When the next connection times out.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        // Connection ids increase and all connections have the same timeout, so the first one expires first.
        self.connections.values().next().map(|pending| pending.deadline)
    }

    /// Logs the rejection of a connection that had already passed identification.
    pub fn log_rejection(
        &mut self,
        now: Nanos,
        rejection: ConnectionRejection,
        identified: &IdentifiedConnection,
    ) {
        self.log.log_rejection(now, rejection, identified.address, &identified.comp_id);
    }

    fn reject(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        rejection: ConnectionRejection,
        comp_id: &[u8],
    ) -> LogonDecision {
        let Some(pending) = self.connections.remove(&connection) else { return LogonDecision::Wait };
        self.log.log_rejection(now, rejection, pending.address, comp_id);
        LogonDecision::Close
    }

    fn accept(&mut self, connection: ConnectionId, comp_id: Vec<u8>) -> LogonDecision {
        match self.connections.remove(&connection) {
            Some(PendingLogon { address, received, certified, .. }) => {
                let is_authenticated = self.needs_password
                    || certified.is_some()
                    || self.logged_passwords.contains_key(&comp_id);
                LogonDecision::Accept(IdentifiedConnection { address, is_authenticated, comp_id, received })
            }
            None => LogonDecision::Wait,
        }
    }
}

/// Like `extend_from_slice`, but no copy of the bytes stays behind in memory when the buffer grows: they may
/// hold a password.
fn append(to: &mut Zeroizing<Vec<u8>>, bytes: &[u8]) {
    let needed = to.len() + bytes.len();
    if needed > to.capacity() {
        let mut larger = Zeroizing::new(Vec::with_capacity(needed.next_power_of_two()));
        larger.extend_from_slice(to);
        *to = larger;
    }
    to.extend_from_slice(bytes);
}
