//! Three hosts on a network that fails in part, and what must hold *while* it does: clients of a healthy majority get answers, and the
//! gateway of a client without answers says so.

use crate::disk::Disk;
use crate::faults::{InjectedFault, PlannedFault};
use crate::history::{Verdict, broken};
use crate::net::Channel;
use crate::process::Process;
use crate::random::Random;
use crate::simulation::{SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use cluster::Role;
use wire::Nanos;

/// The hosts of such a plan. Each has one node of every role, and one client.
pub const HOSTS: usize = 3;
/// The longest time for which a client of a healthy host gets no answer of the exchange, with the default timeouts. After this time
/// without one, any other client's gateway must report a problem.
pub const ANSWER_LIMIT: Nanos = Nanos(5 * Nanos::SECOND.0);
/// A limit on the length of datagrams is reported within this time.
const LINK_REPORT_LIMIT: Nanos = Nanos(3 * Nanos::SECOND.0);
/// How long each fault lasts.
const LASTS: Nanos = Nanos::from_millis(6_500);
const CHECK_INTERVAL: Nanos = Nanos::from_millis(100);

/// A host, as it is when the fault begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Victim {
    /// That of the leading supervisor.
    LeadingSupervisor,
    /// That of the leading sequencer.
    LeadingSequencer,
    /// The nth.
    Host(usize),
}

/// A fault between hosts, or of a whole host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZoneFault {
    /// Messages are lost between a host and others.
    Cut {
        /// The host.
        victim: Victim,
        /// Which messages.
        channel: Channel,
        /// Whether those from the host are lost, and whether those to it.
        directions: (bool, bool),
        /// Only the link to the next host is cut.
        is_one_link: bool,
    },
    /// Datagrams of more than so many bytes are lost on the links of a host.
    LimitDatagrams(Victim, usize),
    /// Each message between two hosts takes this much longer.
    Delay(Nanos),
    /// A logger's disk is put back to an earlier state. It was the second copy of the frames since, and the first one is away for a while.
    RollBackDisk(Victim),
}

/// The fault that lasts now.
#[derive(Debug)]
pub(crate) struct ZoneState {
    since: Nanos,
    /// The hosts whose clients must be served.
    healthy: Vec<usize>,
    must_report_links: bool,
}

/// One fault, once the cluster trades.
pub(crate) fn plan_fault(random: &mut Random) -> PlannedFault {
    let any = Victim::Host(random.index(HOSTS));
    let victim = *random.pick(&[Victim::LeadingSupervisor, Victim::LeadingSequencer, any]);
    let fault = match random.below(10) {
        0 => ZoneFault::LimitDatagrams(victim, random.between(600, 1_400) as usize), // at most 1,400
        1 => ZoneFault::Delay(random.time(Nanos::from_millis(5), Nanos::from_millis(40))),
        2 => ZoneFault::RollBackDisk(victim),
        _ => ZoneFault::Cut {
            victim,
            channel: *random.pick(&[Channel::Udp, Channel::Udp, Channel::Udp, Channel::Raft, Channel::All]),
            directions: *random.pick(&[(true, true), (true, false), (false, true)]),
            is_one_link: random.per_mille(300),
        },
    };
    // The first election may take two seconds, and the first epoch needs every logger.
    let at = random.time(Nanos::from_millis(2_200), Nanos::from_millis(2_500));
    PlannedFault { at, lasts: LASTS, fault: InjectedFault::Zone(fault) }
}

impl<W: Workload> Simulation<W> {
    /// The number of a node's host, from 0.
    pub(crate) fn zone_of(&self, at: usize) -> usize {
        (0..at).filter(|other| self.hosts[*other].role == self.hosts[at].role).count()
    }

    fn zone_of_victim(&self, victim: Victim) -> usize {
        match victim {
            Victim::LeadingSupervisor => self.raft.borrow().leader(),
            Victim::LeadingSequencer => self.leader().map(|at| self.zone_of(at)),
            Victim::Host(nth) => Some(nth),
        }
        .unwrap_or(0)
    }

    /// All pairs of nodes on different hosts whose hosts are wanted, as sender and receiver.
    fn pairs(&self, wanted: impl Fn(usize, usize) -> bool) -> Vec<(usize, usize)> {
        let nodes = 0..self.hosts.len();
        let pairs = nodes.clone().flat_map(|from| nodes.clone().map(move |to| (from, to)));
        let is_wanted = |(from, to): &(usize, usize)| {
            let (from, to) = (self.zone_of(*from), self.zone_of(*to));
            from != to && wanted(from, to)
        };
        pairs.filter(is_wanted).collect()
    }

    pub(crate) fn begin_zone_fault(&mut self, fault: ZoneFault) {
        let mut healthy: Vec<_> = (0..HOSTS).collect();
        match fault {
            ZoneFault::Cut { victim, channel, directions: (outgoing, incoming), is_one_link } => {
                let victim = self.zone_of_victim(victim);
                let is_cut_from = |other: usize| !is_one_link || other == (victim + 1) % HOSTS;
                let cut = self.pairs(|from, to| {
                    outgoing && from == victim && is_cut_from(to)
                        || incoming && to == victim && is_cut_from(from)
                });
                cut.into_iter()
                    .for_each(|(from, to)| self.network.borrow_mut().cut_channel(from, to, channel));
                // With one link cut there are two majorities, and only the third host is in both.
                healthy.retain(|host| {
                    channel == Channel::Raft || *host != victim && !(is_one_link && is_cut_from(*host))
                });
                trace::count(match channel {
                    Channel::Udp => "UDP cut alone",
                    Channel::Raft => "supervisors' channel cut alone",
                    Channel::All => "host cut off",
                });
                self.update_reachability();
            }
            ZoneFault::LimitDatagrams(victim, longest) => {
                let victim = self.zone_of_victim(victim);
                for (from, to) in self.pairs(|from, to| from == victim || to == victim) {
                    self.network.borrow_mut().limit_length(from, to, longest);
                }
                // All heartbeats pass, so the host may keep the lead. The operator is told instead.
                healthy.clear();
                trace::count("datagrams limited");
            }
            ZoneFault::Delay(delay) => {
                self.network.borrow_mut().distance = delay;
                self.raft.borrow_mut().distance = delay;
                trace::count("hosts far apart");
            }
            ZoneFault::RollBackDisk(victim) => {
                let victim = self.zone_of_victim(victim);
                let [rolled_back, stopped] = [0, 1].map(|nth| self.nth(Role::Logger, (victim + nth) % HOSTS));
                let (Some(rolled_back), Some(stopped)) = (rolled_back, stopped) else { return };
                self.hosts[rolled_back].image = self.disks[rolled_back].as_ref().map(Disk::image);
                self.crash_until(stopped, self.now.saturating_add(Nanos::from_millis(900)));
                self.schedule(
                    self.now.saturating_add(Nanos::from_millis(600)),
                    SimEvent::RollBack(rolled_back),
                );
            }
        }
        let must_report_links = matches!(fault, ZoneFault::LimitDatagrams(..));
        self.zone_fault = Some(ZoneState { since: self.now, healthy, must_report_links });
        self.schedule(self.now, SimEvent::CheckService);
    }

    /// Puts a logger's disk back to its image. The sequencers end too, so that no process remembers what was committed, and the only
    /// logger that has it is away for longer than an epoch takes.
    pub(crate) fn roll_back(&mut self, at: usize) {
        let Some(image) = self.hosts[at].image.take() else { return };
        trace::count("disk went back in time");
        let after = |millis| self.now.saturating_add(Nanos::from_millis(millis));
        let (soon, later) = (after(300), after(1_800));
        for other in 0..self.hosts.len() {
            match self.hosts[other].role {
                Role::Logger if other != at && self.hosts[other].process.is_some() => {
                    self.crash_until(other, later);
                }
                Role::Sequencer => self.crash_until(other, soon),
                _ => {}
            }
        }
        self.crash_until(at, soon);
        self.checker.handle_remount(at, &image);
        self.disks[at] = Some(image);
        // The time for an answer counts from the return of a majority.
        self.zone_fault.iter_mut().for_each(|fault| fault.since = later);
    }

    pub(crate) fn end_zone_fault(&mut self) {
        self.zone_fault = None;
        self.network.borrow_mut().repair_links();
        self.raft.borrow_mut().distance = Nanos(0);
        self.update_reachability();
    }

    /// Checks both properties, again and again until the fault ends.
    pub(crate) fn check_service(&mut self) -> Verdict {
        let Some(ZoneState { since, healthy, must_report_links }) = &self.zone_fault else { return Ok(()) };
        let process = |role, host| self.hosts[self.nth(role, host)?].process.as_ref();
        for host in 0..HOSTS {
            let waited = self.now.since(self.clients.answered_at(host).max(*since));
            if waited < ANSWER_LIMIT {
                continue;
            }
            let client = format!(
                "the client of host {} has had no answer for {} ms",
                host + 1,
                waited.0 / Nanos::MILLI.0
            );
            if healthy.contains(&host) {
                return Err(broken(
                    "served",
                    format_args!("{client}, and its host is in a healthy majority"),
                ));
            }
            let is_told = matches!(process(Role::Gateway, host), Some(Process::Gateway(node)) if node.cut_off().is_some());
            if !is_told {
                return Err(broken("reported", format_args!("{client}, and its gateway reports no problem")));
            }
            trace::count("gateway reported unserved clients");
        }
        let reports = |host| matches!(process(Role::Supervisor, host), Some(Process::Supervisor(node)) if node.link_problem().is_some());
        let reporting = (0..HOSTS).filter(|host| reports(*host)).count();
        let expected = if *must_report_links { HOSTS } else { 0 };
        if reporting != expected && self.now.since(*since) >= LINK_REPORT_LIMIT {
            return Err(broken(
                "reported",
                format_args!("{reporting} hosts report that long datagrams are lost, and {expected} should"),
            ));
        }
        self.schedule(self.now.saturating_add(CHECK_INTERVAL), SimEvent::CheckService);
        Ok(())
    }
}
