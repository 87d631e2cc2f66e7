//! One fault: what is injected into which nodes, and whether the exchange has to continue meanwhile.

use cluster::Role;
use node::{Configuration, NodeEntry};
use std::collections::BTreeSet;
use wire::NodeId;

/// What happens to the nodes that a fault strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// SIGKILL, and a start later.
    Kill,
    /// SIGTERM, and a start later.
    Restart,
    /// SIGTERM, and a start with the binaries of this release.
    Upgrade,
    /// SIGTERM, and a start with the binaries of the other release.
    Downgrade,
    /// SIGKILL to a process with all its nodes, and a start later.
    KillProcess,
    /// SIGTERM to a process with all its nodes, and a start later.
    RestartProcess,
    /// SIGSTOP to a process with all its nodes, and SIGCONT later.
    Freeze,
    /// Hosts lose all datagrams and connections for a while; only in a lab, as are the next three.
    Cut,
    /// Hosts receive nothing for a while, and are received.
    CutInbound,
    /// Hosts are not received for a while, and receive.
    CutOutbound,
    /// A network partition between these nodes and all others. Clients reach both sides.
    Partition,
    /// A logger's disk is full for a while; only where it has a small one of its own.
    FillDisk,
    /// Hosts' network interfaces are deleted and made again; only in a lab.
    RecreateInterface,
    /// Loggers start once with empty directories, and then with their former ones.
    RestoreOldData,
    /// Loggers are gone for good, and an operator continues without them while the sequencer runs.
    AbandonLoggers,
    /// Warm engines start with another limit than the hot one has.
    OtherLimits,
    /// The directories of running loggers are removed.
    RemoveData,
    /// The same nodes run a second time for a while.
    StartTwice,
    /// The host has more work than cores for a while.
    Overload,
    /// An operator drains the nodes, and they are restarted.
    Drain,
    /// Web nodes are stopped, and started a few seconds later.
    RestartWeb,
    /// An operator switches the exchange to the latest rules, and raises a limit.
    ActivateRules,
}

impl FaultKind {
    /// The word for it in tables and in `rounds.csv`.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Restart | Self::RestartWeb => "restart",
            Self::KillProcess => "kill the process of",
            Self::RestartProcess => "restart the process of",
            Self::Freeze => "freeze",
            Self::Cut => "cut",
            Self::CutInbound => "deafen",
            Self::CutOutbound => "mute",
            Self::Partition => "split off",
            Self::FillDisk => "fill the disk of",
            Self::RecreateInterface => "recreate the interface of",
            Self::RestoreOldData => "put back the directory of",
            Self::AbandonLoggers => "give up",
            Self::OtherLimits => "reconfigure",
            Self::RemoveData => "remove the directory of",
            Self::StartTwice => "start twice",
            Self::Overload => "overload the host of",
            Self::Drain => "drain",
            Self::Upgrade => "upgrade",
            Self::Downgrade => "downgrade",
            Self::ActivateRules => "activate the latest rules in",
        }
    }

    /// Whether the processes of the nodes end with it.
    #[must_use]
    pub const fn ends_processes(self) -> bool {
        matches!(
            self,
            Self::Kill
                | Self::Restart
                | Self::Upgrade
                | Self::Downgrade
                | Self::KillProcess
                | Self::RestartProcess
                | Self::RestoreOldData
                | Self::AbandonLoggers
                | Self::OtherLimits
                | Self::RemoveData
                | Self::Drain
        )
    }

    /// Whether it strikes all nodes of a process, and not one alone.
    #[must_use]
    pub const fn strikes_processes(self) -> bool {
        matches!(self, Self::KillProcess | Self::RestartProcess | Self::Freeze)
    }

    /// Whether the nodes stop by themselves, and are started again at once.
    #[must_use]
    pub const fn is_restart(self) -> bool {
        matches!(self, Self::Restart | Self::RestartProcess | Self::Upgrade | Self::Downgrade)
    }

    /// Whether the nodes can do nothing meanwhile, so that others have to take over.
    #[must_use]
    pub const fn stops_work(self) -> bool {
        !matches!(
            self,
            Self::Partition
                | Self::StartTwice
                | Self::Overload
                | Self::RecreateInterface
                | Self::RestartWeb
                | Self::ActivateRules
        )
    }

    /// Whether it takes more than a signal or a cut link: a mistake of an operator, or a busy or reconfigured host.
    #[must_use]
    pub const fn is_operational(self) -> bool {
        matches!(
            self,
            Self::RestoreOldData
                | Self::AbandonLoggers
                | Self::OtherLimits
                | Self::RemoveData
                | Self::StartTwice
                | Self::Overload
                | Self::Drain
                | Self::RestartWeb
                | Self::ActivateRules
        )
    }
}

/// Which nodes a fault strikes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Selector {
    /// The active node of each role; of a role that is named twice, another one as well.
    Active(Vec<Role>),
    /// The node of this name.
    Node(String),
    /// Random nodes, half of all at most.
    Random,
}

/// A kind of fault, and the nodes that it is injected into.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Injection {
    /// What happens.
    pub kind: FaultKind,
    /// To which nodes.
    pub selector: Selector,
}

impl Injection {
    /// As in `kill engine+logger`.
    fn words(&self) -> String {
        let nodes = match &self.selector {
            Selector::Active(roles) if self.kind == FaultKind::Partition && *roles == ROLES => {
                "one of each".to_owned()
            }
            Selector::Active(roles) => roles.iter().map(|role| role.name()).collect::<Vec<_>>().join("+"),
            Selector::Node(name) => name.clone(),
            Selector::Random => "random nodes".to_owned(),
        };
        format!("{} {nodes}", self.kind.word())
    }
}

/// The fault of one round: an injection, or several that overlap.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fault {
    /// Every host loses a share of its datagrams for the whole round.
    pub lossy: bool,
    /// Each begins before those in front of it are undone.
    pub injections: Vec<Injection>,
}

/// The roles that faults strike, in the order of their rounds.
pub const ROLES: [Role; 5] = [Role::Sequencer, Role::Logger, Role::Supervisor, Role::Gateway, Role::Engine];

impl Fault {
    /// One injection into the active nodes of these roles.
    #[must_use]
    pub fn of(kind: FaultKind, roles: &[Role]) -> Self {
        Self::to(kind, Selector::Active(roles.to_vec()))
    }

    /// One injection.
    #[must_use]
    pub fn to(kind: FaultKind, selector: Selector) -> Self {
        Self { lossy: false, injections: vec![Injection { kind, selector }] }
    }

    /// Every role is killed.
    #[must_use]
    pub fn kill_everything() -> Self {
        Self::of(FaultKind::Kill, &ROLES)
    }

    /// How many active nodes of a role it strikes at once.
    #[must_use]
    pub fn count(&self, role: Role) -> usize {
        let of_role = |injection: &Injection| match &injection.selector {
            Selector::Active(roles) => roles.iter().filter(|one| **one == role).count(),
            Selector::Node(_) | Selector::Random => 0,
        };
        self.injections.iter().map(of_role).sum()
    }

    /// As in `loss, freeze logger, then kill engine`.
    #[must_use]
    pub fn words(&self) -> String {
        let injections: Vec<_> = self.injections.iter().map(Injection::words).collect();
        format!("{}{}", if self.lossy { "loss, " } else { "" }, injections.join(", then "))
    }
}

/// A node that a fault struck.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Its id.
    pub id: NodeId,
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// What happened to it.
    pub kind: FaultKind,
}

impl Target {
    /// This node, struck by a fault of this kind.
    #[must_use]
    pub fn new(node: &NodeEntry, kind: FaultKind) -> Self {
        Self { id: node.id, name: node.name.clone(), role: node.role, kind }
    }
}

/// What requests may do while a fault lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    /// Enough nodes are left: requests must be executed.
    Progress,
    /// Too few nodes are left: no request may be executed.
    Stall,
    /// It depends on which node has noticed what, and on where the clients are connected.
    Either,
}

/// Which nodes were active just before a fault.
#[derive(Clone, Debug, Default)]
pub struct ActiveNodes {
    /// The sequencer that leads.
    pub leader: Option<NodeId>,
    /// The gateways that have sessions.
    pub gateways: BTreeSet<NodeId>,
}

impl Expectation {
    /// What to expect of a cluster while these nodes are struck.
    #[must_use]
    pub fn of(configuration: &Configuration, targets: &[Target], before: &ActiveNodes) -> Self {
        // An operator has accepted that the remaining loggers continue alone.
        if targets.iter().any(|target| target.kind == FaultKind::AbandonLoggers) {
            return Self::Progress;
        }
        let targets: Vec<_> = targets
            .iter()
            .filter(|target| target.kind.stops_work() || target.kind == FaultKind::Partition)
            .collect();
        let kind = |node: &NodeEntry| targets.iter().find(|target| target.id == node.id).map(|one| one.kind);
        let side = |wanted: Option<FaultKind>| -> Vec<&NodeEntry> {
            configuration.nodes.iter().filter(|node| kind(node) == wanted).collect()
        };
        let sides = [side(None), side(Some(FaultKind::Partition))];
        let count = |side: &[&NodeEntry], role| side.iter().filter(|node| node.role == role).count();
        let majority =
            |side: &[&NodeEntry], role| count(side, role) * 2 > configuration.nodes_of(role).count();
        let is_complete = |side: &&Vec<&NodeEntry>| {
            let one = |role| count(side, role) > 0;
            majority(side, Role::Logger) && one(Role::Sequencer) && one(Role::Engine) && one(Role::Gateway)
        };
        let Some(side) = sides.iter().find(is_complete) else { return Self::Stall };
        // A frozen leader may continue before the supervisors have missed it.
        let frozen_leader =
            |target: &&Target| target.kind == FaultKind::Freeze && Some(target.id) == before.leader;
        let leads = side.iter().any(|node| Some(node.id) == before.leader);
        // Clients of a gateway whose process ended reconnect elsewhere. Those of one that is only cut off wait for it.
        let reconnected =
            targets.iter().any(|target| target.role == Role::Gateway && target.kind.ends_processes());
        let has_clients = reconnected || side.iter().any(|node| before.gateways.contains(&node.id));
        if has_clients && !targets.iter().any(frozen_leader) && (leads || majority(side, Role::Supervisor)) {
            Self::Progress
        } else {
            Self::Either
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_config::ExchangeConfiguration as _;
    use launcher::LocalPlan;
    use std::path::Path;

    fn expectation(faults: &[(FaultKind, &[&str])]) -> Expectation {
        let text = LocalPlan { gateways: 2, ..LocalPlan::default() }.text().unwrap();
        let configuration = Configuration::parse(Path::new("cluster.toml"), &text).unwrap();
        let node = |name: &str| configuration.node(name).unwrap();
        let before = ActiveNodes {
            leader: Some(node("sequencer-1").id),
            gateways: [node("gateway-1").id, node("gateway-2").id].into(),
        };
        let targets: Vec<_> = faults
            .iter()
            .flat_map(|(kind, names)| names.iter().map(|name| Target::new(node(name), *kind)))
            .collect();
        Expectation::of(&configuration, &targets, &before)
    }

    #[test]
    fn requests_are_executed_while_a_minority_of_the_nodes_is_gone() {
        for kind in [FaultKind::Kill, FaultKind::Cut, FaultKind::CutOutbound] {
            assert_eq!(expectation(&[(kind, &["sequencer-1"])]), Expectation::Progress);
            assert_eq!(expectation(&[(kind, &["engine-1", "logger-3"])]), Expectation::Progress);
            assert_eq!(expectation(&[(kind, &["supervisor-1", "supervisor-2"])]), Expectation::Progress);
        }
        let one_of_each = ["sequencer-1", "engine-1", "logger-1", "supervisor-1", "gateway-1"];
        assert_eq!(expectation(&[(FaultKind::Partition, &one_of_each)]), Expectation::Progress);
    }

    #[test]
    fn no_request_is_executed_without_a_role_or_a_majority_of_the_loggers() {
        for role in ["sequencer", "engine", "logger", "gateway"] {
            let two = [format!("{role}-1"), format!("{role}-2")];
            assert_eq!(expectation(&[(FaultKind::Kill, &[&two[0], &two[1]])]), Expectation::Stall, "{role}");
            let overlapping = [(FaultKind::Freeze, &[&*two[0]][..]), (FaultKind::Kill, &[&*two[1]])];
            assert_eq!(expectation(&overlapping), Expectation::Stall);
        }
        // The loggers' majority is on one side, both engines are on the other.
        let apart = [(FaultKind::Partition, &["engine-1", "engine-2", "logger-1"][..])];
        assert_eq!(expectation(&apart), Expectation::Stall);
    }

    #[test]
    fn either_may_happen_where_a_leader_is_frozen_or_the_supervisors_have_no_majority() {
        assert_eq!(expectation(&[(FaultKind::Freeze, &["sequencer-1"])]), Expectation::Either);
        let few =
            [(FaultKind::Kill, &["sequencer-1"][..]), (FaultKind::Cut, &["supervisor-1", "supervisor-2"])];
        assert_eq!(expectation(&few), Expectation::Either);
    }

    #[test]
    fn a_fault_is_described_in_words() {
        assert_eq!(Fault::of(FaultKind::Kill, &[Role::Engine, Role::Logger]).words(), "kill engine+logger");
        let mut fault = Fault::of(FaultKind::Freeze, &[Role::Logger]);
        let second = Injection { kind: FaultKind::Kill, selector: Selector::Node("engine-1".to_owned()) };
        fault.injections.push(second);
        fault.lossy = true;
        assert_eq!(fault.words(), "loss, freeze logger, then kill engine-1");
        assert_eq!(Fault::of(FaultKind::Partition, &ROLES).words(), "split off one of each");
    }
}
