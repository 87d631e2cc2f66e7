//! Bounded contracts (docs/reference/matching.md, section 17). Every amount is read from the events.
//!
//! This file has the table of contracts, `catalogue` their texts, and `positions` the accounts' positions and their history.

mod catalogue;
mod positions;
#[cfg(test)]
mod tests;

pub use catalogue::{Texts, folded};
pub use positions::{ClosedPosition, PositionKey, PositionRecord, Positions};

use exchange_control::contracts::KnownContract;
use exchange_messages::contracts::{Announcement, Contract, QuestionTerms, Text, WholeEvent};
use exchange_messages::event::ContractChanged;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{CurrencyId, InstrumentId, Money, Price, Qty, Symbol, contracts};
use persist::{Bytes, Malformed, Persist, Reader};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Attachments, Nanos};
use zerocopy::{IntoBytes, TryFromBytes};

/// A contract that exists or has existed.
#[derive(Clone, Debug)]
pub struct ListedContract {
    /// Its terms when it was listed. The order manager has the current phase, tick, lot and fees.
    pub terms: InstrumentTerms,
    /// Its cap, expiry, state and final price.
    pub contract: Contract,
    /// The money that open positions have paid in.
    pub pool: Money,
    /// The question that it settles.
    pub description: String,
    /// Its event, start time and waiting time.
    pub question: QuestionTerms,
    /// Its result while that waits for its payment, and afterwards if it is void.
    pub result: Option<Announcement>,
    /// The quantity that has traded since rules version 11.
    pub volume: Qty,
    /// The [folded] words by which a search finds it.
    pub words: String,
    texts: Texts,
    /// Its event's index in [`Contracts::events`].
    event: Option<usize>,
}

impl ListedContract {
    fn new(terms: InstrumentTerms, contract: Contract, pool: Money, description: String) -> Self {
        let (words, (question, result, volume, texts, event)) =
            (folded(&format!("{} {description}", terms.symbol)), Default::default());
        Self { terms, contract, pool, description, question, result, volume, words, texts, event }
    }

    /// What an operator's command needs to know of it.
    pub fn known(&self) -> KnownContract {
        KnownContract {
            terms: self.terms,
            contract: self.contract,
            question: self.question,
            result: self.result,
        }
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.contract.state == contracts::ContractState::Removed
    }

    /// The price at which it pays, once that is known.
    pub fn final_price(&self) -> Option<Price> {
        (self.contract.state >= contracts::ContractState::Settling).then_some(self.contract.final_price)
    }
}

/// All contracts that were ever listed. Removed ones stay, because history records name them by id.
#[derive(Clone, Debug, Default)]
pub struct Contracts {
    /// In the order of their listing. An index never changes, so clients use it as a cursor.
    all: Vec<ListedContract>,
    indexes: BTreeMap<InstrumentId, usize>,
    /// The indexes of those that are not removed.
    existing: BTreeSet<usize>,
    /// The texts that the outcomes of each event share, with the index of the outcome that founded it.
    events: Vec<(Texts, usize)>,
    /// The index of the newest event with each symbol.
    newest_events: BTreeMap<Symbol, usize>,
}

impl Contracts {
    /// Records a new instrument if it is a contract.
    pub(crate) fn define(&mut self, terms: InstrumentTerms, attached: Attachments<'_>) {
        let Some(contract) = attached.value() else { return };
        let (index, question): (_, QuestionTerms) = (self.all.len(), attached.value().unwrap_or_default());
        self.push(ListedContract::new(terms, contract, Money(0), Text::Description.of(attached).to_owned()));
        if !Text::EventTitle.of(attached).is_empty() {
            self.newest_events.insert(question.event, self.events.len());
            self.events.push((Texts::default(), index));
        }
        (self.all[index].question, self.all[index].event) =
            (question, self.newest_events.get(&question.event).copied());
        self.add_texts(index, Nanos(0), attached);
        self.add_words(index);
    }

    /// The texts in the listing that founds an event are the event's.
    fn add_texts(&mut self, index: usize, at: Nanos, attached: Attachments<'_>) {
        let listed = &mut self.all[index];
        let is_clarification = !Text::Clarification.of(attached).is_empty();
        let texts = match listed.event.map(|event| &mut self.events[event]) {
            Some((texts, founder))
                if *founder == index && !is_clarification || attached.value::<WholeEvent>().is_some() =>
            {
                texts
            }
            _ => &mut listed.texts,
        };
        texts.add(at, attached);
    }

    fn add_words(&mut self, index: usize) {
        let listed = &self.all[index];
        let [title, category] =
            [self.text(listed, |texts| &texts.title), self.text(listed, |texts| &texts.category)];
        let words = folded(&format!(" {} {title} {category}", listed.question.event));
        self.all[index].words.push_str(&words);
    }

    /// A text of a contract, or that of its event if it has none of its own.
    pub fn text<'a>(&'a self, listed: &'a ListedContract, text: fn(&Texts) -> &String) -> &'a str {
        let own = text(&listed.texts);
        listed.event.filter(|_| own.is_empty()).map_or(own, |event| text(&self.events[event].0))
    }

    /// The clarifications of a contract and of its event, the oldest first.
    pub fn clarifications<'a>(&'a self, listed: &'a ListedContract) -> Vec<&'a (Nanos, String)> {
        let of_event = listed.event.into_iter().flat_map(|event| &self.events[event].0.clarifications);
        let mut all: Vec<_> = of_event.chain(&listed.texts.clarifications).collect();
        all.sort_by_key(|(at, _)| *at);
        all
    }

    /// Counts a trade.
    pub(crate) fn add_volume(&mut self, id: InstrumentId, qty: Qty) {
        if let Some(&index) = self.indexes.get(&id) {
            self.all[index].volume.0 = self.all[index].volume.0.saturating_add(qty.0);
        }
    }

    /// Saves what rules version 11 has added to the contracts.
    pub(crate) fn save_questions(&self, to: &mut Vec<u8>) {
        self.events.save(to);
        for listed in &self.all {
            let result = listed.result.map(|result| Bytes(result.as_bytes().into()));
            (Bytes(listed.question.as_bytes().into()), result, listed.volume).save(to);
            listed.texts.save(to);
            listed.event.save(to);
        }
    }

    pub(crate) fn restore_questions(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.events = from.read()?;
        for index in 0..self.all.len() {
            let (Bytes(question), result, volume): (_, Option<Bytes>, _) = from.read()?;
            let listed = &mut self.all[index];
            listed.question = QuestionTerms::try_read_from_bytes(&question).map_err(|_| from.malformed())?;
            listed.result = result
                .map(|result| Announcement::try_read_from_bytes(&result.0).map_err(|_| from.malformed()))
                .transpose()?;
            (listed.volume, listed.texts, listed.event) = (volume, from.read()?, from.read()?);
            if let Some(event) = listed.event {
                self.events.get(event).ok_or_else(|| from.malformed())?;
                self.newest_events.insert(listed.question.event, event);
            }
            self.add_words(index);
        }
        Ok(())
    }

    fn push(&mut self, listed: ListedContract) {
        self.indexes.insert(listed.terms.instrument, self.all.len());
        self.existing.extend((!listed.is_removed()).then_some(self.all.len()));
        self.all.push(listed);
    }

    pub(crate) fn change(&mut self, changed: &ContractChanged, at: Nanos, attached: Attachments<'_>) {
        let Some(&index) = self.indexes.get(&{ changed.instrument }) else { return };
        self.add_texts(index, at, attached);
        let listed = &mut self.all[index];
        (listed.contract, listed.pool, listed.result) = (changed.contract, changed.pool, attached.value());
        if listed.is_removed() {
            self.existing.remove(&index);
        }
    }

    /// Records a contract's pool after a payment, and returns its currency and its former balance.
    pub(crate) fn set_pool(&mut self, id: InstrumentId, pool: Money) -> Option<(CurrencyId, Money)> {
        let listed = &mut self.all[*self.indexes.get(&id)?];
        Some((listed.terms.currency, std::mem::replace(&mut listed.pool, pool)))
    }

    /// The contract with this id, even if it was removed.
    pub fn get(&self, id: InstrumentId) -> Option<&ListedContract> {
        Some(&self.all[*self.indexes.get(&id)?])
    }

    /// Whether this is a contract that was removed.
    pub fn is_removed(&self, id: InstrumentId) -> bool {
        self.get(id).is_some_and(ListedContract::is_removed)
    }

    /// All contracts, in the order of their listing.
    pub fn all(&self) -> &[ListedContract] {
        &self.all
    }

    /// The contracts that are not removed, with their indexes in [`Self::all`], from the index `first` on.
    pub fn existing(&self, first: usize) -> impl Iterator<Item = (usize, &ListedContract)> {
        self.existing.range(first..).map(|index| (*index, &self.all[*index]))
    }
}

impl Persist for ListedContract {
    fn save(&self, to: &mut Vec<u8>) {
        (self.terms, self.pool).save(to);
        (Bytes(self.contract.as_bytes().into()), Bytes(self.description.as_bytes().into())).save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let ((terms, pool), (Bytes(contract), Bytes(description))) = from.read()?;
        let contract = Contract::try_read_from_bytes(&contract).map_err(|_| from.malformed())?;
        let description = String::from_utf8(description).map_err(|_| from.malformed())?;
        Ok(Self::new(terms, contract, pool, description))
    }
}

impl Persist for Contracts {
    fn save(&self, to: &mut Vec<u8>) {
        self.all.save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut contracts = Self::default();
        from.read::<Vec<_>>()?.into_iter().for_each(|listed| contracts.push(listed));
        Ok(contracts)
    }
}
