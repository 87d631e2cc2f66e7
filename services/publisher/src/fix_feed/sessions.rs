//! Tells the FIX thread about sessions that operators have created through the log, and about their
//! passwords.

use exchange_messages::customers::SessionLogin;
use exchange_messages::{CompId, EventData, ExchangeEvent};
use node::Shutdown;
use seal::Peer;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedSender;
use wire::Outbound;

/// The pause before the loggers are asked again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The CompID and login settings of an operator-created session.
#[derive(Debug)]
pub(super) struct CreatedSession {
    pub(super) comp_id: String,
    pub(super) login: SessionLogin,
    /// Whether this record was backfilled from a logger at startup. It is then ignored if a live event has
    /// already defined the session.
    pub(super) is_earlier: bool,
}

/// The channel to the FIX thread. That thread exits only with the process, so send errors can be ignored.
#[derive(Clone, Debug)]
pub(crate) struct SessionSender(pub(super) UnboundedSender<CreatedSession>);

fn login_in(data: &EventData<'_>) -> Option<(CompId, SessionLogin)> {
    let EventData::LoginChanged(named, login) = *data else { return None };
    Some((named.comp_id, *login))
}

impl SessionSender {
    /// Passes on an event that creates a session or changes its password.
    pub(crate) fn handle(&self, event: &wire::Event<'_>) {
        if let Some((comp_id, login)) = event.data().ok().and_then(|data| login_in(&data)) {
            let _ = self.0.send(CreatedSession { comp_id: comp_id.to_string(), login, is_earlier: false });
        }
    }

    /// Fetches from a logger the sessions that operators created up to event `checkpoint`, and sends them to
    /// the FIX thread. The publisher has resumed from a checkpoint at that event, and checkpoints do not
    /// store sessions. Blocks until a logger supplies them or the process shuts down.
    pub(crate) fn send_earlier(&self, loggers: &[Peer], checkpoint: Outbound, shutdown: &Shutdown) {
        while !shutdown.requested() {
            let read = follower::read_definitions(loggers, |found: &mut BTreeMap<_, _>, data, _| {
                found.extend(login_in(data).map(|(comp_id, login)| (comp_id.to_string(), login)));
            });
            if let Some((found, _)) = read.ok().filter(|(_, last)| *last >= checkpoint) {
                for (comp_id, login) in found {
                    let _ = self.0.send(CreatedSession { comp_id, login, is_earlier: true });
                }
                return;
            }
            std::thread::park_timeout(RETRY_INTERVAL);
        }
    }
}
