//! The fast path for ordinary limit orders, cancels and replaces, which converts a [`PlainOrder`] directly
//! into a request.
//!
//! It never rejects anything. Unusual or invalid messages fall back to [`super::read`], so a message has the
//! same result on either path.

use super::Request;
use crate::exchange::reference_data::{DefaultAccounts, Instrument, Instruments};
use exchange_messages::command::{CancelOrder, NewOrder, ReplaceOrder};
use exchange_messages::strings::AddString;
use exchange_messages::terms::{SelfTrade, Side, Terms, TimeInForce};
use exchange_messages::{AccountId, ClOrdId, Price, Qty};
use fix::{PlainOrder, decimal};
use wire::{AttachmentBuffer, SessionId};

/// Scans unparsed input for probable short ClOrdID (11) values. They are only used for prefetching, so false
/// matches are harmless.
pub(crate) fn likely_ids(bytes: &[u8]) -> impl Iterator<Item = ClOrdId> {
    const TAG: &[u8] = b"\x0111=";
    memchr::memmem::find_iter(bytes, TAG).filter_map(|at| {
        let value = &bytes[at + TAG.len()..];
        ClOrdId::encode(&value[..memchr::memchr(fix::SOH, value)?]).ok()
    })
}

/// Returns the same request and attachments as [`super::read`] would, or `None` if the message needs the
/// general parser.
#[inline]
pub(crate) fn read_fast_path(
    order: &PlainOrder<'_>,
    session: SessionId,
    self_trade: SelfTrade,
    instruments: &Instruments,
    accounts: &DefaultAccounts,
    attached: &mut AttachmentBuffer,
) -> Option<Request> {
    attached.clear();
    let client_seq = u32::try_from(order.seq).ok()?;
    let instrument = instruments.find_symbol(order.symbol)?;
    let side = match order.side {
        b"1" => Side::Buy,
        b"2" => Side::Sell,
        _ => return None,
    };
    let mut key = |id| read_key(id, attached);
    let cl_ord_id = key(order.cl_ord_id)?;
    let terms = || read_terms(order, instrument, side, self_trade);
    Some(match order.msg_type {
        b'D' => {
            let account =
                if order.account.is_empty() { accounts.get(session) } else { read_account(order.account)? };
            Request::New(NewOrder { session, client_seq, terms: terms()?, cl_ord_id, account })
        }
        b'F' => Request::Cancel(CancelOrder {
            session,
            client_seq,
            instrument: instrument.id,
            side,
            reserved: [0; 3],
            cl_ord_id,
            orig_cl_ord_id: key(order.orig_cl_ord_id)?,
        }),
        _ => {
            let orig_cl_ord_id = key(order.orig_cl_ord_id)?;
            let mut terms = terms()?;
            super::attributes::mark_unnamed(
                &mut terms,
                &exchange_messages::attributes::OrderAttributes::default(),
                |tag| tag == fix::tags::TIME_IN_FORCE && !order.time_in_force.is_empty(),
            );
            Request::Replace(ReplaceOrder { session, client_seq, terms, cl_ord_id, orig_cl_ord_id })
        }
    })
}

/// Converts an id to its fixed-size key, and attaches the full string if the key cannot hold it.
#[inline]
fn read_key(id: &[u8], attached: &mut AttachmentBuffer) -> Option<ClOrdId> {
    if id.len() <= ClOrdId::MAX {
        return ClOrdId::encode(id).ok().filter(|key| !key.is_encoded());
    }
    let is_printable = id.iter().all(|byte| (b' '..=b'~').contains(byte));
    let key = ClOrdId::key_of(id).ok().filter(|_| is_printable)?;
    attached.add_string(id);
    Some(key)
}

fn read_account(text: &[u8]) -> Option<AccountId> {
    let append =
        |number: u32, digit: &u8| number.checked_mul(10)?.checked_add(char::from(*digit).to_digit(10)?);
    text.iter().try_fold(0, append).filter(|number| *number != 0).map(AccountId)
}

#[inline]
fn read_terms(
    order: &PlainOrder<'_>,
    instrument: &Instrument,
    side: Side,
    self_trade: SelfTrade,
) -> Option<Terms> {
    let time_in_force = match (order.ord_type, order.time_in_force) {
        (b"2", b"" | b"0") => TimeInForce::Day,
        (b"2", b"1") => TimeInForce::GoodTillCancel,
        (b"2", b"3") => TimeInForce::ImmediateOrCancel,
        (b"2", b"4") => TimeInForce::FillOrKill,
        _ => return None,
    };
    let qty = u64::try_from(decimal::parse_scaled(order.qty, instrument.decimals.qty).ok()?).ok()?;
    let price = decimal::parse_scaled(order.price, instrument.decimals.price).ok()?;
    Some(Terms { time_in_force, self_trade, ..Terms::limit(instrument.id, side, Price(price), Qty(qty)) })
}

#[cfg(test)]
mod tests;
