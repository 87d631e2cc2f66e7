//! A set of orders. An order's id is the sequence number of its command, so recent orders share the words of a bitmap,
//! which stay in the CPU cache.

use hashbrown::HashMap;
use hashbrown::hash_map::Entry;
use rustc_hash::FxBuildHasher;
use wire::Seq;

const WORD_BITS: u64 = u64::BITS as u64;

#[derive(Debug, Default)]
pub(crate) struct OrderSet {
    /// The words of the bitmap that are not zero, by their index.
    words: HashMap<u64, u64, FxBuildHasher>,
    len: usize,
}

impl OrderSet {
    #[inline]
    pub(crate) fn insert(&mut self, Seq(order): Seq) {
        let (word, bit) = (self.words.entry(order / WORD_BITS).or_default(), 1 << (order % WORD_BITS));
        self.len += usize::from(*word & bit == 0);
        *word |= bit;
    }

    #[inline]
    pub(crate) fn remove(&mut self, Seq(order): Seq) {
        let Entry::Occupied(mut word) = self.words.entry(order / WORD_BITS) else { return };
        let bit = 1 << (order % WORD_BITS);
        self.len -= usize::from(*word.get() & bit != 0);
        *word.get_mut() &= !bit;
        if *word.get() == 0 {
            word.remove();
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The orders, in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Seq> {
        self.words.iter().flat_map(|(index, word)| {
            let remaining =
                std::iter::successors(Some(*word), |bits| Some(bits & (bits - 1)).filter(|rest| *rest != 0));
            remaining.map(move |bits| Seq(index * WORD_BITS + u64::from(bits.trailing_zeros())))
        })
    }
}

impl FromIterator<Seq> for OrderSet {
    fn from_iter<I: IntoIterator<Item = Seq>>(orders: I) -> Self {
        let mut set = Self::default();
        orders.into_iter().for_each(|order| set.insert(order));
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    proptest! {
        #[test]
        fn it_behaves_like_an_ordinary_set(steps in prop::collection::vec((any::<bool>(), 0..200_u64), 0..600)) {
            let (mut set, mut model) = (OrderSet::default(), BTreeSet::new());
            for (inserts, order) in steps {
                let order = Seq(order.wrapping_sub(70));
                if inserts {
                    set.insert(order);
                    model.insert(order);
                } else {
                    set.remove(order);
                    model.remove(&order);
                }
            }
            prop_assert_eq!((set.len(), set.iter().count()), (model.len(), model.len()));
            prop_assert_eq!(set.iter().collect::<BTreeSet<_>>(), model);
        }
    }
}
