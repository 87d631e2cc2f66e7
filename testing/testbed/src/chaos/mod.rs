//! Chaos tests: a real cluster under load, faults at random times, and the checker's verdict over what is left.
//!
//! | module | what it holds |
//! |---|---|
//! | [`command`] | `lockstep chaos`, from the configuration to the verdict |
//! | [`scenario`] | the named scenarios, and random faults |
//! | [`fault`] | the kinds of faults, and what requests may do meanwhile |
//! | [`target`] | the cluster under test: local processes, or a lab |
//! | [`run`] | load, rounds and report on a running cluster |
//! | [`rounds`] | one fault after the other, each until the cluster is healthy |
//! | `injection`, `operational` | how faults are injected and undone |
//! | [`small_disk`] | a logger's disk that can be filled |
//! | [`power_cut`], [`journal_damage`] | every host loses its power |
//! | `wallet` | kills in two clusters that exchange money |
//! | [`health`] | which nodes are active, and what is missing |
//! | [`measure`], [`decisions`] | what clients noticed, and when the supervisors decided |
//! | [`report`], [`series`] | tables and goals of one scenario, and of all |
//!
//! The checker judges all promises but one, which is judged here: no request is executed while a majority of the loggers, all sequencers, all
//! engines or all gateways are gone ([`fault::Expectation::Stall`]).

mod binary_load;
pub mod command;
pub mod decisions;
pub mod fault;
pub mod health;
mod injection;
pub mod journal_damage;
pub mod measure;
mod operational;
pub mod power_cut;
pub mod report;
pub mod rounds;
pub mod run;
pub mod scenario;
pub mod series;
pub mod small_disk;
pub mod target;
mod wallet;

pub use command::{ChaosArgs, cluster_plan, shaped_plan};
pub use fault::{Fault, FaultKind};
pub use report::ChaosReport;
pub use rounds::{Round, Settings};

/// The command that opens the cluster after an accepted loss. The checker expects every surviving order to stay.
const OPEN: [&str; 7] = ["open", "--keep-orders", "--by", "chaos", "--why", "the loss is known", "--yes"];
