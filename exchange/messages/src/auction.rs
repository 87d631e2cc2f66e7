//! Volatility controls: price corridors and the timing of auction call phases. Since rules version 6; see
//! `docs/reference/matching.md`, sections 3 and 5.

use crate::{InstrumentId, Price};
use twox_hash::XxHash3_64;
use wire::{Chain, Nanos};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The maximum deviation from a reference price, in basis points; 0 for no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(transparent)]
pub struct Corridor(pub u16);

impl Corridor {
    /// A hundred percent.
    pub const WIDEST: Self = Self(10_000);

    /// Returns the lowest and highest prices in the corridor around `reference`. Without a reference price,
    /// the range is unbounded.
    #[must_use]
    pub const fn around(self, reference: Price) -> (Price, Price) {
        if self.0 == 0 || reference.0 == 0 {
            return (Price(0), Price(i64::MAX));
        }
        let distance = reference.0 * self.0 as i64 / Self::WIDEST.0 as i64;
        (Price(reference.0 - distance), Price(reference.0 + distance))
    }
}

/// An instrument's price corridors and auction timing. A value of 0 disables the setting.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct PriceControls {
    /// Limits continuous trades to a range around the last auction price.
    pub static_corridor: Corridor,
    /// Limits continuous trades to a range around the reference price that applied before the current
    /// command.
    pub dynamic_corridor: Corridor,
    /// An auction is extended if its price would fall outside this range around the reference price.
    pub auction_corridor: Corridor,
    /// The maximum number of times that an auction's call phase is extended.
    pub extensions: u8,
    /// Reserved; written as zero.
    pub reserved: u8,
    /// The length of the auction call phase that a volatility interruption starts, in milliseconds.
    pub interruption_ms: u32,
    /// The time by which each extension prolongs an auction's call phase, in milliseconds.
    pub extension_ms: u32,
    /// The maximum random delay added to the scheduled end of a call phase, in milliseconds.
    pub random_end_ms: u32,
}

impl PriceControls {
    /// The upper limit for each duration setting: one hour.
    pub const MAX_MS: u32 = 3_600_000;

    /// What an instrument is given if its listing names no protection. A collar would not do, since it cancels a
    /// stop in a gap.
    pub const FALLBACK: Self = Self {
        static_corridor: Corridor(0),
        dynamic_corridor: Corridor(1_000),
        auction_corridor: Corridor(0),
        extensions: 0,
        reserved: 0,
        interruption_ms: 120_000,
        extension_ms: 0,
        random_end_ms: 0,
    };

    /// Whether a price corridor is set that can interrupt continuous trading.
    #[must_use]
    pub const fn interrupts(&self) -> bool {
        self.static_corridor.0 != 0 || self.dynamic_corridor.0 != 0
    }

    /// Whether all values are in range, and interruptions and extensions have a non-zero duration if enabled.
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

    /// The pseudo-random delay added to the end of a call phase. It is seeded by the chain hash of the
    /// command that schedules the end. Traders never see that hash, but every replay reproduces it.
    #[must_use]
    pub fn random_delay(&self, chain: Chain, instrument: InstrumentId) -> Nanos {
        let random = XxHash3_64::oneshot_with_seed(chain.0, &instrument.0.to_le_bytes());
        Nanos(random % (Nanos::from_millis(self.random_end_ms.into()).0 + 1))
    }

    /// The longest that a call phase can run past its scheduled end, including all extensions.
    #[must_use]
    pub const fn longest_delay(&self) -> Nanos {
        let (extension, random) = (self.extension_ms as u64, self.random_end_ms as u64);
        Nanos::from_millis(random + self.extensions as u64 * (extension + random))
    }
}

/// Why an auction's call phase was given a new end time.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[non_exhaustive]
#[repr(u8)]
pub enum CallReason {
    /// A trade would have occurred outside a price corridor.
    VolatilityInterruption = 1,
    /// The auction's scheduled time was reached, and the random delay has begun.
    RandomEnd = 2,
    /// The auction price would lie outside the auction corridor.
    PriceExtension = 3,
    /// Market orders would stay unfilled.
    MarketOrderExtension = 4,
}

impl CallReason {
    /// A human-readable description of the reason.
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

/// Tells when an auction's call phase will end automatically. It is attached to a `PhaseChanged` event. For a
/// volatility interruption, that event is a real phase change. Otherwise it only carries this attachment, and
/// its old and new phases are equal.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct Call {
    /// The reason.
    pub reason: CallReason,
    /// The number of extensions so far.
    pub extensions: u8,
    /// The earliest time at which the call phase can end. This may be disclosed to traders.
    pub earliest: Nanos,
    /// The call phase ends at the first command whose timestamp is at or after this time. Traders must not
    /// learn this time in advance.
    pub ends: Nanos,
}
