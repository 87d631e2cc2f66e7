//! The protocol between web nodes and coordinators for cross-cluster transfers
//! (docs/guides/several-clusters.md). This crate does no I/O.
//!
//! Each cluster has a *transit account* for every partner cluster. The sending cluster reserves the payer's
//! money. A coordinator then credits the payee from the receiving cluster's transit account, and posts the
//! reservation to the sending cluster's. The credit has a deterministic id, so it executes at most once
//! however many coordinators retry it.
//!
//! | file | job |
//! |---|---|
//! | `amount` | amounts that are comparable between clusters with different decimal precision |
//! | `remittance` | a transfer's original request, which travels with its credit |
//! | `links` | this cluster's histories, and the positions in other clusters that its log depends on |
//! | `listing` | pages of open transfers, sharded among the coordinators |
//! | `steps` | translates a coordinator's steps into ledger operations |
//! | `entries` | a transit account's posts, credits and returns, for reconciliation |

#![forbid(unsafe_code)]

mod amount;
mod entries;
mod links;
mod listing;
mod remittance;
mod steps;

pub use amount::Amount;
pub use entries::{Entries, Entry, EntryKind};
pub use links::{Link, Links, Position, Token};
pub use listing::{
    Listed, Listing, MAX_PARTNERS, PAGE_LEN, PartnerListing, PartnerPoll, Poll, Share, Shares,
};
pub use remittance::{Remittance, credit_id, derived_id};
pub use steps::{
    Instruction, Ledger, MAX_STEPS, Outcome, Refusal, Step, StepResult, StepResults, Steps, UsedId,
};

/// Serializes the ids and names of `wire` as the strings that clients sent.
macro_rules! as_text {
    ($module:ident, $type:ty) => {
        mod $module {
            use serde::{Deserialize, Deserializer, Serializer, de::Error};

            pub(crate) fn serialize<S: Serializer>(value: &$type, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_str(value.text().as_str())
            }

            pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<$type, D::Error> {
                <$type>::encode(String::deserialize(from)?.as_bytes()).map_err(D::Error::custom)
            }
        }
    };
}
as_text!(id_text, exchange_messages::ClOrdId);
as_text!(name_text, exchange_messages::AccountName);
