//! A bounded queue between a node's threads and standard error, so that a full pipe or a stalled disk drops
//! log lines instead of blocking the node.

use std::io::{self, Write};
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// The queue's capacity, enough for about 20,000 typical lines. Lines that do not fit are dropped.
const CAPACITY_BYTES: usize = 4 << 20;
/// How long an exiting process or a panicking thread waits for queued lines to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

static QUEUE: OnceLock<LogQueue> = OnceLock::new();

#[derive(Debug, Default)]
struct LogQueue {
    state: Mutex<State>,
    /// Notified when lines are queued and when a write completes.
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    lines: Vec<u8>,
    is_writing: bool,
    dropped: u64,
}

impl LogQueue {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, line: &[u8]) {
        let mut state = self.lock();
        if state.lines.len() + line.len() > CAPACITY_BYTES {
            state.dropped += 1;
            return;
        }
        state.lines.extend_from_slice(line);
        let is_waiting = !state.is_writing;
        drop(state);
        if is_waiting {
            self.changed.notify_all();
        }
    }

    /// Waits for lines and writes them without holding the lock. Returns the total number of lines dropped so
    /// far, or 0 if this write failed.
    fn write_next(&self, to: &mut impl Write) -> u64 {
        let waited = self.changed.wait_while(self.lock(), |state| state.lines.is_empty());
        let mut state = waited.unwrap_or_else(PoisonError::into_inner);
        let lines = std::mem::take(&mut state.lines);
        state.is_writing = true;
        drop(state);
        // Write each line separately, so that lines from processes that share a pipe are not interleaved.
        let failed =
            lines.split_inclusive(|byte| *byte == b'\n').filter(|line| to.write_all(line).is_err()).count();
        let mut state = self.lock();
        state.is_writing = false;
        state.dropped += failed as u64;
        self.changed.notify_all();
        // Do not report drops after a failed write. The warning would fail too, and trigger another warning
        // in an endless loop.
        if failed == 0 { state.dropped } else { 0 }
    }

    fn flush(&self) {
        let is_pending = |state: &mut State| state.is_writing || !state.lines.is_empty();
        drop(self.changed.wait_timeout_while(self.lock(), FLUSH_TIMEOUT, is_pending));
    }
}

/// Starts the writer thread and routes all further lines through the queue. Idempotent.
pub(crate) fn start() -> io::Result<()> {
    if QUEUE.set(LogQueue::default()).is_err() {
        return Ok(());
    }
    let queue = QUEUE.wait();
    let write = move || {
        let mut reported = 0;
        loop {
            let dropped = queue.write_next(&mut io::stderr());
            if dropped > reported {
                let lines = dropped - std::mem::replace(&mut reported, dropped);
                tracing::warn!(
                    lines,
                    "log lines were dropped, because standard error did not accept them in time"
                );
            }
        }
    };
    std::thread::Builder::new().name("log".to_owned()).spawn(write).map(drop)
}

/// Waits up to `FLUSH_TIMEOUT` for the queued lines to be written.
pub(crate) fn flush() {
    QUEUE.get().inspect(|queue| queue.flush());
}

/// The number of lines that this process has dropped.
pub(crate) fn dropped_lines() -> u64 {
    QUEUE.get().map_or(0, |queue| queue.lock().dropped)
}

/// Writes to standard error, through the queue once it has been started. Each call to `write` must be one
/// line.
pub(crate) struct LineWriter;

impl Write for LineWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match QUEUE.get() {
            Some(queue) => queue.push(line),
            None => io::stderr().write_all(line)?,
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_beyond_the_capacity_are_counted_and_the_others_are_written_whole_and_in_order() {
        let queue = LogQueue::default();
        let line = |number: usize| format!("{number:>1023}\n");
        let fitting = CAPACITY_BYTES / 1024;
        (0..fitting + 7).for_each(|number| queue.push(line(number).as_bytes()));
        let mut written = Vec::new();
        assert_eq!(queue.write_next(&mut written), 7);
        queue.push(b"later\n");
        queue.write_next(&mut written);
        assert!(written == ((0..fitting).map(line).collect::<String>() + "later\n").as_bytes());
    }
}
