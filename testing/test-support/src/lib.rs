//! Support for the tests of all crates. No product binary depends on it.

pub mod allocations;
pub mod binaries;
pub mod own_process;
pub mod ports;
pub mod postgresql;
pub mod skip;
pub mod wait;
