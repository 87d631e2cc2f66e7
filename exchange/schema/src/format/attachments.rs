//! Formats the attachments of commands and events.

use super::Utc;
use exchange_messages::attachment::{
    Amount, CancelAfter, ConfirmedReport, FirstAttempt, KillSwitch, LastPrice, NamedOrder, ShortSale,
};
use exchange_messages::auction::{Call, Corridor, PriceControls};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::{AttachmentKind, ClOrdId};
use std::fmt;
use wire::Attachments;
use wire::text::Printable;

/// Writes all attachments, each preceded by a semicolon.
pub(super) fn attachments(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    if let Some(Amount(amount)) = attached.value() {
        write!(f, "; for the amount {amount}")?;
    }
    if attached.value::<ShortSale>().is_some() {
        f.write_str("; short sale")?;
    }
    for kind in [AttachmentKind::FixRoute, AttachmentKind::Fix42Fields, AttachmentKind::Fix44Fields] {
        attached.get(kind).map_or(Ok(()), |bytes| fields(f, "reports have", bytes))?;
    }
    if let Some([_, bytes @ ..]) = attached.get(AttachmentKind::Refusal) {
        fields(f, "refused by the gateway", bytes)?;
    }
    if attached.get(AttachmentKind::RefusedRequests).is_some() {
        f.write_str("; records requests that the gateway has refused")?;
    }
    if let Some(NamedOrder(order)) = attached.value() {
        write!(f, "; order {order}")?;
    }
    if let Some(CancelAfter(ms)) = attached.value() {
        if ms == 0 { f.write_str("; called off") } else { write!(f, "; after {ms} ms") }?;
    }
    if let Some(controls) = attached.value() {
        price_controls(f, controls)?;
    }
    if let Some(Call { extensions, ends, .. }) = attached.value() {
        write!(f, "; the call ends at {}, extensions {extensions}", Utc(ends))?;
    }
    if let Some(LastPrice(price)) = attached.value() {
        write!(f, "; last price {price}")?;
    }
    if let Some(FirstAttempt(time)) = attached.value() {
        write!(f, "; first attempted on the trading day of {}", Utc(time))?;
    }
    for (attribute, value) in exchange_messages::attributes::OrderAttributes::of(attached).iter() {
        match attribute.value_type {
            exchange_messages::attributes::ValueType::Flag if value == 0 => {}
            exchange_messages::attributes::ValueType::Flag => write!(f, "; {}", attribute.name)?,
            _ => write!(f, "; {} {value}", attribute.name)?,
        }
    }
    if attached.get(AttachmentKind::Continued).is_some() {
        f.write_str("; a market order continues it")?;
    }
    for &exchange_messages::stops::MovedStop { order, best } in attached.list(AttachmentKind::MovedStops) {
        write!(f, "; order {order} now trails the price {best}")?;
    }
    if attached.get(AttachmentKind::IdempotentCancel).is_some() {
        f.write_str("; its id is an idempotency key")?;
    }
    if attached.get(AttachmentKind::KeepPhases).is_some() {
        f.write_str("; phases are kept")?;
    }
    if attached.get(AttachmentKind::StopReached).is_some() {
        f.write_str("; the stop is reached")?;
    }
    if attached.get(AttachmentKind::TooOld).is_some() {
        f.write_str("; the request was too old")?;
    }
    if attached.get(AttachmentKind::EndOfSlice).is_some() {
        f.write_str("; another slice follows")?;
    }
    if let Some(ConfirmedReport(report)) = attached.value() {
        write!(f, "; the client has read report {report}")?;
    }
    if attached.get(AttachmentKind::OwnSwitch).is_some() {
        f.write_str("; the sender's own switch")?;
    }
    if let Some(KillSwitch(is_on)) = attached.value() {
        write!(f, "; the participant's own kill switch is {}", if is_on == 0 { "off" } else { "on" })?;
    }
    if attached.get(AttachmentKind::Renumber).is_some() {
        f.write_str("; report numbers may begin again")?;
    }
    if attached.get(AttachmentKind::CompactEvents).is_some() {
        f.write_str("; compact events")?;
    }
    write!(f, "{}", cluster::text::opening(attached))?;
    strings(f, attached)?;
    super::keys::attachments(f, attached)?;
    super::markets::attachments(f, attached)?;
    super::contracts::attachments(f, attached)?;
    super::quotes::attachments(f, attached)?;
    super::batches::attachments(f, attached)
}

/// Writes each attached long string together with the short id that stands in for it.
pub(super) fn strings(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    attached.strings().try_for_each(|string| {
        write!(f, "; {} is {string:?}", ClOrdId::key_of(string.as_bytes()).unwrap_or_default())
    })
}

fn fields(f: &mut fmt::Formatter<'_>, title: &str, bytes: &[u8]) -> fmt::Result {
    write!(f, "; {title}")?;
    let mut fields = bytes.split(|byte| *byte == 1).filter(|field| !field.is_empty());
    fields.try_for_each(|field| write!(f, " {}", Printable(field)))
}

fn price_controls(f: &mut fmt::Formatter<'_>, controls: PriceControls) -> fmt::Result {
    let percent = |Corridor(hundredths)| match hundredths {
        0 => "none".to_owned(),
        _ => format!("{}.{:02} %", hundredths / 100, hundredths % 100),
    };
    let PriceControls { extensions, interruption_ms, extension_ms, random_end_ms, .. } = controls;
    write!(
        f,
        "; static corridor {}, dynamic corridor {}, interruption {interruption_ms} ms, auction corridor {}, {extensions} extensions of \
         {extension_ms} ms, random end {random_end_ms} ms",
        percent(controls.static_corridor),
        percent(controls.dynamic_corridor),
        percent(controls.auction_corridor),
    )
}
