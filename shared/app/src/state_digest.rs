//! Hashes a machine's entire serialised state.

use std::hash::Hasher;
use std::io::{self, BufWriter, Write};
use twox_hash::XxHash3_64;
use wire::Digest;

/// Bytes buffered before they are hashed.
const BLOCK: usize = 1 << 14;

/// A writer that hashes its input without storing it.
pub struct Hashing(XxHash3_64);

impl Write for Hashing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// XXH3-64 of what `write` writes.
pub fn digest_of(write: impl FnOnce(&mut BufWriter<Hashing>) -> io::Result<()>) -> io::Result<Digest> {
    let mut to = BufWriter::with_capacity(BLOCK, Hashing(XxHash3_64::new()));
    write(&mut to)?;
    to.flush()?;
    Ok(Digest(to.get_ref().0.finish()))
}
