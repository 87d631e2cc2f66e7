//! Shows the progress of a long command on standard error, if that is a terminal.
//!
//! A process runs one command, so the count is global. The loops that do the work call [`advance`], and need not know
//! whether they run in a command or in a node.

#![forbid(unsafe_code)]

use indicatif::{HumanCount, ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::io::{self, LineWriter, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// A command that is faster than this shows nothing.
const DELAY: Duration = Duration::from_secs(1);
const REDRAW_INTERVAL: Duration = Duration::from_millis(100);

static DONE: AtomicU64 = AtomicU64::new(0);

/// Counts finished units of work.
#[inline]
pub fn advance(units: u64) {
    DONE.fetch_add(units, Ordering::Relaxed);
}

/// Runs `work`, and meanwhile shows what it is `doing`, for how long, and how many `units` it has finished. It must write
/// its output to the writer that it gets, which keeps that output apart from the line of progress.
pub fn show<T>(doing: &str, units: &str, out: &mut dyn Write, work: impl FnOnce(&mut dyn Write) -> T) -> T {
    let style =
        ProgressStyle::with_template("{spinner} {elapsed} {wide_msg}").expect("the template is valid");
    let (bar, (finished, has_finished)) = (&ProgressBar::hidden().with_style(style), channel::<()>());
    let result = std::thread::scope(|scope| {
        scope.spawn(move || {
            let is_running = |wait| has_finished.recv_timeout(wait) == Err(RecvTimeoutError::Timeout);
            if is_running(DELAY) {
                bar.set_draw_target(ProgressDrawTarget::stderr());
            }
            while !bar.is_hidden() && is_running(REDRAW_INTERVAL) {
                bar.set_message(match DONE.load(Ordering::Relaxed) {
                    0 => doing.to_owned(),
                    done => format!("{doing}: {} {units}", HumanCount(done)),
                });
                bar.tick();
            }
        });
        let _finished = finished;
        work(&mut LineWriter::new(AboveBar { bar, out }))
    });
    bar.finish_and_clear();
    result
}

/// Removes the line of progress while it writes.
struct AboveBar<'a> {
    bar: &'a ProgressBar,
    out: &'a mut dyn Write,
}

impl Write for AboveBar<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bar.suspend(|| self.out.write_all(bytes).and_then(|()| self.out.flush())).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
