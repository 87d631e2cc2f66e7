//! Schedules several nodes on one thread, so that they exchange datagrams without waking one another.
//!
//! A node gets a cycle only if its [`Waker`] was woken, its deadline is due, or its last cycle may have left
//! work. Nodes run in the order in which a request passes through them.
//!
//! A logger's cycle can block on a stalled disk, so a second thread stands by. If such a cycle lasts too long,
//! the standby continues with the other nodes, and the first thread becomes the standby when its cycle ends.

use crate::duty_cycle::LONGEST_SLEEP;
use crate::health::{self, Health};
use crate::service::{Cycle, RunningService};
use crate::timer::Timer;
use crate::{Clock, Idle, Service, Shutdown, ThreadConfig};
use bus::{Outbox, Waker};
use std::fmt;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::Nanos;

/// If one node's cycle blocks, for example on a stalled disk, a standby thread takes over running the other
/// nodes. That happens after 50% to 100% of this timeout.
const STALL_TIMEOUT: Nanos = Nanos::from_millis(50);

/// A node to be run on a thread that it shares with other nodes.
pub struct SharedService {
    /// The name of its node.
    pub node: String,
    /// The node's position in the running order. In each cycle, lower numbers run first.
    pub order: u8,
    /// Whether its cycle may wait for a disk.
    pub may_block: bool,
    /// The open node.
    pub service: Box<dyn Service>,
    /// Set to request a graceful shutdown of the node.
    pub shutdown: Shutdown,
    /// Set to stop the node immediately, without letting it finish its work.
    pub abort: Shutdown,
    /// The health of its node.
    pub health: &'static Health,
}

/// A node that has stopped running on a shared thread, and the reason.
pub struct EndedService {
    /// The name of its node.
    pub node: String,
    /// The stopped node. The recipient must close or drop it. The shared thread does neither, because both
    /// can block on a disk or on other threads.
    pub service: Box<dyn Service>,
    /// `Ok` if the node was asked to shut down and finished gracefully.
    pub result: Result<(), ServiceFailure>,
}

/// Why a node stopped without a graceful shutdown. The other nodes on its thread keep running.
#[derive(Debug, thiserror::Error)]
pub enum ServiceFailure {
    /// It was aborted on request.
    #[error("it was aborted")]
    Aborted,
    /// It returned an error.
    #[error("{0:#}")]
    Error(anyhow::Error),
    /// The node panicked. The panic message has been logged.
    #[error("it panicked")]
    Panic,
}

impl fmt::Debug for SharedService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedService").field("node", &self.node).finish_non_exhaustive()
    }
}

impl fmt::Debug for EndedService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EndedService")
            .field("node", &self.node)
            .field("result", &self.result)
            .finish_non_exhaustive()
    }
}

/// A thread that drives several services, one after the other in each cycle. They exchange datagrams without
/// waking one another. Clones refer to the same thread.
#[derive(Clone, Debug)]
pub struct SharedThread {
    services: Sender<Arrival>,
    waker: Waker,
}

impl SharedThread {
    /// Starts the thread, which runs until the process exits. It calls `on_end` for each service that stops.
    ///
    /// # Errors
    /// The operating system cannot create the thread, or its epoll instance or timers.
    pub fn start(
        name: &str,
        config: ThreadConfig,
        clock: Clock,
        on_end: impl Fn(EndedService) + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let idle = Idle::new(config.idle, &[])?;
        let (services, arrivals) = channel();
        let thread = Self { services, waker: idle.waker().clone() };
        let pair = Arc::new(ThreadPair {
            parked: Mutex::new(None),
            watchdog: Timer::new()?,
            outbox: Outbox::default(),
            clock,
            thread: thread.clone(),
            on_end: Box::new(on_end),
        });
        let first =
            Box::new(Driver { idle, members: Vec::new(), arrivals, parkings: 0, watchdog_set_at: Nanos(0) });
        for (name, mut driver) in [(name.to_owned(), Some(first)), (format!("{name}-b"), None)] {
            let pair = Arc::clone(&pair);
            std::thread::Builder::new().name(name).spawn(move || {
                config.apply();
                pair.outbox.serve_this_thread();
                loop {
                    pair.drive(driver.take().unwrap_or_else(|| pair.stand_by()));
                }
            })?;
        }
        Ok(thread)
    }

    /// Adds a service, which has its first cycle at once.
    pub fn add(&self, service: SharedService) {
        // The send cannot fail, because the receiving thread runs until the process exits.
        let _ = self.services.send(Arrival::New(service));
        self.wake();
    }

    /// Gives every service a cycle, in which it notices a request to stop.
    pub fn wake(&self) {
        self.waker.wake();
    }
}

/// A service of a shared thread.
struct Member {
    node: String,
    order: u8,
    may_block: bool,
    abort: Shutdown,
    running: RunningService,
    waker: Waker,
    /// When the service needs its next cycle even without input.
    due: Nanos,
}

/// How a service has ended, or `None` if it continues.
type CycleResult = Option<Result<(), ServiceFailure>>;

impl Member {
    fn cycle(&mut self, now: Nanos) -> CycleResult {
        health::set_current(self.running.health);
        // `AssertUnwindSafe` is justified because a service that panicked is dropped, and its state is never
        // used again.
        match catch_unwind(AssertUnwindSafe(|| self.running.cycle(now))) {
            _ if self.abort.requested() => Some(Err(ServiceFailure::Aborted)),
            Ok(Ok(Cycle::Worked(work))) => {
                let deadline = if work > 0 { Some(now) } else { self.running.next_deadline(now) };
                self.due = deadline.unwrap_or(Nanos(u64::MAX)).min(now.saturating_add(LONGEST_SLEEP));
                None
            }
            Ok(Ok(Cycle::Finished)) => Some(Ok(())),
            Ok(Err(error)) => Some(Err(ServiceFailure::Error(error))),
            Err(_) => Some(Err(ServiceFailure::Panic)),
        }
    }
}

enum Arrival {
    New(SharedService),
    /// A service that blocked for so long that the standby thread took over the other services. Its cycle has
    /// ended with this result, and it is being handed back to the scheduler.
    Back(Box<Member>, CycleResult),
}

/// The state of the scheduler. The thread that holds it runs the services.
struct Driver {
    idle: Idle,
    /// The services in the order in which they run. A service is taken out of its slot, leaving `None`, while
    /// its cycle is running.
    members: Vec<Option<Box<Member>>>,
    arrivals: Receiver<Arrival>,
    /// How many times this scheduler state has been parked, that is, left for the standby thread before a
    /// cycle that may block. After that cycle, a thread compares the count to find out whether the standby
    /// has taken over in the meantime.
    parkings: u64,
    watchdog_set_at: Nanos,
}

/// The state shared by the thread that runs the services and the standby thread, which takes over if a cycle
/// blocks.
struct ThreadPair {
    /// Holds the scheduler state during a cycle that may block, so that the standby thread can take it over.
    parked: Mutex<Option<Box<Driver>>>,
    /// Wakes the standby. The working thread keeps postponing it, so the standby normally never runs.
    watchdog: Timer,
    /// The datagrams that are waiting to be sent in a bundle. Both threads use the same outbox, so that none
    /// are stranded if one thread blocks.
    outbox: Outbox,
    clock: Clock,
    thread: SharedThread,
    on_end: Box<dyn Fn(EndedService) + Send + Sync>,
}

impl ThreadPair {
    fn parked(&self) -> MutexGuard<'_, Option<Box<Driver>>> {
        self.parked.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits as the standby thread until the working thread is stuck in a blocking cycle, then takes over the
    /// scheduler state and returns it.
    fn stand_by(&self) -> Box<Driver> {
        loop {
            self.watchdog.wait().expect("reading a timer fails only if the buffer is too short");
            if let Some(driver) = self.parked().take() {
                return driver;
            }
        }
    }

    /// Drives the services until the other thread has taken them over.
    fn drive(&self, mut driver: Box<Driver>) {
        // Advance this thread's cycle counter. A shared socket is skipped if it was already drained in the
        // current cycle, and the counter is still at the cycle in which this thread last ran the services.
        driver.idle.clear_wakeups();
        loop {
            let now = self.clock.now();
            if driver.idle.waker().take() {
                self.admit(&mut driver, now);
                driver.members.iter_mut().flatten().for_each(|member| member.due = now);
            }
            let Some(kept) = self.run_ready(driver, now) else { return };
            driver = kept;
            self.outbox.flush();
            driver.idle.clear_wakeups();
            let members = || driver.members.iter().flatten();
            let is_woken = driver.idle.waker().is_woken() || members().any(|it| it.waker.is_woken());
            let deadline = members().map(|member| member.due).min();
            if let Err(error) = driver.idle.idle(is_woken.into(), now, deadline) {
                tracing::error!(%error, "cannot wait for sockets");
            }
        }
    }

    /// Gives one cycle to each service that has work. Returns the scheduler state, or `None` if a cycle
    /// blocked for so long that the standby thread took over.
    fn run_ready(&self, mut driver: Box<Driver>, now: Nanos) -> Option<Box<Driver>> {
        for at in 0..driver.members.len() {
            let is_ready = |member: &mut Box<Member>| member.waker.take() || member.due <= now;
            let Some(mut member) = driver.members[at].take_if(is_ready) else { continue };
            let result;
            if member.may_block {
                let parking = self.park(driver);
                result = member.cycle(now);
                let Some(back) = self.parked().take_if(|driver| driver.parkings == parking) else {
                    // The standby thread has taken over, so hand this service back to it. The send cannot
                    // fail, because the channel's receiver lives as long as the process.
                    let _ = self.thread.services.send(Arrival::Back(member, result));
                    self.thread.wake();
                    return None;
                };
                driver = back;
            } else {
                result = member.cycle(now);
            }
            match result {
                None => driver.members[at] = Some(member),
                Some(result) => self.end(&mut driver, *member, result),
            }
        }
        Some(driver)
    }

    /// Before a cycle that may block, stores the scheduler state where the standby thread can take it over,
    /// and keeps the watchdog armed. Returns a serial number, with which the caller can later check that no
    /// takeover happened.
    fn park(&self, mut driver: Box<Driver>) -> u64 {
        // Take the lock before arming the watchdog. If this thread is preempted here and the watchdog fires,
        // the standby thread then waits on the lock until the scheduler state is stored. Otherwise it would
        // find nothing and go back to sleep.
        let mut parked = self.parked();
        let now = self.clock.now();
        if now.since(driver.watchdog_set_at).0 >= STALL_TIMEOUT.0 / 2 {
            self.watchdog.set(STALL_TIMEOUT).expect("setting a timer fails only for an invalid time");
            driver.watchdog_set_at = now;
        }
        driver.parkings += 1;
        parked.insert(driver).parkings
    }

    /// Adds new services, and those that are back from a blocked cycle.
    fn admit(&self, driver: &mut Driver, now: Nanos) {
        driver.members.retain(Option::is_some);
        while let Ok(arrival) = driver.arrivals.try_recv() {
            match arrival {
                Arrival::New(SharedService { node, order, may_block, service, shutdown, abort, health }) => {
                    health::set_current(health);
                    let mut running = RunningService::new(service, shutdown, health, now);
                    let waker = driver.idle.watch(&running.descriptors());
                    running.service.on_start(&waker);
                    let member = Member { node, order, may_block, abort, running, waker, due: now };
                    driver.members.push(Some(Box::new(member)));
                }
                Arrival::Back(member, None) => {
                    // The blocked cycle may have consumed a readiness event without reading the socket.
                    member.running.descriptors().into_iter().for_each(bus::readiness::watch);
                    driver.members.push(Some(member));
                }
                Arrival::Back(member, Some(result)) => self.end(driver, *member, result),
            }
        }
        driver.members.sort_by_key(|member| member.as_ref().map(|member| member.order));
    }

    fn end(&self, driver: &mut Driver, member: Member, result: Result<(), ServiceFailure>) {
        driver.idle.unwatch(&member.running.descriptors());
        // Give every remaining node a cycle. If the stopped node was an engine, a gateway on this thread may
        // have relied on its events, and must re-enable wake-ups for the events from other hosts.
        self.thread.wake();
        (self.on_end)(EndedService { node: member.node, service: member.running.service, result });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Duty;
    use std::os::fd::RawFd;
    use std::sync::mpsc::{SyncSender, sync_channel};
    use std::time::Duration;

    /// Each cycle waits until the test has received it.
    struct Reporting(SyncSender<()>, bool);

    impl Duty for Reporting {
        fn do_work(&mut self, _: Nanos) -> anyhow::Result<usize> {
            let _ = if self.1 { self.0.send(()).ok() } else { self.0.try_send(()).ok() };
            Ok(0)
        }

        fn next_deadline(&self) -> Option<Nanos> {
            None
        }

        fn descriptors(&self, _: &mut Vec<RawFd>) {}
    }

    impl Service for Reporting {
        fn close(self: Box<Self>) -> anyhow::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn the_others_work_while_a_cycle_waits_and_that_service_returns_afterwards() {
        let thread = SharedThread::start("test", ThreadConfig::ORDINARY, Clock::start(), drop).unwrap();
        let add = |order, may_block: bool| {
            let (sender, cycles) = sync_channel(usize::from(!may_block));
            let (service, health) = (Box::new(Reporting(sender, may_block)), &*Box::leak(Box::default()));
            let (shutdown, abort) = Default::default();
            thread.add(SharedService {
                node: String::new(),
                order,
                may_block,
                service,
                shutdown,
                abort,
                health,
            });
            cycles
        };
        let (gateway, logger) = (add(0, false), add(1, true));
        for _ in 0..3 {
            for cycles in [&gateway, &gateway, &gateway, &gateway, &logger] {
                cycles.recv_timeout(Duration::from_secs(120)).unwrap();
            }
        }
    }
}
