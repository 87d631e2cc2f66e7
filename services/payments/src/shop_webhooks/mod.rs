//! Webhooks to shops, as Standard Webhooks describes them: an event for each payment order and each refund that has ended.
//!
//! - `events`: what a change of a checkout means for its shop; stored in the same transaction
//! - `delivery`: sends each event to the addresses of its shop until it is taken
//!
//! An event never changes, and its id stays the same however often it is sent: shops recognise a repetition by it.

pub mod addresses;
pub mod delivery;
pub mod events;
