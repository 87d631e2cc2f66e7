//! Parses MassQuote (i) and QuoteCancel (Z) messages.

use super::order::{TermsContext, read_self_trade};
use super::{InstrumentFields, RejectedQuery, Rejection, encode_id, read_account, read_short_id};
use crate::exchange::reference_data::{DefaultAccounts, Instruments};
use exchange_messages::command::MassQuote;
use exchange_messages::event::RejectReason;
use exchange_messages::quotes::{
    EntryName, MAX_QUOTES, Protection, PullAtHalt, PullOnDisconnect, QuantityProtection, QuoteAction,
    QuoteEntry, QuoteSide,
};
use exchange_messages::terms::{MAX_QUANTITY_DECIMALS, PostOnly};
use exchange_messages::{AttachmentKind, ClOrdId, InstrumentId, Price, Qty};
use fix::decimal::{self, DecimalError};
use fix::{FieldError, Message, session, tags};
use wire::{AttachmentBuffer, SessionId};
use zerocopy::IntoBytes;

/// A mass quote command and its number of entries. The entries themselves are in the command's attachments.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct QuoteRequest {
    pub(crate) command: MassQuote,
    pub(crate) entries: u32,
}

impl QuoteRequest {
    /// Attaches `entries` to the command. The caller must pass at most [`MAX_QUOTES`].
    pub(crate) fn attach(
        command: MassQuote,
        entries: &[QuoteEntry],
        attached: &mut AttachmentBuffer,
    ) -> Self {
        attached.add_bytes(AttachmentKind::QuoteEntries, entries.as_bytes());
        Self { command, entries: entries.len() as u32 }
    }

    /// Whether the request places no quotes, and is therefore treated as reducing risk.
    pub(crate) fn is_cancel(&self) -> bool {
        self.command.action != QuoteAction::Quote
    }
}

/// The raw fields of one quote entry. Prices and sizes stay unparsed until the instrument, and thus their
/// number of decimals, is known.
#[derive(Clone, Copy, Default)]
struct EntryFields<'m> {
    set: ClOrdId,
    id: ClOrdId,
    instrument: InstrumentFields<'m>,
    currency: Option<&'m [u8]>,
    /// The bid and offer prices, in that order.
    prices: [Option<&'m [u8]>; 2],
    sizes: [Option<&'m [u8]>; 2],
}

pub(super) fn read(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    TermsContext { instruments, self_trade, .. }: TermsContext<'_>,
    accounts: &DefaultAccounts,
    attached: &mut AttachmentBuffer,
) -> Result<QuoteRequest, Rejection> {
    let id = read_short_id(message, tags::QUOTE_ID)?;
    let rejected = |text: String| Rejection::Query(RejectedQuery { request: id, reason: 0, text });
    let action = match message.get(tags::QUOTE_CANCEL_TYPE) {
        None => QuoteAction::Quote,
        Some(b"1") => QuoteAction::Cancel,
        Some(b"4") => QuoteAction::CancelAll,
        Some(_) => {
            return Err(rejected(
                "QuoteCancelType(298) must be 1 (for symbols) or 4 (all quotes)".to_owned(),
            ));
        }
    };
    if let Some(text) = unsupported(message).filter(|_| action == QuoteAction::Quote) {
        return Err(rejected(text.to_owned()));
    }
    let fields = if action == QuoteAction::CancelAll { Vec::new() } else { entry_fields(message, action)? };
    if fields.len() > MAX_QUOTES || fields.is_empty() && action == QuoteAction::Cancel {
        return Err(rejected(format!(
            "the message has {} entries, and must have 1 to {MAX_QUOTES}",
            fields.len()
        )));
    }
    let command = MassQuote {
        session,
        client_seq,
        id,
        account: read_account(message)?
            .map_err(|(_, text)| rejected(text))?
            .unwrap_or_else(|| accounts.get(session)),
        protection: protection(message)?,
        action,
        self_trade: read_self_trade(message)?.unwrap_or(self_trade),
        post_only: if message.flag(tags::QUOTE_POST_ONLY) { PostOnly::Yes } else { PostOnly::No },
        resets_protection: message.flag(tags::PROTECTION_RESET),
        is_quiet: matches!(message.get(tags::QUOTE_RESPONSE_LEVEL), Some(b"0" | b"1")),
        reserved: [0; 3],
    };
    attach_settings(message, attached)?;
    let entries: Vec<_> = fields.iter().map(|fields| fields.entry(instruments)).collect();
    Ok(QuoteRequest::attach(command, &entries, attached))
}

/// Returns a rejection text if the message has an unsupported instruction. Ignoring one would make the quotes
/// behave differently than the client intends.
fn unsupported(message: &Message<'_>) -> Option<&'static str> {
    message.fields().find_map(|(tag, value)| match (tag, value) {
        (tags::VALID_UNTIL_TIME | tags::QUOTE_SET_VALID_UNTIL_TIME, _) => {
            Some("ValidUntilTime(62) and QuoteSetValidUntilTime(367) are not supported: a quote lasts until it is replaced, or for the day")
        }
        (tags::QUOTE_TYPE, value) if value != b"1" => Some("QuoteType(537) must be 1: all quotes can be traded"),
        (tags::ORD_TYPE, value) if value != b"2" => Some("OrdType(40) must be 2: quotes are limit orders"),
        (tags::POSS_RESEND, b"Y") => Some("a mass quote with PossResend(97) is not executed, since its prices may be old: send the current ones"),
        _ => None,
    })
}

fn number<N: TryFrom<u64>>(message: &Message<'_>, tag: u32) -> Result<N, FieldError> {
    N::try_from(message.u64(tag)?).map_err(|_| session::out_of_range(message, tag))
}

fn window(message: &Message<'_>) -> Result<u32, FieldError> {
    match number(message, tags::PROTECTION_WINDOW)? {
        0 => Err(session::out_of_range(message, tags::PROTECTION_WINDOW)),
        window_ms => Ok(window_ms),
    }
}

const QUANTITY_LIMITS: [u32; 2] = [tags::PROTECTION_QTY, tags::PROTECTION_NET_QTY];

fn protection(message: &Message<'_>) -> Result<Protection, FieldError> {
    let has = |tag: u32| message.get(tag).is_some();
    if !has(tags::PROTECTION_FILLS) && (!has(tags::PROTECTION_WINDOW) || QUANTITY_LIMITS.into_iter().any(has))
    {
        return Ok(Protection::default());
    }
    match number(message, tags::PROTECTION_FILLS)? {
        0 => Ok(Protection { fills: 0, window_ms: 1 }),
        fills => Ok(Protection { fills, window_ms: window(message)? }),
    }
}

/// Attaches the market-maker protection's quantity limits and the pull-at-halt and pull-on-disconnect
/// settings.
fn attach_settings(message: &Message<'_>, to: &mut AttachmentBuffer) -> Result<(), FieldError> {
    let limits = QUANTITY_LIMITS.map(|tag| message.get(tag));
    if limits != [None; 2] {
        let fraction = |text: &[u8]| text.split(|byte| *byte == b'.').nth(1).map_or(0, <[u8]>::len);
        let decimals =
            limits.into_iter().flatten().map(fraction).max().unwrap_or(0).min(MAX_QUANTITY_DECIMALS.into())
                as u8;
        let limit = |tag| match message.optional(tag, |message, tag| message.decimal(tag, decimals))? {
            None => Ok(Qty(0)),
            Some(qty) => u64::try_from(qty).map(Qty).map_err(|_| session::out_of_range(message, tag)),
        };
        let (qty, net_qty) = (limit(tags::PROTECTION_QTY)?, limit(tags::PROTECTION_NET_QTY)?);
        let window_ms = if (qty, net_qty) == (Qty(0), Qty(0)) { 1 } else { window(message)? };
        let group = message.optional(tags::PROTECTION_GROUP, number)?.unwrap_or(0);
        to.add(&QuantityProtection { group, window_ms, decimals, qty, net_qty });
    } else if message.get(tags::PROTECTION_GROUP).is_some() {
        return Err(FieldError::missing(tags::PROTECTION_QTY));
    }
    let setting = |tag| message.get(tag).map(|value| u8::from(value == b"Y"));
    setting(tags::PULL_AT_HALT).into_iter().for_each(|pulls| to.add(&PullAtHalt(pulls)));
    setting(tags::PULL_ON_DISCONNECT).into_iter().for_each(|pulls| to.add(&PullOnDisconnect(pulls)));
    Ok(())
}

/// Collects the fields of each quote entry. Relies on dictionary validation, which ensures that each set and
/// entry starts with its delimiter field.
fn entry_fields<'m>(message: &Message<'m>, action: QuoteAction) -> Result<Vec<EntryFields<'m>>, Rejection> {
    let sizes = [tags::DEF_BID_SIZE, tags::DEF_OFFER_SIZE].map(|tag| message.get(tag));
    let (mut entries, mut set) = (Vec::<EntryFields<'_>>::new(), ClOrdId::default());
    for (tag, value) in message.fields() {
        match (tag, entries.last_mut()) {
            (tags::QUOTE_SET_ID, _) => set = encode_id(message, tag, value)?,
            (tags::QUOTE_ENTRY_ID, _) => entries.push(EntryFields {
                set,
                id: encode_id(message, tag, value)?,
                ..EntryFields::default()
            }),
            (tags::SYMBOL, _) if action == QuoteAction::Cancel => {
                let instrument = InstrumentFields { symbol: value, ..InstrumentFields::default() };
                entries.push(EntryFields { instrument, ..EntryFields::default() });
            }
            _ if action == QuoteAction::Cancel => {}
            (tags::SYMBOL, Some(entry)) => entry.instrument.symbol = value,
            (tags::SECURITY_ID, Some(entry)) => entry.instrument.security_id = Some(value),
            (tags::SECURITY_ID_SOURCE, Some(entry)) => entry.instrument.id_source = Some(value),
            (tags::CURRENCY, Some(entry)) => entry.currency = Some(value),
            (tags::BID_PX | tags::OFFER_PX, Some(entry)) => {
                let side = usize::from(tag == tags::OFFER_PX);
                (entry.prices[side], entry.sizes[side]) = (Some(value), entry.sizes[side].or(sizes[side]));
            }
            (tags::BID_SIZE | tags::OFFER_SIZE, Some(entry)) => {
                entry.sizes[usize::from(tag == tags::OFFER_SIZE)] = Some(value);
            }
            _ => {}
        }
    }
    Ok(entries)
}

impl EntryFields<'_> {
    /// Builds the quote entry. An invalid entry is still forwarded to the engine, with a rejection code,
    /// because the engine must cancel the earlier quotes that the entry was meant to replace.
    fn entry(&self, instruments: &Instruments) -> QuoteEntry {
        let instrument = instruments.find_symbol(self.instrument.symbol);
        let name = EntryName {
            set: self.set,
            id: self.id,
            instrument: instrument.map_or(InstrumentId::ALL, |found| found.id),
        };
        let side = |at: usize| {
            let instrument = self.instrument.find(instruments).map_err(|(reason, _)| reason)?;
            if self.currency.and_then(|named| instrument.other_settlement_currency(named)).is_some() {
                return Err(RejectReason::UnknownCurrency);
            }
            let decimals = instrument.decimals;
            if self.prices[at].is_some() && self.sizes[at].is_none() {
                return Err(RejectReason::ZeroQuantity);
            }
            let qty =
                scaled(self.sizes[at], decimals.qty, RejectReason::OffLot, RejectReason::QuantityTooLarge)?;
            let price =
                scaled(self.prices[at], decimals.price, RejectReason::OffTick, RejectReason::PriceTooLarge)?;
            Ok(QuoteSide {
                price: Price(price),
                qty: Qty(qty.try_into().map_err(|_| RejectReason::ZeroQuantity)?),
            })
        };
        match (side(0), side(1)) {
            (Ok(bid), Ok(offer)) => QuoteEntry { name, bid, offer, refusal: 0 },
            (Err(reason), _) | (_, Err(reason)) => {
                QuoteEntry { name, refusal: reason as u8, ..QuoteEntry::default() }
            }
        }
    }
}

/// Parses an optional decimal into a scaled integer. An absent field yields 0.
fn scaled(
    text: Option<&[u8]>,
    decimals: u8,
    too_fine: RejectReason,
    too_large: RejectReason,
) -> Result<i64, RejectReason> {
    let number = text.map_or(Ok(0), |text| decimal::parse_scaled(text, decimals));
    number.map_err(|error| if matches!(error, DecimalError::TooManyDecimals) { too_fine } else { too_large })
}
