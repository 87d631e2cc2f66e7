//! Notices that clients wait and nothing comes back, whatever the cause.

use wire::Nanos;

/// Watches the progress of what a gateway waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StallWatch {
    timeout: Nanos,
    /// The progress so far, and since when the gateway has waited for more.
    waiting: Option<(u64, Nanos)>,
    is_stalled: bool,
}

impl StallWatch {
    pub(crate) fn new(timeout: Nanos) -> Self {
        Self { timeout, waiting: None, is_stalled: false }
    }

    /// Takes a number that grows with progress; `None` while nothing is awaited.
    pub(crate) fn update(&mut self, now: Nanos, progress: Option<u64>) {
        let unchanged = self.waiting.filter(|(before, _)| Some(*before) == progress);
        self.waiting = unchanged.or(progress.map(|progress| (progress, now)));
        self.is_stalled = self.waiting.is_some_and(|(_, since)| now.since(since) >= self.timeout);
    }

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
