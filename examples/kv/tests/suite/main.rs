//! The store in the simulator and in real processes.

mod cluster;
mod linearizable;
mod processes;
mod simulated;
