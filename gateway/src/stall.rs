//! Detects that client requests are outstanding and making no progress, whatever the cause.

use wire::Nanos;

/// Reports a stall when a progress counter stays unchanged for `timeout` while work is outstanding.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StallWatch {
    timeout: Nanos,
    /// The counter's last value and when it was first seen, or `None` while nothing is outstanding.
    waiting: Option<(u64, Nanos)>,
    is_stalled: bool,
}

impl StallWatch {
    pub(crate) fn new(timeout: Nanos) -> Self {
        Self { timeout, waiting: None, is_stalled: false }
    }

    /// Records the current value of the progress counter. Pass `None` while nothing is outstanding.
    #[inline]
    pub(crate) fn update(&mut self, now: Nanos, progress: Option<u64>) {
        let unchanged = self.waiting.filter(|(before, _)| Some(*before) == progress);
        self.waiting = unchanged.or(progress.map(|progress| (progress, now)));
        self.is_stalled = self.waiting.is_some_and(|(_, since)| now.since(since) >= self.timeout);
    }

    #[inline]
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wait_without_progress_is_a_stall() {
        let mut watch = StallWatch::new(Nanos(10));
        let steps = [
            (0, None),
            (50, None),
            (55, Some(1)),
            (64, Some(1)),
            (65, Some(1)),
            (66, Some(2)),
            (80, Some(2)),
            (81, None),
        ];
        let stalled = steps.map(|(now, progress)| {
            watch.update(Nanos(now), progress);
            watch.is_stalled()
        });
        assert_eq!(stalled, [false, false, false, false, true, false, true, false]);
    }
}
