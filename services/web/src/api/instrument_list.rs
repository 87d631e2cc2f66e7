//! Filters and pages the lists of instruments and tickers.
//!
//! Contracts come after all other instruments. A cursor is the number of the last entry that a page has examined:
//! other instruments count from 1, and contracts from `FIRST_CONTRACT`.

use super::fields::Fields;
use super::problem::Problem;
use super::{PageSize, instrument};
use crate::contracts::ContractState;
use orders::Instrument;
use serde::Serialize;
use utoipa::ToSchema;
use views::ExchangeState;
use views::contracts::ListedContract;

const FIRST_CONTRACT: usize = 1 << 16;
/// The most contracts in a page without `limit`. Such a page has all other instruments, as released clients expect.
const MAX_CONTRACTS: usize = 1_000;
/// The most entries whose texts are searched for one page, because no event is applied meanwhile.
const MAX_SEARCHED: usize = 10_000;

/// The kind of an instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum InstrumentKind {
    /// A seller delivers shares or an asset.
    Spot,
    /// Anyone may sell first, and positions end in a payment.
    Contract,
}

/// The parameters of a list of instruments.
pub(crate) struct InstrumentQuery {
    symbol: Option<String>,
    with_delisted: bool,
    kind: Option<InstrumentKind>,
    state: Option<ContractState>,
    /// In ASCII lower case.
    search: Option<String>,
    limit: Option<usize>,
    after: usize,
}

impl InstrumentQuery {
    /// Reads a query and ignores unknown parameters, as earlier releases did in the lists of instruments.
    pub(crate) fn of_lenient(query: Option<&str>) -> Result<Self, Problem> {
        const NAMES: [&str; 7] = ["symbol", "includeDelisted", "kind", "state", "search", "limit", "after"];
        Self::read(Fields::of_query_where(query, |name| NAMES.contains(&name))?)
    }

    pub(super) fn read(mut fields: Fields) -> Result<Self, Problem> {
        let kinds = [("spot", InstrumentKind::Spot), ("contract", InstrumentKind::Contract)];
        let query = Self {
            symbol: fields.text("symbol")?,
            with_delisted: fields
                .word("includeDelisted", &[("true", true), ("false", false)])?
                .unwrap_or(true),
            kind: fields.word("kind", &kinds)?,
            state: fields.word("state", &ContractState::NAMES)?,
            search: fields.text("search")?.map(|text| text.to_ascii_lowercase()),
            limit: fields.has("limit").then(|| PageSize::limit(&mut fields)).transpose()?,
            after: fields.id("after")?.map_or(0, |after| usize::try_from(after).unwrap_or(usize::MAX)),
        };
        fields.finish()?;
        Ok(query)
    }

    fn matches(&self, state: &ExchangeState, found: &Instrument, contract: Option<&ListedContract>) -> bool {
        let has_text = |part: &str| {
            let has_part = |text: &str| text.to_ascii_lowercase().contains(part);
            has_part(&{ found.terms.symbol }.to_string())
                || contract.is_some_and(|it| has_part(&it.description))
        };
        self.kind.is_none_or(|kind| (kind == InstrumentKind::Contract) == contract.is_some())
            && self.state.is_none_or(|wanted| contract.map(ContractState::of) == Some(wanted))
            && (self.with_delisted || !state.ledger.markets.of(&found.terms).is_delisted)
            && self.search.as_deref().is_none_or(has_text)
    }

    /// The instruments of the page, and the cursor of the next one. With a symbol, the other parameters do not apply.
    pub(crate) fn page(&self, state: &ExchangeState) -> Result<(Vec<Instrument>, Option<String>), Problem> {
        if let Some(symbol) = &self.symbol {
            return Ok((vec![*instrument(state, symbol)?], None));
        }
        let others = state.orders.instruments().filter(|found| !{ found.terms.instrument }.is_contract());
        let others = (1..).zip(others).skip(self.after).map(|(number, found)| (number, found, None));
        let (table, first) = (&state.ledger.contracts, self.after.saturating_sub(FIRST_CONTRACT - 1));
        let contracts: Box<dyn Iterator<Item = _>> = if self.state == Some(ContractState::Removed) {
            Box::new(table.all().iter().enumerate().skip(first))
        } else {
            Box::new(table.existing(first))
        };
        let contracts = contracts.filter_map(|(index, listed)| {
            Some((FIRST_CONTRACT + index, state.orders.instrument(listed.terms.instrument)?, Some(listed)))
        });
        let (mut page, mut counted) = (Vec::new(), 0);
        for (searched, (number, found, contract)) in others.chain(contracts).enumerate() {
            let matches = self.matches(state, found, contract);
            counted += usize::from(matches && (self.limit.is_some() || contract.is_some()));
            if counted > self.limit.unwrap_or(MAX_CONTRACTS)
                || self.search.is_some() && searched == MAX_SEARCHED
            {
                return Ok((page, Some((number - 1).to_string())));
            }
            page.extend(matches.then_some(*found));
        }
        Ok((page, None))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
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
            let (page, next) = InstrumentQuery::of_lenient(Some(&format!("{query}&after={cursor}")))
                .unwrap()
                .page(state)
                .unwrap();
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
