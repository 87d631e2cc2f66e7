//! Validates each event against earlier ones: sequence numbers must have no gaps, and an order's new state
//! must follow from its previous state.

use crate::{Fault, Inconsistent, Part};
use exchange_messages::event::{
    Accepted, CancelReason, Cancelled, Filled, OrderStatus, OrderView, Replaced, Restated, Triggered,
};
use exchange_messages::extension::OrderState;
use exchange_messages::stops::StopLoss;
use exchange_messages::terms::{MAX_PRICE, MAX_QTY, OrderType, Terms};
use exchange_messages::{Notional, OrderId, Price, Qty};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use wire::event::EventHeader;
use wire::{Event, Outbound, ReportSeq, SessionId};

/// Returns `reported` if it equals `expected`, or else a fault that names the first differing field.
fn check_equal(expected: &OrderView, reported: &OrderView) -> Result<OrderView, Fault> {
    let parts = [
        ({ expected.order } == { reported.order }, Part::Order),
        (expected.terms == reported.terms, Part::Terms),
        (expected.status == reported.status, Part::Status),
        ({ expected.cum } == { reported.cum }, Part::Cum),
        ({ expected.leaves } == { reported.leaves }, Part::Leaves),
        ({ expected.notional } == { reported.notional }, Part::Notional),
        ({ expected.cl_ord_id } == { reported.cl_ord_id }, Part::Name),
        ({ expected.account } == { reported.account }, Part::Account),
    ];
    match parts.iter().find(|(same, _)| !same) {
        None => Ok(*reported),
        Some((_, part)) => Err(Fault::Differs { order: expected.order, part: *part }),
    }
}

/// Checks that the order's prices and quantity are within the range that an engine accepts.
fn check_range(reported: &OrderView) -> Result<(), Fault> {
    let (terms, prices) = (reported.terms, Price(0)..=MAX_PRICE);
    let priced = prices.contains(&{ terms.price }) && prices.contains(&{ terms.stop_price });
    if priced && { terms.qty } <= MAX_QTY {
        Ok(())
    } else {
        Err(Fault::Differs { order: reported.order, part: Part::Terms })
    }
}

/// Checks that the event is addressed to the order's owner.
pub(crate) fn check_owner(header: &EventHeader, owner: SessionId, order: OrderId) -> Result<(), Fault> {
    if { header.session } == owner { Ok(()) } else { Err(Fault::OtherSession { order, owner }) }
}

/// Validates a new order. It must be unfilled, and its id must be its command's sequence number or, for a
/// quote, derived from the event number.
pub(crate) fn accepted(header: &EventHeader, body: &Accepted) -> Result<OrderView, Fault> {
    let reported = body.order;
    check_range(&reported)?;
    let mut expected = reported;
    expected.order = if { reported.order }.is_quote() {
        OrderId::of_quote(header.outbound)
    } else {
        OrderId({ header.cause_seq }.0)
    };
    expected.status = OrderStatus::New;
    (expected.cum, expected.leaves, expected.notional) = (Qty(0), reported.terms.qty, Notional(0));
    if { reported.leaves } == Qty(0) {
        return Err(Fault::Differs { order: reported.order, part: Part::Leaves });
    }
    check_equal(&expected, &reported)
}

/// Validates a fill, which must move exactly the traded quantity from open to filled.
pub(crate) fn filled(before: &OrderView, body: &Filled) -> Result<OrderView, Fault> {
    let differs = |part| Fault::Differs { order: before.order, part };
    let (qty, price) = ({ body.last_qty }.0, { body.last_price }.0);
    let price = u64::try_from(price).map_err(|_| differs(Part::Notional))?;
    if qty == 0 {
        return Err(differs(Part::Cum));
    }
    let mut expected = *before;
    expected.leaves.0 = { before.leaves }.0.checked_sub(qty).ok_or(differs(Part::Leaves))?;
    expected.cum.0 = { before.cum }.0.checked_add(qty).ok_or(differs(Part::Cum))?;
    let value = u128::from(qty) * u128::from(price);
    expected.notional.0 = { before.notional }.0.checked_add(value).ok_or(differs(Part::Notional))?;
    let left = { expected.leaves } > Qty(0);
    expected.status = if left { OrderStatus::PartiallyFilled } else { OrderStatus::Filled };
    check_equal(&expected, &body.order)
}

/// Validates a cancel or expiry: the open quantity becomes zero, and otherwise only the status changes.
pub(crate) fn cancelled(before: &OrderView, body: &Cancelled) -> Result<OrderView, Fault> {
    let mut expected = *before;
    expected.leaves = Qty(0);
    expected.status = match body.reason {
        CancelReason::Expired | CancelReason::AuctionRemainder => OrderStatus::Expired,
        _ => OrderStatus::Cancelled,
    };
    check_equal(&expected, &body.order)
}

/// Validates a replace, which changes the terms and the ClOrdID but not the filled quantity.
pub(crate) fn replaced(before: &OrderView, body: &Replaced) -> Result<OrderView, Fault> {
    let differs = |part| Fault::Differs { order: before.order, part };
    let (was, is) = (before.terms, body.order.terms);
    check_range(&body.order)?;
    let kept = |terms: &Terms| (terms.instrument, terms.side, terms.order_type, terms.min_qty);
    // A client's replace always changes the ClOrdID, so an unchanged one means that a stop-loss has triggered. Only
    // then may a limit order become a stop order.
    let becomes_stop = { body.order.cl_ord_id } == { before.cl_ord_id }
        && (was.order_type, is.order_type) == (OrderType::Limit, OrderType::Stop);
    let was = if becomes_stop { Terms { order_type: OrderType::Stop, ..was } } else { was };
    if kept(&was) != kept(&is) {
        return Err(differs(Part::Terms));
    }
    if { body.orig_cl_ord_id } != { before.cl_ord_id } {
        return Err(differs(Part::Name));
    }
    let mut expected = *before;
    expected.terms = is;
    expected.cl_ord_id = body.order.cl_ord_id;
    let left = { is.qty }.0.checked_sub({ before.cum }.0).ok_or(differs(Part::Leaves))?;
    expected.leaves = Qty(left);
    if left == 0 {
        // The replace reduced the total quantity to what is already filled, which completes the order.
        expected.status = OrderStatus::Filled;
    }
    check_equal(&expected, &body.order)
}

/// Validates a bust or correction and returns the updated order. The filled quantity may change, but the open
/// quantity must not.
pub(crate) fn amended(before: &OrderView, is_open: bool, reported: &OrderState) -> Result<OrderView, Fault> {
    let differs = |part| Fault::Differs { order: before.order, part };
    if { reported.leaves } != { before.leaves } {
        return Err(differs(Part::Leaves));
    }
    let status = match (is_open, { reported.cum }) {
        (true, Qty(0)) => OrderStatus::New,
        (true, _) => OrderStatus::PartiallyFilled,
        // If a bust or correction takes quantity away from a fully filled order, the order is not reopened.
        // Its status becomes cancelled.
        (false, _) if before.status == OrderStatus::Filled && reported.status == OrderStatus::Cancelled => {
            OrderStatus::Cancelled
        }
        (false, _) => before.status,
    };
    if reported.status != status {
        return Err(differs(Part::Status));
    }
    let mut after = *before;
    (after.cum, after.notional, after.status) = (reported.cum, reported.notional, status);
    if is_open {
        let qty = { reported.cum }.0.checked_add({ reported.leaves }.0).ok_or(differs(Part::Cum))?;
        after.terms.qty = Qty(qty);
    }
    Ok(after)
}

/// Validates a restatement, which must reduce the total and open quantities by the same amount.
pub(crate) fn restated(before: &OrderView, body: &Restated) -> Result<OrderView, Fault> {
    let (was, is) = ({ before.leaves }.0, { body.order.leaves }.0);
    if is == 0 || is >= was {
        return Err(Fault::Differs { order: before.order, part: Part::Leaves });
    }
    let mut expected = *before;
    expected.leaves = Qty(is);
    // This cannot underflow, because the total quantity is never below the open quantity.
    expected.terms.qty.0 -= was - is;
    check_equal(&expected, &body.order)
}

/// The trigger of a stop-loss gives a limit order new terms, as a replace that keeps the ClOrdID would. Returns that
/// replace, or `None` for the trigger of a stop order.
pub(crate) fn as_replace(event: &Event<'_>, &Triggered { order }: &Triggered) -> Option<Replaced> {
    event.attachments().value::<StopLoss>()?;
    Some(Replaced { order, orig_cl_ord_id: order.cl_ord_id, reserved: [0; 4] })
}

/// Validates a stop trigger, which must leave the order's fields unchanged.
pub(crate) fn triggered(before: &OrderView, body: &Triggered) -> Result<OrderView, Fault> {
    check_equal(before, &body.order)
}

/// Tracks the next expected event number, to detect gaps and duplicates.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EventSequence {
    pub(crate) next: Outbound,
}

impl EventSequence {
    /// The next event is event 1.
    pub(crate) const START: Self = Self { next: Outbound(1) };

    /// The number of the last event.
    pub(crate) fn last(&self) -> Outbound {
        Outbound(self.next.0 - 1)
    }

    /// Checks that this is the next event.
    pub(crate) fn check(&self, outbound: Outbound) -> Result<(), Inconsistent> {
        let fault = Fault::Gap { expected: self.next };
        if outbound == self.next { Ok(()) } else { Err(Inconsistent { outbound, fault }) }
    }

    /// Advances the expected event number after an event was applied. A compact event is applied in parts,
    /// one per transfer, that share one number, so only its last part advances the number.
    pub(crate) fn advance(&mut self, header: &EventHeader) {
        if header.remaining_parts() == 0 {
            self.next = self.next.next();
        }
    }
}

/// The last report number of every session.
#[derive(Clone, Debug)]
pub(crate) struct ReportSequences {
    pub(crate) last: HashMap<SessionId, ReportSeq, FxBuildHasher>,
}

impl ReportSequences {
    pub(crate) fn new(sessions: u32) -> Self {
        Self { last: HashMap::with_capacity_and_hasher(sessions as usize, FxBuildHasher) }
    }

    /// The last report number of a session; 0 before its first.
    pub(crate) fn last(&self, session: SessionId) -> ReportSeq {
        self.last.get(&session).copied().unwrap_or_default()
    }

    /// Checks that the event has the next report number of the session that it is addressed to. Events for a
    /// session that the engine does not know have report number 0.
    pub(crate) fn check(&self, header: &EventHeader) -> Result<(), Fault> {
        let (session, found) = (header.recipient(), header.report);
        let last = self.last(session);
        if found == ReportSeq(1) && header.kind == exchange_messages::EventKind::SessionNumbers as u8 {
            // A logon can restart the session's report numbers at 1.
            return Ok(());
        }
        let next = if found == ReportSeq(0) { last } else { ReportSeq(last.0 + 1) };
        if found == next { Ok(()) } else { Err(Fault::ReportGap { session, last, found }) }
    }

    pub(crate) fn record(&mut self, header: &EventHeader) {
        if { header.report } != ReportSeq(0) && header.remaining_parts() == 0 {
            self.last.insert(header.recipient(), header.report);
        }
    }
}
