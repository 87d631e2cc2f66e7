//! What an operator sees of a long run: each event with its time, and a line now and then if nothing happens.

use node::Clock;
use std::io::Write;
use wire::Nanos;

/// The longest time without a line.
const INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);

/// Prints how far a run is.
pub(super) struct Progress<'a> {
    out: &'a mut dyn Write,
    clock: Clock,
    began: Nanos,
    next: Nanos,
}

impl<'a> Progress<'a> {
    pub(super) fn new(out: &'a mut dyn Write, clock: Clock) -> Self {
        let began = clock.now();
        Self { out, clock, began, next: began.saturating_add(INTERVAL) }
    }

    pub(super) fn line(&mut self, text: &str) -> std::io::Result<()> {
        let now = self.clock.now();
        self.next = now.saturating_add(INTERVAL);
        writeln!(self.out, "{:>5} s: {text}", now.since(self.began).0 / Nanos::SECOND.0)
    }

    /// Prints a line if there was none for a while.
    pub(super) fn now_and_then(&mut self, text: impl FnOnce() -> String) -> std::io::Result<()> {
        if self.clock.now() < self.next { Ok(()) } else { self.line(&text()) }
    }
}
