//! The instruments, as the events define and change them.

use crate::Fault;
use crate::rulebook;
use exchange_messages::attachment::LastPrice;
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::{InstrumentTerms, Phase, Terms};
use exchange_messages::{EventData, InstrumentId, Price};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use wire::Event;

/// An instrument with its current terms and prices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Instrument {
    /// The instrument's current terms, including the latest price bands, lead market maker and trading phase.
    pub terms: InstrumentTerms,
    /// The price of the last trade; 0 before the first.
    pub last: Price,
    /// The price from which collars are measured; 0 if there is none.
    pub reference: Price,
}

impl Instrument {
    /// The current trading phase.
    #[must_use]
    pub fn phase(&self) -> Phase {
        self.terms.phase
    }

    /// The worst price at which an order entered now may trade: its limit, or its protection price.
    #[must_use]
    pub fn limit(&self, terms: &Terms) -> Price {
        if rulebook::is_unpriced(terms) {
            let base = rulebook::base(terms, self.reference);
            { self.terms.bands }.protection(self.terms.tick, terms.side, base)
        } else {
            terms.price
        }
    }
}

/// All instruments, in the order in which they were defined.
#[derive(Clone, Debug)]
pub(crate) struct Instruments {
    all: Vec<Instrument>,
    /// The index of each instrument in `all`.
    indexes: HashMap<InstrumentId, u32, FxBuildHasher>,
}

impl Instruments {
    pub(crate) fn new(capacity: u32) -> Self {
        let capacity = capacity as usize;
        Self {
            all: Vec::with_capacity(capacity),
            indexes: HashMap::with_capacity_and_hasher(capacity, FxBuildHasher),
        }
    }

    /// All instruments, in the order in which they were defined.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = &Instrument> {
        self.all.iter()
    }

    /// The index of an instrument in the order of definition.
    pub(crate) fn index(&self, id: InstrumentId) -> Option<u32> {
        self.indexes.get(&id).copied()
    }

    pub(crate) fn get(&self, id: InstrumentId) -> Option<&Instrument> {
        self.all.get(self.index(id)? as usize)
    }

    /// Looks up an instrument that an event refers to. An undefined instrument is a fault.
    pub(crate) fn known(&self, id: InstrumentId) -> Result<&Instrument, Fault> {
        self.get(id).ok_or(Fault::UnknownInstrument(id))
    }

    /// Checks the event against the known instruments, and returns the instrument that it changes.
    pub(crate) fn check(&self, data: &EventData<'_>) -> Result<Option<InstrumentId>, Fault> {
        let id = match data {
            EventData::InstrumentDefined(body) => {
                let id = body.terms.instrument;
                if self.get(id).is_some() {
                    return Err(Fault::KnownInstrument(id));
                }
                if { body.terms.tick } < Price(1) {
                    return Err(Fault::NoTick(id));
                }
                return Ok(Some(id));
            }
            EventData::PhaseChanged(body) => {
                let id = body.instrument;
                if self.known(id)?.phase() != body.before {
                    return Err(Fault::OtherPhase(id));
                }
                id
            }
            EventData::BandsChanged(body)
            | EventData::MarketChanged(body)
            | EventData::UnfundedBuysChanged(body, _) => body.instrument,
            EventData::LeadChanged(body) => body.instrument,
            EventData::AuctionUncrossed(body) => body.instrument,
            _ => return Ok(None),
        };
        self.known(id).map(|_| Some(id))
    }

    /// Records an event that was checked by [`Instruments::check`].
    pub(crate) fn record(&mut self, data: &EventData<'_>) {
        match data {
            EventData::InstrumentDefined(body) => {
                let terms = body.terms;
                self.insert(Instrument { terms, last: Price(0), reference: { terms.bands }.reference });
            }
            EventData::PhaseChanged(body) => self.change(body.instrument, |it| it.terms.phase = body.phase),
            EventData::BandsChanged(body)
            | EventData::MarketChanged(body)
            | EventData::UnfundedBuysChanged(body, _) => self.change(body.instrument, |it| {
                it.terms.bands = body.bands;
                it.reference = { body.bands }.reference;
            }),
            EventData::LeadChanged(body) => self.change(body.instrument, |it| it.terms.lead = body.lead),
            EventData::Filled(body) => self.change({ body.order.terms }.instrument, |it| {
                (it.last, it.reference) = (body.last_price, body.last_price);
            }),
            _ => {}
        }
    }

    /// Applies the event's attachments: a last price restored by a bust or correction, and instrument terms
    /// changed by an operator.
    pub(crate) fn record_attached(&mut self, event: &Event<'_>, data: &EventData<'_>) {
        if let (EventData::BandsChanged(body), Some(LastPrice(price))) = (data, event.attachments().value()) {
            self.change(body.instrument, |it| it.last = price);
        }
        if let Some((id, market)) = MarketTerms::of_event(data, event.attachments()) {
            self.change(id, |it| market.apply_to(&mut it.terms));
        }
    }

    /// Appends an instrument, giving it the next index.
    pub(crate) fn insert(&mut self, instrument: Instrument) {
        let index = u32::try_from(self.all.len()).expect("fewer than there are numbers");
        self.indexes.insert(instrument.terms.instrument, index);
        self.all.push(instrument);
    }

    fn change(&mut self, id: InstrumentId, change: impl FnOnce(&mut Instrument)) {
        if let Some(index) = self.index(id) {
            change(&mut self.all[index as usize]);
        }
    }
}
