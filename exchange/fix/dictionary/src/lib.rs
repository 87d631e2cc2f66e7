//! The supported FIX versions, their data dictionaries, and the parsed message that a dictionary validates.
//! Programs use these modules through the `fix` crate, which re-exports them.
//!
//! This is a separate crate because the cluster's configuration contains a [`Version`], and almost every
//! crate depends on the configuration. An edit to the FIX session or the encoder would otherwise rebuild
//! them all. Hidden items are public for `fix` only.

#![forbid(unsafe_code)]

pub mod dictionary;
pub mod error;
pub mod message;
pub mod tags;
pub mod timestamp;
pub mod version;

use decimals::{decimal, word};

pub use message::FieldTable;
pub use version::Version;

/// The byte that ends every field.
pub const SOH: u8 = 1;
