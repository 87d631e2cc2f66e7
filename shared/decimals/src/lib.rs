//! Converts between decimal strings and scaled integers, without floating point.
//!
//! FIX, the HTTP API, the configuration and the payment service all use these functions, so they agree on
//! which strings are valid prices and amounts.

#![forbid(unsafe_code)]

pub mod amount;
pub mod decimal;
pub mod word;
