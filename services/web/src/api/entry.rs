//! Parses new orders and order changes into the engine's terms, and compares a retry with the original
//! request. Only the shape of a request is validated here; the engine enforces the trading rules.

use super::attributes;
use super::fields::{Fields, Time};
use super::problem::{Code, Problem};
use crate::idempotency::IdempotencyKey;
use crate::json::{Decimals, OrderType, SelfTradePrevention, Side, TimeInForce};
use exchange_messages::attributes::OrderAttributes;
use exchange_messages::terms::{PostOnly, SelfTrade, Terms};
use exchange_messages::{AccountId, AccountName, Money, ParticipantId, Price, Qty, terms};
use orders::Instrument;
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;
use views::order_attributes::AttributedTerms;
use wire::Nanos;

/// A new order.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewOrder {
    /// The instrument's symbol.
    symbol: String,
    /// Buy or sell.
    side: Side,
    /// The order type. Default: `limit`.
    order_type: Option<OrderType>,
    /// The limit price, for `limit` and `stopLimit`.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$", example = "223.50")]
    price: Option<String>,
    /// The trigger price, for `stop` and `stopLimit`.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    stop_price: Option<String>,
    /// The order quantity. Give either this or `amount`.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$", example = "10")]
    quantity: Option<String>,
    /// The order's value, excluding the fee. It is converted to a quantity, rounded down to whole lots.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    amount: Option<String>,
    /// The time in force. Default: `day`; `immediateOrCancel` for market orders; `goodTillCancel` for stop orders
    /// and with a stop-loss.
    time_in_force: Option<Lasting>,
    /// When a `goodTillDate` order expires, in Unix milliseconds or ISO 8601.
    #[schema(value_type = Option<Time>)]
    expire_time: Option<u64>,
    /// Reject the order if it would match on entry.
    post_only: Option<bool>,
    /// The self-trade prevention mode. Default: the participant's setting.
    self_trade_prevention: Option<SelfTradePrevention>,
    /// The visible quantity of an iceberg order.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    display_quantity: Option<String>,
    /// The client order id. It is also the idempotency key if no Idempotency-Key header is sent.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    client_order_id: Option<String>,
    /// The trading account's name or number. Default: the first account in `GET /v1/account`.
    account: Option<String>,
    /// Validate the order and estimate its cost without placing it.
    dry_run: Option<bool>,
}

/// The time in force of a new order.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[expect(dead_code, reason = "as of a new order")]
pub(crate) enum Lasting {
    /// Until the close of the trading day.
    Day,
    /// Until it is cancelled.
    GoodTillCancel,
    /// What is not filled at once is cancelled.
    ImmediateOrCancel,
    /// Filled at once in whole, or cancelled.
    FillOrKill,
    /// Until `expireTime`.
    GoodTillDate,
    /// For the opening auction only.
    AtTheOpen,
    /// For the closing auction only.
    AtTheClose,
}

/// An amendment to an order. At least one field is required.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Change {
    /// The new limit price.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    price: Option<String>,
    /// The new stop price.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    stop_price: Option<String>,
    /// The new total quantity, including the filled quantity.
    #[schema(format = "decimal", pattern = r"^[0-9]+(\.[0-9]+)?$")]
    quantity: Option<String>,
}

/// Reads an order's idempotency key from the header or from `clientOrderId`. If both are given, they must
/// match.
pub(super) fn read_key(
    header: Option<IdempotencyKey>,
    fields: &mut Fields,
) -> Result<Option<IdempotencyKey>, Problem> {
    const NAME: &str = "clientOrderId";
    let Some(text) = fields.text(NAME)? else { return Ok(header) };
    let key = IdempotencyKey::of_field(NAME, &text)?;
    match header {
        Some(header) if header != key => {
            let detail = "clientOrderId differs from the Idempotency-Key: give one of them";
            Err(Problem::rule(NAME, Code::InvalidField, detail))
        }
        _ => Ok(Some(key)),
    }
}

/// Resolves the account named in a new order, which must belong to `owner`.
pub(super) fn read_account(
    state: &ExchangeState,
    owner: ParticipantId,
    name: &str,
) -> Result<AccountId, Problem> {
    let found =
        AccountName::key_of(name.as_bytes()).ok().and_then(|name| state.wallet.find(&state.ledger, name));
    let own = found.filter(|account| state.wallet.owner_of(&state.ledger, *account) == Some(owner));
    own.ok_or_else(|| Problem::rule("account", Code::UnknownAccount, "this key's owner has no such account"))
}

/// A new order as it was requested.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestedOrder {
    /// The quantity is 0 if the order is sized by `amount`; the engine then computes it.
    pub(super) order: AttributedTerms,
    pub(super) amount: Option<Money>,
    /// Whether the request omitted the self-trade prevention mode, so that the participant's default was
    /// used. The default may change before a retry, so the mode is then ignored when comparing the retry with
    /// the original.
    has_default_self_trade: bool,
}

impl RequestedOrder {
    /// Whether this request is a retry of the one that placed an order with these terms and this amount.
    pub(super) fn repeats(&self, mut placed: AttributedTerms, amount: Option<Money>) -> bool {
        if amount.is_some() {
            placed.terms.qty = Qty(0);
        }
        if self.has_default_self_trade {
            placed.terms.self_trade = self.order.terms.self_trade;
        }
        self.amount == amount && has_same_terms(&self.order, &placed)
    }
}

/// Reads a new order.
pub(super) fn read(
    state: &ExchangeState,
    default_self_trade: SelfTrade,
    mut fields: Fields,
) -> Result<(&Instrument, RequestedOrder), Problem> {
    let symbol = Fields::required("symbol", fields.text("symbol")?)?;
    let side = Fields::required("side", fields.word("side", Side::NAMES)?)?;
    let order_type = fields.word("orderType", OrderType::NAMES)?.unwrap_or(OrderType::Limit);
    let unknown = || Problem::rule("symbol", Code::UnknownSymbol, format!("{symbol:?} is not traded here"));
    let instrument = state.instrument(&symbol).ok_or_else(unknown)?;
    if state.ledger.contracts.is_removed(instrument.terms.instrument) {
        return Err(Problem::rule("symbol", Code::TradingPhase, "the contract has ended and is settled"));
    }
    let named =
        attributes::without_false_flags(attributes::read(&mut fields, Decimals::of(&instrument.terms))?);
    let usual = match order_type {
        _ if attributes::has_condition(&named) => TimeInForce::GoodTillCancel,
        OrderType::Market => TimeInForce::ImmediateOrCancel,
        // A protection must not lapse unnoticed when the day ends.
        OrderType::Stop | OrderType::StopLimit => TimeInForce::GoodTillCancel,
        OrderType::Limit => TimeInForce::Day,
    };
    let time_in_force = fields.word("timeInForce", TimeInForce::NAMES)?.unwrap_or(usual);
    let expire = read_expiry(&mut fields, time_in_force, state)?;
    let self_trade = fields.word("selfTradePrevention", SelfTradePrevention::NAMES)?;
    let Decimals { price: digits, qty: qty_digits } = Decimals::of(&instrument.terms);
    let (price, stop_price) = (fields.price("price", digits)?, fields.price("stopPrice", digits)?);
    let amount = fields.amount("amount", state.ledger.money_decimals(&instrument.terms))?;
    let qty = match (fields.quantity("quantity", qty_digits)?, amount) {
        (qty, None) => Fields::required("quantity", qty)?,
        (None, Some(_))
            if order_type == OrderType::Stop
                || order_type == OrderType::Market && time_in_force == TimeInForce::AtTheClose =>
        {
            let detail = "the price of this order is not known yet, so it cannot have an amount: give a quantity, or a limit";
            return Err(Problem::rule("amount", Code::UnsupportedOrder, detail));
        }
        (None, Some(_)) => Qty(0),
        (Some(_), Some(_)) => {
            return Err(Problem::rule("amount", Code::InvalidField, "give either quantity or amount"));
        }
    };
    let (post_only, display) = (fields.flag("postOnly")?, fields.quantity("displayQuantity", qty_digits)?);
    fields.finish()?;
    let priced = |name: &'static str, price: Option<Price>, kinds: [OrderType; 2]| match (
        price,
        kinds.contains(&order_type),
    ) {
        (Some(price), true) => Ok(price),
        (None, false) => Ok(Price(0)),
        (None, true) => {
            let detail = format!("{name} is missing: this type of order requires it");
            Err(Problem::rule(name, Code::MissingField, detail))
        }
        (Some(_), false) => {
            Err(Problem::rule(name, Code::UnsupportedOrder, format!("this type of order has no {name}")))
        }
    };
    let terms = Terms {
        order_type: order_type.into(),
        time_in_force: time_in_force.into(),
        expire,
        self_trade: self_trade.map_or(default_self_trade, Into::into),
        post_only: if post_only { PostOnly::Yes } else { PostOnly::No },
        stop_price: match stop_price {
            None if named.trail().is_some() => Price(0),
            Some(_) if named.trail().is_some() => {
                let detail = "a trailing stop has no stopPrice of its own: leave it out";
                return Err(Problem::rule("stopPrice", Code::UnsupportedOrder, detail));
            }
            _ => priced("stopPrice", stop_price, [OrderType::Stop, OrderType::StopLimit])?,
        },
        display: display.unwrap_or(Qty(0)),
        ..Terms::limit(
            instrument.terms.instrument,
            side.into(),
            priced("price", price, [OrderType::Limit, OrderType::StopLimit])?,
            qty,
        )
    };
    let order = attributes::of_new_order(named, terms, state.rules)?;
    Ok((instrument, RequestedOrder { order, amount, has_default_self_trade: self_trade.is_none() }))
}

/// The expiry of an order; 0 unless it is good till date.
fn read_expiry(
    fields: &mut Fields,
    time_in_force: TimeInForce,
    state: &ExchangeState,
) -> Result<Nanos, Problem> {
    const NAME: &str = "expireTime";
    match (fields.time(NAME, &state.books)?, time_in_force == TimeInForce::GoodTillDate) {
        // Truncate to milliseconds, the precision of FIX, so that a retry compares equal to the order that
        // the engine accepted.
        (Some(time), true) => Ok(Nanos(time.0 - time.0 % Nanos::MILLI.0)),
        (None, false) => Ok(Nanos(0)),
        (None, true) => {
            Err(Problem::rule(NAME, Code::MissingField, "expireTime is missing: goodTillDate needs it"))
        }
        (Some(_), false) => {
            Err(Problem::rule(NAME, Code::UnsupportedOrder, "expireTime needs the timeInForce goodTillDate"))
        }
    }
}

/// The order fields that a replace request changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Changes {
    price: Option<Price>,
    stop_price: Option<Price>,
    qty: Option<Qty>,
    attributes: OrderAttributes,
}

impl Changes {
    /// Reads the changes of an order whose instrument has these decimals.
    pub(super) fn read(mut fields: Fields, decimals: Decimals) -> Result<Self, Problem> {
        let changes = Self {
            price: fields.price("price", decimals.price)?,
            stop_price: fields.price("stopPrice", decimals.price)?,
            qty: fields.quantity("quantity", decimals.qty)?,
            attributes: attributes::read(&mut fields, decimals)?,
        };
        fields.finish()?;
        if changes
            == (Self { price: None, stop_price: None, qty: None, attributes: OrderAttributes::default() })
        {
            let detail = "there is nothing to change: give price, stopPrice or quantity";
            return Err(Problem::rule("quantity", Code::MissingField, detail));
        }
        Ok(changes)
    }

    /// Fails if an order with these terms lacks a condition that is changed.
    pub(super) fn check(self, order: &AttributedTerms, rules: wire::Rules) -> Result<(), Problem> {
        attributes::check_change(&self.attributes, order, self.stop_price.is_some(), rules)
    }

    /// The order with these changes.
    pub(super) fn apply(self, AttributedTerms { terms, attributes }: AttributedTerms) -> AttributedTerms {
        let terms = Terms {
            price: self.price.unwrap_or(terms.price),
            stop_price: self.stop_price.unwrap_or(terms.stop_price),
            qty: self.qty.unwrap_or(terms.qty),
            ..terms
        };
        AttributedTerms {
            terms,
            attributes: attributes.changed_by(attributes::without_false_flags(self.attributes)),
        }
    }
}

/// Whether two orders have the same terms and attributes.
pub(super) fn has_same_terms(one: &AttributedTerms, other: &AttributedTerms) -> bool {
    (one.requested(), one.attributes) == (other.requested(), other.attributes)
}

const _: () = assert!(terms::MAX_QTY.0 <= i64::MAX as u64, "a quantity is read as a signed number");
