//! The clients' side of a gateway. An application implements [`Frontend`], which turns what its clients send into commands, and
//! committed events into answers. The gateway does the rest: leaders, commits, repairs and backpressure.
//!
//! | file | job |
//! |---|---|
//! | `interface` | the trait, and what passes through it |
//! | `admission`, `read_budget`, `shedding` | commands get their numbers; what is read and rejected under overload |
//! | `connections`, `channel`, `proxied`, `refusals` | the clients' sockets, with TLS and the PROXY protocol |

#![forbid(unsafe_code)]

mod admission;
mod channel;
mod connections;
mod interface;
mod proxied;
mod read_budget;
mod refusals;
mod shedding;

pub use admission::{Admission, CommandSender, Pressure, Superseded, WatermarkGauge};
pub use channel::certified_comp_ids;
pub use connections::{ClientConnections, ConnectionLimits};
pub use interface::{
    ClientEvent, CommandId, ConnectionId, Frontend, FrontendStatus, Out, Restrictions, SessionOutput,
};
pub use refusals::{ConnectionRefusal, RefusalLog};
pub use shedding::{ShedOrders, ShedReporter};
