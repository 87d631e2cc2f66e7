//! Formats the parts that commands and events share: orders, instruments, limits and operators.

use super::FormatWith;
use super::tables::{algorithm, checks, phase, scope as scope_word, self_trade, side, status, time_in_force};
pub(super) use cluster::text::operator;
use exchange_messages::event::{OrderView, TradeSide};
use exchange_messages::terms::{
    Bands, DropCopy, InstrumentTerms, LeadMarketMaker, MassScope, OrderType, PostOnly, Purpose, RiskLimits,
    SelfTrade, Terms,
};
use exchange_messages::{ClOrdId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, Price, Qty};
use std::fmt::{self, Display};
use wire::{Nanos, SessionId};

/// Formats an order's terms, omitting optional ones that are not set.
pub(super) fn terms(terms: Terms) -> impl Display {
    FormatWith(move |f| {
        let (price, stop) = ({ terms.price }, { terms.stop_price });
        write!(f, "{} {} of instrument {} ", side(terms.side), { terms.qty }, { terms.instrument })?;
        match terms.order_type {
            OrderType::Market => f.write_str("at market")?,
            OrderType::Limit => write!(f, "at limit {price}")?,
            OrderType::Stop => write!(f, "at market once {stop} trades")?,
            OrderType::StopLimit => write!(f, "at limit {price} once {stop} trades")?,
        }
        write!(f, ", {}", time_in_force(terms.time_in_force))?;
        let (expire, display, min_qty) = ({ terms.expire }, { terms.display }, { terms.min_qty });
        if expire != Nanos(0) {
            write!(f, " {}", super::Utc(expire))?;
        }
        if display != Qty(0) {
            write!(f, ", showing {display}")?;
        }
        if min_qty != Qty(0) {
            write!(f, ", at least {min_qty}")?;
        }
        if terms.post_only == PostOnly::Yes {
            f.write_str(", post only")?;
        }
        if terms.self_trade != SelfTrade::Allow {
            write!(f, ", self-trade: {}", self_trade(terms.self_trade))?;
        }
        Ok(())
    })
}

/// The state of an order after an event.
pub(super) fn order(order: OrderView) -> impl Display {
    FormatWith(move |f| {
        write!(
            f,
            "order {} {:?} {}, account {}; {}, filled {}, open {}, notional {}",
            { order.order },
            order.cl_ord_id,
            terms(order.terms),
            { order.account },
            status(order.status),
            { order.cum },
            { order.leaves },
            { order.notional },
        )
    })
}

/// One side of a trade.
pub(super) fn trade(trade: TradeSide) -> impl Display {
    FormatWith(move |f| {
        write!(
            f,
            "trade {} of order {} {:?} {} {} of instrument {} at {}, account {}, fee {}",
            { trade.trade },
            { trade.order },
            trade.cl_ord_id,
            side(trade.side),
            { trade.qty },
            { trade.instrument },
            { trade.price },
            { trade.account },
            { trade.fee },
        )
    })
}

/// Formats the start or end of a session's drop copy subscription.
pub(super) fn drop_copy(
    session: SessionId,
    copies: DropCopy,
    scope: MassScope,
    subject: u32,
) -> impl Display {
    FormatWith(move |f| {
        let gets = match copies {
            DropCopy::Given => "gets",
            DropCopy::Ended => "gets no more",
        };
        write!(f, "session {session} {gets} copies of reports to {}", self::scope(scope, subject))
    })
}

/// Formats an instrument's terms, omitting optional ones that are not set.
pub(super) fn instrument(terms: InstrumentTerms) -> impl Display {
    FormatWith(move |f| {
        write!(
            f,
            "instrument {} {:?}, {} price decimals, tick {}, lot {}, {}, {}, {}",
            { terms.instrument },
            { terms.symbol },
            terms.price_decimals,
            { terms.tick },
            { terms.lot },
            algorithm(terms.algorithm),
            phase(terms.phase),
            checks(terms.checks),
        )?;
        if terms.quantity_decimals() > 0 {
            write!(f, ", {} quantity decimals", terms.quantity_decimals())?;
        }
        if terms.purpose == Purpose::Testing {
            f.write_str(", for tests")?;
        }
        if { terms.currency } != CurrencyId(0) {
            write!(f, ", currency {}", { terms.currency })?;
        }
        if { terms.bands } != Bands::default() {
            write!(f, ", {}", bands(terms.bands))?;
        }
        if { terms.lead } != LeadMarketMaker::default() {
            write!(f, ", {}", lead(terms.lead))?;
        }
        if ({ terms.maker_fee }, { terms.taker_fee }) != (0, 0) {
            write!(f, ", fees {} and {} ppm", { terms.maker_fee }, { terms.taker_fee })?;
        }
        Ok(())
    })
}

/// Formats an instrument id, or "all instruments" for the wildcard.
pub(super) fn instrument_or_all(instrument: InstrumentId) -> impl Display {
    FormatWith(move |f| match instrument {
        InstrumentId::ALL => f.write_str("all instruments"),
        one => write!(f, "instrument {one}"),
    })
}

pub(super) fn bands(bands: Bands) -> impl Display {
    FormatWith(move |f| {
        let value = |price: Price| match price {
            Price(0) => "none".to_owned(),
            price => price.to_string(),
        };
        write!(
            f,
            "low {}, high {}, collar {}, reference {}",
            value(bands.low),
            value(bands.high),
            value(bands.collar),
            value(bands.reference)
        )
    })
}

pub(super) fn lead(lead: LeadMarketMaker) -> impl Display {
    let participant = lead.participant;
    FormatWith(move |f| match participant {
        ParticipantId(0) => f.write_str("nobody leads"),
        participant => write!(f, "participant {participant} leads with {} %", lead.share),
    })
}

pub(super) fn currency(currency: CurrencyId, code: CurrencyCode, decimals: u8) -> impl Display {
    FormatWith(move |f| write!(f, "{currency} {code:?}, {decimals} decimals"))
}

/// Formats the risk limits that are set, or "none".
pub(super) fn limits(limits: RiskLimits) -> impl Display {
    FormatWith(move |f| {
        let mut none = true;
        let mut field = |name: &str, value: &dyn Display, is_set: bool| {
            if !is_set {
                return Ok(());
            }
            let comma = if std::mem::take(&mut none) { "" } else { ", " };
            write!(f, "{comma}{name} {value}")
        };
        field("order quantity", &{ limits.order_qty }, { limits.order_qty } != Qty(0))?;
        field("order value", &{ limits.order_value }, { limits.order_value } != Money(0))?;
        field("position", &{ limits.position }, { limits.position } != Qty(0))?;
        field("day volume", &{ limits.day_volume }, { limits.day_volume } != Qty(0))?;
        field("open orders", &{ limits.open_orders }, { limits.open_orders } != 0)?;
        if none { f.write_str("none") } else { Ok(()) }
    })
}

/// The scope of a mass request.
pub(super) fn scope(scope: MassScope, subject: u32) -> impl Display {
    FormatWith(move |f| match scope {
        MassScope::Everything => f.write_str(scope_word(scope)),
        of_one => write!(f, "{} {subject}", scope_word(of_one)),
    })
}

/// Writes the client's request id, unless it is empty.
pub(super) fn request(f: &mut fmt::Formatter<'_>, request: ClOrdId) -> fmt::Result {
    if request.is_empty() { Ok(()) } else { write!(f, ", as {request:?}") }
}
