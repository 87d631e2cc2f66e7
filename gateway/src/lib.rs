//! Between clients and the cluster. The application's [`Frontend`] speaks the clients' protocol; with the default feature `exchange`,
//! the exchange's is re-exported here.
//!
//! | file | job |
//! |---|---|
//! | `service`, `duplicate_process` | the gateway as its process runs it |
//! | `node` | drives the frontend and the link |
//! | `link`, `commit` | the way to the sequencer and back, and the commit rule |
//! | `backpressure`, `quorum`, `halt`, `stall`, `latency` | whether the cluster keeps up |
//!
//! The rest does no I/O but through ports. A driver, `service` or the simulator, hands in the
//! [`ClientEvent`]s of the clients' connections ([`GatewayNode::handle_client`]), then calls
//! [`GatewayNode::do_work`], once a cycle. Both hand back [`ClientOutput`]s at once. The next cycle is due at
//! [`GatewayNode::next_deadline`].
//!
//! # Invariants
//!
//! - A client receives an event only after the command that caused it is committed (`commit`).
//! - Overload is refused before a command has a number. A command that has one is sent until it is committed
//!   ([`Admission`]).
//!
//! # Decisions
//!
//! - A gateway takes each event from whichever engine is first, which is the one in its own process if that publishes. The second copy
//!   is dropped by its header. Journals and id indexes keep what they take, so they prefer the hot engine
//!   (`logger/src/event_sources.rs`, `exchange/frontend/src/exchange/confirmation.rs`).
//! - Engines report up to where they have executed. What lies between that and the committed position is the backlog that gateways
//!   reject orders by, even if the engine is frozen.

#![forbid(unsafe_code)]

mod backpressure;
mod commit;
mod duplicate_process;
mod flood;
mod halt;
mod latency;
mod link;
mod node;
mod quorum;
mod service;
mod settings;
mod stall;

pub use crate::backpressure::BackpressureLimits;
pub use crate::link::GatewayPorts;
pub use crate::node::{ClientOutput, GatewayNode};
pub use crate::service::open;
pub use crate::settings::{GatewaySettings, SequencerAddresses};
#[cfg(feature = "exchange")]
pub use exchange_frontend::*;
pub use frontend::*;

/// [`open`] with the exchange's frontend. It is compiled here, so that it is optimized also for programs that are not.
#[cfg(feature = "exchange")]
pub fn open_exchange(started: &::node::Started) -> anyhow::Result<Box<dyn ::node::Service>> {
    open(started, ExchangeFrontend::open)
}
