//! The results of checking a datagram, which all nodes of a process share.

use std::sync::atomic::{AtomicU8, Ordering};

/// What is known of a datagram. It travels with the bytes: the first reader that needs to know something checks it, and no other.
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
        // Two threads that check at once find the same.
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
    /// For a packet that this process has written, with its checksums.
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

    /// Whether each of its frames follows the one before. `check` is called if that is not known yet.
    pub(crate) fn is_chained(&self, check: impl FnOnce() -> bool) -> bool {
        self.is_chained.get_or(check)
    }
}
