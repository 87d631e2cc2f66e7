//! Checks the events of each order: their place in the history, and their quantities.

use crate::bits::NumberSet;
use crate::promise::{Promise, Verdict};
use exchange_messages::event::{OrderStatus, OrderView};
use exchange_messages::extension::ExecutionChange;
use exchange_messages::{
    ClOrdId, Command, EventData, EventExtension, ExchangeEvent, ExchangeFrame, OrderId, Qty,
};
use hashbrown::{HashMap, HashSet};
use rustc_hash::FxBuildHasher;
use twox_hash::XxHash3_64;
use wire::{Event, Frame, Outbound, Position, Seq, SessionId};

/// A client's request, by session and ClOrdID.
pub(crate) type RequestKey = (SessionId, ClOrdId);

/// A new order of one trading day. The ClOrdIDs of finished orders are free again after the end of the day.
#[derive(Clone, Debug, Default)]
pub(crate) struct Order {
    /// The number of its commands in the history.
    pub(crate) commands: u32,
    /// The number of events that accepted it.
    pub(crate) accepted: u32,
    /// The number of events that rejected one of its commands.
    pub(crate) rejected: u32,
    /// Its order id, once it was accepted.
    pub(crate) order: OrderId,
    /// The sequence number of its last command.
    pub(crate) last: Seq,
    /// The trading day, from 0.
    day: u32,
    /// The order with the same ClOrdID of an earlier day.
    earlier: Option<Box<Order>>,
}

impl Order {
    /// This order, and those with the same ClOrdID of earlier days.
    pub(crate) fn days(&self) -> impl Iterator<Item = &Self> {
        std::iter::successors(Some(self), |order| order.earlier.as_deref())
    }
}

#[derive(Debug, Default)]
pub(crate) struct Orders {
    orders: HashMap<RequestKey, Order, FxBuildHasher>,
    /// Cancels and replaces in the history, by a hash of their keys. Two collide with a probability of 2⁻⁶⁴.
    changes: HashSet<u64, FxBuildHasher>,
    /// The sequence numbers of new orders, which are also their order ids.
    new_orders: NumberSet,
    /// The orders that the engine has made itself: quotes, and the successors of stop-losses.
    engine_orders: HashSet<OrderId, FxBuildHasher>,
    /// The trading day, from 0.
    day: u32,
    fills: OrderQuantities,
}

fn hash((SessionId(session), name): &RequestKey) -> u64 {
    XxHash3_64::oneshot_with_seed(u64::from(*session), name.text().as_bytes())
}

impl Orders {
    /// Records the next frame of the history.
    pub(crate) fn note_frame(&mut self, frame: &Frame<'_>) {
        let Seq(number) = frame.position().seq;
        match frame.command() {
            Ok(Command::NewOrder(order)) => {
                let known = self.order_of_today((order.session, order.cl_ord_id));
                known.commands += 1;
                known.last = Seq(number);
                self.new_orders.insert(number);
            }
            Ok(Command::CancelOrder(cancel)) => {
                self.changes.insert(hash(&(cancel.session, cancel.cl_ord_id)));
            }
            Ok(Command::ReplaceOrder(replace)) => {
                self.changes.insert(hash(&(replace.session, replace.cl_ord_id)));
            }
            Ok(Command::MassCancel(cancel)) => {
                self.changes.insert(hash(&(cancel.session, cancel.cl_ord_id)));
            }
            // Invalid commands were reported when the log was checked by itself.
            _ => {}
        }
    }

    /// Checks an event that was caused by this frame.
    pub(crate) fn note_event(&mut self, frame: &Frame<'_>, event: &Event<'_>, verdict: &mut Verdict) {
        if event.header().copied().is_some() {
            return;
        }
        let (Outbound(number), session) = (event.header().outbound, event.header().session);
        let Ok(data) = event.stored() else { return };
        self.fills.check(event, &data, verdict);
        // A repeated order is answered with the state of the first one.
        if let Ok(Command::NewOrder(asked)) = frame.command()
            && matches!(data, EventData::StatusReported(_) | EventData::DoneReported(_))
        {
            self.order_of_today((asked.session, asked.cl_ord_id)).rejected += 1;
        }
        let (view, accepted) = match data {
            EventData::Accepted(accepted)
                if { accepted.order.order } == OrderId::of_quote(Outbound(number)) =>
            {
                self.engine_orders.insert(accepted.order.order);
                return accepted
                    .order
                    .predecessor()
                    .map_or((), |order| self.check_known(number, order, verdict));
            }
            EventData::Accepted(accepted) => (accepted.order, true),
            EventData::Rejected(rejected) => (rejected.order, false),
            EventData::Filled(filled) => return self.check_known(number, filled.order.order, verdict),
            EventData::Cancelled(cancelled) => {
                return self.check_known(number, cancelled.order.order, verdict);
            }
            EventData::Replaced(replaced) => {
                return self.check_known(number, replaced.order.order, verdict);
            }
            EventData::Triggered(triggered) => {
                return self.check_known(number, triggered.order.order, verdict);
            }
            EventData::Restated(restated) => {
                return self.check_known(number, restated.order.order, verdict);
            }
            EventData::StatusReported(status) => {
                return self.check_known(number, status.order.order, verdict);
            }
            EventData::MassStatusReported(status) => {
                return self.check_known(number, status.order.order, verdict);
            }
            EventData::DoneReported(done) => return self.check_known(number, done.order, verdict),
            EventData::TradeBusted(busted) => {
                return self.check_known(number, busted.trade.order, verdict);
            }
            EventData::TradeCorrected(corrected) => {
                return self.check_known(number, corrected.trade.order, verdict);
            }
            EventData::DayEnded(_) => {
                self.day += 1;
                return;
            }
            _ => return,
        };
        let (name, order) = (view.cl_ord_id, view.order);
        let asked = match frame.command() {
            Ok(Command::NewOrder(asked)) => Some((asked.session, asked.cl_ord_id)),
            _ => None,
        };
        if asked != Some((session, name)) || (accepted && order.0 != frame.position().seq.0) {
            let here = frame.position();
            verdict.add(Promise::EventsSound, || {
                format!("event {number} answers order {name} of session {session}; {here}, its cause, is no such order")
            });
        }
        let known = self.order_of_today((session, name));
        if accepted {
            known.accepted += 1;
            known.order = order;
            let first = known.accepted == 1;
            verdict.counts.accepted += u64::from(first);
        } else {
            known.rejected += 1;
        }
    }

    /// The order with this key in the present trading day.
    fn order_of_today(&mut self, name: RequestKey) -> &mut Order {
        let day = self.day;
        let known = self.orders.entry(name).or_insert_with(|| Order { day, ..Order::default() });
        if known.day != day {
            let earlier = std::mem::replace(known, Order { day, ..Order::default() });
            known.earlier = Some(Box::new(earlier));
        }
        known
    }

    fn check_known(&self, number: u64, order: OrderId, verdict: &mut Verdict) {
        if !self.holds_order(order) {
            verdict.add(Promise::EventsSound, || {
                format!(
                    "event {number} is about order {order}, and the history has made no such order before"
                )
            });
        }
    }

    /// The order with this key.
    pub(crate) fn get(&self, name: &RequestKey) -> Option<&Order> {
        self.orders.get(name)
    }

    /// Whether the history has a command of any type for this request.
    pub(crate) fn holds_request(&self, name: &RequestKey) -> bool {
        self.orders.get(name).is_some() || self.changes.contains(&hash(name))
    }

    /// Whether the history has this new order.
    pub(crate) fn holds_order(&self, order: OrderId) -> bool {
        self.new_orders.holds(order.0) || self.engine_orders.contains(&order)
    }

    /// After everything was read: checks that no order was accepted twice, and that all but one of its
    /// commands were rejected.
    pub(crate) fn check_commands(&self, last_cause: Position, verdict: &mut Verdict) {
        let mut found: Vec<(&RequestKey, &Order)> = self
            .orders
            .iter()
            .flat_map(|(name, order)| order.days().map(move |order| (name, order)))
            .filter(|(_, order)| {
                let unanswered = order.commands.saturating_sub(order.accepted + order.rejected);
                let more = order.commands > 1 && unanswered > 0 && order.last <= last_cause.seq;
                order.accepted > 1 || (more && order.accepted > 0)
            })
            .collect();
        // Sorted, because the order of a hash table is not the same in every run.
        found.sort_by_key(|(_, order)| order.last);
        for ((session, name), order) in found {
            verdict.add(Promise::NothingTwice, || {
                let Order { commands, accepted, rejected, last, .. } = order;
                format!(
                    "order {name} of session {session} stands {commands} times in the history (last as {last}), was \
                     accepted {accepted} times and refused {rejected} times"
                )
            });
        }
    }
}

/// The quantities in an open order's last event.
#[derive(Clone, Copy, Debug)]
struct OpenOrder {
    qty: Qty,
    cum: Qty,
}

#[derive(Debug, Default)]
pub(crate) struct OrderQuantities {
    open: HashMap<OrderId, OpenOrder, FxBuildHasher>,
}

impl OrderQuantities {
    /// Checks the next event.
    pub(crate) fn check(&mut self, event: &Event<'_>, data: &EventData<'_>, verdict: &mut Verdict) {
        let Outbound(number) = event.header().outbound;
        if let Some(EventExtension::Execution(change)) = event.extension() {
            match data {
                EventData::TradeBusted(busted) => self.amend(busted.trade.order, change),
                EventData::TradeCorrected(corrected) => self.amend(corrected.trade.order, change),
                _ => {}
            }
        }
        let (view, filled, changed) = match data {
            EventData::Accepted(accepted) => (accepted.order, Qty(0), QuantityChange::None),
            EventData::Filled(filled) => (filled.order, filled.last_qty, QuantityChange::None),
            EventData::Cancelled(cancelled) => (cancelled.order, Qty(0), QuantityChange::None),
            EventData::Triggered(triggered) => (triggered.order, Qty(0), QuantityChange::None),
            EventData::Restated(restated) => (restated.order, Qty(0), QuantityChange::Decrease),
            EventData::Replaced(replaced) => (replaced.order, Qty(0), QuantityChange::Any),
            _ => return,
        };
        let (order, now) = (view.order, OpenOrder { qty: { view.terms }.qty, cum: view.cum });
        if let Some(wrong) = inconsistency(&view) {
            verdict.add(Promise::EventsSound, || format!("event {number} on order {order}: {wrong}"));
        }
        let before = match data {
            EventData::Accepted(_) => Some(OpenOrder { qty: now.qty, cum: Qty(0) }),
            // The beginning of a journal may have been removed.
            _ => self.open.get(&order).copied(),
        };
        if let Some(wrong) =
            before.and_then(|before| inconsistency_with_previous(before, now, filled, changed))
        {
            verdict.add(Promise::EventsSound, || format!("event {number} on order {order}: {wrong}"));
        }
        if is_open(view.status) {
            self.open.insert(order, now);
        } else {
            self.open.remove(&order);
        }
    }

    /// Records a busted or corrected trade. It changes the order's filled quantity but not its open one.
    fn amend(&mut self, order: OrderId, change: &ExecutionChange) {
        if let Some(open) = self.open.get_mut(&order) {
            let (cum, leaves) = (change.order.cum, change.order.leaves);
            *open = OpenOrder { qty: Qty(cum.0.saturating_add(leaves.0)), cum };
        }
    }
}

/// How an event may change an order's total quantity.
#[derive(Clone, Copy, PartialEq, Eq)]
enum QuantityChange {
    None,
    Decrease,
    Any,
}

const fn is_open(status: OrderStatus) -> bool {
    matches!(status, OrderStatus::New | OrderStatus::PartiallyFilled)
}

/// An inconsistency within one event's view of an order.
fn inconsistency(view: &OrderView) -> Option<String> {
    let (qty, cum, leaves) = ({ view.terms }.qty, view.cum, view.leaves);
    let expected = if is_open(view.status) { qty.0.checked_sub(cum.0) } else { Some(0) };
    (expected != Some(leaves.0) || cum > qty)
        .then(|| format!("of {qty} it is filled {cum} and open {leaves}, which does not add up"))
}

/// An inconsistency between an order's last two events.
fn inconsistency_with_previous(
    before: OpenOrder,
    now: OpenOrder,
    filled: Qty,
    changed: QuantityChange,
) -> Option<String> {
    if now.cum.0 != before.cum.0.saturating_add(filled.0) {
        return Some(format!("it was filled {} and {filled} more, and now it is {}", before.cum, now.cum));
    }
    let fits = match changed {
        QuantityChange::None => now.qty == before.qty,
        QuantityChange::Decrease => now.qty < before.qty,
        QuantityChange::Any => true,
    };
    (!fits).then(|| format!("its quantity went from {} to {}", before.qty, now.qty))
}
