//! A background thread that removes files once their retention period has expired.

use crate::process::lower_priority;
use crate::{Started, health};
use std::io;
use std::time::Duration;
use wire::Nanos;

/// How often to check for expired files.
const INTERVAL: Duration = Duration::from_secs(60);
/// The `nice` value of the thread.
const NICE: i32 = 15;

/// Starts a thread that periodically calls `remove` with the retention cutoff time, until shutdown. An error
/// from `remove` is not fatal: the files stay and the removal is retried.
///
/// # Errors
/// The thread cannot be started.
pub fn start(
    started: &Started,
    kept: Nanos,
    mut remove: impl FnMut(Nanos) -> io::Result<()> + Send + 'static,
) -> io::Result<()> {
    let (clock, shutdown) = (started.clock, started.shutdown.clone());
    let work = health::inherit(move || {
        lower_priority(NICE);
        let mut last_error = None;
        while !shutdown.requested() {
            let before = Nanos(clock.now().0.saturating_sub(kept.0));
            let error = remove(before).err().map(|error| error.to_string());
            if let Some(error) = error.as_ref().filter(|error| last_error.as_ref() != Some(*error)) {
                tracing::warn!("old files stay on this disk: {error}");
            }
            health::current().set_archive_failing("retention", error.is_some());
            last_error = error;
            std::thread::park_timeout(INTERVAL);
        }
    });
    std::thread::Builder::new().name("retention".to_owned()).spawn(work).map(drop)
}
