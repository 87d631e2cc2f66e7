//! A wrapper for standard output that recognizes a closed pipe, as in `lockstep status | head`, so that it is
//! not reported as a failure.

use std::fmt;
use std::io::{self, ErrorKind, StdoutLock, Write};

/// Standard output, locked.
#[derive(Debug)]
pub struct Stdout(StdoutLock<'static>);

/// The reader of standard output has closed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct OutputClosed;

impl fmt::Display for OutputClosed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the output is closed")
    }
}

impl std::error::Error for OutputClosed {}

/// Locks standard output.
#[must_use]
pub fn stdout() -> Stdout {
    Stdout(io::stdout().lock())
}

/// Whether `error` was caused by the reader closing standard output. A broken pipe anywhere else is a real
/// failure and returns false.
#[must_use]
pub fn is_output_closed(error: &anyhow::Error) -> bool {
    let is_closed = |cause: &&(dyn std::error::Error + 'static)| {
        let inner = cause.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        inner.is_some_and(|inner| inner.is::<OutputClosed>())
    };
    error.chain().any(|cause| is_closed(&cause))
}

fn mark_closed(error: io::Error) -> io::Error {
    if error.kind() == ErrorKind::BrokenPipe {
        io::Error::new(ErrorKind::BrokenPipe, OutputClosed)
    } else {
        error
    }
}

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map_err(mark_closed)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(mark_closed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::Context;

    #[test]
    fn a_closed_standard_output_is_distinguished_from_other_broken_pipes() {
        let pipe = || io::Error::from(ErrorKind::BrokenPipe);
        let closed = Err::<(), _>(mark_closed(pipe())).context("cannot print").unwrap_err();
        assert!(is_output_closed(&closed), "{closed:#}");
        let failure = Err::<(), _>(pipe()).context("cannot send").unwrap_err();
        assert!(!is_output_closed(&failure), "{failure:#}");
        let full = mark_closed(io::Error::from(ErrorKind::StorageFull));
        assert_eq!(full.kind(), ErrorKind::StorageFull);
    }
}
