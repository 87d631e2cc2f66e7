//! Converts an order's parties, short-sale flag and stop condition. The log stores the parties as FIX 4.4
//! fields, so that reports in both protocols can show them.

use super::requests::Invalid;
use crate::fix::requests::MAX_ECHOED_BYTES;
use fix::{Fields, SOH, Version, tags};
use sbe::details::{OrderDetails, Party, ShortSale};
use sbe::orders::OrderTerms;
use sbe::stops::OrderCondition;
use wire::stops::{StopLoss, Trail};
use wire::terms::{OrderType, Side};
use wire::{AttachmentBuffer, AttachmentKind, Attachments, Price, Rules, attachment};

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

/// Attaches the stop-loss or the trailing distance of a request. The other one must be all zeros.
pub(super) fn attach_condition(
    terms: &OrderTerms,
    stop_loss: StopLoss,
    trail: Trail,
    rules: Rules,
    to: &mut AttachmentBuffer,
) -> Result<(), Invalid> {
    match terms.order_type {
        _ if !rules.has_stop_conditions() => {
            return Err(
                "this message begins with rules 9: an operator activates them with `lockstep rules 9`".into(),
            );
        }
        OrderType::Limit if trail == Trail::default() && { stop_loss.stop_price } != Price(0) => {
            to.add(&stop_loss);
        }
        OrderType::Limit => {
            return Err("a Limit order needs a stopLossPrice, and no trailTicks or trailBasisPoints".into());
        }
        OrderType::Stop
            if trail.is_valid() && stop_loss == StopLoss::default() && terms.stop_price == Price(0) =>
        {
            to.add(&trail);
        }
        OrderType::Stop => {
            return Err(
                "a Stop order needs either trailTicks, or trailBasisPoints below 10000, and no prices".into(),
            );
        }
        _ => return Err("orderType must be Limit for a stop-loss, or Stop for a trailing stop".into()),
    }
    Ok(())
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
