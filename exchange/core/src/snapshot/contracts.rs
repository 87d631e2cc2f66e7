//! The snapshot sections for contracts, added in snapshot version 14. Their instruments, holdings and orders are in the
//! usual sections.

use super::{SnapshotError, read_record, read_section, write_section};
use crate::contracts::positions::{ListedContract, signed};
use crate::exchange::Exchange;
use std::io::{self, Read, Write};
use wire::contracts::{Contract, ContractPosition, ContractState, MAX_DESCRIPTION_LEN, MAX_POSITION};
use wire::terms::MAX_PRICE;
use wire::{AccountId, InstrumentId, Money, Nanos, Price, Seq, SessionId, Symbol};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

records! {
    /// A header, followed by `length` bytes of description.
    ContractRecord { instrument: InstrumentId, contract: Contract, pool: Money, length: u16, }
    PositionRecord { instrument: InstrumentId, account: AccountId, position: ContractPosition, session: SessionId, }
    ReservedSymbolRecord { symbol: Symbol, until: Nanos, }
    SliceRecord { seq: Seq, at: Nanos, }
}

impl Exchange {
    pub(super) fn write_contracts(&self, to: &mut dyn Write) -> io::Result<()> {
        let (contracts, slots) = (&self.accounts.contracts, &self.instruments.contracts);
        to.write_all(&(contracts.listed.len() as u64).to_le_bytes())?;
        for (&instrument, &ListedContract { contract, pool, ref description }) in &contracts.listed {
            to.write_all(
                ContractRecord { instrument, contract, pool, length: description.len() as u16 }.as_bytes(),
            )?;
            to.write_all(description.as_bytes())?;
        }
        write_section(
            to,
            contracts.positions.iter().map(|(&(instrument, account), &(position, session))| PositionRecord {
                instrument,
                account,
                position,
                session,
            }),
        )?;
        write_section(to, slots.slots.iter().map(|slot| slot.count))?;
        write_section(
            to,
            slots.reserved.iter().map(|(&symbol, &until)| ReservedSymbolRecord { symbol, until }),
        )?;
        let (seq, at) = self.contract_timers.last_slice;
        to.write_all(SliceRecord { seq, at }.as_bytes())
    }

    pub(super) fn read_contracts(&mut self, from: &mut dyn Read) -> Result<(), SnapshotError> {
        let section = "contracts";
        for _ in 0..read_record::<u64>(from, section)? {
            let record: ContractRecord = read_record(from, section)?;
            let mut description = vec![0; record.length.into()];
            from.read_exact(&mut description)?;
            self.restore_contract(record, description).ok_or(SnapshotError::Record { section })?;
        }
        read_section(from, "positions", |PositionRecord { instrument, account, position, session }| {
            self.accounts.contracts.get(instrument)?;
            self.trading_owner(account)?;
            let is_valid = (1..=MAX_POSITION.0).contains(&position.size.unsigned_abs());
            let earlier =
                self.accounts.contracts.positions.insert((instrument, account), (position, session));
            (is_valid && earlier.is_none()).then_some(())
        })?;
        let mut slots = (1..=u16::MAX).rev();
        read_section(from, "slots of contracts", |count: u16| {
            let slot = self.instruments.contracts.slot_mut(slots.next()?);
            (!slot.is_taken || slot.count == count).then(|| slot.count = count)
        })?;
        read_section(from, "reserved symbols", |ReservedSymbolRecord { symbol, until }| {
            self.instruments.contracts.reserved.insert(symbol, until).is_none().then_some(())
        })?;
        let SliceRecord { seq, at } = read_record(from, "slice of a settlement")?;
        self.contract_timers.set_last_slice((seq, at));
        for (slot, order) in self.orders.slots().filter(|(_, order)| order.is_reduce_only()) {
            self.reduce_only.insert((order.position_key(), order.id()), slot);
            self.accounts.contracts.add_reducing(order.position_key(), signed(order.side(), order.leaves()));
        }
        Ok(())
    }

    fn restore_contract(&mut self, record: ContractRecord, description: Vec<u8>) -> Option<()> {
        let ContractRecord { instrument, contract, pool, .. } = record;
        let is_valid = instrument.is_contract()
            && self.instruments.get(instrument).is_some()
            && contract.state != ContractState::Removed
            && { contract.cap } <= MAX_PRICE
            && (Price(0)..=contract.cap).contains(&{ contract.final_price })
            && description.len() <= MAX_DESCRIPTION_LEN;
        let description = String::from_utf8(description).ok().filter(|_| is_valid)?.into();
        self.contract_timers.add(instrument, contract);
        self.accounts
            .contracts
            .listed
            .insert(instrument, ListedContract { contract, pool, description })
            .is_none()
            .then_some(())
    }
}
