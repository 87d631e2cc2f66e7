//! Limits of the exchange, and the proof that no sum overflows within them.

use crate::orders::Order;
use crate::orders::trades::Trade;
use crate::sessions::Session;
use exchange_messages::terms::{EngineLimit, MAX_PRICE, MAX_QTY};
use ledger::{Capacity, Cash, Holding};
pub use ledger::{
    MAX_ACCOUNTS, MAX_CURRENCIES, MAX_HOLDINGS, MAX_MONEY, MAX_NAMES, MAX_PARTICIPANTS, MAX_SHARES,
};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Upper limit of `Limits::resting_orders`.
pub const MAX_RESTING_ORDERS: u32 = 1 << 23;
/// Upper limit of `Limits::instruments`.
pub const MAX_INSTRUMENTS: u32 = 1 << 16;
/// Upper limit of `Limits::sessions`.
pub const MAX_SESSIONS: u32 = 1 << 20;
/// Upper limit of `Limits::trades`.
pub const MAX_TRADES: u32 = 1 << 26;
/// The most decimal places of a currency's smallest unit.
pub const MAX_CURRENCY_DECIMALS: u8 = 18;
/// A currency may have at most this many more decimals than an instrument's price and quantity combined.
/// Before rules version 6, this also caps a currency's total decimals.
pub(crate) const MAX_FINER_DECIMALS: u8 = 12;
/// The most decimal places that a price can have. Prices are scaled integers of at most `MAX_PRICE`, which
/// leaves no room for more.
pub const MAX_PRICE_DECIMALS: u8 = 12;
/// The highest fee rate, in millionths of a fill's value (100%).
pub const MAX_FEE: u32 = 1_000_000;

// The value of an order in the finest currency, with the highest fee, fits an i128.
const _: () = assert!(
    (MAX_QTY.0 as i128 * MAX_PRICE.0 as i128)
        .checked_mul(2 * 10_i128.pow(MAX_FINER_DECIMALS as u32))
        .is_some()
);
// The total of a price level fits a u64, even if all orders stood on it with the largest quantity.
const _: () = assert!(MAX_QTY.0.checked_mul(MAX_RESTING_ORDERS as u64).is_some());
// The notional of an order fits a u128: it is at most its quantity times the highest price.
const _: () = assert!((MAX_QTY.0 as u128).checked_mul(MAX_PRICE.0 as u128).is_some());
// Prices on one side of the book are negated for sorting, so negating a price must not overflow.
const _: () = assert!(MAX_PRICE.0 > 0 && MAX_PRICE.0 < i64::MAX);
// References to orders and ClOrdIDs are u32, with one value for "none".
const _: () = assert!(MAX_RESTING_ORDERS < u32::MAX && MAX_NAMES < u32::MAX);

/// The capacity limits of an engine. All but the last two fields affect what is rejected, so a replay depends
/// on them. Before rules version 4, **every engine of a cluster, and every replay, must start with the same
/// values**. Since version 4, they are recorded in the log and can be raised. The last two fields only
/// control preallocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct Limits {
    /// The exclusive upper bound on instrument ids.
    pub instruments: u32,
    /// The exclusive upper bound on session ids, which start at 1.
    pub sessions: u32,
    /// Orders that can be open at one time, over all instruments.
    pub resting_orders: u32,
    /// How many ClOrdIDs of orders, replaces and cancels the engine retains, across all sessions. Before
    /// rules version 3, this is also the maximum per trading day.
    pub names: u32,
    /// The exclusive upper bound on configured accounts' ids, which start at 1.
    pub accounts: u32,
    /// The maximum number of holdings. An account has one for each instrument in which it has had orders,
    /// shares or its own limits.
    pub holdings: u32,
    /// The exclusive upper bound on participant ids, which start at 1.
    pub participants: u32,
    /// The exclusive upper bound on currency ids, which start at 1.
    pub currencies: u32,
    /// How many of the day's most recent trades are kept for busts and corrections.
    pub trades: u32,
    /// The number of price levels to preallocate, across all books.
    pub levels: u32,
    /// The initial capacity, in events, of the buffer that collects one command's events.
    pub events_reserved: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            instruments: 4096,
            sessions: 4096,
            resting_orders: 1 << 18,
            names: 1 << 21,
            accounts: 4096,
            holdings: 1 << 16,
            participants: 4096,
            currencies: 16,
            trades: 1 << 18,
            levels: 1 << 17,
            events_reserved: 4096,
        }
    }
}

/// A limit that is out of range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("limit `{name}` is {asked}, but must be from 1 to {max}: change it in the engine's limits")]
pub struct LimitsError {
    /// The field of [`Limits`].
    pub name: &'static str,
    /// The requested value.
    pub asked: u32,
    /// The highest allowed value.
    pub max: u32,
}

impl Limits {
    /// The value of a limit.
    #[must_use]
    pub fn get(&self, limit: EngineLimit) -> u32 {
        match limit {
            EngineLimit::Instruments => self.instruments,
            EngineLimit::Sessions => self.sessions,
            EngineLimit::RestingOrders => self.resting_orders,
            EngineLimit::Names => self.names,
            EngineLimit::Accounts => self.accounts,
            EngineLimit::Holdings => self.holdings,
            EngineLimit::Participants => self.participants,
            EngineLimit::Currencies => self.currencies,
            EngineLimit::Trades => self.trades,
        }
    }

    /// Sets the value of a limit.
    pub fn set(&mut self, limit: EngineLimit, value: u32) {
        *match limit {
            EngineLimit::Instruments => &mut self.instruments,
            EngineLimit::Sessions => &mut self.sessions,
            EngineLimit::RestingOrders => &mut self.resting_orders,
            EngineLimit::Names => &mut self.names,
            EngineLimit::Accounts => &mut self.accounts,
            EngineLimit::Holdings => &mut self.holdings,
            EngineLimit::Participants => &mut self.participants,
            EngineLimit::Currencies => &mut self.currencies,
            EngineLimit::Trades => &mut self.trades,
        } = value;
    }

    /// Estimates an engine's memory at full capacity, in bytes, excluding the ledger.
    #[must_use]
    pub fn memory(&self) -> u64 {
        /// Bytes per order in addition to its record: quantities and queue links, expiry entry, and index
        /// entry.
        const ORDER: usize = 32 + 24 + 8;
        /// Bytes per ClOrdID: its record, its eviction queue entry, and its share of the index, whose load
        /// factor is between 1/6 and 1/3.
        const NAME: usize = 64 + 16 + 16;
        /// Bytes per instrument, for its terms and ladders.
        const INSTRUMENT: usize = 512;
        /// Bytes per participant or account, excluding balances.
        const PARTY: usize = 96;
        let part = |count: u32, bytes: usize| u64::from(count) * bytes as u64;
        part(self.resting_orders, size_of::<Order>() + ORDER)
            + part(self.names, NAME)
            + part(self.trades, size_of::<Trade>())
            + part(self.holdings, Holding::STORED_LEN + 64)
            + part(self.instruments, INSTRUMENT)
            + part(self.sessions, size_of::<Session>() + 32)
            + part(self.participants, PARTY)
            + part(self.accounts, PARTY)
            + part(self.accounts, size_of::<Cash>()) * u64::from(self.currencies)
            + part(self.levels, 48)
    }

    /// Only the limits that affect what is rejected, with the preallocation sizes zeroed. All engines that
    /// execute the same log must agree on these.
    #[must_use]
    pub fn deciding(&self) -> Self {
        Self { levels: 0, events_reserved: 0, ..*self }
    }

    /// The first limit that differs, as its name, its value in `self` and its value in `other`.
    #[must_use]
    pub fn first_difference(&self, other: &Self) -> Option<(&'static str, u32, u32)> {
        let pairs = self.named().into_iter().zip(other.named());
        pairs
            .map(|((name, here, _), (_, there, _))| (name, here, there))
            .find(|(_, here, there)| here != there)
    }

    /// The name, value and maximum of each limit.
    fn named(&self) -> [(&'static str, u32, u32); 11] {
        [
            ("instruments", self.instruments, MAX_INSTRUMENTS),
            ("sessions", self.sessions, MAX_SESSIONS),
            ("resting_orders", self.resting_orders, MAX_RESTING_ORDERS),
            ("names", self.names, MAX_NAMES),
            ("accounts", self.accounts, MAX_ACCOUNTS),
            ("holdings", self.holdings, MAX_HOLDINGS),
            ("participants", self.participants, MAX_PARTICIPANTS),
            ("currencies", self.currencies, MAX_CURRENCIES),
            ("trades", self.trades, MAX_TRADES),
            ("levels", self.levels, MAX_RESTING_ORDERS),
            ("events_reserved", self.events_reserved, MAX_RESTING_ORDERS),
        ]
    }

    /// The limits that concern the ledger.
    pub(crate) fn of_ledger(&self) -> Capacity {
        let Self { participants, accounts, currencies, instruments, holdings, names, .. } = *self;
        Capacity { participants, accounts, currencies, instruments, holdings, names }
    }

    /// The maximum number of open orders since rules version 3. Their ClOrdIDs cannot be evicted, so they may
    /// fill at most half of the ClOrdID table.
    pub(crate) fn most_open_orders(&self) -> u32 {
        self.resting_orders.min(self.names / 2)
    }

    /// Whether all limits are in range.
    pub fn check(&self) -> Result<(), LimitsError> {
        for (name, asked, max) in self.named() {
            if asked == 0 || asked > max {
                return Err(LimitsError { name, asked, max });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_limits_can_be_granted() {
        assert_eq!(Limits::default().check(), Ok(()));
    }

    #[test]
    fn each_limit_has_the_name_of_its_field() {
        let mut limits = Limits::default();
        for (value, limit) in (1..).zip(EngineLimit::ALL) {
            limits.set(limit, value);
        }
        for (value, limit) in (1..).zip(EngineLimit::ALL) {
            assert_eq!(limits.get(limit), value);
            assert!(limits.named().iter().any(|(name, found, _)| (*name, *found) == (limit.name(), value)));
        }
        assert!((250..400).contains(&(Limits::default().memory() >> 20)), "MiB");
    }

    #[test]
    fn a_limit_of_zero_or_above_the_maximum_is_refused() {
        let none = Limits { names: 0, ..Limits::default() };
        assert_eq!(none.check(), Err(LimitsError { name: "names", asked: 0, max: MAX_NAMES }));
        let many = Limits { resting_orders: MAX_RESTING_ORDERS + 1, ..Limits::default() };
        assert!(many.check().is_err_and(|rejected| rejected.name == "resting_orders"));
    }
}
