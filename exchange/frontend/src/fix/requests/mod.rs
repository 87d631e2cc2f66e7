//! Parses FIX application messages into requests. Most requests become commands; the gateway answers
//! reference data requests itself.
//!
//! Malformed messages are rejected by the gateway. A well-formed but invalid order, cancel or replace is
//! forwarded with its rejection reason instead. The response must show the status
//! of any existing order with that id, which only the engine knows.

mod attachments;
mod attributes;
mod fast_path;
mod ledger;
mod mass;
mod order;
mod positions;
mod quotes;
mod reference_data;

use crate::exchange::reference_data::{DefaultAccounts, Instrument, Instruments};
use calendar::TradingCalendar;
use exchange_messages::command::{
    CancelOrder, MassCancel, MassStatusRequest, NewOrder, ReplaceOrder, StatusRequest,
};
use exchange_messages::event::RejectReason;
use exchange_messages::extension::{Extended, GatewayRefusal, PossibleResend};
use exchange_messages::terms::{CancelOnDisconnect, CancelWhen, SelfTrade, Side, Terms, TimeInForce};
use exchange_messages::{
    AccountId, AttachmentKind, ClOrdId, InstrumentId, LongTextError, Price, Qty, RefusalText,
};
use fix::{FieldError, Fields, Message, SOH, Version, session, tags};
use smallvec::SmallVec;
use std::borrow::Cow;
use wire::text::Printable;
use wire::{AttachmentBuffer, Attachments, SessionId};
use zerocopy::TryFromBytes;

pub(crate) use attachments::{MAX_ECHOED_BYTES, repeated_fields_of};
pub(crate) use fast_path::{likely_ids, read_fast_path};
pub(crate) use ledger::{BatchRequest, LedgerRequest};
pub(crate) use mass::{MAX_CANCEL_AFTER_MS, RejectedMassCancel, RejectedQuery};
pub(crate) use quotes::QuoteRequest;
pub(crate) use reference_data::{
    DefinitionsRequest, InstrumentFilter, ReferenceDataRequest, SubscriptionType, Topic,
};

/// A client's request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Request {
    New(NewOrder),
    Cancel(CancelOrder),
    Replace(ReplaceOrder),
    MassCancel(MassCancel),
    Status(StatusRequest),
    MassStatus(MassStatusRequest),
    /// A query for an account's balances or positions, which one event answers.
    Holdings(MassStatusRequest),
    /// A mass quote or quote cancel. Requires rules version 6.
    Quote(QuoteRequest),
    /// A ledger request. Requires rules version 3.
    Ledger(LedgerRequest),
    /// A FIX reference data request, which the gateway answers itself.
    ReferenceData(ReferenceDataRequest),
    /// A binary reference data request, which the gateway answers itself.
    Definitions(DefinitionsRequest),
    /// A request that the client may have sent before (97=Y). If it is a duplicate, the engine reports the
    /// order's status instead of executing it. Requires rules version 2.
    PossResend(PossResendRequest),
    /// An invalid cancel or replace, forwarded so that the engine's rejection shows the order's status.
    /// Requires rules version 2.
    Invalid(InvalidRequest),
}

/// A request with PossResend (97).
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum PossResendRequest {
    New(Extended<NewOrder, PossibleResend>),
    Cancel(Extended<CancelOrder, PossibleResend>),
    Replace(Extended<ReplaceOrder, PossibleResend>),
}

/// A request that the gateway found invalid.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum InvalidRequest {
    Cancel(Extended<CancelOrder, GatewayRefusal>),
    Replace(Extended<ReplaceOrder, GatewayRefusal>),
}

impl PossResendRequest {
    /// Builds a status request for a PossResend order that cannot be accepted now, but may duplicate a live
    /// order.
    pub(crate) fn status_request(order: &NewOrder) -> StatusRequest {
        let NewOrder { session, client_seq, terms, cl_ord_id, .. } = *order;
        StatusRequest {
            session,
            client_seq,
            instrument: terms.instrument,
            side: terms.side,
            reserved: [0; 3],
            cl_ord_id,
            request: ClOrdId::default(),
        }
    }
}

/// Extends a command with the gateway's rejection reason, so that the engine rejects it. A long `text` is
/// truncated.
pub(crate) fn reject<B: Copy>(body: B, reason: RejectionReason, text: &str) -> Extended<B, GatewayRefusal> {
    let text = text.as_bytes();
    let text = RefusalText::new(&text[..text.len().min(RefusalText::MAX)]).unwrap_or_default();
    let extension = GatewayRefusal { reason: reason.to_reject_reason(), reserved: [0; 3], text };
    Extended { body, extension }
}

impl Request {
    /// Whether the request is read-only.
    pub(crate) fn is_query(&self) -> bool {
        matches!(
            self,
            Self::Status(_)
                | Self::MassStatus(_)
                | Self::Holdings(_)
                | Self::ReferenceData(_)
                | Self::Definitions(_)
        )
    }

    pub(crate) fn new_order(&self) -> Option<&NewOrder> {
        match self {
            Self::New(order) | Self::PossResend(PossResendRequest::New(Extended { body: order, .. })) => {
                Some(order)
            }
            _ => None,
        }
    }

    /// Whether the request is a new order, replace or mass quote that is valid for the current trading day at
    /// most. False for GTC and GTD orders, and for cancels.
    pub(crate) fn is_for_its_day(&self) -> bool {
        let terms = match self {
            Self::New(NewOrder { terms, .. })
            | Self::Replace(ReplaceOrder { terms, .. })
            | Self::PossResend(
                PossResendRequest::New(Extended { body: NewOrder { terms, .. }, .. })
                | PossResendRequest::Replace(Extended { body: ReplaceOrder { terms, .. }, .. }),
            ) => terms,
            Self::Quote(quote) => return !quote.is_cancel(),
            _ => return false,
        };
        !matches!(terms.time_in_force, TimeInForce::GoodTillCancel | TimeInForce::GoodTillDate)
    }

    /// The client's id of the request: ClOrdID (11), or the id of a query.
    pub(crate) fn id(&self) -> ClOrdId {
        match self {
            Self::New(NewOrder { cl_ord_id, .. })
            | Self::Cancel(CancelOrder { cl_ord_id, .. })
            | Self::Replace(ReplaceOrder { cl_ord_id, .. })
            | Self::MassCancel(MassCancel { cl_ord_id, .. })
            | Self::Status(StatusRequest { cl_ord_id, .. }) => *cl_ord_id,
            Self::Ledger(request) => request.id(),
            Self::Quote(request) => request.command.id,
            Self::Definitions(_) => ClOrdId::default(),
            Self::MassStatus(MassStatusRequest { request, .. })
            | Self::Holdings(MassStatusRequest { request, .. })
            | Self::ReferenceData(ReferenceDataRequest { id: request, .. }) => *request,
            Self::PossResend(PossResendRequest::New(Extended {
                body: NewOrder { cl_ord_id, .. }, ..
            }))
            | Self::PossResend(PossResendRequest::Cancel(Extended {
                body: CancelOrder { cl_ord_id, .. },
                ..
            }))
            | Self::PossResend(PossResendRequest::Replace(Extended {
                body: ReplaceOrder { cl_ord_id, .. },
                ..
            }))
            | Self::Invalid(InvalidRequest::Cancel(Extended {
                body: CancelOrder { cl_ord_id, .. }, ..
            }))
            | Self::Invalid(InvalidRequest::Replace(Extended {
                body: ReplaceOrder { cl_ord_id, .. }, ..
            })) => *cl_ord_id,
        }
    }
}

/// Why the gateway rejects a message instead of turning it into a command. Each variant maps to a FIX
/// response.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Rejection {
    /// The message type is not supported: BusinessMessageReject (j), 380=3.
    Unsupported,
    /// A field is wrong: session Reject (3).
    Field(FieldError),
    /// An id or echoed field is too long or invalid: session Reject (3), with a text that explains the limit.
    Id(FieldError, String),
    /// The order is rejected: ExecutionReport (8) with ExecType (150) 8.
    Order(RejectedOrder),
    /// The mass cancel is rejected: OrderMassCancelReport (r) with 531=0.
    MassCancel(RejectedMassCancel),
    /// The query is rejected: BusinessMessageReject (j).
    Query(RejectedQuery),
}

/// Why the gateway rejects an order, a cancel or a replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RejectionReason {
    /// The request is invalid. The reason uses the engine's rejection codes.
    Invalid(RejectReason),
    /// The request is valid and may be accepted later: the exchange is overloaded or halted, or the session
    /// has exceeded its quota.
    Temporary,
}

impl RejectionReason {
    /// Converts to the reason code used in the log and in FIX. Neither has a code for overload, so a
    /// temporary rejection is reported as `BookFull`, for compatibility with released versions.
    pub(crate) const fn to_reject_reason(self) -> RejectReason {
        match self {
            Self::Invalid(reason) => reason,
            Self::Temporary => RejectReason::BookFull,
        }
    }
}

/// The contents of the ExecutionReport (8) that rejects an order.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RejectedOrder {
    pub(crate) cl_ord_id: ClOrdId,
    pub(crate) symbol: SmallVec<u8, 16>,
    /// Side (54), as the client sent it.
    pub(crate) side: char,
    pub(crate) qty: Vec<u8>,
    pub(crate) reason: RejectionReason,
    pub(crate) text: Cow<'static, str>,
}

impl RejectedOrder {
    /// Each field is truncated to this many bytes when attached to the command.
    const MAX_FIELD_LEN: usize = 400;

    /// Attaches this rejection to the order's command, so that the engine issues it. Only the engine knows
    /// whether the ClOrdID belongs to a live order.
    pub(crate) fn attach_to(&self, attachments: &mut AttachmentBuffer) {
        attachments.add_with(AttachmentKind::Refusal, |bytes| {
            bytes.push(self.reason.to_reject_reason() as u8);
            let mut fields = Fields::new(bytes);
            fields.char(tags::SIDE, self.side);
            for (tag, value) in [
                (tags::SYMBOL, &*self.symbol),
                (tags::ORDER_QTY, &*self.qty),
                (tags::TEXT, self.text.as_bytes()),
            ] {
                fields.bytes(tag, &value[..value.len().min(Self::MAX_FIELD_LEN)]);
            }
        });
    }

    /// Decodes the rejection stored by [`RejectedOrder::attach_to`], if there is one.
    pub(crate) fn attached(cl_ord_id: ClOrdId, attachments: Attachments<'_>) -> Option<Self> {
        let (reason, fields) =
            RejectReason::try_read_from_prefix(attachments.get(AttachmentKind::Refusal)?).ok()?;
        let value = |tag: &[u8]| {
            fields.split(|byte| *byte == SOH).find_map(|field| field.strip_prefix(tag)).unwrap_or_default()
        };
        Some(Self {
            cl_ord_id,
            symbol: value(b"55=").into(),
            side: char::from(*value(b"54=").first()?),
            qty: value(b"38=").into(),
            reason: RejectionReason::Invalid(reason),
            text: String::from_utf8_lossy(value(b"58=")).into_owned().into(),
        })
    }
}

impl From<FieldError> for Rejection {
    fn from(error: FieldError) -> Self {
        Self::Field(error)
    }
}

/// Parses an application message that has passed dictionary validation. Message types that do not exist in
/// the session's FIX version are rejected as unsupported.
///
/// `self_trade` is the default self-trade prevention mode, and `attached` receives the command's attachments.
pub(crate) fn read(
    message: &Message<'_>,
    session: SessionId,
    self_trade: SelfTrade,
    instruments: &Instruments,
    accounts: &DefaultAccounts,
    calendar: Option<&TradingCalendar>,
    attached: &mut AttachmentBuffer,
) -> Result<Request, Rejection> {
    attached.clear();
    let client_seq =
        u32::try_from(message.seq()?).map_err(|_| session::out_of_range(message, tags::MSG_SEQ_NUM))?;
    // The FIX session layer has already checked that BeginString (8) matches the session's version.
    let version = Version::of(message.begin_string()).unwrap_or_default();
    if !version.dictionary().supports(message.msg_type()) {
        return Err(Rejection::Unsupported);
    }
    let is_poss_resend = message.flag(tags::POSS_RESEND);
    let extension = PossibleResend::Yes;
    if matches!(message.msg_type(), b"D" | b"F" | b"G" | b"q" | b"H" | b"AF" | b"AN" | b"i" | b"Z") {
        attachments::read(message, version, attached)?;
    }
    attachments::add_strings(message, attached);
    let context = order::TermsContext { instruments, calendar, self_trade };
    match message.msg_type() {
        b"D" => match new_order(message, session, client_seq, context, accounts, attached) {
            Ok(body) if is_poss_resend => {
                Ok(Request::PossResend(PossResendRequest::New(Extended { body, extension })))
            }
            Ok(order) => Ok(Request::New(order)),
            // This PossResend order fails validation, but the first copy may have been accepted and still be
            // live. A rejection would suggest that the order is dead, so request its status instead.
            Err(Rejection::Order(rejected)) if is_poss_resend => {
                let terms = Terms::limit(InstrumentId::ALL, Side::Buy, Price(0), Qty(0));
                let (cl_ord_id, account) = (rejected.cl_ord_id, AccountId(0));
                let order = NewOrder { session, client_seq, terms, cl_ord_id, account };
                Ok(Request::Status(PossResendRequest::status_request(&order)))
            }
            Err(Rejection::Order(rejected)) => {
                rejected.attach_to(attached);
                let instrument =
                    instruments.find_symbol(&rejected.symbol).map_or(InstrumentId::ALL, |found| found.id);
                let side = if matches!(rejected.side, '2' | '5' | '6') { Side::Sell } else { Side::Buy };
                let (terms, cl_ord_id) =
                    (Terms::limit(instrument, side, Price(0), Qty(0)), rejected.cl_ord_id);
                Ok(Request::New(NewOrder { session, client_seq, terms, cl_ord_id, account: AccountId(0) }))
            }
            Err(rejection) => Err(rejection),
        },
        b"F" => Ok(match cancel(message, session, client_seq, instruments)? {
            (body, Some((reason, text))) => Request::Invalid(InvalidRequest::Cancel(reject(
                body,
                RejectionReason::Invalid(reason),
                &text,
            ))),
            (body, None) if is_poss_resend => {
                Request::PossResend(PossResendRequest::Cancel(Extended { body, extension }))
            }
            (body, None) => Request::Cancel(body),
        }),
        b"G" => Ok(match replace(message, session, client_seq, context, attached)? {
            (body, Some((reason, text))) => Request::Invalid(InvalidRequest::Replace(reject(
                body,
                RejectionReason::Invalid(reason),
                &text,
            ))),
            (body, None) if is_poss_resend => {
                Request::PossResend(PossResendRequest::Replace(Extended { body, extension }))
            }
            (body, None) => Request::Replace(body),
        }),
        b"q" => {
            mass::mass_cancel(message, session, client_seq, instruments, attached).map(Request::MassCancel)
        }
        b"i" | b"Z" => {
            quotes::read(message, session, client_seq, context, accounts, attached).map(Request::Quote)
        }
        b"H" => mass::status(message, session, client_seq, instruments).map(Request::Status),
        b"AF" => mass::mass_status(message, session, client_seq, instruments).map(Request::MassStatus),
        b"AN" => positions::read(message, session, client_seq, attached).map(Request::Holdings),
        b"x" => reference_data::securities(message, instruments).map(Request::ReferenceData),
        b"c" => reference_data::definition(message, instruments).map(Request::ReferenceData),
        b"g" => reference_data::phase(message, instruments).map(Request::ReferenceData),
        b"UA" | b"UT" | b"UR" | b"UL" | b"UB" => {
            ledger::read(message, session, client_seq, instruments, attached).map(Request::Ledger)
        }
        _ => Err(Rejection::Unsupported),
    }
}

fn new_order(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    context: order::TermsContext<'_>,
    accounts: &DefaultAccounts,
    attached: &mut AttachmentBuffer,
) -> Result<NewOrder, Rejection> {
    let instruments = context.instruments;
    let cl_ord_id = read_id(message, tags::CL_ORD_ID)?;
    let sent_side = message.char(tags::SIDE)?;
    let rejected = |(reason, text): OrderProblem| {
        Rejection::Order(RejectedOrder {
            cl_ord_id,
            symbol: message.get(tags::SYMBOL).unwrap_or_default().into(),
            side: sent_side,
            qty: message.get(tags::ORDER_QTY).unwrap_or_default().into(),
            reason: RejectionReason::Invalid(reason),
            text: text.into(),
        })
    };
    let side = read_side(message)?.map_err(rejected)?;
    let terms = order::read_terms(message, side, context)?.map_err(rejected)?;
    let account = read_account(message)?.map_err(rejected)?.unwrap_or_else(|| accounts.get(session));
    if let Some(amount) = order::read_amount(message, instruments.get(terms.instrument))?.map_err(rejected)? {
        attached.add(&amount);
    }
    attributes::read(message, &terms, instruments, attached)?.map_err(rejected)?;
    Ok(NewOrder { session, client_seq, terms, cl_ord_id, account })
}

/// Reads a cancel. If it has a problem, only its ids are valid.
fn cancel(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    instruments: &Instruments,
) -> Result<(CancelOrder, Option<OrderProblem>), Rejection> {
    let cl_ord_id = read_id(message, tags::CL_ORD_ID)?;
    let orig_cl_ord_id = read_id(message, tags::ORIG_CL_ORD_ID)?;
    let target = match read_side(message)? {
        Ok(side) => read_instrument(message, instruments)?.map(|instrument| (instrument.id, side)),
        Err(problem) => Err(problem),
    };
    let (instrument, side) = target.as_ref().copied().unwrap_or((InstrumentId::ALL, Side::Buy));
    let cancel =
        CancelOrder { session, client_seq, instrument, side, reserved: [0; 3], cl_ord_id, orig_cl_ord_id };
    Ok((cancel, target.err()))
}

/// Reads a replace. If it has a problem, only its ids are valid.
fn replace(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    context: order::TermsContext<'_>,
    attached: &mut AttachmentBuffer,
) -> Result<(ReplaceOrder, Option<OrderProblem>), Rejection> {
    let cl_ord_id = read_id(message, tags::CL_ORD_ID)?;
    let orig_cl_ord_id = read_id(message, tags::ORIG_CL_ORD_ID)?;
    let (terms, problem) = match read_new_terms(message, context, attached)? {
        Ok(terms) => (terms, None),
        Err(problem) => (Terms::limit(InstrumentId::ALL, Side::Buy, Price(0), Qty(0)), Some(problem)),
    };
    Ok((ReplaceOrder { session, client_seq, terms, cl_ord_id, orig_cl_ord_id }, problem))
}

/// Reads the terms that a replace asks for, and attaches its attributes.
fn read_new_terms(
    message: &Message<'_>,
    context: order::TermsContext<'_>,
    attached: &mut AttachmentBuffer,
) -> Result<Result<Terms, OrderProblem>, FieldError> {
    let terms = match read_side(message)? {
        Ok(side) => order::read_terms(message, side, context)?,
        Err(problem) => Err(problem),
    };
    let Ok(mut terms) = terms else { return Ok(terms) };
    Ok(attributes::read(message, &terms, context.instruments, attached)?.map(|named| {
        attributes::mark_unnamed(&mut terms, &named, |tag| message.get(tag).is_some());
        terms
    }))
}

/// Why a well-formed request is rejected.
type OrderProblem = (RejectReason, String);

fn read_instrument<'i>(
    message: &Message<'_>,
    instruments: &'i Instruments,
) -> Result<Result<&'i Instrument, OrderProblem>, FieldError> {
    let fields = InstrumentFields {
        symbol: message.required(tags::SYMBOL)?,
        security_id: message.get(tags::SECURITY_ID),
        id_source: message.get(tags::SECURITY_ID_SOURCE),
    };
    Ok(fields.find(instruments))
}

/// How an order or a quote names its instrument.
#[derive(Clone, Copy, Default)]
struct InstrumentFields<'m> {
    symbol: &'m [u8],
    security_id: Option<&'m [u8]>,
    id_source: Option<&'m [u8]>,
}

impl InstrumentFields<'_> {
    /// Looks up the instrument by symbol, and fails if SecurityID (48) names a different one. Ids from other
    /// sources, such as ISINs, are ignored.
    fn find<'i>(&self, instruments: &'i Instruments) -> Result<&'i Instrument, OrderProblem> {
        const EXCHANGE_SYMBOL: &[u8] = b"8";
        let is_other = |id: &&[u8]| {
            *id != self.symbol
                && (self.id_source.is_none_or(|source| source == EXCHANGE_SYMBOL)
                    || instruments.find_symbol(id).is_some())
        };
        let text = match (instruments.find_symbol(self.symbol), self.security_id.filter(is_other)) {
            (Some(instrument), None) => return Ok(instrument),
            (Some(instrument), Some(id)) => {
                format!("SecurityID(48)={} is not {}", Printable(id), instrument.symbol)
            }
            (None, _) => format!("Symbol(55)={} is not traded here", Printable(self.symbol)),
        };
        Err((RejectReason::UnknownInstrument, text))
    }
}

/// Reads the optional Account (1), which must be a nonzero account number.
fn read_account(message: &Message<'_>) -> Result<Result<Option<AccountId>, OrderProblem>, FieldError> {
    if message.get(tags::ACCOUNT).is_none() {
        return Ok(Ok(None));
    }
    let text = message.required(tags::ACCOUNT)?;
    let number = std::str::from_utf8(text).ok().filter(|text| text.bytes().all(|b| b.is_ascii_digit()));
    Ok(match number.and_then(|text| text.parse().ok()) {
        None | Some(0) => {
            let text = format!("Account(1)={} is not an account: send the account's number", Printable(text));
            Err((RejectReason::UnknownAccount, text))
        }
        Some(number) => Ok(Some(AccountId(number))),
    })
}

fn read_side(message: &Message<'_>) -> Result<Result<Side, OrderProblem>, FieldError> {
    Ok(match message.char(tags::SIDE)? {
        '1' => Ok(Side::Buy),
        '2' | '5' | '6' => Ok(Side::Sell),
        // A Side (54) that FIX does not define gets a session-level Reject. One that FIX defines but the
        // exchange does not support gets an ordinary order rejection.
        other if !matches!(other, '3'..='9' | 'A'..='G') => {
            return Err(session::out_of_range(message, tags::SIDE));
        }
        other => {
            let text = format!(
                "Side(54)={other} is not supported: use 1 (buy) or 2 (sell), or 5 or 6 for a short sale"
            );
            Err((RejectReason::UnsupportedOrder, text))
        }
    })
}

/// Reads an id that the client gave to an order or a request.
fn read_id(message: &Message<'_>, tag: u32) -> Result<ClOrdId, Rejection> {
    read_key(message, tag, message.required(tag)?)
}

/// Converts an id or account name to its fixed-size key. [`attachments::add_strings`] attaches the full
/// string separately.
#[inline]
fn read_key(message: &Message<'_>, tag: u32, value: &[u8]) -> Result<ClOrdId, Rejection> {
    if value.len() <= ClOrdId::MAX || !value.iter().all(|byte| (b' '..=b'~').contains(byte)) {
        return encode_id(message, tag, value);
    }
    ClOrdId::key_of(value)
        .map_err(|error| Rejection::Id(session::out_of_range(message, tag), format!("it {error}")))
}

/// Reads an id that must fit into its fixed-size key, because no full string is attached for it.
fn read_short_id(message: &Message<'_>, tag: u32) -> Result<ClOrdId, Rejection> {
    encode_id(message, tag, message.required(tag)?)
}

/// Encodes an id that must fit into its fixed-size key. Takes the value explicitly, because it may come from
/// a repeating group.
#[inline]
fn encode_id(message: &Message<'_>, tag: u32, value: &[u8]) -> Result<ClOrdId, Rejection> {
    ClOrdId::encode(value).map_err(|error| match error {
        LongTextError::Empty => FieldError::missing(tag).into(),
        error => Rejection::Id(session::out_of_range(message, tag), format!("it {error}")),
    })
}

/// Reads the cancel-on-disconnect settings from a Logon (A). Omitted fields default to the values in
/// `configured`.
pub(crate) fn cancel_on_disconnect(
    message: &Message<'_>,
    configured: CancelOnDisconnect,
) -> Result<CancelOnDisconnect, FieldError> {
    let when = match message.get(tags::CANCEL_ON_DISCONNECT_TYPE) {
        None => configured.when,
        Some(b"0") => CancelWhen::Never,
        Some(b"1") => CancelWhen::Disconnected,
        Some(b"2") => CancelWhen::LoggedOut,
        Some(b"3") => CancelWhen::Gone,
        Some(_) => return Err(session::out_of_range(message, tags::CANCEL_ON_DISCONNECT_TYPE)),
    };
    let after_ms = match message.get(tags::COD_TIMEOUT_WINDOW) {
        None => configured.after_ms,
        Some(_) => {
            let asked = u32::try_from(message.u64(tags::COD_TIMEOUT_WINDOW)?);
            asked
                .ok()
                .filter(|asked| *asked <= CancelOnDisconnect::MOST_AFTER_MS)
                .ok_or_else(|| session::out_of_range(message, tags::COD_TIMEOUT_WINDOW))?
        }
    };
    Ok(CancelOnDisconnect { when, reserved: 0, after_ms })
}
