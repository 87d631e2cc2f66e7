//! Injects the planned faults, and repairs everything at the end. Faults that would lose more than the
//! protocol tolerates are left out.

use crate::disk::Disk;
use crate::faults::InjectedFault;
use crate::history::{HistoryChecker, Verdict};
use crate::host_network::Simulated;
use crate::process::Process;
use crate::simulation::{SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use cluster::{Role, Voter};
use engine::EngineNode;
use node::configuration::Durability;
use std::rc::Rc;
use wire::{Incarnation, Nanos};

/// How soon a disk that may not be mounted yet is tried again.
const MOUNT_RETRY: Nanos = Nanos::from_millis(20);
/// The longest power cut.
const MAX_OUTAGE: Nanos = Nanos::from_millis(200);

impl<W: Workload> Simulation<W> {
    /// Injects a planned fault.
    pub(crate) fn begin_fault(&mut self, nth: usize) -> Verdict {
        if self.repaired {
            return Ok(());
        }
        let planned = self.faults[nth];
        trace::set_context(self.now, "faults");
        trace::log(format_args!("{:?} for {} us", planned.fault, planned.lasts.0 / 1_000));
        let over = self.now.saturating_add(planned.lasts);
        self.schedule(over, SimEvent::FaultEnds(nth));
        let host_count = self.hosts.len();
        match planned.fault {
            InjectedFault::Crash(at) => self.crash_until(at, over),
            InjectedFault::Freeze(at) => {
                trace::count("process frozen");
                self.hosts[at].frozen_until = self.hosts[at].frozen_until.max(over);
                self.update_reachability();
            }
            InjectedFault::Partition(set) => {
                trace::count("network split");
                self.cut(|one, other| (set >> one ^ set >> other) & 1 == 1);
            }
            InjectedFault::DropOutgoing(at) => {
                trace::count("one way cut");
                self.cut(|one, _| one == at);
            }
            InjectedFault::DropIncoming(at) => {
                trace::count("one way cut");
                self.cut(|_, other| other == at);
            }
            InjectedFault::CutLink(one, other) => {
                self.cut(|from, to| (from, to) == (one, other) || (to, from) == (one, other));
            }
            InjectedFault::LossBurst(loss) => {
                trace::count("loss burst");
                self.network.borrow_mut().quality.loss = loss;
            }
            InjectedFault::PowerCut(at) => {
                if self.plan.configuration.log.durability == Durability::Synced || self.may_lose(at) {
                    trace::count("power cut of a logger");
                    self.cut_power(at);
                    self.crash_until(at, self.now.saturating_add(planned.lasts.min(MAX_OUTAGE)));
                }
            }
            InjectedFault::PowerCutAll => {
                trace::count("power cut of everything");
                for at in 0..host_count {
                    self.cut_power(at);
                    let back = self.random.time(Nanos::MILLI, MAX_OUTAGE);
                    self.crash_until(at, self.now.saturating_add(back));
                }
                // Only `synced` guarantees that nothing is lost. With `written` the checks begin anew: there
                // must be one history from here on.
                if self.plan.configuration.log.durability == Durability::Written {
                    self.checker = HistoryChecker::after_loss(Rc::clone(&self.configuration), &self.disks);
                    self.clients.forget_history();
                    self.close_all_connections();
                }
            }
            InjectedFault::SlowDisk(at) => {
                trace::count("disk slow");
                self.hosts[at].disk_slowness = 200;
            }
            InjectedFault::FailSync(at) => {
                if let Some(disk) = &self.disks[at] {
                    disk.frames.borrow_mut().fails = true;
                }
            }
            InjectedFault::FullDisk(at) => {
                trace::count("disk full");
                self.set_full(at, true);
            }
            InjectedFault::ClockJump(at, by) => {
                trace::count("clock jumped");
                self.hosts[at].clock.jump(by);
                self.jumped.0 += by.max(0).cast_unsigned();
            }
            InjectedFault::WrongClock { hosts, ahead, reboots } => {
                trace::count(if reboots { "host booted with a wrong clock" } else { "clock set wrongly" });
                for at in (0..host_count).filter(|at| hosts >> at & 1 == 1) {
                    self.hosts[at].clock.set_system(ahead);
                    if reboots {
                        self.crash_until(at, self.now.saturating_add(Nanos::MILLI));
                    }
                }
            }
            InjectedFault::RotInEveryLog { choice, restarts } => {
                self.rot_every_log(choice, over);
                for at in self.loggers().into_iter().filter(|_| restarts) {
                    self.crash_until(
                        at,
                        self.now.saturating_add(Nanos::from_millis(1 + (choice >> at) % 64)),
                    );
                }
            }
            InjectedFault::RotAtEnd(at) => {
                if self.may_lose(at) && self.rot_end(at) {
                    self.crash_until(at, over);
                }
            }
            InjectedFault::WipeDisk(at) => {
                if self.may_lose(at) {
                    trace::count("logger wiped");
                    self.crash_until(at, over);
                    self.wipe(at);
                }
            }
            InjectedFault::RemountDisk(at) => {
                if self.plan.configuration.log.durability == Durability::Synced || self.may_lose(at) {
                    trace::count("file system mounted again");
                    self.cut_power(at);
                    self.crash_until(at, over);
                }
            }
            InjectedFault::UnmountDisk(at) => {
                if self.may_lose(at) {
                    trace::count("disk not mounted for a while");
                    self.crash(at);
                    self.hosts[at].unmounted = self.disks[at].replace(Disk::default());
                    let starts = self.hosts[at].starts;
                    self.schedule(self.now.saturating_add(Nanos::MILLI), SimEvent::StartProcess(at, starts));
                }
            }
            InjectedFault::CrashSupervisors(count) => {
                for nth in 0..count {
                    if let Some(at) = self.nth(Role::Supervisor, nth) {
                        self.crash_until(at, over);
                    }
                }
            }
            InjectedFault::CrashLeader => {
                if let Some(at) = self.leader() {
                    self.crash_until(at, over);
                }
            }
            InjectedFault::FalseExit(hosts) => {
                if let Some(at) = self.leader() {
                    trace::count("exit reported falsely");
                    self.report_exit(at, hosts);
                }
            }
            InjectedFault::KillLeader => {
                if let Some(at) = self.leader() {
                    self.crash_until(at, over);
                    self.report_exit(at, u64::MAX);
                }
            }
            InjectedFault::CrashHolder => {
                let latest = self.control.reservation().or(self.control.highest_grant());
                if let Some(at) = latest.and_then(|grant| self.host_of(grant.sequencer)) {
                    trace::count("holder of a reserved epoch crashed");
                    self.crash_until(at, over);
                }
            }
            InjectedFault::CrashHotEngine => {
                let hot = self.control.hot_engine().and_then(|hot| self.host_of(hot.engine));
                if let Some(at) = hot {
                    self.crash_until(at, over);
                }
            }
            InjectedFault::IsolateLeader(logger, gateway) => {
                if let Some(leader) = self.leader() {
                    trace::count("leader isolated");
                    let isolated = [leader, logger, gateway];
                    self.cut(|one, other| isolated.contains(&one) != isolated.contains(&other));
                }
            }
            InjectedFault::HideLeader => {
                if let Some(leader) = self.leader() {
                    trace::count("leader hidden from supervisors");
                    let roles: Vec<_> = self.hosts.iter().map(|host| host.role).collect();
                    let would_tell = |at: usize| matches!(roles[at], Role::Supervisor | Role::Sequencer);
                    self.cut(|one, other| {
                        one == leader && would_tell(other) || other == leader && would_tell(one)
                    });
                }
            }
            InjectedFault::CutSequencersFromLoggers => {
                trace::count("sequencers cut off from loggers");
                let roles: Vec<_> = self.hosts.iter().map(|host| host.role).collect();
                let pair =
                    |one: usize, other: usize| roles[one] == Role::Sequencer && roles[other] == Role::Logger;
                self.cut(|one, other| pair(one, other) || pair(other, one));
            }
            InjectedFault::DropHeartbeats(share) => {
                trace::count("heartbeats lost");
                self.network.borrow_mut().quality.heartbeat_loss = share;
            }
            InjectedFault::MoveArchives => {
                trace::count("archives moved away");
                self.move_archives(true);
            }
            InjectedFault::CorruptSnapshot(at) => self.corrupt_snapshot(at),
            InjectedFault::DivergeEngine { hot } => self.diverge_engine(hot),
            InjectedFault::Zone(fault) => self.begin_zone_fault(fault),
            InjectedFault::Recovery(step) => self.take_recovery_step(step),
            InjectedFault::DeposeRaftLeader => {
                self.raft.borrow_mut().now = self.now;
                self.raft.borrow_mut().depose();
                self.advance_raft();
            }
        }
        Ok(())
    }

    /// Ends a fault that lasts.
    pub(crate) fn end_fault(&mut self, nth: usize) {
        trace::set_context(self.now, "faults");
        match self.faults[nth].fault {
            InjectedFault::Partition(_)
            | InjectedFault::DropOutgoing(_)
            | InjectedFault::DropIncoming(_)
            | InjectedFault::CutLink(..)
            | InjectedFault::IsolateLeader(..)
            | InjectedFault::HideLeader
            | InjectedFault::CutSequencersFromLoggers => {
                trace::log(format_args!("all links are whole"));
                self.network.borrow_mut().repair_links();
                self.update_reachability();
            }
            InjectedFault::DropHeartbeats(_) => {
                self.network.borrow_mut().quality.heartbeat_loss = self.plan.quality.heartbeat_loss;
            }
            InjectedFault::LossBurst(_) => self.network.borrow_mut().quality.loss = self.plan.quality.loss,
            InjectedFault::SlowDisk(at) => self.hosts[at].disk_slowness = 1,
            InjectedFault::FullDisk(at) => self.set_full(at, false),
            InjectedFault::FailSync(at) => {
                if let Some(disk) = &self.disks[at] {
                    disk.frames.borrow_mut().fails = false;
                }
            }
            InjectedFault::Freeze(_) => self.update_reachability(),
            InjectedFault::Zone(_) => self.end_zone_fault(),
            InjectedFault::UnmountDisk(at) => self.mount_old_disk(at, nth),
            InjectedFault::MoveArchives => self.move_archives(false),
            InjectedFault::WrongClock { hosts, .. } => {
                let wrong = self.hosts.iter_mut().enumerate().filter(|(at, _)| hosts >> at & 1 == 1);
                wrong.for_each(|(_, host)| host.clock.set_system(0));
            }
            _ => {}
        }
    }

    /// Empties the data directory of a node that does not run.
    pub(crate) fn wipe(&mut self, at: usize) {
        self.disks[at].iter_mut().for_each(Disk::wipe);
        self.hosts[at].snapshot_files.wipe();
    }

    fn move_archives(&mut self, away: bool) {
        self.disks.iter().flatten().for_each(|disk| disk.frames.borrow_mut().move_archive(away));
    }

    /// Mounts the disk that a logger lacked, and with it the logger's earlier incarnation. The logger loses
    /// what it has stored meanwhile, so this waits until it may.
    fn mount_old_disk(&mut self, at: usize, nth: usize) {
        let Some(old) = &self.hosts[at].unmounted else { return };
        let voter =
            Voter { node: self.configuration.nodes[at].id, incarnation: old.durable_state().incarnation };
        let votes =
            self.control.current_voters().contains(voter) && self.control.next_voters().contains(voter);
        if !votes && !self.may_lose(at) {
            self.schedule(self.now.saturating_add(MOUNT_RETRY), SimEvent::FaultEnds(nth));
            return;
        }
        trace::log(format_args!("the disk of {} is mounted again, with {voter}", self.hosts[at].name));
        trace::count("earlier incarnation returned");
        self.crash(at);
        self.disks[at] = self.hosts[at].unmounted.take();
        if let Some(disk) = &self.disks[at] {
            self.checker.handle_remount(at, disk);
        }
        let starts = self.hosts[at].starts;
        self.schedule(self.now.saturating_add(Nanos::MILLI), SimEvent::StartProcess(at, starts));
    }

    pub(crate) fn crash_until(&mut self, at: usize, over: Nanos) {
        if self.hosts[at].process.is_some() {
            trace::count("process crashed");
            self.crash(at);
        }
        self.hosts[at].is_repairing = false;
        self.hosts[at].down_until = self.hosts[at].down_until.max(over);
        let (when, starts) = (self.hosts[at].down_until, self.hosts[at].starts);
        self.schedule(when, SimEvent::StartProcess(at, starts));
    }

    pub(crate) fn cut(&mut self, cut: impl Fn(usize, usize) -> bool) {
        let host_count = self.hosts.len();
        {
            let mut network = self.network.borrow_mut();
            for from in 0..host_count {
                for to in (0..host_count).filter(|to| cut(from, *to)) {
                    network.set_cut(from, to, true);
                }
            }
        }
        self.update_reachability();
    }

    fn cut_power(&mut self, at: usize) {
        self.hosts[at].snapshot_files.cut_power(&mut self.snapshot_random);
        if let Some(disk) = &mut self.disks[at] {
            let gone = disk.drop_cache(&mut self.random);
            trace::log(format_args!("{} loses {gone} frames", self.hosts[at].name));
        }
    }

    fn set_full(&mut self, at: usize, full: bool) {
        if let Some(disk) = &self.disks[at] {
            disk.frames.borrow_mut().full = full;
            disk.events.borrow_mut().full = full;
        }
    }

    /// Whether a logger may lose its log: all others vote, run, and hold what they have acknowledged.
    pub(crate) fn may_lose(&self, lost: usize) -> bool {
        let voting = |at: usize| {
            let incarnation =
                self.disks[at].as_ref().map_or(Incarnation(0), |disk| disk.durable_state().incarnation);
            let node = self.configuration.nodes[at].id;
            // A logger that is back with a replaced incarnation is about to give its vote up (L6).
            self.control.current_voters().contains(Voter { node, incarnation })
                && self
                    .control
                    .issued_incarnation(node)
                    .is_none_or(|issued| issued.incarnation <= incarnation)
        };
        let loggers: Vec<_> =
            (0..self.hosts.len()).filter(|at| self.hosts[*at].role == Role::Logger).collect();
        loggers.len() > 1
            && self.disks.iter().flatten().all(|disk| disk.frames.borrow().first_damaged().is_none())
            && self.control.current_voters().len() == loggers.len()
            && self.control.highest_grant().is_some_and(|grant| grant.started)
            && loggers.iter().all(|at| voting(*at))
            && loggers.iter().filter(|at| **at != lost).all(|at| self.hosts[*at].process.is_some())
    }

    /// Repairs every link and disk, and starts every process.
    pub fn repair_all(&mut self) {
        trace::set_context(self.now, "faults");
        trace::log(format_args!("everything is repaired"));
        self.repaired = true;
        self.empty_abandoned_host();
        {
            let mut network = self.network.borrow_mut();
            network.repair_links();
            network.quality = crate::net::Quality {
                loss: 0,
                heartbeat_loss: 0,
                duplicate: 0,
                late: 0,
                refuse: 0,
                ..self.plan.quality
            };
        }
        for at in 0..self.hosts.len() {
            self.set_full(at, false);
            if let Some(disk) = &self.disks[at] {
                disk.frames.borrow_mut().fails = false;
            }
            let host = &mut self.hosts[at];
            // A logger that still lacks its old disk goes on without it.
            host.unmounted = None;
            host.disk_slowness = 1;
            host.clock.set_system(0);
            host.frozen_until = self.now;
            if host.process.is_none() {
                host.down_until = self.now;
                let starts = host.starts;
                self.schedule(self.now, SimEvent::StartProcess(at, starts));
            }
        }
        self.update_reachability();
    }

    /// Makes the hot engine diverge, or a warm one, if it has caught up.
    pub(crate) fn diverge_engine(&mut self, hot: bool) {
        let named = self.control.hot_engine().and_then(|hot| self.host_of(hot.engine));
        let chosen = (0..self.hosts.len()).find(|at| {
            let ready = matches!(&self.hosts[*at].process, Some(Process::Engine(node)) if node.receiver.failover().is_ready());
            self.hosts[*at].role == Role::Engine && ready && (named == Some(*at)) == hot
        });
        let Some(at) = chosen else { return };
        let host = &mut self.hosts[at];
        let Some(Process::Engine(node)) = &mut host.process else { return };
        make_diverge(node);
        if W::is_diverged(node.matcher.replica().machine()) && host.diverged_at.is_none() {
            host.diverged_at = Some(node.matcher.replica().outbound());
            self.diverged_engines += 1;
            trace::count("engine made to diverge");
            trace::log(format_args!("{} diverges from here on", host.name));
        }
    }
}

#[cfg(lockstep_planted)]
fn make_diverge(node: &mut EngineNode<Simulated, impl app::Machine>) {
    node.matcher.misread_orders(app::Misreading::All);
}

#[cfg(not(lockstep_planted))]
fn make_diverge(_: &mut EngineNode<Simulated, impl app::Machine>) {}
