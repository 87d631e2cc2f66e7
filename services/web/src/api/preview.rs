//! Dry runs of new orders. A preview calls the engine's checks of an order against its instrument, and
//! estimates fills and the required funds from the current book. Account limits, permissions and the expiry
//! time are checked only when the order is placed.

use super::contract_orders::{self, ContractPreview, Estimate};
use super::entry::RequestedOrder;
use super::problem::Problem;
use super::refusals;
use crate::json::{Decimals, amount};
use exchange::InstrumentChecks;
use exchange_messages::event::RejectReason;
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::{Checks, MAX_PRICE, OrderType, Phase, PostOnly, Side, Terms, TimeInForce};
use exchange_messages::{AccountId, ExchangeRules, Money, ParticipantId, Price, Qty};
use orders::Instrument;
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;
use wire::Nanos;

/// The deviation from the last price, in percent, at which a preview includes a warning.
const FAR_PERCENT: i128 = 10;
/// Fee rates are in millionths of a trade's value.
const MILLION: i128 = 1_000_000;

/// What a new order would do if it were placed now.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Preview {
    /// The quantity that would fill immediately.
    #[schema(format = "decimal")]
    pub(crate) filled_quantity: String,
    /// The unfilled quantity, which would stay open or be cancelled, depending on the time in force.
    #[schema(format = "decimal")]
    pub(crate) remaining_quantity: String,
    /// The average price of the estimated fills.
    #[schema(format = "decimal")]
    pub(crate) average_price: Option<String>,
    /// The value of the estimated fills, excluding the fee.
    #[schema(format = "decimal")]
    pub(crate) value: String,
    /// The fee for the estimated fills.
    #[schema(format = "decimal")]
    pub(crate) fee: String,
    /// The maximum funds needed: money including the fee for a buy or in a contract, shares or the base asset for a sell.
    #[schema(format = "decimal")]
    pub(crate) required: String,
    /// The currency or symbol of `required`.
    pub(crate) required_asset: String,
    /// Human-readable warnings about the order.
    pub(crate) warnings: Vec<String>,
    /// Present for an order in a contract.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) contract: Option<ContractPreview>,
}

/// Checks and estimates an order.
pub(super) fn of(
    state: &ExchangeState,
    owner: ParticipantId,
    account: AccountId,
    instrument: &Instrument,
    requested: &RequestedOrder,
) -> Result<Preview, Problem> {
    let (id, order) = (instrument.terms.instrument, &requested.order);
    let rejected = |reason| {
        contract_orders::explain(order, reason).unwrap_or_else(|| refusals::of_order(reason, state, id))
    };
    let contract = state.ledger.contracts.get(id);
    contract_orders::check(contract, order, requested.amount.is_some(), state.rules).map_err(rejected)?;
    let (mut terms, funded_at) = super::attributes::preview(state, order)?;
    if let Some(amount) = requested.amount {
        terms.qty = quantity_for(state, instrument, &terms, amount).map_err(rejected)?;
    }
    let terms = &terms;
    let scale = state.ledger.value(&instrument.terms, Price(1), Qty(1));
    let mut market = state.ledger.markets.of(&instrument.terms);
    if contract.is_some() && state.rules.values_contract_orders_by_cost() {
        // It applies to the order's cost, which is estimated below.
        market.minimum_value = Money(0);
    }
    check_terms(instrument, &market, scale, terms).map_err(rejected)?;
    if triggers_at_once(instrument, terms) {
        return Err(refusals::of_reached_stop(state, terms)
            .unwrap_or_else(|| rejected(RejectReason::StopPriceRefused)));
    }
    let limit = worst_price(state, instrument, terms);
    let fills = estimate(state, instrument, terms, limit);
    if terms.post_only == PostOnly::Yes && fills.qty > 0 {
        return Err(rejected(RejectReason::WouldTake));
    }
    let (ledger, rules) = (&state.ledger, &instrument.terms);
    let decimals = ledger.money_decimals(rules);
    let qty_text = |qty| Decimals::of(rules).qty_text(Qty(qty));
    let fees = ledger.markets.fees(rules, owner);
    let value = scale * fills.notional;
    let with_fee = |value: i128, fee: i32| value + value * i128::from(fee) / MILLION;
    let at = |price| with_fee(ledger.value(rules, price, terms.qty), fees.highest());
    let cost = match terms.order_type {
        OrderType::Limit | OrderType::StopLimit => at(funded_at.unwrap_or(limit)),
        OrderType::Stop => at(terms.stop_price),
        OrderType::Market if trades_at_once(instrument, terms) => with_fee(value, fees.taker),
        OrderType::Market => at(instrument.reference),
    };
    let in_contract = contract
        .map(|listed| contract_orders::estimate(state, (owner, account), listed, (order, terms.qty), &fills));
    let in_contract = in_contract.transpose().map_err(rejected)?;
    let money = match (&in_contract, terms.side) {
        (Some(Estimate { reserved, .. }), _) => Some((rules.currency, *reserved)),
        (None, Side::Buy) => Some((rules.currency, cost)),
        (None, Side::Sell) => ledger.base_amount(rules, terms.qty),
    };
    let is_covered = match money {
        Some((currency, required)) => required <= state.available(account, currency).0,
        None => {
            let held = ledger
                .shares_of(account)
                .find(|(of, _)| *of == { rules.instrument })
                .map_or(0, |(_, held)| held);
            i128::from(terms.qty.0) <= held - state.withheld_shares(account, rules.instrument)
        }
    };
    if rules.checks == Checks::Funds && !is_covered {
        return Err(rejected(if money.is_some() {
            RejectReason::InsufficientFunds
        } else {
            RejectReason::InsufficientShares
        }));
    }
    let average = (fills.qty > 0).then(|| {
        let average = fills.notional * 100 / i128::from(fills.qty);
        amount(average, rules.price_decimals + 2)
    });
    let (required, required_asset) = match money
        .map(|(currency, required)| (ledger.currency(currency), required))
    {
        Some((Some(currency), required)) => (amount(required, currency.decimals), currency.code.to_string()),
        Some((None, required)) => (amount(required, decimals), String::new()),
        None => (amount(terms.qty.0, rules.quantity_decimals()), { rules.symbol }.to_string()),
    };
    Ok(Preview {
        filled_quantity: qty_text(fills.qty),
        remaining_quantity: qty_text({ terms.qty }.0 - fills.qty),
        average_price: average,
        value: amount(value, decimals),
        fee: amount(
            in_contract.as_ref().map_or(value * i128::from(fees.taker) / MILLION, |it| it.fee),
            decimals,
        ),
        required,
        required_asset,
        warnings: warnings(instrument, terms, &fills),
        contract: in_contract.map(|estimate| estimate.preview),
    })
}

/// The quantity that the engine would give an order sized by amount: the whole lots that the amount covers at
/// the limit price or, for a market order, against the current book.
/// The worst price at which an order may trade.
fn worst_price(state: &ExchangeState, instrument: &Instrument, terms: &Terms) -> Price {
    let (id, limit) = (instrument.terms.instrument, instrument.limit(terms));
    match state.ledger.contracts.get(id) {
        Some(listed)
            if terms.order_type == OrderType::Market && state.rules.bounds_market_orders_in_contracts() =>
        {
            let best = state.market.books().levels(id, terms.side.opposite()).next().map(|level| level.price);
            listed.contract.bound_market_order(
                terms.side,
                limit,
                &instrument.terms.bands,
                instrument.reference,
                best,
            )
        }
        _ => limit,
    }
}

fn quantity_for(
    state: &ExchangeState,
    instrument: &Instrument,
    terms: &Terms,
    amount: Money,
) -> Result<Qty, RejectReason> {
    let lot = { instrument.terms.lot }.0;
    let contract = state.ledger.contracts.get(instrument.terms.instrument);
    let cost = |price| contract.map_or(price, |listed| listed.contract.margin(terms.side, price));
    let value = |price, qty| state.ledger.value(&instrument.terms, cost(price), Qty(qty));
    let paid_for =
        |money: i128, price| u64::try_from(money / value(price, 1)).unwrap_or(u64::MAX) / lot * lot;
    if terms.order_type != OrderType::Market {
        let limit = terms.price;
        return match limit {
            Price(..=0) => Err(RejectReason::PriceNotPositive),
            price if price > MAX_PRICE => Err(RejectReason::PriceTooLarge),
            price => Ok(Qty(paid_for(amount.0, price))),
        };
    }
    if instrument.phase() != Phase::Continuous {
        return Err(RejectReason::NotInThisPhase);
    }
    let (limit, mut left, mut qty) = (worst_price(state, instrument, terms), amount.0, 0);
    let levels = state.market.books().levels(instrument.terms.instrument, terms.side.opposite());
    for level in levels.take_while(|level| accepts(terms.side, limit, level.price)) {
        let offered = level.qty.0 + level.hidden.0;
        let taken = offered.min(paid_for(left, level.price));
        (qty, left) = (qty + taken, left - value(level.price, taken));
        if taken < offered {
            break;
        }
    }
    Ok(Qty(qty))
}

fn accepts(side: Side, limit: Price, price: Price) -> bool {
    if side == Side::Buy { price <= limit } else { price >= limit }
}

fn trades_at_once(instrument: &Instrument, terms: &Terms) -> bool {
    let waits = matches!(terms.order_type, OrderType::Stop | OrderType::StopLimit)
        || matches!(terms.time_in_force, TimeInForce::AtTheClose | TimeInForce::AtTheOpen);
    !waits && instrument.phase() == Phase::Continuous
}

/// The immediate fills of an order.
#[derive(Default)]
pub(super) struct Fills {
    pub(super) qty: u64,
    /// Sum of price times quantity.
    notional: i128,
    /// The quantity at each price, the best first.
    pub(super) levels: Vec<(Price, Qty)>,
}

impl Fills {
    /// The price of the last fill, which is the least favourable.
    pub(super) fn worst(&self) -> Option<Price> {
        self.levels.last().map(|(price, _)| *price)
    }
}

fn estimate(state: &ExchangeState, instrument: &Instrument, terms: &Terms, limit: Price) -> Fills {
    let mut fills = Fills::default();
    if !trades_at_once(instrument, terms) {
        return fills;
    }
    let levels = state.market.books().levels(instrument.terms.instrument, terms.side.opposite());
    for level in levels.take_while(|level| accepts(terms.side, limit, level.price)) {
        let qty = ({ terms.qty }.0 - fills.qty).min(level.qty.0 + level.hidden.0);
        fills.qty += qty;
        fills.notional += i128::from(qty) * i128::from(level.price.0);
        fills.levels.push((level.price, Qty(qty)));
        if fills.qty == { terms.qty }.0 {
            return fills;
        }
    }
    if terms.time_in_force == TimeInForce::FillOrKill { Fills::default() } else { fills }
}

/// Runs the engine's checks that depend only on the instrument. `scale` converts price × quantity into the
/// currency's smallest unit.
fn check_terms(
    instrument: &Instrument,
    market: &MarketTerms,
    scale: i128,
    terms: &Terms,
) -> Result<(), RejectReason> {
    let scale = u64::try_from(scale).map_err(|_| RejectReason::OutOfRange)?;
    // A preview has no timestamp from the sequencer. At time 0, every expiry is still in the future.
    InstrumentChecks::new(&instrument.terms, market, instrument.reference, scale)
        .check_new_order(terms, Nanos(0))
}

/// Whether this is a stop order whose stop price the last trade has already reached.
fn triggers_at_once(instrument: &Instrument, terms: &Terms) -> bool {
    let (last, stop) = (instrument.last, terms.stop_price);
    matches!(terms.order_type, OrderType::Stop | OrderType::StopLimit)
        && instrument.phase() == exchange_messages::terms::Phase::Continuous
        && last != Price(0)
        && if terms.side == Side::Buy { last >= stop } else { last <= stop }
}

fn warnings(instrument: &Instrument, terms: &Terms, fills: &Fills) -> Vec<String> {
    let (last, price) = (instrument.last, terms.price);
    let is_far = |price: Price| {
        last != Price(0) && i128::from((price.0 - last.0).abs()) * 100 >= i128::from(last.0) * FAR_PERCENT
    };
    let text = |price: Price| amount(price.0, instrument.terms.price_decimals);
    let mut warnings = Vec::new();
    if triggers_at_once(instrument, terms) {
        warnings.push(format!("it would trigger at once, because the last price is {}", text(last)));
    }
    if price != Price(0) && is_far(price) {
        warnings.push(format!("the price {} is far from the last one, {}", text(price), text(last)));
    }
    if let Some(worst) = fills.worst().filter(|worst| is_far(*worst)) {
        warnings.push(format!(
            "its worst fill would be at {}, far from the last price, {}",
            text(worst),
            text(last)
        ));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::terms::InstrumentTerms;
    use exchange_messages::{InstrumentId, Symbol};

    #[test]
    fn a_preview_rejects_the_terms_that_the_engine_rejects() {
        let id = InstrumentId(1);
        let mut terms = InstrumentTerms::plain(id, Symbol::new(b"ACME").expect("short"), 2, Price(1), Qty(1));
        terms.bands.collar = Price(10);
        let mut market = MarketTerms::of(&terms);
        market.minimum_value = Money(5_000);
        let instrument = Instrument { terms, last: Price(100), reference: Price(100) };
        let check = |order: Terms| check_terms(&instrument, &market, 10, &order);

        let limit = Terms::limit(id, Side::Buy, Price(100), Qty(5));
        assert_eq!(check(limit), Ok(()));
        assert_eq!(check(Terms { qty: Qty(4), ..limit }), Err(RejectReason::OrderValueLimit));
        assert_eq!(check(Terms { price: Price(111), ..limit }), Err(RejectReason::OutsideCollar));

        // The collar of a stop-limit order is measured from its stop price.
        let stop = Terms { order_type: OrderType::StopLimit, stop_price: Price(200), ..limit };
        assert_eq!(check(Terms { price: Price(210), ..stop }), Ok(()));
        assert_eq!(check(Terms { price: Price(211), ..stop }), Err(RejectReason::OutsideCollar));

        let dated = Terms { time_in_force: TimeInForce::GoodTillDate, expire: Nanos(1), ..limit };
        assert_eq!(check(dated), Ok(()));
        let unpriced = Terms { order_type: OrderType::Market, price: Price(0), ..dated };
        assert_eq!(check(unpriced), Err(RejectReason::UnsupportedOrder));
    }
}
