//! The simulator: runs the node cores of the binaries on a simulated network, with simulated disks and
//! clocks, injected faults and an application's clients. One seed decides everything.
//!
//! ```text
//!   plan                    what a seed decides: cluster, network, disks, load, faults
//!   run                     one run: trade under faults, repair everything, wait for convergence, check
//!   simulation              hosts and their processes, driven by one event queue
//!     faults, injection     the planned faults, and what each does
//!     zones                 faults between three hosts, and what must hold while they last
//!     recovery              two of three hosts are lost, an operator recovers, and one of them returns
//!     followers             readers of the loggers' journals, which must know when they are current
//!     process, host_network the node cores, and their ports on a simulated host
//!     net, disk, clock      datagrams; logs, synced or not; clocks that drift and jump
//!     raft                  the supervisors' replicated log
//!     engine_io, catch_up   fetches and snapshots, which nodes leave to other threads
//!     workload, connections an application with its clients, and their connections
//!     operator              accepts losses, quarantines commands, gives instructions
//!   history, checks         what is checked, after every cycle and at the end
//!   trace                   log messages and actions, counted and printed
//! ```
//!
//! # Invariants
//!
//! - The same seed makes the same run. Nothing here reads a clock, a random device, an address, or a map in
//!   the order of its hashes.
//! - A new kind of random choice gets a generator of its own, so that it does not shift the choices of known
//!   seeds.
//! - Safety is checked after every cycle. Liveness is checked once all faults are repaired, and in [`zones`] while they last.

#![forbid(unsafe_code)]

pub mod catch_up;
mod checks;
pub mod clock;
mod commit_thread;
mod connections;
pub mod disk;
pub mod engine_io;
pub mod faults;
mod followers;
pub mod history;
pub mod host_network;
mod injection;
pub mod net;
pub mod operator;
pub mod plan;
pub mod process;
pub mod raft;
pub mod random;
pub mod recovery;
mod rot;
pub mod run;
pub mod simulation;
pub mod snapshots;
pub mod trace;
pub mod workload;
pub mod zones;

pub use history::Violation;
pub use run::{Outcome, run_workload};

#[expect(clippy::print_stdout, reason = "the trace is printed on request")]
fn print(text: std::fmt::Arguments<'_>) {
    println!("{text}");
}
