//! Counts the calls into a service that had no effect, for operators and the simulator.

use std::any::Any;

/// Counts the requests and timers that have failed in one replica of a service. These counts are local, and
/// not part of the replicated state.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Failures {
    /// The number of requests and timers that have panicked.
    pub panics: u64,
    /// The message of the last panic.
    pub last_panic: String,
    /// The number of timers that had no effect, because they panicked or were dropped when an operator
    /// quarantined (skipped) a frame. Unlike with a failed request, no client is notified.
    pub lost_timers: u64,
}

impl Failures {
    pub(crate) fn record_panic(&mut self, panic: &(dyn Any + Send)) {
        let message = panic.downcast_ref::<String>().map(String::as_str);
        let message = message.or_else(|| panic.downcast_ref::<&str>().copied());
        message.unwrap_or("a panic without a message").clone_into(&mut self.last_panic);
        self.panics += 1;
    }
}
