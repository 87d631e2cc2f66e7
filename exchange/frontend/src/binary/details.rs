//! Converts an order's parties, short-sale flag and optional attributes. The log stores the parties as FIX 4.4
//! fields, so that reports in both protocols can show them.

use super::requests::Invalid;
use crate::fix::requests::MAX_ECHOED_BYTES;
use exchange_messages::attributes::OrderAttributes;
use exchange_messages::stops::{StopLoss, Trail};
use exchange_messages::terms::Side;
use exchange_messages::{AttachmentKind, Price, attachment, attributes};
use fix::{Fields, SOH, Version, tags};
use sbe::attributes::AttributeValue;
use sbe::details::{OrderDetails, Party, ShortSale};
use sbe::stops::OrderCondition;
use wire::{AttachmentBuffer, Attachments};

pub(super) fn attach(
    side: Side,
    short_sale: Option<ShortSale>,
    parties: &[Party],
    to: &mut AttachmentBuffer,
) -> Result<(), Invalid> {
    match (short_sale, side) {
        (None, _) => {}
        (Some(mark), Side::Sell) => to.add(&attachment::ShortSale(b'0' + mark as u8)),
        (Some(_), _) => return Err("shortSale must be null unless the side is Sell".into()),
    }
    if parties.is_empty() {
        return Ok(());
    }
    let mut bytes = Vec::new();
    let mut fields = Fields::new(&mut bytes);
    fields.u64(tags::NO_PARTY_IDS, parties.len() as u64);
    for (number, Party { role, source, party_id }) in (1..).zip(parties) {
        if party_id.is_empty() || !party_id.iter().all(|byte| (b' '..=b'~').contains(byte)) {
            return Err(format!("party {number}: partyId must be printable ASCII, and not empty").into());
        }
        fields.bytes(tags::PARTY_ID, party_id);
        let codes = [
            ("source", *source, tags::PARTY_ID_SOURCE, vec![*source]),
            ("role", *role, tags::PARTY_ROLE, role.to_string().into_bytes()),
        ];
        for (name, code, tag, value) in codes.into_iter().filter(|(_, code, ..)| *code != 0) {
            if !Version::Fix44.dictionary().has_format(tag, &value) {
                return Err(format!(
                    "party {number}: {name} is {code}, which is not a value of tag {tag} in FIX 4.4"
                )
                .into());
            }
            fields.bytes(tag, &value);
        }
    }
    if bytes.len() > MAX_ECHOED_BYTES {
        return Err(format!(
            "parties take {} bytes in FIX, and {MAX_ECHOED_BYTES} is the limit",
            bytes.len()
        )
        .into());
    }
    to.add_bytes(AttachmentKind::Fix44Fields, &bytes);
    Ok(())
}

/// Builds the `OrderDetails` message that precedes a report, if the order has parties or a short-sale flag.
pub(super) fn of_report(report: u64, attached: Attachments<'_>) -> Option<OrderDetails> {
    let short_sale = attached
        .value()
        .map(|attachment::ShortSale(side)| if side == b'6' { ShortSale::Exempt } else { ShortSale::Marked });
    let mut parties = Vec::new();
    for field in attached.get(AttachmentKind::Fix44Fields).unwrap_or_default().split(|byte| *byte == SOH) {
        match (field.split_at_checked(4), parties.last_mut()) {
            (Some((b"448=", id)), _) => parties.push(Party { role: 0, source: 0, party_id: id.into() }),
            (Some((b"447=", &[source])), Some(party)) => party.source = source,
            (Some((b"452=", role)), Some(party)) => {
                party.role = String::from_utf8_lossy(role).parse().unwrap_or(0);
            }
            _ => {}
        }
    }
    (short_sale.is_some() || !parties.is_empty()).then_some(OrderDetails { report, short_sale, parties })
}

/// Converts the attributes of an `AttributedOrder` or an `AttributedReplace`.
pub(super) fn listed_attributes(entries: &[AttributeValue]) -> Result<OrderAttributes, Invalid> {
    let mut named = OrderAttributes::default();
    for &AttributeValue { attribute_id: id, attribute_value } in entries {
        match attributes::ALL.iter().find(|attribute| attribute.id == id) {
            None => return Err(format!("attributeId {id} is not in the table of attributes").into()),
            Some(attribute) if named.get(attribute).is_some() => {
                return Err(format!("attributeId {id} is listed twice").into());
            }
            Some(attribute) => named.set(attribute, attribute_value),
        }
    }
    Ok(named)
}

/// Converts the fields of a `ConditionalOrder` or a `ConditionalReplace`, which name a whole stop-loss or a distance.
pub(super) fn condition_attributes(
    [stop_price, limit]: [Price; 2],
    [ticks, basis_points]: [u32; 2],
) -> Result<OrderAttributes, Invalid> {
    let stop_loss = [(attributes::STOP_LOSS_PRICE, stop_price.0), (attributes::STOP_LOSS_LIMIT, limit.0)];
    let trail = [
        (attributes::TRAILING_TICKS, ticks.into()),
        (attributes::TRAILING_BASIS_POINTS, basis_points.into()),
    ];
    let given = [stop_loss, trail].into_iter().filter(|pair| pair.iter().any(|(_, value)| *value != 0));
    let named: OrderAttributes = given.flatten().collect();
    if named.is_empty() {
        return Err("give a stopLossPrice, trailTicks or trailBasisPoints".into());
    }
    Ok(named)
}

/// Builds the `OrderCondition` message that precedes a report, if the order has a stop-loss or trails.
pub(super) fn condition_of_report(report: u64, attached: Attachments<'_>) -> Option<OrderCondition> {
    let (stop_loss, trail) = (attached.value::<StopLoss>(), attached.value::<Trail>());
    let StopLoss { stop_price, limit, is_triggered } = stop_loss.unwrap_or_default();
    let Trail { ticks, basis_points, .. } = trail.unwrap_or_default();
    (stop_loss.is_some() || trail.is_some()).then_some(OrderCondition {
        report,
        stop_loss_price: stop_price,
        stop_loss_limit: limit,
        trail_ticks: ticks,
        trail_basis_points: basis_points,
        is_triggered: is_triggered != 0,
    })
}
