//! Webhooks to shops, following the Standard Webhooks specification. They report the outcomes of orders,
//! refunds and pay-outs, and changes to disputes and connected accounts.
//!
//! - `events`: a transactional outbox, which stores each event together with the change that caused it
//! - `delivery`: sends each event to its shop's endpoints, with retries
//!
//! An event's body and id are the same in every attempt, so shops can deduplicate by id.

pub mod addresses;
pub mod delivery;
pub mod events;
