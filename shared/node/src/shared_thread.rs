//! Drives several services in one thread.
//!
//! A logger's cycle can wait for a stalled disk. So a second thread stands by: if that cycle lasts too long, it continues with the
//! other services, and the first thread becomes the standby when its cycle ends.

use crate::health::{self, Health};
use crate::service::{Cycle, RunningService};
use crate::{Clock, Idle, Service, Shutdown, ThreadConfig};
use bus::Outbox;
use mio::Waker;
use std::fmt;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use wire::Nanos;

/// The standby looks at this interval, so the other services continue after one or two of them.
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(25);

/// A service for a thread that it shares with others.
pub struct SharedService {
    /// The name of its node.
    pub node: String,
    /// Services with a lower number are driven before it in each cycle.
    pub order: u8,
    /// Whether its cycle may wait for a disk.
    pub may_block: bool,
    /// The open node.
    pub service: Box<dyn Service>,
    /// The request to finish and to end.
    pub shutdown: Shutdown,
    /// The request to end at once, wherever the service stands.
    pub abort: Shutdown,
    /// The health of its node.
    pub health: &'static Health,
}

/// How a service of a shared thread has ended.
pub struct EndedService {
    /// The name of its node.
    pub node: String,
    /// It is closed or dropped by the receiver, since both may wait for a disk or for other threads.
    pub service: Box<dyn Service>,
    /// `Ok`: it was asked to, and has finished.
    pub result: Result<(), ServiceFailure>,
}

/// Why a service has ended by itself. The others of its thread go on.
#[derive(Debug, thiserror::Error)]
pub enum ServiceFailure {
    /// It was aborted on request.
    #[error("it was aborted")]
    Aborted,
    /// It returned an error.
    #[error("{0:#}")]
    Error(anyhow::Error),
    /// It panicked. The message stands in the log.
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

/// A thread that drives several services, one after the other in each cycle. They exchange datagrams without waking
/// one another. Clones stand for the same thread.
#[derive(Clone, Debug)]
pub struct SharedThread {
    services: Sender<Arrival>,
    waker: Arc<Waker>,
}

impl SharedThread {
    /// Starts the thread. It ends with the process, and reports each service that ends.
    ///
    /// # Errors
    /// The system refuses the thread or what it waits with.
    pub fn start(
        name: &str,
        config: ThreadConfig,
        clock: Clock,
        on_end: impl Fn(EndedService) + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let idle = Idle::new(config.idle, &[])?;
        let (services, arrivals) = channel();
        let thread = Self { services, waker: idle.waker() };
        let pair = Arc::new(ThreadPair {
            parked: Mutex::new(None),
            outbox: Outbox::default(),
            clock,
            thread: thread.clone(),
            on_end: Box::new(on_end),
        });
        let first = Box::new(Driver { idle, members: Vec::new(), arrivals, parkings: 0 });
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
        // The thread ends with the process only.
        let _ = self.services.send(Arrival::New(service));
        self.wake();
    }

    /// Has the thread notice at once that a service was asked to stop.
    pub fn wake(&self) {
        if let Err(error) = self.waker.wake() {
            tracing::warn!(%error, "cannot wake a thread; it wakes by itself at its next deadline");
        }
    }
}

/// A service of a shared thread.
struct Member {
    node: String,
    order: u8,
    may_block: bool,
    abort: Shutdown,
    running: RunningService,
}

/// The result of a cycle: the work that it did, or how the service has ended.
type CycleResult = Result<usize, Result<(), ServiceFailure>>;

impl Member {
    fn cycle(&mut self, now: Nanos) -> CycleResult {
        health::set_current(self.running.health);
        // The state of a service that panicked is not used again: it is dropped.
        match catch_unwind(AssertUnwindSafe(|| self.running.cycle(now))) {
            _ if self.abort.requested() => Err(Err(ServiceFailure::Aborted)),
            Ok(Ok(Cycle::Worked(work))) => Ok(work),
            Ok(Ok(Cycle::Finished)) => Err(Ok(())),
            Ok(Err(error)) => Err(Err(ServiceFailure::Error(error))),
            Err(_) => Err(Err(ServiceFailure::Panic)),
        }
    }
}

enum Arrival {
    New(SharedService),
    /// A service whose cycle has ended after the others went on without it.
    Back(Box<Member>, CycleResult),
}

/// What the thread has that drives the services.
struct Driver {
    idle: Idle,
    /// In the order of their cycles. `None` during its cycle.
    members: Vec<Option<Box<Member>>>,
    arrivals: Receiver<Arrival>,
    /// How often it was left for the standby: tells one stay from the next.
    parkings: u64,
}

/// What the two threads share.
struct ThreadPair {
    /// The driver, during a cycle that may block.
    parked: Mutex<Option<Box<Driver>>>,
    /// Shared, so that no datagram stays with a thread that is stuck.
    outbox: Outbox,
    clock: Clock,
    thread: SharedThread,
    on_end: Box<dyn Fn(EndedService) + Send + Sync>,
}

impl ThreadPair {
    fn parked(&self) -> MutexGuard<'_, Option<Box<Driver>>> {
        self.parked.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the other thread is stuck in a cycle.
    fn stand_by(&self) -> Box<Driver> {
        let mut seen = None;
        loop {
            std::thread::park_timeout(STALL_CHECK_INTERVAL);
            let mut parked = self.parked();
            if let Some(driver) = parked.take_if(|driver| Some(driver.parkings) == seen) {
                return driver;
            }
            seen = parked.as_ref().map(|driver| driver.parkings);
        }
    }

    /// Drives the services until the other thread has taken them over.
    fn drive(&self, mut driver: Box<Driver>) {
        driver.members.retain(Option::is_some);
        loop {
            let now = self.clock.now();
            let mut work = self.admit(&mut driver, now);
            let mut deadline: Option<Nanos> = None;
            let mut at = 0;
            while let Some(mut member) = driver.members.get_mut(at).and_then(Option::take) {
                let result;
                if member.may_block {
                    driver.parkings += 1;
                    let parking = driver.parkings;
                    *self.parked() = Some(driver);
                    result = member.cycle(now);
                    let Some(back) = self.parked().take_if(|driver| driver.parkings == parking) else {
                        // The receiver ends with the process only.
                        let _ = self.thread.services.send(Arrival::Back(member, result));
                        return self.thread.wake();
                    };
                    driver = back;
                } else {
                    result = member.cycle(now);
                }
                match result {
                    Ok(done) => {
                        work += done;
                        deadline = deadline.into_iter().chain(member.running.next_deadline(now)).min();
                        driver.members[at] = Some(member);
                        at += 1;
                    }
                    Err(result) => {
                        driver.members.remove(at);
                        self.end(&mut driver, *member, result);
                        work += 1;
                    }
                }
            }
            self.outbox.flush();
            if let Err(error) = driver.idle.idle(work, now, deadline) {
                tracing::error!(%error, "cannot wait for sockets");
            }
        }
    }

    /// Takes new services, and those that are back. Returns their number.
    fn admit(&self, driver: &mut Driver, now: Nanos) -> usize {
        let mut count = 0;
        while let Ok(arrival) = driver.arrivals.try_recv() {
            count += 1;
            let member = match arrival {
                Arrival::New(SharedService { node, order, may_block, service, shutdown, abort, health }) => {
                    health::set_current(health);
                    let mut running = RunningService::new(service, shutdown, health, now);
                    if let Err(error) = driver.idle.watch(&running.descriptors()) {
                        // It works without, since each thread reads all sockets now and then.
                        tracing::error!(%error, "cannot wait for some sockets of this node: it answers late");
                    }
                    running.service.on_start(&driver.idle);
                    Box::new(Member { node, order, may_block, abort, running })
                }
                Arrival::Back(member, Ok(_)) => member,
                Arrival::Back(member, Err(result)) => {
                    self.end(driver, *member, result);
                    continue;
                }
            };
            let at = driver
                .members
                .partition_point(|other| other.as_ref().is_none_or(|other| other.order <= member.order));
            driver.members.insert(at, Some(member));
        }
        count
    }

    fn end(&self, driver: &mut Driver, member: Member, result: Result<(), ServiceFailure>) {
        driver.idle.unwatch(&member.running.descriptors());
        (self.on_end)(EndedService { node: member.node, service: member.running.service, result });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Duty;
    use std::os::fd::RawFd;
    use std::sync::mpsc::{SyncSender, sync_channel};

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
