//! Counts the current day's trades for the operator's overview.

use exchange_messages::CurrencyId;
use persist::{Malformed, Persist, Reader};
use std::collections::BTreeMap;
use wire::Nanos;

/// The number of trades, their value and their fees.
pub(crate) type Figures = [i128; 3];

/// The trades of one day in UTC, by quote currency. A bust or correction counts on the day on which it is made.
#[derive(Clone, Debug, Default)]
pub struct Turnover {
    day: u64,
    figures: BTreeMap<CurrencyId, (i128, i128, i128)>,
}

fn day_of(at: Nanos) -> u64 {
    at.0 / (86_400 * Nanos::SECOND.0)
}

impl Turnover {
    pub(crate) fn add(&mut self, at: Nanos, currency: CurrencyId, [trades, value, fees]: Figures) {
        if std::mem::replace(&mut self.day, day_of(at)) != self.day {
            self.figures.clear();
        }
        let sums = self.figures.entry(currency).or_default();
        *sums = (sums.0 + trades, sums.1 + value, sums.2 + fees);
    }

    /// The figures of the day that contains `now`.
    pub fn today(&self, now: Nanos, currency: CurrencyId) -> Figures {
        self.figures.get(&currency).filter(|_| self.day == day_of(now)).map_or([0; 3], |sums| (*sums).into())
    }
}

impl Persist for Turnover {
    fn save(&self, to: &mut Vec<u8>) {
        self.day.save(to);
        self.figures.save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { day: from.read()?, figures: from.read()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_figures_begin_anew_at_midnight() {
        let (mut turnover, euro, hour) =
            (Turnover::default(), CurrencyId(1), |count: u64| Nanos(count * 3_600 * Nanos::SECOND.0));
        turnover.add(hour(1), euro, [1, 100, 2]);
        turnover.add(hour(23), euro, [1, 50, 1]);
        assert_eq!([turnover.today(hour(23), euro), turnover.today(hour(24), euro)], [[2, 150, 3], [0; 3]]);
        turnover.add(hour(25), euro, [1, 7, 0]);
        assert_eq!(turnover.today(hour(26), euro), [1, 7, 0]);
    }
}
