//! Which faults a run consists of: the named scenarios, and faults drawn at random.

use super::fault::{Fault, FaultKind, Injection, ROLES, Selector};
use cluster::Role;
use node::Configuration;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

/// Which faults the cluster under test permits beyond signals to processes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capabilities {
    /// Each node has a network namespace of its own: links can be cut, and lose datagrams for a while.
    pub network_namespaces: bool,
    /// A logger can have a small disk of its own.
    pub disk: bool,
    /// Nodes share processes, which can be killed as a whole.
    pub shared_processes: bool,
}

/// A named series of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Scenario {
    /// Kill the sequencer that leads.
    KillSequencer,
    /// Kill a logger.
    KillLogger,
    /// Kill a supervisor. Every second kill targets the leader.
    KillSupervisor,
    /// Kill the gateway with the most sessions.
    KillGateway,
    /// Kill the hot engine.
    KillEngine,
    /// Kill a process with a sequencer, an engine, a logger, a supervisor and a gateway: first that of the leading sequencer, then that of
    /// the hot engine.
    KillHost,
    /// Kill a reporter, which the exchange does not need: clients notice nothing, and it recovers.
    KillReporter,
    /// Kill two nodes at once: every pair of roles in turn.
    KillTwo,
    /// Kill two of three loggers: no request is executed until one is back.
    KillTwoLoggers,
    /// Kill a publisher, which the exchange does not need: clients notice nothing, and it recovers.
    KillPublisher,
    /// Kill the relay, while the other site is killed and restarted at random: clients notice nothing, and the copy there equals the log.
    KillRelay,
    /// Freeze the leading sequencer's process, and let it continue when another one may lead.
    FreezeSequencer,
    /// Freeze a logger, and then resume it.
    FreezeLogger,
    /// Freeze a supervisor, and then resume it.
    FreezeSupervisor,
    /// Freeze the gateway with the most sessions, and then resume it.
    FreezeGateway,
    /// Freeze the hot engine, and then resume it.
    FreezeEngine,
    /// Cut the leading sequencer off the network (in a lab).
    CutSequencer,
    /// Cut a logger off (in a lab).
    CutLogger,
    /// Cut a supervisor off (in a lab).
    CutSupervisor,
    /// Cut the gateway with the most sessions off (in a lab).
    CutGateway,
    /// Cut the hot engine off (in a lab).
    CutEngine,
    /// Drop the leading sequencer's inbound traffic, and then its outbound traffic instead (in a lab).
    OneWaySequencer,
    /// Drop the hot engine's inbound traffic, and then its outbound traffic instead (in a lab).
    OneWayEngine,
    /// Partition the network: the active node of each role on one side; then random nodes (in a lab).
    Split,
    /// Lose a share of all datagrams while nodes are killed and frozen.
    Loss,
    /// Fill a logger's disk, and free it again (through scripts/chaos, which gives it a small one).
    FullDisk,
    /// Stop every node in turn, and start it again.
    RollingRestart,
    /// Start on the earlier release in `--other-binaries`. Upgrade node by node, roll back, and upgrade
    /// again. Then activate the latest rules, raise a limit, and kill the hot engine.
    Upgrade,
    /// Delete the network interface of each role's active node, and make it again (in a lab).
    RecreateInterface,
    /// Start two loggers once with empty directories, put their former ones back, and kill the third.
    OldDirectories,
    /// Lose two loggers permanently while the sequencer runs, and have an operator continue without them.
    GiveUpLoggers,
    /// Start the warm engine with a different limit in its configuration: it must keep using the exchange's
    /// limit.
    OtherLimits,
    /// Remove the directory of a running logger.
    RemoveDirectory,
    /// Start a logger a second time, and then a gateway.
    StartTwice,
    /// Give the host more work than it has cores: engines must not take over from each other all the time.
    Overload,
    /// Drain a gateway under load, and restart it: every accepted order is answered.
    DrainGateway,
    /// Stop a web node for a few seconds, and start it again: it never answers from a stale state.
    RestartWeb,
    /// Any of these faults at random, sometimes a second one before the first is undone.
    Mix,
    /// Simulate a power cut: kill every process at once, and keep, tear or drop unsynced writes.
    PowerCut,
    /// Transfer money in and between two clusters, and kill a node of each role with a coordinator: after each kill the books of both agree,
    /// and in the end every balance is right.
    Wallet,
    /// Each of the others in turn, on a cluster of its own, and a table of the results.
    All,
}

/// What a scenario needs beyond processes of this machine or a lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// Links that can be cut.
    Lab,
    /// A small disk for a logger.
    Disk,
    /// Processes, directories and disks of this machine, which a lab does not have.
    Machine,
    /// The binaries of another release, on this machine.
    OtherRelease,
}

impl Scenario {
    /// The faults of one pass, one for each round. None for power cuts and the wallet, which have clusters of their own.
    #[must_use]
    pub fn faults(self, configuration: &Configuration, capabilities: Capabilities, seed: u64) -> Vec<Fault> {
        let one = |kind, role| vec![Fault::of(kind, &[role])];
        match self {
            Self::KillSequencer => one(FaultKind::Kill, Role::Sequencer),
            Self::KillLogger => one(FaultKind::Kill, Role::Logger),
            Self::KillSupervisor => one(FaultKind::Kill, Role::Supervisor),
            Self::KillGateway => one(FaultKind::Kill, Role::Gateway),
            Self::KillEngine => one(FaultKind::Kill, Role::Engine),
            Self::KillHost => {
                [Role::Sequencer, Role::Engine].map(|role| Fault::of(FaultKind::KillProcess, &[role])).into()
            }
            Self::KillReporter => one(FaultKind::Kill, Role::Reporter),
            Self::KillTwo => {
                let pairs = |(at, role): (usize, &Role)| -> Vec<Fault> {
                    ROLES[at..].iter().map(|other| Fault::of(FaultKind::Kill, &[*role, *other])).collect()
                };
                ROLES.iter().enumerate().flat_map(pairs).collect()
            }
            Self::KillTwoLoggers => vec![Fault::of(FaultKind::Kill, &[Role::Logger, Role::Logger])],
            Self::KillPublisher => one(FaultKind::Kill, Role::Publisher),
            Self::KillRelay => one(FaultKind::Kill, Role::Relay),
            Self::FreezeSequencer => one(FaultKind::Freeze, Role::Sequencer),
            Self::FreezeLogger => one(FaultKind::Freeze, Role::Logger),
            Self::FreezeSupervisor => one(FaultKind::Freeze, Role::Supervisor),
            Self::FreezeGateway => one(FaultKind::Freeze, Role::Gateway),
            Self::FreezeEngine => one(FaultKind::Freeze, Role::Engine),
            Self::CutSequencer => one(FaultKind::Cut, Role::Sequencer),
            Self::CutLogger => one(FaultKind::Cut, Role::Logger),
            Self::CutSupervisor => one(FaultKind::Cut, Role::Supervisor),
            Self::CutGateway => one(FaultKind::Cut, Role::Gateway),
            Self::CutEngine => one(FaultKind::Cut, Role::Engine),
            Self::OneWaySequencer => [FaultKind::CutInbound, FaultKind::CutOutbound]
                .map(|kind| Fault::of(kind, &[Role::Sequencer]))
                .into(),
            Self::OneWayEngine => [FaultKind::CutInbound, FaultKind::CutOutbound]
                .map(|kind| Fault::of(kind, &[Role::Engine]))
                .into(),
            Self::Split => vec![
                Fault::of(FaultKind::Partition, &ROLES),
                Fault::to(FaultKind::Partition, Selector::Random),
            ],
            Self::Loss => [
                (FaultKind::Kill, Role::Sequencer),
                (FaultKind::Freeze, Role::Engine),
                (FaultKind::Kill, Role::Logger),
                (FaultKind::Kill, Role::Gateway),
            ]
            .map(|(kind, role)| Fault { lossy: true, ..Fault::of(kind, &[role]) })
            .into(),
            Self::FullDisk => one(FaultKind::FillDisk, Role::Logger),
            Self::RollingRestart => {
                // Nodes that share a process are restarted together, as an upgrade does it.
                let restart =
                    |name: &str| match configuration.process(name).and_then(|one| one.nodes().next()) {
                        Some(node) => Fault::to(FaultKind::RestartProcess, Selector::Node(node.to_owned())),
                        None => Fault::to(FaultKind::Restart, Selector::Node(name.to_owned())),
                    };
                configuration.process_names().into_iter().map(restart).collect()
            }
            Self::Upgrade => {
                let each = |kind| {
                    configuration
                        .nodes
                        .iter()
                        .map(move |node| Fault::to(kind, Selector::Node(node.name.clone())))
                };
                each(FaultKind::Upgrade)
                    .chain(each(FaultKind::Downgrade))
                    .chain(each(FaultKind::Upgrade))
                    .chain([
                        Fault::of(FaultKind::ActivateRules, &[Role::Engine]),
                        Fault::of(FaultKind::Kill, &[Role::Engine]),
                        Fault::of(FaultKind::Kill, &[Role::Sequencer]),
                    ])
                    .collect()
            }
            Self::RecreateInterface => {
                ROLES.map(|role| Fault::of(FaultKind::RecreateInterface, &[role])).into()
            }
            Self::OldDirectories => {
                let mut loggers =
                    configuration.nodes_of(Role::Logger).map(|node| Selector::Node(node.name.clone()));
                let returning =
                    loggers.by_ref().take(2).map(|node| Fault::to(FaultKind::RestoreOldData, node));
                let returning: Vec<_> = returning.collect();
                returning.into_iter().chain(loggers.map(|node| Fault::to(FaultKind::Kill, node))).collect()
            }
            Self::GiveUpLoggers => vec![Fault::of(FaultKind::AbandonLoggers, &[Role::Logger, Role::Logger])],
            Self::OtherLimits => one(FaultKind::OtherLimits, Role::Engine),
            Self::RemoveDirectory => one(FaultKind::RemoveData, Role::Logger),
            Self::StartTwice => {
                [Role::Logger, Role::Gateway].map(|role| Fault::of(FaultKind::StartTwice, &[role])).into()
            }
            Self::Overload => one(FaultKind::Overload, Role::Engine),
            Self::DrainGateway => one(FaultKind::Drain, Role::Gateway),
            Self::RestartWeb => one(FaultKind::RestartWeb, Role::Web),
            Self::Mix => {
                let mut rng = SmallRng::seed_from_u64(seed);
                (0..MIX_ROUNDS).map(|_| draw_fault(&mut rng, capabilities)).collect()
            }
            Self::PowerCut | Self::Wallet | Self::All => Vec::new(),
        }
    }

    /// What it needs.
    #[must_use]
    pub const fn requirement(self) -> Option<Requirement> {
        match self {
            Self::CutSequencer
            | Self::CutLogger
            | Self::CutSupervisor
            | Self::CutGateway
            | Self::CutEngine
            | Self::OneWaySequencer
            | Self::OneWayEngine
            | Self::RecreateInterface
            | Self::Split => Some(Requirement::Lab),
            Self::FullDisk => Some(Requirement::Disk),
            Self::Upgrade => Some(Requirement::OtherRelease),
            Self::PowerCut
            | Self::Wallet
            | Self::KillRelay
            | Self::KillHost
            | Self::OldDirectories
            | Self::GiveUpLoggers
            | Self::OtherLimits
            | Self::RemoveDirectory
            | Self::StartTwice
            | Self::Overload
            | Self::DrainGateway
            | Self::RestartWeb => Some(Requirement::Machine),
            _ => None,
        }
    }

    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> String {
        let value = clap::ValueEnum::to_possible_value(&self);
        value.map_or_else(String::new, |value| value.get_name().to_owned())
    }
}

/// Rounds of one pass through [`Scenario::Mix`].
const MIX_ROUNDS: usize = 10;

/// Shares of random faults that no other may overlap, during which datagrams are lost, and which a second fault overlaps.
const LONE_PERCENT: u32 = 20;
const LOSSY_PERCENT: u32 = 20;
const SECOND_FAULT_PERCENT: u32 = 35;

/// Draws a random fault of all kinds that the cluster permits, such that the checker's promises still hold.
fn draw_fault(rng: &mut impl RngExt, capabilities: Capabilities) -> Fault {
    // A partition strikes many nodes and a full disk lasts long: no other fault overlaps them.
    let alone = [
        (capabilities.network_namespaces, Fault::of(FaultKind::Partition, &ROLES)),
        (capabilities.network_namespaces, Fault::to(FaultKind::Partition, Selector::Random)),
        (capabilities.disk, Fault::of(FaultKind::FillDisk, &[Role::Logger])),
    ];
    if rng.random_range(0..100) < LONE_PERCENT
        && let Some((true, fault)) = alone.choose(rng)
    {
        return fault.clone();
    }
    let first = draw_injection(rng, capabilities);
    let mut fault = Fault {
        lossy: capabilities.network_namespaces && rng.random_range(0..100) < LOSSY_PERCENT,
        injections: vec![first],
    };
    if rng.random_range(0..100) < SECOND_FAULT_PERCENT {
        let second = draw_injection(rng, capabilities);
        // Without two of three loggers no request is executed: `kill-two-loggers` tests that.
        let strikes_logger = |injection: &Injection| {
            let process = capabilities.shared_processes && injection.kind.strikes_processes();
            process || injection.selector == Selector::Active(vec![Role::Logger])
        };
        if !strikes_logger(&fault.injections[0]) || !strikes_logger(&second) {
            fault.injections.push(second);
        }
    }
    fault
}

/// One fault of one node.
fn draw_injection(rng: &mut impl RngExt, capabilities: Capabilities) -> Injection {
    const KINDS: [FaultKind; 6] = [
        FaultKind::Kill,
        FaultKind::Freeze,
        FaultKind::Restart,
        FaultKind::Cut,
        FaultKind::CutInbound,
        FaultKind::CutOutbound,
    ];
    const SHARED_KINDS: [FaultKind; 4] =
        [FaultKind::Kill, FaultKind::Freeze, FaultKind::Restart, FaultKind::KillProcess];
    let kinds = match capabilities {
        Capabilities { network_namespaces: true, .. } => &KINDS[..],
        Capabilities { shared_processes: true, .. } => &SHARED_KINDS[..],
        _ => &KINDS[..3],
    };
    let kind = *kinds.choose(rng).unwrap_or(&FaultKind::Kill);
    let role = *ROLES.choose(rng).unwrap_or(&Role::Sequencer);
    Injection { kind, selector: Selector::Active(vec![role]) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_config::ExchangeConfiguration as _;
    use launcher::{LocalPlan, Shape};
    use std::path::Path;

    fn faults(scenario: Scenario) -> Vec<Fault> {
        let text = LocalPlan { gateways: 2, ..LocalPlan::default() }.text().unwrap();
        let configuration = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let capabilities = Capabilities { network_namespaces: true, disk: true, shared_processes: false };
        scenario.faults(&configuration, capabilities, 1)
    }

    #[test]
    fn kill_two_strikes_every_pair_of_roles_once() {
        let mut faults = faults(Scenario::KillTwo);
        assert_eq!(faults.len(), 15);
        faults.sort();
        faults.dedup();
        assert_eq!(faults.len(), 15);
    }

    #[test]
    fn a_rolling_restart_restarts_every_node() {
        let words: Vec<_> = faults(Scenario::RollingRestart).iter().map(Fault::words).collect();
        assert_eq!(words.len(), 12);
        assert!(words.contains(&"restart logger-3".to_owned()), "{words:?}");
    }

    #[test]
    fn a_rolling_restart_restarts_shared_processes_as_a_whole() {
        let text = LocalPlan::of(Shape::ThreeHosts).text().unwrap();
        let configuration = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let faults = Scenario::RollingRestart.faults(&configuration, Capabilities::default(), 1);
        let words: Vec<_> = faults.iter().map(Fault::words).collect();
        assert_eq!(words.len(), 3, "{words:?}");
        assert_eq!(words[0], "restart the process of gateway-1");
    }

    #[test]
    fn an_upgrade_goes_forward_back_and_forward_again_before_the_rules_change() {
        let faults = faults(Scenario::Upgrade);
        let kinds: Vec<_> = faults.iter().map(|fault| fault.injections[0].kind).collect();
        let nodes = (kinds.len() - 3) / 3;
        assert_eq!(nodes, 12);
        let expected = [FaultKind::Upgrade, FaultKind::Downgrade, FaultKind::Upgrade];
        let expected = expected.into_iter().flat_map(|kind| std::iter::repeat_n(kind, nodes));
        assert!(expected.chain([FaultKind::ActivateRules]).eq(kinds[..3 * nodes + 1].iter().copied()));
    }

    #[test]
    fn every_scenario_has_faults_except_those_with_clusters_of_their_own() {
        for scenario in <Scenario as clap::ValueEnum>::value_variants() {
            let apart = matches!(scenario, Scenario::PowerCut | Scenario::Wallet | Scenario::All);
            assert_eq!(faults(*scenario).is_empty(), apart, "{}", scenario.name());
        }
    }

    fn drawn(capabilities: Capabilities) -> Vec<Fault> {
        let mut rng = SmallRng::seed_from_u64(1);
        (0..1_000).map(|_| draw_fault(&mut rng, capabilities)).collect()
    }

    #[test]
    fn only_faults_that_the_cluster_permits_are_drawn() {
        let possible = |kind| matches!(kind, FaultKind::Kill | FaultKind::Freeze | FaultKind::Restart);
        let faults = drawn(Capabilities::default());
        assert!(
            faults.iter().all(
                |fault| !fault.lossy && fault.injections.iter().all(|injection| possible(injection.kind))
            )
        );
        let faults = drawn(Capabilities { network_namespaces: true, disk: true, shared_processes: false });
        for kind in [
            FaultKind::Cut,
            FaultKind::CutOutbound,
            FaultKind::Partition,
            FaultKind::FillDisk,
            FaultKind::Restart,
        ] {
            assert!(faults.iter().any(|fault| fault.injections[0].kind == kind), "no {kind:?}");
        }
        assert!(faults.iter().any(|fault| fault.lossy && fault.injections.len() == 2));
    }

    #[test]
    fn a_second_fault_never_takes_the_majority_of_the_loggers() {
        let logger = Selector::Active(vec![Role::Logger]);
        for fault in drawn(Capabilities { network_namespaces: true, disk: true, shared_processes: false }) {
            assert!(
                fault.injections.iter().filter(|injection| injection.selector == logger).count() < 2,
                "{}",
                fault.words()
            );
        }
    }
}
