//! Requests with PossDupFlag (43=Y) that are not executed as new ones: another gateway received them first,
//! or they are older than the session's numbers.
//!
//! The gateway asks the engine what became of each. If the engine knows no order or request of that id, the
//! client is told that nothing was done: the request never reached the exchange, or was refused. That answer
//! is final. The question stands in the log after the Logon that gave this gateway the session, and from
//! there on the engine refuses requests that come through another gateway.

use crate::fix::requests::{RefusalReason, RefusedOrder};
use fix::tags::{self, msg_type};
use fix::{Message, Outbox, Session};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use wire::command::{Side, StatusRequest};
use wire::event::{EventData, RejectReason};
use wire::{AttachmentBuffer, ClOrdId, InstrumentId, Nanos, Rules, SessionId};

/// OrdStatusReqID (790) of the gateway's own status requests, by which it recognises the answers.
const OWN_REQUEST_ID: &[u8] = b"~gateway~";

/// A client's clock may be this far from the gateway's, as for SendingTime (52).
const MAX_CLOCK_DIFFERENCE: Nanos = Nanos(120 * Nanos::SECOND.0);

/// Time stamps of whole seconds are this inexact.
const MAX_STAMP_ERROR: Nanos = Nanos::SECOND;

/// Requests of a client that wait for their question. Beyond that the oldest are answered without one.
const MAX_QUEUED: usize = 4_096;

/// Text (58) for a request that the engine does not know. The engine keeps no ids of refused requests, so the
/// client may have received the refusal before.
const NOT_DONE: &str = "it was rejected, or never reached the exchange because its gateway failed: nothing was done; resend it if it is still wanted";

/// Text (58) for a request that the engine does not know, and that may have been executed just before the
/// trading day began.
const NOT_DONE_TODAY: &str = "nothing was done since this trading day began: resend it if it is still wanted, unless a report of the day before shows that it was done then";

/// Text (58) for a mass cancel that was sent again. The engine keeps no ids of mass cancels.
const UNKNOWN_OUTCOME: &str =
    "it was sent to another gateway, and is not done again; ask for the open orders to see its outcome";

/// Text (58) for a request of which the engine has forgotten the id, if it had it, while this gateway's index of used ids
/// is behind.
const UNCHECKED: &str = "it was sent to another gateway, and is not done again; its outcome cannot be looked up at the moment: ask for the order's status";

fn own_request_id() -> ClOrdId {
    ClOrdId::new(OWN_REQUEST_ID).expect("printable and short")
}

/// A question that the engine refuses. It tells the engine that a gateway has answered the client's requests up to this number, so that
/// they are not executed when they are sent again.
pub(crate) fn refused_upto(session: SessionId, client_seq: u64) -> StatusRequest {
    StatusRequest {
        session,
        client_seq: u32::try_from(client_seq).unwrap_or(u32::MAX),
        instrument: InstrumentId::ALL,
        side: Side::Buy,
        reserved: [0; 3],
        cl_ord_id: own_request_id(),
        request: own_request_id(),
    }
}

/// If the event answers a question of a gateway: the id that it asked about, and the reason of a rejection.
fn own_answer(data: &EventData<'_>) -> Option<(ClOrdId, Option<RejectReason>)> {
    let (asked, request, reason) = match data {
        EventData::StatusReported(reported) => (reported.asked, reported.request, None),
        EventData::DoneReported(reported) => (reported.asked, reported.request, None),
        EventData::StatusRejected(rejected) => (rejected.asked, rejected.request, Some(rejected.reason)),
        _ => return None,
    };
    (request.as_bytes() == OWN_REQUEST_ID).then_some((asked, reason))
}

/// Whether the event is an answer to a gateway's question that no gateway passes on to the client.
pub(crate) fn is_never_reported(data: &EventData<'_>) -> bool {
    own_answer(data).is_some_and(|(asked, reason)| {
        // The engine takes `refused_upto` for a question if its gateway has the session again by then.
        asked.as_bytes() == OWN_REQUEST_ID
            || !matches!(reason, Some(RejectReason::UnknownOrder | RejectReason::IdUnchecked))
    })
}

/// Whether the engine still has the id of a request: it drops all ids when a trading day ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdRetention {
    Kept,
    /// The request seems to be one of today, but was sent so early that the client's clock may mislead.
    Uncertain,
    Dropped,
}

/// An order, cancel, replace or mass cancel that was sent again.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PossDupRequest {
    msg_type: Box<[u8]>,
    client_seq: u32,
    cl_ord_id: ClOrdId,
    /// The string of that id, if its key does not hold it.
    pub(crate) strings: AttachmentBuffer,
    symbol: Box<[u8]>,
    side: Side,
    qty: Box<[u8]>,
    /// OrigSendingTime (122).
    sent_at: Nanos,
    /// The same by the gateway's clock, if the client's clock was not set since.
    estimated_sent_at: Nanos,
}

impl PossDupRequest {
    /// `None` for other messages, and without a ClOrdID (11) to ask about.
    pub(crate) fn read(now: Nanos, message: &Message<'_>) -> Option<Self> {
        if !matches!(message.msg_type(), b"D" | b"F" | b"G" | b"q") {
            return None;
        }
        let (id, mut strings) = (message.get(tags::CL_ORD_ID)?, AttachmentBuffer::default());
        strings.add_string(id);
        let text = |tag| message.get(tag).unwrap_or_default().into();
        let sent_at = message.timestamp(tags::ORIG_SENDING_TIME).unwrap_or_default();
        let age = message.timestamp(tags::SENDING_TIME).unwrap_or_default().since(sent_at);
        Some(Self {
            msg_type: message.msg_type().into(),
            client_seq: u32::try_from(message.seq().ok()?).ok()?,
            cl_ord_id: ClOrdId::key_of(id).ok()?,
            strings,
            symbol: text(tags::SYMBOL),
            side: if matches!(message.get(tags::SIDE), Some(b"2" | b"5" | b"6")) {
                Side::Sell
            } else {
                Side::Buy
            },
            qty: text(tags::ORDER_QTY),
            sent_at,
            estimated_sent_at: now.since(age),
        })
    }

    /// Whether these rules allow an id like its own.
    pub(crate) fn is_allowed_by(&self, rules: Rules) -> bool {
        (!self.cl_ord_id.is_encoded() || rules.allows_long_ids())
            && (self.strings.get().is_empty() || rules.allows_any_id())
    }

    /// The engine has all ids that were used since `ids_known_since`.
    pub(crate) fn id_retention(&self, ids_known_since: Nanos) -> IdRetention {
        if ids_known_since.saturating_add(MAX_CLOCK_DIFFERENCE) <= self.sent_at {
            IdRetention::Kept
        } else if ids_known_since <= self.estimated_sent_at.saturating_add(MAX_STAMP_ERROR) {
            IdRetention::Uncertain
        } else {
            IdRetention::Dropped
        }
    }

    fn status_request(&self, session: SessionId) -> StatusRequest {
        StatusRequest {
            session,
            client_seq: self.client_seq,
            instrument: InstrumentId::ALL,
            side: self.side,
            reserved: [0; 3],
            cl_ord_id: self.cl_ord_id,
            request: own_request_id(),
        }
    }

    /// The refusal of an order that the engine does not know; `None` for other requests.
    pub(crate) fn refused_order(&self) -> Option<RefusedOrder> {
        (&*self.msg_type == msg_type::NEW_ORDER_SINGLE.as_bytes()).then(|| RefusedOrder {
            cl_ord_id: self.cl_ord_id,
            symbol: self.symbol.clone(),
            side: if self.side == Side::Sell { '2' } else { '1' },
            qty: self.qty.clone(),
            reason: RefusalReason::Invalid(RejectReason::TooLate),
            text: NOT_DONE.to_owned(),
        })
    }

    /// Refuses a cancel or replace that was not executed, or any request that may have been. A
    /// BusinessMessageReject (j) says nothing about the order.
    pub(crate) fn refuse(&self, fix: &mut Session<impl Outbox>, now: Nanos, retention: IdRetention) {
        let (reason, text) = match (&*self.msg_type, retention) {
            (b"q", _) => (0, UNKNOWN_OUTCOME),
            (_, IdRetention::Kept) => (4, NOT_DONE),
            _ => (0, NOT_DONE_TODAY),
        };
        self.reject(fix, now, reason, text);
    }

    /// Tells the client that the outcome is not known.
    pub(crate) fn refuse_unchecked(&self, fix: &mut Session<impl Outbox>, now: Nanos) {
        self.reject(fix, now, 0, UNCHECKED);
    }

    fn reject(&self, fix: &mut Session<impl Outbox>, now: Nanos, reason: u64, text: &str) {
        fix.send(now, msg_type::BUSINESS_MESSAGE_REJECT, |f| {
            f.u64(tags::REF_SEQ_NUM, self.client_seq.into());
            f.bytes(tags::REF_MSG_TYPE, &self.msg_type);
            f.bytes(tags::BUSINESS_REJECT_REF_ID, self.strings.get().string_of(self.cl_ord_id).as_bytes());
            f.u64(tags::BUSINESS_REJECT_REASON, reason);
            f.str(tags::TEXT, text);
        });
    }
}

/// The requests of one client whose outcome is not known yet.
#[derive(Debug, Default)]
pub(crate) struct PossDupRequests {
    /// The engine is still to be asked about them.
    queue: VecDeque<PossDupRequest>,
    /// The engine was asked about them. `None`: the client has used the id for a new request since, and gets
    /// the answer to that one.
    asked: BTreeMap<ClOrdId, Option<PossDupRequest>>,
    /// The engine does not know them.
    unknown: Vec<PossDupRequest>,
    /// The engine cannot tell.
    unchecked: Vec<PossDupRequest>,
}

impl PossDupRequests {
    /// Returns the oldest request if too many wait.
    pub(crate) fn add(&mut self, request: PossDupRequest) -> Option<PossDupRequest> {
        self.queue.push_back(request);
        if self.queue.len() > MAX_QUEUED { self.queue.pop_front() } else { None }
    }

    /// Whether the engine is still to be asked about some.
    pub(crate) fn has_queued(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Returns the next question to the engine.
    pub(crate) fn poll_status_request(&mut self, session: SessionId) -> Option<StatusRequest> {
        while let Some(request) = self.queue.pop_front() {
            if let Entry::Vacant(asked) = self.asked.entry(request.cl_ord_id) {
                let status_request = request.status_request(session);
                asked.insert(Some(request));
                return Some(status_request);
            }
        }
        None
    }

    /// The client uses an id for a new request. A refusal of the former one would be taken for the answer to
    /// this.
    pub(crate) fn supersede(&mut self, id: ClOrdId) {
        if self.queue.is_empty() && self.asked.is_empty() {
            return;
        }
        self.queue.retain(|request| request.cl_ord_id != id);
        if let Some(request) = self.asked.get_mut(&id) {
            *request = None;
        }
    }

    /// Takes an event of the session. Returns whether it needs no report, since it answers a question of a
    /// gateway.
    pub(crate) fn handle_event(&mut self, data: &EventData<'_>) -> bool {
        let Some((asked, reason)) = own_answer(data) else { return false };
        let known = self.asked.remove(&asked);
        // Another gateway may have asked, and its client left before the answer came. Then the client has to
        // learn from this event that there is no such order.
        let is_handled = known.is_some() || is_never_reported(data);
        match reason {
            Some(RejectReason::UnknownOrder) => self.unknown.extend(known.flatten()),
            Some(RejectReason::IdUnchecked) => self.unchecked.extend(known.flatten()),
            _ => {}
        }
        is_handled
    }

    /// Returns a request of which the engine cannot tell whether it was executed.
    pub(crate) fn poll_unchecked(&mut self) -> Option<PossDupRequest> {
        self.unchecked.pop()
    }

    /// Returns a request that the engine does not know, so that the client is told.
    pub(crate) fn poll_unknown(&mut self) -> Option<PossDupRequest> {
        self.unknown.pop()
    }
}
