//! The duty cycle, which is the event loop of a node's thread. The thread does a bounded amount of work in each
//! cycle, and waits in [`Idle`] when a cycle finds none.

use crate::health::{self, StreamPosition};
use crate::poll_set::PollSet;
use crate::timer::Timer;
use crate::{Clock, Shutdown, ThreadConfig};
use anyhow::Context;
use bus::shared_memory::Inbox;
use bus::{Reader, Waker};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use serde::Deserialize;
use std::io;
use std::os::fd::RawFd;
use std::sync::Arc;
use std::time::Duration;
use wire::Nanos;

/// Work that one thread does in a duty cycle.
pub trait Duty {
    /// Performs one cycle of pending work and returns a work count. It must return 0 only if every descriptor
    /// has been read until it would block, because the thread may then go to sleep.
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize>;

    /// The next moment at which there will be work even if no descriptor becomes readable.
    fn next_deadline(&self) -> Option<Nanos>;

    /// Adds the descriptors to wait for.
    fn descriptors(&self, out: &mut Vec<RawFd>);

    /// The node's position in the sequenced stream, which is shown in each of its diagnostic log lines.
    /// `None` if another thread of the node reports the position.
    fn position(&self) -> Option<StreamPosition> {
        None
    }

    /// Called once, before the first cycle, with the waker through which other threads request a cycle.
    fn on_start(&mut self, _waker: &Waker) {}
}

/// Runs `agent`'s duty cycle on the calling thread until the process is asked to stop. The clock is read once
/// per cycle.
pub fn run(
    agent: &mut (impl Duty + ?Sized),
    clock: Clock,
    thread: ThreadConfig,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    thread.apply();
    let mut descriptors = Vec::new();
    agent.descriptors(&mut descriptors);
    let mut idle = Idle::new(thread.idle, &descriptors).context("cannot set up waiting for sockets")?;
    agent.on_start(idle.waker());
    let health = health::current();
    let duty_cycle = health.begin_duty_cycle(clock.now());
    while !shutdown.requested() {
        let now = clock.now();
        duty_cycle.begin_cycle(now);
        let work = agent.do_work(now)?;
        if work > 0
            && let Some(position) = agent.position()
        {
            health.set_position(position);
        }
        idle.idle(work, now, agent.next_deadline()).context("cannot wait for sockets")?;
    }
    Ok(())
}

/// What a thread does while there is no work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IdleStrategy {
    /// Busy-spin without ever sleeping. For a thread that has a dedicated CPU core.
    Spin,
    /// Yield the core after each empty cycle.
    Yield,
    /// Spin a little, yield a little, then block.
    Backoff,
    /// Sleep in the kernel until a socket is readable or a deadline comes. The default, and right where
    /// threads outnumber cores.
    Block,
}

/// The longest sleep, so that the thread sees a request to stop even when nothing else happens.
pub(crate) const LONGEST_SLEEP: Nanos = Nanos::from_millis(50);
/// The `Backoff` strategy spins for `BACKOFF_SPINS` consecutive cycles without work, then yields for
/// `BACKOFF_YIELDS` more, and then blocks.
const BACKOFF_SPINS: u32 = 50;
const BACKOFF_YIELDS: u32 = 100;

/// The epoll token for wake-ups by other threads and by the deadline timer.
const WAKE_TOKEN: Token = Token(usize::MAX - 1);
/// The epoll token of the pipe through which other processes wake this thread after sending it datagrams
/// through shared memory.
const INBOX_TOKEN: Token = Token(usize::MAX - 2);
/// A thread that is busy asks the kernel at this interval which sockets are readable.
const BUSY_POLL_INTERVAL: Nanos = Nanos(20_000);

/// Makes a thread wait between duty cycles, according to its idle strategy.
///
/// Descriptors are watched edge-triggered: a duty cycle that returns 0 must have read all of them until they
/// would block. The thread marks the sockets that are readable ([`bus::readiness`]), so that a cycle reads only
/// those.
#[derive(Debug)]
pub struct Idle {
    strategy: IdleStrategy,
    poll: Poll,
    events: Events,
    waker: Waker,
    /// Lets other threads of this process interrupt the poll.
    reader: Arc<Reader>,
    /// Receives the datagrams that other processes on this host send through shared memory.
    inbox: Option<Inbox>,
    /// Wakes the thread at a deadline.
    timer: Timer,
    timer_set_for: Option<Nanos>,
    empty_cycles: u32,
    /// Cycles in a row that did any work.
    busy_cycles: u32,
    sockets: PollSet,
    /// The time of the last poll.
    polled_at: Nanos,
    /// Whether the last poll blocked. The next cycle then supplies `polled_at`, which saves reading the clock.
    has_slept: bool,
}

impl Drop for Idle {
    fn drop(&mut self) {
        self.sockets.remove(self.poll.registry(), |_| true);
    }
}

impl Idle {
    /// Creates the idle state for a thread that is to wake when any of `descriptors` becomes readable.
    pub fn new(strategy: IdleStrategy, descriptors: &[RawFd]) -> io::Result<Self> {
        let poll = Poll::new()?;
        let interrupt = mio::Waker::new(poll.registry(), WAKE_TOKEN)?;
        let timer = Timer::new()?;
        poll.registry().register(&mut SourceFd(&timer.descriptor()), WAKE_TOKEN, Interest::READABLE)?;
        // Ignore the result of `wake`: it fails only if the eventfd's counter is full, in which case the
        // thread has been woken already.
        let reader = Arc::new(Reader::new(move || drop(interrupt.wake())));
        let inbox = Inbox::open(&reader).unwrap_or_else(|error| {
            tracing::warn!(%error, "this thread receives from other processes through the network, and not through shared memory");
            None
        });
        if let Some(inbox) = &inbox {
            poll.registry().register(&mut SourceFd(&inbox.descriptor()), INBOX_TOKEN, Interest::READABLE)?;
        }
        let mut idle = Self {
            strategy,
            poll,
            events: Events::with_capacity(64),
            waker: Waker::new(&reader),
            reader,
            inbox,
            timer,
            timer_set_for: None,
            empty_cycles: 0,
            busy_cycles: 0,
            sockets: PollSet::default(),
            polled_at: Nanos(0),
            has_slept: false,
        };
        idle.sockets.add(idle.poll.registry(), descriptors, &idle.waker);
        idle.sockets.update(idle.poll.registry())?;
        Ok(idle)
    }

    /// Also waits for the descriptors of another node. Returns a waker that tells when that node has input.
    pub fn watch(&mut self, descriptors: &[RawFd]) -> Waker {
        let waker = Waker::new(&self.reader);
        self.sockets.add(self.poll.registry(), descriptors, &waker);
        waker
    }

    /// Stops waiting for descriptors. Call it before they are closed or another thread waits for them.
    pub fn unwatch(&mut self, descriptors: &[RawFd]) {
        self.sockets.remove(self.poll.registry(), |descriptor| descriptors.contains(&descriptor));
    }

    /// The waker of the descriptors passed to [`Idle::new`]. Other threads can use it to end a wait.
    #[must_use]
    pub fn waker(&self) -> &Waker {
        &self.waker
    }

    /// Discards pending wake-ups, so that they do not prevent the thread from sleeping. The caller must then
    /// check all its wakers, or it could miss input.
    pub(crate) fn clear_wakeups(&self) {
        self.reader.begin_cycle();
    }

    /// Call this after each duty cycle, with the cycle's work count and the next deadline. If the cycle found
    /// no work, this waits according to the idle strategy.
    pub fn idle(&mut self, work: usize, now: Nanos, deadline: Option<Nanos>) -> io::Result<()> {
        if std::mem::take(&mut self.has_slept) {
            self.polled_at = now;
        }
        let waited = self.wait(work, now, deadline);
        // Clear pending wake-ups, since the next cycle will read everything that has arrived so far.
        self.reader.begin_cycle();
        waited
    }

    fn wait(&mut self, work: usize, now: Nanos, deadline: Option<Nanos>) -> io::Result<()> {
        let has_received = self.inbox.as_mut().is_some_and(Inbox::receive);
        if work > 0 || has_received || deadline.is_some_and(|at| at <= now) {
            self.empty_cycles = 0;
            self.busy_cycles = self.busy_cycles.saturating_add(1);
            // Skip epoll after a single busy cycle, which may have finished all the work. A thread that stays
            // busy must still find out soon which other sockets have become readable. Poll at an interval
            // rather than in every cycle, because nodes that share a thread create work for each other and so
            // cause many busy cycles in a row.
            let is_due = now.since(self.polled_at) >= BUSY_POLL_INTERVAL;
            return if self.busy_cycles > 1 && is_due && !self.sockets.is_empty() {
                self.poll_sockets(now, Some(Duration::ZERO))
            } else {
                Ok(())
            };
        }
        self.busy_cycles = 0;
        self.empty_cycles = self.empty_cycles.saturating_add(1);
        match self.strategy {
            IdleStrategy::Spin => std::hint::spin_loop(),
            IdleStrategy::Yield => std::thread::yield_now(),
            IdleStrategy::Backoff if self.empty_cycles < BACKOFF_SPINS => std::hint::spin_loop(),
            IdleStrategy::Backoff if self.empty_cycles < BACKOFF_SPINS + BACKOFF_YIELDS => {
                std::thread::yield_now();
            }
            IdleStrategy::Backoff | IdleStrategy::Block => return self.block(now, deadline),
        }
        // Ask epoll, without blocking, which sockets are readable. That takes one system call, whereas trying
        // to read them all would take one per socket.
        self.poll_sockets(now, Some(Duration::ZERO))
    }

    fn block(&mut self, now: Nanos, deadline: Option<Nanos>) -> io::Result<()> {
        // Bound the sleep with our own timer, which usually stays armed across sleeps. Passing a timeout to
        // epoll would make the kernel set up another timer for every sleep.
        let latest = now.saturating_add(LONGEST_SLEEP);
        self.set_timer(now, deadline.map_or(latest, |at| at.min(latest)))?;
        if !self.reader.may_sleep() {
            return self.poll_sockets(now, Some(Duration::ZERO));
        }
        if self.inbox.as_ref().is_none_or(Inbox::may_sleep) {
            let polled = self.poll_sockets(now, None);
            self.has_slept = true;
            if let Some(inbox) = &mut self.inbox {
                inbox.awake();
                inbox.receive();
            }
            return polled;
        }
        self.reader.awake();
        self.inbox.as_mut().map(Inbox::receive);
        Ok(())
    }

    /// Calls epoll and records which sockets are readable. If `timeout` is `None`, blocks until a socket is
    /// readable or the thread is woken.
    fn poll_sockets(&mut self, now: Nanos, timeout: Option<Duration>) -> io::Result<()> {
        self.sockets.update(self.poll.registry())?;
        self.polled_at = now;
        let polled = self.poll.poll(&mut self.events, timeout);
        // Mark the thread as awake before waking its nodes below. Otherwise their wakers would signal this
        // thread's own eventfd, and the next poll would return for nothing.
        self.reader.awake();
        match polled {
            // A signal woke the thread. The caller checks whether it was the request to stop.
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(()),
            other => other?,
        }
        if let Some(inbox) = &self.inbox
            && self.events.iter().any(|event| event.token() == INBOX_TOKEN)
        {
            inbox.clear_wakeups();
        }
        self.events.iter().for_each(|event| self.sockets.handle_event(event.token()));
        Ok(())
    }

    /// Arms the timer for `at`, unless it is already due to fire at or before that time. An occasional early
    /// wake-up is cheaper than a system call every time the deadline is postponed.
    fn set_timer(&mut self, now: Nanos, at: Nanos) -> io::Result<()> {
        if self.timer_set_for.is_some_and(|set| set > now && set <= at) {
            return Ok(());
        }
        self.timer.set(at.since(now))?;
        self.timer_set_for = Some(at);
        Ok(())
    }
}
