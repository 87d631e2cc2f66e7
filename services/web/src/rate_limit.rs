//! Request rate limits per IP address, API key and customer.

use exchange_config::ExchangeConfiguration as _;
use exchange_messages::ParticipantId;
use node::Configuration;
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use wire::{Nanos, SessionId};

/// The most clients that are tracked. At this limit, idle clients are evicted first, then all IP addresses if
/// that is not enough.
const MAX_CLIENTS: usize = 1 << 16;

/// The party that a request is charged to. An API key has its own limit, since it may share an IP address
/// with unrelated clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Client {
    Address(IpAddr),
    /// An API key, and its owner if that is a customer.
    Key(SessionId, Option<ParticipantId>),
    /// All API keys of one customer together. Without this shared limit, a customer could multiply its rate
    /// by creating more keys.
    Customer(ParticipantId),
}

impl Client {
    /// The parties charged for this client's requests: the client itself and, for a customer's key, the
    /// customer.
    fn charged_parties(self) -> impl Iterator<Item = Self> {
        let owner = if let Self::Key(_, owner) = self { owner } else { None };
        std::iter::once(self).chain(owner.map(Self::Customer))
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Address(_) => "an address",
            Self::Key(..) => "a key",
            Self::Customer(_) => "a customer, with all its keys,",
        })
    }
}

/// A leaky-bucket rate limiter that allows a burst of one second's worth of requests.
#[derive(Debug)]
pub(crate) struct RateLimiter {
    address_rate: u32,
    key_rate: u32,
    customer_rate: u32,
    /// The time at which each client's bucket will have drained.
    drained_at: Mutex<BTreeMap<Client, Nanos>>,
}

/// Which limit was exceeded, and how long to wait before the requests would be allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Exceeded {
    pub(crate) client: Client,
    pub(crate) wait: Nanos,
}

/// A client's rate limit and remaining allowance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quota {
    /// Requests a second.
    pub(crate) limit: u32,
    /// Requests that are allowed now.
    pub(crate) remaining: u32,
    /// Seconds until the whole limit is allowed again.
    pub(crate) reset: u32,
}

fn debt(clients: &BTreeMap<Client, Nanos>, now: Nanos, client: Client) -> Nanos {
    clients.get(&client).map_or(Nanos(0), |drained_at| drained_at.since(now))
}

impl RateLimiter {
    /// Creates a limiter with the configured rates multiplied by `times`.
    pub(crate) fn of(configuration: &Configuration, times: u32) -> Self {
        let web = &configuration.venue().web;
        Self::new(
            [web.max_rate, web.max_key_rate, web.max_customer_rate].map(|rate| rate.saturating_mul(times)),
        )
    }

    /// Every rate must be at least 1.
    fn new([address_rate, key_rate, customer_rate]: [u32; 3]) -> Self {
        Self { address_rate, key_rate, customer_rate, drained_at: Mutex::default() }
    }

    pub(crate) fn rate_of(&self, client: Client) -> u32 {
        match client {
            Client::Address(_) => self.address_rate,
            Client::Key(..) => self.key_rate,
            Client::Customer(_) => self.customer_rate,
        }
    }

    fn price(&self, client: Client, requests: u32) -> Nanos {
        Nanos(Nanos::SECOND.0 / u64::from(self.rate_of(client)) * u64::from(requests))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Client, Nanos>> {
        self.drained_at.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Charges for `requests` if they fit within the limits. More than one second's allowance never fits.
    ///
    /// # Errors
    /// A limit is exceeded.
    pub(crate) fn acquire(&self, now: Nanos, client: Client, requests: u32) -> Result<(), Exceeded> {
        let mut clients = self.lock();
        let excess = |client| {
            let debt = debt(&clients, now, client).saturating_add(self.price(client, requests));
            Exceeded { client, wait: debt.since(Nanos::SECOND) }
        };
        match client.charged_parties().map(excess).max_by_key(|excess| excess.wait) {
            Some(exceeded) if exceeded.wait > Nanos(0) => Err(exceeded),
            _ => {
                self.add_debt(&mut clients, now, client, requests);
                Ok(())
            }
        }
    }

    /// Charges for work that is already done, even if that exceeds the limit.
    pub(crate) fn charge(&self, now: Nanos, client: Client, requests: u32) {
        self.add_debt(&mut self.lock(), now, client, requests);
    }

    fn add_debt(&self, clients: &mut BTreeMap<Client, Nanos>, now: Nanos, client: Client, requests: u32) {
        if clients.len() >= MAX_CLIENTS && !clients.contains_key(&client) {
            clients.retain(|_, drained_at| *drained_at > now);
            if clients.len() >= MAX_CLIENTS / 2 {
                clients.retain(|client, _| !matches!(client, Client::Address(_)));
            }
        }
        for payer in client.charged_parties() {
            let drained_at = clients.entry(payer).or_default();
            *drained_at = now.max(*drained_at).saturating_add(self.price(payer, requests));
        }
    }

    /// How many requests a client may send now, and when its allowance will be full again.
    pub(crate) fn quota(&self, now: Nanos, client: Client) -> Quota {
        let clients = self.lock();
        let left = |payer| {
            let used = debt(&clients, now, payer).0.div_ceil(self.price(payer, 1).0.max(1));
            self.rate_of(payer).saturating_sub(u32::try_from(used).unwrap_or(u32::MAX))
        };
        let limit = self.rate_of(client);
        let remaining = client.charged_parties().map(left).fold(limit, u32::min);
        Quota { limit, remaining, reset: u32::from(remaining < limit) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    const NOW: Nanos = Nanos(9 * Nanos::SECOND.0);

    fn key(number: u32) -> Client {
        Client::Key(SessionId(number), None)
    }

    #[test]
    fn only_the_client_beyond_its_rate_must_wait() {
        let limiter = RateLimiter::new([1, 2, 2]);
        assert!(limiter.acquire(NOW, key(1), 1).is_ok() && limiter.acquire(NOW, key(1), 1).is_ok());
        let wait = Nanos(Nanos::SECOND.0 / 2);
        assert_eq!(limiter.acquire(NOW, key(1), 1), Err(Exceeded { client: key(1), wait }));
        assert_eq!(limiter.acquire(NOW, key(2), 1), Ok(()));
        assert_eq!(limiter.quota(NOW, key(1)), Quota { limit: 2, remaining: 0, reset: 1 });
        assert_eq!(limiter.quota(NOW, key(2)), Quota { limit: 2, remaining: 1, reset: 1 });
        assert_eq!(limiter.quota(NOW, key(3)), Quota { limit: 2, remaining: 2, reset: 0 });
        assert_eq!(limiter.acquire(Nanos(NOW.0 + Nanos::SECOND.0 / 2), key(1), 1), Ok(()));
    }

    #[test]
    fn work_beyond_the_limit_is_paid_for_before_the_next_request() {
        let limiter = RateLimiter::new([1, 10, 10]);
        limiter.charge(NOW, key(1), 29);
        assert_eq!(limiter.acquire(NOW, key(1), 1).unwrap_err().wait, Nanos(2 * Nanos::SECOND.0));
    }

    #[test]
    fn more_keys_give_a_customer_no_more_than_its_own_rate() {
        let limiter = RateLimiter::new([1, 10, 20]);
        let of = |owner, number| Client::Key(SessionId(number), Some(ParticipantId(owner)));
        assert!(limiter.acquire(NOW, of(7, 1), 10).is_ok() && limiter.acquire(NOW, of(7, 2), 6).is_ok());
        assert_eq!(limiter.acquire(NOW, of(7, 1), 1).unwrap_err().client, of(7, 1));
        assert_eq!(limiter.quota(NOW, of(7, 3)), Quota { limit: 10, remaining: 4, reset: 1 });
        assert_eq!(limiter.acquire(NOW, of(7, 3), 5).unwrap_err().client, Client::Customer(ParticipantId(7)));
        assert_eq!(limiter.acquire(NOW, of(8, 4), 10), Ok(()));
    }

    #[test]
    fn a_flood_of_addresses_takes_bounded_memory_and_resets_no_key() {
        let limiter = RateLimiter::new([1, 1, 1]);
        assert_eq!(limiter.acquire(NOW, key(1), 1), Ok(()));
        for bits in 0..=MAX_CLIENTS as u32 {
            assert_eq!(limiter.acquire(NOW, Client::Address(Ipv4Addr::from_bits(bits).into()), 1), Ok(()));
        }
        assert!(limiter.lock().len() <= MAX_CLIENTS && limiter.acquire(NOW, key(1), 1).is_err());
    }
}
