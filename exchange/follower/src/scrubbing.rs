//! Finds damage in the files that a follower derives from the events, while the events to repair it still
//! exist.

use crate::{EventPosition, Follower, Received, View};
use node::Started;
use std::io;
use std::time::Duration;

/// The `nice` value of the thread.
const NICE: i32 = 15;
/// The rate limit charges at least this many bytes per read, because a shorter read takes the disk just as
/// long.
const MIN_COST: u64 = 16 << 10;
/// A replay fails if this many polls in a row return no events. An idle follower polls several times a
/// second, so this gives a lagging logger time to catch up.
const MAX_QUIET: u32 = 100;
/// The pause between two passes.
const PAUSE: Duration = Duration::from_secs(60);

/// Starts a thread that calls `pass` repeatedly until shutdown.
///
/// Before each read, `pass` must call the given throttle with the read's length. The throttle sleeps to
/// enforce `log.scrub_rate`, and returns `false` if the pass should stop reading.
///
/// # Errors
/// The thread cannot be started.
pub fn start_scrubber(
    started: &Started,
    mut pass: impl FnMut(&mut dyn FnMut(u64) -> bool) + Send + 'static,
) -> io::Result<()> {
    let (rate, shutdown) = (started.description.log.scrub_rate, started.shutdown.clone());
    let work = node::health::inherit(move || {
        node::process::lower_priority(NICE);
        while !shutdown.requested() {
            pass(&mut |bytes| {
                if rate > 0 {
                    std::thread::park_timeout(Duration::from_secs_f64(
                        bytes.max(MIN_COST) as f64 / rate as f64,
                    ));
                }
                rate > 0 && !shutdown.requested()
            });
            std::thread::park_timeout(PAUSE);
        }
    });
    std::thread::Builder::new().name("scrubber".to_owned()).spawn(work).map(drop)
}

/// Replays events from the beginning into `view` until `is_done` returns true. It is checked after each chunk
/// of events.
///
/// # Errors
/// No logger can supply the events, the view fails, or the process is shutting down.
pub fn replay<V: View<Error: Send + Sync>>(
    started: &Started,
    view: &mut V,
    mut is_done: impl FnMut(&mut V) -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let mut follower = Follower::of_node(started, EventPosition::default());
    let mut quiet = 0;
    while !is_done(view)? {
        anyhow::ensure!(!started.shutdown.requested(), "the process is stopping");
        quiet = if follower.receive(view)? == Received::Quiet { quiet + 1 } else { 0 };
        anyhow::ensure!(quiet < MAX_QUIET, "the logger's events end at {}", follower.position().outbound);
    }
    Ok(())
}
