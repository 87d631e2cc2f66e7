//! Followers, which read the loggers' journals as the real [`Survey`] allows.
//!
//! They only observe the cluster, so they change nothing else in a run. These invariants are checked:
//!
//! - A follower that calls itself current has every event that a gateway had delivered, and none that the
//!   history had given up, at the time as of which it claims to be current.
//! - Once all faults are repaired, every follower is current in the surviving history.

use crate::history::{Verdict, broken};
use crate::process::Process;
use crate::simulation::{SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use archive::{EventId, Evidence, Survey};
use cluster::Role;
use gateway::Frontend;
use node::Configuration;
use std::collections::VecDeque;
use std::net::SocketAddr;
use wire::{Epoch, Event, Nanos, Outbound};

/// Followers poll this often within the time for which they count as current.
const POLLS_PER_BOUND: u64 = 10;
/// The follower without a host of its own loses its state after so many polls, so that it often starts while
/// an abandoned logger is reachable.
const POLLS_PER_RESTART: u64 = 17;

/// The followers of a run, and what they are checked against.
#[derive(Debug, Default)]
pub(crate) struct Followers {
    all: Vec<SimFollower>,
    /// What the cluster had reached at recent polls, oldest first.
    milestones: VecDeque<Milestone>,
    polls: u64,
}

#[derive(Clone, Copy, Debug)]
struct Milestone {
    at: Nanos,
    /// The epoch of the last committed frame.
    epoch: Epoch,
    /// The last event that a gateway of the surviving history has delivered.
    delivered: Outbound,
}

#[derive(Clone, Debug)]
struct SimFollower {
    /// The logger on whose host the follower runs, so that a partition cuts off both together. With `None`, the
    /// follower reaches every logger, even one that is partitioned from the rest of the cluster.
    beside: Option<usize>,
    survey: Survey,
    applied: EventId,
    verified_in: Epoch,
    /// The logger that it reads, and the epoch in which the survey admitted that logger.
    source: Option<(usize, Epoch)>,
    /// Counts attempts to connect, so that each goes to the next logger.
    attempts: usize,
    /// When it last had all events of its logger.
    complete_at: Option<Nanos>,
}

/// How old a follower's state may be while it counts as current. Runs are short, so this scales with the
/// cluster's timeouts.
fn bound(configuration: &Configuration) -> Nanos {
    Nanos(4 * configuration.timing.failover.0).min(Nanos(2 * Nanos::SECOND.0))
}

impl SimFollower {
    fn new(configuration: &Configuration, beside: Option<usize>, attempts: usize) -> Self {
        let loggers = configuration.nodes_of(Role::Logger).map(|logger| logger.address.into());
        Self {
            beside,
            survey: Survey::new(loggers, Evidence::Majority, bound(configuration)),
            applied: EventId::NONE,
            verified_in: Epoch(0),
            source: None,
            attempts,
            complete_at: None,
        }
    }

    /// The time as of which the follower claims to be current, if that is within `bound`.
    fn current_as_of(&self, now: Nanos, bound: Nanos, asks_loggers: bool) -> Option<Nanos> {
        let confirmed_at = if asks_loggers { self.survey.current_as_of()? } else { now };
        let as_of = confirmed_at.min(self.complete_at?);
        (now.since(as_of) <= bound).then_some(as_of)
    }
}

impl<W: Workload> Simulation<W> {
    /// Starts a follower on each host, and two that reach all hosts, if the plan has faults between hosts.
    pub(crate) fn start_followers(&mut self) {
        if self.plan.recovery.is_some() || self.plan.has_network_faults {
            let places = self.loggers().into_iter().map(Some).chain([None, None]);
            let follower = |(nth, beside)| SimFollower::new(&self.configuration, beside, nth);
            self.followers.all = places.enumerate().map(follower).collect();
            self.schedule(Nanos(0), SimEvent::Followers);
        }
    }

    /// Lets each follower ask all loggers and read from one, and checks what it then claims.
    pub(crate) fn run_followers(&mut self) -> Verdict {
        let bound = bound(&self.configuration);
        self.schedule(self.now.saturating_add(Nanos(bound.0 / POLLS_PER_BOUND)), SimEvent::Followers);
        self.note_milestone(bound);
        self.followers.polls += 1;
        let mut followers = std::mem::take(&mut self.followers.all);
        if let Some(last) = followers.last_mut().filter(|_| !self.repaired)
            && self.followers.polls.is_multiple_of(POLLS_PER_RESTART)
        {
            *last = SimFollower::new(&self.configuration, None, last.attempts);
        }
        let verdict = followers.iter_mut().enumerate().try_for_each(|(nth, follower)| {
            trace::set_context(self.now, "follower");
            self.ask_loggers(follower);
            if !self.read_events(follower) {
                trace::count("follower rebuilt after a loss");
                *follower = SimFollower::new(&self.configuration, follower.beside, follower.attempts);
            }
            self.check_follower(nth, follower, bound)
        });
        self.followers.all = followers;
        verdict
    }

    fn note_milestone(&mut self, bound: Nanos) {
        let delivered = |at: usize| match &self.hosts[at].process {
            Some(Process::Gateway(node)) if !self.may_hold_lost_frames(at) => {
                Some(node.frontend().status().last_event)
            }
            _ => None,
        };
        let delivered = (0..self.hosts.len()).filter_map(delivered).max().unwrap_or_default();
        let (now, milestones) = (self.now, &mut self.followers.milestones);
        milestones.retain(|milestone| now.since(milestone.at).0 <= 4 * bound.0);
        milestones.push_back(Milestone { at: now, epoch: self.checker.last().epoch, delivered });
    }

    /// What the cluster had reached before a loss says nothing about the surviving history.
    pub(crate) fn forget_milestones(&mut self) {
        self.followers.milestones.clear();
    }

    fn reaches(&self, follower: &SimFollower, logger: usize) -> bool {
        self.is_served_by(logger, follower.beside.unwrap_or(logger))
    }

    fn address_of(&self, logger: usize) -> SocketAddr {
        self.configuration.nodes[logger].address.into()
    }

    fn ask_loggers(&mut self, follower: &mut SimFollower) {
        if !self.plan.followers_ask_loggers {
            return;
        }
        for logger in self.loggers() {
            let (is_reached, address, now) =
                (self.reaches(follower, logger), self.address_of(logger), self.now);
            let host = &mut self.hosts[logger];
            let Some(Process::Logger(node)) = host.process.as_mut().filter(|_| is_reached) else { continue };
            let answer = node.state_for_followers(host.clock.read(now));
            follower.survey.handle_answer(now, address, now, answer);
        }
    }

    /// Applies the events of an admitted logger. Returns false on proof that the follower has another history.
    fn read_events(&self, follower: &mut SimFollower) -> bool {
        let (now, loggers, asks) = (self.now, self.loggers(), self.plan.followers_ask_loggers);
        let sends = |follower: &SimFollower, logger: usize| {
            self.reaches(follower, logger)
                && matches!(&self.hosts[logger].process, Some(Process::Logger(node)) if node.event_epoch().is_some())
        };
        follower.source = follower.source.filter(|(logger, epoch)| {
            sends(follower, *logger)
                && (!asks || follower.survey.keeps(now, self.address_of(*logger), *epoch))
        });
        for _ in 0..loggers.len() {
            if follower.source.is_none() {
                follower.attempts += 1;
                let logger = loggers[follower.attempts % loggers.len()];
                let admitted =
                    if asks { follower.survey.admit(now, self.address_of(logger)) } else { Ok(Epoch(0)) };
                if matches!(admitted, Err(archive::Objection::Outdated(_))) {
                    trace::count("follower passed over an outdated logger");
                }
                follower.source =
                    admitted.ok().filter(|_| sends(follower, logger)).map(|epoch| (logger, epoch));
            }
        }
        if let Some((logger, epoch)) = follower.source
            && let Some(disk) = &self.disks[logger]
        {
            let journal = disk.events.borrow();
            let event = |number: u64| match number.checked_sub(1) {
                None => Some(EventId::NONE),
                Some(at) => {
                    let event = Event::read_verified(journal.written().get(at as usize)?).ok()?;
                    Some(EventId { number: Outbound(number), cause: event.cause() })
                }
            };
            match event(follower.applied.number.0) {
                None => follower.source = None,
                Some(own) if own != follower.applied => return false,
                Some(own) => {
                    follower.applied = event(journal.written().len() as u64).unwrap_or(own);
                    (follower.verified_in, follower.complete_at) = (epoch, Some(now));
                }
            }
        }
        follower.survey.handle_applied(now, follower.applied, follower.verified_in);
        follower.survey.contradiction(now).is_none()
    }

    fn check_follower(&self, nth: usize, follower: &SimFollower, bound: Nanos) -> Verdict {
        let Some(as_of) = follower.current_as_of(self.now, bound, self.plan.followers_ask_loggers) else {
            trace::count("follower not current");
            return Ok(());
        };
        let EventId { number, cause } = follower.applied;
        let reached_at =
            |time: Nanos| self.followers.milestones.iter().rfind(|milestone| milestone.at < time);
        let claim = format_args!(
            "follower {nth} has event {number} of frame {cause}, and claims to be current as of {} ms ago",
            self.now.since(as_of).0 / Nanos::MILLI.0
        );
        // Once a later epoch has committed, the history has every frame of earlier ones that it will ever have.
        if reached_at(as_of).is_some_and(|reached| reached.epoch > cause.epoch)
            && self.checker.position_at(cause.seq) != Some(cause)
        {
            return Err(broken("abandoned follower", format_args!("{claim}, but that frame was given up")));
        }
        // Loggers learn from heartbeats what the engines have executed, and several of those may be lost.
        let heartbeats = Nanos(5 * self.configuration.timing.present().0 + bound.0 / POLLS_PER_BOUND);
        match reached_at(as_of.since(heartbeats)) {
            Some(Milestone { delivered, .. }) if *delivered > number => {
                Err(broken("outdated follower", format_args!("{claim}, but event {delivered} was delivered")))
            }
            _ => Ok(()),
        }
    }

    /// A follower that is not current at the end of the history, as text.
    pub(crate) fn follower_behind(&self) -> Option<String> {
        let is_behind = |follower: &SimFollower| {
            let EventId { number, cause } = follower.applied;
            follower
                .current_as_of(self.now, bound(&self.configuration), self.plan.followers_ask_loggers)
                .is_none()
                || !self.checker.has_all(number.0)
                || self.checker.position_at(cause.seq) != Some(cause)
        };
        let nth = self.followers.all.iter().position(is_behind)?;
        Some(format!("follower {nth} is not current: {:?}", self.followers.all[nth]))
    }
}
