//! The time at which a request reached its gateway, as a frame's header records it. Since rules version 10.
//!
//! Sequencing overwrites the header's timestamp, so the gateway writes the arrival into the header's last
//! five reserved bytes. It gives that time by the log's clock, not by its own. The difference to the frame's
//! timestamp is then the request's *age*, on which all engines agree without reading a clock.

use crate::{FrameHeader, Nanos, prelude};
use zerocopy::FromBytes;

/// The arrival is stored in units of 2²⁰ ns, about a millisecond, so that engines need no division.
const UNIT_BITS: u32 = 20;
/// The number of stored bits. The value wraps around every 36 years.
const STORED_BITS: u32 = 40;

impl FrameHeader {
    /// Records that the frame's requests arrived at `arrival`, by the log's clock. The frame then needs a new
    /// checksum.
    #[inline]
    pub fn set_arrival(&mut self, arrival: Nanos) {
        let [a, b, c, d, e, ..] = (arrival.0 >> UNIT_BITS).to_le_bytes();
        self.reserved[1..].copy_from_slice(&[a, b, c, d, e]);
    }

    /// How long the requests of a sequenced frame took from their arrival to their timestamp, to within about
    /// a millisecond. The age is 0 if the gateway gave no arrival, or if the log's time has since been reset
    /// to before it.
    #[inline]
    #[must_use]
    pub fn age(&self) -> Nanos {
        let [_, a, b, c, d, e] = self.reserved;
        let arrival = u64::from_le_bytes([a, b, c, d, e, 0, 0, 0]);
        let units = ({ self.timestamp }.0 >> UNIT_BITS).wrapping_sub(arrival) & ((1 << STORED_BITS) - 1);
        let is_negative = units >> (STORED_BITS - 1) != 0;
        Nanos(if arrival == 0 || is_negative { 0 } else { units << UNIT_BITS })
    }
}

/// Records the arrival in an unsequenced frame, and updates its checksum. `in_log_time` converts the frame's
/// timestamp, which is still the time of arrival by the gateway's clock.
///
/// # Panics
/// If `frame` is shorter than a header.
#[inline]
pub fn write(frame: &mut [u8], in_log_time: impl FnOnce(Nanos) -> Nanos) {
    let (header, _) = FrameHeader::mut_from_prefix(frame).expect("a frame is at least a header long");
    header.set_arrival(in_log_time(header.timestamp));
    prelude::seal(frame);
}

#[cfg(test)]
mod tests {
    use super::*;
    use zerocopy::FromZeros;

    fn age_in_millis(arrival: Option<u64>, timestamp: u64) -> u64 {
        let mut header = FrameHeader { timestamp: Nanos(timestamp), ..FrameHeader::new_zeroed() };
        arrival.into_iter().for_each(|arrival| header.set_arrival(Nanos(arrival)));
        header.age().0 / Nanos::MILLI.0
    }

    #[test]
    fn the_age_is_exact_to_a_millisecond_even_where_the_stored_value_wraps() {
        let wrap = 1 << (UNIT_BITS + STORED_BITS);
        for arrival in [Nanos::SECOND.0, 1_800_000_000 * Nanos::SECOND.0, 2 * wrap - Nanos::SECOND.0] {
            assert!(age_in_millis(Some(arrival), arrival + 15 * Nanos::SECOND.0).abs_diff(15_000) <= 2);
        }
    }

    #[test]
    fn a_frame_has_no_age_if_its_arrival_is_missing_or_in_the_future() {
        let now = 1_800_000_000 * Nanos::SECOND.0;
        assert_eq!(age_in_millis(None, now), 0);
        assert_eq!(age_in_millis(None, 100 * Nanos::SECOND.0), 0);
        assert_eq!(age_in_millis(Some(now + 30 * Nanos::SECOND.0), now), 0);
        assert_eq!(age_in_millis(Some(now + 365 * 86_400 * Nanos::SECOND.0), now), 0);
    }
}
