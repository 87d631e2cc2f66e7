//! Base assets, tick tables, fee tiers, and the fee reserved for each open buy. No event carries the reserved
//! fee, so this module repeats the engine's rule: an order keeps the rates that its participant had when the
//! order was accepted.

use exchange_messages::event::OrderView;
use exchange_messages::market::{Fees, MarketTerms};
use exchange_messages::terms::{InstrumentTerms, Side};
use exchange_messages::{CurrencyId, EventData, InstrumentId, OrderId, ParticipantId, Qty};
use orders::OrderManager;
use persist::{Bytes, Malformed, Persist, Reader};
use std::collections::BTreeMap;
use wire::{AttachmentBuffer, Attachments, Event};

/// The market terms of instruments, and the fee tiers of participants.
#[derive(Clone, Debug, Default)]
pub struct Markets {
    /// The market terms of each instrument for which an event has carried them.
    terms: BTreeMap<InstrumentId, MarketTerms>,
    tiers: BTreeMap<ParticipantId, u8>,
    /// The fee rate at which funds are reserved for each order that reserves a fee. An order without an entry uses the
    /// default: the higher of the maker and taker rates in the instrument's [`InstrumentTerms`].
    reserved_rates: BTreeMap<OrderId, i32>,
}

impl Markets {
    /// Whether an order reserves money of the quote currency, and with it a fee.
    pub(crate) fn reserves_fee(instrument: InstrumentId, side: Side) -> bool {
        side == Side::Buy || instrument.is_contract()
    }

    /// Evicts the terms of a contract that was removed.
    pub(crate) fn remove(&mut self, id: InstrumentId) {
        self.terms.remove(&id);
    }

    /// Applies an event that `orders` has not applied yet. `owner` is the participant of its session.
    pub(crate) fn apply(
        &mut self,
        event: &Event<'_>,
        data: &EventData<'_>,
        owner: impl FnOnce() -> Option<ParticipantId>,
        orders: &OrderManager,
    ) {
        let usual_rate =
            |id| orders.instrument(id).map(|known| MarketTerms::of(&known.terms).fees(0).highest());
        match data {
            EventData::Accepted(body)
                if Self::reserves_fee(body.order.terms.instrument, body.order.terms.side) =>
            {
                let id = body.order.terms.instrument;
                let Some(terms) = self.terms.get(&id) else { return };
                let rate = terms.fees(self.tier(owner().unwrap_or_default())).highest();
                if Some(rate) != usual_rate(id) {
                    self.reserved_rates.insert(body.order.order, rate);
                }
            }
            EventData::Filled(body) => self.evict_if_done(&body.order),
            EventData::Cancelled(body) => self.evict_if_done(&body.order),
            EventData::Replaced(body) => self.evict_if_done(&body.order),
            EventData::FeeTierChanged(body, tier) => _ = self.tiers.insert(body.participant, *tier),
            _ => {
                let Some((id, terms)) = MarketTerms::of_event(data, event.attachments()) else { return };
                if let Some(before) = usual_rate(id).filter(|before| *before != terms.fees(0).highest()) {
                    let reserves = |view: &OrderView| { view.terms.instrument } == id && Self::reserves_fee(id, view.terms.side);
                    for order in orders.open().filter(|order| reserves(&order.view)) {
                        self.reserved_rates.entry(order.view.order).or_insert(before);
                    }
                }
                self.terms.insert(id, terms);
            }
        }
    }

    fn evict_if_done(&mut self, order: &OrderView) {
        if { order.leaves } == Qty(0) {
            self.reserved_rates.remove(&{ order.order });
        }
    }

    /// An instrument's market terms, derived from `terms` if no event has set them.
    pub fn of(&self, terms: &InstrumentTerms) -> MarketTerms {
        self.terms.get(&{ terms.instrument }).copied().unwrap_or_else(|| MarketTerms::of(terms))
    }

    /// The base asset of an instrument, if it has one.
    pub fn base(&self, id: InstrumentId) -> Option<CurrencyId> {
        self.terms.get(&id).map(|terms| terms.base).filter(|base| *base != CurrencyId(0))
    }

    /// A participant's fee tier, which is 0 unless an operator has set another.
    pub fn tier(&self, participant: ParticipantId) -> u8 {
        self.tiers.get(&participant).copied().unwrap_or(0)
    }

    /// The fees of a participant's new order.
    pub fn fees(&self, terms: &InstrumentTerms, participant: ParticipantId) -> Fees {
        self.of(terms).fees(self.tier(participant))
    }

    /// The fee rate reserved for an open order, in millionths.
    pub(crate) fn reserved_rate(&self, terms: &InstrumentTerms, order: OrderId) -> i32 {
        let own = self.reserved_rates.get(&order).copied();
        own.unwrap_or_else(|| MarketTerms::of(terms).fees(0).highest())
    }
}

impl Persist for Markets {
    fn save(&self, to: &mut Vec<u8>) {
        let encoded = |(&id, terms): (_, &MarketTerms)| {
            let mut attached = AttachmentBuffer::default();
            terms.write(&mut attached);
            (id, Bytes(attached.get().bytes().to_vec()))
        };
        self.terms.iter().map(encoded).collect::<Vec<(InstrumentId, Bytes)>>().save(to);
        self.tiers.save(to);
        self.reserved_rates
            .iter()
            .map(|(&order, &rate)| (order, rate.cast_unsigned()))
            .collect::<Vec<_>>()
            .save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let wrong = from.malformed();
        let decoded = |(id, Bytes(bytes))| Some((id, MarketTerms::read(Attachments::read(&bytes)?)?));
        let terms =
            from.read::<Vec<(InstrumentId, Bytes)>>()?.into_iter().map(decoded).collect::<Option<_>>();
        let (terms, tiers) = (terms.ok_or(wrong)?, from.read()?);
        let rates = from.read::<Vec<(OrderId, u32)>>()?.into_iter();
        Ok(Self {
            terms,
            tiers,
            reserved_rates: rates.map(|(order, rate)| (order, rate.cast_signed())).collect(),
        })
    }
}
