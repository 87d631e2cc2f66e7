//! Three clusters with the real engine, coordinators and repair, on a simulated network.
//!
//! | file | job |
//! |---|---|
//! | `cluster` | an engine with its log, which can lose its end |
//! | `web_node` | what a web node knows of it and answers |
//! | `clients` | requests of clients and operators |
//! | `operator` | comparisons and repairs as simulated processes |
//! | `world` | time, the network, and the final checks |
//! | `random_faults` | runs with faults from a seed |
//! | `scenarios` | particular faults |

mod clients;
mod cluster;
mod operator;
mod random_faults;
mod scenarios;
mod web_node;
mod world;
