//! Reconstructs orders and books from the event stream, for consumers such as drop copies, market data,
//! reports, risk monitors and trading screens.
//!
//! There are two views, each driven by the events alone:
//!
//! - [`OrderManager`]: every open order with its fills, ClOrdIDs and state, the day's finished orders,
//!   executions with their busts and corrections, instruments, and each session's last report number.
//! - [`Books`]: the books, the stop orders and the orders waiting for the closing auction, order by order,
//!   with the same priority as in the engine.
//!
//! [`TransferTracker`] does a smaller job for the ledger: it finds the code, reference and metadata of the
//! transfer that an event reports.
//!
//! # Invariants
//!
//! - The crate does no I/O and reads no clock.
//! - Both views must receive the events of the current history in order and exactly once, starting at event 1
//!   or where they were saved.
//! - An event that contradicts earlier ones is rejected as [`Inconsistent`] and changes nothing. This means
//!   that an event is missing or the engine is faulty.
//! - An unknown event is ignored if it is [safe to skip](wire::Event::is_skippable), and is otherwise rejected too.
//! - After each command's last event, orders, levels and queues match the engine's.
//! - Either view can be saved between any two events. A restored view behaves as if it had applied all
//!   events.
//!
//! # What the books derive
//!
//! No event reports that an order has come to rest. `Books` infers this and the following from the matching
//! rules (docs/reference/matching.md):
//!
//! - An order that could rest joins its level when it is accepted, and its fills are deducted there. A book
//!   can therefore be crossed between the events of one command, even in continuous trading.
//!   [`Books::is_settled`] tells whether more events must follow.
//! - During an auction call, market orders have their own queue ([`Books::market_orders`]). Before rules
//!   version 6, they rest in the book at their protection price, which [`exchange_messages::terms::Bands::protection`]
//!   computes from the bands and the reference price at entry.
//! - [`Books::indicative`] is the price at which an auction would uncross now.
//! - An iceberg whose displayed quantity is exhausted goes to the back of its level, except in an auction,
//!   where it keeps its priority.
//! - [`keeps_priority`] decides whether a replaced order keeps its time priority.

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
mod value_dates;

pub use book::auction::Uncrossing;
pub use books::{Books, LevelView, RestingOrder};
pub use executions::{Execution, ExecutionState, Party};
pub use instruments::Instrument;
pub use manager::OrderManager;
pub use order_table::{State, TrackedOrder};
pub use outcome::{Fault, Inconsistent, Outcome, Part, Touched};
pub use rulebook::{OrderQueue, keeps_priority};
pub use transfers::{TransferDetails, TransferTracker};
pub use value_dates::ValueDateTracker;

/// The capacities of a view, which are all allocated up front.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of open orders. It must be at least the engine's limit, plus one for the order
    /// being matched. It grows automatically when operators raise the engine's limit.
    pub open_orders: u32,
    /// How many of the day's most recently finished orders are kept.
    pub done_orders: u32,
    /// How many of the day's most recent executions are kept. Must be at least 1.
    pub executions: u32,
    /// The initial capacity for price levels across all books. It grows as needed.
    pub levels: u32,
    /// The initial capacity for instruments. It grows as needed.
    pub instruments: u32,
    /// The initial capacity for sessions. It grows as needed.
    pub sessions: u32,
}

/// The open-order capacity that a view needs: the engine's limit on resting orders, plus one for the order
/// being matched.
fn capacity_for(resting_orders: u32) -> u32 {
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
