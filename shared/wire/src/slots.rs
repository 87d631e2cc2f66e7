//! How much of a ring a message uses.
//!
//! The lengths of `[rings]` count messages, but a batch of transfers is sixty times as long as an order. To bound
//! memory as well, a message uses one slot for each started KiB. A ring of *n* slots thus holds at most *n*
//! messages and *n* KiB.

use std::collections::VecDeque;

/// The memory budget of one ring slot, in bytes.
pub const SLOT_BYTES: usize = 1 << 10;

/// How many extra slots a message of `len` bytes is charged for its size. Each of its `commands` already has one
/// slot, which covers 1 KiB.
#[inline]
#[must_use]
pub const fn extra_slots(len: usize, commands: u64) -> u64 {
    (len.div_ceil(SLOT_BYTES) as u64).saturating_sub(commands)
}

/// The [extra slots](extra_slots) of a numbered stream's long messages. Short messages cost nothing here.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ExtraSlots {
    /// Each long message's number, and the value of `total` before it.
    long: VecDeque<(u64, u64)>,
    total: u64,
}

impl ExtraSlots {
    /// Records that message `number` uses `extra` further slots. If the stream was truncated and reuses the
    /// number, the earlier messages from that number on no longer count.
    #[inline]
    pub fn add(&mut self, number: u64, extra: u64) {
        while let Some((_, before)) = self.long.pop_back_if(|(last, _)| *last >= number) {
            self.total = before;
        }
        if extra > 0 {
            self.long.push_back((number, self.total));
            self.total += extra;
        }
    }

    /// The extra slots of the recorded messages after `number`.
    #[inline]
    #[must_use]
    pub fn after(&self, number: u64) -> u64 {
        let later = self.long.partition_point(|(long, _)| *long <= number);
        self.long.get(later).map_or(0, |(_, before)| self.total - before)
    }

    /// Discards the records of the messages up to `number`.
    #[inline]
    pub fn discard_upto(&mut self, number: u64) {
        while self.long.pop_front_if(|(first, _)| *first <= number).is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_uses_a_slot_for_each_started_kibibyte_or_command() {
        let extra = [(100, 1), (1_024, 1), (1_025, 1), (7_600, 1), (1_400, 12)];
        assert_eq!(extra.map(|(len, commands)| extra_slots(len, commands)), [0, 0, 1, 7, 0]);
    }

    #[test]
    fn extra_slots_follow_discards_and_truncations() {
        let mut slots = ExtraSlots::default();
        [(1, 7), (2, 0), (3, 2), (4, 5)].into_iter().for_each(|(number, extra)| slots.add(number, extra));
        assert_eq!([0, 1, 2, 3, 4].map(|number| slots.after(number)), [14, 7, 7, 5, 0]);
        slots.discard_upto(2);
        assert_eq!(slots.after(0), 7);
        slots.add(4, 0);
        assert_eq!((slots.after(2), slots.after(3)), (2, 0));
    }
}
