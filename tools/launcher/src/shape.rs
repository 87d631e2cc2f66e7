//! Cluster topologies ("shapes"): how many nodes there are, and which of them share a process.

/// The shape of a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Shape {
    /// One process with one node of each role: for development. The cluster stops when it exits.
    Development,
    /// Three processes, each with a sequencer, an engine, a logger, a supervisor and a gateway. Any one may
    /// die.
    ThreeHosts,
    /// A process for each node.
    #[default]
    OneRoleAHost,
}

/// The core roles, in the order in which a client's order passes through them. Generated configurations list
/// the nodes of a process in this order.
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

    /// The number of shared processes that host the core nodes, or 0 if every node has its own.
    #[must_use]
    pub const fn hosts(self) -> usize {
        match self {
            Self::Development => 1,
            Self::ThreeHosts => 3,
            Self::OneRoleAHost => 0,
        }
    }
}

/// Configuration sections that make a development cluster start faster. A lone supervisor needs no long
/// election timeout, and small log segments are quicker to allocate and verify.
pub const DEVELOPMENT_SECTIONS: [(&str, &str); 2] = [
    (
        "[timing]",
        "election = \"50ms\"    # a single supervisor waits for no other\nstatus = \"50ms\"      # how often a node reports its status\n",
    ),
    (
        "[log]",
        "segment = \"8MiB\"     # allocated at every start; 64MiB for more than some thousand requests a second\n",
    ),
];

/// The name of a shared process, numbered from 1.
#[must_use]
pub fn host_name(number: usize) -> String {
    format!("host-{number}")
}
