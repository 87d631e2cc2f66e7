//! The deterministic exchange: sessions, accounts, instruments, order books and matching (docs/MATCHING.md is the rulebook).
//!
//! [`Replica`] executes the frames of the log one after the other with its [`StateMachine`], here the [`Exchange`]. It keeps the running
//! digest, and the events of the last frame until the driver has published them:
//!
//! 1. `replica.apply(&frame)?`: after an error, this engine must stop (see [`Divergence`]).
//! 2. [`Replica::finish_events`] sets the publishing engine in each event, and passes it on to be published.
//! 3. Now and then: compare `replica.marks()` with those of the other engines at equal positions.
//!
//! The way of a new order: `exchange` (dispatch), `new_order` (acceptance), `checks`, `settlement` (funds), `matching`, `orders` (the resting
//! order), `sessions` (reports). Plain limit orders take the short path in `plain`, with the same result. Duplicate ClOrdIDs are
//! recognised in `cl_ord_ids` and `forgetting`. Transfers of money are in `ledger` (docs/LEDGER.md). Requests that one session sends for
//! another, or for an API key, are admitted in `keys`.
//!
//! The crate `engine` makes a node of the cluster from all this, and keeps its snapshots.
//!
//! # Invariants
//!
//! - The state is a pure function of the [`Limits`] at the start and the executed frames; under rules 4 a new exchange gets its limits from
//!   the log too. There is no I/O, no clock but the timestamp of the frame, no
//!   floating point, and no order that depends on a hash.
//! - Open orders withhold exactly what they need, and money and shares are neither created nor lost.
//! - The number of an order is the sequence number of its command. Quotes have numbers above all those.
//! - In the steady state, no command allocates memory but one that ends a call or changes quotes. None copies or rehashes a large store, also if a limit was raised.
//! - A debug build audits the whole state after every command while it is small (see [`Exchange::audit`]).

#![forbid(unsafe_code)]

pub mod instruments;
pub mod limits;
pub mod machine;
pub mod replica;
pub mod sessions;
pub mod sink;
pub mod snapshot;

#[cfg(lockstep_planted)]
pub mod misreading;

mod accounts;
mod administration;
mod auction;
mod audit;
mod block_queue;
mod calls;
mod cancel_replace;
mod cash;
mod checks;
mod cl_ord_ids;
mod corrections;
mod customers;
mod definitions;
mod disconnects;
mod drop_copies;
mod echoes;
mod exchange;
mod expiry;
mod forgetting;
mod index;
mod keys;
mod ledger;
mod lookahead;
mod market_changes;
mod market_orders;
mod mass_cancel;
mod matching;
mod new_order;
mod opened_trading;
mod orders;
mod participant_orders;
mod phases;
mod plain;
mod prices;
mod protection;
mod quarantine;
mod quotes;
mod raised_limits;
mod registry;
mod rejections;
mod settlement;
mod status;
mod supervision;
mod trades;
mod view;

pub use accounts::{Cash, Holding};
pub use audit::Violation;
pub use disconnects::CancelOnDisconnectState;
pub use exchange::{Exchange, RULES};
pub use instruments::Instrument;
pub use limits::{Limits, LimitsError};
pub use lookahead::{LOOKAHEAD, to_announce};
pub use machine::{Sequenced, StateMachine, UnknownRules};
pub use raised_limits::LimitUsage;
pub use replica::{DecodedFrame, Divergence, MARK_EVERY, MARKS_KEPT, Mark, Replica, ReplicaCheckpoint};
pub use sessions::{DeliveryState, Owner, Session};
pub use sink::EventSink;
pub use snapshot::SnapshotError;
pub use view::{BookView, HoldView, LevelView};

#[allow(deprecated)]
pub use {disconnects::Departure, replica::Behind, sessions::Told};
