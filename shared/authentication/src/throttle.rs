//! Throttles password guessing without affecting other clients.
//!
//! Each failed Logon adds a *penalty* that decays with time. It is charged in full to the pair of address and
//! CompID, and at a tenth of the weight to the address alone and to the CompID alone. Passwords are rejected
//! without being checked:
//!
//! - for a pair, after a few consecutive failures, or after a single one if the CompID has too many failures
//!   across all addresses;
//! - for an address, after ten times as many failures with any CompIDs.
//!
//! An address without failures of its own is therefore never throttled, and no address waits longer than its
//! own penalties last.

use std::collections::BTreeMap;
use std::net::IpAddr;
use wire::Nanos;

/// A failed Logon is penalized in full for its pair of address and CompID. The address and the CompID are
/// also penalized separately, with the penalty divided by this, because many clients may share either.
const SHARED_DIVISOR: u64 = 10;
/// The capacity of each penalty table. When a table is full, the entry that expires first is evicted.
const MAX_ENTRIES: usize = 4_096;
/// The maximum length of a CompID or a caller's name. A longer one cannot be valid, and is truncated before
/// it is used as a key.
const MAX_COMP_ID_BYTES: usize = 64;

/// How strong the throttle is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleSettings {
    /// How many consecutive Logons for one CompID from one address may fail before further attempts are
    /// throttled. 0 turns the throttle off.
    pub max_failures: u32,
    /// Once throttled, a client gets one more attempt per this interval.
    pub retry_interval: Nanos,
}

/// A CompID as the client sent it, whether a session has it or not.
type CompId = Box<[u8]>;

/// Penalties for failed Logons.
#[derive(Clone, Debug)]
pub struct LoginThrottle {
    settings: ThrottleSettings,
    pairs: Penalties<(IpAddr, CompId)>,
    addresses: Penalties<IpAddr>,
    comp_ids: Penalties<CompId>,
}

impl LoginThrottle {
    /// Creates a throttle with no penalties.
    #[must_use]
    pub fn new(settings: ThrottleSettings) -> Self {
        Self {
            settings,
            pairs: Penalties::default(),
            addresses: Penalties::default(),
            comp_ids: Penalties::default(),
        }
    }

    /// How much longer Logons for this CompID from this address are rejected without checking their password,
    /// or `None` if they are not throttled.
    #[must_use]
    pub fn remaining_wait(&self, now: Nanos, from: IpAddr, comp_id: &[u8]) -> Option<Nanos> {
        let ThrottleSettings { max_failures, retry_interval } = self.settings;
        if max_failures == 0 {
            return None;
        }
        let (pair, comp_id) = ((from, key(comp_id)), key(comp_id));
        // Each failure adds `wait` to a penalty that runs down with time. An attempt is allowed while the
        // remaining penalty is at most that of `failures - 1` failures.
        let max_penalty = |failures: u64, wait: Nanos| Nanos((failures - 1).saturating_mul(wait.0));
        let own = max_penalty(max_failures.into(), retry_interval);
        let shared = max_penalty(u64::from(max_failures) * SHARED_DIVISOR, self.shared_penalty());
        let under_attack = self.comp_ids.remaining(now, &comp_id) > shared;
        let own = if under_attack { Nanos(0) } else { own };
        let waits =
            [self.pairs.remaining(now, &pair).since(own), self.addresses.remaining(now, &from).since(shared)];
        waits.into_iter().max().filter(|wait| *wait > Nanos(0))
    }

    /// Records a Logon that had a wrong password or an unknown CompID.
    pub fn record_failure(&mut self, now: Nanos, from: IpAddr, comp_id: &[u8]) {
        let (wait, shared) = (self.settings.retry_interval, self.shared_penalty());
        self.pairs.add(now, (from, key(comp_id)), wait);
        self.addresses.add(now, from, shared);
        self.comp_ids.add(now, key(comp_id), shared);
    }

    fn shared_penalty(&self) -> Nanos {
        Nanos(self.settings.retry_interval.0 / SHARED_DIVISOR)
    }
}

fn key(comp_id: &[u8]) -> CompId {
    comp_id[..comp_id.len().min(MAX_COMP_ID_BYTES)].into()
}

/// Maps each key (an address, a CompID or both) to the time at which its accumulated penalty for failed
/// Logons runs out.
#[derive(Clone, Debug)]
struct Penalties<K>(BTreeMap<K, Nanos>);

impl<K> Default for Penalties<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord + Clone> Penalties<K> {
    fn remaining(&self, now: Nanos, key: &K) -> Nanos {
        self.0.get(key).map_or(Nanos(0), |expires| expires.since(now))
    }

    fn add(&mut self, now: Nanos, key: K, penalty: Nanos) {
        if self.0.len() >= MAX_ENTRIES && !self.0.contains_key(&key) {
            self.0.retain(|_, expires| *expires > now);
            if self.0.len() >= MAX_ENTRIES
                && let Some(least) =
                    self.0.iter().min_by_key(|(_, expires)| **expires).map(|(key, _)| key.clone())
            {
                self.0.remove(&least);
            }
        }
        let expires = self.0.entry(key).or_insert(now);
        *expires = (*expires).max(now).saturating_add(penalty);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::net::Ipv4Addr;

    const WAIT: Nanos = Nanos(30 * Nanos::SECOND.0);
    const SETTINGS: ThrottleSettings = ThrottleSettings { max_failures: 3, retry_interval: WAIT };

    fn address(n: u8) -> IpAddr {
        Ipv4Addr::new(10, 0, 0, n).into()
    }

    /// Tries passwords until they are rejected; returns how many were checked.
    fn guess(
        throttle: &mut LoginThrottle,
        now: Nanos,
        from: u8,
        mut comp_id: impl FnMut(u32) -> String,
    ) -> u32 {
        (0..10_000)
            .find(|nth| {
                let comp_id = comp_id(*nth);
                if throttle.remaining_wait(now, address(from), comp_id.as_bytes()).is_some() {
                    return true;
                }
                throttle.record_failure(now, address(from), comp_id.as_bytes());
                false
            })
            .expect("passwords are refused in the end")
    }

    #[test]
    fn after_some_failures_one_more_password_is_checked_per_interval() {
        let mut throttle = LoginThrottle::new(SETTINGS);
        let own = |_| "CLIENT1".to_owned();
        assert_eq!(guess(&mut throttle, Nanos(0), 1, own), 3);
        assert_eq!(throttle.remaining_wait(Nanos(0), address(1), b"CLIENT1"), Some(WAIT));
        assert_eq!(guess(&mut throttle, Nanos(WAIT.0 - 1), 1, own), 0);
        assert_eq!(guess(&mut throttle, WAIT, 1, own), 1);
        assert_eq!(guess(&mut throttle, Nanos(100 * WAIT.0), 1, own), 3);
    }

    #[test]
    fn an_address_that_tries_many_comp_ids_is_throttled_too() {
        let mut throttle = LoginThrottle::new(SETTINGS);
        assert_eq!(guess(&mut throttle, Nanos(0), 1, |nth| format!("CLIENT{nth}")), 30);
        assert!(throttle.remaining_wait(Nanos(0), address(1), b"ANOTHER").is_some());
        assert_eq!(throttle.remaining_wait(Nanos(0), address(2), b"CLIENT1"), None);
    }

    #[test]
    fn many_addresses_that_guess_for_one_comp_id_have_one_try_each_and_its_client_can_log_on() {
        let mut throttle = LoginThrottle::new(SETTINGS);
        let tries: Vec<_> =
            (1..=100).map(|from| guess(&mut throttle, Nanos(0), from, |_| "CLIENT1".to_owned())).collect();
        assert_eq!(tries[..10], [3; 10]);
        assert_eq!(tries[10..], [1; 90]);
        assert_eq!(throttle.remaining_wait(Nanos(0), address(200), b"CLIENT1"), None);
    }

    #[test]
    fn zero_failures_turn_the_throttle_off() {
        let mut throttle = LoginThrottle::new(ThrottleSettings { max_failures: 0, ..SETTINGS });
        for _ in 0..1_000 {
            throttle.record_failure(Nanos(0), address(1), b"CLIENT1");
        }
        assert_eq!(throttle.remaining_wait(Nanos(0), address(1), b"CLIENT1"), None);
    }

    #[test]
    fn the_number_of_entries_is_bounded_and_the_highest_penalties_are_kept() {
        let mut throttle = LoginThrottle::new(SETTINGS);
        guess(&mut throttle, Nanos(0), 1, |_| "CLIENT1".to_owned());
        for nth in 0..6_000_u32 {
            let from = IpAddr::from(nth.to_be_bytes());
            throttle.record_failure(Nanos(0), from, &nth.to_string().into_bytes());
        }
        assert!(throttle.pairs.0.len() <= MAX_ENTRIES && throttle.addresses.0.len() <= MAX_ENTRIES);
        assert!(throttle.remaining_wait(Nanos(0), address(1), b"CLIENT1").is_some());
    }

    /// Logons at random times: time since the last one, address, CompID, and whether the password is right.
    fn tries() -> impl Strategy<Value = Vec<(u64, u8, u8, bool)>> {
        prop::collection::vec((0..2 * WAIT.0, 0..4_u8, 0..3_u8, prop::bool::weighted(0.2)), 1..300)
    }

    proptest! {
        #[test]
        fn an_address_waits_only_for_its_own_failures_and_not_longer_than_they_count(tries in tries(), burst in 1..50_u64) {
            let mut throttle = LoginThrottle::new(SETTINGS);
            let mut now = Nanos(0);
            // The failures of each address, and of each CompID there.
            let mut failures = BTreeMap::<(u8, Option<u8>), Vec<Nanos>>::new();
            for (after, from, client, is_right) in tries {
                now = now.saturating_add(Nanos(after / burst));
                let comp_id = format!("CLIENT{client}");
                let waits = throttle.remaining_wait(now, address(from), comp_id.as_bytes());
                let count = |key| failures.get(&key).map_or(0, Vec::len) as u64;
                let (own, all) = (count((from, Some(client))), count((from, None)));
                prop_assert!(all > 0 || waits.is_none(), "refused without a failure");
                let worth = (own * WAIT.0).max(all * WAIT.0 / SHARED_DIVISOR);
                prop_assert!(waits.is_none_or(|wait| wait.0 <= worth), "{waits:?} for {own} of {all} failures");
                if waits.is_none() && !is_right {
                    throttle.record_failure(now, address(from), comp_id.as_bytes());
                    failures.entry((from, Some(client))).or_default().push(now);
                    failures.entry((from, None)).or_default().push(now);
                }
            }
            // In any interval, an address fails at most the burst limit plus the attempts regained during
            // that interval.
            for ((_, client), at) in failures {
                let (allowed, wait) = if client.is_some() { (3, WAIT.0) } else { (30, WAIT.0 / SHARED_DIVISOR) };
                for (first, from) in at.iter().enumerate() {
                    for (last, to) in at.iter().enumerate().skip(first) {
                        let tries = (last - first + 1) as u64;
                        prop_assert!(tries <= allowed + to.since(*from).0 / wait, "{tries} in {:?}", to.since(*from));
                    }
                }
            }
        }
    }
}
