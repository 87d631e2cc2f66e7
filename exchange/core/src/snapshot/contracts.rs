//! The snapshot sections for contracts, added in snapshot version 14. Their instruments, holdings and orders are in the
//! usual sections.

use crate::exchange::Exchange;
use collections::records;
use collections::sections::{SectionError, read_record, read_section, write_section};
use exchange_messages::Symbol;
use ledger::Section;
use std::io::{self, Read, Write};
use wire::{Nanos, Seq};
use zerocopy::IntoBytes;

records! {
    ReservedSymbolRecord { symbol: Symbol, until: Nanos, }
    SliceRecord { seq: Seq, at: Nanos, }
}

impl Exchange {
    pub(super) fn write_contracts(&self, to: &mut dyn Write) -> io::Result<()> {
        let slots = &self.instruments.contracts;
        self.ledger.write(Section::Contracts, to)?;
        write_section(to, slots.slots.iter().map(|slot| slot.count))?;
        write_section(
            to,
            slots.reserved.iter().map(|(&symbol, &until)| ReservedSymbolRecord { symbol, until }),
        )?;
        let (seq, at) = self.contract_timers.last_slice;
        to.write_all(SliceRecord { seq, at }.as_bytes())
    }

    pub(super) fn read_contracts(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        self.ledger.read(Section::Contracts, from)?;
        for (instrument, listed) in self.ledger.accounts.contracts().iter() {
            self.instruments.get(instrument).ok_or(SectionError::Record { section: "contracts" })?;
            self.contract_timers.add(instrument, listed.contract);
        }
        self.derive_notations();
        let mut slots = (1..=u16::MAX).rev();
        read_section(from, "slots of contracts", |count: u16| {
            let slot = self.instruments.contracts.slot_mut(slots.next()?);
            (!slot.is_taken || slot.count == count).then(|| slot.count = count)
        })?;
        read_section(from, "reserved symbols", |ReservedSymbolRecord { symbol, until }| {
            self.instruments.contracts.reserved.insert(symbol, until).is_none().then_some(())
        })?;
        let SliceRecord { seq, at } = read_record(from, "slice of a settlement")?;
        self.contract_timers.last_slice = (seq, at);
        self.contract_timers.update(&self.questions);
        for (slot, order) in self.orders.slots().filter(|(_, order)| order.is_reduce_only()) {
            self.reduce_only.insert((order.position_key(), order.id()), slot);
            self.ledger.accounts.restore_reduce_only(order.position_key(), order.side(), order.leaves());
        }
        Ok(())
    }
}
