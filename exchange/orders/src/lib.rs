//! Orders and books as the events report them, for every consumer of the event stream: drop copies, market
//! data, reports, risk monitors, screens.
//!
//! There are two views, each driven by the events alone:
//!
//! - [`OrderManager`]: every open order with its fills, ClOrdIDs and state, the finished orders of the day,
//!   executions with their busts and corrections, instruments, and the last report number of every session.
//! - [`Books`]: the books, the stop orders and the orders that wait for the closing auction, order by order,
//!   in the queues in which the engine has them.
//!
//! [`TransferTracker`] does a smaller job for the ledger: it finds the code, reference and metadata of the money that an event moves.
//!
//! # Invariants
//!
//! - The crate does no I/O and reads no clock.
//! - Both views take the events of the present history, in order, each once, from event 1 on or from where they were saved.
//! - An event that contradicts earlier ones is refused with its reason ([`Inconsistent`]) and changes nothing. Then
//!   either an event is missing, or the engine is at fault.
//! - After every command, orders, levels and queues are those of the engine.
//!
//! - Either view can be saved between two events and restored, and goes on as if it had applied all events.
//!
//! # What the books derive
//!
//! No event says that an order comes to rest. `Books` applies the rulebook (docs/internals/matching.md) to the events:
//!
//! - An order that could rest joins its level when it is accepted, and its fills are taken off it there.
//!   Between the events of one command a book can therefore be crossed in continuous trading.
//!   [`Books::is_settled`] reports that, and whether more events must follow.
//! - Market orders in a call have a queue of their own ([`Books::market_orders`]). Before rules 6 they stand in the book at their
//!   protection price, which [`wire::terms::Bands::protection`] computes from the bands and the reference price at entry.
//! - The price at which an auction would trade now is [`Books::indicative`].
//! - An iceberg whose displayed quantity was matched completely goes to the back of its level; in an auction
//!   it keeps its priority.
//! - A replaced order keeps its priority by the rulebook's rule.

#![forbid(unsafe_code)]

mod books;
mod checkpoint;
mod checks;
mod executions;
mod instruments;
mod manager;
mod order_table;
mod outcome;
mod rulebook;
mod transfers;

pub use book::auction::Uncrossing;
pub use books::{Books, LevelView, RestingOrder};
pub use executions::{Execution, ExecutionState, Party};
pub use instruments::Instrument;
pub use manager::OrderManager;
pub use order_table::{State, TrackedOrder};
pub use outcome::{Fault, Inconsistent, Outcome, Part, Touched};
pub use rulebook::{OrderQueue, keeps_priority};
pub use transfers::{TransferDetails, TransferTracker};

/// The former name of [`OrderQueue`].
#[deprecated(note = "renamed to `OrderQueue`")]
pub type Place = OrderQueue;

/// The former name of [`TrackedOrder`].
#[deprecated(note = "renamed to `TrackedOrder`")]
pub type Known = TrackedOrder;

/// The former name of [`RestingOrder`].
#[deprecated(note = "renamed to `RestingOrder`")]
pub type Resting = RestingOrder;

/// The former name of [`keeps_priority`].
#[deprecated(note = "renamed to `keeps_priority`")]
#[must_use]
pub fn keeps_place(place: OrderQueue, was: &wire::terms::Terms, is: &wire::terms::Terms) -> bool {
    keeps_priority(place, was, is)
}

/// The capacity of a consumer. All of it is allocated in advance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Open orders at one time: at least the engine's limit, and one more for an order that is just being
    /// matched. It follows when operators raise that limit.
    pub open_orders: u32,
    /// Finished orders that are kept, the last ones of the day.
    pub done_orders: u32,
    /// Executions that are kept, the last ones of the day; at least one.
    pub executions: u32,
    /// Price levels of all books; grows if exceeded.
    pub levels: u32,
    /// Instruments; grows if exceeded.
    pub instruments: u32,
    /// Sessions; grows if exceeded.
    pub sessions: u32,
}

/// How many open orders a consumer needs room for, with this limit of the exchange: one more is just being matched.
fn room_for(resting_orders: u32) -> u32 {
    resting_orders.saturating_add(1)
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            open_orders: (1 << 18) + 1,
            done_orders: 1 << 16,
            executions: 1 << 16,
            levels: 1 << 17,
            instruments: 4096,
            sessions: 4096,
        }
    }
}
