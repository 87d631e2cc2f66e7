//! An operator's recovery of three hosts. The *survivor* misses some decisions. Then the *replaced* host loses
//! its data, and the *abandoned* one crashes or is cut off. The operator accepts the loss, and the abandoned
//! host returns at any time afterwards.
//!
//! The invariant is that of every run: there is one history, from the loss on. So nothing that the survivors
//! acknowledge after the recovery is lost. If only the supervisors lose data, the history is checked from the
//! beginning.

use crate::clock::START;
use crate::faults::{InjectedFault, PlannedFault};
use crate::process::Process;
use crate::random::Random;
use crate::simulation::Simulation;
use crate::trace;
use crate::workload::Workload;
use crate::zones::HOSTS;
use cluster::fence::fencing_epoch;
use cluster::{ControlState, Role};
use wire::Nanos;

/// The parts that the hosts play, and what each loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scenario {
    survivor: usize,
    replaced: usize,
    abandoned: usize,
    /// Whether the survivor and the replaced host fail as a whole. Otherwise only their supervisors do.
    loses_frames: bool,
    /// Whether the abandoned host keeps running while it is away.
    is_cut_off: bool,
    /// When the survivors start, and the operator gives the other supervisor up.
    recovered_at: Nanos,
    /// When the abandoned host returns.
    returns_at: Nanos,
}

/// One step of the scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// The survivor stops.
    StopSurvivor,
    /// If only its supervisor has stopped, the survivor's logger gets an incarnation that its store lacks.
    ReplaceLogger,
    /// The two other hosts are lost.
    LoseOthers,
    /// The survivors continue with the records that the survivor has, behind a fence.
    AcceptLoss,
    /// The abandoned host boots, or its links work again.
    Return,
}

/// The progress of the scenario.
#[derive(Debug, Default)]
pub(crate) struct RecoveryState {
    /// The number of control records that the survivor has.
    known_records: usize,
    /// The processes that were cut off with the abandoned host, as node and token. They may hold lost frames.
    cut_off: Vec<(usize, u64)>,
    is_lost: bool,
}

impl Scenario {
    /// Returns a scenario, its faults, and the time at which they are over.
    pub(crate) fn plan(failover: Nanos, random: &mut Random) -> (Self, Vec<PlannedFault>, Nanos) {
        let (mut now, mut faults) = (Nanos::from_millis(500), Vec::new());
        // Adds a fault after a random number of failover timeouts, and returns its time.
        let mut then = |fault, least: u64, most: u64, random: &mut Random| {
            now = now.saturating_add(random.time(Nanos(least * failover.0), Nanos(most * failover.0)));
            faults.push(PlannedFault { at: now, lasts: Nanos::from_millis(20), fault });
            now
        };
        let failovers =
            [InjectedFault::CrashLeader, InjectedFault::CrashLeader, InjectedFault::CrashHotEngine];
        then(InjectedFault::Recovery(Step::StopSurvivor), 0, 1, random);
        if random.per_mille(500) {
            then(InjectedFault::Recovery(Step::ReplaceLogger), 0, 1, random);
        }
        for _ in 0..random.below(6) {
            then(*random.pick(&failovers), 1, 3, random);
        }
        then(InjectedFault::Recovery(Step::LoseOthers), 1, 3, random);
        let recovered_at = then(InjectedFault::Recovery(Step::AcceptLoss), 1, 2, random);
        let returns_at = then(InjectedFault::Recovery(Step::Return), 0, 20, random);
        // Later epochs give the abandoned logger the chance to offer its log.
        for _ in 0..random.below(3) {
            then(*random.pick(&failovers), 0, 3, random);
        }
        let (survivor, turn) = (random.index(HOSTS), 1 + random.index(HOSTS - 1));
        let scenario = Self {
            survivor,
            replaced: (survivor + turn) % HOSTS,
            abandoned: (survivor + 2 * turn) % HOSTS,
            loses_frames: random.per_mille(700),
            is_cut_off: random.per_mille(500),
            recovered_at,
            returns_at,
        };
        (scenario, faults, now.saturating_add(Nanos(4 * failover.0)))
    }
}

impl<W: Workload> Simulation<W> {
    fn nodes_on(&self, host: usize) -> Vec<usize> {
        (0..self.hosts.len()).filter(|at| self.zone_of(*at) == host).collect()
    }

    /// Stops the nodes of `host` that fail in this scenario until the recovery, and returns them.
    fn stop_until_recovery(&mut self, scenario: Scenario, host: usize) -> Vec<usize> {
        let mut nodes = self.nodes_on(host);
        nodes.retain(|at| scenario.loses_frames || self.hosts[*at].role == Role::Supervisor);
        // They start just after the step that accepts the loss.
        nodes.iter().for_each(|at| self.crash_until(*at, scenario.recovered_at.saturating_add(Nanos(1))));
        nodes
    }

    pub(crate) fn take_recovery_step(&mut self, step: Step) {
        let Some(scenario) = self.plan.recovery else { return };
        match step {
            Step::StopSurvivor => {
                self.recovery.known_records = self.raft.borrow().len();
                self.stop_until_recovery(scenario, scenario.survivor);
            }
            Step::ReplaceLogger => {
                let logger = self.nth(Role::Logger, scenario.survivor);
                if let Some(at) = logger.filter(|at| !scenario.loses_frames && self.may_lose(*at)) {
                    trace::count("logger wiped");
                    self.crash_until(at, self.now.saturating_add(Nanos::MILLI));
                    self.wipe(at);
                }
            }
            Step::LoseOthers => self.lose_others(scenario),
            Step::AcceptLoss => {
                trace::count("supervisor abandoned");
                self.control = ControlState::default();
                self.applied_records = 0;
                let fence = fencing_epoch(wire::Epoch(0), START.saturating_add(self.now));
                self.raft.borrow_mut().abandon(scenario.abandoned, self.recovery.known_records, fence);
                self.advance_raft();
            }
            Step::Return => {
                trace::count(if scenario.is_cut_off {
                    "abandoned host reconnected"
                } else {
                    "abandoned host booted"
                });
                self.network.borrow_mut().repair_links();
                self.update_reachability();
            }
        }
    }

    fn lose_others(&mut self, scenario: Scenario) {
        self.recovery.is_lost = true;
        for at in self.stop_until_recovery(scenario, scenario.replaced) {
            self.wipe(at);
        }
        let abandoned = self.nodes_on(scenario.abandoned);
        if scenario.is_cut_off {
            self.recovery.cut_off = abandoned.iter().map(|at| (*at, self.hosts[*at].token)).collect();
            self.cut(|one, other| abandoned.contains(&one) != abandoned.contains(&other));
        } else {
            abandoned.iter().for_each(|at| self.crash_until(*at, scenario.returns_at));
        }
        if scenario.loses_frames {
            self.checker.restart_after_loss(&self.disks);
            self.clients.forget_history();
            self.forget_milestones();
            self.close_all_connections();
        }
    }

    /// Whether this node may hold frames that the survivors have given up: it is the abandoned logger, or a
    /// process that was cut off with it.
    pub(crate) fn may_hold_lost_frames(&self, at: usize) -> bool {
        let is_lost = |scenario: &Scenario| scenario.loses_frames && self.recovery.is_lost;
        let Some(scenario) = self.plan.recovery.filter(is_lost) else { return false };
        self.nth(Role::Logger, scenario.abandoned) == Some(at)
            || self.recovery.cut_off.contains(&(at, self.hosts[at].token))
    }

    /// Whether what this node believes is checked only at the end of the run, because it may be in the
    /// abandoned history. A sequencer or gateway whose last committed frame a survivor holds is not.
    pub(crate) fn is_exempt_from_checks(&self, at: usize) -> bool {
        let committed = match &self.hosts[at].process {
            Some(Process::Sequencer(node)) => Some(node.committed()),
            Some(Process::Gateway(node)) => Some(node.committed()),
            _ => None,
        };
        let holds = |logger: usize| {
            let log = self.disks[logger].as_ref().filter(|_| self.zone_of(logger) != self.zone_of(at));
            log.zip(committed).is_some_and(|(disk, committed)| disk.frames.borrow().holds(committed))
        };
        self.may_hold_lost_frames(at) && !(0..self.disks.len()).any(holds)
    }

    /// Does what the abandoned host asks for: the operator stops it, and empties its directory. A logger that
    /// has regained its vote by itself keeps its files.
    pub(crate) fn empty_abandoned_host(&mut self) {
        let Some(scenario) = self.plan.recovery else { return };
        self.raft.borrow_mut().readmit();
        for at in self.nodes_on(scenario.abandoned) {
            self.crash(at);
            let node = self.configuration.nodes[at].id;
            let voters = [self.control.current_voters(), self.control.next_voters()];
            if voters.iter().all(|voters| voters.incarnation_of(node).is_none()) {
                self.wipe(at);
            }
        }
    }
}
