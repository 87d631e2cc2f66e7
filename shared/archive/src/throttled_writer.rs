//! A writer that sleeps at regular intervals, for long CPU-bound work that runs alongside real-time threads.
//!
//! Without the pauses, the kernel first starves the worker and then runs it for 50 ms at a stretch, which
//! stalls the real-time threads.

use std::io::{self, Write};
use std::time::Duration;

/// The number of bytes written between pauses. Compressing or decompressing and hashing this much takes under
/// a millisecond.
const BYTES_PER_PAUSE: usize = 1 << 17;

/// The duration of a pause.
const PAUSE: Duration = Duration::from_micros(500);

/// Forwards writes to `W`, pausing briefly after every 128 KiB.
#[derive(Debug)]
pub struct ThrottledWriter<W, P = fn()> {
    to: W,
    pause: P,
    since: usize,
}

impl<W: Write> ThrottledWriter<W> {
    /// Wraps a writer.
    pub fn new(to: W) -> Self {
        Self { to, pause: || std::thread::park_timeout(PAUSE), since: 0 }
    }
}

impl<W: Write, P: FnMut()> Write for ThrottledWriter<W, P> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.to.write(&bytes[..bytes.len().min(BYTES_PER_PAUSE)])?;
        self.since += written;
        if self.since >= BYTES_PER_PAUSE {
            self.since = 0;
            (self.pause)();
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_a_pause_after_each_portion_however_it_is_written() {
        for piece in [7, 5_000, BYTES_PER_PAUSE, 10 * BYTES_PER_PAUSE] {
            let (mut to, mut pauses) = (Vec::new(), 0);
            let bytes: Vec<u8> = (0..10 * BYTES_PER_PAUSE).map(|n| n.to_le_bytes()[0]).collect();
            let mut unhurried = ThrottledWriter { to: &mut to, pause: || pauses += 1, since: 0 };
            bytes.chunks(piece).for_each(|piece| unhurried.write_all(piece).unwrap());
            assert_eq!(to, bytes);
            assert!((9..=10).contains(&pauses), "{pauses} pauses with pieces of {piece}");
        }
    }
}
