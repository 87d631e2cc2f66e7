//! The deterministic exchange: sessions, instruments, order books and matching, on top of a ledger.
//! docs/reference/matching.md specifies its behaviour.
//!
//! The [`Exchange`] is an [`app::Machine`], so a [`Replica`] applies the frames of the log to it. `executor`
//! decodes each frame and calls [`Exchange::execute`].
//!
//! A new order passes through `exchange` (dispatch), `orders::new_order` (acceptance), `orders::checks`,
//! `orders::matching`, `orders::open_orders` (the resting order) and `sessions` (reports). Plain limit orders
//! take the fast path in `fast_path`, with the same result. `orders::cl_ord_ids` and `orders::eviction` detect
//! duplicate ClOrdIDs. `sessions::keys` authorises requests that one session sends on behalf of another session
//! or an API key.
//!
//! The crate `ledger` owns all accounts, money and shares. Orders call it to reserve, settle and release, and
//! `ledger_calls` passes transfers to it.
//!
//! The `engine` crate wraps all this in a cluster node and stores its snapshots.
//!
//! # Invariants
//!
//! - The state is a pure function of the initial [`Limits`] and the executed frames. Since rules version 4, a
//!   new exchange takes its limits from the log too. There is no I/O, no clock other than the frame's
//!   timestamp, no floating point, and no ordering that depends on a hash.
//! - Open orders reserve exactly what they need, and money and shares are neither created nor lost.
//! - An order's id is the sequence number of the command that entered it. Quote ids lie in a separate, higher
//!   range.
//! - In the steady state, only commands that end an auction call or change quotes allocate memory. No command
//!   copies or rehashes a large store, even after a limit was raised.
//! - While the state is small, a debug build audits all of it after every command (see [`Exchange::audit`]).
//!
//! # Decisions
//!
//! - A quote is an order, so books, feeds, funds and drop copies need no special case. One command enters
//!   many quotes, so their ids derive from event numbers instead of the command's sequence number.
//! - A market order contributes no candidate price to an auction, and a market buy pays what its fills cost.
//!   The protection price only limits where the order may trade.
//! - The amount that an order reserves is a pure function of one price and its open quantity, so it can
//!   always be recomputed and checked.
//! - The random end of an auction call derives from the log's hash chain. Engines therefore need no random
//!   number generator, and members cannot predict the end, because they never see the hash chain.
//! - Each instrument's definition says whether its orders must be prefunded, so a venue that settles
//!   elsewhere runs the same engine.
//! - The engine's capacity limits decide what is rejected, so a replay depends on them. The log therefore
//!   sets their initial values, and operators raise them through the log. Raising one does not stall the
//!   engine: lists reserve address space for the highest possible limit, and hash indexes migrate a few
//!   entries per command (`administration/raised_limits.rs`).
//! - Clients usually generate ClOrdIDs from a counter. ClOrdIDs that differ only in the last character
//!   therefore hash to neighbouring cache lines of the index, at most eight per line.
//! - A new order is passed by reference and copied once, when it rests. Events report the same record that
//!   rests.
//! - Frames queue in the engine's ring buffer, so upcoming commands are known in advance. Each frame is
//!   decoded once, and the exchange prefetches its data while executing earlier frames (`lookahead.rs`).
//! - Plain limit orders, their cancels, replaces and fills, and plain transfers have a fast path
//!   (`fast_path`, here and in the ledger). Even with its steps inlined, the general path needs 50% more
//!   instructions for a new order. The fast path never rejects: it only reads until it knows that the general
//!   path would accept the command, and otherwise falls back to the general path.
//! - An API key is identified by a session id, and another session, the *agent*, sends its requests. Orders,
//!   client ids and followers therefore deal with only one kind of owner. An event identifies the agent in
//!   bytes otherwise used only by drop copies, so a response needs no second event.

#![forbid(unsafe_code)]

mod administration;
mod auctions;
mod audit;
mod contracts;
mod definitions;
mod exchange;
mod executor;
mod fast_path;
pub mod instruments;
mod ledger_calls;
pub mod limits;
mod lookahead;
#[cfg(lockstep_planted)]
pub mod misreading;
mod orders;
mod quotes;
mod sequenced;
pub mod sessions;
mod sink;
pub mod snapshot;
mod view;

pub use administration::raised_limits::LimitUsage;
pub use app::{Divergence, EventSink, LOOKAHEAD, Replica};
pub use audit::Violation;
pub use exchange::{Exchange, RULES};
pub use instruments::Instrument;
pub use ledger::{Cash, HoldView, Holding};
pub use limits::{Limits, LimitsError};
pub use orders::checks::InstrumentChecks;
pub use sequenced::Sequenced;
pub use sessions::disconnects::CancelOnDisconnectState;
pub use sessions::{DeliveryState, Owner, Session};
pub use snapshot::SnapshotError;
pub use view::{BookView, ContractView, LevelView};
