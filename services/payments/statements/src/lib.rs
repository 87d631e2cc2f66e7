//! Statements of providers and banks, and their reconciliation with a ledger. The crate has no database and
//! no network.

#![forbid(unsafe_code)]

pub mod reconciliation;
pub mod statement;
