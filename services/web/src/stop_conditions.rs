//! The stop-losses and trailing distances of orders.
//!
//! The history's records of an order have a fixed size, and so no room for attachments. Within the web node, a
//! condition is therefore *folded* into fields of [`Terms`] that such an order cannot use. Folded terms also
//! let retries and changes treat the condition like any other term. The router unfolds them for the gateway.
//!
//! No event says that a trailing stop has moved, so this module follows the prices as the engine does.

use book::TrailingStops;
use orders::{OrderManager, Outcome};
use persist::{Malformed, Persist, Reader};
use std::collections::BTreeMap;
use wire::attachment::LastPrice;
use wire::event::{EventData, OrderView};
use wire::stops::{StopLoss, Trail, TrailedStop};
use wire::terms::{Side, Terms};
use wire::{AttachmentKind, Attachments, Event, InstrumentId, OrderId, Price, Qty, Rules};

/// What an order has beyond the engine's terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    StopLoss(StopLoss),
    Trail(Trail),
}

/// The values of the first reserved byte of folded terms. The second is 1 if a stop-loss has triggered.
const STOP_LOSS: u8 = 1;
const TRAIL: u8 = 2;

impl Condition {
    fn of_event(attached: Attachments<'_>) -> Option<Self> {
        attached.value().map(Self::StopLoss).or_else(|| attached.value().map(Self::Trail))
    }

    /// Folds the condition into an order's terms. The size of a trailing stop's tick is left out.
    pub(crate) fn fold(self, terms: Terms) -> Terms {
        match self {
            Self::StopLoss(StopLoss { stop_price, limit, is_triggered }) => {
                let display = Qty(limit.0.cast_unsigned());
                Terms { reserved: [STOP_LOSS, is_triggered, 0], stop_price, display, ..terms }
            }
            Self::Trail(Trail { ticks, basis_points, .. }) => Terms {
                reserved: [TRAIL, 0, 0],
                display: Qty(ticks.into()),
                min_qty: Qty(basis_points.into()),
                ..terms
            },
        }
    }

    /// Splits folded terms into the engine's terms and the condition.
    pub(crate) fn unfold(terms: Terms) -> (Terms, Option<Self>) {
        let plain = Terms { reserved: [0; 3], display: Qty(0), min_qty: Qty(0), ..terms };
        match terms.reserved {
            [STOP_LOSS, is_triggered, _] => {
                let (stop_price, limit) = (terms.stop_price, Price({ terms.display }.0.cast_signed()));
                let stop_loss = StopLoss { stop_price, limit, is_triggered };
                (Terms { stop_price: Price(0), ..plain }, Some(Self::StopLoss(stop_loss)))
            }
            [TRAIL, ..] => {
                let [ticks, basis_points] = [terms.display, terms.min_qty].map(|field| field.0 as u32);
                (plain, Some(Self::Trail(Trail { ticks, basis_points, tick: Price(0) })))
            }
            _ => (terms, None),
        }
    }

    pub(crate) fn of(terms: &Terms) -> Option<Self> {
        Self::unfold(*terms).1
    }
}

/// An order's terms, folded with the condition that an event about it has attached.
pub(crate) fn folded_by(event: &Event<'_>, terms: Terms) -> Terms {
    let stop_price =
        event.attachments().value().map_or(terms.stop_price, |TrailedStop(stop_price)| stop_price);
    Condition::of_event(event.attachments())
        .map_or(terms, |condition| condition.fold(Terms { stop_price, ..terms }))
}

/// The conditions of the orders that the node has in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct StopConditions {
    /// Each order's folded terms as of its last event.
    folded: BTreeMap<OrderId, Terms>,
    /// The orders in `folded` that have finished, and are dropped once the order manager has evicted them.
    finished: std::collections::VecDeque<OrderId>,
    /// The trailing stops that have not triggered, by instrument: buys, then sells.
    trailing: BTreeMap<InstrumentId, [TrailingStops<()>; 2]>,
}

impl StopConditions {
    /// An order's terms with its condition and its current stop price.
    pub(crate) fn terms_of(&self, view: &OrderView) -> Terms {
        let (terms, order) = (view.terms, view.order);
        let Some(folded) = self.folded.get(&order) else { return terms };
        let side = self
            .trailing
            .get(&{ terms.instrument })
            .map(|sides| &sides[usize::from(terms.side == Side::Sell)]);
        let current =
            side.and_then(|side| side.get(order)).map(|(trail, best)| trail.stop_price(terms.side, best));
        let Terms { reserved, stop_price, display, min_qty, .. } = *folded;
        Terms { reserved, stop_price: current.unwrap_or(stop_price), display, min_qty, ..terms }
    }

    /// [`StopConditions::terms_of`] as a view.
    pub(crate) fn view_of(&self, view: OrderView) -> OrderView {
        OrderView { terms: self.terms_of(&view), ..view }
    }

    fn side(&mut self, instrument: InstrumentId, side: Side) -> &mut TrailingStops<()> {
        let sides = self
            .trailing
            .entry(instrument)
            .or_insert_with(|| [Side::Buy, Side::Sell].map(TrailingStops::new));
        &mut sides[usize::from(side == Side::Sell)]
    }

    /// Applies an event after `orders` has applied it.
    pub(crate) fn apply(
        &mut self,
        event: &Event<'_>,
        data: &EventData<'_>,
        outcome: &Outcome,
        orders: &OrderManager,
        rules: Rules,
    ) {
        let last_price = match (data, outcome) {
            (_, Outcome::Filled { after, price, .. }) => Some((after.terms.instrument, *price)),
            (EventData::BandsChanged(body), _) if rules.busts_move_stops_back() => {
                let moved = event.attachments().list(AttachmentKind::MovedStops);
                self.trailing
                    .get_mut(&{ body.instrument })
                    .into_iter()
                    .flatten()
                    .for_each(|side| side.move_to(moved));
                None
            }
            (EventData::BandsChanged(body), _) => {
                event.attachments().value().map(|LastPrice(price)| (body.instrument, price))
            }
            _ => None,
        };
        if let Some((instrument, price)) = last_price.filter(|(_, price)| *price != Price(0)) {
            self.trailing.get_mut(&instrument).into_iter().flatten().for_each(|side| side.follow(price));
        }
        let (Outcome::Opened { order, .. }
        | Outcome::Changed { after: order, .. }
        | Outcome::Filled { after: order, .. }
        | Outcome::Done { after: order, .. }) = outcome
        else {
            return;
        };
        let Some(condition) = Condition::of_event(event.attachments()) else { return };
        let (id, terms, is_open) = (order.order, order.terms, { order.leaves } != Qty(0));
        let mut folded = folded_by(event, terms);
        if let Condition::Trail(trail) = condition {
            if event.attachments().value::<TrailedStop>().is_none() {
                folded.stop_price = self.terms_of(order).stop_price;
            }
            let waits = is_open && orders.order(id).is_some_and(|order| !order.triggered);
            let last = orders.instrument(terms.instrument).map_or(Price(0), |instrument| instrument.last);
            let side = self.side(terms.instrument, terms.side);
            if waits { side.insert(id, trail, last, ()) } else { side.remove(id) }
        }
        self.folded.insert(id, folded);
        if !is_open {
            self.finished.push_back(id);
        }
        while let Some(&evicted) = self.finished.front().filter(|id| orders.order(**id).is_none()) {
            self.finished.pop_front();
            self.folded.remove(&evicted);
        }
    }
}

impl Persist for StopConditions {
    fn save(&self, to: &mut Vec<u8>) {
        self.folded.save(to);
        self.finished.iter().copied().collect::<Vec<_>>().save(to);
        let stops = self.trailing.values().flatten().flat_map(TrailingStops::iter);
        stops.map(|(order, trail, best, ())| (order, { trail.tick }, best)).collect::<Vec<_>>().save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut conditions =
            Self { folded: from.read()?, finished: from.read::<Vec<_>>()?.into(), ..Self::default() };
        let mut sides = BTreeMap::<_, Vec<_>>::new();
        for (order, tick, best) in from.read::<Vec<(OrderId, Price, Price)>>()? {
            let known = conditions.folded.get(&order).map(|terms| Condition::unfold(*terms));
            let Some((terms, Some(Condition::Trail(trail)))) = known else { return Err(from.malformed()) };
            sides.entry((terms.instrument, terms.side)).or_default().push((
                order,
                Trail { tick, ..trail },
                best,
                (),
            ));
        }
        for ((instrument, side), stops) in sides {
            *conditions.side(instrument, side) = TrailingStops::of(side, stops);
        }
        Ok(conditions)
    }
}
