//! A set of numbers as a bit map, since the numbers of commands and events are dense.

/// The most words that one number may add. Numbers that jump further come from a damaged stream, which is
/// reported elsewhere.
const MAX_JUMP: usize = 1 << 20;

#[derive(Debug, Default)]
pub(crate) struct NumberSet(Vec<u64>);

impl NumberSet {
    fn place(number: u64) -> Option<(usize, u64)> {
        Some((usize::try_from(number / 64).ok()?, 1 << (number % 64)))
    }

    /// Adds a number. Returns false if it was present. Numbers far beyond all others are not added.
    pub(crate) fn insert(&mut self, number: u64) -> bool {
        let Some((at, bit)) = Self::place(number) else { return true };
        if at >= self.0.len() {
            if at - self.0.len() > MAX_JUMP {
                return true;
            }
            self.0.resize(at + 1, 0);
        }
        let word = &mut self.0[at];
        let new = *word & bit == 0;
        *word |= bit;
        new
    }

    /// Whether the set contains a number.
    pub(crate) fn holds(&self, number: u64) -> bool {
        Self::place(number).is_some_and(|(at, bit)| self.0.get(at).is_some_and(|word| word & bit != 0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_added_number_is_held_and_reported_the_second_time() {
        let mut bits = NumberSet::default();
        assert!(bits.insert(64) && bits.insert(63) && !bits.insert(64));
        assert!(bits.insert(u64::MAX), "too far to be kept");
        assert!(bits.holds(63) && bits.holds(64) && !bits.holds(65) && !bits.holds(u64::MAX));
    }
}
