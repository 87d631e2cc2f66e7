//! Parses the order terms shared by NewOrderSingle (D) and OrderCancelReplaceRequest (G).
//!
//! An order with an unsupported instruction is rejected, and the rejection names the field. Ignoring the
//! instruction would make the order behave differently than the client intends. Purely descriptive fields are
//! ignored. Prices and quantities are converted exactly and never rounded.

use super::{OrderProblem, attributes, read_instrument};
use crate::exchange::reference_data::{Instrument, Instruments};
use calendar::{TradingCalendar, good_till_expiry};
use exchange_messages::attachment::Amount;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{OrderType, PostOnly, SelfTrade, Side, Terms, TimeInForce};
use exchange_messages::{Money, Price, Qty};
use fix::decimal::{self, DecimalError};
use fix::{FieldError, Message, Version, session, tags, timestamp};
use wire::Nanos;
use wire::text::Printable;

/// The reference data and session defaults needed to parse an order's terms.
#[derive(Clone, Copy)]
pub(super) struct TermsContext<'a> {
    pub(super) instruments: &'a Instruments,
    pub(super) calendar: Option<&'a TradingCalendar>,
    /// The self-trade prevention mode for orders that do not specify one.
    pub(super) self_trade: SelfTrade,
}

/// Parses an order's terms. The outer [`FieldError`] means a malformed field and leads to a session-level
/// Reject. The inner error means that the message is well-formed but the order is invalid.
pub(super) fn read_terms(
    message: &Message<'_>,
    side: Side,
    TermsContext { instruments, calendar, self_trade }: TermsContext<'_>,
) -> Result<Result<Terms, OrderProblem>, FieldError> {
    let (order_type, time_in_force) = match read_kind(message)? {
        Ok(kind) => kind,
        Err(problem) => return Ok(Err(problem)),
    };
    // In a replace, the engine fills in the order's own terms where the request names none.
    let keeps_unnamed = attributes::is_replace(message);
    let expire = match time_in_force {
        TimeInForce::GoodTillDate => match read_expiry(message, calendar)? {
            Some(expire) => expire,
            None => {
                let text = "ExpireTime(126) or ExpireDate(432) is missing: TimeInForce(59)=6 needs it";
                return Ok(Err((RejectReason::ExpiryRefused, text.to_owned())));
            }
        },
        // The order may be good till date, and stay so.
        _ if keeps_unnamed && message.get(tags::TIME_IN_FORCE).is_none() => {
            read_expiry(message, calendar)?.unwrap_or(Nanos(0))
        }
        _ => Nanos(0),
    };
    let self_trade = read_self_trade(message)?.unwrap_or(self_trade);
    let instrument = match read_instrument(message, instruments)? {
        Ok(instrument) => instrument,
        Err(problem) => return Ok(Err(problem)),
    };
    if let Some(problem) = unsupported_instruction(message, instrument) {
        return Ok(Err(problem));
    }
    let has_amount = message.get(tags::CASH_ORDER_QTY).is_some();
    if has_amount && let Some(text) = amount_problem(message) {
        return unsupported(text);
    }
    let fields = NumberReader { message, instrument };
    let numbers = || -> Result<Terms, NumberError> {
        let qty = if has_amount { Qty(0) } else { fields.qty(&QUANTITY)? };
        let price = match order_type {
            OrderType::Market | OrderType::Stop => Price(0),
            OrderType::Limit | OrderType::StopLimit => fields.price(&PRICE)?,
        };
        let stop_price = match order_type {
            OrderType::Market | OrderType::Limit => Price(0),
            _ if attributes::is_trailing(message) => Price(0),
            // The order may be a trailing stop. The engine rejects any other.
            OrderType::Stop if keeps_unnamed && message.get(tags::STOP_PX).is_none() => Price(0),
            OrderType::Stop | OrderType::StopLimit => fields.price(&STOP_PRICE)?,
        };
        Ok(Terms {
            order_type,
            time_in_force,
            self_trade,
            post_only: if is_post_only(message) { PostOnly::Yes } else { PostOnly::No },
            stop_price,
            display: fields.optional_qty(&DISPLAY)?,
            min_qty: fields.optional_qty(&MINIMUM)?,
            expire,
            ..Terms::limit(instrument.id, side, price, qty)
        })
    };
    match numbers() {
        Ok(terms) => Ok(Ok(terms)),
        Err(NumberError::Field(error)) => Err(error),
        Err(NumberError::Order(problem)) => Ok(Err(problem)),
    }
}

fn unsupported<T>(text: String) -> Result<Result<T, OrderProblem>, FieldError> {
    Ok(Err((RejectReason::UnsupportedOrder, text)))
}

/// Reads OrdType (40) and TimeInForce (59). FIX 4.2 expresses on-close orders through OrdType instead of
/// TimeInForce.
fn read_kind(message: &Message<'_>) -> Result<Result<(OrderType, TimeInForce), OrderProblem>, FieldError> {
    let for_the_close = match (Version::of(message.begin_string()), message.char(tags::ORD_TYPE)?) {
        (Some(Version::Fix42), '5') => Some(OrderType::Market),
        (Some(Version::Fix42), 'B') => Some(OrderType::Limit),
        _ => None,
    };
    if let Some(order_type) = for_the_close {
        return Ok(Ok((order_type, TimeInForce::AtTheClose)));
    }
    Ok(match (read_order_type(message)?, read_time_in_force(message)?) {
        (Ok(order_type), Ok(time_in_force)) => Ok((order_type, time_in_force)),
        (Err(problem), _) | (_, Err(problem)) => Err(problem),
    })
}

fn read_order_type(message: &Message<'_>) -> Result<Result<OrderType, OrderProblem>, FieldError> {
    Ok(Ok(match message.char(tags::ORD_TYPE)? {
        '1' => OrderType::Market,
        '2' => OrderType::Limit,
        '3' => OrderType::Stop,
        '4' => OrderType::StopLimit,
        other => {
            return unsupported(format!(
                "OrdType(40)={other} is not supported: use 1 (market), 2 (limit), 3 (stop) or 4 (stop limit)"
            ));
        }
    }))
}

fn read_time_in_force(message: &Message<'_>) -> Result<Result<TimeInForce, OrderProblem>, FieldError> {
    Ok(Ok(match message.optional(tags::TIME_IN_FORCE, |m, tag| m.char(tag))? {
        None if attributes::has_condition(message) => TimeInForce::GoodTillCancel,
        None | Some('0') => TimeInForce::Day,
        Some('1') => TimeInForce::GoodTillCancel,
        Some('2') => TimeInForce::AtTheOpen,
        Some('3') => TimeInForce::ImmediateOrCancel,
        Some('4') => TimeInForce::FillOrKill,
        Some('6') => TimeInForce::GoodTillDate,
        Some('7') => TimeInForce::AtTheClose,
        Some(other) => {
            return unsupported(format!(
                "TimeInForce(59)={other} is not supported: use 0 (day), 1 (GTC), 2 (at the open), 3 (IOC), 4 (FOK), \
                 6 (GTD) or 7 (at the close)"
            ));
        }
    }))
}

/// Reads the expiry of a good-till-date order: either ExpireTime (126), or the end of the day ExpireDate
/// (432) in the market's time zone. Returns `None` if both fields are absent.
fn read_expiry(
    message: &Message<'_>,
    calendar: Option<&TradingCalendar>,
) -> Result<Option<Nanos>, FieldError> {
    if message.get(tags::EXPIRE_TIME).is_some() {
        return message.timestamp(tags::EXPIRE_TIME).map(Some);
    }
    let day = message.optional(tags::EXPIRE_DATE, |message, tag| message.date(tag))?;
    Ok(day.map(|day| good_till_expiry(calendar, day)))
}

/// Whether ExecInst (18) holds a 6: participate, do not initiate.
fn is_post_only(message: &Message<'_>) -> bool {
    message.get(tags::EXEC_INST).is_some_and(|values| values.split(|b| *b == b' ').any(|value| value == b"6"))
}

pub(super) fn read_self_trade(message: &Message<'_>) -> Result<Option<SelfTrade>, FieldError> {
    let tag = tags::SELF_MATCH_PREVENTION_INSTRUCTION;
    message.optional(tag, |message, tag| match message.char(tag)? {
        '0' => Ok(SelfTrade::Allow),
        '1' => Ok(SelfTrade::CancelNewest),
        '2' => Ok(SelfTrade::CancelOldest),
        '3' => Ok(SelfTrade::CancelBoth),
        '4' => Ok(SelfTrade::Decrement),
        _ => Err(session::out_of_range(message, tag)),
    })
}

/// Returns the rejection text if CashOrderQty (152) is not allowed in this request.
fn amount_problem(message: &Message<'_>) -> Option<String> {
    let why = if message.msg_type() != b"D" {
        "is not supported in a replace: use OrderQty(38)"
    } else if message.get(tags::ORDER_QTY).is_some() {
        "is not supported together with OrderQty(38): leave one out"
    } else {
        return None;
    };
    Some(format!("CashOrderQty(152) {why}"))
}

/// Reads CashOrderQty (152), if there is one.
pub(super) fn read_amount(
    message: &Message<'_>,
    instrument: Option<&Instrument>,
) -> Result<Result<Option<Amount>, OrderProblem>, FieldError> {
    let (Some(text), Some(instrument)) = (message.get(tags::CASH_ORDER_QTY), instrument) else {
        return Ok(Ok(None));
    };
    let decimals = instrument.amount_decimals();
    let problem =
        |reason, why: &str| Ok(Err((reason, format!("CashOrderQty(152)={} {why}", Printable(text)))));
    match fix::amount::parse(text, decimals) {
        Ok(amount @ 1..) => Ok(Ok(Some(Amount(Money(amount))))),
        Ok(_) => problem(RejectReason::ZeroQuantity, "must be above 0"),
        Err(DecimalError::Overflow) => problem(RejectReason::QuantityTooLarge, "is too large"),
        Err(DecimalError::TooManyDecimals) => {
            problem(RejectReason::OffLot, &format!("has more than {decimals} decimals"))
        }
        Err(DecimalError::Junk) => Err(session::out_of_range(message, tags::CASH_ORDER_QTY)),
    }
}

/// Why a numeric field of an order is rejected.
pub(super) enum NumberError {
    /// The field is not a number.
    Field(FieldError),
    /// The number is not valid for an order.
    Order(OrderProblem),
}

impl From<FieldError> for NumberError {
    fn from(error: FieldError) -> Self {
        Self::Field(error)
    }
}

/// A numeric order field, with the rejection reason for each way in which it can be invalid.
pub(super) struct NumberField {
    tag: u32,
    name: &'static str,
    too_large: RejectReason,
    too_fine: RejectReason,
    missing: RejectReason,
}

const QUANTITY: NumberField = NumberField {
    tag: tags::ORDER_QTY,
    name: "OrderQty",
    too_large: RejectReason::QuantityTooLarge,
    too_fine: RejectReason::OffLot,
    missing: RejectReason::ZeroQuantity,
};
const DISPLAY: NumberField = NumberField {
    tag: tags::MAX_FLOOR,
    name: "MaxFloor",
    too_large: RejectReason::DisplayRefused,
    too_fine: RejectReason::DisplayRefused,
    missing: RejectReason::DisplayRefused,
};
const MINIMUM: NumberField = NumberField {
    tag: tags::MIN_QTY,
    name: "MinQty",
    too_large: RejectReason::MinimumRefused,
    too_fine: RejectReason::MinimumRefused,
    missing: RejectReason::MinimumRefused,
};
const PRICE: NumberField = NumberField {
    tag: tags::PRICE,
    name: "Price",
    too_large: RejectReason::PriceTooLarge,
    too_fine: RejectReason::OffTick,
    missing: RejectReason::PriceNotPositive,
};
pub(super) const STOP_PRICE: NumberField = NumberField::of_stop(tags::STOP_PX, "StopPx");

impl std::fmt::Display for NumberField {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}({})", self.name, self.tag)
    }
}

impl NumberField {
    pub(super) const fn of_stop(tag: u32, name: &'static str) -> Self {
        let reason = RejectReason::StopPriceRefused;
        Self { tag, name, too_large: reason, too_fine: reason, missing: reason }
    }
}

/// Reads the number fields of an order.
pub(super) struct NumberReader<'m> {
    pub(super) message: &'m Message<'m>,
    pub(super) instrument: &'m Instrument,
}

impl NumberReader<'_> {
    /// Parses a field as a scaled integer. A non-numeric value is a field error. A missing, too precise or
    /// too large value rejects the order.
    fn scaled(&self, field: &NumberField, decimals: u8) -> Result<i64, NumberError> {
        let Some(text) = self.message.get(field.tag) else {
            let text = format!("{field} is missing: this kind of order needs it");
            return Err(NumberError::Order((field.missing, text)));
        };
        match decimal::parse_scaled(text, decimals) {
            Ok(value) => Ok(value),
            Err(DecimalError::Junk) => Ok(self.message.decimal(field.tag, decimals)?),
            Err(DecimalError::Overflow) => {
                Err(NumberError::Order((field.too_large, format!("{field} is too large"))))
            }
            Err(DecimalError::TooManyDecimals) if decimals == 0 => {
                Err(NumberError::Order((field.too_fine, format!("{field} must be a whole number"))))
            }
            Err(DecimalError::TooManyDecimals) => Err(NumberError::Order((
                field.too_fine,
                format!(
                    "{field}={} has more than the {decimals} decimals of {}",
                    Printable(text),
                    self.instrument.symbol
                ),
            ))),
        }
    }

    pub(super) fn price(&self, field: &NumberField) -> Result<Price, NumberError> {
        self.scaled(field, self.instrument.decimals.price).map(Price)
    }

    fn qty(&self, field: &NumberField) -> Result<Qty, NumberError> {
        let qty = self.scaled(field, self.instrument.decimals.qty)?;
        Ok(Qty(u64::try_from(qty).map_err(|_| session::out_of_range(self.message, field.tag))?))
    }

    /// Parses an optional quantity. An absent field yields 0.
    fn optional_qty(&self, field: &NumberField) -> Result<Qty, NumberError> {
        if self.message.get(field.tag).is_none() { Ok(Qty(0)) } else { self.qty(field) }
    }
}

/// The accepted values of ExecInst (18). Only post only (6) has an effect. The others are harmless, because
/// every order on this exchange behaves that way anyway: not held, held, OK to cross, do not increase, do not
/// reduce, reinstate on system failure, reinstate on trading halt, non-negotiable.
const SUPPORTED_EXEC_INSTS: &[u8] = b"156BEFHJN";

/// Returns the field's name if `tag` is unsupported regardless of its value.
const fn unsupported_field(tag: u32) -> Option<&'static str> {
    Some(match tag {
        // Fields that identify an instrument by more than its symbol.
        65 => "SymbolSfx",
        200 => "MaturityMonthYear",
        201 => "PutOrCall",
        202 => "StrikePrice",
        205 => "MaturityDay",
        206 => "OptAttribute",
        541 => "MaturityDate",
        667 => "ContractSettlMonth",
        // Fields that change how the trade is settled.
        64 => "SettlDate",
        192 => "OrderQty2",
        193 => "SettlDate2",
        640 => "Price2",
        788 => "TerminationType",
        898 => "MarginRatio",
        913 => "AgreementDesc",
        914 => "AgreementID",
        915 => "AgreementDate",
        916 => "StartDate",
        917 => "EndDate",
        918 => "AgreementCurrency",
        919 => "DeliveryType",
        // Fields that change how the quantity is determined.
        516 => "OrderPercent",
        210 => "MaxShow",
        232 => "NoStipulations",
        77 => "PositionEffect",
        // Fields that change how the price is determined.
        211 => "PegOffsetValue",
        835 => "PegMoveType",
        836 => "PegOffsetType",
        837 => "PegLimitType",
        838 => "PegRoundDirection",
        840 => "PegScope",
        218 => "Spread",
        220 => "BenchmarkCurveCurrency",
        221 => "BenchmarkCurveName",
        222 => "BenchmarkCurvePoint",
        662 => "BenchmarkPrice",
        663 => "BenchmarkPriceType",
        699 => "BenchmarkSecurityID",
        761 => "BenchmarkSecurityIDSource",
        235 => "YieldType",
        236 => "Yield",
        696 => "YieldRedemptionDate",
        697 => "YieldRedemptionPrice",
        698 => "YieldRedemptionPriceType",
        701 => "YieldCalcDate",
        388 => "DiscretionInst",
        389 => "DiscretionOffsetValue",
        841 => "DiscretionMoveType",
        842 => "DiscretionOffsetType",
        843 => "DiscretionLimitType",
        844 => "DiscretionRoundDirection",
        846 => "DiscretionScope",
        847 => "TargetStrategy",
        848 => "TargetStrategyParameters",
        849 => "ParticipationRate",
        _ => return None,
    })
}

/// Returns the rejection for the order's first unsupported instruction, if any.
fn unsupported_instruction(message: &Message<'_>, instrument: &Instrument) -> Option<OrderProblem> {
    // Skip the tags that appear in nearly every order and need no check here.
    let is_usual =
        |tag: &u32| matches!(tag, 1 | 8..=11 | 34 | 35 | 38 | 40 | 41 | 44 | 49 | 52 | 54..=56 | 59 | 60);
    let mut others = message.fields().filter(|(tag, _)| !is_usual(tag));
    let text = others.find_map(|(tag, value)| instruction_problem(message, instrument, tag, value))?;
    Some((RejectReason::UnsupportedOrder, text))
}

fn instruction_problem(
    message: &Message<'_>,
    instrument: &Instrument,
    tag: u32,
    value: &[u8],
) -> Option<String> {
    if let Some(name) = unsupported_field(tag) {
        return Some(format!("{name}({tag}) is not supported"));
    }
    let shown = Printable(value);
    match tag {
        tags::EXEC_INST => {
            let other =
                value.iter().find(|value| **value != b' ' && !SUPPORTED_EXEC_INSTS.contains(value))?;
            let other = char::from(*other);
            Some(format!("ExecInst(18)={other} is not supported: use 6 for post only"))
        }
        tags::CURRENCY | SETTL_CURRENCY => {
            let paid_in = instrument.other_settlement_currency(value)?;
            let name = if tag == tags::CURRENCY { "Currency" } else { "SettlCurrency" };
            Some(format!("{name}({tag})={shown}: {} is paid in {paid_in}", instrument.symbol))
        }
        EFFECTIVE_TIME => {
            let sent = message.get(tags::SENDING_TIME).and_then(timestamp::parse);
            let begins = timestamp::parse(value);
            // Accept an EffectiveTime that has already passed, since it changes nothing.
            (begins > sent)
                .then(|| "EffectiveTime(168) is not supported: an order takes effect on arrival".to_owned())
        }
        PRICE_TYPE if value != b"2" => {
            Some(format!("PriceType(423)={shown} is not supported: a price is that of one unit (2)"))
        }
        SETTL_TYPE if value != b"0" => {
            Some(format!("SettlType(63)={shown} is not supported: use 0 (regular)"))
        }
        CASH_MARGIN if value != b"1" => {
            Some(format!("CashMargin(544)={shown} is not supported: use 1 (cash)"))
        }
        QTY_TYPE if value != b"0" => Some(format!("QtyType(854)={shown} is not supported: use 0 (units)")),
        FOREX_REQ if value == b"Y" => Some("ForexReq(121)=Y is not supported".to_owned()),
        // The exchange reports each instrument's phase with its symbol as the TradingSessionID (336), so that
        // is the only value an order may give.
        tags::TRADING_SESSION_ID if value != instrument.symbol.as_bytes() => Some(format!(
            "TradingSessionID(336)={shown} is not supported: use TimeInForce(59) for the auctions"
        )),
        tags::EXPIRE_TIME | tags::EXPIRE_DATE if message.get(tags::TIME_IN_FORCE) != Some(b"6") => {
            let name = if tag == tags::EXPIRE_TIME { "ExpireTime" } else { "ExpireDate" };
            Some(format!("{name}({tag}) is allowed with TimeInForce(59)=6 only"))
        }
        _ => None,
    }
}

const SETTL_TYPE: u32 = 63;
const SETTL_CURRENCY: u32 = 120;
const FOREX_REQ: u32 = 121;
const EFFECTIVE_TIME: u32 = 168;
const PRICE_TYPE: u32 = 423;
const CASH_MARGIN: u32 = 544;
const QTY_TYPE: u32 = 854;
