//! The deterministic exchange: sessions, accounts, instruments, order books and matching (docs/internals/matching.md is the rulebook).
//!
//! [`Replica`] executes the frames of the log one after the other with its [`StateMachine`], here the [`Exchange`]. It keeps the running
//! digest, and the events of the last frame until the driver has published them:
//!
//! 1. `replica.apply(&frame)?`: after an error, this engine must stop (see [`Divergence`]).
//! 2. [`Replica::finish_events`] sets the publishing engine in each event, and passes it on to be published.
//! 3. Now and then: compare `replica.marks()` with those of the other engines at equal positions.
//!
//! The way of a new order: `exchange` (dispatch), `new_order` (acceptance), `checks`, `settlement` (funds), `matching`, `open_orders` (the resting
//! order), `sessions` (reports). Plain limit orders take the short path in `plain`, with the same result. Duplicate ClOrdIDs are
//! recognised in `cl_ord_ids` and `forgetting`. Transfers of money are in `ledger` (docs/internals/ledger.md). Requests that one session sends for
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
//!
//! # Decisions
//!
//! - A quote is an order, so books, feeds, funds and drop copies need no second kind. One command enters many, so their numbers derive
//!   from their events.
//! - A market order names no price in an auction, and a market buy pays what its fills cost. Its protection price only bounds it.
//! - What an order reserves is a pure function of one price and its open quantity, so it can always be checked.
//! - The random end of a call comes from the chain of the log: engines need no source of chance, and members never see a chain.
//! - Whether an instrument's orders need covered accounts is part of its definition: a venue that settles elsewhere runs the same
//!   engine.
//! - The engine's limits decide what is rejected, so they belong to the history: the log founds them, and operators raise them there.
//!   No store is copied or rehashed for that inside one command: lists have address space for the highest limit, and the entries of an
//!   index move a few with each command (`raised_limits.rs`).
//! - Clients count, so ClOrdIDs that differ only in the last character have their index entries in neighbouring cache lines, at most
//!   eight in each.
//! - A new order is passed by reference and copied once, when it rests. The record that rests is the one that events show.
//! - Accounts of the ledger are numbered from 2²⁰ on, above the highest limit for those of the configuration, so that this limit can be
//!   raised.
//! - The ledger's hash tables grow bucket by bucket (linear hashing) and its lists grow within reserved addresses, so that no request
//!   waits while millions of entries move.
//! - An account moves by one command in the cluster that it leaves. From then on the engine itself turns all money that the account has
//!   or receives into money for the other cluster. So a move has no steps that a failure could interrupt, coordinators need to know
//!   nothing of it, and the log says at any time what has not arrived. The account in the other cluster is opened by its owner as any
//!   other: no cluster takes another one's word for who owns an account.
//! - Frames wait in the engine's ring, so what they need is known: each is decoded once, and the exchange loads what it needs into the
//!   caches while it executes the frames before it (`lookahead.rs`).
//! - Plain limit orders, their cancels, replaces and fills, and plain transfers have a second, short path (`plain`, `ledger/plain.rs`).
//!   With its steps inlined, the general path still needs half as many instructions again for a new order. The short path rejects
//!   nothing: it only reads until it knows that the general path would accept, and otherwise leaves the command to that.
//! - An API key has the number of a session, and an agent sends its requests. So orders, ids and followers know one kind of owner, and
//!   an event names the agent in bytes that only drop copies used: an answer needs no second event.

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

mod account_status;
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
mod customer_terms;
mod customers;
mod debts;
mod definitions;
mod disconnects;
mod drop_copies;
mod echoes;
mod exchange;
mod executor;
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
mod name_prefixes;
mod new_order;
mod open_orders;
mod opened_trading;
mod orders;
mod participant_orders;
mod phase_ends;
mod phases;
mod plain;
mod prices;
mod proposals;
mod protection;
mod pulled_quotes;
mod quarantine;
mod quotes;
mod raised_limits;
mod registry;
mod rejections;
mod settlement;
mod status;
mod supervision;
mod trades;
mod unfunded_buys;
mod view;

pub use accounts::{Cash, Holding};
pub use app::{LOOKAHEAD, to_announce};
pub use audit::Violation;
pub use disconnects::CancelOnDisconnectState;
pub use exchange::{Exchange, RULES};
pub use instruments::Instrument;
pub use limits::{Limits, LimitsError};
pub use machine::{Sequenced, StateMachine, UnknownRules};
pub use raised_limits::LimitUsage;
pub use replica::{DecodedFrame, Divergence, MARK_EVERY, MARKS_KEPT, Mark, Replica, ReplicaCheckpoint};
pub use sessions::{DeliveryState, Owner, Session};
pub use sink::EventSink;
pub use snapshot::SnapshotError;
pub use view::{BookView, HoldView, LevelView};

#[allow(deprecated)]
pub use {disconnects::Departure, replica::Behind, sessions::Told};
