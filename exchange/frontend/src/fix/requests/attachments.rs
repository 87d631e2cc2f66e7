//! Extracts the request fields that are sent as attachments to a command: those that reports echo, and a few
//! instructions. Because they pass through the log, any gateway can echo them without storing orders.

use super::Rejection;
use exchange_messages::attachment::{NamedOrder, ShortSale};
use exchange_messages::strings::AddString;
use exchange_messages::{AttachmentKind, ClOrdId, OrderId};
use fix::{Fields, Message, Version, session, tags};
use wire::AttachmentBuffer;

/// The maximum combined size of a request's routing fields, parties and other echoed fields.
pub(crate) const MAX_ECHOED_BYTES: usize = 1_024;

/// Maps a request's routing tag to the tag that carries its value in the response (FIX 4.4 volume 1, "Third
/// party message routing").
const fn return_tag(tag: u32) -> Option<u32> {
    Some(match tag {
        tags::ON_BEHALF_OF_COMP_ID => tags::DELIVER_TO_COMP_ID,
        tags::ON_BEHALF_OF_SUB_ID => tags::DELIVER_TO_SUB_ID,
        tags::ON_BEHALF_OF_LOCATION_ID => tags::DELIVER_TO_LOCATION_ID,
        tags::DELIVER_TO_COMP_ID => tags::ON_BEHALF_OF_COMP_ID,
        tags::DELIVER_TO_SUB_ID => tags::ON_BEHALF_OF_SUB_ID,
        tags::DELIVER_TO_LOCATION_ID => tags::ON_BEHALF_OF_LOCATION_ID,
        tags::SENDER_SUB_ID => tags::TARGET_SUB_ID,
        tags::SENDER_LOCATION_ID => tags::TARGET_LOCATION_ID,
        tags::TARGET_SUB_ID => tags::SENDER_SUB_ID,
        tags::TARGET_LOCATION_ID => tags::SENDER_LOCATION_ID,
        _ => return None,
    })
}

/// Whether execution reports echo this field. Such fields say for whom, and in what capacity, the order was
/// entered. The session layer has already checked that the field exists in its FIX version.
const fn is_repeated(tag: u32) -> bool {
    matches!(
        tag,
        tags::RULE_80A
            | tags::EXEC_BROKER
            | tags::CLIENT_ID
            | tags::SOLICITED_FLAG
            | tags::CLEARING_FIRM
            | tags::CLEARING_ACCOUNT
            | tags::NO_PARTY_IDS
            | tags::PARTY_ID
            | tags::PARTY_ID_SOURCE
            | tags::PARTY_ROLE
            | tags::NO_PARTY_SUB_IDS
            | tags::PARTY_SUB_ID
            | tags::PARTY_SUB_ID_TYPE
            | tags::SECONDARY_CL_ORD_ID
            | tags::ORDER_CAPACITY
            | tags::ORDER_RESTRICTIONS
            | tags::ACCOUNT_TYPE
            | tags::CUST_ORDER_CAPACITY
            | tags::CL_ORD_LINK_ID
    )
}

/// Attaches the optional fields common to order requests: routing, echoed fields, the short-sale flag and
/// OrderID (37).
pub(super) fn read(
    message: &Message<'_>,
    version: Version,
    to: &mut AttachmentBuffer,
) -> Result<(), Rejection> {
    let mut length = 0;
    for (tag, value) in message.fields().filter(|(tag, _)| return_tag(*tag).is_some() || is_repeated(*tag)) {
        length += "123=|".len() + value.len();
        if length > MAX_ECHOED_BYTES {
            let why = format!(
                "routing fields, parties and the other fields that reports repeat may have {MAX_ECHOED_BYTES} bytes together"
            );
            return Err(Rejection::Id(session::out_of_range(message, tag), why));
        }
    }
    if length > 0 {
        let mut copy = |kind, tag_for: &dyn Fn(u32) -> Option<u32>| {
            to.add_with(kind, |bytes| {
                let mut fields = Fields::new(bytes);
                let repeated = message.fields().filter_map(|(tag, value)| Some((tag_for(tag)?, value)));
                repeated.for_each(|(tag, value)| fields.bytes(tag, value));
            });
        };
        copy(AttachmentKind::FixRoute, &return_tag);
        copy(repeated_fields_of(version), &|tag| is_repeated(tag).then_some(tag));
    }
    if let Some(&[side @ (b'5' | b'6')]) = message.get(tags::SIDE) {
        to.add(&ShortSale(side));
    }
    // Ignore placeholders: clients that do not know the OrderID yet send a word or 0.
    if matches!(message.msg_type(), b"F" | b"G")
        && message.get(tags::ORDER_ID).is_some_and(|text| text.iter().all(u8::is_ascii_digit))
    {
        let number = message.u64(tags::ORDER_ID).unwrap_or(u64::MAX);
        if number != 0 {
            to.add(&NamedOrder(OrderId(number)));
        }
    }
    Ok(())
}

/// Attaches the full string of each id that reports must echo and that does not fit into its fixed-size key.
#[inline]
pub(super) fn add_strings(message: &Message<'_>, to: &mut AttachmentBuffer) {
    let tags: &[u32] = match message.msg_type() {
        b"D" | b"q" => &[tags::CL_ORD_ID],
        b"F" | b"G" => &[tags::CL_ORD_ID, tags::ORIG_CL_ORD_ID],
        b"H" => &[tags::CL_ORD_ID, tags::ORD_STATUS_REQ_ID],
        b"AF" => &[tags::MASS_STATUS_REQ_ID],
        b"AN" => &[tags::POS_REQ_ID],
        b"UA" => &[tags::LEDGER_REQ_ID, tags::LEDGER_ACCOUNT],
        b"UT" | b"UR" | b"UL" => &[tags::LEDGER_REQ_ID, tags::HOLD_ID],
        _ => &[],
    };
    for string in tags.iter().filter_map(|tag| message.get(*tag)).filter(|string| string.len() > ClOrdId::MAX)
    {
        to.add_string(string);
    }
}

/// The attachment kind that holds the echoed fields for `version`. These fields differ between FIX versions,
/// so a drop copy in another version omits them.
pub(crate) const fn repeated_fields_of(version: Version) -> AttachmentKind {
    match version {
        Version::Fix42 => AttachmentKind::Fix42Fields,
        Version::Fix44 => AttachmentKind::Fix44Fields,
    }
}
