//! The fast path for new orders, cancels and replaces that contain only the common fields. It parses and
//! validates them in one pass, without building a field table.
//!
//! It never rejects a message. Anything unusual or invalid falls back to [`crate::FieldTable`] and the
//! dictionary.

use crate::dictionary::Dictionary;
use crate::frame::TRAILER_LEN;
use crate::{SOH, tags, timestamp, word};
use wire::Nanos;

/// Builds a bitmask from tags below 64.
const fn set_of(tags: &[u32]) -> u64 {
    match tags {
        [] => 0,
        [tag, others @ ..] => 1 << *tag | set_of(others),
    }
}

const HEADER: u64 =
    set_of(&[tags::MSG_SEQ_NUM, tags::SENDER_COMP_ID, tags::SENDING_TIME, tags::TARGET_COMP_ID]);
const BODY: u64 = set_of(&[
    tags::ACCOUNT,
    tags::CL_ORD_ID,
    tags::HANDL_INST,
    tags::ORDER_QTY,
    tags::ORD_TYPE,
    tags::ORIG_CL_ORD_ID,
    tags::PRICE,
    tags::SIDE,
    tags::SYMBOL,
    tags::TIME_IN_FORCE,
    tags::TRANSACT_TIME,
]);

/// A NewOrderSingle (D), OrderCancelRequest (F) or OrderCancelReplaceRequest (G) that has passed dictionary
/// validation. The message contains only the fields below, plus possibly HandlInst(21) and TransactTime(60).
/// Absent fields are empty slices.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PlainOrder<'a> {
    /// MsgType(35).
    pub msg_type: u8,
    /// MsgSeqNum(34).
    pub seq: u64,
    /// SenderCompID(49).
    pub sender: &'a [u8],
    /// TargetCompID(56).
    pub target: &'a [u8],
    /// SendingTime(52).
    pub sending_time: Nanos,
    /// Account(1).
    pub account: &'a [u8],
    /// ClOrdID(11).
    pub cl_ord_id: &'a [u8],
    /// OrigClOrdID(41).
    pub orig_cl_ord_id: &'a [u8],
    /// Symbol(55).
    pub symbol: &'a [u8],
    /// Side(54).
    pub side: &'a [u8],
    /// OrdType(40).
    pub ord_type: &'a [u8],
    /// TimeInForce(59).
    pub time_in_force: &'a [u8],
    /// OrderQty(38).
    pub qty: &'a [u8],
    /// Price(44).
    pub price: &'a [u8],
}

impl<'a> PlainOrder<'a> {
    /// Parses a message framed by [`crate::scan`]. Returns `None` unless it qualifies for the fast path and
    /// has the given BeginString(8).
    #[inline]
    pub fn read(bytes: &'a [u8], begin_string: &str, dictionary: &Dictionary) -> Option<Self> {
        let rest = bytes.strip_prefix(b"8=")?.strip_prefix(begin_string.as_bytes())?.strip_prefix(&[SOH])?;
        let mut at = word::find(bytes, bytes.len() - rest.len(), SOH) + 1;
        let &[b'3', b'5', b'=', msg_type @ (b'D' | b'F' | b'G'), SOH] = bytes.get(at..)?.first_chunk()?
        else {
            return None;
        };
        at += b"35=D|".len();
        let (body, required) = dictionary.low_tags_of(msg_type)?;
        let mut order = Self { msg_type, ..Self::default() };
        let (mut allowed, mut seen) = (HEADER | BODY & body, 0);
        let mut sent: &[u8] = &[];
        while at + TRAILER_LEN < bytes.len() {
            let (tag, value_at) = match bytes[at..] {
                [tens @ b'1'..=b'6', ones @ b'0'..=b'9', b'=', ..] => {
                    (u32::from(tens - b'0') * 10 + u32::from(ones - b'0'), at + 3)
                }
                [b'1', b'=', ..] => (tags::ACCOUNT, at + 2),
                _ => return None,
            };
            let (bit, end) = (1_u64.checked_shl(tag)?, word::find(bytes, value_at, SOH));
            let value = &bytes[value_at..end];
            if allowed & bit == 0 || value.is_empty() {
                return None;
            }
            // Disallow a repeat of this tag and, once the body has started, any further header field.
            allowed &= if bit & HEADER == 0 { !(bit | HEADER) } else { !bit };
            (seen, at) = (seen | bit, end + 1);
            match tag {
                tags::MSG_SEQ_NUM => {
                    order.seq = crate::message::digits(value)?;
                    continue;
                }
                tags::SENDING_TIME => {
                    (order.sending_time, sent) = (timestamp::parse(value)?, value);
                    continue;
                }
                tags::TRANSACT_TIME if value == sent => continue,
                tags::SENDER_COMP_ID => order.sender = value,
                tags::TARGET_COMP_ID => order.target = value,
                tags::ACCOUNT => order.account = value,
                tags::CL_ORD_ID => order.cl_ord_id = value,
                tags::ORIG_CL_ORD_ID => order.orig_cl_ord_id = value,
                tags::SYMBOL => order.symbol = value,
                tags::SIDE => order.side = value,
                tags::ORD_TYPE => order.ord_type = value,
                tags::TIME_IN_FORCE => order.time_in_force = value,
                tags::ORDER_QTY => order.qty = value,
                tags::PRICE => order.price = value,
                _ => {}
            }
            dictionary.has_format(tag, value).then_some(())?;
        }
        (required & !seen == 0).then_some(order)
    }
}
