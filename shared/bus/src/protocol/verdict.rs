//! The result of checking a datagram's checksums, which all nodes of a process share.

use std::sync::atomic::{AtomicU8, Ordering};

const UNKNOWN: u8 = 0;
const INTACT: u8 = 1;
const DAMAGED: u8 = 2;

/// Whether a datagram has a damaged frame. It travels with the bytes: the first reader that needs to know checks them, and no other.
#[derive(Debug, Default)]
pub struct Verdict(AtomicU8);

impl Verdict {
    /// For bytes whose checksums this process has computed.
    pub(crate) const fn intact() -> Self {
        Self(AtomicU8::new(INTACT))
    }

    /// The verdict. `check` is called if there is none yet.
    pub fn is_damaged(&self, check: impl FnOnce() -> bool) -> bool {
        // Two threads that check at once find the same.
        match self.0.load(Ordering::Relaxed) {
            UNKNOWN => {
                let is_damaged = check();
                self.0.store(if is_damaged { DAMAGED } else { INTACT }, Ordering::Relaxed);
                is_damaged
            }
            known => known == DAMAGED,
        }
    }
}
