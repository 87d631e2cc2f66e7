//! What keeps a market orderly: price corridors, and the timing of auctions (docs/internals/matching.md, sections 3 and 5). Rules 6.

use crate::{Chain, InstrumentId, Nanos, Price};
use twox_hash::XxHash3_64;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// How far a price may lie from a reference price, in hundredths of a percent; 0 for any distance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(transparent)]
pub struct Corridor(pub u16);

impl Corridor {
    /// A hundred percent.
    pub const WIDEST: Self = Self(10_000);

    /// The lowest and the highest price within it. Without a reference price, all prices are.
    #[must_use]
    pub const fn around(self, reference: Price) -> (Price, Price) {
        if self.0 == 0 || reference.0 == 0 {
            return (Price(0), Price(i64::MAX));
        }
        let distance = reference.0 * self.0 as i64 / Self::WIDEST.0 as i64;
        (Price(reference.0 - distance), Price(reference.0 + distance))
    }
}

/// An instrument's corridors, and how its auctions end. Each is off at 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct PriceControls {
    /// Around the price of the last auction: no continuous trade lies outside.
    pub static_corridor: Corridor,
    /// Around the reference price before a command: no continuous trade lies outside.
    pub dynamic_corridor: Corridor,
    /// Around the reference price: an auction with a price outside is extended.
    pub auction_corridor: Corridor,
    /// How often a call is extended at most.
    pub extensions: u8,
    /// Zero.
    pub reserved: u8,
    /// The length of the call after a volatility interruption, in milliseconds.
    pub interruption_ms: u32,
    /// The length of an extension, in milliseconds.
    pub extension_ms: u32,
    /// A call ends at a random moment within so many milliseconds after its time.
    pub random_end_ms: u32,
}

impl PriceControls {
    /// The longest of the durations: an hour.
    pub const MAX_MS: u32 = 3_600_000;

    /// Whether continuous trading has a corridor.
    #[must_use]
    pub const fn interrupts(&self) -> bool {
        self.static_corridor.0 != 0 || self.dynamic_corridor.0 != 0
    }

    /// Whether the values are in range, and interruptions and extensions have a length.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let corridors = [self.static_corridor, self.dynamic_corridor, self.auction_corridor];
        corridors.iter().all(|corridor| corridor.0 <= Corridor::WIDEST.0)
            && [self.interruption_ms, self.extension_ms, self.random_end_ms]
                .iter()
                .all(|ms| *ms <= Self::MAX_MS)
            && (!self.interrupts() || self.interruption_ms > 0)
            && (self.extensions == 0 || self.extension_ms > 0)
            && self.reserved == 0
    }

    /// By how much a call outlasts its time. It follows from the chain of the command that sets the time, which members never see and
    /// every replay has.
    #[must_use]
    pub fn random_delay(&self, chain: Chain, instrument: InstrumentId) -> Nanos {
        let random = XxHash3_64::oneshot_with_seed(chain.0, &instrument.0.to_le_bytes());
        Nanos(random % (Nanos::from_millis(self.random_end_ms.into()).0 + 1))
    }

    /// The most by which a call outlasts its time, with all extensions.
    #[must_use]
    pub const fn longest_delay(&self) -> Nanos {
        let (extension, random) = (self.extension_ms as u64, self.random_end_ms as u64);
        Nanos::from_millis(random + self.extensions as u64 * (extension + random))
    }
}

/// Why a call has a new end.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[non_exhaustive]
#[repr(u8)]
pub enum CallReason {
    /// A trade would have left a corridor.
    VolatilityInterruption = 1,
    /// The calendar's time for the auction has come.
    RandomEnd = 2,
    /// The auction price would lie outside the auction corridor.
    PriceExtension = 3,
    /// Market orders would stay unfilled.
    MarketOrderExtension = 4,
}

impl CallReason {
    /// For people.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::VolatilityInterruption => "volatility interruption",
            Self::RandomEnd => "random end",
            Self::PriceExtension => "price monitoring extension",
            Self::MarketOrderExtension => "market order extension",
        }
    }
}

/// When a call ends by itself. It is attached to a `PhaseChanged`, whose phase is the one before unless trading was interrupted.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Call {
    /// The reason.
    pub reason: CallReason,
    /// How often the call was extended.
    pub extensions: u8,
    /// The call ends no sooner. Members may know this.
    pub earliest: Nanos,
    /// The call ends with the first command at or after this time. Members must not learn it in advance.
    pub ends: Nanos,
}
