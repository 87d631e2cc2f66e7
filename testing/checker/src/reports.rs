//! The ExecutionReport as a client sees it, derived from an event or read from a client's record. Equal
//! reports have equal fingerprints.
//!
//! `docs/reference/fix.md` defines the ExecutionReport of each event. Prices and quantities are compared as decimal
//! numbers, so records need not have all of their decimals.

use exchange_messages::event::{CancelReason, EventData, OrderStatus, OrderView, RejectReason, TradeSide};
use exchange_messages::extension::OrderState;
use exchange_messages::{ClOrdId, EventExtension, InstrumentId, LongText, OrderId, Price, Qty};
use twox_hash::XxHash3_64;

/// The fields of an ExecutionReport in a client's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Report<'a> {
    /// ClOrdID(11).
    pub(crate) name: &'a [u8],
    /// OrderID(37) as text.
    pub(crate) order_id: &'a [u8],
    /// ExecType(150).
    pub(crate) exec_type: &'a [u8],
    /// OrdStatus(39).
    pub(crate) ord_status: &'a [u8],
    /// LastQty(32), empty except for fills.
    pub(crate) last_qty: &'a [u8],
    /// LastPx(31), empty except for fills.
    pub(crate) last_px: &'a [u8],
    /// CumQty(14).
    pub(crate) cum_qty: &'a [u8],
    /// LeavesQty(151).
    pub(crate) leaves_qty: &'a [u8],
}

impl Report<'_> {
    /// Equal reports have the same fingerprint; others with a probability of 2⁻⁶⁴. It is never 0.
    pub(crate) fn fingerprint(&self, scratch: &mut Vec<u8>) -> u64 {
        scratch.clear();
        for field in [self.name, self.order_id, self.exec_type, self.ord_status] {
            scratch.extend_from_slice(field);
            scratch.push(1);
        }
        for number in [self.last_qty, self.last_px, self.cum_qty, self.leaves_qty] {
            push_decimal(scratch, number);
            scratch.push(1);
        }
        XxHash3_64::oneshot(scratch).max(1)
    }
}

impl std::fmt::Display for Report<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let text = |field: &[u8]| field.escape_ascii().to_string();
        write!(f, "order {} ({})", text(self.order_id), text(self.name))?;
        write!(f, ", exec type {}, status {}", text(self.exec_type), text(self.ord_status))?;
        if !self.last_qty.is_empty() {
            write!(f, ", {} at {}", text(self.last_qty), text(self.last_px))?;
        }
        write!(f, ", filled {}, open {}", text(self.cum_qty), text(self.leaves_qty))
    }
}

/// Appends a decimal number without redundant zeros.
fn push_decimal(to: &mut Vec<u8>, text: &[u8]) {
    let (sign, digits) = match text {
        [b'-', rest @ ..] => (&text[..1], rest),
        _ => (&text[..0], text),
    };
    let point = digits.iter().position(|b| *b == b'.').unwrap_or(digits.len());
    let (whole, fraction) = (&digits[..point], digits.get(point + 1..).unwrap_or(&[]));
    let fraction = &fraction[..fraction.iter().rposition(|b| *b != b'0').map_or(0, |at| at + 1)];
    // "0" and "" must differ, since they mean zero and no value.
    let whole = &whole[whole.iter().position(|b| *b != b'0').unwrap_or(whole.len().saturating_sub(1))..];
    to.extend_from_slice(sign);
    to.extend_from_slice(whole);
    if !fraction.is_empty() {
        to.push(b'.');
        to.extend_from_slice(fraction);
    }
}

/// The digits behind the point of an instrument's prices and quantities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Decimals {
    pub(crate) price: u8,
    pub(crate) qty: u8,
}

impl Decimals {
    fn price(self, Price(price): Price) -> String {
        decimal(price, self.price)
    }

    fn qty(self, Qty(qty): Qty) -> String {
        decimal(qty, self.qty)
    }
}

/// The instrument of the order or trade that an event is about.
fn instrument_of(data: &EventData<'_>) -> InstrumentId {
    let order = match data {
        EventData::Accepted(body) => body.order,
        EventData::Rejected(body) => body.order,
        EventData::Filled(body) => body.order,
        EventData::Cancelled(body) => body.order,
        EventData::Replaced(body) => body.order,
        EventData::Triggered(body) => body.order,
        EventData::Restated(body) => body.order,
        EventData::StatusReported(body) => body.order,
        EventData::MassStatusReported(body) => body.order,
        EventData::DoneReported(body) => return body.instrument,
        EventData::TradeBusted(body) => return { body.trade }.instrument,
        EventData::TradeCorrected(body) => return { body.trade }.instrument,
        _ => return InstrumentId(0),
    };
    { order.terms }.instrument
}

/// The ExecutionReport that an event should produce.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExpectedReport {
    name: LongText,
    order_id: String,
    exec_type: &'static [u8],
    ord_status: &'static [u8],
    last_qty: String,
    last_px: String,
    cum_qty: String,
    leaves_qty: String,
}

impl ExpectedReport {
    /// The report for an event; `None` if the event produces no ExecutionReport. `decimals` returns those of
    /// an instrument.
    pub(crate) fn of(
        data: &EventData<'_>,
        extension: Option<EventExtension<'_>>,
        decimals: impl Fn(InstrumentId) -> Decimals,
    ) -> Option<Self> {
        let decimals = decimals(instrument_of(data));
        let mut expected = Self::of_body(data, decimals)?;
        match (extension, data) {
            // Another order has this ClOrdID, or had it.
            (Some(EventExtension::Order(state)), EventData::Rejected(rejected)) => {
                expected.order_id = order_id(rejected.original);
                expected.stands(state, decimals);
            }
            // The answer carries the ClOrdID of the request.
            (Some(EventExtension::PossibleResend), EventData::StatusReported(status)) => {
                expected.name = { status.asked }.text();
            }
            (Some(EventExtension::PossibleResend), EventData::DoneReported(done)) => {
                expected.name = { done.asked }.text();
            }
            (Some(EventExtension::Execution(change)), _) => expected.stands(&change.order, decimals),
            _ => {}
        }
        Some(expected)
    }

    /// Sets the present state of the order.
    fn stands(&mut self, order: &OrderState, decimals: Decimals) {
        self.ord_status = status(order.status);
        self.cum_qty = decimals.qty(order.cum);
        self.leaves_qty = decimals.qty(order.leaves);
    }

    /// The report according to the event's body only.
    fn of_body(data: &EventData<'_>, decimals: Decimals) -> Option<Self> {
        let (mut order, exec_type): (OrderView, &'static [u8]) = match *data {
            EventData::Accepted(accepted) => (accepted.order, b"0"),
            EventData::Rejected(rejected) => (rejected.order, b"8"),
            EventData::Filled(filled) => (filled.order, b"F"),
            EventData::Cancelled(cancelled) if is_expiry(cancelled.reason) => (cancelled.order, b"C"),
            EventData::Cancelled(cancelled) => (cancelled.order, b"4"),
            EventData::Replaced(replaced) => (replaced.order, b"5"),
            EventData::Triggered(triggered) => (triggered.order, b"D"),
            EventData::Restated(restated) => (restated.order, b"D"),
            EventData::StatusReported(status) => (status.order, b"I"),
            EventData::MassStatusReported(status) => (status.order, b"I"),
            EventData::DoneReported(done) => {
                let cum = decimals.qty(done.cum);
                return Some(Self::of_status(done.cl_ord_id, done.order, done.status, cum));
            }
            EventData::StatusRejected(refused) if refused.reason == RejectReason::UnknownOrder => {
                return Some(Self::of_status(
                    refused.asked,
                    OrderId(0),
                    OrderStatus::Rejected,
                    "0".to_owned(),
                ));
            }
            EventData::MassStatusRejected(refused) if refused.reason == RejectReason::UnknownOrder => {
                let no_name = ClOrdId::default();
                return Some(Self::of_status(no_name, OrderId(0), OrderStatus::Rejected, "0".to_owned()));
            }
            EventData::TradeBusted(busted) => {
                let trade = Trade { side: busted.trade, exec_type: b"H", ord_status: b"4", cum: Qty(0) };
                return Some(Self::of_trade(&trade, decimals));
            }
            EventData::TradeCorrected(corrected) => {
                let (side, cum) = (corrected.trade, { corrected.trade }.qty);
                let trade = Trade { side, exec_type: b"G", ord_status: b"2", cum };
                return Some(Self::of_trade(&trade, decimals));
            }
            _ => return None,
        };
        let mut name = order.cl_ord_id;
        let (mut last_qty, mut last_px) = (String::new(), String::new());
        match data {
            EventData::Cancelled(cancelled) => {
                // The answer to a cancel carries the cancel's own ClOrdID.
                if !{ cancelled.request }.is_empty() {
                    name = cancelled.request;
                }
                if is_expiry(cancelled.reason) {
                    order.status = OrderStatus::Expired;
                }
            }
            EventData::Filled(filled) => {
                last_qty = decimals.qty(filled.last_qty);
                last_px = decimals.price(filled.last_price);
            }
            _ => {}
        }
        Some(Self {
            name: name.text(),
            order_id: order_id(order.order),
            exec_type,
            ord_status: status(order.status),
            last_qty,
            last_px,
            cum_qty: decimals.qty(order.cum),
            leaves_qty: decimals.qty(order.leaves),
        })
    }

    /// The answer to a status request for an order that is not open.
    fn of_status(name: ClOrdId, order: OrderId, is: OrderStatus, cum_qty: String) -> Self {
        Self {
            name: name.text(),
            order_id: order_id(order),
            exec_type: b"I",
            ord_status: status(is),
            cum_qty,
            leaves_qty: "0".to_owned(),
            ..Self::default()
        }
    }

    /// The report about a busted or corrected trade does not contain the present state of its order.
    fn of_trade(trade: &Trade, decimals: Decimals) -> Self {
        let side = trade.side;
        Self {
            name: { side.cl_ord_id }.text(),
            order_id: order_id(side.order),
            exec_type: trade.exec_type,
            ord_status: trade.ord_status,
            last_qty: decimals.qty(side.qty),
            last_px: decimals.price(side.price),
            cum_qty: decimals.qty(trade.cum),
            leaves_qty: "0".to_owned(),
        }
    }

    /// The report with its fields as bytes.
    pub(crate) fn report(&self) -> Report<'_> {
        Report {
            name: self.name.as_bytes(),
            order_id: self.order_id.as_bytes(),
            exec_type: self.exec_type,
            ord_status: self.ord_status,
            last_qty: self.last_qty.as_bytes(),
            last_px: self.last_px.as_bytes(),
            cum_qty: self.cum_qty.as_bytes(),
            leaves_qty: self.leaves_qty.as_bytes(),
        }
    }
}

/// A busted or corrected trade.
struct Trade {
    side: TradeSide,
    exec_type: &'static [u8],
    ord_status: &'static [u8],
    cum: Qty,
}

/// Whether the order expired (150=C) instead of being cancelled (150=4).
fn is_expiry(reason: CancelReason) -> bool {
    matches!(reason, CancelReason::Expired | CancelReason::AuctionRemainder)
}

/// OrderID(37).
fn order_id(OrderId(id): OrderId) -> String {
    if id == 0 { "NONE".to_owned() } else { id.to_string() }
}

fn decimal(units: impl Into<i128>, decimals: u8) -> String {
    let units = units.into();
    let (sign, digits) = (if units < 0 { "-" } else { "" }, units.unsigned_abs().to_string());
    let decimals = usize::from(decimals);
    let digits = format!("{digits:0>width$}", width = decimals + 1);
    let (whole, fraction) = digits.split_at(digits.len() - decimals);
    if fraction.is_empty() { format!("{sign}{whole}") } else { format!("{sign}{whole}.{fraction}") }
}

/// OrdStatus(39).
const fn status(status: OrderStatus) -> &'static [u8] {
    match status {
        OrderStatus::New => b"0",
        OrderStatus::PartiallyFilled => b"1",
        OrderStatus::Filled => b"2",
        OrderStatus::Cancelled => b"4",
        OrderStatus::Rejected => b"8",
        OrderStatus::Expired => b"C",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_the_same_however_many_zeros_it_is_written_with() {
        let shown = |text: &str| {
            let mut to = Vec::new();
            push_decimal(&mut to, text.as_bytes());
            String::from_utf8(to).unwrap()
        };
        for (written, plain) in
            [("100.50", "100.5"), ("0100.500", "100.5"), ("7", "7"), ("7.00", "7"), ("0", "0"), ("000", "0")]
        {
            assert_eq!(shown(written), plain, "{written}");
        }
        assert_eq!((shown("-0.50"), shown("0.5"), shown("")), ("-0.5".into(), "0.5".into(), String::new()));
        assert_eq!(shown("10"), "10");
    }

    #[test]
    fn a_price_is_written_with_its_instruments_decimals() {
        assert_eq!(decimal(1_005_000, 4), "100.5000");
        assert_eq!(
            (decimal(5, 4), decimal(-5, 1), decimal(12, 0)),
            ("0.0005".into(), "-0.5".into(), "12".into())
        );
    }
}
