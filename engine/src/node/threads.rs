//! Lets the receiving thread execute frames itself while the matching thread is idle.
//!
//! Waking a thread takes many times longer than executing a command. Under light load, the receiving thread
//! therefore executes frames inline and the matching thread sleeps. Under heavy load, the two threads form a
//! pipeline. A mutex ensures that only one of them runs the matcher at a time.

use super::{MatcherAgent, ReceiverAgent};
use app::Machine;
use bus::Transport;
use node::{Duty, StreamPosition, Waker};
use std::os::fd::RawFd;
use std::sync::{Mutex, MutexGuard, PoisonError, TryLockError};
use wire::Nanos;

/// The matching agent behind a mutex, which either thread can take for one duty cycle. An error or panic
/// disables the agent permanently, so that the other thread cannot publish from a corrupt state while the
/// process exits.
#[derive(Debug)]
pub struct SharedMatcher<'a, T: Transport, M: Machine>(Mutex<Option<&'a mut MatcherAgent<T, M>>>);

/// The matching thread's duty cycle.
#[derive(Debug)]
pub struct MatchingThread<'a, T: Transport, M: Machine>(pub &'a SharedMatcher<'a, T, M>);

/// The receiving thread's duty cycle.
#[derive(Debug)]
pub struct ReceivingThread<'a, T: Transport, M: Machine> {
    /// The receiving agent.
    pub receiver: &'a mut ReceiverAgent<T, M>,
    /// The matching agent, which this thread runs inline while the matching thread sleeps.
    pub matching: &'a SharedMatcher<'a, T, M>,
}

impl<'a, T: Transport, M: Machine> SharedMatcher<'a, T, M> {
    /// Shares the agent of an engine between its two threads.
    pub fn new(matcher: &'a mut MatcherAgent<T, M>) -> Self {
        Self(Mutex::new(Some(matcher)))
    }

    fn lock(&self) -> MutexGuard<'_, Option<&'a mut MatcherAgent<T, M>>> {
        self.0.lock().unwrap_or_else(into_unusable)
    }

    /// Runs one matcher cycle on the calling thread, unless the other thread holds the lock. Returns true if
    /// no work remains, so that the matching thread need not be woken.
    fn try_match(&self, now: Nanos) -> anyhow::Result<bool> {
        let mut agent = match self.0.try_lock() {
            Ok(agent) => agent,
            Err(TryLockError::Poisoned(panicked)) => into_unusable(panicked),
            Err(TryLockError::WouldBlock) => return Ok(false),
        };
        cycle(&mut agent, now)?;
        Ok(agent.as_ref().is_none_or(|matcher| !matcher.has_urgent_work(now)))
    }
}

/// Recovers a poisoned lock but disables the agent, because the panic left its state unknown.
fn into_unusable<'g, 'a, T: Transport, M: Machine>(
    panicked: PoisonError<MutexGuard<'g, Option<&'a mut MatcherAgent<T, M>>>>,
) -> MutexGuard<'g, Option<&'a mut MatcherAgent<T, M>>> {
    let mut agent = panicked.into_inner();
    *agent = None;
    agent
}

/// Runs one cycle, unless the agent has failed before.
fn cycle<T: Transport, M: Machine>(
    agent: &mut Option<&mut MatcherAgent<T, M>>,
    now: Nanos,
) -> anyhow::Result<usize> {
    let result = agent.as_mut().map_or(Ok(0), |matcher| matcher.do_work(now));
    if result.is_err() {
        *agent = None;
    }
    result
}

impl<T: Transport, M: Machine> Duty for MatchingThread<'_, T, M> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        cycle(&mut self.0.lock(), now)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.0.lock().as_ref().and_then(|matcher| matcher.next_deadline())
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.0.lock().iter().for_each(|matcher| matcher.descriptors(out));
    }

    fn position(&self) -> Option<StreamPosition> {
        self.0.lock().as_ref().and_then(|matcher| Duty::position(&**matcher))
    }

    fn on_start(&mut self, waker: &Waker) {
        self.0.lock().iter_mut().for_each(|matcher| matcher.on_start(waker));
    }
}

impl<T: Transport, M: Machine> Duty for ReceivingThread<'_, T, M> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Self { receiver, matching } = self;
        receiver.cycle(now, &mut || matching.try_match(now))
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.receiver.next_deadline()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.receiver.descriptors(out);
    }
}
