//! Value types shared by the payment service, its statement readers and its sandbox: money, timestamps and
//! derived ids.

#![forbid(unsafe_code)]

pub mod ids;
pub mod money;
pub mod time;
