//! What the payment service, its statements and its sandbox share: money, times and computed ids.

#![forbid(unsafe_code)]

pub mod ids;
pub mod money;
pub mod time;
