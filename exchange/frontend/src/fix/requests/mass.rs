//! Parses OrderMassCancelRequest (q), OrderStatusRequest (H) and OrderMassStatusRequest (AF) messages.

use super::{Rejection, read_account, read_id, read_instrument, read_side};
use crate::exchange::reference_data::Instruments;
use exchange_messages::attachment::{CancelAfter, KillSwitch, NamedOrder};
use exchange_messages::command::{MassCancel, MassStatusRequest, StatusRequest};
use exchange_messages::terms::MassScope;
use exchange_messages::{AccountId, ClOrdId, InstrumentId, OrderId};
use fix::{FieldError, Message, tags};
use wire::{AttachmentBuffer, SessionId};

/// The contents of the OrderMassCancelReport (r) that rejects a mass cancel.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RejectedMassCancel {
    pub(crate) cl_ord_id: ClOrdId,
    /// MassCancelRequestType (530), as the client sent it.
    pub(crate) request_type: Box<[u8]>,
    /// MassCancelRejectReason (532).
    pub(crate) reason: u64,
    pub(crate) text: String,
}

/// MassCancelRejectReason (532): not supported, or another reason.
const NOT_SUPPORTED: u64 = 0;
/// MassCancelRejectReason (532): no such security.
const UNKNOWN_SECURITY: u64 = 1;

/// The longest delay of a mass cancel: a day.
pub(crate) const MAX_CANCEL_AFTER_MS: u32 = 86_400_000;

/// The open orders that a request selects.
struct OrderSelection {
    scope: MassScope,
    /// 0 unless the scope is an instrument.
    instrument: InstrumentId,
    /// 0 unless the scope is an account.
    account: AccountId,
}

/// Why a mass request's selection of orders is invalid.
struct InvalidSelection {
    /// MassCancelRejectReason (532).
    reason: u64,
    text: String,
}

fn invalid<T>(reason: u64, text: String) -> Result<Result<T, InvalidSelection>, FieldError> {
    Ok(Err(InvalidSelection { reason, text }))
}

/// Reads which orders a mass cancel or mass status request selects. The field `type_tag` is 1 for one
/// security, or 7 for all orders (optionally of one account). Unsupported filters such as Side (54) are
/// rejected, because ignoring them would select more orders than the client intends.
fn read_selection(
    message: &Message<'_>,
    type_tag: u32,
    instruments: &Instruments,
) -> Result<Result<OrderSelection, InvalidSelection>, FieldError> {
    let request_type = message.required(type_tag)?;
    let name = tags::name(type_tag).unwrap_or_default();
    if message.get(tags::SIDE).is_some() {
        return invalid(NOT_SUPPORTED, "Side(54) is not supported: both sides are meant".to_owned());
    }
    let account = match read_account(message)? {
        Ok(account) => account,
        Err((_, text)) => return invalid(NOT_SUPPORTED, text),
    };
    let (scope, instrument) = match (request_type, account) {
        (b"1", None) => match read_instrument(message, instruments)? {
            Ok(instrument) => (MassScope::Instrument, instrument.id),
            Err((_, text)) => return invalid(UNKNOWN_SECURITY, text),
        },
        (b"7", _) if message.get(tags::SYMBOL).is_some() => {
            return invalid(NOT_SUPPORTED, format!("Symbol(55) is allowed with {name}({type_tag})=1 only"));
        }
        (b"7", None) => (MassScope::Session, InstrumentId(0)),
        (b"7", Some(_)) => (MassScope::Account, InstrumentId(0)),
        (b"1", Some(_)) => {
            return invalid(NOT_SUPPORTED, format!("Account(1) is allowed with {name}({type_tag})=7 only"));
        }
        _ => {
            let text = format!("{name}({type_tag}) must be 1 (one security) or 7 (all orders)");
            return invalid(NOT_SUPPORTED, text);
        }
    };
    let scope = match (message.get(tags::WHOLE_PARTICIPANT), scope) {
        (Some(b"Y"), MassScope::Session) => MassScope::Participant,
        (Some(b"Y"), _) => {
            let text = format!("WholeParticipant(5041) needs {name}({type_tag})=7 without Account(1)");
            return invalid(NOT_SUPPORTED, text);
        }
        _ => scope,
    };
    Ok(Ok(OrderSelection { scope, instrument, account: account.unwrap_or_default() }))
}

/// Attaches the options of a participant-wide mass cancel: either a single OrderID (37) or the kill switch.
fn read_participant_options(
    message: &Message<'_>,
    scope: MassScope,
    attached: &mut AttachmentBuffer,
) -> Result<(), &'static str> {
    match (message.get(tags::ORDER_ID), message.get(tags::KILL_SWITCH)) {
        (None, None) => {}
        _ if scope != MassScope::Participant => {
            return Err("OrderID(37) and KillSwitch(5042) go with WholeParticipant(5041)=Y only");
        }
        (Some(_), Some(_)) => return Err("KillSwitch(5042) is for all orders: leave out OrderID(37)"),
        (None, Some(switch)) => attached.add(&KillSwitch((switch == b"Y").into())),
        (Some(_), None) => {
            let number = message
                .u64(tags::ORDER_ID)
                .map_err(|_| "OrderID(37) must be the number that the order's reports have")?;
            attached.add(&NamedOrder(OrderId(number)));
        }
    }
    Ok(())
}

pub(super) fn mass_cancel(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    instruments: &Instruments,
    attached: &mut AttachmentBuffer,
) -> Result<MassCancel, Rejection> {
    let cl_ord_id = read_id(message, tags::CL_ORD_ID)?;
    let request_type = message.required(tags::MASS_CANCEL_REQUEST_TYPE)?;
    let rejected = |InvalidSelection { reason, text }| {
        Rejection::MassCancel(RejectedMassCancel {
            cl_ord_id,
            request_type: request_type.into(),
            reason,
            text,
        })
    };
    let OrderSelection { scope, instrument, account } =
        read_selection(message, tags::MASS_CANCEL_REQUEST_TYPE, instruments)?.map_err(rejected)?;
    read_participant_options(message, scope, attached)
        .map_err(|text| rejected(InvalidSelection { reason: NOT_SUPPORTED, text: text.to_owned() }))?;
    if let Some(delay) = message.optional(tags::CANCEL_AFTER, Message::u64)? {
        let problem = |why: String| {
            rejected(InvalidSelection { reason: NOT_SUPPORTED, text: format!("CancelAfter(5029) {why}") })
        };
        match u32::try_from(delay) {
            _ if scope != MassScope::Session => {
                return Err(problem(
                    "is for all orders of the session: use MassCancelRequestType(530)=7 without Account(1) and WholeParticipant(5041)".to_owned(),
                ));
            }
            Ok(delay @ ..=MAX_CANCEL_AFTER_MS) => attached.add(&CancelAfter(delay)),
            _ => return Err(problem(format!("may be {MAX_CANCEL_AFTER_MS} milliseconds at most"))),
        }
    }
    Ok(MassCancel { session, client_seq, scope, reserved: [0; 3], instrument, account, cl_ord_id })
}

/// The contents of the BusinessMessageReject (j) that rejects a query, quote or ledger request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RejectedQuery {
    /// BusinessRejectRefID (379).
    pub(crate) request: ClOrdId,
    /// BusinessRejectReason (380).
    pub(crate) reason: u64,
    pub(crate) text: String,
}

/// BusinessRejectReason (380): other.
const OTHER: u64 = 0;
/// BusinessRejectReason (380): unknown security.
const NO_SUCH_SECURITY: u64 = 2;

/// Parses a status request. Only ClOrdID (11) selects the order, and an unknown symbol is tolerated.
/// Otherwise a client that got the symbol wrong would conclude that its order does not exist, and send it
/// again.
pub(super) fn status(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    instruments: &Instruments,
) -> Result<StatusRequest, Rejection> {
    let request = match message.get(tags::ORD_STATUS_REQ_ID) {
        Some(_) => read_id(message, tags::ORD_STATUS_REQ_ID)?,
        None => ClOrdId::default(),
    };
    let cl_ord_id = read_id(message, tags::CL_ORD_ID)?;
    let side = read_side(message)?
        .map_err(|(_, text)| Rejection::Query(RejectedQuery { request: cl_ord_id, reason: OTHER, text }))?;
    let instrument = message.get(tags::SYMBOL).and_then(|symbol| instruments.find_symbol(symbol));
    Ok(StatusRequest {
        session,
        client_seq,
        instrument: instrument.map_or(InstrumentId::ALL, |instrument| instrument.id),
        side,
        reserved: [0; 3],
        cl_ord_id,
        request,
    })
}

pub(super) fn mass_status(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    instruments: &Instruments,
) -> Result<MassStatusRequest, Rejection> {
    let request = read_id(message, tags::MASS_STATUS_REQ_ID)?;
    let OrderSelection { scope, instrument, account } =
        read_selection(message, tags::MASS_STATUS_REQ_TYPE, instruments)?.map_err(
            |InvalidSelection { reason, text }| {
                let reason = if reason == UNKNOWN_SECURITY { NO_SUCH_SECURITY } else { OTHER };
                Rejection::Query(RejectedQuery { request, reason, text })
            },
        )?;
    Ok(MassStatusRequest { session, client_seq, scope, reserved: [0; 3], instrument, account, request })
}
