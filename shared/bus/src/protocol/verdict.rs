//! Caches a datagram's validation results and its unpacked form, so that nodes sharing a process do not repeat
//! the work.

use crate::mold;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Mutex, OnceLock};

/// Buffers of unpacked datagrams that are no longer needed. A batch of datagrams is freed at once, so without
/// this the allocator would return their pages to the kernel, and fault them in again for the next batch.
/// Threads only try the lock, so a stalled one delays nobody.
static SPARE_BUFFERS: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());
const MAX_SPARE_BUFFERS: usize = 256;

/// The lazily computed validation results stored with a datagram. The first reader that needs a check runs
/// it; later readers reuse the result.
#[derive(Debug, Default)]
pub struct Verdict {
    is_damaged: Finding,
    is_chained: Finding,
    unpacked: OnceLock<Unpacked>,
}

/// The ordinary form of a datagram with packed messages.
#[derive(Debug)]
struct Unpacked(Vec<u8>);

impl Unpacked {
    fn of(datagram: &[u8]) -> Option<Self> {
        let mut unpacked =
            Self(SPARE_BUFFERS.try_lock().ok().and_then(|mut spare| spare.pop()).unwrap_or_default());
        unpacked.0.clear();
        mold::unpack(datagram, &mut unpacked.0).map(|()| unpacked)
    }
}

impl Drop for Unpacked {
    fn drop(&mut self) {
        if let Some(mut spare) = SPARE_BUFFERS.try_lock().ok().filter(|spare| spare.len() < MAX_SPARE_BUFFERS)
        {
            spare.push(std::mem::take(&mut self.0));
        }
    }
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
            unpacked: OnceLock::new(),
        }
    }

    /// Returns this verdict's datagram as an ordinary packet, which it already is unless its messages are
    /// packed. Returns `None` if they cannot be unpacked.
    #[inline]
    pub fn unpacked<'a>(&'a self, datagram: &'a [u8]) -> Option<&'a [u8]> {
        if mold::packed_blocks(datagram).is_none() {
            return Some(datagram);
        }
        if self.unpacked.get().is_none() {
            // Do not unpack within `get_or_init`, where another node's thread would wait for this one.
            let _ = self.unpacked.set(Unpacked::of(datagram)?);
        }
        self.unpacked.get().map(|unpacked| &unpacked.0[..])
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
