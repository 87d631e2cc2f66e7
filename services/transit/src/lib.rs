//! Cross-cluster transfers as a web node and its coordinators see them (docs/guides/several-clusters.md). No I/O.
//!
//! | file | job |
//! |---|---|
//! | `amount` | amounts that clusters with different decimals can compare |
//! | `remittance` | the request behind a transfer, which its credit carries |
//! | `links` | this cluster's histories, and what it relies on in other clusters |
//! | `listing` | open transfers, divided among the coordinators |
//! | `steps` | what a coordinator asks of a cluster, as ledger operations |
//! | `entries` | what has been posted and credited, for comparisons |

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
as_text!(id_text, wire::ClOrdId);
as_text!(name_text, wire::AccountName);
