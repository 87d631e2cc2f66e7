//! The shapes of a cluster: how many nodes it has, and which of them share a process.

/// The shape of a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Shape {
    /// One process with one node of each role: for development. The cluster stops when it exits.
    Development,
    /// Three processes, each with a sequencer, an engine, a logger, a supervisor and a gateway. Any one may die.
    ThreeHosts,
    /// A process for each node.
    #[default]
    OneRoleAHost,
}

/// The roles of the core, in the order in which an order passes them. Nodes on one thread work in the order of its list.
pub const CORE_ROLES: [&str; 5] = ["gateway", "sequencer", "engine", "logger", "supervisor"];

impl Shape {
    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Development => "development",
            Self::ThreeHosts => "three-hosts",
            Self::OneRoleAHost => "one-role-a-host",
        }
    }

    /// The number of processes in which nodes of the core share a thread.
    #[must_use]
    pub const fn hosts(self) -> usize {
        match self {
            Self::Development => 1,
            Self::ThreeHosts => 3,
            Self::OneRoleAHost => 0,
        }
    }
}

/// The sections with which a cluster for development is ready sooner: the only supervisor need not wait until others could have elected a
/// leader, and short segments of the log are allocated and checked in less time.
pub const DEVELOPMENT_SECTIONS: [(&str, &str); 2] = [
    (
        "[timing]",
        "election = \"50ms\"    # a single supervisor waits for no other\nstatus = \"50ms\"      # how often a node reports its status\n",
    ),
    (
        "[log]",
        "segment = \"8MiB\"     # allocated at every start; 64MiB for more than some thousand orders a second\n",
    ),
];

/// The name of a process with several nodes, from 1.
#[must_use]
pub fn host_name(number: usize) -> String {
    format!("host-{number}")
}
