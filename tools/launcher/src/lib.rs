//! Starts the processes of a cluster on this machine, and watches their nodes.
//!
//! | item | what it does |
//! |---|---|
//! | [`LocalCluster`] | starts, signals, stops, kills and restarts nodes and processes |
//! | [`NodeProcess`] | one process |
//! | [`log_of`] | what a node has logged |
//! | [`LocalPlan`] | writes a `cluster.toml` for this machine alone |
//! | [`ApiKey`] | writes and reads the API keys of its web nodes |
//! | [`Shape`] | how many nodes there are, and which of them share a process |
//! | [`Ports`] | finds ports that stay free until the nodes bind them |
//! | [`Transport`] | runs the media driver that Aeron needs |
//! | [`RunDirectory`] | keeps or removes the files of a run |
//! | [`metrics`] | reads what the nodes measure |
//! | [`stdout()`] | standard output that another program may stop reading |
//!
//! Processes end with the thread that started them, so that none outlives a launcher that crashes. A
//! [`LocalCluster`] must be started by a thread that lives as long as the cluster should.

#![forbid(unsafe_code)]

mod api_keys;
mod local_cluster;
pub mod metrics;
mod node_log;
mod node_process;
mod plan;
mod run_directory;
mod running_process;
mod shape;
mod stdout;
mod transport;

pub use api_keys::ApiKey;
pub use local_cluster::{EndedNode, LocalCluster, binaries_beside_this_one};
pub use node_log::log_of;
pub use node_process::NodeProcess;
pub use plan::{Instrument, LocalPlan, token_of};
pub use ports::Ports;
pub use run_directory::RunDirectory;
pub use shape::{CORE_ROLES, DEVELOPMENT_SECTIONS, Shape, host_name};
pub use stdout::{Stdout, is_output_closed, stdout};
pub use transport::{RunningTransport, Transport};
