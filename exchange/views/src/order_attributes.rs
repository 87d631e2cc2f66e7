//! Tracks the [optional attributes](exchange_messages::attributes) of orders, which the order manager does not keep.
//!
//! No event says that a trailing stop has moved, so this module follows the prices as the engine does.

use book::TrailingStops;
use exchange_messages::attachment::LastPrice;
use exchange_messages::attributes::OrderAttributes;
use exchange_messages::event::{EventData, OrderView};
use exchange_messages::stops::{Trail, TrailedStop};
use exchange_messages::terms::{Side, Terms};
use exchange_messages::{AttachmentKind, ExchangeRules, InstrumentId, OrderId, Price, Qty};
use orders::{OrderManager, Outcome};
use persist::{Malformed, Persist, Reader};
use std::collections::BTreeMap;
use wire::{Event, Rules};

/// All that a client can say about an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttributedTerms {
    /// What every order has.
    pub terms: Terms,
    /// Its optional attributes.
    pub attributes: OrderAttributes,
}

impl AttributedTerms {
    /// An order's terms with what an event about it has attached.
    pub(crate) fn of_event(event: &Event<'_>, terms: Terms) -> Self {
        let stop_price =
            event.attachments().value().map_or(terms.stop_price, |TrailedStop(stop_price)| stop_price);
        Self { terms: Terms { stop_price, ..terms }, attributes: OrderAttributes::of(event.attachments()) }
    }

    /// Whether the order may only reduce a position.
    pub fn is_reduce_only(&self) -> bool {
        self.attributes.get(exchange_messages::attributes::REDUCE_ONLY) == Some(1)
    }

    /// The terms without the stop price of a trailing stop, which the engine chooses.
    pub fn requested(&self) -> Terms {
        if self.attributes.trail().is_some() {
            Terms { stop_price: Price(0), ..self.terms }
        } else {
            self.terms
        }
    }
}

impl From<Terms> for AttributedTerms {
    fn from(terms: Terms) -> Self {
        Self { terms, attributes: OrderAttributes::default() }
    }
}

/// The attributes of the orders that the node has in memory.
#[derive(Clone, Debug, Default)]
pub struct TrackedAttributes {
    /// The orders that have attributes, as of their last events.
    orders: BTreeMap<OrderId, AttributedTerms>,
    /// Those that have finished, and are dropped once the order manager has evicted them.
    finished: std::collections::VecDeque<OrderId>,
    /// The trailing stops that have not triggered, by instrument: buys, then sells.
    trailing: BTreeMap<InstrumentId, [TrailingStops<()>; 2]>,
}

impl TrackedAttributes {
    /// An order's terms with its attributes and its current stop price.
    pub fn terms_of(&self, view: &OrderView) -> AttributedTerms {
        let (terms, order) = (view.terms, view.order);
        let Some(known) = self.orders.get(&order) else { return terms.into() };
        let side = self
            .trailing
            .get(&{ terms.instrument })
            .map(|sides| &sides[usize::from(terms.side == Side::Sell)]);
        let current =
            side.and_then(|side| side.get(order)).map(|(trail, best)| trail.stop_price(terms.side, best));
        AttributedTerms {
            terms: Terms { stop_price: current.unwrap_or(known.terms.stop_price), ..terms },
            ..*known
        }
    }

    /// The order as history records hold it.
    pub(crate) fn record_of(&self, view: OrderView) -> OrderView {
        OrderView { terms: self.terms_of(&view).stored(), ..view }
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
        let mut known = AttributedTerms::of_event(event, order.terms);
        if known.attributes.is_empty() {
            return;
        }
        let (id, terms, is_open) = (order.order, order.terms, { order.leaves } != Qty(0));
        if let Some(trail) = event.attachments().value::<Trail>() {
            if event.attachments().value::<TrailedStop>().is_none() {
                known.terms.stop_price = self.terms_of(order).terms.stop_price;
            }
            let waits = is_open && orders.order(id).is_some_and(|order| !order.triggered);
            let last = orders.instrument(terms.instrument).map_or(Price(0), |instrument| instrument.last);
            let side = self.side(terms.instrument, terms.side);
            if waits { side.insert(id, trail, last, ()) } else { side.remove(id) }
        }
        self.orders.insert(id, known);
        if !is_open {
            self.finished.push_back(id);
        }
        while let Some(&evicted) = self.finished.front().filter(|id| orders.order(**id).is_none()) {
            self.finished.pop_front();
            self.orders.remove(&evicted);
        }
    }
}

impl Persist for TrackedAttributes {
    fn save(&self, to: &mut Vec<u8>) {
        self.orders.save(to);
        self.finished.iter().copied().collect::<Vec<_>>().save(to);
        let stops = self.trailing.values().flatten().flat_map(TrailingStops::iter);
        stops.map(|(order, trail, best, ())| (order, { trail.tick }, best)).collect::<Vec<_>>().save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut tracked =
            Self { orders: from.read()?, finished: from.read::<Vec<_>>()?.into(), ..Self::default() };
        let mut sides = BTreeMap::<_, Vec<_>>::new();
        for (order, tick, best) in from.read::<Vec<(OrderId, Price, Price)>>()? {
            let known =
                tracked.orders.get(&order).and_then(|known| Some((known.terms, known.attributes.trail()?)));
            let Some((terms, trail)) = known else { return Err(from.malformed()) };
            sides.entry((terms.instrument, terms.side)).or_default().push((
                order,
                Trail { tick, ..trail },
                best,
                (),
            ));
        }
        for ((instrument, side), stops) in sides {
            *tracked.side(instrument, side) = TrailingStops::of(side, stops);
        }
        Ok(tracked)
    }
}
