//! One thread drives all sessions of a run: it logs on, sends requests at the planned rate, waits for the answers, logs out, and reports.

use super::lobster::Reader;
use super::messages::ClientOrderIds;
use super::orders::Orders;
use super::plan::{Plan, Recording};
use super::reconnect::Reconnects;
use super::records::{ExecutionLog, write_requests};
use super::report::Report;
use super::session::{ClientSession, LostSession, RunRecords};
use super::source::{FlowSource, NextRequest, Readiness, ReplaySource, RequestSource};
use anyhow::{Context, bail};
use node::{Clock, Duty, Idle, Shutdown};
use std::os::fd::RawFd;
use wire::Nanos;

/// The bytes of requests are written in batches of this size, so that no request waits long after its time stamp.
const REQUESTS_PER_WRITE: u32 = 16;
/// The sockets are read again after this number of requests.
const REQUESTS_PER_CYCLE: u32 = 128;
/// How long no report may have arrived before the sessions log out: fills of resting orders may be on the way.
const QUIET_TIME: Nanos = Nanos::from_millis(50);
/// How long all logouts together may take.
const LOGOUT_TIMEOUT: Nanos = Nanos(3 * Nanos::SECOND.0);
const READ_BUFFER: usize = 64 << 10;

/// The phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The sessions log on.
    LoggingOn,
    /// Requests go out.
    Sending,
    /// The run waits for the last answers.
    Draining,
    /// The sessions log out.
    LoggingOut,
    /// Done.
    Over,
}

/// The progress of a run, reported at each change of phase and at the planned interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The phase.
    pub phase: Phase,
    /// Time since the run began.
    pub elapsed: Nanos,
    /// Requests sent.
    pub sent: u64,
    /// Answered requests.
    pub answered: u64,
    /// Fills reported.
    pub fills: u64,
    /// Sessions that are logged on.
    pub sessions: usize,
    /// When the newest executed request was sent; 0 if there is none. Rejected requests do not count.
    pub newest_executed: Nanos,
}

/// Sends generated flow. Lost sessions and unanswered requests are no error, but are in the report.
///
/// # Errors
/// The plan is invalid, or a session cannot log on.
pub fn run(plan: &Plan, shutdown: &Shutdown, progress: &mut dyn FnMut(Progress)) -> anyhow::Result<Report> {
    plan.check_flow()?;
    drive(plan, FlowSource::new(plan), shutdown, progress)
}

/// Replays recorded flow.
///
/// # Errors
/// The plan is invalid, a session cannot log on, or a line of the recording cannot be read.
pub fn replay(
    plan: &Plan,
    recording: &Recording,
    shutdown: &Shutdown,
    progress: &mut dyn FnMut(Progress),
) -> anyhow::Result<Report> {
    plan.check_replay()?;
    let reader = Reader::open(&recording.path)?;
    drive(plan, ReplaySource::new(plan, reader), shutdown, progress)
}

fn drive(
    plan: &Plan,
    source: impl RequestSource,
    shutdown: &Shutdown,
    progress: &mut dyn FnMut(Progress),
) -> anyhow::Result<Report> {
    let clock = Clock::start();
    let mut driver = Driver::start(plan, source, clock)?;
    let mut descriptors = Vec::new();
    driver.descriptors(&mut descriptors);
    let mut idle = Idle::new(plan.thread.idle, &descriptors).context("cannot set up waiting for sockets")?;
    plan.thread.apply();
    let started = clock.now();
    let (mut last_progress, mut phase) = (started, driver.phase);
    progress(driver.progress(started, started));
    while driver.phase != Phase::Over {
        let now = clock.now();
        if shutdown.requested() {
            driver.stop(now);
        }
        let work = driver.do_work(now)?;
        if driver.phase != phase || now.since(last_progress) >= plan.progress_every {
            (last_progress, phase) = (now, driver.phase);
            progress(driver.progress(started, now));
        }
        if driver.reconnects.take_new_socket() {
            descriptors.clear();
            driver.descriptors(&mut descriptors);
            idle = Idle::new(plan.thread.idle, &descriptors).context("cannot set up waiting for sockets")?;
            continue;
        }
        idle.idle(work, now, driver.next_deadline()).context("cannot wait for sockets")?;
    }
    driver.finish()
}

struct Driver<'a, S> {
    plan: &'a Plan,
    clock: Clock,
    source: S,
    sessions: Vec<ClientSession>,
    readiness: Vec<Readiness>,
    reconnects: Reconnects,
    records: RunRecords,
    phase: Phase,
    phase_began: Nanos,
    last_sent: Nanos,
    /// When the source has the next request.
    due: Option<Nanos>,
    /// The error with which the run ends.
    failure: Option<anyhow::Error>,
    buffer: Vec<u8>,
}

fn logon_error(lost: &LostSession) -> anyhow::Error {
    anyhow::anyhow!("session {} could not log on at {}: {}", lost.client, lost.gateway, lost.reason)
}

impl<'a, S: RequestSource> Driver<'a, S> {
    fn start(plan: &'a Plan, source: S, clock: Clock) -> anyhow::Result<Self> {
        let cl_ord_ids = ClientOrderIds::new(clock.now());
        let orders = Orders::new(cl_ord_ids, plan.instruments.clone(), plan.clients.len())
            .for_accounts(plan.accounts.clone());
        let log = plan.files.executions.as_deref().map(ExecutionLog::create).transpose()?;
        let mut sessions = Vec::with_capacity(plan.clients.len());
        for index in 0..plan.clients.len() {
            let gateway = plan.gateways[index % plan.gateways.len()];
            // The plan has at most MAX_SESSIONS clients.
            let index = index as u16;
            let session = ClientSession::connect(clock.now(), plan, index, gateway);
            sessions.push(session.map_err(|lost| logon_error(&lost))?);
        }
        Ok(Self {
            plan,
            clock,
            source,
            readiness: vec![Readiness::Ready; sessions.len()],
            reconnects: Reconnects::new(sessions.len()),
            sessions,
            records: RunRecords { orders, log },
            phase: Phase::LoggingOn,
            phase_began: clock.now(),
            last_sent: Nanos(0),
            due: None,
            failure: None,
            buffer: vec![0; READ_BUFFER],
        })
    }

    fn progress(&self, started: Nanos, now: Nanos) -> Progress {
        let counters = self.records.orders.counters();
        Progress {
            phase: self.phase,
            elapsed: now.since(started),
            sent: counters.sent.total(),
            answered: counters.answered,
            fills: counters.fills,
            sessions: self.sessions.iter().filter(|session| session.is_logged_on()).count(),
            newest_executed: counters.newest_executed,
        }
    }

    fn enter(&mut self, now: Nanos, phase: Phase) {
        self.phase = phase;
        self.phase_began = now;
        self.due = None;
    }

    /// Ends the run. The answers to sent requests are still waited for.
    fn stop(&mut self, now: Nanos) {
        match self.phase {
            Phase::LoggingOn => {
                self.failure
                    .get_or_insert_with(|| anyhow::anyhow!("stopped before all sessions were logged on"));
                self.log_out(now);
            }
            Phase::Sending => self.enter(now, Phase::Draining),
            Phase::Draining | Phase::LoggingOut | Phase::Over => {}
        }
    }

    fn log_out(&mut self, now: Nanos) {
        for session in &mut self.sessions {
            session.logout(now, &mut self.records);
        }
        self.enter(now, Phase::LoggingOut);
    }

    /// Waits until all sessions are logged on. A rejected session retries until the logon timeout, because a
    /// gateway that is still starting closes the connection without giving a reason.
    fn wait_for_logons(&mut self, now: Nanos) {
        let in_time = now.since(self.phase_began) < self.plan.logon_timeout;
        if !in_time && let Some(lost) = self.sessions.iter().find_map(ClientSession::loss) {
            self.failure = Some(logon_error(&lost));
            return self.log_out(now);
        }
        self.reconnects.do_work(self.clock, self.plan, &mut self.sessions, &mut self.records.orders);
        if self.sessions.iter().all(ClientSession::is_logged_on) {
            self.reconnects.reset();
            self.enter(now, Phase::Sending);
            self.last_sent = now;
            self.source.start(now);
        }
    }

    /// Sends the requests that are due. Returns 0 if no more are due now.
    fn send(&mut self, now: Nanos) -> usize {
        let mut sent = 0;
        let mut unflushed = 0;
        for (readiness, session) in self.readiness.iter_mut().zip(&self.sessions) {
            *readiness = match session.readiness() {
                Readiness::Lost if self.plan.reconnect => Readiness::Busy,
                readiness => readiness,
            };
        }
        self.due = None;
        while sent < REQUESTS_PER_CYCLE {
            // The time stamp of a request is read anew: that of the duty cycle is older than the answers that were just read.
            let now = self.clock.now();
            match self.source.next(now, &self.records.orders, &self.readiness) {
                Ok(NextRequest::Send(request, due)) if self.records.orders.has_room() => {
                    let session = usize::from(request.session);
                    let id = self.sessions[session].send(now, &request, &mut self.records.orders);
                    self.source.was_sent(id);
                    if let Some(due) = due {
                        self.records.orders.record_lateness(now.since(due));
                    }
                    self.last_sent = now;
                    sent += 1;
                    unflushed += 1;
                    if unflushed == REQUESTS_PER_WRITE {
                        self.flush(now);
                        unflushed = 0;
                        self.readiness[session] = self.sessions[session].readiness();
                    }
                }
                Ok(NextRequest::WaitUntil(due)) => {
                    self.due = due;
                    break;
                }
                Ok(NextRequest::Finished | NextRequest::Send(..)) => {
                    self.enter(now, Phase::Draining);
                    break;
                }
                Err(error) => {
                    self.failure = Some(error.into());
                    self.enter(now, Phase::Draining);
                    break;
                }
            }
        }
        if unflushed > 0 {
            self.flush(now);
        }
        if self.phase == Phase::Sending && self.has_stalled(now) {
            self.enter(now, Phase::Draining);
        }
        usize::from(sent == REQUESTS_PER_CYCLE)
    }

    fn flush(&mut self, now: Nanos) {
        for session in &mut self.sessions {
            session.flush(now, &mut self.records);
        }
    }

    /// Whether no request can be sent because answers are missing, and none has arrived for so long that none is expected.
    fn has_stalled(&self, now: Nanos) -> bool {
        let last = self.last_sent.max(self.records.orders.counters().last_report);
        self.records.orders.counters().answered < self.records.orders.counters().sent.total()
            && now.since(last) >= self.plan.answer_timeout
    }

    fn is_drained(&self, now: Nanos) -> bool {
        let settled = |(index, session): (usize, &ClientSession)| {
            // The plan has at most MAX_SESSIONS clients.
            !session.is_logged_on() || self.records.orders.is_settled(index as u16)
        };
        if now.since(self.phase_began) >= self.plan.answer_timeout {
            return true;
        }
        let quiet = now.since(self.records.orders.counters().last_report.max(self.phase_began)) >= QUIET_TIME;
        (quiet || !self.sessions.iter().any(ClientSession::is_logged_on))
            && self.sessions.iter().enumerate().all(settled)
    }

    fn finish(self) -> anyhow::Result<Report> {
        let RunRecords { orders, log } = self.records;
        if let Some(path) = &self.plan.files.requests {
            write_requests(path, &orders, &self.plan.clients)?;
        }
        if let Some(log) = log {
            log.finish()?;
        }
        if let Some(failure) = self.failure {
            return Err(failure);
        }
        let gaps = self.sessions.iter().map(ClientSession::sequence_gaps).sum();
        let lost = self.sessions.iter().filter_map(ClientSession::loss).collect();
        let mut report = Report::new(&orders, gaps, lost, self.source.skipped());
        report.interruptions = self.reconnects.finish();
        if !report.adds_up() {
            bail!("the counts of this run do not add up, a bug in the load generator: {report:?}");
        }
        Ok(report)
    }
}

impl<S: RequestSource> Duty for Driver<'_, S> {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let mut work = 0;
        let phase = self.phase;
        for session in &mut self.sessions {
            work += session.do_work(self.clock, &mut self.records, &mut self.buffer);
        }
        match self.phase {
            Phase::LoggingOn => self.wait_for_logons(now),
            Phase::Sending => {
                if self.plan.reconnect {
                    self.reconnects.do_work(
                        self.clock,
                        self.plan,
                        &mut self.sessions,
                        &mut self.records.orders,
                    );
                }
                work += self.send(now);
            }
            Phase::Draining => {
                if self.is_drained(now) {
                    self.log_out(now);
                }
            }
            Phase::LoggingOut => {
                if now.since(self.phase_began) >= LOGOUT_TIMEOUT {
                    self.sessions.iter_mut().for_each(|session| session.disconnect(now));
                }
                if self.sessions.iter().all(ClientSession::is_closed) {
                    self.enter(now, Phase::Over);
                }
            }
            Phase::Over => {}
        }
        // A new phase has work at once.
        Ok(work + usize::from(self.phase != phase))
    }

    fn next_deadline(&self) -> Option<Nanos> {
        let now = self.clock.now();
        let phase = match self.phase {
            Phase::Over => None,
            Phase::LoggingOn => self.reconnects.next_deadline(),
            Phase::Sending => [self.due, self.reconnects.next_deadline()].into_iter().flatten().min(),
            Phase::Draining => Some(now.saturating_add(QUIET_TIME)),
            Phase::LoggingOut => Some(self.phase_began.saturating_add(LOGOUT_TIMEOUT)),
        };
        self.sessions.iter().filter_map(|session| session.next_deadline(now)).chain(phase).min()
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        out.extend(self.sessions.iter().map(ClientSession::descriptor));
    }
}
