//! The protocol-independent state of a session: its connection, owning gateway, schedule and delivery
//! progress.
//!
//! The log decides ownership. A gateway owns a session from the event that confirms its logon until another
//! gateway's logon or a reset is sequenced. All gateways therefore agree on the order of owners.

use crate::session::delivery::{DeliveryMarks, ReportDelivery};
use crate::session::held::HeldRequest;
use crate::session::recent_events::LatestEntry;
use crate::session::undelivered::UndeliveredAnswers;
use crate::session::{ClientConfig, ConnectionId};
use calendar::{SessionSchedule, SessionState};
use cluster::GatewayInstance;
use exchange_messages::command::{LogoutReason, SessionLogon};
use exchange_messages::event::SessionNumbers;
use exchange_messages::terms::{CancelOnDisconnect, SelfTrade};
use std::net::IpAddr;
use wire::{AttachmentBuffer, Nanos, NodeId, ReportSeq, SessionId};

/// The protocol-independent state of a session. It persists across the client's connections.
pub(crate) struct SessionCore {
    pub(crate) id: SessionId,
    pub(crate) comp_id: String,
    /// The cancel-on-disconnect policy to use unless the Logon specifies one.
    pub(crate) cancel_on_disconnect: CancelOnDisconnect,
    /// The self-trade prevention mode for orders that do not specify one.
    pub(crate) self_trade: SelfTrade,
    /// When the session may be logged on, and when its sequence numbers reset.
    pub(crate) schedule: SessionSchedule,
    /// The last reported mismatch between the session's configuration and the replicated log. Kept so that
    /// each mismatch is warned about only once.
    pub(crate) config_mismatch: Option<String>,
    pub(crate) connection: Option<ClientConnection>,
    pub(crate) ownership: Ownership,
    pub(crate) delivery: ReportDelivery,
    pub(crate) marks: DeliveryMarks,
    pub(crate) latest_cached: LatestEntry,
    /// The attachments to send with the most recent request.
    pub(crate) attached: AttachmentBuffer,
    /// The most recent request, if it is waiting for the used-id index or for the budget of cancels.
    pub(crate) held: Option<HeldRequest>,
}

/// A session's current connection.
pub(crate) struct ClientConnection {
    pub(crate) id: ConnectionId,
    pub(crate) address: IpAddr,
    /// When bytes were last received.
    pub(crate) received_at: Nanos,
    /// When the oldest input that has not been processed was read.
    pub(crate) arrived_at: Nanos,
    pub(crate) undelivered: UndeliveredAnswers,
    /// While sending is blocked until the client reads more: when it last made progress.
    pub(crate) blocked_since: Option<Nanos>,
    /// When the schedule ends the session.
    pub(crate) closes_at: Option<Nanos>,
    pub(crate) pending_logout: Option<PendingLogout>,
}

impl ClientConnection {
    pub(crate) fn new(now: Nanos, id: ConnectionId, address: IpAddr) -> Self {
        Self {
            id,
            address,
            received_at: now,
            arrived_at: now,
            undelivered: UndeliveredAnswers::default(),
            blocked_since: None,
            closes_at: None,
            pending_logout: None,
        }
    }
}

/// A logout that is postponed until the client's outstanding requests are answered, or until `deadline`.
pub(crate) struct PendingLogout {
    pub(crate) text: &'static str,
    pub(crate) deadline: Nanos,
    /// Bytes received while the logout is pending. They do not advance the inbound sequence number, so the
    /// next gateway asks the client to resend them.
    pub(crate) unprocessed: Vec<u8>,
}

/// Tracks which gateway owns the session, and this gateway's pending logon and logout commands.
#[derive(Default)]
pub(crate) struct Ownership {
    /// Whether this gateway instance owns the session. If so, its sequence numbers are authoritative;
    /// otherwise those in the log are.
    pub(crate) is_owned: bool,
    /// When the client's Logon arrived, if it is still waiting for the exchange to sequence it.
    pub(crate) logon_requested_at: Option<Nanos>,
    /// A logon command that is waiting for capacity in the window of in-flight commands.
    pub(crate) queued_logon: Option<SessionLogon>,
    /// The number of logon commands sent but not yet sequenced. Only the latest belongs to the current
    /// connection.
    pub(crate) logons_in_flight: u32,
    /// Whether the exchange considers the session logged on through this gateway, or soon will. Set when a
    /// logon is sent; cleared by a logout, a takeover or a session reset.
    pub(crate) is_open_at_exchange: bool,
    /// The reason for a logout command that is waiting for capacity in the window of in-flight commands.
    pub(crate) queued_logout: Option<LogoutReason>,
    /// Whether the client has been logged on since this gateway took ownership. If so, the gateway's delivery
    /// state is more current than the log's.
    has_delivered: bool,
    /// The inbound and outbound sequence numbers that the log recorded at the last logon, at any gateway.
    logged_numbers: Option<SessionNumbers>,
    /// The gateway through which the session is logged on, as far as the log shows.
    logged_on_through: Option<GatewayInstance>,
    takeovers: TakeoverBackoff,
}

/// Exponential backoff for a client that was logged out because a second client took over its session at
/// another gateway. If reconnects were accepted immediately, the two would keep logging each other out.
#[derive(Clone, Copy, Debug, Default)]
struct TakeoverBackoff {
    times: u32,
    last: Nanos,
    until: Nanos,
}

impl TakeoverBackoff {
    /// The backoff after the first takeover. It can also affect a client that has no competitor: if the
    /// client abandons a Logon at one gateway and retries at another, the abandoned Logon may be sequenced
    /// last and look like a takeover.
    const FIRST_WAIT: Nanos = Nanos(5_000_000_000);
    /// The backoff returns to its initial value after this long without a takeover.
    const RESET_AFTER: Nanos = Nanos(600_000_000_000);

    fn handle_takeover(&mut self, now: Nanos) {
        self.times = if now.since(self.last) < Self::RESET_AFTER { self.times + 1 } else { 1 };
        self.last = now;
        self.until = now.saturating_add(Nanos(Self::FIRST_WAIT.0 << (self.times - 1).min(6)));
    }
}

impl Ownership {
    /// Records the gateway through which the session has logged on.
    pub(crate) fn handle_opened(&mut self, through: GatewayInstance) {
        self.logged_on_through = Some(through);
    }

    /// Records that `gateway` has ended the session. A late event from a previous owner is ignored.
    pub(crate) fn handle_closed(&mut self, gateway: NodeId) {
        if self.logged_on_through.is_some_and(|through| through.gateway == gateway) {
            self.logged_on_through = None;
            self.takeovers.until = Nanos(0);
        }
    }

    /// Handles a Logout from the client. If another gateway owns the session by now, two clients are
    /// competing for it, so this starts the backoff.
    pub(crate) fn handle_logout(&mut self, now: Nanos, own: GatewayInstance) {
        if self.logged_on_through.is_some_and(|through| through != own) {
            self.takeovers.handle_takeover(now);
        }
    }

    /// Returns the competing client's gateway while the takeover backoff is in effect.
    pub(crate) fn competing_gateway(&self, now: Nanos) -> Option<NodeId> {
        self.logged_on_through.filter(|_| now < self.takeovers.until).map(|through| through.gateway)
    }

    /// Stores the sequence numbers from a `SessionNumbers` event, which precedes a logon at any gateway.
    /// `report` is that event's report number.
    pub(crate) fn handle_numbers(&mut self, report: ReportSeq, numbers: &SessionNumbers) {
        let mut numbers = *numbers;
        // `told` is the last report delivered to the client. The `SessionNumbers` event has a report number
        // but produces no message, so count it as delivered if it directly follows `told`.
        if { numbers.told }.next() == report {
            numbers.told = report;
        }
        self.logged_numbers = Some(numbers);
    }

    /// Handles a sequence number reset, which leaves the session without an owner.
    pub(crate) fn handle_reset(&mut self) {
        (self.logged_on_through, self.takeovers.until) = (None, Nanos(0));
    }

    /// Whether this gateway may write a delivery watermark (the last report sent to the client) to the log.
    /// It must own the session, and the client must have completed a logon here. Otherwise the watermark
    /// would erase the log's record of which reports the previous gateway may already have sent.
    pub(crate) fn has_mark(&self) -> bool {
        self.is_owned && self.has_delivered
    }

    /// Whether commands that carry the session's sequence numbers may be sent. They must wait during a
    /// pending logon, which may change those numbers.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_owned && self.logon_requested_at.is_none()
    }
}

impl SessionCore {
    pub(crate) fn new(client: &ClientConfig, self_trade: SelfTrade) -> Self {
        Self {
            id: client.session,
            comp_id: client.comp_id.clone(),
            cancel_on_disconnect: client.cancel_on_disconnect,
            self_trade,
            schedule: client.schedule.clone(),
            config_mismatch: None,
            connection: None,
            ownership: Ownership::default(),
            delivery: ReportDelivery::new(client.session),
            marks: DeliveryMarks::default(),
            latest_cached: LatestEntry::default(),
            attached: AttachmentBuffer::default(),
            held: None,
        }
    }

    /// Makes this gateway the session's owner. Returns the sequence numbers recorded in the log, and whether
    /// the owner has changed.
    pub(crate) fn take_ownership(&mut self) -> Option<(SessionNumbers, bool)> {
        let is_new_owner = !std::mem::replace(&mut self.ownership.is_owned, true);
        let numbers = self.ownership.logged_numbers?;
        self.ownership.has_delivered &= !is_new_owner;
        self.delivery.resume(&numbers, is_new_owner);
        self.marks.reset(&numbers);
        Some((numbers, is_new_owner))
    }

    /// Starts report delivery after a logon, and sets the time at which the schedule ends the session.
    pub(crate) fn begin(&mut self, now: Nanos) {
        self.ownership.has_delivered |= !self.delivery.is_borrowed();
        self.delivery.start();
        let Some(connection) = &mut self.connection else { return };
        connection.closes_at = match self.schedule.state(now) {
            SessionState::Open(Some(period)) => Some(period.ends),
            SessionState::Closed { .. } => Some(now),
            SessionState::Open(None) => None,
        };
    }

    /// Returns the rejection text for a Logon if `now` is outside the session's hours.
    pub(crate) fn closed_text(&self, now: Nanos) -> Option<String> {
        let SessionState::Closed { opens } = self.schedule.state(now) else { return None };
        let opens =
            self.schedule.hours.as_ref().map_or_else(String::new, |hours| hours.zone.show(opens).to_string());
        Some(format!("this session is closed at this time: it opens at {opens}"))
    }

    pub(crate) fn connection_id(&self) -> Option<ConnectionId> {
        self.connection.as_ref().map(|connection| connection.id)
    }

    pub(crate) fn is_send_blocked(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.blocked_since.is_some())
    }

    /// If a logout is pending, the time at which it is carried out even if requests are still unanswered.
    pub(crate) fn logout_deadline(&self) -> Option<Nanos> {
        Some(self.connection.as_ref()?.pending_logout.as_ref()?.deadline)
    }

    pub(crate) fn take_pending_logout(&mut self) -> Option<PendingLogout> {
        self.connection.as_mut()?.pending_logout.take()
    }
}
