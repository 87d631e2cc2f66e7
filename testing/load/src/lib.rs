//! The load generator: FIX clients that send seeded order flow, or replay recorded flow, and track every order.
//!
//! | module | what it holds |
//! |---|---|
//! | [`plan`] | what a run is: gateways, clients, instruments, pace, amount |
//! | [`messages`] | what a client requests of the exchange, its ClOrdID, and what the exchange reports |
//! | [`orders`] | the state of every order, and whether the reports are consistent |
//! | [`flow`] | generated order flow: which request comes next |
//! | [`lobster`], [`table`] | recorded order flow: LOBSTER message files, in every form in which they are saved |
//! | [`replay`] | a recorded message as a request |
//! | [`source`] | when the next request is due, and over which session |
//! | [`session`], [`connection`], [`reconnect`] | one FIX session, its socket with or without TLS, and how it comes back after a lost connection |
//! | [`driver`] | one thread that drives all sessions from logon to logout |
//! | [`records`] | every request and every report as rows of a file |
//! | [`report`] | the result, for people and for programs |
//! | [`command`] | `lockstep load` |
//! | [`lean`] | a fixed flow that tracks no orders, for measurements |
//! | [`burst`] | several times the load that slowed engines can execute |
//! | [`baseline`], `order_path` | minimal servers that receive the same load, for comparison with a cluster |
//!
//! This code shares the cores with the cluster that it measures, so it must be optimized like the cluster.
//! That is why it is a separate crate from `testbed`, which is compiled cheaply.
//!
//! Architecture invariant: [`flow`], [`replay`] and [`orders`] do no I/O and read no clock. One thread drives all sessions,
//! since the cores belong to the system under test.
//!
//! **Counts.** Every request has one outcome: it is acknowledged, rejected, cancel-rejected or unanswered, and these four add
//! up to what was sent. "Answered" means that the first ExecutionReport, OrderCancelReject, BusinessMessageReject or
//! session Reject for its ClOrdID (or MsgSeqNum) has come; the latency ends there. The outcome of an unanswered request is
//! unknown: it may well have been executed.

#![forbid(unsafe_code)]

pub mod baseline;
pub mod burst;
pub mod command;
pub mod connection;
pub mod driver;
pub mod flow;
pub mod lean;
pub mod lobster;
pub mod messages;
mod order_path;
pub mod orders;
pub mod plan;
pub mod reconnect;
pub mod records;
pub mod replay;
pub mod report;
pub mod session;
pub mod source;
pub mod table;

pub use driver::{Phase, Progress, replay, run};
pub use launcher::Instrument;
pub use plan::{
    Files, FlowShape, Pace, Plan, PlanError, Recording, RunLength, fix_addresses, plan_for_cluster,
};
pub use reconnect::Interruption;
pub use records::AnswerTimes;
pub use report::{Report, RequestCounts};
