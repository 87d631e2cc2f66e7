//! Resolves PossDup (43=Y) requests that must not be executed, because another gateway received them first or
//! they predate the last sequence number reset.
//!
//! The gateway sends the engine a status query for each. If the engine does not know the id, the request was
//! rejected or never reached the exchange, and the client is told that it had no effect.
//!
//! That response is final. The query is sequenced after the logon that gave this gateway the session, and
//! from that logon on the engine rejects the session's requests from other gateways.

use crate::fix::requests::{RejectedOrder, RejectionReason};
use exchange_messages::command::StatusRequest;
use exchange_messages::event::{EventData, RejectReason};
use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::terms::Side;
use exchange_messages::{ClOrdId, InstrumentId};
use fix::tags::{self, msg_type};
use fix::{Message, Outbox, Session};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use wire::{AttachmentBuffer, Nanos, SessionId};

/// OrdStatusReqID (790) of the gateway's own status requests, by which it recognises the answers.
const OWN_REQUEST_ID: &[u8] = b"~gateway~";

/// The maximum tolerated skew between client and gateway clocks, the same as for SendingTime (52).
const MAX_CLOCK_DIFFERENCE: Nanos = Nanos(120 * Nanos::SECOND.0);

/// The maximum error of a timestamp that has only whole seconds.
const MAX_STAMP_ERROR: Nanos = Nanos::SECOND;

/// The maximum number of queued status queries per client. On overflow, the oldest request is answered with
/// "outcome unknown".
const MAX_QUEUED: usize = 4_096;

/// Text (58) for a request that the engine does not know. The engine keeps no ids of rejected requests, so
/// the client may have received the rejection before.
const NOT_DONE: &str = "it was rejected, or never reached the exchange because its gateway failed: nothing was done; resend it if it is still wanted";

/// Text (58) for a request that the engine does not know, and that may have been executed just before the
/// trading day began.
const NOT_DONE_TODAY: &str = "nothing was done since this trading day began: resend it if it is still wanted, unless a report of the day before shows that it was done then";

/// Text (58) for a mass cancel that was sent again. The engine keeps no ids of mass cancels.
const UNKNOWN_OUTCOME: &str =
    "it was sent to another gateway, and is not done again; ask for the open orders to see its outcome";

/// Text (58) for a request whose outcome cannot be determined: the engine may have evicted its id, and this
/// gateway's used-id index is lagging.
const UNCHECKED: &str = "it was sent to another gateway, and is not done again; its outcome cannot be looked up at the moment: ask for the order's status";

fn own_request_id() -> ClOrdId {
    ClOrdId::new(OWN_REQUEST_ID).expect("printable and short")
}

/// Builds a dummy status query, which the engine rejects. Its purpose is to record that a gateway has
/// answered the client's requests up to `client_seq`, so that they are not executed if resent.
pub(crate) fn rejected_upto(session: SessionId, client_seq: u64) -> StatusRequest {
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

/// If the event answers a gateway's own status query, returns the queried id and the rejection reason, if
/// any.
fn own_answer(data: &EventData<'_>) -> Option<(ClOrdId, Option<RejectReason>)> {
    let (asked, request, reason) = match data {
        EventData::StatusReported(reported) => (reported.asked, reported.request, None),
        EventData::DoneReported(reported) => (reported.asked, reported.request, None),
        EventData::StatusRejected(rejected) => (rejected.asked, rejected.request, Some(rejected.reason)),
        _ => return None,
    };
    (request.as_bytes() == OWN_REQUEST_ID).then_some((asked, reason))
}

/// Whether the event answers a gateway's own status query and is never passed on to the client.
pub(crate) fn is_never_reported(data: &EventData<'_>) -> bool {
    own_answer(data).is_some_and(|(asked, reason)| {
        // The dummy query built by `rejected_upto` is answered like a real one if the sending gateway owns
        // the session when the engine executes it. That response must not reach the client either.
        asked.as_bytes() == OWN_REQUEST_ID
            || !matches!(reason, Some(RejectReason::UnknownOrder | RejectReason::IdUnchecked))
    })
}

/// Whether the engine still has the id of a request: it drops all ids when a trading day ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdRetention {
    Kept,
    /// The request appears to be from the current trading day. But it was sent so close to the day's start
    /// that, given clock skew, it could be from the previous day, whose ids are gone.
    Uncertain,
    Dropped,
}

/// An order, cancel, replace or mass cancel that was sent again.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PossDupRequest {
    msg_type: Box<[u8]>,
    client_seq: u32,
    cl_ord_id: ClOrdId,
    /// The full ClOrdID string, if it does not fit into `cl_ord_id`.
    pub(crate) strings: AttachmentBuffer,
    symbol: Box<[u8]>,
    side: Side,
    qty: Box<[u8]>,
    /// OrigSendingTime (122).
    sent_at: Nanos,
    /// OrigSendingTime converted to the gateway's clock, assuming that the client's clock has not been
    /// adjusted since.
    estimated_sent_at: Nanos,
}

impl PossDupRequest {
    /// Parses a resent order, cancel, replace or mass cancel. Returns `None` for other messages, or if there
    /// is no ClOrdID (11) to query.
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

    /// Determines whether the engine would still know this request's id, given that it has all ids used since
    /// `ids_known_since`.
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

    /// Builds the rejection for a new order that the engine does not know. Returns `None` for other request
    /// types.
    pub(crate) fn rejected_order(&self) -> Option<RejectedOrder> {
        (&*self.msg_type == msg_type::NEW_ORDER_SINGLE.as_bytes()).then(|| RejectedOrder {
            cl_ord_id: self.cl_ord_id,
            symbol: self.symbol[..].into(),
            side: if self.side == Side::Sell { '2' } else { '1' },
            qty: self.qty.to_vec(),
            reason: RejectionReason::Invalid(RejectReason::TooLate),
            text: NOT_DONE.into(),
        })
    }

    /// Rejects a cancel or replace that was not executed, or any request whose outcome is in doubt. Uses a
    /// BusinessMessageReject (j), which implies nothing about the order's status.
    pub(crate) fn reject(&self, fix: &mut Session<impl Outbox>, now: Nanos, retention: IdRetention) {
        let (reason, text) = match (&*self.msg_type, retention) {
            (b"q", _) => (0, UNKNOWN_OUTCOME),
            (_, IdRetention::Kept) => (4, NOT_DONE),
            _ => (0, NOT_DONE_TODAY),
        };
        self.business_reject(fix, now, reason, text);
    }

    /// Tells the client that the outcome is not known.
    pub(crate) fn reject_unchecked(&self, fix: &mut Session<impl Outbox>, now: Nanos) {
        self.business_reject(fix, now, 0, UNCHECKED);
    }

    fn business_reject(&self, fix: &mut Session<impl Outbox>, now: Nanos, reason: u64, text: &str) {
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
    /// Requests whose status query has not been sent yet.
    queue: VecDeque<PossDupRequest>,
    /// Requests whose status query is in flight. `None` means that the client has since reused the id, and
    /// gets only the response to the new request.
    asked: BTreeMap<ClOrdId, Option<PossDupRequest>>,
    /// Requests whose id the engine does not know.
    unknown: Vec<PossDupRequest>,
    /// Requests whose outcome the engine could not determine.
    unchecked: Vec<PossDupRequest>,
}

impl PossDupRequests {
    /// Queues a request for a status query. If the queue overflows, evicts and returns the oldest request.
    pub(crate) fn add(&mut self, request: PossDupRequest) -> Option<PossDupRequest> {
        self.queue.push_back(request);
        if self.queue.len() > MAX_QUEUED { self.queue.pop_front() } else { None }
    }

    /// Whether any status query is waiting to be sent.
    pub(crate) fn has_queued(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Returns the next status query to send, skipping ids that already have one in flight.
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

    /// Drops any resent request with this id, because the client has reused the id. A rejection of the old
    /// request would be mistaken for the response to the new one.
    pub(crate) fn supersede(&mut self, id: ClOrdId) {
        if self.queue.is_empty() && self.asked.is_empty() {
            return;
        }
        self.queue.retain(|request| request.cl_ord_id != id);
        if let Some(request) = self.asked.get_mut(&id) {
            *request = None;
        }
    }

    /// Matches an event against the pending status queries. Returns true if it answers a gateway's query and
    /// must not be reported.
    pub(crate) fn handle_event(&mut self, data: &EventData<'_>) -> bool {
        let Some((asked, reason)) = own_answer(data) else { return false };
        let known = self.asked.remove(&asked);
        // If this gateway did not send the query, the client's previous gateway did, and the client left
        // before the response arrived. A response of "unknown order" is then reported, so that the client
        // still learns the outcome.
        let is_handled = known.is_some() || is_never_reported(data);
        match reason {
            Some(RejectReason::UnknownOrder) => self.unknown.extend(known.flatten()),
            Some(RejectReason::IdUnchecked) => self.unchecked.extend(known.flatten()),
            _ => {}
        }
        is_handled
    }

    /// Returns the next request whose outcome the engine could not determine.
    pub(crate) fn poll_unchecked(&mut self) -> Option<PossDupRequest> {
        self.unchecked.pop()
    }

    /// Returns the next request that the engine does not know, for the caller to reject.
    pub(crate) fn poll_unknown(&mut self) -> Option<PossDupRequest> {
        self.unknown.pop()
    }
}
