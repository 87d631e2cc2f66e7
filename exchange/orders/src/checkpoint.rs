//! Saves and restores the order manager and the books. Queues are written in priority order, and derived
//! state such as levels and indexes is rebuilt on restore.

use crate::books::{BookOrder, LADDERS};
use crate::checks::{EventSequence, ReportSequences};
use crate::executions::Executions;
use crate::instruments::Instruments;
use crate::order_table::OrderTable;
use crate::rulebook::PendingEvents;
use crate::{Books, Execution, ExecutionState, Instrument, OrderManager, OrderQueue, Party, TrackedOrder};
use book::{LadderId, Slot};
use exchange_messages::{ExchangeRules, OrderId, Qty};
use persist::{Malformed, Persist, Reader, persist, persist_enum, write_all, write_map};
use wire::{ReportSeq, SessionId};

/// A sanity limit on the capacity read from a checkpoint. It is more than any engine supports.
const MOST_OPEN_ORDERS: u32 = 1 << 30;

persist_enum!(OrderQueue { Book = 1, Stop = 2, Waiting = 3 });
persist_enum!(ExecutionState { Done = 1, Corrected = 2, Busted = 3 });
persist!(Instrument { terms, last, reference });
persist!(Party { order, session, account, cl_ord_id, fee, liquidity });
persist!(Execution { trade, at, instrument, price, qty, buyer, seller, standing });
persist!(TrackedOrder { session, since, view, done, triggered, fills, filled, notional, former_names });
persist!(BookOrder { view, session, limit, queue });
persist!(EventSequence { next });
persist!(PendingEvents { half, order, auction, incoming });

impl Instruments {
    fn save(&self, to: &mut Vec<u8>) {
        write_all(to, self.iter());
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        for _ in 0..from.count()? {
            self.insert(from.read()?);
        }
        Ok(())
    }
}

impl ReportSequences {
    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        from.extend::<(SessionId, ReportSeq)>(&mut self.last)
    }
}

impl OrderTable {
    fn save(&self, to: &mut Vec<u8>) {
        write_map(to, self.all.iter());
        self.done.save(to);
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        from.extend::<(OrderId, TrackedOrder)>(&mut self.all)?;
        let names = self.all.iter().map(|(id, order)| ((order.session, order.view.cl_ord_id), *id));
        self.names.extend(names);
        from.extend::<OrderId>(&mut self.done)
    }
}

impl Executions {
    fn save(&self, to: &mut Vec<u8>) {
        self.kept.save(to);
        (self.next, self.today, self.counterpart).save(to);
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        from.extend::<Execution>(&mut self.kept)?;
        (self.next, self.today, self.counterpart) = from.read()?;
        // This node may have a lower limit than the checkpoint's writer, so drop the oldest executions.
        let excess = self.kept.len().saturating_sub(self.limit);
        self.kept.drain(..excess);
        Ok(())
    }
}

impl OrderManager {
    /// Writes the state.
    pub fn save(&self, to: &mut Vec<u8>) {
        if self.orders.raised_to != 0 {
            // A leading 0 marks the extended format. The original format starts with the next event number,
            // which is never 0.
            (0_u64, self.orders.raised_to).save(to);
        }
        self.sequence.save(to);
        self.reports.last.save(to);
        self.orders.save(to);
        self.executions.save(to);
        self.instruments.save(to);
    }

    /// Restores saved state into a manager that has not applied any events.
    ///
    /// # Errors
    /// The bytes are malformed. The manager may then be partly restored, and must be discarded.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.sequence = from.read()?;
        if self.sequence.next.0 == 0 {
            self.orders.raise_limit(from.read()?);
            self.sequence = from.read()?;
        }
        self.reports.restore(from)?;
        self.orders.restore(from)?;
        self.executions.restore(from)?;
        self.instruments.restore(from)
    }
}

impl Books {
    /// Writes the state.
    pub fn save(&self, to: &mut Vec<u8>) {
        if self.market_orders_name_no_price() || self.raised_to != 0 {
            // A leading 0 marks the extended format. The original format starts with the next event number,
            // which is never 0.
            (0_u64, self.rules.0, self.raised_to).save(to);
        }
        self.sequence.save(to);
        self.instruments.save(to);
        self.pending.save(to);
        if self.rules.leaves_out_unfunded_buys() {
            self.unfunded_buys.save(to);
        }
        self.store.len().save(to);
        let mut on_ladders = 0;
        for ladder in self.ladders() {
            for level in self.store.levels(ladder) {
                for slot in self.store.queue(level) {
                    self.save_order(Some((ladder.0, level.key())), slot, to);
                    on_ladders += 1;
                }
            }
        }
        if on_ladders < self.store.len() {
            // In the middle of a command, the order being matched may not be on any ladder. Save it too.
            let passing = self.slots.values().filter(|slot| !self.store.is_on_ladder(**slot));
            passing.for_each(|slot| self.save_order(None, *slot, to));
        }
    }

    fn save_order(&self, place: Option<(u32, i64)>, slot: Slot, to: &mut Vec<u8>) {
        place.save(to);
        self.store.order(slot).save(to);
        (self.store.leaves(slot), self.store.shown(slot)).save(to);
    }

    fn ladders(&self) -> impl Iterator<Item = LadderId> {
        (0..(self.instruments.iter().len() * LADDERS.len()) as u32).map(LadderId)
    }

    /// Restores saved state into books that have not applied any events.
    ///
    /// # Errors
    /// The bytes are malformed, or hold more orders than the capacity allows. The books may then be partly
    /// restored, and must be discarded.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.sequence = from.read()?;
        if self.sequence.next.0 == 0 {
            let wrong = from.malformed();
            (self.rules.0, self.raised_to) = from.read()?;
            if self.raised_to > MOST_OPEN_ORDERS {
                return Err(wrong);
            }
            self.store.raise_capacity(self.raised_to);
            self.sequence = from.read()?;
        }
        self.instruments.restore(from)?;
        self.pending = from.read()?;
        if self.rules.leaves_out_unfunded_buys() {
            self.unfunded_buys = from.read()?;
        }
        let ladders = self.ladders().count();
        (0..ladders).for_each(|at| {
            self.store.open(LADDERS[at % LADDERS.len()]);
        });
        for _ in 0..from.count()? {
            let wrong = from.malformed();
            let place: Option<(u32, i64)> = from.read()?;
            let order: BookOrder = from.read()?;
            let (leaves, shown): (Qty, Qty) = from.read()?;
            let is_placed = |(ladder, key): (u32, i64)| {
                (ladder as usize) < ladders && (-book::KEY_LIMIT..book::KEY_LIMIT).contains(&key)
            };
            if self.store.is_full() || shown == Qty(0) || shown > leaves || !place.is_none_or(is_placed) {
                return Err(wrong);
            }
            let id = order.view.order;
            let slot = self.store.insert(order, leaves, shown, 0);
            self.slots.insert(id, slot);
            if let Some((ladder, key)) = place {
                self.store.join(slot, LadderId(ladder), key);
            }
        }
        Ok(())
    }
}
