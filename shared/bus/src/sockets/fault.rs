//! Fault injection for rehearsals and tests: drops, duplicates and reorders received datagrams.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::net::SocketAddr;

/// Rates of the injected faults. The default injects none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Faults {
    /// Lost datagrams, per thousand.
    pub drop_per_mille: u32,
    /// Duplicated datagrams, per thousand.
    pub duplicate_per_mille: u32,
    /// Datagrams held back until the next one was received, per thousand.
    pub reorder_per_mille: u32,
    /// The random seed. The same seed injects faults into the same datagrams.
    pub seed: u64,
}

impl Faults {
    /// Whether no fault is injected.
    #[must_use]
    pub const fn is_off(&self) -> bool {
        self.drop_per_mille == 0 && self.duplicate_per_mille == 0 && self.reorder_per_mille == 0
    }
}

/// Applies faults to datagrams between a socket and its reader.
#[derive(Clone, Debug)]
pub struct FaultInjector {
    faults: Faults,
    random: SmallRng,
    held: Option<(SocketAddr, Vec<u8>)>,
}

impl FaultInjector {
    /// An injector with these rates and seed.
    #[must_use]
    pub fn new(faults: Faults) -> Self {
        Self { faults, random: SmallRng::seed_from_u64(faults.seed), held: None }
    }

    /// Drops, delays, duplicates or simply forwards a datagram. A delayed datagram is released after the next
    /// one that is forwarded.
    pub fn pass(&mut self, from: SocketAddr, bytes: &[u8], to: &mut impl FnMut(SocketAddr, &[u8])) {
        if self.happens(self.faults.drop_per_mille) {
            return;
        }
        let released = self.held.take();
        if released.is_none() && self.happens(self.faults.reorder_per_mille) {
            self.held = Some((from, bytes.to_vec()));
            return;
        }
        to(from, bytes);
        if self.happens(self.faults.duplicate_per_mille) {
            to(from, bytes);
        }
        if let Some((from, bytes)) = released {
            to(from, &bytes);
        }
    }

    fn happens(&mut self, per_mille: u32) -> bool {
        per_mille > 0 && self.random.random_range(0..1000) < per_mille
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pass_all(faults: Faults, datagrams: u32) -> Vec<u32> {
        let mut injector = FaultInjector::new(faults);
        let from = SocketAddr::from(([127, 0, 0, 1], 1));
        let mut got = Vec::new();
        for n in 0..datagrams {
            injector.pass(from, &n.to_be_bytes(), &mut |_, bytes| {
                got.push(u32::from_be_bytes(bytes.try_into().unwrap()));
            });
        }
        got
    }

    #[test]
    fn the_drop_rate_is_met_and_the_seed_selects_the_datagrams() {
        let faults = Faults { drop_per_mille: 50, seed: 7, ..Faults::default() };
        let got = pass_all(faults, 10_000);
        assert!((9_300..9_700).contains(&got.len()), "{}", got.len());
        assert_eq!(got, pass_all(faults, 10_000));
        assert_ne!(got, pass_all(Faults { seed: 8, ..faults }, 10_000));
    }

    #[test]
    fn a_reordered_datagram_follows_the_next_one() {
        let got = pass_all(Faults { reorder_per_mille: 1000, ..Faults::default() }, 6);
        assert_eq!(got, [1, 0, 3, 2, 5, 4]);
    }

    #[test]
    fn a_duplicated_datagram_is_delivered_twice() {
        assert_eq!(pass_all(Faults { duplicate_per_mille: 1000, ..Faults::default() }, 2), [0, 0, 1, 1]);
    }
}
