//! Spreads an operator's [order to found the cluster](node::FoundingOrder) among the supervisors.
//!
//! The order lies on one host, and the supervisor that leads may run on another.

use wire::Nanos;

/// An announced order lapses after this many intervals of the announcements. Otherwise a supervisor that kept
/// running could found the cluster again, long afterwards, when the loggers have lost their disks.
const VALID_INTERVALS: u64 = 10;

/// What one supervisor knows about the order.
#[derive(Debug, Default)]
pub(crate) struct Founding {
    /// Whether the order lies on this supervisor's host.
    pub(crate) is_ordered_here: bool,
    heard_at: Option<Nanos>,
}

impl Founding {
    /// Handles another supervisor's [`cluster::Message::Founding`].
    pub(crate) fn handle_announcement(&mut self, now: Nanos) {
        self.heard_at = Some(now);
    }

    /// Whether the order is in force. `interval` is the time between two announcements.
    pub(crate) fn is_ordered(&self, now: Nanos, interval: Nanos) -> bool {
        self.is_ordered_here || self.heard_at.is_some_and(|at| now.since(at).0 < VALID_INTERVALS * interval.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_from_another_host_lapses_unless_it_is_repeated() {
        let (mut founding, interval) = (Founding::default(), Nanos::from_millis(100));
        assert!(!founding.is_ordered(Nanos(0), interval));
        founding.handle_announcement(Nanos::SECOND);
        assert!(founding.is_ordered(Nanos::from_millis(1_900), interval));
        assert!(!founding.is_ordered(Nanos::from_millis(2_000), interval));
    }
}
