//! Trade and move money on a Lockstep exchange, over its binary protocol.
//!
//! A [`Client`] runs on tokio. It batches operations, moves to another gateway when one fails, and gives each
//! request one final result. [`Error::Unknown`] is the only error after which a request may have been
//! executed: repeat it with the same id. [`Session`] is the same client without I/O, for your own event loop.
//!
//! Prices, quantities and amounts are integers. [`Client::reference_data`] has their decimals.
//!
//! # Place an order
//!
//! ```no_run
#![doc = include_str!("../examples/order.rs")]
//! ```
//!
//! # Make a transfer
//!
//! ```no_run
#![doc = include_str!("../examples/transfer.rs")]
//! ```

#![forbid(unsafe_code)]

pub use client::wire::terms::Side;
pub use client::wire::{Money, Price, Qty};
#[doc(inline)]
pub use client::*;
