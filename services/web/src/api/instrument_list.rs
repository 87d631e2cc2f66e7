//! Filters and pages the lists of instruments and tickers.
//!
//! Contracts come after all other instruments. A cursor is the number of the last entry that a page has examined:
//! other instruments count from 1, and contracts from `FIRST_CONTRACT`.

use super::fields::Fields;
use super::instrument;
use super::problem::Problem;
use super::query::{Limit, Value, query, values};
use crate::app::App;
use crate::contracts::ContractState;
use crate::listing::Listing;
use orders::Instrument;
use serde::Serialize;
use utoipa::{PartialSchema, ToSchema};
use views::ExchangeState;
use views::contracts::{Contracts, ListedContract, folded};

const FIRST_CONTRACT: usize = 1 << 16;
/// The most contracts in a page without `limit`. Such a page has all other instruments, as released clients expect.
const MAX_CONTRACTS: usize = 1_000;
/// The most entries whose texts are searched for one page, because no event is applied meanwhile.
const MAX_SEARCHED: usize = 50_000;
/// Each word is a pass over the texts, and this is more than any question has.
const MAX_WORDS: usize = 32;

/// The kind of an instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum InstrumentKind {
    /// A seller delivers shares or an asset.
    Spot,
    /// Anyone may sell first, and positions end in a payment.
    Contract,
}

/// The order of a list of contracts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum ContractOrder {
    /// The most traded first.
    Volume,
    /// The earliest expiry first.
    Expiry,
}

/// The words of a search, without case and accents.
pub(crate) struct SearchWords(String);

impl SearchWords {
    fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem> {
        let words = fields.text(name)?.map(|text| folded(&text));
        if words.iter().flat_map(|text| text.split_whitespace()).count() > MAX_WORDS {
            return Err(Problem::field(name, format!("{name} must have at most {MAX_WORDS} words")));
        }
        Ok(words.map(Self))
    }
}

values! {
    SearchWords: <String as Value>::schema(), SearchWords::read;
    InstrumentKind: <Self as PartialSchema>::schema(), |fields, name| fields.word(name, &[("spot", Self::Spot), ("contract", Self::Contract)]);
    ContractOrder: <Self as PartialSchema>::schema(), |fields, name| fields.word(name, &[("volume", Self::Volume), ("expiry", Self::Expiry)]);
    ContractState: <Self as PartialSchema>::schema(), |fields, name| fields.word(name, &Self::NAMES);
}

query! {
    /// The parameters of a list of instruments.
    InstrumentQuery {
        /// only the newest instrument with this symbol. Only then does a contract show its rules and clarifications
        symbol: Option<String> = "AMZN",
        /// false leaves out delisted instruments
        include_delisted as "includeDelisted": Option<bool>,
        /// true adds the contracts that were settled on earlier days
        include_removed as "includeRemoved": Option<bool>,
        /// only instruments of this kind
        kind: Option<InstrumentKind>,
        /// only contracts in this state
        state: Option<ContractState>,
        /// only the outcomes of this event
        event: Option<String>,
        /// only contracts of this category
        category: Option<String>,
        /// words that must all occur in the symbol, or in a contract's description, event or category. Case and accents are ignored
        search: Option<SearchWords>,
        /// only contracts, in this order. An entry whose place changes between two pages can be skipped or repeated
        sort: Option<ContractOrder>,
        /// the maximum number of results. Without it, only contracts are limited, to 1000
        limit: Limit,
        /// the previous page's `next` cursor
        after: Option<u64>,
    }
}

impl InstrumentQuery {
    fn after(&self) -> usize {
        self.after.map_or(0, |after| usize::try_from(after).unwrap_or(usize::MAX))
    }

    fn has_words(&self, text: &str) -> bool {
        self.search.iter().flat_map(|search| search.0.split_whitespace()).all(|word| text.contains(word))
    }

    fn matches_spot(&self, state: &ExchangeState, found: &Instrument) -> bool {
        self.kind != Some(InstrumentKind::Contract)
            && (self.state, &self.event, &self.category) == (None, &None, &None)
            && (self.include_delisted != Some(false) || !state.ledger.markets.of(&found.terms).is_delisted)
            && (self.search.is_none() || self.has_words(&folded(&{ found.terms.symbol }.to_string())))
    }

    fn matches_contract(&self, table: &Contracts, listed: &ListedContract) -> bool {
        self.kind != Some(InstrumentKind::Spot)
            && self.state.is_none_or(|wanted| ContractState::of(listed) == wanted)
            && self.event.as_ref().is_none_or(|event| listed.question.event.as_bytes() == event.as_bytes())
            && self
                .category
                .as_ref()
                .is_none_or(|category| table.text(listed, |texts| &texts.category) == category)
            && self.has_words(&listed.words)
    }

    /// The contracts that the list examines, with their indexes, from the index `first` on.
    fn contracts<'a>(
        &self,
        table: &'a Contracts,
        first: usize,
    ) -> Box<dyn Iterator<Item = (usize, &'a ListedContract)> + 'a> {
        if self.state == Some(ContractState::Removed) || self.include_removed == Some(true) {
            Box::new(table.all().iter().enumerate().skip(first))
        } else {
            Box::new(table.existing(first))
        }
    }

    /// A page of a sorted list, whose cursor is the number of entries on the earlier pages.
    fn sorted_page(&self, state: &ExchangeState, order: ContractOrder) -> (Vec<Instrument>, Option<String>) {
        let table = &state.ledger.contracts;
        let key = |(index, listed): (usize, &ListedContract)| match order {
            ContractOrder::Volume => (u64::MAX - listed.volume.0, index),
            ContractOrder::Expiry => ({ listed.contract.expiry }.0, index),
        };
        let mut keys: Vec<_> = self
            .contracts(table, 0)
            .filter(|(_, listed)| self.matches_contract(table, listed))
            .map(key)
            .collect();
        let end = self.after().saturating_add(self.limit.0.unwrap_or(MAX_CONTRACTS));
        let next = (end < keys.len()).then(|| end.to_string());
        if next.is_some() {
            keys.select_nth_unstable(end);
            keys.truncate(end);
        }
        keys.sort_unstable();
        let page = keys
            .iter()
            .skip(self.after())
            .filter_map(|(_, index)| state.orders.instrument(table.all()[*index].terms.instrument));
        (page.copied().collect(), next)
    }

    /// The instruments of the page, and the cursor of the next one. With a symbol, the other parameters do not apply.
    pub(crate) fn page(&self, state: &ExchangeState) -> Result<(Vec<Instrument>, Option<String>), Problem> {
        if let Some(symbol) = &self.symbol {
            return Ok((vec![*instrument(state, symbol)?], None));
        } else if let Some(order) = self.sort {
            return Ok(self.sorted_page(state, order));
        }
        let table = &state.ledger.contracts;
        let others = state.orders.instruments().filter(|found| !{ found.terms.instrument }.is_contract());
        let others = (1..)
            .zip(others)
            .skip(self.after())
            .map(|(number, found)| (number, self.matches_spot(state, found).then_some(found)));
        let contracts =
            self.contracts(table, self.after().saturating_sub(FIRST_CONTRACT - 1)).map(|(index, listed)| {
                let found = self
                    .matches_contract(table, listed)
                    .then(|| state.orders.instrument(listed.terms.instrument));
                (FIRST_CONTRACT + index, found.flatten())
            });
        let (mut page, mut counted) = (Vec::new(), 0);
        for (searched, (number, found)) in others.chain(contracts).enumerate() {
            counted += usize::from(found.is_some() && (self.limit.0.is_some() || number >= FIRST_CONTRACT));
            if counted > self.limit.0.unwrap_or(MAX_CONTRACTS)
                || self.search.is_some() && searched == MAX_SEARCHED
            {
                return Ok((page, Some((number - 1).to_string())));
            }
            page.extend(found.copied());
        }
        Ok((page, None))
    }

    /// The same page in the form of the API.
    pub(crate) fn listings(&self, app: &App) -> Result<(Vec<Listing>, Option<String>), Problem> {
        let (page, next) = self.page(&app.state())?;
        let show = |found: &Instrument, state: &ExchangeState| {
            let mut listing = Listing::of(found, state);
            let asked = state.ledger.contracts.get(found.terms.instrument).filter(|_| self.symbol.is_some());
            listing.contract.iter_mut().zip(asked).for_each(|(info, listed)| info.add_rules(listed, state));
            listing
        };
        Ok((app.show(&page, show), next))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use crate::api::query::Parameters as _;
    use exchange_messages::InstrumentId;
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};
    use test_exchange::pair::{Draw, Generator, Pair, WITH_CONTRACTS};
    use test_exchange::support::{GATEWAY, INCARNATION};
    use wire::event::{Event, PublishingEngine, set_publisher};

    /// The ids in all pages of a list of instruments.
    fn listed(state: &ExchangeState, query: &str) -> Vec<InstrumentId> {
        let (mut ids, mut after) = (Vec::new(), Some("0".to_owned()));
        while let Some(cursor) = after {
            let mut fields = Fields::of_query(Some(&format!("{query}&after={cursor}"))).unwrap();
            let (page, next) = InstrumentQuery::take(&mut fields, "").unwrap().page(state).unwrap();
            ids.extend(page.iter().map(|found| found.terms.instrument));
            after = next;
        }
        ids
    }

    #[test]
    fn lists_page_through_all_instruments() {
        let (mut state, mut pair) =
            (ExchangeState::new(&market::Limits::default()), Pair::new(WITH_CONTRACTS, None));
        let (mut generator, mut random) = (Generator::new().with_contracts(), SmallRng::seed_from_u64(112));
        let prologue = generator.prologue();
        for at in 0..20_000 {
            match prologue.get(at) {
                Some(command) => pair.apply(GATEWAY, INCARNATION, command).unwrap(),
                None => {
                    generator.step(&mut pair, Draw::new(std::array::from_fn(|_| random.random()))).unwrap();
                }
            }
            for bytes in pair.venue.replica.events() {
                let mut bytes = bytes.to_vec();
                set_publisher(&mut bytes, PublishingEngine::default());
                state.apply(&Event::read(&bytes).unwrap()).unwrap();
            }
        }
        let all = state.ledger.contracts.all().iter().map(|it| it.terms.instrument);
        let (removed, existing): (Vec<_>, Vec<_>) =
            all.partition(|id| state.ledger.contracts.is_removed(*id));
        assert!(removed.len() > 3);
        assert_eq!(listed(&state, "state=removed&limit=2"), removed);
        assert_eq!(listed(&state, "kind=contract&limit=1"), existing);
        let spot = listed(&state, "kind=spot");
        assert!(!spot.is_empty() && spot.iter().all(|id| !id.is_contract()));
        assert_eq!(listed(&state, "limit=3"), [spot, existing].concat());
    }
}
