//! The capacity of the ledger's tables, and the largest amounts.

use exchange_messages::{Money, Qty};

/// Upper limit of [`Capacity::names`].
pub const MAX_NAMES: u32 = 1 << 28;

/// Upper limit of [`Capacity::accounts`].
pub const MAX_ACCOUNTS: u32 = 1 << 20;

/// Upper limit of [`Capacity::holdings`].
pub const MAX_HOLDINGS: u32 = 1 << 24;

/// Upper limit of [`Capacity::participants`].
pub const MAX_PARTICIPANTS: u32 = 1 << 20;

/// Upper limit of [`Capacity::currencies`].
pub const MAX_CURRENCIES: u32 = 1 << 8;

/// The most money of one currency that the ledger can hold.
pub const MAX_MONEY: Money = Money(1 << 100);

/// The most shares of one instrument that the ledger can hold.
pub const MAX_SHARES: Qty = Qty(1 << 60);

/// The number of account slots is this factor times [`Capacity::names`].
pub(crate) const PLACES_PER_NAME: u32 = 16;

/// The maximum number of account slots.
const MOST_PLACES: u32 = 1 << 27;

/// The sizes of the ledger's tables. They decide what is rejected, so a replay needs the same ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capacity {
    /// The exclusive upper bound on participant ids.
    pub participants: u32,
    /// The exclusive upper bound on configured accounts' ids.
    pub accounts: u32,
    /// The exclusive upper bound on currency ids.
    pub currencies: u32,
    /// The exclusive upper bound on the ids of instruments whose shares can be deposited.
    pub instruments: u32,
    /// The maximum number of holdings.
    pub holdings: u32,
    /// How many idempotency keys are retained, and how many holds can be open.
    pub names: u32,
}

impl Capacity {
    /// The number of slots for opened accounts. An account takes one, plus one for each currency beyond its first.
    pub fn account_slots(&self) -> u32 {
        self.names.saturating_mul(PLACES_PER_NAME).min(MOST_PLACES)
    }
}
