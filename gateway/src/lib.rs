//! The gateway connects clients to the cluster: it forwards their requests to the leading sequencer and
//! delivers the engines' events once they are committed.
//!
//! The application's [`Frontend`] implements the client protocol.
//!
//! | file | job |
//! |---|---|
//! | `service`, `duplicate_process` | the process: sockets, startup and shutdown |
//! | `node` | drives the frontend and the link |
//! | `link`, `commit` | sends commands, receives events, and holds them until they commit |
//! | `closure` | whether the cluster waits for an operator to open it |
//! | `log_clock` | converts a request's arrival to the log's time |
//! | `report_loggers` | chooses the loggers that may supply missed reports |
//! | `backpressure`, `halt`, `stall`, `latency` | monitors whether the cluster keeps up |
//!
//! Only `service` and `duplicate_process` do I/O directly; everything else goes through ports. In each cycle
//! the driver (`service` or the simulator) passes [`ClientEvent`]s to [`GatewayNode::handle_client`] and then
//! calls [`GatewayNode::do_work`]. Both emit [`ClientOutput`]s synchronously. The next cycle is due at
//! [`GatewayNode::next_deadline`].
//!
//! # Invariants
//!
//! - A client receives an event only after the command that caused it is committed (`commit`).
//! - Load is shed only before a command is numbered. A numbered command is retransmitted until it commits
//!   ([`Admission`]).
//!
//! # Decisions
//!
//! - A gateway takes events from the engine of its own process ([`bus::local_events`]), or else from whichever
//!   engine delivers them first. The duplicate is dropped on its header alone. In contrast, the loggers'
//!   event journals and the indexes of used ids store events permanently, so they prefer the hot engine's
//!   copy (`logger/src/event_sources.rs`, `exchange/frontend/src/exchange/confirmation.rs`).
//! - Gateways judge overload by the age of their oldest unanswered request ([`FairWindow`]). A count cannot tell
//!   a burst that drains in milliseconds from a queue of seconds.

#![forbid(unsafe_code)]

mod backpressure;
mod closure;
mod commit;
mod duplicate_process;
mod halt;
mod latency;
mod link;
mod log_clock;
mod node;
mod report_loggers;
mod service;
mod settings;
mod stall;

pub use crate::backpressure::BackpressureLimits;
pub use crate::closure::FencedByClosure;
pub use crate::link::GatewayPorts;
pub use crate::node::{ClientOutput, GatewayNode};
pub use crate::service::open;
pub use crate::settings::{GatewaySettings, SequencerAddresses};
pub use frontend::*;
