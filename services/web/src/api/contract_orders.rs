//! Previews orders in contracts, and explains their rejections.

use super::preview::Fills;
use super::problem::{Code, Problem};
use super::refusals;
use crate::json::amount;
use exchange_messages::attributes::{REDUCE_ONLY, STOP_LOSS_PRICE};
use exchange_messages::contracts::rejection_text;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{OrderType, Side, Terms, TimeInForce};
use exchange_messages::{AccountId, ExchangeRules, ParticipantId, Price, Qty};
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;
use views::contracts::ListedContract;
use views::order_attributes::AttributedTerms;
use wire::AttachmentBuffer;

/// What an order in a contract would cost and could pay. It counts the estimated fills at their prices, and the
/// quantity that would stay open at its limit.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct ContractPreview {
    /// What is paid for the quantity that opens a position, with the fee of the whole order.
    #[schema(format = "decimal")]
    cost: String,
    /// The most that the opened quantity can pay: its quantity times the cap.
    #[schema(format = "decimal")]
    payout: String,
    /// What is received for the quantity that closes the account's position, before the fee.
    #[schema(format = "decimal")]
    proceeds: String,
}

/// The figures of a preview that differ in a contract. The amounts are in the currency's smallest unit.
pub(super) struct Estimate {
    /// The fee of the immediate fills.
    pub(super) fee: i128,
    pub(super) reserved: i128,
    pub(super) preview: ContractPreview,
}

/// The field of an order that no contract supports.
fn unsupported_field(AttributedTerms { terms, attributes }: &AttributedTerms) -> Option<&'static str> {
    use TimeInForce::{AtTheClose, AtTheOpen, FillOrKill};
    [
        ("orderType", !matches!(terms.order_type, OrderType::Limit | OrderType::Market)),
        ("timeInForce", matches!(terms.time_in_force, FillOrKill | AtTheOpen | AtTheClose)),
        ("displayQuantity", { terms.display } != Qty(0)),
        (STOP_LOSS_PRICE.name, attributes.stop_loss().is_some()),
    ]
    .into_iter()
    .find_map(|(field, is_unsupported)| is_unsupported.then_some(field))
}

/// The error for a rejected order, if the reason has a narrower meaning for it than usual.
pub(super) fn explain(order: &AttributedTerms, reason: RejectReason) -> Option<Problem> {
    let (id, mut attached) = (order.terms.instrument, AttachmentBuffer::default());
    order.attributes.attach(&mut attached);
    let text = rejection_text(id, reason, attached.get())?;
    if reason != RejectReason::UnsupportedOrder {
        return Some(refusals::of(reason, None).saying(text));
    }
    // An order that is sized by an amount has no quantity yet.
    let by_amount = ({ order.terms.qty } == Qty(0)).then_some("amount");
    let field = if id.is_contract() { unsupported_field(order).or(by_amount)? } else { REDUCE_ONLY.name };
    Some(Problem::rule(field, Code::UnsupportedOrder, text))
}

/// Makes the checks that the engine makes before all others, for a preview.
pub(super) fn check(
    contract: Option<&ListedContract>,
    order: &AttributedTerms,
    has_amount: bool,
    rules: wire::Rules,
) -> Result<(), RejectReason> {
    match contract {
        None if order.is_reduce_only() => Err(RejectReason::UnsupportedOrder),
        Some(_)
            if has_amount && (order.is_reduce_only() || !rules.values_contract_orders_by_cost())
                || unsupported_field(order).is_some() =>
        {
            Err(RejectReason::UnsupportedOrder)
        }
        Some(listed) if { order.terms.price } >= { listed.contract.cap } => Err(RejectReason::PriceTooLarge),
        _ => Ok(()),
    }
}

/// Estimates the money of an order with this quantity, and checks that the account's funds or position cover it.
pub(super) fn estimate(
    state: &ExchangeState,
    (owner, account): (ParticipantId, AccountId),
    listed: &ListedContract,
    (order, qty): (&AttributedTerms, Qty),
    fills: &Fills,
) -> Result<Estimate, RejectReason> {
    let (ledger, contract, terms) = (&state.ledger, listed.contract, Terms { qty, ..order.terms });
    let rules = &state.orders.instrument(terms.instrument).ok_or(RejectReason::UnknownInstrument)?.terms;
    let (side, scale, fees) = (terms.side, ledger.scale(rules), ledger.markets.fees(rules, owner));
    let size = state.position_size(owner, (account, terms.instrument));
    let mut closable = if (size < 0) == (side == Side::Buy) { size.unsigned_abs() } else { 0 };

    let limit = if terms.order_type == OrderType::Market { fills.worst() } else { Some(terms.price) };
    let limit = limit.filter(|_| !order.is_reduce_only());
    let reserved = limit.map_or(0, |limit| contract.reservation(side, limit, terms.qty, scale, fees).0);
    let cost = limit.map(|limit| ledger.value(rules, contract.margin(side, limit), qty));
    let is_too_small = cost.is_some_and(|cost| cost < ledger.markets.of(rules).minimum_value.0);
    if is_too_small && qty.0 > closable && state.rules.values_contract_orders_by_cost() {
        return Err(RejectReason::OrderValueLimit);
    }
    if order.is_reduce_only() {
        let open = state.open_orders_within(owner).map(|order| order.view);
        let here = open.filter(|open| (open.account, open.terms.instrument) == (account, terms.instrument));
        let reduce_only = here.filter(|open| state.attributes.terms_of(open).is_reduce_only());
        let reducing = terms.qty.0 + reduce_only.map(|open| open.leaves.0).sum::<u64>();
        if reducing > closable {
            return Err(RejectReason::InsufficientShares);
        }
    } else if reserved > state.available(account, rules.currency).0 {
        return Err(RejectReason::InsufficientFunds);
    }

    let fee_of = |&(price, qty): &(Price, Qty), rate| contract.fee(price, qty, scale, rate).0;
    let fee = fills.levels.iter().map(|fill| fee_of(fill, fees.taker)).sum();
    let rests = terms.order_type == OrderType::Limit && terms.time_in_force != TimeInForce::ImmediateOrCancel;
    let rest = rests.then_some((terms.price, Qty(terms.qty.0 - fills.qty)));
    let (mut cost, mut payout, mut proceeds) = (fee + rest.map_or(0, |rest| fee_of(&rest, fees.maker)), 0, 0);
    for (price, Qty(qty)) in fills.levels.iter().copied().chain(rest) {
        let closed = qty.min(closable);
        closable -= closed;
        proceeds += ledger.value(rules, contract.margin(side.opposite(), price), Qty(closed));
        cost += ledger.value(rules, contract.margin(side, price), Qty(qty - closed));
        payout += ledger.value(rules, contract.cap, Qty(qty - closed));
    }
    let [cost, payout, proceeds] =
        [cost, payout, proceeds].map(|units| amount(units, ledger.money_decimals(rules)));
    Ok(Estimate { fee, reserved, preview: ContractPreview { cost, payout, proceeds } })
}
