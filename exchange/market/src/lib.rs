//! Derives public market data from the event stream: price levels, trades and candles. The market data
//! publisher and user interfaces build on it.
//!
//! [`Market`] applies the events and returns what each one changed.
//!
//! # Invariants
//!
//! - Events are applied in order and exactly once, starting at event 1 or where the market was saved.
//! - Price levels are read directly from [`orders::Books`]; there is no second copy.
//! - The crate reads no clock, and does no I/O.

#![forbid(unsafe_code)]

mod candles;
mod checkpoint;
mod market;
mod trades;

pub use candles::{Candle, Candles, ClosedCandle, Resolution};
pub use market::{Change, Depth, Limits, Market, removed_contract};
pub use trades::{RecentTrades, Trade, TradeStatus};
