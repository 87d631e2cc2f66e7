//! Parses a RequestForPositions (AN) into the engine's [query for holdings](exchange_messages::holdings).

use super::{RejectedQuery, Rejection, read_account, read_id};
use exchange_messages::command::MassStatusRequest;
use exchange_messages::holdings::FirstHolding;
use exchange_messages::terms::MassScope;
use exchange_messages::{AttachmentKind, InstrumentId};
use fix::{Fields, Message, session, tags};
use wire::{AttachmentBuffer, SessionId};

/// BusinessRejectReason (380): other.
const OTHER: u64 = 0;

/// Parses the request. `attached` must already have its echoed fields.
pub(super) fn read(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    attached: &mut AttachmentBuffer,
) -> Result<MassStatusRequest, Rejection> {
    let request = read_id(message, tags::POS_REQ_ID)?;
    let rejected =
        |reason, text: &str| Rejection::Query(RejectedQuery { request, reason, text: text.to_owned() });
    for (tag, supported, text) in [
        (tags::POS_REQ_TYPE, "0", "PosReqType(724) must be 0 (positions)"),
        (
            tags::SUBSCRIPTION_REQUEST_TYPE,
            "0",
            "SubscriptionRequestType(263) must be 0: fills show each change",
        ),
        (tags::RESPONSE_TRANSPORT_TYPE, "0", "ResponseTransportType(725) must be 0 (in band)"),
        (tags::SYMBOL, "[N/A]", "Symbol(55) is not supported: leave it out to get all positions"),
    ] {
        if message.get(tag).is_some_and(|value| value != supported.as_bytes()) {
            return Err(rejected(OTHER, text));
        }
    }
    // The dictionary requires Account (1), and the engine rejects the account 0.
    let account = read_account(message)?.map_err(|(_, text)| rejected(OTHER, &text))?.unwrap_or_default();
    let cursor = message.optional(tags::POSITION_CURSOR, Message::u64)?;
    let first = u32::try_from(cursor.unwrap_or(0))
        .map_err(|_| session::out_of_range(message, tags::POSITION_CURSOR))?;

    // The engine's response names neither the account nor the cursor, so both join the fields that it echoes.
    let mut echoed = Vec::new();
    let mut fields = Fields::new(&mut echoed);
    cursor.into_iter().for_each(|cursor| fields.u64(tags::POSITION_CURSOR, cursor));
    fields.u64(tags::ACCOUNT, account.0.into());
    fields.raw(attached.get().get(AttachmentKind::Fix44Fields).unwrap_or_default());
    attached.remove(AttachmentKind::Fix44Fields);
    attached.add_bytes(AttachmentKind::Fix44Fields, &echoed);
    attached.add(&FirstHolding(first));
    let (scope, instrument) = (MassScope::Account, InstrumentId::ALL);
    Ok(MassStatusRequest { session, client_seq, scope, reserved: [0; 3], instrument, account, request })
}
