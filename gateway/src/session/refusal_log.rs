//! Requests that a gateway has refused by itself, for instance under overload. Their answers are in no log, and are lost if the gateway
//! or the connection dies before the client has them.
//!
//! While no later request has reached the exchange, the next gateway finds their message numbers missing and asks for them. So before a
//! later command counts those numbers as received, the gateway records the requests in the log. If the client misses messages afterwards,
//! the next gateway refuses them again ([`super::poss_dup`]).

use crate::exchange::admission::Pressure;
use crate::fix::requests::{InvalidRequest, PossResendRequest, Request};
use crate::session::poss_dup::refused_upto;
use crate::session::{ClientSessions, Out};
use cluster::GatewayInstance;
use std::collections::VecDeque;
use wire::command::{CancelOrder, MassCancel, NewOrder, ReplaceOrder, Side, Terms};
use wire::extension::Extended;
use wire::{AttachmentKind, Attachments, ClOrdId, Incarnation, InstrumentId, Nanos, NodeId, Price, Qty};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The bytes for the refusals in a row that are recorded, the last ones: 80 of them, or 22 with the longest ids.
const MAX_RECORDED_LEN: usize = 80 * size_of::<RefusedRequest>();
const _: () = assert!(size_of::<Recorder>() + MAX_RECORDED_LEN < wire::attachment::MAX_RETURNED_LEN - 2 * 3);

/// The gateway that has recorded the refusals which follow.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Recorder {
    gateway: NodeId,
    incarnation: Incarnation,
}

/// What another gateway needs to refuse a request again.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct RefusedRequest {
    /// MsgType (35).
    pub(crate) msg_type: u8,
    pub(crate) client_seq: u32,
    pub(crate) cl_ord_id: ClOrdId,
    pub(crate) instrument: InstrumentId,
    pub(crate) side: Side,
    pub(crate) qty: Qty,
    pub(crate) received: Nanos,
}

impl RefusedRequest {
    /// `None` for a query, a mass quote or a request to the ledger: a client can always send these again.
    pub(super) fn of(request: &Request, received: Nanos) -> Option<Self> {
        let none = Terms::limit(InstrumentId::ALL, Side::Buy, Price(0), Qty(0));
        let (msg_type, client_seq, Terms { instrument, side, qty, .. }) = match *request {
            Request::New(NewOrder { client_seq, terms, .. })
            | Request::PossResend(PossResendRequest::New(Extended {
                body: NewOrder { client_seq, terms, .. },
                ..
            })) => (b'D', client_seq, terms),
            Request::Cancel(CancelOrder { client_seq, .. })
            | Request::PossResend(PossResendRequest::Cancel(Extended {
                body: CancelOrder { client_seq, .. },
                ..
            }))
            | Request::Invalid(InvalidRequest::Cancel(Extended {
                body: CancelOrder { client_seq, .. },
                ..
            })) => (b'F', client_seq, none),
            Request::Replace(ReplaceOrder { client_seq, .. })
            | Request::PossResend(PossResendRequest::Replace(Extended {
                body: ReplaceOrder { client_seq, .. },
                ..
            }))
            | Request::Invalid(InvalidRequest::Replace(Extended {
                body: ReplaceOrder { client_seq, .. },
                ..
            })) => (b'G', client_seq, none),
            Request::MassCancel(MassCancel { client_seq, .. }) => (b'q', client_seq, none),
            Request::Status(_)
            | Request::MassStatus(_)
            | Request::Ledger(_)
            | Request::Quote(_)
            | Request::ReferenceData(_)
            | Request::Definitions(_) => {
                return None;
            }
        };
        Some(Self { msg_type, client_seq, cl_ord_id: request.id(), instrument, side, qty, received })
    }
}

/// The refusals of one session that the log does not have yet.
#[derive(Debug, Default)]
pub(crate) struct UnrecordedRefusals {
    /// Each with the string of its id, if the key does not hold it.
    requests: VecDeque<(RefusedRequest, Option<Box<str>>)>,
    len: usize,
}

impl UnrecordedRefusals {
    fn add(&mut self, request: RefusedRequest, string: Option<&str>) {
        let len =
            |string: Option<&str>| size_of::<RefusedRequest>() + string.map_or(0, |string| 1 + string.len());
        self.len += len(string);
        self.requests.push_back((request, string.map(Box::from)));
        while self.len > MAX_RECORDED_LEN
            && let Some((_, oldest)) = self.requests.pop_front()
        {
            self.len -= len(oldest.as_deref());
        }
    }

    pub(super) fn clear(&mut self) {
        self.requests.clear();
        self.len = 0;
    }
}

/// The refusals that an event records, unless they are those of `own`: this gateway, if it still has its messages.
pub(super) fn recorded(
    attached: Attachments<'_>,
    own: Option<GatewayInstance>,
) -> impl Iterator<Item = (RefusedRequest, Option<&str>)> {
    let record = attached
        .get(AttachmentKind::RefusedRequests)
        .and_then(|bytes| Recorder::read_from_prefix(bytes).ok());
    let is_own =
        |by: &Recorder| Some(GatewayInstance { gateway: by.gateway, incarnation: by.incarnation }) == own;
    let requests = record.filter(|(by, _)| !is_own(by)).map_or(&[][..], |(_, requests)| requests);
    requests
        .chunks_exact(size_of::<RefusedRequest>())
        .filter_map(|bytes| RefusedRequest::try_read_from_bytes(bytes).ok())
        .map(move |request| (request, attached.attached_string(request.cl_ord_id)))
}

impl ClientSessions {
    /// This gateway answers a request without the exchange.
    pub(super) fn note_refusal(&mut self, now: Nanos, index: usize, request: &Request) {
        // A binary client learns at its next logon that the request was not executed.
        let is_recorded = self.instruments.rules.has_attachments() && self.clients[index].binary.is_none();
        if let Some(refused) = RefusedRequest::of(request, now).filter(|_| is_recorded) {
            let client = &mut self.clients[index];
            client.refusals.add(refused, client.attached.get().attached_string(refused.cl_ord_id));
        }
    }

    /// Records the session's refusals in the log, if there are any and there is room for a command.
    #[inline]
    pub(super) fn record_refusals(&mut self, now: Nanos, index: usize, out: Out<'_>) {
        let client = &mut self.clients[index];
        let Some((last, _)) = client.refusals.requests.back() else { return };
        if matches!(self.commands.admission.pressure(), Pressure::Full(_)) {
            return;
        }
        client.has_recorded_refusals = true;
        let question = refused_upto(client.id, last.client_seq.into());
        let GatewayInstance { gateway, incarnation } = self.commands.instance;
        self.commands.attached.add_with(AttachmentKind::RefusedRequests, |bytes| {
            bytes.extend_from_slice(Recorder { gateway, incarnation }.as_bytes());
            client
                .refusals
                .requests
                .iter()
                .for_each(|(request, _)| bytes.extend_from_slice(request.as_bytes()));
        });
        for string in client.refusals.requests.iter().filter_map(|(_, string)| string.as_ref()) {
            self.commands.attached.add_string(string.as_bytes());
        }
        client.refusals.clear();
        self.commands.send(now, &question, out);
    }
}
