//! Counts and reports load shedding: the new orders that the gateway rejects while the exchange is overloaded
//! or the engines have diverged.

use cluster::status::Overload;
use node::Metrics;
use node::metrics::{ByLabel, Counter};
use wire::Nanos;

/// Each reason for shedding orders, with its metric label. `None` means that trading is halted because the
/// engines have diverged.
const REASONS: [(Option<Overload>, &str); 6] = [
    (None, "halted"),
    (Some(Overload::Leaderless), "no_leader"),
    (Some(Overload::Loggers), "loggers_behind"),
    (Some(Overload::Engine), "engine_behind"),
    (Some(Overload::Successor), "successor_behind"),
    (Some(Overload::Gateway), "gateway_full"),
];

/// Counts the new orders rejected because of overload or a halt, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ShedOrders([u64; REASONS.len()]);

impl ShedOrders {
    /// Counts one rejected order. A `reason` of `None` means that trading is halted.
    pub fn add(&mut self, reason: Option<Overload>) {
        let at = REASONS.iter().position(|(known, _)| *known == reason);
        self.0[at.expect("every reason stands in the table, as the test shows")] += 1;
    }

    fn main_reason_since(&self, before: &Self) -> Option<Overload> {
        REASONS[(0..REASONS.len()).max_by_key(|at| self.0[*at] - before.0[*at])?].0
    }

    /// The total number of rejected orders, for all reasons.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.iter().sum()
    }
}

/// Reports rejected new orders: immediately in the metrics, and at most once per second as a warning.
#[derive(Clone, Debug, Default)]
pub struct ShedReporter {
    counters: [Counter; REASONS.len()],
    counted: ShedOrders,
    /// The counts as of the last warning.
    logged: ShedOrders,
    logged_at: Nanos,
}

/// The minimum interval between two warnings about rejected orders.
const LOG_INTERVAL: Nanos = Nanos::SECOND;

impl ShedReporter {
    /// Registers the counters.
    #[must_use]
    pub fn registered_in(metrics: &Metrics) -> Self {
        let all = ByLabel::<Counter>::default();
        metrics.add(
            "lockstep_gateway_orders_shed",
            "New requests rejected at the gateway since engines differ (halted), no sequencer leads (no_leader), the loggers, the hot engine or \
             its successor are behind, or too many commands of this gateway are in flight (gateway_full)",
            all.clone(),
        );
        let counters = REASONS.map(|(_, reason)| all.get_or_create_owned(&[("reason", reason)]));
        Self { counters, ..Self::default() }
    }

    /// Updates the metrics, and logs a warning if one is due. `shed` holds the totals since the process
    /// started.
    pub fn publish(&mut self, now: Nanos, shed: &ShedOrders) {
        if *shed != self.logged && now.since(self.logged_at) >= LOG_INTERVAL {
            let why = shed
                .main_reason_since(&self.logged)
                .map_or_else(|| "engines differ".to_owned(), |why| why.to_string());
            tracing::warn!(
                refused = shed.total() - self.logged.total(),
                why,
                "the gateway rejects new requests"
            );
            (self.logged, self.logged_at) = (*shed, now);
        }
        if self.counted != *shed {
            for ((counter, total), counted) in self.counters.iter().zip(shed.0).zip(self.counted.0) {
                counter.inc_by(total - counted);
            }
            self.counted = *shed;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_has_a_counter_of_its_own() {
        use Overload::{Engine, Gateway, Leaderless, Loggers, Successor};
        let mut shed = ShedOrders::default();
        let mut reporter = ShedReporter::default();
        let reasons = [None, Some(Leaderless), Some(Loggers), Some(Engine), Some(Successor), Some(Gateway)];
        reasons.into_iter().for_each(|why| shed.add(why));
        reporter.publish(Nanos(0), &shed);
        shed.add(Some(Engine));
        reporter.publish(Nanos(0), &shed);
        reporter.publish(Nanos(0), &shed);
        assert_eq!((shed.total(), shed.main_reason_since(&ShedOrders::default())), (7, Some(Engine)));
        assert_eq!(reporter.counters.map(|counter| counter.get()), [1, 1, 1, 2, 1, 1]);
    }
}
