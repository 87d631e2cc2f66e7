//! The instruments of contracts, which come and go. They have a table of their own, so that looking up another instrument
//! costs nothing more.

use crate::instruments::{Instrument, Instruments};
use exchange_messages::contracts::SYMBOL_RESERVED_FOR;
use exchange_messages::{InstrumentId, Symbol};
use std::collections::BTreeMap;
use wire::Nanos;

/// A slot is retired after this many uses, so that no id is reused and none equals [`InstrumentId::ALL`].
const MOST_USES: u16 = u16::MAX - 1;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SlotUse {
    /// How many contracts have had the slot.
    pub(crate) count: u16,
    pub(crate) is_taken: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ContractSlots {
    pub(super) instruments: BTreeMap<InstrumentId, Instrument>,
    /// The use of each slot (the lower 16 bits of a contract's id). Index 0 is slot 65,535, because contracts take
    /// slots from the top, away from the low ids that operators give to other instruments.
    pub(crate) slots: Vec<SlotUse>,
    /// The symbols of removed contracts, and when each becomes free.
    pub(crate) reserved: BTreeMap<Symbol, Nanos>,
    /// The emptied order books of removed contracts, each identified by its first ladder. New instruments reuse
    /// them. Not part of the replicated state.
    pub(super) free_ladders: Vec<u32>,
}

impl ContractSlots {
    fn slot(&self, slot: u16) -> SlotUse {
        self.slots.get(usize::from(u16::MAX - slot)).copied().unwrap_or_default()
    }

    pub(crate) fn slot_mut(&mut self, slot: u16) -> &mut SlotUse {
        let at = usize::from(u16::MAX - slot);
        if at >= self.slots.len() {
            self.slots.resize(at + 1, SlotUse::default());
        }
        &mut self.slots[at]
    }

    #[cold]
    pub(super) fn get(&self, id: InstrumentId) -> Option<&Instrument> {
        self.instruments.get(&id)
    }

    #[cold]
    pub(super) fn get_mut(&mut self, id: InstrumentId) -> Option<&mut Instrument> {
        self.instruments.get_mut(&id)
    }

    pub(super) fn insert(&mut self, id: InstrumentId, instrument: Instrument) {
        *self.slot_mut(id.slot()) = SlotUse { count: (id.0 >> u16::BITS) as u16, is_taken: true };
        self.instruments.insert(id, instrument);
    }

    pub(crate) fn release_symbols(&mut self, now: Nanos) {
        self.reserved.retain(|_, until| *until > now);
    }

    pub(crate) fn reset_time(&mut self, now: Nanos) {
        self.reserved
            .values_mut()
            .for_each(|until| *until = now.saturating_add(SYMBOL_RESERVED_FOR).min(*until));
    }
}

impl Instruments {
    /// Whether an instrument has the symbol, or a contract had it too recently.
    pub(crate) fn is_symbol_taken(&self, symbol: Symbol, now: Nanos) -> bool {
        self.by_symbol.contains_key(&symbol)
            || self.contracts.reserved.get(&symbol).is_some_and(|until| *until > now)
    }

    /// Whether an instrument has this id, or a contract has it as its slot.
    pub(crate) fn is_slot_taken(&self, slot: u16) -> bool {
        self.contracts.slot(slot).is_taken || self.slots.get(slot.into()).is_some_and(Option::is_some)
    }

    /// The ids for the next contracts, until `limit` instruments would exist or no slot is left.
    pub(crate) fn free_contract_ids(&self, limit: u32) -> impl Iterator<Item = InstrumentId> {
        let is_free = |slot: &u16| !self.is_slot_taken(*slot) && self.contracts.slot(*slot).count < MOST_USES;
        let slots =
            (1..=u16::MAX).rev().filter(is_free).take((limit as usize).saturating_sub(self.by_symbol.len()));
        slots.map(|slot| InstrumentId::of_contract(slot, self.contracts.slot(slot).count + 1))
    }

    /// Evicts a contract that has no orders, and reserves its symbol.
    pub(crate) fn remove_contract(&mut self, id: InstrumentId, now: Nanos) {
        let Some(Instrument { terms, market, .. }) = self.contracts.instruments.remove(&id) else { return };
        self.contracts.slot_mut(id.slot()).is_taken = false;
        self.contracts.reserved.insert(terms.symbol, now.saturating_add(SYMBOL_RESERVED_FOR));
        self.contracts.free_ladders.push(market.ladders);
        self.by_symbol.remove(&{ terms.symbol });
        self.markets.remove(&id);
    }
}
