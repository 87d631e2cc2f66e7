//! Work for which no order waits, and which must still keep up with the orders.
//!
//! At a low priority it delays no order, but starves while all cores are busy. A thread cannot raise its priority again without
//! privileges, so two threads take turns.

use crate::health;
use crate::process::{BACKGROUND_NICE, lower_priority};
use std::sync::mpsc::channel;
use std::thread;

/// How the work stands after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The next step has a low priority.
    KeepingUp,
    /// The next step has the caller's priority.
    Behind,
    /// There is no further step.
    Done,
}

/// Repeats a step until it is done or fails. A panic reaches the caller.
///
/// # Errors
/// That of the step.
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
                // The caller waits for it.
                let _ = give_back.send((step, progress));
            }
        });
        let name = thread::current().name().unwrap_or("background").to_owned();
        // Without a second thread, all steps have the caller's priority.
        let has_helper = thread::Builder::new().name(name).spawn_scoped(scope, work).is_ok();
        let (mut step, mut progress) = (&mut step, Ok(Progress::Behind));
        loop {
            match progress? {
                Progress::Done => return Ok(()),
                Progress::KeepingUp if has_helper => {
                    let back = lend.send(step).ok().and_then(|()| returned.recv().ok());
                    // The helper has panicked, and the scope passes that on.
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
