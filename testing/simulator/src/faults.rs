//! The faults of a run, and when they happen.

use crate::plan::Plan;
use crate::random::Random;
use cluster::Role;
use wire::Nanos;

/// Seeds the generator of storage outages.
const OUTAGE_SEED: u64 = 0x6F75_7461_6765_7300;
/// Seeds the generator of wrong clocks and bit rot.
const HOST_SEED: u64 = 0x686F_7374_7300_0000;

/// Seeds the generator of faults around reserved epochs.
const RESERVATION_SEED: u64 = 0x7265_7365_7276_6500;

/// A fault. Hosts are named by their index in the configuration's list of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedFault {
    /// A process ends at once. It is started again when the fault is over.
    Crash(usize),
    /// A process does not run for a while.
    Freeze(usize),
    /// The hosts of this set, a bit each, and all others exchange no messages.
    Partition(u64),
    /// Messages from a host are lost.
    DropOutgoing(usize),
    /// Messages to a host are lost.
    DropIncoming(usize),
    /// Two hosts exchange no messages.
    CutLink(usize, usize),
    /// So many datagrams are lost, per mille.
    LossBurst(u32),
    /// A logger's host loses power.
    PowerCut(usize),
    /// All hosts lose power.
    PowerCutAll,
    /// A logger's syncs take long.
    SlowDisk(usize),
    /// A logger's next sync fails.
    FailSync(usize),
    /// A logger's disk is full.
    FullDisk(usize),
    /// A node's clock jumps by so many ns.
    ClockJump(usize, i64),
    /// The system's clock of some nodes is wrong for a while, as if they shared a host.
    WrongClock {
        /// The nodes, a bit each. They are no majority of several loggers.
        hosts: u64,
        /// By how many ns it is ahead.
        ahead: i64,
        /// Their processes start again with that clock.
        reboots: bool,
    },
    /// A bit changes in a full segment of every logger. Each damaged frame has a good copy. Scrubbers find it when the fault is over.
    RotInEveryLog {
        /// Chooses the bits.
        choice: u64,
        /// All loggers start again at once, and find it then.
        restarts: bool,
    },
    /// A bit changes in a logger's last frame, and it starts again.
    RotAtEnd(usize),
    /// A logger's data directory is lost.
    WipeDisk(usize),
    /// A logger's file system shuts down and is mounted again. The host stays up, and what was only in the
    /// page cache is lost.
    RemountDisk(usize),
    /// A logger starts with an empty directory because its disk is not mounted. Later the disk is back with
    /// its old data.
    UnmountDisk(usize),
    /// So many supervisors end at once.
    CrashSupervisors(usize),
    /// The supervisors' Raft elects another leader.
    DeposeRaftLeader,
    /// The leading sequencer ends at once.
    CrashLeader,
    /// The hosts of this set, a bit each, are told that the leading sequencer has exited. It keeps running.
    FalseExit(u64),
    /// The leading sequencer ends at once, and all other nodes notice its exit.
    KillLeader,
    /// The sequencer for which the latest epoch was reserved ends at once.
    CrashHolder,
    /// The hot engine ends at once.
    CrashHotEngine,
    /// The leading sequencer exchanges messages with one logger and one gateway only.
    IsolateLeader(usize, usize),
    /// The leading sequencer exchanges no messages with supervisors and other sequencers, so it does not
    /// learn of a later epoch. It still reaches all other nodes.
    HideLeader,
    /// Sequencers and loggers exchange no messages.
    CutSequencersFromLoggers,
    /// So many of the hot engine's heartbeats are lost, per mille: its successor takes over from an engine
    /// that is well.
    DropHeartbeats(u32),
    /// What all loggers have archived by then is on another disk for a while. No node can read it there.
    MoveArchives,
    /// A snapshot file of a host is damaged on its disk.
    CorruptSnapshot(usize),
    /// An engine executes orders with another quantity than they have, until it is restored. Needs a build
    /// with planted faults.
    DivergeEngine {
        /// The hot engine, or else a warm one.
        hot: bool,
    },
    /// A fault in a plan of three hosts.
    Zone(crate::zones::ZoneFault),
    /// A step of a plan with a recovery.
    Recovery(crate::recovery::Step),
}

/// A fault with its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannedFault {
    /// When it begins.
    pub at: Nanos,
    /// How long it lasts. Some faults have no duration.
    pub lasts: Nanos,
    /// The fault.
    pub fault: InjectedFault,
}

/// The faults of a plan, in the order of their times.
#[must_use]
pub fn schedule(plan: &Plan, random: &mut Random) -> Vec<PlannedFault> {
    if plan.has_network_faults || plan.has_greedy_member || plan.recovery.is_some() {
        return plan.extra_faults.clone();
    }
    let nodes = &plan.configuration.nodes;
    let nodes_of = |role| -> Vec<usize> { (0..nodes.len()).filter(|at| nodes[*at].role == role).collect() };
    let loggers = nodes_of(Role::Logger);
    let sequencers = nodes_of(Role::Sequencer);
    let gateways = nodes_of(Role::Gateway);
    let engines = nodes_of(Role::Engine);
    let supervisors = nodes_of(Role::Supervisor);
    let workers: Vec<_> = [sequencers.as_slice(), &sequencers, &engines, &loggers, &gateways].concat();
    let mut planned = Vec::new();
    for _ in 0..plan.fault_count {
        let begins = random.time(Nanos::from_millis(150), plan.fault_period);
        let lasts = random.tailed(Nanos::from_millis(100)).saturating_add(Nanos::from_millis(3));
        let lasts = lasts.min(Nanos::from_millis(1_200));
        let logger = *random.pick(&loggers);
        let mut add = |fault| planned.push(PlannedFault { at: begins, lasts, fault });
        match random.below(56) {
            0..7 => add(InjectedFault::Crash(*random.pick(&workers))),
            7..9 => {
                add(InjectedFault::Crash(*random.pick(&workers)));
                add(InjectedFault::Crash(*random.pick(&workers)));
            }
            9..13 => add(InjectedFault::Freeze(*random.pick(&workers))),
            13..16 => add(InjectedFault::Partition(random.next())),
            16 => add(InjectedFault::DropOutgoing(*random.pick(&workers))),
            17 => add(InjectedFault::DropIncoming(*random.pick(&workers))),
            18..20 => add(InjectedFault::CutLink(*random.pick(&workers), *random.pick(&workers))),
            20 => add(InjectedFault::LossBurst(random.between(50, 500) as u32)), // at most 500
            21..24 => add(InjectedFault::PowerCut(logger)),
            24 => add(InjectedFault::PowerCutAll),
            25 => add(InjectedFault::SlowDisk(logger)),
            26 => add(InjectedFault::FailSync(logger)),
            27 => add(InjectedFault::FullDisk(logger)),
            28 => {
                let by = random.between(1_000_000, 400_000_000).cast_signed();
                let back = random.per_mille(300);
                add(InjectedFault::ClockJump(*random.pick(&workers), if back { -by } else { by }));
            }
            29..31 => add(InjectedFault::WipeDisk(logger)),
            34..38 => add(InjectedFault::CrashLeader),
            38..41 => add(InjectedFault::CrashHotEngine),
            41..45 => {
                add(InjectedFault::IsolateLeader(logger, *random.pick(&gateways)));
                // Meanwhile epochs pass of which the isolated nodes do not learn.
                let lasts = lasts.max(Nanos::from_millis(700));
                let apart = |ms| begins.saturating_add(Nanos::from_millis(ms));
                planned.last_mut().into_iter().for_each(|last| last.lasts = lasts);
                for ms in [300, 450] {
                    let lasts = Nanos::from_millis(20);
                    planned.push(PlannedFault { at: apart(ms), lasts, fault: InjectedFault::CrashLeader });
                }
            }
            45..47 => {
                add(InjectedFault::CutSequencersFromLoggers);
                // Longer than the supervisors wait for a candidate.
                planned
                    .last_mut()
                    .into_iter()
                    .for_each(|last| last.lasts = lasts.max(Nanos::from_millis(800)));
            }
            31 | 32 => add(InjectedFault::CrashSupervisors(1 + random.index(supervisors.len()))),
            33 | 47 => add(InjectedFault::DeposeRaftLeader),
            53..56 => add(InjectedFault::DropHeartbeats(random.between(400, 1_000) as u32)), // at most 1,000
            _ => {
                add(InjectedFault::HideLeader);
                planned
                    .last_mut()
                    .into_iter()
                    .for_each(|last| last.lasts = lasts.max(Nanos::from_millis(500)));
                // Loggers that have just promised restart, and receive the deposed sequencer first.
                for _ in 0..random.between(1, 6) {
                    let at =
                        begins.saturating_add(random.time(Nanos::from_millis(40), Nanos::from_millis(220)));
                    let fault = InjectedFault::Crash(*random.pick(&loggers));
                    planned.push(PlannedFault { at, lasts: Nanos::MILLI, fault });
                }
            }
        }
    }
    // These come from generators of their own, so that they do not shift the faults above.
    let mut snapshot_random = plan.snapshot_random.clone().fork();
    let hosts = [engines.as_slice(), &loggers].concat();
    for _ in 0..snapshot_random.below(5) {
        let at = snapshot_random.time(Nanos::from_millis(150), plan.fault_period);
        let fault = InjectedFault::CorruptSnapshot(*snapshot_random.pick(&hosts));
        planned.push(PlannedFault { at, lasts: Nanos::MILLI, fault });
    }
    let mut outages = Random::new(plan.seed ^ OUTAGE_SEED);
    // They would only make the short runs of market makers long.
    for _ in 0..if plan.has_makers { 0 } else { outages.below(4) } {
        let at = outages.time(Nanos::from_millis(150), plan.fault_period);
        let lasts = outages.time(Nanos::from_millis(5), Nanos::from_millis(500));
        let logger = *outages.pick(&loggers);
        let remounts = outages.per_mille(500);
        let fault =
            if remounts { InjectedFault::RemountDisk(logger) } else { InjectedFault::UnmountDisk(logger) };
        planned.push(PlannedFault { at, lasts, fault });
    }
    if !plan.has_makers && plan.fault_count > 0 {
        planned.extend(reservation_faults(plan, supervisors.len()));
    }
    if plan.has_host_faults {
        planned.extend(host_faults(plan, &loggers, &sequencers));
    }
    planned.extend(&plan.extra_faults);
    planned.sort_by_key(|planned| planned.at);
    planned
}

/// False notices of an exit, a holder that dies at any step of its failover, and a failover without supervisors.
fn reservation_faults(plan: &Plan, supervisors: usize) -> Vec<PlannedFault> {
    let (mut random, mut planned) = (Random::new(plan.seed ^ RESERVATION_SEED), Vec::new());
    for _ in 0..random.below(3) {
        let at = random.time(Nanos::from_millis(150), plan.fault_period);
        let soon = at.saturating_add(random.time(Nanos(0), Nanos::from_millis(4)));
        let lasts = random.time(Nanos::from_millis(5), Nanos::from_millis(400));
        let (first, second) = match random.below(3) {
            0 => (InjectedFault::FalseExit(random.next()), InjectedFault::FalseExit(random.next())),
            1 => (InjectedFault::KillLeader, InjectedFault::CrashHolder),
            _ => (InjectedFault::CrashSupervisors(supervisors / 2 + 1), InjectedFault::KillLeader),
        };
        planned.extend([(at, first), (soon, second)].map(|(at, fault)| PlannedFault { at, lasts, fault }));
    }
    planned
}

/// Wrong clocks and bit rot.
fn host_faults(plan: &Plan, loggers: &[usize], sequencers: &[usize]) -> Vec<PlannedFault> {
    const SECONDS: [i64; 5] = [2, 30, 600, 86_400, 365 * 86_400];
    let (mut random, mut planned) = (Random::new(plan.seed ^ HOST_SEED), Vec::new());
    for nth in 1..=random.between(1, 3).cast_signed() {
        let at = random.time(Nanos(0), plan.fault_period);
        let lasts = random.time(Nanos::from_millis(50), Nanos::from_millis(1_200));
        let mut hosts = 1 << random.pick(sequencers) | 1 << random.index(plan.configuration.nodes.len());
        // A majority of the loggers that agrees with a sequencer defines the time.
        loggers.iter().for_each(|logger| hosts &= !(1 << logger));
        if loggers.len() > 1 && random.per_mille(600) {
            hosts |= 1 << random.pick(loggers);
        }
        // No two wrong clocks agree.
        let ahead = random.pick(&SECONDS) * nth * Nanos::SECOND.0.cast_signed() * random.pick(&[1, 1, -1]);
        let reboots = random.per_mille(500);
        planned.push(PlannedFault { at, lasts, fault: InjectedFault::WrongClock { hosts, ahead, reboots } });
        if random.per_mille(600) {
            // So that the wrong sequencer is asked to lead.
            let at = at.saturating_add(random.time(Nanos(0), lasts));
            planned.push(PlannedFault {
                at,
                lasts: Nanos::from_millis(100),
                fault: InjectedFault::CrashLeader,
            });
        }
    }
    for _ in 0..random.between(1, 3) {
        let at = random.time(Nanos::from_millis(400), plan.fault_period);
        let lasts = random.time(Nanos::from_millis(5), Nanos::from_millis(600));
        let fault = match random.below(5) {
            0 => InjectedFault::RotAtEnd(*random.pick(loggers)),
            kind => InjectedFault::RotInEveryLog { choice: random.next(), restarts: kind > 1 },
        };
        planned.push(PlannedFault { at, lasts, fault });
    }
    planned
}
