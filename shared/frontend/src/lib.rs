//! The application-independent, client-facing half of a gateway.
//!
//! An application implements [`Frontend`], which turns client input into commands and committed events into
//! responses. The gateway handles leader changes, commit tracking, retransmission and backpressure, so that
//! the application need not.
//!
//! | module | responsibility |
//! |---|---|
//! | `interface` | the trait, with its inputs and outputs |
//! | `admission`, `fair_window`, `read_budget`, `shedding` | command numbering, flow control and load shedding |
//! | `connections`, `channel`, `proxied`, `rejections`, `socket_wait` | client sockets, with TLS and the PROXY protocol |

#![forbid(unsafe_code)]

mod admission;
mod channel;
mod connections;
mod fair_window;
mod interface;
mod proxied;
mod read_budget;
mod rejections;
mod shedding;
mod socket_wait;

pub use admission::{Admission, CommandSender, Pressure, Superseded, WatermarkGauge};
pub use channel::certified_comp_ids;
pub use connections::{ClientConnections, ConnectionLimits};
pub use fair_window::{FairWindow, MIN_WINDOW, Member, Progress, RequestClass};
pub use interface::{
    ClientEvent, CommandId, ConnectionId, Frontend, FrontendStatus, Out, Restrictions, SessionOutput,
};
pub use rejections::{ConnectionRejection, RejectedConnections};
pub use shedding::{ShedOrders, ShedReporter};
