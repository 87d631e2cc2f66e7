//! Clients other than the load generator.

pub mod abusive;
pub mod fix_client;
pub mod idle;
pub mod web;
