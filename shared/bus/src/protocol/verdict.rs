//! Caches a datagram's validation results, so that nodes sharing a process do not repeat the checks.

use std::sync::atomic::{AtomicU8, Ordering};

/// The lazily computed validation results stored with a datagram. The first reader that needs a check runs
/// it; later readers reuse the result.
#[derive(Debug, Default)]
pub struct Verdict {
    is_damaged: Finding,
    is_chained: Finding,
}

#[derive(Debug, Default)]
struct Finding(AtomicU8);

impl Finding {
    const UNKNOWN: u8 = 0;
    const NO: u8 = 1;
    const YES: u8 = 2;

    fn get_or(&self, check: impl FnOnce() -> bool) -> bool {
        // The race is benign: two threads that run the check concurrently store the same result.
        match self.0.load(Ordering::Relaxed) {
            Self::UNKNOWN => {
                let found = check();
                self.0.store(if found { Self::YES } else { Self::NO }, Ordering::Relaxed);
                found
            }
            known => known == Self::YES,
        }
    }
}

impl Verdict {
    /// Validation results that already mark the datagram as undamaged, so that readers skip the corruption
    /// check. For packets that this process built and checksummed itself.
    pub(crate) const fn intact() -> Self {
        Self {
            is_damaged: Finding(AtomicU8::new(Finding::NO)),
            is_chained: Finding(AtomicU8::new(Finding::UNKNOWN)),
        }
    }

    /// Whether the packet is malformed or has a damaged frame. `check` is called if that is not known yet.
    pub fn is_damaged(&self, check: impl FnOnce() -> bool) -> bool {
        self.is_damaged.get_or(check)
    }

    /// Whether the datagram's frames form an unbroken hash chain. Calls `check` only if the result is not
    /// cached.
    pub(crate) fn is_chained(&self, check: impl FnOnce() -> bool) -> bool {
        self.is_chained.get_or(check)
    }
}
