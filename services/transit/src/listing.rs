//! Lists open cross-cluster transfers, sharded among the coordinators that poll for them.
//!
//! Sharding only avoids duplicate work. Every step is idempotent, so overlapping shares are harmless and
//! coordinators need not agree on them.

use crate::{Amount, Link, Position, Remittance, Token};
use exchange_messages::{AccountName, ClOrdId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;
use wire::Nanos;

/// The maximum number of transfers or entries in a page.
pub const PAGE_LEN: usize = 1_000;
/// The maximum number of partner clusters in a [`Poll`].
pub const MAX_PARTNERS: usize = 100;
/// The size limit of a page of open transfers. Each listed transfer can include the client's original
/// request, and the page ends once those requests total this many bytes.
const PAGE_BYTES: usize = 128 << 10;
/// A coordinator that has not polled for this long loses its share of the transfers.
const SHARE_TIMEOUT: Nanos = Nanos(3 * Nanos::SECOND.0);
/// The maximum number of coordinators that share the transfers to one cluster. Any additional coordinator is
/// offered every transfer.
const MAX_SHARES: usize = 64;

/// A coordinator's question for the state of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = LinkPoll)]
pub struct Poll {
    /// The other clusters.
    #[schema(max_items = 100)]
    pub partners: Vec<PartnerPoll>,
}

/// The part of a coordinator's poll that concerns one other cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PartnerPoll {
    /// The other cluster's name.
    pub cluster: String,
    /// List the open transfers to it after this position; none without this field.
    pub after: Option<u64>,
    /// A random number of the coordinator, which then gets only its share of them.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{16}$")]
    pub coordinator: Option<Token>,
    /// The position of this cluster on which the other one relies.
    pub relies_on: Option<Position>,
}

/// The answer to a poll. All of it is as of one position.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = LinkListing)]
pub struct Listing {
    /// The name of this cluster.
    pub cluster: String,
    /// The position.
    pub position: Position,
    /// One for each partner of the poll, in its order.
    pub partners: Vec<PartnerListing>,
    /// The clusters that the poll does not name, and for which transfers are open.
    pub other_clusters: Vec<String>,
}

/// The part of the response to a coordinator's poll that concerns one other cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PartnerListing {
    /// Null if this key's owner has no transit account for it.
    pub link: Option<Link>,
    /// Whether the log has `relies_on`. If not, it is lost, or this node has not applied it yet.
    pub has_position: bool,
    /// The coordinator's share. When it changes, earlier transfers may be in it.
    pub share: Share,
    /// Open transfers, the oldest first.
    pub sent: Vec<Listed>,
    /// The number of transfers that are left out because they cannot be read now.
    pub unreadable: u64,
    /// `after` of the next poll.
    pub listed: u64,
    /// Whether more transfers follow.
    pub has_more: bool,
}

/// An open transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ListedTransfer)]
pub struct Listed {
    /// The id under which the other cluster credits it.
    #[serde(with = "crate::id_text")]
    #[schema(value_type = String)]
    pub credit_id: ClOrdId,
    /// The event with which it was sent.
    pub seq: u64,
    /// The amount on hold.
    #[schema(format = "decimal", value_type = String)]
    pub amount: Amount,
    /// The request, to be passed on unchanged.
    #[schema(value_type = String)]
    pub request: Remittance,
    /// A repair has booked it for a credit that the other cluster has already.
    pub is_repair: bool,
}

impl PartnerListing {
    /// Fills the page from `open`, which yields the open transfers after [`Self::listed`] with their event
    /// numbers. If `describe` returns `None`, the transfer is counted as unreadable and skipped, so that it
    /// does not block the others.
    pub fn fill<T>(
        &mut self,
        open: impl IntoIterator<Item = (u64, T)>,
        mut describe: impl FnMut(T) -> Option<Listed>,
    ) {
        let (mut count, mut bytes) = (0, 0);
        for (seq, transfer) in open {
            self.has_more = count == PAGE_LEN || bytes >= PAGE_BYTES;
            if self.has_more {
                return;
            }
            self.listed = seq;
            if self.share.contains(seq) {
                let listed = describe(transfer);
                count += 1;
                bytes += listed.as_ref().map_or(0, |listed| listed.request.original.len());
                self.unreadable += u64::from(listed.is_none());
                self.sent.extend(listed);
            }
        }
    }
}

/// A coordinator's part of the transfers to one cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = CoordinatorShare)]
pub struct Share {
    /// Its place among the coordinators, from 0.
    pub index: u64,
    /// The number of other coordinators.
    pub others: u64,
}

impl Share {
    /// Whether the transfer sent at event `seq` belongs to this share.
    #[must_use]
    pub const fn contains(self, seq: u64) -> bool {
        // Use Fibonacci hashing. Transfers' event numbers are often evenly spaced, which would skew a plain
        // modulo.
        (seq.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32) % self.others.saturating_add(1) == self.index
    }
}

/// The coordinators that have polled recently, per transit account. Shares only avoid duplicate work: any
/// coordinator may safely process any transfer.
#[derive(Clone, Debug, Default)]
pub struct Shares(BTreeMap<AccountName, BTreeMap<Token, Nanos>>);

impl Shares {
    /// Records a poll by `coordinator` and returns its share of the transfers through the transit account
    /// `via`.
    pub fn join(&mut self, now: Nanos, via: AccountName, coordinator: Token) -> Share {
        let seen = self.0.entry(via).or_default();
        seen.retain(|other, at| *other != coordinator && now.since(*at) < SHARE_TIMEOUT);
        if seen.len() >= MAX_SHARES {
            return Share::default();
        }
        let share = Share { index: seen.range(..coordinator).count() as u64, others: seen.len() as u64 };
        seen.insert(coordinator, now);
        share
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_transfer_is_in_one_share_and_a_silent_coordinator_loses_its_own() {
        let (mut shares, via) = (Shares::default(), AccountName::of_cluster("paris").expect("short"));
        let mut join = |seconds, id| shares.join(Nanos(seconds * Nanos::SECOND.0), via, Token(id));
        let _ = [5, 3, 9].map(|id| join(0, id));
        let all = [5, 3, 9].map(|id| join(1, id));
        let events = || (0..9_000).step_by(3);
        assert!(events().all(|seq| all.iter().filter(|share| share.contains(seq)).count() == 1));
        for share in all {
            assert!((900..1_100).contains(&events().filter(|seq| share.contains(*seq)).count()));
        }
        assert_eq!(join(4, 5), Share::default());
    }
}
