//! Reconnects sessions that have lost their connection: at once to the next gateway, then to one gateway after the other.

use super::orders::Orders;
use super::plan::Plan;
use super::session::{ClientSession, LostSession};
use node::Clock;
use std::net::SocketAddr;
use wire::Nanos;

/// The interval between two attempts of a session.
const RETRY: Nanos = Nanos::from_millis(20);
/// How long an attempt to connect may block the other sessions: a host that is down does not answer at all.
const CONNECT_LIMIT: Nanos = Nanos::from_millis(200);

/// A connection that was lost during the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interruption {
    /// The session's CompID.
    pub client: String,
    /// The gateway that it was connected to.
    pub gateway: SocketAddr,
    /// When the loss was noticed.
    pub lost_at: Nanos,
    /// The reason, with the text of the gateway if it sent one.
    pub reason: String,
    /// When the session was logged on again.
    pub reconnected_at: Option<Nanos>,
}

/// The attempts to reconnect one session.
#[derive(Clone, Copy, Debug)]
struct Reconnect {
    /// Index of the interruption.
    interruption: usize,
    /// When the next attempt is due.
    due: Nanos,
    attempts: usize,
    /// An attempt is under way: the session logs on.
    is_connecting: bool,
}

/// A gateway closes the connection alike when it is still starting and when the password is wrong, and by default
/// five wrong passwords lock a client out. So the default logon timeout of ten seconds has only three more rounds
/// through the gateways.
fn pause_before_first_logon(plan: &Plan, attempts: usize) -> Nanos {
    let seconds = match attempts / plan.gateways.len() {
        _ if !attempts.is_multiple_of(plan.gateways.len()) => return RETRY,
        1 => 1,
        2 => 7,
        _ => 2,
    };
    Nanos(seconds * Nanos::SECOND.0).min(plan.logon_timeout)
}

/// The interruptions of all sessions.
#[derive(Debug)]
pub(super) struct Reconnects {
    sessions: Vec<Option<Reconnect>>,
    interruptions: Vec<Interruption>,
    has_new_socket: bool,
    /// Whether all sessions have been logged on once, which shows that their passwords are right.
    has_logged_on: bool,
}

impl Reconnects {
    pub(super) fn new(sessions: usize) -> Self {
        Self {
            sessions: vec![None; sessions],
            interruptions: Vec::new(),
            has_new_socket: false,
            has_logged_on: false,
        }
    }

    /// All sessions are logged on for the first time: earlier failures were no interruption of the run.
    pub(super) fn reset(&mut self) {
        self.has_logged_on = true;
        self.sessions.fill(None);
        self.interruptions.clear();
    }

    /// Detects lost sessions, connects them again, and detects which are logged on again.
    pub(super) fn do_work(
        &mut self,
        clock: Clock,
        plan: &Plan,
        sessions: &mut [ClientSession],
        orders: &mut Orders,
    ) {
        for (at, (session, slot)) in sessions.iter_mut().zip(&mut self.sessions).enumerate() {
            // The plan has at most MAX_SESSIONS clients.
            let index = at as u16;
            if slot.is_none()
                && let Some(lost) = session.loss()
            {
                let now = clock.now();
                orders.connection_lost(index);
                let interruption = self.interruptions.len();
                let LostSession { client, gateway, reason } = lost;
                self.interruptions.push(Interruption {
                    client,
                    gateway,
                    lost_at: now,
                    reason,
                    reconnected_at: None,
                });
                *slot = Some(Reconnect { interruption, due: now, attempts: 0, is_connecting: false });
            }
            let Some(reconnect) = slot else { continue };
            if session.is_logged_on() {
                self.interruptions[reconnect.interruption].reconnected_at = Some(clock.now());
                *slot = None;
                continue;
            }
            if reconnect.is_connecting && session.is_closed() {
                reconnect.is_connecting = false;
                let pause = if self.has_logged_on {
                    RETRY
                } else {
                    pause_before_first_logon(plan, reconnect.attempts)
                };
                reconnect.due = clock.now().saturating_add(pause);
            }
            if reconnect.is_connecting || clock.now() < reconnect.due {
                continue;
            }
            reconnect.attempts += 1;
            let gateway = plan.gateways[(at + reconnect.attempts) % plan.gateways.len()];
            match session.reconnect(clock.now(), plan, gateway, plan.logon_timeout.min(CONNECT_LIMIT)) {
                Ok(()) => {
                    reconnect.is_connecting = true;
                    self.has_new_socket = true;
                }
                Err(_) => reconnect.due = clock.now().saturating_add(RETRY),
            }
        }
    }

    /// True once after a session has been connected again: the thread must wait for its new socket.
    pub(super) fn take_new_socket(&mut self) -> bool {
        std::mem::take(&mut self.has_new_socket)
    }

    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        self.sessions
            .iter()
            .flatten()
            .filter(|reconnect| !reconnect.is_connecting)
            .map(|reconnect| reconnect.due)
            .min()
    }

    /// All interruptions of the run.
    pub(super) fn finish(self) -> Vec<Interruption> {
        self.interruptions
    }
}
