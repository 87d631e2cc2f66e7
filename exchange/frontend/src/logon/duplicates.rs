//! Logons for a session that has a connection already.
//!
//! The older connection may be half open: its client is gone, and TCP has not noticed. The gateway therefore
//! sends a TestRequest over it. If no answer arrives in time, the new connection replaces the old one. If one
//! does, two clients are competing for the session, and the new Logon is rejected.

use crate::session::ConnectionId;
use authentication::IdentifiedConnection;
use fix::{Config, MemoryOutbox, Output, Session};
use sbe::Message;
use sbe::session::Logout;
use std::collections::BTreeMap;
use wire::Nanos;

/// How long the session's existing connection has to answer a TestRequest before a new one replaces it.
const ANSWER_TIMEOUT: Nanos = Nanos(1_000_000_000);
/// The maximum bytes, including the Logon, to buffer from a new connection while the session's existing
/// connection is being probed.
const MAX_WAITING_BYTES: usize = 64 << 10;

/// A Logon that waits until it is known whether the older connection of its session is half open.
pub(crate) struct DuplicateLogon {
    /// Index of the session.
    pub(crate) client: usize,
    pub(crate) identified: IdentifiedConnection,
    /// When the TestRequest was sent over the older connection.
    pub(crate) probed_at: Nanos,
}

impl DuplicateLogon {
    pub(crate) fn deadline(&self) -> Nanos {
        self.probed_at.saturating_add(ANSWER_TIMEOUT)
    }
}

/// The Logons that are waiting while their session's existing connection is probed. Each session has at most
/// one.
#[derive(Default)]
pub(crate) struct DuplicateLogons(BTreeMap<ConnectionId, DuplicateLogon>);

impl DuplicateLogons {
    /// Adds a waiting Logon. If another Logon was already waiting for the same session, this one replaces it,
    /// and the replaced connection is returned for the caller to close.
    pub(crate) fn add(
        &mut self,
        now: Nanos,
        connection: ConnectionId,
        client: usize,
        identified: IdentifiedConnection,
    ) -> Option<ConnectionId> {
        let earlier = self.0.iter().find(|(_, waiting)| waiting.client == client);
        let earlier = earlier.map(|(connection, waiting)| (*connection, waiting.probed_at));
        if let Some((earlier, _)) = earlier {
            self.0.remove(&earlier);
        }
        // Keep the first attempt's deadline, so that retries do not extend it.
        let probed_at = earlier.map_or(now, |(_, probed_at)| probed_at);
        self.0.insert(connection, DuplicateLogon { client, identified, probed_at });
        earlier.map(|(earlier, _)| earlier)
    }

    /// Buffers bytes from a waiting connection. Returns whether it is still within its byte limit, or `None`
    /// if the connection is not waiting.
    pub(crate) fn handle_bytes(&mut self, connection: ConnectionId, bytes: &[u8]) -> Option<bool> {
        let received = &mut self.0.get_mut(&connection)?.identified.received;
        received.extend_from_slice(bytes);
        Some(received.len() <= MAX_WAITING_BYTES)
    }

    pub(crate) fn remove(&mut self, connection: ConnectionId) -> Option<DuplicateLogon> {
        self.0.remove(&connection)
    }

    /// Removes a Logon that meets the condition.
    pub(crate) fn take_if(
        &mut self,
        condition: impl Fn(&DuplicateLogon) -> bool,
    ) -> Option<(ConnectionId, DuplicateLogon)> {
        let (&connection, _) = self.0.iter().find(|(_, waiting)| condition(waiting))?;
        self.0.remove_entry(&connection)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn next_deadline(&self) -> Option<Nanos> {
        self.0.values().map(DuplicateLogon::deadline).min()
    }
}

/// Rejects a duplicate Logon with a Logout, without disturbing the session's existing connection. `next_out`
/// is that session's next outbound MsgSeqNum (34).
pub(crate) fn reject_duplicate(
    config: &Config,
    next_out: u64,
    now: Nanos,
    logon: &[u8],
    text: &str,
    send: &mut dyn FnMut(&[u8]),
) {
    if sbe::begins_message(logon) {
        let mut logout = Vec::new();
        Logout { text: text.into() }.encode(&mut logout);
        return send(&logout);
    }
    let mut fix = Session::new(config.clone(), MemoryOutbox::default());
    fix.resume(1, next_out);
    fix.connected(now);
    fix.handle_bytes(now, logon);
    while let Some(output) = fix.poll_output() {
        match output {
            Output::Transmit(bytes) => send(bytes),
            Output::LogonRequested(_) => {
                // The Logon is pending, so this cannot fail.
                let _ = fix.refuse_logon(now, Some(format_args!("{text}")));
            }
            _ => {}
        }
    }
}
