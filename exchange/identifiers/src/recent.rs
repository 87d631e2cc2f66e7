//! The in-memory table of the most recent ids. One thread inserts while others read without locks.

use crate::answer::StoredAnswer;
use crate::hash::{IdHash, UsedId};
use memory::Unforked;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use wire::Seq;

/// One slot of the hash table. It is free while `command` is 0. The writer stores `command` last, which
/// publishes the entry.
#[derive(Default)]
struct Slot {
    high: AtomicU64,
    low: AtomicU64,
    command: AtomicU64,
}

impl Slot {
    fn has(&self, hash: IdHash) -> bool {
        self.high.load(Ordering::Relaxed) == hash.high && self.low.load(Ordering::Relaxed) == hash.low
    }
}

/// An insert-only hash table with linear probing. The index that owns it is the only writer.
pub(crate) struct RecentIds {
    /// The length is a power of two. A hash's top bits select its slot, so the ids are stored almost sorted.
    slots: Unforked<Slot>,
    /// The stored response for each slot. It is allocated with the first ledger id, so order-only workloads
    /// do not pay for it.
    answers: OnceLock<Unforked<[AtomicU64; 3]>>,
    complete_to: AtomicU64,
}

fn table<T: Default>(len: usize) -> Unforked<T> {
    let mut table = memory::with_huge_pages(Vec::with_capacity(len));
    table.resize_with(len, T::default);
    Unforked::new(table)
}

impl RecentIds {
    /// Creates a table that holds `ids` ids at no more than half load, with `complete_to` as its initial
    /// watermark.
    pub(crate) fn new(ids: usize, complete_to: Seq) -> Self {
        let len = (ids.max(1) * 2).next_power_of_two();
        Self { slots: table(len), answers: OnceLock::new(), complete_to: AtomicU64::new(complete_to.0) }
    }

    /// Removes all ids. `answers` needs no clearing, because an answer is read only for a ledger id, and
    /// inserting that id overwrites it.
    pub(crate) fn clear(&mut self) {
        self.slots.fill_with(Slot::default);
    }

    /// The maximum number of ids. Some slots must stay free, because probing for a missing id stops only at a
    /// free slot.
    pub(crate) fn capacity(&self) -> usize {
        self.slots.len() / 4 * 3
    }

    /// The command up to which the index, including this table, is complete. Read this watermark before the
    /// lookups that rely on it.
    #[inline]
    pub(crate) fn complete_to(&self) -> Seq {
        Seq(self.complete_to.load(Ordering::Acquire))
    }

    /// Publishes that all ids used up to `command` have been inserted.
    pub(crate) fn set_complete_to(&self, command: Seq) {
        self.complete_to.store(command.0, Ordering::Release);
    }

    /// Prefetches the hash's home slot and the slot after it, where most probes end. Those two slots often
    /// reach into a second cache line.
    #[inline]
    pub(crate) fn prefetch(&self, hash: IdHash) {
        let home = self.place(hash);
        memory::prefetch(&self.slots, home);
        memory::prefetch(&self.slots, home + 2);
    }

    /// Prefetches what [`RecentIds::insert`] will write: the home slot and, for a ledger id, its answer.
    #[inline]
    pub(crate) fn prefetch_insert(&self, hash: IdHash) {
        self.prefetch(hash);
        if let Some(answers) = self.answers.get().filter(|_| hash.is_of_ledger()) {
            memory::prefetch(answers, self.place(hash));
        }
    }

    #[inline]
    fn place(&self, hash: IdHash) -> usize {
        (hash.high >> (u64::BITS - self.slots.len().ilog2())) as usize
    }

    /// Returns the index and command of the slot that holds `hash`. If the hash is absent, returns the free
    /// slot where it belongs, with command 0.
    #[inline]
    fn slot(&self, hash: IdHash) -> (usize, Seq) {
        let mask = self.slots.len() - 1;
        let mut at = self.place(hash);
        loop {
            let slot = &self.slots[at];
            let command = slot.command.load(Ordering::Acquire);
            if command == 0 || slot.has(hash) {
                return (at, Seq(command));
            }
            at = (at + 1) & mask;
        }
    }

    /// Builds the entry for slot `at`, or returns `None` if the slot is free.
    #[inline]
    fn used(&self, at: usize, hash: IdHash, command: Seq) -> Option<UsedId> {
        let answers = self.answers.get().filter(|_| hash.is_of_ledger());
        let load = |answers: &[[AtomicU64; 3]]| {
            StoredAnswer(answers[at].each_ref().map(|word| word.load(Ordering::Relaxed)))
        };
        (command != Seq(0)).then(|| UsedId {
            hash,
            command,
            answer: answers.map(|all| load(all)).unwrap_or_default(),
        })
    }

    #[inline]
    pub(crate) fn find(&self, hash: IdHash) -> Option<UsedId> {
        let (at, command) = self.slot(hash);
        self.used(at, hash, command)
    }

    /// Inserts or overwrites an id. Returns `false` if it was already present.
    #[inline]
    pub(crate) fn insert(&self, id: UsedId) -> bool {
        let (at, before) = self.slot(id.hash);
        if id.hash.is_of_ledger() {
            let words = &self.answers.get_or_init(|| table(self.slots.len()))[at];
            words.iter().zip(id.answer.0).for_each(|(word, value)| word.store(value, Ordering::Relaxed));
        }
        let slot = &self.slots[at];
        slot.high.store(id.hash.high, Ordering::Relaxed);
        slot.low.store(id.hash.low, Ordering::Relaxed);
        slot.command.store(id.command.0, Ordering::Release);
        before == Seq(0)
    }

    /// Iterates over all ids in almost sorted order: probing displaces each by only a few positions.
    pub(crate) fn ids(&self) -> impl Iterator<Item = UsedId> {
        let id_at = |at: usize| {
            let slot = &self.slots[at];
            let command = Seq(slot.command.load(Ordering::Relaxed));
            let (high, low) = (slot.high.load(Ordering::Relaxed), slot.low.load(Ordering::Relaxed));
            Some((at, self.used(at, IdHash { high, low }, command)?))
        };
        // Ids whose probe wrapped around the end of the table lie before its first free slot. They have the
        // largest hashes, so yield them last.
        let is_wrapped = |(at, id): &(usize, UsedId)| self.place(id.hash) > *at;
        let wrapped = (0..self.slots.len()).map_while(id_at).filter(is_wrapped);
        (0..self.slots.len())
            .filter_map(id_at)
            .filter(move |id| !is_wrapped(id))
            .chain(wrapped)
            .map(|(_, id)| id)
    }
}

/// An immutable sorted table of ids that is waiting to be flushed.
pub(crate) struct SortedIds(Vec<UsedId>);

impl SortedIds {
    /// Sorts the almost sorted output of [`RecentIds::ids`]. Insertion sort exploits that order, whereas the
    /// standard library's sorts do not.
    pub(crate) fn new(mut ids: Vec<UsedId>) -> Self {
        for next in 1..ids.len() {
            let (id, mut at) = (ids[next], next);
            while at > 0 && ids[at - 1].hash > id.hash {
                ids[at] = ids[at - 1];
                at -= 1;
            }
            ids[at] = id;
        }
        Self(ids)
    }

    /// Returns the memory of the ids, for reuse.
    pub(crate) fn into_buffer(mut self) -> Vec<UsedId> {
        self.0.clear();
        self.0
    }

    pub(crate) fn ids(&self) -> &[UsedId] {
        &self.0
    }

    #[inline]
    pub(crate) fn find(&self, hash: IdHash) -> Option<UsedId> {
        // Use interpolation search: hashes are uniform, so their difference predicts their distance. A binary
        // search would miss the cache about ten times.
        let last = self.0.len().checked_sub(1)?;
        let expected = |hash: IdHash| ((u128::from(hash.high) * self.0.len() as u128) >> 64) as usize;
        let closer = |at: usize| (at + expected(hash)).saturating_sub(expected(self.0[at].hash)).min(last);
        let (before, from) = self.0.split_at(closer(closer(expected(hash))));
        let found = if from[0].hash > hash {
            before.iter().rev().find(|id| id.hash <= hash)
        } else {
            from.iter().find(|id| id.hash >= hash)
        };
        found.copied().filter(|id| id.hash == hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_found_while_another_thread_adds_more() {
        let ids = RecentIds::new(20_000, Seq(0));
        let hash = |n: u64| IdHash { high: n.wrapping_mul(0x9E37_79B9_7F4A_7C15), low: n };
        let id = |n: u64| UsedId { hash: hash(n), command: Seq(n), ..UsedId::default() };
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for n in 1..=20_000 {
                    assert!(ids.insert(id(n)));
                    ids.set_complete_to(Seq(n));
                }
            });
            let mut complete_to = 0;
            while complete_to < 20_000 {
                complete_to = ids.complete_to().0;
                for n in (1..=complete_to).rev().take(50) {
                    assert_eq!(ids.find(hash(n)), Some(id(n)));
                }
            }
        });
        assert_eq!(ids.find(hash(20_001)), None);
        assert!(!ids.insert(id(7)));
        let sorted = SortedIds::new(ids.ids().collect());
        assert_eq!(
            (sorted.ids().len(), sorted.find(hash(9)), sorted.find(hash(0))),
            (20_000, Some(id(9)), None)
        );
    }

    #[test]
    fn ids_that_collide_at_the_end_of_the_table_are_sorted_too() {
        let ids = RecentIds::new(8, Seq(0));
        let highs = [u64::MAX, 3, u64::MAX - 2, 1 << 63, u64::MAX - 1, 0, u64::MAX - 3, 1 << 60];
        for high in highs {
            ids.insert(UsedId { hash: IdHash { high, low: 1 }, command: Seq(1), ..UsedId::default() });
        }
        let sorted = SortedIds::new(ids.ids().collect());
        assert!(sorted.ids().len() == highs.len() && sorted.ids().is_sorted());
        for high in highs {
            let found = [0, 1, 2].map(|low| sorted.find(IdHash { high, low }).is_some());
            assert_eq!(found, [false, true, false], "however unevenly they are spread");
        }
    }
}
