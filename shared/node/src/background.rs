//! Runs background work that is not on the path of any order, but must keep up with the order flow.
//!
//! At a low priority such work delays no order, but it starves while all CPU cores are busy, so it needs
//! normal priority when it falls behind. An unprivileged thread cannot raise its priority after lowering it.
//! The work therefore alternates between the calling thread and a low-priority helper thread.

use crate::health;
use crate::process::{BACKGROUND_NICE, lower_priority};
use std::sync::mpsc::channel;
use std::thread;

/// What one step of background work reports. It determines the priority at which the next step runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The work is keeping up, so the next step runs at a low priority.
    KeepingUp,
    /// The work has fallen behind, so the next step runs at the calling thread's priority.
    Behind,
    /// There is no further step.
    Done,
}

/// Calls `step` repeatedly until it reports `Done` or fails. While it reports `KeepingUp`, it runs on a
/// low-priority helper thread, and otherwise on the calling thread. A panic in `step` propagates to the
/// caller.
///
/// # Errors
/// Returns the first error from `step`.
pub fn run<E: Send, F: FnMut() -> Result<Progress, E> + Send>(mut step: F) -> Result<(), E> {
    thread::scope(|scope| {
        let ((lend, lent), (give_back, returned)) = (channel::<&mut F>(), channel());
        let work = health::inherit(move || {
            lower_priority(BACKGROUND_NICE);
            for step in lent {
                let mut progress = step();
                while matches!(progress, Ok(Progress::KeepingUp)) {
                    progress = step();
                }
                // Hand the closure back to the calling thread. The send cannot fail, because that thread is
                // blocked waiting for it.
                let _ = give_back.send((step, progress));
            }
        });
        let name = thread::current().name().unwrap_or("background").to_owned();
        // If the low-priority helper thread cannot be started, every step runs on the calling thread.
        let has_helper = thread::Builder::new().name(name).spawn_scoped(scope, work).is_ok();
        let (mut step, mut progress) = (&mut step, Ok(Progress::Behind));
        loop {
            match progress? {
                Progress::Done => return Ok(()),
                Progress::KeepingUp if has_helper => {
                    let back = lend.send(step).ok().and_then(|()| returned.recv().ok());
                    // No reply means that the helper thread has panicked. `thread::scope` propagates the
                    // panic when this closure returns.
                    let Some(back) = back else { return Ok(()) };
                    (step, progress) = back;
                }
                Progress::KeepingUp | Progress::Behind => progress = step(),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::Progress::{Behind, Done, KeepingUp};
    use super::*;

    #[test]
    fn work_has_the_callers_priority_whenever_it_is_behind() {
        let nice = || rustix::process::getpriority_process(None).unwrap();
        let (own, mut seen) = (nice(), Vec::new());
        let mut steps = [KeepingUp, KeepingUp, Behind, Behind, KeepingUp, Done].into_iter();
        let result = run(|| {
            seen.push(nice().max(own));
            steps.next().ok_or("a step too many")
        });
        let low = BACKGROUND_NICE.max(own);
        assert_eq!((result, seen), (Ok(()), vec![own, low, low, own, own, low]));
    }

    #[test]
    fn errors_and_panics_of_both_threads_reach_the_caller() {
        for first in [KeepingUp, Behind] {
            let mut steps = Some(first);
            assert_eq!(run(|| steps.take().ok_or("failed")), Err("failed"));
            let mut steps = Some(first);
            assert!(std::panic::catch_unwind(move || run(|| Ok::<_, ()>(steps.take().unwrap()))).is_err());
        }
    }
}
