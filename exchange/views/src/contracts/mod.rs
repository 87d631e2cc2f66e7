//! Bounded contracts (docs/internals/matching.md, section 17). Every amount is read from the events.
//!
//! This file has the table of contracts, and `positions` has the accounts' positions and their history.

mod positions;
#[cfg(test)]
mod tests;

pub use positions::{PositionKey, PositionRecord, Positions};

use exchange_messages::contracts::Contract;
use exchange_messages::event::ContractChanged;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{CurrencyId, InstrumentId, Money, Price, contracts};
use persist::{Bytes, Malformed, Persist, Reader};
use std::collections::{BTreeMap, BTreeSet};
use wire::Attachments;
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
}

impl ListedContract {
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
}

impl Contracts {
    /// Records a new instrument if it is a contract.
    pub(crate) fn define(&mut self, terms: InstrumentTerms, attached: Attachments<'_>) {
        if let Some(contract) = attached.value() {
            self.push(ListedContract {
                terms,
                contract,
                pool: Money(0),
                description: contracts::description(attached).to_owned(),
            });
        }
    }

    fn push(&mut self, listed: ListedContract) {
        self.indexes.insert(listed.terms.instrument, self.all.len());
        self.existing.extend((!listed.is_removed()).then_some(self.all.len()));
        self.all.push(listed);
    }

    pub(crate) fn change(&mut self, changed: &ContractChanged) {
        let Some(&index) = self.indexes.get(&{ changed.instrument }) else { return };
        let listed = &mut self.all[index];
        (listed.contract, listed.pool) = (changed.contract, changed.pool);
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
        Ok(Self { terms, contract, pool, description })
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
