//! What a session is in any protocol: its connection, which gateway owns it, its hours, and how far its reports are delivered.

use crate::session::delivery::{DeliveryMarks, ReportDelivery};
use crate::session::held::HeldRequest;
use crate::session::{ClientConfig, ConnectionId};
use calendar::{SessionSchedule, SessionState};
use cluster::GatewayInstance;
use std::net::IpAddr;
use wire::command::{CancelOnDisconnect, LogoutReason, SelfTrade, SessionLogon};
use wire::event::SessionNumbers;
use wire::{AttachmentBuffer, Nanos, NodeId, ReportSeq, SessionId};

/// It outlives the client's connections.
pub(crate) struct SessionCore {
    pub(crate) id: SessionId,
    pub(crate) comp_id: String,
    /// Applies where a Logon says nothing else.
    pub(crate) cancel_on_disconnect: CancelOnDisconnect,
    /// The self-trade prevention of orders that name none.
    pub(crate) self_trade: SelfTrade,
    /// When the session may be logged on, and when its numbers begin at 1.
    pub(crate) schedule: SessionSchedule,
    /// How the configuration of the session contradicts the log, as it was logged last.
    pub(crate) config_mismatch: Option<String>,
    pub(crate) connection: Option<ClientConnection>,
    pub(crate) ownership: Ownership,
    pub(crate) delivery: ReportDelivery,
    pub(crate) marks: DeliveryMarks,
    /// What travels beside the last request.
    pub(crate) attached: AttachmentBuffer,
    /// The last request, while it waits for the index of used ids.
    pub(crate) held: Option<HeldRequest>,
}

/// A session's present connection.
pub(crate) struct ClientConnection {
    pub(crate) id: ConnectionId,
    pub(crate) address: IpAddr,
    /// When bytes came last.
    pub(crate) received_at: Nanos,
    /// It accepts no more bytes until the client reads.
    pub(crate) is_send_blocked: bool,
    /// When the schedule ends the session.
    pub(crate) closes_at: Option<Nanos>,
    pub(crate) pending_logout: Option<PendingLogout>,
}

impl ClientConnection {
    pub(crate) fn new(now: Nanos, id: ConnectionId, address: IpAddr) -> Self {
        Self { id, address, received_at: now, is_send_blocked: false, closes_at: None, pending_logout: None }
    }
}

/// The client is logged out once its requests are answered.
pub(crate) struct PendingLogout {
    pub(crate) text: &'static str,
    pub(crate) deadline: Nanos,
    /// Bytes that came meanwhile. They are not processed, and so not numbered: the next gateway asks for them.
    pub(crate) unprocessed: Vec<u8>,
}

/// Which gateway has the session, and the logons and logouts by which this one changes that.
#[derive(Default)]
pub(crate) struct Ownership {
    /// This instance of the gateway owns the session, and has its numbers. Otherwise they are in the log.
    pub(crate) is_owned: bool,
    /// When the client sent the Logon that the exchange has not sequenced yet.
    pub(crate) logon_requested_at: Option<Nanos>,
    /// A logon that waits until a command can be sent.
    pub(crate) queued_logon: Option<SessionLogon>,
    /// Logons that were sent and are not sequenced. Only the last one concerns the present connection.
    pub(crate) logons_in_flight: u32,
    /// A logon was sent and no logout after it: for the exchange the session is logged on, or soon will be.
    pub(crate) is_open_at_exchange: bool,
    /// A logout that waits until a command can be sent.
    pub(crate) queued_logout: Option<LogoutReason>,
    /// The client was logged on since this gateway owns the session, so it knows more about the delivery than the log.
    has_delivered: bool,
    /// The numbers of both sides from the last logon in the log, through this gateway or another one.
    logged_numbers: Option<SessionNumbers>,
    /// The gateway through which the session is logged on, as far as the log shows.
    logged_on_through: Option<GatewayInstance>,
    takeovers: TakeoverBackoff,
}

/// Makes a client wait that was logged out since another one uses its session through another gateway. If
/// both were accepted at once, they would log each other out in turns. Each wait in a row is longer.
#[derive(Clone, Copy, Debug, Default)]
struct TakeoverBackoff {
    times: u32,
    last: Nanos,
    until: Nanos,
}

impl TakeoverBackoff {
    /// The first wait. It can be in vain: when two Logons cross, the one that was given up may have come
    /// last.
    const FIRST_WAIT: Nanos = Nanos(5_000_000_000);
    /// After this time without a takeover the waits start again.
    const RESET_AFTER: Nanos = Nanos(600_000_000_000);

    fn handle_takeover(&mut self, now: Nanos) {
        self.times = if now.since(self.last) < Self::RESET_AFTER { self.times + 1 } else { 1 };
        self.last = now;
        self.until = now.saturating_add(Nanos(Self::FIRST_WAIT.0 << (self.times - 1).min(6)));
    }
}

impl Ownership {
    /// The session was logged on through this gateway, or another one.
    pub(crate) fn handle_opened(&mut self, through: GatewayInstance) {
        self.logged_on_through = Some(through);
    }

    /// A gateway has ended the session. A late event of a former owner changes nothing.
    pub(crate) fn handle_closed(&mut self, gateway: NodeId) {
        if self.logged_on_through.is_some_and(|through| through.gateway == gateway) {
            self.logged_on_through = None;
            self.takeovers.until = Nanos(0);
        }
    }

    /// The client has sent or answered a Logout. If another gateway owns the session by then, two clients use
    /// it.
    pub(crate) fn handle_logout(&mut self, now: Nanos, own: GatewayInstance) {
        if self.logged_on_through.is_some_and(|through| through != own) {
            self.takeovers.handle_takeover(now);
        }
    }

    /// The gateway of another client that uses the session, while this client has to wait for it.
    pub(crate) fn competing_gateway(&self, now: Nanos) -> Option<NodeId> {
        self.logged_on_through.filter(|_| now < self.takeovers.until).map(|through| through.gateway)
    }

    /// The log shows both sides' numbers, in this event of the session. A logon follows, through this gateway
    /// or another one.
    pub(crate) fn handle_numbers(&mut self, report: ReportSeq, numbers: &SessionNumbers) {
        let mut numbers = *numbers;
        // This event itself needs no report.
        if { numbers.told }.next() == report {
            numbers.told = report;
        }
        self.logged_numbers = Some(numbers);
    }

    /// The numbers were reset, which leaves the session without an owner.
    pub(crate) fn handle_reset(&mut self) {
        (self.logged_on_through, self.takeovers.until) = (None, Nanos(0));
    }

    /// Whether this gateway knows more than the log about the delivery. One that never had the client logged
    /// on must not write a mark: it would settle what is uncertain.
    pub(crate) fn has_mark(&self) -> bool {
        self.is_owned && self.has_delivered
    }

    /// Whether commands about the session's numbers can be sent. After a pending logon these may be others.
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
            attached: AttachmentBuffer::default(),
            held: None,
        }
    }

    /// This gateway owns the session from here on. Returns the numbers that the log shows, and whether another one had it.
    pub(crate) fn take_ownership(&mut self) -> Option<(SessionNumbers, bool)> {
        let is_new_owner = !std::mem::replace(&mut self.ownership.is_owned, true);
        let numbers = self.ownership.logged_numbers?;
        self.ownership.has_delivered &= !is_new_owner;
        self.delivery.resume(&numbers, is_new_owner);
        self.marks.reset(&numbers);
        Some((numbers, is_new_owner))
    }

    /// The client is logged on: its reports begin, and its schedule says until when.
    pub(crate) fn begin(&mut self, now: Nanos) {
        self.ownership.has_delivered = true;
        self.delivery.start();
        let Some(connection) = &mut self.connection else { return };
        connection.closes_at = match self.schedule.state(now) {
            SessionState::Open(Some(period)) => Some(period.ends),
            SessionState::Closed { .. } => Some(now),
            SessionState::Open(None) => None,
        };
    }

    /// Returns why the client cannot be logged on at this time of the day, if it cannot.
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
        self.connection.as_ref().is_some_and(|connection| connection.is_send_blocked)
    }

    /// When the client is logged out at the latest, if a logout is pending.
    pub(crate) fn logout_deadline(&self) -> Option<Nanos> {
        Some(self.connection.as_ref()?.pending_logout.as_ref()?.deadline)
    }

    pub(crate) fn take_pending_logout(&mut self) -> Option<PendingLogout> {
        self.connection.as_mut()?.pending_logout.take()
    }
}
